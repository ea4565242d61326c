// SPDX-License-Identifier: Apache-2.0
// Polls the resolver for the listeners' host names.
#include "tools/kraft-server/listener_names.h"

#include <netdb.h>
#include <signal.h>
#include <unistd.h>

#define TRIES_PER_WARNING 30 // a second apart

static void exit_now(int signal_number)
{
    _exit(0);
}

static void await_name(const struct config_endpoint *e, struct log_sink *log)
{
    const char *host = (const char *)e->host.data;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
    for (int tries = 0, error; (error = getaddrinfo(host, NULL, &hints, &found)); tries++) {
        if (tries % TRIES_PER_WARNING == 0)
            log_warn(log, "server", "cannot resolve a host name in listeners, still trying",
                     "host=%s listener=" SLICE_FMT " reason=\"%s\"", host, SLICE_ARG(e->name),
                     gai_strerror(error));
        sleep(1);
    }
    freeaddrinfo(found);
}

void listener_names_await(const struct server_config *c, struct log_sink *log)
{
    // These stay installed until node_create blocks both signals.
    (void)signal(SIGTERM, exit_now);
    (void)signal(SIGINT, exit_now);
    for (uint32_t i = 0; i < c->listeners_count; i++)
        if (!endpoint_is_wildcard(c->listeners[i].host))
            await_name(&c->listeners[i], log);
}
