// SPDX-License-Identifier: Apache-2.0
// UTF-8, and the other forms in which Unicode reaches Kraft.
#ifndef KRAFT_BASE_UNICODE_H
#define KRAFT_BASE_UNICODE_H

#include "core/base/strbuf.h"

#define UNICODE_REPLACEMENT 0xfffd // stands for a malformed byte, or for half a surrogate pair

void unicode_add(struct strbuf *out, uint32_t code_point);
// The bytes of the character at position `at`, which is before the end. 0 if it is malformed.
size_t unicode_length(struct slice text, size_t at);
// The character at `*at`, which moves behind it. Each malformed byte counts as UNICODE_REPLACEMENT.
uint32_t unicode_next(struct slice text, size_t *at);
// Writes a character as Java holds it, and returns whether that takes 1 or 2 units of UTF-16.
int unicode_to_utf16(uint32_t code_point, uint32_t units[2]);
// Reads \uXXXX, or two of them that form a surrogate pair. Returns their bytes, or 0 if something else is at
// `at`.
size_t unicode_read_escape(struct slice text, size_t at, uint32_t *code_point);

bool unicode_has_utf16_mark(struct slice text);
struct slice unicode_without_utf8_mark(struct slice text);
// Removes a byte order mark, and converts the text if the mark is that of UTF-16. Other text is unchanged.
void unicode_decode_file(struct strbuf *text);

#endif
