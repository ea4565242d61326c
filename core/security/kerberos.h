// SPDX-License-Identifier: Apache-2.0
// SASL GSSAPI (RFC 4752) without a security layer: its settings, and the messages of both sides.
//
//   client: a ticket and an authenticator
//   server: proof of its identity         only if the client asks for it, as Kraft and librdkafka do
//   client: an empty message              the same
//   server: signed 01 00 00 00            "no security layer"
//   client: signed 01 xx xx xx [authzid]
#ifndef KRAFT_SECURITY_KERBEROS_H
#define KRAFT_SECURITY_KERBEROS_H

#include "core/security/kerberos_system.h"
#include "core/security/sasl_config.h"

// Reads and checks the selected JAAS entry. ERR_INVALID, ERR_UNSUPPORTED.
int kerberos_login_read(const struct sasl_config *c, struct kerberos_login *out, struct errmsg *msg);

// What a listener accepts. Constant; any thread.
struct kerberos_acceptor {
    const struct kerberos_system *system;
    struct kerberos_login login; // its principal and keytab
    const char *rules;           // sasl.kerberos.principal.to.local.rules
    struct slice own_user;       // what they make of that principal; null: nothing
};
int kerberos_acceptor_init(struct kerberos_acceptor *a, const struct sasl_config *c, struct errmsg *msg);

// One login, on either side. Zero it first.
struct kerberos_exchange {
    const struct kerberos_system *system; // set by the first step
    struct kerberos_context *context;     // the same
    enum { KERBEROS_NEW, KERBEROS_PROVING, KERBEROS_NEGOTIATING, KERBEROS_DONE } stage;
    const char *principal; // on the server: the client's
    struct slice user;     // on the server: its local name
};
void kerberos_exchange_fini(struct kerberos_exchange *x);

// Both take the peer's message and make the next one. ERR_LOGIN.
// The first step blocks on the keytab, and may also return ERR_AGAIN: let the client try again.
int kerberos_server_step(struct kerberos_exchange *x, const struct kerberos_acceptor *a, struct slice message,
                         struct arena *arena, struct slice *reply, struct errmsg *msg);
// The first step takes a ticket as its message.
int kerberos_client_step(struct kerberos_exchange *x, const struct kerberos_system *system,
                         struct slice message, struct arena *arena, struct slice *reply, struct errmsg *msg);

#endif
