// SPDX-License-Identifier: Apache-2.0
// Finds heads and deleted heads in the private sections of an image.
#include "core/metadata/tier_heads.h"

#include <inttypes.h>
#include <stdio.h>

#define PREFIX "tier/"
#define TOPIC_AT (sizeof PREFIX - 1)
#define PARTITION_AT (TOPIC_AT + UUID_TEXT_BYTES) // the slash takes the place of the NUL

const char *tier_section_name(struct uuid topic, partition_id index, char out[TIER_SECTION_BYTES])
{
    char id[UUID_TEXT_BYTES];
    uuid_format(topic, id);
    (void)snprintf(out, TIER_SECTION_BYTES, PREFIX "%s/%d", id, index);
    return out;
}

bool tier_section_parse(int8_t type, struct slice name, struct uuid *topic, partition_id *index)
{
    if (type != TIER_RESOURCE || name.len <= PARTITION_AT || memcmp(name.data, PREFIX, TOPIC_AT) != 0 ||
        !uuid_parse(slice_of(name.data + TOPIC_AT, UUID_TEXT_BYTES - 1), topic))
        return false;
    int64_t number = 0;
    for (size_t i = PARTITION_AT; i < name.len; i++) {
        number = number * 10 + (name.data[i] - '0');
        if (name.data[i] < '0' || name.data[i] > '9' || number > INT32_MAX)
            return false;
    }
    *index = (partition_id)number;
    return true;
}

const struct image_config *tier_section(const struct image *image, struct uuid topic, partition_id index)
{
    char name[TIER_SECTION_BYTES];
    return image_config(image, TIER_RESOURCE, slice_str(tier_section_name(topic, index, name)));
}

int tier_head_of(const struct image *image, struct uuid topic, partition_id index, struct remote_head *out)
{
    char name[TIER_SECTION_BYTES];
    struct slice text = image_config_value(
        image, TIER_RESOURCE, slice_str(tier_section_name(topic, index, name)), SLICE_LIT(TIER_HEAD_KEY));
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
    struct slice text =
        image_config_value(image, TIER_RESOURCE, SLICE_LIT(TIER_STORE_SECTION), SLICE_LIT(TIER_STORE_KEY));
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

struct search {
    const struct image *image; // where
    struct slice name;         // the smallest one so far, so that the answer does not depend on the order
};

static int note_use_cb(const struct image_config *section, void *data)
{
    struct search *s = data;
    struct uuid id;
    partition_id index;
    struct remote_head head;
    if (!tier_section_parse(section->type, section->name, &id, &index))
        return 0;
    const struct image_topic *topic = image_topic(s->image, id);
    if (topic && (slice_is_null(s->name) || slice_compare(topic_name(topic), s->name) < 0) &&
        (tier_head_of(s->image, id, index, &head) == ERR_UNSUPPORTED || head.objects > 0))
        s->name = topic_name(topic);
    return 0;
}

struct slice tier_topic_in_use(const struct image *image)
{
    struct search s = {image, SLICE_NULL};
    (void)image_config_each(image, note_use_cb, &s);
    return s.name;
}
