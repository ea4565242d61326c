// SPDX-License-Identifier: Apache-2.0
// The bytes of Kraft's tagged fields as released nodes write them, and what readers make of other lengths.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/protocol/kraft_tags.h"
#include "tests/unit/test_group.h"

#define ID_A "aaaaaaaaaaaaaaaA"
#define ID_B "bbbbbbbbbbbbbbbB"
#define EIGHT "\x01\x02\x03\x04\x05\x06\x07\x08"
#define EIGHT_VALUE INT64_C(0x0102030405060708)
#define MINUS_ONE "\xff\xff\xff\xff\xff\xff\xff\xff"
#define PURGED EIGHT "\x80\0\0\x09"
#define RETENTION "\0\0\0\0\x05\x26\x5c\0" // one day

// Tags as a peer sends them: only this one.
#define SENT(number, text)                                                                                   \
    (&(struct kp_unknown_tags){&(struct kp_unknown_tag){NULL, number, SLICE_LIT(text)}})

static const struct uuid ids[] = {{ID_A}, {ID_B}};
static struct arena arena;
static struct kp_unknown_tags tags; // what the test has written

static int setup(void **state)
{
    arena_init(&arena);
    tags.first = NULL;
    return 0;
}

static int teardown(void **state)
{
    arena_fini(&arena);
    return 0;
}

// Checks the first tag and removes it.
static void assert_written(uint32_t number, struct slice bytes)
{
    assert_non_null(tags.first);
    assert_int_equal(tags.first->tag, number);
    assert_true(slice_equal(tags.first->bytes, bytes));
    tags.first = tags.first->next;
}

static void a_flag_is_written_empty_and_set_by_any_value(void **state)
{
    assert_false(kp_tag_has(&tags, KP_TAG_MIRROR));
    kp_tag_add_flag(&tags, KP_TAG_MIRROR, &arena);
    assert_true(kp_tag_has(&tags, KP_TAG_MIRROR));
    assert_written(10030, SLICE_LIT(""));
    assert_true(kp_tag_has(SENT(10030, "\0later"), KP_TAG_MIRROR));
}

static void the_wall_clock_has_exactly_eight_bytes(void **state)
{
    time_ms now = 0;
    assert_false(kp_tag_get_wall_clock(&tags, &now));
    kp_tag_add_wall_clock(&tags, EIGHT_VALUE, &arena);
    assert_written(10001, SLICE_LIT(EIGHT));
    assert_false(kp_tag_get_wall_clock(SENT(10001, "1234567"), &now));
    assert_false(kp_tag_get_wall_clock(SENT(10001, EIGHT "x"), &now));
    assert_true(kp_tag_get_wall_clock(SENT(10001, EIGHT), &now));
    assert_int_equal(now, EIGHT_VALUE);
}

static void full_partitions_are_read_up_to_the_last_complete_one(void **state)
{
    struct kp_full_partition full[] = {{ids[0], 1}, {ids[1], 258}};
    kp_tag_add_full_partitions(&tags, full, 0, &arena);
    assert_null(tags.first);
    kp_tag_add_full_partitions(&tags, full, 2, &arena);
    assert_written(10010, SLICE_LIT(ID_A "\0\0\0\1" ID_B "\0\0\1\2"));
    struct slice rest = SLICE_LIT(ID_A "\0\0\0\1" ID_B "\0\0\1\2" ID_A "\0\0\0");
    struct kp_full_partition read;
    for (int i = 0; i < 2; i++) {
        assert_true(kp_tag_next_full_partition(&rest, &read));
        assert_true(uuid_equal(read.topic_id, ids[i]));
        assert_int_equal(read.index, full[i].index);
    }
    assert_false(kp_tag_next_full_partition(&rest, &read));
    assert_false(kp_tag_next_full_partition(&SLICE_NULL, &read));
}

static void only_the_single_byte_2_asks_for_an_unverified_repair(void **state)
{
    kp_tag_add_repair(&tags, KP_REPAIR_NONE, &arena);
    assert_int_equal(kp_tag_get_repair(&tags), KP_REPAIR_NONE);
    kp_tag_add_repair(&tags, KP_REPAIR_VERIFIED, &arena);
    assert_written(10002, SLICE_LIT("\1"));
    kp_tag_add_repair(&tags, KP_REPAIR_UNVERIFIED, &arena);
    assert_written(10002, SLICE_LIT("\2"));
    assert_int_equal(kp_tag_get_repair(SENT(10002, "\2")), KP_REPAIR_UNVERIFIED);
    assert_int_equal(kp_tag_get_repair(SENT(10002, "\1")), KP_REPAIR_VERIFIED);
    assert_int_equal(kp_tag_get_repair(SENT(10002, "")), KP_REPAIR_VERIFIED);
    assert_int_equal(kp_tag_get_repair(SENT(10002, "\3")), KP_REPAIR_VERIFIED);
    assert_int_equal(kp_tag_get_repair(SENT(10002, "\2\0")), KP_REPAIR_VERIFIED);
}

