// SPDX-License-Identifier: Apache-2.0
// Sets and removes the throttle configs of a move plan.
#include "core/controller/plan_throttle.h"

#include "core/base/strbuf.h"

#define SAVED_RATES "plan.rates" // "BROKER/KEY" = the earlier value; empty if there was none
#define LEADER_REPLICAS "leader.replication.throttled.replicas"
#define FOLLOWER_REPLICAS "follower.replication.throttled.replicas"
#define LEADER_RATE "leader.replication.throttled.rate"
#define FOLLOWER_RATE "follower.replication.throttled.rate"

struct setting {
    int8_t type;           // of the resource
    struct slice resource; // its name
    struct slice key;      // config key
};

void throttle_edit_init(struct throttle_edit *e, const struct image *image, struct record_list *records)
{
    *e = (struct throttle_edit){.image = image, .records = records};
    hmap_init(&e->written, HMAP_SLICE);
}

void throttle_edit_fini(struct throttle_edit *e)
{
    hmap_fini(&e->written);
}

static struct slice path_of(struct throttle_edit *e, struct setting s)
{
    return slice_str(arena_printf(e->records->arena, "%d/" SLICE_FMT "/" SLICE_FMT, s.type,
                                  SLICE_ARG(s.resource), SLICE_ARG(s.key)));
}

static struct kp_config_record *record_of(struct throttle_edit *e, struct setting s)
{
    uintptr_t number = (uintptr_t)hmap_get(&e->written, path_of(e, s));
    return number ? &e->records->items[number - 1].body.config : NULL;
}

static struct slice get(struct throttle_edit *e, struct setting s)
{
    const struct kp_config_record *r = record_of(e, s);
    return r ? r->value : image_config_value(e->image, s.type, s.resource, s.key);
}

static void set(struct throttle_edit *e, struct setting s, struct slice value)
{
    struct kp_config_record *r = record_of(e, s);
    if (r) {
        r->value = arena_dup_slice(e->records->arena, value);
    } else if (!slice_equal(get(e, s), value)) {
        config_record_add(e->records, s.type, s.resource, s.key, value);
        (void)hmap_put(&e->written, path_of(e, s), (void *)(uintptr_t)e->records->count);
    }
}

static struct slice decimal(struct throttle_edit *e, int64_t number)
{
    return slice_str(arena_printf(e->records->arena, "%lld", (long long)number));
}

// Replaces the "PARTITION:BROKER" entries of one partition in a topic's list. "*" covers them already.
static void list_replicas(struct throttle_edit *e, const struct plan_move *m, const char *key,
                          struct broker_list brokers)
{
    const struct image_topic *t = image_topic(e->image, m->topic);
    if (!t)
        return;
    struct setting s = {CONFIG_RESOURCE_TOPIC, topic_name(t), slice_str(key)};
    struct slice old = get(e, s), prefix = slice_str(arena_printf(e->records->arena, "%d:", m->index));
    if (old.len > 0 && memchr(old.data, '*', old.len))
        return;
    struct strbuf list = {0};
    while (old.len > 0) {
        struct slice entry = plan_take_field(&old, ',');
        while (entry.len > 0 && entry.data[0] == ' ')
            entry = slice_of(entry.data + 1, entry.len - 1);
        if (entry.len > 0 && (entry.len < prefix.len || memcmp(entry.data, prefix.data, prefix.len) != 0)) {
            strbuf_add_slice(&list, entry);
            strbuf_add_char(&list, ',');
        }
    }
    for (int32_t i = 0; i < brokers.count; i++)
        strbuf_printf(&list, "%d:%d,", m->index, brokers.ids[i]);
    if (list.len <= INT16_MAX) // the longest value that a record holds
        set(e, s, list.len > 0 ? slice_of(list.data, list.len - 1) : SLICE_NULL);
    strbuf_fini(&list);
}

static void set_rates(struct throttle_edit *e, struct broker_list brokers, const char *key, int64_t rate)
{
    for (int32_t i = 0; i < brokers.count; i++) {
        struct setting own = {CONFIG_RESOURCE_BROKER, decimal(e, brokers.ids[i]), slice_str(key)};
        struct setting saved = {PRIVATE_STATE_RESOURCE, SLICE_LIT(SAVED_RATES),
                                slice_str(arena_printf(e->records->arena, "%d/%s", brokers.ids[i], key))};
        if (!slice_is_null(get(e, saved)))
            continue;
        struct slice before = get(e, own);
        set(e, saved, slice_is_null(before) ? SLICE_LIT("") : before);
        set(e, own, decimal(e, rate));
    }
}

void throttle_add_move(struct throttle_edit *e, const struct plan_move *m, int64_t rate)
{
    if (rate == 0 || plan_move_copies(m) == 0)
        return;
    struct broker_list added = broker_list_minus(e->records->arena, m->to, m->from);
    set_rates(e, m->from, LEADER_RATE, rate);
    set_rates(e, added, FOLLOWER_RATE, rate);
    list_replicas(e, m, LEADER_REPLICAS, m->from);
    list_replicas(e, m, FOLLOWER_REPLICAS, added);
}

void throttle_remove_move(struct throttle_edit *e, const struct plan_move *m, int64_t rate)
{
    if (rate == 0 || plan_move_copies(m) == 0)
        return;
    list_replicas(e, m, LEADER_REPLICAS, (struct broker_list){0});
    list_replicas(e, m, FOLLOWER_REPLICAS, (struct broker_list){0});
}

void throttle_restore_rates(struct throttle_edit *e, int64_t rate)
{
    const struct image_config *saved = private_state_section(e->image, SAVED_RATES);
    for (int32_t i = 0; i < saved->entries_count; i++) {
        const struct image_config_entry *entry = &saved->entries[i];
        struct setting own = {.type = CONFIG_RESOURCE_BROKER, .key = entry->key};
        own.resource = plan_take_field(&own.key, '/');
        if (slice_equal(get(e, own), decimal(e, rate)))
            set(e, own, entry->value.len > 0 ? entry->value : SLICE_NULL);
        set(e, (struct setting){PRIVATE_STATE_RESOURCE, SLICE_LIT(SAVED_RATES), entry->key}, SLICE_NULL);
    }
}
