// SPDX-License-Identifier: Apache-2.0
// Opening, loading and closing a partition's log.
#include <stdio.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "storage/format/partition_metadata.h"
#include "storage/log/log_impl.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/log/log_deleted_files.h"
#include "storage/log/log_sync_point.h"
#include "storage/dir/shm_checkpoint.h"
#include "storage/small_file.h"

void plog__dir(const struct partition_log *log, char buf[LAYOUT_PATH_BYTES])
{
    if (log->future) {
        plog__future_dir(log, buf);
        return;
    }
    (void)snprintf(buf, LAYOUT_PATH_BYTES, "%s/%s-%d", log_dir_path(log->dir), log->topic,
                   (int)log->partition);
}

struct segment_place plog__place(const struct partition_log *log)
{
    struct segment_place at = {.fs = log->dir->fs, .files = log->dir->files};
    plog__dir(log, at.dir);
    return at;
}

void plog_path(const struct partition_log *log, char *buf, size_t size)
{
    (void)snprintf(buf, size, "%s/%s-%d", log_dir_path(log->dir), log->topic, (int)log->partition);
}

// ---- memory -----------------------------------------------------------------------------------------------
static struct log_loaded *loaded_new(void)
{
    struct log_loaded *l = mem_zalloc(sizeof(*l));
    epoch_cache_init(&l->epochs);
    l->producers_saved = -1;
    l->unflushed_since = -1;
    l->gap_limit = -1;
    l->history_below = INT64_MAX;
    l->checksums.epochs = l->checksums.written = CHECKSUM_UNKNOWN;
    for (int i = 0; i < LOG_HINTS; i++)
        l->hints[i].offset = -1;
    return l;
}

void plog__unload(struct partition_log *log)
{
    struct log_loaded *l = log->loaded;
    log->rests_until = 0;
    if (!l)
        return;
    for (unsigned i = 0; i < l->count; i++)
        segment_free(l->segments[i], log->dir->files);
    mem_free(l->segments);
    epoch_cache_fini(&l->epochs);
    producer_states_free(l->producers);
    txn_index_fini(&l->aborted);
    mem_free(l->snapshots);
    mem_free(l->stale);
    checksums_fini(&l->checksums.recorded);
    mem_free(l->iov);
    log_journal__drop_kept(log);
    mem_free(l->compaction_failure);
    mem_free(l);
    log->loaded = NULL;
}

void plog__free(struct partition_log *log)
{
    plog__unload(log);
    plog__prefix_free(log);
    log_config_unref(log->config);
    mem_free(log->topic);
    log->magic = 0;
    mem_free(log);
}

struct partition_log *plog__new(struct log_dir *dir, const struct plog_open_args *args)
{
    struct partition_log *log = mem_zalloc(sizeof(*log));
    log->magic = PARTITION_LOG_MAGIC;
    log->partition = args->partition;
    log->topic = mem_strdup(args->topic);
    log->topic_id = args->topic_id;
    log->dir = dir;
    log->config = log_config_ref(args->config);
    log->expected = LOG_EXPECTED(EXPECTED_AT_LEAST);
    log->epoch_due = -1;
    plog__store(&log->first_base, -1);
    plog__store(&log->start_ceiling, INT64_MAX);
    log->watermark_epoch = -1;
    log->no_producers = strcmp(args->topic, "__cluster_metadata") == 0;
    return log;
}

// Writes partition.metadata again in place, because after a failed sync only the page cache may have it. A
// file on which two reads disagree is left alone.
static void write_id_again(struct vfs *fs, const char *dir)
{
    char path[LAYOUT_PATH_BYTES], *text = NULL, *again = NULL;
    size_t len = 0, len_again = 0;
    struct vfs_file *f;
    if (layout_join(path, dir, PARTITION_METADATA_NAME) &&
        small_file_read(fs, path, &text, &len, NULL) == 0 &&
        small_file_read(fs, path, &again, &len_again, NULL) == 0 && len == len_again &&
        memcmp(text, again, len) == 0 && fs->ops->open(fs, path, VFS_WRITE, &f, NULL) == 0) {
        struct iovec iov = {text, len};
        (void)fs->ops->pwritev(f, &iov, 1, 0);
        vfs_file_unref(f);
    }
    mem_free(text);
    mem_free(again);
}

