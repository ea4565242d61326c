// SPDX-License-Identifier: Apache-2.0
// Tells the timeline who has asked for an operation, and why.
#include "core/server/active/change_timeline.h"

#include "core/controller/timeline/record_changes.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/kraft_tags.h"

static struct change_author author_of(const struct controller_op *op)
{
    const struct request *rq = op->rq;
    if (rq && (rq->api_key == KP_API_COMMIT_MIRROR || rq->api_key == KP_API_COMMIT_COPIED))
        return (struct change_author){.principal = SLICE_LIT("a mirror")};
    if (!rq || (rq->api->flags & REQUEST_BETWEEN_NODES))
        return (struct change_author){0};
    const char *principal = arena_printf(op->arena, "%.*s:%.*s", SLICE_ARG(rq->ctx->principal_type),
                                         SLICE_ARG(rq->ctx->principal_name));
    return (struct change_author){slice_str(principal), rq->ctx->client_host, rq->client_id};
}

static enum change_cause cause_of(const struct controller_op *op)
{
    int api = op->rq ? op->rq->api_key : -1;
    if (api == KP_API_ALTER_CONFIGS || api == KP_API_INCREMENTAL_ALTER_CONFIGS)
        return CAUSE_CONFIG_REQUEST;
    const struct kp_create_topics_request *creation = api == KP_API_CREATE_TOPICS ? op->in : NULL;
    return creation && kp_tag_has(&creation->unknown_tags, KP_TAG_AUTOMATIC) ? CAUSE_FIRST_USE : CAUSE_OTHER;
}

struct record_list change_timeline_records(const struct controller_op *op,
                                           const struct controller_batch *batch, const struct image *before,
                                           const struct record_list *records)
{
    struct record_list out;
    record_list_init(&out, op->arena);
    if (op->type == &controller_op_activate || batch->count >= QUORUM_BATCH_RECORDS_MAX)
        return out;
    struct controller c;
    controller_node_context(op->node, op->arena, &c);
    c.image = op->node->latest;
    struct timeline_draft draft = {.arena = op->arena, .time = c.wall, .by = author_of(op)};
    record_changes(&c, before, records, cause_of(op), &draft);
    timeline_write(&draft, c.image, batch->base_offset + batch->count,
                   QUORUM_BATCH_RECORDS_MAX - batch->count, &out);
    return out;
}
