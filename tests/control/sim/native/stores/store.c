/* A store of registers with a process for each connection: store PRIMARY.
 *
 * The registers are a file that all processes map. Its lock is a robust mutex in /dev/shm. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { PORT = 8000, WORD = 32, SLOTS = 1024 };

static struct {
    char key[WORD], value[WORD];
} *slots;
static pthread_mutex_t *lock;

static void *map(int file, long size) {
    if (file < 0 || ftruncate(file, size)) {
        err(1, "cannot make a file");
    }
    return mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
}

static void open_store(void) {
    slots = map(open("data/slots", O_RDWR | O_CREAT, 0600), SLOTS * sizeof *slots);
    sync();
    lock = map(shm_open("/store", O_RDWR | O_CREAT, 0600), sizeof *lock);
    pthread_mutexattr_t kind;
    pthread_mutexattr_init(&kind);
    pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
    pthread_mutexattr_setprotocol(&kind, PTHREAD_PRIO_INHERIT);
    if (pthread_mutex_init(lock, &kind)) {
        errx(1, "cannot make the lock");
    }
}

static void answer(int link, const char *line) {
    char key[WORD] = "", value[WORD] = "";
    int words = sscanf(line, "%*s %31s %31s", key, value), at = 0;
    pthread_mutex_lock(lock);
    while (*slots[at].key && strcmp(slots[at].key, key)) {
        at++;
    }
    if (words == 2) {
        strcpy(slots[at].key, key);
        strcpy(slots[at].value, value);
    }
    /* Also for a read: a killed process may have left a value that is not flushed. */
    msync(slots, SLOTS * sizeof *slots, MS_SYNC);
    strcpy(value, *slots[at].value ? slots[at].value : "null");
    pthread_mutex_unlock(lock);
    dprintf(link, "%s\n", value);
}

static void pass_on(int link, const char *line, const char *primary) {
    struct sockaddr_in place = {AF_INET, htons(PORT), {inet_addr(primary)}, {0}};
    int next = socket(AF_INET, SOCK_STREAM, 0), ends[2];
    alarm(2);
    if (!connect(next, (void *)&place, sizeof place) && !pipe(ends)) {
        dprintf(next, "%s", line);
        long size = splice(next, NULL, ends[1], NULL, WORD, 0);
        if (size < 0 || splice(ends[0], NULL, link, NULL, size, 0) != size) {
            warn("cannot pass on");
        }
    }
}

int main(int count, char **words) {
    const char *primary = words[count - 1];
    struct sockaddr_in place = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    int door = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    open_store();
    signal(SIGCHLD, SIG_IGN);
    setsockopt(door, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(door, (void *)&place, sizeof place) || listen(door, 64)) {
        err(1, "cannot listen");
    }
    for (int link;; close(link)) {
        char line[4 * WORD];
        link = accept(door, NULL, NULL);
        if (fork() == 0) {
            if (fgets(line, sizeof line, fdopen(link, "r"))) {
                strcmp(primary, "-") ? pass_on(link, line, primary) : answer(link, line);
            }
            return 0;
        }
    }
}
