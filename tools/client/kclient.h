// SPDX-License-Identifier: Apache-2.0
// A small blocking client of the Kafka protocol, for programs and tests: connections, calls, brokers of a
// cluster.
//
// One thread uses a client at a time. Every wait ends after the timeout of the options.
#ifndef KRAFT_TOOLS_KCLIENT_H
#define KRAFT_TOOLS_KCLIENT_H

#include "core/base/arena.h"
#include "core/base/err.h"
#include "core/base/types.h"
#include "core/config/server_config.h"
#include "core/protocol/codec.h"
#include "core/protocol/gen/apis.h"

#define KCLIENT_HOST_BYTES 256              // longest host name, with its NUL
#define KCLIENT_FRAME_BYTES_MAX (256 << 20) // largest response that is taken

struct settings_review;

// How connections are secured.
struct kclient_security {
    enum security_protocol protocol;    // security.protocol
    const struct config_values *values; // client properties, or a node's configuration
    const char *listener;               // whose keys apply in a node's configuration; else NULL
    struct tls_context *tls;            // NULL without TLS
    struct kclient_identity *identity;  // NULL without SASL
};

// All load the stores and borrow the properties. ERR_INVALID. `review` takes the warnings.
int kclient_security_of_client(struct kclient_security *s, const struct config_values *values,
                               struct settings_review *review, struct errmsg *err);
// For a node that connects to its `own` listener, or to the controllers if that is NULL.
int kclient_security_of_node(struct kclient_security *s, const struct server_config *config,
                             const struct config_endpoint *own, struct errmsg *err);
// For a node that connects to the same `listener` of another node.
int kclient_security_of_peer(struct kclient_security *s, const struct server_config *config,
                             const struct config_endpoint *listener, struct errmsg *err);
void kclient_security_fini(struct kclient_security *s);
const char *kclient_login_name(const struct kclient_security *s); // of PLAIN and SCRAM; else NULL
int8_t kclient_login_scram(const struct kclient_security *s);     // its enum scram_mechanism; else 0

struct kclient_options {
    const char *client_id; // name that the server sees
    int timeout_ms;        // for connecting, and for each call
    // NULL: plaintext. Outlives the connections.
    const struct kclient_security *security;
    // May be NULL. Asked several times a second during a wait; true ends the wait as a timeout does.
    bool (*is_cancelled)(void *context);
    void *context; // for is_cancelled
    int dial_ms;   // of a cluster's calls that have none of their own; see kclient_limits
};

int64_t kclient_now_ms(void); // monotonic
int64_t kclient_now_ns(void); // the same clock

// ---- one connection

struct kclient_conn {
    struct kclient_options opts;   // as given
    int fd;                        // socket; -1 after an error: the connection is of no more use
    struct tls_stream *tls;        // on top of it; NULL: plaintext
    char host[KCLIENT_HOST_BYTES]; // where it leads
    uint16_t port;                 // where it leads
    int32_t next_correlation;      // of the next request
    int32_t awaited;               // lowest correlation id that the next response may have
    int32_t in_flight;             // requests whose response has yet to be read
    size_t request_bytes;          // of the last request
    int api_key;                   // of the last request
    int reset_at_api_key;          // that key, if the other side has then closed the connection; else 0
    int64_t login_due_ms;          // when the SASL session must be renewed; 0: never
    bool was_repeated;             // the last response says that a controller got the request more than once
    int16_t min_version[KP_API_SLOTS]; // what the server advertises; 0 to -1 where it has no such API
    int16_t max_version[KP_API_SLOTS];
};

// Connects and asks which versions the server has. The address is HOST and port; a name is tried at all its
// addresses. Errors: ERR_RESOLVE, ERR_REFUSED, ERR_TIMEOUT, ERR_RESET, ERR_UNSUPPORTED (no common version of
// ApiVersions).
int kclient_dial(struct kclient_conn **out, const char *host, uint16_t port,
                 const struct kclient_options *opts, struct errmsg *err);
// The same for the address of a broker. ERR_STATE: another node answers there. A server before KIP-1242 does
// not tell, and none is asked if `cluster_id` is null.
int kclient_dial_broker(struct kclient_conn **out, const char *host, uint16_t port, struct slice cluster_id,
                        node_id id, const struct kclient_options *opts, struct errmsg *err);
void kclient_hangup(struct kclient_conn *c); // NULL allowed

// Highest version of an API, at most `limit` (-1: no limit), that both sides have. -1: none.
int kclient_version(const struct kclient_conn *c, int api_key, int limit);

// Sends a request and reads its response. `version` -1: the highest of both sides. What the response points
// to is in `arena`. Errors: ERR_UNSUPPORTED (the server has not this API or version), ERR_TIMEOUT, ERR_RESET,
// ERR_MALFORMED; after the last three the connection is closed. Error codes inside the response are the
// caller's to look at.
int kclient_call(struct kclient_conn *c, int api_key, int version, const void *request, void *response,
                 struct arena *arena, struct errmsg *err);

