// SPDX-License-Identifier: Apache-2.0
// What a stranger does to a quorum, drawn from the seed, and what must come of it.
//
// Its node id is the first one that no server has. A right hello lets it in, as it would a controller that is
// not yet a voter; what it says then is old, or names somebody else, or a term that nobody counted up to.
// What is bent or repeated comes over the connection of a member.
#include "tests/unit/raft/strangers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "core/record/batch.h"
#include "tests/unit/raft/feed.h"
#include "tests/unit/raft/raw_peer.h"

#define PATIENCE_MS 10000

static struct wire_hello stranger_hello(const struct cluster *c)
{
    struct wire_hello h = raw_peer_hello(c, 0);
    h.node = (node_id)c->count;
    memset(h.directory.b, 0x77, sizeof h.directory.b);
    h.id = quorum_raft_id(h.node, h.directory, c->opts.dynamic);
    return h;
}

// ---- who is let in
// -----------------------------------------------------------------------------------------------------
static bool on_record(const struct quorum *q, struct uuid directory)
{
    char text[UUID_TEXT_BYTES];
    uuid_format(directory, text);
    return q->transport.memory && strstr(q->transport.memory, text);
}

// At most one thing is wrong: why it must be refused; 0: it must be let in.
static enum refuse_reason draw_hello(struct cluster *c, unsigned to, struct wire_hello *h)
{
    unsigned other = (to + (unsigned)world_between(c->w, 1, c->count - 1)) % c->count;
    *h = stranger_hello(c);
    switch (world_between(c->w, 0, 13)) {
    case 0:
        h->protocol = (uint16_t)(WIRE_PROTOCOL + world_between(c->w, 1, 3));
        return REFUSE_PROTOCOL;
    case 1:
        h->cluster_id[world_between(c->w, 0, 21)] = '_';
        return REFUSE_CLUSTER;
    case 2:
        h->dynamic = !h->dynamic;
        return REFUSE_KIND;
    case 3:
        *h = raw_peer_hello(c, to);
        return REFUSE_IDENTITY;
    case 4:
        h->id = raw_peer_hello(c, other).id;
        return REFUSE_IDENTITY;
    case 5:
        h->expected = raw_peer_hello(c, other).id;
        return REFUSE_IDENTITY;
    case 6:
    case 7: // its disk was wiped: it has forgotten its vote
        if (c->opts.dynamic || !on_record(c->servers[to].q, c->servers[other].directory))
            return 0;
        *h = raw_peer_hello(c, other);
        h->directory.b[world_between(c->w, 0, 15)] ^= 1;
        return REFUSE_DIRECTORY;
    case 8:
        h->expected = raw_peer_hello(c, to).id;
        return 0;
    default:
        return 0;
    }
}

// ---- what it says
// ------------------------------------------------------------------------------------------------------
static void say(struct raw_peer *p, const struct raft_message *m)
{
    struct rope frame;
    rope_init(&frame);
    wire_put_small(&frame, m);
    raw_peer_send(p, &frame);
}

static bool is_closed(void *data)
{
    return raw_peer_closed(data);
}

static void ask_for_vote(struct cluster *c, struct raw_peer *p, unsigned to)
{
    struct raft_message m = {.type = RAFT_REQUEST_VOTE};
    const char *wrong = NULL;
    raft_term term = c->servers[to].q->raft.current_term;
    m.request_vote = (struct raft_request_vote){.version = 2,
                                                .term = term + 1,
                                                .candidate_id = stranger_hello(c).id,
                                                .last_log_index = 1,
                                                .last_log_term = 1,
                                                .disrupt_leader = true};
    uint64_t what = world_between(c->w, 0, 4);
    if (what < 2) {
        m.request_vote.candidate_id =
            raw_peer_hello(c, (to + (unsigned)world_between(c->w, 1, c->count - 1)) % c->count).id;
        wrong = "a vote was asked for somebody else";
    } else if (what < 4) {
        m.request_vote.term = (raft_term)INT32_MAX - world_between(c->w, 0, 1000000);
        wrong = "a term was named that nobody counted up to";
    }
    say(p, &m);
    if (wrong && !world_run_until(c->w, PATIENCE_MS, is_closed, p))
        cluster_fail("only-members-are-let-in", "server %u: %s, and the connection goes on", to, wrong);
}

