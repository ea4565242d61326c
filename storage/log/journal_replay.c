// SPDX-License-Identifier: Apache-2.0
// Reads the journal of the last process when a directory is opened, and replays it once the logs are.
#include "storage/log/journal_replay.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/dir_file.h"
#include "storage/format/partition_metadata.h"
#include "storage/log/journal_scan.h"
#include "storage/log/log_damage.h"
#include "storage/log/log_impl.h"
#include "storage/log/log_salvage.h"
#include "storage/small_file.h"

struct journal_found {
    uint8_t *bytes; // the file
    time_ms written_at;
    bool unreadable; // a part of it, which may have had the last records
    bool outdated;   // other software has run since, or Kraft died while it created or removed the journal
    bool may_be_passed_over; // outdated, or without its tripwire: a short run of 0.3.0 leaves no other trace
    struct journal_scan scan;
};

// ---- reading ----------------------------------------------------------------------------------------------
static int read_file(struct log_dir *d, const char *path, struct journal_found *f, size_t *len)
{
    struct vfs_stat st;
    struct vfs_file *file;
    int rc = d->fs->ops->stat(d->fs, path, &st);
    if (rc == 0)
        rc = d->fs->ops->open(d->fs, path, VFS_READ, &file, NULL);
    if (rc)
        return rc;
    size_t size = st.size < JOURNAL_BYTES_MAX ? st.size : JOURNAL_BYTES_MAX;
    f->written_at = st.mtime;
    f->bytes = mem_alloc(size + 1);
    rc = log_salvage_read(file, f->bytes, size, 0, len, &f->unreadable);
    vfs_file_unref(file);
    return rc;
}

// A power failure can take a new log's directory, or its topic id.
static int put_back_directory(struct log_dir *d, const struct journal_log *log, struct errmsg *msg)
{
    const struct journal_entry *first = &log->entries[0];
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    struct uuid id;
    log_dir__path(d, log->name, path);
    int rc = d->fs->ops->stat(d->fs, path, &st);
    if (rc == ERR_NOTFOUND && batch_base_offset(first->batches.data) > 0)
        return 0;
    if (rc == ERR_NOTFOUND)
        rc = d->fs->ops->mkdir(d->fs, path);
    if (rc)
        return err_set(msg, rc, "cannot create the directory %s: %s", path, err_text(rc));
    rc = partition_metadata_read(d->fs, path, &id, msg);
    return rc == ERR_NOTFOUND || rc == ERR_CORRUPT
               ? partition_metadata_write(d->fs, path, first->topic_id, false, msg)
               : rc;
}

static int put_back_directories(struct log_dir *d, struct errmsg *msg)
{
    LIST_FOR_EACH(it, &d->journal_found->scan.logs)
    {
        const struct journal_log *log = LIST_ENTRY(it, struct journal_log, link);
        if (log->count == 0 || log->may_be_void || log->entries[log->doubted].kind != JOURNAL_FIRST_BATCHES)
            continue;
        int rc = put_back_directory(d, log, msg);
        if (rc == ERR_NOSPACE && log_dir__give_reserve(d))
            rc = put_back_directory(d, log, msg);
        if (rc)
            return rc;
    }
    return 0;
}

int journal_replay__open(struct log_dir *d, bool armed, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    struct journal_found found = {.outdated = !armed || d->was_clean || d->used_by_others};
    found.may_be_passed_over = found.outdated || !dir_file_exists(d->fs, d->path, MANIFEST_NAME);
    // This process's checkpoints will hide that other software has run.
    bool disarms = found.outdated && (armed || dir_file_exists(d->fs, d->path, JOURNAL_README_NAME));
    int rc = disarms ? log_journal__disarm(d, msg) : 0;
    if (rc)
        return rc;
    size_t len = 0;
    log_dir__path(d, JOURNAL_NAME, path);
    rc = read_file(d, path, &found, &len);
    if (rc == ERR_NOTFOUND && !armed)
        return 0;
    if (rc && rc != ERR_NOTFOUND) {
        mem_free(found.bytes);
        return err_set(msg, rc, "cannot read %s: %s", path, err_text(rc));
    }
    struct journal_found *f = d->journal_found = mem_dup(&found, sizeof found);
    journal_scan_init(&f->scan, slice_of(f->bytes, len), log_synced__journal(d));
    if (rc)
        (void)err_set(&f->scan.damage, rc, "it was deleted");
    if (f->unreadable)
        (void)err_set(&f->scan.damage, ERR_IO, "a part of it cannot be read");
    return f->outdated ? 0 : put_back_directories(d, msg);
}

void journal_replay__close(struct log_dir *d)
{
    struct journal_found *f = d->journal_found;
    if (f == NULL)
        return;
    journal_scan_fini(&f->scan);
    mem_free(f->bytes);
    mem_free(f);
    d->journal_found = NULL;
}

// ---- one log ----------------------------------------------------------------------------------------------
struct replay {
    struct partition_log *log; // NULL: the directory has none of that topic
    bool may_append;
    time_ms now;
    uint64_t appended;     // bytes
    struct strbuf aside;   // the batches that the log lacks and cannot take
    log_offset missed_end; // behind the last of them
};

