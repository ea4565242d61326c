// SPDX-License-Identifier: Apache-2.0
// Refuses the deletion of a protected topic, and configs after which it keeps less.
//
// A topic counts as protected if it was before the request, so no request can both lift and destroy. As in a
// preview, its configs are compared on each broker with a replica. That broker's defaults are those of
// core/metadata/cluster_defaults.h.
#include "core/controller/protected_topics.h"

#include "core/base/strbuf.h"
#include "core/config/cleanup_change.h"
#include "core/metadata/backup_restores.h"
#include "core/metadata/cluster_defaults.h"
#include "core/metadata/protection.h"

#define ALL_BROKERS SLICE_LIT("")

static struct refusal refuse(struct controller *c, struct slice topic, enum protected_from change)
{
    return (struct refusal){KE_POLICY_VIOLATION, slice_str(protection_refusal(c->arena, topic, change))};
}

static struct slice value_in(const struct image_config_entry *entries, int32_t count, struct slice key)
{
    for (int32_t i = 0; i < count; i++)
        if (slice_equal(entries[i].key, key))
            return entries[i].value;
    return SLICE_NULL;
}

struct refusal protected_topics__check_deletion(struct controller *c, const struct image_topic *t)
{
    // An incomplete restore has nothing that its backup lacks, and a deletion is how it is abandoned.
    if (!topic_is_protected(c->image, topic_name(t)) ||
        backup_restore_of(c->image, topic_id(t)).phase == BACKUP_RESTORE_FILLING)
        return NO_REFUSAL;
    return refuse(c, topic_name(t), PROTECTED_FROM_DELETION);
}

// ---- configs

void protected_topics__begin(struct protected_request *r, bool replaces)
{
    r->replaces = replaces;
    hmap_init_for_peers(&r->altered, HMAP_SLICE);
}

void protected_topics__end(struct protected_request *r)
{
    hmap_fini(&r->altered);
}

static struct slice key_of(struct controller *c, int8_t type, struct slice name)
{
    return slice_str(arena_printf(c->arena, "%d:" SLICE_FMT, type, SLICE_ARG(name)));
}

// What the earlier resources of the request have left; NULL: nothing.
static const struct image_config *configs_of(struct controller *c, const struct protected_request *r,
                                             int8_t type, struct slice name)
{
    const struct image_config *altered = hmap_get(&r->altered, key_of(c, type, name));
    return altered ? altered : image_config(c->image, type, name);
}

static void add_setting(struct strbuf *settings, struct slice key, struct slice value,
                        enum config_source source)
{
    if (cleanup_change_depends_on(key))
        strbuf_add(settings, &(struct config_synonym){key, value, source}, sizeof(struct config_synonym));
}

static void add_settings(struct strbuf *settings, const struct image_config *configs,
                         enum config_source source)
{
    for (int32_t i = 0; configs && i < configs->entries_count; i++)
        add_setting(settings, configs->entries[i].key, configs->entries[i].value, source);
}

// A broker that the edits reach.
struct reached {
    broker_id id;
    const struct config_synonym *defaults; // its own: dynamic ones and those of its file
    size_t count;
};

static struct reached reach(struct controller *c, const struct protected_request *r,
                            const struct image_broker *b, struct slice name)
{
    struct strbuf own = {0};
    struct slice key, value;
    add_settings(&own, configs_of(c, r, CONFIG_RESOURCE_BROKER, name), CONFIG_SOURCE_DYNAMIC_BROKER);
    for (int32_t i = 0; i < b->features_count; i++)
        if (feature_is_default(b->features[i].name, &key, &value) && !topic_defaults_depend_on(key))
            add_setting(&own, key, value, CONFIG_SOURCE_FILE);
    for (const struct topic_default *d = topic_defaults; d < topic_defaults + TOPIC_DEFAULTS; d++) {
        struct default_line line = broker_applied_default(c->image, b, d);
        if (!slice_is_null(line.key))
            add_setting(&own, line.key, line.value, CONFIG_SOURCE_FILE);
    }
    struct reached out = {b->id, arena_dup(c->arena, strbuf_text(&own), own.len),
                          own.len / sizeof *out.defaults};
    strbuf_fini(&own);
    return out;
}

static bool have_same_defaults(const struct reached *a, const struct reached *b)
{
    bool same = a->count == b->count;
    for (size_t i = 0; same && i < a->count; i++)
        same = a->defaults[i].source == b->defaults[i].source &&
               slice_equal(a->defaults[i].name, b->defaults[i].name) &&
               slice_equal(a->defaults[i].value, b->defaults[i].value);
    return same;
}

static bool has_replica_on(const struct image_topic *t, broker_id id)
{
    for (partition_id i = 0; i < topic_partition_count(t); i++)
        if (topic_partition(t, i) && partition_has_replica(topic_partition(t, i), id))
            return true;
    return false;
}

struct comparison {
    struct config_edits edits;
    const struct image_config *cluster; // its defaults; may be NULL
    struct reached *brokers;
    size_t brokers_count;
};

