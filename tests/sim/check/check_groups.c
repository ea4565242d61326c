// SPDX-License-Identifier: Apache-2.0
// commits-are-durable and one-owner-per-partition: what the group coordinator promises.
//
// Both work from the history of commits. Only a loss in the offsets topic excuses a violation.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/protocol/gen/errors.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/ledger.h"

#define DURABLE "commits-are-durable"
#define ONE_OWNER "one-owner-per-partition"

struct offset_commit {
    int client;                       // who sent it
    int32_t partition;                // for which
    struct sim_group_request request; // when
    mono_us acked_us;                 // 0: it was not acknowledged
    bool refused;                     // it was certainly not stored
};
struct commits {
    struct sim *sim;
    struct offset_commit *list; // the commit of offset N is at N - 1
    size_t count, cap;
};

static void *make(struct sim *s)
{
    struct commits *c = calloc(1, sizeof *c);
    MUST(c != NULL);
    c->sim = s;
    return c;
}

static void drop(void *state)
{
    free(((struct commits *)state)->list);
    free(state);
}

static void record(struct commits *c, const struct sim_note *n)
{
    if (n->kind == NOTE_COMMIT_ANSWER) {
        struct offset_commit *x = &c->list[n->offset - 1];
        x->acked_us = n->error == KE_NONE ? world_now(c->sim->world) : 0;
        x->refused = n->error == KE_UNKNOWN_MEMBER_ID || n->error == KE_ILLEGAL_GENERATION ||
                     n->error == KE_STALE_MEMBER_EPOCH || n->error == KE_REBALANCE_IN_PROGRESS;
    }
    if (n->kind != NOTE_COMMIT_SENT)
        return;
    if (c->count == c->cap) {
        c->cap = c->cap * 2 + 256;
        c->list = realloc(c->list, c->cap * sizeof *c->list);
        MUST(c->list != NULL);
    }
    c->list[c->count++] =
        (struct offset_commit){.client = n->client, .partition = n->partition, .request = *n->group};
    MUST((size_t)n->offset == c->count);
}

// NULL before the topic exists.
static struct ledger_partition *offsets_partition(const struct commits *c)
{
    struct sim_ledger *l = sim_checks_ledger(c->sim->checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++)
        if (strcmp(sim_ledger_at(l, i)->topic, SIM_OFFSETS_TOPIC) == 0)
            return sim_ledger_at(l, i);
    return NULL;
}

// The loss that may have taken this acknowledged commit; NULL: none.
static const struct ledger_loss *loss_of(const struct commits *c, const struct offset_commit *x)
{
    return sim_ledger_loss_during(offsets_partition(c), x->request.sent_us / 1000, x->acked_us / 1000);
}

// A commit without an answer may arrive at any later time and overwrite a newer one.
static void check_fetched(const struct commits *c, const struct sim_note *fetch,
                          const struct offset_commit *got)
{
    for (size_t i = c->count; i-- > 0;) {
        const struct offset_commit *x = &c->list[i];
        if (x->partition != fetch->partition || !x->acked_us || x->acked_us >= fetch->group->sent_us)
            continue;
        if (got && (!got->acked_us || got->acked_us >= x->request.sent_us))
            return;
        const struct ledger_loss *loss = loss_of(c, x);
        if (!loss || !sim_excused(c->sim, EXCUSE_GROUP_FORGETS))
            sim_fail(c->sim, DURABLE, "partition %d has offset %lld, but the commit of %zu was acknowledged",
                     fetch->partition, (long long)fetch->offset, i + 1);
        sim_ledger_must_list(offsets_partition(c), loss, x->request.sent_us / 1000);
    }
}

static void note_durable(void *state, const struct sim_note *n)
{
    struct commits *c = state;
    record(c, n);
    if (n->kind != NOTE_OFFSET_FETCHED || n->error != KE_NONE)
        return;
    const struct offset_commit *got =
        n->offset > 0 && (size_t)n->offset <= c->count ? &c->list[n->offset - 1] : NULL;
    // The coordinator's own 0 in a new partition stands for no commit, so it too must replace none.
    if (n->offset != -1 && n->offset != 0 && (!got || got->partition != n->partition || got->refused))
        sim_fail(c->sim, DURABLE, "partition %d has offset %lld, which was refused or never committed",
                 n->partition, (long long)n->offset);
    check_fetched(c, n, got);
}

static void count_commits(void *state)
{
    struct commits *c = state;
    for (size_t i = 0; i < c->count; i++)
        if (c->list[i].acked_us)
            sim_count(c->sim, SUBJECT_COMMITS, loss_of(c, &c->list[i]) ? EXCUSE_GROUP_FORGETS : EXCUSE_NONE,
                      1);
}

// An accepted commit proves that its sender was the owner from its assignment until it sent the commit.
static void note_owner(void *state, const struct sim_note *n)
{
    struct commits *c = state;
    record(c, n);
    if (n->kind != NOTE_COMMIT_ANSWER || n->error != KE_NONE)
        return;
    for (size_t i = c->count; i-- > 0 && c->list[i].request.sent_us > n->group->owned_us;) {
        const struct offset_commit *x = &c->list[i];
        if (!x->acked_us || x->partition != n->partition || x->client == n->client ||
            x->request.owned_us >= n->group->sent_us)
            continue;
        mono_us first_us =
            x->request.owned_us < n->group->owned_us ? x->request.owned_us : n->group->owned_us;
        if (!sim_ledger_loss_during(offsets_partition(c), first_us / 1000, UINT64_MAX) ||
            !sim_excused(c->sim, EXCUSE_GROUP_FORGETS))
            sim_fail(c->sim, ONE_OWNER,
                     "clients %d and %d owned partition %d at once: commits %zu and %lld were accepted",
                     x->client, n->client, n->partition, i + 1, (long long)n->offset);
    }
}

const struct sim_checker check_commits_are_durable = {
    .name = DURABLE,
    .what = "a group's acknowledged offsets never go back or vanish, across failover and compaction",
    .make = make,
    .note = note_durable,
    .at_end = count_commits,
    .drop = drop,
};

const struct sim_checker check_one_owner = {
    .name = ONE_OWNER,
    .what = "at any moment, at most one member owns a partition and may still commit",
    .make = make,
    .note = note_owner,
    .drop = drop,
};
