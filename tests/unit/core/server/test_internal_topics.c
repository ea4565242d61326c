// SPDX-License-Identifier: Apache-2.0
// The replication factor that a broker asks for when it creates an internal topic.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/metadata/release.h"
#include "core/metadata/topic_name.h"
#include "core/server/controller_client/internal_topics.h"
#include "tests/unit/core/metadata/history.h"
#include "tests/unit/test_group.h"

static void register_controller(struct history *h, bool is_kraft)
{
    struct kp_register_controller_record *r =
        &history_record(h, METADATA_REGISTER_CONTROLLER, 0)->register_controller;
    r->controller_id = 100;
    r->features = arena_zalloc(&h->arena, sizeof *r->features);
    r->features->name = slice_str(is_kraft ? FEATURE_RELEASE : "metadata.version");
    r->features->max_supported_version = RELEASE_CURRENT;
    r->features_count = 1;
    assert_int_equal(history_apply(h), 0);
}

static void assert_factor(struct history *h, int16_t factor)
{
    static const char *const names[] = {TOPIC_CONSUMER_OFFSETS, TOPIC_TRANSACTION_STATE,
                                        TOPIC_SHARE_GROUP_STATE};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct kp_create_topics_request_creatable_topic topic = {.name = slice_str(names[i])};
        internal_topic_configure(&topic, NULL, h->img, &h->arena);
        assert_int_equal(topic.replication_factor, factor);
    }
}

// A broker that is restarting counts too, because the topic will never grow.
static void only_krafts_controllers_are_left_to_choose_the_factor(void **state)
{
    struct history h;
    history_init(&h, 1);
    register_controller(&h, false);
    for (int16_t brokers = 1; brokers <= 4; brokers++) {
        assert_int_equal(history_broker(&h, brokers, brokers == 2), 0);
        assert_factor(&h, (int16_t)(brokers < 3 ? brokers : 3));
    }
    register_controller(&h, true);
    assert_factor(&h, -1);
    history_fini(&h);
}

TEST_GROUP("internal_topics")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_krafts_controllers_are_left_to_choose_the_factor)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
