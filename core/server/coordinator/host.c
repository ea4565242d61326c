// SPDX-License-Identifier: Apache-2.0
// Drives one shard: runs its steps, timers and jobs, and queues its answers.
#include "core/server/coordinator/host.h"

#include <stdlib.h>

#include "core/base/mem.h"
#include "core/server/broker/data_plane.h"
#include "core/server/replica_manager/replica_retention.h"

#define LOAD_WAIT_MS 500    // a request waits this long for a load, which usually spares the client a backoff
#define TIMERS_PER_TURN 64  // so that a mass expiry does not hold up the loop
#define SLEEP_MS_MAX 600000 // of the host's timer
#define WALL_JUDGED_MS 1000 // between two calls that take a lock of the whole node
#define JOB_SLICE_US 10000  // jobs take turns on their thread

static struct visit *visit_at(struct list_node *n)
{
    return n ? LIST_ENTRY(n, struct visit, call.link) : NULL;
}

// ---- jobs

struct running_job {
    struct node_job node;
    struct host *host;
    unsigned term;
    struct shard_job *job;
    bool more;
};

static void job_work(struct node_job *j)
{
    struct running_job *r = LIST_ENTRY(j, struct running_job, node);
    struct node *n = r->host->loop->coordinator->broker->node;
    mono_us start = node_clock(n);
    mono_us now = start;
    for (; r->more && r->term == r->host->term && now < start + JOB_SLICE_US; now = node_clock(n))
        r->more = r->job->advance(r->job);
    r->job->spent_us += now - start;
}

static void job_done(struct node_job *j)
{
    struct running_job *r = LIST_ENTRY(j, struct running_job, node);
    struct host *h = r->host;
    if (r->term != h->term) {
        r->job->finish(NULL, r->job);
    } else if (r->more) {
        node_pool_run(h->loop->coordinator->pool, j);
        return;
    } else {
        host_begin_step(h);
        r->job->finish(h->shard, r->job);
        host_end_step(h);
    }
    mem_free(r);
}

static void start_job(struct host *h, struct shard_job *job)
{
    struct running_job *r = mem_alloc(sizeof *r);
    *r = (struct running_job){.node = {.work = job_work, .done = job_done, .loop = host_loop(h)},
                              .host = h,
                              .term = h->term,
                              .job = job,
                              .more = true};
    node_pool_run(h->loop->coordinator->pool, &r->node);
}

// ---- actions

void host_start_actions(struct host *h)
{
    for (struct list_node *n; (n = list_first(&h->shard->actions));) {
        struct shard_action *action = LIST_ENTRY(n, struct shard_action, link);
        if (action->position > h->committed)
            break;
        list_remove(n);
        list_add_tail(&h->actions, n);
        action->host = h;
        action->term = h->term;
        h->loop->coordinator->perform(h->loop->data, action, h->epoch);
    }
}

void coordinator_action_done(struct shard_action *action)
{
    struct host *h = action->host;
    list_remove(&action->link);
    if (action->term != h->term) {
        action->finish(NULL, action);
        return;
    }
    host_begin_step(h);
    action->finish(h->shard, action);
    host_end_step(h);
}

// ---- steps

void host_begin_step(struct host *h)
{
    struct shard *s = h->shard;
    s->image = h->loop->image;
    s->wall = data_plane_wall(h->loop->data->data);
    if (h->stalled) // members cannot renew their sessions now, so none may expire
        h->clock_lag = host_now(h) - s->now;
    s->now = host_now(h) - h->clock_lag;
    if (llabs(s->wall - h->wall_judged) >= WALL_JUDGED_MS) { // also at once after a jump
        s->wall_lead_ms = replica_retention_distrust_ms(h->loop->coordinator->broker->replicas);
        h->wall_judged = s->wall;
    }
}

static void wait_for(struct host *h, struct visit *v, int64_t ms)
{
    v->deadline = host_now(h) + ms;
    if (h->shard && v->call.position > h->written)
        h->shard->unhurried = 0; // this answer waits for them
    list_add_tail(&h->waiting, &v->call.link);
}

