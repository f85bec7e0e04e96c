/* Small programs for the native kernel; the first argument chooses one. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { PAGE = 4096, PORT = 7000, STREAM_BYTES = 2 << 20 };
static volatile long shared;
static const char *peer;

/* ---- what the seed decides ---- */

static void chance(void) {
    unsigned long long number;
    struct stat status;
    fstat(creat("file", 0600), &status);
    int child = fork();
    getrandom(&number, sizeof number, 0);
    printf("%llx %lx %llu %ld %d ", number, *(long *)getauxval(AT_RANDOM), __builtin_ia32_rdtsc(),
           time(NULL), getpid());
    printf("%p %p %p %lu\n", (void *)&number, malloc(1), malloc(1 << 22), status.st_ino);
    if (child) {
        wait(NULL);
    }
}

static void random_instructions(void) {
    unsigned long long wide;
    unsigned narrow;
    unsigned short tiny;
    long core;
    int successes = __builtin_ia32_rdrand64_step(&wide) + __builtin_ia32_rdseed_si_step(&narrow) +
                    __builtin_ia32_rdrand16_step(&tiny);
    __asm__ volatile("rdpid %%r9; mov %%r9, %0" : "=r"(core) : : "r9");
    printf("%d %ld\n%llx %x %x\n", successes, core, wide, narrow, tiny);
}

/* The bytes of rdrand within an instruction, and in a table among the code. */
static void lookalikes(void) {
    unsigned value;
    const unsigned *entry;
    __asm__("mov $0xf0c70f, %0" : "=r"(value));
    __asm__("lea 1f(%%rip), %0; jmp 2f; .fill 40, 4, 0x1e070616; 1: .long 0xf0c70f; 2:"
            : "=r"(entry));
    printf("%x %x\n", value, *entry);
}

#ifdef WITH_HIDDEN_RDRAND
/* Right after data, so that nothing shows where the instruction begins. */
__asm__(".fill 200, 1, 6; 1: rdrand %eax; jnc 1b; ret");
#endif

static void *add_with_a_gap(void *unused) {
    for (int i = 0; i < 5; i++) {
        long seen = shared;
        time(NULL);
        shared = seen + 1;
    }
    return unused;
}

static void race(void) {
    pthread_t threads[2];
    for (int i = 0; i < 2; i++) {
        pthread_create(&threads[i], NULL, add_with_a_gap, NULL);
    }
    for (int i = 0; i < 2; i++) {
        pthread_join(threads[i], NULL);
    }
    printf("%ld\n", shared);
}

static void *set_later(void *unused) {
    usleep(1000);
    shared = 1;
    return unused;
}

static void spin(void) {
    pthread_create(&(pthread_t){0}, NULL, set_later, NULL);
    while (!shared) {
    }
    printf("%llu\n", __builtin_ia32_rdtsc());
}

static void spin_to_swap(void) {
    pthread_create(&(pthread_t){0}, NULL, set_later, NULL);
    while (!__sync_bool_compare_and_swap(&shared, 1, 2)) {
    }
    printf("%llu\n", __builtin_ia32_rdtsc());
}

static void spin_and_count(void) {
    static volatile long rounds;
    for (int i = 0; i < 2; i++) {
        shared = 0;
        pthread_create(&(pthread_t){0}, NULL, set_later, NULL);
        while (!shared) {
            rounds++;
        }
    }
    puts("done");
}

static void compute(void) {
    for (long i = 0; i < 30000000; i++) {
        shared = shared * 3 + i;
    }
    printf("%ld %llu\n", shared, __builtin_ia32_rdtsc());
}

static void count_for_ever(void) {
    for (;;) {
        shared++;
    }
}

static void child_counts_for_ever(void) {
    if (fork() == 0) {
        count_for_ever();
    }
    pause();
}

/* ---- wrong calls ---- */

static void tell(long outcome) {
    puts(outcome < 0 ? strerrorname_np(errno) : "ok");
}

static void bad_pointers(void) {
    void *nowhere = (void *)8;
    int ends[2];
    pipe(ends);
    tell(syscall(SYS_open, nowhere, O_RDONLY));
    tell(syscall(SYS_fstat, 1, "read-only"));
    tell(syscall(SYS_write, ends[1], nowhere, 1));
    write(ends[1], "a", 1);
    tell(syscall(SYS_read, ends[0], nowhere, 1));
    tell(read(ends[0], &(char){0}, 1) - 1);
}

static void ask_for_landlock(void) {
    tell(syscall(444, NULL, 0L, 1));
}

static void unknown(void) {
    for (int i = 0; i < 2; i++) {
        tell(syscall(SYS_tuxcall));
        tell(fcntl(1, F_SETLEASE, F_RDLCK));
    }
}

/* ---- files: each leaves a change that is not flushed, of "old" ---- */

static int old_file(void) {
    int file = open("file", O_RDWR | O_CREAT, 0600);
    write(file, "old", 3);
    fsync(file);
    fsync(open(".", O_RDONLY));
    return file;
}

static char *mapped(int protection) {
    return mmap(NULL, PAGE, protection, MAP_SHARED, old_file(), 0);
}

