// SPDX-License-Identifier: Apache-2.0
// committed-reads-are-exact, transactions-are-atomic and stable-offset-advances: what transactions promise.
//
// All three work from what the clients saw, and stop checking once sim.transactions_damaged is set.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/cluster/replica.h"

#define EXACT "committed-reads-are-exact"
#define ATOMIC "transactions-are-atomic"
#define ADVANCES "stable-offset-advances"
// The timeout, and the time for requests that were sent during the faults to fail and be retried.
#define STUCK_US ((SIM_TXN_TIMEOUT_MS + 35000) * 1000ull)

struct stored_batch {
    bool stored;       // it was acknowledged or read
    bool in_last_pass; // the last pass read it
    int32_t partition; // where it is stored
    log_offset offset;
};

struct transaction {
    struct stored_batch writes[SIM_TXN_WRITES_MAX];
    int32_t offset_partition; // for which it commits an offset; -1: none
    bool commit_sent;         // its producer decided to commit
    const char *committed;    // the first evidence of a commit; NULL: none
    const char *aborted;      // the same of an abort
    bool foreign;             // its producer uses the other cluster of a mirror plan
    bool promised;            // it ended before a planned promotion was asked for
    unsigned cuts;            // that this cluster had seen when it began
    bool before_discard;      // a leader had yet to learn of one then
};

struct history {
    struct sim *sim;
    struct transaction *list; // number N is at N - 1
    size_t count, cap;
};

static void *make_history(struct sim *s)
{
    struct history *h = calloc(1, sizeof *h);
    MUST(h != NULL);
    h->sim = s;
    return h;
}

static void drop_history(void *state)
{
    free(((struct history *)state)->list);
    free(state);
}

static bool has_leader_in_discarded_drill(struct sim *s)
{
    struct mirror_pair pair;
    for (partition_id i = 0; s->mirror && i < PLAN_TXN_PARTITIONS; i++) {
        if (!mirror_pair_named(s, PLAN_TXN_TOPIC_NAME, i, &pair) || !pair.state.discards)
            continue;
        for (unsigned k = 0; k < sim_cluster_count(s->cluster); k++) {
            const struct partition *p =
                sim_node_replica(sim_cluster_node(s->cluster, k), pair.copy->topic_id, i);
            if (p && p->state.role == REPLICA_LEADER && p->state.epoch < pair.state.cut_epoch)
                return true;
        }
    }
    return false;
}

static void begin(struct history *h)
{
    if (h->count == h->cap) {
        h->cap = h->cap * 2 + 256;
        h->list = realloc(h->list, h->cap * sizeof *h->list);
        MUST(h->list != NULL);
    }
    h->list[h->count++] =
        (struct transaction){.offset_partition = -1,
                             .cuts = h->sim->mirror ? h->sim->mirror->cuts[h->sim->site] : 0,
                             .before_discard = has_leader_in_discarded_drill(h->sim)};
}

// Whether a promotion may have left some of its records or markers behind.
static bool may_be_torn(const struct history *h, const struct transaction *t)
{
    const struct sim_mirror *m = h->sim->mirror;
    if (!m || (!t->foreign && !t->before_discard && t->cuts == m->cuts[h->sim->site]))
        return false;
    return m->was_forced || (m->was_unfenced && !t->promised);
}

// A mirror limits and lowers the offsets that it copies; group-offsets-follow covers those.
static bool has_copied_offsets(const struct history *h, const struct sim_txn *e)
{
    return h->sim->mirror &&
           mirror_pair_named(h->sim, PLAN_TXN_TOPIC_NAME, e->partition, &(struct mirror_pair){0});
}

// Returns the transaction that the event is about; NULL: none.
static struct transaction *record(struct history *h, const struct sim_txn *e)
{
    static const char *const commits[TXN_KINDS] = {[TXN_COMMITTED] = "its commit was acknowledged",
                                                   [TXN_READ] = "a record was delivered",
                                                   [TXN_OFFSET_READ] = "its offset is visible"};
    static const char *const aborts[TXN_KINDS] = {
        [TXN_ABORTED] = "its abort was acknowledged", [TXN_SKIPPED] = "a record is listed as aborted"};
    if (e->kind == TXN_BEGUN)
        begin(h);
    if (e->number == 0 || (e->kind == TXN_OFFSET_READ && has_copied_offsets(h, e)))
        return NULL;
    if (e->number > h->count)
        sim_fail(h->sim, EXACT, "transaction %u was read but never begun", e->number);
    struct transaction *t = &h->list[e->number - 1];
    t->commit_sent |= e->kind == TXN_COMMIT_SENT;
    t->committed = t->committed ? t->committed : commits[e->kind];
    if (e->kind != TXN_SKIPPED || !may_be_torn(h, t))
        t->aborted = t->aborted ? t->aborted : aborts[e->kind];
    t->promised |= e->kind == TXN_COMMITTED && h->sim->mirror && !h->sim->mirror->was_unfenced;
    if (e->kind == TXN_OFFSET_WRITTEN)
        t->offset_partition = e->partition;
    return t;
}

static bool is_checked(const struct sim *s, const struct sim_note *n)
{
    return n->kind == NOTE_TXN && !s->transactions_damaged;
}

// A producer's view counts for both clusters.
static void note_peer(void *state, const struct sim_note *n)
{
    struct history *h = state;
    if (!is_checked(h->sim, n) || n->txn->kind > TXN_ABORTED || n->txn->kind == TXN_OFFSET_WRITTEN)
        return;
    const struct sim_txn *e = n->txn;
    struct transaction *t = record(h, e);
    if (t)
        t->foreign = true;
    if (t && e->kind == TXN_WRITTEN && !t->writes[e->write].stored)
        t->writes[e->write] =
            (struct stored_batch){.stored = true, .partition = e->partition, .offset = e->offset};
}

