// SPDX-License-Identifier: Apache-2.0
// kraft-admin txn blockers, what an abort destroys, and the abort of those that hang.
//
// Leaders name the open transactions, and coordinators say which of them they will end. The leader is asked
// again about the rest, because a transaction may simply have ended in between.
#include "core/base/quantity.h"
#include "core/protocol/gen/describe_producers_request.h"
#include "core/protocol/json.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/topics/topics.h"
#include "tools/kraft-admin/groups/txn.h"

#define WRITE_TXN_MARKERS_VERSION 1
#define PARTITIONS_PER_REQUEST 1000
#define HANGING "Hanging"

static const char *partition_name(struct group_client *g, const json_t *row)
{
    return arena_printf(&g->a->arena, "%s-%lld", field_text(row, "topic"), field_number(row, "partition"));
}

static json_t *as_topics(const json_t *row)
{
    return json_pack("[{s:s, s:[I]}]", "name", field_text(row, "topic"), "partitionIndexes",
                     field_number(row, "partition"));
}

static int call_leader(struct group_client *g, const json_t *row, int api, int version, json_t *request,
                       json_t **r)
{
    int rc = group_call_node(g, (node_id)field_number(row, "leader"), api, version, request, r);
    g->id = partition_name(g, row);
    return rc ? admin_failed(g->a, rc) : admin_report(g->a, group_check(g, *r));
}

// Appends a row for each open transaction of the partition, oldest first.
static void add_rows(json_t *partition, const json_t *answer, json_t *rows)
{
    const json_t *p;
    size_t first_row = json_array_size(rows);
    for (size_t i = 0; (p = field_at(answer, "activeProducers", i)); i++) {
        json_int_t first = field_number(p, "currentTxnStartOffset");
        if (first < 0)
            continue;
        json_t *row = json_pack(
            "{s:I, s:I, s:I, s:I, s:I}", "first_offset", first, "producer_id", field_number(p, "producerId"),
            "producer_epoch", field_number(p, "producerEpoch"), "coordinator_epoch",
            field_number(p, "coordinatorEpoch"), "last_timestamp", field_number(p, "lastTimestamp"));
        json_object_update_missing(row, partition);
        size_t at = json_array_size(rows);
        while (at > first_row && field_number(json_array_get(rows, at - 1), "first_offset") > first)
            at--;
        json_array_insert_new(rows, at, row);
    }
}

static const void *ask_producers(const struct kclient_part *part)
{
    int32_t *indexes = arena_alloc(part->arena, (size_t)part->count * sizeof *indexes);
    struct kp_describe_producers_request q = {
        .topics = arena_alloc(part->arena, (size_t)part->count * sizeof *q.topics)};
    for (int32_t i = 0; i < part->count; i++) {
        if (i == 0 || !slice_equal(part->items[i]->name, part->items[i - 1]->name))
            q.topics[q.topics_count++] = (struct kp_describe_producers_request_topic_request){
                .name = part->items[i]->name, .partition_indexes = &indexes[i]};
        q.topics[q.topics_count - 1].partition_indexes_count++;
        indexes[i] = part->items[i]->partition;
    }
    return arena_dup(part->arena, &q, sizeof q);
}

static void take_producers(const struct kclient_part *part, const void *response)
{
    json_t *r = kp_message_to_json(kp_message_of_api(KP_API_DESCRIBE_PRODUCERS, KP_RESPONSE), response, 0),
           *topic, *p;
    for (size_t i = 0; (topic = field_at(r, "topics", i)); i++)
        for (size_t k = 0; (p = field_at(topic, "partitions", k)); k++) {
            const struct kclient_item *item =
                kclient_answered(part, slice_str(field_text(topic, "name")),
                                 (partition_id)field_number(p, "partitionIndex"), (int16_t)group_error(p));
            if (item)
                json_object_update(item->data, p);
        }
    json_decref(r);
}

