// SPDX-License-Identifier: Apache-2.0
// Offset checkpoint files: "0", the count, then one "TOPIC PARTITION OFFSET" a line (Kafka's
// OffsetCheckpointFile).
//
// recovery-point-offset-checkpoint, replication-offset-checkpoint (high watermarks),
// log-start-offset-checkpoint and cleaner-offset-checkpoint of a log directory. Pure.
//
// Kraft's first entry is "#crc32c N CRC", the checksum of the lines behind it. Kafka and older releases take
// it for a partition that they do not have, and leave it out when they write the file. N comes from CRC,
// because Kafka's cleaner merges the files of all directories, and dies if two name one partition. It is half
// of CRC up to 0.3.0. Later releases invert its lowest bit.
//
// A high watermark may be followed by "#epoch-N:TOPIC PARTITION 0", the leader epoch of the record in front
// of it. That too passes for an unknown partition. Its offset is 0, or older releases would report a lost
// log.
#ifndef KRAFT_STORAGE_CHECKPOINT_H
#define KRAFT_STORAGE_CHECKPOINT_H

#include "core/base/err.h"
#include "core/base/slice.h"
#include "core/base/strbuf.h"
#include "core/base/types.h"

#define CHECKPOINT_RECOVERY_POINT "recovery-point-offset-checkpoint"
#define CHECKPOINT_HIGH_WATERMARK "replication-offset-checkpoint"
#define CHECKPOINT_LOG_START "log-start-offset-checkpoint"
#define CHECKPOINT_CLEANER "cleaner-offset-checkpoint"

struct checkpoint_entry {
    struct slice topic; // borrowed from the text
    partition_id partition;
    log_offset offset;
};

// Calls `each` for every entry; a non-zero answer ends it and is returned. ERR_CORRUPT: wrong version, count
// or checksum, or a line that cannot be read; no entry was given then.
int checkpoint_parse(struct slice text, int (*each)(void *data, const struct checkpoint_entry *e), void *data,
                     struct errmsg *msg);
bool checkpoint_is_valid(struct slice text); // checkpoint_parse would accept it
// If an entry holds a leader epoch, returns that and leaves the real name in *topic. Otherwise -1.
leader_epoch checkpoint_take_epoch(struct slice *topic);
// Who wrote a valid text: Kraft adds a checksum, and one without entries shows nothing.
enum checkpoint_author { CHECKPOINT_BY_UNKNOWN, CHECKPOINT_BY_KRAFT, CHECKPOINT_BY_OTHER };
enum checkpoint_author checkpoint_author_of(struct slice text);

struct checkpoint_writer {
    struct strbuf lines; // entries so far
    unsigned count;      // of them
    bool sum_if_empty;   // never for the cleaner's file: all empty files have the same N
};
void checkpoint_begin(struct checkpoint_writer *w);
void checkpoint_add(struct checkpoint_writer *w, const char *topic, partition_id partition,
                    log_offset offset);
void checkpoint_add_epoch(struct checkpoint_writer *w, const char *topic, partition_id partition,
                          leader_epoch epoch);
// The whole text in `out`, which is initialised here; the writer is finished.
void checkpoint_end(struct checkpoint_writer *w, struct strbuf *out);

#endif
