// SPDX-License-Identifier: Apache-2.0
// One decision of the autopilot: what holds it back, the first goal that has moves, and the round for it.
//
// Why it does not oscillate:
// - Disks shed above the high mark and down to the low one. Balancing fills them only up to the low mark.
// - Evening out leader counts makes no broker busy, and evening out traffic copies nothing.
// - Nothing is planned on reports from before the last round, and a partition rests after a move.
#include <stdlib.h>

#include "core/autopilot/autopilot_model.h"
#include "core/base/unit_text.h"
#include "core/controller/controller_priv.h"

#define ROUND_MOVES_MAX 2000
#define FILL_PERCENT 90 // a broker is filled if it has less than this share of its due
#define ROOM_PLENTY (INT64_MAX / 2)

const char *autopilot_goal_name(enum autopilot_goal goal)
{
    static const char *const names[AUTOPILOT_GOALS] = {
        [AUTOPILOT_NO_GOAL] = "nothing",       [AUTOPILOT_REPLACE] = "replace lost replicas",
        [AUTOPILOT_RELIEVE] = "relieve disks", [AUTOPILOT_RACKS] = "spread over racks",
        [AUTOPILOT_FILL] = "fill brokers",     [AUTOPILOT_TRAFFIC] = "even out traffic"};
    return names[goal];
}

// ---- waits ----

// A voter that has been removed stays in this list until its successor is one.
static void report_voters(struct model *m)
{
    const struct image_config *voters = private_state_section(m->d->image, AUTOPILOT_VOTERS);
    for (int32_t i = 0; i < voters->entries_count; i++)
        autopilot__wait(m, "voter", true,
                        "voter " SLICE_FMT
                        " is being replaced, and its new directory has not joined yet. Start "
                        "that controller, or give it up with 'kraft-admin quorum remove " SLICE_FMT "'",
                        SLICE_ARG(voters->entries[i].key), SLICE_ARG(voters->entries[i].key));
}

// A broker that is stopping, has come up within `intervals`, or is away but not yet dead; NULL if none is.
static const struct model_broker *find_restarting(const struct model *m, int64_t intervals)
{
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        int64_t age = model_age(m, b->watch->since);
        if (b->watch->up ? age < model_ms(m, intervals) || !image_broker_active(b->info)
                         : age < m->d->settings.dead_after_ms && b->info)
            return b;
    }
    return NULL;
}

// ---- planning ----

// A move that the autopilot makes lands in the roomiest directory of its target.
static int64_t room_of(const struct model *m, const struct model_broker *b, int32_t mark)
{
    int32_t best = -1;
    for (int32_t dir = 0; b->load && dir < b->load->dirs_count; dir++) {
        int32_t limit = m->d->settings.high_percent + AUTOPILOT_DISK_LIMIT;
        if (!b->load->dirs[dir].cordoned &&
            (best < 0 || broker_load_room(b->load, dir, limit) > broker_load_room(b->load, best, limit)))
            best = dir;
    }
    return best < 0 ? -1 : model_disk_room(m, b, best, mark) - b->arriving;
}

static enum planner_freedom freedom_of(const struct model_partition *p)
{
    if (p->skip == SKIP_NONE)
        return PLANNER_FREE;
    return p->skip < SKIP_CUTOFF ? PLANNER_FIXED : PLANNER_RESTING;
}

static void reset_input(struct model *m)
{
    for (int32_t i = 0; i < m->brokers_count; i++)
        m->plan_brokers[i].excess = 0;
    for (int32_t i = 0; i < m->partitions_count; i++) {
        m->plan_partitions[i].leaving.count = 0;
        m->plan_partitions[i].freedom = freedom_of(&m->partitions[i]);
    }
}

static void add_leaving(struct model *m, struct planner_partition *p, broker_id id)
{
    if (!p->leaving.ids)
        p->leaving = broker_list_create(m->context.arena, p->replicas.count);
    p->leaving.ids[p->leaving.count++] = id;
}