// The two halves of a call, for several requests in flight. Responses come in the order of the requests, and
// each is read with the key and version of its request. Produce with acks 0 has none.
int kclient_send(struct kclient_conn *c, int api_key, int version, const void *request, struct errmsg *err);
int kclient_receive(struct kclient_conn *c, int api_key, int version, void *response, struct arena *arena,
                    struct errmsg *err);

// A call whose response is decoded later, perhaps by another thread. Frames are decoded in their order.
// *version becomes the one that was used.
int kclient_exchange(struct kclient_conn *c, int api_key, int *version, const void *request,
                     struct slice *frame, struct arena *arena, struct errmsg *err);
int kclient_decode(struct kclient_conn *c, int api_key, int version, struct slice frame, void *response,
                   struct arena *arena, struct errmsg *err);

// Waits until a response begins to arrive or the connection breaks. False if `deadline_ns` or a signal comes
// first; the connection stays open.
bool kclient_wait_response(struct kclient_conn *c, int64_t deadline_ns);
// Whether the SASL session needs renewal, which the next request does if no other is in flight.
bool kclient_is_login_due(const struct kclient_conn *c);

// Sends bytes as they are, framed (for tests of what servers do with malformed requests).
int kclient_send_raw(struct kclient_conn *c, struct slice frame, struct errmsg *err);
int kclient_receive_raw(struct kclient_conn *c, struct arena *arena, struct slice *out, struct errmsg *err);

// SASL, which the functions above call when it is needed. ERR_INVALID; ERR_LOGIN.
int kclient_identity_open(struct kclient_security *s, bool own_listener, struct settings_review *review,
                          struct errmsg *err);
void kclient_identity_close(struct kclient_security *s);
int kclient_login(struct kclient_conn *c, struct errmsg *err);

// ---- a cluster

struct kclient_broker {
    node_id id;                    // node.id
    char host[KCLIENT_HOST_BYTES]; // as the cluster advertises it
    uint16_t port;                 // as the cluster advertises it
    struct kclient_conn *conn;     // connection, or NULL
    bool silent;                   // did not answer within dial_ms since the last refresh
};

struct kclient {
    struct kclient_options opts;    // as given
    char *bootstrap;                // list of addresses, as given
    struct kclient_conn *first;     // connection to one of them
    struct kclient_broker *brokers; // as of the last refresh
    size_t brokers_count;           // of them
    node_id controller;             // as of the last refresh; -1: none
    char *cluster_id;               // as of the last refresh; may be NULL
    int64_t gave_up_ms;             // when kclient_ask last ran out of patience; 0: never
};

// For a call that must end sooner than the client's options demand. A field that is 0 sets no limit.
struct kclient_limits {
    int timeout_ms; // for connecting, and for each response
    // A broker that does not answer a new connection within this time is not tried again before the next
    // refresh. For requests whose answer is optional.
    int dial_ms;
    int64_t deadline_ms; // no request of calls.h or ask.h begins after this time
};
#define KCLIENT_NO_LIMITS ((struct kclient_limits){0})

// Connects to the first address of "host:port,host" that answers; the default port is 9092. An address that
// is silent for a second is put off until the others were tried. ERR_INVALID: the list cannot be read;
// else the error of the last address, with all of them in the message.
int kclient_open(struct kclient **out, const char *bootstrap, const struct kclient_options *opts,
                 struct errmsg *err);
void kclient_close(struct kclient *c); // NULL allowed

// Changes the timeout of the client and of its open connections for good.
void kclient_set_timeout(struct kclient *c, int timeout_ms);

// A live connection to some broker (the bootstrap one, or a new one where that has broken).
int kclient_any(struct kclient *c, struct kclient_conn **out, struct errmsg *err);
// Asks which brokers there are.
int kclient_refresh(struct kclient *c, struct errmsg *err);
// A live connection to a broker of the last refresh. ERR_NOTFOUND: the cluster has no such broker.
int kclient_node(struct kclient *c, node_id id, struct kclient_conn **out, struct errmsg *err);

// The same three within limits, and kclient_call within them.
int kclient_any_within(struct kclient *c, struct kclient_limits limits, struct kclient_conn **out,
                       struct errmsg *err);
int kclient_refresh_within(struct kclient *c, struct kclient_limits limits, struct errmsg *err);
int kclient_node_within(struct kclient *c, struct kclient_limits limits, node_id id,
                        struct kclient_conn **out, struct errmsg *err);
int kclient_call_within(struct kclient_conn *c, struct kclient_limits limits, int api_key, int version,
                        const void *request, void *response, struct arena *arena, struct errmsg *err);
int kclient_timeout_ms(const struct kclient_options *opts, struct kclient_limits limits); // the shorter one

// The two halves of kclient_node, without a refresh. Threads may reach different brokers at once.
struct kclient_broker *kclient_find_broker(struct kclient *c, node_id id);
int kclient_reach(const struct kclient *c, struct kclient_limits limits, struct kclient_broker *b,
                  struct errmsg *err);
// A refresh after which the silent brokers stay so.
int kclient_refresh_addresses(struct kclient *c, struct kclient_limits limits, struct errmsg *err);

// Takes "host:port", "[v6]:port"; false: not an address.
bool kclient_parse_address(const char *text, size_t len, char host[KCLIENT_HOST_BYTES], uint16_t *port);

#endif
