// SPDX-License-Identifier: Apache-2.0
// Refuses to cordon a path that is no log directory: the typing error would otherwise go unnoticed.
// Only the broker knows its log.dirs, so through a controller cordons can only be lifted.
#include "core/server/api/config/cordon_check.h"

#include "core/config/check.h"
#include "core/metadata/image.h"
#include "core/metadata/metadata_version.h"
#include "core/server/broker/broker.h"
#include "core/server/replica_manager/replica_manager.h"

#define KEY "cordoned.log.dirs"
#define OPERATION_SET 0
#define OPERATION_APPEND 2

static bool has_unknown_dir(const struct broker *b, struct slice list)
{
    if (list.len == 0 || slice_equal_str(config_trim(list), "*"))
        return false;
    for (struct slice path; config_list_next(&list, &path);)
        if (path.len > 0 && replica_manager_dir_named(b->replicas, path) < 0)
            return true;
    return false;
}

static bool lists(struct slice list, struct slice wanted)
{
    for (struct slice path; list.len > 0 && config_list_next(&list, &path);)
        if (slice_equal(path, wanted))
            return true;
    return false;
}

static bool adds_dir(struct slice before, struct slice list)
{
    for (struct slice path; list.len > 0 && config_list_next(&list, &path);)
        if (path.len > 0 && !lists(before, path))
            return true;
    return false;
}

static int16_t check_value(const struct request *rq, struct slice broker_name, struct slice list,
                           struct slice *message)
{
    const struct broker *b = rq->listener->broker;
    const struct image *image = request_image(rq);
    int64_t id = -1;
    if (image_metadata_version(image) < METADATA_VERSION_CORDONED) {
        *message =
            SLICE_LIT(KEY " needs metadata.version 4.3-IV0; raise it with 'kraft-admin features set'.");
        return KE_INVALID_CONFIG;
    }
    if (!b &&
        adds_dir(image_config_value(image, CONFIG_RESOURCE_BROKER, broker_name, SLICE_LIT(KEY)), list)) {
        *message =
            SLICE_LIT("A controller can only remove entries of " KEY "; connect to the broker to add one.");
        return KE_INVALID_CONFIG;
    }
    if (b && config_read_long(broker_name, &id) && id == b->settings.id && has_unknown_dir(b, list)) {
        *message = SLICE_LIT(
            KEY " must be * or list entries of the broker's log.dirs; kraft-admin log-dirs shows them.");
        return KE_INVALID_REQUEST;
    }
    return KE_NONE;
}

int16_t cordon_check(const struct request *rq, const altered_resource *r, struct slice *message)
{
    bool forwarded = rq->embedded_cb != NULL;
    if (forwarded || r->resource_type != CONFIG_RESOURCE_BROKER || !request_image(rq))
        return KE_NONE;
    for (int32_t i = 0; i < r->configs_count; i++) {
        bool sets = r->configs[i].config_operation == OPERATION_SET ||
                    r->configs[i].config_operation == OPERATION_APPEND;
        if (sets && slice_equal_str(r->configs[i].name, KEY))
            return check_value(rq, r->resource_name, r->configs[i].value, message);
    }
    return KE_NONE;
}
