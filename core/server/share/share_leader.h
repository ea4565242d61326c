// SPDX-License-Identifier: Apache-2.0
// A broker's part in share groups as the leader of partitions: its share sessions and share partitions.
#ifndef KRAFT_SERVER_SHARE_LEADER_H
#define KRAFT_SERVER_SHARE_LEADER_H

#include "core/base/hmap.h"
#include "core/server/broker/broker.h"
#include "core/share/counters.h"
#include "core/share/settings.h"

#define SHARE_SESSION_STRIPES 16 // parts of the session table, so that loops rarely meet at a lock

// What one data loop keeps.
struct share_leader_loop {
    struct broker_loop *data;
    log_offset image_offset;               // the next two were read from this image
    bool enabled;                          // share groups are on
    struct share_broker_settings settings; // of the broker
    bool stopped;                          // the broker is stopping
    struct list partitions;                // the share partitions whose home this is
    struct node_task stop;
    struct log_limit warnings;
};

struct share_session_stripe {
    struct mutex lock;    // guards `sessions`, and the epoch and use of each
    struct hmap sessions; // group and member -> struct share_session
};

struct share_leader {
    struct broker *broker;
    struct budget_share *budget;    // NULL: no limit
    struct mutex lock;              // guards the next two; nothing is locked under it
    struct hmap partitions;         // topic id, partition and group -> struct share_partition
    struct share_counters unloaded; // of the share partitions that have left the table
    atomic_int sessions_count;
    struct share_session_stripe stripes[SHARE_SESSION_STRIPES];
    struct share_leader_loop loops[];
};

void share_leader_create(struct broker *b); // after broker_init; sets b->share_leader
void share_leader_stop(struct broker *b);   // fails what waits; any thread, once
void share_leader_free(struct broker *b);   // after the loops and pools have ended, before broker_fini

// The loop's part, with the settings of its current image.
struct share_leader_loop *share_leader_loop(struct broker_loop *data);

#endif
