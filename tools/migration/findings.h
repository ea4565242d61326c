// SPDX-License-Identifier: Apache-2.0
// What stands in the way of a move from Apache Kafka, as `migrate check` and `adopt` collect and print it.
#ifndef KRAFT_TOOLS_MIGRATION_FINDINGS_H
#define KRAFT_TOOLS_MIGRATION_FINDINGS_H

#include <stdio.h>

#include "core/base/arena.h"

#define FINDINGS_MAX 1000        // further ones are only counted
#define FINDING_SUBJECTS_MAX 100 // kept of one finding

enum finding_severity {
    FINDING_BLOCKER, // the move would fail, or lose data or a protection
    FINDING_WARNING, // something will behave differently
    FINDING_NOTE,    // for information
    FINDING_SEVERITIES,
};

struct finding_kind {
    enum finding_severity severity;
    const char *code;   // stable, for scripts
    const char *remedy; // whole sentences; may be NULL
};

struct finding {
    const struct finding_kind *kind;
    const char *problem;                        // a sentence without its full stop
    const char *subjects[FINDING_SUBJECTS_MAX]; // the nodes, topics or directories that have it
    unsigned count;                             // of all subjects, kept or not
};

struct findings {
    struct arena arena;                  // holds them
    struct finding *items[FINDINGS_MAX]; // in the order found
    unsigned count;                      // of them
    unsigned totals[FINDING_SEVERITIES]; // with those that did not fit
};

void findings_init(struct findings *f);
void findings_fini(struct findings *f);
// Subjects with the same problem share one finding. `subject` may be NULL. Control characters become '?'.
void findings_add(struct findings *f, const struct finding_kind *kind, const char *subject, const char *fmt,
                  ...) __attribute__((format(printf, 4, 5)));
const char *finding_severity_name(enum finding_severity severity);
void findings_print(const struct findings *f, FILE *out); // the most severe first

#endif
