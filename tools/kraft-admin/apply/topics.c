// SPDX-License-Identifier: Apache-2.0
// The section `topics` of kraft-admin apply: partitions, replication factors and configs.
#include "tools/kraft-admin/topics/topics.h"

#include <stdlib.h>

#include "core/config/check.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "tools/kraft-admin/apply/scalars.h"
#include "tools/kraft-admin/apply/topics.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/moves/moves.h"
#include "tools/kraft-admin/topics/impact_facts.h"
#include "tools/kraft-admin/topics/min_isr_order.h"
#include "tools/kraft-admin/topics/topic_moves.h"

#define EXACT_DOUBLE_MAX ((int64_t)1 << 53)

typedef struct kp_metadata_response_metadata_response_topic listed_topic;
typedef struct kp_incremental_alter_configs_request_alter_configs_resource config_changes;

// ---- reading

// Spells the value as Kafka does for the key's type.
static const char *config_text(struct apply *p, const struct config_key *key, const struct node *value)
{
    struct strbuf joined = {0};
    int count = 0;
    for (const struct node *n = NULL; (n = apply_next(p, value, n)) != NULL;)
        strbuf_printf(&joined, "%s%s", count++ ? "," : "", n->text);
    const char *text = apply_string(p->a, strbuf_slice(&joined));
    strbuf_fini(&joined);
    bool truth;
    if (key->type == CONFIG_BOOLEAN && scalar_boolean(text, &truth))
        return truth ? "true" : "false";
    bool is_number = key->type == CONFIG_INT || key->type == CONFIG_SHORT || key->type == CONFIG_LONG ||
                     key->type == CONFIG_DOUBLE;
    return is_number ? apply_number_text(p, value->place, text) : text;
}

static void read_config(struct apply *p, const struct node *n, struct topic *t)
{
    struct slice name = slice_str(n->key);
    const struct config_key *key = config_find(CONFIG_KIND_TOPIC, name);
    if (!key && config_removed(name)) {
        if (p->fit == APPLY_FIT_DEV)
            apply_warn(p, n->place, "%s is skipped, because it was removed in Kafka 4.0", n->key);
        else
            apply_error(p, n->place, "%s was removed in Kafka 4.0. %s", n->key, config_removed(name));
        return;
    }
    if (!key) {
        const char *similar = config_nearest(CONFIG_KIND_TOPIC, name);
        apply_error(p, n->place, "unknown topic config '%s'%s%s", n->key, similar ? "; did you mean " : "",
                    similar ? similar : "");
        return;
    }
    int failures = p->failures;
    struct slice value = configs_expand_units(p->a, CONFIG_RESOURCE_TOPIC, name, config_text(p, key, n));
    struct errmsg why;
    if (p->failures == failures && config_check(key, value, &why) != 0)
        apply_error(p, n->place, "%s", why.text);
    t->configs[t->configs_count++] =
        (struct kp_create_topics_request_creatable_topic_config){.name = name, .value = value};
}

static void read_topic(struct apply *p, const struct node *map, void *entry)
{
    struct topic *t = entry;
    t->map = map;
    t->name = apply_text(p, map, "name");
    t->partitions = (int32_t)apply_number(p, map, "partitions", 1, INT32_MAX);
    t->factor = (int32_t)apply_number(p, map, "replicationFactor", 1, INT16_MAX);
    const struct node *configs = apply_pairs(p, map, "configs");
    size_t count = 0;
    for (const struct node *n = configs; n; n = n->next)
        count++;
    t->configs = arena_alloc(&p->a->arena, count * sizeof *t->configs + 1);
    for (const struct node *n = configs; n; n = n->next)
        read_config(p, n, t);
    struct slice name = slice_str(t->name);
    if (!t->name)
        apply_error(p, map->place, "a topic needs a name");
    else if (topic_name_check(name))
        apply_error(p, map->place, "invalid topic name '%s': %s", t->name, topic_name_check(name));
    else if (topic_name_is_internal(name))
        apply_error(p, map->place, "%s is an internal topic, which the brokers manage", t->name);
    else
        apply_declare(p, map->place, "topic", t->name);
}

// ---- requests

const struct kp_create_topics_request_creatable_topic *apply_creation_of(struct admin *a,
                                                                         const struct topic *t)
{
    const struct kp_create_topics_request_creatable_topic created = {
        .num_partitions = t->partitions ? t->partitions : -1,
        .replication_factor = (int16_t)(t->factor ? t->factor : -1),
        .configs = t->configs,
        .configs_count = t->configs_count};
    return arena_dup(&a->arena, &created, sizeof created);
}

