// SPDX-License-Identifier: Apache-2.0
// Who may talk to a member, what it believes of what is said, and what it answers: the other end is played by
// hand.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "raft/quorum_impl.h"
#include "tests/unit/raft/raw_peer.h"
#include "tests/unit/test_group.h"

// Servers 0 and 1 of three run; 2 is the one that a test plays.
static struct cluster *two_of_three(uint64_t seed, bool dynamic)
{
    struct cluster *c = cluster_new(seed, &(struct cluster_opts){.voters = 3, .dynamic = dynamic});
    cluster_start(c, 0);
    cluster_start(c, 1);
    assert_true(cluster_wait_active(c, 20000));
    assert_true(cluster_commit(c, 5, 2000));
    cluster_run(c, 500);
    return c;
}

static struct raw_peer *dial(struct cluster *c, unsigned i)
{
    char host[16];
    (void)snprintf(host, sizeof host, "c%u", i);
    return raw_peer_new(c, host);
}

// A peer that shook hands as server 2 with server `i`.
static struct raw_peer *known_peer(struct cluster *c, unsigned i)
{
    struct raw_peer *p = dial(c, i);
    struct wire_hello h = raw_peer_hello(c, 2);
    raw_peer_send_hello(p, &h);
    assert_true(raw_peer_hear(p, WIRE_WELCOME, 1000, NULL));
    return p;
}

static void refused(struct cluster *c, const struct wire_hello *h, enum refuse_reason reason)
{
    struct raw_peer *p = dial(c, 0);
    struct wire_refused r;
    struct slice body;
    raw_peer_send_hello(p, h);
    if (!raw_peer_hear(p, WIRE_REFUSED, 1000, &body))
        cluster_fail("only-members-are-let-in", "a hello that must be refused was not");
    assert_true(wire_get_refused(body, &r));
    assert_int_equal(r.reason, reason);
    cluster_run(c, 100);
    assert_true(raw_peer_closed(p));
    raw_peer_free(p);
}

// ---- hand-shake
// ------------------------------------------------------------------------------------------------
static void a_member_is_welcomed_by_its_name(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(1, true);
    struct raw_peer *p = dial(c, 0);
    struct wire_hello h = raw_peer_hello(c, 2), answer;
    struct slice body;
    raw_peer_send_hello(p, &h);
    assert_true(raw_peer_hear(p, WIRE_WELCOME, 1000, &body));
    assert_true(wire_get_hello(body, &answer));
    assert_int_equal(answer.node, 0);
    assert_true(answer.id == c->servers[0].q->self);
    raw_peer_free(p);
    cluster_free(c);
}

static void another_version_of_the_protocol_is_refused(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(2, true);
    struct wire_hello h = raw_peer_hello(c, 2);
    h.protocol++;
    refused(c, &h, REFUSE_PROTOCOL);
    cluster_free(c);
}

static void another_cluster_is_refused(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(3, true);
    struct wire_hello h = raw_peer_hello(c, 2);
    h.cluster_id[3] ^= 1;
    refused(c, &h, REFUSE_CLUSTER);
    cluster_free(c);
}

static void the_other_kind_of_quorum_is_refused(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(4, true);
    struct wire_hello h = raw_peer_hello(c, 2);
    h.dynamic = false;
    h.id = quorum_raft_id(2, UUID_ZERO, false);
    refused(c, &h, REFUSE_KIND);
    cluster_free(c);
}

static void ids_that_do_not_fit_together_are_refused(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(5, true);
    struct wire_hello h = raw_peer_hello(c, 2);
    h.directory.b[0] ^= 1;
    refused(c, &h, REFUSE_IDENTITY);
    h = raw_peer_hello(c, 0); // our own node
    refused(c, &h, REFUSE_IDENTITY);
    cluster_free(c);
}

static void a_caller_that_wants_another_member_is_refused(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(6, true);
    struct wire_hello h = raw_peer_hello(c, 2);
    h.expected = c->servers[1].q->self;
    refused(c, &h, REFUSE_IDENTITY);
    h.expected = c->servers[0].q->self;
    struct raw_peer *p = dial(c, 0);
    raw_peer_send_hello(p, &h);
    assert_true(raw_peer_hear(p, WIRE_WELCOME, 1000, NULL));
    raw_peer_free(p);
    cluster_free(c);
}

