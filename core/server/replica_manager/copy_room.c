// SPDX-License-Identifier: Apache-2.0
// Measures the disk before each piece of a copy.
#include "core/server/replica_manager/copy_room.h"

#include "core/base/disk_room.h"
#include "core/base/logline.h"
#include "storage/dir/log_dir.h"

#define LACKING_US 5000000 // after a refusal; a copy that still waits asks again sooner

int32_t copy_room_percent(const struct replica_dir *d)
{
    int32_t told = atomic_load(&d->fill_percent);
    return told > 0 && told <= MOVE_FILL_PERCENT_MAX ? told : MOVE_FILL_PERCENT;
}

bool copy_room_admits(struct broker_env *env, struct log_dir *dir, size_t bytes)
{
    uint64_t free_bytes, total;
    if (dir == NULL || log_dir_is_offline(dir) || log_dir_room(dir, &free_bytes, &total) != 0)
        return true;
    struct replica_dir *d = replica_dir_of(env, dir);
    if ((int64_t)bytes <= disk_room_for_moves((int64_t)total, (int64_t)free_bytes, copy_room_percent(d)))
        return true;
    if (!copy_room_is_lacking(env, d))
        log_warn(env->log, "log", "a move waits for room, so that producers keep the rest of the disk",
                 "dir=%s free_bytes=%llu limit_percent=%d", log_dir_path(dir), (unsigned long long)free_bytes,
                 copy_room_percent(d));
    atomic_store(&d->move_waited, node_clock(env->node));
    return false;
}

static bool is_recent(const struct broker_env *env, mono_us waited)
{
    return waited != 0 && node_clock(env->node) < waited + LACKING_US;
}

bool copy_room_is_lacking(const struct broker_env *env, const struct replica_dir *d)
{
    return is_recent(env, atomic_load(&d->move_waited));
}

void copy_room_note_restore(const struct broker_env *env, struct replica_dir *d)
{
    atomic_store(&d->restore_waited, node_clock(env->node));
}

bool copy_room_holds_up_restore(const struct broker_env *env, const struct replica_dir *d)
{
    return is_recent(env, atomic_load(&d->restore_waited));
}
