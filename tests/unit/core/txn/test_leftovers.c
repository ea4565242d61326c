// SPDX-License-Identifier: Apache-2.0
// Who pays when several applications fill one share, with shards that hold nothing but names.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/shard/name_patterns.h"
#include "core/shard/shard.h"
#include "tests/unit/test_group.h"

#define SHARDS 8
#define NAME_BYTES 256
#define ROOM 2048 // names in half of the share
#define FLOOD (3 * ROOM)
#define LEFTOVER_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

struct name {
    struct leftover leftover;
    struct shard *shard; // NULL: forgotten
    time_ms used_at;
    char text[48];
};

struct fixture {
    struct budget_share share;
    struct pattern_table *pattern_table;
    struct shard shards[SHARDS];
    struct name names[3 * FLOOD];
    int count; // also the time
    uint64_t user, random;
};

static struct leftover_verdict judge(struct shard *s, struct leftover *l)
{
    const struct name *n = LIST_ENTRY(l, struct name, leftover);
    return (struct leftover_verdict){LEFTOVER_SPENT, slice_str(n->text), NAME_BYTES, n->used_at};
}

static void forget(struct shard *s, struct leftover *l)
{
    leftover_remove(s, l);
    LIST_ENTRY(l, struct name, leftover)->shard = NULL;
    s->bytes -= NAME_BYTES;
}

static const struct shard_type type = {.name = "names", .judge_leftover = judge, .forget_leftover = forget};

static int setup(void **state)
{
    struct fixture *f = *state = mem_zalloc(sizeof *f);
    f->share.limit = 2LL * ROOM * NAME_BYTES;
    f->pattern_table = pattern_table_create(&f->share);
    for (struct shard *s = f->shards; s < f->shards + SHARDS; s++) {
        shard_init(s);
        s->budget = &f->share;
        s->pattern_table = f->pattern_table;
    }
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    for (struct name *n = f->names; n < f->names + f->count; n++)
        if (n->shard)
            leftover_remove(n->shard, &n->leftover);
    for (struct shard *s = f->shards; s < f->shards + SHARDS; s++) {
        f->share.used -= s->bytes;
        shard_fini(s);
    }
    assert_int_equal(f->share.used, 0);
    assert_int_equal(f->share.surplus, 0);
    pattern_table_free(f->pattern_table);
    mem_free(f);
    return 0;
}

// Each question mark of the name becomes a random letter.
static void take_one(struct fixture *f, const char *format, int number)
{
    struct name *n = &f->names[f->count++];
    (void)snprintf(n->text, sizeof n->text, format, number);
    for (char *c; (c = strchr(n->text, '?'));)
        *c = (char)('a' + (hash_u64(++f->random) % 26));
    struct shard *s = n->shard = &f->shards[hash_bytes(n->text, strlen(n->text)) % SHARDS];
    n->used_at = s->wall = f->count;
    leftover_set_user(s, &n->leftover, f->user);
    leftover_changed(s, &n->leftover);
    leftovers_judge(s, &type);
    int64_t charged = s->bytes += NAME_BYTES;
    f->share.used += NAME_BYTES;
    leftovers_forget(s, &type);
    f->share.used += s->bytes - charged;
}

static void take(struct fixture *f, const char *format, int count)
{
    for (int i = 0; i < count; i++)
        take_one(f, format, i);
    assert_in_range(f->share.used, 0, f->share.limit * 6 / 10);
}

static void take_random(struct fixture *f, const char *prefix, int letters)
{
    char format[32];
    (void)snprintf(format, sizeof format, "%s%.*s", prefix, letters, "????????????????????????");
    take(f, format, 1);
}

static int kept(const struct fixture *f, int first, int count)
{
    int found = 0;
    for (int i = first; i < first + count; i++)
        found += f->names[i].shard != NULL;
    return found;
}

static void numbers_and_uuids_become_stars(void **state)
{
    static const char *const rows[][2] = {{"clicks-3-1017", "clicks-*-*"},
                                          {"s3sink7", "s*sink*"},
                                          {"tx0a1b2c3d-face-4bed-ABCD-0123456789ab.x", "tx*.x"},
                                          {"job_0a1b2c3d4e5f_feed", "job_*_feed"},
                                          {"zürich", "zürich"},
                                          {"", ""}};
    struct fixture *f = *state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_true(
            slice_equal_str(name_pattern_of(slice_str(rows[i][0]), &f->shards->scratch).text, rows[i][1]));
}

static void the_largest_pattern_loses_its_oldest_and_is_named(void **state)
{
    struct fixture *f = *state;
    take(f, "prod-orders-%d", 5);
    take(f, "prod-clicks-eu-%d", 895);
    take(f, "prod-clicks-%d", FLOOD);
    assert_int_equal(kept(f, 0, 900), 900);
    assert_int_equal(kept(f, 900, FLOOD - ROOM), 0);
    assert_int_equal(kept(f, f->count - 800, 800), 800);
    struct pattern_notice notices[PATTERN_NOTICES_MAX];
    assert_int_equal(pattern_table_notices(f->pattern_table, f->count, notices), 1);
    assert_string_equal(notices->label, "prod-clicks-*");
    assert_in_range(notices->idle_ms, 800, 1500);
    assert_int_equal(pattern_table_notices(f->pattern_table, f->count + 3600000, notices), 0);
}

