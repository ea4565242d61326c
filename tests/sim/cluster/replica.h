// SPDX-License-Identifier: Apache-2.0
// Looks up a running broker's replica from outside the node, without locks or references.
#ifndef KRAFT_SIM_REPLICA_H
#define KRAFT_SIM_REPLICA_H

#include "core/server/replica_manager/replica_internal.h"
#include "tests/sim/cluster/cluster.h"

static inline struct sim_node *sim_broker(const struct sim *s, broker_id id)
{
    return sim_cluster_node(s->cluster, (unsigned)(id - 1));
}

// NULL if the broker is down, has no such replica, or its log is offline. Valid until the world runs on.
static inline const struct partition *sim_node_replica(const struct sim_node *n, struct uuid topic,
                                                       partition_id index)
{
    if (!n || !n->server || n->stopped || !n->server->broker_ready || !n->server->broker.replicas)
        return NULL;
    const struct topic_replicas *t = hmap_get_uuid(&n->server->broker.replicas->topics, topic);
    const struct partition *p = t && index < t->slots_count ? t->slots[index] : NULL;
    return p && p->log && !log_dir_is_offline(plog_dir(p->log)) ? p : NULL;
}

#endif
