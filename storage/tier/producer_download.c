// SPDX-License-Identifier: Apache-2.0
// Replays the batches of a remote segment onto the producer snapshot in the footer of the segment before it.
//
// A footer has the state at its segment's end only, and a replica's segments may end elsewhere.
#include "storage/tier/producer_download.h"

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/log/log.h"
#include "storage/tier/footer.h"

struct download {
    struct object_store *store;
    struct uuid topic;
    partition_id partition;
    log_offset offset;
    struct remote_entry before; // the last segment that ends at or below the offset; zero if there is none
    struct remote_entry around; // the segment that has the offset in its middle; zero if there is none
    struct producer_states *states;
    struct errmsg *msg;
};

// A restored segment is another topic's, whose producers mean nothing here. ERR_EXISTS ends the walk.
static int find_segments_cb(void *data, const struct remote_entry *segment)
{
    struct download *d = data;
    if (segment->base >= d->offset)
        return ERR_EXISTS;
    if (uuid_equal(segment->ref.place.topic, d->topic))
        *(segment->end <= d->offset ? &d->before : &d->around) = *segment;
    return 0;
}

static int read_snapshot(const struct download *d)
{
    struct remote_footer footer;
    int rc = remote_footer_load(d->store, &d->before, d->partition, &footer, NULL, d->msg);
    if (rc == 0 && footer.producers_bytes > 0)
        rc = producer_states_decode(d->states, slice_of(footer.producers, footer.producers_bytes), d->msg);
    if (rc == 0)
        (void)producer_batches_merge(d->states, slice_of(footer.recent_batches, footer.recent_batches_bytes));
    remote_footer_fini(&footer);
    return rc;
}

static int replay_chunk(const struct download *d, const struct remote_chunk *chunk)
{
    uint8_t *buf = mem_alloc(chunk->bytes);
    int rc = remote_chunk_load(d->store, &d->around, d->partition, chunk, buf, NULL, d->msg);
    for (struct batch_iter it = batch_iter_of(slice_of(buf, rc ? 0 : chunk->bytes));
         batch_iter_next(&it) && batch_base_offset(it.batch) < d->offset;)
        plog_replay_committed(d->states, slice_of(it.batch, it.size));
    mem_free(buf);
    return rc;
}

static int replay_segment(const struct download *d)
{
    struct remote_footer footer;
    int rc = remote_footer_load(d->store, &d->around, d->partition, &footer, NULL, d->msg);
    for (uint32_t i = 0; rc == 0 && i < footer.chunks_count && footer.chunks[i].base < d->offset; i++)
        rc = replay_chunk(d, &footer.chunks[i]);
    remote_footer_fini(&footer);
    return rc;
}

int remote_producers_download(struct object_store *s, const struct remote_head *head, struct uuid topic,
                              partition_id partition, log_offset offset, struct producer_states *out,
                              struct errmsg *msg)
{
    struct download d = {
        .store = s, .topic = topic, .partition = partition, .offset = offset, .states = out, .msg = msg};
    int rc = remote_segments_each(s, head, partition, 0, find_segments_cb, &d, NULL, msg);
    rc = rc == ERR_EXISTS ? 0 : rc;
    if (rc == 0 && d.before.objects > 0)
        rc = read_snapshot(&d);
    if (rc == 0 && d.around.objects > 0)
        rc = replay_segment(&d);
    return rc;
}
