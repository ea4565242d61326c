// SPDX-License-Identifier: Apache-2.0
// Keeps a score of each broker's slow seconds, and moves its mark through the states.
#include "core/controller/demotion/demotions.h"

#include "core/controller/controller_priv.h"
#include "core/controller/demotion/backlogs.h"
#include "core/controller/demotion/outliers.h"
#include "core/controller/election_penalty.h"

#define REPORT_LIFE_US 4500000
#define ROW_VALUE_MAX 3600000 // keeps the sums in range
#define ROW_BYTES_MAX (1LL << 50)
// The score adds up the percent of each second by which a broker exceeds a harmless share of the time. One
// second adds little however slow it is, so that a single pause is no verdict: it takes six in a row.
#define HARMLESS_PERCENT 2
#define SLOW_SCORE 6
#define OUTLIER_SCORE (6 * SLOW_SCORE)
#define RELAPSE_SCORE (3 * SLOW_SCORE)
#define SCORE_MAX (8 * SLOW_SCORE)
// Of the last SHARE_SECONDS. A large share takes a broker out of the ISRs, and a considerable one keeps it
// out.
#define LARGE_PERCENT 25
#define CONSIDERABLE_PERCENT 12
#define IDLE_SECONDS 10 // without writes count as one good second
#define CALM_S 5        // before a probation begins
#define WELL_S 10       // before a verdict ends
#define HANGING_MS 2000 // disks that hang together report it at different times
// Three silences or two hangs, each within a minute of the last, make an outlier.
#define SILENCE_WEIGHT 1
#define STALL_WEIGHT 2
#define LAPSES_MAX 3
#define LAPSE_LIFE_US 60000000
#define LAPSE_SETTLE_US 2000000 // for the other brokers to come back too
#define PROBATION_S 10
#define PROBATION_GROWTH 6
#define RELAPSES_MAX 3
#define OUTSIDE_ISRS_S_MAX 300
#define REMEMBERED_S 1800
#define SETBACKS_MAX 4       // each doubles CALM_S
#define INHERITED_US 4000000 // a successor that turns slow this soon has taken over the cause
#define LATE_MS 500
#define STUCK_MS 2000

static struct broker_latency *latency_of(struct controller *c, const struct image_broker *b)
{
    return &controller_session_of(c->sessions, b->id, b->epoch)->latency;
}

const struct broker_latency *latency_seen(const struct controller_sessions *sessions,
                                          const struct image_broker *b)
{
    static const struct broker_latency none;
    const struct controller_session *session = hmap_get_u64(&sessions->by_id, (uint32_t)b->id);
    return session && session->epoch == b->epoch ? &session->latency : &none;
}

bool latency_is_fresh(const struct broker_latency *latency, mono_us now)
{
    return latency->reported != 0 && now < latency->reported + REPORT_LIFE_US;
}

bool latency_track_is_slow(const struct latency_track *t)
{
    return t->score >= RELAPSE_SCORE && t->calm_s < CALM_S;
}

int32_t latency_track_percent(const struct latency_track *t)
{
    int32_t sum = 0;
    for (int i = 0; i < SHARE_SECONDS; i++)
        sum += t->held[i];
    return sum / SHARE_SECONDS;
}

// ---- what brokers say ----
static bool has_lapsed(const struct broker_latency *latency, mono_us now)
{
    return latency->lapsed != 0 && now < latency->lapsed + LAPSE_LIFE_US;
}

// A hang often ends in a fencing, and is one lapse all the same.
static void note_lapse(struct broker_latency *latency, int32_t weight, mono_us now)
{
    if (latency->lapsed != 0 && now < latency->lapsed + LAPSE_SETTLE_US + 1000000)
        return;
    latency->lapses = (has_lapsed(latency, now) ? latency->lapses : 0) + weight;
    latency->lapsed = now;
}

