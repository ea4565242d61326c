// SPDX-License-Identifier: Apache-2.0
// Chooses the factor of a new topic, and keeps the marks of the topics that follow the cluster.
#include "core/controller/default_factor.h"

#include "core/controller/file_counts.h"
#include "core/controller/moves/drain.h"
#include "core/metadata/private_state.h"
#include "core/metadata/release.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/kraft_tags.h"

#define FOLLOWS SLICE_LIT("follows")

static struct private_section section_of(struct uuid topic)
{
    return partition_section(PRIVATE_FACTOR, topic, -1);
}

static bool is_marked(const struct image *img, struct uuid topic)
{
    const struct image_topic *t = image_topic(img, topic);
    struct slice stored = private_section_get(img, section_of(topic), FOLLOWS);
    return t &&
           (slice_is_null(stored) ? topic_began_with_default_factor(t) : slice_equal_str(stored, "true"));
}

static bool is_listed(const struct image *img, struct uuid topic, char key[UUID_TEXT_BYTES])
{
    uuid_format(topic, key);
    return !slice_is_null(private_state_get(img, PRIVATE_GROWING, slice_str(key)));
}

bool topic_follows_cluster(const struct image *img, struct uuid topic)
{
    char key[UUID_TEXT_BYTES];
    return is_marked(img, topic) || is_listed(img, topic, key);
}

int32_t default_factor_named(const struct controller *c, struct slice topic)
{
    if (topic_name_is_internal(topic))
        return 0;
    // Older nodes do not tell what their files have, and would pass for files without the key.
    if (c->opts->replication_factor > 0 && !cluster_is_upgraded(c->image))
        return c->opts->replication_factor;
    return file_counts_choice(
        file_counts_of_brokers(c->image, FEATURE_FACTOR),
        file_counts_of_controllers(c->image, FEATURE_FACTOR, c->opts->replication_factor), FULL_FACTOR);
}

// A broker that is down counts too. Otherwise a topic that is created during a restart would acknowledge
// records that too few brokers have.
int32_t default_factor_of(const struct controller *c, struct slice topic)
{
    int32_t factor = default_factor_named(c, topic);
    if (factor > 0)
        return factor;
    for (const struct image_broker *b = NULL; factor < FULL_FACTOR && (b = image_broker_next(c->image, b));)
        factor += !drain__why_closed(c->image, b->id);
    return factor > 1 ? factor : 1;
}

void default_factor_follow(const struct image *img, struct record_list *records)
{
    struct kp_topic_record *r = &records->items[records->count - 1].body.topic;
    kp_tag_add_flag(&r->unknown_tags, KP_TAG_DEFAULT_FACTOR, records->arena);
    if (!cluster_is_upgraded(img))
        private_section_set(records, section_of(r->topic_id), FOLLOWS, SLICE_LIT("true"));
}

void default_factor_stop(const struct image *img, struct uuid topic, struct record_list *records)
{
    char key[UUID_TEXT_BYTES];
    if (is_marked(img, topic))
        private_section_set(records, section_of(topic), FOLLOWS, SLICE_LIT("false"));
    if (is_listed(img, topic, key))
        private_state_set(records, PRIVATE_GROWING, slice_str(key), SLICE_NULL);
}