static void say_old(struct cluster *c, struct raw_peer *p, unsigned to)
{
    struct quorum *q = c->servers[to].q;
    struct rope frame;
    struct slice body;
    struct raft_message got;
    raft_term term = q->raft.current_term;
    if (term < 2)
        return;
    term = world_between(c->w, 1, term - 1);
    uint64_t what = world_between(c->w, 0, 2);
    rope_init(&frame);
    if (what == 0) {
        struct voter_set *set = voter_set_with_endpoints(quorum__voters(q), NULL);
        struct wire_install w = {
            .term = term, .last_term = 1, .last_index = 2, .conf_index = 2, .voters = set};
        wire_put_install(&frame, &w);
        voter_set_unref(set);
    } else {
        raft_index prev = what == 1 ? 0 : world_between(c->w, 1, 50);
        struct wire_append w = {
            .term = term, .prev_index = prev, .prev_term = prev ? 1 : 0, .leader_commit = prev};
        wire_put_append(&frame, &w, NULL);
    }
    raw_peer_send(p, &frame);
    if (!raw_peer_hear(p, WIRE_APPEND_RESULT, 100, &body))
        return;
    if (what != 2)
        cluster_fail("answers-are-set", "server %u answers what it cannot: an old offer", to);
    if (!wire_get_small(WIRE_APPEND_RESULT, body, &got) || got.append_entries_result.rejected == 0 ||
        got.append_entries_result.last_log_index >= got.append_entries_result.rejected)
        cluster_fail("answers-are-set", "server %u: a rejection tells index %llu", to,
                     got.append_entries_result.last_log_index);
}

static void visit(struct cluster *c, unsigned to)
{
    struct wire_hello h;
    enum refuse_reason wrong = draw_hello(c, to, &h);
    if (!wrong && !c->opts.dynamic) // a static quorum admits only its voters
        wrong = REFUSE_IDENTITY;
    world_host_disk_heals_at(c->servers[to].host, world_now(c->w) + 1000000); // it is waited for
    if (!c->stranger_host)
        c->stranger_host = world_host_new(c->w, "stranger");
    struct raw_peer *p = raw_peer_dial(c, c->stranger_host, world_host_name(c->servers[to].host));
    if (p) {
        struct slice body;
        struct wire_refused refused = {0};
        raw_peer_send_hello(p, &h);
        enum wire_kind answer = raw_peer_hear_any(p, PATIENCE_MS, &body);
        if (answer == WIRE_REFUSED)
            assert_true(wire_get_refused(body, &refused));
        if (answer != 0 && refused.reason != wrong)
            cluster_fail("only-members-are-let-in",
                         "server %u: a hello is refused for reason %d (0: let in), and it should be for %d",
                         to, (int)refused.reason, (int)wrong);
        if (answer == WIRE_WELCOME && c->servers[to].q) {
            if (world_between(c->w, 0, 1))
                ask_for_vote(c, p, to);
            else
                say_old(c, p, to);
        }
        raw_peer_free(p);
    }
    world_crash(c->stranger_host, false);
}

// It answers at the address of a voter that is down, and does not mind whom the caller wants.
static void stand_in(struct cluster *c, unsigned place)
{
    struct wire_hello h = stranger_hello(c);
    struct raw_peer *p = raw_peer_listen(c, place, &h);
    cluster_run(c, world_between(c->w, 200, 2000));
    for (unsigned i = 0; i < c->count; i++) {
        const struct peer *taken = c->servers[i].q ? transport_peer(c->servers[i].q, h.id) : NULL;
        if (taken && taken->out && taken->out->ready)
            cluster_fail("only-members-are-let-in", "server %u takes another controller for voter %u", i,
                         place);
    }
    world_crash(c->servers[place].host, false);
    raw_peer_free(p);
}

// ---- bent messages in the middle of a member's connection
// --------------------------------------------------------------
static struct voter_set *bent_set(struct cluster *c, struct quorum *q)
{
    struct voter_set *set = voter_set_with_endpoints(quorum__voters(q), NULL);
    uint64_t what = world_between(c->w, 0, 2);
    if (what == 0)
        set->servers[0].id = 0;
    else if (what == 1 && set->count > 1)
        set->servers[1].id = set->servers[0].id;
    else
        set->servers[0].role = 7;
    return set;
}

