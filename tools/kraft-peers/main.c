// SPDX-License-Identifier: Apache-2.0
// kraft-peers: lets containers that name the same ZooKeeper find each other. Only the image has it.
//
//   kraft-peers claim ZOOKEEPER CLIENT-PORT PID   answers for this broker until process PID ends
//   kraft-peers find ZOOKEEPER                    only asks
//
// ZOOKEEPER is a value of zookeeper.connect. Both print the address of another broker and exit with 1 if
// there is one, and with 2 after an error. Messages are UDP broadcasts to the port of the first ZooKeeper
// server, on the loopback alone if that server is on it: "kraft-peers ask|tell SENDER CLIENT-PORT ZOOKEEPER".
// A client port of 0 means that the sender is no broker. Only "ask" gets a reply.
#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#define PREFIX "kraft-peers "
#define MESSAGE_BYTES 1200 // fits in one packet
#define KEY_BYTES 1000     // of zookeeper.connect that are compared
#define ASKS 3             // a datagram may be lost
#define ASK_WAIT_MS 80     // for replies to each
#define OWNER_CHECK_MS 1000
#define WARN_EVERY_MS 10000
#define LOOPBACK_BROADCAST 0x7fffffffU
#define ADDRESS_BYTES (INET_ADDRSTRLEN + 8)

enum { EXIT_ALONE, EXIT_PEER, EXIT_ERROR };

struct peers {
    int fd;                 // bound to `port`, which other processes share
    uint16_t port;          // ZooKeeper's
    bool loopback;          // ZooKeeper is on this host's loopback
    char key[KEY_BYTES];    // zookeeper.connect
    unsigned long sender;   // tells our own broadcasts from others
    unsigned long own_port; // where this broker serves; 0 for `find`
};

struct message {
    bool asks;
    char broker[ADDRESS_BYTES]; // HOST:PORT; empty if the sender is no broker
};

static int64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static struct sockaddr_in address_of(uint32_t host, uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(host)};
}

static uint32_t host_of(const struct sockaddr *address)
{
    struct sockaddr_in in;
    memcpy(&in, address, sizeof in);
    return ntohl(in.sin_addr.s_addr);
}

static bool peers_open(struct peers *p, const char *zookeeper)
{
    const char *end = zookeeper + strcspn(zookeeper, ":,/");
    unsigned long port = *end == ':' ? strtoul(end + 1, NULL, 10) : 0;
    int on = 1;
    p->port = port > 0 && port <= UINT16_MAX ? (uint16_t)port : 2181;
    p->loopback = strncmp(zookeeper, "127.", 4) == 0 || strncmp(zookeeper, "localhost", 9) == 0 ||
                  strncmp(zookeeper, "[::1]", 5) == 0;
    (void)snprintf(p->key, sizeof p->key, "%s", zookeeper);
    struct sockaddr_in own = address_of(p->loopback ? LOOPBACK_BROADCAST : INADDR_ANY, p->port);
    p->fd = socket(AF_INET, SOCK_DGRAM, 0);
    return p->fd >= 0 && getrandom(&p->sender, sizeof p->sender, 0) > 0 &&
           setsockopt(p->fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
           setsockopt(p->fd, SOL_SOCKET, SO_BROADCAST, &on, sizeof on) == 0 &&
           bind(p->fd, (struct sockaddr *)&own, sizeof own) == 0;
}

static void send_to(const struct peers *p, const char *verb, uint32_t host)
{
    char text[MESSAGE_BYTES];
    struct sockaddr_in to = address_of(host, p->port);
    int len = snprintf(text, sizeof text, PREFIX "%s %lu %lu %s", verb, p->sender, p->own_port, p->key);
    (void)sendto(p->fd, text, (size_t)len, MSG_DONTWAIT, (struct sockaddr *)&to, sizeof to);
}

// A broadcast on an interface also reaches this host, so the loopback is needed only without one.
static void broadcast(const struct peers *p, const char *verb)
{
    struct ifaddrs *all = NULL;
    bool sent = false;
    if (!p->loopback && getifaddrs(&all) != 0)
        all = NULL;
    for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET || !(i->ifa_flags & IFF_BROADCAST) ||
            !(i->ifa_flags & IFF_UP) || host_of(i->ifa_netmask) == UINT32_MAX)
            continue;
        send_to(p, verb, host_of(i->ifa_addr) | ~host_of(i->ifa_netmask));
        sent = true;
    }
    if (all)
        freeifaddrs(all);
    if (!sent)
        send_to(p, verb, LOOPBACK_BROADCAST);
}

