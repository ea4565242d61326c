// SPDX-License-Identifier: Apache-2.0
// DescribeVoters (Kraft only): which voters answer, as this node finds by connecting to them.
#include <stdio.h>

#include "core/protocol/gen/describe_voters_request.h"
#include "core/protocol/gen/describe_voters_response.h"
#include "core/server/active/other_quorums.h"
#include "core/server/api/api.h"
#include "core/server/controller_client/voter_survey.h"

static void refuse(struct request *rq, enum kafka_error error, const char *text)
{
    struct kp_describe_voters_response out;
    kp_describe_voters_response_init(&out);
    out.error_code = (int16_t)error;
    out.error_message = slice_str(text);
    REQUEST_REPLY(rq, describe_voters_response, &out);
}

// A refusal quotes a peer, and may be cut within a character.
static struct slice printable(struct arena *arena, const char *refusal)
{
    char *text = arena_printf(arena, "%s", refusal);
    for (unsigned char *c = (unsigned char *)text; *c; c++)
        *c = *c < ' ' || *c >= 0x7f ? '?' : *c;
    return slice_str(*text ? text : NULL);
}

static void reply(struct request *rq, const struct voter_report *report, struct slice standing)
{
    struct kp_describe_voters_response out = {
        .leader_id = report->leader, .leader_epoch = report->epoch, .standing = standing};
    out.voters = arena_alloc(&rq->arena, (report->count + 1) * sizeof *out.voters);
    for (const struct voter_state *v = report->voters; v < report->voters + report->count; v++)
        out.voters[out.voters_count++] = (struct kp_describe_voters_response_voter){
            .node_id = v->id,
            .directory_id = v->directory_id,
            .host = arena_dup_slice(&rq->arena, slice_str(v->host)),
            .port = v->port,
            .error = slice_str(v->error),
            .refusal = printable(&rq->arena, v->refusal),
            .log_end_offset = v->log_end_offset};
    rq->cancel = NULL;
    REQUEST_REPLY(rq, describe_voters_response, &out);
}

static void surveyed_cb(void *data, const struct voter_report *report)
{
    reply(data, report, SLICE_NULL);
}

// `standing` is that of the controller that asks; null for any other client.
static void describe_self(struct request *rq, struct slice standing)
{
    struct controller_node *cn = rq->listener->controller_node;
    if (!slice_is_null(standing)) {
        other_quorums_note(cn, standing, rq->ctx->client_host);
        standing = other_quorums_own_standing(cn, &rq->arena);
    }
    struct quorum *q = controller_node_quorum(cn);
    struct voter_state self = {.id = rq->listener->node_id,
                               .directory_id = controller_node_directory_id(cn),
                               .host = "",
                               .log_end_offset = quorum_log_end(q)};
    struct strbuf refusals = {0};
    if (quorum_list_refusals(q, &refusals) > 0)
        (void)snprintf(self.refusal, sizeof self.refusal, "it is refused by %s", strbuf_text(&refusals));
    strbuf_fini(&refusals);
    reply(rq,
          &(struct voter_report){.leader = quorum_is_active(q) ? self.id : -1,
                                 .epoch = quorum_term(q),
                                 .count = 1,
                                 .voters = &self},
          standing);
}

static void cancel(struct request *rq)
{
    voter_survey_cancel(rq->state);
    request_abandon(rq);
}

void api_describe_voters(struct request *rq)
{
    struct kp_describe_voters_request *in = REQUEST_DECODE(rq, describe_voters_request);
    if (!in)
        return;
    bool self_only = in->self_only && rq->listener->controller;
    bool from_node = self_only && authorize_quiet(rq->ctx, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (!authorize_either(rq->ctx, self_only ? ACL_CLUSTER_ACTION : ACL_NO_ALTERNATIVE, ACL_DESCRIBE,
                          ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        refuse(rq, KE_CLUSTER_AUTHORIZATION_FAILED, "DescribeVoters needs DESCRIBE on the cluster.");
    } else if (self_only) {
        describe_self(rq, from_node ? in->standing : SLICE_NULL);
    } else if (atomic_load(&rq->listener->voters->surveys) >= VOTER_SURVEYS_MAX) {
        refuse(rq, KE_THROTTLING_QUOTA_EXCEEDED, "Too many clients ask for the voters at once. Try again.");
    } else {
        rq->state = voter_survey_start(rq->listener->voters, rq->loop->loop, surveyed_cb, rq);
        rq->cancel = cancel;
    }
}
