/* Delays threads at the points where races happen.
 *
 * A lock that is free costs no system call, so the scheduler alone never switches threads between
 * two critical sections. atomics.c and cpython.c therefore report the points at which a program
 * synchronizes. System calls are points too, for races between processes.
 *
 * A delay is one of two kinds:
 * - The thread sleeps alone, so that others overtake it.
 * - The thread gathers all that reach the same point during its sleep. They continue in lockstep,
 *   one point at a time. This tries every check-then-act window on their common path at once.
 *
 * The chance of a delay is inversely proportional to the visits to its point. A point in the
 * allocator thus gets no more delays than one that each request passes once, and code that runs for
 * the first time is preferred. The chance also doubles and halves with the node's credit, which
 * keeps delays to about half of the time whatever the size of the program. */
#include "races.h"
#include "calls.h"
#include "signals.h"

#define POINTS_MAX 65536
#define VISITS_MAX (1 << 24)
#define MINOR_POINT_ODDS 32
#define EXCLUSIVE_POINT_ODDS 4
#define CALL_DEPTH_BYTES 2048 /* the depth of the stack stands for the callers, as in watch.c */

#define DELAY_MAX_NS (32 * MS)
#define DELAY_HALVINGS 7
/* Longer than the 5 ms after which a Python thread demands the GIL. */
#define EXCLUSIVE_DELAY_NS (12 * MS)

#define CREDIT_PER_DOUBLING_NS (8 * MS)
#define DOUBLINGS_MAX 10
#define CHANCE_BITS 32

#define LOCKSTEP_POINTS 2000
#define LAG_STEPS_MAX 8
/* How long a thread in lockstep waits for a node in which some other thread is always ready. */
#define STEP_MAX_NS (100 * US)
/* A thread that makes this many calls without running Python belongs to a C extension. */
#define FOREIGN_CALLS 24
#define REST_DOUBLINGS_MAX 10

typedef struct Point {
    u32 visits;
    u32 gathered; /* how many threads have joined the first one */
    long gathers_until_ns;
} Point;

static Point points[POINTS_MAX];
static long spent_ns; /* on delays, or forfeited because the credit was at its limit */

static bool is_chosen(Point *point, PointKind kind) {
    static const u64 odds[] = {[USUAL_POINT] = 1,
                               [MINOR_POINT] = MINOR_POINT_ODDS,
                               [EXCLUSIVE_POINT] = EXCLUSIVE_POINT_ODDS};
    point->visits += point->visits < VISITS_MAX;
    spent_ns = MAX(spent_ns, now_ns / 2 - DOUBLINGS_MAX * CREDIT_PER_DOUBLING_NS);
    long bits = CHANCE_BITS + (now_ns / 2 - spent_ns) / CREDIT_PER_DOUBLING_NS;
    return bits > 0 && (u32)draw(FOR_SCHEDULE) * odds[kind] * point->visits < 1UL << bits;
}

static bool plan(DelayKind kind, long until_ns, Point *point) {
    current->race.planned = kind;
    current->race.until_ns = until_ns;
    current->race.point = point;
    return true;
}

bool plan_delay(u64 number, PointKind kind) {
    Point *point = &points[number % POINTS_MAX];
    bool others_can_run = kind != EXCLUSIVE_POINT;
    if (others_can_run && now_ns < point->gathers_until_ns) {
        point->gathered++;
        return plan(GATHERS, point->gathers_until_ns, point);
    }
    if (is_chosen(point, kind)) {
        long delay_ns = others_can_run ? DELAY_MAX_NS >> draw(FOR_SCHEDULE) % DELAY_HALVINGS
                                       : EXCLUSIVE_DELAY_NS;
        spent_ns += delay_ns;
        if (!others_can_run || draw(FOR_SCHEDULE) % 2) {
            return plan(SLEEPS, now_ns + delay_ns, NULL);
        }
        point->gathered = 0;
        point->gathers_until_ns = now_ns + delay_ns;
        return plan(GATHERS, point->gathers_until_ns, point);
    }
    if (others_can_run && current->race.steps_left) {
        current->race.steps_left--;
        return plan(STEPS, now_ns + STEP_MAX_NS, NULL);
    }
    return false;
}

/* The thread may be spinning until a delayed one continues, so each rest is longer. */
void plan_rest(void) {
    plan(SLEEPS, now_ns + (US << MIN(current->yields, REST_DOUBLINGS_MAX)), NULL);
    current->yields++;
    current->race.busy_points = 0;
}

/* Half of the threads lag a little, since some races need one thread to be ahead. */
static void begin_lockstep(void) {
    current->race.steps_left = LOCKSTEP_POINTS;
    current->race.delay = STEPS;
    long lag = draw(FOR_SCHEDULE) % 2 ? draw(FOR_SCHEDULE) % LAG_STEPS_MAX : 0;
    for (long step = 0; step <= lag; step++) {
        suspend(NULL, NULL, now_ns + STEP_MAX_NS, false);
    }
}

void serve_delay(void) {
    current->race.delay = current->race.planned;
    suspend(NULL, NULL, current->race.until_ns, false);
    if (current->race.delay == GATHERS && current->race.point->gathered) {
        begin_lockstep();
    }
    current->race.planned = current->race.delay = NOT_DELAYED;
}

NORETURN void serve_entered_delay(void) {
    clean_flags(&current->registers);
    serve_delay();
    return_to_program();
}

void maybe_delay(u64 point, PointKind kind) {
    if (plan_delay(point, kind)) {
        serve_delay();
    }
}

/* Go keeps its current goroutine in r14. Its scheduler runs on one that each thread reserves. */
bool is_in_go_runtime(void) {
    enum { STACK_LOW, STACK_HIGH, OWN_THREAD = 6, WORDS };
    const Registers *registers = &current->registers;
    const u64 *goroutine = (const u64 *)registers->r14;
    if (!runs_go) {
        return false;
    }
    if (!can_read(goroutine, WORDS * sizeof *goroutine) || registers->rsp < goroutine[STACK_LOW] ||
        registers->rsp >= goroutine[STACK_HIGH]) {
        return true;
    }
    const u64 *reserved = (const u64 *)goroutine[OWN_THREAD];
    return !can_read(reserved, sizeof *reserved) || *reserved == registers->r14;
}

/* A traced Python thread has a better point after the function that makes the call. It must not be
 * delayed in the calls that pass the GIL, since that would replace the delay that it has planned.
 */
void maybe_delay_call(void) {
    const Registers *registers = &current->registers;
    if (current->race.planned) {
        return;
    }
    bool is_untraced = !current->race.python_state && current->tid != self->pid;
    if (is_untraced && !current->readings && ++current->race.untraced_calls == FOREIGN_CALLS) {
        trap_deferred_atomics();
    }
    u64 callers = mix(registers->rsp % CALL_DEPTH_BYTES, current->race.python_event);
    current->race.busy_points = 0;
    bool is_minor = current->race.python_state || is_in_go_runtime();
    maybe_delay(mix(registers->rax, callers), is_minor ? MINOR_POINT : USUAL_POINT);
}

bool begin_next_step(void) {
    bool has_any = false;
    for (int i = 0; i < thread_count; i++) {
        if (threads[i]->race.delay == STEPS) {
            wake(threads[i], 0);
            has_any = true;
        }
    }
    return has_any;
}
