// SPDX-License-Identifier: Apache-2.0
// The record of used rights, and which of them a change would take away.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/base/hash.h"
#include "core/metadata/acl_index.h"
#include "core/metadata/replay.h"
#include "core/protocol/metadata_record.h"
#include "core/security/authorize.h"
#include "core/security/lost_rights.h"
#include "core/security/used_rights.h"
#include "tests/unit/test_group.h"

#define DAY_US 86400000000ull
#define PICK(seed, array) ((array)[hash_u64(++*(seed)) % (sizeof(array) / sizeof *(array))])

static mono_us now;
static struct authorizer authorizer;
static struct image *acls;
static struct arena arena;

static mono_us read_clock(struct node *node)
{
    return now;
}

static int set_up(void **state)
{
    now = DAY_US;
    authorizer = (struct authorizer){.super_users = SLICE_LIT("User:root"),
                                     .allow_if_no_acl = true,
                                     .clock = read_clock,
                                     .used = used_rights_create(now)};
    acls = image_empty();
    arena_init(&arena);
    return 0;
}

static int tear_down(void **state)
{
    used_rights_free(authorizer.used);
    image_unref(acls);
    arena_fini(&arena);
    return 0;
}

static struct image_acl allow(const char *principal, enum acl_operation operation, enum acl_resource type,
                              const char *name)
{
    return (struct image_acl){.principal = slice_str(principal),
                              .host = SLICE_LIT("*"),
                              .operation = (int8_t)operation,
                              .permission = ACL_ALLOW,
                              .resource_type = (int8_t)type,
                              .pattern_type = ACL_LITERAL,
                              .resource = slice_str(name)};
}

// Equal ACLs get the same id.
static void change(struct image_acl acl, bool removes)
{
    const char *text =
        arena_printf(&arena, "%d %d %d %d %.*s %.*s %.*s", acl.resource_type, acl.pattern_type, acl.operation,
                     acl.permission, SLICE_ARG(acl.resource), SLICE_ARG(acl.principal), SLICE_ARG(acl.host));
    const struct hash128 id = hash128_seeded(text, strlen(text), 0);
    struct metadata_record r = {.type = METADATA_REMOVE_ACCESS_CONTROL_ENTRY};
    memcpy(r.body.remove_access_control_entry.id.b, &id, sizeof id);
    if (!removes) {
        r = (struct metadata_record){.type = METADATA_ACCESS_CONTROL_ENTRY,
                                     .body.access_control_entry = acl_record_of(&acl)};
        memcpy(r.body.access_control_entry.id.b, &id, sizeof id);
    }
    struct errmsg unused; // an ACL may be added or removed twice
    struct image_builder *b = image_builder_create(acls);
    (void)image_replay(b, &r, image_offset(acls) + 1, 1, &unused);
    image_unref(acls);
    acls = image_builder_finish(b);
}

static struct request_context *user(const char *name)
{
    struct request_context ctx = {.principal_type = SLICE_LIT("User"),
                                  .principal_name = slice_str(name),
                                  .client_host = SLICE_LIT("10.0.0.1")};
    authorizer_attach(&authorizer, acls, &ctx);
    return arena_dup(&arena, &ctx, sizeof ctx);
}

static lost_rights_question *question(struct image_acl acl, bool removes)
{
    const acl_change one = lost_rights_change(&acl, removes);
    const lost_rights_question q = {.changes = arena_dup(&arena, &one, sizeof one), .changes_count = 1};
    assert_true(lost_rights_is_valid(&q));
    return arena_dup(&arena, &q, sizeof q);
}

static lost_rights_report judge_addition(struct image_acl acl)
{
    return lost_rights_judge(&authorizer, acls, question(acl, false), &arena);
}

static lost_rights_report without_default(void)
{
    return lost_rights_judge(&authorizer, acls, &(lost_rights_question){.without_default = true}, &arena);
}

// ---- against the authorizer itself

static const char *const users[] = {"a", "b"}, *const hosts[] = {"10.0.0.1", "10.0.1.1"};
static const char *const resources[] = {"a", "ab", "b"};
static const enum acl_operation operations[] = {ACL_READ, ACL_WRITE, ACL_DESCRIBE};
static const enum acl_resource types[] = {ACL_TOPIC, ACL_GROUP};
#define REQUESTS (2 * 2 * 3 * 3 * 2)

static bool send_request(int n)
{
    struct request_context *ctx = user(users[n % 2]);
    ctx->client_host = slice_str(hosts[n / 2 % 2]);
    return authorize(ctx, operations[n / 4 % 3], types[n / 36], slice_str(resources[n / 12 % 3]));
}

