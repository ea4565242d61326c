// SPDX-License-Identifier: Apache-2.0
// The operator and PLAN_ADMIN clients: which operations, in which order, until which outcome.
#include "tests/sim/load/operator.h"

#include <stdio.h>
#include <stdlib.h>
#include "core/protocol/gen/errors.h"
#include "raft/quorum.h"
#include "tests/sim/cluster/store.h"

#define GIVE_UP_MS 40000 // an operation that could not even be sent
#define FORWARD_MS 30000 // a broker's patience with the controller, for a request whose client has gone
#define OWN_TOPICS 4     // of a PLAN_ADMIN client at a time
#define OWN_PARTITIONS_MAX 6

static struct admin_state *state_of(const struct client *c)
{
    return c->state;
}

static void *make(struct client *c)
{
    struct admin_state *a = calloc(1, sizeof *a);
    MUST(a != NULL);
    return a;
}

static void drop(struct client *c)
{
    struct admin_state *a = state_of(c);
    while (a->first) {
        struct operation *op = a->first;
        a->first = op->next;
        free(op);
    }
    free(a);
}

// ---- operations -----------------------------------------------------------------------------------------
struct operation *operation_add(struct client *c, enum sim_admin_kind kind, const char *topic)
{
    struct operation *op = calloc(1, sizeof *op), **at = &state_of(c)->first;
    MUST(op != NULL);
    while (*at)
        at = &(*at)->next;
    op->client = c;
    op->admin.kind = kind;
    op->admin.number = ++c->load->operations;
    op->admin.broker = -1;
    op->admin.partition = -1;
    op->admin.offset = -1;
    op->stop_first = -1;
    (void)snprintf(op->admin.topic, sizeof op->admin.topic, "%s", topic ? topic : "");
    (void)snprintf(op->key, sizeof op->key, "%s", topic ? topic : "cluster");
    op->since_ms = client_now_ms(c);
    *at = op;
    return op;
}

static void note(struct operation *op, enum sim_note_kind kind, int error)
{
    struct sim_note n = {.kind = kind,
                         .topic = op->admin.topic[0] ? op->admin.topic : NULL,
                         .topic_id = op->admin.topic_id,
                         .partition = op->admin.partition,
                         .producer_id = -1,
                         .offset = op->admin.offset,
                         .flushed = op->admin.flushed,
                         .error = error,
                         .admin = &op->admin};
    client_note(op->client, &n);
}

// A run without its topics would test little, so the operator asks for them again, as a new operation.
static void create_again(struct operation *op)
{
    op->admin.number = ++op->client->load->operations;
    op->admin.topic_id = UUID_ZERO;
    op->noted = false;
    operation_retry(op);
}

void operation_outcome(struct operation *op, int error)
{
    struct operation **at = &state_of(op->client)->first;
    if (error == -1 && op->admin.kind == ADMIN_CREATE && op->client == op->client->load->operator_client) {
        note(op, NOTE_ADMIN_ANSWER, error);
        create_again(op);
        return;
    }
    while (*at != op)
        at = &(*at)->next;
    *at = op->next;
    if (op->admin.kind == ADMIN_VOTER_REMOVE && error == -1)
        state_of(op->client)->removal_ms = client_now_ms(op->client) + FORWARD_MS;
    note(op, NOTE_ADMIN_ANSWER, error);
    topics_refresh_soon(&op->client->topics);
    free(op);
}

bool error_is_unknown(int error)
{
    return error == KE_REQUEST_TIMED_OUT || error == KE_NOT_CONTROLLER || error == KE_UNKNOWN_SERVER_ERROR ||
           error == KE_NETWORK_EXCEPTION || error == KE_KAFKA_STORAGE_ERROR;
}

// Nothing was done, and soon it may be possible.
bool error_is_for_later(int error)
{
    return error == KE_BROKER_NOT_AVAILABLE || error == KE_LEADER_NOT_AVAILABLE ||
           error == KE_NOT_LEADER_OR_FOLLOWER || error == KE_OFFSET_NOT_AVAILABLE;
}

void operation_retry(struct operation *op)
{
    op->retry_ms = client_now_ms(op->client) + client_between(op->client, 100, 800);
    topics_refresh_soon(&op->client->topics);
}

