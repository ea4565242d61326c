// SPDX-License-Identifier: Apache-2.0
// The life of a compaction pass and its walk over the segments.
//
//   PREPARE  flush the segments, store the reach and the gap limit, read the transaction indexes
//   MAP      walk the dirty segments until they end or the offset map is full
//   COPY     walk all segments up to there; swap the output in whenever the next segment may not fit into it
//   DONE     the clean offset has moved
//
// Outputs are swapped in oldest first. A pass that stops early thus never leaves a value whose tombstone is
// gone, or transactional data whose marker is.
//
// The flush comes first so that a power failure cannot take a new value after the old one is gone. A key
// takes 24 bytes in the map; growth and the bitmap of surviving offsets add at most a quarter to its limit.
// If the map fills up, the pass compacts up to that offset and a later one continues from there.
#include "core/base/assert.h"
#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/compaction/compaction_impl.h"

#define RETRY_MS_MIN 100
#define RETRY_MS_MAX 600000

struct partition_log *compaction__log(struct compaction *c)
{
    mutex_lock(c->options.lock);
    struct partition_log *log = compaction__log_locked(c);
    if (log && (log->loaded->compaction_canceled || !log->config->cleanup_compact))
        log = NULL;
    mutex_unlock(c->options.lock);
    return log_dir_is_offline(c->log_dir) ? NULL : log;
}

// ---- begin ------------------------------------------------------------------------------------------------
static void note_aborted(struct compaction *c, const struct txn_index *index)
{
    for (unsigned i = 0; i < index->count; i++)
        if (index->list[i].first_offset < c->plan.first_uncleanable)
            txn_index_add(&c->aborted, &index->list[i]);
}

static void note_producers(struct compaction *c, const struct producer_states *states)
{
    c->producers_count = states ? producer_states_count(states) : 0;
    c->producers = mem_calloc(c->producers_count, sizeof *c->producers);
    for (unsigned i = 0; i < c->producers_count; i++) {
        const struct producer_entry *e = producer_states_at(states, i);
        log_offset last = e->batches_count ? e->batches[e->batches_count - 1].last_offset : -1;
        c->producers[i] = (struct compaction_producer){e->producer_id, e->producer_epoch, last};
    }
}

// Damage below the log start is never repaired. The pass drops it, and all that precedes it: the markers of
// those batches may be in the damage.
static void skip_trimmed_damage(struct compaction *c, const struct partition_log *log)
{
    bool found = false;
    for (unsigned i = c->sources_count; i-- > 0;) {
        const struct segment *s = log->loaded->segments[i];
        c->sources[i].first_pos = found ? s->size : 0;
        for (unsigned k = s->damaged_ranges_count; !found && k-- > 0;) {
            found = s->damaged_ranges[k].to <= plog_start_offset(log);
            c->sources[i].first_pos = found ? s->damaged_ranges[k].end : 0;
        }
        c->sources[i].given_up = found;
    }
}

struct compaction *compaction_begin(const struct compaction_plan *plan, const struct compaction_options *o)
{
    struct partition_log *log = *o->log;
    struct log_loaded *l = log->loaded;
    MUST(!l->compaction);
    struct compaction *c = mem_zalloc(sizeof *c);
    c->options = *o;
    c->plan = *plan;
    c->config = log_config_ref(log->config);
    c->log_dir = log->dir;
    c->at = plog__place(log);
    c->epoch_limit = l->epoch_limit;
    c->sources_count = l->count - 1;
    c->sources = mem_calloc(c->sources_count, sizeof *c->sources);
    for (unsigned i = 0; i < c->sources_count; i++) {
        const struct segment *s = l->segments[i];
        c->sources[i] = (struct compaction_source){.base = s->base,
                                                   .end = plog__segment_end(log, i),
                                                   .size = s->size,
                                                   .written = s->written,
                                                   .has_aborted = s->has_aborted,
                                                   .aborted_crc = segment_checksum(s, LAYOUT_TXNINDEX)};
    }
    skip_trimmed_damage(c, log);
    note_producers(c, l->producers);
    note_aborted(c, &l->aborted);
    c->source = plog__segment_index(log, plan->first_dirty);
    c->mapped_to = plan->first_uncleanable;
    hmap_init_for_peers(&c->transactions, HMAP_U64);
    l->compaction = c;
    l->compaction_canceled = false;
    return c;
}

