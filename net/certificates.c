// SPDX-License-Identifier: Apache-2.0
// Renewal: every second, and when the dynamic config changes, a pool thread reads the stores. If they differ
// from those in use and pass the checks, new connections get a new context. Established ones keep theirs.
//
// Contents are compared instead of times or inotify events, which miss swapped links and network mounts.
#include "net/certificates.h"

#include <time.h>

#include "core/base/list.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/mutex.h"
#include "core/base/time_text.h"
#include "core/config/check.h"
#include "core/config/mirror_config.h"
#include "core/config/pools.h"
#include "net/http_stores.h"
#include "net/tls/checks.h"
#include "net/tls/mapping_rules.h"
#include "net/tls/subject.h"

#define WATCH_MS 1000
#define RETRY_ROUNDS 60 // refused stores are tried and logged again; a certificate may have become valid

struct node_tls {
    struct certificates *owner;  // its mutex guards `context` and `status`
    struct tls_use use;          // which listener
    struct mapping_rules *rules; // NULL unless certificates name the users
    bool has_trust_store;        // else the system's authorities are trusted
    struct tls_context *context; // for new connections
    struct tls_status status;    // for metrics
    uint64_t loaded, refused;    // fingerprints of the stores in use and of the last refused ones
    unsigned retry_rounds;       // until those are tried again
};

struct certificates {
    struct tls_provider provider;                   // first member
    struct log_sink *log;                           // may be NULL
    struct node_tls *listeners;                     // those with TLS
    unsigned count;                                 // of them
    struct chain_period period;                     // see certificates_period
    struct http_stores http[HTTP_STORES_MAX];       // only watched
    unsigned http_count;                            // of them
    struct node_loop *loop;                         // runs `start` and `timer`
    struct node_task start;                         // starts the timer
    struct node_timer timer;                        // queues the job
    struct node_job job;                            // renews all listeners
    struct mutex mutex;                             // guards what follows; never held while files are read
    struct tls_status http_status[HTTP_STORES_MAX]; // of `http`
    struct node_pool *pool;                         // one thread; NULL unless watching
    bool queued;                                    // the job waits for the thread
    struct config_values dynamic;                   // this node's dynamic config
    bool configured;                                // it has been set
    bool restoring; // it dates from before this start, so the next round is no renewal
};

static struct certificates *certificates_of(struct tls_provider *p)
{
    return (struct certificates *)p;
}

static struct tls_context *acquire_context(struct node_tls *t)
{
    mutex_lock(&t->owner->mutex);
    struct tls_context *context = tls_context_ref(t->context);
    mutex_unlock(&t->owner->mutex);
    return context;
}

static void current_settings(struct node_tls *t, struct tls_settings *out)
{
    mutex_lock(&t->owner->mutex);
    tls_settings_init(out, &t->use, &t->owner->dynamic);
    mutex_unlock(&t->owner->mutex);
}

// ---- loading

// The caller releases *out, after an error too.
static int make_checked(struct node_tls *t, const struct tls_settings *s, bool renewal,
                        struct tls_context **out, struct errmsg *msg)
{
    struct tls_context *previous = renewal ? acquire_context(t) : NULL;
    int err = tls_context_create(s, out, msg);
    if (!err && t->has_trust_store == slice_is_null(s->trust.bytes))
        err = err_set(msg, ERR_INVALID, "adding or removing a trust store needs a restart");
    err = err ? err : tls_check(s, previous, *out, msg);
    tls_context_unref(previous);
    return err;
}

static void log_loaded(const struct node_tls *t, const X509 *certificate)
{
    if (!certificate) {
        log_info(t->owner->log, "tls", "stores loaded", "listener=%s", t->use.listener);
        return;
    }
    struct strbuf subject = {0};
    bool expired = t->status.expires / 1000 < time(NULL);
    subject_format(X509_get_subject_name(certificate), &subject);
    log_write(t->owner->log, expired ? LOG_LEVEL_ERROR : LOG_LEVEL_INFO, "tls",
              expired ? "the certificate has expired" : "stores loaded",
              "listener=%s subject=\"%s\" expires=%s", t->use.listener, strbuf_text(&subject),
              time_text_utc(t->status.expires, TO_THE_SECOND).text);
    strbuf_fini(&subject);
    const struct tls_authority *a = &t->status.authority;
    if (a->expires != 0 && a->expires / 1000 < time(NULL))
        log_error(t->owner->log, "tls", "an authority of the certificate has expired",
                  "listener=%s subject=\"%s\" store=\"%s\" expires=%s", t->use.listener, a->subject, a->store,
                  time_text_utc(a->expires, TO_THE_SECOND).text);
}

