// SPDX-License-Identifier: Apache-2.0
// Charges requests and unsent responses to their connection, their loop and the node's budget.
//
// Private to core/server/request. The more of the share is used, the harder the measures:
//   always        one request may take half of the share; a connection that holds much is not read
//   above half    (pressure) a connection that holds more than a little is not read, a loop that has grown
//                 fast defers new requests, and the largest connection that makes no progress is closed
//   above all     the largest connections are closed, or the request that would make one the largest
//   above 5/4     only other nodes' requests start
// Connections of other nodes are never paused for pressure, and are closed last.
//
// A loop takes credit from the share in lumps, so that small requests touch nothing that is shared.
#ifndef KRAFT_SERVER_REQUEST_MEMORY_H
#define KRAFT_SERVER_REQUEST_MEMORY_H

#include "core/server/request/request_conn.h"

void request_memory_init(struct request_loop *l);
void request_memory_settle(struct request_loop *l); // takes or returns credit

// `c` is NULL for a request without a connection.
static inline void request_memory_add(struct request_loop *l, struct request_conn *c, int64_t bytes)
{
    if (c != NULL)
        c->memory.held += bytes;
    l->memory.credit -= bytes;
    if ((uint64_t)l->memory.credit > 2 * REQUEST_CREDIT_BYTES) // or negative
        request_memory_settle(l);
}

static inline void request_memory_charge(struct request *rq, size_t bytes)
{
    int64_t change = (int64_t)bytes - (int64_t)rq->charged;
    rq->charged = bytes;
    request_memory_add(rq->loop, rq->conn, change);
}

// Charges what the request is about to use. False if it must be refused.
bool request_memory_reserve(struct request *rq, size_t bytes);
// The memory behind the last `bytes` of a rope. File ranges take none, and shared chunks count in part.
size_t request_memory_of_reply(const struct rope *r, size_t bytes);

// Pauses, resumes or closes connections after the charge of `c` has changed.
void request_memory_review(struct request_conn *c);
void request_memory_sending(struct request_conn *c); // before c->out goes to the connection
void request_memory_drained(struct request_conn *c);
void request_memory_leave(struct request_conn *c); // before the requests of a closed connection are let go

// Under pressure: whether the request has to wait. Then request_run is called later, unless it is canceled.
bool request_memory_defer(struct request *rq);
void request_run(struct request *rq); // request.c

#endif
