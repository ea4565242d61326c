// SPDX-License-Identifier: Apache-2.0
// A replica of a mirrored partition: what its leader does to the log, and how far it has come. Any thread.
#ifndef KRAFT_SERVER_PARTITION_MIRROR_H
#define KRAFT_SERVER_PARTITION_MIRROR_H

#include "core/metadata/mirror/mirrors.h"
#include "core/replica_rules/restrictions.h"
#include "core/replica_rules/truncation.h"
#include "core/server/partition/partition.h"

#define MIRROR_TRANSACTIONS_MAX 32 // that a status lists

enum mirror_phase {
    MIRROR_PHASE_UNKNOWN,   // "unknown": only the leader can tell
    MIRROR_PHASE_CHECKING,  // "checking": compares its end with the source, or cuts its log
    MIRROR_PHASE_COPYING,   // "copying"
    MIRROR_PHASE_RETRYING,  // "retrying": the reason may pass
    MIRROR_PHASE_PAUSED,    // "paused"
    MIRROR_PHASE_STOPPED,   // "stopped": needs an operator
    MIRROR_PHASE_WAITING,   // "waiting": read-only, until the other cluster is promoted
    MIRROR_PHASE_PROMOTING, // "promoting": the leader has yet to write the fork
    MIRROR_PHASE_PROMOTED,  // "promoted": writable
};
const char *mirror_phase_name(enum mirror_phase phase);

// The fields of a partition in DescribeMirrors.
struct mirror_status {
    enum mirror_phase phase;
    char reason[MIRROR_REASON_BYTES_MAX + 1];
    log_offset log_start, high_watermark, log_end, source_start, source_end; // -1 unknown
    int64_t lag_records, lag_ms;                                             // -1 unknown
    int64_t copied_bytes;
    unsigned transactions_count;
    struct plog_aborted transactions[MIRROR_TRANSACTIONS_MAX];
};
// False unless the replica leads a partition that is or was mirrored. Reads nothing from the disk.
bool partition_mirror_status(struct partition *p, time_ms now, struct mirror_status *out);

// ---- for the mirror service. `epoch` is the local leader epoch. Errors are ERR_ codes, and set `why`.
struct mirror_move;
struct mirror_position;

struct mirror_progress {
    enum mirror_phase phase;
    log_offset source_end;   // -1: as before
    log_offset source_start; // valid with `source_end`
    time_ms whole_at;        // the mirror's copy has all that the source had then; 0 unknown
    bool is_whole;           // and still has
    char reason[MIRROR_REASON_BYTES_MAX + 1];
};
void partition_mirror_note(struct partition *p, leader_epoch epoch, const struct mirror_progress *progress);

// Loads the log, makes the cut of a failback if that is due, and describes the log in `at`. ERR_STATE: the
// cut is not possible. Blocks.
int partition_mirror_open(struct partition *p, leader_epoch epoch, struct mirror_position *at, time_ms now,
                          struct errmsg *why);
// Completes `at` where only the tier has the copy's last batch. Blocks, and waits for the store.
int partition_mirror_read_remote_last(struct partition *p, struct mirror_position *at, time_ms now,
                                      struct errmsg *why);
// Stamps the epoch on the batches, in place, and appends them if the log ends at `log_end`. ERR_AGAIN:
// nothing was done, because it would block.
int partition_mirror_try_append(struct partition *p, leader_epoch epoch, log_offset log_end,
                                struct slice batches, time_ms now, struct errmsg *why);
int partition_mirror_append(struct partition *p, leader_epoch epoch, log_offset log_end,
                            const struct mirror_move *move, time_ms now, struct errmsg *why); // blocks
// Raises the log start, at most to the high watermark. True if it has reached `start`.
bool partition_mirror_follow_start(struct partition *p, leader_epoch epoch, log_offset start);
struct written_fork {
    log_offset offset;
    time_ms newest;   // as in struct history_entry
    bool keeps_tail;  // the records from the cut up to there are not mirrored
    bool follows_cut; // the last record below it was copied after the cut
};
// Writes what the log lacks of the fork (core/record/marker.h), and says where that begins. Blocks.
int partition_mirror_fork(struct partition *p, leader_epoch epoch, struct written_fork *fork, time_ms now,
                          struct errmsg *why);

// ---- for the thread that applies images, before the partition's role changes
void partition_set_mirror(struct partition *p, const struct mirrored_partition *role);

// ---- for the partition's own files, if it has mirror state
restriction_set partition_mirror_restrictions_locked(const struct partition *p);
// Whether a cut or a promotion has begun after `epoch`. Offsets may have been given to other records then.
bool partition_mirror_has_switched_locked(const struct partition *p, leader_epoch epoch);
// What becomes of a client's batch or a coordinator's marker.
enum mirror_admission {
    MIRROR_ADMITS,       // the ordinary checks apply
    MIRROR_SKIPS_MARKER, // acknowledge it without a write
    MIRROR_ADMITS_RETRY, // acknowledge it if it is stored already; otherwise refuse it with *error
    MIRROR_REFUSES,      // with *error
};
// `marker` is NULL for a batch. `next_offset` is the one that it would get; -1 if a write has just failed.
enum mirror_admission partition_mirror_admit_locked(struct partition *p, const struct txn_marker *marker,
                                                    log_offset next_offset, int16_t *error);
struct mirror_cut partition_mirror_cut_locked(const struct partition *p); // for a follower's truncation
// Says in `keep` under which reason that cut saves the records.
struct plog_cutoff;
void partition_mirror_name_cutoff_locked(const struct partition *p, struct plog_cutoff *cutoff);
// Whether the tier, as this broker knows it, still has records of a copy's due cut.
bool partition_mirror_awaits_tier_locked(const struct partition *p);
// Whether the head has only what was uploaded before the last cut.
struct remote_head;
bool partition_mirror_head_precedes_cut_locked(const struct partition *p, const struct remote_head *head);
// Whether there is a cut at or above `offset`, and the loaded log has nothing that was written since.
bool partition_mirror_precedes_cut_locked(const struct partition *p, log_offset offset);
// Whether the last cut came after the epoch `older`, and no later than `newer`.
bool partition_mirror_is_cut_between_locked(const struct partition *p, leader_epoch older,
                                            leader_epoch newer);
// Whether the next batch is for the mirror to write: a copied one, or a marker of the fork.
bool partition_mirror_ends_in_copy_locked(const struct partition *p);
void partition_mirror_resign_locked(struct partition *p); // another replica may change the log from now on

#endif
