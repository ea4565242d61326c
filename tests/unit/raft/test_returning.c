// SPDX-License-Identifier: Apache-2.0
// Voters that return with a damaged, replaced or older disk: they get the log again, and elect nobody who
// lacks part of it.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/record/batch.h"
#include "raft/quorum_impl.h"
#include "tests/unit/raft/cluster.h"
#include "tests/unit/test_group.h"

#define FILES_MAX 64
#define NAME_BYTES 160

static struct vfs_faulty *disk(const struct cluster *c, unsigned i)
{
    return world_host_disk(c->servers[i].host);
}

static struct cluster *running(uint64_t seed, struct cluster_opts opts)
{
    struct cluster *c = cluster_new(seed, &opts);
    cluster_start_all(c);
    for (unsigned round = 0; round < 4; round++) {
        assert_true(cluster_commit(c, 8, 10000));
        cluster_run(c, 300);
    }
    cluster_settle(c, 10000);
    return c;
}

static unsigned follower(const struct cluster *c, unsigned n)
{
    return ((unsigned)cluster_active(c) + n) % c->opts.voters;
}

// The checkers must not hold it to the term and vote that it has lost.
static void start_forgetful(struct cluster *c, unsigned i)
{
    c->servers[i].kept = (struct quorum_state){.voted = -1};
    c->servers[i].term = 0;
    cluster_start(c, i);
    if (c->servers[i].create_err)
        fail_msg("%s", c->servers[i].why.text);
}

// The others elect a leader only with its vote.
static void expect_healed(struct cluster *c, unsigned i)
{
    cluster_settle(c, 20000);
    assert_int_equal(c->servers[i].q->state.lost, LOST_NOTHING);
    unsigned other =
        (unsigned)cluster_active(c) != i ? (unsigned)cluster_active(c) : (i + 1) % c->opts.voters;
    cluster_crash(c, other, false);
    if (c->opts.voters == 2)
        cluster_start(c, other);
    assert_true(cluster_wait_active(c, 20000));
    assert_true(cluster_commit(c, 2, 10000));
    cluster_run(c, 500);
    cluster_check_acked(c, i);
    cluster_free(c);
}

// ---- damage ----
struct files {
    char paths[FILES_MAX][NAME_BYTES];
    unsigned count;
    const char *part; // of the names that are wanted
};

static void collect(void *data, const char *name)
{
    struct files *f = data;
    if (strstr(name, f->part) && f->count < FILES_MAX)
        (void)snprintf(f->paths[f->count++], NAME_BYTES, CLUSTER_DIR "/%s", name);
}

static struct files files_of(const struct cluster *c, unsigned i, const char *part)
{
    struct files f = {.part = part};
    vfs_faulty_peek_names(disk(c, i), CLUSTER_DIR, false, collect, &f);
    return f;
}

enum harm { FLIP, SHORTEN, DELETE, HARMS };

static void harm(struct cluster *c, unsigned i, const char *path, enum harm how)
{
    struct slice file = vfs_faulty_peek(disk(c, i), path, false);
    if (how == FLIP && file.len > 0)
        assert_int_equal(vfs_faulty_corrupt(disk(c, i), path, file.len / 2, 4), 0);
    else
        vfs_faulty_replace(disk(c, i), path, how == DELETE ? SLICE_NULL : slice_of(file.data, file.len / 2));
}

static void harm_all(struct cluster *c, unsigned i, const char *part, enum harm how)
{
    struct files f = files_of(c, i, part);
    assert_true(f.count > 0);
    for (unsigned k = 0; k < f.count; k++)
        harm(c, i, f.paths[k], how);
}

