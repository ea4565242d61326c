// SPDX-License-Identifier: Apache-2.0
// kraft-admin health: one verdict on the controllers, brokers, disks and partitions.
//
// It lists the problems that the nodes report, and those that a client can see by itself. The latter are all
// that there is for Apache Kafka. What it cannot look at, for want of a right or because a node runs Kafka, a
// proxy hides Kraft's own requests or another site is silent, it lists as not checked. That does not change
// the exit status.
#include "core/health/down_nodes.h"
#include "core/health/lost_racks.h"
#include "core/health/problems_wire.h"
#include "core/health/report_problems.h"
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "core/protocol/gen/describe_problems_request.h"
#include "core/protocol/gen/list_partition_reassignments_request.h"
#include "core/protocol/gen/list_partition_reassignments_response.h"
#include "core/protocol/gen/reach_report.h"
#include "core/protocol/kraft_tags.h"
#include "core/recovery/founding.h"
#include "tools/client/rejection.h"
#include "tools/kraft-admin/cluster/health_print.h"
#include "tools/kraft-admin/groups/groups_health.h"
#include "tools/kraft-admin/session/no_quorum.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/mirror/mirror.h"
#include "tools/kraft-admin/controllers/quorum.h"
#include "tools/kraft-admin/session/proxy.h"
#include "tools/kraft-admin/session/waiting.h"
#include "tools/kraft-admin/text/units.h"

#define ANSWER_MS 5000 // a node that takes longer is unhealthy, unless --timeout is given
#define REPEATS_MAX 10 // of a check that is in doubt
#define REPEAT_PAUSE_MS 100
#define WAIT_SECONDS_MAX (7 * 86400)

struct health {
    struct admin *a;       // the command
    int64_t expected;      // --brokers
    json_t *report;        // of the last check; NULL if no server answered
    bool may_describe;     // the user may describe the cluster
    broker_id relay;       // has answered DescribeProblems in this check; -1: none has
    bool has_kraft;        // a broker of Kraft has answered in this check
    bool has_missed;       // a broker could not be asked in this check
    json_t *moving;        // table of the partitions that are being moved, with their "adding" replicas
    struct problems found; // by the last check
    struct missing_replicas missing; // of the under-replicated partitions in the broker's metadata
    int64_t asked_ms;                // when the active controller was last asked
    bool is_in_doubt;                // the last check did not reach it or a coordinator, but another one may
};

static void set_number(struct health *h, const char *key, int64_t value)
{
    json_object_set_new(h->report, key, json_integer(value));
}

static const char *topic_text(struct health *h, struct slice name)
{
    return arena_printf(&h->a->arena, SLICE_FMT, SLICE_ARG(name));
}

// `node`: -1 none.
static void leave_unchecked(struct health *h, const char *check, node_id node, const char *message)
{
    json_t *row = json_pack("{s:s, s:s}", "check", check, "message", message);
    if (node >= 0)
        json_object_set_new(row, "node", json_integer(node));
    json_array_append_new(json_object_get(h->report, "not_checked"), row);
}

// Brokers wait for a controller, so a quick failure more likely means that the broker is stopping.
static void miss_controller(struct health *h, const char *reason)
{
    problems_add(&h->found, PROBLEM_NO_CONTROLLER, OF_CLUSTER, "%s", reason);
    h->is_in_doubt = kclient_now_ms() - h->asked_ms < h->a->timeout_ms && !no_quorum_is_lost(h->a);
}

