// SPDX-License-Identifier: Apache-2.0
// Checks a metadata directory that Kafka wrote last, and removes from it what would mislead either program.
//
// No record is converted: the loader counts Raft indexes from the snapshot (positions.c), and takes Kafka's
// KRAFT_VOTERS records as configuration entries (entry_batch.c).
#include "raft/kafka_quorum.h"

#include "core/base/arena.h"
#include "core/base/mem.h"
#include "core/base/path.h"
#include "raft/advice.h"
#include "raft/checkpoint.h"
#include "raft/format.h"
#include "raft/found.h"
#include "raft/inspect.h"
#include "raft/quorum_state.h"
#include "storage/format/mark.h"
#include "storage/layout.h"

#define ZK_MIGRATION_NONE 0
#define ZK_MIGRATION_FINISHED 3

static int judge(const struct raft_copy *copy, const char *dir, struct errmsg *msg)
{
    if (copy->zk_migration_state != ZK_MIGRATION_NONE && copy->zk_migration_state != ZK_MIGRATION_FINISHED)
        return err_set(
            msg, ERR_UNSUPPORTED,
            "%s belongs to a cluster that is still migrating from ZooKeeper (ZkMigrationState %d). It "
            "is left untouched. Finish that migration with Apache Kafka first",
            dir, (int)copy->zk_migration_state);
    if (copy->writer == RAFT_WRITER_NONE && copy->end_offset > 0 && !copy->dynamic)
        return err_set(
            msg, ERR_CORRUPT,
            "%s/quorum-state is missing beside the log of a static quorum. If this node was a "
            "broker, run it as one and first make the quorum dynamic (controllers.md). If not, this "
            "voter has forgotten its vote. " ADVICE_REPLACE,
            dir);
    if (copy->writer == RAFT_WRITER_NONE && copy->end_offset > 0)
        return err_set(msg, ERR_CORRUPT,
                       "%s/quorum-state is missing beside a log that has entries: this voter has forgotten "
                       "its vote. The directory is left untouched. " ADVICE_REPLACE,
                       dir);
    if (copy->damage.text[0])
        return err_set(msg, ERR_CORRUPT,
                       "%s. The directory is left untouched. Run Apache Kafka on it until it has caught up "
                       "and written a new snapshot",
                       copy->damage.text);
    return 0;
}

static int inspect(struct vfs *fs, const char *dir, struct raft_copy *copy, struct errmsg *msg)
{
    int err = raft_inspect(fs, dir, copy, NULL, msg);
    if (err)
        return err;
    err = judge(copy, dir, msg);
    if (err)
        raft_copy_fini(copy);
    return err;
}

int kafka_quorum_check(struct vfs *fs, const char *metadata_dir, struct errmsg *msg)
{
    char *dir = path_join(metadata_dir, "__cluster_metadata-0");
    struct raft_copy copy = {0};
    bool kafkas =
        raft_format_exists(fs, dir) && !raft_found_is_unfinished(fs, dir) && quorum_state_is_kafkas(fs, dir);
    int err = kafkas ? inspect(fs, dir, &copy, msg) : 0;
    raft_copy_fini(&copy);
    mem_free(dir);
    return err;
}

// ---- files ----
// Kraft's are left from before a stay with Kafka. Kafka's describe a log that Kraft goes on to change, and
// Kafka rebuilds them if it returns.
static bool is_stale(const char *name)
{
    const char *suffix = strrchr(name, '.');
    return strcmp(name, "raft-mark") == 0 || strcmp(name, "raft-voter-memory") == 0 ||
           strcmp(name, "raft-last-known") == 0 || strcmp(name, "leader-epoch-checkpoint") == 0 ||
           (suffix && (strcmp(suffix, ".raftindex") == 0 || strcmp(suffix, ".snapshot") == 0));
}

static bool is_segment(const char *name)
{
    struct layout_name file = layout_parse(name);
    return file.kind == LAYOUT_LOG && file.state == LAYOUT_PLAIN;
}

static int collect_cb(void *data, const char *name, bool is_dir)
{
    if (!is_dir && (is_stale(name) || is_segment(name)))
        strbuf_add(data, name, strlen(name) + 1);
    return 0;
}

