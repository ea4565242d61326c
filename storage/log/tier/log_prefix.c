// SPDX-License-Identifier: Apache-2.0
// Keeps a tiered log's remote prefix, and restarts a log behind one.
#include "storage/log/tier/log_prefix.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "storage/format/remote_prefix.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/dir/shm_checkpoint.h"

#define BATCH_OFFSETS_MAX (1 << 24) // more records than producers put into one batch

// In memory, epochs.dirty says that any part of the prefix differs from the file.
static struct remote_prefix *prefix_of(struct partition_log *log)
{
    if (!log->prefix)
        log->prefix = mem_zalloc(sizeof *log->prefix);
    return log->prefix;
}

void plog__prefix_free(struct partition_log *log)
{
    if (log->prefix)
        epoch_cache_fini(&log->prefix->epochs);
    mem_free(log->prefix);
    log->prefix = NULL;
}

int plog_prefix_open(struct partition_log *log, struct errmsg *msg)
{
    char *text;
    size_t len;
    plog__prefix_free(log);
    int rc = log->on_disk ? plog__read_file(log, REMOTE_PREFIX_NAME, &text, &len, msg) : ERR_NOTFOUND;
    if (rc)
        return rc == ERR_NOTFOUND ? 0 : rc;
    if (!remote_prefix_parse(slice_of(text, len), prefix_of(log))) {
        plog__prefix_free(log);
        rc = err_set(msg, ERR_CORRUPT, "%s is damaged", REMOTE_PREFIX_NAME);
    }
    mem_free(text);
    return rc;
}

log_offset plog_prefix_start(const struct partition_log *log)
{
    return log->prefix ? log->prefix->start : -1;
}

// The prefix is written before the segments go, so after a crash it may end above the local start.
bool plog_has_prefix(const struct partition_log *log)
{
    log_offset local_start = plog_start_offset(log);
    return log->prefix && log->prefix->start < local_start && local_start <= log->prefix->end;
}

struct epoch_cache plog__prefix_epochs(const struct partition_log *log)
{
    struct epoch_cache view = {0};
    if (plog_has_prefix(log))
        view = log->prefix->epochs;
    epoch_cache_truncate_end(&view, plog_start_offset(log));
    return view;
}

static void add_epochs(struct epoch_cache *to, const struct epoch_cache *from, log_offset below)
{
    for (unsigned i = 0; i < from->count && from->list[i].start < below; i++)
        (void)epoch_cache_assign(to, from->list[i].epoch, from->list[i].start);
}

void plog_epoch_history(const struct partition_log *log, log_offset end, struct epoch_cache *out)
{
    struct epoch_cache older = plog__prefix_epochs(log);
    epoch_cache_init(out);
    add_epochs(out, &older, end);
    add_epochs(out, &log->loaded->epochs, end);
}

// Takes over `epochs`.
static void set_prefix(struct partition_log *log, log_offset start, log_offset end, struct epoch_cache epochs)
{
    struct remote_prefix *prefix = prefix_of(log);
    epoch_cache_fini(&prefix->epochs);
    epoch_cache_truncate_start(&epochs, start);
    epoch_cache_truncate_end(&epochs, end);
    *prefix = (struct remote_prefix){.start = start, .end = end, .epochs = epochs};
    prefix->epochs.dirty = true;
}

void plog__prefix_copy(struct partition_log *to, const struct partition_log *from)
{
    struct epoch_cache epochs = {0};
    if (!from->prefix)
        return;
    add_epochs(&epochs, &from->prefix->epochs, INT64_MAX);
    set_prefix(to, from->prefix->start, from->prefix->end, epochs);
}

// No lock. Retention writes the file in order to make room, so it may use the reserve.
static int replace_to_make_room(const struct partition_log *log, const char *name, struct slice bytes,
                                struct errmsg *msg)
{
    int rc = plog__replace_file(log, name, bytes, true, msg);
    if (rc == ERR_NOSPACE && log_dir__give_reserve(log->dir))
        rc = plog__replace_file(log, name, bytes, true, msg);
    return rc;
}

