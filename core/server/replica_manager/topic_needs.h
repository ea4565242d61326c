// SPDX-License-Identifier: Apache-2.0
// What a topic's configs ask for that this broker cannot do.
#ifndef KRAFT_SERVER_TOPIC_NEEDS_H
#define KRAFT_SERVER_TOPIC_NEEDS_H

#include "core/metadata/image.h"

struct broker_env;

// A constant text that names the need and the remedy; NULL if all are met. Any thread.
const char *topic_unmet_need(const struct broker_env *env, const struct image *image,
                             const struct image_topic *topic);

#endif
