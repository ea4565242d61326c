// SPDX-License-Identifier: Apache-2.0
// Producer state of a log: fed by its batches and saved in .snapshot files.
#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_impl.h"
#include "storage/small_file.h"

struct producer_states *plog__producers(struct partition_log *log)
{
    struct log_loaded *l = log->loaded;
    if (!l->producers) {
        l->producers = producer_states_new();
        producer_states_set_budget(l->producers, log->dir->producers_budget);
    }
    return l->producers;
}

struct producer_states *plog_producers(struct partition_log *log)
{
    struct errmsg msg;
    return plog__need(log, &msg) ? NULL : plog__producers(log);
}

// A log that gets no appends stores no new silences. If they were counted from each load, its producers would
// never expire on a broker that restarts often. So they begin no later than the last append, which after a
// load is the time of the active segment's file.
static void note_silences(struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    time_ms last_append = l->appended_at > 0 ? l->appended_at : plog_active_created(log);
    for (unsigned i = 0; last_append > 0 && i < producer_states_count(l->producers); i++) {
        const struct producer_entry *e = producer_states_at(l->producers, i);
        if (e->silent_since == PRODUCER_ACTIVE)
            producer_states_note_silence(l->producers, e->producer_id, last_append);
    }
}

unsigned plog_expire_producers(struct partition_log *log, time_ms now)
{
    if (!log->loaded || !log->loaded->producers)
        return 0;
    note_silences(log);
    return producer_states_expire(log->loaded->producers, now, log->config->producer_expiration_ms);
}

// ---- from batches -----------------------------------------------------------------------------------------
// A transaction
// marker: the only record of a control batch, key = version, type (0 abort, 1 commit); value = version,
// coordinator epoch. False: another control record, or none that can be read.
bool plog__marker(const uint8_t *batch, size_t size, bool *commit, int32_t *coordinator_epoch)
{
    const uint8_t *p = batch + BATCH_HEADER_BYTES, *end = batch + size;
    int32_t length, offset_delta, key_len, value_len;
    int64_t time_delta;
    size_t n = varint_read(p, (size_t)(end - p), &length);
    if (n == 0 || length < 1 || length > end - p - (ptrdiff_t)n)
        return false;
    p += n + 1; // attributes
    if ((n = varlong_read(p, (size_t)(end - p), &time_delta)) == 0)
        return false;
    p += n;
    if ((n = varint_read(p, (size_t)(end - p), &offset_delta)) == 0)
        return false;
    p += n;
    if ((n = varint_read(p, (size_t)(end - p), &key_len)) == 0 || key_len < 4 ||
        key_len > end - p - (ptrdiff_t)n)
        return false;
    p += n;
    uint16_t type = bytes_load_be16(p + 2);
    p += key_len;
    if (type > 1)
        return false;
    *commit = type == 1;
    *coordinator_epoch = -1;
    if ((n = varint_read(p, (size_t)(end - p), &value_len)) > 0 && value_len >= 6 &&
        value_len <= end - p - (ptrdiff_t)n)
        *coordinator_epoch = (int32_t)bytes_load_be32(p + n + 2);
    return true;
}

void plog__note_producer(struct partition_log *log, const uint8_t *batch, size_t size,
                         struct txn_index *aborted)
{
    if (!log->no_producers && batch_has_producer(batch))
        plog__feed_producers(log, plog__producers(log), batch, size, aborted);
}

static void feed(struct producer_states *p, const uint8_t *batch, size_t size, log_offset high_watermark,
                 struct txn_index *aborted)
{
    if (!batch_has_producer(batch))
        return;
    struct producer_batch b = producer_batch_of(batch);
    if (!b.control) {
        producer_states_append(p, &b);
        return;
    }
    // Compaction empties a marker when its transaction was aborted or all its records are superseded. Where
    // another replica did that, the records may still be here, and hiding them is right in both cases.
    const struct producer_entry *known = producer_states_find(p, b.producer_id);
    bool commit = false;
    int32_t coordinator_epoch = known ? known->coordinator_epoch : -1;
    if (batch_count(batch) != 0 && !plog__marker(batch, size, &commit, &coordinator_epoch))
        return;
    producer_states_prune(p, high_watermark);
    log_offset first, stable = producer_states_stable_after(p, b.producer_id, b.last_offset);
    if (producer_states_marker(p, &b, commit, coordinator_epoch, &first) && !commit && aborted)
        txn_index_add(aborted, &(struct txn_index_entry){b.producer_id, first, b.last_offset, stable});
}

void plog__feed_producers(struct partition_log *log, struct producer_states *p, const uint8_t *batch,
                          size_t size, struct txn_index *aborted)
{
    feed(p, batch, size, plog__load(&log->watermark), aborted);
}

