// SPDX-License-Identifier: Apache-2.0
// What goes wrong where a repair of libraft's plug is left out: each scenario is the fault that the rule was
// made for.
//
// Longer than other files because each scenario needs its own way to the place where the fault shows.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "core/record/batch.h"
#include "raft/quorum_impl.h"
#include "tests/unit/raft/feed.h"
#include "tests/unit/test_group.h"

static struct cluster *running(uint64_t seed, const struct cluster_opts *o)
{
    struct cluster *c = cluster_new(seed, o);
    cluster_start_all(c);
    assert_true(cluster_wait_active(c, 10000));
    assert_true(cluster_commit(c, 10, 2000));
    cluster_run(c, 1000);
    return c;
}

static struct cluster *three(uint64_t seed, uint32_t snapshot_bytes)
{
    return running(seed,
                   &(struct cluster_opts){.voters = 3, .dynamic = true, .snapshot_bytes = snapshot_bytes});
}

static unsigned leader(const struct cluster *c)
{
    return (unsigned)cluster_active(c);
}

static void commit_many(struct cluster *c, unsigned n, size_t bytes, uint64_t pause_ms)
{
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(cluster_propose_bytes(c, bytes), 0);
        cluster_run(c, pause_ms);
    }
}

// Server `down` stays behind by more than what is kept in memory: it will need a snapshot.
static void leave_behind(struct cluster *c, unsigned down)
{
    cluster_crash(c, down, false);
    commit_many(c, 140, 30000, 20);
    cluster_run(c, 2000);
    struct quorum_snapshot_id id;
    assert_true(quorum_latest_snapshot(c->servers[leader(c)].q, &id));
}

static int feed_of(struct cluster *c, unsigned to, unsigned from, struct rope *frame)
{
    return feed_from(c, c->servers[to].q,
                     quorum_raft_id((node_id)from, c->servers[from].directory, c->opts.dynamic), frame);
}

// ---- 9
// -------------------------------------------------------------------------------------------------------
// Its answers were lost while it took a snapshot: the leader begins again before that snapshot, and is heard.
static void rule_9_entries_from_before_our_snapshot_are_taken_as_matching(void **state)
{
    (void)state;
    struct cluster *c = running(
        901,
        &(struct cluster_opts){.voters = 3, .dynamic = true, .snapshot_bytes = 2000, .trailing_bytes = 1});
    assert_true(cluster_commit(c, 60, 2000));
    cluster_run(c, 2000);
    unsigned from = leader(c), to = (from + 1) % 3;
    struct quorum *q = c->servers[to].q;
    if (raft_last_index(&q->raft) == q->raft.trail.snapshot.index) { // an entry must follow the snapshot
        assert_true(cluster_commit(c, 1, 2000));
        cluster_run(c, 200);
    }
    raft_index snapshot = q->raft.trail.snapshot.index, last = raft_last_index(&q->raft), prev = snapshot - 2;
    assert_true(snapshot > 6 && last > snapshot);
    struct mlog *m = q->log_store;
    struct slice batches[64];
    uint32_t count = 0;
    struct rope r;
    rope_init(&r);
    assert_int_equal(mlog_read(m, 0, m->end, 1u << 20, &r, NULL), 0); // the whole log is one segment
    size_t len = r.len;
    uint8_t *bytes = malloc(len);
    assert_int_equal(rope_flatten(&r, bytes), 0);
    rope_clear(&r);
    raft_index at = m->segments[0]->first_index;
    raft_term prev_term = 0;
    struct batch_iter it = batch_iter_of(slice_of(bytes, len));
    for (; batch_iter_next(&it); at++) {
        if (at == prev)
            prev_term = (raft_term)batch_leader_epoch(it.batch);
        if (at > prev && count < 63)
            batches[count++] = slice_of(it.batch, batch_size(it.batch));
    }
    assert_int_equal(prev + count, last);
    static const uint8_t value[] = {1, 4, 0, 4, 1, 2, 'a', 2, 'b', 0}; // a config record
    struct slice v = slice_of(value, sizeof value);
    size_t size;
    uint8_t *next = entry_make_command(&v, 1, m->end, (leader_epoch)q->raft.current_term, 1, &size);
    batches[count++] = slice_of(next, size); // what is new
    cluster_crash(c, from, false);
    struct wire_append w = {.term = q->raft.current_term,
                            .prev_index = prev,
                            .prev_term = prev_term,
                            .leader_commit = last,
                            .count = count};
    struct rope frame;
    rope_init(&frame);
    wire_put_append(&frame, &w, batches);
    // The connection of the dead leader is still there: it is not yet known to be gone.
    assert_int_equal(feed_of(c, to, from, &frame), 0);
    if (raft_last_index(&q->raft) != last + 1)
        cluster_fail("liveness", "entries from before the snapshot are rejected");
    raft_free(next);
    free(bytes);
    cluster_free(c);
}

