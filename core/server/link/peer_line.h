// SPDX-License-Identifier: Apache-2.0
// A client connection to another node: connects, exchanges ApiVersions, frames requests.
//
//   CLOSED --dial--> DIALING --connected--> VERSIONS --ApiVersions answered: `ready`--> READY
//   any state --error or timeout: `lost`--> CLOSED          any state --close--> CLOSED
//   any state --dial_after--> PAUSED --the pause ends: `dial`--> CLOSED, and the owner dials
//
// The line never retries or queues; its owner decides when to dial again. The owner embeds the struct and may
// free it whenever it is CLOSED, inside a callback too. All calls are made on the line's loop, and no
// callback runs inside one of them.
#ifndef KRAFT_SERVER_PEER_LINE_H
#define KRAFT_SERVER_PEER_LINE_H

#include "core/base/node.h"

#define PEER_LINE_APIS_MAX 200 // API keys whose versions are remembered

struct peer_line;

// Takes the response struct of a call, which is valid until it returns. An ERR_ result closes the connection,
// and `lost` follows.
typedef int peer_response_fn(struct peer_line *l, const void *response);

struct peer_line_ops {
    void (*ready)(struct peer_line *l); // the peer's versions are known; requests may be sent
    // The response to peer_line_send, valid until the end of the turn; outbound_response_body() skips its
    // header. The result is that of a peer_response_fn. May be NULL if the owner only makes calls.
    int (*answer)(struct peer_line *l, int32_t correlation, struct slice frame);
    // The line is CLOSED. `err`: ERR_REFUSED (nobody listens), ERR_RESOLVE, ERR_TIMEOUT, ERR_RESET (closed by
    // the peer), ERR_LOGIN, ERR_MALFORMED, ERR_IO, ERR_CANCELED (the loop is ending). `was_ready`: `ready`
    // came before.
    void (*lost)(struct peer_line *l, int err, bool was_ready);
    void (*dial)(struct peer_line *l); // only for peer_line_dial_after
};

struct peer_line_opts {
    struct node_loop *loop;               // where everything happens
    const struct peer_line_ops *ops;      // the owner's callbacks
    const char *client_id;                // for request headers; must outlive the line
    uint32_t connect_timeout_ms;          // to resolve and connect
    uint32_t versions_timeout_ms;         // for the ApiVersions response; 0 = no limit
    uint32_t frame_bytes_max;             // longest response
    uint32_t decoded_bytes_max;           // memory for decoding a call's response; 0 = frame_bytes_max
    const struct dial_security *security; // NULL: plaintext
};

enum peer_line_state {
    PEER_LINE_CLOSED,
    PEER_LINE_PAUSED,
    PEER_LINE_DIALING,
    PEER_LINE_VERSIONS,
    PEER_LINE_READY
};

struct peer_line {
    struct peer_line_opts opts;    // as given
    enum peer_line_state state;    // the owner may read it
    struct peer_dial *dial;        // the connection attempt while DIALING
    struct node_conn *conn;        // while VERSIONS or READY
    struct peer_login *login;      // of that connection; NULL without SASL
    struct node_timer timer;       // limits the wait for a response, or ends the pause
    int32_t correlation;           // of the last request
    int16_t api, version;          // likewise
    peer_response_fn *on_response; // of the call in flight; NULL none
    struct {
        int16_t min, max;
    } versions[PEER_LINE_APIS_MAX]; // of the peer; max -1 = not served
};

void peer_line_init(struct peer_line *l, const struct peer_line_opts *opts);
// Closes the current connection, if any, and connects to `host` (copied). `ready` or `lost` follows.
void peer_line_dial(struct peer_line *l, const char *host, uint16_t port);
// The same for a name that may stand for several nodes; `address` and `exact` are those of struct node_dial.
void peer_line_dial_address(struct peer_line *l, const char *host, uint16_t port, uint8_t address,
                            bool exact);
// Closes the current connection, if any, and calls `dial` after the pause.
void peer_line_dial_after(struct peer_line *l, uint64_t pause_ms);
void peer_line_close(struct peer_line *l); // no callback follows; does nothing when CLOSED

// The calls below need a READY line.
// The highest version of `api` in [min, max] that the peer serves; -1 if there is none.
int16_t peer_line_version(const struct peer_line *l, int16_t api, int16_t min, int16_t max);
// Sends the request struct of `api`, which must fit `version`. The next frame must be its response, or the
// line is lost with ERR_MALFORMED.
void peer_line_call(struct peer_line *l, int16_t api, int16_t version, const void *request,
                    peer_response_fn *cb);
// For pipelined requests, and responses that outlive the callback.
// Sends `body` (emptied) at the end of the turn and returns the request's correlation id.
int32_t peer_line_send(struct peer_line *l, int16_t api, int16_t version, struct rope *body);
static inline int32_t peer_line_correlation_after(int32_t correlation)
{
    return correlation == INT32_MAX ? 1 : correlation + 1;
}
// The line is lost with ERR_TIMEOUT unless a response arrives within `ms`. Any response stops the timer.
void peer_line_expect(struct peer_line *l, uint32_t ms);

#endif
