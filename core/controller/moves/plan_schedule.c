// SPDX-License-Identifier: Apache-2.0
// A step of the move plan: retires the finished moves, and starts pending ones by risk, a few per broker.
//
//   pending -> running -> done      the partition has its target; its preferred replica is elected
//      |          |
//      +----------+-----> skipped   topic deleted, target unregistered, or reassigned by other means
//
// A step reads everything from the image and writes one atomic batch, so any controller can take the next
// one. The autopilot's healing goes first, even while an operator has paused a plan of their own.
#include <stdlib.h>

#include "core/controller/autopilot/autopilot_notes.h"
#include "core/controller/moves/plan_runner.h"
#include "core/controller/moves/reassignment.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/release.h"

#define RUNNING_MAX 256 // moves at a time in a lane and those before it; bounds the records of a step
#define RUNNING_LARGE_MAX                                                                                    \
    512 // in all lanes, if there are as many brokers; a cancellation must fit in one batch

// A move waits for those of its own lane and of earlier ones, never for later ones.
enum lane { LANE_AT_RISK, LANE_LOST, LANE_DISK, LANE_OTHER, LANES };

struct step {
    struct plan_change change;
    struct hmap sending;         // lane and broker id -> partitions being copied from it
    struct hmap receiving;       // the same, to it
    int32_t running[LANES];      // moves
    struct hmap busy;            // partitions that have or had a running move in this step
    struct hmap stalled;         // topics with a copy that does not advance
    bool goals[AUTOPILOT_GOALS]; // that had moves when the step began
    bool chunk_changed;          // a pending move of the chunk at hand has followed the healing
};

static enum lane lane_of(struct controller *c, const struct plan_move *m, const struct image_partition *p)
{
    if (m->goal == AUTOPILOT_REPLACE)
        return plan_is_at_risk(c, image_topic(c->image, m->topic), p) ? LANE_AT_RISK : LANE_LOST;
    return m->goal == AUTOPILOT_RELIEVE ? LANE_DISK : LANE_OTHER;
}

static uint64_t slot_key(enum lane lane, broker_id id)
{
    return (uint64_t)(uint32_t)id * LANES + (uint64_t)lane;
}

static intptr_t used(const struct hmap *slots, enum lane lane, broker_id id)
{
    return (intptr_t)hmap_get_u64(slots, slot_key(lane, id));
}

static void use(struct hmap *slots, enum lane lane, broker_id id)
{
    (void)hmap_put_u64(slots, slot_key(lane, id), (void *)(used(slots, lane, id) + 1));
}

static bool lane_has_room(const struct step *s, enum lane lane)
{
    int64_t all = s->running[LANE_OTHER];
    return s->running[lane] < RUNNING_MAX ||
           (all < RUNNING_LARGE_MAX && all < image_broker_count(s->change.c->image) &&
            s->change.records->count < CONTROLLER_RECORDS_MAX / 4);
}

static bool slots_free(struct step *s, const struct plan_move *m, const struct image_partition *p)
{
    enum lane lane = lane_of(s->change.c, m, p);
    int64_t limit = s->change.plan.concurrency;
    for (int32_t i = 0; i < m->to.count; i++)
        if (plan_move_copies_to(m, m->to.ids[i]) &&
            (used(&s->receiving, lane, m->to.ids[i]) >= limit || used(&s->sending, lane, p->leader) >= limit))
            return false;
    return lane_has_room(s, lane);
}

// A move that cannot advance leaves its brokers' slots to others.
static void slots_take(struct step *s, const struct plan_move *m, const struct image_partition *p,
                       bool advances)
{
    for (enum lane lane = lane_of(s->change.c, m, p); lane < LANES; lane++) {
        s->running[lane]++;
        if (!advances || plan_move_copies(m) == 0)
            continue;
        use(&s->sending, lane, p->leader);
        for (int32_t i = 0; i < m->to.count; i++)
            if (plan_move_copies_to(m, m->to.ids[i]))
                use(&s->receiving, lane, m->to.ids[i]);
    }
}

static struct slice key_of(struct step *s, const struct plan_move *m)
{
    return reassignment__key(s->change.c->arena, m->topic, m->index);
}

static bool targets_registered(const struct controller *c, const struct plan_move *m)
{
    for (int32_t i = 0; i < m->to.count; i++)
        if (plan_move_copies_to(m, m->to.ids[i]) && !image_broker(c->image, m->to.ids[i]))
            return false;
    return true;
}

static void retire_finished(struct step *s)
{
    struct controller *c = s->change.c;
    struct plan_moves running = plan_read_running(c->image, c->arena);
    for (const struct plan_move *m = running.items; m < running.items + running.count; m++) {
        const struct image_partition *p = image_partition(c->image, m->topic, m->index);
        (void)controller__seen(&s->busy, key_of(s, m));
        s->goals[m->goal] = true;
        if (m->trouble)
            (void)hmap_put_uuid(&s->stalled, m->topic, s);
        if (plan_move_is_under_way(c, m, p) && targets_registered(c, m)) {
            slots_take(s, m, p, !plan_move_obstacle(c, m, p));
            throttle_keep_move(&s->change.throttle, &s->change.plan, m);
        } else {
            plan_change_retire(&s->change, m);
        }
    }
}

