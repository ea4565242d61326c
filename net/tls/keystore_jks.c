// SPDX-License-Identifier: Apache-2.0
// Reads Java's JKS format, which OpenSSL does not know.
//
// Integers are big-endian, text has a 2-byte length and a blob a 4-byte length. Passwords are hashed as
// UTF-16BE.
//
//   file         magic:4 version:4 count:4 entry... SHA1(password, INTEGRITY_SALT, all before):20
//   entry        1:4 alias:text date:8 key:blob count:4 certificate...
//              | 2:4 alias:text date:8 certificate
//   certificate  type:text (version 2 only) der:blob
//   key          an EncryptedPrivateKeyInfo around salt:20, PKCS#8 XOR stream, SHA1(password, PKCS#8):20
//
// Each 20 bytes of the stream are SHA1(password, the previous 20), starting from the salt.
#include "net/tls/keystore.h"

#include "core/base/mem.h"

#define INTEGRITY_SALT "Mighty Aphrodite"
#define DIGEST_BYTES ((size_t)20)
#define DATE_BYTES 8

enum { ENTRY_KEY = 1, ENTRY_TRUSTED = 2 };

struct reader {
    struct slice rest; // unread bytes
    uint32_t version;  // of the file
    bool damaged;      // once set, all reads return nothing
};

static struct slice take(struct reader *r, size_t len)
{
    r->damaged |= len > r->rest.len;
    struct slice head = slice_of(r->rest.data, r->damaged ? 0 : len);
    r->rest = slice_of(r->rest.data + head.len, r->rest.len - head.len);
    return head;
}

static uint32_t take_number(struct reader *r, size_t width)
{
    struct slice bytes = take(r, width);
    uint32_t number = 0;
    for (size_t i = 0; i < bytes.len; i++)
        number = number << 8 | bytes.data[i];
    return number;
}

static bool digest(const char *password, const char *salt, struct slice data, uint8_t out[DIGEST_BYTES])
{
    int len = 0; // includes a 2-byte terminator
    uint8_t *utf16 = OPENSSL_utf82uni(password, -1, NULL, &len);
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    bool ok = utf16 && hash && EVP_DigestInit(hash, EVP_sha1()) &&
              EVP_DigestUpdate(hash, utf16, (size_t)len - 2) && EVP_DigestUpdate(hash, salt, strlen(salt)) &&
              EVP_DigestUpdate(hash, data.data, data.len) && EVP_DigestFinal(hash, out, NULL);
    EVP_MD_CTX_free(hash);
    OPENSSL_clear_free(utf16, (size_t)len);
    return ok;
}

static bool has_digest(const char *password, const char *salt, struct slice data, const uint8_t *expected)
{
    uint8_t actual[DIGEST_BYTES];
    return digest(password, salt, data, actual) && CRYPTO_memcmp(actual, expected, DIGEST_BYTES) == 0;
}

static EVP_PKEY *unwrap_key(struct slice wrapped, const char *password)
{
    if (wrapped.len <= 2 * DIGEST_BYTES)
        return NULL;
    size_t len = wrapped.len - 2 * DIGEST_BYTES;
    uint8_t stream[DIGEST_BYTES], *plain = mem_dup(wrapped.data + DIGEST_BYTES, len);
    memcpy(stream, wrapped.data, DIGEST_BYTES);
    for (size_t i = 0; i < len; i++) {
        if (i % DIGEST_BYTES == 0 && !digest(password, "", slice_of(stream, DIGEST_BYTES), stream))
            break;
        plain[i] ^= stream[i % DIGEST_BYTES];
    }
    struct slice der = slice_of(plain, len);
    EVP_PKEY *key = has_digest(password, "", der, wrapped.data + DIGEST_BYTES + len)
                        ? d2i_AutoPrivateKey(NULL, &der.data, (long)len)
                        : NULL;
    OPENSSL_cleanse(plain, len);
    mem_free(plain);
    return key;
}

static EVP_PKEY *decrypt_key(struct slice der, const char *password)
{
    X509_SIG *info = d2i_X509_SIG(NULL, &der.data, (long)der.len);
    if (!info)
        return NULL;
    const ASN1_OCTET_STRING *wrapped;
    X509_SIG_get0(info, NULL, &wrapped);
    EVP_PKEY *key =
        unwrap_key(slice_of(ASN1_STRING_get0_data(wrapped), (size_t)ASN1_STRING_length(wrapped)), password);
    X509_SIG_free(info);
    return key;
}

// Adds the entry's certificates and returns its encrypted key, or null.
static struct slice read_entry(struct reader *r, struct keystore *out)
{
    uint32_t tag = take_number(r, 4);
    r->damaged |= tag != ENTRY_KEY && tag != ENTRY_TRUSTED;
    (void)take(r, take_number(r, 2) + DATE_BYTES);
    struct slice key = tag == ENTRY_KEY ? take(r, take_number(r, 4)) : SLICE_NULL;
    uint32_t count = tag == ENTRY_KEY ? take_number(r, 4) : 1;
    for (uint32_t i = 0; i < count && !r->damaged; i++) {
        if (r->version == 2)
            (void)take(r, take_number(r, 2));
        struct slice der = take(r, take_number(r, 4));
        r->damaged |= !keystore__add(out, d2i_X509(NULL, &der.data, (long)der.len), i == 0);
    }
    return key;
}

int keystore__parse_jks(const struct keystore_input *in, struct keystore *out, struct errmsg *msg)
{
    struct reader r = {.rest = in->bytes};
    struct slice first_key = SLICE_NULL;
    (void)take(&r, 4);
    r.version = take_number(&r, 4);
    r.damaged |= r.version != 1 && r.version != 2;
    for (uint32_t count = take_number(&r, 4); count > 0 && !r.damaged; count--) {
        struct slice key = read_entry(&r, out);
        if (slice_is_null(first_key))
            first_key = key;
    }
    if (r.damaged || r.rest.len < DIGEST_BYTES)
        return err_set(msg, ERR_INVALID, "it is a damaged or incomplete JKS file");
    if (in->password && !has_digest(in->password, INTEGRITY_SALT,
                                    slice_of(in->bytes.data, in->bytes.len - r.rest.len), r.rest.data))
        return err_set(msg, ERR_INVALID, KEYSTORE_WRONG_PASSWORD);
    if (!in->wants_key || slice_is_null(first_key))
        return 0;
    out->key = decrypt_key(first_key, in->key_password ? in->key_password : "");
    return out->key ? 0 : err_set(msg, ERR_INVALID, KEYSTORE_WRONG_KEY_PASSWORD);
}
