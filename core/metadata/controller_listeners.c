// SPDX-License-Identifier: Apache-2.0
// Looks up a registered controller's listeners by name.
#include "core/metadata/controller_listeners.h"

const struct image_endpoint *controller_listener_named(const struct image_controller *c, struct slice name)
{
    for (int32_t i = 0; i < c->endpoints_count; i++)
        if (slice_equal(c->endpoints[i].name, name))
            return &c->endpoints[i];
    return NULL;
}

const struct image_endpoint *controller_listener_to_dial(const struct image_controller *c, const char *name)
{
    const struct image_endpoint *e = controller_listener_named(c, slice_str(name));
    return e || c->endpoints_count == 0 ? e : &c->endpoints[0];
}
