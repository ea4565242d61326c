// SPDX-License-Identifier: Apache-2.0
// One ShareFetch or ShareAcknowledge at work; shared by the files of these two APIs only.
#ifndef KRAFT_SERVER_SHARE_OP_H
#define KRAFT_SERVER_SHARE_OP_H

#include "core/protocol/gen/share_fetch_request.h"
#include "core/server/share/share_session.h"

// A partition as the request names it.
struct share_named {
    struct session_item_key key;
    struct window_ack *acks;
    int32_t acks_count;
};

// A partition in the response.
struct share_answer {
    struct session_item_key key;
    struct session_item *item;    // NULL if the session lacks it
    struct share_receipt receipt; // of its acknowledgements
    int16_t error;                // of the fetch
    const char *message;          // explains `error`; may be NULL
    struct rope *records;         // NULL none
    struct window_range *ranges;  // acquired
    int32_t ranges_count;
    broker_id leader; // with a leadership error: a hint; else -1
    leader_epoch epoch;
};

struct share_leader_address {
    broker_id id;
    struct slice host, rack;
    int32_t port;
};

// What the response is made from. Without `error`, the answers are sorted by topic and partition.
struct share_result {
    int16_t error;
    const char *message;
    int32_t lock_ms;
    struct share_answer **answers;
    int32_t answers_count;
    const struct share_leader_address *leaders; // that the hints name
    int32_t leaders_count;
};

enum share_op_state {
    SHARE_OP_QUEUED,  // behind another request of its session
    SHARE_OP_REFUSED, // the session table is full; the answer is held back
    SHARE_OP_STORING, // waits for state writes
    SHARE_OP_WAITING, // for records
    SHARE_OP_ENDED,   // waits for a push or a post that is under way
};

struct share_op {
    // Set by share_op_new and the handler.
    struct request *rq;
    struct slice group, member;
    int32_t epoch;
    bool renewing;
    struct share_named *named;
    int32_t named_count;
    const struct kp_share_fetch_request *fetch; // NULL in a ShareAcknowledge
    // Encodes the response between request_reply_begin and request_reply_end, and returns the encoder's
    // result.
    int (*encode)(struct request *rq, const struct share_result *result);

    enum share_op_state state;
    struct share_settings settings; // of the group
    log_offset settings_offset;     // of the image that they were read from; -1 none
    struct share_session *session;  // NULL until it has begun
    struct share_result result;
    int32_t answers_cap;
    struct share_writes writes;
    struct waiter waiter;
    bool stepping; // `timer` fires before the deadline
    struct node_timer timer;
    mono_us arrived, deadline;
    bool posted; // request_post is under way

    // Of the fetch.
    bool fetching; // its partitions have been chosen
    bool metered;  // the client has a fetch quota
    bool urgent;   // there is an error to report
    int64_t bytes_max, min_bytes, bytes, records_left;
};

// The memory that a named partition needs with its answer, for request_has_room.
#define SHARE_PARTITION_BYTES 512

// share_op.c
// An operation with room for `partitions` named ones. NULL: they are too many, and the request is gone.
struct share_op *share_op_new(struct request *rq, struct slice group, struct slice member, int32_t epoch,
                              size_t partitions);
void share_op_start(struct share_op *op); // takes over the request
struct share_answer *share_op_answer(struct share_op *op, struct session_item_key key,
                                     struct session_item *item);
// The local replica if this broker leads it and the client may read it; else NULL with *error.
struct partition *share_op_partition(struct share_op *op, struct session_item_key key, int16_t *error);
// The number of answers from this one on that have its topic.
int32_t share_result_topic_length(const struct share_result *result, int32_t first);

// share_op_fetch.c
// Chooses the partitions and limits. False: there is nothing to fetch.
bool share_op_begin_fetch(struct share_op *op);
// Visits the partitions that may have something. True: answer now.
bool share_op_fetch(struct share_op *op, bool all);
void share_op_end_fetch(struct share_op *op);

#endif
