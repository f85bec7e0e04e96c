/* A node that runs from an image. ../../containers/enter.py has made that image its root. */
#pragma once
#include "turns.h"

/* From the first frame; `Container` in ../build.py explains the values. */
typedef struct {
    bool is_one;
    long built_s;
    char *ids;
    u64 capabilities;
    char **volumes;
    char **check;
    bool keeps_input_open;
    bool shares_volumes;
    bool shares_network;
} Container;

extern Container container;

#define INIT_PID 1
/* 127.0.0.11, as in Docker. */
#define NAME_SERVER_HOST 0x0b00007f

/* The real /proc. A container has it elsewhere, so that no link of its image leads there. */
static inline const char *host_proc(void) {
    return container.is_one ? "/dev/.labrys/proc" : "/proc";
}

/* ---- container.c ---- */

void receive_container(void);
/* Returns only an error. */
long start_container(void);
void on_check(void);
/* Whether this process belongs to a health check. */
bool is_health_check(void);
