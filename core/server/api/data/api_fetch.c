// SPDX-License-Identifier: Apache-2.0
// Fetch: reads what is there, waits on the partitions for what is not, answers with file ranges.
//
// A fetch reads only the partitions of its session that may have something to report (fetch_slots.c). With
// enough bytes, an error, a divergence or no time to wait it answers. Otherwise it parks on the session's
// watches until enough bytes have come or its timer fires.
//
//   TRYING --enough--> answered          TRYING --too little--> PARKED --woken, timer--> TRYING
//   TRYING --cold bytes--> READING --job done--> TRYING          any --connection gone--> ENDED or freed
//   BEHIND --the fetch before it is answered--> TRYING           PARKED --another one arrives--> TRYING
//
// Only a distant follower's fetches wait behind each other (fetch_queue.c).
//
// Enough is min_bytes, or what the limits allow, or all that one segment has (an answer goes no further).
//
// Logs that are not loaded and bytes that are not trusted (storage/file_trust.h) are read on pools, several
// partitions at a time, so a cold reader never stalls the loop. That job runs exactly while READING (or ENDED
// after it).
//
// Remote records are downloaded without the fetch: it parks, and the end of a download wakes it like an
// append.
#include "core/base/assert.h"
#include "core/config/server_config.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/authorize.h"
#include "core/server/broker/data_plane.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/replica_manager/replica_retention.h"
#include "core/server/api/api.h"
#include "core/server/api/data/fetch_metadata.h"
#include "core/server/liveness/failure_detector.h"
#include "core/server/broker/broker.h"
#include "core/server/scheduler/fan_out.h"
#include "core/server/tier/cache/remote_cache.h"
#include "core/server/api/data/fetch_op.h"
#include "core/server/api/data/nearest_replica.h"
#include "core/server/request/quota_meter.h"
#include "core/server/request/request_conn.h"

#define REPLICA_STATE_FROM 15       // version with ReplicaState
#define ANY_REPLICA_FROM 11         // version whose consumers may read from followers
#define REPORTS_PER_SILENCE 25      // of a session to the failure detector, in kraft.failover.silence.ms
#define READING_US 1000000          // after which a fetch leaves its other cold partitions to the next one
#define PASSES_MAX 3                // over its partitions before a fetch lets the loop serve others
#define EXACT_SLOTS_FROM 64         // more slots than this are allocated at once, not by growing
#define PRESSED_BYTES_MAX (1 << 20) // of a consumer's response while memory is short
#define NAME_GROWTH_MAX 16          // a valid name has under 256 bytes, and a requested partition at least 16
#define SLOT_BYTES                                                                                           \
    (sizeof(struct fetch_slot) + sizeof(struct kp_fetch_response_partition_data) +                           \
     sizeof(struct kp_fetch_response_fetchable_topic_response)) // what a partition takes, with its answer

static void serve(struct fetch_op *op, bool final);

static mono_us now_of(const struct fetch_op *op)
{
    return node_now(op->rq->loop->loop);
}

// The failure detector has one lock for all loops, so a busy session reports to it only now and then. In
// between, the detector awaits the next fetch, and so probes a follower that stops.
static bool report_is_due(const struct fetch_op *op, mono_us *due)
{
    if (now_of(op) < *due) {
        return false;
    }
    *due = now_of(op) + (mono_us)op->broker->config->silence_ms * 1000 / REPORTS_PER_SILENCE;
    return true;
}

static void report_fetch(const struct fetch_op *op)
{
    struct fetch_session *s = op->session; // NULL if the fetch is refused
    if (op->reader != READER_FOLLOWER || op->broker->detector == NULL ||
        (s != NULL && !report_is_due(op, &s->fetch_report_due))) {
        return;
    }
    failure_detector_fetched(op->broker->detector, op->replica, now_of(op));
    if (s != NULL) {
        s->answer_report_due = 0;
    }
    // In a pipeline this fetch may have crossed the last response, for which another one is still due.
    if (s != NULL && op->pipeline.depth > 1 && op->pipeline.read_bytes < s->pipeline.sent_bytes) {
        failure_detector_await_fetch(op->broker->detector, op->replica, now_of(op));
    }
}

// More fetches wait than the follower has asked for, because it had something to report.
static bool is_surplus(const struct fetch_op *op)
{
    return fetch_is_pipelined(op) && op->session->queue.queued_count >= op->session->pipeline.newest.depth;
}

