// SPDX-License-Identifier: Apache-2.0
// Writes metadata directories as Apache Kafka does: without Kraft's tags, checksum and sidecars.
#ifndef KRAFT_TEST_RAFT_KAFKA_FILES_H
#define KRAFT_TEST_RAFT_KAFKA_FILES_H

#include "core/protocol/metadata_record.h"
#include "tests/unit/raft/cluster.h"

// A log, built batch by batch. A copy of the struct with kafka_log_copy may go on differently.
struct kafka_log {
    const struct cluster *c; // whose servers the voters are
    struct strbuf bytes;     // the batches from offset 0 on
    log_offset end;          // after the last one
    leader_epoch epoch;      // of the next one
    unsigned voters;         // bit mask of servers in the last KRAFT_VOTERS record; 0: none
};
struct kafka_log kafka_log_new(const struct cluster *c);
struct kafka_log kafka_log_copy(const struct kafka_log *log);
void kafka_log_free(struct kafka_log *log);
// Each appends one batch. `voters` is a bit mask of servers; with 0 the leader change names none.
void kafka_log_leader_change(struct kafka_log *log, leader_epoch epoch, unsigned voters);
void kafka_log_voters(struct kafka_log *log, unsigned voters);
void kafka_log_settings(struct kafka_log *log, const char *name, unsigned records); // see kafka_has_setting
void kafka_log_record(struct kafka_log *log, const struct metadata_record *r);
bool kafka_has_setting(const struct image *image, const char *name);

struct kafka_dir {
    log_offset snapshot_end; // 0: no snapshot at all
    log_offset log_start;    // of the only segment
    leader_epoch term;       // 0: the log's last epoch
    node_id leader, voted;   // in quorum-state
};
// Makes the directory of a server that has never run.
void kafka_files_write(struct server *s, const struct kafka_log *log, const struct kafka_dir *d);

// Makes the directory of a stopped server look as if Kafka had run on it and changed no record.
void kafka_files_imitate(struct server *s);

#endif
