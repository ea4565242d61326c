// SPDX-License-Identifier: Apache-2.0
// The life of a ShareFetch or ShareAcknowledge: session, acknowledgements, state writes, fetch, response.
//
//   QUEUED --session free--> STORING --writes ended--> WAITING --records, error, deadline--> ENDED
//   QUEUED --table full--> REFUSED --deadline--> ENDED        any but STORING --connection gone--> ENDED
//
// Records are acquired only after the request's own acknowledgements are stored, so it sees the room that
// they make. The connection is read while a fetch waits: a dead member is noticed before it acquires
// anything.
#include "core/server/api/share/share_op.h"

#include <stdlib.h>

#include "core/metadata/image.h"
#include "core/security/authorize.h"
#include "core/server/api/cluster_view.h"
#include "core/server/broker/data_plane.h"
#include "core/server/partition/partition_query.h"
#include "core/server/request/request_stats.h"

#define QUEUE_POLL_MS 2       // only a client that overlaps the requests of a session is ever queued
#define QUEUE_US_MAX 30000000 // longer than a state write takes
#define WAIT_STEP_MS 1000     // a waiting fetch notices within this time that its session was closed
#define ANSWERS_AT_FIRST 4

static mono_us now_of(const struct share_op *op)
{
    return node_now(op->rq->loop->loop);
}

// They may change while the request waits, and its visits pass them on to the share partitions.
static void refresh_settings(struct share_op *op)
{
    const struct share_leader_loop *l = share_leader_loop(op->rq->loop->data);
    if (op->settings_offset == l->image_offset)
        return;
    op->settings_offset = l->image_offset;
    op->settings = share_settings_for(&l->settings, request_image(op->rq), op->group);
    op->result.lock_ms = op->settings.lock_duration_ms;
}

// ---- answers

struct share_answer *share_op_answer(struct share_op *op, struct session_item_key key,
                                     struct session_item *item)
{
    struct share_result *r = &op->result;
    if (item && item->answer)
        return item->answer;
    if (r->answers_count == op->answers_cap) {
        op->answers_cap = op->answers_cap == 0 ? ANSWERS_AT_FIRST : 4 * op->answers_cap;
        struct share_answer **more = arena_alloc(&op->rq->arena, (size_t)op->answers_cap * sizeof(void *));
        for (int32_t i = 0; i < r->answers_count; i++)
            more[i] = r->answers[i];
        r->answers = more;
    }
    struct share_answer *a = r->answers[r->answers_count++] = arena_alloc(&op->rq->arena, sizeof *a);
    *a = (struct share_answer){
        .key = key, .item = item, .receipt.writes = &op->writes, .leader = -1, .epoch = -1};
    if (item)
        item->answer = a;
    return a;
}

struct partition *share_op_partition(struct share_op *op, struct session_item_key key, int16_t *error)
{
    const struct image_topic *t = image_topic(request_image(op->rq), key.topic_id);
    const struct image_partition *known = t && key.index >= 0 ? topic_partition(t, key.index) : NULL;
    bool leads = known && known->leader == request_broker(op->rq)->settings.id;
    struct partition *p = leads ? request_partition(op->rq, key.topic_id, key.index) : NULL;
    if (!t)
        *error = KE_UNKNOWN_TOPIC_ID;
    else if (!authorize(op->rq->ctx, ACL_READ, ACL_TOPIC, topic_name(t)))
        *error = KE_TOPIC_AUTHORIZATION_FAILED;
    else if (!known)
        *error = KE_UNKNOWN_TOPIC_OR_PARTITION;
    else
        *error = p ? KE_NONE : KE_NOT_LEADER_OR_FOLLOWER;
    return *error == KE_NONE ? p : NULL;
}

