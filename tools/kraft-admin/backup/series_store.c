// SPDX-License-Identifier: Apache-2.0
// The objects of a series: their keys, and how a run adds to them.
#include "tools/kraft-admin/backup/series.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/record/crc32c.h"

#define MANIFEST "manifest.json"
#define MANIFEST_BYTES_MAX ((size_t)256 << 20) // about five million files
#define NUMBER_MAX 999999999
#define ABANDONED_MS ((time_ms)24 * 3600 * 1000)

// ---- keys

// No key begins with a dot, so such a name gets an underscore, and so does one that has an underscore there.
static const char *escape_of(const char *topic)
{
    return topic[0] == '.' || topic[0] == '_' ? "_" : "";
}

static struct series_key key_in(const struct series *s, const char *name)
{
    struct series_key key;
    (void)snprintf(key.text, sizeof key.text, "%s%s/%d/%s", escape_of(s->topic), s->topic, s->number, name);
    return key;
}

struct series_key series_file_key(const struct series *s, partition_id index, const struct series_file *file)
{
    char name[64];
    (void)snprintf(name, sizeof name, "%d/%020" PRId64 ".%" PRIu32 ".log", index, file->base, file->run);
    return key_in(s, name);
}

static struct series_key note_key(const struct series *s, uint32_t run)
{
    char name[32];
    (void)snprintf(name, sizeof name, "%" PRIu32 ".unfinished", run);
    return key_in(s, name);
}

// Takes a number and the character after it off a name. -1: they are not there.
static int64_t take_number(const char **name, char separator)
{
    char *end;
    long long number = **name >= '0' && **name <= '9' ? strtoll(*name, &end, 10) : -1;
    if (number < 0 || *end != separator)
        return -1;
    *name = end + 1;
    return number;
}

// False: the key, which lies in the folder of the series, is not that of a file with batches.
static bool parse_file_key(const struct series *s, const char *key, int64_t *index, struct series_file *file)
{
    const char *name = key + strlen(key_in(s, "").text);
    *index = take_number(&name, '/');
    file->base = take_number(&name, '.');
    file->run = (uint32_t)take_number(&name, '.');
    return *index >= 0 && *index <= INT32_MAX && file->base >= 0 &&
           strcmp(series_file_key(s, (partition_id)*index, file).text, key) == 0;
}

// ---- finding series

static int add_topic_cb(void *names, const struct store_entry *e)
{
    const char *name = e->key + (e->key[0] == '_');
    if (e->is_directory && name[0] != '/')
        json_array_append_new(names, json_stringn(name, strlen(name) - 1));
    return 0;
}

int series_list_topics(struct object_store *store, json_t *names, struct errmsg *why)
{
    return store_list(store, "", STORE_CHILDREN, add_topic_cb, names, NULL, why);
}

struct search {
    struct object_store *store;
    const char *topic;
    struct series **found;
    struct errmsg *why;
};

// A folder without a manifest is that of a first run which has not finished.
static int read_series_cb(void *data, const struct store_entry *e)
{
    struct search *search = data;
    const char *name = strchr(e->key, '/') + 1;
    int64_t number = e->is_directory && name[0] != '0' ? take_number(&name, '/') : -1;
    if (number < 0 || number > NUMBER_MAX)
        return 0;
    struct series *s = series_new(search->topic, (int)number), **at = search->found;
    struct strbuf text = {0};
    struct errmsg flaw;
    int err =
        store_get(search->store, key_in(s, MANIFEST).text, MANIFEST_BYTES_MAX, &text, NULL, search->why);
    if (err == 0 && series_decode(s, strbuf_slice(&text), &flaw) != 0) {
        series_free(s);
        s = series_new(search->topic, (int)number);
        s->damage = mem_strdup(flaw.text);
    }
    s->is_stored = true;
    s->crc = crc32c(strbuf_text(&text), text.len);
    strbuf_fini(&text);
    if (err != 0) {
        series_free(s);
        return err == ERR_NOTFOUND ? 0 : err;
    }
    while (*at && (*at)->number > s->number)
        at = &(*at)->older;
    s->older = *at;
    *at = s;
    return 0;
}

int series_read_all(struct object_store *store, const char *topic, struct series **out, struct errmsg *why)
{
    struct series_key folder;
    (void)snprintf(folder.text, sizeof folder.text, "%s%s/", escape_of(topic), topic);
    *out = NULL;
    return store_list(store, folder.text, STORE_CHILDREN, read_series_cb,
                      &(struct search){store, topic, out, why}, NULL, why);
}

// ---- checking files

struct count {
    const struct series *series;
    size_t found;
};

static int compare_bases(const void *a, const void *b)
{
    const struct series_file *x = a, *y = b;
    return (x->base > y->base) - (x->base < y->base);
}

