/* What labrys has told this node, and how the node ends its turn. */
#pragma once
#include "frames.h"

/* From the first frame; `first_frame` and `Schedule` in ../build.py explain the values. */
typedef struct {
    char *node;
    u32 host;
    char *hosts; /* lines for /etc/hosts */
    char *place; /* the folder with the files of all nodes; no other can be written */
    char *data;  /* the folder whose disk can be faulty, or "" */
    char *home;
    char **arguments;
    char **environment;
    bool has_disk_fault; /* then labrys is asked about each operation in `data` */
    bool watches_files;  /* then those operations are reported, for a fault that waits */
    long cores;
    long preempt;
    long stall;
    long stall_ns;
    bool races;
    long ahead_ns;
    long slack_ns;
    bool traces;
    bool announces_programs; /* for a debugger */
    int first_pid;
    const char *pyc_suffix; /* of the compiled modules that labrys can provide */
    long began_ns;          /* the host's time when the run began */
} Setup;

extern Setup setup;
extern long now_ns;         /* the monotonic clock */
extern long told_ns;        /* what it was at the start of this turn, for labrys */
extern long wall_offset_ns; /* from it to the time of day */
extern long call_count;     /* without readings of the clock */
extern long busy_ns;        /* how much time all calls have taken */

void receive_setup(void);
/* Send the requests, and wait until there are events or the time has come. */
void end_turn(long until_ns);
/* Add a fact to the digest of this life. */
void witness(u64 fact);

/* Tell labrys of something that the seed cannot decide. */
void report_inexact(const char *text);
NORETURN void report_exit(long code);
/* End the run with an error. The text continues "the program ...". */
NORETURN void give_up(const char *form, ...);
/* End all real processes. */
NORETURN void end_node(void);
void end_node_if_abandoned(void);
