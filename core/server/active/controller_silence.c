// SPDX-License-Identifier: Apache-2.0
// Checks the liveness of the brokers for as long as one of them names another as silent, and queues the
// fencing of those that it confirms. core/controller/silent_brokers.h has the rules.
#include "core/config/server_config.h"
#include "core/controller/silent_brokers.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/controller_liveness_check.h"

#define VISITS_MAX 30000 // partitions of the silent brokers that are queued together

struct silence_op {
    struct controller_op op; // first member
    broker_id broker;        // the silent one
    broker_epoch epoch;      // its registration
    broker_id witness;       // who else misses it
    uint32_t left;           // ISRs that it leaves, if it stays unfenced
};

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    struct silence_op *s = (struct silence_op *)op;
    controller_fence_silent_broker(c, s->broker, s->epoch, records);
    bool stays = records->count > 0 && records->items[records->count - 1].type == METADATA_PARTITION_CHANGE;
    s->left = stays ? records->count : 0;
}

static void reply(struct controller_op *op)
{
    struct silence_op *s = (struct silence_op *)op;
    struct controller_node *cn = op->node;
    if (op->committed && s->left > 0)
        log_warn(cn->opts.log, "controller", "removed a silent broker from the ISRs that do not need it",
                 "broker=%d epoch=%lld reason=silent witness=%d partitions=%u partitions_waiting=%lld",
                 s->broker, (long long)s->epoch, s->witness, s->left,
                 (long long)image_set_count(cn->committed, IMAGE_SET_ISR, s->broker));
    if (op->committed && s->left + 1 >= CONTROLLER_RECORDS_MAX) // it was cut short
        cn->silence_next = 0;
    bool goes_on = cn->silence_from > 0 || cn->silence_next == 0;
    if (--cn->silence_ops == 0 && goes_on && !cn->stopping)
        node_timer_start(cn->opts.loop, &cn->silence_timer, CONTROLLER_YIELD_MS);
    controller_op_free(op);
}

static void submit(struct controller_node *cn, const struct image_broker *b, broker_id witness)
{
    static const struct controller_op_type type = {
        .name = "fence a silent broker", .decide = decide, .reply = reply};
    struct silence_op *s = (struct silence_op *)controller_op_new(cn, &type, sizeof *s);
    s->broker = b->id;
    s->epoch = b->epoch;
    s->witness = witness;
    cn->silence_ops++;
    controller_node_submit(cn, &s->op);
}

// Each verdict walks its broker's partitions, even if it writes nothing. A whole zone in one turn would keep
// Raft and the heartbeats waiting, so a round queues a few brokers at a time. False: there are none.
static bool submit_some(struct controller_node *cn, struct controller *c)
{
    int64_t visits = 0, from = cn->silence_from;
    cn->silence_from = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        broker_id witness = b->id >= from ? silent_broker_witness(c, b) : -1;
        if (witness < 0)
            continue;
        if (visits >= VISITS_MAX) {
            cn->silence_from = b->id;
            break;
        }
        visits += 1 + image_set_count(c->image, IMAGE_SET_ISR, b->id);
        submit(cn, b, witness);
    }
    return visits > 0;
}

static enum node_liveness call_broker(struct controller_node *cn, const struct image_broker *b)
{
    if (uuid_equal(b->incarnation, cn->opts.controller->local_broker))
        return NODE_LIVENESS_ALIVE;
    return controller_liveness_check_poll(cn, b->id, &b->incarnation, cn->opts.quick_fencing_ms);
}

static void check_liveness(struct controller_node *cn, bool suspected, mono_us now)
{
    uint32_t pause_ms = cn->opts.quick_fencing_ms + cn->opts.config->pause_grace_ms;
    for (const struct image_broker *b = NULL; (b = image_broker_next(cn->latest, b)) != NULL;) {
        struct controller_session *s = controller_session_of(&cn->sessions, b->id, b->epoch);
        bool was_spared = s->may_be_paused;
        s->liveness = suspected && !b->fenced ? call_broker(cn, b) : NODE_LIVENESS_UNKNOWN;
        s->may_be_paused = s->liveness == NODE_LIVENESS_MISSING &&
                           liveness_check_may_be_paused(&cn->liveness_check, b->id, pause_ms, now);
        if (was_spared && !s->may_be_paused)
            cn->silence_next = now;
    }
}

static void poll_cb(struct node_timer *t)
{
    struct controller_node *cn = LIST_ENTRY(t, struct controller_node, silence_timer);
    if (cn->state != CONTROLLER_SERVING) {
        cn->silence_from = 0;
        return;
    }
    struct controller c;
    controller_node_context(cn, NULL, &c);
    c.image = cn->latest;
    bool suspected = silent_brokers_suspected(&c);
    check_liveness(cn, suspected, c.now);
    if (!suspected) {
        cn->silence_from = 0;
        return;
    }
    node_timer_start(cn->opts.loop, t, cn->opts.quick_fencing_ms / LIVENESS_CHECK_POLLS_PER_TIMEOUT);
    if (cn->silence_ops > 0 || (cn->silence_from == 0 && c.now < cn->silence_next))
        return;
    if (submit_some(cn, &c)) // a broker that has to stay unfenced costs a walk over its partitions each time
        cn->silence_next = c.now + (mono_us)cn->opts.quick_fencing_ms * 1000 / 2;
}

void controller_node_check_silence(struct controller_node *cn)
{
    cn->silence_timer.fire = poll_cb;
    if (cn->opts.quick_fencing_ms > 0 && !cn->stopping && !node_timer_running(&cn->silence_timer))
        node_timer_start(cn->opts.loop, &cn->silence_timer, 0);
}
