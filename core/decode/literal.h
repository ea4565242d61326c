// SPDX-License-Identifier: Apache-2.0
// The literal of a filter's condition, and how the value of a field compares with it.
#ifndef KRAFT_DECODE_LITERAL_H
#define KRAFT_DECODE_LITERAL_H

#include "core/decode/meaning.h"

// A literal is read once, as everything that it can stand for.
struct literal {
    struct datum value;
    // Of a number:
    struct slice digits;  // null for other literals
    long double number;   // holds every 64-bit integer exactly
    double rounded;       // the same, for a double
    float rounded_single; // and for a float
    // Of text:
    bool is_instant, is_time_of_day, is_duration; // "2h" is both an age and a duration
    time_ns instant, time_of_day, duration;
};

enum order { ORDER_NONE, ORDER_BELOW, ORDER_EQUAL, ORDER_ABOVE }; // of the field, against the literal

struct comparison {
    enum order order;
    // Why the two do not compare, as the end of a sentence about the field: "is text". NULL: they do.
    // Text and numbers may still have their plain order then.
    const char *obstacle;
};

void literal_prepare(struct literal *l, int64_t now_ms, struct arena *arena); // once `value` is set
// `ordering` tells <, <=, > and >= from a test for equality. A null field has no order, and no obstacle.
struct comparison literal_compare(const struct literal *l, const struct datum *field, bool ordering);
const char *literal_obstacle(const struct datum *field); // names its type

#endif
