// SPDX-License-Identifier: Apache-2.0
// Reads the verified chunks of remote segments, and replays their batches.
//
// The producer snapshots in the footers are not used. An object that was uploaded again may have none, and a
// leader whose own state lacked some batches has written that state into its later footers.
#include "storage/tier/producer_replay.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log.h"
#include "storage/tier/footer.h"

struct replay {
    struct object_store *store;
    partition_id partition;
    log_offset from, to;
    struct producer_states *states;
    struct errmsg *msg;
};

static int replay_chunk(const struct replay *r, const struct remote_entry *segment,
                        const struct remote_chunk *chunk)
{
    uint8_t *buf = mem_alloc(chunk->bytes);
    int rc = remote_chunk_load(r->store, segment, r->partition, chunk, buf, NULL, r->msg);
    for (struct batch_iter it = batch_iter_of(slice_of(buf, rc ? 0 : chunk->bytes));
         batch_iter_next(&it) && batch_base_offset(it.batch) < r->to;)
        if (batch_base_offset(it.batch) >= r->from)
            plog_replay_committed(r->states, slice_of(it.batch, it.size));
    mem_free(buf);
    return rc;
}

// ERR_EXISTS ends the walk.
static int replay_segment_cb(void *data, const struct remote_entry *segment)
{
    const struct replay *r = data;
    if (segment->base >= r->to)
        return ERR_EXISTS;
    struct remote_footer footer;
    int rc = remote_footer_load(r->store, segment, r->partition, &footer, NULL, r->msg);
    for (uint32_t i = 0; rc == 0 && i < footer.chunks_count && footer.chunks[i].base < r->to; i++)
        if (footer.chunks[i].end > r->from)
            rc = replay_chunk(r, segment, &footer.chunks[i]);
    remote_footer_fini(&footer);
    return rc;
}

int remote_producers_replay(struct object_store *s, const struct remote_head *head, partition_id partition,
                            log_offset from, log_offset to, struct producer_states *states,
                            struct errmsg *msg)
{
    struct replay r = {
        .store = s, .partition = partition, .from = from, .to = to, .states = states, .msg = msg};
    int rc = remote_segments_each(s, head, partition, from, replay_segment_cb, &r, NULL, msg);
    return rc == ERR_EXISTS ? 0 : rc;
}
