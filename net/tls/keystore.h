// SPDX-License-Identifier: Apache-2.0
// Key stores and trust stores in PEM, PKCS12 and JKS format.
#ifndef KRAFT_NET_TLS_KEYSTORE_H
#define KRAFT_NET_TLS_KEYSTORE_H

#include "core/base/err.h"
#include "core/base/strbuf.h"
#include "net/tls/openssl.h"

struct keystore_input {
    struct slice bytes;       // their start decides the format
    const char *password;     // of the store; NULL skips its integrity check
    const char *key_password; // of the private key; may be NULL
    bool wants_key;           // false for a trust store, whose keys stay encrypted
};

struct keystore {
    EVP_PKEY *key;                 // the first private key, if it was wanted
    bool has_key;                  // PKCS12 only: there is one, wanted or not
    STACK_OF(X509) * certificates; // all of them
    STACK_OF(X509) * anchors;      // borrowed: all but those that only complete a key's chain
};

// ERR_INVALID with the reason, also if a wanted key or all certificates are missing. Call keystore_fini in
// any case.
int keystore_parse(const struct keystore_input *in, struct keystore *out, struct errmsg *msg);
void keystore_fini(struct keystore *store);
bool keystore_write_anchors(const struct keystore *store, struct strbuf *pem); // false if there are none
bool keystore_write_identity(const struct keystore *store,
                             struct strbuf *pem); // the key's certificate, the others, the key

// ---- shared by the formats
#define KEYSTORE_WRONG_PASSWORD "the store's password is wrong, or the file is damaged"
#define KEYSTORE_WRONG_KEY_PASSWORD "the private key cannot be decrypted: check ssl.key.password"
bool keystore__add(struct keystore *store, X509 *certificate, bool anchor); // takes it; false if it is NULL
int keystore__parse_jks(const struct keystore_input *in, struct keystore *out, struct errmsg *msg);

#endif
