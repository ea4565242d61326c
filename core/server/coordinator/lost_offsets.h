// SPDX-License-Identifier: Apache-2.0
// Sets back the fetched offsets of a group that has read records which its partition has lost since.
//
// New records take the offsets of the lost ones, so the group would skip them. The length of the log cannot
// show that once it has grown again, but the leader epoch of the commit can: an offset beyond the end of its
// epoch stands for lost records (KIP-320). Java's consumer asks the leader that itself, and librdkafka does
// not when it starts. So the coordinator's broker asks before it answers. Nothing is stored, which is why no
// consumer can come too early, and no change of the coordinator can leave the work half done.
#ifndef KRAFT_SERVER_COORDINATOR_LOST_OFFSETS_H
#define KRAFT_SERVER_COORDINATOR_LOST_OFFSETS_H

#include "core/protocol/gen/offset_fetch_response.h"
#include "core/server/link/broker_calls.h"

extern const struct broker_api lost_offsets_api;

struct lost_offsets_check {
    void (*done)(
        struct lost_offsets_check *check); // once, in bounded time; possibly inside lost_offsets_check
    int32_t outstanding;                   // private
};

// Corrects the offsets in `group`, on `loop`. One whose leader does not answer stays as it is. `group` and
// `arena` must live until `done`.
void lost_offsets_check(struct broker_loop *loop, struct lost_offsets_check *check,
                        struct kp_offset_fetch_response_offset_fetch_response_group *group,
                        struct arena *arena);

#endif
