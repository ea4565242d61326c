// SPDX-License-Identifier: Apache-2.0
// What clients were told of each partition: which record stands at which offset, who was promised it, and
// what may have been lost since.
//
// A slot is filled by an answer to Produce or by a read. A write with acks=1 to a replicated partition fills
// it once its offset is committed, unless a leader has failed meanwhile. A fault may take the end of a log
// (struct ledger_loss); then other records come to stand there, of a newer leader epoch, and the old ones
// from there on are gone for good.
#ifndef KRAFT_SIM_LEDGER_H
#define KRAFT_SIM_LEDGER_H

#include "core/base/hmap.h"
#include "tests/sim/check/check.h"
#include "tests/sim/check/replica_set.h"

#define LEDGER_DOUBT_MS 10000        // how long what was told may have been under way
#define LEDGER_OFFSETS_MAX (1 << 22) // more than all clients of a run write to a partition

enum ledger_flags {
    SLOT_ACKED = 1,    // answered without an error
    SLOT_FLUSHED = 2,  // by a topic that flushes before it answers
    SLOT_READ = 4,     // a reader saw it
    SLOT_FINAL = 8,    // the reader of the end saw it
    SLOT_DELETED = 16, // it was acknowledged, and so was its deletion
};
struct ledger_slot {
    uint64_t number;    // of the record
    uint64_t since_ms;  // no sooner than this it was surely there
    uint64_t epoch_ms;  // the same in `epoch`
    uint32_t sum;       // checksum of its bytes; 0: not known
    int32_t client;     // whose
    leader_epoch epoch; // of its batch; -1: not known
    uint8_t flags;      // enum ledger_flags; 0: nothing is known
};
// Where a crash cut the log: whatever is read from there on is newer than what was there.
struct ledger_cut {
    log_offset offset;   // first one that differs
    leader_epoch before; // epoch that was there
};
// When a leader's high watermark passed an offset.
struct ledger_commit {
    leader_epoch epoch; // of its batch; -1: not known
    uint64_t at_ms;
};
// The end of a log that a fault has taken, or that a mirror has cut.
struct ledger_loss {
    struct ledger_loss *next; // a later one
    enum excuse why;          // EXCUSE_NONE: a mirror's cut
    log_offset from, to;      // the committed offsets that it took; they may be none
    uint64_t since_ms;        // when `from` was committed
    uint64_t at_ms;           // when it happened
    uint64_t until_ms;        // when a leader of an earlier epoch last ran; at least at_ms
    uint64_t served_until_ms; // the same for a leader or a follower, since both answer consumers
    leader_epoch epoch;       // the first one without those records; 0 for an only replica
    bool untraceable;         // a disk was exchanged in a way that no node can tell
    log_offset kept_to;       // the other site of a mirror has not lost those below
    log_offset missing_from;  // `from`, or how far they have been copied back from there
};
static inline bool ledger_loss_took_records(const struct ledger_loss *loss)
{
    return loss->why != EXCUSE_NONE && loss->from < loss->to;
}

static inline bool ledger_loss_takes_synced(const struct ledger_loss *loss)
{
    return loss->why == EXCUSE_ONLY_DISK_LOST || loss->why == EXCUSE_ONLY_DISK_ROTS ||
           loss->why == EXCUSE_LEADER_LACKS;
}

// A partition's roles at the last look of runner/mild.c.
struct ledger_roles {
    broker_id leader; // 0: there was no look yet
    uint64_t lacking; // replicas outside the ISR, as bits by id
    mono_us whole_us; // when it last lacked none, or one that was down
};

struct ledger_early_ack;
struct ledger_partition {
    struct uuid topic_id;      // whose
    int32_t partition;         // index
    char topic[32];            // name
    struct ledger_slot *slots; // by offset
    size_t count, cap;         // slots in use: one past the highest known offset
    struct ledger_cut *cuts;   // as they were found
    size_t cuts_count;
    log_offset deleted_to;     // records below may have been deleted on request
    log_offset surely_deleted; // and below this they were
    uint64_t deleted_ms;       // when that was answered
    uint64_t compared_ms;      // when no replica was sure to be whole, and the logs decided an election
    mono_us served_us;      // since when its broker knows it: first record acknowledged or read; 0: not yet
    uint64_t told_ms;       // when a warning or an error told of it, or of a directory, last; 0: never
    uint64_t damaged_ms;    // when a replica last had a damaged segment; 0: never
    log_offset rots_from;   // the first segment of which this disk has returned wrong bytes; INT64_MAX: none
    log_offset rotted_from; // the same of any disk, since an earlier one may come back
    mono_us able_us;        // since when the faults have let it serve; 0: not known yet
    mono_us second_log_us;  // when it last had no leader for want of a second log
    int32_t due_epoch;      // its partition epoch when service became due
    uint64_t made_ms;       // when it was first seen

    struct ledger_roles mild;
    uint64_t lacked_little_ms; // when a broker was killed beside a demoted one that had kept up; 0: never

    struct ledger_commit *commits; // by offset
    size_t commits_cap;
    log_offset committed;                // the end of them
    log_offset committed_start;          // the log start of the newest leader
    leader_epoch committed_in;           // its epoch
    struct ledger_early_ack *early_acks; // answers to acks=1 that are not committed yet
    leader_epoch unplanned_epoch;        // the last one that began because a leader had failed; 0: none
    struct ledger_loss *losses;          // oldest first

