// SPDX-License-Identifier: Apache-2.0
// ElectLeaders (43): preferred and unclean elections on demand (KIP-460).
#include "core/server/api/controller_api.h"

#include "core/controller/controller_logs.h"
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"

#define ANSWERS_WAIT_MS_MAX 10000 // for the replicas to do their part; well below a forwarder's timeout
#define ANSWERS_POLL_MS 100

#define ELECT_PREFERRED 0

enum stage {
    STAGE_COMPARING,    // an unclean election waits until the logs can be compared
    STAGE_DECIDED,      // its records are under way
    STAGE_HANDING_OVER, // a preferred election waits until the leaders have given way
};

// The `out` of the operation, which is decided again while it waits.
struct election {
    struct kp_elect_leaders_response response; // first member
    mono_us deadline;                          // of that wait; 0 before the first decision
    enum stage stage;                          // how far it is
    bool waits;                                // nothing is answered yet
    struct controller_op *op;                  // whose
    struct controller_waiter waiter;           // resumes it
};

static const struct controller_op_type op_type, waiting_type;

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    struct election *e = op->out;
    const struct kp_elect_leaders_request *in = op->in;
    int32_t wait_ms = in->timeout_ms / 2;
    if (wait_ms <= 0 || wait_ms > ANSWERS_WAIT_MS_MAX)
        wait_ms = ANSWERS_WAIT_MS_MAX;
    if (e->deadline == 0)
        e->deadline = c->now + (mono_us)wait_ms * 1000;
    if (e->stage == STAGE_HANDING_OVER) {
        e->waits = controller_await_elections(c, &e->response, c->now >= e->deadline);
        return;
    }
    struct arena scratch; // the request's arena would grow with every attempt
    arena_init(&scratch);
    struct controller probe = *c;
    probe.arena = &scratch;
    e->waits = c->now < e->deadline && controller_prepare_elections(&probe, in);
    arena_fini(&scratch);
    op->type = e->waits ? &waiting_type : &op_type;
    e->stage = e->waits ? STAGE_COMPARING : STAGE_DECIDED;
    if (!e->waits)
        controller_elect_leaders(c, in, &e->response, records);
}

CONTROLLER_API_FAIL(elect_leaders)

static void resume(struct controller_waiter *w)
{
    controller_node_submit(w->node, LIST_ENTRY(w, struct election, waiter)->op);
}

static void reply(struct controller_op *op)
{
    struct election *e = op->out;
    const struct kp_elect_leaders_request *in = op->in;
    if (e->stage == STAGE_DECIDED && op->committed && in->election_type == ELECT_PREFERRED) {
        e->stage = STAGE_HANDING_OVER;
        op->type = &waiting_type;
        controller_node_submit(op->node, op);
        return;
    }
    if (e->waits && op->committed) {
        e->op = op;
        e->waiter.wake = resume;
        controller_node_wait(op->node, &e->waiter, ANSWERS_POLL_MS);
        return;
    }
    REQUEST_REPLY(op->rq, elect_leaders_response, &e->response);
}

static const struct controller_op_type op_type = {"elect_leaders", decide, fail, reply, false};
// Nothing is answered yet, so the leadership is not confirmed. That record would wake the operation at once.
static const struct controller_op_type waiting_type = {"elect_leaders", decide, fail, reply, true};

void api_elect_leaders(struct request *rq)
{
    const struct kp_elect_leaders_request *in = REQUEST_DECODE(rq, elect_leaders_request);
    if (in)
        controller_node_handle(rq, &op_type, in, sizeof(struct election));
}

void api_elect_leaders_deny(struct request *rq)
{
    const struct kp_elect_leaders_request *in = REQUEST_DECODE(rq, elect_leaders_request);
    if (!in)
        return;
    struct kp_elect_leaders_response out = {.error_code = KE_CLUSTER_AUTHORIZATION_FAILED};
    int32_t count = in->topic_partitions_count > 0 ? in->topic_partitions_count : 0;
    out.replica_election_results_count = count;
    out.replica_election_results =
        arena_zalloc(&rq->arena, (size_t)count * sizeof *out.replica_election_results);
    for (int32_t i = 0; i < count; i++) {
        struct kp_elect_leaders_response_replica_election_result *t = &out.replica_election_results[i];
        t->topic = in->topic_partitions[i].topic;
        t->partition_result_count = in->topic_partitions[i].partitions_count;
        if (!request_has_room(rq, (size_t)t->partition_result_count, sizeof *t->partition_result))
            return;
        t->partition_result =
            arena_zalloc(&rq->arena, (size_t)t->partition_result_count * sizeof *t->partition_result);
        for (int32_t k = 0; k < t->partition_result_count; k++) {
            t->partition_result[k].partition_id = in->topic_partitions[i].partitions[k];
            t->partition_result[k].error_code = out.error_code;
        }
    }
    REQUEST_REPLY(rq, elect_leaders_response, &out);
}
