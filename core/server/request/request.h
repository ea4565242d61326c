// SPDX-License-Identifier: Apache-2.0
// One request of a Kafka connection: who asks, what was asked, how a handler answers it.
//
// Happy path. A frame comes in on a loop: request_frame() takes a pooled request, parses the header in place,
// looks the API up in the listener's table and calls its handler. The handler decodes the body
// (REQUEST_DECODE), works, and answers with REQUEST_REPLY, at once or later, on the same loop. Replies leave
// in the order of the requests, at the end of the loop's turn, in one write a connection. After the reply the
// request is gone: do not touch it.
//
// What waits. A handler that cannot answer at once keeps the request and returns; it may set `cancel`. Only
// APIs with REQUEST_PIPELINED (Produce) let later requests of the same connection start meanwhile; for all
// others the connection is paused until the reply, as Kafka does. Work on other threads ends with
// request_post(), which comes back to the request's loop; a request has one such post outstanding at most.
//
// Failures. The connection is gone: `cancel` is called if set (take the request out of your lists and call
// request_abandon), else the request lives on and its later reply is dropped. A body that does not decode
// closes the connection. An API or version that is not served closes it too (ApiVersions answers version 0
// with UNSUPPORTED_VERSION).
//
// Memory. The arena and the reply are charged to the node's budget (request_memory.h). Decoding reserves room
// to answer each element of the request, and a request or reply that does not fit closes the connection. A
// handler calls request_has_room only where one element can need much more, such as a topic's configs.
#ifndef KRAFT_SERVER_REQUEST_H
#define KRAFT_SERVER_REQUEST_H

#include "core/base/arena.h"
#include "core/base/list.h"
#include "core/base/logline.h"
#include "core/base/node.h"
#include "core/base/rate_counter.h"
#include "core/base/rope.h"
#include "core/base/slice.h"
#include "core/base/types.h"
#include "core/security/acl.h"
#include "core/security/context.h"
#include "core/protocol/header.h"
#include "core/server/request/limits.h"

struct budget_share;    // core/base/budget.h
struct broker;          // core/server/broker/broker.h: the broker half of a node
struct broker_loop;     // core/server/broker/broker.h: a data loop of it
struct controller_node; // the controller half of a node
struct copy_source;     // core/server/request/copy_source.h
struct image;           // core/metadata/image.h
struct request;
struct request_conn;
struct request_loop;
struct request_listener;

enum request_flags {
    REQUEST_PIPELINED = 1, // later requests of the connection may start before this one is answered
    REQUEST_IN_PLACE =
        2, // decode from the frame itself: slices are valid until the end of the turn only.
           // Without it the frame is copied into the request's arena, slices live as long as the request
    // Nodes send it to each other. A broker exempts a caller with CLUSTER_ACTION from the request quota. A
    // controller treats the connection as a peer's (request_from_peer) and writes no audit lines.
    REQUEST_BETWEEN_NODES = 4,
    REQUEST_LEAN =
        8, // a large arena is not pooled, because the client's next request would hold it while it waits
};

typedef void request_handler(struct request *rq);
typedef request_handler *request_guard(struct request *rq, request_handler *handler); // see api/access.h

// Who may call an API on a node with an authorizer.
enum request_access {
    REQUEST_ACCESS_CLUSTER,      // those with a right on the cluster
    REQUEST_ACCESS_EXPLICIT,     // the same, but not by allow.everyone.if.no.acl.found
    REQUEST_ACCESS_PER_RESOURCE, // the handler decides for each resource
    REQUEST_ACCESS_OPEN,         // everybody
};

// One API: a row of core/server/api/api_list.h. Not served on a listener (handler NULL) means not advertised
// there.
struct request_api {
    const struct kp_api_info *schema; // versions min_version to max_stable are served; NULL without a row
    request_handler *on_broker;       // on a broker listener
    request_handler *on_controller;   // on a controller listener
    request_handler *deny; // replies to a caller without the cluster right; NULL: with a top-level error code
    enum request_access access;
    // The right on the cluster. REQUEST_ACCESS_PER_RESOURCE needs it only until the ACLs are loaded.
    enum acl_operation operation;
    uint8_t flags; // enum request_flags
};

#define REQUEST_APIS_MAX 200                                     // slots of the table
extern const struct request_api request_table[REQUEST_APIS_MAX]; // by KP_API_SLOT

