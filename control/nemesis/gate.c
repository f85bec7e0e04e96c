/* Stops before it becomes the program in its arguments, until somebody continues it. */
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A disk was mounted meanwhile, perhaps over the working directory, which would stay below it. */
static int enter_again(char *folder) {
    for (char *slash = folder; (slash = strchr(slash + 1, '/'));) {
        *slash = 0;
        mkdir(folder, 0755);
        *slash = '/';
    }
    mkdir(folder, 0755);
    return chdir(folder);
}

int main(int count, char **words) {
    char folder[PATH_MAX];
    struct stat before, after;
    if (count < 2)
        return 2;
    int is_known = getcwd(folder, sizeof folder) && stat(folder, &before) == 0;
    kill(getpid(), SIGSTOP);
    int is_covered = is_known && (stat(folder, &after) != 0 || after.st_dev != before.st_dev);
    if (is_covered && enter_again(folder) != 0) {
        perror(folder);
        return 126;
    }
    execvp(words[1], words + 1);
    return 127; /* as a shell does for a program that is missing */
}
