// SPDX-License-Identifier: Apache-2.0
// The rack-aware replica selector.
#include "core/server/api/data/nearest_replica.h"

#include "core/server/api/cluster_view.h"
#include "core/server/partition/broker.h"

bool nearest_replica_applies(const struct broker *b, struct slice rack)
{
    const char *own = b->settings.rack;
    return b->settings.rack_aware_reads && rack.len > 0 && (own == NULL || !slice_equal_str(rack, own));
}

static bool serves_rack(const struct request *rq, broker_id id, struct slice rack)
{
    const struct image *image = request_image(rq);
    return cluster_view_alive(image, id, rq->ctx->listener_name) &&
           slice_equal(image_broker(image, id)->rack, rack);
}

broker_id nearest_replica(const struct request *rq, struct partition *p, struct slice rack, log_offset offset)
{
    broker_id best = -1;
    log_offset best_end = -1;
    mutex_lock(&p->lock);
    for (int32_t i = 0; p->state.role == REPLICA_LEADER && i < p->state.others_count; i++) {
        const struct replica_progress *o = &p->state.others[i];
        if (o->log_end > best_end && o->log_start <= offset && offset <= o->log_end &&
            partition_state_in_isr(&p->state, o->id) && serves_rack(rq, o->id, rack)) {
            best = o->id;
            best_end = o->log_end;
        }
    }
    mutex_unlock(&p->lock);
    return best;
}
