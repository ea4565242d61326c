// SPDX-License-Identifier: Apache-2.0
// metadata-is-told-as-committed: what brokers answer of topics, partitions, configs and brokers is the
// committed metadata, of a moment between question and answer.
//
// A broker may be behind the controllers, but not behind what it had itself when it was asked. So each answer
// must agree as a whole with one of the images from there on.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/gen/describe_topic_partitions_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/metadata_response.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/reference.h"

#define NAME "metadata-is-told-as-committed"
#define SOURCE_TOPIC 1 // of a config: set on the topic itself

struct told {
    struct sim *sim;
};

static void *make(struct sim *s)
{
    struct told *t = calloc(1, sizeof *t);
    MUST(t != NULL);
    t->sim = s;
    return t;
}

// ---- partitions -----------------------------------------------------------------------------------------
// What Metadata and DescribeTopicPartitions say alike of one.
struct partition_told {
    int32_t leader, epoch;
    const int32_t *replicas, *isr, *offline;
    int32_t replicas_count, isr_count, offline_count;
};

static bool same_ids(const int32_t *told, int32_t count, const broker_id *is, int32_t is_count)
{
    return count == is_count && (count == 0 || memcmp(told, is, (size_t)count * sizeof *told) == 0);
}

// Replicas on fenced brokers or failed directories.
static bool same_offline(const struct image *img, const struct image_partition *p,
                         const struct partition_told *t)
{
    int32_t count = 0;
    for (uint16_t i = 0; i < p->replicas_count; i++) {
        const struct image_broker *b = image_broker(img, partition_replicas(p)[i]);
        if (b && !b->fenced && image_broker_dir_online(b, partition_directory(p, i)))
            continue;
        if (count >= t->offline_count || t->offline[count] != partition_replicas(p)[i])
            return false;
        count++;
    }
    return count == t->offline_count;
}

static bool same_partition(const struct image *img, const struct image_partition *p,
                           const struct partition_told *t)
{
    const struct image_broker *leader = p && p->leader >= 0 ? image_broker(img, p->leader) : NULL;
    return p && t->leader == (leader && !leader->fenced ? p->leader : -1) && t->epoch == p->epoch &&
           same_ids(t->replicas, t->replicas_count, partition_replicas(p), p->replicas_count) &&
           same_ids(t->isr, t->isr_count, partition_isr(p), p->isr_count) && same_offline(img, p, t);
}

#define PARTITION_TOLD(x)                                                                                    \
    &(struct partition_told)                                                                                 \
    {                                                                                                        \
        (x)->leader_id, (x)->leader_epoch, (x)->replica_nodes, (x)->isr_nodes, (x)->offline_replicas,        \
            (x)->replica_nodes_count, (x)->isr_nodes_count, (x)->offline_replicas_count                      \
    }

// ---- answers --------------------------------------------------------------------------------------------
static bool same_metadata(const struct image *img, const void *answer)
{
    const struct kp_metadata_response *m = answer;
    int32_t serving = 0;
    for (const struct image_broker *b = image_broker_next(img, NULL); b; b = image_broker_next(img, b))
        serving += !b->fenced;
    bool same = m->topics_count == image_topic_count(img);
    for (int32_t i = 0; same && i < m->brokers_count; i++) {
        const struct image_broker *b = image_broker(img, m->brokers[i].node_id);
        // A dead broker that holds replicas stays listed for a moment (suspects.h).
        same = b && (!b->fenced ||
                     (!b->in_controlled_shutdown && image_set_count(img, IMAGE_SET_REPLICA, b->id) > 0));
        serving -= same && !b->fenced;
    }
    same = same && serving == 0;
    for (int32_t i = 0; same && i < m->topics_count; i++) {
        const struct kp_metadata_response_metadata_response_topic *x = &m->topics[i];
        const struct image_topic *t = image_topic_named(img, x->name);
        same = t && uuid_equal(topic_id(t), x->topic_id) && x->partitions_count == topic_partition_count(t);
        for (int32_t k = 0; same && k < x->partitions_count; k++)
            same = same_partition(img, topic_partition(t, x->partitions[k].partition_index),
                                  PARTITION_TOLD(&x->partitions[k]));
    }
    return same;
}