static int send_final_min_isr(struct admin *a, const void *request, bool validate_only)
{
    return validate_only ? ADMIN_OK : min_isr_finish(a, request);
}

// ---- comparing

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const listed_topic *)a)->name, ((const listed_topic *)b)->name);
}

static struct admin_result list_topics(struct admin *a, struct kp_metadata_response *out)
{
    struct admin_result result = admin_metadata(a, ADMIN_NEEDED, NULL, out);
    if (!result.failed && out->topics_count > 0)
        qsort(out->topics, (size_t)out->topics_count, sizeof *out->topics, by_name);
    return result;
}

// 0 if the partitions differ, as they do while replicas move.
static int32_t factor_of(const listed_topic *t)
{
    for (int32_t i = 1; i < t->partitions_count; i++)
        if (t->partitions[i].replica_nodes_count != t->partitions[0].replica_nodes_count)
            return 0;
    return t->partitions_count > 0 ? t->partitions[0].replica_nodes_count : 0;
}

// The controller sets and removes these while it moves replicas.
static bool belongs_to_moves(const char *key)
{
    return strstr(key, ".replication.throttled.replicas") != NULL;
}

// Leaving the key out of a file does not lift the protection.
static bool protects(const char *key, const json_t *value)
{
    return strcmp(key, PROTECTED_KEY) == 0 && protection_is_on(slice_str(json_string_value(value)));
}

// A server may return a value in another spelling than it was given.
static bool same_value(struct slice name, struct slice x, struct slice y)
{
    const struct config_key *key = config_find(CONFIG_KIND_TOPIC, name);
    struct slice item_x, item_y;
    int64_t long_x, long_y;
    double double_x, double_y;
    bool bool_x, bool_y;
    if (config_read_long(x, &long_x) && config_read_long(y, &long_y))
        return long_x == long_y;
    if (key->type == CONFIG_DOUBLE && config_read_double(x, &double_x) && config_read_double(y, &double_y))
        return double_x == double_y;
    if (config_read_bool(x, &bool_x) && config_read_bool(y, &bool_y))
        return bool_x == bool_y;
    for (;;) {
        bool more_x = config_list_next(&x, &item_x), more_y = config_list_next(&y, &item_y);
        if (!more_x || !more_y || !slice_equal(item_x, item_y))
            return !more_x && !more_y;
    }
}

// A null `value` deletes the config.
static void change_config(config_changes *changes, const char *key, struct slice value)
{
    changes->configs[changes->configs_count++] =
        (struct kp_incremental_alter_configs_request_alterable_config){
            .name = slice_str(key),
            .config_operation = slice_is_null(value) ? CONFIGS_OP_DELETE : CONFIGS_OP_SET,
            .value = value};
}

static bool declares_config(const struct topic *t, const char *key)
{
    for (int32_t i = 0; i < t->configs_count; i++)
        if (slice_equal_str(t->configs[i].name, key))
            return true;
    return false;
}

// `own` has the configs that the topic sets now.
static config_changes compare_configs(struct apply *p, const struct topic *t, json_t *own)
{
    config_changes changes = {.resource_type = CONFIG_RESOURCE_TOPIC, .resource_name = slice_str(t->name)};
    changes.configs = arena_alloc(&p->a->arena, ((size_t)t->configs_count + json_object_size(own) + 1) *
                                                    sizeof *changes.configs);
    const char *key;
    json_t *value;
    for (int32_t i = 0; i < t->configs_count; i++) {
        key = (const char *)t->configs[i].name.data;
        const char *old = json_string_value(json_object_get(own, key));
        if (!old || !same_value(t->configs[i].name, slice_str(old), t->configs[i].value))
            change_config(&changes, key, t->configs[i].value);
    }
    json_object_foreach(own, key, value)
    {
        if (p->prune[APPLY_CONFIGS] && !belongs_to_moves(key) && !protects(key, value) &&
            !declares_config(t, key))
            change_config(&changes, apply_string(p->a, slice_str(key)), SLICE_NULL);
    }
    return changes;
}

static void add_config_change(struct apply *p, const struct topic *t, const char *key, const char *old,
                              struct slice value, const char *when)
{
    bool deletes = slice_is_null(value);
    apply_add_change(p, deletes ? "delete" : "change", "config", t->name,
                     arena_printf(&p->a->arena, "%s: %s -> %s%s", key, old ? old : "(default)",
                                  deletes ? "(default)" : apply_string(p->a, value), when));
}