// They stay trusted here, as in Java, but librdkafka and other users of OpenSSL refuse what they have signed.
static void warn_of_expired_anchors(const struct node_tls *t, const struct tls_context *context)
{
    STACK_OF(X509) *anchors = t->has_trust_store ? tls_context_anchors(context) : NULL;
    struct strbuf subjects = {0};
    for (int i = 0; i < sk_X509_num(anchors); i++) {
        const X509 *anchor = sk_X509_value(anchors, i);
        if (ASN1_TIME_cmp_time_t(X509_get0_notAfter(anchor), time(NULL)) != -1)
            continue;
        strbuf_add_str(&subjects, subjects.len ? "; " : "");
        subject_format(X509_get_subject_name(anchor), &subjects);
    }
    if (subjects.len > 0)
        log_warn(t->owner->log, "tls", "the trust store has expired certificates, which are still trusted",
                 "listener=%s subjects=\"%s\"", t->use.listener, strbuf_text(&subjects));
    strbuf_fini(&subjects);
    sk_X509_pop_free(anchors, X509_free);
}

static int install(struct node_tls *t, const struct tls_settings *s, bool renewal, struct errmsg *msg)
{
    struct tls_context *next = NULL, *previous = t->context;
    int err = make_checked(t, s, renewal, &next, msg);
    if (err) {
        tls_context_unref(next);
        return err;
    }
    struct tls_authority authority;
    tls_context_find_authority(next, &authority);
    mutex_lock(&t->owner->mutex);
    t->context = next;
    t->status.expires = chain_expiry(tls_context_certificate(next));
    t->status.authority = authority;
    mutex_unlock(&t->owner->mutex);
    tls_context_unref(previous);
    t->loaded = tls_settings_fingerprint(s);
    log_loaded(t, tls_context_certificate(next));
    warn_of_expired_anchors(t, next);
    return 0;
}

static void warn_of_ignored_client_auth(const struct node_tls *t, const struct tls_settings *s)
{
    bool wanted =
        slice_equal_str(config_trim(config_values_get(t->use.values, "ssl.client.auth")), "required");
    if (wanted && s->client_auth == TLS_AUTH_NONE && t->use.protocol == SECURITY_SASL_SSL &&
        strcmp(t->use.listener, HTTP_LISTENER_NAME) != 0)
        log_warn(t->owner->log, "tls",
                 "ssl.client.auth applies to a SASL listener only with the listener's prefix", "listener=%s",
                 t->use.listener);
}

static int add_listener(struct certificates *c, struct tls_use use, struct errmsg *msg)
{
    if (!tls_is_used(use.protocol))
        return 0;
    struct tls_settings s;
    tls_settings_init(&s, &use, NULL);
    struct node_tls *t = &c->listeners[c->count++];
    *t = (struct node_tls){.owner = c,
                           .use = use,
                           .has_trust_store = s.trust.location || s.trust.text,
                           .status.listener = use.listener};
    int err = tls_settings_read_stores(&s, msg);
    if (!err && use.accepts && use.protocol == SECURITY_SSL)
        err = mapping_rules_parse(s.mapping_rules ? s.mapping_rules : "", &t->rules, msg);
    err = err ? err : install(t, &s, false, msg);
    if (err)
        err_prefix(msg, "listener %s", use.listener);
    else if (use.accepts)
        warn_of_ignored_client_auth(t, &s);
    tls_settings_fini(&s);
    return err;
}

// ---- watching

static void renew(struct node_tls *t, struct tls_settings *s, bool restoring)
{
    struct errmsg msg;
    int err = tls_settings_read_stores(s, &msg);
    uint64_t found = tls_settings_fingerprint(s);
    if (t->status.refused && found == t->refused && !restoring && --t->retry_rounds > 0)
        return;
    if (!err && (found != t->loaded || tls_context_is_outdated(t->context)))
        err = install(t, s, !restoring, &msg);
    mutex_lock(&t->owner->mutex);
    t->status.refused = err != 0;
    mutex_unlock(&t->owner->mutex);
    if (!err)
        return;
    t->refused = found;
    t->retry_rounds = RETRY_ROUNDS;
    log_error(t->owner->log, "tls", "new stores refused; the old ones stay in use",
              "listener=%s reason=\"%s\"", t->use.listener, msg.text);
}

