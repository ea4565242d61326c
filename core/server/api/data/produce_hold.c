// SPDX-License-Identifier: Apache-2.0
// A connection's pause for a disk that has fallen behind.
#include "core/server/api/data/produce_hold.h"

#include "core/base/mem.h"
#include "core/server/partition/partition_query.h"
#include "core/server/request/request_conn.h"

struct produce_hold {
    struct request_conn *conn;   // paused
    struct partition *partition; // the most congested one that it wrote to; one reference
    struct node_timer timer;     // looks at it again
    struct request_watch watch;  // for the end of the connection
};

// The backlog of a hung disk never shrinks. Once another broker leads the partition, a pause would only keep
// the producer from learning that, and from writing to its other partitions.
static uint64_t congestion_of(struct partition *p)
{
    uint64_t bytes = write_behind_congestion(p, false);
    return bytes > 0 && !partition_has_stopped_leading(p) ? bytes : 0;
}

static void release(struct produce_hold *h)
{
    node_timer_stop(h->conn->loop->loop, &h->timer);
    h->conn->hold = NULL;
    partition_unref(h->partition);
    mem_free(h);
}

static void gone_cb(struct request_watch *w)
{
    release(LIST_ENTRY(w, struct produce_hold, watch));
}

static void retry_cb(struct node_timer *t)
{
    struct produce_hold *h = LIST_ENTRY(t, struct produce_hold, timer);
    struct request_conn *c = h->conn;
    if (congestion_of(h->partition) > 0) {
        node_timer_start(c->loop->loop, t, WRITE_BEHIND_RETRY_MS);
        return;
    }
    request_watch_drop(&h->watch);
    release(h);
    node_conn_resume(c->conn);
}

void produce_hold_if_congested(struct request *rq, struct partition *p)
{
    uint64_t congestion = congestion_of(p);
    struct request_conn *c = rq->conn;
    struct produce_hold *h = c->hold;
    if (congestion == 0 || (h != NULL && congestion <= congestion_of(h->partition)))
        return;
    if (h == NULL) {
        h = c->hold = mem_alloc(sizeof *h);
        *h = (struct produce_hold){.conn = c, .timer.fire = retry_cb, .watch.gone = gone_cb};
        request_watch_conn(rq, &h->watch);
        node_conn_pause(c->conn);
        node_timer_start(c->loop->loop, &h->timer, WRITE_BEHIND_RETRY_MS);
    }
    (void)partition_ref(p);
    partition_unref(h->partition);
    h->partition = p;
}
