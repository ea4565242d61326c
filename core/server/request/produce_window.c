// SPDX-License-Identifier: Apache-2.0
// Sizes a connection's produce window, and pauses the connection while the window is closed.
#include "core/server/request/produce_window.h"

#include "core/server/request/request_conn.h"

void produce_window_init(struct produce_window *w)
{
    *w = (struct produce_window){.size = PRODUCE_WINDOW_BYTES_FIRST};
    list_init(&w->requests);
}

static bool is_late(mono_us since, mono_us now)
{
    return now - since > PRODUCE_WINDOW_LATE_US;
}

static inline void pause_or_resume(struct request_conn *c, mono_us now)
{
    struct produce_window *w = &c->window;
    struct list_node *oldest = list_first(&w->requests);
    bool closed =
        oldest != NULL &&
        (w->used >= w->size || is_late(LIST_ENTRY(oldest, struct produce_window_entry, link)->since, now));
    if (closed == w->paused)
        return;
    w->paused = closed;
    if (closed)
        node_conn_pause(c->conn);
    else
        node_conn_resume(c->conn);
}

void produce_window_enter(struct request *rq, struct produce_window_entry *e)
{
    struct produce_window *w = &rq->conn->window;
    mono_us now = node_now(rq->loop->loop);
    if (w->used == 0 && w->size > PRODUCE_WINDOW_BYTES_FIRST && is_late(w->last_answer, now))
        w->size = PRODUCE_WINDOW_BYTES_FIRST; // the followers may have become slower since
    *e = (struct produce_window_entry){.bytes = rq->frame.len, .since = now};
    list_add_tail(&w->requests, &e->link);
    w->used += e->bytes;
    pause_or_resume(rq->conn, now);
}

// A window's worth of prompt answers doubles the size, and one of late answers halves it.
static void resize(struct produce_window *w, const struct produce_window_entry *e, mono_us now)
{
    if (is_late(e->since, now)) {
        size_t step = e->bytes / 2;
        w->size = w->size > PRODUCE_WINDOW_BYTES_MIN + step ? w->size - step : PRODUCE_WINDOW_BYTES_MIN;
    } else if (w->used >= w->size / 2 && now - e->since < PRODUCE_WINDOW_LATE_US / 2) {
        size_t grown = w->size + e->bytes;
        w->size = grown < PRODUCE_WINDOW_BYTES_MAX ? grown : PRODUCE_WINDOW_BYTES_MAX;
    }
}

void produce_window_leave(struct request *rq, struct produce_window_entry *e)
{
    struct produce_window *w = &rq->conn->window;
    mono_us now = node_now(rq->loop->loop);
    resize(w, e, now);
    list_remove(&e->link);
    w->used -= e->bytes;
    w->last_answer = now;
    pause_or_resume(rq->conn, now);
}
