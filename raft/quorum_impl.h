// SPDX-License-Identifier: Apache-2.0
// The quorum from inside: one struct that libraft, log, transport, snapshots and membership hang from, and
// what the files share.
//
// The bracket. libraft is called only between quorum__enter and quorum__leave, from a loop turn, never nested
// (rules 3 and 4 of what its plug-in interface needs). Inside, our callbacks only note what happened;
// quorum__leave looks at it: state and term, what was applied, what failed. Hooks and answers go out from a
// task of their own (quorum__publish), never inside anything.
#ifndef KRAFT_RAFT_QUORUM_IMPL_H
#define KRAFT_RAFT_QUORUM_IMPL_H

#include <raft.h>
#include "core/base/arena.h"
#include "core/base/list.h"
#include "core/base/logline.h"
#include "core/base/node.h"
#include "core/base/strbuf.h"
#include "raft/checkpoint.h"
#include "raft/clone_check.h"
#include "raft/kafka_voter.h"
#include "raft/limits.h"
#include "raft/message.h"
#include "raft/metadata_log.h"
#include "raft/quorum.h"
#include "raft/quorum_state.h"
#include "raft/transport.h"
#include "raft/voter_set.h"

struct image_builder;

// A request that libraft keeps linked: its memory stays until its entry is applied or leadership is gone
// (rule 20).
struct proposal {
    struct list_node link; // in quorum.proposals or quorum.answers
    union {
        struct raft_apply apply;
        struct raft_barrier barrier;
    } request;            // libraft's part
    raft_index index;     // of its entry
    raft_term term;       // it was proposed in
    log_offset base;      // first offset
    size_t bytes;         // of the batch
    quorum_propose_cb cb; // NULL for barriers that nobody waits for
    void *data;           // its argument
    int err;              // answer
};

// The configuration (or only the endpoints) as of one entry.
struct set_at {
    raft_index index;      // of the entry; of a snapshot: its configuration index
    bool change;           // a configuration entry; false: new endpoints only
    struct voter_set *set; // one reference
};

// A snapshot that is complete on disk.
struct snapshot_file {
    struct manifest manifest; // name and size
    raft_index index;         // last entry in it
    raft_term term;           // of that entry
    time_ms written;          // when
};

// Own snapshot that is being written.
struct snapshot_take {
    struct node_job job;                  // on the short pool
    struct quorum *q;                     // owner
    struct raft_io_snapshot_put *request; // libraft's; NULL: none is written
    raft_io_snapshot_put_cb cb;           // its callback
    struct checkpoint_info info;          // what is written
    struct image *image;                  // pinned
    int err;                              // result
    struct errmsg msg;                    // of it
};

// A look at a snapshot that somebody begins to fetch: its own disk may have damaged it since.
struct snapshot_look {
    struct node_job job; // on the short pool
    struct quorum *q;    // owner; its close waits for this
    char *path;          // file; NULL: none is looked at
    log_offset end;      // its end offset
    mono_us at;          // when the last look began
    int err;             // result
    struct errmsg msg;   // of it
};

enum fetch_state { FETCH_NONE, FETCH_READING, FETCH_CHECKING };
// A snapshot that a leader offered: its message is held until the file is here and its image is built (rule
// 13).
struct snapshot_fetch {
    enum fetch_state state;      // what is going on
    struct node_job job;         // check on the short pool
    struct quorum *q;            // owner
    struct link *link;           // connection it came over; NULL: lost, the message is forgotten
    raft_id from;                // who offered it
    struct wire_install offer;   // the message; owns offer.voters
    struct vfs_file *part;       // file being filled
    uint64_t pos;                // bytes received
    struct strbuf unwritten;     // the last of them, which wait for `write` to end; under two chunks
    bool asked;                  // a request for the chunk at `pos` is out
    struct chunk_write *write;   // in progress on the short pool, also after its fetch was dropped; or NULL
    struct manifest begun;       // partial file that a later offer may go on with; size 0: none
    struct checkpoint_info info; // result of the check
    struct image *image;         // the same
    int err;                     // the same
    struct errmsg msg;           // the same
};