// Only the active controller answers this request, so it also shows that there is one.
static bool read_moves(struct health *h, bool *is_full)
{
    const struct kp_list_partition_reassignments_request q = {.timeout_ms = h->a->timeout_ms,
                                                              .topics_count = -1};
    struct kp_list_partition_reassignments_response r = {0};
    int rc = admin_call_within(h->a, ADMIN_OPTIONAL, KP_API_LIST_PARTITION_REASSIGNMENTS, &q, &r);
    h->may_describe = rc != 0 || r.error_code != KE_CLUSTER_AUTHORIZATION_FAILED;
    if (rc == ERR_UNSUPPORTED || !h->may_describe)
        return h->may_describe;
    *is_full = rc == 0 && r.error_code == KE_KAFKA_STORAGE_ERROR;
    if (rc != 0 || (r.error_code && !*is_full)) {
        miss_controller(h, rc ? h->a->err.text : kafka_error_name(r.error_code));
        return false;
    }
    for (int32_t i = 0; i < r.topics_count; i++) {
        for (int32_t k = 0; k < r.topics[i].partitions_count; k++) {
            const struct kp_list_partition_reassignments_response_ongoing_partition_reassignment *p =
                &r.topics[i].partitions[k];
            json_object_set_new(group_row(h->moving, topic_text(h, r.topics[i].name), p->partition_index),
                                "adding", admin_numbers_json(p->adding_replicas, p->adding_replicas_count));
        }
    }
    return true;
}

// Returns whether an active controller answers.
static bool check_quorum(struct health *h)
{
    struct quorum_health quorum;
    bool is_full = false;
    h->asked_ms = kclient_now_ms();
    if (!read_moves(h, &is_full))
        return false;
    struct admin_result result = quorum_check_health(h->a, -1, &quorum);
    if (result.failed) {
        miss_controller(h, admin_reason(h->a, result));
        return false;
    }
    set_number(h, "controller", quorum.leader);
    if (is_full)
        problems_add(&h->found, PROBLEM_METADATA_DISK_FULL, OF_NODE(quorum.leader), NULL);
    for (int32_t i = 0; i < quorum.voters.count; i++)
        if (!broker_list_has(quorum.caught_up, quorum.voters.ids[i]) &&
            !broker_list_has(quorum.lagging, quorum.voters.ids[i]))
            problems_add(&h->found, PROBLEM_VOTER_BEHIND, OF_NODE(quorum.voters.ids[i]), NULL);
    // After a recovery this is an unfinished step. Otherwise it may be meant.
    bool recovered = quorum.epoch >= FOUNDING_TERM_JUMP;
    if (quorum.voters.count < VOTERS_FOR_A_FAILURE && quorum.idle_controller >= 0)
        problems_add(&h->found, recovered ? PROBLEM_TOO_FEW_VOTERS : PROBLEM_CONTROLLER_WITHOUT_VOTE,
                     OF_NODE(quorum.idle_controller), NULL);
    return true;
}

static void report_survival(struct health *h, const struct kp_describe_problems_response *r)
{
    if (r->survival_sentence.len == 0)
        return;
    json_t *survival = json_pack("{s:o}", "message", admin_text(r->survival_sentence));
    for (int32_t i = 0; i < r->survival_count; i++)
        json_object_set_new(survival,
                            arena_printf(&h->a->arena, SLICE_FMT, SLICE_ARG(r->survival[i].failure)),
                            admin_text(r->survival[i].state));
    json_object_set_new(h->report, "survival", survival);
}

static void report_backup(struct health *h, const struct kp_describe_problems_response *r)
{
    if (r->backup_location.len == 0)
        return;
    const char *sentence = arena_printf(&h->a->arena, "the last whole backup is %s old, in " SLICE_FMT,
                                        units_period(r->backup_age_ms).text, SLICE_ARG(r->backup_location));
    json_object_set_new(h->report, "backup",
                        json_pack("{s:o, s:o, s:I, s:I}", "message", admin_text(slice_str(sentence)),
                                  "location", admin_text(r->backup_location), "time_ms",
                                  (json_int_t)r->backup_time_ms, "age_ms", (json_int_t)r->backup_age_ms));
}

