// SPDX-License-Identifier: Apache-2.0
// What the partition of PLAN_COPY_TOPIC must serve: the batches of the files that were last put in place of
// its log, and those that were acknowledged since. runner/copy.c puts the files, and load/copy_user.c uses
// them.
#ifndef KRAFT_SIM_COPIES_H
#define KRAFT_SIM_COPIES_H

#include "tests/sim/sim.h"

#define COPIES_CHECKER "files-are-served"
#define COPIES_BATCHES_MAX 4096

struct owed_batch {
    log_offset offset, next;
    uint32_t crc;
};

struct sim_copies {
    struct uuid topic_id;                       // zero: there is no topic
    struct owed_batch owed[COPIES_BATCHES_MAX]; // by offset
    unsigned count;                             // of them
    unsigned restored;                          // the first so many came with the files
    unsigned trimmed;                           // the first so many may have been deleted on request
    unsigned served;                            // the next one that the client wants to see
    log_offset deleted_below;                   // the highest start that was ever asked for
    leader_epoch epoch;                         // earlier leaders had other files
    leader_epoch judged_epoch; // a later leader may have been forced on the partition, and lack some
    bool may_pass_for_own;     // the files came without `restored`, and nothing else need give them away
    bool paused;               // the client begins nothing
    bool asking;               // it has a request under way
};

static inline log_offset sim_copies_end(const struct sim_copies *c)
{
    return c->count > 0 ? c->owed[c->count - 1].next : 0;
}

#endif
