// SPDX-License-Identifier: Apache-2.0
// Gathers unresolved transactions into inquiries, and takes each inquiry to all transaction coordinators.
//
// A log knows the producer id of a transaction, but not the transactional id that names its coordinator. The
// first verdict settles a question, so a transaction waits for no coordinator but its own. Otherwise:
//  - a coordinator is away or loading: it is asked again, for as long as a question is open;
//  - none knows the producer: all are asked again to confirm that, and then the outcome is unknown;
//  - some run Apache Kafka: the transaction goes on, unless its producer has left its epoch;
//  - the marker fails, or the leader epoch has changed: the partition lists the transaction again.
#include "core/server/coordinator/txn_resolver.h"

#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "core/metadata/release.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/resolve_transactions_response.h"
#include "core/server/coordinator/txn_markers.h"
#include "core/server/coordinator/txn_service.h"
#include "core/server/partition/partition_unresolved.h"
#include "core/txn/resolve.h"

#define QUESTIONS_MAX 256 // of an inquiry
#define PAUSE_MS_MIN 4    // between two looks at what waits; it doubles
#define PAUSE_MS_MAX 128
#define FAILURE_PAUSE_MS 250 // from the start of an inquiry until a failed question is asked again
#define ENDING_MS 600        // in which a decided marker may pass; longer than its coordinator pauses
#define MIXED_WAIT_MS 1000   // beside coordinators that cannot be asked, for the answers of the others
#define DEPOSED_MS 10000     // in which a leader learns that it was deposed, if no coordinator can tell it

// A partition that has transactions to list.
struct entry {
    struct entry *next;          // in `arrivals`
    struct list_node link;       // in `waiting`
    struct partition *partition; // one reference
};

enum question_state { QUESTION_OPEN, QUESTION_MARKING, QUESTION_FAILED, QUESTION_CLOSED };

struct question {
    struct inquiry *inquiry;
    struct partition *partition; // one reference until it is closed
    struct unresolved_txn txn;
    enum question_state state;
    enum txn_verdict verdict;
    mono_us retry_at;            // if it fails, it is not asked again earlier
    struct txn_partition target; // of `write`
    struct marker_write write;
};

enum call_state { CALL_DUE, CALL_SENT, CALL_ANSWERED };

// The inquiry at one coordinator.
struct call {
    struct broker_call remote;
    struct inquiry *inquiry;
    partition_id index; // of __transaction_state
    enum call_state state;
    int8_t *verdicts; // of a coordinator on this broker
};

struct inquiry {
    struct list_node link;
    struct txn_resolver *owner;
    struct arena arena;
    uint64_t number; // only calls of one inquiry share a request
    mono_us began;
    struct node_timer timer;
    uint32_t looks;
    struct kp_resolve_transactions_request request; // constant while a call is sent
    struct question *questions;                     // one for each transaction of the request
    struct call *calls;
    int32_t calls_count;
};

struct txn_resolver {
    struct broker_loop *loop;
    struct broker_calls remote;
    _Atomic(struct entry *) arrivals; // from any thread, newest first
    struct node_task arrive;          // is posted when the first one comes
    struct list waiting;              // entries
    struct node_timer timer;          // lists them
    uint32_t looks;                   // since the last arrival
    struct list inquiries;
    uint64_t last_number;
    bool stopped;
};

static void advance(struct inquiry *in);

// ---- markers

static void marked(struct marker_write *w)
{
    struct question *q = LIST_ENTRY(w, struct question, write);
    q->state = QUESTION_FAILED; // the partition knows whether the transaction is still open
    if (q->target.error == KE_NONE && !w->marker.is_presumed)
        log_info(w->loop->broker->log, "txn", "ended an inherited transaction as its coordinator has decided",
                 "log=" SLICE_FMT "-%d producer_id=%lld first_offset=%lld outcome=%s",
                 SLICE_ARG(q->target.topic), q->target.index, (long long)q->txn.producer_id,
                 (long long)q->txn.first_offset, w->marker.commit ? "commit" : "abort");
    advance(q->inquiry);
}

