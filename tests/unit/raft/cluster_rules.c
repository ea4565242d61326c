// SPDX-License-Identifier: Apache-2.0
// The rules of raft/README.md that can be asked at every step of a quorum under test, each check by its name.
//
// They look from outside at what a member keeps to: how the library is configured, what reaches it, what a
// snapshot is taken of, what a message that goes out may ask for, and what is accepted on a full disk. What
// they remember of a member is in struct server: they also run inside of its events, whose memory is its own.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/record/batch.h"
#include "raft/cursor.h"
#include "raft/quorum_impl.h"
#include "tests/unit/raft/cluster.h"

#define PEER_WAIT_US (600ull * 1000 * 1000) // for a peer that fetches a snapshot
#define SPACE_SLACK_BYTES 65536 // a tick may itself write a small file once it has looked at the free space

static raft_io_tick_cb library_tick;
static int (*take_snapshot)(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs);

static struct server *server_of(const struct quorum *q)
{
    return q->opts.hooks.data;
}

// Number of the server with this Raft id; -1: a stranger, or one that has gone.
static int number_of(struct quorum *q, raft_id id)
{
    const struct peer *p = transport_peer(q, id);
    return p && p->node_id >= 0 && p->node_id < CLUSTER_MAX ? (int)p->node_id : -1;
}

// ---- rule 1: configuration
// ----------------------------------------------------------------------------------------------------
static void check_configured(const struct server *s)
{
    const struct raft *r = &s->q->raft;
    unsigned election = s->c->opts.election_ms ? s->c->opts.election_ms : 1000;
    if (r->election_timeout != election || r->heartbeat_timeout != election / 10 ||
        r->max_inflight_entries < 256)
        cluster_fail("library-is-configured", "server %u: the library decides by settings of its own",
                     s->number);
}

// ---- rules 8, 10, 13, 26, and who succeeds whom: what reaches the library
// ----------------------------------------------------------------------------
// A configuration is the first entry of its message, and the one before it is noted as committed by then.
static void check_changes(const struct server *s, const struct raft_append_entries *a)
{
    const struct quorum *q = s->q;
    for (unsigned i = 1; i < a->n_entries; i++) {
        if (a->entries[i].type == RAFT_CHANGE)
            cluster_fail("changes-come-first", "server %u: a configuration is entry %u of its message",
                         s->number, i);
    }
    raft_index pending = q->raft.configuration_uncommitted_index;
    bool fits = !q->raft.snapshot.installing && a->term >= q->raft.current_term &&
                (raft_term)mlog_epoch_of_index(q->log_store, a->prev_log_index) == a->prev_log_term;
    if (a->n_entries > 0 && a->entries[0].type == RAFT_CHANGE && fits && pending != 0 &&
        pending <= a->prev_log_index)
        cluster_fail("changes-come-first",
                     "server %u: the configuration at %llu comes while the one at %llu is not noted",
                     s->number, a->prev_log_index + 1, pending);
}

static void check_vote_request(const struct server *s)
{
    const struct raft_configuration *conf = &s->q->raft.configuration;
    for (unsigned i = 0; i < conf->n; i++) {
        if (conf->servers[i].id == s->q->self && conf->servers[i].role != RAFT_VOTER)
            cluster_fail("every-member-gives-its-vote",
                         "server %u is asked for its vote and looks at its own role", s->number);
    }
}

// Whoever is told to stand follows a leader of that very term: in a later one somebody may stand already.
// The exception is a member that has given no vote in the next term: it denied that candidate.
static void check_successor(const struct server *s, raft_id of, raft_term term)
{
    int leader = number_of(s->q, of);
    if (leader >= 0 && (transport_peer(s->q, of)->kafka.confirmed || transport_peer(s->q, of)->fell_back_at))
        return; // a leader that takes a new term for this voter's sake
    bool denied = s->q->raft.voted_for == 0 && term > 0 && s->c->heard_in_term[term - 1] == leader + 1;
    if (leader >= 0 && s->c->heard_in_term[term] != leader + 1 && !denied)
        cluster_fail("successors-follow-a-leader",
                     "server %u stands for the end of server %d, which did not lead term %llu", s->number,
                     leader, term);
}

static void note_answer(struct server *s, raft_id from, const struct raft_append_entries_result *a)
{
    int i = number_of(s->q, from);
    if (i < 0)
        return;
    struct server_told *t = &s->told[i];
    t->answered = true;
    t->capacity = a->capacity;
    if (a->rejected == 0 && a->last_log_index >= t->offered)
        t->offered_term = 0;
}

