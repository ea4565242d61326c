// SPDX-License-Identifier: Apache-2.0
// Chooses the format of a key or a value, and reads it within limits that follow from its size.
#include "core/decode/decoder.h"

#include "core/base/bytes.h"
#include "core/decode/connect_json.h"
#include "core/decode/datum_json.h"
#include "core/decode/internal_topics.h"

// A part may take the first of these, and the second for each of its bytes.
#define TREE_BYTES_FIRST (128 << 10)
#define TREE_BYTES_PER_BYTE 1024
#define INTERNAL_BYTES_PER_BYTE 32 // jansson's tree has no limit of its own

static const char *const format_names[] = {"auto",  "editable", "text",     "hex",     "integer",
                                           "float", "uuid",     "protobuf", "connect", "avro",
                                           "json",  "internal", "null"};

const char *data_format_name(enum data_format format)
{
    return format_names[format];
}

bool data_format_parse(const char *name, enum data_format *out)
{
    for (*out = FORMAT_AUTO; *out <= FORMAT_CONNECT; ++*out)
        if (strcmp(name, format_names[*out]) == 0)
            return true;
    return false;
}

void decoder_begin(struct decoder *d, struct slice topic, const struct record *r)
{
    d->topic = topic;
    d->record = r;
    for (int part = 0; part < DECODER_PARTS; part++) {
        if (d->parts[part].format == FORMAT_AUTO)
            continue;
        if (d->parts[part].schema)
            registry_release(d->registry, d->parts[part].schema);
        d->parts[part] = (struct decoded){0};
        arena_reset(&d->arenas[part]);
    }
}

void decoder_fini(struct decoder *d)
{
    decoder_begin(d, SLICE_NULL, NULL);
    for (int part = 0; part < DECODER_PARTS; part++) {
        arena_fini(&d->arenas[part]);
        strbuf_fini(&d->texts[part]);
    }
}

// ---- the formats

static const struct datum *read_fixed(struct tree_builder *b, enum data_format format, struct slice bytes)
{
    struct datum *out = datum_add(b, NULL, SLICE_NULL);
    uint64_t bits = bytes.len > 0 && bytes.data[0] >= 0x80 ? UINT64_MAX : 0;
    for (size_t i = 0; i < bytes.len && i < 8; i++)
        bits = bits << 8 | bytes.data[i];
    if (format == FORMAT_UUID && bytes.len == 16)
        datum_set_uuid(b, out, bytes.data);
    else if (format == FORMAT_FLOAT && (bytes.len == 4 || bytes.len == 8))
        datum_set_real(out, bytes.len == 4 ? DATUM_FLOAT : DATUM_DOUBLE, bits);
    else if (format == FORMAT_INTEGER && bytes.len > 0 && bytes.len <= 8)
        datum_set_integer(out, DATUM_INTEGER, (int64_t)bits);
    else
        (void)tree_fail(b, "its size does not fit");
    return out;
}

bool decoder_guess_integer(struct slice bytes, int64_t *out)
{
    if ((bytes.len != 4 && bytes.len != 8) || is_plain_text(bytes))
        return false;
    *out = bytes.len == 4 ? (int32_t)bytes_load_be32(bytes.data) : (int64_t)bytes_load_be64(bytes.data);
    return true;
}

// FORMAT_TEXT or FORMAT_CONNECT.
static const struct datum *read_json(struct decoded *out, struct tree_builder *b, enum data_format format)
{
    struct datum *tree = datum_from_json(b, out->bytes);
    bool is_envelope = connect_json_apply(b, tree);
    if (format == FORMAT_CONNECT && is_envelope)
        out->preview = connect_json_preview(b, tree);
    else if (format == FORMAT_CONNECT)
        (void)tree_fail(b, "it is no object of a schema and a payload");
    return tree;
}