enum change_step {
    CHANGE_NONE,
    CHANGE_CLEAR,
    CHANGE_ADD,
    CHANGE_PROMOTE,
    CHANGE_UNDO,
    CHANGE_CONFIRM,
    CHANGE_REMOVE,
    CHANGE_ENDPOINTS,
    CHANGE_UPGRADE
};
struct change {
    enum change_step step;       // which call to libraft is out
    raft_id left_over;           // what CHANGE_CLEAR takes out: this node, as it was to be added before
    struct raft_change request;  // its memory; lives as long as the quorum
    struct quorum_server server; // who
    mono_us away_since;          // a server that shall be a voter has had no connection since; 0: it has one
    raft_index index;            // entry of CHANGE_CONFIRM or CHANGE_UPGRADE
    mono_us until;               // end of the wait for the voters, or for the upgrade's snapshot
    quorum_change_cb cb;         // answer
    void *data;                  // its argument
};
struct change_answer {
    struct list_node link; // in quorum.change_answers
    quorum_change_cb cb;   // to call
    void *data;            // argument
    int err;               // result
    char why[256];         // words
};

struct pending_append {
    struct list_node link;      // in quorum.appends
    struct quorum *q;           // owner
    struct raft_io_append *req; // libraft's
    raft_io_append_cb cb;       // its callback
};

struct leader_watch {
    raft_id leader;               // the last one that was heard; 0: none
    node_id node;                 // its node id
    struct node_timer poll_timer; // fires once it has been quiet for `silence_ms`
    unsigned polls;               // since it was heard
    bool missing;                 // the owner has missed it since
    mono_us postponed_at;         // start of the wait for the next early candidacy, if `missing`
    unsigned postponed_round;     // decides the length of that wait
    unsigned rounds;              // early candidacies so far
    struct node_timer feed_timer; // sets `cut_off`
    bool cut_off, told_cut_off;   // for on_cut_off
};

// hand_over.c
struct hand_over {
    mono_us tried_at;    // the last one
    uint32_t tries;      // since this member last had no penalty
    mono_us led_at;      // the last tick as the leader
    mono_us followed_at; // and in another role
    mono_us needed_at;   // when a candidate last had a shorter log than this member
};

// store_lease.c
struct deleted_files {
    mono_us look_at;   // the next time
    bool saw_snapshot; // the newest one had a file at some look
    bool had_state;    // quorum-state was loaded or written; a new member has none until its term changes
    bool lacks_state;  // the files of term and vote are gone, and cannot be written
};

struct quorum {
    struct quorum_opts opts; // with texts copied
    char *dir;               // opts.dir
    char *cluster_id;        // opts.cluster_id
    bool dynamic;            // kraft.version 1, as of the newest entry
    raft_id self;            // own Raft id
    char address[RAFT_ADDRESS_BYTES];
    struct log_sink *log; // may be NULL

    struct raft raft; // libraft's state
    struct raft_io io;
    struct raft_fsm fsm;
    bool raft_live;       // raft_init was called and raft_close has not finished
    int depth;            // inside libraft (0 or 1)
    raft_io_tick_cb tick; // libraft's
    raft_io_recv_cb recv; // "
    unsigned tick_ms;     // period
    struct node_timer tick_timer;
    mono_us vote_began, vote_ended; // storing the last one held the loop for this time
    bool leadership_prepared;       // quorum_state_commit would record that it has won this term
    struct node_timer vote_timer;   // runs until the loop is free again
    mono_us clock_read_at;          // when libraft last asked for the time
    mono_us paused;                 // time that is hidden from it
    struct node_job load_job;

