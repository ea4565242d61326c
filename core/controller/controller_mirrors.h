// SPDX-License-Identifier: Apache-2.0
// The controller's decisions about mirrors (core/metadata/mirrors.h).
#ifndef KRAFT_CONTROLLER_MIRRORS_H
#define KRAFT_CONTROLLER_MIRRORS_H

#include "core/controller/controller.h"
#include "core/metadata/mirrors.h"

struct kp_alter_mirror_request;
struct kp_alter_mirror_response;
struct kp_commit_mirror_request;
struct kp_commit_mirror_response;

// The caller has checked the syntax of the patterns.
void controller_alter_mirror(struct controller *c, const struct kp_alter_mirror_request *in,
                             struct kp_alter_mirror_response *out, struct record_list *records);
void controller_commit_mirror(struct controller *c, const struct kp_commit_mirror_request *in,
                              struct kp_commit_mirror_response *out, struct record_list *records);
// Whether a promotion is unfinished, and its next batch of records.
bool controller_mirrors_promoting(const struct image *image);
void controller_step_mirrors(struct controller *c, struct record_list *records);

// ---- for the files of core/controller
// Refuses while a partition is stopped or waits for a failback.
struct refusal mirrors__check_promotion(struct controller *c, const struct mirror *m);
// Promotes as many partitions as the batch has room for, and writes the mirror.
void mirrors__promote(struct controller *c, struct mirror m, struct record_list *records);
// Ends the partition's leader epoch if it has a leader, and returns the epoch of the next one.
leader_epoch mirrors__next_epoch(struct controller *c, const struct image_topic *t, partition_id index,
                                 struct record_list *records);
struct refusal mirrors__check_broker(struct controller *c, broker_id id, int16_t release_level);
struct refusal mirrors__check_writable(struct controller *c, const struct image_topic *t);
// CreatePartitions for one topic, even if it is read-only (controller_partitions.c).
struct refusal controller__grow_topic(struct controller *c, struct slice name, int32_t count,
                                      struct record_list *records);

#endif
