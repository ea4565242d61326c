// SPDX-License-Identifier: Apache-2.0
// Keeps a task for each tiered partition that this broker leads and for each deleted head, and runs their
// steps.
//
// Once a second a scan looks at the logs. It has a thread of its own, so that the backlog is still measured
// while every other thread waits for the store.
#include "core/server/tier/tier_priv.h"

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/config/pools.h"
#include "core/recovery/generation.h"
#include "core/server/partition/image_configs.h"
#include "core/server/replica_manager/replica_manager.h"

#define THREADS_MAX 256 // of the pool, whatever the configuration says

struct tier_scan {
    struct task scheduled;
    struct tier *tier;
    size_t count;
    struct scan_item {
        struct tier_task *task; // only its key is read
        log_offset upload_from; // in: the head's end
        log_offset start;       // in: the head's start; INT64_MAX without objects
        struct plog_backlog backlog;
        bool has_work;
    } items[];
};

static struct slice key_bytes(const struct tier_key *key)
{
    return slice_of(key, sizeof *key);
}

static int64_t setting(const struct tier *t, const struct image *image, const char *key)
{
    const struct broker_settings *s = &t->broker->settings;
    struct config_chain chain = image_configs(image, s->config, s->id, CONFIG_RESOURCE_BROKER, SLICE_LIT(""));
    return config_resolve_long(&chain, CONFIG_KIND_BROKER, key);
}

// ---- steps ----------------------------------------------------------------------------------------------
static void report_backlog(struct tier_task *task, uint32_t backlog)
{
    atomic_fetch_add(&task->tier->delete_backlog, (int64_t)backlog - task->backlog_reported);
    task->backlog_reported = backlog;
}

static void free_task(struct tier_task *task)
{
    report_backlog(task, 0);
    tier_objects_clear(&task->garbage);
    tier_objects_clear(&task->proposal.fresh);
    tier_objects_clear(&task->proposal.dropped);
    mem_free(task->work.error);
    mem_free(task->cleanup.error);
    mem_free(task);
}

static bool is_idle(struct tier_task *task)
{
    return task_state(&task->scheduled) == TASK_IDLE;
}

static bool is_due(const struct tier_task *task)
{
    return task->state != TIER_FINISHED && tier_now(task->tier) >= task->wake_at;
}

static uint64_t tick_ms(const struct tier *t)
{
    return (uint64_t)(t->interval_ms < TIER_TICK_MS ? t->interval_ms : TIER_TICK_MS);
}

// A pending proposal is committed instead of a step.
static struct task_next step_prepare(struct task *scheduled)
{
    struct tier_task *task = LIST_ENTRY(scheduled, struct tier_task, scheduled);
    if (task->reconfigured)
        task->work.at = 0;
    task->reconfigured = false;
    if (task->state != TIER_COMMITTING) {
        atomic_store(&task->canceled, false);
        return task_next(TASK_AGAIN);
    }
    if (tier_now(task->tier) < task->work.at)
        return (struct task_next){.outcome = TASK_AGAIN, .rest_ms = tick_ms(task->tier)};
    return task_next(TASK_WAIT);
}

static void step_wait(struct task *scheduled)
{
    tier__commit(LIST_ENTRY(scheduled, struct tier_task, scheduled));
}

static struct task_next step_run(struct task *scheduled)
{
    tier__step(LIST_ENTRY(scheduled, struct tier_task, scheduled));
    return task_next(TASK_DONE);
}

static void check_invariants(const struct tier_task *task)
{
    if (task->key.deletion)
        MUST(task->claim == TIER_UNCLAIMED);
    if (task->claim == TIER_UNCLAIMED)
        MUST(task->garbage.count == 0);
    else
        MUST(task->claim_sequence <= task->head.id.sequence);
    if (task->state == TIER_FINISHED || task->key.deletion)
        MUST(task->proposal.fresh.count == 0);
    if (task->state == TIER_COMMITTING && task->key.deletion)
        MUST(remote_id_equal(task->proposal.head.id, task->head.id));
    else if (task->state == TIER_COMMITTING)
        MUST(task->proposal.head.id.sequence > task->head.id.sequence);
}

