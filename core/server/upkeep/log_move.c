// SPDX-License-Identifier: Apache-2.0
// Copies a replica into another log directory and switches the partition over.
#include "core/server/upkeep/log_move.h"

#include "core/base/mem.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/replica_manager/copy_room.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/aside/log_aside.h"
#include "storage/log/log_future.h"
#include "storage/repair/log_verify.h"
#include "storage/log/log_write_back.h"
#include "storage/log/tier/log_prefix.h"
#include "storage/log/log_prepare.h"
#include "storage/log/log_age.h"

#define LAST_STEP_BYTES_MAX (8U << 20) // copied and synced while appends wait

// The next batches of the source.
struct piece {
    struct slice batches; // by mem_alloc; none at the end of the source
    log_offset log_start; // of the source
    log_offset log_end;   // of the source
};

// Releases the lock for the disk work.
static int read_piece_locked(struct log_move *move, size_t max_bytes, struct piece *out, struct errmsg *why)
{
    MUST_HOLD(&move->partition->lock);
    struct partition *p = move->partition;
    struct partition_log *source = p->log;
    if (plog_has_prefix(source) && plog_end_offset(move->future) < plog_start_offset(source)) {
        int err = plog_restart_like(move->future, source, node_wall(p->env->node), &p->lock, why);
        if (err != 0)
            return err;
    }
    *out = (struct piece){.log_start = plog_start_offset(source), .log_end = plog_end_offset(source)};
    log_offset from = plog_end_offset(move->future);
    struct plog_read_args args = {.offset = from > out->log_start ? from : out->log_start,
                                  .bound = out->log_end,
                                  .max_bytes = max_bytes,
                                  .min_one = true};
    plog_inherit_age(move->future, plog_age_to_tell(source, args.offset, node_wall(p->env->node)));
    return plog_read_verified(source, &args, &p->lock, &out->batches, why);
}

static int write_piece(struct log_move *move, struct piece *piece, struct errmsg *why)
{
    struct replica_manager *m = move->manager;
    int err =
        plog_future_extend(move->future, piece->batches, piece->log_start, node_wall(m->env->node), why);
    throttle_charge(&m->env->throttles[THROTTLE_LOG_DIRS], (int64_t)piece->batches.len);
    move->unwritten += piece->batches.len;
    move->caught_up = piece->batches.len == 0 || plog_end_offset(move->future) == piece->log_end;
    mem_free((void *)(uintptr_t)piece->batches.data);
    return err;
}

// Whether the partition is still as the step found it. A compaction pass that began before the move could
// remove a tombstone whose older values were already copied, so the move waits for it.
static bool is_steady_locked(const struct log_move *move)
{
    MUST_HOLD(&move->partition->lock);
    const struct partition *p = move->partition;
    return p->log != NULL && move->progress.truncated_to == INT64_MAX &&
           move->progress.target == plog_dir(move->future) && !plog_is_being_compacted(p->log);
}

// Checks for damage ahead of the move, which then waits for a repair (ERR_AGAIN), or fails without one.
static int check_source(struct log_move *move, struct errmsg *why)
{
    struct partition *p = move->partition;
    struct plog_damage d;
    mutex_lock(&p->lock);
    bool damaged = partition_next_damage_locked(p, plog_end_offset(move->future), &d);
    bool waits = damaged && partition_expects_repair_locked(p);
    mutex_unlock(&p->lock);
    if (!damaged || waits)
        return waits ? ERR_AGAIN : 0;
    return err_set(why, ERR_CORRUPT, "offsets %lld to %lld are damaged, and no replica has a good copy",
                   (long long)d.from, (long long)d.to - 1);
}

// Records the damage that a read has met, and leaves it to the next step. A check that finds none may have
// corrected an index, so the read gets a second chance.
static int find_damage(struct log_move *move, size_t max_bytes)
{
    struct plog_check_args args = {.from = plog_end_offset(move->future),
                                   .bound = INT64_MAX,
                                   .max_bytes = max_bytes + LAST_STEP_BYTES_MAX};
    struct plog_check_result result;
    for (uint64_t read = 0;
         read < args.max_bytes && partition_verify(move->partition, &args, &result, NULL) == 0 &&
         result.next > args.from;
         read += result.bytes) {
        if (result.damaged)
            return ERR_AGAIN;
        args.from = result.next;
    }
    bool again = !move->read_failed;
    move->read_failed = true;
    return again ? ERR_AGAIN : ERR_CORRUPT;
}