// The autopilot's replacements take the place of the lost replicas in the target. The autopilot may have had
// to use a broker that the target has already. Without the move, a drain would end with replicas on its
// broker. So the lost broker then stays in the target, until it returns or the autopilot finds another one
// for it.
static struct broker_list healed_target(struct controller *c, const struct plan_move *m,
                                        struct broker_list now)
{
    struct broker_list gone = broker_list_minus(c->arena, m->from, now);
    struct broker_list come = broker_list_minus(c->arena, now, m->from);
    struct broker_list to = broker_list_copy(c->arena, m->to);
    for (int32_t i = 0; i < gone.count && i < come.count; i++)
        for (int32_t k = 0; k < to.count; k++)
            if (to.ids[k] == gone.ids[i] && !broker_list_has(to, come.ids[i]))
                to.ids[k] = come.ids[i];
    // A replacement of a replica that was to leave may stay, and spares the move a wait for a broker that is
    // down.
    struct broker_list spare = broker_list_minus(c->arena, come, to);
    for (int32_t k = 0, used = 0; k < to.count && used < spare.count; k++)
        if (!broker_list_has(now, to.ids[k]) && !image_broker_active(image_broker(c->image, to.ids[k])))
            to.ids[k] = spare.ids[used++];
    return to;
}

// Updates an operator's pending move if the autopilot has replaced replicas since the move was planned.
// False: something else has changed the replicas.
static bool follow_healing(struct step *s, struct plan_move *m, const struct image_partition *p)
{
    struct plan_change *change = &s->change;
    struct controller *c = change->c;
    struct broker_list now = broker_list_copy(c->arena, PARTITION_LIST(p, replicas));
    if (m->goal || now.count != m->from.count ||
        autopilot_home(c->image, m->topic, m->index, now, c->arena).replicas.count == 0)
        return false;
    const struct plan_move planned = *m;
    m->from = now;
    m->to = healed_target(c, &planned, now);
    change->plan.bytes_total += m->size * (plan_move_copies(m) - plan_move_copies(&planned));
    s->chunk_changed |= !broker_list_equal(now, planned.from);
    if (!broker_list_equal(m->to, planned.to)) {
        struct plan_move diverted = {.topic = m->topic, .index = m->index, .from = planned.to, .to = m->to};
        autopilot_note_diversion(c, &diverted, change->records);
        plan_change_report_diversion(change, m);
    }
    return true;
}

// A broker of Kafka would never start the new log, and its replica would no longer count as lost.
static bool needs_renewal(const struct controller *c, const struct plan_move *m,
                          const struct image_partition *p)
{
    const struct image_broker *b = image_broker(c->image, m->renewed);
    return !partition_reassigning(p) && !partition_in_isr(p, m->renewed) && !broker_runs_kafka(b) &&
           image_broker_dir_online(b, m->dir) &&
           !image_broker_dir_online(b, partition_directory_of(p, m->renewed));
}

// The broker starts an empty log in that directory, so the replica is no longer eligible to lead.
static void renew(struct controller *c, const struct plan_move *m, const struct image_partition *p,
                  struct record_list *records)
{
    struct partition_change change;
    partition_change__init(&change, c, image_topic(c->image, m->topic), m->index, p);
    partition_change__set_directory(&change, m->renewed, m->dir);
    partition_change__retire(&change, m->renewed, true);
    (void)partition_change__finish(&change, records);
}

// Starts or skips a pending move. False: it stays pending.
static bool advance(struct step *s, struct plan_move *m)
{
    struct plan_change *change = &s->change;
    struct controller *c = change->c;
    if (hmap_get(&s->busy, key_of(s, m)))
        return false;
    const struct image_partition *p = image_partition(c->image, m->topic, m->index);
    bool applies = p && (plan_heads_for(c, p, m->from) || follow_healing(s, m, p));
    if (!applies || !targets_registered(c, m) || (plan_move_renews(m) && !needs_renewal(c, m, p))) {
        plan_change_count(change, m, false);
        return true;
    }
    if (!slots_free(s, m, p) || plan_move_obstacle(c, m, p))
        return false;
    slots_take(s, m, p, true);
    (void)controller__seen(&s->busy, key_of(s, m));
    throttle_add_move(&change->throttle, &change->plan, m);
    if (plan_move_renews(m))
        renew(c, m, p, change->records);
    else
        reassignment__start_sized(c, image_topic(c->image, m->topic), m->index, m->to, plan_move_size(c, m),
                                  change->records);
    autopilot_note_departure(c, m, change->records);
    plan_write_running(m, true, change->records);
    return true;
}

// A pending move of the autopilot's healing.
struct candidate {
    struct plan_move *move;
    int32_t rank;  // the lowest starts first
    int32_t place; // in the plan
};

static int by_rank(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    return x->rank != y->rank ? x->rank - y->rank : x->place - y->place;
}

