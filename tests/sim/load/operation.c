// SPDX-License-Identifier: Apache-2.0
// The requests of admin operations, and how their answers are read.
#include <stdio.h>
#include "core/metadata/image.h"
#include "core/protocol/gen/add_raft_voter_request.h"
#include "core/protocol/gen/add_raft_voter_response.h"
#include "core/protocol/gen/create_partitions_request.h"
#include "core/protocol/gen/create_partitions_response.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/gen/remove_raft_voter_request.h"
#include "core/protocol/gen/remove_raft_voter_response.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "tests/sim/load/operator.h"
#include "core/config/cleanup_pause.h"
#include "core/protocol/kraft_tags.h"

#define ASK_MS 15000 // patience of the client

static void on_answer(struct operation *op, enum wire_outcome outcome, const void *answer, error_of read)
{
    op->under_way = false;
    if (outcome == WIRE_NOT_SENT) {
        operation_retry(op);
        return;
    }
    int error = outcome == WIRE_UNKNOWN ? KE_NETWORK_EXCEPTION : read(op, answer);
    if (error_is_for_later(error))
        operation_retry(op);
    else
        operation_outcome(op, error_is_unknown(error) ? -1 : error);
}

static void ask(struct operation *op, int16_t api, int16_t version, const void *body,
                void (*done)(void *data, enum wire_outcome outcome, const void *answer))
{
    struct wire_request q = {.node = topics_any_broker(&op->client->topics),
                             .api = api,
                             .version = version,
                             .body = body,
                             .timeout_ms = ASK_MS,
                             .done = done,
                             .data = op};
    wire_send(&op->client->wire, &q);
}

// What concerns nodes can be asked of the active controller itself (KIP-919), which the operator does where
// no broker is in service.
static bool a_broker_serves(struct sim_cluster *cluster, struct sim_node *active)
{
    const struct image *img = sim_node_image(active);
    for (unsigned i = 0; img && i < sim_cluster_count(cluster); i++) {
        const struct image_broker *b = image_broker(img, sim_cluster_node(cluster, i)->id);
        if (b && !b->fenced)
            return true;
    }
    return false;
}

static void ask_of_nodes(struct operation *op, int16_t api, const void *body,
                         void (*done)(void *data, enum wire_outcome outcome, const void *answer))
{
    struct sim_cluster *cluster = op->client->load->sim->cluster;
    struct sim_node *active = sim_cluster_active(cluster);
    if (!active || a_broker_serves(cluster, active)) {
        ask(op, api, 0, body, done);
        return;
    }
    struct wire_request q = {.node = active->index,
                             .controller = true,
                             .api = api,
                             .body = body,
                             .timeout_ms = ASK_MS,
                             .done = done,
                             .data = op};
    wire_send(&op->client->wire, &q);
}

// ---- topics ---------------------------------------------------------------------------------------------
static int created(struct operation *op, const void *answer)
{
    const struct kp_create_topics_response *m = answer;
    if (m->topics_count != 1)
        return KE_UNKNOWN_SERVER_ERROR;
    op->admin.topic_id = m->topics[0].topic_id;
    const struct sim *s = op->client->load->sim;
    int error = m->topics[0].error_code;
    // The first topics are asked for while brokers still register.
    bool too_few = error == KE_INVALID_REPLICATION_FACTOR || error == KE_INVALID_REPLICA_ASSIGNMENT;
    return too_few && plan_is_replicated(s->plan) && !s->calm ? KE_BROKER_NOT_AVAILABLE : error;
}
static void on_created(void *data, enum wire_outcome outcome, const void *answer)
{
    on_answer(data, outcome, answer, created);
}

