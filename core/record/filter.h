// SPDX-License-Identifier: Apache-2.0
// Rewrites a batch with a subset of its records, as compaction needs it.
#ifndef KRAFT_RECORD_FILTER_H
#define KRAFT_RECORD_FILTER_H

#include "core/base/strbuf.h"
#include "core/record/batch.h"

struct batch_filter {
    const int32_t *deltas;  // offset deltas of the records to keep, ascending
    int32_t count;          // of `deltas`; 0 leaves only the header
    time_ms delete_horizon; // to stamp on the batch (KIP-534); -1 keeps what it has
};

// Appends the filtered batch to `out`. Offsets, leader epoch, producer fields, record timestamps and codec
// stay; a batch without records has no codec and no delete horizon, and only its header is read. Records are
// streamed, so their size does not matter. `cache` may be NULL.
// ERR_CORRUPT, ERR_UNSUPPORTED (codec), ERR_TOO_LARGE: `out` then ends in a partial batch.
int batch_filter(const uint8_t *batch, const struct batch_filter *filter, struct codec_cache *cache,
                 struct strbuf *out);

#endif
