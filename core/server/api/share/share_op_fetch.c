// SPDX-License-Identifier: Apache-2.0
// The fetching part of a ShareFetch: which partitions it visits, when it has enough, and the quota.
#include "core/server/api/share/share_op.h"
#include "core/server/broker/data_plane.h"
#include "core/server/request/quota_meter.h"
#include "core/server/request/request_conn.h"

#define PRESSED_BYTES_MAX (1 << 20) // of a response while memory is short, as in Fetch
#define ERROR_REPEAT_US 100000      // an error that the member knows ends a fetch only after this long
#define PARTITION_BYTES 32          // what quotas count for the fields of a partition
#define RELOADS_MAX 2               // of one partition in one pass

static mono_us now_of(const struct share_op *op)
{
    return node_now(op->rq->loop->loop);
}

static void fail(struct share_op *op, struct session_item *item, int16_t error, const char *message)
{
    struct share_answer *a = share_op_answer(op, item->key, item);
    a->error = error;
    a->message = message;
    op->urgent |= error != item->last_error;
    if (op->deadline > now_of(op) + ERROR_REPEAT_US)
        op->deadline = now_of(op) + ERROR_REPEAT_US;
    item->last_error = error;
    item->unannounced = true;
    item->active = false;
}

static void attach(struct share_op *op, struct session_item *item)
{
    int16_t error;
    struct partition *p = share_op_partition(op, item->key, &error);
    if (item->waiter.partition && share_partition_is_retired(&item->waiter))
        share_partition_detach(&item->waiter);
    item->active = p != NULL;
    if (!p) {
        fail(op, item, error, NULL);
    } else if (!item->waiter.partition) {
        struct share_key key = {
            .group = op->group, .topic_id = item->key.topic_id, .partition = item->key.index};
        share_partition_attach(&item->waiter, op->rq->loop->data, key, p);
    }
}

static void drop_if_idle(struct share_op *op, struct session_item *item)
{
    item->active = false;
    if (item->waiter.partition && share_partition_is_held_by(&item->waiter, op->session->holder))
        return;
    if (item->answer)
        item->answer->item = NULL;
    share_session_remove(op->session, item);
}

// Records that the quota withheld would stay locked, so a client within its quota gets all that it acquires.
static bool set_limits(struct share_op *op)
{
    struct request *rq = op->rq;
    int64_t bytes =
        rq->loop->memory.pressed ? PRESSED_BYTES_MAX : request_broker(rq)->settings.fetch_max_bytes;
    op->bytes_max = op->fetch->max_bytes < bytes ? op->fetch->max_bytes : bytes;
    op->records_left = op->fetch->max_records;
    op->metered = quota_meter_limits_fetch(rq);
    if (op->bytes_max <= 0 || op->records_left <= 0 || (op->metered && !quota_meter_charge_sent(rq, 0)))
        return false;
    if (op->metered)
        op->bytes_max = quota_meter_fetch_bytes(rq, op->bytes_max);
    op->min_bytes = op->fetch->min_bytes < op->bytes_max ? op->fetch->min_bytes : op->bytes_max;
    return true;
}

bool share_op_begin_fetch(struct share_op *op)
{
    bool wanted = set_limits(op);
    LIST_FOR_EACH_SAFE(n, &op->session->items)
    {
        struct session_item *item = LIST_ENTRY(n, struct session_item, link);
        if (item->forgotten) {
            drop_if_idle(op, item);
        } else if (wanted) {
            attach(op, item);
            op->fetching = true;
        }
    }
    return op->fetching;
}

static void take(struct share_op *op, struct session_item *item, const struct share_visit *v)
{
    struct share_answer *a = share_op_answer(op, item->key, item);
    a->records = v->records;
    a->ranges = v->claim.ranges;
    a->ranges_count = v->claim.ranges_count;
    op->bytes += v->bytes;
    op->records_left = v->claim.records_left;
}

// What one pass over the partitions has found.
struct pass {
    bool peek;        // it only measures
    bool waits;       // the fetch may wait afterwards
    bool out_of_turn; // it does not queue behind other fetches
    bool loading;     // a partition is not ready
    int64_t bytes;    // measured
};

