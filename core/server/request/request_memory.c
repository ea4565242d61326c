// SPDX-License-Identifier: Apache-2.0
// Enforces the requests' share of the memory budget; request_memory.h has the rules.
#include "core/server/request/request_memory.h"

#include "core/base/budget.h"
#include "core/base/chunk.h"

#define SWEEP_MS 10                     // how often connections that hold memory are looked at under pressure
#define SWEEP_IDLE_MS 100               // and without pressure
#define HOLDER_BYTES (16 << 10)         // a connection that holds less is not tracked
#define REVIEW_STEP_BYTES (64 << 10)    // growth of a connection between two reviews
#define CONN_BYTES_MAX (16 << 20)       // a connection that holds more is not read
#define SWEEP_GROWTH_BYTES (4 << 20)    // under pressure: what a loop may add before it defers requests
#define STALL_US (2ULL * 1000000)       // under pressure: how long a large connection may make no progress
#define STALL_BYTES_MIN (256 << 10)     // what counts as large there, and as progress in sending
#define REQUEST_BYTES_MAX (512LL << 20) // one request on any machine: the configs of 50,000 topics
#define SHARED_PIECE_BYTES_MIN (64 << 10) // longer pieces may belong to many responses at once

// ---- the share ------------------------------------------------------------------------------------------

// Not counting the connections that are being closed.
static int64_t used_bytes(const struct request_memory *m)
{
    return atomic_load_explicit(&m->share->used, memory_order_relaxed) - m->leaving;
}

static bool is_over_limit(const struct request_memory *m)
{
    return m->share != NULL && used_bytes(m) > m->share->limit;
}

static bool is_over_ceiling(const struct request_memory *m)
{
    return m->share != NULL && used_bytes(m) > m->share->limit + m->share->limit / 4;
}

static void note_pressure(struct request_memory *m)
{
    m->pressed = m->share != NULL && used_bytes(m) > m->share->limit / 2;
}

void request_memory_settle(struct request_loop *l)
{
    struct request_memory *m = &l->memory;
    int64_t more = REQUEST_CREDIT_BYTES - m->credit;
    m->credit += more;
    m->taken += more;
    budget_add(m->share, more);
    note_pressure(m);
}

size_t request_memory_of_reply(const struct rope *r, size_t bytes)
{
    size_t memory = 0;
    for (uint32_t i = r->count; i > 0 && bytes > 0; i--) {
        const struct rope_piece *p = &r->pieces[i - 1];
        size_t len = p->bytes.len < bytes ? p->bytes.len : bytes;
        bytes -= len;
        if (p->chunk != NULL && len > SHARED_PIECE_BYTES_MIN)
            memory += len / atomic_load_explicit(&p->chunk->refs, memory_order_relaxed);
        else if (p->chunk != NULL)
            memory += len;
        memory += sizeof *p;
    }
    return memory;
}

// ---- closing connections --------------------------------------------------------------------------------

static bool is_stalled(const struct request_conn *c)
{
    return c->memory.held > STALL_BYTES_MIN && node_now(c->loop->loop) - c->memory.progress >= STALL_US;
}

static bool goes_before(const struct request_conn *a, const struct request_conn *b)
{
    return a->memory.peer != b->memory.peer ? b->memory.peer : a->memory.held > b->memory.held;
}

// The largest client of the loop, or else the largest peer; NULL if there is none.
static struct request_conn *find_largest(struct request_memory *m, bool stalled_only)
{
    struct request_conn *largest = NULL;
    LIST_FOR_EACH(it, &m->holders)
    {
        struct request_conn *c = LIST_ENTRY(it, struct request_conn, memory.link);
        bool holds = c->memory.held > (c->memory.peer ? STALL_BYTES_MIN : HOLDER_BYTES);
        if (holds && (!stalled_only || is_stalled(c)) && (largest == NULL || goes_before(c, largest)))
            largest = c;
    }
    return largest;
}

