// SPDX-License-Identifier: Apache-2.0
// Unpacks batches, sorts out transactions, searches records and describes them.
#include "core/console/record_page.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/hex.h"
#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/decode/datum_json.h"
#include "core/monitor/reply.h"
#include "core/record/builder.h"

#define PAGE_BYTES (256 << 10)        // a page ends once it shows this much ...
#define SCAN_BYTES (32 << 20)         // ... or has looked at this much
#define ITEM_BYTES 256                // what a record or a header counts beyond its bytes
#define JSON_GROWTH 8                 // from those counts to a tree and its text
#define HEADER_SHARE_BYTES 32         // what a header takes of the preview beyond its bytes
#define SMALL_RECORD_BYTES (1 << 20)  // unpacking a larger record needs more memory to be claimed
#define LARGE_RECORD_BYTES (64 << 20) // the most that is unpacked, and at most a quarter of the share
#define DECODE_WORK_BYTES (128 << 20) // a page also ends once it has decoded into this much
#define SMALL_TREE_BYTES (128 << 10)  // decoding into more needs more memory to be claimed
#define LARGE_TREE_BYTES (16 << 20)   // the most, and together at most an eighth of the share
#define SEARCH_WINDOW_BYTES 16384
#define EXCERPT_BEFORE_BYTES 40
#define EXCERPT_BYTES 400

typedef struct kp_fetch_response_aborted_transaction aborted_transaction;

struct scan {
    struct record_page *page;
    const struct record_query *query;
    struct memory_claim *memory;
    uint8_t needle[RECORD_SEARCH_BYTES_MAX]; // in lower case
    uint32_t record_bytes_max;               // that may be unpacked now
    int64_t shown, shown_bytes;
    const uint8_t *batch;
    const char *kind;       // of its records
    struct decoder decoder; // at the current record
};

struct match {
    const char *part; // NULL: none
    struct slice bytes;
    size_t position;
    bool decoded; // `bytes` is the decoded text
};

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

// ---- searching

static void fold_case(uint8_t *to, const uint8_t *from, size_t len)
{
    for (size_t i = 0; i < len; i++)
        to[i] = from[i] >= 'A' && from[i] <= 'Z' ? from[i] | 0x20 : from[i];
}

static bool find_plain(const struct scan *s, struct slice bytes, size_t *position)
{
    uint8_t window[SEARCH_WINDOW_BYTES];
    size_t len = s->query->search.len;
    for (size_t at = 0; at + len <= bytes.len; at += sizeof window - len + 1) {
        size_t filled = bytes.len - at < sizeof window ? bytes.len - at : sizeof window;
        fold_case(window, bytes.data + at, filled);
        const uint8_t *found = memmem(window, filled, s->needle, len);
        if (found) {
            *position = at + (size_t)(found - window);
            return true;
        }
    }
    return false;
}

// JSON has several spellings of one text.
static bool find_escaped(const struct scan *s, struct slice bytes, size_t *position)
{
    struct strbuf text = {0};
    bool found = false;
    for (size_t at = 0; at < bytes.len && !found;) {
        size_t start = at, offset;
        strbuf_clear(&text);
        at = json_unescape(bytes, start, SEARCH_WINDOW_BYTES, &text);
        (void)json_unescape(bytes, at, text.len + s->query->search.len, &text); // overlaps the next window
        found = find_plain(s, strbuf_slice(&text), &offset);
        strbuf_clear(&text);
        if (found)
            *position = json_unescape(bytes, start, offset, &text);
    }
    strbuf_fini(&text);
    return found;
}

static bool find_in(const struct scan *s, const char *part, struct slice bytes, struct match *out)
{
    size_t position;
    if (!find_plain(s, bytes, &position) &&
        !(bytes.len > 0 && memchr(bytes.data, '\\', bytes.len) && find_escaped(s, bytes, &position)))
        return false;
    *out = (struct match){part, bytes, position, false};
    return true;
}

static bool find_in_part(struct scan *s, enum decoder_part part, struct match *out)
{
    const struct decoded *d = decoder_show(&s->decoder, part);
    const char *name = part == DECODER_KEY ? "key" : "value";
    out->decoded = find_in(s, name, d->json, out);
    return out->decoded || find_in(s, name, d->bytes, out);
}

static bool find(struct scan *s, const struct record *r, struct match *out)
{
    if (find_in_part(s, DECODER_VALUE, out) || find_in_part(s, DECODER_KEY, out))
        return true;
    struct record_header header;
    for (struct slice rest = r->headers; record_header_next(&rest, &header);)
        if (find_in(s, "header", header.value, out))
            return true;
    return false;
}

// ---- describing

