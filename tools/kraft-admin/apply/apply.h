// SPDX-License-Identifier: Apache-2.0
// What the sections of kraft-admin apply share: reading entries of the file, and the plan of changes.
//
// All files are read first. Then each section is compared with the cluster, which validates the changes
// where its API can. Nothing is changed unless all of that succeeds.
#ifndef KRAFT_TOOLS_ADMIN_APPLY_APPLY_H
#define KRAFT_TOOLS_ADMIN_APPLY_APPLY_H

#include "core/base/strbuf.h"
#include "tools/kraft-admin/session/bulk.h"
#include "tools/kraft-admin/apply/document.h"

enum apply_kind { APPLY_TOPICS, APPLY_QUOTAS, APPLY_USERS, APPLY_ACLS, APPLY_CONFIGS, APPLY_KINDS };
#define APPLY_SECTIONS APPLY_CONFIGS // configs can be pruned, but are part of the topics

// Steps run phase by phase, so that no client is refused between the old state and the new one. ACLs come as
// late as that allows, because they may take away the rights of the caller.
enum apply_phase {
    APPLY_FIRST, // topics, quotas, and users that are added or changed
    APPLY_ADD_ACLS,
    APPLY_REMOVE_USERS,
    APPLY_REMOVE_ACLS,
    APPLY_AFTER_MOVES, // what has to wait for new replicas (min_isr_order.h); nothing waits behind it
    APPLY_PHASES
};

// What becomes of entries that the cluster cannot hold.
enum apply_fit {
    APPLY_STRICT,      // they are errors
    APPLY_FIT_DEV,     // they are lowered or skipped
    APPLY_FIT_BROKERS, // those that need more brokers are left for a later run
};

// Within a phase, the steps of one batch share their requests, and the batches run in this order. So a topic
// gets its configs before its partitions, and those before the moves, whose plan has to include them.
enum apply_batch {
    APPLY_ALONE, // each step is a request of its own
    APPLY_CREATE_TOPICS,
    APPLY_ALTER_CONFIGS,
    APPLY_ADD_PARTITIONS,
    APPLY_NAME_FACTORS,
    APPLY_CHANGE_FACTORS,
    APPLY_DELETE_TOPICS,
    APPLY_ALTER_QUOTAS,
    APPLY_ALTER_SHA_256, // a request can change only one credential of a user
    APPLY_ALTER_SHA_512,
    APPLY_BATCHES
};

// What the cluster makes or refuses as a whole.
struct apply_step {
    enum apply_batch batch;
    int (*send)(struct admin *a, const void *request,
                bool validate_only); // if alone; ADMIN_OK or an exit code
    struct slice name;               // in a batch: as in struct bulk_change
    const void *request;             // in the admin's arena. In a batch, it is the change's `what`
    bool validates;                  // else validate_only adds it to the trial
    bool unverifiable;               // a new comparison may ask for this step again
    enum apply_phase phase;
    struct place place; // of the entry that asks for it, or NOWHERE
    size_t changes;     // how many of the plan's changes it completes, with the steps before it
};

struct apply {
    struct admin *a;
    struct strbuf verb;      // what the admin's messages start with
    bool prune[APPLY_KINDS]; // --prune
    enum apply_fit fit;      // --fit
    int32_t brokers;         // that are registered; 0 until --fit asks
    bool takes_cidr;         // the cluster has been found to accept CIDR blocks in ACLs
    bool needs_no_order;     // min_isr_plan has found that, and need not ask for each topic
    bool puts_off;           // --fit has left something for a later run
    int status;              // of the last failure; the work goes on to find further ones
    int failures;
    bool assesses;          // the user sees this comparison: its failures, warnings and what it destroys
    bool pauses_writes;     // it has warned that partitions will reject acks=all
    json_t *seen;           // "KIND NAME" -> position in `places`, of each thing that the files declare
    struct strbuf places;   // an array of struct place
    json_t *password_files; // a set of apply_file_id
    size_t acls, acl_bytes; // what the entries of ACLs combine to
    json_t *changes;        // the differences, as they are printed
    struct strbuf steps;    // an array of struct apply_step
};

