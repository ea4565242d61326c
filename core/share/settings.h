// SPDX-License-Identifier: Apache-2.0
// Whether share groups are on, and the settings of one group: its own configuration over the broker's.
//
// Everything here depends only on the image and the broker's file. share_groups_enabled and
// share_broker_settings_read take microseconds, so a hot path keeps their results until the image changes.
#ifndef KRAFT_SHARE_SETTINGS_H
#define KRAFT_SHARE_SETTINGS_H

#include "core/base/err.h"
#include "core/base/slice.h"
#include "core/base/types.h"

#define FEATURE_SHARE_VERSION "share.version"
#define SHARE_VERSION_GROUPS 1       // KIP-932
#define SHARE_VERSION_DEAD_LETTERS 2 // KIP-1191

struct config_values;
struct image;

// True if share.version is at least 1 and every registered node can serve share groups. Otherwise `why`
// (may be NULL) tells the operator what to do, and clients get UNSUPPORTED_VERSION with that text.
bool share_groups_enabled(const struct image *image, struct errmsg *why);

// Where a group starts in a partition for which it has no start offset.
enum share_offset_reset {
    SHARE_RESET_UNSET, // as LATEST, except in a topic that appears while the group is subscribed to it
    SHARE_RESET_LATEST,
    SHARE_RESET_EARLIEST,
    SHARE_RESET_BY_DURATION,
};

struct share_settings {
    int32_t session_timeout_ms;           // share.session.timeout.ms
    int32_t heartbeat_interval_ms;        // share.heartbeat.interval.ms
    int32_t assignment_interval_ms;       // share.assignment.interval.ms
    int32_t lock_duration_ms;             // share.record.lock.duration.ms
    int32_t delivery_count_limit;         // share.delivery.count.limit; 0: the group has no limit
    int32_t record_locks_max;             // share.partition.max.record.locks
    enum share_offset_reset offset_reset; // share.auto.offset.reset
    int64_t reset_duration_ms;            // of SHARE_RESET_BY_DURATION; not negative
    bool read_committed;                  // share.isolation.level
    bool renew_enabled;                   // share.renew.acknowledge.enable
    bool dead_letter_copies_record;       // errors.deadletterqueue.copy.record.enable
    // errors.deadletterqueue.topic.name, borrowed from the image. Empty if unset or below share.version 2.
    struct slice dead_letter_topic;
};

struct share_broker_settings {
    struct share_settings defaults;  // group.share.*
    struct share_settings min, max;  // bounds of the six numbers that a group can override
    int32_t group_size_max;          // group.share.max.size
    int32_t sessions_max;            // group.share.max.share.sessions
    bool delivery_limit_is_set;      // by an operator
    bool dead_letter_auto_create;    // errors.deadletterqueue.auto.create.topics.enable
    struct slice dead_letter_prefix; // errors.deadletterqueue.topic.name.prefix; borrowed from image or file
};

// `file` may be NULL.
void share_broker_settings_read(const struct image *image, const struct config_values *file, node_id broker,
                                struct share_broker_settings *out);
// One lookup, plus parsing of the keys that the group has set.
struct share_settings share_settings_for(const struct share_broker_settings *broker,
                                         const struct image *image, struct slice group_id);

#endif
