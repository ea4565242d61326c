// SPDX-License-Identifier: Apache-2.0
// The rack-aware replica selector.
#include "core/server/api/data/nearest_replica.h"

#include "core/server/api/cluster_view.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_query.h"

bool nearest_replica_applies(const struct broker *b, struct slice rack)
{
    const char *own = b->settings.rack;
    return b->settings.rack_aware_reads && rack.len > 0 && (own == NULL || !slice_equal_str(rack, own));
}

struct client {
    const struct request *rq;
    struct slice rack;
};

static bool serves_rack(void *data, broker_id id)
{
    const struct client *c = data;
    const struct image *image = request_image(c->rq);
    return cluster_view_alive(image, id, c->rq->ctx->listener_name) &&
           slice_equal(image_broker(image, id)->rack, c->rack);
}

broker_id nearest_replica(const struct request *rq, struct partition *p, struct slice rack, log_offset offset)
{
    return partition_best_follower(p, offset, serves_rack, &(struct client){rq, rack});
}