static bool same_topics(const struct image *img, const void *answer)
{
    const struct kp_describe_topic_partitions_response *m = answer;
    bool same = true;
    for (int32_t i = 0; same && i < m->topics_count; i++) {
        const struct kp_describe_topic_partitions_response_describe_topic_partitions_response_topic *x =
            &m->topics[i];
        const struct image_topic *t = image_topic_named(img, x->name);
        same = (x->error_code == KE_NONE) == (t != NULL);
        if (!t)
            continue;
        same = same && uuid_equal(topic_id(t), x->topic_id) &&
               (m->next_cursor || x->partitions_count == topic_partition_count(t));
        for (int32_t k = 0; same && k < x->partitions_count; k++)
            same = same_partition(img, topic_partition(t, x->partitions[k].partition_index),
                                  PARTITION_TOLD(&x->partitions[k]));
    }
    return same;
}

// All that is set on the topic is shown as set there, and nothing else is.
static bool same_configs(const struct image *img, const void *answer)
{
    const struct kp_describe_configs_response *m = answer;
    bool same = true;
    for (int32_t i = 0; same && i < m->results_count; i++) {
        const struct kp_describe_configs_response_describe_configs_result *x = &m->results[i];
        const struct image_config *set = image_config(img, x->resource_type, x->resource_name);
        int32_t told = 0;
        if (x->resource_type != CONFIG_RESOURCE_TOPIC)
            continue;
        same = (x->error_code == KE_NONE) == (image_topic_named(img, x->resource_name) != NULL);
        for (int32_t k = 0; same && k < x->configs_count; k++) {
            if (x->configs[k].config_source != SOURCE_TOPIC)
                continue;
            told++;
            same = slice_equal(x->configs[k].value, image_config_value(img, x->resource_type,
                                                                       x->resource_name, x->configs[k].name));
        }
        same = same && (x->error_code != KE_NONE || told == (set ? set->entries_count : 0));
    }
    return same;
}

static bool same_brokers(const struct image *img, const void *answer)
{
    const struct kp_describe_cluster_response *m = answer;
    bool same = m->brokers_count == image_broker_count(img);
    for (int32_t i = 0; same && i < m->brokers_count; i++) {
        const struct image_broker *b = image_broker(img, m->brokers[i].broker_id);
        same = b && b->fenced == m->brokers[i].is_fenced;
    }
    return same;
}

// ---- looking --------------------------------------------------------------------------------------------
static void check(struct sim *s, const struct sim_note *n, bool (*same)(const struct image *, const void *))
{
    struct sim_reference *r = sim_checks_reference(s->checks);
    for (size_t i = sim_reference_count(r); i-- > 0;) {
        const struct reference_batch *b = sim_reference_batch(r, i);
        if (same(b->after, n->told->answer))
            return;
        if (b->last <= n->told->had)
            break;
    }
    sim_fail(s, NAME, "client %d: %s of node %d tells what was never so since offset %lld", n->client,
             kp_api_find(n->told->api)->name, n->node->id, (long long)n->told->had);
}

static void note(void *state, const struct sim_note *n)
{
    struct told *t = state;
    if (n->kind != NOTE_TOLD)
        return;
    switch (n->told->api) {
    case KP_API_METADATA:
        check(t->sim, n, same_metadata);
        break;
    case KP_API_DESCRIBE_TOPIC_PARTITIONS:
        check(t->sim, n, same_topics);
        break;
    case KP_API_DESCRIBE_CONFIGS:
        check(t->sim, n, same_configs);
        break;
    case KP_API_DESCRIBE_CLUSTER:
        check(t->sim, n, same_brokers);
        break;
    default:
        break;
    }
}

const struct sim_checker check_metadata_told = {
    .name = NAME,
    .what = "what brokers answer of topics, configs and brokers was committed and held when they were asked",
    .make = make,
    .note = note,
    .drop = free,
};
