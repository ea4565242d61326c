// SPDX-License-Identifier: Apache-2.0
// Finds the open transactions whose end the coordinator's log may have lost.
//
// A power cut or an unclean election can take a decision from the log, after some partitions have got its
// marker and the producer its answer. The next coordinator takes the transaction for open, and would abort it
// at its timeout as if nothing had happened. So it is in doubt until its producer goes on with it or ends it.
//
// If the log is known to have lost records, any other abort is only presumed, and each leader that still has
// the transaction open lists a loss. A crash that proves nothing stays a warning, since it needs no person.
#ifndef KRAFT_TXN_DOUBT_H
#define KRAFT_TXN_DOUBT_H

#include <stdbool.h>

struct image_delta;
struct shard;
struct txn;

// Whether the delta stores a loss of any partition of __transaction_state.
bool txn_delta_stores_loss(const struct image_delta *delta);
// Call it after the load and after such a delta. A doubt outlasts the operator's confirmation of the loss.
void txn_review_doubt(struct shard *s, struct txn *t);

#endif
