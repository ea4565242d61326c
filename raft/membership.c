// SPDX-License-Identifier: Apache-2.0
// Adding, removing and moving voters, one change at a time (rule 21), and handing leadership over.
//
//   add:    ADD (a server without log or vote) -> PROMOTE (caught up, then a voter) -> done
//                                                   | did not catch up: UNDO (taken out again) -> ERR_TIMEOUT
//           before it CLEAR, where an attempt that was cut off has left the node in with an older directory
//           or another address
//   remove: CONFIRM (a majority of the other voters stores a new entry) -> REMOVE -> done
//              | too few did so in time: ERR_STATE
//           the active controller hands leadership over instead, its successor removes it when asked again
//   endpoints: a KRAFT_VOTERS batch that is no configuration entry
//   upgrade: the same with KRAFT_VERSION and the directory ids (quorum_kind.c)
//
// Each step is over when libraft has no change pending and no configuration entry is uncommitted; leadership
// lost: outcome unknown.
#include <stdarg.h>
#include <stdio.h>
#include "core/base/mem.h"
#include "raft/quorum_impl.h"

static void answer(struct quorum *q, quorum_change_cb cb, void *data, int err, const char *fmt, ...)
    __attribute__((format(printf, 5, 6)));
static void answer(struct quorum *q, quorum_change_cb cb, void *data, int err, const char *fmt, ...)
{
    struct change_answer *a = mem_zalloc(sizeof *a);
    va_list args;
    a->cb = cb;
    a->data = data;
    a->err = err;
    va_start(args, fmt);
    (void)vsnprintf(a->why, sizeof a->why, fmt, args);
    va_end(args);
    list_add_tail(&q->change_answers, &a->link);
    quorum__publish_soon(q);
}

void quorum__change_answer(struct quorum *q, int err, const char *why)
{
    struct change *c = &q->change;
    c->step = CHANGE_NONE;
    answer(q, c->cb, c->data, err, "%s", why);
}

static int translate(int rv)
{
    switch (rv) {
    case 0:
        return 0;
    case RAFT_NOTLEADER:
        return ERR_NOTLEADER;
    case RAFT_CANTCHANGE:
        return ERR_BUSY;
    case RAFT_DUPLICATEID:
    case RAFT_DUPLICATEADDRESS:
        return ERR_EXISTS;
    case RAFT_NOTFOUND:
        return ERR_NOTFOUND;
    case RAFT_NOSPACE:
        return ERR_NOSPACE;
    default:
        return ERR_STATE;
    }
}

static bool library_is_changing(const struct quorum *q)
{
    return q->raft.legacy.change != NULL || q->raft.configuration_uncommitted_index != 0;
}

// Calls libraft for the step; false: answered already.
static bool step(struct quorum *q, enum change_step next)
{
    struct change *c = &q->change;
    char address[RAFT_ADDRESS_BYTES];
    int rv = RAFT_INVALID;
    quorum_raft_address(c->server.id, address);
    memset(&c->request, 0, sizeof c->request);
    c->step = next;
    quorum__enter(q);
    if (q->raft.state != RAFT_LEADER || raft_transferee(&q->raft) != 0)
        rv =
            RAFT_NOTLEADER; // as the library would, but it keeps the memory of the encoded configuration then
    else if (next == CHANGE_ADD)
        rv = raft_add(&q->raft, &c->request, c->server.id, address, NULL);
    else if (next == CHANGE_PROMOTE)
        rv = raft_assign(&q->raft, &c->request, c->server.id, RAFT_VOTER, NULL);
    else
        rv = raft_remove(&q->raft, &c->request, next == CHANGE_CLEAR ? c->left_over : c->server.id, NULL);
    if (rv && next == CHANGE_PROMOTE && q->raft.legacy.change == &c->request)
        q->raft.legacy.change = NULL; // the library leaves it behind
    if (rv)
        c->step = CHANGE_NONE;
    quorum__leave(q);
    if (rv)
        answer(q, c->cb, c->data, translate(rv), "%s", raft_strerror(rv));
    return rv == 0;
}

static bool has_lost_state(struct quorum *q, raft_id id)
{
    const struct peer *p = transport_peer(q, id);
    return p && p->report.lost;
}

