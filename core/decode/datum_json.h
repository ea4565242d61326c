// SPDX-License-Identifier: Apache-2.0
// Trees from JSON text and back. Numbers keep all their digits.
#ifndef KRAFT_DECODE_DATUM_JSON_H
#define KRAFT_DECODE_DATUM_JSON_H

#include "core/base/strbuf.h"
#include "core/decode/datum.h"

// Consumes one value from the start of `in`, which must be UTF-8. NaN, Infinity and -Infinity, which
// Python writes, become doubles; no other number does.
void datum_take_json(struct tree_builder *b, struct slice *in, struct datum *out);
struct datum *datum_from_json(struct tree_builder *b, struct slice text); // the whole text; never NULL
// Appends one line. False: it has stopped, because `out` would get much longer than `bytes_max`.
bool datum_to_json(const struct datum *d, size_t bytes_max, struct strbuf *out);

void json_skip_space(struct slice *in);
bool json_take(struct slice *in, const char *token); // after any space; false: something else is next
const char *json_name_of_infinite(double value);     // "NaN", "Infinity" or "-Infinity"
size_t json_number_length(struct slice text);        // of the number at its start; 0: none
// Appends the text from `at` with JSON's escapes resolved, until `out` has `len` bytes. Returns where it
// stopped. Half of a surrogate pair becomes the replacement character.
size_t json_unescape(struct slice text, size_t at, size_t len, struct strbuf *out);

#endif
