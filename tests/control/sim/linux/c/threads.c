/* Threads and futexes. */
#include "cases.h"

static atomic_int word, other_word;

static void *wait_for_word(void *bits) {
    return (void *)CALL(futex, &word, FUTEX_WAIT_BITSET_PRIVATE, 0, NULL, NULL, bits);
}

static long result_of(pthread_t thread) {
    void *result;
    pthread_join(thread, &result);
    return (long)result;
}

/* Move so many threads from `word` to `other_word`, as soon as they wait. */
static void requeue(int count) {
    for (long moved = 0; count > 0 && moved >= 0; count -= moved, usleep(1000)) {
        moved = CALL(futex, &word, FUTEX_CMP_REQUEUE_PRIVATE, 0, 9L, &other_word, 0);
    }
}

static struct timespec *in_a_moment(clockid_t clock) {
    static struct timespec time;
    long ns = now_ns(clock) + 20 * MS;
    time = (struct timespec){ns / SECOND, ns % SECOND};
    return &time;
}

CASE(futex_does_not_wait) {
    TRY(futex, &word, FUTEX_WAIT_PRIVATE, 1, NULL);
    TRY(futex, &word, FUTEX_WAKE_PRIVATE, 1);
    TRY(futex, &word, FUTEX_CMP_REQUEUE_PRIVATE, 1, 1L, &other_word, 1);
    TRY(futex, (char *)&word + 1, FUTEX_WAKE_PRIVATE, 1);
    TRY(futex, &word, FUTEX_WAIT_PRIVATE, 0, &(struct timespec){0, -1});
    TRY(futex, &word, FUTEX_WAIT_BITSET_PRIVATE, 0, MOMENT, NULL, 0);
}

CASE(futex_runs_out) {
    long start = now_ns(CLOCK_MONOTONIC);
    TRY(futex, &word, FUTEX_WAIT, 0, MOMENT);
    TRY(futex, &word, FUTEX_WAIT_BITSET, 0, in_a_moment(CLOCK_MONOTONIC), NULL, ~0);
    TRY(futex, &word, FUTEX_WAIT_BITSET | FUTEX_CLOCK_REALTIME, 0, in_a_moment(CLOCK_REALTIME),
        NULL, ~0);
    SEE(now_ns(CLOCK_MONOTONIC) - start >= 59 * MS);
    TRY(futex, &word, FUTEX_WAIT_BITSET, 0, &(struct timespec){0, 0}, NULL, ~0);
}

CASE(futex_wakes_by_count_and_bits) {
    pthread_t first = in_thread(wait_for_word, (void *)1);
    in_thread(wait_for_word, (void *)2), in_thread(wait_for_word, (void *)2);
    requeue(3);
    TRY(futex, &word, FUTEX_WAKE_PRIVATE, 9);
    TRY(futex, &other_word, FUTEX_WAKE_BITSET_PRIVATE, 9, NULL, NULL, 1);
    SEE(result_of(first));
    TRY(futex, &other_word, FUTEX_WAKE_PRIVATE, 1);
    TRY(futex, &other_word, FUTEX_WAKE_PRIVATE, 9);
}

CASE(futex_changes_a_second_word) {
    TRY(futex, &word, FUTEX_WAKE_OP_PRIVATE, 1, 1L, &other_word,
        FUTEX_OP(FUTEX_OP_ADD, 5, FUTEX_OP_CMP_EQ, 0));
    SEE(other_word);
}

CASE(signal_interrupts_a_futex) {
    keep_interrupting(0);
    TRY(futex, &word, FUTEX_WAIT_PRIVATE, 0, NULL);
    keep_interrupting(SA_RESTART);
    TRY(futex, &word, FUTEX_WAIT_PRIVATE, 0, LONG);
}

CASE(private_futex_stays_in_its_process) {
    int child = CHILD(_exit(-CALL(futex, &word, FUTEX_WAIT, 0, &(struct timespec){0, 60 * MS})));
    settle();
    TRY(futex, &word, FUTEX_WAKE, 1);
    SEE(-end_of(child));
}

CASE(semaphore_between_processes) {
    sem_t *semaphore = map_pages(1, MAP_SHARED);
    sem_init(semaphore, 1, 0);
    CHILD(settle(), sem_post(semaphore));
    SEE(sem_wait(semaphore));
}

CASE(semaphore_in_a_file_at_two_addresses) {
    int file = file_with("file", "");
    CALL(ftruncate, file, PAGE);
    sem_t *semaphore = mmap(NULL, PAGE, RW, MAP_SHARED, file, 0);
    sem_init(semaphore, 1, 0);
    CHILD(settle(), sem_post(mmap(NULL, PAGE, RW, MAP_SHARED, file, 0)));
    SEE(sem_wait(semaphore));
}