void cluster_rules_recv(struct quorum *q, const struct raft_message *m)
{
    struct server *s = server_of(q);
    if (m->type == RAFT_APPEND_ENTRIES)
        check_changes(s, &m->append_entries);
    else if (m->type == RAFT_REQUEST_VOTE)
        check_vote_request(s);
    else if (m->type == RAFT_TIMEOUT_NOW)
        check_successor(s, m->server_id, m->timeout_now.term);
    else if (m->type == RAFT_APPEND_ENTRIES_RESULT)
        note_answer(s, m->server_id, &m->append_entries_result);
    else if (m->type == RAFT_REQUEST_VOTE_RESULT && q->raft.state != RAFT_CANDIDATE)
        cluster_fail("votes-are-for-candidates", "server %u is no candidate and is told of a vote",
                     s->number);
}

// While it installs a snapshot a member neither votes nor stands: nothing may be waited for but its own disk.
void cluster_rules_received(struct quorum *q)
{
    const struct server *s = server_of(q);
    if (q->raft.snapshot.installing && q->fetch.state == FETCH_NONE && !q->install_image)
        cluster_fail("fetched-before-installed", "server %u installs a snapshot that it has not fetched",
                     s->number);
}

// ---- rule 15: what a snapshot is taken of
// -------------------------------------------------------------------------------------
// A peer that was offered a snapshot is not yet there: the next one would be offered to it before it has
// this. One that takes none for ten minutes is not waited for: the log would grow all the time.
static void check_peers(const struct server *s)
{
    struct quorum *q = s->q;
    if (q->raft.state != RAFT_LEADER || q->damaged != 0)
        return;
    for (unsigned i = 0; i < s->c->count; i++) {
        raft_id id = quorum__id_of(q, (node_id)i, q->dynamic ? s->c->servers[i].directory : UUID_ZERO);
        raft_index match;
        bool waited_for = world_now(s->c->w) - s->told[i].offered_at < PEER_WAIT_US;
        if (waited_for && s->told[i].offered_term == q->raft.current_term &&
            raft_match_index(&q->raft, id, &match) == 0)
            cluster_fail("snapshots-wait-for-peers",
                         "server %u takes a snapshot while server %u fetches the one before", s->number, i);
    }
}

static void check_taken(const struct server *s)
{
    const struct quorum *q = s->q;
    const struct raft *r = &q->raft;
    const struct set_at *change = quorum__change_at(q, r->commit_index);
    if (r->last_applied != r->commit_index)
        cluster_fail("snapshot-is-of-its-index",
                     "server %u: a snapshot at %llu holds what is applied up to %llu", s->number,
                     r->commit_index, r->last_applied);
    if (q->log_store->synced_index < r->commit_index)
        cluster_fail("snapshot-is-of-what-is-stored", "server %u: a snapshot at %llu, on disk is %llu",
                     s->number, r->commit_index, q->log_store->synced_index);
    if (!change || r->configuration_committed_index != change->index)
        cluster_fail("snapshot-has-its-configuration",
                     "server %u: a snapshot at %llu has the configuration of index %llu", s->number,
                     r->commit_index, r->configuration_committed_index);
    check_peers(s);
}

// Asked by a library whose commit index has fallen, as an old message makes it where rule 9 is not kept, a
// member must refuse: its image is newer.
static int watched_snapshot(struct raft_fsm *fsm, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    struct quorum *q = fsm->data;
    struct server *s = server_of(q);
    raft_index fallen = q->raft.commit_index > q->current.index + s->commit_falls ? s->commit_falls : 0;
    q->raft.commit_index -= fallen;
    int rv = take_snapshot(fsm, bufs, n_bufs);
    if (rv == 0)
        check_taken(s);
    q->raft.commit_index += fallen;
    s->commit_falls = 0;
    return rv;
}

// ---- rule 21: no lesser role
// --------------------------------------------------------------------------------------------------
static void check_roles(struct cluster *c)
{
    for (; c->ruled < c->replayed; c->ruled++) {
        const struct voter_set *now = c->batches[c->ruled].conf, *was = c->ruled_set;
        if (!now)
            continue;
        for (uint32_t i = 0; was && i < was->count; i++) {
            const struct quorum_server *v = voter_set_find(now, was->servers[i].id);
            if (v && was->servers[i].role == RAFT_VOTER && v->role != RAFT_VOTER)
                cluster_fail("voters-are-not-demoted", "voter %d has a lesser role at offset %lld",
                             (int)v->voter.id, (long long)c->batches[c->ruled].base);
        }
        c->ruled_set = now;
    }
}

// ---- rule 22: space
// --------------------------------------------------------------------------------------------------------
static void watched_tick(struct raft_io *io)
{
    struct quorum *q = quorum_of_io(io);
    uint64_t free_bytes = UINT64_MAX, total;
    (void)q->opts.fs->ops->space(q->opts.fs, q->dir, &free_bytes, &total);
    server_of(q)->tight = free_bytes < q->opts.reserve_bytes - SPACE_SLACK_BYTES;
    library_tick(io);
}

