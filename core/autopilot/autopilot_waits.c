// SPDX-License-Identifier: Apache-2.0
// What a decision waits for: skipped partitions and absent brokers.
#include <stdarg.h>
#include <stdio.h>

#include "core/autopilot/autopilot_goals.h"
#include "core/base/shell_word.h"
#include "core/base/unit_text.h"

#define WAIT_BYTES 1024

// Each text says what ends the wait.
static const struct {
    const char *reason; // for scripts
    bool needs_operator;
    const char *text;
} skips[SKIP_NONE] = {
    [SKIP_NO_LEADER] = {"no_leader", true,
                        "there is no leader to copy from. See 'kraft-admin topics describe --unhealthy'"},
    [SKIP_LOST_TARGET] = {"operator", true,
                          "a move needs a lost broker, and no other can take its place. Add a broker, or end "
                          "it with 'kraft-admin partitions move --cancel'"},
    [SKIP_FULL_TARGET] =
        {"operator", true,
         "the lost replica stays listed until a move ends whose target disk is full. Make room "
         "there; 'kraft-admin rebalance --status' and 'log-dirs' show where"},
    [SKIP_COPYING] = {"reassigning", false, "it waits until its running reassignment has ended"},
    [SKIP_PINNED] = {"pinned", false, "the topic is pinned, and stays until it is unpinned"},
    [SKIP_DAMAGED] = {"damaged", true,
                      "a log is damaged, and the copy that would go may be the good one. It waits for the "
                      "repair"},
    [SKIP_UNMEASURED] = {"unmeasured", false, "it waits until an in-sync replica has reported its size"},
    [SKIP_SHRINKING] = {"reassigning", false, "it waits until its reassignment has removed a replica"},
    [SKIP_ASKED] = {"operator", false, "it waits until the running plan has moved it"},
    [SKIP_CUTOFF] = {"cutoff", true,
                     "a move would delete its cutoff files. It waits until they are gone; 'kraft-admin "
                     "log-dirs' lists them"},
    [SKIP_TRANSFER] = {"transfer", false, "it waits until its move between log directories has ended"},
    [SKIP_FAILING] = {"stalled", true, "its copy was withdrawn"},
    [SKIP_BACKING_OFF] = {"shunned", false, "its copy was withdrawn"},
    [SKIP_DEGRADED] = {"degraded", false, "it waits until its lost replica is replaced"},
    [SKIP_CHOSEN] = {"chosen", true, "an operator has chosen its replicas"},
    [SKIP_HOME_FULL] = {"no_room", false, "it waits until its former broker's disk has room"},
    [SKIP_RESTING] = {"resting", false, "it has moved lately, and rests"},
    [SKIP_TOO_FEW_BROKERS] = {"too_few_brokers", true,
                              "every usable broker has a replica already. Add a broker"},
    [SKIP_TOO_FEW_RACKS] = {"too_few_racks", true,
                            "fewer racks would remain. Add a broker in that rack, or drain with "
                            "--allow-fewer-racks"},
    [SKIP_NO_ROOM] = {"no_room", true, "no disk has room. Add a disk or a broker"},
};

void autopilot__wait(struct model *m, const char *reason, bool blocked, const char *fmt, ...)
{
    struct autopilot_decision *d = m->d;
    char text[WAIT_BYTES];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    if (d->waits_count < (blocked ? AUTOPILOT_WAITS_MAX : AUTOPILOT_WAITS_MAX / 2))
        d->waits[d->waits_count++] = (autopilot_wait){.reason = slice_str(reason),
                                                      .blocked = blocked,
                                                      .message = arena_dup_slice(&d->arena, slice_str(text))};
}

void autopilot__count_skip(struct skipped *s, enum skip why, const struct model_partition *p)
{
    if (why == SKIP_NONE || why == SKIP_PLANNED) // the status shows what the autopilot is doing
        return;
    if (s->counts[why]++ == 0 || (why == SKIP_RESTING && p->rest_ms < s->first[why]->rest_ms))
        s->first[why] = p;
}

const char *autopilot__why_spared(const struct model *m, const struct model_broker *b)
{
    if (b->closed || b->shedding.offset < 0)
        return b->closed;
    return arena_printf(m->context.arena,
                        "had replicas taken by an operator; 'kraft-admin brokers undrain %d' releases it",
                        b->watch->id);
}

static bool shares_rack(const struct model *m, const struct model_partition *p, const struct model_broker *b)
{
    const struct planner_partition *plan = model_plan_of(m, p);
    for (int32_t i = 0; i < plan->replicas.count; i++)
        if (!broker_list_has(plan->leaving, plan->replicas.ids[i]) &&
            slice_equal(model_broker(m, plan->replicas.ids[i])->summary->rack, b->summary->rack))
            return true;
    return false;
}

// A broker that the planner has left out although it lacks the partition; NULL if there is none.
static const struct model_broker *find_left_out(const struct model *m, const struct model_partition *p,
                                                enum skip why)
{
    const struct model_broker *found = NULL;
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        bool lost = !b->watch->up && model_countdown(m, b) <= 0;
        if (m->plan_brokers[b - m->brokers].role == PLANNER_OPEN || !b->info || lost ||
            partition_has_replica(p->state, b->watch->id) ||
            (why == SKIP_TOO_FEW_RACKS && shares_rack(m, p, b)))
            continue;
        if (!found || b->closed_briefly)
            found = b;
    }
    return found;
}

