// SPDX-License-Identifier: Apache-2.0
// Refuses to cordon a path that is no log directory: the typing error would otherwise go unnoticed.
#include "core/server/api/cordon_check.h"

#include "core/config/check.h"
#include "core/server/partition/broker.h"
#include "core/server/partition/replica_manager.h"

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

int16_t cordon_check(const struct broker *b, const altered_resource *r, struct slice *message)
{
    int64_t id = -1;
    if (r->resource_type != CONFIG_RESOURCE_BROKER || !config_read_long(r->resource_name, &id) ||
        id != b->settings.id)
        return KE_NONE;
    for (int32_t i = 0; i < r->configs_count; i++) {
        bool adds = r->configs[i].config_operation == OPERATION_SET ||
                    r->configs[i].config_operation == OPERATION_APPEND;
        if (adds && slice_equal_str(r->configs[i].name, "cordoned.log.dirs") &&
            has_unknown_dir(b, r->configs[i].value)) {
            *message = SLICE_LIT("cordoned.log.dirs must be * or list entries of the broker's log.dirs; "
                                 "kraft-admin log-dirs shows them.");
            return KE_INVALID_REQUEST;
        }
    }
    return KE_NONE;
}
