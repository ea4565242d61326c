// SPDX-License-Identifier: Apache-2.0
// Asks an Apache Kafka cluster about its nodes, quorum, topics and groups, and judges the answers.
#include <stdlib.h>

#include "core/base/version.h"
#include "core/config/check.h"
#include "core/config/resolve.h"
#include "core/metadata/metadata_version.h"
#include "core/protocol/gen/api_versions_request.h"
#include "core/protocol/gen/api_versions_response.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/describe_configs_request.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "core/protocol/gen/list_groups_request.h"
#include "core/protocol/gen/list_groups_response.h"
#include "core/protocol/gen/list_partition_reassignments_request.h"
#include "core/protocol/gen/list_partition_reassignments_response.h"
#include "tools/kraft-admin/controllers/migrate.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/migration/config_review.h"
#include "core/protocol/repeats.h"

#define LEVEL_OF_KAFKA_3_7 19 // the highest metadata.version that a release supports names it
#define LEVEL_OF_KAFKA_4_0 25
#define TOPICS_PER_REQUEST 200
#define BROKERS_AT_ONCE 64     // whose responses are in memory together
#define API_VERSIONS_VERSION 4 // at most
#define ENDPOINT_TYPE_CONTROLLERS 2

static const struct finding_kind incomplete = {
    FINDING_BLOCKER, "incomplete",
    "The check needs every node up, and Describe and DescribeConfigs on the cluster and on all topics."};
static const struct finding_kind release = {FINDING_BLOCKER, "kafka-release",
                                            "Upgrade to Kafka 3.7 or later first."};
static const struct finding_kind feature = {
    FINDING_BLOCKER, "feature-level", "Change it with kafka-features first, or use a newer Kraft release."};
static const struct finding_kind old_clients = {
    FINDING_WARNING, "old-clients",
    "Kafka 3.7 and later count their requests in the metric DeprecatedRequestsPerSec; it should be 0."};
static const struct finding_kind voter_behind = {
    FINDING_BLOCKER, "voter-behind",
    "The move needs every voter. Start it or let it catch up. If separate controllers are being moved, name "
    "them all with --controller."};
static const struct finding_kind mixed_quorum = {
    FINDING_WARNING, "mixed-quorum",
    "Finish the move: until then the quorum tolerates fewer failures, or none."};
static const struct finding_kind even_voters = {
    FINDING_WARNING, "even-voters",
    "Halfway through, neither kind of controller has a majority. Leaders and ISRs cannot change until you "
    "have moved the next voter."};
static const struct finding_kind unread_controller = {
    FINDING_NOTE, "controller-config",
    "Name them with --controller, or run kraft-format adopt --dry-run on them."};
static const struct finding_kind offline = {FINDING_BLOCKER, "offline-partition",
                                            "Bring their replicas back first."};
static const struct finding_kind short_isr = {FINDING_BLOCKER, "short-isr",
                                              "Wait until all replicas are in sync."};
static const struct finding_kind one_replica = {FINDING_WARNING, "one-replica",
                                                "They are offline while their broker is being moved."};
static const struct finding_kind no_spare = {
    FINDING_WARNING, "no-spare-replica", "Producers with acks=all wait while one of their brokers is moved."};
static const struct finding_kind reassigning = {FINDING_BLOCKER, "reassignment",
                                                "Let them finish, or cancel them."};
static const struct finding_kind future = {FINDING_BLOCKER, "future-replica", "Let the moves finish."};
static const struct finding_kind failed_dir = {FINDING_BLOCKER, "offline-log-dir",
                                               "Repair the disk, or take it out of log.dirs and keep it."};
static const struct finding_kind share_group = {FINDING_BLOCKER, "share-group",
                                                "On Kafka 4.1 or later, raise share.version to 1. On 4.0, "
                                                "whose share state no later release can read, delete "
                                                "the groups and the topic __share_group_state."};

struct survey {
    struct admin *a;
    struct migrate_cluster *c;
    struct findings *f;
    struct arena scratch; // for responses that are judged at once
};

static const char *text_of(struct survey *s, struct slice text)
{
    return arena_printf(&s->scratch, SLICE_FMT, SLICE_ARG(text));
}

static const char *partition_name(struct survey *s, struct slice topic, int32_t partition)
{
    return arena_printf(&s->scratch, SLICE_FMT "-%d", SLICE_ARG(topic), partition);
}

