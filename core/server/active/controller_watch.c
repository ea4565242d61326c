// SPDX-License-Identifier: Apache-2.0
// Fences a broker whose process has died, without waiting for its session to expire.
//
// All of these must hold:
//  - an address at which this controller had reached the broker has just begun to refuse connections
//    (connection_watch.h; standby controllers watch too, so that a newly active one can decide at once);
//  - no heartbeat or quorum connection with that node is open;
//  - a grace time has passed, in which a live broker would have connected again.
// A broker that hangs or is cut off refuses nothing. The failure detector finds it (silent_brokers.h).
#include "core/server/active/controller_node_priv.h"

#include "core/base/mem.h"
#include "core/server/liveness/connection_watch.h"

#define RECONNECT_GRACE_US 20000 // for a node that knows this controller to connect again
#define SEARCH_GRACE_US 300000   // for a broker to find a newly active controller
#define REFUSAL_LIFE_US                                                                                      \
    8000000          // outlasts an election on slow disks; an older refusal is more likely a firewall's
#define RECHECK_MS 2 // while a refusal is neither acted on nor too old

// A connection that carries a broker's heartbeats.
struct broker_watch {
    struct request_watch watch;   // first member; in the connection's list
    struct list_node link;        // node->watches
    struct controller_node *node; // whose
    broker_id id;                 // broker that heartbeats over the connection
    broker_epoch epoch;           // its registration
};

static bool is_connected(struct controller_node *cn, const struct image_broker *b)
{
    LIST_FOR_EACH(n, &cn->watches)
    {
        const struct broker_watch *w = LIST_ENTRY(n, struct broker_watch, link);
        if (w->id == b->id && w->epoch == b->epoch)
            return true;
    }
    return false;
}

static bool is_gone(struct controller_node *cn, const struct image_broker *b,
                    const struct controller_session *session, mono_us refused)
{
    mono_us now = node_now(cn->opts.loop);
    enum quorum_link link = quorum_link_to(cn->quorum, b->id);
    if (is_connected(cn, b) || link == QUORUM_LINK_UP)
        return false;
    if (session->heard > refused + SEARCH_GRACE_US && session->contacted)
        return false; // it outlived the refusal
    if (!session->contacted && link == QUORUM_LINK_NONE && now < cn->sessions.started + SEARCH_GRACE_US)
        return false;
    return now >= (session->disconnected ? session->disconnected : refused) + RECONNECT_GRACE_US;
}

void controller_node_fence_gone_brokers(struct controller_node *cn)
{
    if (cn->state != CONTROLLER_SERVING || !cn->connection_watch)
        return;
    for (const struct image_broker *b = NULL; (b = image_broker_next(cn->latest, b)) != NULL;) {
        const struct watched_broker *p = connection_watch_broker(cn->connection_watch, b->id);
        if (b->fenced || !p || p->epoch != b->epoch || p->state != CONNECTION_REFUSED ||
            node_now(cn->opts.loop) > p->since + REFUSAL_LIFE_US)
            continue;
        struct controller_session *session = controller_session_of(&cn->sessions, b->id, b->epoch);
        if (session->gone)
            continue;
        if (!is_gone(cn, b, session, p->since)) {
            node_timer_start(cn->opts.loop, &cn->gone_timer, RECHECK_MS);
            continue;
        }
        log_info(cn->opts.log, "controller", "the broker's process is gone, fencing it",
                 "broker=%d epoch=%lld", b->id, (long long)b->epoch);
        session->gone = true;
        controller_node_fence(cn, b->id, b->epoch);
    }
}

static void gone_timer_cb(struct node_timer *t)
{
    controller_node_fence_gone_brokers(LIST_ENTRY(t, struct controller_node, gone_timer));
}

static void connection_cb(void *data, const struct watched_broker *p)
{
    if (p->state == CONNECTION_REFUSED)
        controller_node_fence_gone_brokers(data);
}

void controller_node_start_watching(struct controller_node *cn)
{
    cn->gone_timer.fire = gone_timer_cb;
    cn->connection_watch =
        connection_watch_create(&(struct connection_watch_opts){.loop = cn->opts.loop,
                                                                .security = cn->opts.to_brokers,
                                                                .self = cn->opts.controller->id,
                                                                .cluster_id = cn->opts.controller->cluster_id,
                                                                .changed = connection_cb,
                                                                .data = cn});
    connection_watch_update(cn->connection_watch, cn->committed);
}

void controller_node_stop_watching(struct controller_node *cn)
{
    node_timer_stop(cn->opts.loop, &cn->gone_timer);
    connection_watch_free(cn->connection_watch);
    cn->connection_watch = NULL;
}

static void closed_cb(struct request_watch *watch)
{
    struct broker_watch *w = (struct broker_watch *)watch;
    struct controller_node *cn = w->node;
    list_remove(&w->link);
    const struct image_broker *b = image_broker(cn->latest, w->id);
    if (b && b->epoch == w->epoch && !is_connected(cn, b)) {
        struct controller_session *session = controller_session_of(&cn->sessions, b->id, b->epoch);
        session->disconnected = node_now(cn->opts.loop);
        if (b->fenced) // it serves nobody, so its successor need not wait for the session
            session->contacted = false;
    }
    mem_free(w);
}

static struct broker_watch *watch_of(struct controller_node *cn, struct request *rq)
{
    LIST_FOR_EACH(n, &cn->watches)
    {
        struct broker_watch *w = LIST_ENTRY(n, struct broker_watch, link);
        if (w->watch.conn == rq->conn)
            return w;
    }
    struct broker_watch *w = mem_zalloc(sizeof *w);
    w->node = cn;
    w->watch.gone = closed_cb;
    request_watch_conn(rq, &w->watch);
    list_add_tail(&cn->watches, &w->link);
    return w;
}

void controller_node_watch_broker(struct controller_node *cn, struct request *rq, broker_id id,
                                  broker_epoch epoch)
{
    if (cn->state == CONTROLLER_FOLLOWING || !rq->conn)
        return;
    struct broker_watch *w = watch_of(cn, rq);
    w->id = id;
    w->epoch = epoch;
}

void controller_node_drop_watches(struct controller_node *cn)
{
    for (struct list_node *n = list_pop(&cn->watches); n; n = list_pop(&cn->watches)) {
        struct broker_watch *w = LIST_ENTRY(n, struct broker_watch, link);
        request_watch_drop(&w->watch);
        mem_free(w);
    }
}
