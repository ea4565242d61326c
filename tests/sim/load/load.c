// SPDX-License-Identifier: Apache-2.0
// Making, starting and stopping the clients of a run.
#include "tests/sim/load/load.h"

#include <stdio.h>
#include <stdlib.h>
#include "core/protocol/gen/errors.h"
#include "tests/sim/load/load_priv.h"

// ---- random ---------------------------------------------------------------------------------------------
uint64_t client_random(struct client *c)
{
    uint64_t z = (c->rng += 0x9e3779b97f4a7c15u);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

uint64_t client_between(struct client *c, uint64_t min, uint64_t max)
{
    return max > min ? min + client_random(c) % (max - min + 1) : min;
}

bool client_chance(struct client *c, uint32_t percent)
{
    return client_random(c) % 100 < percent;
}

uint64_t client_pause(struct client *c)
{
    uint64_t pace = c->plan.pace_ms ? c->plan.pace_ms : 1;
    return client_between(c, pace / 2, pace + pace / 2 + 1);
}

uint64_t client_now_ms(const struct client *c)
{
    return world_now(c->load->sim->world) / 1000;
}

void client_note(struct client *c, struct sim_note *n)
{
    n->client = c->number;
    sim_note(c->load->sim, n);
}

void client_note_partition_error(struct client *c, int error, struct uuid topic_id, int32_t partition)
{
    struct sim_refusal refusal = {.api = c->wire.answered_api};
    if (error != KE_NONE)
        client_note(c, &(struct sim_note){.kind = NOTE_REFUSED,
                                          .topic_id = topic_id,
                                          .partition = partition,
                                          .error = error,
                                          .refusal = &refusal});
}

void client_note_error(struct client *c, int error)
{
    client_note_partition_error(c, error, UUID_ZERO, -1);
}

void client_tries(struct client *c, struct effort *e, const char *what, const char *topic, int32_t partition)
{
    mono_us now = world_now(c->load->sim->world);
    if (e->since_us == 0 || now - e->last_us > SIM_STALL_US)
        *e = (struct effort){.since_us = now, .named_us = now};
    e->last_us = now;
    if (now - e->since_us <= SIM_STALL_US)
        return;
    client_note(c,
                &(struct sim_note){
                    .kind = NOTE_WAITING, .text = what, .topic = topic, .partition = partition, .effort = e});
}

struct world_host *sim_load_operator_host(const struct sim_load *l)
{
    return l->operator_client->host;
}

// ---- one client -----------------------------------------------------------------------------------------
static void on_tick(struct node_timer *t)
{
    struct client *c = (struct client *)(void *)((char *)t - offsetof(struct client, timer));
    node_timer_start(c->loop, &c->timer, c->type->tick(c));
}

static void make_loop(void *data)
{
    struct client *c = data;
    c->loop = node_loop_create(world_host_node(c->host), "client");
}

static struct client *client_new(struct sim_load *l, const struct client_type *type, int number,
                                 const char *host, const struct plan_client *plan)
{
    struct client *c = calloc(1, sizeof *c);
    MUST(c != NULL);
    c->load = l;
    c->type = type;
    c->number = number;
    c->plan = *plan;
    // The same draws for a client of this number in every run of the seed, whoever else is there.
    c->rng = l->sim->plan->seed * 0xd1342543de82ef95u + (uint64_t)(number + 2) * 0x2545f4914f6cdd1du;
    c->rng += l->sim->site;
    (void)client_random(c);
    c->host = world_host_new(l->sim->world, host);
    bool alive = world_call(world_boot(c->host), make_loop, c);
    MUST(alive);
    wire_init(&c->wire, l->sim, number, c->loop);
    c->wire.lost = plan->library ? library_lost_connection : NULL;
    topics_init(&c->topics, c);
    c->timer.fire = on_tick;
    c->state = type->make(c);
    return c;
}

static void client_free(struct client *c)
{
    if (!c)
        return;
    c->type->drop(c);
    wire_fini(&c->wire);
    topics_fini(&c->topics);
    world_crash(c->host, false);
    free(c);
}

static void start_client(void *data)
{
    struct client *c = data;
    c->started = true;
    if (c->type->start)
        c->type->start(c);
    topics_refresh_soon(&c->topics);
    node_timer_start(c->loop, &c->timer, client_between(c, 1, 200));
}

void client_run(struct client *c, void (*fn)(void *data), void *data)
{
    (void)world_call(world_host_node(c->host), fn, data);
}

// ---- all of them ----------------------------------------------------------------------------------------
static const struct client_type *type_of(enum plan_client_kind kind)
{
    switch (kind) {
    case PLAN_PRODUCER:
    case PLAN_IDEMPOTENT_PRODUCER:
        return &producer_type;
    case PLAN_CONSUMER:
        return &consumer_type;
    case PLAN_ADMIN:
        return &operator_type;
    case PLAN_GHOST:
        return &ghost_type;
    case PLAN_CLASSIC_MEMBER:
    case PLAN_CONSUMER_MEMBER:
    case PLAN_STREAMS_MEMBER:
        return &member_type;
    case PLAN_TXN_PRODUCER:
    case PLAN_TXN_PRODUCER_V1:
        return &txn_producer_type;
    case PLAN_TXN_CONSUMER:
        return &txn_consumer_type;
    case PLAN_SHARE_DISPATCHER:
        return &share_dispatcher_type;
    case PLAN_SHARE_WORKER:
        return &share_worker_type;
    }
    return NULL;
}

struct sim_load *sim_load_new(struct sim *s)
{
    struct sim_load *l = calloc(1, sizeof *l);
    const struct plan *p = s->plan;
    MUST(l != NULL);
    l->sim = s;
    s->load = l;
    for (unsigned i = 0; i < p->clients_count; i++) {
        char host[16];
        if (p->clients[i].site != s->site)
            continue;
        (void)snprintf(host, sizeof host, "client%u", i);
        l->clients[l->count++] = client_new(l, type_of(p->clients[i].kind), (int)i, host, &p->clients[i]);
    }
    if (s->copies) {
        MUST(l->count < PLAN_CLIENTS_MAX);
        l->clients[l->count++] = client_new(l, &copy_user_type, (int)p->clients_count, "user",
                                            &(struct plan_client){.pace_ms = 30});
    }
    if (p->mistakes && l->count < PLAN_CLIENTS_MAX)
        l->clients[l->count++] = client_new(l, &undo_user_type, PLAN_CLIENTS_MAX - 1, "deleter",
                                            &(struct plan_client){.pace_ms = 40});
    if (p->mistakes && plan_has_group(p) && l->count < PLAN_CLIENTS_MAX)
        l->clients[l->count++] = client_new(l, &offsets_user_type, PLAN_CLIENTS_MAX - 2, "resetter",
                                            &(struct plan_client){.pace_ms = 25});
    if (p->mistakes && l->count < PLAN_CLIENTS_MAX)
        l->clients[l->count++] = client_new(l, &trim_user_type, PLAN_CLIENTS_MAX - 3, "trimmer",
                                            &(struct plan_client){.pace_ms = 40});
    if (p->forgets && l->count < PLAN_CLIENTS_MAX)
        l->clients[l->count++] = client_new(l, &neighbours_type, PLAN_CLIENTS_MAX - 1, "neighbours",
                                            &(struct plan_client){.pace_ms = 3});
    struct plan_client o = {.kind = PLAN_ADMIN, .pace_ms = 100, .in_flight = 1};
    l->operator_client = client_new(l, &operator_type, PLAN_CLIENTS_MAX, "operator", &o);
    struct plan_client r = {.kind = PLAN_CONSUMER, .pace_ms = 20, .in_flight = 1};
    l->reader = client_new(l, &reader_type, -1, "reader", &r);
    return l;
}

void sim_load_free(struct sim_load *l)
{
    for (unsigned i = 0; i < l->count; i++)
        client_free(l->clients[i]);
    client_free(l->operator_client);
    client_free(l->reader);
    l->sim->load = NULL;
    free(l);
}

void sim_load_start(struct sim_load *l)
{
    for (unsigned i = 0; i < l->count; i++)
        client_run(l->clients[i], start_client, l->clients[i]);
    client_run(l->operator_client, start_client, l->operator_client);
}

void sim_load_stop(struct sim_load *l)
{
    for (unsigned i = 0; i < l->count; i++)
        l->clients[i]->stopped = true;
    l->operator_client->stopped = true;
}

void sim_load_operate(struct sim_load *l, const struct plan_event *e)
{
    operator_event(l->operator_client, e);
}

static const struct client *busy(const struct sim_load *l)
{
    for (unsigned i = 0; i < l->count; i++)
        if (l->clients[i]->type->idle && !l->clients[i]->type->idle(l->clients[i]))
            return l->clients[i];
    return l->operator_client->type->idle(l->operator_client) ? NULL : l->operator_client;
}

bool sim_load_removes_voter(const struct sim_load *l)
{
    return operator_removes_voter(l->operator_client);
}

bool sim_load_is_idle(const struct sim_load *l)
{
    return busy(l) == NULL;
}

static void ask_for_controllers(void *data)
{
    admin_describe_quorum(data);
    admin_describe_controllers(data);
}

void sim_load_final_read(struct sim_load *l)
{
    client_run(l->reader, start_client, l->reader);
    client_run(l->operator_client, ask_for_controllers, l->operator_client);
}

bool sim_load_final_read_done(const struct sim_load *l)
{
    return reader_is_done(l->reader) && sim_load_is_idle(l);
}

const char *sim_load_waiting_for(struct sim_load *l)
{
    const struct client *c = busy(l);
    if (c)
        (void)snprintf(l->waiting, sizeof l->waiting, "%s %d has requests without an outcome", c->type->name,
                       c->number);
    else if (l->reader->started)
        reader_waiting_for(l->reader, l->waiting, sizeof l->waiting);
    else
        (void)snprintf(l->waiting, sizeof l->waiting, "nothing");
    return l->waiting;
}
