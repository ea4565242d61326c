// SPDX-License-Identifier: Apache-2.0
// Reads each partition's topic id and last leader epoch from its directory, and what the kept logs hold.
#include "core/recovery/log_inventory.h"

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/config/resolve.h"
#include "core/metadata/topic_name.h"
#include "storage/format/checkpoint.h"
#include "storage/format/epoch_cache.h"
#include "storage/format/meta_properties.h"
#include "storage/format/partition_metadata.h"
#include "storage/dir/log_dir.h"
#include "storage/small_file.h"
#include "storage/undo/kept_list.h"

struct inventory {
    struct vfs *fs;             // disk
    struct metadata_copy *copy; // takes the names
    const char *dir;            // log directory being listed
    struct uuid dir_id;         // its directory.id
    copy_log *logs;             // found so far
    size_t count, cap;          // of them
    struct strbuf kept;         // the copy_kept_log found so far
    struct errmsg *msg;         // of the caller
};

// The file is written after the records, so a crash can leave it a few epochs behind or missing. The jump of
// a restore's leader epochs covers that.
static leader_epoch checkpointed_epoch(struct vfs *fs, const char *log)
{
    char *path = path_join(log, EPOCH_CACHE_NAME), *text = NULL;
    size_t len = 0;
    struct epoch_cache epochs;
    epoch_cache_init(&epochs);
    if (small_file_read(fs, path, &text, &len, NULL) == 0) {
        (void)epoch_cache_parse(&epochs, slice_of(text, len), NULL);
        mem_free(text);
    }
    leader_epoch last = epoch_cache_last(&epochs);
    epoch_cache_fini(&epochs);
    mem_free(path);
    return last;
}

static int add_log(struct inventory *inv, const char *path, const char *topic, partition_id partition)
{
    copy_log log = {.topic = arena_dup_slice(&inv->copy->arena, slice_str(topic)),
                    .partition = partition,
                    .directory_id = inv->dir_id,
                    .leader_epoch = checkpointed_epoch(inv->fs, path)};
    int err = partition_metadata_read(inv->fs, path, &log.topic_id, inv->msg);
    if (err != 0 && err != ERR_NOTFOUND && err != ERR_CORRUPT)
        return err;
    if (err != 0)
        log.topic_id = UUID_ZERO;
    struct vfs_stat st;
    char *id_file = path_join(path, PARTITION_METADATA_NAME);
    if (inv->fs->ops->stat(inv->fs, id_file, &st) == 0)
        log.created_ms = st.mtime;
    mem_free(id_file);
    if (inv->count == inv->cap) {
        inv->cap = inv->cap * 2 + 64;
        inv->logs = mem_realloc(inv->logs, inv->cap * sizeof *inv->logs);
    }
    inv->logs[inv->count++] = log;
    return 0;
}

static int take_start(void *data, const struct checkpoint_entry *e)
{
    copy_kept_log *kept = data;
    if (e->partition == kept->partition && slice_equal(e->topic, kept->topic) && e->offset > kept->removed_to)
        kept->removed_to = e->offset;
    return 0;
}

// The last removed records stay in the live log if they share a segment with later ones.
static void reach_to_log_start(struct inventory *inv, copy_kept_log *kept)
{
    char segment[LAYOUT_PATH_BYTES], *text = NULL;
    size_t len = 0;
    const char *live = arena_printf(&inv->copy->arena, "%s/" SLICE_FMT "-%d", inv->dir,
                                    SLICE_ARG(kept->topic), kept->partition);
    if (!layout_path(segment, live, kept->removed_to, LAYOUT_LOG, LAYOUT_PLAIN) ||
        inv->fs->ops->stat(inv->fs, segment, &(struct vfs_stat){0}) != 0)
        return;
    char *path = path_join(inv->dir, CHECKPOINT_LOG_START);
    if (small_file_read(inv->fs, path, &text, &len, NULL) == 0) {
        (void)checkpoint_parse(slice_of(text, len), take_start, kept, NULL);
        mem_free(text);
    }
    mem_free(path);
}