static const char *node_name(struct survey *s, node_id id)
{
    return arena_printf(&s->scratch, "node %d", id);
}

static void forget_responses(struct survey *s)
{
    arena_fini(&s->scratch);
    arena_init(&s->scratch);
}

// NULL if there are too many.
static struct migrate_node *obtain_node(struct survey *s, node_id id)
{
    struct migrate_cluster *c = s->c;
    for (unsigned i = 0; i < c->count; i++)
        if (c->nodes[i].id == id)
            return &c->nodes[i];
    if (c->count == MIGRATE_NODES_MAX) {
        findings_add(s->f, &incomplete, NULL, "The cluster has more than %d nodes", MIGRATE_NODES_MAX);
        return NULL;
    }
    c->nodes[c->count] = (struct migrate_node){.id = id};
    return &c->nodes[c->count++];
}

// These three return whether there is an answer to judge.
static bool call(struct survey *s, struct kclient_conn *conn, const char *subject, int api_key, int limit,
                 const void *request, void *response)
{
    int rc = kclient_call(conn, api_key, kclient_version(conn, api_key, limit), request, response,
                          &s->scratch, &s->a->err);
    if (rc)
        findings_add(s->f, &incomplete, subject, "%s failed: %s", kp_api_find(api_key)->name, s->a->err.text);
    return rc == 0;
}

static bool answered(struct survey *s, const struct kclient_node_call *call, const char *subject,
                     void *response)
{
    if (admin_answer(s->a, call, response) == 0)
        return true;
    findings_add(s->f, &incomplete, subject, "%s failed: %s", kp_api_find(call->api_key)->name,
                 call->failure);
    return false;
}

static bool succeeded(struct survey *s, const char *subject, int api_key, int error_code)
{
    if (error_code)
        findings_add(s->f, &incomplete, subject, "%s was refused with %s", kp_api_find(api_key)->name,
                     kafka_error_name(error_code));
    return error_code == 0;
}

static struct kclient_conn *any_broker(struct survey *s)
{
    struct kclient_conn *conn;
    if (kclient_any(s->a->client, &conn, &s->a->err) == 0)
        return conn;
    findings_add(s->f, &incomplete, NULL, "No broker answers: %s", s->a->err.text);
    return NULL;
}

// ---- one node
static void check_feature(struct survey *s, struct slice name, int16_t level)
{
    const struct feature_range *range = feature_range_of(name);
    if (slice_equal_str(name, "metadata.version"))
        s->c->metadata_version = level;
    if (slice_equal_str(name, "share.version"))
        s->c->share_version = level;
    if (slice_equal_str(name, "kraft.version") && level > 0)
        s->c->dynamic = true;
    if (level > 0 && (!range || level < range->min || level > range->max))
        findings_add(s->f, &feature, NULL, "Kraft does not support " SLICE_FMT "=%d", SLICE_ARG(name), level);
}

static void check_release(struct survey *s, struct migrate_node *n, int16_t level, const char *subject)
{
    const struct metadata_version *newest = metadata_version_of(level);
    if (newest)
        n->release = arena_printf(&s->a->arena, "%.*s", (int)strcspn(newest->name, "-"), newest->name);
    if (level < LEVEL_OF_KAFKA_3_7)
        findings_add(s->f, &release, subject, "Nodes run a release before Kafka 3.7");
    if (level < LEVEL_OF_KAFKA_4_0 && n->broker)
        findings_add(s->f, &old_clients, NULL,
                     "Like Kafka 4.0, Kraft does not serve the protocol versions of clients before 2.1");
}

static void check_versions(struct survey *s, const struct kclient_node_call *call, struct migrate_node *n,
                           const char *subject)
{
    struct kp_api_versions_response r;
    if (!answered(s, call, subject, &r) || !succeeded(s, subject, KP_API_API_VERSIONS, r.error_code))
        return;
    int16_t level = 0;
    for (int32_t i = 0; i < r.supported_features_count; i++)
        if (slice_equal_str(r.supported_features[i].name, "metadata.version"))
            level = r.supported_features[i].max_version;
    if (!n->kraft && !s->c->zookeeper) // where the level is inter.broker.protocol.version
        check_release(s, n, level, subject);
    for (int32_t i = 0; i < r.finalized_features_count; i++)
        check_feature(s, r.finalized_features[i].name, r.finalized_features[i].max_version_level);
}