// Moves a position back to the start of a UTF-8 character.
static size_t character_start(struct slice bytes, size_t at)
{
    for (int i = 0; i < 3 && at > 0 && at < bytes.len && (bytes.data[at] & 0xc0) == 0x80; i++)
        at--;
    return at;
}

static json_t *text_of(struct slice bytes)
{
    return is_plain_text(bytes) ? json_stringn_nocheck((const char *)bytes.data, bytes.len) : NULL;
}

static json_t *hex_of(struct slice bytes)
{
    char *digits = mem_alloc(HEX_BYTES(bytes.len));
    (void)hex_encode(bytes, digits);
    json_t *hex = json_stringn_nocheck(digits, 2 * bytes.len);
    mem_free(digits);
    return hex;
}

static json_t *describe_bytes(struct scan *s, struct slice bytes, int64_t max)
{
    if (slice_is_null(bytes))
        return json_null();
    size_t len = (size_t)smaller((int64_t)bytes.len, max);
    json_t *text = text_of(slice_of(bytes.data, character_start(bytes, len)));
    s->shown_bytes += (int64_t)len;
    return json_pack("{s:I, s:o, s:b}", "size", (json_int_t)bytes.len, text ? "text" : "hex",
                     text ? text : hex_of(slice_of(bytes.data, len)), "truncated", len < bytes.len);
}

// A note can end in the middle of a character.
static json_t *describe_note(const char *note)
{
    struct slice text = slice_str(note);
    while (text.len > 0 && !slice_is_utf8(text))
        text.len--;
    return reply_string(text);
}

static json_t *describe_part(struct scan *s, enum decoder_part part, struct slice bytes)
{
    json_t *field = describe_bytes(s, bytes, s->query->preview);
    if (slice_is_null(bytes) || batch_is_control(s->batch))
        return field;
    const struct decoded *d = decoder_show(&s->decoder, part);
    if (d->note)
        json_object_set_new(field, "note", describe_note(d->note));
    s->shown_bytes += d->note ? (int64_t)strlen(d->note) : 0;
    if (slice_is_null(d->json))
        return field;
    char id[SCHEMA_ID_TEXT_BYTES];
    (void)schema_id_format(d->schema_id, id);
    json_t *decoded = describe_bytes(s, d->json, s->query->preview);
    json_object_update_new(
        decoded, json_pack("{s:s, s:b, s:s?, s:o}", "format", data_format_name(d->format), "guessed",
                           d->guessed, "schema_id", d->schema ? id : NULL, "type",
                           reply_string(d->type_name.len <= ITEM_BYTES ? d->type_name : SLICE_NULL)));
    json_object_set_new(field, "decoded", decoded);
    s->shown_bytes += ITEM_BYTES;
    return field;
}

static json_t *describe_header_value(struct scan *s, struct slice bytes, int64_t max)
{
    json_t *field = describe_bytes(s, bytes, max);
    int64_t number;
    if (!decoder_guess_integer(bytes, &number))
        return field;
    char text[sizeof "-9223372036854775808"];
    (void)snprintf(text, sizeof text, "%lld", (long long)number);
    json_t *decoded = describe_bytes(s, slice_str(text), sizeof text);
    json_object_update_new(
        decoded, json_pack("{s:s, s:b}", "format", data_format_name(FORMAT_INTEGER), "guessed", true));
    json_object_set_new(field, "decoded", decoded);
    s->shown_bytes += ITEM_BYTES;
    return field;
}

static json_t *describe_headers(struct scan *s, struct slice rest)
{
    json_t *headers = json_array();
    struct record_header h;
    for (int64_t left = s->query->preview; left > 0 && record_header_next(&rest, &h);) {
        json_array_append_new(headers, json_pack("{s:o, s:o}", "key", describe_bytes(s, h.key, left), "value",
                                                 describe_header_value(s, h.value, left)));
        left -= (int64_t)(h.key.len + h.value.len) + HEADER_SHARE_BYTES;
        left = s->shown_bytes > 4 * PAGE_BYTES ? 0 : left;
        s->shown_bytes += ITEM_BYTES;
    }
    return headers;
}

static json_t *describe_match(struct scan *s, const struct match *m)
{
    size_t start = character_start(
        m->bytes, m->position > EXCERPT_BEFORE_BYTES ? m->position - EXCERPT_BEFORE_BYTES : 0);
    json_t *excerpt = describe_bytes(s, slice_of(m->bytes.data + start, m->bytes.len - start), EXCERPT_BYTES);
    return json_pack("{s:s, s:b, s:I, s:I, s:o}", "part", m->part, "decoded", m->decoded, "position",
                     (json_int_t)m->position, "excerpt_position", (json_int_t)start, "excerpt", excerpt);
}

