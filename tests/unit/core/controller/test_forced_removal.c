// SPDX-License-Identifier: Apache-2.0
// The reason of an ISR removal is that of its own partition.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/controller/moves/controller_moves.h"
#include "core/protocol/gen/describe_replicas_request.h"
#include "core/protocol/gen/describe_replicas_response.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

static struct kp_describe_replicas_response_removal described(struct cluster *k, const char *topic)
{
    struct kp_describe_replicas_request in = {.topic = slice_str(topic), .broker_id = -1};
    struct kp_describe_replicas_response out;
    controller_describe_replicas(cluster_op(k), &in, &out, &k->records);
    assert_int_equal(out.topics[0].partitions[0].removals_count, 1);
    return out.topics[0].partitions[0].removals[0];
}

static void note(struct cluster *k, const char *topic, enum forced_removal reason)
{
    forced_removals_note(&k->sessions.removals, topic_id(image_topic_named(k->img, slice_str(topic))), 0, 2,
                         reason, k->c.now);
}

static void each_partition_keeps_its_own_reason(void **state)
{
    struct cluster k;
    cluster_init(&k);
    cluster_brokers(&k, 1, 2);
    cluster_create_on(&k, "a", (int32_t[]){1, 2}, 2);
    cluster_create_on(&k, "b", (int32_t[]){1, 2}, 2);
    cluster_gone(&k, 2);
    note(&k, "a", FORCED_LOG_LOST);
    k.c.now += 7000;
    note(&k, "b", FORCED_FENCED);
    assert_true(slice_equal_str(described(&k, "a").reason, "log_lost"));
    assert_int_equal(described(&k, "a").age_ms, 7);
    assert_true(slice_equal_str(described(&k, "b").reason, "fenced"));
    note(&k, "a", FORCED_NONE); // its leader has removed it since
    assert_true(slice_is_null(described(&k, "a").reason));
    cluster_fini(&k);
}

static void fencing_a_leader_that_still_recovers_is_no_unclean_election(void **state)
{
    struct cluster k;
    cluster_init(&k);
    cluster_brokers(&k, 1, 1);
    cluster_create_on(&k, "a", (int32_t[]){1}, 1);
    const struct image *before = image_ref(k.img);
    (void)cluster_op(&k);
    struct metadata_record *m = record_list_add(&k.records, METADATA_PARTITION_CHANGE, 0);
    m->body.partition_change.topic_id = topic_id(image_topic_named(k.img, SLICE_LIT("a")));
    m->body.partition_change.partition_id = 0;
    m->body.partition_change.leader = LEADER_NONE;
    m->body.partition_change.leader_recovery_state = RECOVERY_RECOVERING;
    cluster_commit(&k);
    struct removal_evidence e = {.api = -1,
                                 .id = 1,
                                 .broker = image_broker(k.img, 1),
                                 .before = topic_partition(image_topic_named(before, SLICE_LIT("a")), 0),
                                 .partition = cluster_part(&k, "a", 0)};
    assert_int_equal(forced_removal_of(&e), FORCED_FENCED);
    image_unref(before);
    cluster_fini(&k);
}

TEST_GROUP("forced_removal")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_partition_keeps_its_own_reason),
        cmocka_unit_test(fencing_a_leader_that_still_recovers_is_no_unclean_election),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
