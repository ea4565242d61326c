// SPDX-License-Identifier: Apache-2.0
// Records the history and serves it at /api/v1/history.
#include "core/console/time_series.h"

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/monitor/monitor_priv.h"
#include "core/monitor/reply.h"
#include "core/protocol/activity.h"

#define SLOT_US (4900 * 1000ull)     // a little less than the pause between quiet rounds
#define SENT_SLOT_MS 5000            // between the slots of a series that is sent
#define SENT_GAP_US (12 * SECOND_US) // a longer time without a round was not recorded
#define TREND_POINTS 31

const struct series_shape series_kinds[SERIES_KINDS] = {
    [OF_BROKER] =
        {3, 6, {"bytes_in", "bytes_out", "records_in", "produce_p50_us", "produce_p99_us", "fetch_p99_us"}},
    [OF_TOPIC] = {3, 3, {"bytes_in", "bytes_out", "records_in"}},
    [OF_TOPIC_LAG] = {0, 1, {"lag"}},
    [OF_GROUP] = {0, 1, {"lag"}},
    [OF_GROUP_IN_TOPIC] = {0, 1, {"lag"}},
};

struct series {
    uint64_t active; // the last slot with a figure above zero
    bool is_part;    // of a share group, whose lag is spread over the share coordinators
    float seconds;   // that the rates of the newest slot cover
    float values[];  // by slot and figure; negative: unknown
};

// A round that is being recorded.
struct sample {
    struct history *history;
    float seconds; // since the round before
    bool is_part;  // for the series
};

struct uuid series_key_of(const struct image_topic *topic, struct slice group)
{
    struct uuid key = topic ? topic_id(topic) : UUID_ZERO;
    uint64_t halves[2];
    memcpy(halves, &key, sizeof halves);
    for (unsigned i = 0; !slice_is_null(group) && i < 2; i++)
        halves[i] ^= hash_pair(group.data, group.len, i);
    memcpy(&key, halves, sizeof key);
    return key;
}

struct uuid series_key_of_broker(broker_id id)
{
    return series_key_of(NULL, slice_of(&id, sizeof id));
}

static uint64_t first_slot(const struct history *h)
{
    return h->count > HISTORY_SLOTS ? h->count - HISTORY_SLOTS : 0;
}

// `s` may be NULL. A broker that had no requests has no latency.
static double exact_at(const struct history *h, enum series_kind kind, const struct series *s, uint64_t slot,
                       unsigned figure)
{
    if (!s && series_kinds[kind].rates == 0 && h->slots[slot % HISTORY_SLOTS].partial)
        return UNKNOWN;
    if (!s)
        return slot < h->full_until[kind] || (kind == OF_BROKER && figure >= series_kinds[kind].rates)
                   ? UNKNOWN
                   : 0;
    return (double)s->values[(slot % HISTORY_SLOTS * series_kinds[kind].figures) + figure];
}

static int64_t rounded(double value)
{
    if (value < 0)
        return UNKNOWN;
    return value >= (double)INT64_MAX ? INT64_MAX : (int64_t)(value + 0.5);
}

static int64_t figure_at(const struct history *h, enum series_kind kind, const struct series *s,
                         uint64_t slot, unsigned figure)
{
    return rounded(exact_at(h, kind, s, slot, figure));
}

// ---- recording

static float *newest(const struct history *h, enum series_kind kind, struct series *s)
{
    return &s->values[(h->count - 1) % HISTORY_SLOTS * series_kinds[kind].figures];
}

static void clear_newest(const struct history *h, enum series_kind kind, struct series *s)
{
    s->seconds = 0;
    for (unsigned i = 0; i < series_kinds[kind].figures; i++)
        newest(h, kind, s)[i] = UNKNOWN;
}

