/* Signals: their actions, masks, stacks and senders. */
#include "cases.h"

static void block(int signal) {
    CALL(rt_sigprocmask, SIG_BLOCK, SET_OF(signal), NULL, 8);
}
static void unblock(int signal) {
    CALL(rt_sigprocmask, SIG_UNBLOCK, SET_OF(signal), NULL, 8);
}

static long blocked(void) {
    long mask;
    CALL(rt_sigprocmask, SIG_BLOCK, NULL, &mask, 8);
    return mask;
}

static long pending(void) {
    long set;
    CALL(rt_sigpending, &set, 8);
    return set;
}

CASE(wrong_uses_of_signals) {
    long action[4] = {(long)SIG_IGN};
    TRY(rt_sigaction, SIGKILL, action, NULL, 8);
    TRY(rt_sigaction, 65, NULL, action, 8);
    TRY(rt_sigprocmask, 9, SET_OF(SIGUSR1), NULL, 8);
    TRY(kill, getpid(), 65);
    TRY(sigaltstack, &(stack_t){action, 0, sizeof action}, NULL);
}

CASE(sigkill_cannot_be_blocked) {
    CALL(rt_sigprocmask, SIG_SETMASK, &(long){-1}, NULL, 8);
    SEE(~blocked());
    int child = CHILD(pause());
    TRY(kill, child, SIGKILL);
    SEE(end_of(child));
}

CASE(default_actions) {
    int signals[] = {SIGTERM, SIGUSR1, SIGABRT, SIGCHLD, SIGURG, SIGWINCH, SIGCONT, 40};
    for (int i = 0; i < 8; i++) {
        SEE(end_of(CHILD(raise(signals[i]))));
    }
}

CASE(handler_knows_the_sender) {
    catch_signal(SIGUSR1, 0);
    TRY(kill, getpid(), SIGUSR1);
    SEE(last_caught.si_code == SI_USER && last_caught.si_pid == getpid());
    SEE(last_caught.si_uid == getuid());
    TRY(tgkill, getpid(), gettid(), SIGUSR1);
    TRY(tkill, gettid(), SIGUSR1);
    SEE(last_caught.si_code == SI_TKILL);
    SEE(caught);
    TRY(tgkill, getppid(), gettid(), 0);
}

CASE(signal_carries_a_value) {
    siginfo_t info = {.si_code = SI_QUEUE};
    info.si_value.sival_int = 7;
    catch_signal(SIGUSR1, 0);
    TRY(rt_sigqueueinfo, getpid(), SIGUSR1, &info);
    SEE(last_caught.si_value.sival_int);
}

CASE(handler_runs_once) {
    catch_signal(SIGUSR1, SA_RESETHAND);
    SEE(end_of(CHILD(raise(SIGUSR1), SEE(caught), raise(SIGUSR1))));
}

static void see_mask(int signal) {
    SEE(blocked() >> (signal - 1));
}

CASE(mask_during_a_handler) {
    struct sigaction action = {.sa_handler = see_mask};
    sigaddset(&action.sa_mask, SIGUSR2);
    for (int i = 0; i < 2; i++, action.sa_flags = SA_NODEFER) {
        sigaction(SIGUSR1, &action, NULL);
        raise(SIGUSR1);
    }
    SEE(blocked());
}

CASE(ignoring_drops_a_pending_signal) {
    block(SIGUSR1);
    raise(SIGUSR1);
    SEE(pending());
    SEE(end_of(CHILD(_exit(pending() != 0))));
    signal(SIGUSR1, SIG_IGN);
    SEE(pending());
}

CASE(real_time_signals_queue) {
    catch_signal(40, 0);
    block(40);
    raise(40), raise(40);
    unblock(40);
    SEE(caught);
}

CASE(waits_for_a_signal) {
    siginfo_t info;
    catch_signal(SIGUSR1, SA_RESTART);
    block(SIGUSR1);
    TRY(rt_sigtimedwait, SET_OF(SIGUSR1), &info, MOMENT, 8);
    int child = CHILD(settle(), kill(getppid(), SIGUSR1));
    TRY(rt_sigtimedwait, SET_OF(SIGUSR1), &info, NULL, 8);
    SEE(info.si_pid == child);
    raise(SIGUSR1);
    TRY(rt_sigsuspend, &(long){0}, 8);
    SEE(caught);
    SEE(blocked());
    keep_interrupting(SA_RESTART);
    TRY(pause);
}

CASE(signals_are_read_from_a_file) {
    struct signalfd_siginfo info[2];
    int file = CALL(signalfd4, -1, SET_OF(SIGUSR1), 8, SFD_NONBLOCK);
    block(SIGUSR1);
    TRY(read, file, info, sizeof info);
    kill(getpid(), SIGUSR1);
    TRY(poll, &(struct pollfd){file, POLLIN, 0}, 1, 0);
    TRY(read, file, info, sizeof info);
    SEE(info->ssi_signo);
    SEE((int)info->ssi_pid == getpid());
    TRY(read, file, info, 8);
}

CASE(child_reads_its_own_signals) {
    block(SIGUSR1);
    int file = CALL(signalfd4, -1, SET_OF(SIGUSR1), 8, SFD_NONBLOCK);
    end_of(CHILD(raise(SIGUSR1), TRY(read, file, &(struct signalfd_siginfo){0}, 128)));
}

CASE(read_is_restarted_or_not) {
    Pipe ends = new_pipe();
    keep_interrupting(0);
    TRY(read, ends.reader, &(char){0}, 1);
    keep_interrupting(SA_RESTART);
    CHILD(settle(), CALL(write, ends.writer, "a", 1));
    TRY(read, ends.reader, &(char){0}, 1);
}

