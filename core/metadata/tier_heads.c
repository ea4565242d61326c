// SPDX-License-Identifier: Apache-2.0
// Finds heads and deleted heads in the private sections of an image.
#include "core/metadata/tier_heads.h"

#include <inttypes.h>
#include <stdio.h>

const struct image_config *tier_section(const struct image *image, struct uuid topic, partition_id index)
{
    const struct image_config *section =
        private_section_entries(image, partition_section(PRIVATE_TIER, topic, index));
    return section->entries_count > 0 ? section : NULL;
}

int tier_head_of(const struct image *image, struct uuid topic, partition_id index, struct remote_head *out)
{
    struct slice text =
        private_section_get(image, partition_section(PRIVATE_TIER, topic, index), SLICE_LIT(TIER_HEAD_KEY));
    *out = (struct remote_head){0};
    if (slice_is_null(text))
        return ERR_NOTFOUND;
    return remote_head_parse(text, out) ? 0 : ERR_UNSUPPORTED;
}

struct slice tier_deleted_head_key(uint64_t branch, char out[TIER_DELETED_HEAD_KEY_BYTES])
{
    (void)snprintf(out, TIER_DELETED_HEAD_KEY_BYTES, "deleted-%016" PRIx64, branch);
    return slice_str(out);
}

bool tier_deleted_head_of(const struct image *image, struct uuid topic, partition_id index,
                          struct remote_head *last)
{
    const struct image_config *section = tier_section(image, topic, index);
    for (int32_t i = 0; section && i < section->entries_count; i++) {
        const struct image_config_entry *e = &section->entries[i];
        char key[TIER_DELETED_HEAD_KEY_BYTES];
        if (!remote_head_parse(e->value, last))
            continue;
        if (slice_equal(e->key, tier_deleted_head_key(last->branch, key)) ||
            (slice_equal_str(e->key, TIER_HEAD_KEY) && !image_topic(image, topic)))
            return true;
    }
    return false;
}

struct tier_store_identity tier_store_identity_of(const struct image *image)
{
    enum { DIGITS = 16 };
    struct slice text = private_state_get(image, PRIVATE_STORE, SLICE_LIT(TIER_STORE_KEY));
    uint64_t id, founder;
    if (text.len < 2 * DIGITS + 1 || !remote_hex_parse(slice_of(text.data, DIGITS), &id) ||
        !remote_hex_parse(slice_of(text.data + DIGITS + 1, DIGITS), &founder))
        return (struct tier_store_identity){0, -1};
    return (struct tier_store_identity){id, (broker_epoch)founder};
}

bool tier_topic_has_head(const struct image *image, const struct image_topic *topic)
{
    for (partition_id i = 0; i < topic_partition_count(topic); i++) {
        struct remote_head head;
        if (tier_head_of(image, topic_id(topic), i, &head) == ERR_UNSUPPORTED || !remote_head_is_off(&head))
            return true;
    }
    return false;
}

// The smallest name, so that the answer does not depend on the order of the walk.
struct slice tier_topic_in_use(const struct image *image)
{
    struct slice name = SLICE_NULL;
    for (struct private_walk w = {0}; private_state_next(image, PRIVATE_TIER, &w);) {
        const struct image_topic *topic = image_topic(image, w.at.section.topic);
        struct remote_head head;
        if (topic && (slice_is_null(name) || slice_compare(topic_name(topic), name) < 0) &&
            (tier_head_of(image, topic_id(topic), w.at.section.index, &head) == ERR_UNSUPPORTED ||
             head.objects > 0))
            name = topic_name(topic);
    }
    return name;
}
