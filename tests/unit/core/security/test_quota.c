// SPDX-License-Identifier: Apache-2.0
// Quota precedence and throttle times, also compared with those of Apache Kafka in
// $KRAFT_SHARED/vectors/quotas.jsonl.
#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/metadata/image.h"
#include "core/metadata/replay.h"
#include "core/protocol/metadata_record.h"
#include "core/security/quota_usage.h"
#include "tests/unit/test_group.h"

#define DEFAULT "<default>"

struct fixture {
    struct image_builder *image;
    struct quota_ledger *ledger;
    const char *key;
    log_offset offset;
};

static struct fixture begin(const char *key, int32_t windows, int32_t seconds)
{
    struct image *empty = image_empty();
    struct fixture f = {image_builder_create(empty), quota_ledger_create(windows, seconds), key, 0};
    image_unref(empty);
    return f;
}

static void end(struct fixture *f)
{
    image_builder_drop(f->image);
    quota_ledger_free(f->ledger);
}

static void add_part(struct kp_client_quota_record *r, const char *type, const char *name)
{
    if (!name)
        return;
    r->entity[r->entity_count].entity_type = slice_str(type);
    r->entity[r->entity_count++].entity_name = strcmp(name, DEFAULT) == 0 ? SLICE_NULL : slice_str(name);
}

// A negative limit removes the quota.
static void set(struct fixture *f, const char *user, const char *client, double limit)
{
    struct kp_client_quota_record_entity_data parts[2] = {0};
    struct metadata_record r;
    struct errmsg msg;
    metadata_record_init(&r, METADATA_CLIENT_QUOTA, 0);
    r.body.client_quota = (struct kp_client_quota_record){
        .entity = parts, .key = slice_str(f->key), .value = limit, .remove = limit < 0};
    add_part(&r.body.client_quota, QUOTA_ENTITY_USER, user);
    add_part(&r.body.client_quota, QUOTA_ENTITY_CLIENT, client);
    assert_int_equal(image_replay(f->image, &r, f->offset++, 1, &msg), 0);
}

static struct quota resolve(struct fixture *f, const char *user, const char *client)
{
    return quota_resolve(image_builder_peek(f->image), quota_kind_of(slice_str(f->key)), slice_str(user),
                         slice_str(client));
}

static int32_t use(struct fixture *f, const char *user, const char *client, double amount, mono_us at_ms)
{
    struct quota quota = resolve(f, user, client);
    struct quota_usage *u = quota_usage_acquire(f->ledger, &quota);
    int32_t ms = u ? quota_usage_record(u, amount, at_ms * 1000) : 0;
    quota_usage_release(u);
    return ms;
}

static struct mutation_budget mutate(struct fixture *f, bool strict, int32_t partitions, mono_us at_ms)
{
    struct quota quota = resolve(f, "alice", "a");
    struct quota_usage *u = quota_usage_acquire(f->ledger, &quota);
    struct mutation_budget b = {
        .rate = quota.limit, .tokens = quota_usage_take_tokens(u, 0, at_ms * 1000), .strict = strict};
    if (mutation_budget_spend(&b, partitions))
        (void)quota_usage_take_tokens(u, (double)b.spent, at_ms * 1000);
    quota_usage_release(u);
    return b;
}

static void each_level_overrides_the_weaker_ones(void **state)
{
    static const char *const weakest_first[][2] = {{NULL, DEFAULT},    {NULL, "app"},    {DEFAULT, NULL},
                                                   {DEFAULT, DEFAULT}, {DEFAULT, "app"}, {"ann", NULL},
                                                   {"ann", DEFAULT},   {"ann", "app"}};
    struct fixture f = begin("producer_byte_rate", 11, 1);
    for (int i = 0; i < 8; i++) {
        set(&f, weakest_first[i][0], weakest_first[i][1], i + 1);
        struct quota q = resolve(&f, "ann", "app");
        assert_true(q.limit == i + 1);
        assert_true(slice_equal_str(q.user, weakest_first[i][0] ? "ann" : ""));
        assert_true(slice_equal_str(q.client_id, weakest_first[i][1] ? "app" : ""));
    }
    assert_true(resolve(&f, "ann", NULL).limit == 6);
    end(&f);
}

