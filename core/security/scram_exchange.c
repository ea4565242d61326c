// SPDX-License-Identifier: Apache-2.0
// Parses, writes and verifies SCRAM messages. The grammar is the one that Kafka accepts.
#include "core/security/scram_exchange.h"

#include <strings.h>

#include "core/base/base64.h"
#include "core/config/check.h"
#include "core/security/scan.h"

static bool is_in_value(uint8_t c)
{
    return c > 0 && c < 0x80 && c != ',';
}

static bool is_in_nonce(uint8_t c)
{
    return c > ' ' && c < 0x7f && c != ',';
}

static bool scan_name(struct slice *text, struct arena *arena, struct slice *out)
{
    struct slice escaped = scan_while(text, is_in_value);
    uint8_t *name = arena_alloc(arena, escaped.len + 1);
    size_t len = 0;
    while (escaped.len > 0) {
        if (scan_prefix(&escaped, "=2C"))
            name[len++] = ',';
        else if (scan_prefix(&escaped, "=3D"))
            name[len++] = '=';
        else if (escaped.data[0] == '=')
            return false;
        else
            name[len++] = scan_bytes(&escaped, 1).data[0];
    }
    *out = slice_of(name, len);
    return len > 0;
}

static bool scan_nonce(struct slice *text, const char *prefix, struct slice *out)
{
    *out = scan_prefix(text, prefix) ? scan_while(text, is_in_nonce) : SLICE_NULL;
    return out->len > 0;
}

static bool scan_base64(struct slice *text, const char *prefix, struct arena *arena, struct slice *out)
{
    if (!scan_prefix(text, prefix))
        return false;
    struct slice encoded = scan_until(text, ',');
    uint8_t *bytes = arena_alloc(arena, BASE64_DECODED_BYTES(encoded.len) + 1);
    out->data = bytes;
    return encoded.len % 4 == 0 && base64_decode(BASE64_STANDARD, encoded, bytes, &out->len);
}

static bool scan_extension(struct slice *text, struct slice *key, struct slice *value)
{
    *key = scan_prefix(text, ",") ? scan_while(text, scan_is_letter) : SLICE_NULL;
    *value = scan_prefix(text, "=") ? scan_while(text, is_in_value) : SLICE_NULL;
    return key->len > 0 && value->len > 0;
}

static const char *encode(struct arena *arena, struct slice bytes)
{
    char *text = arena_alloc(arena, BASE64_ENCODED_BYTES(bytes.len));
    (void)base64_encode(BASE64_STANDARD, bytes, text);
    return text;
}

static void add_to_transcript(struct scram_exchange *x, struct slice message)
{
    x->transcript = slice_str(
        arena_printf(x->arena, SLICE_FMT "," SLICE_FMT, SLICE_ARG(x->transcript), SLICE_ARG(message)));
}

// XORs the ClientSignature into `key`, which turns the ClientKey into the proof and back.
static bool mask_client_key(const struct scram_exchange *x, uint8_t *key)
{
    uint8_t signature[SCRAM_KEY_BYTES_MAX];
    if (!scram_hmac(x->mechanism, x->keys.stored_key, x->transcript, signature))
        return false;
    for (size_t i = 0; i < x->keys.len; i++)
        key[i] ^= signature[i];
    return true;
}

static bool write_server_final(struct scram_exchange *x, struct slice *out)
{
    uint8_t signature[SCRAM_KEY_BYTES_MAX];
    if (!scram_hmac(x->mechanism, x->keys.server_key, x->transcript, signature))
        return false;
    *out = slice_str(arena_printf(x->arena, "v=%s", encode(x->arena, slice_of(signature, x->keys.len))));
    return true;
}

bool scram_scan_gs2_header(struct slice *text, struct arena *arena, struct slice *authzid)
{
    *authzid = SLICE_LIT("");
    return scan_prefix(text, "n,") && (!scan_prefix(text, "a=") || scan_name(text, arena, authzid)) &&
           scan_prefix(text, ",");
}

bool scram_read_client_first(struct scram_exchange *x, struct slice message)
{
    struct slice rest = arena_dup_slice(x->arena, message), key, value;
    if (!scram_scan_gs2_header(&rest, x->arena, &x->authzid))
        return false;
    if (scan_prefix(&rest, "m=") && (scan_while(&rest, is_in_value).len == 0 || !scan_prefix(&rest, ",")))
        return false;
    x->transcript = rest;
    if (!scan_prefix(&rest, "n=") || !scan_name(&rest, x->arena, &x->user) ||
        !scan_nonce(&rest, ",r=", &x->nonce))
        return false;
    while (rest.len > 0) {
        if (!scan_extension(&rest, &key, &value))
            return false;
        if (slice_equal_str(key, "tokenauth"))
            x->token = value.len == 4 && strncasecmp((const char *)value.data, "true", 4) == 0;
    }
    return true;
}

