// SPDX-License-Identifier: Apache-2.0
// The steps that move a cluster of a given layout from Apache Kafka to Kraft.
#include "core/base/strbuf.h"
#include "tools/kraft-admin/controllers/migrate.h"

#define SWAP                                                                                                 \
    "stop Kafka with SIGTERM, run 'kraft-format adopt --config FILE' if the dry run asked for it, and "      \
    "start "                                                                                                 \
    "'kraft-server FILE' as the same user"

struct census {
    unsigned voters, combined, brokers; // `brokers` includes combined nodes
    unsigned left;                      // nodes that are not known to run Kraft
};

static struct census count_nodes(const struct migrate_cluster *c)
{
    struct census n = {0};
    for (const struct migrate_node *node = c->nodes; node < c->nodes + c->count; node++) {
        n.voters += node->voter;
        n.brokers += node->broker;
        n.combined += node->voter && node->broker;
        n.left += !node->kraft;
    }
    return n;
}

const char *migrate_layout(const struct migrate_cluster *c)
{
    struct census n = count_nodes(c);
    if (c->zookeeper || n.voters == 0)
        return c->zookeeper ? "zookeeper" : "unknown";
    if (n.combined == 0)
        return "separate-controllers";
    return c->count == 1 ? "single-node" : "combined-nodes";
}

static void add(json_t *steps, const char *text)
{
    json_array_append_new(steps, json_string(text));
}

// The voters or the other nodes that remain to be moved, with the active controller last.
static void list_nodes(const struct migrate_cluster *c, bool voters, struct strbuf *out)
{
    strbuf_clear(out);
    for (int last = 0; last < 2; last++)
        for (const struct migrate_node *n = c->nodes; n < c->nodes + c->count; n++)
            if (n->voter == voters && !n->kraft && (n->id == c->leader) == last)
                strbuf_printf(out, "%s%d", out->len > 0 ? ", " : "", n->id);
}

static void add_voter_steps(const struct migrate_cluster *c, struct census n, const char *ids, json_t *steps)
{
    if (n.voters == 1) {
        json_array_append_new(
            steps, json_sprintf("Move node %s: " SWAP ". %s", ids,
                                c->count == 1 ? "The cluster is down in between."
                                              : "In between, the other brokers keep serving, but no leader, "
                                                "ISR or topic can change."));
        return;
    }
    json_array_append_new(
        steps,
        json_sprintf("Move the %s one at a time, best with the active controller last (%s): " SWAP ".%s",
                     n.combined > 0 ? "combined nodes" : "controllers", ids,
                     n.combined > 0 ? " After each, wait until all replicas are in sync." : ""));
    json_array_append_new(
        steps, json_sprintf("Do not pause between the voters. Kraft's take over once %u of the %u run Kraft, "
                            "and until all do, the quorum tolerates %s.",
                            n.voters / 2 + 1, n.voters,
                            n.voters > 4 ? "few further failures or none" : "no further failure"));
}

static void add_zookeeper_steps(json_t *steps)
{
    add(steps, "Upgrade the brokers to Kafka 3.9.");
    add(steps, "Migrate the cluster from ZooKeeper to KRaft as Kafka 3.9's manual describes.");
    add(steps, "Finalize that migration: remove zookeeper.metadata.migration.enable from the controllers and "
               "restart them.");
    add(steps, "Run this check again.");
}

json_t *migrate_steps(const struct migrate_cluster *c)
{
    json_t *steps = json_array();
    struct census n = count_nodes(c);
    if (c->zookeeper) {
        add_zookeeper_steps(steps);
        return steps;
    }
    if (n.left == 0)
        return steps;
    if (c->findings.totals[FINDING_BLOCKER] > 0)
        add(steps, "Resolve the blockers and run this check again.");
    if (n.voters == 0)
        return steps;
    add(steps,
        "On each node, run 'kraft-format adopt --config FILE --dry-run' with Kafka's server.properties. "
        "Kafka can keep running.");
    add(steps, c->dynamic ? "Until the move is complete, do not add or remove voters, and do not format any "
                            "directory."
                          : "Keep controller.quorum.voters as it is on every node, and do not format any "
                            "directory.");
    struct strbuf ids = {0};
    list_nodes(c, false, &ids);
    if (ids.len > 0)
        json_array_append_new(steps, json_sprintf("Move the brokers one at a time (%s): " SWAP
                                                  ". After each, wait until all replicas are in sync.",
                                                  ids.data));
    list_nodes(c, true, &ids);
    if (ids.len > 0)
        add_voter_steps(c, n, ids.data, steps);
    strbuf_fini(&ids);
    add(steps, "Check the result with 'kraft-admin cluster'. Raise no feature level while you may still want "
               "to go back to Kafka.");
    return steps;
}
