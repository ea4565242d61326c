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
// Of an integer whose type has this name in Kafka Connect or Debezium. Sets *scale if it is a time.
enum datum_meaning meaning_of_connect_type(struct slice name, uint8_t *scale);

const struct datum *meaning_unwrap(const struct datum *d); // `d` itself unless it is MEANS_MEMBER
// The text of an integer, a decimal, text that is a number, Money, or an object with a scale and an unscaled
// value as Debezium and Kafka Connect write it. It points into `d` or `room`. Null for anything else.
struct slice meaning_exact_number(const struct datum *d, struct decimal_room *room);
// The text of Connect's decimal: its unscaled value in base64, and its scale. Null if they are invalid.
struct slice meaning_scaled_number(struct slice base64, int64_t scale, struct decimal_room *room);
// Seconds with up to nine decimals as in Protobuf's JSON, such as "1.5s", or units as in "2h30m".
bool meaning_duration_text(struct slice text, time_ns *out);
bool meaning_time(const struct datum *d, struct time_value *out); // false: no schema makes it a valid time

#endif
