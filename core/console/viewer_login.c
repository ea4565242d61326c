// SPDX-License-Identifier: Apache-2.0
// /api/v1/login: checks a viewer's password or token by the SASL exchange that a client would run.
//
// The exchange runs on the console's pool. An attempt is charged first and refunded if it succeeds, so
// parallel guesses count too. Behind a proxy all viewers have one address, so the small allowance is that of
// a user at an address, and the address as a whole has a larger one. Every failure takes the same time and
// gets the same text.
#include "core/base/address.h"
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/monitor/reply.h"
#include "core/console/viewer.h"
#include "core/security/audit.h"
#include "core/security/scan.h"

#define LOGINS_MAX 16              // in progress
#define FAILURE_US (SECOND_US / 4) // from the request to the refusal
#define FAILURE_LINES_MAX 20       // in FAILURE_LINES_US
#define FAILURE_LINES_US (10 * SECOND_US)
#define IPV6_NETWORK_BYTES 8 // one machine usually has a whole /64

// So many failures are allowed at once, and then one in each interval.
static const struct {
    unsigned at_once;
    mono_us interval;
} allowances[VIEWER_ALLOWANCES] = {
    [VIEWER_OF_USER] = {5, 10 * SECOND_US}, [VIEWER_OF_ADDRESS] = {50, SECOND_US}};

struct attempt {
    struct monitor *monitor;
    struct http_call *call;
    const struct image *image; // one reference
    struct arena arena;
    struct slice user, secret; // `user` is null for a token
    mono_us started;
    struct node_job job;
    struct node_timer delay;
    struct sasl_server exchange; // the last one
    bool accepted;
    struct slice known_user; // for the log; an unknown name may be a password
    const char *refusal;     // for the log
};

static enum sasl_step step(struct attempt *a, struct slice message)
{
    return sasl_server_step(&a->exchange, message, image_visible(a->image), node_wall(a->monitor->opts.node));
}

static bool try_scram(struct attempt *a)
{
    struct scram_exchange client = {.arena = &a->arena,
                                    .mechanism = (enum scram_mechanism)a->exchange.mechanism};
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct slice proof;
    return step(a, scram_write_client_first(&client, a->user, SLICE_LIT("console"))) == SASL_CONTINUE &&
           scram_read_server_first(&client, a->exchange.reply) &&
           scram_salt_password(client.mechanism, a->secret, client.salt, client.iterations, salted) &&
           scram_write_client_final(&client, salted, &proof) && step(a, proof) == SASL_ACCEPTED;
}

static bool try_mechanism(struct attempt *a, const struct sasl_policy *policy, enum sasl_mechanism mechanism)
{
    arena_fini(&a->exchange.arena);
    a->exchange = (struct sasl_server){.policy = policy, .mechanism = mechanism};
    node_random(a->monitor->opts.node, a->exchange.random, sizeof a->exchange.random);
    if (sasl_is_scram(mechanism))
        return try_scram(a);
    struct strbuf message = {0};
    if (mechanism == SASL_OAUTHBEARER) {
        strbuf_printf(&message, "n,,\001auth=Bearer " SLICE_FMT "\001\001", SLICE_ARG(a->secret));
    } else {
        strbuf_add_char(&message, '\0');
        strbuf_add_slice(&message, a->user);
        strbuf_add_char(&message, '\0');
        strbuf_add_slice(&message, a->secret);
    }
    bool accepted = step(a, arena_dup_slice(&a->arena, strbuf_slice(&message))) == SASL_ACCEPTED;
    strbuf_fini(&message);
    return accepted;
}

static void check_work(struct node_job *job)
{
    struct attempt *a = LIST_ENTRY(job, struct attempt, job);
    for (uint32_t i = 0; i < a->monitor->config->listeners_count; i++) {
        const struct sasl_policy *policy = viewer_policy(a->monitor, i);
        for (enum sasl_mechanism k = 0; policy && k < SASL_MECHANISMS; k++) {
            if (!policy->enabled[k] || k == SASL_GSSAPI || (k == SASL_OAUTHBEARER) != slice_is_null(a->user))
                continue;
            a->accepted = try_mechanism(a, policy, k);
            if (a->accepted)
                return;
            if (a->known_user.len == 0 && a->exchange.refusal) {
                a->known_user = arena_dup_slice(&a->arena, a->exchange.user);
                a->refusal = arena_printf(&a->arena, "%s", a->exchange.refusal);
            }
        }
    }
}

