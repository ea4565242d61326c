// SPDX-License-Identifier: Apache-2.0
// Brokers that differ in their files and disks, in plans that are `uneven`.
#ifndef KRAFT_TESTS_SIM_CLUSTER_UNEVEN_H
#define KRAFT_TESTS_SIM_CLUSTER_UNEVEN_H

#include "tests/sim/cluster/cluster.h"

// The defaults of topics for this start of the node.
void sim_uneven_file(const struct sim_node *n, struct config_values *values);
// Whether only brokers with edited files are registered, and the cluster has taken over their retention.
bool sim_uneven_edit_applies(const struct image *image);
// `has_faults`: the time of faults has not ended.
void sim_uneven_disk(struct sim_node *n, bool has_faults);

#endif
