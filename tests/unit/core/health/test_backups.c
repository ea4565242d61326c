// SPDX-License-Identifier: Apache-2.0
// When regular backups count as stopped, by their times, locations and the controller's clock.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/backup/backup_log.h"
#include "core/controller/backup/rhythm.h"
#include "core/metadata/private_state.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

#define MINUTE ((time_ms)60000)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define MONDAY ((4 + 7 * 3000) * DAY)
#define EVERY_DAY 0x7fU // a bit for each, from Monday on
#define WEEKDAYS 0x1fU
#define EVERY_HOUR 0xffffffU

static struct cluster k;
static uint64_t seed;

static int set_up(void **state)
{
    cluster_init(&k);
    seed = 1;
    return 0;
}

static int tear_down(void **state)
{
    cluster_fini(&k);
    return 0;
}

static time_ms random_below(time_ms limit)
{
    seed = seed * 6364136223846793005U + 1442695040888963407U;
    return (time_ms)((seed >> 20) % (uint64_t)limit);
}

// ---- rhythms

struct times {
    time_ms items[RHYTHM_TIMES_MAX + 1];
    size_t count;
};

static struct rhythm add_time(struct times *t, time_ms time)
{
    memmove(t->items + 1, t->items, t->count * sizeof time);
    t->items[0] = time;
    t->count += t->count < RHYTHM_TIMES_MAX;
    return rhythm_of(t->items, t->count);
}

// Runs a timer for three weeks, and an hour later from the tenth day on. It is never overdue, and after its
// first week its end would be noticed within `patience` of the first missing run.
static void run_timer(unsigned days, unsigned hours, int first_day, int zone, time_ms patience)
{
    struct times t = {0};
    struct rhythm r = {0};
    for (int hour = 24 * first_day; hour < 24 * (first_day + 21); hour++) {
        if (!(days >> (hour / 24 % 7) & 1) || !(hours >> (hour % 24) & 1))
            continue;
        time_ms now =
            MONDAY + (hour - zone + (hour / 24 >= first_day + 10)) * HOUR + random_below(5 * MINUTE);
        if ((r.period_ms > 0 && now >= r.overdue_at) ||
            (hour > 24 * (first_day + 18) && (r.period_ms == 0 || r.overdue_at > now + patience)))
            fail_msg("days %x, hours %x, from day %d in zone %d: at hour %d, it is due in %lld min", days,
                     hours, first_day, zone, hour, (long long)((r.overdue_at - now) / MINUTE));
        r = add_time(&t, now);
    }
}

static void a_running_timer_is_never_overdue_and_soon_missed(void **state)
{
    for (int day = 0; day < 7; day++) {
        for (int zone = -8; zone <= 10; zone += 9) {
            run_timer(EVERY_DAY, EVERY_HOUR, day, zone, 3 * DAY);
            run_timer(EVERY_DAY, 1U << 2, day, zone, 27 * HOUR);
            run_timer(EVERY_DAY, 1U << 2 | 1U << 12, day, zone, DAY);
            run_timer(WEEKDAYS, 1U << 0, day, zone, 27 * HOUR);
            run_timer(WEEKDAYS, 1U << 22, day, zone, 27 * HOUR);
            run_timer(WEEKDAYS, EVERY_HOUR, day, zone, 3 * DAY);
            run_timer(WEEKDAYS, 0x1ffU << 9, day, zone, 3 * DAY);
            run_timer(0x15, 1U << 3, day, zone, 3 * DAY);
        }
    }
}

static void hourly_backups_on_weekdays_are_missed_within_hours_on_a_tuesday(void **state)
{
    struct times t = {0};
    struct rhythm r = {0};
    for (int hour = 0; hour <= 8 * 24 + 12; hour++)
        if (hour / 24 % 7 < 5)
            r = add_time(&t, MONDAY + hour * HOUR);
    assert_in_range(r.overdue_at - t.items[0], 2 * HOUR + 1, 4 * HOUR);
}

static void monthly_backups_may_have_long_months(void **state)
{
    static const int days[] = {30, 31, 30, 31, 31, 28, 31, 30, 31, 30, 31, 31};
    struct times t = {0};
    struct rhythm r = add_time(&t, MONDAY);
    for (size_t i = 0; i < sizeof days / sizeof *days; i++) {
        time_ms now = t.items[0] + days[i] * DAY;
        assert_true(i < 3 || (now < r.overdue_at && r.overdue_at < now + 9 * DAY));
        r = add_time(&t, now);
    }
}

static void failed_runs_and_runs_by_hand_leave_a_schedule_regular(void **state)
{
    struct times t = {0};
    for (int day = 0; day < 60; day++) {
        if (day % 17 != 16)
            assert_true(add_time(&t, MONDAY + day * DAY).period_ms == DAY || day < 3);
        if (day > 20 && day % 9 == 0)
            assert_int_equal(add_time(&t, MONDAY + day * DAY + 8 * HOUR + random_below(8 * HOUR)).period_ms,
                             DAY);
    }
}

