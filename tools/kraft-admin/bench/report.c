// SPDX-License-Identifier: Apache-2.0
// The progress lines and the result of kraft-admin bench.
#include "core/base/strbuf.h"
#include "tools/kraft-admin/bench/worker.h"
#include "tools/kraft-admin/text/units.h"

#define KEPT_UP_SHARE 0.95 // of the rate; below it the result gets a warning
#define SATURATED_PERCENT 90

static const char *const load_names[] = {"produce", "consume", "end-to-end"};
static const struct {
    const char *key, *head;
    double quantile;
} percentiles[] = {{"p50", "P50", 0.5}, {"p90", "P90", 0.9}, {"p99", "P99", 0.99}, {"p999", "P99.9", 0.999}};
#define PERCENTILES (sizeof percentiles / sizeof *percentiles)

static bool is_measured(const struct bench *b, int role)
{
    return b->o.load != (role == BENCH_PRODUCER ? BENCH_CONSUME : BENCH_PRODUCE);
}

static const char *meter_name(const struct bench *b, int role)
{
    return load_names[role == BENCH_PRODUCER ? BENCH_PRODUCE : b->o.load];
}

static const char *meter_key(const struct bench *b, int role)
{
    return role == BENCH_CONSUMER && b->o.load == BENCH_END_TO_END ? "end_to_end" : meter_name(b, role);
}

static int64_t per_second(int64_t amount, int64_t ns)
{
    return ns > 0 ? (int64_t)((double)amount * 1e9 / (double)ns) : 0;
}

static struct units_text latency_text(const struct hist *h, uint64_t us)
{
    struct units_text out = {"-"};
    if (h->count > 0)
        (void)snprintf(out.text, sizeof out.text, "%.*f ms", us < 10000 ? 2 : us < 100000, (double)us / 1000);
    return out;
}

static struct units_text quantile_text(const struct hist *h, double quantile)
{
    return latency_text(h, hist_quantile(h, quantile));
}

static json_t *meter_json(const struct bench_meter *m, int64_t ns)
{
    json_t *latency = m->latency.count ? json_object() : json_null();
    if (m->latency.count) {
        for (size_t i = 0; i < PERCENTILES; i++)
            json_object_set_new(
                latency, percentiles[i].key,
                json_integer((json_int_t)hist_quantile(&m->latency, percentiles[i].quantile)));
        json_object_set_new(latency, "max", json_integer((json_int_t)m->latency.max));
    }
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:o}", "records", (json_int_t)m->records, "bytes",
                     (json_int_t)m->bytes, "milliseconds", (json_int_t)(ns / NS_PER_MS), "records_per_second",
                     (json_int_t)per_second(m->records, ns), "bytes_per_second",
                     (json_int_t)per_second(m->bytes, ns), "latency_us", latency);
}

static void print_progress(struct bench *b, int64_t elapsed_ns, int64_t ns)
{
    const struct bench_meter *first =
        &b->interval[b->phase.active[BENCH_PRODUCER] ? BENCH_PRODUCER : BENCH_CONSUMER];
    struct strbuf line = {0};
    strbuf_printf(&line, "%7s %6s %9lld records/s %9s/s", b->phase.name,
                  units_duration(elapsed_ns / NS_PER_MS).text, (long long)per_second(first->records, ns),
                  units_bytes(per_second(first->bytes, ns)).text);
    for (int role = 0; role < BENCH_ROLES; role++)
        if (b->phase.active[role])
            strbuf_printf(&line, "  %s p50 %s, p99 %s", meter_name(b, role),
                          quantile_text(&b->interval[role].latency, 0.5).text,
                          quantile_text(&b->interval[role].latency, 0.99).text);
    pthread_mutex_lock(&b->lock);
    for (int32_t i = 0; i < b->partitions_count; i++)
        if (b->partitions[i].failing_ns[BENCH_PRODUCER] || b->partitions[i].failing_ns[BENCH_CONSUMER]) {
            strbuf_printf(&line, "  retrying: %s", b->trouble.text);
            break;
        }
    pthread_mutex_unlock(&b->lock);
    (void)fprintf(stderr, "%s\n", strbuf_text(&line));
    strbuf_fini(&line);
}

void bench_report_interval(struct bench *b, int64_t from_ns, int64_t to_ns)
{
    int64_t elapsed_ns = to_ns - b->phase.schedule.start_ns;
    bench_workers_collect(b);
    if (!b->o.quiet)
        print_progress(b, elapsed_ns, to_ns - from_ns);
    if (b->intervals && b->a->json) {
        json_t *row = json_pack("{s:I}", "elapsed_ms", (json_int_t)(elapsed_ns / NS_PER_MS));
        for (int role = 0; role < BENCH_ROLES; role++)
            if (is_measured(b, role))
                json_object_set_new(row, meter_key(b, role), meter_json(&b->interval[role], to_ns - from_ns));
        json_array_append_new(b->intervals, row);
    }
    memset(b->interval, 0, sizeof b->interval);
}