// ---- 10
// ------------------------------------------------------------------------------------------------------
static struct raft_server *own_server(struct quorum *q)
{
    for (unsigned i = 0; i < q->raft.configuration.n; i++) {
        if (q->raft.configuration.servers[i].id == q->self)
            return &q->raft.configuration.servers[i];
    }
    return NULL;
}

static void rule_10_a_member_without_a_vote_forgets_a_silent_leader(void **state)
{
    (void)state;
    struct cluster *c = three(1001, 0);
    unsigned gone = leader(c), candidate = (gone + 1) % 3, member = (gone + 2) % 3;
    struct quorum *q = c->servers[member].q;
    own_server(q)->role = RAFT_STANDBY; // its timer never lets it forget
    world_cut_all(c->w, c->servers[gone].host, true);
    world_cut(c->w, c->servers[member].host, c->servers[candidate].host, true);
    world_run(c->w, 3000);
    assert_true(q->raft.follower_state.current_leader.id != 0);
    raft_term term = q->raft.current_term + 1;
    struct raft_message m = {.type = RAFT_REQUEST_VOTE};
    m.request_vote = (struct raft_request_vote){.version = 2,
                                                .term = term,
                                                .candidate_id = c->servers[candidate].q->self,
                                                .last_log_index = raft_last_index(&q->raft) + 1,
                                                .last_log_term = q->raft.current_term};
    struct rope frame;
    rope_init(&frame);
    wire_put_small(&frame, &m);
    assert_int_equal(feed_of(c, member, candidate, &frame), 0);
    if (q->raft.voted_for != c->servers[candidate].q->self)
        cluster_fail("liveness", "a member without a vote holds on to a leader that is silent");
    assert_int_equal(q->raft.current_term, term);
    cluster_free(c);
}

// ---- 11
// ------------------------------------------------------------------------------------------------------
// Of two that are left one has the longer log, the other a term that is higher by five.
static void rule_11_the_longer_log_is_elected_from_a_lower_term(void **state)
{
    (void)state;
    struct cluster *c = three(1101, 0);
    unsigned longer = leader(c), higher = (longer + 1) % 3, gone = (longer + 2) % 3;
    struct errmsg msg = {{0}};
    cluster_crash(c, higher, false);
    assert_true(cluster_commit(c, 5, 2000));
    cluster_crash(c, longer, false);
    cluster_crash(c, gone, false);
    struct quorum_state s;
    struct vfs *fs = vfs_faulty_fs(world_host_disk(c->servers[higher].host));
    assert_int_equal(quorum_state_read(fs, CLUSTER_DIR, &s, NULL, &msg), 0);
    s.term += 5;
    s.voted = -1;
    s.voted_directory = UUID_ZERO;
    assert_int_equal(quorum_state_write(fs, CLUSTER_DIR, true, CLUSTER_ID, NULL, &s, &msg), 0);
    cluster_start(c, longer);
    cluster_start(c, higher);
    if (!cluster_wait_active(c, 15000))
        cluster_fail("liveness", "two of three are up and none leads");
    assert_int_equal(leader(c), longer);
    cluster_start(c, gone);
    cluster_settle(c, 20000);
    cluster_free(c);
}

// It had its pre-votes, and then nobody hears it.
static void rule_11_a_candidate_asks_before_each_new_term(void **state)
{
    (void)state;
    struct cluster *c = three(1103, 0);
    unsigned at = c->count;
    cluster_crash(c, leader(c), false);
    for (int ms = 0; ms < 10000 && at == c->count; ms++) {
        world_run(c->w, 1);
        for (unsigned i = 0; i < c->count; i++) {
            const struct quorum *q = c->servers[i].q;
            if (q && q->raft.state == RAFT_CANDIDATE && !q->raft.candidate_state.in_pre_vote)
                at = i;
        }
    }
    assert_true(at < c->count);
    world_cut_all(c->w, c->servers[at].host, true);
    raft_term term = c->servers[at].q->raft.current_term;
    world_run(c->w, 20000);
    assert_int_equal(c->servers[at].q->raft.current_term, term);
    cluster_free(c);
}

static bool has_all(void *data)
{
    struct cluster *c = data;
    for (unsigned i = 0; i < c->count; i++) {
        if (quorum_log_end(c->servers[i].q) != quorum_log_end(c->servers[leader(c)].q))
            return false;
    }
    return true;
}

