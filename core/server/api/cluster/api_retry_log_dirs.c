// SPDX-License-Identifier: Apache-2.0
// RetryLogDirs (Kraft's own): brings repaired log directories back.
//
// A directory that failed may have lost writes. The only way to tell a controller so, Kafka's included, is to
// register as a new incarnation without a clean stop. So the node restarts inside its process.
#include "core/protocol/gen/retry_log_dirs_request.h"
#include "core/protocol/gen/retry_log_dirs_response.h"
#include "core/security/audit.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/broker/dir_probe.h"
#include "core/server/replica_manager/replica_manager.h"

struct retry {
    struct node_job job;                   // tests the directories
    struct request *rq;                    // its arena is the job's while that runs
    struct broker *broker;                 // whose
    bool validate_only;                    // of the request
    bool repaired;                         // some directory works again
    bool blocked;                          // some directory would be refused or formatted at startup
    struct kp_retry_log_dirs_response out; // filled by the job
};

static void probe(struct retry *r, unsigned index)
{
    struct broker *b = r->broker;
    struct errmsg why = {""};
    int err = dir_probe(b, index, &why);
    r->blocked |= err == ERR_INVALID;
    r->repaired |= err == 0;
    r->out.dirs[r->out.dirs_count++] = (struct kp_retry_log_dirs_response_offline_log_dir){
        .path = slice_str(replica_manager_dir_path(b->replicas, index)),
        .problem = err == 0 ? SLICE_NULL : arena_dup_slice(&r->rq->arena, slice_str(why.text))};
}

static void probe_work(struct node_job *j)
{
    struct retry *r = LIST_ENTRY(j, struct retry, job);
    unsigned count = replica_manager_dirs(r->broker->replicas);
    r->out.dirs = arena_alloc(&r->rq->arena, count * sizeof *r->out.dirs);
    for (unsigned i = 0; i < count; i++)
        if (!replica_manager_dir_is_online(r->broker->replicas, i))
            probe(r, i);
}

static void probe_done(struct node_job *j)
{
    struct retry *r = LIST_ENTRY(j, struct retry, job);
    if (request_gone(r->rq)) {
        request_abandon(r->rq);
        return;
    }
    if (r->repaired && !r->blocked && !r->validate_only)
        r->out.restarting = r->broker->env.ops->restart(r->broker);
    if (r->out.restarting)
        audit_change(r->broker->log, r->rq->ctx, "log directories retried", "broker=%d",
                     r->broker->settings.id);
    REQUEST_REPLY(r->rq, retry_log_dirs_response, &r->out);
}

void api_retry_log_dirs(struct request *rq)
{
    struct kp_retry_log_dirs_request *in = REQUEST_DECODE(rq, retry_log_dirs_request);
    if (!in)
        return;
    struct retry *r = arena_alloc(&rq->arena, sizeof *r);
    *r = (struct retry){.job = {.work = probe_work, .done = probe_done, .loop = rq->loop->loop},
                        .rq = rq,
                        .broker = request_broker(rq),
                        .validate_only = in->validate_only};
    (void)request_keep_context(rq); // for the audit line
    node_pool_run(r->broker->pool_long, &r->job);
}
