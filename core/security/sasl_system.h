// SPDX-License-Identifier: Apache-2.0
// What SASL needs from the operating system and from libraries that are loaded on demand. net/ implements it.
#ifndef KRAFT_SECURITY_SASL_SYSTEM_H
#define KRAFT_SECURITY_SASL_SYSTEM_H

#include <stdatomic.h>

#include "core/base/err.h"
#include "core/base/strbuf.h"

#define SASL_DOCUMENT_BYTES_MAX (4u << 20) // of a key set, a token response or a JAAS file

// The certificates that are trusted for a provider. Without a location or text, those of the system are.
struct sasl_trust {
    const char *location, *password; // of a PEM, PKCS12 or JKS file
    const char *text;                // inline PEM
};

struct sasl_fetch {
    const char *url;             // file:, http: or https:
    const char *form;            // body of a POST; NULL for a GET
    const char *user, *password; // for basic authentication; may be NULL
    struct sasl_trust trust;     // read for each https: request
    int64_t connect_ms, read_ms; // time limits
    const atomic_bool *canceled; // ends the transfer once it is true; may be NULL
};

// Any thread. ERR_UNSUPPORTED means that a library is not installed.
struct sasl_system {
    // Appends a document to `out`, or the body of an HTTP error; blocks.
    int (*fetch)(const struct sasl_fetch *request, struct strbuf *out, struct errmsg *msg);
    // Whether a trust store can be read. ERR_INVALID.
    int (*check_trust)(const struct sasl_trust *trust, struct errmsg *msg);
    // A system property as the JVM would have it, for a JAAS file. Null if it is not set.
    struct slice (*property)(struct slice name);
    // Whether a JSON Web Key can be used. ERR_INVALID.
    int (*check_key)(struct slice key, struct errmsg *msg);
    // Whether a key that passed check_key has signed the token.
    bool (*verify)(struct slice key, struct slice token);
    const struct kerberos_system *kerberos; // see kerberos_system.h
};

#endif
