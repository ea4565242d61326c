// SPDX-License-Identifier: Apache-2.0
// Schedules the scrubber's passes.
//
// A pass begins every kraft.log.scrub.interval.ms and visits the replicas by topic id and partition, so that
// a checkpoint can name its position. It is one task, which reads the settings before each step.
// Only the fields under `lock` are shared.
//
// The first pass begins 30 seconds after the start, unless the last one began within the interval; a pass
// that takes longer is followed by the next at once. The position is saved every 30 seconds and at shutdown.
// The thread starts once the broker has a replica.
//
// A step reads half a second's allowance, at most 4 MiB plus the batches at both ends, without the
// partition's locks. It checks what was closed or synced when it reached the replica. A log that has not
// been used since the start is loaded, checked whole and unloaded again, unless it was used meanwhile or is
// damaged. A load counts as 256 KiB against the rate.
//
// VerifyReplicas uses the same thread. A request reads at most 64 MiB and begins no step after 250 ms; the
// client keeps the position. At most eight requests wait or run, and more get THROTTLING_QUOTA_EXCEEDED.
#include "core/server/upkeep/scrubber.h"

#include <stdlib.h>
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/image_configs.h"
#include "core/server/upkeep/file_watch.h"
#include "core/server/upkeep/replica_check.h"
#include "core/server/replica_manager/replica_internal.h"
#include "core/server/upkeep/upkeep.h"
#include "storage/format/scrub_checkpoint.h"

#define STEP_BYTES_MAX (4 << 20) // read in one step: what a shutdown or a request waits for
#define STEPS_PER_SECOND 2       // not more, because each step reads the batch in front of it again
#define SKIPS_PER_STEP 1024      // replicas with nothing to check
#define STALLED_STEPS_MAX 16     // in a row without progress, before a replica is left for the next pass
#define IDLE_CHECK_MS 1000       // between passes, new settings are noticed within this time
#define START_DELAY_MS 30000     // a broker that has just started has more urgent reads
#define SAVE_EVERY_MS 30000      // work that a crash repeats

struct scrubber {
    struct replica_manager *manager;
    struct task_class class; // of `task` alone
    struct task task;
    struct throttle throttle;
    struct file_watch files; // shares the thread, and runs even if the scrubber is switched off
    mono_us started;         // of the task
    int64_t interval_ms;     // kraft.log.scrub.interval.ms
    uint64_t step_bytes;     // for the next step

    struct scrub_checkpoint at; // the position
    bool restored;              // the checkpoint has been read
    bool unsaved;               // `at` differs from the checkpoint
    mono_us saved;              // when that was written

    struct uuid *topics;             // those left in this pass, the next one last; NULL between passes
    size_t topics_count, topics_cap; // of them
    uint64_t bytes_total;            // of the replicas when the pass began or was resumed
    uint64_t bytes_passed;           // of those before the current one
    struct replica_check check;      // of the current replica; no partition between two
    log_offset bound;                // where its check ends
    uint64_t size, size_checked;     // its bytes
    unsigned stalled_steps;          // in a row

    struct mutex lock;           // guards the rest
    unsigned requests;           // of scrubber_submit
    struct scrubber_stats stats; // for metrics
};

static bool in_pass(const struct scrubber *s)
{
    return s->at.partition >= 0;
}

// A wall clock that was set back starts a pass, too.
static bool is_due(const struct scrubber *s)
{
    time_ms now = node_wall(s->manager->env->node);
    return in_pass(s) || now < s->at.started || now - s->at.started >= s->interval_ms;
}

// ---- the checkpoint -------------------------------------------------------------------------------------

// It is kept in the first directory that is online.
static const char *checkpoint_dir(const struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (replica_manager_dir_is_online(m, i))
            return log_dir_path(m->dirs[i].dir);
    return NULL;
}

static void restore(struct scrubber *s)
{
    const char *dir = checkpoint_dir(s->manager);
    if (dir != NULL)
        (void)scrub_checkpoint_read(s->manager->env->vfs, dir, &s->at);
    s->restored = true;
}

// A failure only costs repeated work after a restart.
static void save(struct scrubber *s)
{
    const char *dir = s->unsaved ? checkpoint_dir(s->manager) : NULL;
    if (dir != NULL && scrub_checkpoint_write(s->manager->env->vfs, dir, &s->at) == 0)
        s->unsaved = false;
}

// ---- a pass, on the pool --------------------------------------------------------------------------------

static void plan_replica(void *data, struct partition *p)
{
    struct scrubber *s = data;
    mutex_lock(&p->lock);
    uint64_t size = p->log != NULL ? plog_size(p->log) : 0;
    mutex_unlock(&p->lock);
    int order = memcmp(&p->topic_id, &s->at.topic_id, sizeof p->topic_id);
    s->bytes_total += size;
    if (order < 0 || (order == 0 && p->index < s->at.partition)) {
        s->bytes_passed += size;
        return;
    }
    if (size == 0 || (s->topics_count > 0 && uuid_equal(s->topics[s->topics_count - 1], p->topic_id)))
        return; // the partitions of a topic come in a row
    if (s->topics_count == s->topics_cap) {
        s->topics_cap *= 2;
        s->topics = mem_realloc(s->topics, s->topics_cap * sizeof *s->topics);
    }
    s->topics[s->topics_count++] = p->topic_id;
}

