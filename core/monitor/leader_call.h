// SPDX-License-Identifier: Apache-2.0
// One request to a broker, over its inter-broker listener, with this node's identity or a viewer's.
//
// Each call has a connection to itself, which is kept for a while afterwards. Nothing is retried.
#ifndef KRAFT_MONITOR_LEADER_CALL_H
#define KRAFT_MONITOR_LEADER_CALL_H

#include "core/monitor/monitor_priv.h"
#include "core/protocol/codec.h"

#define LEADER_RESPONSE_BYTES_MAX (64u << 20)

struct leader_call {
    broker_id broker;
    const struct kp_message_type *type; // of `request`
    const void *request;                // must live until `done`
    int16_t version_min, version_max;
    const struct request_context *viewer; // NULL: the node asks for itself
    // `body` is valid for this turn. Errors: those of peer_line_ops.lost, ERR_UNSUPPORTED, and ERR_STATE if
    // the broker does not act for viewers, with its reason as the body.
    void (*done)(struct leader_call *c, int err, int16_t version, struct slice body);
};

// After 0, `done` follows in a later turn. ERR_NOTFOUND: the broker has no listener that this node can use.
int leader_call_send(struct monitor *m, struct leader_call *c);
// Closes the connections that were made for this viewer, none of which may have a call.
void leader_calls_release(struct monitor *m, const struct request_context *viewer);
void leader_calls_stop(struct monitor *m); // calls in progress end with ERR_CANCELED

#endif