// Kafka hides the values of passwords, and of keys that it does not know.
static void review_node_config(struct survey *s, struct migrate_node *n, const char *subject,
                               const struct kp_describe_configs_response_describe_configs_result *result)
{
    struct config_values values;
    config_values_init(&values);
    for (int32_t i = 0; i < result->configs_count; i++) {
        const struct kp_describe_configs_response_describe_configs_resource_result *e = &result->configs[i];
        const struct config_key *key = config_find(CONFIG_KIND_BROKER, e->name);
        bool is_set =
            e->config_source >= CONFIG_SOURCE_DYNAMIC_BROKER && e->config_source <= CONFIG_SOURCE_FILE;
        if (e->config_source == CONFIG_SOURCE_DEFAULT && n->broker)
            config_review_default(e->name, e->value, subject, s->f);
        else if (is_set && !slice_is_null(e->value))
            config_values_set(&values, e->name, e->value, CONFIG_FROM_FILE, 0);
        else if (is_set && e->is_sensitive && (!key || config_is_sensitive(key)))
            config_values_set(&values, e->name, SLICE_LIT("hidden"), CONFIG_FROM_FILE, 0);
    }
    if (n->broker && !n->kraft)
        config_review_safer_defaults(&values, subject, s->f);
    s->c->zookeeper |= config_review_uses_zookeeper(&values);
    server_config_free(config_review_node(&values, subject, s->f));
    config_values_fini(&values);
    n->config_read = true;
}

static void check_node_config(struct survey *s, const struct kclient_node_call *call, struct migrate_node *n,
                              const char *subject)
{
    struct kp_describe_configs_response r;
    if (answered(s, call, subject, &r) &&
        succeeded(s, subject, KP_API_DESCRIBE_CONFIGS,
                  r.results_count == 1 ? r.results[0].error_code : KE_UNKNOWN_SERVER_ERROR))
        review_node_config(s, n, subject, &r.results[0]);
}

static void check_groups(struct survey *s, const struct kclient_node_call *call, const char *subject)
{
    struct kp_list_groups_response r;
    if (!answered(s, call, subject, &r) || !succeeded(s, subject, KP_API_LIST_GROUPS, r.error_code))
        return;
    for (int32_t i = 0; i < r.groups_count; i++) {
        const char *name = text_of(s, r.groups[i].group_id);
        if (text_equal_fold(r.groups[i].group_type, "share") && s->c->share_version < 1)
            findings_add(s->f, &share_group, name, "There are share groups, but share.version is 0");
    }
}

static void check_log_dirs(struct survey *s, const struct kclient_node_call *call, const char *subject)
{
    struct kp_describe_log_dirs_response r;
    if (!answered(s, call, subject, &r) || !succeeded(s, subject, KP_API_DESCRIBE_LOG_DIRS, r.error_code))
        return;
    for (int32_t i = 0; i < r.results_count; i++) {
        const struct kp_describe_log_dirs_response_describe_log_dirs_result *dir = &r.results[i];
        if (dir->error_code)
            findings_add(s->f, &failed_dir, subject, "The log directory " SLICE_FMT " is offline",
                         SLICE_ARG(dir->log_dir));
        for (int32_t t = 0; t < dir->topics_count; t++)
            for (int32_t p = 0; p < dir->topics[t].partitions_count; p++)
                if (dir->topics[t].partitions[p].is_future_key)
                    findings_add(
                        s->f, &future,
                        partition_name(s, dir->topics[t].name, dir->topics[t].partitions[p].partition_index),
                        "Replicas are being moved between log directories");
    }
}

