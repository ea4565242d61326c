// SPDX-License-Identifier: Apache-2.0
// A controller quorum in a simulated world, with the checks that hold at every step. Verbs for the tests.
#ifndef KRAFT_TEST_RAFT_CLUSTER_H
#define KRAFT_TEST_RAFT_CLUSTER_H

#include "core/base/logline.h"
#include "core/base/uuid.h"
#include "raft/format.h"
#include "raft/message.h"
#include "raft/quorum.h"
#include "raft/quorum_state.h"
#include "tests/sim/world/world.h"
#include "tests/unit/raft/cluster_watch.h"

#define CLUSTER_MAX 7
#define CLUSTER_PORT 9093
#define CLUSTER_DIR "data/__cluster_metadata-0"
#define CLUSTER_ID "4L6g3nShT-eMCtK--X86sw"

struct cluster;
// What another member has told this one, or was told by it.
struct server_told {
    bool answered;           // an AppendEntries message
    unsigned short capacity; // KiB of free space that it names
    raft_index offered;      // newest snapshot that it was offered
    raft_term offered_term;  // in which; 0: none, or it has it
    mono_us offered_at;      // since when it is offered one
};
struct server {
    struct cluster *c;         // owner
    unsigned number;           // 0..
    struct world_host *host;   // machine
    struct quorum *q;          // NULL: down
    struct node_loop *loop;    // its loop
    struct uuid directory;     // its directory id
    bool formatted;            // directory was written
    bool active;               // last on_leadership
    node_id leader;            // the same
    leader_epoch term;         // the same; never goes back over restarts
    log_offset image_end;      // last on_image
    log_offset checked;        // log bytes compared up to here in this life
    bool misses_leader;        // what its owner answers to is_missing
    bool cut_off;              // last on_cut_off
    bool stopped;              // hooks.stopped came
    int create_err;            // of the last start
    struct errmsg why;         // of it
    log_offset high_watermark; // of this life
    uint64_t commit;           // commit index, of this life
    uint32_t endpoints_more;   // that it was given by cluster_update, as last asked for
    uint64_t memory_left;      // bytes of the node after an orderly stop
    const char *cluster_id;    // NULL: the cluster's
    bool saw_upgrade;          // it has had a dynamic snapshot
    bool disk_replaced;        // of its options
    bool unlisted;             // it starts without controller.quorum.voters, and is formatted as dynamic
    uint16_t port;             // of its listener; 0: CLUSTER_PORT
    struct quorum_state kept;  // newest term and vote it gave out; over restarts
    log_offset snapshot_seen;  // end of the last snapshot whose file was compared
    struct member_watch watch; // of this life
    bool tight;                // its last tick saw less free space than its reserve
    raft_index commit_falls;   // by so much when the library asks for the next snapshot; 0: as it is
    // By number; of this life.
    struct server_told told[CLUSTER_MAX];
};
struct acked {
    unsigned id;     // of the proposal
    log_offset base; // its offset
};
// A committed batch, as the first member showed it.
struct seen_batch {
    log_offset base, next;  // offsets
    uint32_t crc;           // of the batch
    leader_epoch epoch;     // its term
    uint8_t *bytes;         // of it, until it was replayed
    size_t size;            // of them
    uint64_t low, high;     // hash of the image after it; set once replayed
    struct voter_set *conf; // of a configuration entry, else NULL; set once replayed
};
// An image that a member published, until it can be compared.
struct seen_image {
    unsigned server;    // whose
    log_offset end;     // end offset
    uint64_t low, high; // hash
};
// A message with entries that a member sent, for a test that repeats it.
struct kept_append {
    uint8_t *bytes; // whole frame; NULL: none yet
    size_t len;     // of it
};
#define CLUSTER_APPENDS 16 // newest ones that are kept
// A batch that a leader has sent.
struct sent_batch {
    log_offset base;    // offset
    leader_epoch epoch; // its term; 0: none
    uint32_t crc;       // of the batch
};
#define CLUSTER_SENT 4096 // offsets in a row of which the last one is known
struct cluster_opts {
    unsigned voters;         // first ones
    unsigned servers;        // in all
    bool dynamic;            // kind of quorum
    uint32_t snapshot_bytes; // 0: none
    uint32_t election_ms;    // timeout
    uint32_t fetch_bytes;    // chunk of a snapshot fetch
    int64_t retention_bytes; // 0: default
    uint32_t segment_bytes;  // 0: default
    uint32_t trailing_bytes; // 0: default
    uint32_t append_bytes;   // 0: default
    uint32_t records_max;    // of a proposal, so that offsets and indexes drift apart; 0: one
    bool search;             // every member is given the present addresses of all
    uint32_t silence_ms;     // 0: the election timeout alone replaces a silent leader
};
struct cluster {
    struct world *w;
    struct cluster_opts opts;
    struct server servers[CLUSTER_MAX];
    unsigned count;
    int leader_of_term[4096]; // server + 1
    int heard_in_term[4096];  // server + 1 that spoke as the leader of that term
    struct acked *acked;      // committed proposals
    size_t acked_count, acked_cap;
    struct seen_batch *batches; // by order of base
    size_t batches_count, batches_cap;
    size_t replayed;           // batches from offset 0 on that `reference` holds
    size_t probes;             // reads at some offset so far
    struct image *reference;   // replay of them
    struct seen_image *images; // not yet compared
    size_t images_count, images_cap;
    unsigned proposed, failed, unknown; // counters
    struct attempt *attempts;           // proposals ever made
    size_t bytes_proposed;              // large images are compared at some offsets only
    unsigned changes_done;              // answers of membership changes
    int change_err;                     // of the last one
    char change_why[256];
    unsigned no_quorum_warnings; // logged by any member
    bool stops_allowed;          // a server may stop itself (failing disks): it counts as crashed then
    struct log_sink log;         // fails the test when a member finds a message of another one malformed
    bool malformed_allowed;      // ... unless the test says nonsense itself
    node_id stranger;            // ... or this node does; 0: none
    struct kept_append appends[CLUSTER_APPENDS]; // while there is a stranger
    unsigned appends_count;                      // ever kept
    struct world_host *stranger_host;            // whence it dials; NULL: not yet
    struct sent_batch sent[CLUSTER_SENT];        // by offset, from the first one on again
    bool frame_by_position;                      // the frame that is being checked has positions for indexes
    bool loud;                                   // print what happens
    // Replayed batches whose configuration was compared with the one before, and the last configuration.
    size_t ruled;
    const struct voter_set *ruled_set;
    // Every frame between two members, from inside of the sender; NULL: nobody looks.
    void (*on_frame)(void *data, const struct server *from, const struct server *to, const uint8_t *frame,
                     size_t len);
    void *on_frame_data;
};

