// SPDX-License-Identifier: Apache-2.0
// Links and peers: dial, keep connected, find the link for a message.
//
// Happy path of a dial: dialing -> connected, HELLO sent -> WELCOME read -> ready. Of an accept: HELLO read,
// checked -> WELCOME sent -> ready. Failures: a dial that fails is tried again after a pause that doubles; a
// link that breaks is dialled again at once, and if that is refused, the process of the peer is gone
// (take_over.c). A REFUSED frame closes the link; a peer that has another directory id of ours on record
// stops us.
#include "raft/transport.h"

#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "raft/quorum_impl.h"

static const struct node_conn_ops link_ops;
static void dial(struct peer *p);

// ---- peers
// -----------------------------------------------------------------------------------------------------
struct peer *transport_peer(struct quorum *q, raft_id id)
{
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (p->id == id)
            return p;
    }
    return NULL;
}

void transport_forget_offers(struct quorum *q)
{
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        LIST_ENTRY(it, struct peer, node)->snapshot_sent_at = 0;
    }
}

static void retry_fire(struct node_timer *t)
{
    dial(LIST_ENTRY(t, struct peer, retry));
}

static void retry_later(struct peer *p)
{
    uint32_t first_ms = p->gone_suspected ? 1 : RAFT_DIAL_RETRY_MS_MIN;
    p->retry_ms = (uint32_t)backoff_ms(p->retry_ms ? p->retry_ms : first_ms, RAFT_DIAL_RETRY_MS_MAX,
                                       p->retry_ms ? 2 : 1);
    node_timer_start(p->q->opts.loop, &p->retry, p->retry_ms);
}

// A peer that may have just died is dialled at the same address again, since a refusal there proves it.
static void dial_failed(struct peer *p)
{
    p->kafka.suspected = p->kafka.suspected || p->q->state.imported; // Kafka may be what answers next
    if (!p->gone_suspected && voter_search_next(p)) {
        node_timer_start(p->q->opts.loop, &p->retry, RAFT_DIAL_RETRY_MS_MIN);
        return;
    }
    retry_later(p);
    if (p->refused)
        node_timer_start(p->q->opts.loop, &p->retry, RAFT_DIAL_REFUSED_MS);
    p->refused = false;
}

static bool has_gone(const struct peer *p)
{
    return !p->member && !p->dialing && p->links == 0;
}

// Each hello names an id, and anybody may say one.
static void forget_strangers(struct quorum *q)
{
    unsigned gone = 0;
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        gone += has_gone(LIST_ENTRY(it, struct peer, node));
    }
    if (gone < RAFT_STRANGERS_MAX)
        return;
    LIST_FOR_EACH_SAFE(it, &q->transport.peers)
    {
        struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (!has_gone(p))
            continue;
        node_timer_stop(q->opts.loop, &p->retry);
        list_remove(&p->node);
        mem_free(p);
    }
}

static struct peer *peer_get(struct quorum *q, raft_id id)
{
    struct peer *p = transport_peer(q, id);
    if (p)
        return p;
    p = mem_zalloc(sizeof *p);
    p->q = q;
    p->id = id;
    quorum_raft_address(id, p->address);
    p->node_id = -1;
    p->last_contact = p->last_caught_up = -1;
    p->retry.fire = retry_fire;
    p->kafka.suspected = q->state.imported;
    list_add_tail(&q->transport.peers, &p->node);
    return p;
}

bool transport_connected(const struct peer *p)
{
    return (p->out && p->out->ready) || (p->in && p->in->ready);
}

enum quorum_link quorum_link_to(struct quorum *q, node_id node)
{
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        const struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (p->member && p->node_id == node)
            return transport_connected(p) ? QUORUM_LINK_UP : QUORUM_LINK_DOWN;
    }
    return QUORUM_LINK_NONE;
}

void transport_init(struct quorum *q)
{
    list_init(&q->transport.links);
    list_init(&q->transport.peers);
    if (q->opts.addresses_count > 0)
        q->transport.addresses =
            mem_dup(q->opts.addresses, q->opts.addresses_count * sizeof *q->opts.addresses);
}

static void close_ready_links(struct peer *p)
{
    if (p->in && p->in->ready)
        transport_close_link(p->in);
    if (p->out && p->out->ready)
        transport_close_link(p->out);
}

