// SPDX-License-Identifier: Apache-2.0
// Whether a broker should get new replicas. Everything that places one asks here.
//
// A better rack outweighs a better broker, because a placement outlasts a demotion or a restart. Among the
// brokers that serve the racks equally well, the one whose state comes first gets the replica.
#ifndef KRAFT_PLANNER_OPENNESS_H
#define KRAFT_PLANNER_OPENNESS_H

#include "core/planner/planner.h"

enum openness {
    OPENNESS_OPEN,
    OPENNESS_DEMOTED,    // from here on, it gets only a replica that no open broker can take
    OPENNESS_KEEPS_LESS, // its defaults would delete records that the other brokers keep
    OPENNESS_DOWN,       // from here on, nothing is copied to it; a new partition may still list it
    OPENNESS_CLOSED,     // drained, cordoned or not registered: it gets nothing
};

// The controller takes these from its image, and kraft-admin from DescribeReplicas.
struct openness_facts {
    bool closed, down, keeps_less, demoted;
};

enum openness openness_of(struct openness_facts facts);
// The planner's view of a broker that is not being emptied; only the role and the reluctance are set.
void openness_tell_planner(enum openness openness, struct planner_broker *broker);

#endif
