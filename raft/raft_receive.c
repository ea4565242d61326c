// SPDX-License-Identifier: Apache-2.0
// From a frame of a peer to libraft's receive callback: strict checks first, then the repairs that the
// library needs.
//
// What fails a check closes the connection and never reaches the library (rule 7). An AppendEntries message
// is cut in front of each configuration entry (rule 8), freed of entries that our snapshot holds and of a
// commit index that would fall (rule 9); a vote request finds us as a voter (rule
// 10); an answer to a vote is for a candidate (rule 26).
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "raft/quorum_impl.h"

// The entries of one message, checked; their prefixes and batches are copied to one block of the library's
// when they go in.
struct incoming {
    struct entry_batch *entries; // count of them; arena
    uint32_t count;
    raft_term term;
    raft_index prev_index;
    raft_term prev_term;
    raft_index leader_commit;
};

void quorum__deliver(struct quorum *q, struct raft_message *m, raft_id from)
{
    char address[RAFT_ADDRESS_BYTES];
    if (m->type == RAFT_TIMEOUT_NOW && !returning_may_stand(q))
        return;
    quorum_raft_address(from, address);
    m->server_id = from;
    m->server_address = address;
    quorum__enter(q);
    q->recv(&q->io, m);
    quorum__leave(q);
}

static bool tell_loss(struct quorum *q, raft_term term, log_offset offset, leader_epoch epoch)
{
    if (q->loss_told != term)
        log_error(q->log, "raft", "not following a leader that lacks metadata committed on this node",
                  "offset=%lld epoch=%d term=%llu", (long long)offset, (int)epoch, term);
    q->loss_told = term;
    return true;
}

// Would it take away what is committed? The library frees the entries twice then.
static bool replaces_committed(struct quorum *q, const struct incoming *in)
{
    for (uint32_t i = 0; i < in->count && in->prev_index + 1 + i <= q->raft.commit_index; i++) {
        const struct mlog_entry *e = mlog_entry_at(q->log_store, in->prev_index + 1 + i);
        if (e && e->epoch != in->entries[i].epoch)
            return tell_loss(q, in->term, e->offset, e->epoch);
    }
    return false;
}

// The same for the last entry of our snapshot, the only one of it whose epoch is known.
static bool replaces_snapshot(struct quorum *q, const struct incoming *in)
{
    raft_index last = q->raft.trail.snapshot.index;
    leader_epoch epoch = (leader_epoch)q->raft.trail.snapshot.term;
    bool there = in->prev_index < last && in->prev_index + in->count >= last;
    return there && in->entries[last - in->prev_index - 1].epoch != epoch &&
           tell_loss(q, in->term, mlog_end_of_index(q->log_store, last) - 1, epoch);
}

// ---- AppendEntries
// --------------------------------------------------------------------------------------------- What is there
// already under the same index and term must be the same batch, and what follows our log must fit its end.
static bool fits_log(struct quorum *q, const struct incoming *in)
{
    log_offset end = mlog_end_of_index(q->log_store, in->prev_index);
    bool matches = end >= 0 && (raft_term)mlog_epoch_of_index(q->log_store, in->prev_index) == in->prev_term;
    if (in->prev_index == 0 && q->log_store->base.index == 0)
        matches = true, end = 0;
    if (matches && in->count && in->entries[0].base != end)
        return false;
    if (matches && replaces_committed(q, in))
        return false;
    for (uint32_t i = 0; i < in->count; i++) {
        const struct mlog_entry *e = mlog_entry_at(q->log_store, in->prev_index + 1 + i);
        if (e && e->epoch == in->entries[i].epoch &&
            (e->offset != in->entries[i].base || e->bytes != in->entries[i].bytes.len ||
             e->type != in->entries[i].type))
            return false;
    }
    return true;
}

