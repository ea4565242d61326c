// SPDX-License-Identifier: Apache-2.0
// Metrics of the autopilot. Only the active controller has its gauges.
#include "core/controller/autopilot/autopilot_state.h"
#include "core/metrics/exposition.h"

void metrics_autopilot(struct exposition *e)
{
    const struct monitor *m = e->monitor;
    if (!m->controller_watch)
        return;
    exposition_single(e, "kraft_autopilot_moves_total", (int64_t)m->controller_stats.autopilot_moves,
                      "Moves that the autopilot has ordered on this controller.");
    if (!m->controller_watch->latest.active)
        return;
    exposition_family(e, "kraft_autopilot_mode", "1 for the autopilot's mode.");
    exposition_sample(e, LABEL(e, "mode", autopilot_mode_name((int)autopilot_mode(m->image))), 1);
    exposition_single(e, "kraft_autopilot_paused", autopilot_paused(m->image),
                      "1 while the autopilot is paused.");
    exposition_single(e, "kraft_autopilot_proposed_moves", m->controller_stats.autopilot_proposed,
                      "Moves that the autopilot would make next, but does not make.");
    exposition_single(e, "kraft_autopilot_blocked", m->controller_stats.autopilot_blocked,
                      "Reasons for which the autopilot cannot heal without an operator.");
}
