// SPDX-License-Identifier: Apache-2.0
// Counts how often a partition holds each record of a replay.
#include "tools/kraft-admin/storage/replay_held.h"

#include "core/base/hash.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "tools/kraft-admin/records/consumer.h"
#include "tools/kraft-admin/topics/topics.h"

#define OPEN_TRANSACTION_MS 10000 // that the search waits for one
#define DEBUG_CLIENT (-2) // the replica id to which ListOffsets tells the log end, not the high watermark

static uint64_t add_field(uint64_t digest, struct slice field)
{
    return hash_pair(field.data, field.len, digest) + slice_is_null(field);
}

static uint64_t digest_of(const struct record *r)
{
    return add_field(add_field(add_field((uint64_t)r->timestamp, r->key), r->value), r->headers);
}

void replay_held_init(struct replay_held *h)
{
    hmap_init_for_peers(&h->counts, HMAP_U64);
    arena_init(&h->arena);
}

void replay_held_fini(struct replay_held *h)
{
    hmap_fini(&h->counts);
    arena_fini(&h->arena);
}

void replay_held_watch(struct replay_held *h, const struct record *r)
{
    const int64_t none = 0;
    uint64_t digest = digest_of(r);
    if (!hmap_get_u64(&h->counts, digest))
        (void)hmap_put_u64(&h->counts, digest, arena_dup(&h->arena, &none, sizeof none));
}

static void count_record(struct consumer *c, const struct source_partition *s, const struct record *r)
{
    struct replay_held *h = c->data;
    int64_t *count = hmap_get_u64(&h->counts, digest_of(r));
    if (count)
        (*count)++;
}

static void note_progress(struct consumer *c, const uint8_t *batch)
{
    c->last_ms = kclient_now_ms();
}

// An earlier run that was killed or has timed out may have left records that are not committed yet.
static int stop_at_log_end(struct admin *a, struct source_partition *s)
{
    struct kp_list_offsets_request_list_offsets_partition partition = {
        .partition_index = s->index, .current_leader_epoch = -1, .timestamp = OFFSET_LATEST};
    struct kp_list_offsets_request_list_offsets_topic topic = {
        .name = slice_str(s->topic->name), .partitions = &partition, .partitions_count = 1};
    struct kp_list_offsets_request q = {.replica_id = DEBUG_CLIENT, .topics = &topic, .topics_count = 1};
    struct kp_list_offsets_response r;
    int err = admin_call_node(a, s->leader, KP_API_LIST_OFFSETS, -1, &q, &r);
    if (err != 0)
        return admin_failed(a, err);
    if (r.topics_count != 1 || r.topics->partitions_count != 1 || r.topics->partitions->error_code != KE_NONE)
        return admin_refused(a, "nothing was sent: broker %d has not told the end of %s-%d; try again",
                             s->leader, s->topic->name, s->index);
    if (r.topics->partitions->offset > s->stop)
        s->stop = r.topics->partitions->offset;
    return ADMIN_OK;
}

int replay_held_search(struct replay_held *h, struct admin *a, const char *topic, partition_id partition,
                       log_offset from)
{
    struct source_topic source = {.name = topic};
    struct consumer c = {.a = a,
                         .topics = &source,
                         .topics_count = 1,
                         .left = INT64_MAX,
                         .idle_ms = OPEN_TRANSACTION_MS,
                         .cache = codec_cache_create(),
                         .deliver = count_record,
                         .note_batch = note_progress,
                         .data = h};
    int status = consumer_seek_from(&c, partition, from, &h->log_start);
    c.committed = true;
    if (status == ADMIN_OK)
        status = stop_at_log_end(a, &c.sources[0]);
    if (status == ADMIN_OK)
        status = consumer_run(&c);
    if (status == ADMIN_OK && c.sources[0].next < c.sources[0].stop)
        status =
            admin_refused(a,
                          "nothing was sent: an open transaction hides the records of %s-%d from offset "
                          "%lld on, or its replicas lag. 'kraft-admin txn blockers' shows a transaction; "
                          "try again when it has ended",
                          topic, partition, (long long)c.sources[0].next);
    consumer_drop_sources(&c);
    codec_cache_destroy(c.cache);
    return status;
}

bool replay_held_take(struct replay_held *h, const struct record *r)
{
    int64_t *count = h->counts.count > 0 ? hmap_get_u64(&h->counts, digest_of(r)) : NULL;
    if (!count || *count == 0)
        return false;
    (*count)--;
    return true;
}