// The local replica learns of a new leader before the loop's image does.
static void find_leader(const struct request *rq, struct share_answer *a)
{
    const struct image_topic *t = image_topic(request_image(rq), a->key.topic_id);
    const struct image_partition *known = t && a->key.index >= 0 ? topic_partition(t, a->key.index) : NULL;
    struct partition *p = known ? request_partition(rq, a->key.topic_id, a->key.index) : NULL;
    if (known) {
        a->leader = known->leader;
        a->epoch = known->epoch;
    }
    if (p && !partition_needs_load(p)) {
        struct partition_snapshot s = partition_snapshot(p);
        a->leader = s.epoch > a->epoch ? s.leader : a->leader;
        a->epoch = s.epoch > a->epoch ? s.epoch : a->epoch;
    }
    if (a->leader < 0 || !cluster_view_alive(request_image(rq), a->leader, rq->ctx->listener_name))
        a->leader = a->epoch = -1;
}

static void add_hints(struct share_op *op)
{
    struct request *rq = op->rq;
    struct share_result *r = &op->result;
    struct share_leader_address *leaders = NULL;
    for (int32_t i = 0; i < r->answers_count; i++) {
        struct share_answer *a = r->answers[i];
        if (a->error == KE_NOT_LEADER_OR_FOLLOWER || a->receipt.error == KE_NOT_LEADER_OR_FOLLOWER)
            find_leader(rq, a);
        bool listed = a->leader < 0;
        for (int32_t k = 0; leaders && k < r->leaders_count && !listed; k++)
            listed = leaders[k].id == a->leader;
        if (listed)
            continue;
        if (!leaders)
            r->leaders = leaders = arena_alloc(&rq->arena, (size_t)r->answers_count * sizeof *leaders);
        const struct image_broker *b = image_broker(request_image(rq), a->leader);
        const struct image_endpoint *e = cluster_view_endpoint(b, rq->ctx->listener_name);
        leaders[r->leaders_count++] =
            (struct share_leader_address){.id = b->id, .host = e->host, .rack = b->rack, .port = e->port};
    }
}

static int by_partition(const void *a, const void *b)
{
    const struct session_item_key *x = &(*(struct share_answer *const *)a)->key;
    const struct session_item_key *y = &(*(struct share_answer *const *)b)->key;
    int order = uuid_compare(x->topic_id, y->topic_id);
    return order != 0 ? order : (x->index > y->index) - (x->index < y->index);
}

int32_t share_result_topic_length(const struct share_result *result, int32_t first)
{
    int32_t end = first + 1;
    while (end < result->answers_count &&
           uuid_equal(result->answers[end]->key.topic_id, result->answers[first]->key.topic_id))
        end++;
    return end - first;
}

static void count_errors(struct request *rq, const struct share_result *result)
{
    request_stats_error(rq, result->error);
    for (int32_t i = 0; i < result->answers_count; i++) {
        const struct share_answer *a = result->answers[i];
        request_stats_error(rq, (int16_t)(a->error != KE_NONE ? a->error : a->receipt.error));
    }
}

// ---- ending

static void finish(struct share_op *op)
{
    struct request *rq = op->rq;
    struct share_result *r = &op->result;
    if (op->posted || atomic_load_explicit(&op->waiter.pushed, memory_order_acquire))
        return;
    for (int32_t i = 0; i < r->answers_count; i++)
        if (r->answers[i]->item)
            r->answers[i]->item->answer = NULL;
    if (op->session)
        share_session_end(op->session);
    if (request_gone(rq)) {
        for (int32_t i = 0; i < r->answers_count; i++)
            if (r->answers[i]->records)
                rope_clear(r->answers[i]->records);
        request_abandon(rq);
        return;
    }
    add_hints(op);
    if (r->answers_count > 1)
        qsort((void *)r->answers, (size_t)r->answers_count, sizeof(void *), by_partition);
    count_errors(rq, r);
    request_reply_end(rq, op->encode(rq, r));
}

static void end(struct share_op *op)
{
    node_timer_stop(op->rq->loop->loop, &op->timer);
    if (op->fetching)
        share_op_end_fetch(op);
    op->state = SHARE_OP_ENDED;
    finish(op);
}

