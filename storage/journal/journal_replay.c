// SPDX-License-Identifier: Apache-2.0
// Scans the journal of the last process when a directory is opened, and replays it once the logs are.
#include "storage/journal/journal_replay.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/dir_file.h"
#include "storage/format/partition_metadata.h"
#include "storage/journal/journal_scan.h"
#include "storage/log/log_damage.h"
#include "storage/dir/log_dir_losses.h"
#include "storage/log/log_impl.h"
#include "storage/aside/log_salvage.h"
#include "storage/small_file.h"

#define PENDING_BYTES_MAX (8U << 20) // of all logs, before they are appended
#define BATCHES_PER_APPEND 1024

// The journals' files, oldest first. Release 0.4.0 may have run after a crash of this release.
static const char *const names[] = {JOURNAL_NAME, JOURNAL_0_4_NAME};

struct journal_found {
    struct journal_found *next; // a later journal
    struct vfs_file *file;
    time_ms written_at;
    bool unreadable; // a part of the file, which may have had the last records
    struct journal_scan scan;
};

// ---- reading ----------------------------------------------------------------------------------------------
bool journal_replay__is_due(struct log_dir *d)
{
    return dir_file_exists(d->fs, d->path, JOURNAL_NAME) || dir_file_exists(d->fs, d->path, JOURNAL_0_4_NAME);
}

static int read_part(void *data, uint64_t pos, uint8_t *buf, size_t len)
{
    struct journal_found *f = data;
    size_t got = 0;
    int rc = log_salvage_read(f->file, buf, len, pos, &got, &f->unreadable);
    if (rc == 0)
        memset(buf + got, 0, len - got);
    return rc;
}

// Restores a new log's directory and topic id, which a power failure can take.
static int put_back_directory(struct log_dir *d, const struct journal_log *log, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    struct uuid id;
    log_dir__path(d, log->name, path);
    int rc = d->fs->ops->stat(d->fs, path, &st);
    if (rc == ERR_NOTFOUND && log->base > 0)
        return 0;
    if (rc == ERR_NOTFOUND)
        rc = d->fs->ops->mkdir(d->fs, path);
    if (rc)
        return err_set(msg, rc, "cannot create the directory %s: %s", path, err_text(rc));
    rc = partition_metadata_read(d->fs, path, &id, msg);
    return rc == ERR_NOTFOUND || rc == ERR_CORRUPT
               ? partition_metadata_write(d->fs, path, log->topic_id, false, msg)
               : rc;
}

static int put_back_directories(struct log_dir *d, struct journal_found *f, struct errmsg *msg)
{
    LIST_FOR_EACH(it, &f->scan.logs)
    {
        const struct journal_log *log = LIST_ENTRY(it, struct journal_log, link);
        if (log->from == 0 || log->may_be_invalid || !log->is_new)
            continue;
        int rc = put_back_directory(d, log, msg);
        if (rc == ERR_NOSPACE && log_dir__give_reserve(d))
            rc = put_back_directory(d, log, msg);
        if (rc)
            return rc;
    }
    return 0;
}

// Leaves *out NULL if there is no such file.
static int open_journal(struct log_dir *d, const char *name, struct journal_found **out, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    struct vfs_file *file;
    log_dir__path(d, name, path);
    int rc = d->fs->ops->stat(d->fs, path, &st);
    if (rc == ERR_NOTFOUND)
        return 0;
    if (rc == 0)
        rc = d->fs->ops->open(d->fs, path, VFS_READ, &file, NULL);
    if (rc == 0) {
        struct journal_found *f = *out = mem_alloc(sizeof *f);
        *f = (struct journal_found){.file = file, .written_at = st.mtime};
        uint64_t size = st.size < JOURNAL_BYTES_MAX ? st.size : JOURNAL_BYTES_MAX;
        rc = journal_scan_init(&f->scan, (struct journal_file){size, read_part, f}, log_synced__journal(d));
    }
    if (rc)
        return err_set(msg, rc, "cannot read %s: %s", path, err_text(rc));
    return put_back_directories(d, *out, msg);
}

