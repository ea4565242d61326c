// SPDX-License-Identifier: Apache-2.0
// Bytes as hexadecimal digits.
#ifndef KRAFT_BASE_HEX_H
#define KRAFT_BASE_HEX_H

#include "core/base/slice.h"

#define HEX_BYTES(n) (2 * (n) + 1) // room for the text of n bytes, with its NUL

// Writes digits in lower case and a NUL to `out`, which has HEX_BYTES(bytes.len). Returns the position of the
// NUL.
char *hex_encode(struct slice bytes, char *out);
// Writes digits.len / 2 bytes. False unless the text is pairs of digits, in either case.
bool hex_decode(struct slice digits, uint8_t *out);

#endif
