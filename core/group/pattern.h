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
    PATTERN_UNFINISHED,  // of pattern_advance: call it again with the same name
};

struct pattern *pattern_compile(struct slice text, struct errmsg *msg); // NULL: invalid, `msg` says why
// The same for names in UTF-8, which must be valid.
struct pattern *pattern_compile_utf8(struct slice text, struct errmsg *msg);
void pattern_free(struct pattern *p); // NULL is allowed
// Reads the name once, without backtracking. One thread at a time.
enum pattern_result pattern_match(struct pattern *p, struct slice name);
// The same for a few characters at a time, so that the caller can bound the time of a match.
enum pattern_result pattern_advance(struct pattern *p, struct slice name);

#endif
