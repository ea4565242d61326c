// SPDX-License-Identifier: Apache-2.0
// What the handlers of the share group APIs have in common.
#ifndef KRAFT_SERVER_SHARE_GROUP_API_H
#define KRAFT_SERVER_SHARE_GROUP_API_H

#include "core/group/share/share_requests.h"
#include "core/server/api/group/group_api.h"

// Like group_api_items. Items also fail while share groups are turned off.
struct coordinator_item *share_group_api_items(struct request *rq, const struct slice *ids, int32_t count,
                                               enum acl_operation operation, size_t answer_bytes);
// Like group_api_submit, and an empty id is refused.
void share_group_api_submit(struct request *rq, const struct coordinator_op *op, struct slice id,
                            enum acl_operation operation);

#endif
