// SPDX-License-Identifier: Apache-2.0
// Writes a compacted segment and swaps it for the segments it was made from.
//
//   1. write and sync BASE.log.cleaned and its indexes
//   2. rename them to *.swap, the .log last, and sync the directory: this commits the swap
//   3. replace the segments in memory; the new one is pinned, so that readers need none of its names
//   4. rename the old segments to *.deleted, oldest first, and sync the directory
//   5. strip .swap, from the .log first, and sync the directory
//   6. write and sync the `checksums` file
//
// After a crash, log_files.c undoes a swap that has a .cleaned file left and finishes any other. A failure
// up to step 2 leaves the log as it was; a later one takes the directory offline.
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "storage/compaction/compaction_impl.h"
#include "storage/log/log_damaged_ranges.h"

#define UNSYNCED_BYTES_MAX (64u << 20) // bounds the writeback that other syncs, and a shutdown, wait behind

// ---- writing ----------------------------------------------------------------------------------------------
static int create_file(struct compaction *c, enum layout_kind kind, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES];
    if (!layout_path(path, c->at.dir, c->output.segment->base, kind, LAYOUT_CLEANED))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", c->at.dir);
    int rc = ERR_CANCELED;
    struct vfs_file *file = NULL;
    mutex_lock(c->options.io_lock); // the path must not lead into a new topic of the same name
    if (compaction__log(c))
        rc = file_cache_open_other(c->at.files, c->at.fs, path, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &file,
                                   msg);
    mutex_unlock(c->options.io_lock);
    c->output.files[kind] = rc ? NULL : file;
    return rc;
}

static int write_file(struct compaction *c, enum layout_kind kind, struct iovec bytes, uint64_t pos,
                      bool sync, struct errmsg *msg)
{
    struct vfs_file *file = c->output.files[kind];
    int rc = log_dir__has_room(c->log_dir, bytes.iov_len) ? 0 : ERR_NOSPACE;
    if (rc == 0 && bytes.iov_len)
        rc = file->fs->ops->pwritev(file, &bytes, 1, pos);
    if (rc == 0 && !sync)
        rc = vfs_pace_writes(file, pos, bytes.iov_len);
    if (rc == 0 && sync)
        rc = file->fs->ops->sync(file);
    c->io_bytes += bytes.iov_len;
    return rc ? err_set(msg, rc, "cannot write %s/%020lld%s.cleaned: %s", c->at.dir,
                        (long long)c->output.segment->base, layout_suffix[kind], err_text(rc))
              : 0;
}

static int write_buffer(struct compaction *c, bool sync, struct errmsg *msg)
{
    struct strbuf *buffer = &c->output.buffer;
    struct segment *s = c->output.segment;
    int rc = write_file(c, LAYOUT_LOG, (struct iovec){buffer->data, buffer->len}, s->size - buffer->len, sync,
                        msg);
    strbuf_clear(buffer);
    if (sync)
        s->synced = s->size;
    return rc;
}

static int write_index(struct compaction *c, enum layout_kind kind, struct errmsg *msg)
{
    int rc = create_file(c, kind, msg);
    if (rc)
        return rc;
    uint8_t *data;
    size_t len;
    if (kind == LAYOUT_INDEX)
        sparse_index_encode_offsets(c->output.segment->index, &data, &len);
    else if (kind == LAYOUT_TIMEINDEX)
        sparse_index_encode_times(c->output.segment->index, &data, &len);
    else
        txn_index_encode(&c->output.aborted, &data, &len);
    segment_set_checksum(c->output.segment, kind, crc32c(data, len));
    rc = write_file(c, kind, (struct iovec){data, len}, 0, true, msg);
    mem_free(data);
    return rc;
}

int compaction__output_open(struct compaction *c, struct errmsg *msg)
{
    c->output.segment = segment_new(c->sources[c->source].base);
    c->output.segment->epoch_limit = c->epoch_limit;
    c->output.first_source = c->source;
    c->output.differs = false;
    (void)segment_index_make(c->output.segment);
    return create_file(c, LAYOUT_LOG, msg);
}

