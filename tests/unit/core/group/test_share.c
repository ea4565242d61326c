// SPDX-License-Identifier: Apache-2.0
// Share groups in the group coordinator: membership, the life of their state, and administration.
#include "core/group/share/share_group.h"
#include "core/protocol/copied_offset.h"
#include "tests/unit/core/group/share_fixture.h"
#include "tests/unit/test_group.h"

#define LONGEST_RETRY_MS 6400
#define SEEDS 30
#define STEPS 120
#define WORKERS 4

static void remove_topic(struct fixture *f, uint64_t id)
{
    history_record(&f->metadata, METADATA_REMOVE_TOPIC, 0)->remove_topic.topic_id = uuid_number(id);
    assert_int_equal(history_apply(&f->metadata), 0);
    publish(f);
}

// Leaves an empty group with state for "t".
static void visit(struct share_fixture *sf)
{
    struct worker w = {.id = "visitor"};
    share_join(sf, &w);
    share_leave(sf, &w);
}

// ---- membership

static void the_first_answer_has_the_partitions(void **state)
{
    struct share_fixture *sf = *state;
    configure(sf->f, "group.share.assignment.interval.ms", "1000");
    struct worker a = {.id = "a"};
    struct worker b = {.id = "b"};
    assert_int_equal(share_beat(sf, &a, true), HELD);
    assert_int_equal(share_beat(sf, &b, true), HELD);
    serve(sf);
    assert_int_equal(share_outcome(&a), KE_NONE);
    assert_int_equal(share_outcome(&b), KE_NONE);
    assert_int_equal(a.owned ^ b.owned, ALL);
    assert_int_equal(__builtin_popcount(a.owned), 3);
    assert_int_equal(a.interval_ms, 5000);
    assert_int_equal(sf->stored[0].start, -1);
    assert_string_equal(listed_as(sf->f), "share Stable");
}

static void a_member_comes_back_when_its_assignment_is_due(void **state)
{
    struct share_fixture *sf = *state;
    configure(sf->f, "group.share.assignment.interval.ms", "1000");
    struct worker b = {.id = "b"};
    share_join(sf, &(struct worker){.id = "a"});
    advance(sf->f, 300);
    share_join(sf, &b);
    assert_int_equal(b.owned, 0);
    assert_in_range(b.interval_ms, 700, 800);
    advance(sf->f, b.interval_ms);
    assert_int_equal(share_beat(sf, &b, false), KE_NONE);
    assert_int_equal(__builtin_popcount(b.owned), 3);
    assert_int_equal(b.interval_ms, 5000);
}

static void a_topic_that_is_created_just_after_the_join_is_assigned_promptly(void **state)
{
    struct share_fixture *sf = *state;
    configure(sf->f, "group.share.assignment.interval.ms", "1000");
    struct worker a = {.id = "a", .topics = "u"};
    share_join(sf, &a);
    add_topic(sf->f, "u", 2, 1);
    for (int i = 0; i < 2; i++) {
        assert_in_range(a.interval_ms, 1, 100);
        advance(sf->f, a.interval_ms);
        assert_int_equal(share_beat(sf, &a, false), KE_NONE);
        serve(sf);
    }
    assert_int_equal(a.owned, OF_U(1U));
}

static void a_member_without_topics_slows_down_to_the_usual_interval(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a", .topics = "u"};
    share_join(sf, &a);
    for (int i = 0; i < 7; i++) {
        advance(sf->f, a.interval_ms);
        assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    }
    assert_int_equal(a.interval_ms, 5000);
}

static void a_join_does_not_wait_long_for_a_slow_share_coordinator(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a"};
    assert_int_equal(share_beat(sf, &a, true), HELD);
    struct share_group_action *slow = take_action(sf);
    advance(sf->f, SHARE_GROUP_JOIN_WAIT_MS);
    serve(sf);
    assert_int_equal(share_outcome(&a), KE_NONE);
    assert_int_equal(a.owned, 0);
    assert_int_equal(a.interval_ms, 100);
    perform(sf, slow);
    finish_action(sf, slow);
    assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    assert_int_equal(a.owned, ALL);
}

