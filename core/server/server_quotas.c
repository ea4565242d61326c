// SPDX-License-Identifier: Apache-2.0
// Connects listeners to quota ledgers and connection limits.
#include "core/server/server_quotas.h"

#include "core/security/quota_usage.h"
#include "core/server/partition/image_configs.h"
#include "core/server/server_priv.h"

static void init(struct server_quotas *q, const struct server *s, bool controller)
{
    struct config_chain file = {.file = &s->config->values};
    const char *windows = controller ? "controller.quota.window.num" : "quota.window.num";
    const char *seconds = controller ? "controller.quota.window.size.seconds" : "quota.window.size.seconds";
    q->ledger = quota_ledger_create((int32_t)config_resolve_long(&file, CONFIG_KIND_BROKER, windows),
                                    (int32_t)config_resolve_long(&file, CONFIG_KIND_BROKER, seconds));
    struct admission_opts opts = {
        .node = s->node, .log = s->log, .ledger = q->ledger, .lookup = s->opts.lookup};
    q->admission = admission_create(&opts);
}

// The inter-broker listener is privileged unless clients have no other.
static bool is_privileged(const struct server_config *c, const struct server_listener *l)
{
    unsigned broker_listeners = 0;
    for (uint32_t i = 0; i < c->listeners_count; i++)
        broker_listeners += !server_config_is_controller_listener(c, c->listeners[i].name);
    return broker_listeners > 1 && l->config == server_config_listener(c, c->inter_broker_listener);
}

void server_quotas_add_listener(struct server *s, struct server_listener *l)
{
    struct server_quotas *q = l->request.controller ? &s->controller_quotas : &s->broker_quotas;
    if (!q->ledger)
        init(q, s, l->request.controller);
    l->request.quotas = q->ledger;
    l->request.admission = admission_add_listener(q->admission, l->request.name, is_privileged(s->config, l));
    admission_configure(q->admission, &(struct config_chain){.file = &s->config->values}, NULL);
}

uint32_t server_quotas_accept_delay(void *listener, unsigned pending)
{
    const struct server_listener *l = listener;
    return admission_delay(l->request.admission, pending);
}

void server_quotas_update(struct server *s, const struct image *image)
{
    struct config_chain chain =
        image_configs(image, &s->config->values, s->config->id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    admission_configure(s->broker_quotas.admission, &chain, image);
}

void server_quotas_fini(struct server_quotas *q)
{
    admission_free(q->admission);
    quota_ledger_free(q->ledger);
}