// A removal takes effect when it is appended, and from then on every commit and every election needs a
// majority of the voters that are left. If one of them has just died or lost its disk, the quorum may have
// none, and could not even take the removal back. An answer from before the request cannot rule that out. So
// only a voter counts that has stored an entry which was appended for this request.
static void remove_if_confirmed(struct quorum *q)
{
    struct change *c = &q->change;
    const struct voter_set *set = quorum__voters(q);
    unsigned left = 0, reached = 0;
    for (const struct quorum_server *s = set->servers; s < set->servers + set->count; s++) {
        raft_index match = 0;
        if (s->role != RAFT_VOTER || s->id == c->server.id)
            continue;
        left++;
        reached += s->id == q->self || (raft_match_index(&q->raft, s->id, &match) == 0 && match >= c->index);
    }
    if (reached > left / 2) {
        (void)step(q, CHANGE_REMOVE);
    } else if (node_clock(q->opts.node) > c->until) {
        c->step = CHANGE_NONE;
        answer(q, c->cb, c->data, ERR_STATE,
               "without node %d only %u of %u voters can be reached, which is not a majority: start the "
               "others or remove them first",
               (int)c->server.voter.id, reached, left);
    }
}

static void step_is_over(struct quorum *q)
{
    struct change *c = &q->change;
    const struct quorum_server *now = voter_set_find(quorum__voters(q), c->server.id);
    switch (c->step) {
    case CHANGE_CLEAR:
        (void)step(q, CHANGE_ADD);
        return;
    case CHANGE_ADD:
        (void)step(q, CHANGE_PROMOTE);
        return;
    case CHANGE_PROMOTE:
        if (now && now->role == RAFT_VOTER)
            quorum__change_answer(q, 0, "added");
        else
            (void)step(q, CHANGE_UNDO);
        return;
    case CHANGE_UNDO:
        quorum__change_answer(q, ERR_TIMEOUT,
                              has_lost_state(q, c->server.id)
                                  ? "the new voter has lost its vote or log and did not catch up; it was "
                                    "removed again. Its own log says what to do"
                                  : "the new voter did not catch up with the log; it was removed again");
        return;
    case CHANGE_CONFIRM:
        remove_if_confirmed(q);
        return;
    case CHANGE_REMOVE:
        quorum__change_answer(q, now ? ERR_STATE : 0, now ? "it is still a member" : "removed");
        return;
    case CHANGE_UPGRADE:
        if (q->raft.last_applied >= c->index &&
            (!quorum__snapshot_lacks_upgrade(q) || node_clock(q->opts.node) > c->until))
            quorum__change_answer(q, 0, "upgraded");
        return;
    case CHANGE_ENDPOINTS:
    case CHANGE_NONE:
        return;
    }
}

// Has the server that shall become a voter been without a connection for too long? As long as it is waited
// for nothing else can be changed; one that is connected may take the time that a large snapshot needs.
bool quorum__promotee_is_away(struct quorum *q)
{
    struct change *c = &q->change;
    const struct peer *p = c->step == CHANGE_PROMOTE ? transport_peer(q, c->server.id) : NULL;
    if (c->step != CHANGE_PROMOTE || (p && transport_connected(p))) {
        c->away_since = 0;
        return false;
    }
    mono_us now = node_clock(q->opts.node);
    if (c->away_since == 0)
        c->away_since = now;
    return now - c->away_since > RAFT_PROMOTEE_AWAY_MS * 1000ull;
}

void quorum__change_settle(struct quorum *q)
{
    struct change *c = &q->change;
    if (c->step == CHANGE_NONE || c->step == CHANGE_ENDPOINTS || q->depth)
        return;
    if (q->raft.state != RAFT_LEADER && c->step == CHANGE_CONFIRM)
        quorum__change_answer(q, ERR_NOTLEADER, "this node is no longer the active controller");
    else if (q->raft.state != RAFT_LEADER)
        quorum__change_answer(
            q, ERR_CANCELED,
            "leadership was lost and the outcome is unknown; run kraft-admin quorum describe");
    else if (!library_is_changing(q))
        step_is_over(q);
}

