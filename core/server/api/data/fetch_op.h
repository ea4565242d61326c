// SPDX-License-Identifier: Apache-2.0
// One fetch at work: reads its partitions, waits for more, answers; shared by the files of Fetch only.
#ifndef KRAFT_SERVER_FETCH_OP_H
#define KRAFT_SERVER_FETCH_OP_H

#include "core/protocol/gen/fetch_request.h"
#include "core/server/broker/fetch_session.h"
#include "core/server/partition/partition.h"
#include "core/server/request/request.h"
#include "core/server/scheduler/waiter.h"

// A partition of this fetch.
struct fetch_slot {
    struct fetch_item *item;       // what is asked
    bool current;                  // `read` is filled and the partition has not changed since
    bool load_tried;               // the log was not loaded at the last pass, which left that to a pool
    broker_id preferred;           // replica that the consumer should read from instead; -1 none
    struct partition_read read;    // result of the last read
    struct plog_verified verified; // by the last job; kept until the fetch waits or ends
};

// What one pass over the slots found.
struct fetch_tally {
    int64_t bytes;        // records ready to send
    int64_t counted;      // progress towards min_bytes
    int32_t throttled_ms; // shortest delay that a replication throttle asks for; 0 none
    uint32_t unloaded;    // logs that have to be loaded first
    uint32_t cold;        // partitions whose records must be read and verified first
    uint32_t first_cold;  // slot of the first of them
    bool cold_first;      // and no records come before them
    bool downloading;     // a partition waits for the object store
    bool held_back;       // a partition has records that the pipeline does not let go yet
    bool urgent;          // something must be reported without waiting
};

enum fetch_state {
    FETCH_BEHIND,  // an earlier fetch of its session is being served
    FETCH_TRYING,  // on the loop, now
    FETCH_PARKED,  // watches its partitions, timer runs
    FETCH_READING, // a job brings cold bytes into memory
    FETCH_ENDED    // answered or gone; waits for a push or the job that is still under way
};

struct fetch_op {
    struct request *rq;             // the request
    struct broker *broker;          // whose
    struct kp_fetch_request *in;    // as asked; in the arena
    struct fetch_session *session;  // in use by us
    enum reader_kind reader;        // who asks
    bool incremental;               // tell only what changed
    bool committed;                 // isolation read_committed
    bool any_replica;               // a consumer that may read from followers (version 11 on)
    bool may_redirect;              // a consumer that may be sent to a replica in its rack
    bool metered;                   // a consumer with a byte quota
    bool withheld;                  // the quota made the response empty
    broker_id replica;              // id of a follower; negative for other readers
    broker_epoch replica_epoch;     // its epoch
    int64_t max_bytes;              // for the whole answer
    int64_t min_bytes;              // that it waits for; no more than max_bytes
    enum fetch_state state;         // see above
    mono_us deadline;               // when it answers with what is there
    mono_us download_deadline;      // until when it waits for the object store if it has no records
    struct fetch_slot *slots;       // partitions that may have something to report, in order of serving
    int32_t slots_count, slots_cap; // used, room
    struct waiter waiter;           // woken by the partitions
    struct node_timer timer;        // the deadline
    bool reading;                   // a pool loads or reads for it
    mono_us reading_since;          // when it began to read cold bytes
    uint32_t first_cold;            // the slot that it reads however long that takes
    int encode_error;               // of fetch_reply
    bool waited;                    // cold bytes were read: answer with what there is

    struct kp_pipeline_request pipeline; // of a Kraft follower; else a depth of 0
    mono_us arrived;                     // when the request came
    struct list_node link;               // in its session's queue while BEHIND
    bool holds_back;                     // this pass takes in the follower's positions, but reads no records
};

static inline bool fetch_is_pipelined(const struct fetch_op *op)
{
    return pipeline_leader_is_on(&op->session->pipeline);
}

static inline mono_us fetch_wait_us(const struct kp_fetch_request *in)
{
    return (mono_us)(in->max_wait_ms > 0 ? in->max_wait_ms : 0) * 1000;
}

// The reader has to do something else than fetch on.
static inline bool fetch_slot_is_turned_away(const struct fetch_slot *s)
{
    return s->read.error != KE_NONE || s->read.diverging_epoch >= 0 || s->preferred >= 0;
}

static inline bool fetch_slot_has_records(const struct fetch_slot *s)
{
    return !s->read.cold && s->read.range.len > 0;
}

static inline bool fetch_items_share_topic(const struct fetch_item *a, const struct fetch_item *b)
{
    return uuid_equal(a->topic_id, b->topic_id) && slice_equal(a->topic, b->topic);
}

// fetch_slots.c
void fetch_slots_begin(struct fetch_op *op);              // takes the session's pending items
struct fetch_tally fetch_slots_read(struct fetch_op *op); // adds what changed, reads what is not current
void fetch_slots_release(struct fetch_op *op);            // gives up file ranges; required between two reads
void fetch_slots_forget_verified(struct fetch_op *op);    // before it waits
void fetch_slots_end(struct fetch_op *op, bool answered); // returns unfinished items to the session

// fetch_reply.c: writes the answer (op->encode_error tells how that went); the caller ends the request.
void fetch_reply(struct fetch_op *op);
void fetch_refuse(struct request *rq, int16_t error); // answers with nothing else, and ends the request

// fetch_queue.c
struct fetch_op *fetch_queue_served_before(const struct request *rq); // on its connection; NULL none
bool fetch_queue_join(struct fetch_op *served, struct fetch_op *op);  // false: it is of another session
void fetch_queue_take_arrivals(struct fetch_op *served);              // while it is TRYING
void fetch_queue_end_waits(struct fetch_session *s); // of all its present fetches; the caller wakes the first
struct fetch_op *fetch_queue_serve_next(struct fetch_session *s); // after an answer; NULL if none is left
void fetch_queue_clear(struct fetch_session *s); // the connection is gone, and will cancel each of them

#endif
