// SPDX-License-Identifier: Apache-2.0
// Compares a cutoff file with its partition's log, which may have got the records back.
#ifndef KRAFT_SERVER_REPLICA_HELD_H
#define KRAFT_SERVER_REPLICA_HELD_H

#include "storage/aside/log_aside.h"

struct partition;

enum held {
    HELD_WHOLE,   // the log has every intact batch of the file, committed, or else all of its bytes
    HELD_NOT,     // it has other records at these offsets
    HELD_NOT_YET, // it does not reach that far, or cannot be read now
};

enum held replica_holds(struct partition *p, struct log_dir *dir, const struct aside_item *cutoff); // slow

#endif
