// SPDX-License-Identifier: Apache-2.0
// Forgets what cannot matter, ranks the leader epochs and sorts the brokers.
#include "tests/unit/core/search/reduction.h"

#include <string.h>

#include "core/base/hash.h"
#include "core/metadata/min_isr.h"

// ---- what cannot matter -----------------------------------------------------------------------------------
// The controller refuses all that a deposed leader proposes. What remains is whether its high watermark can
// still rise, and for whom it waits then.
static void reduce_deposed(struct state *s, broker_id id)
{
    struct replica *r = &s->replicas[id];
    struct leadership *l = &r->leadership;
    bool has_minimum =
        set_count(l->isr) >= min_isr_effective(l->min_isr, set_count(l->replicas), l->uncounted);
    bool can_commit = has_minimum && (r->high_watermark < r->log.end || s->history.records < bound.records);
    l->isr = can_commit ? l->isr | l->proposed : set_of(id);
    l->min_isr = can_commit ? 1 : 2;
    l->proposed = l->uncounted = l->epoch_start = 0;
}

static void reduce_leader(struct state *s, broker_id id)
{
    struct replica *r = &s->replicas[id];
    struct leadership *l = &r->leadership;
    if (state_is_deposed(s, id) && !bound.planned)
        reduce_deposed(s, id);
    if (!l->is_current) { // only a proposal would carry these, and it would be refused
        l->restarted = 0;
        l->recovering = l->disqualifies = false;
    }
    if (l->epoch_start <= r->high_watermark)
        l->epoch_start = 0;
    if (l->early_end <= r->high_watermark)
        l->early_end = 0;
    FOR_EACH_BROKER (follower)
        if (l->follower_ends[follower] <= r->high_watermark ||
            !set_has(l->isr | l->proposed | l->elr, follower))
            l->follower_ends[follower] = 0;
}

// A leader asks whom it has followed only to learn who has the uncommitted records that it has inherited.
static void reduce_followed(struct replica *r)
{
    int inherited_end = r->leadership.leads ? r->leadership.epoch_start : r->log.end;
    if (!bound.planned || inherited_end <= r->high_watermark)
        r->followed = 0;
}

// ---- leader epochs ----------------------------------------------------------------------------------------
// Sets of records and of epochs have one bit for each.
static unsigned surviving_records(const struct state *s)
{
    unsigned records = 0;
    FOR_EACH_BROKER (id) {
        const struct pipeline *p = &s->replicas[id].leadership.pipeline;
        records |= log_copy_records(s->replicas[id].log) | log_copy_records(s->replicas[id].untruncated) |
                   log_copy_records(s->metadata.notes[id].answer.log) | log_copy_records(p->newest.log);
        for (int i = 0; i < p->fetches_count; i++)
            records |= log_copy_records(p->fetches[i].log);
    }
    return records;
}

static uint8_t rank_among(unsigned epochs, uint8_t epoch)
{
    uint8_t rank = 0;
    for (unsigned below = epochs & ((1u << epoch) - 1); below != 0; below &= below - 1)
        rank++;
    return rank;
}

// The deciders only compare epochs, so their order is enough. A follower's epoch only says from which leaders
// it may still fetch, so it rises to the oldest of them.
static void rank_epochs(struct state *s)
{
    unsigned led = 1u << s->epoch, records = surviving_records(s);
    FOR_EACH_BROKER (id)
        if (s->replicas[id].leadership.leads)
            led |= 1u << s->replicas[id].epoch;
    unsigned used = led;
    for (int i = 0; i < RECORDS_MAX; i++)
        if (records >> i & 1)
            used |= 1u << s->record_epochs[i];
    for (int i = 0; i < RECORDS_MAX; i++)
        s->record_epochs[i] = records >> i & 1 ? rank_among(used, s->record_epochs[i]) : 0;
    FOR_EACH_BROKER (id) {
        uint8_t epoch = s->replicas[id].epoch;
        while ((led >> epoch & 1) == 0)
            epoch++;
        s->replicas[id].epoch = rank_among(used, epoch);
    }
    s->epoch = rank_among(used, s->epoch);
}

void reduction_apply(struct state *s)
{
    FOR_EACH_BROKER (id) {
        if (s->replicas[id].leadership.leads)
            reduce_leader(s, id);
        reduce_followed(&s->replicas[id]);
    }
    rank_epochs(s);
}

// ---- the numbering of the brokers -------------------------------------------------------------------------
struct numbering {
    broker_id new_ids[BROKERS_MAX];    // by the old id
    broker_set sets[1 << BROKERS_MAX]; // by the old set
};

