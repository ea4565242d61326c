// SPDX-License-Identifier: Apache-2.0
// The manifest of a series: a sealed JSON object.
#include "tools/kraft-admin/backup/series.h"

#include <inttypes.h>

#include "core/base/base64.h"
#include "core/base/mem.h"
#include "core/metadata/private_state.h"
#include "tools/kraft-admin/backup/file_list.h"

#define OFFSET_MAX (INT64_MAX - (int64_t)INT32_MAX)

// What a manifest without "transactions_end" says, as those of 0.6.0 do.
static log_offset implied_transactions_end(const struct series_partition *p)
{
    return p->open_count > 0 || (p->files_count > 0 && series_is_of_transaction(p->last)) ? p->end : 0;
}

// ---- writing

static void add_partition(const struct series_partition *p, struct strbuf *out)
{
    char last[BASE64_ENCODED_BYTES(sizeof p->last)];
    (void)base64_encode(BASE64_STANDARD, slice_of(p->last, p->files_count > 0 ? sizeof p->last : 0), last);
    strbuf_printf(out,
                  "\n{\"start\":%" PRId64 ",\"end\":%" PRId64 ",\"next\":%" PRId64 ",\"records\":%" PRId64
                  ",\"oldest_ms\":%" PRId64 ",\"last_batch\":\"%s\",\"open_transactions\":[",
                  p->start, p->end, p->next, p->records, p->oldest, last);
    for (size_t i = 0; i < p->open_count; i++)
        strbuf_printf(out, "%s%" PRId64, i > 0 ? "," : "", p->open[i]);
    strbuf_printf(out, "],\"live_start\":%" PRId64 ",\"earlier_bytes\":%" PRId64, p->live_start,
                  p->earlier_bytes);
    if (p->transactions_end != implied_transactions_end(p))
        strbuf_printf(out, ",\"transactions_end\":%" PRId64, p->transactions_end);
    size_t shared = 0;
    while (shared < p->files_count && p->files[shared].list > 0)
        shared++;
    if (shared > 0)
        strbuf_printf(out, ",\"shared_files\":%zu", shared);
    strbuf_add_str(out, ",\"files\":[");
    for (size_t i = shared; i < p->files_count; i++) {
        const struct series_file *f = &p->files[i];
        strbuf_printf(out, "%s\n\"%" PRId64 " %" PRId64 " %" PRIu32 " %" PRIu32 " %" PRIu32 " %" PRId64 "\"",
                      i > shared ? "," : "", f->base, f->end, f->run, f->bytes, f->crc, f->records);
    }
    strbuf_add_str(out, "]}");
}

void series_encode(const struct series *s, struct strbuf *out)
{
    char id[UUID_TEXT_BYTES], topic_id[UUID_TEXT_BYTES];
    uuid_format(s->id, id);
    uuid_format(s->topic_id, topic_id);
    json_t *head =
        json_pack("{s:s, s:s, s:s, s:I, s:i, s:O, s:O, s:O}", "topic", s->topic, "series_id", id, "topic_id",
                  topic_id, "taken_ms", (json_int_t)s->taken, "replication_factor", s->replication_factor,
                  "configs", s->configs, "defaults", s->defaults, "groups", s->groups);
    if (s->follows_cluster)
        json_object_set_new(head, "follows_cluster", json_true());
    if (json_array_size(s->lists) > 0)
        json_object_set(head, "lists", s->lists);
    location_begin_json(head, out);
    json_decref(head);
    strbuf_add_str(out, ",\n\"partitions\":[");
    for (int32_t i = 0; i < s->partitions_count; i++) {
        strbuf_add_str(out, i > 0 ? "," : "");
        add_partition(&s->partitions[i], out);
    }
    strbuf_add_char(out, ']');
    location_seal(out);
}

// ---- reading

bool series_take_file(struct series_partition *p, log_offset base, log_offset end, struct slice text)
{
    int64_t run = private_state_take_number(&text), bytes = private_state_take_number(&text);
    int64_t crc = private_state_take_number(&text), records = private_state_take_number(&text);
    if (base < (p->files_count > 0 ? p->files[p->files_count - 1].end : 0) || end <= base || run < 0 ||
        run > UINT32_MAX || bytes < BATCH_HEADER_BYTES || bytes > INT32_MAX || crc < 0 || crc > UINT32_MAX)
        return false;
    if (records < 0 || records > end - base) // 0.5.0 did not count them
        records = end - base;
    series_add_file(
        p, (struct series_file){base, end, (uint32_t)run, (uint32_t)bytes, (uint32_t)crc, records, 0});
    return true;
}

static bool read_file(struct series_partition *p, const json_t *entry)
{
    struct slice text = slice_of(json_string_value(entry), json_string_length(entry));
    log_offset base = private_state_take_number(&text), end = private_state_take_number(&text);
    return series_take_file(p, base, end, text);
}

static bool read_last(struct series_partition *p, const char *text)
{
    uint8_t bytes[BASE64_DECODED_BYTES(BASE64_ENCODED_BYTES(sizeof p->last))];
    size_t len = 0;
    if (strlen(text) >= BASE64_ENCODED_BYTES(sizeof p->last) ||
        !base64_decode(BASE64_STANDARD, slice_str(text), bytes, &len) || len != sizeof p->last)
        return false;
    memcpy(p->last, bytes, len);
    return batch_base_offset(bytes) < p->end && batch_next_offset(bytes) == p->end;
}

