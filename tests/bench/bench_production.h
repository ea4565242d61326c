// SPDX-License-Identifier: Apache-2.0
// The production load: idempotent keyed producers and consumer groups on one topic, a thread for each
// connection. Any error ends the program, so a result stands for a run without retries.
#ifndef KRAFT_TESTS_BENCH_PRODUCTION_H
#define KRAFT_TESTS_BENCH_PRODUCTION_H

#include <err.h>
#include <pthread.h>
#include <stdatomic.h>

#include "core/base/uuid.h"
#include "core/protocol/gen/errors.h"
#include "tools/client/kclient.h"
#include "tools/kraft-admin/bench/hist.h"

#define PRODUCERS 2
#define GROUPS 3
#define MEMBERS 12 // of each group
#define BROKERS 3
#define NS_PER_MS 1000000LL
#define NS_PER_S 1000000000LL

struct production {
    struct kclient_options options;
    struct kclient_broker brokers[BROKERS];
    const char *topic;
    struct uuid topic_id;
    int32_t partitions;
    int *leaders;             // of each partition: an index of `brokers`
    int rate, linger_ms;      // records a second, of all producers; between two requests on one connection
    int key_records;          // how many records are made at once, with one key
    int64_t start_ns, end_ns; // of the records' schedule
    _Atomic int64_t acknowledged, requests;
    atomic_bool stopping; // tells the consumers to end
};

// The connection of a producer to one broker.
struct sender {
    struct production *load;
    unsigned number; // among all senders
    int broker;
    int64_t producer_id;
    struct kclient_conn *conn;
    pthread_t thread;
};

struct member;

// The connection of a member to one broker.
struct reader {
    struct member *member;
    int broker;
    struct kclient_conn *conn;
    pthread_t thread;
    _Atomic int64_t records;
    struct hist latency; // microseconds from when a record's request was due
};

struct member {
    struct production *load;
    char group[64], id[64];
    struct kclient_conn *coordinator;
    int32_t epoch;
    int32_t *owned, owned_count; // partitions
    _Atomic int64_t *positions;  // by partition
    struct reader readers[BROKERS];
};

struct kclient_conn *production_dial(const struct production *load, int broker);
void production_call(struct kclient_conn *conn, int api, const void *request, void *response,
                     struct arena *arena);
void production_check(int error, const char *what); // a Kafka error code

void *production_send(void *sender);

void production_join(struct member group[MEMBERS]); // returns once they share all partitions
void production_seek(struct reader *r);             // connects, and finds the ends of its partitions
void *production_read(void *reader);
void production_commit(struct member *m); // with a heartbeat
void production_leave(struct member *m);

#endif
