// SPDX-License-Identifier: Apache-2.0
// Follows the topics, configs, groups and ACLs of the mirrors' sources, on the broker that
// mirror_sync_broker names.
#ifndef KRAFT_SERVER_MIRROR_SYNC_H
#define KRAFT_SERVER_MIRROR_SYNC_H

#include "core/server/broker/broker.h"

struct kp_describe_mirrors_response_mirror;
struct mirror_sync;

// All of these run on `home`, the loop of the mirror service, which creates it with the first mirror.
struct mirror_sync *mirror_sync_create(struct broker_loop *home);
// The newest image, after a change of mirrors, brokers or mirrored partitions. Borrowed for the call.
void mirror_sync_apply(struct mirror_sync *s, const struct image *image);
// Fills in what only this broker knows of the mirror that out->name names.
void mirror_sync_describe(struct mirror_sync *s, struct kp_describe_mirrors_response_mirror *out,
                          struct arena *arena);
void mirror_sync_destroy(struct mirror_sync *s);

#endif
