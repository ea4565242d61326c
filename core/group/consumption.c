// SPDX-License-Identifier: Apache-2.0
// Compares a group's offsets with its subscriptions.
#include "core/group/consumption.h"

#include "core/group/expiry.h"

void consumption_open(struct consumption *c, struct group *g, time_ms now)
{
    *c = (struct consumption){.now = now, .consumers = CONSUMERS_OPAQUE};
    hmap_init_for_peers(&c->topics, HMAP_SLICE);
    if (hmap_count(&g->offsets) == 0 || g->share)
        return;
    if (group_is_empty(g))
        c->consumers = offsets_outside_commit_time(g) > 0 ? CONSUMERS_OPAQUE : CONSUMERS_NONE;
    else if (group_subscribed_topics(g, &c->topics) && hmap_count(&c->topics) > 0)
        c->consumers = CONSUMERS_SUBSCRIBED;
}

void consumption_close(struct consumption *c)
{
    hmap_fini(&c->topics);
}

// A member may commit for a topic without a subscription, so a topic whose offsets advance is in use.
struct topic_consumption consumption_of_topic(const struct consumption *c, const struct topic_offsets *t)
{
    struct topic_consumption topic = {.abandoned = c->consumers == CONSUMERS_SUBSCRIBED &&
                                                   !hmap_get(&c->topics, t->name),
                                      .interval_ms = c->consumers == CONSUMERS_NONE ? 0 : -1};
    bool is_overdue = group_is_empty(t->group);
    for (const struct committed_offset *o = t->items; o < t->items + t->count; o++) {
        is_overdue = is_overdue && expiry_is_overdue(t->group, o);
        int64_t interval_ms = commit_interval_ms(&o->interval);
        topic.interval_ms = interval_ms > topic.interval_ms ? interval_ms : topic.interval_ms;
        topic.abandoned = topic.abandoned && offsets_read_per_hour(o, c->now) <= 0;
    }
    topic.abandoned |= is_overdue;
    return topic;
}

int64_t consumption_interval_ms(struct topic_consumption topic, const struct committed_offset *o)
{
    int64_t own_ms = commit_interval_ms(&o->interval);
    return own_ms >= 0 ? own_ms : topic.interval_ms;
}
