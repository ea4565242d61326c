// SPDX-License-Identifier: Apache-2.0
// How long offsets stay if nobody has set their retention, and by whose clock.
#include <stdio.h>

#include "core/group/consumption.h"
#include "core/group/expiry.h"
#include "core/shard/name_patterns.h"
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

#define HOUR_MS 3600000LL
#define DAY_MS (24 * HOUR_MS)
#define CHECK_MS 600000

// Answers the shard's question, if it has one. Returns the number of its partitions.
static int32_t tell_log_start(struct fixture *f, log_offset start)
{
    struct list_node *n = list_pop(&f->shard->actions);
    if (!n)
        return 0;
    struct log_start_query *q = log_start_query_of(LIST_ENTRY(n, struct shard_action, link));
    int32_t count = q->partitions.count;
    for (int32_t i = 0; i < count; i++)
        q->starts[i] = start;
    q->base.finish(f->shard, &q->base);
    settle(f, 0);
    return count;
}

static void an_offset_stays_until_the_log_start_has_passed_it(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(commit(f, NULL, "t", 0, 30), KE_NONE);
    assert_int_equal(commit(f, NULL, "t", 1, 31), KE_NONE);
    advance(f, (7 * DAY_MS) - CHECK_MS);
    assert_int_equal(tell_log_start(f, 99), 0);
    for (const log_offset *start = (log_offset[]){-1, 0, 30, 31}; *start < 31; start++) {
        advance(f, 100 * DAY_MS);
        assert_int_equal(tell_log_start(f, *start), 2);
        assert_int_equal(committed(f, "t", 0), 30);
    }
    advance(f, CHECK_MS);
    assert_int_equal(tell_log_start(f, 31), 2);
    assert_true(committed(f, "t", 0) == -1 && committed(f, "t", 1) == 31);
    advance(f, CHECK_MS);
    assert_int_equal(tell_log_start(f, 32), 1);
    assert_string_equal(listed_as(f), "absent");
}

static void a_commit_during_the_question_keeps_the_offset(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(commit(f, NULL, "t", 0, 30), KE_NONE);
    advance(f, 8 * DAY_MS);
    assert_int_equal(commit(f, NULL, "t", 0, 40), KE_NONE);
    assert_int_equal(tell_log_start(f, 50), 1);
    assert_int_equal(committed(f, "t", 0), 40);
}

static void a_clock_that_is_ahead_expires_nothing(void **state)
{
    struct fixture *f = *state;
    configure(f, "offsets.retention.minutes", "10080");
    assert_int_equal(commit(f, NULL, "t", 0, 30), KE_NONE);
    f->shard->wall += f->shard->wall_lead_ms = 365 * DAY_MS;
    advance(f, 6 * DAY_MS);
    assert_int_equal(committed(f, "t", 0), 30);
    advance(f, 2 * DAY_MS);
    assert_int_equal(committed(f, "t", 0), -1);
}

static bool is_abandoned(struct fixture *f)
{
    struct consumption c;
    struct group *g = group_find(f->shard, GROUP);
    consumption_open(&c, g, f->shard->wall);
    bool abandoned = consumption_of_topic(&c, offsets_of(g, SLICE_LIT("t"))).abandoned;
    consumption_close(&c);
    return abandoned;
}

static void the_lag_of_a_group_counts_only_until_its_offsets_are_overdue(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(commit(f, NULL, "t", 0, 30), KE_NONE);
    advance(f, 6 * DAY_MS);
    assert_false(is_abandoned(f));
    advance(f, 2 * DAY_MS);
    assert_int_equal(tell_log_start(f, 0), 1);
    assert_true(is_abandoned(f));
    assert_int_equal(commit(f, NULL, "t", 0, 31), KE_NONE);
    assert_false(is_abandoned(f));
}

// As the coordinator's driver does after each step.
static void make_room(struct fixture *f)
{
    struct shard *s = f->shard;
    leftovers_judge(s, &group_shard_type);
    budget_add(s->budget, s->bytes - s->budget->used);
    leftovers_forget(s, &group_shard_type);
    budget_add(s->budget, s->bytes - s->budget->used);
    settle(f, 0);
}

static void commit_as(struct fixture *f, const char *pattern, int number)
{
    char id[32];
    (void)snprintf(id, sizeof id, "%s-%d", pattern, number);
    struct kp_offset_commit_request_offset_commit_request_partition p = {.committed_offset = 5};
    struct kp_offset_commit_request_offset_commit_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_count = 1};
    struct kp_offset_commit_request in = {.group_id = slice_str(id),
                                          .generation_id_or_member_epoch = -1,
                                          .retention_time_ms = -1,
                                          .topics = &t,
                                          .topics_count = 1};
    struct kp_offset_commit_response_offset_commit_response_partition result = {0};
    struct kp_offset_commit_response_offset_commit_response_topic results = {.partitions = &result};
    struct kp_offset_commit_response out = {.topics = &results};
    assert_int_equal(group_commit_offsets(f->shard, new_call(f, 8), &in, &out), KE_NONE);
    make_room(f);
}

// The topic keeps its records for ever, and the share has room for a tenth of the groups.
static void a_year_of_throwaway_and_abandoned_groups_fits_and_raises_no_alarm(void **state)
{
    struct fixture *f = *state;
    struct budget_share share = {.limit = 512 << 10};
    f->unchecked = true;
    configure(f, "offsets.retention.check.interval.ms", "21600000");
    f->shard->budget = &share;
    f->shard->pattern_table = pattern_table_create(&share);
    for (int day = 0; day < 365; day++) {
        for (int i = 0; i < 5; i++) {
            commit_as(f, "console", (5 * day) + i);
            commit_as(f, "branch", (5 * day) + i);
            if (day > 0)
                commit_as(f, "branch", (5 * (day - 1)) + i);
        }
        if (day % 30 == 0) {
            assert_true(day == 0 || group_find(f->shard, SLICE_LIT("monthly-0")));
            commit_as(f, "monthly", 0);
        }
        advance(f, DAY_MS);
        (void)tell_log_start(f, 0);
        make_room(f);
        struct pattern_notice notices[PATTERN_NOTICES_MAX];
        assert_int_equal(pattern_table_notices(f->shard->pattern_table, f->shard->wall, notices), 0);
        assert_int_equal(budget_state(&share, f->shard->now, 0), BUDGET_AMPLE);
    }
    assert_int_equal(share.forgotten, 0);
    struct pattern_table *table = f->shard->pattern_table;
    reload(f, false); // the fixture's shard must not outlive the share
    pattern_table_free(table);
}

TEST_GROUP("expiry")
{
    const struct CMUnitTest tests[] = {
        GROUP_TEST(an_offset_stays_until_the_log_start_has_passed_it),
        GROUP_TEST(a_commit_during_the_question_keeps_the_offset),
        GROUP_TEST(a_clock_that_is_ahead_expires_nothing),
        GROUP_TEST(the_lag_of_a_group_counts_only_until_its_offsets_are_overdue),
        GROUP_TEST(a_year_of_throwaway_and_abandoned_groups_fits_and_raises_no_alarm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