// Somebody may keep a rhythm by chance, and nothing tells that from a timer.
static void backups_by_hand_are_seldom_regular(void **state)
{
    int regular = 0;
    for (int person = 0; person < 1000; person++) {
        struct times t = {0};
        struct rhythm r = {0};
        time_ms day = MONDAY;
        for (int i = 0; i < 1 + person % 40; i++, day += (1 + random_below(20)) * DAY)
            r = add_time(&t, day + 9 * HOUR + random_below(8 * HOUR));
        regular += r.period_ms > 0;
    }
    assert_in_range(regular, 0, 10);
}

// ---- locations

static void report(const char *location, bool is_whole, time_ms now)
{
    const struct controller *c = cluster_op(&k);
    backup_log_add(&k.records, c->image,
                   (struct backup_report){slice_str(location), is_whole, 0, c->next_offset}, now);
    cluster_commit(&k);
}

static void report_days(const char *location, int first, int end)
{
    for (int day = first; day < end; day++)
        report(location, true, MONDAY + day * DAY);
}

static struct backup_state state_on(int day)
{
    const struct image *image = cluster_op(&k)->image;
    return backup_state_of(image, MONDAY + day * DAY, &k.arena);
}

static void expect_stopped(int day, const char *location)
{
    struct backup_state s = state_on(day);
    assert_int_equal(s.stopped_count, location != NULL);
    assert_true(!location || slice_equal_str(s.stopped->location, location));
}

static void tries_within_an_hour_are_no_schedule(void **state)
{
    assert_int_equal(state_on(0).last.location.len, 0);
    for (int i = 0; i < 60; i++)
        report("/a", true, MONDAY + i * MINUTE);
    expect_stopped(400, NULL);
    assert_int_equal(state_on(400).last.age_ms, 400 * DAY - 59 * MINUTE);
}

static void a_frequent_schedule_is_watched_like_an_hourly_one(void **state)
{
    for (time_ms time = 0; time <= 10 * DAY; time += 15 * MINUTE)
        report("/a", true, MONDAY + time);
    expect_stopped(10, NULL);
    expect_stopped(11, "/a");
}

static void a_schedule_may_move_beside_another(void **state)
{
    for (int day = 0; day < 100; day++) {
        if (day < 90)
            report("/mnt/near", true, MONDAY + day * DAY);
        report(arena_printf(&k.arena, "s3://far/%d", day), true, MONDAY + day * DAY + HOUR);
        expect_stopped(day + 1, day < 91 ? NULL : "/mnt/near");
    }
    assert_int_equal(state_on(103).stopped_count, 2);
    assert_int_equal(private_state_section(cluster_op(&k)->image, PRIVATE_BACKUPS)->entries_count, 64);
}

static void backups_by_hand_do_not_hide_the_name_of_a_dead_schedule(void **state)
{
    report_days("s3://a", 0, 10);
    report_days("/x", 15, 16);
    report("/x", true, MONDAY + 15 * DAY + MINUTE);
    expect_stopped(30, "s3://a and then /x");
    report_days("/y", 16, 17);
    expect_stopped(30, "s3://a and then /x and then /y");
    report_days("/y", 17, 19);
    expect_stopped(30, "/y");
}

static void partial_backups_replace_no_whole_ones(void **state)
{
    report_days("/a", 0, 10);
    for (int day = 10; day < 20; day++)
        report("/a", false, MONDAY + day * DAY);
    expect_stopped(19, "/a");
    assert_int_equal(state_on(19).last.age_ms, 10 * DAY);
}

static void a_time_from_a_clock_that_was_ahead_hides_no_stop(void **state)
{
    report_days("/a", 0, 10);
    report_days("/a", 4000, 4001);
    expect_stopped(15, "/a");
    assert_int_equal(state_on(15).last.age_ms, 6 * DAY);
    report_days("/a", 15, 16);
    assert_int_equal(state_on(4000).last.age_ms, 3985 * DAY);
}

static void an_ended_schedule_keeps_its_age_and_can_begin_again(void **state)
{
    report_days("/a", 0, 10);
    report_days("/b", 10, 12);
    log_offset id = state_on(20).stopped->id;
    const struct controller *c = cluster_op(&k);
    backup_log_end_schedule(&k.records, c->image, id, MONDAY + 20 * DAY);
    cluster_commit(&k);
    expect_stopped(20, NULL);
    assert_int_equal(state_on(20).last.age_ms, 9 * DAY);
    report_days("/b", 30, 40);
    expect_stopped(43, "/b");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

TEST_GROUP("backups")
{
    const struct CMUnitTest tests[] = {
        TEST(a_running_timer_is_never_overdue_and_soon_missed),
        TEST(hourly_backups_on_weekdays_are_missed_within_hours_on_a_tuesday),
        TEST(monthly_backups_may_have_long_months),
        TEST(failed_runs_and_runs_by_hand_leave_a_schedule_regular),
        TEST(backups_by_hand_are_seldom_regular),
        TEST(tries_within_an_hour_are_no_schedule),
        TEST(a_frequent_schedule_is_watched_like_an_hourly_one),
        TEST(a_schedule_may_move_beside_another),
        TEST(backups_by_hand_do_not_hide_the_name_of_a_dead_schedule),
        TEST(partial_backups_replace_no_whole_ones),
        TEST(a_time_from_a_clock_that_was_ahead_hides_no_stop),
        TEST(an_ended_schedule_keeps_its_age_and_can_begin_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