// In the order in which their answers must be judged.
static void add_questions(struct survey *s, struct kclient_calls *calls, const struct kclient_conn *conn,
                          struct migrate_node *n)
{
    static const struct kp_list_groups_request groups = {0};
    static const struct kp_describe_log_dirs_request dirs = {.topics_count = -1};
    const struct kp_describe_configs_request_describe_configs_resource resource = {
        .resource_type = CONFIG_KIND_BROKER,
        .resource_name = slice_str(arena_printf(&s->scratch, "%d", n->id)),
        .configuration_keys_count = -1};
    const struct kp_describe_configs_request configs = {
        .resources = arena_dup(&s->scratch, &resource, sizeof resource), .resources_count = 1};
    struct kp_api_versions_request *versions = arena_alloc(&s->scratch, sizeof *versions);
    kp_api_versions_request_init(versions);
    versions->client_software_name = SLICE_LIT(KP_TOOLS_SOFTWARE);
    versions->client_software_version = SLICE_LIT(KRAFT_VERSION);
    n->kraft = kclient_version(conn, KP_API_DESCRIBE_REPLICAS, -1) >= 0 ||
               kclient_version(conn, KP_API_ROLL_CALL, -1) >= 0;
    if (!n->kraft)
        (void)kclient_calls_add(calls, n->id, KP_API_DESCRIBE_CONFIGS,
                                arena_dup(&s->scratch, &configs, sizeof configs));
    kclient_calls_add(calls, n->id, KP_API_API_VERSIONS, versions)->version =
        kclient_version(conn, KP_API_API_VERSIONS, API_VERSIONS_VERSION);
    if (!n->broker)
        return;
    (void)kclient_calls_add(calls, n->id, KP_API_LIST_GROUPS, &groups);
    (void)kclient_calls_add(calls, n->id, KP_API_DESCRIBE_LOG_DIRS, &dirs);
}

static void check_answer(struct survey *s, const struct kclient_node_call *call, struct migrate_node *n)
{
    const char *subject = node_name(s, n->id);
    if (call->api_key == KP_API_DESCRIBE_CONFIGS)
        check_node_config(s, call, n, subject);
    else if (call->api_key == KP_API_API_VERSIONS)
        check_versions(s, call, n, subject);
    else if (call->api_key == KP_API_LIST_GROUPS)
        check_groups(s, call, subject);
    else
        check_log_dirs(s, call, subject);
}

static void check_brokers(struct survey *s, struct kclient_limits limits, unsigned first)
{
    struct kclient_calls calls = {.arena = &s->scratch, .limits = limits};
    for (unsigned i = first; i < s->c->count && i < first + BROKERS_AT_ONCE; i++) {
        struct migrate_node *n = &s->c->nodes[i];
        struct kclient_conn *conn;
        if (kclient_node_within(s->a->client, limits, n->id, &conn, &s->a->err) == 0)
            add_questions(s, &calls, conn, n);
        else
            findings_add(s->f, &incomplete, node_name(s, n->id), "A broker cannot be reached: %s",
                         s->a->err.text);
    }
    struct migrate_node *n = &s->c->nodes[first];
    for (const struct kclient_node_call *call = kclient_calls_run(s->a->client, &calls); call;
         call = call->next) {
        while (n->id != call->node)
            n++;
        check_answer(s, call, n);
    }
}

// A controller lists all controllers. It is the one whose port was dialed, if the hosts do not tell.
static struct migrate_node *identify_controller(struct survey *s, struct kclient_conn *conn,
                                                const char *address)
{
    struct kp_describe_cluster_request q;
    struct kp_describe_cluster_response r;
    kp_describe_cluster_request_init(&q);
    q.endpoint_type = ENDPOINT_TYPE_CONTROLLERS;
    if (!call(s, conn, address, KP_API_DESCRIBE_CLUSTER, -1, &q, &r) ||
        !succeeded(s, address, KP_API_DESCRIBE_CLUSTER, r.error_code))
        return NULL;
    node_id id = -1;
    int32_t same_port = 0;
    for (int32_t i = 0; slice_equal(r.cluster_id, s->c->id) && i < r.brokers_count; i++) {
        if (r.brokers[i].port != conn->port)
            continue;
        if (slice_equal_str(r.brokers[i].host, conn->host))
            return obtain_node(s, r.brokers[i].broker_id);
        id = r.brokers[i].broker_id;
        same_port++;
    }
    if (same_port == 1)
        return obtain_node(s, id);
    findings_add(s->f, &incomplete, address, "No controller of this cluster has registered that address");
    return NULL;
}