// ---- open -------------------------------------------------------------------------------------------------
// The topic id on disk against the one that is expected; a missing file is written anew and reported.
static int check_metadata(struct partition_log *log, bool clean, struct plog_recovery *report,
                          struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    struct uuid found;
    int rc = partition_metadata_read(log_dir_fs(log->dir), dir, &found, msg);
    if (rc == ERR_NOTFOUND || rc == ERR_CORRUPT) {
        report->metadata_missing = true;
        if (uuid_is_zero(log->topic_id))
            return 0;
        rc = partition_metadata_write(log_dir_fs(log->dir), dir, log->topic_id, true, msg);
        log->metadata = rc == 0 ? METADATA_SYNCED : METADATA_MISSING;
        return rc == ERR_NOSPACE ? 0 : rc;
    }
    if (rc)
        return rc;
    if (!uuid_is_zero(log->topic_id) && !uuid_equal(found, log->topic_id)) {
        char a[UUID_TEXT_BYTES], b[UUID_TEXT_BYTES];
        uuid_format(found, a);
        uuid_format(log->topic_id, b);
        return err_set(msg, ERR_INVALID,
                       "%s belongs to topic id %s, not %s: it is left over from a deleted topic", dir, a, b);
    }
    log->topic_id = found;
    log->metadata = METADATA_SYNCED;
    if (!clean && (log->dir->had_failed_sync || log->no_producers))
        write_id_again(log_dir_fs(log->dir), dir);
    return 0;
}

// Flushes all files of a restored copy, which need not have reached the disk.
static int flush_copy(struct partition_log *log, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < l->count; i++) {
        l->segments[i]->synced = 0;
        l->segments[i]->sides_unsynced = SIDES_ALL;
    }
    return plog_flush_all(log, msg);
}

void plog__describe_adoption(struct partition_log *log)
{
    struct plog_adoption *a = &log->adoption;
    if (a->kind == PLOG_NOT_ADOPTED)
        return;
    leader_epoch last = epoch_cache_at(&log->loaded->epochs, plog_end_offset(log) - 1);
    a->start = plog_start_offset(log);
    a->end = plog_end_offset(log);
    a->highest_epoch = last > a->highest_epoch ? last : a->highest_epoch;
}

// Loads the log's files, or adopts those that are in their place.
static int load_files(struct partition_log *log, bool clean, log_offset intact_below,
                      struct plog_recovery *report, struct errmsg *msg)
{
    unsigned found = 0;
    int rc = plog__load_files(log, clean, intact_below, &found, report, msg);
    if (rc == ERR_STATE && (rc = plog__adopt(log, found, msg)) == 0) {
        plog__unload(log);
        log->loaded = loaded_new();
        rc = log->on_disk ? plog__load_files(log, false, -1, &found, report, msg) : 0;
        if (rc == 0)
            rc = flush_copy(log, msg);
    }

    if (rc == 0)
        plog__describe_adoption(log);
    return rc;
}

// Merges the manifest and the checkpoints. The shared memory may then say more (shm_checkpoint__claim).
static struct log_expected expected_of(const struct log_dir *dir, const struct log_dir_saved *saved,
                                       bool clean)
{
    if (clean && saved->manifest)
        return saved->expected;
    struct log_expected e = LOG_EXPECTED(EXPECTED_AT_LEAST);
    e.end = saved->recovery > saved->watermark ? saved->recovery : saved->watermark;
    if (e.end < 0 && log_origin_lists_all(dir->origin))
        e.certainty = EXPECTED_NOTHING;
    return e;
}

static int load_now(struct partition_log *log, const struct plog_open_args *args,
                    struct plog_recovery *report, struct errmsg *msg)
{
    log->loaded = loaded_new();
    log->changed = true;
    return load_files(log, args->clean, args->intact_below, report, msg);
}

