// SPDX-License-Identifier: Apache-2.0
// What a controller concludes from the standings of others that have its cluster id. On the controller loop.
#ifndef KRAFT_SERVER_OTHER_QUORUMS_H
#define KRAFT_SERVER_OTHER_QUORUMS_H

#include "core/health/problems.h"
#include "core/server/active/controller_node.h"

#define OTHER_QUORUMS_MAX 16 // controllers that are noted; one is enough to report

// A controller that follows another leader than this one does.
struct dissenter {
    node_id id;
    struct uuid directory_id;
    char host[64];
    leader_epoch epoch, own_epoch; // of the two leaders
    mono_us since;                 // neither has changed
    mono_us seen;                  // the last time; 0: the place is free
    bool is_foreign;               // it is more than an election that one of the two has missed
};

// Starts zeroed.
struct other_quorums {
    int64_t process; // in this controller's standing; 0 until the first
    struct dissenter dissenters[OTHER_QUORUMS_MAX];
    // What others have said while this controller had no log.
    bool has_met, has_met_log, has_met_voters;
    bool has_met_other_list;
    node_id other_list_of;
};

struct slice other_quorums_own_standing(struct controller_node *cn, struct arena *arena); // encoded
// Takes the standing of the controller at `host`, and ignores one that is malformed or of another cluster.
void other_quorums_note(struct controller_node *cn, struct slice standing, struct slice host);
bool other_quorums_are_suspected(struct controller_node *cn);
void other_quorums_list(struct controller_node *cn, struct problems *list);
// Logs why no quorum forms, if the standings since the last call show that.
void other_quorums_explain(struct controller_node *cn);

#endif
