// SPDX-License-Identifier: Apache-2.0
// The controller's decisions about mirrors (core/metadata/mirror/mirrors.h).
#ifndef KRAFT_CONTROLLER_MIRRORS_H
#define KRAFT_CONTROLLER_MIRRORS_H

#include "core/controller/controller.h"
#include "core/metadata/mirror/mirror_switches.h"

struct kp_alter_mirror_request;
struct kp_alter_mirror_response;
struct kp_commit_mirror_request;
struct kp_commit_mirror_response;

// The caller has checked the syntax of the patterns.
void controller_alter_mirror(struct controller *c, const struct kp_alter_mirror_request *in,
                             struct kp_alter_mirror_response *out, struct record_list *records);
void controller_commit_mirror(struct controller *c, const struct kp_commit_mirror_request *in,
                              struct kp_commit_mirror_response *out, struct record_list *records);
// Whether a switch is half written or beyond its deadline, and its next batch of records.
bool controller_mirrors_are_due(const struct image *image, time_ms now);
void controller_step_mirrors(struct controller *c, struct record_list *records);

// ---- for the files of core/controller
// controller_mirror_switches.c
struct refusal mirrors__read_switch(struct controller *c, const struct kp_alter_mirror_request *in,
                                    struct mirror_switch *s);
bool mirrors__repeats(const struct mirror_switch *old, const struct mirror_switch *s); // it has been begun
// `is_new`: the switch creates the mirror.
struct refusal mirrors__begin(struct controller *c, struct mirror m, struct mirror_switch s, bool is_new,
                              struct record_list *records);
struct refusal mirrors__advance(struct controller *c, struct mirror m, int to, struct record_list *records);
void mirrors__undo(struct controller *c, struct mirror m, struct mirror_switch s, const char *reason,
                   struct record_list *records);
struct refusal mirrors__refuse_for_switch(struct controller *c, const struct mirror *m,
                                          const struct mirror_switch *open);

// controller_mirror_topics.c. False: the batch is full, and there is more to do.
struct refusal mirrors__check_topics(struct controller *c, const struct mirror *m,
                                     const struct mirror_switch *s);
bool mirrors__promote(struct controller *c, const struct mirror *m, const struct mirror_switch *s,
                      struct record_list *records);
bool mirrors__promote_restored(struct controller *c, const struct image_topic *t,
                               struct record_list *records);
bool mirrors__discard(struct controller *c, const struct mirror *m, const struct mirror_switch *s,
                      struct record_list *records);
// *keeps_copies: the mirror has read-only topics that are not the switch's.
bool mirrors__lift_fence(struct controller *c, const struct mirror *m, const struct mirror_switch *s,
                         bool *keeps_copies, struct record_list *records);
// Ends the partition's leader epoch if it has a leader, and returns the epoch of the next one.
leader_epoch mirrors__next_epoch(struct controller *c, const struct image_topic *t, partition_id index,
                                 struct record_list *records);

// controller_mirrors.c
struct refusal mirrors__check_broker(struct controller *c, broker_id id, int16_t release_level);

#endif
