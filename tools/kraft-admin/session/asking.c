// SPDX-License-Identifier: Apache-2.0
// Calls and retries of a command.
#include "tools/kraft-admin/session/asking.h"

#include "core/protocol/activity.h"
#include "core/protocol/gen/describe_clients_request.h"
#include "core/base/hmap.h"
#include "core/protocol/gen/metadata_request.h"
#include "tools/kraft-admin/session/no_quorum.h"

struct kclient_node_call *admin_ask_all(struct admin *a, struct admin_patience patience, int api_key,
                                        const void *request)
{
    struct kclient_calls list = {.arena = &a->arena, .limits = patience.limits};
    for (size_t i = 0; i < a->client->brokers_count; i++)
        (void)kclient_calls_add(&list, a->client->brokers[i].id, api_key, request);
    return kclient_calls_run(a->client, &list);
}

struct kclient_node_call *admin_ask_listed(struct admin *a, struct admin_patience patience,
                                           const struct kp_metadata_response *m, int api_key,
                                           const void *request)
{
    struct kclient_calls list = {.arena = &a->arena, .limits = patience.limits};
    for (int32_t i = 0; i < m->brokers_count; i++)
        (void)kclient_calls_add(&list, m->brokers[i].node_id, api_key, request);
    return kclient_calls_run(a->client, &list);
}

int admin_answer(struct admin *a, const struct kclient_node_call *call, void *response)
{
    if (call->err != 0)
        return err_set(&a->err, call->err, "%s", call->failure);
    memcpy(response, call->response, kp_message_of_api(call->api_key, KP_RESPONSE)->size);
    return 0;
}

int admin_find_topics(struct admin *a, struct admin_patience patience, const json_t *names,
                      const named_topic ***out)
{
    size_t count = json_array_size(names);
    struct kp_metadata_request q = {.topics = arena_zalloc(&a->arena, (count + 1) * sizeof *q.topics),
                                    .topics_count = (int32_t)count};
    struct kp_metadata_response r;
    for (size_t i = 0; i < count; i++)
        q.topics[i].name = slice_str(json_string_value(json_array_get(names, i)));
    int rc = admin_call_within(a, patience, KP_API_METADATA, &q, &r);
    struct hmap found;
    hmap_init(&found, HMAP_SLICE);
    for (int32_t i = 0; rc == 0 && i < r.topics_count; i++)
        (void)hmap_put(&found, r.topics[i].name, &r.topics[i]);
    *out = (const named_topic **)arena_alloc(&a->arena, (count + 1) * sizeof(named_topic *));
    for (size_t i = 0; i < count; i++)
        (*out)[i] = hmap_get(&found, q.topics[i].name);
    hmap_fini(&found);
    return rc;
}

void admin_settle_repeated(struct admin *a, int16_t *error, int16_t done)
{
    if (!a->was_repeated || *error != done)
        return;
    (void)admin_refused(a, "warning: the request had to be sent again, and then found nothing left to do");
    *error = KE_NONE;
}

static bool needed_lacks_quorum(void *a, int64_t since_ms)
{
    return no_quorum_ends_retries(a, ADMIN_NEEDED, since_ms);
}

static bool optional_lacks_quorum(void *a, int64_t since_ms)
{
    return no_quorum_ends_retries(a, ADMIN_OPTIONAL, since_ms);
}

struct kclient_retries admin_retries(struct admin *a, struct admin_patience patience,
                                     enum kclient_patience kind)
{
    struct kclient_retries retries = {.patience = kind, .context = a, .limits = patience.limits};
    if (kind != KCLIENT_BRIEF)
        retries.are_futile = patience.is_optional ? optional_lacks_quorum : needed_lacks_quorum;
    return retries;
}

void admin_ask_activity(struct kclient_calls *calls, broker_id broker)
{
    static const struct kp_describe_clients_request request = {.activity = true};
    (void)kclient_calls_add(calls, broker, KP_API_DESCRIBE_CLIENTS, &request);
}

void admin_take_activity(struct admin *a, const struct kclient_node_call *call, struct activity *into)
{
    client_report report;
    if (admin_answer(a, call, &report) == 0)
        activity_add(into, call->node, &report);
}
