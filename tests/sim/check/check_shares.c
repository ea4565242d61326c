// SPDX-License-Identifier: Apache-2.0
// share-group-delivers: what a share group promises, judged by what its clients saw.
//
//   accepted-stays-accepted   no record comes again after its acceptance was confirmed
//   one-holder-per-record     within a leader epoch, one member at a time holds a record
//   only-visible-records      members get no record that a reader with the group's isolation level does
//                             not get
//   every-record-ends         each record is accepted or has a dead letter, and a letter has a reason
//
// As in Kafka, acquiring is not stored, so a deposed leader that does not know it yet may still hand out
// records.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/transactions.h"
#include "tests/sim/share.h"

#define STAYS_ACCEPTED "accepted-stays-accepted"
#define ONE_HOLDER "one-holder-per-record"
#define VISIBLE "only-visible-records"
#define ENDS "every-record-ends"
#define OFFSET_MAX 10000000 // no run writes that much
// A node's clock may run a fifth faster.
#define SURE_LOCK_US (SIM_SHARE_LOCK_MS * 1000ull * 4 / 5)

struct delivery {
    struct delivery *previous;
    int client;
    uint64_t value;
    struct sim_share_exchange fetch;
    mono_us received_us;
    mono_us locked_until_us; // at least
};

struct job {
    struct delivery *last;
    int accepts;               // sent and not refused
    bool reject_sent;          // by anyone
    bool accepted, rejected;   // by its holder, and confirmed
    mono_us accepted_us;       // when an acceptance was confirmed; 0: never
    leader_epoch accepted_max; // in this leader epoch or an earlier one
    bool in_log, has_letter;
    uint64_t value; // in the log
};

struct jobs {
    struct sim *sim;
    struct job *list[PLAN_TXN_PARTITIONS]; // by offset
    log_offset count[PLAN_TXN_PARTITIONS];
    log_offset log_end[PLAN_TXN_PARTITIONS];
};

static void *make(struct sim *s)
{
    struct jobs *all = calloc(1, sizeof *all);
    MUST(all != NULL);
    all->sim = s;
    return all;
}

static void drop(void *state)
{
    struct jobs *all = state;
    for (int p = 0; p < PLAN_TXN_PARTITIONS; p++) {
        for (log_offset o = 0; o < all->count[p]; o++)
            for (struct delivery *d = all->list[p][o].last, *previous; d; d = previous) {
                previous = d->previous;
                free(d);
            }
        free(all->list[p]);
    }
    free(all);
}

// A value begins with the number of its transaction, or with 0.
static bool is_of_torn_transaction(struct sim *s, uint64_t value)
{
    const struct sim_transactions *all = sim_checks_transactions(s->checks);
    uint32_t number;
    memcpy(&number, &value, sizeof number);
    return number > 0 && number <= all->count && sim_transaction_is_torn(all, &all->list[number - 1]);
}

bool sim_share_state_is_lost(struct sim *s, int32_t partition)
{
    return (s->stateless_shares >> partition & 1) &&
           sim_ledger_topic_loss_during(sim_checks_ledger(s->checks), SIM_SHARE_STATE_TOPIC, 0, UINT64_MAX) &&
           sim_excused(s, EXCUSE_SHARE_STATE_LOST);
}

