// SPDX-License-Identifier: Apache-2.0
// Writes a founded quorum's files and swaps them in, in steps that can be resumed after a crash.
//
// The name of a subdirectory says how far it has come:
//   founding-0   the new files are being written; nothing has changed yet
//   founding-1   they are complete, and the old files move to founding-old
//   founding-2   the old files are gone, and the new ones move up; founding-old becomes replaced-N
// The directory itself is never renamed: a static voter that found none would start with an empty log.
#include "raft/found.h"

#include <stdio.h>
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/metadata/image.h"
#include "raft/checkpoint.h"
#include "raft/format.h"
#include "raft/generation.h"
#include "raft/limits.h"
#include "raft/quorum_state.h"

#define WRITING "founding-0"
#define CLEARING "founding-1"
#define FILLING "founding-2"
#define OLD "founding-old"

static bool exists(struct vfs *fs, const char *dir, const char *name)
{
    struct vfs_stat st;
    char *path = path_join(dir, name);
    int err = fs->ops->stat(fs, path, &st);
    mem_free(path);
    return err != ERR_NOTFOUND; // after another error the next call reports it
}

static int move(struct vfs *fs, const char *from_dir, const char *from, const char *to_dir, const char *to)
{
    char *a = path_join(from_dir, from), *b = path_join(to_dir, to);
    int err = fs->ops->rename(fs, a, b);
    mem_free(a);
    mem_free(b);
    return err;
}

// The name must be durable before anything that relies on it.
static int enter_step(struct vfs *fs, const char *dir, const char *from, const char *to)
{
    int err = move(fs, dir, from, dir, to);
    return err ? err : fs->ops->sync_dir(fs, dir);
}

static int collect_cb(void *data, const char *name, bool is_dir)
{
    if (!is_dir)
        strbuf_add(data, name, strlen(name) + 1);
    return 0;
}

// Moves the files of `from` to `to`, or removes them if that is NULL.
static int move_files(struct vfs *fs, const char *from, const char *to)
{
    struct strbuf names;
    strbuf_init(&names);
    int err = fs->ops->list(fs, from, collect_cb, &names);
    for (size_t at = 0; !err && at < names.len;) {
        const char *name = (const char *)names.data + at;
        char *path = path_join(from, name);
        err = to ? move(fs, from, name, to, name) : fs->ops->unlink(fs, path);
        mem_free(path);
        at += strlen(name) + 1;
    }
    strbuf_fini(&names);
    if (!err && to)
        err = fs->ops->sync_dir(fs, to);
    return err ? err : fs->ops->sync_dir(fs, from);
}

static int clear(struct vfs *fs, const char *dir)
{
    char *old = path_join(dir, OLD);
    int err = fs->ops->mkdir(fs, old);
    if (!err || err == ERR_EXISTS)
        err = fs->ops->sync_dir(fs, dir);
    if (!err)
        err = move_files(fs, dir, old);
    mem_free(old);
    return err ? err : enter_step(fs, dir, CLEARING, FILLING);
}

static int any_cb(void *data, const char *name, bool is_dir)
{
    return ERR_EXISTS;
}

static int keep_old(struct vfs *fs, const char *dir, char **kept)
{
    char *old = path_join(dir, OLD), name[32];
    int err = fs->ops->list(fs, old, any_cb, NULL);
    if (!err)
        err = fs->ops->rmdir(fs, old);
    mem_free(old);
    if (err != ERR_EXISTS)
        return err == ERR_NOTFOUND ? 0 : err;
    for (unsigned n = 1; n <= RAFT_REPLACED_LOGS_MAX; n++) {
        (void)snprintf(name, sizeof name, "replaced-%u", n);
        if (exists(fs, dir, name))
            continue;
        if (kept)
            *kept = path_join(dir, name);
        return enter_step(fs, dir, OLD, name);
    }
    return ERR_EXISTS;
}

static int fill(struct vfs *fs, const char *dir, char **kept)
{
    char *staged = path_join(dir, FILLING);
    int err = fs->ops->sync_dir(fs, dir); // the process that renamed it may have been killed before it synced
    if (!err)
        err = move_files(fs, staged, dir);
    if (!err)
        err = keep_old(fs, dir, kept);
    if (!err)
        err = fs->ops->rmdir(fs, staged);
    mem_free(staged);
    return err ? err : fs->ops->sync_dir(fs, dir);
}

static int finish(struct vfs *fs, const char *dir, char **kept, struct errmsg *msg)
{
    struct vfs_stat st;
    char *clearing = path_join(dir, CLEARING);
    int err = fs->ops->stat(fs, clearing, &st); // only a step that is surely due may move the files away
    mem_free(clearing);
    err = err == ERR_NOTFOUND ? 0 : err ? err : clear(fs, dir);
    if (!err && exists(fs, dir, FILLING))
        err = fill(fs, dir, kept);
    return err ? err_set(msg, err, "%s: cannot put the recovered metadata in place: %s", dir, err_text(err))
               : 0;
}