int plog_open(struct log_dir *dir, const struct plog_open_args *args, struct partition_log **out,
              struct errmsg *msg)
{
    struct plog_recovery own = {.scanned = false};
    struct plog_recovery *report = args->report ? args->report : &own;
    memset(report, 0, sizeof(*report));
    *out = NULL;
    if (log_dir_is_offline(dir))
        return err_set(msg, ERR_OFFLINE, "%s is offline: %s", log_dir_path(dir), log_dir_offline_reason(dir));
    if (args->partition < 0 || !*args->topic || strlen(args->topic) > 249 || strchr(args->topic, '/'))
        return err_set(msg, ERR_INVALID, "invalid topic partition: %s-%d", args->topic, (int)args->partition);
    struct log_dir_saved saved;
    log_dir__saved(dir, args->topic, args->partition, &saved);
    struct partition_log *log = plog__new(dir, args);
    int rc = 0;
    if (args->existing) {
        log->on_disk = true;
        log->expected = expected_of(dir, &saved, args->clean);
        if (log_origin_is_other(dir->origin) && !log->no_producers)
            log->adoption = (struct plog_adoption){.kind = PLOG_TAKEN_OVER, .highest_epoch = -1};
        plog__store(&log->start, saved.start > 0 ? saved.start : 0);
        plog__store(&log->recovery, saved.recovery > 0 ? saved.recovery : 0);
        plog__store(&log->recovery_on_disk, plog__load(&log->recovery));
        plog__store(&log->clean_offset, saved.clean_offset > 0 ? saved.clean_offset : 0);
        if (log->expected.certainty == EXPECTED_AFTER_STOP) {
            plog__store(&log->end, log->expected.end);
            log->size = log->expected.size;
            log->metadata = METADATA_SYNCED;
            if (saved.recovery < log->expected.end) // marks a damaged log
                (void)plog_load(log, NULL);         // an error comes again with its first use
        } else {
            shm_checkpoint__claim(log);
            rc = check_metadata(log, args->clean, report, msg);
            if (rc == 0) {
                log_synced__claim(log);
                rc = load_now(log, args, report, msg);
            }
            if (rc == ERR_NOSPACE &&
                log_dir__give_reserve(dir)) { // recovery writes: indexes, what it cuts off
                plog__unload(log);
                rc = load_now(log, args, report, msg);
            }
        }
        plog__store(&log->watermark, 0); // a load that has emptied the log has moved it
        if (rc == 0)
            plog__restore_watermark(log, &saved);
    } else if (dir->phase == LOG_DIR_LOADED) { // else, and where it fails, before the first append
        (void)log_dir__forget_gone(dir, args->topic, args->partition, NULL);
    }
    report->end_offset = plog__load(&log->end);
    if (rc == ERR_IO && !log_dir_is_offline(dir))
        log_dir_offline(dir, "cannot open %s-%d: %s", args->topic, (int)args->partition,
                        msg ? msg->text : err_text(rc));
    if (rc) {
        plog__free(log);
        return rc;
    }
    log_synced__opened(log);
    log_dir__attach(dir, log);
    *out = log;
    return 0;
}

// Begins the pending leader epoch at the log end, since nothing was appended in that epoch.
void plog__begin_epoch_due(struct partition_log *log)
{
    plog__begin_epoch(log, log->epoch_due, plog__load(&log->end));
    log->epoch_due = -1;
}

// Loads the log. A failure restores its offsets, so that the next attempt still notices what is missing.
static int load_or_restore(struct partition_log *log, bool clean, struct plog_recovery *report,
                           struct errmsg *msg)
{
    log_offset start = plog__load(&log->start), end = plog__load(&log->end);
    log_offset recovery = plog__load(&log->recovery);
    // Nobody has written since a clean stop: what is missing now was on disk, and may be there again when it
    // is read once more.
    struct log_expected expected = log->expected;
    uint64_t size = log->size;
    plog__store(&log->recovery, end);                        // a lower one only marks the log as damaged
    if (!clean && expected.certainty == EXPECTED_AFTER_STOP) // the manifest has proved wrong
        log->expected.certainty = EXPECTED_AFTER_KILL;
    int rc = load_files(log, clean, clean ? end : -1, report, msg);
    if (rc) {
        log->expected = expected;
        log->size = size;
        plog__unload(log);
        plog__store(&log->start, start);
        plog__store(&log->end, end);
        plog__store(&log->recovery, recovery);
    } else {
        plog__begin_epoch_due(log);
    }
    return rc;
}

int plog_load(struct partition_log *log, struct errmsg *msg)
{
    plog__recall(log);
    if (log->loaded)
        return 0;
    log->loaded = loaded_new();
    if (!log->on_disk) {
        plog__begin_epoch_due(log);
        return 0;
    }
    struct plog_recovery report = {.scanned = false};
    return load_or_restore(log, true, &report, msg);
}