const struct quorum_endpoint *transport_endpoint(const struct quorum *q, const struct quorum_voter *v)
{
    return quorum_voter_to_dial(v, q->opts.endpoints[0].name);
}

static void keep_link_to(struct quorum *q, const struct quorum_server *s)
{
    if (s->id == q->self)
        return;
    struct peer *p = peer_get(q, s->id);
    p->member = true;
    p->node_id = s->voter.id;
    if (s->voter.endpoints_count)
        p->endpoint = *transport_endpoint(q, &s->voter);
    if (q->dynamic && !uuid_equal(p->directory, s->voter.directory_id))
        close_ready_links(p); // it was admitted by its node id alone, while the quorum was static
    if (!p->out && !p->dialing && !node_timer_running(&p->retry))
        dial(p);
}

void transport_update(struct quorum *q)
{
    struct voter_set *set = quorum__voters(q);
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        struct peer *p = LIST_ENTRY(it, struct peer, node);
        p->member = false;
    }
    for (uint32_t i = 0; set && i < set->count; i++)
        keep_link_to(q, &set->servers[i]);
    // A member that has lost its vote needs the terms of its last voters (returning.c). Its log may no longer
    // name them, and they do not dial a member that was removed.
    const struct voter_set *last = q->dynamic && q->state.lost == LOST_VOTE ? q->known.voters : NULL;
    for (uint32_t i = 0; last && i < last->count; i++)
        if (!voter_set_find_node(set, last->servers[i].voter.id))
            keep_link_to(q, &last->servers[i]);
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (!p->member && p->out)
            transport_close_link(p->out); // it may still reach us by its own
        if (!p->member)
            kafka_voter_close(p);
        if (!p->member && voter_set_find_voter(set, p->node_id, p->directory))
            close_ready_links(p); // the configuration has it under its other id (quorum_kind.c)
    }
}

// ---- links
// -----------------------------------------------------------------------------------------------------
static void hello_fire(struct node_timer *t)
{
    transport_close_link(LIST_ENTRY(t, struct link, hello));
}

static struct link *link_new(struct quorum *q, struct node_conn *c, bool outgoing)
{
    struct link *l = mem_zalloc(sizeof *l);
    l->q = q;
    l->conn = c;
    l->outgoing = outgoing;
    list_add_tail(&q->transport.links, &l->node);
    node_conn_set_data(c, l);
    node_conn_set_ops(c, &link_ops);
    l->hello.fire = hello_fire;
    node_timer_start(q->opts.loop, &l->hello, RAFT_HELLO_TIMEOUT_MS);
    return l;
}

struct link *transport_dialed(struct quorum *q, struct node_conn *c)
{
    return link_new(q, c, true);
}

static void link_names(struct link *l, struct peer *p) // NULL: nobody any more
{
    if (l->peer)
        l->peer->links--;
    if (p)
        p->links++;
    l->peer = p;
}

void transport_close_link(struct link *l)
{
    if (l->closing)
        return;
    l->closing = true;
    l->ready = false;
    node_conn_close(l->conn, true);
}

void transport_close_counting(struct quorum *q)
{
    LIST_FOR_EACH(it, &q->transport.links)
    {
        struct link *l = LIST_ENTRY(it, struct link, node);
        if (!l->by_position)
            transport_close_link(l);
    }
}

void transport_send_link(struct link *l, struct rope *frame)
{
    if (!l->closing) {
        l->q->traffic.bytes_out += frame->len;
        l->q->traffic.messages_out++;
        node_conn_send(l->conn, frame);
    }
    rope_clear(frame);
}

static bool send_over(struct link *preferred, struct link *other, struct rope *frame)
{
    struct link *l = preferred && preferred->ready ? preferred : other;
    if (!l || !l->ready || l->closing || node_conn_queued(l->conn) > RAFT_PEER_QUEUE_BYTES_MAX) {
        rope_clear(frame);
        return false;
    }
    transport_send_link(l, frame);
    return true;
}

bool transport_send(struct peer *p, struct rope *frame)
{
    return send_over(p->out, p->in, frame);
}

void transport_answer(struct peer *p, struct rope *frame)
{
    (void)(p->asks_over_in ? send_over(p->in, p->out, frame) : transport_send(p, frame));
}

