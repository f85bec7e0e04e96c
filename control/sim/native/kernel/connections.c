/* How connections and pipes begin and end, and what the other end then sees. */
#include "sockets.h"

void join_twins(File *one, File *other) {
    one->socket.twin = other;
    other->socket.twin = one;
    one->socket.state = CONNECTED;
    other->socket.state = CONNECTED;
}

long install_twins(File *ends[2], int flags, int fds[2]) {
    join_twins(ends[0], ends[1]);
    long first = install_file(ends[0], flags);
    long second = install_file(ends[1], flags);
    if (second < 0) {
        close_descriptor(first);
        return second;
    }
    fds[0] = first;
    fds[1] = second;
    return 0;
}

File *arrive_at(File *listener, u32 host, const Endpoint *peer) {
    File *file = new_file(&stream_socket, O_RDWR);
    file->uses = 1;
    file->socket = listener->socket; /* with its options */
    file->socket.state = CONNECTED;
    file->socket.is_accepted = true;
    file->socket.link = 0;
    file->socket.local.address.host = host;
    file->socket.peer = *peer;
    enqueue_bytes(listener, "", 0)->connection = file;
    return file;
}

void break_stream(File *file, int error) {
    if (file->socket.state != BROKEN) {
        file->socket.state = BROKEN;
        file->socket.error = error == ECONNRESET && file->socket.is_at_end ? EPIPE : error;
        note_event(file);
    }
}

/* A twin says that no more bytes come. */
static void note_end(const File *file) {
    if (is_internet(file) && file->socket.is_accepted && !file->socket.is_at_end) {
        keep_port(file);
    }
}

static void stop_listening(File *listener) {
    while (listener->first) {
        File *file = listener->first->connection;
        file->socket.linger = (struct linger){.l_onoff = true};
        dequeue(listener);
        drop_file(file);
    }
    if (listener->socket.link) {
        request("close", "n", listener->socket.link);
    }
    listener->socket.link = 0;
    listener->socket.state = UNCONNECTED;
    has_news = true; /* for those who wait for room in the backlog */
}

long shut_stream(File *file, int how) {
    Socket *socket = &file->socket;
    note_event(file);
    if (socket->state == LISTENING) {
        if (how != SHUT_WR) {
            stop_listening(file);
        }
        return 0;
    }
    if (socket->state != CONNECTED) {
        return -ENOTCONN;
    }
    if (how != SHUT_WR) {
        socket->is_at_end = true;
        if (socket->twin && socket->family == AF_UNIX) {
            socket->twin->socket.is_shut = true;
            note_event(socket->twin);
        }
    }
    if (how != SHUT_RD && !socket->is_shut) {
        socket->is_shut = true;
        if (socket->twin) {
            note_end(file);
            socket->twin->socket.is_at_end = true;
            note_event(socket->twin);
        } else if (socket->link) {
            request("end", "n", socket->link);
        }
    }
    return 0;
}

void close_stream(File *file) {
    Socket *socket = &file->socket;
    if (socket->state == LISTENING) {
        stop_listening(file);
    }
    bool resets = socket->state == CONNECTED && !is_pipe(file) &&
                  (file->first || (socket->linger.l_onoff && !socket->linger.l_linger));
    File *twin = socket->twin;
    if (socket->link) {
        request(resets ? "reset" : "close", "n", socket->link);
    }
    if (!twin) {
        return;
    }
    twin->socket.twin = NULL;
    note_event(twin);
    if (is_internet(file) && resets) {
        break_stream(twin, ECONNRESET);
    } else if (is_internet(file)) {
        if (!socket->is_shut) {
            note_end(file);
        }
        twin->socket.is_at_end = true;
    } else {
        twin->socket.is_at_end = socket->type != SOCK_DGRAM;
        twin->socket.is_shut = true;
        twin->socket.error = resets && socket->type != SOCK_DGRAM ? ECONNRESET : 0;
    }
}
