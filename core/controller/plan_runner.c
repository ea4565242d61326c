// SPDX-License-Identifier: Apache-2.0
// Runs the move plan: starts pending moves as reassignments, a few per broker, and retires finished ones.
//
//   pending -> running -> done      the partition has its target; its preferred replica is elected
//      |          |
//      +----------+-----> skipped   topic deleted, target unregistered, or reassigned by other means
//
// A step reads everything from the image and writes one atomic batch, so any controller can take the next
// one.
#include "core/controller/plan_runner.h"

#include "core/controller/drain.h"
#include "core/controller/reassignment.h"

#define RUNNING_MAX 256 // moves at a time in the cluster; bounds the records of a step

// What the running moves occupy.
struct slots {
    struct hmap sending;   // broker id -> partitions being copied from it
    struct hmap receiving; // broker id -> partitions being copied to it
    int32_t running;       // moves
};

void plan_change_begin(struct plan_change *change, struct controller *c, struct record_list *records)
{
    *change = (struct plan_change){.c = c, .records = records, .plan = plan_read(c->image)};
    throttle_edit_init(&change->throttle, c->image, records);
}

void plan_change_end(struct plan_change *change)
{
    struct plan *plan = &change->plan;
    if (plan_active(plan) && plan->moves_done + plan->moves_skipped >= plan->moves_total)
        plan->state = MOVE_PLAN_DONE;
    if (!plan_active(plan))
        throttle_restore_rates(&change->throttle, plan->throttle);
    plan_write(change->c->image, plan, change->records);
    throttle_edit_fini(&change->throttle);
}

void plan_change_count(struct plan_change *change, const struct plan_move *m, bool done)
{
    int64_t bytes = m->size * plan_move_copies(m);
    change->plan.moves_done += done;
    change->plan.moves_skipped += !done;
    if (done)
        change->plan.bytes_done += bytes;
    else
        change->plan.bytes_total -= bytes;
}

static bool heads_for(struct controller *c, const struct image_partition *p, struct broker_list replicas)
{
    return p && broker_list_equal(reassignment__target(c->arena, p), replicas);
}

void plan_change_retire(struct plan_change *change, const struct plan_move *m)
{
    struct controller *c = change->c;
    const struct image_topic *t = image_topic(c->image, m->topic);
    const struct image_partition *p = image_partition(c->image, m->topic, m->index);
    bool ours = heads_for(c, p, m->to), done = ours && !partition_reassigning(p);
    if (done) {
        struct partition_change election;
        partition_change__init(&election, c, t, m->index, p);
        election.election = ELECTION_PREFERRED;
        (void)partition_change__finish(&election, change->records);
    } else if (ours) {
        struct broker_list original = reassignment__original(c->arena, p);
        // `from` has the old order, unless this move replaced another reassignment.
        reassignment__start(c, t, m->index, broker_list_missing(m->from, original) == 0 ? m->from : original,
                            change->records);
    }
    throttle_remove_move(&change->throttle, m, change->plan.throttle);
    plan_write_running(m, false, change->records);
    plan_change_count(change, m, done);
}

void plan_change_withdraw(struct plan_change *change,
                          bool (*chosen)(void *data, const struct plan_move *m, bool running), void *data)
{
    struct controller *c = change->c;
    struct plan *plan = &change->plan;
    if (!plan_active(plan))
        return;
    struct plan_moves running = plan_read_running(c->image, c->arena);
    for (int32_t i = 0; i < running.count; i++)
        if (chosen(data, &running.items[i], true))
            plan_change_retire(change, &running.items[i]);
    for (int64_t chunk = 0; chunk < plan->chunks; chunk++) {
        struct plan_moves pending = plan_read_chunk(c->image, chunk, c->arena), left = {pending.items, 0};
        for (int32_t i = 0; i < pending.count; i++) {
            if (chosen(data, &pending.items[i], false))
                plan_change_count(change, &pending.items[i], false);
            else
                left.items[left.count++] = pending.items[i];
        }
        if (left.count < pending.count)
            plan_write_chunk(chunk, left, change->records);
    }
    if (plan->moves_done + plan->moves_skipped >= plan->moves_total)
        plan->state = MOVE_PLAN_CANCELLED;
}

// A reassignment may never end if it involves a closed broker, or if it only removes replicas while one that
// stays is out of sync. A move replaces it then instead of waiting.
static bool waits_for_other_reassignment(struct controller *c, const struct plan_move *m,
                                         const struct image_partition *p)
{
    for (int32_t i = 0; i < p->replicas_count; i++)
        if (drain__why_closed(c->image, partition_replicas(p)[i]))
            return false;
    if (broker_list_missing(PARTITION_LIST(p, adding), PARTITION_LIST(p, removing)) == 0 &&
        broker_list_missing(m->from, PARTITION_LIST(p, isr)) > 0)
        return false;
    return partition_reassigning(p) && !heads_for(c, p, m->to);
}

static const char *replica_obstacle(struct controller *c, const struct plan_move *m,
                                    const struct image_partition *p, broker_id id)
{
    const struct image_broker *b = image_broker(c->image, id);
    bool stays = broker_list_has(m->from, id), shrinks = m->to.count < m->from.count;
    if (partition_in_isr(p, id) || (stays && !shrinks))
        return NULL;
    if (!image_broker_active(b))
        return "is down";
    if (!release_broker_can(b, CAPABILITY_REASSIGNMENT))
        return "runs a release that cannot replicate";
    if (!partition_has_replica(p, id))
        return drain__why_closed(c->image, id);
    if (!image_broker_dir_online(b, partition_directory_of(p, id)))
        return "has the replica in a failed log directory";
    return stays ? "must be in sync before other replicas are removed" : NULL;
}