// No fetch follows the answer to a surplus one.
static void report_answer(const struct fetch_op *op)
{
    if (op->reader == READER_FOLLOWER && op->broker->detector != NULL && !is_surplus(op) &&
        report_is_due(op, &op->session->answer_report_due)) {
        failure_detector_await_fetch(op->broker->detector, op->replica, now_of(op));
    }
}

static void note_full_partitions(const struct fetch_op *op)
{
    struct slice rest = kp_tag_get(&op->in->unknown_tags, KP_TAG_FULL_PARTITIONS);
    struct wake_list wl = {.count = 0};
    for (struct kp_full_partition full; kp_tag_next_full_partition(&rest, &full);) {
        struct partition *p = request_partition(op->rq, full.topic_id, full.index);
        if (p != NULL) {
            partition_follower_is_full(p, op->replica, node_wall(op->broker->node), &wl);
        }
    }
    wake_list_send(&wl);
}

static void unpark(struct fetch_op *op)
{
    MUST(op->state == FETCH_PARKED);
    watch_set_unpark(&op->session->watches);
    node_timer_stop(op->rq->loop->loop, &op->timer);
    op->state = FETCH_TRYING;
}

// The fetches behind it go on with the session. Returns the first of them, or NULL.
static struct fetch_op *answer(struct fetch_op *op)
{
    struct fetch_sessions *sessions = op->broker->sessions;
    struct fetch_session *session = op->session;
    mono_us now = now_of(op);
    report_answer(op);
    fetch_reply(op);
    fetch_slots_end(op, !op->withheld);
    request_reply_end(op->rq, op->encode_error); // the response leaves at the end of the turn
    struct fetch_op *next = fetch_queue_serve_next(session);
    if (next == NULL) {
        fetch_session_end(sessions, session, now);
    }
    return next;
}

// Answers, once nothing can touch the operation any more. Returns the fetch to serve next, or NULL.
static struct fetch_op *end(struct fetch_op *op)
{
    if (op->reading || atomic_load_explicit(&op->waiter.pushed, memory_order_acquire)) {
        op->state = FETCH_ENDED; // the job's end or `wake` is still to come and ends it
        return NULL;
    }
    if (!request_gone(op->rq)) {
        return answer(op);
    }
    fetch_slots_end(op, false);
    fetch_session_end(op->broker->sessions, op->session, now_of(op));
    request_abandon(op->rq);
    return NULL;
}

// A connection cancels its oldest request first, so the session may be gone when those behind it follow.
static void cancel(struct request *rq)
{
    struct fetch_op *op = rq->state;
    if (op->state == FETCH_BEHIND) {
        request_abandon(rq);
        return;
    }
    fetch_queue_clear(op->session);
    if (op->state == FETCH_PARKED) {
        unpark(op);
    }
    (void)end(op);
}

// ---- waiting --------------------------------------------------------------------------------------------

static void wake(struct waiter *w)
{
    struct fetch_op *op = (struct fetch_op *)(void *)((char *)w - offsetof(struct fetch_op, waiter));
    if (op->state == FETCH_ENDED) {
        serve(end(op), false);
    } else if (op->state == FETCH_PARKED) {
        unpark(op);
        serve(op, false);
    }
}

static void timer_fired(struct node_timer *t)
{
    struct fetch_op *op = (struct fetch_op *)(void *)((char *)t - offsetof(struct fetch_op, timer));
    unpark(op);
    serve(op, true);
}

// A follower sends another request when it needs the session or the connection back.
static void interrupt(struct request *rq)
{
    struct fetch_session *session = ((struct fetch_op *)rq->state)->session;
    struct fetch_op *op = session->queue.served;
    fetch_queue_end_waits(session);
    if (op->state == FETCH_PARKED) {
        timer_fired(&op->timer);
    }
}

// True: it waits. False: something came in between, try again.
static bool park(struct fetch_op *op, const struct fetch_tally *t)
{
    fetch_slots_release(op);
    fetch_slots_forget_verified(op);
    bool overtime = now_of(op) >= op->deadline; // for a download; any record ends it
    int64_t missing = overtime ? 1 : op->min_bytes - t->counted;
    if (t->held_back) { // further records change nothing; the timer or the follower's next fetch does
        missing = INT64_MAX;
    }
    if (!watch_set_park(&op->session->watches, &op->waiter, missing)) {
        return false;
    }
    op->state = FETCH_PARKED;
    uint64_t left_ms = ((overtime ? op->download_deadline : op->deadline) - now_of(op) + 999) / 1000;
    if (t->throttled_ms > 0 && (uint64_t)t->throttled_ms < left_ms) {
        left_ms = (uint64_t)t->throttled_ms;
    }
    op->timer.fire = timer_fired;
    node_timer_start(op->rq->loop->loop, &op->timer, left_ms);
    return true;
}

