// SPDX-License-Identifier: Apache-2.0
// The table of transactional ids, with the open transactions first.
#include "core/console/table.h"

static void fill_transactions(struct table *table)
{
    const struct round *round = table->view->round;
    for (const struct report *r = round->reports; r < round->reports + round->reports_count; r++) {
        for (int32_t i = 0; i < r->stats.transactions_count; i++) {
            const struct kp_describe_broker_stats_response_transaction *t = &r->stats.transactions[i];
            struct cell row[] = {cell_slice(t->name),         cell_slice(t->state),
                                 cell_number(t->producer_id), cell_number(t->producer_epoch),
                                 cell_number(r->broker->id),  cell_number(t->open_ms),
                                 cell_number(t->timeout_ms),  cell_number(t->idle_ms),
                                 cell_number(t->partitions),  cell_slice(t->topics)};
            TABLE_ADD(table, t->open_ms, row);
        }
    }
}

const struct table_type table_transactions = {fill_transactions,
                                              {"transactional_id", "state", "producer_id", "producer_epoch",
                                               "coordinator", "open_ms", "timeout_ms", "idle_ms",
                                               "partitions", "topics"},
                                              SOURCE_TRANSACTIONS};
