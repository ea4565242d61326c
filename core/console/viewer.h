// SPDX-License-Identifier: Apache-2.0
// The person behind a console request, for the routes that obey ACLs.
//
// These routes need the header Kraft-Viewer. A page of another site cannot make a browser send it, so it can
// neither use a viewer's rights nor time a search.
//
//   anonymous     where no listener of the cluster authenticates clients: the viewer is User:ANONYMOUS
//   Session ID    after a login
//   Basic BASE64  to log in with USER:PASSWORD, by SCRAM or PLAIN
//   Bearer TOKEN  to log in by OAUTHBEARER
#ifndef KRAFT_CONSOLE_VIEWER_H
#define KRAFT_CONSOLE_VIEWER_H

#include "core/base/base64.h"
#include "core/monitor/monitor_priv.h"
#include "core/security/context.h"
#include "core/security/sasl_server.h"

#define VIEWER_SESSIONS_MAX 128
#define VIEWER_ID_BYTES 24
#define VIEWER_ALLOWANCE_SLOTS 2048 // those that hash alike share an allowance of login attempts

enum { VIEWER_OF_USER, VIEWER_OF_ADDRESS, VIEWER_ALLOWANCES };
#define VIEWER_AUDIT_SLOTS 128

struct viewer_session {
    char id[BASE64_ENCODED_BYTES(VIEWER_ID_BYTES)];
    struct slice user; // owned; null: the slot is free
    enum sasl_mechanism mechanism;
    uint8_t stored_key[SCRAM_KEY_BYTES_MAX]; // of SCRAM: the session ends when the user has another
    mono_us used, end;
};

// Allocated for the first viewer.
struct viewers {
    struct viewer_session sessions[VIEWER_SESSIONS_MAX];
    mono_us attempts_paid[VIEWER_ALLOWANCES][VIEWER_ALLOWANCE_SLOTS]; // when each is whole again
    uint64_t seed;                                                    // of the keys in `audited`
    unsigned logins;                                                  // in progress
    struct log_limit failures;                                        // of log lines
    struct log_limit refusals; // of the audit lines about actions that were refused
    struct {
        uint64_t key; // of the viewer, the address and the resource
        mono_us time;
    } audited[VIEWER_AUDIT_SLOTS];
};

// These return false after they have refused and answered the call. `ctx` borrows from the call, the session
// and the monitor's image.
bool viewer_identify(struct monitor *m, struct http_call *call, struct request_context *ctx);
bool viewer_may_read(struct monitor *m, struct http_call *call, struct slice topic);
bool viewer_may_describe(struct monitor *m, struct http_call *call,
                         bool configs); // the cluster, or its configs
route_handler viewer_describe, viewer_log_in, viewer_log_out;
void viewers_free(struct viewers *v); // NULL is allowed

// Shared by viewer.c, viewer_login.c and viewer_session.c.
struct viewers *viewers_of(struct monitor *m);
struct viewer_session *viewer_session_of(struct monitor *m,
                                         const struct http_call *call); // NULL: none or over
// For authorization and audit lines. Without a session, the principal is User:ANONYMOUS.
struct request_context viewer_context(const struct monitor *m, const struct http_call *call,
                                      const struct viewer_session *s);
// The policy of the listener with this index if viewers log in by it, else NULL.
const struct sasl_policy *viewer_policy(const struct monitor *m, uint32_t listener);
bool viewer_may_log_in(struct monitor *m, struct http_call *call); // false: refused and answered
// Starts a session for the user of an accepted exchange, and answers with its id. `image` held the
// credential.
void viewer_begin_session(struct monitor *m, struct http_call *call, const struct sasl_server *login,
                          const struct image *image);

#endif
