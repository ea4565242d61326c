// SPDX-License-Identifier: Apache-2.0
// Stores each shard's positions in the event of their topic, and notes when they are back.
#include "core/controller/undo/position_reports.h"

#include "core/controller/undo/kept_topic.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/report_history_request.h"

bool position_reports_decode(const struct kp_report_history_request *in, struct positions *list)
{
    size_t bytes = 0;
    for (int32_t i = 1; i < in->details_count; i++) {
        bytes += in->details[i].value.len;
        if (bytes > POSITIONS_REPORT_BYTES_MAX || !positions_decode(list, in->details[i].value))
            return false;
    }
    return true;
}

// -1 if there is no such shard.
static partition_id take_shard(const struct controller *c, struct slice *text)
{
    const struct image_topic *t = image_topic_named(c->image, SLICE_LIT(TOPIC_CONSUMER_OFFSETS));
    int64_t shard = private_state_take_number(text);
    return t && shard >= 0 && shard < topic_partition_count(t) ? (partition_id)shard : -1;
}

static size_t left_of(size_t limit, size_t used)
{
    return used < limit ? limit - used : 0;
}

static size_t room_in(struct controller *c, const struct event *e)
{
    size_t in_type = left_of(POSITIONS_TYPE_BYTES_MAX, positions_bytes_of_type(c->image, e->type));
    size_t in_event = left_of(POSITIONS_EVENT_BYTES_MAX, positions_stored_bytes(c->image, e->id));
    return in_type < in_event ? in_type : in_event;
}

enum kafka_error position_reports_store(struct controller *c, const struct kp_report_history_request *in,
                                        struct record_list *records)
{
    struct slice head = in->details[0].value;
    partition_id shard = take_shard(c, &head);
    struct positions list = {.arena = c->arena};
    struct event e;
    if (shard < 0 || !position_reports_decode(in, &list))
        return KE_INVALID_REQUEST;
    if (slice_equal_str(in->details[0].key, REPORT_SHARE_POSITIONS))
        shard = positions_of_share_groups(shard);
    if (!event_find(c->image, in->id, &e) || e.type == EVENT_OFFSETS_CHANGED || e.state == EVENT_UNDONE ||
        positions_are_stored(c->image, e.id, shard))
        return KE_NONE;
    struct slice *texts = NULL;
    int32_t count = 0;
    if (!positions_encode(&list, room_in(c, &e), &texts, &count) || head.len > 0)
        positions_mark_lost(records, e.id);
    if (count == 0) // the shard waits for a text
        texts[count++] = SLICE_LIT("");
    positions_store(records, c->image, e.id, shard, texts, count);
    return KE_NONE;
}

enum kafka_error position_reports_pending(struct controller *c, const struct kp_report_history_request *in,
                                          struct record_list *records)
{
    struct slice head = in->details[0].value;
    partition_id shard = take_shard(c, &head);
    struct event e;
    if (shard < 0)
        return KE_INVALID_REQUEST;
    if (event_find(c->image, in->id, &e) && e.type != EVENT_OFFSETS_CHANGED && e.state == EVENT_KEPT &&
        !positions_are_stored(c->image, e.id, shard))
        positions_mark_pending(records, e.id, shard);
    return KE_NONE;
}

enum kafka_error position_reports_restored(struct controller *c, const struct kp_report_history_request *in,
                                           struct record_list *records)
{
    struct slice head = in->details[0].value;
    partition_id shard = take_shard(c, &head);
    struct uuid restored;
    if (shard < 0 || !uuid_parse(head, &restored) || uuid_is_zero(restored))
        return KE_INVALID_REQUEST;
    if (uuid_equal(event_new_topic(c->image, in->id), restored) &&
        !positions_are_restored_by(c->image, in->id, shard))
        positions_mark_restored(records, in->id, shard, restored);
    return KE_NONE;
}

enum kafka_error position_reports_absent(struct controller *c, const struct kp_report_history_request *in,
                                         struct record_list *records)
{
    for (int32_t i = 0; i < in->details_count; i++)
        if (image_topic_named(c->image, in->details[i].value))
            return KE_TOPIC_ALREADY_EXISTS;
    return KE_NONE;
}