static const struct datum *read_internal(struct decoder *d, enum decoder_part part, struct tree_builder *b)
{
    struct slice bytes = d->parts[part].bytes;
    enum kp_message_kind kind;
    struct errmsg msg = {""};
    if (!internal_topic_kind(d->topic, &kind) || !tree_spend(b, INTERNAL_BYTES_PER_BYTE * bytes.len))
        return NULL;
    json_t *json = internal_record_json(kind, d->record->key, part == DECODER_VALUE, bytes, b->arena, &msg);
    if (!json) {
        (void)tree_fail(b, arena_printf(b->arena, "%s", msg.text));
        return NULL;
    }
    size_t len = json_dumpb(json, NULL, 0, JSON_COMPACT);
    char *text = tree_array(b, len, 1);
    if (text)
        (void)json_dumpb(json, text, len, JSON_COMPACT);
    json_decref(json);
    return text ? datum_from_json(b, slice_of(text, len)) : NULL;
}

// `path` holds the indexes of a Protobuf message if they came in a header. Otherwise it is null.
static const struct datum *read_with_schema(struct decoded *out, struct tree_builder *b, struct slice path,
                                            struct slice bytes)
{
    const struct schema *schema = out->schema;
    if (schema->type == SCHEMA_JSON)
        return datum_from_json(b, bytes);
    if (schema->type == SCHEMA_AVRO) {
        out->type_name = schema->avro->name;
        return avro_read(b, schema->avro, bytes);
    }
    const struct proto_type *type = proto_take_path(b, schema->file, slice_is_null(path) ? &bytes : &path);
    out->type_name = type ? type->name : SLICE_NULL;
    const struct datum *tree = proto_read(b, type, bytes);
    if (b->undefined_type.len > 0 && tree_spend(b, b->undefined_type.len))
        out->note =
            arena_printf(b->arena,
                         "the type " SLICE_FMT
                         " is shown without names, because the schema has no reference that defines it",
                         SLICE_ARG(b->undefined_type));
    return tree;
}

// ---- attempts

struct attempt {
    enum data_format format;
    struct slice bytes;
    bool with_schema;
    struct slice path;   // see read_with_schema
    const char *problem; // set by `attempt`
    bool exhausted;      // the same
};

static size_t limit_of(const struct decoder *d, enum decoder_part part)
{
    size_t limit = TREE_BYTES_FIRST + TREE_BYTES_PER_BYTE * d->parts[part].bytes.len;
    return limit < d->bytes_max ? limit : d->bytes_max;
}

static bool may_grow(struct decoder *d, enum decoder_part part)
{
    return limit_of(d, part) == d->bytes_max && d->grow && d->grow(d);
}

static const struct datum *read_tree(struct decoder *d, enum decoder_part part, const struct attempt *a,
                                     struct tree_builder *b)
{
    if (a->with_schema)
        return read_with_schema(&d->parts[part], b, a->path, a->bytes);
    switch (a->format) {
    case FORMAT_INTERNAL:
        return read_internal(d, part, b);
    case FORMAT_PROTOBUF:
        return proto_read(b, NULL, a->bytes);
    case FORMAT_TEXT:
    case FORMAT_CONNECT:
        return read_json(&d->parts[part], b, a->format);
    default:
        return read_fixed(b, a->format, a->bytes);
    }
}

static bool attempt(struct decoder *d, enum decoder_part part, struct attempt *a)
{
    struct decoded *out = &d->parts[part];
    struct tree_builder b = {.arena = &d->arenas[part],
                             .bytes_left = limit_of(d, part),
                             .names_branches = d->formats[part] == FORMAT_EDITABLE};
    const struct datum *tree = read_tree(d, part, a, &b);
    d->work += (int64_t)(limit_of(d, part) - b.bytes_left);
    if (b.exhausted)
        arena_reset(b.arena);
    if (b.exhausted && may_grow(d, part))
        return attempt(d, part, a);
    a->exhausted = b.exhausted;
    a->problem = b.exhausted && limit_of(d, part) == d->bytes_max ? "it is too large" : b.problem;
    out->format = b.problem ? FORMAT_HEX : a->format;
    out->tree = b.problem ? NULL : tree;
    out->hides_branch = b.hides_branch && !b.problem;
    return !b.problem;
}