// Most brokers have the same defaults, and one comparison serves for a run of those.
static struct cleanup_change change_of(const struct comparison *with, const struct image_topic *t,
                                       const struct image_config *own)
{
    struct cleanup_change change = {0};
    const struct reached *compared = NULL;
    for (const struct reached *b = with->brokers; b < with->brokers + with->brokers_count; b++) {
        if ((compared && have_same_defaults(compared, b)) || !has_replica_on(t, b->id))
            continue;
        struct strbuf settings = {0};
        add_settings(&settings, own, CONFIG_SOURCE_TOPIC);
        add_settings(&settings, with->cluster, CONFIG_SOURCE_DYNAMIC_CLUSTER);
        strbuf_add(&settings, b->defaults, b->count * sizeof *b->defaults);
        cleanup_change_add(&change, &with->edits, (const struct config_synonym *)(void *)settings.data,
                           settings.len / sizeof(struct config_synonym));
        strbuf_fini(&settings);
        compared = b;
    }
    return change;
}

static bool keeps_less(const struct comparison *with, const struct image_topic *t,
                       const struct image_config *own)
{
    struct cleanup_change change = change_of(with, t, own);
    return cleanup_change_keeps_less(&change);
}

// Compares on the broker of this name if the edits are its own, and otherwise on all.
static struct comparison comparison_of(struct controller *c, const struct protected_request *r,
                                       struct config_edits edits, struct slice resource)
{
    struct comparison with = {.edits = edits,
                              .cluster = configs_of(c, r, CONFIG_RESOURCE_BROKER, ALL_BROKERS)};
    with.brokers = arena_alloc(c->arena, (size_t)image_broker_count(c->image) * sizeof *with.brokers + 1);
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b));) {
        struct slice name = slice_str(arena_printf(c->arena, "%d", b->id));
        if (edits.layer != CONFIG_SOURCE_DYNAMIC_BROKER || slice_equal(name, resource))
            with.brokers[with.brokers_count++] = reach(c, r, b, name);
    }
    return with;
}

struct cleanup_change protected_topics__change_of(struct controller *c, const struct image_topic *t,
                                                  const struct config_edits *edits)
{
    struct protected_request none;
    protected_topics__begin(&none, false);
    struct comparison with = comparison_of(c, &none, *edits, topic_name(t));
    protected_topics__end(&none);
    return change_of(&with, t, image_config(c->image, CONFIG_RESOURCE_TOPIC, topic_name(t)));
}

// The differences in the keys that decide what a topic keeps.
static struct config_edits edits_of(struct controller *c, const struct image_config *next)
{
    const struct image_config *now = image_config(c->image, next->type, next->name);
    int32_t now_count = now ? now->entries_count : 0;
    struct config_pair *pairs =
        arena_alloc(c->arena, (size_t)(now_count + next->entries_count) * sizeof *pairs + 1);
    struct config_edits edits = {.layer = CONFIG_SOURCE_TOPIC, .pairs = pairs};
    if (next->type == CONFIG_RESOURCE_BROKER)
        edits.layer = next->name.len > 0 ? CONFIG_SOURCE_DYNAMIC_BROKER : CONFIG_SOURCE_DYNAMIC_CLUSTER;
    for (int32_t i = 0; i < next->entries_count; i++) {
        const struct image_config_entry *e = &next->entries[i];
        if (cleanup_change_depends_on(e->key) &&
            !slice_equal(e->value, image_config_value(c->image, next->type, next->name, e->key)))
            pairs[edits.count++] = (struct config_pair){e->key, e->value};
    }
    for (int32_t i = 0; i < now_count; i++) {
        struct slice key = now->entries[i].key;
        if (cleanup_change_depends_on(key) &&
            slice_is_null(value_in(next->entries, next->entries_count, key)))
            pairs[edits.count++] = (struct config_pair){key, SLICE_NULL};
    }
    return edits;
}

// A protected topic that would keep less; NULL: none.
static const struct image_topic *find_harmed(struct controller *c, const struct protected_request *r,
                                             const struct image_config *next)
{
    struct config_edits edits = edits_of(c, next);
    if (edits.count == 0)
        return NULL;
    struct comparison with = comparison_of(c, r, edits, next->name);
    if (next->type == CONFIG_RESOURCE_TOPIC) {
        const struct image_topic *t = image_topic_named(c->image, next->name);
        return keeps_less(&with, t, configs_of(c, r, CONFIG_RESOURCE_TOPIC, next->name)) ? t : NULL;
    }
    for (const struct image_topic *t = NULL; (t = image_topic_next(c->image, t));)
        if (topic_is_protected(c->image, topic_name(t)) &&
            keeps_less(&with, t, configs_of(c, r, CONFIG_RESOURCE_TOPIC, topic_name(t))))
            return t;
    return NULL;
}

struct refusal protected_topics__check_configs(struct controller *c, struct protected_request *r, int8_t type,
                                               struct slice name, const struct image_config_entry *entries,
                                               int32_t count)
{
    bool of_topic = type == CONFIG_RESOURCE_TOPIC;
    if (of_topic ? !topic_is_protected(c->image, name) : type != CONFIG_RESOURCE_BROKER)
        return NO_REFUSAL;
    if (of_topic && r->replaces && slice_is_null(value_in(entries, count, SLICE_LIT(PROTECTED_KEY))))
        return refuse(c, name, PROTECTED_FROM_REPLACEMENT);
    struct image_config *next = arena_zalloc(c->arena, sizeof *next);
    next->type = type;
    next->name = name;
    next->entries = entries;
    next->entries_count = count;
    const struct image_topic *harmed = find_harmed(c, r, next);
    if (harmed)
        return refuse(c, topic_name(harmed), of_topic ? PROTECTED_FROM_CONFIGS : PROTECTED_FROM_DEFAULTS);
    (void)hmap_put(&r->altered, key_of(c, type, name), next);
    return NO_REFUSAL;
}
