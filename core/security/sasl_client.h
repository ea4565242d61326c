// SPDX-License-Identifier: Apache-2.0
// The client's side of a SASL login, from frame to frame. Nodes and tools supply the connection.
#ifndef KRAFT_SECURITY_SASL_CLIENT_H
#define KRAFT_SECURITY_SASL_CLIENT_H

#include "core/security/kerberos_tickets.h"
#include "core/security/oauth_source.h"
#include "core/security/scram_exchange.h"

#define SASL_CORRELATION 0 // of every request of a login

// Shared by all connections to one listener; any thread.
struct sasl_credentials {
    enum sasl_mechanism mechanism;       // how to log in
    const struct jaas_entry *jaas;       // its options
    const char *user, *password;         // of PLAIN and SCRAM
    bool delegated;                      // they are those of a delegation token
    struct kerberos_tickets *tickets;    // of GSSAPI, refreshed by the owner; else NULL
    struct oauth_source *tokens;         // of OAUTHBEARER, refreshed by the owner; else NULL
    struct mutex lock;                   // guards the rest, which spares each SCRAM login the key derivation
    struct strbuf salt;                  // of `salted`
    int32_t iterations;                  // of `salted`; 0 before the first login
    uint8_t salted[SCRAM_KEY_BYTES_MAX]; // the salted password
};

// Reads the credentials for the mechanism that `key` names. ERR_INVALID. Call the second in either case.
int sasl_credentials_init(struct sasl_credentials *c, struct sasl_config config, const char *key,
                          struct errmsg *msg);
void sasl_credentials_fini(struct sasl_credentials *c);

// The caller sets the first four fields, zeroes the rest, and ends with sasl_client_fini.
struct sasl_client {
    struct sasl_credentials *credentials; // outlive the login
    const char *client_id;                // for request headers
    const char *host;                     // of the server, as it was dialed
    uint8_t random[SASL_NONCE_BYTES];     // fresh for each login
    struct arena arena;                   // holds the rest
    unsigned responses;                   // received so far
    struct scram_exchange scram;          // of SCRAM
    struct kerberos_exchange kerberos;    // of GSSAPI
    struct slice request;                 // the frame to send, without its length; null when logged in
    int64_t renew_ms;                     // when logged in: log in again after this time; 0: never
};

void sasl_client_begin(struct sasl_client *c);
void sasl_client_fini(struct sasl_client *c); // it can begin again afterwards
// Takes the response to `request`. ERR_LOGIN, ERR_MALFORMED.
int sasl_client_step(struct sasl_client *c, struct slice frame, time_ms now, struct errmsg *msg);

#endif