// `lists` has what each file list says of the topic.
static bool read_partition(struct series_partition *p, json_t *in, const json_t *lists, partition_id index)
{
    json_int_t start, end, next, records, oldest, live_start = 0, earlier = 0, shared = 0, transactions = -1;
    json_t *open, *files;
    const char *last;
    if (json_unpack(in, "{s:I, s:I, s:I, s:I, s:I, s:s, s:o, s:o, s?I, s?I, s?I, s?I}", "start", &start,
                    "end", &end, "next", &next, "records", &records, "oldest_ms", &oldest, "last_batch",
                    &last, "open_transactions", &open, "files", &files, "live_start", &live_start,
                    "earlier_bytes", &earlier, "shared_files", &shared, "transactions_end",
                    &transactions) != 0 ||
        live_start > next || earlier < 0 || start < 0 || end < start || next < end || next > OFFSET_MAX ||
        records < 0 || records > end)
        return false;
    *p = (struct series_partition){.start = start,
                                   .end = end,
                                   .next = next,
                                   .live_start = live_start,
                                   .earlier_bytes = earlier,
                                   .records = records,
                                   .oldest = oldest,
                                   .open = mem_calloc(json_array_size(open), sizeof *p->open)};
    for (; p->open_count < json_array_size(open); p->open_count++)
        p->open[p->open_count] = json_integer_value(json_array_get(open, p->open_count));
    if (!file_list_take(lists, index, shared, p))
        return false;
    for (size_t i = 0; i < json_array_size(files); i++)
        if (!read_file(p, json_array_get(files, i)))
            return false;
    if (p->files_count == 0 ? start != end : p->files[p->files_count - 1].end != end || !read_last(p, last))
        return false;
    p->transactions_end = transactions >= 0 ? transactions : implied_transactions_end(p);
    return true;
}

static bool are_configs(json_t *configs)
{
    for (void *it = json_object_iter(configs); it; it = json_object_iter_next(configs, it))
        if (!json_is_string(json_object_iter_value(it)))
            return false;
    return true;
}

// An offset beyond the end would make its group skip new records.
static bool is_position(const struct series *s, json_t *in)
{
    json_int_t index, offset;
    json_t *metadata = NULL;
    return json_unpack(in, "{s:I, s:I, s?o}", "partition", &index, "offset", &offset, "metadata",
                       &metadata) == 0 &&
           index >= 0 && index < s->partitions_count && offset >= 0 && offset <= s->partitions[index].end &&
           (!metadata || json_is_null(metadata) || json_is_string(metadata));
}

static bool has_valid_groups(const struct series *s)
{
    for (void *it = json_object_iter(s->groups); it; it = json_object_iter_next(s->groups, it)) {
        json_t *rows = json_object_iter_value(it);
        if (!json_is_array(rows))
            return false;
        for (size_t i = 0; i < json_array_size(rows); i++)
            if (!is_position(s, json_array_get(rows, i)))
                return false;
    }
    return true;
}

static bool read_manifest(struct series *s, json_t *in, const json_t *lists)
{
    const char *topic, *id, *topic_id;
    json_int_t taken;
    json_t *configs, *groups, *partitions;
    int factor;
    if (json_unpack(in, "{s:s, s:s, s:s, s:I, s:i, s:o, s:o, s:o}", "topic", &topic, "series_id", &id,
                    "topic_id", &topic_id, "taken_ms", &taken, "replication_factor", &factor, "configs",
                    &configs, "groups", &groups, "partitions", &partitions) != 0 ||
        strcmp(topic, s->topic) != 0 || !uuid_parse(slice_str(id), &s->id) ||
        !uuid_parse(slice_str(topic_id), &s->topic_id) || factor < 1 || factor > INT16_MAX ||
        !json_is_object(configs) || !json_is_object(groups) || json_array_size(partitions) == 0)
        return false;
    (void)json_object_update(groups, json_object_get(in, "share_groups")); // 0.7.0 keeps them apart
    s->taken = taken;
    s->replication_factor = (int16_t)factor;
    s->follows_cluster = json_is_true(json_object_get(in, "follows_cluster"));
    s->configs = json_incref(configs);
    s->defaults = json_incref(json_object_get(in, "defaults"));
    s->groups = json_incref(groups);
    s->lists = json_incref(json_object_get(in, "lists"));
    series_grow(s, (int32_t)json_array_size(partitions));
    for (int32_t i = 0; i < s->partitions_count; i++)
        if (!read_partition(&s->partitions[i], json_array_get(partitions, (size_t)i), lists, i))
            return false;
    return are_configs(s->configs) && are_configs(s->defaults) && has_valid_groups(s);
}

int series_decode(struct file_list_reader *lists, const char *topic, int number, struct slice text,
                  struct series **out, struct errmsg *why)
{
    struct errmsg flaw;
    json_t *in, *listed = json_array();
    int err = location_unseal(text, &in, &flaw);
    int failure = err == 0 ? file_list_read(lists, json_object_get(in, "lists"), topic, listed, &flaw) : 0;
    struct series *s = series_new(topic, number);
    err = err != 0 ? err : failure;
    if (err == 0 && !read_manifest(s, in, listed))
        err = err_set(&flaw, ERR_CORRUPT, "its manifest is not valid, or is that of another topic");
    json_decref(in);
    json_decref(listed);
    *out = NULL;
    if (err != 0)
        series_free(s);
    if (failure != 0 && !location_is_damage(failure))
        return err_set(why, failure, "%s", flaw.text);
    if (err != 0)
        s = series_new_damaged(topic, number, err, flaw.text);
    s->is_stored = true;
    *out = s;
    return 0;
}
