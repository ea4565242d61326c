// SPDX-License-Identifier: Apache-2.0
// Normalizes keys as Kafka's JOSE library reads them: numbers may have any length and either base64 alphabet.
#include "core/security/jwk.h"

#define ERR_STATE OPENSSL_ERR_STATE // OpenSSL has a type with the name of our error code
#include <openssl/err.h>
#include <openssl/evp.h>
#undef ERR_STATE

#include "core/base/base64.h"
#include "core/config/check.h"
#include "core/security/scan.h"

#define TEXT_BYTES_MAX 2800 // an RSA modulus of 16,384 bits
#define RSA_BYTES_MIN 256   // RFC 7518, section 3.3

static const struct curve {
    const char *type, *name;
    size_t bytes; // of a coordinate
} curves[] = {{"EC", "P-256", 32},    {"EC", "P-384", 48},  {"EC", "P-521", 66},
              {"OKP", "Ed25519", 32}, {"OKP", "Ed448", 57}, {0}};

struct octets {
    uint8_t data[BASE64_DECODED_BYTES(TEXT_BYTES_MAX)];
    size_t len;
};

// Only public-key algorithms: with HS256, anybody could sign with the published key.
const char *jwk_type_for(struct slice algorithm)
{
    const char *type = NULL;
    if (slice_equal_str(algorithm, "EdDSA"))
        return "OKP";
    if (scan_prefix(&algorithm, "RS") || scan_prefix(&algorithm, "PS"))
        type = "RSA";
    else if (scan_prefix(&algorithm, "ES"))
        type = "EC";
    return type && config_list_has(SLICE_LIT("256,384,512"), (const char *)algorithm.data) ? type : NULL;
}

bool jwk_is_for_signatures(const json_t *key)
{
    const json_t *operations = json_object_get(key, "key_ops");
    struct slice use = jwt_text(key, "use");
    bool verifies = !json_is_array(operations);
    for (size_t i = 0; i < json_array_size(operations); i++)
        verifies |= slice_equal_str(SLICE_LIT("verify"), json_string_value(json_array_get(operations, i)));
    return verifies && (slice_is_null(use) || slice_equal_str(use, "sig"));
}

static bool decode(struct slice text, struct octets *out)
{
    char plain[TEXT_BYTES_MAX];
    size_t len = 0;
    if (text.len > sizeof plain)
        return false;
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] > ' ' && text.data[i] != '=')
            plain[len++] = (char)(text.data[i] == '+' ? '-' : text.data[i] == '/' ? '_' : text.data[i]);
    return len > 0 && base64_decode(BASE64_URL, slice_of(plain, len), out->data, &out->len);
}

static void set_octets(json_t *key, const char *member, struct slice value)
{
    char text[BASE64_ENCODED_BYTES(sizeof(struct octets))];
    (void)base64_encode(BASE64_URL, value, text);
    (void)json_object_set_new(key, member, json_string(text));
}

// Writes the number with `width` bytes, or with as few as it needs if that is 0. Returns the length, or 0 if
// the number is missing or does not fit.
static size_t copy_number(const json_t *from, const char *member, size_t width, json_t *to)
{
    struct octets number, padded = {0};
    if (!decode(jwt_text(from, member), &number))
        return 0;
    size_t zeros = 0;
    while (zeros < number.len && number.data[zeros] == 0)
        zeros++;
    size_t len = number.len - zeros;
    padded.len = width ? width : len;
    if (len > padded.len)
        return 0;
    memcpy(padded.data + padded.len - len, number.data + zeros, len);
    set_octets(to, member, slice_of(padded.data, padded.len));
    return padded.len;
}

static const char *copy_material(const json_t *from, json_t *to)
{
    struct slice type = jwt_text(from, "kty");
    if (slice_equal_str(type, "RSA")) {
        size_t bytes = copy_number(from, "n", 0, to);
        if (bytes == 0 || !copy_number(from, "e", 0, to))
            return "n or e is missing or malformed";
        return bytes < RSA_BYTES_MIN ? "an RSA key needs 2048 bits" : NULL;
    }
    const struct curve *c = curves;
    while (c->type && !(slice_equal_str(type, c->type) && slice_equal_str(jwt_text(from, "crv"), c->name)))
        c++;
    if (!c->type)
        return "its type or curve is not supported";
    (void)json_object_set_new(to, "crv", json_string(c->name));
    if (slice_equal_str(type, "EC"))
        return copy_number(from, "x", c->bytes, to) && copy_number(from, "y", c->bytes, to)
                   ? NULL
                   : "x or y is missing or malformed";
    struct octets point;
    if (!decode(jwt_text(from, "x"), &point) || point.len != c->bytes)
        return "x is missing or malformed";
    set_octets(to, "x", slice_of(point.data, point.len));
    return NULL;
}

static void copy_text(const json_t *from, const char *member, json_t *to)
{
    if (json_is_string(json_object_get(from, member)))
        (void)json_object_set(to, member, json_object_get(from, member));
}

const char *jwk_normalize(const json_t *key, struct strbuf *out)
{
    json_t *strict = json_object();
    copy_text(key, "kty", strict);
    copy_text(key, "kid", strict);
    if (jwk_type_for(jwt_text(key, "alg"))) // an algorithm that is no signature's restricts nothing
        copy_text(key, "alg", strict);
    const char *reason = copy_material(key, strict);
    if (!reason)
        jwt_add_json(out, strict);
    json_decref(strict);
    return reason;
}

bool jwk_verify_eddsa(const json_t *key, const struct jwt *token)
{
    struct octets point, signature;
    if (!decode(jwt_text(key, "x"), &point) || token->signature.len > TEXT_BYTES_MAX ||
        !base64_decode(BASE64_URL, token->signature, signature.data, &signature.len))
        return false;
    EVP_PKEY *public = EVP_PKEY_new_raw_public_key_ex(NULL, (const char *)jwt_text(key, "crv").data, NULL,
                                                      point.data, point.len);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool valid = public && context && EVP_DigestVerifyInit(context, NULL, NULL, NULL, public) == 1 &&
                 EVP_DigestVerify(context, signature.data, signature.len, token->signed_part.data,
                                  token->signed_part.len) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(public);
    ERR_clear_error();
    return valid;
}
