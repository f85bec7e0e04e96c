/* A snapshot of a whole node, to which labrys can return any number of times. */
#pragma once
#include "base.h"
#include <sys/stat.h>

/* The answer to a question of labrys. It returns again at the beginning of each branch. */
void take_snapshot(void);
/* The program has asked for memory that a fork does not copy, so no snapshot can be taken. */
void note_fork_advice(void);
/* A snapshot keeps each file of the run with a second link, which the program must not count. */
void look_for_snapshot_links(void);
void hide_snapshot_link(struct stat *status);
