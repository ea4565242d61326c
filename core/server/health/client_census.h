// SPDX-License-Identifier: Apache-2.0
// Lists a broker's clients by visiting its data loops in turn.
#ifndef KRAFT_SERVER_CLIENT_CENSUS_H
#define KRAFT_SERVER_CLIENT_CENSUS_H

#include "core/protocol/client_tally.h"
#include "core/server/broker/broker.h"

#define CENSUS_ROWS_MAX 5000 // of each role, and then some of each class (client_tally.h)

struct client_census {
    struct broker *broker;
    struct arena *arena;                   // takes the report; nobody else may use it until `done`
    struct slice topic;                    // null: all rows
    bool only_load;                        // of the loops: no rows
    void (*done)(struct client_census *c); // on a data loop, in a later turn
    client_report report;                  // set for `done`

    struct client_tally tallies[CLIENT_ROLES];
    struct node_task visit;
    unsigned visited; // loops
    double load;      // of the busiest one
};

void client_census_start(struct client_census *c); // with the first five fields set and the rest zero
// Adds the activity to a finished report. Not on a loop: it locks each partition that clients have used.
void client_census_add_activity(struct client_census *c);

#endif
