// SPDX-License-Identifier: Apache-2.0
// Lists a shard's transactional ids, for monitoring.
#ifndef KRAFT_TXN_SUMMARY_H
#define KRAFT_TXN_SUMMARY_H

#include "core/protocol/gen/describe_broker_stats_response.h"
#include "core/shard/shard.h"

#define TXN_SUMMARY_ROWS_MAX 2000 // ids with an open transaction, and as many without

struct txn_summary {
    struct kp_describe_broker_stats_response *out; // the transactions and their count left out are filled
    struct arena *arena;                           // holds them
    int32_t listed[2];                             // without an open transaction, and with
    bool only_open;                                // leave out the ids that have no open transaction
};

void txn_summarize(struct shard *s, time_ms now, struct txn_summary *summary); // changes nothing in the shard

#endif