int plog__prefix_write(struct partition_log *log, struct mutex *lock, struct errmsg *msg)
{
    int rc = plog__need_online(log, msg);
    if (rc || !log->prefix || !log->prefix->epochs.dirty || !log->on_disk)
        return rc;
    if (lock && (rc = log_journal__flush(log, lock, msg)) != 0) // the file has the log start
        return rc;
    struct strbuf text;
    remote_prefix_format(log->prefix, &text);
    log->prefix->epochs.dirty = false;
    if (lock)
        mutex_unlock(lock);
    rc = replace_to_make_room(log, REMOTE_PREFIX_NAME, strbuf_slice(&text), msg);
    if (lock)
        mutex_lock(lock);
    strbuf_fini(&text);
    log->prefix->epochs.dirty |= rc != 0;
    return rc ? plog__failed(log, rc, msg, "cannot save the remote prefix") : 0;
}

int plog_prefix_save_start(struct partition_log *log, log_offset log_start, struct mutex *lock,
                           struct errmsg *msg)
{
    if (log_start > 0 && log_start > plog_prefix_start(log)) {
        struct remote_prefix *prefix = prefix_of(log);
        prefix->start = log_start;
        epoch_cache_truncate_start(&prefix->epochs, log_start);
        prefix->epochs.dirty = true;
    }
    return plog__prefix_write(log, lock, msg);
}

void plog_hold_start(struct partition_log *log)
{
    if (plog_start_offset(log) < plog__load(&log->start_ceiling))
        plog__store(&log->start_ceiling, plog_start_offset(log));
}

void plog_release_start(struct partition_log *log)
{
    if (atomic_exchange(&log->start_ceiling, INT64_MAX) != INT64_MAX)
        log_dir__touch(log->dir, false);
}

// A history that was rebuilt around a damaged range lacks the epochs that begin in it, until a patch corrects
// that.
static bool has_damage_below(const struct partition_log *log, log_offset offset)
{
    const struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < l->count && l->segments[i]->base < offset; i++)
        if (plog__damaged_range_from(l->segments[i], plog_start_offset(log)) != NULL)
            return true;
    return false;
}

int plog_prefix_prepare(struct partition_log *log, log_offset log_start, log_offset offset,
                        struct mutex *lock, struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    if (rc || offset <= plog_start_offset(log))
        return rc;
    struct epoch_cache epochs = {0};
    if (!has_damage_below(log, offset))
        plog_epoch_history(log, offset, &epochs);
    set_prefix(log, log_start, offset, epochs);
    rc = lock ? plog__prefix_write(log, lock, msg) : 0;
    // A full disk must not keep the segments. The old file ends too early then, and counts as none.
    return rc == ERR_NOSPACE ? 0 : rc;
}

int plog_prefix_extend(struct partition_log *log, log_offset log_start, log_offset offset, struct mutex *lock,
                       struct errmsg *msg)
{
    int rc = plog_prefix_prepare(log, log_start, offset, lock, msg);
    return rc || offset <= plog_start_offset(log) ? rc : plog_advance_start(log, offset, msg);
}

// Without its snapshot, a replay would go on from nothing. That state would be worse than the one which the
// log has.
int plog_prefix_producers_at(struct partition_log *log, log_offset offset, struct producer_states *out,
                             struct errmsg *msg)
{
    int rc = plog__need(log, msg);
    return rc ? rc : plog__producers_from_snapshot(log, offset, out, msg);
}

// The segments may go even if the disk refuses this file, so the former snapshot must outlast a failure.
static int replace_snapshot(struct partition_log *log, log_offset offset,
                            const struct producer_states *states, struct errmsg *msg)
{
    char name[LAYOUT_PATH_BYTES];
    (void)snprintf(name, sizeof name, "%020lld%s", (long long)offset, layout_suffix[LAYOUT_SNAPSHOT]);
    uint8_t *bytes;
    size_t len;
    producer_states_encode(states, &bytes, &len);
    int rc = replace_to_make_room(log, name, slice_of(bytes, len), msg);
    mem_free(bytes);
    if (rc)
        return rc;
    plog__snapshot_tried(log, offset, true);
    return plog__write_recent_batches(log, states, msg);
}

