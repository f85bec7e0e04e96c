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
 * leaves a third of the time free of delays whatever the size of the program. */
#include "races.h"
#include "calls.h"
#include "signals.h"

#define POINTS_MAX 65536
#define VISITS_MAX (1 << 22)
#define CALL_DEPTH_BYTES 2048 /* the depth of the stack stands for the callers, as in watch.c */

#define DELAY_MAX_NS (32 * MS)
#define DELAY_HALVINGS 7
/* A gathering is always long, because the pairs in it grow with the square of its length. */
#define GATHERING_ODDS 3
/* Longer than the 5 ms after which a Python thread demands the GIL. */
#define EXCLUSIVE_DELAY_NS (12 * MS)

#define CREDIT_PER_DOUBLING_NS (8 * MS)
#define DOUBLINGS_MAX 10
#define CHANCE_BITS 36 /* without credit, the first visit to a usual point is just certain */
/* A delay that overlaps an earlier one slows the node less, and is charged only this part. */
#define OVERLAP_DISCOUNT 8

#define LOCKSTEP_POINTS 2000
#define STEPS_PER_TURN 20000 /* of all threads together */
#define LAGGING_ODDS 3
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
    long last_step; /* in which a thread in lockstep has reached it */
} Point;

static Point points[POINTS_MAX];
static long step_count;
static long spent_ns; /* on delays, or forfeited because the credit was at its limit */
static long delayed_until_ns;

static bool is_chosen(Point *point, PointKind kind) {
    static const u64 odds[] = {
        [LOCK_POINT] = 1, [USUAL_POINT] = 16, [EXCLUSIVE_POINT] = 64, [MINOR_POINT] = 512};
    long earned_ns = now_ns / 3 * 2;
    point->visits += point->visits < VISITS_MAX;
    spent_ns = MAX(spent_ns, earned_ns - DOUBLINGS_MAX * CREDIT_PER_DOUBLING_NS);
    long bits = CHANCE_BITS + (earned_ns - spent_ns) / CREDIT_PER_DOUBLING_NS;
    return bits > 0 && (u32)draw(FOR_SCHEDULE) * odds[kind] * point->visits < 1UL << bits;
}

static void charge(long delay_ns) {
    long overlap_ns = MIN(MAX(delayed_until_ns - now_ns, 0), delay_ns);
    spent_ns += delay_ns - overlap_ns + overlap_ns / OVERLAP_DISCOUNT;
    delayed_until_ns = MAX(delayed_until_ns, now_ns + delay_ns);
}

static bool plan(DelayKind kind, long until_ns, Point *point) {
    current->race.planned = kind;
    current->race.until_ns = until_ns;
    current->race.point = point;
    return true;
}

bool plan_delay(u64 number, PointKind kind) {
    if (!setup.stall) { /* outside the main phase */
        return false;
    }
    Point *point = &points[number % POINTS_MAX];
    bool others_can_run = kind != EXCLUSIVE_POINT;
    if (others_can_run && now_ns < point->gathers_until_ns) {
        point->gathered++;
        return plan(GATHERS, point->gathers_until_ns, point);
    }
    if (is_chosen(point, kind)) {
        bool gathers = others_can_run && draw(FOR_SCHEDULE) % GATHERING_ODDS == 0;
        long halvings = gathers ? 0 : draw(FOR_SCHEDULE) % DELAY_HALVINGS;
        long delay_ns = others_can_run ? DELAY_MAX_NS >> halvings : EXCLUSIVE_DELAY_NS;
        charge(delay_ns);
        if (!gathers) {
            return plan(SLEEPS, now_ns + delay_ns, NULL);
        }
        point->gathered = 0;
        point->gathers_until_ns = now_ns + delay_ns;
        return plan(GATHERS, point->gathers_until_ns, point);
    }
    if (others_can_run && current->race.steps_left) {
        current->race.steps_left--;
        bool is_ahead = step_count - point->last_step > LAG_STEPS_MAX;
        point->last_step = step_count;
        return plan(STEPS, now_ns + STEP_MAX_NS, is_ahead ? point : NULL);
    }
    return false;
}

/* The thread may be spinning until a delayed one continues, so each rest is longer. */
void plan_rest(void) {
    plan(SLEEPS, now_ns + (US << MIN(current->yields, REST_DOUBLINGS_MAX)), NULL);
    current->yields++;
    current->race.busy_points = 0;
}

static void await_next_step(void) {
    suspend(NULL, NULL, now_ns + STEP_MAX_NS, false);
}

/* Some races need one thread to be ahead, so in some groups each lags a little. */
static void begin_lockstep(void) {
    current->race.steps_left = LOCKSTEP_POINTS;
    current->race.delay = STEPS;
    current->race.keeps_together = mix(0, current->race.until_ns) % LAGGING_ODDS; /* by group */
    long lag = current->race.keeps_together ? 0 : draw(FOR_SCHEDULE) % LAG_STEPS_MAX;
    for (long step = 0; step <= lag; step++) {
        await_next_step();
    }
}

/* A lock lets the threads pass one after the other, so the first one waits for the next. */
static void await_follower(Point *point, u32 visits) {
    for (int step = 0; step < LAG_STEPS_MAX && point->visits == visits; step++) {
        point->last_step = step_count;
        await_next_step();
    }
}

void serve_delay(void) {
    Point *point = current->race.point;
    u32 visits = point ? point->visits : 0;
    current->race.delay = current->race.planned;
    suspend(NULL, NULL, current->race.until_ns, false);
    if (current->race.delay == GATHERS && point->gathered) {
        begin_lockstep();
    } else if (current->race.delay == STEPS && point && current->race.keeps_together) {
        await_follower(point, visits);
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
    if (setup.stall) {
        trap_resting_atomics();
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

/* Steps take no simulated time, so a large group could keep labrys waiting until it gives up. */
static void limit_turn(long steps) {
    static long counted_turn_ns;
    static long steps_in_turn;
    steps_in_turn = steps + (counted_turn_ns == told_ns ? steps_in_turn : 0);
    counted_turn_ns = told_ns;
    if (steps_in_turn > STEPS_PER_TURN) {
        steps_in_turn = 0;
        end_turn(now_ns);
    }
}

bool begin_next_step(void) {
    long woken = 0;
    for (int i = 0; i < thread_count; i++) {
        if (threads[i]->race.delay == STEPS) {
            wake(threads[i], 0);
            woken++;
        }
    }
    step_count += woken > 0;
    limit_turn(woken);
    return woken > 0;
}
