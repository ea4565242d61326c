// SPDX-License-Identifier: Apache-2.0
// What the describes of consumer, share and streams groups share: the same fields in different types.
#ifndef KRAFT_SERVER_GROUP_DESCRIBE_H
#define KRAFT_SERVER_GROUP_DESCRIBE_H

#include "core/server/api/group/group_api.h"

// Defines `submit`, which describes each group whose item has not failed yet, and replies. The messages are
// kp_<name>_request and _response; the file defines the operation's `run` before.
#define GROUP_DESCRIBE_API(name)                                                                             \
    static void clear_group(struct kp_##name##_response_described_group *g, struct slice id)                 \
    {                                                                                                        \
        kp_##name##_response_described_group_init(g);                                                        \
        g->group_id = id;                                                                                    \
    }                                                                                                        \
    static void reply(struct request *rq, const struct coordinator_item *items)                              \
    {                                                                                                        \
        struct exchange *x = rq->state;                                                                      \
        const struct kp_##name##_request *in = x->in;                                                        \
        struct kp_##name##_response *out = x->out;                                                           \
        for (int32_t i = 0; i < out->groups_count; i++) {                                                    \
            if (items[i].error != KE_NONE)                                                                   \
                clear_group(&out->groups[i], in->group_ids[i]);                                              \
            else if (in->include_authorized_operations)                                                      \
                out->groups[i].authorized_operations =                                                       \
                    authorized_operations(rq->ctx, ACL_GROUP, in->group_ids[i]);                             \
            out->groups[i].error_code = items[i].error;                                                      \
            out->groups[i].error_message = slice_str(items[i].message);                                      \
        }                                                                                                    \
        out->throttle_time_ms = rq->throttle_ms;                                                             \
        group_api_reply(rq);                                                                                 \
    }                                                                                                        \
    static void submit(struct request *rq, struct coordinator_item *items)                                   \
    {                                                                                                        \
        static const struct coordinator_op op = {.run = run, .reply = reply};                                \
        struct exchange *x = rq->state;                                                                      \
        const struct kp_##name##_request *in = x->in;                                                        \
        struct kp_##name##_response *out = x->out;                                                           \
        out->groups_count = in->group_ids_count;                                                             \
        out->groups = arena_alloc(&rq->arena, (size_t)out->groups_count * sizeof *out->groups);              \
        for (int32_t i = 0; i < out->groups_count; i++) {                                                    \
            clear_group(&out->groups[i], in->group_ids[i]);                                                  \
            if (items[i].error == KE_NONE)                                                                   \
                items[i].error = group_api_check_id(in->group_ids[i]);                                       \
        }                                                                                                    \
        coordinator_submit(request_broker(rq)->groups, rq, &op, items, out->groups_count);                   \
    }

#endif
