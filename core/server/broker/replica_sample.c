// SPDX-License-Identifier: Apache-2.0
// Reads sizes, offsets and record ages from the local replicas.
#include "core/server/broker/replica_sample.h"

#include "core/base/mem.h"
#include "core/metadata/held_topics.h"
#include "core/record/batch.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_manager.h"
#include "storage/repair/log_verify.h"

#define READS_MAX 16 // to get past cold pages, transaction markers and empty batches

// What one request may walk, in unpacked bytes. A narrow batch is walked only within the smaller amount.
#define WALK_BYTES_MAX (32U << 20)
#define NARROW_WALK_BYTES_MAX (1U << 20)
#define NARROW_MS 1000

static void measure(struct partition *p, struct replica_sample *out)
{
    const struct log_dir *dir = p->dir;
    out->dir = dir && !log_dir_is_offline(dir) ? dir : NULL;
    if (!out->dir || !partition_lock_soon(p))
        return;
    if (p->log) {
        out->measured = true;
        out->damaged = p->damage.ranges > 0;
        out->expects_repair = partition_expects_repair_locked(p);
        out->segments = plog_is_loaded(p->log) ? plog_segments(p->log) : 0;
        out->size = (int64_t)plog_size(p->log);
        out->moved_bytes = p->move ? (int64_t)p->move->copied_bytes : -1;
        if (plog_is_loaded(p->log))
            out->unstable = p->state.high_watermark - plog_last_stable(p->log, p->state.high_watermark);
        out->lag = p->state.role == REPLICA_FOLLOWER ? p->follower_lag : 0;
        out->log_start = p->state.log_start;
        out->local_start = partition_local_start_locked(p);
        out->high_watermark = p->state.high_watermark;
        out->log_end = p->state.log_end;
    }
    mutex_unlock(&p->lock);
}

struct replica_sample replica_sample_one(struct broker *b, struct partition *p)
{
    struct replica_sample sample = {0};
    measure(p, &sample);
    return sample;
}

static void sample_topic(struct broker *b, const struct held_topic *held, struct topic_sample *t)
{
    struct uuid id = topic_id(t->topic);
    for (int32_t i = 0; i < held->count; i++) {
        struct partition *p = replica_manager_find(b->replicas, &id, held->indexes[i]);
        if (!p)
            continue;
        if (t->count == 0)
            t->traffic = traffic_of_topic(p->hot.traffic);
        t->replicas[t->count].index = held->indexes[i];
        measure(p, &t->replicas[t->count++]);
        partition_unref(p);
    }
}

struct broker_sample replica_sample_all(struct broker *b, const struct image *image, struct arena *arena)
{
    size_t count = (size_t)image_set_count(image, IMAGE_SET_REPLICA, b->settings.id);
    struct replica_sample *next = arena_zalloc(arena, count * sizeof *next);
    struct held_topics held = held_topics_of(image, IMAGE_SET_REPLICA, b->settings.id, arena);
    struct broker_sample all = {arena_alloc(arena, (size_t)held.count * sizeof *all.topics), 0};
    for (int32_t i = 0; i < held.count; i++) {
        struct topic_sample *t = &all.topics[all.count];
        *t = (struct topic_sample){.topic = held.items[i].topic, .replicas = next};
        sample_topic(b, &held.items[i], t);
        next += t->count;
        all.count += t->count > 0;
    }
    return all;
}

int64_t replica_sample_dir_bytes(struct broker_sample sample, const struct log_dir *dir)
{
    int64_t bytes = 0;
    for (int32_t t = 0; t < sample.count; t++)
        for (int32_t i = 0; i < sample.topics[t].count; i++)
            bytes += sample.topics[t].replicas[i].dir == dir ? sample.topics[t].replicas[i].size : 0;
    return bytes;
}

// Sets *end, raises *offset to the local start, finds its batch and prepares to verify it. ERR_AGAIN:
// `range`, an index or the whole log must be read from disk first.
static int locate(struct partition *p, log_offset *offset, bool wait, log_offset *end,
                  struct plog_range *range, struct plog_lack *lack, struct plog_verify **verify)
{
    if (!partition_lock_soon(p))
        return ERR_BUSY;
    int err = ERR_NOTLEADER;
    if (partition_may_locked(p, WORK_LEAD)) {
        struct errmsg ignored;
        log_offset start = partition_local_start_locked(p); // a remote record is at least as old
        *offset = *offset > start ? *offset : start;
        struct plog_read_args args = {.offset = *offset,
                                      .bound = p->state.high_watermark,
                                      .max_bytes = 1,
                                      .min_one = true,
                                      .nowait = !wait,
                                      .lack = lack};
        *end = args.bound;
        err = 0;
        if (args.offset < args.bound)
            err = plog_is_loaded(p->log) ? plog_read(p->log, &args, range, &ignored) : ERR_AGAIN;
        if (err == 0 && range->len > 0)
            err = plog_verify_begin(p->log, range, args.offset, lack, verify, &ignored);
    }
    mutex_unlock(&p->lock);
    return err;
}

