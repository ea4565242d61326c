// SPDX-License-Identifier: Apache-2.0
// Commits from outside a group, as tools make them to reset offsets, with what they changed.
#ifndef KRAFT_GROUP_OUTSIDE_COMMIT_H
#define KRAFT_GROUP_OUTSIDE_COMMIT_H

#include "core/group/group.h"

struct offset_move {
    struct slice topic; // in the call's arena; the moves of one topic are adjacent
    partition_id partition;
    log_offset from, to; // `from` is -1 if there was no offset
    bool is_reset;       // it is not that of a consumer which goes on reading
};

struct outside_commit {
    struct offset_move *moves; // the accepted offsets that differ from the stored ones
    size_t count;              // of them
    bool rewinds;              // one of them goes back
    uint64_t era;              // identifies the group, and changes when members have come and gone
};

bool group_client_is_tool(struct slice client_id); // one that is known to reset offsets

// group_commit_offsets, for a request without a generation. A reset is reported to the history.
int16_t group_commit_from_outside(struct shard *s, struct shard_call *call,
                                  const struct kp_offset_commit_request *in,
                                  struct kp_offset_commit_response *out, struct outside_commit *report);

#endif
