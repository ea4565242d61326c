// SPDX-License-Identifier: Apache-2.0
// Appends a shard's journal to its partition and releases the answers that have become committed.
//
// All steps of a turn share one append, which asks for its own sync. The host waits for one offset at a time,
// and that wait has no timeout: an answer that gives up does not make the write go away.
#include "core/server/coordinator/host.h"

#include "core/server/broker/data_plane.h"
#include "core/server/partition/partition_query.h"
#include "core/server/request/error_map.h"

#define RETRY_MS 100
#define LINGER_COMMITS 2 // how long unhurried records wait, in times of a commit
#define LINGER_MS_MAX 500

static void stall(struct host *h, int16_t cause)
{
    const struct coordinator *c = h->loop->coordinator;
    bool deposed = cause == KE_NOT_LEADER_OR_FOLLOWER;
    if (!h->stalled && !deposed && h->log_end > 0)
        log_warn(c->broker->log, c->type->name,
                 "the coordinator cannot write and refuses changes until it can",
                 "topic=%s partition=%d error=%s", c->type->topic, h->index, kafka_error_name(cause));
    host_begin_step(h);
    h->stalled = deposed ? KE_NOT_COORDINATOR : KE_COORDINATOR_NOT_AVAILABLE;
    for (struct list_node *n; (n = list_first(&h->waiting));)
        visit_finish(LIST_ENTRY(n, struct visit, call.link), h->stalled);
    LIST_FOR_EACH_SAFE(it, &h->shard->held)
    {
        struct visit *v = LIST_ENTRY(it, struct visit, call.link);
        if (v->call.awaits) { // the timer that limits its wait stands still now
            h->shard->bytes -= (int64_t)v->call.held_bytes;
            visit_finish(v, h->stalled);
        }
    }
    host_retry_after(h, RETRY_MS);
}

static bool is_under_min_isr(struct partition *p)
{
    struct partition_snapshot s = partition_snapshot(p);
    return s.role == REPLICA_LEADER && s.under_min_isr;
}

bool host_can_write(struct host *h)
{
    if (!h->stalled && is_under_min_isr(h->partition))
        stall(h, KE_NOT_ENOUGH_REPLICAS);
    return !h->stalled;
}

// ---- waiting for the commit

static void release_committed(struct host *h)
{
    h->committed = h->awaited;
    LIST_FOR_EACH_SAFE(it, &h->waiting)
    {
        struct visit *v = LIST_ENTRY(it, struct visit, call.link);
        if (v->call.position <= h->committed)
            visit_finish(v, v->call.error);
    }
    host_start_actions(h);
    host_trim(h);
}

// Returns the error of a wait that has ended.
static int16_t check_wait(struct host *h)
{
    if (h->wait.active)
        return KE_NONE;
    int16_t error = h->wait.ack.error;
    if (error == KE_NONE)
        release_committed(h);
    return error;
}

// Under load, the newest record belongs to a later sync than the oldest. A wait for the log end would hold
// back the answers of the earlier sync until the later one has ended. So the host waits for all that is below
// the high watermark, or else for the oldest record alone. This only chooses the position: the wait decides
// whether it is committed.
static uint64_t next_awaited(const struct host *h)
{
    uint64_t open = h->written - h->committed;
    if (open == 1)
        return h->written;
    log_offset above = h->log_end - partition_snapshot(h->partition).high_watermark;
    if (above <= 0)
        return h->written;
    return (uint64_t)above < open ? h->written - (uint64_t)above : h->committed + 1;
}

// Each position has one offset. Records of other writers would make this too high, which is safe.
static log_offset offset_at(const struct host *h, uint64_t position)
{
    return h->log_end - 1 - (log_offset)(h->written - position);
}

static int16_t start_wait(struct host *h)
{
    int16_t error = KE_NONE;
    while (error == KE_NONE && !h->wait.active && h->committed < h->written) {
        h->awaited = next_awaited(h);
        h->wait = (struct commit_wait){.ack = {.waiter = &h->waiter,
                                               .partition = h->partition,
                                               .last_offset = offset_at(h, h->awaited),
                                               .epoch = h->epoch},
                                       .replicate = true,
                                       .flush = h->sync_position > h->committed,
                                       .accept_small_isr = true};
        h->wait_began = host_now(h);
        commit_wait_start(&h->wait);
        error = check_wait(h);
    }
    return error;
}

static void wake_cb(struct waiter *w)
{
    struct host *h = LIST_ENTRY(w, struct host, waiter);
    if (!h->wait.active)
        return;
    commit_wait_poll(&h->wait);
    h->commit_ms = host_now(h) - h->wait_began;
    int16_t error = check_wait(h);
    if (error == KE_NONE)
        error = start_wait(h);
    if (error != KE_NONE)
        stall(h, error);
}

void host_cancel_wait(struct host *h)
{
    commit_wait_cancel(&h->wait);
    commit_wait_cancel(&h->trim.wait);
}

// ---- appending

static void files_work(struct node_job *j)
{
    struct host *h = LIST_ENTRY(j, struct host, files.job);
    time_ms now = node_wall(h->loop->coordinator->broker->node);
    h->files.err = partition_prepare_append(h->files.partition, h->files.header, now);
}

