// SPDX-License-Identifier: Apache-2.0
// The gate of share groups, their effective settings, and which group configs are accepted.
#include "core/config/duration.h"
#include "core/config/resolve.h"
#include "core/metadata/release.h"
#include "core/share/settings.h"
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

static void register_broker(struct history *h, broker_id id, int16_t release)
{
    struct kp_register_broker_record *r = &history_record(h, METADATA_REGISTER_BROKER, 4)->register_broker;
    r->broker_id = id;
    r->broker_epoch = h->offset;
    r->features = arena_zalloc(&h->arena, sizeof *r->features);
    r->features->name = SLICE_LIT(FEATURE_RELEASE);
    r->features->max_supported_version = release;
    r->features_count = 1;
    assert_int_equal(history_apply(h), 0);
}

static void share_groups_need_only_their_feature(void **state)
{
    struct history *h = &((struct fixture *)*state)->metadata;
    struct errmsg why;
    register_broker(h, 1, RELEASE_CURRENT);
    register_broker(h, 2, RELEASE_STOCK);
    assert_false(share_groups_enabled(h->img, &why));
    assert_non_null(strstr(why.text, "share.version=2"));
    assert_int_equal(history_feature(h, FEATURE_SHARE_VERSION, 1), 0);
    assert_true(share_groups_enabled(h->img, NULL));
}

static struct share_settings after_setting(struct fixture *f, const char *key, const char *value)
{
    struct share_broker_settings broker;
    assert_int_equal(history_config(&f->metadata, CONFIG_RESOURCE_GROUP, "g", key, value), 0);
    share_broker_settings_read(f->metadata.img, &f->config, 1, &broker);
    return share_settings_for(&broker, f->metadata.img, GROUP);
}

static void group_configs_override_broker_keys_within_their_bounds(void **state)
{
    struct fixture *f = *state;
    configure(f, "group.share.delivery.count.limit", "3");
    struct share_settings s = after_setting(f, "share.isolation.level", "read_committed");
    assert_true(s.read_committed && s.renew_enabled);
    assert_int_equal(s.offset_reset, SHARE_RESET_UNSET);
    assert_int_equal(after_setting(f, "share.auto.offset.reset", "latest").offset_reset, SHARE_RESET_LATEST);
    assert_int_equal(s.delivery_count_limit, 3);
    assert_int_equal(s.lock_duration_ms, 30000);
    assert_int_equal(after_setting(f, "share.delivery.count.limit", "7").delivery_count_limit, 7);
    assert_int_equal(after_setting(f, "share.delivery.count.limit", "70").delivery_count_limit, 10);
    assert_int_equal(after_setting(f, "share.record.lock.duration.ms", "1000").lock_duration_ms, 15000);
    assert_int_equal(after_setting(f, "share.partition.max.record.locks", "150").record_locks_max, 150);
    assert_false(after_setting(f, "share.renew.acknowledge.enable", "FALSE").renew_enabled);
    assert_int_equal(after_setting(f, "share.auto.offset.reset", "earliest").offset_reset,
                     SHARE_RESET_EARLIEST);
    s = after_setting(f, "share.auto.offset.reset", "by_duration:PT2M");
    assert_int_equal(s.offset_reset, SHARE_RESET_BY_DURATION);
    assert_int_equal(s.reset_duration_ms, 120000);
}

static void only_a_dead_letter_topic_or_an_operator_limits_deliveries(void **state)
{
    struct fixture *f = *state;
    const char *topic = "errors.deadletterqueue.topic.name";
    assert_int_equal(history_feature(&f->metadata, FEATURE_SHARE_VERSION, 1), 0);
    assert_int_equal(after_setting(f, topic, "dlq.g").delivery_count_limit, 0); // it would get no letters
    assert_int_equal(history_feature(&f->metadata, FEATURE_SHARE_VERSION, 2), 0);
    assert_int_equal(after_setting(f, topic, "dlq.g").delivery_count_limit, 5);
    assert_int_equal(after_setting(f, topic, "").delivery_count_limit, 0);
    assert_int_equal(after_setting(f, "share.delivery.count.limit", "5").delivery_count_limit, 5);
    assert_int_equal(after_setting(f, "share.delivery.count.limit", NULL).delivery_count_limit, 0);
    configure(f, "group.share.delivery.count.limit", "5");
    assert_int_equal(after_setting(f, topic, "").delivery_count_limit, 5);
}

static void dead_letters_need_the_second_level(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(history_feature(&f->metadata, FEATURE_SHARE_VERSION, 1), 0);
    assert_int_equal(after_setting(f, "errors.deadletterqueue.topic.name", "dlq.g").dead_letter_topic.len, 0);
    assert_int_equal(history_feature(&f->metadata, FEATURE_SHARE_VERSION, 2), 0);
    struct share_settings s = after_setting(f, "errors.deadletterqueue.copy.record.enable", "true");
    assert_true(slice_equal_str(s.dead_letter_topic, "dlq.g") && s.dead_letter_copies_record);
}

static void durations_are_read_as_in_java(void **state)
{
    static const struct {
        const char *text;
        int64_t ms; // -1: refused
    } cases[] = {{"P1DT2H3M4.5S", 93784500},
                 {"pt0s", 0},
                 {"PT1H-30M", 1800000},
                 {"-PT-1S", 1000},
                 {"PT0,0019S", 1},
                 {"P2D", 172800000},
                 {"P", -1},
                 {"PT", -1},
                 {"P1DT", -1},
                 {"-PT1S", -1},
                 {"PT1S1M", -1},
                 {"P1M", -1},
                 {"PT1.5M", -1},
                 {"1H", -1},
                 {"PT1S ", -1},
                 {"P999999999999999999D", -1}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int64_t ms = -1;
        assert_int_equal(config_read_duration(slice_str(cases[i].text), &ms), cases[i].ms >= 0);
        assert_int_equal(ms, cases[i].ms);
    }
}

static int check(struct fixture *f, const char *key, const char *value)
{
    struct errmsg why;
    return config_check_resource(CONFIG_KIND_GROUP, false,
                                 &(struct config_pair){slice_str(key), slice_str(value)}, 1,
                                 &(struct config_chain){.file = &f->config}, &why);
}

static void bad_group_configs_are_refused(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(check(f, "share.auto.offset.reset", "by_duration:Pizza"), ERR_INVALID);
    assert_int_equal(check(f, "share.delivery.count.limit", "11"), ERR_INVALID);
    assert_int_equal(check(f, "errors.deadletterqueue.topic.name", "__consumer_offsets"), ERR_INVALID);
    assert_int_equal(check(f, "errors.deadletterqueue.topic.name", "dlq.jobs"), 0);
    configure(f, "group.share.min.session.timeout.ms", "1000");
    assert_int_equal(check(f, "share.session.timeout.ms", "5000"), ERR_INVALID); // the heartbeat interval
    assert_int_equal(check(f, "share.session.timeout.ms", "5001"), 0);
}

TEST_GROUP("share_settings")
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(share_groups_need_only_their_feature),
        GROUP_TEST(group_configs_override_broker_keys_within_their_bounds),
        GROUP_TEST(only_a_dead_letter_topic_or_an_operator_limits_deliveries),
        GROUP_TEST(dead_letters_need_the_second_level),
        cmocka_unit_test(durations_are_read_as_in_java),
        GROUP_TEST(bad_group_configs_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
