// SPDX-License-Identifier: Apache-2.0
// Schedules compaction passes.
//
// Every log.cleaner.backoff.ms, and whenever a pass completes, a survey refills the queue of partitions that
// are due if it is empty. Up to log.cleaner.threads workers take partitions from it. A worker runs one step
// of its pass per pool job; between two steps the first data loop applies the throttle and notices a
// shutdown.
//
// All state here belongs to that loop, except a worker or the queue while its job is on a pool.
#include "core/server/partition/cleaner.h"

#include <stdlib.h>
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/partition/image_configs.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/replica_internal.h"
#include "storage/compaction/compaction.h"
#include "storage/log/log_prepare.h"

#define STEP_BYTES_MAX (16 << 20) // I/O of one step: what a shutdown waits for
#define STEPS_PER_SECOND 10       // under a throttle
#define BACKOFF_MS_MIN 10         // log.cleaner.backoff.ms=0 must not spin
#define BUFFER_BYTES_MIN 4096
#define BUFFER_BYTES_MAX (64 << 20)

struct cleaner_settings {
    int64_t workers;                // log.cleaner.threads; 0 with log.cleaner.enable=false
    int64_t backoff_ms;             // log.cleaner.backoff.ms
    int64_t bytes_per_second;       // log.cleaner.io.max.bytes.per.second, for all workers together
    struct compaction_options pass; // sizes for one worker
};

struct candidate {
    struct partition *partition; // one reference
    double dirty_ratio;
};

struct worker {
    struct cleaner *cleaner;
    struct list_node link;       // in cleaner.workers
    struct node_job job;         // one step
    struct node_timer timer;     // ends a throttled wait
    struct partition *partition; // one reference
    struct compaction_options options;
    struct compaction *pass; // NULL before the first step and after the last
    char *topic;             // for log lines; owned
    mono_us started;         // when the pass began
    uint64_t step_bytes;     // to do, and after the step: done
    int result;              // of the last step
};

struct cleaner {
    struct replica_manager *manager;
    struct node_loop *loop;
    struct node_pool *pool;
    struct cleaner_settings settings;
    struct node_timer timer;    // starts a survey
    struct node_job survey_job; // fills `queue`
    bool surveying;             // that job is under way
    bool stopped;
    struct candidate *queue; // dirtiest last
    size_t queued, queue_cap;
    struct list workers; // those with a pass
    int64_t workers_count;
    struct throttle throttle; // of all workers together
};

static void dispatch(struct cleaner *c);
static void survey(struct cleaner *c);

static int64_t setting(const struct config_chain *chain, const char *name, int64_t low, int64_t high)
{
    int64_t value = config_resolve_long(chain, CONFIG_KIND_BROKER, name);
    value = value < low ? low : value;
    return value > high ? high : value;
}

