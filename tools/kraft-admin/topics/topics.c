// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics: the table of its commands, create and alter.
#include <stdlib.h>

#include "core/metadata/topic_name.h"
#include "core/protocol/gen/create_partitions_request.h"
#include "core/protocol/gen/create_partitions_response.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/moves/moves.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/topics/topics.h"
#include "tools/kraft-admin/topics/impact_facts.h"
#include "tools/kraft-admin/topics/min_isr_order.h"

#define NEW_TOPIC_LOOKS_MAX 20 // about two seconds

// ---- create

// "1:2,2:3": replicas of each partition in turn. False: cannot be read.
static bool parse_assignment(struct admin *a, const char *text,
                             struct kp_create_topics_request_creatable_topic *t)
{
    size_t room = strlen(text) + 1;
    struct kp_create_topics_request_creatable_replica_assignment *partitions =
        arena_zalloc(&a->arena, room * sizeof(*partitions));
    int32_t *ids = arena_zalloc(&a->arena, room * sizeof(*ids));
    int32_t count = 0;
    for (const char *at = text; *at; count++) {
        kp_create_topics_request_creatable_replica_assignment_init(&partitions[count]);
        partitions[count].partition_index = count;
        partitions[count].broker_ids = ids;
        for (;;) {
            char *end;
            long id = strtol(at, &end, 10);
            if (end == at || id < 0 || id > INT32_MAX || (*end && *end != ':' && *end != ','))
                return false;
            *ids++ = (int32_t)id;
            partitions[count].broker_ids_count++;
            at = *end ? end + 1 : end;
            if (*end != ':')
                break;
        }
    }
    t->assignments = partitions;
    t->assignments_count = count;
    return count > 0;
}

bool topics_parse_configs(struct admin *a, struct kp_create_topics_request_creatable_topic *t)
{
    struct kp_create_topics_request_creatable_topic_config *configs =
        arena_zalloc(&a->arena, ARGS_OPTIONS_MAX * sizeof(*configs));
    int next = 0;
    for (const char *text; (text = args_each(&a->args, "config", &next));) {
        struct kp_create_topics_request_creatable_topic_config *c = &configs[t->configs_count++];
        kp_create_topics_request_creatable_topic_config_init(c);
        const char *equals = strchr(text, '=');
        if (!equals)
            return false;
        c->name = slice_of(text, (size_t)(equals - text));
        c->value = configs_expand_units(a, CONFIG_RESOURCE_TOPIC, c->name, equals + 1);
    }
    t->configs = configs;
    return true;
}

// Its error is UNKNOWN_SERVER_ERROR if the broker does not tell.
static named_topic look_at(struct admin *a, struct slice name)
{
    json_t *names = json_pack("[o]", admin_text(name));
    const named_topic **found;
    (void)admin_find_topics(a, ADMIN_NEEDED, names, &found);
    json_decref(names);
    return found[0] ? *found[0] : (named_topic){.error_code = KE_UNKNOWN_SERVER_ERROR};
}

// For a repeated request that was refused because the topic has changed since `before`. The broker may learn
// of that later than the controller.
static named_topic await_change(struct admin *a, const named_topic *before)
{
    named_topic now;
    int64_t since_ms = 0;
    do
        now = look_at(a, before->name);
    while (now.error_code == before->error_code && now.partitions_count == before->partitions_count &&
           admin_retry(a, &since_ms));
    return now;
}

// A topic that has appeared meanwhile, in the shape that was asked for, counts as the first attempt's.
static void settle_creation(struct admin *a, const named_topic *before,
                            const struct kp_create_topics_request_creatable_topic *asked,
                            struct kp_create_topics_response_creatable_topic_result *result)
{
    if (!a->was_repeated || result->error_code != KE_TOPIC_ALREADY_EXISTS ||
        before->error_code != KE_UNKNOWN_TOPIC_OR_PARTITION)
        return;
    named_topic now = await_change(a, before);
    if (now.partitions_count <= 0 ||
        (asked->num_partitions > 0 && asked->num_partitions != now.partitions_count) ||
        (asked->replication_factor > 0 && asked->replication_factor != now.partitions->replica_nodes_count))
        return;
    result->error_code = KE_NONE;
    result->topic_id = now.topic_id;
    result->num_partitions = now.partitions_count;
    result->replication_factor = (int16_t)now.partitions->replica_nodes_count;
}

