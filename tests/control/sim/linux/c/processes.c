/* Processes, their programs and their groups. */
#include "cases.h"

static long run_shell(char *script) {
    return CALL(execve, "/bin/sh", (char *[]){"sh", "-c", script, NULL}, (char *[]){"A=5", NULL});
}

CASE(child_is_awaited_once) {
    int status, parent = getpid(), child = CALL(fork);
    if (!child) {
        _exit(CALL(getppid) == parent ? 259 : 1);
    }
    SEE(CALL(wait4, -1, &status, 0, &(struct rusage){0}) == child);
    SEE(status);
    TRY(wait4, child, &status, 0, NULL);
    TRY(wait4, -1, &status, WNOHANG, NULL);
}

CASE(wait_for_a_child_that_runs) {
    int child = CHILD(pause());
    TRY(wait4, child, NULL, WNOHANG, NULL);
    keep_interrupting(0);
    TRY(wait4, child, NULL, 0, NULL);
    kill(child, SIGKILL);
}

CASE(child_is_looked_at) {
    siginfo_t info = {0};
    int child = CHILD(_exit(3));
    TRY(waitid, P_PID, child, &info, WEXITED | WNOWAIT, NULL);
    SEE(info.si_status);
    SEE(end_of(child));
}

CASE(sigchld_describes_the_end) {
    siginfo_t info;
    CALL(rt_sigprocmask, SIG_BLOCK, SET_OF(SIGCHLD), NULL, 8);
    int child = CHILD(_exit(3));
    TRY(rt_sigtimedwait, SET_OF(SIGCHLD), &info, LONG, 8);
    SEE(info.si_pid == child);
    SEE(info.si_code);
    SEE(info.si_status);
    TRY(kill, child, 0);
}

CASE(ignored_children_leave_no_zombies) {
    signal(SIGCHLD, SIG_IGN);
    SEE(end_of(CHILD(settle())));
}

CASE(clone_tells_the_ids) {
    int in_parent = 0, in_child = 0;
    long flags = CLONE_PARENT_SETTID | CLONE_CHILD_SETTID | SIGCHLD;
    int child = CALL(clone, flags, NULL, &in_parent, &in_child, 0L);
    if (!child) {
        _exit(in_child == CALL(getpid));
    }
    SEE(in_parent == child && !in_child);
    SEE(end_of(child));
}

CASE(vfork_waits_for_the_child) {
    int file = file_with("file", ""), child = vfork();
    if (!child) {
        settle();
        _exit(write(file, "a", 1));
    }
    SEE_TEXT(text_of("file"));
    SEE(end_of(child));
}

CASE(spawn_tells_of_a_missing_program) {
    int child;
    SEE(-posix_spawn(&child, "missing", NULL, NULL, (char *[]){"missing", NULL}, environ));
    SEE(WEXITSTATUS(system("exit 3")));
}

CASE(programs_that_cannot_run) {
    char *none[] = {"name", NULL};
    close(file_with("text", "no program"));
    close(file_with("script", "#!/missing\n"));
    TRY(execve, "missing", none, none);
    TRY(execve, "text", none, none);
    TRY(execve, "script", none, none);
    chmod("text", 0600);
    TRY(execve, "text", none, none);
    TRY(execve, ".", none, none);
}

CASE(script_gets_its_arguments) {
    close(file_with("script", "#! /bin/sh -e\necho $0 $# $1 $A >file; false; exit 9"));
    SEE(end_of(CHILD(execle("./script", "name", "one", NULL, (char *[]){"A=5", NULL}))));
    SEE_TEXT(text_of("file"));
}

CASE(exec_keeps_files_unless_they_are_marked) {
    dup2(file_with("kept", ""), 8);
    dup3(file_with("closed", ""), 9, O_CLOEXEC);
    end_of(CHILD(run_shell("echo $A >&8; echo $A 2>/dev/null >&9")));
    SEE_TEXT(text_of("kept"));
    SEE_TEXT(text_of("closed"));
}

CASE(exec_forgets_handlers_only) {
    catch_signal(SIGUSR1, 0);
    signal(SIGUSR2, SIG_IGN);
    SEE(end_of(CHILD(run_shell("kill -USR2 $$; kill -USR1 $$"))));
}

static void *exec_in_thread(void *script) {
    return (void *)run_shell(script);
}

CASE(exec_ends_other_threads) {
    SEE(end_of(CHILD(in_thread(exec_in_thread, "exit $A"), pause())));
}

CASE(child_shares_positions_but_not_numbers) {
    int file = file_with("file", "");
    end_of(CHILD(CALL(write, file, "a", 1), close(file)));
    TRY(write, file, "b", 1);
    SEE_TEXT(text_of("file"));
}

CASE(group_gets_a_signal) {
    int leader = CHILD(pause()), member = CHILD(pause());
    TRY(setpgid, leader, 0);
    TRY(setpgid, member, leader);
    SEE(CALL(getpgid, member) == leader);
    SEE(CALL(getpgrp) != leader);
    TRY(kill, -leader, SIGTERM);
    SEE(end_of(-leader));
    SEE(end_of(-leader));
    TRY(getpgid, member);
}

CASE(session_is_begun_once) {
    SEE(CALL(getsid, 0) != getpid());
    SEE(CALL(setsid) == getpid());
    SEE(getsid(0) == getpid() && getpgrp() == getpid());
    TRY(setsid);
}

CASE(orphan_learns_of_it) {
    Pipe ready = new_pipe(), done = new_pipe();
    CHILD({
        int parent = getpid();
        CHILD({
            CALL(rt_sigprocmask, SIG_BLOCK, SET_OF(SIGUSR1), NULL, 8);
            TRY(prctl, PR_SET_PDEATHSIG, (long)SIGUSR1);
            CALL(write, ready.writer, "a", 1);
            TRY(rt_sigtimedwait, SET_OF(SIGUSR1), NULL, LONG, 8);
            SEE(getppid() != parent);
        });
        CALL(read, ready.reader, &(char){0}, 1);
    });
    close(done.writer);
    TRY(read, done.reader, &(char){0}, 1);
}