// What every change asks for. False: answered.
static bool may_begin(struct quorum *q, quorum_change_cb cb, void *data)
{
    if (!q->active || q->closing || raft_transferee(&q->raft) != 0) // the caller retries at the successor
        answer(q, cb, data, ERR_NOTLEADER, "this node is not the active controller");
    else if (q->change.step != CHANGE_NONE || library_is_changing(q))
        answer(q, cb, data, ERR_BUSY, "another voter change is in progress");
    else
        return true;
    return false;
}

static bool may_change(struct quorum *q, quorum_change_cb cb, void *data)
{
    if (q->dynamic)
        return may_begin(q, cb, data);
    answer(q, cb, data, ERR_STATE,
           "the voters of a static quorum cannot be changed: first raise kraft.version to 1");
    return false;
}

static void begin(struct quorum *q, raft_id id, const struct quorum_voter *v, quorum_change_cb cb, void *data)
{
    q->change.server = (struct quorum_server){.id = id, .role = RAFT_SPARE, .voter = *v};
    q->change.away_since = 0;
    q->change.cb = cb;
    q->change.data = data;
}

static bool same_address(const struct quorum *q, const struct quorum_voter *a, const struct quorum_voter *b)
{
    const struct quorum_endpoint *x = transport_endpoint(q, a), *y = transport_endpoint(q, b);
    return a->endpoints_count && b->endpoints_count && x->port == y->port && strcmp(x->host, y->host) == 0;
}

void quorum_add_voter(struct quorum *q, const struct quorum_voter *voter, quorum_change_cb cb, void *data)
{
    if (!may_change(q, cb, data))
        return;
    const struct quorum_server *same = voter_set_find_node(quorum__voters(q), voter->id);
    raft_id id = quorum_raft_id(voter->id, voter->directory_id, true);
    if (same && same->role == RAFT_VOTER) {
        answer(q, cb, data, ERR_EXISTS, "node %d is already a voter%s", (int)voter->id,
               uuid_equal(same->voter.directory_id, voter->directory_id)
                   ? ""
                   : " with another directory id: use kraft-admin quorum replace");
        return;
    }
    if (voter->id < 0 || voter->endpoints_count == 0 || voter->endpoints[0].port == 0) {
        answer(q, cb, data, ERR_INVALID, "a voter needs a node id and an endpoint");
        return;
    }
    if (quorum__voters(q)->count >= QUORUM_SERVERS_MAX) {
        answer(q, cb, data, ERR_TOO_LARGE, "the quorum already has %d members", QUORUM_SERVERS_MAX);
        return;
    }
    if (quorum__snapshot_lacks_upgrade(q)) { // a new member starts from this leader's snapshot
        answer(q, cb, data, ERR_BUSY, "the first snapshot of the dynamic quorum is not written yet");
        return;
    }
    begin(q, id, voter, cb, data);
    q->change.left_over = same ? same->id : 0; // from an attempt that was cut off
    if (!same)
        (void)step(q, CHANGE_ADD);
    else
        (void)step(q, same->id == id && same_address(q, &same->voter, voter) ? CHANGE_PROMOTE : CHANGE_CLEAR);
}

static void confirm_removal(struct quorum *q)
{
    struct change *c = &q->change;
    c->step = CHANGE_CONFIRM;
    c->index = mlog_last_index(q->log_store) + 1;
    c->until = node_clock(q->opts.node) + RAFT_REMOVAL_WAIT_MS * 1000ull;
    int err = quorum__append_barrier(q);
    if (err && c->step == CHANGE_CONFIRM)
        quorum__change_answer(q, err, err_text(err));
}

void quorum_remove_voter(struct quorum *q, node_id id, struct uuid directory_id, quorum_change_cb cb,
                         void *data)
{
    if (!may_change(q, cb, data))
        return;
    const struct voter_set *set = quorum__voters(q);
    const struct quorum_server *s = voter_set_find_voter(set, id, directory_id);
    if (!s) {
        answer(q, cb, data, ERR_NOTFOUND, "node %d with that directory id is not a voter", (int)id);
    } else if (s->role == RAFT_VOTER && voter_set_voters(set) == 1) {
        answer(q, cb, data, ERR_STATE, "node %d is the last voter: add another one first", (int)id);
    } else if (s->id == q->self) {
        (void)quorum_transfer_leadership(q, -1);
        answer(
            q, cb, data, ERR_NOTLEADER,
            "node %d is the active controller: it is transferring leadership first; retry with the new one",
            (int)id);
    } else {
        begin(q, s->id, &s->voter, cb, data);
        if (s->role == RAFT_VOTER)
            confirm_removal(q);
        else
            (void)step(q, CHANGE_REMOVE);
    }
}

