// SPDX-License-Identifier: Apache-2.0
// The state of a compaction pass, shared by the compaction*.c files.
#ifndef KRAFT_STORAGE_COMPACTION_IMPL_H
#define KRAFT_STORAGE_COMPACTION_IMPL_H

#include "storage/compaction/compaction.h"
#include "storage/log/log_damaged_ranges.h"
#include "storage/compaction/offset_map.h"

// Kept with a log whose last pass failed.
struct compaction_failure {
    struct errmsg reason;
    uint32_t failures; // in a row
    int64_t wait_ms;   // from the failure to the retry
    time_ms retry_at;  // wall clock
};

// A closed segment as it was when the pass began.
struct compaction_source {
    log_offset base, end; // its base offset and that of the next segment
    uint64_t size;        // bytes
    time_ms written;      // as in struct segment
    uint64_t first_pos;   // the pass reads from here on
    bool given_up;        // it holds or precedes damage below the log start
    bool has_aborted;     // it has a .txnindex
    int64_t aborted_crc;  // its checksum, or CHECKSUM_UNKNOWN
};

struct compaction_producer {
    int64_t id;
    int16_t epoch;
    log_offset last_offset; // of its last data batch in this epoch; -1 none
};

// The segment that is being written.
struct compaction_output {
    struct segment *segment;              // NULL between two outputs; its size includes `buffer`
    struct vfs_file *files[LAYOUT_KINDS]; // those that are open
    struct txn_index aborted;             // its transaction index
    struct strbuf buffer;                 // batches that are not written yet
    unsigned first_source;                // it replaces the sources from this one on
    log_offset purged_below;              // after the last batch that lost a tombstone or marker; 0 none
    bool differs;                         // some batch was dropped or rewritten
};

enum compaction_phase { COMPACTION_PREPARE, COMPACTION_MAP, COMPACTION_COPY, COMPACTION_DONE };

struct compaction {
    // Fixed when the pass begins.
    struct compaction_options options;
    struct compaction_plan plan;
    struct log_config *config; // one reference
    struct log_dir *log_dir;
    struct segment_place at;               // of the log's segments
    struct compaction_source *sources;     // all closed segments
    log_offset epoch_limit;                // the log's
    unsigned sources_count;                // of them
    struct compaction_producer *producers; // the live ones, by id
    unsigned producers_count;              // of them
    struct txn_index aborted;              // aborted transactions, by producer and offset

    enum compaction_phase phase;
    unsigned source;              // index of the segment that is being read
    struct segment_reader reader; // of it
    bool reading;                 // `reader` is set up
    struct offset_map map;
    log_offset mapped_to;     // the map covers [plan.first_dirty, mapped_to)
    struct hmap transactions; // set of producers with data since their last marker
    struct codec_cache *codecs;
    int32_t *kept;   // offset deltas of the current batch's surviving records
    size_t kept_cap; // room there
    struct compaction_output output;
    uint64_t io_bytes; // of the current step
    struct compaction_stats stats;
    struct errmsg failure; // why a step failed; empty if none did
};

// ---- compaction.c
// The log, or NULL if it is gone or the pass is canceled. Takes `lock`; the answer holds while `io_lock`
// does.
struct partition_log *compaction__log(struct compaction *c);

// ---- compaction_rules.c
void compaction__sort_lookups(struct compaction *c); // `producers` and `aborted`, once they are complete
// Enters the current batch into the map; lowers `mapped_to` if the map fills up.
int compaction__map_batch(struct compaction *c, const uint8_t *b, struct errmsg *msg);
// Appends what survives of the current batch to the output's buffer.
int compaction__copy_batch(struct compaction *c, const uint8_t *b, struct errmsg *msg);

// ---- compaction_output.c
int compaction__output_open(struct compaction *c, struct errmsg *msg); // at the current source
// Indexes the batch at byte `from` of the buffer, and writes the buffer when it is full.
int compaction__output_added(struct compaction *c, size_t from, struct errmsg *msg);
// Replaces the sources before the current one with the output.
int compaction__output_swap(struct compaction *c, struct plog_pending_deletion *replaced, struct errmsg *msg);
void compaction__output_discard(struct compaction *c); // does nothing if there is no output

// The log that the pass began on, canceled or not; NULL if it is gone. Under `lock`.
static inline struct partition_log *compaction__log_locked(const struct compaction *c)
{
    MUST_HOLD(c->options.lock);
    struct partition_log *log = *c->options.log;
    return log && log->loaded && log->loaded->compaction == c ? log : NULL;
}

#endif
