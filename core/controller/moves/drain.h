// SPDX-License-Identifier: Apache-2.0
// Which brokers take new replicas: the drain mark and cordoned log directories (KIP-1066).
#ifndef KRAFT_CONTROLLER_MOVES_DRAIN_H
#define KRAFT_CONTROLLER_MOVES_DRAIN_H

#include "core/base/broker_list.h"
#include "core/controller/controller_priv.h"
#include "core/planner/openness.h"

bool drain__marked(const struct image *img, broker_id id);
// Appends a record if the mark changes. It survives restarts and ends when the broker is unregistered.
void drain__set_mark(const struct image *img, broker_id id, bool drained, struct record_list *records);
// Why a broker takes no new replica, to follow "broker N "; NULL if it does. A fenced broker does.
const char *drain__why_closed(const struct image *img, broker_id id);
enum openness drain__openness(const struct image *img, broker_id id);
// Refuses if one of the brokers takes no new replica.
struct refusal drain__check_open(struct controller *c, struct broker_list brokers);
// For a reassignment. It adds only open brokers. It may keep replicas on cordoned brokers, but must not give
// up all others for them.
struct refusal drain__check_target(struct controller *c, struct broker_list now, struct broker_list target);

#endif
