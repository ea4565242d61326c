// SPDX-License-Identifier: Apache-2.0
// Looks for problems in the quorum, the links between nodes, the autopilot and the metadata.
#include "core/server/health/node_problems.h"

#include "core/health/image_problems.h"
#include "core/health/report_problems.h"
#include "core/server/active/autopilot_host.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/liveness/reach.h"

void problems_of_links(struct problems *list, struct reach *reach, mono_us now)
{
    struct broken_link links[REACH_LINKS_MAX];
    uint32_t count = reach_links(reach, now, links);
    for (uint32_t i = 0; i < count; i++)
        problems_add(list, PROBLEM_BROKEN_LINK, OF_NODE(links[i].from), "the %s listener of node %d",
                     links[i].to_controller ? "controller" : "broker", links[i].to);
}

static void examine_voters(struct problems *list, struct controller_node *cn)
{
    struct quorum_description *d = arena_alloc(list->arena, sizeof *d);
    quorum_describe(controller_node_quorum(cn), d);
    time_ms now = node_wall(cn->opts.node);
    for (const struct quorum_member *m = d->members; m < d->members + d->members_count; m++)
        if (m->is_voter && m->last_caught_up_ms < now - VOTER_BEHIND_MS)
            problems_add(list, PROBLEM_VOTER_BEHIND, OF_NODE(m->voter.id), NULL);
}

static void examine_autopilot(struct problems *list, struct controller_node *cn)
{
    const struct autopilot_decision *last = autopilot_host_of(cn)->last;
    for (int32_t i = 0; last && i < last->waits_count; i++)
        if (last->waits[i].blocked)
            problems_add(list, PROBLEM_AUTOPILOT_BLOCKED, OF_CLUSTER, SLICE_FMT,
                         SLICE_ARG(last->waits[i].message));
}

void problems_of_controller(struct problems *list, struct controller_node *cn)
{
    if (cn->opts.reach)
        problems_of_links(list, cn->opts.reach, node_now(cn->opts.loop));
    if (!controller_node_is_serving(cn))
        return;
    problems_of_image(list, image_visible(controller_node_image(cn)),
                      cn->opts.controller->min_insync_replicas);
    examine_voters(list, cn);
    examine_autopilot(list, cn);
}