// A Kafka listener: what its connections may ask for. Made once, before node_listen; constant afterwards.
struct request_listener {
    const char *name;                        // "PLAINTEXT"; outlives the listener
    bool controller;                         // a controller listener
    int16_t security_protocol;               // SecurityProtocol id
    struct login_listener *login;            // NULL without SASL
    struct broker *broker;                   // broker half; NULL on a controller listener
    struct controller_node *controller_node; // controller half; NULL on a broker listener
    struct request_loop *const *loops;       // the request loops that its connections may live on
    unsigned loops_count;                    // number of them
    struct authorizer *authorizer;           // NULL without one
    request_guard *guard;                    // sees each request first; may be NULL
    const char *cluster_id;                  // 22 characters
    struct tls_provider *tls;                // the node's certificates; NULL if no listener has TLS
    node_id node_id;                         // this node
    struct quota_ledger *quotas;             // usage of client quotas
    struct copy_source *copies;              // answers CopyMetadata; may be NULL
    struct admission_listener *admission;    // connection limits; may be NULL
    struct voter_directory *voters;          // as this node knows them
    struct reach *reach;                     // broken links between the nodes; may be NULL
    _Atomic int16_t kraft_version;           // 0 static voters, 1 dynamic; the only field that changes
    // Controller listener: the committed image to answer from, borrowed for this turn; NULL = none yet. NULL
    // on broker listeners.
    const struct image *(*image)(const struct request *rq);
    node_id (*controller_id)(
        const struct request *rq); // controller listener: the active controller, -1 none; else NULL
};

// What a loop holds of the memory budget; see request_memory.h.
struct request_memory {
    struct budget_share *share; // NULL: no limit
    unsigned loops_count;       // that use the share
    bool pressed;               // more than half of the share was used at the last look
    size_t request_bytes_max;   // of one request
    int64_t taken;              // from the share
    int64_t credit;             // of that, not in use
    int64_t taken_at_sweep;     // `taken` at the last sweep
    int64_t leaving;            // held by connections that close at the end of the turn
    struct list holders;        // connections that hold more than a little
    struct list deferred;       // requests that wait for memory, oldest first
    struct node_timer sweep;    // runs while either list has entries
};

// What all requests of one loop share. One for each loop that has Kafka connections.
struct request_loop {
    struct node_loop *loop;     // the loop
    struct broker_loop *data;   // the broker's state of this loop; NULL on the controller's loop
    struct log_sink *log;       // log lines; may be NULL
    struct node_hook turn_end;  // sends the replies of the turn
    struct request *free;       // pooled requests
    unsigned free_count;        // number of them
    struct request_conn *dirty; // connections with replies to send at the end of the turn

    struct request_memory memory; // its part of the budget

    struct request_stats *stats;                // set by the monitor; NULL: nothing is counted
    struct request_stats *_Atomic shared_stats; // the same, for other threads

    struct {
        struct list connected, departed; // of client_usage
        size_t topics_count[2];          // by enum client_role
        mono_us turn, answered;          // the last turn that answered a write, and when it first did
    } clients;
    struct rate_counter busy_us; // see request_loop_load

    unsigned image_borrowers; // requests whose `acls` is `*image`; they get references when that is replaced

    // Set by the broker on its data loops; NULL on the controller's loop.
    const struct image *const *image;                // the image of this turn
    void (*flush_appends)(struct broker_loop *data); // writes the appends collected in this turn
};
// Registers the turn-end hook that sends replies: call it after hooks that make replies were added. On the
// loop, or before it runs.
void request_loop_init(struct request_loop *l, struct node_loop *loop, struct broker_loop *data,
                       struct log_sink *log);
void request_loop_fini(struct request_loop *l);
// On the loop: the share of the last seconds, but not before `since`, in which it had work. From 0 to 1.
double request_loop_load(struct request_loop *l, mono_us since);
// Before the first connection. `loops_count` loops draw on the share.
void request_loop_set_budget(struct request_loop *l, struct budget_share *share, unsigned loops_count);

// The `accept` function of node_listen_opts; `data` is a `struct request_listener *`.
int request_accept(struct node_conn *c, void *data);
// Gives back what request_accept made, before anything was asked: the connection goes to somebody else
// (accept_magic of node_listen_opts).
void request_hand_on(struct node_conn *c);
// Who is behind an accepted connection; valid until request_hand_on. NULL if it has yet to log in.
const struct request_context *request_conn_context(struct node_conn *c);

