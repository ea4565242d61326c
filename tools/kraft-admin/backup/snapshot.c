// SPDX-License-Identifier: Apache-2.0
// Lists, reads and writes snapshots.
#include "tools/kraft-admin/backup/snapshot.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "core/base/mem.h"
#include "core/metadata/topic_name.h"

#define HEAD_WINDOW_BYTES ((uint64_t)32 << 10)
#define WINDOW_BYTES ((uint64_t)1 << 20) // so that small manifests share a request
#define FRAME_BYTES ((size_t)128 << 10)  // of manifests, before their compression

// ---- names

struct location_key snapshot_key(const char *folder, const struct snapshot_name *name)
{
    return location_key("%s%08" PRId64 ".%" PRId64 ".%" PRIu32 ".json", folder, name->number, name->taken,
                        name->run);
}

bool snapshot_parse_key(const char *folder, const char *key, struct snapshot_name *out)
{
    if (strncmp(key, folder, strlen(folder)) != 0)
        return false;
    const char *rest = key + strlen(folder);
    out->number = location_take_number(&rest, '.');
    out->taken = location_take_number(&rest, '.');
    out->run = (uint32_t)location_take_number(&rest, '.');
    return out->number > 0 && out->number < INT64_MAX && out->taken > 0 &&
           strcmp(snapshot_key(folder, out).text, key) == 0;
}

struct location_key snapshot_label(const struct snapshot_name *name)
{
    json_t *time = series_time(name->taken, true);
    struct location_key label = location_key("%s", json_is_string(time) ? json_string_value(time) : "-");
    json_decref(time);
    return label;
}

static int compare_names(const void *a, const void *b)
{
    const struct snapshot_name *x = a, *y = b;
    if (x->number != y->number)
        return x->number < y->number ? 1 : -1;
    if (x->taken != y->taken)
        return x->taken < y->taken ? 1 : -1;
    return (x->run < y->run) - (x->run > y->run);
}

int snapshot_list(struct object_store *store, struct snapshot_list *out, struct errmsg *why)
{
    json_t *sizes = json_object();
    int err = location_list(store, SNAPSHOT_FOLDER, STORE_CHILDREN, sizes, why);
    *out = (struct snapshot_list){.names = mem_calloc(json_object_size(sizes) + 1, sizeof *out->names)};
    for (void *it = json_object_iter(sizes); it && err == 0; it = json_object_iter_next(sizes, it))
        if (snapshot_parse_key(SNAPSHOT_FOLDER, json_object_iter_key(it), &out->names[out->count]))
            out->names[out->count++].bytes = (uint64_t)json_integer_value(json_object_iter_value(it));
    qsort(out->names, out->count, sizeof *out->names, compare_names);
    json_decref(sizes);
    return err;
}

// ---- reading

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

// *out is shorter than `len` where the object ends, and lasts until the next read.
static int read_part(struct snapshot *s, uint64_t at, uint64_t len, struct slice *out, struct errmsg *why)
{
    uint64_t end = smaller(at + len, s->name.bytes);
    *out = SLICE_LIT("");
    if (at >= end)
        return 0;
    if (at < s->window_at || end > s->window_end) {
        uint64_t bytes = smaller(at > 0 && len < WINDOW_BYTES ? WINDOW_BYTES : len, s->name.bytes - at);
        s->window = mem_realloc(s->window, bytes);
        s->window_at = s->window_end = at;
        int err = store_get_range(s->store, snapshot_key(SNAPSHOT_FOLDER, &s->name).text, at, bytes,
                                  s->window, NULL, why);
        if (err != 0)
            return err;
        s->window_end += bytes;
    }
    *out = slice_of(s->window + (at - s->window_at), end - at);
    return 0;
}

static bool are_texts(const json_t *array)
{
    for (size_t i = 0; i < json_array_size(array); i++)
        if (!json_is_string(json_array_get(array, i)))
            return false;
    return json_is_array(array);
}

static bool is_head(json_t *head)
{
    json_t *topics = json_object_get(head, "topics");
    for (void *it = json_object_iter(topics); it; it = json_object_iter_next(topics, it)) {
        json_int_t number, at, bytes;
        if (topic_name_check(slice_str(json_object_iter_key(it))) ||
            json_unpack(json_object_iter_value(it), "[III]", &number, &at, &bytes) != 0 || number < 1 ||
            number > SERIES_NUMBER_MAX || at < 0 || (uint64_t)bytes > LOCATION_JSON_BYTES_MAX)
            return false;
    }
    json_t *frames = json_object_get(head, "frames");
    for (size_t i = 0; i < json_array_size(frames); i++) {
        json_int_t plain, compressed;
        if (json_unpack(json_array_get(frames, i), "[II]", &plain, &compressed) != 0 ||
            (uint64_t)plain > FRAME_BYTES + LOCATION_JSON_BYTES_MAX ||
            (uint64_t)compressed > LOCATION_JSON_BYTES_MAX)
            return false;
    }
    return json_is_object(topics) && are_texts(json_object_get(head, "selection")) &&
           are_texts(json_object_get(head, "left_out")) && are_texts(json_object_get(head, "failed"));
}

