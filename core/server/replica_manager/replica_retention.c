// SPDX-License-Identifier: Apache-2.0
// Only a leader applies retention.ms and retention.bytes. A follower deletes what its leader's log start has
// passed, so that neither its clock nor its segment boundaries decide what the partition keeps. While a log
// starts in the remote tier, the tier applies those limits, and local_retention.c moves the local start.
#include "core/server/replica_manager/replica_retention.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/server/partition/tier/partition_tier.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/replica_manager/retention_report.h"
#include "core/server/replica_manager/undo/premature_expiry.h"
#include "core/server/replica_manager/undo/replica_removed.h"
#include "storage/format/clock_file.h"
#include "storage/log/log_retain.h"

#define AHEAD_MS_MIN 60000 // a record time that is less far ahead is not worth a warning
#define WARNINGS_PERIOD_US 600000000
#define WARNINGS_PER_PERIOD 10

struct replica_retention {
    struct mutex lock;            // guards what follows; no other lock is taken under it
    struct retention_clock clock; // the witnesses
    bool delayed;                 // by a witness's clock, when that was last logged
    int64_t wait_ms;              // kraft.log.retention.clock.wait.ms; constant
    struct log_limit warnings;    // about record times; needs no lock
};

static struct clock_reading reading_of(const struct replica_manager *m, time_ms wall)
{
    return (struct clock_reading){wall, (int64_t)(node_clock(m->env->node) / 1000)};
}

struct replica_retention *replica_retention_create(struct replica_manager *m)
{
    struct replica_retention *r = mem_zalloc(sizeof *r);
    mutex_init(&r->lock, LOCK_RETENTION_CLOCK);
    retention_clock_init(&r->clock, reading_of(m, node_wall(m->env->node)));
    r->wait_ms = config_resolve_long(&(struct config_chain){.file = m->env->settings->config},
                                     CONFIG_KIND_BROKER, "kraft.log.retention.clock.wait.ms");
    return r;
}

void replica_retention_destroy(struct replica_retention *r)
{
    mutex_fini(&r->lock);
    mem_free(r);
}

void replica_retention_witness(struct replica_manager *m, node_id id, time_ms wall)
{
    if (id == m->env->settings->id)
        return;
    mutex_lock(&m->retention->lock);
    retention_clock_witness(&m->retention->clock, id, reading_of(m, wall));
    mutex_unlock(&m->retention->lock);
}

int64_t replica_retention_clock_lead_ms(struct replica_manager *m)
{
    mutex_lock(&m->retention->lock);
    struct clock_reading own = reading_of(m, node_wall(m->env->node));
    int64_t lead_ms = retention_clock_lead_ms(&m->retention->clock, own);
    mutex_unlock(&m->retention->lock);
    return lead_ms;
}

int64_t replica_retention_distrust_ms(struct replica_manager *m)
{
    struct replica_retention *r = m->retention;
    mutex_lock(&r->lock);
    struct clock_reading own = reading_of(m, node_wall(m->env->node));
    time_ms trusted = retention_clock_trusted(&r->clock, own, r->wait_ms);
    mutex_unlock(&r->lock);
    return own.wall - trusted;
}

// A restart forgets a jump, and would then delete beyond an undo. So the time from before the jump stays
// stored until retention has had an hour to act on it. A failure leaves an older time, with which retention
// is only late.
static void store_time(struct replica_manager *m, bool durable)
{
    struct replica_retention *r = m->retention;
    mutex_lock(&r->lock);
    struct clock_reading own = reading_of(m, node_wall(m->env->node));
    time_ms trusted = retention_clock_trusted(&r->clock, own, r->wait_ms);
    struct clock_jump jump = retention_clock_jump(&r->clock, own.steady_ms);
    mutex_unlock(&r->lock);
    if (jump.to > 0 && trusted - jump.to - RETENTION_JUMP_MS_MIN < r->wait_ms && jump.unjumped < trusted)
        trusted = jump.unjumped;
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (replica_manager_dir_is_online(m, i))
            (void)clock_file_write(m->env->vfs, log_dir_path(m->dirs[i].dir), trusted, durable);
}

void replica_retention_store_time(struct replica_manager *m)
{
    store_time(m, true);
}

void replica_retention_load_time(struct replica_manager *m)
{
    time_ms stored = 0;
    for (unsigned i = 0; i < m->dirs_count; i++) {
        time_ms time = replica_manager_dir_is_online(m, i)
                           ? clock_file_read(m->env->vfs, log_dir_path(m->dirs[i].dir))
                           : 0;
        stored = time > stored ? time : stored;
    }
    mutex_lock(&m->retention->lock);
    retention_clock_resume(&m->retention->clock, stored);
    mutex_unlock(&m->retention->lock);
    if (stored == 0)
        store_time(m, false);
    int64_t ahead_ms = replica_retention_distrust_ms(m);
    if (ahead_ms >= RETENTION_JUMP_MS_MIN)
        log_info(m->env->log, "log",
                 "the clock is far ahead of the last run; retention believes it after a wait, or once "
                 "another node agrees",
                 "ahead_ms=%lld wait_ms=%lld", (long long)ahead_ms, (long long)m->retention->wait_ms);
}