int journal_replay__open(struct log_dir *d, struct errmsg *msg)
{
    int rc = 0;
    struct journal_found **last = &d->journal_found;
    for (size_t i = 0; i < sizeof names / sizeof *names && rc == 0; i++) {
        rc = open_journal(d, names[i], last, msg);
        last = *last ? &(*last)->next : last;
    }
    // Where no log syncs its writes, a start after a mere kill should not wait for the page cache.
    if (d->journal_found || (log_synced__has_flags(d) && !log_dir_was_clean(d)))
        d->phase = LOG_DIR_AWAITING_SYNC;
    return rc;
}

bool journal_replay__is_whole(const struct log_dir *d)
{
    bool is_whole = d->journal_found || log_synced__journal(d).salt == 0;
    for (const struct journal_found *f = d->journal_found; f; f = f->next)
        is_whole &= !f->unreadable && !f->scan.damage.text[0];
    return is_whole;
}

void journal_replay__close(struct log_dir *d)
{
    if (d->phase == LOG_DIR_AWAITING_SYNC)
        d->phase = LOG_DIR_LOADING;
    for (struct journal_found *f; (f = d->journal_found) != NULL;) {
        d->journal_found = f->next;
        journal_scan_fini(&f->scan);
        vfs_file_unref(f->file);
        mem_free(f);
    }
}

// ---- one log ----------------------------------------------------------------------------------------------
struct replay {
    struct partition_log *log; // NULL: the directory has none of that topic
    time_ms now;
    struct strbuf pending;              // batches that continue the log, gathered for one write
    log_offset pending_end;             // of the last of them
    leader_epoch pending_epoch;         // the same
    uint64_t appended;                  // bytes
    struct strbuf aside;                // the batches that the log lacks and cannot take
    log_offset missed_from, missed_end; // of such batches that are surely valid; 0 none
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
        for (unsigned k = 0; k < l->segments[i]->damaged_ranges_count; k++) {
            const struct damaged_range *damage = &l->segments[i]->damaged_ranges[k];
            if (damage->from <= batch_last_offset(batch) && batch_base_offset(batch) < damage->to)
                return batch_last_offset(batch) >= plog_start_offset(log);
        }
    return false;
}

static bool continues(const struct replay *r, const uint8_t *batch, leader_epoch epoch_before)
{
    log_offset base = batch_base_offset(batch);
    return r->log && r->missed_end == 0 && base == plog_end_offset(r->log) &&
           has_epoch_at(r->log, base - 1, epoch_before);
}

static bool continues_pending(const struct replay *r, const uint8_t *batch, leader_epoch epoch_before)
{
    return r->pending.len > 0 && batch_base_offset(batch) == r->pending_end &&
           epoch_before == r->pending_epoch;
}

static int append(struct replay *r, const struct slice *batches, unsigned count, struct errmsg *msg)
{
    struct plog_append_result result;
    int flags = PLOG_AS_FOLLOWER | PLOG_ACKNOWLEDGED;
    int rc = plog_append(r->log, batches, count, flags, r->now, &result, msg);
    if (rc == ERR_NOSPACE && log_dir__give_reserve(r->log->dir))
        rc = plog_append(r->log, batches, count, flags, r->now, &result, msg);
    return rc;
}

static int append_pending(struct replay *r, struct errmsg *msg)
{
    if (r->pending.len == 0)
        return 0;
    struct slice run[BATCHES_PER_APPEND];
    int rc = 0;
    for (struct batch_iter it = batch_iter_of(strbuf_slice(&r->pending)); rc == 0;) {
        unsigned count = 0;
        while (count < BATCHES_PER_APPEND && batch_iter_next(&it))
            run[count++] = slice_of(it.batch, it.size);
        if (count == 0)
            break;
        rc = append(r, run, count, msg);
    }
    r->appended += rc == 0 ? r->pending.len : 0;
    strbuf_fini(&r->pending);
    strbuf_init(&r->pending);
    return rc;
}

static void add_pending(struct replay *r, struct slice batch)
{
    strbuf_add(&r->pending, batch.data, batch.len);
    r->pending_end = batch_next_offset(batch.data);
    r->pending_epoch = batch_leader_epoch(batch.data);
}

