// SPDX-License-Identifier: Apache-2.0
// Members that leave and come back, drawn from the seed, and the calm after it.
//
// They are stopped in order, crash, or are cut off, with appends and snapshots under way on slow disks; come
// back behind what the others still hold, over slow links that break, to disks that fail; or on an empty
// disk, or to a quorum whose terms went on without them. In the calm nothing hides a mistake: at most one
// entry is proposed, so that what a member lacks must come by itself, and soon.
#include "tests/unit/raft/returns.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/metadata/image.h"
#include "core/protocol/metadata_record.h"
#include "raft/quorum_impl.h"

#define WELL_MS 40000     // until all that was under way has ended: a job of a slow disk, elections, dials
#define CATCH_UP_MS 2000  // until a member that is connected has everything: many round trips, few heartbeats
#define CHUNK_US 6000     // of a snapshot that is fetched, and the answer
#define ENTRY_BYTES 400   // that an entry of the log takes beside its own
#define ELECTION_MS 20000 // until a majority has a leader

static uint64_t draw(const struct cluster *c, uint64_t min, uint64_t max)
{
    return world_between(c->w, min, max);
}

static bool one_in(const struct cluster *c, uint64_t n)
{
    return draw(c, 1, n) == 1;
}

static bool is_voter(const struct cluster *c, unsigned i)
{
    int leader = cluster_active(c);
    const struct voter_set *set = leader < 0 ? NULL : quorum__voters(c->servers[leader].q);
    const struct quorum_server *v = set ? voter_set_find_node(set, (node_id)i) : NULL;
    return v && v->role == RAFT_VOTER;
}

unsigned returns_voter(const struct cluster *c)
{
    unsigned i = (unsigned)draw(c, 0, c->count - 1);
    for (unsigned n = 0; n < c->count && !is_voter(c, i); n++)
        i = (i + 1) % c->count;
    return i;
}

// ---- the calm
// --------------------------------------------------------------------------------------------------
// One leads, all voters hear it, and nobody's disk is still at work.
static bool is_well(void *data)
{
    struct cluster *c = data;
    int leader = cluster_active(c);
    for (unsigned i = 0; i < c->count; i++) {
        const struct quorum *q = c->servers[i].q;
        if (leader < 0 || !q || q->take.image || q->log_store->busy || q->fetch.write ||
            q->fetch.state == FETCH_CHECKING)
            return false;
        if (!is_voter(c, i) || (int)i == leader)
            continue;
        const struct peer *p = transport_peer(c->servers[leader].q, q->self);
        if (!p || !transport_connected(p) || q->seen_leader != c->servers[leader].q->self)
            return false;
    }
    return true;
}

static bool all_have_all(void *data)
{
    struct cluster *c = data;
    int leader = cluster_active(c);
    if (leader < 0)
        return false;
    log_offset end = quorum_log_end(c->servers[leader].q);
    for (unsigned i = 0; i < c->count; i++) {
        const struct quorum *q = c->servers[i].q;
        if (is_voter(c, i) && (quorum_log_end(q) != end || quorum_high_watermark(q) != end))
            return false;
    }
    return true;
}

static uint64_t patience_ms(const struct cluster *c)
{
    uint64_t size = c->servers[cluster_active(c)].q->current.manifest.size;
    return CATCH_UP_MS + (c->opts.fetch_bytes ? size / c->opts.fetch_bytes * CHUNK_US / 1000 : 0);
}

static void start_with(struct cluster *c, unsigned i, uint64_t snapshot_bytes)
{
    c->opts.snapshot_bytes = (uint32_t)snapshot_bytes;
    cluster_start(c, i);
    if (c->servers[i].create_err)
        cluster_fail("starts-again", "server %u does not start: %s", i, c->servers[i].why.text);
}

// Members need not have the same settings.
void returns_start(struct cluster *c, unsigned i)
{
    start_with(c, i, draw(c, 300, one_in(c, 2) ? 3000 : 60000));
}

