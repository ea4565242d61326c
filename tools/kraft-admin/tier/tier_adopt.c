// SPDX-License-Identifier: Apache-2.0
// kraft-admin tier adopt: declares the store that one broker sees to be the cluster's.
#include "core/protocol/gen/adopt_store_request.h"
#include "core/protocol/gen/adopt_store_response.h"
#include "core/protocol/gen/describe_tier_request.h"
#include "core/protocol/gen/describe_tier_response.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/session/waiting.h"

struct adoption {
    broker_id broker;
    int64_t store_id; // the new identity
};

static struct admin_result describe_store(struct admin *a, broker_id id,
                                          struct kp_describe_tier_response *out)
{
    const struct kp_describe_tier_request no_topic = {.topic = SLICE_LIT("")};
    int err = admin_call_node(a, id, KP_API_DESCRIBE_TIER, -1, &no_topic, out);
    if (err != 0)
        return admin_failure_of_call(a, err);
    return out->error_code ? admin_failure_of_refusal(a, SLICE_LIT("store"), out->error_code, SLICE_NULL)
                           : ADMIN_SUCCESS;
}

static enum waiting_outcome check_marked(struct admin *a, void *data, struct admin_result *result)
{
    const struct adoption *adoption = data;
    struct kp_describe_tier_response r;
    *result = describe_store(a, adoption->broker, &r);
    if (!result->failed && r.store_id != adoption->store_id)
        *result = admin_failure(a, "broker %d has not written the new identity to its store yet; see its log",
                                adoption->broker);
    return !result->failed ? WAITING_DONE : WAITING_AGAIN;
}

static int tier_adopt(struct admin *a)
{
    static const struct view view = {.line = "{store} of broker {broker} is now the cluster's store"};
    struct adoption adoption = {0};
    struct kp_describe_tier_response before;
    struct kp_adopt_store_response r;
    if (!admin_need_id(a, "broker", &adoption.broker))
        return ADMIN_USAGE;
    int status = admin_report(a, describe_store(a, adoption.broker, &before));
    if (status != ADMIN_OK)
        return status;
    if (slice_is_null(before.location))
        return admin_refused(a, "broker %d has no store configured", adoption.broker);
    if (admin_is_dry(a)) {
        impact_report_add(a, &(struct impact_change){IMPACT_ADOPT_STORE, .subject = before.location}, NULL);
        return dry_run_would(a, "make " SLICE_FMT " of broker %d the cluster's store",
                             SLICE_ARG(before.location), adoption.broker);
    }
    int err =
        admin_call(a, KP_API_ADOPT_STORE, &(struct kp_adopt_store_request){.broker_id = adoption.broker}, &r);
    if (err != 0)
        return admin_failed(a, err);
    if (r.error_code)
        return admin_refusal(a, SLICE_LIT("store"), r.error_code, r.error_message);
    json_t *answer = json_pack("{s:i, s:o}", "broker", adoption.broker, "store", admin_text(before.location));
    adoption.store_id = r.store_id;
    struct admin_result waited = waiting_poll(a, a->timeout_ms, check_marked, &adoption);
    if (!waited.failed)
        return admin_print(a, answer, &view);
    json_decref(answer);
    return admin_refused(a, "%s", admin_reason(a, waited));
}

static const struct args_option options[] = {
    {"broker", "ID", "the broker that sees the right store (required)"},
    {0},
};

const struct admin_verb tier_adopt_verbs[] = {
    {{.name = "tier adopt",
      .flags = ADMIN_CHANGES,
      .positional = "BROKER",
      .purpose = "make a new or emptied bucket or directory the cluster's object store",
      .options = options,
      .details =
          "The store gets a new identity, so brokers stop using any other. Objects that it lacks count "
          "as lost, and are uploaded again where a replica has the records. Do not use this for a "
          "directory that is merely not mounted.",
      .example = "kraft-admin tier adopt 1"},
     tier_adopt},
    {.run = NULL},
};