// ---- endpoints
// -------------------------------------------------------------------------------------------------
struct endpoint_change {
    struct quorum *q;    // owner
    quorum_change_cb cb; // answer
    void *data;          // its argument
};

static struct entry_origin origin_of(const struct quorum *q, const struct voter_set *voters)
{
    return (struct entry_origin){.base = q->log_store->end,
                                 .epoch = (leader_epoch)q->raft.current_term,
                                 .now = node_wall(q->opts.node),
                                 .leader = q->opts.id,
                                 .voters = voters};
}

static void endpoints_done(void *data, int err, log_offset base)
{
    struct endpoint_change *e = data;
    (void)base;
    answer(e->q, e->cb, e->data, err, "%s", err ? "leadership was lost during the change" : "updated");
    mem_free(e);
}

void quorum_update_voter(struct quorum *q, const struct quorum_voter *voter, quorum_change_cb cb, void *data)
{
    if (!may_change(q, cb, data))
        return;
    struct voter_set *set = quorum__voters(q);
    const struct quorum_server *s = voter_set_find_voter(set, voter->id, voter->directory_id);
    if (!s) {
        answer(q, cb, data, ERR_NOTFOUND, "node %d with that directory id is not a voter", (int)voter->id);
        return;
    }
    struct voter_set *one = voter_set_new(1);
    one->servers[0] = (struct quorum_server){.id = s->id, .role = s->role, .voter = *voter};
    struct voter_set *next = voter_set_with_endpoints(set, one);
    struct entry_origin o = origin_of(q, next);
    size_t size;
    uint8_t *batch = entry_make_endpoints(&o, &size);
    struct endpoint_change *e = mem_zalloc(sizeof *e);
    *e = (struct endpoint_change){q, cb, data};
    int err = quorum__submit_batch(q, batch, size, endpoints_done, e);
    if (err) {
        mem_free(e);
        answer(q, cb, data, err, "%s", err_text(err));
    }
    voter_set_unref(one);
    voter_set_unref(next);
}

// ---- from static to dynamic ----
// Has it answered within an election timeout?
static bool answers(const struct quorum *q, const struct peer *p)
{
    return p && transport_connected(p) && p->heard_at != 0 &&
           node_clock(q->opts.node) - p->heard_at <= q->raft.election_timeout * 1000ull;
}

int quorum_check_upgrade(struct quorum *q, struct errmsg *msg)
{
    const struct voter_set *set = quorum__voters(q);
    for (uint32_t i = 0; !q->dynamic && i < set->count; i++) {
        const struct peer *p = transport_peer(q, set->servers[i].id);
        if (set->servers[i].id != q->self && (!answers(q, p) || uuid_is_zero(p->directory)))
            return err_set(
                msg, ERR_STATE,
                "Controller %d does not answer. Every voter must run when kraft.version is raised.",
                (int)set->servers[i].voter.id);
    }
    return 0;
}

void quorum_upgrade(struct quorum *q, quorum_change_cb cb, void *data)
{
    struct errmsg why = {{0}};
    if (!may_begin(q, cb, data))
        return;
    int err = quorum_check_upgrade(q, &why);
    if (err || q->dynamic) {
        answer(q, cb, data, err, "%s", why.text);
        return;
    }
    struct voter_set *next = quorum__upgraded_voters(q);
    struct entry_origin o = origin_of(q, next);
    size_t size;
    uint8_t *batch = entry_make_upgrade(&o, &size);
    voter_set_unref(next);
    q->change = (struct change){.step = CHANGE_UPGRADE,
                                .index = mlog_last_index(q->log_store) + 1,
                                .until = node_clock(q->opts.node) + RAFT_UPGRADE_WAIT_MS * 1000ull,
                                .cb = cb,
                                .data = data};
    err = quorum__submit_batch(q, batch, size, NULL, NULL);
    if (err && q->change.step == CHANGE_UPGRADE)
        quorum__change_answer(q, err, err_text(err));
}

