// SPDX-License-Identifier: Apache-2.0
// The event queue, hosts and deaths of the simulated world.
#include "tests/sim/world/world.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/mutex.h"
#include "tests/sim/world/world_priv.h"

// ---- random -----------------------------------------------------------------------------------------------
static uint64_t next_random(uint64_t *s)
{
    uint64_t z = (*s += 0x9e3779b97f4a7c15u);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

uint64_t world_random(struct world *w)
{
    return next_random(&w->rng);
}

uint64_t world_between(struct world *w, uint64_t min, uint64_t max)
{
    return min + (max > min ? world_random(w) % (max - min + 1) : 0);
}

uint64_t node_random_u64(struct node *n)
{
    return next_random(&n->rng);
}

void node_random(struct node *n, void *buf, size_t len)
{
    uint8_t *p = buf;
    for (size_t i = 0; i < len; i++)
        p[i] = (uint8_t)next_random(&n->rng);
}

// ---- the queue --------------------------------------------------------------------------------------------
static bool before(const struct world_event *a, const struct world_event *b)
{
    return a->at != b->at ? a->at < b->at : a->seq < b->seq;
}

void world_push(struct world *w, const struct world_event *e)
{
    if (w->heap_count == w->heap_cap) {
        w->heap_cap = w->heap_cap ? w->heap_cap * 2 : 256;
        w->heap = realloc(w->heap, w->heap_cap * sizeof *w->heap);
        MUST(w->heap != NULL);
    }
    size_t i = w->heap_count++;
    while (i > 0 && before(e, &w->heap[(i - 1) / 2])) {
        w->heap[i] = w->heap[(i - 1) / 2];
        i = (i - 1) / 2;
    }
    w->heap[i] = *e;
}

static struct world_event pop(struct world *w)
{
    struct world_event top = w->heap[0], last = w->heap[--w->heap_count];
    size_t i = 0;
    for (;;) {
        size_t c = 2 * i + 1;
        if (c >= w->heap_count)
            break;
        if (c + 1 < w->heap_count && before(&w->heap[c + 1], &w->heap[c]))
            c++;
        if (!before(&w->heap[c], &last))
            break;
        w->heap[i] = w->heap[c];
        i = c;
    }
    if (w->heap_count)
        w->heap[i] = last;
    return top;
}

static void list_add(struct world_event **list, size_t *count, size_t *cap, const struct world_event *e)
{
    if (*count == *cap) {
        *cap = *cap ? *cap * 2 : 16;
        *list = realloc(*list, *cap * sizeof **list);
        MUST(*list != NULL);
    }
    (*list)[(*count)++] = *e;
}

mono_us world_leaves_at(const struct world *w)
{
    mono_us until = w->loop ? w->loop->busy_until : w->job_until;
    return until > w->now ? until : w->now;
}

void world_schedule(struct world *w, mono_us at, enum world_event_kind kind, struct node *node,
                    struct node_loop *loop, void *data)
{
    mono_us leaves = world_leaves_at(w);
    struct world_event e = {at < leaves ? leaves : at, w->seq++, node, loop, data, kind};
    if (node)
        node->events++;
    if (leaves == WORLD_NEVER) {
        e.at = at;
        list_add(&w->current->outbox, &w->current->outbox_count, &w->current->outbox_cap, &e);
    } else {
        world_push(w, &e);
    }
}

// ---- events that wait -------------------------------------------------------------------------------------
// They keep their time and number: when they are looked at again, they still come before all that was due
// later.
static bool must_wait(const struct world *w, const struct world_event *e)
{
    const struct world_host *h = e->node->host;
    if (h->paused || (e->kind == EVENT_JOB && world_job_must_wait(e)))
        return true;
    return e->loop && (e->loop->held > 0 || e->loop->busy_until > w->now);
}

static void hold(struct world *w, const struct world_event *e)
{
    struct node *n = e->node;
    list_add(&n->held, &n->held_count, &n->held_cap, e);
    if (!e->loop || n->host->paused)
        return;
    if (e->loop->held++ > 0 || e->loop->busy_until == WORLD_NEVER || e->loop->is_waking)
        return;
    e->loop->is_waking = true;
    world_schedule(w, e->loop->busy_until, EVENT_WAKE, n, NULL, e->loop);
}

void world_release_held(struct node *n)
{
    for (struct node_loop *l = n->loops; l; l = l->next)
        l->held = 0;
    for (size_t i = 0; i < n->held_count; i++)
        world_push(n->w, &n->held[i]);
    n->held_count = 0;
}

void world_wake_event(struct world *w, struct world_event *e)
{
    struct node_loop *loop = e->data;
    loop->is_waking = loop->busy_until > w->now && loop->busy_until != WORLD_NEVER;
    if (loop->is_waking)
        world_schedule(w, loop->busy_until, EVENT_WAKE, e->node, NULL, loop);
    else if (loop->busy_until != WORLD_NEVER)
        world_release_held(e->node);
}

void world_release_outbox(struct node *n)
{
    struct world *w = n->w;
    for (size_t i = 0; i < n->outbox_count; i++) {
        struct world_event e = n->outbox[i];
        if (e.at < w->now)
            e.at = w->now;
        if (e.kind == EVENT_BYTES)
            world_wire_unstick(e.data);
        world_push(w, &e);
    }
    n->outbox_count = 0;
}

// ---- running ----------------------------------------------------------------------------------------------
static void drop_nothing(struct world *w, void *data)
{
    (void)w, (void)data;
}

struct called {
    void (*fn)(void *data);
    void *data;
};

static void call_event(struct world *w, struct world_event *e)
{
    struct called c = *(struct called *)e->data;
    world_release(w, e->data);
    c.fn(c.data);
}

const struct world_event_ops world_event_ops[EVENT_KINDS] = {
    [EVENT_TASK] = {"task", world_task_event, world_release},
    [EVENT_TIMER] = {"timer", world_timer_event, world_release},
    [EVENT_JOB] = {"job", world_job_event, world_release},
    [EVENT_DONE] = {"done", world_done_event, world_release},
    [EVENT_FREE] = {"free", world_free_event, drop_nothing},
    [EVENT_WAKE] = {"wake", world_wake_event, drop_nothing},
    [EVENT_BYTES] = {"bytes", world_bytes_event, world_conn_drop},
    [EVENT_RETRY] = {"retry", world_retry_event, world_conn_drop},
    [EVENT_ACK] = {"ack", world_ack_event, world_conn_drop},
    [EVENT_DRAINED] = {"drained", world_drained_event, world_conn_drop},
    [EVENT_RESUME] = {"resume", world_resume_event, world_conn_drop},
    [EVENT_CLOSED] = {"closed", world_closed_event, world_closing_drop},
    [EVENT_RESET] = {"reset", world_reset_event, world_conn_drop},
    [EVENT_LOST] = {"lost", world_lost_event, world_conn_drop},
    [EVENT_CONNECT] = {"connect", world_connect_event, world_dialing_drop},
    [EVENT_ACCEPT] = {"accept", world_accept_event, world_accept_drop},
    [EVENT_DIALLED] = {"dialled", world_dialled_event, world_dialing_drop},
    [EVENT_CALL] = {"call", call_event, world_release},
};

void world_at(struct world *w, mono_us at, void (*fn)(void *data), void *data)
{
    struct called *c = world_alloc(w, sizeof *c);
    *c = (struct called){fn, data};
    // It is no act of the node that may run now.
    world_push(w, &(struct world_event){at < w->now ? w->now : at, w->seq++, NULL, NULL, c, EVENT_CALL});
}

// A dead node goes when nothing speaks of it any more.
static void reclaim(struct node *n)
{
    if (!n->dead || n->events > 0)
        return;
    free(n->held);
    free(n->outbox);
    free(n);
}

static void drop_event(struct world *w, const struct world_event *e)
{
    world_event_ops[e->kind].drop(w, e->data);
    if (e->node)
        e->node->events--;
}

static void observe(struct world *w, struct world_host *h)
{
    if (!w->observer || w->observing)
        return;
    w->observing = true;
    w->observer(w->observer_data, h);
    w->observing = false;
}

bool world_step(struct world *w)
{
    if (w->heap_count == 0)
        return false;
    struct world_event e = pop(w);
    struct node *n = e.node;
    if (e.at > w->now)
        w->now = e.at;
    if (n && n->dead) {
        drop_event(w, &e);
        reclaim(n);
    } else if (n && n->host->cpu_period_us && w->now % n->host->cpu_period_us >= n->host->cpu_run_us) {
        e.at = w->now - (w->now % n->host->cpu_period_us) + n->host->cpu_period_us;
        e.seq = w->seq++;
        world_push(w, &e);
    } else if (n && must_wait(w, &e)) {
        hold(w, &e);
    } else {
        struct world_host *h = n ? n->host : NULL;
        w->events++;
        world_event_ops[e.kind].run(w, &e);
        if (n) {
            n->events--;
            reclaim(n);
        }
        observe(w, h);
    }
    return true;
}

void world_run(struct world *w, uint64_t ms)
{
    mono_us end = w->now + ms * 1000;
    while (w->heap_count && w->heap[0].at <= end)
        (void)world_step(w);
    if (w->now < end)
        w->now = end;
}

bool world_run_until(struct world *w, uint64_t ms, bool (*done)(void *data), void *data)
{
    mono_us end = w->now + ms * 1000;
    while (!done(data)) {
        if (!w->heap_count || w->heap[0].at > end)
            return false;
        (void)world_step(w);
    }
    return true;
}

mono_us world_now(const struct world *w)
{
    return w->now;
}

uint64_t world_events(const struct world *w)
{
    return w->events;
}

void world_set_times(struct world *w, const struct world_times *t)
{
    w->times = *t;
}

void world_set_observer(struct world *w, void (*fn)(void *data, struct world_host *h), void *data)
{
    w->observer = fn;
    w->observer_data = data;
}

// ---- context ----------------------------------------------------------------------------------------------
bool world_in_context(struct world *w, struct node *n, struct node_loop *loop, void (*fn)(void *), void *data)
{
    jmp_buf here, *outer = w->escape;
    struct node *was = w->current;
    struct node_loop *was_loop = w->loop;
    mono_us was_until = w->job_until;
    struct world_host *h = n->host;
    volatile bool ok = true;
    unsigned locks = lock_check_depth();
    w->escape = &here;
    w->current = n;
    w->loop = loop;
    if (setjmp(here) == 0) {
        fn(data);
        if (loop)
            world_turn_end(loop);
    } else {
        ok = false;
        lock_check_unwind(locks);
    }
    w->escape = outer;
    w->current = was;
    w->loop = was_loop;
    w->job_until = was_until;
    if (!ok)
        world_host_end(h, w->dying, w->dying == WORLD_CRASHED_AT_CALL && h->crash_machine, false);
    return ok;
}

void world_die(struct world_host *h, enum world_death how)
{
    struct world *w = h->w;
    MUST(w->escape != NULL && w->current == h->node && h->node != NULL);
    w->dying = how;
    longjmp(*w->escape, 1);
}

void node_stop(struct node *n, const char *fmt, ...)
{
    struct world_host *h = n->host;
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(h->stopped, sizeof h->stopped, fmt, args);
    va_end(args);
    world_die(h, WORLD_STOPPED);
}

bool world_call(struct node *n, void (*fn)(void *data), void *data)
{
    struct world *w = n->w;
    struct world_host *h = n->host;
    bool ok = world_in_context(w, n, n->loops, fn, data);
    observe(w, h);
    return ok;
}

bool world_call_bare(struct node *n, void (*fn)(void *data), void *data)
{
    struct world *w = n->w;
    struct world_host *h = n->host;
    bool ok = world_in_context(w, n, NULL, fn, data);
    observe(w, h);
    return ok;
}

// ---- hosts ------------------------------------------------------------------------------------------------
struct world_host *world_host_new(struct world *w, const char *name)
{
    MUST(w->hosts_count < WORLD_HOSTS_MAX);
    struct world_host *h = world_alloc(w, sizeof *h);
    memset(h, 0, sizeof *h);
    h->w = w;
    h->number = w->hosts_count;
    h->clock_at = h->clock_base = w->now;
    (void)snprintf(h->name, sizeof h->name, "%s", name);
    h->disk = vfs_faulty_new(world_random(w));
    world_disk_init(h);
    w->hosts[w->hosts_count++] = h;
    return h;
}

const char *world_host_name(const struct world_host *h)
{
    return h->name;
}
unsigned world_host_number(const struct world_host *h)
{
    return h->number;
}
struct vfs_faulty *world_host_disk(struct world_host *h)
{
    return h->disk;
}
struct vfs *world_host_fs(struct world_host *h)
{
    return &h->fs.fs;
}
struct node *world_host_node(struct world_host *h)
{
    return h->node;
}
unsigned world_host_jobs(const struct world_host *h)
{
    return h->node ? h->node->jobs : 0;
}
uint64_t world_host_boots(const struct world_host *h)
{
    return h->boots;
}
uint64_t world_host_memory(const struct world_host *h)
{
    return h->node ? h->node->heap_bytes : 0;
}
unsigned world_host_blocks(const struct world_host *h)
{
    unsigned own = 0;
    if (!h->node)
        return 0;
    for (const struct node_loop *l = h->node->loops; l; l = l->next)
        own++;
    for (const struct node_pool *p = h->node->pools; p; p = p->next)
        own++;
    for (const struct node_listener *l = h->node->listeners; l; l = l->next)
        own += 2; // and its list of loops
    return h->node->blocks_count - own;
}
uint64_t world_host_memory_peak(const struct world_host *h)
{
    return h->node ? h->node->heap_peak : 0;
}
unsigned world_open_files(const struct world_host *h)
{
    return h->open_count;
}
unsigned world_conns(const struct world_host *h)
{
    return h->node ? h->node->conns_count : 0;
}

unsigned world_conns_lost(const struct world_host *h)
{
    unsigned count = 0;
    for (const struct node_conn *c = h->node ? h->node->conns : NULL; c; c = c->next_of)
        count += c->lost;
    return count;
}

struct node *world_boot(struct world_host *h)
{
    MUST(h->node == NULL);
    struct node *n = calloc(1, sizeof *n); // outlives its own life: events look at it
    MUST(n != NULL);
    n->w = h->w;
    n->host = h;
    n->rng = world_random(h->w);
    h->node = n;
    h->boots++;
    h->off = false;
    h->death = WORLD_LIVES;
    h->stopped[0] = 0;
    world_mark(h->w, h, "boot", "", h->boots, 0);
    return n;
}

// ---- deaths -----------------------------------------------------------------------------------------------
enum world_death world_host_death(const struct world_host *h)
{
    return h->death;
}

const char *world_host_stopped(const struct world_host *h)
{
    return h->stopped[0] ? h->stopped : NULL;
}

void world_host_forget_stop(struct world_host *h)
{
    h->stopped[0] = 0;
}

void world_set_death(struct world *w, void (*fn)(void *data, struct world_host *h, enum world_death how),
                     void *data)
{
    w->death = fn;
    w->death_data = data;
}

static void drop_list(struct world *w, struct world_event *list, size_t *count)
{
    size_t n = *count;
    *count = 0;
    for (size_t i = 0; i < n; i++) {
        struct node *node = list[i].node;
        drop_event(w, &list[i]);
        if (node)
            reclaim(node);
    }
}

static void machine_crash(struct world_host *h)
{
    vfs_faulty_crash(h->disk, world_random(h->w));
    world_disk_forget_memories(h);
    mono_us clock = world_host_clock(h);
    h->mono_origin = clock > 1000000 ? clock - 1000000 : 0;
}

void world_host_end(struct world_host *h, enum world_death how, bool machine, bool silent)
{
    struct node *n = h->node;
    struct world *w = h->w;
    MUST(n != NULL && w->current != n);
    static const char *const words[] = {"", "stop", "crash", "crash at call"};
    world_mark(w, h, words[how], h->stopped, machine, silent);
    n->events++; // until we are done with it
    n->dead = true;
    h->node = NULL;
    h->death = how;
    h->crash_in = 0;
    h->paused = false;
    world_wires_abandon(h, machine, silent);
    world_conns_drop(n, silent);
    world_disk_drop(h);
    drop_list(w, n->held, &n->held_count);
    drop_list(w, n->outbox, &n->outbox_count);
    world_heap_drop(n);
    if (machine)
        machine_crash(h);
    else
        vfs_faulty_kill(h->disk);
    n->events--;
    reclaim(n);
    if (w->death)
        w->death(w->death_data, h, how);
}

void world_crash(struct world_host *h, bool machine)
{
    h->crash_in = 0;
    if (h->node)
        world_host_end(h, WORLD_CRASHED, machine, false);
    else if (machine)
        machine_crash(h);
}

void world_power_off(struct world_host *h)
{
    h->off = true;
    if (h->node)
        world_host_end(h, WORLD_CRASHED, true, true);
    else
        machine_crash(h);
}

void world_power_on(struct world_host *h)
{
    h->off = false;
}

void world_crash_at_call(struct world_host *h, uint64_t n, bool machine)
{
    h->crash_in = n;
    h->crash_machine = machine;
}

// ---- life -------------------------------------------------------------------------------------------------
struct world *world_new(uint64_t seed)
{
    struct world *w = calloc(1, sizeof *w);
    MUST(w != NULL);
    MUST(!mem_is_hooked()); // one world at a time
    w->rng = seed;
    w->now = 1000000;
    w->times = (struct world_times){100, 1000, 100, 2000, 20, 0};
    world_heap_init(w);
    return w;
}

void world_free(struct world *w)
{
    w->death = NULL; // nobody is told of the end
    w->observer = NULL;
    w->send = NULL;
    w->trace = NULL;
    for (unsigned i = 0; i < w->hosts_count; i++)
        world_crash(w->hosts[i], false);
    while (w->heap_count) {
        struct world_event e = pop(w);
        drop_event(w, &e);
        if (e.node)
            reclaim(e.node);
    }
    for (unsigned i = 0; i < w->hosts_count; i++) {
        vfs_faulty_free(w->hosts[i]->disk);
        world_disk_forget_memories(w->hosts[i]);
        world_release(w, w->hosts[i]);
    }
    mem_set_hooks(NULL);
    free(w->heap);
    free(w);
}
