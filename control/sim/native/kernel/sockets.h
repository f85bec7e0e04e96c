/* Sockets and pipes. A connection within the node is two twins, of which labrys knows nothing; one
 * to another machine is a link. */
#pragma once
#include "files.h"
#include <netinet/in.h>

#define ANY_HOST 0
#define LOOPBACK_HOST 0x0100007f
/* Of IPv6 a node has only `::` and `::1`. They, and all others, get reserved addresses of IPv4. */
#define ANY_HOST_6 0x000000f0
#define LOOPBACK_HOST_6 0x010000f0
#define FOREIGN_HOST_6 0x020000f0
/* The usual size of each buffer of a TCP socket; as in labrys. */
#define TCP_BUFFER_BYTES (128 * KIB)

/* Places in `Socket.options` of those that are needed often. */
enum { SEND_BUFFER, RECEIVE_BUFFER, LOW_WATER, ONLY_6 };

extern const FileKind stream_socket, datagram_socket, netlink_socket;

static inline bool is_host_6(u32 host) {
    return host == ANY_HOST_6 || host == LOOPBACK_HOST_6 || host == FOREIGN_HOST_6;
}

static inline bool is_any_host(u32 host) {
    return host == ANY_HOST || host == ANY_HOST_6;
}

static inline bool is_loopback(u32 host) {
    return (u8)host == (u8)LOOPBACK_HOST || host == LOOPBACK_HOST_6;
}

static inline bool is_own_host(u32 host) {
    return is_any_host(host) || is_loopback(host) || host == setup.host;
}

static inline bool is_internet(const File *file) {
    return file->socket.family == AF_INET || file->socket.family == AF_INET6;
}

static inline bool is_pipe(const File *file) {
    return !file->socket.family;
}

static inline long take_error(File *file) {
    int error = file->socket.error;
    file->socket.error = 0;
    return -error;
}

/* ---- sockaddr.c ---- */

long read_endpoint(const File *file, const void *address, u32 size, Endpoint *endpoint);
/* Does nothing if `address` is NULL. */
long tell_endpoint(const File *file, const Endpoint *endpoint, void *address, u32 *size);
long bind_socket(File *file, Endpoint *endpoint);
/* Give an internet socket a port, unless it has one. */
long bind_implicitly(File *file);
/* Whether another socket keeps this one from listening. */
bool is_port_taken(const File *file, Address address);
/* Find the socket of this node that gets what `sender` sends there; or return the error. */
long find_receiver(const File *sender, Endpoint *endpoint, File **receiver);
/* Turn what a program gives as a target into the host that it means; or return the error. */
long route(const File *file, u32 *host);
/* Whether other machines, or containers in the same network, can reach a socket that is bound to
 * this host; and at which address. */
bool is_reached_by_others(const File *file, u32 host);
u32 host_for_others(const File *file, u32 host);
/* Whether labrys need not carry what goes there. */
bool stays_within_node(const File *sender, Endpoint *target);
/* Let labrys keep the port of an accepted twin that closes first (TIME_WAIT). */
void keep_port(const File *file);
/* The node's own address, as that host sees it. */
u32 source_host(const File *file, u32 target);

/* ---- sockets.c, socket_options.c and netlink.c ---- */

File *new_socket(int family, int type);
void set_default_options(File *file);
int option_of(const File *file, int level, int name);
/* A bit for SO_REUSEADDR and one for SO_REUSEPORT, as labrys takes them. */
long reuse_of(const File *file);
/* Tell labrys the timeouts and the buffers of a link that has connected. */
void tell_options(File *file);
/* Try to connect to a listener of this node; while its backlog is full, again each second. */
void retry_connect(File *file);
long ask_interface(u32 command, void *argument);

/* ---- connections.c ---- */

void join_twins(File *one, File *other);
/* Join two new files, and give them descriptors. */
long install_twins(File *ends[2], int flags, int fds[2]);
/* Put a new connection into the queue of a listener. */
File *arrive_at(File *listener, u32 host, const Endpoint *peer);
void break_stream(File *file, int error);
long shut_stream(File *file, int how);
void close_stream(File *file);

/* ---- streams.c ---- */

long read_stream(File *file, Transfer *transfer);
long stream_room(const File *file);
/* Tell labrys what has been read from a link. */
void tell_consumed(File *file);
/* Return how much a pipe holds, after making that `size` unless it is 0. */
long size_pipe(File *file, long size);

/* ---- datagrams.c ---- */

void deliver_datagram(File *receiver, Chunk *chunk, const Endpoint *sender);
/* Take the first chunk as one message. */
long read_message(File *file, Transfer *transfer);
long read_datagram(File *file, Transfer *transfer);

/* ---- remote_sockets.c ---- */

long new_link(File *file);
void on_received(void);
void on_room(void);
void on_accepted(void);
void on_connected(void);
void on_ended(void);
void on_broken(void);
