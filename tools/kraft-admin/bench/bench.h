// SPDX-License-Identifier: Apache-2.0
// The state that the parts of kraft-admin bench share.
//
// Each connection to a leader has a worker thread, so a slow broker does not delay the records of another.
// The main thread follows the leaders, prints progress, and takes the run through its phases: filling the
// topic (consume only), warm-up, measurement. The phase changes only while no record is in flight.
#ifndef KRAFT_TOOLS_ADMIN_BENCH_H
#define KRAFT_TOOLS_ADMIN_BENCH_H

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>

#include "core/record/builder.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/bench/schedule.h"

#define BENCH_PARTITIONS_MAX 10000 // a worker looks at every partition for each request
#define BENCH_WORKERS_MAX 1024     // threads
#define BENCH_IN_FLIGHT_MAX 64     // produce requests on one connection
#define BENCH_KEYS_MAX 10000000
#define BENCH_KEY_BYTES 10             // decimal digits
#define BENCH_IDLE_NS (20 * NS_PER_MS) // the longest sleep of a worker, so it needs no wake-up call

enum bench_load { BENCH_PRODUCE, BENCH_CONSUME, BENCH_END_TO_END };
enum bench_role { BENCH_PRODUCER, BENCH_CONSUMER, BENCH_ROLES };

struct bench_options {
    enum bench_load load;
    int64_t rate;                             // records per second; 0: closed loop
    int64_t duration_s, warmup_s, interval_s; // of the measurement, before it, between progress lines
    int64_t record_bytes, batch_bytes;        // of a value; of a batch before compression
    int64_t fill_bytes;                       // what the consume load writes first
    int64_t partitions, replicas;             // of a new topic; 0: by the number of brokers
    int64_t connections, in_flight;           // per broker and role; per producer connection
    int64_t linger_ms;                        // how long a batch may wait to fill
    int64_t keys;                             // how many different ones; 0: records have none
    int16_t acks;                             // as on the wire
    enum codec codec;                         // of the batches
    bool existing, quiet;                     // --existing-topic, --quiet
};

// The start of each value. Only the process that wrote it reads it, so byte order does not matter.
struct bench_stamp {
    uint64_t run;   // tells this run's records from others in the topic
    int64_t due_ns; // when the record should have been sent
};

// Consecutive records of one partition, which travel as one batch.
struct bench_range {
    int32_t partition, count;
    int64_t first;    // number in the schedule
    int64_t taken_ns; // first attempt; the due time in a closed loop
};

struct bench_partition {
    node_id leader;                  // -1: none
    int32_t connection;              // which of the leader's connections carries it
    int64_t taken;                   // records of the phase that a producer has taken or a consumer has read
    int32_t in_flight;               // batches
    struct bench_range *retries;     // no new records are taken before these, which bounds their number
    int32_t retries_count;           // of them
    int64_t acked_end;               // offset after the last acknowledged batch
    int64_t start, position;         // first offset of the log; next offset to fetch
    bool fetching;                   // a fetch is in flight
    bool empty;                      // it had no records when its offsets were listed
    bool needs_offsets;              // the main thread must list `start` and correct `position`
    int64_t retry_ns[BENCH_ROLES];   // no request before this time
    int64_t failing_ns[BENCH_ROLES]; // since when every request has failed; 0: the last one succeeded
};

struct bench_phase {
    const char *name;         // for progress lines
    bool active[BENCH_ROLES]; // who works in it
    struct schedule schedule; // of the producers, or of the consumers if they work alone
    int64_t end_ns;           // the planned end
    int64_t take_until_ns;    // records that are still unsent then stay unsent
};

struct bench_meter {
    int64_t records, bytes; // completed; bytes of keys and values
    int64_t last_ns;        // when the last one was
    struct hist latency;    // microseconds
};

struct bench_worker {
    struct bench *b;                  // the run
    enum bench_role role;             // fixed
    node_id broker;                   // fixed
    int32_t connection;               // fixed; see bench_partition
    pthread_t thread;                 // runs bench_produce or bench_consume
    struct kclient_broker address;    // under the run's lock
    _Atomic int64_t deposed_ns;       // when the broker last lost a partition to another
    pthread_mutex_t meter_lock;       // never held together with the run's lock
    struct bench_meter meter;         // since the main thread last collected it
    struct kclient_security security; // with its own SASL identity; the rest is for the thread alone too
    struct kclient_conn *conn;        // NULL while not connected
    int64_t waiting_ns;               // when the oldest unanswered request was begun
    struct arena arena;               // of one request or response
    struct errmsg err;                // of the last failure
};

struct bench {
    struct admin *a;               // for the main thread only
    struct bench_options o;        // constant
    const char *topic;             // its name
    struct uuid topic_id;          // zero if the cluster has no topic ids
    bool created;                  // this run created the topic and must delete it
    int32_t replicas;              // of the first partition
    uint64_t run;                  // random
    uint32_t *keys;                // `partition_keys` for each partition, which they hash to
    int64_t partition_keys;        // 0 without keys
    struct kclient_options client; // as the user set them
    atomic_bool stopping;          // tells the workers to end
    atomic_bool stale;             // a worker asks for new metadata
    atomic_bool throttled;         // a response had a quota's throttle time

    pthread_mutex_t lock;               // guards this group of fields
    char *cluster_id;                   // set once; NULL until the cluster has told it
    struct bench_phase phase;           // the current one
    struct bench_partition *partitions; // by index
    int32_t partitions_count;           // constant while there are workers
    int64_t retries;                    // failed batches and partition fetches of this phase
    struct errmsg trouble;              // the last failure that was retried
    int trouble_code;                   // its ERR_ code
    struct errmsg failure;              // what ended the run; empty if nothing did

    struct bench_worker *workers[BENCH_WORKERS_MAX]; // from here on, for the main thread only
    int32_t workers_count;                           // of them
    struct bench_meter total[BENCH_ROLES];           // of the phase
    struct bench_meter interval[BENCH_ROLES];        // since the last progress line
    json_t *intervals;                               // of the measurement; NULL before it
    int64_t ended_ns, unfinished, leader_changes;    // of the measurement
    int busy_percent;                                // of this machine's processors meanwhile; -1 unknown
};

extern volatile sig_atomic_t bench_signal; // the signal that interrupted the run, or 0

// Functions that return an int give ADMIN_OK, or an exit code after printing the error.

int bench_topic_create(struct bench *b); // sets `created` if the topic may exist, even when it fails
int bench_topic_delete(struct bench *b);

// Waits until every partition has a leader that answers, and allocates `partitions`.
int bench_leaders_await(struct bench *b);
// Updates the leaders, the workers and the offsets that consumers need. Returns 0 or an ERR_ code in a->err.
int bench_leaders_refresh(struct bench *b);

void bench_make_keys(struct bench *b);                      // once the partitions are known
int64_t bench_batch_records(const struct bench_options *o); // in a full batch

int bench_run(struct bench *b); // all phases; no worker is left afterwards

void bench_report_interval(struct bench *b, int64_t from_ns, int64_t to_ns);
void bench_report(struct bench *b, int status);

#endif
