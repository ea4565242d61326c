// SPDX-License-Identifier: Apache-2.0
// A queue for each log directory, and the job that empties it.
#include "core/server/replica_manager/replica_retirement.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/aside/log_aside.h"
#include "storage/undo/kept_log.h"

#define NAME_BYTES (KEPT_TOPIC_BYTES + 16)

struct queued {
    struct list_node link;
    struct retirement retirement; // owns a reference to its partition; its texts are in `name`
    char name[];                  // TOPIC-N, and then the topic of the untaken log
};

// Under the manager's lock.
struct retirement_queue {
    struct node_job job;
    struct replica_manager *manager;
    bool is_running;
    struct list waiting;
    struct hmap names; // of the logs that wait or are in the batch
    log_offset waiting_event,
        running_event; // the oldest of those that wait, and of the batch; INT64_MAX none
};

// ---- one log

static void delete_log(struct replica_manager *m, const struct retirement *r, struct partition_log *log,
                       int64_t delay_ms)
{
    char hex[33], topic[KEPT_TOPIC_BYTES];
    const char *why_stray = r->why_stray;
    replica_random_hex(m, hex);
    if (r->partition->moved && r->partition->mirror != NULL && log_aside_has_tail(log)) {
        why_stray = "log has moved away but has the tail of a failback, kept aside as stray";
        memcpy(hex, STRAY_KEPT_PREFIX, sizeof STRAY_KEPT_PREFIX - 1);
    }
    (void)snprintf(topic, sizeof topic, SLICE_FMT, SLICE_ARG(r->topic));
    struct log_dir *dir = plog_dir(log);
    int64_t bytes = (int64_t)plog_size(log);
    struct errmsg why = {""};
    if ((why_stray ? plog_set_stray(log, hex, &why) : plog_delete_unsynced(log, hex, &why)) != 0)
        log_error(m->env->log, "log", "log could not be deleted", "reason=%s", why.text);
    if (why_stray) {
        log_warn(m->env->log, "log", why_stray, "log=%s-%d dir=%s", topic, r->index, log_dir_path(dir));
        replica_aside_changed(m);
    } else {
        replica_defer_deletion_directory(m, dir, topic, r->index, hex, delay_ms, bytes);
    }
}

// Returns the directory of the log; NULL without one.
static struct log_dir *retire(struct replica_manager *m, const struct retirement *r)
{
    struct partition *p = r->partition;
    struct wake_list wl = {.count = 0};
    mutex_lock(&p->io_lock);
    replica_removed_hand_over(p);
    mutex_lock(&p->lock);
    m->env->keep_for_undo(p, p->state.log_start);
    struct partition_log *log = p->log;
    struct log_dir *dir = log != NULL ? plog_dir(log) : NULL;
    p->log = NULL;
    partition_end_waits_locked(p, partition_check_locked(p, -1, WORK_USE), &wl);
    int64_t delay_ms = p->rules->log->file_delete_delay_ms;
    bool may_be_kept = partition_is_settled(p);
    log_offset watermark = p->state.high_watermark;
    struct log_loss loss = p->loss.state != LOST_LOG_NONE ? p->loss.last : log_loss_none();
    mutex_unlock(&p->lock);
    if (log != NULL) {
        (void)atomic_fetch_sub(&replica_dir_of(m->env, dir)->partitions, 1);
        if (!may_be_kept || !replica_keep_log(m, r->keeping, log, watermark, loss))
            delete_log(m, r, log, delay_ms);
    }
    mutex_unlock(&p->io_lock);
    wake_list_send(&wl);
    return dir;
}

void replica_retire_now(struct replica_manager *m, const struct retirement *r)
{
    (void)retire(m, r);
}

static void keep_as_it_began(struct log_dir *dir, const struct retirement *r)
{
    char topic[KEPT_TOPIC_BYTES];
    (void)snprintf(topic, sizeof topic, SLICE_FMT, SLICE_ARG(r->topic));
    struct kept_log_name name = {r->keeping.event, r->topic_id, topic, r->index};
    if (kept_log_exists(dir, &name))
        return;
    if (r->untaken.topic != NULL)
        (void)kept_log_pass_on(dir, &r->untaken, &name); // the review reports what is missing
    else
        (void)kept_log_describe(dir, &name, &(struct kept_log_offsets){0}, NULL);
}

// True: it had one.
static bool clear_watermark(struct partition *p)
{
    mutex_lock(&p->lock);
    bool had = p->log != NULL && plog_high_watermark(p->log) > 0;
    if (had)
        plog_set_high_watermark(p->log, 0);
    mutex_unlock(&p->lock);
    return had;
}

// ---- batches

// The checkpoints know a log only by its name. If one outlasts the log, a start after a crash takes a newer
// topic of that name for lost. A failed checkpoint does not stop the deletion, which may free a full disk or
// the last descriptors, so it is written again afterwards. A failed sync takes the directory offline.
static void retire_batch(struct replica_manager *m, struct log_dir *dir, struct list *batch)
{
    bool has_cleared = false;
    LIST_FOR_EACH(it, batch)
    {
        struct partition *p = LIST_ENTRY(it, struct queued, link)->retirement.partition;
        has_cleared |= p != NULL && clear_watermark(p);
    }
    bool is_checkpoint_stale = has_cleared && log_dir_checkpoint_hw(dir, NULL) != 0;
    LIST_FOR_EACH(it, batch)
    {
        const struct retirement *r = &LIST_ENTRY(it, struct queued, link)->retirement;
        struct log_dir *own = r->partition != NULL ? retire(m, r) : NULL;
        if (r->partition == NULL)
            keep_as_it_began(dir, r);
        else if (own != NULL && own != dir) // a move between directories has just ended
            (void)log_dir_sync_retired(own, NULL);
    }
    if (!log_dir_is_offline(dir))
        (void)log_dir_sync_retired(dir, NULL);
    // With postponed replicas, the thread that applies images would otherwise write the checkpoints.
    if (is_checkpoint_stale || replica_manager_has_postponed(m))
        (void)log_dir_checkpoint(dir, NULL);
}

