// SPDX-License-Identifier: Apache-2.0
// promotion-is-safe and group-offsets-follow: what a copy accepts before its promotion, and keeps after it.
//
// A planned promotion must keep what the source had acknowledged when it was asked for; with a fenced source,
// all that it ever acknowledged. The checkers of one cluster cover the writes that come after the fork.
#include <stdlib.h>
#include "core/base/assert.h"
#include "storage/log/log_impl.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/transactions.h"
#include "tests/sim/cluster/replica.h"

#define SAFE "promotion-is-safe"
#define FOLLOW "group-offsets-follow"

struct promises {
    struct sim *sim;
    uint64_t deleted_ms[PLAN_TXN_TOPIC + 1]; // when this site was last asked to delete each topic; 0 never
};

static void *make(struct sim *s)
{
    struct promises *x = calloc(1, sizeof *x);
    MUST(x != NULL);
    x->sim = s;
    return x;
}

// Whether a planned promotion must keep what this site acknowledges now. A fence covers no later topic.
static bool gives_promises(const struct sim *s, bool mirrored)
{
    return s->mirror->planned != (int)s->peer->site || (s->mirror->fenced && mirrored);
}

static bool is_planned(const struct sim *s)
{
    return s->mirror->planned == (int)s->site;
}

// ---- promotion-is-safe
static void check_forks(struct sim *s)
{
    for (struct mirror_pair p = {.sim = s}; is_planned(s) && mirror_pair_next(&p);)
        if (p.newest && p.state.fork_kind != FORK_OF_DRILL && p.state.fork_offset >= 0 && p.source &&
            p.source->promised > p.state.fork_offset && !mirror_pair_may_differ(&p, p.source->promised - 1))
            sim_fail(s, SAFE,
                     "%s-%d was promoted as planned at offset %lld, but its source acknowledged %lld",
                     p.copy->topic, p.copy->partition, (long long)p.state.fork_offset,
                     (long long)p.source->promised - 1);
}

static void acknowledged(struct sim *s, const struct sim_note *n)
{
    const struct image_topic *t = image_topic_named(sim_committed(s), slice_str(n->topic));
    if (!t || n->partition >= topic_partition_count(t) ||
        (!uuid_is_zero(n->topic_id) && !uuid_equal(n->topic_id, topic_id(t))))
        return;
    struct mirror_pair p;
    bool mirrored = mirror_pair_named(s, n->topic, n->partition, &p);
    bool copies = mirrored && p.state.mode == MIRROR_MODE_COPY;
    // An answer may be to a write from before the cut, or from a leader that had not heard of it.
    bool is_new = mirrored && (p.state.cut_epoch >= 0 ? n->asked_epoch >= p.state.cut_epoch
                                                      : n->partition >= p.origin.adopted);
    if (is_new && (copies || (n->offset < p.state.fork_offset && !mirror_pair_may_differ(&p, n->offset))))
        sim_fail(s, SAFE, "%s-%d acknowledged a write of client %d at offset %lld, which is a copied one",
                 n->topic, n->partition, n->client, (long long)n->offset);
    struct ledger_partition *own = sim_ledger_add(sim_checks_ledger(s->checks), t, n->partition);
    bool is_outdated = n->kind == NOTE_PRODUCE_ANSWER && sim_ledger_outdated_by(own, n);
    if (!copies && !is_outdated && n->acks == -1 && gives_promises(s, mirrored) &&
        n->offset + n->count > own->promised)
        own->promised = n->offset + n->count;
    check_forks(s->peer);
}

static int number_of(const char *topic)
{
    MUST(sim_mirror_selects(slice_str(topic)));
    return topic[1] - '0';
}

static void note(void *state, const struct sim_note *n)
{
    struct promises *x = state;
    if (!x->sim->mirror)
        return;
    if ((n->kind == NOTE_ADMIN_SENT || n->kind == NOTE_ADMIN_ANSWER) && n->admin->kind == ADMIN_DELETE &&
        sim_mirror_selects(slice_str(n->topic)))
        x->deleted_ms[number_of(n->topic)] = n->error == -1 ? UINT64_MAX : world_now(x->sim->world) / 1000;
    if (n->kind == NOTE_PRODUCE_ANSWER && n->error == 0 && n->offset >= 0)
        acknowledged(x->sim, n);
    if (n->kind == NOTE_TXN && n->txn->kind == TXN_WRITTEN)
        acknowledged(x->sim, &(struct sim_note){.kind = NOTE_TXN,
                                                .client = n->client,
                                                .topic = PLAN_TXN_TOPIC_NAME,
                                                .partition = n->txn->partition,
                                                .asked_epoch = -1,
                                                .acks = -1,
                                                .offset = n->txn->offset,
                                                .count = 1});
}

static void check_one_writer(struct sim *s)
{
    for (struct mirror_pair p = {.sim = s}; mirror_pair_next(&p);)
        if (mirror_pair_is_writable_twice(&p) && !mirror_pair_may_be_writable_twice(&p))
            sim_fail(s, SAFE, "%s can be written on both sites, though no operator has overruled a switch",
                     p.copy->topic);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct promises *x = state;
    if (!x->sim->mirror || !(what & CHANGED_IMAGE) || !(n->roles & SIM_CONTROLLER))
        return;
    check_forks(x->sim);
    check_one_writer(x->sim);
    check_one_writer(x->sim->peer);
}

