// SPDX-License-Identifier: Apache-2.0
// The cluster's min.insync.replicas, which eligible leader replicas (KIP-966) need.
//
// Controller and leaders must agree on the value, so it is a dynamic config, which outranks every file. To
// keep the files effective, nodes register the value of theirs (FEATURE_MIN_ISR), and the cluster's value
// follows the highest of them until an operator sets another. The controller recognizes its own value by a
// copy in its private state; no copy means 1.
//
// Without the ELR each leader applies its own file, so a new broker whose file lacks the line would
// acknowledge records that only it has. The cluster then has a value for as long as a broker's file is below
// another broker's. The files of separate controllers do not count here, because no leader has applied them.
#include "core/controller/controller_priv.h"
#include "core/controller/elr.h"
#include "core/metadata/private_state.h"

#define MIN_ISR SLICE_LIT("min.insync.replicas")
#define ALL SLICE_LIT("") // all brokers, or all topics

static struct slice cluster_value(const struct image *img)
{
    return image_config_value(img, CONFIG_RESOURCE_BROKER, ALL, MIN_ISR);
}

static int32_t derived_value(const struct image *img)
{
    return controller__parse_count(private_state_get(img, PRIVATE_DERIVED_CONFIGS, MIN_ISR), 1);
}

static bool has_copy_of(const struct image *img, struct slice value)
{
    return !slice_is_null(value) &&
           slice_equal(value, private_state_get(img, PRIVATE_DERIVED_CONFIGS, MIN_ISR));
}

static int32_t raised_by(int32_t value, const struct image_feature_range *features, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        if (slice_equal_str(features[i].name, FEATURE_MIN_ISR) && features[i].max > value)
            return features[i].max;
    return value;
}

static int32_t raised_by_brokers(int32_t value, const struct image *img)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;)
        value = raised_by(value, b->features, b->features_count);
    return value;
}

static int32_t highest_in_files(const struct controller *c)
{
    int32_t own = c->opts->min_insync_replicas > 0 ? c->opts->min_insync_replicas : 1;
    int32_t value = raised_by_brokers(own, c->image);
    for (const struct image_controller *n = NULL; (n = image_controller_next(c->image, n)) != NULL;)
        value = raised_by(value, n->features, n->features_count);
    return value;
}

// Apache Kafka's brokers do not tell what their files have.
static bool a_broker_has_less(const struct image *img, int32_t value)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;)
        if (raised_by(1, b->features, b->features_count) < value &&
            release_of(b->features, b->features_count) != RELEASE_STOCK)
            return true;
    return false;
}

static void write_derived(struct controller *c, int32_t value, struct record_list *records)
{
    struct slice text = slice_str(arena_printf(c->arena, "%d", value));
    config_record_add(records, CONFIG_RESOURCE_BROKER, ALL, MIN_ISR, text);
    if (value != derived_value(c->image))
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR, text);
}

static int drop_broker_value(const struct image_config *config, void *records)
{
    if (config->type != CONFIG_RESOURCE_BROKER || config->name.len == 0)
        return 0;
    for (int32_t i = 0; i < config->entries_count; i++)
        if (slice_equal(config->entries[i].key, MIN_ISR))
            config_record_add(records, CONFIG_RESOURCE_BROKER, config->name, MIN_ISR, SLICE_NULL);
    return 0;
}

void controller__establish_min_isr(struct controller *c, struct record_list *records)
{
    if (slice_is_null(cluster_value(c->image)))
        write_derived(c, highest_in_files(c), records);
    else if (!has_copy_of(c->image, cluster_value(c->image))) // an operator's must not pass for a derived one
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR, SLICE_LIT("0"));
    (void)image_config_each(c->image, drop_broker_value, records);
    elr_drop_leftovers(c, records);
}

// The controller that led last cannot have registered anew since.
void controller__keep_kafkas_min_isr(struct controller *c, struct record_list *records)
{
    const struct image *img = image_visible(c->image);
    if (!controller__elr_enabled(img) ||
        !slice_is_null(private_state_get(img, PRIVATE_DERIVED_CONFIGS, MIN_ISR)))
        return;
    const struct image_controller *n = image_controller_next(img, NULL);
    while (n && release_of(n->features, n->features_count) != RELEASE_STOCK)
        n = image_controller_next(img, n);
    if (n)
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR, SLICE_LIT("0"));
}

// A copy that outlasted the controller's own value would let an equal one of an operator pass for it.
static void follow_without_elr(struct controller *c, struct record_list *records)
{
    struct slice now = cluster_value(c->image);
    bool is_own = has_copy_of(c->image, now);
    int32_t wanted = raised_by_brokers(1, c->image);
    if ((is_own || slice_is_null(now)) && a_broker_has_less(c->image, wanted)) {
        if (controller__parse_count(now, 0) != wanted)
            write_derived(c, wanted, records);
        return;
    }
    if (is_own)
        config_record_add(records, CONFIG_RESOURCE_BROKER, ALL, MIN_ISR, SLICE_NULL);
    if (!slice_is_null(private_state_get(c->image, PRIVATE_DERIVED_CONFIGS, MIN_ISR)))
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR, SLICE_NULL);
}

void controller_follow_min_isr(struct controller *c, struct record_list *records)
{
    if (records->count + 2 > CONTROLLER_RECORDS_MAX)
        return;
    if (!controller__elr_enabled(c->image)) {
        follow_without_elr(c, records);
        return;
    }
    int32_t now = controller__parse_count(cluster_value(c->image), 0), wanted = highest_in_files(c);
    if (now == wanted || (now != 0 && now != derived_value(c->image)))
        return;
    uint32_t first = records->count;
    write_derived(c, wanted, records);
    (void)elr_follow_configs(c, first, records); // if that refuses, a later tick tries again
}
