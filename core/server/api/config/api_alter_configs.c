// SPDX-License-Identifier: Apache-2.0
// IncrementalAlterConfigs (44), which changes single keys, and AlterConfigs (33), which replaces all of them.
//
// AlterConfigs is converted to and from the incremental messages, so both take one path. The node that
// receives a request answers the resources that it can decide alone; the active controller decides the rest.
#include "core/config/key.h"
#include "core/protocol/gen/alter_configs_request.h"
#include "core/protocol/gen/alter_configs_response.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/server/api/config/config_resource.h"
#include "core/server/api/controller_api.h"
#include "core/server/api/config/cordon_check.h"
#include "core/server/api/config/tls_config.h"
#include "core/server/broker/broker.h"

#define OPERATION_DELETE 1
#define WARNINGS_MAX 10 // about keys without effect, per request

typedef struct kp_incremental_alter_configs_request alter_request;
typedef struct kp_incremental_alter_configs_response alter_response;
typedef struct kp_incremental_alter_configs_response_alter_configs_resource_response alter_result;

struct altering {
    alter_request rest;   // the resources for the active controller
    alter_response local; // the results for the others
};

// ---- AlterConfigs

static alter_request *decode_legacy(struct request *rq)
{
    const struct kp_alter_configs_request *old = REQUEST_DECODE(rq, alter_configs_request);
    if (!old)
        return NULL;
    alter_request *in = arena_zalloc(&rq->arena, sizeof *in);
    in->validate_only = old->validate_only;
    in->resources = arena_zalloc(&rq->arena, ((size_t)old->resources_count + 1) * sizeof *in->resources);
    for (int32_t i = 0; i < old->resources_count; i++) {
        const struct kp_alter_configs_request_alter_configs_resource *from = &old->resources[i];
        altered_resource *to = &in->resources[in->resources_count++];
        to->resource_type = from->resource_type;
        to->resource_name = from->resource_name;
        to->configs_count = from->configs_count;
        to->configs = arena_zalloc(&rq->arena, (size_t)from->configs_count * sizeof *to->configs + 1);
        for (int32_t k = 0; k < from->configs_count; k++) { // operation 0 is SET
            to->configs[k].name = from->configs[k].name;
            to->configs[k].value = from->configs[k].value;
        }
    }
    return in;
}

static void reply_legacy(struct request *rq, const alter_response *from)
{
    struct kp_alter_configs_response out = {.throttle_time_ms = from->throttle_time_ms,
                                            .responses_count = from->responses_count};
    out.responses = arena_zalloc(&rq->arena, ((size_t)out.responses_count + 1) * sizeof *out.responses);
    for (int32_t i = 0; i < out.responses_count; i++) {
        out.responses[i].error_code = from->responses[i].error_code;
        out.responses[i].error_message = from->responses[i].error_message;
        out.responses[i].resource_type = from->responses[i].resource_type;
        out.responses[i].resource_name = from->responses[i].resource_name;
    }
    REQUEST_REPLY(rq, alter_configs_response, &out);
}

// ---- on any node

static alter_result result_for(const altered_resource *r, enum kafka_error error)
{
    return (alter_result){
        .error_code = (int16_t)error, .resource_type = r->resource_type, .resource_name = r->resource_name};
}

// Whoever names a node's trust store can issue any identity. The key may have a listener's prefix.
static bool is_about_logins(struct slice key)
{
    return memmem(key.data, key.len, "ssl.", strlen("ssl.")) ||
           memmem(key.data, key.len, "sasl.", strlen("sasl."));
}

static bool changes_logins(const struct request *rq, const altered_resource *r)
{
    if (r->resource_type != CONFIG_RESOURCE_BROKER)
        return false;
    for (int32_t i = 0; i < r->configs_count; i++)
        if (is_about_logins(r->configs[i].name))
            return true;
    const struct image *image = request_image(rq);
    const struct image_config *replaced = image && rq->api_key == KP_API_ALTER_CONFIGS
                                              ? image_config(image, CONFIG_RESOURCE_BROKER, r->resource_name)
                                              : NULL;
    for (int32_t i = 0; replaced && i < replaced->entries_count; i++)
        if (is_about_logins(replaced->entries[i].key))
            return true;
    return false;
}

// Returns false if the resource is for the active controller.
static bool decide_locally(struct request *rq, const altered_resource *r, bool validate_only,
                           alter_result *out)
{
    *out =
        result_for(r, config_resource_authorize(rq, ACL_ALTER_CONFIGS, r->resource_type, r->resource_name));
    if (out->error_code == KE_NONE && r->resource_type == CONFIG_RESOURCE_BROKER_LOGGER &&
        rq->api_key != KP_API_ALTER_CONFIGS) {
        out->error_code = (int16_t)config_loggers_alter(rq, r, validate_only, &out->error_message);
        return true;
    }
    if (out->error_code == KE_NONE && changes_logins(rq, r) &&
        !authorize_explicit(rq->ctx, ACL_ALTER_CONFIGS)) {
        out->error_code = KE_CLUSTER_AUTHORIZATION_FAILED;
        out->error_message =
            authorize_explicit_advice("Changing an ssl or sasl key", ACL_ALTER_CONFIGS, &rq->arena);
    }
    if (out->error_code == KE_NONE)
        out->error_code = cordon_check(rq, r, &out->error_message);
    if (out->error_code == KE_NONE)
        out->error_code = tls_config_check(rq, r, &out->error_message);
    return out->error_code != KE_NONE;
}

