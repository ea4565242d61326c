// SPDX-License-Identifier: Apache-2.0
// The limits within which the search visits every state.
//
// Restarts that lose nothing, fencings, elections and delays are never limited.
#ifndef KRAFT_TEST_SEARCH_BOUND_H
#define KRAFT_TEST_SEARCH_BOUND_H

#include <stdbool.h>
#include <stddef.h>

#define UNLIMITED 255

struct bound {
    const char *name;
    const char *description;
    int brokers;         // the partition begins on the first three, or two if it `grows`
    int records;         // that leaders append
    int deposed_leaders; // at a time: brokers that still lead in an epoch that has ended
    int min_isr_changes; // from 2 at the start, to any value from 1 to 3; see also `by_factor`
    int moves;           // reassignments and their cancellations
    int power_cuts;      // each of one broker
    int lost_logs;       // restarts with an empty log
    int steps;           // the longest way that is searched; 0: until no new state is left
    bool by_factor;      // nobody has set a minimum at the start, and a change may delete it again
    bool grows;          // the partition begins with two replicas
    bool synced;         // the topic syncs each append
    bool planned;        // nothing fails, brokers stop in order, and producers use acks=1
    bool pipelined;      // a follower may have several fetches and responses on their way
    bool without_elr;    // the cluster lacks the feature
    bool late_flushes;   // a power cut can undo a truncation
    bool stale_answers;  // the controller keeps what an earlier process has said about its log
};

extern const struct bound bounds[];
extern const size_t bounds_count;
extern struct bound bound; // of this process

#endif
