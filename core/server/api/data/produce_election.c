// SPDX-License-Identifier: Apache-2.0
// The wait of a Produce request for the election that its client has already heard of.
#include "core/server/api/data/produce_election.h"

#include "core/config/server_config.h"
#include "core/metadata/image.h"
#include "core/server/broker/broker.h"
#include "core/server/liveness/suspects.h"

#define POLL_MS 1 // a waiting request looks for a newer image this often

// In its request's arena.
struct election_wait {
    struct node_timer timer; // runs while the request waits
    struct produce_op *op;   // of the handler's run that began the wait
    mono_us until;           // ends the wait also if the leader is suspected again and again
};

static bool may_succeed_a_suspect(struct request *rq, const struct produce_part *part)
{
    const struct broker *b = request_broker(rq);
    const struct image_topic *t = image_topic(request_image(rq), part->topic);
    const struct image_partition *p = t ? topic_partition(t, part->answer->index) : NULL;
    return p && partition_in_isr(p, b->config->id) &&
           suspects_find(b->suspects, node_now(rq->loop->loop), p->leader).hold;
}

static bool awaits_election(const struct produce_op *op)
{
    for (int32_t i = 0; i < op->parts_count; i++)
        if (may_succeed_a_suspect(op->rq, &op->parts[i]))
            return true;
    return false;
}

static void poll_cb(struct node_timer *t)
{
    struct election_wait *wait = LIST_ENTRY(t, struct election_wait, timer);
    struct request *rq = wait->op->rq;
    if (node_now(rq->loop->loop) < wait->until && awaits_election(wait->op)) {
        node_timer_start(rq->loop->loop, t, POLL_MS);
        return;
    }
    rq->cancel = NULL;
    request_restart(rq);
}

static void cancel_cb(struct request *rq)
{
    struct produce_op *op = rq->state;
    node_timer_stop(rq->loop->loop, &op->election_wait->timer);
    request_abandon(rq);
}

bool produce_defer_for_election(struct produce_op *op)
{
    struct request *rq = op->rq;
    bool has_waited = rq->state != NULL; // for an election, or for a transaction's coordinator
    if (has_waited || !awaits_election(op))
        return false;
    mono_us until = node_now(rq->loop->loop) + ((mono_us)request_broker(rq)->suspects->hold_ms * 1000);
    op->election_wait = arena_alloc(&rq->arena, sizeof *op->election_wait);
    *op->election_wait = (struct election_wait){.timer.fire = poll_cb, .op = op, .until = until};
    request_suspend(rq);
    rq->state = op;
    rq->cancel = cancel_cb;
    node_timer_start(rq->loop->loop, &op->election_wait->timer, POLL_MS);
    return true;
}