static void evict(struct request_conn *c)
{
    struct request_memory *m = &c->loop->memory;
    log_warn(c->loop->log, "request", "memory for requests is used up, largest connection closed",
             "listener=%s client=%s held_bytes=%lld limit_bytes=%lld setting=kraft.memory.budget.bytes",
             c->listener->name, c->host, (long long)c->memory.held, (long long)m->share->limit);
    budget_refuse_client(m->share);
    list_remove(&c->memory.link);
    c->memory.leaving = c->memory.held;
    m->leaving += c->memory.leaving;
    c->broken = true;
    node_conn_close(c->conn, false);
    note_pressure(m);
}

// Whenever the share is exceeded, some loop is above its part. The others have smaller users.
static bool is_above_part(const struct request_memory *m)
{
    return m->taken - m->leaving > m->share->limit / m->loops_count;
}

static void refresh_unsent(struct request_conn *c)
{
    int64_t queued = (int64_t)node_conn_queued(c->conn);
    if (queued < c->memory.unsent) {
        request_memory_add(c->loop, c, queued - c->memory.unsent);
        c->memory.unsent = queued;
    }
    if (queued == 0 ? c->memory.queued_mark > 0 : queued <= c->memory.queued_mark - STALL_BYTES_MIN) {
        c->memory.progress = node_now(c->loop->loop);
        c->memory.queued_mark = queued;
    }
}

// The charge for unsent responses lags behind the kernel.
static void refresh_all(struct request_memory *m)
{
    LIST_FOR_EACH(it, &m->holders)
    {
        refresh_unsent(LIST_ENTRY(it, struct request_conn, memory.link));
    }
}

static void shed(struct request_memory *m)
{
    if (is_over_limit(m))
        refresh_all(m);
    while (is_over_limit(m) && is_above_part(m)) {
        struct request_conn *c = find_largest(m, false);
        if (c == NULL || (c->memory.peer && !is_over_ceiling(m)))
            return;
        evict(c);
    }
}

bool request_memory_reserve(struct request *rq, size_t bytes)
{
    struct request_memory *m = &rq->loop->memory;
    size_t before = rq->charged;
    if (bytes <= before)
        return true;
    request_memory_charge(rq, bytes);
    if (is_over_limit(m))
        refresh_all(m);
    bool peer = rq->conn != NULL && rq->conn->memory.peer;
    int64_t own = peer ? 0 : rq->conn != NULL ? rq->conn->memory.held : (int64_t)bytes;
    while (is_over_limit(m)) {
        struct request_conn *c = find_largest(m, false);
        if (c == NULL || c->memory.peer || c->memory.held <= own)
            break;
        evict(c);
    }
    if (peer ? !is_over_ceiling(m) : !is_over_limit(m))
        return true;
    request_memory_charge(rq, before);
    return false;
}

// ---- pausing connections --------------------------------------------------------------------------------

static void schedule_sweep(struct request_loop *l)
{
    struct request_memory *m = &l->memory;
    if (list_is_empty(&m->holders) && list_is_empty(&m->deferred))
        node_timer_stop(l->loop, &m->sweep);
    else if (!node_timer_running(&m->sweep))
        node_timer_start(l->loop, &m->sweep, m->pressed ? SWEEP_MS : SWEEP_IDLE_MS);
}

bool request_conn_is_half_full(const struct request_conn *c)
{
    return c->memory.held - c->memory.answered - c->memory.unsent > CONN_BYTES_MAX / 2;
}

static void pause_or_resume(struct request_conn *c)
{
    bool pressed = c->loop->memory.pressed && !c->memory.peer;
    bool pause = c->memory.held > (pressed ? REQUEST_SMALL_BYTES : CONN_BYTES_MAX);
    c->memory.review_at = c->memory.held + (list_is_linked(&c->memory.link) ? REVIEW_STEP_BYTES : 0);
    if (c->memory.review_at < HOLDER_BYTES)
        c->memory.review_at = HOLDER_BYTES;
    if (pause == c->memory.paused)
        return;
    c->memory.paused = pause;
    if (pause)
        node_conn_pause(c->conn);
    else
        node_conn_resume(c->conn);
}