// All have the same, however they came to it: what one holds beside its log is not many times what another
// does. An image that was built in many steps takes more than one that was read from a snapshot.
static void check_memory(struct cluster *c)
{
    uint64_t held[CLUSTER_MAX], least = UINT64_MAX;
    for (unsigned i = 0; i < c->count; i++) {
        const struct mlog *m = c->servers[i].q->log_store;
        if (!is_voter(c, i))
            continue;
        held[i] = world_host_memory(c->servers[i].host);
        for (size_t k = 0; k < m->count; k++)
            held[i] -= m->entries[m->head + k].bytes;
        least = held[i] < least ? held[i] : least;
    }
    for (unsigned i = 0; i < c->count; i++) {
        if (is_voter(c, i) && held[i] > 4 * least + c->servers[i].q->log_store->count * ENTRY_BYTES + 100000)
            cluster_fail("descriptors-and-memory-bounded",
                         "server %u holds %llu bytes beside its log, another one %llu", i,
                         (unsigned long long)held[i], (unsigned long long)least);
    }
}

// What they lack comes soon, by itself.
void returns_catch_up(struct cluster *c)
{
    leader_epoch term;
    do { // a new leader begins anew with everybody
        if (!world_run_until(c->w, WELL_MS, is_well, c))
            cluster_fail("liveness", "all is well again, and the quorum is not");
        term = c->servers[cluster_active(c)].term;
        if (world_run_until(c->w, patience_ms(c), all_have_all, c))
            return;
    } while (!is_well(c) || c->servers[cluster_active(c)].term != term);
    cluster_fail("latency", "a member lacks entries, and nothing is in its way");
}

void returns_calm(struct cluster *c)
{
    world_heal(c->w);
    for (unsigned i = 0; i < c->count; i++) {
        if (!world_host_node(c->servers[i].host))
            returns_start(c, i);
    }
    returns_catch_up(c);
    (void)cluster_propose(c); // one entry alone: no snapshot helps whom it does not reach
    returns_catch_up(c);
    for (unsigned i = 0; i < c->count; i++)
        vfs_faulty_heal(world_host_disk(c->servers[i].host));
    cluster_run(c, draw(c, 0, 500));
    check_memory(c);
}

// ---- leaving
// ---------------------------------------------------------------------------------------------------
struct rewrite {
    struct quorum *q;
    size_t bytes;
};

// Another value for the same key: the log grows, and what it comes to does not.
static void rewrite_inside(void *data)
{
    struct rewrite *r = data;
    struct metadata_record m;
    char *text = malloc(r->bytes);
    memset(text, 'r', r->bytes);
    metadata_record_init(&m, METADATA_CONFIG, 0);
    m.body.config.resource_type = CONFIG_RESOURCE_BROKER;
    m.body.config.resource_name = slice_str("0");
    m.body.config.name = slice_str("rewritten");
    m.body.config.value = slice_of(text, r->bytes);
    size_t size = metadata_record_size(&m);
    uint8_t *value = malloc(size);
    assert_int_equal(metadata_record_encode_into(&m, value), 0);
    struct slice v = slice_of(value, size);
    (void)quorum_propose(r->q, &v, 1, NULL, NULL);
    free(value);
    free(text);
}

static void rewrite(struct cluster *c)
{
    int leader = cluster_active(c);
    if (leader < 0)
        return;
    struct rewrite r = {c->servers[leader].q, draw(c, 1000, 20000)};
    (void)world_call(world_host_node(c->servers[leader].host), rewrite_inside, &r);
}

void returns_load(struct cluster *c, uint64_t n)
{
    bool same = !one_in(c, 3);
    for (; n > 0; n--) {
        if (same)
            rewrite(c);
        else
            (void)cluster_propose(c);
        if (one_in(c, 3))
            cluster_run(c, draw(c, 1, 20));
    }
}

