// SPDX-License-Identifier: Apache-2.0
// Lists the hosts that this node may have to dial.
#include <stdio.h>

#include "core/base/mem.h"
#include "core/server/controller_client/voter_directory.h"
#include "core/server/server_priv.h"

static void each_broker_host(struct server *s, server_host_cb *each)
{
    const struct image *image = broker_image(&s->broker);
    for (const struct image_broker *b = NULL; image && (b = image_broker_next(image, b)) != NULL;) {
        for (int32_t i = 0; !b->fenced && i < b->endpoints_count; i++) {
            char host[sizeof s->places->host];
            if (!slice_equal_str(b->endpoints[i].name, s->config->inter_broker_listener))
                continue;
            (void)snprintf(host, sizeof host, SLICE_FMT, SLICE_ARG(b->endpoints[i].host));
            each(server_signal_loop(s), host);
        }
    }
    image_unref(image);
}

void server_each_peer_host(struct server *s, server_host_cb *each)
{
    unsigned count = 0;
    struct known_voter *voters = s->voters ? voter_directory_get(s->voters, &count) : NULL;
    for (unsigned i = 0; i < count; i++)
        each(server_signal_loop(s), voters[i].at.host);
    mem_free(voters);
    for (unsigned i = 0; i < s->places_count; i++)
        if (s->places[i].fixed || count == 0)
            each(server_signal_loop(s), s->places[i].host);
    if (s->broker_ready)
        each_broker_host(s, each);
}
