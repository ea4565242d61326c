// SPDX-License-Identifier: Apache-2.0
// Finds where the logs of two sites part, by the headers of a few batches. The caller sends the fetches:
//
//   while (log_comparison_next(c))
//       log_comparison_build, send it to c->leader of c->side, and then log_comparison_take or _fail
#ifndef KRAFT_REPLICA_LOG_COMPARISON_H
#define KRAFT_REPLICA_LOG_COMPARISON_H

#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/record/batch.h"

#define LOG_COMPARISON_FETCH_VERSION 13 // the first with topic ids

enum log_side { OLD_SOURCE, NEW_SOURCE, LOG_SIDES };

// Of one partition. The caller sets the fields up to `high`, and zeroes the rest.
struct log_search {
    struct uuid topic[LOG_SIDES];
    broker_id leader[LOG_SIDES]; // -1 none
    partition_id index;
    leader_epoch bounding_epoch; // the old source's last one that was copied, until its end is known; -1 none
    log_offset cut;              // where the histories part; in the end, where the logs do
    log_offset low, high;        // the offsets that are still open; at first the old source's whole log

    const char *failure;  // why the search has not finished, or NULL
    bool differs;         // the batches have lowered the cut,
    log_offset equal_end; // to here: behind the last one that was found equal, or else to the log start

    log_offset bound;         // the cut as the epochs alone give it
    log_offset fork;          // the cut as the histories give it, but at most the old source's end
    bool is_beyond_bound;     // nothing below `bound` differs, and the search goes on up to `fork`
    log_offset middle, probe; // the offsets from `middle` up to `probe` cannot be compared
    bool is_outside;          // `probe` was out of range, and the next fetch finds out at which end
    unsigned steps;
    int32_t bytes; // to ask for; doubles while a batch does not fit
    bool has_header[LOG_SIDES];
    uint8_t header[LOG_SIDES][BATCH_HEADER_BYTES]; // of the first batch at or behind `probe`
};

struct log_comparison {
    struct log_search *searches;
    size_t count;
    struct arena *arena;       // has `asked` and the failures
    enum log_side side;        // that the next fetch goes to
    broker_id leader;          // there
    struct log_search **asked; // by that fetch
    size_t asked_count;
};

struct log_comparison *log_comparison_new(struct log_search *searches, size_t count, struct arena *arena);
bool log_comparison_next(struct log_comparison *c); // false: every search has finished or failed
void log_comparison_build(const struct log_comparison *c, struct kp_fetch_request *out, struct arena *arena);
void log_comparison_take(struct log_comparison *c, const struct kp_fetch_response *r);
void log_comparison_fail(struct log_comparison *c, const char *why); // all that wait for this leader

#endif
