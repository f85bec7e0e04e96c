/* Maps, the heap, and memory that processes share. */
#include "cases.h"

#define ANONYMOUS (MAP_PRIVATE | MAP_ANONYMOUS)

CASE(wrong_maps) {
    TRY(mmap, NULL, 0L, RW, ANONYMOUS, -1, 0L);
    TRY(mmap, NULL, PAGE, RW, MAP_ANONYMOUS, -1, 0L);
    TRY(mmap, NULL, 1L << 60, RW, ANONYMOUS, -1, 0L);
    TRY(mmap, NULL, PAGE, RW, MAP_SHARED, CLOSED, 0L);
    TRY(mmap, NULL, PAGE, RW, MAP_SHARED, file_with("file", "a"), 1L);
    TRY(mmap, NULL, PAGE, PROT_READ, MAP_SHARED, new_pipe().reader, 0L);
    TRY(munmap, (char *)map_pages(1, MAP_PRIVATE) + 1, PAGE);
}

CASE(map_at_an_address) {
    char *pages = map_pages(2, MAP_PRIVATE);
    pages[0] = 1;
    TRY(mmap, pages, PAGE, RW, ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0L);
    SEE(mmap(pages, PAGE, RW, ANONYMOUS, -1, 0) != pages);
    SEE(mmap(pages, PAGE, RW, ANONYMOUS | MAP_FIXED, -1, 0) == pages);
    SEE(pages[0]);
    TRY(munmap, pages + PAGE, PAGE);
    SEE(mmap(pages + PAGE, PAGE, RW, ANONYMOUS, -1, 0) == pages + PAGE);
}

CASE(large_reservations_come_and_go) {
    int count = 0;
    for (int i = 0; i < 200; i++) {
        void *space = mmap(NULL, 1L << 38, PROT_NONE, ANONYMOUS | MAP_NORESERVE, -1, 0);
        count += munmap(space, 1L << 38) == 0;
    }
    SEE(count);
}

CASE(protection_holds) {
    volatile char *pages = map_pages(2, MAP_PRIVATE);
    TRY(mprotect, pages, PAGE, PROT_READ);
    SEE(end_of(CHILD(pages[0] = 1)));
    munmap((char *)pages + PAGE, PAGE);
    TRY(mprotect, pages, 2 * PAGE, RW);
}

CASE(map_grows_and_moves) {
    char *pages = map_pages(2, MAP_PRIVATE);
    pages[0] = 7;
    TRY(mremap, pages, PAGE, 2 * PAGE, 0);
    pages = mremap(pages, PAGE, 100 * PAGE, MREMAP_MAYMOVE);
    SEE(pages[0] + pages[99 * PAGE]);
    SEE(mremap(pages, 100 * PAGE, PAGE, 0) == pages);
}

CASE(heap_grows_and_shrinks) {
    long start = (CALL(brk, 0L) + PAGE) & -PAGE;
    SEE(CALL(brk, start + PAGE) - start);
    *(char *)start = 1;
    CALL(brk, start);
    CALL(brk, start + PAGE);
    SEE(*(char *)start);
    SEE(CALL(brk, 1L << 60) - start);
}

CASE(advice_drops_pages) {
    char *own = map_pages(1, MAP_PRIVATE), *shared = map_pages(1, MAP_SHARED);
    *own = *shared = 1;
    TRY(madvise, own, PAGE, MADV_DONTNEED);
    TRY(madvise, shared, PAGE, MADV_DONTNEED);
    SEE(*own);
    SEE(*shared);
    TRY(madvise, own, PAGE, MADV_FREE);
}

CASE(advice_removes_shared_pages) {
    char *shared = map_pages(1, MAP_SHARED);
    *shared = 1;
    TRY(madvise, shared, PAGE, MADV_REMOVE);
    SEE(*shared);
}

CASE(wrong_advice) {
    char *page = map_pages(1, MAP_PRIVATE);
    TRY(madvise, page, PAGE, 999);
    TRY(madvise, page + 1, PAGE, MADV_RANDOM);
}

CASE(advice_about_forks) {
    volatile char *wiped = map_pages(1, MAP_PRIVATE), *absent = map_pages(1, MAP_PRIVATE);
    *wiped = 1;
    TRY(madvise, wiped, PAGE, MADV_WIPEONFORK);
    TRY(madvise, absent, PAGE, MADV_DONTFORK);
    SEE(end_of(CHILD(_exit(*wiped))));
    SEE(end_of(CHILD(_exit(*absent))));
}