static void slow_disk(struct cluster *c, unsigned i)
{
    uint32_t us = (uint32_t)draw(c, 10000, 300000);
    if (one_in(c, 3))
        world_host_set_job_us(c->servers[i].host, us * 4, us * 20); // a large image takes this long
    else
        world_host_set_disk_us(c->servers[i].host, us / 2, us);
}

// What a node holds after its end does not depend on what was under way.
static void stop_in_order(struct cluster *c, unsigned i)
{
    uint64_t left = 0;
    for (unsigned k = 0; k < c->count; k++)
        left = c->servers[k].memory_left ? c->servers[k].memory_left : left;
    cluster_stop(c, i);
    if (left && c->servers[i].memory_left != left)
        cluster_fail("descriptors-and-memory-bounded",
                     "server %u: %llu bytes are left after its stop, not %llu", i,
                     (unsigned long long)c->servers[i].memory_left, (unsigned long long)left);
}

static bool takes_snapshot(void *data)
{
    const struct server *s = data;
    return s->q && s->q->take.image;
}

static void leave(struct cluster *c, unsigned i)
{
    struct world_host *h = c->servers[i].host;
    int leader = cluster_active(c);
    unsigned other = leader >= 0 && leader != (int)i ? (unsigned)leader : (i + 1) % c->count;
    if (one_in(c, 2))
        (void)world_run_until(c->w, draw(c, 0, 2000), takes_snapshot, &c->servers[i]);
    switch (draw(c, 0, 5)) {
    case 0:
        stop_in_order(c, i);
        break;
    case 1:
        cluster_crash(c, i, one_in(c, 2));
        break;
    case 2:
        world_cut_all(c->w, h, true);
        break;
    case 3: // what it hears it cannot answer
        world_cut_one_way(c->w, h, c->servers[other].host, true);
        break;
    case 4:
        world_set_link_us(c->w, h, c->servers[other].host, 0, (uint32_t)draw(c, 10000, 1000000));
        break;
    default: // stays, and is only slow
        break;
    }
}

static bool fetches_snapshot(void *data)
{
    const struct server *s = data;
    return s->q && s->q->fetch.state == FETCH_READING;
}

static void come_back(struct cluster *c, unsigned i)
{
    struct server *s = &c->servers[i];
    int leader = cluster_active(c);
    if (one_in(c, 2))
        world_reset_links(c->w, s->host, NULL); // what was under way is lost
    world_heal_links(c->w);
    if (!world_host_node(s->host))
        returns_start(c, i);
    if (leader >= 0 && leader != (int)i && one_in(c, 2))
        world_set_link_us(c->w, c->servers[leader].host, s->host, 0, (uint32_t)draw(c, 1000, 100000));
    if (one_in(c, 2) && world_run_until(c->w, 1500, fetches_snapshot, s)) {
        vfs_faulty_fail_path(world_host_disk(s->host), ".part");
        vfs_faulty_fail(world_host_disk(s->host), VFS_CALL_SYNC, 1, ERR_IO, false, false);
    }
    for (uint64_t n = draw(c, 0, 3); n > 0; n--) {
        cluster_run(c, draw(c, 1, 600));
        world_reset_links(c->w, s->host, NULL);
    }
}

static void go_and_return(struct cluster *c)
{
    unsigned i = returns_voter(c);
    if (one_in(c, 2))
        slow_disk(c, i);
    returns_load(c, draw(c, 0, 30));
    leave(c, i);
    returns_load(c, draw(c, 0, 200));
    come_back(c, i);
}

// It starts with a long log, and takes a snapshot of it.
static void change_settings(struct cluster *c)
{
    unsigned i = returns_voter(c);
    cluster_crash(c, i, one_in(c, 2));
    start_with(c, i, 10000000);
    (void)cluster_wait_active(c, ELECTION_MS);
    returns_load(c, draw(c, 0, 200));
    returns_calm(c);
    stop_in_order(c, i);
    returns_start(c, i);
    returns_load(c, draw(c, 0, 3));
}

