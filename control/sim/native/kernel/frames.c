/* Frames are values in version 2 of Python's `marshal`, after four bytes with their size.
 *
 * A value is a letter and 32 bits: the number itself, or how many bytes, items or digits follow.
 * A frame to labrys has the letter T after its size, which does not count that letter.
 * One with the letter P announces a program: two words of 64 bits, and its path. One with the
 * letter C has the source of a Python module, and is answered by a size and that many bytes. */
#include "frames.h"
#include "turns.h"
#include <sys/socket.h>

enum {
    TAG_INT = 'i',
    TAG_LONG = 'l',
    TAG_BYTES = 's',
    TAG_TEXT = 'u',
    TAG_TUPLE = '(',
    TAG_LIST = '[',
    TURN_ENDS = 'T',
    PROGRAM_IS_LOADED = 'P',
    COMPILE = 'C'
};
#define SIZE_BYTES 4
#define TAG_SIZE 5
#define DIGIT_BITS 15
#define NUMBER_BYTES_MAX 16
/* The head is known last; so much is left free for it before the requests. */
#define HEAD_BYTES 32
#define FIRST_ROOM (100 * KIB)

typedef struct {
    u8 *bytes;
    long used;
    long room;
} Buffer;

static Buffer outgoing;
static u32 request_count;
static Buffer incoming;
static const u8 *next_value;

static void make_room(Buffer *buffer, long size) {
    if (size <= buffer->room) {
        return;
    }
    buffer->room = MAX(2 * size, FIRST_ROOM);
    u8 *larger = allocate(buffer->room);
    if (buffer->bytes) {
        memcpy(larger, buffer->bytes, buffer->used);
        release(buffer->bytes);
    }
    buffer->bytes = larger;
}

/* ---- to labrys ---- */

static u8 *encode_tag(u8 *at, char tag, u32 value) {
    *at = tag;
    *(u32 *)(at + 1) = value;
    return at + TAG_SIZE;
}

static u8 *encode_number(u8 *at, long number) {
    if (number == (int)number) {
        return encode_tag(at, TAG_INT, number);
    }
    u16 *digits = (u16 *)(at + TAG_SIZE);
    int count = 0;
    for (u64 left = number; left; left >>= DIGIT_BITS) {
        digits[count++] = left % (1 << DIGIT_BITS);
    }
    encode_tag(at, TAG_LONG, count);
    return (u8 *)(digits + count);
}

static void put(const void *bytes, long size) {
    long at = MAX(outgoing.used, HEAD_BYTES);
    make_room(&outgoing, at + size);
    memcpy(outgoing.bytes + at, bytes, size);
    outgoing.used = at + size;
}

static void put_tag(char tag, u32 value) {
    u8 encoded[TAG_SIZE];
    put(encoded, encode_tag(encoded, tag, value) - encoded);
}

static void put_number(long number) {
    u8 encoded[NUMBER_BYTES_MAX];
    put(encoded, encode_number(encoded, number) - encoded);
}

/* A path may have any bytes, but labrys decodes a text as UTF-8. */
static void put_text(const char *text) {
    long length = text_length(text);
    put_tag(TAG_TEXT, length);
    put(text, length);
    for (u8 *at = outgoing.bytes + outgoing.used - length; length--; at++) {
        if (*at > '~') {
            *at = '?';
        }
    }
}

static void put_host(u32 host) {
    const u8 *parts = (const u8 *)&host;
    char text[sizeof "255.255.255.255"];
    format(text, sizeof text, "%d.%d.%d.%d", (long)parts[0], (long)parts[1], (long)parts[2],
           (long)parts[3]);
    put_text(text);
}

void request(const char *word, const char *kinds, ...) {
    va_list values;
    va_start(values, kinds);
    request_count++;
    put_tag(TAG_TUPLE, 1 + text_length(kinds));
    put_text(word);
    for (; *kinds; kinds++) {
        long value = va_arg(values, long);
        if (*kinds == 'n') {
            put_number(value);
        } else if (*kinds == 't') {
            put_text((const char *)value);
        } else if (*kinds == 'h') {
            put_host(value);
        } else {
            long size = va_arg(values, long);
            put_tag(TAG_BYTES, size);
            put((const void *)value, size);
        }
    }
    va_end(values);
}

