// SPDX-License-Identifier: Apache-2.0
// Writes the Avro values that contain no others, with their logical types.
#ifndef KRAFT_DECODE_AVRO_SCALARS_H
#define KRAFT_DECODE_AVRO_SCALARS_H

#include "core/decode/avro.h"

void avro_put_long(struct writer *w, int64_t value);
void avro_put_sized(struct writer *w, struct slice bytes);

// `d` has a kind that the type takes. In a schema's default, bytes are not base64 but one character each.
void avro_put_scalar(struct writer *w, const struct avro_type *t, const struct datum *d, bool is_default);
struct slice avro_bytes_of(struct writer *w, const struct avro_type *t, const struct datum *d,
                           bool is_default); // of bytes or a fixed

// How far `d` is from what avro_read shows for this type, for choosing among the branches of a union.
unsigned avro_distance(struct writer *w, const struct avro_type *t, const struct datum *d);

#endif
