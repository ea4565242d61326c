// SPDX-License-Identifier: Apache-2.0
// Sends requests to brokers: dials them, keeps the connections, and ends each request exactly once.
//
//   idle --send--> queued --its connection is ready and free--> in flight --response or failure--> `done`
//
// Connections. They are made on demand, one for each broker and lane, and each has one request in flight at a
//   time. The others wait in order. The owner embeds the requests, so it also bounds the queues.
// Failures. A connection that fails ends all its requests with the same error. Nothing is retried.
// Identity. All connections of a client have the same login and act for the same user. No two clients share a
//   connection.
// Callbacks. Everything happens on the client's loop. Only broker_client_stop runs callbacks before it
// returns.
//   `done` may send, cancel, free its request, and close and free the client, but it may not stop it.
#ifndef KRAFT_SERVER_BROKER_CLIENT_H
#define KRAFT_SERVER_BROKER_CLIENT_H

#include "core/base/arena.h"
#include "core/base/list.h"
#include "core/base/node.h"
#include "core/metadata/image.h"
#include "core/security/context.h"

struct broker_client;

struct broker_address {
    uint16_t port;
    char host[256];
};

// How a request has ended. All of it is valid until `done` returns.
struct broker_response {
    // 0, an error of peer_line_ops.lost or of `inspect`, or:
    //   ERR_NOTFOUND     the broker has no known address
    //   ERR_UNSUPPORTED  it serves none of the request's versions
    //   ERR_TOO_LARGE    the request cannot be encoded
    //   ERR_STATE        the broker does not act for users; `body` is its reason
    //   ERR_CANCELED     the client was stopped
    int err;
    struct slice body;   // without the header
    const void *message; // the response struct; NULL after an error, or if the client does not decode
    struct broker_client *client;  // that the request was sent through
    struct broker_address address; // that was dialed last
    bool in_handshake;             // the connection failed before the broker had listed its versions
};

// Embed it, zeroed, and keep it until `done` is called, it is canceled, or the client is closed.
struct broker_request {
    int16_t api, version_min, version_max;
    broker_id broker;
    uint8_t lane;        // 0, except for long polls
    uint32_t wait_ms;    // that the broker may hold the request, beyond response_timeout_ms
    const void *message; // the request struct, kept as long as the request; NULL: see `build`
    // Fills the initialized request struct just before it is sent. It may not cancel, close or stop.
    void (*build)(struct broker_request *r, void *message, struct arena *arena);
    void (*done)(struct broker_request *r, const struct broker_response *response);

    int16_t version;          // out: the highest that both sides know, set before `build`
    struct list_node link;    // the client's
    struct broker_line *line; // the client's; NULL while the request is idle
};

// What the pointers refer to must outlive the client.
struct broker_client_opts {
    struct node_loop *loop;
    const char *client_id;
    const struct dial_security *security;   // NULL: plaintext
    const struct request_context *acts_for; // the user whose rights the requests have; NULL: the login's
    uint32_t connect_timeout_ms;
    uint32_t handshake_timeout_ms; // for ApiVersions, and again for ActForClient; 0: no limit
    uint32_t response_timeout_ms;  // 0: no limit
    uint32_t idle_ms;              // after which an unused connection is closed; 0: never
    uint32_t frame_bytes_max;      // a longer response is ERR_MALFORMED
    uint32_t decoded_bytes_max;    // memory for a response struct; 0: responses are not decoded
    bool parallel;                 // a request opens another connection instead of waiting behind one

    // Asked before each request. A new address replaces an open connection, and false leaves it in use.
    // `cursor` is for choosing among several addresses: it grows by one with each failed or abandoned
    // connection.
    bool (*locate)(struct broker_client *c, broker_id broker, uint32_t *cursor, struct broker_address *out);
    // Optional: sees each decoded response before `done` does, and may delay the connection's next request.
    // An ERR_ result fails the connection.
    int (*inspect)(struct broker_client *c, int16_t api, const void *message, uint32_t *pause_ms);
    void *data; // for these two
};

struct broker_client {
    struct broker_client_opts opts;
    struct list lines;
    bool stopped;
};

void broker_client_init(struct broker_client *c, const struct broker_client_opts *opts);
// Drops all connections, and all requests without a callback. The client may then be freed, or used again.
void broker_client_close(struct broker_client *c);
// Like closing, but the requests end with ERR_CANCELED, and no more are accepted.
void broker_client_stop(struct broker_client *c);

// Takes an idle request. After 0, `done` follows. ERR_CANCELED: the client is stopped.
int broker_client_send(struct broker_client *c, struct broker_request *r);
// No callback follows. Closes the connection if the request is in flight, or is the only one that waits for
// the handshake. Does nothing to an idle request.
void broker_request_cancel(struct broker_request *r);
static inline bool broker_request_is_active(const struct broker_request *r)
{
    return r->line != NULL;
}

// For `locate`. False: the host name is too long.
bool broker_address_set(struct broker_address *out, struct slice host, uint16_t port);
// For `locate`: the inter-broker listener of a broker of this cluster, as broker_endpoint chooses it.
// `broker` and `cursor` may be NULL. False: there is none that this client can use.
bool broker_client_find_listener(const struct broker_client *c, const struct image_broker *broker,
                                 uint32_t *cursor, struct broker_address *out);

#endif