static void run_planner(struct model *m, enum planner_scope scope, int32_t mark)
{
    for (int32_t i = 0; i < m->brokers_count; i++)
        m->plan_brokers[i].room = m->unhindered ? ROOM_PLENTY : room_of(m, &m->brokers[i], mark);
    struct planner_input in = {.brokers = m->plan_brokers,
                               .brokers_count = m->brokers_count,
                               .partitions = m->plan_partitions,
                               .partitions_count = m->partitions_count,
                               .scope = scope};
    (void)planner_run(&in, m->context.arena);
}

// What a round asks of one broker.
struct share {
    int64_t bytes;             // to copy to it
    int64_t rate_in, rate_out; // writes to the partitions that are copied to it and from it
};

// Counts a copying move into the round. False: its target has enough for one round.
static bool take_share(struct model *m, struct share *shares, int32_t at)
{
    const struct planner_partition *p = &m->plan_partitions[at];
    int64_t rate = m->partitions[at].write_rate, base = m->d->settings.throttle;
    struct broker_list added = broker_list_minus(m->context.arena, p->target, p->replicas);
    for (int32_t i = 0; i < added.count; i++)
        if (shares[model_broker(m, added.ids[i]) - m->brokers].bytes / base * 1000 >
            model_ms(m, AUTOPILOT_SETTLE))
            return false;
    struct share *source = &shares[model_broker(m, m->partitions[at].state->leader) - m->brokers];
    for (int32_t i = 0; i < added.count; i++) {
        struct share *target = &shares[model_broker(m, added.ids[i]) - m->brokers];
        target->bytes += p->size;
        target->rate_in += rate;
        source->rate_out += rate;
        int64_t needed = base + (target->rate_in > source->rate_out ? target->rate_in : source->rate_out);
        m->d->throttle = needed > m->d->throttle ? needed : m->d->throttle;
    }
    return true;
}

// Copies come before changes of leaders, which assume that all copies are made. Returns whether all fit.
static bool collect_moves(struct model *m)
{
    struct autopilot_decision *d = m->d;
    struct share *shares = arena_zalloc(m->context.arena, (size_t)m->brokers_count * sizeof *shares + 1);
    struct plan_move *moves = arena_alloc(m->context.arena, ROUND_MOVES_MAX * sizeof *moves);
    bool whole = true;
    for (int copies = 1; copies >= 0 && whole; copies--) {
        for (int32_t i = 0; i < m->partitions_count; i++) {
            const struct planner_partition *p = &m->plan_partitions[i];
            if (broker_list_equal(p->replicas, p->target) ||
                (broker_list_missing(p->target, p->replicas) > 0) != copies)
                continue;
            if (d->moves.count == ROUND_MOVES_MAX || (copies && !take_share(m, shares, i))) {
                whole = false;
                continue;
            }
            moves[d->moves.count++] = (struct plan_move){
                topic_id(m->partitions[i].topic), m->partitions[i].index, p->size,
                broker_list_copy(&d->arena, p->replicas), broker_list_copy(&d->arena, p->target)};
        }
    }
    if (d->moves.count > 0)
        d->moves.items = arena_dup(&d->arena, moves, (size_t)d->moves.count * sizeof *moves);
    return whole;
}

// ---- goals: each returns whether the planner has set targets ----

