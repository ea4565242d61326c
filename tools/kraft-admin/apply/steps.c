// SPDX-License-Identifier: Apache-2.0
// Sends the steps of kraft-admin apply to the cluster: phase by phase, and in each phase batch by batch.
#include "core/protocol/gen/describe_cluster_request.h"
#include "core/protocol/gen/describe_cluster_response.h"
#include "core/security/acl.h"
#include "tools/kraft-admin/apply/apply.h"
#include "tools/kraft-admin/moves/moves.h"
#include "tools/kraft-admin/security/quotas.h"
#include "tools/kraft-admin/security/trial.h"
#include "tools/kraft-admin/security/users.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/topics.h"

static struct admin_result (*const senders[APPLY_BATCHES])(struct admin *a, const struct bulk *b) = {
    [APPLY_CREATE_TOPICS] = topics_send_creations,
    [APPLY_ALTER_CONFIGS] = configs_send_for_topics,
    [APPLY_ADD_PARTITIONS] = topics_send_partitions,
    [APPLY_NAME_FACTORS] = moves_send_present_factors,
    [APPLY_CHANGE_FACTORS] = moves_send_factors,
    [APPLY_DELETE_TOPICS] = topics_send_deletions,
    [APPLY_ALTER_QUOTAS] = quotas_send,
    [APPLY_ALTER_SHA_256] = users_send,
    [APPLY_ALTER_SHA_512] = users_send};

struct pass {
    struct apply *p;
    const struct apply_step *steps;
    size_t count;
    bool validate_only;
    size_t made; // changes
};

const struct apply_step *apply_steps(const struct apply *p, size_t *count)
{
    *count = p->steps.len / sizeof(struct apply_step);
    return (const struct apply_step *)(void *)p->steps.data;
}

static bool goes_on(const struct pass *pass)
{
    return pass->validate_only ? pass->p->status != ADMIN_UNREACHABLE : pass->p->status == ADMIN_OK;
}

static void mark_made(struct pass *pass, size_t step)
{
    if (pass->validate_only)
        return;
    for (size_t i = step > 0 ? pass->steps[step - 1].changes : 0; i < pass->steps[step].changes; i++) {
        json_object_set_new(json_array_get(pass->p->changes, i), "applied", json_true());
        pass->made++;
    }
}

static void send_alone(struct pass *pass, const size_t *chosen, size_t count)
{
    for (size_t i = 0; i < count && goes_on(pass); i++) {
        const struct apply_step *step = &pass->steps[chosen[i]];
        apply_locate(pass->p, step->place);
        if (apply_check(pass->p, step->send(pass->p->a, step->request, pass->validate_only)))
            mark_made(pass, chosen[i]);
    }
}

static void send_together(struct pass *pass, enum apply_batch batch, const size_t *chosen, size_t count)
{
    struct apply *p = pass->p;
    struct bulk b = bulk_create(p->a, count);
    b.validate_only = pass->validate_only;
    b.stops = !pass->validate_only;
    for (size_t i = 0; i < count; i++)
        *b.changes[i] =
            (struct bulk_change){.name = pass->steps[chosen[i]].name, .what = pass->steps[chosen[i]].request};
    struct admin_result sent = senders[batch](p->a, &b);
    for (size_t i = 0; i < count; i++) {
        apply_locate(p, pass->steps[chosen[i]].place);
        if (apply_check_result(p, b.changes[i]->refusal) && b.changes[i]->state == BULK_MADE)
            mark_made(pass, chosen[i]);
    }
    (void)apply_check_result(p, sent);
}

static size_t send_all(struct apply *p, bool validate_only)
{
    struct pass pass = {.p = p, .validate_only = validate_only};
    pass.steps = apply_steps(p, &pass.count);
    size_t *chosen = arena_alloc(&p->a->arena, (pass.count + 1) * sizeof *chosen);
    for (enum apply_phase phase = APPLY_FIRST; phase < APPLY_PHASES; phase++) {
        for (enum apply_batch batch = APPLY_ALONE; batch < APPLY_BATCHES && goes_on(&pass); batch++) {
            size_t count = 0;
            for (size_t i = 0; i < pass.count; i++)
                if (pass.steps[i].phase == phase && pass.steps[i].batch == batch)
                    chosen[count++] = i;
            if (batch == APPLY_ALONE)
                send_alone(&pass, chosen, count);
            else if (count > 0)
                send_together(&pass, batch, chosen, count);
        }
    }
    return pass.made;
}

// Requests for users and ACLs have no validate_only, and not every server has trials, so their right is
// checked.
static int check_right_to_alter(struct admin *a)
{
    struct kp_describe_cluster_request q;
    struct kp_describe_cluster_response r;
    kp_describe_cluster_request_init(&q);
    q.include_cluster_authorized_operations = true;
    int rc = admin_call(a, KP_API_DESCRIBE_CLUSTER, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    return r.error_code || r.cluster_authorized_operations & 1 << ACL_ALTER
               ? ADMIN_OK
               : admin_refused(a, "changing users or ACLs needs the operation Alter on the cluster");
}

void apply_validate_steps(struct apply *p)
{
    size_t count, first = 0;
    const struct apply_step *steps = apply_steps(p, &count);
    while (first < count && steps[first].validates)
        first++;
    bool may_alter = true;
    if (first < count && p->status != ADMIN_UNREACHABLE) {
        apply_locate(p, steps[first].place);
        may_alter = apply_check(p, check_right_to_alter(p->a));
    }
    (void)send_all(p, true);
    if (may_alter && p->status != ADMIN_UNREACHABLE)
        (void)apply_check(p, trial_run(p->a));
}

size_t apply_execute_steps(struct apply *p)
{
    return send_all(p, false);
}