static void members_with_different_subscriptions_share_each_topic(void **state)
{
    struct share_fixture *sf = *state;
    add_topic(sf->f, "u", 2, 1);
    struct worker a = {.id = "a", .topics = "tu"};
    struct worker b = {.id = "b", .topics = "u"};
    share_join(sf, &a);
    share_join(sf, &b);
    assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    assert_int_equal(a.owned, ALL | OF_U(1U));
    assert_int_equal(b.owned, OF_U(1U));
    a.topics = "u";
    assert_int_equal(share_beat(sf, &a, true), KE_NONE);
    assert_int_equal(a.owned, OF_U(1U));
}

static void wrong_epochs_are_fenced_and_may_join_again(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a"};
    assert_int_equal(share_beat(sf, &(struct worker){.id = "a", .epoch = 3}, false), KE_UNKNOWN_MEMBER_ID);
    share_join(sf, &a);
    struct worker stale = a;
    share_join(sf, &(struct worker){.id = "b"});
    assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    struct worker lost_answer = stale;
    assert_int_equal(share_beat(sf, &lost_answer, false), KE_NONE);
    assert_int_equal(lost_answer.owned, a.owned);
    share_join(sf, &(struct worker){.id = "c"});
    assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    assert_int_equal(share_beat(sf, &stale, false), KE_FENCED_MEMBER_EPOCH);
    assert_int_equal(share_beat(sf, &(struct worker){.id = "a", .epoch = 99}, false), KE_FENCED_MEMBER_EPOCH);
    assert_int_equal(share_beat(sf, &(struct worker){.id = "x", .epoch = 3}, false), KE_UNKNOWN_MEMBER_ID);
    share_join(sf, &stale);
    assert_true(stale.epoch == a.epoch && stale.owned == a.owned);
}

static void bad_heartbeats_change_nothing(void **state)
{
    struct share_fixture *sf = *state;
    struct worker bad[] = {{.id = ""},
                           {.id = "0123456789012345678901234567890123456"},
                           {.id = "a", .topics = ""},
                           {.id = "a", .epoch = -2}};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_int_equal(share_beat(sf, &bad[i], true), KE_INVALID_REQUEST);
    assert_string_equal(listed_as(sf->f), "absent");
}

static void sessions_expire_after_a_failover_but_the_group_never_does(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a"};
    share_join(sf, &a);
    reload(sf->f, true);
    int32_t epoch = a.epoch;
    assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    assert_int_equal(a.epoch, epoch);
    assert_null(take_action(sf));
    reload(sf->f, false);
    advance(sf->f, SESSION_MS);
    assert_int_equal(share_beat(sf, &a, false), KE_UNKNOWN_MEMBER_ID);
    advance(sf->f, 30LL * 24 * 3600 * 1000);
    assert_string_equal(listed_as(sf->f), "share Empty");
}