static struct numbering numberings[4 * 3 * 2];
static size_t numberings_count;

// Adds every numbering that gives the brokers below `id` the new ids that `n` has for them.
static void add_numberings(struct numbering n, broker_id id)
{
    if (id == bound.brokers) {
        for (broker_set set = 0; set <= set_of_all(); set++)
            FOR_EACH_BROKER (member)
                if (set_has(set, member))
                    n.sets[set] |= set_of(n.new_ids[member]);
        numberings[numberings_count++] = n;
        return;
    }
    FOR_EACH_BROKER (new_id) {
        n.new_ids[id] = new_id;
        if (!set_has(set_of_list(n.new_ids, id), new_id))
            add_numberings(n, id + 1);
    }
}

static int8_t renumber_id(int8_t id, const struct numbering *n)
{
    return id == NOBODY ? NOBODY : (int8_t)n->new_ids[id];
}

static void renumber_metadata(const struct metadata *from, const struct numbering *n, struct metadata *to)
{
    to->leader = renumber_id(from->leader, n);
    to->last_leader = renumber_id(from->last_leader, n);
    to->replicas = n->sets[from->replicas];
    to->adding = n->sets[from->adding];
    to->removing = n->sets[from->removing];
    to->isr = n->sets[from->isr];
    to->elr = n->sets[from->elr];
    to->fenced = n->sets[from->fenced];
    to->starting = n->sets[from->starting];
    to->successor = n->sets[from->successor];
    to->unconfirmed = n->sets[from->unconfirmed];
    FOR_EACH_BROKER (id)
        to->notes[n->new_ids[id]] = from->notes[id];
}

static void renumber_leadership(const struct leadership *from, const struct numbering *n,
                                struct leadership *to)
{
    to->replicas = n->sets[from->replicas];
    to->isr = n->sets[from->isr];
    to->proposed = n->sets[from->proposed];
    to->restarted = n->sets[from->restarted];
    to->elr = n->sets[from->elr];
    to->fenced = n->sets[from->fenced];
    to->successor = n->sets[from->successor];
    to->pipeline.follower = n->sets[from->pipeline.follower];
    FOR_EACH_BROKER (id)
        to->follower_ends[n->new_ids[id]] = from->follower_ends[id];
}

static uint64_t hash_renumbered(const struct state *s, const struct numbering *n)
{
    struct state renumbered = *s;
    renumber_metadata(&s->metadata, n, &renumbered.metadata);
    FOR_EACH_BROKER (id) {
        struct replica *to = &renumbered.replicas[n->new_ids[id]];
        *to = s->replicas[id];
        to->followed = n->sets[to->followed];
        if (to->leadership.leads)
            renumber_leadership(&s->replicas[id].leadership, n, &to->leadership);
    }
    return hash_bytes(&renumbered, sizeof renumbered);
}

// Tells most brokers apart, and depends on no id.
static uint64_t sort_key(const struct state *s, broker_id id)
{
    const struct metadata *m = &s->metadata;
    const struct replica *r = &s->replicas[id];
    const uint8_t traits[8] = {r->log.end,
                               r->high_watermark,
                               r->epoch,
                               r->leadership.leads,
                               set_has(m->isr, id),
                               set_has(m->elr, id),
                               set_has(m->fenced, id),
                               m->notes[id].answer.source};
    uint64_t key;
    memcpy(&key, traits, sizeof key);
    return key;
}

static bool sorts(const struct numbering *n, const uint64_t keys[BROKERS_MAX])
{
    uint64_t sorted[BROKERS_MAX] = {0};
    FOR_EACH_BROKER (id)
        sorted[n->new_ids[id]] = keys[id];
    for (broker_id id = 1; id < bound.brokers; id++)
        if (sorted[id - 1] > sorted[id])
            return false;
    return true;
}

uint64_t reduction_fingerprint(const struct state *s)
{
    if (numberings_count == 0)
        add_numberings((struct numbering){0}, 0);
    uint64_t keys[BROKERS_MAX] = {0}, least = UINT64_MAX;
    FOR_EACH_BROKER (id)
        keys[id] = sort_key(s, id);
    for (const struct numbering *n = numberings; n < numberings + numberings_count; n++) {
        uint64_t hash = sorts(n, keys) ? hash_renumbered(s, n) : UINT64_MAX;
        least = hash < least ? hash : least;
    }
    return least;
}
