// SPDX-License-Identifier: Apache-2.0
// The login state of a connection on a SASL listener; see login.h.
#include "core/server/request/login.h"

#include "core/base/bytes.h"
#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/base/time_limit.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/protocol/gen/sasl_authenticate_request.h"
#include "core/protocol/gen/sasl_authenticate_response.h"
#include "core/protocol/gen/sasl_handshake_request.h"
#include "core/protocol/gen/sasl_handshake_response.h"
#include "core/security/audit.h"
#include "core/security/delegation_token.h"
#include "core/server/request/request_conn.h"
#include "core/controller/security/node_logins.h"

#define SMALL_FRAME_BYTES 16384 // before a login; only bearer tokens and Kerberos tickets can be larger
#define GREETINGS_MAX 8         // ApiVersions attempts, whose responses a client might never read
#define RENEWAL_GAP_US 1000000  // least time between two re-authentications
#define SESSION_MS_MAX                                                                                       \
    (INT64_C(1) << 42)           // over a century; keeps sums of nanoseconds in clients from overflowing
#define REFUSED_TOPICS_MAX 64    // listed in the refusal of a Metadata request
#define FAILURE_LINES_MAX 20     // in REFUSED_LOG_PERIOD_US
#define JOBS_MAX 4096            // of a listener; they outlive their connections
#define CREDENTIAL_CHECK_MS 1000 // how long a connection may outlive its SCRAM credential or delegation token
#define GSS_TOKEN_TAG 0x60       // the first byte of a ticket (RFC 2743, section 3.1), and of no API key

enum login_state { LOGIN_NEW, LOGIN_GREETED, LOGIN_EXCHANGE, LOGIN_SESSION, LOGIN_FAILED };

struct login {
    struct request_conn *conn;       // whose
    struct login_listener *listener; // its settings
    enum login_state state;          // see login.h
    enum sasl_mechanism mechanism;   // SASL_MECHANISMS before the handshake
    struct sasl_server *exchange;    // during one, unless a job has it
    bool bare;                       // SaslHandshake v0 or none: the messages have no Kafka headers
    uint8_t greetings;               // ApiVersions requests so far
    char *user;                      // NULL before the first success
    char *token;                     // id of the delegation token behind the session; may be NULL
    log_offset began_at;             // of the metadata with which the last exchange began
    uint64_t key_start;              // the first bytes of the SCRAM credential's stored key
    mono_us session_end;             // 0: never
    mono_us next_renewal;            // no re-authentication before this time
    struct time_limit limit;         // of the first login
    struct node_timer timer; // the first login's deadline, the failure delay or the credential's check
};

static struct node_loop *loop_of(const struct login *l)
{
    return l->conn->loop->loop;
}

static struct login *login_of(const struct request *rq)
{
    return rq->conn ? rq->conn->login : NULL;
}

static int report(struct login *l, const char *reason)
{
    const struct request_conn *c = l->conn;
    struct slice user = l->user || !l->exchange ? slice_str(l->user) : l->exchange->user;
    uint32_t dropped = 0;
    if (log_limit_allow(&l->listener->failures, node_now(loop_of(l)), REFUSED_LOG_PERIOD_US,
                        FAILURE_LINES_MAX, &dropped))
        log_warn(c->loop->log, "sasl", "authentication failed",
                 "listener=%s client=%s mechanism=%s user=%s reason=\"%s\" suppressed=%u", c->listener->name,
                 c->host, l->mechanism < SASL_MECHANISMS ? sasl_mechanism_name(l->mechanism) : "-",
                 user.len > 0 ? AUDIT_TEXT(user) : "-", reason, dropped);
    return ERR_LOGIN;
}

static void free_exchange(struct sasl_server *x)
{
    if (x)
        sasl_server_fini(x);
    mem_free(x);
}

// `reason` is NULL if it has been reported already.
static void fail(struct login *l, const char *reason)
{
    if (reason)
        (void)report(l, reason);
    l->state = LOGIN_FAILED;
    node_conn_pause(l->conn->conn);
    node_timer_start(loop_of(l), &l->timer, l->listener->failure_delay_ms);
}

// A controller goes by its own log until the committed metadata has caught up with that or replaced it.
static const struct image *credentials(struct login_listener *listener, const struct image *committed)
{
    struct image *stored = listener->stored;
    if (!stored)
        return committed;
    if (!committed || image_metadata_version(committed) == 0 ||
        (image_offset(committed) < image_offset(stored) && image_epoch(committed) <= image_epoch(stored)))
        return stored;
    image_unref(stored);
    listener->stored = NULL;
    return committed;
}