// ---- prepare ----------------------------------------------------------------------------------------------
// A record may only go when its successor is on disk: a power failure must not lose both. Under `io_lock`.
static int flush_sources(struct compaction *c, struct partition_log *log, struct errmsg *msg)
{
    int rc = 0;
    struct plog_flush flush;
    mutex_lock(c->options.lock);
    while (rc == 0 && !plog__is_flushed_below(log, c->plan.first_uncleanable) &&
           plog_flush_begin(log, &flush)) {
        mutex_unlock(c->options.lock);
        (void)plog_flush_run(&flush, NULL);
        mutex_lock(c->options.lock);
        rc = plog_flush_end(&flush, msg);
    }
    if (rc == 0)
        rc = plog__reach_begin_pass(log, c->plan.first_uncleanable, c->plan.high_watermark,
                                    !c->plan.keep_expired, c->options.lock, msg);
    log_offset gap_limit = plog_recovery_point(log);
    if (rc == 0)
        log->loaded->gap_limit = gap_limit;
    mutex_unlock(c->options.lock);
    return rc ? rc : plog__gap_limit_write(log, gap_limit, true, msg);
}

// Only a damaged index, which the log must rebuild, is read under the locks.
static int load_aborted(struct compaction *c, struct compaction_source *s, struct txn_index *out,
                        struct errmsg *msg)
{
    int rc = plog__read_aborted(&c->at, s->base, &s->aborted_crc, out, msg);
    if (rc != ERR_NOTFOUND && rc != ERR_CORRUPT)
        return rc;
    mutex_lock(c->options.io_lock);
    struct partition_log *log = compaction__log(c);
    mutex_lock(c->options.lock);
    rc = log ? plog__load_aborted(log, plog__segment_index(log, s->base), out, msg) : ERR_CANCELED;
    mutex_unlock(c->options.lock);
    mutex_unlock(c->options.io_lock);
    return rc;
}

static int prepare(struct compaction *c, struct errmsg *msg)
{
    mutex_lock(c->options.io_lock);
    struct partition_log *log = compaction__log(c);
    int rc = log ? flush_sources(c, log, msg) : ERR_CANCELED;
    mutex_unlock(c->options.io_lock);
    for (unsigned i = 0; i < c->sources_count && rc == 0; i++) {
        struct txn_index index = {0};
        if (c->sources[i].has_aborted)
            rc = load_aborted(c, &c->sources[i], &index, msg);
        note_aborted(c, &index);
        txn_index_fini(&index);
    }
    compaction__sort_lookups(c);
    offset_map_init(&c->map, c->options.map_bytes, c->options.map_load_factor);
    c->codecs = codec_cache_create();
    c->phase = COMPACTION_MAP;
    return rc;
}

// ---- reading ----------------------------------------------------------------------------------------------
static int source_open(struct compaction *c, struct errmsg *msg)
{
    const struct compaction_source *s = &c->sources[c->source];
    mutex_lock(c->options.io_lock);
    struct partition_log *log = compaction__log(c);
    mutex_lock(c->options.lock);
    unsigned i = log ? plog__segment_index(log, s->base) : 0;
    int rc = log ? plog__index_unlocking(log, i, false, c->options.lock, msg) : ERR_CANCELED;
    if (rc == 0)
        rc = plog__reader_open(&c->reader, log, i, msg);
    mutex_unlock(c->options.lock);
    mutex_unlock(c->options.io_lock);
    c->reading = rc == 0;
    if (rc)
        return rc;
    c->reader.stop_at_damage = true;
    c->reader.reread = true; // the pass begins behind the known damaged ranges
    c->reader.scan.readahead_max = c->options.buffer_bytes;
    segment_reader_resume(&c->reader, s->first_pos, s->base);
    return 0;
}

static void source_close(struct compaction *c)
{
    segment_reader_fini(&c->reader);
    c->reading = false;
}

static bool sources_left(const struct compaction *c)
{
    return c->source < c->sources_count && c->sources[c->source].base < c->mapped_to;
}

// Closes the source after its last batch.
static int process_batch(struct compaction *c, struct errmsg *msg)
{
    struct slice b;
    size_t buffered = c->output.buffer.len;
    int rc = segment_reader_next(&c->reader, &b);
    if (rc == ERR_NOTFOUND)
        source_close(c);
    if (rc)
        return rc == ERR_CORRUPT ? segment_reader_error(&c->reader, c->at.dir, msg) : 0;
    rc = c->phase == COMPACTION_MAP ? compaction__map_batch(c, b.data, msg)
                                    : compaction__copy_batch(c, b.data, msg);
    if (rc) {
        err_prefix(msg, "%s/%020lld.log at byte %llu", c->at.dir, (long long)c->sources[c->source].base,
                   (unsigned long long)c->reader.pos);
        return rc;
    }
    c->io_bytes += b.len;
    return c->output.buffer.len > buffered ? compaction__output_added(c, buffered, msg) : 0;
}

