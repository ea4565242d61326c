// SPDX-License-Identifier: Apache-2.0
// The tasks that sample the data, broker and controller loops. The first one also turns counting on.
#include "core/base/mem.h"
#include "core/monitor/monitor_priv.h"

#define AVERAGE_US (10 * SECOND_US) // time constant of the moving averages

static void sample_broker(struct server *s, struct loop_sample *out)
{
    out->leaving = s->leaving;
    out->metadata_errors = s->follower ? metadata_follower_errors(s->follower) : 0;
    out->log_end = s->published ? image_offset(s->published) + 1 : 0;
}

static void sample_controller(struct monitor *m, struct loop_sample *out)
{
    if (!atomic_load(&m->server->controller_accepts))
        return;
    struct controller_node *cn = m->server->controller;
    const struct quorum *q = controller_node_quorum(cn);
    controller_node_count_in(cn, &m->controller_stats);
    out->image = image_ref(image_visible(controller_node_image(cn)));
    out->activity = quorum_activity(q);
    out->active = quorum_is_active(q);
    out->leader = quorum_leader(q);
    out->epoch = quorum_term(q);
    out->high_watermark = quorum_high_watermark(q);
    out->log_end = quorum_log_end(q);
}

static void returned_cb(struct node_task *t)
{
    struct loop_watch *w = LIST_ENTRY(t, struct loop_watch, task);
    const struct loop_sample *before = &w->latest, *now = &w->next;
    if (before->taken) {
        double span = (double)(AVERAGE_US + now->taken - before->taken);
        int64_t records =
            before->log_end > 0 && now->log_end > before->log_end ? now->log_end - before->log_end : 0;
        w->busy = (w->busy * AVERAGE_US + (double)(now->cpu_us - before->cpu_us)) / span;
        w->records_per_second = (w->records_per_second * AVERAGE_US + (double)records * SECOND_US) / span;
    }
    image_unref(w->latest.image);
    w->latest = w->next;
    w->away_since = 0;
    monitor_refresh_image(w->monitor);
    probe_publish(w->monitor);
}

static void visit_cb(struct node_task *t)
{
    struct loop_watch *w = LIST_ENTRY(t, struct loop_watch, task);
    struct monitor *m = w->monitor;
    w->next = (struct loop_sample){.taken = node_clock(m->opts.node), .cpu_us = m->opts.thread_cpu_us()};
    if (w->requests)
        w->requests->shared_stats = w->requests->stats = &w->stats;
    if (w == m->broker_watch)
        sample_broker(m->server, &w->next);
    if (w == m->controller_watch)
        sample_controller(m, &w->next);
    t->run = returned_cb;
    node_loop_post(m->loop, t);
}

void loop_watch_sample_all(struct monitor *m)
{
    for (struct loop_watch *w = m->watches; w < m->watches + m->watches_count; w++) {
        if (w->away_since)
            continue;
        w->away_since = monitor_now(m);
        w->task.run = visit_cb;
        node_loop_post(w->loop, &w->task);
    }
}

static struct loop_watch *add_watch(struct monitor *m, struct node_loop *loop, struct request_loop *requests)
{
    struct loop_watch *w = &m->watches[m->watches_count++];
    w->monitor = m;
    w->loop = loop;
    w->requests = requests;
    request_stats_init(&w->stats);
    return w;
}

void loop_watch_create_all(struct monitor *m)
{
    static const int always[] = {KP_API_PRODUCE, KP_API_FETCH, KIND_FETCH_CONSUMER, KIND_FETCH_FOLLOWER};
    struct server *s = m->server;
    m->watches = mem_calloc(s->data_loops_count + 2, sizeof *m->watches);
    for (unsigned i = 0; i < s->data_loops_count; i++)
        (void)add_watch(m, s->data_loops[i], &s->broker.loops[i].requests);
    for (size_t i = 0; s->broker_loop && i < COUNT_OF(always); i++) // their series start at zero
        (void)request_stats_kind(&m->watches[0].stats, always[i]);
    if (s->broker_loop)
        m->broker_watch = add_watch(m, s->broker_loop, NULL);
    if (s->controller_loop)
        m->controller_watch = add_watch(m, s->controller_loop, &s->controller_requests);
}

void loop_watch_free_all(struct monitor *m)
{
    for (unsigned i = 0; i < m->watches_count; i++) {
        request_stats_fini(&m->watches[i].stats);
        image_unref(m->watches[i].latest.image);
    }
    mem_free(m->watches);
}
