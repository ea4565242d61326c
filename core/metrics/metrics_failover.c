// SPDX-License-Identifier: Apache-2.0
// Metrics about fencings, demotions, ISR removals and stalls, by reason.
#include <math.h>

#include "core/metadata/demotion.h"
#include "core/metrics/exposition.h"
#include "core/replica_rules/isr_removal.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/partition/traffic.h"

static void write_fencings(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    exposition_family(e, "kraft_fencings_total", "Brokers that this controller has fenced.");
    for (enum fence_reason r = FENCE_NONE + 1; r < FENCE_REASON_COUNT; r++)
        exposition_sample(e, LABEL(e, "reason", fence_reason_name(r)),
                          (int64_t)m->controller_stats.fencings[r]);
    exposition_family(e, "kraft_broker_fenced", "1 for each fenced broker, from the active controller.");
    for (const struct image_broker *b = NULL;
         m->controller_watch->latest.active && (b = image_broker_next(m->image, b));) {
        struct slice reason = LABEL(e, "reason", fence_reason_name((enum fence_reason)b->fence_reason));
        if (b->fenced)
            exposition_sample(e, exposition_number_label(e, reason, "broker", b->id), 1);
    }
}

static void write_demotions(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    const struct demoted_stats *rows = m->controller_stats.demoted;
    int32_t count = m->controller_stats.demoted_count;
    exposition_family(e, "kraft_broker_demoted", "1 for each demoted broker, from the active controller.");
    for (const struct image_broker *b = NULL; (b = image_broker_next(m->image, b));) {
        struct demotion d = demotion_of(m->image, b->id);
        if (!demotion_moves_leaders(d.state))
            continue;
        struct slice labels =
            LABEL(e, "reason",
                  d.state == DEMOTION_MAINTENANCE ? "maintenance" : slow_resource_name(d.cause.resource));
        labels = exposition_number_label(e, labels, "step", demotion_leaves_isrs(d.state) ? 2 : 1);
        exposition_sample(e, exposition_number_label(e, labels, "broker", b->id), 1);
    }
    exposition_family(e, "kraft_demoted_behind_bytes", "Bytes that a demoted broker has yet to copy.");
    for (int32_t i = 0; i < count; i++)
        exposition_sample(e, exposition_number_label(e, NO_LABELS, "broker", rows[i].broker),
                          rows[i].behind_bytes);
    exposition_family(e, "kraft_demoted_write_stop_seconds",
                      "How long writes would wait for a demoted broker to catch up if another broker died.");
    for (int32_t i = 0; i < count; i++) {
        int64_t ms = rows[i].stop_ms;
        exposition_real(e, exposition_number_label(e, NO_LABELS, "broker", rows[i].broker),
                        ms < 0 ? (double)NAN : (double)ms / 1000);
    }
}

static void write_removals(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    exposition_family(e, "kraft_isr_removals_total",
                      "Replicas that this leader or controller has taken out of an ISR.");
    if (m->broker) {
        struct traffic_counts total = traffic_total(m->broker->env.traffic);
        exposition_sample(e, LABEL(e, "reason", isr_removal_reason_name(ISR_REMOVAL_LAG)),
                          total.of[TRAFFIC_ISR_LAGGING]);
        exposition_sample(e, LABEL(e, "reason", isr_removal_reason_name(ISR_REMOVAL_SILENT)),
                          total.of[TRAFFIC_ISR_SILENT]);
        exposition_sample(e, LABEL(e, "reason", isr_removal_reason_name(ISR_REMOVAL_DISK_FULL)),
                          total.of[TRAFFIC_ISR_FULL]);
        exposition_sample(e, LABEL(e, "reason", isr_removal_reason_name(ISR_REMOVAL_DEMOTED)),
                          total.of[TRAFFIC_ISR_DEMOTED]);
    }
    for (enum forced_removal r = FORCED_NONE + 1; m->controller_watch && r < FORCED_REMOVAL_COUNT; r++)
        exposition_sample(e, LABEL(e, "reason", forced_removal_name(r)),
                          (int64_t)m->controller_stats.isr_removals[r]);
}

void metrics_failover(struct exposition *e)
{
    if (e->monitor->controller_watch)
        write_fencings(e);
    if (e->monitor->controller_watch && e->monitor->controller_watch->latest.active)
        write_demotions(e);
    write_removals(e);
    exposition_single(e, "kraft_stalled", watchdog_level(e->monitor->server->watchdog) != STALL_NONE,
                      "1 while a disk or an event loop of this node does not respond.");
}