static int replay_batch(struct replay *r, struct slice batch, leader_epoch epoch_before, bool is_sure,
                        struct errmsg *msg)
{
    if (is_sure && continues_pending(r, batch.data, epoch_before)) {
        add_pending(r, batch);
        return 0;
    }
    int rc = append_pending(r, msg); // the other cases ask the log itself
    if (rc)
        return rc;
    if (is_sure && continues(r, batch.data, epoch_before)) {
        add_pending(r, batch);
    } else if (!has_or_deleted(r, batch.data)) {
        strbuf_add(&r->aside, batch.data, batch.len);
        r->missed_from = r->missed_end > 0 ? r->missed_from : batch_base_offset(batch.data);
        r->missed_end = is_sure ? batch_next_offset(batch.data) : 0;
    } else if (is_damaged(r->log, batch.data)) {
        strbuf_add(&r->aside, batch.data, batch.len);
    }
    return 0;
}

// The replays of all logs of one journal.
struct replays {
    struct replay *all;
    size_t count;
    size_t taken_bytes; // since nothing was pending
    struct errmsg *msg;
};

static int append_all_pending(struct replays *replays)
{
    int rc = 0;
    for (size_t i = 0; i < replays->count && rc == 0; i++)
        rc = append_pending(&replays->all[i], replays->msg);
    replays->taken_bytes = 0;
    return rc;
}

static int replay_entry(void *data, struct journal_log *from, const struct journal_entry *e, bool is_sure)
{
    struct replays *replays = data;
    leader_epoch epoch_before = e->epoch_before;
    int rc = 0;
    for (struct batch_iter it = batch_iter_of(e->batches); rc == 0 && batch_iter_next(&it);) {
        rc = replay_batch(from->data, slice_of(it.batch, it.size), epoch_before, is_sure, replays->msg);
        epoch_before = batch_leader_epoch(it.batch);
    }
    replays->taken_bytes += e->batches.len;
    return rc == 0 && replays->taken_bytes >= PENDING_BYTES_MAX ? append_all_pending(replays) : rc;
}

// Stores the batches of a log whose directory was moved or deleted as a stray directory.
static int keep_as_stray(struct log_dir *d, const struct journal_log *from, struct slice batches,
                         struct errmsg *msg)
{
    char suffix[33];
    char name[2 * LOG_DIR_NAME_BYTES];
    char dir[LAYOUT_PATH_BYTES];
    char path[LAYOUT_PATH_BYTES];
    log_offset base = batch_base_offset(batches.data);
    (void)snprintf(suffix, sizeof suffix, "%016llx%016llx",
                   (unsigned long long)bytes_load_be64(from->topic_id.b), (unsigned long long)base);
    int rc = log_dir__retired_name(from->name, suffix, LOG_DIR_STRAY, name, msg);
    if (rc)
        return rc;
    log_dir__path(d, name, dir);
    rc = layout_path(path, dir, base, LAYOUT_LOG, LAYOUT_PLAIN) ? d->fs->ops->mkdir(d->fs, dir)
                                                                : ERR_TOO_LARGE;
    if (rc && rc != ERR_EXISTS)
        return err_set(msg, rc, "cannot create the directory %s: %s", dir, err_text(rc));
    rc = partition_metadata_write(d->fs, dir, from->topic_id, true, msg);
    return rc ? rc : small_file_replace(d->fs, path, batches, true, msg);
}

static int set_aside(struct log_dir *d, const struct journal_log *from, const struct replay *r,
                     struct errmsg *msg)
{
    struct slice batches = strbuf_slice(&r->aside);
    if (r->log == NULL)
        return keep_as_stray(d, from, batches, msg);
    struct segment_place at = plog__place(r->log);
    return log_salvage_batches(&at, batches, msg);
}

// Raises the high watermark that recovery has lowered, once the replay has put the records back.
static void renew_offsets(struct partition_log *log)
{
    struct log_dir_saved saved;
    log_dir__saved(log->dir, log->topic, log->partition, &saved);
    plog__restore_watermark(log, &saved);
    plog__describe_adoption(log);
}