static json_t *add_entry(struct scan *s, log_offset offset, time_ms time, const char *kind)
{
    json_t *entry = json_pack("{s:I, s:o, s:s}", "offset", (json_int_t)offset, "timestamp",
                              reply_number(time), "kind", kind);
    json_array_append_new(s->page->records, entry);
    s->shown++;
    s->shown_bytes += ITEM_BYTES;
    return entry;
}

static const char *marker_name(struct slice key)
{
    enum control_type type = control_type_of(key);
    return type == CONTROL_COMMIT ? "commit" : type == CONTROL_ABORT ? "abort" : "control";
}

static void show(struct scan *s, const struct record *r, const struct match *match)
{
    const uint8_t *b = s->batch;
    json_t *entry =
        add_entry(s, r->offset, r->timestamp, batch_is_control(b) ? marker_name(r->key) : s->kind);
    json_object_set_new(entry, "key", describe_part(s, DECODER_KEY, r->key));
    json_object_set_new(entry, "value", describe_part(s, DECODER_VALUE, r->value));
    json_object_set_new(entry, "headers", describe_headers(s, r->headers));
    json_object_update_new(
        entry, json_pack("{s:i, s:s, s:o, s:b, s:b}", "headers_count", r->headers_count, "codec",
                         codec_name(batch_codec(b)), "producer_id", reply_number(batch_producer_id(b)),
                         "transactional", batch_is_transactional(b), "append_time", batch_is_append_time(b)));
    if (match->part)
        json_object_set_new(entry, "match", describe_match(s, match));
}

static void copy_raw(struct scan *s, const struct record *r)
{
    struct slice bytes = s->query->raw == PART_KEY ? r->key : r->value;
    s->page->out_of_memory = !memory_claim_add(s->memory, (int64_t)bytes.len);
    s->page->raw_found = !slice_is_null(bytes) && !s->page->out_of_memory;
    if (s->page->raw_found)
        strbuf_add_slice(&s->page->raw, bytes);
}

// ---- walking

static bool is_full(const struct scan *s)
{
    return s->shown >= s->query->limit || s->shown_bytes >= PAGE_BYTES ||
           s->page->scanned_bytes >= SCAN_BYTES || s->decoder.work >= DECODE_WORK_BYTES ||
           s->page->next >= s->query->end || s->page->out_of_memory;
}

static void note_time(struct record_page *page, time_ms time)
{
    page->first_time = page->first_time < 0 ? time : page->first_time;
    page->last_time = time;
}

static bool passes_filter(struct scan *s)
{
    if (!s->query->filter)
        return true;
    if (batch_is_control(s->batch))
        return false;
    struct filter_result result = field_filter_test(s->query->filter, &s->decoder, s->query->partition);
    if (result.undecoded && s->page->undecoded++ == 0)
        s->page->undecoded_note = describe_note(result.undecoded->note);
    s->page->uncompared += result.uncompared;
    return result.matches;
}

static void take_record(struct scan *s, const struct record *r)
{
    struct match match = {0};
    s->page->next = r->offset + 1;
    s->page->scanned++;
    s->page->scanned_bytes += (int64_t)r->size;
    note_time(s->page, r->timestamp);
    decoder_begin(&s->decoder, s->query->topic, r);
    if (s->query->raw != PART_NONE)
        copy_raw(s, r);
    else if (passes_filter(s) && (s->query->search.len == 0 || find(s, r, &match)))
        show(s, r, &match);
}

// ERR_NOTFOUND: the batch has no more records in the range. 0: the page is full.
static int take_records(struct scan *s, struct errmsg *msg)
{
    struct record_limits limits = {.record_bytes_max =
                                       batch_codec(s->batch) == CODEC_NONE ? 0 : s->record_bytes_max};
    struct record_iter it;
    struct record r;
    int err = 0;
    record_iter_init(&it, s->batch, NULL, &limits);
    while (err == 0 && !is_full(s)) {
        err = record_iter_next(&it, &r, msg);
        if (err == 0 && r.offset >= s->query->end)
            err = ERR_NOTFOUND;
        if (err == 0 && r.offset >= s->page->next)
            take_record(s, &r);
    }
    record_iter_fini(&it);
    return err;
}

static bool allow_large_records(struct scan *s)
{
    int64_t bytes = smaller(LARGE_RECORD_BYTES, s->memory->share->limit / 4);
    if (bytes <= s->record_bytes_max)
        return false;
    s->page->out_of_memory = !memory_claim_add(s->memory, bytes);
    s->record_bytes_max = (uint32_t)bytes;
    return true;
}

static bool allow_large_trees(struct decoder *d)
{
    struct scan *s = LIST_ENTRY(d, struct scan, decoder);
    int64_t bytes = smaller(LARGE_TREE_BYTES, s->memory->share->limit / 8 / DECODER_GROWTH);
    if (bytes <= (int64_t)d->bytes_max || !memory_claim_add(s->memory, DECODER_GROWTH * bytes))
        return false;
    d->bytes_max = (size_t)bytes;
    return true;
}

