// SPDX-License-Identifier: Apache-2.0
// The operator aborts the transactions that a loss has left hanging, as docs/develop/transactions.md says.
//
// It leaves any other open transaction alone, so that one which nothing ends fails the run.
#include "storage/log/log_impl.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/transactions.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/runner/runner.h"

#define PATIENCE_MS (2ULL * SIM_TXN_TIMEOUT_MS) // of a well cluster, in which any other transaction ends

// The producer of the partition's oldest open transaction, if a loss has torn that; else NULL.
static const struct producer_entry *torn_producer(struct run *r, const struct ledger_partition *p)
{
    const struct partition *leader = sim_leader_of(&r->sim, p);
    const struct log_loaded *log = leader ? leader->log->loaded : NULL;
    const struct producer_entry *e =
        log && log->producers ? producer_states_oldest_open(log->producers) : NULL;
    return e && sim_transaction_may_hang(sim_checks_transactions(r->sim.checks), p, e->producer_id,
                                         e->txn_first_offset)
               ? e
               : NULL;
}

bool run_may_hang(struct run *r, const struct ledger_partition *p)
{
    return torn_producer(r, p) && sim_excused(&r->sim, EXCUSE_HANGING_TRANSACTION);
}

static void look_at(struct run *r, const struct ledger_partition *p, struct run_hanging *seen, bool is_well)
{
    struct mirror_pair pair;
    bool is_copy = r->sim.mirror && mirror_pair_named(&r->sim, p->topic, p->partition, &pair) &&
                   pair.state.mode == MIRROR_MODE_COPY;
    const struct producer_entry *e = is_well && !is_copy ? torn_producer(r, p) : NULL;
    if (!e || seen->since_ms == 0 || seen->offset != e->txn_first_offset)
        *seen = (struct run_hanging){e ? e->txn_first_offset : -1, e ? run_now_ms(r) : 0};
    else if (run_now_ms(r) >= seen->since_ms + PATIENCE_MS && run_may_hang(r, p))
        sim_load_abort_transaction(
            r->sim.load, p->topic, p->partition,
            (struct sim_hanging){e->producer_id, e->producer_epoch, e->coordinator_epoch});
}

void run_abort_hanging(struct run *r)
{
    if (!r->faults_over || !plan_has_transactions(r->sim.plan) || r->sim.plan->keeps_promises)
        return;
    struct sim_ledger *l = sim_checks_ledger(r->sim.checks);
    const char *why;
    bool is_well = sim_cluster_is_well(r->sim.cluster, &why);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        if (strcmp(p->topic, PLAN_TXN_TOPIC_NAME) == 0)
            look_at(r, p, &r->hanging[p->partition], is_well);
        else if (strcmp(p->topic, SIM_OFFSETS_TOPIC) == 0)
            look_at(r, p, &r->hanging[PLAN_TXN_PARTITIONS], is_well);
    }
}
