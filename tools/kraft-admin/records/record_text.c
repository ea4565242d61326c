// SPDX-License-Identifier: Apache-2.0
// Prints records, and parses their JSON form.
//
// In JSON, a key, a value and both parts of a header are null, a string if they are UTF-8, or else
// {"base64": TEXT}. Every byte survives the way there and back. A key or value that is decoded is JSON
// itself, and has fields such as "value_format" beside it, so that produce takes the line only with a
// schema registry.
#include "tools/kraft-admin/records/record_text.h"

#include "core/base/base64.h"
#include "core/base/hex.h"
#include "core/base/mem.h"

#define TIMESTAMP_MAX (INT64_MAX / 2) // a batch stores differences, which must not overflow

// ---- printing

static json_t *data_json(struct slice s)
{
    if (slice_is_null(s))
        return json_null();
    json_t *text = json_stringn((const char *)s.data, s.len);
    if (text)
        return text;
    char *base64 = mem_alloc(BASE64_ENCODED_BYTES(s.len));
    base64_encode(BASE64_STANDARD, s, base64);
    text = json_pack("{s:s}", "base64", base64);
    mem_free(base64);
    return text;
}

static void print_data(const struct record_format *f, struct slice s, FILE *out)
{
    s = slice_is_null(s) ? slice_str(f->null_text) : s;
    fwrite(s.data, 1, s.len, out);
}

static void print_hex(struct slice s, FILE *out)
{
    char *digits = mem_alloc(HEX_BYTES(s.len));
    fwrite(digits, 1, (size_t)(hex_encode(s, digits) - digits), out);
    mem_free(digits);
}

static void print_part(const struct record_format *f, enum decoder_part part, const struct record *r,
                       FILE *out)
{
    const struct decoded *d = f->decoder ? decoder_show(f->decoder, part) : NULL;
    if (d && d->format == FORMAT_HEX)
        print_hex(d->bytes, out);
    else if (d && !slice_is_null(d->json))
        print_data(f, d->json, out);
    else
        print_data(f, part == DECODER_KEY ? r->key : r->value, out);
}

// Takes the reference.
static void print_member(const char *name, const char *suffix, json_t *value, FILE *out)
{
    fprintf(out, ",\"%s%s\":", name, suffix);
    json_dumpf(value, out, JSON_COMPACT | JSON_ENCODE_ANY);
    json_decref(value);
}

static void print_json_part(const struct record_format *f, enum decoder_part part, const struct record *r,
                            FILE *out)
{
    const char *name = part == DECODER_KEY ? "key" : "value";
    const struct decoded *d = f->decoder ? decoder_show(f->decoder, part) : NULL;
    if (!d || d->format == FORMAT_TEXT || d->format == FORMAT_NULL) {
        print_member(name, "", data_json(part == DECODER_KEY ? r->key : r->value), out);
        if (d && d->format == FORMAT_TEXT && f->decoder->formats[part] == FORMAT_EDITABLE)
            print_member(name, "_format", json_string(data_format_name(d->format)), out);
        return;
    }
    const char *quote = d->format == FORMAT_HEX ? "\"" : "";
    fprintf(out, ",\"%s\":%s", name, quote);
    print_part(f, part, r, out);
    fprintf(out, "%s,\"%s_format\":\"%s\"", quote, name, data_format_name(d->format));
    char id[SCHEMA_ID_TEXT_BYTES];
    (void)schema_id_format(d->schema_id, id);
    if (d->schema)
        print_member(name, "_schema_id", json_string(id), out);
    if (d->format == FORMAT_PROTOBUF && d->type_name.len > 0)
        print_member(name, "_message", data_json(d->type_name), out);
    if (d->format == FORMAT_AVRO && d->hides_branch)
        print_member(name, "_branches", json_string("hidden"), out);
    if (d->note)
        print_member(name, "_note", data_json(slice_str(d->note)), out);
}

static void print_json(const struct record_format *f, struct record_origin from, const struct record *r,
                       FILE *out)
{
    struct slice left = r->headers;
    struct record_header h;
    json_t *headers = json_array();
    while (record_header_next(&left, &h))
        json_array_append_new(headers,
                              json_pack("{s:o, s:o}", "key", data_json(h.key), "value", data_json(h.value)));
    json_t *position =
        json_pack("{s:s*, s:i, s:I, s:I}", "topic", f->with_topic ? from.topic : NULL, "partition",
                  from.partition, "offset", (json_int_t)r->offset, "timestamp", (json_int_t)r->timestamp);
    fputc('{', out);
    json_dumpf(position, out, JSON_COMPACT | JSON_EMBED);
    json_decref(position);
    print_json_part(f, DECODER_KEY, r, out);
    print_json_part(f, DECODER_VALUE, r, out);
    print_member("headers", "", headers, out);
    fputc('}', out);
}

