// SPDX-License-Identifier: Apache-2.0
// What a voter may do between its start and the moment when it has caught up (returning.c), and how it gets
// past damage on its disk (salvage.c).
#ifndef KRAFT_RAFT_RETURNING_H
#define KRAFT_RAFT_RETURNING_H

#include "raft/message.h"

struct link;
struct peer;
struct quorum;

// The end of a log, as elections compare it.
struct log_tip {
    raft_term term;
    uint64_t index;
    bool by_position; // `index` is a position (positions.c)
};

// What a peer has said about itself since this process started.
struct peer_report {
    raft_term term;     // 0: nothing yet
    bool has_tip;       // it has named its log
    bool lost;          // its own log or vote is lost, so it is no witness
    struct log_tip tip; // of its log
    mono_us at;         // of its last introduction
};

struct returning {
    bool over;            // this member has caught up with a leader, or has led
    mono_us started_at;   // of this process
    struct log_tip floor; // what this member may have acknowledged before its start
    raft_term floor_term; // of the last leader that `floor` was taken from; 0: none
    mono_us warn_at;      // of the next warning
};

// raft-last-known: a copy of what this member must know even if its log and quorum-state are unreadable.
struct last_known {
    struct voter_set *voters; // the newest configuration; NULL: no intact file
    leader_epoch generation;
    bool imported;
};

// What a failed load found, if it was damage.
enum quorum_damage {
    DAMAGED_NOTHING,
    DAMAGED_LOG,       // from quorum.damage_at on
    DAMAGED_SNAPSHOTS, // none is left to start from
    DAMAGED_STATE,     // quorum-state
    DAMAGED_GENERATION,
};

// ---- returning.c ----
void returning_introduce(struct link *l); // once its handshake is done
// Sees every small message as it came over the wire. False: it must not reach libraft.
bool returning_admits(struct quorum *q, struct link *l, const struct raft_message *m);
void returning_heard_leader(struct quorum *q, const struct link *l, const struct wire_append *w); // the same
bool returning_may_stand(const struct quorum *q);
void returning_settle(struct quorum *q); // after each bracket
void returning_report(struct quorum *q); // at every tick
// On the leader, after libraft has seen an answer.
void returning_check_answer(struct quorum *q, struct peer *p, const struct raft_append_entries_result *r);

// ---- salvage.c ----
int last_known_load(struct quorum *q, struct errmsg *msg); // a missing or damaged file is no error
void last_known_update(struct quorum *q);                  // writes the file if it is outdated
// After a failed load. If it returns false, it has added advice to `msg`.
bool salvage_is_possible(struct quorum *q, struct errmsg *msg);
// Records the loss and sets the damaged files aside, so that the next load gets further. `msg` says what was
// found.
int salvage(struct quorum *q, struct errmsg *msg);

#endif