static const struct image *image_of(const struct login *l)
{
    const struct request view = {.listener = l->conn->listener, .loop = l->conn->loop};
    if (view.listener->controller && !view.listener->controller_node) // it has stopped
        return NULL;
    return credentials(l->listener, request_image(&view));
}

// An operator who fears a leak deletes the user and creates it again at once, so both may lie between two
// checks. A credential that a restore has brought back unchanged is still the same one.
static bool credential_is_gone(const struct login *l, const struct image *image)
{
    if (!l->user || l->token || !image || !sasl_is_scram(l->mechanism))
        return false;
    const struct image_scram *now = image_scram(image, (int8_t)l->mechanism, slice_str(l->user));
    return !now ||
           (now->absent_until > l->began_at && (now->stored_key.len < sizeof l->key_start ||
                                                bytes_load_be64(now->stored_key.data) != l->key_start));
}

bool login_user_is_gone(const struct request *rq)
{
    const struct login *l = login_of(rq);
    return l && credential_is_gone(l, request_image(rq));
}

// If the nodes' own user is deleted by force, only their open connections can carry the repair.
static bool is_of_node(const struct login *l, const struct image *image)
{
    const struct request_conn *c = l->conn;
    return (c->listener->controller || l->listener->between_brokers) &&
           node_standing_of(image, NULL, c->listener->controller ? TO_CONTROLLERS : TO_BROKERS, &c->ctx) ==
               STANDING_NODE;
}

static bool has_valid_token(const struct login *l)
{
    const struct image *image = image_of(l);
    const struct image_token *token = image ? image_token(image, slice_str(l->token)) : NULL;
    return token && node_wall(node_loop_node(loop_of(l))) < token_end(token);
}

// Why a connection that has not failed must end now; NULL if it may go on.
static const char *reason_to_end(const struct login *l)
{
    if (!l->user)
        return "no login within kraft.sasl.login.timeout.ms";
    if (l->token)
        return has_valid_token(l) ? NULL : "the delegation token has ended";
    const struct image *image = image_of(l);
    return credential_is_gone(l, image) && !is_of_node(l, image) ? "the user's credential was deleted" : NULL;
}

static void timer_cb(struct node_timer *t)
{
    struct login *l = LIST_ENTRY(t, struct login, timer);
    const char *reason = l->state == LOGIN_FAILED ? NULL : reason_to_end(l);
    if (l->state != LOGIN_FAILED && !reason) {
        node_timer_start(loop_of(l), t, CREDENTIAL_CHECK_MS);
        return;
    }
    if (reason)
        (void)report(l, reason);
    else if (l->conn->out.len > 0 && !l->conn->broken)
        node_conn_send(l->conn->conn, &l->conn->out);
    node_conn_close(l->conn->conn, true);
}

static void limit_frames(struct login *l)
{
    uint32_t limit = l->listener->login_frame_bytes;
    bool ticket = l->mechanism == SASL_MECHANISMS ? l->listener->policy.enabled[SASL_GSSAPI]
                                                  : l->mechanism == SASL_GSSAPI;
    bool small = l->mechanism != SASL_OAUTHBEARER && !ticket && limit > SMALL_FRAME_BYTES;
    node_conn_set_frame_limit(l->conn->conn, small ? SMALL_FRAME_BYTES : limit);
}

bool login_is_pending(const struct request_conn *c)
{
    return c->login && !c->login->user && c->login->state != LOGIN_FAILED;
}

void login_hold(struct request_conn *c, bool held)
{
    if (login_is_pending(c))
        time_limit_hold(&c->login->limit, loop_of(c->login), &c->login->timer, held);
}

void login_open(struct request_conn *c)
{
    struct login *l = c->login = mem_alloc(sizeof *l);
    *l = (struct login){
        .conn = c, .listener = c->listener->login, .mechanism = SASL_MECHANISMS, .timer.fire = timer_cb};
    limit_frames(l);
    node_conn_allow_magic(c->conn, false);
    l->limit.left_us = l->listener->timeout_ms * 1000ULL;
    login_hold(c, false);
}

void login_close(struct request_conn *c)
{
    struct login *l = c->login;
    if (!l)
        return;
    node_timer_stop(loop_of(l), &l->timer);
    free_exchange(l->exchange);
    mem_free(l->token);
    mem_free(l->user);
    mem_free(l);
    c->login = NULL;
}

bool login_is_valid(const struct request_conn *c)
{
    const struct login *l = c->login;
    return l->state == LOGIN_SESSION && (l->session_end == 0 || node_now(loop_of(l)) < l->session_end);
}

