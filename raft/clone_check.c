// SPDX-License-Identifier: Apache-2.0
// Of two processes with one identity, the one that the other voters dial stays and the other stops.
//
// A member checks by dialling the address at which it is known, with its usual hello. It does so when its
// configuration has another address than its own, and when a peer whose links the two keep displacing names
// the address that it dials.
//
//   it reaches                            which answers      and so it
//   nobody, or another controller                            goes on
//   itself, or a twin that checks too     REFUSE_IDENTITY    goes on; the peer will ask again
//   a twin that does not check            REFUSE_CLONE       stops
//
// A process never sends another away while its own check is open, so the two cannot both stop.
#include "raft/clone_check.h"

#include <stdio.h>

#include "core/config/check.h"
#include "raft/quorum_impl.h"

#define DISPLACEMENT_GAP_US 2000000 // between displaced links that count as one series
#define DISPLACEMENTS_OF_TWINS 10   // in a series; a restart or a network fault causes fewer
#define NOTICE_EVERY_US 1000000     // while the series lasts
#define WARN_EVERY_US 30000000      // the same
#define SPREAD_US 500000            // twins get their notices together, and must not check together

static bool same_address(const struct quorum_endpoint *a, const struct quorum_endpoint *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

// ---- the member that checks ----
// A broker's registration decides for its node, and two judges could stop both twins. But twins of the only
// voter each register with themselves.
static bool is_judge(const struct quorum *q)
{
    const struct voter_set *set = quorum__voters(q);
    const struct quorum_server *own = voter_set_find(set, q->self);
    bool is_only_voter = own && own->role == RAFT_VOTER && voter_set_voters(set) == 1;
    return q->opts.hooks.on_clone && (!q->opts.has_broker || is_only_voter);
}

static void schedule(struct quorum *q, const struct quorum_endpoint *address, mono_us delay)
{
    struct clone_check *c = &q->clone_check;
    if (c->step != CLONE_CHECK_IDLE || !is_judge(q))
        return;
    c->step = CLONE_CHECK_DUE;
    c->address = *address;
    c->due_at = node_clock(q->opts.node) + delay;
}

static void dial_done(struct node_conn *conn, int err, void *data)
{
    struct quorum *q = data;
    struct clone_check *c = &q->clone_check;
    c->link = err ? NULL : transport_dialed(q, conn);
    c->step = c->link ? CLONE_CHECK_ASKING : CLONE_CHECK_IDLE;
    if (c->link && q->transport.closed)
        transport_close_link(c->link);
    else if (c->link)
        handshake_begin(c->link, q->self);
    if (q->closing)
        quorum__close_settle(q);
}

// NULL: the configuration has no address of this member, or the one that it advertises.
static const struct quorum_endpoint *other_recorded_address(const struct quorum *q)
{
    const struct quorum_server *own = voter_set_find(quorum__voters(q), q->self);
    if (!own || own->voter.endpoints_count == 0 || !is_judge(q))
        return NULL;
    const struct quorum_endpoint *recorded = transport_endpoint(q, &own->voter);
    return recorded->port == 0 || same_address(recorded, &q->opts.endpoints[0]) ? NULL : recorded;
}

bool quorum_may_be_clone(const struct quorum *q)
{
    const struct quorum_endpoint *recorded = other_recorded_address(q);
    return q->clone_check.step != CLONE_CHECK_IDLE ||
           (recorded && !same_address(recorded, &q->clone_check.recorded));
}

void clone_check_tick(struct quorum *q)
{
    struct clone_check *c = &q->clone_check;
    if (c->step == CLONE_CHECK_IDLE) {
        const struct quorum_endpoint *recorded = other_recorded_address(q);
        if (recorded && !same_address(recorded, &c->recorded))
            schedule(q, recorded, 0);
        c->recorded = recorded ? *recorded : q->opts.endpoints[0];
    }
    if (c->step != CLONE_CHECK_DUE || node_clock(q->opts.node) < c->due_at || q->transport.closed)
        return;
    c->step = CLONE_CHECK_DIALING;
    transport_dial(q, &c->address, 0, QUORUM_MAGIC, dial_done, q);
}

void clone_check_link_closed(struct quorum *q, const struct link *l)
{
    if (q->clone_check.link != l)
        return;
    q->clone_check.link = NULL;
    q->clone_check.step = CLONE_CHECK_IDLE;
}

enum refuse_reason clone_check_answer(const struct quorum *q)
{
    return q->clone_check.step == CLONE_CHECK_ASKING || q->closing ? REFUSE_IDENTITY : REFUSE_CLONE;
}

// "HOST:PORT"
static bool parse_address(const char *text, struct quorum_endpoint *out)
{
    const char *colon = strrchr(text, ':');
    int64_t port = 0;
    if (!colon || (size_t)(colon - text) >= sizeof out->host ||
        !config_read_long(slice_str(colon + 1), &port) || port <= 0 || port > UINT16_MAX)
        return false;
    *out = (struct quorum_endpoint){.port = (uint16_t)port};
    memcpy(out->host, text, (size_t)(colon - text));
    return true;
}

bool clone_check_refused(struct link *l, const struct wire_refused *r)
{
    struct quorum *q = l->q;
    const struct clone_check *c = &q->clone_check;
    if (l == c->link && r->reason == REFUSE_CLONE) {
        struct errmsg why;
        (void)err_set(&why, ERR_FENCED,
                      "Another process is controller %d, at %s:%u, and one of the two runs on a copy of the "
                      "other's disk.",
                      (int)q->opts.id, c->address.host, (unsigned)c->address.port);
        q->opts.hooks.on_clone(q->opts.hooks.data, why.text);
    }
    // Anybody may dial and say this, so only a member that this one has dialled can send it anywhere.
    struct quorum_endpoint address;
    if (r->reason == REFUSE_DISPLACED && l->outgoing && l->peer && parse_address(r->words, &address))
        schedule(q, &address, node_random_u64(q->opts.node) % SPREAD_US);
    return l == c->link || r->reason == REFUSE_DISPLACED;
}

// ---- the peer that sees both ----
bool transport_has_twin(const struct quorum *q, const struct peer *p)
{
    return p->displacements >= DISPLACEMENTS_OF_TWINS &&
           node_clock(q->opts.node) - p->displaced_at < DISPLACEMENT_GAP_US;
}

// Twins close each other's links here, and both dial again at once.
bool clone_check_displaces(struct link *l, struct peer *p)
{
    struct quorum *q = l->q;
    mono_us now = node_clock(q->opts.node);
    p->displacements = now - p->displaced_at < DISPLACEMENT_GAP_US ? p->displacements + 1 : 1;
    p->displaced_at = now;
    if (!transport_has_twin(q, p) || now < p->twins_notice_at)
        return false;
    p->twins_notice_at = now + NOTICE_EVERY_US;
    if (now >= p->twins_warn_at) {
        p->twins_warn_at = now + WARN_EVERY_US;
        log_warn(q->log, "raft", "two processes connect as one controller: stop the one on a copied disk",
                 "node=%d", (int)p->node_id);
    }
    if (!p->member)
        return false;
    const struct quorum_endpoint *at = p->out && p->out->ready ? voter_search_address(p) : &p->endpoint;
    char address[QUORUM_HOST_BYTES + 8];
    (void)snprintf(address, sizeof address, "%s:%u", at->host, (unsigned)at->port);
    handshake_send_refusal(p->in, REFUSE_DISPLACED, address);
    handshake_send_refusal(l, REFUSE_DISPLACED, address);
    return true;
}
