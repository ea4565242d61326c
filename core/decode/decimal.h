// SPDX-License-Identifier: Apache-2.0
// Exact decimal numbers, which are kept as the text of a JSON number.
#ifndef KRAFT_DECODE_DECIMAL_H
#define KRAFT_DECODE_DECIMAL_H

#include "core/base/err.h"
#include "core/base/slice.h"

#define DECIMAL_BYTES_MAX 64 // of an unscaled value: 154 digits
#define DECIMAL_SCALE_MAX 200

struct decimal_room {
    char text[DECIMAL_SCALE_MAX + 3 * DECIMAL_BYTES_MAX];
};

// `unscaled` is a big-endian integer in two's complement, and `scale` the number of digits after the point.
// Both are within the limits above, the scale in either direction. The result points into `room`.
struct slice decimal_text(struct slice unscaled, int scale, struct decimal_room *room);
int decimal_compare(struct slice a, struct slice b); // of two JSON numbers; below, at or above 0

struct unscaled {
    uint8_t bytes[DECIMAL_BYTES_MAX]; // big-endian, in two's complement
    size_t len;                       // of the last of them, which are enough
    int digits;                       // in base ten
};
// The reverse of decimal_text. ERR_INVALID: the number has more decimals than `scale`. ERR_TOO_LARGE.
int decimal_unscale(struct slice text, int scale, struct unscaled *out);

#endif
