// SPDX-License-Identifier: Apache-2.0
// Simulated group members on one thread, one connection each. Prints one line of JSON.
//
//   bench_groups classic  ROUNDS GROUP PORT MEMBERS   from the last JoinGroup to the last SyncGroup answer
//   bench_groups consumer ROUNDS GROUP PORT MEMBERS   from one join or leave until all are reconciled
//   bench_groups commit   MILLIS (GROUP PORT)...      OffsetCommit, one in flight per connection
//
// The topic is "bench", with two partitions per member.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/bench/bench.h"

#define TOPIC "bench"
#define MEMBERS_MAX 1000
#define ID_BYTES 64
#define TIMEOUT_MS 60000
#define HEARTBEAT_NS 100000000ULL
#define SETTLE_US 100000 // for the broker to take in the joins before the timed one
#define RUN_SECONDS_MAX 300

enum { OFFSET_COMMIT = 8, JOIN_GROUP = 11, HEARTBEAT = 12, SYNC_GROUP = 14, CONSUMER_HEARTBEAT = 68 };
enum { REBALANCE_IN_PROGRESS = 27, MEMBER_ID_REQUIRED = 79 };

struct member {
    int fd;
    int awaits; // API key of the request in flight; 0 none
    const char *group;
    char id[ID_BYTES];
    int32_t epoch;    // or generation
    int partitions;   // that it owns
    uint64_t sent_ns; // of its last request
    uint64_t due_ns;  // of its next heartbeat
};

static struct member members[MEMBERS_MAX];
static int members_count, poller;
static struct out frame;
static uint64_t requests;
static struct hist times, join_answers;

// ---- connections

static void add_member(const char *group, int port)
{
    if (members_count == MEMBERS_MAX)
        bench_die("at most %d members", MEMBERS_MAX);
    struct member *m = &members[members_count++];
    *m = (struct member){.fd = bench_connect("127.0.0.1", port), .group = group, .epoch = -1};
    epoll_ctl(poller, EPOLL_CTL_ADD, m->fd, &(struct epoll_event){.events = EPOLLIN, .data.ptr = m});
}

static void begin(struct member *m, int api, int version)
{
    m->awaits = api;
    frame.len = 0;
    out_frame_begin(&frame);
    out_i16(&frame, api);
    out_i16(&frame, version);
    out_i32(&frame, 0);
    out_str(&frame, "bench");
}

static void begin_as_member(struct member *m, int api, int version)
{
    begin(m, api, version);
    out_str(&frame, m->group);
    out_i32(&frame, m->epoch);
    out_str(&frame, m->id);
}

static void transmit(struct member *m)
{
    out_frame_end(&frame);
    m->sent_ns = bench_now_ns();
    bench_send_all(m->fd, frame.data, frame.len);
    requests++;
}

// Returns the answer after its correlation id, valid until the next call.
static const uint8_t *receive(struct member *m)
{
    static uint8_t buffer[1 << 20];
    for (size_t got = 0; got < 4 || got < 4 + (size_t)get_u32(buffer);) {
        ssize_t n = recv(m->fd, buffer + got, sizeof buffer - got, 0);
        if (n <= 0)
            bench_die("the broker closed a connection");
        got += (size_t)n;
    }
    m->awaits = 0;
    return buffer + 8;
}

static void expect(const uint8_t *error, int wanted, const char *api)
{
    if (get_u16(error) != wanted)
        bench_die("%s: error %d", api, (int16_t)get_u16(error));
}

static int serve(void (*on_answer)(struct member *m), int wait_ms)
{
    struct epoll_event events[MEMBERS_MAX];
    int count = epoll_wait(poller, events, MEMBERS_MAX, wait_ms);
    for (int i = 0; i < count; i++)
        on_answer(events[i].data.ptr);
    return count > 0 ? count : 0;
}

static uint64_t us_since(uint64_t ns)
{
    return (bench_now_ns() - ns) / 1000;
}

// ---- the classic protocol

// A subscription to the topic or, with `first` >= 0, an assignment of two partitions.
static void put_embedded(int first)
{
    size_t start = frame.len;
    out_i32(&frame, 0);
    out_i16(&frame, 0);
    out_i32(&frame, 1);
    out_str(&frame, TOPIC);
    if (first >= 0) {
        out_i32(&frame, 2);
        out_i32(&frame, first);
        out_i32(&frame, first + 1);
    }
    out_i32(&frame, -1);
    put_u32(frame.data + start, (uint32_t)(frame.len - start - 4));
}

