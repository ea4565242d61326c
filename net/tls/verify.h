// SPDX-License-Identifier: Apache-2.0
// Verifies a peer's certificate by Java's rules where OpenSSL's would refuse it.
#ifndef KRAFT_NET_TLS_VERIFY_H
#define KRAFT_NET_TLS_VERIFY_H

#include <stdbool.h>

#include "net/tls/openssl.h"

// For a context with a trust store of the operator's own. The system's authorities keep OpenSSL's rules.
void verify_like_java(SSL_CTX *ssl);
bool verify_is_in_trust_store(X509_STORE_CTX *check, const X509 *certificate);

#endif
