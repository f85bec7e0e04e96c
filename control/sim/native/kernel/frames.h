/* Frames between this kernel and labrys. */
#pragma once
#include "base.h"

/* The real file on which labrys listens. */
#define DOOR 0

typedef struct {
    const void *start;
    long size;
} Bytes;

/* Both in the byte order that is natural for them: the host as on the wire, the port as a number.
 */
typedef struct {
    u32 host;
    int port;
} Address;

/* Add a request to the frame of this turn. `kinds` has a letter for each value: n for a long that
 * is not negative, t for a text, h for a host as a long, b for a pointer and a size. */
void request(const char *word, const char *kinds, ...);
/* Send the requests, and until when the node has nothing to do. */
void send_frame(long until_ns);
/* Tell of a program that is loaded, and wait until it may begin. The turn goes on. */
void announce_program(long real_pid, u64 entry, const char *path);
/* Return the `.pyc` file for the source of a Python module, which the caller releases. It is empty
 * if the source has an error. The turn goes on. */
Bytes ask_to_compile(Bytes source);

/* Wait for a frame. The `take_` functions then read its values in order. */
void receive_frame(void);
long take_count(void); /* of a tuple or a list, whose items follow */
bool is_tuple_next(void);
long take_number(void);
Bytes take_bytes(void); /* of bytes or a text; valid until the next frame */
char *take_text(void);
char **take_texts(void);
u32 take_host(void);
Address take_address(void);
