// SPDX-License-Identifier: Apache-2.0
// Lists, removes and evicts what is set aside in a log directory.
#include "storage/aside/log_aside.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/mem.h"
#include "storage/aside/log_aside_fetch.h"
#include "storage/format/partition_metadata.h"
#include "storage/log/log_impl.h"

struct scan {
    struct log_dir *dir;     // being listed
    struct aside_list *list; // so far
    const char *folder;      // the partition directory being listed
    struct aside_item stray; // sums of that directory, if it is a stray
};

static void add(struct aside_list *list, struct aside_item item, const char *name)
{
    if (list->count == list->cap) {
        list->cap = list->cap ? list->cap * 2 : 16;
        list->items = mem_realloc(list->items, list->cap * sizeof *list->items);
    }
    item.name = mem_strdup(name);
    list->items[list->count++] = item;
}

// False: the file has just been removed.
static bool stat_file(const struct scan *s, const char *file, char name[LAYOUT_PATH_BYTES],
                      struct vfs_stat *st)
{
    char path[LAYOUT_PATH_BYTES];
    return layout_join(name, s->folder, file) && layout_join(path, s->dir->path, name) &&
           s->dir->fs->ops->stat(s->dir->fs, path, st) == 0;
}

static int note_cutoff(void *data, const char *file, bool is_dir)
{
    struct scan *s = data;
    struct cutoff_name parsed;
    struct vfs_stat st;
    char name[LAYOUT_PATH_BYTES];
    if (is_dir || !cutoff_name_parse(file, &parsed) || !stat_file(s, file, name, &st))
        return 0;
    time_ms time = parsed.time >= 0 ? parsed.time : st.mtime;
    add(s->list,
        (struct aside_item){.reason = parsed.reason, .offset = parsed.offset, .time = time, .bytes = st.size},
        name);
    return 0;
}

static int note_stray_file(void *data, const char *file, bool is_dir)
{
    struct scan *s = data;
    struct vfs_stat st;
    char name[LAYOUT_PATH_BYTES];
    if (is_dir || !stat_file(s, file, name, &st))
        return 0;
    s->stray.bytes += st.size;
    s->stray.time = st.mtime > s->stray.time ? st.mtime : s->stray.time;
    return 0;
}

static int note_folder(void *data, const char *name, bool is_dir)
{
    struct scan *s = data;
    char topic[250], path[LAYOUT_PATH_BYTES];
    partition_id partition;
    enum log_dir_kind kind;
    if (!is_dir || !log_dir_parse_name(name, topic, &partition, &kind) ||
        (kind != LOG_DIR_PARTITION && kind != LOG_DIR_STRAY) || !layout_join(path, s->dir->path, name))
        return 0;
    s->folder = name;
    s->stray = (struct aside_item){.reason = ASIDE_STRAY, .offset = -1, .time = -1};
    int rc =
        s->dir->fs->ops->list(s->dir->fs, path, kind == LOG_DIR_STRAY ? note_stray_file : note_cutoff, s);
    if (rc == 0 && kind == LOG_DIR_STRAY)
        add(s->list, s->stray, name);
    return rc == ERR_NOTFOUND ? 0 : rc;
}

#define ANY_FORK (-1) // also finds an old copy, which is kept like a tail

static int find_tail(void *data, const char *file, bool is_dir)
{
    log_offset fork = *(const log_offset *)data;
    struct cutoff_name parsed;
    if (!cutoff_name_parse(file, &parsed))
        return 0;
    bool is_tail = parsed.reason == ASIDE_TAIL && (fork == ANY_FORK || parsed.fork == fork);
    return is_tail || (parsed.reason == ASIDE_RECOPIED && fork == ANY_FORK) ? ERR_EXISTS : 0;
}

int log_aside_find_tail(struct partition_log *log, log_offset fork)
{
    char path[LAYOUT_PATH_BYTES];
    plog__dir(log, path);
    int rc = log->on_disk ? log->dir->fs->ops->list(log->dir->fs, path, find_tail, &fork) : 0;
    if (rc == ERR_EXISTS)
        return 0;
    return rc == 0 ? ERR_NOTFOUND : rc;
}

bool log_aside_has_tail(struct partition_log *log)
{
    return log_aside_find_tail(log, ANY_FORK) != ERR_NOTFOUND;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct aside_item *)a)->name, ((const struct aside_item *)b)->name);
}