CASE(pages_are_locked) {
    char *page = map_pages(1, MAP_PRIVATE), is_present;
    TRY(mlock, page, PAGE);
    TRY(mincore, page, PAGE, &is_present);
    SEE(is_present & 1);
    TRY(mlock2, page, PAGE, 0);
    TRY(munlock, page, PAGE);
    TRY(mlockall, MCL_FUTURE);
    TRY(munlockall);
    munmap(page, PAGE);
    TRY(mincore, page, PAGE, &is_present);
}

CASE(map_is_flushed) {
    char *page = mmap(NULL, PAGE, RW, MAP_SHARED, file_with("file", "ab"), 0);
    page[0] = 'x';
    TRY(msync, page, PAGE, MS_SYNC);
    page[1] = 'y';
    TRY(msync, page, PAGE, MS_ASYNC);
    SEE_TEXT(text_of("file"));
    TRY(msync, page + 1, PAGE, MS_SYNC);
    munmap(page, PAGE);
    TRY(msync, page, PAGE, MS_SYNC);
}

CASE(map_of_a_file_changes_its_protection) {
    volatile char *page = mmap(NULL, PAGE, PROT_READ, MAP_SHARED, file_with("file", "ab"), 0);
    SEE(end_of(CHILD(page[0] = 'w')));
    TRY(mprotect, page, PAGE, RW);
    page[0] = 'x';
    end_of(CHILD(page[1] = 'y'));
    SEE_TEXT(text_of("file"));
    TRY(mprotect, page, PAGE, PROT_READ);
    SEE(end_of(CHILD(page[0] = 'z')));
}

CASE(calls_write_into_a_map_of_a_file) {
    int file = file_with("file", "");
    CALL(ftruncate, file, 3 * PAGE);
    char *pages = mmap(NULL, 3 * PAGE, RW, MAP_SHARED, file, 0);
    Pipe ends = new_pipe();
    CALL(write, ends.writer, "a", 1);
    TRY(read, ends.reader, pages, 1);
    TRY(pread64, file, pages + PAGE, 1, 0L);
    TRY(stat, ".", pages + 2 * PAGE);
    SEE_TEXT(pages + PAGE);
}

CASE(map_beyond_the_end_of_its_file) {
    int file = file_with("file", "a");
    volatile char *pages = mmap(NULL, 2 * PAGE, RW, MAP_SHARED, file, 0);
    SEE(end_of(CHILD(pages[PAGE] = 1)));
    TRY(ftruncate, file, 2 * PAGE);
    SEE(end_of(CHILD(pages[PAGE] = 1)));
    SEE(pages[PAGE]);
}

CASE(fork_copies_or_shares) {
    char *own = map_pages(1, MAP_PRIVATE), *shared = map_pages(1, MAP_SHARED);
    end_of(CHILD(*own = *shared = 1));
    SEE(*own);
    SEE(*shared);
}

CASE(segment_lives_until_it_is_detached) {
    struct shmid_ds segment;
    int id = CALL(shmget, IPC_PRIVATE, 100L, IPC_CREAT | 0600);
    char *page = (char *)CALL(shmat, id, NULL, 0);
    TRY(shmctl, id, IPC_STAT, &segment);
    SEE(segment.shm_segsz);
    SEE(segment.shm_nattch);
    TRY(shmctl, id, IPC_RMID, NULL);
    end_of(CHILD(*page = 7));
    SEE(*page);
    TRY(shmdt, page);
    TRY(shmdt, page);
    TRY(shmat, id, NULL, 0);
}

CASE(segment_has_a_key) {
    int key;
    CALL(getrandom, &key, sizeof key, 0);
    TRY(shmget, key, PAGE, 0);
    int id = CALL(shmget, key, PAGE, IPC_CREAT | IPC_EXCL | 0600);
    TRY(shmget, key, PAGE, IPC_CREAT | IPC_EXCL | 0600);
    SEE(CALL(shmget, key, PAGE, 0) == id);
    TRY(shmctl, id, IPC_RMID, NULL);
}

static int descend(int depth) {
    volatile char frame[PAGE] = {1};
    return depth ? descend(depth - 1) + frame[0] : 0;
}

CASE(stack_is_deep_and_ends) {
    struct rlimit limit = {8 << 20, 8 << 20};
    setrlimit(RLIMIT_STACK, &limit);
    SEE(descend(1000));
    SEE(end_of(CHILD(descend(100000))));
}

