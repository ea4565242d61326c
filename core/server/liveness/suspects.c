// SPDX-License-Identifier: Apache-2.0
// The table of brokers that may just have died.
#include "core/server/liveness/suspects.h"

#include "core/base/lock_rank.h"

void suspects_init(struct suspects *s, uint32_t hold_ms, uint32_t linger_ms)
{
    *s = (struct suspects){.hold_ms = hold_ms, .linger_ms = linger_ms};
    mutex_init(&s->lock, LOCK_SUSPECTS);
}

void suspects_fini(struct suspects *s)
{
    mutex_fini(&s->lock);
}

static struct presence *entry_of(struct suspects *s, broker_id id)
{
    for (unsigned i = 0; i < s->count; i++)
        if (s->lost[i].id == id)
            return &s->lost[i];
    return NULL;
}

static struct presence *spare_entry(struct suspects *s)
{
    if (s->count < SUSPECTS_MAX)
        return &s->lost[s->count++];
    struct presence *oldest = s->lost;
    for (unsigned i = 1; i < s->count; i++)
        if (s->lost[i].since < oldest->since)
            oldest = &s->lost[i];
    return oldest;
}

void suspects_note(void *suspects, const struct presence *p)
{
    struct suspects *s = suspects;
    mutex_lock(&s->lock);
    struct presence *entry = entry_of(s, p->id);
    if (p->state == PRESENCE_BROKEN) {
        *(entry ? entry : spare_entry(s)) = *p;
        atomic_store(&s->until,
                     p->since + (mono_us)(s->hold_ms > s->linger_ms ? s->hold_ms : s->linger_ms) * 1000);
    } else if (entry && p->state == PRESENCE_REACHED) {
        *entry = s->lost[--s->count];
    }
    mutex_unlock(&s->lock);
}

struct suspect suspects_find(struct suspects *s, mono_us now, broker_id id)
{
    struct suspect found = {false, false};
    if (!s || now >= atomic_load(&s->until))
        return found;
    mutex_lock(&s->lock);
    const struct presence *entry = entry_of(s, id);
    if (entry) {
        mono_us age_ms = now > entry->since ? (now - entry->since) / 1000 : 0;
        found = (struct suspect){.hold = age_ms < s->hold_ms, .linger = age_ms < s->linger_ms};
    }
    mutex_unlock(&s->lock);
    return found;
}
