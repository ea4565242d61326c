// SPDX-License-Identifier: Apache-2.0
// SASL in the assembly: the listeners' policies, this node's own logins, and the refresh of OAuth documents
// and Kerberos tickets.
#include "core/base/mem.h"
#include "core/config/mirror_config.h"
#include "core/config/pools.h"
#include "core/server/controller_client/voter_directory.h"
#include "core/server/link/broker_endpoint.h"
#include "core/server/link/peer_login.h"
#include "core/server/request/login.h"
#include "core/server/server_priv.h"

#define CONTROLLER_MECHANISM "sasl.mechanism.controller.protocol"
#define BROKER_MECHANISM "sasl.mechanism.inter.broker.protocol"
#define REFRESH_CHECK_MS 100 // the default of the shortest pause between two attempts
#define PEER_SURVEY_MS 1000  // how often the hosts that need a Kerberos ticket are listed

// Keeps one key set, one token or one login's tickets up to date. Each has a thread, so that a slow provider
// delays no other.
struct refresher {
    struct server *server;            // whose
    struct oauth_source *source;      // what, or NULL
    struct kerberos_tickets *tickets; // else these
    int64_t surveyed_ms;              // see want_tickets
    struct log_limit failures;        // of log lines about tickets
    struct node_pool *pool;           // fetches
    struct node_task start;           // of the timer
    struct node_timer timer;          // runs while the job does not
    struct node_job job;              // one refresh
    struct refresher *next;
};

struct server_sasl {
    struct arena arena;                                // holds everything below
    struct settings_review review;                     // of the JAAS settings
    struct login_listener *listeners;                  // for each of config->listeners
    struct peer_identity *to_brokers, *to_controllers; // NULL: no login
    struct dial_security *to_sources;                  // for each of config->mirror_credentials
    size_t sources_count;                              // of them
    struct refresher *refreshers;                      // a list
    struct node_pool *pool;                            // of the listeners
    atomic_bool stopping;                              // ends the refreshes
};

static int64_t now_ms(const struct refresher *r)
{
    return (int64_t)(node_clock(r->server->node) / 1000);
}

static int refresh(struct refresher *r, struct errmsg *msg)
{
    return oauth_source_refresh(r->source, now_ms(r), node_wall(r->server->node), msg);
}

static void report_refresh(struct refresher *r, const struct errmsg *msg)
{
    log_warn(r->server->log, "sasl", "OAuth refresh failed and will be retried", "error=\"%s\"", msg->text);
}

static void refresh_work(struct node_job *j)
{
    struct refresher *r = LIST_ENTRY(j, struct refresher, job);
    struct errmsg msg = {""};
    if (refresh(r, &msg) != 0 && !r->server->sasl->stopping)
        report_refresh(r, &msg);
}

static void fetch_tickets_work(struct node_job *j)
{
    struct refresher *r = LIST_ENTRY(j, struct refresher, job);
    struct server *s = r->server;
    struct errmsg msg = {""};
    int err = 0;
    while (err == 0 && !s->sasl->stopping && kerberos_tickets_are_due(r->tickets, now_ms(r)))
        err = kerberos_tickets_refresh(r->tickets, now_ms(r), node_wall(s->node), &msg);
    if (err != 0 && log_limit_allow(&r->failures, node_clock(s->node), REFUSED_LOG_PERIOD_US, 1, NULL))
        log_warn(s->log, "sasl", "Kerberos ticket request failed and will be retried", "error=\"%s\"",
                 msg.text);
}

