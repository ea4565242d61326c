// SPDX-License-Identifier: Apache-2.0
// Text as editors and shells save it, converted to plain UTF-8.
#ifndef KRAFT_BASE_UNICODE_H
#define KRAFT_BASE_UNICODE_H

#include "core/base/strbuf.h"

void unicode_add(struct strbuf *out, uint32_t code_point);
// Removes a byte order mark, and converts the text if the mark is that of UTF-16. Other text is unchanged.
void unicode_decode_file(struct strbuf *text);

#endif
