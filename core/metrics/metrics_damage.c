// SPDX-License-Identifier: Apache-2.0
// Metrics about damaged replicas, their repair and the scrubber.
#include "core/metrics/exposition.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/upkeep/scrubber.h"
#include "core/server/upkeep/upkeep.h"

void metrics_damage(struct exposition *e)
{
    if (!e->monitor->broker)
        return;
    struct broker *b = e->monitor->broker;
    struct damage_stats damage = damage_stats(&b->env);
    exposition_single(e, "kraft_damaged_replicas", damage.damaged_replicas, "Replicas with known damage.");
    exposition_single(e, "kraft_unrepairable_replicas", damage.unrepairable,
                      "Damaged replicas for which the last repair found no good copy.");
    exposition_single(e, "kraft_damage_found_total", (int64_t)damage.found, "Damaged ranges found in logs.");
    exposition_single(e, "kraft_repairs_total", (int64_t)damage.repairs,
                      "Ranges and whole logs that were copied again from another replica.");
    exposition_single(e, "kraft_repair_bytes_total", (int64_t)damage.bytes_copied,
                      "Bytes fetched for repairs.");

    struct scrubber_stats scrub = scrubber_stats(b->upkeep->scrubber);
    exposition_single(e, "kraft_scrub_bytes_total", scrub.bytes, "Bytes that the scrubber has checked.");
    exposition_single(e, "kraft_scrub_passes_total", scrub.passes, "Completed passes over all replicas.");
    exposition_single(e, "kraft_scrub_errors_total", scrub.errors,
                      "Times that a replica could not be checked.");
    exposition_single_real(e, "kraft_scrub_progress_ratio", scrub.progress,
                           "Share of the current pass that is done; 1 between passes.");
    exposition_single(e, "kraft_scrub_last_completed_timestamp_seconds", scrub.completed / 1000,
                      "End of the last complete pass; 0 if none is known.");
}