static void begin_slot(struct history *h, mono_us now)
{
    h->began = now;
    h->slots[h->count++ % HISTORY_SLOTS].partial = false;
    for (enum series_kind kind = 0; kind < SERIES_KINDS; kind++) {
        size_t at = 0;
        for (const struct hmap_slot *slot; (slot = hmap_next(&h->series[kind], &at));) {
            struct series *s = slot->value;
            if (s->active < first_slot(h))
                mem_free(hmap_remove_uuid(&h->series[kind], slot->key.uuid));
            else
                clear_newest(h, kind, s);
        }
    }
}

// NULL at the limit.
static struct series *add_series(struct history *h, enum series_kind kind, struct uuid key)
{
    unsigned figures = series_kinds[kind].figures;
    if (hmap_count(&h->series[kind]) >= (h->of == HISTORY_OF_ALL ? HISTORY_JOINED_MAX : HISTORY_SERIES_MAX)) {
        h->full_until[kind] = h->count;
        return NULL;
    }
    struct series *s = mem_zalloc(sizeof *s + (size_t)HISTORY_SLOTS * figures * sizeof *s->values);
    for (uint64_t slot = first_slot(h); slot < h->count; slot++)
        for (unsigned i = 0; i < figures; i++)
            s->values[slot % HISTORY_SLOTS * figures + i] = (float)figure_at(h, kind, NULL, slot, i);
    clear_newest(h, kind, s);
    (void)hmap_put_uuid(&h->series[kind], key, s);
    return s;
}

static void record(const struct sample *sample, enum series_kind kind, struct uuid key, const double *figures)
{
    struct history *h = sample->history;
    struct series *s = hmap_get_uuid(&h->series[kind], key);
    bool active = false;
    for (unsigned i = 0; i < series_kinds[kind].figures; i++)
        active = active || figures[i] > 0;
    if (!s && active)
        s = add_series(h, kind, key);
    if (!s)
        return;
    s->active = active ? h->count - 1 : s->active;
    s->is_part = sample->is_part && kind != OF_TOPIC_LAG;
    s->seconds += sample->seconds;
    float *values = newest(h, kind, s);
    for (unsigned i = 0; i < series_kinds[kind].figures; i++) {
        float value = (float)figures[i];
        if (i < series_kinds[kind].rates && value >= 0 && values[i] >= 0)
            values[i] += (value - values[i]) * sample->seconds / s->seconds;
        else if (value > values[i])
            values[i] = value;
    }
}

static bool covers(const struct history *h, broker_id id)
{
    return h->of == HISTORY_OF_ALL || h->of == id;
}

static void add_topic_rates(const struct report *before, const struct report *now, struct hmap *sums,
                            struct arena *arena)
{
    static const topic_stats unused;
    for (int32_t i = 0; i < now->stats.topics_count; i++) {
        const topic_stats *to = &now->stats.topics[i], *from = hmap_get_uuid(&before->topics, to->topic_id);
        if (!from && !before->stats.topics_listed)
            continue;
        from = from ? from : &unused;
        const int64_t growth[] = {to->bytes_in - from->bytes_in, to->bytes_out - from->bytes_out,
                                  to->records_in - from->records_in};
        double *sum = hmap_get_uuid(sums, to->topic_id);
        if (!sum) {
            sum = arena_zalloc(arena, COUNT_OF(growth) * sizeof *sum);
            (void)hmap_put_uuid(sums, to->topic_id, sum);
        }
        for (size_t k = 0; k < COUNT_OF(growth); k++)
            sum[k] += report_exact_rate(before, now, growth[k]);
    }
}