static int finish_log(struct log_dir *d, const struct journal_log *from, struct journal_replayed *out,
                      struct errmsg *msg)
{
    const struct replay *r = from->data;
    struct partition_log *log = r->log;
    if (r->appended > 0) {
        renew_offsets(log);
        out->logs++;
        out->bytes += r->appended;
    }
    if (r->aside.len == 0)
        return 0;
    out->aside_logs++;
    out->aside_bytes += r->aside.len;
    if (log)
        log->has_valid_flag = false;
    else // the sync checkpoint may say that the log never had records
        log_synced__distrust_flags(d);
    if (log && r->missed_end > 0 && log->adoption.kind != PLOG_COPIED_IN) { // a copy is reported as such
        log_dir_store_cut(log, LOG_UNREPLAYED_FROM, r->missed_from);
        log_dir_store_cut(log, LOG_UNREPLAYED_END, r->missed_end);
        d->journal_was_incomplete = true;
    }
    int rc = set_aside(d, from, r, msg);
    return rc == ERR_NOSPACE && log_dir__give_reserve(d) ? set_aside(d, from, r, msg) : rc;
}

log_offset journal_replay_missed_end(const struct partition_log *log)
{
    log_offset cut = log_dir_cut(log, LOG_CUT_END), unreplayed = log_dir_cut(log, LOG_UNREPLAYED_END);
    log_offset end = cut > unreplayed ? cut : unreplayed;
    return end > plog_end_offset(log) ? end : 0;
}

bool journal_replay_missed(const struct partition_log *log, log_offset *from, log_offset *end)
{
    *from = log_dir_cut(log, LOG_UNREPLAYED_FROM);
    *end = log_dir_cut(log, LOG_UNREPLAYED_END);
    return *end > 0;
}

bool journal_replay_was_incomplete(const struct log_dir *d)
{
    return d->journal_was_incomplete && !log_journal_was_damaged(d);
}

void journal_replay_forget_incomplete(struct log_dir *d)
{
    d->journal_was_incomplete = false;
}

// ---- the directory ----------------------------------------------------------------------------------------
// The log's entries; NULL if it has none.
static struct journal_log *entries_of(const struct journal_found *f, const struct partition_log *log)
{
    char name[LOG_DIR_NAME_BYTES];
    (void)snprintf(name, sizeof name, "%s-%d", log->topic, (int)log->partition);
    struct journal_log *from = hmap_get(&f->scan.by_name, slice_str(name));
    return from && from->from > 0 && uuid_equal(from->topic_id, log->topic_id) ? from : NULL;
}

bool journal_replay__restores(const struct partition_log *log, log_offset from, log_offset end,
                              leader_epoch epoch)
{
    bool restores = false;
    for (const struct journal_found *f = log->dir->journal_found; f; f = f->next) {
        const struct journal_log *e = entries_of(f, log);
        restores |= e && e->run_base <= from && from < e->end && end <= e->end && epoch <= e->last_epoch;
    }
    return restores;
}

static int replay_journal(struct log_dir *d, struct journal_found *f, struct journal_replayed *out,
                          struct errmsg *msg)
{
    size_t count = 0;
    struct replay *all = mem_calloc(hmap_count(&f->scan.by_name) + 1, sizeof *all);
    LIST_FOR_EACH(it, &f->scan.logs)
    {
        all[count].now = f->written_at;
        strbuf_init(&all[count].pending);
        strbuf_init(&all[count].aside);
        LIST_ENTRY(it, struct journal_log, link)->data = &all[count++];
    }
    int rc = 0;
    LIST_FOR_EACH(it, &d->logs)
    {
        struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        struct journal_log *from = entries_of(f, log);
        if (rc == 0 && from && (rc = plog_load(log, msg)) == 0)
            ((struct replay *)from->data)->log = log;
    }
    struct replays replays = {.all = all, .count = count, .msg = msg};
    if (rc == 0)
        rc = journal_scan_each(&f->scan, replay_entry, &replays);
    if (rc == 0)
        rc = append_all_pending(&replays);
    LIST_FOR_EACH(it, &f->scan.logs)
    {
        const struct journal_log *from = LIST_ENTRY(it, struct journal_log, link);
        rc = rc ? rc : finish_log(d, from, out, msg);
        strbuf_fini(&((struct replay *)from->data)->pending);
        strbuf_fini(&((struct replay *)from->data)->aside);
    }
    mem_free(all);
    if (f->unreadable)
        (void)err_set(&out->damage, ERR_IO, "a part of it cannot be read");
    else if (f->scan.damage.text[0])
        out->damage = f->scan.damage;
    return rc;
}