// What a member lacks comes in many messages, one after the other: none of them waits for a heartbeat.
static void rule_11_all_parts_of_a_message_are_sent(void **state)
{
    (void)state;
    struct cluster *c =
        running(1102, &(struct cluster_opts){.voters = 3, .dynamic = true, .append_bytes = 300});
    unsigned down = (leader(c) + 1) % 3;
    cluster_crash(c, down, false);
    commit_many(c, 200, 200, 5);
    cluster_start(c, down);
    if (!world_run_until(c->w, 3000, has_all, c))
        cluster_fail("latency", "server %u lacks entries after 3 s", down);
    cluster_settle(c, 10000);
    cluster_free(c);
}

// ---- 13, 14
// --------------------------------------------------------------------------------------------------
static struct cluster *three_with_snapshots(uint64_t seed, uint32_t fetch_bytes)
{
    return running(seed,
                   &(struct cluster_opts){
                       .voters = 3, .dynamic = true, .snapshot_bytes = 20000, .fetch_bytes = fetch_bytes});
}

static bool is_fetching(const struct server *s)
{
    return s->q && s->q->fetch.state == FETCH_READING && s->q->fetch.pos > 0;
}

// The leader repeats its offer with every heartbeat: the fetch goes on as if it had not.
static void rule_13_a_repeated_offer_does_not_disturb_the_fetch(void **state)
{
    (void)state;
    struct cluster *c = three_with_snapshots(1301, 65536);
    unsigned down = (leader(c) + 1) % 3;
    struct server *s = &c->servers[down];
    leave_behind(c, down);
    world_set_link_us(c->w, c->servers[leader(c)].host, s->host, 100000, 200000);
    cluster_start(c, down);
    for (int i = 0; i < 20000 && !is_fetching(s); i++)
        cluster_run(c, 1);
    assert_true(is_fetching(s));
    uint64_t size = s->q->fetch.offer.manifest.size, pos = 0;
    while (s->q->fetch.state == FETCH_READING) {
        pos = s->q->fetch.pos;
        cluster_run(c, 1);
    }
    if (pos + 65536 < size)
        cluster_fail("fetch-is-not-repeated", "a repeated offer ended the fetch at %llu of %llu",
                     (unsigned long long)pos, (unsigned long long)size);
    cluster_settle(c, 30000);
    cluster_free(c);
}

// The connection breaks in the middle of the fetch, the leader and its term stay.
static void rule_13_a_fetch_ends_with_its_connection_and_begins_again(void **state)
{
    (void)state;
    struct cluster *c = three_with_snapshots(1302, 8192);
    unsigned down = (leader(c) + 1) % 3;
    struct server *s = &c->servers[down];
    leave_behind(c, down);
    cluster_start(c, down);
    for (int i = 0; i < 20000 && !is_fetching(s); i++)
        cluster_run(c, 1);
    assert_true(is_fetching(s));
    leader_epoch term = c->servers[leader(c)].term;
    world_reset_links(c->w, s->host, NULL);
    cluster_settle(c, 20000);
    assert_int_equal(c->servers[leader(c)].term, term);
    cluster_free(c);
}

// It breaks once the leader has a newer snapshot: the library then waits for an answer to the older one.
static void rule_13_a_fetch_that_a_newer_snapshot_overtook_begins_again(void **state)
{
    (void)state;
    struct cluster *c = three_with_snapshots(1304, 8192);
    unsigned l = leader(c), down = (l + 1) % 3;
    struct server *s = &c->servers[down];
    struct quorum *q = c->servers[l].q;
    leave_behind(c, down);
    raft_index offered = q->current.index;
    assert_int_equal(cluster_propose_bytes(c, 30000), 0);
    for (int i = 0; i < 20000 && (q->bytes_since_snapshot < 30000 || q->log_store->busy); i++)
        (void)world_step(c->w);
    world_host_set_job_us(c->servers[l].host, 500000, 500000); // of the snapshot that is due
    for (int i = 0; i < 20000 && q->take.image == NULL; i++)
        (void)world_step(c->w);
    assert_non_null(q->take.image);
    world_host_set_job_us(c->servers[l].host, 0, 0);
    cluster_start(c, down);
    for (int i = 0; i < 20000 && q->current.index == offered; i++)
        cluster_run(c, 1);
    cluster_run(c, 50); // between two heartbeats: none of them is missed
    assert_true(is_fetching(s));
    world_reset_links(c->w, s->host, NULL);
    if (!world_run_until(c->w, 5000, has_all, c))
        cluster_fail("latency", "server %u lacks entries after 5 s", down);
    cluster_settle(c, 20000);
    cluster_free(c);
}

