// SPDX-License-Identifier: Apache-2.0
// Holds the calls for a day of time series, and joins the brokers' tracks for them.
#include "core/console/day_query.h"

#include "core/base/mem.h"
#include "core/monitor/reply.h"
#include "core/protocol/activity.h"

#define MINUTE_MS 60000
#define NOT_ASKED (-1)

typedef struct kp_describe_broker_stats_response_day_track sent_track;

struct day_query {
    struct list_node link; // in the survey
    struct http_call *call;
    int64_t broker; // the only one that counts; -1: all
    struct kp_describe_broker_stats_request_day days[2];
    int32_t count; // of them
    int32_t first; // their index in the running round, or NOT_ASKED
};

// One figure of all brokers, by minute.
struct joined {
    int64_t values[DAY_MINUTES];
    bool recorded[DAY_MINUTES];                      // by any broker
    bool lacking[DAY_MINUTES];                       // a broker may have had more
    int64_t coverage[DAY_MINUTES], own[DAY_MINUTES]; // of the broker that is being added
};

static const sent_track *find_track(const stats_response *stats, int32_t day, unsigned figure)
{
    static const sent_track none;
    for (int32_t i = 0; i < stats->day_tracks_count; i++)
        if (stats->day_tracks[i].day == day && (uint8_t)stats->day_tracks[i].figure == figure)
            return &stats->day_tracks[i];
    return &none;
}

static void add_broker(struct joined *j, const struct round *r, const struct report *from, int32_t day,
                       unsigned figure)
{
    const sent_track *t = find_track(&from->stats, day, figure);
    bool matters = image_set_count(r->image, IMAGE_SET_REPLICA, from->broker->id) > 0;
    day_track_unpack(from->stats.day_coverage, from->stats.day_coverage_count, UNKNOWN, j->coverage);
    day_track_unpack(t->words, t->words_count, 0, j->own);
    for (int i = 0; i < DAY_MINUTES; i++) {
        if (j->coverage[i] < 0) {
            j->lacking[i] |= matters;
            continue;
        }
        j->recorded[i] = true;
        j->lacking[i] |= j->own[i] < 0 || (j->own[i] == 0 && (j->coverage[i] >> r->days[day].kind & 1));
        if (t->is_part)
            j->values[i] = add_known(j->values[i], j->own[i]);
        else if (j->own[i] > j->values[i])
            j->values[i] = j->own[i];
    }
}

// The points begin with the first minute that any broker has recorded.
static void add_figure(json_t *points, const struct round *r, const struct day_query *q, int32_t day,
                       unsigned figure)
{
    const struct series_shape *shape = &series_kinds[(uint8_t)r->days[day].kind];
    bool is_latency = r->days[day].kind == OF_BROKER && figure >= shape->rates;
    struct joined *j = mem_zalloc(sizeof *j);
    for (const struct report *from = r->reports; from < r->reports + r->reports_count; from++)
        if (q->broker < 0 || q->broker == from->broker->id)
            add_broker(j, r, from, day, figure);
    size_t count = 0;
    for (int i = 0; i < DAY_MINUTES; i++) {
        if (count == 0 && !j->recorded[i])
            continue;
        if (count == json_array_size(points))
            json_array_append_new(
                points, json_pack("{s:I, s:b}", "time",
                                  (json_int_t)r->time - (json_int_t)(DAY_MINUTES - 1 - i) * MINUTE_MS,
                                  "partial", j->lacking[i]));
        bool known = j->values[i] > 0 || (j->recorded[i] && !j->lacking[i] && !is_latency);
        int64_t value = known ? j->values[i] : UNKNOWN;
        json_t *point = json_array_get(points, count++);
        if (figure == RECORDS_FIGURE)
            json_object_set_new(point, "record_rate", activity_json((double)value / RECORDS_SCALE));
        else
            json_object_set_new(point, shape->names[figure], reply_number(value));
    }
    mem_free(j);
}

void day_queries_answer(struct monitor *m, const struct round *r)
{
    LIST_FOR_EACH_SAFE(it, &m->survey.day_queries)
    {
        struct day_query *q = LIST_ENTRY(it, struct day_query, link);
        if (q->first == NOT_ASKED)
            return;
        json_t *points = json_array();
        for (int32_t day = 0; day < q->count; day++)
            for (unsigned i = 0; i < series_kinds[(uint8_t)q->days[day].kind].figures; i++)
                add_figure(points, r, q, q->first + day, i);
        reply_json(q->call, 200, json_pack("{s:o}", "points", points));
        list_remove(it);
        mem_free(q);
    }
}

void day_queries_ask(struct monitor *m, struct round *r)
{
    LIST_FOR_EACH(it, &m->survey.day_queries)
    {
        struct day_query *q = LIST_ENTRY(it, struct day_query, link);
        if (r->days_count + q->count > DAYS_ASKED_MAX)
            return;
        if (!r->days)
            r->days = arena_alloc(&r->arena, DAYS_ASKED_MAX * sizeof *r->days);
        q->first = r->days_count;
        for (int32_t i = 0; i < q->count; i++)
            r->days[r->days_count++] = q->days[i];
    }
}

void day_queries_cancel(struct monitor *m)
{
    for (struct list_node *n; (n = list_pop(&m->survey.day_queries));) {
        struct day_query *q = LIST_ENTRY(n, struct day_query, link);
        reply_text(q->call, 503, "The node is stopping.\n");
        mem_free(q);
    }
}

static void want(struct day_query *q, enum series_kind kind, struct uuid key)
{
    q->days[q->count].kind = (int8_t)kind;
    q->days[q->count++].key = key;
}

void day_serve(struct monitor *m, struct http_call *call)
{
    struct slice name = slice_str(http_parameter(call, "topic", NULL));
    struct slice group = slice_str(http_parameter(call, "group", NULL));
    struct day_query q = {.call = call, .broker = -1, .first = NOT_ASKED};
    if (!reply_read_number(call, "broker", INT32_MAX, &q.broker))
        return;
    if ((q.broker >= 0) + !slice_is_null(name) + !slice_is_null(group) > 1) {
        reply_text(call, 400, "Name one broker, topic or group, or none for the cluster.\n");
        return;
    }
    const struct image_topic *topic = slice_is_null(name) ? NULL : image_topic_named(m->image, name);
    if (topic) {
        want(&q, OF_TOPIC, series_key_of(topic, SLICE_NULL));
        want(&q, OF_TOPIC_LAG, series_key_of(topic, SLICE_NULL));
    } else if (!slice_is_null(group)) {
        want(&q, OF_GROUP, series_key_of(NULL, group));
    } else if (slice_is_null(name)) {
        want(&q, OF_BROKER, q.broker < 0 ? UUID_ZERO : series_key_of_broker((broker_id)q.broker));
    }
    if (q.count == 0 || !m->server) {
        reply_json(call, 200, json_pack("{s:[]}", "points"));
        return;
    }
    struct day_query *kept = mem_dup(&q, sizeof q);
    list_add_tail(&m->survey.day_queries, &kept->link);
}
