// SPDX-License-Identifier: Apache-2.0
// One decision of the autopilot: what holds it back, the first goal that has moves, and the round for it.
//
// Why it does not oscillate:
// - Disks shed above the high mark and down to the low one. Balancing fills them only up to the low mark.
// - Evening out leader counts makes no broker busy, and evening out traffic copies nothing.
// - Nothing is planned on reports from before the last round, and a partition rests after a move.
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/autopilot/autopilot_model.h"
#include "core/controller/controller_priv.h"

#define ROUND_MOVES_MAX 2000
#define FILL_PERCENT 90 // a broker is filled if it has less than this share of its due

// Partitions that share a reason to wait.
struct tally {
    int32_t count;
    const struct model_partition *first;
};

const char *autopilot_goal_name(enum autopilot_goal goal)
{
    static const char *const names[AUTOPILOT_GOALS] = {
        [AUTOPILOT_NO_GOAL] = "nothing",       [AUTOPILOT_REPLACE] = "replace lost replicas",
        [AUTOPILOT_RELIEVE] = "relieve disks", [AUTOPILOT_RACKS] = "spread over racks",
        [AUTOPILOT_FILL] = "fill brokers",     [AUTOPILOT_TRAFFIC] = "even out traffic"};
    return names[goal];
}

// ---- waits ----

static void __attribute__((format(printf, 4, 5)))
add_wait(struct model *m, const char *reason, bool blocked, const char *fmt, ...)
{
    struct autopilot_decision *d = m->d;
    char text[ERRMSG_BYTES];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    if (d->waits_count < (blocked ? AUTOPILOT_WAITS_MAX : AUTOPILOT_WAITS_MAX / 2))
        d->waits[d->waits_count++] = (autopilot_wait){.reason = slice_str(reason),
                                                      .blocked = blocked,
                                                      .message = arena_dup_slice(&d->arena, slice_str(text))};
}

static void count(struct tally *t, const struct model_partition *p)
{
    t->first = t->count++ == 0 ? p : t->first;
}

static void report(struct model *m, enum autopilot_goal goal, const struct tally *t, const char *reason,
                   bool blocked, const char *why)
{
    if (t->count > 0)
        add_wait(m, reason, blocked, "cannot %s for " SLICE_FMT "-%d%s: %s", autopilot_goal_name(goal),
                 SLICE_ARG(topic_name(t->first->topic)), t->first->index,
                 t->count > 1 ? arena_printf(m->context.arena, " and %d more", t->count - 1) : "", why);
}

// An unregistered broker is gone by the operator's word, and an empty one is missed by nobody.
static bool is_missed(const struct model *m, const struct model_broker *b)
{
    return b->info && !b->watch->up && b->summary->replicas > 0 &&
           !autopilot_confirmed(m->d->image, b->info->id);
}

static bool is_rack_away(const struct model *m, struct slice rack)
{
    bool elsewhere = false;
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        if (b->watch->up && slice_equal(b->summary->rack, rack))
            return false;
        elsewhere = elsewhere || b->watch->up;
    }
    return elsewhere && !slice_is_null(rack);
}

// So many absent brokers are more likely cut off than dead, and copying their data could swamp the rest.
static bool hold_for_absence(struct model *m)
{
    static const char remedy[] = "If they are lost for good, run 'kraft-admin autopilot confirm'";
    int32_t missed = 0, all = 0;
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        if (is_missed(m, b) && is_rack_away(m, b->info->rack)) {
            add_wait(m, "rack_away", true, "all brokers of rack " SLICE_FMT " are away, so nothing moves. %s",
                     SLICE_ARG(b->info->rack), remedy);
            return true;
        }
        missed += is_missed(m, b);
        all += b->watch->up || is_missed(m, b);
    }
    if (3 * missed > all)
        add_wait(m, "brokers_away", true, "%d of %d brokers are away, so nothing moves. %s", missed, all,
                 remedy);
    return 3 * missed > all;
}

