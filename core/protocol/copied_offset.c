// SPDX-License-Identifier: Apache-2.0
// The layouts of the tags of copied offsets. Each is a big-endian int64; an origin adds one byte for
// `on_copy`.
#include "core/protocol/copied_offset.h"

#include "core/base/bytes.h"

#define NUMBER_BYTES 8

static void add_number(struct kp_unknown_tags *tags, uint32_t tag, int64_t number, struct arena *arena)
{
    uint8_t value[NUMBER_BYTES];
    bytes_store_be64(value, (uint64_t)number);
    kp_tag_add(tags, tag, slice_of(value, sizeof value), arena);
}

static bool get_number(const struct kp_unknown_tags *tags, uint32_t tag, int64_t *number)
{
    struct slice value = kp_tag_get(tags, tag);
    if (value.len >= NUMBER_BYTES)
        *number = (int64_t)bytes_load_be64(value.data);
    return value.len >= NUMBER_BYTES;
}

void kp_tag_add_offset_origin(struct kp_unknown_tags *tags, struct offset_origin origin, struct arena *arena)
{
    if (origin.copied < 0 && !origin.on_copy)
        return;
    uint8_t value[NUMBER_BYTES + 1];
    bytes_store_be64(value, (uint64_t)origin.copied);
    value[NUMBER_BYTES] = origin.on_copy;
    kp_tag_add(tags, KP_TAG_OFFSET_ORIGIN, slice_of(value, sizeof value), arena);
}

struct offset_origin kp_tag_get_offset_origin(const struct kp_unknown_tags *tags)
{
    struct slice value = kp_tag_get(tags, KP_TAG_OFFSET_ORIGIN);
    if (value.len <= NUMBER_BYTES)
        return OFFSET_ORIGIN_NONE;
    return (struct offset_origin){(log_offset)bytes_load_be64(value.data), value.data[NUMBER_BYTES] != 0};
}

void kp_tag_add_commit_age(struct kp_unknown_tags *tags, int64_t ms, struct arena *arena)
{
    add_number(tags, KP_TAG_COMMIT_AGE, ms, arena);
}

int64_t kp_tag_get_commit_age(const struct kp_unknown_tags *tags)
{
    int64_t ms = 0;
    (void)get_number(tags, KP_TAG_COMMIT_AGE, &ms);
    return ms;
}

void kp_tag_add_replaced_offset(struct kp_unknown_tags *tags, log_offset offset, struct arena *arena)
{
    add_number(tags, KP_TAG_REPLACED_OFFSET, offset, arena);
}

bool kp_tag_get_replaced_offset(const struct kp_unknown_tags *tags, log_offset *offset)
{
    return get_number(tags, KP_TAG_REPLACED_OFFSET, offset);
}

void kp_tag_add_copied_start(struct kp_unknown_tags *tags, log_offset offset, struct arena *arena)
{
    add_number(tags, KP_TAG_COPIED_START, offset, arena);
}

bool kp_tag_get_copied_start(const struct kp_unknown_tags *tags, log_offset *offset)
{
    return get_number(tags, KP_TAG_COPIED_START, offset);
}

void kp_tag_add_copy_id(struct kp_unknown_tags *tags, struct uuid id, struct arena *arena)
{
    kp_tag_add(tags, KP_TAG_COPY_ID, slice_of(id.b, sizeof id.b), arena);
}

bool kp_tag_get_copy_id(const struct kp_unknown_tags *tags, struct uuid *id)
{
    struct slice value = kp_tag_get(tags, KP_TAG_COPY_ID);
    *id = UUID_ZERO;
    if (value.len == sizeof id->b)
        memcpy(id->b, value.data, sizeof id->b);
    return !slice_is_null(value);
}
