// SPDX-License-Identifier: Apache-2.0
// What a node of a tree stands for: the value in a wrapper, an exact number or a time.
//
// Scripts read the JSON of a tree, so a well-known type keeps its members there. Its node carries a
// `meaning`, and only filters ask for the value.
#ifndef KRAFT_DECODE_MEANING_H
#define KRAFT_DECODE_MEANING_H

#include "core/base/time_text.h"
#include "core/decode/datum.h"
#include "core/decode/decimal.h"

struct time_value {
    enum datum_meaning kind; // MEANS_INSTANT, which a date is too, MEANS_TIME_OF_DAY or MEANS_DURATION
    time_ns value;
    time_ns unit; // in which the record counts it
};

enum datum_meaning meaning_of_message(struct slice full_name); // of a Protobuf type

const struct datum *meaning_unwrap(const struct datum *d); // `d` itself unless it is MEANS_MEMBER
// The text of an integer, a decimal, text that is a number, Money, or an object with a scale and an unscaled
// value as Debezium and Kafka Connect write it. It points into `d` or `room`. Null for anything else.
struct slice meaning_exact_number(const struct datum *d, struct decimal_room *room);
bool meaning_time(const struct datum *d, struct time_value *out); // false: no schema makes it a valid time

#endif