static void link_closed(struct node_conn *c, int reason)
{
    struct link *l = node_conn_data(c);
    struct quorum *q = l->q;
    struct peer *p = l->peer;
    bool was_ready = l->ready, refused = l->refused;
    bool unanswered = !l->closing && !l->ready; // as Kafka treats the magic number
    list_remove(&l->node);
    node_timer_stop(q->opts.loop, &l->hello);
    quorum__fetch_link_lost(q, l);
    clone_check_link_closed(q, l);
    link_names(l, NULL);
    if (p && p->in == l) {
        p->in = NULL;
        quorum__watch_link_closed(q, p->id);
    }
    if (p && p->out == l) {
        p->out = NULL;
        if (was_ready) { // it worked until now: dial at once, and know what a refusal means
            log_info(q->log, "raft", "lost the connection to a quorum member", "node=%d reason=%s",
                     (int)p->node_id, reason == 0 ? "closed by the peer" : err_text(reason));
            p->gone_suspected = true;
            p->retry_ms = 0;
            if (p->member && !q->transport.closed)
                dial(p);
        } else if (p->member && !q->transport.closed) {
            if (unanswered)
                voter_search_note(p, quorum_refusal_of(ERR_RESET));
            p->refused = p->refused || (refused && p->guess == 0);
            p->gone_suspected = p->gone_suspected && !refused;
            p->kafka.suspected = p->kafka.suspected || unanswered;
            dial_failed(p);
        }
    }
    mem_free(l);
    if (q->closing)
        quorum__close_settle(q);
}

void transport_link_ready(struct link *l, const struct wire_hello *h, raft_id id)
{
    forget_strangers(l->q);
    struct peer *p = peer_get(l->q, id);
    struct link **slot = l->outgoing ? &p->out : &p->in;
    if (!l->outgoing && p->in && !p->in->closing) {
        if (clone_check_displaces(l, p))
            return;
        // The peer may have given up the other link unnoticed too. That must not show only at the next vote.
        if (p->out && p->out->ready)
            returning_introduce(p->out);
    }
    if (*slot && *slot != l)
        transport_close_link(*slot); // a newer one counts
    *slot = l;
    p->by_position = l->by_position = h->imported || l->q->state.imported;
    struct link *other = l->outgoing ? p->in : p->out;
    if (other && other->ready && other->by_position != l->by_position) // of the peer's earlier life
        transport_close_link(other);
    p->kafka.suspected = p->kafka.confirmed = false;
    kafka_voter_close(p);
    link_names(l, p);
    l->ready = true;
    l->own_id = h->id;
    node_timer_stop(l->q->opts.loop, &l->hello);
    p->refusal[0] = '\0';
    p->sent_index = 0; // the last link may have lost some
    p->node_id = h->node;
    p->directory = h->directory;
    if (l->outgoing) {
        p->gone_suspected = p->refused = false;
        p->retry_ms = 0;
        if (p->guess != 0)
            log_info(l->q->log, "raft", "found a voter at a new address", "node=%d address=%s:%u",
                     (int)h->node, voter_search_address(p)->host, (unsigned)voter_search_address(p)->port);
    } else {
        dial(p); // it is up, and only our own link can show that it has died
    }
    log_debug(l->q->log, "raft", "connected to a member", "node=%d outgoing=%d", (int)h->node,
              (int)l->outgoing);
}

static int link_frame(struct node_conn *c, uint8_t *data, size_t len)
{
    struct link *l = node_conn_data(c);
    if (l->closing || l->q->close_begun)
        return 0;
    if (len < 1)
        return ERR_MALFORMED;
    l->q->traffic.bytes_in += sizeof(int32_t) + len;
    l->q->traffic.messages_in++;
    enum wire_kind kind = (enum wire_kind)data[0];
    struct slice body = slice_of(data + 1, len - 1);
    if (kind == WIRE_REFUSED)
        return handshake_refused(l, body);
    if (!l->ready)
        return handshake_hello(l, kind, body);
    int err = quorum__receive(l->q, l, kind, body);
    if (err)
        log_warn(l->q->log, "raft", "malformed message from a member: connection closed", "node=%d kind=%d",
                 (int)l->peer->node_id, (int)kind);
    return err;
}

static const struct node_conn_ops link_ops = {.frame = link_frame, .closed = link_closed};