    // disk
    struct mlog *log_store;    // the log
    struct quorum_state state; // term and vote on disk
    leader_epoch generation;   // as on disk (generation.h)
    struct last_known known;   // as on disk
    // The newest bytes of raft-last-known, until the log's thread takes them; NULL: no write is waiting.
    _Atomic(struct strbuf *) known_waiting;
    enum quorum_damage damage; // why the load has failed
    struct mlog_place damage_at;
    raft_term term_to_store; // set_term remembered it; 0: none (rule 24)
    struct set_at *sets;     // configurations of the log, ascending; [0] is the snapshot's
    uint32_t sets_count, sets_cap;
    struct voter_set *set_put;       // endpoints of what was appended last, to tell on_voters
    struct list appends;             // pending_append
    struct snapshot_file *snapshots; // complete ones, ascending; without the bootstrap one
    uint32_t snapshots_count, snapshots_cap;
    struct snapshot_file current;  // what libraft's log goes on from (rule 16); index 0: none
    struct voter_set *current_set; // its configuration
    raft_index current_conf_index; // index of that
    struct slice *bootstrap;       // own formatted records
    uint32_t bootstrap_count;
    struct arena bootstrap_arena;

    // load, handed to libraft once
    struct raft_entry *load_entries; // raft_malloc
    size_t load_count, load_cap;
    struct voter_set *upgraded_from; // the voters that an upgrade in the log names; NULL: none
    bool load_image_ready;           // quorum.image is the snapshot's

    // state machine
    struct image *image;           // newest committed image
    struct image_builder *builder; // records applied in this bracket
    struct arena replay_arena;
    uint64_t bytes_since_snapshot; // applied
    raft_index counted;            // entries up to here are in it, barriers and changes included
    mono_us snapshot_at;           // when the last one was made (or the start)
    bool snapshot_wanted;          // the threshold is set to 1
    mono_us snapshot_not_before;   // pause after one that failed
    log_offset damaged; // log or snapshots below this offset have damage on the disk; 0: none is known
    struct deleted_files deleted_files;
    struct clone_check clone_check;
    struct snapshot_take take;
    struct snapshot_look look;
    struct snapshot_fetch fetch;
    struct image *install_image; // of the offer handed to libraft
    struct checkpoint_info install_info;
    struct raft_io_snapshot_put *install_request;
    raft_io_snapshot_put_cb install_cb;

    // leadership
    unsigned short seen_state; // as of the last bracket
    raft_term seen_term;
    raft_id seen_leader;
    raft_term barrier_term;        // term of our own barrier; 0: none asked
    raft_index barrier_index;      // its entry
    bool active;                   // it was applied in this term
    mono_us heard_leader_at;       // last AppendEntries
    raft_term heard_term;          // its term: the library remembers a leader over a vote for another one
    raft_index heard_commit;       // its commit index
    raft_term loss_told;           // term whose leader was said to have lost what is committed; 0: none
    struct raft_transfer transfer; // memory of it
    uint32_t transfer_ticks;       // since it began
    raft_id timeout_now_to;        // transferee that is told to stand once it has everything; 0: none
    struct node_timer takeover_timer;
    raft_id takeover_leader; // whose process died
    int takeover_tries;      // so far
    struct leader_watch watch;
    struct hand_over hand_over;
    struct returning returning;
    struct kafka_roll roll;
    uint64_t append_position; // what the AppendEntries being delivered named as its previous entry; else 0

    // proposals
    struct list proposals; // in libraft, by index
    struct list answers;   // to call
    size_t outstanding;    // bytes of `proposals`
    struct change change;
    struct list change_answers;

    // what the owner was told
    struct node_task publish_task;
    bool publish_posted;
    struct image *told_image;       // last one given to on_image
    log_offset told_high_watermark; // last one given to on_high_watermark
    bool told_active;
    raft_id told_leader;
    raft_term told_term;
    bool told_any;             // on_leadership was called
    bool voters_changed;       // on_voters is due
    log_offset high_watermark; // never goes back

    struct quorum_traffic traffic;
    struct transport transport;
    uint64_t free_bytes; // of the disk, as of the last tick