static void run_visit(struct host *h, struct visit *v)
{
    visit_run(v, h->shard);
    if (!v->op->writes)
        list_add_tail(&h->shard->answered, &v->call.link);
    else if (!list_is_linked(&v->call.link))
        shard_answer(h->shard, &v->call, KE_NONE);
}

// Most steps leave the size as it is, and touch nothing that is shared.
static void charge(struct host *h, int64_t bytes)
{
    budget_add(h->shard->budget, bytes - h->charged);
    h->charged = bytes;
}

static void make_room(struct host *h)
{
    const struct shard_type *type = h->loop->coordinator->type;
    leftovers_judge(h->shard, type);
    charge(h, h->shard->bytes);
    if (!h->stalled)
        leftovers_forget(h->shard, type);
    charge(h, h->shard->bytes);
}

void host_end_step(struct host *h)
{
    struct shard *s = h->shard;
    shard_end_step(s);
    for (struct visit *v; (v = visit_at(list_pop(&s->resumed)));)
        run_visit(h, v);
    make_room(h);
    if (s->timeouts > 0)
        h->loop->coordinator->timeouts += s->timeouts;
    s->timeouts = 0;
    for (struct visit *v; (v = visit_at(list_pop(&s->answered)));) {
        if (v->call.position <= h->committed)
            visit_finish(v, v->call.error);
        else if (h->stalled)
            visit_finish(v, h->stalled);
        else
            wait_for(h, v, h->loop->coordinator->commit_timeout_ms);
    }
    for (struct list_node *n; (n = list_pop(&s->jobs));)
        start_job(h, LIST_ENTRY(n, struct shard_job, link));
    host_start_actions(h);
    host_trim(h);
    if (s->journal.position > h->written && !h->stalled)
        host_flush_soon(h);
    host_arm_timer(h);
}

void host_accept(struct host *h, struct visit *v)
{
    if (v->op->admit && h->shard && !h->stalled && !journal_is_empty(&h->shard->journal))
        host_flush(h);
    if (v->op->admit && h->shard && !h->stalled && h->files.partition) {
        list_add_tail(&h->files.visits, &v->call.link);
        return;
    }
    if (!h->shard && v->op->skips_loading) {
        visit_finish(v, KE_COORDINATOR_LOAD_IN_PROGRESS);
        return;
    }
    if (!h->shard) {
        wait_for(h, v, LOAD_WAIT_MS);
        host_arm_timer(h);
        return;
    }
    if (v->op->writes && !host_can_write(h)) {
        visit_finish(v, h->stalled);
        return;
    }
    int16_t refusal = (int16_t)(v->op->admit ? visit_admit(v, h->partition) : KE_NONE);
    if (refusal != KE_NONE) {
        visit_finish(v, refusal);
        return;
    }
    host_begin_step(h);
    run_visit(h, v);
    host_end_step(h);
}

// ---- time

void host_arm_timer(struct host *h)
{
    int64_t now = host_now(h);
    int64_t due = h->retry_at != 0 ? h->retry_at : now + SLEEP_MS_MAX;
    if (h->flush_at != 0 && h->flush_at < due)
        due = h->flush_at;
    const struct visit *oldest = visit_at(list_first(&h->waiting));
    if (oldest && oldest->deadline < due)
        due = oldest->deadline;
    if (h->shard && !h->stalled && shard_next_due(h->shard) < due - h->clock_lag)
        due = shard_next_due(h->shard) + h->clock_lag;
    int64_t leftovers_ms = h->shard && !h->stalled ? leftovers_wait_ms(h->shard) : INT64_MAX;
    if (leftovers_ms < due - now)
        due = now + leftovers_ms;
    if (node_timer_running(&h->timer) && h->timer_due <= due)
        return;
    h->timer_due = due;
    node_timer_start(host_loop(h), &h->timer, due > now ? (uint64_t)(due - now) : 0);
}

