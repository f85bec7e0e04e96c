/* The addresses of sockets: how programs write them, and which socket has which. */
#include "calls.h"
#include "container.h"
#include "path_resolution.h"
#include "sockets.h"
#include <linux/netlink.h>
#include <sys/un.h>

#define FIRST_FREE_PORT 32768
#define FREE_PORT_COUNT 28232
#define NAME_AT offsetof(struct sockaddr_un, sun_path)

typedef union {
    sa_family_t family;
    struct sockaddr_in internet;
    struct sockaddr_in6 internet_6;
    struct sockaddr_un local;
    struct sockaddr_nl netlink;
} AnyAddress;

/* A name that begins with a zero is abstract: it is not in the file system. */
static bool is_path_name(const Endpoint *endpoint) {
    return endpoint->name_size && endpoint->name[0];
}

/* `::ffff:a.b.c.d` stands for an address of IPv4. */
#define MAPPED_WORD 0xffff0000
#define LOOPBACK_WORD 0x01000000

static u32 read_host_6(const struct in6_addr *address) {
    const u32 *words = address->s6_addr32;
    if (words[0] || words[1] || (words[2] && words[2] != MAPPED_WORD)) {
        return FOREIGN_HOST_6;
    }
    return words[2]                    ? words[3]
           : words[3] == LOOPBACK_WORD ? LOOPBACK_HOST_6
           : words[3]                  ? FOREIGN_HOST_6
                                       : ANY_HOST_6;
}

static struct in6_addr told_host_6(u32 host) {
    return (struct in6_addr){.s6_addr32 = {0, 0, is_host_6(host) ? 0 : MAPPED_WORD,
                                           host == LOOPBACK_HOST_6 ? LOOPBACK_WORD
                                           : host == ANY_HOST_6    ? 0
                                                                   : host}};
}

long read_endpoint(const File *file, const void *address, u32 size, Endpoint *endpoint) {
    AnyAddress given = {0};
    int family = file->socket.family;
    memset(endpoint, 0, sizeof *endpoint);
    if (size < (is_internet(file) ? sizeof given.internet : NAME_AT) ||
        size > sizeof(struct sockaddr_storage)) {
        return -EINVAL;
    }
    if (!can_read(address, size)) {
        return -EFAULT;
    }
    memcpy(&given, address, MIN(size, sizeof given));
    if (family == AF_INET6 && file->kind == &datagram_socket && given.family == AF_INET) {
        family = AF_INET; /* UDP takes both forms */
    }
    if (family == AF_INET6 && size < offsetof(struct sockaddr_in6, sin6_scope_id)) {
        return -EINVAL;
    }
    if (given.family != family) {
        return is_internet(file) ? -EAFNOSUPPORT : -EINVAL;
    }
    if (family == AF_INET6) {
        endpoint->address = (Address){read_host_6(&given.internet_6.sin6_addr),
                                      __builtin_bswap16(given.internet_6.sin6_port)};
    } else if (family == AF_INET) {
        endpoint->address =
            (Address){given.internet.sin_addr.s_addr, __builtin_bswap16(given.internet.sin_port)};
    } else if (family == AF_UNIX) {
        endpoint->name_size = MIN(size - NAME_AT, SOCKET_NAME_BYTES - 1);
        memcpy(endpoint->name, given.local.sun_path, endpoint->name_size);
        if (is_path_name(endpoint)) {
            endpoint->name_size = text_length(endpoint->name) + 1;
        }
    }
    return 0;
}

long tell_endpoint(const File *file, const Endpoint *endpoint, void *address, u32 *size) {
    if (!address) {
        return 0;
    }
    AnyAddress told;
    memset(&told, 0, sizeof told);
    told.family = file->socket.family;
    u32 told_size = sizeof told.internet;
    if (told.family == AF_INET) {
        told.internet.sin_addr.s_addr = endpoint->address.host;
        told.internet.sin_port = __builtin_bswap16(endpoint->address.port);
    } else if (told.family == AF_INET6) {
        told.internet_6.sin6_addr = told_host_6(endpoint->address.host);
        told.internet_6.sin6_port = __builtin_bswap16(endpoint->address.port);
        told_size = sizeof told.internet_6;
    } else if (told.family == AF_UNIX) {
        memcpy(told.local.sun_path, endpoint->name, endpoint->name_size);
        told_size = NAME_AT + endpoint->name_size;
    } else {
        told.netlink.nl_pid = endpoint->address.port;
        told_size = sizeof told.netlink;
    }
    if (!can_write(size, sizeof *size) || !can_write(address, MIN(*size, told_size))) {
        return -EFAULT;
    }
    memcpy(address, &told, MIN(*size, told_size));
    *size = told_size;
    return 0;
}