// The damaged range stays until all this is synced, so after a crash the caller repeats it.
int plog_prefix_adopt_producers(struct partition_log *log, log_offset offset,
                                const struct producer_states *states, struct errmsg *msg)
{
    unsigned first = plog__segment_index(log, offset);
    MUST(first > 0 && log->loaded->segments[first]->base == offset);
    bool postponed;
    int rc = replace_snapshot(log, offset, states, msg);
    if (rc == 0)
        rc = plog__rebuild_or_postpone(log, first, &postponed, msg);
    if (rc == 0)
        rc = plog__checksums_write(log, msg);
    return rc ? plog__failed(log, rc, msg, "cannot rebuild the producer state") : plog_flush_all(log, msg);
}

// Puts an empty segment, which is one damaged range, in front of the log. DeleteRecords may have left
// `offset` inside a batch, so the segment begins lower. The range is stored first, or a load would not know
// of it.
static int add_front(struct partition_log *log, log_offset offset, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct vfs_file *file;
    struct segment_place at = plog__place(log);
    struct segment *s = segment_new(offset > BATCH_OFFSETS_MAX ? offset - BATCH_OFFSETS_MAX : 0);
    s->created = s->written = l->segments[0]->created;
    (void)plog__damaged_range_add(
        log, s, (struct damaged_range){.from = s->base, .to = l->segments[0]->base, .undecided = -1});
    plog__segment_insert(log, 0, s);
    int rc = plog__damage_store(log, msg);
    if (rc == 0)
        rc = segment_open(s, &at, VFS_CREATE | VFS_TRUNCATE, &file, msg);
    if (rc) {
        memmove(l->segments, l->segments + 1, --l->count * sizeof(struct segment *));
        segment_free(s, at.files);
        return rc;
    }
    vfs_file_unref(file);
    plog__store(&log->first_base, -1);
    shm_checkpoint__list_crc(log, LIST_CRC_UNKNOWN); // it names the first segment
    l->generation++;
    l->names_changed++;
    return 0;
}

int plog_prefix_reclaim(struct partition_log *log, log_offset offset, struct errmsg *msg)
{
    int rc = plog_materialize(log, 0, msg);
    if (rc || offset >= plog_start_offset(log))
        return rc;
    struct log_loaded *l = log->loaded;
    if (offset < l->segments[0]->base)
        rc = add_front(log, offset, msg);
    if (rc)
        return plog__failed(log, rc, msg, "cannot lower the local start");
    struct epoch_cache epochs;
    plog_epoch_history(log, INT64_MAX, &epochs);
    epoch_cache_truncate_start(&epochs, offset);
    epoch_cache_fini(&l->epochs);
    l->epochs = epochs;
    l->epochs.dirty = true;
    l->compaction_canceled = true;
    plog__store(&log->start, offset);
    plog__damage_changed(log);
    log->changed = true;
    log_dir__touch(log->dir, false);
    plog__check_invariant(log);
    return 0;
}

int plog_prefix_settle(struct partition_log *log, log_offset offset, struct mutex *lock, struct errmsg *msg)
{
    struct segment_place at = plog__place(log);
    mutex_unlock(lock);
    int rc = segment_sync_names(&at, msg);
    if (rc == 0)
        rc = log_dir_checkpoint_now(log->dir, msg);
    mutex_lock(lock);
    if (rc)
        return plog__failed(log, rc, msg, "cannot save the local start");
    struct remote_prefix *prefix = prefix_of(log);
    prefix->end = offset > prefix->start ? offset : 0;
    epoch_cache_truncate_end(&prefix->epochs, prefix->end);
    prefix->epochs.dirty = true;
    return plog__prefix_write(log, lock, msg);
}

