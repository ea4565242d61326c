// SPDX-License-Identifier: Apache-2.0
// Sets and removes the throttle configs of a move plan.
#include "core/controller/moves/plan_throttle.h"

#include <stdio.h>

#include "core/base/strbuf.h"
#include "core/config/check.h"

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

int64_t throttle_rate_between(const struct image *img, broker_id leader, broker_id follower)
{
    int64_t out = rate_or_default(img, own_rate(img, leader, LEADER_RATE), LEADER_RATE);
    int64_t in = rate_or_default(img, own_rate(img, follower, FOLLOWER_RATE), FOLLOWER_RATE);
    return out < in ? out : in;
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

// Lists `brokers` for the move's partition, or without any what was listed before. "*" covers them already.
static void list_replicas(struct config_edit *e, const struct plan_move *m, const char *key,
                          struct broker_list brokers)
{
    struct arena *arena = e->records->arena;
    char topic[UUID_TEXT_BYTES];
    uuid_format(m->topic, topic);
    struct config_setting saved =
        config_edit_private(e, cluster_section(PRIVATE_PLAN_REPLICAS),
                            slice_str(arena_printf(arena, "%s:%d/%s", topic, m->index, key)));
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
    for (int32_t i = 0; i < brokers.count; i++)
        add_entry(&list, slice_str(arena_printf(arena, "%d:%d", m->index, brokers.ids[i])));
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

// A broker has one rate, so the autopilot's counts only in a plan that has none.
static int64_t plan_rate(const struct plan *plan)
{
    return plan->throttle > 0 ? plan->throttle : plan->own_throttle;
}

static bool is_throttled(const struct plan *plan, const struct plan_move *m)
{
    return plan_move_copies(m) > 0 && (m->goal ? plan_rate(plan) : plan->throttle) > 0;
}

void throttle_add_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m)
{
    if (!is_throttled(plan, m))
        return;
    struct broker_list added = plan_move_receivers(m, e->records->arena);
    bool only_lowers = m->goal && plan->own_throttle > 0;
    set_rates(e, m->from, LEADER_RATE, plan_rate(plan), only_lowers);
    set_rates(e, added, FOLLOWER_RATE, plan_rate(plan), only_lowers);
    list_replicas(e, m, LEADER_REPLICAS, m->from);
    list_replicas(e, m, FOLLOWER_REPLICAS, added);
}

void throttle_remove_move(struct config_edit *e, const struct plan *plan, const struct plan_move *m)
{
    if (!is_throttled(plan, m))
        return;
    list_replicas(e, m, LEADER_REPLICAS, (struct broker_list){0});
    list_replicas(e, m, FOLLOWER_REPLICAS, (struct broker_list){0});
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