// ---- the two walks ----------------------------------------------------------------------------------------
static int advance_map(struct compaction *c, struct errmsg *msg)
{
    if (!c->reading)
        return source_open(c, msg);
    if (c->reader.next >= c->mapped_to)
        source_close(c);
    int rc = c->reading ? process_batch(c, msg) : 0;
    if (c->reading)
        return rc;
    c->source++;
    if (!sources_left(c)) {
        offset_map_seal(&c->map, c->plan.first_dirty, c->mapped_to);
        hmap_clear(&c->transactions);
        c->source = 0;
        c->phase = COMPACTION_COPY;
    }
    return 0;
}

// Whether the output could take all of the current source. Indexes hold offsets as 31-bit differences.
static bool source_fits(const struct compaction *c)
{
    const struct compaction_source *s = &c->sources[c->source];
    const struct segment *out = c->output.segment;
    bool room = out->size == 0 || out->size + s->size <= (uint64_t)c->config->segment_bytes;
    return s->size == 0 || (room && s->end - 1 - out->base <= INT32_MAX);
}

static int complete(struct compaction *c)
{
    mutex_lock(c->options.io_lock);
    struct partition_log *log = compaction__log(c);
    if (log) {
        plog__store(&log->clean_offset, c->mapped_to);
        log_dir__touch(log->dir, false);
        c->phase = COMPACTION_DONE;
    }
    mutex_unlock(c->options.io_lock);
    return log ? 0 : ERR_CANCELED;
}

static int advance_copy(struct compaction *c, struct plog_pending_deletion *replaced, struct errmsg *msg)
{
    if (!c->output.segment)
        return sources_left(c) ? compaction__output_open(c, msg) : complete(c);
    if (!c->reading)
        return source_open(c, msg);
    int rc = process_batch(c, msg);
    if (c->reading)
        return rc;
    c->output.differs |= c->sources[c->source].given_up;
    c->stats.bytes_before += c->sources[c->source++].size;
    if (sources_left(c) && source_fits(c))
        return 0;
    c->stats.bytes_after += c->output.segment->size;
    if (c->output.differs || c->source - c->output.first_source > 1)
        return compaction__output_swap(c, replaced, msg);
    compaction__output_discard(c);
    return 0;
}

int compaction_step(struct compaction *c, uint64_t io_bytes, struct compaction_step *out, struct errmsg *msg)
{
    *out = (struct compaction_step){0};
    struct errmsg why = {""};
    c->io_bytes = 0;
    int rc = compaction__log(c) ? 0 : ERR_CANCELED;
    if (rc == 0 && c->phase == COMPACTION_PREPARE)
        rc = prepare(c, &why);
    while (rc == 0 && c->phase != COMPACTION_DONE && c->io_bytes < io_bytes && out->replaced.count == 0)
        rc = c->phase == COMPACTION_MAP ? advance_map(c, &why) : advance_copy(c, &out->replaced, &why);
    out->io_bytes = c->io_bytes;
    if (rc == 0)
        return c->phase == COMPACTION_DONE ? 0 : ERR_AGAIN;
    if (rc == ERR_CANCELED || (!compaction__log(c) && !log_dir_is_offline(c->log_dir)))
        return ERR_CANCELED; // the files may have changed under the step
    (void)err_set(&c->failure, rc, "%s", why.text[0] ? why.text : err_text(rc));
    return err_set(msg, rc == ERR_AGAIN ? ERR_IO : rc, "%s", c->failure.text);
}

// ---- end --------------------------------------------------------------------------------------------------
static void note_outcome(const struct compaction *c, struct log_loaded *l, time_ms now)
{
    uint32_t failures = l->compaction_failure ? l->compaction_failure->failures + 1 : 1;
    int64_t first_ms = c->options.retry_ms < RETRY_MS_MIN ? RETRY_MS_MIN : c->options.retry_ms;
    int64_t wait = (int64_t)backoff_ms(first_ms, RETRY_MS_MAX, failures);
    struct compaction_failure failure = {c->failure, failures, wait, now + wait};
    mem_free(l->compaction_failure);
    l->compaction_failure = c->failure.text[0] ? mem_dup(&failure, sizeof failure) : NULL;
    l->compaction = NULL;
}

struct compaction_stats compaction_end(struct compaction *c, time_ms now)
{
    source_close(c);
    compaction__output_discard(c);
    mutex_lock(c->options.lock);
    struct partition_log *log = compaction__log_locked(c);
    if (log)
        note_outcome(c, log->loaded, now);
    mutex_unlock(c->options.lock);
    struct compaction_stats stats = c->stats;
    stats.clean_offset = c->mapped_to;
    stats.keys = c->map.keys;
    offset_map_fini(&c->map);
    hmap_fini(&c->transactions);
    codec_cache_destroy(c->codecs);
    txn_index_fini(&c->aborted);
    strbuf_fini(&c->output.buffer);
    log_config_unref(c->config);
    mem_free(c->kept);
    mem_free(c->producers);
    mem_free(c->sources);
    mem_free(c);
    return stats;
}
