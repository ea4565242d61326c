// SPDX-License-Identifier: Apache-2.0
// Takes back the batches that have waited in vain for a partition's files.
#include "core/server/partition/append_queue.h"

#include "core/server/partition/partition_priv.h"

struct withdrawal {
    struct partition *p; // whose lock is held
    mono_us now;
    int16_t refusal;                    // why the replica does not lead; KE_NONE if it does
    bool has_refused;                   // an earlier batch of the queue
    struct append_entry *taken, **last; // the result, and the end of that list
};

static bool is_due(const struct withdrawal *w, const struct append_entry *e)
{
    return w->refusal != KE_NONE || e->deadline <= w->now;
}

static void take(struct withdrawal *w, struct append_entry **link)
{
    struct append_entry *e = *link;
    *link = e->next;
    e->next = NULL;
    *w->last = e;
    w->last = &e->next;
}

// Refuses the batches from `link` on that are due, and returns the end of the list. One that stays must not
// overtake a refused batch of its producer (core/server/request/refused_batches.h).
static struct append_entry **refuse_due(struct withdrawal *w, struct append_entry **link)
{
    for (struct append_entry *e; (e = *link) != NULL;) {
        if (is_due(w, e)) {
            partition_refuse_append_locked(w->p, e,
                                           w->refusal != KE_NONE ? w->refusal : KE_REQUEST_TIMED_OUT);
            w->has_refused = true;
            take(w, link);
        } else {
            e->follows_refused |= w->has_refused && e->marker == NULL;
            link = &e->next;
        }
    }
    return link;
}

struct append_entry *append_queue_withdraw(struct append_queue *q, struct partition *p, mono_us now)
{
    if (!mutex_try_lock(&p->lock))
        return NULL;
    struct withdrawal w = {.p = p, .now = now, .refusal = partition_check_locked(p, -1, WORK_LEAD)};
    w.last = &w.taken;
    struct append_entry **link = &q->running;
    while (*link != q->rest) {
        if (is_due(&w, *link))
            take(&w, link);
        else
            link = &(*link)->next;
    }
    (void)refuse_due(&w, link);
    q->rest = *link;
    q->last = refuse_due(&w, &q->queued);
    mutex_unlock(&p->lock);
    return w.taken;
}
