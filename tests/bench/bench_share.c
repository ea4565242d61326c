// SPDX-License-Identifier: Apache-2.0
// Simulated share group workers on one thread, one connection each. Prints one line of JSON.
//
//   bench_share PORT GROUP TOPIC_ID PARTITIONS WORKERS MAX_RECORDS RECORDS MILLIS
//
// A worker fetches from one partition and accepts everything with its next ShareFetch. The run ends when the
// broker has confirmed RECORDS acceptances, or after MILLIS. It fails if a record comes twice, is left out,
// or lacks its batch. TOPIC_ID is in hexadecimal, and the group starts at offset 0.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/bench/bench.h"

#define SHARE_FETCH 78
#define VERSION 2
#define ACCEPT 1
#define WORKERS_MAX 1000
#define RANGES_MAX 64
#define WAIT_MS 500
#define RESPONSE_BYTES_MAX (2 << 20)
#define SILENCE_MS 60000

struct range {
    int64_t first, last;
};

struct worker {
    int fd, number;
    int32_t epoch;
    struct range held[RANGES_MAX];
    int held_count;
    int64_t held_records;
    uint8_t *in; // the response so far
    size_t in_len;
};

struct progress {
    int64_t delivered, end; // equal if no offset is missing
};

static struct worker workers[WORKERS_MAX];
static struct progress progress[WORKERS_MAX];
static const char *group;
static uint8_t topic_id[16];
static int partitions, max_records;
static int64_t accepted, requests;

static void send_fetch(struct worker *w)
{
    static struct out o;
    char member[32];
    (void)snprintf(member, sizeof member, "%021dA", w->number);
    o.len = 0;
    out_frame_begin(&o);
    out_i16(&o, SHARE_FETCH), out_i16(&o, VERSION), out_i32(&o, 0), out_str(&o, "bench"), out_i8(&o, 0);
    out_compact_str(&o, group), out_compact_str(&o, member), out_i32(&o, w->epoch++);
    out_i32(&o, WAIT_MS), out_i32(&o, 1), out_i32(&o, RESPONSE_BYTES_MAX / 2);
    out_i32(&o, max_records), out_i32(&o, max_records);
    out_i8(&o, 0), out_i8(&o, 0); // whole batches, no renewal
    out_uvarint(&o, 2), out_bytes(&o, topic_id, sizeof topic_id);
    out_uvarint(&o, 2), out_i32(&o, w->number % partitions);
    out_uvarint(&o, (uint32_t)w->held_count + 1);
    for (const struct range *r = w->held; r < w->held + w->held_count; r++)
        out_i64(&o, r->first), out_i64(&o, r->last), out_uvarint(&o, 2), out_i8(&o, ACCEPT), out_i8(&o, 0);
    out_i8(&o, 0), out_i8(&o, 0);
    out_uvarint(&o, 1), out_i8(&o, 0); // nothing forgotten
    out_frame_end(&o);
    bench_send_all(w->fd, o.data, o.len);
}

static const uint8_t *skip_error(const uint8_t *p, const uint8_t *end, const char *of)
{
    int error = (int16_t)get_u16(p);
    p += 2;
    uint32_t len = get_uvarint(&p, end);
    len -= len > 0;
    if (error != 0)
        bench_die("error %d of the %s: %.*s", error, of, (int)len, (const char *)p);
    return p + len;
}

static struct range offsets_of(const uint8_t *batch, const uint8_t *end)
{
    struct range all = {batch < end ? (int64_t)get_u64(batch) : 0, -1};
    for (; batch < end; batch += 12 + get_u32(batch + 8))
        all.last = (int64_t)get_u64(batch) + get_u32(batch + 23);
    return all;
}

