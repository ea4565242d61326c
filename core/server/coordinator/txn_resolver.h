// SPDX-License-Identifier: Apache-2.0
// Asks the coordinators about a leader's unresolved transactions (partition_unresolved.h), and writes the
// markers that are missing. It runs on the broker's first data loop.
#ifndef KRAFT_SERVER_TXN_RESOLVER_H
#define KRAFT_SERVER_TXN_RESOLVER_H

#include "core/server/broker/broker.h"

struct txn_resolver;

struct txn_resolver *txn_resolver_create(struct broker_loop *loop);
void txn_resolver_stop(struct txn_resolver *r); // on its loop
void txn_resolver_free(struct txn_resolver *r); // after the loop has ended

// broker_ops.resolve_txns. Any thread.
void txn_resolver_add(struct broker *b, struct partition *p);

#endif
