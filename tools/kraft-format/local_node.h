// SPDX-License-Identifier: Apache-2.0
// The stopped node on whose directories the commands for repairs work.
#ifndef KRAFT_TOOLS_FORMAT_LOCAL_NODE_H
#define KRAFT_TOOLS_FORMAT_LOCAL_NODE_H

#include "core/recovery/metadata_copy.h"
#include "raft/found.h"
#include "storage/format/meta_properties.h"
#include "tools/kraft-format/command.h"

struct local_node {
    struct format_options options;         // --config and --override
    struct server_config *config;          // of the node
    struct vfs *fs;                        // disk
    struct meta_dirs dirs;                 // as found; some or all may be unformatted
    struct meta_dir *metadata;             // the one with the metadata log
    char *log_path;                        // its __cluster_metadata-0
    struct vfs_file *locks[META_DIRS_MAX]; // of `dirs`; NULL none
    struct uuid directory_id;              // that `metadata` has, or is to get
    bool running;                          // a server holds a lock
};

// Loads the configuration and locks the directories. Returns an enum format_exit, and prints the reason of
// any other than FORMAT_OK; *out is NULL then. A running node is refused unless `may_run`.
int local_node_open(const struct args *args, bool may_run, struct local_node **out);
void local_node_close(struct local_node *n); // NULL is allowed

// Creates the directories, so that most failures come before anything else has changed.
int local_node_prepare(struct local_node *n, struct errmsg *msg);
// Replaces the metadata log as raft_found does, formats the directories that need it, and prints where the
// old log is. Sets the time in `f`.
int local_node_found(struct local_node *n, struct raft_founding *f, struct errmsg *msg);

// Prints the message of an error and returns the exit status for it.
int local_node_exit(int err, const struct errmsg *msg);
time_ms local_node_now(void);

#endif
