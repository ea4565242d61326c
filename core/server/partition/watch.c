// SPDX-License-Identifier: Apache-2.0
// Watches on partitions and the ready list of a fetch session.
#include "core/server/partition/watch.h"

#include "core/base/lock_rank.h"

void watch_set_init(struct watch_set *s)
{
    mutex_init(&s->lock, LOCK_WATCH_SET);
    list_init(&s->ready);
    s->parked = NULL;
    s->missing = 0;
}

void watch_set_fini(struct watch_set *s)
{
    MUST(list_is_empty(&s->ready));
    mutex_fini(&s->lock);
}

void watch_set_collect(struct watch_set *s, void (*each)(void *data, struct partition_watch *w), void *data)
{
    mutex_lock(&s->lock);
    for (struct list_node *n; (n = list_pop(&s->ready)) != NULL;) {
        each(data, LIST_ENTRY(n, struct partition_watch, ready_link));
    }
    mutex_unlock(&s->lock);
}

bool watch_set_park(struct watch_set *s, struct waiter *w, int64_t missing)
{
    mutex_lock(&s->lock);
    bool quiet = list_is_empty(&s->ready);
    s->parked = quiet ? w : NULL;
    s->missing = missing;
    mutex_unlock(&s->lock);
    return quiet;
}

void watch_set_unpark(struct watch_set *s)
{
    mutex_lock(&s->lock);
    s->parked = NULL;
    mutex_unlock(&s->lock);
}

static void signal_one(struct partition_watch *w, bool wakes, size_t bytes, struct wake_list *wl)
{
    struct watch_set *s = w->set;
    mutex_lock(&s->lock);
    if (!list_is_linked(&w->ready_link)) {
        list_add_tail(&s->ready, &w->ready_link);
    }
    if (wakes && s->parked != NULL) {
        s->missing -= (int64_t)bytes;
        if (bytes == 0 || s->missing <= 0) {
            waiter_push(s->parked, wl);
            s->parked = NULL;
        }
    }
    if (s->parked == NULL) {
        list_remove(&w->link);
    }
    mutex_unlock(&s->lock);
}

void watches_signal(struct list *watches, unsigned events, size_t bytes, struct wake_list *wl)
{
    LIST_FOR_EACH_SAFE(node, watches)
    {
        struct partition_watch *w = LIST_ENTRY(node, struct partition_watch, link);
        bool wakes = (events & w->wakes_on) != 0;
        // Every fetcher learns a new high watermark with its next response, even if it does not wait for it.
        if (wakes || (events & WATCH_HIGH_WATERMARK) != 0) {
            signal_one(w, wakes, bytes, wl);
        }
    }
}

void watch_remove(struct partition_watch *w)
{
    list_remove(&w->link);
    mutex_lock(&w->set->lock);
    list_remove(&w->ready_link);
    mutex_unlock(&w->set->lock);
}
