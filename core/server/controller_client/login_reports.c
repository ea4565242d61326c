// SPDX-License-Identifier: Apache-2.0
// Sends ReportLogins to the active controller, and DescribeLogin to the node's own broker.
#include "core/server/controller_client/login_reports.h"

#include "core/base/mem.h"
#include "core/controller/security/node_logins.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_login_request.h"
#include "core/protocol/gen/describe_login_response.h"
#include "core/protocol/gen/errors.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/link/broker_client.h"

#define TIMEOUT_MS 10000
#define RETRY_MS 500
#define ANSWER_BYTES_MAX 65536 // of ApiVersions and DescribeLogin

struct login_reports {
    struct login_reports_opts opts;
    struct image *image; // the newest; NULL before the first
    // What the next report says. `user` and `host` lie in the options or in the arena.
    struct kp_report_logins_request_login logins[NODE_LISTENER_KINDS];
    struct arena arena;
    bool due;       // the controller may not have that yet
    bool in_flight; // `report` is with the channel
    struct channel_request report;
    struct broker_client client;
    struct broker_request question;
    struct node_timer pause; // after a failure of either request
};

static void step(struct login_reports *r);

// A controller logs in to brokers only to notice their crashes sooner, which it can do without.
static enum node_listener_kind last_listener(const struct login_reports *r)
{
    return r->opts.to_brokers ? TO_BROKERS : TO_CONTROLLERS;
}

static void pause_cb(struct node_timer *t)
{
    step(LIST_ENTRY(t, struct login_reports, pause));
}

// ---- the report

static int encode_report(struct channel_request *request, int16_t version, struct arena *arena,
                         struct rope *out)
{
    struct login_reports *r = LIST_ENTRY(request, struct login_reports, report);
    struct kp_report_logins_request_login logins[NODE_LISTENER_KINDS];
    struct kp_report_logins_request q = {.node_id = r->opts.id, .logins = logins};
    for (enum node_listener_kind k = 0; k <= last_listener(r); k++)
        if (r->opts.names_matter || r->logins[k].mechanism != 0)
            logins[q.logins_count++] = r->logins[k];
    return kp_report_logins_request_encode(&q, out, version);
}

