// SPDX-License-Identifier: Apache-2.0
// Finds the schema for each key and value, and has them written by it.
#include "tools/kraft-admin/records/record_encoding.h"

#include <ctype.h>
#include <stdlib.h>

#include "core/base/hex.h"
#include "core/decode/datum_json.h"
#include "tools/kraft-admin/records/record_text.h"
#include "tools/kraft-admin/records/registry_properties.h"

#define TREE_BYTES_MAX (256 << 20)

static const struct part_names {
    const char *part, *schema_option, *message_option;
    const char *format, *schema_id, *message, *branches, *note; // members of a line that consume has decoded
} names[DECODER_PARTS] = {{"key", "key-schema", "key-message", "key_format", "key_schema_id", "key_message",
                           "key_branches", "key_note"},
                          {"value", "value-schema", "value-message", "value_format", "value_schema_id",
                           "value_message", "value_branches", "value_note"}};

// ---- schemas

// Blocks. The caller releases the schema.
static int acquire(struct record_encoding *e, enum decoder_part part, struct slice choice,
                   const struct schema **out, struct errmsg *msg)
{
    struct schema_key key;
    int err = encoder_choose_schema(choice, slice_str(e->topic), part, &key, msg);
    if (err != 0)
        return err;
    while ((err = registry_acquire(e->registry, &key, out, msg)) == ERR_AGAIN)
        registry_load_wanted(e->registry);
    if (err != 0) {
        encoder_prefix_schema(&key, msg);
    } else if ((*out)->type == SCHEMA_JSON && slice_is_null((*out)->write_rule) && !e->has_warned) {
        e->has_warned = true;
        (void)admin_refused(e->a, "warning: " ENCODER_UNCHECKED);
    }
    return err;
}

// A whole run uses one version, even if another is registered meanwhile.
static int load_chosen(struct record_encoding *e, enum decoder_part part, struct errmsg *msg)
{
    struct part_encoding *p = &e->parts[part];
    return p->schema ? 0 : acquire(e, part, slice_str(p->choice), &p->schema, msg);
}

static struct encoding encoding_of(const struct record_encoding *e, enum decoder_part part)
{
    return (struct encoding){part, e->parts[part].schema, slice_str(e->parts[part].message), TREE_BYTES_MAX};
}

// ---- the options

bool record_encoding_is_wanted(const struct admin *a)
{
    bool wanted = args_flag(&a->args, "schema-registry") && !args_is(&a->args, "schema-registry", "none");
    for (const struct part_names *n = names; n < names + DECODER_PARTS; n++) {
        wanted |= args_flag(&a->args, n->schema_option) && !args_is(&a->args, n->schema_option, "none");
        wanted |= args_flag(&a->args, n->message_option);
    }
    return wanted;
}

static int read_options(struct record_encoding *e, enum decoder_part part, bool json)
{
    struct admin *a = e->a;
    const struct part_names *n = &names[part];
    struct part_encoding *p = &e->parts[part];
    struct schema_key key;
    p->message = args_value(&a->args, n->message_option);
    p->choice = args_value(&a->args, n->schema_option);
    p->is_named = p->choice != NULL;
    if (!p->is_named && (part == DECODER_VALUE || p->message))
        p->choice = "latest";
    if (args_is(&a->args, n->schema_option, "none"))
        p->choice = NULL;
    if (!p->choice)
        return p->message ? admin_usage(a, "--%s needs a schema", n->message_option) : ADMIN_OK;
    if (encoder_choose_schema(slice_str(p->choice), slice_str(e->topic), part, &key, &a->err) != 0)
        return admin_usage(a, "--%s: %s", n->schema_option, a->err.text);
    if (json && !p->is_named)
        return ADMIN_OK;
    if (load_chosen(e, part, &a->err) != 0)
        return admin_refused(a, "%s; --%s chooses another", a->err.text, n->schema_option);
    struct encoding encoding = encoding_of(e, part);
    if (encoder_check_message(&encoding, &a->err) == 0)
        return ADMIN_OK;
    return slice_is_null(p->schema->write_rule) ? admin_usage(a, "%s", a->err.text)
                                                : admin_refused(a, "%s", a->err.text);
}

