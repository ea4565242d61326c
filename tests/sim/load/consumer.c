// SPDX-License-Identifier: Apache-2.0
// Consumers: read every partition that they know of, for ever, and follow topics that are created anew.
#include <stdlib.h>
#include "tests/sim/load/reading.h"

#define REWIND_PERCENT 3 // for each partition and tick

struct consumer {
    struct reading reading; // positions and sessions
    int64_t from;           // where a new partition is begun: -2 start, -1 end
};

static struct consumer *consumer_of(const struct client *c)
{
    return c->state;
}

static void *make(struct client *c)
{
    struct consumer *x = calloc(1, sizeof *x);
    MUST(x != NULL);
    reading_init(&x->reading, c);
    x->from = client_chance(c, 70) ? -2 : -1;
    x->reading.reset_policy = client_chance(c, 80) ? -2 : -1;
    return x;
}

static void drop(struct client *c)
{
    reading_fini(&consumer_of(c)->reading);
    free(c->state);
}

static void add_new(struct client *c, const struct topics_topic *t)
{
    struct consumer *x = consumer_of(c);
    for (int32_t i = 0; i < t->count && !t->reserved; i++)
        if (!reading_find(&x->reading, t->id, i))
            (void)reading_add(&x->reading, t->name, t->id, i, x->from);
}

static void new_metadata(struct client *c)
{
    struct reading *r = &consumer_of(c)->reading;
    for (struct position *p = r->first, *next; p; p = next) {
        next = p->next;
        if (!p->asking && !topics_of_id(&c->topics, p->topic_id))
            reading_remove(r, p);
    }
    for (unsigned i = 0; i < c->topics.count; i++)
        add_new(c, &c->topics.list[i]);
    reading_step(r);
}

// A consumer that keeps up would never read from the store.
static void rewind_some(struct client *c)
{
    for (struct position *p = consumer_of(c)->reading.first; p; p = p->next) {
        if (p->asking || p->sent_offset <= 0 || p->offset < p->sent_offset ||
            !client_chance(c, REWIND_PERCENT))
            continue;
        p->offset = (log_offset)client_between(c, 0, (uint64_t)p->sent_offset - 1);
        p->rewound = true;
    }
}

static uint64_t tick(struct client *c)
{
    if (c->load->sim->plan->tiered && !c->load->sim->calm)
        rewind_some(c);
    for (struct position *p = consumer_of(c)->reading.first; p; p = p->next)
        client_tries(c, &p->effort, "read", p->topic, p->partition);
    reading_step(&consumer_of(c)->reading);
    return client_pause(c);
}

const struct client_type consumer_type = {
    .name = "consumer", .make = make, .tick = tick, .metadata = new_metadata, .drop = drop};
