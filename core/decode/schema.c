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
#include "core/base/url.h"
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
    struct proto_file files[REFERENCES_MAX + 1];   // of Protobuf, in the same order
    struct errmsg *msg;
};

// Where a schema is asked for.
struct address {
    const char *path;     // by its id or GUID
    struct slice subject; // selects the context; may be empty
    struct slice name;    // by which another schema imports it; may be null
};

static bool is_guid(struct uuid id)
{
    return bytes_load_be64(id.b) != 0 || bytes_load_be32(id.b + 8) != 0;
}

void schema_key_init(struct schema_key *key, struct uuid id, struct slice topic, bool of_key)
{
    const char *suffix = of_key ? "-key" : "-value";
    key->id = id;
    key->is_latest = false;
    key->subject[0] = 0;
    if (is_guid(id) || topic.len == 0 || topic.len + strlen(suffix) >= sizeof key->subject)
        return;
    memcpy(key->subject, topic.data, topic.len);
    memcpy(key->subject + topic.len, suffix, strlen(suffix) + 1);
}

bool schema_id_format(struct uuid id, char out[SCHEMA_ID_TEXT_BYTES])
{
    const uint8_t *at = id.b;
    if (is_guid(id))
        (void)snprintf(out, SCHEMA_ID_TEXT_BYTES, "%08x-%04x-%04x-%04x-%04x%08x", bytes_load_be32(at),
                       bytes_load_be16(at + 4), bytes_load_be16(at + 6), bytes_load_be16(at + 8),
                       bytes_load_be16(at + 10), bytes_load_be32(at + 12));
    else
        (void)snprintf(out, SCHEMA_ID_TEXT_BYTES, "%u", bytes_load_be32(at + 12));
    return is_guid(id);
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

static const char *escape(struct loading *l, struct slice subject)
{
    struct strbuf escaped = {0};
    if (tree_spend(&l->b, 6 * subject.len))
        url_encode(&escaped, subject, "");
    const char *text = arena_printf(l->b.arena, SLICE_FMT, SLICE_ARG(strbuf_slice(&escaped)));
    strbuf_fini(&escaped);
    return text;
}

static int ask_at(struct loading *l, struct address at, bool serialized, const struct datum **out)
{
    const char *path = arena_printf(l->b.arena, "%s%s", at.path, serialized ? "?format=serialized" : "");
    if (at.subject.len > 0)
        path =
            arena_printf(l->b.arena, "%s%csubject=%s", path, serialized ? '&' : '?', escape(l, at.subject));
    return ask(l, path, out);
}

// The ":.CONTEXT:" that a subject begins with. Empty in the default context.
static struct slice context_of(struct slice subject)
{
    bool qualified = subject.len > 2 && memcmp(subject.data, ":.", 2) == 0;
    const uint8_t *end = qualified ? memchr(subject.data + 2, ':', subject.len - 2) : NULL;
    return slice_of(subject.data, end ? (size_t)(end + 1 - subject.data) : 0);
}

// Null unless the response has the descriptor in base64.
static struct slice descriptor_in(struct loading *l, const struct datum *response)
{
    struct slice text = datum_string_of(response, "schema");
    uint8_t *bytes = tree_array(&l->b, BASE64_DECODED_BYTES(text.len), 1);
    size_t len;
    return bytes && base64_decode(BASE64_STANDARD, text, bytes, &len) ? slice_of(bytes, len) : SLICE_NULL;
}

static int add_descriptor(struct loading *l, struct address at, const struct datum *response)
{
    l->files[l->count].name = at.name;
    struct slice *file = &l->files[l->count++].descriptor;
    if (!slice_is_null(*file = descriptor_in(l, response)))
        return 0;
    *file = proto_translate(&l->b, datum_string_of(response, "schema"));
    const char *problem = l->b.problem;
    if (!problem || l->b.exhausted)
        return 0;
    l->b.problem = NULL;
    int err = ask_at(l, at, true, &response);
    if (err != 0 && err != ERR_NOTFOUND && err != ERR_INVALID) {
        err_prefix(l->msg, "%s, so its descriptor is needed", problem);
        return err;
    }
    return err == 0 && !slice_is_null(*file = descriptor_in(l, response)) ? 0 : unusable(l, problem);
}

static int add_schema(struct loading *l, struct address at, const struct datum *response);

// A reference that names no context is in that of the schema which has it.
static int add_reference(struct loading *l, struct slice context, const struct datum *reference)
{
    struct slice subject = datum_string_of(reference, "subject");
    const struct datum *version = datum_member(reference, SLICE_LIT("version"));
    if (subject.len == 0 || !version || version->kind != DATUM_INTEGER)
        return unusable(l, "a reference has no subject or version");
    if (context_of(subject).len == 0 && tree_spend(&l->b, context.len + subject.len))
        subject =
            slice_str(arena_printf(l->b.arena, SLICE_FMT SLICE_FMT, SLICE_ARG(context), SLICE_ARG(subject)));
    const char *path = arena_printf(l->b.arena, "/subjects/%s/versions/%lld?deleted=true", escape(l, subject),
                                    (long long)version->integer);
    if (l->b.exhausted)
        return unusable(l, "it is too large");
    for (size_t i = 0; i < l->asked_count; i++)
        if (strcmp(l->asked[i], path) == 0)
            return 0;
    if (l->asked_count == REFERENCES_MAX)
        return unusable(l, "it has over 100 references");
    l->asked[l->asked_count++] = path;
    const struct datum *response = NULL;
    int err = ask(l, path, &response);
    if (err != 0) {
        err_prefix(l->msg, "its reference " SLICE_FMT, SLICE_ARG(subject));
        return err == ERR_NOTFOUND ? ERR_INVALID : err;
    }
    path = arena_printf(l->b.arena, "/schemas/ids/%lld", (long long)datum_count_of(response, "id"));
    return add_schema(l, (struct address){path, subject, datum_string_of(reference, "name")}, response);
}

static int add_schema(struct loading *l, struct address at, const struct datum *response)
{
    const struct datum *references = datum_member(response, SLICE_LIT("references"));
    const struct datum *r = references && references->kind == DATUM_ARRAY ? references->first : NULL;
    struct slice context = context_of(datum_string_of(response, "subject"));
    int err = 0;
    for (; r && err == 0; r = r->next)
        err = add_reference(l, context.len > 0 ? context : context_of(at.subject), r);
    if (err == 0 && l->type == SCHEMA_PROTOBUF)
        err = add_descriptor(l, at, response);
    else if (err == 0)
        l->trees[l->count++] = datum_from_json(&l->b, datum_string_of(response, "schema"));
    return err == 0 && l->b.problem ? unusable(l, l->b.problem) : err;
}

static const char *path_of(struct loading *l, struct uuid id)
{
    char text[SCHEMA_ID_TEXT_BYTES];
    const char *route = schema_id_format(id, text) ? "guids" : "ids";
    return arena_printf(l->b.arena, "/schemas/%s/%s", route, text);
}

static int ask_by_id(struct loading *l, struct address *at, const struct datum **response)
{
    int err = ask_at(l, *at, false, response);
    // The subject need not be named after the topic. Confluent's registry then turns to the default context
    // by itself, but others do not.
    if (err == ERR_NOTFOUND && at->subject.len > 0) {
        at->subject.len = 0;
        err = ask_at(l, *at, false, response);
    }
    return err;
}

static int ask_latest(struct loading *l, struct address *at, const struct datum **response, struct uuid *id)
{
    int err =
        ask(l, arena_printf(l->b.arena, "/subjects/%s/versions/latest", escape(l, at->subject)), response);
    if (err != 0)
        return err;
    int64_t number = datum_count_of(*response, "id");
    if (number <= 0)
        return unusable(l, "the registry names no id for it");
    bytes_store_be32(id->b + sizeof id->b - 4, (uint32_t)number);
    at->path = path_of(l, *id);
    return 0;
}

// A rule with a mode that is unknown here may apply too.
static bool applies_to_writing(const struct datum *rule)
{
    const struct datum *disabled = datum_member(rule, SLICE_LIT("disabled"));
    bool is_disabled = disabled && disabled->kind == DATUM_BOOL && disabled->integer;
    return !is_disabled && !slice_equal_str(datum_string_of(rule, "mode"), "READ");
}

// The first rule of a data contract that checks, changes or encrypts what is written. NULL: there is none.
// Migration rules concern only readers.
static const struct datum *find_write_rule(const struct datum *response)
{
    static const char *const phases[] = {"domainRules", "encodingRules"};
    const struct datum *rule_set = datum_member(response, SLICE_LIT("ruleSet"));
    for (size_t i = 0; i < sizeof phases / sizeof *phases; i++) {
        const struct datum *rules = datum_member(rule_set, slice_str(phases[i]));
        for (const struct datum *r = rules && rules->kind == DATUM_ARRAY ? rules->first : NULL; r;
             r = r->next)
            if (applies_to_writing(r))
                return r;
    }
    return NULL;
}

static int load(struct loading *l, const struct schema_key *key, struct schema *out)
{
    const struct datum *response = NULL;
    struct address at = {path_of(l, key->id), slice_str(key->subject), SLICE_NULL};
    int err = key->is_latest ? ask_latest(l, &at, &response, &out->id) : ask_by_id(l, &at, &response);
    if (err != 0)
        return err;
    struct tree_builder b = {.arena = &out->arena, .bytes_left = SCHEMA_BYTES_MAX};
    const struct datum *rule = find_write_rule(response);
    if (rule) {
        struct slice name = datum_string_of(rule, "name");
        out->write_rule = name.len > 0 ? tree_copy(&b, name) : SLICE_LIT("");
    }
    struct slice type = datum_string_of(response, "schemaType");
    if (slice_equal_str(type, "JSON")) {
        out->type = SCHEMA_JSON;
        return 0;
    }
    out->type = l->type = slice_equal_str(type, "PROTOBUF") ? SCHEMA_PROTOBUF : SCHEMA_AVRO;
    if (l->type == SCHEMA_AVRO && type.len > 0 && !slice_equal_str(type, "AVRO"))
        return unusable(l, "its type is not Avro, Protobuf or JSON");
    if ((err = add_schema(l, at, response)) != 0)
        return err;
    if (l->type == SCHEMA_AVRO)
        out->avro = avro_compile(&b, l->trees, l->count);
    else
        out->file = proto_compile(&b, l->files, l->count);
    return b.problem ? unusable(l, b.exhausted ? "it is too large" : b.problem) : 0;
}

int schema_load(const struct schema_key *key, schema_getter *get, void *data, struct schema *out,
                struct errmsg *msg)
{
    struct arena arena = {0};
    struct loading l = {.get = get, .data = data, .b = {&arena, .bytes_left = LOADING_BYTES_MAX}, .msg = msg};
    *out = (struct schema){.id = key->id};
    int err = load(&l, key, out);
    if (err != 0)
        arena_fini(&out->arena);
    arena_fini(&arena);
    return err;
}
