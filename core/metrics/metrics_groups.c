// SPDX-License-Identifier: Apache-2.0
// Metrics about the groups that this broker coordinates, as of the latest survey.
#include "core/config/check.h"
#include "core/metrics/exposition.h"

#define MANAGER "kafka_coordinator_group_groupmetadatamanager_numgroups"

// Those before LAG_TIME are kafka_exporter's, and cover abandoned topics as they do there.
enum figure { COMMITTED, LAG, LAG_TIME, UNCOMMITTED };

static const struct family {
    const char *name, *group_label;
    enum figure figure;
    bool summed; // over the partitions of a topic
    const char *help;
} families[] = {
    {"kafka_consumergroup_current_offset", "consumergroup", COMMITTED, false, "The committed offset."},
    {"kafka_consumergroup_current_offset_sum", "consumergroup", COMMITTED, true,
     "Sum of the committed offsets."},
    {"kafka_consumergroup_lag", "consumergroup", LAG, false,
     "The high watermark minus the committed offset."},
    {"kafka_consumergroup_lag_sum", "consumergroup", LAG, true,
     "Lag over the partitions with a commit; absent while one of those lags is unknown."},
    {"kraft_consumer_group_lag_seconds", "group", LAG_TIME, false,
     "Age of the oldest batch that is not consumed; absent for a topic that no member reads any more."},
    {"kraft_consumer_group_uncommitted_partitions", "group", UNCOMMITTED, true,
     "Partitions with records in which the group has no commit. The lag leaves them out."},
};

// Writes the offsets of one topic, which start at `o`, and returns where they end.
static const struct offset_lag *write_topic(struct exposition *e, const struct family *f, struct slice group,
                                            const struct offset_lag *o, const struct offset_lag *end)
{
    struct slice labels = exposition_label(e, group, "topic", topic_name(o->topic));
    int64_t sum = 0, parts = 0;
    for (const struct image_topic *topic = o->topic; o < end && o->topic == topic; o++) {
        if ((o->committed < 0 && f->figure != UNCOMMITTED) || (o->abandoned && f->figure >= LAG_TIME))
            continue;
        int64_t value = (int64_t[]){o->committed, o->lag, o->lag_ms, is_uncommitted(o)}[f->figure];
        sum = add_whole(sum, value);
        parts++;
        if (value < 0 || f->summed)
            continue;
        struct slice partition = exposition_number_label(e, labels, "partition", o->index);
        if (f->figure == LAG_TIME)
            exposition_real(e, partition, (double)value / 1000);
        else
            exposition_sample(e, partition, value);
    }
    if (f->summed && parts > 0 && sum >= 0)
        exposition_sample(e, labels, sum);
    return o;
}

static void write_offsets(struct exposition *e, const struct family *f, const struct round *r)
{
    exposition_family(e, f->name, f->help);
    for (int32_t i = 0; i < r->groups_count; i++) {
        const struct group_lag *g = &r->groups[i];
        if (g->coordinator != e->monitor->config->id || is_share_group(g->stats) ||
            (g->has_gaps && f->figure == UNCOMMITTED))
            continue;
        struct slice label = exposition_label(e, NO_LABELS, f->group_label, g->stats->name);
        for (const struct offset_lag *o = g->offsets, *end = o + g->offsets_count; o < end;)
            o = write_topic(e, f, label, o, end);
    }
}

static void write_outlooks(struct exposition *e, const struct round *r)
{
    exposition_family(
        e, "kraft_consumer_group_keeping_up",
        "1 if the outlook in the topic is caught up or keeping up; absent while it is unknown.");
    for (int32_t i = 0; i < r->groups_count; i++) {
        const struct group_lag *g = &r->groups[i];
        if (g->coordinator != e->monitor->config->id || is_share_group(g->stats))
            continue;
        struct slice label = exposition_label(e, NO_LABELS, "group", g->stats->name);
        for (int32_t next = 0; next < g->offsets_count;) {
            const struct group_lag part = group_lag_next_topic(g, &next);
            enum outlook outlook = group_lag_judge(&part).outlook;
            if (outlook != OUTLOOK_UNKNOWN)
                exposition_sample(e, exposition_label(e, label, "topic", topic_name(part.offsets->topic)),
                                  outlook <= OUTLOOK_KEEPING_UP);
        }
    }
}

static int64_t count_groups(const stats_response *own, const char *state_or_protocol)
{
    int64_t count = 0;
    for (int32_t i = 0; i < own->groups_count; i++)
        count += text_equal_fold(own->groups[i].state, state_or_protocol) ||
                 text_equal_fold(own->groups[i].protocol, state_or_protocol);
    for (int32_t i = 0; i < own->groups_left_out_count; i++)
        if (text_equal_fold(own->groups_left_out[i].state, state_or_protocol) ||
            text_equal_fold(own->groups_left_out[i].protocol, state_or_protocol))
            count += own->groups_left_out[i].count;
    return count;
}

static void write_members(struct exposition *e, const stats_response *own, bool share)
{
    exposition_family(e, share ? "kraft_share_group_members" : "kafka_consumergroup_members",
                      "Members of the group.");
    for (const group_stats *g = own->groups; g < own->groups + own->groups_count; g++)
        if (is_share_group(g) == share)
            exposition_sample(e, exposition_label(e, NO_LABELS, share ? "group" : "consumergroup", g->name),
                              g->size);
}

static void write_commit_times(struct exposition *e, const stats_response *own)
{
    exposition_family(e, "kraft_consumer_group_last_commit_timestamp_seconds",
                      "When the group last committed an offset.");
    for (const group_stats *g = own->groups; g < own->groups + own->groups_count; g++)
        if (g->commit_time_ms > 0)
            exposition_sample(e, exposition_label(e, NO_LABELS, "group", g->name), g->commit_time_ms / 1000);
}

void metrics_groups(struct exposition *e)
{
    static const char *const states[] = {"stable", "empty", "preparingrebalance", "completingrebalance",
                                         "dead"};
    static const stats_response nothing;
    const struct round *r = e->monitor->survey.latest;
    const struct report *report = round_report(r, e->monitor->config->id);
    const stats_response *own = report ? &report->stats : &nothing;
    e->offsets_left_out = own->offsets_left_out;
    e->groups_left_out = count_groups_left_out(own);
    exposition_single(e, MANAGER, own->groups_count + e->groups_left_out,
                      "Groups that this broker coordinates.");
    for (size_t i = 0; i < COUNT_OF(states); i++)
        exposition_single(e, arena_printf(&e->arena, MANAGER "%s", states[i]), count_groups(own, states[i]),
                          "Groups in this state.");
    exposition_family(e, "kafka_server_group_coordinator_metrics_group_count", "Groups by protocol.");
    exposition_sample(e, LABEL(e, "protocol", "classic"), count_groups(own, "classic"));
    exposition_sample(e, LABEL(e, "protocol", "consumer"), count_groups(own, "consumer"));
    exposition_sample(e, LABEL(e, "protocol", "share"), count_groups(own, "share"));
    exposition_sample(e, LABEL(e, "protocol", "streams"), count_groups(own, "streams"));
    write_members(e, own, false);
    write_members(e, own, true);
    write_commit_times(e, own);
    for (size_t i = 0; i < COUNT_OF(families); i++)
        write_offsets(e, &families[i], r);
    write_outlooks(e, r);
}
