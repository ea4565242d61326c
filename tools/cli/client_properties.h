// SPDX-License-Identifier: Apache-2.0
// Reads a file of client properties that was written for Java clients or for librdkafka.
#ifndef KRAFT_TOOLS_CLI_CLIENT_PROPERTIES_H
#define KRAFT_TOOLS_CLI_CLIENT_PROPERTIES_H

#include "core/config/values.h"
#include "core/security/settings_review.h"

// Adds the file's keys, resolves config providers and derives Java's keys from librdkafka's. Java's win where
// a file has both. `review` takes the keys without an effect, and may be NULL. ERR_IO: a file is unreadable.
// ERR_INVALID.
int client_properties_load(const char *path, struct config_values *values, struct settings_review *review,
                           struct errmsg *msg);
// The last step of that: derives Java's keys from librdkafka's.
int client_properties_translate(struct config_values *values, struct settings_review *review,
                                struct errmsg *msg);
// Whether a key matches one of the shell patterns, which end with NULL.
bool client_properties_match(const char *key, const char *const *patterns);

#endif
