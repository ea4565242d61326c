// SPDX-License-Identifier: Apache-2.0
// Ghosts: requests with epochs, incarnations, topics and clusters that are over, and whether they were
// obeyed.
#include "tests/sim/load/ghost.h"

#include <stdlib.h>
#include "core/metadata/image.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"

#define ASK_MS 5000
#define UNDER_WAY_MAX 4

static struct ghost *ghost_of(const struct client *c)
{
    return c->state;
}

static void *make(struct client *c)
{
    struct ghost *g = calloc(1, sizeof *g);
    MUST(g != NULL);
    for (unsigned i = 0; i < WIRE_NODES_MAX; i++)
        g->live[i] = -1;
    return g;
}

static void drop(struct client *c)
{
    struct ghost *g = ghost_of(c);
    free(g->partitions);
    free(g->seen);
    free(g);
}

// ---- asking ---------------------------------------------------------------------------------------------
static struct sim_node *asked(const struct haunt *h)
{
    return sim_cluster_node(h->client->load->sim->cluster, h->node);
}

static void tell(const struct haunt *h, int error)
{
    struct sim_note n = {.kind = NOTE_GHOST,
                         .node = asked(h),
                         .topic = h->topic[0] ? h->topic : NULL,
                         .topic_id = h->topic_id,
                         .partition = h->partition,
                         .producer_id = -1,
                         .offset = h->number,
                         .error = error,
                         .obeyed = error == KE_NONE,
                         .text = h->what};
    client_note(h->client, &n);
}

static void on_answer(void *data, enum wire_outcome outcome, const void *answer)
{
    struct haunt *h = data;
    bool (*then)(struct haunt *, const void *) = h->then;
    ghost_of(h->client)->under_way--;
    h->then = NULL;
    if (outcome == WIRE_ANSWERED && then && then(h, answer))
        return;
    if (outcome == WIRE_ANSWERED && !then && (h->life == 0 || h->life == asked(h)->life))
        tell(h, h->error_of(h, answer));
    free(h);
}

struct haunt *haunt_new(struct client *c, const char *what, unsigned node, int64_t number,
                        int (*error_of)(const struct haunt *h, const void *answer))
{
    struct haunt *h = calloc(1, sizeof *h);
    MUST(h != NULL);
    h->client = c;
    h->what = what;
    h->node = node;
    h->partition = -1;
    h->number = number;
    h->error_of = error_of;
    return h;
}

void haunt_ask(struct haunt *h, bool controller, int16_t api, int16_t version, const void *body)
{
    struct wire_request q = {.node = h->node,
                             .controller = controller,
                             .api = api,
                             .version = version,
                             .body = body,
                             .timeout_ms = ASK_MS,
                             .done = on_answer,
                             .data = h};
    ghost_of(h->client)->under_way++;
    wire_send(&h->client->wire, &q);
}

// ---- producers and topics that are over -----------------------------------------------------------------
static int produce_error(const struct haunt *h, const void *answer)
{
    const struct kp_produce_response *m = answer;
    return m->responses_count == 1 && m->responses[0].partition_responses_count == 1
               ? m->responses[0].partition_responses[0].error_code
               : KE_UNKNOWN_SERVER_ERROR;
}

static void produce(struct haunt *h, int64_t producer_id, int16_t epoch)
{
    struct builder_options o = BUILDER_OPTIONS_DEFAULT;
    struct builder b;
    struct slice bytes;
    o.producer_id = producer_id;
    o.producer_epoch = producer_id < 0 ? -1 : epoch;
    o.base_sequence = producer_id < 0 ? -1 : 0;
    builder_init(&b, &o);
    builder_append(&b, world_host_wall(h->client->host), SLICE_NULL, slice_str("ghost"), NULL, 0);
    int err = builder_finish(&b, &bytes, NULL);
    MUST(err == 0);
    struct kp_produce_request m;
    struct kp_produce_request_topic_produce_data t;
    struct kp_produce_request_partition_produce_data p;
    kp_produce_request_init(&m);
    kp_produce_request_topic_produce_data_init(&t);
    kp_produce_request_partition_produce_data_init(&p);
    p.index = h->partition;
    p.records.bytes = bytes;
    t.topic_id = h->topic_id;
    t.partition_data = &p;
    t.partition_data_count = 1;
    m.acks = -1;
    m.timeout_ms = ASK_MS;
    m.topic_data = &t;
    m.topic_data_count = 1;
    h->error_of = produce_error;
    haunt_ask(h, false, KP_API_PRODUCE, 13, &m);
    builder_fini(&b);
}

