// SPDX-License-Identifier: Apache-2.0
// The sticky task assignor: balances tasks over threads and processes, and keeps them where their state is.
//
// Active tasks are placed first, then standbys. In each round, a task goes to a member that has its state if
// that member has room, and the remaining tasks are dealt out in turn. The counts of active tasks differ by
// at most one. Only tasks with a changelog get standbys, and no process gets two copies of a task.
#include <stdlib.h>

#include "core/group/streams/streams.h"

#define NOBODY (-1)

struct process {
    int32_t threads;
    int32_t extras; // how many more of its threads may get one active task above the quota
};

struct thread {
    struct process *process;
    int32_t place;    // in the roster
    int32_t rank;     // among the threads of its process
    int32_t count[2]; // of tasks, by role
};

// A member that has the state of a task.
struct holding {
    enum { HELD_ACTIVE, HELD_STANDBY, HELD_ON_DISK } how;
    int32_t subtopology, partition, thread;
    int64_t offset;
};

struct dealer {
    const struct topology *topology;
    struct partition_set *targets; // by place in the roster
    struct thread *threads;        // by place in the roster
    struct thread *turns;          // their order in dealing: neighbours are in different processes
    int32_t threads_count, processes_count;
    int32_t turn;
    struct holding *holdings; // best first
    size_t holdings_count;
    int32_t standbys;    // of a stateful task
    int64_t *first_task; // by subtopology
    int32_t *copies;     // for each task, the thread of the active copy and then those of the standbys
    int32_t quota[2];    // of a thread, by role
    int32_t extras;      // how many more threads may get one active task above the quota
};