static bool names_request(const lost_rights_report *report, int n)
{
    for (const lost_right *r = report->rights; r && r < report->rights + report->rights_count; r++)
        if (slice_equal_str(r->principal, arena_printf(&arena, "User:%s", users[n % 2])) &&
            slice_equal_str(r->host, hosts[n / 2 % 2]) && r->operation == (int)operations[n / 4 % 3] &&
            r->resource_type == (int)types[n / 36] &&
            slice_equal_str(r->resource_name, resources[n / 12 % 3]))
            return true;
    return false;
}

static struct image_acl random_acl(uint64_t *seed)
{
    static const char *const principals[] = {"User:a", "User:b", "User:*"}, *const names[] = {"a", "ab", "*"};
    static const char *const blocks[] = {"*", "*", "10.0.0.1", "10.0.1.0/24"};
    static const int8_t patterns[] = {ACL_LITERAL, ACL_PREFIXED},
                        permissions[] = {ACL_ALLOW, ACL_ALLOW, ACL_DENY};
    struct image_acl acl = allow(PICK(seed, principals), ACL_ALL, ACL_TOPIC, "");
    acl.resource = slice_str(PICK(seed, names));
    acl.operation = (int8_t)PICK(seed, operations);
    acl.resource_type = (int8_t)PICK(seed, types);
    acl.host = slice_str(PICK(seed, blocks));
    acl.pattern_type = PICK(seed, patterns);
    acl.permission = PICK(seed, permissions);
    return acl;
}

static void exactly_the_requests_that_begin_to_fail_are_named(void **state)
{
    struct image_acl slots[6] = {0};
    uint64_t seed = 0;
    int named = 0, harmless = 0;
    for (int round = 0; round < 1000; round++) {
        bool before[REQUESTS];
        authorizer.allow_if_no_acl = round % 4 != 0;
        for (int n = 0; n < REQUESTS; n++)
            before[n] = send_request(n);
        struct image_acl *slot = &PICK(&seed, slots);
        bool removes = slot->resource_type != 0;
        const struct image_acl acl = removes ? *slot : random_acl(&seed);
        const lost_rights_report report =
            lost_rights_judge(&authorizer, acls, question(acl, removes), &arena);
        change(acl, removes);
        *slot = removes ? (struct image_acl){0} : acl;
        for (int n = 0; n < REQUESTS; n++)
            assert_int_equal(names_request(&report, n), before[n] && !send_request(n));
        named += report.rights_count;
        harmless += report.harmless;
        arena_reset(&arena);
    }
    assert_true(named > 100 && harmless > 100);
}

// ---- kinds of needs

static void a_right_with_an_alternative_is_lost_only_with_both(void **state)
{
    assert_true(authorize_topic_creation(user("ops"), SLICE_LIT("new")));
    const struct image_acl closes_cluster = allow("User:x", ACL_ALL, ACL_CLUSTER, "kafka-cluster");
    assert_int_equal(judge_addition(closes_cluster).rights_count, 0);
    assert_int_equal(judge_addition(allow("User:x", ACL_ALL, ACL_TOPIC, "*")).rights_count, 0);
    change(closes_cluster, false);
    assert_int_equal(judge_addition(allow("User:x", ACL_ALL, ACL_TOPIC, "*")).rights_count, 1);
}

static void one_topic_is_enough_for_a_listing_and_an_idempotent_producer(void **state)
{
    assert_true(authorize_any(user("shop"), ACL_IDEMPOTENT_WRITE, ACL_WRITE, ACL_TOPIC));
    authorize_note_listing(user("shop"), ACL_NO_ALTERNATIVE, ACL_TOPIC);
    assert_int_equal(without_default().rights_count, 2);
    change(allow("User:shop", ACL_WRITE, ACL_TOPIC, "orders"), false);
    assert_int_equal(without_default().rights_count, 0);
}

static void a_node_loses_what_the_default_gives_only_to_nodes(void **state)
{
    struct request_context *node = user("node");
    node->standing = STANDING_NODE;
    assert_true(authorize_explicit(node, ACL_ALTER));
    assert_false(authorize_explicit(user("guest"), ACL_ALTER));
    assert_true(authorize_explicit(user("root"), ACL_ALTER));
    const lost_rights_report report = without_default();
    assert_int_equal(report.rights_count, 1);
    assert_true(slice_equal_str(report.rights->principal, "User:node"));
}

// ---- limits

static void a_flood_of_names_is_bounded_and_spares_the_rare_writer(void **state)
{
    assert_true(authorize(user("monthly"), ACL_WRITE, ACL_TOPIC, SLICE_LIT("report")));
    now += 30 * DAY_US;
    assert_int_equal(without_default().watched_ms, 30 * DAY_US / 1000);
    const struct request_context *job = user("job");
    for (int i = 0; i < 60000; i++)
        assert_true(
            authorize(job, ACL_WRITE, ACL_TRANSACTIONAL_ID, slice_str(arena_printf(&arena, "t-%d", i))));
    assert_in_range(used_rights_copy(authorizer.used, &arena).count, 20000, 40000);
    now += DAY_US;
    const lost_rights_report report = without_default();
    assert_true(report.overflowed && report.truncated && report.rights_count == LOST_RIGHTS_MAX);
    assert_in_range(report.watched_ms, (DAY_US - USED_RIGHTS_PERIOD_US) / 1000, DAY_US / 1000);
    assert_true(slice_equal_str(report.rights->principal, "User:monthly"));
    assert_int_equal(report.rights->idle_ms, 31 * DAY_US / 1000);
}

