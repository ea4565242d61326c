// SPDX-License-Identifier: Apache-2.0
// What `kraft-admin migrate check` learns about an Apache Kafka cluster.
#ifndef KRAFT_TOOLS_ADMIN_MIGRATE_H
#define KRAFT_TOOLS_ADMIN_MIGRATE_H

#include "tools/kraft-admin/session/admin.h"
#include "tools/migration/findings.h"

#define MIGRATE_NODES_MAX 4096

struct migrate_node {
    node_id id;
    bool broker;         // a live one
    bool voter;          // of the controller quorum
    bool kraft;          // known to run Kraft already
    bool config_read;    // its settings were reviewed
    const char *release; // "3.9"; NULL if it is not known
};

struct migrate_cluster {
    struct slice id;                              // cluster id
    bool zookeeper;                               // it still uses ZooKeeper
    bool dynamic;                                 // kraft.version is at least 1
    int16_t metadata_version;                     // finalized; 0 unknown
    int16_t share_version;                        // finalized
    node_id leader;                               // the active controller; -1 unknown
    struct migrate_node nodes[MIGRATE_NODES_MAX]; // sorted by id
    unsigned count;                               // of them
    struct findings findings;                     // what is in the way
};

// Sends only requests that read. What cannot be read becomes a blocker. Returns an exit code other than
// ADMIN_OK only if the cluster does not answer at all.
int migrate_survey(struct admin *a, struct migrate_cluster *c);

// "zookeeper", "single-node", "separate-controllers", "combined-nodes", or "unknown" without a quorum.
const char *migrate_layout(const struct migrate_cluster *c);
json_t *migrate_steps(const struct migrate_cluster *c); // an array of texts

#endif