// The marker raises neither epoch, so it fences neither the producer nor its coordinator.
static void write_marker(struct question *q)
{
    q->state = QUESTION_MARKING;
    q->write = (struct marker_write){.marker = {.producer_id = q->txn.producer_id,
                                                .producer_epoch = q->txn.producer_epoch,
                                                .commit = q->verdict == VERDICT_COMMIT,
                                                .is_presumed = q->verdict == VERDICT_UNKNOWN,
                                                .coordinator_epoch = q->txn.coordinator_epoch},
                                     .partitions = {&q->target, 1},
                                     .done = marked,
                                     .resolves = &q->txn};
    marker_write_start(&q->write, q->inquiry->owner->loop, &q->inquiry->arena);
}

// ---- calls

// `verdicts` is NULL if the coordinator gave none.
static void take_answer(struct call *c, const int8_t *verdicts)
{
    struct inquiry *in = c->inquiry;
    c->state = verdicts ? CALL_ANSWERED : CALL_DUE;
    for (int32_t i = 0; verdicts && i < in->request.transactions_count; i++)
        if (in->questions[i].verdict == VERDICT_NONE)
            in->questions[i].verdict =
                verdicts[i] >= 0 && verdicts[i] < VERDICTS ? (enum txn_verdict)verdicts[i] : VERDICT_DEPOSED;
    advance(in);
}

static void build_request(void *request, struct broker_call *const *calls, int32_t count, struct arena *arena)
{
    struct kp_resolve_transactions_request *out = request;
    *out = LIST_ENTRY(calls[0], struct call, remote)->inquiry->request;
    out->coordinators = arena_alloc(arena, (size_t)count * sizeof *out->coordinators);
    out->coordinators_count = count;
    for (int32_t i = 0; i < count; i++)
        out->coordinators[i] = LIST_ENTRY(calls[i], struct call, remote)->index;
}

static const void *result_at(const void *response, int32_t index, struct slice *key)
{
    const struct kp_resolve_transactions_response *in = response;
    if (index >= in->results_count)
        return NULL;
    *key = slice_of(&in->results[index].coordinator, sizeof(partition_id));
    return &in->results[index];
}

static void remote_done(struct broker_call *call, const void *result)
{
    struct call *c = LIST_ENTRY(call, struct call, remote);
    const struct kp_resolve_transactions_response_result *r = result;
    bool is_whole =
        r && r->error_code == KE_NONE && r->verdicts_count == c->inquiry->request.transactions_count;
    take_answer(c, is_whole ? r->verdicts : NULL);
}

static const struct broker_api resolve_api = {
    .name = "txn-resolver",
    .key = KP_API_RESOLVE_TRANSACTIONS,
    .version_min = KP_RESOLVE_TRANSACTIONS_REQUEST_MIN_VERSION,
    .version_max = KP_RESOLVE_TRANSACTIONS_REQUEST_MAX_VERSION,
    .build = build_request,
    .result = result_at,
    .done = remote_done,
};

static int16_t run_locally(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct call *c = state;
    txn_resolve(s, call, &c->inquiry->request, c->verdicts);
    return KE_NONE;
}

static void local_done(void *state, int16_t error)
{
    struct call *c = state;
    take_answer(c, error == KE_NONE ? c->verdicts : NULL);
}

static const struct coordinator_op local_op = {.run = run_locally};

static const struct image_topic *state_topic(const struct image *image)
{
    return image_topic_named(image, SLICE_LIT(TOPIC_TRANSACTION_STATE));
}

// NULL: the coordinator has no broker.
static const struct image_broker *broker_of(const struct call *c)
{
    const struct image *image = c->inquiry->owner->loop->image;
    const struct image_topic *t = state_topic(image);
    const struct image_partition *p = t ? topic_partition(t, c->index) : NULL;
    return p ? image_broker(image, p->leader) : NULL;
}

static bool cannot_tell(const struct image_broker *broker)
{
    return broker && broker_runs_kafka(broker);
}

