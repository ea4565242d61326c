// SPDX-License-Identifier: Apache-2.0
// What a decision waits for: skipped partitions and absent brokers.
#include <stdarg.h>
#include <stdio.h>

#include "core/autopilot/autopilot_model.h"

// Each text says what ends the wait.
static const struct {
    const char *reason; // for scripts
    bool needs_operator;
    const char *text;
} skips[SKIP_NONE] = {
    [SKIP_NO_LEADER] = {"no_leader", true,
                        "there is no leader to copy from. See 'kraft-admin topics describe --unhealthy'"},
    [SKIP_LOST_TARGET] = {"operator", true,
                          "a reassignment copies to the lost broker. Cancel it, and resume the autopilot if "
                          "that pauses it"},
    [SKIP_COPYING] = {"reassigning", false, "it waits until its running reassignment has ended"},
    [SKIP_PINNED] = {"pinned", false, "the topic is pinned, and stays until it is unpinned"},
    [SKIP_DAMAGED] = {"damaged", true,
                      "a log is damaged, and the copy that would go may be the good one. It waits for the "
                      "repair"},
    [SKIP_UNMEASURED] = {"unmeasured", false, "it waits until an in-sync replica has reported its size"},
    [SKIP_SHRINKING] = {"reassigning", false, "it waits until its reassignment has removed a replica"},
    [SKIP_CUTOFF] = {"cutoff", true,
                     "a move would delete its cutoff files. It waits until they are gone; 'kraft-admin "
                     "log-dirs' lists them"},
    [SKIP_TRANSFER] = {"transfer", false, "it waits until its move between log directories has ended"},
    [SKIP_FEW_REPLICAS] =
        {"min_insync_replicas", true,
         "it would refuse writes during the copy. It waits until every node runs 0.4.0, or the topic's "
         "min.insync.replicas is at most its replication factor"},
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

void autopilot__count_skip(struct skipped *s, enum skip why, const struct model_partition *p)
{
    if (why == SKIP_NONE)
        return;
    if (s->counts[why]++ == 0 || (why == SKIP_RESTING && p->rest_ms < s->first[why]->rest_ms))
        s->first[why] = p;
}

bool autopilot__report_skips(struct model *m, enum autopilot_goal goal, const struct skipped *s)
{
    struct arena *arena = m->context.arena;
    bool any = false;
    for (enum skip why = 0; why < SKIP_NONE; why++) {
        const struct model_partition *p = s->first[why];
        if (!p)
            continue;
        any = true;
        const char *others =
            s->counts[why] > 1 ? arena_printf(arena, " and %d more", s->counts[why] - 1) : "";
        const char *end =
            why == SKIP_RESTING ? arena_printf(arena, " for another %lld s", model_seconds(p->rest_ms)) : "";
        autopilot__wait(m, skips[why].reason, skips[why].needs_operator && goal <= AUTOPILOT_RELIEVE,
                        "cannot %s for " SLICE_FMT "-%d%s: %s%s", autopilot_goal_name(goal),
                        SLICE_ARG(topic_name(p->topic)), p->index, others, skips[why].text, end);
    }
    return any;
}

// ---- absent brokers ----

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

struct hold autopilot__hold_for_absence(const struct model *m)
{
    struct arena *arena = m->context.arena;
    int32_t missed = 0, all = 0;
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        if (is_missed(m, b) && is_rack_away(m, b->info->rack))
            return (struct hold){
                "rack_away", arena_printf(arena, "all brokers of rack " SLICE_FMT, SLICE_ARG(b->info->rack))};
        missed += is_missed(m, b);
        all += b->watch->up || is_missed(m, b);
    }
    return 3 * missed > all
               ? (struct hold){"brokers_away", arena_printf(arena, "%d of %d brokers", missed, all)}
               : (struct hold){0};
}

void autopilot__report_countdowns(struct model *m)
{
    for (const struct model_broker *b = m->brokers; b < m->brokers + m->brokers_count; b++) {
        const struct broker_watch *w = b->watch;
        int64_t left = m->d->settings.dead_after_ms - model_age(m, w->up ? w->failed_since : w->since);
        if (left > 0 && (w->up ? w->has_failed : b->summary->replicas > 0))
            autopilot__wait(m, "countdown", false, "broker %d %s; its replicas count as lost in %lld s",
                            w->id, w->up ? "has a failed log directory" : "is away", model_seconds(left));
        if (w->up && model_age(m, w->shunned_until) < 0)
            autopilot__wait(
                m, "shunned", false,
                "copies to broker %d did not gain on their leaders; it gets replicas again in %lld s", w->id,
                model_seconds(-model_age(m, w->shunned_until)));
    }
}