    // the end
    bool closing;              // quorum_shutdown was called
    bool stopped;              // raft_close finished
    mono_us stop_by;           // transfer no longer than this
    int close_waits;           // log and snapshot jobs still out
    bool close_begun;          // the log's close is queued
    raft_io_close_cb close_cb; // libraft's
    struct node_timer stop_timer;
};

static inline struct quorum *quorum_of_io(struct raft_io *io)
{
    return io->impl;
}

// Do we lead that term? Then nobody else does, and the library must not hear of one: what it notes of a
// leader lies where a leader keeps its own state.
static inline bool quorum__leads_in(const struct quorum *q, raft_term term)
{
    return q->raft.state == RAFT_LEADER && q->raft.current_term == term;
}

// It was formatted with a list of initial controllers, and has never met a leader.
static inline bool quorum__is_unformed(const struct quorum *q)
{
    return q->dynamic && q->current_set && q->log_store->end == 0 && !q->state.lost;
}

// ---- quorum.c ----
void quorum__enter(struct quorum *q); // before a call into libraft
void quorum__leave(struct quorum *q); // after it; sees to what came of it
void quorum__publish_soon(struct quorum *q);
struct voter_set *quorum__voters(const struct quorum *q); // newest set, borrowed; NULL: none known
const struct set_at *quorum__change_at(const struct quorum *q,
                                       raft_index upto); // newest configuration entry at or below
const struct set_at *quorum__set_at(const struct quorum *q,
                                    raft_index upto); // newest of either kind at or below
void quorum__sets_push(struct quorum *q, raft_index index, bool change,
                       struct voter_set *set); // takes a reference
void quorum__sets_cut(struct quorum *q, raft_index from);
void quorum__sets_trim(struct quorum *q, raft_index upto);
void quorum__sets_reset(struct quorum *q, raft_index index, struct voter_set *set);
void quorum__note_space(struct quorum *q);

// ---- raft_io.c, raft_fsm.c ----
void quorum__io_init(struct quorum *q);
int quorum__write_state(struct quorum *q, const struct quorum_state *s, struct errmsg *msg);
void quorum__store_leadership(struct quorum *q);                          // if it has just won
void quorum__store_state(struct quorum *q, const struct quorum_state *s); // or stops the node
// How much longer this member waits before it stands, because votes take time to store.
unsigned quorum__vote_allowance_ms(struct quorum *q, raft_id leader);
void quorum__tick(struct quorum *q); // inside a bracket
void quorum__fsm_init(struct quorum *q);
void quorum__timeout_now_settle(struct quorum *q); // after each bracket
void quorum__image_catch_up(struct quorum *q);     // ends the builder: quorum.image is that of last_applied
int quorum__load(struct quorum *q, struct errmsg *msg); // quorum_load.c: reads the directory

// ---- raft_receive.c: frames of a link that shook hands; non-zero closes it ----
int quorum__receive(struct quorum *q, struct link *l, enum wire_kind kind, struct slice body);
void quorum__deliver(struct quorum *q, struct raft_message *m,
                     raft_id from); // one message into libraft, repaired

// ---- snapshots.c, snapshot_fetch.c ----
void quorum__snapshot_poll(struct quorum *q);    // asks for a snapshot when our rule says so
void quorum__snapshot_start(struct quorum *q);   // writes quorum.take
bool quorum__snapshot_allowed(struct quorum *q); // rule 15
void quorum__snapshots_add(struct quorum *q, const struct snapshot_file *f);
int quorum__fetch_offer(struct quorum *q, struct link *l, struct wire_install *offer); // takes offer->voters
int quorum__fetch_data(struct quorum *q, struct link *l, const struct wire_snapshot_data *d);
void quorum__fetch_link_lost(struct quorum *q, struct link *l);
void quorum__fetch_drop(struct quorum *q);
void quorum__disk_damaged(struct quorum *q, const struct errmsg *why); // found while serving: it is replaced
int quorum__serve_snapshot(struct quorum *q, struct link *l, const struct wire_snapshot_read *r);

