// SPDX-License-Identifier: Apache-2.0
// Adds up what the leaders say of each follower, and explains it by as few slow brokers as possible.
#include "core/controller/demotion/outliers.h"

#include <stdlib.h>

#define ONE_WITNESS_FLOOR_MS 200 // for a wait that only one leader sees, as its own load can cause it
#define STUCK_MS 5000            // a leader's wait that needs no comparison
#define DISK_FLOOR_MS 15         // a quicker disk explains no wait
#define LOG_STEPS 16             // of the logarithms, for each doubling

typedef struct kp_pace_report_replica row;

// Partitions, as in a row.
struct tally {
    int64_t partitions, slow, quick;
    int64_t slow_ms; // sum of the slow ones' waits
    int64_t wait_ms; // and of all waits
    int64_t held; // sum of the leaders' shares of the second in percent, once for each one that is not quick
    int32_t leaders, accusers;
};

// For a geometric mean, which a few slow brokers move little.
struct log_sum {
    int64_t sum, count;
};

struct subject {
    struct measured_broker *of;
    struct tally tallies[LATENCY_PARTS];
    struct log_sum involved; // the waits of it and for it
    int64_t blame;           // slow partitions that it leads or follows
    int64_t suspicion;       // the same of those that are not quick
    int32_t leader_ms;       // its shortest wait, if it is slow as a leader; else 0
    bool withdrawn;          // what it says against others
};

struct inquiry {
    struct subject *subjects; // sorted by id
    int32_t count;
    struct log_sum waits;
    int32_t disk_ms, processor_ms; // medians
};

static int64_t logarithm(int32_t ms)
{
    int doublings = 31 - __builtin_clz((uint32_t)ms | 1);
    return ((int64_t)(doublings - 1) * LOG_STEPS) + (((int64_t)(ms > 0 ? ms : 1) * LOG_STEPS) >> doublings);
}

// The wait between the other brokers; -1 if they had none.
static int32_t usual_wait(const struct inquiry *q, const struct subject *s)
{
    int64_t count = q->waits.count - s->involved.count;
    if (count <= 0)
        return -1;
    int64_t mean = (q->waits.sum - s->involved.sum) / count;
    return (int32_t)(((LOG_STEPS + (mean % LOG_STEPS)) << (mean / LOG_STEPS)) / LOG_STEPS);
}

static int by_id(const void *key, const void *item)
{
    broker_id a = *(const broker_id *)key, b = ((const struct subject *)item)->of->broker->id;
    return (a > b) - (a < b);
}

// NULL for a broker that is down.
static struct subject *subject_of(const struct inquiry *q, const row *r)
{
    return bsearch(&r->broker_id, q->subjects, (size_t)q->count, sizeof *q->subjects, by_id);
}

static struct tally *tally_of(struct subject *s, const row *r)
{
    return &s->tallies[r->demoted ? LATENCY_DEMOTED : LATENCY_SERVING];
}

static const row *rows_end(const struct subject *s)
{
    return s->of->latency->rows + s->of->latency->report.replicas_count;
}

static struct tally with_row(struct tally t, const row *r, int32_t times)
{
    t.partitions += (int64_t)times * r->partitions;
    t.slow += (int64_t)times * r->slow;
    t.quick += (int64_t)times * r->quick;
    t.slow_ms += (int64_t)times * r->slow * r->slow_wait_ms;
    t.wait_ms += (int64_t)times * r->partitions * r->wait_ms;
    t.held += (int64_t)times * (r->partitions - r->quick) * r->held_percent;
    t.leaders += times;
    t.accusers += times * (r->slow > 0);
    return t;
}

static void add_wait(struct log_sum *to, const row *r)
{
    to->sum += logarithm(r->wait_ms);
    to->count++;
}

static void hear(struct inquiry *q, struct subject *leader)
{
    for (const row *r = leader->of->latency->rows; r < rows_end(leader); r++) {
        struct subject *follower = subject_of(q, r);
        if (!follower)
            continue;
        *tally_of(follower, r) = with_row(*tally_of(follower, r), r, 1);
        follower->blame += r->slow;
        leader->blame += r->slow;
        follower->suspicion += r->partitions - r->quick;
        leader->suspicion += r->partitions - r->quick;
        if ((r->demoted && r->slow > 0) || follower == leader)
            continue;
        add_wait(&q->waits, r);
        add_wait(&leader->involved, r);
        add_wait(&follower->involved, r);
    }
}

