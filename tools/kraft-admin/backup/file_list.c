// SPDX-License-Identifier: Apache-2.0
// Reads, merges and writes file lists.
#include "tools/kraft-admin/backup/file_list.h"

#include <inttypes.h>
#include <pthread.h>

#include "core/base/mem.h"
#include "core/metadata/private_state.h"

#define FOLDER "_lists/"
#define SUFFIX ".json.zst"
#define LISTS_MAX 64                      // of a topic; each is at least twice as long as the next
#define LIST_BYTES ((size_t)2 << 20)      // of entries, after which the next topic begins another list
#define KEPT_BYTES_MAX ((size_t)64 << 20) // by a reader

struct file_list_reader {
    struct object_store *store;
    unsigned users;
    json_t *kept; // the "topics" of each list, by its name
    size_t kept_bytes;
};

struct location_key file_list_key(const char *name)
{
    return location_key(FOLDER "%s" SUFFIX, name);
}

bool file_list_is_key(const char *key)
{
    if (strncmp(key, FOLDER, strlen(FOLDER)) != 0)
        return false;
    const char *rest = key + strlen(FOLDER);
    int64_t run = location_take_number(&rest, '.'), count = location_take_number(&rest, '.');
    return run >= 0 && count >= 0 && strcmp(rest - 1, SUFFIX) == 0;
}

// ---- reading

struct file_list_reader *file_list_reader_open(struct object_store *store)
{
    struct file_list_reader *r = mem_alloc(sizeof *r);
    *r = (struct file_list_reader){.store = store, .users = 1, .kept = json_object()};
    return r;
}

struct file_list_reader *file_list_reader_acquire(struct file_list_reader *r)
{
    r->users++;
    return r;
}

void file_list_reader_release(struct file_list_reader *r)
{
    if (!r || --r->users > 0)
        return;
    json_decref(r->kept);
    mem_free(r);
}

static void keep(struct file_list_reader *r, const char *name, json_t *topics, size_t bytes)
{
    if (r->kept_bytes + bytes > KEPT_BYTES_MAX) {
        json_object_clear(r->kept);
        r->kept_bytes = 0;
    }
    json_object_set(r->kept, name, topics);
    r->kept_bytes += bytes;
}

// One list of a topic. While its get is running, it belongs to that thread.
struct wanted_list {
    struct object_store *store;
    const char *name;
    json_t *topics; // NULL until the list is read
    struct strbuf frame;
    pthread_t thread;
    bool has_thread;
    int err;
    struct errmsg why;
};

static void *get(void *data)
{
    struct wanted_list *w = data;
    w->err =
        store_get(w->store, file_list_key(w->name).text, LOCATION_JSON_BYTES_MAX, &w->frame, NULL, &w->why);
    return NULL;
}

// Gets the lists that the reader has not kept, all at once: each takes a round trip, and nothing else can
// begin before the last has arrived.
static void get_all(const struct file_list_reader *r, struct wanted_list *lists, size_t count)
{
    for (struct wanted_list *w = lists; w < lists + count; w++) {
        w->topics = json_incref(json_object_get(r->kept, w->name));
        w->has_thread = !w->topics && pthread_create(&w->thread, NULL, get, w) == 0;
        if (!w->topics && !w->has_thread)
            (void)get(w);
    }
    for (struct wanted_list *w = lists; w < lists + count; w++)
        if (w->has_thread)
            (void)pthread_join(w->thread, NULL);
}

static int decode(struct file_list_reader *r, struct wanted_list *w, struct errmsg *why)
{
    struct strbuf text = {0};
    json_t *list = NULL;
    int err = w->err == 0 ? 0 : err_set(why, w->err, "%s", w->why.text);
    err = err != 0 ? err : location_decompress(strbuf_slice(&w->frame), LOCATION_JSON_BYTES_MAX, &text);
    err = err != 0 ? err : location_unseal(strbuf_slice(&text), &list, why);
    if (err == 0) {
        w->topics = json_incref(json_object_get(list, "topics"));
        keep(r, w->name, w->topics, text.len);
    } else if (location_is_damage(err)) {
        (void)err_set(why, err, "its list of files %s/%s is %s", store_location(r->store),
                      file_list_key(w->name).text, err == ERR_NOTFOUND ? "missing" : "damaged");
    }
    json_decref(list);
    strbuf_fini(&text);
    return err;
}

static bool are_valid_names(const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        if (i >= LISTS_MAX || !name || !file_list_is_key(file_list_key(name).text))
            return false;
    }
    return true;
}

int file_list_read(struct file_list_reader *r, const json_t *names, const char *topic, json_t *out,
                   struct errmsg *why)
{
    if (!are_valid_names(names))
        return err_set(why, ERR_CORRUPT, "its manifest is not valid");
    size_t count = json_array_size(names);
    struct wanted_list *lists = mem_calloc(count + 1, sizeof *lists);
    for (size_t i = 0; i < count; i++)
        lists[i] =
            (struct wanted_list){.store = r->store, .name = json_string_value(json_array_get(names, i))};
    get_all(r, lists, count);
    int err = 0;
    for (struct wanted_list *w = lists; w < lists + count; w++) {
        if (err == 0 && !w->topics)
            err = decode(r, w, why);
        if (err == 0 && json_array_append(out, json_object_get(w->topics, topic)) != 0)
            err = err_set(why, ERR_CORRUPT, "its list of files %s lacks the topic",
                          file_list_key(w->name).text);
        json_decref(w->topics);
        strbuf_fini(&w->frame);
    }
    mem_free(lists);
    return err;
}

