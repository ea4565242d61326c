// SPDX-License-Identifier: Apache-2.0
// A node's line to the active controller: finds it, keeps one connection, retries what another one refused.
//
// Happy path: a request is queued; the channel dials a known controller, exchanges ApiVersions, asks
// DescribeCluster (controllers) who is active, dials that one, and from then on sends at once. A controller
// of Apache Kafka is asked as kafka_probe.h says. Failures:
//  - refused, reset, timed out: the next known controller is asked after a short, growing pause;
//  - the answer says NOT_CONTROLLER (the request's `answer` returns CHANNEL_ELSEWHERE): the active one is
//  looked for
//    again and the request goes out anew, until its deadline;
//  - deadline: `answer` is called with ERR_TIMEOUT.
// Requests of one channel leave in order; answers come in order. All calls on the channel's loop.
#ifndef KRAFT_SERVER_CONTROLLER_CHANNEL_H
#define KRAFT_SERVER_CONTROLLER_CHANNEL_H

#include "core/base/arena.h"
#include "core/base/node.h"

struct controller_channel;
struct log_sink;
struct voter_directory;

// Where a controller may be found.
struct controller_endpoint {
    node_id id;     // -1: not known yet (controller.quorum.bootstrap.servers)
    char host[256]; // name or address, resolved at every dial
    uint16_t port;  // of its controller listener
    bool fixed;     // from controller.quorum.voters: holds whatever the controller advertises
};

enum channel_verdict {
    CHANNEL_DONE,      // answered; the channel forgets the request before `answer` is called
    CHANNEL_ELSEWHERE, // the answerer is not the active controller: look for it and send again
    CHANNEL_LATER,     // send again to the same controller after a pause
};

// One request; belongs to the caller, who keeps it alive until `answer` returned CHANNEL_DONE or was told an
// error.
struct channel_request {
    int16_t api;         // Kafka API key
    int16_t version_min; // lowest and highest version that `encode` can write
    int16_t version_max;
    uint32_t timeout_ms; // from channel_send on; 0 = never gives up
    // Fails with ERR_RESET once this many connections were lost while a controller had it in hand; 0 = never.
    uint8_t losses_max;
    // Writes the body (no header) of this version to `out`. May be called again when the request is sent
    // anew. `arena` is for the request's arrays, and lasts for the call.
    int (*encode)(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out);
    // err 0: `response` is the API's response struct, or NULL if `body` is malformed; both last for the call.
    // Else it is NULL and the verdict is ignored: ERR_TIMEOUT, ERR_CANCELED (channel closed), ERR_UNSUPPORTED
    // (no common version).
    enum channel_verdict (*answer)(struct channel_request *r, int err, const void *response,
                                   struct slice body);

    struct channel_request *next; // owned by the channel from here on
    struct node_timer timer;      // deadline
    struct controller_channel *channel;
    mono_us deadline;     // when the timer fires
    int32_t correlation;  // of the last send
    int16_t sent_version; // of the last send
    uint8_t losses;       // see losses_max
    uint8_t where;        // which list it is in
};

// The Kafka error that stands for a NULL response, given the `err` that came with it.
int16_t channel_failure(int err);

struct controller_channel_opts {
    struct node_loop *loop;                      // where everything happens
    struct log_sink *log;                        // core/base/logline.h; may be NULL
    const char *name;                            // for log lines: "heartbeat", "forward"
    const char *client_id;                       // in request headers; copied
    const struct controller_endpoint *bootstrap; // first places to ask; copied
    unsigned bootstrap_count;
    struct voter_directory *voters; // further places, read at every search; outlives the channel
    const char *cluster_id;         // outlives it too
    uint32_t connect_timeout_ms;    // socket.connection.setup.timeout.ms
    uint32_t answer_timeout_ms;     // without any answer for this long, the controller is taken for gone
    uint32_t frame_bytes_max;       // longest answer
    // The active controller was found (also when it is the same as before), or the connection to it was
    // lost (-1); may be NULL.
    void (*found)(void *data, node_id active);
    // The newest epoch in which this node knows of a leader. A controller of Kafka that names an older one
    // has been left behind by the majority, and is not believed. May be NULL.
    leader_epoch (*known_epoch)(void *data);
    void *data;                           // first argument of both
    const struct dial_security *security; // NULL: plaintext
};

struct controller_channel *controller_channel_open(const struct controller_channel_opts *opts);
void controller_channel_send(struct controller_channel *ch, struct channel_request *r);
// Takes the request back without calling `answer`; nothing happens when it is not queued.
void controller_channel_cancel(struct controller_channel *ch, struct channel_request *r);
// What a Fetch answer or an image taught: where controller `id` listens (adds or replaces).
void controller_channel_learn(struct controller_channel *ch, const struct controller_endpoint *at);
// Somebody else has learnt that `active` is the active controller now: a line to another one is given up, and
// what waits for an answer there is sent anew. A hung predecessor never closes its connections.
void controller_channel_follow(struct controller_channel *ch, node_id active);
// From now on, controllers in a lower term are not used, nor believed about the others. 0: any will do.
void controller_channel_require_term(struct controller_channel *ch, leader_epoch term);
// For requests that any Kraft controller can answer: while the active one cannot be reached, another is used.
void controller_channel_allow_standby(struct controller_channel *ch);
// A held channel has no connection. Its requests wait, up to their deadlines.
void controller_channel_hold(struct controller_channel *ch, bool held);
// The name of the controllers' listener that it dials.
const char *controller_channel_listener(const struct controller_channel *ch);
// Changes with every new connection.
uint32_t controller_channel_connection(const struct controller_channel *ch);
// The active controller as last seen; -1 none.
node_id controller_channel_active(const struct controller_channel *ch);
// Whether the channel is connected to the active controller, and that is Apache Kafka.
bool controller_channel_is_kafka(const struct controller_channel *ch);
// The highest version of one of Kafka's APIs that the connected controller serves; -1 without the API or a
// connection.
int16_t controller_channel_max_version(const struct controller_channel *ch, int16_t api);
// Calls `answer` of all that is queued with ERR_CANCELED, closes the connection. What is sent afterwards is
// answered ERR_CANCELED at once, inside the call.
void controller_channel_close(struct controller_channel *ch);
void controller_channel_free(
    struct controller_channel *ch); // closed, and its loop has ended; NULL is allowed

#endif
