// SPDX-License-Identifier: Apache-2.0
// One transaction around all that a producer sends.
//
// Functions that return an int give ADMIN_OK, or an exit code after printing the error.
#ifndef KRAFT_TOOLS_ADMIN_PRODUCER_TRANSACTION_H
#define KRAFT_TOOLS_ADMIN_PRODUCER_TRANSACTION_H

#include "tools/kraft-admin/session/group_client.h"

#define TRANSACTION_PRODUCE_VERSION 11 // the last that works with any transaction.version

struct producer_transaction {
    struct group_client client; // has the transactional id
    int32_t timeout_ms;
    int64_t producer_id;
    int16_t producer_epoch;
    int64_t begun_ms; // when the first partition was added; 0 before
};

// Takes over the id, which is borrowed, and aborts what its last owner has left open. Close it in any case.
int producer_transaction_open(struct producer_transaction *t, struct admin *a, const char *id,
                              int32_t timeout_ms);
// Call it before the first batch for a partition.
int producer_transaction_add(struct producer_transaction *t, const char *topic, int32_t partition);
// Commits if `status` is ADMIN_OK. Otherwise it aborts, and returns `status`.
int producer_transaction_end(struct producer_transaction *t, int status);
void producer_transaction_close(struct producer_transaction *t); // also of one that is all zero

#endif