void cluster_rules_proposed(const struct server *s)
{
    struct quorum *q = s->q;
    const struct voter_set *set = quorum__voters(q);
    unsigned voters = 0, without = 0;
    if (s->tight)
        cluster_fail("nothing-is-accepted-without-space", "server %u takes a proposal on a full disk",
                     s->number);
    for (uint32_t i = 0; i < set->count; i++) {
        int k = number_of(q, set->servers[i].id);
        if (set->servers[i].role != RAFT_VOTER)
            continue;
        voters++;
        without += k >= 0 && s->told[k].answered && transport_peer(q, set->servers[i].id)->answered &&
                   s->told[k].capacity < q->opts.reserve_bytes / 1024;
    }
    if (voters - without <= voters / 2)
        cluster_fail("nothing-is-accepted-without-space",
                     "server %u takes a proposal, and %u of %u voters have told it that they are full",
                     s->number, without, voters);
}

// ---- rule 18: a term is used once
// ------------------------------------------------------------------------------------------------
// Term and offset name one batch for ever, over all lives of the leader: somebody may have kept what it lost.
static void check_sent(struct cluster *c, const struct server *s, struct slice body)
{
    struct wire_append w;
    if (!wire_get_append(body, &w))
        return;
    for (struct batch_iter it = batch_iter_of(w.batches); batch_iter_next(&it);) {
        struct sent_batch now = {batch_base_offset(it.batch), batch_leader_epoch(it.batch),
                                 batch_crc(it.batch)};
        struct sent_batch *was = &c->sent[now.base % CLUSTER_SENT];
        if (was->epoch == now.epoch && was->base == now.base && was->crc != now.crc)
            cluster_fail("terms-are-used-once", "server %u sends another batch at offset %lld of term %d",
                         s->number, (long long)now.base, (int)now.epoch);
        *was = now;
    }
}

// ---- what is said
// ------------------------------------------------------------------------------------------------------------
// Who is told to stand has all that the leader has, or it would only wait for an election timeout. A leader
// that has waited half of that for the answer tells it again and again.
static void check_timeout_now(const struct server *s, const struct server *to,
                              const struct raft_timeout_now *t)
{
    const struct raft *r = to && to->q ? &to->q->raft : NULL;
    bool is_reminder = s->q && s->q->transfer_ticks >= RAFT_TRANSFER_REMIND_TICKS;
    if (r && !is_reminder && r->current_term <= t->term && !r->snapshot.installing &&
        r->last_stored < cluster_frame_index(to, t->last_log_index))
        cluster_fail("transferee-has-everything", "server %u tells %u to stand, which has %llu of %llu",
                     s->number, to->number, r->last_stored, t->last_log_index);
}

void cluster_rules_frame(struct server *s, const struct server *to, const uint8_t *frame, size_t len)
{
    struct raft_message m;
    if (len < 5)
        return;
    enum wire_kind kind = (enum wire_kind)frame[4];
    struct slice body = slice_of(frame + 5, len - 5);
    memset(&m, 0, sizeof m);
    if (kind == WIRE_APPEND)
        check_sent(s->c, s, body);
    else if (kind == WIRE_TIMEOUT_NOW && wire_get_small(kind, body, &m))
        check_timeout_now(s, to, &m.timeout_now);
    else if (kind == WIRE_INSTALL && to) {
        struct cursor offer = cursor_of(body);
        if (s->told[to->number].offered_term == 0)
            s->told[to->number].offered_at = world_now(s->c->w);
        s->told[to->number].offered_term = cursor_u64(&offer);
        s->told[to->number].offered = cluster_frame_index(s, cursor_u64(&offer));
    }
}

// ---- all of it
// ---------------------------------------------------------------------------------------------------------------
void cluster_rules_start(struct server *s)
{
    memset(s->told, 0, sizeof s->told);
    s->tight = false;
    s->commit_falls = 0;
    library_tick = s->q->tick;
    s->q->tick = watched_tick;
    take_snapshot = s->q->fsm.snapshot;
    s->q->fsm.snapshot = watched_snapshot;
}

void cluster_rules(struct cluster *c)
{
    for (unsigned i = 0; i < c->count; i++) {
        struct server *s = &c->servers[i];
        if (!s->q || !world_host_node(s->host) || world_host_stopped(s->host))
            continue;
        check_configured(s);
        for (unsigned k = 0; k < CLUSTER_MAX; k++) {
            if (!voter_set_find_node(quorum__voters(s->q), (node_id)k))
                s->told[k].offered_term = 0; // removed: should it come back, it begins anew
        }
    }
    check_roles(c);
}
