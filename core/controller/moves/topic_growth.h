// SPDX-License-Identifier: Apache-2.0
// Internal topics that start with fewer than three replicas and get more as brokers join.
//
// An internal topic grows if it was created with replication factor -1, that is, if nobody chose a factor. It
// stops at three replicas, or as soon as an operator changes its factor.
#ifndef KRAFT_CONTROLLER_MOVES_TOPIC_GROWTH_H
#define KRAFT_CONTROLLER_MOVES_TOPIC_GROWTH_H

#include "core/controller/controller.h"

// The factor of a topic that is created without one.
int32_t topic_growth__default_factor(const struct controller *c, struct slice name);
// Marks such a topic if it is internal and has fewer than three replicas.
void topic_growth__start(struct slice name, struct uuid topic, int32_t factor, struct record_list *records);
// Appends a record if the topic is marked.
void topic_growth__stop(const struct image *img, struct uuid topic, struct record_list *records);

#endif