struct admin_result topics_create_one(struct admin *a, struct admin_patience patience,
                                      const struct kp_create_topics_request *q, json_t *rows)
{
    const named_topic before = q->validate_only ? (named_topic){0} : look_at(a, q->topics->name);
    struct kp_create_topics_response r;
    int rc;
    int64_t since_ms = 0;
    struct admin_result failures = ADMIN_SUCCESS;
    do
        rc = admin_call_within(a, patience, KP_API_CREATE_TOPICS, q, &r);
    while (rc == 0 && r.topics_count == 1 && r.topics[0].error_code == KE_THROTTLING_QUOTA_EXCEEDED &&
           admin_result_add(&failures, admin_wait_for_quota(a, r.throttle_time_ms, &since_ms)));
    if (rc)
        return admin_failure_of_call(a, rc);
    if (r.topics_count != 1)
        return admin_failure(a, SLICE_FMT ": the response lacks the topic", SLICE_ARG(q->topics[0].name));
    settle_creation(a, &before, q->topics, r.topics);
    const struct kp_create_topics_response_creatable_topic_result *t = &r.topics[0];
    if (t->error_code == KE_TOPIC_ALREADY_EXISTS && args_flag(&a->args, "if-not-exists"))
        return ADMIN_SUCCESS;
    if (t->error_code) {
        (void)admin_result_add(&failures,
                               admin_failure_of_refusal(a, t->name, t->error_code, t->error_message));
        return failures;
    }
    char id[UUID_TEXT_BYTES];
    uuid_format(t->topic_id, id);
    json_array_append_new(rows,
                          json_pack("{s:o, s:s, s:i, s:i, s:b}", "topic", admin_text(t->name), "topic_id", id,
                                    "partitions", t->num_partitions, "replication_factor",
                                    t->replication_factor, "dry_run", q->validate_only));
    return ADMIN_SUCCESS;
}

const char *topics_next_named(const struct admin *a, int *next)
{
    for (const char *name; (name = args_each(&a->args, "topic", next));) {
        int first = 0;
        while (strcmp(args_each(&a->args, "topic", &first), name) != 0)
            continue;
        if (first == *next)
            return name;
    }
    return NULL;
}

// The controller may answer before the broker has heard of the topic. Until the broker has, its new logs lack
// their durability flags, and a power cut would leave a warning for a day. The topic exists either way, so a
// broker that lags is not waited for long.
static void await_topic(struct admin *a, const json_t *row)
{
    struct slice name = slice_str(json_string_value(json_object_get(row, "topic")));
    int64_t since_ms = 0;
    for (int looks = 1; look_at(a, name).error_code == KE_UNKNOWN_TOPIC_OR_PARTITION; looks++)
        if (looks == NEW_TOPIC_LOOKS_MAX || !admin_retry(a, &since_ms))
            return;
}

// One request for each topic, so that the limits of a request apply to each alone.
static int create_all(struct admin *a, struct kp_create_topics_request *q)
{
    static const struct view view = {.line =
                                         "{dry_run?would create:created} topic {topic}: {partitions} "
                                         "partition{partitions#}, replication factor {replication_factor}"};
    json_t *rows = json_array();
    int next = 0, status = ADMIN_OK;
    for (const char *name; status != ADMIN_UNREACHABLE && (name = topics_next_named(a, &next));) {
        q->topics[0].name = slice_str(name);
        int one = admin_report(a, topics_create_one(a, ADMIN_NEEDED, q, rows));
        status = one == ADMIN_OK ? status : one;
    }
    if (status != ADMIN_UNREACHABLE && json_array_size(rows) > 0 && !q->validate_only)
        await_topic(a, json_array_get(rows, json_array_size(rows) - 1));
    if (status == ADMIN_UNREACHABLE && json_array_size(rows) == 0)
        json_decref(rows);
    else
        (void)admin_print(a, rows, &view);
    return status;
}