static bool must_wait(struct operation *op)
{
    struct client *c = op->client;
    if (op->under_way || client_now_ms(c) < op->retry_ms)
        return true;
    for (const struct operation *x = state_of(c)->first; x != op; x = x->next)
        if (strcmp(x->key, op->key) == 0)
            return true;
    return op->stop_first >= 0 &&
           sim_cluster_node(c->load->sim->cluster, (unsigned)op->stop_first)->life == op->stop_life &&
           sim_node_is_up(sim_cluster_node(c->load->sim->cluster, (unsigned)op->stop_first)) &&
           client_now_ms(c) - op->since_ms < GIVE_UP_MS;
}

// Is another voter down, or its disk gone? Then the rest is all there is, and an operator who looks at
// DescribeQuorum first removes none of them. With PLAN_BREAK several may be gone: a majority of the rest is
// enough.
static bool would_break_quorum(const struct operation *op)
{
    struct sim_cluster *cluster = op->client->load->sim->cluster;
    unsigned others = 0, there = 0;
    for (unsigned i = 0; i < sim_cluster_count(cluster); i++) {
        const struct sim_node *n = sim_cluster_node(cluster, i);
        struct uuid member;
        if (n->id == op->admin.broker || !sim_cluster_member_dir(cluster, n->id, &member))
            continue;
        others++;
        there += uuid_equal(member, n->dirs[0]) && sim_node_is_up(n);
    }
    return op->client->load->sim->plan->mode == PLAN_BREAK ? there <= others / 2 : there < others;
}

bool operator_removes_voter(const struct client *c)
{
    for (const struct operation *op = state_of(c)->first; op; op = op->next)
        if (op->admin.kind == ADMIN_VOTER_REMOVE && op->attempts > 0)
            return true;
    return client_now_ms(c) < state_of(c)->removal_ms;
}

bool sim_load_retires_broker(const struct sim_load *l)
{
    for (const struct operation *op = state_of(l->operator_client)->first; op; op = op->next)
        if (op->admin.kind == ADMIN_DRAIN || op->admin.kind == ADMIN_UNREGISTER)
            return true;
    return false;
}

static void work(struct client *c)
{
    for (struct operation *op = state_of(c)->first, *next; op; op = next) {
        next = op->next;
        if (must_wait(op))
            continue;
        if (!op->noted) {
            op->noted = true;
            op->admin.asked_us = world_now(c->load->sim->world);
            note(op, NOTE_ADMIN_SENT, 0);
        }
        if (op->admin.kind == ADMIN_VOTER_REMOVE && would_break_quorum(op)) {
            operation_outcome(op, KE_INVALID_REQUEST);
            continue;
        }
        if (client_now_ms(c) - op->since_ms > GIVE_UP_MS && op->attempts > 0) {
            operation_outcome(op, KE_BROKER_NOT_AVAILABLE);
            continue;
        }
        op->attempts++;
        op->under_way = true;
        operation_send(op);
    }
}

// ---- drawn details --------------------------------------------------------------------------------------
static const struct config_choice topic_choices[] = {
    {"retention.ms", 86400000, 864000000},
    {"max.message.bytes", 1048588, 4194304},
    {"segment.ms", 2000, 600000},
    {"index.interval.bytes", 64, 8192},
    {"file.delete.delay.ms", 100, SIM_DELETE_DELAY_MS_MAX},
    {"delete.retention.ms", 1000, 86400000},
    {"flush.ms", 200, 100000},
    {"min.insync.replicas", 1, 1},
};
static const struct config_choice broker_choices[] = {
    {"log.retention.ms", 86400000, 864000000},
    {"message.max.bytes", 1048588, 4194304},
    {"log.index.interval.bytes", 64, 8192},
    {"log.segment.delete.delay.ms", 100, SIM_DELETE_DELAY_MS_MAX},
};

static const struct config_choice topic_flushes = {"flush.messages", 2, 60};
static const struct config_choice broker_flushes = {"log.flush.interval.messages", 1, 1};

const struct config_choice *config_choice(bool of_broker, uint64_t draw)
{
    return of_broker ? &broker_choices[draw % (sizeof broker_choices / sizeof broker_choices[0])]
                     : &topic_choices[draw % (sizeof topic_choices / sizeof topic_choices[0])];
}