static void a_start_without_enough_descriptors_finds_no_damage(void **state)
{
    struct cluster *c = running(1, (struct cluster_opts){.voters = 3, .segment_bytes = 1000});
    unsigned i = follower(c, 1);
    cluster_crash(c, i, false);
    for (unsigned max = 1; max == 1 || c->servers[i].create_err; max++) {
        if (max > 1)
            world_crash(c->servers[i].host, false);
        vfs_faulty_set_open_max(disk(c, i), max);
        cluster_start(c, i);
        assert_int_equal(files_of(c, i, ".damaged").count, 0);
        assert_true(max < FILES_MAX);
    }
    vfs_faulty_set_open_max(disk(c, i), 0);
    assert_int_equal(c->servers[i].q->state.lost, LOST_NOTHING);
    expect_healed(c, i);
}

static void a_file_of_another_user_is_not_taken_for_damage(void **state)
{
    struct cluster *c = running(1, (struct cluster_opts){.voters = 3});
    unsigned i = follower(c, 1);
    cluster_crash(c, i, false);
    vfs_faulty_fail_path(disk(c, i), "quorum-state");
    vfs_faulty_fail(disk(c, i), VFS_CALL_OPEN, 1, ERR_IO, true, false);
    cluster_start(c, i);
    assert_int_equal(c->servers[i].create_err, ERR_IO);
    world_crash(c->servers[i].host, false);
    vfs_faulty_heal(disk(c, i));
    cluster_start(c, i);
    assert_int_equal(c->servers[i].q->state.lost, LOST_NOTHING);
    expect_healed(c, i);
}

static void a_voter_heals_whatever_kind_of_file_is_damaged(void **state)
{
    static const char *const parts[] = {".log",      ".checkpoint",     ".raftindex", "quorum-state",
                                        "raft-mark", "raft-last-known", "0000"};
    uint64_t seed = 0;
    for (size_t part = 0; part < sizeof parts / sizeof *parts; part++) {
        for (unsigned shape = 0; shape < 4 * HARMS; shape++) {
            struct cluster *c = running(++seed, (struct cluster_opts){.voters = 3,
                                                                      .dynamic = shape & 1,
                                                                      .snapshot_bytes = shape & 2 ? 2000 : 0,
                                                                      .segment_bytes = 1000,
                                                                      .retention_bytes = 1});
            unsigned i = follower(c, (unsigned)seed);
            cluster_stop(c, i);
            if (files_of(c, i, parts[part]).count > 0) // a young static quorum has no snapshot
                harm_all(c, i, parts[part], (enum harm)(shape / 4));
            start_forgetful(c, i);
            expect_healed(c, i);
        }
    }
}

static void damaged_files_are_kept(void **state)
{
    struct cluster *c = running(1, (struct cluster_opts){.voters = 3});
    log_offset end = quorum_log_end(c->servers[0].q);
    cluster_stop(c, 0);
    size_t size = vfs_faulty_peek(disk(c, 0), files_of(c, 0, ".log").paths[0], false).len;
    harm_all(c, 0, ".log", FLIP);
    cluster_start(c, 0);
    assert_int_equal(vfs_faulty_peek(disk(c, 0), files_of(c, 0, ".damaged").paths[0], true).len, size);
    assert_in_range(quorum_log_end(c->servers[0].q), 1, end - 1);
    expect_healed(c, 0);
}

// With that epoch, its log would beat all others in an election.
static void a_batch_whose_epoch_has_risen_is_set_aside(void **state)
{
    for (unsigned from_end = 0; from_end < 3; from_end++) {
        struct cluster *c = running(1, (struct cluster_opts){.voters = 3});
        unsigned i = follower(c, 1);
        const struct mlog *m = c->servers[i].q->log_store;
        struct mlog_entry bad = *mlog_entry_at(m, mlog_last_index(m) - from_end);
        cluster_crash(c, i, false);
        assert_int_equal(vfs_faulty_corrupt(disk(c, i), files_of(c, i, ".log").paths[0],
                                            bad.pos + BATCH_OVERHEAD_BYTES, 8),
                         0);
        start_forgetful(c, i);
        assert_int_equal(quorum_log_end(c->servers[i].q), bad.offset);
        assert_int_equal(mlog_last_epoch(c->servers[i].q->log_store), bad.epoch);
        expect_healed(c, i);
    }
}

