// SPDX-License-Identifier: Apache-2.0
// The controller stores given-up ranges with their loss, until they are finished or their topic is deleted.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/mem.h"
#include "core/controller/loss/given_up.h"
#include "core/controller/loss/losses.h"
#include "core/protocol/gen/give_up_ranges_request.h"
#include "core/protocol/gen/give_up_ranges_response.h"
#include "tests/unit/core/controller/crashes.h"
#include "tests/unit/test_group.h"

typedef struct kp_give_up_ranges_request_range range;

static struct kp_give_up_ranges_request_marker markers[] = {
    {.producer_id = 7, .producer_epoch = 2, .commit = true, .timestamp = -1}, {.producer_id = INT64_MAX}};

static int16_t ask(range r, leader_epoch epoch, bool finished)
{
    struct kp_give_up_ranges_request in = {
        .topic_id = topic(), .leader_epoch = epoch, .finished = finished, .ranges = &r, .ranges_count = 1};
    struct kp_give_up_ranges_response out;
    controller_give_up_ranges(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.error_code;
}

static int16_t give_up(range r)
{
    return ask(r, cluster_part(k, "t", 0)->epoch, false);
}

static int32_t count_stored(struct uuid id)
{
    int32_t count = 0;
    mem_free(given_up_list(k->img, id, 0, &count));
    return count;
}

static void a_range_is_stored_until_it_is_finished_and_its_loss_stays(void **state)
{
    range r = {.start_offset = 10, .end_offset = 12, .markers = markers, .markers_count = 2};
    assert_int_equal(give_up(r), KE_NONE);
    assert_int_equal(give_up(r), KE_NONE);
    int32_t count = 0;
    struct given_up_range *stored = given_up_list(k->img, topic(), 0, &count);
    assert_int_equal(count, 1);
    assert_true(stored->from == 10 && stored->to == 12 && stored->markers_count == 2);
    assert_true(stored->markers[0].producer_epoch == 2 && stored->markers[0].commit);
    assert_true(stored->markers[1].producer_id == INT64_MAX && !stored->markers[1].commit);
    mem_free(stored);

    assert_int_equal(ask(r, -1, true), KE_NONE);
    assert_int_equal(count_stored(topic()), 0);
    struct record_loss loss;
    assert_true(loss_find(k->img, topic(), 0, SLICE_LIT(LOSS_GIVEN_UP), &loss));
    assert_true(loss.from == 10 && loss.to == 12);
}

static void invalid_outdated_and_too_many_ranges_are_refused(void **state)
{
    assert_int_equal(give_up((range){.start_offset = -1, .end_offset = 1}), KE_INVALID_REQUEST);
    assert_int_equal(give_up((range){.start_offset = 1, .end_offset = 1}), KE_INVALID_REQUEST);
    assert_int_equal(give_up((range){.end_offset = 1, .markers = markers, .markers_count = 2}),
                     KE_INVALID_REQUEST);
    assert_int_equal(ask((range){.end_offset = 1}, cluster_part(k, "t", 0)->epoch - 1, false),
                     KE_FENCED_LEADER_EPOCH);
    assert_int_equal(count_stored(topic()), 0);
    for (log_offset at = 0; at <= GIVEN_UP_RANGES_MAX; at++)
        assert_int_equal(give_up((range){.start_offset = at, .end_offset = at + 1}),
                         at < GIVEN_UP_RANGES_MAX ? KE_NONE : KE_POLICY_VIOLATION);
}

static void ranges_go_with_their_topic(void **state)
{
    struct uuid id = topic();
    assert_int_equal(give_up((range){.end_offset = 1}), KE_NONE);
    (void)cluster_op(k);
    record_list_add(&k->records, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = id;
    cluster_commit(k);
    (void)controller_sweep_losses(cluster_op(k), &k->records);
    cluster_commit(k);
    assert_int_equal(count_stored(id), 0);
}

TEST_GROUP("given_up")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_range_is_stored_until_it_is_finished_and_its_loss_stays, with_elr,
                                        stop),
        cmocka_unit_test_setup_teardown(invalid_outdated_and_too_many_ranges_are_refused, with_elr, stop),
        cmocka_unit_test_setup_teardown(ranges_go_with_their_topic, with_elr, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