static void check_controller(struct survey *s, const char *address)
{
    char host[KCLIENT_HOST_BYTES];
    uint16_t port;
    struct kclient_conn *conn;
    if (!kclient_parse_address(address, strlen(address), host, &port) ||
        kclient_dial(&conn, host, port, &s->a->client->opts, &s->a->err) != 0) {
        findings_add(s->f, &incomplete, address, "A controller cannot be reached: %s", s->a->err.text);
        return;
    }
    struct migrate_node *n = identify_controller(s, conn, address);
    struct kclient_calls calls = {.arena = &s->scratch};
    if (n && !n->broker)
        add_questions(s, &calls, conn, n);
    for (struct kclient_node_call *ask = calls.first; n && ask;
         ask = ask->next) { // the client knows only brokers
        ask->response = arena_zalloc(&s->scratch, kp_message_of_api(ask->api_key, KP_RESPONSE)->size);
        if (call(s, conn, node_name(s, n->id), ask->api_key, ask->version, ask->request, ask->response))
            check_answer(s, ask, n);
    }
    kclient_hangup(conn);
}

// ---- the cluster
// Kafka's and Kraft's voters do not count each other, so a running one of the other kind seems to lag.
static bool is_of_other_kind(const struct migrate_node *voter, const struct migrate_node *leader)
{
    return leader && (voter->kraft ? leader->config_read : voter->config_read && leader->kraft);
}

static void check_quorum(struct survey *s)
{
    struct quorum_health health;
    struct admin_result result = quorum_check_health(s->a, -1, &health);
    if (result.failed) {
        findings_add(s->f, &incomplete, NULL, "The quorum cannot be described: %s",
                     admin_reason(s->a, result));
        return;
    }
    s->c->leader = health.leader;
    const struct migrate_node *leader = health.leader >= 0 ? obtain_node(s, health.leader) : NULL;
    for (int32_t i = 0; i < health.voters.count; i++) {
        struct migrate_node *n = obtain_node(s, health.voters.ids[i]);
        if (!n)
            return;
        n->voter = true;
        if (is_of_other_kind(n, leader))
            findings_add(s->f, &mixed_quorum, node_name(s, n->id),
                         "Voters that run %s are not counted while %s leads the quorum",
                         n->kraft ? "Kraft" : "Kafka", n->kraft ? "Kafka" : "Kraft");
        else if (!broker_list_has(health.caught_up, n->id))
            findings_add(s->f, &voter_behind, node_name(s, n->id), "Voters are down or lag behind");
        if (!n->broker && !n->config_read && !n->kraft)
            findings_add(s->f, &unread_controller, node_name(s, n->id),
                         "The settings of separate controllers were not read");
    }
    if (health.voters.count % 2 == 0)
        findings_add(s->f, &even_voters, NULL, "The quorum has an even number of voters");
}

static void check_partitions(struct survey *s, const struct kp_metadata_response_metadata_response_topic *t,
                             int64_t min_isr, bool several_brokers)
{
    const char *topic = text_of(s, t->name);
    bool single = false, tight = false;
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kp_metadata_response_metadata_response_partition *p = &t->partitions[i];
        if (p->leader_id < 0)
            findings_add(s->f, &offline, partition_name(s, t->name, p->partition_index),
                         "Partitions have no leader");
        else if (p->isr_nodes_count < p->replica_nodes_count)
            findings_add(s->f, &short_isr, partition_name(s, t->name, p->partition_index),
                         "Partitions have replicas that are not in sync");
        single |= p->replica_nodes_count == 1;
        tight |= p->replica_nodes_count > 1 && p->replica_nodes_count <= min_isr;
    }
    if (single && several_brokers)
        findings_add(s->f, &one_replica, topic, "Topics have partitions with one replica");
    if (tight)
        findings_add(s->f, &no_spare, topic, "Topics have no more replicas than min.insync.replicas");
}

// Returns the topic's min.insync.replicas.
static int64_t review_topic_config(struct survey *s, struct slice name,
                                   const struct kp_describe_configs_response *r)
{
    const char *topic = text_of(s, name);
    int64_t min_isr = 1;
    int32_t at = 0;
    while (at < r->results_count && !slice_equal(r->results[at].resource_name, name))
        at++;
    if (at == r->results_count || r->results[at].error_code == KE_UNKNOWN_TOPIC_OR_PARTITION ||
        !succeeded(s, topic, KP_API_DESCRIBE_CONFIGS, r->results[at].error_code))
        return min_isr;
    for (int32_t i = 0; i < r->results[at].configs_count; i++) {
        const struct kp_describe_configs_response_describe_configs_resource_result *e =
            &r->results[at].configs[i];
        if (slice_equal_str(e->name, "min.insync.replicas"))
            (void)config_read_long(e->value, &min_isr);
        if (e->config_source == CONFIG_SOURCE_TOPIC)
            config_review_topic(e->name, e->value, topic, s->f);
    }
    return min_isr;
}

