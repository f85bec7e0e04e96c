/* The numbers and times of inodes, made up in the order in which the program meets them.
 *
 * Those of the run's files outlast a kill: they lie in a file below the node's own root, which each
 * life maps. */
#include "clocks.h"
#include "container.h"
#include "memory.h"
#include "path_resolution.h"

#define BUCKET_COUNT 1024
#define FIRST_LASTING_INODE 1000
#define FIRST_PASSING_INODE 10000000
#define YEAR_2000_NS (946684800 * SECOND)

static Inode *inode_buckets[BUCKET_COUNT];
static Inode *const lasting_inodes = (Inode *)INODES;
static long lasting_count;
static long lasting_room;
static long passing_count;
static u64 place_device;

static void link_inode(Inode *inode) {
    Inode **bucket = &inode_buckets[inode->real_number % BUCKET_COUNT];
    inode->next = *bucket;
    inode->locks = NULL;
    inode->lock_file = 0;
    *bucket = inode;
}

static void recall_inodes(void) {
    Place place;
    long real =
        HOST(open, move_to_own_root(&place, "/inodes"), O_RDWR | O_CREAT, S_IRUSR | S_IWUSR);
    if (HOST(ftruncate, real, ARENA - INODES) ||
        HOST(mmap, INODES, ARENA - INODES, READ_WRITE, MAP_SHARED | MAP_FIXED, real) < 0) {
        give_up("cannot keep its inodes in %s", place.path);
    }
    HOST(close, real);
    lasting_room = (ARENA - INODES) / sizeof(Inode);
    while (lasting_count < lasting_room && lasting_inodes[lasting_count].number) {
        link_inode(&lasting_inodes[lasting_count++]);
    }
}

void find_place(void) {
    struct stat status;
    if (HOST(stat, setup.place, &status)) {
        give_up("finds no folder %s", setup.place);
    }
    place_device = status.st_dev;
    /* Not in the trial of `labrys doctor`. */
    if (is_below(setup.home, setup.place) || container.is_one) {
        recall_inodes();
    }
}

bool is_in_place(const Inode *inode) {
    return inode->device == place_device;
}

bool is_installed(const Inode *inode, const struct stat *status) {
    bool is_newer = container.is_one ? status->st_mtim.tv_sec > container.built_s
                                     : from_timespec(&status->st_mtim) >= setup.began_ns;
    bool is_written = is_newer || inode->modified_ns != YEAR_2000_NS;
    return !is_in_place(inode) && !is_written && status->st_nlink && S_ISREG(status->st_mode);
}

Inode *inode_of(u64 device, u64 real_number) {
    for (Inode *inode = inode_buckets[real_number % BUCKET_COUNT]; inode; inode = inode->next) {
        if (inode->real_number == real_number && inode->device == device) {
            return inode;
        }
    }
    bool lasts = device == place_device && lasting_count < lasting_room;
    Inode *inode = lasts ? &lasting_inodes[lasting_count] : NEW(Inode);
    inode->device = device;
    inode->real_number = real_number;
    inode->number =
        lasts ? FIRST_LASTING_INODE + lasting_count++ : FIRST_PASSING_INODE + passing_count++;
    inode->modified_ns = YEAR_2000_NS;
    link_inode(inode);
    return inode;
}

Inode *inode_at(int folder, const char *path, struct stat *status) {
    return HOST(newfstatat, folder, path, status, AT_SYMLINK_NOFOLLOW)
               ? NULL
               : inode_of(status->st_dev, status->st_ino);
}

void touch(Inode *inode) {
    if (inode) {
        inode->modified_ns = now_ns + wall_offset_ns;
    }
}