static void send_call(struct call *c)
{
    struct inquiry *in = c->inquiry;
    struct broker_loop *loop = in->owner->loop;
    const struct image_broker *to = broker_of(c);
    if (!to || cannot_tell(to))
        return;
    c->state = CALL_SENT;
    if (to->id != loop->broker->settings.id) {
        broker_calls_send(&in->owner->remote, to->id, &c->remote);
        return;
    }
    if (!c->verdicts)
        c->verdicts = arena_alloc(&in->arena, (size_t)in->request.transactions_count);
    coordinator_call(loop->broker->transactions, loop->requests.loop, c->index, &local_op, c, local_done);
}

// ---- inquiries

struct tally {
    int32_t sent, due, of_kafka; // calls; the rest are answered
};

static struct tally count_calls(const struct inquiry *in)
{
    struct tally t = {0};
    for (int32_t i = 0; i < in->calls_count; i++) {
        const struct call *c = &in->calls[i];
        if (c->state == CALL_DUE && cannot_tell(broker_of(c)))
            t.of_kafka++;
        else if (c->state == CALL_DUE)
            t.due++;
        else if (c->state == CALL_SENT)
            t.sent++;
    }
    return t;
}

static int32_t count_coordinators(const struct image *image)
{
    const struct image_topic *t = state_topic(image);
    return t ? topic_partition_count(t) : 0;
}

static bool is_older_than(const struct inquiry *in, int64_t ms)
{
    return node_now(in->owner->loop->requests.loop) >= in->began + (mono_us)ms * 1000;
}

// What follows for a question from the silence of the coordinators. It may give the question a verdict.
static enum unresolved_news judge_silence(struct question *q, struct tally t)
{
    const struct inquiry *in = q->inquiry;
    bool has_heard_all = t.sent + t.due == 0;
    if (in->calls_count != count_coordinators(in->owner->loop->image))
        q->verdict = VERDICT_DEPOSED;
    else if (t.of_kafka > 0 && !q->txn.is_superseded)
        return has_heard_all || is_older_than(in, MIXED_WAIT_MS) ? NEWS_UNASKED : NEWS_NONE;
    else if (has_heard_all && (t.of_kafka > 0 ? is_older_than(in, DEPOSED_MS) : in->request.confirms))
        q->verdict = VERDICT_UNKNOWN;
    return NEWS_NONE;
}

static void close_question(struct question *q)
{
    partition_unref(q->partition);
    q->partition = NULL;
    q->state = QUESTION_CLOSED;
}

static void advance_question(struct question *q, struct tally t)
{
    enum unresolved_news news = NEWS_NONE;
    if (q->state == QUESTION_OPEN && q->verdict == VERDICT_NONE)
        news = judge_silence(q, t);
    if (q->verdict == VERDICT_ONGOING)
        news = NEWS_ONGOING;
    if (q->verdict == VERDICT_ENDING)
        news = NEWS_ENDING;
    // An answer may take longer than the pause, as it waits for a commit. The marker would then never pass,
    // so its time counts from the answer.
    mono_us now = node_now(q->inquiry->owner->loop->requests.loop);
    if (q->verdict == VERDICT_ENDING && q->state == QUESTION_OPEN)
        q->retry_at = now + (mono_us)ENDING_MS * 1000;
    // The marker that is on the way may have gone to an earlier leader, and be lost again.
    if (q->verdict == VERDICT_DEPOSED || q->verdict == VERDICT_ENDING)
        q->state = QUESTION_FAILED;
    if (q->state == QUESTION_FAILED && now >= q->retry_at)
        news = NEWS_FAILED;
    if (q->inquiry->owner->stopped || partition_update_unresolved(q->partition, &q->txn, news))
        close_question(q);
    else if (q->state == QUESTION_OPEN && q->verdict != VERDICT_NONE && q->verdict != VERDICT_ONGOING)
        write_marker(q);
}

static void free_inquiry(struct inquiry *in)
{
    for (int32_t i = 0; i < in->request.transactions_count; i++)
        partition_unref(in->questions[i].partition);
    list_remove(&in->link);
    arena_fini(&in->arena);
    mem_free(in);
}

