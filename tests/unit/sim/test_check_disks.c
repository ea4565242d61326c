// SPDX-License-Identifier: Apache-2.0
// The checkers that look at the disks of a quorum, at silence and at what a node holds see what they are for.
#include "core/protocol/metadata_record.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/world/world_priv.h"
#include "tests/unit/sim/check_fixture.h"
#include "tests/unit/test_group.h"

#define WITH(f, checker)                                                                                     \
    for (bool once = (check_fixture_init(&(f), &(checker)), true); once;                                     \
         once = (check_fixture_fini(&(f)), false))
#define LOG "/data0/__cluster_metadata-0/00000000000000000000.log"

static void later(struct check_fixture *f, uint64_t ms)
{
    world_run(f->sim.world, ms);
}

// ---- committed-is-durable: on a majority ------------------------------------------------------------------
// Three voters, of which the first `have` hold the batch that node 1 applied in a way that a crash leaves.
static void apply(struct check_fixture *f, unsigned have)
{
    struct raft_server voters[3];
    for (unsigned i = 0; i < 3; i++)
        voters[i] = (struct raft_server){quorum_raft_id((node_id)i + 1, UUID_ZERO, false), NULL, RAFT_VOTER};
    f->quorum[0]->raft.configuration = (struct raft_configuration){voters, 3};
    check_commit_topic(f);
    struct reference_batch *b =
        (struct reference_batch *)(uintptr_t)sim_reference_batch(sim_checks_reference(f->sim.checks), 0);
    b->index = 9;
    b->by = 1;
    for (unsigned i = 0; i < 3; i++) {
        check_write(f, i, LOG, SLICE_LIT(""), true);
        check_write(f, i, LOG, slice_of(b->bytes, b->size), i < have);
    }
    check_event(f, 0);
}

static void a_batch_on_two_disks_of_three_may_be_applied(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_is_durable)
    apply(&f, 2);
}

static void a_batch_on_one_disk_of_three_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_is_durable)
    assert_caught(&f, apply(&f, 1));
}

static void rot(struct check_fixture *f, unsigned node)
{
    check_note(
        f, &(struct sim_note){.kind = NOTE_WRONG_READ, .node = &f->node[node], .client = -1, .text = LOG});
}

static void a_disk_that_rotted_counts_as_one_that_had_it(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_is_durable)
    {
        rot(&f, 2);
        later(&f, 30000);
        apply(&f, 1);
    }
    WITH(f, check_committed_is_durable)
    {
        rot(&f, 2);
        later(&f, 30000);
        assert_caught(&f, apply(&f, 0)); // of the two others none has it
    }
}

// ---- committed-is-durable: what observers are given -------------------------------------------------------
static void give(struct check_fixture *f, bool durable)
{
    struct slice b = check_batch(3, 0, 0, 4, 0, 1);
    check_write(f, 0, LOG, SLICE_LIT(""), true);
    check_write(f, 0, LOG, b, durable);
    free((void *)(uintptr_t)b.data);
    f->quorum[0]->high_watermark = 4;
    check_event(f, 0);
}

static void a_high_watermark_of_what_is_on_the_disk_is_fine(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_is_durable)
    give(&f, true);
}

static void a_high_watermark_past_what_a_crash_would_leave_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_committed_is_durable)
    assert_caught(&f, give(&f, false));
}

// ---- broker-epoch-fences: silence -------------------------------------------------------------------------
// Broker 2 goes down while node 1 is the active controller, whose image has it as said here for a minute.
static void stay_silent(struct check_fixture *f, bool fenced)
{
    struct metadata_record r;
    metadata_record_init(&r, METADATA_REGISTER_BROKER, 1);
    r.body.register_broker.broker_id = 2;
    r.body.register_broker.incarnation_id.b[3] = 7;
    r.body.register_broker.fenced = fenced;
    check_commit(f, 1, &r, 1);
    f->image[0] = image_ref(sim_reference_image(sim_checks_reference(f->sim.checks)));
    f->quorum[0]->active = true;
    f->sim.calm = true;
    free(f->node[1].server);
    f->node[1].server = NULL;
    check_event(f, 0);
    later(f, 60000);
    check_event(f, 0);
}

static void a_silent_broker_that_is_fenced_is_fine(void **state)
{
    struct check_fixture f;
    WITH(f, check_broker_epochs)
    stay_silent(&f, true);
}

static void a_silent_broker_that_stays_unfenced_is_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_broker_epochs)
    assert_caught(&f, stay_silent(&f, false));
}

