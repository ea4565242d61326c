// SPDX-License-Identifier: Apache-2.0
// Creates a log's directory and segments, and syncs what must be durable before an append.
//
// Each step takes what it needs under the owner's lock, uses the disk without it, and then records the
// result. With a NULL lock the caller's stays held throughout.
#include "storage/log/log_prepare.h"
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "storage/format/partition_metadata.h"
#include "storage/log/log_impl.h"
#include "storage/aside/log_salvage.h"
#include "storage/log/segment_list.h"
#include "storage/small_file.h"

void plog_hold_appends(struct partition_log *log, bool held)
{
    MUST(log->appends_held != held);
    log->appends_held = held;
}

void plog__release(struct partition_log *log, struct mutex *lock)
{
    if (!lock)
        return;
    plog_hold_appends(log, true);
    mutex_unlock(lock);
}

void plog__reacquire(struct partition_log *log, struct mutex *lock)
{
    if (!lock)
        return;
    mutex_lock(lock);
    plog_hold_appends(log, false);
}

// ---- the first segment ------------------------------------------------------------------------------------
static int64_t bytes_to_reserve(const struct partition_log *log)
{
    return log->config->preallocate ? log->config->segment_bytes : 0;
}

// A file that someone has put where a segment is about to begin becomes a cutoff file. No lock.
static int clear_place(const struct segment_place *at, log_offset base, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    struct vfs_stat st;
    struct salvage kept;
    if (!layout_path(path, at->dir, base, LAYOUT_LOG, LAYOUT_PLAIN) ||
        at->fs->ops->stat(at->fs, path, &st) != 0 || st.size == 0)
        return 0;
    return log_salvage_segment(&(struct salvage_args){.at = at, .base = base, .size = st.size}, &kept, msg);
}

// No lock.
static int create_segment(const struct segment_place *at, log_offset base, int64_t reserve, time_ms now,
                          struct segment **out, struct errmsg *msg)
{
    struct segment *s = segment_new(base);
    struct vfs_file *f;
    int rc = segment_open(s, at, VFS_CREATE | VFS_EXCL, &f, msg);
    if (rc == ERR_EXISTS && (rc = clear_place(at, base, msg)) == 0)
        rc = segment_open(s, at, VFS_CREATE | VFS_TRUNCATE, &f, msg);
    if (rc) {
        segment_free(s, at->files);
        return rc;
    }
    if (reserve) // a file system that cannot reserve space goes without
        (void)at->fs->ops->allocate(f, 0, (uint64_t)reserve);
    vfs_file_unref(f);
    s->created = s->written = now;
    segment_index_make(s);
    *out = s;
    return 0;
}

int plog__new_segment(struct partition_log *log, log_offset base, time_ms now, struct segment **out,
                      struct errmsg *msg)
{
    struct segment_place at = plog__place(log);
    int rc = create_segment(&at, base, bytes_to_reserve(log), now, out, msg);
    log->loaded->names_changed += rc == 0;
    return rc;
}

static bool has_segments(const struct segment_place *at)
{
    struct segment_list segments;
    bool found = segment_list_read(at->fs, at->dir, &segments) == 0 && segments.count > 0;
    segment_list_fini(&segments);
    return found;
}

// No lock.
static int create_dir(const struct partition_log *log, const struct segment_place *at, bool with_id,
                      struct errmsg *msg)
{
    int rc = log->on_disk ? 0 : log_dir__forget_gone(log->dir, log->topic, log->partition, msg);
    if (rc)
        return rc;
    rc = log->on_disk ? 0 : at->fs->ops->mkdir(at->fs, at->dir);
    if (rc == ERR_EXISTS && !log->no_producers && !log->future && has_segments(at)) {
        rc = plog__set_directory_aside(log, "it was copied in while the broker was running", msg);
        if (rc)
            return rc;
        rc = at->fs->ops->mkdir(at->fs, at->dir);
    }
    if (rc && rc != ERR_EXISTS)
        return err_set(msg, rc, "cannot create the directory %s: %s", at->dir, err_text(rc));
    if (uuid_equal(log->topic_id, UUID_METADATA_TOPIC)) // it holds SCRAM keys and dynamic passwords
        vfs_make_private(at->fs, at->dir);
    // Apache Kafka does not start beside a metadata log in which a crash has left that file empty.
    rc = with_id ? partition_metadata_write(at->fs, at->dir, log->topic_id, log->no_producers, msg) : 0;
    if (rc && !log->on_disk)
        (void)at->fs->ops->rmdir(at->fs, at->dir);
    return rc;
}

