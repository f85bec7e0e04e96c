/* Starting the program of a container, and running its health check whenever labrys asks.
 *
 * A check must not inherit anything from the program. So a process that only starts checks is
 * forked before the program begins. */
#include "container.h"
#include "calls.h"
#include "files.h"
#include "signals.h"
#include <sys/wait.h>

#define NOT_FOUND_CODE 127
#define BY_SIGNAL 128
#define NO_MORE_CHECKS (-1)

Container container;

static int checker_pid;
static long check_within_ns; /* 0: no check is wanted now */

void receive_container(void) {
    container.is_one = take_number();
    container.built_s = take_number();
    container.ids = take_text();
    container.capabilities = take_number();
    container.volumes = take_texts();
    container.check = take_texts();
    container.keeps_input_open = take_number();
    container.shares_volumes = take_number();
    container.shares_network = take_number();
}

/* Return the folders in which to look for a program; NULL if its name is a path. */
static const char *folders_for(const char *name) {
    for (; *name; name++) {
        if (*name == '/') {
            return NULL;
        }
    }
    for (char **variable = setup.environment; *variable; variable++) {
        if (starts_with(*variable, "PATH=")) {
            return *variable + text_length("PATH=");
        }
    }
    return "";
}

/* An image need not have a shell that could search the PATH. */
static long execute_on_path(char **words) {
    const char *folders = folders_for(*words);
    if (!folders) {
        return execute(*words, words, setup.environment);
    }
    long error = -ENOENT;
    while (*folders && (error == -ENOENT || error == -ENOTDIR || error == -EACCES)) {
        char path[PATH_BYTES];
        long length = 0;
        while (*folders && *folders != ':' && length < PATH_BYTES / 2) {
            path[length++] = *folders++;
        }
        folders += *folders == ':';
        format(path + length, PATH_BYTES - length, length ? "/%s" : "%s", *words);
        error = execute(path, words, setup.environment);
    }
    return error;
}

/* ---- health checks ---- */

void on_check(void) {
    check_within_ns = take_number();
    has_news = true;
}

bool is_health_check(void) {
    return checker_pid && self->session == checker_pid;
}

static NORETURN void run_check(void) {
    char line[PATH_BYTES];
    execute_on_path(container.check);
    request("check_output", "b", line,
            format(line, sizeof line, "%s cannot be started", *container.check));
    end_process(W_EXITCODE(NOT_FOUND_CODE, 0));
}

static bool is_check_wanted(UNUSED void *argument) {
    return check_within_ns;
}

static bool has_check_ended(void *check) {
    return ((Process *)check)->is_zombie;
}

static NORETURN void serve_checks(void) {
    format(current->name, sizeof current->name, "healthcheck");
    for (int fd = 1; fd <= 2; fd++) {
        close_descriptor(fd);
        open_check_output();
    }
    for (;;) {
        if (!check_within_ns) {
            suspend(is_check_wanted, NULL, NEVER, false);
        }
        if (check_within_ns == NO_MORE_CHECKS) {
            end_process(0);
        }
        long until_ns = now_ns + check_within_ns;
        check_within_ns = 0;
        Process *check = start_process(run_check);
        if (suspend(has_check_ended, check, until_ns, false)) {
            post_signal(check, NULL, SIGKILL, (Cause){0});
            suspend(has_check_ended, check, NEVER, false);
        }
        int status = check->status;
        check->parent = NULL;
        request("checked", "n",
                (long)(WIFEXITED(status) ? WEXITSTATUS(status) : BY_SIGNAL + WTERMSIG(status)));
    }
}

long start_container(void) {
    if (*container.check) {
        Process *checker = start_process(serve_checks);
        checker->parent = NULL;
        checker_pid = checker->group = checker->session = checker->pid;
    }
    if (container.keeps_input_open) {
        close_descriptor(0);
        open_device("/dev/messages", O_RDONLY); /* nothing ever comes there */
    }
    return execute_on_path(setup.arguments);
}
