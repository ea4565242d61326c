// SPDX-License-Identifier: Apache-2.0
// Calls to a fixed set of brokers, all of which must answer.
#include "tools/kraft-admin/backup/fan_out.h"

#include "tools/kraft-admin/session/asking.h"

#define DIAL_MS 3000 // a machine that is gone soon leaves the list of brokers

int fan_out_open(struct fan_out *f, struct admin *a)
{
    int err = kclient_refresh(a->client, &a->err);
    *f = (struct fan_out){.a = a, .count = a->client->brokers_count};
    const struct admin_patience patience = {.limits.dial_ms = DIAL_MS};
    for (const struct kclient_node_call *call = err == 0 ? admin_ask_all(a, patience, KP_API_METADATA, NULL)
                                                         : NULL;
         call; call = call->next)
        if (call->err != 0)
            err = err_set(&a->err, call->err, "%s", call->failure);
    return err == 0 && f->count == 0 ? err_set(&a->err, ERR_AGAIN, "the cluster has no live broker") : err;
}

void **fan_out_repeat(const struct fan_out *f, void *request)
{
    void **all = arena_alloc(&f->a->arena, f->count * sizeof *all);
    for (size_t i = 0; i < f->count; i++)
        all[i] = request;
    return all;
}

int fan_out_call(const struct fan_out *f, int api_key, int version, void **requests, void ***responses)
{
    struct admin *a = f->a;
    void **out = *responses = fan_out_repeat(f, NULL);
    struct kclient_calls calls = {.arena = &a->arena, .limits.dial_ms = DIAL_MS};
    for (size_t i = 0; i < f->count; i++) {
        if (!requests[i])
            continue;
        struct kclient_node_call *call =
            kclient_calls_add(&calls, a->client->brokers[i].id, api_key, requests[i]);
        call->version = version;
        call->data = (void *)&out[i];
    }
    int err = 0;
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call;
         call = call->next) {
        *(void **)call->data = call->response;
        if (call->err != 0)
            err = err_set(&a->err, call->err, "%s", call->failure);
    }
    return err;
}