// What stalls one partition of a topic is likely to stall the next, so such topics come last.
static int32_t rank_of(struct step *s, const struct plan_move *m)
{
    struct controller *c = s->change.c;
    const struct image_partition *p = image_partition(c->image, m->topic, m->index);
    if (!p)
        return 0;
    int32_t lane = (int32_t)lane_of(c, m, p) + (hmap_get_uuid(&s->stalled, m->topic) ? LANES : 0);
    int32_t min_isr = min_isr_asked(controller__min_isr(c, image_topic(c->image, m->topic)), m->from.count);
    int32_t copies = p->isr_count < min_isr ? 0 : IMAGE_REPLICAS_MAX;
    return lane * 2 * (IMAGE_REPLICAS_MAX + 1) + copies + p->isr_count;
}

// Writes the chunk without the moves that have left it, which have no target any more.
static void store_chunk(struct step *s, int64_t chunk, struct plan_moves moves)
{
    struct plan_moves left = {moves.items, 0};
    for (int32_t i = 0; i < moves.count; i++)
        if (moves.items[i].to.ids)
            left.items[left.count++] = moves.items[i];
    if (left.count < moves.count || s->chunk_changed)
        plan_write_chunk(chunk, left, s->change.records);
    s->chunk_changed = false;
}

static void try_move(struct step *s, struct plan_move *m)
{
    if (advance(s, m))
        m->to = (struct broker_list){0};
}

static void start_healing(struct step *s, bool may_start)
{
    struct controller *c = s->change.c;
    int64_t chunks = s->change.plan.chunks;
    struct plan_moves *own = arena_zalloc(c->arena, ((size_t)chunks + 1) * sizeof *own);
    size_t room = 1;
    for (int64_t chunk = 0; chunk < chunks; chunk++) {
        enum autopilot_goal goal = plan_chunk_goal(c->image, chunk, c->arena);
        s->goals[goal] = true;
        if (may_start && autopilot_goal_heals(goal))
            own[chunk] = plan_read_chunk(c->image, chunk, c->arena);
        room += (size_t)own[chunk].count;
    }
    struct candidate *candidates = arena_alloc(c->arena, room * sizeof *candidates);
    int32_t count = 0;
    for (int64_t chunk = 0; chunk < chunks; chunk++)
        for (int32_t i = 0; i < own[chunk].count; i++, count++)
            candidates[count] =
                (struct candidate){&own[chunk].items[i], rank_of(s, &own[chunk].items[i]), count};
    qsort(candidates, (size_t)count, sizeof *candidates, by_rank);
    for (int32_t i = 0; i < count; i++)
        try_move(s, candidates[i].move);
    for (int64_t chunk = 0; chunk < chunks; chunk++)
        store_chunk(s, chunk, own[chunk]);
}

static void start_others(struct step *s, uint32_t *cursor)
{
    struct controller *c = s->change.c;
    int64_t chunks = s->change.plan.chunks;
    int32_t scanned = 0;
    *cursor = chunks > 0 ? *cursor % (uint32_t)chunks : 0;
    for (int64_t i = 0; i < chunks && scanned < PLAN_SCAN_MOVES && lane_has_room(s, LANE_OTHER); i++) {
        int64_t chunk = (*cursor)++ % chunks;
        struct plan_moves pending = plan_read_chunk(c->image, chunk, c->arena);
        if (pending.count > 0 && autopilot_goal_heals(pending.items[0].goal))
            continue;
        for (int32_t k = 0; k < pending.count; k++)
            try_move(s, &pending.items[k]);
        store_chunk(s, chunk, pending);
        scanned += pending.count;
    }
}

// A plan that goes on no longer names the goals of the autopilot that it has reached.
static void drop_reached_goals(struct step *s)
{
    const struct image_config *goals = private_state_section(s->change.c->image, PRIVATE_PLAN_GOALS);
    for (int32_t i = 0; goals->entries_count > 1 && i < goals->entries_count; i++) {
        enum autopilot_goal goal = autopilot_goal_of(goals->entries[i].key);
        if (goal && !s->goals[goal])
            private_state_set(s->change.records, PRIVATE_PLAN_GOALS, goals->entries[i].key, SLICE_NULL);
    }
}

void controller_step_plan(struct controller *c, uint32_t *cursor, struct record_list *records)
{
    struct step s = {0};
    hmap_init(&s.sending, HMAP_U64);
    hmap_init(&s.receiving, HMAP_U64);
    hmap_init(&s.busy, HMAP_SLICE);
    hmap_init(&s.stalled, HMAP_UUID);
    plan_change_begin(&s.change, c, records);
    retire_finished(&s);
    bool runs = s.change.plan.state == MOVE_PLAN_RUNNING;
    if (!slice_is_null(autopilot_running_goal(c->image))) {
        start_healing(&s, runs || !autopilot_sole_goal(c->image));
        drop_reached_goals(&s);
    }
    if (runs)
        start_others(&s, cursor);
    plan_change_end(&s.change);
    hmap_fini(&s.sending);
    hmap_fini(&s.receiving);
    hmap_fini(&s.busy);
    hmap_fini(&s.stalled);
}