// ---- leadership
// ------------------------------------------------------------------------------------------------
// Of the connected voters with the lowest penalty, the most advanced; 0: none.
static raft_id most_advanced(struct quorum *q)
{
    raft_id id = 0;
    raft_index best = 0;
    uint32_t lowest = UINT32_MAX;
    const struct voter_set *set = quorum__voters(q);
    for (uint32_t i = 0; set && i < set->count; i++) {
        raft_index match = 0;
        const struct quorum_server *s = &set->servers[i];
        const struct peer *p = transport_peer(q, s->id);
        if (s->role != RAFT_VOTER || !p || !transport_connected(p) ||
            raft_match_index(&q->raft, s->id, &match) != 0)
            continue;
        uint32_t penalty = quorum__penalty(q, p);
        if (penalty < lowest || (penalty == lowest && match > best)) {
            lowest = penalty;
            id = s->id;
            best = match;
        }
    }
    return id;
}

static int transfer_to(struct quorum *q, raft_id id)
{
    if (q->raft.state != RAFT_LEADER)
        return ERR_NOTLEADER;
    if (q->raft.transfer != NULL || raft_transferee(&q->raft) != 0)
        return ERR_BUSY;
    memset(&q->transfer, 0, sizeof q->transfer);
    q->transfer_ticks = 0;
    quorum__enter(q);
    int rv = raft_transfer(&q->raft, &q->transfer, id, NULL);
    quorum__leave(q);
    return translate(rv);
}

int quorum_transfer_leadership(struct quorum *q, node_id to)
{
    if (q->raft.state != RAFT_LEADER)
        return ERR_NOTLEADER;
    raft_id id;
    if (to >= 0) {
        const struct quorum_server *s = voter_set_find_node(quorum__voters(q), to);
        if (!s || s->role != RAFT_VOTER || s->id == q->self)
            return ERR_NOTFOUND;
        id = s->id;
    } else {
        id = most_advanced(q);
    }
    return id ? transfer_to(q, id) : ERR_NOTFOUND;
}

// ---- description
// -----------------------------------------------------------------------------------------------
static void describe_one(struct quorum *q, const struct quorum_server *s, struct quorum_member *m)
{
    const struct peer *p = transport_peer(q, s->id);
    raft_index match = 0;
    *m = (struct quorum_member){.voter = s->voter,
                                .is_voter = s->role == RAFT_VOTER,
                                .has_twin = p && transport_has_twin(q, p),
                                .log_end_offset = -1,
                                .last_fetch_ms = -1,
                                .last_caught_up_ms = -1};
    if (s->id == q->self) {
        m->log_end_offset = q->log_store->synced_end;
        m->last_fetch_ms = m->last_caught_up_ms = node_wall(q->opts.node);
        return;
    }
    if (q->raft.state != RAFT_LEADER)
        return;
    if (raft_match_index(&q->raft, s->id, &match) == 0 && match > 0)
        m->log_end_offset = mlog_end_of_index(q->log_store, match);
    if (p) {
        m->last_fetch_ms = p->last_contact;
        m->last_caught_up_ms = p->last_caught_up;
    }
}

void quorum_describe(const struct quorum *cq, struct quorum_description *out)
{
    struct quorum *q = (struct quorum *)(uintptr_t)cq;
    const struct voter_set *set = quorum__voters(q);
    out->leader = quorum_leader(q);
    out->term = quorum_term(q);
    out->high_watermark = quorum_high_watermark(q);
    out->kraft_version = quorum_kraft_version(q);
    out->members_count = 0;
    for (uint32_t i = 0; set && i < set->count && out->members_count < QUORUM_SERVERS_MAX; i++) {
        uint32_t at = out->members_count++;
        while (at > 0 && out->members[at - 1].voter.id > set->servers[i].voter.id) {
            out->members[at] = out->members[at - 1];
            at--;
        }
        describe_one(q, &set->servers[i], &out->members[at]);
    }
}