static void read_as(struct decoder *d, enum decoder_part part, enum data_format format)
{
    struct attempt a = {.format = format, .bytes = d->parts[part].bytes};
    if (!attempt(d, part, &a))
        d->parts[part].note =
            arena_printf(&d->arenas[part], "it cannot be read as %s: %s", format_names[format], a.problem);
}

static void read_text(struct decoder *d, enum decoder_part part)
{
    struct decoded *out = &d->parts[part];
    if (!d->previews || d->formats[part] != FORMAT_AUTO || !connect_json_begins(out->bytes) ||
        !attempt(d, part, &(struct attempt){.format = FORMAT_CONNECT, .bytes = out->bytes}))
        out->format = FORMAT_TEXT;
}

static void guess(struct decoder *d, enum decoder_part part)
{
    struct decoded *out = &d->parts[part];
    struct slice bytes = out->bytes;
    if (d->formats[part] == FORMAT_EDITABLE)
        return;
    bool is_uuid =
        bytes.len == 16 && bytes.data[8] >> 6 == 2 && bytes.data[6] >= 0x10 && bytes.data[6] < 0x90;
    struct attempt a = {.format = is_uuid ? FORMAT_UUID : FORMAT_PROTOBUF, .bytes = bytes};
    out->guessed = attempt(d, part, &a);
    if (!out->guessed && (bytes.len == 4 || bytes.len == 8))
        out->guessed = attempt(d, part, &(struct attempt){.format = FORMAT_INTEGER, .bytes = bytes});
    if (!out->guessed)
        out->note =
            a.exhausted ? a.problem : "it is not text, has no schema id and looks like no known format";
}

// ---- schemas

// Byte 0 and a 4-byte id, or byte 1 and a GUID. Consumes them.
static bool take_schema_id(struct slice *in, bool guid_allowed, struct uuid *out)
{
    size_t len = in->len == 0 ? 0 : in->data[0] == 0 ? 4 : in->data[0] == 1 && guid_allowed ? 16 : 0;
    if (len == 0 || in->len <= len || (len == 4 && (int32_t)bytes_load_be32(in->data + 1) <= 0))
        return false;
    *out = schema_id_of(in->data + 1, len);
    *in = slice_of(in->data + 1 + len, in->len - 1 - len);
    return true;
}

const char *decoder_id_header(enum decoder_part part)
{
    return part == DECODER_KEY ? "__key_schema_id" : "__value_schema_id";
}

static bool find_schema_id(struct decoder *d, enum decoder_part part, struct attempt *a)
{
    struct slice name = slice_str(decoder_id_header(part));
    struct uuid *id = &d->parts[part].schema_id;
    struct record_header h;
    for (struct slice rest = d->record->headers; record_header_next(&rest, &h);)
        if (slice_equal(h.key, name) && take_schema_id(&h.value, true, id))
            a->path = h.value;
    return !slice_is_null(a->path) || take_schema_id(&a->bytes, d->registry != NULL, id);
}

static int acquire_schema(struct decoder *d, enum decoder_part part, struct errmsg *msg)
{
    if (!d->registry)
        return err_set(msg, ERR_NOTFOUND, "%s", d->no_registry);
    struct decoded *out = &d->parts[part];
    struct schema_key key;
    schema_key_init(&key, out->schema_id, d->topic, part == DECODER_KEY);
    int err;
    while ((err = registry_acquire(d->registry, &key, &out->schema, msg)) == ERR_AGAIN && d->waits)
        registry_load_wanted(d->registry);
    d->pending |= err == ERR_AGAIN;
    out->registry_failed = err != 0 && err != ERR_NOTFOUND && err != ERR_INVALID;
    return err;
}

