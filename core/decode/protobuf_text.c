// SPDX-License-Identifier: Apache-2.0
// Translates a .proto file into the parts of its descriptor that reading and writing need.
//
// The registry has checked the file, so services and the options that affect neither the wire nor JSON are
// only skipped.
#include <ctype.h>
#include <stdlib.h>

#include "core/base/bytes.h"
#include "core/base/strbuf.h"
#include "core/base/unicode.h"
#include "core/decode/descriptor.h"
#include "core/decode/protobuf.h"

#define STATEMENT_BYTES 64 // what one costs beyond its text

struct parser {
    struct tree_builder *b;
    struct slice rest;
    struct slice token; // the next; empty at the end and after a problem
};

// The descriptor of a file or a message, as far as it has been read.
struct scope {
    bool is_file;
    struct strbuf out;
    struct strbuf map_entries; // come last, because the indexes in a record count only the written messages
    uint32_t oneofs, imports;
    struct features features; // of a file
};

// ---- tokens

static bool is_word_character(uint8_t c)
{
    return isalnum(c) || c == '_' || c == '.';
}

// The length of the space or comment at the start; 0 if a token is there.
static size_t blank_length(struct slice in)
{
    if (in.len < 2 || in.data[0] != '/' || (in.data[1] != '/' && in.data[1] != '*'))
        return in.len > 0 && isspace(in.data[0]);
    struct slice closer = slice_str(in.data[1] == '/' ? "\n" : "*/");
    const uint8_t *end = memmem(in.data + 2, in.len - 2, closer.data, closer.len);
    return end ? (size_t)(end - in.data) + closer.len : in.len;
}

// Returns the token that it moves past.
static struct slice advance(struct parser *p)
{
    struct slice passed = p->token, *in = &p->rest;
    for (size_t blank; !p->b->problem && (blank = blank_length(*in)) > 0;)
        (void)tree_take(p->b, in, blank);
    size_t len = in->len > 0;
    if (len && (*in->data == '"' || *in->data == '\'')) {
        while (len < in->len && in->data[len] != *in->data)
            len += in->data[len] == '\\' ? 2 : 1;
        len++;
    } else if (len && is_word_character(*in->data)) {
        while (len < in->len && is_word_character(in->data[len]))
            len++;
    }
    p->token = tree_take(p->b, in, len);
    return passed;
}

static bool is_next(const struct parser *p, const char *token)
{
    return slice_equal_str(p->token, token);
}

static bool is_string_next(const struct parser *p)
{
    return p->token.len >= 2 && (p->token.data[0] == '"' || p->token.data[0] == '\'');
}

static bool take(struct parser *p, const char *token)
{
    return is_next(p, token) && advance(p).len > 0;
}

static void fail(struct parser *p)
{
    if (!p->b->problem)
        (void)tree_fail(p->b, p->token.len == 0
                                  ? "the .proto file ends too early"
                                  : arena_printf(p->b->arena, "the .proto file has an unexpected '%.*s'",
                                                 (int)(p->token.len < 40 ? p->token.len : 40),
                                                 (const char *)p->token.data));
    p->token.len = 0;
}

static void expect(struct parser *p, const char *token)
{
    if (!take(p, token))
        fail(p);
}

static struct slice take_word(struct parser *p)
{
    if (p->token.len == 0 || !is_word_character(p->token.data[0]))
        fail(p);
    return advance(p);
}

// Space and comments may stand around the dots of a name.
static struct slice take_name(struct parser *p)
{
    struct strbuf name = {0};
    do
        strbuf_add_slice(&name, take_word(p));
    while (p->token.len > 0 && (p->token.data[0] == '.' || name.data[name.len - 1] == '.'));
    struct slice whole = tree_copy(p->b, strbuf_slice(&name));
    strbuf_fini(&name);
    return whole;
}

// Without the quotes. Strings that follow each other are joined, and escapes stay as they are.
static struct slice take_string(struct parser *p)
{
    struct strbuf text = {0};
    do {
        if (is_string_next(p))
            strbuf_add(&text, p->token.data + 1, p->token.len - 2);
        else
            fail(p);
        (void)advance(p);
    } while (is_string_next(p));
    struct slice whole = tree_copy(p->b, strbuf_slice(&text));
    strbuf_fini(&text);
    return whole;
}

