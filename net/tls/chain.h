// SPDX-License-Identifier: Apache-2.0
// Finds the authorities that a certificate depends on, and the dates at which a chain starts and stops to
// work.
#ifndef KRAFT_NET_TLS_CHAIN_H
#define KRAFT_NET_TLS_CHAIN_H

#include "core/base/types.h"
#include "core/security/tls_provider.h"
#include "net/tls/openssl.h"

// A time in which no certificate becomes valid or expires: `from` and later, before `until`.
struct chain_period {
    time_ms from, until;
};
#define CHAIN_PERIOD_ALWAYS ((struct chain_period){INT64_MIN, INT64_MAX})

time_ms chain_start(const X509 *certificate);
time_ms chain_expiry(const X509 *certificate); // 0 for NULL
// Shortens `period`, which holds `now`, so that it holds no date of the certificate.
void chain_narrow_period(struct chain_period *period, const X509 *certificate, time_ms now);

void chain_name_authority(const X509 *authority, const char *store, struct tls_authority *out);
// Finds the authority that expires first on the most lasting path from `own` through `sent` and `trusted`,
// and calls the latter `trusted_name`. Returns whether the path ends in `trusted`.
bool chain_find_authority(X509 *own, STACK_OF(X509) * sent, X509_STORE *trusted, const char *trusted_name,
                          struct tls_authority *out);

#define CHAIN_KEY_STORE "the key store"
#define CHAIN_TRUST_STORE "the trust store"
#define CHAIN_SYSTEM_STORE "the system's trust store"

#endif