static void draw_placement(struct operation *op)
{
    bool placed = (op->client->load->sim->plan->pause_ms || client_chance(op->client, 50)) &&
                  op->admin.partitions <= TOPICS_PARTITIONS_MAX;
    placed &= !op->client->load->sim->plan->latency_ms; // the controller spreads them evenly
    placed &= !op->client->load->sim->plan->grows;      // that would name a factor
    op->admin.placed = placed ? client_random(op->client) | 1 : 0;
}

static void add_partitions(struct client *c, const char *name, int32_t partitions)
{
    struct operation *op = operation_add(c, ADMIN_PARTITIONS, name);
    op->admin.partitions = partitions;
    draw_placement(op);
}

static void create_topic(struct client *c, const char *name, int32_t partitions)
{
    struct operation *op = operation_add(c, ADMIN_CREATE, name);
    op->admin.partitions = partitions;
    op->admin.flushed = !c->load->sim->plan->syncs && plan_topic_is_flushed(c->load->sim->plan, name);
    draw_placement(op);
}

static void change_config(struct client *c, const char *topic, int32_t broker, uint64_t key, bool remove)
{
    struct operation *op = operation_add(c, ADMIN_CONFIG, topic);
    const struct config_choice *x = config_choice(topic == NULL, key);
    if (key == PLAN_KEY_FLUSH_MESSAGES)
        x = topic ? &topic_flushes : &broker_flushes;
    // Any flush key would replace the default, and so end the topic's syncs.
    if (x == &topic_choices[PLAN_KEY_FLUSH_MS] && plan_syncs_by_default(c->load->sim->plan))
        x--;
    uint64_t value = client_between(c, (uint64_t)x->min, (uint64_t)x->max);
    op->admin.broker = broker;
    op->admin.remove = remove;
    (void)snprintf(op->admin.key, sizeof op->admin.key, "%s", x->key);
    if (!remove)
        (void)snprintf(op->admin.value, sizeof op->admin.value, "%llu", (unsigned long long)value);
}

static void delete_topic(struct client *c, const char *name)
{
    struct operation *op = operation_add(c, ADMIN_DELETE, name);
    op->by_id = client_chance(c, 40);
}

static void change_voter(struct client *c, enum sim_admin_kind kind, int node)
{
    struct sim_node *n = node < 0 ? NULL : sim_cluster_node(c->load->sim->cluster, (unsigned)node);
    if (!n || !(n->roles & SIM_CONTROLLER))
        return;
    struct operation *op = operation_add(c, kind, NULL);
    op->admin.broker = n->id;
}

static void unregister(struct client *c, const struct plan_event *e)
{
    struct sim_node *n = e->node < 0 ? NULL : sim_cluster_node(c->load->sim->cluster, (unsigned)e->node);
    if (!n || !(n->roles & SIM_BROKER))
        return;
    struct operation *op = operation_add(c, ADMIN_UNREGISTER, NULL);
    op->admin.broker = n->id;
    if (e->a) {
        op->stop_first = e->node;
        op->stop_life = n->life;
        sim_node_stop(n);
    }
}

static void transfer(void *data)
{
    (void)quorum_transfer_leadership(data, -1);
}

static void move_leader(struct client *c)
{
    struct sim_node *n = sim_cluster_active(c->load->sim->cluster);
    if (n)
        (void)world_call(world_host_node(n->host), transfer, sim_node_quorum(n));
}

static int32_t at_least_one(int64_t partitions)
{
    return partitions < 1                       ? 1
           : partitions > TOPICS_PARTITIONS_MAX ? TOPICS_PARTITIONS_MAX
                                                : (int32_t)partitions;
}

void sim_load_elect_unclean(struct sim_load *l, const char *topic, int32_t partition)
{
    for (const struct operation *op = state_of(l->operator_client)->first; op; op = op->next)
        if (op->admin.kind == ADMIN_ELECT_UNCLEAN && op->admin.partition == partition &&
            strcmp(op->admin.topic, topic) == 0)
            return;
    operation_add(l->operator_client, ADMIN_ELECT_UNCLEAN, topic)->admin.partition = partition;
}

