// SPDX-License-Identifier: Apache-2.0
// The records a coordinator has produced but not yet appended to its log, packed into batches.
//
// Records between two boundaries share a batch, so they are replicated or lost together.
#ifndef KRAFT_SHARD_JOURNAL_H
#define KRAFT_SHARD_JOURNAL_H

#include "core/base/strbuf.h"
#include "core/protocol/codec.h"
#include "core/record/builder.h"
#include "core/record/marker.h"

#define JOURNAL_BATCH_BYTES (256U << 10)    // a larger batch is closed at the next boundary
#define JOURNAL_BATCH_BYTES_MAX (32U << 20) // most that one atomic change may write

struct journal {
    struct builder open;   // the batch being filled
    struct strbuf batches; // closed batches, oldest first
    uint64_t position;     // records ever added
    bool failed;           // a record was too large and was dropped: the state no longer matches the log
};

// One record: the key is prefixed with its record type, the value with its version.
struct journal_record {
    const struct kp_message_type *key_type, *value_type;
    const void *key;
    const void *value; // NULL: a tombstone
    int16_t version;   // of the value
};

void journal_init(struct journal *j);
void journal_fini(struct journal *j);
void journal_add(struct journal *j, time_ms timestamp, const struct journal_record *record);
void journal_boundary(struct journal *j);
// The records up to the next boundary, at least one, belong to this producer's open transaction.
void journal_begin_transactional(struct journal *j, int64_t producer_id, int16_t producer_epoch);
void journal_add_marker(struct journal *j, time_ms timestamp, const struct txn_marker *marker);
// Closes the open batch and returns all batches. They stay in the journal until they are consumed.
struct slice journal_batches(struct journal *j);
void journal_consume(struct journal *j, size_t bytes);

// Reading a stored record: its type, or -1 if it is malformed; then its key and value, by the message types
// that the caller has put in `out`.
int journal_record_type(const struct record *record, struct errmsg *msg);
bool journal_decode(const struct record *record, struct arena *arena, struct journal_record *out,
                    struct errmsg *msg);

static inline bool journal_is_empty(const struct journal *j)
{
    return j->open.count == 0 && j->batches.len == 0;
}

#endif