static void refuse(struct share_op *op, int16_t error, const char *message)
{
    op->result = (struct share_result){.error = error, .message = message};
    end(op);
}

// ---- waiting

static void wait_until_deadline(struct share_op *op)
{
    mono_us now = now_of(op);
    uint64_t left_ms = op->deadline > now ? (op->deadline - now + 999) / 1000 : 0;
    op->stepping = op->state == SHARE_OP_WAITING && left_ms > WAIT_STEP_MS;
    node_timer_start(op->rq->loop->loop, &op->timer, op->stepping ? WAIT_STEP_MS : left_ms);
}

static void fetch(struct share_op *op, bool all)
{
    mono_us deadline = op->deadline;
    refresh_settings(op);
    if (request_gone(op->rq) || atomic_load(&op->session->closed) || share_op_fetch(op, all))
        end(op);
    else if (!node_timer_running(&op->timer) || op->deadline != deadline)
        wait_until_deadline(op);
}

static void stored(struct share_op *op)
{
    op->state = SHARE_OP_WAITING;
    if (op->fetch && !request_gone(op->rq) && !atomic_load(&op->session->closed) && share_op_begin_fetch(op))
        fetch(op, true);
    else
        end(op);
}

static void wake(struct waiter *w)
{
    struct share_op *op = LIST_ENTRY(w, struct share_op, waiter);
    if (op->state == SHARE_OP_ENDED)
        finish(op);
    else if (op->state == SHARE_OP_STORING)
        stored(op);
    else
        fetch(op, false);
}

static void canceled(struct request *rq)
{
    struct share_op *op = rq->state;
    op->posted = false;
    (op->state == SHARE_OP_ENDED ? finish : end)(op);
}

// Connections are closed after a turn's woken requests have run, so the next in a queue is woken a turn
// later.
static void cancel(struct request *rq)
{
    struct share_op *op = rq->state;
    if (op->state == SHARE_OP_STORING || op->state == SHARE_OP_ENDED)
        return;
    node_timer_stop(rq->loop->loop, &op->timer);
    op->posted = true;
    request_post(rq, canceled);
}

// Responses leave in order, so the fetch stops waiting when the client sends another request.
static void interrupt(struct request *rq)
{
    struct share_op *op = rq->state;
    op->deadline = 0;
    if (op->state == SHARE_OP_WAITING || op->state == SHARE_OP_REFUSED)
        end(op);
}

// ---- acknowledging

static struct window_verdict check(struct share_op *op, const struct share_named *n)
{
    struct window_verdict verdict = {0};
    (void)share_op_partition(op, n->key, &verdict.error);
    if (verdict.error == KE_UNKNOWN_TOPIC_ID || verdict.error == KE_TOPIC_AUTHORIZATION_FAILED)
        return verdict;
    struct window_verdict form = window_check_acks(n->acks, n->acks_count, op->renewing);
    return form.error != KE_NONE ? form : verdict;
}

// The replica may have lost its leadership before the loop's image says so.
static void explain_absence(struct partition *p, struct share_receipt *receipt)
{
    if (!partition_needs_load(p))
        receipt->error = partition_snapshot(p).error;
    if (receipt->error == KE_NONE) {
        receipt->error = KE_UNKNOWN_TOPIC_OR_PARTITION;
        receipt->message = "The group has acquired no records of the partition from this leader.";
    }
}

static void acknowledge(struct share_op *op, const struct share_named *n)
{
    struct session_item *item = share_session_find(op->session, n->key.topic_id, n->key.index);
    // A partition that is named twice gets two answers.
    struct share_receipt *receipt =
        &share_op_answer(op, n->key, item && !item->answer ? item : NULL)->receipt;
    struct window_verdict verdict = check(op, n);
    receipt->error = verdict.error;
    receipt->message = verdict.message;
    if (verdict.error != KE_NONE || n->acks_count == 0)
        return;
    struct fetch_waiter guest = {0};
    struct fetch_waiter *waiter =
        item && item->waiter.partition && !share_partition_is_retired(&item->waiter) ? &item->waiter : &guest;
    struct share_key key = {.group = op->group, .topic_id = n->key.topic_id, .partition = n->key.index};
    if (waiter == &guest && !share_partition_find(&guest, op->session->leader, key)) {
        explain_absence(request_partition(op->rq, key.topic_id, key.partition), receipt);
        return;
    }
    share_partition_acknowledge(waiter, &op->settings, op->session->holder, n->acks, n->acks_count,
                                now_of(op), receipt);
    share_partition_detach(&guest);
}