static int topics_create(struct admin *a)
{
    struct kp_create_topics_request q;
    struct kp_create_topics_request_creatable_topic t;
    int64_t partitions, replicas;
    const char *name = admin_need(a, "topic"), *assignment = args_value(&a->args, "replica-assignment");
    if (!name)
        return ADMIN_USAGE;
    if (!args_number(&a->args, "partitions", 1, INT32_MAX, -1, &partitions) ||
        !args_number(&a->args, "replication-factor", 1, INT16_MAX, -1, &replicas))
        return admin_usage(a, "%s", a->args.error);
    kp_create_topics_request_init(&q);
    kp_create_topics_request_creatable_topic_init(&t);
    t.num_partitions = (int32_t)partitions;
    t.replication_factor = (int16_t)replicas;
    if (assignment && (partitions >= 0 || replicas >= 0))
        return admin_usage(
            a, "--replica-assignment cannot be combined with --partitions or --replication-factor");
    if (assignment && !parse_assignment(a, assignment, &t))
        return admin_usage(a, "--replica-assignment must list the replicas of each partition, as in 1:2,2:3");
    if (!topics_parse_configs(a, &t))
        return admin_usage(a, "--config is KEY=VALUE");
    q.topics = &t;
    q.topics_count = 1;
    q.timeout_ms = TOPICS_WAIT_MS;
    q.validate_only = args_flag(&a->args, "dry-run");
    return create_all(a, &q);
}

// ---- alter

int topics_add_partitions(struct admin *a, const char *name, int32_t count, bool validate_only)
{
    struct kp_create_partitions_request q;
    struct kp_create_partitions_response r;
    struct kp_create_partitions_request_create_partitions_topic t;
    kp_create_partitions_request_init(&q);
    kp_create_partitions_request_create_partitions_topic_init(&t);
    t.name = slice_str(name);
    t.count = count;
    t.assignments_count = -1; // the controller places them
    q.topics = &t;
    q.topics_count = 1;
    q.timeout_ms = TOPICS_WAIT_MS;
    q.validate_only = validate_only;
    const named_topic before = validate_only ? (named_topic){0} : look_at(a, t.name);
    int rc;
    int64_t since_ms = 0;
    do
        rc = admin_call(a, KP_API_CREATE_PARTITIONS, &q, &r);
    while (rc == 0 && r.results_count == 1 && r.results[0].error_code == KE_THROTTLING_QUOTA_EXCEEDED &&
           admin_report(a, admin_wait_for_quota(a, r.throttle_time_ms, &since_ms)) == ADMIN_OK);
    if (rc)
        return admin_failed(a, rc);
    if (a->was_repeated && r.results_count == 1 && r.results->error_code == KE_INVALID_PARTITIONS &&
        before.partitions_count > 0 && before.partitions_count < count &&
        await_change(a, &before).partitions_count == count)
        return ADMIN_OK;
    for (int32_t i = 0; i < r.results_count; i++)
        if (r.results[i].error_code)
            return admin_refusal(a, r.results[i].name, r.results[i].error_code, r.results[i].error_message);
    return ADMIN_OK;
}

static int set_partitions(struct admin *a, const char *name, int32_t count)
{
    bool dry_run = args_flag(&a->args, "dry-run");
    int status = dry_run ? ADMIN_OK : topics_add_partitions(a, name, count, false);
    if (status == ADMIN_OK && !a->json)
        printf("%s %s: %d partitions\n", dry_run ? "would change" : "changed", name, count);
    return status;
}

struct alteration {
    const char *topic;
    int32_t partitions, factor; // 0: stay as they are
    struct kp_incremental_alter_configs_request_alter_configs_resource configs;
    bool orders_min_isr;        // the moves need not ask about a pause of writes
    struct min_isr_order order; // if so
};

// The real plan repeats its warnings, so only a plan that fails is heard.
static int try_factor(struct admin *a, const struct alteration *c)
{
    bool needed = false;
    struct kp_alter_move_plan_request options;
    int status = moves_request(a, MOVE_PLAN_START, &options);
    return status != ADMIN_OK || moves_can_set_factor(a, c->topic, c->factor)
               ? status
               : moves_start_factor(a, c->topic, c->factor, true, &needed);
}

// A single step is refused as a whole, and needs no trial.
static int validate_steps(struct admin *a, struct alteration *c)
{
    bool several = (c->partitions > 0) + (c->factor > 0) + (c->configs.configs_count > 0) > 1;
    int status = ADMIN_OK;
    if (c->partitions > 0 && (several || impact_report_is_wanted(a)))
        status = topics_add_partitions(a, c->topic, c->partitions, true);
    if (status == ADMIN_OK && several && c->configs.configs_count > 0)
        status = configs_send(a, &c->configs, true);
    if (status == ADMIN_OK && several && c->factor > 0)
        status = try_factor(a, c);
    if (status != ADMIN_OK && several)
        (void)admin_refused(a, "nothing was changed");
    return status;
}

