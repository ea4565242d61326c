// SPDX-License-Identifier: Apache-2.0
// Ends the eligibility of the replicas that a new min.insync.replicas leaves behind, within one batch.
#include "core/controller/elr.h"

#include "core/metadata/min_isr.h"

#define ALL_TOPICS SLICE_LIT("")
#define RECORDS_MAX (CONTROLLER_RECORDS_MAX / 2) // leaves room for the rest of the operation

// How many of a partition's eligible replicas stay so, counted from the one that left the ISR last.
typedef int32_t staying_fn(const struct controller *c, const struct image_topic *t,
                           const struct image_partition *p);

bool elr_ends_at_election(const struct image *img)
{
    for (const struct image_controller *n = NULL; (n = image_controller_next(img, n)) != NULL;)
        if (release_of_controller(n) == RELEASE_STOCK)
            return false;
    return true;
}

static int32_t staying_under_minimum(const struct controller *c, const struct image_topic *t,
                                     const struct image_partition *p)
{
    int32_t minimum = min_isr_effective(controller__min_isr(c, t), p->replicas_count,
                                        min_isr_uncounted(c->image, p->leader, p->adding_count, 0));
    if (p->leader != LEADER_NONE)
        return p->isr_count < minimum ? p->elr_count : 0;
    return minimum > 1 || elr_ends_at_election(c->image) ? p->elr_count : 1;
}

// While the feature is off, each change of a partition empties its ELR. So one that has an ELR and no leader
// has had none in all that time.
static int32_t staying_of_leftovers(const struct controller *c, const struct image_topic *t,
                                    const struct image_partition *p)
{
    return p->leader == LEADER_NONE ? p->elr_count : 0;
}

// A walk over the partitions of one topic, or of all, that have an ELR or a last known leader.
struct listed {
    struct slice only; // a topic's name, or ALL_TOPICS
    const struct image_topic *topic;
    partition_id index;
    const struct image_partition *partition;
    int32_t staying; // of its eligible replicas
};

static bool next_listed(const struct controller *c, staying_fn *staying, struct listed *w)
{
    if (!w->topic) {
        w->topic = w->only.len > 0 ? image_topic_named(c->image, w->only) : image_topic_next(c->image, NULL);
        w->index = -1;
    }
    while (w->topic) {
        while (++w->index < topic_partition_count(w->topic)) {
            const struct image_partition *p = w->partition = topic_partition(w->topic, w->index);
            if (p && p->elr_count + p->last_elr_count > 0) {
                w->staying = p->elr_count > 0 ? staying(c, w->topic, p) : 0;
                return true;
            }
        }
        w->topic = w->only.len > 0 ? NULL : image_topic_next(c->image, w->topic);
        w->index = -1;
    }
    return false;
}

static bool loses_some(const struct listed *w)
{
    return w->staying < w->partition->elr_count;
}

static bool keeps_some(const struct listed *w)
{
    return w->staying > 0 || w->partition->last_elr_count > 0;
}

// Never NULL, which in a record would mean "no change".
static broker_id *copy_ids(struct controller *c, const broker_id *ids, int32_t count)
{
    broker_id *copy = arena_alloc(c->arena, ((size_t)count + 1) * sizeof *copy);
    memcpy(copy, ids, (size_t)count * sizeof *copy);
    return copy;
}

static void write_lists(struct controller *c, const struct listed *w, struct record_list *records)
{
    const struct image_partition *p = w->partition;
    struct kp_partition_change_record *r = partition_change__add_record(c, w->topic, w->index, records);
    r->eligible_leader_replicas = copy_ids(c, partition_elr(p) + p->elr_count - w->staying, w->staying);
    r->eligible_leader_replicas_count = w->staying;
    r->last_known_elr = copy_ids(c, partition_last_elr(p), p->last_elr_count);
    r->last_known_elr_count = p->last_elr_count;
}

// Either each partition that loses an eligible replica gets a record, or one record clears all lists and
// each partition that keeps something gets it back. False: even the shorter of the two does not fit.
static bool trim(struct controller *c, struct slice topic, staying_fn *staying, struct record_list *records)
{
    int64_t losing = 0, keeping = 0;
    for (struct listed w = {.only = topic}; next_listed(c, staying, &w);) {
        losing += loses_some(&w);
        keeping += keeps_some(&w);
        if (losing > RECORDS_MAX && keeping > RECORDS_MAX)
            return false;
    }
    if (losing == 0)
        return true;
    bool clears_all = 1 + keeping < losing;
    if (records->count + (clears_all ? 1 + keeping : losing) > RECORDS_MAX)
        return false;
    if (clears_all)
        record_list_add(records, METADATA_CLEAR_ELR, 0)->body.clear_elr.topic_name = topic;
    for (struct listed w = {.only = topic}; next_listed(c, staying, &w);)
        if (clears_all ? keeps_some(&w) : loses_some(&w))
            write_lists(c, &w, records);
    return true;
}

// Whether the record changes the minimum of a topic or of the cluster, and which topics that concerns.
static bool changes_minimum(const struct metadata_record *m, struct slice *topic)
{
    const struct kp_config_record *r = &m->body.config;
    if (m->type != METADATA_CONFIG || !slice_equal_str(r->name, "min.insync.replicas"))
        return false;
    *topic = r->resource_name;
    return r->resource_type == CONFIG_RESOURCE_TOPIC ||
           (r->resource_type == CONFIG_RESOURCE_BROKER && r->resource_name.len == 0);
}

// One request can change the cluster's value and delete a topic's own, so the partitions are judged by the
// image that has all of its records.
struct refusal elr_follow_configs(struct controller *c, uint32_t first, struct record_list *records)
{
    uint32_t end = records->count;
    bool changes_any = false, changes_all = false;
    struct slice topic;
    for (uint32_t i = first; i < end; i++) {
        if (changes_minimum(&records->items[i], &topic)) {
            changes_any = true;
            changes_all |= topic.len == 0;
        }
    }
    if (!changes_any || !controller__elr_enabled(c->image))
        return NO_REFUSAL;
    struct stage stage;
    controller__stage_begin(c, &stage, records);
    stage.replayed = first;
    controller__staged(c, &stage, records);
    bool fits = !changes_all || trim(c, ALL_TOPICS, staying_under_minimum, records);
    for (uint32_t i = first; fits && !changes_all && i < end; i++)
        if (changes_minimum(&records->items[i], &topic))
            fits = trim(c, topic, staying_under_minimum, records);
    controller__stage_end(c, &stage);
    if (fits)
        return NO_REFUSAL;
    record_list_cut(records, first);
    return controller__refuse(c, KE_POLICY_VIOLATION,
                              "Too many partitions have eligible leader replicas for one change of "
                              "min.insync.replicas: change it for fewer topics at a time, or start their "
                              "brokers first.");
}

void elr_drop_leftovers(struct controller *c, struct record_list *records)
{
    if (!trim(c, ALL_TOPICS, staying_of_leftovers, records))
        record_list_add(records, METADATA_CLEAR_ELR, 0)->body.clear_elr.topic_name = ALL_TOPICS;
}
