// SPDX-License-Identifier: Apache-2.0
// Tells the reason of an ISR removal from the request that caused it and the state that it left.
#include "core/controller/forced_removal.h"

#include "core/base/broker_list.h"
#include "core/base/hash.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/apis.h"

#define REMEMBERED_MAX 500000 // removals; some tens of megabytes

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
    bool unclean = p->leader != LEADER_NONE && !partition_in_isr(e->before, p->leader) &&
                   p->recovery == RECOVERY_RECOVERING;
    return e->api == KP_API_ELECT_LEADERS || (e->api < 0 && unclean) ? FORCED_UNCLEAN : FORCED_FENCED;
}

static uint64_t key_of(struct uuid topic, partition_id index, broker_id id)
{
    uint64_t halves[2];
    memcpy(halves, &topic, sizeof halves);
    return hash_u64(hash_u64(halves[0]) ^ halves[1]) ^ ((uint64_t)(uint32_t)index << 32 | (uint32_t)id);
}

// The value holds the time in milliseconds above the reason.
void forced_removals_note(struct hmap *table, struct uuid topic, partition_id index, broker_id id,
                          enum forced_removal reason, mono_us now)
{
    if (hmap_count(table) >= REMEMBERED_MAX)
        hmap_clear(table);
    if (reason == FORCED_NONE || reason == FORCED_REASSIGNED)
        (void)hmap_remove_u64(table, key_of(topic, index, id));
    else
        (void)hmap_put_u64(table, key_of(topic, index, id), (void *)(uintptr_t)(now / 1000 << 8 | reason));
}

struct last_removal forced_removals_find(const struct hmap *table, struct uuid topic, partition_id index,
                                         broker_id id)
{
    uintptr_t value = (uintptr_t)hmap_get_u64(table, key_of(topic, index, id));
    return (struct last_removal){.reason = (enum forced_removal)(value & UINT8_MAX),
                                 .at = (value >> 8) * 1000};
}
