// SPDX-License-Identifier: Apache-2.0
// The cluster from inside.
#ifndef KRAFT_SIM_CLUSTER_PRIV_H
#define KRAFT_SIM_CLUSTER_PRIV_H

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/format.h"

#define CLUSTER_NODES_MAX 24 // the plan's and restored ones

struct sim_cluster {
    struct sim *sim;                           // whose
    struct sim_node *nodes[CLUSTER_NODES_MAX]; // in order of index
    unsigned count;                            // of them
    unsigned planned;                          // of the plan; the rest was restored under new ids
    char why_unwell[200];                      // answer of cluster_partitions_unwell
};

// A node without a disk; NULL: no room.
struct sim_node *cluster_add_node(struct sim_cluster *c, int roles);
void cluster_draw_dirs(struct sim_node *n);   // directory ids of its disk_number
void cluster_format_node(struct sim_node *n); // its empty disk
void cluster_write_properties(struct sim_node *n);
// The nodes that are the first voters.
bool cluster_is_first_voter(const struct sim_node *n);
void cluster_on_death(void *data, struct world_host *h, enum world_death how);
// meta.properties of a copied disk get the id of the node that the copy is for.
void cluster_rename_disk(struct sim_node *n);
const char *cluster_partitions_unwell(struct sim_cluster *c, const struct image *truth); // NULL: all are well

#endif
