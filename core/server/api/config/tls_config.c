// SPDX-License-Identifier: Apache-2.0
// Only the node itself can read its stores, so it checks a change before the controller gets it.
#include "core/server/api/config/tls_config.h"

#include <stdio.h>

#include "core/config/check.h"
#include "core/metadata/image.h"

#define OPERATION_SET 0

static const struct image_config *config_of(const struct image *image, node_id id)
{
    char name[16];
    (void)snprintf(name, sizeof name, "%d", id);
    return image_config(image, CONFIG_RESOURCE_BROKER, slice_str(name));
}

static bool alters(const altered_resource *r, struct slice key)
{
    for (int32_t i = 0; r && i < r->configs_count; i++)
        if (slice_equal(r->configs[i].name, key))
            return true;
    return false;
}

// The entries of `stored` after `change`; either may be NULL.
static void make_values(const struct image_config *stored, const altered_resource *change,
                        struct config_values *out)
{
    config_values_init(out);
    for (int32_t i = 0; stored && i < stored->entries_count; i++)
        if (!alters(change, stored->entries[i].key))
            config_values_set(out, stored->entries[i].key, stored->entries[i].value, CONFIG_FROM_OVERRIDE, 0);
    for (int32_t i = 0; change && i < change->configs_count; i++)
        if (change->configs[i].config_operation == OPERATION_SET && !slice_is_null(change->configs[i].value))
            config_values_set(out, change->configs[i].name, change->configs[i].value, CONFIG_FROM_OVERRIDE,
                              0);
}

int16_t tls_config_check(struct request *rq, const altered_resource *r, struct slice *message)
{
    struct tls_provider *tls = rq->listener->tls;
    int64_t id;
    if (!tls || r->resource_type != CONFIG_RESOURCE_BROKER || !request_image(rq) ||
        !config_read_long(r->resource_name, &id) || id != rq->listener->node_id)
        return KE_NONE;
    const struct image_config *stored = config_of(request_image(rq), rq->listener->node_id);
    struct config_values before, after;
    struct errmsg msg;
    make_values(stored, NULL, &before);
    make_values(rq->api_key == KP_API_ALTER_CONFIGS ? NULL : stored, r, &after);
    int err = tls->validate(tls, &before, &after, &msg);
    config_values_fini(&after);
    config_values_fini(&before);
    if (err)
        *message = arena_dup_slice(&rq->arena, slice_str(msg.text));
    return err ? KE_INVALID_REQUEST : KE_NONE;
}

void tls_config_follow(struct tls_provider *tls, node_id id, const struct image *image, struct image **seen)
{
    if (!tls)
        return;
    struct image *previous = *seen;
    if (!previous || config_of(previous, id) != config_of(image, id)) {
        struct config_values values;
        make_values(config_of(image, id), NULL, &values);
        tls->configure(tls, &values);
    }
    *seen = image_ref(image);
    image_unref(previous);
}
