// SPDX-License-Identifier: Apache-2.0
// The checker lost-objects-keep-their-copies: no replica gives up records whose object is already missing.
//
// It holds for every replica, so it also protects the last one. A job of a pool is one event here, so an
// object that is missing when the local start moves was missing when the replica looked for it.
#include <stdlib.h>

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/server/partition/tier/partition_tier.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/remote_log.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/cluster/store.h"
#include "tests/sim/disk/vfs_faulty.h"

#define NAME "lost-objects-keep-their-copies"

// The local records of one replica in one life of its node, after that node's last event.
struct local_range {
    log_offset start, end;
};

struct copies {
    struct sim *sim;
    struct hmap ranges; // of struct local_range
};

static void note_cutoff(void *data, const char *name)
{
    *(bool *)data |= strstr(name, "cutoff") != NULL;
}

// A log that restarts at the remote end keeps such records in a file of their own.
static bool has_set_aside(const struct sim_node *n, const struct partition *p)
{
    char dir[512];
    bool found = false;
    (void)snprintf(dir, sizeof dir, "%s/%s-%d", log_dir_path(plog_dir(p->log)), plog_topic(p->log), p->index);
    vfs_faulty_peek_names(world_host_disk(n->host), dir, false, note_cutoff, &found);
    return found && plog_start_offset(p->log) == p->state.log_end;
}

static void check_dropped(struct sim *s, const struct sim_node *n, const struct partition *p, log_offset from,
                          log_offset to)
{
    for (const struct sim_lost_object *o = sim_store_lost(s->store); o && from < to; o = o->next)
        if (o->entry.ref.place.branch == p->tier->head.branch && o->entry.base < to && o->entry.end > from &&
            !sim_store_has(s->store, o->key) && !has_set_aside(n, p) &&
            (!s->mirror || remote_log_names(s, &o->entry, o->partition)))
            sim_fail(s, NAME, "broker %d gives up offsets %lld to %lld of %s-%d, but the store has lost %s",
                     n->id, (long long)from, (long long)to - 1, plog_topic(p->log), p->index, o->key);
}

static void look_at_replica(struct copies *c, const struct sim_node *n, const struct partition *p)
{
    if (!p || !p->tier || !p->log || p->deleted)
        return;
    uint64_t identity[] = {n->index, n->life, (uint64_t)p->index, p->tier->head.branch};
    uint64_t key = hash_bytes_seeded(identity, sizeof identity, 0);
    struct local_range now = {plog_start_offset(p->log), p->state.log_end},
                       *was = hmap_get_u64(&c->ranges, key);
    if (!was) {
        was = malloc(sizeof *was);
        MUST(was != NULL);
        (void)hmap_put_u64(&c->ranges, key, was);
    } else if (now.start > was->start) {
        check_dropped(c->sim, n, p, was->start > p->state.log_start ? was->start : p->state.log_start,
                      now.start < was->end ? now.start : was->end);
    }
    *was = now;
}

static void after_event(void *state, struct sim_node *n)
{
    struct copies *c = state;
    if (!c->sim->store || !sim_store_lost(c->sim->store) || n->stopped || !n->server->broker_ready ||
        !n->server->broker.replicas)
        return;
    size_t at = 0;
    for (const struct hmap_slot *slot;
         (slot = hmap_next(&n->server->broker.replicas->topics, &at)) != NULL;) {
        const struct topic_replicas *t = slot->value;
        for (int32_t i = 0; i < t->slots_count; i++)
            look_at_replica(c, n, t->slots[i]);
    }
}

static void *make(struct sim *s)
{
    struct copies *c = calloc(1, sizeof *c);
    MUST(c != NULL);
    c->sim = s;
    hmap_init(&c->ranges, HMAP_U64);
    return c;
}

static void drop(void *state)
{
    struct copies *c = state;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->ranges, &at)) != NULL;)
        free(slot->value);
    hmap_fini(&c->ranges);
    free(c);
}

const struct sim_checker check_lost_objects_keep_their_copies = {
    .name = NAME,
    .what = "no replica deletes a local record whose object the store has already lost",
    .make = make,
    .after_event = after_event,
    .drop = drop,
};
