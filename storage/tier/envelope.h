// SPDX-License-Identifier: Apache-2.0
// The checksummed envelope that all formats of this folder share, and the fields inside it.
//
//   offset size field
//        0    4 magic      names the format
//        4    2 version    1
//        6    n fields     big-endian. A later release may append more without a new version
//      6+n    4 CRC-32C    of all bytes before it
#ifndef KRAFT_STORAGE_TIER_ENVELOPE_H
#define KRAFT_STORAGE_TIER_ENVELOPE_H

#include "core/base/err.h"
#include "core/base/strbuf.h"
#include "core/protocol/remote_head.h"

#define ENVELOPE_BYTES 10 // without fields

void envelope_begin(struct strbuf *out, const char magic[4]); // empties `out` first
void envelope_put32(struct strbuf *out, uint32_t value);
void envelope_put64(struct strbuf *out, int64_t value);
void envelope_put_bytes(struct strbuf *out, struct slice bytes); // a length of 4 bytes, then the bytes
void envelope_put_id(struct strbuf *out, struct remote_id id);
void envelope_end(struct strbuf *out);
void envelope_pad(struct strbuf *out,
                  size_t len); // extends a complete envelope with zeros, which readers skip

// A read that fails sets `bad` and gives zero, so a decoder checks once, at its end.
struct envelope {
    struct slice rest; // the fields that are not read yet
    bool bad;
};
// ERR_CORRUPT or ERR_UNSUPPORTED.
int envelope_open(struct envelope *e, struct slice bytes, const char magic[4], struct errmsg *msg);
const uint8_t *envelope_take(struct envelope *e, size_t len); // NULL if there is less
uint32_t envelope_get32(struct envelope *e);
int64_t envelope_get64(struct envelope *e, int64_t min, int64_t max);
uint64_t envelope_get_bits(struct envelope *e);
struct slice envelope_get_bytes(struct envelope *e);
struct remote_id envelope_get_id(struct envelope *e);
// A count of elements that have at least `element_bytes` each, and fit into what is left.
uint32_t envelope_get_count(struct envelope *e, size_t element_bytes);
static inline void envelope_require(struct envelope *e, bool condition)
{
    e->bad = e->bad || !condition;
}
int envelope_close(const struct envelope *e, struct errmsg *msg); // ERR_CORRUPT if `bad`

#endif