// The response waits for the release too, so that a reset of the group's offsets can follow it at once.
static void release_all(struct share_op *op)
{
    LIST_FOR_EACH(n, &op->session->items)
    {
        struct session_item *item = LIST_ENTRY(n, struct session_item, link);
        if (!item->waiter.partition)
            continue;
        struct share_receipt *receipt = arena_zalloc(&op->rq->arena, sizeof *receipt);
        receipt->writes = &op->writes;
        share_partition_abandon(&item->waiter, op->session->holder, receipt);
    }
}

// False: the memory budget has no room for the partitions.
static bool update_items(struct share_op *op)
{
    for (int32_t i = 0; i < op->named_count; i++) {
        struct session_item *item =
            share_session_add(op->session, op->named[i].key.topic_id, op->named[i].key.index);
        if (!item)
            return false;
        // The member may have been out of the group, whose offsets can be reset then.
        if (item->forgotten && op->named[i].acks_count == 0)
            share_partition_detach(&item->waiter);
        item->forgotten = false;
    }
    for (int32_t i = 0; i < op->fetch->forgotten_topics_data_count; i++) {
        const struct kp_share_fetch_request_forgotten_topic *t = &op->fetch->forgotten_topics_data[i];
        for (int32_t k = 0; k < t->partitions_count; k++) {
            struct session_item *item = share_session_find(op->session, t->topic_id, t->partitions[k]);
            if (item)
                item->forgotten = true;
        }
    }
    return true;
}

// A client asks again at once, so it is told only when its fetch would have ended.
static void refuse_session(struct share_op *op, const char *message)
{
    op->result = (struct share_result){.error = KE_SHARE_SESSION_LIMIT_REACHED, .message = message};
    op->state = SHARE_OP_REFUSED;
    wait_until_deadline(op);
}

static void serve(struct share_op *op)
{
    if (op->fetch && op->epoch != SHARE_EPOCH_CLOSE && !update_items(op)) {
        share_session_close(op->session);
        share_session_end(op->session);
        op->session = NULL;
        refuse_session(op, "The broker's memory for sessions is used up. Raise kraft.memory.budget.bytes.");
        return;
    }
    op->state = SHARE_OP_STORING;
    refresh_settings(op);
    atomic_store_explicit(&op->writes.pending, 1, memory_order_relaxed);
    for (int32_t i = 0; i < op->named_count; i++)
        if (!op->fetch || op->named[i].acks_count > 0)
            acknowledge(op, &op->named[i]);
    if (op->epoch == SHARE_EPOCH_CLOSE)
        release_all(op);
    if (atomic_fetch_sub(&op->writes.pending, 1) == 1)
        stored(op);
}

// ---- beginning

static void begin_session(struct share_op *op)
{
    int16_t error = share_session_begin(op->rq, op->group, op->member, op->epoch, &op->session);
    if (error == KE_NONE) {
        serve(op);
    } else if (error == SHARE_SESSION_BUSY && now_of(op) - op->arrived < QUEUE_US_MAX) {
        op->rq->interrupt = NULL; // the connection is not read any further
        node_timer_start(op->rq->loop->loop, &op->timer, QUEUE_POLL_MS);
    } else if (error == KE_SHARE_SESSION_LIMIT_REACHED) {
        refuse_session(
            op, "The broker has no room for another share session. Raise group.share.max.share.sessions "
                "or kraft.memory.budget.bytes.");
    } else {
        refuse(op, (int16_t)(error == SHARE_SESSION_BUSY ? KE_INVALID_SHARE_SESSION_EPOCH : error), NULL);
    }
}

