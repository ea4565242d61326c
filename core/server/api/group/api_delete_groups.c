// SPDX-License-Identifier: Apache-2.0
// DeleteGroups: removes empty groups with their offsets.
#include "core/base/hmap.h"
#include "core/protocol/gen/delete_groups_request.h"
#include "core/protocol/gen/delete_groups_response.h"
#include "core/security/audit.h"
#include "core/server/api/group/group_api.h"

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct exchange *x = state;
    struct kp_delete_groups_request *in = x->in;
    return group_delete(s, call, in->groups_names[item]);
}

static void reply(struct request *rq, const struct coordinator_item *items)
{
    struct exchange *x = rq->state;
    struct kp_delete_groups_response *out = x->out;
    struct kp_delete_groups_request *in = x->in;
    out->results_count = in->groups_names_count;
    out->results = arena_zalloc(&rq->arena, (size_t)out->results_count * sizeof *out->results);
    for (int32_t i = 0; i < out->results_count; i++) {
        out->results[i].group_id = in->groups_names[i];
        out->results[i].error_code = items[i].error;
        if (items[i].error == KE_NONE)
            audit_change(rq->loop->log, rq->ctx, "group deleted", "group=%s",
                         AUDIT_TEXT(in->groups_names[i]));
    }
    out->throttle_time_ms = rq->throttle_ms;
    group_api_reply(rq);
}

// A group named twice is deleted and reported once.
static void drop_repeats(struct kp_delete_groups_request *in)
{
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    int32_t count = 0;
    for (int32_t i = 0; i < in->groups_names_count; i++)
        if (!hmap_put(&seen, in->groups_names[i], in))
            in->groups_names[count++] = in->groups_names[i];
    in->groups_names_count = count;
    hmap_fini(&seen);
}

static const struct coordinator_op op = {.writes = true, .run = run, .reply = reply};

void api_delete_groups(struct request *rq)
{
    struct exchange *x = group_api_begin(rq);
    if (!x)
        return;
    struct kp_delete_groups_request *in = x->in;
    if (!request_has_room(rq, (size_t)in->groups_names_count, 4 * sizeof(struct hmap_slot)))
        return;
    (void)request_keep_context(rq); // for the audit line
    drop_repeats(in);
    struct coordinator_item *items =
        group_api_items(rq, in->groups_names, in->groups_names_count, ACL_DELETE,
                        sizeof(struct kp_delete_groups_response_deletable_group_result));
    if (items)
        coordinator_submit(request_broker(rq)->groups, rq, &op, items, in->groups_names_count);
}
