// SPDX-License-Identifier: Apache-2.0
// DescribeAcls (29): the ACLs that match a filter, grouped by resource pattern.
#include <stdlib.h>

#include "core/metadata/image.h"
#include "core/protocol/gen/describe_acls_request.h"
#include "core/protocol/gen/describe_acls_response.h"
#include "core/protocol/gen/errors.h"
#include "core/security/acl.h"
#include "core/server/api/security/access.h"
#include "core/server/api/api.h"

typedef struct kp_describe_acls_response_describe_acls_resource described_resource;
typedef struct kp_describe_acls_response_acl_description described_acl;

struct matches {
    const struct image_acl *filter;
    const void **acls; // of struct image_acl; NULL while counting
    size_t count;
};

static int collect(const struct image_acl *acl, void *data)
{
    struct matches *m = data;
    if (!acl_filter_matches(m->filter, acl))
        return 0;
    if (m->acls)
        m->acls[m->count] = acl;
    m->count++;
    return 0;
}

static int compare(const void *a, const void *b)
{
    return acl_compare(*(const void *const *)a, *(const void *const *)b);
}

static struct matches find_sorted(struct request *rq, const struct image_acl *filter)
{
    struct matches m = {.filter = filter};
    (void)image_acl_each(rq->acls, collect, &m);
    m.acls = arena_alloc(&rq->arena, m.count * sizeof *m.acls);
    m.count = 0;
    (void)image_acl_each(rq->acls, collect, &m);
    qsort(m.acls, m.count, sizeof *m.acls, compare);
    return m;
}

static void describe(struct request *rq, const struct image_acl *filter,
                     struct kp_describe_acls_response *out)
{
    struct matches m = find_sorted(rq, filter);
    described_acl *entries = arena_alloc(&rq->arena, m.count * sizeof *entries);
    out->resources = arena_alloc(&rq->arena, m.count * sizeof *out->resources);
    described_resource *r = NULL;
    for (size_t i = 0; i < m.count; i++) {
        const struct image_acl *acl = m.acls[i];
        if (!r || r->resource_type != acl->resource_type || r->pattern_type != acl->pattern_type ||
            !slice_equal(r->resource_name, acl->resource)) {
            r = &out->resources[out->resources_count++];
            *r = (described_resource){.resource_type = acl->resource_type,
                                      .resource_name = acl->resource,
                                      .pattern_type = acl->pattern_type,
                                      .acls = &entries[i]};
        }
        r->acls[r->acls_count++] = (described_acl){.principal = acl->principal,
                                                   .host = acl->host,
                                                   .operation = acl->operation,
                                                   .permission_type = acl->permission};
    }
}

void api_describe_acls(struct request *rq)
{
    struct kp_describe_acls_request *in = REQUEST_DECODE(rq, describe_acls_request);
    if (!in)
        return;
    struct kp_describe_acls_response out = {.throttle_time_ms = rq->throttle_ms};
    const struct image_acl *filter = &ACL_FILTER_OF(in);
    if (!rq->ctx->authorizer) { // consoles and MirrorMaker 2 take this code as "there are no ACLs"
        out.error_code = KE_SECURITY_DISABLED;
        out.error_message = NO_AUTHORIZER;
    } else if (!rq->acls) {
        out.error_code = KE_NOT_CONTROLLER;
        out.error_message = SLICE_LIT("This controller has not loaded the ACLs yet.");
    } else if (!acl_codes_are_known(filter)) {
        out.error_code = KE_INVALID_REQUEST;
        out.error_message = SLICE_LIT("The filter has an unknown code.");
    } else {
        describe(rq, filter, &out);
    }
    REQUEST_REPLY(rq, describe_acls_response, &out);
}