// False: nothing waits, and the job is over.
static bool take_batch(struct retirement_queue *q, struct list *batch)
{
    list_init(batch);
    mutex_lock(&q->manager->lock);
    list_splice_tail(batch, &q->waiting);
    q->running_event = q->waiting_event;
    q->waiting_event = INT64_MAX;
    q->is_running = !list_is_empty(batch);
    mutex_unlock(&q->manager->lock);
    return !list_is_empty(batch);
}

static void free_names(struct retirement_queue *q, struct list *batch)
{
    for (struct list_node *n; (n = list_pop(batch)) != NULL;) {
        struct queued *entry = LIST_ENTRY(n, struct queued, link);
        mutex_lock(&q->manager->lock);
        if (hmap_get(&q->names, slice_str(entry->name)) == entry)
            (void)hmap_remove(&q->names, slice_str(entry->name));
        mutex_unlock(&q->manager->lock);
        partition_unref(entry->retirement.partition);
        mem_free(entry);
    }
    atomic_store(&q->manager->has_freed_names, true);
}

static void work(struct node_job *job)
{
    struct retirement_queue *q = LIST_ENTRY(job, struct retirement_queue, job);
    struct replica_manager *m = q->manager;
    for (struct list batch; take_batch(q, &batch); free_names(q, &batch))
        retire_batch(m, m->dirs[q - m->retirements].dir, &batch);
}

// ---- the queues

void replica_retirements_init(struct replica_manager *m)
{
    unsigned count = m->env->settings->log_dirs_count;
    m->retirements = mem_calloc(count, sizeof *m->retirements);
    for (struct retirement_queue *q = m->retirements; q < m->retirements + count; q++) {
        *q = (struct retirement_queue){
            .job.work = work, .manager = m, .waiting_event = INT64_MAX, .running_event = INT64_MAX};
        list_init(&q->waiting);
        hmap_init_for_peers(&q->names, HMAP_SLICE);
    }
}

void replica_retirements_fini(struct replica_manager *m)
{
    for (struct retirement_queue *q = m->retirements; q < m->retirements + m->dirs_count; q++) {
        work(&q->job);
        hmap_fini(&q->names);
    }
    mem_free(m->retirements);
}

static struct slice format_name(struct slice topic, partition_id index, char out[NAME_BYTES])
{
    (void)snprintf(out, NAME_BYTES, SLICE_FMT "-%d", SLICE_ARG(topic), index);
    return slice_str(out);
}

void replica_retire_later(struct replica_manager *m, struct log_dir *dir, const struct retirement *r)
{
    char text[NAME_BYTES];
    struct retirement_queue *q = &m->retirements[replica_dir_of(m->env, dir) - m->dirs];
    struct slice name = format_name(r->topic, r->index, text);
    size_t untaken_bytes = r->untaken.topic != NULL ? strlen(r->untaken.topic) + 1 : 0;
    log_offset event = untaken_bytes > 0 ? r->untaken.event : r->keeping.event;
    struct queued *entry = mem_zalloc(sizeof *entry + name.len + 1 + untaken_bytes);
    memcpy(entry->name, text, name.len);
    entry->retirement = *r;
    if (untaken_bytes > 0)
        entry->retirement.untaken.topic = memcpy(entry->name + name.len + 1, r->untaken.topic, untaken_bytes);
    entry->retirement.topic = slice_of(entry->name, r->topic.len < name.len ? r->topic.len : name.len);
    entry->retirement.partition = r->partition != NULL ? partition_ref(r->partition) : NULL;
    mutex_lock(&m->lock);
    list_add_tail(&q->waiting, &entry->link);
    (void)hmap_remove(&q->names, name); // its key belongs to an earlier entry
    (void)hmap_put(&q->names, slice_str(entry->name), entry);
    if (event >= 0 && event < q->waiting_event)
        q->waiting_event = event;
    mutex_unlock(&m->lock);
}

void replica_retirements_start(struct replica_manager *m)
{
    for (unsigned i = 0; i < m->dirs_count; i++) {
        struct retirement_queue *q = &m->retirements[i];
        mutex_lock(&m->lock);
        bool starts = !q->is_running && !list_is_empty(&q->waiting);
        q->is_running |= starts;
        mutex_unlock(&m->lock);
        if (starts)
            node_pool_run(m->dirs[i].files_pool, &q->job);
    }
}

bool replica_is_retiring(struct replica_manager *m, struct slice topic, partition_id index)
{
    char text[NAME_BYTES];
    bool found = false;
    mutex_lock(&m->lock);
    for (unsigned i = 0; i < m->dirs_count && !found; i++) {
        const struct hmap *names = &m->retirements[i].names;
        found = hmap_count(names) > 0 && replica_manager_dir_is_online(m, i) &&
                hmap_get(names, format_name(topic, index, text)) != NULL;
    }
    mutex_unlock(&m->lock);
    return found;
}

log_offset replica_retired_up_to(struct replica_manager *m)
{
    log_offset oldest = INT64_MAX;
    mutex_lock(&m->lock);
    for (unsigned i = 0; i < m->dirs_count; i++) {
        const struct retirement_queue *q = &m->retirements[i];
        log_offset own = q->running_event < q->waiting_event ? q->running_event : q->waiting_event;
        oldest = own < oldest && replica_manager_dir_is_online(m, i) ? own : oldest;
    }
    mutex_unlock(&m->lock);
    return oldest == INT64_MAX ? oldest : oldest - 1;
}
