// SPDX-License-Identifier: Apache-2.0
// Finds the rate of a move, and sets and removes the throttle configs of a plan.
#include "core/controller/moves/plan_throttle.h"

#include <stdio.h>

#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/metadata/release.h"

#define LEADER_REPLICAS "leader.replication.throttled.replicas"
#define FOLLOWER_REPLICAS "follower.replication.throttled.replicas"
#define LEADER_RATE "leader.replication.throttled.rate"
#define FOLLOWER_RATE "follower.replication.throttled.rate"

static struct slice decimal(struct config_edit *e, int64_t number)
{
    return slice_str(arena_printf(e->records->arena, "%lld", (long long)number));
}

static int64_t rate_in(struct slice text)
{
    int64_t rate;
    return text.len > 0 && config_read_long(text, &rate) ? rate : INT64_MAX;
}

// `own` is the broker's value.
static int64_t rate_or_default(const struct image *img, struct slice own, const char *key)
{
    if (slice_is_null(own))
        return rate_in(image_config_value(img, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), slice_str(key)));
    return rate_in(own);
}

static struct slice own_rate(const struct image *img, broker_id id, const char *key)
{
    char name[12];
    (void)snprintf(name, sizeof name, "%d", id);
    return image_config_value(img, CONFIG_RESOURCE_BROKER, slice_str(name), slice_str(key));
}

static int64_t configured_rate(const struct image *img, broker_id id, const char *key)
{
    return rate_or_default(img, own_rate(img, id, key), key);
}

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

// A broker has one rate, so the autopilot's counts only in a plan that has none.
static int64_t plan_rate(const struct plan *plan)
{
    return plan->throttle > 0 ? plan->throttle : plan->own_throttle;
}

int64_t throttle_rate_of_plan(const struct plan *plan)
{
    return plan_active(plan) && plan_rate(plan) > 0 ? plan_rate(plan) : INT64_MAX;
}

enum move_limit throttle_limit_of(const struct plan *plan, const struct plan_move *m)
{
    if (plan_move_copies(m) == 0 || (m->goal ? plan_rate(plan) : plan->throttle) == 0)
        return MOVE_LIMIT_CONFIGS;
    return m->goal && plan->own_throttle > 0 ? MOVE_LIMIT_LOWER : MOVE_LIMIT_PLAN;
}

int64_t throttle_rate_between(const struct image *img, broker_id leader, broker_id follower)
{
    struct plan plan = plan_read(img);
    int64_t rate = throttle_rate_of_plan(&plan);
    if (rate < INT64_MAX && plan.own_throttle == 0)
        return rate;
    return lower(rate, lower(configured_rate(img, leader, LEADER_RATE),
                             configured_rate(img, follower, FOLLOWER_RATE)));
}

static int64_t rate_if_listed(const struct image *img, const struct plan_move *m, broker_id id,
                              const char *list_key, const char *rate_key)
{
    char own[24];
    (void)snprintf(own, sizeof own, "%d:%d", m->index, id);
    struct slice list = image_config_value(img, CONFIG_RESOURCE_TOPIC, topic_name(image_topic(img, m->topic)),
                                           slice_str(list_key));
    for (struct slice entry; list.len > 0 && config_list_next(&list, &entry);)
        if (slice_equal_str(entry, "*") || slice_equal_str(entry, own))
            return configured_rate(img, id, rate_key);
    return INT64_MAX;
}

int64_t throttle_rate_of_configs(const struct image *img, const struct plan_move *m, struct arena *arena)
{
    broker_id leader = image_partition(img, m->topic, m->index)->leader;
    struct broker_list added = plan_move_receivers(m, arena);
    int64_t rate = added.count > 0 ? rate_if_listed(img, m, leader, LEADER_REPLICAS, LEADER_RATE) : INT64_MAX;
    for (int32_t i = 0; i < added.count; i++)
        rate = lower(rate, rate_if_listed(img, m, added.ids[i], FOLLOWER_REPLICAS, FOLLOWER_RATE));
    return rate;
}