bool login_has_failed(const struct request_conn *c)
{
    return c->login->state == LOGIN_FAILED;
}

// Gives a bare message the form of SaslAuthenticate v0, so that it takes the same path.
static void wrap_bare_message(struct request *rq)
{
    enum { HEADER_BYTES = 10, LENGTH_BYTES = 4 }; // key, version 0, correlation 0, empty client id
    size_t size = HEADER_BYTES + LENGTH_BYTES + rq->frame.len;
    uint8_t *frame = arena_zalloc(&rq->arena, size);
    bytes_store_be16(frame, KP_API_SASL_AUTHENTICATE);
    bytes_store_be32(frame + HEADER_BYTES, (uint32_t)rq->frame.len);
    memcpy(frame + HEADER_BYTES + LENGTH_BYTES, rq->frame.data, rq->frame.len);
    rq->frame = slice_of(frame, size);
}

static enum kafka_error begin_exchange(struct login *l, struct slice name, bool bare)
{
    enum sasl_mechanism mechanism;
    if (!sasl_mechanism_find(name, &mechanism) || !l->listener->policy.enabled[mechanism]) {
        fail(l, "the client's mechanism is not in sasl.enabled.mechanisms");
        return KE_UNSUPPORTED_SASL_MECHANISM;
    }
    if (l->user)
        l->next_renewal = node_now(loop_of(l)) + RENEWAL_GAP_US;
    else
        l->mechanism = mechanism;
    l->state = LOGIN_EXCHANGE;
    l->bare = bare;
    l->exchange = mem_alloc(sizeof *l->exchange);
    *l->exchange = (struct sasl_server){.policy = &l->listener->policy, .mechanism = mechanism};
    node_random(node_loop_node(loop_of(l)), l->exchange->random, sizeof l->exchange->random);
    limit_frames(l);
    return KE_NONE;
}

// franz-go and sarama send their Kerberos ticket without a handshake, as clients of Kafka 0.9 did.
static bool is_unannounced_ticket(const struct login *l, struct slice frame)
{
    return (l->state == LOGIN_NEW || l->state == LOGIN_GREETED) && l->listener->policy.enabled[SASL_GSSAPI] &&
           frame.len > 0 && frame.data[0] == GSS_TOKEN_TAG;
}

int login_screen(struct request *rq)
{
    struct login *l = rq->conn->login;
    if (login_is_valid(rq->conn))
        return 0;
    if (is_unannounced_ticket(l, rq->frame))
        (void)begin_exchange(l, slice_str(sasl_mechanism_name(SASL_GSSAPI)), true);
    if (l->state == LOGIN_EXCHANGE) {
        if (l->bare)
            wrap_bare_message(rq);
        return 0;
    }
    bool fits = l->user || rq->frame.len <= SMALL_FRAME_BYTES;
    int api = fits && rq->frame.len >= 2 ? bytes_load_be16(rq->frame.data) : -1;
    if (api == KP_API_SASL_HANDSHAKE && l->state != LOGIN_FAILED)
        return 0;
    if (api == KP_API_API_VERSIONS && l->state == LOGIN_NEW && l->greetings++ < GREETINGS_MAX)
        return 0;
    if (l->state == LOGIN_SESSION)
        return report(l, "the session ended and the client did not re-authenticate");
    return report(l, "a request before the login; check the client's security.protocol");
}

// KafkaJS overlooks the status of a refused token, and shows this error instead.
static void refuse_metadata(struct request *rq)
{
    const struct kp_metadata_request *in = REQUEST_DECODE(rq, metadata_request);
    if (!in)
        return;
    struct kp_metadata_response out;
    kp_metadata_response_init(&out);
    out.error_code = KE_ILLEGAL_SASL_STATE;
    out.topics = arena_zalloc(&rq->arena, REFUSED_TOPICS_MAX * sizeof *out.topics);
    for (; out.topics_count < in->topics_count && out.topics_count < REFUSED_TOPICS_MAX; out.topics_count++) {
        out.topics[out.topics_count].name = in->topics[out.topics_count].name;
        out.topics[out.topics_count].error_code = out.error_code;
    }
    REQUEST_REPLY(rq, metadata_response, &out);
}

static void refuse_request(struct request *rq)
{
    const struct kp_message_type *type = kp_message_of_api(rq->api_key, KP_RESPONSE);
    void *out = arena_alloc(&rq->arena, type->size);
    kp_message_init(type, out);
    int16_t *code = kp_message_field(type, out, "errorCode");
    if (!code) { // an empty response could pass for a success
        request_reply_none(rq);
        return;
    }
    *code = KE_ILLEGAL_SASL_STATE;
    request_reply_end(rq, kp_message_encode(type, out, request_reply_begin(rq), rq->version));
}

