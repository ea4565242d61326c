// SPDX-License-Identifier: Apache-2.0
// DescribeLostRights (Kraft only): whom a change of the ACLs or of the default would cut off on this node.
//
// Clients seldom reach a controller, and one that is no longer active still knows the requests that were
// forwarded to it. So a node can relay the question to all voters. It does so with its own login, and screens
// their reports for the caller.
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/errors.h"
#include "core/security/authorize.h"
#include "core/security/lost_rights.h"
#include "core/server/api/api.h"
#include "core/server/controller_client/voter_survey.h"
#include "core/shard/printable.h"

#define RELAYED_BYTES_MAX (16u << 20) // of one voter's answer

struct description {
    struct request *rq;
    const lost_rights_question *in;
    lost_rights_question relayed;
    lost_rights_answer out;
    int32_t reports_max;
    struct voter_survey *survey;
};

static void refuse(struct request *rq, enum kafka_error error)
{
    REQUEST_REPLY(rq, describe_lost_rights_response, &(lost_rights_answer){.error_code = (int16_t)error});
}

// A node may read the metadata log, and screens what it passes on.
static bool is_from_node(const struct description *d)
{
    return d->rq->listener->controller && !d->in->relay &&
           authorize_quiet(d->rq->ctx, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

typedef struct slice text_copier(struct arena *arena, struct slice text);

static void copy_rights(lost_rights_report *report, text_copier *copy, struct arena *arena)
{
    lost_right *rights = arena_alloc(arena, ((size_t)report->rights_count + 1) * sizeof *rights);
    for (int32_t i = 0; i < report->rights_count; i++) {
        const lost_right *from = &report->rights[i];
        lost_right *to = &rights[i];
        *to = *from;
        to->client_ids = arena_alloc(arena, ((size_t)from->client_ids_count + 1) * sizeof *to->client_ids);
        for (int32_t k = 0; k < from->client_ids_count; k++)
            to->client_ids[k] = copy(arena, from->client_ids[k]);
        to->principal = copy(arena, from->principal);
        to->host = copy(arena, from->host);
        to->resource_name = copy(arena, from->resource_name);
        to->api = copy(arena, from->api);
        to->unknown_tags = (struct kp_unknown_tags){0};
    }
    report->rights = rights;
    report->unknown_tags = (struct kp_unknown_tags){0};
}

// Copies the report. Screening needs the whole names, so they are made printable only after it.
static void add_report(struct description *d, lost_rights_report report)
{
    bool for_node = is_from_node(d);
    if (!for_node)
        lost_rights_screen(&report, d->in, d->rq->ctx);
    copy_rights(&report, for_node ? arena_dup_slice : printable, &d->rq->arena);
    d->out.reports[d->out.reports_count++] = report;
}

static void add_own_report(struct description *d)
{
    struct arena scratch;
    arena_init(&scratch);
    lost_rights_report report = lost_rights_judge(d->rq->ctx->authorizer, d->rq->acls, d->in, &scratch);
    report.node_id = d->rq->listener->node_id;
    add_report(d, report);
    arena_fini(&scratch);
}

static void list_nodes(struct description *d)
{
    const struct image *image = d->rq->acls;
    unsigned count;
    struct known_voter *voters = voter_directory_get(d->rq->listener->voters, &count);
    int32_t *ids = arena_alloc(&d->rq->arena, ((size_t)image_broker_count(image) + count + 1) * sizeof *ids);
    d->out.node_ids = ids;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b));)
        ids[d->out.node_ids_count++] = b->id;
    for (unsigned i = 0; i < count; i++)
        if (!image_broker(image, voters[i].at.id))
            ids[d->out.node_ids_count++] = voters[i].at.id;
    d->reports_max = (int32_t)count + 1;
    mem_free(voters);
}

// ---- relaying

// A node with both roles has one record of uses, and a client that reaches the brokers asks it itself.
static bool wants_voter(void *data, node_id id)
{
    const struct request *rq = ((const struct description *)data)->rq;
    const struct image_broker *b = image_broker(rq->acls, id);
    return id != rq->listener->node_id && (rq->listener->controller || !b || b->fenced);
}

static void take_answer(void *data, node_id id, const void *response)
{
    struct description *d = data;
    const lost_rights_answer *answer = response;
    if (answer->reports_count == 1 && answer->reports->node_id == id && d->out.reports_count < d->reports_max)
        add_report(d, *answer->reports);
}

static void relayed_cb(void *data, const struct voter_report *voters)
{
    struct description *d = data;
    d->rq->cancel = NULL;
    REQUEST_REPLY(d->rq, describe_lost_rights_response, &d->out);
}

static void cancel(struct request *rq)
{
    voter_survey_cancel(((struct description *)rq->state)->survey);
    request_abandon(rq);
}

static void relay(struct description *d)
{
    struct request *rq = d->rq;
    d->relayed = *d->in;
    d->relayed.relay = false;
    const struct voter_question question = {.api = KP_API_DESCRIBE_LOST_RIGHTS,
                                            .request = &d->relayed,
                                            .response_bytes_max = RELAYED_BYTES_MAX,
                                            .wants = wants_voter,
                                            .take = take_answer};
    d->survey = voter_survey_ask(rq->listener->voters, rq->loop->loop, &question, relayed_cb, d);
    rq->state = d;
    rq->cancel = cancel;
}

static enum kafka_error check(const struct request *rq, const lost_rights_question *in)
{
    enum acl_operation of_nodes = rq->listener->controller ? ACL_CLUSTER_ACTION : ACL_NO_ALTERNATIVE;
    if (!authorize_either(rq->ctx, of_nodes, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return KE_CLUSTER_AUTHORIZATION_FAILED;
    if (!rq->ctx->authorizer || !rq->ctx->authorizer->used)
        return KE_SECURITY_DISABLED;
    if (!rq->acls)
        return KE_NOT_CONTROLLER;
    if (in->changes_count > LOST_RIGHTS_CHANGES_MAX)
        return KE_MESSAGE_TOO_LARGE;
    return lost_rights_is_valid(in) ? KE_NONE : KE_INVALID_REQUEST;
}

void api_describe_lost_rights(struct request *rq)
{
    const lost_rights_question *in = REQUEST_DECODE(rq, describe_lost_rights_request);
    if (!in)
        return;
    enum kafka_error error = check(rq, in);
    if (error != KE_NONE) {
        refuse(rq, error);
        return;
    }
    struct description *d = arena_alloc(&rq->arena, sizeof *d);
    *d = (struct description){.rq = rq, .in = in};
    list_nodes(d);
    d->out.reports = arena_alloc(&rq->arena, (size_t)d->reports_max * sizeof *d->out.reports);
    add_own_report(d);
    if (in->relay && atomic_load(&rq->listener->voters->surveys) < VOTER_SURVEYS_MAX)
        relay(d);
    else
        REQUEST_REPLY(rq, describe_lost_rights_response, &d->out);
}