/* Whether a socket that is bound to `own` gets what is sent to `host`. */
static bool covers(const File *file, u32 own, u32 host) {
    if (own == ANY_HOST_6) {
        return is_host_6(host) || !file->socket.options[ONLY_6];
    }
    return own == host || (own == ANY_HOST && !is_host_6(host));
}

bool is_reached_by_others(const File *file, u32 host) {
    return covers(file, host, setup.host) || (container.shares_network && !is_host_6(host));
}

u32 host_for_others(const File *file, u32 host) {
    return covers(file, host, setup.host) ? ANY_HOST : host;
}

long route(const File *file, u32 *host) {
    u32 own = file->socket.local.address.host;
    *host = *host == ANY_HOST ? LOOPBACK_HOST : *host == ANY_HOST_6 ? LOOPBACK_HOST_6 : *host;
    bool is_of_its_kind =
        own == ANY_HOST_6 ? covers(file, own, *host) : is_host_6(own) == is_host_6(*host);
    return is_of_its_kind && *host != FOREIGN_HOST_6 ? 0 : -ENETUNREACH;
}

u32 source_host(const File *file, u32 target) {
    if (!is_any_host(file->socket.local.address.host)) {
        return file->socket.local.address.host;
    }
    return is_host_6(target) ? LOOPBACK_HOST_6 : is_loopback(target) ? LOOPBACK_HOST : setup.host;
}

/* ---- finding ---- */

static bool are_alike(const File *one, const File *other) {
    return one->socket.type == other->socket.type &&
           (is_internet(one) ? is_internet(other) : one->socket.family == other->socket.family);
}

static bool has_endpoint(const File *file, const Endpoint *endpoint) {
    const Endpoint *own = &file->socket.local;
    if (!file->socket.is_bound) {
        return false;
    }
    if (is_internet(file)) {
        return own->address.port == endpoint->address.port &&
               covers(file, own->address.host, endpoint->address.host);
    }
    if (is_path_name(endpoint)) {
        return own->inode == endpoint->inode;
    }
    return own->name_size == endpoint->name_size &&
           same_bytes(own->name, endpoint->name, own->name_size);
}

long find_receiver(const File *sender, Endpoint *endpoint, File **receiver) {
    long error = is_path_name(endpoint) && !endpoint->inode
                     ? find_inode(AT_FDCWD, endpoint->name, 0, &endpoint->inode)
                     : 0;
    if (error) {
        return error;
    }
    if (container.shares_volumes && endpoint->inode && !endpoint->inode->has_owner) {
        give_up("connects to %s, the socket of another container", endpoint->name);
    }
    long count = 0;
    for (File *file = simulated_files; file; file = file->next) {
        if (!are_alike(file, sender) || !has_endpoint(file, endpoint) ||
            (file->kind == &stream_socket && file->socket.state != LISTENING)) {
            continue;
        }
        /* With SO_REUSEPORT there are several; each has the same chance. */
        count++;
        if (count == 1 || draw(FOR_NETWORK) % count == 0) {
            *receiver = file;
        }
    }
    return count ? 0 : -ECONNREFUSED;
}

bool stays_within_node(const File *sender, Endpoint *target) {
    u32 host = target->address.host;
    File *receiver;
    bool may_leave = container.shares_network && is_internet(sender) && !is_host_6(host);
    return is_own_host(host) && !(may_leave && find_receiver(sender, target, &receiver));
}

/* ---- binding ---- */

static bool both_have(const File *one, const File *other, int option) {
    return option_of(one, SOL_SOCKET, option) && option_of(other, SOL_SOCKET, option);
}

