// SPDX-License-Identifier: Apache-2.0
// Conditions on the fields of decoded records, such as: value.status == "failed" && value.total > 100
//
//   any        = all { "||" all }
//   all        = term { "&&" term }
//   term       = "!" term | "(" any ")" | condition
//   condition  = path [ operator literal ]
//   path       = ( key | value | headers | partition | offset | timestamp ) { "." NAME | "[" step "]" }
//   step       = NUMBER | STRING | "*"
//   operator   = "==" | "!=" | "<" | "<=" | ">" | ">=" | "contains"
//
// Literals are JSON's strings, numbers, true, false and null. A missing field is null. A path alone holds
// unless it is null or false. With [*], one element is enough. literal.h compares the values.
//
// A condition that fits no record is refused. One that does not fit a certain record takes the two sides
// for unequal, and counts that. So a filter changes as it is used, and belongs to one thread at a time.
#ifndef KRAFT_DECODE_FILTER_H
#define KRAFT_DECODE_FILTER_H

#include "core/decode/decoder.h"

#define FILTER_BYTES_MAX 1024

struct field_filter;

// The result is in the arena. Ages count back from `now_ms`. NULL: `msg` says what is wrong, and where.
struct field_filter *field_filter_parse(struct slice text, int64_t now_ms, struct arena *arena,
                                        struct errmsg *msg);

struct filter_result {
    bool matches;
    // A part that stays hex and would decide the result. The record then does not match. May be NULL.
    const struct decoded *undecoded;
    bool uncompared; // a condition did not fit the record
};
struct filter_result field_filter_test(struct field_filter *f, struct decoder *d, // its current record
                                       int32_t partition);

// What one condition has met so far. The sentences are UTF-8, begin in lower case and have no full stop.
struct condition_report {
    struct slice text;      // of the condition
    int64_t uncompared;     // records that it did not fit
    struct errmsg obstacle; // in the first: "at offset 7 of partition 0, value.total is text"
    bool found;             // a record had its field
    struct errmsg missing;  // says that none had, though some could have; otherwise empty
};
bool field_filter_report(const struct field_filter *f, size_t index, // false: there are no more conditions
                         struct condition_report *out);

// No record has matched, and a condition has been tried without ever having a value that it could compare.
// The records that were left out may then be the wanted ones.
bool field_filter_is_blind(const struct field_filter *f);

#endif
