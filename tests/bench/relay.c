// SPDX-License-Identifier: Apache-2.0
// Forwards ports on loopback and delays every byte, for benchmarks over a distance on kernels without netem.
//
// Usage: relay FROM:TO...
// Each line of its input sets the delay in each direction, in microseconds. It ends with its input.
//
// It ends each TCP connection itself, so TCP's windows play no part, and its queues have no limit but the
// protocol's own. Each direction has a thread that reads and one that writes what is due.
#include <arpa/inet.h>
#include <malloc.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#define READ_BYTES (256 << 10)
#define NS_PER_S 1000000000

struct piece {
    struct piece *next;
    int64_t due_ns;
    size_t size; // 0: the connection has ended
    char bytes[];
};

struct direction {
    int from, to;
    pthread_mutex_t lock; // guards the queue
    pthread_cond_t has_more;
    struct piece *first, *last;
};

struct route {
    int listener;
    uint16_t target;
};

static _Atomic int64_t delay_ns;

static _Noreturn void fail(const char *what)
{
    perror(what);
    _exit(1);
}

static void *allocate(size_t size)
{
    void *memory = malloc(size);
    if (memory == NULL)
        fail("relay: malloc");
    return memory;
}

static pthread_t start_thread(void *(*run)(void *), void *data)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, run, data) != 0)
        fail("relay: pthread_create");
    return thread;
}

static int64_t now_ns(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return ((int64_t)t.tv_sec * NS_PER_S) + t.tv_nsec;
}

static void *read_pieces(void *data)
{
    struct direction *d = data;
    char buffer[READ_BYTES];
    for (ssize_t got = 1; got > 0;) {
        got = read(d->from, buffer, sizeof buffer);
        size_t size = got > 0 ? (size_t)got : 0;
        struct piece *p = allocate(sizeof *p + size);
        *p = (struct piece){.due_ns = now_ns() + delay_ns, .size = size};
        memcpy(p->bytes, buffer, size);
        (void)pthread_mutex_lock(&d->lock);
        *(d->first != NULL ? &d->last->next : &d->first) = p;
        d->last = p;
        (void)pthread_mutex_unlock(&d->lock);
        (void)pthread_cond_signal(&d->has_more);
    }
    return NULL;
}

static struct piece *await_due_piece(struct direction *d)
{
    (void)pthread_mutex_lock(&d->lock);
    while (d->first == NULL)
        (void)pthread_cond_wait(&d->has_more, &d->lock);
    struct piece *p = d->first;
    d->first = p->next;
    (void)pthread_mutex_unlock(&d->lock);
    struct timespec due = {p->due_ns / NS_PER_S, p->due_ns % NS_PER_S};
    if (p->due_ns > now_ns())
        (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
    return p;
}

// Shutting both sockets down also ends the threads that read them.
static void *write_pieces(void *data)
{
    struct direction *d = data;
    for (bool has_ended = false; !has_ended;) {
        struct piece *p = await_due_piece(d);
        has_ended = p->size == 0;
        if (has_ended || write(d->to, p->bytes, p->size) != (ssize_t)p->size) {
            (void)shutdown(d->to, SHUT_RDWR);
            (void)shutdown(d->from, SHUT_RDWR);
        }
        free(p);
    }
    return NULL;
}

// Takes the two directions of a connection, and frees them at its end.
static void *carry(void *data)
{
    struct direction *both = data;
    pthread_t threads[] = {start_thread(read_pieces, &both[0]), start_thread(read_pieces, &both[1]),
                           start_thread(write_pieces, &both[0]), start_thread(write_pieces, &both[1])};
    for (size_t i = 0; i < sizeof threads / sizeof *threads; i++)
        (void)pthread_join(threads[i], NULL);
    (void)close(both[0].from);
    (void)close(both[0].to);
    free(both);
    return NULL;
}

static struct sockaddr_in on_loopback(uint16_t port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static int open_socket(void)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    int on = 1;
    if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0)
        fail("relay: socket");
    return fd;
}

static void *accept_connections(void *data)
{
    const struct route *r = data;
    struct sockaddr_in target = on_loopback(r->target);
    for (int near; (near = accept(r->listener, NULL, NULL)) >= 0;) {
        int far = open_socket();
        if (connect(far, (struct sockaddr *)&target, sizeof target) != 0) {
            (void)close(near);
            (void)close(far);
            continue;
        }
        struct direction *both = allocate(2 * sizeof *both);
        for (int i = 0; i < 2; i++)
            both[i] = (struct direction){.from = i == 0 ? near : far,
                                         .to = i == 0 ? far : near,
                                         .lock = PTHREAD_MUTEX_INITIALIZER,
                                         .has_more = PTHREAD_COND_INITIALIZER};
        (void)pthread_detach(start_thread(carry, both));
    }
    fail("relay: accept");
}

static void open_route(const char *text)
{
    char *rest;
    struct sockaddr_in from = on_loopback((uint16_t)strtoul(text, &rest, 10));
    struct route *r = allocate(sizeof *r);
    *r = (struct route){open_socket(), *rest == ':' ? (uint16_t)strtoul(rest + 1, NULL, 10) : 0};
    if (from.sin_port == 0 || r->target == 0) {
        (void)fprintf(stderr, "relay: '%s' is not FROM:TO, two port numbers\n", text);
        _exit(2);
    }
    if (bind(r->listener, (struct sockaddr *)&from, sizeof from) != 0 || listen(r->listener, SOMAXCONN) != 0)
        fail("relay: listen");
    (void)pthread_detach(start_thread(accept_connections, r));
}

int main(int argc, char **argv)
{
    (void)signal(SIGPIPE, SIG_IGN);
    (void)prctl(PR_SET_TIMERSLACK, 1); // the default would add 50 microseconds to each delay
    // New pages for every piece would take the processor from the brokers, and only in a run with a delay.
    (void)mallopt(M_MMAP_THRESHOLD, 2 * READ_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, INT32_MAX);
    for (int i = 1; i < argc; i++)
        open_route(argv[i]);
    for (char line[32]; fgets(line, sizeof line, stdin) != NULL;)
        delay_ns = strtoll(line, NULL, 10) * 1000;
    return 0;
}