int record_encoding_open(struct record_encoding *e, struct admin *a, const char *topic, bool json)
{
    *e = (struct record_encoding){.a = a, .topic = topic};
    if (!record_encoding_is_wanted(a))
        return ADMIN_OK;
    int status = registry_properties_open(a, true, &e->registry);
    if (status == ADMIN_OK && !e->registry)
        return admin_usage(a, "a schema needs --schema-registry URL, or schema.registry.url in the profile");
    for (int part = 0; status == ADMIN_OK && part < DECODER_PARTS; part++)
        status = read_options(e, part, json);
    return status;
}

void record_encoding_close(struct record_encoding *e)
{
    registry_free(e->registry);
}

// ---- records

static struct slice *bytes_of(struct producer_record *r, enum decoder_part part)
{
    return part == DECODER_KEY ? &r->key : &r->value;
}

static void place(struct encoded encoded, enum decoder_part part, struct arena *arena,
                  struct producer_record *r)
{
    size_t count = (size_t)r->headers_count;
    struct record_header *headers = count > 0 ? arena_dup(arena, r->headers, count * sizeof *headers) : NULL;
    *bytes_of(r, part) =
        encoded.prefix_len > 0 ? encoder_place(encoded, part, headers, count) : encoded.bytes;
    r->headers = headers;
}

static int encode_part(struct record_encoding *e, enum decoder_part part, struct arena *arena,
                       struct producer_record *r, struct errmsg *msg)
{
    if (!e->parts[part].choice || slice_is_null(*bytes_of(r, part)))
        return 0;
    int err = load_chosen(e, part, msg);
    struct encoding encoding = encoding_of(e, part);
    struct encoded encoded;
    err = err ? err : encoder_write(&encoding, *bytes_of(r, part), arena, &encoded, msg);
    if (err == 0)
        place(encoded, part, arena, r);
    return err;
}

int record_encode(struct record_encoding *e, struct arena *arena, struct producer_record *r,
                  struct errmsg *msg)
{
    int err = encode_part(e, DECODER_KEY, arena, r, msg);
    return err ? err : encode_part(e, DECODER_VALUE, arena, r, msg);
}

// ---- lines of JSON

// Marks a member as used, so that the plain reader of lines does not see it. Null unless it is text.
static struct slice take_text(struct datum *line, const char *name)
{
    struct slice text = SLICE_NULL;
    for (struct datum *d = line->first; d; d = d->next) {
        if (d->kind == DATUM_STRING && slice_equal_str(d->name, name)) {
            text = d->text;
            d->kind = DATUM_ABSENT;
        }
    }
    return text;
}

static struct datum *member_of(struct datum *line, enum decoder_part part)
{
    struct datum *d = line->first;
    while (d && !slice_equal_str(d->name, names[part].part) &&
           !(part == DECODER_VALUE && slice_equal_str(d->name, "payload")))
        d = d->next;
    return d;
}

static int read_hex(const struct datum *d, enum decoder_part part, struct arena *arena, struct slice *out,
                    struct errmsg *msg)
{
    bool valid = d->kind == DATUM_STRING && d->text.len % 2 == 0;
    size_t len = valid ? d->text.len / 2 : 0;
    uint8_t *bytes = arena_alloc(arena, len + 1);
    valid = valid && hex_decode(d->text, bytes);
    *out = slice_of(bytes, len);
    return valid ? 0 : err_set(msg, ERR_INVALID, "%s: hex needs two digits for each byte", names[part].part);
}

static int write_member(const struct encoding *encoding, const struct datum *member, struct arena *arena,
                        struct encoded *out, struct errmsg *msg)
{
    struct strbuf text = {0};
    (void)datum_to_json(member, SIZE_MAX, &text);
    int err = encoder_write(encoding, strbuf_slice(&text), arena, out, msg);
    strbuf_fini(&text);
    return err;
}