// Writes back at the target disk's pace, so that the sync before the switch finds little to do.
static int write_back(struct log_move *move, struct errmsg *why)
{
    struct plog_range range;
    int err = 0;
    while (err == 0 &&
           plog_take_unwritten(move->future, &move->unwritten, WRITE_BEHIND_PIECE_BYTES, &range)) {
        err = plog_write_back(plog_dir(move->future), &range, VFS_WRITE_BACK_WAIT);
        plog_range_release(&range);
    }
    return err != 0 ? err_set(why, err, "cannot write the copy to the disk") : 0;
}

// The I/O lock keeps the source from being truncated under the range.
static int copy_some(struct log_move *move, size_t max_bytes, struct errmsg *why)
{
    struct partition *p = move->partition;
    struct piece piece;
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    int err = is_steady_locked(move) ? read_piece_locked(move, max_bytes, &piece, why) : ERR_AGAIN;
    mutex_unlock(&p->lock);
    if (err == 0)
        err = write_piece(move, &piece, why);
    mutex_unlock(&p->io_lock);
    return err == 0 ? write_back(move, why) : err;
}

static void count_partition(struct replica_manager *m, const struct log_dir *dir, int change)
{
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (m->dirs[i].dir == dir)
            (void)atomic_fetch_add(&m->dirs[i].partitions, change);
}

// Switches to the future log. If the old log cannot be retired, a restart may find either log, so the
// partition goes offline with its old directory and takes no append.
static int replace_log_locked(struct log_move *move, struct wake_list *wl, struct errmsg *why)
{
    MUST_HOLD(&move->partition->lock);
    struct partition *p = move->partition;
    struct replica_manager *m = move->manager;
    struct partition_log *old = p->log, *fresh = move->future;
    struct log_dir *from = plog_dir(old), *to = plog_dir(fresh);
    bool start_moved = plog_start_offset(old) > plog_start_offset(fresh);
    bool was_mirrored = p->mirror != NULL;
    plog_future_copy_state(fresh, old); // it may have changed during the syncs
    (void)plog_advance_start(fresh, plog_start_offset(old), NULL);
    m->env->keep_for_undo(p, p->state.log_start);
    log_tail_drop(&p->tail); // the new log counts its generations anew
    p->log = fresh;
    atomic_store(&p->dir, to);
    plog_hold_appends(fresh, true);
    mutex_unlock(&p->lock);
    char suffix[33];
    replica_random_hex(m, suffix);
    if (start_moved) // a failure other than a full disk takes the directory offline
        (void)log_dir_checkpoint_now(to, NULL);
    bool has_tail = was_mirrored && log_aside_has_tail(old);
    if (has_tail)
        memcpy(suffix, STRAY_KEPT_PREFIX, sizeof STRAY_KEPT_PREFIX - 1);
    int err = has_tail ? plog_set_stray(old, suffix, why) : plog_delete(old, suffix, why);
    mutex_lock(&p->lock);
    plog_hold_appends(fresh, false);
    if (err != 0) {
        p->log = NULL;
        atomic_store(&p->dir, from);
        log_dir_offline(from, "%s", why->text);
        partition_end_waits_locked(p, KE_KAFKA_STORAGE_ERROR, wl);
        return err;
    }
    move->future = NULL;
    count_partition(m, from, -1);
    count_partition(m, to, 1);
    struct uuid dir_id = log_dir_id(to);
    if (m->env->ops->assign_replica_dir)
        m->env->ops->assign_replica_dir(m->env->broker, &p->topic_id, p->index, &dir_id);
    if (has_tail)
        replica_aside_changed(m);
    else
        replica_defer_deletion_directory(m, from, plog_topic(p->log), p->index, suffix,
                                         p->rules->log->file_delete_delay_ms, (int64_t)plog_size(p->log));
    log_info(m->env->log, "log", "moved a replica to another log directory", "log=%s-%d from=%s to=%s",
             plog_topic(p->log), p->index, log_dir_path(from), log_dir_path(to));
    return 0;
}

// Releases the lock for the disk work.
static int complete_future_locked(struct log_move *move, struct errmsg *why)
{
    MUST_HOLD(&move->partition->lock);
    struct partition *p = move->partition;
    int err = 0;
    while (err == 0 && !move->caught_up) {
        struct piece piece;
        err = read_piece_locked(move, LAST_STEP_BYTES_MAX, &piece, why);
        mutex_unlock(&p->lock);
        if (err == 0)
            err = write_piece(move, &piece, why);
        mutex_lock(&p->lock);
    }
    if (err != 0)
        return err;
    if (!is_steady_locked(move) || plog_end_offset(move->future) != plog_end_offset(p->log))
        return ERR_AGAIN;
    plog_future_copy_state(move->future, p->log);
    mutex_unlock(&p->lock);
    err = plog_future_promote(move->future, why);
    mutex_lock(&p->lock);
    return err;
}