    uint64_t lost_ms;        // of the records that are gone, the newest was there by then; 0: none is gone
    uint64_t untraceable_ms; // the same for those that went with an untraceable loss
    uint64_t listed_ms;      // when health last said that it may have lost records; 0: never
    log_offset
        possible_loss_at; // end of the metadata log when a broker last could not prove its logs; 0: confirmed
    bool was_too_new;     // a broker died before it could have made a promise for it
    uint32_t
        starting_over; // followers, as bits by id, that copy their log again and have not rejoined the ISR
    bool isr_shrank_offline; // its ISR has lost a member since it last had a leader
    bool was_leaderless;     // it has had to wait for a replica, or to take a damaged one

    log_offset final_start, final_end; // what the reader of the end saw; -1: nothing
    unsigned unclean_asks;             // requests for an unclean election that are under way
    uint64_t unclean_until_ms;         // until when one without an answer may take effect
    struct replica_set replicas;       // replicated plans only
    leader_epoch fork_epoch;           // mirror plans: of the last promotion that was seen; 0: none
    leader_epoch compared_cut;         // mirror plans: the epoch of the last cut that cut-is-exact has seen
    uint64_t failed_back_ms;           // mirror plans: when a failback last cut it; 0: never
    log_offset cut_remote_end;         // mirror plans: the highest remote end that a failback has lowered
    leader_epoch tier_cut_epoch;       // and the epoch of the last such cut
    log_offset trimmed;                // mirror plans: the highest start that a leader has set on request
    log_offset promised;               // and the end of what a planned promotion must keep
    struct hmap sent;                  // number after the highest that a client sent, by client (boxed)
};

static inline bool ledger_has_rotted(const struct ledger_partition *p)
{
    return p->rots_from != INT64_MAX;
}

struct sim_ledger;
struct sim_ledger *sim_ledger_new(struct sim *s);
void sim_ledger_free(struct sim_ledger *l);
void sim_ledger_note(struct sim_ledger *l, const struct sim_note *n); // before the checkers
void sim_ledger_after_event(struct sim_ledger *l, const struct sim_node *n);
struct ledger_partition *sim_ledger_find(struct sim_ledger *l, struct uuid topic_id, int32_t partition);
// The same, made on first use.
struct ledger_partition *sim_ledger_add(struct sim_ledger *l, const struct image_topic *t, int32_t partition);
struct ledger_partition *sim_ledger_named(struct sim_ledger *l, const char *topic, struct uuid topic_id,
                                          int32_t partition);
size_t sim_ledger_count(const struct sim_ledger *l);
struct ledger_partition *sim_ledger_at(struct sim_ledger *l, size_t i); // in order of appearance
// A rotten disk may give a batch another offset or another epoch without anybody's noticing: such a read
// proves nothing.
bool sim_ledger_is_rotten(struct sim_ledger *l, const struct sim_note *read);
// Counts the acknowledged records, once nothing more is written.
void sim_ledger_count_records(struct sim_ledger *l, const struct ledger_partition *p, enum excuse otherwise);
bool sim_ledger_is_named(const struct ledger_partition *p, const char *text);

// ---- losses. Those that ask take NULL for a partition without any ----
// The first offset that the node's disk lacks, or has in another epoch than it was committed in.
log_offset sim_ledger_first_lacking(struct sim_ledger *l, const struct ledger_partition *p,
                                    const struct sim_node *n);
// Whether no power cut has taken a committed batch from the node's disk. Batches that have rotted in the
// middle of the log are not taken: they wait for their repair.
bool sim_ledger_has_kept_end(struct sim_ledger *l, const struct ledger_partition *p,
                             const struct sim_node *n);
void sim_ledger_elected(struct sim_ledger *l, struct ledger_partition *p, leader_epoch epoch,
                        enum replica_damage damage, bool untraceable);
// A mirror's cut excuses nothing, but outdates what earlier leaders tell.
const struct ledger_loss *sim_ledger_cut(struct sim_ledger *l, struct ledger_partition *p, leader_epoch epoch,
                                         log_offset from);
// Why the record of this slot may be gone.
enum excuse sim_ledger_excuse(const struct ledger_partition *p, log_offset offset,
                              const struct ledger_slot *slot);
// It is gone, and has an excuse: a node must have said so (loss-is-reported), and health must list it.
void sim_ledger_is_gone(struct sim_ledger *l, struct ledger_partition *p, log_offset offset);
void sim_ledger_must_list(struct ledger_partition *p, const struct ledger_loss *loss, uint64_t since_ms);
// A loss that may have taken this offset at that time or later; NULL: none.
const struct ledger_loss *sim_ledger_loss_since(const struct ledger_partition *p, log_offset offset,
                                                uint64_t ms);
// A loss that has taken what was committed at some time between these; NULL: none.
const struct ledger_loss *sim_ledger_loss_during(const struct ledger_partition *p, uint64_t from_ms,
                                                 uint64_t to_ms);
const struct ledger_loss *sim_ledger_topic_loss_during(struct sim_ledger *l, const char *topic,
                                                       uint64_t from_ms, uint64_t to_ms);
// The lowest offset that it has lost at that time or later; INT64_MAX: none.
log_offset sim_ledger_lost_from(const struct ledger_partition *p, uint64_t since_ms);
// The same for the cuts of a mirror.
log_offset sim_ledger_cut_from(const struct ledger_partition *p, uint64_t since_ms);
// A deposed leader may still answer from the history that a loss or a cut has ended; that proves nothing.
const struct ledger_loss *sim_ledger_outdated_by(const struct ledger_partition *p, const struct sim_note *n);

// ---- records as clients wrote them (load.h) ----
struct sim_record {
    log_offset offset;
    uint64_t number;   // of this client in this partition
    int32_t client;    // -1: its value is not what a client writes
    int32_t partition; // as the value says
    uint32_t sum;      // checksum of key and value; never 0
};
// The records of the NOTE_READ that is being handed out; in order.
const struct sim_record *sim_checks_records(const struct sim_checks *c, size_t *count);

#endif
