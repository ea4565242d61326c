// SPDX-License-Identifier: Apache-2.0
// What read_committed needs to know of transactions.
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/record/crc32c.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/small_file.h"

log_offset plog_first_unstable(struct partition_log *log, log_offset high_watermark)
{
    struct errmsg msg;
    if (plog__need(log, &msg) || !log->loaded->producers)
        return -1;
    log_offset first = producer_states_first_unstable(log->loaded->producers, high_watermark);
    log_offset start = plog__load(&log->start);
    return first >= 0 && first < start ? start : first;
}

log_offset plog_last_stable(struct partition_log *log, log_offset high_watermark)
{
    log_offset first = plog_first_unstable(log, high_watermark);
    return first >= 0 && first < high_watermark ? first : high_watermark;
}

int plog__read_aborted(const struct segment_place *at, log_offset base, int64_t *checksum,
                       struct txn_index *out, struct errmsg *msg)
{
    char path[LAYOUT_PATH_BYTES], *data;
    size_t len;
    if (!layout_path(path, at->dir, base, LAYOUT_TXNINDEX, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", at->dir);
    int rc = file_cache_read_small(at->files, at->fs, path, &data, &len, msg);
    if (rc)
        return rc == ERR_IO ? ERR_CORRUPT : rc;
    uint32_t crc = crc32c(data, len);
    if (*checksum != CHECKSUM_UNKNOWN && *checksum != crc)
        rc = err_set(msg, ERR_CORRUPT, "%s does not match its checksum", path);
    else
        rc = txn_index_decode(out, slice_of(data, len), msg);
    if (rc == 0)
        *checksum = crc;
    mem_free(data);
    return rc;
}

static int read_aborted(struct partition_log *log, struct segment *s, struct txn_index *out,
                        struct errmsg *msg)
{
    struct segment_place at = plog__place(log);
    int64_t checksum = segment_checksum(s, LAYOUT_TXNINDEX);
    int rc = s->has_aborted ? plog__read_aborted(&at, s->base, &checksum, out, msg) : 0;
    if (rc == 0 && s->has_aborted)
        segment_set_checksum(s, LAYOUT_TXNINDEX, (uint32_t)checksum);
    return rc;
}

int plog__load_aborted(struct partition_log *log, unsigned i, struct txn_index *out, struct errmsg *msg)
{
    struct log_loaded *l = log->loaded;
    struct segment *s = l->segments[i];
    MUST(i + 1 < l->count || out == &l->aborted);
    int rc = read_aborted(log, s, out, msg);
    if (rc != ERR_NOTFOUND && rc != ERR_CORRUPT)
        return rc;
    if (segment_checksum(s, LAYOUT_TXNINDEX) == CHECKSUM_UNKNOWN) // the next load must distrust it too
        segment_set_checksum(s, LAYOUT_TXNINDEX, CHECKSUM_DISTRUSTED);
    if (s->aborted_lost)
        return err_set(msg, ERR_CORRUPT, "%s-%d: %020lld.txnindex cannot be rebuilt from the damaged log",
                       log->topic, (int)log->partition, (long long)s->base);
    rc = plog__rebuild_aborted(log, i, msg);
    s->aborted_lost = rc == ERR_CORRUPT;
    return rc || i + 1 == l->count ? rc : read_aborted(log, s, out, msg);
}

int plog__store_aborted(struct partition_log *log, struct segment *s, const struct txn_index *t, bool durable,
                        struct errmsg *msg)
{
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    plog__dir(log, dir);
    if (!layout_path(path, dir, s->base, LAYOUT_TXNINDEX, LAYOUT_PLAIN))
        return err_set(msg, ERR_TOO_LARGE, "the path of %s is too long", dir);
    log->loaded->names_changed++;
    uint8_t *data;
    size_t len;
    txn_index_encode(t, &data, &len);
    struct vfs *fs = log_dir_fs(log->dir);
    int rc = len ? file_cache_replace_small(log->dir->files, fs, path, slice_of(data, len), durable, msg)
                 : small_file_remove(fs, path, msg);
    if (rc == 0) {
        s->has_aborted = len > 0;
        segment_set_checksum(s, LAYOUT_TXNINDEX, crc32c(data, len));
        s->sides_unsynced |= SIDE_TXNINDEX;
    }
    mem_free(data);
    return rc;
}

int plog__write_aborted(struct partition_log *log, struct errmsg *msg)
{
    struct segment *s = plog__active(log);
    struct txn_index *aborted = &log->loaded->aborted;
    int rc = s && aborted->dirty ? plog__store_aborted(log, s, aborted, false, msg) : 0;
    if (s && rc == 0)
        aborted->dirty = false;
    return rc;
}

struct aborted_search {
    log_offset from, to;      // range of the fetch
    struct plog_aborted *out; // found so far
    unsigned count, cap;
};

static unsigned first_ending_from(const struct txn_index *t, log_offset offset)
{
    unsigned low = 0;
    for (unsigned high = t->count; low < high;) {
        unsigned middle = low + (high - low) / 2;
        if (t->list[middle].last_offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

// Adds what overlaps; false when nothing later can.
static bool search_index(struct aborted_search *a, const struct txn_index *t)
{
    for (unsigned i = first_ending_from(t, a->from); i < t->count; i++) {
        const struct txn_index_entry *e = &t->list[i];
        if (e->first_offset < a->to) {
            if (a->count == a->cap) {
                a->cap = a->cap ? a->cap * 2 : 4;
                a->out = mem_realloc(a->out, a->cap * sizeof(*a->out));
            }
            a->out[a->count++] = (struct plog_aborted){e->producer_id, e->first_offset};
        }
        if (e->last_stable >= a->to) // all transactions that began below are decided by now
            return false;
    }
    return true;
}

int plog_aborted_in(struct partition_log *log, log_offset from, log_offset to, struct plog_aborted **out,
                    unsigned *count, struct errmsg *msg)
{
    return plog_cached_aborted_in(log, from, to, NULL, out, count, msg);
}

int plog_cached_aborted_in(struct partition_log *log, log_offset from, log_offset to, struct plog_lack *lack,
                           struct plog_aborted **out, unsigned *count, struct errmsg *msg)
{
    *out = NULL;
    *count = 0;
    int rc = plog__need(log, msg);
    if (rc)
        return rc;
    struct log_loaded *l = log->loaded;
    struct aborted_search a = {.from = from, .to = to};
    bool more = true;
    for (unsigned i = l->count ? plog__segment_index(log, from) : 0; i + 1 < l->count && more && rc == 0;
         i++) {
        struct segment *s = l->segments[i];
        if (!s->has_aborted)
            continue;
        s->index_used = l->index_clock;
        if (segment_cached_aborted(s)) {
            more = search_index(&a, segment_cached_aborted(s));
            continue;
        }
        struct txn_index t = {NULL, 0, 0, false};
        rc = lack ? plog__lack(s, PLOG_LACKS_ABORTED, lack, msg) : plog__load_aborted(log, i, &t, msg);
        if (rc == 0)
            more = search_index(&a, &t);
        txn_index_fini(&t);
    }
    if (rc == 0 && more && l->count)
        (void)search_index(&a, &l->aborted);
    if (rc == 0)
        rc = plog__check_decided(log, from, to, msg);
    if (rc) {
        mem_free(a.out);
        return rc;
    }
    *out = a.out;
    *count = a.count;
    return 0;
}