static bool has_epoch_at(const struct partition_log *log, log_offset offset, leader_epoch epoch)
{
    leader_epoch own = epoch_cache_at(&log->loaded->epochs, offset);
    return own == epoch || own < 0 || epoch < 0 || offset < log->loaded->epoch_limit;
}

static bool has_or_deleted(const struct replay *r, const uint8_t *batch)
{
    log_offset last = batch_last_offset(batch);
    if (r->log == NULL || last >= plog_end_offset(r->log))
        return false;
    return last < plog_start_offset(r->log) || has_epoch_at(r->log, last, batch_leader_epoch(batch));
}

static bool is_damaged(const struct partition_log *log, const uint8_t *batch)
{
    const struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < l->count && plog_is_damaged(log); i++)
        for (unsigned k = 0; k < l->segments[i]->holes_count; k++) {
            const struct batch_hole *hole = &l->segments[i]->holes[k];
            if (hole->from <= batch_last_offset(batch) && batch_base_offset(batch) < hole->to)
                return batch_last_offset(batch) >= plog_start_offset(log);
        }
    return false;
}

static bool continues(const struct replay *r, const uint8_t *batch, leader_epoch epoch_before)
{
    log_offset base = batch_base_offset(batch);
    return r->may_append && base == plog_end_offset(r->log) && has_epoch_at(r->log, base - 1, epoch_before);
}

static int append(struct replay *r, struct slice batch, struct errmsg *msg)
{
    struct plog_append_result result;
    int flags = PLOG_AS_FOLLOWER | PLOG_ACKNOWLEDGED;
    int rc = plog_append(r->log, &batch, 1, flags, r->now, &result, msg);
    if (rc == ERR_NOSPACE && log_dir__give_reserve(r->log->dir))
        rc = plog_append(r->log, &batch, 1, flags, r->now, &result, msg);
    r->appended += rc == 0 ? batch.len : 0;
    return rc;
}

static int replay_entry(struct replay *r, const struct journal_entry *e, struct errmsg *msg)
{
    leader_epoch epoch_before = e->epoch_before;
    int rc = 0;
    for (struct batch_iter it = batch_iter_of(e->batches); rc == 0 && batch_iter_next(&it);) {
        if (continues(r, it.batch, epoch_before)) {
            rc = append(r, slice_of(it.batch, it.size), msg);
        } else if (!has_or_deleted(r, it.batch)) {
            strbuf_add(&r->aside, it.batch, it.size);
            r->may_append = false;
            r->missed_end = batch_next_offset(it.batch);
        } else if (is_damaged(r->log, it.batch)) {
            strbuf_add(&r->aside, it.batch, it.size);
        }
        epoch_before = batch_leader_epoch(it.batch);
    }
    return rc;
}

// Somebody has moved or deleted the log's directory. The batches become a stray one.
static int keep_as_stray(struct log_dir *d, const struct journal_log *from, struct slice batches,
                         struct errmsg *msg)
{
    const struct journal_entry *e = &from->entries[0];
    char suffix[33];
    char name[2 * LOG_DIR_NAME_BYTES];
    char dir[LAYOUT_PATH_BYTES];
    char path[LAYOUT_PATH_BYTES];
    log_offset base = batch_base_offset(batches.data);
    (void)snprintf(suffix, sizeof suffix, "%016llx%016llx",
                   (unsigned long long)bytes_load_be64(e->topic_id.b), (unsigned long long)base);
    int rc = log_dir__retired_name(from->name, suffix, LOG_DIR_STRAY, name, msg);
    if (rc)
        return rc;
    log_dir__path(d, name, dir);
    rc = layout_path(path, dir, base, LAYOUT_LOG, LAYOUT_PLAIN) ? d->fs->ops->mkdir(d->fs, dir)
                                                                : ERR_TOO_LARGE;
    if (rc && rc != ERR_EXISTS)
        return err_set(msg, rc, "cannot create the directory %s: %s", dir, err_text(rc));
    rc = partition_metadata_write(d->fs, dir, e->topic_id, true, msg);
    return rc ? rc : small_file_replace(d->fs, path, batches, true, msg);
}

static int set_aside(struct log_dir *d, const struct journal_log *from, const struct replay *r,
                     struct errmsg *msg)
{
    struct slice batches = strbuf_slice(&r->aside);
    if (r->log == NULL)
        return keep_as_stray(d, from, batches, msg);
    char dir[LAYOUT_PATH_BYTES];
    struct segment_place at;
    plog__place(r->log, dir, &at);
    return log_salvage_batches(&at, batches, msg);
}

bool journal_replay_has_mended(const struct partition_log *log)
{
    return plog_end_offset(log) >= log->cut_end;
}

log_offset journal_replay_missed_end(const struct partition_log *log)
{
    return log->unreplayed_end > plog_end_offset(log) ? log->unreplayed_end : 0;
}

bool journal_replay_was_passed_over(const struct log_dir *d)
{
    return d->journal_was_passed_over;
}

