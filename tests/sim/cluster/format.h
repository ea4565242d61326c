// SPDX-License-Identifier: Apache-2.0
// Formatting a simulated node's directories and writing its server.properties, as an operator would.
//
// What kraft-format does to the directories of one node, on the disk of a host. Of a controller the first
// directory also gets the bootstrap checkpoint.
#ifndef KRAFT_SIM_FORMAT_H
#define KRAFT_SIM_FORMAT_H

#include "core/base/strbuf.h"
#include "raft/quorum.h"
#include "storage/vfs.h"

#define FORMAT_DIRS_MAX 4

struct node_format {
    node_id id;                        // node.id
    const char *cluster_id;            // text form
    unsigned dirs_count;               // directories: format_dir_path of each
    struct uuid dirs[FORMAT_DIRS_MAX]; // their directory.id
    bool controller;                   // the first one gets a metadata log
    bool dynamic;                      // kind of the quorum
    bool elr, consumer_protocol;       // eligible.leader.replicas.version and group.version are 1
    bool streams;                      // streams.version is 1
    int16_t transaction_version;       // feature level
    const char *share_group;           // NULL: share groups stay off
    const char *const *share_configs;  // of that group: keys and values, then NULL
    const char *autopilot;             // its mode; NULL: none is set, as in an upgraded cluster
    const struct quorum_voter *voters; // dynamic: the first voters; NULL: it joins a quorum later
    uint32_t voters_count;             // of them
};

const char *format_dir_path(unsigned i); // "/data", "/data1" ...
// A voter that listens on `host` and `port` with the listener CONTROLLER.
struct quorum_voter format_voter(node_id id, struct uuid dir, const char *host, uint16_t port);
// In the node's context; blocks. Everything is synced. Errors: those of the vfs.
int format_node_dirs(struct vfs *fs, const struct node_format *f, struct errmsg *msg);

struct node_listeners {
    node_id id;                            // node.id
    const char *host;                      // its name
    bool broker, controller;               // roles
    uint16_t broker_port, controller_port; // of the listeners PLAINTEXT and CONTROLLER
    unsigned dirs_count;                   // log.dirs
};
// Appends roles, ids, listeners and directories.
void format_properties(struct strbuf *out, const struct node_listeners *l);

#endif