void plog_replay_committed(struct producer_states *states, struct slice batch)
{
    feed(states, batch.data, batch.len, batch_base_offset(batch.data), NULL);
}

// ---- snapshots --------------------------------------------------------------------------------------------
static unsigned snapshots_below(const struct log_loaded *l, log_offset offset)
{
    unsigned count = l->snapshots_count;
    while (count && l->snapshots[count - 1] >= offset)
        count--;
    return count;
}

bool plog__has_snapshot(const struct partition_log *log, log_offset offset)
{
    unsigned at = snapshots_below(log->loaded, offset);
    return at < log->loaded->snapshots_count && log->loaded->snapshots[at] == offset;
}

void plog__snapshots_note(struct partition_log *log, log_offset offset)
{
    struct log_loaded *l = log->loaded;
    if (plog__has_snapshot(log, offset))
        return;
    if (l->snapshots_count == l->snapshots_cap) {
        l->snapshots_cap = l->snapshots_cap ? l->snapshots_cap * 2 : 2;
        l->snapshots = mem_realloc(l->snapshots, l->snapshots_cap * sizeof(*l->snapshots));
    }
    unsigned at = snapshots_below(l, offset);
    memmove(l->snapshots + at + 1, l->snapshots + at, (l->snapshots_count - at) * sizeof *l->snapshots);
    l->snapshots[at] = offset;
    l->producers_saved = l->snapshots[l->snapshots_count++];
}

// A new one was written in its place.
static void forget_stale(struct log_loaded *l, log_offset offset)
{
    unsigned stay = 0;
    for (unsigned i = 0; i < l->stale_count; i++)
        if (l->stale[i] != offset)
            l->stale[stay++] = l->stale[i];
    l->stale_count = stay;
}

// Their files go with the next flush.
static void add_stale(struct log_loaded *l, const log_offset *offsets, unsigned count)
{
    l->stale = mem_realloc(l->stale, (l->stale_count + count) * sizeof(*l->stale));
    memcpy(l->stale + l->stale_count, offsets, count * sizeof(*l->stale));
    l->stale_count += count;
}

void plog__snapshot_tried(struct partition_log *log, log_offset end, bool written)
{
    struct log_loaded *l = log->loaded;
    forget_stale(l, end);
    if (written) {
        plog__snapshots_note(log, end);
        l->names_changed++;
    } else {
        plog__snapshot_forget(log, end);
        add_stale(l, &end, 1); // a part of it may be there
    }
}

// A power cut may tear the new file, so a good one is not replaced without need, as each recovery would.
static bool is_stored(const struct partition_log *log, const char *name, struct slice bytes)
{
    char *data;
    size_t len;
    if (plog__read_file(log, name, &data, &len, NULL) != 0)
        return false;
    bool is_same = slice_equal(slice_of(data, len), bytes);
    mem_free(data);
    return is_same;
}

static bool is_stale(const struct log_loaded *l, log_offset offset)
{
    for (unsigned i = 0; i < l->stale_count; i++)
        if (l->stale[i] == offset)
            return true;
    return false;
}

