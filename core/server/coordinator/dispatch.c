// SPDX-License-Identifier: Apache-2.0
// Splits a request into one visit per shard, carries the visits to their loops and back, and replies.
#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/server/coordinator/host.h"

#define NO_ITEM (-1)
#define VISIT_CHARGE_BYTES (64 << 10) // growth of a visit that is charged to the budget at a time
#define VISIT_BYTES_MIN (16U << 20)   // a visit's share of the request's memory limit is at least this

struct dispatch {
    struct coordinator *coordinator;
    struct node_loop *loop; // of the caller
    void *state;
    struct request *rq; // NULL for coordinator_call, which uses the next two
    void (*done)(void *state, int16_t error);
    struct coordinator_item only;
    const struct coordinator_op *op;
    struct coordinator_item *items;
    struct request_context ctx; // a copy, because the connection may close meanwhile
    int32_t count;              // of visits
    int32_t outstanding;        // visits that are not back, plus one while they are being sent
    struct visit visits[];
};

int32_t coordinator_partitions(const struct coordinator *c, const struct request *rq)
{
    const struct image_topic *t = image_topic_named(request_image(rq), slice_str(c->type->topic));
    return t ? topic_partition_count(t) : 0;
}

struct coordinator_item coordinator_item_for(const struct coordinator *c, const struct request *rq,
                                             struct slice key)
{
    int32_t partitions = coordinator_partitions(c, rq);
    return (struct coordinator_item){.partition =
                                         partitions > 0 ? hash_coordinator_partition(key, partitions) : 0};
}

static void run_on(struct node_loop *loop, struct visit *v, void (*run)(struct node_task *t))
{
    v->task.run = run;
    if (node_loop_is_current(loop))
        run(&v->task);
    else
        node_loop_post(loop, &v->task);
}

static struct budget_share *share_of(const struct dispatch *d)
{
    return d->coordinator->broker->budget[BUDGET_REQUESTS];
}

static void count_down(struct dispatch *d)
{
    if (--d->outstanding > 0)
        return;
    for (int32_t i = 0; i < d->count; i++) // the reply is charged in their place
        budget_add(share_of(d), -d->visits[i].charged);
    if (d->rq)
        d->op->reply(d->rq, d->items);
    else
        d->done(d->state, d->only.error);
    for (int32_t i = 0; i < d->count; i++)
        arena_fini(&d->visits[i].arena);
    mem_free(d);
}

static void returned_cb(struct node_task *t)
{
    count_down(LIST_ENTRY(t, struct visit, task)->dispatch);
}

void visit_finish(struct visit *v, int16_t error)
{
    struct dispatch *d = v->dispatch;
    list_remove(&v->call.link);
    for (int32_t i = v->first; error != KE_NONE && i != NO_ITEM; i = d->items[i].next) {
        d->items[i].error = error;
        d->items[i].message = NULL;
    }
    if (d->rq) {
        run_on(d->loop, v, returned_cb);
    } else { // the caller may go on to use this shard, which is in the middle of a step
        v->task.run = returned_cb;
        node_loop_post(d->loop, &v->task);
    }
}

int16_t visit_admit(struct visit *v, struct partition *p)
{
    return v->op->admit(p, v->dispatch->state);
}

// The request's loop cannot see an answer grow on the shard's loop, so the visit charges it.
static void charge_growth(struct visit *v, size_t before)
{
    v->grown += (int64_t)(v->call.arena->used - before);
    if (v->grown - v->charged < VISIT_CHARGE_BYTES)
        return;
    struct budget_share *share = share_of(v->dispatch);
    budget_add(share, v->grown - v->charged);
    v->charged = v->grown;
    v->over_budget = !budget_has_room(share, 0);
    if (v->over_budget)
        budget_refuse_client(share);
}