void operator_event(struct client *c, const struct plan_event *e)
{
    char topic[PLAN_NAME_BYTES];
    plan_topic_name(c->load->sim->plan, e->a < 0 ? 0 : e->a, topic);
    struct operation *op;
    switch (e->kind) {
    case PLAN_TOPIC_CREATE:
        create_topic(c, topic, at_least_one(e->b));
        break;
    case PLAN_TOPIC_DELETE:
        delete_topic(c, topic);
        break;
    case PLAN_PARTITIONS_ADD:
        add_partitions(c, topic, at_least_one(e->b));
        break;
    case PLAN_CONFIG_SET:
    case PLAN_CONFIG_DELETE:
        change_config(c, e->a < 0 ? NULL : topic, e->a < 0 && e->node >= 0 ? e->node + 1 : -1, (uint64_t)e->b,
                      e->kind == PLAN_CONFIG_DELETE);
        break;
    case PLAN_RECORDS_DELETE:
    case PLAN_REASSIGN:
        op = operation_add(c, e->kind == PLAN_REASSIGN ? ADMIN_REASSIGN : ADMIN_RECORDS, topic);
        op->admin.partition = (int32_t)(e->b < 0 ? 0 : e->b);
        break;
    case PLAN_DRAIN:
        operation_add(c, e->a ? ADMIN_UNDRAIN : ADMIN_DRAIN, NULL)->admin.broker = e->node + 1;
        break;
    case PLAN_DEMOTE:
        sim_load_demote(c->load, e->node + 1, e->a != 0);
        break;
    case PLAN_REBALANCE:
        (void)operation_add(c, e->a ? ADMIN_PLAN_CANCEL : ADMIN_REBALANCE, NULL);
        break;
    case PLAN_LOG_DIR_MOVE:
        op = operation_add(c, ADMIN_LOG_DIR, topic);
        op->admin.partition = (int32_t)e->b;
        op->admin.broker = e->node + 1;
        break;
    case PLAN_ELECT:
        (void)operation_add(c, e->a ? ADMIN_ELECT_UNCLEAN : ADMIN_ELECT_PREFERRED, NULL);
        break;
    case PLAN_LEADER_MOVE:
        move_leader(c);
        break;
    case PLAN_UNREGISTER:
        unregister(c, e);
        break;
    case PLAN_VOTER_ADD:
        change_voter(c, ADMIN_VOTER_ADD, e->node);
        break;
    case PLAN_VOTER_REMOVE:
        change_voter(c, ADMIN_VOTER_REMOVE, e->node);
        break;
    default:
        break;
    }
}

// ---- PLAN_ADMIN clients -----------------------------------------------------------------------------------
// Topics of their own, so that nobody else's operations come in between.
static void operate_at_random(struct client *c)
{
    char name[32];
    (void)snprintf(name, sizeof name, "a%d-%llu", c->number,
                   (unsigned long long)client_between(c, 0, OWN_TOPICS - 1));
    int32_t partitions = (int32_t)client_between(c, 1, OWN_PARTITIONS_MAX);
    uint64_t key = client_random(c);
    uint64_t what = client_between(c, 0, 9);
    bool known = topics_named(&c->topics, name) != NULL;
    // Such a run stands for the recommended settings, and with a minimum of 1 one power cut loses records.
    const struct plan *plan = c->load->sim->plan;
    if (plan->keeps_promises && plan_is_replicated(plan) &&
        config_choice(false, key) == &topic_choices[PLAN_KEY_MIN_ISR])
        key = 0;
    if (what >= 7)
        admin_describe(c);
    else if (what >= 5)
        change_config(c, name, -1, key, what == 6);
    else if (!known || what == 0)
        create_topic(c, name, partitions);
    else if (what <= 2)
        add_partitions(c, name, partitions);
    else
        delete_topic(c, name);
}

static uint64_t tick(struct client *c)
{
    uint64_t pause = client_pause(c);
    struct admin_state *a = state_of(c);
    work(c);
    if (c == c->load->operator_client)
        return 50;
    if (!c->stopped && !a->first && a->describes < 4)
        operate_at_random(c);
    return pause < 400 ? pause : 400; // operations that wait are looked at that often
}

static bool idle(const struct client *c)
{
    return state_of(c)->first == NULL && state_of(c)->describes == 0;
}

const struct client_type operator_type = {
    .name = "operator", .make = make, .tick = tick, .idle = idle, .drop = drop};