// A token stands for its user, who is not known yet.
static mono_us *allowance_of(const struct attempt *a, int kind)
{
    uint8_t address[16] = {0};
    (void)address_parse(slice_str(a->call->client), address);
    struct slice who = slice_is_null(a->user) ? a->secret : a->user;
    uint64_t hash = hash_bytes(address, IPV6_NETWORK_BYTES) ^
                    (kind == VIEWER_OF_USER ? hash_bytes(who.data, who.len) : 0);
    return &a->monitor->viewers->attempts_paid[kind][hash % VIEWER_ALLOWANCE_SLOTS];
}

// Returns 0 after charging the attempt, or the seconds until it would be allowed.
static int charge(const struct attempt *a)
{
    mono_us now = a->started;
    for (int kind = 0; kind < VIEWER_ALLOWANCES; kind++) {
        mono_us paid = *allowance_of(a, kind),
                limit = now + (allowances[kind].at_once - 1) * allowances[kind].interval;
        if (paid > limit)
            return (int)((paid - limit) / SECOND_US) + 1;
    }
    for (int kind = 0; kind < VIEWER_ALLOWANCES; kind++) {
        mono_us *paid = allowance_of(a, kind);
        *paid = (*paid > now ? *paid : now) + allowances[kind].interval;
    }
    return 0;
}

static void attempt_free(struct attempt *a)
{
    a->monitor->viewers->logins--;
    image_unref(a->image);
    arena_fini(&a->exchange.arena);
    arena_fini(&a->arena);
    mem_free(a);
}

static void refuse_cb(struct node_timer *t)
{
    struct attempt *a = LIST_ENTRY(t, struct attempt, delay);
    reply_error(a->call, 403, "login_failed", "%s",
                slice_is_null(a->user) ? "The token was refused." : "Wrong user name or password.");
    attempt_free(a);
}

static void checked_cb(struct node_job *job)
{
    struct attempt *a = LIST_ENTRY(job, struct attempt, job);
    struct monitor *m = a->monitor;
    mono_us now = monitor_now(m), due = a->started + FAILURE_US;
    uint32_t suppressed = 0;
    if (a->accepted) {
        for (int kind = 0; kind < VIEWER_ALLOWANCES; kind++)
            *allowance_of(a, kind) -= allowances[kind].interval;
        viewer_begin_session(m, a->call, &a->exchange, a->image);
        attempt_free(a);
        return;
    }
    if (log_limit_allow(&m->viewers->failures, now, FAILURE_LINES_US, FAILURE_LINES_MAX, &suppressed))
        log_warn(m->server->log, "sasl", "authentication failed",
                 "listener=" HTTP_LISTENER_NAME " client=%s user=%s reason=\"%s\" suppressed=%u",
                 a->call->client, a->known_user.len > 0 ? AUDIT_TEXT(a->known_user) : "-", a->refusal,
                 suppressed);
    node_timer_start(m->loop, &a->delay, due > now ? (due - now) / 1000 : 0);
}

static bool read_credentials(struct attempt *a)
{
    struct slice header = slice_str(a->call->viewer);
    if (scan_prefix(&header, "Bearer ")) {
        a->secret = header;
        return true;
    }
    uint8_t *decoded = arena_alloc(&a->arena, BASE64_DECODED_BYTES(header.len) + 1);
    size_t len = 0;
    if (!scan_prefix(&header, "Basic ") || !base64_decode(BASE64_STANDARD, header, decoded, &len) ||
        memchr(decoded, '\0', len))
        return false;
    a->secret = slice_of(decoded, len);
    a->user = scan_until(&a->secret, ':');
    return scan_prefix(&a->secret, ":") && a->user.len > 0;
}

void viewer_log_in(struct monitor *m, struct http_call *call)
{
    if (!viewer_may_log_in(m, call))
        return;
    struct viewers *v = viewers_of(m);
    struct attempt *a = mem_alloc(sizeof *a);
    *a = (struct attempt){.monitor = m,
                          .call = call,
                          .image = image_ref(m->image),
                          .started = monitor_now(m),
                          .job = {.work = check_work, .done = checked_cb, .loop = m->loop},
                          .delay.fire = refuse_cb,
                          .refusal = "no enabled mechanism takes this kind of credential"};
    v->logins++;
    if (!read_credentials(a)) {
        reply_error(call, 400, "malformed",
                    "Send \"Kraft-Viewer: Basic BASE64(USER:PASSWORD)\" or \"Kraft-Viewer: Bearer TOKEN\".");
        attempt_free(a);
        return;
    }
    int wait_seconds = v->logins > LOGINS_MAX ? 1 : charge(a);
    if (wait_seconds > 0) {
        reply_error(call, 429, "throttled", "There were too many login attempts. Try again in %d s.",
                    wait_seconds);
        attempt_free(a);
        return;
    }
    node_pool_run(m->pool, &a->job);
}
