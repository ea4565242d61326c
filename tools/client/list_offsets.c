// SPDX-License-Identifier: Apache-2.0
// ListOffsets for any number of partitions. Equal rows are asked once.
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/protocol/lag_tags.h"
#include "core/protocol/repeats.h"
#include "tools/client/ask.h"

#define PARTITIONS_MAX 10000 // in one request

struct listing {
    struct kclient_offset_query query;
    int timeout_ms;
};

static const void *build(const struct kclient_part *part)
{
    const struct listing *l = part->context;
    struct kp_list_offsets_request q = {
        .replica_id = -1, .isolation_level = l->query.committed ? 1 : 0, .timeout_ms = l->timeout_ms};
    struct kp_list_offsets_request_list_offsets_partition *p =
        arena_zalloc(part->arena, (size_t)part->count * sizeof *p);
    struct kp_list_offsets_request_list_offsets_topic *t = NULL;
    q.topics = arena_zalloc(part->arena, (size_t)part->count * sizeof *t);
    for (int32_t i = 0; i < part->count; i++, p++) {
        const struct kclient_offset *row = part->items[i]->data;
        if (!t || !slice_equal(t->name, row->item.name)) {
            t = &q.topics[q.topics_count++];
            t->name = row->item.name;
            t->partitions = p;
        }
        t->partitions_count++;
        p->partition_index = row->item.partition;
        p->current_leader_epoch = -1;
        p->timestamp = l->query.timestamp;
        if (l->query.searches_from)
            kp_tag_add_search_from_offset(&p->unknown_tags, row->from, part->arena);
        if (l->query.with_rate)
            kp_tag_add_flag(&p->unknown_tags, KP_TAG_PROGRESS, part->arena);
    }
    return arena_dup(part->arena, &q, sizeof q);
}

static void take(const struct kclient_part *part, const void *response)
{
    const struct kp_list_offsets_response *r = response;
    for (int32_t i = 0; i < r->topics_count; i++) {
        for (int32_t k = 0; k < r->topics[i].partitions_count; k++) {
            const struct kp_list_offsets_response_list_offsets_partition_response *p =
                &r->topics[i].partitions[k];
            const struct kclient_item *item =
                kclient_answered(part, r->topics[i].name, p->partition_index, p->error_code);
            if (!item || p->error_code != KE_NONE)
                continue;
            struct kclient_offset *row = item->data;
            row->offset = p->offset;
            row->timestamp = p->timestamp;
            row->epoch = p->leader_epoch;
            row->per_hour = kp_tag_get_progress(&p->unknown_tags);
            row->waited_ms = kp_tag_get_waited(&p->unknown_tags);
        }
    }
}

static int compare_partitions(const struct kclient_item *a, const struct kclient_item *b)
{
    if (a->partition != b->partition)
        return a->partition < b->partition ? -1 : 1;
    return slice_compare(a->name, b->name);
}

static int by_search(const void *left, const void *right)
{
    const struct kclient_offset *a = *(struct kclient_offset *const *)left;
    const struct kclient_offset *b = *(struct kclient_offset *const *)right;
    int order = compare_partitions(&a->item, &b->item);
    return order ? order : (a->from > b->from) - (a->from < b->from);
}

static void store_outcomes(const struct kclient_item *items, size_t count)
{
    for (size_t i = 0; i < count; i++)
        ((struct kclient_offset *)items[i].data)->item = items[i];
}

// Keeps the items of brokers that take a partition only once in a request, and spreads them over waves.
static size_t keep_refused(struct kclient_item *items, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (items[i].error != KE_INVALID_REQUEST)
            continue;
        items[kept] = items[i];
        if (kept > 0 && compare_partitions(&items[kept - 1], &items[kept]) == 0)
            items[kept].wave = items[kept - 1].wave + 1;
        kept++;
    }
    return kept;
}

int kclient_list_offsets(struct kclient *c, struct kclient_offset_query query, struct kclient_offset *rows,
                         size_t count, struct kclient_retries retries, struct errmsg *err)
{
    const struct listing listing = {query, kclient_timeout_ms(&c->opts, retries.limits)};
    const struct kclient_question question = {.route = KCLIENT_TO_LEADER,
                                              .api_key = KP_API_LIST_OFFSETS,
                                              .version = -1,
                                              .items_max = query.searches_from ? KP_REPEATED_SEARCHES_MAX
                                                                               : PARTITIONS_MAX,
                                              .build = build,
                                              .take = take,
                                              .context = &listing};
    struct kclient_offset **sorted =
        (struct kclient_offset **)mem_calloc(count + 1, sizeof(struct kclient_offset *));
    struct kclient_item *items = mem_calloc(count + 1, sizeof *items);
    size_t asked = 0;
    for (size_t i = 0; i < count; i++) {
        rows[i].offset = rows[i].per_hour = rows[i].waited_ms = rows[i].timestamp = rows[i].epoch = -1;
        rows[i].item.data = sorted[i] = &rows[i];
    }
    qsort((void *)sorted, count, sizeof(struct kclient_offset *), by_search);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || by_search((void *)&sorted[i - 1], (void *)&sorted[i]) != 0)
            items[asked++] = sorted[i]->item;
    int rc = kclient_ask(c, &question, items, asked, retries, err);
    store_outcomes(items, asked);
    asked = query.searches_from ? keep_refused(items, asked) : 0;
    int again = kclient_ask(c, &question, items, asked, retries, err);
    store_outcomes(items, asked);
    for (size_t i = 1; i < count; i++)
        if (by_search((void *)&sorted[i - 1], (void *)&sorted[i]) == 0)
            *sorted[i] = *sorted[i - 1];
    mem_free(items);
    mem_free((void *)sorted);
    return again ? again : rc;
}
