// SPDX-License-Identifier: Apache-2.0
// Collects requests, and sends them in one TryAccessChanges.
#include "tools/kraft-admin/security/trial.h"

#include "core/controller/security/access_trial.h"

#define ACLS_VERSION 3

struct trial_step {
    struct kp_try_access_changes_request_step step;
    struct slice subject;
    const struct trial_step *previous;
};

// Without a connection, the trial itself makes one or reports the failure.
bool trial_is_possible(const struct admin *a)
{
    return !a->client->first || kclient_version(a->client->first, KP_API_TRY_ACCESS_CHANGES, 0) >= 0;
}

void trial_add(struct admin *a, int api_key, const void *request, struct slice subject)
{
    const struct kp_message_type *type = kp_message_of_api(api_key, KP_REQUEST);
    int16_t version = api_key == KP_API_ALTER_USER_SCRAM_CREDENTIALS ? 0 : ACLS_VERSION;
    size_t size = kp_message_size(type, request, version);
    uint8_t *body = arena_alloc(&a->arena, size);
    if (kp_message_encode_into(type, request, body, version) != 0)
        return; // the change itself reports that
    const struct trial_step noted = {
        {.api_key = (int16_t)api_key, .version = version, .body = slice_of(body, size)}, subject, a->trial};
    a->trial = arena_dup(&a->arena, &noted, sizeof noted);
}

// Fills in the steps in their order, and returns their subjects.
static const struct slice *take_steps(struct admin *a, struct kp_try_access_changes_request *q, size_t *bytes)
{
    for (const struct trial_step *s = a->trial; s; s = s->previous)
        q->steps_count++;
    q->steps = arena_alloc(&a->arena, (size_t)q->steps_count * sizeof *q->steps + 1);
    struct slice *subjects = arena_alloc(&a->arena, (size_t)q->steps_count * sizeof *subjects + 1);
    for (int32_t i = q->steps_count - 1; a->trial; a->trial = a->trial->previous, i--) {
        q->steps[i] = a->trial->step;
        subjects[i] = a->trial->subject;
        *bytes += q->steps[i].body.len;
    }
    return subjects;
}

static int warn_of_size(struct admin *a)
{
    (void)admin_refused(a, "warning: the users and ACLs are too many to be checked for lock-outs beforehand");
    return ADMIN_OK;
}

int trial_run(struct admin *a)
{
    struct kp_try_access_changes_request q = {.mechanism = kclient_login_scram(a->client->opts.security)};
    struct kp_try_access_changes_response r;
    size_t bytes = 0;
    const struct slice *subjects = take_steps(a, &q, &bytes);
    if (q.steps_count == 0 || !trial_is_possible(a))
        return ADMIN_OK;
    if (bytes > ACCESS_TRIAL_BYTES_MAX)
        return warn_of_size(a);
    int rc = admin_call(a, KP_API_TRY_ACCESS_CHANGES, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code == KE_MESSAGE_TOO_LARGE)
        return warn_of_size(a);
    // The active controller may be older than the broker, and a user who may only look can make a dry run.
    bool only_looks = r.error_code == KE_CLUSTER_AUTHORIZATION_FAILED && r.step < 0;
    if (only_looks && args_flag(&a->args, "dry-run"))
        (void)admin_refused(a, "warning: you lack ALTER on the cluster, so you could not make these changes");
    if (r.error_code == KE_NONE || only_looks || (r.error_code == KE_UNSUPPORTED_VERSION && r.step < 0))
        return ADMIN_OK;
    struct slice subject =
        r.step >= 0 && r.step < q.steps_count ? subjects[r.step] : SLICE_LIT("the controller");
    return admin_refusal(a, subject, r.error_code, r.error_message);
}