static enum excuse excuse_of(const struct jobs *all, int32_t partition, log_offset offset)
{
    struct sim *s = all->sim;
    const struct job *j = &all->list[partition][offset];
    const struct ledger_partition *p = sim_transactions_partition(s, partition);
    for (const struct ledger_loss *loss = p ? p->losses : NULL; loss; loss = loss->next)
        if (loss->from <= offset && offset < loss->to)
            return EXCUSE_SHARE_OFFSETS_REUSED;
    if (sim_share_state_is_lost(s, partition) && !j->accepted)
        return EXCUSE_SHARE_STATE_LOST;
    const struct delivery *first = j->last;
    while (first && first->previous)
        first = first->previous;
    if (is_of_torn_transaction(s, first ? first->value : j->value))
        return EXCUSE_TORN_TRANSACTION;
    struct sim_ledger *l = sim_checks_ledger(s->checks);
    uint64_t committed_ms = p && offset < p->committed ? p->commits[offset].at_ms : 0;
    uint64_t from_ms = first ? first->fetch.sent_us / 1000 : committed_ms;
    uint64_t to_ms = j->accepted ? j->accepted_us / 1000 : UINT64_MAX;
    bool forgets = sim_ledger_topic_loss_during(l, SIM_SHARE_STATE_TOPIC, from_ms, to_ms) ||
                   (!j->accepted && sim_ledger_topic_loss_during(l, SIM_SHARE_DEAD_LETTERS, from_ms, to_ms));
    // A group that has lost the record of its partitions initializes them again.
    forgets |= first && sim_ledger_topic_loss_during(l, SIM_OFFSETS_TOPIC, from_ms, from_ms);
    return forgets ? EXCUSE_SHARE_GROUP_FORGETS : EXCUSE_NONE;
}

static void fail(const struct jobs *all, const char *name, int32_t partition, log_offset offset,
                 const char *what)
{
    if (!sim_excused(all->sim, excuse_of(all, partition, offset)))
        sim_fail(all->sim, name, PLAN_TXN_TOPIC_NAME "-%d offset %lld %s", partition, (long long)offset,
                 what);
}

static struct job *job_of(struct jobs *all, const struct sim_share *e)
{
    if (e->partition < 0 || e->partition >= PLAN_TXN_PARTITIONS || e->offset < 0 || e->offset > OFFSET_MAX)
        sim_fail(all->sim, VISIBLE, "offset %lld of partition %d cannot exist", (long long)e->offset,
                 e->partition);
    log_offset had = all->count[e->partition];
    if (e->offset >= had) {
        log_offset count = all->count[e->partition] = 2 * e->offset + 256;
        struct job *list = realloc(all->list[e->partition], (size_t)count * sizeof *list);
        MUST(list != NULL);
        memset(list + had, 0, (size_t)(count - had) * sizeof *list);
        all->list[e->partition] = list;
    }
    return &all->list[e->partition][e->offset];
}

// A fetch that left before the confirmation may have acquired the record first, unless a later leader served
// it.
static void check_not_accepted(const struct jobs *all, const struct job *j, const struct sim_share *e,
                               const struct sim_share_exchange *fetch)
{
    if (j->accepted_us && (fetch->epoch_min > j->accepted_max ||
                           (fetch->epoch_min == j->accepted_max && fetch->sent_us > j->accepted_us)))
        fail(all, STAYS_ACCEPTED, e->partition, e->offset,
             "was delivered although its acceptance was confirmed");
}

static void take_delivery(struct jobs *all, struct job *j, int client, const struct sim_share *e)
{
    check_not_accepted(all, j, e, &e->exchange);
    if (e->count < 1 || e->count > SIM_SHARE_DELIVERY_LIMIT)
        fail(all, ENDS, e->partition, e->offset, "was delivered with a count outside the limit");
    struct delivery *d = malloc(sizeof *d);
    MUST(d != NULL);
    *d = (struct delivery){.previous = j->last,
                           .client = client,
                           .value = e->value,
                           .fetch = e->exchange,
                           .received_us = world_now(all->sim->world),
                           .locked_until_us = e->exchange.sent_us + SURE_LOCK_US};
    j->last = d;
}

// An answer within the session shows that the session has lasted since the delivery. So the member has held
// the record until it sent the acknowledgement or the lock expired.
static void check_sole_holder(const struct jobs *all, const struct job *j, const struct delivery *own,
                              const struct sim_share *e)
{
    mono_us until_us =
        own->locked_until_us < e->exchange.sent_us ? own->locked_until_us : e->exchange.sent_us;
    for (const struct delivery *d = j->last; d != own; d = d->previous)
        if (d->fetch.sent_us > own->received_us && d->received_us < until_us &&
            d->fetch.epoch_min == own->fetch.epoch_max && d->fetch.epoch_max == own->fetch.epoch_min)
            fail(all, ONE_HOLDER, e->partition, e->offset, "was delivered while another member held it");
}

