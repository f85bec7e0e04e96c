/* The nice values of threads. */
#pragma once

#define NICE_OFFSET 20 /* getpriority returns this minus the nice value */

long nice_of(int tid);
/* A new thread or process gets that of the current thread. */
void inherit_nice(int tid);
