// SPDX-License-Identifier: Apache-2.0
// Gathers what `kraft-admin health` would print on the operator's machine, from the product's own rules.
//
// A request would change the schedule of every seed. So the active controller's rules are called in place,
// and a broker's findings are those of its problem watch, which the linker routes through this file. They may
// be PROBLEM_WATCH_MS old.
#include "core/server/health/broker_stats.h"
#include "raft/quorum.h"
#include "tests/sim/runner/runner.h"
#include "tests/sim/world/world_priv.h"

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
__typeof__(broker_stats_examine) __real_broker_stats_examine, __wrap_broker_stats_examine;

static struct run_examination *examination_of(struct sim_node *n)
{
    return &run_node_of(run_of(n->sim), n)->examination;
}

static void keep_findings(struct sim_node *n, const struct problems *list)
{
    struct run_examination *e = examination_of(n);
    struct node *was = world_enter_none(n->sim->world);
    if (e->found.arena)
        arena_fini(&e->arena);
    arena_init(&e->arena);
    e->found = (struct problems){.arena = &e->arena};
    for (const struct finding *f = list->first; f; f = f->next)
        problems_merge(&e->found, f);
    world_leave(n->sim->world, was);
}

static void examined_cb(void *data, struct problems *list)
{
    struct run_examination *e = examination_of(data);
    keep_findings(data, list);
    e->under_way = false;
    e->examined(e->watch, list);
}

bool __wrap_broker_stats_examine(struct broker *b, struct node_loop *loop, void *data,
                                 void (*examined)(void *data, struct problems *list))
{
    struct sim_node *n = LIST_ENTRY(b->log, struct sim_node, log);
    if (sim_cluster_host_node(n->sim->cluster, n->host) != n) // a clone
        return __real_broker_stats_examine(b, loop, data, examined);
    struct run_examination *e = examination_of(n);
    if (e->life != n->life)
        e->found.first = NULL;
    e->life = n->life;
    e->begun_us = world_now(n->sim->world);
    e->watch = data;
    e->examined = examined;
    e->under_way = true;
    return __real_broker_stats_examine(b, loop, n, examined_cb);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

// A watch is late if its loop hangs.
static bool answers(struct run *r, struct sim_node *n)
{
    struct world *w = r->sim.world;
    struct world_host *asker = sim_load_operator_host(r->sim.load);
    if (!n->server || n->stopped || world_paused(n->host) || world_is_cut(w, asker, n->host) ||
        world_is_cut(w, n->host, asker))
        return false;
    // Of a node whose broker is fenced, only the controller is asked, which has its own pool.
    const struct image_broker *b =
        n == sim_cluster_active(r->sim.cluster) ? image_broker(sim_node_image(n), n->id) : NULL;
    if (b && b->fenced)
        return true;
    const struct run_examination *e = examination_of(n);
    mono_us pause_us = e->under_way ? 0 : 2ULL * PROBLEM_WATCH_MS * 1000;
    return e->life != n->life || n->stopping ||
           world_now(w) < e->begun_us + pause_us + RUN_HEALTH_PATIENCE_US;
}

static void ask_broker(struct run *r, struct problems *list, struct sim_node *n)
{
    const struct run_examination *e = examination_of(n);
    if (!n->running || !answers(r, n)) {
        problems_add(list, PROBLEM_BROKER_UNREACHABLE, OF_NODE(n->id), NULL);
        return;
    }
    for (const struct finding *f = e->life == n->life ? e->found.first : NULL; f; f = f->next)
        problems_merge(list, f);
}

void run_health(struct run *r, struct problems *list)
{
    struct sim_node *active = sim_cluster_active(r->sim.cluster);
    // A deposed controller whose disk hangs has not stopped serving, but no longer answers as the active one.
    if (!active || !quorum_is_active(sim_node_quorum(active)) || !answers(r, active)) {
        problems_add(list, PROBLEM_NO_CONTROLLER, OF_CLUSTER, NULL);
        return;
    }
    problems_of_controller(list, active->server->controller);
    if (!image_broker_next(sim_node_image(active), NULL)) // the command expects one, unless told of more
        problems_add(list, PROBLEM_TOO_FEW_BROKERS, OF_CLUSTER, "no broker has registered");
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        const struct image_broker *b = image_broker(sim_node_image(active), n->id);
        if (b && !b->fenced)
            ask_broker(r, list, n);
    }
}

static struct problem_watch *watch_of(struct sim_node *n)
{
    return n->running && !n->stopping && n->server && n->server->broker_watch.loop ? &n->server->broker_watch
                                                                                   : NULL;
}

static void examine_now(void *data)
{
    struct problem_watch *w = data;
    node_timer_start(w->loop, &w->timer, 0);
}

void run_health_hurry(struct run *r)
{
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        const struct run_examination *e = examination_of(n);
        if (watch_of(n) && !(e->life == n->life && e->under_way))
            (void)world_call_bare(world_host_node(n->host), examine_now, watch_of(n));
    }
}

bool run_health_is_newer(struct run *r, mono_us since)
{
    for (unsigned i = 0; i < sim_cluster_count(r->sim.cluster); i++) {
        struct sim_node *n = sim_cluster_node(r->sim.cluster, i);
        const struct run_examination *e = examination_of(n);
        if (watch_of(n) && (e->life != n->life || e->under_way || e->begun_us < since))
            return false;
    }
    return true;
}

void run_health_free(struct run *r)
{
    for (unsigned i = 0; i < RUN_NODES_MAX; i++)
        if (r->nodes[i].examination.found.arena)
            arena_fini(&r->nodes[i].examination.arena);
}