// Returns whether it has told its problems.
static bool ask_controller(struct health *h)
{
    const struct kp_describe_problems_request q = {.cluster = true};
    struct kp_describe_problems_response r = {0};
    h->asked_ms = kclient_now_ms();
    int rc = admin_call_within(h->a, ADMIN_OPTIONAL, KP_API_DESCRIBE_PROBLEMS, &q, &r);
    if (rc == ERR_UNSUPPORTED && h->relay >= 0) // Kafka's broker cannot forward it
        rc = admin_call_node(h->a, h->relay, KP_API_DESCRIBE_PROBLEMS, -1, &q, &r);
    if (rc == ERR_UNSUPPORTED || (rc == 0 && r.error_code == KE_UNSUPPORTED_VERSION)) {
        if (h->has_kraft) // a cluster of Apache Kafka has no more to tell
            leave_unchecked(
                h, "controller_problems", -1,
                "lost records and what else the controllers know, because the active one does not tell");
        return false;
    }
    if (rc == ERR_RESET && proxy_has_closed(h->a->client->first)) {
        leave_unchecked(
            h, "controller_problems", -1,
            "lost records and what else the controllers know, because the bootstrap server " PROXY_SYMPTOM);
        return false;
    }
    if (rc != 0 || (r.error_code && r.error_code != KE_CLUSTER_AUTHORIZATION_FAILED))
        miss_controller(h, rc ? h->a->err.text : kafka_error_name(r.error_code));
    problems_take_response(&h->found, &r);
    report_survival(h, &r);
    report_backup(h, &r);
    return rc == 0 && r.error_code == KE_NONE;
}

static int ask_for_log_dirs(struct health *h, broker_id id)
{
    const struct kp_describe_log_dirs_request no_topics = {0};
    struct kp_describe_log_dirs_response r = {0};
    int rc = admin_call_node(h->a, id, KP_API_DESCRIBE_LOG_DIRS, -1, &no_topics, &r);
    if (rc != 0)
        return rc;
    for (int32_t i = 0; i < r.results_count; i++) {
        struct slice path = r.results[i].log_dir;
        if (r.results[i].error_code)
            problems_add(&h->found, PROBLEM_LOG_DIR_OFFLINE, OF_NODE(id), SLICE_FMT, SLICE_ARG(path));
        else if (kp_tag_has(&r.results[i].unknown_tags, KP_TAG_DIR_FULL))
            problems_add(&h->found, PROBLEM_LOG_DIR_FULL, OF_NODE(id), SLICE_FMT, SLICE_ARG(path));
    }
    return 0;
}

// One that lacks DescribeProblems. An outdated Kraft must not pass for Kafka, which has no more to tell.
static int check_stock_broker(struct health *h, broker_id id)
{
    struct kclient_conn *conn;
    int rc = kclient_node(h->a->client, id, &conn, &h->a->err);
    if (rc == 0 && kclient_version(conn, KP_API_DESCRIBE_REPLICAS, -1) >= 0)
        return err_set(&h->a->err, ERR_UNSUPPORTED, "it runs Kraft before 0.7.0; use its own kraft-admin");
    return rc == 0 && h->may_describe ? ask_for_log_dirs(h, id) : rc;
}

static bool is_behind_proxy(struct health *h, broker_id id)
{
    const struct kclient_broker *b = kclient_find_broker(h->a->client, id);
    return b && proxy_has_closed(b->conn);
}

static int check_hidden_broker(struct health *h, broker_id id)
{
    h->has_kraft = true;
    leave_unchecked(
        h, "broker_problems", id,
        arena_printf(&h->a->arena, "most problems of broker %d, whose address " PROXY_SYMPTOM, id));
    return h->may_describe ? ask_for_log_dirs(h, id) : 0;
}

// Returns an error of the call, or 0 with the broker's own error in *error.
static int take_problems(struct health *h, const struct kclient_node_call *call, int16_t *error)
{
    broker_id id = call->node;
    struct kp_describe_problems_response r;
    int rc = admin_answer(h->a, call, &r);
    if (rc == ERR_RESET && is_behind_proxy(h, id))
        return check_hidden_broker(h, id);
    if (rc != 0)
        return rc == ERR_UNSUPPORTED ? check_stock_broker(h, id) : rc;
    h->relay = id;
    h->has_kraft = true;
    if (r.error_code != KE_CLUSTER_AUTHORIZATION_FAILED)
        *error = r.error_code;
    problems_take_response(&h->found, &r);
    return 0;
}

