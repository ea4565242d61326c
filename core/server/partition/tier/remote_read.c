// SPDX-License-Identifier: Apache-2.0
// Serves a consumer from cached chunks, and prefetches the chunks that it will need next.
#include "core/server/partition/tier/remote_read.h"

#include "core/server/partition/partition_outages.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/tier/cache/remote_cache.h"

// The prefetch window grows with what a reader has taken, so a look at a few records downloads one chunk.
#define WINDOW_PER_BYTE_READ 4
#define WINDOW_BYTES_MAX (64U << 20)
#define WINDOW_SPANS_MAX 32
#define WINDOW_STEP_BYTES (256U << 10) // a reader of small ranges moves its window only this often
#define HEAD_RETRY_MS 100              // while this broker's metadata is behind the local start

// `rest`: the bytes of the current chunk that the reader has yet to take.
static void prefetch(struct remote_cache *cache, struct remote_query q, uint64_t run_bytes, uint64_t rest)
{
    uint64_t window = run_bytes * WINDOW_PER_BYTE_READ;
    window = window < WINDOW_BYTES_MAX ? window : WINDOW_BYTES_MAX;
    q.use = REMOTE_PREFETCH;
    q.reader = NULL;
    q.run_bytes = run_bytes;
    for (uint64_t ahead = rest, spans = 0; ahead < window && spans < WINDOW_SPANS_MAX; spans++) {
        struct remote_answer a = remote_cache_find(cache, &q);
        if (a.status == REMOTE_FOUND)
            remote_cache_release(a.chunk);
        else if (a.status != REMOTE_LOADING)
            return;
        ahead += a.bytes;
        q.offset = a.end;
    }
}

static void tell_waiting(struct partition_read *out, int32_t retry_ms, int16_t error)
{
    out->downloading = true;
    out->throttled_ms = retry_ms;
    out->error = error;
    if (error != KE_NONE)
        out->high_watermark = out->last_stable = out->log_start = -1;
}

static void serve(struct remote_cache *cache, struct remote_query q, const struct remote_answer *found,
                  const struct partition_read_args *args, time_ms now, struct partition_read *out)
{
    struct cached_chunk *chunk = found->chunk;
    struct plog_read_args read = {.offset = q.offset,
                                  .bound = out->bound,
                                  .max_bytes = args->max_bytes,
                                  .min_one = args->min_one,
                                  .nowait = true,
                                  .verified = partition_read_verified(args),
                                  .now = now};
    const struct plog_range *range = &out->range;
    int err = cached_chunk_read(chunk, &read, &out->range);
    out->cold = out->from_store = err == ERR_AGAIN;
    if (out->cold) {
        struct chunk_crcs crcs = cached_chunk_crcs(chunk, range);
        out->crc_before = crcs.before;
        out->crc_after = crcs.after;
    }
    if (err != 0 && !out->cold) {
        remote_cache_discard(cache, chunk);
        tell_waiting(out, 1, KE_NONE);
    }
    if (err != 0 || range->len == 0)
        return;
    if (args->committed)
        cached_chunk_aborted_in(chunk, q.offset, range->next_offset, &out->aborted, &out->aborted_count);
    out->older_segment = !range->limited && range->next_offset < out->bound;
    uint64_t end = range->pos + range->len, rest = chunk->len - end;
    uint64_t run_bytes = remote_cache_served(cache, chunk, range->len, rest == 0);
    q.offset = found->end;
    if (rest == 0 || range->pos / WINDOW_STEP_BYTES != end / WINDOW_STEP_BYTES)
        prefetch(cache, q, run_bytes, rest);
}

static bool read_chunks(struct partition *p, const struct partition_read_args *args, time_ms now,
                        struct partition_read *out)
{
    struct remote_cache *cache = p->env->remote;
    if (!cache) { // the store has been taken out of this broker's configuration
        tell_waiting(out, 0, KE_KAFKA_STORAGE_ERROR);
        return true;
    }
    const struct remote_head *head = partition_head_locked(p);
    if (!head || head->objects == 0) {
        tell_waiting(out, HEAD_RETRY_MS, KE_NONE);
        return true;
    }
    struct span root = span_of_head(head, p->index);
    struct remote_query q = {.root = &root,
                             .offset = args->offset,
                             .bound = partition_local_start_locked(p),
                             .timestamp = INT64_MIN,
                             .reader = p};
    while (q.offset < q.bound && q.offset >= head->start && q.offset < head->end) {
        struct remote_answer a = remote_cache_find(cache, &q);
        if (a.status == REMOTE_NONE) {
            q.offset = head->end;
        } else if (a.status != REMOTE_FOUND) {
            tell_waiting(out, a.retry_ms, a.status == REMOTE_FAILED ? KE_KAFKA_STORAGE_ERROR : KE_NONE);
            return true;
        } else if (q.offset >= a.chunk->end) { // a gap that compaction has left
            remote_cache_release(a.chunk);
            q.offset = a.end;
        } else {
            serve(cache, q, &a, args, now, out);
            remote_cache_release(a.chunk);
            return true;
        }
    }
    if (q.offset < q.bound)
        tell_waiting(out, HEAD_RETRY_MS, KE_NONE);
    return q.offset < q.bound;
}

bool remote_read_locked(struct partition *p, const struct partition_read_args *args, time_ms now,
                        struct partition_read *out)
{
    MUST_HOLD(&p->lock);
    bool answered = read_chunks(p, args, now, out);
    if (!out->downloading || out->error != KE_NONE)
        partition_note_remote_read_locked(p, args->offset, out->downloading);
    return answered;
}
