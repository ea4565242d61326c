// SPDX-License-Identifier: Apache-2.0
// Damages the metadata directory of a voter that is down. Nothing excuses a failed start or a loss
// afterwards.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/runner/runner.h"

#define FILES_MAX 256
#define PATH_BYTES 200

struct victims {
    const char *suffix;
    char dir[PATH_BYTES / 2];
    char paths[FILES_MAX][PATH_BYTES];
    unsigned count;
};

static void collect(void *data, const char *name)
{
    struct victims *v = data;
    size_t length = strlen(name), wanted = strlen(v->suffix);
    if (v->count < FILES_MAX && length >= wanted && strcmp(name + length - wanted, v->suffix) == 0)
        (void)snprintf(v->paths[v->count++], PATH_BYTES, "%s/%s", v->dir, name);
}

// The disk is not told that it rots, since that would excuse what follows.
static void harm(struct run *r, struct sim_node *n, const char *path, int64_t how)
{
    struct vfs_faulty *disk = world_host_disk(n->host);
    struct slice file = vfs_faulty_peek(disk, path, false);
    if (file.len == 0)
        return;
    size_t at = (size_t)plan_between(&r->random, 0, file.len - 1);
    uint8_t *copy = malloc(file.len);
    MUST(copy != NULL);
    memcpy(copy, file.data, file.len);
    copy[at] ^= (uint8_t)(1U << plan_between(&r->random, 0, 7));
    sim_trace(&r->sim, "damage", "n%u %s: kind %d at byte %zu of %zu", n->index, path, (int)how, at,
              file.len);
    vfs_faulty_replace(disk, path,
                       how == PLAN_DAMAGE_DELETE ? SLICE_NULL
                                                 : slice_of(copy, how == PLAN_DAMAGE_FLIP ? file.len : at));
    free(copy);
}

void run_damage_voter(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    static const char *const suffixes[] = {
        ".log",         ".log",       ".log",      ".checkpoint",     ".checkpoint",
        "quorum-state", ".raftindex", "raft-mark", "raft-last-known", "raft-voter-memory"};
    struct victims *v = calloc(1, sizeof *v);
    MUST(v != NULL);
    v->suffix = suffixes[plan_between(&r->random, 0, sizeof suffixes / sizeof *suffixes - 1)];
    (void)snprintf(v->dir, sizeof v->dir, "%s/__cluster_metadata-0", format_dir_path(0));
    vfs_faulty_peek_names(world_host_disk(n->host), v->dir, false, collect, v);
    unsigned one = v->count ? (unsigned)plan_between(&r->random, 0, v->count - 1) : 0;
    for (unsigned i = 0; i < v->count; i++) {
        if (e->b || i == one)
            harm(r, n, v->paths[i], e->a);
    }
    free(v);
}
