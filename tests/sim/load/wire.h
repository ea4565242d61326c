// SPDX-License-Identifier: Apache-2.0
// The wire client of a simulated client: a connection to each node, requests under way, their outcomes.
//
// Happy path: wire_send encodes the request at once; where there is no connection it dials, and sends what
// waits when it is there; answers come in the order of the requests and are handed to `done`. Failures:
//  - the dial fails, or the request's time is over before it was sent: WIRE_NOT_SENT, nothing can have
//  happened;
//  - the connection ends, or the time is over, with the request under way: WIRE_UNKNOWN, and the same for
//    every other request of that connection, which is closed: nobody can tell what became of them.
// Everything on the client's loop. Memory is libc's: it belongs to no node.
#ifndef KRAFT_SIM_WIRE_H
#define KRAFT_SIM_WIRE_H

#include "core/base/arena.h"
#include "core/base/node.h"
#include "tests/sim/sim.h"

#define WIRE_NODES_MAX 24
#define WIRE_DIAL_MS 3000 // the timeout of a new connection

enum wire_outcome {
    WIRE_ANSWERED, // `answer` is the decoded response
    WIRE_NOT_SENT, // not a byte has left
    WIRE_UNKNOWN,  // it has left, and no answer will come
};

struct wire_request {
    unsigned node;       // index in the cluster
    bool controller;     // to its controller listener
    int16_t api;         // key
    int16_t version;     // of request and answer
    const void *body;    // message; used during the call only
    uint32_t timeout_ms; // from now to the answer
    uint32_t wait_ms;    // that the server may wait before it answers
    bool no_answer;      // there will be none (acks=0): WIRE_UNKNOWN as soon as it is sent
    // Exactly once, in a later turn. `answer` lives during the call.
    void (*done)(void *data, enum wire_outcome outcome, const void *answer);
    void *data; // its first argument
};

struct wire_call;
struct wire;
struct wire_conn {
    struct wire *wire;              // whose
    unsigned node;                  // to which node of the cluster
    bool controller;                // to its controller listener
    bool dialing;                   // the dial has no outcome yet
    struct node_conn *conn;         // NULL: none
    struct wire_call *first, *last; // waiting for the dial, or sent and without an answer
    bool has_answered;              // on this connection
    bool has_timed_out;             // since its last answer
    mono_us outcome_us;             // when the last one had its outcome
};
struct wire {
    struct sim *sim;                           // the run
    int client;                                // number, for the trace
    char client_id[16];                        // in request headers
    struct node_loop *loop;                    // of the client
    struct wire_conn conns[WIRE_NODES_MAX][2]; // by node, listener
    int32_t correlation;                       // of the last request
    unsigned under_way;                        // requests without an outcome
    void (*lost)(struct wire *w);              // a node has closed a connection; may be NULL
    struct arena arena;                        // of the answer being handled
    int16_t answered_api;                      // of the same
};

void wire_init(struct wire *w, struct sim *s, int client, struct node_loop *loop);
void wire_fini(struct wire *w); // forgets what is under way without calling anybody; timers must be dead
void wire_send(struct wire *w, const struct wire_request *q);
void wire_hang_up(struct wire *w); // closes every connection; what is under way has its outcome at once

#endif
