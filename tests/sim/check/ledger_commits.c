// SPDX-License-Identifier: Apache-2.0
// Follows the high watermark of every leader, so that the ledger knows when each offset was committed.
//
// That includes the partitions which no client reads, such as those of the coordinators.
#include <stdlib.h>
#include "core/base/assert.h"
#include "storage/log/log_impl.h"
#include "tests/sim/check/ledger_priv.h"
#include "tests/sim/cluster/replica.h"

static void note_copied_back(struct ledger_partition *p)
{
    for (struct ledger_loss *loss = p->losses; loss; loss = loss->next) {
        log_offset end = p->committed < loss->kept_to ? p->committed : loss->kept_to;
        if (end > loss->missing_from)
            loss->missing_from = end;
    }
}

static void commit_up_to(struct sim_ledger *l, struct ledger_partition *p, const struct partition *leader)
{
    log_offset end = leader->state.high_watermark;
    if ((size_t)end > p->commits_cap) {
        p->commits_cap = (size_t)end * 2;
        p->commits = realloc(p->commits, p->commits_cap * sizeof *p->commits);
        MUST(p->commits != NULL);
    }
    const struct log_loaded *loaded = leader->log->loaded;
    for (; p->committed < end; p->committed++)
        p->commits[p->committed] = (struct ledger_commit){
            .epoch = loaded ? epoch_cache_at(&loaded->epochs, p->committed) : -1, .at_ms = ledger__now_ms(l)};
    if (p->losses && ledger__is_copy(l, p))
        note_copied_back(p);
    ledger__settle_acks(l, p);
}

// What a deposed leader commits after its successor was elected without it is lost too.
static bool is_deposed_by_a_loss(struct sim_ledger *l, struct ledger_partition *p,
                                 const struct partition_state *leader)
{
    bool deposed = false;
    for (struct ledger_loss *loss = p->losses; loss; loss = loss->next) {
        if (leader->epoch >= loss->epoch)
            continue;
        deposed = true;
        loss->until_ms = loss->served_until_ms = ledger__now_ms(l);
        if (leader->high_watermark > loss->to)
            loss->to = leader->high_watermark;
    }
    return deposed;
}

static void follow(struct sim_ledger *l, const struct partition *leader)
{
    const struct partition_state *s = &leader->state;
    struct ledger_partition *p =
        sim_ledger_named(l, plog_topic(leader->log), leader->topic_id, leader->index);
    if (is_deposed_by_a_loss(l, p, s) || s->high_watermark >= LEDGER_OFFSETS_MAX)
        return;
    // A mirror's empty log that ended inside a batch begins again with that batch, in the step that fills it.
    if (s->epoch == p->committed_in && leader->mirror && s->log_start < p->committed_start &&
        s->log_start < p->committed && p->committed <= p->committed_start)
        p->committed = s->log_start;
    if (s->epoch >= p->committed_in) {
        p->committed_in = s->epoch;
        p->committed_start = s->log_start;
        if (s->log_end < p->committed) // a mirror or a restore has emptied it
            p->committed = s->log_end;
    }
    if (s->high_watermark > p->committed)
        commit_up_to(l, p, leader);
}

// An in-sync follower that has not heard of a cut answers consumers from the history that the cut has ended.
static void note_follower(struct sim_ledger *l, const struct partition *follower)
{
    if (!follower->log || follower->deleted ||
        !partition_state_in_isr(&follower->state, follower->state.self))
        return;
    const struct ledger_partition *p = sim_ledger_find(l, follower->topic_id, follower->index);
    for (struct ledger_loss *loss = p ? p->losses : NULL; loss; loss = loss->next)
        if (follower->state.epoch < loss->epoch)
            loss->served_until_ms = ledger__now_ms(l);
}

// Returns a sum of the states of all its leaders, which it follows if there is a ledger.
static uint64_t visit_leaders(const struct replica_manager *m, struct sim_ledger *l)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < m->topics.cap; i++) {
        const struct topic_replicas *t = m->topics.slots[i].value;
        for (int32_t k = 0; t && k < t->slots_count; k++) {
            const struct partition *p = t->slots[k];
            if (l && l->has_losses && p && p->mirror && p->state.role == REPLICA_FOLLOWER)
                note_follower(l, p);
            if (!p || p->state.role != REPLICA_LEADER || !p->log || p->deleted)
                continue;
            sum = sum * 31 + (uint64_t)p->state.high_watermark + ((uint64_t)p->state.log_start << 20) +
                  ((uint64_t)p->state.epoch << 40);
            if (l)
                follow(l, p);
        }
    }
    return sum;
}

void sim_ledger_after_event(struct sim_ledger *l, const struct sim_node *n)
{
    const struct replica_manager *m = n->server->broker_ready ? n->server->broker.replicas : NULL;
    if (m && (l->has_losses || visit_leaders(m, NULL) != l->leads[n->index]))
        l->leads[n->index] = visit_leaders(m, l);
}
