// SPDX-License-Identifier: Apache-2.0
// DescribeClientQuotas (48): the quotas whose entity matches a filter.
#include "core/metadata/image.h"
#include "core/protocol/gen/describe_client_quotas_request.h"
#include "core/protocol/gen/describe_client_quotas_response.h"
#include "core/protocol/gen/errors.h"
#include "core/security/quota.h"
#include "core/server/api/api.h"

typedef struct kp_describe_client_quotas_request_component_data component;

struct listing {
    const struct kp_describe_client_quotas_request *in;
    struct kp_describe_client_quotas_response out;
    struct arena *arena;
};

static bool refuse(struct listing *l, enum kafka_error error, const char *message)
{
    l->out.error_code = (int16_t)error;
    l->out.error_message = slice_str(message);
    l->out.entries_count = -1;
    return false;
}

static bool check_filter(struct listing *l)
{
    for (int32_t i = 0; i < l->in->components_count; i++) {
        const component *c = &l->in->components[i];
        if (!quota_is_entity_type(c->entity_type))
            return refuse(l, c->entity_type.len > 0 ? KE_UNSUPPORTED_VERSION : KE_INVALID_REQUEST,
                          "The entity type must be user, client-id or ip.");
        for (int32_t k = 0; k < i; k++)
            if (slice_equal(l->in->components[k].entity_type, c->entity_type))
                return refuse(l, KE_INVALID_REQUEST, "An entity type is given twice.");
        if (c->match_type < QUOTA_MATCH_EXACT || c->match_type > QUOTA_MATCH_ANY)
            return refuse(l, KE_INVALID_REQUEST, "The match type must be 0, 1 or 2.");
        if ((c->match_type == QUOTA_MATCH_EXACT) == slice_is_null(c->match))
            return refuse(l, KE_INVALID_REQUEST,
                          "An exact match needs a name, and the other match types take none.");
        if (slice_equal_str(c->entity_type, QUOTA_ENTITY_IP) && l->in->components_count > 1)
            return refuse(l, KE_INVALID_REQUEST, "An IP filter cannot also name a user or a client id.");
    }
    return true;
}

static bool matches(const struct image_quota *q, const component *c)
{
    for (int32_t i = 0; i < q->parts_count; i++)
        if (slice_equal(q->parts[i].type, c->entity_type))
            return c->match_type == QUOTA_MATCH_ANY || slice_equal(q->parts[i].name, c->match);
    return false;
}

static int add_if_matching(const struct image_quota *q, void *data)
{
    struct listing *l = data;
    if (l->in->strict && q->parts_count != l->in->components_count)
        return 0;
    for (int32_t i = 0; i < l->in->components_count; i++)
        if (!matches(q, &l->in->components[i]))
            return 0;
    struct kp_describe_client_quotas_response_entry_data *e = &l->out.entries[l->out.entries_count++];
    e->entity_count = q->parts_count;
    e->entity = arena_zalloc(l->arena, (size_t)q->parts_count * sizeof *e->entity);
    for (int32_t i = 0; i < q->parts_count; i++) {
        e->entity[i].entity_type = q->parts[i].type;
        e->entity[i].entity_name = q->parts[i].name;
    }
    e->values_count = q->values_count;
    e->values = arena_zalloc(l->arena, (size_t)q->values_count * sizeof *e->values);
    for (int32_t i = 0; i < q->values_count; i++) {
        e->values[i].key = q->values[i].key;
        e->values[i].value = q->values[i].value;
    }
    return 0;
}

void api_describe_client_quotas(struct request *rq)
{
    const struct kp_describe_client_quotas_request *in = REQUEST_DECODE(rq, describe_client_quotas_request);
    if (!in)
        return;
    struct listing l = {.in = in, .arena = &rq->arena};
    kp_describe_client_quotas_response_init(&l.out);
    l.out.throttle_time_ms = rq->throttle_ms;
    if (check_filter(&l)) {
        const struct image *image = request_image(rq);
        l.out.entries = arena_zalloc(l.arena, image_quota_count(image) * sizeof *l.out.entries);
        (void)image_quota_each(image, add_if_matching, &l);
    }
    REQUEST_REPLY(rq, describe_client_quotas_response, &l.out);
}

void api_describe_client_quotas_deny(struct request *rq)
{
    struct listing l = {.out.throttle_time_ms = rq->throttle_ms};
    (void)refuse(&l, KE_CLUSTER_AUTHORIZATION_FAILED, NULL);
    REQUEST_REPLY(rq, describe_client_quotas_response, &l.out);
}
