// SPDX-License-Identifier: Apache-2.0
// Rebuilds producer state, snapshots and transaction indexes by replaying batches onto a snapshot.
//
// A snapshot that shows an open transaction is of no use once compaction may have removed the marker: the
// transaction would never end. Compaction removes a marker only after all batches of its transaction, so the
// snapshot is safe as long as the first of them exists. Otherwise the replay begins at an older one.
#include <stdio.h>
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_damaged_ranges.h"

struct replay {
    struct partition_log *log;
    struct producer_states *states; // the log's own, or a scratch copy
    log_offset from, upto;          // batches with base offsets in [from, upto) are still to be fed
    log_offset renew_from;          // segments from this base offset on get new transaction indexes
    bool renew_snapshots;           // and new snapshots at their ends
    bool needs_snapshot;            // a damaged snapshot ends the replay, and is not removed
    bool damage_changed;            // since they were stored
};

// ---- the snapshot to begin with ---------------------------------------------------------------------------
static bool batch_is_gone(struct partition_log *log, log_offset base_offset)
{
    unsigned i = plog__segment_index(log, base_offset);
    struct plog_found found;
    return base_offset < log->loaded->segments[i]->base ||
           (plog__find(log, i, base_offset, &found, NULL) == 0 && !found.damaged &&
            found.base != base_offset);
}

// Whether `states`, read from the snapshot at `at`, can be replayed onto. The oldest snapshot has no
// alternative, so it forgets the doubtful transactions; those that still have batches open again.
static bool survives_compaction(struct replay *r, log_offset at)
{
    struct partition_log *log = r->log;
    const struct log_loaded *l = log->loaded;
    if (l->count == 0 || !plog__may_be_compacted(log) ||
        (at >= plog__active(log)->base && at >= plog__load(&log->clean_offset)))
        return true;
    for (unsigned i = 0; i < producer_states_count(r->states); i++) {
        const struct producer_entry *e = producer_states_at(r->states, i);
        if (e->txn_first_offset < 0 || !batch_is_gone(log, e->txn_first_offset))
            continue;
        if (at > l->segments[0]->base)
            return false;
        producer_states_forget_transaction(r->states, e->producer_id);
    }
    return true;
}

static int recall_from_file(struct replay *r)
{
    char *data;
    size_t len;
    int rc = plog__read_file(r->log, PRODUCER_BATCHES_NAME, &data, &len, NULL);
    if (rc)
        return rc;
    rc = producer_batches_merge(r->states, slice_of(data, len)) ? 0 : ERR_CORRUPT;
    mem_free(data);
    return rc;
}

// The oldest of the newest closed segments that hold up to segment.bytes together. A quiet log rolls by time,
// so the last of them alone may lack a batch whose producer still waits for the answer.
static unsigned first_recent_segment(const struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    unsigned first = l->count - 2;
    uint64_t bytes = l->segments[first]->size;
    while (first > 0 && bytes + l->segments[first - 1]->size <= (uint64_t)log->config->segment_bytes)
        bytes += l->segments[--first]->size;
    return first;
}

// Feeds `seen` the batches of segment i below `at`. Damage ends the search in this segment.
static void scan_segment(struct partition_log *log, unsigned i, log_offset at, struct producer_states *seen)
{
    struct segment_reader reader;
    struct slice b;
    if (plog__reader_open_plain(&reader, log, i, false, NULL) != 0)
        return;
    reader.stop_at_damage = true;
    while (segment_reader_next(&reader, &b) == 0 && batch_base_offset(b.data) < at)
        plog__feed_producers(log, seen, b.data, b.len, NULL);
    segment_reader_fini(&reader);
}

// Takes from the recent segments the batches that precede those in the snapshot at `at`.
static void recall_from_segments(struct replay *r, log_offset at)
{
    const struct log_loaded *l = r->log->loaded;
    struct producer_states *seen = producer_states_new();
    for (unsigned i = first_recent_segment(r->log); i + 1 < l->count && l->segments[i]->base < at; i++)
        scan_segment(r->log, i, at, seen);
    for (unsigned k = 0; k < producer_states_count(seen); k++)
        producer_states_recall(r->states, producer_states_at(seen, k));
    producer_states_free(seen);
}

