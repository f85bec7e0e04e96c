/* The network interfaces, as netlink and ioctl tell them: lo and eth0. There are no routes. */
#include "calls.h"
#include "sockets.h"
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <sys/ioctl.h>

#define INTERFACE_COUNT 2

typedef struct {
    int index;
    const char *name;
    int type;
    int flags;
    int mtu;
    u32 host;
    int prefix_bits;
} Interface;

static Interface interface_at(int position) {
    const int up = IFF_UP | IFF_RUNNING;
    if (position == 0) {
        return (Interface){1, "lo", ARPHRD_LOOPBACK, up | IFF_LOOPBACK, 65536, LOOPBACK_HOST, 8};
    }
    return (Interface){2,          "eth0", ARPHRD_ETHER, up | IFF_BROADCAST | IFF_MULTICAST, 1500,
                       setup.host, 24};
}

/* ---- netlink ---- */

typedef struct {
    struct nlmsghdr head;
    char body[128];
} Message;

static void append(Message *message, const void *bytes, long size) {
    memcpy((char *)message + message->head.nlmsg_len, bytes, size);
    message->head.nlmsg_len += NLMSG_ALIGN(size);
}

static void append_attribute(Message *message, int type, const void *bytes, long size) {
    struct rtattr attribute = {RTA_LENGTH(size), type};
    append(message, &attribute, sizeof attribute);
    append(message, bytes, size);
}

static void describe_link(Message *message, Interface interface) {
    struct ifinfomsg link = {
        .ifi_type = interface.type, .ifi_index = interface.index, .ifi_flags = interface.flags};
    message->head.nlmsg_type = RTM_NEWLINK;
    append(message, &link, sizeof link);
    append_attribute(message, IFLA_IFNAME, interface.name, text_length(interface.name) + 1);
    append_attribute(message, IFLA_MTU, &interface.mtu, sizeof interface.mtu);
}

static void describe_address(Message *message, Interface interface) {
    struct ifaddrmsg address = {.ifa_family = AF_INET,
                                .ifa_prefixlen = interface.prefix_bits,
                                .ifa_index = interface.index};
    message->head.nlmsg_type = RTM_NEWADDR;
    append(message, &address, sizeof address);
    append_attribute(message, IFA_ADDRESS, &interface.host, sizeof interface.host);
    append_attribute(message, IFA_LOCAL, &interface.host, sizeof interface.host);
}

static long ask_netlink(File *file, Transfer *transfer) {
    struct nlmsghdr asked;
    if (transfer->size < (long)sizeof asked) {
        return -EINVAL;
    }
    if (!gather(&asked, transfer, 0, sizeof asked)) {
        return -EFAULT;
    }
    int type = asked.nlmsg_type;
    if (type != RTM_GETLINK && type != RTM_GETADDR && type != RTM_GETROUTE) {
        return not_simulated(-EOPNOTSUPP, "netlink request", type);
    }
    bind_implicitly(file);
    const Message empty = {.head = {NLMSG_HDRLEN, NLMSG_DONE, NLM_F_MULTI, asked.nlmsg_seq,
                                    file->socket.local.address.port}};
    for (int i = 0; i < INTERFACE_COUNT && type != RTM_GETROUTE; i++) {
        Message message = empty;
        (type == RTM_GETLINK ? describe_link : describe_address)(&message, interface_at(i));
        enqueue_bytes(file, &message, message.head.nlmsg_len);
    }
    Message done = empty;
    const int no_error = 0;
    append(&done, &no_error, sizeof no_error);
    enqueue_bytes(file, &done, done.head.nlmsg_len);
    return transfer->size;
}

static u32 netlink_readiness(File *file) {
    return POLLOUT | (file->first ? POLLIN : 0);
}

const FileKind netlink_socket = {
    .type = S_IFSOCK, .readiness = netlink_readiness, .read = read_datagram, .write = ask_netlink};

/* ---- ioctl ---- */

static void put_internet_address(struct ifreq *entry, u32 host) {
    *(struct sockaddr_in *)&entry->ifr_addr =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {host}};
}

static long list_interfaces(struct ifconf *list) {
    int count = list->ifc_req ? MIN(list->ifc_len / (int)sizeof(struct ifreq), INTERFACE_COUNT)
                              : INTERFACE_COUNT;
    for (int i = 0; i < count && list->ifc_req; i++) {
        format(list->ifc_req[i].ifr_name, IFNAMSIZ, "%s", interface_at(i).name);
        put_internet_address(&list->ifc_req[i], interface_at(i).host);
    }
    list->ifc_len = count * sizeof(struct ifreq);
    return 0;
}

static long describe_interface(u32 command, struct ifreq *entry, Interface interface) {
    u32 mask = __builtin_bswap32(UINT32_MAX << (32 - interface.prefix_bits));
    switch (command) {
    case SIOCGIFNAME:
        format(entry->ifr_name, IFNAMSIZ, "%s", interface.name);
        return 0;
    case SIOCGIFINDEX:
        entry->ifr_ifindex = interface.index;
        return 0;
    case SIOCGIFFLAGS:
        entry->ifr_flags = interface.flags;
        return 0;
    case SIOCGIFMTU:
        entry->ifr_mtu = interface.mtu;
        return 0;
    case SIOCGIFADDR:
        put_internet_address(entry, interface.host);
        return 0;
    case SIOCGIFNETMASK:
        put_internet_address(entry, mask);
        return 0;
    case SIOCGIFBRDADDR:
        put_internet_address(entry, interface.host | ~mask);
        return 0;
    case SIOCGIFHWADDR: /* zeros, then the node's address */
        entry->ifr_hwaddr = (struct sockaddr){.sa_family = interface.type};
        if (interface.type == ARPHRD_ETHER) {
            memcpy(entry->ifr_hwaddr.sa_data + 2, &interface.host, sizeof interface.host);
        }
        return 0;
    default:
        return not_simulated(-ENOTTY, "command", command);
    }
}

long ask_interface(u32 command, void *argument) {
    if (command < SIOCGIFNAME) {
        return not_simulated(-ENOTTY, "command", command);
    }
    if (!can_write(argument,
                   command == SIOCGIFCONF ? sizeof(struct ifconf) : sizeof(struct ifreq))) {
        return -EFAULT;
    }
    if (command == SIOCGIFCONF) {
        return list_interfaces(argument);
    }
    struct ifreq *entry = argument;
    for (int i = 0; i < INTERFACE_COUNT; i++) {
        Interface interface = interface_at(i);
        if (command == SIOCGIFNAME ? entry->ifr_ifindex == interface.index
                                   : same_text(entry->ifr_name, interface.name)) {
            return describe_interface(command, entry, interface);
        }
    }
    return -ENODEV;
}