static void a_client_that_obeys_the_throttle_gets_its_rate(void **state)
{
    struct fixture f = begin("producer_byte_rate", 11, 1);
    set(&f, "ann", NULL, 10000);
    int sent = 0;
    for (mono_us ms = 0; ms < 1000000; sent += 500)
        ms += 1 + (mono_us)use(&f, "ann", "app", 500, ms);
    assert_in_range(sent / 1000, 9500, 11000);
    assert_int_equal(use(&f, "ann", "app", 1e18, 2000000), INT32_MAX);
    end(&f);
}

static void the_oldest_released_usages_are_dropped(void **state)
{
    struct fixture f = begin("producer_byte_rate", 11, 1);
    set(&f, NULL, DEFAULT, 100);
    assert_int_equal(use(&f, "ann", "old", 1200, 0), 2000);
    assert_int_equal(use(&f, "ann", "busy", 1200, 0), 2000);
    for (int i = 0; i < 1000; i++) {
        char name[16000];
        (void)snprintf(name, sizeof name, "%15000d", i);
        assert_int_equal(use(&f, "ann", name, 1, 0), 0);
        assert_int_equal(use(&f, "ann", "busy", 0, 0), 2000);
    }
    assert_int_equal(use(&f, "ann", "old", 0, 0), 0);
    end(&f);
}

static void a_strict_budget_refuses_until_the_debt_is_paid(void **state)
{
    struct fixture f = begin("controller_mutation_rate", 5, 1);
    set(&f, "alice", NULL, 2);
    assert_int_equal(mutate(&f, true, 30, 0).spent, 30);
    assert_int_equal(mutate(&f, true, 1, 4000).throttle_ms, 6000);
    assert_int_equal(mutate(&f, true, 1, 9000).spent, 0);
    assert_int_equal(mutate(&f, true, 1, 10000).spent, 1);
    assert_int_equal(mutate(&f, false, 3, 10000).throttle_ms, 2000);
    end(&f);
}

// ---- vectors

