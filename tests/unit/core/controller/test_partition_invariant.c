// SPDX-License-Identifier: Apache-2.0
// The invariant of a decided partition: each rule is told, and none is held against an inherited state.
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"
#include "tests/unit/core/controller/moves.h"
#include "tests/unit/test_group.h"

// The replicas are brokers 1, 2 and 3.
struct shape {
    broker_id leader;
    struct broker_list isr, elr, adding, removing;
    leader_epoch epoch;
    int32_t partition_epoch;
    int8_t recovery;
};

// Replays a partition of topic "a", as another controller might have written it.
static void inherit(struct cluster *k, partition_id index, struct shape shape)
{
    (void)cluster_op(k);
    struct kp_partition_record *r = &record_list_add(&k->records, METADATA_PARTITION, 2)->body.partition;
    r->topic_id = topic_id(image_topic_named(k->img, SLICE_LIT("a")));
    r->partition_id = index;
    r->leader = shape.leader;
    r->leader_epoch = shape.epoch;
    r->partition_epoch = shape.partition_epoch;
    r->leader_recovery_state = shape.recovery;
    BROKER_LIST_STORE(r, replicas, broker_list_copy(&k->arena, ON(1, 2, 3)));
    BROKER_LIST_STORE(r, isr, broker_list_copy(&k->arena, shape.isr));
    BROKER_LIST_STORE(r, eligible_leader_replicas, broker_list_copy(&k->arena, shape.elr));
    BROKER_LIST_STORE(r, adding_replicas, broker_list_copy(&k->arena, shape.adding));
    BROKER_LIST_STORE(r, removing_replicas, broker_list_copy(&k->arena, shape.removing));
    cluster_replay(k);
}

static const char *verdict(struct cluster *k, struct shape before, struct shape after, bool elr)
{
    inherit(k, 0, before);
    inherit(k, 1, after);
    const char *rule = partition_invariant_broken(cluster_part(k, "a", 0), cluster_part(k, "a", 1), elr);
    return rule ? rule : "sound";
}

