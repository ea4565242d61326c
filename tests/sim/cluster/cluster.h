// SPDX-License-Identifier: Apache-2.0
// The cluster under test: hosts of the world with production servers on them, made as a plan says.
//
// Node i of the plan: controllers 0 .. first, then observers, then brokers. Hosts are named "n<i>", node.id
// is i + 1 (a restored disk under a new id gets a host and id of its own). Broker listeners are on port 9092,
// controller listeners on 9093. Every node is the production assembly (server_create).
#ifndef KRAFT_SIM_CLUSTER_H
#define KRAFT_SIM_CLUSTER_H

#include "core/base/logline.h"
#include "core/base/strbuf.h"
#include "core/server/server_priv.h"
#include "tests/sim/sim.h"

#define SIM_BROKER_PORT 9092
#define SIM_CONTROLLER_PORT 9093
#define SIM_CLONE_HOST "clone" // on which a copy of any node may run
#define SIM_CLUSTER_ID "4L6g3nShT-eMCtK--X86sw"

// The second cluster of a mirror plan has another id, and its hosts are "m<i>".
static inline const char *sim_cluster_id(const struct sim *s)
{
    return s->site ? "c3RhbmRieS1vZi1rcmFmdA" : SIM_CLUSTER_ID;
}
static inline char sim_host_letter(const struct sim *s)
{
    return s->site ? 'm' : 'n';
}

enum sim_role { SIM_CONTROLLER = 1, SIM_BROKER = 2 };

struct sim_node {
    struct sim *sim;
    unsigned index;          // of the plan's nodes; more for restored ones
    node_id id;              // node.id
    int roles;               // enum sim_role
    struct world_host *host; // machine
    struct uuid dirs[4];     // directory.id of each log directory, as formatted; the first is the metadata's
    unsigned dirs_count;     // of them
    unsigned disk_number;    // of the disk it has: rises with each wipe or restore
    struct server *server;   // running assembly; NULL: down
    struct server_config *config; // of it
    struct object_store *store;   // of it; NULL none
    uint64_t life;                // number of this start
    bool running;                 // `running` was called in this life
    bool stopped;                 // `stopped` was called
    bool superseded;              // a voter from before a recovery; clients and checkers do not see it
    unsigned reclaims;            // how often the operator has reclaimed its id for its present disk
    bool lost_power;              // and has not recovered its logs since
    bool wanted;                  // the plan wants it up
    int create_error;             // of the last start; why in create_message
    struct errmsg create_message;
    struct log_sink log;         // sends NOTE_LOG
    uint64_t harmed_until_ms;    // the end of the last fault of its disk that can cost files
    uint64_t unpowered_until_ms; // and of its last power cut
    bool has_lacked_files;       // at some time, it could open no more
    uint64_t down_since_ms;      // when it went down
    // What follows is the cluster's own.
    struct strbuf properties; // server.properties
    bool booted;              // a process runs, from world_boot to its death
    bool stopping;            // server_stop was called in this life
    bool joins_later;         // a controller whose directory is formatted without first voters
    bool disk_replaced;   // static quorum: starts say --disk-replaced, since a peer may not have met the new
                          // disk yet
    bool foreign;         // its disk says that it is another node's
    bool dying;           // sim_node_crash is at work: it tells the cause itself
    bool at_call_machine; // what sim_node_crash_at_call asked for
    struct sim_held left; // what the last orderly stop did not give back
    struct world_disk *saved;  // by sim_node_save; NULL: none
    struct uuid saved_dirs[4]; // of it
    unsigned saved_dirs_count; // of it
};

// Makes hosts, formats every node. Nothing is started. Takes the world's death hook (world_set_death) for
// itself: deaths become notes by sim_node_gone.
struct sim_cluster *sim_cluster_new(struct sim *s);
void sim_cluster_free(struct sim_cluster *c); // before the world goes
unsigned sim_cluster_count(const struct sim_cluster *c);
struct sim_node *sim_cluster_node(struct sim_cluster *c, unsigned i);
struct sim_node *sim_cluster_host_node(struct sim_cluster *c, const struct world_host *h); // NULL: a client's

