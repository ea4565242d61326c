// SPDX-License-Identifier: Apache-2.0
// All that the real controller can decide on a request.
//
// A state leaves out the order of the replicas, the controller's timers and whom it has heard. They are
// chosen anew for each request, in every way. The order also stands for each choice that demotions and
// election_penalty.c can make.
#ifndef KRAFT_TEST_SEARCH_DECISIONS_H
#define KRAFT_TEST_SEARCH_DECISIONS_H

#include "tests/unit/core/search/request.h"

struct decision {
    struct metadata metadata; // afterwards
    uint8_t new_epochs;       // by how much the leader epoch has risen
    bool changes_partition;   // the partition epoch has risen
    bool lists_loss;          // a certain or possible loss is stored
    uint8_t error;            // enum kafka_error, for the partition of an AlterPartition request
};

struct decisions {
    size_t count;
    struct decision items[]; // no two are equal
};

void decisions_start(void);
// The result lasts as long as the process. The controller is asked only once for each metadata and request.
const struct decisions *decisions_of(const struct state *s, struct request r);

#endif
