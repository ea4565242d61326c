// SPDX-License-Identifier: Apache-2.0
// TryAccessChanges: what the controller would answer to a series of changes to credentials and ACLs.
#ifndef KRAFT_CONTROLLER_SECURITY_ACCESS_TRIAL_H
#define KRAFT_CONTROLLER_SECURITY_ACCESS_TRIAL_H

#include "core/controller/controller.h"
#include "core/protocol/gen/try_access_changes_request.h"
#include "core/protocol/gen/try_access_changes_response.h"

// A trial runs on the quorum's loop. Each step with ACLs looks at every topic.
#define ACCESS_TRIAL_BYTES_MAX ((size_t)4 << 20)
#define ACCESS_TRIAL_STEPS_MAX 10000
#define ACCESS_TRIAL_ACL_STEPS_MAX 16

// Each step goes through its own decider, on the image that the steps before it leave. No record remains.
// Deleting a credential that does not exist is no refusal.
void controller_try_access_changes(struct controller *c, const struct kp_try_access_changes_request *in,
                                   struct kp_try_access_changes_response *out, struct record_list *records);

#endif