static void plan_configs(struct apply *p, const struct topic *t, const config_changes *changes,
                         const json_t *own)
{
    if (changes->configs_count == 0)
        return;
    for (int32_t i = 0; i < changes->configs_count; i++) {
        const char *key = (const char *)changes->configs[i].name.data;
        add_config_change(p, t, key, json_string_value(json_object_get(own, key)), changes->configs[i].value,
                          "");
    }
    apply_add_step(p, (struct apply_step){.batch = APPLY_ALTER_CONFIGS,
                                          .name = changes->resource_name,
                                          .request = arena_dup(&p->a->arena, changes, sizeof *changes),
                                          .validates = true,
                                          .place = t->map->place});
}

static void plan_min_isr(struct apply *p, const struct topic *t, const struct min_isr_order *order,
                         const json_t *own)
{
    if (order->pauses && p->assesses) {
        min_isr_warn(p->a, t->name, order->meanwhile, order->complete);
        p->pauses_writes = true;
    }
    if (!order->waits)
        return;
    add_config_change(p, t, MIN_ISR_KEY, json_string_value(json_object_get(own, MIN_ISR_KEY)), order->final,
                      ", once the replicas are copied");
    apply_add_step(p, (struct apply_step){.send = send_final_min_isr,
                                          .request = arena_dup(&p->a->arena, order, sizeof *order),
                                          .validates = true,
                                          .phase = APPLY_AFTER_MOVES,
                                          .place = t->map->place});
}

static bool compares_configs(const struct apply *p, const struct topic *t)
{
    return t->configs_count > 0 || p->prune[APPLY_CONFIGS];
}

static void compare_configs_and_order(struct apply *p, const struct topic *t, const listed_topic *now,
                                      const json_t *configs)
{
    json_t *own = json_object();
    apply_locate(p, t->map->place);
    struct admin_result result =
        compares_configs(p, t) ? configs_of_topic(p->a, configs, slice_str(t->name), own) : ADMIN_SUCCESS;
    config_changes changes = compare_configs(p, t, own);
    struct min_isr_order order = {0};
    if (!result.failed && !p->needs_no_order)
        result = min_isr_plan(p->a, apply_patience(p), t->name, t->factor == factor_of(now) ? 0 : t->factor,
                              &changes, &order);
    p->needs_no_order |= order.is_needless;
    if (apply_check_result(p, result)) {
        plan_configs(p, t, &changes, own);
        plan_min_isr(p, t, &order, own);
    }
    json_decref(own);
}

// A topic that `follows` the cluster must be told even the factor that it has, or it would grow, and the next
// run would take those replicas away again.
static void compare_topic(struct apply *p, const struct topic *t, const listed_topic *now,
                          const json_t *configs, bool follows)
{
    struct admin *a = p->a;
    struct apply_step step = {.name = slice_str(t->name), .validates = true};
    compare_configs_and_order(p, t, now, configs);
    if (t->partitions && t->partitions != now->partitions_count) {
        step.batch = APPLY_ADD_PARTITIONS;
        step.request = &t->partitions;
        step.place = document_get(t->map, "partitions")->place;
        apply_locate(p, step.place);
        if (apply_check_result(
                p, t->partitions > now->partitions_count
                       ? ADMIN_SUCCESS
                       : admin_failure(a, "%s has %d partitions, and partitions cannot be removed", t->name,
                                       now->partitions_count))) {
            apply_add_change(
                p, "change", "topic", t->name,
                arena_printf(&a->arena, "partitions: %d -> %d", now->partitions_count, t->partitions));
            impact_report_add(a,
                              &(struct impact_change){IMPACT_ADD_PARTITIONS, slice_str(t->name),
                                                      .amount = t->partitions,
                                                      .partitions_count = now->partitions_count},
                              NULL);
            apply_add_step(p, step);
        }
    }
    if (!t->factor || (t->factor == factor_of(now) && !follows) || !p->assesses)
        return; // no comparison can verify the steps below
    step.batch = t->must_move ? APPLY_CHANGE_FACTORS : APPLY_NAME_FACTORS;
    step.request = &t->factor;
    step.unverifiable = true;
    step.place = document_get(t->map, "replicationFactor")->place;
    if (!t->must_move && follows) {
        apply_add_change(p, "change", "topic", t->name,
                         arena_printf(&a->arena, "replicationFactor: follows the cluster -> %d", t->factor));
        apply_add_step(p, step);
    } else if (t->must_move) {
        apply_add_change(
            p, "change", "topic", t->name,
            arena_printf(&a->arena, "replicationFactor: %s -> %d, moved in the background",
                         factor_of(now) ? arena_printf(&a->arena, "%d", factor_of(now)) : "mixed",
                         t->factor));
        apply_add_step(p, step);
    }
}

