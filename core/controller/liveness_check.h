// SPDX-License-Identifier: Apache-2.0
// Which nodes answer when a controller asks them for a sign of life.
//
// A controller asks only while it has a reason to suspect a node, by polling this table several times per
// timeout. A node is missing once a question has gone unanswered for a whole timeout in which the polls never
// stopped: a controller that was paused itself starts again. Nodes that have never answered, such as those of
// Apache Kafka, are never missing.
#ifndef KRAFT_CONTROLLER_LIVENESS_CHECK_H
#define KRAFT_CONTROLLER_LIVENESS_CHECK_H

#include "core/base/hmap.h"
#include "core/base/types.h"
#include "core/base/uuid.h"

#define LIVENESS_CHECK_NODES_MAX 4096       // in the table; further ones do not take part
#define LIVENESS_CHECK_WAIT_MS 3000         // an unasked node repeats its answer this often
#define LIVENESS_CHECK_POLLS_PER_TIMEOUT 10 // how often to poll

enum node_liveness {
    NODE_LIVENESS_UNKNOWN, // it does not take part
    NODE_LIVENESS_ALIVE,   // it has answered within the timeout
    NODE_LIVENESS_ASKED,   // too early to tell
    NODE_LIVENESS_MISSING,
};

struct liveness_check {
    struct hmap nodes; // node id -> its last answer and the open question
};

struct liveness_check_result {
    enum node_liveness liveness; // of the node
    bool ask;                    // the caller must send it a question now
};

void liveness_check_init(struct liveness_check *r);
void liveness_check_fini(struct liveness_check *r);
// `incarnation` is that of the node's broker; zero if it has none.
void liveness_check_answered(struct liveness_check *r, node_id id, struct uuid incarnation, mono_us now);
// A heartbeat has come from a node that owes its answer. The first one only restarts the wait: a node that
// receives nothing can still send one. The second shows that it got the response, so the fault is in the
// liveness check's own connection, and the node does not take part until it answers again.
void liveness_check_heard(struct liveness_check *r, node_id id, mono_us now);
// The connection on which the node waited for the next question has closed.
void liveness_check_hung_up(struct liveness_check *r, node_id id);
// `incarnation`: the broker process that is meant; NULL for whatever runs on that node.
struct liveness_check_result liveness_check_poll(struct liveness_check *r, node_id id,
                                                 const struct uuid *incarnation, uint32_t timeout_ms,
                                                 mono_us now);
// Whether a missing node may only stand still for a moment: it has not hung up, and has owed its answer for
// less than `pause_ms`.
bool liveness_check_may_be_paused(const struct liveness_check *r, node_id id, uint32_t pause_ms, mono_us now);

#endif
