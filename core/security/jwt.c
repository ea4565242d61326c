// SPDX-License-Identifier: Apache-2.0
// Decodes JSON Web Tokens and encodes unsecured ones.
#include "core/security/jwt.h"

#include "core/base/base64.h"
#include "core/base/mem.h"
#include "core/security/scan.h"

#define HEADER_BYTES_MAX 16384 // encoded; room for a certificate chain
#define SECONDS_MAX 1e12       // far in the future, and still safe to count in microseconds

static json_t *decode_part(struct slice encoded)
{
    uint8_t *bytes = mem_alloc(BASE64_DECODED_BYTES(encoded.len));
    size_t len = 0;
    json_t *part = NULL;
    if (base64_decode(BASE64_URL, encoded, bytes, &len))
        part = json_loadb((const char *)bytes, len, JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, NULL);
    mem_free(bytes);
    return part;
}

bool jwt_decode_header(struct slice text, struct jwt *out)
{
    *out = (struct jwt){0};
    struct slice rest = text, header = scan_until(&rest, '.');
    if (header.len > HEADER_BYTES_MAX || !scan_prefix(&rest, "."))
        return false;
    out->payload = scan_until(&rest, '.');
    out->signed_part = slice_of(text.data, text.len - rest.len);
    if (!scan_prefix(&rest, "."))
        return false;
    out->signature = scan_until(&rest, '.');
    out->header = decode_part(header);
    return json_is_object(out->header) && rest.len == 0;
}

bool jwt_decode_claims(struct jwt *token)
{
    token->claims = decode_part(token->payload);
    return json_is_object(token->claims);
}

void jwt_fini(struct jwt *token)
{
    json_decref(token->header);
    json_decref(token->claims);
}

bool jwt_time(const struct jwt *token, const char *claim, time_ms *out)
{
    const json_t *value = json_object_get(token->claims, claim);
    double seconds = json_number_value(value);
    if (!json_is_number(value) || seconds < 0 || seconds > SECONDS_MAX)
        return false;
    *out = (time_ms)(seconds * 1000);
    return true;
}

struct slice jwt_text(const json_t *object, const char *member)
{
    return slice_str(json_string_value(json_object_get(object, member)));
}

static int add_piece(const char *piece, size_t len, void *out)
{
    strbuf_add(out, piece, len);
    return 0;
}

void jwt_add_json(struct strbuf *out, const json_t *value)
{
    (void)json_dump_callback(value, add_piece, out, JSON_COMPACT);
}

static void add_part(struct strbuf *out, struct slice json)
{
    char *encoded = mem_alloc(BASE64_ENCODED_BYTES(json.len));
    (void)base64_encode(BASE64_URL, json, encoded);
    strbuf_printf(out, "%s.", encoded);
    mem_free(encoded);
}

void jwt_add_unsecured(struct strbuf *out, const json_t *claims)
{
    struct strbuf json = {0};
    jwt_add_json(&json, claims);
    add_part(out, SLICE_LIT("{\"alg\":\"none\"}"));
    add_part(out, strbuf_slice(&json));
    strbuf_fini(&json);
}
