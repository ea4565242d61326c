// SPDX-License-Identifier: Apache-2.0
// The rule for which listeners of a broker may be dialed.
#include "core/server/link/broker_endpoint.h"

#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/endpoint.h"

static bool is_candidate(const struct image_broker *broker, const struct image_endpoint *e,
                         const struct dial_security *s, enum endpoint_use use)
{
    if (e->security_protocol == SECURITY_PLAINTEXT && (!s || use == ENDPOINT_FOR_PROBE))
        return true;
    if (!s || s->protocol != e->security_protocol)
        return false;
    if (s->listener)
        return text_equal_fold(e->name, s->listener);
    return s->protocol != SECURITY_SASL_PLAINTEXT || broker->endpoints_count == 1;
}

const struct image_endpoint *broker_endpoint(const struct image_broker *broker,
                                             const struct dial_security *security, enum endpoint_use use,
                                             uint32_t *cursor)
{
    uint32_t count = (uint32_t)broker->endpoints_count;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = ((cursor ? *cursor : 0) + i) % count;
        if (!is_candidate(broker, &broker->endpoints[at], security, use))
            continue;
        if (cursor)
            *cursor = at;
        return &broker->endpoints[at];
    }
    return NULL;
}

void broker_endpoint_dial(struct peer_line *line, const struct image_endpoint *endpoint)
{
    char *host = slice_dup_str(endpoint->host);
    peer_line_dial(line, host, endpoint->port);
    mem_free(host);
}