int log_aside_list(struct log_dir *d, struct aside_list *out, struct errmsg *msg)
{
    *out = (struct aside_list){0};
    if (log_dir_is_offline(d))
        return err_set(msg, ERR_OFFLINE, "%s is offline: %s", d->path, log_dir_offline_reason(d));
    struct scan s = {.dir = d, .list = out};
    int rc = d->fs->ops->list(d->fs, d->path, note_folder, &s);
    if (out->count > 0)
        qsort(out->items, out->count, sizeof *out->items, compare_names);
    return rc ? err_set(msg, rc, "cannot list %s: %s", d->path, err_text(rc)) : 0;
}

static bool is_tail_name(const char *file)
{
    struct cutoff_name parsed;
    return cutoff_name_parse(file, &parsed) && parsed.reason == ASIDE_TAIL;
}

static int note_tail(void *data, const char *file, bool is_dir)
{
    return is_tail_name(file) ? note_cutoff(data, file, is_dir) : 0;
}

// A tail needs the file that names its topic.
static bool stays_with_tail(const char *file)
{
    return is_tail_name(file) || strcmp(file, PARTITION_METADATA_NAME) == 0;
}

static int find_other_file(void *data, const char *file, bool is_dir)
{
    return stays_with_tail(file) ? 0 : ERR_EXISTS;
}

void log_aside_split_tails(struct log_dir *d, struct aside_list *list, aside_topic_exists *exists,
                           const void *data)
{
    for (size_t i = list->count; i-- > 0;) {
        char path[LAYOUT_PATH_BYTES];
        struct scan s = {.dir = d, .list = list, .folder = list->items[i].name};
        size_t first = list->count;
        struct uuid topic =
            list->items[i].reason == ASIDE_STRAY ? log_aside_topic_id(d, &list->items[i]) : UUID_ZERO;
        if (uuid_is_zero(topic) || !exists(data, topic))
            continue;
        log_dir__path(d, s.folder, path);
        (void)d->fs->ops->list(d->fs, path, note_tail, &s);
        struct aside_item *stray = &list->items[i];
        for (struct aside_item *tail = list->items + first; tail < list->items + list->count; tail++) {
            tail->tail_of = stray->tail_of = topic;
            stray->bytes -= tail->bytes < stray->bytes ? tail->bytes : stray->bytes;
        }
        if (list->count > first && d->fs->ops->list(d->fs, path, find_other_file, NULL) == 0) {
            mem_free(stray->name);
            *stray = list->items[--list->count];
        }
    }
    if (list->count > 0)
        qsort(list->items, list->count, sizeof *list->items, compare_names);
}

void aside_list_fini(struct aside_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        mem_free(list->items[i].name);
    mem_free(list->items);
    *list = (struct aside_list){0};
}

struct aside_item *aside_list_find(const struct aside_list *list, struct slice name)
{
    char text[LAYOUT_PATH_BYTES];
    if (list->count == 0 || name.len == 0 || name.len >= sizeof text || memchr(name.data, '\0', name.len))
        return NULL;
    (void)snprintf(text, sizeof text, SLICE_FMT, SLICE_ARG(name));
    return bsearch(&(struct aside_item){.name = text}, list->items, list->count, sizeof *list->items,
                   compare_names);
}

static int refuse_dir(void *data, const char *name, bool is_dir)
{
    return is_dir ? ERR_EXISTS : 0;
}

static int note_other_file(void *list, const char *file, bool is_dir)
{
    if (!stays_with_tail(file))
        add(list, (struct aside_item){0}, file);
    return refuse_dir(NULL, file, is_dir);
}

static int remove_all_but_tails(struct log_dir *d, const char *folder)
{
    char path[LAYOUT_PATH_BYTES];
    struct aside_list files = {0};
    if (d->fs->ops->unlink(d->fs, folder) == 0) // a symbolic link, as below
        return 0;
    int rc = d->fs->ops->list(d->fs, folder, note_other_file, &files);
    for (size_t i = 0; rc == 0 && i < files.count; i++)
        rc = layout_join(path, folder, files.items[i].name) ? d->fs->ops->unlink(d->fs, path) : ERR_INVALID;
    aside_list_fini(&files);
    return rc;
}

