// SPDX-License-Identifier: Apache-2.0
// Writes a line for each rule that deletes segments, and keeps the latest topics that expired on arrival.
#include "core/server/replica_manager/retention_report.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/replica_retention.h"

#define REMEMBERED_US 3600000000ULL // the alert on lasting warnings takes two hours, so it needs a repetition

#define CLOCK_STEP_MS_MAX 60000 // an ordinary correction sets a clock back by less
#define DELETION_FIELDS "log=%s-%d rule=%s from=%lld to=%lld segments=%u bytes=%llu"
#define DELETION_VALUES(p, rule, e)                                                                          \
    plog_topic((p)->log), (p)->index, rule, (long long)(e)->from, (long long)(e)->to, (e)->count,            \
        (unsigned long long)(e)->bytes

struct retention_report {
    struct mutex lock; // guards what follows
    struct expired_topic topics[EXPIRED_TOPICS_MAX];
    unsigned count;
};

struct retention_report *retention_report_create(void)
{
    struct retention_report *r = mem_zalloc(sizeof *r);
    mutex_init(&r->lock, LOCK_LEAF);
    return r;
}

void retention_report_destroy(struct retention_report *r)
{
    mutex_fini(&r->lock);
    mem_free(r);
}

static void remember(struct retention_report *r, struct expired_topic topic)
{
    mutex_lock(&r->lock);
    unsigned at = 0, oldest = 0;
    for (; at < r->count && !uuid_equal(r->topics[at].id, topic.id); at++)
        oldest = r->topics[at].deleted < r->topics[oldest].deleted ? at : oldest;
    if (at == EXPIRED_TOPICS_MAX)
        at = oldest;
    r->count += at == r->count;
    r->topics[at] = topic;
    mutex_unlock(&r->lock);
}

unsigned retention_report_expired(struct replica_manager *m, struct expired_topic out[EXPIRED_TOPICS_MAX])
{
    struct retention_report *r = m->retention_report;
    unsigned count = 0;
    mutex_lock(&r->lock);
    mono_us now = node_clock(m->env->node);
    for (const struct expired_topic *t = r->topics; t < r->topics + r->count; t++)
        if (now - t->deleted < REMEMBERED_US)
            out[count++] = *t;
    mutex_unlock(&r->lock);
    return count;
}

// A segment that is younger than its records does not show a producer's mistake by itself: a move or a mirror
// may have copied it just before it was due. So it must end with records that this leader has taken from
// producers. And if it was kept for retention.ms all the same, nobody has lost anything. A segment from the
// future was written under a wrong clock, which makes sound timestamps look old.
static bool has_expired_on_arrival(const struct partition *p, const struct plog_expired *e, time_ms now)
{
    int64_t keep_ms = p->rules->log->retention_ms;
    return p->state.epoch_start >= 0 && e->to > p->state.epoch_start &&
           !restriction_holds(partition_restrictions_locked(p), RESTRICTION_MIRROR_COPY) &&
           e->written - e->newest > keep_ms && now - e->written < keep_ms &&
           e->written - now < CLOCK_STEP_MS_MAX;
}

static void report_time(struct replica_manager *m, const struct partition *p, const struct plog_expired *e)
{
    bool is_early = has_expired_on_arrival(p, e, node_wall(m->env->node)) &&
                    replica_retention_clock_lead_ms(m) == 0; // else this broker's clock is to blame
    log_write(m->env->log, is_early ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "log",
              is_early
                  ? "retention deleted records that had expired on arrival; check the producers' timestamps"
                  : "retention deleted segments",
              DELETION_FIELDS " limit=%lld newest_timestamp=%lld", DELETION_VALUES(p, "retention.ms", e),
              (long long)p->rules->log->retention_ms, (long long)e->newest);
    if (is_early)
        remember(m->retention_report,
                 (struct expired_topic){p->topic_id, e->written - e->newest, node_clock(m->env->node)});
}

void retention_report_locked(struct replica_manager *m, const struct partition *p,
                             const struct plog_expired expired[RETENTION_RULES])
{
    MUST_HOLD(&p->lock);
    const struct plog_expired *start = &expired[RETENTION_BY_START], *size = &expired[RETENTION_BY_SIZE];
    if (start->count > 0 && !partition_starts_remotely_locked(p)) // else local retention has told its rule
        log_info(m->env->log, "log", "retention deleted segments", DELETION_FIELDS,
                 DELETION_VALUES(p, "log_start_offset", start));
    if (expired[RETENTION_BY_TIME].count > 0)
        report_time(m, p, &expired[RETENTION_BY_TIME]);
    if (size->count > 0)
        log_info(m->env->log, "log", "retention deleted segments", DELETION_FIELDS " limit=%lld",
                 DELETION_VALUES(p, "retention.bytes", size), (long long)p->rules->log->retention_bytes);
}
