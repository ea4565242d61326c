// SPDX-License-Identifier: Apache-2.0
// Metrics about share groups. The share coordinator exports the lag, so that it is there without members too.
// The leader exports what is in flight.
#include "core/metrics/exposition.h"
#include "core/server/share/dead_letters.h"
#include "core/server/share/share_figures.h"
#include "core/shard/printable.h"

#define GROUP_METRICS "kafka_server_sharegroupmetrics_"
#define PARTITION_METRICS "kafka_server_sharepartitionmetrics_"

static struct slice labels_of(struct exposition *e, struct slice group, const struct image_topic *t,
                              partition_id index)
{
    struct slice labels = exposition_label(e, NO_LABELS, "group", group);
    return exposition_number_label(e, exposition_label(e, labels, "topic", topic_name(t)), "partition",
                                   index);
}

static void write_lag(struct exposition *e, bool in_time)
{
    const struct round *r = e->monitor->survey.latest;
    exposition_family(e, in_time ? "kraft_share_group_lag_seconds" : "kraft_share_group_lag",
                      in_time ? "Age of the oldest batch that is not finished."
                              : "Offsets below the high watermark that are not finished.");
    for (const struct share_lag *s = r->shares; s < r->shares + r->shares_count; s++) {
        const struct offset_lag *o = s->offset;
        if (s->coordinator != e->monitor->config->id || (in_time ? o->lag_ms : o->lag) < 0)
            continue;
        struct slice labels = labels_of(e, s->state->group, o->topic, o->index);
        if (in_time)
            exposition_real(e, labels, (double)o->lag_ms / 1000);
        else
            exposition_sample(e, labels, o->lag);
    }
}

enum figure { WINDOW, WINDOW_LIMIT, ACQUIRED, DELIVERED, REDELIVERED, EXPIRED, BLOCKED, FIGURES };

static const struct {
    const char *name, *help;
} families[FIGURES] = {
    [WINDOW] = {PARTITION_METRICS "inflightmessagecount",
                "Offsets from the start offset to the last one that was delivered."},
    [WINDOW_LIMIT] = {"kraft_share_group_window_limit", "The in-flight count at which deliveries pause."},
    [ACQUIRED] = {"kraft_share_group_acquired_records", "Records that members hold."},
    [DELIVERED] = {"kraft_share_group_deliveries_total", "Records handed to members, redeliveries included."},
    [REDELIVERED] = {"kraft_share_group_redeliveries_total", "Records handed to members once more."},
    [EXPIRED] = {PARTITION_METRICS "acquisitionlocktimeout_total", "Records whose lock expired."},
    [BLOCKED] = {"kraft_share_group_blocked_dead_letters", "Records whose dead letter cannot be written."},
};

static int64_t figure_of(const struct share_partition_figures *f, enum figure figure)
{
    return (int64_t[FIGURES]){[WINDOW] = f->window,
                              [WINDOW_LIMIT] = f->window_max,
                              [ACQUIRED] = f->acquired,
                              [DELIVERED] = f->counters.delivered,
                              [REDELIVERED] = f->counters.redelivered,
                              [EXPIRED] = f->counters.expired,
                              [BLOCKED] = f->dead_letter_error ? f->archiving : 0}[figure];
}

// A partition with blocked dead letters is listed even beyond the limit, because an alert depends on it.
static void write_windows(struct exposition *e, const struct share_figures *all)
{
    struct slice *labels = arena_zalloc(&e->arena, (all->partitions_count + 1) * sizeof *labels);
    for (size_t i = 0; i < all->partitions_count; i++) {
        const struct share_partition_figures *f = &all->partitions[i];
        const struct image_topic *t = image_topic(e->monitor->image, f->topic_id);
        if (i >= (size_t)e->monitor->config->http.group_offsets_max && figure_of(f, BLOCKED) == 0)
            e->offsets_left_out++;
        else if (t)
            labels[i] = labels_of(e, printable(&e->arena, f->group), t, f->partition);
    }
    for (enum figure figure = 0; figure < FIGURES; figure++) {
        exposition_family(e, families[figure].name, families[figure].help);
        for (size_t i = 0; i < all->partitions_count; i++)
            if (labels[i].len > 0)
                exposition_sample(e, labels[i], figure_of(&all->partitions[i], figure));
    }
}

static void write_totals(struct exposition *e, const struct share_figures *all)
{
    const struct share_counters *c = &all->counters;
    struct dead_letter_figures letters = dead_letters_figures(e->monitor->broker);
    exposition_single(e, "kafka_server_sharesessioncache_sharesessionscount", all->sessions,
                      "Open share sessions.");
    exposition_family(e, GROUP_METRICS "recordacknowledgements_total", "Acknowledged records.");
    exposition_sample(e, LABEL(e, "acktype", "Accept"), c->accepted);
    exposition_sample(e, LABEL(e, "acktype", "Release"), c->released);
    exposition_sample(e, LABEL(e, "acktype", "Reject"), c->rejected);
    exposition_sample(e, LABEL(e, "acktype", "Renew"), c->renewed);
    exposition_single(e, "kraft_share_redeliveries_total", c->redelivered,
                      "Records handed to members once more, in all share groups.");
    exposition_single(e, "kraft_share_delivery_limit_reached_total", c->exhausted,
                      "Records that were given up at the delivery limit.");
    exposition_single(e, GROUP_METRICS "deadletterqueuerecordcount_count", letters.written,
                      "Dead letters written.");
    exposition_single(e, GROUP_METRICS "deadletterqueuetotalproducerequests_total", letters.attempts,
                      "Attempts to write dead letters.");
    exposition_single(e, GROUP_METRICS "deadletterqueuefailedproducerequests_total", letters.failures,
                      "Failed attempts to write dead letters.");
    exposition_single(e, "kraft_share_dead_letters_uncopied_total", letters.uncopied,
                      "Dead letters that lack the key and value that they should have copied.");
}

void metrics_shares(struct exposition *e)
{
    const struct report *own = round_report(e->monitor->survey.latest, e->monitor->config->id);
    struct share_figures all = share_figures_collect(e->monitor->broker, &e->arena);
    e->offsets_left_out += own ? own->stats.share_states_left_out : 0;
    write_lag(e, false);
    write_lag(e, true);
    write_windows(e, &all);
    write_totals(e, &all);
}