static void a_crash_during_the_salvage_loses_no_restriction(void **state)
{
    for (uint64_t call = 1;; call++) {
        struct cluster *c =
            running(2, (struct cluster_opts){.voters = 3, .dynamic = true, .segment_bytes = 2000});
        unsigned i = follower(c, 1);
        cluster_stop(c, i);
        harm_all(c, i, ".log", FLIP);
        world_crash_at_call(c->servers[i].host, call, true);
        cluster_start(c, i);
        if (c->servers[i].q) {
            cluster_free(c);
            return;
        }
        cluster_start(c, i);
        assert_int_equal(c->servers[i].create_err, 0);
        assert_int_equal(c->servers[i].q->state.lost, LOST_LOG);
        expect_healed(c, i);
    }
}

static void one_of_two_voters_heals(void **state)
{
    for (unsigned n = 0; n < 4; n++) {
        struct cluster *c = running(3, (struct cluster_opts){.voters = 2, .dynamic = true});
        unsigned i = follower(c, n);
        cluster_crash(c, i, false);
        cluster_run(c, 5000);
        harm_all(c, i, n < 2 ? ".log" : "quorum-state", FLIP);
        start_forgetful(c, i);
        expect_healed(c, i);
    }
}

// The last server is added to the others. Returns its disk from before that.
static struct world_disk *add_last(struct cluster *c)
{
    unsigned i = c->opts.servers - 1;
    cluster_start(c, i);
    struct world_disk *before = world_disk_save(c->servers[i].host);
    cluster_add(c, i);
    assert_true(cluster_wait_change(c, 1, 20000));
    assert_true(cluster_commit(c, 4, 10000));
    cluster_settle(c, 10000);
    c->opts.voters++;
    return before;
}

// Its log does not name it, and the other voter can win no election without it.
static void one_of_two_voters_heals_from_before_its_own_addition(void **state)
{
    struct cluster *c = running(3, (struct cluster_opts){.voters = 1, .servers = 2, .dynamic = true});
    world_disk_free(c->w, add_last(c));
    cluster_crash(c, 1, false);
    cluster_run(c, 5000);
    assert_int_equal(vfs_faulty_corrupt(disk(c, 1), files_of(c, 1, ".log").paths[0], 1500, 1), 0);
    start_forgetful(c, 1);
    assert_null(voter_set_find(quorum__voters(c->servers[1].q), c->servers[1].q->self));
    expect_healed(c, 1);
}

static void a_disk_from_before_its_addition_elects_no_lagging_voter(void **state)
{
    for (uint64_t seed = 10; seed < 20; seed++) {
        struct cluster *c = running(seed, (struct cluster_opts){.voters = 2, .servers = 3, .dynamic = true});
        struct world_disk *before = add_last(c);
        unsigned leader = follower(c, 0);
        assert_true(leader < 2);
        cluster_crash(c, 1 - leader, false);
        assert_true(cluster_commit(c, 5, 10000));
        cluster_crash(c, 2, false);
        cluster_crash(c, leader, false);
        world_disk_restore(c->servers[2].host, before);
        world_disk_free(c->w, before);
        cluster_start(c, 1 - leader);
        start_forgetful(c, 2);
        assert_false(cluster_wait_active(c, 20000));
        cluster_start(c, leader);
        assert_true(cluster_wait_active(c, 20000));
        assert_int_equal(cluster_active(c), leader);
        expect_healed(c, 2);
    }
}