// As in Kafka, a late acknowledgement of an offset below the start offset succeeds and changes nothing. So a
// confirmation says how the record has ended only if the member certainly held it.
static void take_answer(struct jobs *all, struct job *j, int client, const struct sim_share *e)
{
    struct delivery *own = j->last;
    while (own && own->client != client)
        own = own->previous;
    MUST(own != NULL);
    check_sole_holder(all, j, own, e);
    if (e->kind == SHARE_ACK_REFUSED) {
        j->accepts -= e->ack == SIM_ACK_ACCEPT;
        return;
    }
    mono_us now = world_now(all->sim->world);
    bool held = now < own->locked_until_us && own->fetch.epoch_min == e->exchange.epoch_max;
    if (held && e->ack == SIM_ACK_RENEW)
        own->locked_until_us = e->exchange.sent_us + SURE_LOCK_US;
    j->rejected |= held && e->ack == SIM_ACK_REJECT;
    j->accepted |= held && e->ack == SIM_ACK_ACCEPT;
    if (e->ack != SIM_ACK_ACCEPT || j->accepted_us)
        return;
    j->accepted_us = now;
    j->accepted_max = e->exchange.epoch_max;
    for (const struct delivery *d = j->last; d; d = d->previous)
        check_not_accepted(all, j, e, &d->fetch);
}

static void take_logged(const struct jobs *all, struct job *j, const struct sim_share *e)
{
    j->in_log = true;
    j->value = e->value;
    for (const struct delivery *d = j->last; d; d = d->previous)
        if (d->value != e->value)
            fail(all, VISIBLE, e->partition, e->offset, "was delivered with another value than the log has");
}

static void take_letter(const struct jobs *all, struct job *j, const struct sim_share *e)
{
    j->has_letter = true;
    if (!j->reject_sent && e->count < SIM_SHARE_DELIVERY_LIMIT)
        fail(all, ENDS, e->partition, e->offset,
             "has a dead letter, but was not rejected and had deliveries left");
}

static void check_end(const struct jobs *all, int32_t partition, log_offset offset)
{
    const struct job *j = &all->list[partition][offset];
    if (j->in_log)
        sim_count(all->sim, SUBJECT_SHARE_RECORDS, excuse_of(all, partition, offset), 1);
    if (j->last && !j->in_log)
        fail(all, VISIBLE, partition, offset, "was delivered, but is aborted or not in the log");
    if (j->in_log && !j->has_letter && (j->accepts == 0 || j->rejected))
        fail(all, ENDS, partition, offset, "is finished, but was not accepted and has no dead letter");
    if (j->accepted && j->has_letter)
        fail(all, ENDS, partition, offset, "has a dead letter although its acceptance was confirmed");
}

static void note(void *state, const struct sim_note *n)
{
    struct jobs *all = state;
    if (n->kind != NOTE_SHARE)
        return;
    const struct sim_share *e = n->share;
    struct job *j = job_of(all, e);
    switch (e->kind) {
    case SHARE_DELIVERED:
        take_delivery(all, j, n->client, e);
        break;
    case SHARE_ACK_SENT:
        j->accepts += e->ack == SIM_ACK_ACCEPT;
        j->reject_sent |= e->ack == SIM_ACK_REJECT;
        break;
    case SHARE_ACK_CONFIRMED:
    case SHARE_ACK_REFUSED:
        take_answer(all, j, n->client, e);
        break;
    case SHARE_IN_LOG:
        take_logged(all, j, e);
        break;
    case SHARE_LOG_END:
        all->log_end[e->partition] = e->offset;
        break;
    case SHARE_LETTER:
        take_letter(all, j, e);
        break;
    default:
        for (int32_t p = 0; p < PLAN_TXN_PARTITIONS; p++)
            for (log_offset o = 0; o < all->log_end[p]; o++)
                check_end(all, p, o);
    }
}

const struct sim_checker check_share_group = {
    .name = "share-group-delivers",
    .what = "each visible record has one holder at a time, and ends accepted for good or as a dead letter",
    .make = make,
    .note = note,
    .drop = drop,
};
