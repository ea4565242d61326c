// SPDX-License-Identifier: Apache-2.0
// What a coordinator tells a leader about the transactions that are open in its log.
#ifndef KRAFT_TXN_RESOLVE_H
#define KRAFT_TXN_RESOLVE_H

#include "core/protocol/gen/resolve_transactions_request.h"
#include "core/shard/shard.h"

// The numbers are sent.
enum txn_verdict {
    VERDICT_NONE, // the producer is not this coordinator's
    VERDICT_ONGOING,
    VERDICT_ENDING, // it is decided, and its marker is on the way
    VERDICT_COMMIT,
    VERDICT_ABORT,
    VERDICT_UNKNOWN, // no marker will come, and the outcome is lost
    VERDICT_DEPOSED, // the partition has a later leader epoch, in which the marker may have been written
    VERDICTS
};

// A step that stores a verdict for each transaction of the request.
void txn_resolve(struct shard *s, struct shard_call *call, const struct kp_resolve_transactions_request *in,
                 int8_t *verdicts);

#endif
