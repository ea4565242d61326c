// SPDX-License-Identifier: Apache-2.0
// What clients were told of each partition: which record stands at which offset, who was promised it, and
// what may have been lost since.
//
// A slot is filled by an answer to Produce or by a read. A machine crash of a broker that holds the partition
// may lose what was not flushed; then other records come to stand there, of a newer leader epoch, and the old
// ones from there on are gone for good: what remains is a prefix. In a replicated plan only acks=all fills a
// slot, and the loss comes with the election of a damaged replica instead of the crash (replica_set.h).
#ifndef KRAFT_SIM_LEDGER_H
#define KRAFT_SIM_LEDGER_H

#include "core/base/hmap.h"
#include "tests/sim/check/check.h"
#include "tests/sim/check/replica_set.h"

#define LEDGER_DOUBT_MS 10000 // how long what was told may have been under way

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
    mono_us served_us;   // since when its broker knows it: first record acknowledged or read; 0: not yet
    uint64_t machine_ms; // when a machine that holds it crashed last; 0: never
    uint64_t told_ms;    // when a warning or an error told of it, or of a directory, last; 0: never
    uint64_t disk_ms;    // when a disk that holds it was changed last; 0: never
    uint64_t rotted_ms;  // when it first gave wrong bytes; 0: never
    uint64_t lost_ms;    // of the records that are gone, the newest was there by then; 0: none is gone
    uint64_t listed_ms;  // when health last said that it may have lost records; 0: never
    bool untraceable;    // a disk was exchanged in a way that no node can tell
    bool rotted;         // that disk gives wrong bytes: offset and epoch of a batch have no checksum
    struct sim_node *disk_node;        // whose
    log_offset final_start, final_end; // what the reader of the end saw; -1: nothing
    struct replica_set replicas;       // replicated plans only
    leader_epoch loss_epoch;           // begun by the last election that may have lost records; 0: none
    log_offset trimmed;                // mirror plans: the highest start that a leader has set on request
    log_offset promised;               // and the end of what a planned promotion must keep
    struct hmap sent;                  // number after the highest that a client sent, by client (boxed)
};

struct sim_ledger;
struct sim_ledger *sim_ledger_new(struct sim *s);
void sim_ledger_free(struct sim_ledger *l);
void sim_ledger_note(struct sim_ledger *l, const struct sim_note *n); // before the checkers
struct ledger_partition *sim_ledger_find(struct sim_ledger *l, struct uuid topic_id, int32_t partition);
// The same, made on first use.
struct ledger_partition *sim_ledger_add(struct sim_ledger *l, const struct image_topic *t, int32_t partition);
// What was acknowledged or read at that time is gone, and a fault excuses it.
void sim_ledger_lost(struct ledger_partition *p, uint64_t since_ms);
void sim_ledger_elected(struct sim_ledger *l, struct ledger_partition *p, leader_epoch epoch,
                        enum replica_damage loss);
// A deposed leader may still answer from the history that such an election has ended; that proves nothing.
static inline bool sim_ledger_is_outdated(const struct ledger_partition *p, const struct sim_note *n)
{
    return n->asked_epoch < p->loss_epoch;
}
size_t sim_ledger_count(const struct sim_ledger *l);
struct ledger_partition *sim_ledger_at(struct sim_ledger *l, size_t i); // in order of appearance
// A rotten disk may give a batch another offset or another epoch without anybody's noticing: such a read
// proves nothing.
bool sim_ledger_is_rotten(struct sim_ledger *l, const struct sim_note *read);
// May the record of this slot be gone, by what happened to machines and disks?
bool sim_ledger_may_be_lost(const struct ledger_partition *p, const struct ledger_slot *slot);
// The record is gone: if a changed disk alone excuses that, somebody must have been told (loss-is-reported).
void sim_ledger_check_told(struct sim_ledger *l, const struct ledger_partition *p,
                           const struct ledger_slot *slot);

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