// Whether the batch has all its records, and the newest is hardly later than the first. The header then
// misleads only if a later record is much older than the first, which is rare.
static bool is_narrow(const uint8_t *batch)
{
    return !batch_is_rewritten(batch) &&
           (uint64_t)batch_max_timestamp(batch) - (uint64_t)batch_base_timestamp(batch) <= NARROW_MS;
}

// Sets *timestamp to that of the first record from `offset` on. ERR_NOTFOUND: the batch has none.
static int walk(struct backlog_walks *walks, const uint8_t *batch, log_offset offset, time_ms *timestamp)
{
    uint64_t allowed = is_narrow(batch) ? NARROW_WALK_BYTES_MAX : WALK_BYTES_MAX;
    if (walks->bytes >= allowed)
        return ERR_TOO_LARGE;
    if (!walks->codecs)
        walks->codecs = codec_cache_create();
    const struct record_limits limits = {allowed - walks->bytes, WALK_BYTES_MAX};
    struct record_iter it;
    struct record r;
    struct errmsg ignored;
    int err;
    record_iter_init(&it, batch, walks->codecs, &limits);
    do
        err = record_iter_next(&it, &r, &ignored);
    while (err == 0 && r.offset < offset);
    uint64_t unpacked = limits.unpacked_bytes_max - (err == ERR_TOO_LARGE ? 0 : it.source.unpacked_left);
    walks->bytes += unpacked > batch_size(batch) ? unpacked : batch_size(batch);
    record_iter_fini(&it);
    if (err == 0)
        *timestamp = r.timestamp;
    return err;
}

// The time of the batch's first record from `offset` on. False: it has none, and the time is its newest.
//
// A group may stand in the middle of a batch whose timestamps are hours apart, and compaction may have
// removed the first records. The header would then give the age of a record that nobody waits for, so the
// records are walked. But a survey asks for thousands of positions every few seconds, and would time out
// just when groups are behind. So a request walks only so much. After that, and for records that cannot be
// walked, the newest timestamp gives the least age that the record can have.
static bool find_timestamp(struct backlog_walks *walks, const uint8_t *batch, log_offset offset,
                           time_ms *timestamp)
{
    *timestamp = batch_max_timestamp(batch);
    if (batch_count(batch) == 0)
        return false;
    if (batch_is_rewritten(batch) || (offset > batch_base_offset(batch) && !batch_is_append_time(batch)))
        return walk(walks, batch, offset, timestamp) != ERR_NOTFOUND;
    if (!batch_is_append_time(batch))
        *timestamp = batch_base_timestamp(batch);
    return true;
}

void backlog_walks_fini(struct backlog_walks *walks)
{
    codec_cache_destroy(walks->codecs);
}

static int64_t age_of(time_ms written, time_ms now)
{
    if (written < 0)
        return -1;
    return written < now ? now - written : 0;
}

log_offset replica_sample_backlog(struct broker *b, struct partition *p, struct backlog_walks *walks,
                                  log_offset *offset, int64_t *age_ms, bool *no_records)
{
    log_offset end = -1;
    *age_ms = -1;
    *no_records = false;
    bool again = true;
    bool read_ahead = false; // some file systems, such as overlayfs, never report pages as cached
    for (int i = 0; again && i < READS_MAX; i++) {
        struct plog_range range = {0};
        struct plog_verify *verify = NULL;
        struct plog_lack lack = {0};
        log_offset from = *offset;
        int err = locate(p, &from, read_ahead, &end, &range, &lack, &verify);
        read_ahead = err == ERR_AGAIN && range.file;
        again = false;
        if (lack.kind != PLOG_LACKS_NOTHING) {
            struct plog_owner owner = partition_log_owner(p);
            again = plog_load_index(&owner, lack);
        } else if (err == ERR_AGAIN) {
            again = range.file ? plog_range_readahead(&range) == 0 : partition_load(p) == KE_NONE;
        } else if (err == 0 && !verify) {
            *age_ms = 0;
            *no_records = true;
        } else if (err == 0) {
            uint8_t *batch = mem_alloc(range.len);
            if (plog_verify_run(verify, batch) == 0) {
                // The age of a batch that compaction has emptied stands if the reads run out behind it.
                time_ms written = -1;
                again = batch_is_control(batch) || !find_timestamp(walks, batch, from, &written);
                *offset = again ? batch_next_offset(batch) : *offset;
                if (!again || written >= 0)
                    *age_ms = age_of(written, node_wall(b->node));
            }
            mem_free(batch);
        }
        plog_verify_free(verify);
        plog_range_release(&range);
    }
    return end;
}