// Returns whether the broker answers. One that rejects this client is no sign of a lost rack.
static bool check_broker(struct health *h, const struct kclient_node_call *call, struct racked_broker *b)
{
    int16_t error = KE_NONE;
    enum kclient_rejection rejection = kclient_rejection_of(h->a->client, call);
    int rc = take_problems(h, call, &error);
    if (rc != 0 || error != KE_NONE) {
        problems_add(&h->found,
                     rejection == KCLIENT_EXPIRED ? PROBLEM_CERTIFICATE_EXPIRED : PROBLEM_BROKER_UNREACHABLE,
                     OF_NODE(call->node), "%s", rc ? h->a->err.text : kafka_error_name(error));
        h->has_missed = true;
    }
    b->state = rc == 0 || rejection != KCLIENT_NOT_REJECTED ? RACK_STATE_UP : RACK_STATE_UNREACHABLE;
    return rc == 0;
}

// Returns an array with each broker of the cluster.
static struct racked_broker *check_brokers(struct health *h,
                                           const struct kp_describe_cluster_response *cluster)
{
    const struct kp_describe_problems_request q = {.cluster = false};
    struct admin *a = h->a;
    struct kclient_calls calls = {.arena = &a->arena};
    struct racked_broker *all = arena_alloc(&a->arena, ((size_t)cluster->brokers_count + 1) * sizeof *all);
    int up = 0;
    for (int32_t i = 0; i < cluster->brokers_count; i++) {
        all[i] =
            (struct racked_broker){cluster->brokers[i].broker_id, cluster->brokers[i].rack, RACK_STATE_DOWN};
        if (cluster->brokers[i].is_fenced)
            problems_add(&h->found, PROBLEM_BROKER_DOWN, OF_NODE(all[i].id), NULL);
        else
            kclient_calls_add(&calls, all[i].id, KP_API_DESCRIBE_PROBLEMS, &q)->data = &all[i];
    }
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call; call = call->next)
        up += check_broker(h, call, call->data);
    set_number(h, "brokers", cluster->brokers_count);
    set_number(h, "brokers_up", up);
    if (up < h->expected)
        problems_add(&h->found, PROBLEM_TOO_FEW_BROKERS, OF_CLUSTER, "%d of the %lld expected brokers %s up",
                     up, (long long)h->expected, up == 1 ? "is" : "are");
    return all;
}

static void check_links(struct health *h, const struct kp_describe_cluster_response *cluster)
{
    struct slice bytes = kp_tag_get(&cluster->unknown_tags, KP_TAG_BROKEN_LINKS);
    struct kp_reach_report report;
    struct kp_reader reader;
    kp_reach_report_init(&report);
    kp_reader_init(&reader, bytes, &h->a->arena, NULL);
    if (bytes.len == 0 || kp_reach_report_decode(&report, &reader, 0) != 0)
        return;
    for (int32_t i = 0; i < report.links_count; i++)
        problems_add(&h->found, PROBLEM_BROKEN_LINK, OF_NODE(report.links[i].from_id),
                     "the %s listener of node %d", report.links[i].to_controller ? "controller" : "broker",
                     report.links[i].to_id);
}

// A replica that a move is still copying does not count.
static bool lacks_replica(const struct kp_metadata_response_metadata_response_partition *p,
                          const json_t *move, struct missing_replicas *missing)
{
    bool lacks = false;
    for (int32_t i = 0; i < p->replica_nodes_count; i++) {
        bool excused = broker_list_has(BROKER_LIST(p, isr_nodes), p->replica_nodes[i]);
        const json_t *id;
        for (size_t k = 0; (id = field_at(move, "adding", k)); k++)
            excused |= json_integer_value(id) == p->replica_nodes[i];
        if (!excused)
            missing_replicas_add(missing, p->replica_nodes[i]);
        lacks |= !excused;
    }
    return lacks;
}