static const char *bend(struct cluster *c, struct quorum *q, struct entries *e)
{
    uint64_t what = world_between(c->w, 0, 5);
    if (what == 0) {
        struct voter_set *set = bent_set(c, q);
        entries_add_change(e, set);
        voter_set_unref(set);
        return "a configuration out of bounds";
    }
    entries_add_command(e);
    entries_add_command(e);
    uint8_t *first = (uint8_t *)(uintptr_t)e->batches[0].data;
    uint8_t *second = (uint8_t *)(uintptr_t)e->batches[1].data;
    switch (what) {
    case 1:
        second[world_between(c->w, BATCH_HEADER_BYTES, e->batches[1].len - 1)] ^= 1;
        return "a damaged entry";
    case 2:
        batch_set_base_offset(second, batch_base_offset(second) + 1);
        return "a gap between entries";
    case 3:
        batch_set_leader_epoch(second, e->epoch + 1);
        return "an entry of a term to come";
    case 4:
        batch_set_leader_epoch(first, 0);
        return "an entry of no term";
    default:
        batch_set_base_offset(first, batch_base_offset(first) + 1);
        batch_set_base_offset(second, batch_base_offset(second) + 1);
        return "entries that do not fit the log's end";
    }
}

static bool is_led(const struct quorum *q)
{
    return q->raft.state == RAFT_FOLLOWER && q->seen_leader != 0 && q->heard_term == q->raft.current_term;
}

static void feed_bent(struct cluster *c, unsigned to)
{
    struct quorum *q = c->servers[to].q;
    if (!is_led(q) || q->raft.snapshot.installing)
        return;
    struct entries e = entries_at_end(q);
    struct rope frame;
    const char *what = bend(c, q, &e);
    entries_put_append(&frame, q, &e, 0);
    raft_index last = raft_last_index(&q->raft);
    int err = feed(c, q, &frame);
    entries_drop(&e);
    if ((err != ERR_MALFORMED && err != ERR_NOTFOUND) || raft_last_index(&q->raft) != last)
        cluster_fail("bent-never-reaches-the-log", "server %u takes %s", to, what);
}

static void feed_answer(struct cluster *c, unsigned to)
{
    struct quorum *q = c->servers[to].q;
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES_RESULT};
    struct rope frame;
    m.append_entries_result = (struct raft_append_entries_result){
        .version = 1,
        .term = q->raft.current_term,
        .last_log_index = mlog_last_index(q->log_store) + world_between(c->w, 1, 5),
        .features = 1,
        .capacity = 60000};
    rope_init(&frame);
    wire_put_small(&frame, &m);
    int err = feed(c, q, &frame);
    if (err != ERR_MALFORMED && err != ERR_NOTFOUND)
        cluster_fail("only-what-exists-is-acknowledged", "server %u believes in index %llu", to,
                     m.append_entries_result.last_log_index);
}

// Another member says that it leads the leader's own term.
static void feed_rival(struct cluster *c, unsigned to)
{
    struct quorum *q = c->servers[to].q;
    struct entries none = entries_at_end(q);
    struct rope frame;
    entries_put_append(&frame, q, &none, 0);
    int err = feed(c, q, &frame);
    if (err != ERR_MALFORMED && err != ERR_NOTFOUND)
        cluster_fail("one-leader-per-term", "server %u leads and hears another leader of its term", to);
}

// The leader of a next term has something else where this member knows of a committed entry.
static void feed_replaced(struct cluster *c, unsigned to)
{
    struct quorum *q = c->servers[to].q;
    raft_index at = q->raft.commit_index;
    const struct mlog_entry *committed = at > 1 ? mlog_entry_at(q->log_store, at) : NULL;
    leader_epoch before = at > 1 ? mlog_epoch_of_index(q->log_store, at - 1) : 0;
    if (!committed || before <= 0 || q->raft.snapshot.installing)
        return;
    struct entries e = {.next = committed->offset, .epoch = (leader_epoch)q->raft.current_term + 1};
    struct rope frame;
    entries_add_command(&e);
    struct wire_append w = {.term = (raft_term)e.epoch,
                            .prev_index = at - 1,
                            .prev_term = (raft_term)before,
                            .leader_commit = at,
                            .count = 1};
    int heard = c->heard_in_term[e.epoch];
    rope_init(&frame);
    wire_put_append(&frame, &w, e.batches);
    int err = feed(c, q, &frame);
    entries_drop(&e);
    c->heard_in_term[w.term] = heard; // nobody leads it yet
    if (err != ERR_MALFORMED && err != ERR_NOTFOUND)
        cluster_fail("committed-stays", "server %u lets entry %llu be replaced, which is committed", to, at);
}

// What a leader said once comes again.
static void feed_repeated(struct cluster *c, unsigned to)
{
    struct quorum *q = c->servers[to].q;
    const struct kept_append *k = &c->appends[world_between(c->w, 0, CLUSTER_APPENDS - 1)];
    struct wire_append w;
    struct rope frame;
    if (q->raft.state != RAFT_FOLLOWER || !k->bytes ||
        !wire_get_append(slice_of(k->bytes + 5, k->len - 5), &w))
        return;
    if (w.term > q->raft.current_term || (w.term == q->raft.current_term && !is_led(q)))
        return; // another one would be taken for the leader
    rope_init(&frame);
    rope_write(&frame, k->bytes, k->len);
    int err = feed(c, q, &frame);
    if (err && err != ERR_NOTFOUND)
        cluster_fail("members-understand-each-other", "server %u does not understand a repeated message", to);
}

