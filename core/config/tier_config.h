// SPDX-License-Identifier: Apache-2.0
// A topic's keys of tiered storage, resolved, and the rules between them (KIP-405, KIP-950, KIP-1241).
#ifndef KRAFT_CONFIG_TIER_CONFIG_H
#define KRAFT_CONFIG_TIER_CONFIG_H

#include "core/base/slice.h"

#define TIER_ENABLE_KEY "remote.storage.enable"
#define TIER_DELETE_KEY "remote.log.delete.on.disable"

struct config_chain;
struct errmsg;

struct tier_config {
    bool enabled;               // remote.storage.enable, unless the topic is compacted
    bool frozen;                // remote.log.copy.disable: nothing more is uploaded
    bool delete_on_disable;     // remote.log.delete.on.disable, while remote.storage.enable is false
    int64_t local_retention_ms; // with -2 resolved; -1 no limit. The total one unless enabled and not frozen
    int64_t local_retention_bytes; // likewise
    int64_t copy_lag_ms;           // a closed segment is uploaded at this age; -1 never for its age
    int64_t copy_lag_bytes;        // or once the log has this much after it; -1 never for that reason
};

void tier_config_resolve(const struct config_chain *chain, struct tier_config *out);
// ERR_INVALID if the keys of a tiered topic contradict each other.
int tier_config_check(const struct config_chain *chain, struct errmsg *msg);
bool tier_config_is_checked(struct slice key); // whether that check reads the key

#endif
