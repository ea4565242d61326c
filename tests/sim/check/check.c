// SPDX-License-Identifier: Apache-2.0
// Hands notes and changes of nodes to the checkers of a run.
#include "tests/sim/check/check.h"

#include <stdlib.h>
#include "core/base/assert.h"
#include "core/metadata/image.h"
#include "raft/quorum_impl.h"
#include "tests/sim/check/records.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/check/transactions.h"
#include "tests/sim/world/world_priv.h"

#define CHECKERS_MAX 64

// A node as it was after its last event.
struct seen {
    uint64_t life;                                                // of it; 0: never looked at
    uint64_t term, voted_for, leader;                             // of the quorum
    int role;                                                     // "
    bool active;                                                  // "
    log_offset image_offset, applied, high_watermark, synced_end; // of the metadata
};

struct sim_checks {
    struct sim *sim;
    const struct sim_checker *list[CHECKERS_MAX];  // those of the run
    void *state[CHECKERS_MAX];                     // of each
    unsigned count;                                // of them
    struct sim_reference *reference;               // the committed metadata log
    struct sim_ledger *ledger;                     // what clients were told
    struct sim_transactions *transactions;         // and what became of those
    struct sim_records records;                    // of the NOTE_READ that is handed out
    unsigned changed[CHECKERS_MAX], changed_count; // indexes of those with `changed`
    unsigned every[CHECKERS_MAX], every_count;     // with `after_event`
    struct seen seen[SIM_NODES_MAX];               // by index of the node
};

struct sim_checks *sim_checks_new_of(struct sim *s, const struct sim_checker *const *table)
{
    struct sim_checks *c = calloc(1, sizeof *c);
    MUST(c != NULL);
    c->sim = s;
    struct node *was = world_enter_none(s->world);
    c->reference = sim_reference_new(s);
    c->ledger = sim_ledger_new(s);
    c->transactions = sim_transactions_new(s);
    for (unsigned i = 0; table[i]; i++) {
        MUST(i < CHECKERS_MAX);
        c->list[i] = table[i];
        c->state[i] = table[i]->make ? table[i]->make(s) : NULL;
        if (table[i]->changed)
            c->changed[c->changed_count++] = i;
        if (table[i]->after_event)
            c->every[c->every_count++] = i;
        c->count++;
    }
    world_leave(s->world, was);
    return c;
}

struct sim_checks *sim_checks_new(struct sim *s)
{
    return sim_checks_new_of(s, sim_checker_table);
}

void sim_checks_free(struct sim_checks *c)
{
    struct node *was = world_enter_none(c->sim->world);
    for (unsigned i = c->count; i-- > 0;)
        if (c->list[i]->drop)
            c->list[i]->drop(c->state[i]);
    sim_transactions_free(c->transactions);
    sim_ledger_free(c->ledger);
    sim_reference_free(c->reference);
    free(c->records.list);
    world_leave(c->sim->world, was);
    free(c);
}

struct sim_reference *sim_checks_reference(struct sim_checks *c)
{
    return c->reference;
}

struct sim_ledger *sim_checks_ledger(struct sim_checks *c)
{
    return c->ledger;
}

struct sim_transactions *sim_checks_transactions(struct sim_checks *c)
{
    return c->transactions;
}

void *sim_checks_state(const struct sim_checks *c, const struct sim_checker *checker)
{
    for (unsigned i = 0; i < c->count; i++)
        if (c->list[i] == checker)
            return c->state[i];
    return NULL;
}

const struct sim_record *sim_checks_records(const struct sim_checks *c, size_t *count)
{
    *count = c->records.count;
    return c->records.list;
}

void sim_checks_note(struct sim_checks *c, const struct sim_note *n)
{
    struct node *was = world_enter_none(c->sim->world);
    if (n->kind == NOTE_READ && sim_records_read(&c->records, n->bytes) != 0)
        sim_fail(c->sim, "committed-prefix", "%s-%d offset %lld: a batch of which the records cannot be read",
                 n->topic, n->partition, (long long)n->offset);
    struct sim_checks *peer = c->sim->peer ? c->sim->peer->checks : NULL;
    sim_ledger_note(c->ledger, n);
    sim_transactions_note(c->transactions, c->sim, n);
    if (peer)
        sim_transactions_note(peer->transactions, c->sim, n);
    for (unsigned i = 0; i < c->count; i++)
        if (c->list[i]->note)
            c->list[i]->note(c->state[i], n);

    for (unsigned i = 0; peer && i < peer->count; i++)
        if (peer->list[i]->peer_note)
            peer->list[i]->peer_note(peer->state[i], n);
    world_leave(c->sim->world, was);
}

void sim_checks_at_end(struct sim_checks *c)
{
    struct node *was = world_enter_none(c->sim->world);
    for (unsigned i = 0; i < c->count; i++)
        if (c->list[i]->at_end)
            c->list[i]->at_end(c->state[i]);
    world_leave(c->sim->world, was);
}

static void look(struct sim_node *n, struct seen *now)
{
    const struct quorum *q = sim_node_quorum(n);
    const struct image *image = sim_node_image(n);
    *now = (struct seen){
        .life = n->life, .image_offset = -1, .applied = -1, .high_watermark = -1, .synced_end = -1};
    if (image)
        now->image_offset = image_offset(image);
    if (!q)
        return;
    now->term = q->raft.current_term;
    now->voted_for = q->raft.voted_for;
    now->leader = (uint64_t)quorum_leader(q);
    now->role = q->raft.state;
    now->active = q->active;
    now->applied = q->image ? image_offset(q->image) : -1;
    now->high_watermark = q->high_watermark;
    now->synced_end = q->log_store ? q->log_store->synced_end : -1;
}

static unsigned differences(const struct seen *was, const struct seen *now)
{
    unsigned what = 0;
    if (was->life != now->life)
        what |= CHANGED_LIFE;
    if (was->term != now->term || was->voted_for != now->voted_for || was->role != now->role ||
        was->leader != now->leader || was->active != now->active)
        what |= CHANGED_QUORUM;
    if (was->image_offset != now->image_offset)
        what |= CHANGED_IMAGE;
    if (was->high_watermark != now->high_watermark || was->synced_end != now->synced_end ||
        was->applied != now->applied)
        what |= CHANGED_HIGH_WATERMARK;
    return what;
}

void sim_checks_after_event(struct sim_checks *c, struct sim_node *n)
{
    if (!n->server || n->stopped)
        return;
    MUST(n->index < SIM_NODES_MAX);
    struct seen now;
    look(n, &now);
    unsigned what = differences(&c->seen[n->index], &now);

    c->seen[n->index] = now;
    struct node *was = world_enter_none(c->sim->world);
    if (what)
        sim_reference_look(c->reference, n, what);
    for (unsigned i = 0; what && i < c->changed_count; i++)
        c->list[c->changed[i]]->changed(c->state[c->changed[i]], n, what);
    sim_ledger_after_event(c->ledger, n);
    for (unsigned i = 0; i < c->every_count; i++)
        c->list[c->every[i]]->after_event(c->state[c->every[i]], n);
    world_leave(c->sim->world, was);
}
