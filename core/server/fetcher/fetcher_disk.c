// SPDX-License-Identifier: Apache-2.0
// A fetcher's work that waits for the disk: loading, new files, truncation, checkpoints and flushes.
// A restart at the remote end also waits for the store.
#include "core/server/broker/data_plane.h"
#include "core/server/upkeep/upkeep.h"
#include "core/server/fetcher/fetcher.h"

#include "core/base/mem.h"
#include "core/server/partition/tier/partition_tier_resync.h"
#include "core/server/upkeep/tier/tier_resyncer.h"

#define COPIED_BYTES_MAX (16U << 20) // of a fetcher's records that wait for new files, beyond one partition's
#define DISK_WAIT_MS 200             // a Kafka leader's other partitions wait this long for a slow disk task
#define TIER_RESYNC_PAUSE_US 30000000 // before a follower that can do without the store tries it again

// It may outlive its fetcher. The partition checks the epoch, so an abandoned task does no harm.
struct disk_task {
    struct followed *owner;        // NULL once abandoned
    struct partition *partition;   // one reference
    struct errmsg failure;         // empty on success
    struct node *node;             // for the clock
    struct node_job job;           // carries out `action`
    struct follower_position at;   // where `action` was decided
    struct follower_action action; // its records are in `records`
    struct waiter waiter;          // woken by the flush
    struct list_node due_link;     // in the fetcher's `flushes_due`
    struct list_node awaited_link; // in its `awaited`
    struct partition_ack flush;    // waits for the flush
    bool is_waiting;               // the partition has `flush`
    uint8_t records[];             // a copy, since the response is gone after the turn
};

static void await(struct disk_task *t)
{
    struct fetcher *f = t->owner->fetcher;
    if (list_is_empty(&f->awaited))
        node_timer_start(f->loop, &f->disk_wait, DISK_WAIT_MS);
    list_add_tail(&f->awaited, &t->awaited_link);
}

void fetcher__stop_awaiting(struct fetcher *f)
{
    while (!list_is_empty(&f->awaited))
        list_remove(list_first(&f->awaited));
}

// A Kafka leader does not end a long poll early. A fetch sent without this partition would delay it until
// the poll ends, so the fetch waits for the task instead.
static struct disk_task *task_new(struct followed *e, size_t records_bytes)
{
    struct disk_task *t = mem_alloc(sizeof *t + records_bytes);
    *t = (struct disk_task){.owner = e, .partition = partition_ref(e->partition)};
    if (e->fetcher->stock_leader)
        await(t);
    return t;
}

static void unlist(struct disk_task *t)
{
    struct fetcher *f = t->owner->fetcher;
    list_remove(&t->due_link);
    list_remove(&t->awaited_link);
    if (list_is_empty(&f->awaited))
        node_timer_stop(f->loop, &f->disk_wait);
}

static void disown(struct disk_task *t)
{
    t->owner->fetcher->copied_bytes -= t->action.records.len;
    unlist(t);
    t->owner->task = NULL;
    t->owner = NULL;
}

static void task_free(struct disk_task *t)
{
    partition_unref(t->partition);
    mem_free(t);
}

static void task_finish(struct disk_task *t)
{
    struct followed *e = t->owner;
    if (e) {
        disown(t);
        if (t->failure.text[0])
            followed__retry(e, t->failure.text);
        else if (e->state == FOLLOWED_SYNCING)
            followed__synced(e);
        else
            followed__resume(e);
        fetcher_advance(e->fetcher);
    }
    task_free(t);
}

static void blocking_work(struct node_job *j)
{
    struct disk_task *t = LIST_ENTRY(j, struct disk_task, job);
    struct wake_list wl = {.count = 0};
    if (partition_follow_blocking(t->partition, &t->at, &t->action, node_wall(t->node), &wl, &t->failure) !=
        FOLLOW_FAILED)
        t->failure.text[0] = '\0';
    wake_list_send(&wl);
}

static void blocking_done(struct node_job *j)
{
    task_finish(LIST_ENTRY(j, struct disk_task, job));
}

// Thousands of logs may wait to be loaded, so their records are fetched again instead. Of a restarted log,
// only the first batch cannot be asked for afterwards.
static size_t bytes_to_copy(const struct followed *e, const struct follower_action *a)
{
    if (a->step == FOLLOWER_APPEND)
        return partition_needs_load(e->partition) ? 0 : a->records.len;
    return a->step == FOLLOWER_RESTART && a->records.len > 0 ? batch_size(a->records.data) : 0;
}

bool followed__can_copy(const struct followed *e, const struct follower_action *a)
{
    return a->step != FOLLOWER_APPEND || e->fetcher->copied_bytes < COPIED_BYTES_MAX;
}