// The sync of the whole file fails: a second one would succeed without its bytes on the disk.
static void fetch_without_sync(uint64_t seed)
{
    struct cluster *c = three_with_snapshots(seed, 0);
    unsigned down = (leader(c) + 1) % 3;
    struct server *s = &c->servers[down];
    struct vfs_faulty *disk = world_host_disk(s->host);
    leave_behind(c, down);
    cluster_start(c, down);
    for (int i = 0; i < 20000 && !is_fetching(s); i++)
        cluster_run(c, 1);
    assert_true(is_fetching(s));
    vfs_faulty_fail_path(disk, ".part");
    vfs_faulty_fail(disk, VFS_CALL_SYNC, 1, ERR_IO, false, false);
    for (int i = 0; i < 200000 && !s->q->raft.snapshot.installing; i++)
        (void)world_step(c->w);
    assert_true(s->q->raft.snapshot.installing);
    assert_int_equal(vfs_faulty_failed(disk), 1);
    char name[CHECKPOINT_NAME_BYTES], path[300];
    checkpoint_name(s->q->current.manifest.end_offset, s->q->current.manifest.epoch, "", name);
    (void)snprintf(path, sizeof path, "%s/%s", s->q->dir, name);
    struct slice there = vfs_faulty_peek(disk, path, false);
    assert_true(there.len > 0);
    if (!slice_equal(there, vfs_faulty_peek(disk, path, true)))
        cluster_fail("no-answer-before-durable", "a snapshot is installed that the disk does not have");
    vfs_faulty_heal(disk);
    cluster_settle(c, 20000);
    cluster_free(c);
}

static void a_fetched_snapshot_that_could_not_be_synced_is_fetched_anew(void **state)
{
    (void)state;
    for (uint64_t seed = 1310; seed < 1316; seed++)
        fetch_without_sync(seed);
}

// A voter that needs a snapshot has no room for it: the others go on to take theirs.
static void a_voter_without_room_does_not_keep_the_log_growing(void **state)
{
    (void)state;
    struct cluster *c = three_with_snapshots(1321, 0);
    unsigned down = (leader(c) + 1) % 3;
    struct vfs_faulty *disk = world_host_disk(c->servers[down].host);
    leave_behind(c, down);
    cluster_start(c, down);
    vfs_faulty_set_capacity(disk, vfs_faulty_used(disk));
    c->stops_allowed = true;
    log_offset end = c->servers[leader(c)].q->current.manifest.end_offset;
    for (int minute = 0; minute < 12; minute++) {
        commit_many(c, 2, 10000, 30000);
        assert_true(leader(c) != down);
    }
    if (c->servers[leader(c)].q->current.manifest.end_offset <= end)
        cluster_fail("descriptors-and-memory-bounded",
                     "no snapshot is taken since one voter cannot store one");
    vfs_faulty_set_capacity(disk, 0);
    cluster_settle(c, 60000);
    cluster_free(c);
}

// The disk of the leader has damaged the snapshot that it offers: whoever fetches it would begin again for
// ever.
static void a_snapshot_that_rotted_is_replaced(void **state)
{
    (void)state;
    struct cluster *c = three_with_snapshots(1320, 0);
    unsigned l = leader(c), down = (l + 1) % 3;
    leave_behind(c, down);
    char name[CHECKPOINT_NAME_BYTES], path[300];
    const struct manifest *m = &c->servers[l].q->current.manifest;
    log_offset end = m->end_offset;
    checkpoint_name(m->end_offset, m->epoch, "", name);
    (void)snprintf(path, sizeof path, "%s/%s", c->servers[l].q->dir, name);
    assert_int_equal(vfs_faulty_corrupt(world_host_disk(c->servers[l].host), path, m->size / 2, 0x10), 0);
    cluster_start(c, down);
    for (int i = 0; i < 20; i++) {
        assert_int_equal(cluster_propose_bytes(c, 10), 0); // less than a snapshot is made for
        cluster_run(c, 100);
    }
    if (c->servers[down].q->current.manifest.end_offset <= end)
        cluster_fail("liveness", "server %u gets a damaged snapshot again and again", down);
    cluster_settle(c, 20000);
    cluster_free(c);
}

