// SPDX-License-Identifier: Apache-2.0
// Transactional producers (version 2) on one thread. Prints one line of JSON.
//
//   bench_transactions rate MILLIS TOPIC PRODUCER...   one record per transaction
//   bench_transactions loss MILLIS TOPIC PRODUCER      commits every 100 ms, in turn with no transactions
//
// A PRODUCER is ID COORDINATOR-PORT PARTITION LEADER-PORT. A request has one record of 1 KiB.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "tests/bench/bench.h"

#define PRODUCERS_MAX 100
#define RECORD_BYTES 1024
#define WINDOW 5
#define TIMEOUT_MS 60000
#define COMMIT_NS 100000000ULL
#define COMMITS_PER_TURN 4
#define RUN_SECONDS_MAX 300

enum { INIT_PRODUCER_ID = 22, END_TXN = 26 };
enum { LOAD_IN_PROGRESS = 14, NOT_ENOUGH_REPLICAS = 19, CONCURRENT_TRANSACTIONS = 51 };

struct producer {
    const char *id;             // transactional id; NULL: only idempotent
    FILE *coordinator, *leader; // buffered for reading
    int partition;
    uint8_t identity[10]; // producer id and epoch, as on the wire
    uint32_t sequence;
    bool committing;   // else it awaits the answer to Produce
    uint64_t begun_ns; // of the transaction
};

static const char *topic;
static struct out frame, batch;

// ---- requests

static void begin(const struct producer *p, int api, int version)
{
    out_frame_begin(&frame);
    out_i16(&frame, api);
    out_i16(&frame, version);
    out_i32(&frame, 0);
    out_str(&frame, "bench");
    out_i8(&frame, 0);
    if (p->id)
        out_compact_str(&frame, p->id);
    else
        out_i8(&frame, 0);
}

static void transmit(FILE *to)
{
    out_i8(&frame, 0);
    out_frame_end(&frame);
    bench_send_all(fileno(to), frame.data, frame.len);
}

// Returns what follows the error code at `error_at` in the body, or NULL if the request must be sent again.
static const uint8_t *receive(FILE *from, size_t error_at, const char *api)
{
    static uint8_t in[4096];
    if (fread(in, 4, 1, from) != 1 || get_u32(in) > sizeof in || fread(in, get_u32(in), 1, from) != 1)
        bench_die("%s: no answer", api);
    const uint8_t *at = in + 5 + error_at;
    int error = (int16_t)get_u16(at);
    if (error != 0 && error != LOAD_IN_PROGRESS && error != NOT_ENOUGH_REPLICAS &&
        error != CONCURRENT_TRANSACTIONS)
        bench_die("%s: error %d", api, error);
    return error == 0 ? at + 2 : NULL;
}

static bool receive_epoch(struct producer *p, const char *api)
{
    const uint8_t *identity = receive(p->coordinator, 4, api);
    if (identity)
        memcpy(p->identity, identity, sizeof p->identity);
    p->sequence = 0;
    return identity != NULL;
}

static void init(struct producer *p)
{
    do {
        begin(p, INIT_PRODUCER_ID, 2);
        out_i32(&frame, TIMEOUT_MS);
        transmit(p->coordinator);
    } while (!receive_epoch(p, "InitProducerId"));
}

static void send_record(struct producer *p)
{
    batch.data[22] = p->id ? 0x10 : 0; // the transactional attribute
    memcpy(batch.data + 43, p->identity, sizeof p->identity);
    put_u32(batch.data + 53, p->sequence++);
    put_u32(batch.data + 17, batch_crc(batch.data, batch.len));
    begin(p, API_PRODUCE, 12);
    out_i16(&frame, -1);
    out_i32(&frame, TIMEOUT_MS);
    out_i8(&frame, 2);
    out_compact_str(&frame, topic);
    out_i8(&frame, 2);
    out_i32(&frame, p->partition);
    out_uvarint(&frame, (uint32_t)batch.len + 1);
    out_bytes(&frame, batch.data, batch.len);
    out_i16(&frame, 0); // tags of the partition and the topic
    transmit(p->leader);
}

static bool receive_ack(struct producer *p)
{
    bool stored = receive(p->leader, 7 + strlen(topic), "Produce") != NULL;
    p->sequence -= !stored;
    return stored;
}

static void send_commit(struct producer *p)
{
    begin(p, END_TXN, 5);
    out_bytes(&frame, p->identity, sizeof p->identity);
    out_i8(&frame, 1);
    transmit(p->coordinator);
}

// ---- transactions per second