// Changes nothing, and ends with the question at a terminal.
static int prepare_alteration(struct admin *a, struct alteration *c)
{
    int status =
        configs_from_options(a, CONFIG_RESOURCE_TOPIC, c->topic, "config", "delete-config", &c->configs);
    if (status != ADMIN_OK || (status = validate_steps(a, c)) != ADMIN_OK)
        return status;
    if (c->partitions > 0 && impact_report_is_wanted(a)) {
        impact_report_add(
            a,
            &(struct impact_change){IMPACT_ADD_PARTITIONS, slice_str(c->topic), .amount = c->partitions,
                                    .partitions_count = look_at(a, slice_str(c->topic)).partitions_count},
            NULL);
    }
    c->orders_min_isr = c->factor > 0 && (c->partitions > 0 || min_isr_find(&c->configs) >= 0);
    if (c->orders_min_isr)
        status = admin_report(a, min_isr_plan(a, ADMIN_NEEDED, c->topic, c->factor, &c->configs, &c->order));
    if (status == ADMIN_OK && c->configs.configs_count > 0)
        status = configs_assess(a, &c->configs);
    if (status == ADMIN_OK && c->factor > 0 && impact_report_is_wanted(a))
        impact_of_replicas(a, c->topic, IMPACT_ALL_PARTITIONS, c->factor);
    if (status != ADMIN_OK)
        return status;
    if (c->order.pauses)
        min_isr_warn(a, c->topic, c->order.meanwhile, c->order.complete);
    bool agreed = (!c->order.pauses || min_isr_confirm_pause(a)) && impact_report_confirm(a);
    return agreed ? ADMIN_OK : admin_refused(a, "nothing was changed");
}

static int change_factor(struct admin *a, const struct alteration *c)
{
    bool dry_run = args_flag(&a->args, "dry-run");
    int status = moves_set_factor(a, c->topic, c->factor, c->orders_min_isr);
    if (status == ADMIN_OK && !dry_run)
        status = min_isr_finish(a, &c->order);
    if (status == ADMIN_OK && c->order.waits && !a->json)
        printf("%s %s: " MIN_ISR_KEY ", after the copy\n", dry_run ? "would change" : "changed", c->topic);
    return status;
}

static int topics_alter(struct admin *a)
{
    int64_t partitions, factor;
    struct kp_alter_move_plan_request limits;
    const char *name = admin_need(a, "topic");
    if (!name)
        return ADMIN_USAGE;
    if (!args_number(&a->args, "partitions", 1, INT32_MAX, 0, &partitions) ||
        !args_number(&a->args, "replication-factor", 1, INT16_MAX, 0, &factor))
        return admin_usage(a, "%s", a->args.error);
    bool configs = args_value(&a->args, "config") || args_value(&a->args, "delete-config");
    if (!partitions && !configs && !factor)
        return admin_usage(a, "--partitions, --replication-factor, --config or --delete-config is needed");
    if (partitions && strcmp(name, TOPIC_CONSUMER_OFFSETS) == 0)
        return admin_refused(
            a, "groups would lose their offsets if %s got more partitions; nothing was changed", name);
    if (partitions && strcmp(name, TOPIC_TRANSACTION_STATE) == 0)
        return admin_refused(
            a, "producers would lose their transactions if %s got more partitions; nothing was changed",
            name);
    if (partitions && strcmp(name, TOPIC_SHARE_GROUP_STATE) == 0)
        return admin_refused(
            a, "share groups would lose their state if %s got more partitions; nothing was changed", name);
    int status = moves_request(a, MOVE_PLAN_START, &limits); // a bad --throttle must change nothing
    struct alteration c = {.topic = name, .partitions = (int32_t)partitions, .factor = (int32_t)factor};
    if (status == ADMIN_OK)
        status = prepare_alteration(a, &c);
    if (status == ADMIN_OK && c.configs.configs_count > 0)
        status = configs_carry_out(a, &c.configs);
    // New partitions are final. Only the moves follow them, since their plan has to include them.
    if (status == ADMIN_OK && c.partitions > 0)
        status = set_partitions(a, name, c.partitions);
    if (status == ADMIN_OK && c.factor > 0)
        return change_factor(a, &c);
    if (status == ADMIN_OK && a->json)
        status = admin_print_json(impact_report_attach(
            a, json_pack("{s:s, s:b}", "topic", name, "dry_run", args_flag(&a->args, "dry-run"))));
    return status;
}

