// SPDX-License-Identifier: Apache-2.0
// Tagged fields that Kraft adds to Kafka's messages. Other clients and brokers skip them.
#ifndef KRAFT_PROTOCOL_KRAFT_TAGS_H
#define KRAFT_PROTOCOL_KRAFT_TAGS_H

#include "core/protocol/codec.h"

// DescribeLogDirs response, per partition: why its last compaction failed, as UTF-8.
#define KP_TAG_UNCLEANABLE_REASON 10000
// DescribeLogDirs response, per directory: the index of an earlier one on the same file system (int32).
#define KP_TAG_SAME_FILE_SYSTEM 10000
// Fetch request of a follower: its wall clock in milliseconds (int64).
#define KP_TAG_WALL_CLOCK 10001
// Fetch request of a follower: the partitions that its disk had no room for, each as topic id and index
// (int32).
#define KP_TAG_FULL_PARTITIONS 10010
#define KP_FULL_PARTITION_BYTES 20
// DescribeLogDirs response, per directory: it is full. Empty.
#define KP_TAG_DIR_FULL 10010
// ListOffsets request, per partition: a search by time ignores records below this offset (int64).
#define KP_TAG_SEARCH_FROM_OFFSET 10000
// AlterPartition request, per partition: an earlier copy of this proposal may still arrive (one byte, 1).
#define KP_TAG_REPEATED_PROPOSAL 10000
// BrokerRegistration request: for each log directory its id (16 bytes) and the broker epoch in its clean mark
// (int64; -1: it had none).
#define KP_TAG_CLEAN_MARKS 10000
#define KP_CLEAN_MARK_BYTES 24
// BrokerRegistration request: this process has had the id before, under `previous_broker_epoch`. Empty.
#define KP_TAG_REGISTERS_AGAIN 10001
// BrokerRegistration response that refuses: waiting will not free the id. Says who holds it, as UTF-8.
#define KP_TAG_ID_TAKEN 10000
// BrokerRegistration response: the controller's num.partitions and default.replication.factor (int32 each).
#define KP_TAG_TOPIC_DEFAULTS 10001
#define KP_TOPIC_DEFAULTS_BYTES 8
// BrokerHeartbeat request: the ids (int32 each) of the brokers that are silent towards the sender.
#define KP_TAG_SILENT_BROKERS 10000
// BrokerHeartbeat request: the ids (16 bytes each) of the sender's log directories that are full.
#define KP_TAG_FULL_DIRS 10010
// RegisterBrokerRecord and BrokerRegistrationChangeRecord that fence: enum fence_reason (one byte).
#define KP_TAG_FENCE_REASON 10000
// PartitionRecord and PartitionChangeRecord: image_partition.unclean_epoch (int32).
#define KP_TAG_UNCLEAN_EPOCH 10000
// AlterPartition request, per partition: the one member of the proposed ISR is to lead, and the ISR stays as
// it is (one byte, 1).
#define KP_TAG_HAND_OVER 10002
// AlterPartition request, per partition, from release 0.2.0: the hand-over is for silent followers (int32).
#define KP_TAG_HEARD_WITHIN 10003
// AlterPartition request, per partition, from any replica and with an empty ISR: it has verified its log, so
// a reassignment may remove other replicas (one byte, 1).
#define KP_TAG_INTACT 10020
// Fetch request: a replica repairs itself (one byte, 1; or 2 for the bytes of a damaged range as they are).
// Its response, per partition: the state of the log, see core/replica/repair_rules.h.
#define KP_TAG_REPAIR 10002
// Fetch response to a follower, per partition with records: struct log_purge as int64 and uint32.
#define KP_TAG_PURGED 10000
#define KP_TAG_PURGED_BYTES 12
// Fetch request of a mirror: it wants KP_TAG_PURGED too, followed by delete.retention.ms (int64). Empty.
#define KP_TAG_MIRROR 10030
#define KP_TAG_PURGED_MIRROR_BYTES 20
// DescribeQuorum response, per observer that is a controller: its listener as text, NAME://HOST:PORT.
#define KP_TAG_CONTROLLER_LISTENER 10000
// DescribeCluster response of a controller that follows the quorum without being a voter. Empty.
#define KP_TAG_OBSERVER 10010
// DescribeCluster response: a ReachReport with the broken links between the nodes, if there are any.
#define KP_TAG_BROKEN_LINKS 10011
// DescribeTransactions request for one id: a coordinator that may have been deposed must not answer. Empty.
#define KP_TAG_CONFIRM 10000
// WriteShareGroupState request and response, per topic: its group id, in a request for several groups.
#define KP_TAG_SHARE_GROUP 10000
// DescribeUserScramCredentials request of a user who may alter the cluster: a StoredKey to compare, or
// nothing. Its response, per credential: whether the key is that one (one byte, 0 or 1), then the salt.
#define KP_TAG_SCRAM_CHECK 10000
// DescribeRemoteTopics response to a list: the folders of the store that were left out, and why, as UTF-8.
#define KP_TAG_SKIPPED_FOLDERS 10000

// The value of a tag; null if it is absent.
static inline struct slice kp_tag_get(const struct kp_unknown_tags *tags, uint32_t tag)
{
    for (const struct kp_unknown_tag *t = tags->first; t; t = t->next)
        if (t->tag == tag)
            return t->bytes;
    return SLICE_NULL;
}

// Copies `value` into the arena. Add the tags of a struct in descending order.
static inline void kp_tag_add(struct kp_unknown_tags *tags, uint32_t tag, struct slice value,
                              struct arena *arena)
{
    struct kp_unknown_tag added = {tags->first, tag, arena_dup_slice(arena, value)};
    tags->first = arena_dup(arena, &added, sizeof added);
}

#endif
