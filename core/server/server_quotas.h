// SPDX-License-Identifier: Apache-2.0
// The node's quota ledgers and connection limits.
#ifndef KRAFT_SERVER_SERVER_QUOTAS_H
#define KRAFT_SERVER_SERVER_QUOTAS_H

#include "core/server/request/admission.h"

struct server;
struct server_listener;

// Of the broker or of the controller.
struct server_quotas {
    struct quota_ledger *ledger;
    struct admission *admission;
};

// Call before the listener is opened. It starts with the limits in the node's file.
void server_quotas_add_listener(struct server *s, struct server_listener *l);
uint32_t server_quotas_accept_delay(void *listener, unsigned pending); // for node_listen_opts
// Applies dynamic limits to the broker. The controller keeps those of the file, so that a wrong value can
// neither break the quorum nor block its own correction.
void server_quotas_update(struct server *s, const struct image *image);
void server_quotas_fini(struct server_quotas *q);

#endif