static bool replace_lost(struct model *m)
{
    static const enum skip obstacles[PLANNER_OBSTACLES] = {[PLANNER_FEASIBLE] = SKIP_NONE,
                                                           [PLANNER_TOO_FEW_BROKERS] = SKIP_TOO_FEW_BROKERS,
                                                           [PLANNER_TOO_FEW_RACKS] = SKIP_TOO_FEW_RACKS,
                                                           [PLANNER_NO_ROOM] = SKIP_NO_ROOM};
    struct skipped skipped = {0};
    bool any = false;
    for (int32_t i = 0; m->out_of_sync + image_reassigning_count(m->d->image) > 0 && i < m->partitions_count;
         i++) {
        const struct model_partition *p = &m->partitions[i];
        struct planner_partition *plan = &m->plan_partitions[i];
        for (int32_t k = 0; k < plan->replicas.count; k++)
            if (model_is_lost(m, p->state, plan->replicas.ids[k]))
                add_leaving(m, plan, plan->replicas.ids[k]);
        if (plan->leaving.count > 0 && p->skip < SKIP_SHRINKING) {
            bool adds_lost =
                broker_list_missing(plan->leaving, PARTITION_LIST(p->state, adding)) < plan->leaving.count;
            autopilot__count_skip(&skipped, p->skip == SKIP_COPYING && adds_lost ? SKIP_LOST_TARGET : p->skip,
                                  p);
            plan->leaving.count = 0;
        }
        any = any || plan->leaving.count > 0;
    }
    if (any)
        run_planner(m, PLANNER_REPLACE, AUTOPILOT_DISK_LIMIT);
    for (int32_t i = 0; any && i < m->partitions_count; i++)
        autopilot__count_skip(&skipped, obstacles[m->plan_partitions[i].obstacle], &m->partitions[i]);
    (void)autopilot__report_skips(m, AUTOPILOT_REPLACE, &skipped);
    return any;
}

// Another disk of the broker that stays below the low mark with `size` more; -1 if there is none.
static int32_t find_sibling(const struct model *m, const struct model_broker *b, int64_t size)
{
    int32_t best = -1;
    for (int32_t dir = 0; dir < b->load->dirs_count; dir++) {
        int64_t room = model_disk_room(m, b, dir, AUTOPILOT_DISK_LOW);
        if (!b->load->dirs[dir].cordoned && room >= size &&
            (best < 0 || room > model_disk_room(m, b, best, AUTOPILOT_DISK_LOW)))
            best = dir;
    }
    return best;
}

// Moves replicas of the disk to the broker's other disks, and offers the rest to the planner.
static void relieve_disk(struct model *m, struct model_broker *b, int32_t disk, bool urgent,
                         struct skipped *skipped)
{
    struct autopilot_decision *d = m->d;
    int64_t excess = model_disk_excess(m, b, disk, AUTOPILOT_DISK_LOW);
    for (int32_t i = 0; i < m->partitions_count && excess > 0; i++) {
        const struct model_partition *p = &m->partitions[i];
        struct planner_partition *plan = &m->plan_partitions[i];
        const replica_load *r = partition_has_replica(p->state, b->watch->id)
                                    ? broker_load_replica(b->load, topic_id(p->topic), p->index)
                                    : NULL;
        if (!r || r->size == 0 || b->load->dirs[r->dir].disk != disk)
            continue;
        if (p->skip < (urgent ? SKIP_RESTING : SKIP_NONE)) {
            autopilot__count_skip(skipped, p->skip, p);
            continue;
        }
        int32_t sibling = d->transfers_count < ROUND_MOVES_MAX ? find_sibling(m, b, plan->size) : -1;
        if (sibling < 0) {
            plan->freedom = PLANNER_FREE;
            add_leaving(m, plan, b->watch->id);
            continue;
        }
        if (!d->transfers)
            d->transfers = arena_alloc(&d->arena, ROUND_MOVES_MAX * sizeof *d->transfers);
        d->transfers[d->transfers_count++] = (struct autopilot_transfer){
            b->watch->id, topic_id(p->topic), p->index, r->size, b->load->dirs[sibling].id};
        b->disks[b->load->dirs[sibling].disk].arriving += plan->size;
        excess -= r->size;
    }
    m->plan_brokers[b - m->brokers].excess += excess > 0 ? excess : 0;
}