// The head's only line break is the second byte of its seal.
static int read_head(struct snapshot *s, struct slice *text, struct errmsg *why)
{
    for (uint64_t len = HEAD_WINDOW_BYTES;; len *= 4) {
        int err = read_part(s, 0, len, text, why);
        const uint8_t *end = memchr(text->data, '\n', text->len);
        if (end) {
            s->head_bytes = (uint64_t)(end - text->data) + LOCATION_SEAL_BYTES - 1;
            return read_part(s, 0, s->head_bytes, text, why);
        }
        if (text->len < len || 4 * len > LOCATION_JSON_BYTES_MAX)
            return err;
    }
}

int snapshot_open(struct snapshot *s, struct object_store *store, const struct snapshot_name *name,
                  struct errmsg *why)
{
    *s = (struct snapshot){.store = store, .name = *name, .lists = file_list_reader_open(store)};
    struct slice text;
    json_t *head = NULL;
    int err = read_head(s, &text, why);
    if (err != 0)
        return err;
    if ((err = location_unseal(text, &head, why)) == 0 && !is_head(head))
        err = err_set(why, ERR_CORRUPT, "its manifest is not valid");
    if (err != 0) {
        json_decref(head);
        err_prefix(why, "snapshot %s (%s)", snapshot_label(name).text,
                   snapshot_key(SNAPSHOT_FOLDER, name).text);
        return err;
    }
    s->head = head;
    s->topics = json_object_get(head, "topics");
    return 0;
}

void snapshot_close(struct snapshot *s)
{
    json_decref(s->head);
    mem_free(s->window);
    file_list_reader_release(s->lists);
    strbuf_fini(&s->manifests);
    strbuf_fini(&s->frames);
}

void snapshot_share_lists(struct snapshot *s, struct file_list_reader *lists)
{
    file_list_reader_release(s->lists);
    s->lists = file_list_reader_acquire(lists);
}

// Reads the frame that has a position. A damaged one gives as much as it can, and the seals judge that.
static int read_frame(struct snapshot *s, uint64_t at, struct errmsg *why)
{
    const json_t *frames = json_object_get(s->head, "frames"), *frame;
    uint64_t stored_at = s->head_bytes;
    strbuf_clear(&s->manifests);
    s->manifests_at = 0;
    for (size_t i = 0; (frame = json_array_get(frames, i)); i++) {
        uint64_t plain = (uint64_t)json_integer_value(json_array_get(frame, 0));
        uint64_t compressed = (uint64_t)json_integer_value(json_array_get(frame, 1));
        if (at < s->manifests_at + plain) {
            struct slice stored;
            int err = read_part(s, stored_at, compressed, &stored, why);
            if (err == 0)
                (void)location_decompress(stored, plain, &s->manifests);
            return err;
        }
        s->manifests_at += plain;
        stored_at += compressed;
    }
    return 0;
}

// As read_part, by the position of a manifest.
static int read_manifest(struct snapshot *s, uint64_t at, uint64_t len, struct slice *out, struct errmsg *why)
{
    if (!json_object_get(s->head, "frames"))
        return read_part(s, s->head_bytes + at, len, out, why);
    int err = at < s->manifests_at || at >= s->manifests_at + s->manifests.len ? read_frame(s, at, why) : 0;
    uint64_t skipped = smaller(at - s->manifests_at, s->manifests.len);
    *out = slice_of(strbuf_text(&s->manifests) + skipped, smaller(len, s->manifests.len - skipped));
    return err;
}

int snapshot_read_topic(struct snapshot *s, const char *topic, struct series **out, struct errmsg *why)
{
    json_int_t number, at, bytes;
    struct slice text;
    *out = NULL;
    if (json_unpack(json_object_get(s->topics, topic), "[III]", &number, &at, &bytes) != 0)
        return 0;
    int err = read_manifest(s, (uint64_t)at, (uint64_t)bytes, &text, why);
    err = err != 0 ? err : series_decode(s->lists, topic, (int)number, text, out, why);
    if (err == 0)
        (*out)->snapshot = s->name.number;
    return err;
}

int snapshot_read_access(const struct snapshot *s, json_t **out, struct errmsg *why)
{
    struct location_key key = snapshot_key(SNAPSHOT_ACCESS_FOLDER, &s->name);
    struct strbuf text = {0};
    *out = NULL;
    if (!json_is_true(json_object_get(s->head, "has_access")))
        return 0;
    int err = store_get(s->store, key.text, LOCATION_JSON_BYTES_MAX, &text, NULL, why);
    if (err == 0 && (err = location_unseal(strbuf_slice(&text), out, why)) == ERR_CORRUPT)
        (void)err_set(why, err, "%s/%s is damaged", store_location(s->store), key.text);
    if (err != 0)
        err_prefix(why, "users, ACLs and quotas");
    strbuf_fini(&text);
    return err;
}

