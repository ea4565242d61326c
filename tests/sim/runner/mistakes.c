// SPDX-License-Identifier: Apache-2.0
// The settings that an operator changes by mistake or forgets to change back.
#include <stdlib.h>

#include "core/base/assert.h"
#include "core/config/cleanup_pause.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/server/active/quorum_size.h"
#include "tests/sim/runner/runner.h"

#define THROTTLE_KEY "follower.replication.throttled.rate"

void run_mistake(struct run *r, const struct plan_event *e, struct sim_node *n)
{
    struct sim_load *load = r->sim.load;
    char topic[PLAN_NAME_BYTES], replicas[16];
    plan_topic_name(r->sim.plan, e->b, topic);
    (void)snprintf(replicas, sizeof replicas, "%u", r->sim.plan->replicas);
    r->distracted_ms = run_now_ms(r) + e->for_ms;
    switch (e->a) {
    case PLAN_MISTAKE_PAUSE_AUTOPILOT:
        sim_load_alter_autopilot(load, AUTOPILOT_PAUSE);
        break;
    case PLAN_MISTAKE_PAUSE_CLEANUP:
        sim_load_configure(load, NULL, -1, CLEANUP_PAUSED_KEY, "true");
        break;
    case PLAN_MISTAKE_MIN_ISR:
        sim_load_configure(load, topic, -1, "min.insync.replicas", replicas);
        break;
    case PLAN_MISTAKE_THROTTLE: // megabytes were meant
        sim_load_configure(load, topic, -1, "follower.replication.throttled.replicas", "*");
        sim_load_configure(load, NULL, n->id, THROTTLE_KEY, "50");
        break;
    default:
        break;
    }
}

static bool has_config(const struct image *image, const char *broker, const char *key)
{
    return image_config_value(image, CONFIG_RESOURCE_BROKER, slice_str(broker), slice_str(key)).len > 0;
}

static int32_t count_voters(struct sim_node *active)
{
    struct quorum_description *d = malloc(sizeof *d);
    MUST(d != NULL);
    quorum_describe(sim_node_quorum(active), d);
    int32_t count = quorum_voters_count(d);
    free(d);
    return count;
}

// The other mistakes keep the cluster from being well.
const char *run_mistake_open(struct run *r)
{
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    if (!r->sim.plan->mistakes || !active)
        return NULL;
    const struct image *image = sim_node_image(active);
    if (sim_load_awaits_undo(r->sim.load))
        return "a deleted topic is not back";
    if (sim_load_awaits_removed(r->sim.load))
        return "removed records are not back";
    if (autopilot_paused(image))
        return "the autopilot is still paused";
    if (has_config(image, "", CLEANUP_PAUSED_KEY))
        return "the cleanup is still paused";
    for (unsigned id = 1; id <= plan_nodes(r->sim.plan); id++) {
        char name[16];
        (void)snprintf(name, sizeof name, "%u", id);
        if (has_config(image, name, THROTTLE_KEY))
            return "a broker is still throttled";
    }
    return count_voters(active) < (int32_t)r->sim.plan->controllers ? "a voter is still removed" : NULL;
}
