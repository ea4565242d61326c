// SPDX-License-Identifier: Apache-2.0
// The ssl.* keys of one listener or client, and the contents of the stores that they name.
#ifndef KRAFT_NET_TLS_SETTINGS_H
#define KRAFT_NET_TLS_SETTINGS_H

#include "core/config/endpoint.h"
#include "core/config/values.h"

enum tls_client_auth { TLS_AUTH_NONE, TLS_AUTH_REQUESTED, TLS_AUTH_REQUIRED };

// Where the keys come from and what they are used for.
struct tls_use {
    const struct config_values *values; // a node's or a client's properties
    const char *listener;               // whose prefix applies; NULL for a client
    enum security_protocol protocol;    // SSL or SASL_SSL
    bool accepts, dials;                // which ends of connections
};

struct tls_store {
    const char *location; // of a file
    const char *text;     // or inline PEM; both NULL: there is no such store
    const char *password; // may be NULL
    struct slice bytes;   // set by tls_settings_read_stores; null without a store
};

// Strings are trimmed copies; NULL stands for an empty value.
struct tls_settings {
    struct arena arena;                       // holds strings and bytes
    struct tls_use use;                       // as given
    struct tls_store keys, trust;             // ssl.keystore.*, ssl.truststore.*
    const char *key_password;                 // ssl.key.password, else the key store's
    const char *protocols;                    // ssl.enabled.protocols
    const char *client_protocol;              // ssl.protocol
    const char *ciphers;                      // ssl.cipher.suites
    const char *mapping_rules;                // ssl.principal.mapping.rules
    const char *engine_class;                 // ssl.engine.factory.class
    enum tls_client_auth client_auth;         // ssl.client.auth
    bool check_host;                          // ssl.endpoint.identification.algorithm
    bool allow_dn_changes, allow_san_changes; // ssl.allow.*.changes
};

static inline bool tls_is_used(enum security_protocol p)
{
    return p == SECURITY_SSL || p == SECURITY_SASL_SSL;
}

// `dynamic` (may be NULL) overrides the keys of the stores.
void tls_settings_init(struct tls_settings *s, const struct tls_use *use,
                       const struct config_values *dynamic);
void tls_settings_fini(struct tls_settings *s);
// Whether a client would get in, or get a name, by a certificate whose authority nobody has chosen.
bool tls_settings_lack_trust_store(const struct tls_settings *s);
int tls_settings_read_stores(struct tls_settings *s, struct errmsg *msg); // ERR_INVALID
// A hash of the stores' keys and, once they are read, of their contents.
uint64_t tls_settings_fingerprint(const struct tls_settings *s);

#endif