struct task_next tier__settle(struct tier_task *task)
{
    check_invariants(task);
    task->upload_from = task->head.end;
    task->start = task->head.objects > 0 ? task->head.start : INT64_MAX;
    report_backlog(task, task->garbage.count + (uint32_t)task->key.deletion);
    return task_next(task->state == TIER_COMMITTING ? TASK_AGAIN : is_due(task) ? TASK_LATER : TASK_DONE);
}

static struct task_next step_finish(struct task *scheduled, struct task_next next)
{
    return tier__settle(LIST_ENTRY(scheduled, struct tier_task, scheduled));
}

// ---- the scan -------------------------------------------------------------------------------------------
static struct task_next scan_step(struct task *scheduled)
{
    struct tier_scan *scan = LIST_ENTRY(scheduled, struct tier_scan, scheduled);
    for (struct scan_item *item = scan->items; item < scan->items + scan->count; item++) {
        const struct tier_key *key = &item->task->key;
        struct partition *p = replica_manager_find(scan->tier->broker->replicas, &key->topic, key->index);
        if (!p)
            continue;
        mutex_lock(&p->lock);
        struct tier_view v = tier__view_locked(scan->tier, p, item->upload_from);
        mutex_unlock(&p->lock);
        partition_unref(p);
        item->backlog = v.backlog;
        item->has_work = v.leads && (v.uploadable || v.roll_due || v.cuts || v.log_start > item->start);
    }
    return task_next(TASK_DONE);
}

static void scan_release(struct task *scheduled)
{
    struct tier_scan *scan = LIST_ENTRY(scheduled, struct tier_scan, scheduled);
    scan->tier->scan = NULL;
    mem_free(scan);
}

static struct task_next scan_finish(struct task *scheduled, struct task_next next)
{
    struct tier_scan *scan = LIST_ENTRY(scheduled, struct tier_scan, scheduled);
    struct tier *t = scan->tier;
    for (const struct scan_item *item = scan->items; item < scan->items + scan->count; item++) {
        struct tier_task *task = item->task;
        mutex_lock(&t->lock);
        task->backlog = item->backlog;
        mutex_unlock(&t->lock);
        if (item->has_work && is_idle(task))
            task_wake(&t->steps, &task->scheduled);
    }
    return next;
}

static void start_scan(struct tier *t)
{
    struct tier_scan *scan = mem_zalloc(sizeof *scan + hmap_count(&t->tasks) * sizeof *scan->items);
    scan->tier = t;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->tasks, &at)) != NULL;) {
        struct tier_task *task = slot->value;
        if (!task->key.deletion)
            scan->items[scan->count++] =
                (struct scan_item){task, task->upload_from, task->start, {.due_since = PLOG_NOT_DUE}, false};
    }
    t->scan = scan;
    task_wake(&t->scans, &scan->scheduled);
}

static struct task_next tick(struct task *scheduled)
{
    struct tier *t = LIST_ENTRY(scheduled, struct tier, tick);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->tasks, &at)) != NULL;) {
        struct tier_task *task = slot->value;
        if (is_idle(task) && is_due(task))
            task_wake(&t->steps, &task->scheduled);
        if (!is_idle(task) || task->state != TIER_FINISHED || t->scan)
            continue;
        mutex_lock(&t->lock);
        (void)hmap_remove(&t->tasks, key_bytes(&task->key));
        mutex_unlock(&t->lock);
        free_task(task);
    }
    if (hmap_count(&t->tasks) == 0)
        return task_next(TASK_DONE);
    if (!t->scan)
        start_scan(t);
    return task_later(tick_ms(t));
}

