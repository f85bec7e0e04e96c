/* A server of registers with one thread for each connection: registers FLAW.
 *
 * A request is "get KEY" or "put KEY VALUE", in one line. */
#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PORT = 8000, WORD = 32, PUTS_UNTIL_FLAW = 5 };
static const char *flaw;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static int puts_so_far;

static int has(const char *name) { return strstr(flaw, name) != NULL; }

static void show_flaw(void) {
    if (has("unknown")) syscall(SYS_tuxcall);
    if (has("segv")) *(volatile int *)0 = 1;
    if (has("exit")) exit(3);
}

static void put(const char *key, const char *value) {
    FILE *file = fopen("new", "w");
    fputs(value, file);
    fclose(file);
    if (++puts_so_far < PUTS_UNTIL_FLAW || !has("forgets")) rename("new", key);
    if (puts_so_far == PUTS_UNTIL_FLAW) show_flaw();
}

static void get(const char *key, char *value) {
    FILE *file = fopen(key, "r");
    if (!file) return;
    if (!fgets(value, WORD, file)) abort();
    fclose(file);
}

static void *serve(void *link) {
    FILE *requests = fdopen((long)link, "r");
    char line[4 * WORD], f[WORD], key[WORD];
    while (fgets(line, sizeof line, requests)) {
        char value[WORD] = "null";
        int words = sscanf(line, "%31s %31s %31s", f, key, value);
        pthread_mutex_lock(&lock);
        if (words == 3) put(key, value);
        else get(key, value);
        pthread_mutex_unlock(&lock);
        dprintf((long)link, "%s\n", value);
    }
    fclose(requests);
    return NULL;
}

int main(int count, char **words) {
    struct sockaddr_in place = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    int door = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    flaw = words[count - 1];
    printf("cores: %ld\n", sysconf(_SC_NPROCESSORS_ONLN));
    fflush(stdout);
    setsockopt(door, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(door, (void *)&place, sizeof place) || listen(door, 64)) return 1;
    for (pthread_t thread;; pthread_detach(thread))
        pthread_create(&thread, NULL, serve, (void *)(long)accept(door, NULL, NULL));
}