// Appends wait for the I/O lock meanwhile, and reads go on.
static int switch_locked(struct log_move *move, struct wake_list *wl, struct errmsg *why)
{
    MUST_HOLD(&move->partition->lock);
    struct partition_log *source = move->partition->log;
    if (!is_steady_locked(move) ||
        plog_size_from(source, plog_end_offset(move->future)) > LAST_STEP_BYTES_MAX)
        return 0;
    plog_hold_appends(source, true);
    int err = complete_future_locked(move, why);
    plog_hold_appends(source, false);
    return err == 0 ? replace_log_locked(move, wl, why) : err;
}

static int try_switch(struct log_move *move, struct errmsg *why)
{
    struct partition *p = move->partition;
    struct wake_list wl = {.count = 0};
    move->caught_up = false;
    int err = plog_flush_all(move->future, why);
    if (err != 0)
        return err;
    mutex_lock(&p->io_lock);
    replica_removed_hand_over(p);
    mutex_lock(&p->lock);
    err = switch_locked(move, &wl, why);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    wake_list_send(&wl);
    return err;
}

static void discard_future(struct log_move *move)
{
    if (move->future)
        plog_future_discard(move->future);
    move->future = NULL;
    move->caught_up = false;
}

// Brings the future log in line with what happened to the partition. It is NULL if there is nothing to move.
static int prepare(struct log_move *move, struct errmsg *why)
{
    struct partition *p = move->partition;
    struct partition_log *fresh = NULL;
    int16_t error = partition_load(p);
    mutex_lock(&p->lock);
    bool failed = error != KE_NONE && !p->deleted;
    bool wanted = p->log != NULL && plog_dir(p->log) != move->progress.target;
    if (wanted && !failed && (!move->future || plog_dir(move->future) != move->progress.target))
        fresh = plog_future_new(p->log, move->progress.target);
    log_offset truncated_to = move->progress.truncated_to;
    move->progress.truncated_to = INT64_MAX;
    mutex_unlock(&p->lock);
    if (failed)
        return err_set(why, ERR_OFFLINE, "the replica is offline");
    if (wanted && !fresh)
        return plog_truncate_to(move->future, truncated_to, why);
    discard_future(move);
    move->future = fresh;
    return fresh ? plog_future_begin(fresh, node_wall(p->env->node), why) : 0;
}

// Cancels the move. If the source was lost, the future log may be all that is left, and stays on disk.
static void fail(struct log_move *move, bool source_lost, const char *reason)
{
    const struct partition *p = move->partition;
    log_error(p->env->log, "log", "cannot move a replica to another log directory; the move is canceled",
              "log=%s-%d to=%s reason=%s", move->future ? plog_topic(move->future) : "", p->index,
              log_dir_path(move->progress.target), reason);
    if (!source_lost)
        discard_future(move);
}

static bool has_room(struct log_move *move, size_t max_bytes)
{
    struct partition *p = move->partition;
    mutex_lock(&p->lock);
    bool is_empty = p->log == NULL || plog_start_offset(p->log) == plog_end_offset(p->log);
    mutex_unlock(&p->lock);
    return is_empty || move->caught_up || copy_room_admits(p->env, plog_dir(move->future), max_bytes);
}

enum log_move_status log_move_step(struct log_move *move, size_t max_bytes)
{
    struct partition *p = move->partition;
    struct errmsg why = {""};
    int err = prepare(move, &why);
    if (err == 0 && move->future && max_bytes > 0)
        err = has_room(move, max_bytes) ? check_source(move, &why) : ERR_AGAIN;
    if (err == 0 && move->future && max_bytes > 0) {
        partition_preload_index(p, plog_end_offset(move->future));
        err = move->caught_up ? try_switch(move, &why) : copy_some(move, max_bytes, &why);
        move->read_failed &= err != 0;
        err = err == ERR_CORRUPT ? find_damage(move, max_bytes) : err;
    }
    bool failed = err != 0 && err != ERR_AGAIN;
    mutex_lock(&p->lock);
    move->progress.copied_end = move->future ? plog_end_offset(move->future) : 0;
    move->progress.copied_bytes = move->future ? plog_size(move->future) : 0;
    bool source_lost = partition_check_locked(p, -1, WORK_USE) == KE_KAFKA_STORAGE_ERROR;
    bool ended = failed || (!move->future && (p->log == NULL || plog_dir(p->log) == move->progress.target));
    if (ended)
        p->move = NULL;
    mutex_unlock(&p->lock);
    if (failed)
        fail(move, source_lost, why.text);
    if (ended)
        return LOG_MOVE_ENDED;
    return err == 0 && max_bytes > 0 ? LOG_MOVE_RUNNING : LOG_MOVE_WAITING;
}

void log_move_free(struct log_move *move)
{
    if (move->future)
        plog_future_release(move->future);
    partition_unref(move->partition);
    mem_free(move);
}