// For request_stats.h.
struct request_times {
    mono_us began;  // 0: the request is not counted
    mono_us queued; // since when its response waits for earlier ones; 0: it does not
    bool follower;  // a replica's fetch
};

struct request {
    uint32_t magic;                // REQUEST_MAGIC while in use
    int16_t api_key;               // enum kp_api
    int16_t version;               // api version, within what is served
    int32_t correlation_id;        // echoed in the reply
    struct slice client_id;        // nullable
    const struct request_api *api; // table entry
    const struct request_listener
        *listener; // listener of the connection (of the outer one for an embedded request)
    const struct request_context *ctx; // who asks
    const struct image *acls;          // keeps ctx->acls alive; see request_hold_acls
    struct request_loop *loop;         // where it lives: handler, reply and cancel run there
    struct slice frame;                // header and body as received; valid as long as the decoded slices are
    struct kp_reader reader;           // at the body until it is decoded
    struct arena arena;                // memory that goes with the request
    int32_t throttle_ms; // for the reply's throttle_time_ms; afterwards the connection is paused that long
    void *state;         // the handler's own, usually in the arena
    void (*cancel)(struct request *rq); // the connection is gone; see above. Set by the handler, may be NULL
    // If the handler sets it, the connection is not paused, and it is called when the next request arrives.
    void (*interrupt)(struct request *rq);
    bool shares_wait; // `interrupt` is not called for a request of the same API, whose handler sees to that
    struct request_times times;

    struct request_conn *conn; // connection; NULL once it is gone, and for embedded requests
    struct request *next;      // next younger request of the connection, or the pool's list
    struct rope reply;         // reply that waits for older ones, or the embedded one's
    struct rope *out;          // where the reply is being written
    uint8_t *reply_size;       // the four bytes of the length in `out`
    size_t reply_start;        // out->len when it began
    size_t charged;            // bytes charged to the budget
    size_t reply_bytes;        // memory of the finished reply
    struct list_node deferred; // in the loop's list while it waits for memory
    bool lent;                 // request_lend_arena was called
    bool large;                // the arena has kept the blocks of a large request
    bool answered;             // reply is complete
    bool paused;               // the connection is paused for this request
    bool suspended;            // request_suspend was called
    bool unsupported_version;  // ApiVersions of a version that is not served: answer version 0 with the error
    bool close_after;          // close the connection when this reply has left
    bool refused;              // request_embedded_refuse was called
    void (*embedded_cb)(struct request *rq,
                        void *data);     // embedded: called with rq->reply complete (no length in front)
    void *embedded_data;                 // for embedded_cb
    struct node_task post;               // of request_post
    void (*post_cb)(struct request *rq); // of request_post
};

// ---- for handlers ---------------------------------------------------------------------------------------

