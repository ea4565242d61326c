// SPDX-License-Identifier: Apache-2.0
// The cluster's min.insync.replicas, which eligible leader replicas (KIP-966) need.
//
// Controller and leaders must agree on the value, so it is a dynamic config, which outranks every file. To
// keep the files effective, nodes register the value of theirs (FEATURE_MIN_ISR), and the cluster's value
// follows the highest of them until an operator sets another. The controller recognizes its own value by a
// copy in its private state; no copy means 1.
#include "core/controller/controller_priv.h"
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

static int32_t raised_by(int32_t value, const struct image_feature_range *features, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        if (slice_equal_str(features[i].name, FEATURE_MIN_ISR) && features[i].max > value)
            return features[i].max;
    return value;
}

static int32_t highest_in_files(const struct controller *c)
{
    int32_t value = c->opts->min_insync_replicas > 0 ? c->opts->min_insync_replicas : 1;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;)
        value = raised_by(value, b->features, b->features_count);
    for (const struct image_controller *n = NULL; (n = image_controller_next(c->image, n)) != NULL;)
        value = raised_by(value, n->features, n->features_count);
    return value;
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
    else // an operator's value, which must not pass for a derived one
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR, SLICE_LIT("0"));
    (void)image_config_each(c->image, drop_broker_value, records);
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

void controller_follow_min_isr(struct controller *c, struct record_list *records)
{
    if (!controller__elr_enabled(c->image) || records->count + 2 > CONTROLLER_RECORDS_MAX)
        return;
    int32_t now = controller__parse_count(cluster_value(c->image), 0), wanted = highest_in_files(c);
    if (now == wanted || (now != 0 && now != derived_value(c->image)))
        return;
    if (wanted > now || controller__clear_elr(c, ALL, records).code == KE_NONE)
        write_derived(c, wanted, records);
}

// Nothing is committed without a leader, so an eligible replica stays complete whatever the minimum becomes.
// Only one is kept: under a minimum of 1 the others would fall behind as soon as it leads.
static void keep_candidates(struct controller *c, const struct image_walk *w, struct record_list *records)
{
    const struct image_partition *p = w->partition;
    struct kp_partition_change_record *r =
        &record_list_add(records, METADATA_PARTITION_CHANGE, controller__mv(c)->partition_change)
             ->body.partition_change;
    r->topic_id = topic_id(w->topic);
    r->partition_id = w->index;
    if (p->elr_count > 0) {
        r->eligible_leader_replicas =
            arena_dup(c->arena, partition_elr(p) + p->elr_count - 1, sizeof(broker_id));
        r->eligible_leader_replicas_count = 1;
    }
    if (p->last_elr_count > 0) {
        r->last_known_elr = arena_dup(c->arena, partition_last_elr(p), p->last_elr_count * sizeof(broker_id));
        r->last_known_elr_count = p->last_elr_count;
    }
}

struct refusal controller__clear_elr(struct controller *c, struct slice topic, struct record_list *records)
{
    uint32_t before = records->count;
    record_list_add(records, METADATA_CLEAR_ELR, 0)->body.clear_elr.topic_name = topic;
    for (struct image_walk w = {0}; image_walk_next(c->image, IMAGE_SET_LEADER, LEADER_NONE, &w);) {
        if ((topic.len > 0 && !slice_equal(topic, topic_name(w.topic))) ||
            w.partition->elr_count + w.partition->last_elr_count == 0)
            continue;
        if (records->count >= CONTROLLER_RECORDS_MAX / 2) {
            record_list_cut(records, before);
            return controller__refuse(c, KE_POLICY_VIOLATION,
                                      "Too many partitions have no leader: start their brokers before "
                                      "changing min.insync.replicas.");
        }
        keep_candidates(c, &w, records);
    }
    return NO_REFUSAL;
}
