// SPDX-License-Identifier: Apache-2.0
// The server's side of the SASL mechanisms: what a listener accepts, and the steps of one login.
#ifndef KRAFT_SECURITY_SASL_SERVER_H
#define KRAFT_SECURITY_SASL_SERVER_H

#include "core/security/kerberos.h"
#include "core/security/oauth_validator.h"
#include "core/security/scram_exchange.h"

struct image;

// Constant after sasl_policy_init; any thread.
struct sasl_policy {
    bool enabled[SASL_MECHANISMS];       // sasl.enabled.mechanisms
    int64_t session_ms[SASL_MECHANISMS]; // connections.max.reauth.ms; 0 or less: unlimited
    struct plain_user *users;            // of PLAIN
    struct oauth_validator oauth;        // of OAUTHBEARER
    struct kerberos_acceptor kerberos;   // of GSSAPI
    struct slice token_secret;           // delegation.token.secret.key; empty: no tokens
};

// Reads a listener's settings into the config's arena. ERR_INVALID. Call sasl_policy_fini in either case.
int sasl_policy_init(struct sasl_policy *p, const struct sasl_config *listener, struct errmsg *msg);
void sasl_policy_fini(struct sasl_policy *p);

// The caller sets the first three fields, zeroes the rest, and ends with sasl_server_fini.
struct sasl_server {
    const struct sasl_policy *policy;  // of the listener
    enum sasl_mechanism mechanism;     // an enabled one
    uint8_t random[SASL_NONCE_BYTES];  // fresh for each login
    struct arena arena;                // holds the rest
    bool may_block;                    // the caller is not on an event loop
    bool challenged;                   // the first message was answered
    struct scram_exchange scram;       // of SCRAM
    struct kerberos_exchange kerberos; // of GSSAPI
    time_ms started;                   // when its challenge was made
    struct slice reply;                // the message for the client; after a refusal, the error text
    const char *refusal;               // the reason, for the log only
    struct slice user;                 // set only if the user exists, since a wrong name may be a password
    time_ms expires;                   // of the credential; 0: never
};

void sasl_server_fini(struct sasl_server *s);

enum sasl_step {
    SASL_CONTINUE,
    SASL_ACCEPTED,
    SASL_REFUSED,
    SASL_DROPPED, // close without an error, so that the client tries again
    SASL_BLOCKS,  // pass the same message again, with `may_block`
};

// Takes the client's next message. `image` holds the SCRAM credentials and tokens, and may be NULL.
enum sasl_step sasl_server_step(struct sasl_server *s, struct slice message, const struct image *image,
                                time_ms now);

#endif
