// SPDX-License-Identifier: Apache-2.0
// How the undo of a topic ends, and which events the history's limit takes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/positions.h"
#include "core/controller/undo/topic_undo.h"
#include "core/controller/loss/controller_losses.h"
#include "core/metadata/formatted_defaults.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"
#include "core/protocol/gen/confirm_losses_request.h"
#include "core/protocol/gen/confirm_losses_response.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define COORDINATOR 2
#define ENDED EVENT_STATES // in place of a state

static const struct image_topic *topic(const struct cluster *k, const char *name)
{
    return image_topic_named(k->img, slice_str(name));
}

// Broker 1 has the topic t, and broker 2 the offsets of all groups.
static int start(void **state)
{
    static struct cluster cluster;
    struct cluster *k = *state = &cluster;
    cluster_init(k);
    cluster_brokers(k, 1, COORDINATOR);
    cluster_set_config(k, CONFIG_RESOURCE_BROKER, "", UNDO_TIME_KEY, "1000");
    cluster_create_on(k, "t", (int32_t[]){1}, 1);
    cluster_create_on(k, TOPIC_CONSUMER_OFFSETS, (int32_t[]){COORDINATOR}, 1);
    return 0;
}

static int stop(void **state)
{
    cluster_fini(*state);
    return 0;
}

// Returns its event.
static log_offset delete_t(struct cluster *k)
{
    struct slice name = SLICE_LIT("t");
    struct kp_delete_topics_request in = {.topic_names = &name, .topic_names_count = 1};
    struct kp_delete_topics_response out;
    controller_delete_topics(cluster_op(k), &in, 5, &out, &k->records);
    cluster_commit(k);
    int32_t count = 0;
    const struct event *events = events_list(k->img, &k->arena, &count);
    assert_true(count > 0);
    return events[count - 1].id;
}

