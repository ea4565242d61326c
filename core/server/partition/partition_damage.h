// SPDX-License-Identifier: Apache-2.0
// The one path for damage in a replica's log: whoever suspects or finds damage reports it here.
//
// A suspicion is verified in the background. Damage is logged, counted and passed to the repairer
// (core/server/fetcher/repair.h).
#ifndef KRAFT_SERVER_PARTITION_DAMAGE_H
#define KRAFT_SERVER_PARTITION_DAMAGE_H

#include "core/replica_rules/follower.h"
#include "core/replica_rules/repair_rules.h"
#include "core/server/partition/damage_state.h"
#include "core/server/partition/partition.h"
#include "storage/repair/log_check.h"

// Of one broker. The counters start at 0 with the process.
struct damage_stats {
    uint64_t found;           // counter: damaged ranges
    uint64_t repairs;         // counter: patches, and logs that were copied again
    uint64_t bytes_copied;    // counter: record bytes that the repairer fetched
    int64_t damaged_replicas; // gauge: replicas with known damage
    int64_t unrepairable;     // gauge: those of them for which no replica had a good copy at the last attempt
};
struct damage_stats damage_stats(struct broker_env *env); // any thread

// One step of plog_check, with its errors. Loads the log first and reports the damage that it finds. Blocks:
// call it on a pool, with no lock held.
int partition_verify(struct partition *p, const struct plog_check_args *args, struct plog_check_result *out,
                     struct errmsg *msg);

// Reading the offsets [from, bound) failed: has them verified in the background. Any thread.
void partition_suspect(struct partition *p, log_offset from, log_offset bound);
void partition_suspect_locked(struct partition *p, log_offset from, log_offset bound);

// Reports the damage that the log has recorded, if there is any. Cheap, and harmless to repeat.
void partition_note_damage_locked(struct partition *p);
// Asks for the repair of a range that is missing through no fault: it is neither logged nor counted as found.
void partition_request_repair_locked(struct partition *p);
// Has the repairer make an attempt now, also if no damage is known.
void partition_wake_repairer_locked(struct partition *p);
// Requests a full resync in `epoch`: the replica leaves the ISR, and the repairer takes over. Repeat it with
// each response. An append withdraws it.
void partition_request_full_resync(struct partition *p, leader_epoch epoch, const struct follower_action *a);
// The same in place of a truncation at `diverges_at`.
void partition_request_full_resync_locked(struct partition *p, leader_epoch epoch,
                                          const struct follower_action *a, log_offset diverges_at);
const char *partition_full_resync_reason_locked(const struct partition *p); // NULL: none is requested

// Whether damage can be expected to go away: there are other replicas, and no attempt has failed yet.
bool partition_expects_repair_locked(const struct partition *p);
// The enum kafka_error for a read that met damage: retriable while a repair is expected, else
// CORRUPT_MESSAGE.
int16_t partition_damage_error_locked(const struct partition *p);
// The first damaged range that ends above both `offset` and the log start. False: there is none.
bool partition_next_damage_locked(const struct partition *p, log_offset offset, struct plog_damage *out);
// Whether the replica is in the ISR or the ELR, so that what it has committed is the partition's.
bool partition_trusts_locked(const struct partition *p, broker_id replica);
// The number of offsets in damaged ranges, from the local start on.
int64_t partition_damaged_offsets_locked(const struct partition *p);
// Whether a damaged range without a good copy ends at `offset`. DeleteRecords up to there is allowed on any
// topic, as in the releases that could not give the range up.
bool partition_ends_lost_range_locked(const struct partition *p, log_offset offset);
// What this replica tells one that repairs itself from it.
struct repair_source_state partition_source_state_locked(const struct partition *p);
// Moves a leader's log start past missing segments that no replica has. `offset` is at most first_stored.
void partition_skip_missing_locked(struct partition *p, log_offset offset);
struct plog_owner partition_log_owner(struct partition *p);

// ---- for the repairer -----------------------------------------------------------------------------------

// `found` is called with the partition's lock held when a replica gets damage or more of it. Any thread.
struct damage_listener {
    void (*found)(struct damage_listener *l, struct partition *p);
};
bool damage_may_log(struct broker_env *env); // limits the lines of a broker with many damaged replicas
// Ends an attempt to repair, in `state` if damage remains. True: the log has no damage any more, or is gone.
bool partition_end_repair_locked(struct partition *p, enum repair_state state);

#endif
