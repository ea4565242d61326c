// SPDX-License-Identifier: Apache-2.0
// Joins the pages of DescribeReplicas.
#include "tools/kraft-admin/session/replica_pages.h"

#include "core/protocol/gen/apis.h"
#include "tools/kraft-admin/session/inventory.h"

#define PAGE_PARTITIONS 10000
#define RESTARTS_MAX 5 // because the topic at the start of a page was deleted

static void append(struct arena *arena, const struct kp_describe_replicas_response *page,
                   struct kp_describe_replicas_response *all, size_t *room)
{
    size_t needed = (size_t)all->topics_count + (size_t)page->topics_count;
    if (needed > *room) {
        *room = 2 * needed;
        topic_info *more = arena_alloc(arena, *room * sizeof *more);
        for (int32_t i = 0; i < all->topics_count; i++)
            more[i] = all->topics[i];
        all->topics = more;
    }
    for (int32_t i = 0; i < page->topics_count; i++)
        all->topics[all->topics_count++] = page->topics[i];
}

struct admin_result replica_pages_read(struct admin *a, struct admin_patience patience,
                                       replica_pages_call *call, struct kp_describe_replicas_request request,
                                       struct kp_describe_replicas_response *out)
{
    size_t room = 0;
    request.page_size = PAGE_PARTITIONS;
    for (int restarts = 0;;) {
        struct kp_describe_replicas_response page;
        struct admin_result result = call(a, patience, KP_API_DESCRIBE_REPLICAS, &request, &page);
        if (result.failed)
            return result;
        if (page.error_code == KE_UNKNOWN_TOPIC_ID && restarts++ < RESTARTS_MAX) {
            request.from_topic = UUID_ZERO;
            continue;
        }
        if (page.error_code || uuid_is_zero(request.from_topic)) {
            *out = page;
            room = 0;
        } else {
            append(&a->arena, &page, out, &room);
        }
        if (page.error_code || uuid_is_zero(page.next_topic))
            return ADMIN_SUCCESS;
        request.from_topic = page.next_topic;
    }
}