const char *plan_move_obstacle(struct controller *c, const struct plan_move *m,
                               const struct image_partition *p)
{
    if (p->leader == LEADER_NONE && plan_move_copies(m) > 0)
        return "the partition has no leader to copy from";
    if (waits_for_other_reassignment(c, m, p))
        return "another reassignment of the partition is in progress";
    for (int32_t i = 0; i < m->to.count; i++) {
        const char *why = replica_obstacle(c, m, p, m->to.ids[i]);
        if (why)
            return arena_printf(c->arena, "broker %d %s", m->to.ids[i], why);
    }
    return NULL;
}

static bool targets_registered(const struct controller *c, const struct plan_move *m)
{
    for (int32_t i = 0; i < m->to.count; i++)
        if (!broker_list_has(m->from, m->to.ids[i]) && !image_broker(c->image, m->to.ids[i]))
            return false;
    return true;
}

static intptr_t used(const struct hmap *slots, broker_id id)
{
    return (intptr_t)hmap_get_u64(slots, (uint32_t)id);
}

static bool slots_free(const struct slots *s, const struct plan_move *m, broker_id leader,
                       int64_t concurrency)
{
    for (int32_t i = 0; i < m->to.count; i++)
        if (!broker_list_has(m->from, m->to.ids[i]) &&
            (used(&s->receiving, m->to.ids[i]) >= concurrency || used(&s->sending, leader) >= concurrency))
            return false;
    return s->running < RUNNING_MAX;
}

static void slots_take(struct slots *s, const struct plan_move *m, broker_id leader)
{
    s->running++;
    if (plan_move_copies(m) > 0)
        (void)hmap_put_u64(&s->sending, (uint32_t)leader, (void *)(used(&s->sending, leader) + 1));
    for (int32_t i = 0; i < m->to.count; i++)
        if (!broker_list_has(m->from, m->to.ids[i]))
            (void)hmap_put_u64(&s->receiving, (uint32_t)m->to.ids[i],
                               (void *)(used(&s->receiving, m->to.ids[i]) + 1));
}

static void retire_finished(struct plan_change *change, struct slots *slots)
{
    struct controller *c = change->c;
    struct plan_moves running = plan_read_running(c->image, c->arena);
    for (const struct plan_move *m = running.items; m < running.items + running.count; m++) {
        const struct image_partition *p = image_partition(c->image, m->topic, m->index);
        if (heads_for(c, p, m->to) && partition_reassigning(p) && targets_registered(c, m))
            slots_take(slots, m, p->leader);
        else
            plan_change_retire(change, m);
    }
}

// Starts or skips a pending move. False: it stays pending.
static bool advance(struct plan_change *change, struct slots *slots, const struct plan_move *m)
{
    struct controller *c = change->c;
    const struct image_partition *p = image_partition(c->image, m->topic, m->index);
    if (!heads_for(c, p, m->from) || !targets_registered(c, m)) {
        plan_change_count(change, m, false);
        return true;
    }
    if (!slots_free(slots, m, p->leader, change->plan.concurrency) || plan_move_obstacle(c, m, p))
        return false;
    slots_take(slots, m, p->leader);
    throttle_add_move(&change->throttle, m, change->plan.throttle);
    reassignment__start(c, image_topic(c->image, m->topic), m->index, m->to, change->records);
    plan_write_running(m, true, change->records);
    return true;
}

static void start_pending(struct plan_change *change, struct slots *slots, uint32_t *cursor)
{
    int32_t scanned = 0;
    *cursor = change->plan.chunks > 0 ? *cursor % (uint32_t)change->plan.chunks : 0;
    for (int64_t i = 0; i < change->plan.chunks && scanned < PLAN_SCAN_MOVES && slots->running < RUNNING_MAX;
         i++) {
        int64_t chunk = (*cursor)++ % change->plan.chunks;
        struct plan_moves pending = plan_read_chunk(change->c->image, chunk, change->c->arena);
        struct plan_moves left = {pending.items, 0};
        for (int32_t k = 0; k < pending.count; k++)
            if (!advance(change, slots, &pending.items[k]))
                left.items[left.count++] = pending.items[k];
        if (left.count < pending.count)
            plan_write_chunk(chunk, left, change->records);
        scanned += pending.count;
    }
}

bool controller_plan_active(const struct image *img)
{
    struct plan plan = plan_read(img);
    return plan_active(&plan);
}

void controller_step_plan(struct controller *c, uint32_t *cursor, struct record_list *records)
{
    struct plan_change change;
    struct slots slots = {0};
    hmap_init(&slots.sending, HMAP_U64);
    hmap_init(&slots.receiving, HMAP_U64);
    plan_change_begin(&change, c, records);
    retire_finished(&change, &slots);
    if (change.plan.state == MOVE_PLAN_RUNNING)
        start_pending(&change, &slots, cursor);
    plan_change_end(&change);
    hmap_fini(&slots.sending);
    hmap_fini(&slots.receiving);
}