// ---- snapshots at the wrong time
// --------------------------------------------------------------------------------
static bool snapshot_is_due(void *data)
{
    const struct quorum *q = ((struct server *)data)->q;
    return q->bytes_since_snapshot >= q->opts.snapshot_bytes && !q->log_store->busy && !q->take.image;
}

// Entries until a member is about to take a snapshot. False: that would take too many.
static bool load_until_due(struct cluster *c, unsigned i)
{
    bool large = c->servers[i].q->opts.snapshot_bytes > 10000;
    for (int n = 0; n < 100; n++) {
        if (large)
            rewrite(c);
        else
            (void)cluster_propose(c);
        if (world_run_until(c->w, 5, snapshot_is_due, &c->servers[i]))
            return true;
    }
    return false;
}

// It writes a large one while the others go on without it.
static void write_for_long(struct cluster *c)
{
    unsigned i = returns_voter(c);
    struct world_host *h = c->servers[i].host;
    uint32_t us = (uint32_t)draw(c, 500000, 8000000);
    if (!load_until_due(c, i))
        return;
    world_host_set_job_us(h, us, us);
    (void)world_run_until(c->w, 200, takes_snapshot, &c->servers[i]);
    world_host_set_job_us(h, 0, 0);
    world_cut_all(c->w, h, true);
    returns_load(c, draw(c, 0, 200));
    come_back(c, i);
    returns_load(c, draw(c, 0, 50));
    cluster_run(c, draw(c, 0, 1000));
}

// It takes one, and the leader does not hear what it has.
static void lose_answers(struct cluster *c)
{
    unsigned i = returns_voter(c);
    for (unsigned k = 0; k < c->count; k++)
        cluster_crash(c, k, false);
    for (unsigned k = 0; k < c->count; k++) // it takes them more often than the others
        start_with(c, k, k == i ? draw(c, 300, 5000) : draw(c, 20000, 100000));
    returns_calm(c);
    int leader = cluster_active(c);
    uint32_t us = (uint32_t)draw(c, 200000, 2000000);
    if ((int)i == leader)
        return;
    world_set_link_us(c->w, c->servers[i].host, c->servers[leader].host, us, us);
    returns_load(c, draw(c, 0, 10));
    if (load_until_due(c, i))
        (void)world_run_until(c->w, 200, takes_snapshot, &c->servers[i]);
    cluster_run(c, draw(c, 0, 300));
    world_reset_links(c->w, c->servers[i].host, NULL);
}

// ---- elections that somebody misses
// --------------------------------------------------------------------------------
struct vote {
    const struct server *of;
    node_id for_whom;
    leader_epoch after; // in a later term than this
};

static bool has_voted(void *data)
{
    const struct vote *v = data;
    return v->of->q && v->of->q->state.term > v->after && v->of->q->state.voted == v->for_whom;
}

// One that lacks entries votes for another one that dies each time before it hears of it. Then it is left
// with a third one, which has more entries and knows nothing of these terms.
static void part_terms(struct cluster *c)
{
    unsigned lacks = returns_voter(c), dies, has;
    do {
        dies = returns_voter(c);
    } while (dies == lacks);
    has = 3 - lacks - dies;
    if (lacks > 2 || dies > 2 || (c->count > 3 && is_voter(c, 3)))
        return;
    cluster_crash(c, lacks, one_in(c, 2));
    returns_load(c, draw(c, 1, 30));
    cluster_run(c, draw(c, 0, 2000));
    cluster_crash(c, has, one_in(c, 2));
    cluster_crash(c, dies, one_in(c, 2));
    returns_start(c, lacks);
    for (uint64_t n = draw(c, 1, 5); n > 0; n--) {
        struct vote v = {&c->servers[lacks], (node_id)dies, c->servers[lacks].q->state.term};
        returns_start(c, dies);
        (void)world_run_until(c->w, ELECTION_MS, has_voted, &v);
        cluster_crash(c, dies, one_in(c, 2));
    }
    returns_start(c, has);
    if (!cluster_wait_active(c, ELECTION_MS))
        cluster_fail("liveness", "two of three are up, and none leads");
}