// The entries of one section, from all documents.
struct apply_entries {
    struct strbuf items; // an array of the section's entries
    size_t count;
    bool present; // some document has the section, perhaps empty
};

struct apply_section {
    const char *name;
    const char *const *keys; // of an entry; ends with NULL
    size_t entry_size;
    // Fills in a zeroed entry from a map that has only known keys. Does not use the cluster.
    void (*read)(struct apply *p, const struct node *map, void *entry);
    void (*plan)(struct apply *p, void *entries, size_t count);
    // Appends an entry for everything that exists. ADMIN_OK or an exit code.
    int (*export)(struct admin *a, json_t *entries);
};
extern const struct apply_section apply_topics, apply_quotas, apply_users, apply_acls;
extern const struct apply_section *const apply_sections[APPLY_SECTIONS];

// Reports a mistake in the file.
void apply_error(struct apply *p, struct place place, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void apply_warn(struct apply *p, struct place place, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
// False once there are more mistakes than are shown.
bool apply_reads_on(const struct apply *p);
// Makes the admin's messages start with this place, until apply_check.
void apply_locate(struct apply *p, struct place place);
// Records a failure, which was printed. True for ADMIN_OK.
bool apply_check(struct apply *p, int status);
// The same for a result, which it reports if the comparison `assesses`.
bool apply_check_result(struct apply *p, struct admin_result result);
struct admin_patience apply_patience(const struct apply *p); // optional unless it `assesses`

// Reports a node that is no map, and each key that is neither in `keys`, which end with NULL, nor starts with
// x-. Also each blank, so that what a template has left out does not turn into a default such as every host.
bool apply_check_keys(struct apply *p, const struct node *map, const char *const *keys);
bool apply_check_values(struct apply *p, const struct node *map);

// These report a value of the wrong form, and then return what they do for an absent key: NULL or 0.
const char *apply_scalar(struct apply *p, const struct node *value);
const char *apply_text(struct apply *p, const struct node *map, const char *key);
int64_t apply_number(struct apply *p, const struct node *map, const char *key, int64_t low, int64_t high);
const struct node *apply_pairs(struct apply *p, const struct node *map, const char *key); // the first one
// Iterates over a value that is one scalar or a list of them. `previous` starts as NULL.
const struct node *apply_next(struct apply *p, const struct node *value, const struct node *previous);
// Spells one of YAML's numbers as Kafka does (scalars.h). Other text stays as it is.
const char *apply_number_text(struct apply *p, struct place place, const char *text);

// Notes that the file declares a thing, and reports a second declaration.
void apply_declare(struct apply *p, struct place place, const char *kind, const char *name);
bool apply_is_declared(struct apply *p, const char *kind, const char *name);

// Adds a difference to the plan. The next step that is added carries it out. `detail` may be NULL.
void apply_add_change(struct apply *p, const char *action, const char *kind, const char *name,
                      const char *detail);
void apply_add_step(struct apply *p, struct apply_step step);
// Sorts the steps, with their changes, by phase.
void apply_order_steps(struct apply *p);

// steps.c: the first reports every step that the cluster would refuse. The second sends no request after one
// in which something has failed. It marks the changes that were made, and returns their number.
void apply_validate_steps(struct apply *p);
size_t apply_execute_steps(struct apply *p);
const struct apply_step *apply_steps(const struct apply *p, size_t *count);

// The same text for all paths of one file or folder. NULL, with errno, if there is none.
const char *apply_file_id(struct admin *a, const char *path);
// The path that `name` stands for in this file.
const char *apply_path_beside(struct admin *a, const char *file, const char *name);
// A terminated copy in the admin's arena.
const char *apply_string(struct admin *a, struct slice text);

#endif
