// SPDX-License-Identifier: Apache-2.0
// Applies the gate of share groups to group requests.
#include "core/server/api/group/share_group_api.h"

#include "core/share/settings.h"

struct coordinator_item *share_group_api_items(struct request *rq, const struct slice *ids, int32_t count,
                                               enum acl_operation operation, size_t answer_bytes)
{
    struct errmsg why;
    bool enabled = share_groups_enabled(request_image(rq), &why);
    struct coordinator_item *items =
        group_api_items(rq, ids, count, operation, answer_bytes + (enabled ? 0 : strlen(why.text)));
    if (items && !enabled)
        group_api_refuse_disabled(items, count, arena_printf(&rq->arena, "%s", why.text));
    return items;
}

void share_group_api_submit(struct request *rq, const struct coordinator_op *op, struct slice id,
                            enum acl_operation operation)
{
    struct coordinator_item *item = share_group_api_items(rq, &id, 1, operation, 0);
    if (!item)
        return;
    if (item->error == KE_NONE)
        item->error = group_api_check_id(id);
    coordinator_submit(request_broker(rq)->groups, rq, op, item, 1);
}
