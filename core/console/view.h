// SPDX-License-Identifier: Apache-2.0
// The cluster as the console shows it: the image joined with the latest survey. All open pages share one.
#ifndef KRAFT_CONSOLE_VIEW_H
#define KRAFT_CONSOLE_VIEW_H

#include "core/monitor/monitor_priv.h"
#include "core/monitor/reply.h"
#include "core/protocol/activity.h"

// From best to worst.
enum partition_health { HEALTHY, UNDER_REPLICATED, UNDER_MIN_ISR, OFFLINE, HEALTH_LEVELS };

// What a list is put together from.
enum view_source { SOURCE_METADATA, SOURCE_DISKS, SOURCE_GROUPS, SOURCE_TRANSACTIONS, SOURCES };

// A sum is UNKNOWN unless all its parts are known.
struct topic_view {
    const struct image *image;
    const struct image_topic *topic;
    int32_t min_isr;
    enum partition_health health; // of its worst partition
    int64_t unhealthy;            // partitions
    int64_t records, size;        // on the leaders
    int64_t remote_size;          // in the object store; UNKNOWN unless the topic is tiered
    int32_t tiers_reported;       // partitions in that sum
    struct flow flow;             // the sum of its partitions
    struct flow sampled;          // between the last two rounds, for a broker that has no rates yet
    int64_t groups;               // with offsets in it
    int64_t lag;                  // of the slowest group
    struct slice slowest_group;   // the one with the largest ...
    int64_t lag_reported;         // ... sum over the partitions whose lag is known
};

struct view {
    const struct monitor *monitor;
    const struct image *image; // one reference
    const struct round *round;
    mono_us created;
    struct arena arena;
    struct hmap topics; // id -> struct topic_view
    struct activity activity;
    const client_report **clients;     // for each report of the round; NULL if it has none
    struct hmap tables;                // address of a table_type -> its rows, once they were needed
    int64_t partitions[HEALTH_LEVELS]; // in the cluster
    bool complete[SOURCES];            // every broker that has a part of it has reported that
};

struct view *view_of(struct monitor *m); // valid for this turn
void view_drop(struct monitor *m);

enum partition_health view_partition_health(const struct topic_view *t, const struct image_partition *p);
const replica_stats *view_replica(const struct view *v, broker_id broker, const struct image_topic *t,
                                  partition_id index); // NULL: not reported
// That of the leader, or else of another in-sync replica.
const replica_stats *view_partition(const struct view *v, const struct image_topic *t, partition_id index);
bool view_is_unreachable(const struct view *v, const struct image_broker *b); // unfenced, but sent no report

json_t *health_problems(const struct view *v); // the overview's lists of them, the worst first
json_t *health_survival(const struct view *v); // JSON's null unless the active controller has told it
json_t *health_backup(const struct view *v);   // the same

#endif