static void a_purge_has_twelve_bytes_and_twenty_for_a_mirror(void **state)
{
    struct kp_purged purged = {.below = EIGHT_VALUE, .count = 0x80000009, .delete_retention_ms = 86400000};
    kp_tag_add_purged(&tags, purged, &arena);
    assert_written(10000, SLICE_LIT(PURGED));
    purged.has_retention = true;
    kp_tag_add_purged(&tags, purged, &arena);
    assert_written(10000, SLICE_LIT(PURGED RETENTION));
}

static void a_purge_is_read_as_far_as_its_fields_are_complete(void **state)
{
    static const char bytes[] = PURGED RETENTION "later";
    assert_int_equal(kp_tag_get_purged(&tags).below, -1);
    for (size_t len = 0; len < sizeof bytes; len++) {
        struct kp_unknown_tag tag = {.tag = 10000, .bytes = slice_of(bytes, len)};
        struct kp_purged purged = kp_tag_get_purged(&(struct kp_unknown_tags){&tag});
        assert_int_equal(purged.below, len >= 12 ? EIGHT_VALUE : -1);
        assert_int_equal(purged.count, len >= 12 ? 0x80000009 : 0);
        assert_int_equal(purged.has_retention, len >= 20);
        assert_int_equal(purged.delete_retention_ms, len >= 20 ? 86400000 : 0);
    }
}

static void the_flags_of_a_proposal_are_written_in_ascending_order(void **state)
{
    kp_tag_add_proposal_flags(&tags, (struct kp_proposal_flags){0}, &arena);
    assert_null(tags.first);
    struct kp_proposal_flags all = {.repeated = true, .hand_over = true, .intact = true};
    kp_tag_add_proposal_flags(&tags, all, &arena);
    assert_written(10000, SLICE_LIT("\1"));
    assert_written(10002, SLICE_LIT("\1"));
    assert_written(10020, SLICE_LIT("\1"));
    assert_null(tags.first);
}

static void the_flags_of_a_proposal_are_set_by_any_value(void **state)
{
    struct kp_proposal_flags none = kp_tag_get_proposal_flags(SENT(10001, "\1"));
    assert_false(none.repeated || none.hand_over || none.intact);
    assert_true(kp_tag_get_proposal_flags(SENT(10000, "")).repeated);
    assert_true(kp_tag_get_proposal_flags(SENT(10002, "\0")).hand_over);
    assert_true(kp_tag_get_proposal_flags(SENT(10020, "\1later")).intact);
}

static void clean_marks_are_read_up_to_the_last_complete_one(void **state)
{
    const broker_epoch epochs[] = {EIGHT_VALUE, -1};
    kp_tag_add_clean_marks(&tags, ids, epochs, 0, &arena);
    assert_written(10000, SLICE_LIT(""));
    kp_tag_add_clean_marks(&tags, ids, epochs, 2, &arena);
    assert_written(10000, SLICE_LIT(ID_A EIGHT ID_B MINUS_ONE));
    struct slice rest = SLICE_LIT(ID_A EIGHT ID_B MINUS_ONE ID_A "1234567");
    struct uuid dir;
    broker_epoch epoch;
    for (int i = 0; i < 2; i++) {
        assert_true(kp_tag_next_clean_mark(&rest, &dir, &epoch));
        assert_true(uuid_equal(dir, ids[i]));
        assert_int_equal(epoch, epochs[i]);
    }
    assert_false(kp_tag_next_clean_mark(&rest, &dir, &epoch));
}

static void topic_defaults_have_exactly_eight_bytes(void **state)
{
    struct kp_topic_defaults defaults = {.num_partitions = 258, .replication_factor = 3};
    kp_tag_add_topic_defaults(&tags, defaults, &arena);
    assert_written(10001, SLICE_LIT("\0\0\1\2\0\0\0\3"));
    assert_false(kp_tag_get_topic_defaults(SENT(10001, "1234567"), &defaults));
    assert_false(kp_tag_get_topic_defaults(SENT(10001, EIGHT "x"), &defaults));
    assert_true(kp_tag_get_topic_defaults(SENT(10001, EIGHT), &defaults));
    assert_int_equal(defaults.num_partitions, 0x01020304);
    assert_int_equal(defaults.replication_factor, 0x05060708);
}