// A power cut may tear the file of recent batches, and a retry of one of them would then be refused. So
// without the file, the batches are read from the recent segments. That is not worth it for a directory that
// never had the file, such as one from Kafka. Such a directory has no file `checksums`, not even a torn one.
// False: the replay is to begin at the active segment's base.
static bool recall_batches(struct replay *r, log_offset at)
{
    const struct log_loaded *l = r->log->loaded;
    if (producer_states_count(r->states) == 0)
        return true;
    int rc = recall_from_file(r);
    bool never_had_file =
        rc == ERR_NOTFOUND && !l->checksums.found && l->checksums.written == CHECKSUM_UNKNOWN;
    if (rc == 0 || never_had_file || l->count == 0)
        return true;
    log_offset active_base = plog__active(r->log)->base;
    if (at > active_base)
        return active_base > 0 && !plog__has_snapshot(r->log, active_base);
    bool answers_retries = r->states == l->producers; // a scratch copy does not
    if (answers_retries && l->count > 1)
        recall_from_segments(r, at);
    return true;
}

// ERR_NOTFOUND: this snapshot cannot be used. One that is damaged is removed, unless the replay needs it.
static int load_snapshot(struct replay *r, log_offset at, struct errmsg *msg)
{
    char name[LAYOUT_PATH_BYTES], *data;
    size_t len;
    (void)snprintf(name, sizeof name, "%020lld%s", (long long)at, layout_suffix[LAYOUT_SNAPSHOT]);
    struct errmsg why;
    int rc = plog__read_file(r->log, name, &data, &len, &why);
    if (rc == 0) {
        rc = producer_states_decode(r->states, slice_of(data, len), &why);
        mem_free(data);
    }
    if (rc == ERR_CORRUPT || rc == ERR_NOTFOUND) {
        if (r->needs_snapshot)
            return err_set(msg, ERR_CORRUPT, "a producer snapshot is damaged");
        (void)plog__snapshot_remove(r->log, at);
        return ERR_NOTFOUND;
    }
    if (rc)
        return err_set(msg, rc, "%s", why.text);
    return survives_compaction(r, at) && recall_batches(r, at) ? 0 : ERR_NOTFOUND;
}

// Starts from the newest usable snapshot at or below `base`, or from nothing at the first segment.
static int begin(struct replay *r, log_offset base, struct errmsg *msg)
{
    struct log_loaded *l = r->log->loaded;
    r->from = l->count ? l->segments[0]->base : plog__load(&r->log->start);
    // What a snapshot below the first segment shows may have been decided in batches that are gone.
    for (unsigned i = l->snapshots_count; i > 0 && l->snapshots[i - 1] >= r->from; i--) {
        log_offset at = l->snapshots[i - 1];
        int rc = at <= base ? load_snapshot(r, at, msg) : ERR_NOTFOUND;
        if (rc == 0)
            r->from = at;
        if (rc != ERR_NOTFOUND)
            return rc;
    }
    producer_states_clear(r->states);
    return 0;
}

// ---- the batches ------------------------------------------------------------------------------------------
// The transactions that are open when the replay passes a damaged range may have ended in it. *next counts
// the segment's damaged ranges that are behind.
static void pass_damaged_ranges(struct replay *r, struct segment *s, unsigned *next, log_offset below)
{
    for (; *next < s->damaged_ranges_count && s->damaged_ranges[*next].from < below; ++*next) {
        struct damaged_range *damage = &s->damaged_ranges[*next];
        bool kept =
            r->renew_from > s->base || r->renew_snapshots ||
            !plog__has_snapshot(r->log, plog__segment_end(r->log, plog__segment_index(r->log, s->base)));
        if (damage->to > r->from && plog__damaged_range_passed(damage, r->states, kept)) {
            r->damage_changed = true;
            s->patch = NULL; // it has a copy of the damaged ranges
        }
    }
}

