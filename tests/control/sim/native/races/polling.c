/* An extension whose caller polls under a lock for a worker, as DuckDB does for its tasks. */
#include <pthread.h>
#include <unistd.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int is_done;

static void *work(void *unused) {
    for (int i = 0; i < 100; i++) {
        getppid();
    }
    usleep(500000);
    pthread_mutex_lock(&lock);
    is_done = 1;
    pthread_mutex_unlock(&lock);
    return unused;
}

int polls(void) {
    pthread_t worker;
    pthread_create(&worker, NULL, work, NULL);
    usleep(450000);
    int count = 0;
    for (int has_ended = 0; !has_ended; count++) {
        pthread_mutex_lock(&lock);
        has_ended = is_done;
        pthread_mutex_unlock(&lock);
    }
    return count;
}