// Says which check failed (`checker: NAME`) and why, and fails the test.
#define cluster_fail(checker, ...)                                                                           \
    do {                                                                                                     \
        printf("checker: %s\n", checker);                                                                    \
        (void)fflush(stdout);                                                                                \
        fail_msg(__VA_ARGS__);                                                                               \
    } while (0)

struct cluster *cluster_new(uint64_t seed, const struct cluster_opts *o);
void cluster_free(struct cluster *c);
void cluster_start(struct cluster *c, unsigned i); // formats at the first time
void cluster_start_all(struct cluster *c);         // the voters
void cluster_crash(struct cluster *c, unsigned i, bool machine);
void cluster_stop(struct cluster *c, unsigned i); // orderly; runs until it is down
void cluster_run(struct cluster *c, uint64_t ms);
int cluster_active(const struct cluster *c);              // server number, -1 none
bool cluster_wait_active(struct cluster *c, uint64_t ms); // a server that is up is active
// Proposes one small record at the active server. Answers quorum_propose's code, ERR_NOTLEADER without an
// active one.
int cluster_propose(struct cluster *c);
int cluster_propose_bytes(struct cluster *c, size_t bytes);
bool cluster_commit(struct cluster *c, unsigned n,
                    uint64_t ms); // n proposals, one after the other, all acknowledged
// Everything up and reachable: a leader, equal ends everywhere, every acknowledged proposal in every image.
void cluster_settle(struct cluster *c, uint64_t ms);
void cluster_check_acked(struct cluster *c, unsigned i);
struct quorum_voter cluster_voter(const struct cluster *c, unsigned i);
void cluster_add(struct cluster *c, unsigned i);
void cluster_remove(struct cluster *c, unsigned i);
void cluster_update(struct cluster *c, unsigned i); // gives a voter one more endpoint, or takes it away
void cluster_upgrade(struct cluster *c);            // asks the active server to make the quorum dynamic
bool cluster_wait_change(struct cluster *c, unsigned done, uint64_t ms); // changes_done reaches `done`

// ---- cluster_check.c: what must hold at every step
// ---------------------------------------------------------------
void cluster_check(struct cluster *c); // after each step, from outside of events
void cluster_check_image(struct server *s, const struct image *img, log_offset end); // when one is published
void cluster_check_leader(struct server *s, bool active, node_id leader, leader_epoch term);
void cluster_check_start(struct server *s); // a member that started against what it said in earlier lives
void cluster_check_keep(struct server *s);  // remembers what it said, before it goes
// Every frame that a member sends: what it promises must be on its disk, safe from a power cut.
void cluster_check_frame(struct server *s, const uint8_t *frame, size_t len);
// The index at server `s` for an index field of the frame that is being checked; 0: it has no such entry.
raft_index cluster_frame_index(const struct server *s, uint64_t field);
void cluster_check_free(struct cluster *c);

// ---- cluster_rules.c: what a member keeps to, asked at the same times
// ---------------------------------------------------
void cluster_rules(struct cluster *c);
void cluster_rules_start(struct server *s);
void cluster_rules_frame(struct server *s, const struct server *to, const uint8_t *frame, size_t len);
void cluster_rules_recv(struct quorum *q, const struct raft_message *m); // before the library gets it
void cluster_rules_received(struct quorum *q);                           // and after
void cluster_rules_proposed(const struct server *s);                     // it has accepted a proposal

#endif
