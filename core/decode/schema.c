// SPDX-License-Identifier: Apache-2.0
// Asks for a schema, follows its references depth first, and compiles them together.
//
// Protobuf is read from its text, because Karapace cannot serialize the descriptor of a file with references
// or maps. The descriptor is the fallback. JSON needs no schema to be read, so its references are not
// followed.
#include "core/decode/schema.h"

#include <ctype.h>
#include <stdio.h>

#include "core/base/base64.h"
#include "core/base/bytes.h"
#include "core/decode/datum_json.h"

#define REFERENCES_MAX 100
#define LOADING_BYTES_MAX (16u << 20) // the responses and their trees
#define SCHEMA_BYTES_MAX (4u << 20)   // compiled

struct loading {
    schema_getter *get;
    void *data;
    struct tree_builder b; // its arena ends with the loading
    enum schema_type type;
    size_t asked_count, count;
    const char *asked[REFERENCES_MAX];             // paths of references, so that a cycle ends
    const struct datum *trees[REFERENCES_MAX + 1]; // of Avro, each after those that it refers to
    struct slice files[REFERENCES_MAX + 1];        // of Protobuf, in the same order
    struct errmsg *msg;
};

bool schema_id_format(struct uuid id, char out[SCHEMA_ID_TEXT_BYTES])
{
    const uint8_t *at = id.b;
    bool is_guid = bytes_load_be64(at) != 0 || bytes_load_be32(at + 8) != 0;
    if (is_guid)
        (void)snprintf(out, SCHEMA_ID_TEXT_BYTES, "%08x-%04x-%04x-%04x-%04x%08x", bytes_load_be32(at),
                       bytes_load_be16(at + 4), bytes_load_be16(at + 6), bytes_load_be16(at + 8),
                       bytes_load_be16(at + 10), bytes_load_be32(at + 12));
    else
        (void)snprintf(out, SCHEMA_ID_TEXT_BYTES, "%u", bytes_load_be32(at + 12));
    return is_guid;
}

static int unusable(struct loading *l, const char *problem)
{
    return err_set(l->msg, ERR_INVALID, "it cannot be used: %s", problem);
}

static int ask(struct loading *l, const char *path, const struct datum **out)
{
    struct strbuf body = {0};
    int err = l->get(l->data, path, &body, l->msg);
    if (err == 0)
        *out = datum_from_json(&l->b, tree_copy(&l->b, strbuf_slice(&body)));
    strbuf_fini(&body);
    if (err == 0 && l->b.exhausted)
        return unusable(l, "it is too large");
    if (err == 0 && (l->b.problem || slice_is_null(datum_string_of(*out, "schema"))))
        return err_set(l->msg, ERR_MALFORMED, "the response is not that of a schema registry: check its URL");
    return err;
}

// Null unless the response has the descriptor in base64.
static struct slice descriptor_in(struct loading *l, const struct datum *response)
{
    struct slice text = datum_string_of(response, "schema");
    uint8_t *bytes = tree_array(&l->b, BASE64_DECODED_BYTES(text.len), 1);
    size_t len;
    return bytes && base64_decode(BASE64_STANDARD, text, bytes, &len) ? slice_of(bytes, len) : SLICE_NULL;
}

static int add_descriptor(struct loading *l, const char *path, const struct datum *response)
{
    struct slice *file = &l->files[l->count++];
    if (!slice_is_null(*file = descriptor_in(l, response)))
        return 0;
    *file = proto_translate(&l->b, datum_string_of(response, "schema"));
    const char *problem = l->b.problem;
    if (!problem || l->b.exhausted)
        return 0;
    l->b.problem = NULL;
    int err = ask(l, arena_printf(l->b.arena, "%s?format=serialized", path), &response);
    return err == 0 && !slice_is_null(*file = descriptor_in(l, response)) ? 0 : unusable(l, problem);
}

