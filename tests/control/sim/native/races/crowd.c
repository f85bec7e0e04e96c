/* Many threads pass many atomic instructions, and count their switches in a mapped file. */
#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#define THREADS 64
#define ROUNDS 4000

static long count;
static volatile long *switches;

static void *work(void *nothing) {
    usleep(200000);
    long own = 0;
    for (int i = 0; i < ROUNDS; i++) {
        long before = own;
        own = __atomic_add_fetch(&count, 1, __ATOMIC_SEQ_CST);
        *switches += own != before + 1;
    }
    return nothing;
}

int main(void) {
    pthread_t thread;
    int file = open("switches", O_RDWR);
    switches = mmap(NULL, sizeof *switches, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    for (int i = 0; i < THREADS; i++) {
        pthread_create(&thread, NULL, work, NULL);
    }
    pause();
}
