// SPDX-License-Identifier: Apache-2.0
// A Kafka connection as the request machinery keeps it; private to core/server/request*.c and the
// authentication exchange.
#ifndef KRAFT_SERVER_REQUEST_CONN_H
#define KRAFT_SERVER_REQUEST_CONN_H

#include "core/server/request/admission.h"
#include "core/server/request/client_usage.h"
#include "core/server/request/limits.h"
#include "core/server/request/produce_window.h"
#include "core/server/request/refused_batches.h"
#include "core/server/request/request.h"

// What a connection holds of the memory budget; see request_memory.h.
struct conn_memory {
    int64_t held;          // bytes of its requests, plus the next two
    int64_t answered;      // of the responses in `out`
    int64_t unsent;        // of responses that the kernel may not have taken yet
    int64_t review_at;     // `held` at which it is next looked at
    int64_t queued_mark;   // queued bytes at `progress`, plus those added since
    int64_t leaving;       // `held` when it was closed for holding too much
    mono_us progress;      // when it last took a response, or a good part of one
    struct list_node link; // in the loop's holders
    bool paused;           // for holding too much
    bool peer;             // another node is behind it
};

// Invariants: `first` is not answered (answered ones leave at once); unanswered = length of the list.
struct request_conn {
    uint32_t magic;                          // REQUEST_CONN_MAGIC
    struct node_conn *conn;                  // the connection; NULL once it is closed
    const struct request_listener *listener; // where it came in
    struct request_loop *loop;               // its loop
    struct request_context ctx;              // who is behind it
    struct login *login;                     // NULL without SASL
    char host[HOST_TEXT_BYTES];              // text behind ctx.client_host
    char *delegation;                 // text behind the names in `ctx` after request_delegate; else NULL
    struct request *first, *last;     // requests in order of arrival, the oldest not yet answered
    uint32_t unanswered;              // number of them
    struct request *current;          // request whose handler runs now; NULL once it is finished
    struct rope out;                  // replies of this turn
    struct request_conn *next_dirty;  // list of the loop
    struct node_timer throttle;       // ends a throttled client's pause
    struct quota_meter *meter;        // NULL while the cluster has no quotas
    struct admission_ticket ticket;   // counts towards the connection limits
    struct request_watch *watches;    // told when the connection is gone
    struct client_software *software; // where it is counted; may be NULL
    uint64_t audited_group;           // the era of its last audited offset reset
    uint32_t appends;                 // produce requests of this turn that are not flushed yet
    struct request *after_appends;    // runs when those that were deferred are written; or NULL
    struct conn_memory memory;        // its part of the budget
    struct produce_window window;     // its unanswered acks=all requests
    struct client_usage usage;        // for DescribeClients
    struct produce_hold *hold;        // while it is paused for a congested disk
    struct refused_batches *refused;  // which later batches must not overtake
    uint32_t turn_frames;             // requests since its responses were last sent
    bool yielded;                     // paused until the end of the turn
    bool has_spoken;                  // a frame has arrived, so the TLS handshake is over
    bool dirty;                       // in the loop's list
    bool full;                        // paused because of too many unanswered requests
    bool congested;                   // paused because the client does not read
    bool close_after;                 // close once `out` is sent
    bool broken;                      // close at once
};
#define REQUEST_CONN_MAGIC 0x52434f4eu
#define REQUEST_MAGIC 0x52455155u

// Resumes a connection that a deferred append has paused, and runs the request that waited for the last one.
void request_end_deferred_append(struct request_conn *c);
// Whether its unanswered requests hold half of the memory at which it is no longer read.
bool request_conn_is_half_full(const struct request_conn *c);

#endif