// It writes a snapshot of its own, slowly, and comes back so far behind that the leader offers one.
static void rule_13_nothing_is_installed_while_a_snapshot_is_taken(void **state)
{
    (void)state;
    struct cluster *c = three_with_snapshots(1303, 0);
    unsigned slow = (leader(c) + 1) % 3;
    struct server *s = &c->servers[slow];
    assert_int_equal(cluster_propose_bytes(c, 30000), 0);
    for (int i = 0; i < 20000 && (s->q->bytes_since_snapshot < 30000 || s->q->log_store->busy); i++)
        (void)world_step(c->w);
    world_host_set_job_us(s->host, 30000000, 30000000); // the next tick asks for a snapshot: it takes 30 s
    for (int i = 0; i < 20000 && s->q->take.image == NULL; i++)
        (void)world_step(c->w);
    assert_non_null(s->q->take.image);
    world_host_set_job_us(s->host, 0, 0);
    world_cut_all(c->w, s->host, true);
    for (int i = 0; i < 140; i++) {
        (void)cluster_propose_bytes(c, 30000);
        cluster_run(c, 20);
    }
    cluster_run(c, 2000);
    world_reset_links(c->w, s->host, NULL); // what was under way must not arrive
    world_heal(c->w);
    for (int i = 0; i < 15000; i++) {
        cluster_run(c, 1);
        if (s->q->raft.legacy.snapshot_taking && s->q->raft.snapshot.installing)
            cluster_fail("process-lives", "a snapshot is installed while one is taken");
    }
    cluster_run(c, 40000);
    cluster_settle(c, 30000);
    cluster_free(c);
}

// The answer to an installed snapshot means that the log on disk goes on from it.
static void rule_14_an_install_is_answered_once_the_log_is_reset_on_disk(void **state)
{
    (void)state;
    struct cluster *c = three_with_snapshots(1401, 0);
    unsigned down = (leader(c) + 1) % 3;
    struct server *s = &c->servers[down];
    leave_behind(c, down);
    cluster_start(c, down);
    for (int i = 0; i < 200000 && !s->q->raft.snapshot.installing; i++)
        (void)world_step(c->w);
    assert_true(s->q->raft.snapshot.installing);
    raft_index index = s->q->current.index;
    vfs_faulty_fail_path(world_host_disk(s->host),
                         ".log"); // the reset waits for space, everything else goes on
    vfs_faulty_fail(world_host_disk(s->host), VFS_CALL_UNLINK, 1, ERR_NOSPACE, true, false);
    world_run(c->w, 3000);
    raft_index match = 0;
    (void)raft_match_index(&c->servers[leader(c)].q->raft, s->q->self, &match);
    assert_true(s->q->log_store->busy);
    if (match >= index || !s->q->raft.snapshot.installing)
        cluster_fail("no-answer-before-durable", "server %u: an install is answered before it is on disk",
                     down);
    vfs_faulty_heal(world_host_disk(s->host));
    cluster_settle(c, 20000);
    cluster_free(c);
}

// ---- 15, 16
// --------------------------------------------------------------------------------------------------
static void rule_15_snapshots_come_by_bytes_and_keep_some_entries(void **state)
{
    (void)state;
    struct cluster *c = three(1501, 4000);
    struct quorum *q = c->servers[leader(c)].q;
    unsigned taken = 0;
    raft_index last = q->current.index;
    for (int i = 0; i < 100; i++) {
        commit_many(c, 1, 100, 110);
        if (q->current.index == last)
            continue;
        last = q->current.index;
        taken++;
        if (q->raft.trail.offset >= q->raft.trail.snapshot.index)
            cluster_fail("snapshot-keeps-entries", "no entry is kept before the snapshot");
    }
    assert_true(taken >= 2);
    if (taken > 8)
        cluster_fail("snapshots-are-rare", "%u snapshots of 100 entries", taken);
    cluster_free(c);
}

// Writing it takes longer than a tick: no second one is due with it.
static void rule_15_a_slow_snapshot_is_followed_by_no_other(void **state)
{
    (void)state;
    struct cluster *c = three(1503, 4000);
    struct server *s = &c->servers[leader(c)];
    unsigned taken = 0;
    log_offset last = s->q->current.manifest.end_offset;
    world_host_set_job_us(s->host, 150000, 250000);
    for (int i = 0; i < 40; i++) {
        commit_many(c, 1, 300, 700);
        taken += s->q->current.manifest.end_offset != last;
        last = s->q->current.manifest.end_offset;
    }
    assert_true(taken >= 1);
    if (taken > 4)
        cluster_fail("snapshots-are-rare", "%u snapshots of 40 entries", taken);
    cluster_free(c);
}

static void rule_16_a_snapshot_is_offered_once_it_is_written(void **state)
{
    (void)state;
    struct cluster *c = three(1601, 4000);
    unsigned l = leader(c);
    struct quorum *q = c->servers[l].q;
    unsigned seen = 0;
    world_host_set_disk_us(c->servers[l].host, 50000, 90000);
    for (int i = 0; i < 2000; i++) {
        if (i % 20 == 0)
            (void)cluster_propose_bytes(c, 100);
        world_run(c->w, 10);
        seen += q->raft.legacy.snapshot_taking;
        if (q->current.index != q->raft.trail.snapshot.index && !q->raft.snapshot.installing)
            cluster_fail("offered-is-written", "a snapshot is offered that is not written");
    }
    assert_true(seen > 0);
    cluster_free(c);
}