static const char *text(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

static double number(const json_t *object, const char *key)
{
    return json_number_value(json_object_get(object, key));
}

static const char *text_at(const json_t *array, size_t index)
{
    return json_string_value(json_array_get(array, index));
}

static void check_precedence(const json_t *vector)
{
    struct fixture f = begin("producer_byte_rate", 11, 1);
    const json_t *row;
    for (size_t i = 0; (row = json_array_get(json_object_get(vector, "quotas"), i)) != NULL; i++)
        set(&f, text_at(row, 0), text_at(row, 1), json_number_value(json_array_get(row, 2)));
    for (size_t i = 0; (row = json_array_get(json_object_get(vector, "ask"), i)) != NULL; i++) {
        struct quota q = resolve(&f, text_at(row, 0), text_at(row, 1));
        if (q.limit != json_number_value(json_array_get(row, 2)) ||
            (q.limit > 0 &&
             !(slice_equal_str(q.user, text_at(row, 3)) && slice_equal_str(q.client_id, text_at(row, 4)))))
            fail_msg("row %zu has limit %g: %s", i, q.limit, json_dumps(vector, 0));
    }
    end(&f);
}

static int32_t play_event(struct fixture *f, const char *kind, const json_t *e)
{
    mono_us at = (mono_us)number(e, "at");
    if (!json_object_get(e, "refused"))
        return use(f, text(e, "user"), text(e, "client"), number(e, "value"), at);
    struct mutation_budget b =
        mutate(f, strcmp(kind, "mutation-strict") == 0, (int32_t)number(e, "value"), at);
    assert_int_equal(b.spent == 0, json_is_true(json_object_get(e, "refused")));
    return b.throttle_ms;
}

static void check_series(const json_t *vector)
{
    const char *kind = text(vector, "kind");
    const char *key = strcmp(kind, "produce") == 0   ? "producer_byte_rate"
                      : strcmp(kind, "fetch") == 0   ? "consumer_byte_rate"
                      : strcmp(kind, "request") == 0 ? "request_percentage"
                                                     : "controller_mutation_rate";
    struct fixture f = begin(key, (int32_t)number(vector, "samples"), (int32_t)number(vector, "window_s"));
    const json_t *e;
    for (size_t i = 0; (e = json_array_get(json_object_get(vector, "quotas"), i)) != NULL; i++)
        set(&f, text(e, "user"), text(e, "client"), number(e, "rate"));
    for (size_t i = 0; (e = json_array_get(json_object_get(vector, "events"), i)) != NULL; i++) {
        if (json_object_get(e, "set")) {
            set(&f, text(e, "user"), text(e, "client"), number(e, "rate"));
            continue;
        }
        int32_t ms = play_event(&f, kind, e);
        if (ms != number(e, "throttle_ms"))
            fail_msg("%s, %s, event %zu: %d ms instead of %g", kind, text(vector, "what"), i, ms,
                     number(e, "throttle_ms"));
    }
    end(&f);
}

static void limits_and_throttle_times_are_those_of_kafka(void **state)
{
    char path[1024];
    const char *shared = getenv("KRAFT_SHARED");
    (void)snprintf(path, sizeof path, "%s/vectors/quotas.jsonl", shared ? shared : ".");
    FILE *file = fopen(path, "r");
    if (!file) {
        print_message("%s is missing; set KRAFT_SHARED\n", path);
        skip();
        return;
    }
    int cases = 0;
    for (json_t *vector; (vector = json_loadf(file, JSON_DISABLE_EOF_CHECK, NULL)) != NULL; cases++) {
        (json_object_get(vector, "ask") ? check_precedence : check_series)(vector);
        json_decref(vector);
    }
    assert_true(cases > 0 && feof(file));
    (void)fclose(file);
    print_message("%d vectors agree\n", cases);
}

static void figures_name_a_client_until_its_pause_is_over(void **state)
{
    struct fixture f = begin("producer_byte_rate", 11, 1);
    struct arena arena;
    size_t count = 0;
    arena_init(&arena);
    set(&f, DEFAULT, DEFAULT, 100);
    struct quota quota = resolve(&f, "ann", "app");
    struct quota_usage *u = quota_usage_acquire(f.ledger, &quota);
    int32_t ms = quota_usage_record(u, 7000, 0);
    assert_int_equal(ms, 60000);
    quota_usage_note_throttle(u, ms, 0);
    quota_usage_release(u);
    const struct quota_figures *figures = quota_ledger_figures(f.ledger, QUOTA_PRODUCE, 0, &arena, &count);
    assert_true(count == 1 && slice_equal_str(figures->user, "ann") &&
                slice_equal_str(figures->client_id, "app"));
    assert_true(figures->rate == 700 && figures->throttle_ms == 60000);
    figures = quota_ledger_figures(f.ledger, QUOTA_PRODUCE, 59000000, &arena, &count);
    assert_true(count == 1 && figures->rate == 0 && figures->throttle_ms == 60000);
    (void)quota_ledger_figures(f.ledger, QUOTA_PRODUCE, 60000000, &arena, &count);
    assert_int_equal(count, 0);
    arena_fini(&arena);
    end(&f);
}

TEST_GROUP("quota")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_level_overrides_the_weaker_ones),
        cmocka_unit_test(a_client_that_obeys_the_throttle_gets_its_rate),
        cmocka_unit_test(the_oldest_released_usages_are_dropped),
        cmocka_unit_test(figures_name_a_client_until_its_pause_is_over),
        cmocka_unit_test(a_strict_budget_refuses_until_the_debt_is_paid),
        cmocka_unit_test(limits_and_throttle_times_are_those_of_kafka),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