static int order(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

// Within a rank, partitions come before subtopologies, so that a member keeps some tasks of each subtopology.
static int compare_holdings(const void *left, const void *right)
{
    const struct holding *a = left;
    const struct holding *b = right;
    int c = order(a->how, b->how);
    c = c ? c : order(b->offset, a->offset);
    c = c ? c : order(a->partition, b->partition);
    c = c ? c : order(a->subtopology, b->subtopology);
    return c ? c : order(a->thread, b->thread);
}

static int compare_turns(const void *left, const void *right)
{
    const struct thread *a = left;
    const struct thread *b = right;
    return a->rank != b->rank ? order(a->rank, b->rank) : order(a->place, b->place);
}

static void add_holding(struct dealer *d, struct holding h)
{
    if (h.partition >= 0 && h.partition < d->topology->tasks[h.subtopology])
        d->holdings[d->holdings_count++] = h;
}

static void list_members(struct dealer *d, struct streams_group *c, struct arena *scratch)
{
    size_t holdings = 0;
    LIST_FOR_EACH(it, &c->base.roster.members)
    {
        holdings += (size_t)(consumer_member_at(it)->target.count + streams_member_at(it)->offsets.count);
    }
    d->holdings = ARENA_ARRAY(scratch, d->holdings, holdings);
    struct hmap processes;
    hmap_init_for_peers(&processes, HMAP_SLICE);
    LIST_FOR_EACH(it, &c->base.roster.members)
    {
        const struct streams_member *m = streams_member_at(it);
        struct process *process = hmap_get(&processes, m->process);
        if (!process) {
            process = arena_zalloc(scratch, sizeof *process);
            hmap_put(&processes, m->process, process);
        }
        int32_t place = d->threads_count++;
        d->threads[place] = (struct thread){.process = process, .place = place, .rank = process->threads++};
        for (int32_t i = 0; i < m->base.target.count; i++) {
            const struct assigned_partition *p = &m->base.target.items[i];
            add_holding(d,
                        (struct holding){task_role_of(p->topic) == TASK_ACTIVE ? HELD_ACTIVE : HELD_STANDBY,
                                         task_subtopology(p->topic), p->index, place, 0});
        }
        for (int32_t i = 0; i < m->offsets.count; i++) {
            const struct task_offset *o = &m->offsets.items[i];
            add_holding(d, (struct holding){HELD_ON_DISK, o->subtopology, o->partition, place, o->offset});
        }
    }
    d->processes_count = (int32_t)hmap_count(&processes);
    hmap_fini(&processes);
    qsort(d->holdings, d->holdings_count, sizeof *d->holdings, compare_holdings);
    d->turns = arena_dup(scratch, d->threads, (size_t)d->threads_count * sizeof *d->threads);
    qsort(d->turns, (size_t)d->threads_count, sizeof *d->turns, compare_turns);
}

static int32_t copies_wanted(const struct dealer *d, int32_t place, enum task_role role)
{
    if (role == TASK_ACTIVE)
        return 1;
    return d->topology->value.subtopologies[place].state_changelog_topics_count > 0 ? 1 + d->standbys : 1;
}

static int32_t divide_up(int64_t a, int64_t b)
{
    return (int32_t)((a + b - 1) / b);
}

static void set_quotas(struct dealer *d, struct arena *scratch)
{
    const struct topology *t = d->topology;
    int64_t tasks = 0;
    int64_t standbys = 0;
    d->first_task = ARENA_ARRAY(scratch, d->first_task, t->value.subtopologies_count);
    for (int32_t i = 0; i < t->value.subtopologies_count; i++) {
        d->first_task[i] = tasks;
        tasks += t->tasks[i];
        standbys += (int64_t)t->tasks[i] * (copies_wanted(d, i, TASK_STANDBY) - 1);
    }
    size_t bytes = (size_t)tasks * (size_t)(1 + d->standbys) * sizeof *d->copies;
    d->copies = memset(arena_alloc(scratch, bytes), NOBODY, bytes);
    d->quota[TASK_ACTIVE] = (int32_t)(tasks / d->threads_count);
    d->quota[TASK_STANDBY] = divide_up(standbys, d->threads_count);
    d->extras = (int32_t)(tasks % d->threads_count);
    for (struct thread *m = d->threads; m < d->threads + d->threads_count; m++)
        m->process->extras = divide_up((int64_t)d->extras * m->process->threads, d->threads_count);
}

static int32_t *copies_of(const struct dealer *d, int32_t place, int32_t partition)
{
    return d->copies + (d->first_task[place] + partition) * (1 + d->standbys);
}

static bool has_room(const struct dealer *d, const struct thread *m, enum task_role role)
{
    if (m->count[role] != d->quota[role] || role == TASK_STANDBY)
        return m->count[role] < d->quota[role];
    return d->extras > 0 && m->process->extras > 0;
}

// Gives the thread a copy, unless the task has enough of them or its process has one.
static bool give(struct dealer *d, struct thread *m, int32_t place, int32_t partition, enum task_role role)
{
    int32_t *copies = copies_of(d, place, partition);
    int32_t wanted = copies_wanted(d, place, role);
    int32_t n = 0;
    for (; n < wanted && copies[n] != NOBODY; n++)
        if (d->threads[copies[n]].process == m->process)
            return false;
    if (n == wanted)
        return false;
    copies[n] = m->place;
    if (m->count[role]++ == d->quota[role] && role == TASK_ACTIVE) {
        d->extras--;
        m->process->extras--;
    }
    partition_set_add(&d->targets[m->place],
                      (struct assigned_partition){.topic = task_key(place, role), .index = partition});
    return true;
}

// A standby exceeds a quota only if every thread with room shares a process with another copy.
static void deal(struct dealer *d, int32_t place, int32_t partition, enum task_role role)
{
    const int32_t *last = copies_of(d, place, partition) + copies_wanted(d, place, role) - 1;
    for (int32_t tried = 0; *last == NOBODY; tried++) {
        struct thread *m = &d->threads[d->turns[d->turn].place];
        d->turn = (d->turn + 1) % d->threads_count;
        if (tried >= d->threads_count || has_room(d, m, role))
            give(d, m, place, partition, role);
    }
}

static void place_copies(struct dealer *d, enum task_role role)
{
    for (const struct holding *h = d->holdings; h < d->holdings + d->holdings_count; h++)
        if (has_room(d, &d->threads[h->thread], role))
            give(d, &d->threads[h->thread], h->subtopology, h->partition, role);
    for (int32_t i = 0; i < d->topology->value.subtopologies_count; i++)
        for (int32_t p = 0; p < d->topology->tasks[i]; p++)
            deal(d, i, p, role);
}

void streams_assign(struct streams_group *c, struct partition_set *targets)
{
    struct arena *scratch = &c->base.group->shard->scratch;
    struct dealer d = {.topology = c->topology, .targets = targets};
    d.threads = ARENA_ARRAY(scratch, d.threads, roster_count(&c->base.roster));
    list_members(&d, c, scratch);
    if (d.threads_count == 0)
        return;
    d.standbys = c->standby_replicas < d.processes_count ? c->standby_replicas : d.processes_count - 1;
    set_quotas(&d, scratch);
    place_copies(&d, TASK_ACTIVE);
    place_copies(&d, TASK_STANDBY);
    for (int32_t i = 0; i < d.threads_count; i++)
        partition_set_sort(&targets[i]);
}
