// SPDX-License-Identifier: Apache-2.0
// Windowed rates and token buckets, in a table keyed by who shares them.
#include "core/security/quota_usage.h"

#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/base/strbuf.h"

#define IDLE_BYTES_MAX                                                                                       \
    (8U << 20) // of released usages: under a default quota, clients choose how many there are

struct window {
    int64_t start_ms, last_ms; // when it began, and when it was last added to
    double sum;
    int64_t throttles, throttle_ms; // number and sum of the pauses
};

struct quota_ledger {
    int32_t windows;
    int64_t window_ms;
    struct mutex lock; // guards the rest, and `refs` and `idle_link` of each usage
    struct hmap by_key;
    struct list idle; // released usages, oldest first
    size_t idle_bytes;
};

struct quota_usage {
    struct quota_ledger *ledger;
    enum quota_kind kind;
    struct slice key;             // stored after the ring
    struct slice user, client_id; // the end of the key
    size_t bytes;                 // of this allocation
    unsigned refs;
    struct list_node idle_link;

    struct mutex lock; // guards the rest
    double limit;
    double tokens;
    int32_t pause_ms;        // the last throttle time
    int64_t paused_until_ms; // and its end
    int64_t now_ms;          // latest time seen; the clocks of different loops are slightly apart
    int64_t used, current;   // windows of the ring in use, and the one being filled
    struct window ring[];    // ledger->windows + 1
};

struct quota_ledger *quota_ledger_create(int32_t windows, int32_t window_seconds)
{
    struct quota_ledger *ledger = mem_zalloc(sizeof *ledger);
    ledger->windows = windows;
    ledger->window_ms = (int64_t)window_seconds * 1000;
    mutex_init(&ledger->lock, LOCK_QUOTA_LEDGER);
    hmap_init_for_peers(&ledger->by_key, HMAP_SLICE);
    list_init(&ledger->idle);
    return ledger;
}

static void usage_free(struct quota_usage *u)
{
    (void)hmap_remove(&u->ledger->by_key, u->key);
    mutex_fini(&u->lock);
    mem_free(u);
}

void quota_ledger_free(struct quota_ledger *ledger)
{
    if (!ledger)
        return;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&ledger->by_key, &at)) != NULL;)
        usage_free(slot->value);
    hmap_fini(&ledger->by_key);
    mutex_fini(&ledger->lock);
    mem_free(ledger);
}

static double amount_in(const struct quota_usage *u, int32_t windows)
{
    return u->limit * windows * (double)u->ledger->window_ms / 1000;
}

static struct quota_usage *usage_create(struct quota_ledger *ledger, const struct quota *quota,
                                        struct slice key)
{
    size_t key_at = sizeof(struct quota_usage) + ((size_t)ledger->windows + 1) * sizeof(struct window);
    struct quota_usage *u = mem_zalloc(key_at + key.len);
    u->ledger = ledger;
    u->kind = quota->kind;
    u->key = slice_of(memcpy((char *)u + key_at, key.data, key.len), key.len);
    u->client_id = slice_of(u->key.data + key.len - quota->client_id.len, quota->client_id.len);
    u->user = slice_of(u->client_id.data - quota->user.len, quota->user.len);
    u->bytes = key_at + key.len;
    u->limit = quota->limit;
    u->tokens = amount_in(u, ledger->windows);
    mutex_init(&u->lock, LOCK_QUOTA_USAGE);
    (void)hmap_put(&ledger->by_key, u->key, u);
    return u;
}

struct quota_usage *quota_usage_acquire(struct quota_ledger *ledger, const struct quota *quota)
{
    if (quota->limit == 0)
        return NULL;
    struct strbuf key;
    strbuf_init(&key);
    strbuf_printf(&key, "%d %zu ", (int)quota->kind, quota->user.len);
    strbuf_add_slice(&key, quota->user);
    strbuf_add_slice(&key, quota->client_id);

    mutex_lock(&ledger->lock);
    struct quota_usage *u = hmap_get(&ledger->by_key, strbuf_slice(&key));
    if (!u) {
        u = usage_create(ledger, quota, strbuf_slice(&key));
    } else if (u->refs == 0) {
        list_remove(&u->idle_link);
        ledger->idle_bytes -= u->bytes;
    }
    u->refs++;
    mutex_unlock(&ledger->lock);
    strbuf_fini(&key);

    mutex_lock(&u->lock);
    u->limit = quota->limit;
    mutex_unlock(&u->lock);
    return u;
}

void quota_usage_release(struct quota_usage *u)
{
    if (!u)
        return;
    struct quota_ledger *ledger = u->ledger;
    mutex_lock(&ledger->lock);
    if (--u->refs == 0) {
        list_add_tail(&ledger->idle, &u->idle_link);
        ledger->idle_bytes += u->bytes;
    }
    while (ledger->idle_bytes > IDLE_BYTES_MAX) {
        struct quota_usage *oldest = LIST_ENTRY(list_pop(&ledger->idle), struct quota_usage, idle_link);
        ledger->idle_bytes -= oldest->bytes;
        usage_free(oldest);
    }
    mutex_unlock(&ledger->lock);
}

// Returns the milliseconds that have passed since the last call.
static int64_t advance_clock(struct quota_usage *u, mono_us now)
{
    int64_t passed = (int64_t)(now / 1000) - u->now_ms;
    if (passed < 0)
        return 0;
    u->now_ms += passed;
    return passed;
}

