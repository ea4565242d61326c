// SPDX-License-Identifier: Apache-2.0
// Which topic configs a mirror takes over from its source, for the mirror and for the plan of a reversal.
#ifndef KRAFT_METADATA_MIRROR_MIRROR_CONFIGS_H
#define KRAFT_METADATA_MIRROR_MIRROR_CONFIGS_H

#include "core/metadata/mirror/mirrors.h"

bool mirror_config_is_transient(struct slice name); // a throttle, or for tests
bool mirror_config_is_retention(struct slice name);
bool mirror_config_is_sites_own(struct slice name);     // it is never copied
bool mirror_config_is_always_copied(struct slice name); // even where the source's topic only inherits it
bool mirror_config_cleans_up(struct slice name);        // it moves log starts
int64_t mirror_config_limit(struct slice value);        // INT64_MAX for none
// Whether it is a limit of retention, and `own` keeps all that `source` does.
bool mirror_config_retains_as_much(struct slice name, struct slice own, struct slice source);
// Whether the source has this value only because its own mirror had overridden the config.
bool mirror_ignores_config(const struct mirror *m, struct slice name, struct slice value);

#endif
