// SPDX-License-Identifier: Apache-2.0
// committed-reads-are-exact, transactions-are-atomic and stable-offset-advances: what transactions promise.
//
// All three work from what the clients saw (transactions.h).
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/transactions.h"

#define EXACT "committed-reads-are-exact"
#define ATOMIC "transactions-are-atomic"
#define ADVANCES "stable-offset-advances"
// The timeout, and the time for requests that were sent during the faults to fail and be retried.
#define STUCK_US ((SIM_TXN_TIMEOUT_MS + 35000) * 1000ull)

static void *make(struct sim *s)
{
    return s;
}

static bool is_excused(const struct sim_transactions *all, const struct transaction *t,
                       const struct sim_txn *e)
{
    return sim_excused(all->sim, sim_transaction_event_excuse(all, t, e));
}

// The last pass reads the offsets after all records.
static bool ends_last_pass(const struct sim_txn *e)
{
    return e->kind == TXN_OFFSET_READ && e->last_pass;
}

// ---- committed-reads-are-exact

// A failback's tail has left both sites. tail-is-kept looks for it in the files.
static void check_is_not_set_aside(const struct sim_transactions *all, const struct transaction *t,
                                   const struct sim_txn *e)
{
    const struct mirror_split *split = sim_transaction_set_aside_by(t, &t->writes[e->write]);
    if (!split)
        return;
    uint64_t asked_ms = e->asked_us / 1000;
    if (t->home != all->sim || (asked_ms > split->cut_made_ms && asked_ms > split->cut->served_until_ms))
        sim_fail(
            all->sim, EXACT,
            "batch %u of transaction %u was cut off by a failback, but offset %lld of partition %d has it",
            e->write, e->number, (long long)e->offset, e->partition);
}

static void check_all_were_read(const struct sim_transactions *all, const struct sim_txn *e)
{
    for (size_t i = 0; i < all->count; i++) {
        const struct transaction *t = &all->list[i];
        for (const struct stored_batch *w = t->writes; t->committed && w < t->writes + SIM_TXN_WRITES_MAX;
             w++)
            if (w->stored && !w->in_last_pass && !sim_transaction_may_be_compacted(all, w) &&
                !sim_excused(all->sim, sim_transaction_batch_excuse(all, t, w, e->asked_us / 1000)))
                sim_fail(all->sim, EXACT, "transaction %zu: %s, but offset %lld of partition %d is missing",
                         i + 1, t->committed, (long long)w->offset, w->partition);
    }
}

static void note_exact(void *state, const struct sim_note *n)
{
    struct sim *s = state;
    if (n->kind != NOTE_TXN)
        return;
    const struct sim_transactions *all = sim_checks_transactions(s->checks);
    const struct sim_txn *e = n->txn;
    const struct transaction *t = sim_transaction_of(all, e);
    if (ends_last_pass(e))
        check_all_were_read(all, e);
    if (!t)
        return;
    if (e->kind == TXN_READ || e->kind == TXN_SKIPPED)
        check_is_not_set_aside(all, t, e);
    if (t->committed && !t->commit_sent && !is_excused(all, t, e))
        sim_fail(s, EXACT, "transaction %u: %s, but its producer did not commit", e->number, t->committed);
    if (e->kind == TXN_READ && e->offset >= e->limit)
        sim_fail(s, EXACT, "offset %lld of partition %d was delivered with a last stable offset of %lld",
                 (long long)e->offset, e->partition, (long long)e->limit);
    if (e->kind != TXN_READ && e->kind != TXN_WRITTEN)
        return;
    const struct stored_batch *w = &t->writes[e->write];
    if ((w->partition != e->partition || w->offset != e->offset) && !is_excused(all, t, e))
        sim_fail(s, EXACT, "batch %u of transaction %u is at offset %lld of partition %d and at %lld of %d",
                 e->write, e->number, (long long)w->offset, w->partition, (long long)e->offset, e->partition);
}

static bool has_written(const struct transaction *t)
{
    for (int i = 0; i < SIM_TXN_WRITES_MAX; i++)
        if (t->writes[i].stored)
            return true;
    return t->offset_partition >= 0;
}

// A batch that lies beyond the other site's fork or end needs no excuse there, unless that site shows it.
static enum excuse excuse_of_other_site(const struct sim_transactions *peer, size_t index, int write)
{
    const struct transaction *t = &peer->list[index];
    const struct stored_batch *w = &t->writes[write];
    enum excuse why =
        w->stored && t->was_read ? sim_transaction_batch_excuse(peer, t, w, TRANSACTION_NOW) : EXCUSE_NONE;
    return w->was_read || why == EXCUSE_TORN_TRANSACTION ? why : EXCUSE_NONE;
}

