// SPDX-License-Identifier: Apache-2.0
// The controller's decisions about what mirrors copy: replicas, skipped ranges, copied state and new copies.
#ifndef KRAFT_CONTROLLER_COPIES_H
#define KRAFT_CONTROLLER_COPIES_H

#include "core/controller/controller.h"

struct kp_commit_copied_request;
struct kp_commit_copied_response;
struct kp_commit_mirror_request_report;
struct kp_recopy_mirror_request;
struct kp_recopy_mirror_response;
struct kp_unknown_tags;

void controller_commit_copied(struct controller *c, const struct kp_commit_copied_request *in,
                              struct kp_commit_copied_response *out, struct record_list *records);
void controller_recopy_mirror(struct controller *c, const struct kp_recopy_mirror_request *in,
                              struct kp_recopy_mirror_response *out, struct record_list *records);

// ---- for the files of core/controller
// Of a new copy: the source's as far as the brokers allow, but at least the default. `setting` is the
// mirror's, which goes first unless it is -1.
int16_t copies__replication_factor(const struct controller *c, int16_t setting, int16_t source);
// Counts the range that the leader of a mirrored partition has skipped, if it reports one.
void copies__count_skip(struct controller *c, const struct kp_commit_mirror_request_report *report,
                        struct record_list *records);

// A change that a mirror asks for can arrive late, or twice. So it is refused with INVALID_UPDATE_VERSION if
// the mirror or its row has changed since the round, and else stored in one batch with that row. No later
// round then takes it for a local change. Both do nothing for an item without KP_TAG_COPIED_CHANGE.
struct refusal copies__check_change(struct controller *c, const struct kp_unknown_tags *tags);
void copies__store_change(struct controller *c, const struct kp_unknown_tags *tags,
                          struct record_list *records); // once it has been checked and made

#endif
