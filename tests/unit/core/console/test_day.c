// SPDX-License-Identifier: Apache-2.0
// A day of time series: what is kept, how exactly, and in how much memory.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/metadata/replay.h"
#include "core/monitor/survey.h"
#include "core/protocol/metadata_record.h"
#include "tests/unit/test_group.h"

#define ROUND_US 5000000

static int64_t figures[DAY_MINUTES];

static int64_t figure_of_minute(int minute)
{
    if (minute % 100 < 30)
        return minute % 100 < 10 ? UNKNOWN : 7;
    return INT64_MAX / (minute % 7 + 1) >> (minute % 63);
}

static void a_track_has_the_last_day_to_three_digits(void **state)
{
    struct day_track t = {0};
    for (int minute = 0; minute < 3 * DAY_MINUTES; minute++)
        day_track_add(&t, figure_of_minute(minute));
    day_track_unpack(t.words, t.count, 0, figures);
    for (int i = 0; i < DAY_MINUTES; i++) {
        int64_t exact = figure_of_minute(2 * DAY_MINUTES + i);
        assert_true(figures[i] - exact <= exact / 200 && exact - figures[i] <= exact / 200);
    }
    for (int minute = 0; minute < 2 * DAY_MINUTES; minute++)
        day_track_add(&t, minute % 2);
    assert_int_equal(t.capacity, DAY_MINUTES);
    day_track_fini(&t);
}

static void any_words_can_be_unpacked(void **state)
{
    const int16_t words[] = {-3, INT16_MAX - 1, INT16_MIN, -1, 5};
    day_track_unpack(words, 5, 0, figures);
    assert_true(figures[0] == INT64_MAX && figures[DAY_MINUTES - 1] == 5);
    day_track_unpack(words, 1, 9, figures);
    assert_int_equal(figures[DAY_MINUTES - 1], 9);
}

struct recorder {
    struct history history;
    struct day day;
    struct image *image; // has the topic "t"
    mono_us now;
};

static struct image *image_with_topic(void)
{
    struct metadata_record record = {.type = METADATA_TOPIC, .body.topic = {.name = SLICE_LIT("t")}};
    memset(&record.body.topic.topic_id, 7, sizeof(struct uuid));
    struct image *empty = image_empty();
    struct image_builder *b = image_builder_create(empty);
    image_unref(empty);
    assert_int_equal(image_replay(b, &record, 0, 1, NULL), 0);
    return image_builder_finish(b);
}

static void lag_for(struct recorder *r, int minutes, int64_t lag)
{
    const group_stats stats = {.name = SLICE_LIT("g")};
    struct offset_lag offset = {.topic = image_topic_named(r->image, SLICE_LIT("t")), .lag = lag};
    struct group_lag group = {.stats = &stats, .coordinator = 1, .offsets = &offset, .offsets_count = 1};
    struct report none;
    const struct round round = {.time = 1, .reports = &none, .groups = &group, .groups_count = 1};
    for (int i = 0; i < minutes * 12; i++) {
        r->now += ROUND_US;
        history_record(&r->history, &round, &round, r->now);
        day_record(&r->day, &r->history, r->now);
    }
}

// Fills `figures`, and returns the number of words.
static int32_t export_lag(const struct recorder *r)
{
    struct kp_describe_broker_stats_request_day days[] = {
        {.kind = -1}, {.kind = OF_GROUP, .key = series_key_of(NULL, SLICE_LIT("g"))}};
    stats_response out = {0};
    struct arena arena;
    arena_init(&arena);
    day_export(&r->day, &r->history, &(stats_request){.days = days, .days_count = 2}, &arena, &out);
    int32_t count = out.day_tracks_count > 0 ? out.day_tracks->words_count : 0;
    day_track_unpack(out.day_tracks->words, count, 0, figures);
    arena_fini(&arena);
    return count;
}

static void a_lag_stays_for_a_day_and_a_steady_one_takes_no_room(void **state)
{
    static struct recorder r;
    r.image = image_with_topic();
    history_init(&r.history, 1);
    day_init(&r.day);
    lag_for(&r, 2 * DAY_MINUTES, 40);
    assert_int_equal(export_lag(&r), 3);
    lag_for(&r, 1, 900);
    r.now += 120ULL * ROUND_US; // the process is held up for ten minutes
    lag_for(&r, 600, 0);
    (void)export_lag(&r);
    const int64_t *peak = &figures[DAY_MINUTES - 611];
    assert_true(figures[0] == 40 && peak[-1] == 40 && peak[0] == 900);
    assert_true(peak[1] == UNKNOWN && peak[10] == UNKNOWN && peak[11] == 0);
    lag_for(&r, DAY_MINUTES - 600, 0);
    assert_int_equal(export_lag(&r), 0);
    day_fini(&r.day);
    history_fini(&r.history);
    image_unref(r.image);
}

TEST_GROUP("day")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_track_has_the_last_day_to_three_digits),
        cmocka_unit_test(any_words_can_be_unpacked),
        cmocka_unit_test(a_lag_stays_for_a_day_and_a_steady_one_takes_no_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