// "= NUMBER", in decimal, octal or hex.
static int64_t take_number(struct parser *p)
{
    char text[32] = "", *end;
    expect(p, "=");
    bool negative = take(p, "-");
    memcpy(text, p->token.data, p->token.len < sizeof text ? p->token.len : 0);
    int64_t number = strtoll(text, &end, 0);
    if (end == text || *end)
        fail(p);
    (void)advance(p);
    return negative ? -number : number;
}

// Up to and including the first `end` or closing brace that is in no brackets.
static void skip_to(struct parser *p, const char *end)
{
    for (int depth = 0; p->token.len > 0;) {
        bool closes = is_next(p, "}"), ends = is_next(p, end);
        depth += is_next(p, "{") + is_next(p, "[") - closes - is_next(p, "]");
        (void)advance(p);
        if (depth <= 0 && (ends || closes))
            return;
    }
    fail(p);
}

// One that any block may have.
static bool skip_statement(struct parser *p)
{
    bool skipped = is_next(p, ";") || is_next(p, "option") || is_next(p, "reserved");
    if (skipped)
        skip_to(p, ";");
    return skipped;
}

// Reads "NAME = VALUE", and notes the features that it sets. The option packed counts as one.
static void read_option(struct parser *p, struct features *features)
{
    static const struct {
        const char *name, *values[3]; // numbered from 1
        int number;
    } known[] = {{"field_presence", {"EXPLICIT", "IMPLICIT", "LEGACY_REQUIRED"}, FEATURE_PRESENCE},
                 {"enum_type", {"OPEN", "CLOSED"}, FEATURE_ENUM},
                 {"repeated_field_encoding", {"PACKED", "EXPANDED"}, FEATURE_REPEATED},
                 {"message_encoding", {"LENGTH_PREFIXED", "DELIMITED"}, FEATURE_MESSAGE},
                 {"packed", {"true", "false"}, FEATURE_REPEATED}};
    const size_t count = sizeof known / sizeof *known, prefix = strlen("features.");
    bool counts = is_next(p, "features") || is_next(p, "packed") ||
                  (p->token.len > prefix && memcmp(p->token.data, "features.", prefix) == 0);
    size_t named = count;
    for (int depth = 0; p->token.len > 0; (void)advance(p)) {
        if (depth == 0 && (is_next(p, ";") || is_next(p, ",") || is_next(p, "]")))
            return;
        depth += is_next(p, "{") + is_next(p, "[") - is_next(p, "}") - is_next(p, "]");
        const uint8_t *dot = memrchr(p->token.data, '.', p->token.len);
        struct slice word =
            dot ? slice_of(dot + 1, p->token.len - (size_t)(dot + 1 - p->token.data)) : p->token;
        for (size_t i = 0; counts && i < count; i++)
            named = slice_equal_str(word, known[i].name) ? i : named;
        for (unsigned char i = 0; named < count && i < 3 && known[named].values[i]; i++)
            if (is_next(p, known[named].values[i]))
                features->values[known[named].number] = i + 1;
    }
}

// False after the closing brace of a block, or after a problem.
static bool has_statement(struct parser *p)
{
    if (p->token.len == 0)
        fail(p);
    return tree_spend(p->b, STATEMENT_BYTES) && !take(p, "}");
}

// ---- the descriptor

static void put_varint(struct strbuf *out, uint64_t value)
{
    uint8_t bytes[VARLONG_BYTES_MAX];
    strbuf_add(out, bytes, uvarlong_write(bytes, value));
}

static void put_number(struct strbuf *out, uint32_t field, int64_t value)
{
    put_varint(out, field << 3 | WIRE_VARINT);
    put_varint(out, (uint64_t)value);
}

static void put_bytes(struct strbuf *out, uint32_t field, struct slice bytes)
{
    put_varint(out, field << 3 | WIRE_SIZED);
    put_varint(out, bytes.len);
    strbuf_add_slice(out, bytes);
}

// Frees `part`.
static void put_part(struct strbuf *out, uint32_t field, struct strbuf *part)
{
    put_bytes(out, field, strbuf_slice(part));
    strbuf_fini(part);
}

// `number` is that of the features in the options of the file, field or enum.
static void put_features(struct strbuf *out, uint32_t number, struct features features)
{
    struct strbuf feature_set = {0}, options = {0};
    for (uint32_t i = 0; i < FEATURES_END; i++)
        if (features.values[i] != 0)
            put_number(&feature_set, i, features.values[i]);
    if (feature_set.len == 0)
        return;
    put_part(&options, number, &feature_set);
    put_part(out, options_with_features(number), &options);
}

