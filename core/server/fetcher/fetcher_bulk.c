// SPDX-License-Identifier: Apache-2.0
// Finds the topic that makes a fetcher's responses slow, and sends it to a connection of its own.
//
// All partitions of a response wait until the whole of it has arrived. Smaller responses would not help: one
// batch may take a second on a narrow link, and a distant link needs large ones.
// 1. A large response came late. The leader may just have waited for records, so the next fetch waits little.
// 2. The next with records is large and late too. The topic with the most bytes in it becomes bulk.
// 3. It stays so while it has a large share of the bulk fetcher's slow responses, and for BULK_US more.
#include "core/server/fetcher/fetcher.h"

#include "core/protocol/gen/fetch_response.h"

#define SLOW_US 100000          // beyond two round trips
#define LARGE_BYTES (128 << 10) // of one topic; a smaller response is late for another reason
#define BULK_US 10000000        // each return of a topic that still lags costs the others two slow responses

// Maps topic ids to their bytes of records, and returns the most. A topic may be listed several times.
static size_t sum_topics(struct fetcher *f, const struct kp_fetch_response *r, struct hmap *sums)
{
    size_t most = 0;
    for (int32_t t = 0; t < r->responses_count; t++) {
        size_t *sum = hmap_get_uuid(sums, r->responses[t].topic_id);
        if (!sum) {
            sum = arena_zalloc(&f->arena, sizeof *sum);
            (void)hmap_put_uuid(sums, r->responses[t].topic_id, sum);
        }
        for (int32_t i = 0; i < r->responses[t].partitions_count; i++)
            *sum += r->responses[t].partitions[i].records.bytes.len;
        most = *sum > most ? *sum : most;
    }
    return most;
}

static void mark_topics(struct fetcher *f, const struct hmap *sums, size_t bytes_min)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&f->partitions, &at)) != NULL;) {
        struct followed *e = slot->value;
        const size_t *sum = hmap_get_uuid(sums, e->key.topic_id);
        if (sum && *sum >= bytes_min)
            e->bulk_until = node_now(f->loop) + BULK_US;
    }
}

bool fetcher__review_bulk(struct fetcher *f, const struct kp_fetch_response *r)
{
    if (f->response.is_filler)
        return false;
    bool was_slow = f->was_slow;
    f->was_slow = false;
    if (f->kind == FETCHER_CATCH_UP || f->stock_leader ||
        f->response.took < SLOW_US + 2 * fetcher__round_trip_of_set(f))
        return false;
    struct hmap sums;
    hmap_init(&sums, HMAP_UUID);
    size_t most = sum_topics(f, r, &sums);
    f->was_slow = most >= LARGE_BYTES;
    bool is_bulk = f->kind == FETCHER_BULK;
    // The leader serves partitions in turn, so any topic that is held up soon shares a response.
    bool marks = was_slow && f->was_slow && (is_bulk || hmap_count(&sums) > 1);
    if (marks)
        mark_topics(f, &sums, is_bulk ? most / 2 : most);
    hmap_fini(&sums);
    return marks || is_bulk;
}
