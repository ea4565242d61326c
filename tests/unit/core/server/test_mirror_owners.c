// SPDX-License-Identifier: Apache-2.0
// Whose offset or config counts, where a mirror finds that the two sites differ.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/server/mirror/mirror_sync_owners.h"
#include "tests/unit/test_group.h"

#define LOG_END 1000

static struct sync_offset committed(log_offset offset)
{
    return (struct sync_offset){.offset = offset, .origin = OFFSET_ORIGIN_NONE};
}

static struct sync_offset copied(log_offset offset)
{
    return (struct sync_offset){.offset = offset, .origin.copied = offset};
}

// The mirror had copied the offset 100.
static struct sync_offset on_copy(log_offset offset, int64_t age_ms)
{
    return (struct sync_offset){offset, {100, true}, age_ms};
}

static bool gives_way(struct sync_offset local, struct sync_offset source, bool reversed)
{
    return sync_offset_gives_way(&local, &source, LOG_END, reversed);
}

static void a_copied_offset_follows_in_both_directions(void **state)
{
    assert_true(gives_way(committed(-1), committed(100), false));
    assert_true(gives_way(copied(100), committed(200), false));
    assert_true(gives_way(copied(100), committed(0), false));
}

static void a_commit_on_a_copy_stays_until_the_source_has_passed_it_and_its_reader_is_quiet(void **state)
{
    assert_false(gives_way(on_copy(500, SYNC_READER_QUIET_MS), committed(100), false));
    assert_false(gives_way(on_copy(50, SYNC_READER_QUIET_MS), committed(100), false));
    assert_false(gives_way(on_copy(500, SYNC_READER_QUIET_MS), committed(400), false));
    assert_false(gives_way(on_copy(500, SYNC_READER_QUIET_MS - 1), committed(600), false));
    assert_true(gives_way(on_copy(500, SYNC_READER_QUIET_MS), committed(600), false));
    assert_true(gives_way(on_copy(LOG_END + 1, SYNC_READER_QUIET_MS), committed(100), false));
}

static void an_old_primary_keeps_its_offset_only_against_a_copy_of_an_older_one(void **state)
{
    assert_false(gives_way(committed(140), copied(100), true));
    assert_true(gives_way(committed(140), committed(0), true));
    assert_true(gives_way(committed(140), on_copy(120, 0), true));
    assert_true(gives_way(committed(140), copied(100), false)); // after a drill
}

static struct seen_value own(const char *text)
{
    return (struct seen_value){.kind = SEEN_OWN, .text = slice_str(text)};
}

static bool follows(const char *source, const char *local, struct seen_config before, bool source_first)
{
    return sync_config_gives_way((struct seen_config){own(source), own(local)}, before, source_first);
}

static void a_config_follows_only_if_the_source_has_changed_it_last(void **state)
{
    const struct seen_config equal = {own("a"), own("a")}, apart = {own("a"), own("mine")};
    assert_true(follows("b", "a", equal, false));
    assert_false(follows("a", "mine", equal, false));
    assert_false(follows("a", "mine", apart, false));
    assert_true(follows("b", "mine", apart, false));
    assert_false(follows("b", "mine", equal, false));
    assert_true(follows("b", "mine", equal, true));
}

static void a_config_follows_again_when_its_override_or_its_default_goes(void **state)
{
    const struct seen_value old_default = {SEEN_INHERITED, SLICE_LIT("a"), false},
                            new_default = {SEEN_INHERITED, SLICE_LIT("b"), false};
    assert_true(follows("a", "mine",
                        (struct seen_config){own("a"), {SEEN_OVERRIDE, SLICE_LIT("mine"), false}}, false));
    assert_true(sync_config_gives_way((struct seen_config){old_default, new_default},
                                      (struct seen_config){old_default, old_default}, false));
}

static void a_change_that_a_lost_source_never_sent_follows_when_it_is_the_source_again(void **state)
{
    const struct seen_config before_the_loss = {own("a"), own("a")};
    struct seen_config as_standby = {own("a"), own("b")};
    assert_false(sync_config_is_unsent(as_standby, before_the_loss, false)); // a change on a copy
    as_standby.local.unsent = sync_config_is_unsent(as_standby, before_the_loss, true);
    assert_false(follows("a", "b", as_standby, false));
    assert_true(sync_config_is_unsent(as_standby, as_standby, false));
    assert_false(sync_config_is_unsent((struct seen_config){own("a"), own("c")}, as_standby, false));
    struct strbuf row = {0};
    sync_seen_add(&row, SLICE_LIT("key"), as_standby);
    assert_true(follows("b", "a", sync_seen_find(strbuf_slice(&row), true, SLICE_LIT("key")), true));
    strbuf_fini(&row);
}

static void an_inherited_value_does_not_come_back_as_the_topics_own(void **state)
{
    const struct seen_value inherited = {SEEN_INHERITED, SLICE_LIT("a"), false};
    const struct seen_config reversed = {own("a"), inherited};
    assert_false(sync_config_gives_way(reversed, reversed, true));
    assert_true(sync_config_gives_way(reversed, (struct seen_config){inherited, inherited}, false));
}

static void the_stored_text_takes_any_bytes_and_any_truncation(void **state)
{
    struct strbuf text = {0};
    sync_seen_add(&text, SLICE_LIT("first"), (struct seen_config){own("2 a\n"), {0}});
    sync_seen_add(&text, SLICE_LIT("second"), (struct seen_config){own(""), own("b")});
    struct slice all = strbuf_slice(&text);
    assert_true(slice_equal_str(sync_seen_find(all, false, SLICE_LIT("first")).source.text, "2 a\n"));
    assert_true(slice_is_null(sync_seen_find(all, true, SLICE_LIT("first")).source.text));
    assert_true(slice_equal_str(sync_seen_find(all, true, SLICE_LIT("second")).local.text, ""));
    for (size_t len = 0; len < all.len; len++)
        assert_int_equal(sync_seen_find(slice_of(all.data, len), false, SLICE_LIT("second")).local.kind,
                         SEEN_NONE);
    strbuf_fini(&text);
}

TEST_GROUP("mirror_owners")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copied_offset_follows_in_both_directions),
        cmocka_unit_test(a_commit_on_a_copy_stays_until_the_source_has_passed_it_and_its_reader_is_quiet),
        cmocka_unit_test(an_old_primary_keeps_its_offset_only_against_a_copy_of_an_older_one),
        cmocka_unit_test(a_config_follows_only_if_the_source_has_changed_it_last),
        cmocka_unit_test(a_config_follows_again_when_its_override_or_its_default_goes),
        cmocka_unit_test(a_change_that_a_lost_source_never_sent_follows_when_it_is_the_source_again),
        cmocka_unit_test(an_inherited_value_does_not_come_back_as_the_topics_own),
        cmocka_unit_test(the_stored_text_takes_any_bytes_and_any_truncation),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