// The planned duration, or less if the run was cut short, or more if the last record was late.
static int64_t measured_ns(const struct bench *b, int role)
{
    int64_t end_ns = b->ended_ns < b->phase.end_ns || b->unfinished > 0 ? b->ended_ns : b->phase.end_ns;
    if (b->total[role].last_ns > end_ns)
        end_ns = b->total[role].last_ns;
    return end_ns > b->phase.schedule.start_ns ? end_ns - b->phase.schedule.start_ns : 0;
}

static void print_json(struct bench *b, bool complete)
{
    const struct bench_options *o = &b->o;
    json_t *result = json_pack(
        "{s:s, s:o, s:i, s:i, s:o, s:I, s:I, s:s, s:s, s:b, s:b, s:I, s:I, s:I}", "load", load_names[o->load],
        "topic", admin_text(slice_str(b->topic)), "partitions", b->partitions_count, "replication_factor",
        b->replicas, "rate", o->rate ? json_integer(o->rate) : json_null(), "record_bytes",
        (json_int_t)o->record_bytes, "batch_bytes", (json_int_t)o->batch_bytes, "acks",
        o->acks == 1 ? "1" : "all", "compression", codec_name(o->codec), "complete", complete, "throttled",
        (bool)b->throttled, "retries", (json_int_t)b->retries, "leader_changes",
        (json_int_t)b->leader_changes, "unfinished_records", (json_int_t)b->unfinished);
    for (int role = 0; role < BENCH_ROLES; role++)
        if (is_measured(b, role))
            json_object_set_new(result, meter_key(b, role),
                                meter_json(&b->total[role], measured_ns(b, role)));
    json_object_set_new(result, "keys", json_integer(b->partition_keys * b->partitions_count));
    json_object_set_new(result, "machine_busy_percent",
                        b->busy_percent < 0 ? json_null() : json_integer(b->busy_percent));
    json_object_set(result, "intervals", b->intervals);
    (void)admin_print_json(result);
}

static void print_table(struct bench *b)
{
    struct table t = {.heads = {"LOAD", "RECORDS", "RECORDS/S", "THROUGHPUT"}, .columns = 4};
    struct arena *arena = &b->a->arena;
    for (size_t i = 0; i < PERCENTILES; i++)
        t.heads[t.columns++] = percentiles[i].head;
    t.heads[t.columns++] = "MAX";
    for (int role = 0; role < BENCH_ROLES; role++) {
        const struct bench_meter *m = &b->total[role];
        int64_t ns = measured_ns(b, role);
        if (!is_measured(b, role))
            continue;
        table_add(&t, meter_name(b, role));
        table_add(&t, arena_printf(arena, "%lld", (long long)m->records));
        table_add(&t, arena_printf(arena, "%lld", (long long)per_second(m->records, ns)));
        table_add(&t, arena_printf(arena, "%s/s", units_bytes(per_second(m->bytes, ns)).text));
        for (size_t i = 0; i < PERCENTILES; i++)
            table_add(&t, quantile_text(&m->latency, percentiles[i].quantile).text);
        table_add(&t, latency_text(&m->latency, m->latency.max).text);
    }
    table_print(&t, stdout);
    table_fini(&t);
}

static void print_warnings(struct bench *b, bool complete)
{
    int first = is_measured(b, BENCH_PRODUCER) ? BENCH_PRODUCER : BENCH_CONSUMER;
    int64_t reached = per_second(b->total[first].records, measured_ns(b, first));
    int64_t unread = b->total[BENCH_PRODUCER].records - b->total[BENCH_CONSUMER].records;
    if (!complete)
        (void)admin_refused(b->a, "the run ended early");
    if (b->unfinished > 0)
        (void)admin_refused(b->a, "due but not acknowledged: %s; each counts with the time it had waited",
                            units_count(b->unfinished, "record").text);
    if (complete && (double)reached < KEPT_UP_SHARE * (double)b->o.rate)
        (void)admin_refused(b->a,
                            "only %lld of %lld records/s were reached, so the latencies include the backlog",
                            (long long)reached, (long long)b->o.rate);
    if (complete && b->o.load == BENCH_END_TO_END && unread > 0)
        (void)admin_refused(b->a, "%s had gone before the consumers got there",
                            units_count(unread, "acknowledged record").text);
    if (b->retries > 0 || b->leader_changes > 0)
        (void)admin_refused(b->a, "leader changes: %lld, retries: %lld", (long long)b->leader_changes,
                            (long long)b->retries);
    if (b->throttled)
        (void)admin_refused(b->a, "a quota throttled this client");
    if (b->busy_percent >= SATURATED_PERCENT)
        (void)admin_refused(
            b->a,
            "this machine's processors were %d %% busy, so the result shows its limit and the latencies "
            "include waiting for it; lower --rate, or run the load on another machine",
            b->busy_percent);
}

void bench_report(struct bench *b, int status)
{
    bool complete = status == ADMIN_OK && !bench_signal;
    if (b->a->json)
        print_json(b, complete);
    else
        print_table(b);
    print_warnings(b, complete);
}
