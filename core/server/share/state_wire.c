// SPDX-License-Identifier: Apache-2.0
// One packer and one unpacker over a table that says where each message keeps its fields.
#include "core/server/share/state_wire.h"

#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/delete_share_group_state_request.h"
#include "core/protocol/gen/delete_share_group_state_response.h"
#include "core/protocol/gen/initialize_share_group_state_request.h"
#include "core/protocol/gen/initialize_share_group_state_response.h"
#include "core/protocol/gen/read_share_group_state_request.h"
#include "core/protocol/gen/read_share_group_state_response.h"
#include "core/protocol/gen/read_share_group_state_summary_request.h"
#include "core/protocol/gen/read_share_group_state_summary_response.h"
#include "core/protocol/gen/write_share_group_state_request.h"
#include "core/protocol/gen/write_share_group_state_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/share/state_merge.h"

typedef struct kp_initialize_share_group_state_request_partition_data initialize_in;
typedef struct kp_read_share_group_state_request_partition_data read_in;
typedef struct kp_read_share_group_state_response_partition_result read_out;
typedef struct kp_read_share_group_state_response_state_batch read_batch;
typedef struct kp_write_share_group_state_request_partition_data write_in;
typedef struct kp_write_share_group_state_request_state_batch write_batch;
typedef struct kp_read_share_group_state_summary_request_partition_data summary_in;
typedef struct kp_read_share_group_state_summary_response_partition_result summary_out;

// Byte offsets and sizes. Every struct starts with its key (group id, topic id, partition), so offset 0
// stands for a field that the message lacks. An array is a pointer followed by its count.
struct shape {
    uint16_t topics;                        // in the message
    uint16_t topic_bytes, tags, partitions; // a topic; `tags` only if it may name its group
    uint16_t partition_bytes, error, message, state_epoch, leader_epoch, start, complete; // a partition
};