static enum share_outcome visit_once(struct share_op *op, struct session_item *item, struct pass *pass)
{
    const struct kp_share_fetch_request *in = op->fetch;
    struct share_visit v = {.settings = &op->settings,
                            .waiter = pass->waits && op->bytes == 0 ? &op->waiter : NULL,
                            .out_of_turn = pass->out_of_turn,
                            .first_batch_whole = op->bytes == 0,
                            .bytes_max = pass->peek ? op->min_bytes : op->bytes_max - op->bytes,
                            .wall = data_plane_wall(data_plane_of(&op->waiter)),
                            .claim = {.arena = &op->rq->arena,
                                      .holder = op->session->holder,
                                      .now = now_of(op),
                                      .records_left = op->records_left,
                                      .range_records = in->batch_size > 0 ? in->batch_size : INT32_MAX,
                                      .exact = in->share_acquire_mode == 1}};
    enum share_outcome outcome =
        (pass->peek ? share_partition_peek : share_partition_fetch)(&item->waiter, &v);
    bool stays = outcome == SHARE_SERVED || outcome == SHARE_LOADING;
    item->queued = v.waiter && stays && !v.records;
    pass->loading |= outcome == SHARE_LOADING;
    pass->bytes += v.bytes;
    if (outcome == SHARE_FAILED)
        fail(op, item, v.error, v.message);
    if (v.records)
        take(op, item, &v);
    return outcome;
}

static void visit(struct share_op *op, struct session_item *item, struct pass *pass)
{
    enum share_outcome outcome = visit_once(op, item, pass);
    for (int reloads = 0; outcome == SHARE_RELOAD && item->active; reloads++) {
        if (reloads == RELOADS_MAX)
            fail(op, item, KE_NOT_LEADER_OR_FOLLOWER, NULL);
        else
            attach(op, item);
        if (item->active)
            outcome = visit_once(op, item, pass);
    }
    if (outcome == SHARE_SERVED && item->unannounced) {
        (void)share_op_answer(op, item->key, item);
        item->unannounced = false;
        item->last_error = KE_NONE;
    }
}

static void visit_items(struct share_op *op, struct pass *pass, bool all)
{
    LIST_FOR_EACH(n, &op->session->items)
    {
        struct session_item *item = LIST_ENTRY(n, struct session_item, link);
        if (op->records_left <= 0 || op->bytes >= op->bytes_max)
            return;
        if (item->active && (all || atomic_load(&item->waiter.signalled)))
            visit(op, item, pass);
    }
}

bool share_op_fetch(struct share_op *op, bool all)
{
    bool waits = !op->urgent && now_of(op) < op->deadline;
    if (waits && op->min_bytes > 1) {
        struct pass peek = {.peek = true, .waits = true};
        visit_items(op, &peek, true);
        if (peek.bytes < op->min_bytes && !op->urgent)
            return false;
    }
    struct pass pass = {.waits = waits, .out_of_turn = !waits || op->min_bytes != 1};
    visit_items(op, &pass, all || pass.out_of_turn);
    return !waits || op->bytes > 0 || op->urgent || (op->min_bytes <= 0 && !pass.loading);
}

void share_op_end_fetch(struct share_op *op)
{
    LIST_FOR_EACH(n, &op->session->items)
    {
        struct session_item *item = LIST_ENTRY(n, struct session_item, link);
        if (item->queued)
            share_partition_leave_queue(&item->waiter);
        item->queued = false;
        if (item->active && op->rq->conn)
            client_usage_add_read(op->rq->conn, item->key.topic_id, 0);
    }
    for (int32_t i = 0; i < op->result.answers_count; i++) {
        const struct share_answer *a = op->result.answers[i];
        if (a->records && op->rq->conn)
            client_usage_add_read(op->rq->conn, a->key.topic_id, (int64_t)a->records->len);
        if (a->records) { // it goes last, so that a busy partition does not starve the others
            list_remove(&a->item->link);
            list_add_tail(&op->session->items, &a->item->link);
        }
    }
    if (op->metered && !request_gone(op->rq) && quota_meter_limits_fetch(op->rq))
        (void)quota_meter_charge_sent(op->rq,
                                      op->bytes + (int64_t)op->result.answers_count * PARTITION_BYTES);
}