static bool is_continued(const struct partition_log *log)
{
    bool is_continued = false;
    for (const struct journal_found *f = log->dir->journal_found; f; f = f->next) {
        const struct journal_log *from = entries_of(f, log);
        is_continued |= from && from->end > plog_end_offset(log);
    }
    return log->loaded && is_continued;
}

// Whether the log's records may be only in the page cache and the journal.
static bool needs_sync(const struct partition_log *log)
{
    bool needs = log->dir->had_failed_sync && log->loaded;
    for (const struct journal_found *f = log->dir->journal_found; f; f = f->next)
        needs |= entries_of(f, log) != NULL;
    return needs;
}

static bool is_recovered(const struct partition_log *log)
{
    return needs_sync(log) || (log->loaded && log->on_disk && !log->no_producers);
}

static int flush_chosen(struct log_dir *d, bool (*is_chosen)(const struct partition_log *log),
                        struct errmsg *msg)
{
    size_t count = 0;
    LIST_FOR_EACH(it, &d->logs)
    {
        count += is_chosen(LIST_ENTRY(it, struct partition_log, link));
    }
    if (count == 0 && !d->had_failed_sync)
        return 0;
    struct partition_log **logs = (struct partition_log **)mem_calloc(count + 1, sizeof *logs);
    count = 0;
    LIST_FOR_EACH(it, &d->logs)
    {
        struct partition_log *log = LIST_ENTRY(it, struct partition_log, link);
        if (is_chosen(log))
            logs[count++] = log;
    }
    int rc = log_dir__flush_together(d, logs, count, msg);
    mem_free((void *)logs);
    return rc;
}

static bool lacks_room(int rc)
{
    return rc == ERR_NOSPACE || rc == ERR_BUSY;
}

// What recovery has removed from a log must be gone for good before the log grows. The first append to each
// would see to that, with syncs of its own.
static int sync_before_appends(struct log_dir *d, struct errmsg *msg)
{
    int rc = flush_chosen(d, is_continued, msg);
    return lacks_room(rc) ? 0 : rc;
}

// Syncs what recovery and the replay have done. The recovery points rise, or consumers would have to wait for
// another sync, and each log's first write can go through the next journal. On a full disk, only the logs
// that need it can fail the start.
static int sync_logs(struct log_dir *d, struct errmsg *msg)
{
    int rc = flush_chosen(d, is_recovered, msg);
    return lacks_room(rc) ? flush_chosen(d, needs_sync, msg) : rc;
}

int journal_replay(struct log_dir *d, struct journal_replayed *out, struct errmsg *msg)
{
    *out = (struct journal_replayed){0};
    if (!d->journal_found && log_synced__journal(d).salt != 0)
        (void)err_set(&out->damage, ERR_NOTFOUND, "it was deleted");
    int rc = sync_before_appends(d, msg);
    for (struct journal_found *f = d->journal_found; f && rc == 0; f = f->next)
        rc = replay_journal(d, f, out, msg);
    bool has_damage = out->damage.text[0] != 0;
    if (has_damage)
        atomic_store(&d->journal_was_damaged, true);
    if (has_damage || d->had_failed_sync)
        log_synced__distrust_flags(d);
    if (rc == 0)
        rc = log_synced__settle_flags(d, msg); // while the evidence against them exists
    if (rc == 0 && (d->phase == LOG_DIR_AWAITING_SYNC || d->had_failed_sync))
        rc = sync_logs(d, msg);
    if (rc == 0 && (d->journal_found || has_damage))
        rc = log_journal__remove(d, msg);
    if (rc == 0)
        log_dir__end_failed_sync(d);
    journal_replay__close(d);
    return rc;
}
