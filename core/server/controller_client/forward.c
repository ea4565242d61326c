// SPDX-License-Identifier: Apache-2.0
// Forwarding: the Envelope's life between the client's loop and the broker loop.
//
// A forwarded request is one block of memory. The client's loop makes it, posts it to the broker loop
// (`hop`), which gives it to the channel; the answer is stored and posted back to the client's loop, which
// reads and frees it. NOT_CONTROLLER in the Envelope makes the channel look for the active controller and
// send again, until the deadline.
#include "core/server/controller_client/forward.h"

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/protocol/codec_table.h"
#include "core/protocol/gen/envelope_request.h"
#include "core/protocol/gen/envelope_response.h"
#include "core/protocol/gen/errors.h"
#include "core/base/address.h"
#include "core/protocol/header.h"
#include "core/protocol/repeats.h"
#include "core/security/principal.h"
#include "core/server/broker/broker.h"
#include "core/server/broker/image_applier.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/link/outbound.h"
#include "core/server/request/limits.h"
#include "core/server/request/request_conn.h"

struct forwarder {
    struct node_loop *loop;                     // of the channel
    struct controller_channel *ch;              // to the active controller
    struct image_applier *applier;              // answers wait for it
    uint32_t timeout_ms;                        // request.timeout.ms
    uint32_t request_bytes_max;                 // longest frame that a controller takes
    _Atomic int16_t max_versions[KP_API_COUNT]; // of the controller that was last found; -1: not known
};

struct forwarded {
    struct channel_request channel; // first member; on the broker loop
    struct node_task hop;           // brings it there and back
    struct image_barrier barrier;   // holds the answer back
    struct forwarder *fw;           // whose
    struct node_loop *home;         // where `done` is called
    struct request *rq;             // on that loop; may be NULL with `own`
    struct slice envelope;          // encoded body of the Envelope
    const struct own_request *own;  // if set, `envelope` is the body of this request instead
    int16_t api, version;           // of the request inside; -1 if it has no header
    uint32_t sends;                 // to a controller
    int16_t error;                  // outcome
    uint8_t *answer;                // header and body; may be NULL
    size_t answer_len;              // bytes of it
    void (*done)(struct request *rq, int16_t error, struct slice answer, void *data);
    void *data;
    uint8_t bytes[]; // of `envelope`
};

struct forwarder *forwarder_create(struct node_loop *loop, struct controller_channel *ch,
                                   struct image_applier *applier, uint32_t timeout_ms,
                                   uint32_t request_bytes_max)
{
    struct forwarder *fw = mem_zalloc(sizeof *fw);
    fw->loop = loop;
    fw->ch = ch;
    fw->applier = applier;
    fw->timeout_ms = timeout_ms;
    fw->request_bytes_max = request_bytes_max;
    for (int api = 0; api < KP_API_COUNT; api++)
        atomic_init(&fw->max_versions[api], -1);
    return fw;
}

void forwarder_free(struct forwarder *fw)
{
    mem_free(fw);
}

void forwarder_learn_versions(struct forwarder *fw, const struct controller_channel *found)
{
    for (int api = 0; api < KP_API_COUNT; api++)
        atomic_store(&fw->max_versions[api], controller_channel_max_version(found, (int16_t)api));
}

int16_t forwarder_advertised_version(const struct forwarder *fw, const struct kp_api_info *api)
{
    if (!fw || !api->forwarded || api->key >= KP_API_COUNT)
        return api->max_stable;
    int16_t theirs = atomic_load(&fw->max_versions[api->key]);
    return (int16_t)(theirs >= api->min_version && theirs < api->max_stable ? theirs : api->max_stable);
}

// ---- back on the client's loop --------------------------------------------------------------------------
static bool starts_with_throttle_time(int16_t api, int16_t version)
{
    const struct kp_message_type *t = kp_message_of_api(api, KP_RESPONSE);
    if (!t || !kp_message_has_version(t, version))
        return false;
    const struct kp_program *program = &t->programs[t->by_version[version - t->min_version]];
    return program->plain > 0 &&
           strcmp(kp_names + t->fields[t->ops[program->first].field].name, "throttleTimeMs") == 0;
}

