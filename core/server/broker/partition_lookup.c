// SPDX-License-Identifier: Apache-2.0
// From a topic name in a request to this broker's partition.
#include "core/server/broker/partition_lookup.h"

#include "core/metadata/image.h"
#include "core/server/broker/broker.h"

struct partition *partition_lookup(struct request *rq, struct slice topic, partition_id index,
                                   enum acl_operation operation, int16_t *error)
{
    if (!authorize(rq->ctx, operation, ACL_TOPIC, topic)) {
        *error = KE_TOPIC_AUTHORIZATION_FAILED; // whether it exists or not
        return NULL;
    }
    return partition_lookup_authorized(rq, topic, index, error);
}

struct partition *partition_lookup_authorized(struct request *rq, struct slice topic, partition_id index,
                                              int16_t *error)
{
    const struct image_topic *t = image_topic_named(request_image(rq), topic);
    *error = KE_UNKNOWN_TOPIC_OR_PARTITION;
    if (t == NULL || index < 0 || topic_partition(t, index) == NULL) {
        return NULL;
    }
    struct partition *p = request_partition(rq, topic_id(t), index);
    *error = p != NULL ? KE_NONE : KE_NOT_LEADER_OR_FOLLOWER;
    return p != NULL ? partition_ref(p) : NULL;
}
