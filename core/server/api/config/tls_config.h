// SPDX-License-Identifier: Apache-2.0
// Key stores and trust stores that are set through a node's dynamic config.
#ifndef KRAFT_SERVER_API_TLS_CONFIG_H
#define KRAFT_SERVER_API_TLS_CONFIG_H

#include "core/security/tls_provider.h"
#include "core/server/api/config/config_resource.h"

// Refuses a change of this node's stores if they cannot be used. Returns an enum kafka_error, and sets
// `message` with an error.
int16_t tls_config_check(struct request *rq, const altered_resource *r, struct slice *message);

// Passes the config of node `id` to `tls` (may be NULL) if it differs from that in *seen, which then holds a
// reference to `image`.
void tls_config_follow(struct tls_provider *tls, node_id id, const struct image *image, struct image **seen);

#endif
