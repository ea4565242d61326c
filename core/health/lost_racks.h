// SPDX-License-Identifier: Apache-2.0
// Shows the brokers of a lost rack as one problem. It keeps their code, which scripts and alerts know.
#ifndef KRAFT_HEALTH_LOST_RACKS_H
#define KRAFT_HEALTH_LOST_RACKS_H

#include "core/base/broker_list.h"
#include "core/health/problems.h"

struct racked_broker {
    broker_id id;
    struct slice rack; // empty: none
    enum rack_state { RACK_STATE_UP, RACK_STATE_DOWN, RACK_STATE_UNREACHABLE } state;
};

struct lost_rack {
    struct finding finding; // first member
    struct slice name;
    struct broker_list brokers;
};

// A rack is lost if it has several brokers and none is up, while one elsewhere is. Call this last, on a list
// that is only shown. Sorts `brokers`, and borrows their racks.
void problems_fold_racks(struct problems *list, struct racked_broker *brokers, size_t count);
const struct lost_rack *finding_lost_rack(const struct finding *f); // NULL for any other finding

#endif
