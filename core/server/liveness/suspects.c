// SPDX-License-Identifier: Apache-2.0
// The table of brokers that may just have died.
#include "core/server/liveness/suspects.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"

#define CLOCK_SKEW_US 20000 // a loop reads the clock once a turn, so a reader's `now` may be behind

void suspects_init(struct suspects *s, uint32_t hold_ms, uint32_t linger_ms)
{
    *s = (struct suspects){.hold_ms = hold_ms, .linger_ms = linger_ms};
    mutex_init(&s->lock, LOCK_SUSPECTS);
    hmap_init(&s->lost, HMAP_U64);
}

static void forget_all(struct suspects *s)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->lost, &at)) != NULL;)
        mem_free(hmap_remove_u64(&s->lost, slot->key.u64));
}

void suspects_fini(struct suspects *s)
{
    forget_all(s);
    hmap_fini(&s->lost);
    mutex_fini(&s->lock);
}

static void add(struct suspects *s, const struct watched_broker *p, mono_us now)
{
    mono_us until = p->since + (mono_us)(s->hold_ms > s->linger_ms ? s->hold_ms : s->linger_ms) * 1000;
    mutex_lock(&s->lock);
    if (now >= atomic_load(&s->until))
        forget_all(s);
    mem_free(hmap_remove_u64(&s->lost, (uint32_t)p->id));
    (void)hmap_put_u64(&s->lost, (uint32_t)p->id, mem_dup(p, sizeof *p));
    if (until > atomic_load(&s->until))
        atomic_store(&s->until, until);
    mutex_unlock(&s->lock);
}

void suspects_note(void *suspects, const struct watched_broker *p)
{
    struct suspects *s = suspects;
    if (p->state == CONNECTION_BROKEN) {
        add(s, p, p->since);
    } else if (p->state == CONNECTION_REACHED) {
        mutex_lock(&s->lock);
        mem_free(hmap_remove_u64(&s->lost, (uint32_t)p->id));
        mutex_unlock(&s->lock);
    }
}

void suspects_note_silence(struct suspects *s, broker_id id, uint32_t wait_ms, mono_us now)
{
    add(s,
        &(struct watched_broker){
            .id = id, .state = CONNECTION_BROKEN, .since = now + (mono_us)wait_ms * 1000},
        now);
}

struct suspect suspects_find(struct suspects *s, mono_us now, broker_id id)
{
    struct suspect found = {false, false};
    if (!suspects_exist(s, now))
        return found;
    mutex_lock(&s->lock);
    const struct watched_broker *entry = hmap_get_u64(&s->lost, (uint32_t)id);
    if (entry) {
        mono_us age_ms = now > entry->since ? (now - entry->since) / 1000 : 0;
        bool has_begun = now + CLOCK_SKEW_US >= entry->since;
        found = (struct suspect){.hold = has_begun && age_ms < s->hold_ms, .linger = age_ms < s->linger_ms};
    }
    mutex_unlock(&s->lock);
    return found;
}