// A voter that has been removed stays in this list until its successor is one.
static void report_voters(struct model *m)
{
    const struct image_config *voters = private_state_section(m->d->image, AUTOPILOT_VOTERS);
    for (int32_t i = 0; i < voters->entries_count; i++)
        add_wait(m, "voter", true,
                 "voter " SLICE_FMT " is being replaced, and its new directory has not joined yet. Start "
                 "that controller, or give it up with 'kraft-admin quorum remove " SLICE_FMT "'",
                 SLICE_ARG(voters->entries[i].key), SLICE_ARG(voters->entries[i].key));
}

static void report_countdowns(struct model *m)
{
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        const struct broker_watch *w = b->watch;
        int64_t left = m->d->settings.dead_after_ms - model_age(m, w->up ? w->failed_since : w->since);
        if (left > 0 && (w->up ? w->has_failed : b->summary->replicas > 0))
            add_wait(m, "countdown", false, "broker %d %s; its replicas count as lost in %lld s", w->id,
                     w->up ? "has a failed log directory" : "is away", (long long)(left + 999) / 1000);
    }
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

// A reassignment that only removes replicas, as a withdrawn move may, waits for all others to be in sync.
// Healing therefore takes it over.
static bool is_replaceable(const struct model_partition *p)
{
    return !p->pinned && !p->damaged && p->measured && p->state->leader != LEADER_NONE &&
           broker_list_missing(PARTITION_LIST(p->state, adding), PARTITION_LIST(p->state, removing)) == 0;
}

static bool is_untouchable(const struct model_partition *p)
{
    return !is_replaceable(p) || partition_reassigning(p->state);
}

static void reset_input(struct model *m)
{
    for (int32_t i = 0; i < m->brokers_count; i++)
        m->plan_brokers[i].excess = 0;
    for (int32_t i = 0; i < m->partitions_count; i++) {
        const struct model_partition *p = &m->partitions[i];
        m->plan_partitions[i].leaving.count = 0;
        m->plan_partitions[i].freedom = is_untouchable(p)        ? PLANNER_FIXED
                                        : p->stays || p->resting ? PLANNER_RESTING
                                                                 : PLANNER_FREE;
    }
}

static void add_leaving(struct model *m, struct planner_partition *p, broker_id id)
{
    if (!p->leaving.ids)
        p->leaving = broker_list_create(m->context.arena, p->replicas.count);
    p->leaving.ids[p->leaving.count++] = id;
}