static void record_traffic(const struct sample *sample, const struct round *previous,
                           const struct round *latest)
{
    static const double none[FIGURES_MAX];
    struct history *h = sample->history;
    struct arena arena;
    struct hmap sums; // topic id -> its rates
    arena_init(&arena);
    hmap_init(&sums, HMAP_UUID);
    for (const struct report *now = latest->reports; now < latest->reports + latest->reports_count; now++) {
        if (!covers(h, now->broker->id))
            continue;
        const struct report *before = round_baseline(previous, now);
        bool listed = before && (before->stats.topics_listed || previous->detailed) &&
                      (now->stats.topics_listed || latest->detailed);
        h->slots[(h->count - 1) % HISTORY_SLOTS].partial |= !listed && !now->broker->fenced;
        if (!before)
            continue;
        add_topic_rates(before, now, &sums, &arena);
        record(sample, OF_BROKER, series_key_of_broker(now->broker->id),
               (const double[]){(double)now->rates.bytes_in, (double)now->rates.bytes_out,
                                now->rates.records_in, (double)now->latency.produce_p50,
                                (double)now->latency.produce_p99, (double)now->latency.fetch_p99});
    }
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&h->series[OF_TOPIC], &at));)
        if (!hmap_get_uuid(&sums, slot->key.uuid))
            record(sample, OF_TOPIC, slot->key.uuid, none);
    at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&sums, &at));)
        record(sample, OF_TOPIC, slot->key.uuid, slot->value);
    hmap_fini(&sums);
    arena_fini(&arena);
}

// Like lag_reported, it leaves out the partitions in which the group has no commit, and abandoned topics.
static double plotted_lag(const struct group_lag *g)
{
    struct consumer_lag lag = group_lag_judge(g);
    return lag.unanswered > 0 ? UNKNOWN : (double)add_known(lag.lag, 0);
}

static void record_lag(const struct sample *sample, const struct group_lag *g)
{
    for (int32_t next = 0; next < g->offsets_count;) {
        const struct group_lag part = group_lag_next_topic(g, &next);
        double lag = plotted_lag(&part);
        record(sample, OF_GROUP_IN_TOPIC, series_key_of(part.offsets->topic, g->stats->name), &lag);
        record(sample, OF_TOPIC_LAG, series_key_of(part.offsets->topic, SLICE_NULL), &lag);
    }
    if (!g->partial)
        record(sample, OF_GROUP, series_key_of(NULL, g->stats->name), &(double){plotted_lag(g)});
}

// The part of each share group's lag whose positions this broker stores.
static void record_own_shares(struct sample sample, const struct round *r)
{
    struct offset_lag *offsets = mem_alloc(((size_t)r->shares_count + 1) * sizeof *offsets);
    sample.is_part = true;
    for (int32_t i = 0; i < r->shares_count;) {
        group_stats stats = {.name = r->shares[i].state->group};
        struct group_lag part = {.stats = &stats, .offsets = offsets};
        for (; i < r->shares_count && slice_equal(r->shares[i].state->group, stats.name); i++)
            if (covers(sample.history, r->shares[i].coordinator))
                offsets[part.offsets_count++] = *r->shares[i].offset;
        record_lag(&sample, &part);
    }
    mem_free(offsets);
}

void history_record(struct history *h, const struct round *previous, const struct round *latest, mono_us now)
{
    mono_us elapsed = now - h->recorded;
    h->recorded = now;
    if (previous->time == 0) // the first round has no rates
        return;
    if (h->count == 0 ||
        (now - h->began >= SLOT_US && elapsed >= SECOND_US)) // an early round would be a spike
        begin_slot(h, now);
    h->slots[(h->count - 1) % HISTORY_SLOTS].time = latest->time;
    h->slots[(h->count - 1) % HISTORY_SLOTS].recorded = now;
    struct sample sample = {h, (float)(elapsed + 1) / SECOND_US, false};
    record_traffic(&sample, previous, latest);
    for (int32_t i = 0; i < latest->groups_count; i++) {
        const struct group_lag *g = &latest->groups[i];
        if (h->of == HISTORY_OF_ALL || (h->of == g->coordinator && !is_share_group(g->stats)))
            record_lag(&sample, g);
    }
    if (h->of != HISTORY_OF_ALL)
        record_own_shares(sample, latest);
}

void history_init(struct history *h, broker_id of)
{
    memset(h, 0, sizeof *h);
    h->of = of;
    for (enum series_kind kind = 0; kind < SERIES_KINDS; kind++)
        hmap_init_for_peers(&h->series[kind], HMAP_UUID);
}

