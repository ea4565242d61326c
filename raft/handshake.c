// SPDX-License-Identifier: Apache-2.0
// The handshake of a link: says who this member is, and decides whether the other end may talk to it.
#include "raft/generation.h"
#include "raft/quorum_impl.h"

static struct wire_hello own_hello(const struct quorum *q)
{
    struct wire_hello h = {.protocol = WIRE_PROTOCOL,
                           .node = q->opts.id,
                           .directory = q->opts.directory_id,
                           .id = q->self,
                           .dynamic = q->dynamic,
                           .replaced = q->opts.disk_replaced,
                           .imported = q->state.imported,
                           .snapshot_epoch = q->current.manifest.epoch,
                           .generation = q->generation};
    size_t n = strlen(q->cluster_id);
    memcpy(h.cluster_id, q->cluster_id, n < sizeof h.cluster_id ? n : sizeof h.cluster_id - 1);
    return h;
}

static void send_hello(struct link *l, enum wire_kind kind, raft_id expected)
{
    struct wire_hello h = own_hello(l->q);
    struct rope out;
    h.expected = expected;
    rope_init(&out);
    wire_put_hello(&out, kind, &h);
    transport_send_link(l, &out);
}

void handshake_begin(struct link *l, raft_id expected)
{
    send_hello(l, WIRE_HELLO, expected);
}

void handshake_send_refusal(struct link *l, enum refuse_reason reason, const char *words)
{
    struct rope out;
    rope_init(&out);
    wire_put_refused(&out, reason, words);
    transport_send_link(l, &out);
    transport_close_link(l);
}

static int refuse(struct link *l, enum refuse_reason reason, const char *words)
{
    char host[64];
    uint16_t port;
    node_conn_peer(l->conn, host, sizeof host, &port);
    log_warn(l->q->log, "raft", "quorum connection refused", "peer=%s:%u reason=\"%s\"", host, (unsigned)port,
             words);
    if (l->outgoing && l->peer)
        voter_search_note(l->peer, words);
    handshake_send_refusal(l, reason, words);
    return 0;
}

// This is routine while a voter is searched for or replaced, so only the caller logs it.
static void refuse_other_address(struct link *l, raft_id expected)
{
    node_id id = l->q->opts.id;
    struct errmsg why;
    bool own_node = l->q->dynamic && (expected == quorum_raft_id(id, UUID_ZERO, false) ||
                                      (id > 0 && expected >> 32 == (raft_id)id));
    if (own_node && quorum__is_unformed(l->q))
        (void)err_set(&why, ERR_INVALID,
                      "node %d has a different directory id than in the voter set, because it was formatted "
                      "with another --initial-controllers list",
                      (int)id);
    else if (own_node)
        (void)err_set(&why, ERR_INVALID,
                      "node %d has a different directory id than in the voter set; to make it a voter again, "
                      "run kraft-admin quorum replace --node %d",
                      (int)id, (int)id);
    else
        (void)err_set(&why, ERR_INVALID,
                      "the controller at this address is node %d, not the one in the voter set", (int)id);
    handshake_send_refusal(l, REFUSE_IDENTITY, why.text);
}

// Kafka keeps no generation, so a voter that got its log from Kafka may have none on record. Generations lie
// far above all earlier epochs, and its snapshot shows that the log descends from the recovery.
static bool descends_from(const struct wire_hello *h, leader_epoch generation)
{
    return h->generation == 0 && h->imported && h->snapshot_epoch >= generation;
}

// The member's other links are of the old generation.
static void adopt_generation(struct link *l, leader_epoch generation)
{
    struct quorum *q = l->q;
    struct errmsg msg = {{0}};
    if (generation_write(q->opts.fs, q->dir, generation, &msg) != 0)
        node_stop(q->opts.node, "the quorum's generation could not be written: %s", msg.text);
    q->generation = generation;
    log_info(q->log, "raft", "joining a recovered quorum", "generation=%d", (int)generation);
    LIST_FOR_EACH(it, &q->transport.links)
    {
        struct link *other = LIST_ENTRY(it, struct link, node);
        if (other != l)
            transport_close_link(other);
    }
}

void quorum_turn_away(struct quorum *q, node_id node)
{
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (p->node_id == node)
            p->refused_until = node_now(q->opts.loop) + RAFT_TURN_AWAY_MS * 1000ULL;
    }
    LIST_FOR_EACH(it, &q->transport.links)
    {
        struct link *l = LIST_ENTRY(it, struct link, node);
        if (l->peer && l->peer->node_id == node)
            transport_close_link(l);
    }
}

static bool is_turned_away(const struct quorum *q, node_id node)
{
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        const struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (p->node_id == node && node_now(q->opts.loop) < p->refused_until)
            return true;
    }
    return false;
}