// Returns false when the producer has finished.
static bool on_answer(struct producer *p, struct hist *times, uint64_t until_ns)
{
    if (!p->committing) {
        p->committing = receive_ack(p);
    } else if (receive_epoch(p, "EndTxn")) {
        uint64_t now = bench_now_ns();
        hist_add(times, (now - p->begun_ns) / 1000);
        p->begun_ns = now;
        p->committing = false;
        if (now >= until_ns)
            return false;
    }
    (p->committing ? send_commit : send_record)(p);
    return true;
}

static void run_rate(struct producer *producers, int count, uint64_t ns)
{
    static struct hist times;
    int poller = epoll_create1(0);
    uint64_t start = bench_now_ns();
    for (struct producer *p = producers; p < producers + count; p++) {
        struct epoll_event readable = {.events = EPOLLIN, .data.ptr = p};
        epoll_ctl(poller, EPOLL_CTL_ADD, fileno(p->coordinator), &readable);
        epoll_ctl(poller, EPOLL_CTL_ADD, fileno(p->leader), &readable);
        p->begun_ns = start;
        send_record(p);
    }
    for (int running = count; running > 0;) {
        struct epoll_event events[PRODUCERS_MAX];
        int ready = epoll_wait(poller, events, PRODUCERS_MAX, -1);
        for (int i = 0; i < ready; i++)
            running -= !on_answer(events[i].data.ptr, &times, start + ns);
    }
    printf("{\"transactions\":%llu,\"transactions_per_s\":%.1f,", (unsigned long long)times.count,
           (double)times.count * 1e9 / (double)(bench_now_ns() - start));
    hist_print(&times, "us");
    printf("}\n");
}

// ---- the cost of transactions in a stream

// The first record goes alone, because the broker may refuse it while the last commit completes.
static uint32_t stream(struct producer *p, uint64_t ns)
{
    uint64_t until = bench_now_ns() + ns;
    uint32_t first = p->sequence;
    do
        send_record(p);
    while (!receive_ack(p));
    for (int in_flight = 0;; in_flight--) {
        for (; in_flight < WINDOW && bench_now_ns() < until; in_flight++)
            send_record(p);
        if (in_flight == 0)
            return p->sequence - first;
        if (!receive_ack(p))
            bench_die("Produce failed in the middle of a stream");
    }
}

static void run_loss(struct producer *p, uint64_t ns)
{
    struct producer plain = {.coordinator = p->coordinator, .leader = p->leader, .partition = p->partition};
    uint64_t plain_records = 0, plain_ns = 0, txn_records = 0, txn_ns = 0;
    init(&plain);
    while (plain_ns + txn_ns < ns) {
        uint64_t start = bench_now_ns();
        plain_records += stream(&plain, COMMITS_PER_TURN * COMMIT_NS);
        uint64_t middle = bench_now_ns();
        for (int i = 0; i < COMMITS_PER_TURN; i++) {
            txn_records += stream(p, COMMIT_NS);
            do
                send_commit(p);
            while (!receive_epoch(p, "EndTxn"));
        }
        plain_ns += middle - start;
        txn_ns += bench_now_ns() - middle;
    }
    double rate = (double)txn_records / (double)txn_ns, plain_rate = (double)plain_records / (double)plain_ns;
    printf("{\"requests_per_s\":%.0f,\"loss_percent\":%.2f}\n", rate * 1e9, 100 * (1 - rate / plain_rate));
}

static FILE *connect_to(const char *port)
{
    FILE *f = fdopen(bench_connect("127.0.0.1", bench_positive(port)), "r");
    if (!f)
        bench_die("out of memory");
    return f;
}

int main(int argc, char **argv)
{
    static struct producer producers[PRODUCERS_MAX];
    int count = (argc - 4) / 4;
    if (count < 1 || count > PRODUCERS_MAX || (strcmp(argv[1], "rate") != 0 && strcmp(argv[1], "loss") != 0))
        bench_die("usage: bench_transactions rate|loss MILLIS TOPIC (ID PORT PARTITION PORT)...");
    alarm(RUN_SECONDS_MAX);
    topic = argv[3];
    batch_build(&batch, RECORD_BYTES + 100, RECORD_BYTES, 1);
    for (int i = 0; i < count; i++) {
        char **words = &argv[4 + 4 * i];
        producers[i] =
            (struct producer){.id = words[0],
                              .coordinator = connect_to(words[1]),
                              .leader = connect_to(words[3]),
                              .partition = strcmp(words[2], "0") == 0 ? 0 : bench_positive(words[2])};
        init(&producers[i]);
    }
    uint64_t ns = (uint64_t)bench_positive(argv[2]) * 1000000;
    if (strcmp(argv[1], "rate") == 0)
        run_rate(producers, count, ns);
    else
        run_loss(producers, ns);
    return 0;
}
