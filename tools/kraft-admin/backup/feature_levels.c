// SPDX-License-Identifier: Apache-2.0
// Reads the feature levels for a snapshot, and raises those of a cluster to them.
//
// Users, ACLs and share groups need their levels before they can be restored, and applications need theirs
// afterwards. No level is lowered: clients work with a higher one, and an old cluster's are often low only
// because nobody has raised them. kraft.version tells how the new quorum was formatted, and stays too.
#include "core/metadata/image.h"
#include "core/protocol/gen/update_features_request.h"
#include "core/protocol/gen/update_features_response.h"
#include "tools/kraft-admin/backup/backup.h"
#include "tools/kraft-admin/controllers/features.h"

int feature_levels_read(struct admin *a, json_t *levels)
{
    int64_t since_ms = 0;
    struct admin_result result;
    do
        result = features_levels(a, levels);
    while (result.failed && admin_retry(a, &since_ms));
    return admin_report(a, result);
}

// A level that is refused is no reason to withhold the records. What needs it fails by itself.
static int raise_level(struct admin *a, const char *name, json_int_t present, json_int_t wanted)
{
    struct kp_update_features_request q;
    struct kp_update_features_request_feature_update_key update;
    struct kp_update_features_response r;
    kp_update_features_request_init(&q);
    kp_update_features_request_feature_update_key_init(&update);
    update.feature = slice_str(name);
    update.max_version_level = (int16_t)wanted;
    q.feature_updates = &update;
    q.feature_updates_count = 1;
    int64_t since_ms = 0;
    int err;
    do
        err = admin_call(a, KP_API_UPDATE_FEATURES, &q, &r);
    while ((err != 0 ? backup_may_pass(err) : kafka_error_is_retriable(r.error_code)) &&
           admin_retry(a, &since_ms));
    if (err != 0)
        return admin_failed(a, err);
    if (r.error_code == KE_NONE)
        (void)admin_refused(a, "note: raised %s from %lld to %lld, as in the snapshot", name, present,
                            wanted);
    else if (r.error_code == KE_INVALID_UPDATE_VERSION)
        (void)admin_refused(a, "warning: %s stays at %lld, although the snapshot has %lld: " SLICE_FMT, name,
                            present, wanted, SLICE_ARG(r.error_message));
    else
        return backup_refusal(a, name, r.error_code, r.error_message);
    return ADMIN_OK;
}

static int restore_level(struct admin *a, const char *name, const json_t *saved, const json_t *present)
{
    json_int_t wanted = json_integer_value(json_object_get(saved, name));
    json_int_t level = json_integer_value(json_object_get(present, name));
    if (wanted <= level || wanted > INT16_MAX || strcmp(name, FEATURE_KRAFT_VERSION) == 0)
        return ADMIN_OK;
    if (!admin_is_dry(a))
        return raise_level(a, name, level, wanted);
    (void)admin_refused(a, "note: would raise %s from %lld to %lld, as in the snapshot", name, level, wanted);
    return ADMIN_OK;
}

// Other features depend on metadata.version, so that comes first.
int feature_levels_restore(struct admin *a, const struct snapshot *s)
{
    json_t *saved = json_object_get(s->head, "features");
    if (json_object_size(saved) == 0)
        return ADMIN_OK;
    json_t *present = json_object();
    int status = feature_levels_read(a, present);
    status = status != ADMIN_OK ? status : restore_level(a, FEATURE_METADATA_VERSION, saved, present);
    for (void *it = json_object_iter(saved); it && status == ADMIN_OK; it = json_object_iter_next(saved, it))
        if (strcmp(json_object_iter_key(it), FEATURE_METADATA_VERSION) != 0)
            status = restore_level(a, json_object_iter_key(it), saved, present);
    json_decref(present);
    return status;
}
