// SPDX-License-Identifier: Apache-2.0
// Finds where the logs of two sites part, by the headers of a few batches. The caller sends the fetches:
//
//   while (log_comparison_next(c))
//       log_comparison_build, send it to c->leader of c->side, and then log_comparison_take or _fail
#ifndef KRAFT_REPLICA_MIRROR_LOG_COMPARISON_H
#define KRAFT_REPLICA_MIRROR_LOG_COMPARISON_H

#include "core/metadata/mirror/mirror_history.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/record/batch.h"

#define LOG_COMPARISON_FETCH_VERSION 13 // the first with topic ids

enum log_side { OLD_SOURCE, NEW_SOURCE, LOG_SIDES };

// What the histories say about the records that both sites have.
struct copied_range {
    log_offset end;     // unless a site has lost records; -1 not known yet
    log_offset limit;   // of that end even then: the higher of the two forks
    leader_epoch epoch; // the old source's last one among them; -1 unknown
    time_ms newest;     // as in struct history_entry; 0 unknown
};
// `copied` is the old source's last epoch that the new source has copied.
struct copied_range copied_range_of(const struct mirror_history *old, const struct mirror_history *new,
                                    leader_epoch copied);

// The passes of a search, in their order. The first two read only the old source.
enum search_pass {
    PASS_EPOCH,  // lowers the cut to the end of the last epoch that was copied
    PASS_NEWER,  // finds a difference if the last batch below the cut is newer than the copied ones
    PASS_BELOW,  // compares below the cut; after a difference, lowers it behind the last equal batch
    PASS_BEYOND, // otherwise raises the cut behind the batches that are equal
    PASS_DONE,
};
enum probe_question {
    PROBE_BATCH,      // which batch is at `probe`
    PROBE_IS_DELETED, // `probe` was out of range: is it below the log's start, or beyond its end?
    PROBE_IS_END,     // `probe` was not served: does the log end there, or is it not committed?
};

// Of one partition. The caller sets the fields up to `end`, and zeroes the rest.
struct log_search {
    struct uuid topic[LOG_SIDES];
    broker_id leader[LOG_SIDES]; // -1 none
    partition_id index;
    struct copied_range copied;
    log_offset start, end; // of the old source's log

    const char *failure; // why the search has not finished, or NULL
    log_offset cut;      // where the logs part

    enum search_pass pass;
    log_offset low, high;     // the offsets that the pass has yet to decide
    log_offset equal_end;     // behind the last batch that it has found equal, or else where it began
    bool differs;             // it or an earlier pass has found a difference
    log_offset middle, probe; // the offsets from `middle` up to `probe` cannot be compared
    enum probe_question question;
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