// A broker with a cordoned directory that has room for the replica; NULL if there is none.
static const struct model_broker *find_cordon(const struct model *m, enum autopilot_goal goal, enum skip why,
                                              const struct model_partition *p)
{
    if (!autopilot_goal_heals(goal) || why == SKIP_LOST_TARGET)
        return NULL;
    int32_t mark = goal == AUTOPILOT_REPLACE ? AUTOPILOT_DISK_URGENT : AUTOPILOT_DISK_LOW;
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        bool could_take = broker_list_has(model_plan_of(m, p)->leaving, b->watch->id) ||
                          (why == SKIP_NO_ROOM && !partition_has_replica(p->state, b->watch->id));
        for (int32_t i = 0; could_take && b->disks && i < b->load->dirs_count; i++)
            if (b->load->dirs[i].cordoned && model_disk_room(m, b->disks[i], mark) >= p->size)
                return b;
    }
    return NULL;
}

static const char *explain_obstacle(const struct model *m, enum autopilot_goal goal, enum skip why,
                                    const struct model_partition *p, bool *lasts)
{
    struct arena *arena = m->context.arena;
    const struct model_broker *b = find_left_out(m, p, why);
    const char *spared = b ? autopilot__why_spared(m, b) : NULL, *text = skips[why].text;
    const struct model_broker *cordoned = find_cordon(m, goal, why, p);
    if (cordoned && !(b && b->closed_briefly))
        return arena_printf(
            arena,
            "a log directory of broker %d has room, but is cordoned; 'kraft-admin log-dirs undrain "
            "%d PATH' releases it",
            cordoned->watch->id, cordoned->watch->id);
    if (why == SKIP_NO_ROOM && goal == AUTOPILOT_REPLACE) {
        int32_t mark = m->d->settings.high_percent + AUTOPILOT_DISK_URGENT;
        text = arena_printf(arena, "no disk has room below %d %%. Add a disk or a broker",
                            mark < 100 ? mark : 100);
    }
    if (!spared)
        return text;
    *lasts = !b->closed_briefly;
    if (why == SKIP_NO_ROOM || why == SKIP_LOST_TARGET)
        return arena_printf(arena, "%s. Broker %d is left out: it %s", text, b->watch->id, spared);
    return arena_printf(arena, "broker %d could take it, but %s", b->watch->id, spared);
}

const char *autopilot__explain(const struct model *m, enum autopilot_goal goal, enum skip why,
                               const struct model_partition *p, bool *lasts)
{
    struct arena *arena = m->context.arena;
    const char *text = skips[why].text;
    *lasts = skips[why].needs_operator;
    switch (why) {
    case SKIP_RESTING:
        return arena_printf(arena, "%s for another %lld s", text, model_seconds(p->rest_ms));
    case SKIP_FAILING:
    case SKIP_BACKING_OFF:
        return arena_printf(arena, "%s %s: %s. It is tried again in %lld s", text,
                            p->setback.count > 1 ? units_count(p->setback.count, "time").text : "once",
                            move_trouble_text(p->setback.trouble), model_seconds(p->backoff_ms));
    case SKIP_ASKED:
        *lasts = m->d->watch.plan.state == MOVE_PLAN_PAUSED;
        return *lasts ? "the paused plan is to move it. Run 'kraft-admin rebalance --resume'" : text;
    case SKIP_CHOSEN:
        return arena_printf(arena, "%s; 'kraft-admin autopilot unpin %s' lets them move", text,
                            shell_operand("topic", topic_name(p->topic)).text);
    case SKIP_LOST_TARGET:
    case SKIP_TOO_FEW_BROKERS:
    case SKIP_TOO_FEW_RACKS:
    case SKIP_NO_ROOM:
        return explain_obstacle(m, goal, why, p, lasts);
    default:
        return text;
    }
}

const char *autopilot__name_partitions(const struct model *m, const struct model_partition *first,
                                       int32_t count)
{
    struct arena *arena = m->context.arena;
    return arena_printf(arena, SLICE_FMT "-%d%s", SLICE_ARG(topic_name(first->topic)), first->index,
                        count > 1 ? arena_printf(arena, " and %d more", count - 1) : "");
}

bool autopilot__report_skips(struct model *m, enum autopilot_goal goal, const struct skipped *s)
{
    bool any = false;
    for (enum skip why = 0; why < SKIP_NONE; why++) {
        if (!s->first[why])
            continue;
        any = true;
        bool lasts;
        const char *text = autopilot__explain(m, goal, why, s->first[why], &lasts);
        autopilot__wait(m, skips[why].reason, lasts && autopilot_goal_heals(goal), "cannot %s for %s: %s",
                        autopilot_goal_name(goal),
                        autopilot__name_partitions(m, s->first[why], s->counts[why]), text);
    }
    return any;
}

// ---- brokers ----

void autopilot__report_brokers(struct model *m)
{
    bool balances = autopilot_mode(m->d->image) == AUTOPILOT_BALANCE;
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        const struct broker_watch *w = b->watch;
        int64_t left = model_countdown(m, b);
        if (left > 0 && !m->hold.reason && (w->up ? w->has_failed : b->summary->replicas > 0))
            autopilot__wait(m, "countdown", false, "broker %d %s; its replicas count as lost in %lld s",
                            w->id, w->up ? "has a failed log directory" : "is down", model_seconds(left));
        const char *spared = w->up && !b->closed_briefly ? autopilot__why_spared(m, b) : NULL;
        if (spared && (balances || b->shedding.emptied))
            autopilot__wait(m, "closed", false, "broker %d is not filled: it %s", w->id, spared);
    }
}

const struct model_broker *autopilot__find_restarting(const struct model *m, int64_t intervals)
{
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        if (b->watch->up
                ? model_age(m, b->watch->since) < model_ms(m, intervals) || !image_broker_active(b->info)
                : b->info && model_countdown(m, b) > 0)
            return b;
    }
    return NULL;
}
