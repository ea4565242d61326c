// SPDX-License-Identifier: Apache-2.0
// The metrics of the problems that this node has found, and of the failures that the cluster survives.
#include "core/metrics/exposition.h"
#include "core/server/server_priv.h"

static void write_survival(struct exposition *e, const struct server *s)
{
    exposition_family(
        e, "kraft_survival",
        "1 for the state that says whether the cluster survives each failure; from the active controller.");
    for (enum failure failure = 0; s && failure < FAILURES; failure++) {
        enum survival_state now = s->controller_watch.survival[failure];
        struct slice labels = LABEL(e, "failure", failure_name(failure));
        for (enum survival_state state = SURVIVAL_YES; now != SURVIVAL_UNKNOWN && state < SURVIVAL_STATES;
             state++)
            exposition_sample(e, exposition_label(e, labels, "state", slice_str(survival_state_name(state))),
                              state == now);
    }
}

void metrics_problems(struct exposition *e)
{
    const struct server *s = e->monitor->server;
    exposition_family(
        e, "kraft_problems",
        "Cases of each problem that this node has; on the active controller also the cluster's.");
    for (int i = 0; s && i < PROBLEMS; i++) {
        const struct problem_type *type = &problem_types[i];
        struct slice labels = exposition_label(e, LABEL(e, "code", type->code), "severity",
                                               slice_str(problem_severity_name(type)));
        exposition_sample(e, labels, s->broker_watch.counts[i] + s->controller_watch.counts[i]);
    }
    write_survival(e, s);
}
