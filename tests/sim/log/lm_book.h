// SPDX-License-Identifier: Apache-2.0
// What a log should hold: a list of batches, and everything else worked out from that list, the slow way.
//
// The list has every batch since the log was last emptied, those below its start too. Besides them the book
// knows batches that may come back: cut off by a truncation that is not on the disk yet, or of an append that
// failed. After each truncation the epoch rises, as in a cluster, so that old batches never follow new ones.
#ifndef KRAFT_TESTS_SIM_LOG_BOOK_H
#define KRAFT_TESTS_SIM_LOG_BOOK_H

#include "storage/log/log.h"
#include "tests/sim/log/lm_run.h"

#define LM_RECORDS_MAX 8 // of a batch
#define LM_PRODUCERS 7   // ids: 7 to 10 are idempotent, 20 to 22 transactional
#define LM_IDEMPOTENT 4  // of them
#define LM_BATCHES_MAX 6000

struct lm_batch {
    log_offset base, last;
    leader_epoch epoch;
    uint8_t *bytes; // malloc
    size_t size;
    int who; // number of the producer; -1 none
    int16_t producer_epoch;
    int32_t first_sequence, last_sequence;
    bool transactional, control, commit;
    int32_t coordinator_epoch;
    int count;                     // records
    time_ms times[LM_RECORDS_MAX]; // of each
    time_ms max_time;
};

// What the log knows of a producer, as it follows from the batches.
struct lm_producer {
    bool known;
    bool loose; // was forgotten for its age once: a restart may bring it back
    int16_t epoch;
    int count; // remembered batches
    struct producer_batch_meta batches[PRODUCER_BATCHES];
    log_offset txn_first; // -1 none open
    int32_t coordinator_epoch;
    time_ms last_time;
    time_ms swept; // the first sweep since it has written, or since the state was made anew; 0 none
};

struct lm_book {
    struct lm_batch **in; // rising
    unsigned in_count;
    struct lm_batch **maybe; // may come back
    unsigned maybe_count;
    log_offset start, end;         // as plog_*
    log_offset start_max;          // a failed call may have moved the start up to here
    log_offset durable;            // all below survives the machine's stop
    log_offset hw;                 // high watermark
    log_offset hw_saved, hw_tried; // of the last checkpoint, and the most that a failed one may have written
    log_offset start_saved;        // log start of the last checkpoint
    bool start_named;              // and that it is in the file: it was not the first segment's base
    log_offset history;            // what producers did below is forgotten
    log_offset decided_from;       // the log remembers transactions that ended at or above here as ended
    leader_epoch epoch;            // of the next append
    leader_epoch assigned;         // newest epoch that was assigned without a batch; -1 none
    log_offset floor;              // first segment at the last start: batches below are only remembered
    bool flushed;                  // once, with all that belongs to it
    bool appended;                 // since the last flush
    bool lost_all;                 // a failed call may have emptied it
    bool old_world;                // it was emptied so, and what was taken away may come back
    bool snapshots_lost;           // a stop that was not clean has cost producer snapshots
    struct lm_producer producers[LM_PRODUCERS];
};

void lm_book_init(struct lm_book *b);
void lm_book_fini(struct lm_book *b); // batches are of the store
void lm_book_add(struct lm_run *r, struct lm_book *b, struct lm_batch *x);
void lm_book_maybe(struct lm_run *r, struct lm_book *b, struct lm_batch *x);
void lm_book_cut(struct lm_run *r, struct lm_book *b, log_offset offset, log_offset gone_from);

int64_t lm_producer_id(int who);
int32_t lm_sequence_add(int32_t sequence, int32_t n);
void lm_producer_apply(struct lm_producer *p, const struct lm_batch *x);
void lm_book_replay(const struct lm_book *b, log_offset from, struct lm_producer out[LM_PRODUCERS]);
enum producer_verdict lm_producer_verdict(const struct lm_producer *p, const struct producer_batch *x,
                                          struct producer_duplicate *dup);

// Number of the first batch that holds or follows the offset.
unsigned lm_book_at(const struct lm_book *b, log_offset offset);
bool lm_batch_same(const struct lm_batch *a, const uint8_t *bytes, size_t size);

#endif
