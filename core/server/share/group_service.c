// SPDX-License-Identifier: Apache-2.0
// Performs the group coordinator's actions: takes each partition to its share coordinator, asks
// for log starts, and reports to the controller.
#include "core/server/share/group_service.h"

#include "core/base/mem.h"
#include "core/group/expiry.h"
#include "core/group/group.h"
#include "core/group/undo/history_report.h"
#include "core/group/share/share_requests.h"
#include "core/server/coordinator/coordinator.h"
#include "core/server/coordinator/end_offsets.h"
#include "core/server/coordinator/lost_offsets.h"
#include "core/server/share/state_client.h"

struct partition_call {
    struct share_state_call call;
    struct round *round;
};

// In the action's arena.
struct round {
    struct share_group_action *action;
    int32_t outstanding;
    struct partition_call calls[]; // by partition of the action
};

static void call_done(struct share_state_call *call)
{
    struct partition_call *c = LIST_ENTRY(call, struct partition_call, call);
    struct round *r = c->round;
    r->action->errors[c - r->calls] = call->error;
    if (call->op == SHARE_STATE_SUMMARIZE)
        r->action->starts[c - r->calls] = call->state.start;
    if (--r->outstanding == 0)
        coordinator_action_done(&r->action->base);
}

static void call_share_coordinators(struct broker_loop *loop, struct share_group_action *a)
{
    struct round *r = arena_alloc(&a->arena, sizeof *r + (size_t)a->partitions.count * sizeof *r->calls);
    *r = (struct round){.action = a, .outstanding = a->partitions.count};
    for (int32_t i = 0; i < a->partitions.count; i++) {
        const struct assigned_partition *p = &a->partitions.items[i];
        r->calls[i] =
            (struct partition_call){.call = {.op = a->op,
                                             .key = {a->group_id, p->topic, p->index},
                                             .state = {.state_epoch = a->state_epoch, .start = a->starts[i]},
                                             .done = call_done},
                                    .round = r};
        share_state_send(loop, &r->calls[i].call);
    }
}

static void report_done(void *data, int16_t error)
{
    struct history_report *r = data;
    r->error = error;
    coordinator_action_done(&r->base);
}

// In the query's arena.
struct start_lookup {
    struct end_offset_lookup lookup;
    struct node_task begin;
    struct broker_loop *loop;
    struct log_start_query *query;
};

static void starts_found(struct end_offset_lookup *lookup)
{
    struct log_start_query *q = LIST_ENTRY(lookup, struct start_lookup, lookup)->query;
    for (int32_t i = 0; i < lookup->count; i++)
        q->starts[i] = lookup->items[i].offset;
    coordinator_action_done(&q->base);
}

static void begin_cb(struct node_task *t)
{
    struct start_lookup *l = LIST_ENTRY(t, struct start_lookup, begin);
    end_offsets_look_up(l->loop, &l->lookup, &l->query->arena);
}

// Local partitions answer at once, and the step that has started the action has not ended yet.
static void look_up_starts_soon(struct broker_loop *loop, struct log_start_query *q)
{
    struct end_offset *items = arena_alloc(&q->arena, (size_t)q->partitions.count * sizeof *items);
    for (int32_t i = 0; i < q->partitions.count; i++)
        items[i] = (struct end_offset){q->partitions.items[i].topic, q->partitions.items[i].index, -1};
    struct start_lookup *l = arena_alloc(&q->arena, sizeof *l);
    *l = (struct start_lookup){
        .lookup = {.items = items, .count = q->partitions.count, .wants_starts = true, .done = starts_found},
        .begin.run = begin_cb,
        .loop = loop,
        .query = q};
    node_loop_post(loop->requests.loop, &l->begin);
}

static void perform(struct broker_loop *loop, struct shard_action *action, leader_epoch epoch)
{
    struct history_report *r = history_report_of(action);
    struct log_start_query *q = log_start_query_of(action);
    if (r)
        loop->broker->env.ops->report_history(loop->broker, loop->requests.loop, &r->request, r, report_done);
    else if (q)
        look_up_starts_soon(loop, q);
    else
        call_share_coordinators(loop, LIST_ENTRY(action, struct share_group_action, base));
}

static void stop_cb(struct node_task *t)
{
    struct end_offsets *ends = LIST_ENTRY(t, struct end_offsets, stop);
    broker_calls_stop(&ends->calls);
    broker_calls_stop(&ends->epoch_calls);
}

void group_service_create(struct broker *b)
{
    b->groups = coordinator_create(b, &group_shard_type, POOL_GROUP, "offsets.commit.timeout.ms", perform);
    for (struct broker_loop *loop = b->loops; loop < b->loops + b->loops_count; loop++) {
        loop->end_offsets = mem_zalloc(sizeof *loop->end_offsets);
        loop->end_offsets->stop.run = stop_cb;
        broker_calls_init(&loop->end_offsets->calls, loop, &end_offsets_api);
        broker_calls_init(&loop->end_offsets->epoch_calls, loop, &lost_offsets_api);
    }
}

void group_service_stop(struct broker *b)
{
    coordinator_stop(b->groups);
    for (unsigned i = 0; i < b->loops_count; i++)
        node_loop_post(b->loops[i].requests.loop, &b->loops[i].end_offsets->stop);
}

void group_service_free(struct broker *b)
{
    for (unsigned i = 0; b->groups && i < b->loops_count; i++) {
        broker_calls_fini(&b->loops[i].end_offsets->calls);
        broker_calls_fini(&b->loops[i].end_offsets->epoch_calls);
        mem_free(b->loops[i].end_offsets);
    }
    coordinator_free(b->groups);
}