static void check_partitions(struct health *h, const struct kp_metadata_response *m, struct problems *lagging)
{
    int64_t total = 0, offline = 0, unlisted = 0;
    for (int32_t i = 0; i < m->topics_count; i++) {
        struct slice name = m->topics[i].name;
        const char *topic = topic_text(h, name);
        for (int32_t k = 0; k < m->topics[i].partitions_count; k++, total++) {
            const struct kp_metadata_response_metadata_response_partition *p = &m->topics[i].partitions[k];

            offline += p->leader_id < 0;
            if (p->error_code == KE_LISTENER_NOT_FOUND) {
                unlisted++;
            } else if (p->leader_id < 0) {
                problems_add_partition(&h->found, PROBLEM_OFFLINE_PARTITIONS, -1, name, p->partition_index);
            } else if (lacks_replica(p, group_find_row(h->moving, topic, p->partition_index), &h->missing)) {
                problems_add_partition(lagging, PROBLEM_UNDER_REPLICATED, -1, name, p->partition_index);
            }
        }
    }
    if (unlisted > 0)
        problems_add(&h->found, PROBLEM_WRONG_LISTENERS, OF_CLUSTER,
                     "%lld partition%s a leader without the listener that was asked", (long long)unlisted,
                     unlisted == 1 ? " has" : "s have");
    set_number(h, "partitions", total);
    set_number(h, "offline_partitions", offline);
}

static int64_t count_found(const struct health *h, enum problem problem)
{
    int64_t count = 0;
    for (const struct finding *f = h->found.first; f; f = f->next)
        count += f->type == &problem_types[problem] ? f->count : 0;
    return count;
}

// A broker's metadata and the list of moves are of two moments, between which a move may begin or end. The
// controller has both of one moment. If only the broker shows a lag, it is given time to catch up.
static void check_replication(struct health *h, const struct problems *lagging, bool controller_has_told)
{
    if (lagging->first && !controller_has_told)
        problems_merge(&h->found, lagging->first);
    int64_t count = count_found(h, PROBLEM_UNDER_REPLICATED);
    h->is_in_doubt |= lagging->first && count + count_found(h, PROBLEM_BROKER_DEMOTED) == 0;
    set_number(h, "under_replicated_partitions", count);
}

// For a controller that lists no problems. Three replicas suit the usual values of min.insync.replicas.
static void check_single_replicas(struct health *h, const struct kp_metadata_response *m)
{
    for (int32_t i = 0; i < m->topics_count && m->brokers_count > 1; i++) {
        struct problem_subject s = {
            .node = -1, .topic = m->topics[i].name, .replicas = m->brokers_count > 2 ? 3 : 2};
        for (int32_t k = 0; k < m->topics[i].partitions_count; k++) {
            s.partition = m->topics[i].partitions[k].partition_index;
            if (m->topics[i].partitions[k].replica_nodes_count == 1)
                problems_add(&h->found, PROBLEM_SINGLE_REPLICA, s, SLICE_FMT "-%d", SLICE_ARG(s.topic),
                             s.partition);
        }
    }
}

static void check_mirrors(struct health *h)
{
    json_t *mirrors = mirror_check_health(h->a, &h->found);
    if (!mirrors)
        return;
    json_object_set_new(h->report, "mirrors", mirrors);
    const json_t *m;
    for (size_t i = 0; (m = json_array_get(mirrors, i)); i++)
        if (!json_is_true(json_object_get(m, "writers_checked")))
            leave_unchecked(h, "mirror_writers", -1,
                            arena_printf(&h->a->arena, "whether the other cluster of mirror %s takes writes",
                                         field_text(m, "mirror")));
}

