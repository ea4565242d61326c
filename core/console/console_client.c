// SPDX-License-Identifier: Apache-2.0
// The addresses and limits of the console's connections to brokers.
#include "core/console/console_client.h"

#define CONNECT_MS 2000
#define RESPONSE_MS 5000
#define CHANGE_MS 15000 // for the response to a viewer, which may wait for a commit
#define IDLE_MS 20000

static bool find_own_listener(const struct monitor *m, struct broker_address *out)
{
    struct slice host = server_config_listener(m->config, m->config->inter_broker_listener)->host;
    if (endpoint_is_wildcard(host))
        host = slice_equal_str(host, "::") ? SLICE_LIT("::1") : SLICE_LIT("127.0.0.1");
    return broker_address_set(out, host, server_listener_port(m->server, m->config->inter_broker_listener));
}

// In a container, the advertised address often works only from outside. A certificate names that address.
static bool locate(struct broker_client *c, broker_id broker, uint32_t *cursor, struct broker_address *out)
{
    const struct monitor *m = c->opts.data;
    if (m->broker && broker == m->config->id && !m->server->to_brokers.tls)
        return find_own_listener(m, out);
    return broker_client_find_listener(c, image_broker(m->image, broker), NULL, out);
}

void console_client_init(struct broker_client *c, struct monitor *m, const struct request_context *viewer)
{
    broker_client_init(c,
                       &(struct broker_client_opts){.loop = m->loop,
                                                    .client_id = "kraft-console",
                                                    .security = &m->server->to_brokers,
                                                    .acts_for = viewer,
                                                    .connect_timeout_ms = CONNECT_MS,
                                                    .handshake_timeout_ms = RESPONSE_MS,
                                                    .response_timeout_ms = viewer ? CHANGE_MS : RESPONSE_MS,
                                                    .idle_ms = IDLE_MS,
                                                    .frame_bytes_max = CONSOLE_RESPONSE_BYTES_MAX,
                                                    .parallel = true,
                                                    .locate = locate,
                                                    .data = m});
}
