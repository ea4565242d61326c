// SPDX-License-Identifier: Apache-2.0
// Collects the JAAS settings and client properties that have no effect, so that a program can name them.
//
// Each reader lists what it uses or knows to be harmless; everything else becomes a warning. Warnings hold
// names and paths, never a password.
#ifndef KRAFT_SECURITY_SETTINGS_REVIEW_H
#define KRAFT_SECURITY_SETTINGS_REVIEW_H

#include "core/security/jaas.h"

struct review_note {
    const char *text;
    const char *only; // of a used entry: the options that are read; NULL: all of its module
    struct review_note *next;
};

// Zero it and set the arena. Every function does nothing if the review is NULL.
struct settings_review {
    struct arena *arena;          // takes the notes
    struct review_note *warnings; // in the order in which they were found, each once
    struct review_note *used;     // the entries of JAAS files that a mechanism has taken
};

void settings_review_warn(struct settings_review *r, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
// Warns of each option that is not in `known`, a list with commas in which "name*" stands for a prefix.
// `place` says where the entry is.
void settings_review_options(struct settings_review *r, const struct jaas_entry *entry, const char *known,
                             const char *place);
// `only` lists the options that a mechanism reads in another module's entry. It is NULL for its own.
void settings_review_mark_used(struct settings_review *r, const char *path, const struct jaas_entry *entry,
                               const char *only);
// Warns of a file's entries that were not used, unless they are for another program.
void settings_review_unused(struct settings_review *r, const char *path, const struct jaas_entry *entries,
                            bool of_node);

#endif