static void silent_brokers_are_read_while_complete_and_there_is_room(void **state)
{
    broker_id silent[3] = {1, 258};
    kp_tag_add_silent_brokers(&tags, silent, 0, &arena);
    assert_null(tags.first);
    kp_tag_add_silent_brokers(&tags, silent, 2, &arena);
    assert_written(10000, SLICE_LIT("\0\0\0\1\0\0\1\2"));
    assert_int_equal(kp_tag_get_silent_brokers(SENT(10000, "123"), silent, 3), 0);
    assert_int_equal(kp_tag_get_silent_brokers(SENT(10000, EIGHT), silent, 1), 1);
    assert_int_equal(silent[1], 258);
    assert_int_equal(kp_tag_get_silent_brokers(SENT(10000, EIGHT "123"), silent, 3), 2);
    assert_int_equal(silent[0], 0x01020304);
    assert_int_equal(silent[1], 0x05060708);
}

static void full_dirs_are_read_while_complete_and_there_is_room(void **state)
{
    struct uuid full[3] = {0};
    kp_tag_add_full_dirs(&tags, ids, 0, &arena);
    assert_null(tags.first);
    kp_tag_add_full_dirs(&tags, ids, 2, &arena);
    assert_written(10010, SLICE_LIT(ID_A ID_B));
    assert_int_equal(kp_tag_get_full_dirs(SENT(10010, EIGHT), full, 3), 0);
    assert_int_equal(kp_tag_get_full_dirs(SENT(10010, ID_A ID_B), full, 1), 1);
    assert_false(uuid_equal(full[1], ids[1]));
    assert_int_equal(kp_tag_get_full_dirs(SENT(10010, ID_A ID_B EIGHT), full, 3), 2);
    assert_memory_equal(full, ids, sizeof ids);
}

static void the_same_file_system_has_exactly_four_bytes(void **state)
{
    assert_int_equal(kp_tag_get_same_file_system(&tags), -1);
    kp_tag_add_same_file_system(&tags, 258, &arena);
    assert_written(10000, SLICE_LIT("\0\0\1\2"));
    assert_int_equal(kp_tag_get_same_file_system(SENT(10000, "\xff\xff\xff\xff")), UINT32_MAX);
    assert_int_equal(kp_tag_get_same_file_system(SENT(10000, "123")), -1);
    assert_int_equal(kp_tag_get_same_file_system(SENT(10000, "12345")), -1);
}

static void the_start_of_a_search_has_exactly_eight_bytes(void **state)
{
    assert_int_equal(kp_tag_get_search_from_offset(&tags), 0);
    kp_tag_add_search_from_offset(&tags, EIGHT_VALUE, &arena);
    assert_written(10000, SLICE_LIT(EIGHT));
    assert_int_equal(kp_tag_get_search_from_offset(SENT(10000, EIGHT)), EIGHT_VALUE);
    assert_int_equal(kp_tag_get_search_from_offset(SENT(10000, "1234567")), 0);
    assert_int_equal(kp_tag_get_search_from_offset(SENT(10000, EIGHT "x")), 0);
}

static void a_scram_check_is_one_byte_and_the_salt(void **state)
{
    kp_tag_add_scram_check(&tags, (struct kp_scram_check){true, SLICE_LIT("salt")}, &arena);
    assert_written(10000, SLICE_LIT("\1salt"));
    kp_tag_add_scram_check(&tags, (struct kp_scram_check){false, SLICE_NULL}, &arena);
    assert_written(10000, SLICE_LIT("\0"));
    struct kp_scram_check check = kp_tag_get_scram_check(SENT(10000, "\1salt"));
    assert_true(check.matches && slice_equal_str(check.salt, "salt"));
    check = kp_tag_get_scram_check(SENT(10000, "\2"));
    assert_true(!check.matches && slice_equal_str(check.salt, ""));
    check = kp_tag_get_scram_check(SENT(10000, ""));
    assert_true(!check.matches && slice_is_null(check.salt));
}

TEST_GROUP("kraft_tags")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_flag_is_written_empty_and_set_by_any_value, setup, teardown),
        cmocka_unit_test_setup_teardown(the_wall_clock_has_exactly_eight_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(full_partitions_are_read_up_to_the_last_complete_one, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(only_the_single_byte_2_asks_for_an_unverified_repair, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_purge_has_twelve_bytes_and_twenty_for_a_mirror, setup, teardown),
        cmocka_unit_test_setup_teardown(a_purge_is_read_as_far_as_its_fields_are_complete, setup, teardown),
        cmocka_unit_test_setup_teardown(the_flags_of_a_proposal_are_written_in_ascending_order, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_flags_of_a_proposal_are_set_by_any_value, setup, teardown),
        cmocka_unit_test_setup_teardown(clean_marks_are_read_up_to_the_last_complete_one, setup, teardown),
        cmocka_unit_test_setup_teardown(topic_defaults_have_exactly_eight_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(silent_brokers_are_read_while_complete_and_there_is_room, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(full_dirs_are_read_while_complete_and_there_is_room, setup, teardown),
        cmocka_unit_test_setup_teardown(the_same_file_system_has_exactly_four_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(the_start_of_a_search_has_exactly_eight_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(a_scram_check_is_one_byte_and_the_salt, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