// ---- images ---------------------------------------------------------------------------------------------
static struct tier_task *add_task(struct tier *t, const struct tier_key *key)
{
    struct tier_task *task = mem_zalloc(sizeof *task);
    task->key = *key;
    task->tier = t;
    task->start = INT64_MAX;
    task->backlog.due_since = PLOG_NOT_DUE;
    task->created = tier_now(t);
    mutex_lock(&t->lock);
    (void)hmap_put(&t->tasks, key_bytes(&task->key), task);
    mutex_unlock(&t->lock);
    if (task_state(&t->tick) == TASK_IDLE)
        task_wake_after(&t->ticks, &t->tick, tick_ms(t));
    return task;
}

static struct tier_task *wake(struct tier *t, const struct tier_key *key, bool create)
{
    struct tier_task *task = hmap_get(&t->tasks, key_bytes(key));
    if (!task && create)
        task = add_task(t, key);
    if (task)
        task_wake(&t->steps, &task->scheduled);
    return task;
}

static bool asks_for_tiering(const struct image *image, const struct image_topic *topic)
{
    bool on = false;
    struct slice value =
        image_config_value(image, CONFIG_RESOURCE_TOPIC, topic_name(topic), SLICE_LIT(TIER_ENABLE_KEY));
    return !slice_is_null(value) && config_read_bool(value, &on) && on;
}

// `elected`: this broker has just become the leader. After a restore of the metadata, a topic may have lost
// both its head and its keys, so each new leader looks once.
static void consider(struct tier *t, const struct image *image, struct uuid id, partition_id index,
                     bool elected)
{
    const struct image_topic *topic = image_topic(image, id);
    const struct image_partition *p = topic ? topic_partition(topic, index) : NULL;
    bool leads = p && p->leader == t->broker->settings.id,
         has_section = tier_section(image, id, index) != NULL;
    struct tier_key key = {id, index, 0};
    struct tier_task *task = hmap_get(&t->tasks, key_bytes(&key));
    if (task && task->leads && !leads)
        atomic_store(&task->canceled, true);
    task = wake(t, &key,
                leads &&
                    (has_section || asks_for_tiering(image, topic) || (elected && generation_of(image) > 0)));
    if (task)
        task->leads = leads;
    struct remote_head last;
    (void)wake(t, &(struct tier_key){id, index, 1},
               has_section && tier_deleted_head_of(image, id, index, &last));
}

// Turning off needs no store, so it waits neither for a call to it nor for the pause after a failure.
static void reconfigure(struct tier *t, const struct image *image, const struct image_topic *topic,
                        partition_id index)
{
    struct tier_task *task = hmap_get(&t->tasks, key_bytes(&(struct tier_key){topic_id(topic), index, 0}));
    if (task) {
        task->reconfigured = true;
        if (!asks_for_tiering(image, topic))
            atomic_store(&task->canceled, true);
    }
    consider(t, image, topic_id(topic), index, false);
}

static void follow_config(struct tier *t, const struct image *image, const struct delta_config *c)
{
    struct private_section s;
    if (private_section_parse(PRIVATE_TIER, c->type, c->name, &s)) {
        tier__lease_wake(t->lease, true);
        consider(t, image, s.topic, s.index, false);
    }
    if (private_section_parse(PRIVATE_STORE, c->type, c->name, &s))
        tier__lease_check_store(t->lease);
    const struct image_topic *topic =
        c->type == CONFIG_RESOURCE_TOPIC ? image_topic_named(image, c->name) : NULL;
    for (partition_id index = 0; topic && index < topic_partition_count(topic); index++)
        reconfigure(t, image, topic, index);
    if (c->type == CONFIG_RESOURCE_BROKER) {
        int64_t rate = setting(t, image, "remote.log.manager.copy.max.bytes.per.second");
        mutex_lock(&t->lock);
        if (rate != t->copy_rate)
            t->copy_free_at = 0;
        t->copy_rate = rate;
        mutex_unlock(&t->lock);
    }
}