static void haunt_producer(struct client *c)
{
    struct sim_load *l = c->load;
    uint64_t which = client_random(c), draw = client_random(c);
    struct client *p = l->clients[which % l->count];
    struct old_producer old;
    if (p->plan.kind != PLAN_IDEMPOTENT_PRODUCER || !producer_old_epoch(p, draw, &old))
        return;
    int leader = haunt_knowing_leader(c, old.topic_id, old.partition, old.over_in - 1);
    if (leader < 0)
        return;
    struct haunt *h = haunt_new(c, "Produce with an old producer epoch", (unsigned)leader, old.epoch, NULL);
    h->topic_id = old.topic_id;
    h->partition = old.partition;
    produce(h, old.producer_id, old.epoch);
}

// A broker whose newest image does not have the topic.
static int knowing_broker(struct client *c, struct uuid id)
{
    struct sim_cluster *cluster = c->load->sim->cluster;
    unsigned first = (unsigned)client_between(c, 0, sim_cluster_count(cluster) - 1);
    for (unsigned i = 0; i < sim_cluster_count(cluster); i++) {
        struct sim_node *n = sim_cluster_node(cluster, (first + i) % sim_cluster_count(cluster));
        const struct image *img = n->server && (n->roles & SIM_BROKER) ? n->server->published : NULL;
        if (img && !image_topic(img, id))
            return (int)n->index;
    }
    return -1;
}

static void haunt_topic(struct client *c)
{
    struct ghost *g = ghost_of(c);
    unsigned kept = g->topics_count < GHOST_MEMORY ? g->topics_count : GHOST_MEMORY;
    if (kept == 0)
        return;
    const struct dead_topic *d = &g->topics[client_between(c, 0, kept - 1)];
    int node = knowing_broker(c, d->id);
    bool write = client_chance(c, 50);
    if (node < 0)
        return;
    struct haunt *h = haunt_new(c, write ? "Produce to a deleted topic" : "Fetch from a deleted topic",
                                (unsigned)node, 0, NULL);
    memcpy(h->topic, d->name, sizeof h->topic);
    h->topic_id = d->id;
    h->partition = 0;
    if (write)
        produce(h, -1, -1);
    else
        haunt_fetch(h, false, &haunt_fetch_plain);
}

static uint64_t tick(struct client *c)
{
    uint64_t pause = client_pause(c);
    ghost_observe(c);
    uint64_t what = client_between(c, 0, 15);
    if (c->stopped || ghost_of(c)->under_way >= UNDER_WAY_MAX)
        return pause;
    // Where a quorum may lose what it has committed, epochs that were over may come again.
    if (c->load->sim->plan->mode == PLAN_BREAK)
        what = 15;
    if (what < 5)
        haunt_brokers(c);
    else if (what < 10)
        haunt_leader(c);
    else if (what < 12)
        haunt_producer(c);
    else if (what < 13)
        haunt_topic(c);
    else if (what < 15)
        haunt_quorum(c);
    else
        haunt_membership(c);
    return pause;
}

static bool idle(const struct client *c)
{
    return ghost_of(c)->under_way == 0;
}

const struct client_type ghost_type = {
    .name = "ghost", .make = make, .tick = tick, .idle = idle, .drop = drop};