static void files_done(struct node_job *j)
{
    struct host *h = LIST_ENTRY(j, struct host, files.job);
    struct list visits;
    list_init(&visits);
    list_splice_tail(&visits, &h->files.visits);
    partition_unref(h->files.partition);
    h->files.partition = NULL;
    if (h->shard && h->files.err)
        stall(h, (int16_t)error_map(h->files.err));
    else if (h->shard)
        host_flush(h);
    for (struct list_node *n; (n = list_pop(&visits));)
        host_accept(h, LIST_ENTRY(n, struct visit, call.link));
}

static void start_files_job(struct host *h, const uint8_t *batch)
{
    memcpy(h->files.header, batch, sizeof h->files.header);
    h->files.partition = partition_ref(h->partition);
    h->files.job = (struct node_job){.work = files_work, .done = files_done, .loop = host_loop(h)};
    node_pool_run(partition_files_pool(h->partition), &h->files.job);
}

// Batches that wait for the files job stay in the journal.
static int16_t append_journal(struct host *h)
{
    struct journal *journal = &h->shard->journal;
    struct batch_iter it = batch_iter_of(journal_batches(journal));
    struct wake_list wakes = {.count = 0};
    int16_t error = journal->failed ? KE_RECORD_LIST_TOO_LARGE : KE_NONE;
    size_t appended = 0;
    uint64_t sync_position = h->sync_position;
    while (error == KE_NONE && !h->files.partition && batch_iter_next(&it)) {
        struct append_entry e = {.batch = (uint8_t *)it.batch,
                                 .size = it.size,
                                 .admitted = true,
                                 .acks = -1,
                                 .only_in_epoch = true,
                                 .epoch = h->epoch};
        struct append_entry *rest = &e;
        partition_try_append(h->partition, &rest, data_plane_wall(h->loop->data->data), &wakes);
        if (rest) {
            start_files_job(h, it.batch);
            break;
        }
        error = e.error;
        if (error != KE_NONE)
            break;
        appended += it.size;
        h->written += (uint64_t)batch_count(it.batch);
        h->log_end = e.last_offset + 1;
        if (e.flush_due)
            h->sync_position = h->written;
    }
    wake_list_send(&wakes);
    // A wait asks for a sync as it starts. That is too late for records behind a running wait: when that
    // ends, the disk has begun its next sync without them.
    if (h->wait.active && h->sync_position > sync_position)
        partition_want_flush(h->partition);
    journal_consume(journal, appended);
    return error;
}

void host_flush(struct host *h)
{
    const struct coordinator *c = h->loop->coordinator;
    h->flush_at = 0;
    h->shard->unhurried = 0;
    int16_t error = append_journal(h);
    if (error == KE_RECORD_LIST_TOO_LARGE) {
        log_error(c->broker->log, c->type->name,
                  "a change exceeds the maximum batch size; it is dropped and the coordinator reloads",
                  "topic=%s partition=%d", c->type->topic, h->index);
        host_unload(h, KE_COORDINATOR_NOT_AVAILABLE);
        host_retry_after(h, RETRY_MS);
        return;
    }
    int16_t wait_error = start_wait(h);
    if (error == KE_NONE)
        error = wait_error;
    if (error == KE_NONE && h->stalled && is_under_min_isr(h->partition))
        error = KE_NOT_ENOUGH_REPLICAS;
    if (error != KE_NONE) {
        stall(h, error);
    } else if (h->stalled && !h->files.partition) {
        host_begin_step(h);
        h->stalled = KE_NONE;
        host_arm_timer(h);
    }
}

static void flush_cb(struct node_task *t)
{
    struct host *h = LIST_ENTRY(t, struct host, flush);
    h->flush_posted = false;
    if (h->shard)
        host_flush(h);
}

// A producer often begins its next transaction just after the last is complete. If the record of the
// completion had begun a sync of its own, the next record would wait for that sync and then for another. So
// in a synced log, records that nothing waits for stay in the journal for a while. The while follows the time
// of a commit, since that is all there is to gain, and a failover meanwhile repeats the work that they
// record.
static int64_t linger_ms(const struct host *h)
{
    struct shard *s = h->shard;
    bool is_synced = h->sync_position == h->written;
    if (!is_synced || s->unhurried == 0 || s->journal.position - h->written > s->unhurried ||
        !list_is_empty(&s->actions))
        return 0;
    return LINGER_COMMITS * h->commit_ms < LINGER_MS_MAX ? LINGER_COMMITS * h->commit_ms : LINGER_MS_MAX;
}

void host_flush_soon(struct host *h)
{
    int64_t ms = linger_ms(h);
    if (ms > 0) {
        h->flush_at = h->flush_at != 0 ? h->flush_at : host_now(h) + ms;
        return;
    }
    if (!h->flush_posted)
        node_loop_post(host_loop(h), &h->flush);
    h->flush_posted = true;
}

void host_init_writer(struct host *h)
{
    h->flush.run = flush_cb;
    list_init(&h->files.visits);
    h->waiter.home = &h->loop->data->data->woken;
    h->waiter.wake = wake_cb;
}
