// SPDX-License-Identifier: Apache-2.0
// DescribeDelegationToken (41): the tokens that the caller may see, with their HMACs.
#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/protocol/gen/describe_delegation_token_request.h"
#include "core/protocol/gen/describe_delegation_token_response.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/api/security/token_request.h"

typedef struct kp_describe_delegation_token_response_described_delegation_token described_token;
typedef struct kp_describe_delegation_token_response_described_delegation_token_renewer described_renewer;

struct selection {
    const struct request_context *ctx;
    struct hmap caller;               // a set of one principal
    struct hmap owners;               // the principals that the request names
    bool everybody;                   // it has no list of them
    const struct image_token **found; // for mem_free
    size_t count, room;               // of `found`
    size_t renewers;                  // of all that were found
};

static bool involves(const struct image_token *t, const struct hmap *principals)
{
    for (int32_t i = 0; i < t->renewers_count; i++)
        if (hmap_get(principals, t->renewers[i]))
            return true;
    return hmap_get(principals, t->owner) || hmap_get(principals, t->requester);
}

static int select_token(const struct image_token *t, void *data)
{
    struct selection *s = data;
    if (!s->everybody && !involves(t, &s->owners))
        return 0;
    if (!involves(t, &s->caller) && !authorize_quiet(s->ctx, ACL_DESCRIBE, ACL_DELEGATION_TOKEN, t->id) &&
        !authorize_quiet(s->ctx, ACL_DESCRIBE_TOKENS, ACL_USER, t->owner))
        return 0;
    if (s->count == s->room) {
        s->room = 2 * s->room + 16;
        s->found = mem_realloc(s->found, s->room * sizeof(const struct image_token *));
    }
    s->found[s->count++] = t;
    s->renewers += (size_t)t->renewers_count;
    return 0;
}

static described_token describe(struct request *rq, const struct image_token *t, struct slice secret)
{
    described_token d = {.token_id = t->id,
                         .hmac = token_hmac(t, secret),
                         .issue_timestamp = t->issued,
                         .expiry_timestamp = t->expires,
                         .max_timestamp = t->max,
                         .renewers_count = t->renewers_count};
    d.principal_name = token_split_principal(t->owner, &d.principal_type);
    d.token_requester_principal_name = token_split_principal(t->requester, &d.token_requester_principal_type);
    d.renewers = arena_zalloc(&rq->arena, (size_t)t->renewers_count * sizeof *d.renewers);
    for (int32_t i = 0; i < t->renewers_count; i++)
        d.renewers[i].principal_name = token_split_principal(t->renewers[i], &d.renewers[i].principal_type);
    return d;
}

static void reply(struct request *rq, const struct selection *s, struct slice secret)
{
    if (!request_has_room(rq, 1,
                          s->count * sizeof(described_token) + s->renewers * sizeof(described_renewer)))
        return;
    struct kp_describe_delegation_token_response out = {
        .tokens = arena_alloc(&rq->arena, s->count * sizeof *out.tokens), .tokens_count = (int32_t)s->count};
    for (size_t i = 0; i < s->count; i++)
        out.tokens[i] = describe(rq, s->found[i], secret);
    REQUEST_REPLY(rq, describe_delegation_token_response, &out);
}

void api_describe_delegation_token(struct request *rq)
{
    const struct kp_describe_delegation_token_request *in =
        token_request_admit(rq) ? REQUEST_DECODE(rq, describe_delegation_token_request) : NULL;
    if (!in || !request_has_room(rq, 1, rq->frame.len))
        return;
    struct slice secret = token_request_settings(rq).secret;
    if (secret.len == 0) {
        token_request_refuse(rq, KE_DELEGATION_TOKEN_AUTH_DISABLED);
        return;
    }
    struct selection s = {.ctx = rq->ctx, .everybody = in->owners_count < 0};
    hmap_init(&s.caller, HMAP_SLICE);
    hmap_init_for_peers(&s.owners, HMAP_SLICE);
    (void)hmap_put(&s.caller, token_request_caller(rq), &s);
    for (int32_t i = 0; i < in->owners_count; i++)
        (void)hmap_put(
            &s.owners,
            token_request_principal(rq, in->owners[i].principal_type, in->owners[i].principal_name), &s);
    const struct image *image = request_image(rq);
    if (image)
        (void)image_token_each(image, select_token, &s);
    hmap_fini(&s.caller);
    hmap_fini(&s.owners);
    reply(rq, &s, secret);
    mem_free(s.found);
}
