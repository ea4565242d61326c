// SPDX-License-Identifier: Apache-2.0
// What a partition remembers of its idempotent and transactional producers (KIP-98, KIP-360, KIP-890).
//
// Per producer id: epoch, the last five batches, an open transaction. Not thread-safe: lives under the
// partition's mutex.
//
// A producer expires by how long it has been silent on this broker's clock. Its records' timestamps do not
// count, because a busy producer can write old ones.
//
// Producer ids cost a client nothing, so they are charged to the memory budget. When half of their share is
// used, those that have been silent for ten minutes are forgotten unless a transaction is open, and those
// whose only transaction has ended give way to new ones. Above three quarters, the leader of a partition with
// over a thousand refuses a new one for which none gives way. When all is used, other leaders do so too.
// Followers and replay never refuse, and a partition can always have a few.
#ifndef KRAFT_STORAGE_PRODUCER_STATE_H
#define KRAFT_STORAGE_PRODUCER_STATE_H

#include "core/base/err.h"
#include "core/base/slice.h"
#include "core/base/types.h"
#include "core/record/marker.h"

#define PRODUCER_BATCHES_NAME "producer-batches" // see producer_batches.c
#define PRODUCER_BATCHES 5 // batches remembered per producer: the most that a client may have in flight

// The header fields of a batch that matter here.
struct producer_batch {
    int64_t producer_id; // -1: none
    int16_t producer_epoch;
    int32_t base_sequence; // -1 in control batches
    int32_t last_sequence; // base + last offset delta, wrapped at INT32_MAX
    log_offset base_offset;
    log_offset last_offset;
    time_ms max_timestamp;
    bool transactional;
    bool control;
};
struct producer_batch producer_batch_of(const uint8_t *batch);

// Sequences wrap from INT32_MAX to 0.
static inline bool sequence_is_later(int32_t sequence, int32_t than)
{
    uint32_t distance = ((uint32_t)sequence - (uint32_t)than) & INT32_MAX;
    return distance > 0 && distance <= INT32_MAX / 2;
}

enum producer_verdict {
    PRODUCER_OK,           // append it
    PRODUCER_DUPLICATE,    // stored already: answer success with the stored offset
    PRODUCER_OUT_OF_ORDER, // OUT_OF_ORDER_SEQUENCE_NUMBER: a gap, or a retry that is older than what is
                           // remembered
    PRODUCER_FENCED,       // INVALID_PRODUCER_EPOCH: a newer epoch was seen
    PRODUCER_UNVERIFIED,   // it would open a transaction that the coordinator has not confirmed
    PRODUCER_IN_TXN,       // INVALID_TXN_STATE: a plain batch inside an open transaction
    PRODUCER_OLD_MARKER,   // TRANSACTION_COORDINATOR_FENCED: a newer coordinator was seen
    PRODUCER_NO_ROOM,      // THROTTLING_QUOTA_EXCEEDED: a new producer, and the memory budget is used up
};
struct producer_duplicate {
    log_offset base_offset; // of the stored batch
    log_offset last_offset; // wait for this one with acks=all
    time_ms timestamp;      // max timestamp of the stored batch
};

struct producer_batch_meta {
    int32_t last_sequence; // -1: none
    int32_t offset_delta;  // last offset - base offset
    log_offset last_offset;
    time_ms timestamp; // max timestamp of the batch
};
#define PRODUCER_ACTIVE INT64_MAX // as silent_since: no sweep has come since it was written or loaded
struct producer_entry {
    int64_t producer_id;
    int16_t producer_epoch;
    uint8_t batches_count;                                // used entries of `batches`
    int32_t coordinator_epoch;                            // of the last marker; -1 none
    log_offset txn_first_offset;                          // of the open transaction; -1 none
    time_ms last_timestamp;                               // of the last batch or marker
    time_ms silent_since;                                 // it has written nothing after this time
    struct producer_batch_meta batches[PRODUCER_BATCHES]; // oldest first
};

struct budget_share;
struct producer_states;
struct producer_states *producer_states_new(void);
void producer_states_set_budget(struct producer_states *p, struct budget_share *share); // while it is empty
void producer_states_free(struct producer_states *p);
void producer_states_clear(struct producer_states *p); // forgets all; map end offset becomes 0

// May a client's batch be appended? `dup` is filled in for PRODUCER_DUPLICATE.
enum producer_verdict producer_states_check(const struct producer_states *p, const struct producer_batch *b,
                                            struct producer_duplicate *dup);
// Whether a new leader may store a batch whose predecessor it lacks (first_batches.h).
bool producer_states_offer_first(struct producer_states *p, const struct producer_batch *b, time_ms now);

