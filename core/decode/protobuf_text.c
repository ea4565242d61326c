// SPDX-License-Identifier: Apache-2.0
// Translates a .proto file into the parts of its descriptor that decoding needs.
//
// The registry has checked the file, so options, imports, services and extensions are only skipped.
#include <ctype.h>
#include <stdlib.h>

#include "core/base/bytes.h"
#include "core/base/strbuf.h"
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
    uint32_t oneofs;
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

// "= NUMBER", in decimal, octal or hex.
static int64_t take_number(struct parser *p)
{
    char text[16] = "", *end;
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

static bool skip_statement(struct parser *p)
{
    static const char *const openers[] = {";", "option", "reserved", "extensions", "extend"};
    for (size_t i = 0; i < sizeof openers / sizeof *openers; i++) {
        if (is_next(p, openers[i])) {
            skip_to(p, ";");
            return true;
        }
    }
    return false;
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
    put_bytes(&type, TYPE_NAME, take_word(p));
    expect(p, "{");
    while (has_statement(p)) {
        if (skip_statement(p))
            continue;
        put_bytes(&value, FIELD_NAME, take_word(p));
        put_number(&value, VALUE_NUMBER, take_number(p));
        put_part(&type, TYPE_FIELD, &value);
        skip_to(p, ";");
    }
    put_part(&parent->out, parent->is_file ? FILE_ENUM : MESSAGE_ENUM, &type);
}

// After "map <". Defines the message for the entries, and returns its name. *name is that of the field.
static struct slice read_map(struct parser *p, struct scope *s, struct slice *name)
{
    struct strbuf entry = {0}, field = {0};
    put_field(&entry, &field, take_word(p), SLICE_LIT("key"), 1);
    expect(p, ",");
    put_field(&entry, &field, take_word(p), SLICE_LIT("value"), 2);
    expect(p, ">");
    *name = take_word(p);
    (void)tree_spend(p->b, name->len);
    struct slice type = slice_str(arena_printf(p->b->arena, SLICE_FMT "Entry", SLICE_ARG(*name)));
    put_bytes(&entry, TYPE_NAME, type);
    put_part(&s->map_entries, MESSAGE_NESTED, &entry);
    return type;
}

// `oneof` is its index plus 1, or 0.
static void read_field(struct parser *p, struct scope *s, uint32_t oneof)
{
    struct strbuf field = {0};
    bool repeated = take(p, "repeated");
    put_number(&field, FIELD_OPTIONAL, !repeated && (take(p, "optional") || take(p, "required")));
    struct slice type = take_word(p), name;
    if (slice_equal_str(type, "map") && take(p, "<")) {
        type = read_map(p, s, &name);
        repeated = true;
    } else {
        name = take_word(p);
    }
    int64_t number = take_number(p);
    if (is_next(p, "["))
        skip_to(p, "]");
    if (slice_equal_str(type, "group") && is_next(p, "{")) {
        read_message(p, s, type = name);
        uint8_t *lower = tree_array(p->b, name.len, 1);
        for (size_t i = 0; lower && i < name.len; i++)
            lower[i] = (uint8_t)tolower(name.data[i]);
        name.data = lower ? lower : name.data;
    } else {
        expect(p, ";");
    }
    if (repeated)
        put_number(&field, FIELD_LABEL, LABEL_REPEATED);
    if (oneof)
        put_number(&field, FIELD_ONEOF, oneof - 1);
    put_field(&s->out, &field, type, name, number);
}

static void read_oneof(struct parser *p, struct scope *s)
{
    (void)take_word(p);
    expect(p, "{");
    for (uint32_t oneof = ++s->oneofs; has_statement(p);)
        if (!skip_statement(p))
            read_field(p, s, oneof);
}

static bool read_type(struct parser *p, struct scope *s)
{
    (void)(take(p, "export") || take(p, "local"));
    if (take(p, "message"))
        read_message(p, s, take_word(p));
    else if (take(p, "enum"))
        read_enum(p, s);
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
        else if (!skip_statement(p) && !read_type(p, &s))
            read_field(p, &s, 0);
    }
    strbuf_add_slice(&s.out, strbuf_slice(&s.map_entries));
    strbuf_fini(&s.map_entries);
    put_part(&parent->out, parent->is_file ? FILE_MESSAGE : MESSAGE_NESTED, &s.out);
    tree_leave(p->b);
}

struct slice proto_translate(struct tree_builder *b, struct slice text)
{
    struct parser p = {b, text, SLICE_LIT("")};
    struct scope file = {.is_file = true};
    (void)advance(&p);
    while (p.token.len > 0 && tree_spend(b, STATEMENT_BYTES)) {
        if (read_type(&p, &file))
            continue;
        if (take(&p, "package"))
            put_bytes(&file.out, FILE_PACKAGE, take_word(&p));
        else if (take(&p, "syntax") && take(&p, "=") && (take(&p, "\"proto3\"") || take(&p, "'proto3'")))
            put_bytes(&file.out, FILE_SYNTAX, SLICE_LIT("proto3"));
        skip_to(&p, ";");
    }
    struct slice descriptor = tree_copy(b, strbuf_slice(&file.out));
    strbuf_fini(&file.out);
    return descriptor;
}