static void yield_over(struct node_timer *t)
{
    wake(&LIST_ENTRY(t, struct fetch_op, timer)->waiter);
}

// Other loops can change some partition during every pass, so that the fetch never gets to park.
static void yield(struct fetch_op *op)
{
    op->state = FETCH_PARKED;
    op->timer.fire = yield_over;
    node_timer_start(op->rq->loop->loop, &op->timer, 1);
}

// ---- reading from disk ----------------------------------------------------------------------------------

static void load_log(void *data, size_t slot)
{
    struct partition *p = ((struct fetch_op *)data)->slots[slot].item->partition;
    if (p != NULL && partition_needs_load(p)) {
        (void)partition_load(p); // the read reports the error
    }
}

// With many cold partitions on a slow disk, the first ones would leave the cache before the last are read.
static void read_ahead(void *data, size_t slot)
{
    const struct fetch_op *op = data;
    bool in_time = slot <= op->first_cold || node_clock(op->broker->node) < op->reading_since + READING_US;
    const struct fetch_item *item = op->slots[slot].item;
    int64_t max_bytes = item->max_bytes < op->max_bytes ? item->max_bytes : op->max_bytes;
    if (op->slots[slot].read.cold && in_time) {
        partition_read_ahead(item->partition, max_bytes > 0 ? (size_t)max_bytes : 0, op->committed,
                             node_wall(op->broker->node), &op->slots[slot].read, &op->slots[slot].verified);
    }
}

static void reading_done(void *data)
{
    struct fetch_op *op = data;
    fetch_slots_release(op);
    op->reading = false;
    if (op->state == FETCH_ENDED) {
        serve(end(op), false);
        return;
    }
    op->state = FETCH_TRYING;
    serve(op, op->waited);
}

static void start_reading(struct fetch_op *op, struct node_pool *pool, size_t partitions,
                          void (*step)(void *data, size_t slot))
{
    op->state = FETCH_READING;
    op->reading = true;
    fan_out_run(&(struct fan_out){.pool = pool,
                                  .loop = op->rq->loop->loop,
                                  .count = (size_t)op->slots_count,
                                  .blocking = partitions,
                                  .step = step,
                                  .done = reading_done,
                                  .data = op});
}

// ---- a try ----------------------------------------------------------------------------------------------

// Even a fetch that asks not to wait would get nothing but empty responses otherwise.
static bool awaits_download(const struct fetch_op *op, const struct fetch_tally *t)
{
    return t->downloading && t->bytes == 0 && now_of(op) < op->download_deadline;
}

// Reads the slots, but no records that the pipeline holds back. A last try waits only for the window.
static struct fetch_tally read_slots(struct fetch_op *op, bool final)
{
    const struct pipeline_leader *pipeline = &op->session->pipeline;
    bool is_full = pipeline_leader_window_is_full(pipeline, op->rq->loop->memory.pressed);
    mono_us delay_us = final || is_full ? 0 : pipeline_leader_delay_us(pipeline, now_of(op));
    op->holds_back = is_full || delay_us > 0;
    struct fetch_tally t = fetch_slots_read(op);
    if (t.held_back && delay_us > 0) {
        t.throttled_ms = (int32_t)((delay_us + 999) / 1000);
    }
    return t;
}

// Fetches that name many partitions hold much memory while they wait, and a connection that holds too much is
// not read. The leader would then hear no position until enough of them had timed out, one after the other.
// So it answers them early, and the follower replaces them with fetches that name nothing.
static bool must_make_room(const struct fetch_op *op)
{
    return fetch_is_pipelined(op) && op->rq->conn != NULL && request_conn_is_half_full(op->rq->conn);
}

