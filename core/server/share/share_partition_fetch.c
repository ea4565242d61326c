// SPDX-License-Identifier: Apache-2.0
// A fetch's visit to a share partition: its turn in the queue, the log's batches and the window's decision.
#include "core/base/mem.h"
#include "core/server/partition/partition_usage.h"
#include "core/server/partition/traffic.h"
#include "core/server/share/share_partition_priv.h"

#define READS_MAX 32   // of one visit, so that it does not hold up its loop
#define DRY_US 1000000 // a read that gave nothing is repeated after this long, unless the partition changes

// Neighbouring batches of the current reader that are not in the response yet.
struct piece {
    uint32_t pos, len;
};

static void send_piece(const struct share_partition *sp, struct share_visit *v, struct piece *piece)
{
    if (piece->len == 0)
        return;
    if (!v->records) {
        v->records = arena_alloc(v->claim.arena, sizeof *v->records);
        rope_init(v->records);
    }
    share_reader_send(sp->reader, piece->pos, piece->len, v->records);
    piece->len = 0;
}

static void read_log(struct share_partition *sp, const struct share_visit *v, log_offset offset, size_t bytes,
                     struct partition_read *out, struct wake_list *wl)
{
    struct partition_read_args args = {.offset = offset,
                                       .current_epoch = -1,
                                       .last_epoch = -1,
                                       .max_bytes = bytes,
                                       .min_one = true,
                                       .committed = sp->committed,
                                       .verified = &sp->verified,
                                       .reader = READER_CONSUMER};
    partition_read(sp->partition, &args, v->wall, out, wl);
}

// An empty read says nothing about the offsets that it did not reach: they may be on their way from a store.
static void note_dry(struct share_partition *sp, const struct share_visit *v,
                     const struct partition_read *read)
{
    sp->dry_until = v->claim.now + (read->throttled_ms > 0 ? (mono_us)read->throttled_ms * 1000 : DRY_US);
    share_partition__kick(sp);
}

static bool open_reader(struct share_partition *sp, struct share_visit *v, log_offset offset,
                        struct wake_list *wl)
{
    struct partition_read read;
    size_t bytes = share_reader_read_bytes(sp->large_batches);
    share_partition__close_reader(sp);
    read_log(sp, v, offset, bytes, &read, wl);
    plog_verified_release(&sp->verified);
    if (read.error != KE_NONE && read.error != KE_OFFSET_OUT_OF_RANGE)
        v->error = read.error;
    else if (read.error == KE_NONE && read.cold)
        share_partition__read_ahead(sp, bytes, &read);
    else if (read.range.len > 0 && read.epoch == sp->epoch) // the watch reports a new log start or epoch
        sp->reader = share_reader_open(sp->partition, offset, &read, &v->error);
    if (sp->reader)
        sp->large_batches = share_reader_has_large_batches(sp->reader);
    else if (v->error == KE_NONE && !sp->job)
        note_dry(sp, v, &read);
    partition_read_release(&read);
    return sp->reader != NULL;
}

// Returns the offset to go on from, or WINDOW_NO_OFFSET if the response is full.
static log_offset take_batch(struct share_partition *sp, struct share_visit *v, log_offset next,
                             struct piece *piece)
{
    const struct read_batch *b = share_reader_find(sp->reader, next);
    if (b->first > next || b->is_skipped) {
        log_offset last = b->is_skipped ? b->last : b->first - 1;
        window_skip(&sp->window, next, last);
        return last + 1;
    }
    if (v->bytes + b->size > v->bytes_max && !(v->first_batch_whole && v->bytes == 0))
        return WINDOW_NO_OFFSET;
    if (window_acquire(&sp->window, &v->claim, b->first, b->last)) {
        if (piece->pos + piece->len != b->pos)
            send_piece(sp, v, piece);
        piece->pos = piece->len == 0 ? b->pos : piece->pos;
        piece->len += b->size;
        v->bytes += b->size;
    }
    return v->claim.done ? WINDOW_NO_OFFSET : b->last + 1;
}

// Readers may take half of the budget's share, and leave the rest to sessions.
static bool keeps_reader(const struct share_partition *sp)
{
    const struct budget_share *budget = sp->leader->budget;
    return share_reader_covers(sp->reader, sp->window.end) &&
           (!budget || budget_has_room(budget, budget->limit / 2));
}

// Without a delivery limit, a few jobs that each take long to fail are always due again, and would keep a
// worker from ever reaching a later one. So they take turns with the records that were never delivered.
static log_offset first_to_offer(const struct share_partition *sp)
{
    bool has_new = window_next(&sp->window, sp->window.end, &sp->rules) < sp->readable_end;
    return has_new && sp->rules.delivery_limit == 0 && sp->last_delivery_count > 2 ? sp->window.end : 0;
}

