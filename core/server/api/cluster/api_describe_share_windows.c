// SPDX-License-Identifier: Apache-2.0
// DescribeShareWindows (Kraft only): a share group's records in flight in the partitions that this broker
// leads.
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/describe_share_windows_request.h"
#include "core/protocol/gen/describe_share_windows_response.h"
#include "core/protocol/gen/errors.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/health/stats_limit.h"
#include "core/server/share/share_figures.h"
#include "core/shard/printable.h"

#define LOOKUPS_MAX 16 // in progress; the other collections are left to the monitors

typedef struct kp_describe_share_windows_response_window window_row;

struct lookup {
    struct node_job job;
    struct request *rq;
    struct broker *broker;
    struct slice group;           // in the request's arena
    struct arena arena;           // of `figures`
    struct share_figures figures; // of all groups
};

static void collect(struct node_job *j)
{
    struct lookup *l = LIST_ENTRY(j, struct lookup, job);
    l->figures = share_figures_collect(l->broker, &l->arena);
}

static void list_windows(struct lookup *l, struct kp_describe_share_windows_response *out)
{
    out->windows = arena_alloc(&l->arena, (l->figures.partitions_count + 1) * sizeof *out->windows);
    for (size_t i = 0; i < l->figures.partitions_count; i++) {
        const struct share_partition_figures *f = &l->figures.partitions[i];
        const struct image_topic *t =
            slice_equal(f->group, l->group) ? image_topic(request_image(l->rq), f->topic_id) : NULL;
        if (!t || !authorize_quiet(l->rq->ctx, ACL_DESCRIBE, ACL_TOPIC, topic_name(t)))
            continue;
        out->windows[out->windows_count++] = (window_row){
            .topic_name = topic_name(t),
            .partition_index = f->partition,
            .size = f->window,
            .size_limit = f->window_max,
            .acquired = f->acquired,
            .read_per_hour = f->read_per_hour,
            .redelivered = f->counters.redelivered,
            .dead_letters_pending = f->archiving,
            .dead_letter_error_code = f->dead_letter_error,
            .oldest_offset = f->oldest_offset,
            .oldest_member_id = f->oldest_member.len ? printable(&l->arena, f->oldest_member) : SLICE_LIT(""),
            .oldest_delivery_count = f->oldest_delivery_count,
            .oldest_lock_left_ms = f->oldest_lock_left_ms};
    }
}

static void collect_cb(struct node_job *j)
{
    struct lookup *l = LIST_ENTRY(j, struct lookup, job);
    struct kp_describe_share_windows_response out = {0};
    broker_stats_end(l->broker);
    list_windows(l, &out);
    REQUEST_REPLY(l->rq, describe_share_windows_response, &out);
    arena_fini(&l->arena);
    mem_free(l);
}

void api_describe_share_windows(struct request *rq)
{
    const struct kp_describe_share_windows_request *in = REQUEST_DECODE(rq, describe_share_windows_request);
    if (!in)
        return;
    struct broker *b = request_broker(rq);
    struct kp_describe_share_windows_response refusal = {0};
    if (!authorize(rq->ctx, ACL_DESCRIBE, ACL_GROUP, in->group_id))
        refusal.error_code = KE_GROUP_AUTHORIZATION_FAILED;
    else if (!broker_stats_begin(b, LOOKUPS_MAX))
        refusal.error_code = KE_BROKER_NOT_AVAILABLE;
    if (refusal.error_code) {
        REQUEST_REPLY(rq, describe_share_windows_response, &refusal);
        return;
    }
    (void)request_keep_context(rq);
    struct lookup *l = mem_alloc(sizeof *l);
    *l = (struct lookup){.job = {.work = collect, .done = collect_cb, .loop = rq->loop->loop},
                         .rq = rq,
                         .broker = b,
                         .group = arena_dup_slice(&rq->arena, in->group_id)};
    arena_init(&l->arena);
    node_pool_run(b->pool_stats, &l->job);
}