// Proposals go on while a snapshot is written: it holds the image of its index all the same.
static void rule_15_a_snapshot_holds_the_image_of_its_index(void **state)
{
    (void)state;
    struct cluster *c = three(1502, 4000);
    for (unsigned i = 0; i < 3; i++)
        world_host_set_disk_us(c->servers[i].host, 20000, 60000);
    for (int i = 0; i < 200; i++) {
        (void)cluster_propose_bytes(c, 100);
        cluster_run(c, 10); // compares each snapshot with a replay
    }
    cluster_settle(c, 20000);
    cluster_free(c);
}

// ---- 17
// ------------------------------------------------------------------------------------------------------
// Entries that were loaded at a start are given back one by one once a snapshot holds them.
static void rule_17_loaded_entries_are_given_back(void **state)
{
    (void)state;
    struct cluster *c =
        running(1701, &(struct cluster_opts){.voters = 1, .dynamic = true, .trailing_bytes = 100000});
    commit_many(c, 100, 30000, 10);
    cluster_crash(c, 0, false);
    c->opts.snapshot_bytes = 100000;
    cluster_start(c, 0);
    assert_true(cluster_wait_active(c, 5000));
    struct quorum *q = c->servers[0].q;
    for (int i = 0; i < 200 && q->current.manifest.end_offset == 0; i++)
        commit_many(c, 1, 1000, 100);
    assert_true(q->current.manifest.end_offset > 0);
    cluster_run(c, 1000);
    // The image holds the 3 MB once; the library must not hold them as well.
    uint64_t bytes = world_host_memory(c->servers[0].host);
    if (bytes > 4500000)
        cluster_fail("descriptors-and-memory-bounded", "%llu bytes are held", (unsigned long long)bytes);
    cluster_free(c);
}

// ---- 20 to 25
// --------------------------------------------------------------------------------------------------
// A leader that is cut off loses what it proposed: whoever waits for it is told so.
static void a_proposal_of_a_lost_leadership_is_not_acknowledged(void **state)
{
    (void)state;
    struct cluster *c = three(2001, 0);
    unsigned old = leader(c);
    size_t acked = c->acked_count;
    world_cut_all(c->w, c->servers[old].host, true);
    assert_int_equal(cluster_propose(c), 0);
    cluster_run(c, 5000);
    if (c->acked_count != acked)
        cluster_fail("no-answer-before-commit", "a proposal is acknowledged that only one member has");
    assert_int_equal(c->unknown, 1);
    cluster_settle(c, 20000);
    cluster_free(c);
}

// A follower without space acknowledges nothing, and writes it all once there is space.
static void rule_22_a_follower_without_space_waits(void **state)
{
    (void)state;
    struct cluster *c = three(2201, 0);
    unsigned full = (leader(c) + 1) % 3;
    struct server *s = &c->servers[full];
    struct vfs_faulty *disk = world_host_disk(s->host);
    commit_many(c, 1, 100, 100);
    vfs_faulty_set_capacity(disk, vfs_faulty_used(disk) + 10);
    for (int i = 0; i < 200; i++) { // past what was reserved ahead
        (void)cluster_propose_bytes(c, 30000);
        cluster_run(c, 20);
    }
    assert_int_equal(atomic_load(&s->q->log_store->waiting_space), 1);
    vfs_faulty_set_capacity(disk, 0);
    cluster_settle(c, 30000);
    cluster_crash(c, full, true);
    cluster_start(c, full);
    assert_int_equal(s->create_err, 0);
    cluster_settle(c, 20000);
    cluster_free(c);
}

// ... and one that is told to stop meanwhile does not wait for the space.
static void rule_22_a_member_without_space_stops(void **state)
{
    (void)state;
    struct cluster *c = three(2202, 0);
    unsigned full = (leader(c) + 1) % 3;
    struct server *s = &c->servers[full];
    struct vfs_faulty *disk = world_host_disk(s->host);
    vfs_faulty_set_capacity(disk, vfs_faulty_used(disk) + 10);
    for (int i = 0; i < 200; i++) {
        (void)cluster_propose_bytes(c, 30000);
        cluster_run(c, 20);
    }
    assert_int_equal(atomic_load(&s->q->log_store->waiting_space), 1);
    cluster_stop(c, full);
    vfs_faulty_set_capacity(disk, 0);
    cluster_start(c, full);
    assert_int_equal(s->create_err, 0);
    cluster_settle(c, 30000);
    cluster_free(c);
}