static pthread_mutex_t *new_mutex(int (*set)(pthread_mutexattr_t *, int), int value) {
    pthread_mutex_t *mutex = map_pages(1, MAP_SHARED);
    pthread_mutexattr_t kind;
    pthread_mutexattr_init(&kind);
    pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    set(&kind, value);
    SEE(-pthread_mutex_init(mutex, &kind));
    return mutex;
}

CASE(robust_mutex_outlives_its_owner) {
    pthread_mutex_t *mutex = new_mutex(pthread_mutexattr_setrobust, PTHREAD_MUTEX_ROBUST);
    end_of(CHILD(pthread_mutex_lock(mutex)));
    SEE(-pthread_mutex_timedlock(mutex, in_a_moment(CLOCK_REALTIME)));
    TRY(set_robust_list, &(struct robust_list_head){0}, sizeof(struct robust_list_head));
}

CASE(mutex_that_inherits_priority) {
    pthread_mutex_t *mutex = new_mutex(pthread_mutexattr_setprotocol, PTHREAD_PRIO_INHERIT);
    SEE(-pthread_mutex_lock(mutex));
    int child = CHILD(_exit(pthread_mutex_lock(mutex)));
    settle();
    SEE(-pthread_mutex_unlock(mutex));
    SEE(end_of(child));
}

static void *clear_word_at_exit(void *unused) {
    (void)unused;
    SEE(CALL(set_tid_address, &word) == CALL(gettid));
    SEE(gettid() != CALL(getpid));
    return (void *)CALL(exit, 0);
}

CASE(end_of_a_thread_clears_its_word) {
    word = 1;
    in_thread(clear_word_at_exit, NULL);
    while (word) {
        CALL(futex, &word, FUTEX_WAIT, 1, NULL);
    }
    SEE(word);
}

static void *exit_later(void *code) {
    settle();
    return (void *)CALL(exit_group, code);
}

CASE(any_thread_ends_the_process) {
    SEE(end_of(CHILD(in_thread(exit_later, (void *)3), pause())));
    SEE(end_of(CHILD(in_thread(exit_later, (void *)4), CALL(exit, 0))));
}

static void *set_word_later(void *unused) {
    settle();
    word = 1;
    return unused;
}

CASE(loop_that_yields_lets_time_pass) {
    in_thread(set_word_later, NULL);
    while (!word) {
        CALL(sched_yield);
    }
    TRY(sched_yield);
}

CASE(loop_without_a_call_lets_time_pass) {
    in_thread(set_word_later, NULL);
    while (!word) {
        continue;
    }
    SEE(word);
}

static void *round_down(void *unused) {
    __builtin_ia32_ldmxcsr(__builtin_ia32_stmxcsr() | 0x2000);
    settle();
    SEE(__builtin_ia32_stmxcsr() >> 13);
    return unused;
}

CASE(each_thread_has_its_registers) {
    unsigned long base;
    __builtin_ia32_ldmxcsr(__builtin_ia32_stmxcsr() | 0x4000);
    result_of(in_thread(round_down, NULL));
    SEE(__builtin_ia32_stmxcsr() >> 13);
    TRY(arch_prctl, 0x1003 /* ARCH_GET_FS */, &base);
    SEE(base == pthread_self());
    TRY(arch_prctl, 0x9999, 0L);
}

CASE(thread_has_a_name) {
    char name[16];
    TRY(prctl, PR_SET_NAME, "longer than fifteen bytes");
    TRY(prctl, PR_GET_NAME, name);
    SEE_TEXT(name);
}

CASE(main_thread_finds_its_stack) {
    pthread_attr_t attributes;
    char *low;
    size_t size;
    SEE(-pthread_getattr_np(pthread_self(), &attributes));
    pthread_attr_getstack(&attributes, (void **)&low, &size);
    SEE((size_t)((char *)&size - low) < size);
}

CASE(many_threads) {
    pthread_t all[300];
    long failed = 0;
    for (int i = 0; i < 300; i++) {
        all[i] = in_thread(set_word_later, NULL);
    }
    for (int i = 0; i < 300; i++) {
        failed += result_of(all[i]);
    }
    SEE(failed);
}

CASE(mutex_that_inherits_priority_outlives_its_owner) {
    pthread_mutex_t *mutex = map_pages(1, MAP_SHARED);
    pthread_mutexattr_t kind;
    pthread_mutexattr_init(&kind);
    pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
    pthread_mutexattr_setprotocol(&kind, PTHREAD_PRIO_INHERIT);
    SEE(pthread_mutex_init(mutex, &kind));
    Pipe ends = new_pipe();
    int child = CHILD(pthread_mutex_lock(mutex), CALL(write, ends.writer, "", 1), pause());
    TRY(read, ends.reader, &(char){0}, 1);
    SEE(pthread_mutex_trylock(mutex));
    SEE(pthread_mutex_timedlock(mutex, &(struct timespec){1, 0}));
    CHILD(settle(), kill(child, SIGKILL));
    SEE(pthread_mutex_lock(mutex));
    SEE(pthread_mutex_consistent(mutex));
    child = CHILD(_exit(pthread_mutex_lock(mutex)));
    settle();
    SEE(pthread_mutex_unlock(mutex));
    SEE(end_of(child));
}

