// SPDX-License-Identifier: Apache-2.0
// Puts the verdicts and marks of core/controller/demotion/ into words.
#include "core/server/health/pace_problems.h"

#include "core/controller/demotion/demotions.h"
#include "core/metadata/release.h"

#define STUCK_S 8 // of very late commits, which is longer than a demotion takes
#define LATE_S 10

static const char *describe(struct arena *arena, const struct slowness *s)
{
    static const char *const texts[SLOW_RESOURCES][2] = {
        [SLOW_NETWORK] = {"network", "copies to it take"},
        [SLOW_OUTBOUND] = {"outbound network", "copies from it take"},
        [SLOW_DISK] = {"disk", "calls take"},
        [SLOW_PROCESSOR] = {"processor", "threads wait"}};
    if (s->resource == SLOW_MACHINE)
        return "a machine, disk or network that keeps pausing";
    char dir[UUID_TEXT_BYTES];
    uuid_format(s->dir, dir);
    return arena_printf(arena, "a slow %s (%s%s %d ms%s)", texts[s->resource][0],
                        uuid_is_zero(s->dir) ? "" : arena_printf(arena, "directory.id %s: ", dir),
                        texts[s->resource][1], s->took_ms,
                        s->usual_ms < 0 ? "" : arena_printf(arena, ", against %d ms elsewhere", s->usual_ms));
}

static const char *why_spared(const struct controller *c, enum pace_verdict verdict)
{
    if (verdict == PACE_MOST_ARE_SLOW)
        return "is not demoted, because most brokers are slow";
    if (verdict == PACE_LOAD_IS_HEAVY)
        return "is not demoted, because its load made another leader slow too";
    if (c->sessions->pace.acts)
        return "is being demoted";
    return release_cluster_can(c->image, CAPABILITY_DEMOTION, NULL)
               ? "is not demoted, because kraft.demotion.mode only advises"
               : "is not demoted until all nodes are upgraded";
}

// Returns whether the broker is slow now.
static bool examine(struct problems *list, struct controller *c, const struct image_broker *b,
                    const struct pace *pace)
{
    struct demotion d = demotion_of(c->image, b->id);
    if (d.state == DEMOTION_MAINTENANCE)
        problems_add(list, PROBLEM_BROKER_DEMOTED, OF_NODE(b->id), NULL);
    if (b->fenced && pace->report.hang != PACE_HANG_NONE && pace->report.disk_ms >= SLOW_FLOOR_MS &&
        pace_is_fresh(pace, c->now))
        problems_add(list, PROBLEM_SLOW_BROKER, OF_NODE(b->id),
                     "broker %d runs, but is fenced until its disk answers (%d s so far)", b->id,
                     pace->report.disk_ms / 1000);
    if (b->fenced)
        return false;
    const struct pace_track *t = &pace->tracks[PACE_DEMOTED];
    if (d.state == DEMOTION_MAINTENANCE && pace_track_is_slow(t))
        d = (struct demotion){.state = DEMOTION_SLOW, .cause = t->cause};
    if (d.state >= DEMOTION_SLOW) {
        if (t->score > 0 && t->cause.resource == d.cause.resource)
            d.cause.took_ms = t->cause.took_ms;
        problems_add(list, PROBLEM_SLOW_BROKER, OF_NODE(b->id), "broker %d has %s, and %sis demoted", b->id,
                     describe(list->arena, &d.cause), uuid_is_zero(d.cause.dir) ? "" : "that disk ");
    } else if (pace->verdict != PACE_WELL) {
        problems_add(list, PROBLEM_SLOW_BROKER, OF_NODE(b->id), "broker %d has %s, and %s", b->id,
                     describe(list->arena, &pace->tracks[PACE_SERVING].cause), why_spared(c, pace->verdict));
    } else if (d.state == DEMOTION_PROBATION || d.state == DEMOTION_REJOINED) {
        int32_t left = demotion_stage_s(&d, b) - (pace->state == d.state ? pace->state_s : 0);
        problems_add(list, PROBLEM_SLOW_BROKER, OF_NODE(b->id),
                     "broker %d was demoted for %s. It keeps pace now, and may %s in %d s", b->id,
                     describe(list->arena, &d.cause),
                     d.state == DEMOTION_PROBATION ? "rejoin the ISRs" : "lead again", left > 0 ? left : 1);
    }
    return d.state >= DEMOTION_SLOW || pace->verdict != PACE_WELL;
}

void problems_of_pace(struct problems *list, struct controller *c)
{
    bool named = false;
    int32_t longest_ms = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        const struct pace *pace = pace_seen(c->sessions, b);
        named |= examine(list, c, b, pace);
        // A hung broker may not have learned that it leads nothing any more.
        if (b->fenced || !pace_is_fresh(pace, c->now) ||
            image_set_count(c->image, IMAGE_SET_LEADER, b->id) == 0)
            continue;
        longest_ms = pace->report.commit_ms > longest_ms ? pace->report.commit_ms : longest_ms;
        if (pace->stuck_s >= STUCK_S)
            problems_add(list, PROBLEM_WRITES_STALLED, OF_CLUSTER, "%d s under leader %d",
                         pace->report.commit_ms / 1000, b->id);
    }
    if (!named && c->sessions->pace.late_s >= LATE_S)
        problems_add(list, PROBLEM_SLOW_BROKER, OF_CLUSTER,
                     "most brokers are slow or overloaded (commits take up to %d ms), so none is demoted",
                     longest_ms);
}
