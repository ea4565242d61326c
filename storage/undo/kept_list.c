// SPDX-License-Identifier: Apache-2.0
// Follows the changes of kept logs, measures them, and syncs or removes many at once.
#include "storage/undo/kept_list.h"

#include <stdlib.h>

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/format/partition_metadata.h"
#include "storage/log/log_impl.h"
#include "storage/undo/kept_impl.h"
#include "storage/undo/kept_segments.h"

#define SYNCED_SINGLY_MAX 8 // more logs are synced with their whole file system

// ---- changes

void kept_log__changed(struct log_dir *d, const char *folder)
{
    const char *slash = strrchr(folder, '/'), *name = slash ? slash + 1 : folder;
    mutex_lock(&d->mutex);
    if (!hmap_get(&d->kept_changes, slice_str(name))) {
        char *copy = mem_strdup(name);
        (void)hmap_put(&d->kept_changes, slice_str(copy), copy);
    }
    atomic_store(&d->has_kept_changes, true);
    mutex_unlock(&d->mutex);
}

bool kept_logs_have_changed(struct log_dir *d)
{
    return atomic_load(&d->has_kept_changes);
}

// ---- finding

static int by_event(const void *left, const void *right)
{
    const struct kept_log *a = left, *b = right;
    if (a->event != b->event)
        return (a->event > b->event) - (a->event < b->event);
    if (a->partition != b->partition)
        return (a->partition > b->partition) - (a->partition < b->partition);
    return (a->topic_tag > b->topic_tag) - (a->topic_tag < b->topic_tag);
}

static struct kept_log *find(struct kept_log *items, size_t count, const struct kept_log *key)
{
    return count > 0 ? bsearch(key, items, count, sizeof *key, by_event) : NULL;
}

struct kept_span kept_logs_of(const struct kept_logs *list, log_offset event)
{
    size_t low = 0, high = list->count;
    while (low < high) {
        size_t middle = low + ((high - low) / 2);
        if (list->items[middle].event < event)
            low = middle + 1;
        else
            high = middle;
    }
    while (high < list->count && list->items[high].event == event)
        high++;
    return high > low ? (struct kept_span){list->items + low, list->items + high} : (struct kept_span){0};
}

bool kept_log_is_of(const struct kept_log *log, log_offset event, struct uuid topic_id)
{
    return log->event == event && log->topic_tag == bytes_load_be32(topic_id.b);
}

// ---- measuring

struct measure {
    struct vfs *fs;
    char folder[LAYOUT_PATH_BYTES];
    uint64_t of_log, of_segments; // the bytes of a log's files, and of kept segments
    uint64_t unshared;            // of both
    bool has_log, has_records;
};

static int add_size(void *data, const char *name, bool is_dir)
{
    struct measure *m = data;
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    if (is_dir || !layout_join(path, m->folder, name) || m->fs->ops->stat(m->fs, path, &st) != 0)
        return 0;
    uint64_t blocks = (st.size + SEGMENT_BLOCK_BYTES - 1) / SEGMENT_BLOCK_BYTES;
    bool is_log = layout_parse(name).kind == LAYOUT_LOG;
    *(kept_segment_has_name(name) ? &m->of_segments : &m->of_log) += blocks * SEGMENT_BLOCK_BYTES;
    m->unshared += st.is_shared ? 0 : blocks * SEGMENT_BLOCK_BYTES;
    m->has_log |= is_log;
    m->has_records |= is_log && st.size > 0;
    return 0;
}

// A rebuilt log shares its files with the kept segments beside it.
static int measure(struct log_dir *d, struct kept_log *log)
{
    struct measure m = {.fs = d->fs};
    log_dir__path(d, log->name, m.folder);
    int rc = d->fs->ops->list(d->fs, m.folder, add_size, &m);
    if (rc)
        return rc;
    log->bytes = m.has_records && m.of_log > m.of_segments ? m.of_log : m.of_segments;
    log->has_log = m.has_log;
    log->first_use = -1;
    log->has_changed = true;
    log->is_synced = !m.has_log && m.of_segments > 0; // each was synced when it was kept
    return 0;
}

