/* Runs the cases that its arguments name, and has what they share. */
#include "cases.h"

static struct {
    const char *name;
    void (*run)(void);
} cases[400];
static int case_count;
volatile int caught;
siginfo_t last_caught;

void add_case(const char *name, void (*run)(void)) {
    cases[case_count].name = name;
    cases[case_count++].run = run;
}

static void run_case(const char *name) {
    prctl(PR_SET_DUMPABLE, 0); /* some crash on purpose */
    if (mkdir(name, 0700) || chdir(name)) {
        _exit(1);
    }
    for (int i = 0; i < case_count; i++) {
        if (!strcmp(cases[i].name, strchr(name, '.') + 1)) {
            cases[i].run();
        }
    }
}

int main(int count, char **names) {
    for (int i = 1; i < count; i++) {
        dprintf(1, "> %s\n", names[i]);
        usleep(1000); /* ends the turn, so that the line is told even if the kernel crashes */
        int end = end_of(CHILD(run_case(names[i])));
        if (end) {
            dprintf(1, "! ends with %d\n", end);
        }
        dprintf(1, "<\n");
    }
}

void see(const char *what, long value) {
    const char *error = value < 0 && value > -4096 ? strerrorname_np(-value) : NULL;
    if (error) {
        dprintf(1, "= %s: %s\n", what, error);
    } else {
        dprintf(1, "= %s: %ld\n", what, value);
    }
}

long or_error(long result) {
    return result == -1 ? -errno : result;
}

void settle(void) {
    nanosleep(MOMENT, NULL);
}

long now_ns(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * SECOND + now.tv_nsec;
}

int end_of(int child) {
    int status;
    if (waitpid(child, &status, 0) < 0) {
        return -errno;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 1000 + WTERMSIG(status);
}

pthread_t in_thread(void *(*run)(void *), void *argument) {
    pthread_t thread;
    if (pthread_create(&thread, NULL, run, argument)) {
        abort();
    }
    return thread;
}

static void count_signal(int signal, siginfo_t *info, void *context) {
    (void)signal, (void)context;
    last_caught = *info;
    caught++;
}

void catch_signal(int signal, int flags) {
    struct sigaction action = {.sa_sigaction = count_signal, .sa_flags = SA_SIGINFO | flags};
    sigaction(signal, &action, NULL);
}

void keep_interrupting(int flags) {
    catch_signal(SIGALRM, flags);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 5000}, {0, 5000}}, NULL);
}

int file_with(const char *name, const char *text) {
    int file = open(name, O_CREAT | O_RDWR | O_TRUNC, 0700);
    if (pwrite(file, text, strlen(text), 0) < 0) {
        abort();
    }
    return file;
}

const char *text_of(const char *name) {
    static char text[100];
    long size = read(open(name, O_RDONLY), text, sizeof text - 1);
    if (size < 0) {
        return "no file";
    }
    for (long i = 0; i < size; i++) {
        text[i] = text[i] < ' ' ? '_' : text[i];
    }
    text[size] = 0;
    return text;
}

void *map_pages(long count, int flags) {
    return mmap(NULL, count * PAGE, RW, flags | MAP_ANONYMOUS, -1, 0);
}

Pipe new_pipe(void) {
    Pipe ends;
    CALL(pipe, &ends);
    return ends;
}
