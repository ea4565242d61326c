// SPDX-License-Identifier: Apache-2.0
// Drains and rebalances. Like kraft-admin, the operator runs the planner and hands the moves to the
// controller.
#include "core/controller/default_factor.h"
#include "core/controller/moves/controller_moves.h"
#include "core/controller/moves/drain.h"
#include "core/planner/planner.h"
#include "core/controller/moves/reassignment.h"
#include "core/protocol/gen/alter_move_plan_request.h"
#include "core/protocol/gen/alter_move_plan_response.h"
#include "tests/sim/load/operator.h"

#define REPLICA_BYTES 1000 // the size that the planner is given for every partition

static void list_brokers(const struct operation *op, const struct image *img, struct arena *arena,
                         struct planner_input *in)
{
    const struct plan *plan = op->client->load->sim->plan;
    struct planner_broker *brokers = arena_zalloc(arena, plan_brokers(plan) * sizeof *brokers);
    for (broker_id id = 1; id <= (broker_id)plan_nodes(plan); id++) {
        if (!plan_is_broker(plan, id - 1))
            continue;
        bool open = image_broker_active(image_broker(img, id)) && !drain__marked(img, id);
        enum planner_role role = open ? PLANNER_OPEN : PLANNER_FROZEN;
        brokers[in->brokers_count++] =
            (struct planner_broker){.id = id, .role = id == op->admin.broker ? PLANNER_DRAINING : role};
    }
    in->brokers = brokers;
}

// As factor_after_drain in kraft-admin: a topic that follows the cluster gives up the replicas for which no
// broker remains, and one that is only down is waited for. Returns 0 if the partition keeps its factor.
static int32_t factor_after_drain(const struct image *img, broker_id drained, struct broker_list replicas)
{
    int32_t remaining = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;)
        remaining += b->id != drained && (broker_list_has(replicas, b->id) || !drain__why_closed(img, b->id));
    return broker_list_has(replicas, drained) && remaining < replicas.count ? remaining : 0;
}

// Fills in the moves of the request; false if too few brokers would remain.
static bool plan_moves(const struct operation *op, const struct image *img, struct arena *arena,
                       struct kp_alter_move_plan_request *m)
{
    size_t room = (size_t)image_partition_count(img) + 1;
    struct planner_input in = {.partitions = arena_zalloc(arena, room * sizeof *in.partitions),
                               .scope =
                                   op->admin.kind == ADMIN_DRAIN ? PLANNER_KEEP_BALANCE : PLANNER_REBALANCE};
    m->moves = arena_zalloc(arena, room * sizeof *m->moves);
    list_brokers(op, img, arena, &in);
    for (const struct image_topic *t = image_topic_next(img, NULL); t; t = image_topic_next(img, t)) {
        int32_t first = in.partitions_count;
        for (partition_id i = 0; i < topic_partition_count(t); i++) {
            const struct image_partition *p = topic_partition(t, i);
            m->moves[first + i] = (struct kp_alter_move_plan_request_move){
                .topic_id = topic_id(t), .partition_index = i, .size = REPLICA_BYTES};
            in.partitions[in.partitions_count++] =
                (struct planner_partition){.topic = first,
                                           .size = REPLICA_BYTES,
                                           .replicas = reassignment__target(arena, p),
                                           .isr = PARTITION_LIST(p, isr)};
            struct planner_partition *added = &in.partitions[in.partitions_count - 1];
            if (topic_follows_cluster(img, topic_id(t)))
                added->factor = factor_after_drain(img, op->admin.broker, added->replicas);
        }
    }
    if (!planner_run(&in, arena))
        return false;
    for (int32_t i = 0; i < in.partitions_count; i++) {
        BROKER_LIST_STORE(&m->moves[i], from, in.partitions[i].replicas);
        BROKER_LIST_STORE(&m->moves[i], to, in.partitions[i].target);
        if (!broker_list_equal(in.partitions[i].replicas, in.partitions[i].target))
            m->moves[m->moves_count++] = m->moves[i];
    }
    return true;
}

static int altered(struct operation *op, const void *answer)
{
    return ((const struct kp_alter_move_plan_response *)answer)->error_code;
}

static struct kp_alter_move_plan_request request_of(struct operation *op, enum move_plan_action action)
{
    return (struct kp_alter_move_plan_request){.action = (int8_t)action,
                                               .goal = slice_str(""),
                                               .brokers = &op->admin.broker,
                                               .brokers_count = op->admin.broker >= 0 ? 1 : 0,
                                               .throttle = -1};
}

void operation_send_plan_start(struct operation *op)
{
    struct client *c = op->client;
    struct sim_node *active = sim_cluster_active(c->load->sim->cluster);
    if (!active) {
        op->under_way = false;
        operation_retry(op);
        return;
    }
    char goal[32];
    (void)snprintf(goal, sizeof goal, "operation %llu", (unsigned long long)op->admin.number);
    struct kp_alter_move_plan_request m = request_of(op, MOVE_PLAN_START);
    m.goal = slice_str(goal);
    m.throttle = client_chance(c, 50) ? (int64_t)client_between(c, 4 << 20, 16 << 20) : 0;
    m.concurrency = (int32_t)client_between(c, 1, 4);
    struct arena arena;
    arena_init(&arena);
    if (plan_moves(op, sim_node_image(active), &arena, &m))
        operation_ask(op, topics_any_broker(&c->topics), KP_API_ALTER_MOVE_PLAN, 0, &m, altered);
    else
        operation_outcome(op, KE_INVALID_REPLICATION_FACTOR);
    arena_fini(&arena);
}

void operation_send_plan_end(struct operation *op)
{
    struct kp_alter_move_plan_request m =
        request_of(op, op->admin.kind == ADMIN_UNDRAIN ? MOVE_PLAN_UNDRAIN : MOVE_PLAN_CANCEL);
    operation_ask(op, topics_any_broker(&op->client->topics), KP_API_ALTER_MOVE_PLAN, 0, &m, altered);
}
