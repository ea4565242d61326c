// SPDX-License-Identifier: Apache-2.0
// OpenSSL's headers. Include them only through this file: they declare a type with the name of our error code
// ERR_STATE.
#ifndef KRAFT_NET_TLS_OPENSSL_H
#define KRAFT_NET_TLS_OPENSSL_H

#define ERR_STATE OPENSSL_ERR_STATE
#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#undef ERR_STATE

#endif