static int by_id_descending(const void *a, const void *b)
{
    return memcmp(b, a, sizeof(struct uuid));
}

static void begin_pass(struct scrubber *s)
{
    struct broker *b = s->manager->env->broker;
    if (in_pass(s))
        log_info(b->log, "scrubber", "resuming a pass", "partition=%d offset=%lld", s->at.partition,
                 (long long)s->at.offset);
    else
        s->at = (struct scrub_checkpoint){.started = node_wall(b->node), .completed = s->at.completed};
    s->bytes_total = s->bytes_passed = 0;
    s->topics_cap = 16;
    s->topics = mem_alloc(s->topics_cap * sizeof *s->topics);
    replica_manager_each(s->manager, plan_replica, s);
    qsort(s->topics, s->topics_count, sizeof *s->topics, by_id_descending);
}

static void end_pass(struct scrubber *s)
{
    struct broker *b = s->manager->env->broker;
    s->at =
        (struct scrub_checkpoint){.started = s->at.started, .completed = node_wall(b->node), .partition = -1};
    mem_free(s->topics);
    s->topics = NULL;
    log_info(b->log, "scrubber", "completed a pass", "ms=%lld", (long long)(s->at.completed - s->at.started));
}

// The first replica at or after the position, which moves there. NULL: there is none.
static struct partition *find_next(struct scrubber *s)
{
    struct replica_manager *m = s->manager;
    for (; s->topics_count > 0; s->topics_count--) {
        struct uuid id = s->topics[s->topics_count - 1];
        if (!uuid_equal(id, s->at.topic_id)) {
            s->at.topic_id = id;
            s->at.partition = 0;
            s->at.offset = 0;
        }
        struct partition *p = NULL;
        mutex_lock(&m->lock);
        const struct topic_replicas *t = hmap_get_uuid(&m->topics, id);
        for (partition_id i = s->at.partition; t != NULL && p == NULL && i < t->slots_count; i++)
            p = t->slots[i] != NULL ? partition_ref(t->slots[i]) : NULL;
        mutex_unlock(&m->lock);
        if (p != NULL) {
            s->at.offset = p->index == s->at.partition ? s->at.offset : 0;
            s->at.partition = p->index;
            return p;
        }
    }
    return NULL;
}

// Newer records are left for the next pass, so that a busy log cannot hold it up. A log that is not loaded
// has not been written since the start.
static void begin_replica(struct scrubber *s, struct partition *p)
{
    s->check.partition = p;
    s->bound = 0;
    s->stalled_steps = 0;
    mutex_lock(&p->lock);
    if (p->log != NULL && !log_dir_is_offline(plog_dir(p->log))) {
        s->size = plog_size(p->log);
        log_offset end = plog_is_loaded(p->log) ? plog_active_base(p->log) : plog_end_offset(p->log);
        end = plog_recovery_point(p->log) > end ? plog_recovery_point(p->log) : end;
        s->bound = end > plog_start_offset(p->log) ? end : 0;
    }
    mutex_unlock(&p->lock);
}

static void end_replica(struct scrubber *s)
{
    replica_check_end(&s->check);
    s->bytes_passed += s->size;
    s->size = s->size_checked = 0;
    s->at.partition++;
    s->at.offset = 0;
}

static void log_failure(struct scrubber *s, const char *reason)
{
    struct partition *p = s->check.partition;
    mutex_lock(&p->lock);
    log_warn(s->manager->env->log, "scrubber", "cannot check a replica", "log=%s-%d offset=%lld reason=%s",
             p->log != NULL ? plog_topic(p->log) : "", p->index, (long long)s->at.offset, reason);
    mutex_unlock(&p->lock);
}

static void check_replica(struct scrubber *s, struct scrubber_stats *gained)
{
    struct plog_check_args args = {.from = s->at.offset, .bound = s->bound, .max_bytes = s->step_bytes};
    struct plog_check_result result;
    struct errmsg why = {""};
    int16_t error = replica_check_step(&s->check, args, &result, &why);
    if (error == KE_NONE) {
        s->stalled_steps = result.next > s->at.offset ? 0 : s->stalled_steps + 1;
        s->at.offset = result.next > s->at.offset ? result.next : s->at.offset;
        s->size_checked += result.bytes;
        gained->bytes = (int64_t)result.bytes;
    } else if (error == KE_KAFKA_STORAGE_ERROR) {
        log_failure(s, why.text);
        gained->errors = 1;
    }
    if (error != KE_NONE || s->at.offset >= s->bound || s->stalled_steps == STALLED_STEPS_MAX)
        end_replica(s);
}

static void advance(struct scrubber *s, struct scrubber_stats *gained)
{
    for (unsigned skips = 0; s->check.partition == NULL; skips++) {
        if (skips == SKIPS_PER_STEP)
            return;
        struct partition *p = find_next(s);
        if (p == NULL) {
            end_pass(s);
            gained->passes = 1;
            return;
        }
        begin_replica(s, p);
        if (s->at.offset >= s->bound)
            end_replica(s);
    }
    check_replica(s, gained);
}

