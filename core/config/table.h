// SPDX-License-Identifier: Apache-2.0
// The parts of the table of keys, as tools/generate writes them; for core/config and its manual only.
#ifndef KRAFT_CONFIG_TABLE_H
#define KRAFT_CONFIG_TABLE_H

#include "core/config/key.h"

struct config_table {
    const struct config_key *keys; // sorted by name, all of one kind
    size_t count;                  // at least 1
};

extern const struct config_table *const config__tables[]; // one for each file of core/config/keys
extern const size_t config__table_count;

// Those that the manual prints, by the names of their files.
extern const struct config_table config__broker_groups, config__broker_http, config__broker_listeners,
    config__broker_log, config__broker_node, config__broker_quorum, config__broker_replication,
    config__broker_security, config__broker_share, config__broker_store, config__broker_tiered,
    config__broker_transactions;
extern const struct config_table config__topic, config__group;

#endif
