// SPDX-License-Identifier: Apache-2.0
// What a change would destroy: the one answer that dry runs, questions, apply and the console show.
//
// The caller describes the change, fetches the facts that impact_questions names, and calls impact_assess.
// A fact that cannot be had stays IMPACT_UNKNOWN, and never makes a change look harmless.
#ifndef KRAFT_IMPACT_IMPACT_H
#define KRAFT_IMPACT_IMPACT_H

#include <jansson.h>

#include "core/base/types.h"
#include "core/config/cleanup_change.h"
#include "core/impact/acl_denials.h"
#include "core/impact/acl_removal.h"

#define IMPACT_UNKNOWN INT64_MIN

enum impact_kind {
    IMPACT_CONFIGS, // of a topic, or the defaults behind them
    IMPACT_DELETE_TOPIC,
    IMPACT_TRIM,
    IMPACT_ABORT,    // a transaction is aborted in a topic; IMPACT_START is its first offset in a partition
    IMPACT_FENCE,    // the producer of an open transaction loses its transactional id
    IMPACT_GIVE_UP,  // a damaged range becomes a gap
    IMPACT_REPLICAS, // partitions get another number of replicas
    IMPACT_OFFSETS,  // a group's offsets are deleted
    IMPACT_DELETE_GROUP,
    IMPACT_LOGIN,        // a user's credential is deleted
    IMPACT_ACLS,         // are added or removed; `amount` counts the latter
    IMPACT_QUOTAS,       // are removed
    IMPACT_SET_ASIDE,    // a cutoff file or a stray directory is removed
    IMPACT_ACCEPT,       // an entry of the history is accepted
    IMPACT_ACCEPT_KEPT,  // so is a stored event that could be undone; its bytes are negative if unknown
    IMPACT_CUTOFF_LIMIT, // a log directory gets another value of kraft.log.cutoff.max.bytes
    IMPACT_UNCLEAN_ELECTION,
    IMPACT_MIRROR_CLEANUP,   // a mirror's copies take over the cleanup of their source
    IMPACT_FORCED_PROMOTION, // `amount` is the known lag of the mirror, in records
    IMPACT_RECOPY,           // of `amount` partitions
    IMPACT_ADOPT_STORE,
    IMPACT_TOKEN,          // a delegation token ends
    IMPACT_ADD_PARTITIONS, // to `amount` in all; of the partitions, only their count is needed, and 0 is
                           // unknown
};

// The cut is the first offset that a trim or a limit of age leaves; -1 if it leaves none.
enum impact_place { IMPACT_START, IMPACT_LOCAL_START, IMPACT_END, IMPACT_CUT, IMPACT_PLACES };

struct impact_partition {
    partition_id index;
    int32_t replicas;  // how many it has; for IMPACT_REPLICAS and IMPACT_CONFIGS
    int32_t uncounted; // for IMPACT_CONFIGS: see core/metadata/min_isr.h
    int32_t in_sync;   // for IMPACT_CONFIGS; 0 without a leader
    bool leaderless;
    log_offset offsets[IMPACT_PLACES]; // as its leader answers ListOffsets; the caller sets the cut of a trim
    int64_t bytes;                     // of its largest replica
};

// In bytes.
struct impact_cutoffs {
    int64_t limit;     // the present one; IMPACT_UNKNOWN if the broker does not tell, and then so is the rest
    int64_t held;      // all that counts towards it
    int64_t evictable; // the part that a limit can delete
    int64_t disk;      // size of the file system; 0: not known
};

struct impact_gap {
    partition_id partition;
    log_offset from;     // the first offset
    log_offset to;       // the offset after the last one
    int64_t bytes;       // that a replica still has of them
    const char *brokers; // all replicas, as "1,2,3"
    int32_t undecided;   // transactions that are open at `from`, and whose outcome is not known
    bool compacted;
};

// The clients that fetch a topic, or did lately.
struct impact_readers {
    const struct slice *ids; // client ids in any order, also repeated
    size_t count;
    bool complete; // every broker with a replica has told them
};

// What decides whether `kraft-admin undo` could take a change back.
struct impact_undo {
    int64_t ms;  // for how long the cluster keeps what is removed; may be IMPACT_UNKNOWN
    bool tiered; // the topic
    bool copy;   // the topic follows a mirror
    bool share;  // the group
};

// The sums of impact_add_segments.
struct impact_space {
    int64_t replicas;                        // that were added
    int64_t bytes;                           // of the segments that leave their logs
    int64_t crowded_replicas, crowded_bytes; // those of both on disks that are nearly full
    int64_t keepable_bytes;                  // the most that one such disk would keep
};

struct impact_change {
    enum impact_kind kind;
    struct slice subject; // the topic, group, transactional id, user or file; null if there is no single one
    struct cleanup_change cleanup; // for IMPACT_CONFIGS
    struct impact_gap gap;         // for IMPACT_GIVE_UP
    // The new number of replicas; the number of offsets, ACLs, quotas or tokens; the bytes that are set
    // aside; the new value of the limit.
    int64_t amount;
    const char *mechanism;               // for IMPACT_LOGIN
    struct acl_removal acls;             // for IMPACT_ACLS
    struct acl_denials denials;          // likewise
    struct impact_cutoffs cutoffs;       // for IMPACT_CUTOFF_LIMIT
    struct impact_readers readers;       // if impact_wants_readers
    struct impact_space space;           // if impact_wants_segments
    struct impact_undo undo;             // if impact_wants_undo
    struct impact_partition *partitions; // those of the topic that the change covers
    int32_t partitions_count;
};

// A partition of which nothing is known yet.
struct impact_partition impact_partition(partition_id index, int32_t replicas);

// Returns for how many places, from the first, the partitions' offsets are needed, and stores the ListOffsets
// timestamp of each. Unless that is 0, their bytes are needed too.
int impact_questions(const struct impact_change *change, int64_t now_ms, int64_t timestamps[IMPACT_PLACES]);

bool impact_wants_readers(const struct impact_change *change);
// Whether the segments of each replica should be added, once the partitions have their offsets.
bool impact_wants_segments(const struct impact_change *change);
struct impact_segments {
    partition_id index;
    const int64_t *bases, *sizes;
    int32_t count;
    int64_t keepable_bytes; // by its disk for an undo; negative: all
};
void impact_add_segments(struct impact_change *change, struct impact_segments replica);
// False if no facts could make the change one that can be undone.
bool impact_wants_undo(const struct impact_change *change);

// NULL if the change destroys nothing. Otherwise a new object, with `subject`, the sentences in `text`, the
// numbers `records`, `bytes`, `copies`, `offsets` and `logins`, and `partial` if facts were missing. If
// partitions would begin to refuse writes, `stopped` is their number. If readers are wanted, it has `readers`
// and `readers_partial`. `undo_ms` is for how long it can be undone: 0 not at all, and null if that is not
// known. If a topic or a group loses something, `undo` says the same in a sentence. If records go, `space` is
// a sentence about the disks, and `freed_bytes` and `kept_bytes` are its numbers where brokers have told
// their segments. A change of ACLs has the rows of acl_denials in `denied`.
json_t *impact_assess(const struct impact_change *change);

#endif