static void acquire(struct share_partition *sp, struct share_visit *v, struct wake_list *wl)
{
    struct piece piece = {0};
    int reads = 0;
    v->claim.rules = &sp->rules;
    if (sp->reader && !share_reader_is_trusted(sp->reader, v->wall))
        share_partition__close_reader(sp);
    for (log_offset next = first_to_offer(sp); next != WINDOW_NO_OFFSET;
         next = take_batch(sp, v, next, &piece)) {
        next = window_next(&sp->window, next, &sp->rules);
        if (next >= sp->readable_end)
            break;
        if (share_reader_covers(sp->reader, next))
            continue;
        send_piece(sp, v, &piece);
        if (reads++ == READS_MAX || !open_reader(sp, v, next, wl))
            break;
    }
    send_piece(sp, v, &piece);
    window_claim_end(&sp->window, &v->claim);
    if (v->claim.ranges_count > 0)
        sp->last_delivery_count = v->claim.ranges[v->claim.ranges_count - 1].count;
    traffic_add(sp->partition, TRAFFIC_BYTES_OUT, v->bytes);
    partition_usage_count_read(sp->partition, v->bytes);
    if (!keeps_reader(sp))
        share_partition__close_reader(sp);
    mono_us due_in = sp->reader ? SHARE_READER_KEEP_US : (mono_us)sp->rules.lock_ms * 1000;
    if ((sp->reader || v->bytes > 0) && v->claim.now + due_in < sp->timer_due)
        share_partition__kick(sp);
}

static void measure(struct share_partition *sp, struct share_visit *v, struct wake_list *wl)
{
    struct partition_read read;
    log_offset next = window_next(&sp->window, 0, &sp->rules);
    if (next >= sp->readable_end)
        return;
    read_log(sp, v, next, (size_t)v->bytes_max, &read, wl);
    // Whatever cannot be measured counts as enough, so that the fetch goes on to deal with it.
    bool exact = read.error == KE_NONE && !read.cold && !read.range.limited && !read.older_segment &&
                 read.range.len > 0;
    v->bytes = exact ? (int64_t)read.range.len : v->bytes_max;
    partition_read_release(&read);
}

static enum share_outcome outcome_of(const struct share_partition *sp, const struct fetch_waiter *waiter,
                                     struct share_visit *v)
{
    if (sp->retired) {
        v->error = sp->error;
        v->message = sp->message;
        return sp->error == KE_NONE ? SHARE_RELOAD : SHARE_FAILED;
    }
    if (v->bytes > 0) // the next fetch meets whatever has ended this one
        return SHARE_SERVED;
    if (v->error != KE_NONE)
        return SHARE_FAILED;
    bool loading = !share_partition__is_ready(sp) || waiter->read_wanted > sp->reads_done || sp->job;
    return loading ? SHARE_LOADING : SHARE_SERVED;
}

static enum share_outcome visit(struct fetch_waiter *waiter, struct share_visit *v, bool peek)
{
    struct share_partition *sp = waiter->partition;
    struct wake_list wl = {.count = 0};
    mutex_lock(&sp->lock);
    atomic_store_explicit(&waiter->signalled, false, memory_order_relaxed);
    sp->used_at = v->claim.now;
    share_partition__set_rules(sp, v->settings);
    share_partition__look(sp, true, &wl);
    bool its_turn = !sp->woken || sp->woken == waiter || v->out_of_turn || peek;
    if (sp->woken == waiter)
        sp->woken = NULL;
    if (its_turn && sp->dry_until == 0 && outcome_of(sp, waiter, v) == SHARE_SERVED)
        (peek ? measure : acquire)(sp, v, &wl);
    enum share_outcome outcome = outcome_of(sp, waiter, v);
    waiter->loading = outcome == SHARE_LOADING;
    waiter->declined_at = peek ? sp->changes : sp->changes - 1;
    if (!v->waiter || (v->bytes > 0 && !peek) || outcome == SHARE_RELOAD || outcome == SHARE_FAILED) {
        list_remove(&waiter->link);
    } else if (!list_is_linked(&waiter->link)) {
        waiter->parked = v->waiter;
        list_add_tail(&sp->queue, &waiter->link);
    }
    share_partition__unlock(sp, &wl);
    return outcome;
}

enum share_outcome share_partition_fetch(struct fetch_waiter *waiter, struct share_visit *v)
{
    return visit(waiter, v, false);
}

enum share_outcome share_partition_peek(struct fetch_waiter *waiter, struct share_visit *v)
{
    return visit(waiter, v, true);
}
