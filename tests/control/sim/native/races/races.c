/* `races CASE locked|unlocked` increments a counter in two steps, and prints "race" if it loses an
 * update. As a library, it does the same in `run`. */
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WORKERS = 3, ROUNDS = 100 };

static pthread_mutex_t guard = PTHREAD_MUTEX_INITIALIZER, mutex = PTHREAD_MUTEX_INITIALIZER;
static atomic_char spin_lock;
static long count;
static int is_locked, spins;

static void lock(void) {
    if (!spins) {
        pthread_mutex_lock(&mutex);
    }
    while (spins && atomic_exchange(&spin_lock, 1)) {
    }
}

static void unlock(void) {
    if (spins) {
        atomic_store_explicit(&spin_lock, 0, memory_order_release);
    } else {
        pthread_mutex_unlock(&mutex);
    }
}

static void *in_memory(void *nothing) {
    for (int i = 0; i < ROUNDS; i++) {
        usleep(rand() % 20000);
        if (is_locked) {
            pthread_mutex_lock(&guard);
        }
        lock();
        long before = count;
        unlock();
        lock();
        count = before + 1;
        unlock();
        if (is_locked) {
            pthread_mutex_unlock(&guard);
        }
    }
    return nothing;
}

static void in_file(void) {
    srand(getpid());
    for (int i = 0; i < ROUNDS; i++) {
        usleep(rand() % 20000);
        int file = open("count", O_RDWR | O_CREAT, 0600);
        if (is_locked) {
            flock(file, LOCK_EX);
        }
        pread(file, &count, sizeof count, 0);
        count++;
        pwrite(file, &count, sizeof count, 0);
        close(file);
    }
}

void run(const char *name, const char *locking) {
    pthread_t threads[WORKERS];
    count = 0;
    is_locked = !strcmp(locking, "locked");
    spins = !strcmp(name, "xchg");
    if (!strcmp(name, "processes")) {
        for (int i = 0; i < WORKERS; i++) {
            if (!fork()) {
                in_file();
                _exit(0);
            }
        }
        while (wait(NULL) > 0) {
        }
        read(open("count", O_RDONLY), &count, sizeof count);
    } else {
        for (int i = 0; i < WORKERS; i++) {
            pthread_create(&threads[i], NULL, in_memory, NULL);
        }
        for (int i = 0; i < WORKERS; i++) {
            pthread_join(threads[i], NULL);
        }
    }
    puts(count == WORKERS * ROUNDS ? "done" : "race");
    fflush(stdout);
}

int main(int count, char **words) {
    run(words[count - 2], words[count - 1]);
}