int plog_prefix_adopt(struct partition_log *log, const struct plog_anchor *anchor, struct mutex *lock,
                      struct errmsg *msg)
{
    struct epoch_cache epochs = {0};
    add_epochs(&epochs, &anchor->epochs, anchor->offset);
    set_prefix(log, anchor->log_start, plog_start_offset(log), epochs);
    return plog__prefix_write(log, lock, msg);
}

int plog__prefix_cut(struct partition_log *log, log_offset offset, struct errmsg *msg)
{
    if (!log->prefix || (log->prefix->end == 0 && log->prefix->start <= offset))
        return 0;
    set_prefix(log, log->prefix->start < offset ? log->prefix->start : offset, 0, (struct epoch_cache){0});
    int rc = plog__prefix_write(log, NULL, msg);
    // Emptying the log frees a full disk, and syncs the directory.
    return rc == ERR_NOSPACE ? plog__remove_file(log, REMOTE_PREFIX_NAME, msg) : rc;
}

// No batch of the log can stand in for this snapshot, so it is synced at once. The snapshot has only the last
// batch of each producer. Without the batches before it, the replica as leader would refuse their retry as
// out of order.
static int restore_producers(struct partition_log *log, const struct plog_anchor *anchor, struct errmsg *msg)
{
    if (anchor->producers.len == 0)
        return 0;
    char name[LAYOUT_PATH_BYTES];
    (void)snprintf(name, sizeof name, "%020lld%s", (long long)anchor->offset, layout_suffix[LAYOUT_SNAPSHOT]);
    int rc = producer_states_decode(plog__producers(log), anchor->producers, msg);
    if (rc)
        return rc;
    if (producer_batches_merge(plog__producers(log), anchor->recent_batches))
        rc = plog__write_recent_batches(log, plog__producers(log), msg);
    if (rc)
        return plog__failed(log, rc, msg, "cannot save the producers' recent batches");
    rc = plog__replace_file(log, name, anchor->producers, true, msg);
    plog__snapshot_tried(log, anchor->offset, rc == 0);
    return rc ? plog__failed(log, rc, msg, "cannot save the producer snapshot") : 0;
}

int plog_restart(struct partition_log *log, const struct plog_anchor *anchor, time_ms now, struct errmsg *msg)
{
    int rc = plog_truncate_fully(log, anchor->offset, msg);
    if (rc || !log->on_disk)
        return rc;
    plog__active(log)->created = now;
    rc = restore_producers(log, anchor, msg);
    if (rc == 0) // without partition.metadata a restart would set the log aside
        rc = plog_flush_all(log, msg);
    if (rc == 0)
        rc = plog_prefix_adopt(log, anchor, NULL, msg);
    if (rc && log->prefix)
        set_prefix(log, log->prefix->start, 0, (struct epoch_cache){0});
    return rc;
}

int plog_restart_like(struct partition_log *log, struct partition_log *source, time_ms now,
                      struct mutex *lock, struct errmsg *msg)
{
    struct epoch_cache older = plog__prefix_epochs(source);
    struct plog_anchor anchor = {.log_start = source->prefix->start, .offset = plog_start_offset(source)};
    struct producer_states *producers = producer_states_new();
    int rc = plog__producers_at(source, anchor.offset, producers, msg);
    if (rc == 0) {
        uint8_t *snapshot;
        size_t len;
        producer_states_encode(producers, &snapshot, &len);
        anchor.producers = slice_of(snapshot, len);
        anchor.recent_batches = plog__recent_batches_for(source, producers);
        add_epochs(&anchor.epochs, &older, anchor.offset);
        if (lock)
            mutex_unlock(lock);
        rc = plog_restart(log, &anchor, now, msg);
        if (lock)
            mutex_lock(lock);
        epoch_cache_fini(&anchor.epochs);
        mem_free(snapshot);
        mem_free((void *)(uintptr_t)anchor.recent_batches.data);
    }
    producer_states_free(producers);
    return rc;
}
