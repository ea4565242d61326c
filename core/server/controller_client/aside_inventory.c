// SPDX-License-Identifier: Apache-2.0
// Lists the strays and committed cutoff files of a log directory, and reads what identifies a stray.
#include "core/server/controller_client/aside_inventory.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_manager.h"
#include "storage/format/epoch_cache.h"
#include "storage/format/partition_metadata.h"
#include "storage/small_file.h"

#define NAME_BYTES 256
#define TOPIC_BYTES 250

struct stray_scan {
    struct vfs *fs;
    const char *folder;
    bool has_records, has_cutoff;
};

static int scan_file(void *data, const char *name, bool is_dir)
{
    struct stray_scan *s = data;
    struct cutoff_name cutoff;
    const char *suffix = strrchr(name, '.');
    if (cutoff_name_parse(name, &cutoff)) {
        s->has_cutoff = s->has_cutoff || cutoff.reason >= ASIDE_COMMITTED;
        return 0;
    }
    if (!suffix || strcmp(suffix, ".log") != 0)
        return 0;
    struct vfs_stat file;
    char *path = path_join(s->folder, name);
    int err = s->fs->ops->stat(s->fs, path, &file);
    mem_free(path);
    if (err == 0 && file.size > 0)
        s->has_records = true;
    return err;
}

// -1 if it is not known, which is below the epoch of every unclean election.
static leader_epoch last_epoch(struct vfs *fs, const char *folder)
{
    char *path = path_join(folder, EPOCH_CACHE_NAME), *text = NULL;
    size_t length;
    struct epoch_cache epochs;
    struct errmsg why;
    epoch_cache_init(&epochs);
    if (small_file_read(fs, path, &text, &length, &why) == 0) {
        (void)epoch_cache_parse(&epochs, slice_of(text, length), &why);
        mem_free(text);
    }
    leader_epoch last = epoch_cache_last(&epochs);
    epoch_cache_fini(&epochs);
    mem_free(path);
    return last;
}

static bool identify(struct log_dir *dir, struct aside_item *item, struct stray_log *out)
{
    struct vfs *fs = log_dir_fs(dir);
    char topic[TOPIC_BYTES], *folder = path_join(log_dir_path(dir), item->name);
    enum log_dir_kind kind;
    struct errmsg why;
    struct stray_scan scan = {.fs = fs, .folder = folder};
    *out = (struct stray_log){.item = item};
    bool known = log_dir_parse_name(item->name, topic, &out->described.partition_index, &kind) &&
                 partition_metadata_read(fs, folder, &out->described.topic_id, &why) == 0 &&
                 fs->ops->list(fs, folder, scan_file, &scan) == 0;
    out->has_cutoff = scan.has_cutoff;
    if (known)
        out->described.leader_epoch = scan.has_records ? last_epoch(fs, folder) : INT32_MAX;
    mem_free(folder);
    return known;
}

void aside_inventory_refresh(struct aside_inventory *inv, struct replica_manager *m, unsigned dir)
{
    int64_t strays = replica_aside_bytes(m, dir, ASIDE_STRAY),
            committed = replica_aside_bytes(m, dir, ASIDE_COMMITTED) +
                        replica_aside_bytes(m, dir, ASIDE_DAMAGED) + replica_aside_bytes(m, dir, ASIDE_TAIL) +
                        replica_aside_bytes(m, dir, ASIDE_RECOPIED);
    if (strays == inv->stray_bytes && committed == inv->committed_bytes)
        return;
    aside_inventory_fini(inv);
    if (log_aside_list(replica_manager_dir(m, dir), &inv->list, NULL) != 0)
        return;
    inv->stray_bytes = strays;
    inv->committed_bytes = committed;
    inv->strays = mem_calloc(inv->list.count + 1, sizeof *inv->strays);
    for (size_t i = 0; i < inv->list.count; i++)
        if (inv->list.items[i].reason == ASIDE_STRAY && !log_aside_is_kept(&inv->list.items[i]) &&
            identify(replica_manager_dir(m, dir), &inv->list.items[i], &inv->strays[inv->strays_count]))
            inv->strays_count++;
}

void aside_inventory_fini(struct aside_inventory *inv)
{
    aside_list_fini(&inv->list);
    mem_free(inv->strays);
    *inv = (struct aside_inventory){0};
}

bool aside_inventory_read_end(struct stray_log *s, struct log_dir *dir)
{
    if (!s->was_read && log_aside_find_end(dir, s->item, &s->last_epoch, &s->end) != 0)
        s->last_epoch = -1;
    s->was_read = true;
    return s->last_epoch >= 0;
}

bool aside_inventory_cutoff_of(const struct aside_item *item, const struct image *image, struct uuid *topic,
                               partition_id *index)
{
    char folder[NAME_BYTES], name[TOPIC_BYTES];
    enum log_dir_kind kind;
    if (item->reason != ASIDE_COMMITTED && item->reason != ASIDE_DAMAGED && item->reason != ASIDE_TAIL &&
        item->reason != ASIDE_RECOPIED)
        return false;
    (void)snprintf(folder, sizeof folder, "%.*s", (int)strcspn(item->name, "/"), item->name);
    const struct image_topic *t =
        log_dir_parse_name(folder, name, index, &kind) ? image_topic_named(image, slice_str(name)) : NULL;
    if (t)
        *topic = topic_id(t);
    return t != NULL;
}
