// SPDX-License-Identifier: Apache-2.0
// Reads only the keys of a batch, many at a time. For stored batches, whose records were validated before.
#ifndef KRAFT_RECORD_KEYS_H
#define KRAFT_RECORD_KEYS_H

#include "core/record/batch.h"

struct record_key {
    struct slice key;     // may be null; valid until the iterator's next step
    int32_t offset_delta; // from the base offset
    bool tombstone;       // the value is null
};

// As record_iter_next, for 1 to `max` records; *count is 0 with an error. It never reads outside a record,
// but does not check what follows the key.
int record_iter_next_keys(struct record_iter *it, struct record_key *out, unsigned max, unsigned *count,
                          struct errmsg *msg);

#endif
