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
    struct slice key; // stored after the ring
    size_t bytes;     // of this allocation
    unsigned refs;
    struct list_node idle_link;

    struct mutex lock; // guards the rest
    double limit;
    double tokens;
    int64_t now_ms;        // latest time seen; the clocks of different loops are slightly apart
    int64_t used, current; // windows of the ring in use, and the one being filled
    struct window ring[];  // ledger->windows + 1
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
        u->ring[u->current] = (struct window){u->now_ms, u->now_ms, 0};
    }
    return &u->ring[u->current];
}

// The pause after which the measured rate is back at the limit.
static int32_t throttle_time(struct quota_usage *u)
{
    int64_t windows = u->ledger->windows, window_ms = u->ledger->window_ms, span_ms = 0;
    double sum = 0;
    for (struct window *w = u->ring; w < u->ring + u->used; w++) {
        if (u->now_ms - w->last_ms >= windows * window_ms)
            *w = (struct window){u->now_ms, u->now_ms, 0};
        if (u->now_ms - w->start_ms > span_ms)
            span_ms = u->now_ms - w->start_ms;
        sum += w->sum;
    }
    if (span_ms / window_ms < windows - 1) // a short history counts as if empty windows came before it
        span_ms = (windows - 1) * window_ms + span_ms % window_ms;
    double span = span_ms > 0 ? (double)span_ms : 1;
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
