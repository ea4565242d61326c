// SPDX-License-Identifier: Apache-2.0
// The goal of relieving disks: from above the high mark down to the low one, within the broker if possible.
//
// Disks above the urgent mark come first and alone. Only they are relieved beside a plan or a restart, shed
// replicas that rest or that an operator has moved there, and may fill other disks up to the high mark.
#include "core/autopilot/autopilot_goals.h"

#define GAIN_PERCENT_MIN 5 // of a disk; replicas that take less are not what fills it
#define BRIMFUL_PERCENT 98 // but they leave a disk that is about to refuse their writes

struct relief {
    struct model *m;
    struct model_disk *disk;
    bool urgent;
    int64_t stored; // bytes of the replicas that stay on it so far
    int64_t excess; // bytes that have yet to be offered
    struct skipped skipped;
};

// The replicas on a disk, of whichever broker. It starts zeroed.
struct disk_walk {
    int32_t broker_at, next;
    struct model_broker *broker;
    const replica_load *report;
    struct model_partition *partition; // NULL: the broker is giving this replica up
};

static bool walk_disk(const struct relief *r, struct disk_walk *w)
{
    for (; w->broker_at < r->m->brokers_count; w->broker_at++, w->next = 0) {
        struct model_broker *b = w->broker = &r->m->brokers[w->broker_at];
        while (b->disks && (r->disk->shared || r->disk->owner == b) && w->next < b->load->replicas_count) {
            w->report = &b->load->replicas[w->next++];
            if (b->disks[w->report->dir] != r->disk)
                continue;
            struct model_partition *p =
                model_partition(r->m, w->report->topic_id, w->report->partition_index);
            w->partition = p && broker_list_has(p->replicas, b->watch->id) ? p : NULL;
            return true;
        }
    }
    return false;
}

static void take_stock(struct relief *r)
{
    int64_t going = 0;
    for (struct disk_walk w = {0}; walk_disk(r, &w);) {
        if (w.partition)
            r->stored += w.report->size;
        else if (w.report->moving_to < 0)
            going += w.report->size;
    }
    r->disk->leaving += going;
}

static enum skip hindrance_of(const struct relief *r, const struct model_partition *p)
{
    if (p->skip < SKIP_RESTING || (p->skip == SKIP_RESTING && !r->urgent))
        return p->skip;
    return SKIP_NONE;
}

static bool transfer(struct relief *r, const struct disk_walk *w)
{
    struct autopilot_decision *d = r->m->d;
    int32_t dir = model_roomiest_dir(r->m, w->broker, w->partition->size, AUTOPILOT_DISK_LOW);
    if (dir < 0 || d->transfers_count == ROUND_MOVES_MAX)
        return false;
    if (!d->transfers)
        d->transfers = arena_alloc(&d->arena, ROUND_MOVES_MAX * sizeof *d->transfers);
    d->transfers[d->transfers_count++] =
        (struct autopilot_transfer){w->broker->watch->id, w->report->topic_id, w->report->partition_index,
                                    w->report->size, w->broker->load->dirs[dir].id};
    w->broker->disks[dir]->arriving += w->partition->size;
    return true;
}

// Moves the replicas with this choice to their brokers' other disks, and lets the planner pick among the
// rest.
static void shed(struct relief *r, enum choice choice)
{
    struct model *m = r->m;
    for (struct disk_walk w = {0}; walk_disk(r, &w);) {
        struct model_partition *p = w.partition;
        if (!p || p->choice != choice || w.report->size == 0 || !w.broker->fresh ||
            (r->excess <= 0 && m->d->transfers_count > 0))
            continue;
        if (hindrance_of(r, p) != SKIP_NONE) {
            autopilot__count_skip(&r->skipped, hindrance_of(r, p), p);
        } else if (r->excess > 0 && transfer(r, &w)) {
            r->excess -= w.report->size;
        } else if (choice == CHOICE_MOVED && !r->urgent) {
            autopilot__count_skip(&r->skipped, SKIP_CHOSEN, p);
        } else {
            int64_t share = r->excess < w.report->size ? r->excess : w.report->size;
            model_plan_of(m, p)->freedom = PLANNER_FREE;
            autopilot__add_leaving(m, model_plan_of(m, p), w.broker->watch->id);
            m->plan_brokers[w.broker_at].excess += share;
            r->excess -= share;
        }
        r->excess = r->excess > 0 ? r->excess : 0;
    }
}

