// SPDX-License-Identifier: Apache-2.0
// Lets a node's watchdog see that its disk is stuck.
//
// A simulated disk holds a job back before it makes its call, so the watchdog would find no call pending. The
// linker routes its look at the calls through this file, which adds the sync of a waiting job, and the
// watchdog's own test read once that is due. Where calls wait (enum world_disks), it adds those that have not
// returned.
#include "core/server/scheduler/stall_rules.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/runner/runner.h"
#include "tests/sim/world/world_priv.h"

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
__typeof__(vfs_watch_tick) __real_vfs_watch_tick, __wrap_vfs_watch_tick;

static struct run *shown; // the call has no argument that leads to the run

void run_show_hung_disks(struct run *r)
{
    shown = r;
}

static void show_calls(const struct sim_node *n, struct vfs_watch_ages *ages)
{
    static const enum world_disk_call calls[VFS_WATCH_KINDS] = {[VFS_WATCH_SMALL] = WORLD_APPEND,
                                                                [VFS_WATCH_BULK] = WORLD_SYNC,
                                                                [VFS_WATCH_CHECK] = WORLD_DIRECT_READ};
    mono_us tick_us = stall_limits_of(n->config->dir_stall_ms, n->config->quick_fencing_ms).tick_ms * 1000ULL;
    for (unsigned i = 0; i < n->dirs_count; i++)
        for (unsigned k = 0; k < VFS_WATCH_KINDS; k++)
            ages[i].ticks[k] =
                (uint32_t)(world_disk_call_age(n->host, calls[k], format_dir_path(i)) / tick_us);
}

void __wrap_vfs_watch_tick(struct vfs_watch *w, struct vfs_watch_ages *ages)
{
    __real_vfs_watch_tick(w, ages);
    struct sim_node *n =
        shown ? sim_cluster_host_node(shown->sim.cluster, shown->sim.world->current->host) : NULL;
    if (!n)
        return;
    if (shown->sim.world->disks != WORLD_JOBS_WAIT) {
        show_calls(n, ages);
        return;
    }
    struct vfs_watch_ages *hung = &run_node_of(shown, n)->hung;
    if (!n->host->stuck || world_host_jobs(n->host) == 0) {
        *hung = (struct vfs_watch_ages){0};
        return;
    }
    for (unsigned i = 0; i < n->dirs_count; i++)
        ages[i] = *hung;
    hung->ticks[VFS_WATCH_CHECK] += stall_wants_check(hung);
    hung->ticks[VFS_WATCH_BULK]++;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