// The client waits for the longer of the broker's and the controller's throttle times.
static void merge_throttle_time(struct forwarded *f, struct slice answer)
{
    struct slice body;
    if (!f->answer || f->own || !starts_with_throttle_time(f->api, f->version) ||
        outbound_response_body(answer, f->api, f->version, &body) != 0 || body.len < 4)
        return;
    int32_t ms = (int32_t)bytes_load_be32(body.data);
    if (ms > f->rq->throttle_ms)
        f->rq->throttle_ms = ms;
    bytes_store_be32(f->answer + (body.data - answer.data), (uint32_t)f->rq->throttle_ms);
}

// Other clients may not expect a tag in a header.
static bool is_for_tool(const struct forwarded *f)
{
    return !f->own && f->api == f->rq->api_key && request_is_from_tool(f->rq);
}

// A controller that has died or stepped down may have carried the request out.
static void mark_repeated(struct forwarded *f)
{
    struct slice body;
    if (outbound_response_body(slice_of(f->answer, f->answer_len), f->api, f->version, &body) != 0)
        return;
    const struct kp_unknown_tag tag = {.tag = KP_TAG_REPEATED, .bytes = SLICE_LIT("")};
    const struct kp_response_header h = {.correlation_id = (int32_t)bytes_load_be32(f->answer),
                                         .unknown_tags = {&tag}};
    int version = kp_api_response_header_version(kp_api_find(f->api), f->version);
    size_t size = kp_message_size(&kp_response_header_type, &h, version);
    uint8_t *marked = mem_alloc(size + body.len);
    (void)kp_message_encode_into(&kp_response_header_type, &h, marked, version);
    memcpy(marked + size, body.data, body.len);
    mem_free(f->answer);
    f->answer = marked;
    f->answer_len = size + body.len;
}

static void come_back(struct node_task *t)
{
    struct forwarded *f = (struct forwarded *)(void *)((char *)t - offsetof(struct forwarded, hop));
    if (f->sends > 1 && f->answer && is_for_tool(f))
        mark_repeated(f);
    struct slice answer = f->answer ? slice_of(f->answer, f->answer_len) : SLICE_NULL;
    merge_throttle_time(f, answer);
    f->done(f->rq, f->error, answer, f->data);
    mem_free(f->answer);
    mem_free(f);
}

// ---- on the broker loop ---------------------------------------------------------------------------------
static int encode(struct channel_request *r, int16_t version, struct arena *arena, struct rope *out)
{
    struct forwarded *f = (struct forwarded *)r;
    if (f->api >= KP_API_EXTENSION_BASE && controller_channel_is_kafka(f->fw->ch))
        return ERR_UNSUPPORTED; // Kafka would log an error for it
    f->sends++;
    rope_write(out, f->envelope.data, f->envelope.len);
    return 0;
}

static void send_back(struct image_barrier *b)
{
    struct forwarded *f = LIST_ENTRY(b, struct forwarded, barrier);
    f->hop.run = come_back;
    node_loop_post(f->home, &f->hop);
}

// The answer must not overtake metadata that arrived before it: the client's next request expects the change.
static void wait_for_metadata(struct node_task *t)
{
    struct forwarded *f = LIST_ENTRY(t, struct forwarded, hop);
    f->barrier.passed = send_back;
    image_applier_wait(f->fw->applier, &f->barrier);
}

static enum channel_verdict take_answer(struct channel_request *r, int err, const void *response,
                                        struct slice body)
{
    struct forwarded *f = (struct forwarded *)r;
    f->error = err == 0 ? KE_NONE : err == ERR_UNSUPPORTED ? KE_UNSUPPORTED_VERSION : KE_REQUEST_TIMED_OUT;
    if (err == 0 && f->own) {
        if (f->own->not_controller(body))
            return CHANNEL_ELSEWHERE;
        f->answer = mem_dup(body.data, body.len);
        f->answer_len = body.len;
    } else if (err == 0) {
        const struct kp_envelope_response *a = response;
        f->error = (int16_t)(a ? a->error_code : KE_UNKNOWN_SERVER_ERROR);
        if (f->error == KE_NONE && !slice_is_null(a->response_data) && a->response_data.len >= 4) {
            f->answer = mem_dup(a->response_data.data, a->response_data.len);
            f->answer_len = a->response_data.len;
        } else if (f->error == KE_NONE) {
            f->error = KE_UNKNOWN_SERVER_ERROR;
        }
        if (f->error == KE_NOT_CONTROLLER)
            return CHANNEL_ELSEWHERE;
    }
    if (f->error != KE_NONE) {
        send_back(&f->barrier);
        return CHANNEL_DONE;
    }
    f->hop.run = wait_for_metadata; // queued behind any image that this node's controller has posted
    node_loop_post(f->fw->loop, &f->hop);
    return CHANNEL_DONE;
}

