// SPDX-License-Identifier: Apache-2.0
// The controller's decisions about the stored defaults of topics (core/metadata/cluster_defaults.h).
#ifndef KRAFT_CONTROLLER_CONTROLLER_DEFAULTS_H
#define KRAFT_CONTROLLER_CONTROLLER_DEFAULTS_H

#include "core/base/broker_list.h"
#include "core/config/topic_defaults.h"
#include "core/controller/controller.h"

struct refusal;

#define DEFAULTS_RECORDS_MAX (3 * TOPIC_DEFAULTS) // of a registration

// Before the record of a registration; `arriving` needs only its id and features. `in_place`: the broker has
// kept its disks, so a file that differs from its last one was edited.
void controller_defaults_register(struct controller *c, const struct image_broker *arriving, bool in_place,
                                  struct record_list *records);
// On a timer: ends the changes that waited for a broker which has since left or registered elsewhere.
void controller_defaults_review(struct controller *c, struct record_list *records);

// Why a replica on this broker would cost the partition records, to follow "broker N"; NULL if it would not.
// Only a broker whose file differed at the upgrade, or of an older release, can keep less than the others.
const char *controller_defaults_obstacle(struct controller *c, const struct image_topic *t,
                                         const struct image_partition *p, broker_id target);
// The same for the new replicas and the new preferred leader of an operator's move.
struct refusal controller_defaults_check_move(struct controller *c, const struct image_topic *t,
                                              partition_id index, struct broker_list to);
// Whether the broker, which may be NULL, keeps less than the stored defaults say.
bool controller_defaults_keep_less(const struct image *img, const struct image_broker *b);

#endif