static void more_uses_than_the_filter_holds_leave_the_lock_alone_and_admit_a_gap(void **state)
{
    struct request_context *ctx = user("fleet");
    char id[16];
    for (int i = 0; i < 400000; i++) { // one entry, but a mark for each client id
        ctx->client_id = slice_of(id, (size_t)snprintf(id, sizeof id, "c%d", i));
        assert_true(authorize(ctx, ACL_WRITE, ACL_TOPIC, SLICE_LIT("orders")));
    }
    lost_rights_report report = without_default();
    assert_true(report.overflowed && report.rights_count == 1);
    assert_false(slice_equal_str(report.rights->client_ids[USED_RIGHTS_CLIENTS_MAX - 1], "c399999"));
    now += USED_RIGHTS_PERIOD_US;
    assert_true(authorize(user("later"), ACL_WRITE, ACL_TOPIC, SLICE_LIT("orders")));
    assert_int_equal(without_default().rights_count, 2);
}

static mono_us read_running_clock(struct node *node)
{
    return now += 50000;
}

static void a_question_that_takes_too_long_gets_a_partial_answer(void **state)
{
    for (int i = 0; i < 100; i++)
        assert_true(authorize(user("shop"), ACL_READ, ACL_TOPIC, slice_str(arena_printf(&arena, "t%d", i))));
    authorizer.clock = read_running_clock;
    const lost_rights_report report = without_default();
    assert_true(report.truncated);
    assert_in_range(report.rights_count, 1, 10);
}

static void a_use_keeps_its_last_time_and_its_latest_client_ids(void **state)
{
    struct request_context *ctx = user("shop");
    for (int i = 0; i <= USED_RIGHTS_CLIENTS_MAX + 1; i++, now += DAY_US) {
        ctx->client_id = slice_str(arena_printf(&arena, "c%d", i <= USED_RIGHTS_CLIENTS_MAX ? i : 1));
        assert_true(authorize(ctx, ACL_WRITE, ACL_TOPIC, SLICE_LIT("orders")));
    }
    const lost_right *r = without_default().rights;
    assert_true(r->more_clients && r->client_ids_count == USED_RIGHTS_CLIENTS_MAX);
    assert_true(slice_equal_str(r->client_ids[0], "c2"));
    assert_true(slice_equal_str(r->client_ids[USED_RIGHTS_CLIENTS_MAX - 1], "c1"));
    assert_int_equal(r->idle_ms, DAY_US / 1000);
}

static void only_an_administrator_learns_that_a_pattern_hits_a_hidden_topic(void **state)
{
    change(allow("User:spy", ACL_READ, ACL_TOPIC, "secret"), false);
    change(allow("User:admin", ACL_ALTER, ACL_CLUSTER, "kafka-cluster"), false);
    assert_true(authorize(user("spy"), ACL_READ, ACL_TOPIC, SLICE_LIT("secret")));
    struct image_acl guess = allow("User:*", ACL_ALL, ACL_TOPIC, "s");
    guess.pattern_type = ACL_PREFIXED;
    guess.permission = ACL_DENY;
    lost_rights_report of_guest = judge_addition(guess), of_admin = judge_addition(guess);
    lost_rights_screen(&of_guest, question(guess, false), user("guest"));
    assert_true(of_guest.screened && of_guest.rights_count == 0);
    lost_rights_screen(&of_admin, question(guess, false), user("admin"));
    assert_true(!of_admin.screened && of_admin.rights_count == 1);
    assert_true(of_admin.rights->hidden && slice_is_null(of_admin.rights->resource_name));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

TEST_GROUP("lost_rights")
{
    const struct CMUnitTest tests[] = {
        TEST(exactly_the_requests_that_begin_to_fail_are_named),
        TEST(a_right_with_an_alternative_is_lost_only_with_both),
        TEST(one_topic_is_enough_for_a_listing_and_an_idempotent_producer),
        TEST(a_node_loses_what_the_default_gives_only_to_nodes),
        TEST(a_flood_of_names_is_bounded_and_spares_the_rare_writer),
        TEST(more_uses_than_the_filter_holds_leave_the_lock_alone_and_admit_a_gap),
        TEST(a_question_that_takes_too_long_gets_a_partial_answer),
        TEST(a_use_keeps_its_last_time_and_its_latest_client_ids),
        TEST(only_an_administrator_learns_that_a_pattern_hits_a_hidden_topic),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
