// SPDX-License-Identifier: Apache-2.0
// The move plan as it is stored in the metadata log, in these sections of private_state.h:
//
//   plan            status = the fields of struct plan, in order, separated by spaces
//   plan.goals      a key for each command that contributed moves; its value says if they leave replicas out
//   plan.pending.N  moves = lines "TOPIC_ID PARTITION BYTES FROM TO"; FROM and TO are like 1,2,3. The
//                   autopilot's lines go on with "GOAL TROUBLE", and those of a renewal with "BROKER
//                   DIRECTORY_ID"
//   plan.running    TOPIC_ID:PARTITION = one such line
//   plan.diverted   TOPIC-PARTITION = "STARTED_MS TO": in that plan, it does not go to the named brokers
//   plan.rates, plan.replicas  see plan_throttle.h
//
// Pending moves are kept in small chunks: a large plan fits in one batch, and starting a move rewrites
// little. The moves of a chunk have one goal. Release 0.3.0 ignores the ends of lines and of the status that
// it does not know, and drops them when it writes.
//
// It removes only the throttle configs that it can account for. So a renewal's FROM lacks the renewed broker,
// and the status of a plan without a throttle has the autopilot's rate in its place, and the word
// "unthrottled" at its end.
#ifndef KRAFT_CONTROLLER_MOVES_PLAN_STORE_H
#define KRAFT_CONTROLLER_MOVES_PLAN_STORE_H

#include "core/base/broker_list.h"
#include "core/base/strbuf.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/controller/moves/controller_moves.h"
#include "core/metadata/private_state.h"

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
    int64_t own_throttle;  // the rate that the autopilot wants for its moves; 0: an operator has set theirs
};

// Why a copy of the autopilot cannot finish. The numbers are stored.
enum move_trouble {
    TROUBLE_NONE,
    TROUBLE_NO_GAIN,
    TROUBLE_TIER,
    TROUBLE_THROTTLE, // this one and those above are stalls: the copy goes on for a while
    TROUBLE_DISK_FILLING,
    TROUBLE_DIR_FAILED,
    TROUBLE_TARGET_DOWN,
    TROUBLES
};

struct plan_move {
    struct uuid topic;       // whose partition
    partition_id index;      // which
    int64_t size;            // bytes of one replica when the move was planned
    struct broker_list from; // replicas before
    struct broker_list to;   // replicas after
    enum autopilot_goal goal;
    enum move_trouble trouble; // of a running move
    // A renewal keeps the replicas, and makes the one in a failed directory anew on the same broker.
    broker_id renewed;
    struct uuid dir; // zero: the move is no renewal
};

struct plan_moves {
    struct plan_move *items; // in an arena
    int32_t count;           // of them
};

static inline bool plan_active(const struct plan *plan)
{
    return plan->state == MOVE_PLAN_RUNNING || plan->state == MOVE_PLAN_PAUSED;
}
static inline bool plan_move_renews(const struct plan_move *m)
{
    return !uuid_is_zero(m->dir);
}
// Replicas that a move creates.
static inline int32_t plan_move_copies(const struct plan_move *m)
{
    return plan_move_renews(m) ? 1 : broker_list_missing(m->to, m->from);
}
// Whether it creates one on this broker, which is among `to`.
static inline bool plan_move_copies_to(const struct plan_move *m, broker_id id)
{
    return plan_move_renews(m) ? id == m->renewed : !broker_list_has(m->from, id);
}
struct broker_list plan_move_receivers(const struct plan_move *m, struct arena *arena);

enum move_trouble move_trouble_of(int64_t number);        // TROUBLE_NONE if it is out of range
const char *move_trouble_text(enum move_trouble trouble); // NULL for TROUBLE_NONE

// Cuts `text` after the next separator and returns what stood before it.
struct slice plan_take_field(struct slice *text, char separator);
// A list like 1,2,3. It is printed after a space, and taken together with the next one.
struct broker_list plan_take_brokers(struct slice *text, struct arena *arena);
void plan_print_brokers(struct strbuf *text, struct broker_list brokers);

struct plan plan_read(const struct image *img); // all zero if there has been none
struct plan_moves plan_read_chunk(const struct image *img, int64_t chunk, struct arena *arena);
// The goal of its moves, without reading them all; AUTOPILOT_NO_GOAL if it has none.
enum autopilot_goal plan_chunk_goal(const struct image *img, int64_t chunk, struct arena *arena);
struct plan_moves plan_read_running(const struct image *img, struct arena *arena);
bool plan_find_running(const struct image *img, struct uuid topic, partition_id index, struct arena *arena,
                       struct plan_move *out);

// Appends a record if `plan` differs from the one in `img`.
void plan_write(const struct image *img, const struct plan *plan, struct record_list *records);
void plan_write_chunk(int64_t chunk, struct plan_moves moves, struct record_list *records);
void plan_write_running(const struct plan_move *m, bool running, struct record_list *records);
// Writes new pending moves and counts them in `plan`. False: too many; discard both `plan` and the records.
bool plan_append(struct plan *plan, struct plan_moves moves, struct record_list *records);

#endif