// What recovery has cut or lowered, the journal has put back, or it was never committed.
static void renew_offsets(struct partition_log *log)
{
    struct log_dir_saved saved;
    log_dir__saved(log->dir, log->topic, log->partition, &saved);
    if (saved.watermark > plog_high_watermark(log))
        plog__store(&log->watermark,
                    saved.watermark < plog_end_offset(log) ? saved.watermark : plog_end_offset(log));
    log_synced__opened(log, !journal_replay_has_mended(log));
}

static int replay_log(struct log_dir *d, const struct journal_log *from, struct partition_log *log,
                      struct journal_replayed *out, struct errmsg *msg)
{
    const struct journal_found *f = d->journal_found;
    int rc = log ? plog_load(log, msg) : 0;
    struct replay r = {.log = log, .now = f->written_at};
    strbuf_init(&r.aside);
    for (unsigned i = 0; i < from->doubted && rc == 0; i++)
        rc = replay_entry(&r, &from->entries[i], msg);
    r.may_append = log && !f->outdated && !from->may_be_void && log->adoption.kind == PLOG_NOT_ADOPTED &&
                   !plog__checkpoint_is_ahead(log);
    for (unsigned i = from->doubted; i < from->count && rc == 0; i++)
        rc = replay_entry(&r, &from->entries[i], msg);
    if (rc == 0 && (r.may_append || r.appended > 0))
        renew_offsets(log);
    if (rc == 0 && r.appended > 0) {
        out->logs++;
        out->bytes += r.appended;
    }
    if (rc == 0 && r.aside.len > 0) {
        rc = set_aside(d, from, &r, msg);
        if (rc == ERR_NOSPACE && log_dir__give_reserve(d))
            rc = set_aside(d, from, &r, msg);
        if (log)
            log->kept_promise = false;
        else // its note may say that it never had records
            log_synced__distrust_promises(d);
        if (log && f->may_be_passed_over)
            log->unreplayed_end = r.missed_end;
        d->journal_was_passed_over |= f->may_be_passed_over;
        out->aside_logs++;
        out->aside_bytes += r.aside.len;
    }
    strbuf_fini(&r.aside);
    return rc;
}

// ---- the directory ----------------------------------------------------------------------------------------
// The log's entries; NULL if it has none.
static struct journal_log *entries_of(const struct partition_log *log)
{
    char name[LOG_DIR_NAME_BYTES];
    (void)snprintf(name, sizeof name, "%s-%d", log->topic, (int)log->partition);
    struct journal_log *from = hmap_get(&log->dir->journal_found->scan.by_name, slice_str(name));
    return from && from->count > 0 && uuid_equal(from->entries[0].topic_id, log->topic_id) ? from : NULL;
}

// After the death of a process the logs have everything, but in the page cache. Their recovery points rise,
// or consumers would have to wait for another commit.
static int sync_logs(struct log_dir *d, struct errmsg *msg)
{
    LIST_FOR_EACH(it, &d->logs)
    {
        struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        if (entries_of(log))
            (void)plog_flush_mark(log);
    }
    int rc = log_dir_sync_all(d, msg);
    bool one_by_one = rc == ERR_UNSUPPORTED || rc == ERR_BUSY;
    if (rc != 0 && !one_by_one)
        return rc;
    LIST_FOR_EACH(it, &d->logs)
    {
        struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        plog_flush_to_mark(log, !one_by_one);
        if (one_by_one && entries_of(log) && (rc = plog_flush_all(log, msg)) != 0)
            return rc;
    }
    return 0;
}

static int replay_all(struct log_dir *d, struct journal_replayed *out, struct errmsg *msg)
{
    struct list *unclaimed = &d->journal_found->scan.logs;
    struct list claimed;
    list_init(&claimed);
    int rc = 0;
    LIST_FOR_EACH(it, &d->logs)
    {
        struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        struct journal_log *from = rc == 0 ? entries_of(log) : NULL;
        if (from == NULL)
            continue;
        list_remove(&from->link);
        list_add_tail(&claimed, &from->link);
        rc = replay_log(d, from, log, out, msg);
    }
    LIST_FOR_EACH(it, unclaimed)
    {
        if (rc == 0)
            rc = replay_log(d, LIST_ENTRY(it, struct journal_log, link), NULL, out, msg);
    }
    list_splice_tail(unclaimed, &claimed);
    return rc;
}

int journal_replay(struct log_dir *d, struct journal_replayed *out, struct errmsg *msg)
{
    const struct journal_found *f = d->journal_found;
    *out = (struct journal_replayed){.outdated = f && f->outdated};
    if (f == NULL)
        return 0;
    if (!f->outdated)
        out->damage = f->scan.damage;
    if (out->damage.text[0]) {
        log_synced__distrust_promises(d);
        atomic_store(&d->journal_was_damaged, true);
    }
    int rc = replay_all(d, out, msg);
    if (rc == 0)
        rc = sync_logs(d, msg);
    if (rc == 0)
        rc = log_journal__remove(d, msg);
    journal_replay__close(d);
    return rc;
}