// The intact start of its log names no other voter.
static void the_first_voter_does_not_lead_alone_again(void **state)
{
    struct cluster *c = running(4, (struct cluster_opts){.voters = 1, .servers = 3, .dynamic = true});
    for (unsigned i = 1; i < 3; i++) {
        cluster_start(c, i);
        cluster_add(c, i);
        assert_true(cluster_wait_change(c, i, 20000));
    }
    cluster_settle(c, 10000);
    for (unsigned i = 0; i < 3; i++)
        cluster_crash(c, i, false);
    assert_int_equal(vfs_faulty_corrupt(disk(c, 0), files_of(c, 0, ".log").paths[0], 1500, 1), 0);
    cluster_start(c, 0);
    assert_int_equal(voter_set_voters(quorum__voters(c->servers[0].q)), 1);
    assert_false(cluster_wait_active(c, 10000));
    cluster_start(c, 1);
    cluster_start(c, 2);
    c->opts.voters = 3;
    expect_healed(c, 0);
}

static void an_upgraded_quorum_heals_without_its_list_of_voters(void **state)
{
    struct cluster *c = running(5, (struct cluster_opts){.voters = 3});
    cluster_upgrade(c);
    assert_true(cluster_wait_change(c, 1, 20000));
    cluster_run(c, 2000);
    unsigned i = follower(c, 1);
    cluster_stop(c, i);
    harm_all(c, i, ".checkpoint", FLIP);
    c->servers[i].unlisted = true;
    start_forgetful(c, i);
    expect_healed(c, i);
}

// It would wait for ever for the terms of voters that it cannot name.
static void a_voter_without_its_vote_and_its_voters_asks_to_be_replaced(void **state)
{
    struct cluster *c = running(6, (struct cluster_opts){.voters = 3, .dynamic = true});
    unsigned i = follower(c, 1);
    cluster_stop(c, i);
    harm_all(c, i, ".checkpoint", FLIP);
    harm_all(c, i, "quorum-state", FLIP);
    start_forgetful(c, i);
    cluster_crash(c, i, false);
    harm_all(c, i, "raft-last-known", FLIP);
    cluster_start(c, i);
    assert_int_equal(c->servers[i].create_err, ERR_CORRUPT);
    assert_non_null(strstr(c->servers[i].why.text, "Replace a controller"));
    cluster_free(c);
}

// ---- elections ----
struct trio {
    struct cluster *c;
    unsigned leader, forgetful, lagging;
};

enum loss { DAMAGED, STATE_DAMAGED, REPLACED, OLDER };

// Only `leader` is left with the last commits, and only `leader` still runs.
static struct trio lose_commits(uint64_t seed, enum loss how)
{
    struct cluster *c = running(seed, (struct cluster_opts){.voters = 3});
    struct trio t = {c, follower(c, 0), follower(c, 1), follower(c, 2)};
    struct server *s = &c->servers[t.forgetful];
    struct world_disk *older = world_disk_save(s->host);
    cluster_crash(c, t.lagging, false);
    assert_true(cluster_commit(c, 5, 10000));
    cluster_run(c, 200);
    cluster_crash(c, t.forgetful, false);
    if (how == OLDER)
        world_disk_restore(s->host, older);
    if (how == DAMAGED || how == STATE_DAMAGED)
        harm_all(c, t.forgetful, ".log", FLIP);
    if (how == STATE_DAMAGED)
        harm_all(c, t.forgetful, "quorum-state", FLIP);
    if (how == REPLACED) {
        world_disk_wipe(s->host);
        s->formatted = false;
        s->directory.b[0] ^= 0x55;
        s->disk_replaced = true;
    }
    world_disk_free(c->w, older);
    return t;
}

static void a_voter_that_knows_of_its_loss_elects_no_lagging_one(void **state)
{
    for (enum loss how = DAMAGED; how <= REPLACED; how++) {
        struct trio t = lose_commits(6, how);
        cluster_crash(t.c, t.leader, false);
        cluster_start(t.c, t.lagging);
        start_forgetful(t.c, t.forgetful);
        assert_false(cluster_wait_active(t.c, 20000));
        cluster_crash(t.c, t.forgetful, true);
        cluster_start(t.c, t.forgetful);
        assert_false(cluster_wait_active(t.c, 20000));
        cluster_start(t.c, t.leader);
        expect_healed(t.c, t.forgetful);
    }
}