static enum excuse excuse_of_batch(const struct sim_transactions *all, size_t index, int write)
{
    const struct transaction *t = &all->list[index];
    const struct stored_batch *w = &t->writes[write];
    if (w->stored && sim_transaction_set_aside_by(t, w))
        return w->tail_excuse;
    enum excuse why = w->stored ? sim_transaction_batch_excuse(all, t, w, TRANSACTION_NOW) : EXCUSE_NONE;
    if (why == EXCUSE_NONE && all->sim->peer)
        why = excuse_of_other_site(sim_checks_transactions(all->sim->peer->checks), index, write);
    return why;
}

static enum excuse excuse_of_any_part(const struct sim_transactions *all, size_t index)
{
    for (int write = 0; write < SIM_TXN_WRITES_MAX; write++) {
        enum excuse why = excuse_of_batch(all, index, write);
        if (why != EXCUSE_NONE)
            return why;
    }
    if (sim_transaction_has_lost_state(all, &all->list[index]))
        return EXCUSE_TORN_TRANSACTION;
    return sim_transaction_has_lost_offset(all, &all->list[index]) ? EXCUSE_GROUP_FORGETS : EXCUSE_NONE;
}

// Each site counts its own. One is checked in full if each of its batches was demanded with its outcome, in a
// log or in a tail. What a drill has written is deleted on request.
static void count_transactions(void *state)
{
    struct sim *s = state;
    const struct sim_transactions *all = sim_checks_transactions(s->checks);
    for (size_t i = 0; i < all->count; i++) {
        if (all->list[i].home != s || !has_written(&all->list[i]))
            continue;
        enum excuse why = excuse_of_any_part(all, i);
        if (why != EXCUSE_DRILL)
            sim_count(s, SUBJECT_TRANSACTIONS, why, 1);
    }
}

const struct sim_checker check_committed_reads = {
    .name = EXACT,
    .what = "read_committed delivers each record of a committed transaction once, and no other",
    .make = make,
    .note = note_exact,
    .at_end = count_transactions,
};

// ---- transactions-are-atomic

static bool may_lack_offset(const struct sim_transactions *all, const struct transaction *t)
{
    return sim_transaction_has_lost_offset(all, t) && sim_excused(all->sim, EXCUSE_GROUP_FORGETS);
}

static void check_newest_offset(const struct sim_transactions *all, const struct sim_txn *e)
{
    for (size_t i = e->number; i < all->count; i++) {
        const struct transaction *t = &all->list[i];
        if (t->committed && t->home == all->sim && t->offset_partition == e->partition &&
            !is_excused(all, t, e) && !may_lack_offset(all, t))
            sim_fail(all->sim, ATOMIC, "transaction %zu: %s, but the group has the offset of transaction %u",
                     i + 1, t->committed, e->number);
    }
}

static void note_atomic(void *state, const struct sim_note *n)
{
    struct sim *s = state;
    if (n->kind != NOTE_TXN)
        return;
    const struct sim_transactions *all = sim_checks_transactions(s->checks);
    const struct transaction *t = sim_transaction_of(all, n->txn);
    if (t && t->committed && t->aborted && !is_excused(all, t, n->txn))
        sim_fail(s, ATOMIC, "transaction %u: %s, but %s", n->txn->number, t->committed, t->aborted);
    if (ends_last_pass(n->txn) && !sim_transactions_have_copied_offsets(s, n->txn->partition))
        check_newest_offset(all, n->txn);
}

const struct sim_checker check_transactions_are_atomic = {
    .name = ATOMIC,
    .what = "a transaction has one outcome: in each partition, in the group's offsets and for its producer",
    .make = make,
    .note = note_atomic,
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

static bool waits_for_a_stopped_copy(struct sim *s, int32_t partition)
{
    struct mirror_pair p;
    return s->mirror && mirror_pair_named(s, PLAN_TXN_TOPIC_NAME, partition, &p) &&
           mirror_pair_has_stopped(&p) && sim_excused(s, EXCUSE_COPY_STOPPED);
}

static void note_advances(void *state, const struct sim_note *n)
{
    struct stable_offsets *x = state;
    x->well |= n->kind == NOTE_WELL;
    if (n->kind != NOTE_TXN || n->txn->kind != TXN_STABLE)
        return;
    const struct sim_txn *e = n->txn;
    mono_us now = world_now(x->sim->world), *since = &x->since_us[e->partition];
    if (x->well && (*since == 0 || e->offset == e->limit || e->offset != x->offset[e->partition]))
        *since = now;
    x->offset[e->partition] = e->offset;
    if (e->offset > e->limit ||
        (x->well && now - *since > STUCK_US && !waits_for_a_stopped_copy(x->sim, e->partition)))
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
