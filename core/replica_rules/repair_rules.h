// SPDX-License-Identifier: Apache-2.0
// Decides which batches of another replica may replace a damaged range, as pure functions.
#ifndef KRAFT_REPLICA_REPAIR_RULES_H
#define KRAFT_REPLICA_REPAIR_RULES_H

#include "core/base/err.h"
#include "core/base/slice.h"
#include "core/base/types.h"

struct arena;
struct kp_unknown_tags;

#define REPAIR_FETCH_BYTES_MAX (1 << 20) // of one response, unless a single batch is larger
#define REPAIR_PURGED_UNKNOWN INT64_MAX  // a source that does not say may have purged anything

// A range of the damaged replica, as one source is asked for it.
struct repair_range {
    log_offset from, to;       // the damaged offsets; `to` is exclusive
    log_offset next;           // the offset that was fetched
    log_offset high_watermark; // of the damaged replica
    log_offset agreed;         // the source's history agrees up to here, if the source has `epoch`
    leader_epoch epoch;        // of offset `agreed` - 1, which the fetch names; -1 unknown
    leader_epoch next_epoch;   // of offset `to`; -1 unknown
    bool in_sync;              // the damaged replica is in the ISR, and the source there or in the ELR
    bool leads;                // the damaged replica leads and could not hand over
    bool begins_log;           // the log has no record in front of the range
    bool compacted;            // offsets may be absent from the range
    log_offset purged_below;   // compaction may have removed tombstones or markers below this offset
};

// Whether a source has a batch at or above the fetch offset. An empty response alone does not show that.
enum repair_rest { REPAIR_REST_UNTOLD, REPAIR_REST_POSSIBLE, REPAIR_REST_NONE };

// What a replica says about its log in a response to a repair fetch.
struct repair_source_state {
    log_offset purged_below; // as in repair_range; or REPAIR_PURGED_UNKNOWN
    log_offset first_stored; // the log start, or the end of the segments missing there; -1 unknown
    bool damaged;            // it knows of damage in its own log
    enum repair_rest rest;   // REPAIR_REST_UNTOLD from Apache Kafka and Kraft 0.2
};
#define REPAIR_SOURCE_UNKNOWN                                                                                \
    ((struct repair_source_state){.purged_below = REPAIR_PURGED_UNKNOWN, .first_stored = -1})

// One partition of a Fetch response. Nothing in it is trusted.
struct repair_response {
    int16_t error;                    // enum kafka_error
    bool diverged;                    // the source does not have repair_range.epoch up to `next`
    log_offset high_watermark;        // the source's
    log_offset log_start;             // the source's
    struct repair_source_state state; // from KP_TAG_REPAIR_SOURCE
    struct slice records;             // batches; the last one may be incomplete
    leader_epoch diverging_epoch;     // if `diverged`: the source's newest epoch up to the one that was named
    log_offset diverging_end;         // if `diverged`: where that epoch ends in the source's log
};

enum repair_verdict {
    REPAIR_TAKE,   // add the batches to the patch
    REPAIR_LACKS,  // the source has no committed, intact copy at `next`
    REPAIR_DENIED, // it does not let this broker read
    REPAIR_UNSAFE, // the histories of two compacted logs cannot be compared; the whole log may be copied
};

struct repair_decision {
    enum repair_verdict verdict; // the fields below are set for REPAIR_TAKE
    struct slice records;        // whole, verified batches inside the response's bytes
    log_offset next;             // the offset after them
    bool could_revive;           // they may only be used if they are the very bytes that were damaged
};

// The next step of the search for range->agreed, whose epoch begins at `epoch_start` in the damaged log. A
// lower offset calls for another fetch. INT64_MAX: no epoch is left, and the search begins anew next time.
log_offset repair_search(const struct repair_range *range, const struct repair_response *r,
                         log_offset epoch_start);
// The offset below which a response's batches may be copied or used for mending. Some may be damaged.
log_offset repair_usable_end(const struct repair_range *range, const struct repair_response *r);
// `why` (may be NULL) is set unless the verdict is REPAIR_TAKE.
struct repair_decision repair_judge(const struct repair_range *range, const struct repair_response *r,
                                    struct errmsg *why);
// Whether batches that `could_revive` may be used all the same, if one source gives the whole range and
// purges nothing meanwhile. The log then inherits that source's purged_below.
bool repair_may_take_whole_range(const struct repair_range *range);

// Before a follower gives its log up, it reads the leader's up to its own end.
struct repair_survey {
    log_offset leader_start; // -1 before the first response
    log_offset read_below;   // by earlier attempts; -1 if there was none
    log_offset next, to;     // what is left to read; the survey has passed once that is nothing
    log_offset committed;    // the follower's high watermark, which the leader's must reach
    bool is_stuck;           // the follower cannot go on with its log, so it accepts a leader that has less
};

// Takes the response to a fetch at `next`; NULL if none came. False: the survey has failed, and `why` is set.
bool repair_survey_take(struct repair_survey *s, const struct repair_response *r, struct errmsg *why);

// The size of the next fetch: an estimate of the rest of the range, from the `bytes` that came for the
// offsets before range->next. Without any, it asks for one batch.
int32_t repair_fetch_bytes(const struct repair_range *range, uint64_t bytes);
// The pause after `failures` (1 or more) attempts in a row that left damage behind.
uint32_t repair_backoff_ms(unsigned failures);

// The state in the tags of a partition of a Fetch response. Without the tag, it is REPAIR_SOURCE_UNKNOWN.
void repair_source_state_write(const struct repair_source_state *s, struct kp_unknown_tags *tags,
                               struct arena *arena);
struct repair_source_state repair_source_state_read(const struct kp_unknown_tags *tags);

#endif