CASE(map_of_a_file_outlives_its_name_and_a_hole) {
    int file = file_with("file", "");
    CALL(ftruncate, file, 3 * PAGE);
    char *pages = mmap(NULL, 3 * PAGE, RW, MAP_SHARED, file, 0);
    TRY(munmap, pages + PAGE, PAGE);
    TRY(unlink, "file");
    for (char value = 1; value <= 2; value++) {
        pages[0] = pages[2 * PAGE] = value;
        TRY(fsync, file);
    }
    TRY(pread64, file, pages + 1, 1, 2 * PAGE);
    SEE(pages[1]);
}

CASE(map_of_a_file_is_written_while_signals_are_blocked) {
    char *page = mmap(NULL, PAGE, RW, MAP_SHARED, file_with("file", "a"), 0);
    catch_signal(SIGSEGV, 0);
    CALL(rt_sigprocmask, SIG_SETMASK, &(long){-1}, NULL, 8);
    page[0] = 'b';
    SEE_TEXT(text_of("file"));
    SEE(caught);
}

CASE(code_is_made_while_running) {
    /* mov $SYS_getpid, %eax; syscall; ret */
    unsigned char code[] = {0xb8, SYS_getpid, 0, 0, 0, 0x0f, 0x05, 0xc3};
    void *page = memcpy(map_pages(1, MAP_PRIVATE), code, sizeof code);
    TRY(mprotect, page, PAGE, PROT_READ | PROT_EXEC);
    SEE(((int (*)(void))page)() == getpid());
    SEE(memcmp(page, code, sizeof code));
}

CASE(compiler_gets_low_addresses_and_may_ask_for_keys) {
    char *one = map_pages(3, MAP_PRIVATE | MAP_32BIT),
         *other = map_pages(1, MAP_PRIVATE | MAP_32BIT);
    SEE(one != other && ((unsigned long)one | (unsigned long)other) >> 31 == 0);
    TRY(pkey_alloc, 1, 0);
}

#define TIB (1L << 40)

static long reserve(long size) {
    return CALL(mmap, NULL, size, PROT_NONE, ANONYMOUS | MAP_NORESERVE, -1, 0L);
}

/* Take all gaps of this size; return the last one. */
static long reserve_all(long size) {
    long last = 0;
    for (long at; (at = reserve(size)) > 0;) {
        last = at;
    }
    return last;
}

CASE(map_that_does_not_fit) {
    char *page = map_pages(2, MAP_PRIVATE);
    long last = reserve_all(10 * TIB);
    SEE(reserve(10 * TIB));
    *page = 7;
    TRY(mremap, page, PAGE, 10 * TIB, MREMAP_MAYMOVE);
    SEE(*page);
    int segment = shmget(IPC_PRIVATE, 10 * TIB, SHM_NORESERVE | 0600);
    SEE(CALL(shmat, segment, NULL, 0) < 0);
    shmctl(segment, IPC_RMID, NULL);
    TRY(munmap, last, 10 * TIB);
    SEE(reserve(10 * TIB) > 0);
}

CASE(map_finds_the_only_gap) {
    long first = reserve(3 * TIB);
    reserve_all(TIB);
    TRY(munmap, first + TIB / 4, TIB / 2);
    TRY(munmap, first + TIB / 4 * 3, TIB / 2);
    SEE(reserve(TIB) > 0);
    SEE(reserve(TIB));
}

CASE(small_maps_leave_a_vast_gap_whole) {
    for (long size = 10 * TIB; size <= 60 * TIB; size += 10 * TIB) {
        long at = reserve(size);
        TRY(munmap, at, size);
        map_pages(1, MAP_PRIVATE);
    }
}

CASE(heap_stops_at_a_map) {
    long end = CALL(brk, 0L);
    char *page = mmap((void *)((end + 99 * PAGE) & -PAGE), PAGE, RW, ANONYMOUS | MAP_FIXED, -1, 0);
    *page = 7;
    SEE(CALL(brk, end + 200 * PAGE) == end);
    SEE(CALL(brk, end + 200 * TIB) == end);
    SEE(*page);
}

CASE(segment_at_a_taken_address) {
    int segment = shmget(IPC_PRIVATE, PAGE, 0600);
    TRY(shmat, segment, map_pages(1, MAP_PRIVATE), 0);
    shmctl(segment, IPC_RMID, NULL);
}
