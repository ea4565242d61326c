// SPDX-License-Identifier: Apache-2.0
// Loads a node's configuration the same way for kraft-server and kraft-format.
#ifndef KRAFT_TOOLS_CLI_LOAD_CONFIG_H
#define KRAFT_TOOLS_CLI_LOAD_CONFIG_H

#include "core/base/strbuf.h"
#include "core/config/server_config.h"

// Merges the file, the environment and the KEY=VALUE overrides, resolves config providers, validates the
// result and fills in this machine's name. ERR_IO: the file is unreadable. Other errors: bad configuration.
int load_config(const char *path, const char *const *overrides, unsigned overrides_count,
                const struct config_warn *warn, struct server_config **out, struct errmsg *msg);

int load_text_file(const char *path, struct strbuf *out, struct errmsg *msg);            // as UTF-8; ERR_IO
int load_properties(const char *path, struct config_values *values, struct errmsg *msg); // adds to them

// Replaces ${PROVIDER:[PATH:]KEY} for the providers in config.providers (config_providers.c). ERR_INVALID.
int config_providers_resolve(struct config_values *values, struct errmsg *msg);
// Whether a value still has something like ${env:NAME} or ${NAME}.
bool config_has_reference(struct slice value);
// NULL, or why a value may not mean what its author thinks. The text follows the key's name in a warning.
const char *config_value_advice(struct slice value);

#endif
