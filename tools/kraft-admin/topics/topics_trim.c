// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics trim: deletes the records before an offset or a time, in one partition or in all.
#include "core/base/time_text.h"
#include "core/config/check.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/topics/topics.h"
#include "tools/kraft-admin/topics/impact_facts.h"

struct trim {
    struct admin *a;                                           // the command
    const char *name;                                          // of the topic
    struct kp_metadata_response_metadata_response_topic topic; // with only the chosen partitions
    int64_t offset, time_ms;                                   // --before; time_ms is -1 for an offset
    bool dry_run;                                              // only shows the offsets
    struct partition_offset *rows; // for each partition: the offset to trim to, and then its new start
    struct slice refusal;          // a broker's reason for POLICY_VIOLATION; empty if none has given one
};

static int read_before(struct trim *t)
{
    const char *text = admin_need(t->a, "before");
    if (!text)
        return ADMIN_USAGE;
    t->time_ms = -1;
    bool good = config_read_long(slice_str(text), &t->offset)
                    ? t->offset >= -1
                    : time_text_moment(text, group_wall_ms(), &t->time_ms);
    if (good && t->time_ms > group_wall_ms()) // probably a typo or a local time, and would delete everything
        return admin_usage(t->a, "--before is in the future; a time without a zone is in UTC");
    return good ? ADMIN_OK
                : admin_usage(t->a,
                              "--before takes an offset, -1 for all records, or a time: " TIME_TEXT_EXAMPLES);
}

static int choose_partitions(struct trim *t, int32_t only)
{
    struct kp_metadata_response m;
    int status = admin_metadata(t->a, t->name, &m);
    if (status != ADMIN_OK)
        return status;
    t->topic = m.topics[0];
    for (int32_t i = 0; only >= 0 && i < m.topics[0].partitions_count; i++) {
        if (m.topics[0].partitions[i].partition_index == only && m.topics[0].partitions[i].leader_id >= 0) {
            t->topic.partitions = &m.topics[0].partitions[i];
            t->topic.partitions_count = 1;
            return ADMIN_OK;
        }
    }
    return only < 0 ? ADMIN_OK
                    : admin_refused(t->a, "%s has no partition %d, or it has no leader", t->name, only);
}

// A partition without a record from that time on is trimmed to the end that it had before the search. Asking
// for "the end" instead would also delete what has arrived since.
static void resolve_offsets(struct trim *t)
{
    struct partition_offset *start, *found = NULL;
    (void)offsets_try(t->a, &t->topic, OFFSET_EARLIEST, false, &start);
    (void)offsets_try(t->a, &t->topic, OFFSET_LATEST, false, &t->rows);
    if (t->time_ms >= 0)
        (void)offsets_try(t->a, &t->topic, t->time_ms, false, &found);
    for (int32_t i = 0; i < t->topic.partitions_count; i++) {
        struct partition_offset *row = &t->rows[i];
        int64_t wanted = found ? found[i].offset : t->offset;
        if (found && found[i].error)
            row->error = found[i].error;
        else if (!found && !row->error && wanted > row->offset)
            row->error = KE_OFFSET_OUT_OF_RANGE;
        else if (wanted >= 0)
            row->offset = wanted > start[i].offset ? wanted : start[i].offset;
    }
}

static void plan_offsets(struct trim *t)
{
    if (t->time_ms >= 0 || t->dry_run) {
        resolve_offsets(t);
        return;
    }
    t->rows = arena_alloc(&t->a->arena, (size_t)t->topic.partitions_count * sizeof *t->rows + 1);
    for (int32_t i = 0; i < t->topic.partitions_count; i++) {
        node_id leader = t->topic.partitions[i].leader_id;
        t->rows[i] = (struct partition_offset){t->topic.partitions[i].partition_index, leader,
                                               leader < 0 ? KE_LEADER_NOT_AVAILABLE : KE_NONE, t->offset, -1};
    }
}

