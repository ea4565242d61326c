// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics trim: deletes the records before an offset or a time, in one partition or in all.
#include "core/base/time_text.h"
#include "core/config/check.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/delete_records_response.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/topics.h"
#include "tools/kraft-admin/topics/impact_facts.h"

struct trim {
    struct admin *a;                                           // the command
    const char *name;                                          // of the topic
    struct kp_metadata_response_metadata_response_topic topic; // with only the chosen partitions
    int64_t offset, time_ms;                                   // --before; time_ms is -1 for an offset
    bool dry_run;                                              // only shows the offsets
    struct partition_offset *rows; // for each partition: the offset to trim to, and then its new start
    struct slice *refusal;         // a broker's reason for POLICY_VIOLATION; empty if none has given one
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
    int status = admin_report(t->a, admin_metadata(t->a, ADMIN_NEEDED, t->name, &m));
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

static bool read_offsets(const struct trim *t, bool waits, int64_t timestamp, struct partition_offset **out)
{
    if (waits)
        return offsets_of(t->a, &t->topic, timestamp, false, out) == ADMIN_OK;
    (void)offsets_try(t->a, &t->topic, timestamp, false, out);
    return false;
}

// A partition without a record from that time on is trimmed to the end that it had before the search. Asking
// for "the end" instead would also delete what has arrived since.
static void resolve_offsets(struct trim *t)
{
    struct partition_offset *start, *found = NULL;
    bool waits = !t->dry_run; // for a new leader, until that has failed once
    waits = read_offsets(t, waits, OFFSET_EARLIEST, &start);
    waits = read_offsets(t, waits, OFFSET_LATEST, &t->rows);
    if (t->time_ms >= 0)
        (void)read_offsets(t, waits, t->time_ms, &found);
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

// "All records" becomes an offset first, or a repeated request would also delete what has arrived since.
static int plan_offsets(struct trim *t)
{
    if (t->time_ms >= 0 || t->dry_run) {
        resolve_offsets(t);
        return ADMIN_OK;
    }
    if (t->offset < 0)
        return offsets_of(t->a, &t->topic, OFFSET_LATEST, false, &t->rows);
    t->rows = arena_alloc(&t->a->arena, (size_t)t->topic.partitions_count * sizeof *t->rows + 1);
    for (int32_t i = 0; i < t->topic.partitions_count; i++) {
        node_id leader = t->topic.partitions[i].leader_id;
        t->rows[i] = (struct partition_offset){t->topic.partitions[i].partition_index, leader,
                                               leader < 0 ? KE_LEADER_NOT_AVAILABLE : KE_NONE, t->offset, -1};
    }
    return ADMIN_OK;
}

static const void *build_trim(const struct kclient_part *part)
{
    const struct trim *t = part->context;
    struct kp_delete_records_request_delete_records_topic topic = {
        .name = t->topic.name,
        .partitions = arena_zalloc(part->arena, (size_t)part->count * sizeof *topic.partitions),
        .partitions_count = part->count};
    for (int32_t i = 0; i < part->count; i++) {
        const struct partition_offset *row = part->items[i]->data;
        topic.partitions[i].partition_index = row->partition;
        topic.partitions[i].offset = row->offset;
    }
    const struct kp_delete_records_request q = {.topics = arena_dup(part->arena, &topic, sizeof topic),
                                                .topics_count = 1,
                                                .timeout_ms = t->a->timeout_ms};
    return arena_dup(part->arena, &q, sizeof q);
}

static void take_starts(const struct kclient_part *part, const void *response)
{
    const struct trim *t = part->context;
    const struct kp_delete_records_response *r = response;
    for (int32_t i = 0; r->topics_count == 1 && i < r->topics->partitions_count; i++) {
        const struct kp_delete_records_response_delete_records_partition_result *p =
            &r->topics->partitions[i];
        const struct kclient_item *item =
            kclient_answered(part, t->topic.name, p->partition_index, p->error_code);
        if (kp_tag_has(&p->unknown_tags, KP_TAG_REFUSAL))
            *t->refusal = arena_dup_slice(&t->a->arena, kp_tag_get(&p->unknown_tags, KP_TAG_REFUSAL));
        if (item && p->error_code == KE_NONE)
            ((struct partition_offset *)item->data)->offset = p->low_watermark;
    }
}

// Leaves the outcome in the rows.
static int trim_all(struct trim *t)
{
    struct admin *a = t->a;
    const struct kclient_question question = {.route = KCLIENT_TO_LEADER,
                                              .api_key = KP_API_DELETE_RECORDS,
                                              .version = -1,
                                              .items_max = INT32_MAX,
                                              .build = build_trim,
                                              .take = take_starts,
                                              .context = t};
    struct kclient_item *items =
        arena_alloc(&a->arena, ((size_t)t->topic.partitions_count + 1) * sizeof *items);
    size_t count = 0;
    for (struct partition_offset *row = t->rows; row < t->rows + t->topic.partitions_count; row++)
        if (row->error == KE_NONE)
            items[count++] = (struct kclient_item){
                .name = t->topic.name, .partition = row->partition, .node = row->leader, .data = row};
    int rc = kclient_ask(a->client, &question, items, count, admin_retries(a, ADMIN_NEEDED, KCLIENT_FOLLOW),
                         &a->err);
    for (size_t i = 0; i < count; i++)
        ((struct partition_offset *)items[i].data)->error = items[i].error;
    return rc != 0 && rc != ERR_AGAIN ? admin_failed(a, rc) : ADMIN_OK;
}

// The request has no dry run. A policy that cannot be read is left to the leaders.
static void preview(struct trim *t)
{
    struct slice policy = SLICE_NULL;
    (void)configs_value(t->a, ADMIN_OPTIONAL, CONFIG_RESOURCE_TOPIC, t->name, "cleanup.policy", &policy);
    if (config_list_has(policy, "compact") && !config_list_has(policy, "delete"))
        for (int32_t i = 0; i < t->topic.partitions_count; i++)
            t->rows[i].error = KE_POLICY_VIOLATION;
    impact_of_trim(t->a, &t->topic, t->rows);
}

// With --partition the answer is one object, and with --all-partitions an array of them.
static int report(struct trim *t, bool single)
{
    const struct view view = {.line = t->dry_run ? "{topic}-{partition} would start at offset {start_offset}"
                                                 : "{topic}-{partition} starts at offset {start_offset} now"};
    struct slice policy =
        t->refusal->len > 0 ? *t->refusal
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
    struct slice refusal = SLICE_NULL;
    struct trim t = {.a = a,
                     .refusal = &refusal,
                     .name = admin_need(a, "topic"),
                     .dry_run = args_flag(&a->args, "dry-run")};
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
    int planned = plan_offsets(&t);
    if (t.dry_run)
        preview(&t);
    else
        status = trim_all(&t);
    status = status == ADMIN_OK ? planned : status;
    int reported = report(&t, only >= 0);
    return status == ADMIN_OK ? reported : status;
}
