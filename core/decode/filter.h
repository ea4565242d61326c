// SPDX-License-Identifier: Apache-2.0
// Conditions on the fields of decoded records, such as: value.status == "failed" && value.total > 100
//
//   any        = all { "||" all }
//   all        = term { "&&" term }
//   term       = "!" term | "(" any ")" | path [ operator literal ]
//   path       = ( key | value | headers | partition | offset | timestamp ) { "." NAME | "[" step "]" }
//   step       = NUMBER | STRING | "*"
//   operator   = "==" | "!=" | "<" | "<=" | ">" | ">=" | "contains"
//
// Literals are JSON's strings, numbers, true, false and null. A missing field is null. A path alone holds
// unless it is null or false. With [*], one element is enough. Text that is a number compares with numbers.
#ifndef KRAFT_DECODE_FILTER_H
#define KRAFT_DECODE_FILTER_H

#include "core/decode/decoder.h"

#define FILTER_BYTES_MAX 1024

struct field_filter;

// The result is in the arena. NULL: `msg` says what is wrong, and where.
const struct field_filter *field_filter_parse(struct slice text, struct arena *arena, struct errmsg *msg);

// For the decoder's current record. If a part that decides the result stays hex, the record does not match
// and *undecoded is that part. Otherwise it is NULL.
bool field_filter_matches(const struct field_filter *f, struct decoder *d, int32_t partition,
                          const struct decoded **undecoded);

#endif