// NULL if the reference is incomplete.
static const char *path_of_reference(struct loading *l, const struct datum *reference)
{
    struct slice subject = datum_string_of(reference, "subject");
    const struct datum *version = datum_member(reference, SLICE_LIT("version"));
    if (subject.len == 0 || !version || version->kind != DATUM_INTEGER || !tree_spend(&l->b, 3 * subject.len))
        return NULL;
    struct strbuf escaped = {0};
    for (const uint8_t *c = subject.data; c < subject.data + subject.len; c++)
        strbuf_printf(&escaped, isalnum(*c) || *c == '-' || *c == '_' || *c == '.' ? "%c" : "%%%02X", *c);
    const char *path = arena_printf(l->b.arena, "/subjects/%s/versions/%lld?deleted=true", escaped.data,
                                    (long long)version->integer);
    strbuf_fini(&escaped);
    return path;
}

static int add_schema(struct loading *l, const char *path, const struct datum *response);

static int add_reference(struct loading *l, const struct datum *reference)
{
    const char *path = path_of_reference(l, reference);
    if (!path)
        return unusable(l, "a reference has no subject or version");
    for (size_t i = 0; i < l->asked_count; i++)
        if (strcmp(l->asked[i], path) == 0)
            return 0;
    if (l->asked_count == REFERENCES_MAX)
        return unusable(l, "it has over 100 references");
    l->asked[l->asked_count++] = path;
    const struct datum *response = NULL;
    int err = ask(l, path, &response);
    if (err != 0) {
        err_prefix(l->msg, "its reference " SLICE_FMT, SLICE_ARG(datum_string_of(reference, "subject")));
        return err == ERR_NOTFOUND ? ERR_INVALID : err;
    }
    return add_schema(
        l, arena_printf(l->b.arena, "/schemas/ids/%lld", (long long)datum_count_of(response, "id")),
        response);
}

// `path` names the schema by its id.
static int add_schema(struct loading *l, const char *path, const struct datum *response)
{
    const struct datum *references = datum_member(response, SLICE_LIT("references"));
    const struct datum *r = references && references->kind == DATUM_ARRAY ? references->first : NULL;
    int err = 0;
    for (; r && err == 0; r = r->next)
        err = add_reference(l, r);
    if (err == 0 && l->type == SCHEMA_PROTOBUF)
        err = add_descriptor(l, path, response);
    else if (err == 0)
        l->trees[l->count++] = datum_from_json(&l->b, datum_string_of(response, "schema"));
    return err == 0 && l->b.problem ? unusable(l, l->b.problem) : err;
}

static int load(struct loading *l, const char *path, struct schema *out)
{
    const struct datum *response = NULL;
    int err = ask(l, path, &response);
    if (err != 0)
        return err;
    struct slice type = datum_string_of(response, "schemaType");
    if (slice_equal_str(type, "JSON")) {
        out->type = SCHEMA_JSON;
        return 0;
    }
    out->type = l->type = slice_equal_str(type, "PROTOBUF") ? SCHEMA_PROTOBUF : SCHEMA_AVRO;
    if (l->type == SCHEMA_AVRO && type.len > 0 && !slice_equal_str(type, "AVRO"))
        return unusable(l, "its type is not Avro, Protobuf or JSON");
    if ((err = add_schema(l, path, response)) != 0)
        return err;
    struct tree_builder b = {.arena = &out->arena, .bytes_left = SCHEMA_BYTES_MAX};
    if (l->type == SCHEMA_AVRO)
        out->avro = avro_compile(&b, l->trees, l->count);
    else
        out->file = proto_compile(&b, l->files, l->count);
    return b.problem ? unusable(l, b.exhausted ? "it is too large" : b.problem) : 0;
}

int schema_load(struct uuid id, schema_getter *get, void *data, struct schema *out, struct errmsg *msg)
{
    struct arena arena = {0};
    struct loading l = {.get = get, .data = data, .b = {&arena, .bytes_left = LOADING_BYTES_MAX}, .msg = msg};
    char text[SCHEMA_ID_TEXT_BYTES];
    const char *route = schema_id_format(id, text) ? "guids" : "ids";
    *out = (struct schema){0};
    int err = load(&l, arena_printf(&arena, "/schemas/%s/%s", route, text), out);
    if (err != 0)
        arena_fini(&out->arena);
    arena_fini(&arena);
    return err;
}