static void the_size_and_the_memory_of_groups_are_bounded(void **state)
{
    struct share_fixture *sf = *state;
    configure(sf->f, "group.share.max.size", "1");
    struct budget_share budget = {.used = 1 << 20, .limit = 1 << 20};
    struct worker a = {.id = "a"};
    sf->f->shard->budget = &budget;
    assert_int_equal(share_beat(sf, &a, true), KE_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(altered(alter_offset(sf, "t", 0, 5)), KE_GROUP_MAX_SIZE_REACHED);
    assert_int_equal(sf->f->shard->bytes, 0);
    sf->f->shard->budget = NULL;
    share_join(sf, &a);
    assert_int_equal(share_beat(sf, &(struct worker){.id = "b"}, true), KE_GROUP_MAX_SIZE_REACHED);
    int64_t bytes = sf->f->shard->bytes;
    reload(sf->f, true);
    assert_int_equal(sf->f->shard->bytes, bytes);
    share_leave(sf, &a);
    delete_group(sf);
    serve(sf);
    assert_int_equal(sf->f->shard->bytes, 0);
}

static void an_id_belongs_to_one_kind_of_group(void **state)
{
    struct share_fixture *sf = *state;
    struct fixture *f = sf->f;
    visit(sf);
    assert_int_equal(join(f, &(struct client){0}), KE_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(beat(f, &(struct client){.id = SLICE_LIT("a")}), KE_GROUP_ID_NOT_FOUND);
    assert_int_equal(commit(f, NULL, "t", 0, 5), KE_GROUP_ID_NOT_FOUND);
    assert_int_equal(committed(f, "t", 0), -1);
    delete_group(sf);
    serve(sf);
    assert_int_equal(commit(f, NULL, "t", 0, 5), KE_NONE);
    assert_int_equal(share_beat(sf, &(struct worker){.id = "a"}, true), KE_GROUP_ID_NOT_FOUND);
    assert_int_equal(altered(alter_offset(sf, "t", 0, 5)), KE_GROUP_ID_NOT_FOUND);
}

// An earlier release skips the share group's records and accepts the commit.
static void a_consumer_group_that_took_the_id_survives_loading(void **state)
{
    struct share_fixture *sf = *state;
    visit(sf);
    struct group *g = group_find(sf->f->shard, GROUP);
    struct share_group *hidden = g->share;
    g->share = NULL;
    sf->f->unchecked = true;
    assert_int_equal(commit(sf->f, NULL, "t", 0, 5), KE_NONE);
    g->share = hidden;
    for (int i = 0; i < 2; i++) {
        reload(sf->f, false);
        assert_string_equal(listed_as(sf->f), "classic Empty");
        assert_int_equal(committed(sf->f, "t", 0), 5);
    }
}

// ---- state

static void added_partitions_start_at_zero(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a"};
    share_join(sf, &a);
    add_topic(sf->f, "t", 1, 7);
    assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    assert_int_equal(a.owned, ALL);
    serve(sf);
    assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    assert_int_equal(a.owned, 0x7F);
    assert_int_equal(sf->stored[5].start, -1);
    assert_int_equal(sf->stored[6].start, 0);
}

static void a_topic_that_appears_under_a_subscription_starts_at_zero(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a", .topics = "u"};
    share_join(sf, &a);
    add_topic(sf->f, "u", 2, 2);
    share_join(sf, &(struct worker){.id = "b", .topics = "tu"});
    assert_int_equal(stored_partitions(sf), ALL | OF_U(3U));
    assert_true(sf->stored[8].start == 0 && sf->stored[9].start == 0);
    assert_int_equal(sf->stored[0].start, -1);
    assert_int_equal(group_find(sf->f->shard, GROUP)->share->appeared.count, 0);
}

static void a_topic_that_is_older_than_its_subscription_keeps_the_reset_policy(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a"};
    share_join(sf, &a);
    add_topic(sf->f, "u", 2, 1);
    a.topics = "tu";
    assert_int_equal(share_beat(sf, &a, true), KE_NONE);
    serve(sf);
    assert_int_equal(sf->stored[8].start, -1);
}

static void a_chosen_reset_policy_also_holds_for_a_topic_that_appears(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a", .topics = "u"};
    assert_int_equal(
        history_config(&sf->f->metadata, CONFIG_RESOURCE_GROUP, "g", "share.auto.offset.reset", "latest"), 0);
    share_join(sf, &a);
    add_topic(sf->f, "u", 2, 1);
    assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    serve(sf);
    assert_int_equal(sf->stored[8].start, -1);
}

// No heartbeat of the waiting member sees the topic, and the first attempt to initialize it fails.
static void a_topic_has_appeared_for_later_coordinators_and_members_too(void **state)
{
    struct share_fixture *sf = *state;
    share_join(sf, &(struct worker){.id = "a", .topics = "u"});
    add_topic(sf->f, "u", 2, 1);
    reload(sf->f, true);
    advance(sf->f, SESSION_MS);
    assert_string_equal(listed_as(sf->f), "share Empty");
    reload(sf->f, true);
    sf->unreachable = OF_U(1U);
    share_join(sf, &(struct worker){.id = "b", .topics = "u"});
    sf->unreachable = 0;
    reload(sf->f, true);
    serve(sf);
    assert_int_equal(stored_partitions(sf), OF_U(1U));
    assert_int_equal(sf->stored[8].start, 0);
}

static void a_partly_failed_topic_is_retried_whole_and_keeps_the_reset_policy(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a"};
    sf->unreachable = 1U << 4;
    share_join(sf, &a);
    assert_int_equal(a.owned, 0);
    int32_t first_epoch = sf->stored[0].epoch;
    sf->unreachable = 0;
    advance(sf->f, 100);
    serve(sf);
    assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    assert_int_equal(a.owned, ALL);
    assert_true(sf->stored[0].epoch > first_epoch);
    assert_int_equal(sf->stored[4].start, -1);
}

static void the_next_coordinator_initializes_and_fences_the_late_call(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a"};
    assert_int_equal(share_beat(sf, &a, true), HELD);
    struct share_group_action *late = take_action(sf);
    reload(sf->f, true);
    serve(sf);
    assert_int_equal(stored_partitions(sf), ALL);
    assert_int_equal(sf->stored[0].start, -1);
    perform(sf, late);
    assert_int_equal(late->errors[0], KE_FENCED_STATE_EPOCH);
    late->base.finish(NULL, &late->base);
    share_join(sf, &a);
    assert_int_equal(a.owned, ALL);
}

static void state_left_by_an_earlier_group_is_overtaken(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a"};
    sf->stored[2] = (struct stored_state){true, 100, 77};
    share_join(sf, &a);
    for (int i = 0; i < 6; i++) {
        advance(sf->f, 100 << i);
        serve(sf);
    }
    assert_int_equal(share_beat(sf, &a, false), KE_NONE);
    assert_int_equal(a.owned, ALL);
    assert_int_equal(sf->stored[2].start, -1);
}

static void a_recreated_topic_is_a_new_one(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a", .topics = "tu"};
    add_topic(sf->f, "u", 2, 2);
    assert_int_equal(share_beat(sf, &a, true), HELD);
    remove_topic(sf->f, 2); // in the middle of its initialization
    serve(sf);
    assert_int_equal(share_outcome(&a), KE_NONE);
    assert_int_equal(a.owned, ALL);
    assert_int_equal(group_find(sf->f->shard, GROUP)->share->initialized.count, PARTITIONS);
    add_topic(sf->f, "u", 3, 1);
    share_join(sf, &a);
    assert_int_equal(a.owned, ALL | OF_U(1U));
    assert_int_equal(sf->stored[8].start, 0);
}

// Kafka's coordinator stores this while it resets an offset.
static void a_partition_in_both_lists_keeps_its_state(void **state)
{
    struct share_fixture *sf = *state;
    visit(sf);
    struct share_group *c = group_find(sf->f->shard, GROUP)->share;
    c->initializing = partition_set_copy(&c->initialized);
    share_group_write_state(c);
    sf->f->unchecked = true;
    settle(sf->f, 0);
    reload(sf->f, false);
    assert_null(take_action(sf));
}

// ---- administration

static void a_copied_start_is_only_for_the_topic_that_the_mirror_saw(void **state)
{
    struct share_fixture *sf = *state;
    act_as_mirror(sf->f, 77, false);
    assert_int_equal(altered(alter_offset(sf, "t", 1, 40)), KE_UNKNOWN_TOPIC_OR_PARTITION);
}

static void a_copied_start_that_arrives_after_the_promotion_is_refused(void **state)
{
    struct share_fixture *sf = *state;
    act_as_mirror(sf->f, 1, true);
    assert_int_equal(altered(alter_offset(sf, "t", 1, 40)), KE_UNKNOWN_TOPIC_OR_PARTITION);
}

static void a_reset_needs_an_empty_group_and_keeps_it_empty(void **state)
{
    struct share_fixture *sf = *state;
    struct worker a = {.id = "a"};
    share_join(sf, &a);
    assert_int_equal(altered(alter_offset(sf, "t", 1, 40)), KE_NON_EMPTY_GROUP);
    assert_int_equal(deleted(delete_offsets(sf, "t")), KE_NON_EMPTY_GROUP);
    assert_int_equal(result_of(delete_group(sf)), KE_NON_EMPTY_GROUP);
    share_leave(sf, &a);
    assert_int_equal(altered(alter_offset(sf, "t", -1, 40)), KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(altered(alter_offset(sf, "t", PARTITIONS, 40)), KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(altered(alter_offset(sf, "t", 1, -2)), KE_INVALID_REQUEST);
    struct exchange *first = alter_offset(sf, "t", 1, 40);
    struct exchange *second = alter_offset(sf, "t", 1, 50);
    a.epoch = 0;
    assert_int_equal(share_beat(sf, &a, true), HELD);
    serve(sf);
    assert_true(altered(first) == KE_NONE && altered(second) == KE_NONE && share_outcome(&a) == KE_NONE);
    assert_int_equal(sf->stored[1].start, 50);
    assert_true(sf->stored[1].epoch > sf->stored[0].epoch);
}

static void a_reset_creates_the_group_and_outlasts_the_first_join(void **state)
{
    struct share_fixture *sf = *state;
    assert_int_equal(altered(alter_offset(sf, "none", 0, 40)), KE_UNKNOWN_TOPIC_OR_PARTITION);
    assert_string_equal(listed_as(sf->f), "absent");
    struct exchange *x = alter_offset(sf, "t", 1, 40);
    serve(sf);
    assert_int_equal(altered(x), KE_NONE);
    reload(sf->f, true);
    visit(sf);
    assert_int_equal(stored_partitions(sf), ALL);
    assert_int_equal(sf->stored[1].start, 40);
}

static void a_failed_reset_is_reported_and_leaves_the_state(void **state)
{
    struct share_fixture *sf = *state;
    visit(sf);
    sf->stored[1].start = 7;
    sf->unreachable = ALL;
    struct exchange *x = alter_offset(sf, "t", 1, 40);
    serve(sf);
    assert_int_equal(altered(x), KE_COORDINATOR_NOT_AVAILABLE);
    sf->unreachable = 0;
    advance(sf->f, LONGEST_RETRY_MS);
    visit(sf);
    assert_int_equal(sf->stored[1].start, 7);
}

static void deleted_offsets_are_gone_before_they_are_initialized_again(void **state)
{
    struct share_fixture *sf = *state;
    add_topic(sf->f, "u", 2, 1);
    assert_int_equal(deleted(delete_offsets(sf, "t")), KE_GROUP_ID_NOT_FOUND);
    visit(sf);
    assert_int_equal(deleted(delete_offsets(sf, "u")), KE_UNKNOWN_TOPIC_OR_PARTITION);
    sf->stored[3].start = 7;
    sf->unreachable = 1U << 3;
    struct exchange *x = delete_offsets(sf, "t");
    serve(sf);
    assert_int_equal(deleted(x), KE_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(altered(alter_offset(sf, "t", 0, 1)), KE_COORDINATOR_NOT_AVAILABLE);
    struct worker a = {.id = "a"};
    share_join(sf, &a);
    assert_int_equal(a.owned, 0);
    sf->unreachable = 0;
    reload(sf->f, true);
    serve(sf);
    assert_int_equal(stored_partitions(sf), 0);
    share_join(sf, &a);
    assert_int_equal(a.owned, ALL);
    assert_int_equal(sf->stored[3].start, -1);
}

static void a_group_is_deleted_only_after_its_state(void **state)
{
    struct share_fixture *sf = *state;
    visit(sf);
    sf->unreachable = 1;
    struct exchange *x = delete_group(sf);
    serve(sf);
    assert_int_equal(result_of(x), KE_COORDINATOR_NOT_AVAILABLE);
    assert_string_equal(listed_as(sf->f), "share Empty");
    sf->unreachable = 0;
    x = delete_group(sf);
    struct exchange *again = delete_group(sf);
    serve(sf);
    assert_true(result_of(x) == KE_NONE && result_of(again) == KE_GROUP_ID_NOT_FOUND);
    assert_int_equal(stored_partitions(sf), 0);
    reload(sf->f, true);
    assert_string_equal(listed_as(sf->f), "absent");
}

// ---- random histories

static void work(struct share_fixture *sf, struct worker *w)
{
    if (w->last && result_of(w->last) == HELD)
        return;
    if (w->epoch < 0 || share_beat(sf, w, true) != KE_NONE)
        w->epoch = 0;
    else
        assert_int_equal(w->owned & ~stored_partitions(sf), 0);
}

static void random_step(struct share_fixture *sf, struct worker *workers)
{
    static const char *const subscriptions[] = {"t", "u", "tu"};
    struct history *h = &sf->f->metadata;
    struct worker *w = &workers[history_random(h, WORKERS)];
    const char *topic = subscriptions[history_random(h, 2)];
    uint64_t choice = history_random(h, 20);
    if (choice == 0) {
        serve(sf); // the fixture fails held calls only
        reload(sf->f, history_random(h, 2));
    } else if (choice == 1) {
        sf->unreachable = history_random(h, 2) ? 0 : (unsigned)history_random(h, 1U << SHARE_PARTITIONS);
    } else if (choice == 2) {
        w->topics = subscriptions[history_random(h, 3)];
    } else if (choice == 3) {
        add_topic(sf->f, "u", 2, 1 + (int32_t)history_random(h, 8));
    } else if (choice == 4) {
        alter_offset(sf, topic, 0, 5);
    } else if (choice == 5) {
        delete_offsets(sf, topic);
    } else if (choice == 6) {
        delete_group(sf);
    } else if (choice < 10) {
        advance(sf->f, choice == 7 ? SESSION_MS : (int64_t)history_random(h, 3000));
    } else if (choice < 14) {
        serve(sf);
    } else {
        work(sf, w);
    }
}

// No member ever gets a partition without state, and in the end every subscribed partition has a member.
static void random_histories_end_fully_assigned(void **state)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        share_teardown(state);
        share_setup(state);
        struct share_fixture *sf = *state;
        struct worker workers[WORKERS] = {{.id = "a"}, {.id = "b"}, {.id = "c"}, {.id = "d"}};
        sf->f->metadata.seed = seed;
        configure(sf->f, "group.share.assignment.interval.ms", seed % 2 ? "1000" : "0");
        for (int i = 0; i < STEPS; i++)
            random_step(sf, workers);
        sf->unreachable = 0;
        workers[0].topics = "tu";
        add_topic(sf->f, "u", 2, 8);
        unsigned owned = 0;
        for (int i = 0; i < 5 * WORKERS; i++) {
            advance(sf->f, LONGEST_RETRY_MS / WORKERS);
            serve(sf);
            work(sf, &workers[i % WORKERS]);
            owned |= i >= 4 * WORKERS ? workers[i % WORKERS].owned : 0;
        }
        assert_int_equal(owned, ALL | OF_U(0xFFU));
    }
}

TEST_GROUP("share")
{
    const struct CMUnitTest tests[] = {
        SHARE_TEST(the_first_answer_has_the_partitions),
        SHARE_TEST(a_member_comes_back_when_its_assignment_is_due),
        SHARE_TEST(a_topic_that_is_created_just_after_the_join_is_assigned_promptly),
        SHARE_TEST(a_member_without_topics_slows_down_to_the_usual_interval),
        SHARE_TEST(a_join_does_not_wait_long_for_a_slow_share_coordinator),
        SHARE_TEST(members_with_different_subscriptions_share_each_topic),
        SHARE_TEST(wrong_epochs_are_fenced_and_may_join_again),
        SHARE_TEST(bad_heartbeats_change_nothing),
        SHARE_TEST(sessions_expire_after_a_failover_but_the_group_never_does),
        SHARE_TEST(the_size_and_the_memory_of_groups_are_bounded),
        SHARE_TEST(an_id_belongs_to_one_kind_of_group),
        SHARE_TEST(a_consumer_group_that_took_the_id_survives_loading),
        SHARE_TEST(added_partitions_start_at_zero),
        SHARE_TEST(a_topic_that_appears_under_a_subscription_starts_at_zero),
        SHARE_TEST(a_topic_that_is_older_than_its_subscription_keeps_the_reset_policy),
        SHARE_TEST(a_chosen_reset_policy_also_holds_for_a_topic_that_appears),
        SHARE_TEST(a_topic_has_appeared_for_later_coordinators_and_members_too),
        SHARE_TEST(a_partly_failed_topic_is_retried_whole_and_keeps_the_reset_policy),
        SHARE_TEST(the_next_coordinator_initializes_and_fences_the_late_call),
        SHARE_TEST(state_left_by_an_earlier_group_is_overtaken),
        SHARE_TEST(a_recreated_topic_is_a_new_one),
        SHARE_TEST(a_partition_in_both_lists_keeps_its_state),
        SHARE_TEST(a_copied_start_is_only_for_the_topic_that_the_mirror_saw),
        SHARE_TEST(a_copied_start_that_arrives_after_the_promotion_is_refused),
        SHARE_TEST(a_reset_needs_an_empty_group_and_keeps_it_empty),
        SHARE_TEST(a_reset_creates_the_group_and_outlasts_the_first_join),
        SHARE_TEST(a_failed_reset_is_reported_and_leaves_the_state),
        SHARE_TEST(deleted_offsets_are_gone_before_they_are_initialized_again),
        SHARE_TEST(a_group_is_deleted_only_after_its_state),
        SHARE_TEST(random_histories_end_fully_assigned),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