static void take_partition(struct worker *w, const uint8_t *p, const uint8_t *end)
{
    p = skip_error(skip_error(p + 4, end, "fetch"), end, "acknowledgement") + 9; // and the leader hint
    uint32_t len = get_uvarint(&p, end);
    len -= len > 0;
    struct range sent = offsets_of(p, p + len);
    p += len;
    accepted += w->held_records;
    w->held_records = 0;
    w->held_count = (int)get_uvarint(&p, end) - 1;
    if (w->held_count > RANGES_MAX)
        bench_die("%d acquired ranges", w->held_count);
    struct progress *of = &progress[w->number % partitions];
    for (struct range *r = w->held; r < w->held + w->held_count; r++, p += 19) {
        *r = (struct range){(int64_t)get_u64(p), (int64_t)get_u64(p + 8)};
        if (get_u16(p + 16) != 1 || r->first < sent.first || r->last > sent.last)
            bench_die("offsets %lld to %lld came again or without records", (long long)r->first,
                      (long long)r->last);
        w->held_records += r->last - r->first + 1;
        of->end = r->last >= of->end ? r->last + 1 : of->end;
    }
    of->delivered += w->held_records;
}

// Returns whether the response is complete.
static bool receive(struct worker *w)
{
    ssize_t got = recv(w->fd, w->in + w->in_len, RESPONSE_BYTES_MAX - w->in_len, 0);
    if (got <= 0)
        bench_die("the broker closed a connection");
    w->in_len += (size_t)got;
    if (w->in_len < 4 || w->in_len < 4 + (size_t)get_u32(w->in))
        return false;
    const uint8_t *end = w->in + w->in_len;
    const uint8_t *p = skip_error(w->in + 13, end, "request") + 4;
    w->in_len = 0;
    requests++;
    if (get_uvarint(&p, end) > 1)
        take_partition(w, p + sizeof topic_id + 1, end);
    else if (w->held_count > 0)
        bench_die("an acknowledgement was not answered");
    return true;
}

// Every worker has a request in flight before and after.
static void run(int poller, int64_t records, uint64_t until_ns)
{
    struct epoll_event events[64];
    while (accepted < records && bench_now_ns() < until_ns) {
        int count = epoll_wait(poller, events, 64, SILENCE_MS);
        if (count == 0)
            bench_die("the broker does not answer");
        for (int i = 0; i < count; i++)
            if (receive(events[i].data.ptr))
                send_fetch(events[i].data.ptr);
    }
}

static void drain(int count)
{
    for (struct worker *w = workers; w < workers + count; w++)
        while (!receive(w))
            continue;
    for (int i = 0; i < partitions; i++)
        if (progress[i].delivered != progress[i].end)
            bench_die("partition %d: %lld records below offset %lld", i, (long long)progress[i].delivered,
                      (long long)progress[i].end);
}

int main(int argc, char **argv)
{
    if (argc != 9 || strlen(argv[3]) != 2 * sizeof topic_id)
        bench_die("usage: bench_share PORT GROUP TOPIC_ID PARTITIONS WORKERS MAX_RECORDS RECORDS MILLIS");
    group = argv[2];
    for (size_t i = 0; i < sizeof topic_id; i++)
        topic_id[i] = (uint8_t)strtoul((char[]){argv[3][2 * i], argv[3][2 * i + 1], '\0'}, NULL, 16);
    partitions = bench_positive(argv[4]);
    max_records = bench_positive(argv[6]);
    int count = bench_positive(argv[5]);
    if (count > WORKERS_MAX || partitions > count)
        bench_die("at most %d workers, and at least one for each partition", WORKERS_MAX);
    int poller = epoll_create1(0);
    for (struct worker *w = workers; w < workers + count; w++) {
        *w = (struct worker){.fd = bench_connect("127.0.0.1", bench_positive(argv[1])),
                             .number = (int)(w - workers),
                             .in = malloc(RESPONSE_BYTES_MAX)};
        epoll_ctl(poller, EPOLL_CTL_ADD, w->fd, &(struct epoll_event){.events = EPOLLIN, .data.ptr = w});
    }
    for (int i = 0; i < count; i++)
        send_fetch(&workers[i]);
    run(poller, 1, UINT64_MAX); // the clock starts when the state is loaded
    int64_t accepted_before = accepted;
    int64_t requests_before = requests;
    uint64_t begun = bench_now_ns();
    run(poller, bench_positive(argv[7]), begun + (uint64_t)bench_positive(argv[8]) * 1000000);
    double seconds = (double)(bench_now_ns() - begun) / 1e9;
    printf("{\"seconds\":%.6f,\"records\":%lld,\"requests\":%lld,", seconds,
           (long long)(accepted - accepted_before), (long long)(requests - requests_before));
    drain(count);
    printf("\"all_records\":%lld}\n", (long long)accepted);
    return 0;
}
