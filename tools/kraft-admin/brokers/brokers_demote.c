// SPDX-License-Identifier: Apache-2.0
// kraft-admin brokers demote: begins or ends a demotion for maintenance.
#include "core/protocol/gen/alter_demotion_request.h"
#include "core/protocol/gen/alter_demotion_response.h"
#include "tools/kraft-admin/brokers/brokers.h"
#include "tools/kraft-admin/session/inventory.h"

static int ask(struct admin *a, const struct kp_alter_demotion_request *q,
               struct kp_alter_demotion_response *r)
{
    int status = admin_report(a, admin_call_controller(a, ADMIN_NEEDED, KP_API_ALTER_DEMOTION, q, r));
    if (status == ADMIN_OK && r->error_code)
        return admin_refusal(a, SLICE_LIT("cluster"), r->error_code, r->error_message);
    return status;
}

static int await_effect(struct admin *a, struct kp_alter_demotion_request q,
                        struct kp_alter_demotion_response *r)
{
    q.validate_only = true;
    for (int64_t since_ms = 0; r->pending > 0;) {
        if (!admin_retry(a, &since_ms))
            return admin_refused(a,
                                 "broker %d is demoted, but has yet to leave %d of its partitions; run this "
                                 "command again to go on waiting",
                                 q.broker_id, r->pending);
        int status = ask(a, &q, r);
        if (status != ADMIN_OK)
            return status;
        if (r->changed)
            return admin_refused(a, "somebody has ended the demotion of broker %d meanwhile", q.broker_id);
    }
    return ADMIN_OK;
}

static const char *outcome_of(const struct kp_alter_demotion_request *q, bool changed)
{
    if (!changed)
        return q->demoted ? "was demoted already" : "is not demoted";
    if (q->validate_only)
        return q->demoted ? "would be demoted" : "would no longer be demoted";
    return q->demoted ? "is demoted" : "is no longer demoted";
}

int brokers_demote(struct admin *a)
{
    static const struct view view = {.line = "broker {broker} {outcome}"};
    struct kp_alter_demotion_request q = {.demoted = !args_flag(&a->args, "end"),
                                          .validate_only = args_flag(&a->args, "dry-run")};
    struct kp_alter_demotion_response r = {0};
    int status = admin_need_id(a, "broker", &q.broker_id) ? ask(a, &q, &r) : ADMIN_USAGE;
    bool changed = r.changed;
    if (status == ADMIN_OK && !q.validate_only)
        status = await_effect(a, q, &r);
    if (status != ADMIN_OK)
        return status;
    status = admin_print(a,
                         json_pack("{s:i, s:s, s:b, s:b, s:i, s:i}", "broker", q.broker_id, "outcome",
                                   outcome_of(&q, changed), "changed", changed, "dry_run", q.validate_only,
                                   "leaders", r.leads, "needed", r.needed),
                         &view);
    if (!a->json && r.leads > 0)
        printf("It keeps leading %d partition%s that no other replica can lead.\n", r.leads,
               r.leads == 1 ? "" : "s");
    if (!a->json && r.needed > 0)
        printf("Writes to %d partition%s still wait for it: an ISR keeps two members, min.insync.replicas "
               "and a second rack.\n",
               r.needed, r.needed == 1 ? "" : "s");
    return status;
}