// Waits for one datagram. False if none came, or it is not from another process with the same ZooKeeper.
static bool receive(const struct peers *p, int wait_ms, struct message *out)
{
    char text[MESSAGE_BYTES], host[INET_ADDRSTRLEN], *at;
    struct sockaddr_in from = {0};
    socklen_t from_len = sizeof from;
    if (poll(&(struct pollfd){.fd = p->fd, .events = POLLIN}, 1, wait_ms) <= 0)
        return false;
    ssize_t len = recvfrom(p->fd, text, sizeof text - 1, MSG_DONTWAIT, (struct sockaddr *)&from, &from_len);
    text[len > 0 ? len : 0] = 0;
    out->asks = strncmp(text, PREFIX "ask ", strlen(PREFIX "ask ")) == 0;
    if (!out->asks && strncmp(text, PREFIX "tell ", strlen(PREFIX "tell ")) != 0)
        return false;
    unsigned long sender = strtoul(text + strlen(PREFIX "ask "), &at, 10), port = strtoul(at, &at, 10);
    if (sender == p->sender || port > UINT16_MAX || *at != ' ' || strcmp(at + 1, p->key) != 0)
        return false;
    out->broker[0] = 0;
    if (port > 0 && inet_ntop(AF_INET, &from.sin_addr, host, sizeof host))
        (void)snprintf(out->broker, sizeof out->broker, "%s:%u", host, (uint16_t)port);
    return true;
}

// Brokers that start together hear each other's questions.
static bool find_broker(const struct peers *p, struct message *out)
{
    for (int i = 0; i < ASKS; i++) {
        broadcast(p, "ask");
        for (int64_t end = now_ms() + ASK_WAIT_MS, left; (left = end - now_ms()) > 0;)
            if (receive(p, (int)left, out) && out->broker[0])
                return true;
    }
    return false;
}

static bool is_alive(pid_t pid)
{
    return kill(pid, 0) == 0 || errno == EPERM;
}

// Also reports a broker whose reply came too late, or whose network was connected later.
static void answer(const struct peers *p, pid_t owner)
{
    for (int64_t warn_ms = 0;;) {
        struct message m;
        bool got = receive(p, OWNER_CHECK_MS, &m);
        if (!is_alive(owner))
            return;
        if (got && m.asks)
            broadcast(p, "tell");
        if (got && m.broker[0] && now_ms() >= warn_ms) {
            warn_ms = now_ms() + WARN_EVERY_MS;
            (void)fprintf(stderr,
                          "kraft: the broker at %s also names %s, but is not part of this node's cluster. "
                          "Several brokers need KAFKA_CONTROLLER_QUORUM_VOTERS; see docs/start/docker.md.\n",
                          m.broker, p->key);
        }
    }
}

int main(int argc, char **argv)
{
    struct peers p = {0};
    struct message m;
    bool claims = argc == 5 && strcmp(argv[1], "claim") == 0;
    if (!claims && (argc != 3 || strcmp(argv[1], "find") != 0)) {
        (void)fputs("usage: kraft-peers claim ZOOKEEPER CLIENT-PORT PID, or find ZOOKEEPER\n", stderr);
        return EXIT_ERROR;
    }
    if (!peers_open(&p, argv[2])) {
        (void)fprintf(stderr, "kraft-peers: cannot use UDP port %u: %s\n", p.port, strerror(errno));
        return EXIT_ERROR;
    }
    if (claims && (p.own_port = strtoul(argv[3], NULL, 10)) == 0)
        p.own_port = 9092;
    if (find_broker(&p, &m)) {
        (void)puts(m.broker);
        return EXIT_PEER;
    }
    pid_t child = claims ? fork() : 1;
    if (child == 0) {
        close(STDOUT_FILENO); // the caller reads it to its end
        answer(&p, (pid_t)strtol(argv[4], NULL, 10));
    }
    return child < 0 ? EXIT_ERROR : EXIT_ALONE;
}
