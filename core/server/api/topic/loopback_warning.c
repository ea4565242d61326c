// SPDX-License-Identifier: Apache-2.0
// Compares a client's address with the addresses that this broker advertises.
#include "core/server/api/topic/loopback_warning.h"

#include "core/config/server_config.h"
#include "core/server/broker/broker.h"
#include "core/base/address.h"

void loopback_warning_check(const struct request *rq)
{
    struct broker *b = request_broker(rq);
    if (b->config == NULL || atomic_load(&b->loopback_checked) || address_is_loopback(rq->ctx->client_host) ||
        atomic_exchange(&b->loopback_checked, true))
        return;
    // Clients behind a published port look remote too, so a broker with a routable listener stays quiet.
    for (uint32_t i = 0; i < b->config->advertised_count; i++)
        if (!address_is_loopback(b->config->advertised[i].host))
            return;
    log_warn(b->log, "server",
             "this broker advertises only localhost; if the client runs in another container or on another "
             "machine, "
             "set advertised.listeners to an address that it can reach",
             "client=" SLICE_FMT " listener=" SLICE_FMT, SLICE_ARG(rq->ctx->client_host),
             SLICE_ARG(rq->ctx->listener_name));
}
