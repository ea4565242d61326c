// SPDX-License-Identifier: Apache-2.0
// Recognizes tiered partitions, and keeps the list of those that are withheld from use.
#include "storage/log/log_tiered.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/mem.h"
#include "storage/dir_file.h"
#include "storage/format/checkpoint.h"
#include "storage/format/epoch_cache.h"
#include "storage/format/remote_prefix.h"
#include "storage/format/text_scan.h"
#include "storage/dir/log_dir_impl.h"
#include "storage/dir/log_foreign.h"
#include "storage/dir/log_origin.h"
#include "storage/log/segment_list.h"

#define TIERING_CACHE_NAME "remote-log-index-cache"

bool log_tiered_was_enabled(struct vfs *fs, const char *path)
{
    return dir_file_exists(fs, path, TIERING_CACHE_NAME);
}

bool log_tiered_is_withheld(const struct log_dir *d, const char *name)
{
    return hmap_get(&d->withheld, slice_str(name)) != NULL;
}

// Kraft's own local retention writes its remote prefix first, and trims the leader epochs only later.
static bool is_tiered_by_kraft(struct vfs *fs, const char *dir, log_offset first)
{
    size_t len;
    char *text = dir_file_read(fs, dir, REMOTE_PREFIX_NAME, &len);
    struct remote_prefix prefix = {0};
    bool own = text && remote_prefix_parse(slice_of(text, len), &prefix) &&
               (first <= prefix.end || first <= prefix.start);
    epoch_cache_fini(&prefix.epochs);
    mem_free(text);
    return own;
}

// Kafka trims the leader epochs to the log start, and only a tiered log starts before its first segment.
// `start` is the partition's checkpointed log start, or -1.
static int is_tiered(struct vfs *fs, const char *log_dir, const char *name, log_offset start, bool *tiered)
{
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES], *text = NULL;
    size_t len = 0;
    *tiered = false;
    if (!layout_join(dir, log_dir, name) || !layout_join(path, dir, EPOCH_CACHE_NAME))
        return 0;
    struct segment_list segments;
    int rc = segment_list_read(fs, dir, &segments);
    log_offset first = segments.count > 0 ? segments.bases[0] : 0;
    segment_list_fini(&segments);
    if (rc == 0 && first > 0 && start < first)
        rc = small_file_read(fs, path, &text, &len, NULL);
    struct epoch_cache epochs;
    epoch_cache_init(&epochs);
    *tiered = rc == 0 && text && epoch_cache_parse(&epochs, slice_of(text, len), NULL) == 0 &&
              epochs.count > 0 && epochs.list[0].start < first && !is_tiered_by_kraft(fs, dir, first);
    epoch_cache_fini(&epochs);
    mem_free(text);
    return rc == ERR_NOTFOUND ? 0 : rc;
}

struct tiered_listing {
    struct vfs *fs;
    const char *path;
    struct hmap starts; // of struct log_dir_saved
    void (*each)(void *data, const char *name);
    void *data;
};

static int note_start_cb(void *data, const struct checkpoint_entry *e)
{
    struct log_dir_saved *s = log_dir__obtain(data, e->topic, e->partition);
    if (s)
        s->start = e->offset;
    return 0;
}

static int list_tiered_cb(void *data, const char *name, bool is_dir)
{
    const struct tiered_listing *l = data;
    const struct log_dir_saved *saved = hmap_get(&l->starts, slice_str(name));
    bool tiered = false;
    int rc = log_foreign_is_replica(name, is_dir, false)
                 ? is_tiered(l->fs, l->path, name, saved ? saved->start : -1, &tiered)
                 : 0;
    if (tiered)
        l->each(l->data, name);
    return rc;
}

int log_tiered_list(struct vfs *fs, const char *path, void (*each)(void *data, const char *name), void *data)
{
    if (log_origin_is_kraft(log_origin_of(fs, path)))
        return 0;
    struct tiered_listing l = {.fs = fs, .path = path, .each = each, .data = data};
    hmap_init(&l.starts, HMAP_SLICE);
    size_t len;
    char *text = dir_file_read(fs, path, CHECKPOINT_LOG_START, &len);
    if (text)
        (void)checkpoint_parse(slice_of(text, len), note_start_cb, &l.starts, NULL);
    mem_free(text);
    int rc = fs->ops->list(fs, path, list_tiered_cb, &l);
    log_dir__map_clear(&l.starts);
    hmap_fini(&l.starts);
    return rc;
}

static int hold_if_tiered(struct log_dir *d, const char *name)
{
    const struct log_dir_saved *saved = hmap_get(&d->saved, slice_str(name));
    bool tiered = false;
    int rc = log_tiered_is_withheld(d, name)
                 ? 0
                 : is_tiered(d->fs, d->path, name, saved ? saved->start : -1, &tiered);
    if (tiered) {
        struct log_dir_saved *withheld =
            log_dir__obtain(&d->withheld, slice_of(name, (size_t)(strrchr(name, '-') - name)),
                            (partition_id)strtol(strrchr(name, '-') + 1, NULL, 10));
        withheld->recovery = saved && saved->recovery > 0 ? saved->recovery : 0;
        withheld->watermark = saved && saved->watermark > 0 ? saved->watermark : 0;
        withheld->start = saved ? saved->start : -1;
    }
    return rc;
}

static int hold_cb(void *data, const char *name, bool is_dir)
{
    return log_foreign_is_replica(name, is_dir, false) ? hold_if_tiered(data, name) : 0;
}

static int hold_listed(struct log_dir *d, struct slice list)
{
    int rc = 0;
    for (struct slice line; rc == 0 && text_line(&list, &line);) {
        char *name = slice_dup_str(line);
        rc = hold_cb(d, name, true);
        mem_free(name);
    }
    return rc;
}

static int write_list(struct log_dir *d, const char *path, struct errmsg *msg)
{
    struct strbuf list;
    strbuf_init(&list);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&d->withheld, &at)) != NULL;)
        strbuf_printf(&list, "%s\n", ((const struct log_dir_saved *)slot->value)->name);
    int rc = small_file_replace(d->fs, path, strbuf_slice(&list), true, msg);
    strbuf_fini(&list);
    return rc;
}

int log_tiered__hold(struct log_dir *d, bool tiering, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES], *list = NULL;
    size_t len = 0;
    log_dir__path(d, LOG_TIERED_LIST_NAME, path);
    int rc = small_file_read(d->fs, path, &list, &len, NULL);
    bool listed = rc == 0;
    if (listed) {
        rc = hold_listed(d, slice_of(list, len));
        mem_free(list);
    } else if (rc == ERR_NOTFOUND) {
        rc = 0;
    }
    if (rc == 0 && tiering && !log_origin_is_kraft(log_origin_of(d->fs, d->path)))
        rc = d->fs->ops->list(d->fs, d->path, hold_cb, d);
    if (rc)
        return err_set(msg, rc, "cannot look for tiered partitions in %s: %s", d->path, err_text(rc));
    if (hmap_count(&d->withheld) > 0)
        return write_list(d, path, msg);
    return listed ? small_file_remove(d->fs, path, msg) : 0;
}