void host_retry_after(struct host *h, int64_t ms)
{
    h->retry_at = host_now(h) + ms;
    host_arm_timer(h);
}

static void timer_cb(struct node_timer *t)
{
    struct host *h = LIST_ENTRY(t, struct host, timer);
    for (struct visit *v; (v = visit_at(list_first(&h->waiting))) && v->deadline <= host_now(h);)
        visit_finish(v, h->shard ? KE_COORDINATOR_NOT_AVAILABLE : KE_COORDINATOR_LOAD_IN_PROGRESS);
    if (h->retry_at != 0 && h->retry_at <= host_now(h)) {
        h->retry_at = 0;
        if (h->shard)
            host_flush(h);
        else
            host_load(h);
    }
    if (h->flush_at != 0 && h->flush_at <= host_now(h))
        host_flush(h);
    if (h->shard && host_can_write(h)) {
        host_begin_step(h);
        for (int i = 0; i < TIMERS_PER_TURN; i++)
            if (!shard_fire_timer(h->shard))
                break;
        host_end_step(h);
    }
    host_arm_timer(h);
}

// ---- life cycle

struct host *host_create(struct coordinator_loop *l, partition_id index)
{
    struct host *h = mem_zalloc(sizeof *h);
    h->loop = l;
    h->index = index;
    h->timer.fire = timer_cb;
    list_init(&h->waiting);
    list_init(&h->actions);
    host_init_writer(h);
    hmap_put_u64(&l->hosts, (uint64_t)index, h);
    return h;
}

void host_elect(struct host *h, struct partition *p, leader_epoch epoch)
{
    h->partition = p;
    h->epoch = epoch;
    host_load(h);
}

void host_activate(struct host *h, struct shard *loaded, log_offset log_end)
{
    struct broker *b = h->loop->coordinator->broker;
    struct list early;
    list_init(&early);
    list_splice_tail(&early, &h->waiting);
    loaded->config = b->settings.config;
    loaded->log = b->log;
    loaded->budget = b->budget[h->loop->coordinator->type->use];
    loaded->pattern_table = h->loop->coordinator->pattern_table;
    loaded->broker = b->settings.id;
    loaded->partition = h->index;
    node_random(b->node, loaded->random, sizeof loaded->random);
    h->shard = loaded;
    // The end of the loaded log may not be committed yet, so it is awaited like a write.
    h->committed = h->awaited = h->sync_position = 0;
    h->wall_judged = 0;
    h->written = SHARD_POSITION_LOADED;
    h->log_end = h->loaded_end = log_end;
    host_begin_step(h);
    h->loop->coordinator->type->activate(loaded);
    loaded->loaded_bytes = loaded->bytes;
    host_end_step(h);
    host_flush(h);
    for (struct visit *v; (v = visit_at(list_pop(&early)));)
        host_accept(h, v);
}

void host_unload(struct host *h, int16_t error)
{
    h->term++;
    host_cancel_wait(h);
    list_splice_tail(&h->waiting, &h->files.visits);
    if (h->shard) {
        charge(h, 0);
        list_splice_tail(&h->waiting, &h->shard->held);
        h->loop->coordinator->type->destroy(h->shard);
    }
    h->shard = NULL;
    h->stalled = KE_NONE;
    h->retry_at = h->flush_at = 0;
    for (struct visit *v; (v = visit_at(list_first(&h->waiting)));)
        visit_finish(v, error);
}

void host_resign(struct host *h)
{
    const struct coordinator *c = h->loop->coordinator;
    if (h->shard && h->log_end > 0)
        log_info(c->broker->log, c->type->name, "coordinator resigned", "partition=%d epoch=%d", h->index,
                 h->epoch);
    host_unload(h, KE_NOT_COORDINATOR);
    node_timer_stop(host_loop(h), &h->timer);
    partition_unref(h->partition);
    h->partition = NULL;
}
