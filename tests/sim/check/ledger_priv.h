// SPDX-License-Identifier: Apache-2.0
// What the files of the ledger share.
#ifndef KRAFT_SIM_LEDGER_PRIV_H
#define KRAFT_SIM_LEDGER_PRIV_H

#include "tests/sim/check/ledger.h"

struct sim_ledger {
    struct sim *sim;
    struct ledger_partition **list; // in order of appearance
    size_t count, cap;
    struct hmap by_id;             // topic id with the index folded in
    struct hmap sent_ms;           // when a batch was sent, by client, partition and first number (boxed)
    bool has_losses;               // in any partition
    bool has_hidden_fault;         // one has struck for which a leader may be replaced as if by plan
    uint64_t leads[SIM_NODES_MAX]; // a sum that changes with what each node has committed as a leader
};

static inline uint64_t ledger__now_ms(const struct sim_ledger *l)
{
    return world_now(l->sim->world) / 1000;
}

// ledger.c
void ledger__settle_acks(struct sim_ledger *l, struct ledger_partition *p); // after p->committed has changed
bool ledger__is_copy(const struct sim_ledger *l, const struct ledger_partition *p); // of a mirror, now
// ledger_losses.c
void ledger__note_fault(struct sim_ledger *l, const struct sim_note *n);

#endif
