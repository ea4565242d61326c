// SPDX-License-Identifier: Apache-2.0
// A snapshot of the offsets of groups, as the files that read it, hold it and write it share it.
#ifndef KRAFT_SERVER_MIRROR_SYNC_GROUPS_H
#define KRAFT_SERVER_MIRROR_SYNC_GROUPS_H

#include "core/protocol/group_positions.h"
#include "core/server/mirror/mirror_sync_priv.h"

#define SYNC_BATCH_GROUPS 100

struct snapshot_topic {
    struct slice name;
    struct uuid id; // here
    int32_t partitions;
    log_offset *ends;       // at the source, read after all offsets; -1 not yet
    struct sync_topic *now; // in this round; NULL if the snapshot no longer concerns it
};

struct group_offset {
    struct snapshot_topic *topic;
    partition_id partition;
    struct sync_offset read;
    struct slice metadata;
};

// What this cluster has in the place of a group_offset.
struct local_offset {
    struct sync_offset read;
    bool same_metadata;
    bool unreadable;
};

struct synced_group {
    struct synced_group *next; // in the snapshot
    struct slice id;
    bool share;
    broker_id lister;             // its coordinator where it is read
    struct group_offset *offsets; // sorted by topic and partition
    int32_t count, room;
    broker_id coordinator;      // here; -1 unknown
    struct local_offset *local; // for each offset, during its batch; NULL until its coordinator has answered
};

enum snapshot_kind {
    SNAPSHOT_SOURCE,
    SNAPSHOT_LOWERING, // this cluster's offsets that lie beyond a cut
    SNAPSHOT_OWN,      // this cluster's committed offsets, among which leftovers are searched
};

struct offset_snapshot {
    struct arena arena;
    enum snapshot_kind kind;
    bool early; // the copies have not reached it, so it only keeps the groups' offsets inside the logs
    mono_us taken;
    const char *drilled; // a topic that was in a drill then, so the copies never reach it; NULL none
    struct hmap topics;  // struct snapshot_topic by name
    struct synced_group *groups;
    struct sync_names unmatched; // groups
    // While the groups are listed. In the round's arena.
    struct broker_list coordinators; // the leader of each partition of __consumer_offsets
    struct group_coverage coverage;

    struct leftover_search *search; // of mirror_sync_leftovers.c, while it runs
    struct sync_texts leftovers;    // its findings, as lines of what is not copied

    struct synced_group *rest;                     // while it is read or written: the groups of later batches
    struct synced_group *batch[SYNC_BATCH_GROUPS]; // of one kind
    int32_t count;
    sync_step *then; // runs after the last batch, or after the search
    bool failed;     // of one with this cluster's offsets: not all of them were read, or lowered
};

// Both work on t->round.snapshot.
// mirror_sync_groups.c: lists the groups, and reads their offsets in the snapshot's topics.
void groups__read(struct sync_task *t, sync_step *then);
// Fills in `local` of these groups, which have one kind and one coordinator.
void groups__read_local(struct sync_task *t, struct synced_group **groups, int32_t count);
// NULL if the group has no offset there.
const struct group_offset *groups__find(const struct synced_group *g, struct snapshot_topic *topic,
                                        partition_id partition);
void groups__fail(struct sync_task *t, const struct synced_group *g, const char *what, int16_t error);
// mirror_sync_offsets.c
void offsets__write(struct sync_task *t, sync_step *then);
// mirror_sync_leftovers.c: fills in `leftovers` of t->offsets, from it and t->own, which are both read.
void leftovers__find(struct sync_task *t, sync_step *then);

#endif
