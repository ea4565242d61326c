// SPDX-License-Identifier: Apache-2.0
// loops-load-no-logs: a data loop never reads an idle log from the disk; see storage/log/log.h.
//
// The linker routes the two ways into a load through this file.
#include "core/server/server_priv.h"
#include "storage/log/log.h"
#include "tests/sim/check/checkers.h"

#define NAME "loops-load-no-logs"

static struct sim *sites[2]; // NULL between runs

static void check(struct sim *watched, const struct partition_log *log)
{
    if (!watched || plog_is_loaded(log) || plog_end_offset(log) == 0)
        return;
    for (unsigned i = 0; i < sim_cluster_count(watched->cluster); i++) {
        const struct sim_node *n = sim_cluster_node(watched->cluster, i);
        for (unsigned k = 0; n->server && n->server->broker_ready && k < n->server->data_loops_count; k++)
            if (node_loop_is_current(n->server->data_loops[k]))
                sim_fail(watched, NAME, "node %d loads %s-%d on a data loop", n->id, plog_topic(log),
                         plog_partition(log));
    }
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
typedef int load_fn(struct partition_log *log, struct errmsg *msg);
load_fn __real_plog_load, __wrap_plog_load, __real_plog__need, __wrap_plog__need;

int __wrap_plog_load(struct partition_log *log, struct errmsg *msg)
{
    check(sites[0], log);
    check(sites[1], log);
    return __real_plog_load(log, msg);
}

int __wrap_plog__need(struct partition_log *log, struct errmsg *msg)
{
    check(sites[0], log);
    check(sites[1], log);
    return __real_plog__need(log, msg);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static void *make(struct sim *s)
{
    return sites[s->site] = s;
}

static void drop(void *state)
{
    sites[0] = sites[1] = NULL;
}

const struct sim_checker check_idle_loads = {
    .name = NAME,
    .what = "a data loop never reads an idle log from the disk",
    .make = make,
    .drop = drop,
};