// A node holds a ticket for each node that it may have to dial, so that a failover needs no KDC.
static void want_tickets(struct refresher *r)
{
    struct server *s = r->server;
    time_ms wall = node_wall(s->node);
    r->surveyed_ms = now_ms(r);
    if (s->sasl->to_controllers && r->tickets == s->sasl->to_controllers->credentials.tickets) {
        unsigned count;
        struct known_voter *voters = voter_directory_get(s->voters, &count);
        for (unsigned i = 0; i < count; i++)
            if (voters[i].at.host[0])
                (void)kerberos_tickets_want(r->tickets, slice_str(voters[i].at.host), r->surveyed_ms, wall);
        mem_free(voters);
        return;
    }
    if (!s->sasl->to_brokers || r->tickets != s->sasl->to_brokers->credentials.tickets)
        return; // a mirror asks for its tickets when it connects
    const struct image *image = s->broker_ready ? broker_image(&s->broker) : NULL;
    for (const struct image_broker *b = NULL; image && (b = image_broker_next(image, b));) {
        const struct image_endpoint *e = broker_endpoint(b, &s->to_brokers, ENDPOINT_FOR_REQUESTS, NULL);
        if (e)
            (void)kerberos_tickets_want(r->tickets, e->host, r->surveyed_ms, wall);
    }
    image_unref(image);
}

static void check_cb(struct node_timer *t)
{
    struct refresher *r = LIST_ENTRY(t, struct refresher, timer);
    if (r->server->sasl->stopping)
        return;
    if (r->tickets && now_ms(r) - r->surveyed_ms >= PEER_SURVEY_MS)
        want_tickets(r);
    if (r->tickets ? kerberos_tickets_are_due(r->tickets, now_ms(r))
                   : oauth_source_is_due(r->source, now_ms(r)))
        node_pool_run(r->pool, &r->job);
    else
        node_timer_start(r->job.loop, t, REFRESH_CHECK_MS);
}

static void refreshed_cb(struct node_job *j)
{
    node_timer_start(j->loop, &LIST_ENTRY(j, struct refresher, job)->timer, REFRESH_CHECK_MS);
}

static void start_cb(struct node_task *t)
{
    check_cb(&LIST_ENTRY(t, struct refresher, start)->timer);
}

static struct refresher *add_refresher(struct server *s, void (*work)(struct node_job *j))
{
    struct refresher *r = arena_alloc(&s->sasl->arena, sizeof *r);
    *r = (struct refresher){.server = s,
                            .start.run = start_cb,
                            .timer.fire = check_cb,
                            .job = {.work = work, .done = refreshed_cb},
                            .next = s->sasl->refreshers};
    s->sasl->refreshers = r;
    return r;
}

// A check of the configuration asks no provider. Unless the start is now, a file may still come before it.
static int check_file(struct server *s, struct oauth_source *source, struct errmsg *msg)
{
    struct errmsg why = {""};
    int err = source->is_file ? oauth_source_refresh(source, 0, s->opts.trial_start, &why) : 0;
    if (err != 0 && s->opts.trial_start != 0)
        return err_set(msg, err, "%s", why.text);
    if (err != 0)
        log_warn(s->log, "sasl", "the node cannot start with this file as it is now", "%s", why.text);
    return 0;
}

// A bad file or a missing library stops the start. A provider that is down does not, nor does its
// trust store, which each attempt reads again.
static int keep_fresh(struct server *s, struct oauth_source *source, struct errmsg *msg)
{
    if (!source)
        return 0;
    source->log = s->log;
    if (!s->node) { // see server_check_sasl
        int err = check_file(s, source, msg);
        return err ? err : source->system->check_trust(&source->request.trust, msg);
    }
    struct errmsg why = {""};
    if (source->system->check_trust(&source->request.trust, &why) != 0)
        log_error(s->log, "sasl", "the OAuth provider cannot be used until its trust store is readable",
                  "error=\"%s\"", why.text);
    struct refresher *r = add_refresher(s, refresh_work);
    r->source = source;
    source->request.canceled = &s->sasl->stopping;
    int err = refresh(r, &why);
    if (err != 0 && (source->is_file || err == ERR_UNSUPPORTED))
        return err_set(msg, err, "%s", why.text);
    if (err != 0)
        report_refresh(r, &why);
    return 0;
}

