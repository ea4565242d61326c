// SPDX-License-Identifier: Apache-2.0
// JAAS login entries, as sasl.jaas.config and JAAS files hold them: MODULE FLAG key="value" ...;
//
// Error messages give positions and never quote the text, which contains passwords.
#ifndef KRAFT_SECURITY_JAAS_H
#define KRAFT_SECURITY_JAAS_H

#include "core/base/arena.h"
#include "core/base/err.h"

struct jaas_option {
    const char *key, *value;
    struct jaas_option *next;
    bool replaces; // an earlier, different value in the same entry
};

struct jaas_entry {
    const char *section;         // of a file; NULL for sasl.jaas.config
    const char *module;          // class name
    const char *flag;            // in lower case
    struct jaas_option *options; // of a repeated key, only the last value is kept
    struct jaas_entry *next;     // in a file
};

// Parses exactly one entry into the arena. ERR_INVALID.
int jaas_parse(struct slice text, struct arena *arena, struct jaas_entry **out, struct errmsg *msg);
// Parses sections of the form NAME { ENTRY... }; into one list, which may be empty. ERR_INVALID.
int jaas_parse_file(struct slice text, struct arena *arena, struct jaas_entry **out, struct errmsg *msg);
// Replaces ${name} in the entry's values, as Java does for a file. ERR_INVALID: a property is not set.
int jaas_expand(struct jaas_entry *entry, struct slice (*property)(struct slice name), struct arena *arena,
                struct errmsg *msg);
const char *jaas_option(const struct jaas_entry *entry, const char *key); // NULL if absent

#endif
