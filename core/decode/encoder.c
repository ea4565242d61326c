// SPDX-License-Identifier: Apache-2.0
// Names the schema in front of a key or a value, and hands its JSON to the writer of that format.
#include "core/decode/encoder.h"

#include <ctype.h>

#include "core/base/bytes.h"
#include "core/decode/datum_json.h"

static const char *name_of(enum decoder_part part)
{
    return part == DECODER_KEY ? "key" : "value";
}

// ---- choosing a schema

// -1 unless it consists of digits.
static int64_t number_in(struct slice text)
{
    int64_t number = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (!isdigit(text.data[i]))
            return -1;
        number = number > INT32_MAX ? number : 10 * number + (text.data[i] - '0');
    }
    return number;
}

int encoder_choose_schema(struct slice choice, struct slice topic, enum decoder_part part,
                          struct schema_key *out, struct errmsg *msg)
{
    struct uuid id = {{0}};
    int64_t number = number_in(choice);
    bool is_own = slice_equal_str(choice, "latest");
    bool is_number = number > 0 && number <= INT32_MAX, has_id = is_number || uuid_from_hex(choice, id.b);
    if (is_number)
        bytes_store_be32(id.b + sizeof id.b - 4, (uint32_t)number);
    schema_key_init(out, id, topic, part == DECODER_KEY);
    out->is_latest = !has_id;
    if (has_id || (is_own && out->subject[0]))
        return 0;
    if (is_own || number >= 0 || choice.len >= sizeof out->subject || !is_plain_text(choice) ||
        slice_equal_str(choice, ".") || slice_equal_str(choice, ".."))
        return err_set(msg, ERR_INVALID, "a schema is named by latest, its id, its GUID or its subject");
    memcpy(out->subject, choice.data, choice.len);
    out->subject[choice.len] = 0;
    return 0;
}

void encoder_prefix_schema(const struct schema_key *key, struct errmsg *msg)
{
    char id[SCHEMA_ID_TEXT_BYTES];
    (void)schema_id_format(key->id, id);
    err_prefix(msg, "%s %s", key->is_latest ? "subject" : "schema", key->is_latest ? key->subject : id);
}

// ---- writing

// Returns the message, if the schema is Protobuf's.
static const struct proto_type *put_prefix(struct writer *w, const struct encoding *e)
{
    char text[SCHEMA_ID_TEXT_BYTES];
    const struct uuid *id = &e->schema->id;
    uint8_t is_guid = schema_id_format(*id, text);
    size_t len = is_guid ? sizeof id->b : 4;
    if (!slice_is_null(e->schema->write_rule))
        writer_refuse(
            w,
            "schema %s has the rule %s for writing, and Kraft runs no rules; write such records with "
            "the registry's own serializer",
            text, writer_quote(w, e->schema->write_rule));
    writer_put(w, &is_guid, 1);
    writer_put(w, id->b + sizeof id->b - len, len);
    if (e->schema->type == SCHEMA_PROTOBUF)
        return proto_put_path(w, e->schema->file, e->message);
    if (e->message.len > 0)
        writer_refuse(w, "a message is named, but schema %s is not Protobuf", text);
    return NULL;
}

static void put_json(struct writer *w, const struct datum *json)
{
    size_t start = w->out.len;
    (void)datum_to_json(json, start + w->b->bytes_left, &w->out);
    (void)tree_spend(w->b, 2 * (w->out.len - start));
}

// Only refusals have their path already.
static int explain(const struct writer *w, const struct encoding *e, struct errmsg *msg)
{
    const char *problem = w->b->problem;
    if (w->b->exhausted)
        return err_set(msg, ERR_INVALID, "%s: it is too large", name_of(e->part));
    if (w->problem_depth == 0 || strcmp(problem, DATUM_TOO_DEEP) == 0)
        return err_set(msg, ERR_INVALID, "%s: %s", name_of(e->part), problem);
    return err_set(msg, ERR_INVALID, "%s", problem);
}

int encoder_check_message(const struct encoding *e, struct errmsg *msg)
{
    struct arena arena = {0};
    struct tree_builder b = {.arena = &arena, .bytes_left = e->bytes_max};
    struct writer w = {.b = &b, .at = &(struct path_step){.name = slice_str(name_of(e->part))}};
    (void)put_prefix(&w, e);
    int err = b.problem ? explain(&w, e, msg) : 0;
    strbuf_fini(&w.out);
    arena_fini(&arena);
    return err;
}

int encoder_write(const struct encoding *e, struct slice json, struct arena *arena, struct encoded *out,
                  struct errmsg *msg)
{
    struct arena scratch = {0};
    struct tree_builder b = {.arena = &scratch, .bytes_left = e->bytes_max};
    struct writer w = {.b = &b, .at = &(struct path_step){.name = slice_str(name_of(e->part))}};
    const struct proto_type *message = put_prefix(&w, e);
    out->prefix_len = w.out.len;
    const struct datum *tree = datum_from_json(&b, json);
    if (!b.problem && e->schema->type == SCHEMA_AVRO)
        avro_write(&w, e->schema->avro, tree);
    else if (!b.problem && e->schema->type == SCHEMA_PROTOBUF)
        proto_write(&w, message, tree);
    else if (!b.problem)
        put_json(&w, tree);
    int err = b.problem ? explain(&w, e, msg) : 0;
    out->bytes = err ? SLICE_NULL : arena_dup_slice(arena, strbuf_slice(&w.out));
    strbuf_fini(&w.out);
    arena_fini(&scratch);
    return err;
}

struct slice encoder_place(struct encoded encoded, enum decoder_part part, struct record_header *headers,
                           size_t count)
{
    size_t moved = 0;
    for (size_t i = 0; i < count; i++) {
        if (!slice_equal_str(headers[i].key, decoder_id_header(part)))
            continue;
        moved = encoded.prefix_len;
        headers[i].value = slice_of(encoded.bytes.data, moved);
    }
    return slice_of(encoded.bytes.data + moved, encoded.bytes.len - moved);
}