static struct sasl_config config_of(struct server *s, const char *listener)
{
    return (struct sasl_config){.values = &s->config->values,
                                .listener = listener,
                                .system = s->opts.sasl,
                                .arena = &s->sasl->arena,
                                .review = &s->sasl->review};
}

static int make_listener(struct server *s, const char *name, struct login_listener *l, struct errmsg *msg)
{
    struct sasl_config c = config_of(s, name);
    if (s->node && !s->sasl->pool)
        s->sasl->pool = pool_create(s->node, POOL_LOGIN);
    l->pool = s->sasl->pool;
    l->between_brokers = s->config->is_broker && strcmp(name, s->config->inter_broker_listener) == 0;
    l->failure_delay_ms = (uint32_t)sasl_config_number(&c, "connection.failed.authentication.delay.ms", 0);
    l->timeout_ms = (uint32_t)sasl_config_number(&c, "kraft.sasl.login.timeout.ms", 0);
    l->login_frame_bytes = (uint32_t)sasl_config_number(&c, "sasl.server.max.receive.size", 0);
    if (l->login_frame_bytes > s->config->request_bytes_max)
        l->login_frame_bytes = s->config->request_bytes_max;
    int err = sasl_policy_init(&l->policy, &c, msg);
    err = err ? err : keep_fresh(s, l->policy.oauth.keys, msg);
    if (err != 0)
        err_prefix(msg, "listener %s", name);
    else if (l->policy.enabled[SASL_OAUTHBEARER] && !l->policy.oauth.keys)
        log_warn(s->log, "sasl", "unsigned tokens are accepted, so anybody can be any user", "listener=%s",
                 name);
    return err;
}

struct login_listener *server_sasl_listener(struct server *s, const struct config_endpoint *listener)
{
    return listener && sasl_is_required(listener->security)
               ? &s->sasl->listeners[listener - s->config->listeners]
               : NULL;
}

struct oauth_source *server_key_set(const struct server *s, uint32_t listener)
{
    return s->sasl->listeners[listener].policy.oauth.keys;
}

static int make_identity(struct server *s, const char *listener, const char *key, struct peer_identity **out,
                         struct errmsg *msg)
{
    struct peer_identity *identity = *out = arena_zalloc(&s->sasl->arena, sizeof *identity);
    const struct login_listener *own = server_sasl_listener(s, server_config_listener(s->config, listener));
    identity->log = s->log;
    int err = sasl_credentials_init(&identity->credentials, config_of(s, listener), key, msg);
    if (err == 0 && own && !own->policy.enabled[identity->credentials.mechanism])
        err = err_set(msg, ERR_INVALID, "%s is %s: add it to sasl.enabled.mechanisms", key,
                      sasl_mechanism_name(identity->credentials.mechanism));
    err = err ? err : keep_fresh(s, identity->credentials.tokens, msg);
    if (err == 0 && identity->credentials.tickets)
        add_refresher(s, fetch_tickets_work)->tickets = identity->credentials.tickets;
    if (err != 0)
        err_prefix(msg, "connections to listener %s", listener);
    return err;
}

// A controller connects to brokers only to notice their crashes sooner, so it may lack the credentials.
static void make_probe_identity(struct server *s)
{
    struct sasl_config node = config_of(s, NULL);
    const char *listener = sasl_config_text(&node, "inter.broker.listener.name");
    struct peer_identity *identity;
    if (!listener)
        return;
    struct refresher *before = s->sasl->refreshers;
    if (make_identity(s, listener, BROKER_MECHANISM, &identity, NULL) == 0) {
        s->sasl->to_brokers = identity;
    } else {
        s->sasl->refreshers = before;
        sasl_credentials_fini(&identity->credentials);
    }
}