// An expired certificate that stands in the trust store is still trusted, so the dates alone would raise a
// false alarm. A handshake decides.
static void look_at_expiry(struct node_tls *t)
{
    time_ms now = (time_ms)time(NULL) * 1000, above = t->status.authority.expires;
    bool has_expired = t->status.expires <= now || (above != 0 && above <= now);
    bool parts_nodes = t->use.accepts && t->use.dials && has_expired && !tls_connects_to_itself(t->context);
    mutex_lock(&t->owner->mutex);
    t->status.parts_nodes = parts_nodes;
    mutex_unlock(&t->owner->mutex);
}

static void look_at_http_stores(struct certificates *c)
{
    for (unsigned i = 0; i < c->http_count; i++) {
        struct tls_status found;
        if (!http_stores_look(&c->http[i], &found))
            continue;
        mutex_lock(&c->mutex);
        c->http_status[i] = found;
        mutex_unlock(&c->mutex);
    }
}

static void renew_all(struct node_job *job)
{
    struct certificates *c = LIST_ENTRY(job, struct certificates, job);
    mutex_lock(&c->mutex);
    bool restoring = c->restoring;
    c->queued = c->restoring = false;
    mutex_unlock(&c->mutex);
    for (unsigned i = 0; i < c->count; i++) {
        struct tls_settings s;
        current_settings(&c->listeners[i], &s);
        renew(&c->listeners[i], &s, restoring);
        tls_settings_fini(&s);
        look_at_expiry(&c->listeners[i]);
    }
    look_at_http_stores(c);
}

static void queue_renewal(struct certificates *c)
{
    mutex_lock(&c->mutex);
    if (c->pool && !c->queued) {
        c->queued = true;
        node_pool_run(c->pool, &c->job);
    }
    mutex_unlock(&c->mutex);
}

static void timer_cb(struct node_timer *timer)
{
    struct certificates *c = LIST_ENTRY(timer, struct certificates, timer);
    queue_renewal(c);
    node_timer_start(c->loop, timer, WATCH_MS);
}

static void start_cb(struct node_task *task)
{
    timer_cb(&LIST_ENTRY(task, struct certificates, start)->timer);
}

static void set_pool(struct certificates *c, struct node_pool *pool)
{
    mutex_lock(&c->mutex);
    c->pool = pool;
    mutex_unlock(&c->mutex);
}

void certificates_watch(struct tls_provider *p, struct node_loop *loop)
{
    struct certificates *c = certificates_of(p);
    if (!c)
        return;
    c->loop = loop;
    set_pool(c, pool_create(node_loop_node(loop), POOL_TLS));
    node_loop_post(loop, &c->start);
}

void certificates_stop(struct tls_provider *p)
{
    if (p)
        set_pool(certificates_of(p), NULL);
}

// ---- the provider

static struct node_tls *find(struct tls_provider *p, const char *listener)
{
    struct certificates *c = certificates_of(p);
    for (unsigned i = 0; i < c->count; i++)
        if (strcmp(c->listeners[i].use.listener, listener) == 0)
            return &c->listeners[i];
    return NULL;
}

// As in Kafka, a bad file fails a request only if that changes the listener's keys.
static int validate_listener(struct node_tls *t, const struct config_values *before,
                             const struct config_values *after, struct errmsg *msg)
{
    struct tls_settings now, next;
    struct tls_context *trial = NULL;
    tls_settings_init(&now, &t->use, before);
    tls_settings_init(&next, &t->use, after);
    int err = 0;
    if (tls_settings_fingerprint(&now) != tls_settings_fingerprint(&next)) {
        err = tls_settings_read_stores(&next, msg);
        err = err ? err : make_checked(t, &next, true, &trial, msg);
    }
    if (err)
        err_prefix(msg, "listener %s", t->use.listener);
    tls_context_unref(trial);
    tls_settings_fini(&next);
    tls_settings_fini(&now);
    return err;
}

static int validate(struct tls_provider *p, const struct config_values *before,
                    const struct config_values *after, struct errmsg *msg)
{
    struct certificates *c = certificates_of(p);
    int err = 0;
    for (unsigned i = 0; !err && i < c->count; i++)
        err = validate_listener(&c->listeners[i], before, after, msg);
    return err;
}

