// SPDX-License-Identifier: Apache-2.0
// Puts the verdicts and marks of core/controller/demotion/ into words.
#include "core/server/health/latency_problems.h"

#include "core/controller/demotion/backlogs.h"
#include "core/controller/demotion/demotions.h"
#include "core/health/image_problems.h"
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

static const char *why_spared(const struct controller *c, enum latency_verdict verdict)
{
    if (verdict == LATENCY_MOST_ARE_SLOW)
        return "is not demoted, because most brokers are slow";
    if (verdict == LATENCY_LOAD_IS_HEAVY)
        return "is not demoted, because its load made another leader slow too";
    if (c->sessions->latency.mode != DEMOTION_MODE_ADVISE)
        return "is being demoted";
    return !cluster_runs_kafka(c->image) ? "is not demoted, because kraft.demotion.mode only advises"
                                         : "is not demoted while a node runs Apache Kafka";
}

// ---- what a demotion has traded ----
static const char *size_text(struct arena *arena, int64_t bytes)
{
    if (bytes < 1000000)
        return arena_printf(arena, "%lld kB", (long long)(bytes + 999) / 1000);
    return bytes < 1000000000 ? arena_printf(arena, "%.1f MB", (double)bytes / 1e6)
                              : arena_printf(arena, "%.1f GB", (double)bytes / 1e9);
}

static const char *time_text(struct arena *arena, const struct demotion *d, const struct broker_backlog *b,
                             int64_t ms)
{
    if (d->state == DEMOTION_HUNG || (b->copy_rate == 0 && b->seconds > 1))
        return "until it copies again";
    return ms < 1000 ? "for under 1 s"
                     : arena_printf(arena, "for about %lld s", (long long)(ms + 500) / 1000);
}

// Continues a sentence whose subject is a broker that has left the ISRs.
static const char *exposure(struct arena *arena, const struct demotion *d, const struct broker_backlog *b)
{
    if (!b->is_whole && b->bytes == 0)
        return "may be behind, since not every leader can tell";
    bool stops = b->stop_ms > 0 || b->bytes == 0;
    return arena_printf(arena, "is %s%s behind, so if another broker died, writes would %s %s",
                        b->is_whole ? "" : "at least ", size_text(arena, b->bytes),
                        stops ? "stop" : "go on with fewer copies",
                        time_text(arena, d, b, stops ? b->stop_ms : b->catch_up_ms));
}

// ---- one broker ----
// Whether it is in the second step, or in the first and outside an ISR all the same.
static bool is_exposed(const struct demotion *d, const struct broker_latency *latency)
{
    return demotion_leaves_isrs(d->state) || (d->state == DEMOTION_REJOINED && latency->backlog.bytes > 0);
}

// What the mark does to the broker now. NULL: nothing.
static const char *effect_of(struct arena *arena, const struct controller *c, const struct image_broker *b,
                             const struct demotion *d, const struct broker_latency *latency)
{
    const struct latency_track *t = &latency->tracks[LATENCY_DEMOTED];
    const char *cause = describe(arena, &d->cause), *disk = uuid_is_zero(d->cause.dir) ? "" : "that disk ";
    if (d->state == DEMOTION_MAINTENANCE)
        return NULL;
    if (demotion_has_fault(d->state) || (is_exposed(d, latency) && latency->backlog.bytes > 0))
        return arena_printf(arena, "%s %s, and %sis demoted. It %s",
                            demotion_has_fault(d->state) ? "has" : "had", cause, disk,
                            exposure(arena, d, &latency->backlog));
    if (d->state == DEMOTION_REJOINED && latency_track_is_slow(t))
        return arena_printf(arena, "has %s, and %sis demoted from leading, but stays in the ISRs", cause,
                            disk);
    if (d->state == DEMOTION_PROBATION || d->state == DEMOTION_REJOINED) {
        int32_t left = demotion_stage_s(d, b) - (latency->state == d->state ? latency->state_s : 0);
        return arena_printf(arena, "was demoted for %s. It keeps pace as a follower, and may %s in %d s",
                            cause, d->state == DEMOTION_PROBATION ? "rejoin the ISRs" : "lead again",
                            left > 0 ? left : 1);
    }
    // A narrow sending link shows only under a leader's load, so nothing says yet that it has been repaired.
    bool is_untried = (d->cause.resource == SLOW_OUTBOUND || d->cause.resource == SLOW_NETWORK) &&
                      image_set_count(c->image, IMAGE_SET_LEADER, b->id) == 0 &&
                      image_set_count(c->image, IMAGE_SET_NOT_PREFERRED, b->id) > 0;
    if (d->state == DEMOTION_RETURNED && is_untried)
        return arena_printf(
            arena,
            "was demoted for %s, and has not led since. The next leader balance or 'kraft-admin "
            "topics elect' shows whether it is well",
            cause);
    return NULL;
}

