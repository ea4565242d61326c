// SPDX-License-Identifier: Apache-2.0
// A share partition's place in the table, its queue of fetches, its view of the log, and acknowledgements.
#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/server/partition/partition_query.h"
#include "core/server/share/share_partition_priv.h"

#define KEY_PREFIX_BYTES (sizeof(struct uuid) + sizeof(partition_id))
#define SHORT_KEY_BYTES 256 // a key of this size is built on the stack

// ---- the table

static struct slice write_key(uint8_t *out, struct share_key key)
{
    memcpy(out, &key.topic_id, sizeof key.topic_id);
    bytes_store_be32(out + sizeof key.topic_id, (uint32_t)key.partition);
    memcpy(out + KEY_PREFIX_BYTES, key.group.data, key.group.len);
    return slice_of(out, KEY_PREFIX_BYTES + key.group.len);
}

static struct slice table_key_of(const struct share_partition *sp)
{
    return slice_of(sp->table_key, KEY_PREFIX_BYTES + sp->key.group.len);
}

size_t share_partition_bytes(struct slice group)
{
    return sizeof(struct share_partition) + KEY_PREFIX_BYTES + group.len + 2 * sizeof(struct hmap_slot);
}

static struct share_partition *find_locked(struct share_leader *leader, struct share_key key)
{
    MUST_HOLD(&leader->lock);
    uint8_t short_key[SHORT_KEY_BYTES];
    size_t len = KEY_PREFIX_BYTES + key.group.len;
    uint8_t *bytes = len <= sizeof short_key ? short_key : mem_alloc(len);
    struct share_partition *sp = hmap_get(&leader->partitions, write_key(bytes, key));
    if (bytes != short_key)
        mem_free(bytes);
    return sp && !atomic_load(&sp->retired) ? sp : NULL;
}

static struct share_partition *create_locked(struct broker_loop *loop, struct share_key key,
                                             struct partition *p)
{
    MUST_HOLD(&loop->broker->share_leader->lock);
    struct share_leader *leader = loop->broker->share_leader;
    struct share_partition *sp = mem_zalloc(sizeof *sp + KEY_PREFIX_BYTES + key.group.len);
    sp->leader = leader;
    sp->home = &leader->loops[loop->index];
    sp->partition = partition_ref(p);
    sp->key = key;
    sp->key.group.data = sp->table_key + KEY_PREFIX_BYTES;
    mutex_init(&sp->lock, LOCK_SHARE_PARTITION);
    sp->epoch = -1;
    sp->stored_start = SHARE_UNSET;
    watch_set_init(&sp->watches);
    sp->watch = (struct partition_watch){.set = &sp->watches, .wakes_on = WATCH_HIGH_WATERMARK};
    list_init(&sp->queue);
    list_init(&sp->unsent);
    list_init(&sp->sent);
    share_partition__init_home(sp);
    (void)hmap_put(&leader->partitions, write_key(sp->table_key, key), sp);
    return sp;
}

void share_partition_attach(struct fetch_waiter *waiter, struct broker_loop *loop, struct share_key key,
                            struct partition *p)
{
    struct share_leader *leader = loop->broker->share_leader;
    struct wake_list wl = {.count = 0};
    MUST(!waiter->partition);
    mutex_lock(&leader->lock);
    struct share_partition *sp = find_locked(leader, key);
    if (!sp)
        sp = create_locked(loop, key, p);
    atomic_fetch_add(&sp->waiters, 1);
    mutex_unlock(&leader->lock);

    waiter->partition = sp;
    mutex_lock(&sp->lock);
    if (sp->partition != p) // the replica has left this broker and come back
        share_partition__retire(sp, KE_NONE, NULL, &wl);
    waiter->read_wanted = sp->reads_wanted = sp->reads_begun + 1;
    sp->used_at = node_now(loop->requests.loop);
    share_partition__kick(sp);
    share_partition__unlock(sp, &wl);
}

bool share_partition_find(struct fetch_waiter *waiter, struct share_leader *leader, struct share_key key)
{
    MUST(!waiter->partition);
    mutex_lock(&leader->lock);
    waiter->partition = find_locked(leader, key);
    if (waiter->partition)
        atomic_fetch_add(&waiter->partition->waiters, 1);
    mutex_unlock(&leader->lock);
    return waiter->partition != NULL;
}

static void leave_queue(struct share_partition *sp, struct fetch_waiter *waiter)
{
    list_remove(&waiter->link);
    if (sp->woken == waiter)
        sp->woken = NULL;
}

void share_partition_detach(struct fetch_waiter *waiter)
{
    struct share_partition *sp = waiter->partition;
    struct wake_list wl = {.count = 0};
    if (!sp)
        return;
    mutex_lock(&sp->lock);
    leave_queue(sp, waiter);
    waiter->partition = NULL;
    if (atomic_fetch_sub(&sp->waiters, 1) == 1)
        share_partition__kick(sp);
    share_partition__unlock(sp, &wl);
}

