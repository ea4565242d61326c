// SPDX-License-Identifier: Apache-2.0
// What must hold between one event of a member and the next, each check by its name: how it fetches, takes
// and offers snapshots, whom it calls its leader, and that it asks before it takes a new term.
#include "tests/unit/raft/cluster_watch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "raft/quorum_impl.h"
#include "tests/unit/raft/cluster.h"

#define SNAPSHOT_BYTES_DEFAULT (20u << 20)

static struct slice snapshot_file(const struct server *s, const struct manifest *m, bool durable)
{
    char name[CHECKPOINT_NAME_BYTES], path[300];
    checkpoint_name(m->end_offset, m->epoch, "", name);
    (void)snprintf(path, sizeof path, "%s/%s", CLUSTER_DIR, name);
    return vfs_faulty_peek(world_host_disk(s->host), path, durable);
}

// ---- own snapshots
// ---------------------------------------------------------------------------------------------
// One is taken when enough was written since the last one, and leaves entries for who lags a little.
static void watch_taking(struct server *s)
{
    const struct quorum *q = s->q;
    struct member_watch *w = &s->watch;
    bool taking = q->take.image != NULL;
    uint64_t limit = q->opts.snapshot_bytes ? q->opts.snapshot_bytes : SNAPSHOT_BYTES_DEFAULT;
    if (q->raft.legacy.snapshot_taking && q->raft.snapshot.installing)
        cluster_fail("one-snapshot-at-a-time", "server %u installs a snapshot while it takes one", s->number);
    bool crowded = q->raft.last_applied >= q->current.index + 1024 &&
                   node_clock(q->opts.node) - q->snapshot_at >= 60000000;
    if (taking && !w->taking && q->bytes_since_snapshot < limit && q->damaged == 0 && !crowded &&
        !quorum__snapshot_lacks_upgrade(q))
        cluster_fail("snapshots-are-rare", "server %u takes a snapshot after %llu bytes", s->number,
                     (unsigned long long)q->bytes_since_snapshot);
    if (!taking && w->taking && q->current.manifest.end_offset > w->offset && !q->closing &&
        q->raft.trail.offset >= q->raft.trail.snapshot.index)
        cluster_fail("snapshot-keeps-entries", "server %u keeps no entry before its snapshot at %llu",
                     s->number, q->raft.trail.snapshot.index);
    w->taking = taking;
}

// What a member goes on from is on its disk, whole: the log before it may go at any time.
static void watch_current(struct server *s)
{
    const struct manifest *m = &s->q->current.manifest;
    if (m->end_offset <= s->watch.offset || s->q->current.index != s->q->raft.trail.snapshot.index)
        return;
    s->watch.offset = m->end_offset;
    struct slice there = snapshot_file(s, m, true);
    if (slice_is_null(there) || !slice_equal(there, snapshot_file(s, m, false)))
        cluster_fail("no-answer-before-durable",
                     "server %u goes on from a snapshot that its disk does not have", s->number);
}

// ---- snapshots of the leader
// -----------------------------------------------------------------------------------
static bool is_open(const struct quorum *q, const struct link *l)
{
    LIST_FOR_EACH(it, &q->transport.links)
    {
        const struct link *x = LIST_ENTRY(it, struct link, node);
        if (x == l)
            return x->ready && !x->closing;
    }
    return false;
}

static const struct server *server_of_id(const struct cluster *c, raft_id id)
{
    for (unsigned i = 0; i < c->count; i++) {
        if (c->servers[i].q && c->servers[i].q->self == id)
            return &c->servers[i];
    }
    return NULL;
}

// A fetch goes on to its end while the connection and the file are there.
static void watch_fetch(struct server *s)
{
    const struct snapshot_fetch *f = &s->q->fetch;
    struct member_watch *w = &s->watch;
    const struct server *from = server_of_id(s->c, w->from);
    if (w->fetching.size && f->state == FETCH_NONE && !s->q->closing && !s->c->stops_allowed && from &&
        is_open(s->q, w->link) && snapshot_file(from, &w->fetching, false).len == w->fetching.size)
        cluster_fail("fetch-goes-on", "server %u gives up a snapshot that it could fetch", s->number);
    w->fetching = f->state == FETCH_READING ? f->offer.manifest : (struct manifest){0};
    w->link = f->link;
    w->from = f->from;
}

