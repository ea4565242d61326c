// SPDX-License-Identifier: Apache-2.0
// Reads, rebuilds and writes the leader-epoch-checkpoint of a log.
//
// Epochs fall where a leader with a lower epoch has continued a log, as after a restore. Such a log records
// the offset of its last fall, the epoch limit, in LOG_EPOCH_LIMIT_NAME. Epochs below that offset prove
// nothing.
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "storage/log/log_damaged_ranges.h"

// ---- the epoch limit --------------------------------------------------------------------------------------
static void apply_limit(struct log_loaded *l, log_offset limit)
{
    l->epoch_limit = limit;
    for (unsigned i = 0; i < l->count; i++)
        l->segments[i]->epoch_limit = limit;
}

int plog__epoch_limit_set(struct partition_log *log, log_offset limit, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    if (limit == l->epoch_limit)
        return 0;
    log_offset before = l->epoch_limit;
    apply_limit(l, limit);
    int rc = limit > 0 ? plog__write_limit(log, LOG_EPOCH_LIMIT_NAME, limit, true, msg)
                       : plog__remove_file(log, LOG_EPOCH_LIMIT_NAME, msg);
    l->names_changed++;
    l->compaction_canceled = true;
    return rc == ERR_NOSPACE && limit < before ? 0 : rc; // a limit that is too high only checks less
}

int plog__epoch_limit_load(struct partition_log *log, struct errmsg *msg)
{
    log_offset limit = 0;
    int rc = plog__read_limit(log, LOG_EPOCH_LIMIT_NAME, &limit, msg);
    apply_limit(log->loaded, limit);
    return rc;
}

log_offset plog_epoch_limit(const struct partition_log *log)
{
    return log->loaded ? log->loaded->epoch_limit : 0;
}

void plog_inherit_epoch_limit(struct partition_log *log, log_offset limit)
{
    if (log->loaded)
        log->loaded->epoch_limit_told = limit;
}

// A limit above the end holds only while the batches come from a log that has it.
int plog__epochs_before_append(struct partition_log *log, const struct slice *batches, unsigned count,
                               struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    log_offset before = l->epoch_limit, end = plog_end_offset(log), told = l->epoch_limit_told;
    log_offset limit = before < end ? before : end;
    if (told > end)
        limit = told;
    leader_epoch last = epoch_cache_at(&l->epochs, end - 1);
    for (unsigned i = 0; i < count && !log->no_producers; i++) {
        leader_epoch epoch = batch_leader_epoch(batches[i].data);
        if (epoch >= 0 && epoch < last && batch_base_offset(batches[i].data) > limit)
            limit = batch_base_offset(batches[i].data);
        last = epoch >= 0 ? epoch : last;
    }
    int rc = plog__epoch_limit_set(log, limit, msg);
    if (rc)
        apply_limit(l, before);
    else if (told > end) // the leader would take the last of them for that of the batches to come
        epoch_cache_clear(&l->epochs);
    return rc;
}

void plog__begin_epoch(struct partition_log *log, leader_epoch epoch, log_offset start)
{
    struct epoch_cache *epochs = &log->loaded->epochs;
    if (epoch >= epoch_cache_at(epochs, start - 1) && epoch_cache_assign(epochs, epoch, start))
        log->changed = true;
}

leader_epoch plog_confirmed_epoch(struct partition_log *log)
{
    leader_epoch last = plog_last_epoch(log);
    return log->loaded && log->loaded->filed_epoch < last ? log->loaded->filed_epoch : last;
}

// The epoch of the last batch in front of `offset`, or of the first one from there on; -1 if its segment has
// none.
static leader_epoch epoch_beside(struct partition_log *log, log_offset offset, bool in_front)
{
    struct segment_reader r;
    struct slice b;
    if (plog__reader_open_plain(&r, log, plog__segment_index(log, offset - in_front), true, NULL) != 0)
        return -1;
    r.stop_at_damage = true;
    segment_reader_approach(&r, offset - in_front);
    leader_epoch epoch = -1;
    while (r.next <= offset && segment_reader_next(&r, &b) == 0)
        epoch = (r.next <= offset) == in_front ? batch_leader_epoch(b.data) : epoch;
    segment_reader_fini(&r);
    return epoch;
}

