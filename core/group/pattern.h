// SPDX-License-Identifier: Apache-2.0
// Subscription patterns: regular expressions in RE2 syntax, matched against whole topic names.
#ifndef KRAFT_GROUP_PATTERN_H
#define KRAFT_GROUP_PATTERN_H

#include "core/base/err.h"
#include "core/base/slice.h"

struct pattern;

enum pattern_result {
    PATTERN_NO_MATCH,
    PATTERN_MATCH,
    PATTERN_TOO_COMPLEX, // needs more simultaneous states than the matcher allows
};

struct pattern *pattern_compile(struct slice text, struct errmsg *msg); // NULL: invalid, `msg` says why
void pattern_free(struct pattern *p);                                   // NULL is allowed
// Reads the name once, without backtracking. One thread at a time.
enum pattern_result pattern_match(struct pattern *p, struct slice name);

#endif
