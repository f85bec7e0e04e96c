/* What labrys tells of sockets that reach other machines. The socket may be closed by then. */
#include "sockets.h"

static long link_count;

/* Odd numbers: labrys gives the even ones to accepted connections. */
long new_link(File *file) {
    file->socket.link = 2 * ++link_count + 1;
    return file->socket.link;
}

static File *file_of_link(long link) {
    File *file = simulated_files;
    while (file && file->socket.link != link) {
        file = file->next;
    }
    return file;
}

/* Any news of a connection says that it is made: data may overtake the event `connected`. */
static void note_connected(File *file) {
    if (file->socket.state == CONNECTING) {
        file->socket.state = CONNECTED;
        tell_options(file);
        note_event(file);
    }
}

void on_received(void) {
    File *file = file_of_link(take_number());
    bool is_datagram = is_tuple_next() && take_count();
    Bytes bytes = take_bytes();
    if (is_datagram) {
        Endpoint sender = {.address = take_address()};
        if (file) {
            Chunk *chunk = new_chunk(bytes.size);
            memcpy(chunk->bytes, bytes.start, bytes.size);
            deliver_datagram(file, chunk, &sender);
        }
    } else if (file && bytes.size) {
        note_connected(file);
        enqueue_bytes(file, bytes.start, bytes.size);
    }
}

void on_room(void) {
    File *file = file_of_link(take_number());
    long size = take_number();
    if (!file) {
        return;
    }
    if (stream_room(file) <= 0) {
        note_event(file);
    }
    file->socket.unread_bytes -= size;
}

void on_accepted(void) {
    File *listener = file_of_link(take_number());
    long link = take_number();
    u32 host = take_host();
    Endpoint peer = {.address = take_address()};
    if (listener) {
        File *file = arrive_at(listener, host, &peer);
        file->socket.link = link;
        tell_options(file);
    } else {
        request("reset", "n", link);
    }
}

void on_connected(void) {
    long link = take_number();
    long error = take_number();
    File *file = file_of_link(link);
    if (file && error) {
        break_stream(file, error);
    } else if (file) {
        note_connected(file);
    } else if (!error) {
        request("close", "n", link);
    }
}

void on_ended(void) {
    File *file = file_of_link(take_number());
    if (file && file->socket.state != BROKEN) {
        note_connected(file);
        file->socket.is_at_end = true;
        note_event(file);
    }
}

void on_broken(void) {
    File *file = file_of_link(take_number());
    long error = take_number();
    if (file && file->kind == &datagram_socket) {
        file->socket.error = error;
        note_event(file);
    } else if (file) {
        break_stream(file, error);
    }
}