static void a_voter_with_another_directory_is_refused(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(7, false);
    struct raw_peer *p = known_peer(c, 0);
    struct wire_hello h = raw_peer_hello(c, 2);
    h.directory.b[0] ^= 1;
    refused(c, &h, REFUSE_DIRECTORY);
    raw_peer_free(p);
    cluster_free(c);
}

// A refusal for the directory id stops a voter of a static quorum, if another voter says so. Anybody may
// dial.
static void a_refusal_by_a_stranger_stops_nobody(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(9, false);
    for (int known = 0; known < 2; known++) {
        struct raw_peer *p = dial(c, 0);
        struct wire_hello h = raw_peer_hello(c, 2);
        struct rope frame;
        h.node = 3;
        h.directory.b[0] ^= 1;
        h.id = quorum_raft_id(h.node, h.directory, false);
        if (known) {
            raw_peer_send_hello(p, &h);
        }
        rope_init(&frame);
        wire_put_refused(&frame, REFUSE_DIRECTORY, "so says a stranger");
        raw_peer_send(p, &frame);
        cluster_run(c, 500);
        assert_true(raw_peer_closed(p));
        raw_peer_free(p);
    }
    cluster_free(c);
}

// A dynamic quorum admits non-voters and a static one refuses them. Neither keeps much state about them.
static void strangers_leave_little_behind(void **state)
{
    (void)state;
    for (int dynamic = 0; dynamic < 2; dynamic++) {
        struct cluster *c = two_of_three(12, dynamic);
        struct world_host *host = world_host_new(c->w, "stranger");
        for (node_id i = 0; i < 2500; i++) {
            struct raw_peer *p = raw_peer_dial(c, host, "c0");
            struct wire_hello h = raw_peer_hello(c, 2);
            h.node = 100 + i;
            h.id = quorum_raft_id(h.node, h.directory, dynamic);
            assert_non_null(p);
            raw_peer_send_hello(p, &h);
            assert_true(raw_peer_hear(p, dynamic ? WIRE_WELCOME : WIRE_REFUSED, 1000, NULL));
            world_crash(host, false);
            raw_peer_free(p);
        }
        unsigned peers = 0;
        LIST_FOR_EACH(it, &c->servers[0].q->transport.peers)
        {
            peers++;
        }
        cluster_crash(c, 0, false);
        cluster_start(c, 0);
        if (c->servers[0].create_err)
            fail_msg("%s", c->servers[0].why.text);
        assert_in_range(peers, 1, 100);
        cluster_free(c);
    }
}

// Somebody else answers at server 2's address, and does not mind whom the caller wants.
static void another_controller_at_the_address_of_a_voter_is_not_believed(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(8, true);
    struct wire_hello other = raw_peer_hello(c, 2);
    raft_id voter = other.id;
    other.directory.b[0] ^= 1;
    other.id = quorum_raft_id(2, other.directory, true);
    struct raw_peer *p = raw_peer_listen(c, 2, &other);
    struct slice body;
    assert_true(raw_peer_hear(p, WIRE_HELLO, 20000, &body));
    cluster_run(c, 1000);
    for (unsigned i = 0; i < 2; i++) {
        const struct peer *known = transport_peer(c->servers[i].q, voter);
        const struct peer *taken = transport_peer(c->servers[i].q, other.id);
        if ((known && transport_connected(known)) || (taken && transport_connected(taken)))
            cluster_fail("only-members-are-let-in", "server %u takes another controller for voter 2", i);
    }
    raw_peer_free(p);
    cluster_free(c);
}

// ---- what is believed
// ------------------------------------------------------------------------------------------
static struct raft_message vote_request(const struct cluster *c, unsigned as, raft_term term)
{
    struct raft_message m = {.type = RAFT_REQUEST_VOTE};
    m.request_vote =
        (struct raft_request_vote){.version = 2,
                                   .term = term,
                                   .candidate_id = raw_peer_hello(c, as).id,
                                   .last_log_index = mlog_last_index(c->servers[0].q->log_store) + 100,
                                   .last_log_term = c->servers[0].q->raft.current_term,
                                   .disrupt_leader = true};
    return m;
}

static void send_small(struct raw_peer *p, const struct raft_message *m)
{
    struct rope frame;
    rope_init(&frame);
    wire_put_small(&frame, m);
    raw_peer_send(p, &frame);
}

