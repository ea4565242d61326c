// SPDX-License-Identifier: Apache-2.0
// The steps of a round, and the traffic history.
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/console/day_query.h"
#include "core/monitor/monitor_priv.h"
#include "core/protocol/gen/apis.h"
#include "core/server/link/outbound.h"

#define FIRST_ROUND_MS 500
#define QUIET_PAUSE_MS 5000
#define WATCHED_PAUSE_MS 2000
#define WATCHED_US (15 * SECOND_US) // after the last API request
#define STEP_MS (QUORUM_QUERY_MS + 100)
#define ROUND_BYTES_MAX (1024u << 20) // for decoding the reports

static bool is_watched(const struct monitor *m)
{
    return monitor_now(m) < m->survey.watched_until || !list_is_empty(&m->waiting) ||
           !list_is_empty(&m->survey.day_queries);
}

static void count_answer(struct monitor *m)
{
    if (--m->survey.outstanding == 0)
        node_timer_start(m->loop, &m->survey.timer, 0);
}

static void quorum_cb(struct quorum_query *q)
{
    count_answer(LIST_ENTRY(q, struct round, quorum)->monitor);
}

static void problems_cb(struct problems_query *q)
{
    count_answer(LIST_ENTRY(q, struct round, problems)->monitor);
}

static struct round *round_create(struct monitor *m)
{
    struct round *r = mem_alloc(sizeof *r);
    *r = (struct round){.monitor = m,
                        .image = image_ref(m->image),
                        .quorum = {.arena = &r->arena, .done = quorum_cb},
                        .problems = {.arena = &r->arena, .done = problems_cb}};
    arena_init(&r->arena);
    r->arena.limit = ROUND_BYTES_MAX;
    r->reports = mem_calloc((size_t)image_broker_count(r->image), sizeof *r->reports);
    for (const struct image_broker *b = NULL; (b = image_broker_next(r->image, b));) {
        struct report *report = &r->reports[r->reports_count++];
        *report = (struct report){.broker = b, .rates = {UNKNOWN, UNKNOWN, UNKNOWN}};
        hmap_init(&report->topics, HMAP_UUID);
    }
    return r;
}

static void round_free(struct round *r)
{
    for (int32_t i = 0; i < r->reports_count; i++)
        hmap_fini(&r->reports[i].topics);
    image_unref(r->image);
    arena_fini(&r->arena);
    mem_free(r->reports);
    mem_free(r);
}

static int compare_id(const void *id, const void *report)
{
    broker_id a = *(const broker_id *)id, b = ((const struct report *)report)->broker->id;
    return (a > b) - (a < b);
}

struct report *round_report(const struct round *r, broker_id id)
{
    return bsearch(&id, r->reports, (size_t)r->reports_count, sizeof *r->reports, compare_id);
}

const struct report *round_baseline(const struct round *previous, const struct report *now)
{
    const struct report *before = round_report(previous, now->broker->id);
    return now->answered && before && before->answered && before->broker->epoch == now->broker->epoch ? before
                                                                                                      : NULL;
}

double report_exact_rate(const struct report *before, const struct report *now, int64_t growth)
{
    return growth > 0 ? (double)growth * SECOND_US / (double)(now->received - before->received + 1) : 0;
}

int64_t report_rate(const struct report *before, const struct report *now, int64_t growth)
{
    return (int64_t)report_exact_rate(before, now, growth);
}

static void take_mirrors(struct round *r, broker_id id, struct slice body)
{
    mirrors_report mirrors;
    struct kp_reader reader;
    kp_reader_init(&reader, body, &r->arena, NULL);
    if (body.len == 0 || kp_describe_mirrors_response_decode(&mirrors, &reader, 0) != 0)
        return;
    if (r->mirrors.mirrors_count == 0)
        r->mirrors = mirrors;
    else
        mirror_report_merge(&r->mirrors, id, &mirrors);
}

bool round_decode(struct round *r, broker_id id, struct slice body, stats_response *out)
{
    struct kp_reader reader;
    if (body.len == 0)
        return false;
    kp_reader_init(&reader, arena_dup_slice(&r->arena, body), &r->arena, NULL);
    return kp_describe_broker_stats_response_decode(out, &reader, 0) == 0 && out->error_code == KE_NONE &&
           out->broker_id == id;
}