bool login_refuse_interruption(struct request *rq)
{
    struct login *l = login_of(rq);
    if (!l || l->state != LOGIN_EXCHANGE || rq->api_key == KP_API_SASL_AUTHENTICATE)
        return false;
    fail(l, l->exchange->refusal ? NULL : "another request interrupted the login");
    if (rq->api_key == KP_API_METADATA && rq->frame.len <= SMALL_FRAME_BYTES)
        refuse_metadata(rq);
    else
        refuse_request(rq);
    return true;
}

void login_note_versions(struct request *rq)
{
    struct login *l = login_of(rq);
    if (l && l->state == LOGIN_NEW)
        l->state = LOGIN_GREETED;
}

static bool may_begin(const struct login *l)
{
    return l &&
           (l->state != LOGIN_SESSION || (l->session_end != 0 && node_now(loop_of(l)) >= l->next_renewal));
}

void login_handshake(struct request *rq)
{
    const struct kp_sasl_handshake_request *in = REQUEST_DECODE(rq, sasl_handshake_request);
    if (!in)
        return;
    struct login *l = login_of(rq);
    // Clients retry a closed connection, but give up after an authentication error.
    if (may_begin(l) && slice_equal_str(in->mechanism, sasl_mechanism_name(SASL_OAUTHBEARER)) &&
        !oauth_validator_is_ready(&l->listener->policy.oauth)) {
        fail(l, "the node has not fetched the provider's key set yet");
        request_reply_none(rq);
        return;
    }
    struct slice names[SASL_MECHANISMS];
    struct kp_sasl_handshake_response out = {.error_code = KE_ILLEGAL_SASL_STATE, .mechanisms = names};
    if (may_begin(l)) {
        out.error_code = (int16_t)begin_exchange(l, in->mechanism, rq->version == 0);
        for (enum sasl_mechanism m = 0; m < SASL_MECHANISMS; m++)
            if (l->listener->policy.enabled[m])
                names[out.mechanisms_count++] = slice_str(sasl_mechanism_name(m));
    }
    REQUEST_REPLY(rq, sasl_handshake_response, &out);
}

// Returns the session's lifetime, or 0 if it has none.
static int64_t begin_session(struct login *l, time_ms wall)
{
    struct request_conn *c = l->conn;
    int64_t lifetime = l->listener->policy.session_ms[l->mechanism], left = l->exchange->expires - wall;
    if (l->exchange->expires != 0 && (lifetime <= 0 || left < lifetime))
        lifetime = left > 0 ? left : 1;
    lifetime = lifetime < 0 ? 0 : lifetime > SESSION_MS_MAX ? SESSION_MS_MAX : lifetime;
    l->state = LOGIN_SESSION;
    l->session_end = lifetime > 0 ? node_now(loop_of(l)) + (mono_us)lifetime * 1000 : 0;
    node_conn_set_frame_limit(c->conn, l->listener->frame_bytes);
    bool first = !l->user;
    if (first) {
        l->user = slice_dup_str(l->exchange->user);
        c->ctx.principal_name = slice_str(l->user);
    }
    mem_free(l->token);
    l->token = l->exchange->scram.token ? slice_dup_str(l->exchange->scram.user) : NULL;
    c->ctx.token_authenticated = l->token != NULL;
    node_timer_stop(loop_of(l), &l->timer);
    l->key_start = bytes_load_be64(l->exchange->scram.keys.stored_key);
    if (sasl_is_scram(l->mechanism))
        node_timer_start(loop_of(l), &l->timer, CREDENTIAL_CHECK_MS);
    if (first || l->token) // a connection of the quorum would outlive its token
        node_conn_allow_magic(c->conn, c->listener->controller && !l->token);
    log_debug(c->loop->log, "sasl", "authenticated", "listener=%s client=%s mechanism=%s user=%s",
              c->listener->name, c->host, sasl_mechanism_name(l->mechanism),
              AUDIT_TEXT(c->ctx.principal_name));
    return lifetime;
}