static int make_source_login(struct server *s, const struct mirror_credentials *m, struct dial_security *out,
                             struct errmsg *msg)
{
    *out = (struct dial_security){.listener = m->label,
                                  .protocol = (int16_t)m->protocol,
                                  .tls = s->opts.tls ? s->opts.tls->find(s->opts.tls, m->label) : NULL};
    if (!sasl_is_required(m->protocol))
        return 0;
    struct peer_identity *identity = out->login = arena_zalloc(&s->sasl->arena, sizeof *identity);
    struct sasl_config config = config_of(s, NULL);
    config.values = &m->values;
    identity->log = s->log;
    int err = sasl_credentials_init(&identity->credentials, config, "sasl.mechanism", msg);
    err = err ? err : keep_fresh(s, identity->credentials.tokens, msg);
    if (err == 0 && identity->credentials.tickets)
        add_refresher(s, fetch_tickets_work)->tickets = identity->credentials.tickets;
    if (err != 0)
        err_prefix(msg, MIRROR_KEY_PREFIX "%s", m->name);
    return err;
}

static int make_source_logins(struct server *s, struct errmsg *msg)
{
    struct server_sasl *sasl = s->sasl;
    int err = 0;
    for (const struct mirror_credentials *m = s->config->mirror_credentials; err == 0 && m; m = m->next) {
        sasl->to_sources =
            mem_realloc(sasl->to_sources, (sasl->sources_count + 1) * sizeof *sasl->to_sources);
        err = make_source_login(s, m, &sasl->to_sources[sasl->sources_count++], msg);
    }
    return err;
}

static void warn_of_settings(struct server *s)
{
    for (uint32_t i = 0; s->opts.sasl && i < s->config->listeners_count; i++) {
        struct sasl_config c = config_of(s, (const char *)s->config->listeners[i].name.data);
        sasl_config_review_file(&c);
    }
    for (const struct review_note *w = s->sasl->review.warnings; w; w = w->next)
        log_warn(s->log, "sasl", "check the JAAS settings", "%s", w->text);
}

int server_sasl_create(struct server *s, struct errmsg *msg)
{
    const struct server_config *c = s->config;
    struct server_sasl *sasl = s->sasl = mem_zalloc(sizeof *sasl);
    sasl->review.arena = &sasl->arena;
    sasl->listeners = arena_zalloc(&sasl->arena, c->listeners_count * sizeof *sasl->listeners);
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < c->listeners_count; i++)
        if (sasl_is_required(c->listeners[i].security))
            err = make_listener(s, (const char *)c->listeners[i].name.data, &sasl->listeners[i], msg);
    if (err == 0 && sasl_is_required(c->controller_security))
        err = make_identity(s, c->controller_listener_names[0], CONTROLLER_MECHANISM, &sasl->to_controllers,
                            msg);
    if (err == 0 && c->is_broker &&
        sasl_is_required(server_config_listener(c, c->inter_broker_listener)->security))
        err = make_identity(s, c->inter_broker_listener, BROKER_MECHANISM, &sasl->to_brokers, msg);
    if (err == 0 && !c->is_broker && sasl->to_controllers)
        make_probe_identity(s);
    err = err ? err : make_source_logins(s, msg);
    if (err == 0)
        warn_of_settings(s);
    return err;
}

int server_check_sasl(const struct server_opts *opts, struct errmsg *msg)
{
    struct server s = {.opts = *opts, .config = opts->config, .log = opts->log};
    int err = server_sasl_create(&s, msg);
    server_sasl_free(&s);
    return err;
}

static void attach(struct dial_security *security, struct peer_identity *identity)
{
    security->login = identity;
    security->dial = identity ? peer_login_dial : NULL;
    if (!identity && sasl_is_required(security->protocol)) // probes only what needs no login
        *security = (struct dial_security){.protocol = SECURITY_PLAINTEXT};
}