void report_fill(struct report *report, const stats_response *stats, mono_us received)
{
    report->answered = true;
    report->received = received;
    report->stats = *stats;
    for (int32_t i = 0; i < stats->topics_count; i++)
        (void)hmap_put_uuid(&report->topics, stats->topics[i].topic_id, &stats->topics[i]);
}

void survey_answered(struct monitor *m, broker_id id, struct slice body)
{
    struct round *r = m->survey.running;
    struct report *report = round_report(r, id);
    stats_response response;
    struct kp_reader reader;
    count_answer(m);
    if (!round_decode(r, id, body, &response))
        return;
    if (m->survey.second_step) {
        round_take_backlogs(report, &response);
        return;
    }
    report_fill(report, &response, monitor_now(m));
    kp_reader_init(&reader, response.tier, &r->arena, NULL);
    if (response.tier.len > 0 && kp_describe_tier_response_decode(&report->tier, &reader, 0) != 0)
        report->tier = (tier_report){0};
    if (response.problems.len > 0)
        report->problems = outbound_decode(response.problems, KP_API_DESCRIBE_PROBLEMS, 0, &r->arena);
    take_mirrors(r, id, response.mirrors);
}

static void ask_for_reports(struct monitor *m)
{
    struct survey *s = &m->survey;
    monitor_refresh_image(m);
    struct round *r = s->running = round_create(m);
    r->detailed = is_watched(m);
    r->with_time_series = r->detailed && survey_wants_time_series(m);
    day_queries_ask(m, r);
    r->quorum.with_observers = r->detailed;
    r->time = node_wall(m->opts.node);
    s->second_step = false;
    s->outstanding = 1;
    node_timer_start(m->loop, &s->timer, STEP_MS);
    for (int32_t i = 0; (m->broker || r->detailed) && i < r->reports_count; i++) {
        struct report *report = &r->reports[i];
        bool local = report->broker->id == m->config->id;
        stats_request request = {.summary = true,
                                 .details = r->detailed,
                                 .traffic = true,
                                 .mirrors = true,
                                 .plots_limit = survey_time_series_limit(r),
                                 .days = r->days,
                                 .days_count = r->days_count,
                                 .rows_limit = m->config->http.group_offsets_max};
        report->asked = (local || (r->detailed && !report->broker->fenced)) &&
                        survey_peer_ask(m, report->broker, &request);
        s->outstanding += report->asked;
    }
    server_teach_controllers(m->controllers, r->image);
    s->outstanding += r->detailed;
    quorum_query_send(&r->quorum, m->controllers);
    if (r->detailed)
        problems_query_send(&r->problems, m->controllers);
}

static void voters_cb(void *data, const struct voter_report *report)
{
    struct monitor *m = data;
    struct round *r = m->survey.running;
    struct voter_state *voters = arena_alloc(&r->arena, report->count * sizeof *voters);
    for (unsigned i = 0; i < report->count; i++) {
        const struct voter_state *from = &report->voters[i];
        voters[i] = *from;
        voters[i].host = arena_printf(&r->arena, "%s", from->host);
        voters[i].error = from->error ? arena_printf(&r->arena, "%s", from->error) : NULL;
    }
    r->voters = *report;
    r->voters.voters = voters;
    m->survey.voters = NULL;
    count_answer(m);
}

static void ask_for_backlogs(struct monitor *m)
{
    struct survey *s = &m->survey;
    struct round *r = s->running;
    s->second_step = true;
    s->outstanding = 0;
    round_list_offsets(r);
    round_list_shares(r);
    for (struct report *leader = r->reports; leader < r->reports + r->reports_count; leader++) {
        if (!leader->answered && (leader->asked || leader->broker->fenced))
            continue;
        stats_request request = round_backlog_request(r, leader, s->latest);
        s->outstanding += request.positions_count > 0 && survey_peer_ask(m, leader->broker, &request);
    }
    if (r->detailed && !r->quorum.state) {
        s->voters = voter_survey_start(m->server->voters, m->loop, voters_cb, m);
        s->outstanding++;
    }
    node_timer_start(m->loop, &s->timer, s->outstanding > 0 ? STEP_MS : 0);
}