// The last pass reads the offsets after all records.
static bool ends_last_pass(const struct sim_txn *e)
{
    return e->kind == TXN_OFFSET_READ && e->last_pass;
}

// ---- committed-reads-are-exact

static void check_stored_once(struct history *h, struct transaction *t, const struct sim_txn *e)
{
    MUST(e->write < SIM_TXN_WRITES_MAX);
    struct stored_batch *w = &t->writes[e->write];
    if (w->stored && (w->partition != e->partition || w->offset != e->offset))
        sim_fail(h->sim, EXACT,
                 "batch %u of transaction %u is at offset %lld of partition %d and at %lld of %d", e->write,
                 e->number, (long long)w->offset, w->partition, (long long)e->offset, e->partition);
    w->stored = true;
    w->in_last_pass |= e->last_pass;
    w->partition = e->partition;
    w->offset = e->offset;
}

static void check_all_were_read(const struct history *h)
{
    for (size_t i = 0; i < h->count; i++) {
        const struct transaction *t = &h->list[i];
        for (int k = 0; t->committed && !may_be_torn(h, t) && k < SIM_TXN_WRITES_MAX; k++)
            if (t->writes[k].stored && !t->writes[k].in_last_pass)
                sim_fail(h->sim, EXACT, "transaction %zu: %s, but offset %lld of partition %d is missing",
                         i + 1, t->committed, (long long)t->writes[k].offset, t->writes[k].partition);
    }
}

static void note_exact(void *state, const struct sim_note *n)
{
    struct history *h = state;
    if (!is_checked(h->sim, n))
        return;
    const struct sim_txn *e = n->txn;
    struct transaction *t = record(h, e);
    if (ends_last_pass(e) && !h->sim->plan->purge_ms)
        check_all_were_read(h);
    if (!t)
        return;
    if (t->committed && !t->commit_sent)
        sim_fail(h->sim, EXACT, "transaction %u: %s, but its producer did not commit", e->number,
                 t->committed);
    if (e->kind == TXN_READ && e->offset >= e->limit)
        sim_fail(h->sim, EXACT, "offset %lld of partition %d was delivered with a last stable offset of %lld",
                 (long long)e->offset, e->partition, (long long)e->limit);
    if (e->kind == TXN_READ || e->kind == TXN_WRITTEN)
        check_stored_once(h, t, e);
}

const struct sim_checker check_committed_reads = {
    .name = EXACT,
    .what = "read_committed delivers each record of a committed transaction once, and no other",
    .make = make_history,
    .note = note_exact,
    .peer_note = note_peer,
    .drop = drop_history,
};

// ---- transactions-are-atomic

static void check_newest_offset(const struct history *h, const struct sim_txn *e)
{
    for (size_t i = e->number; i < h->count; i++)
        if (h->list[i].committed && !h->list[i].foreign && h->list[i].offset_partition == e->partition)
            sim_fail(h->sim, ATOMIC, "transaction %zu: %s, but the group has the offset of transaction %u",
                     i + 1, h->list[i].committed, e->number);
}

static void note_atomic(void *state, const struct sim_note *n)
{
    struct history *h = state;
    if (!is_checked(h->sim, n))
        return;
    const struct transaction *t = record(h, n->txn);
    if (t && t->committed && t->aborted)
        sim_fail(h->sim, ATOMIC, "transaction %u: %s, but %s", n->txn->number, t->committed, t->aborted);
    if (ends_last_pass(n->txn) && !has_copied_offsets(h, n->txn))
        check_newest_offset(h, n->txn);
}

const struct sim_checker check_transactions_are_atomic = {
    .name = ATOMIC,
    .what = "a transaction has one outcome: in each partition, in the group's offsets and for its producer",
    .make = make_history,
    .note = note_atomic,
    .peer_note = note_peer,
    .drop = drop_history,
};

// ---- stable-offset-advances

struct stable_offsets {
    struct sim *sim;
    bool well;                              // the cluster has recovered
    log_offset offset[PLAN_TXN_PARTITIONS]; // as last fetched
    mono_us since_us[PLAN_TXN_PARTITIONS];  // when it began to hold back records
};

static void *make_stable_offsets(struct sim *s)
{
    struct stable_offsets *x = calloc(1, sizeof *x);
    MUST(x != NULL);
    x->sim = s;
    return x;
}

static void note_advances(void *state, const struct sim_note *n)
{
    struct stable_offsets *x = state;
    x->well |= n->kind == NOTE_WELL;
    if (!is_checked(x->sim, n) || n->txn->kind != TXN_STABLE)
        return;
    const struct sim_txn *e = n->txn;
    mono_us now = world_now(x->sim->world), *since = &x->since_us[e->partition];
    if (x->well && (*since == 0 || e->offset == e->limit || e->offset != x->offset[e->partition]))
        *since = now;
    x->offset[e->partition] = e->offset;
    if (e->offset > e->limit || (x->well && now - *since > STUCK_US))
        sim_fail(x->sim, ADVANCES,
                 "partition %d has a last stable offset of %lld and a high watermark of %lld", e->partition,
                 (long long)e->offset, (long long)e->limit);
}

const struct sim_checker check_stable_offset = {
    .name = ADVANCES,
    .what =
        "the last stable offset never passes the high watermark, and no transaction holds it back for long",
    .make = make_stable_offsets,
    .note = note_advances,
    .drop = free,
};