// For an array of partitions. Each gets the "leader" that has answered.
static struct admin_result add_open_of_all(struct group_client *g, const json_t *partitions, json_t *rows)
{
    static const struct kclient_question question = {.route = KCLIENT_TO_LEADER,
                                                     .api_key = KP_API_DESCRIBE_PRODUCERS,
                                                     .items_max = PARTITIONS_PER_REQUEST,
                                                     .build = ask_producers,
                                                     .take = take_producers};
    size_t count = json_array_size(partitions);
    struct kclient_item *items = arena_alloc(&g->a->arena, (count + 1) * sizeof *items);
    for (size_t i = 0; i < count; i++) {
        const json_t *p = json_array_get(partitions, i);
        node_id leader = (node_id)field_number(p, "leader");
        items[i] = (struct kclient_item){.name = slice_str(field_text(p, "topic")),
                                         .partition = (partition_id)field_number(p, "partition"),
                                         .node = leader < 0 ? KCLIENT_LOOK_UP : leader,
                                         .data = group_hold(g, json_object())};
    }
    int rc = kclient_ask(g->a->client, &question, items, count, group_retries(g, KCLIENT_BRIEF), &g->a->err);
    struct admin_result result = rc ? admin_failure_of_call(g->a, rc) : ADMIN_SUCCESS;
    for (size_t i = 0; i < count; i++) {
        json_t *p = json_array_get(partitions, i);
        if (items[i].error == KE_NONE) {
            json_object_set_new(p, "leader", json_integer(items[i].node));
            add_rows(p, items[i].data, rows);
        } else if (items[i].err == 0) {
            (void)admin_result_add(
                &result, admin_failure_of_refusal(g->a, slice_str(partition_name(g, p)), items[i].error,
                                                  slice_str(field_text(items[i].data, "errorMessage"))));
        }
    }
    return result;
}

static struct admin_result add_open(struct group_client *g, json_t *partition, json_t *rows)
{
    return add_open_of_all(g, group_hold(g, json_pack("[O]", partition)), rows);
}

// A partition that does not answer is reported, and the others are still examined.
static int find_open(struct group_client *g, json_t *rows)
{
    json_t *table = NULL, *leaders, *p;
    int status = args_flag(&g->a->args, "topic") ? group_select(g, &table) : ADMIN_OK;
    if (status || (status = admin_report(g->a, group_partitions(g, table, &leaders))))
        return status;
    table = table ? table : leaders;
    json_object_update_existing(table, leaders);
    const struct offsets_query end = {.into = "high_watermark", .timestamp = OFFSET_LATEST};
    const struct offsets_query stable = {
        .into = "last_stable_offset", .timestamp = OFFSET_LATEST, .committed = true};
    if ((status = admin_report(g->a, group_list_offsets(g, table, &end))) ||
        (status = admin_report(g->a, group_list_offsets(g, table, &stable))))
        return status;
    json_t *sorted = group_sorted(g, table, "topic"), *unstable = group_hold(g, json_array());
    for (size_t i = 0; (p = json_array_get(sorted, i)); i++) {
        if (field_number(p, end.into) < 0 || field_number(p, stable.into) < 0)
            status =
                admin_refused(g->a, "%s was not examined: its leader does not answer", partition_name(g, p));
        else if (field_number(p, stable.into) < field_number(p, end.into))
            json_array_append(unstable, p);
    }
    int asked = admin_report(g->a, add_open_of_all(g, unstable, rows));
    return asked ? asked : status;
}

static bool includes(const json_t *txn, const json_t *row)
{
    json_t *topic, *index;
    for (size_t i = 0; (topic = field_at(txn, "topics", i)); i++)
        for (size_t k = 0; (index = field_at(topic, "partitions", k)); k++)
            if (json_integer_value(index) == field_number(row, "partition") &&
                strcmp(field_text(topic, "topic"), field_text(row, "topic")) == 0)
                return true;
    return false;
}

// Without a coordinator, the age comes from the timestamp of the transaction's first record.
static struct admin_result confirm_hanging(struct group_client *g, json_t *row)
{
    json_t *open = group_hold(g, json_array()), *again;
    struct admin_result result = add_open(g, row, open);
    for (size_t i = 0; !result.failed && (again = json_array_get(open, i)); i++) {
        if (field_number(again, "first_offset") != field_number(row, "first_offset"))
            continue;
        json_t *table = group_hold(g, json_object());
        json_t *probe = group_row(table, field_text(row, "topic"), field_number(row, "partition"));
        json_object_update(probe, row);
        result =
            group_list_offsets(g, table, &(struct offsets_query){.into = "since", .from = "first_offset"});
        txn_set_age(row, field_number(probe, field_number(probe, "since") >= 0 ? "since" : "last_timestamp"));
        json_object_set_new(row, "state", json_string(HANGING));
    }
    return result;
}

// Adds the transactional id, the state and the age. A transaction that has ended meanwhile gets no state.
static struct admin_result explain(struct group_client *g, const char *id, const json_t *txns, json_t *row)
{
    const json_t *txn = id ? json_object_get(txns, id) : NULL;
    json_object_set_new(row, "transactional_id", admin_text(slice_str(id)));
    if (json_is_integer(txn)) // its lookup has failed
        return ADMIN_SUCCESS;
    if (!includes(txn, row))
        return confirm_hanging(g, row);
    static const char *const copied[] = {"state", "open_ms", "open_for"};
    for (size_t i = 0; i < sizeof copied / sizeof *copied; i++)
        json_object_set(row, copied[i], json_object_get(txn, copied[i]));
    return ADMIN_SUCCESS;
}

