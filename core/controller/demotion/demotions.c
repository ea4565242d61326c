// SPDX-License-Identifier: Apache-2.0
// Keeps a score of each broker's slow seconds, and moves its mark through the states.
#include "core/controller/demotion/demotions.h"

#include "core/controller/controller_priv.h"
#include "core/controller/demotion/backlogs.h"
#include "core/controller/demotion/outliers.h"
#include "core/controller/leader_fitness.h"
#include "core/metadata/release.h"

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

static struct pace *pace_of(struct controller *c, const struct image_broker *b)
{
    return &controller_session_of(c->sessions, b->id, b->epoch)->pace;
}

const struct pace *pace_seen(const struct controller_sessions *sessions, const struct image_broker *b)
{
    static const struct pace none;
    const struct controller_session *session = hmap_get_u64(&sessions->by_id, (uint32_t)b->id);
    return session && session->epoch == b->epoch ? &session->pace : &none;
}

bool pace_is_fresh(const struct pace *pace, mono_us now)
{
    return pace->reported != 0 && now < pace->reported + REPORT_LIFE_US;
}

bool pace_track_is_slow(const struct pace_track *t)
{
    return t->score >= RELAPSE_SCORE && t->calm_s < CALM_S;
}

int32_t pace_track_percent(const struct pace_track *t)
{
    int32_t sum = 0;
    for (int i = 0; i < SHARE_SECONDS; i++)
        sum += t->held[i];
    return sum / SHARE_SECONDS;
}

// ---- what brokers say ----
static bool has_lapsed(const struct pace *pace, mono_us now)
{
    return pace->lapsed != 0 && now < pace->lapsed + LAPSE_LIFE_US;
}

// A hang often ends in a fencing, and is one lapse all the same.
static void note_lapse(struct pace *pace, int32_t weight, mono_us now)
{
    if (pace->lapsed != 0 && now < pace->lapsed + LAPSE_SETTLE_US + 1000000)
        return;
    pace->lapses = (has_lapsed(pace, now) ? pace->lapses : 0) + weight;
    pace->lapsed = now;
}

