// SPDX-License-Identifier: Apache-2.0
// The partitions into whose directories an operator has put a copy, and what became of each copy.
//
// A copy may be of another history than the other replicas' logs, although offsets and epochs agree. So a
// replica whose log is not known to be its leader's has *diverged*: it fetches nothing until it has set its
// whole log aside. The entries are private state (private_state.h), and end with their topic.
#ifndef KRAFT_CONTROLLER_RESTORES_H
#define KRAFT_CONTROLLER_RESTORES_H

#include "core/metadata/private_state.h"

// A partition has at most one entry in the first state, and each replica at most one in the others.
enum restore_state {
    RESTORE_HELD,      // the copy is the partition's log, and the topic's cleanup waits for a confirmation
    RESTORE_WAITING,   // diverged: the replica has a copy that is not the partition's log so far
    RESTORE_REPLACED,  // diverged: the replica has the log that a copy has replaced
    RESTORE_SET_ASIDE, // the replica has set its copy aside, and follows a leader with another log
    RESTORE_STATES
};
// As it is stored and sent.
const char *restore_state_name(enum restore_state state);

struct restored_log {
    log_offset start, end;                   // of the copy
    log_offset replaced_start, replaced_end; // of the log in whose place it was put
    int64_t fingerprint;                     // from restore_fingerprint; above 0
    bool other_topic;                        // it is known to be of a topic with another id
    leader_epoch next_epoch;                 // above those of the copy, and at most that of any later batch
};

// Of the digests of a copy's first and last batch, each 0 if the batch cannot be read.
int64_t restore_fingerprint(uint32_t first, uint32_t last);
// Whether they are copies of one log. One of the two batches may be unreadable, so that it can be repaired.
bool restored_logs_agree(const struct restored_log *a, const struct restored_log *b);
// Whether the copy passes for the log before it: one of the same topic that ends at the same offset.
bool restored_log_is_current(const struct restored_log *copy);

struct restore {
    struct uuid topic_id;
    partition_id partition;
    broker_id broker;
    enum restore_state state;
    log_offset id;           // metadata offset of its record, so a later entry has a higher one
    time_ms time;            // when it entered this state
    struct restored_log log; // for RESTORE_REPLACED the copy that has replaced its log
};

// What a broker reports about a log that it did not write itself.
enum adoption_report {
    ADOPTION_EPOCHS,  // only its highest epoch
    ADOPTION_COPY,    // it is a copy, and the replica has served nobody from it
    ADOPTION_SERVED,  // it is a copy with which the replica leads, under a controller that stored nothing
    ADOPTION_EMPTIED, // the replica had diverged, and has set its log aside
};
#define ADOPTED_EPOCH_MAX (INT32_MAX / 2) // a higher one is damage, and would leave no room for elections
#define ADOPTED_PRODUCER_ID_MAX (INT64_MAX / 2) // a client has made up a higher one

// These append a record.
void restore_store(struct record_list *records, const struct restore *r);
void restore_delete(struct record_list *records, const struct restore *r);

// Each returns false if there is no such entry.
bool restore_find_held(const struct image *image, struct uuid topic, partition_id index, struct restore *out);
bool restore_find_diverged(const struct image *image, struct uuid topic, partition_id index, broker_id id,
                           struct restore *out);
// Whether the retention and compaction of the topic must wait.
bool restores_hold_topic(const struct image *image, struct uuid topic);

// Whether the record stores or deletes an entry. Of a deleted one, *out has only the topic and the partition.
bool restore_of_record(const struct kp_config_record *r, struct restore *out);

// The entries of the partitions that exist, by topic name, partition and id.
struct restore *restores_list(const struct image *image, struct arena *arena, int32_t *count);
// Whether a stored entry is obsolete: its partition is gone, or its diverged replica was moved away.
bool restore_has_lapsed(const struct image *image, struct private_section s, struct image_config_entry e);

#endif
