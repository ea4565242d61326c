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
#include "core/base/bytes.h"
#include "core/config/check.h"
#include "core/decode/datum_json.h"

#define TIMESTAMP_MAX (INT64_MAX / 2) // a batch stores differences, which must not overflow
#define BASE64_PIECE_BYTES 3072       // a multiple of 3, so that only the last piece is padded
#define COMPARED_MEMBERS_MAX 16

// ---- printing

// Only one thread prints, so these use the functions of stdio that take no lock.
static void print_text(const char *text, FILE *out)
{
    fwrite_unlocked(text, 1, strlen(text), out);
}

static void print_number(int64_t number, FILE *out)
{
    char text[20], *end = text + sizeof text, *at = end;
    uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;
    do
        *--at = (char)('0' + (rest % 10));
    while ((rest /= 10) > 0);
    if (number < 0)
        *--at = '-';
    fwrite_unlocked(at, 1, (size_t)(end - at), out);
}

static bool needs_escape(uint8_t c)
{
    return c < ' ' || c == '"' || c == '\\';
}

// The same for any of eight bytes. Subtracting N from a byte below 128 sets its top bit if it is below N.
static bool word_needs_escape(uint64_t word)
{
    const uint64_t ones = 0x0101010101010101;
    uint64_t below = (word - (ones * ' ')) | ((word ^ (ones * '"')) - ones) | ((word ^ (ones * '\\')) - ones);
    return (below & ~word & (ones * 0x80)) != 0;
}

static void print_escape(uint8_t c, FILE *out)
{
    static const char letters[128] = {
        ['"'] = '"', ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't'};
    putc_unlocked('\\', out);
    putc_unlocked(letters[c] ? letters[c] : 'u', out);
    for (int shift = 12; !letters[c] && shift >= 0; shift -= 4)
        putc_unlocked("0123456789ABCDEF"[c >> shift & 15], out);
}

// Long runs of plain text are found and copied by words. Where escapes are dense, single bytes are cheaper.
static void print_json_string(struct slice s, FILE *out)
{
    putc_unlocked('"', out);
    for (size_t at = 0; at < s.len;) {
        size_t start = at;
        while (s.len - at >= 8 && !word_needs_escape(bytes_load_le64(s.data + at)))
            at += 8;
        if (at - start > 8)
            fwrite_unlocked(s.data + start, 1, at - start, out);
        size_t end = s.len - at < 8 ? s.len : at + 8;
        for (at = at - start > 8 ? at : start; at < end; at++) {
            if (needs_escape(s.data[at]))
                print_escape(s.data[at], out);
            else
                putc_unlocked(s.data[at], out);
        }
    }
    putc_unlocked('"', out);
}

