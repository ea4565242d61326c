// SPDX-License-Identifier: Apache-2.0
// Logs, counts and remembers the ISR removals that the controller decides itself.
#include "core/server/active/removal_log.h"

#include "core/base/hmap.h"
#include "core/controller/forced_removal.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/request/request.h"

// The removals of one broker in one operation.
struct tally {
    struct tally *next;                        // in order of the brokers' first removal, reversed
    broker_id id;                              // whose
    unsigned partitions[FORCED_REMOVAL_COUNT]; // by reason
};

static struct tally *tally_of(struct tally **first, broker_id id, struct arena *arena)
{
    for (struct tally *t = *first; t; t = t->next)
        if (t->id == id)
            return t;
    *first = arena_dup(arena, &(struct tally){.next = *first, .id = id}, sizeof **first);
    return *first;
}

static void report(struct controller_node *cn, const struct image_broker *b, const struct tally *t,
                   enum forced_removal reason)
{
    bool planned = reason == FORCED_SHUTDOWN || reason == FORCED_REASSIGNED;
    log_write(cn->opts.log, planned ? LOG_LEVEL_INFO : LOG_LEVEL_WARN, "controller",
              "removed a broker from ISRs", "broker=%d reason=%s partitions=%u", t->id,
              forced_removal_name(reason), t->partitions[reason]);
    if (cn->stats)
        metric_add_owned(&cn->stats->isr_removals[reason], t->partitions[reason]);
    if (b && reason != FORCED_REASSIGNED)
        controller_session_of(&cn->sessions, b->id, b->epoch)->last_removal =
            (struct last_removal){reason, (enum fence_reason)b->fence_reason, node_now(cn->opts.loop)};
}

void controller_node_log_removals(struct controller_node *cn, const struct image *after,
                                  const struct controller_op *op, const struct record_list *records)
{
    struct tally *tallies = NULL;
    struct hmap seen;
    hmap_init(&seen, HMAP_U64);
    struct removal_evidence e = {.api = (int16_t)(op->rq ? op->rq->api_key : -1),
                                 .cut_short = records->count + 1 >= CONTROLLER_RECORDS_MAX};
    for (uint32_t i = 0; i < records->count; i++) {
        const struct kp_partition_change_record *r = &records->items[i].body.partition_change;
        if (records->items[i].type != METADATA_PARTITION_CHANGE || !r->isr)
            continue;
        const struct image_partition *before = image_partition(cn->latest, r->topic_id, r->partition_id);
        e.before = before;
        e.partition = image_partition(after, r->topic_id, r->partition_id);
        // An operation may change a partition twice; `after` has the effect of both.
        if (!before || !e.partition || hmap_put_u64(&seen, (uintptr_t)before, &seen))
            continue;
        for (uint16_t k = 0; k < before->isr_count; k++) {
            e.id = partition_isr(before)[k];
            e.broker = image_broker(after, e.id);
            if (partition_in_isr(e.partition, e.id))
                continue;
            enum forced_removal reason = forced_removal_of(&e);
            tally_of(&tallies, e.id, op->arena)->partitions[reason]++;
            forced_removals_note(&cn->sessions.removals, r->topic_id, r->partition_id, e.id, reason,
                                 node_now(cn->opts.loop));
        }
    }
    hmap_fini(&seen);
    for (const struct tally *t = tallies; t; t = t->next)
        for (enum forced_removal reason = FORCED_NONE + 1; reason < FORCED_REMOVAL_COUNT; reason++)
            if (t->partitions[reason] > 0)
                report(cn, image_broker(after, t->id), t, reason);
}
