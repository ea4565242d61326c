// SPDX-License-Identifier: Apache-2.0
// Controller registration: whenever the image lacks this incarnation, one request at a time until it is
// there.
#include "core/server/controller_client/controller_registration.h"

#include "core/base/logline.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/controller_registration_request.h"
#include "core/protocol/gen/controller_registration_response.h"
#include "core/protocol/gen/errors.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/metadata/node_features.h"
#include "core/server/request/limits.h"

#define REGISTRATION_FROM 15 // metadata.version that has the record (3.7-IV0)
#define REQUEST_TIMEOUT_MS 10000
#define RETRY_MS 500 // after a refusal

struct controller_registration {
    struct controller_registration_opts opts; // as given
    struct uuid incarnation;                  // new at every start of the process
    struct channel_request request;           // the one request
    bool wanted;                              // the image lacks us
    bool admitted;                            // it has registered, or the metadata has no such record
    bool in_flight;                           // it is under way
    struct node_timer timer;                  // tries again
    struct log_limit refused_limit;           // of the line that tells of a refusal
};

#define FROM(ptr, field)                                                                                     \
    ((struct controller_registration *)(void *)((char *)(ptr)-offsetof(struct controller_registration,       \
                                                                       field)))

static int encode(struct channel_request *cr, int16_t version, struct arena *arena, struct rope *out)
{
    struct controller_registration *r = FROM(cr, request);
    struct kp_controller_registration_request q;
    int32_t count = 0;
    const char *separate = r->opts.is_separate
                               ? arena_printf(arena, FEATURE_SEPARATE "%s", r->opts.rack ? r->opts.rack : "")
                               : NULL;
    const struct feature_range *ranges =
        node_features(arena, r->opts.file, r->opts.boot_id, separate, &count);
    kp_controller_registration_request_init(&q);
    q.controller_id = r->opts.id;
    q.incarnation_id = r->incarnation;
    q.listeners = arena_alloc(arena, r->opts.endpoints_count * sizeof *q.listeners);
    for (uint32_t i = 0; i < r->opts.endpoints_count; i++) {
        const struct config_endpoint *e = &r->opts.endpoints[i];
        q.listeners[q.listeners_count++] = (struct kp_controller_registration_request_listener){
            .name = e->name, .host = e->host, .port = e->port, .security_protocol = (int16_t)e->security};
    }
    q.features = arena_alloc(arena, ((size_t)count + 1) * sizeof *q.features);
    for (int32_t i = 0; i < count; i++) {
        struct kp_controller_registration_request_feature *f = &q.features[q.features_count++];
        kp_controller_registration_request_feature_init(f);
        f->name = slice_str(ranges[i].name);
        f->min_supported_version = ranges[i].min;
        f->max_supported_version = ranges[i].max;
    }
    return kp_controller_registration_request_encode(&q, out, version);
}

static enum channel_verdict answer(struct channel_request *cr, int err, const void *response,
                                   struct slice body)
{
    struct controller_registration *r = FROM(cr, request);
    const struct kp_controller_registration_response *a = response;
    int16_t error = (int16_t)(a ? a->error_code : channel_failure(err));
    if (error == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    r->in_flight = false;
    r->admitted |= error == KE_NONE;
    if (err == ERR_CANCELED || error == KE_NONE)
        return CHANNEL_DONE;
    if (a && error == KE_SECURITY_DISABLED)
        node_stop(r->opts.node, SLICE_FMT, SLICE_ARG(a->error_message));
    if (log_limit_allow(&r->refused_limit, node_now(r->opts.loop), REFUSED_LOG_PERIOD_US, 1, NULL))
        log_warn(r->opts.log, "controller", "registration was refused, trying again",
                 "controller=%d error=%s", r->opts.id, kafka_error_name(error));
    node_timer_start(r->opts.loop, &r->timer, RETRY_MS);
    return CHANNEL_DONE;
}

static void send(struct controller_registration *r)
{
    if (r->in_flight || !r->wanted || node_timer_running(&r->timer))
        return;
    memset(&r->request, 0, sizeof r->request);
    r->request.api = KP_API_CONTROLLER_REGISTRATION;
    r->request.timeout_ms = REQUEST_TIMEOUT_MS;
    r->request.encode = encode;
    r->request.answer = answer;
    r->in_flight = true;
    controller_channel_send(r->opts.channel, &r->request);
}

static void timer_cb(struct node_timer *t)
{
    send(FROM(t, timer));
}

struct controller_registration *
controller_registration_create(const struct controller_registration_opts *opts)
{
    struct controller_registration *r = mem_zalloc(sizeof *r);
    r->opts = *opts;
    r->incarnation = uuid_random(opts->node);
    r->timer.fire = timer_cb;
    return r;
}

void controller_registration_image(struct controller_registration *r, const struct image *image)
{
    const struct image_controller *c = image_controller(image, r->opts.id);
    r->wanted = image_metadata_version(image) >= REGISTRATION_FROM &&
                (!c || !uuid_equal(c->incarnation, r->incarnation));
    r->admitted |= !r->wanted && image_metadata_version(image) > 0;
    send(r);
}

bool controller_registration_is_admitted(const struct controller_registration *r)
{
    return r->admitted;
}

void controller_registration_free(struct controller_registration *r)
{
    if (r->in_flight)
        controller_channel_cancel(r->opts.channel, &r->request);
    node_timer_stop(r->opts.loop, &r->timer);
    mem_free(r);
}
