// SPDX-License-Identifier: Apache-2.0
// DescribeAcls, CreateAcls and DeleteAcls, answered as by Apache Kafka without an authorizer.
//
// Consoles and MirrorMaker 2 take SECURITY_DISABLED as "there are no ACLs", and other errors as a failure.
#include "core/protocol/gen/create_acls_request.h"
#include "core/protocol/gen/create_acls_response.h"
#include "core/protocol/gen/delete_acls_request.h"
#include "core/protocol/gen/delete_acls_response.h"
#include "core/protocol/gen/describe_acls_request.h"
#include "core/protocol/gen/describe_acls_response.h"
#include "core/protocol/gen/errors.h"
#include "core/server/api/api.h"

#define NO_AUTHORIZER SLICE_LIT("No Authorizer is configured.")

static void describe_acls(struct request *rq)
{
    if (REQUEST_DECODE(rq, describe_acls_request) == NULL) {
        return;
    }
    struct kp_describe_acls_response out = {.throttle_time_ms = rq->throttle_ms,
                                            .error_code = KE_SECURITY_DISABLED,
                                            .error_message = NO_AUTHORIZER};
    REQUEST_REPLY(rq, describe_acls_response, &out);
}

static void create_acls(struct request *rq)
{
    struct kp_create_acls_request *in = REQUEST_DECODE(rq, create_acls_request);
    struct kp_create_acls_response out = {0};
    if (in == NULL || !request_has_room(rq, (size_t)in->creations_count, sizeof *out.results)) {
        return;
    }
    out.throttle_time_ms = rq->throttle_ms;
    out.results = arena_zalloc(&rq->arena, (size_t)in->creations_count * sizeof *out.results);
    for (; out.results_count < in->creations_count; out.results_count++) {
        out.results[out.results_count].error_code = KE_SECURITY_DISABLED;
        out.results[out.results_count].error_message = NO_AUTHORIZER;
    }
    REQUEST_REPLY(rq, create_acls_response, &out);
}

static void delete_acls(struct request *rq)
{
    struct kp_delete_acls_request *in = REQUEST_DECODE(rq, delete_acls_request);
    struct kp_delete_acls_response out = {0};
    if (in == NULL || !request_has_room(rq, (size_t)in->filters_count, sizeof *out.filter_results)) {
        return;
    }
    out.throttle_time_ms = rq->throttle_ms;
    out.filter_results = arena_zalloc(&rq->arena, (size_t)in->filters_count * sizeof *out.filter_results);
    for (; out.filter_results_count < in->filters_count; out.filter_results_count++) {
        out.filter_results[out.filter_results_count].error_code = KE_SECURITY_DISABLED;
        out.filter_results[out.filter_results_count].error_message = NO_AUTHORIZER;
    }
    REQUEST_REPLY(rq, delete_acls_response, &out);
}

const struct request_api api_describe_acls = {.key = KP_API_DESCRIBE_ACLS,
                                              .version_min = KP_DESCRIBE_ACLS_REQUEST_MIN_VERSION,
                                              .version_max = KP_DESCRIBE_ACLS_REQUEST_MAX_VERSION,
                                              .advertised_min = KP_DESCRIBE_ACLS_REQUEST_MIN_VERSION,
                                              .on_broker = describe_acls,
                                              .on_controller = describe_acls};

const struct request_api api_create_acls = {.key = KP_API_CREATE_ACLS,
                                            .version_min = KP_CREATE_ACLS_REQUEST_MIN_VERSION,
                                            .version_max = KP_CREATE_ACLS_REQUEST_MAX_VERSION,
                                            .advertised_min = KP_CREATE_ACLS_REQUEST_MIN_VERSION,
                                            .on_broker = create_acls,
                                            .on_controller = create_acls};

const struct request_api api_delete_acls = {.key = KP_API_DELETE_ACLS,
                                            .version_min = KP_DELETE_ACLS_REQUEST_MIN_VERSION,
                                            .version_max = KP_DELETE_ACLS_REQUEST_MAX_VERSION,
                                            .advertised_min = KP_DELETE_ACLS_REQUEST_MIN_VERSION,
                                            .on_broker = delete_acls,
                                            .on_controller = delete_acls};
