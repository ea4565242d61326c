// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics: the table of its commands, create and alter.
#include <stdlib.h>

#include "core/metadata/topic_name.h"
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
    for (int looks = 1; topics_look_at(a, name).error_code == KE_UNKNOWN_TOPIC_OR_PARTITION; looks++)
        if (looks == NEW_TOPIC_LOOKS_MAX || !admin_retry(a, &since_ms))
            return;
}

static json_t *creation_row(const struct kp_create_topics_response_creatable_topic_result *t, bool dry_run)
{
    char id[UUID_TEXT_BYTES];
    uuid_format(t->topic_id, id);
    return json_pack("{s:o, s:s, s:i, s:i, s:b}", "topic", admin_text(t->name), "topic_id", id, "partitions",
                     t->num_partitions, "replication_factor", t->replication_factor, "dry_run", dry_run);
}

static int create_all(struct admin *a, const struct kp_create_topics_request_creatable_topic *shape)
{
    static const struct view view = {.line =
                                         "{dry_run?would create:created} topic {topic}: {partitions} "
                                         "partition{partitions#}, replication factor {replication_factor}"};
    struct bulk b = bulk_create(a, ARGS_OPTIONS_MAX);
    b.count = 0;
    b.validate_only = admin_is_dry(a);
    int next = 0;
    for (const char *name; (name = topics_next_named(a, &next));)
        *b.changes[b.count++] = (struct bulk_change){.name = slice_str(name), .what = shape};
    struct admin_result sent = topics_send_creations(a, &b);
    json_t *rows = json_array();
    for (size_t i = 0; i < b.count; i++) {
        struct bulk_change *c = b.changes[i];
        if (c->state == BULK_MADE)
            json_array_append_new(rows, creation_row(c->answer, b.validate_only));
        else if (c->refusal.error == KE_TOPIC_ALREADY_EXISTS && args_flag(&a->args, "if-not-exists"))
            c->refusal = ADMIN_SUCCESS;
    }
    int status = admin_report(a, bulk_failures(&b, sent));
    if (status != ADMIN_UNREACHABLE && json_array_size(rows) > 0 && !b.validate_only)
        await_topic(a, json_array_get(rows, json_array_size(rows) - 1));
    if (status == ADMIN_UNREACHABLE && json_array_size(rows) == 0)
        json_decref(rows);
    else
        (void)admin_print(a, rows, &view);
    return status;
}

static int topics_create(struct admin *a)
{
    struct kp_create_topics_request_creatable_topic t;
    int64_t partitions, replicas;
    const char *name = admin_need(a, "topic"), *assignment = args_value(&a->args, "replica-assignment");
    if (!name)
        return ADMIN_USAGE;
    if (!args_number(&a->args, "partitions", 1, INT32_MAX, -1, &partitions) ||
        !args_number(&a->args, "replication-factor", 1, INT16_MAX, -1, &replicas))
        return admin_usage(a, "%s", a->args.error);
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
    return create_all(a, &t);
}

// ---- alter

static int add_partitions(struct admin *a, const char *name, int32_t count, bool validate_only)
{
    const struct bulk one = bulk_of_one(a, slice_str(name), &count, validate_only);
    return admin_report(a, bulk_failures(&one, topics_send_partitions(a, &one)));
}

static int set_partitions(struct admin *a, const char *name, int32_t count)
{
    bool dry_run = args_flag(&a->args, "dry-run");
    int status = dry_run ? ADMIN_OK : add_partitions(a, name, count, false);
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
    struct kp_alter_move_plan_request request;
    int status = moves_request(a, MOVE_PLAN_START, &request);
    return status != ADMIN_OK || moves_can_set_factor(a, c->topic, c->factor)
               ? status
               : moves_plan_factor(a, c->factor, &(struct move_topic){.name = slice_str(c->topic)}, 1,
                                   &request);
}

// A single step is refused as a whole, and needs no trial.
static int validate_steps(struct admin *a, struct alteration *c)
{
    bool several = (c->partitions > 0) + (c->factor > 0) + (c->configs.configs_count > 0) > 1;
    int status = ADMIN_OK;
    if (c->partitions > 0 && (several || impact_report_is_wanted(a)))
        status = add_partitions(a, c->topic, c->partitions, true);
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
        impact_report_add(a,
                          &(struct impact_change){
                              IMPACT_ADD_PARTITIONS, slice_str(c->topic), .amount = c->partitions,
                              .partitions_count = topics_look_at(a, slice_str(c->topic)).partitions_count},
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
