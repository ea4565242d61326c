// SPDX-License-Identifier: Apache-2.0
// The metric of the problems that this node has found.
#include "core/metrics/exposition.h"
#include "core/server/server_priv.h"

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
}