// Checks who is at the other end. True: it may talk to us. Else it was refused.
static bool identity_ok(struct link *l, const struct wire_hello *h)
{
    struct quorum *q = l->q;
    struct errmsg msg = {{0}};
    struct wire_hello own = own_hello(q);
    if (h->protocol != WIRE_PROTOCOL)
        return refuse(l, REFUSE_PROTOCOL, "unsupported version of the quorum protocol"), false;
    if (strcmp(h->cluster_id, q->cluster_id) != 0) {
        (void)err_set(&msg, ERR_INVALID,
                      "cluster id mismatch: node %d is formatted for cluster %s, and node %d for %s",
                      (int)h->node, h->cluster_id, (int)own.node, own.cluster_id);
        return refuse(l, REFUSE_CLUSTER, msg.text), false;
    }
    if (is_turned_away(q, h->node)) {
        (void)err_set(&msg, ERR_UNSUPPORTED,
                      "node %d runs a release of Kraft that is too old for this cluster; start it with the "
                      "cluster's programs",
                      (int)h->node);
        return refuse(l, REFUSE_PROTOCOL, msg.text), false;
    }
    if (h->generation < q->generation && !descends_from(h, q->generation))
        return refuse(l, REFUSE_GENERATION,
                      "the quorum was recovered since the connecting node was a member"),
               false;
    if (h->generation > q->generation && q->log_store->end > 0 && !descends_from(&own, h->generation))
        return refuse(l, REFUSE_IDENTITY,
                      "this controller's metadata log is from before the recovery: stop it and run "
                      "kraft-format rejoin"),
               false;
    if (!quorum__is_meant(q, h->expected))
        return refuse_other_address(l, h->expected), false;
    if (h->expected == h->id && h->node == own.node && uuid_equal(h->directory, own.directory))
        return handshake_send_refusal(l, clone_check_answer(q), "this controller has the same identity"),
               false;
    enum refuse_reason reason = quorum__check_kind(q, h, &msg);
    if (reason)
        return refuse(l, reason, msg.text), false;
    if (l->peer && l->peer->id != quorum__peer_id(q, h))
        return refuse(l, REFUSE_IDENTITY,
                      "the controller that answers at this address is not the one in the voter set"),
               false;
    int err = h->dynamic ? 0 : voter_memory_check(q, h->node, h->directory, h->replaced, &msg);
    if (err == ERR_FENCED)
        return refuse(l, REFUSE_DIRECTORY, msg.text), false;
    if (err == ERR_NOSPACE) { // it dials again, or we do
        log_warn(q->log, "raft", "no disk space to record a voter's directory id; the voter has to wait",
                 "node=%d", (int)h->node);
        return transport_close_link(l), false;
    }
    if (err)
        node_stop(q->opts.node, "voter memory: %s", msg.text);
    if (h->generation > q->generation)
        adopt_generation(l, h->generation);
    return true;
}

int handshake_refused(struct link *l, struct slice body)
{
    struct wire_refused r;
    struct quorum *q = l->q;
    if (!wire_get_refused(body, &r))
        return ERR_MALFORMED;
    if (clone_check_refused(l, &r)) {
        transport_close_link(l);
        return 0;
    }
    // Only a voter's word stops us: anybody may dial, and say this even before a hello.
    bool voter = l->peer && voter_set_find(quorum__voters(q), l->peer->id);
    if (r.reason == REFUSE_DIRECTORY && !q->dynamic && voter)
        node_stop(q->opts.node, "a voter refused this node: %s", r.words);
    if (r.reason == REFUSE_GENERATION &&
        q->log_store->end == 0) { // that one dials us, and we adopt its generation
        transport_close_link(l);
        return 0;
    }
    if (r.reason == REFUSE_GENERATION && voter && l->outgoing)
        node_stop(q->opts.node,
                  "the quorum was recovered without this controller, whose metadata log in %s is obsolete: "
                  "run kraft-format rejoin --config FILE (recovery.md)",
                  q->dir);
    l->refused = true;
    if (l->outgoing && l->peer)
        voter_search_note(l->peer, r.words);
    bool wrong_guess = l->outgoing && l->peer && l->peer->guess != 0 && r.reason == REFUSE_IDENTITY;
    if (!wrong_guess)
        log_warn(q->log, "raft", "a quorum member refused the connection", "node=%d reason=\"%s\"",
                 l->peer ? (int)l->peer->node_id : -1, r.words);
    transport_close_link(l);
    return 0;
}

int handshake_hello(struct link *l, enum wire_kind kind, struct slice body)
{
    struct wire_hello h;
    if ((kind == WIRE_HELLO) == l->outgoing || l == l->q->clone_check.link ||
        (kind != WIRE_HELLO && kind != WIRE_WELCOME) || !wire_get_hello(body, &h))
        return ERR_MALFORMED;
    if (!identity_ok(l, &h))
        return 0;
    if (kind == WIRE_HELLO)
        send_hello(l, WIRE_WELCOME, h.id);
    transport_link_ready(l, &h, quorum__peer_id(l->q, &h));
    returning_introduce(l);
    return 0;
}
