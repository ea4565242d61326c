// SPDX-License-Identifier: Apache-2.0
// A parsed filter, shared by its parser, its evaluation and its report.
#ifndef KRAFT_DECODE_FILTER_PRIV_H
#define KRAFT_DECODE_FILTER_PRIV_H

#include "core/decode/filter.h"
#include "core/decode/literal.h"

#define FILTER_NEAR_NAME_BYTES 64

// Where one operator begins with another, the longer comes first.
enum operation { EQUAL, UNEQUAL, AT_MOST, LESS, AT_LEAST, GREATER, CONTAINS, IS_SET, NOT, ALL, ANY };
enum root { ROOT_KEY, ROOT_VALUE, ROOT_HEADERS, ROOT_PARTITION, ROOT_OFFSET, ROOT_TIMESTAMP, ROOTS };

// How far a condition got with a record. Of several elements or headers, the last in this list counts.
enum reach {
    REACH_NOTHING,   // a null or an empty array lies on the way, as in a tombstone
    REACH_UNDECODED, // the part stays hex
    REACH_MISSING,   // there is no field of that name
    REACH_NULL,      // the field is null or not set
    REACH_UNLIKE,    // the field, or one on the way, has a type that does not fit
    REACH_COMPARED,
    REACHES
};

struct obstacle {
    struct slice field; // the path, or its start
    const char *text;   // "is an object"
};

struct condition {
    struct slice text, path_text;
    enum operation operation; // up to IS_SET
    enum root root;
    struct datum path; // an array of names, indexes, and null for [*]; each is named by the path before it
    struct literal literal;
    struct condition *next; // in the filter

    int64_t records[REACHES];
    struct obstacle obstacle;               // in the first record with REACH_UNLIKE
    int32_t partition;                      // of that record
    int64_t offset;                         // the same
    bool lacked_name;                       // `contains` has met an object without that name
    char near_name[FILTER_NEAR_NAME_BYTES]; // a field that a missing one may be a misspelling of
};

struct term {
    enum operation operation;
    struct condition *condition;     // up to IS_SET
    const struct term *left, *right; // of NOT, ALL and ANY
};

struct field_filter {
    const struct term *top;
    struct condition *conditions;
    bool has_matched;
};

static inline bool condition_orders(const struct condition *c)
{
    return c->operation >= AT_MOST && c->operation <= GREATER;
}

// It asks whether the field is there, so a record without it gives an answer.
static inline bool condition_tests_presence(const struct condition *c)
{
    return c->operation == IS_SET || (c->operation != CONTAINS && c->literal.value.kind == DATUM_NULL);
}

#endif
