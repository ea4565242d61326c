// SPDX-License-Identifier: Apache-2.0
// snapshot-equals-replay: each snapshot file that a node counts as complete is whole, durable, and holds what
// replaying the log from its beginning gives.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/arena.h"
#include "core/base/mem.h"
#include "core/metadata/delta.h"
#include "core/record/batch.h"
#include "core/server/controller_client/metadata_follower_priv.h"
#include "raft/quorum_impl.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/reference.h"

#define NAME "snapshot-equals-replay"

struct snapshots {
    struct sim *sim;
    struct newest {
        uint64_t life;  // of the node
        log_offset end; // of its newest snapshot that was looked at
    } of[SIM_NODES_MAX];
};

static void *make(struct sim *s)
{
    struct snapshots *x = calloc(1, sizeof *x);
    MUST(x != NULL);
    x->sim = s;
    return x;
}

// Reads the bytes with the production reader, from a disk that has no faults.
static int read_file(struct slice bytes, const char *name, struct checkpoint_info *info, struct image **image,
                     struct errmsg *msg)
{
    struct vfs_faulty *disk = vfs_faulty_new(1);
    struct vfs *fs = vfs_faulty_fs(disk);
    struct vfs_file *f;
    char path[CHECKPOINT_NAME_BYTES + 1];
    struct iovec iov = {(void *)(uintptr_t)bytes.data, bytes.len};
    (void)snprintf(path, sizeof path, "/%s", name);
    int err = fs->ops->open(fs, path, VFS_WRITE | VFS_CREATE, &f, msg);
    MUST(err == 0);
    err = fs->ops->pwritev(f, &iov, 1, 0);
    MUST(err == 0);
    vfs_file_unref(f);
    *image = NULL;
    err = checkpoint_read_image(fs, path, info, image, msg);
    vfs_faulty_free(disk);
    return err;
}

// The configuration in it is the newest one of the log before its end.
static void check_voters(struct sim *s, const struct sim_node *n, const char *name,
                         const struct checkpoint_info *i)
{
    struct sim_reference *r = sim_checks_reference(s->checks);
    struct voter_set *newest = NULL;
    for (size_t k = sim_reference_count(r); k-- > 0 && !newest && i->voters;) {
        const struct reference_batch *b = sim_reference_batch(r, k);
        struct entry_batch e;
        if (b->last >= i->end_offset || !batch_is_control(b->bytes) ||
            entry_batch_parse(slice_of(b->bytes, b->size), &e, NULL) != 0)
            continue;
        if (e.type == RAFT_CHANGE)
            newest = e.voters;
        else
            voter_set_unref(e.voters);
    }
    bool same = !newest || newest->count == i->voters->count;
    for (uint32_t k = 0; newest && same && k < newest->count; k++)
        same = newest->servers[k].id == i->voters->servers[k].id &&
               newest->servers[k].role == i->voters->servers[k].role;
    voter_set_unref(newest);
    if (!same)
        sim_fail(s, NAME, "node %d: snapshot %s carries a configuration that is not the newest one before it",
                 n->id, name);
}

static void compare(struct sim *s, const struct sim_node *n, const char *name,
                    const struct checkpoint_info *i, const struct image *image)
{
    struct sim_reference *r = sim_checks_reference(s->checks);
    if (i->end_offset > sim_reference_end(r))
        return; // what led there was not seen yet
    const struct reference_batch *b = sim_reference_ends_at(r, i->end_offset - 1);
    if (!b)
        sim_fail(s, NAME, "node %d: snapshot %s ends inside of a batch", n->id, name);
    struct image_hash mine = image_hash_of(image), ours = sim_reference_hash(r, b);
    if (mine.low != ours.low || mine.high != ours.high)
        sim_fail(s, NAME, "node %d: snapshot %s holds another image than the log gives", n->id, name);
    // The hash is made by the same walk as the file: what it forgets, both do not have.
    struct arena arena;
    struct image_delta d;
    arena_init(&arena);
    image_diff(b->after, image, &arena, &d);
    bool differs = d.topics_count > 0 || image_next_producer_id(b->after) != image_next_producer_id(image) ||
                   image_metadata_version(b->after) != image_metadata_version(image);
    for (int64_t k = 0; k < d.brokers_count; k++)
        differs = differs || !d.brokers[k].before || !d.brokers[k].after ||
                  d.brokers[k].before->epoch != d.brokers[k].after->epoch ||
                  d.brokers[k].before->fenced != d.brokers[k].after->fenced;
    for (int64_t k = 0; k < d.partitions_count; k++)
        differs = differs || !d.partitions[k].before || !d.partitions[k].after ||
                  d.partitions[k].before->partition_epoch != d.partitions[k].after->partition_epoch;
    for (int64_t k = 0; k < d.configs_count; k++)
        differs = differs || !d.configs[k].before || !d.configs[k].after ||
                  d.configs[k].before->entries_count != d.configs[k].after->entries_count;
    arena_fini(&arena);
    if (differs)
        sim_fail(s, NAME, "node %d: snapshot %s lacks something that the log gives", n->id, name);
    if (i->epoch != b->epoch)
        sim_fail(s, NAME, "node %d: snapshot %s is of epoch %d, the batch before it of %d", n->id, name,
                 i->epoch, b->epoch);
    check_voters(s, n, name, i);
    if (b->index && i->index && b->index != i->index)
        sim_fail(s, NAME, "node %d: snapshot %s says Raft index %llu for %llu", n->id, name,
                 (unsigned long long)i->index, (unsigned long long)b->index);
}