bool throttle_rate_is_autopilots(const struct image *img, broker_id id, const char *key)
{
    char path[96];
    (void)snprintf(path, sizeof path, "%d/%s", id, key);
    struct slice before = private_state_get(img, PRIVATE_PLAN_RATES, slice_str(path));
    return !slice_is_null(before) && before.len == 0 &&
           rate_in(own_rate(img, id, key)) == plan_read(img).own_throttle;
}

static void add_entry(struct strbuf *list, struct slice entry)
{
    if (list->len > 0 && entry.len > 0)
        strbuf_add_char(list, ',');
    strbuf_add_slice(list, entry);
}

static struct slice text_or_null(const struct strbuf *text)
{
    return text->len > 0 ? strbuf_slice(text) : SLICE_NULL;
}

// Sorts the "PARTITION:BROKER" entries of a list into those of one partition and the others.
static void split_entries(struct slice list, struct slice prefix, struct strbuf *own, struct strbuf *others)
{
    while (list.len > 0) {
        struct slice entry = plan_take_field(&list, ',');
        while (entry.len > 0 && entry.data[0] == ' ')
            entry = slice_of(entry.data + 1, entry.len - 1);
        bool is_own = entry.len >= prefix.len && memcmp(entry.data, prefix.data, prefix.len) == 0;
        add_entry(is_own ? own : others, entry);
    }
}

static void add_entries(struct strbuf *list, partition_id index, struct broker_list brokers)
{
    for (int32_t i = 0; i < brokers.count; i++)
        strbuf_printf(list, list->len > 0 ? ",%d:%d" : "%d:%d", index, brokers.ids[i]);
}

// Whether the entries of the move's partition are those that list_replicas writes for `brokers`.
static bool lists_exactly(struct config_edit *e, const struct plan_move *m, const char *key,
                          struct broker_list brokers)
{
    const struct image_topic *t = image_topic(e->image, m->topic);
    if (!t)
        return false;
    struct strbuf own = {0}, others = {0}, wanted = {0};
    split_entries(
        config_edit_get(e, (struct config_setting){CONFIG_RESOURCE_TOPIC, topic_name(t), slice_str(key)}),
        slice_str(arena_printf(e->records->arena, "%d:", m->index)), &own, &others);
    add_entries(&wanted, m->index, brokers);
    bool equal = own.len > 0 && slice_equal(strbuf_slice(&own), strbuf_slice(&wanted));
    strbuf_fini(&own);
    strbuf_fini(&others);
    strbuf_fini(&wanted);
    return equal;
}

static struct config_setting saved_entries(struct config_edit *e, const struct plan_move *m, const char *key)
{
    char topic[UUID_TEXT_BYTES];
    uuid_format(m->topic, topic);
    return config_edit_private(e, cluster_section(PRIVATE_PLAN_REPLICAS),
                               slice_str(arena_printf(e->records->arena, "%s:%d/%s", topic, m->index, key)));
}

// Lists `brokers` for the move's partition, or without any what was listed before. "*" covers them already.
static void list_replicas(struct config_edit *e, const struct plan_move *m, const char *key,
                          struct broker_list brokers)
{
    struct arena *arena = e->records->arena;
    struct config_setting saved = saved_entries(e, m, key);
    struct slice earlier = config_edit_get(e, saved);
    config_edit_set(e, saved, SLICE_NULL);
    const struct image_topic *t = image_topic(e->image, m->topic);
    if (!t)
        return;
    struct config_setting s = {CONFIG_RESOURCE_TOPIC, topic_name(t), slice_str(key)};
    struct slice old = config_edit_get(e, s);
    if (old.len > 0 && memchr(old.data, '*', old.len))
        return;
    struct strbuf list = {0}, replaced = {0};
    split_entries(old, slice_str(arena_printf(arena, "%d:", m->index)), &replaced, &list);
    add_entries(&list, m->index, brokers);
    if (brokers.count > 0 && m->goal)
        config_edit_set(e, saved, text_or_null(&replaced));
    else if (brokers.count == 0 && earlier.len > 0)
        add_entry(&list, earlier);
    if (list.len < INT16_MAX) // the longest value that a record holds
        config_edit_set(e, s, text_or_null(&list));
    strbuf_fini(&list);
    strbuf_fini(&replaced);
}