// Sends one request for the partitions of a leader, and leaves the outcome in their rows.
static int trim_at(struct trim *t, node_id leader)
{
    struct admin *a = t->a;
    struct partition_offset *end = t->rows + t->topic.partitions_count;
    struct kp_delete_records_request_delete_records_topic topic = {
        .name = t->topic.name,
        .partitions = arena_zalloc(&a->arena, (size_t)t->topic.partitions_count * sizeof *topic.partitions)};
    struct kp_delete_records_request q = {.topics = &topic, .topics_count = 1, .timeout_ms = a->timeout_ms};
    struct kp_delete_records_response r;
    for (struct partition_offset *row = t->rows; row < end; row++) {
        if (row->leader != leader || row->error)
            continue;
        topic.partitions[topic.partitions_count].partition_index = row->partition;
        topic.partitions[topic.partitions_count++].offset = row->offset;
        row->error = KE_NETWORK_EXCEPTION; // until the response says otherwise
    }
    int rc = admin_call_node(a, leader, KP_API_DELETE_RECORDS, -1, &q, &r);
    for (int32_t i = 0; rc == 0 && r.topics_count == 1 && i < r.topics[0].partitions_count; i++) {
        if (kp_tag_has(&r.topics[0].partitions[i].unknown_tags, KP_TAG_REFUSAL))
            t->refusal = kp_tag_get(&r.topics[0].partitions[i].unknown_tags, KP_TAG_REFUSAL);
        for (struct partition_offset *row = t->rows; row < end; row++) {
            if (row->partition == r.topics[0].partitions[i].partition_index) {
                row->error = r.topics[0].partitions[i].error_code;
                row->offset = r.topics[0].partitions[i].low_watermark;
            }
        }
    }
    return rc ? admin_failed(a, rc) : ADMIN_OK;
}

static int trim_all(struct trim *t)
{
    int status = ADMIN_OK;
    json_t *asked = json_object();
    for (const struct partition_offset *row = t->rows; row < t->rows + t->topic.partitions_count; row++) {
        const char *leader = arena_printf(&t->a->arena, "%d", row->leader);
        if (row->error || json_object_get(asked, leader))
            continue;
        json_object_set_new(asked, leader, json_true());
        int one = trim_at(t, row->leader);
        status = one == ADMIN_OK ? status : one;
    }
    json_decref(asked);
    return status;
}

// With --partition the answer is one object, and with --all-partitions an array of them.
static int report(struct trim *t, bool single)
{
    const struct view view = {.line = t->dry_run ? "{topic}-{partition} would start at offset {start_offset}"
                                                 : "{topic}-{partition} starts at offset {start_offset} now"};
    struct slice policy =
        t->refusal.len > 0 ? t->refusal
                           : SLICE_LIT("a topic can be trimmed only if its cleanup.policy includes delete");
    int status = ADMIN_OK;
    json_t *rows = json_array();
    for (const struct partition_offset *row = t->rows; row < t->rows + t->topic.partitions_count; row++) {
        const char *subject = single ? t->name : arena_printf(&t->a->arena, "%s-%d", t->name, row->partition);
        if (row->error)
            status = admin_refusal(t->a, slice_str(subject), row->error,
                                   row->error == KE_POLICY_VIOLATION ? policy : SLICE_NULL);
        else
            json_array_append_new(rows, json_pack("{s:s, s:i, s:I}", "topic", t->name, "partition",
                                                  row->partition, "start_offset", (json_int_t)row->offset));
    }
    if (t->dry_run && json_array_size(rows) > 0)
        (void)impact_report_attach(t->a, json_array_get(rows, 0));
    if (!single || status == ADMIN_OK)
        (void)admin_print(t->a, json_incref(single ? json_array_get(rows, 0) : rows), &view);
    json_decref(rows);
    return status;
}

int topics_trim(struct admin *a)
{
    struct trim t = {.a = a, .name = admin_need(a, "topic"), .dry_run = args_flag(&a->args, "dry-run")};
    int64_t only;
    if (!t.name || read_before(&t) != ADMIN_OK)
        return ADMIN_USAGE;
    if (!args_number(&a->args, "partition", 0, INT32_MAX, -1, &only))
        return admin_usage(a, "%s", a->args.error);
    if ((only < 0) != args_flag(&a->args, "all-partitions"))
        return admin_usage(a, "give either --partition or --all-partitions");
    int status = choose_partitions(&t, (int32_t)only);
    if (status == ADMIN_OK && t.dry_run)
        status = impact_check_protection(a, t.name, PROTECTED_FROM_TRIM);
    if (status != ADMIN_OK)
        return status;
    plan_offsets(&t);
    if (t.dry_run)
        impact_of_trim(a, &t.topic, t.rows);
    else
        status = trim_all(&t);
    int reported = report(&t, only >= 0);
    return status == ADMIN_OK ? reported : status;
}
