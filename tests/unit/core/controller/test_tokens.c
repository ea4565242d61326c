// SPDX-License-Identifier: Apache-2.0
// Delegation tokens: their times, their limits and the upgrade gate.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "core/controller/security/controller_tokens.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"

static const struct token_settings usual = {
    .secret = {(const uint8_t *)"Jefe", 4}, .max_lifetime_ms = 7000, .renewal_ms = 1000};

static enum kafka_error create(struct cluster *k, const struct token_settings *settings, const char *user,
                               struct kp_delegation_token_record *out)
{
    *out = (struct kp_delegation_token_record){.owner = slice_str(user), .requester = slice_str(user)};
    enum kafka_error error = controller_create_token(cluster_op(k), settings, -1, out, &k->records);
    cluster_commit(k);
    return error;
}

// Returns the new expiry, or the negated error.
static time_ms change(struct cluster *k, struct slice id, bool renew, int64_t period_ms)
{
    uint8_t hmac[TOKEN_HMAC_BYTES];
    time_ms expires = 0;
    assert_true(token_compute_hmac(usual.secret, id, hmac));
    const struct token_change asked = {renew, SLICE_LIT("User:a"), {hmac, sizeof hmac}, period_ms, false};
    enum kafka_error error = controller_change_token(cluster_op(k), &usual, &asked, &expires, &k->records);
    cluster_commit(k);
    return error == KE_NONE ? expires : -(time_ms)error;
}

// RFC 4231, case 2. Tokens that Kafka has issued depend on it.
static void the_hmac_is_sha_512_of_the_id_under_the_secret(void **state)
{
    uint8_t hmac[TOKEN_HMAC_BYTES];
    assert_true(token_compute_hmac(usual.secret, SLICE_LIT("what do ya want for nothing?"), hmac));
    assert_memory_equal(hmac, "\x16\x4b\x7a\x7b\xfc\xf8\x19\xe2", 8);
}

static void no_change_takes_a_token_past_its_limits(void **state)
{
    struct cluster k;
    struct kp_delegation_token_record t;
    cluster_init(&k);
    assert_int_equal(create(&k, &usual, "User:a", &t), KE_NONE);
    assert_int_equal(t.expiration_timestamp, 1000);
    k.c.wall = 500;
    assert_int_equal(change(&k, t.token_id, true, 100), 600);
    assert_int_equal(change(&k, t.token_id, true, -1), 1500);
    assert_int_equal(change(&k, t.token_id, true, INT64_MAX), 1500);
    assert_int_equal(change(&k, t.token_id, false, INT64_MAX), 7000);
    k.c.wall = 6500;
    assert_int_equal(change(&k, t.token_id, true, -1), 7000);
    assert_false(controller_sweep_tokens(cluster_op(&k), &k.records));
    assert_int_equal(k.records.count, 0);
    k.c.wall = 7001;
    assert_int_equal(change(&k, t.token_id, true, -1), -KE_DELEGATION_TOKEN_EXPIRED);
    assert_false(controller_sweep_tokens(cluster_op(&k), &k.records));
    cluster_commit(&k);
    assert_int_equal(change(&k, t.token_id, false, -1), -KE_DELEGATION_TOKEN_NOT_FOUND);
    const struct token_settings endless = {usual.secret, INT64_MAX, INT64_MAX, 0};
    assert_int_equal(create(&k, &endless, "User:a", &t), KE_NONE);
    assert_int_equal(t.expiration_timestamp, INT64_MAX);
    cluster_fini(&k);
}

static void add_tokens(struct cluster *k, const char *user, int count)
{
    (void)cluster_op(k);
    for (int i = 0; i < count; i++)
        record_list_add(&k->records, METADATA_DELEGATION_TOKEN, 0)->body.delegation_token =
            (struct kp_delegation_token_record){.owner = slice_str(user),
                                                .requester = slice_str(user),
                                                .token_id =
                                                    slice_str(arena_printf(&k->arena, "%s%d", user, i))};
    cluster_commit(k);
}

static void tokens_are_limited_for_each_requester_and_in_all(void **state)
{
    struct cluster k;
    struct kp_delegation_token_record t;
    cluster_init(&k);
    add_tokens(&k, "User:a", TOKENS_PER_REQUESTER_MAX);
    assert_int_equal(create(&k, &usual, "User:a", &t), KE_POLICY_VIOLATION);
    add_tokens(&k, "User:b", TOKENS_MAX - TOKENS_PER_REQUESTER_MAX - 1);
    assert_int_equal(create(&k, &usual, "User:c", &t), KE_NONE);
    assert_int_equal(create(&k, &usual, "User:c", &t), KE_POLICY_VIOLATION);
    k.c.wall = 1;
    assert_true(controller_sweep_tokens(cluster_op(&k), &k.records));
    assert_int_equal(k.records.count, CONTROLLER_RECORDS_MAX);
    cluster_fini(&k);
}

TEST_GROUP("tokens")
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_hmac_is_sha_512_of_the_id_under_the_secret),
        cmocka_unit_test(no_change_takes_a_token_past_its_limits),
        cmocka_unit_test(tokens_are_limited_for_each_requester_and_in_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
