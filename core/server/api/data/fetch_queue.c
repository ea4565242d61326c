// SPDX-License-Identifier: Apache-2.0
// The fetches of a distant follower that wait behind the one that is being served
// (core/replica_rules/fetch_pipeline.h).
//
// They share its session, which stays in use until the last one is answered. A fetch has *arrived* until the
// session has taken in what it says, which waits only while the served fetch cannot give up its slots. From
// then on it is *queued*, and stands only for the right to send one more response. Every response follows the
// newest fetch that was taken in, whichever request it answers.
#include "core/server/api/data/fetch_op.h"
#include "core/server/broker/broker.h"

#define FOR_EVER UINT64_MAX

static struct fetch_op *op_of(struct list_node *n)
{
    return n != NULL ? LIST_ENTRY(n, struct fetch_op, link) : NULL;
}

struct fetch_op *fetch_queue_served_before(const struct request *rq)
{
    const struct request *oldest = request_oldest(rq);
    return oldest != rq && oldest->api_key == KP_API_FETCH && oldest->shares_wait ? oldest->state : NULL;
}

bool fetch_queue_join(struct fetch_op *served, struct fetch_op *op)
{
    struct fetch_session *s = served->session;
    if (op->pipeline.depth <= 1 || op->in->session_id != s->id || op->replica != served->replica)
        return false;
    op->session = s;
    op->state = FETCH_BEHIND;
    op->deadline = FOR_EVER; // its wait begins when it is served, or idle fetches would all end together
    list_add_tail(&s->queue.arrived, &op->link);
    return true;
}

void fetch_queue_end_waits(struct fetch_session *s)
{
    if (s->queue.served != NULL)
        s->queue.served->deadline = 0;
    LIST_FOR_EACH(n, &s->queue.queued)
    {
        op_of(n)->deadline = 0;
    }
    LIST_FOR_EACH(n, &s->queue.arrived)
    {
        op_of(n)->deadline = 0;
    }
}

static void take_in(struct fetch_session *s)
{
    for (struct fetch_op *op; (op = op_of(list_pop(&s->queue.arrived))) != NULL;) {
        int16_t error = fetch_session_continue(op->broker->sessions, s, op->in, op->arrived);
        if (error != KE_NONE) {
            fetch_queue_end_waits(s); // the refusal leaves only after their responses
            fetch_refuse(op->rq, error);
            continue;
        }
        fetch_session_set_reader(s, op->replica, op->replica_epoch, op->committed);
        pipeline_leader_take(&s->pipeline, op->pipeline, op->arrived);
        list_add_tail(&s->queue.queued, &op->link);
        s->queue.queued_count++;
    }
}

static void follow_newest(struct fetch_op *op)
{
    struct list *queued = &op->session->queue.queued;
    const struct fetch_op *newest = list_is_empty(queued) ? op : op_of(queued->head.prev);
    mono_us deadline = node_now(op->rq->loop->loop) + fetch_wait_us(newest->in);
    op->deadline = deadline < op->deadline ? deadline : op->deadline;
    op->max_bytes = newest->max_bytes;
    op->min_bytes = newest->min_bytes;
    op->replica_epoch = newest->replica_epoch;
}

// An arrival may remove partitions from the session, so no slot may point to one meanwhile.
void fetch_queue_take_arrivals(struct fetch_op *served)
{
    if (list_is_empty(&served->session->queue.arrived))
        return;
    fetch_slots_release(served);
    fetch_slots_end(served, false);
    take_in(served->session);
    follow_newest(served);
    fetch_slots_begin(served);
}

struct fetch_op *fetch_queue_serve_next(struct fetch_session *s)
{
    s->queue.served = NULL;
    take_in(s);
    struct fetch_op *op = op_of(list_pop(&s->queue.queued));
    if (op == NULL)
        return NULL;
    s->queue.queued_count--;
    s->queue.served = op;
    op->state = FETCH_TRYING;
    if (op->rq->times.began != 0) // the metrics count its wait for records, and not that for its turn
        op->rq->times.began = node_now(op->rq->loop->loop);
    follow_newest(op);
    fetch_slots_begin(op);
    return op;
}

void fetch_queue_clear(struct fetch_session *s)
{
    while (list_pop(&s->queue.queued) != NULL || list_pop(&s->queue.arrived) != NULL)
        continue;
    s->queue.queued_count = 0;
    s->queue.served = NULL;
}
