// SPDX-License-Identifier: Apache-2.0
// The schema registry that the option --schema-registry and the client properties describe.
#ifndef KRAFT_TOOLS_ADMIN_REGISTRY_PROPERTIES_H
#define KRAFT_TOOLS_ADMIN_REGISTRY_PROPERTIES_H

#include "core/decode/registry.h"
#include "tools/kraft-admin/session/admin.h"

// The patterns of the client properties that are read here.
#define REGISTRY_PROPERTIES                                                                                  \
    "schema.registry.url", "basic.auth.user.info", "schema.registry.basic.auth.user.info",                   \
        "bearer.auth.token", "schema.registry.bearer.auth.token", "*.auth.credentials.source",               \
        "schema.registry.ssl.keystore.*", "schema.registry.ssl.truststore.*", "schema.registry.ssl.key.*",   \
        "schema.registry.ssl.ca.location", "schema.registry.ssl.ca.pem", "schema.registry.ssl.certificate.*"

// ADMIN_OK, or an exit code after a message. *out stays NULL if no registry is named. The caller frees it.
// The one in the client properties is used only if the command `decodes`, so that a pipe keeps its bytes.
int registry_properties_open(struct admin *a, bool decodes, struct registry **out);

#endif
