// SPDX-License-Identifier: Apache-2.0
// The state of the controller quorum, for the commands that depend on it.
#ifndef KRAFT_TOOLS_ADMIN_QUORUM_H
#define KRAFT_TOOLS_ADMIN_QUORUM_H

#include "core/base/broker_list.h"
#include "core/protocol/gen/describe_quorum_response.h"
#include "tools/kraft-admin/admin.h"

struct quorum_health {
    node_id leader;               // the active controller
    leader_epoch epoch;           // its epoch
    struct broker_list voters;    // all
    struct broker_list caught_up; // voters that had the whole log at some time during the check
    struct broker_list observers; // nodes without a vote
};

// These return ADMIN_OK, or an exit code after printing the error.
int quorum_ask(struct admin *a, struct kp_describe_quorum_response *r,
               const struct kp_describe_quorum_response_partition_data **state);
// Takes up to two seconds if a voter is down. Returns at once, without `caught_up`, if `node` is given (not
// -1) and is not a voter.
int quorum_check_health(struct admin *a, node_id node, struct quorum_health *out);
int quorum_transfer(struct admin *a);

#endif
