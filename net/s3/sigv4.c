// SPDX-License-Identifier: Apache-2.0
// The canonical request, the text to sign and the chain of keys of Signature Version 4.
#include "net/s3/sigv4.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "core/base/hex.h"

#define ALGORITHM "AWS4-HMAC-SHA256"
#define DIGEST_BYTES 32
#define DATE_BYTES 8 // at the start of the time

static bool hash_request(const struct sigv4_request *r, const char *signed_names, char out[SIGV4_HASH_BYTES])
{
    struct strbuf text = {0};
    strbuf_printf(&text, "%s\n%s\n%s\n", r->method, r->path, r->query);
    for (unsigned i = 0; i < r->headers_count; i++)
        strbuf_printf(&text, "%s:%s\n", r->headers[i].name, r->headers[i].value);
    strbuf_printf(&text, "\n%s\n%s", signed_names, r->payload_hash);
    uint8_t digest[DIGEST_BYTES] = {0};
    bool ok = EVP_Digest(text.data, text.len, digest, NULL, EVP_sha256(), NULL) == 1;
    strbuf_fini(&text);
    (void)hex_encode(slice_of(digest, sizeof digest), out);
    return ok;
}

// Each part is signed with the result for the part before it, and the first with the secret.
static bool sign_text(const struct sigv4_request *r, struct slice text, char out[SIGV4_HASH_BYTES])
{
    const struct slice parts[] = {slice_of(r->time, DATE_BYTES), slice_str(r->region), SLICE_LIT("s3"),
                                  SLICE_LIT("aws4_request"), text};
    struct strbuf key = {0};
    strbuf_printf(&key, "AWS4%s", r->secret_key);
    uint8_t digest[DIGEST_BYTES] = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < sizeof parts / sizeof *parts; i++) {
        ok = HMAC(EVP_sha256(), key.data, (int)key.len, parts[i].data, parts[i].len, digest, NULL) != NULL;
        OPENSSL_cleanse(key.data, key.len);
        strbuf_clear(&key);
        strbuf_add(&key, digest, sizeof digest);
    }
    strbuf_fini(&key);
    (void)hex_encode(slice_of(digest, sizeof digest), out);
    return ok;
}

bool sigv4_sign(const struct sigv4_request *r, struct strbuf *out)
{
    struct strbuf names = {0}, scope = {0}, text = {0};
    for (unsigned i = 0; i < r->headers_count; i++)
        strbuf_printf(&names, "%s%s", i > 0 ? ";" : "", r->headers[i].name);
    strbuf_printf(&scope, "%.*s/%s/s3/aws4_request", DATE_BYTES, r->time, r->region);
    char hash[SIGV4_HASH_BYTES], signature[SIGV4_HASH_BYTES];
    bool ok = hash_request(r, strbuf_text(&names), hash);
    strbuf_printf(&text, ALGORITHM "\n%s\n%s\n%s", r->time, scope.data, hash);
    ok = sign_text(r, strbuf_slice(&text), signature) && ok;
    strbuf_printf(out, ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s", r->access_key,
                  scope.data, strbuf_text(&names), signature);
    strbuf_fini(&names);
    strbuf_fini(&scope);
    strbuf_fini(&text);
    return ok;
}