static void run_planner(struct model *m, enum autopilot_goal goal, enum planner_scope scope, int32_t mark)
{
    for (int32_t i = 0; i < m->brokers_count; i++)
        m->plan_brokers[i].room = room_of(m, &m->brokers[i], mark);
    struct planner_input in = {.brokers = m->plan_brokers,
                               .brokers_count = m->brokers_count,
                               .partitions = m->plan_partitions,
                               .partitions_count = m->partitions_count,
                               .scope = scope};
    if (planner_run(&in, m->context.arena) || goal != AUTOPILOT_REPLACE)
        return;
    struct tally tallies[PLANNER_OBSTACLES] = {{0}};
    for (int32_t i = 0; i < m->partitions_count; i++)
        count(&tallies[m->plan_partitions[i].obstacle], &m->partitions[i]);
    report(m, goal, &tallies[PLANNER_TOO_FEW_BROKERS], "too_few_brokers", true,
           "every usable broker has a replica already. Add a broker");
    report(m, goal, &tallies[PLANNER_TOO_FEW_RACKS], "too_few_racks", true,
           "fewer racks would remain. Add a broker in that rack, or drain with --allow-fewer-racks");
    report(m, goal, &tallies[PLANNER_NO_ROOM], "no_room", true, "no disk has room. Add a disk or a broker");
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
    struct tally pinned = {0}, damaged = {0}, leaderless = {0}, stuck = {0};
    bool any = false;
    for (int32_t i = 0; m->out_of_sync + image_reassigning_count(m->d->image) > 0 && i < m->partitions_count;
         i++) {
        const struct model_partition *p = &m->partitions[i];
        struct planner_partition *plan = &m->plan_partitions[i];
        for (int32_t k = 0; k < plan->replicas.count; k++)
            if (model_is_lost(m, p->state, plan->replicas.ids[k]))
                add_leaving(m, plan, plan->replicas.ids[k]);
        bool adds_lost =
            broker_list_missing(plan->leaving, PARTITION_LIST(p->state, adding)) < plan->leaving.count;
        struct tally *skipped = p->state->leader == LEADER_NONE ? &leaderless
                                : adds_lost                     ? &stuck
                                : p->pinned                     ? &pinned
                                : p->damaged                    ? &damaged
                                                                : NULL;
        if (plan->leaving.count > 0 && skipped)
            count(skipped, p);
        if (!is_replaceable(p))
            plan->leaving.count = 0;
        any = any || plan->leaving.count > 0;
    }
    report(m, AUTOPILOT_REPLACE, &leaderless, "no_leader", true,
           "there is no leader to copy from. See 'kraft-admin partitions explain'");
    report(m, AUTOPILOT_REPLACE, &damaged, "damaged", true,
           "a log is damaged, and the lost copy may be the good one");
    report(m, AUTOPILOT_REPLACE, &stuck, "operator", true,
           "a reassignment copies to the lost broker. Cancel it");
    report(m, AUTOPILOT_REPLACE, &pinned, "pinned", false, "the topic is pinned");
    if (any)
        run_planner(m, AUTOPILOT_REPLACE, PLANNER_REPLACE, AUTOPILOT_DISK_LIMIT);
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
static void relieve_disk(struct model *m, struct model_broker *b, int32_t disk, bool urgent)
{
    struct autopilot_decision *d = m->d;
    int64_t excess = model_disk_excess(m, b, disk, AUTOPILOT_DISK_LOW);
    for (int32_t i = 0; i < m->partitions_count && excess > 0; i++) {
        const struct model_partition *p = &m->partitions[i];
        struct planner_partition *plan = &m->plan_partitions[i];
        const replica_load *r = partition_has_replica(p->state, b->watch->id)
                                    ? broker_load_replica(b->load, topic_id(p->topic), p->index)
                                    : NULL;
        if (!r || r->size == 0 || b->load->dirs[r->dir].disk != disk || is_untouchable(p) || p->stays ||
            (p->resting && !urgent))
            continue;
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

static bool gives_any(const struct model *m, broker_id id)
{
    for (int32_t i = 0; i < m->partitions_count; i++)
        if (broker_list_has(m->plan_partitions[i].leaving, id) &&
            !broker_list_has(m->plan_partitions[i].target, id))
            return true;
    return false;
}

static bool relieve_disks(struct model *m)
{
    const struct model_broker *restarting = find_restarting(m, AUTOPILOT_RESTART);
    int32_t mark = m->d->watch.unfinished == AUTOPILOT_RELIEVE ? AUTOPILOT_DISK_LOW : 0;
    bool any = false;
    for (struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        for (int32_t disk = 0; b->fresh && b->watch->up && disk < b->load->dirs_count; disk++) {
            bool urgent = model_disk_excess(m, b, disk, AUTOPILOT_DISK_URGENT) > 0;
            if (b->load->dirs[disk].disk != disk || model_disk_excess(m, b, disk, mark) == 0)
                continue;
            if (restarting && !urgent)
                add_wait(m, "restart", false,
                         "a disk of broker %d is %d %% full, but broker %d may be restarting", b->watch->id,
                         b->summary->disk_percent, restarting->watch->id);
            else
                relieve_disk(m, b, disk, urgent);
        }
        any = any || m->plan_brokers[b - m->brokers].excess > 0;
    }
    if (!any || m->d->transfers_count > 0)
        return false;
    run_planner(m, AUTOPILOT_RELIEVE, PLANNER_RELIEVE, AUTOPILOT_DISK_LIMIT);
    for (int32_t i = 0; i < m->brokers_count; i++)
        if (m->plan_brokers[i].excess > 0 && !gives_any(m, m->plan_brokers[i].id))
            add_wait(m, "no_room", true,
                     "a disk of broker %d is %d %% full, and none of its replicas can move now. Add a disk "
                     "or a broker, or delete data",
                     m->plan_brokers[i].id, m->brokers[i].summary->disk_percent);
    return true;
}

static bool spread_over_racks(struct model *m)
{
    bool several = false;
    for (int32_t i = 1; i < m->brokers_count; i++)
        several = several || !slice_equal(m->plan_brokers[i].rack, m->plan_brokers[0].rack);
    if (several)
        run_planner(m, AUTOPILOT_RACKS, PLANNER_RACKS, AUTOPILOT_DISK_LOW);
    return several;
}

// Small differences are left alone, or every new topic would set off copies.
static bool fill_brokers(struct model *m)
{
    run_planner(m, AUTOPILOT_FILL, PLANNER_FILL, AUTOPILOT_DISK_LOW);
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
        add_wait(m, "countdown", false,
                 "broker %d leads much of the traffic; if that lasts, leaders can move in %lld s",
                 busy->watch->id, (long long)(left + 999) / 1000);
    else if (busy)
        run_planner(m, AUTOPILOT_TRAFFIC, PLANNER_TRAFFIC, AUTOPILOT_DISK_LOW);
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
                            (long long)(model_ms(m, AUTOPILOT_SETTLE) + 999) / 1000);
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
    return arena_printf(&d->arena, "%s: %d move%s%s, %lld MB to copy%s", autopilot_goal_name(d->goal), count,
                        count == 1 ? "" : "s", d->transfers_count > 0 ? " between log directories" : "",
                        (long long)(bytes + 500000) / 1000000, names);
}

// Tries the goals up to `last`. Returns whether the round holds all the moves of its goal.
static bool choose_goal(struct model *m, enum autopilot_goal last)
{
    static bool (*const plan[AUTOPILOT_GOALS])(struct model * m) = {
        NULL, replace_lost, relieve_disks, spread_over_racks, fill_brokers, even_out_traffic};
    struct autopilot_decision *d = m->d;
    bool whole = true;
    for (enum autopilot_goal goal = AUTOPILOT_REPLACE; goal <= last && !d->goal; goal++) {
        reset_input(m);
        whole = plan[goal](m) ? collect_moves(m) : d->transfers_count == 0;
        d->goal = d->moves.count + d->transfers_count > 0 ? goal : AUTOPILOT_NO_GOAL;
    }
    if (d->goal)
        d->summary = summarize(m);
    return whole;
}

// Whether the operator's settings and plans let the round start; says why not.
static bool is_allowed(struct model *m)
{
    const struct autopilot_decision *d = m->d;
    const char *goal = autopilot_goal_name(d->goal);
    enum autopilot_mode needed = d->goal >= AUTOPILOT_FILL ? AUTOPILOT_BALANCE : AUTOPILOT_HEAL;
    bool urgent = d->goal <= AUTOPILOT_RELIEVE;
    struct errmsg why;
    if (autopilot_mode(d->image) < needed)
        add_wait(m, "mode", false, "to let it %s, run 'kraft-admin autopilot mode %s'", goal,
                 autopilot_mode_name((int)needed));
    else if (autopilot_paused(d->image))
        add_wait(m, "paused", urgent, "to let it %s, run 'kraft-admin autopilot resume'", goal);
    else if (!release_cluster_can(d->image, CAPABILITY_AUTOPILOT, &why))
        add_wait(m, "upgrade", urgent, "%s", why.text);
    else if (controller_plan_active(d->image))
        add_wait(m, "operator", urgent,
                 "it will %s after the running plan. See 'kraft-admin rebalance --status'", goal);
    else if (!urgent && image_reassigning_count(d->image) > 0)
        add_wait(m, "operator", false, "it will %s after the running reassignments", goal);
    else
        return true;
    return false;
}

static void decide(struct model *m)
{
    struct autopilot_decision *d = m->d;
    bool held = hold_for_absence(m), running = !slice_is_null(autopilot_running_goal(d->image));
    const char *unsettled = why_unsettled(m, running);
    report_voters(m);
    report_countdowns(m);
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
        add_wait(m, "paused", true, "its plan is paused. Run 'kraft-admin rebalance --resume'");
    if (running) { // its pending moves have been planned again
        d->goal = AUTOPILOT_NO_GOAL;
        d->moves.count = 0;
    }
    if (running || d->early || held)
        return;
    if (!d->goal && unsettled && m->brokers_count > 1)
        add_wait(m, "unsettled", false, "racks and balance are looked at once %s", unsettled);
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