// Life. All from outside of the world's events.
//
// A start does what kraft-server does: configuration, directories checked and completed, server. One that
// fails is a NOTE_NODE_UP with its error, and the node is down; one in which the process dies is a
// NOTE_NODE_DOWN. Nothing happens where the node is up.
void sim_node_start(struct sim_node *n);
// Where the node is down already, a machine's crash still takes from its disk what was not synced: then it is
// noted as down once more.
void sim_node_crash(struct sim_node *n, bool machine);
void sim_node_power_off(
    struct sim_node *n); // machine's crash of which no peer learns; ends at the next start
void sim_node_crash_at_call(struct sim_node *n, uint64_t calls, bool machine); // world_crash_at_call
// Begins an orderly stop; it is over when n->server is NULL: the logs were closed and marked, as kraft-server
// does. Nothing happens where the node is down or stopping.
void sim_node_stop(struct sim_node *n);
// The node's process is no more: a note. The cluster calls it for every death that the world tells of.
void sim_node_gone(struct sim_node *n, enum sim_cause cause);
bool sim_node_is_up(const struct sim_node *n);
// Whether `b`, which may be NULL, is the registration of its present process. After a power cut, that process
// can wait for a whole session of the former one.
bool sim_node_is_registered(const struct sim_node *n, const struct image_broker *b);
// The node is down. Wipes its disk and formats it anew, as an operator would: same node id, new directory
// ids. A controller of a dynamic quorum joins later; a voter of a static one starts with --disk-replaced.
void sim_node_wipe(struct sim_node *n);
void sim_node_save(struct sim_node *n); // what a power cut would leave now; it may run
// The node is down. Its disk becomes what it was at sim_node_save; false: nothing was saved.
bool sim_node_restore_old(struct sim_node *n);
// A new node, down, on a new host, whose disk is that copy; `renamed`: with the new node.id in its
// meta.properties, else the start must be refused. NULL: nothing was saved, or there is no room.
struct sim_node *sim_node_restore_as_new(struct sim_node *n, bool renamed);

// Views for checkers; NULL or -1 where the node has none. Valid until the world runs on.
const struct image *sim_node_image(struct sim_node *n); // newest committed (controller) or published (broker)
// Offset of the oldest image that a loop of this broker answers clients from; -1: it does not serve.
log_offset sim_node_answers_from(const struct sim_node *n);
struct quorum *sim_node_quorum(struct sim_node *n);           // controllers
struct sim_node *sim_cluster_active(struct sim_cluster *c);   // serving controller; NULL none
void sim_node_held(struct sim_node *n, struct sim_held *out); // frees what the node keeps for reuse
unsigned sim_node_segments(const struct sim_node *n);         // of a running broker's logs and remote cache
bool sim_node_has_tails(const struct sim_node *n);            // log tails in memory
bool sim_node_serves_pipelines(const struct sim_node *n);     // to distant followers
unsigned sim_node_dirs_offline(struct sim_node *n); // directories that a running broker has given up
// What a running broker should have done by itself this long ago, and has not; NULL: nothing. `earlier` is
// the metadata that was committed then.
const char *sim_node_neglects(struct sim_node *n, uint64_t patience_ms, const struct image *earlier);
bool sim_node_failures_are_known(struct sim_node *n); // to the active controller, of these directories
// The directory by which the active controller knows the member of this id (a voter, or one that becomes
// one).
bool sim_cluster_member_dir(struct sim_cluster *c, node_id id, struct uuid *dir);
// Everything wanted is up, unfenced, at one offset. A controller that is neither a broker nor a member of
// the quorum (an observer, a wiped or a removed one) only has to be up.
bool sim_cluster_nodes_are_well(struct sim_cluster *c, const char **why_not);
// The nodes are well, and every replicated partition has a leader, a whole ISR and no running reassignment.
bool sim_cluster_is_well(struct sim_cluster *c, const char **why_not);
// The node that has this role (PLAN_NODE_MOVE_...) in a running reassignment; NULL: none runs.
struct sim_node *sim_cluster_mover(struct sim_cluster *c, int role);

#endif