static void set_rates(struct config_edit *e, struct broker_list brokers, const char *key, int64_t rate,
                      bool only_lowers)
{
    for (int32_t i = 0; i < brokers.count; i++) {
        struct config_setting own = {CONFIG_RESOURCE_BROKER, decimal(e, brokers.ids[i]), slice_str(key)};
        struct config_setting saved =
            config_edit_private(e, cluster_section(PRIVATE_PLAN_RATES),
                                slice_str(arena_printf(e->records->arena, "%d/%s", brokers.ids[i], key)));
        struct slice before = config_edit_get(e, own);
        if (!slice_is_null(config_edit_get(e, saved)) ||
            (only_lowers && rate_or_default(e->image, before, key) <= rate))
            continue;
        config_edit_set(e, saved, slice_is_null(before) ? SLICE_LIT("") : before);
        config_edit_set(e, own, decimal(e, rate));
    }
}

static bool needs_configs(const struct image *img)
{
    return cluster_runs_kafka(img);
}

static void list_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m,
                      bool is_running)
{
    enum move_limit limit = throttle_limit_of(plan, m);
    if (limit == MOVE_LIMIT_CONFIGS || !needs_configs(e->image))
        return;
    struct broker_list added = plan_move_receivers(m, e->records->arena);
    set_rates(e, m->from, LEADER_RATE, plan_rate(plan), limit == MOVE_LIMIT_LOWER);
    set_rates(e, added, FOLLOWER_RATE, plan_rate(plan), limit == MOVE_LIMIT_LOWER);
    if (!is_running || !lists_exactly(e, m, LEADER_REPLICAS, m->from))
        list_replicas(e, m, LEADER_REPLICAS, m->from);
    if (!is_running || !lists_exactly(e, m, FOLLOWER_REPLICAS, added))
        list_replicas(e, m, FOLLOWER_REPLICAS, added);
}

void throttle_add_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m)
{
    list_move(e, plan, m, false);
}

void throttle_keep_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m)
{
    list_move(e, plan, m, true);
}

// Nothing says whether a move began before the last node was upgraded. Its entries show that, and any others
// are an operator's.
static void unlist(struct config_edit *e, const struct plan_move *m, const char *key,
                   struct broker_list brokers)
{
    if (needs_configs(e->image) || lists_exactly(e, m, key, brokers) ||
        !slice_is_null(config_edit_get(e, saved_entries(e, m, key))))
        list_replicas(e, m, key, (struct broker_list){0});
}

void throttle_remove_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m)
{
    if (throttle_limit_of(plan, m) == MOVE_LIMIT_CONFIGS)
        return;
    unlist(e, m, LEADER_REPLICAS, m->from);
    unlist(e, m, FOLLOWER_REPLICAS, plan_move_receivers(m, e->records->arena));
}

void throttle_restore_rates(struct config_edit *e, const struct plan *plan)
{
    const struct image_config *saved = private_state_section(e->image, PRIVATE_PLAN_RATES);
    for (int32_t i = 0; i < saved->entries_count; i++) {
        const struct image_config_entry *entry = &saved->entries[i];
        struct config_setting own = {.type = CONFIG_RESOURCE_BROKER, .key = entry->key};
        own.resource = plan_take_field(&own.key, '/');
        if (slice_equal(config_edit_get(e, own), decimal(e, plan_rate(plan))))
            config_edit_set(e, own, entry->value.len > 0 ? entry->value : SLICE_NULL);
        config_edit_set(e, config_edit_private(e, cluster_section(PRIVATE_PLAN_RATES), entry->key),
                        SLICE_NULL);
    }
}