void history_fini(struct history *h)
{
    for (enum series_kind kind = 0; kind < SERIES_KINDS; kind++) {
        size_t at = 0;
        for (const struct hmap_slot *slot; (slot = hmap_next(&h->series[kind], &at));)
            mem_free(slot->value);
        hmap_fini(&h->series[kind]);
    }
}

// ---- from the brokers to a console

typedef struct kp_describe_broker_stats_response_plot sent_series;

// For each slot of a series that is sent, the recorded slot that was the newest then; -1 if there is none.
static void choose_slots(const struct history *h, mono_us now, int64_t chosen[HISTORY_SLOTS])
{
    uint64_t end = h->count;
    for (unsigned back = 0; back < HISTORY_SLOTS; back++) {
        mono_us age = (mono_us)back * SENT_SLOT_MS * 1000;
        while (end > first_slot(h) && h->slots[(end - 1) % HISTORY_SLOTS].recorded + age > now)
            end--;
        bool found =
            end > first_slot(h) && h->slots[(end - 1) % HISTORY_SLOTS].recorded + age + SENT_GAP_US > now;
        chosen[HISTORY_SLOTS - 1 - back] = found ? (int64_t)end - 1 : -1;
    }
}

static sent_series export_series(const struct history *h, enum series_kind kind,
                                 const struct hmap_slot *entry, const int64_t *chosen, struct arena *arena)
{
    const struct series *s = entry->value;
    sent_series out = {
        .kind = (int8_t)kind, .key = entry->key.uuid, .is_part = s->is_part || kind == OF_TOPIC};
    out.values = arena_alloc(arena, (size_t)HISTORY_SLOTS * series_kinds[kind].figures * sizeof *out.values);
    for (unsigned slot = 0; slot < HISTORY_SLOTS; slot++)
        for (unsigned i = 0; i < series_kinds[kind].figures; i++) {
            float value = chosen[slot] < 0 ? UNKNOWN : (float)exact_at(h, kind, s, (uint64_t)chosen[slot], i);
            memcpy(&out.values[out.values_count++], &value, sizeof value);
        }
    return out;
}

void history_export(const struct history *h, mono_us now, int32_t limit, struct arena *arena,
                    stats_response *out)
{
    int64_t chosen[HISTORY_SLOTS];
    choose_slots(h, now, chosen);
    out->plot_slots = arena_alloc(arena, HISTORY_SLOTS);
    for (unsigned slot = 0; slot < HISTORY_SLOTS; slot++)
        out->plot_slots[out->plot_slots_count++] = (int8_t)(chosen[slot] >= 0);
    size_t count = 0;
    for (enum series_kind kind = 0; kind < SERIES_KINDS; kind++)
        count += hmap_count(&h->series[kind]);
    out->plots = arena_alloc(arena, count * sizeof *out->plots);
    for (enum series_kind kind = 0; kind < SERIES_KINDS; kind++) {
        if (hmap_count(&h->series[kind]) > (size_t)limit || h->full_until[kind] > first_slot(h))
            out->plot_kinds_cut |= 1 << kind;
        size_t at = 0;
        int32_t left = limit;
        for (const struct hmap_slot *entry; left-- > 0 && (entry = hmap_next(&h->series[kind], &at));)
            out->plots[out->plots_count++] = export_series(h, kind, entry, chosen, arena);
    }
}

// `slot` counts as in a series that is sent.
static bool has_recorded(const struct report *from, uint64_t slot)
{
    return from->stats.plot_slots_count == HISTORY_SLOTS && from->stats.plot_slots[slot] != 0;
}

