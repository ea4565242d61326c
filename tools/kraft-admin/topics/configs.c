// SPDX-License-Identifier: Apache-2.0
// kraft-admin configs: describe and alter the configs of topics, brokers and groups.
#include "tools/kraft-admin/topics/configs.h"

#include <ctype.h>

#include "core/base/quantity.h"
#include "core/config/check.h"
#include "core/config/key.h"
#include "core/protocol/gen/describe_configs_request.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/security/force.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/topics/impact_facts.h"
#include "core/config/cleanup_pause.h"

#define TOPICS_PER_REQUEST 200 // each has about 50 configs
#define UNDO_RECORDS 20        // that a lowered retention may add
#define SOURCE_TOPIC 1         // where a value comes from, as DescribeConfigs says it
#define SOURCE_CLUSTER 3
#define SOURCE_GROUP 8

typedef struct kp_incremental_alter_configs_request_alter_configs_resource config_changes;

static const char *source_name(int source)
{
    static const char *const names[] = {
        "unknown", "topic",         "broker",         "cluster", "server.properties",
        "default", "broker logger", "client metrics", "group"};
    return source >= 0 && source < (int)(sizeof(names) / sizeof(names[0])) ? names[source] : "unknown";
}

// ---- units

static bool ends_with(const char *text, const char *end)
{
    return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

// The milliseconds in the unit of a time key; 0 for other keys.
static int64_t time_unit_of(const char *key)
{
    static const struct {
        const char *suffix;
        int64_t ms;
    } times[] = {{".ms", 1}, {".seconds", 1000}, {".minutes", 60000}, {".hours", 3600000}};
    for (size_t i = 0; i < sizeof times / sizeof *times; i++)
        if (ends_with(key, times[i].suffix))
            return times[i].ms;
    return 0;
}

static bool is_size(const char *key)
{
    return strstr(key, "bytes") || ends_with(key, "throttled.rate") || ends_with(key, "buffer.size");
}

json_t *configs_value_json(struct admin *a, struct slice name, struct slice value)
{
    const char *key = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(name));
    int64_t number = 0, ms = 0, unit = time_unit_of(key);
    if (a->json || value.len == 0 || !config_read_long(value, &number) || number == INT64_MAX)
        return admin_text(value);
    if (!__builtin_mul_overflow(number, unit, &ms) && ms >= 60 * unit && ms >= 1000)
        return json_sprintf("%lld (%s)", (long long)number, units_period(ms).text);
    if (unit == 0 && is_size(key) && number >= 1000)
        return json_sprintf("%lld (%s)", (long long)number, units_bytes(number).text);
    return admin_text(value);
}

// ---- reading

// Id of the broker that a resource names; -1: of none.
static node_id broker_of(struct slice name)
{
    int64_t id = 0;
    for (size_t i = 0; i < name.len && id <= INT32_MAX; i++) {
        if (name.data[i] < '0' || name.data[i] > '9')
            return -1;
        id = 10 * id + (name.data[i] - '0');
    }
    return name.len > 0 && id <= INT32_MAX ? (node_id)id : -1;
}

// A broker describes and validates only its own configs and loggers. Stored configs of a broker that is down
// can be changed through any other, and a controller listener, which has no Metadata API, is used directly.
static int call_owner(struct admin *a, struct admin_patience patience, int8_t type, struct slice name,
                      int api, const void *q, void *r)
{
    struct kclient_conn *conn;
    node_id id =
        type == CONFIG_RESOURCE_BROKER || type == CONFIG_RESOURCE_BROKER_LOGGER ? broker_of(name) : -1;
    int rc = id < 0 ? ERR_UNSUPPORTED : kclient_node_within(a->client, patience.limits, id, &conn, &a->err);
    if (rc == 0)
        return kclient_call_within(conn, patience.limits, api, -1, q, r, &a->arena, &a->err);
    bool stored = type == CONFIG_RESOURCE_BROKER && api == KP_API_INCREMENTAL_ALTER_CONFIGS;
    return stored || rc == ERR_UNSUPPORTED ? admin_call_within(a, patience, api, q, r) : rc;
}

