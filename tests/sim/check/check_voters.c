// SPDX-License-Identifier: Apache-2.0
// voters-are-committed: what clients are told of the quorum's voters, against the configurations in the
// committed metadata log.
//
// Every leader has in its log what leaders of earlier epochs committed, and what it committed itself. So an
// answer of epoch E names the newest configuration of these, one that came while the question was under way,
// or one of its own that is in effect and not committed yet: the operator has asked for it then. A leader
// that was deposed and does not know it yet answers with what was right in its epoch.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/record/batch.h"
#include "core/record/builder.h"
#include "raft/voter_set.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/reference.h"

#define NAME "voters-are-committed"

struct configuration {
    log_offset offset;     // of its batch; -1: formatted
    leader_epoch epoch;    // who committed it
    mono_us since_us;      // it was committed no later
    struct voter_set *set; // one reference
};
struct wish {
    uint64_t number; // of the operation
    bool add;        // or removed
    node_id id;      // who
    size_t from;     // newest configuration when it was asked for
};
// An answer that waits for the bytes of what was committed when it came.
struct answer {
    log_offset committed;    // the newest offset that any node had applied
    struct sim_voters told;  // DescribeQuorum; list malloc'd
    bool is_change;          // else: the answer to a change that has succeeded
    struct sim_admin change; // that change
};
struct voters {
    struct sim *sim;
    size_t seen; // committed batches that were looked at
    struct configuration *list;
    size_t count, cap;
    struct wish *wishes;
    size_t wishes_count, wishes_cap;
    struct answer *late;
    size_t late_count, late_cap;
};

static void *grown(void *list, size_t count, size_t *cap, size_t size)
{
    if (count < *cap)
        return list;
    *cap = *cap ? *cap * 2 : 8;
    list = realloc(list, *cap * size);
    MUST(list != NULL);
    return list;
}

// ---- configurations -------------------------------------------------------------------------------------
static void add_configuration(struct voters *v, log_offset offset, leader_epoch epoch, struct voter_set *set)
{
    v->list = grown(v->list, v->count, &v->cap, sizeof *v->list);
    v->list[v->count++] = (struct configuration){offset, epoch, world_now(v->sim->world), set};
}

static void *make(struct sim *s)
{
    struct voters *v = calloc(1, sizeof *v);
    MUST(v != NULL);
    v->sim = s;
    return v;
}

// Of a static quorum: it is in no log, and never changes.
static void add_static(struct voters *v)
{
    struct voter_set *set = voter_set_new(v->sim->plan->controllers);
    for (uint32_t i = 0; i < set->count; i++)
        set->servers[i] = (struct quorum_server){.role = RAFT_VOTER, .voter.id = (node_id)i + 1};
    add_configuration(v, -1, 0, set);
}

static void drop(void *state)
{
    struct voters *v = state;
    for (size_t i = 0; i < v->count; i++)
        voter_set_unref(v->list[i].set);
    for (size_t i = 0; i < v->late_count; i++)
        free((void *)(uintptr_t)v->late[i].told.list);
    free(v->list);
    free(v->wishes);
    free(v->late);
    free(v);
}

static bool is_voter(const struct voter_set *set, node_id id, struct uuid dir)
{
    const struct quorum_server *s = voter_set_find_node(set, id);
    return s && s->role == RAFT_VOTER && uuid_equal(s->voter.directory_id, dir);
}

static bool is_told(const struct sim_voters *told, node_id id, struct uuid dir)
{
    for (uint32_t i = 0; i < told->count; i++)
        if (told->list[i].id == id && uuid_equal(told->list[i].dir, dir))
            return true;
    return false;
}

// How many voters only one of both has; *added, *removed: one that only the answer has, or only the set.
static unsigned differences(const struct voter_set *set, const struct sim_voters *told, node_id *added,
                            node_id *removed)
{
    unsigned count = 0;
    *added = *removed = -1;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct quorum_server *s = &set->servers[i];
        if (s->role != RAFT_VOTER || is_told(told, s->voter.id, s->voter.directory_id))
            continue;
        *removed = s->voter.id;
        count++;
    }
    for (uint32_t i = 0; i < told->count; i++) {
        if (is_voter(set, told->list[i].id, told->list[i].dir))
            continue;
        *added = told->list[i].id;
        count++;
    }
    return count;
}

static bool is_wished(const struct voters *v, bool add, node_id id)
{
    const struct sim_reference *r = sim_checks_reference(v->sim->checks);
    for (size_t i = sim_reference_count(r); i-- > 0;) // the autopilot notes a replacement first
        if (autopilot_replaces_voter(sim_reference_batch(r, i)->after, id))
            return true;
    for (size_t i = 0; i < v->wishes_count; i++)
        if (v->wishes[i].add == add && v->wishes[i].id == id)
            return true;
    return false;
}

// One change from there that the operator has asked for.
static bool is_next(const struct voters *v, const struct voter_set *set, const struct sim_voters *told)
{
    node_id added, removed;
    return differences(set, told, &added, &removed) == 1 &&
           (added >= 0 ? is_wished(v, true, added) : is_wished(v, false, removed));
}

static void check_change(struct voters *v, const struct reference_batch *b, const struct voter_set *set)
{
    struct sim_voter list[QUORUM_SERVERS_MAX];
    struct sim_voters now = {.list = list};
    node_id added, removed;
    for (uint32_t i = 0; i < set->count; i++)
        if (set->servers[i].role == RAFT_VOTER)
            list[now.count++] =
                (struct sim_voter){set->servers[i].voter.id, set->servers[i].voter.directory_id};
    const struct voter_set *before = v->list[v->count - 1].set;
    if (differences(before, &now, &added, &removed) > 0 && !is_next(v, before, &now))
        sim_fail(v->sim, NAME, "offset %lld changes the voters as nobody asked for (%s %d)",
                 (long long)b->last, added >= 0 ? "with" : "without", added >= 0 ? added : removed);
}

