// SPDX-License-Identifier: Apache-2.0
// What the writers of Avro and Protobuf share: the output, the path of the current value, and JSON's scalars.
//
// The builder bounds the output, the depth and the work, and holds the first refusal. As with the readers,
// later calls are harmless, and their results are zero or empty.
#ifndef KRAFT_DECODE_WRITER_H
#define KRAFT_DECODE_WRITER_H

#include "core/base/strbuf.h"
#include "core/decode/datum.h"

__extension__ typedef __int128 wide_integer; // holds signed and unsigned 64-bit numbers

// One step of a path, on the stack of the function that takes it.
struct path_step {
    const struct path_step *outer; // NULL for "key" or "value"
    struct slice name;             // null for an element of an array
    size_t index;
};

struct writer {
    struct tree_builder *b;
    struct strbuf out;
    const struct path_step *at;
    unsigned problem_depth; // steps in the path of the refusal
    bool is_spelled_out;    // within Protobuf's Struct, ListValue or Value: the JSON has their fields by now
};

static inline void writer_enter(struct writer *w, struct path_step *step, struct slice name, size_t index)
{
    *step = (struct path_step){w->at, name, index};
    w->at = step;
}
static inline void writer_leave(struct writer *w)
{
    w->at = w->at->outer;
}

// The problem becomes "PATH: REASON", in UTF-8. It fits an errmsg with room for a prefix.
void writer_refuse(struct writer *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void writer_refuse_member(struct writer *w, struct slice name, const char *reason); // of the current object
void writer_refuse_kind(struct writer *w, const struct datum *d, const char *expected);
const char *writer_quote(struct writer *w, struct slice text); // its start, as a JSON string
// Appends a name to a list in a message, unless that is long already.
const char *writer_list(struct writer *w, const char *list, struct slice name);

void writer_put(struct writer *w, const void *bytes, size_t len);
void writer_put_varint(struct writer *w, uint64_t value);

bool json_is_number_datum(const struct datum *d);
bool json_is_infinite(const struct datum *d);           // NaN, Infinity or -Infinity, in quotes or not
bool uuid_from_hex(struct slice text, uint8_t out[16]); // as datum_set_uuid shows it; false leaves zeros

// These take a number, also in quotes, and refuse what would not be stored exactly or at all.
wide_integer writer_integer(struct writer *w, const struct datum *d, unsigned bits, bool is_signed);
uint64_t writer_real(struct writer *w, const struct datum *d, bool single); // rounds; returns the bits
struct slice writer_base64(struct writer *w, const struct datum *d, bool may_be_url_safe);

#endif