void request_memory_review(struct request_conn *c)
{
    if (c->broken || c->conn == NULL)
        return;
    if (c->memory.held > HOLDER_BYTES && !list_is_linked(&c->memory.link)) {
        c->memory.progress = node_now(c->loop->loop);
        list_add_tail(&c->loop->memory.holders, &c->memory.link);
        schedule_sweep(c->loop);
    }
    pause_or_resume(c);
    if (c->loop->memory.pressed)
        shed(&c->loop->memory);
}

void request_memory_sending(struct request_conn *c)
{
    if (c->memory.unsent > 0)
        refresh_unsent(c);
    int64_t queued = (int64_t)(node_conn_queued(c->conn) + c->out.len);
    if (queued <= HOLDER_BYTES) { // nearly always gone at the end of this turn
        request_memory_add(c->loop, c, -c->memory.answered);
    } else {
        c->memory.unsent += c->memory.answered;
        c->memory.queued_mark += (int64_t)c->out.len;
    }
    c->memory.answered = 0;
    if (queued == (int64_t)c->out.len) // all earlier responses have left
        c->memory.progress = node_now(c->loop->loop);
}

void request_memory_drained(struct request_conn *c)
{
    refresh_unsent(c);
    request_memory_review(c);
}

void request_memory_leave(struct request_conn *c)
{
    request_memory_add(c->loop, c, -(c->memory.answered + c->memory.unsent));
    c->loop->memory.leaving -= c->memory.leaving;
    list_remove(&c->memory.link);
    schedule_sweep(c->loop);
}

// ---- deferring requests ---------------------------------------------------------------------------------

// Clients get the time to read what they asked for before more is made.
static bool must_wait(const struct request_memory *m)
{
    return m->pressed && (m->taken - m->taken_at_sweep > SWEEP_GROWTH_BYTES || is_over_ceiling(m));
}

static void cancel_deferred(struct request *rq)
{
    struct request_loop *l = rq->loop;
    list_remove(&rq->deferred);
    request_abandon(rq);
    schedule_sweep(l);
}

bool request_memory_defer(struct request *rq)
{
    struct request_memory *m = &rq->loop->memory;
    note_pressure(m);
    if (rq->conn->memory.peer || !must_wait(m))
        return false;
    rq->cancel = cancel_deferred;
    list_add_tail(&m->deferred, &rq->deferred);
    schedule_sweep(rq->loop);
    return true;
}

static void sweep(struct node_timer *t)
{
    struct request_loop *l = LIST_ENTRY(t, struct request_loop, memory.sweep);
    struct request_memory *m = &l->memory;
    refresh_all(m);
    note_pressure(m);
    shed(m);
    for (struct request_conn *c; m->pressed && (c = find_largest(m, true)) != NULL;)
        evict(c);
    LIST_FOR_EACH_SAFE(it, &m->holders)
    {
        struct request_conn *c = LIST_ENTRY(it, struct request_conn, memory.link);
        if (c->memory.held <= HOLDER_BYTES)
            list_remove(it);
        pause_or_resume(c);
    }
    if (m->pressed) // arenas cannot reuse what responses have left in the pool of chunks
        chunk_release_excess();
    m->taken_at_sweep = m->taken;
    mono_us until = node_clock(node_loop_node(l->loop)) + REQUEST_TURN_US;
    while (!list_is_empty(&m->deferred) && !must_wait(m) && node_clock(node_loop_node(l->loop)) < until) {
        struct request *rq = LIST_ENTRY(list_pop(&m->deferred), struct request, deferred);
        rq->cancel = NULL;
        request_run(rq);
    }
    schedule_sweep(l);
}

// ---- life -----------------------------------------------------------------------------------------------

void request_memory_init(struct request_loop *l)
{
    struct request_memory *m = &l->memory;
    *m = (struct request_memory){.request_bytes_max = REQUEST_BYTES_MAX / 2, .sweep.fire = sweep};
    list_init(&m->holders);
    list_init(&m->deferred);
}

void request_loop_set_budget(struct request_loop *l, struct budget_share *share, unsigned loops_count)
{
    struct request_memory *m = &l->memory;
    m->share = share;
    m->loops_count = loops_count;
    m->request_bytes_max =
        (size_t)(share->limit / 2 < REQUEST_BYTES_MAX ? share->limit / 2 : REQUEST_BYTES_MAX);
}
