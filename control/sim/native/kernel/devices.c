/* The files in /dev that are made here: the log, chance, and the lines to labrys. */
#include "sockets.h"

#define PIECE_BYTES 4096

/* ---- the log ---- */

static u32 log_readiness(UNUSED File *file) {
    return POLLOUT;
}

/* Return the bytes of a transfer in the kernel's memory, or NULL. */
static char *gather_all(const Transfer *transfer) {
    char *bytes = allocate(transfer->size);
    if (gather(bytes, transfer, 0, transfer->size)) {
        return bytes;
    }
    release(bytes);
    return NULL;
}

static long pass_to_labrys(const char *word, Transfer *transfer) {
    char *bytes = gather_all(transfer);
    if (!bytes) {
        return -EFAULT;
    }
    request(word, "b", bytes, transfer->size);
    release(bytes);
    return transfer->size;
}

static long write_log(UNUSED File *file, Transfer *transfer) {
    return pass_to_labrys("output", transfer);
}

static const FileKind log_file = {.type = S_IFIFO, .readiness = log_readiness, .write = write_log};

void open_log(void) {
    install_file(new_file(&log_file, O_WRONLY), 0);
}

static long write_check_output(UNUSED File *file, Transfer *transfer) {
    return pass_to_labrys("check_output", transfer);
}

static const FileKind check_output_file = {
    .type = S_IFIFO, .readiness = log_readiness, .write = write_check_output};

void open_check_output(void) {
    install_file(new_file(&check_output_file, O_WRONLY), 0);
}

/* ---- /dev/random and /dev/urandom ---- */

static long read_random(UNUSED File *file, Transfer *transfer) {
    char piece[PIECE_BYTES];
    for (long done = 0; done < transfer->size; done += PIECE_BYTES) {
        long size = MIN(transfer->size - done, PIECE_BYTES);
        fill_random(piece, size);
        if (!scatter(transfer, done, piece, size)) {
            return -EFAULT;
        }
    }
    return transfer->size;
}

static long discard(UNUSED File *file, Transfer *transfer) {
    return transfer->size;
}

static const FileKind random_file = {.type = S_IFCHR, .read = read_random, .write = discard};

/* ---- /dev/labrys, for the program of the clients ----
 * It reads each call as a number, a size and so many bytes, and writes the number and the answer in
 * one call. Numbers and sizes have eight bytes. */

static u32 calls_readiness(File *file) {
    return POLLOUT | (file->first ? POLLIN : 0);
}

static long write_answer(UNUSED File *file, Transfer *transfer) {
    const long head_size = sizeof(long);
    if (transfer->size < head_size) {
        return -EINVAL;
    }
    char *bytes = gather_all(transfer);
    if (!bytes) {
        return -EFAULT;
    }
    request("answer", "nb", *(long *)bytes, bytes + head_size, transfer->size - head_size);
    release(bytes);
    return transfer->size;
}

static const FileKind calls_file = {
    .type = S_IFIFO, .readiness = calls_readiness, .read = read_stream, .write = write_answer};

/* Calls may come before it is opened, so it is never closed. */
static File *client_calls(void) {
    static File *file;
    if (!file) {
        file = new_file(&calls_file, O_RDWR);
        file->socket.state = CONNECTED;
        file->uses = 1;
    }
    return file;
}

void on_client_call(void) {
    long number = take_number();
    Bytes call = take_bytes();
    const long head[] = {number, call.size};
    enqueue_bytes(client_calls(), head, sizeof head);
    enqueue_bytes(client_calls(), call.start, call.size);
}

/* ---- /dev/messages: two pipes, from labrys' router and to it ---- */

static u32 inbox_readiness(File *file) {
    return file->first ? POLLIN : 0;
}

static long write_messages(UNUSED File *file, Transfer *transfer) {
    return pass_to_labrys("messages", transfer);
}

static const FileKind inbox_file = {
    .type = S_IFIFO, .readiness = inbox_readiness, .read = read_stream};
static const FileKind outbox_file = {
    .type = S_IFIFO, .readiness = log_readiness, .write = write_messages};

/* Messages may come before it is opened, so it is never closed. */
static File *inbox(void) {
    static File *file;
    if (!file) {
        file = new_file(&inbox_file, O_RDONLY);
        file->socket.state = CONNECTED;
        file->uses = 1;
    }
    return file;
}

void on_messages(void) {
    Bytes messages = take_bytes();
    enqueue_bytes(inbox(), messages.start, messages.size);
}

long open_device(const char *path, int flags) {
    if (same_text(path, "/dev/random") || same_text(path, "/dev/urandom")) {
        return install_file(new_file(&random_file, flags), flags);
    }
    if (same_text(path, "/dev/messages")) {
        bool reads = (flags & O_ACCMODE) == O_RDONLY;
        return install_file(reads ? inbox() : new_file(&outbox_file, O_WRONLY), flags);
    }
    return same_text(path, "/dev/labrys") ? install_file(client_calls(), flags) : -ENOENT;
}