static void withdraw(const struct inquiry *q, struct subject *leader)
{
    for (const row *r = leader->of->latency->rows; !leader->withdrawn && r < rows_end(leader); r++) {
        struct subject *follower = subject_of(q, r);
        if (!follower || follower == leader)
            continue;
        struct tally rest = with_row(*tally_of(follower, r), r, -1);
        if (2 * rest.quick >= rest.partitions)
            *tally_of(follower, r) = rest;
    }
    leader->withdrawn = true;
}

// `shares`: only one in so many partitions is expected to be slow.
static bool accuses(struct tally t, int32_t shares)
{
    return t.slow > 0 && 5 * t.slow * shares >= 2 * (t.slow + t.quick) && 4 * t.slow * shares >= t.partitions;
}

// A link that loses packets delays other connections in each second, so most followers are enough.
static int32_t wait_as_slow_leader(const struct inquiry *q, const struct subject *leader)
{
    int32_t usual = usual_wait(q, leader), shortest = INT32_MAX, witnesses = 0, majority = 0;
    for (const row *r = leader->of->latency->rows; r < rows_end(leader); r++) {
        struct subject *follower = subject_of(q, r);
        if (!follower || follower == leader)
            continue;
        struct tally rest = with_row(*tally_of(follower, r), r, -1);
        if (accuses(rest, 1))
            continue;
        // Only this leader's topics may be synced, or kept on slower disks.
        const struct kp_pace_report *its = &follower->of->latency->report;
        int64_t wait = r->wait_ms - (2 * ((int64_t)its->disk_ms + its->processor_ms));
        bool is_slow = wait >= (usual < 0 ? STUCK_MS : ONE_WITNESS_FLOOR_MS) &&
                       wait_is_outlier(wait, usual, r->distance_ms);
        majority += is_slow ? 1 : -1;
        if (!is_slow)
            continue;
        witnesses += 1 + (rest.quick > 0);
        shortest = r->wait_ms < shortest ? r->wait_ms : shortest;
    }
    return witnesses >= 2 && majority > 0 ? shortest : 0;
}

static bool has_slow_processor(const struct inquiry *q, const struct subject *s)
{
    return wait_is_outlier(s->of->latency->report.processor_ms, q->processor_ms, 0);
}

static bool has_slow_disk(const struct inquiry *q, const struct subject *s)
{
    int32_t ms = s->of->latency->report.disk_ms;
    return ms >= DISK_FLOOR_MS && ms / SLOW_FACTOR >= q->disk_ms;
}

// Such a leader's loops may serve its followers unevenly.
static bool is_held_up(const struct inquiry *q, const struct subject *s)
{
    return has_slow_processor(q, s) ||
           (has_slow_disk(q, s) && s->of->latency->report.disk_ms >= ONE_WITNESS_FLOOR_MS);
}

// A disk call takes long too while its thread does not run.
static struct latency_finding slow_by(const struct inquiry *q, const struct subject *s,
                                      enum slow_resource link, int32_t wait_ms)
{
    const struct kp_pace_report *r = &s->of->latency->report;
    struct slowness cause = {.resource = link, .took_ms = wait_ms, .usual_ms = usual_wait(q, s)};
    if (has_slow_processor(q, s))
        cause = (struct slowness){
            .resource = SLOW_PROCESSOR, .took_ms = r->processor_ms, .usual_ms = q->processor_ms};
    else if (has_slow_disk(q, s))
        cause = (struct slowness){SLOW_DISK, r->slow_dir, r->disk_ms, q->disk_ms};
    int32_t stopped = has_slow_processor(q, s) ? r->stopped_percent : 0;
    return (struct latency_finding){.sign = SIGN_SLOW, .cause = cause, .held_percent = stopped};
}

static struct latency_finding slow_follower(const struct inquiry *q, const struct subject *s, struct tally t,
                                            int32_t wait_ms)
{
    struct latency_finding found = slow_by(q, s, SLOW_NETWORK, wait_ms);
    int64_t held = t.partitions > t.quick ? t.held / (t.partitions - t.quick) : 0;
    if (held > found.held_percent)
        found.held_percent = held < 100 ? (int32_t)held : 100;
    return found;
}

