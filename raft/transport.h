// SPDX-License-Identifier: Apache-2.0
// Connections between the members: dialling, hand-shake, whom a message goes to.
//
// Each member keeps one connection of its own to every other one (an outgoing link), and takes those that
// others make. A request goes over the outgoing link, or an incoming one while there is no other, and its
// answer goes back the same way. A message is queued once or dropped, never sent again: libraft repeats what
// it needs, and a vote must not be delivered twice.
#ifndef KRAFT_RAFT_TRANSPORT_H
#define KRAFT_RAFT_TRANSPORT_H

#include <raft.h>
#include "core/base/list.h"
#include "core/base/node.h"
#include "raft/kafka_voter.h"
#include "raft/message.h"
#include "raft/returning.h"
#include "raft/voter_set.h"

struct quorum;
struct peer;

struct link {
    struct list_node node;   // in transport.links
    struct quorum *q;        // owner
    struct node_conn *conn;  // the connection
    struct peer *peer;       // whose it is; NULL before the hand-shake of an incoming one
    raft_id own_id;          // what the other end calls itself; may differ from peer->id (quorum_kind.c)
    bool outgoing;           // we dialled
    bool ready;              // hand-shake done
    bool closing;            // node_conn_close was called
    bool refused;            // the other end refused us: no hurry to come again
    bool by_position;        // one of the two ends is imported (positions.c)
    struct node_timer hello; // closes it when the hand-shake does not come
};
struct peer {
    struct list_node node; // in transport.peers
    struct quorum *q;      // owner
    raft_id id;            // Raft id
    char address[RAFT_ADDRESS_BYTES];
    node_id node_id;                 // -1 not known
    struct uuid directory;           // of the hand-shake
    struct quorum_endpoint endpoint; // port 0: not known
    uint32_t guess;                  // it is dialled at transport.addresses[guess - 1]; 0: at `endpoint`
    uint8_t rounds;                  // through all of those; picks among the addresses of one name
    bool refused;                    // at `endpoint`, in this round of dials: no hurry with the next one
    char refusal[ERRMSG_BYTES];      // why the last dial at `endpoint` was answered but failed; may be empty
    bool member;                     // a link is kept to it; transport_update decides
    bool dialing;                    // a dial is out
    struct link *out, *in;           // links that shook hands, or are about to (out)
    bool asks_over_in;               // its last request came that way
    bool by_position;                // as in those of the two that are ready
    struct kafka_voter kafka;
    unsigned links;           // that name it, also while they close
    uint32_t retry_ms;        // pause before the next dial
    struct node_timer retry;  // of it
    bool gone_suspected;      // its link broke: a refused dial means that its process is gone
    raft_index commit_sent;   // by quorum__announce_commit
    unsigned short capacity;  // KiB free, from its answers
    bool answered;            // capacity is known
    mono_us heard_at;         // monotonic time of its last answer; 0: never
    mono_us owes_since;       // when the first append since that answer left; 0: none has
    raft_term sent_term;      // with `sent_index`
    raft_index sent_index;    // of the last entry that has left since its last rejection; 0: none
    time_ms last_contact;     // wall clock of its last answer; -1
    time_ms last_caught_up;   // the same, when it had everything; -1
    mono_us snapshot_sent_at; // first of the offers that it has not caught up from yet; 0: none
    mono_us fell_back_at;     // it has answered below its match index since; 0: it has not
    mono_us displaced_at;     // when a link of its own last took the place of a working one
    unsigned displacements;   // in quick succession
    mono_us twins_notice_at;  // of the next notice to the two processes that cause them
    mono_us twins_warn_at;    // of the next warning
    struct peer_report report;
    mono_us refused_until; // see quorum_turn_away
};
struct transport {
    struct list links;                 // link
    struct list peers;                 // peer
    bool closed;                       // no more dials
    char *memory;                      // text of the voter memory file; NULL none
    struct quorum_endpoint *addresses; // copy of opts.addresses
    mono_us warn_at;                   // of the next warning that there is no majority; 0: there is one
};

void transport_init(struct quorum *q);
void transport_update(struct quorum *q); // the set of members or an endpoint changed: dials whom it should
void transport_close(struct quorum *q);  // closes every link
bool transport_idle(const struct quorum *q); // no link and no dial is left
void transport_fini(struct quorum *q);

struct peer *transport_peer(struct quorum *q, raft_id id); // NULL: not known
void transport_forget_offers(struct quorum *q);            // of snapshots: whoever leads next makes its own
bool transport_connected(const struct peer *p);
bool transport_has_twin(const struct quorum *q, const struct peer *p); // see quorum_member
// Queues a frame to a peer; empties `frame`. False: dropped.
bool transport_send(struct peer *p, struct rope *frame);
void transport_answer(struct peer *p, struct rope *frame); // the same for an answer
// `address`: see struct node_dial.
void transport_dial(struct quorum *q, const struct quorum_endpoint *at, uint8_t address, uint32_t magic,
                    void (*done)(struct node_conn *c, int err, void *data), void *data);
struct link *transport_dialed(struct quorum *q, struct node_conn *c); // a link that names no peer
void transport_send_link(struct link *l, struct rope *frame);
void transport_close_link(struct link *l);
// The peer is admitted. The link may be closed all the same, if a twin uses the other one.
void transport_link_ready(struct link *l, const struct wire_hello *h, raft_id id);
void transport_close_counting(struct quorum *q); // closes the links that are not `by_position`
// The connection that asked a peer for its API versions has closed.
void transport_asked(struct peer *p);
// Where this node dials a member.
const struct quorum_endpoint *transport_endpoint(const struct quorum *q, const struct quorum_voter *v);

// ---- handshake.c ----
void handshake_begin(struct link *l, raft_id expected); // of an outgoing link
void handshake_send_refusal(struct link *l, enum refuse_reason reason, const char *words); // and closes it
// Each takes a frame. Non-zero: it is malformed.
int handshake_hello(struct link *l, enum wire_kind kind, struct slice body);
int handshake_refused(struct link *l, struct slice body);

// ---- voter_search.c: voters that are not at the address that the configuration has ----
const struct quorum_endpoint *voter_search_address(const struct peer *p); // where it is dialled
bool voter_search_next(struct peer *p); // moves on to another address; false: back to the first one
// Keeps why a dial has failed, unless it went to a guessed address. NULL: it worked, or nobody answered.
void voter_search_note(struct peer *p, const char *refusal);
void voter_search_report(struct quorum *q); // at every tick: warns while no majority can be reached

// ---- voter_memory.c: which directory id each node id first shook hands with (static quorums) ----
int voter_memory_load(struct quorum *q, struct errmsg *msg);
// 0: known or now written down; ERR_FENCED: another directory id is on record (and `replaced` is not set);
// ERR_NOSPACE: it cannot be written down now.
// Blocks on a small synced write at the first meeting.
int voter_memory_check(struct quorum *q, node_id node, struct uuid directory, bool replaced,
                       struct errmsg *msg);

#endif