static const struct args_option list_options[] = {
    {"topic", "NAME", "a topic, or a pattern such as 'ord*'; repeatable (default: all)"},
    NAMES_REGEX_OPTION,
    {"internal", NULL, "include internal topics"},
    {"ids", NULL, "show the topic ids instead of the rates"},
    {"size", NULL, "add sizes and rates to JSON output too"},
    {0},
};
static const struct args_option create_options[] = {
    {"topic", "NAME", "the topic (required); repeatable"},
    {"partitions", "N", "number of partitions (default: num.partitions)"},
    {"replication-factor", "N", "replicas per partition (default: one for each broker, up to 3)"},
    {"replica-assignment", "LIST", "the brokers of each partition, such as 1:2,2:3"},
    {"config", "KEY=VALUE", "set a topic config; repeatable"},
    {"if-not-exists", NULL, "succeed if the topic already exists"},
    {0},
};
static const struct args_option describe_options[] = {
    {"topic", "NAME", "the topic or a pattern; name several as operands (default: all)"},
    NAMES_REGEX_OPTION,
    {"unhealthy", NULL, "show only offline and under-replicated partitions"},
    {"size", NULL, "add sizes and rates to JSON output too"},
    {0},
};
static const struct args_option delete_options[] = {
    {"topic", "NAME", "the topic, or a pattern such as 'tmp-*' (required); repeatable"},
    NAMES_REGEX_OPTION,
    {"if-exists", NULL, "succeed if the topic does not exist"},
    {0},
};
static const struct args_option alter_options[] = {
    {"topic", "NAME", "the topic (required)"},
    {"partitions", "N", "the new, higher number of partitions"},
    {"replication-factor", "N", "the new number of replicas per partition"},
    MOVE_OPTIONS,
    {"config", "KEY=VALUE", "set a topic config; repeatable"},
    {"delete-config", "KEY", "restore the default; repeatable"},
    {0},
};
static const struct args_option offsets_options[] = {
    {"topic", "NAME", "the topic (required)"},
    {"at", "TIME",
     "also show the first offset from this time on, or with max-timestamp the one with the latest time"},
    {0},
};

const struct admin_verb topics_verbs[] = {
    {{.name = "topics list",
      .flags = ADMIN_TABLES,
      .positional = "[TOPIC]...",
      .purpose = "list the topics with their sizes and rates",
      .options = list_options,
      .example = "kraft-admin topics list"},
     topics_list},
    {{.name = "topics create",
      .flags = ADMIN_CHANGES,
      .positional = "TOPIC...",
      .purpose = "create topics",
      .options = create_options,
      .example = "kraft-admin topics create orders -p 12 -r 3 -c retention.ms=7d"},
     topics_create},
    {{.name = "topics describe",
      .flags = ADMIN_TABLES,
      .positional = "[TOPIC]...",
      .operands_repeat = true,
      .purpose = "show partitions with their replicas and rates, and config overrides",
      .options = describe_options,
      .example = "kraft-admin topics describe orders"},
     topics_describe},
    {{.name = "topics delete",
      .positional = "TOPIC...",
      .purpose = "delete topics and their records",
      .options = delete_options,
      .flags = ADMIN_CHANGES | ADMIN_DELETES,
      .example = "kraft-admin topics delete orders"},
     topics_delete},
    {{.name = "topics alter",
      .operands_first = true,
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "TOPIC",
      .purpose = "add partitions, or change the replication factor or configs",
      .options = alter_options,
      .example = "kraft-admin topics alter orders --config retention.ms=1h"},
     topics_alter},
    {{.name = "topics offsets",
      .flags = ADMIN_TABLES,
      .positional = "TOPIC",
      .purpose = "show the start and end offset of each partition",
      .options = offsets_options,
      .example = "kraft-admin topics offsets orders --output json"},
     topics_offsets},
    {.run = NULL},
};