// The history begins with the first slot that any broker has recorded.
static void join_slots(struct history *h, const struct round *r)
{
    for (unsigned slot = 0; slot < HISTORY_SLOTS; slot++) {
        bool any = h->count > 0;
        int32_t cut = 0;
        for (const struct report *from = r->reports; from < r->reports + r->reports_count; from++) {
            any = any || has_recorded(from, slot);
            cut |= from->stats.plot_kinds_cut;
            if (!has_recorded(from, slot) &&
                image_set_count(r->image, IMAGE_SET_REPLICA, from->broker->id) > 0)
                cut = ~0;
        }
        if (!any)
            continue;
        h->slots[h->count].time = r->time - (time_ms)(HISTORY_SLOTS - slot) * SENT_SLOT_MS + SENT_SLOT_MS / 2;
        h->slots[h->count++].partial = cut & 1 << OF_TOPIC;
        for (enum series_kind kind = 0; kind < SERIES_KINDS; kind++)
            if (kind != OF_TOPIC && cut & 1 << kind)
                h->full_until[kind] = h->count;
    }
}

static void join_series(struct history *h, const sent_series *p)
{
    enum series_kind kind = (uint8_t)p->kind;
    if (kind >= SERIES_KINDS || p->values_count != (int32_t)(HISTORY_SLOTS * series_kinds[kind].figures))
        return;
    struct series *s = hmap_get_uuid(&h->series[kind], p->key);
    bool is_first = !s;
    s = s ? s : add_series(h, kind, p->key);
    if (!s)
        return;
    s->active = h->count - 1;
    size_t count = h->count * series_kinds[kind].figures;
    for (size_t i = 0; i < count; i++) {
        float value;
        memcpy(&value, &p->values[(size_t)p->values_count - count + i], sizeof value);
        value = value >= 0 ? value : UNKNOWN; // also if it is not a number
        // A broker that is missing may have had the group then, or a part of it.
        if (series_kinds[kind].rates == 0 && h->slots[i].partial && (value <= 0 || p->is_part))
            value = UNKNOWN;
        if (!is_first && p->is_part && value >= 0 && s->values[i] >= 0)
            s->values[i] += value;
        else if (is_first || value > s->values[i])
            s->values[i] = value;
    }
}

void history_join(struct history *h, const struct round *r, mono_us now)
{
    join_slots(h, r);
    h->began = h->recorded = now - SLOT_US; // the round itself begins the next slot
    for (int32_t i = 0; h->count > 0 && i < r->reports_count; i++)
        for (int32_t k = 0; k < r->reports[i].stats.plots_count; k++)
            join_series(h, &r->reports[i].stats.plots[k]);
}

static double total_records(const struct history *h, uint64_t slot)
{
    double sum = 0;
    size_t at = 0;
    for (const struct hmap_slot *entry; (entry = hmap_next(&h->series[OF_BROKER], &at));) {
        double rate = exact_at(h, OF_BROKER, entry->value, slot, RECORDS_FIGURE);
        sum += rate > 0 ? rate : 0;
    }
    return sum;
}

void history_total(const struct history *h, uint64_t slot, struct traffic_point *out)
{
    int64_t all[FIGURES_MAX] = {0, 0, 0, UNKNOWN, UNKNOWN, UNKNOWN};
    size_t at = 0;
    for (const struct hmap_slot *entry; (entry = hmap_next(&h->series[OF_BROKER], &at));)
        for (unsigned i = 0; i < FIGURES_MAX; i++) {
            int64_t value = figure_at(h, OF_BROKER, entry->value, slot, i);
            if (i < series_kinds[OF_BROKER].rates)
                all[i] = add_known(all[i], value);
            else if (value > all[i])
                all[i] = value;
        }
    *out = (struct traffic_point){.time = h->slots[slot % HISTORY_SLOTS].time,
                                  .rates = {all[0], all[1], total_records(h, slot)},
                                  .latency = {all[3], all[4], all[5]},
                                  .partial = slot < h->full_until[OF_BROKER]};
}

// ---- reading

