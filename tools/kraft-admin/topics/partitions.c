// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics elect and log-dirs: what is done with single partitions and replicas.
#include "core/health/largest_topics.h"
#include "core/base/time_text.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/storage/log_dirs_aside.h"
#include "tools/kraft-admin/topics/impact_facts.h"

#define ELECT_PREFERRED 0
#define ELECT_UNCLEAN 1

static int read_partition(struct admin *a, int32_t *out)
{
    int64_t partition;
    if (!args_number(&a->args, "partition", 0, INT32_MAX, -1, &partition))
        return admin_usage(a, "%s", a->args.error);
    *out = (int32_t)partition;
    return ADMIN_OK;
}

// ---- elect

static int print_elections(struct admin *a, const struct kp_elect_leaders_response *r)
{
    int status = ADMIN_OK;
    json_t *rows = json_array();
    for (int32_t t = 0; t < r->replica_election_results_count; t++) {
        const struct kp_elect_leaders_response_replica_election_result *topic =
            &r->replica_election_results[t];
        for (int32_t i = 0; i < topic->partition_result_count; i++) {
            const struct kp_elect_leaders_response_partition_result *p = &topic->partition_result[i];
            if (p->error_code == KE_ELECTION_NOT_NEEDED)
                continue;
            const char *name =
                arena_printf(&a->arena, SLICE_FMT "-%d", SLICE_ARG(topic->topic), p->partition_id);
            if (p->error_code) {
                status = admin_refusal(a, slice_str(name), p->error_code, p->error_message);
                continue;
            }
            json_array_append_new(rows, json_pack("{s:o, s:i}", "topic", admin_text(topic->topic),
                                                  "partition", p->partition_id));
        }
    }
    admin_sort(rows, "partition");
    admin_sort(rows, "topic");
    const struct view view = {.line = "{topic}-{partition} has a new leader",
                              .empty = status ? NULL : "no election is needed"};
    (void)admin_print(a, rows, &view);
    return status;
}

static bool confirm_unclean(struct admin *a, const struct kp_metadata_response *m, int32_t only)
{
    for (int32_t t = 0; t < m->topics_count; t++)
        for (int32_t i = 0; i < m->topics[t].partitions_count; i++)
            if (only < 0 || m->topics[t].partitions[i].partition_index == only)
                impact_of_election(a, &m->topics[t], i, NULL);
    return impact_report_confirm(a);
}

// By name, so that the controller elects in no more partitions than were confirmed, and answers for each.
static void ask_for_leaderless(struct admin *a, const struct kp_metadata_response *m,
                               struct kp_elect_leaders_request *q)
{
    q->topic_partitions =
        arena_zalloc(&a->arena, sizeof *q->topic_partitions * ((size_t)m->topics_count + 1));
    q->topic_partitions_count = 0;
    for (int32_t t = 0; t < m->topics_count; t++) {
        const struct kp_metadata_response_metadata_response_topic *topic = &m->topics[t];
        struct kp_elect_leaders_request_topic_partitions asked = {
            .topic = topic->name,
            .partitions = arena_alloc(&a->arena, sizeof(int32_t) * ((size_t)topic->partitions_count + 1))};
        for (int32_t i = 0; i < topic->partitions_count; i++)
            if (topic->partitions[i].leader_id < 0)
                asked.partitions[asked.partitions_count++] = topic->partitions[i].partition_index;
        if (asked.partitions_count > 0)
            q->topic_partitions[q->topic_partitions_count++] = asked;
    }
}