bool is_port_taken(const File *file, Address address) {
    for (const File *other = simulated_files; other; other = other->next) {
        Address held = other->socket.local.address;
        if (other == file || !are_alike(file, other) || held.port != address.port) {
            continue;
        }
        bool overlaps =
            covers(other, held.host, address.host) || covers(file, address.host, held.host);
        bool is_shared = both_have(file, other, SO_REUSEPORT) ||
                         (both_have(file, other, SO_REUSEADDR) && other->socket.state != LISTENING);
        if (overlaps && !is_shared) {
            return true;
        }
    }
    return false;
}

static bool is_port_used(int port) {
    const File *file = simulated_files;
    while (file && file->socket.local.address.port != port) {
        file = file->next;
    }
    return file;
}

/* Ports are given in turn, from one that the seed picks. There are more of them than files. */
static int free_port(void) {
    static u64 turn;
    if (!turn) {
        turn = draw(FOR_NETWORK) % FREE_PORT_COUNT;
    }
    int port;
    do {
        port = FIRST_FREE_PORT + ++turn % FREE_PORT_COUNT;
    } while (is_port_used(port));
    return port;
}

void keep_port(const File *file) {
    Address address = file->socket.local.address;
    bool is_6 = is_host_6(address.host);
    request("keep_port", is_6 ? "ntn" : "nhn", (long)address.port,
            is_6 ? (long)"::1" : address.host, reuse_of(file));
}

/* Only labrys knows closed connections, and those of earlier lives. */
static long ask_for_port(const File *file, Address address) {
    bool is_6 = is_host_6(address.host);
    const char *host_6 = covers(file, address.host, ANY_HOST) ? "::" : "::1";
    request("bind", is_6 ? "nntn" : "nnhn", (long)current->tid, (long)address.port,
            is_6 ? (long)host_6 : address.host, reuse_of(file));
    return suspend(NULL, NULL, NEVER, false);
}

static long claim_port(File *file, Address *address) {
    if (!is_own_host(address->host) && !option_of(file, IPPROTO_IP, IP_FREEBIND)) {
        return -EADDRNOTAVAIL;
    }
    if (file->socket.options[ONLY_6] && !is_host_6(address->host)) {
        return -EINVAL;
    }
    long error = address->port && file->kind == &stream_socket ? ask_for_port(file, *address) : 0;
    if (error) {
        return error;
    }
    if (!address->port) {
        address->port = free_port();
    } else if (is_port_taken(file, *address)) {
        return -EADDRINUSE;
    }
    if (file->kind == &datagram_socket && is_reached_by_others(file, address->host)) {
        request("take", "nnh", new_link(file), (long)address->port,
                (long)host_for_others(file, address->host));
    }
    return 0;
}

static long claim_name(const File *file, Endpoint *endpoint) {
    if (!endpoint->name_size) { /* the program asks for an abstract name of five digits */
        enum { FIRST_NAME = 0x10000 };
        endpoint->name_size =
            1 + format(endpoint->name + 1, SOCKET_NAME_BYTES - 1, "%x", FIRST_NAME + file->number);
    }
    if (is_path_name(endpoint)) {
        long error = make_node(AT_FDCWD, endpoint->name, S_IFSOCK | ACCESSPERMS);
        if (error) {
            return error == -EEXIST ? -EADDRINUSE : error;
        }
        return find_inode(AT_FDCWD, endpoint->name, 0, &endpoint->inode);
    }
    for (const File *other = simulated_files; other; other = other->next) {
        if (other->socket.family == AF_UNIX && has_endpoint(other, endpoint)) {
            return -EADDRINUSE;
        }
    }
    return 0;
}

long bind_socket(File *file, Endpoint *endpoint) {
    if (file->socket.is_bound) {
        return -EINVAL;
    }
    long error = 0;
    if (is_internet(file)) {
        error = claim_port(file, &endpoint->address);
    } else if (file->socket.family == AF_UNIX) {
        error = claim_name(file, endpoint);
    } else {
        endpoint->address.port = self->pid;
    }
    if (!error) {
        file->socket.local = *endpoint;
        file->socket.is_bound = true;
    }
    return error;
}

long bind_implicitly(File *file) {
    Endpoint any = {.address = {file->socket.local.address.host, 0}};
    return file->socket.is_bound || file->socket.family == AF_UNIX ? 0 : bind_socket(file, &any);
}