leader_epoch plog__epoch_before(struct partition_log *log, log_offset offset)
{
    return epoch_beside(log, offset, true);
}

// Whether the batches confirm that the epoch falls at `entry`, which could also be of an outdated file.
static bool falls_at(struct partition_log *log, const struct epoch_entry *entry)
{
    if (entry->start <= log->loaded->segments[0]->base ||
        epoch_beside(log, entry->start, true) <= entry->epoch)
        return false;
    leader_epoch behind = epoch_beside(log, entry->start, false);
    return behind == entry->epoch || (behind < 0 && log_origin_is_other(log->dir->origin));
}

// Apache Kafka records no limit, but its file has an entry where the epoch fell.
static int find_limit(struct partition_log *log, struct errmsg *msg)
{
    const struct log_loaded *l = log->loaded;
    for (unsigned i = l->epochs.count; i > 0 && l->epochs.list[i - 1].start > l->epoch_limit; i--) {
        if (falls_at(log, &l->epochs.list[i - 1])) {
            int rc = plog__epoch_limit_set(log, l->epochs.list[i - 1].start, msg);
            return rc == ERR_NOSPACE ? 0 : rc;
        }
    }
    return 0;
}

// ---- the history ------------------------------------------------------------------------------------------
// Corrects the cache by the segment's good batches below `upto`. *epoch: of the last batch so far. `behind`:
// of the next segment's first batch, or -1.
static int scan_segment(struct partition_log *log, unsigned i, log_offset upto, leader_epoch *epoch,
                        leader_epoch behind, struct errmsg *msg)
{
    struct segment_reader r;
    int rc = plog__reader_open(&r, log, i, msg);
    if (rc)
        return rc;
    r.history_below = 0;
    r.epoch = *epoch;
    r.epoch_behind = behind;
    r.unindexed_from = 0;
    struct slice b;
    while (r.next < upto && (rc = segment_reader_next(&r, &b)) != ERR_NOTFOUND) {
        if (rc && r.flaw != FLAW_KNOWN && r.damage.from >= plog_recovery_point(log))
            break; // what follows may be left over from an unfinished write
        if (rc == 0 && batch_base_offset(b.data) < upto) {
            plog__note_epoch(log, b.data);
            epoch_cache_forget_within(&log->loaded->epochs, batch_base_offset(b.data), r.next - 1);
        }
    }
    *epoch = r.epoch;
    segment_reader_fini(&r);
    return 0;
}

// Epochs never fall, so a segment is not read if the cache and the first batches agree that it lies within
// one epoch. Entries that no batch contradicts stay: compaction may have removed their batches.
int plog__rebuild_epochs(struct partition_log *log, log_offset upto, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    leader_epoch first = plog__first_epoch(log, 0, NULL), last = -1;
    int rc = 0;
    for (unsigned i = 0; i < l->count && l->segments[i]->base < upto && rc == 0; i++) {
        bool confirmed = false;
        leader_epoch next = plog__first_epoch(log, i + 1, &confirmed);
        bool settled = confirmed && next == first &&
                       epoch_cache_at(&l->epochs, l->segments[i]->base) == first &&
                       epoch_cache_at(&l->epochs, l->segments[i + 1]->base) == first;
        if (settled)
            last = first;
        else
            rc = scan_segment(log, i, upto, &last, next, msg);
        first = next;
    }
    return rc;
}

// Whether the first batch at or after `offset` has another epoch than the cache says. A batch that cannot be
// read contradicts nothing.
static bool batch_contradicts(struct partition_log *log, log_offset offset)
{
    struct plog_found found;
    return plog__find(log, plog__segment_index(log, offset), offset, &found, NULL) == 0 && found.epoch >= 0 &&
           found.base >= plog_start_offset(log) && found.base >= log->loaded->epoch_limit &&
           found.epoch != epoch_cache_at(&log->loaded->epochs, found.base);
}