static bool is_valid(const struct kp_pace_report *report)
{
    bool valid = report->replicas_count >= 0 && report->replicas_count <= PACE_REPLICAS_MAX &&
                 report->disk_ms >= 0 && report->processor_ms >= 0 && report->stopped_percent <= 100 &&
                 report->backlogs_count >= 0 && report->backlogs_count <= PACE_REPLICAS_MAX;
    for (int32_t i = 0; valid && i < report->replicas_count; i++) {
        const struct kp_pace_report_replica *r = &report->replicas[i];
        const int32_t values[] = {r->partitions, r->slow,         r->quick,
                                  r->wait_ms,    r->slow_wait_ms, r->distance_ms};
        for (size_t k = 0; k < sizeof values / sizeof *values; k++)
            valid &= values[k] >= 0 && values[k] <= ROW_VALUE_MAX;
        valid &= r->held_percent <= 100;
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
    struct pace *pace = &session->pace;
    struct kp_pace_report report;
    if (!kp_tag_get_pace(tags, &report, c->arena) || !is_valid(&report))
        return KP_DEMOTION_OFF;
    // A disk that blocks the heartbeats is reported only afterwards.
    if (pace->reported != 0 && report.stalls > pace->report.stalls) {
        note_lapse(pace, STALL_WEIGHT, c->now);
        pace->stalled = c->now;
    }
    if (report.hang > pace->report.hang)
        c->sessions->pace.due = 0;
    if (report.hot_partition != pace->report.hot_partition)
        pace->well_s = 0;
    for (int32_t i = 0; i < report.replicas_count; i++)
        pace->rows[i] = report.replicas[i];
    for (int32_t i = 0; i < report.backlogs_count; i++)
        pace->backlog_rows[i] = report.backlogs[i];
    pace->report = report;
    pace->report.replicas = NULL;
    pace->report.backlogs = NULL;
    pace->reported = c->now;
    // Unless a demotion can take it out of the ISRs, a broker that hangs must ask to be fenced.
    if (c->sessions->pace.mode != DEMOTION_MODE_DEMOTE || image_broker_count(c->image) < 2)
        return KP_DEMOTION_OFF;
    return broker_is_demoted(c->image, session->id) ? KP_DEMOTION_YES : KP_DEMOTION_NO;
}

void demotions_note_unfencing(struct controller *c, const struct image_broker *b)
{
    if (b->fence_reason == FENCE_SILENT || b->fence_reason == FENCE_SESSION_EXPIRED)
        note_lapse(pace_of(c, b), SILENCE_WEIGHT, c->now);
}

// ---- one second ----
static void note_share(struct pace_track *t, int32_t percent)
{
    memmove(t->held + 1, t->held, sizeof t->held - sizeof *t->held);
    t->held[0] = (uint8_t)percent;
}

static void count_calm_second(struct pace_track *t, enum pace_sign sign)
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
static void count_second(struct pace_track *t, const struct pace_finding *found, mono_us now)
{
    t->light_s += t->light_s < INT32_MAX;
    if (found->sign != SIGN_SLOW) {
        count_calm_second(t, found->sign);
        return;
    }
    note_share(t, found->held_percent);
    if (pace_track_percent(t) >= CONSIDERABLE_PERCENT)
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
static void count_outages(struct controller *c, const struct paced_broker *b, const struct demotion *mark)
{
    struct pace *pace = b->pace;
    struct slowness cause = {.resource = SLOW_MACHINE, .usual_ms = -1};
    bool settled = c->now >= pace->lapsed + LAPSE_SETTLE_US;
    if (pace->report.hang != PACE_HANG_NONE) {
        cause.resource = pace->report.disk_ms >= SLOW_FLOOR_MS ? SLOW_DISK : SLOW_MACHINE;
        cause.took_ms = pace->report.disk_ms;
        if (pace->report.hang == PACE_HANG_DIR)
            cause.dir = pace->report.slow_dir;
    } else if (b->own_part == PACE_DEMOTED ? pace->lapsed == 0 || settled
                                           : pace->lapses < LAPSES_MAX || !settled) {
        return;
    }
    pace->lapses = pace->lapses < LAPSES_MAX ? pace->lapses : LAPSES_MAX - 1;
    struct pace_track *t = &pace->tracks[covers(mark, cause.dir) ? PACE_DEMOTED : PACE_SERVING];
    t->score = OUTLIER_SCORE;
    t->calm_s = 0;
    t->cause = cause;
    memset(t->blame, 0, sizeof t->blame);
    if (pace->report.hang != PACE_HANG_NONE ||
        (pace->stalled != 0 && c->now < pace->stalled + LAPSE_LIFE_US)) {
        memset(t->held, 100, sizeof t->held);
        t->light_s = 0;
    }
}

// What led to a demotion goes on counting, so that the second step can follow the first. Each stage of the
// way back begins with a clean record.
static void enter_state(struct pace *pace, const struct demotion *mark)
{
    struct pace_track *t = &pace->tracks[PACE_DEMOTED];
    if (demotion_moves_leaders(mark->state) && !demotion_moves_leaders(pace->state)) {
        *t = pace->tracks[PACE_SERVING];
        pace->tracks[PACE_SERVING] = (struct pace_track){0};
    } else if (!demotion_has_fault(mark->state)) {
        *t = (struct pace_track){0};
    }
    t->cause = mark->cause;
    t->light_s = 0;
    if (!demotion_leaves_isrs(mark->state))
        pace->setbacks = 0;
    else if (pace->state == DEMOTION_PROBATION && pace->setbacks < SETBACKS_MAX)
        pace->setbacks++;
    pace->was_on_probation = pace->state == DEMOTION_PROBATION;
    pace->state = mark->state;
    pace->state_s = 0;
}

// A broker that catches up fills its own link and disk, which delays the partitions that it has rejoined.
// Nothing is broken then, and a demotion would only add to the partitions that lack it. One that has been
// taken out of the ISRs for its slowness gets no such excuse while it is out.
static struct pace_finding without_catch_up(const struct pace *pace, struct pace_finding found)
{
    bool is_out = demotion_leaves_isrs(pace->state) && pace->state != DEMOTION_MAINTENANCE;
    if (found.sign == SIGN_SLOW && found.cause.resource != SLOW_PROCESSOR && pace->backlog.loads_it &&
        !is_out)
        return (struct pace_finding){.sign = SIGN_NONE};
    return found;
}

static void observe_broker(struct controller *c, const struct paced_broker *b)
{
    struct pace *pace = b->pace;
    struct demotion mark = demotion_of(c->image, b->broker->id);
    if (mark.state != pace->state)
        enter_state(pace, &mark);
    int64_t leaders = image_set_count(c->image, IMAGE_SET_LEADER, b->broker->id);
    if (leaders < pace->leaders && demotion_moves_leaders(mark.state))
        pace->handed_over = c->now;
    pace->leaders = leaders;
    bool fresh = pace_is_fresh(pace, c->now);
    pace->state_s += fresh;
    for (enum pace_part part = 0; part < PACE_PARTS; part++) {
        struct pace_finding found = without_catch_up(pace, b->found[part]);
        if (fresh || found.sign == SIGN_SLOW)
            count_second(&pace->tracks[part], &found, c->now);
    }
    if (b->own_part == PACE_DEMOTED) // the leaders have yet to learn of the mark
        pace->tracks[PACE_SERVING] = (struct pace_track){0};
    count_outages(c, b, &mark);
    // The first step lasts as long as its cause. A broker can also keep pace in most partitions while it is
    // far behind in a few. If its mark ended then, nothing would say any longer what the second step has
    // cost.
    bool owes_copies = pace->backlog.stop_ms > 0 && pace->backlog.copy_rate > 0;
    if (mark.state == DEMOTION_REJOINED && (owes_copies || pace_track_is_slow(&pace->tracks[PACE_DEMOTED])))
        pace->state_s = 0;
    pace->well_s =
        b->found[PACE_SERVING].sign == SIGN_WELL && pace->report.replicas_count > 0 ? pace->well_s + 1 : 0;
    if (pace->well_s >= WELL_S && image_set_count(c->image, IMAGE_SET_NOT_PREFERRED, b->broker->id) == 0)
        pace->overloaded = 0;
    pace->late_s = pace->report.commit_ms >= LATE_MS ? pace->late_s + 1 : 0;
    pace->stuck_s = pace->report.commit_ms >= STUCK_MS ? pace->stuck_s + 1 : 0;
}

static bool is_unwell(const struct pace *pace, const struct pace *like, mono_us now)
{
    // A broker with hiccups must not shield one that holds up every commit.
    int32_t least =
        pace_track_percent(&like->tracks[PACE_SERVING]) >= LARGE_PERCENT ? CONSIDERABLE_PERCENT : 0;
    for (enum pace_part part = 0; part < PACE_PARTS; part++)
        if (pace_track_is_slow(&pace->tracks[part]) && pace_track_percent(&pace->tracks[part]) >= least)
            return true;
    if (like->report.hang != PACE_HANG_NONE)
        return pace->report.disk_ms >= HANGING_MS && pace->report.disk_ms >= like->report.disk_ms / 2;
    return like->tracks[PACE_SERVING].cause.resource == SLOW_MACHINE && has_lapsed(pace, now);
}

// Whether `b` turned slow as it took over from `other`, which has been well since.
static bool has_inherited(struct controller *c, const struct paced_broker *b,
                          const struct paced_broker *other)
{
    mono_us moved = other->pace->handed_over, began = b->pace->tracks[PACE_SERVING].began;
    if (moved == 0 || began + INHERITED_US < moved || began > moved + INHERITED_US ||
        !demotion_moves_leaders(other->pace->state) || other->pace->state == DEMOTION_MAINTENANCE ||
        pace_track_is_slow(&other->pace->tracks[PACE_DEMOTED]))
        return false;
    for (struct image_walk w = {0}; image_walk_next(c->image, IMAGE_SET_LEADER, b->broker->id, &w);)
        if (partition_has_replica(w.partition, other->broker->id))
            return true;
    return false;
}

// A load that was too much for one leader would be chased from broker to broker. A leader's disk writes no
// more than a follower's.
static bool follows_load(struct controller *c, const struct paced_broker *b, const struct paced_broker *other)
{
    enum slow_resource resource = b->pace->tracks[PACE_SERVING].cause.resource;
    if (b == other || b->pace->report.hang != PACE_HANG_NONE || resource == SLOW_MACHINE)
        return false;
    if (resource != SLOW_DISK && has_inherited(c, b, other))
        b->pace->overloaded = other->pace->overloaded = c->now;
    return (b->pace->slow_under != 0 && b->pace->slow_under == other->pace->slow_under) ||
           (resource != SLOW_DISK && b->pace->overloaded != 0 &&
            c->now < b->pace->overloaded + (REMEMBERED_S * 1000000ULL));
}

static void find_verdict(struct controller *c, const struct paced_broker *b, const struct paced_broker *all,
                         int32_t count)
{
    struct pace *pace = b->pace;
    const struct pace_track *t = &pace->tracks[PACE_SERVING];
    if (t->score < RELAPSE_SCORE || t->calm_s >= WELL_S)
        pace->verdict = PACE_WELL;
    for (int32_t i = 0; pace->well_s == WELL_S && i < count; i++)
        if (all[i].pace->slow_under == pace->report.hot_partition)
            all[i].pace->slow_under = 0;
    if (t->score < OUTLIER_SCORE || t->calm_s > 0)
        return;
    if (pace->report.hot_partition != 0 || pace->verdict == PACE_WELL)
        pace->slow_under = pace->report.hot_partition;
    pace->verdict = PACE_OUTLIER;
    int32_t unwell = 0;
    for (int32_t i = 0; i < count; i++) {
        unwell += is_unwell(all[i].pace, pace, c->now);
        if (follows_load(c, b, &all[i]))
            pace->verdict = PACE_LOAD_IS_HEAVY;
    }
    if (2 * unwell > count)
        pace->verdict = PACE_MOST_ARE_SLOW;
}

bool demotions_observe(struct controller *c)
{
    struct paced_broker *all =
        arena_alloc(c->arena, ((size_t)image_broker_count(c->image) + 1) * sizeof *all);
    int32_t count = 0, late = 0, first = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        struct pace *pace = pace_of(c, b);
        struct demotion mark = demotion_of(c->image, b->id);
        // A narrow link delays heartbeats too, and the leaders still tell of that broker.
        if (!pace_is_fresh(pace, c->now))
            pace->report.replicas_count = pace->report.backlogs_count = pace->report.processor_ms =
                pace->report.commit_ms = 0;
        if (pace->reported != 0 && image_broker_active(b)) {
            all[count++] =
                (struct paced_broker){.broker = b,
                                      .pace = pace,
                                      .own_part = covers(&mark, UUID_ZERO) ? PACE_DEMOTED : PACE_SERVING};
        } else {
            pace->verdict = PACE_WELL;
            pace->late_s = pace->stuck_s = 0;
            pace->backlog = (struct broker_backlog){0};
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
        has_work |= all[i].pace->verdict == PACE_OUTLIER;
        late += all[i].pace->late_s > 0;
    }
    c->sessions->pace.late_s = 2 * late > count ? c->sessions->pace.late_s + 1 : 0;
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
static enum demotion_state step_for(const struct pace *pace, enum pace_part part, enum demotion_mode mode)
{
    int32_t limit =
        part == PACE_DEMOTED && demotion_leaves_isrs(pace->state) ? CONSIDERABLE_PERCENT : LARGE_PERCENT;
    if (mode != DEMOTION_MODE_DEMOTE || pace_track_percent(&pace->tracks[part]) < limit)
        return DEMOTION_REJOINED;
    return pace->report.hang != PACE_HANG_NONE ? DEMOTION_HUNG : DEMOTION_SLOW;
}

static struct demotion demoted(const struct image_broker *b, const struct pace *pace, enum pace_part part,
                               struct demotion d, enum demotion_state step)
{
    struct slowness cause = pace->tracks[part].cause;
    if (part == PACE_DEMOTED)
        cause.dir = d.cause.dir;
    else if (demotion_moves_leaders(d.state)) // one directory was not enough
        cause.dir = UUID_ZERO;
    bool relapse = d.state == DEMOTION_RETURNED || (d.state == DEMOTION_REJOINED && pace->was_on_probation);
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

static struct demotion next_mark(const struct image_broker *b, const struct pace *pace, struct demotion d,
                                 enum demotion_mode mode)
{
    const struct pace_track *t = &pace->tracks[PACE_DEMOTED];
    if (mode == DEMOTION_MODE_LEADERS && demotion_leaves_isrs(d.state))
        d.state = DEMOTION_REJOINED;
    if (d.state != pace->state) // no second has been observed since the last change
        return d;
    // A mark has one state, so a small share on the other disks does not widen the second step of one.
    enum demotion_state step = step_for(pace, PACE_SERVING, mode);
    if (pace->verdict == PACE_OUTLIER && pace->tracks[PACE_SERVING].calm_s == 0 &&
        (demotion_has_fault(step) || !demotion_leaves_isrs(d.state)))
        return demoted(b, pace, PACE_SERVING, d, step);
    step = step_for(pace, PACE_DEMOTED, mode);
    if (demotion_moves_leaders(d.state) && t->score >= RELAPSE_SCORE && t->calm_s == 0 &&
        demotion_has_fault(step))
        return demoted(b, pace, PACE_DEMOTED, d, step);
    if (demotion_has_fault(d.state) && t->light_s >= CALM_S << pace->setbacks)
        d.state = DEMOTION_PROBATION;
    else if (d.state != DEMOTION_NONE && !demotion_is_open_ended(d.state) &&
             pace->state_s >= demotion_stage_s(&d, b))
        d.state = next_stage(d.state);
    return d;
}

static bool has_caught_up(const struct controller *c, const struct image_broker *b, enum demotion_state state)
{
    const struct pace *pace = pace_seen(c->sessions, b);
    return demotion_can_stand_in(state) && image_broker_active(b) && pace_is_fresh(pace, c->now) &&
           pace->report.hang == PACE_HANG_NONE && backlog_is_caught_up(&pace->backlog);
}

static void write_marks(struct controller *c, struct record_list *records)
{
    broker_id id;
    for (int32_t at = 0; demotion_next(c->image, &at, &id);)
        if (!image_broker(c->image, id))
            demotion_write(records, id, &(struct demotion){.state = DEMOTION_NONE});
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        struct demotion before = demotion_of(c->image, b->id), after = {.state = DEMOTION_NONE};
        enum demotion_mode mode = c->sessions->pace.mode;
        if (before.state == DEMOTION_MAINTENANCE)
            after = before;
        else if (mode != DEMOTION_MODE_ADVISE &&
                 (uuid_is_zero(before.cause.dir) || image_broker_dir_online(b, before.cause.dir)))
            after = next_mark(b, pace_of(c, b), before, mode);
        bool changes = after.state != before.state || !uuid_equal(after.cause.dir, before.cause.dir);
        after = changes ? after : before;
        if (pace_of(c, b)->reported != 0) // or else this controller knows no better than the last one
            after.caught_up = has_caught_up(c, b, after.state) ? b->epoch : 0;
        if (changes || after.caught_up != before.caught_up)
            demotion_write(records, b->id, &after);
    }
}

bool demotion_may_hand_over(const struct pace *pace)
{
    return pace->reported != 0 && !pace->report.acks_early;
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
            leader_fitness_hand_over(c, id, records);
    }
    controller__stage_end(c, &stage);
}
