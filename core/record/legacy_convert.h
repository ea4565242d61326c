// SPDX-License-Identifier: Apache-2.0
// Converts a v0 or v1 message of a log into a v2 batch with the same offsets, timestamps, keys and values.
//
// A compressed message wraps a sequence of uncompressed ones and carries the offset of the last. The inner
// offsets are absolute in v0 and relative in v1, and compaction may have left gaps between them.
//
// One message always gives one batch, so replicas that convert on their own keep the same batch boundaries.
#ifndef KRAFT_RECORD_LEGACY_CONVERT_H
#define KRAFT_RECORD_LEGACY_CONVERT_H

#include "core/base/strbuf.h"
#include "core/record/builder.h"

#define LEGACY_UNPACKED_BYTES_MAX (256U << 20) // a compressed message is held in memory whole

// Keeps its memory between messages.
struct legacy_converter {
    size_t unpacked_bytes_max; // LEGACY_UNPACKED_BYTES_MAX unless the caller lowers it
    struct builder builder;    // holds the result
    struct codec_cache *cache; // decompressors
    struct strbuf unpacked;    // the inner messages
    struct strbuf frame;       // an LZ4 frame with its header checksum corrected
};

void legacy_converter_init(struct legacy_converter *c);
void legacy_converter_fini(struct legacy_converter *c);

// `message` is exactly one message. The batch has the same codec, no producer and the leader epoch `epoch`,
// and is valid until the next call. Records below `from` are left out; at least one must remain.
// ERR_CORRUPT, ERR_TOO_LARGE.
int legacy_convert(struct legacy_converter *c, struct slice message, log_offset from, leader_epoch epoch,
                   struct slice *batch, struct errmsg *msg);

#endif
