// SPDX-License-Identifier: Apache-2.0
// kraft-admin tier status: each broker's store, and the local and remote sizes and upload lag of tiered
// topics.
#include <stdlib.h>

#include "core/base/strbuf.h"
#include "core/protocol/gen/describe_tier_request.h"
#include "core/protocol/gen/describe_tier_response.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/text/units.h"

#define PROBLEMS_SHOWN 5 // of partitions; an outage gives all of them the same one

typedef struct kp_describe_tier_response report;
typedef struct kp_describe_tier_response_partition partition_report;

struct survey {
    struct admin *a;
    const char *topic;                     // NULL: all
    json_t *brokers, *topics, *partitions; // rows
    json_t *problems;                      // texts
    struct slice location;                 // of the first broker that has a store
    unsigned failing;                      // partitions
};

static json_t *number_or_null(int64_t number)
{
    return number < 0 ? json_null() : json_integer(number);
}

static void add_problem(struct survey *s, const char *text)
{
    json_array_append_new(s->problems, admin_text(slice_str(text)));
}

static void add_broker(struct survey *s, broker_id id, const char *state, const report *r)
{
    json_array_append_new(s->brokers,
                          json_pack("{s:i, s:s, s:o, s:I, s:o, s:o}", "broker", id, "state", state, "store",
                                    admin_text(r->location), "cache_bytes", (json_int_t)r->cache_bytes,
                                    "last_error", admin_text(r->last_error), "last_error_age_ms",
                                    number_or_null(r->last_error_age_ms)));
    if (r->failing)
        add_problem(s, arena_printf(&s->a->arena, "broker %d, %s ago: " SLICE_FMT, id,
                                    units_duration(r->last_error_age_ms).text, SLICE_ARG(r->last_error)));
    if (r->unmet_topics > 0 && slice_is_null(r->location))
        add_problem(s, arena_printf(&s->a->arena, "broker %d: " SLICE_FMT, id, SLICE_ARG(r->unmet_need)));
    if (slice_is_null(s->location))
        s->location = r->location;
    else if (!slice_is_null(r->location) && !slice_equal(s->location, r->location))
        (void)admin_refused(s->a, "warning: broker %d names another store than the brokers before it", id);
}

static void take_report(struct survey *s, const struct kclient_node_call *call, report *out)
{
    struct admin *a = s->a;
    broker_id id = call->node;
    int err = admin_answer(a, call, out);
    if (err == 0 && out->error_code == KE_NONE) {
        add_broker(s, id, out->failing ? "failing" : slice_is_null(out->location) ? "no store" : "ok", out);
        return;
    }
    if (err != ERR_UNSUPPORTED)
        add_problem(s, arena_printf(&a->arena, "broker %d: %s", id,
                                    err != 0 ? a->err.text : kafka_error_name(out->error_code)));
    *out = (report){.last_error_age_ms = -1};
    add_broker(s, id, err == ERR_UNSUPPORTED ? "unsupported" : "unknown", out);
}

// Sets what the rows of topics and partitions have in common.
static json_t *make_row(struct slice topic, const partition_report *p)
{
    return json_pack("{s:o, s:o, s:o, s:I, s:I, s:I, s:I, s:I, s:I, s:o}", "topic", admin_text(topic),
                     "state", admin_text(slice_is_null(p->error) ? p->state : SLICE_LIT("failing")),
                     "local_bytes", number_or_null(p->local_bytes), "remote_bytes",
                     (json_int_t)p->remote_bytes, "remote_segments", (json_int_t)p->remote_segments,
                     "pending_bytes", (json_int_t)p->pending_bytes, "pending_segments",
                     (json_int_t)p->pending_segments, "missing_segments", (json_int_t)p->missing_segments,
                     "lag_ms", (json_int_t)p->lag_ms, "error", admin_text(p->error));
}

static void add_partition(struct survey *s, struct slice topic, broker_id leader, const partition_report *p)
{
    json_t *row = make_row(topic, p);
    json_object_update_new(row, json_pack("{s:i, s:i, s:o, s:o, s:o, s:o}", "partition", p->partition_index,
                                          "leader", leader, "start_offset", number_or_null(p->log_start),
                                          "local_start_offset", number_or_null(p->local_start),
                                          "remote_end_offset", number_or_null(p->remote_end), "end_offset",
                                          number_or_null(p->high_watermark)));
    json_array_append_new(s->partitions, row);
    if (!slice_is_null(p->error) && ++s->failing <= PROBLEMS_SHOWN)
        add_problem(s, arena_printf(&s->a->arena, SLICE_FMT "-%d: " SLICE_FMT, SLICE_ARG(topic),
                                    p->partition_index, SLICE_ARG(p->error)));
}