static bool parse_entries(struct quorum *q, const struct wire_append *w, struct incoming *in,
                          struct arena *arena)
{
    struct slice rest = w->batches;
    struct errmsg msg = {{0}};
    leader_epoch epoch = (leader_epoch)w->prev_term;
    in->entries = arena_zalloc(arena, (w->count + 1) * sizeof *in->entries);
    for (uint32_t i = 0; i < w->count; i++) {
        struct entry_batch *e = &in->entries[i];
        if (entry_batch_parse(rest, e, &msg) != 0) {
            log_warn(q->log, "raft", "invalid batch from a voter", "reason=\"%s\"", msg.text);
            return false;
        }
        in->count = i + 1;
        quorum__name_self(q, e->voters);
        if (e->epoch < epoch || (raft_term)e->epoch > w->term || e->epoch == 0)
            return false;
        if (i > 0 && e->base != in->entries[i - 1].base + in->entries[i - 1].offsets)
            return false;
        epoch = e->epoch;
        rest = slice_of(rest.data + e->bytes.len, rest.len - e->bytes.len);
    }
    return rest.len == 0;
}

// One message of the library's for entries [first, first + n): one block, every batch pointing to it.
static void deliver_part(struct quorum *q, const struct incoming *in, uint32_t first, uint32_t n,
                         raft_id from, raft_index leader_commit)
{
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES};
    struct raft_append_entries *a = &m.append_entries;
    a->term = in->term;
    a->prev_log_index = in->prev_index + first;
    a->prev_log_term = first ? (raft_term)in->entries[first - 1].epoch : in->prev_term;
    a->leader_commit = leader_commit;
    if (a->prev_log_index + n < q->raft.commit_index && a->leader_commit > q->raft.commit_index)
        a->leader_commit = q->raft.commit_index; // an old message must not lower the commit index
    a->n_entries = n;
    if (n) {
        size_t total = 0, at = 0;
        for (uint32_t i = 0; i < n; i++)
            total +=
                (entry_prefix_bytes(&in->entries[first + i]) + in->entries[first + i].bytes.len + 7) / 8 * 8;
        uint8_t *block = raft_malloc(total);
        a->entries = raft_calloc(n, sizeof *a->entries);
        MUST(block && a->entries);
        for (uint32_t i = 0; i < n; i++) {
            const struct entry_batch *e = &in->entries[first + i];
            size_t prefix = entry_prefix_bytes(e);
            entry_prefix_write(e, block + at);
            memcpy(block + at + prefix, e->bytes.data, e->bytes.len);
            a->entries[i] = (struct raft_entry){.term = (raft_term)e->epoch,
                                                .type = e->type,
                                                .buf = {block + at, prefix + e->bytes.len},
                                                .batch = block};
            at += (prefix + e->bytes.len + 7) / 8 * 8;
        }
    }
    quorum__deliver(q, &m, from);
}

// Rule 9: entries up to our snapshot are committed; the message begins at the snapshot then.
static void skip_compacted(struct quorum *q, struct incoming *in)
{
    raft_index snapshot = q->raft.trail.snapshot.index;
    if (q->raft.snapshot.installing || in->prev_index > q->raft.trail.offset || in->prev_index >= snapshot)
        return;
    raft_index have = in->prev_index + in->count;
    uint32_t drop = have <= snapshot ? in->count : (uint32_t)(snapshot - in->prev_index);
    in->entries += drop;
    in->count -= drop;
    in->prev_index = snapshot;
    in->prev_term = q->raft.trail.snapshot.term;
}

static void deliver_append(struct quorum *q, struct incoming *in, raft_id from)
{
    uint32_t at = 0;
    do {
        uint32_t n = at < in->count ? 1 : 0;
        while (at + n < in->count && in->entries[at + n].type != RAFT_CHANGE)
            n++;
        raft_index change = n && in->entries[at].type == RAFT_CHANGE ? in->prev_index + 1 + at : 0;
        raft_index pending = q->raft.configuration_uncommitted_index;
        if (change && pending != 0 &&
            pending < change) { // its leader appended it only after that one was committed
            raft_index commit = in->leader_commit > pending ? in->leader_commit : pending;
            deliver_part(q, in, at, 0, from, commit);
        }
        deliver_part(q, in, at, n, from, in->leader_commit);
        at += n;
    } while (at < in->count && !q->close_begun);
}

static int second_leader(struct quorum *q, const struct link *l)
{
    log_error(q->log, "raft", "another voter claims to lead this node's term: a voter has voted twice",
              "node=%d term=%llu", (int)l->peer->node_id, q->raft.current_term);
    return ERR_MALFORMED;
}

