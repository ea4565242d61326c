// SPDX-License-Identifier: Apache-2.0
// Joins the figures of the latency meter and of the watchdog to the report that heartbeats carry.
#include "core/metadata/demotion.h"
#include "core/server/server_priv.h"

static struct kp_pace_report report_of(const struct server *s)
{
    struct kp_pace_report report = latency_meter_report(s->latency_meter);
    watchdog_report(s->watchdog, &report);
    return report;
}

static bool shows_delay(const struct kp_pace_report *report)
{
    for (int32_t i = 0; i < report->replicas_count; i++)
        if (report->replicas[i].quick < report->replicas[i].partitions)
            return true;
    return report->hang != LATENCY_HANG_NONE || report->processor_ms >= SLOW_FLOOR_MS;
}

// While anything is slow, the controller gets every second's report, and the first good one.
void server_latency_measured(void *server)
{
    struct server *s = server;
    struct kp_pace_report report = report_of(s);
    if (s->lifecycle && (s->was_slow || shows_delay(&report)))
        broker_lifecycle_hurry(s->lifecycle);
}

void server_latency_tag(void *server, struct kp_unknown_tags *tags, struct arena *arena)
{
    struct server *s = server;
    struct kp_pace_report report = report_of(s);
    s->was_slow = shows_delay(&report);
    kp_tag_add_pace(tags, &report, arena);
}

void server_latency_answered(void *server, const struct kp_unknown_tags *tags)
{
    watchdog_note_demotion(((struct server *)server)->watchdog, kp_tag_get_demotion(tags));
}