static int64_t add_sizes(int64_t a, int64_t b)
{
    return a < 0 || b < 0 || a > INT64_MAX - b ? -1 : a + b;
}

static void add_to_sum(partition_report *sum, const partition_report *p)
{
    sum->local_bytes = add_sizes(sum->local_bytes, p->local_bytes);
    sum->remote_bytes = add_sizes(sum->remote_bytes, p->remote_bytes);
    sum->remote_segments = add_sizes(sum->remote_segments, p->remote_segments);
    sum->pending_bytes = add_sizes(sum->pending_bytes, p->pending_bytes);
    sum->pending_segments = add_sizes(sum->pending_segments, p->pending_segments);
    sum->missing_segments = add_sizes(sum->missing_segments, p->missing_segments);
    sum->lag_ms = p->lag_ms > sum->lag_ms ? p->lag_ms : sum->lag_ms;
    if (slice_is_null(sum->state) || !slice_equal_str(p->state, "tiered"))
        sum->state = p->state;
    if (slice_is_null(sum->error))
        sum->error = p->error;
}

// One partition of one broker's report.
struct entry {
    struct slice topic;
    broker_id broker;
    const partition_report *partition;
};

static int compare_entries(const void *left, const void *right)
{
    const struct entry *a = left, *b = right;
    int32_t first = a->partition->partition_index, second = b->partition->partition_index;
    int order = slice_compare(a->topic, b->topic);
    return order != 0 ? order : (first > second) - (first < second);
}

static int32_t partition_count(const struct kp_metadata_response *m, struct slice topic)
{
    for (int32_t i = 0; i < m->topics_count; i++)
        if (slice_equal(m->topics[i].name, topic))
            return m->topics[i].partitions_count;
    return 0;
}

// Returns where the next topic begins. During a leader change, two brokers may report one partition.
static const struct entry *add_topic(struct survey *s, const struct entry *first, const struct entry *end,
                                     const struct kp_metadata_response *m)
{
    partition_report sum = {0};
    int32_t reported = 0, expected = partition_count(m, first->topic);
    const struct entry *e = first;
    for (; e < end && slice_equal(e->topic, first->topic); e++) {
        if (e > first && compare_entries(e, e - 1) == 0)
            continue;
        add_partition(s, e->topic, e->broker, e->partition);
        add_to_sum(&sum, e->partition);
        reported++;
    }
    json_t *row = make_row(first->topic, &sum);
    json_object_update_new(row,
                           json_pack("{s:i, s:b}", "partitions", reported, "complete", reported >= expected));
    json_array_append_new(s->topics, row);
    if (reported < expected)
        add_problem(s, arena_printf(&s->a->arena, SLICE_FMT ": no leader has reported %d of its %s",
                                    SLICE_ARG(first->topic), expected - reported,
                                    units_count(expected, "partition").text));
    return e;
}

static int compare_ids(const void *left, const void *right)
{
    broker_id a = *(const broker_id *)left, b = *(const broker_id *)right;
    return (a > b) - (a < b);
}

static void collect(struct survey *s, const struct kp_metadata_response *m)
{
    broker_id *ids = arena_alloc(&s->a->arena, (size_t)m->brokers_count * sizeof *ids + 1);
    for (int32_t i = 0; i < m->brokers_count; i++)
        ids[i] = m->brokers[i].node_id;
    qsort(ids, (size_t)m->brokers_count, sizeof *ids, compare_ids);
    struct strbuf all = {0}; // an array of struct entry
    const struct kp_describe_tier_request request = {.topic = slice_str(s->topic)};
    struct kclient_calls calls = {.arena = &s->a->arena};
    for (int32_t i = 0; i < m->brokers_count; i++)
        (void)kclient_calls_add(&calls, ids[i], KP_API_DESCRIBE_TIER, &request);
    for (const struct kclient_node_call *call = kclient_calls_run(s->a->client, &calls); call;
         call = call->next) {
        report r;
        take_report(s, call, &r);
        for (int32_t t = 0; t < r.topics_count; t++)
            for (int32_t k = 0; k < r.topics[t].partitions_count; k++)
                strbuf_add(&all, &(struct entry){r.topics[t].name, call->node, &r.topics[t].partitions[k]},
                           sizeof(struct entry));
    }
    size_t count = all.len / sizeof(struct entry);
    if (count > 0) {
        qsort(all.data, count, sizeof(struct entry), compare_entries);
        for (const struct entry *e = (const void *)all.data, *end = e + count; e < end;)
            e = add_topic(s, e, end, m);
    }
    strbuf_fini(&all);
}