bool raft_found_is_unfinished(struct vfs *fs, const char *dir)
{
    return exists(fs, dir, CLEARING) || exists(fs, dir, FILLING);
}

int raft_found_finish(struct vfs *fs, const char *dir, struct errmsg *msg)
{
    return finish(fs, dir, NULL, msg);
}

// ---- the new files ----
static int check_voters(const struct raft_founding *f, struct errmsg *msg)
{
    if (f->voters_count == 0 || f->voters_count > QUORUM_SERVERS_MAX)
        return err_set(msg, ERR_INVALID, "a quorum has 1 to %d voters", QUORUM_SERVERS_MAX);
    for (uint32_t i = 0; i < f->voters_count; i++) {
        const struct quorum_voter *v = &f->voters[i];
        if (v->id < 0 || (f->dynamic && (uuid_is_zero(v->directory_id) || v->endpoints_count == 0)))
            return err_set(msg, ERR_INVALID, "voter %d lacks a node id, a directory id or an address",
                           (int)v->id);
        for (uint32_t k = 0; k < i; k++) {
            if (f->voters[k].id == v->id)
                return err_set(msg, ERR_INVALID, "voter %d is named twice", (int)v->id);
        }
    }
    return 0;
}

static int check_founding(const struct raft_founding *f, struct errmsg *msg)
{
    leader_epoch term_min = f->image ? image_epoch(f->image) : 0;
    if (f->term < term_min || (f->image && f->term < 1) || f->term >= RAFT_TERM_MAX)
        return err_set(msg, ERR_INVALID, "term %d is below the log's or too high", (int)f->term);
    if (!f->image)
        return 0;
    if (f->end_offset <= 0 || f->end_offset <= image_offset(f->image) || f->end_offset >= RAFT_OFFSET_MAX)
        return err_set(msg, ERR_INVALID, "offset %lld is below the log's end or too high",
                       (long long)f->end_offset);
    return check_voters(f, msg);
}

static struct voter_set *founders(const struct raft_founding *f)
{
    struct voter_set *set = voter_set_new(f->voters_count);
    for (uint32_t i = 0; i < f->voters_count; i++) {
        struct quorum_server *s = &set->servers[i];
        *s = (struct quorum_server){.role = RAFT_VOTER, .voter = f->voters[i]};
        if (!f->dynamic)
            s->voter.directory_id = UUID_ZERO;
        s->id = quorum_raft_id(s->voter.id, s->voter.directory_id, f->dynamic);
    }
    return set;
}

static int write_files(struct vfs *fs, const char *dir, const struct raft_founding *f, struct errmsg *msg)
{
    struct checkpoint_info info = {.dynamic = f->dynamic, .timestamp = f->now};
    if (f->image) {
        info.end_offset = f->end_offset;
        info.epoch = f->term;
        info.voters = founders(f);
    }
    checkpoint_renumber(&info);
    int err = checkpoint_write(fs, dir, &info, f->image, f->values, f->values_count, msg);
    struct quorum_state state = {.term = f->term, .voted = -1};
    if (!err && f->term > 0)
        err = quorum_state_write(fs, dir, f->dynamic, f->cluster_id, info.voters, &state, msg);
    if (!err && f->term > 0)
        err = generation_write(fs, dir, f->term, msg);
    voter_set_unref(info.voters);
    return err;
}

static int stage(struct vfs *fs, const char *dir, const struct raft_founding *f, struct errmsg *msg)
{
    char *staged = path_join(dir, WRITING);
    int err = fs->ops->mkdir(fs, staged);
    if (err == ERR_EXISTS)
        err = move_files(fs, staged, NULL);
    err = err ? err_set(msg, err, "%s: %s", staged, err_text(err)) : write_files(fs, staged, f, msg);
    mem_free(staged);
    if (err)
        return err;
    err = enter_step(fs, dir, WRITING, CLEARING);
    return err ? err_set(msg, err, "%s: %s", dir, err_text(err)) : 0;
}

int raft_found(struct vfs *fs, const char *dir, const struct raft_founding *f, char **kept,
               struct errmsg *msg)
{
    char *path = NULL;
    int err = check_founding(f, msg);
    if (!err)
        err = raft_make_directory(fs, dir, msg);
    if (!err)
        err = raft_found_finish(fs, dir, msg);
    if (!err)
        err = stage(fs, dir, f, msg);
    if (!err)
        err = finish(fs, dir, &path, msg);
    if (kept)
        *kept = err ? NULL : path;
    if (err || !kept)
        mem_free(path);
    return err;
}
