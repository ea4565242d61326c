// SPDX-License-Identifier: Apache-2.0
// What each type of event (history.h) means to the controller. For the files of core/controller only.
#ifndef KRAFT_CONTROLLER_EVENT_KIND_H
#define KRAFT_CONTROLLER_EVENT_KIND_H

#include "core/controller/controller_priv.h"
#include "core/controller/undo/history.h"
#include "core/metadata/undo/undo_rule.h"

struct kp_report_history_request;

struct undo {
    struct slice name;         // in: of the topic to create, null for the default. out: the topic, if any
    struct uuid replaces;      // in: a topic of that name which the caller has found empty
    struct slice outcome;      // out: what comes back, as a sentence
    struct slice *idle_groups; // out: they should have no members during the undo
    int32_t idle_groups_count;
    struct slice advice; // out: if one of them has members
};

// `describe_alone`, `report` and `go_on` are NULL if a kind does not need them.
struct event_kind {
    // What has happened, without time and principal: "orders was deleted".
    struct slice (*describe)(struct controller *c, const struct event *e);
    // The same without naming anything but the subject, for a text whose viewers are not known yet.
    struct slice (*describe_alone)(struct controller *c, const struct event *e);
    // Stores a broker's report as a new event, or in an earlier one. A report may arrive twice.
    struct refusal (*report)(struct controller *c, const struct kp_report_history_request *in,
                             struct record_list *records);
    // Checks that c->caller has the rights of what comes back, and begins the undo of a kept event.
    struct refusal (*undo)(struct controller *c, const struct event *e, struct undo *undo,
                           struct record_list *records);
    // Moves an event on that is being undone, at last to EVENT_UNDONE. A periodic call.
    void (*go_on)(struct controller *c, const struct event *e, struct record_list *records);
};

extern const struct event_kind topic_deleted_kind, records_removed_kind, offsets_changed_kind;

// How long a new event would be kept; 0 also while a node of Kafka is registered.
int64_t controller__undo_ms(const struct controller *c);
// An event of this moment and of c->caller, whose first record would be the next of `records`.
struct event controller__event(struct controller *c, enum event_type type, struct uuid topic_id,
                               struct slice subject, const struct record_list *records);

static inline void event_set_state(struct record_list *records, struct event e, enum event_state state)
{
    e.state = state;
    event_store(records, &e);
}

#endif
