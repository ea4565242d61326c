// SPDX-License-Identifier: Apache-2.0
// Turns fetched batches into one bounded page of records as JSON. Any thread; it may take a while.
#ifndef KRAFT_CONSOLE_RECORD_PAGE_H
#define KRAFT_CONSOLE_RECORD_PAGE_H

#include <jansson.h>

#include "core/base/budget.h"
#include "core/base/strbuf.h"
#include "core/base/types.h"
#include "core/decode/filter.h"
#include "core/protocol/gen/fetch_response.h"

#define RECORD_SEARCH_BYTES_MAX 256

// What one request holds of a share of the memory budget.
struct memory_claim {
    struct budget_share *share;
    int64_t bytes;
};

// Leaves half of the share alone, because clients are slowed down above that.
static inline bool memory_claim_add(struct memory_claim *c, int64_t bytes)
{
    if (!budget_has_room(c->share, bytes + c->share->limit / 2))
        return false;
    budget_add(c->share, bytes);
    c->bytes += bytes;
    return true;
}

enum record_part { PART_NONE, PART_KEY, PART_VALUE };

struct record_query {
    log_offset offset, end;      // the range to read; `end` is not in it
    int64_t limit;               // records
    int64_t preview;             // bytes to show of a key, of a value, and of all headers together
    struct slice search;         // empty: every record. ASCII letters match in either case
    struct field_filter *filter; // NULL: every record. It counts what it meets
    struct slice topic;
    partition_id partition;
    struct registry *registry; // may be NULL
    enum data_format formats[DECODER_PARTS];
    bool all;             // also transaction markers, aborted records and undecided ones
    enum record_part raw; // copy this part of the record instead of making JSON
};

struct record_page {
    json_t *records;                // the caller's reference
    struct strbuf raw;              // the caller's
    bool raw_found;                 // the record exists, and the part is not null
    bool out_of_memory;             // the page ends early for that reason
    log_offset next;                // everything below it has been looked at
    int64_t scanned, scanned_bytes; // records, and their unpacked size
    int64_t aborted, markers;       // left out
    int64_t undecoded;              // left out because the filter needs a part that stays hex
    json_t *undecoded_note;         // of the first; the caller's reference
    int64_t uncompared;             // records that a condition of the filter did not fit
    bool schemas_pending;           // the same request will soon give a better answer
    time_ms first_time, last_time;  // of what was looked at; -1: nothing
};

// `from` answers a read_committed fetch, or a read_uncommitted one if `undecided`. Its list is reordered.
void record_page_make(struct record_page *page, const struct record_query *query,
                      struct kp_fetch_response_partition_data *from, bool undecided,
                      struct memory_claim *memory);

#endif
