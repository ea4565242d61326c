// SPDX-License-Identifier: Apache-2.0
// What a log knows of itself: offsets, segments, indexes in memory, remembered positions.
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log_impl.h"
#include "storage/log/tier/log_prefix.h"

// ---- accessors --------------------------------------------------------------------------------------------
const char *plog_topic(const struct partition_log *log)
{
    return log->topic;
}
partition_id plog_partition(const struct partition_log *log)
{
    return log->partition;
}
struct uuid plog_topic_id(const struct partition_log *log)
{
    return log->topic_id;
}
struct log_dir *plog_dir(const struct partition_log *log)
{
    return log->dir;
}
log_offset plog_start_offset(const struct partition_log *log)
{
    return plog__load(&log->start);
}
log_offset plog_end_offset(const struct partition_log *log)
{
    return plog__load(&log->end);
}
log_offset plog_durable_offset(const struct partition_log *log)
{
    log_offset recovery = plog__load(&log->recovery);
    return log->loaded && log->loaded->journaled.written > recovery ? log->loaded->journaled.written
                                                                    : recovery;
}

log_offset plog_recovery_point(const struct partition_log *log)
{
    return plog__load(&log->recovery);
}
log_offset plog_high_watermark(const struct partition_log *log)
{
    return plog__load(&log->watermark);
}
uint64_t plog_size(const struct partition_log *log)
{
    return log->size;
}

struct plog_adoption plog_adoption(const struct partition_log *log)
{
    return log->adoption;
}

void plog_set_config(struct partition_log *log, struct log_config *config)
{
    struct log_config *old = log->config;
    log->config = log_config_ref(config);
    log->rests_until = 0;
    if (old->flush_messages != 1)
        log->flushes_each_from = plog__load(&log->end);
    log_config_unref(old);
    log_synced__note(log);
}

time_ms plog_active_created(const struct partition_log *log)
{
    const struct segment *s = plog__active(log);
    return s ? s->created : -1;
}

log_offset plog_active_base(struct partition_log *log)
{
    struct errmsg msg;
    const struct segment *s = plog__need(log, &msg) ? NULL : plog__active(log);
    return s ? s->base : plog__load(&log->end);
}

unsigned plog_segments(struct partition_log *log)
{
    struct errmsg msg;
    return plog__need(log, &msg) ? 0 : log->loaded->count;
}

// ---- segments ---------------------------------------------------------------------------------------------
int plog__open(struct partition_log *log, struct segment *s, struct vfs_file **out, struct errmsg *msg)
{
    *out = file_cache_peek(log->dir->files, &s->file);
    if (*out)
        return 0;
    struct segment_place at = plog__place(log);
    return segment_open(s, &at, 0, out, msg);
}

unsigned plog__segment_index(const struct partition_log *log, log_offset offset)
{
    const struct log_loaded *l = log->loaded;
    unsigned lo = 0, hi = l->count; // first with a base above
    while (lo < hi) {
        unsigned mid = lo + (hi - lo) / 2;
        if (l->segments[mid]->base <= offset)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo ? lo - 1 : 0;
}

void plog__segment_add(struct partition_log *log, struct segment *s)
{
    struct log_loaded *l = log->loaded;
    MUST(l->count == 0 || l->segments[l->count - 1]->base < s->base);
    if (l->count == l->cap) {
        l->cap = l->cap ? l->cap * 2 : 1;
        l->segments = mem_realloc(l->segments, l->cap * sizeof(*l->segments));
    }
    s->epoch_limit = l->epoch_limit;
    l->segments[l->count++] = s;
}

void plog__segment_insert(struct partition_log *log, unsigned i, struct segment *s)
{
    struct log_loaded *l = log->loaded;
    l->cap = ++l->count;
    l->segments = mem_realloc(l->segments, l->cap * sizeof(struct segment *));
    memmove(l->segments + i + 1, l->segments + i, (l->count - 1 - i) * sizeof(struct segment *));
    s->epoch_limit = l->epoch_limit;
    l->segments[i] = s;
}

void plog__note_first(struct partition_log *log)
{
    const struct log_loaded *l = log->loaded;
    plog__store(&log->first_base, l->count ? l->segments[0]->base : plog__load(&log->end));
}

log_offset plog__segment_end(const struct partition_log *log, unsigned i)
{
    const struct log_loaded *l = log->loaded;
    return i + 1 < l->count ? l->segments[i + 1]->base : plog__load(&log->end);
}

time_ms plog__segment_time_unlocking(struct partition_log *log, unsigned i, struct mutex *lock)
{
    struct log_loaded *l = log->loaded;
    struct segment *s = l->segments[i];
    if (i + 1 == l->count)
        return s->index->max_timestamp;
    if (s->max_timestamp == SEGMENT_TIME_UNKNOWN) {
        struct errmsg msg;
        if (plog__index_unlocking(log, i, true, lock, &msg))
            return -1;
        s->max_timestamp = s->index->times_count ? s->index->times[s->index->times_count - 1].timestamp : -1;
    }
    // The newest records may have been in a damaged range, and retention must not take their copies too
    // early.
    bool ends_in_damage =
        s->damaged_ranges_count && s->damaged_ranges[s->damaged_ranges_count - 1].end == s->size;
    time_ms later = ends_in_damage ? plog__segment_time_unlocking(log, i + 1, lock) : -1;
    return later > s->max_timestamp ? later : s->max_timestamp;
}

time_ms plog__segment_time(struct partition_log *log, unsigned i)
{
    return plog__segment_time_unlocking(log, i, NULL);
}

// ---- remembered positions ---------------------------------------------------------------------------------
void plog__hint(struct partition_log *log, log_offset offset, log_offset base, uint64_t pos)
{
    struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < LOG_HINTS; i++)
        if (l->hints[i].offset == offset)
            return;
    l->hints[l->hint_next] = (struct log_hint){offset, base, pos};
    l->hint_next = (l->hint_next + 1) % LOG_HINTS;
}

