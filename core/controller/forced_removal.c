// SPDX-License-Identifier: Apache-2.0
// Tells the reason of an ISR removal from the request that caused it and the state that it left.
#include "core/controller/forced_removal.h"

#include "core/base/broker_list.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/apis.h"

const char *forced_removal_name(enum forced_removal reason)
{
    static const char *const names[FORCED_REMOVAL_COUNT] = {
        [FORCED_NONE] = "none",
        [FORCED_FENCED] = "fenced",
        [FORCED_SHUTDOWN] = "shutdown",
        [FORCED_LOG_DIR_OFFLINE] = "log_dir_offline",
        [FORCED_LOG_LOST] = "log_lost",
        [FORCED_REASSIGNED] = "reassigned",
        [FORCED_UNCLEAN] = "unclean_election",
    };
    return names[reason];
}

enum forced_removal forced_removal_of(const struct removal_evidence *e)
{
    const struct image_partition *p = e->partition;
    const struct image_broker *b = e->broker;
    if (!broker_list_has(broker_list_of(partition_replicas(p), p->replicas_count), e->id))
        return FORCED_REASSIGNED;
    if (e->api == KP_API_ALTER_PARTITION)
        return FORCED_NONE;
    if (e->api == KP_API_REPORT_LOGS)
        return FORCED_LOG_LOST;
    if (e->api == KP_API_ASSIGN_REPLICAS_TO_DIRS)
        return FORCED_LOG_DIR_OFFLINE;
    if (b && (b->fenced ? b->fence_reason == FENCE_SHUTDOWN : b->in_controlled_shutdown))
        return FORCED_SHUTDOWN;
    if (b && !b->fenced && e->api == KP_API_BROKER_HEARTBEAT && !e->cut_short)
        return FORCED_LOG_DIR_OFFLINE;
    bool election = e->api == KP_API_ELECT_LEADERS || (e->api < 0 && p->recovery == RECOVERY_RECOVERING);
    return election ? FORCED_UNCLEAN : FORCED_FENCED;
}
