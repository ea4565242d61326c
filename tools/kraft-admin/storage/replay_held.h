// SPDX-License-Identifier: Apache-2.0
// The records of a replay that the partition holds already: a producer has sent them again, or an earlier
// replay has. A record is known by its timestamp, key, value and headers.
#ifndef KRAFT_TOOLS_ADMIN_REPLAY_HELD_H
#define KRAFT_TOOLS_ADMIN_REPLAY_HELD_H

#include "core/base/hmap.h"
#include "core/record/batch.h"
#include "tools/kraft-admin/session/admin.h"

struct replay_held {
    struct hmap counts;   // by a record's digest: an int64_t, how often the partition holds it
    struct arena arena;   // of those
    log_offset log_start; // of the partition, once it is searched
};

void replay_held_init(struct replay_held *h);
void replay_held_fini(struct replay_held *h);
// Adds a record to those that are searched for.
void replay_held_watch(struct replay_held *h, const struct record *r);
// Reads the partition's committed records from `from` to its end. Returns ADMIN_OK, or an exit code after
// printing the error.
int replay_held_search(struct replay_held *h, struct admin *a, const char *topic, partition_id partition,
                       log_offset from);
// Whether the partition holds such a record that no earlier call has taken.
bool replay_held_take(struct replay_held *h, const struct record *r);

#endif