// `shapes` has the topics that are to be created. The cluster validates each alone and misses their
// collisions.
static void plan_creation(struct apply *p, const struct topic *t, json_t *shapes)
{
    const char *shape = apply_string(p->a, topic_name_shape(slice_str(t->name), &p->a->arena));
    const char *other = json_string_value(json_object_get(shapes, shape));
    if (other)
        apply_error(p, t->map->place, "%s collides with %s: '.' and '_' count as the same", t->name, other);
    json_object_set_new(shapes, shape, json_string(t->name));
    struct strbuf detail = {0};
    if (t->partitions)
        strbuf_printf(&detail, ", partitions: %d", t->partitions);
    if (t->factor)
        strbuf_printf(&detail, ", replicationFactor: %d", t->factor);
    for (int32_t i = 0; i < t->configs_count; i++)
        strbuf_printf(&detail, ", " SLICE_FMT ": " SLICE_FMT, SLICE_ARG(t->configs[i].name),
                      SLICE_ARG(t->configs[i].value));
    apply_add_change(p, "create", "topic", t->name, detail.len ? detail.data + 2 : NULL);
    strbuf_fini(&detail);
    apply_add_step(p, (struct apply_step){.batch = APPLY_CREATE_TOPICS,
                                          .name = slice_str(t->name),
                                          .request = apply_creation_of(p->a, t),
                                          .validates = true,
                                          .place = t->map->place});
}

static const listed_topic *find_listed(const struct kp_metadata_response *r, const char *name)
{
    const listed_topic key = {.name = slice_str(name)};
    return r->topics_count > 0 ? bsearch(&key, r->topics, (size_t)r->topics_count, sizeof key, by_name)
                               : NULL;
}

static bool has_other_factor(const struct topic *t)
{
    return t->now && t->factor && t->factor != factor_of(t->now);
}

// Sets `must_move`, and so validates the factors. The planner names the topics that it finds no place for.
static void plan_moves(struct apply *p, struct topic *topics, size_t count)
{
    struct move_topic *same = arena_alloc(&p->a->arena, (count + 1) * sizeof *same);
    bool *planned = arena_zalloc(&p->a->arena, count + 1);
    for (size_t first = 0; first < count && p->status != ADMIN_UNREACHABLE; first++) {
        if (planned[first] || !has_other_factor(&topics[first]))
            continue;
        int32_t factor = topics[first].factor, found = 0;
        for (size_t i = first; i < count; i++)
            if (topics[i].factor == factor && has_other_factor(&topics[i]))
                same[found++] = (struct move_topic){.name = slice_str(topics[i].name)};
        struct kp_alter_move_plan_request request;
        apply_locate(p, document_get(topics[first].map, "replicationFactor")->place);
        (void)apply_check(p, moves_plan_factor(p->a, factor, same, found, &request));
        for (size_t i = first, at = 0; i < count; i++) {
            if (topics[i].factor == factor && has_other_factor(&topics[i])) {
                planned[i] = true;
                topics[i].must_move = same[at++].moves > 0;
            }
        }
    }
}

static void plan_deletions(struct apply *p, const struct kp_metadata_response *r)
{
    for (const listed_topic *t = r->topics; t < r->topics + r->topics_count; t++) {
        const char *name = apply_string(p->a, t->name);
        if (t->is_internal || strncmp(name, "__", 2) == 0 || apply_is_declared(p, "topic", name))
            continue;
        apply_add_change(p, "delete", "topic", name, "with all its records");
        apply_add_step(p,
                       (struct apply_step){
                           .batch = APPLY_DELETE_TOPICS, .name = t->name, .request = t, .validates = true});
    }
}

// Adds what the steps destroy to the report.
static void assess_steps(struct apply *p)
{
    size_t count, configs_count = 0;
    const struct apply_step *steps = apply_steps(p, &count);
    config_changes *configs = arena_alloc(&p->a->arena, (count + 1) * sizeof *configs);
    struct bulk factors = bulk_create(p->a, count);
    json_t *pruned = json_array();
    factors.count = 0;
    for (const struct apply_step *s = steps; s < steps + count; s++) {
        if (s->batch == APPLY_ALTER_CONFIGS)
            configs[configs_count++] = *(const config_changes *)s->request;
        else if (s->batch == APPLY_CHANGE_FACTORS)
            *factors.changes[factors.count++] = (struct bulk_change){.name = s->name, .what = s->request};
        else if (s->batch == APPLY_DELETE_TOPICS)
            json_array_append_new(pruned, admin_text(s->name));
    }
    impact_of_topic_configs(p->a, configs, configs_count);
    impact_of_factors(p->a, &factors);
    impact_of_deletions(p->a, pruned, NULL);
    json_decref(pruned);
}