struct growth {
    struct cluster *c;
    unsigned leader, fresh;
};

static bool has_vote(const struct quorum *q, unsigned i)
{
    const struct quorum_server *v = q ? voter_set_find_node(quorum__voters(q), (node_id)i) : NULL;
    return v && v->role == RAFT_VOTER;
}

// Others than the leader count on the vote of a new voter that does not know of it yet.
static bool others_know_first(void *data)
{
    const struct growth *g = data;
    unsigned n = 0;
    for (unsigned i = 0; i < g->c->count; i++)
        n += i != g->leader && i != g->fresh && has_vote(g->c->servers[i].q, g->fresh);
    return n == g->c->count - 2 && !has_vote(g->c->servers[g->fresh].q, g->fresh);
}

static bool another_leads(void *data)
{
    const struct growth *g = data;
    int leader = cluster_active(g->c);
    return leader >= 0 && leader != (int)g->leader;
}

// A voter is added, and the leader falls silent before the new one hears that it is one.
static void grow(struct cluster *c)
{
    struct growth g = {c, (unsigned)cluster_active(c), 3};
    if (c->count < 4 || is_voter(c, g.fresh))
        return;
    uint32_t us = (uint32_t)draw(c, 1000, 300000);
    world_set_link_us(c->w, c->servers[g.leader].host, c->servers[g.fresh].host, us / 2, us);
    cluster_add(c, g.fresh);
    if (world_run_until(c->w, 10000, others_know_first, &g)) {
        world_cut_all(c->w, c->servers[g.leader].host, true);
        if (!world_run_until(c->w, ELECTION_MS, another_leads, &g))
            cluster_fail("liveness", "three of four are up, and none leads");
    }
    for (int n = 0; n < 10; n++) { // a leader hands over first
        returns_calm(c);
        if (!is_voter(c, g.fresh))
            break;
        unsigned done = c->changes_done;
        cluster_remove(c, g.fresh);
        (void)cluster_wait_change(c, done + 1, 5000);
    }
}

// ---- an empty disk
// ----------------------------------------------------------------------------------------------
// All others have everything, so that a voter of a static quorum may forget its vote and its log.
static void replace_disk(struct cluster *c)
{
    unsigned i = returns_voter(c);
    struct server *s = &c->servers[i];
    if (c->opts.dynamic)
        return;
    cluster_crash(c, i, true);
    world_disk_wipe(s->host);
    s->formatted = false;
    s->directory.b[draw(c, 0, 15)] ^= (uint8_t)draw(c, 1, 255);
    s->term = 0;
    returns_load(c, draw(c, 0, 20));
    int leader = cluster_active(c);
    leader_epoch term = leader < 0 ? 0 : c->servers[leader].term;
    s->disk_replaced = true;
    returns_start(c, i);
    returns_calm(c);
    s->disk_replaced = false;
    leader_epoch now = c->servers[cluster_active(c)].term;
    if (term != 0 &&
        now > term + 2) // the leader steps down in one term and is elected in the next, and that is all
        cluster_fail("leaders-lead-on", "one replaced disk ends the terms from %d to %d", (int)term,
                     (int)now - 1);
}

void returns_act(struct cluster *c)
{
    static void (*const acts[])(struct cluster * c) = {go_and_return,  go_and_return, go_and_return,
                                                       write_for_long, lose_answers,  change_settings,
                                                       part_terms,     grow,          replace_disk};
    returns_calm(c);
    acts[draw(c, 0, sizeof acts / sizeof acts[0] - 1)](c);
    returns_calm(c);
}
