// SPDX-License-Identifier: Apache-2.0
// Incremental fetch sessions (KIP-227): which partitions a fetcher follows and what it was told of them last.
//
// Session id 0 and epoch 0: a full fetch that wants a session. Id n and epoch e: incremental. Epoch -1: the
// session is closed, this fetch is full. The cache has a bounded number of slots; a new session takes the
// place of one that was idle for two minutes, or of one that ranks below it (consumers below followers, fewer
// partitions below more); else it gets id 0 and lives for one fetch.
//
// Sessions in slots are charged to the memory budget. At its limit, larger sessions that are not in use give
// way. Followers' sessions never give way to consumers', and may exceed the limit by half.
//
// The cache is used from any thread. A session is used by one connection at a time (`in_use`), and by one
// fetch unless it is a distant follower's (api/data/fetch_queue.c). An incremental fetch locks only the shard
// of the loop that made its session.
#ifndef KRAFT_SERVER_FETCH_SESSION_H
#define KRAFT_SERVER_FETCH_SESSION_H

#include "core/base/budget.h"
#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/types.h"
#include "core/base/uuid.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/replica_rules/fetch_pipeline.h"
#include "core/server/partition/watch.h"

#define FETCH_SESSION_FINAL_EPOCH (-1)           // closes a session, or asks for none
#define FETCH_SESSION_FIRST_EPOCH 0              // asks for a new one
#define FETCH_SESSION_IDLE_US (120ull * 1000000) // after it a session gives way to any new one, or is dropped

// A partition that is fetched.
struct fetch_item {
    struct list_node link;           // in the session's pending list
    struct partition_watch watch;    // on `partition`
    struct partition *partition;     // local replica at the last read, with a reference; NULL none
    int32_t slot;                    // index in the running fetch's slots; -1 none
    struct uuid topic_id;            // from version 13 on; else zero
    struct slice topic;              // before version 13; else null; lies in `key`
    partition_id index;              // which partition
    log_offset offset;               // fetch offset
    struct fetch_cursor cursor;      // of a follower with several fetches in flight
    int32_t max_bytes;               // partition_max_bytes
    leader_epoch current_epoch;      // -1 no check
    leader_epoch last_epoch;         // last fetched epoch; -1 no check
    log_offset log_start;            // follower's log start
    log_offset known_high_watermark; // as the follower reports it; INT64_MAX if it does not
    log_offset sent_high_watermark;  // what it was told last; -1 to be told in any case
    log_offset sent_log_start;       // the same
    size_t key_len;                  // bytes of `key`
    uint8_t key[];                   // topic id or name, then the index: key in the session's map
};

// The fetches that use a session.
struct fetch_queue {
    struct fetch_op *served; // the oldest
    struct list queued;      // later ones that the session has taken in
    uint32_t queued_count;   // of them
    struct list arrived;     // and those that it has yet to take in
};

struct fetch_session {
    int32_t id;                 // 0: lives for one fetch
    int32_t epoch;              // of the next fetch
    bool by_id;                 // asked by topic ids
    bool privileged;            // a follower's
    bool in_use;                // a fetch works with it
    bool closed;                // out of the cache: freed when no longer in use
    mono_us last_used;          // end of the last fetch
    size_t size;                // partitions when the last fetch ended; under its shard's lock
    int64_t bytes;              // memory of its items
    int64_t charged;            // of them, to the budget
    broker_id replica;          // who read last; -1 a consumer
    broker_epoch replica_epoch; // its broker epoch
    bool committed;             // its isolation was read_committed
    mono_us fetch_report_due;   // when the failure detector next hears of a follower's fetch
    mono_us answer_report_due;  // and of an answer to it
    struct hmap by_key;         // every fetch_item, by topic and index
    struct list pending;        // items that the next fetch reads even if their partition did not change
    struct watch_set watches;   // reports changes of the others

    struct pipeline_leader pipeline; // of a Kraft follower
    struct fetch_queue queue;        // while it is in use
};

// Points the item at another replica (NULL: none), of which it takes a reference.
void fetch_item_bind(struct fetch_item *item, struct partition *p);
// Makes every item pending if the reader differs from that of the last fetch.
void fetch_session_set_reader(struct fetch_session *s, broker_id replica, broker_epoch epoch, bool committed);

struct fetch_sessions *fetch_sessions_create(int32_t slots);
void fetch_sessions_set_budget(struct fetch_sessions *c,
                               struct budget_share *share); // before the first fetch
void fetch_sessions_drop_idle(struct fetch_sessions *c, mono_us now);
void fetch_sessions_destroy(struct fetch_sessions *c); // NULL allowed

// Finds or makes the session of this fetch and brings it up to date. *incremental: tell only what changed.
// Errors (enum kafka_error): FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH,
// FETCH_SESSION_TOPIC_ID_ERROR.
int16_t fetch_session_begin(struct fetch_sessions *c, const struct kp_fetch_request *in, int16_t version,
                            bool privileged, mono_us now, uint64_t random, struct fetch_session **out,
                            bool *incremental);
// Brings a session up to date for a further fetch of the connection that is using it. Errors:
// FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH; the session stays in use.
int16_t fetch_session_continue(struct fetch_sessions *c, struct fetch_session *s,
                               const struct kp_fetch_request *in, mono_us now);
// Removes a session from the cache. One that is in use lives until its fetch ends.
void fetch_session_close(struct fetch_sessions *c, int32_t id);
// The fetch is over. A session that is in no slot is freed.
void fetch_session_end(struct fetch_sessions *c, struct fetch_session *s, mono_us now);
int32_t fetch_sessions_count(struct fetch_sessions *c);      // in slots
int64_t fetch_sessions_partitions(struct fetch_sessions *c); // that these remember, all together
int32_t fetch_sessions_busy(struct fetch_sessions *c);       // of them, with a fetch under way
int64_t fetch_sessions_evictions(const struct fetch_sessions *c);

#endif
