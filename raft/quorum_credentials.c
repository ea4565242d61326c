// SPDX-License-Identifier: Apache-2.0
// Replays what a controller has on its disk before there is a leader to commit it: the SCRAM credentials,
// which it needs to admit its peers, or everything, for a recovery.
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/metadata/replay.h"
#include "core/protocol/metadata_record.h"
#include "core/record/batch.h"
#include "raft/quorum_impl.h"
#include "raft/quorum_tail.h"

#define READ_BYTES (1u << 20)

static void replay_value(struct quorum *q, struct image_builder *b, struct slice value, log_offset offset,
                         leader_epoch epoch, bool all)
{
    struct metadata_record m;
    if (metadata_record_decode(&m, value, &q->replay_arena, NULL) == 0 &&
        (all || m.type == METADATA_USER_SCRAM_CREDENTIAL || m.type == METADATA_REMOVE_USER_SCRAM_CREDENTIAL ||
         m.type == METADATA_FEATURE_LEVEL))
        (void)image_replay(b, &m, offset, epoch, NULL);
    arena_reset(&q->replay_arena);
}

static void replay_batch(struct quorum *q, struct image_builder *b, const uint8_t *batch, bool all)
{
    struct record_iter it;
    struct record r;
    record_iter_init(&it, batch, NULL, NULL);
    while (!batch_is_control(batch) && record_iter_next(&it, &r, NULL) == 0)
        replay_value(q, b, r.value, r.offset, batch_leader_epoch(batch), all);
    record_iter_fini(&it);
    image_replay_offset(b, batch_last_offset(batch), batch_leader_epoch(batch));
}

// Returns false at the end of the log.
static bool replay_more(struct quorum *q, struct image_builder *b, bool all)
{
    struct rope batches;
    rope_init(&batches);
    log_offset from = image_offset(image_builder_peek(b)) + 1;
    int err = mlog_read(q->log_store, from, q->log_store->synced_end, READ_BYTES, &batches, NULL);
    uint8_t *bytes = mem_alloc(batches.len);
    bool more = err == 0 && batches.len > 0 && rope_flatten(&batches, bytes) == 0;
    for (size_t at = 0; more && at < batches.len; at += batch_size(bytes + at))
        replay_batch(q, b, bytes + at, all);
    mem_free(bytes);
    rope_clear(&batches);
    return more;
}

struct image *quorum_image_with_tail(struct quorum *q)
{
    struct image_builder *b = image_builder_create(q->image);
    while (replay_more(q, b, true))
        continue;
    return image_builder_finish(b);
}

struct image *quorum_stored_credentials(struct quorum *q)
{
    struct image_builder *b = image_builder_create(q->image);
    while (replay_more(q, b, false))
        continue;
    bool is_new = image_metadata_version(image_builder_peek(b)) == 0;
    for (uint32_t i = 0; is_new && i < q->bootstrap_count; i++)
        replay_value(q, b, q->bootstrap[i], 0, 0, false);
    return image_builder_finish(b);
}
