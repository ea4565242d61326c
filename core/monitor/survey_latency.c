// SPDX-License-Identifier: Apache-2.0
// The latency between two rounds, from the histograms in the brokers' reports.
#include "core/base/metrics.h"
#include "core/monitor/monitor_priv.h"

struct growth {
    int64_t produce[METRIC_HISTOGRAM_BUCKETS], fetch[METRIC_HISTOGRAM_BUCKETS];
};

static void add_buckets(int64_t *sums, const int64_t *from, int32_t from_count, const int64_t *to,
                        int32_t to_count)
{
    for (int32_t i = 0; i < to_count && i < METRIC_HISTOGRAM_BUCKETS; i++) {
        int64_t before = i < from_count ? from[i] : 0;
        if (before >= 0 && to[i] > before)
            sums[i] = add_known(sums[i], to[i] - before);
    }
}

static void add_report(struct growth *g, const stats_response *from, const stats_response *to)
{
    add_buckets(g->produce, from->produce_latency, from->produce_latency_count, to->produce_latency,
                to->produce_latency_count);
    add_buckets(g->fetch, from->fetch_latency, from->fetch_latency_count, to->fetch_latency,
                to->fetch_latency_count);
}

// The upper limit of its bucket. The last bucket has none and counts as the one before.
static int64_t quantile(const int64_t *buckets, double q)
{
    double total = 0, seen = 0;
    for (unsigned i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++)
        total += (double)buckets[i];
    unsigned at = 0;
    while (at < METRIC_HISTOGRAM_BUCKETS - 2 && (seen += (double)buckets[at]) < q * total)
        at++;
    return total > 0 ? (int64_t)metric_bucket_limit(at) : UNKNOWN;
}

static struct latency latency_of(const struct growth *g)
{
    return (struct latency){quantile(g->produce, 0.5), quantile(g->produce, 0.99), quantile(g->fetch, 0.99)};
}

struct latency round_measure_latency(const struct round *previous, struct round *latest)
{
    struct growth all = {0};
    for (struct report *now = latest->reports; now < latest->reports + latest->reports_count; now++) {
        const struct report *before = round_baseline(previous, now);
        struct growth own = {0};
        if (before && before->stats.topics_listed) {
            add_report(&own, &before->stats, &now->stats);
            add_report(&all, &before->stats, &now->stats);
        }
        now->latency = latency_of(&own);
    }
    return latency_of(&all);
}