// ---- dialling
// --------------------------------------------------------------------------------------------------
void transport_asked(struct peer *p)
{
    struct quorum *q = p->q;
    p->dialing = false;
    if (!p->kafka.suspected)
        dial(p);
    else if (p->member && !q->transport.closed)
        dial_failed(p);
    if (q->closing)
        quorum__close_settle(q);
}

static void dial_done(struct node_conn *c, int err, void *data)
{
    struct peer *p = data;
    struct quorum *q = p->q;
    p->dialing = false;
    if (q->transport.closed) {
        if (c) {
            struct link *l = link_new(q, c, true);
            transport_close_link(l);
        }
        if (q->closing)
            quorum__close_settle(q);
        return;
    }
    if (err) {
        voter_search_note(p, quorum_refusal_of(err));
        if (err == ERR_REFUSED && p->gone_suspected)
            quorum__leader_process_gone(q, p->id);

        if (err != ERR_RESET) // a dying process may still accept a dial, and then resets it
            p->gone_suspected = false;
        if (p->member)
            dial_failed(p);
        return;
    }
    if (p->kafka.asking) {
        p->dialing = true;
        kafka_voter_connected(p, c);
        return;
    }
    struct link *l = link_new(q, c, true);
    link_names(l, p);
    p->out = l;
    handshake_begin(l, p->id);
}

void transport_dial(struct quorum *q, const struct quorum_endpoint *at, uint8_t address, uint32_t magic,
                    void (*done)(struct node_conn *c, int err, void *data), void *data)
{
    node_dial_peer(q->opts.loop, &(struct node_dial){.host = at->host,
                                                     .port = at->port,
                                                     .address = address,
                                                     .timeout_ms = RAFT_DIAL_TIMEOUT_MS,
                                                     .magic = magic,
                                                     .limits = {.frame_bytes_max = QUORUM_FRAME_BYTES_MAX},
                                                     .security = q->opts.security,
                                                     .done = done,
                                                     .data = data});
}

static void dial(struct peer *p)
{
    struct quorum *q = p->q;
    if (p->dialing || p->out || !p->member || p->endpoint.port == 0 || q->transport.closed)
        return;
    if (p->node_id == q->opts.id) // this node's predecessor, in an old part of the log
        return;
    const struct quorum_endpoint *at = voter_search_address(p);
    node_timer_stop(q->opts.loop, &p->retry);
    p->dialing = true;
    p->kafka.asking = p->kafka.suspected;
    transport_dial(q, at, p->guess ? p->rounds : 0, p->kafka.asking ? 0 : QUORUM_MAGIC, dial_done, p);
}

int quorum_accept(struct quorum *q, struct node_conn *c)
{
    if (q->transport.closed || !q->raft_live)
        return ERR_STATE;
    (void)link_new(q, c, false);
    return 0;
}

void quorum_close_accepted(struct quorum *q)
{
    LIST_FOR_EACH(it, &q->transport.links)
    {
        struct link *l = LIST_ENTRY(it, struct link, node);
        if (!l->outgoing)
            transport_close_link(l);
    }
}

void quorum_redial(struct quorum *q, node_id node)
{
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        struct peer *p = LIST_ENTRY(it, struct peer, node);
        if (p->node_id == node && p->out && p->out->ready) {
            p->out->closing = true;
            p->out->ready = false;
            node_conn_close(p->out->conn, false); // what is queued would never leave
        }
    }
}

// ---- the end
// ---------------------------------------------------------------------------------------------------
void transport_close(struct quorum *q)
{
    q->transport.closed = true;
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        struct peer *p = LIST_ENTRY(it, struct peer, node);
        node_timer_stop(q->opts.loop, &p->retry);
        kafka_voter_close(p);
    }
    LIST_FOR_EACH(it, &q->transport.links)
    transport_close_link(LIST_ENTRY(it, struct link, node));
}

bool transport_idle(const struct quorum *q)
{
    LIST_FOR_EACH(it, &q->transport.peers)
    {
        if (LIST_ENTRY(it, struct peer, node)->dialing)
            return false;
    }
    return list_is_empty(&q->transport.links) && q->clone_check.step != CLONE_CHECK_DIALING;
}

void transport_fini(struct quorum *q)
{
    for (struct list_node *n; (n = list_pop(&q->transport.peers)) != NULL;)
        mem_free(LIST_ENTRY(n, struct peer, node));
    mem_free(q->transport.memory);
    mem_free(q->transport.addresses);
}