// `reported`: an earlier step has found the reason for a refusal.
static void answer_step(struct login *l, struct request *rq, enum sasl_step step, bool reported)
{
    struct sasl_server *x = l->exchange;
    struct kp_sasl_authenticate_response out = {.error_message = SLICE_LIT(""), .auth_bytes = SLICE_LIT("")};
    if (x->mechanism != l->mechanism ||
        (step == SASL_ACCEPTED && l->user && !slice_equal_str(x->user, l->user))) {
        step = SASL_REFUSED;
        x->refusal = "re-authentication cannot change the user or the mechanism";
        x->reply = slice_str(x->refusal);
    }
    if (x->refusal && !reported) // at once: a client with a bad token may leave before the exchange ends
        (void)report(l, x->refusal);
    if (step == SASL_REFUSED || step == SASL_DROPPED) {
        out.error_code = KE_SASL_AUTHENTICATION_FAILED;
        out.error_message = arena_dup_slice(&rq->arena, x->reply);
        fail(l, NULL);
    } else {
        out.auth_bytes = arena_dup_slice(&rq->arena, x->reply);
        out.session_lifetime_ms =
            step == SASL_ACCEPTED ? begin_session(l, node_wall(node_loop_node(loop_of(l)))) : 0;
    }
    if (step != SASL_CONTINUE) {
        free_exchange(x);
        l->exchange = NULL;
    }
    // Without SaslAuthenticate, nothing answers a Kerberos client's last message.
    bool silent = l->mechanism == SASL_GSSAPI && step == SASL_ACCEPTED;
    if (!l->bare && step != SASL_DROPPED)
        REQUEST_REPLY(rq, sasl_authenticate_response, &out);
    else if (out.error_code == KE_NONE && !silent)
        request_reply_raw(rq, out.auth_bytes);
    else
        request_reply_none(rq);
}

// A first step on the pool. The connection is paused meanwhile, and may close.
struct login_job {
    struct node_job job;
    struct request *rq;           // holds the job and the message
    struct sasl_server *exchange; // owned
    const struct image *image;    // one reference; may be NULL
    struct slice message;
    time_ms wall;
    enum sasl_step step; // the result
};

static void step_work(struct node_job *job)
{
    struct login_job *j = LIST_ENTRY(job, struct login_job, job);
    j->exchange->may_block = true;
    j->step = sasl_server_step(j->exchange, j->message, j->image, j->wall);
    j->exchange->may_block = false;
}

static void step_done(struct node_job *job)
{
    struct login_job *j = LIST_ENTRY(job, struct login_job, job);
    struct login *l = login_of(j->rq);
    atomic_fetch_sub(&j->rq->listener->login->jobs, 1);
    image_unref(j->image);
    if (l) {
        l->exchange = j->exchange;
        answer_step(l, j->rq, j->step, false);
    } else {
        free_exchange(j->exchange);
        request_abandon(j->rq);
    }
}

static void take_message(struct login *l, struct request *rq, struct slice message)
{
    const struct image *image = image_of(l);
    time_ms wall = node_wall(node_loop_node(loop_of(l)));
    bool reported = l->exchange->refusal != NULL;
    if (image && !l->exchange->challenged)
        l->began_at = image_offset(image);
    enum sasl_step step = sasl_server_step(l->exchange, message, image, wall);
    if (step == SASL_BLOCKS && atomic_load(&l->listener->jobs) >= JOBS_MAX) {
        l->exchange->refusal = "too many logins are waiting";
        step = SASL_DROPPED;
    }
    if (step != SASL_BLOCKS) {
        answer_step(l, rq, step, reported);
        return;
    }
    struct login_job *j = arena_alloc(&rq->arena, sizeof *j);
    *j = (struct login_job){.job = {.work = step_work, .done = step_done, .loop = loop_of(l)},
                            .rq = rq,
                            .exchange = l->exchange,
                            .image = image ? image_ref(image) : NULL,
                            .message = message,
                            .wall = wall};
    l->exchange = NULL;
    atomic_fetch_add(&l->listener->jobs, 1);
    node_pool_run(l->listener->pool, &j->job);
}

void login_authenticate(struct request *rq)
{
    const struct kp_sasl_authenticate_request *in = REQUEST_DECODE(rq, sasl_authenticate_request);
    if (!in)
        return;
    struct login *l = login_of(rq);
    if (l && l->state == LOGIN_EXCHANGE) {
        take_message(l, rq, in->auth_bytes);
        return;
    }
    const struct kp_sasl_authenticate_response out = {
        .error_code = KE_ILLEGAL_SASL_STATE,
        .error_message = l ? SLICE_LIT("The connection is already authenticated.")
                           : SLICE_LIT("This listener does not use SASL."),
        .auth_bytes = SLICE_LIT("")};
    REQUEST_REPLY(rq, sasl_authenticate_response, &out);
}