static bool is_valid(const struct kp_pace_report *report)
{
    bool valid = report->replicas_count >= 0 && report->replicas_count <= LATENCY_REPLICAS_MAX &&
                 report->disk_ms >= 0 && report->processor_ms >= 0 && report->stopped_percent >= -1 &&
                 report->stopped_percent <= 100 && report->backlogs_count >= 0 &&
                 report->backlogs_count <= LATENCY_REPLICAS_MAX;
    for (int32_t i = 0; valid && i < report->replicas_count; i++) {
        const struct kp_pace_report_replica *r = &report->replicas[i];
        const int32_t values[] = {r->partitions, r->slow,         r->quick,
                                  r->wait_ms,    r->slow_wait_ms, r->distance_ms};
        for (size_t k = 0; k < sizeof values / sizeof *values; k++)
            valid &= values[k] >= 0 && values[k] <= ROW_VALUE_MAX;
        valid &= r->held_percent >= -1 && r->held_percent <= 100;
    }
    for (int32_t i = 0; valid && i < report->backlogs_count; i++) {
        const struct kp_pace_report_backlog *r = &report->backlogs[i];
        const int64_t values[] = {r->bytes,     r->needed_bytes, r->moved_bytes, r->age_s,
                                  r->copy_rate, r->write_rate,   r->in_sync_rate};
        for (size_t k = 0; k < sizeof values / sizeof *values; k++)
            valid &= values[k] >= 0 && values[k] <= ROW_BYTES_MAX;
    }
    return valid;
}

enum kp_demotion demotions_note_heartbeat(struct controller *c, struct controller_session *session,
                                          const struct kp_unknown_tags *tags)
{
    struct broker_latency *latency = &session->latency;
    struct kp_pace_report report;
    if (!kp_tag_get_pace(tags, &report, c->arena) || !is_valid(&report))
        return KP_DEMOTION_OFF;
    // A disk that blocks the heartbeats is reported only afterwards.
    if (latency->reported != 0 && report.stalls > latency->report.stalls) {
        note_lapse(latency, STALL_WEIGHT, c->now);
        latency->stalled = c->now;
    }
    if (report.hang > latency->report.hang)
        c->sessions->latency.due = 0;
    if (report.hot_partition != latency->report.hot_partition)
        latency->well_s = 0;
    for (int32_t i = 0; i < report.replicas_count; i++)
        latency->rows[i] = report.replicas[i];
    for (int32_t i = 0; i < report.backlogs_count; i++)
        latency->backlog_rows[i] = report.backlogs[i];
    latency->report = report;
    latency->report.replicas = NULL;
    latency->report.backlogs = NULL;
    latency->reported = c->now;
    // Unless a demotion can take it out of the ISRs, a broker that hangs must ask to be fenced.
    if (c->sessions->latency.mode != DEMOTION_MODE_DEMOTE || image_broker_count(c->image) < 2)
        return KP_DEMOTION_OFF;
    // An operator's mark stays as it is and waits for hand-overs, which a leader that hangs never completes.
    if (report.hang != LATENCY_HANG_NONE &&
        demotion_of(c->image, session->id).state == DEMOTION_MAINTENANCE &&
        image_set_count(c->image, IMAGE_SET_LEADER, session->id) > 0)
        return KP_DEMOTION_OFF;
    return broker_is_demoted(c->image, session->id) ? KP_DEMOTION_YES : KP_DEMOTION_NO;
}

void demotions_note_unfencing(struct controller *c, const struct image_broker *b)
{
    if (b->fence_reason == FENCE_SILENT || b->fence_reason == FENCE_SESSION_EXPIRED)
        note_lapse(latency_of(c, b), SILENCE_WEIGHT, c->now);
}

// ---- one second ----
static void note_share(struct latency_track *t, int32_t percent)
{
    memmove(t->held + 1, t->held, sizeof t->held - sizeof *t->held);
    t->held[0] = (uint8_t)percent;
}

static void count_calm_second(struct latency_track *t, enum latency_sign sign)
{
    t->calm_s += t->calm_s < INT32_MAX;
    if (sign == SIGN_NONE && t->calm_s % IDLE_SECONDS != 0)
        return;
    note_share(t, 0);
    t->score = t->score > HARMLESS_PERCENT ? t->score - HARMLESS_PERCENT : 0;
    if (t->score == 0)
        memset(t->blame, 0, sizeof t->blame);
}

// The resource that most slow seconds point to is named, since a background sync can take long on any disk.
static void count_second(struct latency_track *t, const struct latency_finding *found, mono_us now)
{
    t->light_s += t->light_s < INT32_MAX;
    if (found->sign != SIGN_SLOW) {
        count_calm_second(t, found->sign);
        return;
    }
    note_share(t, found->held_percent);
    if (latency_track_percent(t) >= CONSIDERABLE_PERCENT)
        t->light_s = 0;
    t->began = t->score > 0 ? t->began : now;
    t->calm_s = 0;
    int32_t percent = found->held_percent > found->led_percent ? found->held_percent : found->led_percent;
    int32_t excess = (percent > SLOW_FLOOR_MS / 10 ? percent : SLOW_FLOOR_MS / 10) - HARMLESS_PERCENT;
    t->score += excess < SLOW_SCORE ? excess : SLOW_SCORE;
    t->score = t->score < SCORE_MAX ? t->score : SCORE_MAX;
    for (int i = 0; i < SLOW_RESOURCES; i++)
        t->blame[i] -= t->blame[i] / 8;
    t->blame[found->cause.resource] += 100;
    if (t->blame[found->cause.resource] >= t->blame[t->cause.resource])
        t->cause = found->cause;
}

