// SPDX-License-Identifier: Apache-2.0
// Tells whether a deflate stream (RFC 1951) is of the plain kind that ISA-L and zlib read alike.
#ifndef KRAFT_RECORD_DEFLATE_BLOCK_H
#define KRAFT_RECORD_DEFLATE_BLOCK_H

#include "core/base/slice.h"

// Whether the first block is also the last, and has fixed or complete Huffman codes. Reads only its header.
bool deflate_is_one_plain_block(struct slice stream);

#endif
