// SPDX-License-Identifier: Apache-2.0
// Defers a Produce request that has reached a follower while the partition's leader is being replaced.
//
// The brokers learn of an election one after the other. A client that has heard of it from one broker can
// reach the successor a moment before the successor has heard. A refusal would cost that client a second
// backoff, which is longer than the whole failover. So an in-sync follower of a leader that may just have
// died (suspects.h) lets the request wait until the election is over, and then runs the handler again. Later
// requests of the connection wait too, which keeps a producer's batches in order.
#ifndef KRAFT_SERVER_PRODUCE_ELECTION_H
#define KRAFT_SERVER_PRODUCE_ELECTION_H

#include "core/server/api/data/produce_op.h"

// True: the request was deferred and the handler must return. A request waits at most once.
bool produce_defer_for_election(struct produce_op *op);

#endif