struct slice scram_write_server_first(struct scram_exchange *x, struct slice nonce)
{
    const char *both = arena_printf(x->arena, SLICE_FMT SLICE_FMT, SLICE_ARG(x->nonce), SLICE_ARG(nonce));
    struct slice message =
        slice_str(arena_printf(x->arena, "r=%s,s=%s,i=%d", both, encode(x->arena, x->salt), x->iterations));
    x->nonce = slice_str(both);
    add_to_transcript(x, message);
    return message;
}

bool scram_parse_client_final(struct slice message, struct arena *arena, struct scram_client_final *out)
{
    struct slice rest = message, binding, key, value;
    if (!scan_base64(&rest, "c=", arena, &binding) || !scan_nonce(&rest, ",r=", &out->nonce))
        return false;
    while (rest.len > 1 && memchr(rest.data + 1, ',', rest.len - 1)) // the proof comes last
        if (!scan_extension(&rest, &key, &value))
            return false;
    out->without_proof = slice_of(message.data, message.len - rest.len);
    return scan_base64(&rest, ",p=", arena, &out->proof);
}

bool scram_verify_client_final(struct scram_exchange *x, struct slice message, struct slice *server_final)
{
    struct scram_client_final final = {0};
    if (!scram_parse_client_final(message, x->arena, &final) ||
        final.proof.len != scram_key_bytes(x->mechanism) || final.nonce.len < x->nonce.len)
        return false;
    (void)scan_bytes(&final.nonce, final.nonce.len - x->nonce.len); // older librdkafka sends its part twice
    add_to_transcript(x, final.without_proof);
    uint8_t *client_key = arena_dup(x->arena, final.proof.data, final.proof.len);
    uint8_t stored_key[SCRAM_KEY_BYTES_MAX];
    return slice_equal(final.nonce, x->nonce) && mask_client_key(x, client_key) &&
           scram_hash(x->mechanism, slice_of(client_key, final.proof.len), stored_key) &&
           scram_equal(slice_of(stored_key, final.proof.len), slice_of(x->keys.stored_key, x->keys.len)) &&
           write_server_final(x, server_final);
}

struct slice scram_write_client_first(struct scram_exchange *x, struct slice user, struct slice nonce)
{
    char *name = arena_zalloc(x->arena, 3 * user.len + 1), *end = name;
    for (size_t i = 0; i < user.len; i++) {
        if (user.data[i] == ',' || user.data[i] == '=')
            end = mempcpy(end, user.data[i] == ',' ? "=2C" : "=3D", 3);
        else
            *end++ = (char)user.data[i];
    }
    const char *bare = arena_printf(x->arena, "n=%s,r=" SLICE_FMT "%s", name, SLICE_ARG(nonce),
                                    x->token ? ",tokenauth=true" : "");
    x->nonce = arena_dup_slice(x->arena, nonce);
    x->transcript = slice_str(bare);
    return slice_str(arena_printf(x->arena, "n,,%s", bare));
}

bool scram_read_server_first(struct scram_exchange *x, struct slice message)
{
    struct slice rest = arena_dup_slice(x->arena, message), nonce;
    int64_t iterations = 0;
    if (!scan_nonce(&rest, "r=", &nonce) || nonce.len <= x->nonce.len ||
        !slice_equal(slice_of(nonce.data, x->nonce.len), x->nonce))
        return false;
    if (!scan_base64(&rest, ",s=", x->arena, &x->salt) || !scan_prefix(&rest, ",i=") ||
        !config_read_long(scan_until(&rest, ','), &iterations) || iterations < SCRAM_ITERATIONS_MIN ||
        iterations > SCRAM_ITERATIONS_MAX)
        return false;
    x->nonce = nonce;
    x->iterations = (int32_t)iterations;
    add_to_transcript(x, message);
    return true;
}

bool scram_write_client_final(struct scram_exchange *x, const uint8_t *salted_password, struct slice *out)
{
    uint8_t proof[SCRAM_KEY_BYTES_MAX];
    const char *head = arena_printf(x->arena, "c=biws,r=" SLICE_FMT, SLICE_ARG(x->nonce));
    add_to_transcript(x, slice_str(head));
    if (!scram_derive_keys(x->mechanism, salted_password, &x->keys) ||
        !scram_hmac(x->mechanism, salted_password, SLICE_LIT("Client Key"), proof) ||
        !mask_client_key(x, proof))
        return false;
    *out = slice_str(arena_printf(x->arena, "%s,p=%s", head, encode(x->arena, slice_of(proof, x->keys.len))));
    return true;
}

bool scram_verify_server_final(struct scram_exchange *x, struct slice message)
{
    struct slice expected;
    return write_server_final(x, &expected) && scram_equal(scan_until(&message, ','), expected);
}