static void append(void) {
    write(old_file(), "new", 3);
}

static void overwrite(void) {
    pwrite(old_file(), "n", 1, 1);
}

static void replace(void) {
    old_file();
    write(creat("file", 0600), "x", 1);
}

static void reserve(void) {
    int file = old_file();
    fallocate(file, 0, 0, 64 << 20);
    write(file, "new", 3);
}

static void punch(void) {
    fallocate(old_file(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 1, 1);
}

static void map(void) {
    memcpy(mapped(PROT_WRITE), "new", 3);
}

static void map_then_allow(void) {
    char *page = mapped(PROT_READ);
    mprotect(page, PAGE, PROT_READ | PROT_WRITE);
    memcpy(page, "new", 3);
}

static void map_then_move(void) {
    memcpy(mremap(mapped(PROT_WRITE), PAGE, 2 * PAGE, MREMAP_MAYMOVE), "new", 3);
}

static void read_into_map(void) {
    tell(read(open("/bin/sh", O_RDONLY), mapped(PROT_WRITE), 3));
}

/* The child's page is writable when the parent flushes. */
static void map_in_child(void) {
    char *page = mapped(PROT_WRITE);
    if (fork() == 0) {
        memcpy(page, "old", 3);
        usleep(200000);
        memcpy(page, "new", 3);
    } else {
        usleep(1000);
        msync(page, PAGE, MS_SYNC);
    }
}

/* ---- and these flush "new" ---- */

static void map_and_msync(void) {
    char *page = mapped(PROT_WRITE);
    memcpy(page, "new", 3);
    msync(page, PAGE, MS_SYNC);
}

static void map_and_fsync(void) {
    char *page = mapped(PROT_WRITE);
    memcpy(page, "new", 3);
    munmap(page, PAGE);
    fsync(open("file", O_RDONLY));
}

static void write_through(void) {
    old_file();
    write(open("file", O_WRONLY | O_DSYNC), "new", 3);
}

static void open_late(void) {
    mkdir("data", 0700);
    close(open("data/file", O_WRONLY | O_CREAT, 0600));
    sleep(2);
    int flags[] = {O_RDONLY, O_RDONLY | O_CREAT, O_WRONLY, O_RDONLY | O_TRUNC};
    for (unsigned i = 0; i < sizeof flags / sizeof *flags; i++) {
        printf("%d\n", open("data/file", flags[i], 0600) < 0 ? errno : 0);
    }
}

/* ---- a stream between two nodes, whose reader begins late ---- */

static void read_late(void) {
    static unsigned char bytes[1 << 16];
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    bind(listener, (void *)&address, sizeof address);
    listen(listener, 1);
    int end = accept(listener, NULL, NULL);
    usleep(300000);
    long done = 0;
    long wrong = 0;
    for (long size; (size = read(end, bytes, sizeof bytes)) > 0; done += size) {
        for (long i = 0; i < size; i++) {
            wrong += bytes[i] != (done + i) % 251;
        }
    }
    printf("read %ld, %ld wrong\n", done, wrong);
}

static void send_much(void) {
    static unsigned char bytes[STREAM_BYTES];
    for (long i = 0; i < STREAM_BYTES; i++) {
        bytes[i] = i % 251;
    }
    usleep(300000);
    int end = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {AF_INET, htons(PORT), {inet_addr(peer)}, {0}};
    connect(end, (void *)&address, sizeof address);
    long done = 0;
    for (long size; (size = send(end, bytes + done, STREAM_BYTES - done, MSG_DONTWAIT)) > 0;) {
        done += size;
    }
    printf("full at %ld\n", done);
    done += write(end, bytes + done, STREAM_BYTES - done);
    printf("sent %ld\n", done);
    close(end);
}

#define PROGRAM(function) {#function, function}
static const struct {
    const char *name;
    void (*run)(void);
} programs[] = {
    PROGRAM(chance),
    PROGRAM(random_instructions),
    PROGRAM(lookalikes),
    PROGRAM(race),
    PROGRAM(spin),
    PROGRAM(spin_to_swap),
    PROGRAM(spin_and_count),
    PROGRAM(compute),
    PROGRAM(count_for_ever),
    PROGRAM(child_counts_for_ever),
    PROGRAM(bad_pointers),
    PROGRAM(ask_for_landlock),
    PROGRAM(unknown),
    PROGRAM(append),
    PROGRAM(overwrite),
    PROGRAM(replace),
    PROGRAM(reserve),
    PROGRAM(punch),
    PROGRAM(map),
    PROGRAM(map_then_allow),
    PROGRAM(map_then_move),
    PROGRAM(read_into_map),
    PROGRAM(map_in_child),
    PROGRAM(map_and_msync),
    PROGRAM(map_and_fsync),
    PROGRAM(write_through),
    PROGRAM(open_late),
    PROGRAM(read_late),
    PROGRAM(send_much),
};

int main(int count, char **arguments) {
    setbuf(stdout, NULL);
    peer = arguments[count - 1];
    for (unsigned i = 0; i < sizeof programs / sizeof *programs; i++) {
        if (!strcmp(arguments[1], programs[i].name)) {
            programs[i].run();
        }
    }
    pause();
}