// Acts on what is known. It may free the inquiry.
static void advance(struct inquiry *in)
{
    struct node_loop *loop = in->owner->loop->requests.loop;
    struct tally t = count_calls(in);
    bool is_open = false;
    for (struct question *q = in->questions; q < in->questions + in->request.transactions_count; q++) {
        if (q->state == QUESTION_OPEN || q->state == QUESTION_FAILED)
            advance_question(q, t);
        is_open |= q->state != QUESTION_CLOSED;
    }
    if (!is_open || in->owner->stopped)
        node_timer_stop(loop, &in->timer);
    else if (!node_timer_running(&in->timer))
        node_timer_start(loop, &in->timer, backoff_ms(PAUSE_MS_MIN, PAUSE_MS_MAX, ++in->looks));
    if (!is_open && t.sent == 0)
        free_inquiry(in);
}

static bool lacks_verdict(const struct inquiry *in)
{
    for (int32_t i = 0; i < in->request.transactions_count; i++)
        if (in->questions[i].state == QUESTION_OPEN && in->questions[i].verdict == VERDICT_NONE)
            return true;
    return false;
}

// A confirmation costs each coordinator a write, so it is asked for only when none has known a producer.
static void ask(struct node_timer *timer)
{
    struct inquiry *in = LIST_ENTRY(timer, struct inquiry, timer);
    struct tally t = count_calls(in);
    bool asks = lacks_verdict(in);
    bool begins_to_confirm = asks && t.sent + t.due + t.of_kafka == 0 && !in->request.confirms;
    if (begins_to_confirm)
        in->request.confirms = true;
    for (int32_t i = 0; asks && i < in->calls_count; i++) {
        if (begins_to_confirm)
            in->calls[i].state = CALL_DUE;
        if (in->calls[i].state == CALL_DUE)
            send_call(&in->calls[i]);
    }
    advance(in);
}

static void add_question(struct inquiry *in, struct partition *p, const struct unresolved_txn *txn)
{
    struct slice topic =
        arena_dup_slice(&in->arena, topic_name(image_topic(in->owner->loop->image, txn->topic_id)));
    int32_t at = in->request.transactions_count++;
    in->questions[at] = (struct question){.inquiry = in,
                                          .partition = p,
                                          .txn = *txn,
                                          .retry_at = in->began + (mono_us)FAILURE_PAUSE_MS * 1000,
                                          .target = {.topic = topic, .index = partition_index(p)}};
    in->request.transactions[at] =
        (struct kp_resolve_transactions_request_transaction){.producer_id = txn->producer_id,
                                                             .producer_epoch = txn->producer_epoch,
                                                             .topic = topic,
                                                             .topic_id = txn->topic_id,
                                                             .partition_index = partition_index(p),
                                                             .leader_epoch = txn->leader_epoch,
                                                             .batch_epoch = txn->last_batch.epoch,
                                                             .batch_offset = txn->last_batch.offset};
}

// Takes over a reference of each partition.
static void start_inquiry(struct txn_resolver *r, struct partition *const *partitions,
                          const struct unresolved_txn *txns, int32_t count)
{
    struct inquiry *in = mem_alloc(sizeof *in);
    *in = (struct inquiry){.owner = r,
                           .number = ++r->last_number,
                           .began = node_now(r->loop->requests.loop),
                           .timer.fire = ask,
                           .calls_count = count_coordinators(r->loop->image)};
    arena_init(&in->arena);
    in->questions = arena_alloc(&in->arena, (size_t)count * sizeof *in->questions);
    in->request.transactions = arena_alloc(&in->arena, (size_t)count * sizeof *in->request.transactions);
    for (int32_t i = 0; i < count; i++)
        add_question(in, partitions[i], &txns[i]);
    in->calls = arena_alloc(&in->arena, (size_t)in->calls_count * sizeof *in->calls + 1);
    for (partition_id i = 0; i < in->calls_count; i++)
        in->calls[i] = (struct call){.remote = {.key = slice_of(&in->calls[i].index, sizeof i),
                                                .scope = slice_of(&in->number, sizeof in->number)},
                                     .inquiry = in,
                                     .index = i};
    list_add_tail(&r->inquiries, &in->link);
    ask(&in->timer);
}

// ---- partitions