static void an_older_disk_votes_for_the_longest_log_in_sight(void **state)
{
    for (uint64_t seed = 10; seed < 20; seed++) {
        struct trio t = lose_commits(seed, OLDER);
        cluster_crash(t.c, t.leader, false);
        cluster_start(t.c, t.lagging);
        start_forgetful(t.c, t.forgetful);
        cluster_start(t.c, t.leader);
        assert_true(cluster_wait_active(t.c, 20000));
        assert_int_equal(cluster_active(t.c), t.leader);
        expect_healed(t.c, t.forgetful);
    }
}

static bool has_heard_a_leader(void *server)
{
    return ((struct server *)server)->q->heard_term != 0;
}

static void an_older_disk_insists_on_the_commits_that_it_has_heard_of(void **state)
{
    struct trio t = lose_commits(7, OLDER);
    start_forgetful(t.c, t.forgetful);
    assert_true(world_run_until(t.c->w, 900, has_heard_a_leader, &t.c->servers[t.forgetful]));
    cluster_crash(t.c, t.leader, false);
    cluster_start(t.c, t.lagging);
    assert_false(cluster_wait_active(t.c, 20000));
    cluster_start(t.c, t.leader);
    expect_healed(t.c, t.forgetful);
}

static void an_older_disk_gets_the_log_from_the_same_leader(void **state)
{
    struct trio t = lose_commits(8, OLDER);
    cluster_start(t.c, t.lagging);
    cluster_run(t.c, 500);
    start_forgetful(t.c, t.forgetful);
    expect_healed(t.c, t.forgetful);
}

// It may have elected a successor whom the old leader has not heard of.
static void a_voter_that_lost_its_vote_does_not_follow_an_old_leader(void **state)
{
    struct cluster *c = running(9, (struct cluster_opts){.voters = 3, .dynamic = true});
    unsigned old = follower(c, 0), a = follower(c, 1), b = follower(c, 2);
    world_cut_all(c->w, c->servers[old].host, true);
    world_pause(c->servers[old].host);
    cluster_run(c, 8000);
    unsigned i = c->servers[a].active ? b : a, successor = a + b - i;
    leader_epoch term = c->servers[successor].term;
    assert_true(c->servers[successor].active);
    cluster_crash(c, i, false);
    cluster_crash(c, successor, false);
    harm_all(c, i, "quorum-state", DELETE);
    harm_all(c, i, ".log", FLIP);
    start_forgetful(c, i);
    world_cut_all(c->w, c->servers[old].host, false);
    world_resume(c->servers[old].host);
    cluster_run(c, 10000);
    assert_int_equal(c->servers[i].q->state.lost, LOST_VOTE);
    assert_int_equal(c->servers[i].q->heard_term, 0);
    cluster_start(c, successor);
    cluster_run(c, 500);
    assert_true(c->servers[i].q->state.term >= term && c->servers[i].q->state.voted >= 0);
    expect_healed(c, i);
}

// It needs the term of a former voter, to which neither its empty log nor the leader's connects it.
static void a_removed_voter_that_lost_its_vote_and_its_log_can_be_added_again(void **state)
{
    struct cluster *c = running(10, (struct cluster_opts){.voters = 3, .dynamic = true});
    unsigned i = follower(c, 1), other = follower(c, 2);
    cluster_stop(c, i);
    cluster_remove(c, i);
    assert_true(cluster_wait_change(c, 1, 20000));
    cluster_remove(c, other);
    assert_true(cluster_wait_change(c, 2, 20000));
    cluster_stop(c, other);
    harm_all(c, i, ".checkpoint", FLIP);
    harm_all(c, i, "quorum-state", FLIP);
    start_forgetful(c, i);
    cluster_run(c, 2000);
    assert_int_equal(c->servers[i].q->state.lost, LOST_VOTE);
    cluster_start(c, other);
    cluster_add(c, i);
    assert_true(cluster_wait_change(c, 3, 20000));
    assert_int_equal(c->change_err, 0);
    cluster_add(c, other);
    assert_true(cluster_wait_change(c, 4, 20000));
    expect_healed(c, i);
}

