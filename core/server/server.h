// SPDX-License-Identifier: Apache-2.0
// A node, assembled: a broker, a controller or both, from everything below.
//
// Life: server_create (opens and locks directories, recovers logs; blocks), server_start (loops begin to
// work; the rest happens on them), server_stop (controlled shutdown; `stopped` when it is over), then the
// owner ends the loops (node_shutdown), then server_free (closes the logs, writes the clean-stop marks).
#ifndef KRAFT_SERVER_SERVER_H
#define KRAFT_SERVER_SERVER_H

#include "core/base/node.h"
#include "core/base/uuid.h"
#include "core/server/request/ip_limits.h"

struct budget;
struct image;
struct log_sink;
struct server;
struct server_config;
struct start_check;
struct tls_provider;
struct vfs;

struct server_opts {
    struct node *node;                  // the world
    struct vfs *fs;                     // disk
    struct log_sink *log;               // may be NULL
    struct tls_provider *tls;           // NULL if no listener uses TLS
    struct start_check *start_check;    // may be NULL
    const struct sasl_system *sasl;     // may be NULL without OAUTHBEARER and JAAS files
    const struct server_config *config; // outlives the server
    unsigned cores;                     // that the process may use; 0 = 1
    unsigned data_loops;                // loops for broker listeners; 0 = those of the thread plan
    unsigned open_files_max;            // descriptors that the logs can always have; 0 = 8192
    uint64_t machine_bytes;             // memory of the machine or container; 0 = 1 GiB
    const char *cluster_id;             // of meta.properties; copied
    const struct uuid
        *log_dir_ids; // directory.id of each of config->log_dirs; copied; zero for one that cannot be read
    struct uuid metadata_dir_id; // directory.id of config->metadata_log_dir
    time_ms trial_start;         // for server_check_sasl: when the start would be; 0: unknown
    bool disk_replaced;          // this node's disk was replaced on purpose (static quorum)
    host_lookup *lookup;         // resolves host names in connection limits; may be NULL
    void (*running)(void *data); // serving: unfenced, or, without a broker role, the quorum is up; may be
                                 // NULL; any thread
    void (*stopped)(void *data); // server_stop is over; any thread
    void (*restart)(void *data); // asks the owner to stop the server and create it again; may be NULL
    unsigned (*lend_files)(void *data, unsigned wanted); // see struct file_lender; may be NULL
    void *data;                                          // first argument

    struct disk_stats *disk_stats; // for each of config->log_dirs; may be NULL
    struct object_store *store; // of tiered storage; may be NULL. Outlives the server; server_stop cancels it
};

int server_create(const struct server_opts *opts, struct server **out, struct errmsg *msg);
// Checks the SASL settings as server_create would, without fetching keys or tokens. Needs no opts->node.
int server_check_sasl(const struct server_opts *opts, struct errmsg *msg);
int server_start(struct server *s, struct errmsg *msg); // opens the listeners. Errors: those of node_listen
void server_stop(struct server *s);                     // any thread; once
void server_free(struct server *s);

// The memory budget that a server with this configuration has.
void server_size_budget(const struct server_config *config, uint64_t machine_bytes, struct budget *out);

// A loop for small tasks of the program (signals).
struct node_loop *server_signal_loop(const struct server *s);

// Port that a listener got, by name (tests listen on port 0). 0: no such listener.
uint16_t server_listener_port(const struct server *s, const char *name);

// On the signal loop: calls `each` for the hosts of the voters and the running brokers; for some more than
// once.
typedef void server_host_cb(struct node_loop *loop, const char *host);
void server_each_peer_host(struct server *s, server_host_cb *each);

#endif