int plog__create_files(struct partition_log *log, time_ms now, struct mutex *lock, struct errmsg *msg)
{
    struct segment_place at = plog__place(log);
    bool with_id = log->metadata == METADATA_MISSING && !uuid_is_zero(log->topic_id);
    int64_t reserve = bytes_to_reserve(log);
    struct segment *first = NULL;

    plog__release(log, lock);
    int rc = create_dir(log, &at, with_id, msg);
    bool has_dir = rc == 0;
    if (has_dir)
        rc = create_segment(&at, plog__load(&log->end), reserve, now, &first, msg);
    plog__reacquire(log, lock);

    if (has_dir) {
        log->on_disk = true;
        log->changed = true;
        log->metadata = with_id ? METADATA_UNSYNCED : log->metadata;
        log->loaded->names_changed++;
    }
    if (first)
        plog__segment_add(log, first);
    plog__check_invariant(log);
    return rc;
}

int plog__open_active(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    struct segment *s = plog__active(log);
    if (file_slot_is_open(&s->file))
        return 0;
    struct vfs_file *file;
    struct segment_place at = plog__place(log);
    plog__release(log, lock);
    int rc = segment_open(s, &at, 0, &file, msg);
    if (rc == 0)
        vfs_file_unref(file);
    plog__reacquire(log, lock);
    return rc;
}

// ---- before the first append after a recovery or truncation -----------------------------------------------
// Segments that an interrupted truncation had removed must not reappear among new ones after a power failure.
int plog__sync_recovered_names(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    if (!plog__names_are_unproven(log->loaded))
        return 0;
    struct segment_place at = plog__place(log);
    plog__release(log, lock);
    int rc = segment_sync_names(&at, msg);
    plog__reacquire(log, lock);
    log->loaded->recovered_unsynced = rc != 0;
    return rc;
}

// A load lowers a recovery point without making the checkpoint due. No lock.
static int write_checkpoint(struct log_dir *dir, struct errmsg *msg)
{
    log_dir__touch(dir, false);
    return log_dir_checkpoint_now(dir, msg);
}

// Lowers the checkpointed recovery point, below which recovery would take an unfinished write for damage.
static int lower_saved_recovery_point(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    if (!plog__checkpoint_is_ahead(log))
        return 0;
    plog__release(log, lock);
    int rc = write_checkpoint(log->dir, msg);
    plog__reacquire(log, lock);
    return rc;
}

int plog__sync_before_append(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    int rc = plog__sync_recovered_names(log, lock, msg);
    if (rc == 0)
        rc = log_synced__lower(log, lock, msg);
    return rc ? rc : lower_saved_recovery_point(log, lock, msg);
}

// ---- roll -------------------------------------------------------------------------------------------------
enum roll_file { ROLL_INDEX, ROLL_TIMEINDEX, ROLL_TXNINDEX, ROLL_BATCHES, ROLL_SNAPSHOT, ROLL_FILES };

struct roll {
    struct partition_log *log;
    struct segment_place at;
    log_offset old_base, base; // of the segment that is closed, and of the new one
    uint64_t old_size;
    struct vfs_file *old_file; // counted; NULL unless it is synced or gives reserved space back
    bool sync_old;             // its end must be durable before the new segment exists
    bool checkpoint;           // so must the recovery point
    int64_t reserve;           // for the new segment
    struct {
        uint8_t *data; // mem_alloc
        size_t len;
        bool wanted, tried, written;
    } files[ROLL_FILES];
    bool synced_old;       // out
    struct segment *fresh; // out
};

