// SPDX-License-Identifier: Apache-2.0
// Counts the findings of each examination, and logs when a problem begins and ends.
#include "core/server/health/problem_watch.h"

#include "core/server/health/broker_stats.h"

#define PAUSE_MS_PER_REPLICA 10
#define PAUSE_MS_MAX 30000

static void log_beginning(struct problem_watch *w, const struct finding *f, struct arena *arena)
{
    log_write(w->log, f->type->severity == SEVERITY_CRITICAL ? LOG_LEVEL_ERROR : LOG_LEVEL_WARN, "health",
              "found a problem", "code=%s severity=%s problem=\"%s\" next=\"%s\"", f->type->code,
              problem_severity_name(f->type), finding_message(f, arena), finding_next_step(f, arena));
}

// An examination visits every replica, so a large broker waits longer.
static uint64_t pause_ms(const struct problem_watch *w)
{
    const struct image *image = w->broker ? broker_image(w->broker) : NULL;
    uint64_t replicas =
        image ? (uint64_t)image_set_count(image, IMAGE_SET_REPLICA, w->broker->settings.id) : 0;
    image_unref(image);
    uint64_t ms = replicas * PAUSE_MS_PER_REPLICA;
    if (ms < PROBLEM_WATCH_MS)
        return PROBLEM_WATCH_MS;
    return ms < PAUSE_MS_MAX ? ms : PAUSE_MS_MAX;
}

static void pause_watch(struct problem_watch *w)
{
    if (!w->stopped)
        node_timer_start(w->loop, &w->timer, pause_ms(w));
}

static void examined_cb(void *data, struct problems *list)
{
    struct problem_watch *w = data;
    int64_t counts[PROBLEMS] = {0};
    if (w->stopped)
        return;
    for (const struct finding *f = list->first; f; f = f->next) {
        ptrdiff_t problem = f->type - problem_types;
        if (counts[problem] == 0 && w->counts[problem] == 0)
            log_beginning(w, f, list->arena);
        counts[problem] += f->count;
    }
    for (int problem = 0; problem < PROBLEMS; problem++) {
        if (counts[problem] == 0 && w->counts[problem] > 0)
            log_info(w->log, "health", "no longer reports a problem", "code=%s", problem_types[problem].code);
        w->counts[problem] = counts[problem];
    }
    for (enum failure failure = 0; failure < FAILURES; failure++)
        w->survival[failure] = list->survival ? list->survival->states[failure] : SURVIVAL_UNKNOWN;
    pause_watch(w);
}

static void examine_broker_cb(struct node_timer *t)
{
    struct problem_watch *w = LIST_ENTRY(t, struct problem_watch, timer);
    if (!broker_stats_examine(w->broker, w->loop, w, examined_cb))
        pause_watch(w);
}

static void controller_examined_cb(struct examination_request *r, struct problems *list, bool of_cluster)
{
    if (list)
        examined_cb(LIST_ENTRY(r, struct problem_watch, request), list);
}

static void examine_controller_cb(struct node_timer *t)
{
    struct problem_watch *w = LIST_ENTRY(t, struct problem_watch, timer);
    standby_reporter_send(&w->reporter);
    w->request.done = controller_examined_cb;
    controller_examine(w->controller, &w->request);
}

void problem_watch_broker(struct problem_watch *w, struct node_loop *loop, struct broker *b)
{
    w->loop = loop;
    w->log = b->log;
    w->broker = b;
    w->timer.fire = examine_broker_cb;
    pause_watch(w);
}

void problem_watch_controller(struct problem_watch *w, struct node_loop *loop, struct controller_node *cn,
                              struct controller_channel *channel, struct log_sink *log)
{
    w->loop = loop;
    w->log = log;
    w->controller = cn;
    w->reporter = (struct standby_reporter){.controller = cn, .channel = channel};
    w->timer.fire = examine_controller_cb;
    pause_watch(w);
}

void problem_watch_note_leader(struct problem_watch *w)
{
    if (w->controller && !w->stopped)
        standby_reporter_send(&w->reporter);
}

void problem_watch_stop(struct problem_watch *w)
{
    w->stopped = true;
    if (w->loop)
        node_timer_stop(w->loop, &w->timer);
}