bool share_partition_is_retired(const struct fetch_waiter *waiter)
{
    return atomic_load_explicit(&waiter->partition->retired, memory_order_relaxed);
}

void share_partition__leave_table(struct share_partition *sp)
{
    struct share_leader *leader = sp->leader;
    mutex_lock(&leader->lock);
    if (hmap_get(&leader->partitions, table_key_of(sp)) == sp)
        (void)hmap_remove(&leader->partitions, table_key_of(sp));
    share_counters_add(&leader->unloaded, &sp->window.counters);
    mutex_unlock(&leader->lock);
    sp->counted = true;
}

void share_partition__free(struct share_partition *sp)
{
    if (sp->phase >= SHARE_READING)
        partition_watch_remove(sp->partition, &sp->watch);
    watch_set_fini(&sp->watches);
    partition_unref(sp->partition);
    share_reader_close(sp->reader);
    plog_verified_release(&sp->verified);
    share_partition__free_job(sp->job);
    mem_free(sp->letters);
    mem_free(sp->written);
    window_fini(&sp->window);
    budget_add(sp->leader->budget, -sp->charged);
    mutex_fini(&sp->lock);
    mem_free(sp);
}

// ---- the queue

static void signal_waiter(struct fetch_waiter *waiter, struct wake_list *wl)
{
    atomic_store(&waiter->signalled, true);
    waiter_push(waiter->parked, wl);
}

static bool has_offer(const struct share_partition *sp)
{
    return share_partition__is_ready(sp) && !sp->retired && !sp->job && sp->dry_until == 0 &&
           window_next(&sp->window, 0, &sp->rules) < sp->readable_end;
}

static void wake_next(struct share_partition *sp, struct wake_list *wl)
{
    if (sp->woken || list_is_empty(&sp->queue) || !has_offer(sp))
        return;
    LIST_FOR_EACH(n, &sp->queue)
    {
        struct fetch_waiter *waiter = LIST_ENTRY(n, struct fetch_waiter, link);
        if (waiter->read_wanted <= sp->reads_done && waiter->declined_at != sp->changes) {
            sp->woken = waiter;
            signal_waiter(waiter, wl);
            return;
        }
    }
}

void share_partition__wake_loading(struct share_partition *sp, struct wake_list *wl)
{
    sp->changes++;
    wake_next(sp, wl);
    LIST_FOR_EACH(n, &sp->queue)
    {
        struct fetch_waiter *waiter = LIST_ENTRY(n, struct fetch_waiter, link);
        if (waiter->loading || sp->retired)
            signal_waiter(waiter, wl);
    }
}

void share_partition_leave_queue(struct fetch_waiter *waiter)
{
    struct share_partition *sp = waiter->partition;
    struct wake_list wl = {.count = 0};
    mutex_lock(&sp->lock);
    leave_queue(sp, waiter);
    share_partition__unlock(sp, &wl);
}

static void check_invariants(const struct share_partition *sp)
{
    if (sp->phase < SHARE_READING)
        MUST(!sp->calling);
    if (sp->phase != SHARE_RUNNING)
        MUST(sp->stored_start == SHARE_UNSET);
    if (sp->retired) {
        MUST(list_is_empty(&sp->unsent));
    } else {
        MUST(sp->error == KE_NONE);
        MUST(!sp->superseded);
    }
    if (!sp->calling || sp->call.op != SHARE_STATE_WRITE) {
        MUST(list_is_empty(&sp->sent));
        MUST(!sp->written);
    }
}

void share_partition__unlock(struct share_partition *sp, struct wake_list *wl)
{
    check_invariants(sp);
    wake_next(sp, wl);
    int64_t bytes = (int64_t)(share_partition_bytes(sp->key.group) + share_reader_memory(sp->reader) +
                              sp->window.runs_cap * sizeof *sp->window.runs);
    budget_add(sp->leader->budget, bytes - sp->charged);
    sp->charged = bytes;
    if (sp->window.unwritten && !sp->calling && sp->retry_at == 0 && !sp->retired)
        share_partition__kick(sp);
    mutex_unlock(&sp->lock);
    wake_list_send(wl);
}

void share_partition__kick(struct share_partition *sp)
{
    if (!sp->kicked)
        node_loop_post(share_partition__loop(sp), &sp->kick);
    sp->kicked = true;
}

void share_partition__settle(struct list *receipts, int16_t error, const char *message, struct wake_list *wl)
{
    for (struct list_node *n; (n = list_pop(receipts));) {
        struct share_receipt *r = LIST_ENTRY(n, struct share_receipt, link);
        struct share_writes *writes = r->writes;
        r->error = error;
        r->message = message;
        if (atomic_fetch_sub(&writes->pending, 1) == 1)
            waiter_push(writes->waiter, wl);
    }
}

static int16_t error_for_acks(const struct share_partition *sp)
{
    return (int16_t)(sp->error != KE_NONE ? sp->error : KE_NOT_LEADER_OR_FOLLOWER);
}