static bool covers(const struct demotion *d, struct uuid dir)
{
    return demotion_moves_leaders(d->state) && (uuid_is_zero(d->cause.dir) || uuid_equal(d->cause.dir, dir));
}

// These count at once. Commits wait for a hung disk all the time, but a silent follower soon leaves the ISRs
// by itself, so silences call for the first step only.
static void count_outages(struct controller *c, const struct measured_broker *b, const struct demotion *mark)
{
    struct broker_latency *latency = b->latency;
    struct slowness cause = {.resource = SLOW_MACHINE, .usual_ms = -1};
    bool settled = c->now >= latency->lapsed + LAPSE_SETTLE_US;
    if (latency->report.hang != LATENCY_HANG_NONE) {
        cause.resource = latency->report.disk_ms >= SLOW_FLOOR_MS ? SLOW_DISK : SLOW_MACHINE;
        cause.took_ms = latency->report.disk_ms;
        if (latency->report.hang == LATENCY_HANG_DIR)
            cause.dir = latency->report.slow_dir;
    } else if (b->own_part == LATENCY_DEMOTED ? latency->lapsed == 0 || settled
                                              : latency->lapses < LAPSES_MAX || !settled) {
        return;
    }
    latency->lapses = latency->lapses < LAPSES_MAX ? latency->lapses : LAPSES_MAX - 1;
    struct latency_track *t = &latency->tracks[covers(mark, cause.dir) ? LATENCY_DEMOTED : LATENCY_SERVING];
    t->score = OUTLIER_SCORE;
    t->calm_s = 0;
    t->cause = cause;
    memset(t->blame, 0, sizeof t->blame);
    if (latency->report.hang != LATENCY_HANG_NONE ||
        (latency->stalled != 0 && c->now < latency->stalled + LAPSE_LIFE_US)) {
        memset(t->held, 100, sizeof t->held);
        t->light_s = 0;
    }
}

// What led to a demotion goes on counting, so that the second step can follow the first. Each stage of the
// way back begins with a clean record.
static void enter_state(struct broker_latency *latency, const struct demotion *mark)
{
    struct latency_track *t = &latency->tracks[LATENCY_DEMOTED];
    if (demotion_moves_leaders(mark->state) && !demotion_moves_leaders(latency->state)) {
        *t = latency->tracks[LATENCY_SERVING];
        latency->tracks[LATENCY_SERVING] = (struct latency_track){0};
    } else if (!demotion_has_fault(mark->state)) {
        *t = (struct latency_track){0};
    }
    t->cause = mark->cause;
    t->light_s = 0;
    if (!demotion_leaves_isrs(mark->state))
        latency->setbacks = 0;
    else if (latency->state == DEMOTION_PROBATION && latency->setbacks < SETBACKS_MAX)
        latency->setbacks++;
    latency->was_on_probation = latency->state == DEMOTION_PROBATION;
    latency->state = mark->state;
    latency->state_s = 0;
}

// A broker that catches up fills its own link and disk, which delays the partitions that it has rejoined.
// Nothing is broken then, and a demotion would only add to the partitions that lack it. One that has been
// taken out of the ISRs for its slowness gets no such excuse while it is out.
static struct latency_finding without_catch_up(const struct broker_latency *latency,
                                               struct latency_finding found)
{
    bool is_out = demotion_leaves_isrs(latency->state) && latency->state != DEMOTION_MAINTENANCE;
    if (found.sign == SIGN_SLOW && found.cause.resource != SLOW_PROCESSOR && latency->backlog.loads_it &&
        !is_out)
        return (struct latency_finding){.sign = SIGN_NONE};
    return found;
}

