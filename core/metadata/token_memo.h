// SPDX-License-Identifier: Apache-2.0
// What a node computes from a delegation token and its secret key. It is kept with the token, so that it is
// computed once and goes when the token does. Any thread.
#ifndef KRAFT_METADATA_TOKEN_MEMO_H
#define KRAFT_METADATA_TOKEN_MEMO_H

#include "core/metadata/image.h"

enum token_memo { TOKEN_MEMO_HMAC, TOKEN_MEMO_SCRAM_256, TOKEN_MEMO_SCRAM_512, TOKEN_MEMOS };

const void *token_memo_get(const struct image_token *t, enum token_memo which); // NULL: not computed yet
// Keeps a copy, unless another thread was first. Returns what is kept.
const void *token_memo_put(const struct image_token *t, enum token_memo which, const void *value,
                           size_t size);

#endif
