// SPDX-License-Identifier: Apache-2.0
// Which events change the stored defaults of topics, and which do not.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/config/resolve.h"
#include "core/controller/controller_defaults.h"
#include "core/metadata/cluster_defaults.h"
#include "core/protocol/gen/unregister_broker_request.h"
#include "core/protocol/gen/unregister_broker_response.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define DAY "log.retention.hours=24"
#define WEEK "log.retention.hours=168"
#define MONTH "log.retention.hours=720"
#define STOCK NULL
#define NEVER "log.flush.interval.messages=" FLUSH_NEVER
#define EACH "log.flush.interval.messages=1"

enum machine { SAME_DISK, NEW_DISK, OLD_RELEASE };

static void boot(struct cluster *k, broker_id id, const char *line, enum machine machine)
{
    if (image_broker(k->img, id))
        cluster_gone(k, id);
    struct kp_broker_registration_request *in =
        cluster_registration(k, id, 1000 + (uint64_t)image_offset(k->img), NULL);
    if (machine == OLD_RELEASE)
        in->features[in->features_count - 1].max_supported_version = 6; // 0.5.0
    if (machine == NEW_DISK)
        in->log_dirs[0] = uuid_number(9000 + (uint64_t)id);
    void *features = arena_zalloc(&k->arena, ((size_t)in->features_count + 1) * sizeof *in->features);
    in->features = memcpy(features, in->features, (size_t)in->features_count * sizeof *in->features);
    if (line)
        in->features[in->features_count++].name =
            slice_str(arena_printf(&k->arena, FEATURE_DEFAULT "%s", line));
    if (machine == OLD_RELEASE) {
        cluster_store_registration(k, in);
        return;
    }
    assert_int_equal(cluster_register(k, in), KE_NONE);
    (void)cluster_beat(k, id, false, false);
}

static void retire(struct cluster *k, broker_id id)
{
    struct kp_unregister_broker_response out;
    cluster_gone(k, id);
    controller_unregister_broker(cluster_op(k), &(struct kp_unregister_broker_request){.broker_id = id}, &out,
                                 &k->records);
    cluster_commit(k);
    assert_int_equal(out.error_code, KE_NONE);
    controller_defaults_review(cluster_op(k), &k->records);
    cluster_commit(k);
}

static int64_t days_on(struct cluster *k, broker_id id)
{
    const struct topic_default *d = topic_default_named(SLICE_LIT("log.retention.ms"));
    return default_line_rank(d, broker_applied_default(k->img, image_broker(k->img, id), d)) / 86400000;
}

static const char *obstacle(struct cluster *k, broker_id target)
{
    return controller_defaults_obstacle(cluster_op(k), image_topic_named(k->img, SLICE_LIT("t")),
                                        cluster_part(k, "t", 0), target);
}

// Brokers 1 and 2, and a topic on the first.
static struct cluster *pair(void **state, const char *first, const char *second, enum machine machine)
{
    boot(*state, 1, first, machine);
    boot(*state, 2, second, machine);
    cluster_create_on(*state, "t", (int32_t[]){1}, 1);
    return *state;
}

static void a_new_cluster_takes_what_a_file_states(void **state)
{
    struct cluster *k = pair(state, STOCK, DAY, SAME_DISK);
    assert_int_equal(days_on(k, 1), 1);
}

static void new_brokers_change_nothing_even_when_the_old_ones_have_left(void **state)
{
    struct cluster *k = pair(state, DAY, DAY, SAME_DISK);
    boot(k, 3, STOCK, SAME_DISK);
    boot(k, 4, WEEK, SAME_DISK);
    assert_int_equal(days_on(k, 3), 1);
    for (broker_id id = 1; id <= 3; id++)
        retire(k, id);
    boot(k, 4, WEEK, SAME_DISK);
    assert_int_equal(days_on(k, 4), 1);
}

static void replaced_machines_change_nothing(void **state)
{
    struct cluster *k = pair(state, MONTH, MONTH, SAME_DISK);
    boot(k, 1, WEEK, NEW_DISK);
    boot(k, 2, WEEK, NEW_DISK);
    assert_int_equal(days_on(k, 2), 30);
}

