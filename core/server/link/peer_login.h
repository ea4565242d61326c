// SPDX-License-Identifier: Apache-2.0
// This node's SASL login on a connection to another node, and its renewal before the session ends.
//
// A login begins when a request is sent and one is due. That request and later ones wait until it has
// succeeded, while responses to earlier ones still arrive. An idle connection need not renew: servers close
// an expired session only at its next ordinary request. With Kerberos, a login first waits for its ticket.
#ifndef KRAFT_SERVER_PEER_LOGIN_H
#define KRAFT_SERVER_PEER_LOGIN_H

#include "core/base/logline.h"
#include "core/base/node.h"
#include "core/security/sasl_client.h"

// What dial_security.login points to.
struct peer_identity {
    struct sasl_credentials credentials; // for one listener
    struct log_sink *log;                // may be NULL
    struct log_limit failures;           // of log lines
};

struct peer_login *peer_login_create(struct peer_identity *identity, struct node_conn *conn, const char *host,
                                     const char *client_id); // copies the host
void peer_login_free(struct peer_login *p);                  // NULL is allowed
// Sends the bytes, after a login if one is due, and empties the rope.
void peer_login_send(struct peer_login *p, struct rope *bytes);
// Takes a response with SASL_CORRELATION. ERR_LOGIN and ERR_MALFORMED are logged; close the connection then.
int peer_login_receive(struct peer_login *p, struct slice frame);

// For dial_security.dial: logs in once, and then sends the magic number.
void peer_login_dial(struct node_loop *loop, const struct node_dial *d);

#endif