// Replies with the local results and the controller's.
static void finish(struct request *rq, const alter_response *decided)
{
    struct altering *a = rq->state;
    for (int32_t i = 0; i < decided->responses_count && i < a->rest.resources_count; i++)
        a->local.responses[a->local.responses_count++] = decided->responses[i];
    if (rq->api_key == KP_API_ALTER_CONFIGS)
        reply_legacy(rq, &a->local);
    else
        REQUEST_REPLY(rq, incremental_alter_configs_response, &a->local);
}

// Decodes the request and decides the local part. Returns NULL if that has finished the request.
static struct altering *begin(struct request *rq)
{
    alter_request *in = rq->api_key == KP_API_ALTER_CONFIGS
                            ? decode_legacy(rq)
                            : REQUEST_DECODE(rq, incremental_alter_configs_request);
    if (!in)
        return NULL;
    struct altering *a = rq->state = arena_zalloc(&rq->arena, sizeof *a);
    a->rest = (alter_request){
        .resources = in->resources, .validate_only = in->validate_only, .unknown_tags = in->unknown_tags};
    a->local.throttle_time_ms = rq->throttle_ms;
    a->local.responses = arena_alloc(&rq->arena, ((size_t)in->resources_count + 1) * sizeof(alter_result));
    for (int32_t i = 0; i < in->resources_count; i++) {
        if (decide_locally(rq, &in->resources[i], in->validate_only,
                           &a->local.responses[a->local.responses_count]))
            a->local.responses_count++;
        else
            a->rest.resources[a->rest.resources_count++] = in->resources[i];
    }
    if (a->rest.resources_count > 0)
        return a;
    finish(rq, &(alter_response){0});
    return NULL;
}

static alter_response fail_rest(struct request *rq, enum kafka_error error)
{
    const struct altering *a = rq->state;
    alter_response out = {.responses_count = a->rest.resources_count};
    out.responses = arena_alloc(&rq->arena, (size_t)out.responses_count * sizeof *out.responses);
    for (int32_t i = 0; i < out.responses_count; i++)
        out.responses[i] = result_for(&a->rest.resources[i], error);
    return out;
}

// ---- on a controller

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    if (op->rq->api_key == KP_API_ALTER_CONFIGS)
        controller_alter_configs(c, op->in, op->out, records);
    else
        controller_incremental_alter_configs(c, op->in, op->out, records);
}

static void fail(struct controller_op *op, enum kafka_error error)
{
    *(alter_response *)op->out = fail_rest(op->rq, error);
}

// Unknown broker keys are stored, as Kafka stores those of plugins, but they may be typing errors.
static void warn_of_ignored_keys(struct request *rq, const altered_resource *r, int *warnings)
{
    for (int32_t i = 0; i < r->configs_count && *warnings < WARNINGS_MAX; i++) {
        struct slice key = r->configs[i].name;
        const struct config_key *known = config_find(CONFIG_KIND_BROKER, key);
        if (r->configs[i].config_operation == OPERATION_DELETE || (known && !config_why_ignored(known)))
            continue;
        if (known) {
            log_warn(rq->loop->log, "config", "stored a broker config that has no effect",
                     "key=" SLICE_FMT " reason=\"%s\"", SLICE_ARG(key), config_why_ignored(known));
        } else {
            const char *similar = config_nearest(CONFIG_KIND_BROKER, key);
            log_warn(rq->loop->log, "config", "stored an unknown broker config that has no effect",
                     "key=" SLICE_FMT " similar=%s", SLICE_ARG(key), similar ? similar : "none");
        }
        ++*warnings;
    }
}

static void reply(struct controller_op *op)
{
    const alter_request *in = op->in;
    const alter_response *out = op->out;
    for (int i = 0, warnings = 0; i < out->responses_count && !in->validate_only; i++)
        if (out->responses[i].error_code == KE_NONE &&
            in->resources[i].resource_type == CONFIG_RESOURCE_BROKER)
            warn_of_ignored_keys(op->rq, &in->resources[i], &warnings);
    finish(op->rq, out);
}

void api_alter_configs(struct request *rq)
{
    static const struct controller_op_type type = {
        .name = "alter_configs", .decide = decide, .fail = fail, .reply = reply};
    struct altering *a = begin(rq);
    if (a)
        controller_node_handle(rq, &type, &a->rest, sizeof(alter_response));
}

// ---- on a broker

static void forwarded(struct request *rq, int16_t error, struct slice answer, void *data)
{
    struct kp_reader reader;
    struct kp_response_header header;
    alter_response decided;
    kp_reader_init(&reader, arena_dup_slice(&rq->arena, error ? SLICE_LIT("") : answer), &rq->arena, NULL);
    if (kp_header_read_response(&reader, kp_api_find(rq->api_key), rq->version, &header) ||
        kp_incremental_alter_configs_response_decode(&decided, &reader, rq->version))
        decided = fail_rest(rq, error ? error : KE_UNKNOWN_SERVER_ERROR);
    finish(rq, &decided);
}

void api_incremental_alter_configs_on_broker(struct request *rq)
{
    size_t header = rq->frame.len - kp_reader_left(&rq->reader);
    struct altering *a = begin(rq);
    if (!a)
        return;
    if (a->local.responses_count == 0) {
        forward_decoded(rq);
        return;
    }
    size_t size = header + kp_incremental_alter_configs_request_size(&a->rest, rq->version);
    uint8_t *frame = arena_alloc(&rq->arena, size);
    memcpy(frame, rq->frame.data, header);
    if (kp_message_encode_into(&kp_incremental_alter_configs_request_type, &a->rest, frame + header,
                               rq->version))
        forwarded(rq, KE_INVALID_REQUEST, SLICE_NULL, NULL);
    else
        forward_bytes(request_broker(rq)->forwarder, rq, slice_of(frame, size), forwarded, NULL);
}