static void a_rolling_change_applies_with_the_last_broker(void **state)
{
    struct cluster *k = pair(state, MONTH, MONTH, SAME_DISK);
    boot(k, 1, DAY, SAME_DISK);
    assert_int_equal(days_on(k, 1), 30);
    boot(k, 2, "log.retention.ms=86400000", SAME_DISK);
    assert_int_equal(days_on(k, 1), 1);
    boot(k, 2, STOCK, SAME_DISK);
    assert_int_equal(days_on(k, 2), 1);
    boot(k, 1, STOCK, SAME_DISK);
    assert_int_equal(days_on(k, 2), 7);
}

static void a_change_waits_for_a_dead_broker_until_it_is_unregistered(void **state)
{
    struct cluster *k = pair(state, MONTH, MONTH, SAME_DISK);
    boot(k, 3, MONTH, SAME_DISK);
    cluster_gone(k, 2);
    boot(k, 1, DAY, SAME_DISK);
    boot(k, 3, DAY, SAME_DISK);
    assert_int_equal(days_on(k, 1), 30);
    retire(k, 2);
    assert_int_equal(days_on(k, 1), 1);
}

static void files_that_never_had_the_line_must_all_state_a_new_value(void **state)
{
    struct cluster *k = pair(state, MONTH, MONTH, SAME_DISK);
    boot(k, 3, STOCK, SAME_DISK);
    boot(k, 4, STOCK, SAME_DISK);
    retire(k, 1);
    retire(k, 2);
    static const char *const edits[] = {WEEK, STOCK, MONTH, STOCK, WEEK};
    for (size_t i = 0; i < sizeof edits / sizeof *edits; i++) {
        boot(k, 3, edits[i], SAME_DISK);
        assert_int_equal(days_on(k, 3), 30);
    }
    boot(k, 4, WEEK, SAME_DISK);
    assert_int_equal(days_on(k, 3), 7);
}

static void what_all_remaining_brokers_have_retained_becomes_the_default(void **state)
{
    struct cluster *k = pair(state, DAY, MONTH, OLD_RELEASE);
    boot(k, 1, DAY, SAME_DISK);
    retire(k, 2);
    boot(k, 3, STOCK, SAME_DISK);
    assert_int_equal(days_on(k, 3), 1);
}

static void one_edit_does_not_carry_the_files_of_new_brokers(void **state)
{
    struct cluster *k = pair(state, MONTH, MONTH, SAME_DISK);
    boot(k, 3, DAY, SAME_DISK);
    boot(k, 2, DAY, SAME_DISK);
    retire(k, 1);
    boot(k, 2, DAY, SAME_DISK);
    assert_int_equal(days_on(k, 3), 30);
}

static void the_first_upgraded_broker_does_not_decide_what_the_others_have_yet_to_tell(void **state)
{
    struct cluster *k = pair(state, STOCK, STOCK, OLD_RELEASE);
    boot(k, 2, STOCK, SAME_DISK);
    boot(k, 1, "message.max.bytes=5000000", SAME_DISK);
    boot(k, 3, STOCK, SAME_DISK);
    assert_null(obstacle(k, 3));
    assert_non_null(strstr(obstacle(k, 2), "would refuse large records"));
}

static void the_silent_files_of_stopped_old_brokers_outvote_a_short_retention(void **state)
{
    struct cluster *k = pair(state, DAY, STOCK, OLD_RELEASE);
    boot(k, 3, STOCK, OLD_RELEASE);
    boot(k, 1, DAY, SAME_DISK);
    boot(k, 4, STOCK, SAME_DISK);
    assert_int_equal(days_on(k, 4), 7);
}

static void a_lost_line_does_not_win_by_staying_last(void **state)
{
    struct cluster *k = pair(state, MONTH, MONTH, SAME_DISK);
    boot(k, 1, STOCK, SAME_DISK);
    retire(k, 2);
    assert_int_equal(days_on(k, 1), 30);
}