static int add_kept_log(struct inventory *inv, const char *path, const char *topic)
{
    struct kept_contents found;
    int err = kept_log_inspect(inv->fs, path, &found);
    if (err != 0)
        return err == ERR_NOTFOUND ? 0 : err;
    copy_kept_log kept = {.topic = arena_dup_slice(&inv->copy->arena, slice_str(topic)),
                          .topic_tag = (int32_t)found.log.topic_tag,
                          .partition = found.log.partition,
                          .event = found.log.event,
                          .has_log = found.log.has_log,
                          .has_segments = found.has_segments,
                          .leader_epoch = checkpointed_epoch(inv->fs, path),
                          .removed_from = found.removed.from,
                          .removed_to = found.removed.to};
    if (kept.removed_to > 0)
        reach_to_log_start(inv, &kept);
    strbuf_add(&inv->kept, &kept, sizeof kept);
    return 0;
}

static int visit(void *data, const char *name, bool is_dir)
{
    struct inventory *inv = data;
    char topic[TOPIC_NAME_BYTES_MAX + 1];
    partition_id partition = 0;
    enum log_dir_kind kind = LOG_DIR_FOREIGN;
    if (!is_dir || !log_dir_parse_name(name, topic, &partition, &kind) ||
        (kind != LOG_DIR_PARTITION && kind != LOG_DIR_DELETED) || strcmp(topic, TOPIC_CLUSTER_METADATA) == 0)
        return 0;
    char *path = path_join(inv->dir, name);
    int err = kind == LOG_DIR_DELETED ? add_kept_log(inv, path, topic) : add_log(inv, path, topic, partition);
    mem_free(path);
    return err;
}

static int list_dir(struct inventory *inv, const char *dir)
{
    struct meta_properties props = {.directory_id = UUID_ZERO};
    struct vfs_stat st;
    if (inv->fs->ops->stat(inv->fs, dir, &st) == ERR_NOTFOUND)
        return 0; // a replaced disk
    int err = meta_properties_read(inv->fs, dir, &props, inv->msg);
    if (err != 0 && err != ERR_NOTFOUND)
        return err;
    inv->dir = dir;
    inv->dir_id = err == 0 && !uuid_is_zero(props.directory_id) ? props.directory_id : UUID_DIR_UNASSIGNED;
    err = inv->fs->ops->list(inv->fs, dir, visit, inv);
    return err ? err_set(inv->msg, err, "the logs in %s cannot be listed: %s", dir, err_text(err)) : 0;
}

int log_inventory_take(struct vfs *fs, const struct server_config *config, struct metadata_copy *copy,
                       struct errmsg *msg)
{
    struct inventory inv = {.fs = fs, .copy = copy, .msg = msg};
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < config->log_dirs_count; i++)
        err = list_dir(&inv, config->log_dirs[i]);
    struct kp_metadata_copy_header *h = &copy->header;
    if (err == 0 && inv.count > 0) {
        h->logs = arena_dup(&copy->arena, inv.logs, inv.count * sizeof *inv.logs);
        h->logs_count = (int32_t)inv.count;
    }
    if (err == 0 && inv.kept.len > 0) {
        h->kept_logs = arena_dup(&copy->arena, inv.kept.data, inv.kept.len);
        h->kept_logs_count = (int32_t)(inv.kept.len / sizeof *h->kept_logs);
    }
    strbuf_fini(&inv.kept);
    mem_free(inv.logs);
    struct config_chain chain = {.file = &config->values};
    h->logs_listed = err == 0;
    h->offsets_partitions =
        (int32_t)config_resolve_long(&chain, CONFIG_KIND_BROKER, "offsets.topic.num.partitions");
    h->transaction_partitions =
        (int32_t)config_resolve_long(&chain, CONFIG_KIND_BROKER, "transaction.state.log.num.partitions");
    h->share_partitions = (int32_t)config_resolve_long(&chain, CONFIG_KIND_BROKER,
                                                       "share.coordinator.state.topic.num.partitions");
    return err;
}