static void configure(struct tls_provider *p, struct config_values *dynamic)
{
    struct certificates *c = certificates_of(p);
    mutex_lock(&c->mutex);
    config_values_fini(&c->dynamic);
    c->dynamic = *dynamic;
    c->restoring |= !c->configured && dynamic->count > 0;
    c->configured = true;
    mutex_unlock(&c->mutex);
    queue_renewal(c);
}

static bool status(struct tls_provider *p, unsigned index, struct tls_status *out)
{
    struct certificates *c = certificates_of(p);
    if (index >= c->count + c->http_count)
        return false;
    mutex_lock(&c->mutex);
    *out = index < c->count ? c->listeners[index].status : c->http_status[index - c->count];
    mutex_unlock(&c->mutex);
    return true;
}

int certificates_load(const struct server_config *config, struct log_sink *log, struct tls_provider **out,
                      struct errmsg *msg)
{
    time_ms now = (time_ms)time(NULL) * 1000; // before the checks, during which a certificate may expire
    size_t room = config->listeners_count + 2;
    for (const struct mirror_credentials *m = config->mirror_credentials; m; m = m->next)
        room++;
    struct certificates *c = mem_alloc(sizeof *c);
    *c = (struct certificates){.provider = {find, validate, configure, status},
                               .log = log,
                               .period = CHAIN_PERIOD_ALWAYS,
                               .listeners = mem_calloc(room, sizeof *c->listeners),
                               .start.run = start_cb,
                               .timer.fire = timer_cb,
                               .job.work = renew_all};
    mutex_init(&c->mutex, LOCK_CERTIFICATES);
    config_values_init(&c->dynamic);
    const char *to_controllers = config->controller_listener_names[0];
    int err = 0;
    for (uint32_t i = 0; !err && i < config->listeners_count; i++) {
        const struct config_endpoint *e = &config->listeners[i];
        bool dials = slice_equal_str(e->name, to_controllers) ||
                     slice_equal_str(e->name, config->inter_broker_listener);
        err = add_listener(c,
                           (struct tls_use){&config->values, (const char *)e->name.data, e->security,
                                            .accepts = true, .dials = dials},
                           msg);
    }
    if (!err && !server_config_listener(config, to_controllers))
        err = add_listener(
            c, (struct tls_use){&config->values, to_controllers, config->controller_security, .dials = true},
            msg);
    // As on a SASL listener, only the prefixed ssl.client.auth counts, and a certificate names no user.
    if (!err && config->http.host && config->http.tls)
        err = add_listener(
            c, (struct tls_use){&config->values, HTTP_LISTENER_NAME, SECURITY_SASL_SSL, .accepts = true},
            msg);
    for (const struct mirror_credentials *m = config->mirror_credentials; !err && m; m = m->next)
        err = add_listener(c, (struct tls_use){&m->values, m->label, m->protocol, .dials = true}, msg);
    for (unsigned i = 0; !err && i < c->count; i++)
        tls_context_narrow_period(c->listeners[i].context, &c->period, now);
    c->http_count = http_stores_find(&config->values, c->http);
    look_at_http_stores(c);
    *out = !err && c->count + c->http_count > 0 ? &c->provider : NULL;
    if (!*out)
        certificates_free(&c->provider);
    return err;
}

struct chain_period certificates_period(struct tls_provider *p)
{
    return p ? certificates_of(p)->period : CHAIN_PERIOD_ALWAYS;
}

void certificates_free(struct tls_provider *p)
{
    struct certificates *c = certificates_of(p);
    if (!c)
        return;
    for (unsigned i = 0; i < c->count; i++) {
        tls_context_unref(c->listeners[i].context);
        mapping_rules_free(c->listeners[i].rules);
    }
    for (unsigned i = 0; i < c->http_count; i++)
        http_stores_fini(&c->http[i]);
    config_values_fini(&c->dynamic);
    mutex_fini(&c->mutex);
    mem_free(c->listeners);
    mem_free(c);
}

// ---- connections

SSL *certificates_session(struct node_tls *tls, const char *host)
{
    struct tls_context *context = acquire_context(tls);
    SSL *session = host ? tls_context_connect(context, host) : tls_context_accept(context);
    tls_context_unref(context);
    return session;
}

const struct mapping_rules *certificates_rules(const struct node_tls *tls)
{
    return tls->rules;
}