static void watch_install(struct server *s)
{
    if (s->q->raft.snapshot.installing)
        s->watch.installed = s->q->current.index;
}

// Whoever follows a leader does so until the term ends, whatever else it hears.
static void watch_leader(struct server *s)
{
    const struct quorum *q = s->q;
    struct member_watch *w = &s->watch;
    // By node id, since a configuration can give the leader its other Raft id.
    raft_id leader = q->raft.state == RAFT_FOLLOWER && q->seen_leader ? (raft_id)quorum_leader(q) + 1 : 0;
    if (w->leader != 0 && q->raft.state == RAFT_FOLLOWER && q->seen_term == w->term && leader != w->leader)
        cluster_fail("leaders-are-followed", "server %u no longer follows the leader of term %llu", s->number,
                     w->term);
    w->leader = leader;
    w->term = q->seen_term;
}

void cluster_watch(struct server *s)
{
    if (!s->q || !s->q->raft_live)
        return;
    watch_install(s);
    watch_taking(s);
    watch_current(s);
    watch_fetch(s);
    watch_leader(s);
}

// ---- frames
// ----------------------------------------------------------------------------------------------------
// A new term begins with the pre-votes of a majority, or with a leader that hands over.
static void check_candidate(struct server *s, const struct raft_request_vote *v)
{
    if (v->version >= WIRE_INTRODUCTION)
        return;
    if (v->pre_vote)
        s->watch.asked = v->term;
    else if (!v->disrupt_leader && s->watch.asked != v->term)
        cluster_fail("new-terms-are-asked-for", "server %u takes term %llu without having asked", s->number,
                     v->term);
}

static void check_offer(const struct server *s, const struct manifest *m)
{
    struct slice file = snapshot_file(s, m, true);
    if (slice_is_null(file) || file.len != m->size)
        cluster_fail("offered-is-written", "server %u offers a snapshot at %lld that it has not written",
                     s->number, (long long)m->end_offset);
}

// The answer to an installed snapshot means that the log on disk goes on from it.
static void check_installed(struct server *s, raft_index index)
{
    char path[300];
    if (s->watch.installed == 0 || index < s->watch.installed)
        return;
    (void)snprintf(path, sizeof path, "%s/%020lld.log", CLUSTER_DIR,
                   (long long)s->q->current.manifest.end_offset);
    if (index == s->watch.installed && slice_is_null(vfs_faulty_peek(world_host_disk(s->host), path, true)))
        cluster_fail("no-answer-before-durable",
                     "server %u answers for a snapshot, and its log does not yet go on from it", s->number);
    s->watch.installed = 0;
}

static void note_leader(struct server *s, raft_term term)
{
    if (term < sizeof s->c->heard_in_term / sizeof s->c->heard_in_term[0])
        s->c->heard_in_term[term] = (int)s->number + 1;
}

void cluster_watch_frame(struct server *s, const uint8_t *frame, size_t len)
{
    struct raft_message m;
    struct wire_append append;
    struct wire_install offer;
    if (len < 5)
        return;
    enum wire_kind kind = (enum wire_kind)frame[4];
    struct slice body = slice_of(frame + 5, len - 5);
    memset(&m, 0, sizeof m);
    if (kind == WIRE_APPEND && wire_get_append(body, &append)) {
        note_leader(s, append.term);
    } else if (kind == WIRE_INSTALL && wire_get_install(body, &offer)) {
        note_leader(s, offer.term);
        voter_set_unref(offer.voters);
        check_offer(s, &offer.manifest);
    } else if (kind == WIRE_VOTE && wire_get_small(kind, body, &m)) {
        check_candidate(s, &m.request_vote);
    } else if (kind == WIRE_APPEND_RESULT && wire_get_small(kind, body, &m) &&
               m.append_entries_result.rejected == 0) {
        check_installed(s, cluster_frame_index(s, m.append_entries_result.last_log_index));
    }
}

// Whoever is named as the leader of a term has spoken as such.
void cluster_watch_leader(struct server *s, node_id leader, leader_epoch term)
{
    if (leader >= 0 && leader != (node_id)s->number && s->c->heard_in_term[term] != leader + 1)
        cluster_fail("one-leader-per-term", "server %u names node %d, which did not lead term %d", s->number,
                     (int)leader, (int)term);
}
