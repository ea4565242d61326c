// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics offsets, and the offsets that other verbs need.
#include <time.h>

#include "core/base/time_text.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/topics/topics.h"

typedef struct kp_metadata_response_metadata_response_topic topic_metadata;

static int list_offsets(struct admin *a, struct admin_patience patience, const topic_metadata *topics,
                        size_t topics_count, struct kclient_offset_query query, enum kclient_patience kind,
                        struct partition_offset **out)
{
    size_t count = 0;
    for (size_t i = 0; i < topics_count; i++)
        count += (size_t)topics[i].partitions_count;
    struct kclient_offset *rows = arena_zalloc(&a->arena, (count + 1) * sizeof *rows), *row = rows;
    for (const topic_metadata *t = topics; t < topics + topics_count; t++)
        for (int32_t i = 0; i < t->partitions_count; i++, row++)
            row->item = (struct kclient_item){.name = t->name,
                                              .partition = t->partitions[i].partition_index,
                                              .node = t->partitions[i].leader_id};
    int rc = kclient_list_offsets(a->client, query, rows, count, admin_retries(a, patience, kind), &a->err);
    *out = arena_alloc(&a->arena, (count + 1) * sizeof **out);
    for (size_t i = 0; i < count; i++) {
        const struct kclient_item *item = &rows[i].item;
        (*out)[i] = (struct partition_offset){item->partition, item->node < 0 ? -1 : item->node, item->error,
                                              rows[i].offset, rows[i].epoch};
        if (item->error == KE_NETWORK_EXCEPTION)
            (*out)[i].error = KE_LEADER_NOT_AVAILABLE;
    }
    return rc == ERR_AGAIN ? 0 : rc;
}

int offsets_try(struct admin *a, const topic_metadata *topic, int64_t timestamp, bool read_committed,
                struct partition_offset **out)
{
    return list_offsets(a, ADMIN_NEEDED, topic, 1,
                        (struct kclient_offset_query){.timestamp = timestamp, .committed = read_committed},
                        KCLIENT_BRIEF, out);
}

int offsets_of(struct admin *a, const topic_metadata *topic, int64_t timestamp, bool read_committed,
               struct partition_offset **out)
{
    return offsets_of_all(a, topic, 1, timestamp, read_committed, out);
}

struct partition_offset *offsets_try_all(struct admin *a, struct admin_patience patience,
                                         const topic_metadata *topics, size_t count, int64_t timestamp)
{
    struct partition_offset *rows = NULL;
    (void)list_offsets(a, patience, topics, count, (struct kclient_offset_query){.timestamp = timestamp},
                       KCLIENT_BRIEF, &rows);
    return rows;
}

int offsets_of_all(struct admin *a, const topic_metadata *topics, size_t count, int64_t timestamp,
                   bool read_committed, struct partition_offset **out)
{
    int rc = list_offsets(a, ADMIN_NEEDED, topics, count,
                          (struct kclient_offset_query){.timestamp = timestamp, .committed = read_committed},
                          KCLIENT_FOLLOW, out);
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
    int status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, name, &m));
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
