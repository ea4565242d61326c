// SPDX-License-Identifier: Apache-2.0
// Decides the steps of a trial one after the other, and takes their records back.
#include "core/controller/security/access_trial.h"

#include "core/controller/security/controller_acls.h"
#include "core/controller/security/controller_scram.h"
#include "core/controller/security/lockout.h"
#include "core/protocol/gen/apis.h"

#define ACLS_VERSION_MIN 1
#define ACLS_VERSION_MAX 3

typedef struct kp_try_access_changes_request_step trial_step;

struct trial {
    struct controller *c;
    struct record_list *records;
    struct hmap credentials; // that a step has named
    struct kp_reader body;   // of the current step
};

static struct refusal malformed(struct controller *c)
{
    return controller__refuse(c, KE_INVALID_REQUEST, "A step of the trial is malformed.");
}

// Judging a credential can take the hashing of a password, so a trial names each only once.
static struct refusal try_credential(struct trial *t, int16_t version)
{
    struct kp_alter_user_scram_credentials_request in;
    struct kp_alter_user_scram_credentials_response out;
    if (version != 0 || kp_alter_user_scram_credentials_request_decode(&in, &t->body, version) != 0 ||
        in.deletions_count + in.upsertions_count != 1)
        return malformed(t->c);
    struct slice user = in.deletions_count > 0 ? in.deletions->name : in.upsertions->name;
    int mechanism = in.deletions_count > 0 ? in.deletions->mechanism : in.upsertions->mechanism;
    if (controller__seen(&t->credentials,
                         slice_str(arena_printf(t->c->arena, "%d " SLICE_FMT, mechanism, SLICE_ARG(user)))))
        return malformed(t->c);
    controller_change_credentials(t->c, &in, &out, t->records);
    if (out.results->error_code == KE_RESOURCE_NOT_FOUND)
        return NO_REFUSAL;
    return (struct refusal){out.results->error_code, out.results->error_message};
}

static struct refusal try_creation(struct trial *t, int16_t version)
{
    struct kp_create_acls_request in;
    struct kp_create_acls_response out = {0};
    if (kp_create_acls_request_decode(&in, &t->body, version) != 0)
        return malformed(t->c);
    controller_create_acls(t->c, &in, &out, t->records);
    for (int32_t i = 0; i < out.results_count; i++)
        if (out.results[i].error_code != KE_NONE)
            return (struct refusal){out.results[i].error_code, out.results[i].error_message};
    return NO_REFUSAL;
}

static struct refusal try_deletion(struct trial *t, int16_t version)
{
    struct kp_delete_acls_request in;
    struct kp_delete_acls_response out = {0};
    if (kp_delete_acls_request_decode(&in, &t->body, version) != 0)
        return malformed(t->c);
    controller_delete_acls(t->c, &in, &out, t->records);
    for (int32_t i = 0; i < out.filter_results_count; i++)
        if (out.filter_results[i].error_code != KE_NONE)
            return (struct refusal){out.filter_results[i].error_code, out.filter_results[i].error_message};
    return NO_REFUSAL;
}

static struct refusal try_step(struct trial *t, const trial_step *step)
{
    if (!lockout__caller_may_alter(t->c))
        return controller__refuse(t->c, KE_POLICY_VIOLATION,
                                  "The changes before this one take ALTER on the cluster from you. Keep that "
                                  "right, or make the changes as a user who keeps it.");
    kp_reader_init(&t->body, step->body, t->c->arena, NULL);
    if (step->api_key == KP_API_ALTER_USER_SCRAM_CREDENTIALS)
        return try_credential(t, step->version);
    if (step->version < ACLS_VERSION_MIN || step->version > ACLS_VERSION_MAX)
        return malformed(t->c);
    if (step->api_key == KP_API_CREATE_ACLS)
        return try_creation(t, step->version);
    return step->api_key == KP_API_DELETE_ACLS ? try_deletion(t, step->version) : malformed(t->c);
}

static bool is_within_bounds(const struct kp_try_access_changes_request *in)
{
    size_t bytes = 0;
    int32_t acl_steps = 0;
    for (int32_t i = 0; i < in->steps_count; i++) {
        bytes += in->steps[i].body.len;
        acl_steps += in->steps[i].api_key != KP_API_ALTER_USER_SCRAM_CREDENTIALS;
    }
    return in->steps_count <= ACCESS_TRIAL_STEPS_MAX && bytes <= ACCESS_TRIAL_BYTES_MAX &&
           acl_steps <= ACCESS_TRIAL_ACL_STEPS_MAX;
}

void controller_try_access_changes(struct controller *c, const struct kp_try_access_changes_request *in,
                                   struct kp_try_access_changes_response *out, struct record_list *records)
{
    kp_try_access_changes_response_init(out);
    if (!is_within_bounds(in)) {
        out->error_code = KE_MESSAGE_TOO_LARGE;
        out->error_message = SLICE_LIT("The changes are too many to be tried together.");
        return;
    }
    struct trial t = {.c = c, .records = records};
    struct stage stage = {.original = c->image};
    hmap_init_for_peers(&t.credentials, HMAP_SLICE);
    c->caller_mechanism = in->mechanism;
    for (int32_t i = 0; i < in->steps_count && out->error_code == KE_NONE; i++) {
        struct refusal no = try_step(&t, &in->steps[i]);
        if (no.code != KE_NONE)
            *out = (struct kp_try_access_changes_response){
                .error_code = (int16_t)no.code, .error_message = no.text, .step = i};
        controller__staged(c, &stage, records);
        record_list_cut(records, 0); // the guard of the next step judges all records of the list
        stage.replayed = 0;
    }
    controller__stage_end(c, &stage);
    c->caller_mechanism = 0;
    hmap_fini(&t.credentials);
}