// Says why the broker keeps its excess, if it gives no replica away.
static void explain_full_disk(struct model *m, int32_t at, const struct skipped *skipped)
{
    broker_id id = m->plan_brokers[at].id;
    bool offers = false;
    for (const struct planner_partition *p = m->plan_partitions; p < m->plan_partitions + m->partitions_count;
         p++) {
        if (!broker_list_has(p->leaving, id))
            continue;
        if (!broker_list_has(p->target, id))
            return;
        offers = true;
    }
    if (!autopilot__report_skips(m, AUTOPILOT_RELIEVE, skipped) || offers)
        autopilot__wait(
            m, "no_room", true,
            "a disk of broker %d is %d %% full, and none of its replicas can move now. Add a disk "
            "or a broker, or delete data",
            id, m->brokers[at].summary->disk_percent);
}

static bool relieve_disks(struct model *m)
{
    const struct model_broker *restarting = find_restarting(m, AUTOPILOT_RESTART);
    int32_t mark = m->d->watch.unfinished == AUTOPILOT_RELIEVE ? AUTOPILOT_DISK_LOW : 0;
    struct skipped *skipped =
        arena_zalloc(m->context.arena, ((size_t)m->brokers_count + 1) * sizeof *skipped);
    bool any = false;
    for (struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        for (int32_t disk = 0; b->fresh && b->watch->up && disk < b->load->dirs_count; disk++) {
            bool urgent = model_disk_excess(m, b, disk, AUTOPILOT_DISK_URGENT) > 0;
            if (b->load->dirs[disk].disk != disk || model_disk_excess(m, b, disk, mark) == 0)
                continue;
            if (restarting && !urgent)
                autopilot__wait(m, "restart", false,
                                "a disk of broker %d is %d %% full, but broker %d may be restarting",
                                b->watch->id, b->summary->disk_percent, restarting->watch->id);
            else
                relieve_disk(m, b, disk, urgent, &skipped[b - m->brokers]);
        }
        any = any || m->plan_brokers[b - m->brokers].excess > 0;
    }
    if (!any || m->d->transfers_count > 0)
        return false;
    run_planner(m, PLANNER_RELIEVE, AUTOPILOT_DISK_LIMIT);
    for (int32_t i = 0; i < m->brokers_count; i++)
        if (m->plan_brokers[i].excess > 0)
            explain_full_disk(m, i, &skipped[i]);
    return true;
}

static bool spread_over_racks(struct model *m)
{
    bool several = false;
    for (int32_t i = 1; i < m->brokers_count; i++)
        several = several || !slice_equal(m->plan_brokers[i].rack, m->plan_brokers[0].rack);
    for (const struct planner_broker *b = m->plan_brokers; several && b < m->plan_brokers + m->brokers_count;
         b++) {
        if (b->role == PLANNER_OPEN && slice_is_null(b->rack)) {
            autopilot__wait(m, "rack_unset", false,
                            "replicas are spread over racks once broker %d has a broker.rack", b->id);
            return false;
        }
    }
    if (several)
        run_planner(m, PLANNER_RACKS, AUTOPILOT_DISK_LOW);
    return several;
}

// Small differences are left alone, or every new topic would set off copies.
static bool fill_brokers(struct model *m)
{
    run_planner(m, PLANNER_FILL, AUTOPILOT_DISK_LOW);
    int64_t *due = arena_zalloc(m->context.arena, (size_t)m->brokers_count * sizeof *due + 1);
    for (int32_t i = 0; i < m->partitions_count; i++)
        for (int32_t k = 0; k < m->plan_partitions[i].target.count; k++)
            due[model_broker(m, m->plan_partitions[i].target.ids[k]) - m->brokers]++;
    bool wanted = m->d->watch.unfinished == AUTOPILOT_FILL;
    for (int32_t i = 0; i < m->brokers_count; i++)
        wanted = wanted || 100LL * m->brokers[i].summary->replicas < FILL_PERCENT * due[i];
    return wanted;
}