static struct latency_finding judge_follower(const struct inquiry *q, const struct subject *s,
                                             enum latency_part part)
{
    struct tally t = s->tallies[part];
    bool one_dir = has_slow_disk(q, s) && !uuid_is_zero(s->of->latency->report.slow_dir) &&
                   s->of->broker->log_dirs_count > 1;
    if (t.slow > 0 && accuses(t, one_dir ? s->of->broker->log_dirs_count : 1)) {
        int32_t wait = (int32_t)(t.slow_ms / t.slow);
        bool contradicted = t.accusers == 1 && t.leaders > 1 && !one_dir && wait < ONE_WITNESS_FLOOR_MS;
        if (!contradicted && wait_is_outlier(wait, usual_wait(q, s), 0))
            return slow_follower(q, s, t, wait);
    }
    // With no third broker to compare, a long wait needs a second sign.
    if (q->count == 2 && 2 * t.quick < t.partitions && (part == LATENCY_DEMOTED || has_slow_disk(q, s)))
        return slow_follower(q, s, t, (int32_t)(t.wait_ms / t.partitions));
    return (struct latency_finding){.sign = t.partitions > 0 ? SIGN_WELL : SIGN_NONE};
}

static void judge(const struct inquiry *q, struct subject *s)
{
    for (enum latency_part part = 0; part < LATENCY_PARTS; part++)
        s->of->found[part] = judge_follower(q, s, part);
    struct latency_finding *own = &s->of->found[s->of->own_part];
    bool leads = s->of->latency->report.replicas_count > 0;
    // A starved follower answers probes late too, so its leaders can take it for a distant one.
    bool starves =
        has_slow_processor(q, s) && (leads || own->sign != SIGN_NONE || s->of->own_part == LATENCY_DEMOTED);
    if (own->sign != SIGN_SLOW && (s->leader_ms > 0 || starves))
        *own = slow_by(q, s, SLOW_OUTBOUND, s->leader_ms);
    else if (own->sign == SIGN_NONE && leads)
        own->sign = SIGN_WELL;
    own->led_percent = s->leader_ms < 1000 ? s->leader_ms / 10 : 100;
    if (own->sign == SIGN_SLOW)
        withdraw(q, s);
}

static int ascending(const void *left, const void *right)
{
    int32_t a = *(const int32_t *)left, b = *(const int32_t *)right;
    return (a > b) - (a < b);
}

static int32_t lower_median(int32_t *values, int32_t count)
{
    qsort(values, (size_t)count, sizeof *values, ascending);
    return values[(count - 1) / 2];
}

// Two brokers that accuse each other have the same blame, and their links to the others tell them apart. Of
// the two ends of one slow link, the same one is chosen in every second.
static int most_blamed_first(const void *left, const void *right)
{
    const struct subject *a = *(struct subject *const *)left, *b = *(struct subject *const *)right;
    if (a->of->own_part != b->of->own_part)
        return a->of->own_part == LATENCY_DEMOTED ? -1 : 1;
    if (a->blame != b->blame)
        return a->blame > b->blame ? -1 : 1;
    if (a->suspicion != b->suspicion)
        return a->suspicion > b->suspicion ? -1 : 1;
    return by_id(&b->of->broker->id, a);
}

void outliers_find(struct measured_broker *brokers, int32_t count, struct arena *arena)
{
    if (count == 0)
        return;
    struct inquiry q = {.subjects = arena_zalloc(arena, (size_t)count * sizeof *q.subjects), .count = count};
    struct subject **order = arena_alloc(arena, (size_t)count * sizeof(struct subject *));
    int32_t *disks = arena_alloc(arena, (size_t)count * sizeof *disks);
    int32_t *processors = arena_alloc(arena, (size_t)count * sizeof *processors);
    for (int32_t i = 0; i < count; i++) {
        order[i] = &q.subjects[i];
        q.subjects[i].of = &brokers[i];
        disks[i] = brokers[i].latency->report.disk_ms;
        processors[i] = brokers[i].latency->report.processor_ms;
    }
    q.disk_ms = lower_median(disks, count);
    q.processor_ms = lower_median(processors, count);
    for (int32_t i = 0; i < count; i++)
        hear(&q, order[i]);
    for (int32_t i = 0; i < count; i++)
        order[i]->leader_ms = wait_as_slow_leader(&q, order[i]);
    for (int32_t i = 0; i < count; i++)
        if (order[i]->leader_ms > 0 || is_held_up(&q, order[i]))
            withdraw(&q, order[i]);
    qsort(order, (size_t)count, sizeof(struct subject *), most_blamed_first);
    for (int32_t i = 0; i < count; i++)
        judge(&q, order[i]);
}