// A later leader that remembers a producer of the source would take its namesake's batches for retries.
static void check_producers(const struct mirror_pair *p, const struct partition *r)
{
    const struct producer_states *states = r && r->log->loaded ? r->log->loaded->producers : NULL;
    for (unsigned i = 0;
         states && p->state.fork_kind != FORK_OF_ORIGINAL && i < producer_states_count(states); i++) {
        const struct producer_entry *e = producer_states_at(states, i);
        bool open = e->txn_first_offset >= 0 && e->txn_first_offset < p->state.fork_offset;
        bool is_known = open || (e->batches_count > 0 && e->batches[0].last_offset < p->state.fork_offset);
        if (is_known && !mirror_pair_may_differ(p, INT64_MAX))
            sim_fail(p->sim, SAFE, "%s-%d: broker %d knows %s of producer %lld from below the fork at %lld",
                     p->copy->topic, p->copy->partition, r->state.self, open ? "a transaction" : "a batch",
                     (long long)e->producer_id, (long long)p->state.fork_offset);
    }
}

static void check_none_is_missing(const struct promises *x)
{
    struct sim_ledger *l = sim_checks_ledger(x->sim->peer->checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        const struct image_topic *t = image_topic_named(sim_committed(x->sim), slice_str(p->topic));
        if (p->promised > 0 && image_topic(sim_committed(x->sim->peer), p->topic_id) &&
            (!t || p->partition >= topic_partition_count(t)) &&
            x->deleted_ms[number_of(p->topic)] < x->sim->mirror->planned_ms)
            sim_fail(x->sim, SAFE, "%s-%d has acknowledged records, and no copy after a planned promotion",
                     p->topic, p->partition);
    }
}

static void at_end(void *state)
{
    struct promises *x = state;
    for (struct mirror_pair p = {.sim = x->sim}; mirror_pair_next(&p);)
        for (unsigned i = 0; i < sim_cluster_count(x->sim->cluster); i++)
            check_producers(&p, sim_node_replica(sim_cluster_node(x->sim->cluster, i), p.copy->topic_id,
                                                 p.copy->partition));
    if (x->sim->mirror && is_planned(x->sim))
        check_none_is_missing(x);
}

const struct sim_checker check_promotion = {
    .name = SAFE,
    .what = "a copy takes no write before its promotion and forgets its producers; a planned switch loses "
            "nothing, and never has two writable sites",
    .make = make,
    .note = note,
    .changed = changed,
    .at_end = at_end,
    .drop = free,
};

// ---- group-offsets-follow
// Transactions commit their own numbers as offsets, each site for partitions of its own.
struct offsets {
    struct sim *sim;
    struct sim_txn written[PLAN_CLIENTS_MAX]; // by each client of the other site
    log_offset promised[PLAN_TXN_PARTITIONS]; // committed there
    log_offset last[2][PLAN_TXN_PARTITIONS];  // that the last pass has read on each site; -1 none
    log_offset on_copy[PLAN_TXN_PARTITIONS];  // the last that a client here has sent to a copy; -1 none
    log_offset failback[PLAN_TXN_PARTITIONS]; // its last cut, which a discard replaces in the image; -1 none
};

static void *make_offsets(struct sim *s)
{
    struct offsets *x = calloc(1, sizeof *x);
    MUST(x != NULL);
    x->sim = s;
    memset(x->last, -1, sizeof x->last);
    memset(x->on_copy, -1, sizeof x->on_copy);
    memset(x->failback, -1, sizeof x->failback);
    return x;
}

static void note_last(struct offsets *x, unsigned site, const struct sim_note *n)
{
    if (n->kind == NOTE_TXN && n->txn->kind == TXN_OFFSET_READ && n->txn->last_pass)
        x->last[site][n->txn->partition] = n->txn->number;
}

static void note_offsets(void *state, const struct sim_note *n)
{
    struct offsets *x = state;
    note_last(x, x->sim->site, n);
    struct mirror_pair p;
    if (x->sim->mirror && n->kind == NOTE_TXN && n->txn->kind == TXN_OFFSET_WRITTEN &&
        mirror_pair_named(x->sim, PLAN_TXN_TOPIC_NAME, n->txn->partition, &p) &&
        p.state.mode == MIRROR_MODE_COPY && p.state.cut_kind == CUT_OF_DRILL)
        x->on_copy[n->txn->partition] = n->txn->number;
}

static void note_peer_offsets(void *state, const struct sim_note *n)
{
    struct offsets *x = state;
    note_last(x, x->sim->peer->site, n);
    if (n->kind != NOTE_TXN)
        return;
    struct sim_txn *written = &x->written[n->client];
    if (n->txn->kind == TXN_OFFSET_WRITTEN)
        *written = *n->txn;
    if (n->txn->kind == TXN_COMMITTED && n->txn->number == written->number &&
        gives_promises(x->sim->peer, true) &&
        !mirror_split_open(x->sim, PLAN_TXN_TOPIC_NAME, written->partition) &&
        written->number > x->promised[written->partition])
        x->promised[written->partition] = written->number;
}