struct admin_result configs_fetch(struct admin *a, struct admin_patience patience, int8_t type,
                                  struct slice name, bool documentation,
                                  struct kp_describe_configs_response *r)
{
    struct kp_describe_configs_request q;
    struct kp_describe_configs_request_describe_configs_resource resource;
    kp_describe_configs_request_init(&q);
    kp_describe_configs_request_describe_configs_resource_init(&resource);
    resource.resource_type = type;
    resource.resource_name = name;
    resource.configuration_keys_count = -1; // all
    q.resources = &resource;
    q.resources_count = 1;
    q.include_documentation = documentation;
    q.include_synonyms = a->json;
    int rc = call_owner(a, patience, type, name, KP_API_DESCRIBE_CONFIGS, &q, r);
    if (rc)
        return admin_failure_of_call(a, rc);
    for (int32_t i = 0; i < r->results_count; i++)
        if (r->results[i].error_code)
            return admin_failure_of_refusal(a, name.len ? name : SLICE_LIT("all brokers"),
                                            r->results[i].error_code, r->results[i].error_message);
    if (r->results_count != 1)
        return admin_failure(a, SLICE_FMT ": missing from the response", SLICE_ARG(name));
    return ADMIN_SUCCESS;
}

static void take_own(const struct kp_describe_configs_response_describe_configs_result *r, int source,
                     json_t *out)
{
    for (int32_t i = 0; i < r->configs_count; i++)
        if (r->configs[i].config_source == source)
            json_object_setn_new(out, (const char *)r->configs[i].name.data, r->configs[i].name.len,
                                 admin_text(r->configs[i].value));
}

static struct admin_result own_configs(struct admin *a, int8_t type, int source, struct slice name,
                                       json_t *out)
{
    struct kp_describe_configs_response r;
    struct admin_result result = configs_fetch(a, ADMIN_NEEDED, type, name, false, &r);
    if (!result.failed)
        take_own(r.results, source, out);
    return result;
}

void configs_fetch_topics(struct admin *a, struct admin_patience patience,
                          const struct kp_metadata_response_metadata_response_topic *topics, size_t count,
                          struct kp_describe_configs_response *r)
{
    struct kp_describe_configs_request q = {.resources =
                                                arena_alloc(&a->arena, (count + 1) * sizeof *q.resources),
                                            .resources_count = (int32_t)count};
    for (size_t i = 0; i < count; i++)
        q.resources[i] = (struct kp_describe_configs_request_describe_configs_resource){
            .resource_type = CONFIG_RESOURCE_TOPIC,
            .resource_name = topics[i].name,
            .configuration_keys_count = -1};
    if (count == 0 || admin_call_within(a, patience, KP_API_DESCRIBE_CONFIGS, &q, r) != 0)
        *r = (struct kp_describe_configs_response){0};
}

const struct kp_describe_configs_response_describe_configs_result *
configs_find_topic(const struct kp_describe_configs_response *r, struct slice topic)
{
    for (int32_t i = 0; i < r->results_count; i++)
        if (r->results[i].resource_type == CONFIG_RESOURCE_TOPIC && r->results[i].error_code == KE_NONE &&
            slice_equal(r->results[i].resource_name, topic))
            return &r->results[i];
    return NULL;
}