static void go_out(struct node_task *t)
{
    struct forwarded *f = (struct forwarded *)(void *)((char *)t - offsetof(struct forwarded, hop));
    f->channel.api = f->own ? f->own->api : KP_API_ENVELOPE;
    f->channel.version_min = f->channel.version_max = f->own ? f->own->version : 0;
    f->channel.timeout_ms = f->fw->timeout_ms;
    // If a large request ends a controller, sending it again would end the next one.
    f->channel.losses_max = f->envelope.len > REQUEST_SMALL_BYTES ? 1 : FORWARD_LOSSES_MAX;
    f->channel.encode = encode;
    f->channel.answer = take_answer;
    controller_channel_send(f->fw->ch, &f->channel);
}

// ---- on the client's loop -------------------------------------------------------------------------------
static struct slice address_bytes(struct request *rq)
{
    uint8_t *bytes = arena_zalloc(&rq->arena, 16);
    size_t n = address_parse(rq->ctx->client_host, bytes); // of something else: all zero
    return slice_of(bytes, n == 4 ? 4 : 16);
}

void forward_bytes(struct forwarder *fw, struct request *rq, struct slice bytes,
                   void (*done)(struct request *rq, int16_t error, struct slice answer, void *data),
                   void *data)
{
    struct kp_envelope_request e;
    kp_envelope_request_init(&e);
    e.request_data = bytes;
    e.request_principal = principal_serialize(rq->ctx, &rq->arena);
    e.client_host_address = address_bytes(rq);
    size_t size = kp_envelope_request_size(&e, 0);
    struct forwarded *f = mem_alloc(sizeof *f + size);
    memset(f, 0, sizeof *f);
    (void)kp_message_encode_into(&kp_envelope_request_type, &e, f->bytes, 0);
    f->envelope = slice_of(f->bytes, size);
    f->fw = fw;
    f->home = rq->loop->loop;
    f->rq = rq;
    f->api = (int16_t)(bytes.len >= 4 ? bytes_load_be16(bytes.data) : -1);
    f->version = (int16_t)(bytes.len >= 4 ? bytes_load_be16(bytes.data + 2) : -1);
    f->done = done;
    f->data = data;
    // The controller closes the line on a frame that is too long. All that waits would be sent again, this
    // too.
    bool fits = size + FORWARD_FRAME_BYTES <= fw->request_bytes_max;
    f->error = fits ? KE_NONE : KE_MESSAGE_TOO_LARGE;
    f->hop.run = fits ? go_out : come_back;
    node_loop_post(fits ? fw->loop : rq->loop->loop, &f->hop);
}

void forward_as_broker(struct forwarder *fw, struct node_loop *loop, struct request *rq,
                       const struct own_request *type, struct slice body,
                       void (*done)(struct request *rq, int16_t error, struct slice answer, void *data),
                       void *data)
{
    struct forwarded *f = mem_alloc(sizeof *f + body.len);
    *f = (struct forwarded){
        .hop.run = go_out, .fw = fw, .home = loop, .rq = rq, .own = type, .done = done, .data = data};
    f->envelope = slice_of(memcpy(f->bytes, body.data, body.len), body.len);
    node_loop_post(fw->loop, &f->hop);
}

static void handler_done(struct request *rq, int16_t error, struct slice answer, void *data)
{
    if (!slice_is_null(answer)) {
        request_reply_raw(rq, answer);
        return;
    }
    log_warn(request_broker(rq)->log, "forward", "a request could not be forwarded", "api=%s error=%s",
             kp_apis[KP_API_SLOT(rq->api_key)].name, kafka_error_name(error));
    request_close(rq); // the client tries again elsewhere
}

// A request that this broker would not decode must not reach the controllers.
void forward_handler(struct request *rq)
{
    const struct kp_message_type *type = kp_message_of_api(rq->api_key, KP_REQUEST);
    void *in = arena_alloc(&rq->arena, type->size);
    if (request_decoded(rq, kp_message_decode(type, in, &rq->reader, rq->version)))
        forward_decoded(rq);
}

void forward_decoded(struct request *rq)
{
    forward_changed(rq, rq->frame);
}

void forward_changed(struct request *rq, struct slice frame)
{
    if (!request_has_room(rq, 2, frame.len)) // the Envelope, and its copy on the way out
        return;
    forward_bytes(request_broker(rq)->forwarder, rq, frame, handler_done, NULL);
}