static void send_create(struct operation *op)
{
    struct kp_create_topics_request m;
    struct kp_create_topics_request_creatable_topic t;
    struct kp_create_topics_request_creatable_topic_config configs[6];
    struct kp_create_topics_request_creatable_replica_assignment assignments[TOPICS_PARTITIONS_MAX];
    const struct plan *plan = op->client->load->sim->plan;
    char segment[16], min_isr[16], purge[16];
    uint32_t segment_bytes = plan->segment_bytes;
    (void)snprintf(segment, sizeof segment, "%u", segment_bytes);
    kp_create_topics_request_init(&m);
    kp_create_topics_request_creatable_topic_init(&t);
    t.name = slice_str(op->admin.topic);
    t.num_partitions = op->admin.placed ? -1 : op->admin.partitions;
    t.replication_factor = op->admin.placed ? -1 : plan_stated_factor(plan);
    int32_t brokers[TOPICS_PARTITIONS_MAX][PLAN_NODES_MAX];
    for (int32_t i = 0; op->admin.placed && i < op->admin.partitions; i++) {
        plan_place(plan, op->admin.placed, i, brokers[i], plan->replicas);
        kp_create_topics_request_creatable_replica_assignment_init(&assignments[i]);
        assignments[i].partition_index = i;
        assignments[i].broker_ids = brokers[i];
        assignments[i].broker_ids_count = (int32_t)plan->replicas;
        t.assignments_count++;
    }
    t.assignments = assignments;
    t.configs = configs;
    for (unsigned i = 0; i < sizeof configs / sizeof *configs; i++)
        kp_create_topics_request_creatable_topic_config_init(&configs[i]);
    if (op->admin.flushed) {
        configs[t.configs_count].name = slice_str("flush.messages");
        configs[t.configs_count++].value = slice_str("1");
    }
    if (plan_stated_min_isr(plan) > 1) {
        (void)snprintf(min_isr, sizeof min_isr, "%u", plan->min_isr);
        configs[t.configs_count].name = slice_str("min.insync.replicas");
        configs[t.configs_count++].value = slice_str(min_isr);
    }
    if (plan->tiered) {
        configs[t.configs_count].name = slice_str("remote.storage.enable");
        configs[t.configs_count++].value = slice_str("true");
    }
    if (plan->purge_ms && strcmp(op->admin.topic, PLAN_TXN_TOPIC_NAME) == 0) {
        (void)snprintf(purge, sizeof purge, "%u", plan->purge_ms);
        configs[t.configs_count].name = slice_str("delete.retention.ms");
        configs[t.configs_count++].value = slice_str(purge);
        configs[t.configs_count].name = slice_str("cleanup.policy");
        configs[t.configs_count++].value = slice_str("compact");
    }
    if (segment_bytes) {
        configs[t.configs_count].name = slice_str("internal.segment.bytes");
        configs[t.configs_count++].value = slice_str(segment);
    }
    m.topics = &t;
    m.topics_count = 1;
    m.timeout_ms = OPERATION_SERVER_MS;
    ask(op, KP_API_CREATE_TOPICS, 7, &m, on_created);
}

static int deleted(struct operation *op, const void *answer)
{
    const struct kp_delete_topics_response *m = answer;
    return m->responses_count == 1 ? m->responses[0].error_code : KE_UNKNOWN_SERVER_ERROR;
}
static void on_deleted(void *data, enum wire_outcome outcome, const void *answer)
{
    on_answer(data, outcome, answer, deleted);
}

static void send_delete(struct operation *op)
{
    struct kp_delete_topics_request m;
    struct kp_delete_topics_request_delete_topic_state t;
    const struct topics_topic *known = topics_named(&op->client->topics, op->admin.topic);
    kp_delete_topics_request_init(&m);
    kp_delete_topics_request_delete_topic_state_init(&t);
    t.name = slice_str(op->admin.topic);
    if (op->by_id && known) {
        t.name = SLICE_NULL;
        t.topic_id = known->id;
        op->admin.topic_id = known->id;
    }
    m.topics = &t;
    m.topics_count = 1;
    m.timeout_ms = OPERATION_SERVER_MS;
    ask(op, KP_API_DELETE_TOPICS, 6, &m, on_deleted);
}

static int partitions_added(struct operation *op, const void *answer)
{
    const struct kp_create_partitions_response *m = answer;
    return m->results_count == 1 ? m->results[0].error_code : KE_UNKNOWN_SERVER_ERROR;
}
static void on_partitions(void *data, enum wire_outcome outcome, const void *answer)
{
    on_answer(data, outcome, answer, partitions_added);
}