bool plog__hint_find(const struct partition_log *log, log_offset offset, log_offset base, uint64_t *pos)
{
    const struct log_loaded *l = log->loaded;
    for (unsigned i = 0; i < LOG_HINTS; i++) {
        if (l->hints[i].offset == offset && l->hints[i].base == base) {
            *pos = l->hints[i].pos;
            return true;
        }
    }
    return false;
}

void plog__hints_clear(struct partition_log *log)
{
    for (unsigned i = 0; i < LOG_HINTS; i++)
        log->loaded->hints[i].offset = -1;
}

// ---- leader epochs ----------------------------------------------------------------------------------------
leader_epoch plog_last_epoch(struct partition_log *log)
{
    leader_epoch idle = log->epoch_due >= 0 ? log->epoch_due : log->expected.last_epoch;
    leader_epoch last = log->loaded ? epoch_cache_last(&log->loaded->epochs) : idle;
    if (last >= 0)
        return last;
    struct epoch_cache older = plog__prefix_epochs(log);
    return epoch_cache_last(&older);
}

leader_epoch plog_epoch_of(struct partition_log *log, log_offset offset)
{
    struct errmsg msg;
    if (plog__need(log, &msg))
        return -1;
    leader_epoch epoch = epoch_cache_at(&log->loaded->epochs, offset);
    if (epoch >= 0 || offset >= plog__load(&log->start))
        return epoch;
    struct epoch_cache older = plog__prefix_epochs(log);
    return epoch_cache_at(&older, offset);
}

bool plog_end_of_epoch(struct partition_log *log, leader_epoch epoch, leader_epoch *found, log_offset *end)
{
    struct errmsg msg;
    *found = -1;
    *end = -1;
    if (plog__need(log, &msg))
        return false;
    if (epoch_cache_end_of(&log->loaded->epochs, epoch, plog__load(&log->end), found, end))
        return true;
    struct epoch_cache older = plog__prefix_epochs(log);
    return epoch_cache_end_of(&older, epoch, plog__load(&log->start), found, end);
}

log_offset plog_start_after_epoch(struct partition_log *log, leader_epoch epoch)
{
    struct errmsg msg;
    if (plog__need(log, &msg))
        return -1;
    struct epoch_cache older = plog__prefix_epochs(log);
    log_offset start = epoch_cache_start_after(&older, epoch);
    return start >= 0 ? start : epoch_cache_start_after(&log->loaded->epochs, epoch);
}

int plog_assign_epoch(struct partition_log *log, leader_epoch epoch, log_offset start, struct errmsg *msg)
{
    if (!log->loaded)
        log->epoch_due = epoch;
    else
        plog__begin_epoch(log, epoch, start);
    log->may_set_flag = true;
    plog__end_announcement(log);
    log_synced__note(log);
    return plog__need_online(log, msg);
}

void plog_drop_empty_epochs(struct partition_log *log)
{
    epoch_cache_truncate_end(&log->loaded->epochs, plog__load(&log->end));
    log->changed = true;
}

void plog__note_epoch(struct partition_log *log, const uint8_t *batch)
{
    struct epoch_cache *c = &log->loaded->epochs;
    leader_epoch epoch = batch_leader_epoch(batch);
    if (epoch < 0 || batch_base_offset(batch) < log->loaded->epoch_limit) // -1: written before epochs were
        return;
    if (epoch != epoch_cache_last(c) || batch_base_offset(batch) < c->list[c->count - 1].start)
        (void)epoch_cache_observe(c, epoch, batch_base_offset(batch));
}