struct series_fold history_fold(const struct history *h, enum series_kind kind, struct uuid key,
                                uint64_t from, uint64_t to)
{
    const struct series *s = hmap_get_uuid(&h->series[kind], key);
    struct series_fold fold = {.is_part = s && s->is_part};
    for (unsigned i = 0; i < series_kinds[kind].figures; i++) {
        int64_t sum = UNKNOWN;
        int64_t most = UNKNOWN;
        int64_t known = 0;
        for (uint64_t slot = from; slot < to; slot++) {
            int64_t value =
                rounded(exact_at(h, kind, s, slot, i) * (i == RECORDS_FIGURE ? RECORDS_SCALE : 1));
            sum = add_known(sum, value);
            most = value > most ? value : most;
            known += value >= 0;
        }
        fold.figures[i] =
            i < series_kinds[kind].rates && known > 0 ? add_known(sum, known / 2) / known : most;
    }
    return fold;
}

const int64_t *history_trend(const struct history *h, struct slice group, const struct image_topic *topic,
                             struct arena *arena, size_t *count)
{
    static const int64_t flat[TREND_POINTS];
    enum series_kind kind = topic ? OF_GROUP_IN_TOPIC : OF_GROUP;
    const struct series *s = hmap_get_uuid(&h->series[kind], series_key_of(topic, group));
    size_t slots = h->count - first_slot(h);
    *count = slots < TREND_POINTS ? slots : TREND_POINTS;
    if (!s && h->full_until[kind] <= first_slot(h))
        return flat;
    int64_t *points = arena_alloc(arena, *count * sizeof *points);
    for (size_t i = 0; i < *count; i++)
        points[*count - 1 - i] = figure_at(h, kind, s, h->count - 1 - i * slots / *count, 0);
    return points;
}

static void add_figures(json_t *points, const struct history *h, enum series_kind kind, struct uuid key)
{
    const struct series *s = hmap_get_uuid(&h->series[kind], key);
    for (size_t n = 0; n < json_array_size(points); n++) {
        for (unsigned i = 0; i < series_kinds[kind].figures; i++)
            json_object_set_new(json_array_get(points, n), series_kinds[kind].names[i],
                                reply_number(figure_at(h, kind, s, first_slot(h) + n, i)));
        if (series_kinds[kind].figures > RECORDS_FIGURE)
            json_object_set_new(json_array_get(points, n), "record_rate",
                                activity_json(exact_at(h, kind, s, first_slot(h) + n, RECORDS_FIGURE)));
    }
}

void history_serve(struct monitor *m, struct http_call *call)
{
    const struct history *h = &m->survey.series;
    struct slice name = slice_str(http_parameter(call, "topic", NULL));
    struct slice group = slice_str(http_parameter(call, "group", NULL));
    int64_t broker = -1;
    if (!reply_read_number(call, "broker", INT32_MAX, &broker))
        return;
    if ((broker >= 0) == (!slice_is_null(name) || !slice_is_null(group))) {
        reply_text(call, 400, "Name a broker, or a topic, a group or both.\n");
        return;
    }
    const struct image_topic *topic = slice_is_null(name) ? NULL : image_topic_named(m->image, name);
    bool exists =
        broker >= 0 ? image_broker(m->image, (broker_id)broker) != NULL : topic || slice_is_null(name);
    json_t *points = json_array();
    for (uint64_t slot = first_slot(h); exists && slot < h->count; slot++)
        json_array_append_new(points,
                              json_pack("{s:I, s:b}", "time", (json_int_t)h->slots[slot % HISTORY_SLOTS].time,
                                        "partial", broker < 0 && h->slots[slot % HISTORY_SLOTS].partial));
    if (broker >= 0) {
        add_figures(points, h, OF_BROKER, series_key_of_broker((broker_id)broker));
    } else if (!slice_is_null(group)) {
        add_figures(points, h, topic ? OF_GROUP_IN_TOPIC : OF_GROUP, series_key_of(topic, group));
    } else {
        add_figures(points, h, OF_TOPIC, series_key_of(topic, SLICE_NULL));
        add_figures(points, h, OF_TOPIC_LAG, series_key_of(topic, SLICE_NULL));
    }
    reply_json(call, 200, json_pack("{s:o}", "points", points));
}