static void a_new_quorum_may_start_with_disk_replaced_everywhere(void **state)
{
    struct cluster *c = cluster_new(1, &(struct cluster_opts){.voters = 3});
    for (unsigned i = 0; i < 3; i++)
        c->servers[i].disk_replaced = true;
    cluster_start_all(c);
    assert_true(cluster_wait_active(c, 20000));
    expect_healed(c, 0);
}

static void expect_newest_voters_on_disk(void *data)
{
    struct quorum *q = data, loaded = {.opts = q->opts, .dir = q->dir};
    assert_int_equal(last_known_load(&loaded, NULL), 0);
    assert_non_null(loaded.known.voters);
    assert_non_null(voter_set_find_voter(loaded.known.voters, q->opts.id, q->opts.directory_id));
    voter_set_unref(loaded.known.voters);
}

// The log's thread also writes raft-last-known. Writing it for each of 60 configurations takes too long.
static void a_new_voter_does_not_store_every_past_list_of_voters(void **state)
{
    struct cluster *c = running(1, (struct cluster_opts){.voters = 1, .servers = 3, .dynamic = true});
    cluster_start(c, 1);
    for (unsigned n = 1; n <= 40; n++) {
        (n % 2 ? cluster_add : cluster_remove)(c, 1);
        assert_true(cluster_wait_change(c, n, 20000));
        assert_int_equal(c->change_err, 0);
    }
    cluster_start(c, 2);
    world_host_set_disk_us(c->servers[2].host, 500000, 500000);
    cluster_add(c, 2);
    assert_true(cluster_wait_change(c, 41, 15000));
    assert_int_equal(c->change_err, 0);
    (void)world_call(world_host_node(c->servers[2].host), expect_newest_voters_on_disk, c->servers[2].q);
    cluster_free(c);
}

TEST_GROUP("returning")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(damaged_files_are_kept),
        cmocka_unit_test(a_batch_whose_epoch_has_risen_is_set_aside),
        cmocka_unit_test(a_start_without_enough_descriptors_finds_no_damage),
        cmocka_unit_test(a_file_of_another_user_is_not_taken_for_damage),
        cmocka_unit_test(a_voter_heals_whatever_kind_of_file_is_damaged),
        cmocka_unit_test(a_crash_during_the_salvage_loses_no_restriction),
        cmocka_unit_test(one_of_two_voters_heals),
        cmocka_unit_test(one_of_two_voters_heals_from_before_its_own_addition),
        cmocka_unit_test(a_disk_from_before_its_addition_elects_no_lagging_voter),
        cmocka_unit_test(the_first_voter_does_not_lead_alone_again),
        cmocka_unit_test(an_upgraded_quorum_heals_without_its_list_of_voters),
        cmocka_unit_test(a_voter_without_its_vote_and_its_voters_asks_to_be_replaced),
        cmocka_unit_test(a_voter_that_knows_of_its_loss_elects_no_lagging_one),
        cmocka_unit_test(an_older_disk_votes_for_the_longest_log_in_sight),
        cmocka_unit_test(an_older_disk_insists_on_the_commits_that_it_has_heard_of),
        cmocka_unit_test(an_older_disk_gets_the_log_from_the_same_leader),
        cmocka_unit_test(a_voter_that_lost_its_vote_does_not_follow_an_old_leader),
        cmocka_unit_test(a_removed_voter_that_lost_its_vote_and_its_log_can_be_added_again),
        cmocka_unit_test(a_new_quorum_may_start_with_disk_replaced_everywhere),
        cmocka_unit_test(a_new_voter_does_not_store_every_past_list_of_voters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