static struct slice lines_of(const json_t *lists, size_t list, partition_id index)
{
    const json_t *text = json_array_get(json_array_get(lists, list), (size_t)index);
    return slice_of(json_string_value(text), json_string_length(text));
}

static bool take_line(struct slice *lines, struct slice *line)
{
    const uint8_t *end = lines->len > 0 ? memchr(lines->data, '\n', lines->len) : NULL;
    if (!end)
        return false;
    *line = slice_of(lines->data, (size_t)(end - lines->data));
    *lines = slice_of(end + 1, lines->len - line->len - 1);
    return true;
}

bool file_list_take(const json_t *lists, partition_id index, int64_t count, struct series_partition *p)
{
    struct slice line;
    int64_t total = 0;
    for (size_t i = 0; i < json_array_size(lists); i++)
        for (struct slice lines = lines_of(lists, i, index); take_line(&lines, &line);)
            total++;
    if (count < 0 || count > total)
        return false;
    int64_t dropped = total - count;
    for (size_t i = 0; i < json_array_size(lists); i++) {
        log_offset end = 0;
        for (struct slice lines = lines_of(lists, i, index); take_line(&lines, &line);) {
            int64_t gap = private_state_take_number(&line), length = private_state_take_number(&line);
            if (gap < 0 || length < 0 || length > INT64_MAX - end - gap)
                return false;
            end += gap + length;
            if (dropped-- > 0)
                continue;
            if (!series_take_file(p, end - length, end, line))
                return false;
            p->files[p->files_count - 1].list = (uint32_t)i + 1;
        }
    }
    return true;
}

// ---- writing

// counts[0] is of the files that no list has.
static void count_by_list(const struct series *s, size_t counts[LISTS_MAX + 1])
{
    memset(counts, 0, (LISTS_MAX + 1) * sizeof *counts);
    for (const struct series_partition *p = s->partitions; p < s->partitions + s->partitions_count; p++)
        for (size_t i = 0; i < p->files_count; i++)
            counts[p->files[i].list]++;
}

size_t file_list_count_own(const struct series *s)
{
    size_t counts[LISTS_MAX + 1];
    count_by_list(s, counts);
    return counts[0];
}

// Gives each file the list that `places` has for its present one. Returns the lines of those that `last`
// gets.
static json_t *move_entries(struct series_partition *p, const uint32_t *places, uint32_t last)
{
    struct strbuf text = {0};
    log_offset end = 0;
    for (struct series_file *f = p->files; f < p->files + p->files_count; f++) {
        f->list = places[f->list] > 0 ? places[f->list] : last;
        if (f->list != last)
            continue;
        strbuf_printf(&text, "%" PRId64 " %" PRId64 " %" PRIu32 " %" PRIu32 " %" PRIu32 " %" PRId64 "\n",
                      f->base - end, f->end - f->base, f->run, f->bytes, f->crc, f->records);
        end = f->end;
    }
    json_t *lines = json_stringn(strbuf_text(&text), text.len);
    strbuf_fini(&text);
    return lines;
}

static struct location_key next_name(const struct file_list_writer *w)
{
    return location_key("%" PRIu32 ".%u", w->run, w->count);
}

int file_list_add(struct file_list_writer *w, struct series *s, struct errmsg *why)
{
    size_t counts[LISTS_MAX + 1], staying = json_array_size(s->lists);
    count_by_list(s, counts);
    size_t moving = counts[0];
    while (staying > 0 && (counts[staying] < 2 * moving || (moving > 0 && staying == LISTS_MAX)))
        moving += counts[staying--];
    uint32_t places[LISTS_MAX + 1] = {0};
    json_t *names = json_array(), *partitions = json_array();
    for (size_t i = 1; i <= staying; i++) {
        if (counts[i] > 0)
            json_array_append(names, json_array_get(s->lists, i - 1));
        places[i] = (uint32_t)json_array_size(names);
    }
    for (int32_t i = 0; i < s->partitions_count; i++) {
        json_t *lines = move_entries(&s->partitions[i], places, (uint32_t)json_array_size(names) + 1);
        w->bytes += json_string_length(lines);
        json_array_append_new(partitions, lines);
    }
    if (moving > 0) {
        w->topics = w->topics ? w->topics : json_object();
        json_object_set(w->topics, s->topic, partitions);
        json_array_append_new(names, json_string(next_name(w).text));
    }
    json_decref(partitions);
    json_decref(s->lists);
    s->lists = names;
    return w->bytes >= LIST_BYTES ? file_list_flush(w, why) : 0;
}

int file_list_flush(struct file_list_writer *w, struct errmsg *why)
{
    if (!w->topics)
        return 0;
    struct strbuf text = {0}, frame = {0};
    json_t *list = json_pack("{s:o}", "topics", w->topics);
    location_begin_json(list, &text);
    location_seal(&text);
    location_compress(strbuf_slice(&text), &frame);
    int err = text.len > LOCATION_JSON_BYTES_MAX
                  ? err_set(why, ERR_TOO_LARGE, "a topic has too many files; use a new location")
                  : store_put_bytes(w->store, file_list_key(next_name(w).text).text, strbuf_slice(&frame),
                                    NULL, why);
    *w = (struct file_list_writer){.store = w->store, .run = w->run, .count = w->count + 1};
    json_decref(list);
    strbuf_fini(&text);
    strbuf_fini(&frame);
    return err;
}

void file_list_writer_fini(struct file_list_writer *w)
{
    json_decref(w->topics);
}