static void a_vote_request_for_somebody_else_closes_the_connection(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(10, true);
    struct raw_peer *p = known_peer(c, 0);
    raft_term term = c->servers[0].q->raft.current_term;
    struct raft_message m = vote_request(c, 1, term + 1);
    c->malformed_allowed = true;
    send_small(p, &m);
    cluster_run(c, 100);
    if (!raw_peer_closed(p) || c->servers[0].q->raft.current_term > term)
        cluster_fail("only-members-are-let-in", "a vote was asked for somebody else");
    raw_peer_free(p);
    cluster_free(c);
}

// Nobody else leads in the term of a leader. Whoever says so was given a vote twice, or lies. While a voter
// is added the library would take its id for an address in memory.
static void a_second_leader_in_a_term_is_not_believed(void **state)
{
    (void)state;
    for (int offers = 0; offers < 2; offers++) {
        struct cluster *c =
            cluster_new(13, &(struct cluster_opts){.voters = 3, .servers = 4, .dynamic = true});
        cluster_start(c, 0);
        cluster_start(c, 1);
        assert_true(cluster_wait_active(c, 20000));
        cluster_run(c, 500);
        unsigned leader = (unsigned)cluster_active(c);
        struct quorum *q = c->servers[leader].q;
        struct raw_peer *p = known_peer(c, leader);
        struct voter_set *set = voter_set_with_endpoints(quorum__voters(q), NULL);
        cluster_add(c, 3);
        cluster_run(c, 500);
        raft_term term = q->raft.current_term;
        struct wire_append a = {.term = term, .prev_index = 3, .prev_term = 1, .leader_commit = 3};
        struct wire_install w = {
            .term = term, .last_term = 1, .last_index = 2, .conf_index = 2, .voters = set};
        struct rope frame;
        rope_init(&frame);
        if (offers)
            wire_put_install(&frame, &w);
        else
            wire_put_append(&frame, &a, NULL);
        c->malformed_allowed = true;
        raw_peer_send(p, &frame);
        cluster_run(c, 1000);
        assert_true(raw_peer_closed(p));
        assert_int_equal(cluster_active(c), (int)leader);
        assert_true(cluster_commit(c, 5, 2000));
        voter_set_unref(set);
        raw_peer_free(p);
        cluster_free(c);
    }
}

// What is committed is never replaced: a leader that does it has lost it.
static void a_leader_that_replaces_what_is_committed_is_not_followed(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(14, true);
    unsigned follower = cluster_active(c) == 0 ? 1 : 0;
    struct quorum *q = c->servers[follower].q;
    struct raw_peer *p = known_peer(c, follower);
    raft_index at = q->raft.commit_index;
    struct entry_origin o = {.base = mlog_entry_at(q->log_store, at)->offset,
                             .epoch = (leader_epoch)q->raft.current_term + 1,
                             .leader = 2,
                             .voters = quorum__voters(q),
                             .first_of_term = true};
    size_t size;
    uint8_t *bytes = entry_make_barrier(&o, &size);
    struct slice batch = slice_of(bytes, size);
    struct wire_append a = {.term = (raft_term)o.epoch,
                            .prev_index = at - 1,
                            .prev_term = (raft_term)mlog_epoch_of_index(q->log_store, at - 1),
                            .leader_commit = at,
                            .count = 1};
    struct rope frame;
    rope_init(&frame);
    wire_put_append(&frame, &a, &batch);
    c->malformed_allowed = true;
    raw_peer_send(p, &frame);
    cluster_run(c, 1000);
    assert_true(raw_peer_closed(p));
    assert_true(cluster_wait_active(c, 10000));
    assert_true(cluster_commit(c, 5, 2000));
    mem_free(bytes);
    raw_peer_free(p);
    cluster_free(c);
}

// A term is a leader epoch of 32 bits: one that nobody counted up to would leave no room for the next ones.
static void a_term_that_nobody_counted_up_to_closes_the_connection(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(11, true);
    struct raw_peer *p = known_peer(c, 0);
    struct raft_message m = vote_request(c, 2, (raft_term)INT32_MAX - 5);
    c->malformed_allowed = true;
    send_small(p, &m);
    cluster_run(c, 100);
    if (!raw_peer_closed(p) || c->servers[0].q->raft.current_term > 100)
        cluster_fail("terms-are-counted", "a term of %llu was believed", m.request_vote.term);
    raw_peer_free(p);
    cluster_free(c);
}

