// SPDX-License-Identifier: Apache-2.0
// The heads of tiered partitions in an image.
//
// Each partition has the private section "tier/TOPIC-ID/PARTITION" (private_state.h), whose key "head" holds
// the head. A deleted head is the last head of a branch whose objects are still to be removed: the head
// itself once its topic is deleted, or a key "deleted-BRANCH" after tiering was turned off.
#ifndef KRAFT_METADATA_TIER_HEADS_H
#define KRAFT_METADATA_TIER_HEADS_H

#include "core/base/err.h"
#include "core/metadata/private_state.h"
#include "core/protocol/remote_head.h"

#define TIER_DELETED_HEAD_KEY_BYTES 32 // with its NUL
#define TIER_HEAD_KEY "head"

// ERR_NOTFOUND: the partition has no head. ERR_UNSUPPORTED: a later release wrote it; assume nothing about
// it. *out is zero after either.
int tier_head_of(const struct image *image, struct uuid topic, partition_id index, struct remote_head *out);

// NULL if the partition has neither a head nor a deleted head.
const struct image_config *tier_section(const struct image *image, struct uuid topic, partition_id index);

struct slice tier_deleted_head_key(uint64_t branch, char out[TIER_DELETED_HEAD_KEY_BYTES]);
// Whether the partition has a deleted head; gives the first. One that is off has no objects to remove.
bool tier_deleted_head_of(const struct image *image, struct uuid topic, partition_id index,
                          struct remote_head *last);

// The private section "store" has the identity of the cluster's store.
#define TIER_STORE_KEY "identity" // "ID FOUNDER", both as 16 hex digits
struct tier_store_identity {
    uint64_t id;          // 0: none is recorded
    broker_epoch founder; // the registration that may put it into its store; -1: it is there already
};
struct tier_store_identity tier_store_identity_of(const struct image *image);

// Whether a partition of the topic has a head that is not off.
bool tier_topic_has_head(const struct image *image, const struct image_topic *topic);
// The name of a topic that has records in the store; null if there is none.
struct slice tier_topic_in_use(const struct image *image);

#endif