static void observe_broker(struct controller *c, const struct measured_broker *b)
{
    struct broker_latency *latency = b->latency;
    struct demotion mark = demotion_of(c->image, b->broker->id);
    if (mark.state != latency->state)
        enter_state(latency, &mark);
    int64_t leaders = image_set_count(c->image, IMAGE_SET_LEADER, b->broker->id);
    if (leaders < latency->leaders && demotion_moves_leaders(mark.state))
        latency->handed_over = c->now;
    latency->leaders = leaders;
    bool fresh = latency_is_fresh(latency, c->now);
    latency->state_s += fresh;
    for (enum latency_part part = 0; part < LATENCY_PARTS; part++) {
        struct latency_finding found = without_catch_up(latency, b->found[part]);
        if (fresh || found.sign == SIGN_SLOW)
            count_second(&latency->tracks[part], &found, c->now);
    }
    if (b->own_part == LATENCY_DEMOTED) // the leaders have yet to learn of the mark
        latency->tracks[LATENCY_SERVING] = (struct latency_track){0};
    count_outages(c, b, &mark);
    // The first step lasts as long as its cause. A broker can also keep up in most partitions while it is far
    // behind in a few. If its mark ended then, nothing would say any longer what the second step has cost.
    bool owes_copies = latency->backlog.stop_ms > 0 && latency->backlog.copy_rate > 0;
    if (mark.state == DEMOTION_REJOINED &&
        (owes_copies || latency_track_is_slow(&latency->tracks[LATENCY_DEMOTED])))
        latency->state_s = 0;
    latency->well_s = b->found[LATENCY_SERVING].sign == SIGN_WELL && latency->report.replicas_count > 0
                          ? latency->well_s + 1
                          : 0;
    if (latency->well_s >= WELL_S && image_set_count(c->image, IMAGE_SET_NOT_PREFERRED, b->broker->id) == 0)
        latency->overloaded = 0;
    latency->late_s = latency->report.commit_ms >= LATE_MS ? latency->late_s + 1 : 0;
    latency->stuck_s = latency->report.commit_ms >= STUCK_MS ? latency->stuck_s + 1 : 0;
}

static bool is_unwell(const struct broker_latency *latency, const struct broker_latency *like, mono_us now)
{
    // A broker with hiccups must not shield one that holds up every commit.
    int32_t least =
        latency_track_percent(&like->tracks[LATENCY_SERVING]) >= LARGE_PERCENT ? CONSIDERABLE_PERCENT : 0;
    for (enum latency_part part = 0; part < LATENCY_PARTS; part++)
        if (latency_track_is_slow(&latency->tracks[part]) &&
            latency_track_percent(&latency->tracks[part]) >= least)
            return true;
    if (like->report.hang != LATENCY_HANG_NONE)
        return latency->report.disk_ms >= HANGING_MS && latency->report.disk_ms >= like->report.disk_ms / 2;
    return like->tracks[LATENCY_SERVING].cause.resource == SLOW_MACHINE && has_lapsed(latency, now);
}

// Whether `b` turned slow as it took over from `other`, which has been well since.
static bool has_inherited(struct controller *c, const struct measured_broker *b,
                          const struct measured_broker *other)
{
    mono_us moved = other->latency->handed_over, began = b->latency->tracks[LATENCY_SERVING].began;
    if (moved == 0 || began + INHERITED_US < moved || began > moved + INHERITED_US ||
        !demotion_moves_leaders(other->latency->state) || other->latency->state == DEMOTION_MAINTENANCE ||
        latency_track_is_slow(&other->latency->tracks[LATENCY_DEMOTED]))
        return false;
    for (struct image_walk w = {0}; image_walk_next(c->image, IMAGE_SET_LEADER, b->broker->id, &w);)
        if (partition_has_replica(w.partition, other->broker->id))
            return true;
    return false;
}

// A load that was too much for one leader would be chased from broker to broker. A leader's disk writes no
// more than a follower's.
static bool follows_load(struct controller *c, const struct measured_broker *b,
                         const struct measured_broker *other)
{
    enum slow_resource resource = b->latency->tracks[LATENCY_SERVING].cause.resource;
    if (b == other || b->latency->report.hang != LATENCY_HANG_NONE || resource == SLOW_MACHINE)
        return false;
    if (resource != SLOW_DISK && has_inherited(c, b, other))
        b->latency->overloaded = other->latency->overloaded = c->now;
    return (b->latency->slow_under != 0 && b->latency->slow_under == other->latency->slow_under) ||
           (resource != SLOW_DISK && b->latency->overloaded != 0 &&
            c->now < b->latency->overloaded + (REMEMBERED_S * 1000000ULL));
}

