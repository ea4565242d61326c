// SPDX-License-Identifier: Apache-2.0
// SCRAM keys by OpenSSL's digests. Does not include core/base/err.h: OpenSSL has an ERR_STATE of its own.
#include "core/security/scram.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <strings.h>

static const char *const names[] = {"", "SCRAM-SHA-256", "SCRAM-SHA-512"};

bool scram_mechanism_parse(struct slice name, enum scram_mechanism *out)
{
    for (int i = SCRAM_SHA_256; i <= SCRAM_SHA_512; i++) {
        if (name.len == strlen(names[i]) && strncasecmp((const char *)name.data, names[i], name.len) == 0) {
            *out = (enum scram_mechanism)i;
            return true;
        }
    }
    return false;
}

const char *scram_mechanism_name(enum scram_mechanism m)
{
    return names[m];
}

size_t scram_key_bytes(enum scram_mechanism m)
{
    return m == SCRAM_SHA_256 ? 32 : 64;
}

static const EVP_MD *digest(enum scram_mechanism m)
{
    return m == SCRAM_SHA_256 ? EVP_sha256() : EVP_sha512();
}

bool scram_salt_password(enum scram_mechanism m, struct slice password, struct slice salt, int iterations,
                         uint8_t out[SCRAM_KEY_BYTES_MAX])
{
    if (password.len > INT32_MAX || salt.len > INT32_MAX) {
        return false;
    }
    return PKCS5_PBKDF2_HMAC((const char *)password.data, (int)password.len, salt.data, (int)salt.len,
                             iterations, digest(m), (int)scram_key_bytes(m), out) == 1;
}

bool scram_hash(enum scram_mechanism m, struct slice data, uint8_t *out)
{
    return EVP_Digest(data.data, data.len, out, NULL, digest(m), NULL) == 1;
}

bool scram_hmac_with(enum scram_mechanism m, struct slice key, struct slice data, uint8_t *out)
{
    return HMAC(digest(m), key.data, (int)key.len, data.data, data.len, out, NULL) != NULL;
}

bool scram_hmac(enum scram_mechanism m, const uint8_t *key, struct slice data, uint8_t *out)
{
    return scram_hmac_with(m, slice_of(key, scram_key_bytes(m)), data, out);
}

bool scram_equal(struct slice a, struct slice b)
{
    return a.len == b.len && CRYPTO_memcmp(a.data, b.data, a.len) == 0;
}

bool scram_derive_keys(enum scram_mechanism m, const uint8_t *salted_password, struct scram_keys *out)
{
    uint8_t client_key[SCRAM_KEY_BYTES_MAX];
    out->len = scram_key_bytes(m);
    return scram_hmac(m, salted_password, SLICE_LIT("Client Key"), client_key) &&
           scram_hash(m, slice_of(client_key, out->len), out->stored_key) &&
           scram_hmac(m, salted_password, SLICE_LIT("Server Key"), out->server_key);
}
