// SPDX-License-Identifier: Apache-2.0
// What the leader of a mirrored partition does with each answer of the source, as pure functions.
//
// It never truncates. Whenever either leader changes, it fetches its last batch again and compares it. If the
// source differs, or no longer has what the copy needs, the partition stops. Records that the source has
// deleted are needed only by a mirror that keeps them; any other one skips them.
#ifndef KRAFT_REPLICA_MIRROR_MIRROR_RULES_H
#define KRAFT_REPLICA_MIRROR_MIRROR_RULES_H

#include "core/record/batch.h"

#define MIRROR_SHORTER_MS 3000 // a deposed leader of the source may answer for a moment

// Times are this node's wall clock, and 0 if unknown.
struct mirror_position {
    log_offset log_end; // of the copy
    log_offset cut;     // where it was last cut; -1 never
    bool empty;         // it has no record
    bool unwritten;     // it is known never to have had one; only the leader that began it can know
    bool fresh;         // it never had one, or gives up those that it has, so it may begin anywhere
    bool skips;         // it gives them up, because the source starts beyond them
    bool keeps;         // what the source deletes
    log_offset from;    // where a fresh copy asks
    bool checked;       // this leader of the source continues the copy
    bool has_last;
    uint8_t last[BATCH_HEADER_BYTES]; // of the copy's last batch
    leader_epoch last_epoch;          // that the source gave that batch; -1 unknown
    leader_epoch lacked_epoch;        // the same, while the source's leader has no such epoch; else 0
    leader_epoch copied; // the highest that it is known to have given any batch of the copy; -1 none
    log_offset doubted;  // base offset of a batch behind a gap that was not taken; 0 none

    leader_epoch source_epoch; // of the leader that is asked
    log_offset source_end;     // its high watermark; -1 unknown
    log_offset source_start;   // its log start; valid with `source_end`
    time_ms shorter_since;     // it has ended below the copy since then
    time_ms whole_at;          // the copy has all that the source had then
    log_offset mark;           // a high watermark that the copy has yet to reach
    time_ms marked_at;         // when the source had it

    int64_t delete_retention_ms; // of the topic
    time_ms began;               // the copy was empty then, and may not have caught up since
    bool purge_known;            // all was copied in `source_epoch`, while the source's count was this:
    uint32_t purge_count;
};

// One partition of a Fetch response. Nothing in it is trusted.
struct mirror_response {
    int16_t error;
    bool diverging;           // from last_epoch
    log_offset diverging_end; // of the newest epoch that the source has up to that one
    log_offset high_watermark, log_start;
    struct slice records;
    log_offset purged_below; // storage/log/log_purge.h; -1 unless the source is Kraft and tells
    uint32_t purge_count;
    int64_t delete_retention_ms; // the source's, if it tells
    time_ms source_now;          // by the clock that its purges go by; 0 if it does not tell
    int64_t age_ms;              // since the request; the source may have read its log that long ago
};

enum mirror_step {
    MIRROR_STEP_APPEND,    // append `records`, which may be empty, and then call mirror_appended
    MIRROR_STEP_FETCH,     // fetch at the new position
    MIRROR_STEP_ASK_START, // send ListOffsets for the source's log start
    MIRROR_STEP_ASK_END,   // the same for its high watermark
    MIRROR_STEP_RETRY,     // find the source's leader again after a pause; `why` is set
    MIRROR_STEP_STOP,      // `why` is set
};

struct mirror_move {
    int64_t age_ms; // of the response
    enum mirror_step step;
    struct slice records; // whole, verified batches inside the response
    log_offset restart;   // first empty the log and let it begin here; -1 no
};

// The log is as `at` says so far, and `last` (may be NULL) is the header of its last batch.
void mirror_position_set_last(struct mirror_position *at, const uint8_t *last, time_ms now);
// The source's leader has been found, possibly the same one again.
void mirror_on_leader(struct mirror_position *at, leader_epoch epoch);
log_offset mirror_fetch_offset(const struct mirror_position *at);
struct mirror_move mirror_on_fetch(struct mirror_position *at, const struct mirror_response *r, time_ms now,
                                   struct errmsg *why);
// Call it before the local leader epoch is stamped on the records.
void mirror_appended(struct mirror_position *at, const struct mirror_move *move, time_ms now);
// The ListOffsets response to `asked`.
enum mirror_step mirror_on_offset(struct mirror_position *at, enum mirror_step asked, int16_t error,
                                  log_offset offset, time_ms now, struct errmsg *why);

bool mirror_is_same_batch(const uint8_t *a, const uint8_t *b); // by their headers
// Whether a partition has stopped for a reason after which equal offsets need not hold equal records.
bool mirror_has_diverged(const char *reason);

static inline bool mirror_is_caught_up(const struct mirror_position *at)
{
    return at->checked && at->log_end >= at->source_end;
}

#endif
