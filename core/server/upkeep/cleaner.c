// SPDX-License-Identifier: Apache-2.0
// Schedules compaction passes.
//
// Every log.cleaner.backoff.ms, and whenever a pass completes, a survey refills the queue of partitions that
// are due if it is empty. Each is a task, of which log.cleaner.threads run at a time.
// Collecting the candidates needs no I/O and runs on the short pool; rating them may load logs and runs on
// the cleaner's.
#include "core/server/upkeep/cleaner.h"

#include <stdlib.h>
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/image_configs.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/upkeep/upkeep.h"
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
    struct task task;
    struct partition *partition; // one reference
    struct compaction_options options;
    struct compaction *pass;           // NULL before the first step and after the last
    struct pending_deletion *replaced; // by the step that runs
    char *topic;                       // for log lines; owned
    mono_us started;                   // when the pass began
    uint64_t step_bytes;               // of the next step
    int result;                        // of the last step
};

struct cleaner {
    struct replica_manager *manager;
    struct cleaner_settings settings;
    struct task_class collecting, rating, passes;
    struct task collect, rate;    // the two halves of a survey
    struct candidate *candidates; // belong to the half that runs; dirtiest last
    size_t count, cap;
    struct throttle throttle; // of all workers together
};

static int64_t setting(const struct config_chain *chain, const char *name, int64_t low, int64_t high)
{
    int64_t value = config_resolve_long(chain, CONFIG_KIND_BROKER, name);
    value = value < low ? low : value;
    return value > high ? high : value;
}

static void read_settings(struct cleaner *c)
{
    struct broker *b = c->manager->env->broker;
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
    task_class_set_slots(&c->passes, (unsigned)s->workers);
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
           compaction_is_due(p->log, now, p->state.high_watermark, plan) && // it may load the log
           partition_may_locked(p, WORK_CLEAN);
}

// ---- a pass, on the pool --------------------------------------------------------------------------------

static void swapped_cb(void *data, const struct plog_pending_deletion *replaced)
{
    struct worker *w = data;
    w->replaced = replica_defer_deletion_begin_locked(w->partition, replaced);
}

