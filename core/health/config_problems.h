// SPDX-License-Identifier: Apache-2.0
// The problems of configs that the metadata shows.
#ifndef KRAFT_HEALTH_CONFIG_PROBLEMS_H
#define KRAFT_HEALTH_CONFIG_PROBLEMS_H

#include "core/health/problems.h"
#include "core/metadata/image.h"

void problems_of_configs(struct problems *list, const struct image *image);

#endif