static void print_json_data(struct slice s, FILE *out)
{
    if (slice_is_null(s)) {
        print_text("null", out);
    } else if (slice_is_utf8(s)) {
        print_json_string(s, out);
    } else {
        print_text("{\"base64\":\"", out);
        for (size_t at = 0; at < s.len; at += BASE64_PIECE_BYTES) {
            char text[BASE64_ENCODED_BYTES(BASE64_PIECE_BYTES)];
            size_t len = s.len - at < BASE64_PIECE_BYTES ? s.len - at : BASE64_PIECE_BYTES;
            fwrite_unlocked(text, 1, base64_encode(BASE64_STANDARD, slice_of(s.data + at, len), text), out);
        }
        print_text("\"}", out);
    }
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

static void print_member(const char *name, const char *suffix, struct slice value, FILE *out)
{
    print_text(",\"", out);
    print_text(name, out);
    print_text(suffix, out);
    print_text("\":", out);
    print_json_data(value, out);
}

static void print_json_part(const struct record_format *f, enum decoder_part part, const struct record *r,
                            FILE *out)
{
    const char *name = part == DECODER_KEY ? "key" : "value";
    const struct decoded *d = f->decoder ? decoder_show(f->decoder, part) : NULL;
    if (!d || d->format == FORMAT_TEXT || d->format == FORMAT_NULL) {
        print_member(name, "", part == DECODER_KEY ? r->key : r->value, out);
        if (d && d->format == FORMAT_TEXT && f->decoder->formats[part] == FORMAT_EDITABLE)
            print_member(name, "_format", slice_str(data_format_name(d->format)), out);
        return;
    }
    const char *quote = d->format == FORMAT_HEX ? "\"" : "";
    fprintf(out, ",\"%s\":%s", name, quote);
    print_part(f, part, r, out);
    fprintf(out, "%s,\"%s_format\":\"%s\"", quote, name, data_format_name(d->format));
    char id[SCHEMA_ID_TEXT_BYTES];
    (void)schema_id_format(d->schema_id, id);
    if (d->schema)
        print_member(name, "_schema_id", slice_str(id), out);
    if (d->format == FORMAT_PROTOBUF && d->type_name.len > 0)
        print_member(name, "_message", d->type_name, out);
    if (d->format == FORMAT_AVRO && d->hides_branch)
        print_member(name, "_branches", SLICE_LIT("hidden"), out);
    if (d->note)
        print_member(name, "_note", slice_str(d->note), out);
}

static void print_json(const struct record_format *f, struct record_origin from, const struct record *r,
                       FILE *out)
{
    putc_unlocked('{', out);
    if (f->with_topic) {
        print_text("\"topic\":", out);
        print_json_data(slice_str(from.topic), out);
        putc_unlocked(',', out);
    }
    print_text("\"partition\":", out);
    print_number(from.partition, out);
    print_text(",\"offset\":", out);
    print_number(r->offset, out);
    print_text(",\"timestamp\":", out);
    print_number(r->timestamp, out);
    print_json_part(f, DECODER_KEY, r, out);
    print_json_part(f, DECODER_VALUE, r, out);
    print_text(",\"headers\":[", out);
    struct slice left = r->headers;
    struct record_header h;
    for (const char *opening = "{\"key\":"; record_header_next(&left, &h); opening = ",{\"key\":") {
        print_text(opening, out);
        print_json_data(h.key, out);
        print_member("value", "", h.value, out);
        putc_unlocked('}', out);
    }
    print_text("]}", out);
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

static int read_data(const struct datum *value, const char *what, struct arena *arena, struct slice *out,
                     struct errmsg *msg)
{
    const struct datum *encoded = datum_member(value, SLICE_LIT("base64"));
    const struct datum *text = encoded && datum_length(value) == 1 ? encoded : value;
    if (value && value->kind == DATUM_NULL) {
        *out = SLICE_NULL;
        return 0;
    }
    if (!text || text->kind != DATUM_STRING)
        return err_set(msg, ERR_INVALID, "%s must be a string, null or {\"base64\": TEXT}", what);
    uint8_t *data = arena_alloc(arena, text->text.len + BASE64_DECODED_BYTES(1));
    *out = slice_of(data, text->text.len);
    if (!encoded)
        memcpy(data, text->text.data, text->text.len);
    else if (!base64_decode(BASE64_STANDARD, text->text, data, &out->len))
        return err_set(msg, ERR_INVALID, "%s is not valid base64", what);
    return 0;
}

static int read_header(const struct datum *key, const struct datum *value, struct arena *arena,
                       struct record_header *out, struct errmsg *msg)
{
    int rc = read_data(key, "a header's key", arena, &out->key, msg);
    rc = rc ? rc : read_data(value, "a header's value", arena, &out->value, msg);
    if (rc == 0 && slice_is_null(out->key))
        return err_set(msg, ERR_INVALID, "a header's key cannot be null");
    return rc;
}

// Headers may also be an object, or kcat's array of alternating keys and values.
static int read_headers(const struct datum *list, struct arena *arena, struct producer_record *out,
                        struct errmsg *msg)
{
    if (list->kind == DATUM_NULL)
        return 0;
    if (list->kind != DATUM_ARRAY && list->kind != DATUM_OBJECT)
        return err_set(msg, ERR_INVALID, "headers must be an array of {\"key\": ..., \"value\": ...}");
    bool alternates = list->first && list->first->kind == DATUM_STRING;
    size_t count = 0, given = (size_t)out->headers_count;
    struct record_header *headers = arena_alloc(arena, (datum_length(list) + given + 1) * sizeof *headers);
    for (const struct datum *h = list->first; h; h = h->next) {
        const struct datum name = {.kind = DATUM_STRING, .text = h->name};
        const struct datum *key = datum_member(h, SLICE_LIT("key")),
                           *value = datum_member(h, SLICE_LIT("value"));
        if (list->kind == DATUM_OBJECT) {
            key = &name;
            value = h;
        } else if (alternates) {
            key = h;
            value = h = h->next;
        }
        int rc = read_header(key, value, arena, &headers[count++], msg);
        if (rc != 0 || !h)
            return rc;
    }
    for (size_t i = 0; i < given; i++)
        headers[count + i] = out->headers[i];
    out->headers = headers;
    out->headers_count = (int32_t)(count + given);
    return 0;
}

// The parser leaves a number of 19 digits as text.
static bool read_number(const struct datum *value, int64_t low, int64_t high, int64_t *out)
{
    if (value->kind == DATUM_INTEGER)
        *out = value->integer;
    else if (value->kind != DATUM_DECIMAL || !config_read_long(value->text, out))
        return false;
    return *out >= low && *out <= high;
}

static int read_field(const struct datum *field, struct arena *arena, struct producer_record *out,
                      struct errmsg *msg)
{
    struct slice name = field->name;
    if (slice_equal_str(name, "key"))
        return read_data(field, "key", arena, &out->key, msg);
    if (slice_equal_str(name, "value"))
        return read_data(field, "value", arena, &out->value, msg);
    if (slice_equal_str(name, "payload"))
        return read_data(field, "payload", arena, &out->value, msg);
    if (slice_equal_str(name, "headers"))
        return read_headers(field, arena, out, msg);
    if (slice_equal_str(name, "partition")) {
        int64_t partition;
        if (!read_number(field, 0, INT32_MAX, &partition))
            return err_set(msg, ERR_INVALID, "partition must be a number from 0");
        out->partition = (int32_t)partition;
        return 0;
    }
    if (slice_equal_str(name, "timestamp") || slice_equal_str(name, "ts"))
        return read_number(field, -TIMESTAMP_MAX, TIMESTAMP_MAX, &out->timestamp)
                   ? 0
                   : err_set(msg, ERR_INVALID, "timestamp must be in milliseconds since 1970");
    if (slice_equal_str(name, "offset") || slice_equal_str(name, "topic") ||
        slice_equal_str(name, "tstype") || slice_equal_str(name, "broker"))
        return 0;
    return err_set(msg, ERR_INVALID,
                   "a record has only key, value, headers, timestamp, partition and offset");
}

static bool has(const struct datum *record, const char *name)
{
    return datum_member(record, slice_str(name)) != NULL;
}

// Other JSON must not be taken for a tombstone. rpk omits the value of one, but gives its position.
static bool is_record(const struct datum *record)
{
    if (has(record, "payload"))
        return !has(record, "value");
    return has(record, "value") || (has(record, "topic") && has(record, "partition") &&
                                    has(record, "offset") && has(record, "timestamp"));
}

static bool has_replacement_character(struct slice text)
{
    return text.len > 0 && memmem(text.data, text.len, "\xef\xbf\xbd", 3) != NULL;
}

// The parser of datum_json.h is made for reading records, and so forgives what must not be written: it takes
// the last of two members with one name, and replaces half of a surrogate pair. True if it may have done so.
static bool is_doubtful(const struct datum *d)
{
    if (d->kind == DATUM_STRING)
        return has_replacement_character(d->text);
    if (d->kind != DATUM_OBJECT && d->kind != DATUM_ARRAY)
        return d->kind == DATUM_DOUBLE; // such as NaN
    size_t members = 0;
    for (const struct datum *item = d->first; item; item = item->next) {
        if (d->kind == DATUM_OBJECT &&
            (++members > COMPARED_MEMBERS_MAX || datum_member(d, item->name) != item ||
             has_replacement_character(item->name)))
            return true;
        if (is_doubtful(item))
            return true;
    }
    return false;
}

// jansson takes many times as long, but is strict and names the mistake.
static int check_strictly(struct slice line, struct errmsg *msg)
{
    json_error_t error;
    json_t *parsed =
        json_loadb((const char *)line.data, line.len, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &error);
    if (!parsed)
        return err_set(msg, ERR_INVALID, "it is not JSON: %s", error.text);
    json_decref(parsed);
    return 0;
}

int record_from_json(struct slice line, struct arena *arena, struct producer_record *out, struct errmsg *msg)
{
    struct tree_builder b = {.arena = arena, .bytes_left = SIZE_MAX / 2};
    const struct datum *record = datum_from_json(&b, line);
    int rc = b.problem || record->kind != DATUM_OBJECT || is_doubtful(record) ? check_strictly(line, msg) : 0;
    if (rc != 0 || b.problem)
        return rc ? rc : err_set(msg, ERR_INVALID, "%s", b.problem);
    if (has(record, "key_format") || has(record, "value_format"))
        return err_set(msg, ERR_INVALID, "the record is decoded: give --schema-registry to write it again");
    if (!is_record(record))
        return err_set(msg, ERR_INVALID,
                       "a record needs \"value\"; to send JSON as the value, omit --format");
    for (const struct datum *field = record->first; field && rc == 0; field = field->next)
        rc = read_field(field, arena, out, msg);
    return rc;
}
