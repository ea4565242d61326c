// SPDX-License-Identifier: Apache-2.0
// An OpenSSL context made from the ssl.* keys: certificate, trusted authorities, protocols and ciphers.
#ifndef KRAFT_NET_TLS_CONTEXT_H
#define KRAFT_NET_TLS_CONTEXT_H

#include "net/tls/chain.h"
#include "net/tls/settings.h"
#include "net/tls/openssl.h"

struct tls_context; // immutable and counted; any thread may use it

// The stores of `s` must have been read. ERR_INVALID with the reason.
int tls_context_create(const struct tls_settings *s, struct tls_context **out, struct errmsg *msg);
struct tls_context *tls_context_ref(struct tls_context *c);
void tls_context_unref(struct tls_context *c); // NULL allowed

X509 *tls_context_certificate(const struct tls_context *c);        // borrowed; NULL without a key store
STACK_OF(X509) * tls_context_anchors(const struct tls_context *c); // the caller frees list and items
// Whether the key store has a renewed authority that has become valid since the context was made.
bool tls_context_is_outdated(const struct tls_context *c);
// Of the context's certificate. May read the system's authorities, which is slow.
void tls_context_find_authority(const struct tls_context *c, struct tls_authority *out);
// chain_narrow_period for each certificate of the stores.
void tls_context_narrow_period(const struct tls_context *c, struct chain_period *period, time_ms now);
// Sessions may outlive their context. NULL: out of memory, or `host` is not a valid name.
SSL *tls_context_accept(const struct tls_context *c);
SSL *tls_context_connect(const struct tls_context *c, const char *host); // `host` NULL: any name is accepted

// Why the last OpenSSL call of this thread failed, as constant text. `session` may be NULL.
const char *tls_failure(const SSL *session);

#endif
