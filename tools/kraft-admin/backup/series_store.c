// SPDX-License-Identifier: Apache-2.0
// The objects of a series and their keys.
#include "tools/kraft-admin/backup/series.h"

#include <inttypes.h>

#include "tools/kraft-admin/backup/file_list.h"

#define FILE_NAME "%" PRId64 "/%020" PRId64 ".%" PRIu32 ".log"

// No key begins with a dot, so such a name gets an underscore, and so does one that has an underscore there.
struct location_key series_folder(const char *topic)
{
    return location_key("%s%s/", topic[0] == '.' || topic[0] == '_' ? "_" : "", topic);
}

// False: the key does not begin with the folder of a topic.
static bool take_topic(const char **key, struct location_key *topic)
{
    const char *name = *key + (**key == '_'), *slash = strchr(name, '/');
    if (!slash || (name > *key && *name != '.' && *name != '_'))
        return false;
    *topic = location_key("%.*s", (int)(slash - name), name);
    *key = slash + 1;
    return true;
}

struct location_key series_file_key(const struct series *s, partition_id index,
                                    const struct series_file *file)
{
    return location_key("%s%d/" FILE_NAME, series_folder(s->topic).text, s->number, (int64_t)index,
                        file->base, file->run);
}

struct location_key series_partial_key(const struct series *s, int64_t snapshot, time_ms now, uint32_t run)
{
    return location_key("%s%d/%" PRId64 ".%" PRId64 ".%" PRIu32 ".partial", series_folder(s->topic).text,
                        s->number, snapshot, now, run);
}

struct series_object series_parse_key(const char *key)
{
    struct series_object o = {.kind = OBJECT_FOREIGN};
    int64_t number = take_topic(&key, &o.topic) && *key != '0' ? location_take_number(&key, '/') : -1;
    if (number < 0 || number > SERIES_NUMBER_MAX)
        return o;
    o.number = (int)number;
    const char *rest = key;
    int64_t index = location_take_number(&rest, '/'), parts[3] = {0};
    size_t count = 0;
    while (count < 3 && (parts[count] = location_take_number(&rest, '.')) >= 0)
        o.run = (uint32_t)parts[count++];
    o.snapshot = parts[0];
    o.written = parts[1];
    if (index >= 0)
        o.kind = strcmp(key, location_key(FILE_NAME, index, parts[0], o.run).text) == 0 ? OBJECT_BATCHES
                                                                                        : OBJECT_FOREIGN;
    else if (count == 3 && strcmp(rest, "partial") == 0)
        o.kind = OBJECT_PARTIAL;
    else if (count == 1 && strcmp(rest, "unfinished") == 0)
        o.kind = OBJECT_OLD_NOTE;
    else if (strcmp(key, "manifest.json") == 0)
        o.kind = OBJECT_OLD_MANIFEST;
    return o;
}

static int add_topic_cb(void *names, const struct store_entry *e)
{
    const char *key = e->key;
    struct location_key topic;
    if (take_topic(&key, &topic))
        json_object_set_new(names, topic.text, json_true());
    return 0;
}

int series_list_topics(struct object_store *store, json_t *names, struct errmsg *why)
{
    return store_list(store, "", STORE_CHILDREN, add_topic_cb, names, NULL, why);
}

int series_read(struct object_store *store, const char *key, struct series **out, struct errmsg *why)
{
    struct series_object o = series_parse_key(key);
    struct strbuf text = {0};
    int err = store_get(store, key, LOCATION_JSON_BYTES_MAX, &text, NULL, why);
    struct file_list_reader *lists = file_list_reader_open(store);
    *out = NULL;
    err = err != 0 ? err : series_decode(lists, o.topic.text, o.number, strbuf_slice(&text), out, why);
    file_list_reader_release(lists);
    strbuf_fini(&text);
    return err;
}

int series_find_files(const struct series *s, const json_t *sizes, struct errmsg *why)
{
    size_t listed = 0, missing = 0;
    for (partition_id i = 0; i < s->partitions_count; i++) {
        const struct series_partition *p = &s->partitions[i];
        for (size_t k = 0; k < p->files_count; k++, listed++)
            missing += json_integer_value(json_object_get(sizes, series_file_key(s, i, &p->files[k]).text)) !=
                       p->files[k].bytes;
    }
    if (missing == 0)
        return 0;
    return err_set(why, ERR_NOTFOUND, "%zu of the %zu files of series %d %s missing or cut short", missing,
                   listed, s->number, missing == 1 ? "is" : "are");
}