static int topics_elect(struct admin *a)
{
    struct kp_elect_leaders_request q;
    struct kp_elect_leaders_response r;
    struct kp_elect_leaders_request_topic_partitions topic;
    struct kp_metadata_response m;
    const char *name = args_value(&a->args, "topic");
    int32_t only = -1;
    int status = read_partition(a, &only);
    if (status)
        return status;
    kp_elect_leaders_request_init(&q);
    bool unclean = args_flag(&a->args, "unclean"), dry_run = args_flag(&a->args, "dry-run");
    q.election_type = unclean ? ELECT_UNCLEAN : ELECT_PREFERRED;
    q.topic_partitions_count = -1; // all
    if (!name && only >= 0)
        return admin_usage(a, "--topic is needed");
    // In a script, the name may be missing because a variable is empty.
    if (!name && unclean && !dry_run && !admin_may_ask(a) && !args_flag(&a->args, "yes"))
        return admin_usage(a, "--topic is needed, or --yes for all topics");
    if ((name || unclean) && (status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, name, &m))))
        return status;
    if (name) {
        kp_elect_leaders_request_topic_partitions_init(&topic);
        topic.topic = slice_str(name);
        topic.partitions =
            arena_alloc(&a->arena, sizeof(int32_t) * ((size_t)m.topics[0].partitions_count + 1));
        for (int32_t i = 0; i < m.topics[0].partitions_count; i++)
            if (only < 0 || m.topics[0].partitions[i].partition_index == only)
                topic.partitions[topic.partitions_count++] = m.topics[0].partitions[i].partition_index;
        if (topic.partitions_count == 0)
            return admin_refused(a, "%s has no partition %d", name, only);
        q.topic_partitions = &topic;
        q.topic_partitions_count = 1;
    } else if (unclean) {
        ask_for_leaderless(a, &m, &q);
    }
    if (dry_run)
        return topics_elect_preview(a, name, only, unclean);
    if (unclean && !confirm_unclean(a, &m, only))
        return admin_refused(a, "no leader was elected");
    q.timeout_ms = a->client->opts.timeout_ms;
    int rc = admin_call(a, KP_API_ELECT_LEADERS, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code)
        return admin_refusal(a, SLICE_LIT("election"), r.error_code, SLICE_NULL);
    return print_elections(a, &r);
}

// ---- log-dirs

static json_t *uncleanable_of(const struct kp_describe_log_dirs_response_describe_log_dirs_result *d,
                              node_id broker)
{
    json_t *found = json_array();
    for (int32_t i = 0; i < d->topics_count; i++)
        for (int32_t k = 0; k < d->topics[i].partitions_count; k++) {
            const struct kp_describe_log_dirs_response_describe_log_dirs_partition *p =
                &d->topics[i].partitions[k];
            struct slice reason = kp_tag_get(&p->unknown_tags, KP_TAG_UNCLEANABLE_REASON);
            if (reason.data)
                json_array_append_new(found, json_pack("{s:i, s:o, s:i, s:o}", "broker", broker, "topic",
                                                       admin_text(d->topics[i].name), "partition",
                                                       p->partition_index, "reason", admin_text(reason)));
        }
    return found;
}

static void add_dir(struct admin *a, const struct kp_describe_log_dirs_response_describe_log_dirs_result *d,
                    node_id broker, json_t *rows)
{
    int64_t bytes = 0;
    int replicas = 0;
    const char *status = d->error_code ? kafka_error_name(d->error_code) : inventory_dir_state(d);
    bool works = d->error_code == KE_NONE && !kp_tag_has(&d->unknown_tags, KP_TAG_DIR_MISSING);
    const char *state = works ? "online" : status;
    struct largest_topics top = {0};
    for (int32_t i = 0; i < d->topics_count; i++) {
        int64_t before = bytes;
        for (int32_t k = 0; k < d->topics[i].partitions_count; k++, replicas++)
            bytes += d->topics[i].partitions[k].partition_size;
        largest_topics_add(&top, d->topics[i].name, bytes - before);
    }
    json_array_append_new(rows, json_pack("{s:i, s:o, s:s, s:i, s:I, s:I, s:I, s:I, s:s, s:o, s:o}", "broker",
                                          broker, "directory", admin_text(d->log_dir), "state", state,
                                          "replicas", replicas, "bytes", (json_int_t)bytes, "total_bytes",
                                          (json_int_t)d->total_bytes, "usable_bytes",
                                          (json_int_t)d->usable_bytes, "kept_bytes",
                                          (json_int_t)kp_tag_get_kept_bytes(&d->unknown_tags).own, "status",
                                          status, "uncleanable", uncleanable_of(d, broker), "largest_topics",
                                          admin_text(slice_str(largest_topics_text(&top, &a->arena)))));
    json_t *row = json_array_get(rows, json_array_size(rows) - 1);
    int64_t journal_bytes = kp_tag_get_journal_bytes(&d->unknown_tags).taken;
    json_object_set_new(row, "free_bytes", json_integer(d->usable_bytes));
    json_object_set_new(row, "journal_bytes", journal_bytes >= 0 ? json_integer(journal_bytes) : json_null());
}