static void find_verdict(struct controller *c, const struct measured_broker *b,
                         const struct measured_broker *all, int32_t count)
{
    struct broker_latency *latency = b->latency;
    const struct latency_track *t = &latency->tracks[LATENCY_SERVING];
    if (t->score < RELAPSE_SCORE || t->calm_s >= WELL_S)
        latency->verdict = LATENCY_WELL;
    for (int32_t i = 0; latency->well_s == WELL_S && i < count; i++)
        if (all[i].latency->slow_under == latency->report.hot_partition)
            all[i].latency->slow_under = 0;
    if (t->score < OUTLIER_SCORE || t->calm_s > 0)
        return;
    if (latency->report.hot_partition != 0 || latency->verdict == LATENCY_WELL)
        latency->slow_under = latency->report.hot_partition;
    latency->verdict = LATENCY_OUTLIER;
    int32_t unwell = 0;
    for (int32_t i = 0; i < count; i++) {
        unwell += is_unwell(all[i].latency, latency, c->now);
        if (follows_load(c, b, &all[i]))
            latency->verdict = LATENCY_LOAD_IS_HEAVY;
    }
    if (2 * unwell > count)
        latency->verdict = LATENCY_MOST_ARE_SLOW;
}

bool demotions_observe(struct controller *c)
{
    struct measured_broker *all =
        arena_alloc(c->arena, ((size_t)image_broker_count(c->image) + 1) * sizeof *all);
    int32_t count = 0, late = 0, first = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        struct broker_latency *latency = latency_of(c, b);
        struct demotion mark = demotion_of(c->image, b->id);
        // A narrow link delays heartbeats too, and the leaders still tell of that broker.
        if (!latency_is_fresh(latency, c->now))
            latency->report.replicas_count = latency->report.backlogs_count = latency->report.processor_ms =
                latency->report.commit_ms = 0;
        if (latency->reported != 0 && image_broker_active(b)) {
            all[count++] = (struct measured_broker){.broker = b,
                                                    .latency = latency,
                                                    .own_part = covers(&mark, UUID_ZERO) ? LATENCY_DEMOTED
                                                                                         : LATENCY_SERVING};
        } else {
            latency->verdict = LATENCY_WELL;
            latency->late_s = latency->stuck_s = 0;
            latency->backlog = (struct broker_backlog){0};
        }
    }
    backlogs_add_up(c, all, count);
    outliers_find(all, count, c->arena);
    for (int32_t i = 0; i < count; i++)
        observe_broker(c, &all[i]);
    broker_id marked;
    bool has_work = demotion_next(c->image, &first, &marked);
    for (int32_t i = 0; i < count; i++) {
        find_verdict(c, &all[i], all, count);
        has_work |= all[i].latency->verdict == LATENCY_OUTLIER;
        late += all[i].latency->late_s > 0;
    }
    c->sessions->latency.late_s = 2 * late > count ? c->sessions->latency.late_s + 1 : 0;
    return has_work;
}

// ---- the marks ----
// A restart may have been the repair.
int32_t demotion_stage_s(const struct demotion *d, const struct image_broker *b)
{
    if (d->state == DEMOTION_RETURNED)
        return REMEMBERED_S;
    int32_t seconds = PROBATION_S;
    if (b->epoch != d->epoch)
        return seconds;
    for (int32_t i = 0; i < d->relapses && i < RELAPSES_MAX; i++)
        seconds *= PROBATION_GROWTH;
    return d->state == DEMOTION_PROBATION && seconds > OUTSIDE_ISRS_S_MAX ? OUTSIDE_ISRS_S_MAX : seconds;
}

// The state that the share of time calls for.
static enum demotion_state step_for(const struct broker_latency *latency, enum latency_part part,
                                    enum demotion_mode mode)
{
    int32_t limit = part == LATENCY_DEMOTED && demotion_leaves_isrs(latency->state) ? CONSIDERABLE_PERCENT
                                                                                    : LARGE_PERCENT;
    if (mode != DEMOTION_MODE_DEMOTE || latency_track_percent(&latency->tracks[part]) < limit)
        return DEMOTION_REJOINED;
    return latency->report.hang != LATENCY_HANG_NONE ? DEMOTION_HUNG : DEMOTION_SLOW;
}