static const char *producer_key(struct group_client *g, const json_t *row)
{
    return arena_printf(&g->a->arena, "%lld", field_number(row, "producer_id"));
}

// Takes over `open`.
static struct admin_result explain_all(struct group_client *g, json_t *open, json_t **blockers)
{
    json_t *ids = NULL, *txns, *row;
    struct admin_result result = json_array_size(open) > 0 ? txn_find_all(g, &ids) : ADMIN_SUCCESS;
    bool listed = !result.failed;
    (void)group_hold(g, open);
    json_t *by_producer = group_hold(g, json_object());
    for (void *it = json_object_iter(ids); it; it = json_object_iter_next(ids, it))
        json_object_set_new(by_producer, producer_key(g, json_object_iter_value(it)),
                            json_string(json_object_iter_key(it)));
    json_t *wanted = group_hold(g, json_object());
    for (size_t i = 0; (row = json_array_get(open, i)); i++) {
        json_t *id = json_object_get(by_producer, producer_key(g, row));
        if (id)
            json_object_set(wanted, json_string_value(id), id);
    }
    (void)admin_result_add(&result, txn_lookup_all(g, group_sorted(g, wanted, ""), &txns));
    *blockers = group_hold(g, json_array());
    for (size_t i = 0; (row = json_array_get(open, i)); i++) {
        const char *id = json_string_value(json_object_get(by_producer, producer_key(g, row)));
        bool is_known = (id || listed) && admin_result_add(&result, explain(g, id, txns, row));
        if (!is_known || (id && json_is_integer(json_object_get(txns, id)))) {
            json_object_update_new(row, json_pack("{s:s, s:s?}", "state", "Unknown", "transactional_id", id));
            txn_set_age(row, field_number(row, "last_timestamp"));
        }
        if (json_object_get(row, "state"))
            json_array_append(*blockers, row);
    }
    return result;
}

static int find_blockers(struct group_client *g, json_t **blockers)
{
    json_t *open = json_array();
    int status = find_open(g, open);
    int explained = admin_report(g->a, explain_all(g, open, blockers));
    return explained ? explained : status;
}

json_t *txn_open_in(struct group_client *g, json_t *table)
{
    json_t *open = json_array(), *blockers;
    (void)add_open_of_all(g, group_sorted(g, table, "topic"), open);
    (void)explain_all(g, open, &blockers);
    return blockers;
}

int txn_blockers(struct group_client *g)
{
    const char *older = args_value(&g->a->args, "older-than");
    int64_t min_ms = -1;
    if (older && !quantity_duration_any_case(older, &min_ms))
        return admin_usage(g->a, "--older-than must be a duration such as 30s, 5m or 1h");
    json_t *blockers, *shown = json_array(), *row;
    int status = find_blockers(g, &blockers);
    for (size_t i = 0; (row = json_array_get(blockers, i)); i++)
        if (field_number(row, "open_ms") >= min_ms)
            json_array_append(shown, row);
    const struct view view = {.empty = status ? NULL : "no blocking transactions",
                              .columns = {{"TOPIC", "{topic}"},
                                          {"PARTITION", "{partition}"},
                                          {"FIRST OFFSET", "{first_offset}"},
                                          {"HIGH WATERMARK", "{high_watermark}"},
                                          {"OPEN FOR", "{open_for|-}"},
                                          {"STATE", "{state}"},
                                          {"PRODUCER", "{producer_id}"},
                                          {"TRANSACTIONAL ID", "{transactional_id|-}"}}};
    (void)admin_print(g->a, shown, &view);
    return status;
}

// The offsets that a row of `txn blockers` spans. Its end is unknown while none of them is committed.
static struct impact_partition span_of(const json_t *row)
{
    struct impact_partition span = impact_partition((partition_id)field_number(row, "partition"), 0);
    span.offsets[IMPACT_START] = field_number(row, "first_offset");
    if (field_number(row, "high_watermark") > span.offsets[IMPACT_START])
        span.offsets[IMPACT_END] = field_number(row, "high_watermark");
    return span;
}

// The span stays unknown unless its leader answers.
static struct impact_partition find_span(struct group_client *g, json_t *partition, json_int_t producer)
{
    json_t *open = group_hold(g, json_array()), *row;
    struct impact_partition span = impact_partition(0, 0);
    if (field_number(partition, "high_watermark") < 0 || add_open(g, partition, open).failed)
        return span;
    for (size_t i = 0; (row = json_array_get(open, i)); i++)
        if (field_number(row, "producer_id") == producer)
            return span_of(row);
    span.offsets[IMPACT_START] = span.offsets[IMPACT_END] = 0; // it has written nothing there yet
    return span;
}