// ---- descriptors-and-memory-bounded -----------------------------------------------------------------------
static void hold_files(struct check_fixture *f, unsigned count)
{
    f->node[0].host->open_count = count;
    check_event(f, 0);
}

static void files_enough_for_a_node_at_rest_are_fine_and_thousands_are_caught(void **state)
{
    struct check_fixture f;
    WITH(f, check_bounded)
    {
        hold_files(&f, 40);
        assert_caught(&f, hold_files(&f, 4000));
        f.node[0].host->open_count = 0; // none was real
    }
}

static void hold_memory(struct check_fixture *f, struct node *node, uint64_t bytes)
{
    node->heap_bytes = bytes;
    f->node[0].host->node = node;
    check_event(f, 0);
}

static void memory_of_a_node_at_rest_is_fine_and_gigabytes_are_caught(void **state)
{
    struct check_fixture f;
    struct node node = {0};
    WITH(f, check_bounded)
    {
        hold_memory(&f, &node, 30u << 20);
        assert_caught(&f, hold_memory(&f, &node, 2u << 30));
        f.node[0].host->node = NULL;
    }
}

// ---- nothing-leaks --------------------------------------------------------------------------------------
static void rests(struct check_fixture *f, unsigned node, struct sim_held held)
{
    struct sim_note n = {.kind = NOTE_REST, .client = -1, .node = &f->node[node], .held = &held};
    check_note(f, &n);
}

static void stops_and_leaves(struct check_fixture *f, struct sim_held left)
{
    struct sim_note n = {
        .kind = NOTE_NODE_DOWN, .client = -1, .node = &f->node[0], .cause = CAUSE_ORDERLY, .held = &left};
    f->sim.rest = true;
    check_note(f, &n);
}

static void a_node_that_holds_what_it_needs_is_fine(void **state)
{
    struct check_fixture f;
    WITH(f, check_leaks)
    {
        rests(&f, 0,
              (struct sim_held){
                  .bytes = 900000, .blocks = 2900, .files = 70, .conns = 9, .segments = 64, .kept = 700});
        stops_and_leaves(&f, (struct sim_held){.bytes = 1100, .blocks = 2, .conns = 2});
        rests(&f, 0, (struct sim_held){.bytes = 100000, .blocks = 200, .files = 5, .conns = 5});
        rests(&f, 1, (struct sim_held){.bytes = 1000, .blocks = 2}); // another node
    }
}

static void what_a_stop_leaves_is_caught(void **state)
{
    static const struct sim_held left[] = {{.blocks = 3, .conns = 2}, {.files = 1}};
    for (volatile unsigned i = 0; i < sizeof left / sizeof *left; i++) {
        struct check_fixture f;
        WITH(f, check_leaks)
        {
            assert_caught(&f, stops_and_leaves(&f, left[i]));
        }
    }
}

static void a_node_that_held_more_than_a_new_start_needs_is_caught(void **state)
{
    static const struct sim_held more[] = {
        {.blocks = 900}, {.bytes = 9u << 20}, {.files = 30}, {.conns = 500}};
    for (volatile unsigned i = 0; i < sizeof more / sizeof *more; i++) {
        struct check_fixture f;
        WITH(f, check_leaks)
        {
            assert_caught(&f, {
                rests(&f, 0, more[i]);
                rests(&f, 0, (struct sim_held){.bytes = 1000, .blocks = 100, .files = 5});
            });
        }
    }
}

TEST_GROUP("check_disks")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_batch_on_two_disks_of_three_may_be_applied),
        cmocka_unit_test(a_batch_on_one_disk_of_three_is_caught),
        cmocka_unit_test(a_disk_that_rotted_counts_as_one_that_had_it),
        cmocka_unit_test(a_high_watermark_of_what_is_on_the_disk_is_fine),
        cmocka_unit_test(a_high_watermark_past_what_a_crash_would_leave_is_caught),
        cmocka_unit_test(a_silent_broker_that_is_fenced_is_fine),
        cmocka_unit_test(a_silent_broker_that_stays_unfenced_is_caught),
        cmocka_unit_test(files_enough_for_a_node_at_rest_are_fine_and_thousands_are_caught),
        cmocka_unit_test(memory_of_a_node_at_rest_is_fine_and_gigabytes_are_caught),
        cmocka_unit_test(a_node_that_holds_what_it_needs_is_fine),
        cmocka_unit_test(what_a_stop_leaves_is_caught),
        cmocka_unit_test(a_node_that_held_more_than_a_new_start_needs_is_caught),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