void tier_follow(struct tier *t, const struct image_delta *delta)
{
    if (!t || scheduler_is_stopped(&t->scheduler))
        return;
    broker_id self = t->broker->settings.id;
    tier__lease_follow(t->lease, delta);
    for (int64_t i = 0; i < delta->configs_count; i++)
        follow_config(t, delta->to, &delta->configs[i]);
    for (const struct delta_partition *p = delta->partitions;
         p && p < delta->partitions + delta->partitions_count; p++) {
        bool led = p->before && p->before->leader == self, leads = p->after && p->after->leader == self;
        if (led || leads || !p->after)
            consider(t, delta->to, topic_id(p->topic), p->index, leads && !led);
    }
}

// ---- life -----------------------------------------------------------------------------------------------
struct tier *tier_create(struct broker *b, struct uuid incarnation, struct node_loop *loop,
                         struct controller_channel *channel)
{
    if (!b->store)
        return NULL;
    struct tier *t = mem_zalloc(sizeof *t);
    t->broker = b;
    t->loop = loop;
    t->channel = channel;
    remote_cluster_name(b->settings.cluster_id, t->cluster);
    t->interval_ms = setting(t, NULL, "remote.log.manager.task.interval.ms");
    t->backoff_ms = setting(t, NULL, "remote.log.manager.task.retry.backoff.ms");
    t->backoff_ms_max = setting(t, NULL, "remote.log.manager.task.retry.backoff.max.ms");
    t->upload_interval_ms = setting(t, NULL, "kraft.remote.log.upload.interval.ms");
    t->sweep_interval_ms = setting(t, NULL, "kraft.remote.log.sweep.interval.ms");
    t->lease_interval_ms = setting(t, NULL, "kraft.remote.log.presence.interval.ms");
    t->deletion_delay_ms = b->settings.file_delete_delay_ms;
    t->copy_rate = setting(t, NULL, "remote.log.manager.copy.max.bytes.per.second");
    int64_t threads = setting(t, NULL, "remote.log.manager.copier.thread.pool.size");
    struct node_pool *pool =
        pool_create_sized(b->node, POOL_TIER, threads < THREADS_MAX ? (unsigned)threads : THREADS_MAX);
    scheduler_init(&t->scheduler, loop);
    // Only the pool limits the steps, so that commits that wait for the controller hold up none.
    task_class_init(&t->steps, &t->scheduler,
                    (struct task_class){.prepare = step_prepare,
                                        .step = step_run,
                                        .finish = step_finish,
                                        .wait = step_wait,
                                        .pool = pool,
                                        .slots = UINT32_MAX});
    task_class_init(&t->scans, &t->scheduler,
                    (struct task_class){.step = scan_step,
                                        .finish = scan_finish,
                                        .release = scan_release,
                                        .pool = pool_create(b->node, POOL_TIER_SCAN)});
    task_class_init(&t->ticks, &t->scheduler, (struct task_class){.prepare = tick});
    list_init(&t->waiting);
    list_init(&t->sent);
    mutex_init(&t->lock, LOCK_TIER);
    hmap_init(&t->tasks, HMAP_SLICE);
    t->lease = tier__lease_create(t, incarnation);
    return t;
}

void tier_stop(struct tier *t)
{
    if (!t)
        return;
    scheduler_stop(&t->scheduler);
    tier__lease_stop(t->lease);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->tasks, &at)) != NULL;)
        atomic_store(&((struct tier_task *)slot->value)->canceled, true);
}

void tier_free(struct tier *t)
{
    if (!t)
        return;
    scheduler_fini(&t->scheduler);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&t->tasks, &at)) != NULL;)
        free_task(slot->value);
    hmap_fini(&t->tasks);
    tier__lease_free(t->lease);
    mutex_fini(&t->lock);
    mem_free(t);
}
