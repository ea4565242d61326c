// SPDX-License-Identifier: Apache-2.0
// Lets a node's watchdog see that its disk is stuck.
//
// A simulated disk holds a job back before it makes its call, so the watchdog would find no call pending. The
// linker routes its look at the calls through this file, which adds the sync of a waiting job, and the
// watchdog's own test read once that is due.
#include "core/server/scheduler/stall_rules.h"
#include "tests/sim/runner/runner.h"
#include "tests/sim/world/world_priv.h"

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
__typeof__(vfs_watch_tick) __real_vfs_watch_tick, __wrap_vfs_watch_tick;

static struct run *shown; // the call has no argument that leads to the run

void run_show_hung_disks(struct run *r)
{
    shown = r;
}

void __wrap_vfs_watch_tick(struct vfs_watch *w, struct vfs_watch_ages *ages)
{
    __real_vfs_watch_tick(w, ages);
    struct sim_node *n =
        shown ? sim_cluster_host_node(shown->sim.cluster, shown->sim.world->current->host) : NULL;
    if (!n)
        return;
    struct vfs_watch_ages *hung = &run_node_of(shown, n)->hung;
    if (!n->host->stuck || world_host_jobs(n->host) == 0) {
        *hung = (struct vfs_watch_ages){{0}};
        return;
    }
    for (unsigned i = 0; i < n->dirs_count; i++)
        ages[i] = *hung;
    hung->ticks[VFS_WATCH_CHECK] += stall_wants_check(hung);
    hung->ticks[VFS_WATCH_BULK]++;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