static void watch_traffic(struct model *m)
{
    int64_t sum = 0, up = 0;
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        sum += b->preferred_traffic;
        up += b->watch->up;
    }
    for (struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        bool busy = up > 0 && planner_is_busy(b->preferred_traffic, sum / up);
        if (!busy)
            b->watch->even_until = m->d->watch.clock_ms;
        else if (!m->busiest || b->preferred_traffic > m->busiest->preferred_traffic)
            m->busiest = b;
    }
}

// Each broker has its own window, or leaders would chase bursts that go from broker to broker.
static bool even_out_traffic(struct model *m)
{
    const struct model_broker *busy = m->busiest;
    int64_t left = busy ? model_ms(m, AUTOPILOT_WINDOW) - model_age(m, busy->watch->even_until) : 0;
    if (busy && left > 0)
        autopilot__wait(m, "countdown", false,
                        "broker %d leads much of the traffic; if that lasts, leaders can move in %lld s",
                        busy->watch->id, model_seconds(left));
    else if (busy)
        run_planner(m, PLANNER_TRAFFIC, AUTOPILOT_DISK_LOW);
    return busy && left <= 0;
}

// ---- the decision ----

// Why optional moves wait; NULL if they need not.
static const char *why_unsettled(const struct model *m, bool running)
{
    const struct model_broker *restarting = find_restarting(m, AUTOPILOT_SETTLE);
    struct arena *arena = m->context.arena;
    if (m->out_of_sync > 0)
        return "every partition is in sync";
    if (restarting)
        return arena_printf(arena, "broker %d has been up for %lld s", restarting->watch->id,
                            model_seconds(model_ms(m, AUTOPILOT_SETTLE)));
    // A plan that leaves a broker out would have to be corrected by further copies.
    for (const struct model_broker *b = m->brokers; !running && b < m->brokers + m->brokers_count; b++)
        if (b->watch->up && !b->fresh)
            return arena_printf(arena, "broker %d has reported its load", b->watch->id);
    return NULL;
}

// After a round that was cancelled it leaves time for the operator's own plan, too.
static bool is_early(const struct model *m)
{
    if (model_age(m, m->d->watch.settled_since) >= model_ms(m, AUTOPILOT_STALE))
        return false;
    bool early = m->d->watch.plan.state == MOVE_PLAN_CANCELLED;
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++)
        early = early || (b->watch->up && !b->fresh);
    return early;
}

static const char *summarize(const struct model *m)
{
    struct autopilot_decision *d = m->d;
    struct broker_list givers = broker_list_create(m->context.arena, m->brokers_count);
    int64_t bytes = 0;
    for (int32_t i = 0; i < d->transfers_count; i++) {
        bytes += d->transfers[i].size;
        if (!broker_list_has(givers, d->transfers[i].broker))
            givers.ids[givers.count++] = d->transfers[i].broker;
    }
    for (int32_t i = 0; i < d->moves.count; i++) {
        const struct plan_move *move = &d->moves.items[i];
        bytes += move->size * plan_move_copies(move);
        for (int32_t k = 0; k < move->from.count; k++)
            if ((d->goal == AUTOPILOT_TRAFFIC ? k == 0 : !broker_list_has(move->to, move->from.ids[k])) &&
                !broker_list_has(givers, move->from.ids[k]))
                givers.ids[givers.count++] = move->from.ids[k];
    }
    const char *names = "";
    for (int32_t i = 0; i < givers.count; i++)
        names = arena_printf(m->context.arena, "%s%s%d", names,
                             i > 0              ? ","
                             : givers.count > 1 ? ", from brokers "
                                                : ", from broker ",
                             givers.ids[i]);
    int32_t count = d->moves.count + d->transfers_count;
    return arena_printf(
        &d->arena, "%s: %s%s, %s to copy%s", autopilot_goal_name(d->goal), units_count(count, "move").text,
        d->transfers_count > 0 ? " between log directories" : "", units_bytes(bytes).text, names);
}

