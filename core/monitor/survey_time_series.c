// SPDX-License-Identifier: Apache-2.0
// Hands this broker's time series to a console that opens, and joins those of all brokers when one opens
// here.
#include "core/monitor/monitor_priv.h"

#define TIME_SERIES_MAX 50000            // of each kind from all brokers together, which is at most 150 MB
#define TIME_SERIES_US (600 * SECOND_US) // that they cover

// A report that is only a moment old would give a spike.
static const struct report *own_baseline(const struct monitor *m)
{
    const struct round *rounds[] = {m->survey.latest, m->survey.previous};
    for (size_t i = 0; i < COUNT_OF(rounds); i++) {
        const struct report *own = round_report(rounds[i], m->config->id);
        if (own && own->answered && monitor_now(m) - own->received >= SECOND_US)
            return own;
    }
    return NULL;
}

static struct slice encode_traffic(const stats_response *from, struct arena *arena)
{
    stats_response traffic = {.broker_id = from->broker_id,
                              .bytes_in = from->bytes_in,
                              .bytes_out = from->bytes_out,
                              .records_in = from->records_in,
                              .topics = arena_alloc(arena, (size_t)from->topics_count * sizeof *from->topics),
                              .topics_count = from->topics_count,
                              .topics_listed = from->topics_listed,
                              .produce_latency = from->produce_latency,
                              .produce_latency_count = from->produce_latency_count,
                              .fetch_latency = from->fetch_latency,
                              .fetch_latency_count = from->fetch_latency_count};
    for (int32_t i = 0; i < from->topics_count; i++) {
        traffic.topics[i] = from->topics[i];
        traffic.topics[i].replicas_count = 0;
    }
    const struct kp_message_type *type = &kp_describe_broker_stats_response_type;
    size_t size = kp_message_size(type, &traffic, 0);
    uint8_t *bytes = arena_alloc(arena, size);
    return kp_message_encode_into(type, &traffic, bytes, 0) == 0 ? slice_of(bytes, size) : SLICE_NULL;
}

static void describe(struct time_series_source *source, const stats_request *in, struct arena *arena,
                     stats_response *out)
{
    const struct monitor *m = LIST_ENTRY(source, struct monitor, survey.source);
    if (m->stopped)
        return;
    day_export(&m->survey.day, &m->survey.own, in, arena, out);
    if (in->plots_limit <= 0)
        return;
    history_export(&m->survey.own, monitor_now(m), in->plots_limit, arena, out);
    const struct report *baseline = own_baseline(m);
    if (!baseline)
        return;
    out->baseline = encode_traffic(&baseline->stats, arena);
    out->baseline_age_ms = (int32_t)((monitor_now(m) - baseline->received) / 1000);
}

void survey_offer_time_series(struct monitor *m)
{
    m->survey.source = (struct time_series_source){m->loop, describe};
    if (m->broker)
        m->broker->time_series = &m->survey.source;
}

static int32_t count_answers(const struct round *r)
{
    int32_t count = 0;
    for (int32_t i = 0; i < r->reports_count; i++)
        count += r->reports[i].answered;
    return count;
}

// A console asks when it opens, and again when a broker answers that did not then.
bool survey_wants_time_series(const struct monitor *m)
{
    const struct survey *s = &m->survey;
    return !s->latest->detailed ||
           (count_answers(s->latest) > s->join.brokers && monitor_now(m) >= s->join.next_try &&
            monitor_now(m) < s->join.opened + TIME_SERIES_US);
}

int32_t survey_time_series_limit(const struct round *r)
{
    return r->with_time_series ? TIME_SERIES_MAX / r->reports_count : 0;
}

static void take_baseline(struct round *previous, const struct report *now)
{
    struct report *before = round_report(previous, now->broker->id);
    mono_us age = (mono_us)now->stats.baseline_age_ms * 1000;
    stats_response stats;
    if (before && !before->answered && age < now->received &&
        round_decode(previous, now->broker->id, now->stats.baseline, &stats))
        report_fill(before, &stats, now->received - age);
}

void survey_join_time_series(struct monitor *m)
{
    struct survey *s = &m->survey;
    mono_us now = monitor_now(m);
    if (!s->previous->detailed) {
        s->join.opened = s->join.next_try = now;
    } else if (count_answers(s->latest) <= s->join.brokers) {
        s->join.next_try = now + (now - s->join.opened); // the series may be what makes a broker late
        return;
    }
    s->join.brokers = count_answers(s->latest);
    s->join.time = s->latest->time;
    history_fini(&s->series);
    history_init(&s->series, HISTORY_OF_ALL);
    for (int32_t i = 0; i < s->latest->reports_count; i++)
        take_baseline(s->previous, &s->latest->reports[i]);
    history_join(&s->series, s->latest, now);
    for (s->history_count = 0; s->history_count < s->series.count; s->history_count++)
        history_total(&s->series, s->history_count, &s->history[s->history_count]);
}