static void check_topics(struct survey *s, const struct kp_metadata_response *m)
{
    for (int32_t from = 0; from < m->topics_count; from += TOPICS_PER_REQUEST) {
        struct kp_describe_configs_request_describe_configs_resource resources[TOPICS_PER_REQUEST];
        struct kp_describe_configs_request q;
        struct kp_describe_configs_response r;
        kp_describe_configs_request_init(&q);
        q.resources = resources;
        for (int32_t i = from; i < m->topics_count && q.resources_count < TOPICS_PER_REQUEST; i++)
            resources[q.resources_count++] = (struct kp_describe_configs_request_describe_configs_resource){
                .resource_type = CONFIG_KIND_TOPIC,
                .resource_name = m->topics[i].name,
                .configuration_keys_count = -1};
        struct kclient_conn *conn = any_broker(s);
        if (!conn || !call(s, conn, NULL, KP_API_DESCRIBE_CONFIGS, -1, &q, &r))
            return;
        for (int32_t i = from; i < from + q.resources_count; i++)
            check_partitions(s, &m->topics[i], review_topic_config(s, m->topics[i].name, &r),
                             m->brokers_count > 1);
        forget_responses(s);
    }
}

static void check_reassignments(struct survey *s)
{
    struct kp_list_partition_reassignments_request q;
    struct kp_list_partition_reassignments_response r;
    kp_list_partition_reassignments_request_init(&q);
    struct kclient_conn *conn = any_broker(s);
    if (!conn || !call(s, conn, NULL, KP_API_LIST_PARTITION_REASSIGNMENTS, -1, &q, &r) ||
        !succeeded(s, NULL, KP_API_LIST_PARTITION_REASSIGNMENTS, r.error_code))
        return;
    for (int32_t t = 0; t < r.topics_count; t++)
        for (int32_t p = 0; p < r.topics[t].partitions_count; p++)
            findings_add(s->f, &reassigning,
                         partition_name(s, r.topics[t].name, r.topics[t].partitions[p].partition_index),
                         "Partitions are being reassigned");
}

static int compare_nodes(const void *a, const void *b)
{
    node_id x = ((const struct migrate_node *)a)->id, y = ((const struct migrate_node *)b)->id;
    return (x > y) - (x < y);
}

static void check_all(struct survey *s, const struct kp_metadata_response *m)
{
    for (int32_t i = 0; i < m->brokers_count; i++) {
        struct migrate_node *n = obtain_node(s, m->brokers[i].node_id);
        if (n)
            n->broker = true;
    }
    qsort(s->c->nodes, s->c->count, sizeof *s->c->nodes, compare_nodes);
    // Silent brokers are waited for once, and together.
    const struct admin_patience once = {.limits.dial_ms = s->a->timeout_ms};
    (void)admin_ask_listed(s->a, once, m, KP_API_API_VERSIONS, NULL);
    for (unsigned i = 0; i < s->c->count; i += BROKERS_AT_ONCE) {
        check_brokers(s, once.limits, i);
        forget_responses(s);
    }
    int next = 0;
    for (const char *address; (address = args_each(&s->a->args, "controller", &next));)
        check_controller(s, address);
    if (!s->c->zookeeper) { // where only the controller would list reassignments
        check_quorum(s);
        check_reassignments(s);
    }
    check_topics(s, m);
    qsort(s->c->nodes, s->c->count, sizeof *s->c->nodes, compare_nodes);
}

int migrate_survey(struct admin *a, struct migrate_cluster *c)
{
    struct kp_metadata_response m;
    int status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, NULL, &m));
    if (status != ADMIN_OK)
        return status;
    int rc = kclient_refresh(a->client, &a->err);
    if (rc)
        return admin_failed(a, rc);
    c->id = m.cluster_id;
    c->leader = -1;
    struct survey s = {.a = a, .c = c, .f = &c->findings};
    arena_init(&s.scratch);
    check_all(&s, &m);
    arena_fini(&s.scratch);
    return ADMIN_OK;
}
