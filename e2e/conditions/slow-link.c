// slow-link QUEUE MICROSECONDS KBIT: delays the TCP packets in a netfilter queue, and limits each direction of each connection to
// KBIT kbit/s, unless that is 0. It prints a line when it is ready, and ends with its standard input.
//
// This is netem's job, but the kernels of many virtual machines lack netem. The packets stay in the kernel, so TCP meets the delay
// as on a real link, which it would not through a proxy.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <netinet/ip.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/queue.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include <libnetfilter_queue/libnetfilter_queue.h>
#include <linux/netfilter.h>

static const int64_t SECOND_NS = 1000000000;
// A router drops what would wait longer than about this. Without drops, TCP would fill the queue for seconds.
static const int64_t BACKLOG_NS = 200000000;
// The longest header of IPv4, and TCP's ports.
enum { HEADER_BYTES = 64, PACKETS = 65536 };

struct direction {
    uint32_t from, to, ports;
};

struct packet {
    uint32_t id;
    struct direction direction;
    int64_t due;
    TAILQ_ENTRY(packet) order;
};

// The packets on their way, the earliest first.
static TAILQ_HEAD(packets, packet) held = TAILQ_HEAD_INITIALIZER(held);
static int64_t delay_ns, kbit;

static int checked(int result, const char *what) {
    if (result < 0) err(1, "%s", what);
    return result;
}

static int64_t now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * SECOND_NS + time.tv_nsec;
}

// The time at which the last packet in this direction is due, but not before `earliest`.
static int64_t free_from(struct direction direction, int64_t earliest) {
    struct packet *other;
    TAILQ_FOREACH_REVERSE(other, &held, packets, order) {
        if (other->due <= earliest) break;
        if (memcmp(&other->direction, &direction, sizeof direction) == 0) return other->due;
    }
    return earliest;
}

static void hold(struct packet arrived) {
    struct packet *packet = malloc(sizeof arrived), *before = TAILQ_LAST(&held, packets);
    if (!packet) err(1, "cannot hold a packet");
    *packet = arrived;
    while (before && before->due > packet->due) before = TAILQ_PREV(before, packets, order);
    if (before) {
        TAILQ_INSERT_AFTER(&held, before, packet, order);
    } else {
        TAILQ_INSERT_HEAD(&held, packet, order);
    }
}

static int arrive(struct nfq_q_handle *queue, struct nfgenmsg *message, struct nfq_data *data, void *unused) {
    (void)message, (void)unused;
    unsigned char *bytes;
    checked(nfq_get_payload(data, &bytes), "a packet has no header");
    const struct iphdr *ip = (const struct iphdr *)bytes;
    struct packet packet = {.id = ntohl(nfq_get_msg_packet_hdr(data)->packet_id), .direction = {ip->saddr, ip->daddr, 0}};
    memcpy(&packet.direction.ports, bytes + 4 * ip->ihl, sizeof packet.direction.ports);

    int64_t earliest = now() + delay_ns;
    int64_t begin = free_from(packet.direction, earliest);
    if (begin - earliest > BACKLOG_NS) return nfq_set_verdict(queue, packet.id, NF_DROP, 0, nullptr);
    packet.due = begin + (kbit ? 8 * SECOND_NS * ntohs(ip->tot_len) / (1000 * kbit) : 0);
    hold(packet);
    return 0;
}

// Lets the packets go that are due. Returns the time until the next one is.
static struct timespec release(struct nfq_q_handle *queue) {
    for (struct packet *first; (first = TAILQ_FIRST(&held));) {
        int64_t left = first->due - now();
        if (left > 0) return (struct timespec){left / SECOND_NS, left % SECOND_NS};
        checked(nfq_set_verdict(queue, first->id, NF_ACCEPT, 0, nullptr), "cannot release a packet");
        TAILQ_REMOVE(&held, first, order);
        free(first);
    }
    return (struct timespec){.tv_sec = 3600};
}

int main(int count, char **arguments) {
    if (count != 4) errx(2, "usage: slow-link QUEUE MICROSECONDS KBIT");
    delay_ns = 1000 * atoll(arguments[2]);
    kbit = atoll(arguments[3]);
    // A link does not get slower when the cores are busy.
    checked(setpriority(PRIO_PROCESS, 0, -20), "cannot raise the priority");
    checked(prctl(PR_SET_TIMERSLACK, 1), "cannot make the timers exact");

    struct nfq_handle *netfilter = nfq_open();
    struct nfq_q_handle *queue = netfilter ? nfq_create_queue(netfilter, atoi(arguments[1]), arrive, nullptr) : nullptr;
    if (!queue) err(1, "the queue needs root and the kernel option NETFILTER_NETLINK_QUEUE");
    checked(nfq_set_mode(queue, NFQNL_COPY_PACKET, HEADER_BYTES), "cannot ask for headers");
    checked(nfq_set_queue_maxlen(queue, PACKETS), "cannot enlarge the queue");
    // Cutting large packets up would cost more than the servers' own work.
    checked(nfq_set_queue_flags(queue, NFQA_CFG_F_GSO, NFQA_CFG_F_GSO), "cannot keep packets whole");
    nfnl_rcvbufsiz(nfq_nfnlh(netfilter), 1024 * PACKETS);
    puts("ready");
    fflush(stdout);

    struct pollfd inputs[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = nfq_fd(netfilter), .events = POLLIN}};
    while (!inputs[0].revents) {
        struct timespec pause = release(queue);
        checked(ppoll(inputs, 2, &pause, nullptr), "cannot wait");
        if (!inputs[1].revents) continue;
        _Alignas(struct nlmsghdr) char message[4096];
        int length = checked(recv(inputs[1].fd, message, sizeof message, 0), "cannot receive a packet");
        // This fails for the kernel's word that it has dropped a held packet, as it does when a cable is unplugged.
        (void)nfq_handle_packet(netfilter, message, length);
    }
}
