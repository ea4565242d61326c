// SPDX-License-Identifier: Apache-2.0
// Collects the copies of the cluster metadata: from this node's disk, from files, and from running nodes.
#ifndef KRAFT_TOOLS_FORMAT_SURVEY_H
#define KRAFT_TOOLS_FORMAT_SURVEY_H

#include "tools/client/copy_file.h"
#include "tools/kraft-format/local_node.h"

#define SURVEY_NODES_MAX 4096
#define SURVEY_LOGINS_MAX 4 // --command-config, the inter-broker listener, the controller listener, plaintext

// The options that survey_open reads, for a command's table.
#define SURVEY_OPTIONS                                                                                       \
    {"config,c", "FILE", "this controller's server.properties (required)"},                                  \
        {"override", "KEY=VALUE", "override a key of that file; repeatable"},                                \
        {"bootstrap-server,b", "HOST:PORT",                                                                  \
         "running brokers to ask, separated by commas; the rest are found"},                                 \
        {"command-config", "FILE",                                                                           \
         "client properties for the brokers (default: this node's own credentials)"},                        \
        {"cluster-id,t", "ID", "refuse nodes and files of any other cluster (default: this node's)"},        \
        {"timeout", "SECONDS", "how long to wait for a node (default: 30)"},                                 \
    {                                                                                                        \
        "dry-run", NULL, "compare and check everything without changing anything"                            \
    }

struct surveyed {
    node_id id;                           // -1: a backup, or an address that has not answered
    bool is_broker, is_controller;        // as far as is known
    const char *where;                    // path or address
    struct metadata_copy *copy;           // NULL: it could not be read
    const char *remark;                   // why not, or what is wrong with the copy; NULL none
    const char *unread;                   // intact records behind damage in the copy; NULL none
    bool may_run;                         // the copy is from a file, and the node has not been asked yet
    bool named;                           // its address is in --bootstrap-server
    const char *host;                     // of a running node; else NULL
    uint16_t port;                        // the same
    const struct kclient_security *login; // the same
};

struct survey {
    struct local_node *local;                          // borrowed
    struct arena arena;                                // of all texts
    const char *cluster_id;                            // NULL until it is known
    const char *bootstrap;                             // --bootstrap-server; NULL none
    bool with_logs;                                    // brokers list their logs
    bool with_records;                                 // running nodes send their whole copy
    int timeout_ms;                                    // --timeout
    int64_t waiting_since_ms;                          // of survey_try_again; 0 before
    const char *client_file;                           // --command-config; NULL none
    struct config_values client;                       // its properties
    struct kclient_security logins[SURVEY_LOGINS_MAX]; // in order of preference for brokers
    unsigned logins_count;                             // of them
    const struct kclient_security *controller_login;   // one of them
    const char *listener;                              // of the first broker that answered; NULL none
    struct surveyed *nodes;                            // SURVEY_NODES_MAX, in the order of discovery
    size_t count;                                      // of them
};

void survey_init(struct survey *s, struct local_node *local); // for this node's disk only
// The same with SURVEY_OPTIONS. Returns an enum format_exit, having printed any error. Call survey_close in
// any case.
int survey_open(struct survey *s, struct local_node *local, struct args *args);
void survey_close(struct survey *s);

// This node's directories. Damage is only noted, since other copies may be whole.
int survey_read_local(struct survey *s, struct errmsg *msg);
// A file of `export` or `quorum backup`, a snapshot, a metadata log or the directory that holds one. With
// `as_backup` it stands for no node.
int survey_read_path(struct survey *s, const char *path, bool as_backup, struct surveyed **out,
                     struct errmsg *msg);
// Asks the configured controllers, --bootstrap-server, and every node that a copy names.
int survey_ask_network(struct survey *s, struct errmsg *msg);
// For a state that passes by itself: pauses and forgets all nodes, so that the caller can collect them again.
// The first call prints what is `awaited`. False: --timeout has passed since then, and nothing is forgotten.
bool survey_try_again(struct survey *s, const char *awaited);
// The metadata of a running node that has answered without its records; the caller owns it. NULL: it is not
// to be had.
struct image *survey_fetch_image(const struct survey *s, const struct surveyed *node);
// Has every running broker refuse controllers below `term`. ERR_STATE: one has moved on since it was asked.
int survey_fence_brokers(struct survey *s, leader_epoch term, struct errmsg *msg);

struct surveyed *survey_find(const struct survey *s, node_id id); // NULL none
void survey_print(const struct survey *s, const struct surveyed *chosen);

// For the survey's own files.
struct surveyed *survey__add(struct survey *s, node_id id, const char *where); // NULL: too many
// Gives the copy (mem_alloc) to the node, or frees it. ERR_INVALID: it is of another cluster.
int survey__take(struct survey *s, struct surveyed *node, struct metadata_copy *copy, struct errmsg *msg);
struct metadata_copy *survey__new_copy(void);
void survey__free_copy(struct metadata_copy *copy); // NULL is allowed

#endif
