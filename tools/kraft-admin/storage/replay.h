// SPDX-License-Identifier: Apache-2.0
// Produces the records of cutoff files or segments again, for another command than replay.
#ifndef KRAFT_TOOLS_ADMIN_REPLAY_H
#define KRAFT_TOOLS_ADMIN_REPLAY_H

#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/storage/batch_files.h"

struct replay_order {
    const char *topic;
    partition_id partition;
    const struct batch_files *files;
    char **names;            // of those; a tail is known by its names
    log_offset from, to;     // both included
    bool whole_transactions; // also the other records of those that the range would split
    log_offset fork;         // where the log began to differ from the files, unless they are a tail
    bool spares_newer;       // no record is sent whose key was written again from the fork on
    bool dry_run;
};

struct replay_sum {
    int64_t records;   // that were sent
    int64_t present;   // left out, because the partition has them
    int64_t replaced;  // left out for a newer value of their key
    int64_t undecided; // left out, because the files do not show how their transaction ended
    int64_t damaged_bytes;
    bool was_interrupted; // by a signal
};

// Sends what the partition lacks, and adds to *sum. Returns ADMIN_OK, or an exit code after printing the
// error.
int replay_carry_out(struct admin *a, const struct replay_order *order, struct replay_sum *sum);

#endif