int compaction__output_added(struct compaction *c, size_t from, struct errmsg *msg)
{
    struct segment *s = c->output.segment;
    const uint8_t *b = (const uint8_t *)c->output.buffer.data + from;
    if (s->size + batch_size(b) > INT32_MAX || batch_last_offset(b) - s->base > INT32_MAX)
        return err_set(msg, ERR_TOO_LARGE, "%s/%020lld.log would exceed 2 GiB or 2^31 offsets when rewritten",
                       c->at.dir, (long long)s->base);
    if (s->size == 0)
        s->first_timestamp = batch_max_timestamp(b);
    sparse_index_note(s->index, s->base, c->config->index_interval_bytes, s->size, batch_size(b),
                      batch_last_offset(b), batch_max_timestamp(b));
    s->size += batch_size(b);
    if (c->output.buffer.len < c->options.buffer_bytes)
        return 0;
    return write_buffer(c, s->size - s->synced >= UNSYNCED_BYTES_MAX, msg);
}

static int write_rest(struct compaction *c, struct errmsg *msg)
{
    struct segment *s = c->output.segment;
    sparse_index_close(s->index, s->base);
    s->max_timestamp = s->index->max_timestamp;
    s->has_aborted = c->output.aborted.count > 0;
    for (unsigned i = c->output.first_source; i < c->source; i++)
        s->written = c->sources[i].written > s->written ? c->sources[i].written : s->written;
    int rc = write_buffer(c, true, msg);
    if (rc == 0) // or else each pass and restart would begin the default retention anew
        vfs_set_mtime(c->output.files[LAYOUT_LOG], s->written);
    if (rc == 0)
        rc = write_index(c, LAYOUT_INDEX, msg);
    if (rc == 0)
        rc = write_index(c, LAYOUT_TIMEINDEX, msg);
    return rc == 0 && s->has_aborted ? write_index(c, LAYOUT_TXNINDEX, msg) : rc;
}

// Forgets the output; its segment was freed or belongs to the log.
static void release(struct compaction_output *out)
{
    for (int kind = 0; kind < LAYOUT_KINDS; kind++)
        if (out->files[kind])
            vfs_file_unref(out->files[kind]);
    txn_index_fini(&out->aborted);
    strbuf_clear(&out->buffer);
    *out = (struct compaction_output){.buffer = out->buffer};
}

void compaction__output_discard(struct compaction *c)
{
    struct segment *s = c->output.segment;
    if (!s)
        return;
    mutex_lock(c->options.io_lock);
    mutex_lock(c->options.lock);
    bool ours = compaction__log_locked(c) && !log_dir_is_offline(c->log_dir);
    mutex_unlock(c->options.lock);
    // A .cleaned file that stayed would make recovery undo a later swap that is already committed.
    int rc = ours ? segment_remove_files(s->base, &c->at, LAYOUT_CLEANED, false) : 0;
    if (rc)
        log_dir_offline(c->log_dir, "cannot remove the .cleaned files of %s: %s", c->at.dir, err_text(rc));
    mutex_unlock(c->options.io_lock);
    segment_free(s, c->at.files);
    release(&c->output);
}

// ---- the swap, under `io_lock` ----------------------------------------------------------------------------
// Renames those of a segment's files up to the kind `last` that exist, the .log first.
static int rename_files(const struct compaction *c, log_offset base, enum layout_kind last,
                        enum layout_state from, enum layout_state to, struct errmsg *msg)
{
    for (unsigned kind = LAYOUT_LOG; kind <= last; kind++) {
        int rc = segment_rename_file(base, &c->at, (enum layout_kind)kind, from, to, msg);
        if (rc && rc != ERR_NOTFOUND)
            return rc;
    }
    return 0;
}

static int commit(struct compaction *c, struct partition_log *log, struct errmsg *msg)
{
    log_offset base = c->output.segment->base;
    int rc = 0;
    for (int kind = LAYOUT_TXNINDEX; kind >= LAYOUT_LOG && rc == 0; kind--)
        if (c->output.files[kind])
            rc = segment_rename_file(base, &c->at, (enum layout_kind)kind, LAYOUT_CLEANED, LAYOUT_SWAP, msg);
    if (rc == 0)
        rc = segment_sync_names(&c->at, msg);
    if (rc == 0)
        return 0;
    bool transient = rc == ERR_NOSPACE || rc == ERR_BUSY;
    if (transient && rename_files(c, base, LAYOUT_TXNINDEX, LAYOUT_SWAP, LAYOUT_CLEANED, NULL) == 0)
        return rc;
    return plog__failed(log, ERR_IO, msg, "cannot commit a compacted segment");
}

