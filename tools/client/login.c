// SPDX-License-Identifier: Apache-2.0
// The blocking client's SASL login.
#include <strings.h>
#include <sys/random.h>
#include <time.h>

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/config/check.h"
#include "core/security/sasl_client.h"
#include "net/sasl/posix.h"
#include "tools/client/kclient.h"

struct kclient_identity {
    struct arena arena;                  // of the settings
    struct sasl_credentials credentials; // shared by all connections
    struct mutex refreshing;             // held by the thread that fetches a token or ticket
};

static time_ms wall_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (time_ms)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static const char *mechanism_key(const struct kclient_security *s)
{
    if (!s->listener)
        return "sasl.mechanism";
    for (struct slice rest = config_values_get(s->values, "controller.listener.names"), name;
         config_list_next(&rest, &name);)
        if (name.len == strlen(s->listener) &&
            strncasecmp(s->listener, (const char *)name.data, name.len) == 0)
            return "sasl.mechanism.controller.protocol";
    return "sasl.mechanism.inter.broker.protocol";
}

int kclient_identity_open(struct kclient_security *s, bool own_listener, struct settings_review *review,
                          struct errmsg *err)
{
    if (!sasl_is_required(s->protocol))
        return 0;
    s->identity = mem_zalloc(sizeof *s->identity);
    mutex_init(&s->identity->refreshing, LOCK_LOGIN_REFRESH);
    struct sasl_config config = {.values = s->values,
                                 .listener = s->listener,
                                 .system = sasl_posix(),
                                 .arena = &s->identity->arena,
                                 .review = review,
                                 .of_tool = !s->listener};
    int rc = sasl_credentials_init(&s->identity->credentials, config, mechanism_key(s), err);
    if (rc == 0 && review)
        sasl_config_review_file(&config);
    struct kerberos_tickets *tickets = s->identity->credentials.tickets;
    if (tickets && own_listener) // the address that a listener binds is seldom the host of its principal
        tickets->login.server = tickets->login.principal;
    return rc;
}

const char *kclient_login_name(const struct kclient_security *s)
{
    return s && s->identity && !s->identity->credentials.delegated ? s->identity->credentials.user : NULL;
}

int8_t kclient_login_scram(const struct kclient_security *s)
{
    if (!kclient_login_name(s) || !sasl_is_scram(s->identity->credentials.mechanism))
        return 0;
    return (int8_t)s->identity->credentials.mechanism;
}

void kclient_identity_close(struct kclient_security *s)
{
    if (!s->identity)
        return;
    sasl_credentials_fini(&s->identity->credentials);
    arena_fini(&s->identity->arena);
    mutex_fini(&s->identity->refreshing);
    mem_free(s->identity);
    s->identity = NULL;
}

// If the provider fails, an older token may still be good.
static int refresh_token(struct oauth_source *tokens, struct errmsg *err)
{
    if (!tokens || (tokens->value.len > 0 && !oauth_source_is_due(tokens, kclient_now_ms())))
        return 0;
    return oauth_source_refresh(tokens, kclient_now_ms(), wall_ms(), err) == 0 || tokens->value.len > 0
               ? 0
               : ERR_LOGIN;
}

// A failure is reported by the login, unless an older ticket is still good.
static void refresh_ticket(struct kerberos_tickets *tickets, const char *host)
{
    int64_t now_ms = kclient_now_ms();
    (void)kerberos_tickets_want(tickets, slice_str(host), now_ms, wall_ms());
    do
        (void)kerberos_tickets_refresh(tickets, now_ms, wall_ms(), NULL);
    while (!kerberos_tickets_want(tickets, slice_str(host), now_ms, wall_ms()));
}

static int exchange(struct kclient_conn *c, struct sasl_client *client, struct errmsg *err)
{
    struct slice response;
    int rc = kclient_send_raw(c, client->request, err);
    rc = rc ? rc : kclient_receive_raw(c, &client->arena, &response, err);
    if (rc != 0)
        return rc;
    rc = sasl_client_step(client, response, wall_ms(), err);
    if (rc != 0)
        err_prefix(err, "%s:%u", c->host, c->port);
    return rc;
}

int kclient_login(struct kclient_conn *c, struct errmsg *err)
{
    if (!c->opts.security || !c->opts.security->identity)
        return 0;
    struct sasl_client client = {.credentials = &c->opts.security->identity->credentials,
                                 .client_id = c->opts.client_id,
                                 .host = c->host};
    if (getentropy(client.random, sizeof client.random) != 0)
        return err_set(err, ERR_IO, "the system provides no random numbers");
    mutex_lock(&c->opts.security->identity->refreshing);
    int rc = refresh_token(client.credentials->tokens, err);
    if (client.credentials->tickets)
        refresh_ticket(client.credentials->tickets, c->host);
    mutex_unlock(&c->opts.security->identity->refreshing);
    sasl_client_begin(&client);
    while (rc == 0 && !slice_is_null(client.request))
        rc = exchange(c, &client, err);
    c->login_due_ms = client.renew_ms > 0 ? kclient_now_ms() + client.renew_ms : 0;
    sasl_client_fini(&client);
    return rc;
}
