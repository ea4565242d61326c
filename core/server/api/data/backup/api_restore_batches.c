// SPDX-License-Identifier: Apache-2.0
// RestoreBatches (Kraft only): appends the batches of a backup as a mirror appends those of its source.
//
// A pool verifies and appends them. The response waits until what was in the log before them is committed, so
// the followers copy one request while the next one arrives. If the leader changes, the sender learns from
// OFFSET_OUT_OF_RANGE where the new one's log ends.
#include "core/base/disk_room.h"
#include "core/metadata/backup_restores.h"
#include "core/protocol/gen/restore_batches_request.h"
#include "core/protocol/gen/restore_batches_response.h"
#include "core/replica_rules/mirror/mirror_rules.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/broker/preload.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/partition/partition_query.h"
#include "core/server/replica_manager/copy_room.h"
#include "storage/dir/log_dir.h"

#define OFFSET_MAX (INT64_MAX - 2 * (int64_t)INT32_MAX) // a batch that starts here cannot overflow
#define QUICK_LOOKS 50                                  // at the high watermark, a millisecond apart
#define LOOK_AGAIN_MS 20                                // after those

struct restore_op {
    struct request *rq;
    const struct kp_restore_batches_request *in;
    struct partition *partition; // one reference
    struct broker *broker;
    leader_epoch epoch;
    mono_us deadline;
    unsigned looks;
    int16_t error;     // of the job
    struct errmsg why; // the same
    struct node_job job;
    struct node_timer timer;
};

static void reply(struct request *rq, int16_t error, const char *message,
                  const struct partition_snapshot *log)
{
    struct kp_restore_batches_response out = {.error_code = error,
                                              .error_message = slice_str(message),
                                              .log_start = log ? log->log_start : -1,
                                              .log_end = log ? log->log_end : -1};
    REQUEST_REPLY(rq, restore_batches_response, &out);
}

// ---- on the pool

static int verify(struct slice batches, log_offset next, struct errmsg *why)
{
    struct batch_iter it = batch_iter_of(batches);
    while (batch_iter_next(&it)) {
        if (batch_check_crc(it.batch, why) != 0)
            return ERR_CORRUPT;
        if (batch_base_offset(it.batch) < next || batch_base_offset(it.batch) > OFFSET_MAX)
            return err_set(why, ERR_CORRUPT, "the offsets of the batches are out of order");
        next = batch_next_offset(it.batch);
    }
    return it.rest.len == 0 ? 0 : err_set(why, ERR_CORRUPT, "a batch is not whole, or not of format v2");
}

static int16_t error_of(int err)
{
    if (err == ERR_NOTLEADER || err == ERR_RANGE || err == ERR_AGAIN)
        return KE_NOT_LEADER_OR_FOLLOWER;
    return err == 0 ? KE_NONE : KE_KAFKA_STORAGE_ERROR;
}

// Like a mirror's copy, a restore leaves part of the disk to the other topics.
static bool lacks_room(const struct restore_op *op)
{
    struct log_dir *dir = partition_log_dir(op->partition);
    uint64_t bytes = op->in->batches.bytes.len, free_bytes, total;
    bool lacks = bytes > 0 && dir && !log_dir_is_offline(dir) &&
                 log_dir_room(dir, &free_bytes, &total) == 0 &&
                 free_bytes < bytes + (uint64_t)disk_left_by_copies(total, false);
    if (lacks) {
        replica_dir_of(&op->broker->env, dir)->copy_lacks_room = true;
        copy_room_note_restore(&op->broker->env, replica_dir_of(&op->broker->env, dir));
    }
    return lacks;
}

// A new log begins with its first batch, in which the backup's start may lie.
static void append(struct node_job *j)
{
    struct restore_op *op = LIST_ENTRY(j, struct restore_op, job);
    const struct kp_restore_batches_request *in = op->in;
    if (verify(in->batches.bytes, in->log_end, &op->why) != 0) {
        op->error = KE_INVALID_RECORD;
        return;
    }
    if (lacks_room(op)) {
        (void)err_set(&op->why, ERR_NOSPACE,
                      "the disk of broker %d is nearly full; add space, or move the partition",
                      op->broker->settings.id);
        op->error = KE_KAFKA_STORAGE_ERROR;
        return;
    }
    log_offset first = in->batches.bytes.len > 0 ? batch_base_offset(in->batches.bytes.data) : in->log_start;
    first = first < in->log_start ? first : in->log_start;
    struct mirror_move move = {.records = in->batches.bytes,
                               .restart = in->log_end == 0 && first > 0 ? first : -1};
    op->error = error_of(partition_mirror_append(op->partition, op->epoch, in->log_end, &move,
                                                 node_wall(op->broker->node), &op->why));
    if (op->error != KE_NONE || in->batches.bytes.len > 0 || in->log_start == 0)
        return;
    (void)partition_mirror_follow_start(op->partition, op->epoch, in->log_start);
    // The checkpoint lists all logs of the directory, so one for each restored partition would cost their
    // square.
    if (partition_note_log_start(op->partition) != 0 ||
        (!in->defers_start && partition_persist_log_start(op->partition) != KE_NONE))
        op->error = KE_KAFKA_STORAGE_ERROR;
}