static void names_with_random_letters_count_together(void **state)
{
    struct fixture *f = *state;
    take(f, "nightly-export", 1);
    take(f, "report-weekly", 1);
    take(f, "billing-0-%d", 98);
    take(f, "report-???????", FLOOD);
    take(f, "????????????????????", FLOOD);
    assert_int_equal(kept(f, 0, 100), 100);
    assert_int_equal(kept(f, f->count - 100, 100), 100);
}

static void many_busy_patterns_share_the_cost(void **state)
{
    struct fixture *f = *state;
    take(f, "prod-orders-%d", 5);
    for (int i = 0; i < FLOOD; i++) {
        f->random = (uint64_t)i % 20 * 10;
        take_one(f, "prod-??????_%d", i);
    }
    take(f, "last", 1);
    assert_int_equal(kept(f, 0, 5), 5);
    assert_int_equal(kept(f, f->count - 400, 400), 400);
}

static void a_user_does_not_pay_for_the_same_names_of_another(void **state)
{
    struct fixture *f = *state;
    f->user = 1;
    take(f, "task-%d", 800);
    f->user = 2;
    take(f, "job-%d", 600);
    take(f, "task-%d", FLOOD);
    assert_int_equal(kept(f, 0, 800), 800);
}

static void few_names_stay_in_a_share_that_lasting_state_fills(void **state)
{
    struct fixture *f = *state;
    f->share.used = f->shards->bytes = f->share.limit / 2;
    take(f, "billing-%d", 200);
    assert_int_equal(kept(f, 0, 200), 200);
}

static void random_names_of_many_lengths_pay_as_one_pattern(void **state)
{
    struct fixture *f = *state;
    take(f, "nightly-billing", 1);
    take(f, "nightly-billing-shard-%d", 299);
    for (int i = 0; i < 2 * FLOOD; i++)
        take_random(f, i < FLOOD ? "web-" : "", 8 + (i % 17));
    assert_int_equal(kept(f, 0, 300), 300);
}

static void a_shared_word_sets_a_flood_apart_at_any_position(void **state)
{
    struct fixture *f = *state;
    take(f, "nightly-billing", 1);
    take(f, "prod-nightly-report", 1);
    take(f, "???????\?-worker", FLOOD);
    take(f, "prod-web-??????????", FLOOD);
    assert_int_equal(kept(f, 0, 2), 2);
}

static void many_small_patterns_do_not_fill_the_share(void **state)
{
    struct fixture *f = *state;
    take(f, "nightly-billing", 1);
    for (int i = 0; i < FLOOD; i++)
        take_random(f, (char[]){(char)('g' + (i % 10)), (char)('g' + (i / 10 % 5)), '-', 0}, 8 + (i % 17));
    assert_int_equal(kept(f, 0, 1), 1);
}

static void a_login_for_each_pod_does_not_fill_the_share(void **state)
{
    struct fixture *f = *state;
    take(f, "invoices-%d", 40);
    for (f->user = 1; f->count < 2 * FLOOD; f->user++)
        take(f, "task-%d", f->count < FLOOD ? 200 : 3);
    assert_int_equal(kept(f, 0, 40), 40);
    assert_int_equal(kept(f, f->count - 30, 30), 30);
}

static void other_state_displaces_leftovers_only_from_the_last_eighth(void **state)
{
    struct fixture *f = *state;
    f->share.used = f->shards->bytes = f->share.limit / 3 * 2;
    for (int i = 0; i < FLOOD; i++)
        take_one(f, i < 300 ? "stopped-%d" : "busy-%d", i);
    assert_int_equal(kept(f, 0, 300), 300);
    assert_in_range(f->share.used, 0, f->share.limit * 9 / 10);
}

TEST_GROUP("leftovers")
{
    const struct CMUnitTest tests[] = {
        LEFTOVER_TEST(numbers_and_uuids_become_stars),
        LEFTOVER_TEST(the_largest_pattern_loses_its_oldest_and_is_named),
        LEFTOVER_TEST(names_with_random_letters_count_together),
        LEFTOVER_TEST(many_busy_patterns_share_the_cost),
        LEFTOVER_TEST(a_user_does_not_pay_for_the_same_names_of_another),
        LEFTOVER_TEST(few_names_stay_in_a_share_that_lasting_state_fills),
        LEFTOVER_TEST(random_names_of_many_lengths_pay_as_one_pattern),
        LEFTOVER_TEST(a_shared_word_sets_a_flood_apart_at_any_position),
        LEFTOVER_TEST(many_small_patterns_do_not_fill_the_share),
        LEFTOVER_TEST(a_login_for_each_pod_does_not_fill_the_share),
        LEFTOVER_TEST(other_state_displaces_leftovers_only_from_the_last_eighth),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