uint64_t kept_log_unshared_bytes(struct log_dir *d, const struct kept_log *log)
{
    struct measure m = {.fs = d->fs};
    log_dir__path(d, log->name, m.folder);
    return d->fs->ops->list(d->fs, m.folder, add_size, &m) == 0 && m.unshared < log->bytes ? m.unshared
                                                                                           : log->bytes;
}

static time_ms read_first_use(struct log_dir *d, const struct kept_log *log)
{
    char folder[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    uint8_t header[BATCH_HEADER_BYTES];
    struct vfs_file *first;
    struct vfs_stat st;
    size_t got = 0;
    log_dir__path(d, log->name, folder);
    if (!layout_join(path, folder, PARTITION_METADATA_NAME) || d->fs->ops->stat(d->fs, path, &st) != 0 ||
        !layout_path(path, folder, 0, LAYOUT_LOG, LAYOUT_PLAIN) ||
        d->fs->ops->open(d->fs, path, VFS_READ, &first, NULL) != 0)
        return 0;
    int rc = d->fs->ops->pread(first, header, sizeof header, 0, &got);
    vfs_file_unref(first);
    if (rc != 0 || got < sizeof header || batch_base_offset(header) != 0 || batch_max_timestamp(header) < 0)
        return 0;
    return batch_max_timestamp(header) < st.mtime ? batch_max_timestamp(header) : st.mtime;
}

time_ms kept_log_first_use(struct log_dir *d, struct kept_log *log)
{
    if (log->first_use < 0)
        log->first_use = read_first_use(d, log);
    return log->first_use;
}

static int add_content(void *data, const char *name, bool is_dir)
{
    struct kept_contents *c = data;
    struct segment_file s;
    c->log.has_log |= layout_parse(name).kind == LAYOUT_LOG;
    c->has_segments |= kept_segment_has_name(name);
    if (!kept_segment_parse_name(name, &s))
        return 0;
    if (c->removed.to == 0 || s.base < c->removed.from)
        c->removed.from = s.base;
    if (s.end > c->removed.to)
        c->removed.to = s.end;
    return 0;
}

int kept_log_inspect(struct vfs *fs, const char *folder, struct kept_contents *out)
{
    const char *slash = strrchr(folder, '/');
    *out = (struct kept_contents){0};
    if (!kept_log__parse_name(slash ? slash + 1 : folder, &out->log))
        return ERR_NOTFOUND;
    return fs->ops->list(fs, folder, add_content, out);
}

// ---- the list

struct scan {
    struct log_dir *dir;
    const struct kept_logs *list;
    bool *found; // for each of its items
};

static int compare_name(void *data, const char *name, bool is_dir)
{
    const struct scan *s = data;
    struct kept_log key;
    bool is_kept = is_dir && kept_log__parse_name(name, &key);
    const struct kept_log *known = is_kept ? find(s->list->items, s->list->count, &key) : NULL;
    if (known)
        s->found[known - s->list->items] = true;
    else if (is_kept || (is_dir && s->list->discarded.len == 0 && kept_log__is_discarded(name)))
        kept_log__changed(s->dir, name);
    return 0;
}

int kept_logs_scan(struct log_dir *d, const struct kept_logs *list)
{
    struct scan s = {d, list, mem_calloc(list->count + 1, sizeof *s.found)};
    int rc = d->fs->ops->list(d->fs, d->path, compare_name, &s);
    for (size_t i = 0; rc == 0 && i < list->count; i++)
        if (!s.found[i] && list->items[i].name)
            kept_log__changed(d, list->items[i].name);
    mem_free(s.found);
    return rc;
}

static void forget(struct kept_log *log)
{
    mem_free(log->name);
    log->name = NULL;
    log->bytes = 0;
}

// The first `sorted` items are in order, and a new one follows them.
static int take_change(struct log_dir *d, struct kept_logs *list, size_t sorted, const char *name)
{
    struct kept_log key;
    if (kept_log__is_discarded(name))
        strbuf_add(&list->discarded, name, strlen(name) + 1);
    if (!kept_log__parse_name(name, &key))
        return 0;
    if (list->count == list->room) {
        list->room = (2 * list->room) + 16;
        list->items = mem_realloc(list->items, list->room * sizeof key);
    }
    struct kept_log *log = find(list->items, sorted, &key);
    if (!log) {
        log = &list->items[list->count++];
        *log = key;
    }
    log->name = log->name ? log->name : mem_strdup(name);
    int rc = measure(d, log);
    if (rc == ERR_NOTFOUND)
        forget(log);
    else if (rc)
        kept_log__changed(d, name);
    return rc == ERR_NOTFOUND ? 0 : rc;
}

// New logs are nearly always those of the newest events.
static void put_in_order(struct kept_logs *list, size_t sorted)
{
    if (list->count > sorted) {
        qsort(list->items + sorted, list->count - sorted, sizeof *list->items, by_event);
        size_t from = sorted;
        while (from > 0 && by_event(&list->items[from - 1], &list->items[sorted]) > 0)
            from--;
        qsort(list->items + from, list->count - from, sizeof *list->items, by_event);
    }
    size_t left = 0;
    for (size_t i = 0; i < list->count; i++)
        if (list->items[i].name && left++ != i)
            list->items[left - 1] = list->items[i];
    list->count = left;
}

static void remove_discarded(struct log_dir *d, struct kept_logs *list)
{
    // Without the sync, a part of a log could return under its former name.
    if (list->discarded.len == 0 || log_dir_sync_retired(d, NULL) != 0)
        return;
    struct strbuf names = list->discarded;
    list->discarded = (struct strbuf){0};
    for (const char *name = names.data; name < names.data + names.len; name += strlen(name) + 1) {
        int rc = log_dir__remove(d, name, NULL);
        if (rc != 0 && rc != ERR_NOTFOUND)
            strbuf_add(&list->discarded, name, strlen(name) + 1);
    }
    strbuf_fini(&names);
}

int kept_logs_refresh(struct log_dir *d, struct kept_logs *list)
{
    mutex_lock(&d->mutex);
    struct hmap changes = d->kept_changes;
    hmap_init(&d->kept_changes, HMAP_SLICE);
    atomic_store(&d->has_kept_changes, false);
    mutex_unlock(&d->mutex);
    int failure = 0;
    size_t sorted = list->count, at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&changes, &at)) != NULL;) {
        int rc = take_change(d, list, sorted, slot->value);
        failure = rc ? rc : failure;
    }
    if (hmap_count(&changes) > 0)
        put_in_order(list, sorted);
    log_dir__free_with_values(&changes);
    remove_discarded(d, list);
    return failure;
}

void kept_logs_fini(struct kept_logs *list)
{
    for (size_t i = 0; i < list->count; i++)
        mem_free(list->items[i].name);
    mem_free(list->items);
    strbuf_fini(&list->discarded);
    *list = (struct kept_logs){0};
}

int kept_logs_sync(struct log_dir *d, struct kept_logs *list, uint64_t process)
{
    size_t due = 0;
    for (size_t i = 0; i < list->count; i++)
        due += !list->items[i].is_synced;
    int together = due > SYNCED_SINGLY_MAX ? log_dir_sync_all(d, NULL) : ERR_UNSUPPORTED;
    int rc = together == ERR_UNSUPPORTED ? 0 : together;
    for (size_t i = 0; i < list->count && rc == 0; i++) {
        struct kept_log *log = &list->items[i];
        if (log->name && !log->is_synced)
            rc = kept_log__sync(d, log, process, together == 0);
        log->is_synced = rc == 0;
    }
    return rc;
}

bool kept_log_discard(struct log_dir *d, struct kept_log *log)
{
    char folder[LAYOUT_PATH_BYTES];
    log_dir__path(d, log->name, folder);
    if (kept_log__discard(d, folder) == 0)
        forget(log);
    return log->name == NULL;
}