static void send_partitions(struct operation *op)
{
    const struct plan *plan = op->client->load->sim->plan;
    struct kp_create_partitions_request m;
    struct kp_create_partitions_request_create_partitions_topic t;
    kp_create_partitions_request_init(&m);
    kp_create_partitions_request_create_partitions_topic_init(&t);
    t.name = slice_str(op->admin.topic);
    t.count = op->admin.partitions;
    struct kp_create_partitions_request_create_partitions_assignment assignments[TOPICS_PARTITIONS_MAX];
    int32_t brokers[TOPICS_PARTITIONS_MAX][PLAN_NODES_MAX];
    const struct topics_topic *known = topics_named(&op->client->topics, op->admin.topic);
    int32_t from = known ? known->count : INT32_MAX;
    t.assignments = NULL;
    t.assignments_count = -1;
    if (from >= op->admin.partitions) // how many come is not known
        op->admin.placed = 0;
    for (int32_t i = from; op->admin.placed && i < op->admin.partitions; i++) {
        plan_place(plan, op->admin.placed, i, brokers[i], plan->replicas);
        kp_create_partitions_request_create_partitions_assignment_init(&assignments[i]);
        assignments[i].broker_ids = brokers[i];
        assignments[i].broker_ids_count = (int32_t)plan->replicas;
        t.assignments = &assignments[from];
        t.assignments_count = i - from + 1;
    }
    op->admin.placed_from = op->admin.placed ? from : 0;
    m.topics = &t;
    m.topics_count = 1;
    m.timeout_ms = OPERATION_SERVER_MS;
    ask(op, KP_API_CREATE_PARTITIONS, 3, &m, on_partitions);
}

// ---- configs --------------------------------------------------------------------------------------------
static int configured(struct operation *op, const void *answer)
{
    const struct kp_incremental_alter_configs_response *m = answer;
    return m->responses_count == 1 ? m->responses[0].error_code : KE_UNKNOWN_SERVER_ERROR;
}
static void on_configured(void *data, enum wire_outcome outcome, const void *answer)
{
    on_answer(data, outcome, answer, configured);
}

static void send_config(struct operation *op)
{
    struct kp_incremental_alter_configs_request m;
    struct kp_incremental_alter_configs_request_alter_configs_resource r;
    struct kp_incremental_alter_configs_request_alterable_config x;
    char broker[16];
    (void)snprintf(broker, sizeof broker, "%d", op->admin.broker);
    kp_incremental_alter_configs_request_init(&m);
    kp_incremental_alter_configs_request_alter_configs_resource_init(&r);
    kp_incremental_alter_configs_request_alterable_config_init(&x);
    bool of_topic = op->admin.topic[0] != 0;
    r.resource_type = of_topic ? 2 : 4;
    r.resource_name = slice_str(of_topic ? op->admin.topic : op->admin.broker >= 0 ? broker : "");
    x.name = slice_str(op->admin.key);
    x.config_operation = op->admin.remove ? 1 : 0;
    x.value = op->admin.remove ? SLICE_NULL : slice_str(op->admin.value);
    r.configs = &x;
    r.configs_count = 1;
    m.resources = &r;
    m.resources_count = 1;
    struct arena arena;
    arena_init(&arena);
    if (slice_equal_str(x.name, CLEANUP_PAUSED_KEY)) // as `cleanup resume` does
        kp_tag_add_flag(&m.unknown_tags, KP_TAG_CLEANUP_HELD, &arena);
    ask(op, KP_API_INCREMENTAL_ALTER_CONFIGS, 1, &m, on_configured);
    arena_fini(&arena);
}

// ---- records --------------------------------------------------------------------------------------------
// Two steps: where the log ends, then DeleteRecords up to a drawn offset. Both at the partition's leader.
static int records_deleted(struct operation *op, const void *answer)
{
    const struct kp_delete_records_response *m = answer;
    if (m->topics_count != 1 || m->topics[0].partitions_count != 1)
        return KE_UNKNOWN_SERVER_ERROR;
    if (m->topics[0].partitions[0].error_code == KE_NONE)
        op->admin.offset = m->topics[0].partitions[0].low_watermark;
    return m->topics[0].partitions[0].error_code;
}
static void on_records(void *data, enum wire_outcome outcome, const void *answer)
{
    on_answer(data, outcome, answer, records_deleted);
}

static void ask_leader(struct operation *op, unsigned leader, int16_t api, int16_t version, const void *body,
                       void (*done)(void *data, enum wire_outcome outcome, const void *answer))
{
    struct wire_request q = {.node = leader,
                             .api = api,
                             .version = version,
                             .body = body,
                             .timeout_ms = ASK_MS,
                             .done = done,
                             .data = op};
    wire_send(&op->client->wire, &q);
}

