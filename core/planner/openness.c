// SPDX-License-Identifier: Apache-2.0
// The order in which brokers get new replicas.
#include "core/planner/openness.h"

enum openness openness_of(struct openness_facts facts)
{
    if (facts.closed)
        return OPENNESS_CLOSED;
    if (facts.down)
        return OPENNESS_DOWN;
    if (facts.keeps_less)
        return OPENNESS_KEEPS_LESS;
    return facts.demoted ? OPENNESS_DEMOTED : OPENNESS_OPEN;
}

void openness_tell_planner(enum openness openness, struct planner_broker *broker)
{
    broker->role = openness < OPENNESS_DOWN ? PLANNER_OPEN : PLANNER_FROZEN;
    broker->reluctant = openness != OPENNESS_OPEN;
}