// Whether the disk is to be relieved now; says why not.
static bool is_due(struct relief *r)
{
    struct model *m = r->m;
    int32_t mark = m->d->watch.unfinished == AUTOPILOT_RELIEVE ? AUTOPILOT_DISK_LOW : 0;
    broker_id id = r->disk->owner->watch->id;
    int32_t percent = model_disk_percent(r->disk);
    if (model_disk_excess(m, r->disk, mark) == 0)
        return false;
    r->urgent = model_disk_excess(m, r->disk, AUTOPILOT_DISK_URGENT) > 0;
    const struct model_broker *restarting = autopilot__find_restarting(m, AUTOPILOT_RESTART);
    if (r->stored < r->disk->capacity / 100 * GAIN_PERCENT_MIN &&
        (percent < BRIMFUL_PERCENT || r->stored == 0))
        autopilot__wait(m, "no_gain", r->urgent && r->stored > 0,
                        "a disk of broker %d is %d %% full, but its replicas take under %d %% of it, so they "
                        "stay. Delete other files there",
                        id, percent, GAIN_PERCENT_MIN);
    else if (restarting && !r->urgent)
        autopilot__wait(m, "restart", false,
                        "a disk of broker %d is %d %% full, but broker %d may be restarting", id, percent,
                        restarting->watch->id);
    else if (m->plan_active && !r->urgent)
        autopilot__wait(
            m, "operator", false,
            "a disk of broker %d is %d %% full, and is relieved after the running plan, or at %d %%", id,
            percent, m->d->settings.high_percent + AUTOPILOT_DISK_URGENT);
    else
        return true;
    return false;
}

// Says why the disk keeps its excess, if it gives no replica away.
static void explain(struct relief *r)
{
    const struct model_partition *refused = NULL;
    enum planner_obstacle obstacle = PLANNER_FEASIBLE;
    for (struct disk_walk w = {0}; walk_disk(r, &w);) {
        const struct planner_partition *plan = w.partition ? model_plan_of(r->m, w.partition) : NULL;
        if (!plan || !broker_list_has(plan->leaving, w.broker->watch->id))
            continue;
        if (!broker_list_equal(plan->target, plan->replicas))
            return;
        if (plan->obstacle > obstacle) {
            obstacle = plan->obstacle;
            refused = w.partition;
        }
    }
    (void)autopilot__report_skips(r->m, AUTOPILOT_RELIEVE, &r->skipped);
    if (!refused)
        return;
    bool lasts;
    const char *why =
        autopilot__explain(r->m, AUTOPILOT_RELIEVE, autopilot__skip_for(obstacle), refused, &lasts);
    autopilot__wait(
        r->m, "no_room", lasts,
        "a disk of broker %d is %d %% full, and none of its replicas can move now: %s. Or delete data",
        r->disk->owner->watch->id, model_disk_percent(r->disk), why);
}

// Chosen replicas are offered only where the others are too few, or with `all`.
static void plan_relief(struct model *m, struct relief *reliefs, int32_t count, bool urgent, bool all)
{
    static const enum choice order[] = {CHOICE_NONE, CHOICE_CREATED, CHOICE_MOVED};
    bool any = false;
    autopilot__reset_planner(m);
    for (struct relief *r = reliefs; r < reliefs + count; r++) {
        if (r->urgent != urgent)
            continue;
        any = true;
        r->excess = model_disk_excess(m, r->disk, AUTOPILOT_DISK_LOW);
        r->skipped = (struct skipped){0};
        for (size_t i = 0; (all || r->excess > 0) && i < sizeof order / sizeof *order; i++)
            shed(r, order[i]);
    }
    if (!any || m->d->transfers_count > 0)
        return;
    autopilot__run_planner(m, PLANNER_RELIEVE, AUTOPILOT_DISK_LIMIT, urgent ? 0 : AUTOPILOT_DISK_LIMIT);
    autopilot__offer_targets(m, AUTOPILOT_RELIEVE);
}

static void relieve(struct model *m, struct relief *reliefs, int32_t count, bool urgent)
{
    plan_relief(m, reliefs, count, urgent, false);
    if (m->offers_count + m->d->transfers_count == 0)
        plan_relief(m, reliefs, count, urgent, true);
    for (struct relief *r = reliefs; m->d->transfers_count == 0 && r < reliefs + count; r++)
        if (r->urgent == urgent)
            explain(r);
}

void autopilot__relieve_disks(struct model *m)
{
    if (m->own_moves[AUTOPILOT_RELIEVE] > 0)
        return;
    struct relief *reliefs = arena_alloc(m->context.arena, ((size_t)m->disks_count + 1) * sizeof *reliefs);
    int32_t count = 0;
    for (struct model_disk *disk = m->disks; disk < m->disks + m->disks_count; disk++) {
        if ((!disk->shared && !disk->owner->fresh) || model_disk_excess(m, disk, AUTOPILOT_DISK_LOW) == 0)
            continue;
        reliefs[count] = (struct relief){.m = m, .disk = disk};
        take_stock(&reliefs[count]);
        count += is_due(&reliefs[count]);
    }
    if (count > 0)
        relieve(m, reliefs, count, true);
    if (count > 0 && m->offers_count + m->d->transfers_count == 0)
        relieve(m, reliefs, count, false);
}
