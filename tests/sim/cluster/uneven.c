// SPDX-License-Identifier: Apache-2.0
// Every other broker returns with a file that would ruin any topic which obeyed it.
#include "tests/sim/cluster/uneven.h"

#include "core/metadata/cluster_defaults.h"
#include <stdio.h>

#include "core/base/assert.h"
#include "core/server/request/limits.h"

#define EDITED_FLUSH "1000000"
#define DISK_BYTES_MIN (256ULL << 20)
#define CROWDED_ROOM_BYTES (64 << 10) // so that some copies begin, and then meet the limit

static bool keeps_its_file(broker_id id)
{
    return id % 2 == 1;
}

// Until one has run, the cluster would rightly take its defaults from the others.
static bool has_steady_broker(struct sim_cluster *c)
{
    for (unsigned i = 0; i < sim_cluster_count(c); i++) {
        const struct sim_node *n = sim_cluster_node(c, i);
        if (n->roles & SIM_BROKER && n->running && keeps_its_file(n->id))
            return true;
    }
    return false;
}

void sim_uneven_file(const struct sim_node *n, struct config_values *values)
{
    if (!n->sim->plan->uneven || !(n->roles & SIM_BROKER))
        return;
    char text[200] = "log.retention.hours=168\nlog.retention.bytes=-1\nmessage.max.bytes=1048588\n";
    if (!keeps_its_file(n->id) && has_steady_broker(n->sim->cluster))
        (void)snprintf(
            text, sizeof text, "log.retention.ms=%d\nlog.retention.bytes=%d\nmessage.max.bytes=%d\n%s", n->id,
            n->id, 100 + n->id,
            plan_syncs_by_default(n->sim->plan) ? "log.flush.interval.messages=" EDITED_FLUSH "\n" : "");
    int err = config_values_add_file(values, slice_str(text), NULL);
    MUST(err == 0);
}

bool sim_uneven_edit_applies(const struct image *image)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        if (keeps_its_file(b->id))
            return false;
    const struct topic_default *retention = topic_default_named(SLICE_LIT("log.retention.ms"));
    const struct topic_default *flush = topic_default_named(SLICE_LIT("log.flush.interval.messages"));
    return image_broker_count(image) > 0 &&
           (slice_equal_str(cluster_default(image, retention).key, "log.retention.ms") ||
            slice_equal_str(cluster_default(image, flush).value, EDITED_FLUSH));
}

void sim_uneven_disk(struct sim_node *n, bool has_faults)
{
    const struct plan *p = n->sim->plan;
    if (!p->uneven || !(n->roles & SIM_BROKER))
        return;
    uint64_t draw = p->seed + (uint64_t)n->id, size = DISK_BYTES_MIN << draw % 4;
    uint64_t own = (uint64_t)n->dirs_count * LOG_DIR_RESERVE_BYTES + CROWDED_ROOM_BYTES;
    bool is_crowded = p->crowded && has_faults && draw % 3 == 0;
    vfs_faulty_set_size(world_host_disk(n->host), size,
                        is_crowded ? size / 100 * (draw % 2 ? 90 : 93) - own : size / 2);
}