static int count_file_cb(void *data, const struct store_entry *e)
{
    struct count *count = data;
    struct series_file file;
    int64_t index;
    if (!parse_file_key(count->series, e->key, &index, &file) || index >= count->series->partitions_count)
        return 0;
    const struct series_partition *p = &count->series->partitions[index];
    const struct series_file *listed =
        p->files_count > 0 ? bsearch(&file, p->files, p->files_count, sizeof file, compare_bases) : NULL;
    count->found += listed && listed->run == file.run && listed->bytes == e->bytes;
    return 0;
}

int series_check_files(struct object_store *store, const struct series *s, struct errmsg *why)
{
    struct count count = {.series = s};
    size_t listed = 0;
    for (int32_t i = 0; i < s->partitions_count; i++)
        listed += s->partitions[i].files_count;
    int err = store_list(store, key_in(s, "").text, STORE_ALL, count_file_cb, &count, NULL, why);
    if (err == 0 && count.found < listed)
        return err_set(why, ERR_NOTFOUND, "%zu of the %zu files of series %d %s missing or cut short",
                       listed - count.found, listed, s->number, listed - count.found == 1 ? "is" : "are");
    return err;
}

// ---- runs

int series_begin_run(struct object_store *store, const struct series *s, uint32_t run, struct errmsg *why)
{
    return store_put_bytes(store, note_key(s, run).text, SLICE_LIT("\n"), NULL, why);
}

struct removal {
    struct object_store *store;
    const struct series *series;
    uint32_t run;
};

static int remove_file_cb(void *data, const struct store_entry *e)
{
    const struct removal *r = data;
    struct series_file file;
    int64_t index;
    bool is_of_run = parse_file_key(r->series, e->key, &index, &file) && file.run == r->run;
    return is_of_run ? store_delete(r->store, e->key, NULL, NULL) : 0;
}

void series_abandon_run(struct object_store *store, const struct series *s, uint32_t run)
{
    struct removal r = {store, s, run};
    if (store_list(store, key_in(s, "").text, STORE_ALL, remove_file_cb, &r, NULL, NULL) == 0)
        (void)store_delete(store, note_key(s, run).text, NULL, NULL);
}

static bool lists_run(const struct series *s, uint32_t run)
{
    for (const struct series_partition *p = s->partitions; p < s->partitions + s->partitions_count; p++)
        for (size_t i = 0; i < p->files_count; i++)
            if (p->files[i].run == run)
                return true;
    return false;
}

// A run that is still alive after a day has begun on an older manifest, so it can no longer commit.
static int sweep_cb(void *data, const struct store_entry *e)
{
    const struct removal *r = data;
    const char *name = e->key + strlen(key_in(r->series, "").text);
    uint32_t run = (uint32_t)take_number(&name, '.');
    if (strcmp(note_key(r->series, run).text, e->key) != 0)
        return 0;
    if (lists_run(r->series, run))
        (void)store_delete(r->store, e->key, NULL, NULL);
    else if (e->modified < r->series->taken - ABANDONED_MS)
        series_abandon_run(r->store, r->series, run);
    return 0;
}

// The store cannot compare and swap. If two runs pass this at once, the manifest of either is whole.
static int check_unchanged(struct object_store *store, const struct series *s, struct errmsg *why)
{
    struct strbuf text = {0};
    int err = store_get(store, key_in(s, MANIFEST).text, MANIFEST_BYTES_MAX, &text, NULL, why);
    bool same = err == 0 ? s->is_stored && crc32c(strbuf_text(&text), text.len) == s->crc : !s->is_stored;
    strbuf_fini(&text);
    if (err != 0 && err != ERR_NOTFOUND)
        return err;
    return same ? 0
                : err_set(why, ERR_EXISTS,
                          "series %d has changed meanwhile, probably by another backup. Run one at a time",
                          s->number);
}

int series_commit_run(struct object_store *store, const struct series *s, uint32_t run, struct errmsg *why)
{
    struct strbuf text = {0};
    series_encode(s, &text);
    int err =
        text.len <= MANIFEST_BYTES_MAX
            ? check_unchanged(store, s, why)
            : err_set(why, ERR_TOO_LARGE, "series %d has too many files; use a new location", s->number);
    if (err == 0)
        err = store_put_bytes(store, key_in(s, MANIFEST).text, strbuf_slice(&text), NULL, why);
    else
        series_abandon_run(store, s, run);
    strbuf_fini(&text);
    if (err == 0)
        (void)store_list(store, key_in(s, "").text, STORE_CHILDREN, sweep_cb,
                         &(struct removal){store, s, run}, NULL, NULL);
    return err;
}
