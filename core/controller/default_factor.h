// SPDX-License-Identifier: Apache-2.0
// The replication factor of a topic for which nobody has named one.
//
// Such a topic *follows the cluster*. It starts with one replica for each broker, up to FULL_FACTOR, gains
// the others as brokers join (core/autopilot/autopilot_grow.c), and gives some up when a drain leaves too few
// brokers. It stops following once an operator names a factor.
//
// Most topics are such, so the mark is KP_TAG_DEFAULT_FACTOR in the topic's own record, which costs a request
// no further record and a walk over the configs no further step. Two private sections complete it:
//
//   factor/TOPIC-ID   follows = false, once an operator has named a factor
//                     follows = true, beside a node whose snapshots would drop the tag
//   growing           TOPIC-ID = NAME, as which 0.7.0 and earlier stored the mark of an internal topic
#ifndef KRAFT_CONTROLLER_DEFAULT_FACTOR_H
#define KRAFT_CONTROLLER_DEFAULT_FACTOR_H

#include "core/controller/controller.h"

#define FULL_FACTOR 3

bool topic_follows_cluster(const struct image *img, struct uuid topic);

// The factor that the nodes' files name for a new topic; 0 if they name none. Internal topics have keys of
// their own, which the broker that creates one has applied.
int32_t default_factor_named(const struct controller *c, struct slice topic);
// The factor of a topic that is created without one.
int32_t default_factor_of(const struct controller *c, struct slice topic);

// Marks a new topic, whose record is the last one of the list.
void default_factor_follow(const struct image *img, struct record_list *records);
// Appends a record if the topic follows the cluster.
void default_factor_stop(const struct image *img, struct uuid topic, struct record_list *records);

#endif