// `final`: answer with whatever is there. Returns the fetch to serve next, or NULL.
static struct fetch_op *try_fetch(struct fetch_op *op, bool final)
{
    if (!op->waited) { // the slots hold what was read from the disk
        fetch_queue_take_arrivals(op);
    }
    final |= now_of(op) >= op->deadline || hmap_count(&op->session->by_key) == 0 || is_surplus(op) ||
             must_make_room(op);
    for (int pass = 0; pass < PASSES_MAX; pass++) {
        struct fetch_tally t = read_slots(op, final);
        if (t.unloaded > 0) {
            start_reading(op, op->broker->pool_failover, t.unloaded, load_log);
            return NULL;
        }
        // What is cold is left to the next fetch where there is enough to tell now, but not if it comes
        // first: what was served goes to the end, and a busy partition would keep it waiting for ever.
        bool enough = t.urgent || ((final || t.counted >= op->min_bytes) && !awaits_download(op, &t));
        if (t.cold_first || (t.cold > 0 && !enough)) {
            op->waited = true;
            op->first_cold = t.first_cold;
            op->reading_since = node_clock(op->broker->node);
            start_reading(op, op->broker->pool_read, t.cold, read_ahead);
            return NULL;
        }
        if (enough) {
            return end(op);
        }
        if (park(op, &t)) {
            return NULL;
        }
    }
    yield(op);
    return NULL;
}

// Tries a fetch, which may be NULL, and then each one behind it whose turn comes.
static void serve(struct fetch_op *op, bool final)
{
    for (; op != NULL; final = false) {
        op = try_fetch(op, final);
    }
}

// ---- taking in ------------------------------------------------------------------------------------------

static size_t count_partitions(const struct kp_fetch_request *in)
{
    size_t n = 0;
    for (int32_t i = 0; i < in->topics_count; i++) {
        n += (size_t)in->topics[i].partitions_count;
    }
    return n;
}

// A session copies the topic name for each partition, before the topic is looked up or authorized.
static bool names_fit(const struct request *rq, const struct kp_fetch_request *in)
{
    size_t bytes = 0;
    for (int32_t i = 0; i < in->topics_count; i++) {
        bytes += in->topics[i].topic.len * (size_t)in->topics[i].partitions_count;
    }
    return bytes <= NAME_GROWTH_MAX * rq->frame.len;
}

// False: the request is gone.
static bool reserve_slots(struct fetch_op *op)
{
    struct request *rq = op->rq;
    const struct fetch_session *session = op->session;
    size_t pending = 0;
    LIST_FOR_EACH(it, &session->pending)
    {
        pending++;
    }
    // A session without a slot in the cache is charged to its request.
    size_t uncharged = (size_t)(session->bytes - session->charged);
    rq->arena.limit += uncharged;
    if (!request_has_room(rq, 1, pending * SLOT_BYTES + uncharged)) {
        return false;
    }
    if (pending > EXACT_SLOTS_FROM) {
        op->slots = arena_alloc(&rq->arena, pending * sizeof *op->slots);
        op->slots_cap = (int32_t)pending;
    }
    return true;
}

