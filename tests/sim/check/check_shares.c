// SPDX-License-Identifier: Apache-2.0
// share-group-delivers: what a share group promises, judged by what its clients saw.
//
//   accepted-stays-accepted   no record comes again after its acceptance was confirmed
//   one-holder-per-record     within a leader epoch, one member at a time holds a record
//   only-visible-records      members get no record that a reader with the group's isolation level does
//                             not get
//   every-record-ends         each record is accepted or has a dead letter, and a letter has a reason;
//                             in a group without limit and letters, each is accepted or rejected
//
// As in Kafka, acquiring is not stored, so a deposed leader that does not know it yet may still hand out
// records.
//
// In a mirror plan, the first two hold within each era (share.h), and a planned switch keeps what lay below
// the start offset. Each record of a site that is writable at the end must have ended in some era of either
// site.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/mirror_pair.h"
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
    struct job *earlier; // the same offset in the site's last era that has delivered it
    struct delivery *last;
    int accepts;               // sent and not refused
    bool reject_sent;          // by anyone
    bool accepted, rejected;   // by its holder, and confirmed
    mono_us accepted_us;       // when an acceptance was confirmed; 0: never
    leader_epoch accepted_max; // in this leader epoch or an earlier one
    bool in_log, has_letter;
    uint64_t value; // in the log
};

// The members of a standby's group, after their workers have stopped. The mirror sets no start beside
// members.
enum old_members {
    MEMBERS_GONE,
    MEMBERS_REMOVED,  // by a coordinator that may not have stored that
    MEMBERS_RELOADED, // another has taken over since
};

struct jobs {
    struct sim *sim;
    struct job *list[PLAN_TXN_PARTITIONS]; // by offset
    log_offset count[PLAN_TXN_PARTITIONS];
    log_offset log_end[PLAN_TXN_PARTITIONS];
    log_offset start[PLAN_TXN_PARTITIONS];     // of the group, as last described
    log_offset inherited[PLAN_TXN_PARTITIONS]; // the other site's, if a planned switch has begun this era
    uint64_t era;                              // the present or last one
    enum old_members old_members;              // since that era has ended
    bool began_with_members;                   // that era may have
    bool is_drill;
    bool finished;
};

static void *make(struct sim *s)
{
    struct jobs *all = calloc(1, sizeof *all);
    MUST(all != NULL);
    all->sim = s;
    return all;
}

static void free_job(struct job *j)
{
    for (struct delivery *d = j->last, *previous; d; d = previous) {
        previous = d->previous;
        free(d);
    }
    if (j->earlier)
        free_job(j->earlier);
    free(j->earlier);
}

static void drop(void *state)
{
    struct jobs *all = state;
    for (int p = 0; p < PLAN_TXN_PARTITIONS; p++) {
        for (log_offset o = 0; o < all->count[p]; o++)
            free_job(&all->list[p][o]);
        free(all->list[p]);
    }
    free(all);
}

uint64_t sim_share_era(struct sim *s)
{
    if (!s->mirror)
        return 1;
    const struct image *image = sim_committed(s);
    const struct image_topic *t = image ? image_topic_named(image, SLICE_LIT(PLAN_TXN_TOPIC_NAME)) : NULL;
    if (!t)
        return 0;
    struct uuid id = topic_id(t);
    uint64_t forks = 0;
    for (partition_id i = 0; i < PLAN_TXN_PARTITIONS; i++) {
        struct mirrored_partition p = mirrored_partition_in(image, id, i);
        if (p.mode != MIRROR_MODE_NONE && p.mode != MIRROR_MODE_PROMOTED)
            return 0;
        forks += p.mode == MIRROR_MODE_PROMOTED ? (uint64_t)p.fork_epoch + 1 : 0;
    }
    return hash_bytes_seeded(&id, sizeof id, forks) | 1;
}

static struct jobs *peer_of(const struct jobs *all)
{
    return all->sim->peer ? sim_checks_state(all->sim->peer->checks, &check_share_group) : NULL;
}

// `all` may be NULL.
static const struct job *job_at(const struct jobs *all, int32_t partition, log_offset offset)
{
    static const struct job untouched;
    return all && offset < all->count[partition] ? &all->list[partition][offset] : &untouched;
}

// A value begins with the number of its transaction, or with 0.
static const struct transaction *transaction_of(struct sim *s, uint64_t value)
{
    const struct sim_transactions *all = sim_checks_transactions(s->checks);
    uint32_t number;
    memcpy(&number, &value, sizeof number);
    return number > 0 && number <= all->count ? &all->list[number - 1] : NULL;
}

bool sim_share_state_is_lost(struct sim *s, int32_t partition)
{
    return (s->stateless_shares >> partition & 1) &&
           sim_ledger_topic_loss_during(sim_checks_ledger(s->checks), SIM_SHARE_STATE_TOPIC, 0, UINT64_MAX) &&
           sim_excused(s, EXCUSE_SHARE_STATE_LOST);
}

