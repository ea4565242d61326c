// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics offsets, and the offsets that other verbs need.
#include <time.h>

#include "core/base/time_text.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "tools/kraft-admin/topics/topics.h"

typedef struct kp_metadata_response_metadata_response_topic topic_metadata;

// Asks one leader for its partitions among `rows`.
static int ask_leader(struct admin *a, const topic_metadata *topic, int32_t leader, int64_t timestamp,
                      bool read_committed, struct partition_offset *rows)
{
    struct kp_list_offsets_request q;
    struct kp_list_offsets_response r;
    struct kp_list_offsets_request_list_offsets_topic t;
    struct kp_list_offsets_request_list_offsets_partition *p =
        arena_alloc(&a->arena, (size_t)topic->partitions_count * sizeof(*p));
    kp_list_offsets_request_init(&q);
    kp_list_offsets_request_list_offsets_topic_init(&t);
    q.replica_id = -1; // a client
    q.isolation_level = read_committed ? 1 : 0;
    q.timeout_ms = a->client->opts.timeout_ms;
    t.name = topic->name;
    t.partitions = p;
    for (int32_t i = 0; i < topic->partitions_count; i++)
        if (rows[i].leader == leader) {
            kp_list_offsets_request_list_offsets_partition_init(&p[t.partitions_count]);
            p[t.partitions_count].partition_index = rows[i].partition;
            p[t.partitions_count++].timestamp = timestamp;
        }
    q.topics = &t;
    q.topics_count = 1;
    int rc = admin_call_node(a, leader, KP_API_LIST_OFFSETS, -1, &q, &r);
    if (rc)
        return rc;
    for (int32_t i = 0; r.topics_count == 1 && i < r.topics[0].partitions_count; i++)
        for (int32_t k = 0; k < topic->partitions_count; k++)
            if (rows[k].partition == r.topics[0].partitions[i].partition_index) {
                rows[k].error = r.topics[0].partitions[i].error_code;
                rows[k].offset = r.topics[0].partitions[i].offset;
                rows[k].epoch = r.topics[0].partitions[i].leader_epoch;
            }
    return 0;
}

int offsets_try(struct admin *a, const topic_metadata *topic, int64_t timestamp, bool read_committed,
                struct partition_offset **out)
{
    struct partition_offset *rows =
        arena_alloc(&a->arena, (size_t)(topic->partitions_count + 1) * sizeof(*rows));
    for (int32_t i = 0; i < topic->partitions_count; i++)
        rows[i] = (struct partition_offset){.partition = topic->partitions[i].partition_index,
                                            .leader = topic->partitions[i].leader_id,
                                            .error = KE_LEADER_NOT_AVAILABLE,
                                            .offset = -1,
                                            .epoch = -1};
    *out = rows;
    int failure = 0;
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        bool asked = rows[i].leader < 0;
        for (int32_t k = 0; k < i; k++)
            asked |= rows[k].leader == rows[i].leader;
        int rc = asked ? 0 : ask_leader(a, topic, rows[i].leader, timestamp, read_committed, rows);
        failure = rc ? rc : failure;
    }
    return failure;
}

int offsets_of(struct admin *a, const topic_metadata *topic, int64_t timestamp, bool read_committed,
               struct partition_offset **out)
{
    int rc = offsets_try(a, topic, timestamp, read_committed, out);
    return rc ? admin_failed(a, rc) : ADMIN_OK;
}

int topics_offsets(struct admin *a)
{
    struct kp_metadata_response m;
    struct partition_offset *start, *end, *found = NULL;
    const char *at = args_value(&a->args, "at");
    int64_t timestamp = OFFSET_MAX_TIMESTAMP;
    if (at && strcmp(at, "max-timestamp") != 0 &&
        !time_text_moment(at, 1000 * (int64_t)time(NULL), &timestamp))
        return admin_usage(a, "--at must be max-timestamp, " TIME_TEXT_EXAMPLES);
    const struct view view = {.columns = {{"PARTITION", "{partition}"},
                                          {"START", "{start_offset}"},
                                          {"END", "{end_offset}"},
                                          {"RECORDS", "{records}"},
                                          {"LEADER", "{leader}"},
                                          {at ? "AT" : NULL, "{offset|-}"}}};
    const char *name = admin_need(a, "topic");
    if (!name)
        return ADMIN_USAGE;
    int status = admin_metadata(a, name, &m);
    if (status || (status = offsets_of(a, &m.topics[0], OFFSET_EARLIEST, false, &start)) ||
        (status = offsets_of(a, &m.topics[0], OFFSET_LATEST, false, &end)) ||
        (at && (status = offsets_of(a, &m.topics[0], timestamp, false, &found))))
        return status;
    json_t *rows = json_array();
    for (int32_t i = 0; i < m.topics[0].partitions_count; i++) {
        int error = start[i].error ? start[i].error : end[i].error;
        error = error || !found ? error : found[i].error;
        if (error) {
            status = admin_refused(a, "%s-%d: %s: %s", name, start[i].partition, kafka_error_name(error),
                                   kafka_error_text(error));
            continue;
        }
        json_array_append_new(rows,
                              json_pack("{s:s, s:i, s:I, s:I, s:i, s:I, s:o*}", "topic", name, "partition",
                                        start[i].partition, "start_offset", (json_int_t)start[i].offset,
                                        "end_offset", (json_int_t)end[i].offset, "leader", start[i].leader,
                                        "records", (json_int_t)(end[i].offset - start[i].offset), "offset",
                                        found ? json_integer(found[i].offset) : NULL));
    }
    (void)admin_print(a, rows, &view);
    return status;
}