static int receive_append(struct quorum *q, struct link *l, struct slice body)
{
    struct wire_append w;
    if (!wire_get_append(body, &w))
        return ERR_MALFORMED;
    if (quorum__leads_in(q, w.term))
        return second_leader(q, l);
    if (w.prev_index == 0 && w.term < q->raft.current_term)
        return 0; // the library's answer to an old term would read as a success with an index that it never
                  // set
    uint64_t position = l->by_position ? w.prev_index : 0;
    const struct wire_append sent = w;
    if (l->by_position && !quorum__append_from_positions(q, &w))
        return ERR_MALFORMED;
    struct arena arena;
    arena_init(&arena);
    struct incoming all = {.term = w.term,
                           .prev_index = w.prev_index,
                           .prev_term = w.prev_term,
                           .leader_commit = w.leader_commit};
    int err = parse_entries(q, &w, &all, &arena) ? 0 : ERR_MALFORMED;
    struct incoming in = all;
    if (!err && w.term >= q->raft.current_term) {
        bool replaces = !q->raft.snapshot.installing && replaces_snapshot(q, &in);
        skip_compacted(q, &in);
        if (replaces || (!q->raft.snapshot.installing && !fits_log(q, &in)))
            err = ERR_MALFORMED;
        if (!err) {
            q->heard_leader_at = node_clock(q->opts.node);
            q->heard_term = w.term;
            q->heard_commit = w.leader_commit;
            returning_heard_leader(q, l, &sent);
            quorum__watch_heard(q, l->peer);
        }
    }
    q->append_position = position;
    if (!err)
        deliver_append(q, &in, l->peer->id);
    q->append_position = 0;
    for (uint32_t i = 0; i < all.count; i++)
        voter_set_unref(all.entries[i].voters);
    arena_fini(&arena);
    return err;
}

// ---- votes
// ----------------------------------------------------------------------------------------------------- Our
// entry of the library's configuration; NULL: we are no member.
static struct raft_server *own_server(struct quorum *q)
{
    for (unsigned i = 0; i < q->raft.configuration.n; i++) {
        if (q->raft.configuration.servers[i].id == q->self)
            return &q->raft.configuration.servers[i];
    }
    return NULL;
}

static bool leader_is_silent(struct quorum *q)
{
    if (q->raft.state != RAFT_FOLLOWER)
        return false;
    return q->watch.missing ||
           ((raft_role(&q->raft) != RAFT_VOTER || !returning_may_stand(q)) &&
            node_clock(q->opts.node) - q->heard_leader_at > q->raft.election_timeout * 1000ull);
}

// Takes out the entry that receive_vote has appended to the library's configuration.
static void drop_last_server(struct raft_configuration *c)
{
    raft_free(c->servers[--c->n].address);
    if (c->n > 0)
        return;
    raft_free(c->servers);
    c->servers = NULL;
}

// Rule 10: for the length of the call this node counts as a voter, and one without a vote forgets a silent
// leader. So does a voter whose owner misses the leader too (leader_watch.c). Only the candidate's
// configuration says whose vote counts: this log may end before the entry that made this node a member.
static void receive_vote(struct quorum *q, struct raft_message *m, raft_id from)
{
    struct raft *r = &q->raft;
    char address[RAFT_ADDRESS_BYTES];
    bool silent = leader_is_silent(q);
    bool is_listed = own_server(q) != NULL;
    if (!is_listed && raft_configuration_add(&r->configuration, q->self, q->address, RAFT_VOTER) != 0)
        return;
    struct raft_server *own = own_server(q);
    int role = own->role;
    raft_id leader = silent ? r->follower_state.current_leader.id : 0;
    raft_term term = r->current_term;
    raft_index conf = r->configuration_committed_index, pending = r->configuration_uncommitted_index;
    quorum_raft_address(from, address);
    m->server_id = from;
    m->server_address = address;
    own->role = RAFT_VOTER;
    if (silent)
        r->follower_state.current_leader.id = 0;
    quorum__enter(q);
    q->recv(&q->io, m);
    own = own_server(q);
    if (own && conf == r->configuration_committed_index && pending == r->configuration_uncommitted_index) {
        own->role = role;
        if (!is_listed)
            drop_last_server(&r->configuration);
    }
    if (leader && r->state == RAFT_FOLLOWER && r->follower_state.current_leader.id == 0 &&
        r->current_term == term)
        r->follower_state.current_leader.id = leader;
    quorum__leave(q);
}