// ---- what is answered
// ------------------------------------------------------------------------------------------
// Rule 11: a server with the longer log and a term that is lower by two or more learns the higher one.
static void rule_11_a_refused_pre_vote_tells_the_term(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(20, true);
    struct raw_peer *p = known_peer(c, 0);
    for (raft_term up = 0; up < 3; up++) { // three elections that lead nowhere
        struct raft_message m = vote_request(c, 2, c->servers[0].q->raft.current_term + 1);
        m.request_vote.last_log_index = 1;
        m.request_vote.last_log_term = 1;
        send_small(p, &m);
        assert_true(raw_peer_hear(p, WIRE_VOTE_RESULT, 1000, NULL));
    }
    raft_term term = c->servers[0].q->raft.current_term;
    struct raft_message m = vote_request(c, 2, 2), got;
    struct slice body;
    m.request_vote.pre_vote = true;
    m.request_vote.disrupt_leader = false;
    assert_true(term >= 4);
    send_small(p, &m);
    assert_true(raw_peer_hear(p, WIRE_VOTE_RESULT, 1000, &body));
    assert_true(wire_get_small(WIRE_VOTE_RESULT, body, &got));
    assert_false(got.request_vote_result.vote_granted);
    if (got.request_vote_result.term < term)
        cluster_fail("refusals-tell-the-term", "a refused pre-vote tells term %llu instead of %llu",
                     got.request_vote_result.term, term);
    raw_peer_free(p);
    cluster_free(c);
}

// A vote is given once in a term, whoever asks.
static void a_second_vote_in_a_term_is_refused(void **state)
{
    (void)state;
    struct cluster *c = cluster_new(21, &(struct cluster_opts){.voters = 4, .dynamic = true});
    cluster_start(c, 0);
    struct raw_peer *a = dial(c, 0), *b = dial(c, 0);
    struct wire_hello ha = raw_peer_hello(c, 2), hb = raw_peer_hello(c, 3);
    raw_peer_send_hello(a, &ha);
    raw_peer_send_hello(b, &hb);
    assert_true(raw_peer_hear(a, WIRE_WELCOME, 1000, NULL));
    assert_true(raw_peer_hear(b, WIRE_WELCOME, 1000, NULL));
    cluster_run(c, 300); // it gives the fourth voter time to connect
    struct raft_message m = vote_request(c, 2, 50), got;
    struct slice body;
    m.request_vote.last_log_term = 40;
    send_small(a, &m);
    assert_true(raw_peer_hear(a, WIRE_VOTE_RESULT, 1000, &body));
    assert_true(wire_get_small(WIRE_VOTE_RESULT, body, &got));
    assert_true(got.request_vote_result.vote_granted);
    m.request_vote.candidate_id = hb.id;
    send_small(b, &m);
    assert_true(raw_peer_hear(b, WIRE_VOTE_RESULT, 1000, &body));
    assert_true(wire_get_small(WIRE_VOTE_RESULT, body, &got));
    if (got.request_vote_result.vote_granted)
        cluster_fail("terms-and-votes-never-regress", "two votes in one term");
    cluster_crash(c, 0, true); // and not after a power cut either
    cluster_start(c, 0);
    raw_peer_free(a);
    raw_peer_free(b);
    cluster_free(c);
}

static void put_old_append(struct rope *frame, raft_index prev, raft_term prev_term, raft_term term)
{
    struct wire_append w = {.term = term, .prev_index = prev, .prev_term = prev_term, .leader_commit = prev};
    rope_init(frame);
    wire_put_append(frame, &w, NULL);
}

// The library would answer it as a success, with an index that it never set.
static void an_append_of_an_old_term_from_the_first_entry_is_not_answered(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(22, true);
    unsigned follower = cluster_active(c) == 0 ? 1 : 0;
    cluster_crash(c, 1 - follower, false);
    cluster_start(c, 1 - follower);
    assert_true(cluster_wait_active(c, 20000));
    struct raw_peer *p = known_peer(c, follower);
    struct rope frame;
    assert_true(c->servers[follower].q->raft.current_term > 1);
    put_old_append(&frame, 0, 0, 1);
    raw_peer_send(p, &frame);
    if (raw_peer_hear(p, WIRE_APPEND_RESULT, 500, NULL))
        cluster_fail("answers-are-set", "an append of an old term from the first entry on is answered");
    raw_peer_free(p);
    cluster_free(c);
}

