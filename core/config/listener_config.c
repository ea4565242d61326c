// SPDX-License-Identifier: Apache-2.0
// Lookup of keys with a listener's prefix.
#include "core/config/listener_config.h"

#include <ctype.h>
#include <stdio.h>

struct slice config_listener_own(const struct config_values *v, const char *listener, const char *key)
{
    char name[512];
    if (!listener || (size_t)snprintf(name, sizeof name, "listener.name.%s.%s", listener, key) >= sizeof name)
        return SLICE_NULL;
    for (char *c = name; *c; c++)
        *c = (char)tolower((unsigned char)*c);
    return config_values_get(v, name);
}

struct slice config_listener_get(const struct config_values *v, const char *listener, const char *key)
{
    struct slice own = config_listener_own(v, listener, key);
    return slice_is_null(own) ? config_values_get(v, key) : own;
}
