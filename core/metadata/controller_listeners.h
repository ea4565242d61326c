// SPDX-License-Identifier: Apache-2.0
// Chooses among the listeners that a controller has registered.
//
// A controller publishes all its listeners, and every node dials the one whose name stands first in its own
// controller.listener.names. So the nodes of a running cluster can move to another listener one by one.
#ifndef KRAFT_METADATA_CONTROLLER_LISTENERS_H
#define KRAFT_METADATA_CONTROLLER_LISTENERS_H

#include "core/metadata/image.h"

// NULL: it has none of that name.
const struct image_endpoint *controller_listener_named(const struct image_controller *c, struct slice name);
// The one of that name, or else its first, since nodes may call one port by different names. NULL: it has
// none.
const struct image_endpoint *controller_listener_to_dial(const struct image_controller *c, const char *name);

#endif