static struct scram_login scram_login_of(const struct peer_identity *identity)
{
    if (!identity || !sasl_is_scram(identity->credentials.mechanism))
        return (struct scram_login){0};
    const struct sasl_credentials *own = &identity->credentials;
    return (struct scram_login){(int8_t)own->mechanism, own->user, own->password};
}

// ACLs go by the nodes' principals, and so does ActForClient where callers have names.
static bool names_matter(const struct server_config *c)
{
    return c->authorizer ||
           (c->is_broker && c->http.actions &&
            server_config_listener(c, c->inter_broker_listener)->security != SECURITY_PLAINTEXT);
}

void server_report_logins(struct server *s, struct node_loop *loop, struct controller_channel *channel)
{
    s->login_reports = login_reports_create(
        &(struct login_reports_opts){.loop = loop,
                                     .channel = channel,
                                     .id = s->config->id,
                                     .names_matter = names_matter(s->config),
                                     .logins = s->own_logins,
                                     .failing = &s->broker.failing_login,
                                     .to_brokers = s->config->is_broker ? &s->to_brokers : NULL});
}

void server_sasl_start(struct server *s)
{
    s->own_logins[TO_CONTROLLERS] = scram_login_of(s->sasl->to_controllers);
    s->own_logins[TO_BROKERS] = scram_login_of(s->sasl->to_brokers);
    s->broker.own_logins = s->own_logins;
    if (s->sasl->to_controllers)
        s->authorizer.own_user = slice_str(s->sasl->to_controllers->credentials.user);
    attach(&s->to_controllers, s->sasl->to_controllers);
    attach(&s->to_brokers, s->sasl->to_brokers);
    s->broker.mirror_security = s->sasl->to_sources;
    for (struct refresher *r = s->sasl->refreshers; r; r = r->next) {
        r->pool = pool_create(s->node, r->tickets ? POOL_KERBEROS : POOL_OAUTH);
        r->job.loop = server_signal_loop(s);
        node_loop_post(r->job.loop, &r->start);
    }
}

void server_sasl_load_credentials(struct server *s)
{
    for (uint32_t i = 0; i < s->listeners_count; i++) {
        struct login_listener *l = &s->sasl->listeners[i];
        if (s->listeners[i].request.controller &&
            (l->policy.enabled[SASL_SCRAM_SHA_256] || l->policy.enabled[SASL_SCRAM_SHA_512]))
            l->stored = quorum_stored_credentials(controller_node_quorum(s->controller));
    }
}

bool server_sasl_is_own_user(const struct server *s, struct slice name)
{
    const struct peer_identity *own = s->sasl ? s->sasl->to_brokers : NULL;
    if (own && own->credentials.tickets && s->config->is_broker) {
        const struct config_endpoint *e = server_config_listener(s->config, s->config->inter_broker_listener);
        return slice_equal(name, s->sasl->listeners[e - s->config->listeners].policy.kerberos.own_user);
    }
    return own && own->credentials.user && slice_equal_str(name, own->credentials.user);
}

void server_sasl_stop(struct server *s)
{
    s->sasl->stopping = true;
}

void server_sasl_free(struct server *s)
{
    struct server_sasl *sasl = s->sasl;
    if (!sasl)
        return;
    for (uint32_t i = 0; i < s->config->listeners_count; i++) {
        sasl_policy_fini(&sasl->listeners[i].policy);
        image_unref(sasl->listeners[i].stored);
    }
    if (sasl->to_brokers)
        sasl_credentials_fini(&sasl->to_brokers->credentials);
    if (sasl->to_controllers)
        sasl_credentials_fini(&sasl->to_controllers->credentials);
    for (size_t i = 0; i < sasl->sources_count; i++)
        if (sasl->to_sources[i].login)
            sasl_credentials_fini(&((struct peer_identity *)sasl->to_sources[i].login)->credentials);
    mem_free(sasl->to_sources);
    arena_fini(&sasl->arena);
    mem_free(sasl);
}
