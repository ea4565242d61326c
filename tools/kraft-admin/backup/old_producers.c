// SPDX-License-Identifier: Apache-2.0
// Keeps the producers in restored batches apart from those of the cluster, and aborts their open
// transactions.
//
// The cluster may have given out the same ids already. A log that knew them would fence the new producers, or
// drop their batches as duplicates. So the batches get ids that no cluster gives out.
#include "core/metadata/producer_range.h"
#include "core/protocol/gen/describe_producers_request.h"
#include "core/protocol/gen/describe_producers_response.h"
#include "core/record/builder.h"
#include "core/record/marker.h"
#include "tools/kraft-admin/backup/restore.h"

#define RESTORED_IDS                                                                                         \
    (PRODUCER_SHARED_END / 2) // the upper half of the shared ids, which counting never reaches

void old_producers_rename(uint8_t *batches, size_t len)
{
    for (struct batch_iter it = batch_iter_of(slice_of(batches, len)); batch_iter_next(&it);) {
        uint8_t *batch = batches + (it.batch - batches);
        int64_t id = batch_producer_id(batch);
        if (id < 0 || id == MARKER_FORK_PRODUCER)
            continue;
        batch_set_producer_id(batch, RESTORED_IDS + id % RESTORED_IDS);
        batch_seal(batch);
    }
}

static void add_abort(const struct restore_run *run, int64_t id, int16_t epoch, struct strbuf *markers)
{
    uint8_t batch[MARKER_BYTES];
    marker_build(&(struct txn_marker){.producer_id = id,
                                      .producer_epoch = epoch,
                                      .coordinator_epoch = MARKER_FORK_EPOCH},
                 run->series->taken, batch);
    strbuf_add(markers, batch, sizeof batch);
}

void old_producers_add_filler(const struct restore_run *run, struct strbuf *markers)
{
    add_abort(run, MARKER_FORK_PRODUCER, 0, markers);
}

int old_producers_abort(const struct restore_run *run, struct kclient_conn *leader, partition_id index,
                        struct strbuf *markers)
{
    struct admin *a = run->a;
    struct kp_describe_producers_request_topic_request topic = {
        .name = slice_str(run->topic.name), .partition_indexes = &index, .partition_indexes_count = 1};
    struct kp_describe_producers_request q = {.topics = &topic, .topics_count = 1};
    struct kp_describe_producers_response r;
    int err = kclient_call(leader, KP_API_DESCRIBE_PRODUCERS, 0, &q, &r, &a->arena, &a->err);
    if (err != 0)
        return err;
    if (r.topics_count != 1 || r.topics[0].partitions_count != 1)
        return err_set(&a->err, ERR_AGAIN, "the response lacks the partition");
    const struct kp_describe_producers_response_partition_response *p = &r.topics[0].partitions[0];
    if (p->error_code != KE_NONE)
        return err_set(&a->err, kafka_error_is_retriable(p->error_code) ? ERR_AGAIN : ERR_INVALID,
                       "its open transactions cannot be read: %s", kafka_error_name(p->error_code));
    for (int32_t i = 0; i < p->active_producers_count; i++)
        if (p->active_producers[i].current_txn_start_offset >= 0)
            add_abort(run, p->active_producers[i].producer_id, (int16_t)p->active_producers[i].producer_epoch,
                      markers);
    return 0;
}