// A batch that cannot be read is one entry, so that it does not hide what follows.
static void take_batch(struct scan *s, log_offset end)
{
    struct errmsg msg = {""};
    int err = batch_check_crc(s->batch, &msg);
    err = err ? err : take_records(s, &msg);
    if (err == ERR_TOO_LARGE && allow_large_records(s))
        err = take_records(s, &msg);
    if (err == 0 || s->page->next >= end)
        return;
    if (err != ERR_NOTFOUND) {
        log_offset first =
            batch_base_offset(s->batch) > s->page->next ? batch_base_offset(s->batch) : s->page->next;
        json_object_update_new(add_entry(s, first, batch_max_timestamp(s->batch), "unreadable"),
                               json_pack("{s:I, s:o}", "last_offset", (json_int_t)(end - 1), "error",
                                         reply_string(slice_str(msg.text[0] ? msg.text : err_text(err)))));
    }
    s->page->next = end;
}

static void leave_out(struct scan *s, log_offset end, int64_t *count)
{
    *count += smaller(batch_count(s->batch), end - s->page->next);
    note_time(s->page, batch_max_timestamp(s->batch));
    s->page->next = end;
}

static int by_first_offset(const void *a, const void *b)
{
    log_offset x = ((const aborted_transaction *)a)->first_offset,
               y = ((const aborted_transaction *)b)->first_offset;
    return (x > y) - (x < y);
}

static void walk(struct scan *s, struct kp_fetch_response_partition_data *from, bool undecided)
{
    struct hmap aborting; // producers whose current transaction ends in an abort
    int32_t taken = 0;
    hmap_init_for_peers(&aborting, HMAP_U64);
    for (struct batch_iter it = batch_iter_of(from->records.bytes); !is_full(s) && batch_iter_next(&it);) {
        const uint8_t *b = s->batch = it.batch;
        if (batch_base_offset(b) >= s->query->end || batch_base_offset(b) > INT64_MAX - INT32_MAX - 1) {
            s->page->next = s->query->end;
            break;
        }
        for (; taken < from->aborted_transactions_count &&
               from->aborted_transactions[taken].first_offset <= batch_last_offset(b);
             taken++)
            (void)hmap_put_u64(&aborting, (uint64_t)from->aborted_transactions[taken].producer_id, s);
        if (batch_is_control(b))
            (void)hmap_remove_u64(&aborting, (uint64_t)batch_producer_id(b));
        bool aborted = batch_is_transactional(b) && hmap_get_u64(&aborting, (uint64_t)batch_producer_id(b));
        s->kind = aborted ? "aborted" : undecided && batch_is_transactional(b) ? "undecided" : "record";
        log_offset end = smaller(batch_next_offset(b), s->query->end);
        if (end <= s->page->next)
            continue;
        if (!s->query->all && (aborted || batch_is_control(b)))
            leave_out(s, end, aborted ? &s->page->aborted : &s->page->markers);
        else
            take_batch(s, end);
    }
    hmap_fini(&aborting);
}

void record_page_make(struct record_page *page, const struct record_query *query,
                      struct kp_fetch_response_partition_data *from, bool undecided,
                      struct memory_claim *memory)
{
    struct scan s = {.page = page, .query = query, .memory = memory, .record_bytes_max = SMALL_RECORD_BYTES};
    s.decoder = (struct decoder){.registry = query->registry,
                                 .no_registry = "this node has no kraft.schema.registry.url",
                                 .previews = true,
                                 .formats = {query->formats[DECODER_KEY], query->formats[DECODER_VALUE]},
                                 .bytes_max = SMALL_TREE_BYTES,
                                 .grow = allow_large_trees};
    *page = (struct record_page){
        .records = json_array(), .next = query->offset, .first_time = -1, .last_time = -1};
    page->out_of_memory = !memory_claim_add(memory, SMALL_RECORD_BYTES + DECODER_GROWTH * SMALL_TREE_BYTES +
                                                        JSON_GROWTH * (PAGE_BYTES + 6 * query->preview));
    fold_case(s.needle, query->search.data, query->search.len);
    if (from->aborted_transactions_count > 1)
        qsort(from->aborted_transactions, (size_t)from->aborted_transactions_count,
              sizeof *from->aborted_transactions, by_first_offset);
    walk(&s, from, undecided);
    page->schemas_pending = s.decoder.pending;
    decoder_fini(&s.decoder);
    // Compaction can leave offsets without any batch at the end of a log.
    log_offset bound = smaller(undecided ? from->high_watermark : from->last_stable_offset, query->end);
    if (from->records.bytes.len == 0 && bound > page->next)
        page->next = bound;
}
