// SPDX-License-Identifier: Apache-2.0
// DescribeCopied (Kraft only): what this cluster's mirrors have last seen of the cluster that asks.
#include "core/base/mem.h"
#include "core/metadata/mirror/copied.h"
#include "core/protocol/gen/describe_copied_request.h"
#include "core/protocol/gen/describe_copied_response.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"

struct listing {
    const struct request_context *caller;
    struct kp_describe_copied_response out;
    int32_t room;
};

// The right to describe the cluster covers its ACLs.
static bool may_see(const struct request_context *caller, const struct copied_row *row)
{
    if (row->kind == COPIED_ACL)
        return true;
    if (row->part.len > 0 && !authorize_quiet(caller, ACL_DESCRIBE, ACL_GROUP, row->part))
        return false;
    return authorize_quiet(caller, ACL_DESCRIBE_CONFIGS, row->kind == COPIED_TOPIC ? ACL_TOPIC : ACL_GROUP,
                           row->name);
}

static void add_row(const struct copied_row *row, void *data)
{
    struct listing *l = data;
    if (!may_see(l->caller, row))
        return;
    if (l->out.rows_count == l->room) {
        l->room = 2 * l->room + 16;
        l->out.rows = mem_realloc(l->out.rows, (size_t)l->room * sizeof *l->out.rows);
    }
    l->out.rows[l->out.rows_count++] = (struct kp_describe_copied_response_row){.kind = (int8_t)row->kind,
                                                                                .name = row->name,
                                                                                .part = row->part,
                                                                                .version = row->version,
                                                                                .value = row->value};
}

void api_describe_copied(struct request *rq)
{
    const struct kp_describe_copied_request *in = REQUEST_DECODE(rq, describe_copied_request);
    if (!in)
        return;
    struct listing l = {.caller = rq->ctx};
    copied_each(request_image(rq), in->cluster_id, add_row, &l);
    REQUEST_REPLY(rq, describe_copied_response, &l.out);
    mem_free(l.out.rows);
}
