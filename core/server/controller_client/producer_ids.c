// SPDX-License-Identifier: Apache-2.0
// Producer ids: a block in use, and the next one fetched before that runs out. Without either, callers wait.
#include "core/server/controller_client/producer_ids.h"

#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/metadata/producer_range.h"
#include "core/protocol/gen/allocate_producer_ids_request.h"
#include "core/protocol/gen/allocate_producer_ids_response.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/errors.h"
#include "core/server/controller_client/controller_channel.h"

#define ALLOCATE_TIMEOUT_MS 10000 // longest wait for a block
#define IDS_LEFT_MIN 500          // below this the next block is fetched; a block has 1,000

struct producer_ids {
    struct broker *broker;          // whose epoch goes along
    struct node_loop *loop;         // broker loop
    struct controller_channel *ch;  // to the active controller
    int64_t next, end;              // rest of the block; next == end: used up
    int64_t spare, spare_end;       // the block after it; equal: none
    int64_t range;                  // where the cluster's present range of ids begins
    struct channel_request request; // for a block
    bool in_flight;                 // it is under way
    bool outdated;                  // its block is not to be used
    struct list waiting;            // struct wanted
};

// One who asked.
struct wanted {
    struct list_node link; // producer_ids.waiting
    struct node_task hop;  // to the broker loop and back
    struct producer_ids *ids;
    struct node_loop *loop;
    void *data;
    void (*done)(void *data, int16_t error, int64_t producer_id);
    int16_t error;
    int64_t id;
};

static void come_back(struct node_task *t)
{
    struct wanted *w = LIST_ENTRY(t, struct wanted, hop);
    w->done(w->data, w->error, w->id);
    mem_free(w);
}

static void give(struct wanted *w, int16_t error, int64_t id)
{
    w->error = error;
    w->id = id;
    w->hop.run = come_back;
    node_loop_post(w->loop, &w->hop);
}

static void ask(struct producer_ids *p);

static bool has_id(struct producer_ids *p)
{
    if (p->next == p->end) {
        p->next = p->spare;
        p->end = p->spare_end;
        p->spare = p->spare_end = 0;
    }
    return p->next < p->end;
}

static void serve(struct producer_ids *p)
{
    while (has_id(p) && !list_is_empty(&p->waiting))
        give(LIST_ENTRY(list_pop(&p->waiting), struct wanted, link), KE_NONE, p->next++);
    if (!list_is_empty(&p->waiting))
        ask(p);
}

static int encode(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    struct producer_ids *p = LIST_ENTRY(r, struct producer_ids, request);
    struct kp_allocate_producer_ids_request q;
    kp_allocate_producer_ids_request_init(&q);
    q.broker_id = p->broker->settings.id;
    q.broker_epoch = atomic_load(&p->broker->epoch);
    return kp_allocate_producer_ids_request_encode(&q, out, version);
}

static enum channel_verdict answer(struct channel_request *r, int err, const void *response,
                                   struct slice body)
{
    struct producer_ids *p = LIST_ENTRY(r, struct producer_ids, request);
    const struct kp_allocate_producer_ids_response *a = response;
    if (a && a->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    p->in_flight = false;
    if (p->outdated && a) {
        ask(p);
        return CHANNEL_DONE;
    }
    if (!a || a->error_code != KE_NONE || a->producer_id_len <= 0) { // the client tries again
        while (!list_is_empty(&p->waiting))
            give(LIST_ENTRY(list_pop(&p->waiting), struct wanted, link), KE_COORDINATOR_LOAD_IN_PROGRESS, -1);
        return CHANNEL_DONE;
    }
    p->spare = a->producer_id_start;
    p->spare_end = a->producer_id_start + a->producer_id_len;
    serve(p);
    return CHANNEL_DONE;
}

static void ask(struct producer_ids *p)
{
    if (p->in_flight)
        return;
    memset(&p->request, 0, sizeof p->request);
    p->request.api = KP_API_ALLOCATE_PRODUCER_IDS;
    p->request.timeout_ms = ALLOCATE_TIMEOUT_MS;
    p->request.encode = encode;
    p->request.answer = answer;
    p->in_flight = true;
    p->outdated = false;
    controller_channel_send(p->ch, &p->request);
}

void producer_ids_prefetch(struct producer_ids *p)
{
    if (p->end - p->next < IDS_LEFT_MIN && p->spare == p->spare_end)
        ask(p);
}

void producer_ids_follow(struct producer_ids *p, int64_t next)
{
    if (producer_range_start(next) != p->range)
        producer_ids_discard(p);
    p->range = producer_range_start(next);
}

void producer_ids_discard(struct producer_ids *p)
{
    p->next = p->end = p->spare = p->spare_end = 0;
    p->outdated = true;
}

static void arrive(struct node_task *t)
{
    struct wanted *w = LIST_ENTRY(t, struct wanted, hop);
    list_add_tail(&w->ids->waiting, &w->link);
    serve(w->ids);
}

struct producer_ids *producer_ids_create(struct broker *b, struct node_loop *loop,
                                         struct controller_channel *ch)
{
    struct producer_ids *p = mem_zalloc(sizeof *p);
    p->broker = b;
    p->loop = loop;
    p->ch = ch;
    list_init(&p->waiting);
    return p;
}

void producer_ids_free(struct producer_ids *p)
{
    for (struct list_node *n = list_pop(&p->waiting); n; n = list_pop(&p->waiting))
        mem_free(LIST_ENTRY(n, struct wanted, link));
    mem_free(p);
}

void producer_ids_next(struct producer_ids *p, struct node_loop *loop, void *data,
                       void (*done)(void *data, int16_t error, int64_t producer_id))
{
    struct wanted *w = mem_zalloc(sizeof *w);
    w->ids = p;
    w->loop = loop;
    w->data = data;
    w->done = done;
    w->hop.run = arrive;
    node_loop_post(p->loop, &w->hop);
}
