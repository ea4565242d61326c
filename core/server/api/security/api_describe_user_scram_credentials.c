// SPDX-License-Identifier: Apache-2.0
// DescribeUserScramCredentials (50): the mechanisms and iteration counts of users, never their keys.
#include <stdlib.h>

#include "core/metadata/image.h"
#include "core/protocol/gen/describe_user_scram_credentials_request.h"
#include "core/protocol/gen/describe_user_scram_credentials_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/authorize.h"
#include "core/security/scram.h"
#include "core/server/api/api.h"

typedef struct kp_describe_user_scram_credentials_response describe_response;
typedef struct kp_describe_user_scram_credentials_response_describe_user_scram_credentials_result user_result;
typedef struct kp_describe_user_scram_credentials_response_credential_info credential_info;

// Only counts while `results` is NULL.
static int list_user(const struct image_scram *credential, void *data)
{
    describe_response *out = data;
    if (out->results)
        out->results[out->results_count].user = credential->user;
    out->results_count++;
    return 0;
}

// Makes a result for each name in the request. False: the request is gone.
static bool list_named(struct request *rq, describe_response *out, struct slice *check)
{
    const struct kp_describe_user_scram_credentials_request *in =
        REQUEST_DECODE(rq, describe_user_scram_credentials_request);
    size_t count = in && in->users_count > 0 ? (size_t)in->users_count : 0;
    if (!in || !request_has_room(rq, count, sizeof(user_result) + 2 * sizeof(credential_info)))
        return false;
    *check = kp_tag_get(&in->unknown_tags, KP_TAG_SCRAM_KEY);
    *out = (describe_response){.throttle_time_ms = rq->throttle_ms, .results_count = (int32_t)count};
    out->results = arena_zalloc(&rq->arena, (count + 1) * sizeof *out->results);
    for (size_t i = 0; i < count; i++)
        out->results[i].user = in->users[i].name;
    return true;
}

static void list_all(struct request *rq, const struct image *image, describe_response *out)
{
    describe_response counted = {0};
    (void)image_scram_each(image, list_user, &counted);
    out->results = arena_zalloc(&rq->arena, ((size_t)counted.results_count + 1) * sizeof *out->results);
    (void)image_scram_each(image, list_user, out);
}

static credential_info describe_credential(struct request *rq, const struct image_scram *c,
                                           struct slice check)
{
    credential_info info = {.mechanism = c->mechanism, .iterations = c->iterations};
    if (slice_is_null(check))
        return info;
    struct kp_scram_check answer = {.matches = scram_equal(check, c->stored_key), .salt = c->salt};
    kp_tag_add_scram_check(&info.unknown_tags, answer, &rq->arena);
    return info;
}

static user_result describe_user(struct request *rq, const struct image *image, struct slice user,
                                 struct slice check)
{
    user_result result = {.user = user,
                          .credential_infos = arena_alloc(&rq->arena, 2 * sizeof(credential_info))};
    for (int mechanism = SCRAM_SHA_256; image && mechanism <= SCRAM_SHA_512; mechanism++) {
        const struct image_scram *found = image_scram(image, (int8_t)mechanism, user);
        if (found)
            result.credential_infos[result.credential_infos_count++] = describe_credential(rq, found, check);
    }
    if (result.credential_infos_count == 0) {
        result.error_code = KE_RESOURCE_NOT_FOUND;
        result.error_message = SLICE_LIT("The user has no SCRAM credential");
    }
    return result;
}

static int compare_users(const void *a, const void *b)
{
    return slice_compare(((const user_result *)a)->user, ((const user_result *)b)->user);
}

void api_describe_user_scram_credentials(struct request *rq)
{
    const struct image *image = request_image(rq);
    describe_response out;
    struct slice check;
    if (!list_named(rq, &out, &check))
        return;
    if (!slice_is_null(check) && !authorize_explicit_quiet(rq->ctx, ACL_ALTER))
        check = SLICE_NULL; // it tests passwords, so it is for those who could replace them
    bool named = out.results_count > 0;
    if (!named && image)
        list_all(rq, image, &out);
    qsort(out.results, (size_t)out.results_count, sizeof *out.results, compare_users);
    int32_t kept = 0;
    for (int32_t i = 0; i < out.results_count; i++) {
        struct slice user = out.results[i].user;
        if (kept == 0 || !slice_equal(user, out.results[kept - 1].user))
            out.results[kept++] = describe_user(rq, image, user, check);
        else if (named)
            out.results[kept - 1] =
                (user_result){.user = user,
                              .error_code = KE_DUPLICATE_RESOURCE,
                              .error_message = SLICE_LIT("The request names the user twice")};
    }
    out.results_count = kept;
    REQUEST_REPLY(rq, describe_user_scram_credentials_response, &out);
}

void api_describe_user_scram_credentials_deny(struct request *rq)
{
    describe_response out;
    struct slice check;
    if (!list_named(rq, &out, &check))
        return;
    out.error_code = KE_CLUSTER_AUTHORIZATION_FAILED;
    for (int32_t i = 0; i < out.results_count; i++)
        out.results[i].error_code = out.error_code;
    REQUEST_REPLY(rq, describe_user_scram_credentials_response, &out);
}