int plog_load_damaged(struct partition_log *log, struct plog_recovery *report, struct errmsg *msg)
{
    MUST(!log->loaded);
    memset(report, 0, sizeof *report);
    log->loaded = loaded_new();
    log->changed = true;
    int rc = load_or_restore(log, false, report, msg);
    report->end_offset = plog__load(&log->end);
    return rc == ERR_IO ? plog__failed(log, rc, msg, "cannot recover the log") : rc;
}

bool plog_is_loaded(const struct partition_log *log)
{
    return log->loaded != NULL;
}

bool plog_is_idle(const struct partition_log *log)
{
    return log->on_disk && !log->loaded;
}

int plog__need_online(struct partition_log *log, struct errmsg *msg)
{
    MUST(log->magic == PARTITION_LOG_MAGIC);
    if (log_dir_is_offline(log->dir))
        return err_set(msg, ERR_OFFLINE, "%s is offline: %s", log_dir_path(log->dir),
                       log_dir_offline_reason(log->dir));
    return 0;
}

int plog__need(struct partition_log *log, struct errmsg *msg)
{
    int rc = plog__need_online(log, msg);
    return rc ? rc : log->loaded ? 0 : plog_load(log, msg);
}

int plog__failed(struct partition_log *log, int rc, struct errmsg *msg, const char *what)
{
    struct errmsg reason;
    (void)err_set(&reason, rc, "%s", msg && msg->text[0] ? msg->text : err_text(rc));
    err_prefix(&reason, "%s-%d: %s", log->topic, (int)log->partition, what);
    if (log->expendable)
        return err_set(msg, rc, "%s", reason.text);
    if (rc == ERR_NOSPACE)
        log_dir__note_full(log->dir);
    // Without a descriptor, or after somebody has deleted the partition, nothing is wrong with the disk.
    else if (rc != ERR_BUSY && (rc != ERR_NOTFOUND || !plog__directory_was_deleted(log)))
        log_dir_offline(log->dir, "%s", reason.text);
    return err_set(msg, rc, "%s", reason.text);
}

// ---- making it real ---------------------------------------------------------------------------------------
int plog_materialize(struct partition_log *log, time_ms now, struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    if (log->loaded->count)
        return 0;
    rc = plog__create_files(log, now, NULL, msg);
    return rc ? plog__failed(log, rc, msg, "cannot start the log") : 0;
}

// Whether an idle log's files have this topic id. The log's own id is only the manifest's.
static bool has_files_of(const struct partition_log *log, struct uuid topic_id)
{
    char dir[LAYOUT_PATH_BYTES];
    struct uuid found;
    plog__dir(log, dir);
    return plog_is_idle(log) && partition_metadata_read(log_dir_fs(log->dir), dir, &found, NULL) == 0 &&
           uuid_equal(found, topic_id);
}

static int adopt_for_topic(struct partition_log *log, struct uuid topic_id, struct errmsg *msg)
{
    log->topic_id = topic_id;
    log->expected = LOG_EXPECTED(EXPECTED_NOTHING);
    plog__store(&log->start, 0);
    plog__store(&log->end, 0);
    plog__store(&log->recovery, 0);
    plog__store(&log->watermark, 0);

    return plog_load(log, msg);
}

int plog_set_topic_id(struct partition_log *log, struct uuid topic_id, struct errmsg *msg)
{
    if (uuid_equal(log->topic_id, topic_id))
        return 0;
    if (has_files_of(log, topic_id))
        return adopt_for_topic(log, topic_id, msg);
    if (!uuid_is_zero(log->topic_id))
        return err_set(msg, ERR_INVALID, "%s-%d has a different topic id", log->topic, (int)log->partition);
    log->topic_id = topic_id;
    log->changed = true;
    if (!log->on_disk)
        return 0;
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    // A power cut takes this file from many new logs at once. Without records, they are like new ones again.
    bool durable = !log->loaded || plog_end_offset(log) > 0;
    int rc = partition_metadata_write(log_dir_fs(log->dir), dir, topic_id, durable, msg);
    if (rc)
        log->metadata = METADATA_MISSING;
    else
        log->metadata = durable ? METADATA_SYNCED : METADATA_UNSYNCED;
    if (!durable)
        log->loaded->names_changed++;
    return rc ? plog__failed(log, rc, msg, "cannot write partition.metadata") : 0;
}