static void send_delete_records(struct operation *op, unsigned leader)
{
    struct kp_delete_records_request m;
    struct kp_delete_records_request_delete_records_topic t;
    struct kp_delete_records_request_delete_records_partition p;
    kp_delete_records_request_init(&m);
    kp_delete_records_request_delete_records_topic_init(&t);
    kp_delete_records_request_delete_records_partition_init(&p);
    p.partition_index = op->admin.partition;
    p.offset = op->admin.offset;
    t.name = slice_str(op->admin.topic);
    t.partitions = &p;
    t.partitions_count = 1;
    m.topics = &t;
    m.topics_count = 1;
    m.timeout_ms = OPERATION_SERVER_MS;
    ask_leader(op, leader, KP_API_DELETE_RECORDS, 2, &m, on_records);
}

static void on_end(void *data, enum wire_outcome outcome, const void *answer)
{
    struct operation *op = data;
    const struct kp_list_offsets_response *m = answer;
    op->under_way = false;
    if (outcome == WIRE_ANSWERED && m->topics_count == 1 && m->topics[0].partitions_count == 1 &&
        m->topics[0].partitions[0].error_code == KE_NONE)
        op->admin.offset =
            (log_offset)client_between(op->client, 0, (uint64_t)m->topics[0].partitions[0].offset);
    operation_retry(op);
}

static void ask_end(struct operation *op, unsigned leader)
{
    struct kp_list_offsets_request m;
    struct kp_list_offsets_request_list_offsets_topic t;
    struct kp_list_offsets_request_list_offsets_partition p;
    kp_list_offsets_request_init(&m);
    kp_list_offsets_request_list_offsets_topic_init(&t);
    kp_list_offsets_request_list_offsets_partition_init(&p);
    p.partition_index = op->admin.partition;
    p.timestamp = -1;
    t.name = slice_str(op->admin.topic);
    t.partitions = &p;
    t.partitions_count = 1;
    m.replica_id = -1;
    m.topics = &t;
    m.topics_count = 1;
    ask_leader(op, leader, KP_API_LIST_OFFSETS, 7, &m, on_end);
}

// DeleteRecords names topics, so it is only sent where nobody can mean another topic by the name.
static bool is_newest(const struct operation *op, struct uuid id)
{
    struct sim_node *active = sim_cluster_active(op->client->load->sim->cluster);
    const struct image *img = active ? sim_node_image(active) : NULL;
    const struct image_topic *t = img ? image_topic_named(img, slice_str(op->admin.topic)) : NULL;
    return t && uuid_equal(topic_id(t), id);
}

static void send_records(struct operation *op)
{
    const struct topics_topic *t = topics_named(&op->client->topics, op->admin.topic);
    op->under_way = false;
    if (!t || t->count == 0) {
        operation_outcome(op, KE_UNKNOWN_TOPIC_OR_PARTITION);
        return;
    }
    if (!is_newest(op, t->id)) {
        operation_retry(op);
        return;
    }
    op->admin.partition %= t->count;
    int leader = topics_leader(&op->client->topics, t->id, op->admin.partition, NULL);
    if (leader < 0) {
        operation_retry(op);
        return;
    }
    op->under_way = true;
    // Names, not ids: what the offset was drawn for must still be what is there, or it is drawn anew.
    if (op->admin.offset < 0 || !uuid_equal(op->admin.topic_id, t->id)) {
        op->admin.offset = -1;
        op->admin.topic_id = t->id;
        ask_end(op, (unsigned)leader);
    } else {
        send_delete_records(op, (unsigned)leader);
    }
}

// ---- nodes ----------------------------------------------------------------------------------------------
static int unregistered(struct operation *op, const void *answer)
{
    return ((const struct kp_unregister_broker_response *)answer)->error_code;
}
static void on_unregistered(void *data, enum wire_outcome outcome, const void *answer)
{
    on_answer(data, outcome, answer, unregistered);
}

static void send_unregister(struct operation *op)
{
    struct kp_unregister_broker_request m;
    kp_unregister_broker_request_init(&m);
    m.broker_id = op->admin.broker;
    ask_of_nodes(op, KP_API_UNREGISTER_BROKER, &m, on_unregistered);
}

// The disk that is meant is the one that the node has when the request leaves. Where another disk of it is
// still a member, that one is removed first: the operator reads it in DescribeQuorum.
static void choose_voter_dir(struct operation *op)
{
    struct sim_cluster *cluster = op->client->load->sim->cluster;
    const struct sim_node *n = sim_cluster_node(cluster, (unsigned)(op->admin.broker - 1));
    struct uuid member;
    MUST(n != NULL);
    bool former = sim_cluster_member_dir(cluster, n->id, &member) && !uuid_equal(member, n->dirs[0]);
    op->admin.dir = former && op->admin.kind == ADMIN_VOTER_REMOVE ? member : n->dirs[0];
}