static void look(struct sim *s, const struct sim_node *n, const char *dir, log_offset end, leader_epoch epoch,
                 bool must_be_durable)
{
    char name[CHECKPOINT_NAME_BYTES], path[MLOG_PATH_BYTES];
    struct checkpoint_info info = {0};
    struct errmsg msg = {.text = ""};
    struct image *image;
    checkpoint_name(end, epoch, "", name);
    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    struct slice now = vfs_faulty_peek(world_host_disk(n->host), path, false);
    struct slice durable = vfs_faulty_peek(world_host_disk(n->host), path, true);
    if (slice_is_null(now))
        sim_fail(s, NAME, "node %d: snapshot %s is not on its disk", n->id, name);
    if (must_be_durable && !slice_equal(now, durable))
        sim_fail(s, NAME, "node %d: snapshot %s counts as complete, but a crash would lose it", n->id, name);
    int err = read_file(now, name, &info, &image, &msg);
    if (err != 0 && vfs_faulty_is_rotten(world_host_disk(n->host), path) && sim_excused(s, EXCUSE_VOTER_DISK))
        return; // it rotted since: whoever fetches it sees that
    if (err != 0)
        sim_fail(s, NAME, "node %d: snapshot %s cannot be read: %s", n->id, name, msg.text);
    compare(s, n, name, &info, image);
    image_unref(image);
    voter_set_unref(info.voters);
}

struct listing {
    log_offset end;
    leader_epoch epoch;
};

static void note_name(void *data, const char *name)
{
    struct listing *l = data;
    log_offset end;
    leader_epoch epoch;
    if (checkpoint_parse_name(name, &end, &epoch) && end > l->end)
        *l = (struct listing){end, epoch};
}

static void count_logs(void *data, const char *name)
{
    size_t len = strlen(name);
    *(unsigned *)data += len > 4 && strcmp(name + len - 4, ".log") == 0;
}

// What lies before the log of an observer must be in a snapshot that a crash leaves.
static void check_begin(struct sim *s, const struct sim_node *n, const struct metadata_follower *f)
{
    struct listing l = {.end = 0};
    log_offset start = f->plog ? plog_start_offset(f->plog) : 0;
    if (start <= 0)
        return;
    unsigned logs = 0; // without any, the whole directory would be lost, and all fetched again
    vfs_faulty_peek_names(world_host_disk(n->host), f->path, true, count_logs, &logs);
    if (logs == 0)
        return;
    vfs_faulty_peek_names(world_host_disk(n->host), f->path, true, note_name, &l);
    if (l.end < start)
        sim_fail(s, NAME,
                 "node %d: the metadata log begins at %lld, and a crash would leave no snapshot of what "
                 "was before",
                 n->id, (long long)start);
    char name[CHECKPOINT_NAME_BYTES], path[MLOG_PATH_BYTES];
    checkpoint_name(l.end, l.epoch, "", name);
    (void)snprintf(path, sizeof path, "%s/%s", f->path, name);
    const struct vfs_faulty *disk = world_host_disk(n->host);
    if (!slice_equal(vfs_faulty_peek(disk, path, false), vfs_faulty_peek(disk, path, true)))
        sim_fail(s, NAME, "node %d: snapshot %s, behind which the log begins, is not durable", n->id, name);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct snapshots *x = state;
    const struct quorum *q = sim_node_quorum(n);
    struct newest *seen = &x->of[n->index];
    struct listing l = {.end = 0};
    if (seen->life != n->life)
        *seen = (struct newest){.life = n->life};
    if (q && q->snapshots_count > 0) {
        const struct manifest *m = &q->snapshots[q->snapshots_count - 1].manifest;
        l = (struct listing){m->end_offset, m->epoch};
        if (l.end > seen->end)
            look(x->sim, n, q->dir, l.end, l.epoch, true);
    } else if ((what & CHANGED_IMAGE) && !(n->roles & SIM_CONTROLLER) && n->server->follower) {
        check_begin(x->sim, n, n->server->follower);
        vfs_faulty_peek_names(world_host_disk(n->host), n->server->follower->path, false, note_name, &l);
        if (l.end > seen->end) // its own are no promise to anybody: it may load an older one after a crash
            look(x->sim, n, n->server->follower->path, l.end, l.epoch, false);
    }
    seen->end = l.end > seen->end ? l.end : seen->end;
}

const struct sim_checker check_snapshot = {
    .name = NAME,
    .what = "each snapshot is whole, durable, and holds what replaying the log gives",
    .make = make,
    .changed = changed,
    .drop = free,
};