// ---- the wait

static bool is_settled(struct restore_op *op, const struct partition_snapshot *log)
{
    struct mirror_status status; // its high watermark also waits for a flush that is due
    if (log->under_min_isr || !partition_mirror_status(op->partition, node_wall(op->broker->node), &status) ||
        status.high_watermark < op->in->log_end)
        return false;
    if (op->in->batches.bytes.len == 0)
        return op->in->defers_start || log->low_watermark >= log->log_start;
    return write_behind_congestion(op->partition, true) == 0;
}

static void look(struct restore_op *op)
{
    struct request *rq = op->rq;
    struct partition_snapshot log = partition_snapshot(op->partition);
    int16_t error = op->error;
    if (error == KE_NONE && (log.error != KE_NONE || log.epoch != op->epoch))
        error = KE_NOT_LEADER_OR_FOLLOWER;
    if (error == KE_NONE && !is_settled(op, &log)) {
        if (node_now(rq->loop->loop) < op->deadline && !request_gone(rq)) {
            node_timer_start(rq->loop->loop, &op->timer, op->looks++ < QUICK_LOOKS ? 1 : LOOK_AGAIN_MS);
            return;
        }
        error = KE_REQUEST_TIMED_OUT;
    }
    partition_unref(op->partition);
    reply(rq, error, op->error != KE_NONE && op->why.text[0] ? op->why.text : NULL, &log);
}

static void look_cb(struct node_timer *t)
{
    look(LIST_ENTRY(t, struct restore_op, timer));
}

static void append_cb(struct node_job *j)
{
    look(LIST_ENTRY(j, struct restore_op, job));
}

// ---- taking in

static int16_t check_topic(struct request *rq, const struct kp_restore_batches_request *in, const char **why)
{
    const struct image *image = request_image(rq);
    const struct image_topic *t = image_topic(image, in->topic_id);
    if (!t)
        return KE_UNKNOWN_TOPIC_ID;
    if (!authorize(rq->ctx, ACL_WRITE, ACL_TOPIC, topic_name(t)))
        return KE_TOPIC_AUTHORIZATION_FAILED;
    if (backup_restore_of(image, in->topic_id).phase != BACKUP_RESTORE_FILLING) {
        *why = "The topic is not being restored from a backup.";
        return KE_POLICY_VIOLATION;
    }
    return in->partition_index < 0 || in->log_start < 0 || in->log_start > OFFSET_MAX ? KE_INVALID_REQUEST
                                                                                      : KE_NONE;
}

static int16_t check_log(const struct partition_snapshot *log, log_offset end)
{
    if (log->error != KE_NONE)
        return log->error;
    if (log->under_min_isr)
        return KE_NOT_ENOUGH_REPLICAS;
    return log->log_end == end ? KE_NONE : KE_OFFSET_OUT_OF_RANGE;
}

void api_restore_batches(struct request *rq)
{
    const struct kp_restore_batches_request *in = REQUEST_DECODE(rq, restore_batches_request);
    if (!in)
        return;
    const char *why = NULL;
    int16_t error = check_topic(rq, in, &why);
    struct partition *p = error == KE_NONE ? request_partition(rq, in->topic_id, in->partition_index) : NULL;
    if (!p) {
        reply(rq, error != KE_NONE ? error : KE_NOT_LEADER_OR_FOLLOWER, why, NULL);
        return;
    }
    struct preload logs = {.rq = rq};
    preload_add(&logs, p);
    if (preload_defer(&logs))
        return;
    struct partition_snapshot log = partition_snapshot(p);
    if ((error = check_log(&log, in->log_end)) != KE_NONE) {
        reply(rq, error, NULL, &log);
        return;
    }
    struct restore_op *op = arena_alloc(&rq->arena, sizeof *op);
    *op = (struct restore_op){.rq = rq,
                              .in = in,
                              .partition = partition_ref(p),
                              .broker = request_broker(rq),
                              .epoch = log.epoch,
                              .deadline = node_now(rq->loop->loop) +
                                          (mono_us)(in->timeout_ms > 0 ? in->timeout_ms : 0) * 1000,
                              .job = {.work = append, .done = append_cb, .loop = rq->loop->loop},
                              .timer.fire = look_cb};
    node_pool_run(partition_files_pool(p), &op->job);
}