static bool (*const planners[AUTOPILOT_GOALS])(struct model *m) = {
    NULL, replace_lost, relieve_disks, spread_over_racks, fill_brokers, even_out_traffic};

// Whether any partition is held back, or might not fit on a broker that takes replicas.
static bool is_hindered(const struct model *m)
{
    int64_t largest = 0;
    for (int32_t i = 0; i < m->partitions_count; i++) {
        if (m->partitions[i].skip != SKIP_NONE)
            return true;
        largest = m->plan_partitions[i].size > largest ? m->plan_partitions[i].size : largest;
    }
    for (int32_t i = 0; i < m->brokers_count; i++)
        if (m->plan_brokers[i].role == PLANNER_OPEN &&
            room_of(m, &m->brokers[i], AUTOPILOT_DISK_LOW) < largest)
            return true;
    return false;
}

// What keeps a partition from the target that the planner has given it; SKIP_NONE if nothing does.
static enum skip hindrance_of(const struct model *m, int32_t at)
{
    const struct planner_partition *plan = &m->plan_partitions[at];
    const struct model_partition *p = &m->partitions[at];
    struct broker_list added = broker_list_minus(m->context.arena, plan->target, plan->replicas);
    for (int32_t i = 0; i < added.count; i++)
        if (room_of(m, model_broker(m, added.ids[i]), AUTOPILOT_DISK_LOW) < plan->size)
            return SKIP_NO_ROOM;
    return added.count > 0 || freedom_of(p) == PLANNER_FIXED ? p->skip : SKIP_NONE;
}

// An optional goal has no moves. Plans it again with nothing in the way, and names what stops those moves.
static void explain_idle_goal(struct model *m, enum autopilot_goal goal)
{
    if (!is_hindered(m))
        return;
    for (int32_t i = 0; i < m->partitions_count; i++)
        m->plan_partitions[i].freedom = PLANNER_FREE;
    int32_t waits_count = m->d->waits_count;
    m->unhindered = true;
    bool wanted = planners[goal](m);
    m->unhindered = false;
    m->d->waits_count = waits_count; // the goal has added its own before
    struct skipped skipped = {0};
    for (int32_t i = 0; wanted && i < m->partitions_count; i++)
        if (!broker_list_equal(m->plan_partitions[i].replicas, m->plan_partitions[i].target))
            autopilot__count_skip(&skipped, hindrance_of(m, i), &m->partitions[i]);
    (void)autopilot__report_skips(m, goal, &skipped);
}

// Tries the goals up to `last`. Returns whether the round holds all the moves of its goal.
static bool choose_goal(struct model *m, enum autopilot_goal last)
{
    struct autopilot_decision *d = m->d;
    bool whole = true;
    for (enum autopilot_goal goal = AUTOPILOT_REPLACE; goal <= last && !d->goal; goal++) {
        reset_input(m);
        whole = planners[goal](m) ? collect_moves(m) : d->transfers_count == 0;
        d->goal = d->moves.count + d->transfers_count > 0 ? goal : AUTOPILOT_NO_GOAL;
        if (!d->goal && goal > AUTOPILOT_RELIEVE)
            explain_idle_goal(m, goal);
    }
    if (d->goal)
        d->summary = summarize(m);
    return whole;
}

// Plans the healing that the hold prevents, and drops it. The hold blocks only if there is some, since
// otherwise a confirmation would change nothing.
static void report_hold(struct model *m, struct hold hold)
{
    struct autopilot_decision *d = m->d;
    int32_t first = d->waits_count;
    if (!is_early(m))
        (void)choose_goal(m, AUTOPILOT_RELIEVE);
    for (int32_t i = first; i < d->waits_count; i++)
        d->waits[i].blocked = false;
    if (d->goal && autopilot_mode(d->image) >= AUTOPILOT_HEAL)
        autopilot__wait(
            m, hold.reason, true,
            "%s are away, so nothing moves. If they are lost for good, run 'kraft-admin autopilot confirm'",
            hold.absent);
    else
        autopilot__wait(m, hold.reason, false, "%s are away, so nothing moves until they return",
                        hold.absent);
    d->goal = AUTOPILOT_NO_GOAL;
    d->moves.count = d->transfers_count = 0;
}