static enum channel_verdict report_answered(struct channel_request *request, int err, const void *response,
                                            struct slice body)
{
    struct login_reports *r = LIST_ENTRY(request, struct login_reports, report);
    const struct kp_report_logins_response *answer = response;
    if (answer && answer->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    bool taken = answer && answer->error_code == KE_NONE;
    r->in_flight = false;
    r->due = r->due || !taken;
    node_timer_start(r->opts.loop, &r->pause, taken ? 0 : RETRY_MS);
    return CHANNEL_DONE;
}

static void send_report(struct login_reports *r)
{
    r->report = (struct channel_request){.api = KP_API_REPORT_LOGINS,
                                         .timeout_ms = TIMEOUT_MS,
                                         .encode = encode_report,
                                         .answer = report_answered};
    r->due = false;
    r->in_flight = true;
    controller_channel_send(r->opts.channel, &r->report);
}

// ---- the question

static bool locate(struct broker_client *c, broker_id id, uint32_t *cursor, struct broker_address *out)
{
    const struct login_reports *r = c->opts.data;
    return broker_client_find_listener(c, image_broker(r->image, id), cursor, out);
}

static void question_answered(struct broker_request *request, const struct broker_response *response)
{
    struct login_reports *r = LIST_ENTRY(request, struct login_reports, question);
    const struct kp_describe_login_response *answer = response->message;
    if (!answer || answer->error_code != KE_NONE || answer->guard == GUARD_UNKNOWN) {
        node_timer_start(r->opts.loop, &r->pause, RETRY_MS);
        return;
    }
    r->logins[TO_BROKERS].user = arena_dup_slice(&r->arena, answer->user);
    r->logins[TO_BROKERS].host = arena_dup_slice(&r->arena, answer->host);
    r->logins[TO_BROKERS].guard = answer->guard;
    r->due = true;
    broker_client_close(&r->client);
    step(r);
}

static void ask_own_broker(struct login_reports *r)
{
    static const struct kp_describe_login_request empty;
    const struct image_broker *self = image_broker(r->image, r->opts.id);
    if (!self || self->fenced || broker_request_is_active(&r->question))
        return;
    r->question = (struct broker_request){
        .api = KP_API_DESCRIBE_LOGIN, .broker = r->opts.id, .message = &empty, .done = question_answered};
    (void)broker_client_send(&r->client, &r->question);
}

// ---- what is due

static void step(struct login_reports *r)
{
    if (node_timer_running(&r->pause))
        return;
    if (r->due && !r->in_flight)
        send_report(r);
    if (r->opts.to_brokers && r->logins[TO_BROKERS].guard == GUARD_UNKNOWN)
        ask_own_broker(r);
}

// Images share a credential until it changes.
static void check_password(struct login_reports *r, const struct image *image, enum node_listener_kind k)
{
    const struct scram_login *own = &r->opts.logins[k];
    if (own->mechanism == 0)
        return;
    const struct image_scram *credential = image_scram(image, own->mechanism, slice_str(own->user));
    if (r->image && credential == image_scram(r->image, own->mechanism, slice_str(own->user)))
        return;
    r->logins[k].stamp = credential_stamp(credential);
    r->logins[k].matches = credential_matches(credential, own->password);
    r->due = true;
}

static void check_passwords(struct login_reports *r, const struct image *image)
{
    const struct scram_login *failing = NULL;
    for (enum node_listener_kind k = 0; k <= last_listener(r); k++) {
        check_password(r, image, k);
        if (r->logins[k].mechanism != 0 && !r->logins[k].matches)
            failing = &r->opts.logins[k];
    }
    atomic_store(r->opts.failing, failing);
}

static bool is_listed(const struct login_reports *r, const struct image *image)
{
    struct node_login stored;
    return node_login_find(image, r->opts.id, TO_CONTROLLERS, &stored) ||
           node_login_find(image, r->opts.id, TO_BROKERS, &stored);
}

void login_reports_image(struct login_reports *r, const struct image *image)
{
    if (!r || image_metadata_version(image) == 0)
        return;
    check_passwords(r, image);
    // The entries may be those of an earlier process, or may have gone with the node's registration.
    if (is_listed(r, image) != (r->image && is_listed(r, r->image)))
        r->due = true;
    image_unref(r->image);
    r->image = image_ref(image);
    step(r);
}

struct login_reports *login_reports_create(const struct login_reports_opts *opts)
{
    struct login_reports *r = mem_alloc(sizeof *r);
    *r = (struct login_reports){.opts = *opts, .due = opts->names_matter, .pause.fire = pause_cb};
    arena_init(&r->arena);
    for (enum node_listener_kind k = 0; k < NODE_LISTENER_KINDS; k++)
        r->logins[k] = (struct kp_report_logins_request_login){
            .listener = (int8_t)k,
            .mechanism = opts->logins[k].mechanism,
            .user = slice_str(opts->logins[k].user ? opts->logins[k].user : ""),
            .host = SLICE_LIT(""),
            .guard = opts->names_matter ? GUARD_UNKNOWN : GUARD_NONE};
    broker_client_init(&r->client, &(struct broker_client_opts){.loop = opts->loop,
                                                                .client_id = "kraft-login",
                                                                .security = opts->to_brokers,
                                                                .connect_timeout_ms = TIMEOUT_MS,
                                                                .handshake_timeout_ms = TIMEOUT_MS,
                                                                .response_timeout_ms = TIMEOUT_MS,
                                                                .frame_bytes_max = ANSWER_BYTES_MAX,
                                                                .decoded_bytes_max = ANSWER_BYTES_MAX,
                                                                .locate = locate,
                                                                .data = r});
    return r;
}

void login_reports_free(struct login_reports *r)
{
    if (!r)
        return;
    if (r->in_flight)
        controller_channel_cancel(r->opts.channel, &r->report);
    broker_client_close(&r->client);
    node_timer_stop(r->opts.loop, &r->pause);
    image_unref(r->image);
    arena_fini(&r->arena);
    mem_free(r);
}
