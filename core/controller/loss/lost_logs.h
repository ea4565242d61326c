// SPDX-License-Identifier: Apache-2.0
// Replicas that came back without some or all of their log while their partition had no leader.
//
// Such a replica may still be the last ISR member or the last known leader. Electing it could truncate the
// other replicas, so the controller keeps a mark (private_state.h) until the partition has a leader again. A
// mark holds the leader epoch at which it was set and is obsolete in any other.
#ifndef KRAFT_CONTROLLER_LOST_LOGS_H
#define KRAFT_CONTROLLER_LOST_LOGS_H

#include "core/base/log_loss.h"
#include "core/metadata/private_state.h"

enum log_mark {
    LOG_MARK_NONE,
    LOG_MARK_UNCLEAN, // the last ISR member did not stop cleanly; with ELR it leaves the ISR instead
    LOG_MARK_LOST,    // the log is known to lack committed records
};

// The partition must exist in all of these.
enum log_mark log_mark_of(const struct image *img, const struct image_topic *t, partition_id index,
                          broker_id id);
bool lost_log(const struct image *img, const struct image_topic *t, partition_id index, broker_id id);
int32_t lost_logs_count(const struct image *img, const struct image_topic *t, partition_id index);
bool log_marks_exist(const struct image *img, const struct image_topic *t, partition_id index);
// `epoch` is the partition's leader epoch after `records`.
void log_mark_set(struct record_list *records, const struct image_topic *t, partition_id index, broker_id id,
                  enum log_mark mark, leader_epoch epoch);
// The widest loss that was reported of a marked log, which its broker forgets with the next restart or loss.
// LOG_LOSS_NONE if only the mark is known.
struct log_loss lost_log_reported(const struct image *img, const struct image_topic *t, partition_id index,
                                  broker_id id);
void lost_log_set_reported(struct record_list *records, const struct image_topic *t, partition_id index,
                           broker_id id, struct log_loss loss, leader_epoch epoch);
// A restore of the metadata leaves a partition without an in-sync replica, although no log is suspected of a
// loss.
void log_mark_restored(struct record_list *records, const struct image_topic *t, partition_id index,
                       leader_epoch epoch);
bool logs_are_restored(const struct image *img, const struct image_topic *t, partition_id index);
// A replica has stayed eligible by its durability flag, so the next election compares logs (best_log.h).
void log_mark_uncompared(struct record_list *records, const struct image_topic *t, partition_id index,
                         leader_epoch epoch);
bool logs_are_uncompared(const struct image *img, const struct image_topic *t, partition_id index);
// An eligible replica that no other log has shown to be whole leads only after a comparison. This mark holds
// while the replica is in the ELR, in any leader epoch.
void log_mark_unconfirmed(struct record_list *records, const struct image_topic *t, partition_id index,
                          broker_id id, bool unconfirmed);
bool log_is_unconfirmed(const struct image *img, const struct image_topic *t, partition_id index,
                        broker_id id);
// Whether this record, which `img` has replayed, marks a log as lost, and of which partition.
bool lost_log_is_marked_by(const struct image *img, const struct kp_config_record *r, struct uuid *topic,
                           partition_id *index);

// Whether a stored mark or former end is obsolete.
bool log_mark_has_lapsed(const struct image *img, struct private_section s, struct image_config_entry e);

#endif
