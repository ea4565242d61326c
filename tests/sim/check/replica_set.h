// SPDX-License-Identifier: Apache-2.0
// Which replicas of a partition must hold every committed record, given the faults and the metadata so far.
//
// A fault that may take data from a broker damages its replicas. That alone excuses nothing: committed
// records may be lost only when a damaged or out-of-sync replica becomes the leader, and only where the
// controller had no better choice (elections-are-safe). A replica is whole again once it rejoins the ISR.
#ifndef KRAFT_SIM_REPLICA_SET_H
#define KRAFT_SIM_REPLICA_SET_H

#include "core/metadata/image.h"

#define REPLICA_SET_IDS 32 // broker ids of a run are below this

enum replica_damage {
    DAMAGE_NONE,
    DAMAGE_POSSIBLE,  // as DAMAGE_UNFLUSHED, but the broker may rightly report a clean shutdown
    DAMAGE_UNFLUSHED, // what was not flushed may be gone
    DAMAGE_OLD_DISK,  // anything may be gone, and nobody can tell
    DAMAGE_WIPED,     // the log is gone, and the controller can tell from the directory id
};

struct replica_set {
    broker_id leader;      // as committed; -1: none
    broker_id last_leader; // the most recent one; 0 before the first record
    mono_us leaderless_at; // when the last leader went; kept by elections-are-safe
    mono_us led_since;     // when the current one came; the same
    uint32_t isr, elr;     // bits by broker id
    uint32_t complete;     // in the ISR or ELR under the last leader, or since
    uint32_t filled;       // replicas that were in the ISR when a record was acknowledged
    struct {
        enum replica_damage damage;  // the worst since it was last in sync
        broker_epoch epoch;          // of the last process that ran before that
        enum replica_damage earlier; // what that registration had suffered before it started
        enum replica_damage latest;  // of `damage`, what came after that process had started
        log_offset kept_to; // it had all committed batches below this after that damage, before any rotted
    } of[REPLICA_SET_IDS];  // by broker id
};

// What a change of leader means for committed records.
struct election_verdict {
    enum replica_damage loss; // what may be lost now
    const char *unsafe;       // why only an unclean election may do this; NULL: any election may
    bool by_logs;             // no replica was sure to be whole, so the controller had to compare the logs
};

void replica_set_damage(struct replica_set *r, const struct image *img, broker_id id,
                        enum replica_damage how);
// An earlier disk is back, and may hold the log that a wipe took.
void replica_set_restore(struct replica_set *r, broker_id id);
// Its disk has every committed record, rot aside. If it has returned from a power cut, that took nothing.
void replica_set_found_whole(struct replica_set *r, const struct image *img, broker_id id);
// The broker found its damaged log gone altogether: a power loss took a folder that was never synced.
void replica_set_report_missing(struct replica_set *r, broker_id id);
// Follows one committed record; `p` is the partition in `img`, the image behind that record.
struct election_verdict replica_set_update(struct replica_set *r, const struct image *img,
                                           const struct image_partition *p);
// Whether the undo that has created this topic is under way. Until it ends, a replica in sync may turn out to
// lack its kept log, which no replica set knows. load/undo_user.c and load/trim_user.c judge that time.
bool replica_set_awaits_kept_logs(const struct image *img, struct uuid topic);
bool replica_set_must_hold(const struct replica_set *r, broker_id id); // undamaged, and in the ISR or ELR
bool replica_set_lost_a_disk(const struct replica_set *r);
bool replica_set_has_old_disk(const struct replica_set *r); // a replica has DAMAGE_OLD_DISK

#endif
