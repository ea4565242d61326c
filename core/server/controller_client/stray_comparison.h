// SPDX-License-Identifier: Apache-2.0
// Asks the leaders of partitions whether their logs hold all the records of strays.
//
// Two logs agree up to any offset at which they have a batch of one leader epoch. So a leader holds a stray
// if the epoch of the stray's last batch ends no earlier in its own log. Nothing is retried: a leader that
// does not answer holds nothing. Belongs to one loop.
#ifndef KRAFT_SERVER_STRAY_COMPARISON_H
#define KRAFT_SERVER_STRAY_COMPARISON_H

#include "core/server/broker/broker.h"
#include "core/server/link/broker_client.h"

struct stray_question {
    int32_t stray; // for the caller
    struct slice topic;
    partition_id partition;
    broker_id leader;
    leader_epoch current_epoch; // of that leader
    leader_epoch last_epoch;    // of the stray's last batch
    log_offset end;             // of the stray
    bool held;                  // the answer
};

struct stray_comparison {
    void (*done)(struct stray_comparison *c); // set by the owner
    struct broker *broker;
    struct broker_client client;
    int32_t waiting; // requests under way
};

void stray_comparison_init(struct stray_comparison *c, struct broker *b, struct node_loop *loop);
// Takes at least one question, and reorders them. They and the arena must last until `done`, which is called
// later.
void stray_comparison_start(struct stray_comparison *c, struct stray_question *questions, int32_t count,
                            struct arena *arena);
void stray_comparison_close(struct stray_comparison *c); // no callback follows

#endif