static void a_broken_state_is_a_mistake_only_where_it_is_new(void **state)
{
    struct cluster *k = *state;
    const struct {
        struct shape shape;
        const char *rule;
    } rows[] = {
        {{.leader = 1, .isr = ON(2, 3)}, "the leader is not in the ISR"},
        {{.leader = 1, .isr = ON(1, 4)}, "a member of the ISR is not a replica"},
        {{.leader = 1, .isr = ON(1), .elr = ON(4)}, "a member of the ELR is not a replica"},
        {{.leader = 1, .isr = ON(1, 2), .elr = ON(2)}, "a replica is in both the ISR and the ELR"},
        {{.leader = 1, .isr = ON(1), .adding = ON(4)},
         "a broker that is being added or removed is not a replica"},
        {{.leader = 1, .isr = ON(1), .adding = ON(1, 2, 3)}, "a reassignment has no original replica"},
        {{.leader = 1, .isr = ON(1, 2), .recovery = RECOVERY_RECOVERING},
         "a recovering leader has followers in the ISR"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct shape after = rows[i].shape;
        after.partition_epoch = 1;
        assert_string_equal(verdict(k, (struct shape){.leader = 1, .isr = ON(1, 2)}, after, true),
                            rows[i].rule);
        assert_string_equal(partition_invariant_broken(NULL, cluster_part(k, "a", 1), true), rows[i].rule);
        assert_string_equal(verdict(k, rows[i].shape, after, true), "sound");
    }
}

static void wrong_changes_are_told(void **state)
{
    const struct shape before = {.leader = 1, .isr = ON(1, 2), .epoch = 5};
    const struct {
        struct shape after;
        const char *rule;
    } rows[] = {
        {{.leader = 2, .isr = ON(2), .epoch = 6, .partition_epoch = 1}, "sound"},
        {{.leader = 3, .isr = ON(3), .epoch = 6, .partition_epoch = 1, .recovery = RECOVERY_RECOVERING},
         "sound"},
        {{.leader = 3, .isr = ON(1, 2, 3), .epoch = 6, .partition_epoch = 1},
         "sound"}, // 1 and 2 are stopping
        {{.leader = 1, .isr = ON(1), .epoch = 4, .partition_epoch = 1}, "the leader epoch falls"},
        {{.leader = 1, .isr = ON(1), .epoch = 5}, "the partition epoch does not rise"},
        {{.leader = 2, .isr = ON(2), .epoch = 5, .partition_epoch = 1}, "a new leader has no new epoch"},
        {{.leader = LEADER_NONE, .epoch = 6, .partition_epoch = 1},
         "the last member leaves the ISR without an ELR"},
        {{.leader = 3, .isr = ON(3), .epoch = 6, .partition_epoch = 1},
         "a leader from outside the ISR and the ELR is not recovering"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_string_equal(verdict(*state, before, rows[i].after, false), rows[i].rule);
}

// Broker 4 is no replica, and stays in the ISR.
static void an_inherited_flaw_does_not_stop_an_election(void **state)
{
    struct cluster *k = *state;
    inherit(k, 0, (struct shape){.leader = 1, .isr = ON(1, 4, 2)});
    cluster_gone(k, 1);
    assert_int_equal(cluster_part(k, "a", 0)->leader, 2);
    assert_list(k, "a", isr, ON(4, 2));
}

static void a_leader_that_is_not_registered_gives_way_to_the_preferred_one(void **state)
{
    struct cluster *k = *state;
    inherit(k, 0, (struct shape){.leader = 9, .isr = ON(1, 9)});
    struct kp_elect_leaders_request in = {.topic_partitions_count = -1};
    struct kp_elect_leaders_response out;
    controller_elect_leaders(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    assert_int_equal(cluster_part(k, "a", 0)->leader, 1);
}

// The same decision ends the reassignment, so the replicas change their places in the list.
static void a_lost_directory_stays_with_its_replica_when_a_reassignment_ends(void **state)
{
    struct cluster *k = *state;
    k->opts.unclean_election = true;
    inherit(k, 0, (struct shape){.leader = 2, .isr = ON(1, 2, 3), .adding = ON(3), .removing = ON(1)});
    assign_directory(k, "a", 2, UUID_DIR_LOST);
    const struct image_partition *p = cluster_part(k, "a", 0);
    assert_list(k, "a", replicas, ON(2, 3));
    assert_int_equal(p->leader, 3);
    assert_true(uuid_equal(partition_directory_of(p, 2), UUID_DIR_LOST));
}

static void a_partition_that_is_named_twice_for_a_directory_is_decided_once(void **state)
{
    struct cluster *k = *state;
    k->opts.unclean_election = true;
    inherit(k, 0, (struct shape){.leader = 2, .isr = ON(1, 2, 3), .adding = ON(3), .removing = ON(1)});
    struct kp_assign_replicas_to_dirs_request_partition_data twice[2] = {0};
    struct kp_assign_replicas_to_dirs_request_topic_data topic = {
        .topic_id = topic_id(image_topic_named(k->img, SLICE_LIT("a"))),
        .partitions = twice,
        .partitions_count = 2};
    struct kp_assign_replicas_to_dirs_request_directory_data directory = {
        .id = UUID_DIR_LOST, .topics = &topic, .topics_count = 1};
    struct kp_assign_replicas_to_dirs_request in = {.broker_id = 2,
                                                    .broker_epoch = image_broker(k->img, 2)->epoch,
                                                    .directories = &directory,
                                                    .directories_count = 1};
    struct kp_assign_replicas_to_dirs_response out;
    controller_assign_replicas_to_dirs(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    assert_int_equal(out.directories[0].topics[0].partitions[1].error_code, KE_NONE);
    assert_list(k, "a", replicas, ON(2, 3));
}

static void the_records_of_a_formatted_checkpoint_are_no_decision(void **state)
{
    struct cluster *k = *state;
    inherit(k, 0, (struct shape){.leader = 1, .isr = ON(2)});
    struct image *empty = image_empty();
    partition_invariant_check(empty, k->img, &k->records);
    image_unref(empty);
    assert_non_null(partition_invariant_broken(NULL, cluster_part(k, "a", 0), false));
}

TEST_GROUP("partition_invariant")
{
    const struct CMUnitTest tests[] = {
        moves_test(a_broken_state_is_a_mistake_only_where_it_is_new),
        moves_test(wrong_changes_are_told),
        moves_test(an_inherited_flaw_does_not_stop_an_election),
        moves_test(a_leader_that_is_not_registered_gives_way_to_the_preferred_one),
        moves_test(a_lost_directory_stays_with_its_replica_when_a_reassignment_ends),
        moves_test(a_partition_that_is_named_twice_for_a_directory_is_decided_once),
        moves_test(the_records_of_a_formatted_checkpoint_are_no_decision),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