void followed__start_blocking(struct followed *e, const struct follower_action *a)
{
    size_t kept = bytes_to_copy(e, a);
    struct disk_task *t = e->task = task_new(e, kept);
    e->fetcher->copied_bytes += kept;
    if (kept > 0)
        memcpy(t->records, a->records.data, kept);
    t->node = e->fetcher->broker->node;
    t->at = e->at;
    if (a->step != FOLLOWER_APPEND) // it may lower the log start
        followed__abandon_saving(e);
    if (a->step == FOLLOWER_RESTART && a->offset < e->saved_start)
        e->saved_start = a->offset; // the restart lowers the checkpoint to the base of the first batch
    t->action = *a;
    t->action.records = slice_of(t->records, kept);
    t->job = (struct node_job){.work = blocking_work, .done = blocking_done, .loop = e->fetcher->loop};
    bool needs_files = a->step == FOLLOWER_APPEND && kept > 0;
    node_pool_run(needs_files ? partition_files_pool(t->partition) : e->fetcher->broker->pool_failover,
                  &t->job);
}

static void tier_resync_work(struct node_job *j)
{
    struct disk_task *t = LIST_ENTRY(j, struct disk_task, job);
    if (partition_tier_resync(t->partition, t->at.epoch, &t->failure) == 0)
        t->failure.text[0] = '\0';
}

static void tier_resync_done(struct node_job *j)
{
    struct disk_task *t = LIST_ENTRY(j, struct disk_task, job);
    if (t->owner && t->failure.text[0])
        t->owner->tier_resync_after = node_now(j->loop) + TIER_RESYNC_PAUSE_US;
    task_finish(t);
}

void followed__start_tier_resync(struct followed *e)
{
    struct disk_task *t = e->task = task_new(e, 0);
    t->at = e->at;
    t->job = (struct node_job){.work = tier_resync_work, .done = tier_resync_done, .loop = e->fetcher->loop};
    node_pool_run(tier_resyncer_pool(e->fetcher->broker->upkeep->resyncer), &t->job);
}

static void checkpoint_work(struct node_job *j)
{
    struct disk_task *t = LIST_ENTRY(j, struct disk_task, job);
    if (partition_persist_log_start(t->partition) != KE_NONE)
        (void)err_set(&t->failure, ERR_IO, "the log start offset cannot be saved");
}

static void checkpoint_done(struct node_job *j)
{
    struct disk_task *t = LIST_ENTRY(j, struct disk_task, job);
    struct followed *e = t->owner;
    if (e) {
        followed__abandon_saving(e);
        if (!t->failure.text[0])
            e->saved_start = t->at.log_start;
    }
    if (e && followed__is_fetched(e)) { // from any other state it resumes later
        if (t->failure.text[0])
            followed__retry(e, t->failure.text);
        else
            followed__report_start(e);
    }
    if (e)
        fetcher_advance(e->fetcher);
    task_free(t);
}

void followed__abandon_saving(struct followed *e)
{
    if (!e->saving)
        return;
    unlist(e->saving);
    e->saving->owner = NULL;
    e->saving = NULL;
}

void followed__save_start(struct followed *e)
{
    if (e->saving)
        return;
    struct disk_task *t = e->saving = task_new(e, 0);
    t->at = e->at;
    t->job = (struct node_job){.work = checkpoint_work, .done = checkpoint_done, .loop = e->fetcher->loop};
    node_pool_run(e->fetcher->broker->pool_short, &t->job);
}

static void flush_done(struct waiter *w)
{
    struct disk_task *t = LIST_ENTRY(w, struct disk_task, waiter);
    if (t->flush.error != KE_NONE)
        (void)err_set(&t->failure, ERR_IO, "the flush failed: %s", kafka_error_name(t->flush.error));
    task_finish(t);
}

// A partition that goes on appending has something to report as soon as any of its new records is durable.
void followed__want_flush(struct followed *e)
{
    struct disk_task *t = e->task;
    if (t == NULL) {
        bool reports_part = e->state == FOLLOWED_SYNCING && e->synced.offset < e->at.log_end;
        t = e->task = task_new(e, 0);
        t->waiter = (struct waiter){.home = &e->fetcher->home->data->woken, .wake = flush_done};
        t->flush = (struct partition_ack){.waiter = &t->waiter,
                                          .partition = t->partition,
                                          .last_offset = reports_part ? e->synced.offset : e->at.log_end - 1,
                                          .epoch = e->at.epoch};
    }
    if (!list_is_linked(&t->due_link))
        list_add_tail(&e->fetcher->flushes_due, &t->due_link);
}

void fetcher__start_flushes(struct fetcher *f)
{
    struct wake_list wl = {.count = 0};
    while (!list_is_empty(&f->flushes_due)) {
        struct disk_task *t = LIST_ENTRY(list_pop(&f->flushes_due), struct disk_task, due_link);
        if (t->is_waiting)
            partition_want_flush(t->partition);
        else if (!partition_await_flush(t->partition, &t->flush))
            waiter_push(&t->waiter, &wl);
        t->is_waiting = true;
    }
    wake_list_send(&wl);
}

void followed__abandon_task(struct followed *e)
{
    struct disk_task *t = e->task;
    disown(t);
    if (!t->flush.waiter)
        return;
    partition_forget_ack(t->partition, &t->flush);
    if (!atomic_load(&t->waiter.pushed))
        task_free(t);
}