static int refuse_member(enum decoder_part part, const char *why, struct errmsg *msg)
{
    return err_set(msg, ERR_INVALID, "the %s %s: consume it with --%s-format editable", names[part].part, why,
                   names[part].part);
}

// As consume prints the bytes themselves. A line that somebody has written has no offset.
static bool was_not_decoded(const struct datum *line, const struct datum *member)
{
    return datum_member(line, SLICE_LIT("offset")) &&
           (member->kind == DATUM_STRING || datum_member(member, SLICE_LIT("base64")));
}

// Leaves out->bytes null if the plain reader is to take the member. Only a null without a format is absent.
static int encode_member(struct record_encoding *e, enum decoder_part part, struct datum *line,
                         struct arena *arena, struct encoded *out, struct errmsg *msg)
{
    const struct part_names *n = &names[part];
    const struct part_encoding *p = &e->parts[part];
    const struct datum *member = member_of(line, part);
    struct slice format = take_text(line, n->format), id = take_text(line, n->schema_id);
    struct slice message = take_text(line, n->message);
    (void)take_text(line, n->note);
    bool is_unmarked = slice_is_null(format) && slice_is_null(id);
    if (!member || (is_unmarked && (!p->choice || member->kind == DATUM_NULL)))
        return 0;
    if (slice_equal_str(format, "text") && !(p->is_named && p->choice))
        return 0;
    if (is_unmarked && !p->is_named && was_not_decoded(line, member))
        return err_set(msg, ERR_INVALID,
                       "the %s was not decoded: consume it with --%s-format editable to keep it, or give "
                       "--%s to write it by one",
                       n->part, n->part, n->schema_option);
    if (slice_equal_str(format, "hex"))
        return read_hex(member, part, arena, &out->bytes, msg);
    if (!slice_is_null(take_text(line, n->branches)))
        return refuse_member(part, "does not tell which branch a union has", msg);
    bool has_own = !p->is_named && !slice_is_null(id);
    if (!has_own && (!p->choice || (!p->is_named && !slice_is_null(format))))
        return refuse_member(part, "is decoded, and there is no schema to write it by", msg);
    int err = has_own ? 0 : load_chosen(e, part, msg);
    struct encoding encoding = encoding_of(e, part);
    if (err != 0 || (has_own && (err = acquire(e, part, id, &encoding.schema, msg)) != 0))
        return err;
    if (!p->message && encoding.schema->type == SCHEMA_PROTOBUF)
        encoding.message = message;
    err = write_member(&encoding, member, arena, out, msg);
    if (has_own)
        registry_release(e->registry, encoding.schema);
    return err;
}

int record_encode_line(struct record_encoding *e, struct slice line, struct arena *arena,
                       struct producer_record *r, struct errmsg *msg)
{
    struct tree_builder b = {.arena = arena, .bytes_left = TREE_BYTES_MAX};
    struct datum *tree = datum_from_json(&b, line);
    if (b.problem || tree->kind != DATUM_OBJECT)
        return err_set(msg, ERR_INVALID, "%s", b.problem ? b.problem : "a record is a JSON object");
    struct encoded encoded[DECODER_PARTS] = {0};
    int err = 0;
    for (int part = 0; err == 0 && part < DECODER_PARTS; part++) {
        err = encode_member(e, part, tree, arena, &encoded[part], msg);
        if (err == 0 && !slice_is_null(encoded[part].bytes))
            member_of(tree, part)->kind = DATUM_NULL;
    }
    if (err != 0)
        return err;
    struct strbuf rest = {0};
    (void)datum_to_json(tree, SIZE_MAX, &rest);
    err = record_from_json(strbuf_slice(&rest), arena, r, msg);
    strbuf_fini(&rest);
    for (int part = 0; err == 0 && part < DECODER_PARTS; part++)
        if (!slice_is_null(encoded[part].bytes))
            place(encoded[part], part, arena, r);
    return err || member_of(tree, DECODER_KEY) ? err : encode_part(e, DECODER_KEY, arena, r, msg); // of --key
}