static void take_batch(struct voters *v, const struct reference_batch *b)
{
    struct record_iter it;
    struct record r;
    record_iter_init(&it, b->bytes, NULL, NULL);
    while (record_iter_next(&it, &r, NULL) == 0) {
        bool configuration;
        if (control_type_of(r.key) != CONTROL_KRAFT_VOTERS)
            continue;
        struct voter_set *set = voter_set_decode_record(r.value, &configuration);
        if (!set)
            sim_fail(v->sim, NAME, "offset %lld: the voters cannot be read", (long long)b->last);
        if (v->count > 0 && !b->founds)
            check_change(v, b, set);
        add_configuration(v, b->last, b->epoch, set);
    }
    record_iter_fini(&it);
}

// ---- answers --------------------------------------------------------------------------------------------
static void check_told(const struct voters *v, const struct sim_voters *told)
{
    size_t first = 0;
    for (size_t i = 0; i < v->count; i++)
        if (v->list[i].epoch < told->epoch ||
            (v->list[i].epoch == told->epoch && v->list[i].since_us <= told->asked_us))
            first = i;
    for (size_t i = first; i < v->count && (i == first || v->list[i].epoch <= told->epoch); i++) {
        node_id added, removed;
        if (differences(v->list[i].set, told, &added, &removed) == 0 || is_next(v, v->list[i].set, told))
            return;
    }
    node_id added = -1, removed = -1;
    if (v->count > 0)
        (void)differences(v->list[first].set, told, &added, &removed);
    sim_fail(v->sim, NAME,
             "node %d, leader of epoch %d, names %u voters, %s %d: not those of offset %lld, nor later ones",
             told->leader, told->epoch, told->count, added >= 0 ? "with" : "without",
             added >= 0 ? added : removed, v->count ? (long long)v->list[first].offset : -1);
}

static void check_answered(const struct voters *v, const struct sim_admin *a)
{
    bool add = a->kind == ADMIN_VOTER_ADD;
    size_t from = 0;
    for (size_t i = 0; i < v->wishes_count; i++)
        if (v->wishes[i].number == a->number)
            from = v->wishes[i].from;
    for (size_t i = from; i < v->count; i++)
        if (is_voter(v->list[i].set, a->broker, a->dir) == add)
            return;
    sim_fail(v->sim, NAME, "node %d's %s the voters was answered, but is not committed", a->broker,
             add ? "joining" : "leaving");
}

static void judge(const struct voters *v, const struct answer *a)
{
    if (a->is_change)
        check_answered(v, &a->change);
    else
        check_told(v, &a->told);
}

static void look(struct voters *v)
{
    struct sim_reference *r = sim_checks_reference(v->sim->checks);
    if (!v->sim->plan->dynamic && v->count == 0)
        add_static(v);
    for (; v->seen < sim_reference_count(r); v->seen++)
        if (batch_is_control(sim_reference_batch(r, v->seen)->bytes))
            take_batch(v, sim_reference_batch(r, v->seen));
    size_t kept = 0;
    for (size_t i = 0; i < v->late_count; i++) {
        if (sim_reference_end(r) <= v->late[i].committed) {
            v->late[kept++] = v->late[i];
            continue;
        }
        judge(v, &v->late[i]);
        free((void *)(uintptr_t)v->late[i].told.list);
    }
    v->late_count = kept;
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    look(state);
}

// Where a disk rots, the bytes of what is committed are known later: look() judges the answer then.
static void take_answer(struct voters *v, const struct sim_note *n)
{
    struct answer a = {.committed = sim_reference_committed(sim_checks_reference(v->sim->checks)),
                       .is_change = n->kind == NOTE_ADMIN_ANSWER};
    if (a.is_change) {
        a.change = *n->admin;
    } else {
        struct sim_voter *list = malloc((n->voters->count + 1) * sizeof *list);
        MUST(list != NULL);
        memcpy(list, n->voters->list, n->voters->count * sizeof *list);
        a.told = *n->voters;
        a.told.list = list;
    }
    v->late = grown(v->late, v->late_count, &v->late_cap, sizeof *v->late);
    v->late[v->late_count++] = a;
    look(v);
}

static void note(void *state, const struct sim_note *n)
{
    struct voters *v = state;
    bool of_voters = n->admin && (n->admin->kind == ADMIN_VOTER_ADD || n->admin->kind == ADMIN_VOTER_REMOVE);
    if (n->kind == NOTE_ADMIN_SENT && of_voters) {
        v->wishes = grown(v->wishes, v->wishes_count, &v->wishes_cap, sizeof *v->wishes);
        v->wishes[v->wishes_count++] = (struct wish){.number = n->admin->number,
                                                     .add = n->admin->kind == ADMIN_VOTER_ADD,
                                                     .id = n->admin->broker,
                                                     .from = v->count ? v->count - 1 : 0};
    } else if (n->kind == NOTE_VOTERS || (n->kind == NOTE_ADMIN_ANSWER && of_voters && n->error == 0)) {
        take_answer(v, n);
    }
}

const struct sim_checker check_voters_committed = {
    .name = NAME,
    .what = "the voters that clients are told of are those of a committed configuration",
    .make = make,
    .note = note,
    .changed = changed,
    .drop = drop,
};
