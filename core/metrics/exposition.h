// SPDX-License-Identifier: Apache-2.0
// Writes Prometheus' text format. Start a family, then add its samples; an empty family is left out.
#ifndef KRAFT_METRICS_EXPOSITION_H
#define KRAFT_METRICS_EXPOSITION_H

#include "core/monitor/monitor_priv.h"

#define NO_LABELS SLICE_LIT("")
#define LABEL(e, name, text) exposition_label((e), NO_LABELS, (name), slice_str(text))

struct exposition {
    struct monitor *monitor;
    struct strbuf *out;
    bool shows_names;                   // else the series that name something are withheld
    int64_t withheld;                   // so many
    struct arena arena;                 // freed after the scrape
    struct slice name;                  // of the current family
    const char *alias;                  // a second name under which the family is repeated; may be NULL
    size_t family_start, samples_start; // in `out`
    int64_t refused_for_descriptors, partitions_left_out;       // noted for later families
    int64_t offsets_left_out, groups_left_out, quotas_left_out; // the same
};

// A name that ends in _total is a counter, and any other a gauge.
void exposition_family(struct exposition *e, const char *name, const char *help);
void exposition_histogram_family(struct exposition *e, const char *name, const char *help);
void exposition_end(struct exposition *e);

// `labels` with one more; the value may be any bytes. A label that names what ACLs protect must be listed in
// is_name.
struct slice exposition_label(struct exposition *e, struct slice labels, const char *name,
                              struct slice value);
struct slice exposition_number_label(struct exposition *e, struct slice labels, const char *name,
                                     int64_t value);

void exposition_sample(struct exposition *e, struct slice labels, int64_t value);
void exposition_real(struct exposition *e, struct slice labels, double value);
// A whole family with one sample and no labels.
void exposition_single(struct exposition *e, const char *name, int64_t value, const char *help);
void exposition_single_real(struct exposition *e, const char *name, double value, const char *help);

// Durations in microseconds, copied out of metric_histograms.
struct durations {
    uint64_t count, sum;
    uint64_t buckets[METRIC_HISTOGRAM_BUCKETS];
};
void durations_add(struct durations *d, const struct metric_histogram *h);
double durations_quantile_ms(const struct durations *d, double q);

// The part of `all` that was recorded since a scrape at least 30 seconds ago. `key` identifies the series.
const struct durations *exposition_recent(struct exposition *e, const void *key, const struct durations *all);
void exposition_free_windows(struct hmap *windows);
// Buckets in seconds, each 2^`step` times as wide as the last.
void exposition_histogram(struct exposition *e, struct slice labels, const struct durations *all,
                          unsigned step);
// Kafka's quantile gauges in milliseconds.
void exposition_quantiles(struct exposition *e, struct slice labels, const struct durations *recent);
// The families NAME, with the quantiles, and NAME_count.
void exposition_timer(struct exposition *e, const char *name, const void *key, const struct durations *all,
                      const char *help);

// The parts of a scrape, each in its file.
void metrics_requests(struct exposition *e);
void metrics_quotas(struct exposition *e);
void metrics_quorum(struct exposition *e);
void metrics_replicas(struct exposition *e);
void metrics_damage(struct exposition *e);
void metrics_problems(struct exposition *e);
void metrics_failover(struct exposition *e);
void metrics_autopilot(struct exposition *e);
void metrics_backup(struct exposition *e);
void metrics_tier(struct exposition *e);
void metrics_mirrors(struct exposition *e);
void metrics_groups(struct exposition *e);
void metrics_shares(struct exposition *e); // after metrics_groups

#endif