static void a_broker_that_joins_during_an_upgrade_follows_the_old_ones(void **state)
{
    struct cluster *k = pair(state, DAY, DAY, OLD_RELEASE);
    boot(k, 3, MONTH, SAME_DISK);
    assert_int_equal(days_on(k, 3), 1);
}

static void an_upgrade_keeps_each_brokers_value_and_no_move_shortens_one(void **state)
{
    struct cluster *k = pair(state, MONTH, STOCK, OLD_RELEASE);
    for (int round = 0; round < 2; round++) {
        boot(k, 2, STOCK, SAME_DISK);
        boot(k, 1, MONTH, SAME_DISK);
        assert_int_equal(days_on(k, 1), 30);
        assert_int_equal(days_on(k, 2), 7);
    }
    assert_non_null(strstr(obstacle(k, 2), "would delete records"));
    boot(k, 2, MONTH, SAME_DISK);
    assert_int_equal(days_on(k, 2), 30);
    assert_null(obstacle(k, 2));
}

static const char *flush_count_on(struct cluster *k, broker_id id)
{
    const struct topic_default *d = topic_default_named(SLICE_LIT("log.flush.interval.messages"));
    struct default_line line = broker_applied_default(k->img, image_broker(k->img, id), d);
    return slice_is_null(line.key) ? "unset" : default_line_text(d, line, &k->arena);
}

// Leaves brokers 1 and 2 as a controller of 0.7.0 registers them, with this line stored for the count.
static void register_as_0_7(struct cluster *k, const char *stored)
{
    struct slice name = SLICE_LIT("log.flush.interval.messages");
    (void)cluster_op(k);
    private_section_set(&k->records, cluster_section(PRIVATE_TOPIC_DEFAULTS), name, slice_str(stored));
    cluster_commit(k);
    for (broker_id id = 1; id <= 2; id++) {
        const struct image_broker *b = image_broker(k->img, id);
        for (int32_t i = 0; i < b->features_count; i++)
            if (slice_equal_str(b->features[i].name, FEATURE_STORED_DEFAULTS))
                ((struct image_feature_range *)(uintptr_t)b->features)[i].max = 0;
    }
}

static void a_never_that_0_7_has_not_stored_holds_and_becomes_the_default(void **state)
{
    struct cluster *k = pair(state, NEVER, NEVER, SAME_DISK);
    register_as_0_7(k, NULL);
    assert_string_equal(flush_count_on(k, 1), NEVER);
    controller_defaults_review(cluster_op(k), &k->records);
    cluster_commit(k);
    boot(k, 3, STOCK, SAME_DISK);
    assert_string_equal(flush_count_on(k, 3), NEVER);
}

static void an_upgrade_keeps_the_never_of_one_file_and_no_move_syncs_less(void **state)
{
    struct cluster *k = pair(state, STOCK, NEVER, SAME_DISK);
    register_as_0_7(k, NULL);
    boot(k, 1, STOCK, SAME_DISK);
    boot(k, 2, NEVER, SAME_DISK);
    assert_string_equal(flush_count_on(k, 1), "unset");
    assert_string_equal(flush_count_on(k, 2), NEVER);
    assert_non_null(strstr(obstacle(k, 2), "would sync less"));
}

static void a_never_that_has_left_the_files_under_0_7_ends_with_the_upgrade(void **state)
{
    struct cluster *k = pair(state, STOCK, STOCK, SAME_DISK);
    register_as_0_7(k, NEVER);
    boot(k, 1, STOCK, SAME_DISK);
    boot(k, 3, STOCK, SAME_DISK);
    for (broker_id id = 1; id <= 3; id++)
        assert_string_equal(flush_count_on(k, id), "unset");
}

static void a_new_cluster_syncs_unless_every_file_says_otherwise(void **state)
{
    struct cluster *k = pair(state, NEVER, STOCK, SAME_DISK);
    assert_string_equal(flush_count_on(k, 1), "unset");
    assert_string_equal(flush_count_on(k, 2), "unset");
}

