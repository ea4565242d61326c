// SPDX-License-Identifier: Apache-2.0
// The move plan as it is stored in the metadata log, in these sections of private_state.h:
//
//   plan            status = the fields of struct plan, in order, separated by spaces
//   plan.goals      a key for each command that contributed moves; its value says if they leave replicas out
//   plan.pending.N  moves = lines "TOPIC_ID PARTITION BYTES FROM TO"; FROM and TO are like 1,2,3
//   plan.running    TOPIC_ID:PARTITION = one such line
//   plan.rates      see plan_throttle.h
//
// Pending moves are kept in small chunks: a large plan fits in one batch, and starting a move rewrites
// little.
#ifndef KRAFT_CONTROLLER_PLAN_STORE_H
#define KRAFT_CONTROLLER_PLAN_STORE_H

#include "core/base/broker_list.h"
#include "core/controller/controller_moves.h"
#include "core/controller/private_state.h"

#define PLAN_GOALS "plan.goals"
#define PLAN_RUNNING "plan.running"

struct plan {
    int64_t state;         // enum move_plan_state
    int64_t started_ms;    // wall clock
    int64_t throttle;      // bytes per second and broker; 0: none
    int64_t concurrency;   // copies at a time from or to one broker
    int64_t chunks;        // of pending moves, the emptied ones included
    int64_t moves_total;   // ever added
    int64_t moves_done;    // reached their target
    int64_t moves_skipped; // overtaken by other changes, or withdrawn
    int64_t bytes_total;   // to copy for all moves but the skipped ones
    int64_t bytes_done;    // the share of done moves
};

struct plan_move {
    struct uuid topic;       // whose partition
    partition_id index;      // which
    int64_t size;            // bytes of one replica when the move was planned
    struct broker_list from; // replicas before
    struct broker_list to;   // replicas after
};

struct plan_moves {
    struct plan_move *items; // in an arena
    int32_t count;           // of them
};

static inline bool plan_active(const struct plan *plan)
{
    return plan->state == MOVE_PLAN_RUNNING || plan->state == MOVE_PLAN_PAUSED;
}
// Replicas that a move creates.
static inline int32_t plan_move_copies(const struct plan_move *m)
{
    return broker_list_missing(m->to, m->from);
}

// Cuts `text` after the next separator and returns what stood before it.
struct slice plan_take_field(struct slice *text, char separator);

struct plan plan_read(const struct image *img); // all zero if there has been none
struct plan_moves plan_read_chunk(const struct image *img, int64_t chunk, struct arena *arena);
struct plan_moves plan_read_running(const struct image *img, struct arena *arena);

// Appends a record if `plan` differs from the one in `img`.
void plan_write(const struct image *img, const struct plan *plan, struct record_list *records);
void plan_write_chunk(int64_t chunk, struct plan_moves moves, struct record_list *records);
void plan_write_running(const struct plan_move *m, bool running, struct record_list *records);
// Writes new pending moves and counts them in `plan`. False: too many; discard both `plan` and the records.
bool plan_append(struct plan *plan, struct plan_moves moves, struct record_list *records);

#endif