static void free_entry(struct entry *e)
{
    partition_unref(e->partition);
    mem_free(e);
}

// A starting broker may see itself as the leader that it was, in an image that lacks the coordinators.
static bool is_registered(const struct broker_loop *loop)
{
    const struct image_broker *self =
        loop->image ? image_broker(loop->image, loop->broker->settings.id) : NULL;
    return self && self->epoch == atomic_load(&loop->broker->epoch);
}

// Starts one inquiry. Returns whether it is full.
static bool gather(struct txn_resolver *r)
{
    struct partition *partitions[QUESTIONS_MAX];
    struct unresolved_txn txns[QUESTIONS_MAX];
    int32_t count = 0;
    for (struct list_node *n = r->waiting.head.next; n != &r->waiting.head && count < QUESTIONS_MAX;) {
        struct entry *e = LIST_ENTRY(n, struct entry, link);
        n = n->next;
        int32_t first = count;
        bool has_all = partition_list_unresolved(e->partition, r->loop->image, txns, QUESTIONS_MAX, &count);
        for (int32_t i = first; i < count; i++)
            partitions[i] = partition_ref(e->partition);
        if (has_all) {
            list_remove(&e->link);
            free_entry(e);
        }
    }
    if (count > 0)
        start_inquiry(r, partitions, txns, count);
    return count == QUESTIONS_MAX;
}

static void look_at_waiting(struct node_timer *timer)
{
    struct txn_resolver *r = LIST_ENTRY(timer, struct txn_resolver, timer);
    bool has_more = is_registered(r->loop) && gather(r);
    if (!list_is_empty(&r->waiting))
        node_timer_start(r->loop->requests.loop, timer,
                         has_more ? 0 : backoff_ms(PAUSE_MS_MIN, PAUSE_MS_MAX, ++r->looks));
}

static void take_arrivals(struct txn_resolver *r)
{
    for (struct entry *e = atomic_exchange(&r->arrivals, NULL); e; e = e->next)
        list_add_tail(&r->waiting, &e->link);
}

static void arrive_cb(struct node_task *t)
{
    struct txn_resolver *r = LIST_ENTRY(t, struct txn_resolver, arrive);
    take_arrivals(r);
    bool is_soon = r->looks == 0 && node_timer_running(&r->timer);
    r->looks = 0;
    if (!r->stopped && !is_soon)
        node_timer_start(r->loop->requests.loop, &r->timer, 1);
}

void txn_resolver_add(struct broker *b, struct partition *p)
{
    struct txn_resolver *r = b->loops[0].txn->resolver;
    struct entry *e = mem_alloc(sizeof *e), *newest = atomic_load(&r->arrivals);
    *e = (struct entry){.partition = partition_ref(p)};
    do
        e->next = newest;
    while (!atomic_compare_exchange_weak(&r->arrivals, &newest, e));
    if (!newest)
        node_loop_post(r->loop->requests.loop, &r->arrive);
}

// ---- life cycle

struct txn_resolver *txn_resolver_create(struct broker_loop *loop)
{
    struct txn_resolver *r = mem_zalloc(sizeof *r);
    r->loop = loop;
    r->arrive.run = arrive_cb;
    r->timer.fire = look_at_waiting;
    broker_calls_init(&r->remote, loop, &resolve_api);
    list_init(&r->waiting);
    list_init(&r->inquiries);
    return r;
}

void txn_resolver_stop(struct txn_resolver *r)
{
    r->stopped = true;
    node_timer_stop(r->loop->requests.loop, &r->timer);
    broker_calls_stop(&r->remote);
    LIST_FOR_EACH_SAFE(it, &r->inquiries)
    {
        advance(LIST_ENTRY(it, struct inquiry, link));
    }
}

void txn_resolver_free(struct txn_resolver *r)
{
    take_arrivals(r);
    for (struct list_node *n; (n = list_pop(&r->waiting));)
        free_entry(LIST_ENTRY(n, struct entry, link));
    for (struct list_node *n; (n = list_first(&r->inquiries));)
        free_inquiry(LIST_ENTRY(n, struct inquiry, link));
    broker_calls_fini(&r->remote);
    mem_free(r);
}