void configs_read_ahead(struct admin *a, json_t *topics, json_t *following)
{
    struct arena scratch = {0};
    struct kclient_conn *conn = NULL;
    for (void *it = json_object_iter(topics); it; arena_reset(&scratch)) {
        struct kp_describe_configs_request q = {
            .resources = arena_alloc(&scratch, TOPICS_PER_REQUEST * sizeof *q.resources)};
        struct kp_describe_configs_response r;
        for (; it && q.resources_count < TOPICS_PER_REQUEST; it = json_object_iter_next(topics, it))
            q.resources[q.resources_count++] = (struct kp_describe_configs_request_describe_configs_resource){
                .resource_type = CONFIG_RESOURCE_TOPIC,
                .resource_name = slice_str(json_object_iter_key(it)),
                .configuration_keys_count = -1};
        if (kclient_any(a->client, &conn, &a->err) != 0 ||
            kclient_call(conn, KP_API_DESCRIBE_CONFIGS, -1, &q, &r, &scratch, &a->err) != 0)
            break;
        for (int32_t i = 0; i < r.results_count; i++) {
            void *asked = json_object_iter_at(
                topics, arena_printf(&scratch, SLICE_FMT, SLICE_ARG(r.results[i].resource_name)));
            if (!asked || r.results[i].error_code != KE_NONE)
                continue;
            if (following && kp_tag_has(&r.results[i].unknown_tags, KP_TAG_DEFAULT_FACTOR))
                json_object_set_new(following, json_object_iter_key(asked), json_true());
            json_object_iter_set_new(topics, asked, json_object());
            take_own(&r.results[i], SOURCE_TOPIC, json_object_iter_value(asked));
        }
    }
    arena_fini(&scratch);
}

struct admin_result configs_of_topic(struct admin *a, const json_t *read_ahead, struct slice topic,
                                     json_t *out)
{
    if (json_object_update(out, json_object_getn(read_ahead, (const char *)topic.data, topic.len)) == 0)
        return ADMIN_SUCCESS;
    return own_configs(a, CONFIG_RESOURCE_TOPIC, SOURCE_TOPIC, topic, out);
}

struct admin_result configs_of_group(struct admin *a, struct slice group, json_t *out)
{
    return own_configs(a, CONFIG_RESOURCE_GROUP, SOURCE_GROUP, group, out);
}

struct admin_result configs_value(struct admin *a, struct admin_patience patience, int8_t type,
                                  const char *name, const char *key, struct slice *out)
{
    struct kp_describe_configs_response r;
    struct admin_result result = configs_fetch(a, patience, type, slice_str(name), false, &r);
    *out = SLICE_NULL;
    for (int32_t i = 0; !result.failed && i < r.results[0].configs_count; i++)
        if (slice_equal_str(r.results[0].configs[i].name, key))
            *out = r.results[0].configs[i].value;
    return result;
}

// Which resource the options name. False: none, or several; an error was printed.
static bool resource_of(struct admin *a, int8_t *type, const char **name)
{
    static const struct {
        const char *option;
        int8_t type;
    } kinds[] = {{"topic", CONFIG_RESOURCE_TOPIC},
                 {"broker", CONFIG_RESOURCE_BROKER},
                 {"broker-logger", CONFIG_RESOURCE_BROKER_LOGGER},
                 {"group", CONFIG_RESOURCE_GROUP},
                 {"client-metrics", CONFIG_RESOURCE_CLIENT_METRICS}};
    int found = 0;
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
        if (args_value(&a->args, kinds[i].option)) {
            *type = kinds[i].type;
            *name = args_value(&a->args, kinds[i].option);
            found++;
        }
    }
    if (args_flag(&a->args, "all-brokers")) {
        *type = CONFIG_RESOURCE_BROKER;
        *name = "";
        found++;
    }
    if (found != 1)
        (void)admin_usage(
            a,
            "one of --topic, --broker, --all-brokers, --broker-logger, --group, --client-metrics is needed");
    return found == 1;
}

// Every place that sets the key or one that it falls back on, the strongest first.
static json_t *synonyms_json(const struct kp_describe_configs_response_describe_configs_resource_result *c)
{
    json_t *rows = json_array();
    for (int32_t i = 0; i < c->synonyms_count; i++)
        json_array_append_new(rows, json_pack("{s:o, s:o, s:s}", "key", admin_text(c->synonyms[i].name),
                                              "value", admin_text(c->synonyms[i].value), "source",
                                              source_name(c->synonyms[i].source)));
    return rows;
}