// Each request to a node that does not answer would take another timeout, and the check has failed already.
static void check_groups(struct health *h)
{
    if (h->has_missed || count_found(h, PROBLEM_NO_CONTROLLER) > 0)
        return;
    int rc = groups_check_health(h->a, &h->found);
    bool has_failed = h->found.first && h->found.first->type->severity != SEVERITY_WARNING;
    if (rc == 0 || has_failed)
        return;
    leave_unchecked(h, "commits", -1,
                    arena_printf(&h->a->arena, "the commits of some groups: %s", h->a->err.text));
    h->is_in_doubt |= rc == ERR_AGAIN;
}

// Those that fail the command are `problems`, and the others `warnings`.
static void report_problems(struct health *h)
{
    struct arena *arena = &h->a->arena;
    for (const struct finding *f = h->found.first; f; f = f->next) {
        json_t *row = json_pack(
            "{s:o, s:s, s:o, s:o, s:I}", "problem", admin_text(slice_str(f->type->code)), "severity",
            problem_severity_name(f->type), "message", admin_text(slice_str(finding_message(f, arena))),
            "next", admin_text(slice_str(finding_next_step(f, arena))), "count", (json_int_t)f->count);
        if (f->subject.node >= 0)
            json_object_set_new(row, "node", json_integer(f->subject.node));
        if (f->subject.mirror.len > 0)
            json_object_set_new(row, "mirror", admin_text(f->subject.mirror));
        json_array_append_new(
            json_object_get(h->report, f->type->severity == SEVERITY_WARNING ? "warnings" : "problems"), row);
    }
}

// People see a lost rack in place of its brokers, and a dead node as one problem. Scripts get every finding.
static void report_with_racks(struct health *h, struct racked_broker *brokers, size_t count)
{
    struct arena *arena = &h->a->arena;
    if (h->a->json)
        report_problems(h);
    problems_fold_racks(&h->found, brokers, count);
    (void)problems_fold_nodes(&h->found, h->missing);
    if (!h->a->json)
        report_problems(h);
    json_t *rows = json_array();
    for (const struct finding *f = h->found.first; f; f = f->next) {
        const struct lost_rack *rack = finding_lost_rack(f);
        if (rack)
            json_array_append_new(rows, json_pack("{s:s, s:o, s:o, s:o, s:s}", "problem", f->type->code,
                                                  "rack", admin_text(rack->name), "nodes",
                                                  admin_numbers_json(rack->brokers.ids, rack->brokers.count),
                                                  "message", admin_text(slice_str(finding_message(f, arena))),
                                                  "next", finding_next_step(f, arena)));
    }
    if (json_array_size(rows) > 0)
        json_object_set(h->report, "lost_racks", rows);
    json_decref(rows);
}

// Fills h->report, or returns why the cluster cannot be asked.
static struct admin_result survey(struct health *h)
{
    struct admin *a = h->a;
    const struct kp_describe_cluster_request q = {.endpoint_type = 1, .include_fenced_brokers = true};
    struct kp_describe_cluster_response cluster;
    struct kp_metadata_response m;
    json_decref(h->report);
    h->report = NULL;
    h->is_in_doubt = false;
    h->has_kraft = false;
    h->has_missed = false;
    h->relay = -1;
    h->missing = (struct missing_replicas){0};
    struct admin_result result = admin_connect(a, ADMIN_OPTIONAL);
    if (result.failed || (result = admin_metadata(a, ADMIN_OPTIONAL, NULL, &m)).failed)
        return result;
    int rc = kclient_refresh(a->client, &a->err);
    if (rc != 0 || (rc = admin_call(a, KP_API_DESCRIBE_CLUSTER, &q, &cluster)) != 0)
        return admin_failure_of_call(a, rc);
    if (cluster.error_code)
        return admin_failure_of_refusal(a, SLICE_LIT("cluster"), cluster.error_code, cluster.error_message);
    h->report =
        json_pack("{s:b, s:o, s:n, s:[], s:[], s:[]}", "healthy", false, "cluster_id",
                  admin_text(cluster.cluster_id), "controller", "problems", "warnings", "not_checked");
    json_object_clear(h->moving);
    h->found = (struct problems){.arena = &a->arena};
    bool has_controller = check_quorum(h);
    if (!h->may_describe)
        leave_unchecked(
            h, "details", -1,
            "controllers, disks and the details of other problems, which need Describe on the cluster");
    check_links(h, &cluster);
    struct problems lagging = {.arena = &a->arena};
    check_partitions(h, &m, &lagging);
    if (h->may_describe)
        check_mirrors(h);
    // What the nodes repeat of the findings above is left out.
    struct racked_broker *brokers = check_brokers(h, &cluster);
    bool controller_has_told = (has_controller || !h->may_describe) && ask_controller(h);
    check_replication(h, &lagging, controller_has_told);
    if (!controller_has_told)
        check_single_replicas(h, &m);
    if (h->has_kraft && m.topics_count > 0)
        check_groups(h);
    report_with_racks(h, brokers, (size_t)cluster.brokers_count);
    json_object_set_new(h->report, "complete", json_boolean(!field_at(h->report, "not_checked", 0)));
    return ADMIN_SUCCESS;
}