// ... and a rejection of an old term with an index that it never set.
static void a_rejection_tells_an_index_that_is_there(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(23, true);
    unsigned follower = cluster_active(c) == 0 ? 1 : 0;
    cluster_crash(c, 1 - follower, false);
    cluster_start(c, 1 - follower);
    assert_true(cluster_wait_active(c, 20000));
    cluster_run(c, 500);
    struct raw_peer *p = known_peer(c, follower);
    struct raft_message got;
    struct slice body;
    struct rope frame;
    raft_index last = raft_last_index(&c->servers[follower].q->raft);
    put_old_append(&frame, 4, 1, 1);
    raw_peer_send(p, &frame);
    assert_true(raw_peer_hear(p, WIRE_APPEND_RESULT, 500, &body));
    assert_true(wire_get_small(WIRE_APPEND_RESULT, body, &got));
    assert_int_equal(got.append_entries_result.rejected, 4);
    if (got.append_entries_result.last_log_index > last || got.append_entries_result.last_log_index > 3)
        cluster_fail("answers-are-set", "a rejection tells index %llu",
                     got.append_entries_result.last_log_index);
    raw_peer_free(p);
    cluster_free(c);
}

// A member that is offered a snapshot of an old term says nothing.
static void a_snapshot_of_an_old_term_is_not_answered(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(24, true);
    unsigned follower = cluster_active(c) == 0 ? 1 : 0;
    cluster_crash(c, 1 - follower, false);
    cluster_start(c, 1 - follower);
    assert_true(cluster_wait_active(c, 20000));
    struct raw_peer *p = known_peer(c, follower);
    struct voter_set *set = voter_set_with_endpoints(quorum__voters(c->servers[follower].q), NULL);
    struct wire_install w = {.term = 1, .last_term = 1, .last_index = 2, .conf_index = 2, .voters = set};
    struct rope frame;
    rope_init(&frame);
    wire_put_install(&frame, &w);
    raw_peer_send(p, &frame);
    if (raw_peer_hear(p, WIRE_APPEND_RESULT, 500, NULL))
        cluster_fail("answers-are-set", "a snapshot of an old term is answered");
    voter_set_unref(set);
    raw_peer_free(p);
    cluster_free(c);
}

// An offer of the next term by the peer, with a snapshot that is good and far ahead of server `i`.
static uint8_t *make_snapshot(struct cluster *c, unsigned i, struct wire_install *w)
{
    struct quorum *q = c->servers[i].q;
    struct vfs_faulty *disk = world_host_disk(c->servers[i].host);
    struct image *image = quorum_image(q);
    struct errmsg msg = {{0}};
    char name[CHECKPOINT_NAME_BYTES], path[100];
    struct checkpoint_info info = {.end_offset = 1000,
                                   .epoch = 1,
                                   .index = 1000,
                                   .term = 1,
                                   .conf_index = 2,
                                   .dynamic = true,
                                   .voters = quorum__voters(q)};
    assert_int_equal(checkpoint_write(vfs_faulty_fs(disk), "data", &info, image, NULL, 0, &msg), 0);
    image_unref(image);
    checkpoint_name(info.end_offset, info.epoch, "", name);
    (void)snprintf(path, sizeof path, "data/%s", name);
    struct slice file = vfs_faulty_peek(disk, path, false);
    *w = (struct wire_install){.term = q->raft.current_term + 1,
                               .last_term = 1,
                               .last_index = info.index,
                               .conf_index = 2,
                               .manifest = {info.end_offset, info.epoch, file.len},
                               .voters = info.voters};
    uint8_t *bytes = malloc(file.len);
    memcpy(bytes, file.data, file.len);
    return bytes;
}

static int count_snapshot(void *data, const char *name, bool is_dir)
{
    *(unsigned *)data +=
        !is_dir && strstr(name, ".checkpoint") && strncmp(name, "00000000000000000000-", 21) != 0;
    return 0;
}

static unsigned snapshot_files(struct cluster *c,
                               unsigned i) // whole or not, but for the one of the formatting
{
    struct vfs *fs = world_host_fs(c->servers[i].host);
    unsigned files = 0;
    assert_int_equal(fs->ops->list(fs, CLUSTER_DIR, count_snapshot, &files), 0);
    return files;
}

