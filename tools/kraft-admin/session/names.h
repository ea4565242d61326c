// SPDX-License-Identifier: Apache-2.0
// The names of topics and groups: lists them, expands the patterns of a command line, and finds near misses.
#ifndef KRAFT_TOOLS_ADMIN_NAMES_H
#define KRAFT_TOOLS_ADMIN_NAMES_H

#include "tools/kraft-admin/session/admin.h"

#define NAMES_REGEX_OPTION                                                                                   \
    {                                                                                                        \
        "regex", NULL, "the names are regular expressions (RE2), which match whole names"                    \
    }

enum names_kind { NAMES_TOPIC, NAMES_GROUP };

// A sorted array of the existing names, as far as the brokers tell them within seconds. Prints nothing.
json_t *names_known(struct admin *a, enum names_kind kind);
// "; did you mean NAME?" in the arena, or an empty string.
const char *names_suggest(struct admin *a, enum names_kind kind, struct slice typed);

// Gives the names that the --topic or --group options select, each once, in an array that lasts as long as
// the command. A second call gives the same array. A name with *, ? or [ is a shell pattern. No pattern
// matches an internal topic, unless the command has --internal. One that matches nothing is an error if
// `must_match` is set. ADMIN_OK or an exit code.
int names_select(struct admin *a, enum names_kind kind, bool must_match, json_t **out);
bool names_has_pattern(const struct admin *a, enum names_kind kind); // on the command line
// After names_select: whether the command line has exactly one name, and no pattern.
bool names_is_single(const struct admin *a, enum names_kind kind);

static inline const char *names_at(const json_t *names, size_t index) // NULL after the last
{
    return json_string_value(json_array_get(names, index));
}

#endif