CASE(robust_list_is_told) {
    struct robust_list_head own = {.list = {&own.list}}, *head;
    long size;
    TRY(set_robust_list, &own, sizeof own);
    TRY(get_robust_list, 0, &head, &size);
    SEE(head == &own ? size : 0);
}

static void *wait_on_shared_word(void *address) {
    return (void *)CALL(futex, address, FUTEX_WAIT, 0, LONG);
}

/* Wake one waiter as soon as it waits, and see that it is the only one. */
static void wake_when_it_waits(int *address) {
    long woken = 0;
    for (int i = 0; i < 3000 && !woken; i++, usleep(1000)) {
        woken = CALL(futex, address, FUTEX_WAKE, 9);
    }
    SEE(woken);
}

static void see_wake_between(int *one, int *other) {
    pthread_t waiter = in_thread(wait_on_shared_word, one);
    wake_when_it_waits(other);
    SEE(result_of(waiter));
}

CASE(futex_is_woken_through_a_second_mapping) {
    int file = file_with("file", ""), memory = memfd_create("memory", 0);
    int segment = shmget(IPC_PRIVATE, PAGE, 0600);
    CALL(ftruncate, file, 2 * PAGE);
    CALL(ftruncate, memory, PAGE);
    int *both = mmap(NULL, 2 * PAGE, RW, MAP_SHARED, file, 0);
    int *second = mmap(NULL, PAGE, PROT_READ, MAP_SHARED, open("file", O_RDONLY), PAGE);
    see_wake_between(second + 1, both + PAGE / sizeof(int) + 1);
    see_wake_between(mmap(NULL, PAGE, RW, MAP_SHARED, memory, 0),
                     mmap(NULL, PAGE, RW, MAP_SHARED, memory, 0));
    see_wake_between(shmat(segment, NULL, 0), shmat(segment, NULL, 0));
    shmctl(segment, IPC_RMID, NULL);
}

CASE(futex_in_another_page_is_another_one) {
    int *pages = map_pages(2, MAP_SHARED), *unrelated = map_pages(1, MAP_SHARED);
    int child = CHILD(_exit(-(long)wait_on_shared_word(pages)));
    settle();
    TRY(futex, pages + PAGE / sizeof(int), FUTEX_WAKE, 9);
    TRY(futex, unrelated, FUTEX_WAKE, 9);
    TRY(futex, pages, FUTEX_WAKE_PRIVATE, 9);
    wake_when_it_waits(pages);
    SEE(end_of(child));
}

CASE(waiter_of_another_process_is_requeued) {
    int *words = map_pages(1, MAP_SHARED);
    int child = CHILD(_exit(-(long)wait_on_shared_word(words)));
    while (!CALL(futex, words, FUTEX_CMP_REQUEUE, 0, 9L, words + 1, 0)) {
        usleep(1000);
    }
    TRY(futex, words, FUTEX_WAKE, 9);
    TRY(futex, words + 1, FUTEX_WAKE, 9);
    SEE(end_of(child));
}

static void end_while_locking(int *address, int value) {
    static struct robust_list_head head = {.list = {&head.list}};
    head.list_op_pending = (struct robust_list *)address;
    CALL(set_robust_list, &head, sizeof head);
    *address = value;
}

CASE(robust_mutex_that_is_not_listed_yet) {
    int *address = map_pages(1, MAP_SHARED);
    end_of(CHILD(end_while_locking(address, gettid())));
    SEE(*address == FUTEX_OWNER_DIED);
    end_of(CHILD(end_while_locking(address, getppid())));
    SEE(*address == getpid());
    /* One that ends between the unlock and the wake must not leave a waiter asleep. */
    *address = 0;
    pthread_t waiter = in_thread(wait_on_shared_word, address);
    void *result = (void *)1;
    for (int i = 0; i < 100 && pthread_tryjoin_np(waiter, &result); i++, settle()) {
        end_of(CHILD(end_while_locking(address, 0)));
    }
    SEE(result);
}

CASE(mutex_that_inherits_priority_waits_by_the_monotonic_clock) {
    pthread_mutex_t *mutex = new_mutex(pthread_mutexattr_setprotocol, PTHREAD_PRIO_INHERIT);
    pthread_mutex_lock(mutex);
    SEE(-end_of(CHILD(
        _exit(pthread_mutex_clocklock(mutex, CLOCK_MONOTONIC, in_a_moment(CLOCK_MONOTONIC))))));
}