// The term of the offer ends while the member checks what it has fetched.
static void a_snapshot_that_is_fetched_in_a_later_term_is_not_answered(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(25, true);
    unsigned follower = cluster_active(c) == 0 ? 1 : 0;
    struct quorum *q = c->servers[follower].q;
    struct raw_peer *p = known_peer(c, follower);
    struct wire_install w;
    uint8_t *bytes = make_snapshot(c, follower, &w);
    struct rope frame;
    rope_init(&frame);
    wire_put_install(&frame, &w);
    raw_peer_send(p, &frame);
    assert_true(raw_peer_hear(p, WIRE_SNAPSHOT_READ, 500, NULL));
    world_host_set_job_us(c->servers[follower].host, 50000, 50000);
    rope_init(&frame);
    wire_put_snapshot_data(&frame, &w.manifest, 0, w.manifest.size);
    rope_write(&frame, bytes, w.manifest.size);
    raw_peer_send(p, &frame);
    struct raft_message m = vote_request(c, 2, w.term + 1);
    send_small(p, &m);
    assert_true(raw_peer_hear(p, WIRE_VOTE_RESULT, 40, NULL));
    assert_non_null(q->fetch.write); // the vote was answered while the pool wrote the chunk
    assert_true(q->raft.current_term > w.term);
    if (raw_peer_hear(p, WIRE_APPEND_RESULT, 500, NULL))
        cluster_fail("answers-are-set", "a snapshot of a term that is over by then is answered");
    assert_int_equal(q->fetch.state, FETCH_NONE);
    assert_int_equal(snapshot_files(c, follower), 0);
    free(bytes);
    raw_peer_free(p);
    cluster_free(c);
}

// One leader after the other offers a snapshot and is lost while it is fetched.
static void what_was_fetched_for_nothing_does_not_stay(void **state)
{
    (void)state;
    struct cluster *c = two_of_three(26, true);
    unsigned follower = cluster_active(c) == 0 ? 1 : 0;
    struct wire_install w;
    uint8_t *bytes = make_snapshot(c, follower, &w);
    for (int i = 0; i < 10; i++) {
        struct raw_peer *p = known_peer(c, follower);
        struct rope frame;
        w.term = c->servers[follower].q->raft.current_term;
        w.manifest.end_offset = w.last_index = (raft_index)(1000 + i);
        rope_init(&frame);
        wire_put_install(&frame, &w);
        raw_peer_send(p, &frame);
        assert_true(raw_peer_hear(p, WIRE_SNAPSHOT_READ, 500, NULL));
        rope_init(&frame);
        wire_put_snapshot_data(&frame, &w.manifest, 0, w.manifest.size / 2);
        rope_write(&frame, bytes, w.manifest.size / 2);
        raw_peer_send(p, &frame);
        cluster_run(c, 100);
        world_crash(raw_peer_host(p), false);
        cluster_run(c, 100);
        raw_peer_free(p);
    }
    assert_in_range(snapshot_files(c, follower), 0, 1); // the last one may be gone on with
    free(bytes);
    cluster_free(c);
}

TEST_GROUP("identity")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_member_is_welcomed_by_its_name),
        cmocka_unit_test(another_version_of_the_protocol_is_refused),
        cmocka_unit_test(another_cluster_is_refused),
        cmocka_unit_test(the_other_kind_of_quorum_is_refused),
        cmocka_unit_test(ids_that_do_not_fit_together_are_refused),
        cmocka_unit_test(a_caller_that_wants_another_member_is_refused),
        cmocka_unit_test(a_voter_with_another_directory_is_refused),
        cmocka_unit_test(a_refusal_by_a_stranger_stops_nobody),
        cmocka_unit_test(strangers_leave_little_behind),
        cmocka_unit_test(another_controller_at_the_address_of_a_voter_is_not_believed),
        cmocka_unit_test(a_vote_request_for_somebody_else_closes_the_connection),
        cmocka_unit_test(a_second_leader_in_a_term_is_not_believed),
        cmocka_unit_test(a_leader_that_replaces_what_is_committed_is_not_followed),
        cmocka_unit_test(a_term_that_nobody_counted_up_to_closes_the_connection),
        cmocka_unit_test(rule_11_a_refused_pre_vote_tells_the_term),
        cmocka_unit_test(a_second_vote_in_a_term_is_refused),
        cmocka_unit_test(an_append_of_an_old_term_from_the_first_entry_is_not_answered),
        cmocka_unit_test(a_rejection_tells_an_index_that_is_there),
        cmocka_unit_test(a_snapshot_of_an_old_term_is_not_answered),
        cmocka_unit_test(a_snapshot_that_is_fetched_in_a_later_term_is_not_answered),
        cmocka_unit_test(what_was_fetched_for_nothing_does_not_stay),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
