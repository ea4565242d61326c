// SPDX-License-Identifier: Apache-2.0
// The SASL login of an accepted connection: the order of its frames, and the session that follows (KIP-368).
//
//   NEW --ApiVersions--> GREETED          NEW, GREETED --SaslHandshake--> EXCHANGE --accepted--> SESSION
//   NEW, GREETED --a bare Kerberos ticket--> EXCHANGE
//   SESSION --SaslHandshake, if the session has a lifetime--> EXCHANGE
//   any refusal --> FAILED: the response and the close wait for the failure delay
//
// Only in SESSION does a request reach a handler other than those of ApiVersions and SASL. The principal is
// set once and never changes. Everything runs on the connection's loop, except a step that would block it.
// A connection that logged in with SCRAM is closed soon after its credential was deleted, or its delegation
// token has ended. A new password closes none.
#ifndef KRAFT_SERVER_LOGIN_H
#define KRAFT_SERVER_LOGIN_H

#include "core/security/sasl_server.h"
#include "core/server/request/request.h"

// What the connections of one SASL listener share.
struct login_listener {
    struct sasl_policy policy;  // mechanisms and users
    uint32_t failure_delay_ms;  // connection.failed.authentication.delay.ms
    uint32_t timeout_ms;        // kraft.sasl.login.timeout.ms
    uint32_t login_frame_bytes; // sasl.server.max.receive.size
    uint32_t frame_bytes;       // the limit after a login
    bool between_brokers;       // it is the inter-broker listener
    struct image *stored;       // a starting controller's credentials (quorum_stored_credentials); else NULL
    struct node_pool *pool;     // for steps that block
    atomic_uint jobs;           // of this listener on that pool
    struct log_limit failures;  // of log lines
};

// For request.c.
void login_open(struct request_conn *c);
void login_close(struct request_conn *c);
bool login_is_valid(const struct request_conn *c);   // logged in, and the session is not over
bool login_has_failed(const struct request_conn *c); // its output is being held back
bool login_is_pending(const struct request_conn *c); // the first one; false without SASL
void login_hold(struct request_conn *c, bool held);  // stops or continues the time limit of that one
// Sees each frame before its header is read, and may replace it. ERR_LOGIN: close the connection.
int login_screen(struct request *rq);
// If the request interrupts the exchange, finishes it, fails the login and returns true.
bool login_refuse_interruption(struct request *rq);

// For the handlers, on any listener.
void login_note_versions(struct request *rq); // ApiVersions has succeeded
// Whether the connection logged in with a SCRAM credential that has been deleted since.
bool login_user_is_gone(const struct request *rq);
void login_handshake(struct request *rq);
void login_authenticate(struct request *rq);

#endif