// ---- the rest
// --------------------------------------------------------------------------------------------------
static void note_answer(struct quorum *q, struct peer *p, const struct raft_append_entries_result *r)
{
    p->last_contact = node_wall(q->opts.node);
    p->heard_at = node_clock(q->opts.node);
    p->owes_since = 0;
    p->capacity = r->capacity;
    p->answered = true;
    if (r->rejected != 0)
        p->sent_index = 0;
    if (r->rejected == 0 && r->last_log_index >= mlog_last_index(q->log_store))
        p->last_caught_up = p->last_contact;
}

static int receive_small(struct quorum *q, struct link *l, enum wire_kind kind, struct slice body)
{
    struct raft_message m;
    memset(&m, 0, sizeof m);
    if (!wire_get_small(kind, body, &m))
        return ERR_MALFORMED;
    if (kind == WIRE_VOTE && m.request_vote.candidate_id != l->own_id)
        return ERR_MALFORMED;
    if (!returning_admits(q, l, &m))
        return 0;
    if (l->by_position)
        quorum__small_from_positions(q, &m);
    raft_id from = l->peer->id;
    if (kind == WIRE_VOTE) {
        m.request_vote.candidate_id = from;
        if (m.request_vote.last_log_term < (raft_term)q->generation)
            return 0; // empty members of a recovered quorum must not elect one another
        quorum__watch_candidate(q, &m.request_vote);
        receive_vote(q, &m, from);
        return 0;
    }
    if (kind == WIRE_APPEND_RESULT) {
        if (q->raft.state == RAFT_LEADER && m.append_entries_result.term == q->raft.current_term &&
            m.append_entries_result.rejected == 0 &&
            m.append_entries_result.last_log_index > mlog_last_index(q->log_store))
            return ERR_MALFORMED; // acknowledges what does not exist
        note_answer(q, l->peer, &m.append_entries_result);
    }
    // Rule 26: the library first asks whether a pre-vote is under way. Where we are no candidate (any more)
    // that is a byte of something else, of a pointer in a follower, and decides whether we take over the
    // term. What is new in it we hear from its member with the next message that counts.
    if (kind == WIRE_VOTE_RESULT && q->raft.state != RAFT_CANDIDATE)
        return 0;
    const struct raft_message got = m;
    quorum__deliver(q, &m, from);
    if (kind == WIRE_APPEND_RESULT)
        returning_check_answer(q, l->peer, &got.append_entries_result);
    return 0;
}

static int receive_offer(struct quorum *q, struct link *l, struct slice body)
{
    struct wire_install offer;
    if (!wire_get_install(body, &offer))
        return ERR_MALFORMED;
    quorum__name_self(q, offer.voters);
    if (!quorum__leads_in(q, offer.term))
        return quorum__fetch_offer(q, l, &offer);
    voter_set_unref(offer.voters);
    return second_leader(q, l);
}

int quorum__receive(struct quorum *q, struct link *l, enum wire_kind kind, struct slice body)
{
    struct wire_snapshot_read read;
    struct wire_snapshot_data data;
    bool request =
        kind == WIRE_APPEND || kind == WIRE_VOTE || kind == WIRE_TIMEOUT_NOW || kind == WIRE_INSTALL;
    if (request && l->outgoing && q->opts.peers_are_authorized)
        return 0; // an authorized peer repeats it once its own connection is up
    if (request)
        l->peer->asks_over_in = !l->outgoing;
    if (q->state.lost == LOST_VOTE && (kind == WIRE_APPEND || kind == WIRE_INSTALL))
        return 0; // it may have helped to depose this leader
    switch (kind) {
    case WIRE_APPEND:
        return receive_append(q, l, body);
    case WIRE_APPEND_RESULT:
    case WIRE_VOTE:
    case WIRE_VOTE_RESULT:
    case WIRE_TIMEOUT_NOW:
        return receive_small(q, l, kind, body);
    case WIRE_INSTALL:
        return receive_offer(q, l, body);
    case WIRE_SNAPSHOT_READ:
        return wire_get_snapshot_read(body, &read) ? quorum__serve_snapshot(q, l, &read) : ERR_MALFORMED;
    case WIRE_SNAPSHOT_DATA:
        return wire_get_snapshot_data(body, &data) ? quorum__fetch_data(q, l, &data) : ERR_MALFORMED;
    default:
        return ERR_MALFORMED;
    }
}