static struct window *current_window(struct quota_usage *u)
{
    if (u->used == 0 || u->now_ms - u->ring[u->current].start_ms >= u->ledger->window_ms) {
        u->current =
            u->used <= u->ledger->windows ? u->used++ : (u->current + 1) % ((int64_t)u->ledger->windows + 1);
        u->ring[u->current] = (struct window){.start_ms = u->now_ms, .last_ms = u->now_ms};
    }
    return &u->ring[u->current];
}

// The milliseconds that a rate is measured over. A short history counts as if empty windows came before it.
static double measured_ms(const struct quota_ledger *ledger, int64_t history_ms)
{
    if (history_ms / ledger->window_ms < ledger->windows - 1)
        history_ms = (ledger->windows - 1) * ledger->window_ms + history_ms % ledger->window_ms;
    return history_ms > 0 ? (double)history_ms : 1;
}

// The pause after which the measured rate is back at the limit.
static int32_t throttle_time(struct quota_usage *u)
{
    int64_t windows = u->ledger->windows, window_ms = u->ledger->window_ms, span_ms = 0;
    double sum = 0;
    for (struct window *w = u->ring; w < u->ring + u->used; w++) {
        if (u->now_ms - w->last_ms >= windows * window_ms)
            *w = (struct window){.start_ms = u->now_ms, .last_ms = u->now_ms};
        if (u->now_ms - w->start_ms > span_ms)
            span_ms = u->now_ms - w->start_ms;
        sum += w->sum;
    }
    double span = measured_ms(u->ledger, span_ms);
    int32_t ms = quota_round_ms((sum / (span / 1000) - u->limit) / u->limit * span);
    bool capped = u->kind == QUOTA_REQUEST || u->kind == QUOTA_CONNECTION;
    return capped && ms > window_ms ? (int32_t)window_ms : ms;
}

int32_t quota_usage_record(struct quota_usage *u, double amount, mono_us now)
{
    mutex_lock(&u->lock);
    if (amount >= 0) // a refund stays in the window of its charge
        (void)advance_clock(u, now);
    struct window *w = current_window(u);
    w->sum += amount;
    w->last_ms = u->now_ms;
    int32_t ms = throttle_time(u);
    mutex_unlock(&u->lock);
    return ms;
}

double quota_usage_burst(struct quota_usage *u)
{
    mutex_lock(&u->lock);
    double burst = amount_in(u, u->ledger->windows - 1);
    mutex_unlock(&u->lock);
    return burst;
}

double quota_usage_take_tokens(struct quota_usage *u, double amount, mono_us now)
{
    mutex_lock(&u->lock);
    double full = amount_in(u, u->ledger->windows);
    double refilled = u->tokens + u->limit * ((double)advance_clock(u, now) / 1000);
    double left = u->tokens = (refilled < full ? refilled : full) - amount;
    mutex_unlock(&u->lock);
    return left;
}

// ---- figures

void quota_usage_note_throttle(struct quota_usage *u, int32_t ms, mono_us now)
{
    mutex_lock(&u->lock);
    struct window *w = current_window(u);
    w->last_ms = u->now_ms;
    w->throttles++;
    w->throttle_ms += ms;
    u->pause_ms = ms;
    u->paused_until_ms = (int64_t)(now / 1000) + ms;
    mutex_unlock(&u->lock);
}

static struct quota_figures figures_of(struct quota_usage *u, int64_t now_ms)
{
    const struct quota_ledger *ledger = u->ledger;
    struct window all = {.start_ms = now_ms};
    struct quota_figures out = {0};
    mutex_lock(&u->lock);
    for (const struct window *w = u->ring; w < u->ring + u->used; w++) {
        if (now_ms - w->last_ms >= ledger->windows * ledger->window_ms)
            continue;
        all.start_ms = w->start_ms < all.start_ms ? w->start_ms : all.start_ms;
        all.sum += w->sum;
        all.throttles += w->throttles;
        all.throttle_ms += w->throttle_ms;
    }
    if (all.throttles > 0)
        out.throttle_ms = (double)all.throttle_ms / (double)all.throttles;
    else if (now_ms < u->paused_until_ms)
        out.throttle_ms = u->pause_ms;
    mutex_unlock(&u->lock);
    out.rate = all.sum > 0 ? all.sum * 1000 / measured_ms(ledger, now_ms - all.start_ms) : 0;
    return out;
}

struct quota_figures *quota_ledger_figures(struct quota_ledger *ledger, enum quota_kind kind, mono_us now,
                                           struct arena *arena, size_t *count)
{
    *count = 0;
    if (!ledger)
        return NULL;
    mutex_lock(&ledger->lock);
    struct quota_figures *all = arena_alloc(arena, hmap_count(&ledger->by_key) * sizeof *all);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&ledger->by_key, &at)) != NULL;) {
        struct quota_usage *u = slot->value;
        if (u->kind != kind)
            continue;
        struct quota_figures f = figures_of(u, (int64_t)(now / 1000));
        if (u->refs == 0 && f.rate == 0 && f.throttle_ms == 0)
            continue;
        f.user = arena_dup_slice(arena, u->user);
        f.client_id = arena_dup_slice(arena, u->client_id);
        all[(*count)++] = f;
    }
    mutex_unlock(&ledger->lock);
    return all;
}
