// SPDX-License-Identifier: Apache-2.0
// The problems that were found in a cluster. problem_list.h has what each one means.
#ifndef KRAFT_HEALTH_PROBLEMS_H
#define KRAFT_HEALTH_PROBLEMS_H

#include "core/base/arena.h"
#include "core/base/types.h"

#define PROBLEM_FINDINGS_MAX 64 // of one problem; the last one counts all further ones too
#define PROBLEM_DETAILS_MAX 8   // in one finding; further ones become "..."

enum problem {
#define PROBLEM(id, ...) PROBLEM_##id,
#include "core/health/problem_list.h"
#undef PROBLEM
    PROBLEMS
};

enum problem_severity { SEVERITY_CRITICAL, SEVERITY_FAILING, SEVERITY_WARNING }; // sent on the wire

// A row of problem_list.h.
struct problem_type {
    const char *code;
    enum problem_severity severity;
    const char *table, *one, *many, *next_step;
};
extern const struct problem_type problem_types[PROBLEMS];

// What a problem is about. Every field is optional.
struct problem_subject {
    node_id node;           // -1: none
    struct slice mirror;    // its name
    struct slice topic;     // of the first partition that has the problem
    partition_id partition; // and its index
    int32_t replicas;       // that its topic needs to take writes while one is down; 0 not known
    bool between_nodes;     // a listener that the nodes use, and on which they now fail to connect
};
#define OF_CLUSTER ((struct problem_subject){.node = -1})
#define OF_NODE(id) ((struct problem_subject){.node = (id)})

// One problem of one node, one mirror or the whole cluster.
struct finding {
    struct finding *next;
    const struct problem_type *type; // not one of problem_types if only a newer node knows it
    struct problem_subject subject;
    int64_t count;
    const char *detail; // names or a cause; may be empty
    uint32_t details;   // that were offered
};

struct last_backup;
struct survival;

// Start with only `arena` set, which holds everything.
struct problems {
    struct arena *arena;
    struct finding *first; // the worst first
    const struct survival
        *survival; // of the same moment; NULL unless the active controller has made the list
    const struct last_backup *backup; // the same
};

// Counts one more case of a problem, and copies the subject. `detail_format` may be NULL.
void problems_add(struct problems *list, enum problem problem, struct problem_subject subject,
                  const char *detail_format, ...) __attribute__((format(printf, 4, 5)));
// The same for a partition, with its name as the detail.
void problems_add_partition(struct problems *list, enum problem problem, node_id node, struct slice topic,
                            partition_id index);
// Copies a finding, unless the list has that problem of that node and mirror already.
void problems_merge(struct problems *list, const struct finding *f);

const char *problem_severity_name(const struct problem_type *type); // "critical" or "warning"
bool problem_adds_up(const struct problem_type *type);              // else each finding has its own sentence

const char *finding_sentence(const struct finding *f, struct arena *arena);
const char *finding_message(const struct finding *f, struct arena *arena); // the sentence and the detail
const char *finding_next_step(const struct finding *f, struct arena *arena);
const char *finding_command(const struct finding *f, struct arena *arena); // in the next step; NULL: none

#endif
