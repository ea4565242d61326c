// SPDX-License-Identifier: Apache-2.0
// The owner of a log in compaction tests: its locks and the pass that runs on it.
#ifndef KRAFT_TESTS_STORAGE_COMPACTION_FIXTURE_H
#define KRAFT_TESTS_STORAGE_COMPACTION_FIXTURE_H

#include "storage/compaction/compaction.h"

struct log_owner {
    struct mutex io_lock, lock;
    struct partition_log *log;
    uint64_t map_bytes;            // for the next pass
    bool keep_expired;             // for the next pass
    struct compaction_plan plan;   // of the last pass
    struct compaction *pass;       // NULL between passes
    struct compaction_stats stats; // of the last pass that ended
    struct errmsg why;             // it failed
};

void owner_init(struct log_owner *o, struct partition_log *log);
bool owner_begin(struct log_owner *o, time_ms now, log_offset high_watermark); // false: no pass is due
int owner_step(struct log_owner *o);   // about one batch; ends the pass unless it returns ERR_AGAIN
int owner_finish(struct log_owner *o); // steps until the pass has ended

#endif