// Which disk a voter first came with has to be written down. Without space it waits outside; nobody stops.
static void rule_22_a_voter_without_space_meets_another_one_later(void **state)
{
    (void)state;
    struct cluster *c = cluster_new(2203, &(struct cluster_opts){.voters = 3});
    cluster_start(c, 0);
    cluster_start(c, 1);
    assert_true(cluster_wait_active(c, 20000));
    cluster_run(c, 1000);
    for (unsigned i = 0; i < 2; i++) {
        struct vfs_faulty *disk = world_host_disk(c->servers[i].host);
        vfs_faulty_set_capacity(disk, vfs_faulty_used(disk));
    }
    cluster_start(c, 2);
    cluster_run(c, 5000);
    for (unsigned i = 0; i < 2; i++)
        vfs_faulty_set_capacity(world_host_disk(c->servers[i].host), 0);
    cluster_settle(c, 30000);
    cluster_free(c);
}

// What a member holds after an orderly stop does not depend on what was under way.
static uint64_t left_after_stop(uint64_t seed, bool follower, bool append, bool snapshot, bool behind)
{
    struct cluster *c = three(seed, snapshot ? 4000 : 0);
    unsigned l = leader(c), who = follower ? (l + 1) % 3 : l;
    struct server *s = &c->servers[who];
    if (behind) { // it gets many entries in one message
        cluster_crash(c, who, false);
        assert_true(cluster_commit(c, 50, 2000));
        cluster_start(c, who);
        cluster_run(c, 2000);
    }
    if (append) {
        world_host_set_disk_us(s->host, 50000, 90000);
        for (int i = 0; i < 5; i++)
            (void)cluster_propose(c);
        cluster_run(c, 10);
    }
    for (int i = 0; snapshot && i < 2000 && s->q->take.request == NULL; i++) {
        world_host_set_disk_us(s->host, 100000, 150000);
        if (i % 40 == 0)
            (void)cluster_propose(c);
        cluster_run(c, 10);
    }
    if (snapshot)
        assert_non_null(s->q->take.request);
    cluster_stop(c, who);
    uint64_t left = s->memory_left;
    cluster_free(c);
    return left;
}

static void rule_25_a_stop_gives_back_what_was_under_way(void **state)
{
    (void)state;
    uint64_t idle = left_after_stop(2501, false, false, false, false);
    for (int what = 0; what < 5; what++) {
        uint64_t left = left_after_stop(2502 + (uint64_t)what, what & 1 || what == 4, what < 2,
                                        what == 2 || what == 3, what == 4);
        if (left != idle)
            cluster_fail("descriptors-and-memory-bounded", "case %d: %llu bytes are left instead of %llu",
                         what, (unsigned long long)left, (unsigned long long)idle);
    }
}

// The files that a snapshot makes superfluous are removed by jobs of their own: the stop waits for them, too.
static void a_stop_waits_for_the_removal_of_old_snapshots(void **state)
{
    (void)state;
    uint64_t idle = left_after_stop(2510, false, false, false, false);
    struct cluster *c = running(2511, &(struct cluster_opts){.voters = 1,
                                                             .dynamic = true,
                                                             .snapshot_bytes = 2000,
                                                             .segment_bytes = 1000,
                                                             .retention_bytes = 1});
    struct server *s = &c->servers[0];
    for (int i = 0; i < 400 && s->q->close_waits == 0; i++) {
        (void)cluster_propose_bytes(c, 200);
        for (int k = 0; k < 50 && s->q->close_waits == 0; k++)
            (void)world_step(c->w);
    }
    assert_int_equal(s->q->close_waits, 1);
    cluster_stop(c, 0);
    if (s->memory_left != idle)
        cluster_fail("descriptors-and-memory-bounded", "%llu bytes are left instead of %llu",
                     (unsigned long long)s->memory_left, (unsigned long long)idle);
    cluster_free(c);
}

// ---- replaced disks, old leaders
// --------------------------------------------------------------------------------
// A voter of a static quorum comes back on an empty disk: another one leads, because the old leader counts on
// what that voter had.
static void a_voter_on_a_replaced_disk_gets_everything_again(void **state)
{
    (void)state;
    struct cluster *c = running(3001, &(struct cluster_opts){.voters = 3});
    assert_true(cluster_commit(c, 20, 2000));
    unsigned replaced = (leader(c) + 1) % 3;
    struct server *s = &c->servers[replaced];
    cluster_crash(c, replaced, false);
    struct vfs *fs = vfs_faulty_fs(world_host_disk(s->host));
    assert_int_equal(fs->ops->rename(fs, "data", "old"), 0);
    s->formatted = false;
    s->directory.b[0] ^= 0x55;
    s->term = 0;
    s->disk_replaced = true;
    cluster_start(c, replaced);
    assert_int_equal(s->create_err, 0);
    cluster_settle(c, 20000);
    cluster_free(c);
}

