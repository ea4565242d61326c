// SPDX-License-Identifier: Apache-2.0
// What the autopilot remembers about one partition, in the section "pilot/TOPIC_ID/PARTITION":
//
//   home     "OFFSET HOME NOW": the replicas before it first moved one for a passing cause, and the latest
//   next     the same for a move that is under way: NOW is its target, whichever controller finishes it
//   setback  "COUNT UNTIL_MS TROUBLE TARGETS": its copies that were withdrawn because they could not finish
//
// A home counts only while the partition is on NOW. So it ends with any other move, even one under a
// controller of a release that knows no notes.
#ifndef KRAFT_CONTROLLER_AUTOPILOT_AUTOPILOT_NOTES_H
#define KRAFT_CONTROLLER_AUTOPILOT_AUTOPILOT_NOTES_H

#include "core/controller/moves/plan_store.h"

#define AUTOPILOT_NOTE_HOME "home"
#define AUTOPILOT_NOTE_NEXT "next"
#define AUTOPILOT_NOTE_SETBACK "setback"

struct home {
    log_offset offset;           // of the first move away from it
    struct broker_list replicas; // empty: the partition has none
};

struct setback {
    int64_t count;              // of withdrawals; 0: none is known
    int64_t until_ms;           // wall clock; the back-off lasts until then
    enum move_trouble trouble;  // of the last one
    struct broker_list targets; // of the last ones
};

// `now`: the partition's replicas.
struct home autopilot_home(const struct image *img, struct uuid topic, partition_id index,
                           struct broker_list now, struct arena *arena);
struct setback autopilot_setback(const struct image *img, struct uuid topic, partition_id index,
                                 struct arena *arena);

// A move of the plan starts.
void autopilot_note_departure(struct controller *c, const struct plan_move *m, struct record_list *records);
// The partition is on `m->from`. It keeps the home that it has there, and none for another target.
void autopilot_note_stay(struct controller *c, const struct plan_move *m, struct record_list *records);
// An operator's move heads for `m->to` instead of `m->from`, which becomes the partition's home.
void autopilot_note_diversion(struct controller *c, const struct plan_move *m, struct record_list *records);
// A move of the plan has reached its target.
void autopilot_note_arrival(struct controller *c, const struct plan_move *m, struct record_list *records);
// A copy was withdrawn for `m->trouble`. The first back-off lasts `pause_ms`, and later ones longer.
void autopilot_note_setback(struct controller *c, const struct plan_move *m, int64_t pause_ms,
                            struct record_list *records);
// What is left of the back-off. A clock that was set back ends it.
int64_t autopilot_backoff_ms(const struct setback *s, int64_t pause_ms, time_ms wall);
void autopilot_notes_clear(const struct image *img, struct uuid topic, partition_id index,
                           struct record_list *records);

#endif