// Takes the `count` old segments out of the log, into `old`. Under `lock`.
static void replace_segments(struct partition_log *log, struct segment *fresh, struct segment **old,
                             unsigned count)
{
    struct log_loaded *l = log->loaded;
    unsigned first = plog__segment_index(log, fresh->base);
    MUST(l->segments[first]->base == fresh->base);
    MUST(first + count < l->count);
    for (unsigned i = 0; i < count; i++) {
        old[i] = l->segments[first + i];
        log->size -= old[i]->size;
        fresh->created = old[i]->created;
    }
    l->segments[first] = fresh;
    memmove(l->segments + first + 1, l->segments + first + count,
            (l->count - first - count) * sizeof(struct segment *));
    l->count -= count - 1;
    log->size += fresh->size;
    for (unsigned i = 1; i < count; i++)
        plog__snapshot_forget(log, old[i]->base);
    plog__hints_clear(log);
    l->generation++;
    log->changed = true;
    plog__check_invariant(log);
}

static int replace_files(struct compaction *c, const struct plog_pending_deletion *old, struct errmsg *msg)
{
    int rc = 0;
    for (unsigned i = 0; i < old->count && rc == 0; i++) // the first producer snapshot is the new segment's
        rc = rename_files(c, old->bases[i], i ? LAYOUT_SNAPSHOT : LAYOUT_TXNINDEX, LAYOUT_PLAIN,
                          LAYOUT_DELETE, msg);
    if (rc == 0)
        rc = segment_sync_names(&c->at, msg);
    if (rc == 0)
        rc = rename_files(c, old->bases[0], LAYOUT_TXNINDEX, LAYOUT_SWAP, LAYOUT_PLAIN, msg);
    return rc ? rc : segment_sync_names(&c->at, msg);
}

// Once the old segments are unlinked, an older `checksums` file would make the new one look cut short.
static int record_segments(struct compaction *c, struct partition_log *log, struct errmsg *msg)
{
    mutex_lock(c->options.lock);
    if (plog__checksums_write(log, NULL))
        log->loaded->names_changed++; // the next flush tries again
    mutex_unlock(c->options.lock);
    int rc = plog__checksums_sync(&c->at, msg);
    return rc == ERR_BUSY ? 0 : rc; // no descriptor left: nothing is wrong with the disk
}

static int install(struct compaction *c, struct partition_log *log, struct plog_pending_deletion *replaced,
                   struct errmsg *msg)
{
    struct segment *fresh = c->output.segment;
    struct segment_pin pin = {c->output.files[LAYOUT_LOG], &c->output.aborted};
    unsigned count = c->source - c->output.first_source;
    struct segment **old = mem_calloc(count, sizeof(struct segment *));
    fresh->pin = &pin;
    mutex_lock(c->options.lock);
    replace_segments(log, fresh, old, count);
    plog__note_purge(log, c->output.purged_below);
    mutex_unlock(c->options.lock);

    *replaced =
        (struct plog_pending_deletion){.fs = c->at.fs, .dir_path = mem_strdup(c->at.dir), .count = count};
    replaced->end = c->sources[c->source - 1].end;
    replaced->is_sparse = true;
    replaced->bases = mem_calloc(count, sizeof *replaced->bases);
    bool had_damage = false;
    for (unsigned i = 0; i < count; i++) {
        had_damage |= old[i]->damaged_ranges_count > 0;
        replaced->bases[i] = old[i]->base;
        replaced->bytes += old[i]->size;
        segment_free(old[i], c->at.files);
    }
    mem_free(old);
    int rc = replace_files(c, replaced, msg);
    if (rc == 0)
        rc = record_segments(c, log, msg);
    if (rc) {
        plog_pending_deletion_fini(replaced);
        rc = plog__failed(log, ERR_IO, msg, "cannot swap in a compacted segment");
    }

    mutex_lock(c->options.lock);
    fresh->pin = NULL;
    segment_index_drop(fresh);
    if (rc == 0 && c->options.swapped)
        c->options.swapped(c->options.data, replaced);
    mutex_unlock(c->options.lock);
    struct plog_owner owner = {c->options.io_lock, c->options.lock, c->options.log};
    if (rc == 0 && had_damage) // an outdated file only makes each load read the segment
        (void)plog__damage_store_owned(&owner, NULL);
    release(&c->output);
    return rc;
}

int compaction__output_swap(struct compaction *c, struct plog_pending_deletion *replaced, struct errmsg *msg)
{
    int rc = write_rest(c, msg);
    if (rc)
        return rc;
    mutex_lock(c->options.io_lock);
    struct partition_log *log = compaction__log(c);
    rc = log ? commit(c, log, msg) : ERR_CANCELED;
    if (rc == 0)
        rc = install(c, log, replaced, msg);
    mutex_unlock(c->options.io_lock);
    return rc;
}