// Adds to what `field` holds already, and frees it.
static void put_field(struct strbuf *out, struct strbuf *field, struct slice type, struct slice name,
                      int64_t number)
{
    static const char *const scalars[PROTO_KINDS] = {
        [PROTO_DOUBLE] = "double",     [PROTO_FLOAT] = "float",   [PROTO_INT64] = "int64",
        [PROTO_UINT64] = "uint64",     [PROTO_INT32] = "int32",   [PROTO_FIXED64] = "fixed64",
        [PROTO_FIXED32] = "fixed32",   [PROTO_BOOL] = "bool",     [PROTO_STRING] = "string",
        [PROTO_BYTES] = "bytes",       [PROTO_UINT32] = "uint32", [PROTO_SFIXED32] = "sfixed32",
        [PROTO_SFIXED64] = "sfixed64", [PROTO_SINT32] = "sint32", [PROTO_SINT64] = "sint64"};
    int kind = PROTO_KINDS - 1;
    while (kind > PROTO_UNRESOLVED && !slice_equal_str(type, scalars[kind]))
        kind--;
    put_bytes(field, FIELD_NAME, name);
    put_number(field, FIELD_NUMBER, number);
    if (kind == PROTO_UNRESOLVED)
        put_bytes(field, FIELD_TYPE_NAME, type);
    else
        put_number(field, FIELD_TYPE, kind);
    put_part(out, TYPE_FIELD, field);
}

// ---- statements

static void read_message(struct parser *p, struct scope *parent, struct slice name);

static void read_enum(struct parser *p, struct scope *parent)
{
    struct strbuf type = {0}, value = {0};
    struct features features = {{0}};
    put_bytes(&type, TYPE_NAME, take_word(p));
    expect(p, "{");
    while (has_statement(p)) {
        if (take(p, "option")) {
            read_option(p, &features);
            expect(p, ";");
            continue;
        }
        if (skip_statement(p))
            continue;
        put_bytes(&value, FIELD_NAME, take_word(p));
        put_number(&value, VALUE_NUMBER, take_number(p));
        put_part(&type, TYPE_FIELD, &value);
        skip_to(p, ";");
    }
    put_features(&type, ENUM_FEATURES, features);
    put_part(&parent->out, parent->is_file ? FILE_ENUM : MESSAGE_ENUM, &type);
}

// After "map <". Defines the message for the entries, and returns its name. *name is that of the field.
static struct slice read_map(struct parser *p, struct scope *s, struct slice *name)
{
    struct strbuf entry = {0}, field = {0};
    put_field(&entry, &field, take_word(p), SLICE_LIT("key"), 1);
    expect(p, ",");
    put_field(&entry, &field, take_name(p), SLICE_LIT("value"), 2);
    expect(p, ">");
    *name = take_word(p);
    (void)tree_spend(p->b, name->len);
    struct slice type = slice_str(arena_printf(p->b->arena, SLICE_FMT "Entry", SLICE_ARG(*name)));
    put_bytes(&entry, TYPE_NAME, type);
    put_part(&s->map_entries, MESSAGE_NESTED, &entry);
    return type;
}

static void read_field_options(struct parser *p, struct strbuf *field)
{
    struct features features = {{0}};
    if (!take(p, "["))
        return;
    do {
        if (take(p, "json_name") && take(p, "="))
            put_bytes(field, FIELD_JSON_NAME, take_string(p));
        else
            read_option(p, &features);
    } while (take(p, ","));
    expect(p, "]");
    put_features(field, FIELD_FEATURES, features);
}

// Adds the field to `out`, and the type of a map or a group to `s`. `oneof` is its index plus 1, or 0.
static void read_field(struct parser *p, struct scope *s, uint32_t oneof, struct strbuf *out)
{
    struct strbuf field = {0};
    bool repeated = take(p, "repeated");
    bool required = !repeated && take(p, "required");
    put_number(&field, FIELD_OPTIONAL, required || (!repeated && take(p, "optional")));
    struct slice type = take_name(p), name;
    if (slice_equal_str(type, "map") && take(p, "<")) {
        type = read_map(p, s, &name);
        repeated = true;
    } else {
        name = take_word(p);
    }
    int64_t number = take_number(p);
    read_field_options(p, &field);
    if (slice_equal_str(type, "group") && is_next(p, "{")) {
        put_number(&field, FIELD_TYPE, PROTO_GROUP);
        read_message(p, s, type = name);
        uint8_t *lower = tree_array(p->b, name.len, 1);
        for (size_t i = 0; lower && i < name.len; i++)
            lower[i] = (uint8_t)tolower(name.data[i]);
        name.data = lower ? lower : name.data;
    } else {
        expect(p, ";");
    }
    if (repeated || required)
        put_number(&field, FIELD_LABEL, repeated ? LABEL_REPEATED : LABEL_REQUIRED);
    if (oneof)
        put_number(&field, FIELD_ONEOF, oneof - 1);
    put_field(out, &field, type, name, number);
}