#define SIZE_COLUMNS                                                                                         \
    {"LOCAL", "{local_bytes/size}"}, {"REMOTE", "{remote_bytes/size}"}, {"SEGMENTS", "{remote_segments}"},   \
        {"PENDING", "{pending_bytes/size}"},                                                                 \
    {                                                                                                        \
        "LAG", "{lag}"                                                                                       \
    }

static void print_tables(const struct survey *s)
{
    static const struct view brokers = {.columns = {{"BROKER", "{broker}"},
                                                    {"STATE", "{state}"},
                                                    {"STORE", "{store|-}"},
                                                    {"CACHE", "{cache_bytes/size}"}}};
    static const struct view topics = {
        .empty = "No broker leads a tiered partition.",
        .columns = {
            {"TOPIC", "{topic}"}, {"PARTITIONS", "{partitions}"}, {"STATE", "{state}"}, SIZE_COLUMNS}};
    static const struct view partitions = {.empty = "No broker leads a tiered partition of this topic.",
                                           .columns = {{"PARTITION", "{partition}"},
                                                       {"LEADER", "{leader}"},
                                                       {"STATE", "{state}"},
                                                       {"START", "{start_offset|-}"},
                                                       {"LOCAL-START", "{local_start_offset|-}"},
                                                       {"REMOTE-END", "{remote_end_offset|-}"},
                                                       {"END", "{end_offset|-}"},
                                                       SIZE_COLUMNS}};
    json_t *rows = s->topic ? s->partitions : s->topics, *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        int64_t lag_ms = json_integer_value(json_object_get(row, "lag_ms"));
        json_object_set_new(row, "lag", json_string(units_duration(lag_ms).text));
    }
    view_print(&brokers, s->brokers, stdout);
    putchar('\n');
    view_print(s->topic ? &partitions : &topics, rows, stdout);
}

static int tier_status(struct admin *a)
{
    struct survey s = {.a = a, .topic = args_value(&a->args, "topic")};
    struct kp_metadata_response m;
    int status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, s.topic, &m));
    if (status != ADMIN_OK)
        return status;
    int err = kclient_refresh(a->client, &a->err);
    if (err != 0)
        return admin_failed(a, err);
    s.brokers = json_array();
    s.topics = json_array();
    s.partitions = json_array();
    s.problems = json_array();
    json_t *document = json_pack("{s:o, s:o, s:o, s:o}", "brokers", s.brokers, "topics", s.topics,
                                 "partitions", s.partitions, "problems", s.problems);
    collect(&s, &m);
    if (a->json)
        (void)admin_print_json(json_incref(document));
    else
        print_tables(&s);
    status = admin_flush(a);
    for (size_t i = 0; i < json_array_size(s.problems); i++)
        status = admin_refused(a, "%s", json_string_value(json_array_get(s.problems, i)));
    json_decref(document);
    return status;
}

static const struct args_option options[] = {
    {"topic", "NAME", "show this topic's partitions"},
    {0},
};

const struct admin_verb tier_status_verbs[] = {
    {{.name = "tier status",
      .flags = ADMIN_TABLES,
      .positional = "[TOPIC]",
      .purpose = "show tiered topics' sizes and upload lag, and object store errors",
      .options = options,
      .details =
          "LOCAL is the size on the leader. PENDING is that of the closed segments that are not uploaded, "
          "and LAG says for how long an upload has been due. Exits with 1 if a store or a partition is "
          "failing, or if a broker does not answer.",
      .example = "kraft-admin tier status\nkraft-admin tier status orders"},
     tier_status},
    {.run = NULL},
};