static void send_join(struct member *m)
{
    begin(m, JOIN_GROUP, 4);
    out_str(&frame, m->group);
    out_i32(&frame, TIMEOUT_MS);
    out_i32(&frame, TIMEOUT_MS);
    out_str(&frame, m->id);
    out_str(&frame, "consumer");
    out_i32(&frame, 1);
    out_str(&frame, "range");
    put_embedded(-1);
    transmit(m);
}

// Returns the number of members in the answer.
static int receive_join(struct member *m, int wanted)
{
    const uint8_t *p = receive(m);
    expect(p + 4, wanted, "JoinGroup");
    m->epoch = (int32_t)get_u32(p + 6);
    p += 10;
    p += 2 + get_u16(p); // protocol
    p += 2 + get_u16(p); // leader
    (void)snprintf(m->id, sizeof m->id, "%.*s", get_u16(p), (const char *)p + 2);
    return (int)get_u32(p + 2 + get_u16(p));
}

static void on_classic_answer(struct member *m)
{
    if (m->awaits == SYNC_GROUP) {
        const uint8_t *p = receive(m);
        expect(p, 0, "SyncGroup");
        if (get_u32(p + 2) == 0)
            bench_die("a member got no assignment");
        return;
    }
    int count = receive_join(m, 0);
    begin_as_member(m, SYNC_GROUP, 0);
    out_i32(&frame, count);
    for (int i = 0; i < count; i++) {
        out_str(&frame, members[i].id);
        put_embedded(2 * i);
    }
    transmit(m);
}

static void await_rebalance(struct member *m)
{
    do {
        begin_as_member(m, HEARTBEAT, 0);
        transmit(m);
    } while (get_u16(receive(m)) != REBALANCE_IN_PROGRESS);
}

// `first` starts the rebalance and `last` completes its join phase.
static uint64_t rebalance(struct member *first, struct member *last)
{
    send_join(first);
    await_rebalance(last);
    for (int i = 1; i < members_count - 1; i++)
        send_join(&members[i]);
    usleep(SETTLE_US);
    uint64_t start = bench_now_ns();
    send_join(last);
    for (int answers = 0; answers < 2 * members_count;)
        answers += serve(on_classic_answer, -1);
    return us_since(start);
}

static void run_classic(int rounds)
{
    for (int i = 0; i < members_count; i++) {
        send_join(&members[i]);
        receive_join(&members[i], MEMBER_ID_REQUIRED);
        if (i == 0) { // it becomes the leader
            send_join(members);
            receive_join(members, 0);
        }
    }
    rebalance(&members[members_count - 1], members);
    for (int i = 0; i < rounds; i++)
        hist_add(&times, rebalance(members, &members[members_count - 1]));
}

// ---- the consumer protocol

// `owned` is an encoded list of partitions, or NULL for "unchanged".
static void send_heartbeat(struct member *m, const uint8_t *owned, size_t owned_len)
{
    bool joins = m->epoch == 0;
    begin(m, CONSUMER_HEARTBEAT, 1);
    out_i8(&frame, 0); // tags of the header
    out_compact_str(&frame, m->group);
    out_compact_str(&frame, m->id);
    out_i32(&frame, m->epoch);
    out_i16(&frame, 0); // instance id, rack
    out_i32(&frame, joins ? TIMEOUT_MS : -1);
    out_i8(&frame, joins ? 2 : 0);
    if (joins)
        out_compact_str(&frame, TOPIC);
    out_i16(&frame, 0); // regex, assignor
    if (owned)
        out_bytes(&frame, owned, owned_len);
    else
        out_i8(&frame, joins);
    out_i8(&frame, 0);
    transmit(m);
}

// A new assignment is acknowledged at once, as real clients do.
static void on_heartbeat_answer(struct member *m)
{
    const uint8_t *p = receive(m);
    expect(p + 5, 0, "ConsumerGroupHeartbeat");
    if (m->epoch == 0)
        hist_add(&join_answers, us_since(m->sent_ns));
    p += 8;
    p += *p ? *p : 1; // member id
    m->epoch = (int32_t)get_u32(p);
    if (p[8] != 1)
        return;
    const uint8_t *owned = p + 9;
    p = owned + 1;
    m->partitions = 0;
    if (*owned > 1) {
        p += 16;
        m->partitions = (int)get_uvarint(&p, p + 5) - 1;
        p += 4 * m->partitions + 1;
    }
    send_heartbeat(m, owned, (size_t)(p - owned));
}

