// SPDX-License-Identifier: Apache-2.0
// The age of the last whole backup. Only the active controller has it, since its clock stamps the reports.
#include "core/controller/backup/backup_log.h"
#include "core/metrics/exposition.h"

void metrics_backup(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    if (!m->controller_watch || !m->controller_watch->latest.active)
        return;
    struct last_backup last = backup_state_of(m->image, node_wall(m->opts.node), &e->arena).last;
    if (last.location.len > 0)
        exposition_single(e, "kraft_backup_age_seconds", last.age_ms / 1000,
                          "Age of the last whole backup; from the active controller.");
}
