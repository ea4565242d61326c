// SPDX-License-Identifier: Apache-2.0
// Protobuf's well-known types in JSON that is to be written: their short forms and their ranges.
//
// A short form is the value that a filter sees, such as "1.5s" for a Duration. For the types of
// google.protobuf, that is Protobuf's own JSON. It is spelled out as an object of the type's fields.
#ifndef KRAFT_DECODE_PROTOBUF_WELL_KNOWN_H
#define KRAFT_DECODE_PROTOBUF_WELL_KNOWN_H

#include "core/decode/protobuf.h"

bool well_known_holds_json(const struct proto_type *t); // Struct, ListValue and Value
bool well_known_takes_null(const struct proto_type *t); // Value and NullValue; elsewhere null means not set

// Returns `d` itself unless it is a short form of `t`. One that holds JSON is spelled out to its leaves.
const struct datum *well_known_spell_out(struct writer *w, const struct proto_type *t, const struct datum *d);
// Refuses what lies outside the type's range. `members` has the JSON for each field of `t`, or NULL.
void well_known_check(struct writer *w, const struct proto_type *t, const struct datum *const *members);

#endif