// ---- what a fault alone seldom brings about
// -------------------------------------------------------------------------------
static bool checks_snapshot(void *data)
{
    const struct server *s = data;
    return s->q && s->q->fetch.state == FETCH_CHECKING;
}

// A member that was away fetches a snapshot, and the term of its offer ends before it has checked the file.
static void outlive_fetch(struct cluster *c, unsigned i)
{
    struct server *s = &c->servers[i];
    cluster_crash(c, i, false);
    for (unsigned n = (unsigned)world_between(c->w, 5, 40); n > 0; n--) {
        (void)cluster_propose(c);
        cluster_run(c, 10);
    }
    cluster_start(c, i);
    if (s->create_err)
        cluster_fail("starts-again", "server %u does not start: %s", i, s->why.text);
    if (!world_run_until(c->w, 2000, checks_snapshot, s) || s->q->seen_leader == 0)
        return;
    struct raft_message m = {.type = RAFT_REQUEST_VOTE};
    struct rope frame;
    m.request_vote = (struct raft_request_vote){.version = 2,
                                                .term = s->q->raft.current_term + 1,
                                                .candidate_id = s->q->seen_leader,
                                                .last_log_index = 1,
                                                .last_log_term = 1,
                                                .disrupt_leader = true};
    rope_init(&frame);
    wire_put_small(&frame, &m);
    (void)feed(c, s->q, &frame);
}

// Every other member that runs knows voter `i`, so that none would write its new directory down.
static bool known_to_all(const struct cluster *c, unsigned i)
{
    unsigned n = 0;
    for (unsigned k = 0; k < c->count; k++) {
        if (k == i || !c->servers[k].q)
            continue;
        if (!on_record(c->servers[k].q, c->servers[i].directory))
            return false;
        n++;
    }
    return n > 0;
}

// A voter of a static quorum comes back with an empty disk for a while: it has forgotten its vote, and nobody
// may talk to it.
static void come_back_wiped(struct cluster *c, unsigned i)
{
    struct server *s = &c->servers[i];
    bool stops = c->stops_allowed;
    if (c->opts.dynamic || !known_to_all(c, i))
        return;
    raft_id id = raw_peer_hello(c, i).id;
    cluster_crash(c, i, true);
    struct server was = *s;
    struct world_disk *disk = world_disk_save(s->host);
    world_disk_wipe(s->host);
    s->formatted = false;
    s->directory.b[world_between(c->w, 0, 15)] ^= 0x55;
    s->term = 0;
    c->stops_allowed = true; // it stops when it is told why
    cluster_start(c, i);
    for (uint64_t steps = world_between(c->w, 1, 20); steps > 0; steps--) {
        cluster_run(c, 100);
        for (unsigned k = 0; k < c->count; k++) {
            const struct peer *p = k != i && c->servers[k].q ? transport_peer(c->servers[k].q, id) : NULL;
            if (p && transport_connected(p) && uuid_equal(p->directory, s->directory))
                cluster_fail("only-members-are-let-in", "server %u talks to voter %u, whose disk was wiped",
                             k, i);
        }
    }
    c->stops_allowed = stops;
    world_crash(s->host, false);
    *s = was;
    world_disk_restore(s->host, disk);
    world_disk_free(c->w, disk);
}

void strangers_act(struct cluster *c)
{
    unsigned i = (unsigned)world_between(c->w, 0, c->count - 1);
    struct server *s = &c->servers[i];
    uint64_t what = world_between(c->w, 0, 19);
    c->stranger = (node_id)c->count;
    if (!world_host_node(s->host))
        stand_in(c, i);
    else if (!s->q)
        return;
    else if (what < 10)
        visit(c, i);
    else if (what == 10)
        outlive_fetch(c, i);
    else if (what == 11)
        come_back_wiped(c, i);
    else if (what < 15)
        feed_repeated(c, i);
    else if (what == 15)
        feed_replaced(c, i);
    else if (s->q->raft.state == RAFT_LEADER && what < 18)
        feed_rival(c, i);
    else if (s->q->raft.state == RAFT_LEADER)
        feed_answer(c, i);
    else
        feed_bent(c, i);
}