static enum excuse excuse_of_job(struct sim *s, const struct job *j, int32_t partition, log_offset offset)
{
    const struct ledger_partition *p = sim_transactions_partition(s, partition);
    for (const struct ledger_loss *loss = p ? p->losses : NULL; loss; loss = loss->next)
        if (loss->why != EXCUSE_NONE && loss->from <= offset && offset < loss->to)
            return EXCUSE_SHARE_OFFSETS_REUSED;
    if (sim_share_state_is_lost(s, partition) && !j->accepted)
        return EXCUSE_SHARE_STATE_LOST;
    const struct delivery *first = j->last;
    while (first && first->previous)
        first = first->previous;
    const struct transaction *t = transaction_of(s, first ? first->value : j->value);
    if (t && sim_transaction_is_torn(sim_checks_transactions(s->checks), t))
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

// A record that this era has not delivered depends on the others, whose start offsets it has inherited.
static enum excuse excuse_of(const struct jobs *all, int32_t partition, log_offset offset)
{
    const struct job *j = job_at(all, partition, offset);
    enum excuse why = excuse_of_job(all->sim, j, partition, offset);
    if (j->last || !all->sim->peer)
        return why;
    for (j = j->earlier; j && why == EXCUSE_NONE; j = j->earlier)
        why = excuse_of_job(all->sim, j, partition, offset);
    for (j = job_at(peer_of(all), partition, offset); j && why == EXCUSE_NONE; j = j->earlier)
        why = excuse_of_job(all->sim->peer, j, partition, offset);
    return why;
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

static void begin_era(struct jobs *all, uint64_t era)
{
    all->era = era;
    struct mirror_pair own;
    enum promotion promotion =
        mirror_pair_named(all->sim, PLAN_TXN_TOPIC_NAME, 0, &own) ? own.origin.promotion : PROMOTION_NONE;
    bool was_drill = all->is_drill;
    all->is_drill = promotion == PROMOTION_DRILL;
    all->began_with_members = all->old_members == MEMBERS_RELOADED;
    all->old_members = MEMBERS_GONE;
    memset(all->start, 0, sizeof all->start);
    memset(all->inherited, 0, sizeof all->inherited);
    if (promotion == PROMOTION_PLANNED && all->sim->mirror->fenced)
        memcpy(all->inherited, peer_of(all)->start, sizeof all->inherited);
    for (int p = 0; p < PLAN_TXN_PARTITIONS; p++)
        for (struct job *j = all->list[p]; j && j < all->list[p] + all->count[p]; j++) {
            if (!j->last)
                continue;
            struct job *earlier = malloc(sizeof *earlier);
            MUST(earlier != NULL);
            *earlier = *j;
            earlier->accepts = was_drill ? 0 : j->accepts; // a drill does no real work
            *j = (struct job){.earlier = earlier};
        }
}

// Whether this era or an earlier one has got that record, and may have accepted it.
static bool may_have_accepted(const struct job *j, uint64_t value)
{
    while (j && !(j->last && j->last->value == value && j->accepts > 0 && !j->rejected))
        j = j->earlier;
    return j != NULL;
}

// A letter names only an offset, at which the site may have had another record.
static bool may_have_letter(const struct job *j, uint64_t value)
{
    if (!j->has_letter)
        return false;
    bool got_it = false, got_another = false;
    for (const struct job *era = j; era; era = era->earlier) {
        got_it |= era->last && era->last->value == value;
        got_another |= era->last && era->last->value != value;
    }
    return got_it || !got_another;
}

static bool has_lost_share_state(struct sim *s)
{
    struct sim_ledger *l = sim_checks_ledger(s->checks);
    return sim_ledger_topic_loss_during(l, SIM_SHARE_STATE_TOPIC, 0, UINT64_MAX) ||
           sim_ledger_topic_loss_during(l, SIM_OFFSETS_TOPIC, 0, UINT64_MAX);
}

static void check_other_eras(const struct jobs *all, const struct job *j, const struct sim_share *e)
{
    struct sim *s = all->sim;
    const struct jobs *peer = peer_of(all);
    if (e->offset < all->inherited[e->partition] &&
        !((has_lost_share_state(s) || has_lost_share_state(s->peer)) &&
          sim_excused(s, EXCUSE_SHARE_GROUP_FORGETS)) &&
        !(all->began_with_members && sim_excused(s, EXCUSE_MEMBERS_ON_STANDBY)))
        fail(all, STAYS_ACCEPTED, e->partition, e->offset,
             "was delivered although the group's start had passed it before a planned switch");
    if (may_have_accepted(j->earlier, e->value) ||
        may_have_accepted(job_at(peer, e->partition, e->offset), e->value))
        (void)sim_excused(s, EXCUSE_SHARE_START_ONLY);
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
    if (all->sim->peer)
        check_other_eras(all, j, e);
    if (e->count < 1 || (e->count > SIM_SHARE_DELIVERY_LIMIT && !all->sim->plan->retries_jobs))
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
    while (j->earlier && !j->reject_sent)
        j = j->earlier;
    if (!j->reject_sent && e->count < SIM_SHARE_DELIVERY_LIMIT)
        fail(all, ENDS, e->partition, e->offset,
             "has a dead letter, but was not rejected and had deliveries left");
}

// Why another era may have delivered what the final log of this site lacks.
static enum excuse excuse_of_difference(struct sim *s, int32_t partition, log_offset offset, uint64_t value)
{
    const struct transaction *t = transaction_of(s, value);
    enum excuse why =
        t ? sim_transaction_excuse(sim_checks_transactions(s->checks), t, TRANSACTION_NOW) : EXCUSE_NONE;
    for (const struct mirror_split *split = s->mirror->splits; split && why == EXCUSE_NONE;
         split = split->next)
        if (mirror_split_is_of(split, PLAN_TXN_TOPIC_NAME, partition) && offset >= split->from)
            why = split->why;
    for (unsigned i = 0; i < 2 && why == EXCUSE_NONE; i++)
        if (sim_ledger_lost_from(sim_transactions_partition(i ? s->peer : s, partition), 0) <= offset)
            why = EXCUSE_SITES_DIFFER;
    return why;
}

static void check_was_visible(const struct jobs *all, const struct job *era, int32_t partition,
                              log_offset offset)
{
    const struct job *j = job_at(all, partition, offset);
    for (; era; era = era->earlier)
        for (const struct delivery *d = era->last; d; d = d->previous)
            if ((!j->in_log || d->value != j->value) &&
                !sim_excused(all->sim, excuse_of_difference(all->sim, partition, offset, d->value)))
                fail(all, VISIBLE, partition, offset,
                     "was delivered before a switch, but the log has no such record");
}

static void check_end(const struct jobs *all, int32_t partition, log_offset offset)
{
    const struct job *j = &all->list[partition][offset];
    if (j->in_log)
        sim_count(all->sim, SUBJECT_SHARE_RECORDS, excuse_of(all, partition, offset), 1);
    if (j->last && !j->in_log)
        fail(all, VISIBLE, partition, offset, "was delivered, but is aborted or not in the log");
    const struct job *there = job_at(peer_of(all), partition, offset);
    check_was_visible(all, j->earlier, partition, offset);
    check_was_visible(all, there, partition, offset);
    bool is_given_up = all->sim->plan->retries_jobs ? j->reject_sent : j->has_letter;
    bool has_ended = j->last ? is_given_up || (j->accepts > 0 && !j->rejected)
                             : may_have_accepted(j, j->value) || may_have_letter(j, j->value) ||
                                   may_have_accepted(there, j->value) || may_have_letter(there, j->value);
    if (j->in_log && !has_ended)
        fail(all, ENDS, partition, offset, "is finished, but was not accepted and has no dead letter");
    if (j->accepted && j->has_letter && !(j->earlier && sim_excused(all->sim, EXCUSE_SHARE_START_ONLY)))
        fail(all, ENDS, partition, offset, "has a dead letter although its acceptance was confirmed");
}

static void check_ends(const struct jobs *all)
{
    for (int32_t p = 0; all && p < PLAN_TXN_PARTITIONS; p++)
        for (log_offset o = 0; o < all->log_end[p]; o++)
            check_end(all, p, o);
}

static void finish(struct jobs *all)
{
    const struct jobs *peer = peer_of(all);
    all->finished = true;
    if (peer && !peer->finished)
        return;
    check_ends(all);
    check_ends(peer);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct jobs *all = state;
    uint64_t era = all->sim->mirror ? sim_share_era(all->sim) : 0;
    if (era != 0 && era != all->era)
        begin_era(all, era);
}

static void follow_old_members(struct jobs *all, const char *line)
{
    if (strstr(line, "member removed group=" SIM_SHARE_GROUP " ") && sim_share_era(all->sim) == 0)
        all->old_members = MEMBERS_REMOVED;
    else if (all->old_members == MEMBERS_REMOVED && strstr(line, "group: coordinator loaded"))
        all->old_members = MEMBERS_RELOADED;
    else if (strstr(line, "share group offsets reset"))
        all->old_members = MEMBERS_GONE;
}

static void note(void *state, const struct sim_note *n)
{
    struct jobs *all = state;
    if (n->kind == NOTE_LOG && all->sim->mirror)
        follow_old_members(all, n->text);
    if (n->kind != NOTE_SHARE)
        return;
    const struct sim_share *e = n->share;
    struct job *j = job_of(all, e);
    switch (e->kind) {
    case SHARE_STARTS:
        all->start[e->partition] = e->offset;
        break;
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
        finish(all);
    }
}

const struct sim_checker check_share_group = {
    .name = "share-group-delivers",
    .what = "each visible record has one holder at a time, and ends accepted for good or as a dead letter",
    .make = make,
    .note = note,
    .changed = changed,
    .drop = drop,
};