// A short retention shortens the wait, which would fill the disk. A replica with peers will hear of one soon.
time_ms replica_retention_time(struct replica_manager *m, bool has_peers, int64_t retention_ms)
{
    struct replica_retention *r = m->retention;
    if (retention_ms < 0)
        return node_wall(m->env->node);
    mutex_lock(&r->lock);
    struct clock_reading own = reading_of(m, node_wall(m->env->node));
    time_ms trusted = retention_clock_trusted(&r->clock, own, r->wait_ms);
    time_ms agreed =
        retention_clock_now(&r->clock, own, retention_ms < r->wait_ms ? retention_ms : r->wait_ms);
    bool delayed = agreed != RETENTION_TIME_NONE && agreed < own.wall;
    bool is_news = delayed && !r->delayed;
    r->delayed = delayed;
    mutex_unlock(&r->lock);
    if (is_news)
        log_warn(m->env->log, "log", "this node's clock is ahead of all others; retention uses their time",
                 "ahead_ms=%lld", (long long)(own.wall - agreed));
    return agreed == RETENTION_TIME_NONE && !has_peers ? trusted : agreed;
}

time_ms replica_retention_time_locked(struct replica_manager *m, const struct partition *p)
{
    MUST_HOLD(&p->lock);
    return replica_retention_time(m, p->state.others_count > 0, p->rules->log->retention_ms);
}

void replica_retention_note_kept_locked(struct replica_manager *m, const struct partition *p, time_ms newest)
{
    MUST_HOLD(&p->lock);
    struct node *node = m->env->node;
    time_ms now = node_wall(node);
    if (newest > now + AHEAD_MS_MIN && log_limit_allow(&m->retention->warnings, node_clock(node),
                                                       WARNINGS_PERIOD_US, WARNINGS_PER_PERIOD, NULL))
        log_warn(m->env->log, "log",
                 "retention.ms waits for a record whose time is in the future; check the producers' clocks",
                 "log=%s-%d ahead_ms=%lld", plog_topic(p->log), p->index, (long long)(newest - now));
}

static struct plog_premature premature_rules_locked(struct replica_manager *m, const struct partition *p,
                                                    time_ms expiry_time)
{
    MUST_HOLD(&p->lock);
    mutex_lock(&m->retention->lock);
    struct clock_jump jump = retention_clock_jump(&m->retention->clock, reading_of(m, 0).steady_ms);
    mutex_unlock(&m->retention->lock);
    return (struct plog_premature){.jumped_to = jump.to,
                                   .unjumped = jump.unjumped,
                                   .limit = premature_expiry_limit_locked(p, expiry_time)};
}

int replica_retention_step_locked(struct replica_manager *m, struct partition *p,
                                  struct plog_pending_deletion *out, struct wake_list *wl)
{
    MUST_HOLD(&p->lock);
    time_ms now = node_wall(m->env->node), kept_for = -1;
    struct plog_expired expired[RETENTION_RULES] = {0};
    struct plog_retention rules = {.now = now,
                                   .expired = expired,
                                   .kept_for = &kept_for,
                                   .expiry_time = now,
                                   .high_watermark = p->state.high_watermark,
                                   .only_below_start = !partition_may_locked(p, WORK_LEAD | WORK_CLEAN) ||
                                                       partition_starts_remotely_locked(p) ||
                                                       replica_removed_awaits_range_locked(p)};
    struct plog_premature premature = {0};
    if (!rules.only_below_start) {
        rules.expiry_time = replica_retention_time_locked(m, p);
        premature = premature_rules_locked(m, p, rules.expiry_time);
        rules.premature = &premature;
    }
    unsigned count;
    int err = plog_retain_begin(p->log, &rules, &p->lock, &count, NULL);
    replica_retention_note_kept_locked(m, p, kept_for);
    if (premature.held_to > plog_start_offset(p->log))
        premature_expiry_add_locked(m->premature_expiries, p, premature.held_to);
    if (count == 0 && partition_is_outdated_locked(p))
        (void)partition_load_locked(p);
    if (count == 0)
        return err != 0 ? err : partition_save_log_start_locked(p);
    retention_report_locked(m, p, expired);
    if (!rules.only_below_start && !premature.has_chosen_any &&
        plog_start_offset(p->log) > p->state.log_start)
        replica_removed_end_ranges_locked(p, p->state.log_start);
    // Requests that are served during the renames must see the same start as the log.
    if (!rules.only_below_start && partition_state_log_start(&p->state, plog_start_offset(p->log)))
        partition_high_watermark_moved_locked(p, 0, wl);
    (void)partition_save_log_start_locked(p); // a full disk must not keep the segments
    err = plog_retain_finish(p->log, count, &p->lock, out, NULL);
    partition_wake_watches_locked(p, 0, true, wl);
    return err;
}
