// SPDX-License-Identifier: Apache-2.0
// Sets the bytes that each follower has copied in a window against those that were written.
#include "core/server/isr/backlog_meter.h"

#include "core/base/mem.h"
#include "core/base/rate_counter.h"
#include "core/metadata/demotion.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/partition/partition_throttle.h"

#define AGE_S_MAX 1000000
#define WINDOW_US 1000000 // the first reading tells of the window before it

struct follower_backlog {
    int64_t bytes, needed_bytes, moved_bytes; // in this window
    int32_t age_s;
    bool is_partial; // see the schema
    bool is_outside; // of some ISR, in this window
    mono_us since;   // when it was first outside, without a break; 0: it is not
    struct rate_counter copied, written, in_sync;
};

void backlog_meter_init(struct backlog_meter *m)
{
    hmap_init(&m->followers, HMAP_U64);
}

void backlog_meter_fini(struct backlog_meter *m)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&m->followers, &at));)
        mem_free(slot->value);
    hmap_fini(&m->followers);
}

static struct follower_backlog *follower_of(struct backlog_meter *m, broker_id id)
{
    struct follower_backlog *f = hmap_get_u64(&m->followers, (uint64_t)id);
    if (!f) {
        f = mem_zalloc(sizeof *f);
        (void)hmap_put_u64(&m->followers, (uint64_t)id, f);
    }
    return f;
}

// A follower that has not fetched from this leader yet lacks at least what this leader has appended.
static log_offset position_of(const struct partition_state *s, const struct replica_progress *o)
{
    log_offset end = o->log_end < 0 ? s->epoch_start : o->log_end;
    return end > s->log_start ? end : s->log_start;
}

// The exact position of an offset would have to be read from the disk, under the partition's lock. So the
// bytes are counted from the last time that the follower had everything. Where that is not known, as under a
// new leader, the count begins with the mean size of the log's records.
static int64_t lacked_bytes(const struct partition *p, const struct replica_progress *o, int64_t written)
{
    const struct partition_state *s = &p->state;
    int64_t offsets = s->log_end - position_of(s, o), size = p->log ? (int64_t)plog_size(p->log) : 0;
    int64_t counted = o->count.lacked + written - o->count.copied;
    if (offsets <= 0)
        return 0;
    if (o->count.end >= 0 && o->count.end <= o->log_end && counted > 0)
        return counted < size ? counted : size;
    return (int64_t)((double)size * (double)offsets / (double)(s->log_end - s->log_start));
}

bool backlog_meter_read_locked(struct backlog_meter *m, struct partition *p, mono_us now)
{
    MUST_HOLD(&p->lock);
    struct partition_state *s = &p->state;
    int64_t written = p->meter.unpaced_bytes;
    bool has_backlog = false;
    p->meter.unpaced_bytes = 0;
    for (struct replica_progress *o = s->others; o < s->others + s->others_count; o++) {
        struct follower_backlog *f = follower_of(m, o->id);
        int64_t copied = o->count.copied;
        bool is_demoted = demotion_leaves_isrs(o->demotion);
        o->count = (struct copy_count){
            .sent = o->count.sent, .lacked = lacked_bytes(p, o, written), .end = o->log_end};
        if (partition_state_in_maximal_isr(s, o->id)) {
            rate_counter_add(&f->in_sync, now, written);
        } else if (o->eligible && (is_demoted || o->log_end >= 0)) {
            int64_t bytes = position_of(s, o) < s->high_watermark ? o->count.lacked : 0;
            f->is_outside = true;
            if (partition_is_adding_locked(p, o->id)) {
                f->moved_bytes += bytes;
            } else {
                f->bytes += bytes;
                f->needed_bytes += s->isr_count <= partition_state_min_isr(s) ? bytes : 0;
            }
            f->is_partial |= o->log_end < 0;
            rate_counter_add(&f->copied, now, copied);
            rate_counter_add(&f->written, now, written);
            has_backlog |= bytes > 0 || o->log_end < 0;
        }
    }
    return has_backlog;
}

int32_t backlog_meter_sum_up(struct backlog_meter *m, mono_us now, struct kp_pace_report_backlog *rows)
{
    int32_t count = 0;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&m->followers, &at));) {
        struct follower_backlog *f = slot->value;
        if (!f->is_outside) {
            *f = (struct follower_backlog){0};
            continue;
        }
        if (f->since == 0)
            f->since = now > WINDOW_US ? now - WINDOW_US : 1;
        f->age_s = f->bytes + f->moved_bytes > 0 ? f->age_s + (f->age_s < AGE_S_MAX) : 0;
        if (count < LATENCY_REPLICAS_MAX)
            rows[count++] = (struct kp_pace_report_backlog){
                .broker_id = (broker_id)slot->key.u64,
                .bytes = f->bytes,
                .needed_bytes = f->needed_bytes,
                .moved_bytes = f->moved_bytes,
                .age_s = f->age_s,
                .is_partial = f->is_partial,
                .copy_rate = rate_round(rate_counter_rate(f->copied, f->since, now)),
                .write_rate = rate_round(rate_counter_rate(f->written, f->since, now)),
                .in_sync_rate = rate_round(rate_counter_rate(f->in_sync, f->since, now))};
        f->bytes = f->needed_bytes = f->moved_bytes = 0;
        f->is_outside = f->is_partial = false;
    }
    return count;
}
