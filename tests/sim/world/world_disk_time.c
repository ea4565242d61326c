// SPDX-License-Identifier: Apache-2.0
// How long a call on a simulated disk keeps its thread.
//
// A call takes effect at once. What its thread does afterwards is seen only when the call would have
// returned.
#include "tests/sim/world/world_priv.h"

#define DIRTY_US 2000000    // of writing back that the page cache holds, before an append waits
#define STAMP_US 1000000    // between two appends that wait for the file system's journal
#define LONG_CALL_US 100000 // shorter ones are not listed

static bool is_in(const char *path, const char *dir)
{
    return !dir || (strncmp(path, dir, strlen(dir)) == 0 && strchr("/", path[strlen(dir)])); // or the end
}

static mono_us later(mono_us a, mono_us b)
{
    return a > b ? a : b;
}

static mono_us append_returns(struct world_host *h, mono_us at, bool hangs, size_t bytes)
{
    if (h->disk_rate)
        h->written_back = later(h->written_back, at) + (bytes * 1000000 / h->disk_rate);
    if (h->w->disks == WORLD_APPENDS_BLOCK && (hangs || at >= h->stamped + STAMP_US)) {
        h->stamped = at;
        return hangs ? WORLD_NEVER : at + world_disk_us(h, at);
    }
    return h->written_back > at + DIRTY_US ? h->written_back - DIRTY_US : at;
}

static void list_call(struct node *n, const char *path, struct world_long_call call)
{
    for (struct world_long_call *c = n->long_calls; c < n->long_calls + WORLD_LONG_CALLS; c++) {
        if (c->until > n->w->now)
            continue;
        *c = call;
        size_t len = 1 + strcspn(path + 1, "/");
        memcpy(c->dir, path, len < sizeof c->dir ? len : sizeof c->dir - 1);
        return;
    }
}

void world_disk_wait(struct world_host *h, enum world_disk_call kind, const char *path, size_t bytes)
{
    struct world *w = h->w;
    mono_us at = world_leaves_at(w);
    bool is_timed = w->disks != WORLD_JOBS_WAIT;
    if (!h->node || w->current != h->node || (!w->loop && !w->job_until) || at == WORLD_NEVER ||
        (!is_timed && kind != WORLD_SYNC))
        return;
    bool hangs = h->stuck && is_in(path, h->stuck_dir);
    mono_us until = WORLD_NEVER;
    if (kind == WORLD_APPEND)
        until = append_returns(h, at, hangs, bytes);
    else if (!hangs)
        until = later(at, kind == WORLD_SYNC ? h->written_back : 0) + world_disk_us(h, at);
    *(w->loop ? &w->loop->busy_until : &w->job_until) = until;
    if (is_timed && until - at >= LONG_CALL_US)
        list_call(h->node, path, (struct world_long_call){.kind = kind, .since = at, .until = until});
}

mono_us world_disk_call_age(const struct world_host *h, enum world_disk_call kind, const char *dir)
{
    mono_us now = h->w->now, age = 0;
    for (unsigned i = 0; i < WORLD_LONG_CALLS; i++) {
        const struct world_long_call *c = &h->node->long_calls[i];
        if (c->until > now && c->since < now && c->kind == kind && strcmp(c->dir, dir) == 0)
            age = later(age, now - c->since);
    }
    return age;
}

void world_set_disks(struct world *w, enum world_disks disks)
{
    w->disks = disks;
}

void world_host_set_disk_rate(struct world_host *h, uint32_t bytes_per_s)
{
    h->disk_rate = bytes_per_s;
    h->written_back = 0;
}

void world_disk_stick_dir(struct world_host *h, const char *dir)
{
    h->stuck_dir = dir;
    world_disk_stick(h, true);
}