static void encode_side_files(struct roll *r, struct segment *old)
{
    struct log_loaded *l = r->log->loaded;
    sparse_index_close(old->index, old->base);
    sparse_index_encode_offsets(old->index, &r->files[ROLL_INDEX].data, &r->files[ROLL_INDEX].len);
    sparse_index_encode_times(old->index, &r->files[ROLL_TIMEINDEX].data, &r->files[ROLL_TIMEINDEX].len);
    r->files[ROLL_INDEX].wanted = r->files[ROLL_TIMEINDEX].wanted = true;
    r->files[ROLL_TXNINDEX].wanted = l->aborted.dirty;
    if (l->aborted.dirty)
        txn_index_encode(&l->aborted, &r->files[ROLL_TXNINDEX].data, &r->files[ROLL_TXNINDEX].len);
    if (r->log->no_producers)
        return;
    const struct producer_states *producers = plog__producers(r->log);
    r->files[ROLL_BATCHES].wanted = producer_states_count(producers) > 0;
    if (r->files[ROLL_BATCHES].wanted)
        producer_batches_encode(producers, &r->files[ROLL_BATCHES].data, &r->files[ROLL_BATCHES].len);
    r->files[ROLL_SNAPSHOT].wanted = l->producers_saved != r->base;
    if (r->files[ROLL_SNAPSHOT].wanted) {
        producer_states_encode(producers, &r->files[ROLL_SNAPSHOT].data, &r->files[ROLL_SNAPSHOT].len);
        plog__snapshots_drop_stale(r->log);
    }
}

static int begin_roll(struct roll *r, struct segment *old, struct errmsg *msg)
{
    struct partition_log *log = r->log;
    r->old_base = old->base;
    r->old_size = old->size;
    r->reserve = bytes_to_reserve(log);
    // Truncated batches must not reappear in front of the new segment, and recovery could not tell a lost end
    // from the gap in front of a segment that starts further on.
    r->sync_old = old->cut_unsynced || r->base > plog__load(&log->end);
    // After a truncation the checkpoint may say that all of the old segment is on disk.
    log_offset on_disk = plog__load(&log->recovery_on_disk);
    r->checkpoint = on_disk >= r->base && on_disk > plog__load(&log->recovery);
    int rc = r->sync_old || r->reserve ? segment_open(old, &r->at, 0, &r->old_file, msg) : 0;
    if (rc == 0)
        encode_side_files(r, old);
    return rc;
}

