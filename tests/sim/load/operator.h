// SPDX-License-Identifier: Apache-2.0
// Admin operations of the operator and of PLAN_ADMIN clients, with definite and unknown outcomes kept apart.
//
// An operation is sent to some broker (which forwards it to the active controller), one at a time for each
// topic, in order. What was surely not carried out (no connection, no active controller known) is tried again
// for a while. An operation that has been sent and got no answer, or REQUEST_TIMED_OUT, NOT_CONTROLLER
// (leadership may have been lost with it under way) or UNKNOWN_SERVER_ERROR, has an unknown outcome: it is
// never repeated, since its effect may still come, and -1 is noted. Later ones of the topic go on from there:
// both answers to "does it exist?" are taken. An error that tells of a state (TOPIC_ALREADY_EXISTS,
// UNKNOWN_TOPIC_OR_PARTITION) may come from the operation itself, which a broker has repeated.
#ifndef KRAFT_SIM_OPERATOR_H
#define KRAFT_SIM_OPERATOR_H

#include "tests/sim/load/load_priv.h"

#define OPERATION_SERVER_MS 8000 // that the server is given

struct operation;
// The error of an answer by the kind of operation; details of it go into the operation.
typedef int (*error_of)(struct operation *op, const void *answer);

struct operation {
    struct operation *next; // of the client, in order
    struct client *client;  // whose
    struct sim_admin admin; // what, as noted
    char key[40];           // operations of one key go one after the other
    bool by_id;             // delete by topic id
    int stop_first;         // unregister: index of the node that must be down first; -1: none
    uint64_t stop_life;     // life of that node that has to be over
    uint64_t since_ms;      // when it was asked for
    uint64_t retry_ms;      // not before this
    bool under_way;         // a request has no outcome yet
    bool noted;             // NOTE_ADMIN_SENT was sent
    error_of read;          // of the request that operation_ask sent
    unsigned attempts;      // requests so far
};

struct admin_state {
    struct operation *first;  // without an outcome
    unsigned topics_made;     // PLAN_ADMIN: names used so far
    unsigned describes;       // describes under way
    unsigned quorum_asks;     // of them DescribeQuorum
    mono_us quorum_asked_us;  // when the oldest of these left, or an older one
    unsigned cluster_asks;    // of them DescribeCluster: one at a time
    unsigned cluster_node;    // that this one was sent to
    mono_us cluster_asked_us; // when it left
    uint64_t removal_ms;      // until then a removal of a voter without an answer may still be carried out
};

struct operation *operation_add(struct client *c, enum sim_admin_kind kind, const char *topic);
void operation_send(struct operation *op);               // the request of its kind
void operation_outcome(struct operation *op, int error); // notes it; the operation is gone
void operation_retry(struct operation *op);
void operation_ask(struct operation *op, unsigned node, int16_t api, int16_t version, const void *body,
                   error_of read);
void operation_send_elect(struct operation *op);
void operation_send_reassign(struct operation *op);
void operation_send_log_dir(struct operation *op);
void operation_send_mirror(struct operation *op);
void operation_send_autopilot(struct operation *op);
void operation_send_confirm_losses(struct operation *op);
void operation_send_confirm_restores(struct operation *op);
void operation_send_demotion(struct operation *op);
void operation_send_retry_log_dirs(struct operation *op);
void operation_send_plan_start(struct operation *op); // drain, rebalance
void operation_send_plan_end(struct operation *op);   // undrain, cancel
bool error_is_unknown(int error);
bool error_is_for_later(int error);
// A random question.
void admin_describe(struct client *c);
// Config keys that may be changed while a run is on, without loss of records.
struct config_choice {
    const char *key;
    int64_t min, max; // of the drawn value
};
const struct config_choice *config_choice(bool of_broker, uint64_t draw);

#endif