CASE(ignored_signal_interrupts_nothing) {
    CHILD(settle());
    TRY(poll, NULL, 0, 50);
}

static void *take_usr1(void *unused) {
    CALL(rt_sigsuspend, &(long){0}, 8);
    return unused;
}

CASE(signal_goes_to_a_thread_that_takes_it) {
    catch_signal(SIGUSR1, 0);
    block(SIGUSR1);
    pthread_t thread = in_thread(take_usr1, NULL);
    kill(getpid(), SIGUSR1);
    pthread_join(thread, NULL);
    SEE(caught);
}

static void *wait_for_ever(void *unused) {
    pause();
    return unused;
}

CASE(thread_is_cancelled) {
    void *result;
    pthread_t thread = in_thread(wait_for_ever, NULL);
    settle();
    pthread_cancel(thread);
    pthread_join(thread, &result);
    SEE(result == PTHREAD_CANCELED);
}

static char signal_stack[1 << 16];

static void see_stack(int signal) {
    stack_t now;
    TRY(sigaltstack, NULL, &now);
    SEE(now.ss_flags);
    SEE((size_t)((char *)&signal - signal_stack) < sizeof signal_stack);
    TRY(sigaltstack, &(stack_t){.ss_flags = SS_DISABLE}, NULL);
}

CASE(handler_has_its_own_stack) {
    stack_t before;
    TRY(sigaltstack, &(stack_t){signal_stack, 0, sizeof signal_stack}, &before);
    SEE(before.ss_flags);
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = see_stack, .sa_flags = SA_ONSTACK}, NULL);
    raise(SIGUSR1);
}

static void allow_the_write(int signal, siginfo_t *info, void *context) {
    SEE(signal);
    SEE(info->si_code);
    SEE(((ucontext_t *)context)->uc_mcontext.gregs[REG_ERR] & 2);
    TRY(mprotect, info->si_addr, 1L, RW);
}

CASE(handler_repairs_a_fault) {
    volatile char *page = mmap(NULL, PAGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    sigaction(SIGSEGV, &(struct sigaction){.sa_sigaction = allow_the_write, .sa_flags = SA_SIGINFO},
              NULL);
    *page = 7;
    SEE(*page);
}

static void skip_instruction(int signal, siginfo_t *info, void *context) {
    greg_t *registers = ((ucontext_t *)context)->uc_mcontext.gregs;
    SEE(info->si_addr == (void *)registers[REG_RIP]);
    registers[REG_RIP] += 2;
    registers[REG_RAX] = signal;
    __asm__ volatile("pxor %%xmm7, %%xmm7" ::: "xmm7");
}

CASE(handler_changes_registers) {
    long result, kept = 42;
    sigaction(SIGILL, &(struct sigaction){.sa_sigaction = skip_instruction, .sa_flags = SA_SIGINFO},
              NULL);
    __asm__ volatile("movq %1, %%xmm7; ud2; movq %%xmm7, %1" : "=a"(result), "+b"(kept)::"xmm7");
    SEE(result);
    SEE(kept);
}

CASE(faults_end_a_process) {
    volatile int zero = 0;
    SEE(end_of(CHILD(_exit(7 / zero))));
    SEE(end_of(CHILD(__asm__ volatile("int3"))));
    catch_signal(SIGILL, 0);
    SEE(end_of(CHILD(block(SIGILL), __builtin_trap())));
}

CASE(signal_ends_a_loop_without_a_call) {
    catch_signal(SIGALRM, 0);
    ualarm(5000, 0);
    while (!caught) {
        continue;
    }
    SEE(caught);
}

CASE(process_is_stopped_and_continued) {
    int status, child = CHILD(raise(SIGSTOP), _exit(3));
    waitpid(child, &status, WUNTRACED);
    SEE(WIFSTOPPED(status));
    kill(child, SIGCONT);
    SEE(end_of(child));
}

static void *overflow(void *unused) {
    volatile char frame[PAGE] = {1};
    return frame[0] ? (char *)overflow(unused) + frame[1] : unused;
}

static void *overflow_with_a_handler(void *unused) {
    sigaltstack(&(stack_t){signal_stack, 0, sizeof signal_stack}, NULL);
    sigaction(SIGSEGV, &(struct sigaction){.sa_handler = _exit, .sa_flags = SA_ONSTACK}, NULL);
    return overflow(unused);
}

CASE(overflow_of_a_stack_reaches_its_handler) {
    SEE(end_of(CHILD(in_thread(overflow_with_a_handler, NULL), pause())));
}

CASE(overflow_of_a_stack_leaves_no_room_for_a_handler) {
    signal(SIGSEGV, _exit);
    SEE(end_of(CHILD(in_thread(overflow, NULL), pause())));
}

CASE(queued_signals_keep_their_values_and_order) {
    siginfo_t info = {.si_code = SI_QUEUE};
    CALL(rt_sigprocmask, SIG_BLOCK, SET_OF(SIGRTMIN), NULL, 8);
    for (info.si_int = 1; info.si_int < 3; info.si_int++) {
        TRY(rt_tgsigqueueinfo, getpid(), gettid(), SIGRTMIN, &info);
    }
    while (CALL(rt_sigtimedwait, SET_OF(SIGRTMIN), &info, MOMENT, 8) > 0) {
        SEE(info.si_int);
    }
}

CASE(socket_signals_its_owner) {
    int pair[2];
    socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
    catch_signal(SIGIO, 0);
    TRY(ioctl, pair[0], FIOASYNC, &(int){1});
    TRY(fcntl, pair[0], F_SETOWN, getpid());
    SEE(fcntl(pair[0], F_GETOWN) == getpid());
    SEE(caught);
    TRY(write, pair[1], "a", 1);
    SEE(caught);
}
