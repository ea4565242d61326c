// SPDX-License-Identifier: Apache-2.0
// Builds one batch of dead letters, and reads the original records if the group wants them copied.
#ifndef KRAFT_SERVER_SHARE_LETTER_BATCH_H
#define KRAFT_SERVER_SHARE_LETTER_BATCH_H

#include "core/record/builder.h"
#include "core/server/share/dead_letters.h"

struct partition;

struct letter_batch {
    // In.
    struct slice group, topic; // of the records
    partition_id partition;
    const struct dead_letter_range *ranges;
    int32_t ranges_count;
    struct partition *source; // to copy keys and values from; NULL: the letters have headers only
    size_t bytes_max;         // of a batch in the dead-letter topic
    time_ms now;

    // Out.
    struct builder letters; // for the first offsets of the ranges; the caller initializes it
    log_offset last;        // the offset that the last letter is about
    int32_t uncopied;       // letters whose record is gone, too large or malformed
    int16_t error;          // enum kafka_error: why the source could not be read on
};

// Without any letter and without an error, the first record is not readable yet: try again soon. Blocks, so
// call it on a pool.
void letter_batch_build(struct letter_batch *b);

#endif
