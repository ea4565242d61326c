// SPDX-License-Identifier: Apache-2.0
// AllocateProducerIds: blocks of producer ids for brokers, each id once for ever.
//
// Above the shared ids, the ranges are dealt out to LANES lanes in turn. A cluster's id gives it a pair of
// lanes. It uses the second one if a source with a lower id has the same pair, and then stays there.
#include "core/controller/controller_producer_ids.h"

#include "core/controller/controller_priv.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/producer_range.h"
#include "core/protocol/gen/allocate_producer_ids_request.h"
#include "core/protocol/gen/allocate_producer_ids_response.h"

#define LANES (PRODUCER_SHARED_END / PRODUCER_RANGE_IDS)

// By FNV-1a. Each site works out the other's pair, so this can never change.
static int64_t first_lane(struct slice cluster)
{
    uint32_t hash = 2166136261U;
    for (size_t i = 0; i < cluster.len; i++)
        hash = (hash ^ cluster.data[i]) * 16777619U;
    return 2 * ((hash ^ (hash >> 16)) % (LANES / 2));
}

static bool yields_to(struct slice own, struct slice source)
{
    return source.len > 0 && first_lane(source) == first_lane(own) && slice_compare(source, own) < 0;
}

static int64_t own_lane(const struct controller *c, struct slice source, int64_t next)
{
    struct slice own = c->opts->cluster_id;
    bool second = yields_to(own, source) ||
                  (next >= PRODUCER_SHARED_END && next / PRODUCER_RANGE_IDS % LANES == first_lane(own) + 1);
    for (int32_t i = 0; i < mirror_count(c->image); i++)
        second = second || yields_to(own, mirror_at(c->image, i).source_cluster);
    return first_lane(own) + second;
}

// Where the next block begins in a range of this cluster's own. Once those are used up, any id will do.
static int64_t next_own_id(const struct controller *c, struct slice source)
{
    int64_t next = image_next_producer_id(c->image);
    if (next >= PRODUCER_RANGES_END)
        return next;
    int64_t start = next - next % PRODUCER_SHARED_END + own_lane(c, source, next) * PRODUCER_RANGE_IDS;
    if (next < PRODUCER_SHARED_END) // a recovery has skipped the ids that its backup does not know of
        return PRODUCER_SHARED_END + start + next % (PRODUCER_RANGE_IDS / 2);
    if (next > start + PRODUCER_RANGE_IDS - 2 * CONTROLLER_PRODUCER_IDS_BLOCK)
        start += PRODUCER_SHARED_END;
    return start > next && start < PRODUCER_RANGES_END ? start : next;
}

void controller__take_producer_range(struct controller *c, struct slice source, struct record_list *records)
{
    controller__skip_producer_ids(c, next_own_id(c, source), records);
}

void controller_allocate_producer_ids(struct controller *c, const struct kp_allocate_producer_ids_request *in,
                                      struct kp_allocate_producer_ids_response *out,
                                      struct record_list *records)
{
    kp_allocate_producer_ids_response_init(out);
    enum kafka_error err = controller__check_epoch(c, in->broker_id, in->broker_epoch);
    int64_t start = image_next_producer_id(c->image);
    if (start >= PRODUCER_SHARED_END) // a restore may have led into another cluster's range
        start = next_own_id(c, SLICE_NULL);
    if (err == KE_NONE && start > INT64_MAX - CONTROLLER_PRODUCER_IDS_BLOCK)
        err = KE_UNKNOWN_SERVER_ERROR; // 2^63 ids are used up
    out->error_code = (int16_t)err;
    if (err != KE_NONE)
        return;
    struct kp_producer_ids_record *r = &record_list_add(records, METADATA_PRODUCER_IDS, 0)->body.producer_ids;
    r->broker_id = in->broker_id;
    r->broker_epoch = in->broker_epoch;
    r->next_producer_id = start + (CONTROLLER_PRODUCER_IDS_BLOCK);
    out->producer_id_start = start;
    out->producer_id_len = CONTROLLER_PRODUCER_IDS_BLOCK;
}

void controller__skip_producer_ids(struct controller *c, int64_t next, struct record_list *records)
{
    if (next <= image_next_producer_id(c->image))
        return;
    struct kp_producer_ids_record *r = &record_list_add(records, METADATA_PRODUCER_IDS, 0)->body.producer_ids;
    r->broker_id = -1;
    r->broker_epoch = -1;
    r->next_producer_id = next;
}