// ---- the end ----------------------------------------------------------------------------------------------
// Whether the log is so small that a load reads it whole, with or without indexes.
static bool is_tiny(const struct partition_log *log)
{
    const struct segment *s = plog__active(log);
    return log->loaded->count == 1 && s->index->offsets_count == 0 && !plog_is_damaged(log) &&
           segment_checksum(s, LAYOUT_INDEX) == CHECKSUM_UNKNOWN && log->loaded->snapshots_count == 0;
}

int plog__write_side_files(struct partition_log *log, bool one_of_many, struct errmsg *msg)
{
    int rc = plog__need_online(log, msg);
    struct log_loaded *l = log->loaded;
    if (rc == 0 && l && log->changed && log->on_disk) {
        struct segment *s = plog__active(log);
        struct segment_place at = plog__place(log);
        plog__snapshots_drop_stale(log);
        if (s)
            sparse_index_close(s->index, s->base);
        bool bare = s && one_of_many && is_tiny(log);
        if (s && !bare && !plog__indexes_are_written(log)) {
            rc = segment_write_indexes(s, &at, msg);
            l->names_changed++;
        }
        // After a clean stop, Kafka takes a log without a snapshot for one without producers.
        if (rc == 0 && (!bare || l->producers))
            rc = plog__snapshot_take(log, plog__load(&log->end), msg);
        if (rc == 0)
            rc = plog__write_epochs(log, false, msg);
        if (rc == 0)
            rc = plog__write_aborted(log, msg);
        if (rc == 0)
            rc = plog__checksums_write(log, msg);
        if (rc)
            (void)plog__failed(log, rc, msg, "cannot close the log");
    }
    return rc;
}

static int close_log(struct partition_log *log, bool one_of_many, struct errmsg *msg)
{
    int rc = plog__write_side_files(log, one_of_many, msg);
    log_dir__note_closed(log->dir, log, rc == 0);
    log_dir__detach(log->dir, log);
    plog__free(log);
    return rc;
}

int plog_close(struct partition_log *log, struct errmsg *msg)
{
    return close_log(log, false, msg);
}

int plog_close_one_of_many(struct partition_log *log, struct errmsg *msg)
{
    return close_log(log, true, msg);
}

void plog_drop(struct partition_log *log)
{
    log_dir__note_closed(log->dir, log, false);
    log_dir__detach(log->dir, log);
    plog__free(log);
}

static int retire(struct partition_log *log, const char *uuid_text, enum log_dir_kind kind, bool durable,
                  struct errmsg *msg)
{
    struct log_dir *d = log->dir;
    char name[300];
    (void)snprintf(name, sizeof(name), "%s-%d", log->topic, (int)log->partition);
    bool on_disk = log->on_disk;
    // A stray is kept, and the source of a move counts until it is renamed.
    int rc = durable ? log_journal__flush(log, NULL, msg) : 0;
    if (rc == 0)
        rc = (durable ? log_journal__invalidate : log_journal__invalidate_later)(log, msg);
    if (rc) { // a replay would bring the log back, so it stays
        log_dir_offline(d, "cannot remove %s: %s", name, err_text(rc));
        plog_drop(log);
        return rc;
    }
    shm_checkpoint__remove(log);
    log_synced__remove(log);
    log_dir__detach(d, log);
    plog__free(log);
    if (!on_disk)
        return 0;
    log_dir__note_gone(d, name);
    return (durable ? log_dir_retire : log_dir__rename_retired)(d, name, uuid_text, kind, msg);
}

int plog_delete(struct partition_log *log, const char *uuid_text, struct errmsg *msg)
{
    return retire(log, uuid_text, LOG_DIR_DELETED, true, msg);
}

int plog_delete_unsynced(struct partition_log *log, const char *uuid_text, struct errmsg *msg)
{
    return retire(log, uuid_text, LOG_DIR_DELETED, false, msg);
}

int plog_set_stray(struct partition_log *log, const char *uuid_text, struct errmsg *msg)
{
    return retire(log, uuid_text, LOG_DIR_STRAY, true, msg);
}