int plog__check_epochs(struct partition_log *log, log_offset upto, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    log_offset start = plog_start_offset(log);
    if (log->no_producers || l->checksums.recorded.epochs != CHECKSUM_UNKNOWN || l->count == 0 ||
        upto <= start)
        return 0;
    bool wrong = batch_contradicts(log, upto - 1);
    for (unsigned i = 0; i < l->epochs.count && l->epochs.list[i].start < upto && !wrong; i++) {
        log_offset first = l->epochs.list[i].start;
        wrong = batch_contradicts(log, first) || (first > start && batch_contradicts(log, first - 1));
    }
    int rc = wrong ? plog__rebuild_epochs(log, INT64_MAX, msg) : 0;
    log->changed |= wrong;
    if (l->epochs.dirty) // also if recovery has corrected it: the next load must not believe the file
        l->checksums.epochs = 0;
    return rc;
}

void plog__read_verified_epochs(const struct partition_log *log, struct epoch_cache *out)
{
    char *text;
    size_t len;
    epoch_cache_init(out);
    if (plog__read_file(log, EPOCH_CACHE_NAME, &text, &len, NULL))
        return;
    if (crc32c(text, len) == log->loaded->checksums.recorded.epochs)
        (void)epoch_cache_parse(out, slice_of(text, len), NULL);
    mem_free(text);
}

// Corrects one flipped bit of the epoch file by its checksum. Batches correct a history only where they can
// be read, and a false epoch in a damaged range would make the intact replicas truncate that range.
static bool mend_flipped_bit(char *text, size_t len, int64_t computed, int64_t recorded)
{
    if (recorded == CHECKSUM_UNKNOWN || recorded == computed)
        return false;
    int64_t bit = crc32c_find_flipped_bit((uint32_t)computed, (uint32_t)recorded, len);
    if (bit >= 0)
        text[bit / 8] = (char)(text[bit / 8] ^ (1 << (bit % 8)));
    return bit >= 0;
}

int plog__load_epochs(struct partition_log *log, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    int64_t recorded = l->checksums.recorded.epochs;
    log_offset upto = INT64_MAX;
    char *text;
    size_t len;
    struct errmsg why;
    bool mended = false;
    int rc = plog__read_file(log, EPOCH_CACHE_NAME, &text, &len, &why);
    if (rc == 0) {
        l->checksums.epochs = crc32c(text, len);
        mended = mend_flipped_bit(text, len, l->checksums.epochs, recorded);
        rc = epoch_cache_parse(&l->epochs, slice_of(text, len), &why);
        mem_free(text);
        l->filed_epoch = rc == 0 ? epoch_cache_last(&l->epochs) : 0;
        if (rc == 0 && recorded != CHECKSUM_UNKNOWN && recorded != l->checksums.epochs) {
            rc = ERR_CORRUPT;
            upto = plog_recovery_point(log); // a power failure may be the cause; recovery judges the rest
        }
        if (rc == 0 && recorded != CHECKSUM_UNKNOWN)
            l->history_below = plog_recovery_point(log);
        // A damaged file is written anew even without a batch to take an epoch from, as Kafka refuses it.
        l->epochs.dirty = l->epochs.dirty || rc == ERR_CORRUPT;
        if (rc == 0 && l->checksums.written == CHECKSUM_UNKNOWN && l->count && !log->no_producers)
            rc = find_limit(log, &why);
    }
    if (rc != ERR_NOTFOUND && rc != ERR_CORRUPT)
        return rc ? err_set(msg, rc, "%s", why.text) : 0;
    // A damaged file must not be trusted at the next load either, and a mended one is mended again.
    l->checksums.epochs = mended ? (uint32_t)recorded : 0;
    if (l->epochs.count == 0) // no batch would show the epochs of a damaged range
        epoch_cache_copy(&l->epochs, &l->checksums.recorded.history);
    rc = plog__rebuild_epochs(log, upto, msg);
    log->changed |= l->epochs.dirty;
    return rc;
}

int plog__write_epochs(struct partition_log *log, bool durable, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    if (!l->epochs.dirty || !log->on_disk)
        return 0;
    struct strbuf text;
    epoch_cache_format(&l->epochs, &text);
    int rc = plog__replace_file(log, EPOCH_CACHE_NAME, strbuf_slice(&text), durable, msg);
    if (rc == 0) {
        l->checksums.epochs = crc32c(text.data, text.len);
        l->epochs.dirty = false;
        l->names_changed += !durable;
        if (!durable)
            plog__note_written(l, SMALL_EPOCHS);
    }
    strbuf_fini(&text);
    return rc;
}