static void warn_in_vain(const struct admin *a, struct slice node, struct slice key, struct slice why)
{
    fprintf(stderr,
            "kraft-admin %s: warning: " SLICE_FMT " has no effect on node " SLICE_FMT ": " SLICE_FMT "\n",
            a->verb, SLICE_ARG(key), SLICE_ARG(node), SLICE_ARG(why));
}

static int configs_describe(struct admin *a)
{
    struct kp_describe_configs_response r;
    int8_t type;
    const char *name, *key = args_value(&a->args, "key");
    bool all = args_flag(&a->args, "all") || key, docs = args_flag(&a->args, "docs");
    bool found = false, any_overruled = false;
    if (!resource_of(a, &type, &name))
        return ADMIN_USAGE;
    int status = admin_report(a, configs_fetch(a, ADMIN_NEEDED, type, slice_str(name), docs, &r));
    if (status)
        return status;
    json_t *rows = json_array();
    for (int32_t i = 0; i < r.results[0].configs_count; i++) {
        const struct kp_describe_configs_response_describe_configs_resource_result *c =
            &r.results[0].configs[i];
        bool own =
            c->config_source >= SOURCE_TOPIC && c->config_source <= SOURCE_GROUP && c->config_source != 5;
        if (c->config_source == SOURCE_CLUSTER && slice_equal_str(c->name, "min.insync.replicas") &&
            slice_equal_str(c->value, "1"))
            own = false; // the default, which the controller writes out for eligible leader replicas
        struct slice overruled = kp_tag_get(&c->unknown_tags, KP_TAG_STORED_DEFAULT);
        if ((key && !slice_equal_str(c->name, key)) || (!all && !own && slice_is_null(overruled)))
            continue;
        found = true;
        struct slice in_vain = kp_tag_get(&c->unknown_tags, KP_TAG_NO_EFFECT);
        if (!slice_is_null(in_vain))
            warn_in_vain(a, slice_str(name), c->name, in_vain);
        any_overruled |= !slice_is_null(overruled);
        json_array_append_new(
            rows,
            json_pack("{s:o, s:o, s:s, s:b, s:b, s:o, s:o, s:o, s:o}", "key", admin_text(c->name), "value",
                      configs_value_json(a, c->name, c->value), "source", source_name(c->config_source),
                      "read_only", c->read_only, "sensitive", c->is_sensitive, "documentation",
                      admin_text(c->documentation), "synonyms", synonyms_json(c), "no_effect",
                      admin_text(in_vain), "why", admin_text(overruled)));
    }
    admin_sort(rows, "key");
    struct view view = {.columns = {{"KEY", "{key}"},
                                    {TABLE_VITAL "VALUE", "{value}{sensitive?(hidden):}"},
                                    {"FROM", "{source}"},
                                    {docs ? "MEANING" : NULL, "{documentation}"}}};
    if (any_overruled)
        view.columns[docs ? 4 : 3] = (struct view_column){"WHY", "{why|-}"};
    (void)admin_print(a, rows, &view);
    const char *similar = key && type != CONFIG_RESOURCE_BROKER_LOGGER
                              ? config_nearest((enum config_kind)type, slice_str(key))
                              : NULL;
    return found || !key ? ADMIN_OK
                         : admin_refused(a, "there is no config %s%s%s", key,
                                         similar ? "; did you mean " : "", similar ? similar : "");
}

// ---- changing

static void warn_unknown(const struct admin *a, struct slice key)
{
    const char *similar = config_nearest(CONFIG_KIND_BROKER, key);
    fprintf(stderr, "kraft-admin %s: warning: unknown broker config " SLICE_FMT "%s%s\n", a->verb,
            SLICE_ARG(key), similar ? "; did you mean " : "", similar ? similar : "");
}

static void warn_if_ignored(const struct admin *a, struct slice key)
{
    const struct config_key *known = config_find(CONFIG_KIND_BROKER, key);
    if (!known)
        warn_unknown(a, key);
    else if (config_why_ignored(known) && !config_is_read_only(known)) // the server refuses those
        fprintf(stderr, "kraft-admin %s: warning: a dynamic " SLICE_FMT " has no effect: %s\n", a->verb,
                SLICE_ARG(key), config_why_ignored(known));
}

