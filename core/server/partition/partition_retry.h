// SPDX-License-Identifier: Apache-2.0
// The exception to Kafka's rule of duplicates, for a log that may hold foreign batches.
//
// A batch is *foreign* if it was written to another cluster, or to an earlier topic: a restored copy, either
// site of a mirror and a topic after an undo can hold such batches. Kafka takes a batch with a stored
// producer id, epoch and sequence for a retry, and acknowledges it without a write. But another cluster gives
// out the same producer ids, so the stored batch may be that of a *namesake*, and the new records would be
// lost. Here a batch therefore counts as a retry only if it also has the stored records, or their
// timestamp where the records cannot be compared.
//
// An undo adds a second case. While the topic was deleted, its producer may have gone on in another topic of
// that name, or have begun at 0 again. Its sequence then fits none that the log has stored, and Kafka's rule
// would refuse it for ever. So a producer's first batch after an undo may have any sequence.
#ifndef KRAFT_SERVER_PARTITION_RETRY_H
#define KRAFT_SERVER_PARTITION_RETRY_H

#include "storage/format/producer_state.h"

struct append_entry;
struct partition;

// With the lock.
bool partition_may_hold_foreign_batches(const struct partition *p);

struct foreign_verdict {
    enum producer_verdict verdict;
    bool is_first_batch; // of its producer since an undo, so the log has no predecessor of it
};
// Corrects the verdict of producer_states_admit on the entry, which has filled in `dup`. May read the log.
struct foreign_verdict partition_recheck_foreign_locked(struct partition *p,
                                                        const struct producer_states *states,
                                                        const struct append_entry *e,
                                                        enum producer_verdict verdict,
                                                        const struct producer_duplicate *dup);
// Whether that function would read the log for this batch, which a data loop must not do.
bool partition_recheck_would_block_locked(struct partition *p, const uint8_t *batch);

#endif