static void send_bytes(const void *at, long left) {
    while (left) {
        long sent = HOST(sendto, DOOR, at, left, MSG_NOSIGNAL);
        if (sent < 0) {
            end_node();
        }
        at = (const u8 *)at + sent;
        left -= sent;
    }
}

void send_frame(long until_ns) {
    u8 head[HEAD_BYTES];
    head[SIZE_BYTES] = TURN_ENDS;
    u8 *end = encode_tag(head + SIZE_BYTES + 1, TAG_TUPLE, 2);
    end = encode_number(end, until_ns == NEVER ? -1 : until_ns);
    end = encode_tag(end, TAG_LIST, request_count);
    put("", 0);
    long head_size = end - head;
    long left = head_size + outgoing.used - HEAD_BYTES;
    *(u32 *)head = left - SIZE_BYTES - 1;
    send_bytes(memcpy(outgoing.bytes + HEAD_BYTES - head_size, head, head_size), left);
    outgoing.used = 0;
    request_count = 0;
}

static void receive_bytes(void *at, long left) {
    while (left) {
        long received = HOST(read, DOOR, at, left);
        if (received <= 0) {
            end_node();
        }
        at = (u8 *)at + received;
        left -= received;
    }
}

void announce_program(long real_pid, u64 entry, const char *path) {
    u64 words[] = {real_pid, entry};
    u32 size = sizeof words + text_length(path);
    u8 letter = PROGRAM_IS_LOADED;
    send_bytes(&size, SIZE_BYTES);
    send_bytes(&letter, 1);
    send_bytes(words, sizeof words);
    send_bytes(path, text_length(path));
    receive_bytes(&letter, 1);
}

Bytes ask_to_compile(Bytes source) {
    u8 *frame = allocate(SIZE_BYTES + 1 + source.size);
    *(u32 *)frame = source.size;
    frame[SIZE_BYTES] = COMPILE;
    memcpy(frame + SIZE_BYTES + 1, source.start, source.size);
    send_bytes(frame, SIZE_BYTES + 1 + source.size);
    release(frame);
    u32 size;
    receive_bytes(&size, SIZE_BYTES);
    void *code = allocate(size);
    receive_bytes(code, size);
    return (Bytes){code, size};
}

/* ---- from labrys ---- */

void receive_frame(void) {
    incoming.used = 0;
    for (long size = SIZE_BYTES; incoming.used < size;) {
        make_room(&incoming, size);
        long received =
            HOST(read, DOOR, incoming.bytes + incoming.used, incoming.room - incoming.used);
        if (received <= 0) {
            end_node();
        }
        incoming.used += received;
        if (incoming.used >= SIZE_BYTES) {
            size = SIZE_BYTES + *(u32 *)incoming.bytes;
        }
    }
    next_value = incoming.bytes + SIZE_BYTES;
}

long take_count(void) {
    int count = *(const int *)(next_value + 1);
    next_value += TAG_SIZE;
    return count;
}

bool is_tuple_next(void) {
    return *next_value == TAG_TUPLE;
}

long take_number(void) {
    if (*next_value == TAG_INT) {
        return take_count();
    }
    long signed_count = take_count();
    long number = 0;
    for (int i = 0; i < MAX(signed_count, -signed_count); i++) {
        number |= (long)*(const u16 *)next_value << DIGIT_BITS * i;
        next_value += sizeof(u16);
    }
    return signed_count < 0 ? -number : number;
}

Bytes take_bytes(void) {
    long size = take_count();
    Bytes bytes = {next_value, size};
    next_value += size;
    return bytes;
}

char *take_text(void) {
    Bytes bytes = take_bytes();
    char *text = memcpy(allocate(bytes.size + 1), bytes.start, bytes.size);
    text[bytes.size] = 0;
    return text;
}

char **take_texts(void) {
    long count = take_count();
    char **texts = allocate((count + 1) * sizeof *texts);
    for (long i = 0; i < count; i++) {
        texts[i] = take_text();
    }
    texts[count] = NULL;
    return texts;
}

u32 take_host(void) {
    char *text = take_text();
    const char *at = text;
    u32 host = 0;
    for (int shift = 0; shift < 32 && *at; shift += 8) {
        host |= parse_number(&at, 10) << shift;
        at += *at == '.';
    }
    release(text);
    return host;
}

Address take_address(void) {
    take_count();
    u32 host = take_host();
    return (Address){host, take_number()};
}
