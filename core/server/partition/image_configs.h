// SPDX-License-Identifier: Apache-2.0
// The configuration of a resource as one broker sees it: dynamic values of the image over its own file.
#ifndef KRAFT_SERVER_IMAGE_CONFIGS_H
#define KRAFT_SERVER_IMAGE_CONFIGS_H

#include "core/config/resolve.h"
#include "core/metadata/image.h"

// `type` is an enum config_resource_type; `name` is unused for CONFIG_RESOURCE_BROKER. The chain borrows
// from `image` and `file`, each of which may be NULL.
struct config_chain image_configs(const struct image *image, const struct config_values *file, node_id id,
                                  int8_t type, struct slice name);

#endif
