// SPDX-License-Identifier: Apache-2.0
// The consumer behind kraft-admin consume: finds where to start and stop, and reads the topics' partitions.
//
// Functions that return an int give ADMIN_OK, or an exit code after printing the error.
#ifndef KRAFT_TOOLS_ADMIN_CONSUMER_H
#define KRAFT_TOOLS_ADMIN_CONSUMER_H

#include <signal.h>

#include "core/record/batch.h"
#include "tools/kraft-admin/session/admin.h"

#define CONSUMER_FETCH_WAIT_MS 500 // longest that a leader keeps a fetch without records
#define CONSUMER_LAST_MAX 1000000  // records to count back; the offset and time of each are kept in memory

struct source_topic {
    const char *name;
    struct uuid id;     // at the first look-up; zero before that, or if the server has no ids
    int32_t partitions; // that the consumer knows of; 0 before the first look-up
};

struct source_partition {
    struct source_topic *topic; // one of the consumer's
    int32_t index;              // in the topic
    int32_t leader;             // broker to ask; -1: none
    int64_t next;               // offset of the next record to deliver
    int64_t stop;               // first offset not to deliver; INT64_MAX: none
    int64_t committed;          // by this member in this generation; -1: nothing yet
    int64_t stable, end;        // last stable offset and high watermark, as last heard; 0 before that
    leader_epoch epoch;         // by which the log had reached `next`; -1: not known
    bool at_end;                // the last answer ended at the log's end
    bool revised;               // the last answer only corrected `next` or `epoch`
    bool out_of_range;          // the leader said so of `next`
    int16_t error;              // of its last answer
    int64_t *aborted;           // producer ids whose open transaction is aborted; owned
    int aborted_count;          // of them
};

struct consumer {
    struct admin *a;             // the command
    struct source_topic *topics; // at least one
    size_t topics_count;
    bool grows;                       // it also reads partitions that are added
    struct source_partition *sources; // the partitions that are read
    int32_t sources_count;            // of them
    int64_t left;                     // records still to deliver
    int64_t not_before;               // records with an earlier timestamp are skipped; 0: none
    int64_t idle_ms;                  // ends after so long without a record; -1: never
    int64_t last_ms;                  // when the last record came
    bool exit_eof, committed;         // options
    bool asks_purges;                 // which Kraft then tells
    int64_t purged_below;      // compaction may have removed tombstones below this offset; 0 none or untold
    bool append_time;          // of the batch that is being delivered
    struct codec_cache *cache; // for unpacking
    // 0 delivers the record, ERR_NOTFOUND skips it, and another error ends the run with a->err. May be NULL.
    int (*select)(struct consumer *c, const struct source_partition *s, const struct record *r);
    void (*deliver)(struct consumer *c, const struct source_partition *s, const struct record *r);
    void (*note_batch)(struct consumer *c, const uint8_t *batch); // markers and aborted ones too; may be NULL
    int (*after_round)(struct consumer *c);   // between two rounds of fetches; may be NULL
    bool paused;                              // set by after_round to end consumer_run
    const volatile sig_atomic_t *interrupted; // ends it too; may be NULL
    void *data;                               // for the callbacks
};

// The records to read. Of `offset`, `since_ms` and `last`, at most one is set.
struct consumer_range {
    int32_t partition;       // -1: all
    int64_t place;           // OFFSET_EARLIEST or OFFSET_LATEST, if nothing else gives the start
    int64_t offset;          // -1: not set
    int64_t since_ms;        // -1: not set
    int64_t until_ms;        // -1: not set
    int64_t last;            // how many records before the end; 0: not set
    bool last_per_partition; // else the newest of each topic
    bool stop_at_end;        // as it is now
};

// consumer.c
int consumer_run(struct consumer *c);
// Like admin_find_leaders. ERR_INVALID also if the name now belongs to another topic.
int consumer_look_up(struct consumer *c, struct source_topic *topic, struct kp_metadata_response *m);
int consumer_check_topics(struct consumer *c); // fails only if one is gone, replaced or forbidden
void consumer_drop_sources(struct consumer *c);
bool consumer_only_follows(const struct consumer *c); // nothing ends it, so it retries without limit

// consumer_seek.c: fills `sources`.
int consumer_seek(struct consumer *c, const struct consumer_range *range);
// One partition from `from`, or from its start if that is higher, to its present end. Set `committed` only
// afterwards: the end is then the high watermark, and a run that an open transaction holds up stops short.
int consumer_seek_from(struct consumer *c, int32_t partition, int64_t from, int64_t *log_start);

#endif