// Returns whether the broker is slow now.
static bool examine(struct problems *list, struct controller *c, const struct image_broker *b,
                    const struct broker_latency *latency)
{
    struct demotion d = demotion_of(c->image, b->id);
    if (d.state == DEMOTION_MAINTENANCE)
        problems_add(list, PROBLEM_BROKER_DEMOTED, OF_NODE(b->id), b->fenced ? NULL : "it %s",
                     exposure(list->arena, &d, &latency->backlog));
    if (d.state == DEMOTION_MAINTENANCE && backlog_is_long(&latency->backlog))
        problems_of_lagging_maintenance(list, c->image, b->id);
    if (b->fenced && latency->report.hang != LATENCY_HANG_NONE && latency->report.disk_ms >= SLOW_FLOOR_MS &&
        latency_is_fresh(latency, c->now))
        problems_add(list, PROBLEM_SLOW_BROKER, OF_NODE(b->id),
                     "broker %d runs, but is fenced until its disk answers (%d s so far)", b->id,
                     latency->report.disk_ms / 1000);
    if (b->fenced)
        return false;
    if (is_exposed(&d, latency) && backlog_is_critical(&latency->backlog))
        problems_add(list, PROBLEM_DEMOTED_BROKER_BEHIND, OF_NODE(b->id), "demoted broker %d %s", b->id,
                     exposure(list->arena, &d, &latency->backlog));
    const struct latency_track *t = &latency->tracks[LATENCY_DEMOTED];
    if (t->score > 0 && t->cause.resource == d.cause.resource)
        d.cause.took_ms = t->cause.took_ms;
    const char *effect = effect_of(list->arena, c, b, &d, latency);
    if (!demotion_has_fault(d.state) && latency->verdict != LATENCY_WELL)
        problems_add(list, PROBLEM_SLOW_BROKER, OF_NODE(b->id), "broker %d has %s, and %s", b->id,
                     describe(list->arena, &latency->tracks[LATENCY_SERVING].cause),
                     why_spared(c, latency->verdict));
    else if (effect)
        problems_add(list, PROBLEM_SLOW_BROKER, OF_NODE(b->id), "broker %d %s", b->id, effect);
    else if (!demotion_moves_leaders(d.state) &&
             latency->backlog.grows) // no write waits for it, so it gets no verdict
        problems_add(list, PROBLEM_SLOW_BROKER, OF_NODE(b->id),
                     "broker %d is %s behind, and its network, its disk or a throttle lets it copy less than "
                     "is written",
                     b->id, size_text(list->arena, latency->backlog.bytes));
    return demotion_has_fault(d.state) || latency->verdict != LATENCY_WELL || latency_track_is_slow(t);
}

void problems_of_latency(struct problems *list, struct controller *c)
{
    bool named = false;
    int32_t longest_ms = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        const struct broker_latency *latency = latency_seen(c->sessions, b);
        named |= examine(list, c, b, latency);
        // A hung broker may not have learned that it leads nothing any more.
        if (b->fenced || !latency_is_fresh(latency, c->now) ||
            image_set_count(c->image, IMAGE_SET_LEADER, b->id) == 0)
            continue;
        longest_ms = latency->report.commit_ms > longest_ms ? latency->report.commit_ms : longest_ms;
        if (latency->stuck_s >= STUCK_S)
            problems_add(list, PROBLEM_WRITES_STALLED, OF_CLUSTER, "%d s under leader %d",
                         latency->report.commit_ms / 1000, b->id);
    }
    if (!named && c->sessions->latency.late_s >= LATE_S)
        problems_add(list, PROBLEM_SLOW_BROKER, OF_CLUSTER,
                     "most brokers are slow or overloaded (commits take up to %d ms), so none is demoted",
                     longest_ms);
}
