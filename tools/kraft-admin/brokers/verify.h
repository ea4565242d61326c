// SPDX-License-Identifier: Apache-2.0
// Has the brokers check their replicas, compares the replicas, and waits for repairs.
#ifndef KRAFT_TOOLS_ADMIN_VERIFY_H
#define KRAFT_TOOLS_ADMIN_VERIFY_H

#include "core/protocol/gen/verify_replicas_response.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/text/progress.h"

typedef struct kp_verify_replicas_response_damage verify_damage;

struct verify_broker {
    broker_id id;
    struct kclient_conn *conn;   // NULL with a problem
    const char *problem;         // why it checks nothing more; NULL none
    struct verify_range *ranges; // to ask for; owned
    size_t count, room;          // of them
    size_t next;                 // first one that is not done
    int32_t asked;               // ranges of the request in flight
    int64_t stalled_ms;          // since when its responses bring no progress; 0 they do
};

struct verify_replica {
    struct verify_broker *broker;
    const char *problem; // why it was not checked; NULL none
    log_offset log_start, high_watermark, log_end;
    int64_t size;
    bool compacted;
    int64_t bytes;         // read by the last check
    uint64_t digest;       // of the compared range
    bool incomplete;       // the digest lacks some of that range
    verify_damage *damage; // all that was seen, repaired or not
    int32_t damage_count;  // of them
    log_offset whole_at;   // its high watermark when damage was first seen; a new copy must reach it
    bool damaged;          // as of the last response
};

enum verify_comparison {
    COMPARISON_EQUAL,
    COMPARISON_DIFFERENT,
    COMPARISON_COMPACTED, // the rest are reasons for not comparing
    COMPARISON_SINGLE,
    COMPARISON_EMPTY,
    COMPARISON_CHANGED,
    COMPARISONS
};

struct verify_partition {
    struct slice topic;
    struct uuid topic_id;
    partition_id index;
    struct verify_replica *replicas;
    int32_t replicas_count;
    log_offset from, to; // committed on every replica that answered
    enum verify_comparison comparison;
};

struct verify {
    struct admin *admin;
    int64_t throttle;              // bytes per second and broker; 0 none
    int64_t wait_ms;               // for repairs
    struct verify_broker *brokers; // those with a selected replica
    int32_t brokers_count;
    struct verify_partition *partitions;
    int32_t partitions_count;
    bool denied; // a broker refused for lack of an ACL
    struct progress progress;
    struct progress_counts counts;
};

// Selects the partitions of `metadata` (`only`: one index, or -1) and connects to their brokers.
void verify_open(struct verify *v, const struct kp_metadata_response *metadata, partition_id only);
void verify_run(struct verify *v);
void verify_close(struct verify *v);

// verify_calls.c. `r` belongs to `p`; an empty range only describes it.
void verify_queue(const struct verify_partition *p, struct verify_replica *r, log_offset from, log_offset to,
                  bool compared);
void verify_drain(struct verify *v, bool read); // sends the queued ranges until all are done
// The damage that a broker already knows of in its replica, as "FIRST-LAST,...". NULL: none, or no quick
// answer.
const char *verify_known_damage(struct admin *a, broker_id id, struct uuid topic_id, partition_id index);

#endif
