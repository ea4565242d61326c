// SPDX-License-Identifier: Apache-2.0
// Tells a broker's metadata log from a controller's.
//
// A broker's has neither quorum-state nor raft-mark. Where a controller has left those, the empty file
// `broker-wrote-last` says that they no longer describe the log.
#include "raft/broker_copy.h"

#include "core/base/mem.h"
#include "core/base/path.h"
#include "raft/inspect.h"
#include "raft/kafka_quorum.h"
#include "storage/format/epoch_cache.h"
#include "storage/small_file.h"

#define CLAIM_NAME "broker-wrote-last"

static bool has_file(struct vfs *fs, const char *dir, const char *name)
{
    struct vfs_stat st;
    char *path = path_join(dir, name);
    bool found = fs->ops->stat(fs, path, &st) == 0;
    mem_free(path);
    return found;
}

bool broker_copy_is_unclaimed(struct vfs *fs, const char *dir)
{
    return !quorum_state_is_kafkas(fs, dir) && !has_file(fs, dir, CLAIM_NAME);
}

int broker_copy_forget_epochs(struct vfs *fs, const char *dir, struct errmsg *msg)
{
    char *path = path_join(dir, EPOCH_CACHE_NAME);
    int err = small_file_remove(fs, path, msg);
    mem_free(path);
    return err;
}

int broker_copy_claim(struct vfs *fs, const char *dir, struct errmsg *msg)
{
    return quorum_file_replace(fs, dir, CLAIM_NAME, SLICE_LIT(""), msg);
}

int broker_copy_keep_vote(struct vfs *fs, const char *dir, struct quorum_state state, struct errmsg *msg)
{
    if (state.lost == LOST_NOTHING)
        state.lost = LOST_LOG;
    int err = broker_copy_claim(fs, dir, msg);
    return err ? err : quorum_state_write(fs, dir, true, "", NULL, &state, msg);
}

// A static quorum names no directories, and has no controllers besides its voters.
static bool may_have_voted(const struct raft_copy *copy, struct uuid directory_id)
{
    if (!copy->dynamic || !copy->voters)
        return true;
    for (uint32_t i = 0; i < copy->voters->count; i++)
        if (uuid_equal(copy->voters->servers[i].voter.directory_id, directory_id))
            return true;
    return false;
}

bool broker_copy_exists(struct vfs *fs, const char *dir, struct uuid directory_id)
{
    bool claimed = has_file(fs, dir, CLAIM_NAME);
    if (has_file(fs, dir, "quorum-state"))
        return claimed && !quorum_state_is_kafkas(fs, dir);
    struct raft_copy copy;
    if ((!claimed && !quorum_state_is_kafkas(fs, dir)) || raft_inspect(fs, dir, &copy, NULL, NULL) != 0)
        return false;
    bool exists = copy.end_offset > 0 && !may_have_voted(&copy, directory_id);
    raft_copy_fini(&copy);
    return exists;
}

int broker_copy_import(struct vfs *fs, const char *dir, time_ms now, struct errmsg *msg)
{
    struct raft_copy copy;
    int err = raft_inspect(fs, dir, &copy, NULL, msg);
    if (err)
        return err;
    if (copy.damage.text[0] && !copy.is_only_short)
        err = err_set(msg, ERR_CORRUPT,
                      "%s. Start this node once more as only a broker, which fetches the log again",
                      copy.damage.text);
    if (!err) // the import writes raft-mark
        err = broker_copy_claim(fs, dir, msg);
    if (!err)
        err = kafka_quorum_prepare(fs, dir, &copy, now, msg);
    raft_copy_fini(&copy);
    return err;
}

int broker_copy_release(struct vfs *fs, const char *dir, struct errmsg *msg)
{
    char *path = path_join(dir, CLAIM_NAME);
    int err = fs->ops->unlink(fs, path);
    if (!err)
        err = fs->ops->sync_dir(fs, dir);
    if (err)
        (void)err_set(msg, err, "%s: %s", path, err_text(err));
    mem_free(path);
    return err;
}