// The partitions of the transaction with their leaders and high watermarks, as far as they can be had.
static json_t *find_ends(struct group_client *g, const json_t *txn)
{
    json_t *table = group_hold(g, json_object()), *leaders, *topic, *index;
    for (size_t i = 0; (topic = field_at(txn, "topics", i)); i++)
        for (size_t k = 0; (index = field_at(topic, "partitions", k)); k++)
            (void)group_row(table, field_text(topic, "topic"), json_integer_value(index));
    if (json_object_size(table) > 0 && !group_partitions(g, table, &leaders).failed) {
        json_object_update_existing(table, leaders);
        (void)group_list_offsets(
            g, table, &(struct offsets_query){.into = "high_watermark", .timestamp = OFFSET_LATEST});
    }
    return table;
}

void txn_preview_abort(struct group_client *g, const json_t *txn)
{
    struct group_client optional = group_with_patience(g, ADMIN_OPTIONAL);
    json_t *table = find_ends(&optional, txn), *topic, *index;
    for (size_t i = 0; (topic = field_at(txn, "topics", i)); i++) {
        const char *name = field_text(topic, "topic");
        size_t count = json_array_size(json_object_get(topic, "partitions"));
        struct impact_change change = {.kind = IMPACT_ABORT, .subject = slice_str(name)};
        change.partitions = arena_alloc(&g->a->arena, count * sizeof *change.partitions);
        for (size_t k = 0; (index = field_at(topic, "partitions", k)); k++)
            change.partitions[change.partitions_count++] =
                find_span(&optional, group_find_row(table, name, json_integer_value(index)),
                          field_number(txn, "producer_id"));
        impact_report_add(g->a, &change, NULL);
    }
    struct slice id = slice_str(field_text(txn, "transactional_id"));
    impact_report_add(g->a, &(struct impact_change){.kind = IMPACT_FENCE, .subject = id}, NULL);
}

// A marker behind the coordinator's back could abort one part of a transaction that then commits.
static int write_abort(struct group_client *g, json_t *row)
{
    const char *state = field_text(row, "state");
    if (strcmp(state, HANGING) != 0)
        return admin_refused(g->a, "the transaction in %s does not hang: it belongs to %s, which is %s; %s",
                             partition_name(g, row), field_text(row, "transactional_id"), state,
                             strcmp(state, "Ongoing") == 0 ? "abort it with --transactional-id"
                                                           : "its coordinator is ending it");
    if (args_flag(&g->a->args, "dry-run")) {
        struct impact_partition span = span_of(row);
        struct impact_change change = {.kind = IMPACT_ABORT,
                                       .subject = slice_str(field_text(row, "topic")),
                                       .partitions = &span,
                                       .partitions_count = 1};
        impact_report_add(g->a, &change, row);
        return ADMIN_OK;
    }
    json_t *r;
    json_t *q = json_pack("{s:[{s:I, s:I, s:b, s:I, s:o}]}", "markers", "producerId",
                          field_number(row, "producer_id"), "producerEpoch",
                          field_number(row, "producer_epoch"), "transactionResult", false, "coordinatorEpoch",
                          field_number(row, "coordinator_epoch"), "topics", as_topics(row));
    return call_leader(g, row, KP_API_WRITE_TXN_MARKERS, WRITE_TXN_MARKERS_VERSION, q, &r);
}

int txn_abort_hanging(struct group_client *g)
{
    static const struct view view = {.line = "aborted the transaction of producer {producer_id} in "
                                             "{topic}-{partition} from offset {first_offset}"};
    static const struct view preview = {.line = "would abort the transaction of producer {producer_id} in "
                                                "{topic}-{partition} from offset {first_offset}"};
    int64_t producer;
    if (!args_number(&g->a->args, "producer-id", 0, INT64_MAX, -1, &producer))
        return admin_usage(g->a, "%s", g->a->args.error);
    json_t *blockers, *row;
    int status = find_blockers(g, &blockers);
    if (status)
        return status;
    json_t *aborted = json_array();
    for (size_t i = 0; (row = json_array_get(blockers, i)); i++) {
        if (field_number(row, "producer_id") != producer)
            continue;
        int one = write_abort(g, row);
        status = one ? one : status;
        if (one == ADMIN_OK)
            json_array_append(aborted, row);
    }
    if (status == ADMIN_OK && json_array_size(aborted) == 0)
        status = admin_refused(g->a, "producer %lld has no open transaction there", (long long)producer);
    (void)admin_print(g->a, aborted, args_flag(&g->a->args, "dry-run") ? &preview : &view);
    return status;
}