static int log_dirs(struct admin *a)
{
    struct kp_describe_log_dirs_request q;
    static const struct view view = {.columns = {{"BROKER", "{broker}"},
                                                 {TABLE_VITAL "DIRECTORY", "{directory}"},
                                                 {"STATE", "{status}"},
                                                 {TABLE_MINOR "REPLICAS", "{replicas}"},
                                                 {"USED", "{bytes/size}"},
                                                 {"FREE", "{usable_bytes/size}"},
                                                 {"KEPT", "{kept_bytes/size}"},
                                                 {"JOURNAL", "{journal_bytes/size}"},
                                                 {"LARGEST TOPICS", "{largest_topics|-}"}}};
    int64_t only = -1;
    int status = ADMIN_OK, rc;
    if (!args_number(&a->args, "broker", 0, INT32_MAX, -1, &only))
        return admin_usage(a, "%s", a->args.error);
    kp_describe_log_dirs_request_init(&q);
    q.topics_count = -1; // all
    if ((rc = kclient_refresh(a->client, &a->err)))
        return admin_failed(a, rc);
    json_t *rows = json_array();
    struct kclient_calls calls = {.arena = &a->arena};
    for (size_t i = 0; i < a->client->brokers_count; i++) {
        node_id broker = a->client->brokers[i].id;
        if (only >= 0 && broker != only)
            continue;
        (void)kclient_calls_add(&calls, broker, KP_API_DESCRIBE_LOG_DIRS, &q);
        (void)log_dirs_ask_aside(&calls, broker);
    }
    for (const struct kclient_node_call *e = kclient_calls_run(a->client, &calls); e; e = e->next->next) {
        struct kp_describe_log_dirs_response r;
        node_id broker = e->node;
        if ((rc = admin_answer(a, e, &r))) {
            status = admin_failed(a, rc);
            continue;
        }
        if (r.error_code) {
            status = admin_refusal(a, slice_str(arena_printf(&a->arena, "broker %d", broker)), r.error_code,
                                   SLICE_NULL);
            continue;
        }
        for (int32_t k = 0; k < r.results_count; k++)
            add_dir(a, &r.results[k], broker, rows);
        (void)admin_report(a, log_dirs_add_aside(a, e->next, rows));
    }
    if (!calls.first && only >= 0)
        status = admin_refused(a, "the cluster has no live broker %d", (int)only);
    admin_sort(rows, "broker");
    (void)admin_print(a, json_incref(rows), &view);
    static const struct view uncleanable = {
        .line = "broker {broker} cannot compact {topic}-{partition}: {reason}"};
    for (size_t i = 0; !a->json && i < json_array_size(rows); i++)
        view_print(&uncleanable, json_object_get(json_array_get(rows, i), "uncleanable"), stdout);
    if (!a->json)
        log_dirs_print_aside(rows);
    json_decref(rows);
    return status;
}

static const struct args_option elect_options[] = {
    {"topic", "NAME", "the topic (default: all)"},
    {"partition", "N", "the partition (default: all)"},
    {"unclean", NULL, "elect an out-of-sync replica if no other is left; may lose acknowledged records"},
    {0},
};
static const struct args_option trim_options[] = {
    {"topic", "NAME", "the topic (required)"},
    {"partition", "N", "the partition (required, or --all-partitions)"},
    {"all-partitions", NULL, "trim every partition of the topic"},
    {"before", "WHERE",
     "the first offset to keep, -1 to delete all records, or a time: " TIME_TEXT_EXAMPLES " (required)"},
    {0},
};
static const struct args_option log_dirs_options[] = {
    {"broker", "ID", "the broker (default: all)"},
    {0},
};

const struct admin_verb partitions_verbs[] = {
    {{.name = "topics elect",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "[TOPIC]",
      .purpose = "elect the preferred leaders of partitions",
      .options = elect_options,
      .example = "kraft-admin topics elect orders"},
     topics_elect},
    {{.name = "topics trim",
      .positional = "TOPIC",
      .purpose = "delete the oldest records of a topic or a partition",
      .options = trim_options,
      .flags = ADMIN_CHANGES | ADMIN_DELETES,
      .example = "kraft-admin topics trim orders --all-partitions --before 7d\n"
                 "kraft-admin topics trim orders -p 0 --before 120000"},
     topics_trim},
    {{.name = "log-dirs",
      .flags = ADMIN_TABLES,
      .purpose = "show the brokers' log directories and what is set aside in them",
      .options = log_dirs_options,
      .example = "kraft-admin log-dirs"},
     log_dirs},
    {.run = NULL},
};