static void plan_topics(struct apply *p, void *entries, size_t count)
{
    struct kp_metadata_response r;
    if (!apply_check_result(p, list_topics(p->a, &r)))
        return;
    json_t *shapes = json_object(), *configs = json_object(), *following = json_object();
    struct topic *all = entries;
    for (struct topic *t = all; t < all + count; t++) {
        t->now = find_listed(&r, t->name);
        if ((compares_configs(p, t) || t->factor) && t->now)
            json_object_set_new(configs, t->name, json_null());
    }
    configs_read_ahead(p->a, configs, following);
    apply_fit_topics(p, all, count, &r);
    if (p->assesses)
        plan_moves(p, all, count);
    for (const struct topic *t = all; t < all + count && p->status != ADMIN_UNREACHABLE; t++) {
        if (t->now)
            compare_topic(p, t, t->now, configs, json_object_get(following, t->name));
        else if (!t->put_off)
            plan_creation(p, t, shapes);
    }
    json_decref(shapes);
    json_decref(following);
    json_decref(configs);
    if (p->prune[APPLY_TOPICS])
        plan_deletions(p, &r);
    if (p->assesses && p->status != ADMIN_UNREACHABLE)
        assess_steps(p);
}

// ---- exporting

// Larger integers stay text, because many readers of YAML and JSON would round them.
static json_t *typed_value(const char *text)
{
    int64_t number;
    bool truth;
    if (config_read_long(slice_str(text), &number) && number > -EXACT_DOUBLE_MAX && number < EXACT_DOUBLE_MAX)
        return json_integer(number);
    return config_read_bool(slice_str(text), &truth) ? json_boolean(truth) : json_string(text);
}

// Without the replicas that moves remove, or applying the export would raise the factor. 0 if the partitions
// differ.
static int32_t final_factor_of(const listed_topic *t, const json_t *moves)
{
    int32_t factor = 0;
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const json_t *move = topic_moves_find(moves, t->name, t->partitions[i].partition_index);
        int32_t count = move_count_final(move, t->partitions[i].replica_nodes_count);
        if (i > 0 && count != factor)
            return 0;
        factor = count;
    }
    return factor;
}

static int export_topics(struct admin *a, json_t *entries)
{
    struct kp_metadata_response r;
    int status = admin_report(a, list_topics(a, &r));
    if (status != ADMIN_OK)
        return status;
    json_t *all = json_object(), *moves = topic_moves_read_for(a, &r);
    json_t *following = json_object();
    topic_moves_warn_if_unknown(a, moves);
    for (int32_t i = 0; i < r.topics_count; i++)
        if (!r.topics[i].is_internal)
            json_object_set_new(all, apply_string(a, r.topics[i].name), json_null());
    configs_read_ahead(a, all, following);
    for (int32_t i = 0; status == ADMIN_OK && i < r.topics_count; i++) {
        const listed_topic *t = &r.topics[i];
        if (t->is_internal)
            continue;
        json_t *own = json_object(), *configs = NULL, *value;
        const char *key;
        status = admin_report(a, configs_of_topic(a, all, t->name, own));
        json_object_foreach(own, key, value)
        {
            if (!json_is_string(value) || belongs_to_moves(key))
                continue;
            configs = configs ? configs : json_object();
            json_object_set_new(configs, key, typed_value(json_string_value(value)));
        }
        json_decref(own);
        int32_t factor = json_object_get(following, apply_string(a, t->name)) ? 0 : final_factor_of(t, moves);
        json_array_append_new(entries, json_pack("{s:o, s:i, s:o*, s:o*}", "name", admin_text(t->name),
                                                 "partitions", t->partitions_count, "replicationFactor",
                                                 factor ? json_integer(factor) : NULL, "configs", configs));
    }
    json_decref(all);
    json_decref(moves);
    json_decref(following);
    return status;
}

const struct apply_section apply_topics = {
    .name = "topics",
    .keys = (const char *const[]){"name", "partitions", "replicationFactor", "configs", NULL},
    .entry_size = sizeof(struct topic),
    .read = read_topic,
    .plan = plan_topics,
    .export = export_topics};
