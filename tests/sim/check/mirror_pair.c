// SPDX-License-Identifier: Apache-2.0
// Looks up mirrored partitions and their sources.
#include "tests/sim/check/mirror_pair.h"

#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/replica.h"

const struct image *sim_committed(const struct sim *s)
{
    return sim_reference_image(sim_checks_reference(s->checks));
}

static bool fill(struct mirror_pair *p, partition_id index)
{
    const struct image *img = sim_committed(p->sim);
    struct sim *peer = p->sim->peer;
    if (index >= topic_partition_count(p->topic) || !mirrored_topic_of(img, topic_id(p->topic), &p->origin))
        return false;
    p->state = mirrored_partition_of(img, topic_id(p->topic), &p->origin, index);
    p->newest = slice_equal_str(p->origin.mirror, p->sim->mirror->name[p->sim->site]);
    p->copy = sim_ledger_add(sim_checks_ledger(p->sim->checks), p->topic, index);
    const struct image_topic *source = image_topic(sim_committed(peer), p->origin.source_id);
    p->source = source && index < topic_partition_count(source)
                    ? sim_ledger_add(sim_checks_ledger(peer->checks), source, index)
                    : NULL;
    return true;
}

bool mirror_pair_next(struct mirror_pair *p)
{
    if (!p->sim->mirror)
        return false;
    if (p->topic && fill(p, p->copy->partition + 1))
        return true;
    do
        p->topic = image_topic_next(sim_committed(p->sim), p->topic);
    while (p->topic && !fill(p, 0));
    return p->topic != NULL;
}

bool mirror_pair_named(struct sim *s, const char *topic, partition_id index, struct mirror_pair *out)
{
    *out = (struct mirror_pair){.sim = s, .topic = image_topic_named(sim_committed(s), slice_str(topic))};
    return out->topic && fill(out, index);
}

// What one of them had lost before the other was made cannot have been copied. A failback makes both equal
// again, as they were when it compared them.
static log_offset lost_from(const struct ledger_partition *p, const struct ledger_partition *other)
{
    uint64_t since_ms = p->failed_back_ms;
    if (other && other->made_ms > since_ms)
        since_ms = other->made_ms;
    if (other && other->failed_back_ms > since_ms + MIRROR_COMPARISON_MS)
        since_ms = other->failed_back_ms - MIRROR_COMPARISON_MS;
    log_offset from = INT64_MAX;
    for (const struct ledger_loss *loss = p->losses; loss; loss = loss->next)
        if (loss->why != EXCUSE_NONE && loss->until_ms >= since_ms && loss->missing_from < loss->to &&
            loss->missing_from < from)
            from = loss->missing_from;
    return from;
}

log_offset mirror_pair_lost_from(const struct mirror_pair *p)
{
    log_offset copy = lost_from(p->copy, p->source);
    log_offset source = p->source ? lost_from(p->source, p->copy) : INT64_MAX;
    return copy < source ? copy : source;
}

bool mirror_pair_may_differ(const struct mirror_pair *p, log_offset offset)
{
    log_offset from = mirror_pair_lost_from(p);
    return from != INT64_MAX && from <= offset && sim_excused(p->sim, EXCUSE_SITES_DIFFER);
}

bool mirror_pair_has_stopped(const struct mirror_pair *p)
{
    return p->state.mode == MIRROR_MODE_COPY && p->state.stop.len > 0;
}

struct mirror_split *mirror_split_open(const struct sim *s, const char *topic, int32_t partition)
{
    for (struct mirror_split *split = s->mirror->splits; split; split = split->next)
        if (!split->cut && mirror_split_is_of(split, topic, partition))
            return split;
    return NULL;
}

bool mirror_pair_is_writable_twice(const struct mirror_pair *p)
{
    struct mirror_pair back;
    if (!p->source || !p->origin.promoted || p->origin.promotion == PROMOTION_DRILL)
        return false;
    if (mirror_pair_named(p->sim->peer, p->source->topic, p->source->partition, &back))
        return back.origin.promoted && back.origin.promotion != PROMOTION_DRILL;
    // A mirror with --failback, as 0.3.0 made them, fences a new topic only once the other site has it.
    struct mirror m;
    const char *name = p->sim->mirror->name[p->sim->peer->site];
    return !mirror_find(sim_committed(p->sim->peer), slice_str(name), &m) || !m.failback ||
           m.state == MIRROR_PROMOTED;
}

bool mirror_pair_may_be_writable_twice(const struct mirror_pair *p)
{
    const struct mirror_split *split = mirror_split_open(p->sim, p->copy->topic, 0);
    return split && split->why != EXCUSE_DRILL && sim_excused(p->sim, split->why);
}

const struct partition *sim_leader_of(const struct sim *s, const struct ledger_partition *p)
{
    const struct image_partition *ip = image_partition(sim_committed(s), p->topic_id, p->partition);
    const struct partition *r =
        ip && ip->leader >= 0 ? sim_node_replica(sim_broker(s, ip->leader), p->topic_id, p->partition) : NULL;
    return r && r->state.role == REPLICA_LEADER && r->state.epoch == ip->epoch ? r : NULL;
}