// Whether the operator's settings and plans let the round start; says why not.
static bool is_allowed(struct model *m)
{
    const struct autopilot_decision *d = m->d;
    const char *goal = autopilot_goal_name(d->goal);
    enum autopilot_mode needed = d->goal >= AUTOPILOT_FILL ? AUTOPILOT_BALANCE : AUTOPILOT_HEAL;
    bool urgent = d->goal <= AUTOPILOT_RELIEVE;
    struct errmsg why;
    if (!release_cluster_can(d->image, CAPABILITY_AUTOPILOT, &why)) // first, since it refuses a new mode too
        autopilot__wait(m, "upgrade", urgent && autopilot_mode(d->image) >= needed, "%s", why.text);
    else if (autopilot_mode(d->image) < needed)
        autopilot__wait(m, "mode", false, "to let it %s, run 'kraft-admin autopilot mode %s'", goal,
                        autopilot_mode_name((int)needed));
    else if (autopilot_paused(d->image))
        autopilot__wait(m, "paused", urgent, "to let it %s, run 'kraft-admin autopilot resume'", goal);
    else if (controller_plan_active(d->image))
        autopilot__wait(m, "operator", urgent,
                        "it will %s after the running plan. See 'kraft-admin rebalance --status'", goal);
    else if (!urgent && image_reassigning_count(d->image) > 0)
        autopilot__wait(m, "operator", false, "it will %s after the running reassignments", goal);
    else
        return true;
    return false;
}

static void decide(struct model *m)
{
    struct autopilot_decision *d = m->d;
    struct hold hold = autopilot__hold_for_absence(m);
    bool held = hold.reason != NULL, running = !slice_is_null(autopilot_running_goal(d->image));
    const char *unsettled = why_unsettled(m, running);
    if (held)
        report_hold(m, hold);
    report_voters(m);
    autopilot__report_countdowns(m);
    watch_traffic(m);
    d->early = !running && !held && is_early(m);
    bool whole = true;
    if (!d->early && !held)
        whole = choose_goal(m, running     ? AUTOPILOT_REPLACE
                               : unsettled ? AUTOPILOT_RELIEVE
                                           : AUTOPILOT_TRAFFIC);
    autopilot__review(m, held, unsettled != NULL,
                      d->goal == AUTOPILOT_REPLACE && autopilot_engaged(d->image));
    if (running && d->watch.plan.state == MOVE_PLAN_PAUSED)
        autopilot__wait(m, "paused", d->goal || autopilot__running_goal(d->image) <= AUTOPILOT_RELIEVE,
                        "its plan is paused. Run 'kraft-admin rebalance --resume'");
    if (running) { // its pending moves have been planned again
        d->goal = AUTOPILOT_NO_GOAL;
        d->moves.count = 0;
    }
    if (running || d->early || held)
        return;
    if (!d->goal && unsettled && m->brokers_count > 1)
        autopilot__wait(m, "unsettled", false, "racks and balance are looked at once %s", unsettled);
    d->acts = d->goal && is_allowed(m);
    if (d->acts || (!d->goal && !unsettled) || d->watch.unfinished == AUTOPILOT_RELIEVE)
        d->watch.unfinished = d->acts && !whole ? d->goal : AUTOPILOT_NO_GOAL;
}

void autopilot_decide(struct autopilot_decision *d)
{
    struct arena scratch;
    struct model m;
    arena_init(&scratch);
    model_build(&m, d, &scratch);
    decide(&m);
    arena_fini(&scratch);
}