static int sync_file(struct vfs *fs, const char *path)
{
    struct vfs_file *f;
    int err = fs->ops->open(fs, path, VFS_WRITE, &f, NULL);
    if (err)
        return err;
    err = fs->ops->sync(f);
    vfs_file_unref(f);
    return err;
}

// Removes the stale files and syncs the segments, which a killed Kafka may have left in the page cache.
static int tidy(struct vfs *fs, const char *dir, struct errmsg *msg)
{
    struct strbuf names;
    strbuf_init(&names);
    int err = fs->ops->list(fs, dir, collect_cb, &names);
    for (size_t at = 0; !err && at < names.len;) {
        const char *name = (const char *)names.data + at;
        char *path = path_join(dir, name);
        err = is_stale(name) ? fs->ops->unlink(fs, path) : sync_file(fs, path);
        mem_free(path);
        at += strlen(name) + 1;
    }
    strbuf_fini(&names);
    if (!err)
        err = fs->ops->sync_dir(fs, dir);
    return err ? err_set(msg, err, "%s: %s", dir, err_text(err)) : 0;
}

// Without a mark the loader would take damage anywhere in the log for a torn write, and cut there.
static int write_mark(struct vfs *fs, const char *dir, log_offset end, struct errmsg *msg)
{
    struct mark mark;
    bool found;
    char *path = path_join(dir, "raft-mark");
    int err = mark_open(&mark, fs, path, &found, msg);
    mem_free(path);
    if (err)
        return err;
    err = mark_write(&mark, end, msg);
    if (!err)
        err = mark_sync(&mark, msg);
    mark_close(&mark);
    return err;
}

// ---- the voters of the snapshot ----
struct values {
    struct arena arena;
    struct slice *list; // mem_realloc
    uint32_t count, cap;
};

static int value_cb(void *data, struct slice value, struct errmsg *msg)
{
    struct values *v = data;
    if (v->count == v->cap) {
        v->cap = v->cap ? 2 * v->cap : 16;
        v->list = mem_realloc(v->list, v->cap * sizeof *v->list);
    }
    v->list[v->count++] = arena_dup_slice(&v->arena, value);
    return 0;
}

// A voter that Kafka added, or a quorum that it upgraded, may have its first voters in the log only. libraft
// needs them in the snapshot that the log goes on from.
static int name_voters(struct vfs *fs, const char *dir, const struct raft_copy *copy, time_ms now,
                       struct errmsg *msg)
{
    char name[CHECKPOINT_NAME_BYTES];
    struct checkpoint_info info = {0};
    struct values values = {0};
    checkpoint_name(copy->snapshot_end, copy->snapshot_epoch, "", name);
    char *path = path_join(dir, name);
    int err = checkpoint_read(fs, path, &info, NULL, NULL, msg);
    bool named = !err && info.voters && voter_set_is_dynamic(info.voters);
    voter_set_unref(info.voters);
    arena_init(&values.arena);
    if (!err && !named && (err = checkpoint_read(fs, path, &info, value_cb, &values, msg)) == 0)
        voter_set_unref(info.voters);
    if (!named && (!err || (err == ERR_NOTFOUND && copy->snapshot_end == 0))) {
        info = (struct checkpoint_info){.end_offset = copy->snapshot_end,
                                        .epoch = copy->snapshot_epoch,
                                        .dynamic = true,
                                        .timestamp = err ? now : info.timestamp,
                                        .voters = copy->first_voters};
        checkpoint_renumber(&info);
        err = checkpoint_write(fs, dir, &info, NULL, values.list, values.count, msg);
    }
    arena_fini(&values.arena);
    mem_free(values.list);
    mem_free(path);
    return err;
}

int kafka_quorum_prepare(struct vfs *fs, const char *dir, const struct raft_copy *copy, time_ms now,
                         struct errmsg *msg)
{
    int err = tidy(fs, dir, msg);
    if (!err && copy->end_offset > copy->snapshot_end)
        err = write_mark(fs, dir, copy->end_offset, msg);
    if (!err && copy->first_voters)
        err = name_voters(fs, dir, copy, now, msg);
    return err;
}

int kafka_quorum_import(struct vfs *fs, const char *dir, time_ms now, struct errmsg *msg)
{
    struct raft_copy copy;
    int err = inspect(fs, dir, &copy, msg);
    if (err)
        return err;
    err = kafka_quorum_prepare(fs, dir, &copy, now, msg);
    raft_copy_fini(&copy);
    return err;
}
