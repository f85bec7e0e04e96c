/* Open files of all kinds. Only a `real_file` exists on the host. */
#pragma once
#include "threads.h"
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>

#define SOCKET_NAME_BYTES 108
#define SOCKET_OPTIONS_MAX 40
#define AT_POSITION (-1L)

typedef struct File File;

/* The address of a socket of any family. */
typedef struct {
    Address address;
    struct Inode *inode; /* of a name that is a path */
    int name_size;
    char name[SOCKET_NAME_BYTES];
} Endpoint;

/* What waits to be taken from a file: bytes, a datagram, or a connection. */
typedef struct Chunk {
    struct Chunk *next;
    long size;
    long taken;
    File *connection;
    Endpoint *sender;
    struct Parcel *parcel;
    char bytes[];
} Chunk;

/* One read or write. */
typedef struct {
    const struct iovec *parts;
    long part_count;
    long size;
    long offset;           /* or AT_POSITION */
    int flags;             /* MSG_ */
    Endpoint *peer;        /* to whom, or where to note from whom; may be NULL */
    struct Parcel *parcel; /* passed files; whoever takes them sets it to NULL */
    bool was_cut;          /* a message was longer than the room for it */
} Transfer;

typedef struct {
    int type;                         /* for st_mode */
    u32 (*readiness)(File *);         /* NULL: always ready, and refused by epoll */
    long (*read)(File *, Transfer *); /* these three may be NULL */
    long (*write)(File *, Transfer *);
    void (*close)(File *);
    void (*expire)(File *); /* when `due_ns` has come */
} FileKind;

typedef enum { UNCONNECTED, LISTENING, CONNECTING, CONNECTED, BROKEN } SocketState;

/* Also the end of a pipe, whose family is 0. */
typedef struct {
    int family;
    int type;
    SocketState state;
    int error; /* not yet told to the program */
    bool is_bound;
    bool is_accepted;
    int backlog;
    int connect_tries;        /* within the node */
    bool owes_connect_result; /* a connect has returned EINPROGRESS */
    bool is_at_end;           /* no more bytes come */
    bool is_shut;             /* no more bytes may be sent */
    File *twin;               /* the other end, if it is on this node */
    long link;                /* its number for labrys, or 0 */
    long unread_bytes;        /* sent on the link, and not known to be read */
    long untold_bytes;        /* read from the link, of which the sender does not know */
    long pipe_bytes;          /* how much a pipe holds */
    int peer_pid;
    Endpoint local;
    Endpoint peer;
    long receive_timeout_ns;
    long send_timeout_ns;
    struct linger linger;
    int options[SOCKET_OPTIONS_MAX];
} Socket;

struct File {
    const FileKind *kind;
    File *next; /* in `simulated_files` */
    int uses;
    int flags;   /* O_ */
    u64 number;  /* tells it from all others */
    u64 version; /* grows with each event, for edge-triggered epoll */
    Chunk *first;
    Chunk *last;
    long queued_bytes;
    long due_ns; /* 0 for never */
    int owner;   /* who gets SIGIO with O_ASYNC: a pid, a negative group, or 0 */

    int real;
    struct Inode *inode;
    bool is_tracked; /* a regular file of the run: labrys is told of each change */
    bool is_data;    /* on the disk that can be faulty */

    u64 count;         /* of an eventfd or a timerfd */
    bool is_semaphore; /* of an eventfd */
    int clock;         /* of a timerfd */
    long interval_ns;
    bool follows_wall_clock; /* `due_ns` stands for a time of day */
    bool reports_jumps;      /* of the wall clock, by ECANCELED */
    bool is_canceled;
    u64 signals;           /* of a signalfd */
    struct Watch *watches; /* of an epoll */
    Socket socket;
};

static inline bool may_read(const File *file) {
    return (file->flags & O_ACCMODE) != O_WRONLY && !(file->flags & O_PATH);
}

static inline bool may_write(const File *file) {
    return (file->flags & O_ACCMODE) != O_RDONLY;
}

/* ---- descriptors.c ---- */

extern File *simulated_files; /* all but the real ones */

File *new_file(const FileKind *kind, int flags);
/* Give a file the lowest free descriptor. If there is none, a new file is closed. */
long install_file(File *file, int flags);
File *file_at(int fd);
long close_descriptor(int fd);
void drop_file(File *file);
/* Keep a file until the call of this thread ends, or the thread. */
void hold(File *file);
void drop_held_file(Thread *thread);
/* Something has happened that those who wait for the file may care about. */
void note_event(File *file);

/* ---- read_write.c ---- */

/* Return how many bytes the parts have, or an error. */
long size_of_parts(const struct iovec *parts, long count);
/* Copy between the kernel and a transfer's parts, of which `skipped` bytes are done. They return
 * whether the program's memory was accessible. */
bool gather(void *to, const Transfer *transfer, long skipped, long size);
bool scatter(const Transfer *transfer, long skipped, const void *from, long size);
typedef enum { READING, WRITING } Direction;
/* A read or write as a call makes it; `flags` are MSG_. */
long transfer_bytes(Direction direction, File *file, void *bytes, long size, long offset,
                    int flags);
/* The same with RWF_ flags, for parts that are checked. */
long transfer_with_flags(Direction direction, File *file, const struct iovec *parts, int count,
                         long offset, int flags);
Chunk *new_chunk(long size);
void enqueue(File *file, Chunk *chunk);
Chunk *enqueue_bytes(File *file, const void *bytes, long size);
void dequeue(File *file);
/* Wait for one of these events, as the flags and a timeout allow; return 0 or the call's error. */
long await_file(File *file, u32 events, int flags, long timeout_ns);

/* ---- poll.c and epoll.c ---- */

/* Its events, as the thread that waits for them sees them. */
u32 readiness_of(File *file, Thread *thread);
extern Thread *polling_thread;
void forget_watches_of(File *file);

/* ---- scm_rights.c; a parcel may be NULL ---- */

/* Also after an error, the caller drops the parcel. */
long pack_parcel(const File *file, const struct msghdr *message, struct Parcel **parcel);
void unpack_parcel(const struct Parcel *parcel, struct msghdr *message, int flags);
void drop_parcel(struct Parcel *parcel);

/* ---- eventfd_timerfd_signalfd.c: files that are due at a time and at intervals ---- */

long set_timer(File *file, bool is_absolute, struct itimerspec time, struct itimerspec *old);
long read_timer(File *file, struct itimerspec *time);
/* Move a timer whose time has come to its next one; return how many have passed. */
long advance_timer(File *file);

/* ---- devices.c ---- */

/* Give the log of the node the lowest free descriptor. */
void open_log(void);
/* The same for what a health check prints. */
void open_check_output(void);
/* Return a descriptor, an error, or -ENOENT if the path names no simulated device. */
long open_device(const char *path, int flags);
void on_client_call(void);
void on_messages(void);