struct slice configs_expand_units(struct admin *a, int8_t type, struct slice key, const char *value)
{
    const struct config_key *known = config_find((enum config_kind)type, key);
    int64_t number;
    bool has_unit = *value && isalpha((unsigned char)value[strlen(value) - 1]); // 1.5 must not become 1 byte
    if (!known || (known->type != CONFIG_LONG && known->type != CONFIG_INT) || !has_unit)
        return slice_str(value);
    int64_t unit = time_unit_of(known->name);
    if (unit > 0)
        return slice_str(quantity_duration(value, &number) && number % unit == 0
                             ? arena_printf(&a->arena, "%lld", (long long)(number / unit))
                             : value);
    return slice_str(is_size(known->name) && quantity_bytes(value, "/s", &number)
                         ? arena_printf(&a->arena, "%lld", (long long)number)
                         : value);
}

struct admin_result configs_set(struct admin *a, struct admin_patience patience, int8_t type,
                                const char *name, const char *key, const char *value)
{
    struct kp_incremental_alter_configs_request_alterable_config config = {
        .name = slice_str(key),
        .config_operation = value ? CONFIGS_OP_SET : CONFIGS_OP_DELETE,
        .value = slice_str(value)};
    struct kp_incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = type, .resource_name = slice_str(name), .configs = &config, .configs_count = 1};
    struct kp_incremental_alter_configs_request q = {.resources = &resource, .resources_count = 1};
    struct kp_incremental_alter_configs_response r;
    int rc = call_owner(a, patience, type, resource.resource_name, KP_API_INCREMENTAL_ALTER_CONFIGS, &q, &r);
    if (rc)
        return admin_failure_of_call(a, rc);
    return r.responses_count > 0 && r.responses[0].error_code
               ? admin_failure_of_refusal(a, config.name, r.responses[0].error_code,
                                          r.responses[0].error_message)
               : ADMIN_SUCCESS;
}

static bool names_pause(const struct kp_incremental_alter_configs_request_alter_configs_resource *changes)
{
    for (int32_t i = 0; i < changes->configs_count; i++)
        if (slice_equal_str(changes->configs[i].name, CLEANUP_PAUSED_KEY))
            return true;
    return false;
}