// ERR_CORRUPT: it has met damage that is not recorded yet.
static int feed_segment(struct replay *r, unsigned i, struct txn_index *aborted, struct errmsg *msg)
{
    struct partition_log *log = r->log;
    struct segment *s = log->loaded->segments[i];
    struct segment_reader reader;
    (void)plog__index(log, i, false, NULL);
    r->damage_changed |= log->loaded->damage_unstored && s->damaged_ranges_count > 0;
    int rc = plog__reader_open(&reader, log, i, msg);
    if (rc)
        return rc;
    reader.stop_at_damage = true;
    segment_reader_seek(&reader, r->from);
    struct slice b;
    unsigned damaged_ranges = 0;
    while (reader.next < r->upto && (rc = segment_reader_next(&reader, &b)) != ERR_NOTFOUND) {
        if (rc && reader.flaw == FLAW_KNOWN)
            continue;
        if (rc || batch_base_offset(b.data) >= r->upto)
            break;
        pass_damaged_ranges(r, s, &damaged_ranges, batch_base_offset(b.data));
        if (batch_base_offset(b.data) >= r->from)
            plog__feed_producers(log, r->states, b.data, b.len, aborted);
    }
    pass_damaged_ranges(r, s, &damaged_ranges, r->upto);
    char dir[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    rc = rc == ERR_CORRUPT && reader.flaw != FLAW_KNOWN ? segment_reader_error(&reader, dir, msg) : 0;
    segment_reader_fini(&reader);
    return rc;
}

// A closed segment may lie below the recovery point, so that no recovery reads it again. If a power cut tore
// both its new index and `checksums`, the rest of that index would pass for whole, and aborted records would
// be delivered. So this index is synced. That of the active segment lives in memory until the next flush.
static int keep_aborted(struct partition_log *log, unsigned i, struct txn_index *aborted, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    log->changed = true;
    if (i + 1 < l->count)
        return plog__store_aborted(log, l->segments[i], aborted, true, msg);
    txn_index_fini(&l->aborted);
    l->aborted = *aborted;
    l->aborted.dirty = true;
    *aborted = (struct txn_index){0};
    return 0;
}

// A load replays the log again from a patched range that is still stored. So from there on, a full disk need
// not stop a replay.
static int store_damage(struct replay *r, unsigned i, struct errmsg *msg)
{
    const struct damaged_range *patched = &r->log->loaded->patched;
    int rc = plog__damage_store(r->log, msg);
    r->damage_changed = rc != 0;
    return rc == ERR_NOSPACE && patched->to > 0 && patched->from < plog__segment_end(r->log, i) ? 0 : rc;
}

static int replay_segment(struct replay *r, unsigned i, struct errmsg *msg)
{
    struct partition_log *log = r->log;
    struct segment *s = log->loaded->segments[i];
    bool renew = s->base >= r->renew_from;
    struct txn_index aborted = {0};
    int rc = feed_segment(r, i, renew ? &aborted : NULL, msg);
    if (rc == 0 && r->damage_changed) // before any file that lacks their batches
        rc = store_damage(r, i, msg);
    if (rc == 0 && renew)
        rc = keep_aborted(log, i, &aborted, msg);
    txn_index_fini(&aborted);
    log_offset end = plog__segment_end(log, i);
    if (rc || i + 1 == log->loaded->count || end > r->upto)
        return rc;
    if ((renew && r->renew_snapshots) || !plog__has_snapshot(log, end)) {
        (void)plog__snapshot_write(log, r->states, end, NULL); // a later replay can do without it
        s->sides_unsynced = SIDES_ALL;
        if (log->loaded->producers_saved == end && end == plog__active(log)->base)
            (void)plog__write_recent_batches(log, r->states, NULL);
    }
    return 0;
}

// ERR_AGAIN: it has met damage that was not known, and has recorded it.
static int try_replay(struct replay *r, log_offset base, struct errmsg *msg)
{
    const struct log_loaded *l = r->log->loaded;
    int rc = begin(r, base, msg);
    for (unsigned i = plog__segment_index(r->log, r->from);
         rc == 0 && r->from < r->upto && i < l->count && l->segments[i]->base < r->upto; i++) {
        rc = replay_segment(r, i, msg);
        if (rc == ERR_CORRUPT && plog__damage_discover(r->log, i, NULL)) {
            r->damage_changed = true;
            return ERR_AGAIN;
        }
    }
    return rc;
}

static int replay(struct replay *r, log_offset base, struct errmsg *msg)
{
    int rc = ERR_AGAIN;
    for (unsigned left = r->log->loaded->count + 1; rc == ERR_AGAIN && left > 0; left--)
        rc = try_replay(r, base, msg);
    return rc == ERR_AGAIN ? ERR_CORRUPT : rc;
}

int plog__producers_rebuild(struct partition_log *log, log_offset base, log_offset upto, struct errmsg *msg)
{
    if (log->no_producers)
        return 0;
    struct replay r = {.log = log, .states = plog__producers(log), .upto = upto, .renew_from = INT64_MAX};
    return replay(&r, base, msg);
}

bool plog__producers_load(struct partition_log *log, log_offset offset)
{
    struct replay r = {.log = log, .states = plog__producers(log)};
    return load_snapshot(&r, offset, NULL) == 0;
}

int plog__producers_at(struct partition_log *log, log_offset offset, struct producer_states *out,
                       struct errmsg *msg)
{
    struct replay r = {.log = log, .states = out, .upto = offset, .renew_from = INT64_MAX};
    return replay(&r, offset, msg);
}

int plog__producers_from_snapshot(struct partition_log *log, log_offset offset, struct producer_states *out,
                                  struct errmsg *msg)
{
    struct replay r = {
        .log = log, .states = out, .upto = offset, .renew_from = INT64_MAX, .needs_snapshot = true};
    return replay(&r, offset, msg);
}

int plog__pass_damaged_ranges(struct partition_log *log, unsigned i, log_offset below, struct errmsg *msg)
{
    struct replay r = {.log = log,
                       .states = producer_states_new(),
                       .upto = below,
                       .renew_from = INT64_MAX,
                       .needs_snapshot = true};
    int rc = replay(&r, log->loaded->segments[i]->base, msg);
    producer_states_free(r.states);
    return rc;
}

int plog__rebuild_aborted(struct partition_log *log, unsigned i, struct errmsg *msg)
{
    const struct log_loaded *l = log->loaded;
    struct replay r = {.log = log,
                       .states = producer_states_new(),
                       .upto = i + 1 < l->count ? l->segments[i + 1]->base : INT64_MAX,
                       .renew_from = l->segments[i]->base};
    int rc = replay(&r, r.renew_from, msg);
    producer_states_free(r.states);
    return rc;
}

int plog__rebuild_transactions(struct partition_log *log, unsigned first, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    if (log->no_producers)
        return 0;
    struct replay r = {.log = log,
                       .states = producer_states_new(),
                       .upto = INT64_MAX,
                       .renew_from = l->segments[first]->base,
                       .renew_snapshots = true};
    for (unsigned i = 0; i < l->count; i++)
        l->segments[i]->aborted_lost = false;
    int rc = plog__snapshots_remove_above(log, plog__active(log)->base, msg);
    if (rc == 0)
        rc = replay(&r, r.renew_from, msg);
    if (rc == 0)
        producer_states_replace(plog__producers(log), r.states);
    else
        producer_states_free(r.states);
    return rc;
}

void plog__distrust_aborted(struct partition_log *log, unsigned first, unsigned end)
{
    for (unsigned i = first; i < end; i++) {
        log->loaded->segments[i]->has_aborted = true;
        segment_set_checksum(log->loaded->segments[i], LAYOUT_TXNINDEX, CHECKSUM_DISTRUSTED);
    }
}

int plog__rebuild_or_postpone(struct partition_log *log, unsigned first, bool *postponed, struct errmsg *msg)
{
    const struct log_loaded *l = log->loaded;
    int rc = plog__rebuild_transactions(log, first, msg);
    *postponed = rc == ERR_NOSPACE;
    if (!*postponed)
        return rc;
    plog__distrust_aborted(log, first, l->count - 1);
    plog__snapshots_distrust_above(log, l->segments[first]->base);
    return plog__rebuild_transactions(log, l->count - 1, msg); // the active segment's index is in memory
}