static int voter_added(struct operation *op, const void *answer)
{
    return ((const struct kp_add_raft_voter_response *)answer)->error_code;
}
static void on_voter_added(void *data, enum wire_outcome outcome, const void *answer)
{
    on_answer(data, outcome, answer, voter_added);
}

static void send_add_voter(struct operation *op)
{
    struct kp_add_raft_voter_request m;
    struct kp_add_raft_voter_request_listener l;
    char host[16];
    (void)snprintf(host, sizeof host, "%c%d", sim_host_letter(op->client->load->sim), op->admin.broker - 1);
    kp_add_raft_voter_request_init(&m);
    kp_add_raft_voter_request_listener_init(&l);
    l.name = slice_str("CONTROLLER");
    l.host = slice_str(host);
    l.port = SIM_CONTROLLER_PORT;
    m.cluster_id = slice_str(sim_cluster_id(op->client->load->sim));
    m.timeout_ms = OPERATION_SERVER_MS;
    choose_voter_dir(op);
    m.voter_id = op->admin.broker;
    m.voter_directory_id = op->admin.dir;
    m.listeners = &l;
    m.listeners_count = 1;
    ask_of_nodes(op, KP_API_ADD_RAFT_VOTER, &m, on_voter_added);
}

static int voter_removed(struct operation *op, const void *answer)
{
    return ((const struct kp_remove_raft_voter_response *)answer)->error_code;
}
static void on_voter_removed(void *data, enum wire_outcome outcome, const void *answer)
{
    on_answer(data, outcome, answer, voter_removed);
}

static void send_remove_voter(struct operation *op)
{
    struct kp_remove_raft_voter_request m;
    kp_remove_raft_voter_request_init(&m);
    choose_voter_dir(op);
    m.cluster_id = slice_str(sim_cluster_id(op->client->load->sim));
    m.voter_id = op->admin.broker;
    m.voter_directory_id = op->admin.dir;
    ask_of_nodes(op, KP_API_REMOVE_RAFT_VOTER, &m, on_voter_removed);
}

static void on_asked(void *data, enum wire_outcome outcome, const void *answer)
{
    struct operation *op = data;
    on_answer(op, outcome, answer, op->read);
}

void operation_ask(struct operation *op, unsigned node, int16_t api, int16_t version, const void *body,
                   error_of read)
{
    op->read = read;
    ask_leader(op, node, api, version, body, on_asked);
}

void operation_send(struct operation *op)
{
    static void (*const senders[])(struct operation *) = {
        [ADMIN_CREATE] = send_create,
        [ADMIN_DELETE] = send_delete,
        [ADMIN_PARTITIONS] = send_partitions,
        [ADMIN_CONFIG] = send_config,
        [ADMIN_RECORDS] = send_records,
        [ADMIN_UNREGISTER] = send_unregister,
        [ADMIN_VOTER_ADD] = send_add_voter,
        [ADMIN_VOTER_REMOVE] = send_remove_voter,
        [ADMIN_ELECT_PREFERRED] = operation_send_elect,
        [ADMIN_ELECT_UNCLEAN] = operation_send_elect,
        [ADMIN_REASSIGN] = operation_send_reassign,
        [ADMIN_DRAIN] = operation_send_plan_start,
        [ADMIN_UNDRAIN] = operation_send_plan_end,
        [ADMIN_REBALANCE] = operation_send_plan_start,
        [ADMIN_PLAN_CANCEL] = operation_send_plan_end,
        [ADMIN_LOG_DIR] = operation_send_log_dir,
        [ADMIN_MIRROR] = operation_send_mirror,
        [ADMIN_AUTOPILOT] = operation_send_autopilot,
        [ADMIN_CONFIRM_LOSSES] = operation_send_confirm_losses,
        [ADMIN_CONFIRM_RESTORES] = operation_send_confirm_restores,
        [ADMIN_DEMOTE] = operation_send_demotion,
        [ADMIN_RETRY_LOG_DIRS] = operation_send_retry_log_dirs,
    };
    senders[op->admin.kind](op);
}