static void timer_fired(struct node_timer *t)
{
    struct share_op *op = LIST_ENTRY(t, struct share_op, timer);
    if (op->state == SHARE_OP_QUEUED) {
        begin_session(op);
    } else if (op->stepping && !atomic_load(&op->session->closed)) {
        wait_until_deadline(op);
    } else if (op->state == SHARE_OP_WAITING && op->min_bytes > 1) {
        op->deadline = 0; // it takes what there is
        fetch(op, true);
    } else {
        end(op);
    }
}

static const char *fetch_mistake(const struct share_op *op)
{
    const struct kp_share_fetch_request *in = op->fetch;
    if (op->renewing &&
        (in->max_bytes != 0 || in->min_bytes != 0 || in->max_records != 0 || in->max_wait_ms != 0))
        return "With IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0.";
    if (in->share_acquire_mode != 0 && in->share_acquire_mode != 1)
        return "ShareAcquireMode must be 0 (batch_optimized) or 1 (record_limit).";
    for (int32_t i = 0; op->epoch == SHARE_EPOCH_OPEN && i < op->named_count; i++)
        if (op->named[i].acks_count > 0)
            return "The request that opens a share session cannot acknowledge records.";
    return NULL;
}

static int16_t screen(const struct share_op *op, const char **message)
{
    if (slice_is_null(op->group)) {
        *message = "The group id is missing.";
        return KE_INVALID_REQUEST;
    }
    if (!authorize(op->rq->ctx, ACL_READ, ACL_GROUP, op->group))
        return KE_GROUP_AUTHORIZATION_FAILED;
    if (op->member.len == 0 || op->member.len > SHARE_MEMBER_BYTES_MAX)
        *message = "The member id must have 1 to 36 characters.";
    else if (op->fetch)
        *message = fetch_mistake(op);
    else if (op->epoch == SHARE_EPOCH_OPEN)
        return KE_INVALID_SHARE_SESSION_EPOCH;
    return *message ? KE_INVALID_REQUEST : KE_NONE;
}

struct share_op *share_op_new(struct request *rq, struct slice group, struct slice member, int32_t epoch,
                              size_t partitions)
{
    if (!request_has_room(rq, partitions, SHARE_PARTITION_BYTES))
        return NULL;
    struct share_op *op = arena_alloc(&rq->arena, sizeof *op);
    *op = (struct share_op){.rq = rq, .group = group, .member = member, .epoch = epoch};
    op->named = arena_alloc(&rq->arena, partitions * sizeof *op->named);
    return op;
}

void share_op_start(struct share_op *op)
{
    struct request *rq = op->rq;
    const struct share_leader_loop *l = share_leader_loop(rq->loop->data);
    op->waiter = (struct waiter){.home = &rq->loop->data->data->woken, .wake = wake};
    op->writes.waiter = &op->waiter;
    op->timer.fire = timer_fired;
    op->arrived = now_of(op);
    op->deadline =
        op->arrived + (op->fetch && op->fetch->max_wait_ms > 0 ? (mono_us)op->fetch->max_wait_ms * 1000 : 0);
    const char *message = NULL;
    int16_t error = screen(op, &message);
    if (!l->enabled && error != KE_GROUP_AUTHORIZATION_FAILED) {
        struct errmsg why = {.text = ""};
        (void)share_groups_enabled(request_image(rq), &why);
        refuse(op, KE_UNSUPPORTED_VERSION, arena_printf(&rq->arena, "%s", why.text));
    } else if (error != KE_NONE) {
        refuse(op, error, message);
    } else {
        op->settings_offset = -1;
        rq->state = op;
        rq->cancel = cancel;
        rq->interrupt = op->fetch ? interrupt : NULL;
        begin_session(op);
    }
}