// No lock.
static int write_side_file(const struct roll *r, enum roll_file which, struct errmsg *msg)
{
    static const enum layout_kind kinds[ROLL_FILES] = {[ROLL_INDEX] = LAYOUT_INDEX,
                                                       [ROLL_TIMEINDEX] = LAYOUT_TIMEINDEX,
                                                       [ROLL_TXNINDEX] = LAYOUT_TXNINDEX,
                                                       [ROLL_SNAPSHOT] = LAYOUT_SNAPSHOT};
    struct slice bytes = slice_of(r->files[which].data, r->files[which].len);
    if (which == ROLL_BATCHES)
        return plog__replace_file(r->log, PRODUCER_BATCHES_NAME, bytes, false, msg);
    if (which == ROLL_INDEX || which == ROLL_TIMEINDEX)
        return segment_write_file(&r->at, r->old_base, kinds[which], bytes, msg);
    char path[LAYOUT_PATH_BYTES];
    if (!layout_path(path, r->at.dir, which == ROLL_SNAPSHOT ? r->base : r->old_base, kinds[which],
                     LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", r->at.dir);
    if (which == ROLL_SNAPSHOT) // its checksum reveals a torn one
        return small_file_write(r->at.fs, path, bytes, msg);
    return bytes.len ? file_cache_replace_small(r->at.files, r->at.fs, path, bytes, false, msg)
                     : small_file_remove(r->at.fs, path, msg);
}

// No lock.
static int write_side_files(struct roll *r, struct errmsg *msg)
{
    for (enum roll_file which = 0; which < ROLL_FILES; which++) {
        if (!r->files[which].wanted)
            continue;
        int rc = write_side_file(r, which, msg);
        r->files[which].tried = true;
        r->files[which].written = rc == 0;
        if (rc == ERR_NOSPACE && which == ROLL_BATCHES)
            rc = plog__drop_recent_batches(r->log, msg);
        if (rc)
            return rc;
    }
    return 0;
}

// No lock.
static int run_roll(struct roll *r, time_ms now, struct errmsg *msg)
{
    int rc = r->sync_old ? plog__sync(r->old_file) : 0;
    if (rc) {
        log_dir__note_failed_sync(r->log->dir);
        return err_set(msg, rc, "cannot sync %s/%020lld.log: %s", r->at.dir, (long long)r->old_base,
                       err_text(rc));
    }
    r->synced_old = r->sync_old;
    if (r->checkpoint)
        rc = write_checkpoint(r->log->dir, msg);
    if (rc == 0)
        rc = create_segment(&r->at, r->base, r->reserve, now, &r->fresh, msg);
    if (rc)
        return rc;
    rc = write_side_files(r, msg);
    if (rc == 0 && r->reserve) // a cut to the file's own size frees the space reserved behind it
        (void)r->at.fs->ops->truncate(r->old_file, r->old_size);
    if (rc == 0)
        return 0;
    segment_free(r->fresh, r->at.files);
    r->fresh = NULL;
    // The unused segment must go durably, or it would end the old segment that goes on beyond its base.
    if (segment_remove_files(r->base, &r->at, LAYOUT_PLAIN, false) != 0 ||
        file_cache_sync_dir(r->at.files, r->at.fs, r->at.dir) != 0)
        rc = err_set(msg, ERR_IO, "cannot remove the unused segment %s/%020lld.log", r->at.dir,
                     (long long)r->base);
    return rc;
}

static void note_checksum(const struct roll *r, struct segment *old, enum roll_file which,
                          enum layout_kind kind)
{
    segment_set_checksum(old, kind, crc32c(r->files[which].data, r->files[which].len));
}

// Records the side files that a roll has written, also those that a failure has left.
static void note_side_files(const struct roll *r, struct segment *old)
{
    struct log_loaded *l = r->log->loaded;
    if (!r->files[ROLL_INDEX].tried)
        return;
    r->log->changed = true;
    l->names_changed++;
    old->sides_unsynced = SIDES_ALL;
    note_checksum(r, old, ROLL_INDEX, LAYOUT_INDEX);
    if (r->files[ROLL_TIMEINDEX].tried)
        note_checksum(r, old, ROLL_TIMEINDEX, LAYOUT_TIMEINDEX);
    if (r->files[ROLL_TXNINDEX].written) {
        note_checksum(r, old, ROLL_TXNINDEX, LAYOUT_TXNINDEX);
        old->has_aborted = r->files[ROLL_TXNINDEX].len > 0;
        l->aborted.dirty = false;
    }
    if (r->files[ROLL_BATCHES].written)
        plog__note_written(l, SMALL_BATCHES);
    if (r->files[ROLL_SNAPSHOT].tried)
        plog__snapshot_tried(r->log, r->base, r->files[ROLL_SNAPSHOT].written);
}

static void end_roll(struct roll *r, struct segment *old)
{
    if (r->synced_old)
        old->cut_unsynced = false;
    note_side_files(r, old);
    for (enum roll_file which = 0; which < ROLL_FILES; which++)
        mem_free(r->files[which].data);
    if (r->old_file)
        vfs_file_unref(r->old_file);
    if (!r->fresh)
        return;
    old->max_timestamp = old->index->max_timestamp;
    segment_index_drop(old);
    txn_index_fini(&r->log->loaded->aborted);
    plog__segment_add(r->log, r->fresh);
    plog__store(&r->log->end, r->base);
}

// Writes the first `checksums` file. Without it, a load would take a lost first segment for retention.
static int list_first_segment(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    if (log->loaded->checksums.written != CHECKSUM_UNKNOWN)
        return 0;
    if (lock)
        plog_hold_appends(log, true);
    int rc = plog__checksums_write_unlocking(log, lock, msg);
    if (lock)
        plog_hold_appends(log, false);
    return rc;
}

int plog__roll(struct partition_log *log, log_offset base, time_ms now, struct mutex *lock,
               struct errmsg *msg)
{
    struct segment *old = plog__active(log);
    if (base == old->base) // it is empty, like a new one
        return 0;
    struct roll r = {.log = log, .at = plog__place(log), .base = base};
    int rc = plog__sync_recovered_names(log, lock, msg);
    if (rc == 0)
        rc = log_synced__lower(log, lock, msg);
    if (rc == 0)
        rc = list_first_segment(log, lock, msg);
    if (rc == 0)
        rc = begin_roll(&r, old, msg);
    if (rc)
        return rc;
    plog__release(log, lock);
    rc = run_roll(&r, now, msg);
    plog__reacquire(log, lock);
    end_roll(&r, old);
    plog__check_invariant(log);
    return rc;
}