static void read_settings(struct cleaner *c)
{
    struct broker *b = c->manager->broker;
    const struct image *image = broker_image(b);
    struct config_chain chain =
        image_configs(image, b->settings.config, b->settings.id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    struct cleaner_settings *s = &c->settings;
    bool enabled = config_resolve_bool(&chain, CONFIG_KIND_BROKER, "log.cleaner.enable");
    s->workers = enabled ? setting(&chain, "log.cleaner.threads", 0, pool_specs[POOL_CLEANER].threads) : 0;
    s->backoff_ms = setting(&chain, "log.cleaner.backoff.ms", BACKOFF_MS_MIN, INT32_MAX);
    double rate = config_resolve_double(&chain, CONFIG_KIND_BROKER, "log.cleaner.io.max.bytes.per.second");
    rate = rate >= 1 ? rate : 1;
    s->bytes_per_second = rate < (double)INT64_MAX ? (int64_t)rate : INT64_MAX;
    throttle_set_rate(&c->throttle, s->bytes_per_second);
    int64_t shares = s->workers > 0 ? s->workers : 1;
    int64_t buffers = 2 * shares; // each worker reads into one and writes from one
    int64_t buffer_bytes =
        setting(&chain, "log.cleaner.io.buffer.size", buffers * BUFFER_BYTES_MIN, BUFFER_BYTES_MAX);
    s->pass = (struct compaction_options){
        .map_bytes = (uint64_t)(setting(&chain, "log.cleaner.dedupe.buffer.size", 0, INT64_MAX) / shares),
        .map_load_factor =
            config_resolve_double(&chain, CONFIG_KIND_BROKER, "log.cleaner.io.buffer.load.factor"),
        .buffer_bytes = (size_t)(buffer_bytes / buffers),
        .retry_ms = s->backoff_ms};
    image_unref(image);
}

// A replica outside the ISR may still need every tombstone and marker.
static bool all_in_sync(const struct partition_state *s)
{
    return s->replicas_count > 0 && s->isr_count == s->replicas_count && s->leader >= 0;
}

static bool is_due_locked(struct partition *p, time_ms now, struct compaction_plan *plan)
{
    MUST_HOLD(&p->lock);
    return p->log != NULL && !p->deleted && p->move == NULL &&
           compaction_is_due(p->log, now, p->state.high_watermark, plan);
}

// ---- a pass, on the pool --------------------------------------------------------------------------------

static bool begin_pass(struct worker *w, struct node *node)
{
    struct partition *p = w->partition;
    struct compaction_plan plan;
    w->options.io_lock = &p->io_lock;
    w->options.lock = &p->lock;
    w->options.log = &p->log;
    w->options.seed = node_random_u64(node);
    w->started = node_clock(node);
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    if (is_due_locked(p, node_wall(node), &plan)) {
        plan.keep_expired = !all_in_sync(&p->state);
        w->pass = compaction_begin(&plan, &w->options);
        w->topic = mem_strdup(plog_topic(p->log));
    }
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    return w->pass != NULL;
}

static void end_pass(struct worker *w, struct broker *b, const char *reason)
{
    struct compaction_stats s = compaction_end(w->pass, node_wall(b->node));
    w->pass = NULL;
    if (w->result == 0) {
        log_info(b->log, "cleaner", "compacted a partition",
                 "topic=%s partition=%d clean_offset=%lld keys=%llu keyless_dropped=%llu bytes_before=%llu "
                 "bytes_after=%llu ms=%llu",
                 w->topic, w->partition->index, (long long)s.clean_offset, (unsigned long long)s.keys,
                 (unsigned long long)s.keyless_records, (unsigned long long)s.bytes_before,
                 (unsigned long long)s.bytes_after,
                 (unsigned long long)(node_clock(b->node) - w->started) / 1000);
    } else if (w->result != ERR_CANCELED) {
        log_error(b->log, "cleaner", "cannot compact a partition; will retry",
                  "topic=%s partition=%d reason=%s", w->topic, w->partition->index, reason);
    }
    if (w->result == ERR_CORRUPT) {
        partition_suspect(w->partition, 0, INT64_MAX);
    }
    replica_retain(w->cleaner->manager, w->partition); // retention has skipped the log meanwhile
}

static void step_work(struct node_job *job)
{
    struct worker *w = LIST_ENTRY(job, struct worker, job);
    struct replica_manager *m = w->cleaner->manager;
    struct compaction_step step = {0};
    struct errmsg why = {""};
    bool begun = w->pass != NULL || begin_pass(w, m->broker->node);
    w->result = begun ? compaction_step(w->pass, w->step_bytes, &step, &why) : ERR_CANCELED;
    w->step_bytes = step.io_bytes;
    if (step.replaced.count > 0) {
        replica_doom_segments(m, &step.replaced);
    }
    if (begun && w->result != ERR_AGAIN) {
        end_pass(w, m->broker, why.text);
    }
}

// ---- workers, on the loop -------------------------------------------------------------------------------

static void worker_free(struct worker *w)
{
    list_remove(&w->link);
    w->cleaner->workers_count--;
    partition_unref(w->partition);
    mem_free(w->topic);
    mem_free(w);
}

static void next_step(struct node_timer *timer)
{
    struct worker *w = LIST_ENTRY(timer, struct worker, timer);
    struct cleaner *c = w->cleaner;
    read_settings(c);
    int32_t wait_ms = throttle_ask(&c->throttle, node_now(c->loop)).wait_ms;
    if (wait_ms > 0) {
        node_timer_start(c->loop, &w->timer, (uint64_t)wait_ms);
        return;
    }
    int64_t bytes = c->settings.bytes_per_second / STEPS_PER_SECOND;
    w->step_bytes = bytes < STEP_BYTES_MAX ? (uint64_t)bytes + 1 : STEP_BYTES_MAX;
    node_pool_run(c->pool, &w->job);
}

static void step_done(struct node_job *job)
{
    struct worker *w = LIST_ENTRY(job, struct worker, job);
    struct cleaner *c = w->cleaner;
    if (c->stopped) {
        return;
    }
    throttle_charge(&c->throttle, (int64_t)w->step_bytes);
    if (w->result == ERR_AGAIN) {
        next_step(&w->timer);
        return;
    }
    bool completed = w->result == 0;
    worker_free(w);
    dispatch(c);
    if (completed) { // a full offset map leaves work for another pass
        survey(c);
    }
}

static void dispatch(struct cleaner *c)
{
    while (!c->stopped && !c->surveying && c->queued > 0 && c->workers_count < c->settings.workers) {
        struct worker *w = mem_alloc(sizeof *w);
        *w = (struct worker){.cleaner = c,
                             .job = {.work = step_work, .done = step_done, .loop = c->loop},
                             .timer = {.fire = next_step},
                             .partition = c->queue[--c->queued].partition,
                             .options = c->settings.pass};
        list_add_tail(&c->workers, &w->link);
        c->workers_count++;
        next_step(&w->timer);
    }
}

// ---- the survey -----------------------------------------------------------------------------------------

static bool rate_candidate(struct candidate *candidate, time_ms now)
{
    struct partition *p = candidate->partition;
    struct compaction_plan plan = {0};
    if (partition_load(p) != KE_NONE) {
        return false;
    }
    mutex_lock(&p->io_lock);
    mutex_lock(&p->lock);
    // max.compaction.lag.ms holds for idle logs too. The segment itself must be that old: records with old
    // timestamps would otherwise cause a roll and a pass for every append.
    if (p->log != NULL && !p->deleted && now - plog_active_created(p->log) > p->rules->log->segment_ms) {
        (void)plog_roll_if_old_unlocking(p->log, now, &p->lock, NULL);
    }
    bool due = is_due_locked(p, now, &plan);
    mutex_unlock(&p->lock);
    mutex_unlock(&p->io_lock);
    candidate->dirty_ratio = plan.dirty_ratio;
    return due;
}

static int by_dirty_ratio(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    return (x->dirty_ratio > y->dirty_ratio) - (x->dirty_ratio < y->dirty_ratio);
}

static void rate_work(struct node_job *job)
{
    struct cleaner *c = LIST_ENTRY(job, struct cleaner, survey_job);
    time_ms now = node_wall(c->manager->broker->node);
    size_t due = 0;
    for (size_t i = 0; i < c->queued; i++) {
        if (rate_candidate(&c->queue[i], now)) {
            c->queue[due++] = c->queue[i];
        } else {
            partition_unref(c->queue[i].partition);
        }
    }
    c->queued = due;
    qsort(c->queue, due, sizeof *c->queue, by_dirty_ratio);
}

static void rate_done(struct node_job *job)
{
    struct cleaner *c = LIST_ENTRY(job, struct cleaner, survey_job);
    c->surveying = false;
    dispatch(c);
}

static void collect(void *data, struct partition *p)
{
    struct cleaner *c = data;
    mutex_lock(&p->lock);
    bool dirty = p->log != NULL && p->rules->log->cleanup_compact &&
                 plog_end_offset(p->log) > compaction_clean_offset(p->log);
    mutex_unlock(&p->lock);
    if (!dirty) {
        return;
    }
    if (c->queued == c->queue_cap) {
        c->queue_cap = c->queue_cap ? 2 * c->queue_cap : 16;
        c->queue = mem_realloc(c->queue, c->queue_cap * sizeof *c->queue);
    }
    c->queue[c->queued++] = (struct candidate){.partition = partition_ref(p)};
}

static void collect_work(struct node_job *job)
{
    struct cleaner *c = LIST_ENTRY(job, struct cleaner, survey_job);
    replica_manager_each(c->manager, collect, c);
}

static void collect_done(struct node_job *job)
{
    struct cleaner *c = LIST_ENTRY(job, struct cleaner, survey_job);
    if (c->stopped || c->queued == 0) {
        c->surveying = false;
        return;
    }
    *job = (struct node_job){.work = rate_work, .done = rate_done, .loop = c->loop};
    node_pool_run(c->pool, job);
}

// Collecting needs no I/O and runs on the short pool; rating may load logs and runs on the cleaner's.
static void survey(struct cleaner *c)
{
    if (c->surveying || c->queued > 0 || c->workers_count >= c->settings.workers) {
        return;
    }
    c->surveying = true;
    c->survey_job = (struct node_job){.work = collect_work, .done = collect_done, .loop = c->loop};
    node_pool_run(c->manager->broker->pool_short, &c->survey_job);
}

static void tick(struct node_timer *timer)
{
    struct cleaner *c = LIST_ENTRY(timer, struct cleaner, timer);
    read_settings(c);
    node_timer_start(c->loop, &c->timer, (uint64_t)c->settings.backoff_ms);
    dispatch(c);
    survey(c);
}

// ---- life -----------------------------------------------------------------------------------------------

struct cleaner *cleaner_start(struct replica_manager *m)
{
    struct cleaner *c = mem_zalloc(sizeof *c);
    c->manager = m;
    c->loop = m->broker->loops[0].requests.loop;
    c->pool = pool_create(m->broker->node, POOL_CLEANER);
    c->timer.fire = tick;
    list_init(&c->workers);
    throttle_init(&c->throttle);
    read_settings(c);
    node_timer_start(c->loop, &c->timer, (uint64_t)c->settings.backoff_ms);
    return c;
}

void cleaner_stop(struct cleaner *c)
{
    if (c == NULL) {
        return;
    }
    c->stopped = true;
    node_timer_stop(c->loop, &c->timer);
    LIST_FOR_EACH(node, &c->workers)
    {
        node_timer_stop(c->loop, &LIST_ENTRY(node, struct worker, link)->timer);
    }
}

void cleaner_destroy(struct cleaner *c)
{
    if (c == NULL) {
        return;
    }
    LIST_FOR_EACH_SAFE(node, &c->workers)
    {
        struct worker *w = LIST_ENTRY(node, struct worker, link);
        if (w->pass != NULL) {
            (void)compaction_end(w->pass, 0);
        }
        worker_free(w);
    }
    for (size_t i = 0; i < c->queued; i++) {
        partition_unref(c->queue[i].partition);
    }
    mem_free(c->queue);
    throttle_fini(&c->throttle);
    mem_free(c);
}
