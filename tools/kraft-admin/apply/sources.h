// SPDX-License-Identifier: Apache-2.0
// Collects the entries of each section from all documents of all files, and names what it skips.
#ifndef KRAFT_TOOLS_ADMIN_APPLY_SOURCES_H
#define KRAFT_TOOLS_ADMIN_APPLY_SOURCES_H

#include "tools/kraft-admin/apply/apply.h"

struct sources {
    struct apply_entries entries[APPLY_SECTIONS];
    struct place skipped[APPLY_SECTIONS]; // the first skipped thing that may declare such entries, or NOWHERE
    struct place blank[APPLY_SECTIONS];   // a key of that section without a value, or NOWHERE
    const char *strimzi_cluster;          // the label of the latest KafkaTopic that has one
};

// `out` starts as {0}. Reports mistakes in the files.
void sources_read(struct apply *p, struct sources *out);
void sources_fini(struct sources *s);

#endif