static struct demotion demoted(const struct image_broker *b, const struct broker_latency *latency,
                               enum latency_part part, struct demotion d, enum demotion_state step)
{
    struct slowness cause = latency->tracks[part].cause;
    if (part == LATENCY_DEMOTED)
        cause.dir = d.cause.dir;
    else if (demotion_moves_leaders(d.state)) // one directory was not enough
        cause.dir = UUID_ZERO;
    bool relapse =
        d.state == DEMOTION_RETURNED || (d.state == DEMOTION_REJOINED && latency->was_on_probation);
    return (struct demotion){
        .state = step, .cause = cause, .relapses = d.relapses + relapse, .epoch = b->epoch};
}

// Of the way back.
static enum demotion_state next_stage(enum demotion_state state)
{
    if (state == DEMOTION_PROBATION)
        return DEMOTION_REJOINED;
    return state == DEMOTION_REJOINED ? DEMOTION_RETURNED : DEMOTION_NONE;
}

static struct demotion next_mark(const struct image_broker *b, const struct broker_latency *latency,
                                 struct demotion d, enum demotion_mode mode)
{
    const struct latency_track *t = &latency->tracks[LATENCY_DEMOTED];
    if (mode == DEMOTION_MODE_LEADERS && demotion_leaves_isrs(d.state))
        d.state = DEMOTION_REJOINED;
    if (d.state != latency->state) // no second has been observed since the last change
        return d;
    // A mark has one state, so a small share on the other disks does not widen the second step of one.
    enum demotion_state step = step_for(latency, LATENCY_SERVING, mode);
    if (latency->verdict == LATENCY_OUTLIER && latency->tracks[LATENCY_SERVING].calm_s == 0 &&
        (demotion_has_fault(step) || !demotion_leaves_isrs(d.state)))
        return demoted(b, latency, LATENCY_SERVING, d, step);
    step = step_for(latency, LATENCY_DEMOTED, mode);
    if (demotion_moves_leaders(d.state) && t->score >= RELAPSE_SCORE && t->calm_s == 0 &&
        demotion_has_fault(step))
        return demoted(b, latency, LATENCY_DEMOTED, d, step);
    if (demotion_has_fault(d.state) && t->light_s >= CALM_S << latency->setbacks)
        d.state = DEMOTION_PROBATION;
    else if (d.state != DEMOTION_NONE && !demotion_is_open_ended(d.state) &&
             latency->state_s >= demotion_stage_s(&d, b))
        d.state = next_stage(d.state);
    return d;
}

static bool has_caught_up(const struct controller *c, const struct image_broker *b, enum demotion_state state)
{
    const struct broker_latency *latency = latency_seen(c->sessions, b);
    return demotion_can_stand_in(state) && image_broker_active(b) && latency_is_fresh(latency, c->now) &&
           latency->report.hang == LATENCY_HANG_NONE && backlog_is_caught_up(&latency->backlog);
}

static void write_marks(struct controller *c, struct record_list *records)
{
    broker_id id;
    for (int32_t at = 0; demotion_next(c->image, &at, &id);)
        if (!image_broker(c->image, id))
            demotion_write(records, id, &(struct demotion){.state = DEMOTION_NONE});
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        struct demotion before = demotion_of(c->image, b->id), after = {.state = DEMOTION_NONE};
        enum demotion_mode mode = c->sessions->latency.mode;
        if (before.state == DEMOTION_MAINTENANCE)
            after = before;
        else if (mode != DEMOTION_MODE_ADVISE &&
                 (uuid_is_zero(before.cause.dir) || image_broker_dir_online(b, before.cause.dir)))
            after = next_mark(b, latency_of(c, b), before, mode);
        bool changes = after.state != before.state || !uuid_equal(after.cause.dir, before.cause.dir);
        after = changes ? after : before;
        if (latency_of(c, b)->reported != 0) // or else this controller knows no better than the last one
            after.caught_up = has_caught_up(c, b, after.state) ? b->epoch : 0;
        if (changes || after.caught_up != before.caught_up)
            demotion_write(records, b->id, &after);
    }
}

bool demotion_may_hand_over(const struct broker_latency *latency)
{
    return latency->reported != 0 && !latency->report.acks_early;
}

void demotions_decide(struct controller *c, struct record_list *records)
{
    struct stage stage;
    controller__stage_begin(c, &stage, records);
    write_marks(c, records);
    controller__staged(c, &stage, records);
    broker_id id;
    for (int32_t at = 0; demotion_next(c->image, &at, &id);) {
        if (broker_is_demoted(c->image, id))
            election_penalty_hand_over(c, id, records);
    }
    controller__stage_end(c, &stage);
}
