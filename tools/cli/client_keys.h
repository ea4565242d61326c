// SPDX-License-Identifier: Apache-2.0
// Says which client properties the tools read, which are harmless, and which have no effect.
#ifndef KRAFT_TOOLS_CLI_CLIENT_KEYS_H
#define KRAFT_TOOLS_CLI_CLIENT_KEYS_H

#include "core/config/values.h"
#include "core/security/settings_review.h"

// Whether a key is a matter of producers or consumers. The commands that handle records judge these.
bool client_key_is_for_records(const char *key);
// Warns of the other keys that have no effect: unknown ones, and those of another protocol or mechanism.
void client_keys_review(const struct config_values *values, struct settings_review *review);

#endif