// The format editable makes no guesses, and JSON keeps a header's bytes.
static bool shows_as_integer(const struct record_format *f, struct slice header_value, int64_t *number)
{
    return f->decoder && f->decoder->formats[DECODER_KEY] != FORMAT_EDITABLE &&
           f->decoder->formats[DECODER_VALUE] != FORMAT_EDITABLE &&
           decoder_guess_integer(header_value, number);
}

static void print_headers(const struct record_format *f, struct slice left, char between, FILE *out)
{
    struct record_header h;
    while (record_header_next(&left, &h)) {
        print_data(f, h.key, out);
        fputc(between, out);
        int64_t number;
        if (shows_as_integer(f, h.value, &number))
            fprintf(out, "%lld", (long long)number);
        else
            print_data(f, h.value, out);
        fputs(left.len > 0 ? f->header_separator : "", out);
    }
}

static void print_field(const struct record_format *f, char name, struct record_origin from,
                        const struct record *r, FILE *out)
{
    switch (name) {
    case 'k':
        print_part(f, DECODER_KEY, r, out);
        break;
    case 'v':
    case 's': // as in kcat
        print_part(f, DECODER_VALUE, r, out);
        break;
    case 'h':
        print_headers(f, r->headers, '=', out);
        break;
    case 'H':
        print_headers(f, r->headers, ':', out);
        fputs(r->headers_count > 0 ? "" : "NO_HEADERS", out);
        break;
    case 'Y':
        if (r->timestamp < 0)
            fputs("NO_TIMESTAMP", out);
        else
            fprintf(out, "%s:%lld", from.append_time ? "LogAppendTime" : "CreateTime",
                    (long long)r->timestamp);
        break;
    case 't':
        fputs(from.topic, out);
        break;
    case 'p':
        fprintf(out, "%d", from.partition);
        break;
    case 'o':
    case 'T':
        fprintf(out, "%lld", (long long)(name == 'o' ? r->offset : r->timestamp));
        break;
    default:
        fputc(name, out);
    }
}

// A final \n is left to the caller, who ends every record with one.
static void print_template(const struct record_format *f, struct record_origin from, const struct record *r,
                           FILE *out)
{
    for (const char *at = f->text; *at && strcmp(at, "\\n") != 0; at++) {
        if (*at == '%') {
            print_field(f, *++at, from, r, out);
        } else if (*at == '\\') {
            at++;
            fputc(*at == 'n' ? '\n' : *at == 't' ? '\t' : *at == 'r' ? '\r' : *at, out);
        } else {
            fputc(*at, out);
        }
    }
}

bool record_format_prints(const struct record_format *f, enum decoder_part part)
{
    if (f->kind != RECORD_TEMPLATE)
        return part == DECODER_VALUE || f->kind != RECORD_VALUE;
    for (const char *at = f->text; (at = strpbrk(at, "%\\")); at += 2)
        if (*at == '%' && strchr(part == DECODER_KEY ? "k" : "vs", at[1]))
            return true;
    return false;
}

static bool is_template(const char *text)
{
    for (const char *at = text; (at = strpbrk(at, "%\\")); at += 2)
        if (!at[1] || !strchr(*at == '%' ? "kvshHtpoTY%" : "ntr\\", at[1]))
            return false;
    return strchr(text, '%') != NULL;
}

bool record_format_parse(const char *name, const char *key_separator, struct record_format *out)
{
    static const char *const names[RECORD_TEMPLATE] = {"value", "key-value", "json"};
    *out = (struct record_format){
        .text = key_separator, .null_text = "null", .header_separator = ",", .record_separator = "\n"};
    for (; out->kind < RECORD_TEMPLATE; out->kind++)
        if (strcmp(name, names[out->kind]) == 0)
            return true;
    out->text = name;
    return is_template(name);
}

void record_print(const struct record_format *f, struct record_origin from, const struct record *r, FILE *out)
{
    if (f->kind == RECORD_KEY_VALUE) {
        print_part(f, DECODER_KEY, r, out);
        fputs(f->text, out);
    }
    if (f->kind == RECORD_JSON)
        print_json(f, from, r, out);
    else if (f->kind == RECORD_TEMPLATE)
        print_template(f, from, r, out);
    else
        print_part(f, DECODER_VALUE, r, out);
    fputs(f->record_separator, out);
}

// ---- parsing

static int read_data(const json_t *value, const char *what, struct arena *arena, struct slice *out,
                     struct errmsg *msg)
{
    const json_t *encoded = json_object_size(value) == 1 ? json_object_get(value, "base64") : NULL;
    const json_t *text = encoded ? encoded : value;
    if (json_is_null(value)) {
        *out = SLICE_NULL;
        return 0;
    }
    if (!json_is_string(text))
        return err_set(msg, ERR_INVALID, "%s must be a string, null or {\"base64\": TEXT}", what);
    struct slice given = slice_of(json_string_value(text), json_string_length(text));
    uint8_t *data = arena_alloc(arena, given.len + BASE64_DECODED_BYTES(1));
    *out = slice_of(data, given.len);
    if (!encoded)
        memcpy(data, given.data, given.len);
    else if (!base64_decode(BASE64_STANDARD, given, data, &out->len))
        return err_set(msg, ERR_INVALID, "%s is not valid base64", what);
    return 0;
}

