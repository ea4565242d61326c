// SPDX-License-Identifier: Apache-2.0
// What a group says while it does not settle, and whom it takes for a consumer that is no member.
#include <stdio.h>

#include "core/group/offsets.h"
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

#define NOTICE_MS 10000

static struct {
    struct log_sink sink;
    char fields[LOG_FIELDS_BYTES]; // of the last line about waiting
    int count;
} waits;

static void note_wait(struct log_sink *s, const struct log_line *line)
{
    if (strcmp(line->message, "rebalance waits for a member") != 0)
        return;
    (void)snprintf(waits.fields, sizeof waits.fields, "%s", line->fields);
    waits.count++;
}

// Lets the time until the notice pass. It must name this client alone, or nobody for NULL.
static void expect_notice(struct fixture *f, const struct client *c, const char *reason)
{
    waits.sink.write = note_wait;
    waits.sink.level = LOG_LEVEL_INFO;
    waits.count = 0;
    f->shard->log = &waits.sink;
    advance(f, NOTICE_MS - 1);
    assert_int_equal(waits.count, 0);
    advance(f, 1);
    assert_int_equal(waits.count, c != NULL);
    if (c)
        assert_true(memmem(waits.fields, strlen(waits.fields), c->id.data, c->id.len) &&
                    strstr(waits.fields, reason));
}

static void a_classic_rebalance_names_whom_each_phase_awaits(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    struct client b = {0};
    form_group(f, &a, &b);
    expect_notice(f, NULL, NULL);
    assert_int_equal(join(f, &a), HELD);
    expect_notice(f, &b, "has not rejoined");
    assert_int_equal(join(f, &b), KE_NONE);
    expect_notice(f, &a, "has not sent the assignment");
}

static void a_consumer_group_names_who_keeps_partitions(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("first")};
    struct client b = {.id = SLICE_LIT("second")};
    assert_int_equal(beat(f, &a), KE_NONE);
    expect_notice(f, NULL, NULL);
    assert_int_equal(beat(f, &b), KE_NONE);
    expect_notice(f, &a, "has not asked for its new assignment");
    assert_int_equal(beat(f, &a), KE_NONE);
    expect_notice(f, &a, "has not given up");
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(beat(f, &b), KE_NONE);
    advance(f, 2 * (int64_t)NOTICE_MS);
    expect_notice(f, NULL, NULL);
}

static void a_refusal_names_both_sides(void **state)
{
    struct fixture *f = *state;
    struct client a = {.protocols = {"sticky", "range"}};
    struct client b = {0};
    struct client other_assignor = {.protocols = {"sticky", "odd one"}};
    struct client other_type = {.type = "connect"};
    form_group(f, &a, &b);
    assert_int_equal(join(f, &other_assignor), KE_INCONSISTENT_GROUP_PROTOCOL);
    assert_non_null(
        strstr(other_assignor.call->message, "sticky,\"odd one\", but the members have only range in"));
    assert_int_equal(join(f, &other_type), KE_INCONSISTENT_GROUP_PROTOCOL);
    assert_non_null(strstr(other_type.call->message, "is connect, but that of the group is consumer"));
}

static void a_commit_from_outside_counts_until_members_come(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a")};
    time_ms then = f->shard->wall;
    assert_int_equal(commit(f, NULL, "t", 0, 1), KE_NONE);
    advance(f, 1000);
    reload(f, true);
    assert_int_equal(offsets_outside_commit_time(group_find(f->shard, GROUP)), then);
    assert_int_equal(beat(f, &a), KE_NONE);
    advance(f, 1000);
    assert_int_equal(commit(f, &a, "t", 0, 2), KE_NONE);
    assert_int_equal(offsets_outside_commit_time(group_find(f->shard, GROUP)), 0);
    advance(f, SESSION_MS);
    assert_int_equal(offsets_outside_commit_time(group_find(f->shard, GROUP)), 0);
}

TEST_GROUP("unsettled")
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(a_classic_rebalance_names_whom_each_phase_awaits),
        GROUP_TEST(a_consumer_group_names_who_keeps_partitions),
        GROUP_TEST(a_refusal_names_both_sides),
        GROUP_TEST(a_commit_from_outside_counts_until_members_come),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
