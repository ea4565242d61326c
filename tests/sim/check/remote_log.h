// SPDX-License-Identifier: Apache-2.0
// A partition's remote tier as the committed metadata describes it.
#ifndef KRAFT_SIM_REMOTE_LOG_H
#define KRAFT_SIM_REMOTE_LOG_H

#include "storage/tier/manifest.h"
#include "tests/sim/sim.h"

#define REMOTE_LOG_CHECKER "remote-tier-is-whole"

struct remote_log {
    struct sim *sim;
    partition_id partition;
    struct remote_head head;         // zero without one
    struct remote_manifest manifest; // with the segments of its pages too
};

// Empty if the plan is not tiered. The run fails if the store lacks the head's manifest.
void remote_log_open(struct remote_log *log, struct sim *s, struct uuid topic, partition_id partition);
void remote_log_close(struct remote_log *log);
// The batch that holds `offset`, with a good checksum; SLICE_NULL: there is none.
struct slice remote_log_find(const struct remote_log *log, log_offset offset);

// Whether the committed head still names this segment, which a failback may have taken off the tier.
bool remote_log_names(struct sim *s, const struct remote_entry *segment, partition_id partition);

// The fault store-loss: each committed segment vanishes with this chance.
void remote_log_lose(struct sim *s, uint32_t percent);
// Its end: the operator puts back the objects of live tiers that no replica has uploaded again.
void remote_log_put_back(struct sim *s);

// What the brokers still have to upload or delete; NULL: nothing.
const char *remote_log_unsettled(struct sim *s);

#endif