// ---- propose.c, membership.c ----
void quorum__proposals_settle(struct quorum *q); // after each bracket
// Submits a batch of ours (raft_malloc, taken). 0: `cb` comes later; ERR_NOTLEADER, ERR_NOSPACE: it does not.
int quorum__submit_batch(struct quorum *q, uint8_t *batch, size_t size, quorum_propose_cb cb, void *data);
bool quorum__peer_is_full(const struct quorum *q, const struct peer *p);
void quorum__barrier(struct quorum *q);       // own barrier of a new term (rule 23)
int quorum__append_barrier(struct quorum *q); // also where the disks are down to their reserve
void quorum__change_settle(struct quorum *q);
bool quorum__promotee_is_away(
    struct quorum *q); // asked at every tick: a promotion that waits for nobody ends
void quorum__change_answer(struct quorum *q, int err, const char *why);

// ---- quorum_kind.c ----
// Raft id of a node on a directory, by the configurations in the log. A zero directory id means static.
raft_id quorum__id_of(const struct quorum *q, node_id node, struct uuid directory_id);
raft_id quorum__peer_id(const struct quorum *q, const struct wire_hello *h); // what this member calls it
bool quorum__is_meant(const struct quorum *q, raft_id expected); // a peer may know this member by that id
// Gives this member the id that it runs under, in a set that was just decoded. `set` may be NULL.
void quorum__name_self(const struct quorum *q, struct voter_set *set);
struct voter_set *quorum__upgraded_voters(struct quorum *q); // a new set; after quorum_check_upgrade
bool quorum__snapshot_lacks_upgrade(const struct quorum *q); // it is applied, and the snapshot still static
// Whether a peer's kind of quorum, id and directory go with ours. 0, or the reason with `why` set.
enum refuse_reason quorum__check_kind(struct quorum *q, const struct wire_hello *h, struct errmsg *why);

// ---- positions.c: between local indexes and the positions on a link with `by_position` ----
// The first two return false if an entry is no longer known, and the message must be dropped.
bool quorum__append_to_positions(const struct quorum *q, struct wire_append *w);
bool quorum__small_to_positions(const struct quorum *q, struct raft_message *m);
void quorum__small_from_positions(const struct quorum *q, struct raft_message *m);
// These return false if the message is malformed or contradicts what is committed.
bool quorum__append_from_positions(const struct quorum *q, struct wire_append *w);
bool quorum__offer_from_positions(const struct quorum *q, struct wire_install *offer); // may be repeated

// ---- store_lease.c ----
void quorum__deleted_files_tick(struct quorum *q);

// ---- take_over.c ----
void quorum__announce_commit(struct quorum *q);
void quorum__leader_process_gone(struct quorum *q, raft_id leader);
void quorum__take_over_stop(struct quorum *q);
// The leader steps down as if `p` had named the higher `term`, and stands in the one after it at once.
bool quorum__can_stand_again(struct quorum *q);
void quorum__stand_again(struct quorum *q, const struct peer *p, raft_term term);
uint64_t quorum__own_rank(struct quorum *q, raft_id leader); // among the voters that could succeed it

// ---- hand_over.c ----
void quorum__hand_over_tick(struct quorum *q);
uint32_t quorum__penalty(const struct quorum *q, const struct peer *p);
bool quorum__holds_back(struct quorum *q); // it leaves the election to a better voter

// ---- leader_watch.c ----
void quorum__watch_heard(struct quorum *q, const struct peer *leader);
void quorum__watch_candidate(struct quorum *q, const struct raft_request_vote *vote); // has asked for a vote
void quorum__watch_link_closed(struct quorum *q, raft_id peer); // the one that the peer had dialled
void quorum__watch_turned(struct quorum *q); // state or term has changed; before seen_term follows
bool quorum__watch_may_append(struct quorum *q, struct peer *to); // asked before each append leaves
void quorum__watch_stop(struct quorum *q);

// ---- quorum_stop.c ----
void quorum__append_done(void *pending); // mlog_done of an append
void quorum__close_settle(struct quorum *q);

#endif
