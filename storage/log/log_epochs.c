// SPDX-License-Identifier: Apache-2.0
// Reads, rebuilds and writes the leader-epoch-checkpoint of a log.
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "core/record/crc32c.h"
#include "storage/format/batch_scan.h"
#include "storage/log/log_holes.h"

static int read_error(const struct partition_log *log, int rc, struct errmsg *msg)
{
    return rc == ERR_IO
               ? err_set(msg, rc, "cannot read %s-%d: %s", log->topic, (int)log->partition, err_text(rc))
               : 0;
}

struct segment_start {
    leader_epoch epoch; // of the first batch; -1 if there is none
    bool confirmed;     // no second batch has another
};

static int read_start(struct partition_log *log, unsigned i, struct segment_start *out, struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    struct vfs_file *file;
    int rc = plog__open(log, s, &file, msg);
    if (rc)
        return rc;
    struct batch_scan scan;
    segment_scan_init(&scan, s, file, 0, NULL, BATCH_SCAN_BYTES);
    const uint8_t *b;
    size_t len;
    rc = batch_scan_header(&scan, &b, &len);
    if (rc == 0) {
        out->epoch = batch_leader_epoch(b);
        batch_scan_skip(&scan, len);
        rc = batch_scan_header(&scan, &b, &len);
        out->confirmed = rc == ERR_NOTFOUND || (rc == 0 && batch_leader_epoch(b) == out->epoch);
    }
    batch_scan_fini(&scan);
    vfs_file_unref(file);
    return read_error(log, rc, msg);
}

// Corrects the cache by the segment's good batches below `upto`. *epoch: of the last batch so far. `behind`:
// of the next segment's first batch, or -1.
static int scan_segment(struct partition_log *log, unsigned i, log_offset upto, leader_epoch *epoch,
                        leader_epoch behind, struct errmsg *msg)
{
    struct segment *s = log->loaded->segments[i];
    struct vfs_file *file;
    int rc = plog__open(log, s, &file, msg);
    if (rc)
        return rc;
    struct segment_walk w;
    plog__walk_init(&w, log, i, file);
    w.epoch = *epoch;
    w.epoch_behind = behind;
    while (rc != ERR_IO && w.next < upto && w.scan.pos < w.scan.end) {
        const uint8_t *b;
        size_t len;
        const struct batch_hole *hole = plog__hole_from(s, w.next);
        if (hole && hole->from <= w.next) {
            w.scan.pos = hole->end;
            w.next = hole->to;
        } else if ((rc = segment_walk_batch(&w, &b, &len)) == 0) {
            if (batch_base_offset(b) >= upto)
                break;
            plog__note_epoch(log, b);
            epoch_cache_forget_within(&log->loaded->epochs, batch_base_offset(b), batch_last_offset(b));
            segment_walk_accept(&w, b);
        } else if (w.next >= plog_recovery_point(log)) {
            break; // what follows may be left over from an unfinished write
        } else if (!segment_walk_old_message(&w) && !segment_walk_wide_batch(&w)) {
            (void)segment_walk_skip(&w);
        }
    }
    *epoch = w.epoch;
    batch_scan_fini(&w.scan);
    vfs_file_unref(file);
    return read_error(log, rc, msg);
}

// Epochs never fall, so a segment is not read if the cache and the first batches agree that it lies within
// one epoch. Entries that no batch contradicts stay: compaction may have removed their batches.
int plog__rebuild_epochs(struct partition_log *log, log_offset upto, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct segment_start first = {.epoch = -1};
    leader_epoch last = -1;
    int rc = l->count ? read_start(log, 0, &first, msg) : 0;
    for (unsigned i = 0; i < l->count && l->segments[i]->base < upto && rc == 0; i++) {
        struct segment_start next = {.epoch = -1};
        if (i + 1 < l->count)
            rc = read_start(log, i + 1, &next, msg);
        bool settled = next.confirmed && next.epoch >= 0 && next.epoch == first.epoch &&
                       epoch_cache_at(&l->epochs, l->segments[i]->base) == first.epoch &&
                       epoch_cache_at(&l->epochs, l->segments[i + 1]->base) == first.epoch;
        if (settled)
            last = first.epoch;
        else if (rc == 0)
            rc = scan_segment(log, i, upto, &last, next.epoch, msg);
        first = next;
    }
    return rc;
}

// Whether the first batch at or after `offset` has another epoch than the cache says. A batch that cannot be
// read contradicts nothing.
static bool batch_contradicts(struct partition_log *log, log_offset offset)
{
    unsigned i = plog__segment_index(log, offset);
    struct segment *s = log->loaded->segments[i];
    struct vfs_file *file;
    if (plog__index(log, i, false, NULL) || plog__open(log, s, &file, NULL))
        return false;
    uint64_t pos;
    log_offset base;
    bool differs = false;
    if (segment_find(s, file, offset, false, &pos, &base) == 0 && base >= plog_start_offset(log)) {
        struct batch_scan scan;
        const uint8_t *b;
        size_t len;
        segment_scan_init(&scan, s, file, pos, NULL, BATCH_SCAN_BYTES);
        differs = batch_scan_header(&scan, &b, &len) == 0 && batch_leader_epoch(b) >= 0 &&
                  batch_leader_epoch(b) != epoch_cache_at(&log->loaded->epochs, batch_base_offset(b));
        batch_scan_fini(&scan);
    }
    vfs_file_unref(file);
    return differs;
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

int plog__load_epochs(struct partition_log *log, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    int64_t recorded = l->checksums.recorded.epochs;
    log_offset upto = INT64_MAX;
    char *text;
    size_t len;
    struct errmsg why;
    int rc = plog__read_file(log, EPOCH_CACHE_NAME, &text, &len, &why);
    if (rc == 0) {
        l->checksums.epochs = crc32c(text, len);
        rc = epoch_cache_parse(&l->epochs, slice_of(text, len), &why);
        mem_free(text);
        if (rc == 0 && recorded != CHECKSUM_UNKNOWN && recorded != l->checksums.epochs) {
            rc = ERR_CORRUPT;
            upto = plog_recovery_point(log); // a power failure may be the cause; recovery judges the rest
        }
        // It is written anew also where no batch is left to make an epoch from: Kafka refuses a damaged one.
        l->epochs.dirty = l->epochs.dirty || rc == ERR_CORRUPT;
    }
    if (rc != ERR_NOTFOUND && rc != ERR_CORRUPT)
        return rc ? err_set(msg, rc, "%s", why.text) : 0;
    l->checksums.epochs = 0; // a damaged file must not be trusted at the next load either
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
        l->epochs_written += !durable;
    }
    strbuf_fini(&text);
    return rc;
}
