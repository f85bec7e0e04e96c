/* inotify. */
#include "cases.h"
#include <sys/inotify.h>

static void see_notices(int file) {
    char bytes[PAGE] __attribute__((aligned(8)));
    long size = CALL(read, file, bytes, sizeof bytes);
    SEE(size);
    for (long at = 0; at < size;) {
        struct inotify_event *notice = (void *)(bytes + at);
        dprintf(1, "= %d %x %d %s\n", notice->wd, notice->mask, notice->cookie != 0,
                notice->len ? notice->name : "");
        at += sizeof *notice + notice->len;
    }
}

CASE(folder_tells_of_its_names) {
    int notices = CALL(inotify_init1, IN_NONBLOCK);
    mkdir("folder", 0700);
    TRY(inotify_add_watch, notices, "folder", IN_ALL_EVENTS);
    see_notices(notices);
    int file = file_with("folder/a", "text");
    TRY(write, file, "again", 5);
    TRY(pread64, file, &(char){0}, 1, 0L);
    close(file);
    chmod("folder/a", 0600);
    rename("folder/a", "folder/a_name_of_16_ltr");
    unlink("folder/a_name_of_16_ltr");
    mkdir("folder/b/", 0700);
    rmdir("folder/b");
    rmdir("folder");
    TRY(read, notices, &(char){0}, 1);
    see_notices(notices);
}

CASE(file_tells_until_it_is_replaced) {
    int notices = CALL(inotify_init);
    close(file_with("a", ""));
    TRY(inotify_add_watch, notices, "a", IN_MODIFY | IN_ONLYDIR);
    TRY(inotify_add_watch, notices, "absent", IN_MODIFY);
    TRY(inotify_add_watch, notices, "a", IN_MODIFY);
    TRY(inotify_add_watch, notices, "a", IN_DELETE_SELF | IN_MASK_ADD);
    int child = CHILD(settle(), CALL(write, open("a", O_WRONLY), "x", 1));
    see_notices(notices);
    end_of(child);
    close(file_with("b", ""));
    rename("b", "a");
    see_notices(notices);
    TRY(inotify_add_watch, notices, ".", IN_CREATE);
    TRY(inotify_rm_watch, notices, 2);
    TRY(inotify_rm_watch, notices, 2);
    see_notices(notices);
}
