// SPDX-License-Identifier: Apache-2.0
// What a group shard has its driver tell or ask the controller (core/controller/undo/positions.h).
#ifndef KRAFT_GROUP_UNDO_HISTORY_REPORT_H
#define KRAFT_GROUP_UNDO_HISTORY_REPORT_H

#include "core/group/group.h"
#include "core/protocol/gen/report_history_request.h"

// An action of a group shard. The shard repeats it until the controller has accepted it.
struct history_report {
    struct shard_action base;
    struct arena arena; // holds what the request points to
    struct kp_report_history_request request;
    int16_t error; // the driver's result
};

struct history_report *history_report_of(struct shard_action *action); // NULL: it is of another kind

// After group_fetch_offsets. A topic that this image lacks may have been brought back by an undo, with the
// group's positions. The answer then holds only if the controller accepts the returned report, which is in
// the call's arena. NULL: there is no such doubt.
const struct kp_report_history_request *group_doubt_of_fetch(struct shard *s, struct shard_call *call,
                                                             const offset_query *in);

#endif
