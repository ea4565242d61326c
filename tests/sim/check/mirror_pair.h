// SPDX-License-Identifier: Apache-2.0
// A mirrored partition and its source, as the committed metadata of both clusters has them.
#ifndef KRAFT_SIM_MIRROR_PAIR_H
#define KRAFT_SIM_MIRROR_PAIR_H

#include "core/metadata/mirror/mirrors.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/mirror.h"

#define MIRROR_COMPARISON_MS LEDGER_DOUBT_MS // that a cut may be stored after the sites were compared

struct partition;

struct mirror_pair {
    struct sim *sim; // the site of the copy
    const struct image_topic *topic;
    struct mirrored_topic origin;
    struct mirrored_partition state;
    bool newest;                     // it belongs to the site's newest mirror
    struct ledger_partition *copy;   // never NULL
    struct ledger_partition *source; // NULL if it is gone
};

const struct image *sim_committed(const struct sim *s);
// Walks all partitions that are or were mirrored; set only `sim` before the first call.
bool mirror_pair_next(struct mirror_pair *p);
// False: the partition does not exist, or has never been mirrored.
bool mirror_pair_named(struct sim *s, const char *topic, partition_id index, struct mirror_pair *out);
// The lowest committed offset that either side has lost since their last failback, and not copied again;
// INT64_MAX: none.
log_offset mirror_pair_lost_from(const struct mirror_pair *p);
// Whether that is at or below `offset`, which then excuses that the sites differ there.
bool mirror_pair_may_differ(const struct mirror_pair *p, log_offset offset);
bool mirror_pair_has_stopped(const struct mirror_pair *p); // it is a copy that copies no more
// The split of this partition that no cut has ended; NULL: none.
struct mirror_split *mirror_split_open(const struct sim *s, const char *topic, int32_t partition);
// Whether it is promoted for good, and its source is no copy of it.
bool mirror_pair_is_writable_twice(const struct mirror_pair *p);
// Whether a promotion without a fence excuses that.
bool mirror_pair_may_be_writable_twice(const struct mirror_pair *p);
// The replica of the committed leader; NULL unless it runs and knows that it leads.
const struct partition *sim_leader_of(const struct sim *s, const struct ledger_partition *p);

#endif
