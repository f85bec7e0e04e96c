/* What a fault that waits for an event is told; `Observer` in ../../kernel decides. */
#pragma once
#include "files.h"

/* The events `watch` and `stall`. */
void on_watch(void);
void on_stall(void);
/* Before a change or flush of the data: labrys may stop the node here. */
void report_operation(const char *verb, const File *file);
/* The same for the call of this thread, which changes a name. */
void report_naming(void);
/* At each write, also while no fault waits. */
void report_write(const File *file);
/* Before each call: report a new place, or let this thread wait at a chosen one. */
void watch_call(void);