static void record_traffic(struct monitor *m)
{
    struct survey *s = &m->survey;
    struct traffic_point point = {.latency = round_measure_latency(s->previous, s->latest)};
    for (struct report *now = s->latest->reports; now < s->latest->reports + s->latest->reports_count;
         now++) {
        const struct report *before = round_baseline(s->previous, now);
        now->rates = before ? before->rates : now->rates;
        if (before && now->received - before->received >= SECOND_US) { // an early round would give a spike
            now->rates = (struct rates){
                report_rate(before, now, now->stats.bytes_in - before->stats.bytes_in),
                report_rate(before, now, now->stats.bytes_out - before->stats.bytes_out),
                report_exact_rate(before, now, now->stats.records_in - before->stats.records_in)};
            point.time = node_wall(m->opts.node);
        }
        if (now->rates.bytes_in == UNKNOWN) {
            point.partial = point.partial || !now->broker->fenced;
            continue;
        }
        point.rates.bytes_in += now->rates.bytes_in;
        point.rates.bytes_out += now->rates.bytes_out;
        point.rates.records_in += now->rates.records_in;
    }
    if (point.time && s->latest->detailed)
        s->history[s->history_count++ % HISTORY_POINTS] = point;
}

static void finish_round(struct monitor *m)
{
    struct survey *s = &m->survey;
    round_free(s->previous);
    s->previous = s->latest;
    s->latest = s->running;
    s->running = NULL;
    round_measure_lag(s->latest);
    if (s->latest->with_time_series)
        survey_join_time_series(m);
    record_traffic(m);
    if (m->broker)
        history_record(&s->own, s->previous, s->latest, monitor_now(m));
    day_record(&s->day, &s->own, monitor_now(m));
    day_queries_answer(m, s->latest);
    if (s->latest->detailed) {
        history_record(&s->series, s->previous, s->latest, monitor_now(m));
    } else if (s->previous->detailed) {
        history_fini(&s->series);
        history_init(&s->series, HISTORY_OF_ALL);
    }
    uint64_t pause_ms = QUIET_PAUSE_MS;
    if (is_watched(m))
        pause_ms = s->latest->detailed ? WATCHED_PAUSE_MS : 0;
    node_timer_start(m->loop, &s->timer, pause_ms);
    monitor_surveyed(m);
}

static void end_step(struct monitor *m)
{
    survey_peers_cancel(m);
    if (m->survey.voters)
        voter_survey_cancel(m->survey.voters);
    m->survey.voters = NULL;
    if (m->survey.running) {
        controller_channel_cancel(m->controllers, &m->survey.running->quorum.request);
        controller_channel_cancel(m->controllers, &m->survey.running->problems.request);
    }
}

static void timer_cb(struct node_timer *t)
{
    struct monitor *m = LIST_ENTRY(t, struct monitor, survey.timer);
    end_step(m);
    if (!m->survey.running)
        ask_for_reports(m);
    else if (!m->survey.second_step)
        ask_for_backlogs(m);
    else
        finish_round(m);
}

bool survey_want_details(struct monitor *m)
{
    struct survey *s = &m->survey;
    s->watched_until = monitor_now(m) + WATCHED_US;
    if (!s->latest->detailed && !s->running)
        ask_for_reports(m);
    return s->latest->detailed;
}

void survey_init(struct monitor *m)
{
    m->survey.latest = round_create(m);
    m->survey.previous = round_create(m);
    m->survey.timer.fire = timer_cb;
    hmap_init(&m->survey.peers, HMAP_U64);
    history_init(&m->survey.series, HISTORY_OF_ALL);
    history_init(&m->survey.own, m->config->id);
    day_init(&m->survey.day);
    list_init(&m->survey.day_queries);
}

void survey_start(struct monitor *m)
{
    survey_offer_time_series(m);
    node_timer_start(m->loop, &m->survey.timer, FIRST_ROUND_MS);
}

void survey_stop(struct monitor *m)
{
    struct survey *s = &m->survey;
    node_timer_stop(m->loop, &s->timer);
    end_step(m);
    if (s->running)
        round_free(s->running);
    round_free(s->latest);
    round_free(s->previous);
    hmap_fini(&s->peers);
    day_queries_cancel(m);
    day_fini(&s->day);
    history_fini(&s->own);
    history_fini(&s->series);
}