// Of a symbolic link, only the link goes: the files behind it may be in use elsewhere.
static int remove_stray(struct log_dir *d, const char *name, const char *path)
{
    if (d->fs->ops->unlink(d->fs, path) == 0)
        return 0;
    int rc = d->fs->ops->list(d->fs, path, refuse_dir, NULL);
    return rc ? rc : log_dir__remove(d, name, NULL);
}

static int find_any_data(void *data, const char *file, bool is_dir)
{
    return strcmp(file, PARTITION_METADATA_NAME) == 0 ? 0 : ERR_EXISTS;
}

// A stray that has stayed only for its tails goes with the last one.
static int remove_tail_of_stray(struct log_dir *d, const char *name, const char *path)
{
    char stray[LAYOUT_PATH_BYTES], folder[LAYOUT_PATH_BYTES];
    (void)snprintf(stray, sizeof stray, "%.*s", (int)strcspn(name, "/"), name);
    log_dir__path(d, stray, folder);
    int rc = d->fs->ops->unlink(d->fs, path);
    if (rc == 0 && d->fs->ops->list(d->fs, folder, find_any_data, NULL) == 0)
        (void)remove_stray(d, stray, folder);
    return rc;
}

static int remove_item(struct log_dir *d, const struct aside_item *item, const char *path)
{
    bool is_split = !uuid_is_zero(item->tail_of);
    if (item->reason == ASIDE_STRAY)
        return is_split ? remove_all_but_tails(d, path) : remove_stray(d, item->name, path);
    return is_split ? remove_tail_of_stray(d, item->name, path) : d->fs->ops->unlink(d->fs, path);
}

int log_aside_remove(struct log_dir *d, struct aside_item *item, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    log_dir__path(d, item->name, path);
    int rc = remove_item(d, item, path);
    item->removed = item->removed || rc == 0;
    if (rc == ERR_EXISTS)
        return err_set(msg, rc, "%s holds a directory that the broker did not create; remove it by hand",
                       path);
    return rc ? err_set(msg, rc, "cannot remove %s: %s", path, err_text(rc)) : 0;
}

static int compare_eviction_order(const void *a, const void *b)
{
    const struct aside_item *x = *(struct aside_item *const *)a, *y = *(struct aside_item *const *)b;
    if (x->reason != y->reason)
        return x->reason < y->reason ? -1 : 1;
    if (x->time != y->time)
        return x->time < y->time ? -1 : 1;
    return compare_names(x, y);
}

static bool may_evict(const struct aside_item *item, enum aside_reason last)
{
    return !item->removed && !item->spared && aside_reason_is_evictable(item->reason) && item->reason <= last;
}

uint64_t log_aside_evict(struct log_dir *d, struct aside_list *list, uint64_t bytes, enum aside_reason last)
{
    if (list->count == 0)
        return 0;
    struct aside_item **order = mem_calloc(list->count, sizeof(struct aside_item *));
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++)
        if (may_evict(&list->items[i], last))
            order[count++] = &list->items[i];
    qsort(order, count, sizeof(struct aside_item *), compare_eviction_order);
    uint64_t freed = 0;
    for (size_t i = 0; i < count && freed < bytes; i++)
        if (log_aside_remove(d, order[i], NULL) == 0)
            freed += order[i]->bytes;
    mem_free(order);
    return freed;
}

uint64_t log_aside_shortage(struct log_dir *d, uint64_t bytes)
{
    uint64_t available, total, needed = bytes + d->keep_free_bytes;
    if (log_dir_room(d, &available, &total) != 0)
        return bytes;
    return needed > available ? needed - available : 0;
}

bool log_aside_make_room(struct log_dir *d, uint64_t bytes, enum aside_reason reason, uint64_t *freed)
{
    struct aside_list list;
    uint64_t shortage = log_aside_shortage(d, bytes), evictable = 0;
    (void)log_aside_list(d, &list, NULL);
    for (size_t i = 0; i < list.count; i++)
        evictable += may_evict(&list.items[i], reason) ? list.items[i].bytes : 0;
    if (evictable >= shortage)
        *freed += log_aside_evict(d, &list, shortage, reason);
    aside_list_fini(&list);
    return evictable >= shortage;
}
