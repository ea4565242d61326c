// SPDX-License-Identifier: Apache-2.0
// What the autopilot keeps in the metadata log, in these private sections:
//
//   autopilot            mode: absent means advise
//                        since: the time since which no unclean epoch is lost
//                        yielded: the offset at which it last withdrew moves for an operator's plan
//   autopilot.absent     see struct broker_watch
//   autopilot.pinned     the pinned topics
//   autopilot.confirmed  a broker, from the operator's confirmation until the broker returns
//   autopilot.voters     the intended number of voters, while a voter is being replaced; 0.3.0 writes true
//   autopilot.history    the latest decisions
//
// Its goals in a move plan begin with AUTOPILOT_GOAL_PREFIX. autopilot_notes.h has its notes on partitions.
#ifndef KRAFT_CONTROLLER_AUTOPILOT_AUTOPILOT_STATE_H
#define KRAFT_CONTROLLER_AUTOPILOT_AUTOPILOT_STATE_H

#include "core/controller/controller.h"
#include "core/metadata/private_state.h"

#define AUTOPILOT_RETURNED 2 // the state in an absence that has ended; those of brokers that are up are odd
#define AUTOPILOT_GOAL_PREFIX "autopilot: "

// The numbers of both enums are on the wire.
enum autopilot_mode { AUTOPILOT_ADVISE, AUTOPILOT_HEAL, AUTOPILOT_BALANCE, AUTOPILOT_MODES };
enum autopilot_action {
    AUTOPILOT_SET_MODE,
    AUTOPILOT_PAUSE,
    AUTOPILOT_RESUME,
    AUTOPILOT_PIN,
    AUTOPILOT_UNPIN,
    AUTOPILOT_CONFIRM
};

// In the order in which they are pursued, except for the last. The numbers are stored with the moves of a
// plan.
enum autopilot_goal {
    AUTOPILOT_NO_GOAL, // of a move: it is an operator's
    AUTOPILOT_REPLACE,
    AUTOPILOT_RELIEVE,
    AUTOPILOT_RETURN,
    AUTOPILOT_RACKS,
    AUTOPILOT_FILL,
    AUTOPILOT_TRAFFIC,
    AUTOPILOT_GROW,
    AUTOPILOT_GOALS
};

// The moves of these goals cannot wait, so they join any plan. The others are optional.
static inline bool autopilot_goal_heals(enum autopilot_goal goal)
{
    return goal == AUTOPILOT_REPLACE || goal == AUTOPILOT_RELIEVE || goal == AUTOPILOT_GROW;
}

// The first mode in which the goal is acted on.
static inline enum autopilot_mode autopilot_goal_mode(enum autopilot_goal goal)
{
    if (goal == AUTOPILOT_GROW)
        return AUTOPILOT_ADVISE;
    return goal >= AUTOPILOT_FILL ? AUTOPILOT_BALANCE : AUTOPILOT_HEAL;
}

static inline const char *autopilot_mode_name(int mode)
{
    return mode == AUTOPILOT_BALANCE ? "balance" : mode == AUTOPILOT_HEAL ? "heal" : "advise";
}

static inline bool autopilot_is_own_goal(struct slice goal)
{
    size_t length = sizeof AUTOPILOT_GOAL_PREFIX - 1;
    return goal.len >= length && memcmp(goal.data, AUTOPILOT_GOAL_PREFIX, length) == 0;
}

enum autopilot_mode autopilot_mode(const struct image *img);
bool autopilot_paused(const struct image *img);
// Whether it may heal: the mode allows it, it is not paused, and the upgrade gate is open.
bool autopilot_engaged(const struct image *img);
// Whether clean elections and deleted topics are noted. Where it never ran, their records stay as Kafka's.
bool autopilot_keeps_notes(const struct image *img);
// Whether `since` may stand.
bool autopilot_knows_elections(const struct image *img);
bool autopilot_pinned(const struct image *img, struct uuid topic);
bool autopilot_confirmed(const struct image *img, broker_id id);
const char *autopilot_goal_name(enum autopilot_goal goal);
// What a goal of a plan stands for; AUTOPILOT_NO_GOAL for an operator's.
enum autopilot_goal autopilot_goal_of(struct slice plan_goal);
// Its first goal in the current or last plan, if no operator has a goal there; else AUTOPILOT_NO_GOAL.
enum autopilot_goal autopilot_sole_goal(const struct image *img);
// The name of its first goal in the active plan; null if it has none there.
struct slice autopilot_running_goal(const struct image *img);
// A number of the main section; -1 if it is absent.
int64_t autopilot_number(const struct image *img, const char *key);
bool autopilot_replaces_voter(const struct image *img, node_id id);
// The number of voters that the quorum had before this one's replacement began; -1 if that is not stored.
int64_t autopilot_voters_before(const struct image *img, node_id id);
// Steps through the voters that are being replaced. `cursor` starts at 0.
bool autopilot_next_replaced(const struct image *img, int32_t *cursor, node_id *out);

// Each of these appends a record if the value changes. A null or negative value deletes the key.
void autopilot_set(const struct image *img, enum private_kind kind, struct slice key, struct slice value,
                   struct record_list *records);
void autopilot_set_number(const struct image *img, const char *key, int64_t value,
                          struct record_list *records);
void autopilot_set_for_node(const struct image *img, enum private_kind kind, node_id id, bool on,
                            struct record_list *records);
// Ends the broker's noted absence. Its length stays until the next decision, which another controller may
// take.
void autopilot_note_return(struct controller *c, broker_id id, struct record_list *records);
// Notes a voter's replacement with the intended number of voters; 0 drops the note.
void autopilot_set_replacement(const struct image *img, node_id id, int32_t voters,
                               struct record_list *records);
void autopilot_set_for_topic(const struct image *img, enum private_kind kind, struct uuid topic,
                             struct slice value, struct record_list *records);
// Adds a line to the history and drops the oldest. Call it at most once in an operation.
void autopilot_remember(struct controller *c, const char *text, struct record_list *records);
// Drops the pins of deleted topics, and the confirmations of brokers that are back or gone. Ends `since` and
// starts it again as autopilot_knows_elections says.
void autopilot_sweep(const struct controller *c, struct record_list *records);

#endif