int plog__snapshot_write(struct partition_log *log, const struct producer_states *states, log_offset end,
                         struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    if (!layout_path(path, dir, end, LAYOUT_SNAPSHOT, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
    uint8_t *bytes;
    size_t len;
    producer_states_encode(states, &bytes, &len);
    int rc = 0;
    if (log->dir->had_failed_sync || !is_stale(log->loaded, end) ||
        !is_stored(log, strrchr(path, '/') + 1, slice_of(bytes, len))) {
        plog__snapshots_drop_stale(log);
        rc = small_file_write(log_dir_fs(log->dir), path, slice_of(bytes, len),
                              msg); // its checksum tells a torn one
    }
    mem_free(bytes);
    plog__snapshot_tried(log, end, rc == 0);
    return rc;
}

// A full disk may refuse this file and still take the snapshot. A load would trust the former file, know only
// the last batch of a producer, and refuse the retry of an earlier one as out of order. So the former file is
// emptied, which needs no room and makes a load read the recent segments. The same full disk may cost the
// file `checksums`, and a log without both would pass for one of Kafka, whose segments are not read.
int plog__drop_recent_batches(const struct partition_log *log, struct errmsg *msg)
{
    return plog__empty_file(log, PRODUCER_BATCHES_NAME, NULL) == 0
               ? 0
               : plog__remove_file(log, PRODUCER_BATCHES_NAME, msg);
}

int plog__write_recent_batches(struct partition_log *log, const struct producer_states *states,
                               struct errmsg *msg)
{
    if (producer_states_count(states) == 0)
        return 0;
    uint8_t *bytes;
    size_t len;
    producer_batches_encode(states, &bytes, &len);
    struct slice batches = slice_of(bytes, len);
    int rc = is_stored(log, PRODUCER_BATCHES_NAME, batches)
                 ? 0
                 : plog__save_file(log, SMALL_BATCHES, batches, msg);
    mem_free(bytes);
    return rc == ERR_NOSPACE ? plog__drop_recent_batches(log, msg) : rc;
}

// The state at the log's end knows all of them, since a producer has at most PRODUCER_BATCHES in flight.
struct slice plog__recent_batches_for(struct partition_log *log, struct producer_states *earlier)
{
    const struct producer_states *latest = log->loaded->producers;
    for (unsigned i = 0; latest && i < producer_states_count(latest); i++)
        producer_states_recall(earlier, producer_states_at(latest, i));
    bool has_any = false;
    for (unsigned i = 0; i < producer_states_count(earlier); i++)
        has_any |= producer_states_at(earlier, i)->batches_count > 1;
    uint8_t *bytes = NULL;
    size_t len = 0;
    if (has_any)
        producer_batches_encode(earlier, &bytes, &len);
    return slice_of(bytes, len);
}

int plog__snapshot_take(struct partition_log *log, log_offset end, struct errmsg *msg)
{
    if (log->no_producers || end == 0)
        return 0;
    int rc = plog__write_recent_batches(log, plog__producers(log), msg);
    return rc || log->loaded->producers_saved == end
               ? rc
               : plog__snapshot_write(log, plog__producers(log), end, msg);
}

void plog__snapshot_forget(struct partition_log *log, log_offset offset)
{
    struct log_loaded *l = log->loaded;
    unsigned stay = 0;
    for (unsigned i = 0; i < l->snapshots_count; i++)
        if (l->snapshots[i] != offset)
            l->snapshots[stay++] = l->snapshots[i];
    l->snapshots_count = stay;
}

int plog__snapshot_remove(struct partition_log *log, log_offset offset)
{
    struct log_loaded *l = log->loaded;
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    int rc = 0;
    plog__dir(log, dir);
    for (unsigned i = 0; i < l->snapshots_count; i++) {
        if (l->snapshots[i] != offset)
            continue;
        if (layout_path(path, dir, offset, LAYOUT_SNAPSHOT, LAYOUT_PLAIN))
            rc = log_dir_fs(log->dir)->ops->unlink(log_dir_fs(log->dir), path);
        if (rc && rc != ERR_NOTFOUND) // a later start would take it for the state of other batches
            add_stale(l, &offset, 1);
        memmove(l->snapshots + i, l->snapshots + i + 1, (l->snapshots_count - i - 1) * sizeof(*l->snapshots));
        l->snapshots_count--;
        l->names_changed++;
        break;
    }
    l->producers_saved = l->snapshots_count ? l->snapshots[l->snapshots_count - 1] : -1;
    return rc == ERR_NOTFOUND ? 0 : rc;
}

int plog__snapshots_remove_above(struct partition_log *log, log_offset offset, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    int first = 0;
    while (l->snapshots_count && l->snapshots[l->snapshots_count - 1] > offset) {
        int rc = plog__snapshot_remove(log, l->snapshots[l->snapshots_count - 1]);
        first = first ? first : rc;
    }
    return first ? err_set(msg, first, "cannot remove producer snapshots above offset %lld of %s-%d: %s",
                           (long long)offset, log->topic, (int)log->partition, err_text(first))
                 : 0;
}

void plog__snapshots_distrust_above(struct partition_log *log, log_offset offset)
{
    struct log_loaded *l = log->loaded;
    unsigned keep = l->snapshots_count;
    while (keep && l->snapshots[keep - 1] > offset)
        keep--;
    unsigned more = l->snapshots_count - keep;
    if (more == 0)
        return;
    add_stale(l, l->snapshots + keep, more);
    l->snapshots_count = keep;
    l->producers_saved = keep ? l->snapshots[keep - 1] : -1;
}

void plog__snapshots_drop_stale(struct partition_log *log)
{
    struct log_loaded *l = log->loaded;
    struct vfs *fs = log_dir_fs(log->dir);
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    if (l->stale_count == 0)
        return;
    plog__dir(log, dir);
    unsigned stay = 0; // those that cannot be removed now are tried again
    for (unsigned i = 0; i < l->stale_count; i++) {
        int rc = layout_path(path, dir, l->stale[i], LAYOUT_SNAPSHOT, LAYOUT_PLAIN)
                     ? fs->ops->unlink(fs, path)
                     : 0;
        if (rc && rc != ERR_NOTFOUND)
            l->stale[stay++] = l->stale[i];
    }
    l->names_changed++;
    l->stale_count = stay;
    if (stay)
        return;
    mem_free(l->stale);
    l->stale = NULL;
}