static log_offset lower(log_offset a, log_offset b)
{
    return a < b ? a : b;
}

// The clients commit numbers that may lie beyond the log. Each promotion limits them for good.
static void note_switches(void *state, struct sim_node *n, unsigned what)
{
    struct offsets *x = state;
    struct mirror_pair p;
    for (partition_id i = 0; x->sim->mirror && (what & CHANGED_IMAGE) && i < PLAN_TXN_PARTITIONS; i++) {
        if (!mirror_pair_named(x->sim, PLAN_TXN_TOPIC_NAME, i, &p))
            continue;
        if (p.state.mode == MIRROR_MODE_PROMOTED && p.state.fork_kind != FORK_OF_DRILL &&
            p.state.fork_offset >= 0)
            x->promised[i] = lower(x->promised[i], p.state.fork_offset);
        if (p.origin.promotion == PROMOTION_FORCED)
            x->promised[i] = 0;
        if (p.state.mode == MIRROR_MODE_COPY && p.state.cut_kind == CUT_OF_TAIL)
            x->failback[i] = p.state.cut_offset;
    }
}

// Whether a loss on either site has come after the last commit for this partition, or its copy has stopped.
static bool has_lost_offset(const struct mirror_pair *p)
{
    const struct sim_transactions *all = sim_checks_transactions(p->sim->checks);
    uint64_t last_ms = 0;
    for (const struct transaction *t = all->list; t < all->list + all->count; t++)
        if (t->offset_partition == p->copy->partition && t->committed_ms != UINT64_MAX)
            last_ms = t->begun_ms;
    if (mirror_pair_has_stopped(p))
        return sim_excused(p->sim, EXCUSE_COPY_STOPPED);
    for (unsigned i = 0; i < 2; i++) {
        struct sim_ledger *l = sim_checks_ledger((i ? p->sim->peer : p->sim)->checks);
        if (sim_ledger_topic_loss_during(l, SIM_OFFSETS_TOPIC, last_ms, UINT64_MAX))
            return sim_excused(p->sim, EXCUSE_GROUP_FORGETS);
    }
    return mirror_pair_may_differ(p, INT64_MAX);
}

static void check_offset(const struct offsets *x, const struct mirror_pair *p)
{
    struct sim *s = x->sim;
    partition_id i = p->copy->partition;
    log_offset own = x->last[s->site][i], source = x->last[s->peer->site][i];
    log_offset end = sim_leader_of(s, p->copy)->state.log_end;
    bool follows = p->state.mode == MIRROR_MODE_COPY;
    bool only_copied = p->origin.adopted == 0; // else this site's transactions have committed any numbers
    // What was committed here stays, if the source has only a copy of an older offset.
    bool agrees =
        own == lower(source, end) || (!only_copied && own > source && source <= p->state.cut_offset);
    // So does one that was set back to a cut below the source's fork.
    struct mirror_pair back;
    bool is_at_cut = own == p->state.cut_offset || (own >= 0 && own == x->failback[i]);
    is_at_cut = is_at_cut && own < source && mirror_pair_named(s->peer, p->copy->topic, i, &back) &&
                source <= back.state.fork_offset;
    bool is_wrong = follows && ((own > end && only_copied) || (source > 0 && !agrees));
    // A drill's client that commits after the discard cannot be told from a reader of the copy.
    if (is_wrong && !((is_at_cut || own == x->on_copy[i]) && sim_excused(s, EXCUSE_GROUP_AT_CUT)) &&
        !has_lost_offset(p))
        sim_fail(s, FOLLOW, "%s-%d ends at %lld; the group is at %lld here and at %lld at the source",
                 p->copy->topic, i, (long long)end, (long long)own, (long long)source);
    if (!follows && is_planned(s) && own < lower(x->promised[i], p->state.fork_offset) && !has_lost_offset(p))
        sim_fail(
            s, FOLLOW, "%s-%d was promoted as planned at %lld; the group is at %lld, but had committed %lld",
            p->copy->topic, i, (long long)p->state.fork_offset, (long long)own, (long long)x->promised[i]);
}

static void offsets_at_end(void *state)
{
    struct offsets *x = state;
    struct mirror_pair p;
    if (!x->sim->mirror || x->sim->mirror->copy != (int)x->sim->site)
        return;
    for (partition_id i = 0; i < PLAN_TXN_PARTITIONS; i++)
        if (x->last[x->sim->site][i] >= 0 && mirror_pair_named(x->sim, PLAN_TXN_TOPIC_NAME, i, &p) &&
            p.newest)
            check_offset(x, &p);
}

const struct sim_checker check_mirrored_offsets = {
    .name = FOLLOW,
    .what = "a copy's groups have the source's offsets, but none beyond its end, and keep them if planned",
    .make = make_offsets,
    .changed = note_switches,
    .note = note_offsets,
    .peer_note = note_peer_offsets,
    .at_end = offsets_at_end,
    .drop = free,
};
