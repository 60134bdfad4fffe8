/* Carries IP packets between TUN devices, with the delay and the rate of a long link.
 *
 * Site N has the device wanN, and an IPv4 address that ends in N. The caller moves the devices into network namespaces
 * once the relay has printed "ready". They disappear when the relay ends.
 *
 * Without a limit on the rate, the devices offload segmentation, so that one system call moves up to 64 KB. TCP still
 * counts its window in segments of an ordinary MTU, so slow start takes as many round trips as on a real link. */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <poll.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>

static const char USAGE[] = "usage: relay MEGABITS QUEUE_MS ROUND_TRIP_MS...\n"
                            "  MEGABITS       the rate of each link in each direction, per second; 0: no limit\n"
                            "  QUEUE_MS       a packet that would wait longer than this for its link is dropped\n"
                            "  ROUND_TRIP_MS  one for each site; a link has the larger time of its two sites";

enum {
    SITES_MAX = 8,
    HEADER_BYTES = sizeof(struct virtio_net_hdr), /* Before each packet. It describes the offloads, and is passed on. */
    READS_PER_TURN = 64,                          /* For each device, so that a busy sender delays no delivery. */
};

struct packet {
    STAILQ_ENTRY(packet) next;
    double arrival_s;
    size_t size;
    unsigned char bytes[];
};

/* One direction between two sites. */
struct link {
    STAILQ_HEAD(, packet) packets; /* In the order of their arrival. */
    double delay_s;
    double busy_until_s; /* The time at which the last queued packet has been transmitted. */
};

struct relay {
    double seconds_per_byte; /* 0 if the rate has no limit. */
    double queue_s;
    size_t site_count;
    struct pollfd devices[SITES_MAX];
    struct link links[SITES_MAX][SITES_MAX]; /* By sender and receiver. */
};

static double read_clock_s(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static double parse_number(const char *text) {
    char *end;
    const double number = strtod(text, &end);
    if (end == text || *end != '\0' || number < 0) {
        errx(2, "%s", USAGE);
    }
    return number;
}

static int open_device(size_t site, unsigned long offloads) {
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR};
    snprintf(request.ifr_name, sizeof request.ifr_name, "wan%d", (int)site + 1);
    const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
    if (device < 0 || ioctl(device, TUNSETIFF, &request) != 0 || ioctl(device, TUNSETOFFLOAD, offloads) != 0) {
        err(1, "cannot create the TUN device %s", request.ifr_name);
    }
    return device;
}

/* Puts a packet on the link to its destination. Drops it if there is no such link, or if the link's queue is full. */
static void enqueue_packet(struct relay *relay, size_t sender, const unsigned char *bytes, size_t size) {
    struct iphdr header;
    if (size < HEADER_BYTES + sizeof header) {
        return;
    }
    memcpy(&header, bytes + HEADER_BYTES, sizeof header);
    const size_t receiver_number = ntohl(header.daddr) & 0xff;
    if (header.version != IPVERSION || receiver_number == 0 || receiver_number > relay->site_count) {
        return;
    }

    struct link *link = &relay->links[sender][receiver_number - 1];
    const double now_s = read_clock_s();
    const double start_s = link->busy_until_s > now_s ? link->busy_until_s : now_s;
    if (start_s - now_s > relay->queue_s) {
        return;
    }
    link->busy_until_s = start_s + (double)(size - HEADER_BYTES) * relay->seconds_per_byte;

    struct packet *packet = malloc(sizeof *packet + size);
    if (packet == NULL) {
        err(1, "cannot queue a packet");
    }
    packet->arrival_s = link->busy_until_s + link->delay_s;
    packet->size = size;
    memcpy(packet->bytes, bytes, size);
    STAILQ_INSERT_TAIL(&link->packets, packet, next);
}

static void read_packets(struct relay *relay, size_t sender) {
    static unsigned char bytes[HEADER_BYTES + IP_MAXPACKET];
    for (int i = 0; i < READS_PER_TURN; i++) {
        const ssize_t size = read(relay->devices[sender].fd, bytes, sizeof bytes);
        if (size <= 0) {
            return;
        }
        enqueue_packet(relay, sender, bytes, (size_t)size);
    }
}

/* Writes the packets that have arrived to the device. Returns the next packet, or NULL if the link is empty. */
static const struct packet *deliver_packets(struct link *link, int device) {
    const double now_s = read_clock_s();
    struct packet *packet;
    while ((packet = STAILQ_FIRST(&link->packets)) != NULL && packet->arrival_s <= now_s) {
        if (write(device, packet->bytes, packet->size) < 0 && errno != EIO) { /* EIO: the device is not up yet. */
            err(1, "cannot deliver a packet");
        }
        STAILQ_REMOVE_HEAD(&link->packets, next);
        free(packet);
    }
    return packet;
}

/* Delivers the packets that are due, then waits until a device has packets or the next one is due. */
static void run_turn(struct relay *relay) {
    double wake_s = read_clock_s() + 1;
    for (size_t sender = 0; sender < relay->site_count; sender++) {
        for (size_t receiver = 0; receiver < relay->site_count; receiver++) {
            const struct packet *next = deliver_packets(&relay->links[sender][receiver], relay->devices[receiver].fd);
            if (next != NULL && next->arrival_s < wake_s) {
                wake_s = next->arrival_s;
            }
        }
    }

    const double wait_s = wake_s - read_clock_s();
    const int64_t wait_ns = wait_s > 0 ? (int64_t)(wait_s * 1e9) : 0;
    const struct timespec timeout = {.tv_sec = wait_ns / 1000000000, .tv_nsec = wait_ns % 1000000000};
    if (ppoll(relay->devices, relay->site_count, &timeout, NULL) < 0) {
        err(1, "cannot wait for packets");
    }
    for (size_t sender = 0; sender < relay->site_count; sender++) {
        if (relay->devices[sender].revents != 0) {
            read_packets(relay, sender);
        }
    }
}

int main(int argc, char **argv) {
    if (argc < 5 || argc > 3 + SITES_MAX) {
        errx(2, "%s", USAGE);
    }
    const double megabits = parse_number(argv[1]);
    static struct relay relay;
    relay.seconds_per_byte = megabits > 0 ? 8 / (megabits * 1e6) : 0;
    relay.queue_s = parse_number(argv[2]) / 1000;
    relay.site_count = (size_t)argc - 3;

    /* A slow link must interleave and drop single segments. */
    const unsigned long offloads = megabits > 0 ? 0 : TUN_F_CSUM | TUN_F_TSO4;
    for (size_t sender = 0; sender < relay.site_count; sender++) {
        relay.devices[sender] = (struct pollfd){.fd = open_device(sender, offloads), .events = POLLIN};
        for (size_t receiver = 0; receiver < relay.site_count; receiver++) {
            const double sender_ms = parse_number(argv[3 + sender]);
            const double receiver_ms = parse_number(argv[3 + receiver]);
            struct link *link = &relay.links[sender][receiver];
            STAILQ_INIT(&link->packets);
            link->delay_s = (sender_ms > receiver_ms ? sender_ms : receiver_ms) / 2 / 1000;
        }
    }
    puts("ready");
    fflush(stdout);
    for (;;) {
        run_turn(&relay);
    }
}