#define LISTS(name, list, topic, partition)                                                                  \
    .topics = offsetof(struct kp_##name, list), .topic_bytes = sizeof(struct kp_##name##_##topic),           \
    .partitions = offsetof(struct kp_##name##_##topic, partitions),                                          \
    .partition_bytes = sizeof(struct kp_##name##_##partition)
#define REQUEST(api, topic) LISTS(api##_request, topics, topic, partition_data)
#define RESPONSE(api, topic)                                                                                 \
    LISTS(api##_response, results, topic, partition_result),                                                 \
        .error = offsetof(struct kp_##api##_response_partition_result, error_code),                          \
        .message = offsetof(struct kp_##api##_response_partition_result, error_message)

static const struct shape requests[SHARE_STATE_OPS] = {
    [SHARE_STATE_INITIALIZE] = {REQUEST(initialize_share_group_state, initialize_state_data),
                                .state_epoch = offsetof(initialize_in, state_epoch),
                                .start = offsetof(initialize_in, start_offset)},
    [SHARE_STATE_READ] = {REQUEST(read_share_group_state, read_state_data),
                          .leader_epoch = offsetof(read_in, leader_epoch)},
    [SHARE_STATE_WRITE] =
        {REQUEST(write_share_group_state, write_state_data),
         .tags = offsetof(struct kp_write_share_group_state_request_write_state_data, unknown_tags),
         .state_epoch = offsetof(write_in, state_epoch), .leader_epoch = offsetof(write_in, leader_epoch),
         .start = offsetof(write_in, start_offset), .complete = offsetof(write_in, delivery_complete_count)},
    [SHARE_STATE_DELETE] = {REQUEST(delete_share_group_state, delete_state_data)},
    [SHARE_STATE_SUMMARIZE] = {REQUEST(read_share_group_state_summary, read_state_summary_data),
                               .leader_epoch = offsetof(summary_in, leader_epoch)},
};

static const struct shape responses[SHARE_STATE_OPS] = {
    [SHARE_STATE_INITIALIZE] = {RESPONSE(initialize_share_group_state, initialize_state_result)},
    [SHARE_STATE_READ] = {RESPONSE(read_share_group_state, read_state_result),
                          .state_epoch = offsetof(read_out, state_epoch),
                          .start = offsetof(read_out, start_offset)},
    [SHARE_STATE_WRITE] = {RESPONSE(write_share_group_state, write_state_result),
                           .tags = offsetof(struct kp_write_share_group_state_response_write_state_result,
                                            unknown_tags)},
    [SHARE_STATE_DELETE] = {RESPONSE(delete_share_group_state, delete_state_result)},
    [SHARE_STATE_SUMMARIZE] = {RESPONSE(read_share_group_state_summary, read_state_summary_result),
                               .state_epoch = offsetof(summary_out, state_epoch),
                               .leader_epoch = offsetof(summary_out, leader_epoch),
                               .start = offsetof(summary_out, start_offset),
                               .complete = offsetof(summary_out, delivery_complete_count)},
};

static const struct shape *shape_of(enum share_state_op op, enum kp_direction direction)
{
    return direction == KP_REQUEST ? &requests[op] : &responses[op];
}

enum share_state_op share_wire_op(int16_t api_key)
{
    switch (api_key) {
    case KP_API_INITIALIZE_SHARE_GROUP_STATE:
        return SHARE_STATE_INITIALIZE;
    case KP_API_READ_SHARE_GROUP_STATE:
        return SHARE_STATE_READ;
    case KP_API_WRITE_SHARE_GROUP_STATE:
        return SHARE_STATE_WRITE;
    case KP_API_DELETE_SHARE_GROUP_STATE:
        return SHARE_STATE_DELETE;
    default:
        return SHARE_STATE_SUMMARIZE;
    }
}

// ---- fields

struct array {
    uint8_t *items;
    int32_t count;
};

static void put(void *object, size_t offset, const void *value, size_t bytes)
{
    if (offset != 0)
        memcpy((uint8_t *)object + offset, value, bytes);
}

static void get(const void *object, size_t offset, void *value, size_t bytes)
{
    if (offset != 0)
        memcpy(value, (const uint8_t *)object + offset, bytes);
}

static void put_array(void *object, size_t offset, struct array a)
{
    memcpy((uint8_t *)object + offset, &a, offsetof(struct array, count) + sizeof a.count);
}

static struct array get_array(const void *object, size_t offset)
{
    struct array a;
    memcpy(&a, (const uint8_t *)object + offset, offsetof(struct array, count) + sizeof a.count);
    return a;
}

// ---- packing

static void pack_batches(const struct shape *shape, const struct share_state *state, void *partition,
                         struct arena *arena)
{
    size_t count = (size_t)state->batches_count;
    if (shape == &requests[SHARE_STATE_WRITE]) {
        write_in *out = partition;
        out->state_batches = arena_alloc(arena, count * sizeof(write_batch));
        out->state_batches_count = state->batches_count;
        for (size_t i = 0; i < count; i++)
            out->state_batches[i] = (write_batch)SHARE_BATCH_TO_WIRE(state->batches[i]);
    } else if (shape == &responses[SHARE_STATE_READ]) {
        read_out *out = partition;
        out->state_batches = arena_alloc(arena, count * sizeof(read_batch));
        out->state_batches_count = state->batches_count;
        for (size_t i = 0; i < count; i++)
            out->state_batches[i] = (read_batch)SHARE_BATCH_TO_WIRE(state->batches[i]);
    }
}

static void pack_partition(const struct shape *shape, const struct share_item *item, void *out,
                           struct arena *arena)
{
    const struct share_state *state = &item->state;
    struct slice message = slice_str(item->message);
    memcpy(out, &item->key.partition, sizeof item->key.partition);
    put(out, shape->error, &item->error, sizeof item->error);
    put(out, shape->message, &message, sizeof message);
    put(out, shape->state_epoch, &state->state_epoch, sizeof state->state_epoch);
    put(out, shape->leader_epoch, &state->leader_epoch, sizeof state->leader_epoch);
    put(out, shape->start, &state->start, sizeof state->start);
    put(out, shape->complete, &state->complete, sizeof state->complete);
    pack_batches(shape, state, out, arena);
}

static bool share_a_topic(const struct share_item *a, const struct share_item *b)
{
    return uuid_equal(a->key.topic_id, b->key.topic_id) && a->names_group == b->names_group &&
           (!a->names_group || slice_equal(a->key.group, b->key.group));
}

void share_wire_pack(enum share_state_op op, enum kp_direction direction, struct share_items list,
                     void *message, struct arena *arena)
{
    const struct shape *shape = shape_of(op, direction);
    struct array topics = {.items = arena_zalloc(arena, (size_t)list.count * shape->topic_bytes)};
    uint8_t *partition = arena_zalloc(arena, (size_t)list.count * shape->partition_bytes);
    for (int32_t i = 0; i < list.count;) {
        const struct share_item *first = &list.items[i];
        uint8_t *topic = topics.items + (size_t)topics.count++ * shape->topic_bytes;
        struct array partitions = {.items = partition};
        for (; i < list.count && share_a_topic(first, &list.items[i]); i++, partitions.count++) {
            pack_partition(shape, &list.items[i], partition, arena);
            partition += shape->partition_bytes;
        }
        memcpy(topic, &first->key.topic_id, sizeof first->key.topic_id);
        put_array(topic, shape->partitions, partitions);
        struct kp_unknown_tags tags = {0};
        if (first->names_group)
            kp_tag_add(&tags, KP_TAG_SHARE_GROUP, first->key.group, arena);
        else if (direction == KP_REQUEST)
            memcpy(message, &first->key.group, sizeof first->key.group);
        put(topic, shape->tags, &tags, sizeof tags);
    }
    put_array(message, shape->topics, topics);
}

// ---- unpacking

static void unpack_batches(const struct shape *shape, const void *partition, struct share_state *state,
                           struct arena *arena)
{
    struct share_batch *batches = NULL;
    if (shape == &requests[SHARE_STATE_WRITE]) {
        const write_in *in = partition;
        state->batches_count = in->state_batches_count;
        batches = arena_alloc(arena, (size_t)state->batches_count * sizeof *batches);
        for (int32_t i = 0; i < state->batches_count; i++)
            batches[i] = (struct share_batch)SHARE_BATCH_FROM_WIRE(in->state_batches[i]);
    } else if (shape == &responses[SHARE_STATE_READ]) {
        const read_out *in = partition;
        state->batches_count = in->state_batches_count;
        batches = arena_alloc(arena, (size_t)state->batches_count * sizeof *batches);
        for (int32_t i = 0; i < state->batches_count; i++)
            batches[i] = (struct share_batch)SHARE_BATCH_FROM_WIRE(in->state_batches[i]);
    }
    state->batches = batches;
}

static void unpack_partition(const struct shape *shape, const void *in, struct share_item *item,
                             struct arena *arena)
{
    struct share_state *state = &item->state;
    memcpy(&item->key.partition, in, sizeof item->key.partition);
    get(in, shape->error, &item->error, sizeof item->error);
    get(in, shape->state_epoch, &state->state_epoch, sizeof state->state_epoch);
    get(in, shape->leader_epoch, &state->leader_epoch, sizeof state->leader_epoch);
    get(in, shape->start, &state->start, sizeof state->start);
    get(in, shape->complete, &state->complete, sizeof state->complete);
    unpack_batches(shape, in, state, arena);
}

// What all partitions of a topic have in common.
static struct share_item unpack_topic(const struct shape *shape, enum kp_direction direction,
                                      const void *message, const void *topic)
{
    struct share_item item = {.state.complete = SHARE_UNSET};
    memcpy(&item.key.topic_id, topic, sizeof item.key.topic_id);
    struct kp_unknown_tags tags = {0};
    get(topic, shape->tags, &tags, sizeof tags);
    item.key.group = kp_tag_get(&tags, KP_TAG_SHARE_GROUP);
    item.names_group = item.key.group.len > 0;
    if (!item.names_group && direction == KP_REQUEST)
        memcpy(&item.key.group, message, sizeof item.key.group);
    return item;
}

struct share_wire_size share_wire_measure(enum share_state_op op, enum kp_direction direction,
                                          const void *message)
{
    const struct shape *shape = shape_of(op, direction);
    struct array topics = get_array(message, shape->topics);
    struct share_wire_size size = {0};
    for (int32_t i = 0; i < topics.count; i++) {
        const uint8_t *topic = topics.items + (size_t)i * shape->topic_bytes;
        size_t group = unpack_topic(shape, direction, message, topic).key.group.len;
        size.items += get_array(topic, shape->partitions).count;
        size.longest_group = group > size.longest_group ? group : size.longest_group;
    }
    return size;
}

struct share_items share_wire_unpack(enum share_state_op op, enum kp_direction direction, const void *message,
                                     struct arena *arena)
{
    const struct shape *shape = shape_of(op, direction);
    struct array topics = get_array(message, shape->topics);
    size_t room = (size_t)share_wire_measure(op, direction, message).items;
    struct share_items list = {.items = arena_alloc(arena, room * sizeof *list.items)};
    for (int32_t i = 0; i < topics.count; i++) {
        const uint8_t *topic = topics.items + (size_t)i * shape->topic_bytes;
        struct share_item common = unpack_topic(shape, direction, message, topic);
        struct array partitions = get_array(topic, shape->partitions);
        for (int32_t j = 0; j < partitions.count; j++) {
            struct share_item *item = &list.items[list.count++];
            *item = common;
            unpack_partition(shape, partitions.items + (size_t)j * shape->partition_bytes, item, arena);
        }
    }
    return list;
}