static void a_new_brokers_never_does_not_end_the_syncs(void **state)
{
    struct cluster *k = pair(state, STOCK, STOCK, SAME_DISK);
    boot(k, 3, NEVER, SAME_DISK);
    assert_string_equal(flush_count_on(k, 3), "unset");
}

// Unlike an unset key, it holds in a topic that has a flush.ms.
static void a_stated_count_of_1_is_stored_until_it_has_left_every_file(void **state)
{
    struct cluster *k = pair(state, EACH, EACH, SAME_DISK);
    boot(k, 1, STOCK, SAME_DISK);
    assert_string_equal(flush_count_on(k, 1), EACH);
    boot(k, 2, STOCK, SAME_DISK);
    assert_string_equal(flush_count_on(k, 1), "unset");
}

static void each_default_is_named_by_its_strongest_key_and_has_a_built_in_value(void **state)
{
    struct cluster *k = *state;
    for (const struct topic_default *d = topic_defaults; d < topic_defaults + TOPIC_DEFAULTS; d++) {
        assert_int_equal(topic_default_place(d, slice_str(d->name)), 0);
        if (d->order == ORDER_FLUSH) // no line means the same as its absence
            continue;
        const char *text = default_line_text(d, (struct default_line){0}, &k->arena);
        struct default_line line = default_line_parse(slice_str(text + strlen("the built-in ")));
        assert_true(topic_default_place(d, line.key) >= 0);
        assert_true(default_lines_agree(d, line, (struct default_line){0}));
    }
}

static int start(void **state)
{
    static struct cluster k;
    cluster_init(&k);
    *state = &k;
    return 0;
}

static int stop(void **state)
{
    cluster_fini(*state);
    return 0;
}

static void any_flush_time_syncs_less_than_an_unset_key(void **state)
{
    const struct topic_default *d = topic_defaults;
    while (strcmp(d->topic_key, "flush.ms") != 0)
        d++;
    int64_t unset = default_line_rank(d, (struct default_line){SLICE_NULL, SLICE_NULL});
    assert_true(default_line_rank(d, (struct default_line){slice_str(d->name), SLICE_LIT("0")}) < unset);
    assert_true(default_line_rank(d, (struct default_line){slice_str(d->name), SLICE_LIT("1")}) < unset);
}

TEST_GROUP("defaults")
{
#define T(f) cmocka_unit_test_setup_teardown(f, start, stop)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_flush_time_syncs_less_than_an_unset_key),
        T(a_new_cluster_takes_what_a_file_states),
        T(new_brokers_change_nothing_even_when_the_old_ones_have_left),
        T(replaced_machines_change_nothing),
        T(a_rolling_change_applies_with_the_last_broker),
        T(a_change_waits_for_a_dead_broker_until_it_is_unregistered),
        T(files_that_never_had_the_line_must_all_state_a_new_value),
        T(what_all_remaining_brokers_have_retained_becomes_the_default),
        T(one_edit_does_not_carry_the_files_of_new_brokers),
        T(the_first_upgraded_broker_does_not_decide_what_the_others_have_yet_to_tell),
        T(the_silent_files_of_stopped_old_brokers_outvote_a_short_retention),
        T(a_lost_line_does_not_win_by_staying_last),
        T(a_broker_that_joins_during_an_upgrade_follows_the_old_ones),
        T(an_upgrade_keeps_each_brokers_value_and_no_move_shortens_one),
        T(a_never_that_0_7_has_not_stored_holds_and_becomes_the_default),
        T(an_upgrade_keeps_the_never_of_one_file_and_no_move_syncs_less),
        T(a_never_that_has_left_the_files_under_0_7_ends_with_the_upgrade),
        T(a_new_cluster_syncs_unless_every_file_says_otherwise),
        T(a_new_brokers_never_does_not_end_the_syncs),
        T(a_stated_count_of_1_is_stored_until_it_has_left_every_file),
        T(each_default_is_named_by_its_strongest_key_and_has_a_built_in_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
