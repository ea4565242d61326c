// SPDX-License-Identifier: Apache-2.0
// Decides where a reset puts a group. kraft-admin and the console fetch the facts, and commit the answer.
#ifndef KRAFT_IMPACT_GROUP_RESET_H
#define KRAFT_IMPACT_GROUP_RESET_H

#include "core/base/arena.h"
#include "core/base/types.h"

enum reset_target { RESET_EARLIEST, RESET_LATEST, RESET_TIME, RESET_OFFSET, RESET_SHIFT, RESET_CURRENT };

struct reset_order {
    const char *group;
    enum reset_target target;
    int64_t number;    // the offset or the shift
    bool names_topics; // else it is for all partitions of the topics that the group has offsets in
};

// Of one partition. -1 stands for none.
struct reset_facts {
    struct slice topic;
    bool is_repartition; // by the topology of a streams group
    log_offset committed, start, end;
    log_offset at_time; // of the first record from the time on
    int64_t committed_epoch, end_epoch;
    int64_t record_epoch; // of the first record from the decision's `search_from` on
};

struct reset_decision {
    // Follows from the topic and `committed` alone, so it can be had before the leaders are asked.
    enum reset_verdict {
        RESET_MOVES,
        RESET_MOVES_IN_DOUBT,    // its records may be processed twice
        RESET_LEAVES_OUT,        // with its whole topic
        RESET_STAYS_UNCOMMITTED, // the target means nothing in it, and nobody has named its topic
        RESET_LACKS_COMMIT,      // there is nothing to shift, which refuses the whole reset
    } verdict;
    log_offset wanted;
    log_offset offset;      // the nearest to that within the log
    log_offset search_from; // for `record_epoch`, which only `epoch` depends on
    int64_t epoch;          // to commit with it
};

struct reset_decision group_reset_decide(const struct reset_order *order, const struct reset_facts *facts);
// What the user must be told of a topic with this verdict; NULL if nothing.
const char *group_reset_remark(enum reset_verdict verdict, struct slice topic, struct arena *arena);
// The same for the partitions of a topic that have RESET_STAYS_UNCOMMITTED. There is at least one.
const char *group_reset_name_left_out(struct slice topic, const partition_id *partitions, size_t count,
                                      struct arena *arena);

#endif