// Decodes the body into a new message in the arena; NULL when it is malformed: the request is then gone
// already, return.
//   struct kp_metadata_request *in = REQUEST_DECODE(rq, metadata_request);
#define REQUEST_DECODE(rq, message)                                                                          \
    ({                                                                                                       \
        struct kp_##message *message_in = arena_alloc(&(rq)->arena, sizeof *message_in);                     \
        request_decoded((rq), kp_##message##_decode(message_in, &(rq)->reader, (rq)->version)) ? message_in  \
                                                                                               : NULL;       \
    })
bool request_decoded(struct request *rq, int err); // for the macro

// Reserves `count` things of `each` bytes beyond what the arena has given, for an answer that is larger than
// the request. False: it asks for too much at once and is gone already, return.
bool request_has_room(struct request *rq, size_t count, size_t each);

// Encodes the message as the reply and finishes the request.
//   REQUEST_REPLY(rq, metadata_response, &out);
#define REQUEST_REPLY(rq, message, out_message)                                                              \
    ({                                                                                                       \
        const struct kp_##message *message_out = (out_message);                                              \
        if ((rq)->api_key != KP_API_PRODUCE)                                                                 \
            request_count_errors((rq), &kp_##message##_type, message_out);                                   \
        request_reply((rq), &kp_##message##_type, message_out);                                              \
    })
// Counts a response's error codes, for the metrics and the client's row. Produce has a faster way.
void request_count_errors(struct request *rq, const struct kp_message_type *type, const void *response);

// The same in two steps, for replies that are written by hand: the rope has length and header written; append
// the body. Nothing else may be answered on this connection in between. `err` is the encoder's; not 0 closes
// the connection.
struct rope *request_reply_begin(struct request *rq);
void request_reply_end(struct request *rq, int err);

// For the macro. A reply that does not fit has closed the connection.
bool request_reply_fits(struct request *rq, const struct kp_message_type *type, const void *response);
static inline void request_reply(struct request *rq, const struct kp_message_type *type, const void *response)
{
    if (rq->arena.used <= REQUEST_SMALL_BYTES || request_reply_fits(rq, type, response))
        request_reply_end(rq, kp_message_encode(type, response, request_reply_begin(rq), rq->version));
}

// The request has been authorized as another node's: its connection is served first when memory is short.
void request_from_peer(struct request *rq);
// The oldest request of its connection that is not answered yet, which may be `rq` itself.
const struct request *request_oldest(const struct request *rq);
// For long work: whether the handler should go on in a later turn, by request_post.
bool request_turn_is_over(const struct request *rq);
// Another thread will allocate from the arena: charges it now, and not when the handler returns.
void request_lend_arena(struct request *rq);
// Charges what the arena has grown to since the handler returned. On the request's loop.
void request_update_charge(struct request *rq);

// Makes rq->ctx a copy that outlives the connection. Otherwise it turns anonymous when the connection closes.
struct request_context *request_keep_context(struct request *rq);

// Later requests of the connection are those of this user at this address. Once for a connection.
void request_delegate(struct request *rq, struct slice user, struct slice host);

// Image to answer from in this turn, on either listener; NULL while there is none.
const struct image *request_image(const struct request *rq);
// Keeps `acls` (may be NULL) alive in rq->acls instead of what was there. The loop's own image is borrowed,
// because all loops share its reference count.
void request_hold_acls(struct request *rq, const struct image *acls);
// Before the loop's image is replaced by another: the requests that borrow it get references.
void request_loop_retire_image(struct request_loop *l);

// Answers with bytes made elsewhere (a forwarded answer): response header and body, without the length.
void request_reply_raw(struct request *rq, struct slice header_and_body);
// Finishes without a reply (acks=0).
void request_reply_none(struct request *rq);
// Finishes and closes the connection, after what is before it in the queue.
void request_close(struct request *rq);
// From `cancel` (or whenever request_gone()): gives the request back without a reply.
void request_abandon(struct request *rq);
static inline bool request_gone(const struct request *rq)
{
    return rq->conn == NULL && rq->embedded_cb == NULL;
}

// From a handler that has changed nothing yet: keeps the frame and holds back the connection's later
// requests. request_restart then runs the handler again, in a later turn, unless the connection is gone.
void request_suspend(struct request *rq);
void request_restart(struct request *rq);
void request_resume_pipeline(struct request *rq); // after a restart: later requests may start again

// Runs `cb` on the request's loop, in a later turn. Any thread; the request must not be finished before it
// ran.
void request_post(struct request *rq, void (*cb)(struct request *rq));

// Told once, on the loop, that a connection is gone; intrusive. Kept in the connection's list until then.
struct request_watch {
    void (*gone)(struct request_watch *w); // the watch is out of the list and may be freed
    struct request_conn *conn;             // whose
    struct request_watch *next;            // of the connection's list
};
void request_watch_conn(struct request *rq, struct request_watch *w); // rq->conn must be there
void request_watch_drop(struct request_watch *w);                     // takes it back; `gone` is not called

// ---- embedded requests (Envelope) -----------------------------------------------------------------------

// Handles a whole request (header and body, as in a frame) that came inside another one, on `loop`, as if it
// had come on `listener` from `ctx` (copied). `cb` gets the request with the reply in rq->reply (header
// first, no length): take it by rope_move; the request is given back after `cb`. Errors: ERR_MALFORMED,
// ERR_UNSUPPORTED (API or version; `cb` is not called).
int request_embedded(struct request_loop *loop, const struct request_listener *listener,
                     const struct request_context *ctx, struct slice bytes,
                     void (*cb)(struct request *rq, void *data), void *data);

// Call before the reply to an embedded request that met no active controller. The Envelope then says
// NOT_CONTROLLER instead of carrying the reply, and the broker tries elsewhere.
static inline void request_embedded_refuse(struct request *rq)
{
    rq->refused = true;
}

// Whether the client is one of Kraft's tools. Others may not expect Kraft's tags.
bool request_is_from_tool(const struct request *rq);

#endif