// Headers may also be an object, or kcat's array of alternating keys and values.
static json_t *as_pairs(json_t *headers)
{
    bool flat = json_is_string(json_array_get(headers, 0));
    if (!flat && !json_is_object(headers) && !json_is_null(headers))
        return json_incref(headers);
    json_t *pairs = json_array();
    for (size_t i = 0; i < json_array_size(headers); i += 2)
        json_array_append_new(pairs, json_pack("{s:O, s:O*}", "key", json_array_get(headers, i), "value",
                                               json_array_get(headers, i + 1)));
    for (void *it = json_object_iter(headers); it; it = json_object_iter_next(headers, it))
        json_array_append_new(pairs, json_pack("{s:s, s:O}", "key", json_object_iter_key(it), "value",
                                               json_object_iter_value(it)));
    return pairs;
}

static int read_headers(const json_t *list, struct arena *arena, struct producer_record *out,
                        struct errmsg *msg)
{
    if (!json_is_array(list))
        return err_set(msg, ERR_INVALID, "headers must be an array of {\"key\": ..., \"value\": ...}");
    size_t count = json_array_size(list), given = (size_t)out->headers_count;
    struct record_header *headers = arena_alloc(arena, (count + given + 1) * sizeof *headers);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const json_t *h = json_array_get(list, i);
        rc = read_data(json_object_get(h, "key"), "a header's key", arena, &headers[i].key, msg);
        rc = rc ? rc
                : read_data(json_object_get(h, "value"), "a header's value", arena, &headers[i].value, msg);
        if (rc == 0 && slice_is_null(headers[i].key))
            rc = err_set(msg, ERR_INVALID, "a header's key cannot be null");
    }
    for (size_t i = 0; i < given; i++)
        headers[count + i] = out->headers[i];
    out->headers = headers;
    out->headers_count = (int32_t)(count + given);
    return rc;
}

static bool is_number_in(const json_t *value, int64_t low, int64_t high)
{
    return json_is_integer(value) && json_integer_value(value) >= low && json_integer_value(value) <= high;
}

static int read_field(const char *name, json_t *value, struct arena *arena, struct producer_record *out,
                      struct errmsg *msg)
{
    if (strcmp(name, "key") == 0)
        return read_data(value, name, arena, &out->key, msg);
    if (strcmp(name, "value") == 0 || strcmp(name, "payload") == 0)
        return read_data(value, name, arena, &out->value, msg);
    if (strcmp(name, "headers") == 0) {
        json_t *pairs = as_pairs(value);
        int rc = read_headers(pairs, arena, out, msg);
        json_decref(pairs);
        return rc;
    }
    if (strcmp(name, "partition") == 0) {
        out->partition = (int32_t)json_integer_value(value);
        return is_number_in(value, 0, INT32_MAX)
                   ? 0
                   : err_set(msg, ERR_INVALID, "partition must be a number from 0");
    }
    if (strcmp(name, "timestamp") == 0 || strcmp(name, "ts") == 0) {
        out->timestamp = json_integer_value(value);
        return is_number_in(value, -TIMESTAMP_MAX, TIMESTAMP_MAX)
                   ? 0
                   : err_set(msg, ERR_INVALID, "timestamp must be in milliseconds since 1970");
    }
    if (strcmp(name, "offset") == 0 || strcmp(name, "topic") == 0 || strcmp(name, "tstype") == 0 ||
        strcmp(name, "broker") == 0)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "a record has only key, value, headers, timestamp, partition and offset");
}

// Other JSON must not be taken for a tombstone. rpk omits the value of one, but gives its position.
static bool is_record(const json_t *record)
{
    bool placed = json_object_get(record, "topic") && json_object_get(record, "partition") &&
                  json_object_get(record, "offset");
    if (json_object_get(record, "payload"))
        return !json_object_get(record, "value");
    return json_object_get(record, "value") || (placed && json_object_get(record, "timestamp"));
}

int record_from_json(struct slice line, struct arena *arena, struct producer_record *out, struct errmsg *msg)
{
    json_error_t error;
    json_t *record =
        json_loadb((const char *)line.data, line.len, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &error);
    if (!record)
        return err_set(msg, ERR_INVALID, "it is not JSON: %s", error.text);
    int rc =
        is_record(record)
            ? 0
            : err_set(msg, ERR_INVALID, "a record needs \"value\"; to send JSON as the value, omit --format");
    if (json_object_get(record, "key_format") || json_object_get(record, "value_format"))
        rc = err_set(msg, ERR_INVALID, "the record is decoded: give --schema-registry to write it again");
    for (void *it = json_object_iter(record); it && rc == 0; it = json_object_iter_next(record, it))
        rc = read_field(json_object_iter_key(it), json_object_iter_value(it), arena, out, msg);
    json_decref(record);
    return rc;
}