static bool begin_pass(struct worker *w, struct node *node)
{
    struct partition *p = w->partition;
    struct compaction_plan plan;
    w->options.io_lock = &p->io_lock;
    w->options.lock = &p->lock;
    w->options.log = &p->log;
    w->options.swapped = swapped_cb;
    w->options.data = w;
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

static struct task_next pass_step(struct task *t)
{
    struct worker *w = LIST_ENTRY(t, struct worker, task);
    struct replica_manager *m = w->cleaner->manager;
    struct compaction_step step = {0};
    struct errmsg why = {""};
    bool begun = w->pass != NULL || begin_pass(w, m->env->node);
    w->result = begun ? compaction_step(w->pass, w->step_bytes, &step, &why) : ERR_CANCELED;
    if (step.replaced.count > 0) {
        replica_defer_deletion_finish(m, w->replaced);
    }
    if (begun && w->result != ERR_AGAIN) {
        end_pass(w, m->env->broker, why.text);
    }
    return (struct task_next){.outcome = w->result == ERR_AGAIN ? TASK_AGAIN : TASK_DONE,
                              .cost = step.io_bytes};
}

// ---- workers, on the loop -------------------------------------------------------------------------------

static struct task_next pass_prepare(struct task *t)
{
    struct worker *w = LIST_ENTRY(t, struct worker, task);
    struct cleaner *c = w->cleaner;
    read_settings(c);
    if (w->pass == NULL) {
        w->options = c->settings.pass;
    }
    int64_t bytes = c->settings.bytes_per_second / STEPS_PER_SECOND;
    w->step_bytes = bytes < STEP_BYTES_MAX ? (uint64_t)bytes + 1 : STEP_BYTES_MAX;
    return task_next(TASK_AGAIN);
}

static struct task_next pass_finish(struct task *t, struct task_next next)
{
    struct worker *w = LIST_ENTRY(t, struct worker, task);
    if (w->result == 0) { // a full offset map leaves work for another pass
        task_wake(&w->cleaner->collecting, &w->cleaner->collect);
    }
    return next;
}

static void pass_release(struct task *t)
{
    struct worker *w = LIST_ENTRY(t, struct worker, task);
    if (w->pass != NULL) { // at shutdown
        (void)compaction_end(w->pass, 0);
    }
    partition_unref(w->partition);
    mem_free(w->topic);
    mem_free(w);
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

static struct task_next rate_step(struct task *t)
{
    struct cleaner *c = LIST_ENTRY(t, struct cleaner, rate);
    time_ms now = node_wall(c->manager->env->node);
    size_t due = 0;
    for (size_t i = 0; i < c->count; i++) {
        if (rate_candidate(&c->candidates[i], now)) {
            c->candidates[due++] = c->candidates[i];
        } else {
            partition_unref(c->candidates[i].partition);
        }
    }
    c->count = due;
    qsort(c->candidates, due, sizeof *c->candidates, by_dirty_ratio);
    return task_next(TASK_DONE);
}

static struct task_next rate_finish(struct task *t, struct task_next next)
{
    struct cleaner *c = LIST_ENTRY(t, struct cleaner, rate);
    while (c->count > 0) {
        struct worker *w = mem_alloc(sizeof *w);
        *w = (struct worker){.cleaner = c, .partition = c->candidates[--c->count].partition};
        task_wake(&c->passes, &w->task);
    }
    return next;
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
    if (c->count == c->cap) {
        c->cap = c->cap ? 2 * c->cap : 16;
        c->candidates = mem_realloc(c->candidates, c->cap * sizeof *c->candidates);
    }
    c->candidates[c->count++] = (struct candidate){.partition = partition_ref(p)};
}

static struct task_next collect_prepare(struct task *t)
{
    struct cleaner *c = LIST_ENTRY(t, struct cleaner, collect);
    read_settings(c);
    bool wanted = task_state(&c->rate) == TASK_IDLE && task_class_has_room(&c->passes);
    return wanted ? task_next(TASK_AGAIN) : task_later((uint64_t)c->settings.backoff_ms);
}

static struct task_next collect_step(struct task *t)
{
    struct cleaner *c = LIST_ENTRY(t, struct cleaner, collect);
    replica_manager_each(c->manager, collect, c);
    if (c->count > 0) {
        task_wake(&c->rating, &c->rate);
    }
    return task_next(TASK_DONE);
}

static struct task_next collect_finish(struct task *t, struct task_next next)
{
    return task_later((uint64_t)LIST_ENTRY(t, struct cleaner, collect)->settings.backoff_ms);
}

// ---- life -----------------------------------------------------------------------------------------------

struct cleaner *cleaner_start(struct replica_manager *m)
{
    struct cleaner *c = mem_zalloc(sizeof *c);
    c->manager = m;
    struct node_pool *pool = pool_create(m->env->node, POOL_CLEANER);
    task_class_init(&c->collecting, m->env->scheduler,
                    (struct task_class){.prepare = collect_prepare,
                                        .step = collect_step,
                                        .finish = collect_finish,
                                        .pool = m->env->broker->pool_short});
    task_class_init(&c->rating, m->env->scheduler,
                    (struct task_class){.step = rate_step, .finish = rate_finish, .pool = pool});
    task_class_init(&c->passes, m->env->scheduler,
                    (struct task_class){.prepare = pass_prepare,
                                        .step = pass_step,
                                        .finish = pass_finish,
                                        .release = pass_release,
                                        .pool = pool,
                                        .throttle = &c->throttle});
    throttle_init(&c->throttle);
    read_settings(c);
    task_wake_after(&c->collecting, &c->collect, (uint64_t)c->settings.backoff_ms);
    return c;
}

void cleaner_destroy(struct cleaner *c)
{
    if (c == NULL) {
        return;
    }
    for (size_t i = 0; i < c->count; i++) {
        partition_unref(c->candidates[i].partition);
    }
    mem_free(c->candidates);
    throttle_fini(&c->throttle);
    mem_free(c);
}