bool snapshot_is_complete(const struct snapshot *s)
{
    return s->head && json_array_size(json_object_get(s->head, "failed")) == 0;
}

bool snapshot_is_limited(const struct snapshot *s)
{
    return json_array_size(json_object_get(s->head, "left_out")) > 0;
}

static const char *state_of(const struct snapshot *s)
{
    if (!snapshot_is_complete(s))
        return s->head ? "incomplete" : "unreadable";
    if (snapshot_is_limited(s))
        return "limited";
    return json_array_size(json_object_get(s->head, "selection")) > 0 ? "selected topics" : "whole";
}

json_t *snapshot_row(const struct snapshot *s)
{
    static const char *const shown[] = {"cluster_id", "records", "bytes",    "selection",
                                        "left_out",   "failed",  "features", NULL};
    json_t *row = json_pack("{s:s, s:s, s:I}", "snapshot", snapshot_label(&s->name).text, "state",
                            state_of(s), "topics", (json_int_t)json_object_size(s->topics));
    for (const char *const *key = shown; *key; key++)
        json_object_set_new(row, *key, json_pack("O?", json_object_get(s->head, *key)));
    return row;
}

// ---- writing

void snapshot_begin(struct snapshot *s, struct object_store *store, const struct snapshot_name *name,
                    json_t *head)
{
    *s = (struct snapshot){.store = store, .name = *name, .head = head, .topics = json_object()};
    json_object_set_new(head, "topics", s->topics);
}

static void add_to(json_t *head, const char *key, int64_t amount)
{
    json_object_set_new(head, key, json_integer(json_integer_value(json_object_get(head, key)) + amount));
}

static void end_frame(struct snapshot *s)
{
    size_t before = s->frames.len;
    location_compress(strbuf_slice(&s->manifests), &s->frames);
    if (!json_object_get(s->head, "frames"))
        json_object_set_new(s->head, "frames", json_array());
    json_array_append_new(
        json_object_get(s->head, "frames"),
        json_pack("[II]", (json_int_t)s->manifests.len, (json_int_t)(s->frames.len - before)));
    s->manifests_at += s->manifests.len;
    strbuf_clear(&s->manifests);
}

int snapshot_add_topic(struct snapshot *s, struct series *series, struct errmsg *why)
{
    struct strbuf text = {0};
    series_encode(series, &text);
    size_t bytes = text.len;
    json_object_set_new(s->topics, series->topic,
                        json_pack("[iII]", series->number, (json_int_t)(s->manifests_at + s->manifests.len),
                                  (json_int_t)bytes));
    strbuf_add(&s->manifests, text.data, bytes);
    strbuf_fini(&text);
    if (s->manifests.len >= FRAME_BYTES)
        end_frame(s);
    series_narrow(series);
    for (int32_t i = 0; i < series->partitions_count; i++) {
        add_to(s->head, "records", series->partitions[i].records);
        add_to(s->head, "bytes", series_partition_bytes(&series->partitions[i]));
    }
    return bytes <= LOCATION_JSON_BYTES_MAX
               ? 0
               : err_set(why, ERR_TOO_LARGE, "%s has too many files; use a new location", series->topic);
}

static int put_sealed(const struct snapshot *s, const char *folder, const json_t *members, struct slice rest,
                      struct errmsg *why)
{
    struct strbuf text = {0};
    struct rope body;
    location_begin_json(members, &text);
    location_seal(&text);
    rope_init(&body);
    rope_add_static(&body, strbuf_slice(&text));
    if (rest.len > 0)
        rope_add_static(&body, rest);
    int err = store_put(s->store, snapshot_key(folder, &s->name).text, &body, NULL, why);
    rope_clear(&body);
    strbuf_fini(&text);
    return err;
}

int snapshot_store(struct snapshot *s, const json_t *access, struct errmsg *why)
{
    bool has_access = json_object_size(access) > 0;
    json_object_set_new(s->head, "has_access", json_boolean(has_access));
    mode_t mask = umask(077);
    int err = has_access ? put_sealed(s, SNAPSHOT_ACCESS_FOLDER, access, SLICE_NULL, why) : 0;
    (void)umask(mask);
    if (err != 0)
        return err;
    if (s->frames.len > 0 && s->manifests.len > 0)
        end_frame(s);
    err = put_sealed(s, SNAPSHOT_FOLDER, s->head,
                     strbuf_slice(s->frames.len > 0 ? &s->frames : &s->manifests), why);
    s->is_in_doubt = err == ERR_AGAIN || err == ERR_TIMEOUT || err == ERR_IO;
    return err;
}