// It votes for `candidate` in a new term, and hears no more of it.
static void vote_for(struct cluster *c, unsigned voter, unsigned candidate)
{
    struct quorum *q = c->servers[voter].q;
    struct raft_message m = {.type = RAFT_REQUEST_VOTE};
    m.request_vote = (struct raft_request_vote){.version = 2,
                                                .term = q->raft.current_term + 1,
                                                .candidate_id = c->servers[candidate].q->self,
                                                .last_log_index = raft_last_index(&q->raft) + 1,
                                                .last_log_term = q->raft.current_term,
                                                .disrupt_leader = true};
    struct rope frame;
    rope_init(&frame);
    wire_put_small(&frame, &m);
    world_cut(c->w, c->servers[voter].host, c->servers[candidate].host, true);
    assert_int_equal(feed_of(c, voter, candidate, &frame), 0);
    assert_int_equal(q->raft.voted_for, c->servers[candidate].q->self);
}

// From its vote for another one on it knows no leader until it hears one.
static void a_follower_names_no_leader_of_an_older_term(void **state)
{
    (void)state;
    struct cluster *c = three(3101, 0);
    unsigned old = leader(c), voter = (old + 2) % 3;
    struct quorum *q = c->servers[voter].q;
    vote_for(c, voter, (old + 1) % 3);
    if (quorum_leader(q) != -1)
        cluster_fail("one-leader-per-term", "node %d is named in a term that it does not lead",
                     (int)quorum_leader(q));
    cluster_free(c);
}

// Whom it voted for may lead by now: it does not stand because the process of the leader before dies.
static void nobody_stands_for_the_end_of_an_older_leader(void **state)
{
    (void)state;
    struct cluster *c = three(3102, 0);
    unsigned old = leader(c), voter = (old + 2) % 3;
    struct quorum *q = c->servers[voter].q;
    vote_for(c, voter, (old + 1) % 3);
    raft_term term = q->raft.current_term;
    cluster_crash(c, old, false);
    cluster_run(c, 300); // two ranks and a dial; an election timeout takes a second
    if (q->raft.current_term != term)
        cluster_fail("successors-follow-a-leader", "server %u stands in term %llu", voter,
                     q->raft.current_term);
    cluster_free(c);
}

TEST_GROUP("repairs")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rule_9_entries_from_before_our_snapshot_are_taken_as_matching),
        cmocka_unit_test(rule_10_a_member_without_a_vote_forgets_a_silent_leader),
        cmocka_unit_test(rule_11_the_longer_log_is_elected_from_a_lower_term),
        cmocka_unit_test(rule_11_all_parts_of_a_message_are_sent),
        cmocka_unit_test(rule_11_a_candidate_asks_before_each_new_term),
        cmocka_unit_test(rule_13_a_repeated_offer_does_not_disturb_the_fetch),
        cmocka_unit_test(rule_13_a_fetch_ends_with_its_connection_and_begins_again),
        cmocka_unit_test(rule_13_a_fetch_that_a_newer_snapshot_overtook_begins_again),
        cmocka_unit_test(a_fetched_snapshot_that_could_not_be_synced_is_fetched_anew),
        cmocka_unit_test(a_voter_without_room_does_not_keep_the_log_growing),
        cmocka_unit_test(a_snapshot_that_rotted_is_replaced),
        cmocka_unit_test(rule_13_nothing_is_installed_while_a_snapshot_is_taken),
        cmocka_unit_test(rule_14_an_install_is_answered_once_the_log_is_reset_on_disk),
        cmocka_unit_test(rule_15_snapshots_come_by_bytes_and_keep_some_entries),
        cmocka_unit_test(rule_15_a_snapshot_holds_the_image_of_its_index),
        cmocka_unit_test(rule_15_a_slow_snapshot_is_followed_by_no_other),
        cmocka_unit_test(rule_16_a_snapshot_is_offered_once_it_is_written),
        cmocka_unit_test(rule_17_loaded_entries_are_given_back),
        cmocka_unit_test(a_proposal_of_a_lost_leadership_is_not_acknowledged),
        cmocka_unit_test(rule_22_a_follower_without_space_waits),
        cmocka_unit_test(rule_22_a_member_without_space_stops),
        cmocka_unit_test(rule_22_a_voter_without_space_meets_another_one_later),
        cmocka_unit_test(rule_25_a_stop_gives_back_what_was_under_way),
        cmocka_unit_test(a_stop_waits_for_the_removal_of_old_snapshots),
        cmocka_unit_test(a_voter_on_a_replaced_disk_gets_everything_again),
        cmocka_unit_test(a_follower_names_no_leader_of_an_older_term),
        cmocka_unit_test(nobody_stands_for_the_end_of_an_older_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
