// SPDX-License-Identifier: Apache-2.0
// Leadership leaves a replica with a full disk or broken links, and stays away while that lasts.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/base/bytes.h"
#include "core/controller/election_penalty.h"
#include "core/protocol/gen/elect_leaders_request.h"
#include "core/protocol/gen/elect_leaders_response.h"
#include "core/protocol/kraft_tags.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define PATIENCE_MS 250
#define BROKERS 3

// What each broker reports: the digits of those that do not reach it, and F for a full disk.
struct reports {
    const char *of[BROKERS];
};

static void set_liveness(struct cluster *k, broker_id id, enum node_liveness liveness)
{
    controller_session_of(&k->sessions, id, image_broker(k->img, id)->epoch)->liveness = liveness;
}

static void beat(struct cluster *k, broker_id id, const char *report)
{
    struct kp_broker_heartbeat_request in;
    struct kp_broker_heartbeat_response out;
    uint8_t missed[BROKERS * sizeof(int32_t)];
    size_t count = 0;
    const struct image_broker *b = image_broker(k->img, id);
    kp_broker_heartbeat_request_init(&in);
    in.broker_id = id;
    in.broker_epoch = b->epoch;
    in.current_metadata_offset = image_offset(k->img);
    for (const char *c = report; *c; c++) {
        if (*c == 'F')
            kp_tag_add(&in.unknown_tags, KP_TAG_FULL_DIRS, slice_of(b->log_dirs, sizeof *b->log_dirs),
                       &k->arena);
        else
            bytes_store_be32(missed + sizeof(int32_t) * count++, (uint32_t)(*c - '0'));
    }
    kp_tag_add(&in.unknown_tags, KP_TAG_SILENT_BROKERS, slice_of(missed, count * sizeof(int32_t)), &k->arena);
    controller_broker_heartbeat(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    set_liveness(k, id, NODE_LIVENESS_ALIVE);
}

static void report(struct cluster *k, struct reports reports)
{
    for (broker_id id = 1; id <= BROKERS; id++)
        beat(k, id, reports.of[id - 1]);
}

static void review(struct cluster *k)
{
    (void)election_penalty_survey(cluster_op(k), &(int64_t){0});
    for (broker_id id = 1; id <= BROKERS; id++) {
        if (election_penalty_review(cluster_op(k), image_broker(k->img, id), PATIENCE_MS))
            election_penalty_hand_over(&k->c, id, &k->records);
        cluster_commit(k);
    }
    k->c.now += PATIENCE_MS * 1000ULL;
}

static int16_t elect_preferred(struct cluster *k)
{
    struct kp_elect_leaders_request in = {.topic_partitions_count = -1};
    struct kp_elect_leaders_response out;
    controller_elect_leaders(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    if (out.replica_election_results_count == 0)
        return KE_ELECTION_NOT_NEEDED;
    return out.replica_election_results[0].partition_result[0].error_code;
}

static const struct image_partition *partition(const struct cluster *k)
{
    return cluster_part(k, "t", 0);
}

static void start(struct cluster *k, int32_t replicas)
{
    cluster_init(k);
    cluster_brokers(k, 1, BROKERS);
    cluster_create_on(k, "t", (int32_t[]){1, 2, 3}, replicas);
}

static void the_replica_with_the_least_penalty_leads_after_one_move_at_most(void **state)
{
    static const struct {
        int32_t replicas;
        const char *min_isr;
        struct reports reports;
        broker_id leader;
    } cases[] = {
        {3, "2", {{"23", "", ""}}, 2},     // closed inbound
        {3, "2", {{"", "1", "1"}}, 2},     // closed outbound
        {3, "2", {{"23", "1", "1"}}, 2},   // both
        {3, "2", {{"F", "", ""}}, 2},      // full
        {3, "2", {{"F", "13", ""}}, 3},    // the next one is no better
        {3, "2", {{"2", "1", ""}}, 1},     // one follower is enough
        {3, "3", {{"2", "1", ""}}, 3},     // or is not
        {3, "2", {{"F", "F", "F"}}, 1},    // all are equally bad
        {3, "2", {{"23", "13", "12"}}, 1}, // likewise
        {2, "1", {{"2", "", ""}}, 2},      // of two, the one that the other can fetch from
        {2, "1", {{"", "1", ""}}, 1},      // likewise
        {2, "1", {{"2", "1", ""}}, 1},     // neither
        {1, "1", {{"F", "", ""}}, 1},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct cluster k;
        start(&k, cases[i].replicas);
        cluster_set_config(&k, CONFIG_RESOURCE_TOPIC, "t", "min.insync.replicas", cases[i].min_isr);
        report(&k, cases[i].reports);
        for (int round = 0; round < 5; round++) {
            review(&k);
            (void)elect_preferred(&k);
            k.c.now += k.opts.balance_grace_ms * 1000ULL;
            (void)controller_balance_leaders(cluster_op(&k), &k.records);
            cluster_commit(&k);
        }
        assert_int_equal(partition(&k)->leader, cases[i].leader);
        assert_int_equal(partition(&k)->epoch, cases[i].leader != 1);
        assert_int_equal(partition(&k)->isr_count, cases[i].replicas);
        assert_int_equal(elect_preferred(&k),
                         cases[i].leader == 1 ? KE_ELECTION_NOT_NEEDED : KE_PREFERRED_LEADER_NOT_AVAILABLE);
        report(&k, (struct reports){{"", "", ""}});
        assert_false(election_penalty_is_in_question(cluster_op(&k)));
        (void)elect_preferred(&k);
        cluster_hand_over(&k);
        assert_int_equal(partition(&k)->leader, 1);
        cluster_fini(&k);
    }
}

static void followers_that_were_only_paused_take_nothing_over(void **state)
{
    struct cluster k;
    start(&k, 3);
    for (int pause = 0; pause < 3; pause++) {
        report(&k, (struct reports){{"23", "", ""}});
        for (enum node_liveness a = NODE_LIVENESS_ASKED; a <= NODE_LIVENESS_MISSING; a++) {
            set_liveness(&k, 2, a);
            set_liveness(&k, 3, a);
            review(&k);
            review(&k);
        }
        report(&k, (struct reports){{"23", "", ""}}); // they answer before the leader has heard them
        review(&k);
        report(&k, (struct reports){{"", "", ""}});
        review(&k);
    }
    assert_int_equal(partition(&k)->epoch, 0);
    cluster_fini(&k);
}

static void only_an_in_sync_replica_takes_over(void **state)
{
    struct cluster k;
    start(&k, 3);
    assert_int_equal(cluster_alter(&k, cluster_proposal(&k, "t", (broker_id[]){1, 3}, 2)).error_code,
                     KE_NONE);
    report(&k, (struct reports){{"F", "", ""}});
    review(&k);
    assert_int_equal(partition(&k)->leader, 3);
    cluster_fini(&k);
}

static void an_election_passes_over_a_full_replica_unless_it_is_the_last(void **state)
{
    struct cluster k;
    start(&k, 3);
    report(&k, (struct reports){{"", "F", ""}});
    cluster_gone(&k, 1);
    assert_int_equal(partition(&k)->leader, 3);
    cluster_gone(&k, 3);
    assert_int_equal(partition(&k)->leader, 2);
    cluster_fini(&k);
}

static void a_damaged_leader_cannot_hand_over_to_a_full_replica(void **state)
{
    struct cluster k;
    start(&k, 3);
    report(&k, (struct reports){{"", "F", ""}});
    struct kp_alter_partition_request *in = cluster_proposal(&k, "t", (broker_id[]){2}, 1);
    kp_tag_add(&in->topics[0].partitions[0].unknown_tags, KP_TAG_HAND_OVER, SLICE_LIT("\1"), &k.arena);
    assert_int_equal(cluster_alter(&k, in).error_code, KE_INELIGIBLE_REPLICA);
    cluster_fini(&k);
}

static void a_survey_visits_the_partitions_of_the_broker_at_fault_once(void **state)
{
    static const struct reports faults[] = {{{"3", "3", ""}}, {{"", "", "12"}}};
    struct cluster k;
    start(&k, 3);
    cluster_create_on(&k, "elsewhere", (int32_t[]){1, 2}, 2);
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        report(&k, faults[i]);
        assert_int_equal(election_penalty_survey(cluster_op(&k), &(int64_t){0}), 1);
        report(&k, faults[i]);
        assert_int_equal(election_penalty_survey(cluster_op(&k), &(int64_t){0}), 0);
        set_liveness(&k, 3, NODE_LIVENESS_ASKED);
        assert_int_equal(election_penalty_survey(cluster_op(&k), &(int64_t){0}), 0);
        set_liveness(&k, 3, NODE_LIVENESS_UNKNOWN); // forgotten by the liveness check
        k.c.now += k.opts.session_timeout_ms * 1000ULL;
        assert_int_equal(election_penalty_survey(cluster_op(&k), &(int64_t){0}), 0);
    }
    cluster_fini(&k);
}

TEST_GROUP("election_penalty")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_survey_visits_the_partitions_of_the_broker_at_fault_once),
        cmocka_unit_test(the_replica_with_the_least_penalty_leads_after_one_move_at_most),
        cmocka_unit_test(followers_that_were_only_paused_take_nothing_over),
        cmocka_unit_test(only_an_in_sync_replica_takes_over),
        cmocka_unit_test(an_election_passes_over_a_full_replica_unless_it_is_the_last),
        cmocka_unit_test(a_damaged_leader_cannot_hand_over_to_a_full_replica),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