static bool may_replicate(const struct request *rq)
{
    return authorize(rq->ctx, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

// A replica id goes before the tags. A repair without a follower's right reads with its rights on the topics.
static enum reader_kind decide_reader(const struct request *rq, const struct kp_fetch_request *in,
                                      broker_id replica)
{
    if (replica >= 0) {
        return may_replicate(rq) ? READER_FOLLOWER : READER_DENIED;
    }
    enum kp_repair repair = kp_tag_get_repair(&in->unknown_tags);
    if (repair != KP_REPAIR_NONE && may_replicate(rq)) {
        return repair == KP_REPAIR_UNVERIFIED ? READER_REPAIR_UNVERIFIED : READER_REPAIR;
    }
    return kp_tag_has(&in->unknown_tags, KP_TAG_MIRROR) ? READER_MIRROR : READER_CONSUMER;
}

static void admit_follower(struct fetch_op *op)
{
    time_ms clock;
    if (kp_tag_get_wall_clock(&op->in->unknown_tags, &clock)) {
        replica_retention_witness(op->broker->replicas, op->replica, clock);
    }
    (void)kp_tag_get_pipeline_request(&op->in->unknown_tags, &op->pipeline);
    if (op->pipeline.depth > 1 && op->in->session_epoch <= FETCH_SESSION_FIRST_EPOCH) {
        op->pipeline.depth = 1; // a cursor needs a session
    }
    note_full_partitions(op);
    op->rq->times.follower = true;
    op->max_bytes = op->in->max_bytes;
}

// Every reader but a follower has a consumer's options and limits. A repair has no redirect or quota.
static void admit_consumer(struct fetch_op *op)
{
    struct request *rq = op->rq;
    const struct kp_fetch_request *in = op->in;
    op->committed = in->isolation_level == 1;
    op->any_replica = rq->version >= ANY_REPLICA_FROM;
    op->max_bytes = in->max_bytes;
    if (op->max_bytes > op->broker->settings.fetch_max_bytes) {
        op->max_bytes = op->broker->settings.fetch_max_bytes;
    }
    if (op->max_bytes > PRESSED_BYTES_MAX && rq->loop->memory.pressed) {
        op->max_bytes = PRESSED_BYTES_MAX;
    }
    if (reader_is_repair(op->reader)) {
        return;
    }
    op->may_redirect = op->any_replica && nearest_replica_applies(op->broker, in->rack_id);
    op->metered = quota_meter_limits_fetch(rq);
    if (op->metered) {
        op->max_bytes = quota_meter_fetch_bytes(rq, op->max_bytes);
    }
}

static void keep_request(struct fetch_op *op)
{
    struct request *rq = op->rq;
    op->waiter = (struct waiter){.home = &rq->loop->data->data->woken, .wake = wake};
    rq->state = op;
    rq->cancel = cancel;
    rq->interrupt = op->reader == READER_FOLLOWER ? interrupt : NULL;
    rq->shares_wait = op->pipeline.depth > 1;
}

static void begin_session(struct fetch_op *op)
{
    struct request *rq = op->rq;
    struct broker *b = op->broker;
    mono_us now = op->arrived;
    // Randomness is a system call: only a session that is begun needs an id.
    uint64_t random = op->in->session_epoch == FETCH_SESSION_FIRST_EPOCH ? node_random_u64(b->node) : 0;
    int16_t error = fetch_session_begin(b->sessions, op->in, rq->version, op->reader == READER_FOLLOWER, now,
                                        random, &op->session, &op->incremental);
    report_fetch(op);
    if (error != KE_NONE) {
        fetch_refuse(rq, error);
        return;
    }
    struct fetch_session *session = op->session;
    if (!reserve_slots(op)) {
        fetch_session_close(b->sessions, session->id);
        fetch_session_end(b->sessions, session, now);
        return;
    }
    op->state = FETCH_TRYING;
    op->deadline = now + fetch_wait_us(op->in);
    op->download_deadline = now + (mono_us)remote_cache_fetch_wait_ms(b->env.remote) * 1000;
    session->queue.served = op;
    fetch_session_set_reader(session, op->replica, op->replica_epoch, op->committed);
    pipeline_leader_take(&session->pipeline, op->pipeline, now);
    fetch_slots_begin(op);
    keep_request(op);
    serve(op, false);
}

// The positions that it reports count at once, unless the served fetch is about to be answered.
static void wait_behind(struct fetch_op *served, struct fetch_op *op)
{
    op->incremental = true;
    report_fetch(op);
    keep_request(op);
    if (served->state == FETCH_PARKED) {
        unpark(served);
        serve(served, false);
    }
}

void api_fetch(struct request *rq)
{
    struct kp_fetch_request *in = REQUEST_DECODE(rq, fetch_request);
    if (in == NULL || !request_has_room(rq, count_partitions(in), SLOT_BYTES)) {
        return;
    }
    if (!names_fit(rq, in)) {
        fetch_refuse(rq, KE_INVALID_REQUEST);
        return;
    }
    struct broker *b = request_broker(rq);
    struct fetch_op *op = arena_zalloc(&rq->arena, sizeof *op);
    op->rq = rq;
    op->broker = b;
    op->in = in;
    broker_id replica = rq->version >= REPLICA_STATE_FROM ? in->replica_state.replica_id : in->replica_id;
    op->reader = decide_reader(rq, in, replica);
    op->replica = op->reader == READER_DENIED ? -1 : replica;
    op->replica_epoch = rq->version >= REPLICA_STATE_FROM ? in->replica_state.replica_epoch : -1;
    if (op->reader == READER_FOLLOWER) {
        admit_follower(op);
    } else {
        admit_consumer(op);
    }
    op->min_bytes = in->min_bytes < op->max_bytes ? in->min_bytes : op->max_bytes;
    if (!slice_is_null(in->cluster_id) && !slice_equal_str(in->cluster_id, b->settings.cluster_id)) {
        fetch_refuse(rq, KE_INCONSISTENT_CLUSTER_ID);
        return;
    }
    if (reader_is_replica(op->reader)) {
        quota_meter_exempt(rq);
        request_from_peer(rq);
    }
    op->arrived = node_now(rq->loop->loop);
    struct fetch_op *served = fetch_queue_served_before(rq);
    if (served != NULL && fetch_queue_join(served, op)) {
        wait_behind(served, op);
        return;
    }
    if (served != NULL) {
        interrupt(served->rq);
    }
    begin_session(op);
}