static enum waiting_outcome check(struct admin *a, void *data, struct admin_result *result)
{
    struct health *h = data;
    *result = survey(h);
    for (int repeats = 0; h->is_in_doubt && repeats < REPEATS_MAX; repeats++) {
        sleep_ms(REPEAT_PAUSE_MS);
        *result = survey(h);
    }
    if (result->failed)
        return admin_status_unreported(*result) == ADMIN_UNREACHABLE ? WAITING_AGAIN : WAITING_FAILED;
    const json_t *first = field_at(h->report, "problems", 0);
    json_object_set_new(h->report, "healthy", json_boolean(!first));
    if (!first)
        return WAITING_DONE;
    *result = admin_failure(a, "%s; next: %s", field_text(first, "message"), field_text(first, "next"));
    bool needs_a_person = count_found(h, PROBLEM_RECORDS_LOST) > 0;
    return needs_a_person ? WAITING_FAILED : WAITING_AGAIN;
}

static int health(struct admin *a)
{
    struct health h = {.a = a};
    bool timed = args_flag(&a->args, "timeout");
    int64_t seconds, unless_given = !args_flag(&a->args, "wait") ? 0 : timed ? a->timeout_ms / 1000 : -1;
    if (!args_number(&a->args, "wait", 0, WAIT_SECONDS_MAX, unless_given, &seconds) ||
        !args_number(&a->args, "brokers", 1, INT32_MAX, 1, &h.expected))
        return admin_usage(a, "%s", a->args.error);
    a->timeout_ms = timed ? a->timeout_ms : ANSWER_MS;
    h.moving = json_object();
    struct admin_result result = waiting_poll(a, seconds < 0 ? WAITING_FOREVER : 1000 * seconds, check, &h);
    if (h.report) // it shows the problem that the result names
        health_print(a, h.report);
    else
        (void)admin_refused(a, "%s", admin_reason(a, result));
    json_decref(h.report);
    json_decref(h.moving);
    return admin_status_unreported(result);
}

static const struct args_option options[] = {
    ADMIN_WAIT_OPTION("until the cluster is up and healthy, or lists a loss",
                      "--timeout if it is given, else no limit"),
    {"brokers", "N", "how many brokers must be up, including those that have never registered (default: 1)"},
    {0},
};

const struct admin_verb health_verbs[] = {
    {{.name = "health",
      .purpose = "check the controllers, brokers, disks and partitions",
      .options = options,
      .flags = ADMIN_TABLES | ADMIN_OFFLINE,
      .details = "Exits with 0 if the cluster is healthy, 1 if it is not, and 3 if no server answers. If it "
                 "could not check everything, it says \"healthy as far as checked\" and lists the rest.",
      .example = "kraft-admin health --wait 2m --brokers 3"},
     health},
    {.run = NULL},
};
