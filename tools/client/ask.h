// SPDX-License-Identifier: Apache-2.0
// One question about many partitions or groups: finds their leaders or coordinators, splits it among them,
// asks them at once, and asks again for what has moved.
#ifndef KRAFT_TOOLS_CLIENT_ASK_H
#define KRAFT_TOOLS_CLIENT_ASK_H

#include "tools/client/kclient.h"

#define KCLIENT_LOOK_UP (-2) // in place of a node that is not known yet

// A partition, a group or a transactional id.
struct kclient_item {
    struct slice name;      // of the topic or the group
    partition_id partition; // 0 for a group
    node_id node;           // whom to ask first, and afterwards who was asked; -1: it has no leader
    uint32_t wave;          // items of different waves never share a request
    void *data;             // the caller's
    int err;                // 0: the cluster has answered for good, if only with `error`
    int16_t error;          // the last one; NETWORK_EXCEPTION if no answer came
    int32_t attempts;       // after more than one, an earlier request may have had its effect
    enum kclient_item_state {
        KCLIENT_OPEN,
        KCLIENT_SENT,
        KCLIENT_ANSWERED,
        KCLIENT_SETTLED
    } state; // private
};

// The items of one request, ordered by name and partition.
struct kclient_part {
    struct kclient_item **items;
    int32_t count;
    const void *context; // of the question
    struct arena *arena; // for the request; it and the response last until `take` returns
};

struct kclient_question {
    enum kclient_route { KCLIENT_TO_LEADER, KCLIENT_TO_COORDINATOR, KCLIENT_TO_TXN_COORDINATOR } route;
    int api_key;
    int version;       // -1: the highest of both sides
    int32_t items_max; // in one request
    const void *(*build)(const struct kclient_part *part);
    void (*take)(const struct kclient_part *part, const void *response); // calls kclient_answered
    const void *context;
    int extra_wait_ms;                    // how long a node may hold a request
    bool overlaps;                        // as in struct kclient_calls
    const struct kclient_question *older; // if set, takes over once a node lacks `version`
};

enum kclient_patience {
    KCLIENT_BRIEF,  // for what is optional: outlasts a quick change of leader
    KCLIENT_FOLLOW, // retries for the client's timeout, but not a partition that has no leader
    KCLIENT_INSIST, // waits for that too
};

struct kclient_retries {
    enum kclient_patience patience;
    bool (*are_futile)(void *context, int64_t since_ms); // asked before each; may be NULL
    void *context;
    struct kclient_limits limits; // of each request; the timeout is also that of the retries
};

// Returns 0 if no item has an `err`. Otherwise one of them, with its message: that of a connection, or else
// ERR_AGAIN.
int kclient_ask(struct kclient *c, const struct kclient_question *question, struct kclient_item *items,
                size_t count, struct kclient_retries retries, struct errmsg *err);
// Notes the answer for the first such item that has none, and returns the item; NULL if there is none.
struct kclient_item *kclient_answered(const struct kclient_part *part, struct slice name,
                                      partition_id partition, int16_t error);
bool kclient_failure_lasts(int err); // no retry can help

// ---- list_offsets.c

struct kclient_offset {
    struct kclient_item item; // set name, partition and node
    log_offset from;          // see `searches_from`
    log_offset offset;        // -1 with an error, like the next two
    int64_t timestamp;
    leader_epoch epoch;
    int64_t per_hour;  // see `with_rate`; -1: unknown
    int64_t waited_ms; // the same
};

struct kclient_offset_query {
    int64_t timestamp;  // of ListOffsets
    bool committed;     // isolation level read_committed
    bool searches_from; // the search ignores the records below a row's `from`
    bool with_rate;     // also ask how fast the end advances, or how long the record found has waited
};

// Rows may repeat a partition. Returns as kclient_ask does.
int kclient_list_offsets(struct kclient *c, struct kclient_offset_query query, struct kclient_offset *rows,
                         size_t count, struct kclient_retries retries, struct errmsg *err);

#endif
