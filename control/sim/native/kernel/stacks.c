/* What each thread waits for, and its registers. From these ../stacks/threads.py finds its calls.
 */
#include "stacks.h"
#include "calls.h"
#include "files.h"

/* As ../stacks/threads.py numbers them. */
enum { IS_READY, WAITS, WAITS_FOR_LABRYS, IS_STALLED, IS_DELAYED };

static long wait_of(const Thread *thread) {
    if (!thread->waits) {
        return IS_READY;
    }
    if (thread->race.delay) {
        return IS_DELAYED;
    }
    if (thread->is_interruptible || thread->condition) {
        return WAITS;
    }
    return thread->until_ns == NEVER ? WAITS_FOR_LABRYS : IS_STALLED;
}

void describe_threads(void) {
    for (int i = 0; i < thread_count; i++) {
        const Thread *thread = threads[i];
        const File *file = thread->held_file;
        long until_ns = thread->until_ns == NEVER ? 0 : MAX(thread->until_ns, 0);
        request("thread", "nntntnnnnb", (long)thread->tid, (long)thread->process->real_pid,
                thread->name, wait_of(thread), name_of_call(thread), until_ns,
                file ? file->socket.link : 0, file ? (long)MAX(file->real, 0) : 0,
                thread->thread_pointer, &thread->registers, sizeof thread->registers);
    }
}
