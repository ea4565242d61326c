// SPDX-License-Identifier: Apache-2.0
// Logs, counts and remembers the ISR removals that the controller decides itself.
#include "core/server/active/removal_log.h"

#include "core/base/hmap.h"
#include "core/controller/departures.h"
#include "core/controller/forced_removal.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/request/request.h"

// The removals of one broker in one operation.
struct tally {
    struct tally *next;                        // in order of the brokers' first removal, reversed
    broker_id id;                              // whose
    unsigned partitions[FORCED_REMOVAL_COUNT]; // by reason
};

static struct tally *tally_of(struct hmap *by_id, struct tally **first, broker_id id, struct arena *arena)
{
    struct tally *t = hmap_get_u64(by_id, (uint32_t)id);
    if (t)
        return t;
    *first = arena_dup(arena, &(struct tally){.next = *first, .id = id}, sizeof **first);
    (void)hmap_put_u64(by_id, (uint32_t)id, *first);
    return *first;
}

static void log_removal(struct controller_node *cn, const struct tally *t, enum forced_removal reason)
{
    bool planned = reason == FORCED_SHUTDOWN || reason == FORCED_REASSIGNED;
    log_write(cn->opts.log, planned ? LOG_LEVEL_INFO : LOG_LEVEL_WARN, "controller",
              "removed a broker from ISRs", "broker=%d reason=%s partitions=%u", t->id,
              forced_removal_name(reason), t->partitions[reason]);
}

// Each of hundreds of steps concerns every broker of a lost zone, so only the ends of a departure are logged.
static void log_departure(struct controller_node *cn, const struct image *after, broker_id id)
{
    if (image_set_count(cn->latest, IMAGE_SET_LEADER, id) > 0 &&
        image_set_count(after, IMAGE_SET_LEADER, id) == 0)
        log_info(cn->opts.log, "controller", "a fenced broker has given up its last leadership", "broker=%d",
                 id);
    if (image_set_count(after, IMAGE_SET_ISR, id) == 0)
        log_info(cn->opts.log, "controller", "a fenced broker has left its last ISR", "broker=%d", id);
}

static void count_removal(struct controller_node *cn, const struct image_broker *b, const struct tally *t,
                          enum forced_removal reason)
{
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
    struct hmap seen, by_id;
    hmap_init(&by_id, HMAP_U64);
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
            tally_of(&by_id, &tallies, e.id, op->arena)->partitions[reason]++;
            forced_removals_note(&cn->sessions.removals, r->topic_id, r->partition_id, e.id, reason,
                                 node_now(cn->opts.loop));
        }
    }
    hmap_fini(&seen);
    hmap_fini(&by_id);
    for (const struct tally *t = tallies; t; t = t->next) {
        bool departs = op->type == &controller_op_departure &&
                       broker_is_departing(cn->latest, image_broker(cn->latest, t->id));
        if (departs)
            log_departure(cn, after, t->id);
        for (enum forced_removal reason = FORCED_NONE + 1; reason < FORCED_REMOVAL_COUNT; reason++) {
            if (t->partitions[reason] == 0)
                continue;
            if (!departs)
                log_removal(cn, t, reason);
            count_removal(cn, image_broker(after, t->id), t, reason);
        }
    }
}
