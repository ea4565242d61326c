// SPDX-License-Identifier: Apache-2.0
// The group coordinator of one broker, with what it needs from other brokers for share groups.
#ifndef KRAFT_SERVER_SHARE_GROUP_SERVICE_H
#define KRAFT_SERVER_SHARE_GROUP_SERVICE_H

struct broker;

// Sets b->groups and each loop's `end_offsets`. The rules of coordinator_create, _stop and _free apply.
void group_service_create(struct broker *b);
void group_service_stop(struct broker *b);
void group_service_free(struct broker *b);

#endif