static void read_oneof(struct parser *p, struct scope *s)
{
    (void)take_word(p);
    expect(p, "{");
    for (uint32_t oneof = ++s->oneofs; has_statement(p);)
        if (!skip_statement(p))
            read_field(p, s, oneof, &s->out);
}

// The fields are dropped. A group among them defines a message here, which counts in the indexes.
static void read_extend(struct parser *p, struct scope *s)
{
    struct strbuf dropped = {0};
    (void)take_name(p);
    expect(p, "{");
    while (has_statement(p))
        if (!skip_statement(p))
            read_field(p, s, 0, &dropped);
    strbuf_fini(&dropped);
}

// "export" and "local" can be names of types too, as in "local message = 1;".
static void skip_visibility(struct parser *p)
{
    struct parser ahead = *p;
    if ((take(&ahead, "export") || take(&ahead, "local")) &&
        (take(&ahead, "message") || take(&ahead, "enum")) && !is_next(&ahead, "="))
        (void)advance(p);
}

// A statement that a file and a message both may have.
static bool read_definition(struct parser *p, struct scope *s)
{
    skip_visibility(p);
    if (take(p, "message"))
        read_message(p, s, take_word(p));
    else if (take(p, "enum"))
        read_enum(p, s);
    else if (take(p, "extend"))
        read_extend(p, s);
    else
        return false;
    return true;
}

static void read_message(struct parser *p, struct scope *parent, struct slice name)
{
    struct scope s = {0};
    expect(p, "{");
    if (!tree_enter(p->b))
        return;
    put_bytes(&s.out, TYPE_NAME, name);
    while (has_statement(p)) {
        if (take(p, "oneof"))
            read_oneof(p, &s);
        else if (is_next(p, "extensions"))
            skip_to(p, ";");
        else if (!skip_statement(p) && !read_definition(p, &s))
            read_field(p, &s, 0, &s.out);
    }
    strbuf_add_slice(&s.out, strbuf_slice(&s.map_entries));
    strbuf_fini(&s.map_entries);
    put_part(&parent->out, parent->is_file ? FILE_MESSAGE : MESSAGE_NESTED, &s.out);
    tree_leave(p->b);
}

static void read_import(struct parser *p, struct scope *file)
{
    if (take(p, "public"))
        put_number(&file->out, FILE_PUBLIC_IMPORT, file->imports);
    else
        (void)(take(p, "weak") || take(p, "option"));
    put_bytes(&file->out, FILE_IMPORT, take_string(p));
    file->imports++;
}

// One that ends with a semicolon, or is empty.
static void read_file_statement(struct parser *p, struct scope *file)
{
    if (take(p, "package")) {
        put_bytes(&file->out, FILE_PACKAGE, take_name(p));
    } else if (take(p, "syntax") || take(p, "edition")) {
        expect(p, "=");
        put_bytes(&file->out, FILE_SYNTAX, take_string(p));
    } else if (take(p, "import")) {
        read_import(p, file);
    } else if (take(p, "option")) {
        read_option(p, &file->features);
    }
    expect(p, ";");
}

struct slice proto_translate(struct tree_builder *b, struct slice text)
{
    struct parser p = {b, text, SLICE_LIT("")};
    struct scope file = {.is_file = true};
    p.rest = unicode_without_utf8_mark(text);
    (void)advance(&p);
    while (p.token.len > 0 && tree_spend(b, STATEMENT_BYTES)) {
        if (is_next(&p, "service"))
            skip_to(&p, ";");
        else if (!read_definition(&p, &file))
            read_file_statement(&p, &file);
    }
    put_features(&file.out, FILE_FEATURES, file.features);
    strbuf_fini(&file.map_entries); // of an extension, where a map is not allowed
    struct slice descriptor = tree_copy(b, strbuf_slice(&file.out));
    strbuf_fini(&file.out);
    return descriptor;
}