static void publish(struct scrubber *s, const struct scrubber_stats *gained)
{
    uint64_t done = s->bytes_passed + (s->size_checked < s->size ? s->size_checked : s->size);
    mutex_lock(&s->lock);
    s->stats.bytes += gained->bytes;
    s->stats.passes += gained->passes;
    s->stats.errors += gained->errors;
    s->stats.progress = in_pass(s) && done < s->bytes_total ? (double)done / (double)s->bytes_total : 1;
    s->stats.completed = s->at.completed;
    mutex_unlock(&s->lock);
}

static struct task_next step(struct task *t)
{
    struct scrubber *s = LIST_ENTRY(t, struct scrubber, task);
    struct scrubber_stats gained = {0};
    if (!s->restored)
        restore(s);
    if (is_due(s)) {
        if (s->topics == NULL)
            begin_pass(s);
        advance(s, &gained);
        s->unsaved = true;
    }
    mono_us now = node_clock(s->manager->env->node);
    if (!in_pass(s) || now - s->saved >= SAVE_EVERY_MS * 1000ULL) {
        save(s);
        s->saved = now;
    }
    publish(s, &gained);
    struct task_next next = {.outcome = TASK_AGAIN, .rest_ms = 1, .cost = s->check.cost};
    s->check.cost = 0;
    return next;
}

// ---- on the loop ----------------------------------------------------------------------------------------

// False: the scrubber is switched off.
static bool read_settings(struct scrubber *s)
{
    struct broker *b = s->manager->env->broker;
    const struct image *image = broker_image(b);
    struct config_chain chain =
        image_configs(image, b->settings.config, b->settings.id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    int64_t rate = config_resolve_long(&chain, CONFIG_KIND_BROKER, "kraft.log.scrub.bytes.per.second");
    s->interval_ms = config_resolve_long(&chain, CONFIG_KIND_BROKER, "kraft.log.scrub.interval.ms");
    image_unref(image);
    throttle_set_rate(&s->throttle, rate);
    int64_t bytes = rate / STEPS_PER_SECOND;
    s->step_bytes = bytes < STEP_BYTES_MAX ? (uint64_t)bytes + 1 : STEP_BYTES_MAX;
    return rate > 0;
}

static bool has_work(struct scrubber *s)
{
    if (s->restored)
        return is_due(s);
    int64_t delay_ms = s->interval_ms < START_DELAY_MS ? s->interval_ms : START_DELAY_MS;
    mutex_lock(&s->manager->lock);
    bool any = hmap_count(&s->manager->topics) > 0;
    mutex_unlock(&s->manager->lock);
    return any && node_now(s->manager->env->scheduler->loop) >= s->started + (mono_us)delay_ms * 1000;
}

static struct task_next prepare(struct task *t)
{
    struct scrubber *s = LIST_ENTRY(t, struct scrubber, task);
    return read_settings(s) && has_work(s) ? task_next(TASK_AGAIN) : task_later(IDLE_CHECK_MS);
}

// ---- life -----------------------------------------------------------------------------------------------

struct scrubber *scrubber_create(struct replica_manager *m)
{
    struct scrubber *s = mem_zalloc(sizeof *s);
    s->manager = m;
    task_class_init(&s->class, m->env->scheduler,
                    (struct task_class){.prepare = prepare,
                                        .step = step,
                                        .pool = pool_create(m->env->node, POOL_SCRUBBER),
                                        .throttle = &s->throttle});
    file_watch_init(&s->files, m, s->class.pool);
    s->at.partition = -1;
    s->stats.progress = 1;
    throttle_init(&s->throttle);
    mutex_init(&s->lock, LOCK_SCRUBBER);
    return s;
}

void scrubber_start(struct scrubber *s)
{
    s->started = s->saved = node_now(s->manager->env->scheduler->loop);
    task_wake_after(&s->class, &s->task, IDLE_CHECK_MS);
    file_watch_start(&s->files);
}

void scrubber_destroy(struct scrubber *s)
{
    save(s);
    partition_unref(s->check.partition); // a log that is still loaded is closed like any other
    file_watch_fini(&s->files);
    mem_free(s->topics);
    throttle_fini(&s->throttle);
    mutex_fini(&s->lock);
    mem_free(s);
}

struct scrubber_stats scrubber_stats(struct scrubber *s)
{
    mutex_lock(&s->lock);
    struct scrubber_stats stats = s->stats;
    mutex_unlock(&s->lock);
    return stats;
}

bool scrubber_submit(struct scrubber *s, struct node_job *job)
{
    mutex_lock(&s->lock);
    bool accepted = s->requests < SCRUBBER_REQUESTS_MAX;
    s->requests += accepted;
    mutex_unlock(&s->lock);
    if (accepted)
        node_pool_run(s->class.pool, job);
    return accepted;
}

void scrubber_release(struct scrubber *s)
{
    mutex_lock(&s->lock);
    s->requests--;
    mutex_unlock(&s->lock);
}
