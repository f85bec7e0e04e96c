/* The conversation with labrys.
 *
 * labrys sends the time and events; the node computes until all its threads wait, and answers with
 * its requests. Nothing else reaches the node, so the same frames give the same run. The digest
 * checks that: it covers every call, and differs long before a history does. */
#include "turns.h"
#include "clocks.h"
#include "container.h"
#include "signals.h"
#include "snapshot.h"
#include "sockets.h"
#include "stacks.h"
#include "threads.h"
#include "watch.h"
#include <poll.h>

#define CALLS_PER_DIGEST 1024
/* labrys tells the time of day in whole milliseconds: following each would let it run backwards. */
#define WALL_TOLERANCE_NS (2 * MS)

Setup setup;
long now_ns;
long told_ns;
long wall_offset_ns;
long call_count;
long busy_ns;

static u64 digest;
static long digested_calls;
static bool has_clock_jumped;
static void (*answer_question)(void);

static void set_clocks(long mono_ns, long wall_ns) {
    told_ns = mono_ns;
    now_ns = MAX(now_ns, mono_ns);
    long step_ns = wall_ns - mono_ns - wall_offset_ns;
    if (MAX(step_ns, -step_ns) > WALL_TOLERANCE_NS) {
        wall_offset_ns += step_ns;
        follow_wall_clock(step_ns, has_clock_jumped);
    }
    has_clock_jumped = false;
}

void receive_setup(void) {
    receive_frame();
    take_count();
    long mono_ns = take_number();
    set_clocks(mono_ns, take_number());
    seed_chance(take_number());
    setup.node = take_text();
    setup.host = take_host();
    setup.hosts = take_text();
    setup.place = take_text();
    setup.data = take_text();
    setup.home = take_text();
    setup.arguments = take_texts();
    setup.environment = take_texts();
    setup.has_disk_fault = take_number();
    setup.watches_files = take_number();
    setup.cores = take_number();
    setup.preempt = take_number();
    setup.stall = take_number();
    setup.stall_ns = take_number();
    setup.races = take_number();
    setup.ahead_ns = take_number();
    setup.slack_ns = take_number();
    setup.traces = take_number();
    setup.announces_programs = take_number();
    setup.first_pid = take_number();
    setup.pyc_suffix = take_text();
    setup.began_ns = take_number();
    receive_container();
}

/* ---- events ---- */

static void on_tick(void) {
}

static void request_digest(void);

static void on_report(void) {
    answer_question = request_digest;
}

static void on_kill(void) {
    abandon_robust_mutexes(take_number());
    answer_question = request_digest;
}

static void on_signal(void) {
    post_signal(find_process(setup.first_pid), NULL, take_number(), (Cause){.code = SI_USER});
}

static void on_clock(void) {
    has_clock_jumped = true;
}

static void on_inspect(void) {
    answer_question = describe_threads;
}

static void on_timers(void) {
    answer_question = describe_timers;
}

static void on_hold_timers(void) {
    long after_ns = take_number();
    hold_timers(after_ns, take_number());
}

static void on_disk(void) {
    setup.has_disk_fault = take_number();
}

static void on_delays(void) {
    setup.stall = take_number();
}

static void on_snapshot(void) {
    answer_question = take_snapshot;
}

/* The set-up had a seed of its own, and has ended. */
static void on_reseed(void) {
    seed_chance(take_number());
    setup.preempt = take_number();
    setup.stall = take_number();
}

static void on_operated(void) {
    Thread *thread = find_thread(take_number());
    long answer = take_number();
    if (thread) {
        wake(thread, answer);
    }
}

static const struct {
    const char *word;
    void (*take)(void);
} events[] = {
    {"tick", on_tick},         {"received", on_received},
    {"operated", on_operated}, {"room", on_room},
    {"accepted", on_accepted}, {"connected", on_connected},
    {"ended", on_ended},       {"broken", on_broken},
    {"call", on_client_call},  {"disk", on_disk},
    {"report", on_report},     {"watch", on_watch},
    {"stall", on_stall},       {"inspect", on_inspect},
    {"messages", on_messages}, {"check", on_check},
    {"kill", on_kill},         {"clock", on_clock},
    {"signal", on_signal},     {"timers", on_timers},
    {"delays", on_delays},     {"hold_timers", on_hold_timers},
    {"snapshot", on_snapshot}, {"reseed", on_reseed},
};

static void take_event(void) {
    take_count();
    Bytes word = take_bytes();
    for (int i = 0; i < COUNT(events); i++) {
        if (word.size == text_length(events[i].word) &&
            same_bytes(word.start, events[i].word, word.size)) {
            events[i].take();
            return;
        }
    }
    give_up("got an event that its kernel does not know, which is a bug in labrys");
}

/* ---- turns ---- */

void witness(u64 fact) {
    digest = mix(digest, fact);
}

static void request_digest(void) {
    request("digest", "nn", call_count, digest >> 1);
    digested_calls = call_count;
}

void end_turn(long until_ns) {
    if (call_count / CALLS_PER_DIGEST > digested_calls / CALLS_PER_DIGEST) {
        request_digest();
    }
    for (;;) {
        send_frame(until_ns);
        receive_frame();
        take_count();
        long mono_ns = take_number();
        long wall_ns = take_number();
        for (long left = take_count(); left; left--) {
            take_event();
        }
        if (!answer_question) {
            set_clocks(mono_ns, wall_ns);
            return;
        }
        /* A question is no turn: it does not change the run. */
        answer_question();
        answer_question = NULL;
    }
}

void report_inexact(const char *text) {
    request("inexact", "t", text);
}

static NORETURN void await_kill(void) {
    for (;;) {
        end_turn(NEVER);
    }
}

void report_exit(long code) {
    abandon_robust_mutexes(true);
    request_digest();
    request("exit", "n", code);
    await_kill();
}

void give_up(const char *form, ...) {
    char text[PATH_BYTES];
    va_list values;
    va_start(values, form);
    format_list(text, sizeof text, form, values);
    va_end(values);
    request("unsupported", "t", text);
    await_kill();
}

void end_node(void) {
    for (Process *process = processes; process; process = process->next) {
        if (process != self && !process->is_zombie && process->real_pid > 0) {
            HOST(kill, process->real_pid, SIGKILL);
        }
    }
    for (;;) {
        HOST(exit_group, 1);
    }
}

/* For processes that do not read from the door: those that compute, or wait for the baton. */
void end_node_if_abandoned(void) {
    struct pollfd door = {.fd = DOOR};
    if (HOST(poll, &door, 1, 0) > 0) {
        end_node();
    }
}
