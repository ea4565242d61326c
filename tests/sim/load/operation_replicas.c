// SPDX-License-Identifier: Apache-2.0
// Admin requests that move leaders and replicas.
#include "core/metadata/image.h"
#include "core/protocol/gen/alter_partition_reassignments_request.h"
#include "core/protocol/gen/alter_partition_reassignments_response.h"
#include "core/protocol/gen/alter_replica_log_dirs_request.h"
#include "core/protocol/gen/alter_replica_log_dirs_response.h"
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"
#include "core/protocol/gen/errors.h"
#include "tests/sim/cluster/format.h"
#include "tests/sim/load/operator.h"

static int elected(struct operation *op, const void *answer)
{
    return ((const struct kp_elect_leaders_response *)answer)->error_code;
}

void operation_send_elect(struct operation *op)
{
    struct kp_elect_leaders_request_topic_partitions one = {
        .topic = slice_str(op->admin.topic), .partitions = &op->admin.partition, .partitions_count = 1};
    struct kp_elect_leaders_request m = {.election_type = op->admin.kind == ADMIN_ELECT_UNCLEAN ? 1 : 0,
                                         .topic_partitions = one.topic.len ? &one : NULL,
                                         .topic_partitions_count = one.topic.len ? 1 : -1,
                                         .timeout_ms = OPERATION_SERVER_MS};
    operation_ask(op, topics_any_broker(&op->client->topics), KP_API_ELECT_LEADERS, 2, &m, elected);
}

static partition_id existing_partition(const struct operation *op)
{
    const struct topics_topic *known = topics_named(&op->client->topics, op->admin.topic);
    return known && known->count > 0 ? op->admin.partition % known->count : 0;
}

static int reassigned(struct operation *op, const void *answer)
{
    const struct kp_alter_partition_reassignments_response *m = answer;
    if (m->error_code != KE_NONE)
        return m->error_code;
    bool one = m->responses_count == 1 && m->responses[0].partitions_count == 1;
    return one ? m->responses[0].partitions[0].error_code : KE_UNKNOWN_SERVER_ERROR;
}

static uint32_t present_factor(const struct operation *op)
{
    struct sim_node *active = sim_cluster_active(op->client->load->sim->cluster);
    const struct image_topic *t =
        active ? image_topic_named(sim_node_image(active), slice_str(op->admin.topic)) : NULL;
    const struct image_partition *p = t ? topic_partition(t, existing_partition(op)) : NULL;
    return p ? (uint32_t)(p->replicas_count - p->removing_count) : 1;
}

// Most requests keep the replication factor; some change it, and some cancel the running move.
void operation_send_reassign(struct operation *op)
{
    struct client *c = op->client;
    const struct plan *plan = c->load->sim->plan;
    uint32_t count =
        client_chance(c, 70) ? plan->replicas : (uint32_t)client_between(c, 1, plan_brokers(plan));
    // Nothing protects a single replica from its clock or its disk.
    if (count < plan->replicas && (plan->keeps_promises || plan_has_event(plan, PLAN_CLOCK_WRONG)))
        count = plan->replicas;
    if (plan->grows) // another count would name the factor, and is refused
        count = present_factor(op);
    bool cancel = client_chance(c, 15);
    broker_id replicas[PLAN_NODES_MAX];
    plan_place(plan, client_random(c), 0, replicas, count);
    struct kp_alter_partition_reassignments_request_reassignable_partition p = {
        .partition_index = existing_partition(op),
        .replicas = cancel ? NULL : replicas,
        .replicas_count = cancel ? -1 : (int32_t)count};
    struct kp_alter_partition_reassignments_request_reassignable_topic t = {
        .name = slice_str(op->admin.topic), .partitions = &p, .partitions_count = 1};
    struct kp_alter_partition_reassignments_request m = {.timeout_ms = OPERATION_SERVER_MS,
                                                         .allow_replication_factor_change = !plan->grows,
                                                         .topics = &t,
                                                         .topics_count = 1};
    operation_ask(op, topics_any_broker(&c->topics), KP_API_ALTER_PARTITION_REASSIGNMENTS, 1, &m, reassigned);
}

static int log_dir_altered(struct operation *op, const void *answer)
{
    const struct kp_alter_replica_log_dirs_response *m = answer;
    bool one = m->results_count == 1 && m->results[0].partitions_count == 1;
    return one ? m->results[0].partitions[0].error_code : KE_UNKNOWN_SERVER_ERROR;
}

void operation_send_log_dir(struct operation *op)
{
    unsigned dir = (unsigned)client_between(op->client, 0, op->client->load->sim->plan->log_dirs - 1);
    partition_id partition = existing_partition(op);
    struct kp_alter_replica_log_dirs_request_alter_replica_log_dir_topic t = {
        .name = slice_str(op->admin.topic), .partitions = &partition, .partitions_count = 1};
    struct kp_alter_replica_log_dirs_request_alter_replica_log_dir d = {
        .path = slice_str(format_dir_path(dir)), .topics = &t, .topics_count = 1};
    struct kp_alter_replica_log_dirs_request m = {.dirs = &d, .dirs_count = 1};
    operation_ask(op, (unsigned)op->admin.broker - 1, KP_API_ALTER_REPLICA_LOG_DIRS, 2, &m, log_dir_altered);
}