int configs_send(struct admin *a,
                 struct kp_incremental_alter_configs_request_alter_configs_resource *resource,
                 bool validate_only)
{
    struct kp_incremental_alter_configs_request q = {
        .resources = resource, .resources_count = 1, .validate_only = validate_only};
    struct kp_incremental_alter_configs_response r;
    struct slice name = resource->resource_name;
    if (names_pause(resource)) // configs_assess knows what the held topics lose
        kp_tag_add_flag(&q.unknown_tags, KP_TAG_CLEANUP_HELD, &a->arena);
    if (resource->resource_type == CONFIG_RESOURCE_BROKER)
        force_if_asked(a, &q.unknown_tags);
    int rc =
        call_owner(a, ADMIN_NEEDED, resource->resource_type, name, KP_API_INCREMENTAL_ALTER_CONFIGS, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    for (int32_t i = 0; i < r.responses_count; i++)
        if (r.responses[i].error_code)
            return admin_refusal(a, name.len ? name : SLICE_LIT("all brokers"), r.responses[i].error_code,
                                 r.responses[i].error_message);
    return ADMIN_OK;
}

static struct bulk_size size_of_changes(const struct bulk_change *c)
{
    const config_changes *changes = c->what;
    struct bulk_size size = {.records = UNDO_RECORDS + (size_t)changes->configs_count};
    for (int32_t i = 0; i < changes->configs_count; i++)
        size.bytes += changes->configs[i].name.len + changes->configs[i].value.len;
    return size;
}

static int send_for_topics(struct admin *a, const struct bulk *b, int32_t *throttle_ms)
{
    struct kp_incremental_alter_configs_request q = {
        .resources = arena_alloc(&a->arena, b->count * sizeof *q.resources),
        .resources_count = (int32_t)b->count,
        .validate_only = b->validate_only};
    struct kp_incremental_alter_configs_response r;
    for (size_t i = 0; i < b->count; i++)
        q.resources[i] = *(const config_changes *)b->changes[i]->what;
    int rc = admin_call_within(a, b->patience, KP_API_INCREMENTAL_ALTER_CONFIGS, &q, &r);
    if (rc != 0)
        return rc;
    *throttle_ms = r.throttle_time_ms;
    for (int32_t i = 0; i < r.responses_count; i++)
        bulk_answer(a, bulk_find(b, r.responses[i].resource_name), r.responses[i].error_code,
                    r.responses[i].error_message);
    return 0;
}

struct admin_result configs_send_for_topics(struct admin *a, const struct bulk *b)
{
    return bulk_send(a, &(struct bulk_api){size_of_changes, send_for_topics}, b);
}

int configs_from_options(struct admin *a, int8_t type, const char *name, const char *set, const char *unset,
                         config_changes *out)
{
    struct kp_incremental_alter_configs_request_alter_configs_resource resource;
    struct kp_incremental_alter_configs_request_alterable_config *configs =
        arena_zalloc(&a->arena, 2 * ARGS_OPTIONS_MAX * sizeof(*configs));
    kp_incremental_alter_configs_request_alter_configs_resource_init(&resource);
    resource.resource_type = type;
    resource.resource_name = slice_str(name);
    resource.configs = configs;
    int next = 0;
    for (const char *text; (text = args_each(&a->args, set, &next));) {
        struct kp_incremental_alter_configs_request_alterable_config *c = &configs[resource.configs_count++];
        const char *equals = strchr(text, '=');
        if (!equals)
            return admin_usage(a, "--%s is KEY=VALUE", set);
        c->name = slice_of(text, (size_t)(equals - text));
        c->config_operation = CONFIGS_OP_SET;
        c->value = configs_expand_units(a, type, c->name, equals + 1);
        if (type == CONFIG_RESOURCE_BROKER)
            warn_if_ignored(a, c->name);
    }
    next = 0;
    for (const char *text; (text = args_each(&a->args, unset, &next));) {
        struct kp_incremental_alter_configs_request_alterable_config *c = &configs[resource.configs_count++];
        c->name = slice_str(text);
        c->config_operation = CONFIGS_OP_DELETE;
    }
    *out = resource;
    return ADMIN_OK;
}

int configs_assess(struct admin *a, config_changes *changes)
{
    if (!impact_report_is_wanted(a))
        return ADMIN_OK;
    int status = configs_send(a, changes, true);
    if (status == ADMIN_OK)
        impact_of_configs(a, changes);
    return status;
}

// Null if the node is down, or the user may not describe it.
static struct slice roles_of(struct admin *a, struct slice node)
{
    struct slice key = SLICE_LIT("process.roles");
    struct kp_describe_configs_request_describe_configs_resource resource = {.resource_type =
                                                                                 CONFIG_RESOURCE_BROKER,
                                                                             .resource_name = node,
                                                                             .configuration_keys = &key,
                                                                             .configuration_keys_count = 1};
    struct kp_describe_configs_request q = {.resources = &resource, .resources_count = 1};
    struct kp_describe_configs_response r;
    if (call_owner(a, ADMIN_NEEDED, CONFIG_RESOURCE_BROKER, node, KP_API_DESCRIBE_CONFIGS, &q, &r) != 0 ||
        r.results_count != 1 || r.results[0].configs_count != 1)
        return SLICE_NULL;
    return r.results[0].configs[0].value;
}

static void warn_of_other_role(struct admin *a, const config_changes *changes)
{
    if (changes->resource_type != CONFIG_RESOURCE_BROKER || changes->resource_name.len == 0)
        return;
    struct slice roles = roles_of(a, changes->resource_name);
    bool is_broker = config_list_has(roles, "broker"), is_controller = config_list_has(roles, "controller");
    for (int32_t i = 0; (is_broker || is_controller) && i < changes->configs_count; i++) {
        struct slice name = changes->configs[i].name;
        const struct config_key *key = config_find(CONFIG_KIND_BROKER, name);
        if (key && changes->configs[i].config_operation == CONFIGS_OP_SET &&
            config_is_for_other_role(key, is_broker, is_controller))
            warn_in_vain(a, changes->resource_name, name, slice_str(config_role_advice(key)));
    }
}

int configs_carry_out(struct admin *a, config_changes *changes)
{
    bool dry_run = args_flag(&a->args, "dry-run");
    struct slice name = changes->resource_name.len > 0 ? changes->resource_name : SLICE_LIT("all brokers");
    int status = configs_send(a, changes, dry_run);
    if (status == ADMIN_OK)
        warn_of_other_role(a, changes);
    if (status == ADMIN_OK && !a->json)
        printf("%s " SLICE_FMT ": %d config%s\n", dry_run ? "would change" : "changed", SLICE_ARG(name),
               changes->configs_count, changes->configs_count == 1 ? "" : "s");
    return status;
}

int configs_change(struct admin *a, int8_t type, const char *name, const char *set, const char *unset)
{
    config_changes changes;
    int status = configs_from_options(a, type, name, set, unset, &changes);
    if (status == ADMIN_OK)
        status = configs_assess(a, &changes);
    if (status != ADMIN_OK)
        return status;
    return impact_report_confirm(a) ? configs_carry_out(a, &changes)
                                    : admin_refused(a, "nothing was changed");
}

static int configs_alter(struct admin *a)
{
    int8_t type;
    const char *name;
    if (!resource_of(a, &type, &name))
        return ADMIN_USAGE;
    if (!args_value(&a->args, "set") && !args_value(&a->args, "delete"))
        return admin_usage(a, "--set KEY=VALUE or --delete KEY is needed");
    int status = configs_change(a, type, name, "set", "delete");
    if (status == ADMIN_OK && a->json)
        status = admin_print_json(impact_report_attach(
            a, json_pack("{s:s, s:b}", "resource", name, "dry_run", args_flag(&a->args, "dry-run"))));
    return status;
}

// clang-format off
#define RESOURCE_OPTIONS \
    {"topic", "NAME", "select a topic"}, \
    {"broker", "ID", "select one broker"}, \
    {"all-brokers", NULL, "select the defaults for all brokers"}, \
    {"broker-logger", "ID", "select the log levels of one node"}, \
    {"group", "ID", "select a group"}, \
    {"client-metrics", "NAME", "select a client metrics subscription"}
// clang-format on

static const struct args_option describe_options[] = {
    RESOURCE_OPTIONS,
    {"all", NULL, "include configs that have their default value"},
    {"key", "KEY", "show only this config"},
    {"docs", NULL, "include a description of each config"},
    {0},
};
static const struct args_option alter_options[] = {
    RESOURCE_OPTIONS,
    {"set", "KEY=VALUE", "set a config; times and sizes take units such as 7d or 1GiB; repeatable"},
    {"delete", "KEY", "restore the default; repeatable"},
    FORCE_OPTION,
    {0},
};

const struct admin_verb configs_verbs[] = {
    {{.name = "configs describe",
      .flags = ADMIN_TABLES,
      .positional = "[TOPIC]",
      .purpose = "show configs and their sources",
      .options = describe_options,
      .example = "kraft-admin configs describe --broker 1 --all"},
     configs_describe},
    {{.name = "configs alter",
      .flags = ADMIN_CHANGES,
      .positional = "[TOPIC]",
      .purpose = "set or delete configs",
      .options = alter_options,
      .example = "kraft-admin configs alter orders --set retention.ms=7d"},
     configs_alter},
    {.run = NULL},
};
