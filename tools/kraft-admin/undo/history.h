// SPDX-License-Identifier: Apache-2.0
// What history, undo and accept share. Unless noted, an int that is returned is ADMIN_OK, or an exit code
// after printing the error. Responses and entries are in the arena of the command.
#ifndef KRAFT_TOOLS_ADMIN_HISTORY_H
#define KRAFT_TOOLS_ADMIN_HISTORY_H

#include "core/controller/undo/history.h"
#include "core/recovery/undo/entry_text.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/storage/batch_files.h"

// ---- survey.c

struct history {
    struct entry_facts facts;
    const struct entry *entries;
    int32_t count;
    const char *gap; // see entry_facts_gap
    bool has_events; // the controller keeps them
};

// Reads all entries. If `only` is the id of a stored event, it reads no other, and asks the brokers only
// `with_sizes`.
struct admin_result history_read(struct admin *a, struct admin_patience patience, const char *only,
                                 bool with_sizes, struct history *out);
int history_find(struct admin *a, const struct history *h, const char *id, const struct entry **out);
// Like admin_refusal, but the message itself names a missing right.
struct admin_result history_refusal(struct admin *a, const struct entry *e, int error, struct slice message);
// With `in_full`, it has the partitions and files too.
json_t *history_entry_json(struct admin *a, const struct entry *e, bool in_full);
void history_print_entry(json_t *in_full, FILE *out);

// ---- aside_fetch.c

// Copies of items that one broker has set aside in one directory. Start with `broker` and `directory`.
struct fetched {
    broker_id broker;
    struct slice directory;
    struct batch_files files; // close them in any case
    char **names;             // of those
};

int aside_fetch(struct admin *a, const json_t *items, struct fetched *out); // `items` has their names

// ---- undo_event.c

// The undo of one stored event. Start with the first two.
struct event_undo {
    const struct entry *entry;
    const char *name;     // of the topic; NULL: the default
    struct uuid replaces; // a namesake that never had a record; zero none
    struct slice topic, outcome;
    struct admin_result waited; // of event_undos_wait
    bool lacks_topics;          // the controller has refused, since the entry's topics are deleted
};
struct admin_result event_undo_try(struct admin *a, struct admin_patience patience,
                                   struct event_undo *u);                    // changes nothing
struct admin_result event_undo_begin(struct admin *a, struct event_undo *u); // tries it first
// Gives up on those that are left when none has ended for --timeout.
void event_undos_wait(struct admin *a, struct event_undo *const *all, size_t count);
// Fails for each that has replaced a namesake which got records at the last moment.
int event_undos_check_namesakes(struct admin *a, struct event_undo *const *all, size_t count);
// Warns of each drained log directory that has replicas of their topics.
void event_undos_name_drained_dirs(struct admin *a, struct event_undo *const *all, size_t count);
bool entry_is_in_state(const struct entry *e, enum event_state state);

// ---- the commands

int history_timeline(struct admin *a);
int history_undo(struct admin *a);
int history_undo_many(struct admin *a);
int history_undo_files(struct admin *a, const struct history *h, const struct entry *e);
int history_accept(struct admin *a);

#endif
