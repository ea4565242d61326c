// SPDX-License-Identifier: Apache-2.0
// The broker and group configuration that the group coordinator obeys.
#ifndef KRAFT_GROUP_SETTINGS_H
#define KRAFT_GROUP_SETTINGS_H

#include "core/group/assignor.h"
#include "core/shard/shard.h"
#include "core/share/settings.h"

// Settings of the consumer protocol that a group's own configuration can override.
struct consumer_settings {
    int32_t session_timeout_ms;     // consumer.session.timeout.ms
    int32_t heartbeat_interval_ms;  // consumer.heartbeat.interval.ms
    int32_t assignment_interval_ms; // consumer.assignment.interval.ms
};

struct group_settings {
    int32_t classic_size_max;       // group.max.size
    int32_t initial_delay_ms;       // group.initial.rebalance.delay.ms
    int32_t session_timeout_ms_min; // group.min.session.timeout.ms
    int32_t session_timeout_ms_max; // group.max.session.timeout.ms

    int32_t consumer_size_max;                                     // group.consumer.max.size
    int32_t regex_refresh_ms;                                      // group.consumer.regex.refresh.interval.ms
    struct consumer_settings consumer, consumer_min, consumer_max; // defaults and their bounds
    const struct assignor *assignors[ASSIGNORS_COUNT]; // group.consumer.assignors; the first is the default
    int32_t assignors_count;                           // at least 1
    bool may_upgrade, may_downgrade;                   // group.consumer.migration.policy

    struct share_broker_settings share; // group.share.*

    int32_t metadata_bytes_max; // offset.metadata.max.bytes
    int64_t retention_ms;       // offsets.retention.minutes
    bool retention_is_set;      // by an operator; see expiry.h
    int64_t retention_check_ms; // offsets.retention.check.interval.ms
};

// The settings of one streams group: its own `streams.*` configs, or else the broker's.
struct streams_settings {
    int32_t size_max; // group.streams.max.size
    int32_t session_timeout_ms, heartbeat_interval_ms, assignment_interval_ms;
    int32_t initial_delay_ms;
    bool initial_delay_is_set; // by an operator
    int32_t standby_replicas;
    int32_t task_offset_interval_ms;
    int64_t acceptable_recovery_lag;
    struct slice required_tags; // streams.rack.aware.assignment.tags; owned
};

void streams_settings_read(const struct shard *s, struct slice group_id, struct streams_settings *out);
void group_settings_read(const struct shard *s, struct group_settings *out);
struct consumer_settings group_settings_for(const struct group_settings *settings, const struct image *image,
                                            struct slice group_id);
// Index into `assignors`; -1 if the broker offers no such assignor.
int32_t group_settings_assignor(const struct group_settings *settings, struct slice name);
// Whether the cluster keeps former offsets for an undo.
bool group_history_is_kept(const struct shard *s);
// Whether group.version and group.coordinator.rebalance.protocols allow the consumer protocol.
bool group_consumer_protocol_enabled(const struct image *image, const struct config_values *config);
// The same for streams groups, which also need the upgrade gate. If not, `why` says what to do.
bool group_streams_enabled(const struct image *image, const struct config_values *config, struct errmsg *why);

#endif
