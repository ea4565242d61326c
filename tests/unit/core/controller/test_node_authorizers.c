// SPDX-License-Identifier: Apache-2.0
// Which nodes may register without an authorizer.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/security/node_authorizers.h"
#include "core/metadata/acl_index.h"
#include "core/security/acl.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define ABSENT AUTHORIZER_UNKNOWN
#define UNSET AUTHORIZER_UNSET
#define OFF AUTHORIZER_OFF
#define ALLOWS AUTHORIZER_ALLOWS
#define DENIES AUTHORIZER_DENIES

static void add_acl(struct cluster *k)
{
    (void)cluster_op(k);
    record_list_add(&k->records, METADATA_ACCESS_CONTROL_ENTRY, 0)->body.access_control_entry =
        (struct kp_access_control_entry_record){.id = uuid_number(1),
                                                .resource_type = ACL_TOPIC,
                                                .resource_name = SLICE_LIT("orders"),
                                                .pattern_type = ACL_LITERAL,
                                                .principal = SLICE_LIT("User:shop"),
                                                .host = SLICE_LIT("*"),
                                                .operation = ACL_READ,
                                                .permission_type = ACL_ALLOW};
    cluster_replay(k);
}

// Broker 3 starts without the key. Brokers 1 and 2 run, and `before` is what each has registered last.
static void a_node_without_the_key_is_refused_once_the_roll_has_ended(void **state)
{
    static const struct {
        enum node_authorizer before[3];
        bool has_acl, is_refused;
    } cases[] = {
        {{UNSET, UNSET, ABSENT}, true, false},  // ACLs that nobody enforces
        {{UNSET, DENIES, UNSET}, false, false}, // a restart during the roll
        {{UNSET, UNSET, DENIES}, false, false}, // the first node goes back
        {{UNSET, DENIES, ABSENT}, false, false}, {{UNSET, DENIES, UNSET}, true, true}, // after a forced ACL
        {{OFF, OFF, OFF}, true, false}, // the empty line is removed
        {{OFF, OFF, DENIES}, false, true},       {{ALLOWS, ALLOWS, ABSENT}, false, true},
        {{DENIES, DENIES, DENIES}, false, true}, {{DENIES, DENIES, OFF}, true, true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct cluster k;
        cluster_init(&k);
        for (broker_id id = 1; id <= 3 && cases[i].before[id - 1] != ABSENT; id++) {
            k.authorizer = cases[i].before[id - 1];
            cluster_brokers(&k, id, id);
        }
        if (image_broker(k.img, 3))
            cluster_gone(&k, 3);
        if (cases[i].has_acl)
            add_acl(&k);
        k.authorizer = UNSET;
        enum kafka_error error = cluster_register(&k, cluster_registration(&k, 3, 99, NULL));
        if (error != (cases[i].is_refused ? KE_SECURITY_DISABLED : KE_NONE))
            fail_msg("case %zu: %s", i, kafka_error_name(error));
        cluster_fini(&k);
    }
}

static void a_stopped_broker_neither_locks_the_cluster_nor_keeps_it_open(void **state)
{
    struct cluster k;
    cluster_init(&k);
    cluster_brokers(&k, 1, 1);
    k.authorizer = DENIES;
    cluster_brokers(&k, 2, 2);
    assert_int_equal(node_authorizer_next(cluster_op(&k), UNSET, -1), 1);
    cluster_gone(&k, 1);
    assert_int_equal(node_authorizer_next(cluster_op(&k), UNSET, -1), -1);
    k.authorizer = UNSET;
    assert_int_equal(cluster_register(&k, cluster_registration(&k, 3, 98, NULL)), KE_SECURITY_DISABLED);
    cluster_gone(&k, 2);
    assert_false(node_authorizers_restrict(cluster_op(&k)));
    assert_int_equal(cluster_register(&k, cluster_registration(&k, 3, 99, NULL)), KE_NONE);
    cluster_fini(&k);
}

TEST_GROUP("node_authorizers")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_without_the_key_is_refused_once_the_roll_has_ended),
        cmocka_unit_test(a_stopped_broker_neither_locks_the_cluster_nor_keeps_it_open),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
