// SPDX-License-Identifier: Apache-2.0
// Compares keys of the form listener.name.NAME.[MECHANISM.]KEY with the listeners that a node has.
#ifndef KRAFT_CONFIG_LISTENER_KEYS_H
#define KRAFT_CONFIG_LISTENER_KEYS_H

#include "core/config/values.h"

bool listener_key_has_prefix(struct slice key);
// Why the node would never look up this known key. NULL if it would, and for a key without the prefix.
const char *listener_key_why_unused(const struct config_values *v, struct slice key);
// The key in use that differs from `key` at most in case and in the dots, underscores and dashes within the
// names of its listener and mechanism. That is `key` itself if it is in use, and NULL if there is none.
const char *listener_key_meant(const struct config_values *v, struct slice key, struct arena *arena);

#endif