void share_partition__retire(struct share_partition *sp, int16_t error, const char *message,
                             struct wake_list *wl)
{
    if (sp->retired)
        return;
    sp->error = error;
    sp->message = message;
    atomic_store(&sp->retired, true);
    share_partition__close_reader(sp);
    share_partition__settle(&sp->unsent, error_for_acks(sp), message, wl);
    share_partition__wake_loading(sp, wl);
    share_partition__kick(sp);
}

// ---- the partition

void share_partition__close_reader(struct share_partition *sp)
{
    share_reader_close(sp->reader);
    sp->reader = NULL;
}

void share_partition__set_rules(struct share_partition *sp, const struct share_settings *settings)
{
    sp->rules = (struct window_rules){.locks_max = settings->record_locks_max,
                                      .lock_ms = settings->lock_duration_ms,
                                      .delivery_limit = settings->delivery_count_limit,
                                      .renewable = settings->renew_enabled,
                                      .dead_letters = settings->dead_letter_topic.len > 0};
    if (sp->rules.locks_max > SHARE_LOCKS_PRESSED && !budget_has_room(sp->leader->budget, 0))
        sp->rules.locks_max = SHARE_LOCKS_PRESSED;
    if (sp->committed != settings->read_committed)
        share_partition__close_reader(sp);
    sp->committed = settings->read_committed;
}

// If the epoch has risen by one, as in a reassignment, no other broker can have led, and the locks stay.
void share_partition__look(struct share_partition *sp, bool watch, struct wake_list *wl)
{
    struct partition *p = sp->partition;
    if (sp->retired || (sp->phase == SHARE_NEW && partition_needs_load(p)))
        return;
    struct partition_snapshot s;
    log_offset stable = -1;
    bool leads_on = partition_watch_end(p, sp->epoch, watch ? &sp->watch : NULL, &sp->waiter, &s,
                                        sp->committed ? &stable : NULL);
    if (!leads_on) {
        sp->superseded = sp->phase >= SHARE_READING && s.epoch != sp->epoch;
        share_partition__retire(sp, s.error, NULL, wl);
        return;
    }
    log_offset end = sp->committed ? stable : s.high_watermark;
    sp->changes += end != sp->readable_end;
    sp->readable_end = end;
    sp->epoch = s.epoch;
    if (sp->phase < SHARE_READING)
        sp->phase = SHARE_READING;
    sp->log_start = s.log_start;
    sp->high_watermark = s.high_watermark;
    sp->knows_end = s.knows_end;
    if (sp->phase == SHARE_RUNNING)
        window_trim(&sp->window, sp->log_start);
}

// ---- giving back

static void await_write(struct share_partition *sp, struct share_receipt *receipt)
{
    atomic_fetch_add(&receipt->writes->pending, 1);
    list_add_tail(&sp->unsent, &receipt->link);
}

void share_partition_acknowledge(struct fetch_waiter *waiter, const struct share_settings *settings,
                                 window_holder holder, const struct window_ack *acks, int32_t count,
                                 mono_us now, struct share_receipt *receipt)
{
    struct share_partition *sp = waiter->partition;
    struct wake_list wl = {.count = 0};
    struct window_verdict verdict = {.error = KE_INVALID_RECORD_STATE,
                                     .message = "The locks were lost when the partition changed its leader."};
    mutex_lock(&sp->lock);
    sp->used_at = now;
    share_partition__set_rules(sp, settings);
    share_partition__look(sp, false, &wl);
    if (sp->retired)
        verdict = (struct window_verdict){.error = error_for_acks(sp), .message = sp->message};
    else if (share_partition__is_ready(sp))
        verdict = window_acknowledge(&sp->window, holder, acks, count, &sp->rules, now);
    if (verdict.error == KE_NONE && now > sp->read.seen_us + PROGRESS_GAUGE_US)
        (void)progress_gauge_read(&sp->read, sp->window.start + window_summarize(&sp->window).finished, now);
    receipt->error = verdict.error;
    receipt->message = verdict.message;
    if (verdict.pending)
        await_write(sp, receipt);
    else if (verdict.error == KE_NONE && now + (mono_us)sp->rules.lock_ms * 1000 < sp->timer_due)
        share_partition__kick(sp); // a lock was renewed for less than it had left
    share_partition__unlock(sp, &wl);
}

void share_partition_abandon(struct fetch_waiter *waiter, window_holder holder, struct share_receipt *receipt)
{
    struct share_partition *sp = waiter->partition;
    struct wake_list wl = {.count = 0};
    mutex_lock(&sp->lock);
    if (!sp->retired && window_abandon(&sp->window, holder, &sp->rules) && receipt)
        await_write(sp, receipt);
    share_partition__unlock(sp, &wl);
}

bool share_partition_is_held_by(struct fetch_waiter *waiter, window_holder holder)
{
    struct share_partition *sp = waiter->partition;
    mutex_lock(&sp->lock);
    bool held = !sp->retired && window_is_held_by(&sp->window, holder);
    mutex_unlock(&sp->lock);
    return held;
}
