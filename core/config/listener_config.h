// SPDX-License-Identifier: Apache-2.0
// Keys that a listener can override with the prefix listener.name.NAME.
#ifndef KRAFT_CONFIG_LISTENER_CONFIG_H
#define KRAFT_CONFIG_LISTENER_CONFIG_H

#include "core/config/values.h"

// The value of listener.name.LISTENER.KEY; null if it is not set or `listener` is NULL.
struct slice config_listener_own(const struct config_values *v, const char *listener, const char *key);
// The same, or else the value of KEY. Defaults are not applied.
struct slice config_listener_get(const struct config_values *v, const char *listener, const char *key);

#endif
