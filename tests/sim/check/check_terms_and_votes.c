// SPDX-License-Identifier: Apache-2.0
// terms-and-votes-never-regress: on one disk the term never falls and a vote of a term never changes, over
// all lives; and both are durable by the end of the event in which they came to be.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/path.h"
#include "raft/quorum_impl.h"
#include "tests/sim/check/checkers.h"

#define NAME "terms-and-votes-never-regress"

struct promised {
    unsigned disk_number; // of which disk
    raft_id self;         // as last shown; damage to meta.properties can change it
    raft_term term;       // as last shown
    raft_id voted_for;    // in that term; 0: nobody
};
struct votes {
    struct sim *sim;
    struct promised of[SIM_NODES_MAX]; // by index of the node
};

static void *make(struct sim *s)
{
    struct votes *v = calloc(1, sizeof *v);
    MUST(v != NULL);
    v->sim = s;
    return v;
}

static const char *after(struct slice text, const char *key)
{
    size_t n = strlen(key);
    for (size_t i = 0; i + n <= text.len; i++)
        if (memcmp(text.data + i, key, n) == 0)
            return (const char *)text.data + i + n;
    return NULL;
}

// Number after `key`; `none` where there is none.
static long long number_of(struct slice text, const char *key, long long none)
{
    const char *p = after(text, key);
    const char *end = (const char *)text.data + text.len;
    while (p && p < end && (*p == '"' || *p == ':' || *p == ' '))
        p++;
    if (!p || p == end)
        return none;
    bool minus = *p == '-';
    p += minus;
    long long n = 0;
    while (p < end && *p >= '0' && *p <= '9')
        n = n * 10 + (*p++ - '0');
    return minus ? -n : n;
}

static raft_id vote_in(struct slice text, bool dynamic)
{
    long long id = number_of(text, "\"votedId", -1);
    if (id < 0)
        return 0;
    struct uuid dir = UUID_ZERO;
    const char *p = dynamic ? after(text, "\"votedDirectoryId") : NULL;
    const char *end = (const char *)text.data + text.len;
    while (p && p < end && (*p == '"' || *p == ':' || *p == ' '))
        p++;
    if (p && end - p >= UUID_TEXT_BYTES - 1)
        (void)uuid_parse(slice_of(p, UUID_TEXT_BYTES - 1), &dir);
    return quorum_raft_id((node_id)id, dir, dynamic);
}

static void check_durable(struct votes *v, struct sim_node *n, const struct quorum *q)
{
    char path[1024];
    (void)snprintf(path, sizeof path, "%s/quorum-state", q->dir);
    struct slice text = vfs_faulty_peek(world_host_disk(n->host), path, true);
    raft_term term = slice_is_null(text) ? 0 : (raft_term)number_of(text, "\"leaderEpoch", 0);
    raft_id vote = slice_is_null(text) ? 0 : vote_in(text, q->dynamic);
    if (q->raft.current_term > 1 && term != q->raft.current_term)
        sim_fail(v->sim, NAME, "node %d is in term %llu, but what is durable is term %llu", n->id,
                 (unsigned long long)q->raft.current_term, (unsigned long long)term);
    if (q->raft.voted_for != 0 && vote != q->raft.voted_for)
        sim_fail(v->sim, NAME, "the vote of node %d in term %llu is not durable", n->id,
                 (unsigned long long)q->raft.current_term);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct votes *v = state;
    const struct quorum *q = sim_node_quorum(n);
    if (!(what & (CHANGED_LIFE | CHANGED_QUORUM)) || !q || !q->raft_live)
        return;
    struct promised *p = &v->of[n->index];
    const struct raft *r = &q->raft;
    if (p->disk_number != n->disk_number)
        *p = (struct promised){.disk_number = n->disk_number};
    // A member that has lost its vote takes no part until the others have told it the term. They need not
    // know of a term in which it has only voted for itself, and nobody else can have counted that vote.
    if (q->state.lost == LOST_VOTE) {
        *p = (struct promised){
            .disk_number = n->disk_number, .self = q->self, .term = p->voted_for == p->self ? 0 : p->term};
        return;
    }
    if (r->current_term < p->term && (p->term > 1 || p->voted_for != 0)) // the first snapshot implies term 1
        sim_fail(v->sim, NAME, "node %d was in term %llu and is in %llu now", n->id,
                 (unsigned long long)p->term, (unsigned long long)r->current_term);
    if (r->current_term == p->term && p->voted_for != 0 && r->voted_for != p->voted_for)
        sim_fail(v->sim, NAME, "node %d voted for %llx in term %llu, and now for %llx", n->id,
                 (unsigned long long)p->voted_for, (unsigned long long)p->term,
                 (unsigned long long)r->voted_for);
    p->self = q->self;
    p->term = r->current_term;
    p->voted_for = r->voted_for;
    check_durable(v, n, q);
}

const struct sim_checker check_terms_and_votes = {
    .name = NAME,
    .what = "on one disk the term never falls, a vote never changes, and both are durable at once",
    .make = make,
    .changed = changed,
    .drop = free,
};