// Runs until the first `count` members share an epoch above `after` and own all partitions.
static void reconcile(int count, int32_t after)
{
    for (bool done = false; !done;) {
        serve(on_heartbeat_answer, 1);
        uint64_t now = bench_now_ns();
        int partitions = 0;
        done = members[0].epoch > after && !members[members_count - 1].awaits;
        for (struct member *m = members; m < members + count; m++) {
            done &= m->epoch == members[0].epoch;
            partitions += m->partitions;
        }
        done &= partitions == 2 * members_count;
        for (struct member *m = members; !done && m < members + count; m++) {
            if (m->awaits || m->due_ns > now)
                continue;
            m->due_ns += ((now - m->due_ns) / HEARTBEAT_NS + 1) * HEARTBEAT_NS;
            send_heartbeat(m, NULL, 0);
        }
    }
}

static void run_consumer(int rounds)
{
    for (int i = 0; i < members_count; i++) {
        (void)snprintf(members[i].id, ID_BYTES, "member-%d", i);
        members[i].epoch = 0;
        members[i].due_ns = bench_now_ns() + HEARTBEAT_NS * (uint64_t)i / (uint64_t)members_count;
    }
    reconcile(members_count, 0);
    join_answers = (struct hist){0};
    struct member *last = &members[members_count - 1];
    for (int i = 0; i < 2 * rounds; i++) {
        bool leaves = i % 2 == 0;
        uint64_t start = bench_now_ns();
        last->epoch = leaves ? -1 : 0;
        send_heartbeat(last, NULL, 0);
        reconcile(members_count - leaves, members[0].epoch);
        hist_add(&times, us_since(start));
    }
}

// ---- offset commits

static void send_commit(struct member *m)
{
    begin_as_member(m, OFFSET_COMMIT, 5);
    out_i32(&frame, 1);
    out_str(&frame, TOPIC);
    out_i32(&frame, 1);
    out_i32(&frame, m - members);
    out_i64(&frame, (int64_t)requests);
    out_str(&frame, "");
    transmit(m);
}

static void on_commit_answer(struct member *m)
{
    expect(receive(m) + 18 + strlen(TOPIC), 0, "OffsetCommit");
    hist_add(&times, us_since(m->sent_ns));
    send_commit(m);
}

static void run_commits(int millis)
{
    uint64_t start = bench_now_ns();
    for (int i = 0; i < members_count; i++)
        send_commit(&members[i]);
    while (us_since(start) < (uint64_t)millis * 1000)
        serve(on_commit_answer, -1);
    printf("\"requests_per_s\":%.0f,", (double)times.count * 1e6 / (double)us_since(start));
}

int main(int argc, char **argv)
{
    bool commits = argc >= 5 && strcmp(argv[1], "commit") == 0;
    bool classic = argc == 6 && strcmp(argv[1], "classic") == 0;
    if (!commits && !classic && (argc != 6 || strcmp(argv[1], "consumer") != 0))
        bench_die("usage: bench_groups classic|consumer ROUNDS GROUP PORT MEMBERS, or commit MILLIS (GROUP "
                  "PORT)...");
    alarm(RUN_SECONDS_MAX);
    poller = epoll_create1(0);
    for (int i = 3; commits && i + 1 < argc; i += 2)
        add_member(argv[i], bench_positive(argv[i + 1]));
    while (!commits && (members_count < 2 || members_count < bench_positive(argv[5])))
        add_member(argv[3], bench_positive(argv[4]));
    printf("{");
    (commits ? run_commits : classic ? run_classic : run_consumer)(bench_positive(argv[2]));
    if (join_answers.count > 0)
        printf("\"join_us\":%llu,", (unsigned long long)hist_quantile(&join_answers, 0.5));
    if (commits)
        printf("\"us_p99\":%llu,", (unsigned long long)hist_quantile(&times, 0.99));
    else
        printf("\"rebalance_ms\":%.2f,", (double)hist_quantile(&times, 0.5) / 1000);
    printf("\"requests\":%llu}\n", (unsigned long long)requests);
    return 0;
}