void visit_run(struct visit *v, struct shard *s)
{
    struct dispatch *d = v->dispatch;
    s->caller = v->call.ctx;
    for (int32_t i = v->current; i != NO_ITEM && !v->call.awaits; i = d->items[i].next) {
        v->current = i;
        v->call.message = NULL;
        size_t before = v->call.arena->used;
        if (v->over_budget || shard_call_is_full(&v->call))
            d->items[i].error = shard_refuse(&v->call, KE_INVALID_REQUEST,
                                             "The response is too large; request less at once.");
        else
            d->items[i].error = d->op->run(s, &v->call, d->state, i);
        d->items[i].message = v->call.message;
        shard_end_step(s);
        charge_growth(v, before);
    }
    s->caller = NULL;
}

static struct coordinator_loop *home_of(const struct visit *v)
{
    struct coordinator *c = v->dispatch->coordinator;
    return &c->loops[(unsigned)v->partition % c->broker->loops_count];
}

static void arrived_cb(struct node_task *t)
{
    struct visit *v = LIST_ENTRY(t, struct visit, task);
    struct host *h = coordinator_find_host(home_of(v), v->partition);
    if (h)
        host_accept(h, v);
    else
        visit_finish(v, KE_NOT_COORDINATOR);
}

// Links the items of each shard, in request order.
static void plan_visits(struct dispatch *d, int32_t items_count)
{
    for (int32_t i = items_count - 1; i >= 0; i--) {
        if (d->items[i].error != KE_NONE)
            continue;
        struct visit *v = d->visits;
        while (v < d->visits + d->count && v->partition != d->items[i].partition)
            v++;
        if (v == d->visits + d->count)
            d->visits[d->count++] = (struct visit){
                .dispatch = d, .partition = d->items[i].partition, .first = NO_ITEM, .op = d->op};
        d->items[i].next = v->first;
        v->first = v->current = i;
    }
}

void coordinator_submit(struct coordinator *c, struct request *rq, const struct coordinator_op *op,
                        struct coordinator_item *items, int32_t count)
{
    size_t room = count > 1 ? (size_t)coordinator_partitions(c, rq) + 1 : 1;
    struct dispatch *d = mem_alloc(sizeof *d + room * sizeof *d->visits);
    *d = (struct dispatch){.coordinator = c,
                           .loop = rq->loop->loop,
                           .state = rq->state,
                           .rq = rq,
                           .op = op,
                           .items = items,
                           .ctx = shard_copy_context(rq->ctx, &rq->arena)};
    plan_visits(d, count);
    d->outstanding = d->count + 1;
    size_t request_bytes = sizeof *rq + ARENA_BLOCK_BYTES_FIRST + rq->arena.used;
    request_lend_arena(rq);
    for (int32_t i = 0; i < d->count; i++) {
        struct visit *v = &d->visits[i];
        size_t share = rq->arena.limit / (size_t)d->count;
        arena_init(&v->arena);
        v->arena.limit = share > VISIT_BYTES_MIN ? share : VISIT_BYTES_MIN;
        v->call = (struct shard_call){.arena = d->count == 1 ? &rq->arena : &v->arena,
                                      .ctx = &d->ctx,
                                      .client_id = rq->client_id,
                                      .request_bytes = request_bytes,
                                      .version = rq->version};
        run_on(home_of(v)->data->requests.loop, v, arrived_cb);
    }
    count_down(d);
}

void coordinator_call(struct coordinator *c, struct node_loop *loop, partition_id partition,
                      const struct coordinator_op *op, void *state, void (*done)(void *state, int16_t error))
{
    struct dispatch *d = mem_alloc(sizeof *d + sizeof *d->visits);
    *d = (struct dispatch){.coordinator = c,
                           .loop = loop,
                           .state = state,
                           .done = done,
                           .only.partition = partition,
                           .op = op,
                           .items = &d->only,
                           .outstanding = 1};
    plan_visits(d, 1);
    struct visit *v = d->visits;
    arena_init(&v->arena);
    v->call.arena = &v->arena;
    run_on(home_of(v)->data->requests.loop, v, arrived_cb);
}
