// SPDX-License-Identifier: Apache-2.0
// What to do about a metadata directory that is not formatted, which depends on the node's place in its
// cluster.
#ifndef KRAFT_TOOLS_SERVER_UNFORMATTED_H
#define KRAFT_TOOLS_SERVER_UNFORMATTED_H

#include "core/config/server_config.h"
#include "storage/format/meta_properties.h"

int unformatted_explain(const struct server_config *c, const struct meta_dirs *dirs,
                        struct errmsg *msg); // ERR_NOTFOUND

#endif
