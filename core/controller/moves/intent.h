// SPDX-License-Identifier: Apache-2.0
// What operators have asked for by naming replicas, through any API. Only the autopilot is bound by it.
//
//   chosen/TOPIC_ID/N  partitions = an enum choice for each partition from N * INTENT_SPAN on
//                      previous = the same, before each one's last move in a plan
//   intent.shed        BROKER_ID = "OFFSET LEFT": the operation at OFFSET took replicas and left so many
//   intent.undo        BROKER_ID = "GAINED LOST MARK": by the active plan, and its intent.shed before that
//
// A plan that kraft-admin has computed names no replicas in this sense: it ends the choices that it
// overrides.
#ifndef KRAFT_CONTROLLER_MOVES_INTENT_H
#define KRAFT_CONTROLLER_MOVES_INTENT_H

#include "core/controller/config_edit.h"
#include "core/controller/moves/plan_store.h"

#define INTENT_SPAN 256 // partitions of one section; few records for a large request, and small ones

enum choice {
    CHOICE_NONE = '-',
    CHOICE_CREATED = 'c', // the partition was created on named brokers
    CHOICE_MOVED = 'm',   // it was moved to them
};

struct shedding {
    log_offset offset; // -1: no operator has taken replicas from the broker
    bool emptied;      // all of them
};

struct shedding intent_shedding(const struct image *img, broker_id id);
// The letters of a section of the kind PRIVATE_CHOSEN.
struct slice intent_choices(const struct image_config *section);
// Whether an operator has named the target of this move of theirs.
bool intent_names_target(struct config_edit *e, const struct plan_move *m);

// The assignments of one request. A broker that loses more named replicas than it gains is marked, and one
// that gains more is released.
struct intent_change {
    struct controller *c;
    struct config_edit edit;
    struct hmap gains; // broker id -> replicas gained, less those lost
    bool chosen;       // any of the moves names its replicas
    bool in_plan;      // the moves are added to the plan, and may be reverted
};

void intent_begin(struct intent_change *change, struct controller *c, bool in_plan,
                  struct record_list *records);
void intent_note_move(struct intent_change *change, const struct plan_move *m, bool chosen);
// The reassignment of a partition from `m->to` to `m->from` is called off.
void intent_note_cancellation(struct intent_change *change, const struct plan_move *m);
void intent_end(struct intent_change *change);
// A move leaves the plan without having been made. What intent_note_move has stored for it is taken back.
void intent_revert_move(struct config_edit *e, const struct plan_move *m);

void intent_note_created(struct controller *c, struct uuid topic, partition_id first, int32_t count,
                         struct record_list *records);
void intent_release_broker(const struct image *img, broker_id id, struct record_list *records);
void intent_release_topic(const struct image *img, const struct image_topic *t, struct record_list *records);

#endif
