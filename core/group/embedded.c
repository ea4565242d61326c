// SPDX-License-Identifier: Apache-2.0
// Reads and writes the classic consumers' embedded messages: an int16 version, then the message.
#include "core/group/embedded.h"

#define VERSION_BYTES 2
#define DECODED_BYTES_MAX (16U << 20) // what one client's message may take once decoded

// Later versions only append fields, so they are read as the newest known one. Negative: malformed.
static int version_of(const struct kp_message_type *type, struct slice bytes)
{
    int version = bytes.len < VERSION_BYTES ? -1 : (int16_t)bytes_load_be16(bytes.data);
    return version > type->max_version ? type->max_version : version;
}

static bool decode(struct shard *s, const struct kp_message_type *type, struct slice bytes, int version,
                   void *out)
{
    if (version < 0)
        return false;
    struct kp_reader reader;
    kp_reader_init(&reader, slice_of(bytes.data + VERSION_BYTES, bytes.len - VERSION_BYTES), &s->scratch,
                   NULL);
    s->scratch.limit = s->scratch.used + DECODED_BYTES_MAX;
    int err = kp_message_decode(type, out, &reader, version);
    s->scratch.limit = 0;
    return err == 0;
}

bool embedded_read_subscription(struct shard *s, struct slice bytes,
                                struct kp_consumer_protocol_subscription *out)
{
    const struct kp_message_type *type = &kp_consumer_protocol_subscription_type;
    int version = version_of(type, bytes);
    // Some clients state a later version but send only the fields of version 0.
    return decode(s, type, bytes, version, out) || (version > 0 && decode(s, type, bytes, 0, out));
}

bool embedded_read_assignment(struct shard *s, struct slice bytes,
                              struct kp_consumer_protocol_assignment *out)
{
    const struct kp_message_type *type = &kp_consumer_protocol_assignment_type;
    kp_consumer_protocol_assignment_init(out);
    return bytes.len == 0 || decode(s, type, bytes, version_of(type, bytes), out);
}

void embedded_add_partitions(struct shard *s, struct partition_set *set, struct slice topic,
                             const int32_t *indexes, int32_t count)
{
    const struct image_topic *t = image_topic_named(s->image, topic);
    if (t)
        partition_set_add_topic(set, topic_id(t), indexes, count);
}

struct partition_set embedded_owned(struct shard *s,
                                    const struct kp_consumer_protocol_subscription *subscription)
{
    struct partition_set owned = {0};
    for (int32_t i = 0; i < subscription->owned_partitions_count; i++) {
        const struct kp_consumer_protocol_subscription_topic_partition *t =
            &subscription->owned_partitions[i];
        embedded_add_partitions(s, &owned, t->topic, t->partitions, t->partitions_count);
    }
    partition_set_sort(&owned);
    return owned;
}

struct slice embedded_write_assignment(struct shard *s, const struct member *m,
                                       const struct partition_set *set, struct arena *arena)
{
    const struct kp_message_type *type = &kp_consumer_protocol_assignment_type;
    int32_t count;
    const struct topic_run *runs = partition_set_runs(set, &s->scratch, &count);
    struct kp_consumer_protocol_assignment a = {.assigned_partitions =
                                                    ARENA_ARRAY(&s->scratch, a.assigned_partitions, count)};
    for (int32_t i = 0; i < count; i++) {
        const struct image_topic *t = image_topic(s->image, runs[i].topic);
        if (t)
            a.assigned_partitions[a.assigned_partitions_count++] =
                (struct kp_consumer_protocol_assignment_topic_partition){
                    .topic = topic_name(t), .partitions = runs[i].indexes, .partitions_count = runs[i].count};
    }
    int version = version_of(type, m->protocols[0].metadata);
    if (version < 0)
        version = 0;
    size_t size = VERSION_BYTES + kp_message_size(type, &a, version);
    uint8_t *bytes = arena_alloc(arena, size);
    bytes_store_be16(bytes, (uint16_t)version);
    int err = kp_message_encode_into(type, &a, bytes + VERSION_BYTES, version);
    MUST(err == 0);
    return slice_of(bytes, size);
}