// Any binary value may begin with 0 or 1, so one whose id is not in the registry is still guessed at.
static void read_named_schema(struct decoder *d, enum decoder_part part, struct attempt *a)
{
    static const enum data_format formats[] = {
        [SCHEMA_AVRO] = FORMAT_AVRO, [SCHEMA_PROTOBUF] = FORMAT_PROTOBUF, [SCHEMA_JSON] = FORMAT_JSON};
    struct decoded *out = &d->parts[part];
    struct errmsg msg;
    int err = acquire_schema(d, part, &msg);
    if (err == 0) {
        a->format = formats[out->schema->type];
        if (attempt(d, part, a))
            return;
        (void)err_set(&msg, ERR_INVALID, "the data cannot be read with it: %s", a->problem);
    }
    char id[SCHEMA_ID_TEXT_BYTES];
    (void)schema_id_format(out->schema_id, id);
    if (err == ERR_NOTFOUND && slice_is_null(a->path))
        guess(d, part);
    out->note = arena_printf(&d->arenas[part], "schema %s: %s", id, msg.text);
}

static struct decoded *decode(struct decoder *d, enum decoder_part part)
{
    struct decoded *out = &d->parts[part];
    if (out->format != FORMAT_AUTO)
        return out;
    enum data_format format = d->formats[part];
    enum kp_message_kind kind;
    struct attempt a = {.bytes = part == DECODER_KEY ? d->record->key : d->record->value,
                        .with_schema = true};
    *out = (struct decoded){.format = FORMAT_HEX, .bytes = a.bytes};
    if (slice_is_null(out->bytes))
        out->format = FORMAT_NULL;
    else if (format == FORMAT_TEXT && slice_is_utf8(out->bytes))
        out->format = FORMAT_TEXT;
    else if (format == FORMAT_TEXT || format == FORMAT_HEX)
        out->note = format == FORMAT_TEXT ? "it is not UTF-8" : NULL;
    else if (format == FORMAT_AUTO && internal_topic_kind(d->topic, &kind))
        read_as(d, part, FORMAT_INTERNAL);
    else if (format != FORMAT_AUTO && format != FORMAT_EDITABLE)
        read_as(d, part, format);
    else if (find_schema_id(d, part, &a))
        read_named_schema(d, part, &a);
    else if (is_plain_text(out->bytes))
        read_text(d, part);
    else
        guess(d, part);
    return out;
}

const struct decoded *decoder_show(struct decoder *d, enum decoder_part part)
{
    struct decoded *out = decode(d, part);
    struct strbuf *text = &d->texts[part];
    if (!out->tree || out->format == FORMAT_TEXT || !slice_is_null(out->json))
        return out;
    bool whole;
    do {
        strbuf_clear(text);
        whole =
            datum_to_json(out->format == FORMAT_CONNECT ? out->preview : out->tree, limit_of(d, part), text);
        d->work += (int64_t)text->len;
    } while (!whole && may_grow(d, part));
    if (whole) {
        out->json = strbuf_slice(text);
    } else {
        out->format = FORMAT_HEX;
        out->tree = NULL;
        out->note = "its text is too large";
    }
    return out;
}

const struct datum *decoder_tree(struct decoder *d, enum decoder_part part)
{
    static const struct datum null = {.kind = DATUM_NULL};
    struct decoded *out = decode(d, part);
    if (out->format != FORMAT_TEXT || out->tree)
        return out->format == FORMAT_NULL ? &null : out->tree;
    struct attempt a = {.format = FORMAT_TEXT, .bytes = out->bytes};
    struct slice start = out->bytes;
    if (d->formats[part] != FORMAT_TEXT && (json_take(&start, "{") || json_take(&start, "[")) &&
        attempt(d, part, &a))
        return out->tree;
    out->format = FORMAT_TEXT;
    out->note = a.exhausted ? a.problem : NULL;
    struct datum string = {.kind = DATUM_STRING, .text = out->bytes};
    return out->tree = a.exhausted ? NULL : arena_dup(&d->arenas[part], &string, sizeof string);
}