// Verification (KIP-890). The leader asks the coordinator before it opens a transaction. A guard, taken
// before asking, proves at the append that no marker has ended the transaction in between.
typedef uint64_t producer_guard;
#define PRODUCER_GUARD_NONE 0            // valid only while the transaction is open in this partition
#define PRODUCER_GUARD_WAIVED UINT64_MAX // verification is turned off
// PRODUCER_OK or PRODUCER_FENCED. Gives PRODUCER_GUARD_NONE if there is no need to ask.
enum producer_verdict producer_states_guard(struct producer_states *p, const struct producer_batch *b,
                                            bool bumps_epoch, time_ms now, producer_guard *guard);
enum producer_verdict producer_states_check_guard(const struct producer_states *p, int64_t producer_id,
                                                  int16_t epoch, producer_guard guard);
// producer_states_check plus the rules of transactions.
enum producer_verdict producer_states_admit(const struct producer_states *p, const struct producer_batch *b,
                                            producer_guard guard, struct producer_duplicate *dup);
// The same for a known producer whose stored sequences say nothing about this batch.
enum producer_verdict producer_states_admit_any_sequence(const struct producer_states *p,
                                                         const struct producer_batch *b,
                                                         producer_guard guard);
enum producer_verdict producer_states_check_marker(const struct producer_states *p,
                                                   const struct txn_marker *marker);
// Bounds the memory of ended transactions in a log whose last stable offset nobody asks for.
void producer_states_prune(struct producer_states *p, log_offset high_watermark);

// A data batch was appended or replayed.
void producer_states_append(struct producer_states *p, const struct producer_batch *b);
// A transaction marker was appended or replayed. Returns true, with the transaction's first offset, when one
// was open.
bool producer_states_marker(struct producer_states *p, const struct producer_batch *b, bool commit,
                            int32_t coordinator_epoch, log_offset *txn_first);
// Coordinator epoch of the last marker of a producer (-1 none): a lower one is
// TRANSACTION_COORDINATOR_FENCED.
const struct producer_entry *producer_states_find(const struct producer_states *p,
                                                  int64_t producer_id); // NULL: unknown

unsigned producer_states_count(const struct producer_states *p);
const struct producer_entry *producer_states_at(const struct producer_states *p,
                                                unsigned i); // in no order, i < count
// Notes that the producer, if it is known, has written nothing after `since`.
void producer_states_note_silence(struct producer_states *p, int64_t producer_id, time_ms since);
// The sweep: forgets silent producers without an open transaction, and returns how many.
unsigned producer_states_expire(struct producer_states *p, time_ms now, int64_t expiration_ms);
// After PRODUCER_NO_ROOM: whether it has forgotten idle producers. Most calls of a series do nothing.
bool producer_states_make_room(struct producer_states *p, time_ms now);
log_offset producer_states_first_open(
    const struct producer_states *p); // smallest first offset of an open transaction; -1 none
const struct producer_entry *producer_states_oldest_open(const struct producer_states *p); // NULL none
// Has a marker at or above `offset` decided a transaction?
bool producer_states_decided_from(const struct producer_states *p, log_offset offset);
// First offset of the oldest transaction that is open, or decided by a marker at or above the high watermark;
// -1 none.
log_offset producer_states_first_unstable(struct producer_states *p, log_offset high_watermark);

// Puts in a producer as a snapshot has it: `last` with last_offset < 0 means no batch of this epoch.
void producer_states_restore(struct producer_states *p, int64_t producer_id, int16_t epoch,
                             const struct producer_batch_meta *last, int32_t coordinator_epoch,
                             log_offset txn_first_offset);
// Adds the batches of `saved` that precede the producer's only known one, if `saved` has that one too.
void producer_states_recall(struct producer_states *p, const struct producer_entry *saved);
// Closes the producer's transaction without a marker.
void producer_states_forget_transaction(struct producer_states *p, int64_t producer_id);
// Moves the contents of `from` into `p` and frees `from`. Verifications under way in `p` become invalid.
void producer_states_replace(struct producer_states *p, struct producer_states *from);
// Last stable offset once the transaction of `producer_id` has ended with a marker at `marker`: the first
// offset of the oldest other open transaction, else the offset after the marker. What the transaction index
// keeps.
log_offset producer_states_stable_after(const struct producer_states *p, int64_t producer_id,
                                        log_offset marker);

// Kafka's .snapshot format (disk_format: version 1, CRC-32C, 46 bytes a producer). `*out` by mem_alloc.
void producer_states_encode(const struct producer_states *p, uint8_t **out, size_t *len);
// Replaces the contents. ERR_CORRUPT: wrong version, length or checksum; contents are then empty.
int producer_states_decode(struct producer_states *p, struct slice bytes, struct errmsg *msg);

// The recent batches and silences of all producers, which a snapshot has no room for. `*out` by mem_alloc.
void producer_batches_encode(const struct producer_states *p, uint8_t **out, size_t *len);
// Adds them to state that was just decoded from a snapshot. False if the bytes are damaged.
bool producer_batches_merge(struct producer_states *p, struct slice bytes);

#endif