static int16_t alter(struct cluster *k, log_offset id, enum history_action action)
{
    struct kp_alter_history_request in = {.id = id, .action = (int8_t)action};
    struct kp_alter_history_response out;
    controller_alter_history(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.error_code;
}

// Returns the event's state afterwards.
static enum event_state sweep(struct cluster *k, log_offset id)
{
    struct event e;
    (void)controller_sweep_history(cluster_op(k), &k->records);
    cluster_commit(k);
    return event_find(k->img, id, &e) ? e.state : ENDED;
}

static const char *described(struct cluster *k, log_offset id)
{
    struct event e;
    assert_true(event_find(k->img, id, &e));
    return (const char *)topic_deleted_kind.describe(cluster_op(k), &e).data;
}

static log_offset begin_undo(struct cluster *k)
{
    log_offset id = delete_t(k);
    assert_int_equal(alter(k, id, HISTORY_UNDO), KE_NONE);
    return id;
}

static void take_logs(struct cluster *k, log_offset id)
{
    (void)cluster_op(k);
    keeper_delete(&k->records, id, 1);
    cluster_commit(k);
}

static void restore_positions(struct cluster *k, log_offset id)
{
    (void)cluster_op(k);
    positions_mark_restored(&k->records, id, 0, topic_id(topic(k, "t")));
    cluster_commit(k);
}

static void an_undo_without_the_positions_of_some_groups_does_not_end_as_undone(void **state)
{
    struct cluster *k = *state;
    for (int is_lost = 0; is_lost < 2; is_lost++) {
        log_offset id = begin_undo(k);
        (void)cluster_op(k);
        if (is_lost)
            positions_mark_lost(&k->records, id);
        cluster_commit(k);
        take_logs(k, id);
        restore_positions(k, id);
        assert_int_equal(sweep(k, id), is_lost ? EVENT_GONE : EVENT_UNDONE);
    }
}

static void nor_does_one_whose_loss_was_accepted_meanwhile(void **state)
{
    struct cluster *k = *state;
    log_offset id = begin_undo(k);
    controller__note_loss(cluster_op(k), controller__loss(topic(k, "t"), 0, LOSS_LOG_LOST, 1), &k->records);
    cluster_commit(k);
    struct kp_confirm_losses_request in = {.partition_index = -1, .up_to_id = INT64_MAX};
    struct kp_confirm_losses_response out;
    controller_confirm_losses(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    assert_int_equal(out.confirmed, 1);
    take_logs(k, id);
    restore_positions(k, id);
    assert_int_equal(sweep(k, id), EVENT_GONE);
    assert_string_equal(described(k, id), "t was deleted; came back as t, but partition 0 lacks records");
}

static void an_undo_waits_for_a_missing_coordinator_until_it_is_accepted_or_its_time_is_over(void **state)
{
    struct cluster *k = *state;
    cluster_gone(k, COORDINATOR);
    for (int accepts = 0; accepts < 2; accepts++) {
        log_offset id = begin_undo(k);
        assert_int_not_equal(alter(k, id, HISTORY_ACCEPT), KE_NONE); // its logs are still needed
        take_logs(k, id);
        assert_int_equal(sweep(k, id), EVENT_UNDOING);
        assert_non_null(strstr(described(k, id), "until __consumer_offsets-0 has a leader"));
        if (accepts)
            assert_int_equal(alter(k, id, HISTORY_ACCEPT), KE_NONE);
        else
            k->c.wall += 1000;
        assert_int_equal(sweep(k, id), ENDED);
    }
}

static void a_coordinator_that_runs_is_awaited_beyond_that_time(void **state)
{
    struct cluster *k = *state;
    log_offset id = begin_undo(k);
    take_logs(k, id);
    k->c.wall += 1000;
    assert_int_not_equal(alter(k, id, HISTORY_ACCEPT), KE_NONE);
    assert_int_equal(sweep(k, id), EVENT_UNDOING);
}

static void an_event_stays_while_its_keeper_owes_a_later_deletion_its_logs(void **state)
{
    struct cluster *k = *state;
    for (int is_passed_on = 0; is_passed_on < 2; is_passed_on++) {
        log_offset first = begin_undo(k);
        restore_positions(k, first);
        k->c.wall += 900;
        log_offset second = delete_t(k);
        assert_int_not_equal(sweep(k, first), EVENT_UNDOING);
        k->c.wall += 900;
        assert_int_not_equal(sweep(k, first), ENDED);
        assert_int_not_equal(alter(k, first, HISTORY_ACCEPT), KE_NONE);
        if (is_passed_on)
            take_logs(k, first);
        else
            assert_int_equal(alter(k, second, HISTORY_ACCEPT), KE_NONE);
        assert_int_equal(sweep(k, first), ENDED);
        assert_int_equal(sweep(k, second), is_passed_on ? EVENT_KEPT : ENDED);
        cluster_create_on(k, "t", (int32_t[]){1}, 1);
    }
}

static void an_undo_that_ends_short_still_covers_the_logs_of_an_absent_keeper(void **state)
{
    struct cluster *k = *state;
    log_offset id = begin_undo(k);
    (void)cluster_op(k);
    positions_mark_lost(&k->records, id);
    cluster_commit(k);
    restore_positions(k, id);
    (void)delete_t(k);
    assert_int_equal(sweep(k, id), EVENT_GONE);
    struct event e;
    assert_true(event_find(k->img, id, &e));
    assert_true(event_covers(k->img, &e, 0, 1));
    take_logs(k, id);
    assert_false(event_covers(k->img, &e, 0, 1));
}

// Returns the first one.
static log_offset add_removals(struct cluster *k, const char *name, int count)
{
    struct controller *c = cluster_op(k);
    for (int i = 0; i < count; i++) {
        struct event e = controller__event(c, EVENT_RECORDS_REMOVED, topic_id(topic(k, name)),
                                           slice_str(name), &k->records);
        event_store(&k->records, &e);
    }
    cluster_commit(k);
    return c->next_offset;
}

static void trims_push_out_only_those_of_their_own_topic(void **state)
{
    struct cluster *k = *state;
    log_offset of_deleted = add_removals(k, "t", 1), deletion = delete_t(k);
    cluster_create_on(k, "orders", (int32_t[]){1}, 1);
    cluster_create_on(k, "busy", (int32_t[]){1}, 1);
    log_offset mistake = add_removals(k, "orders", 1), routine = add_removals(k, "busy", EVENTS_OF_TYPE_MAX);
    assert_int_equal(sweep(k, routine), EVENT_KEPT);
    (void)add_removals(k, "busy", 1);
    assert_int_equal(sweep(k, routine), ENDED);
    assert_int_equal(sweep(k, mistake), EVENT_KEPT);
    assert_int_equal(sweep(k, deletion), EVENT_KEPT);
    assert_int_equal(sweep(k, of_deleted), EVENT_KEPT);
}

// Returns the first one.
static log_offset add_deletions(struct cluster *k, int count, struct kept_worth worth)
{
    struct controller *c = cluster_op(k);
    struct broker_list one = broker_list_of((broker_id[]){1}, 1);
    for (int i = 0; i < count; i++) {
        struct event e = controller__event(c, EVENT_TOPIC_DELETED, UUID_ZERO, SLICE_LIT("old"), &k->records);
        event_store(&k->records, &e);
        assert_true(kept_partitions_store(&k->records, k->img, e.id, &(struct kept_partition){one, one}, 1));
        kept_worth_store(&k->records, e.id, 1, worth);
    }
    cluster_commit(k);
    return c->next_offset;
}

static void empty_and_short_lived_topics_push_out_only_each_other(void **state)
{
    struct cluster *k = *state;
    log_offset untold = delete_t(k), valued = add_deletions(k, 1, (struct kept_worth){1, SHORT_LIFE_MS});
    log_offset small = add_deletions(k, 1, (struct kept_worth){10, 5}),
               empty = add_deletions(k, 1, (struct kept_worth){0});
    for (int left = DELETIONS_MAX - 2; left > 0; left -= 1000)
        (void)add_deletions(k, left < 1000 ? left : 1000, (struct kept_worth){20, 5});
    assert_int_equal(sweep(k, empty), ENDED);
    assert_int_equal(sweep(k, small), EVENT_KEPT);
    (void)add_deletions(k, 100, (struct kept_worth){20, 5});
    assert_int_equal(sweep(k, small), ENDED);
    assert_int_equal(sweep(k, valued), EVENT_KEPT);
    assert_int_equal(sweep(k, untold), EVENT_KEPT);
}

// Partition 0 is on its way from broker 1 to broker 2, after a start towards broker 3. Partition 1 is whole,
// so the deletion can be undone.
static void a_topic_that_is_deleted_during_a_move_keeps_its_replication_factor(void **state)
{
    struct cluster *k = *state;
    static const struct {
        int32_t whole, kept; // the broker in the ISR, if any, and the replica of an undo
    } cases[] = {{1, 1}, {2, 2}, {3, 3}, {LEADER_NONE, 1}};
    cluster_brokers(k, 3, 3);
    (void)delete_t(k);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int32_t all[] = {2, 3, 1}, whole = cases[i].whole, count = 0;
        assert_int_equal(cluster_create(k, "t", 2, 1), KE_NONE);
        (void)cluster_op(k);
        struct kp_partition_change_record *r =
            &record_list_add(&k->records, METADATA_PARTITION_CHANGE, 2)->body.partition_change;
        r->topic_id = topic_id(topic(k, "t"));
        r->partition_id = 0;
        r->leader = whole;
        BROKER_LIST_STORE(r, replicas, broker_list_of(all, 3));
        BROKER_LIST_STORE(r, adding_replicas, broker_list_of(all, 2));
        BROKER_LIST_STORE(r, removing_replicas, broker_list_of(all + 1, 2));
        BROKER_LIST_STORE(r, isr, broker_list_of(&whole, whole != LEADER_NONE));
        r->directories = (struct uuid[]){uuid_number(5002), uuid_number(5003), uuid_number(5001)};
        r->directories_count = 3;
        cluster_replay(k);
        log_offset id = delete_t(k);
        const struct kept_partition *p = kept_partitions_read(k->img, id, &k->arena, &count);
        assert_int_equal(count, 2);
        assert_int_equal(p->replicas.count, 1);
        assert_int_equal(p->replicas.ids[0], cases[i].kept);
        assert_int_equal(p->holders.count, whole != LEADER_NONE);
    }
}

#define UNDO_TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

TEST_GROUP("undo")
{
    const struct CMUnitTest tests[] = {
        UNDO_TEST(an_undo_without_the_positions_of_some_groups_does_not_end_as_undone),
        UNDO_TEST(nor_does_one_whose_loss_was_accepted_meanwhile),
        UNDO_TEST(an_undo_waits_for_a_missing_coordinator_until_it_is_accepted_or_its_time_is_over),
        UNDO_TEST(a_coordinator_that_runs_is_awaited_beyond_that_time),
        UNDO_TEST(an_event_stays_while_its_keeper_owes_a_later_deletion_its_logs),
        UNDO_TEST(an_undo_that_ends_short_still_covers_the_logs_of_an_absent_keeper),
        UNDO_TEST(a_topic_that_is_deleted_during_a_move_keeps_its_replication_factor),
        UNDO_TEST(trims_push_out_only_those_of_their_own_topic),
        UNDO_TEST(empty_and_short_lived_topics_push_out_only_each_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
