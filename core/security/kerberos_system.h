// SPDX-License-Identifier: Apache-2.0
// What SASL GSSAPI needs from a Kerberos library. net/ implements it.
#ifndef KRAFT_SECURITY_KERBEROS_SYSTEM_H
#define KRAFT_SECURITY_KERBEROS_SYSTEM_H

#include "core/base/arena.h"
#include "core/base/err.h"
#include "core/base/types.h"

// A Krb5LoginModule entry.
struct kerberos_login {
    const char *principal; // NULL: whoever owns the ticket cache; never with use_keytab
    bool use_keytab;       // tried first
    bool use_cache;        // one that kinit fills
    const char *keytab;    // a path; NULL: the system's
    const char *cache;     // NULL: the user's
    const char *service;   // first component of the servers' principals
    const char *server;    // the one server to log in to, whatever its host is called; may be NULL
};

struct kerberos_context; // of one login, on either side

// Any thread. Results go into the arena. Only `fetch_ticket` asks the KDC.
struct kerberos_system {
    // Loads the library, which the other functions need, and looks for the principal in the keytab.
    // ERR_UNSUPPORTED, ERR_INVALID.
    int (*check)(const struct kerberos_login *login, struct errmsg *msg);
    // Applies sasl.kerberos.principal.to.local.rules. ERR_INVALID: they are malformed. ERR_LOGIN: no user.
    int (*map)(const char *rules, const char *principal, struct arena *arena, struct slice *user,
               struct errmsg *msg);
    // Gets a ticket for the service on a host; blocks. ERR_LOGIN.
    int (*fetch_ticket)(const struct kerberos_login *login, const char *host, struct arena *arena,
                        struct slice *ticket, time_ms *expires, struct errmsg *msg);
    // The client's first step takes a ticket and sets *context; the second takes the server's reply.
    // ERR_LOGIN.
    int (*initiate)(struct kerberos_context **context, struct slice in, struct arena *arena,
                    struct slice *out, struct errmsg *msg);
    // Checks a client's first message against the keytab as it is now; blocks on that file.
    // ERR_LOGIN. ERR_AGAIN: the client's next attempt may succeed.
    int (*accept)(const struct kerberos_login *login, struct kerberos_context **context, struct slice in,
                  struct arena *arena, struct slice *out, const char **client, struct errmsg *msg);
    // Sign a message, and verify one. The result is null after a failure.
    struct slice (*wrap)(struct kerberos_context *context, struct slice in, struct arena *arena);
    struct slice (*unwrap)(struct kerberos_context *context, struct slice in, struct arena *arena);
    void (*release)(struct kerberos_context *context);
};

#endif
