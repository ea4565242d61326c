// SPDX-License-Identifier: Apache-2.0
// Which records and batches survive compaction. The rules are Apache Kafka's:
//
// - A record goes if a later one has its key, if it has no key, or if its transaction was aborted.
// - A tombstone gets a delete horizon in the first pass that maps it, and goes in a pass at or after that
//   time. So does a transaction marker, from the first pass that finds no data of its transaction. Unlike in
//   Kafka, both stay while the owner asks for it.
// - A batch without records stays if it is the last of a live producer or ends at the high watermark.
#include <stdlib.h>
#include "core/base/mem.h"
#include "core/record/filter.h"
#include "core/record/keys.h"
#include "storage/compaction/compaction_impl.h"

#define KEYS_AHEAD 64 // hashed and prefetched before the first is looked up, to overlap the cache misses

// ---- producers and transactions ---------------------------------------------------------------------------
static int compare(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static int by_producer_id(const void *a, const void *b)
{
    const struct compaction_producer *x = a, *y = b;
    return compare(x->id, y->id);
}

// A producer's transactions do not overlap, so a range that overlaps one compares as equal to it.
static int by_producer_and_range(const void *a, const void *b)
{
    const struct txn_index_entry *x = a, *y = b;
    if (x->producer_id != y->producer_id)
        return compare(x->producer_id, y->producer_id);
    return (x->first_offset > y->last_offset) - (x->last_offset < y->first_offset);
}

void compaction__sort_lookups(struct compaction *c)
{
    qsort(c->producers, c->producers_count, sizeof *c->producers, by_producer_id);
    if (c->aborted.count)
        qsort(c->aborted.list, c->aborted.count, sizeof *c->aborted.list, by_producer_and_range);
}

// The aborted transaction that a data batch or marker belongs to, or NULL.
static const struct txn_index_entry *find_aborted(const struct compaction *c, const uint8_t *b)
{
    if (!batch_is_transactional(b) || c->aborted.count == 0)
        return NULL;
    struct txn_index_entry key = {batch_producer_id(b), batch_base_offset(b), batch_last_offset(b), 0};
    return bsearch(&key, c->aborted.list, c->aborted.count, sizeof key, by_producer_and_range);
}

// A replica that reads the log from its start learns the producer's epoch and sequence from this batch.
static bool is_last_of_producer(const struct compaction *c, const uint8_t *b)
{
    struct compaction_producer key = {.id = batch_producer_id(b)};
    const struct compaction_producer *p =
        bsearch(&key, c->producers, c->producers_count, sizeof key, by_producer_id);
    if (p && p->last_offset < 0)
        return batch_is_control(b) && batch_producer_epoch(b) == p->epoch;
    return p && batch_last_offset(b) == p->last_offset;
}

static void note_data(struct compaction *c, const uint8_t *b)
{
    if (batch_is_transactional(b))
        (void)hmap_put_u64(&c->transactions, (uint64_t)batch_producer_id(b), c);
}

enum marker { MARKER_NONE, MARKER_WITHOUT_DATA, MARKER_COMMITS_DATA, MARKER_ABORTS_DATA };

static enum marker note_marker(struct compaction *c, const uint8_t *b)
{
    bool commit;
    int32_t coordinator_epoch;
    if (!plog__marker(b, batch_size(b), &commit, &coordinator_epoch))
        return MARKER_NONE;
    if (!hmap_remove_u64(&c->transactions, (uint64_t)batch_producer_id(b)))
        return coordinator_epoch == MARKER_FORK_EPOCH ? MARKER_NONE : MARKER_WITHOUT_DATA; // a fork stays
    return commit ? MARKER_COMMITS_DATA : MARKER_ABORTS_DATA;
}

// ---- keys -------------------------------------------------------------------------------------------------
struct key_reader {
    struct record_iter records;
    int32_t last_delta;                  // of the record before
    struct offset_slot keys[KEYS_AHEAD]; // of the records read last
    unsigned count;                      // of `keys`
    uint64_t keyless;                    // records that were skipped
    int rc;                              // ERR_NOTFOUND after the last record
};

static void keys_open(struct key_reader *k, struct compaction *c, const uint8_t *b)
{
    // What the log has accepted must be compactable, whatever the limits for producers are now.
    static const struct record_limits unlimited = {UINT64_MAX, UINT32_MAX};
    record_iter_init(&k->records, b, c->codecs, &unlimited);
    k->last_delta = -1;
    k->keyless = 0;
    k->rc = 0;
}

// Reads the keys of the next few records. False at the end and on errors.
static bool keys_read(struct key_reader *k, const struct compaction *c, struct errmsg *msg)
{
    struct record_key records[KEYS_AHEAD];
    unsigned count, keyed = 0;
    k->rc = record_iter_next_keys(&k->records, records, KEYS_AHEAD, &count, msg);
    log_offset base = batch_base_offset(k->records.batch);
    int32_t delta_max = batch_last_offset_delta(k->records.batch);
    for (const struct record_key *r = records; r < records + count; r++) {
        if (r->offset_delta <= k->last_delta || r->offset_delta > delta_max) {
            k->rc = err_set(msg, ERR_CORRUPT, "offset delta %d is out of order", r->offset_delta);
            return false;
        }
        k->last_delta = r->offset_delta;
        if (!slice_is_null(r->key))
            k->keys[keyed++] =
                (struct offset_slot){hash128_seeded(r->key.data, r->key.len, c->options.seed),
                                     (uint64_t)(base + r->offset_delta + 1) & INT64_MAX, r->tombstone};
    }
    for (unsigned i = 0; i < keyed; i++) { // in a loop of their own, so that the page walks overlap too
        const struct offset_slot *home = offset_map_home(&c->map, k->keys[i].key);
        __builtin_prefetch(home);
        __builtin_prefetch(home + 1);
    }
    k->count = keyed;
    k->keyless += count - keyed;
    return k->rc == 0;
}

static int keys_close(struct key_reader *k)
{
    record_iter_fini(&k->records);
    return k->rc == ERR_NOTFOUND ? 0 : k->rc;
}

// ---- mapping ----------------------------------------------------------------------------------------------
static int map_keys(struct compaction *c, const uint8_t *b, struct errmsg *msg)
{
    struct key_reader k;
    keys_open(&k, c, b);
    while (keys_read(&k, c, msg)) {
        for (unsigned i = 0; i < k.count; i++) {
            log_offset offset = (log_offset)k.keys[i].next - 1;
            if (offset >= c->plan.first_dirty && offset < c->mapped_to &&
                !offset_map_put(&c->map, &k.keys[i]))
                c->mapped_to = offset;
        }
    }
    c->stats.keyless_records += k.keyless;
    return keys_close(&k);
}

int compaction__map_batch(struct compaction *c, const uint8_t *b, struct errmsg *msg)
{
    if (batch_last_offset(b) < c->plan.first_dirty || batch_count(b) == 0 || find_aborted(c, b))
        return 0;
    if (!batch_is_control(b)) {
        note_data(c, b);
        return map_keys(c, b, msg);
    }
    if (note_marker(c, b) == MARKER_ABORTS_DATA) // its records would supersede committed ones
        return err_set(msg, ERR_CORRUPT,
                       "the transaction aborted at offset %lld is missing from the .txnindex",
                       (long long)batch_base_offset(b));
    return 0;
}

// ---- copying ----------------------------------------------------------------------------------------------
// What survives of a batch; the records' offset deltas are in compaction.kept.
struct survivors {
    bool past_horizon;  // the batch's delete horizon has come
    bool purged;        // a tombstone or marker was removed for that reason
    int32_t count;      // records
    bool needs_horizon; // one of them is a tombstone, or a marker without data
};

static void keep(struct compaction *c, struct survivors *s, log_offset delta, bool expires)
{
    if (expires && s->past_horizon) {
        s->purged = true;
        return;
    }
    if ((size_t)s->count == c->kept_cap) {
        c->kept_cap = c->kept_cap ? 2 * c->kept_cap : KEYS_AHEAD;
        c->kept = mem_realloc(c->kept, c->kept_cap * sizeof *c->kept);
    }
    c->kept[s->count++] = (int32_t)delta;
    s->needs_horizon |= expires;
}

static void select_by_offset(struct compaction *c, const uint8_t *header, struct survivors *s)
{
    log_offset base = batch_base_offset(header), end = batch_next_offset(header);
    bool tombstone = false;
    for (log_offset at = base; (at = offset_map_next_latest(&c->map, at, end, &tombstone)) < end; at++)
        keep(c, s, at - base, tombstone);
}

static int select_by_key(struct compaction *c, const uint8_t *b, struct survivors *s, struct errmsg *msg)
{
    struct key_reader k;
    keys_open(&k, c, b);
    while (keys_read(&k, c, msg)) {
        for (unsigned i = 0; i < k.count; i++) {
            log_offset offset = (log_offset)k.keys[i].next - 1;
            if (offset >= offset_map_get(&c->map, k.keys[i].key))
                keep(c, s, offset - batch_base_offset(b), k.keys[i].tombstone && offset < c->mapped_to);
        }
    }
    return keys_close(&k);
}

static void select_control(struct compaction *c, const uint8_t *b, struct survivors *s)
{
    enum marker marker = batch_count(b) == 1 ? note_marker(c, b) : MARKER_NONE;
    const struct txn_index_entry *aborted = marker == MARKER_ABORTS_DATA ? find_aborted(c, b) : NULL;
    if (aborted)
        txn_index_add(&c->output.aborted, aborted);
    if (marker == MARKER_WITHOUT_DATA)
        keep(c, s, 0, true);
    else
        s->count = batch_count(b); // copied as it is
}

static int select_records(struct compaction *c, const uint8_t *b, struct survivors *s, struct errmsg *msg)
{
    if (batch_is_control(b)) {
        select_control(c, b, s);
        return 0;
    }
    note_data(c, b);
    if (batch_base_offset(b) >= c->map.from && batch_last_offset(b) < c->map.to)
        select_by_offset(c, b, s);
    else if (batch_count(b) != 0 && !find_aborted(c, b))
        return select_by_key(c, b, s, msg);
    return 0;
}

int compaction__copy_batch(struct compaction *c, const uint8_t *b, struct errmsg *msg)
{
    bool has_horizon = batch_has_delete_horizon(b);
    struct survivors s = {.past_horizon =
                              has_horizon && !c->plan.keep_expired && c->plan.now >= batch_base_timestamp(b)};
    int rc = select_records(c, b, &s, msg);
    if (rc)
        return rc;
    if (s.purged)
        c->output.purged_below = batch_next_offset(b);
    if (s.count == 0 && !is_last_of_producer(c, b) && batch_next_offset(b) != c->plan.high_watermark) {
        c->output.differs = true;
        return 0;
    }
    struct batch_filter filter = {.deltas = c->kept, .count = s.count, .delete_horizon = -1};
    // The horizon holds for all tombstones of the batch, so all of it must have been mapped.
    if (s.needs_horizon && !has_horizon && batch_last_offset(b) < c->mapped_to &&
        __builtin_add_overflow(c->plan.now, c->config->delete_retention_ms, &filter.delete_horizon))
        filter.delete_horizon = INT64_MAX;
    bool same = s.count == batch_count(b) && filter.delete_horizon < 0;
    c->output.differs |= !same;
    if (same && s.count != 0) {
        strbuf_add(&c->output.buffer, b, batch_size(b));
        return 0;
    }
    rc = batch_filter(b, &filter, c->codecs, &c->output.buffer);
    return rc ? err_set(msg, rc, "cannot rewrite the batch: %s", err_text(rc)) : 0;
}
