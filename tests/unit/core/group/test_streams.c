// SPDX-License-Identifier: Apache-2.0
// Streams groups: topologies, tasks and their roles, conversion, and limits. Every step is compared with a
// replay.
#include "core/group/footprint.h"
#include "core/group/streams/streams.h"
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

#define TASKS_OF_0 ALL // a set of tasks has one byte for each subtopology
#define ALL_TASKS (ALL | ALL << 8)

typedef struct kp_streams_group_heartbeat_request_subtopology part;
typedef struct kp_streams_group_heartbeat_request_topic_info info;
typedef struct kp_streams_group_heartbeat_request_task_ids task_ids;
typedef struct kp_streams_group_heartbeat_request_copartition_group joined_topics;

// The topology of a word count, which tests change: "t" -> subtopology 0 -> "r" -> subtopology 1 with the
// changelog "c".
static struct {
    struct kp_streams_group_heartbeat_request_topology topology;
    part parts[2];
    struct slice sources[2];
    info repartition, changelog;
    struct kp_streams_group_heartbeat_request_key_value config;
    struct kp_streams_group_heartbeat_request_key_value *tags; // of every thread
    int32_t tags_count;
} app;

struct thread {
    const char *id, *process, *instance, *host;
    int32_t epoch, endpoints_epoch;
    unsigned active, standby;
    unsigned on_disk; // tasks of subtopology 1
    bool shuts_down;
    struct kp_streams_group_heartbeat_response out;
    struct streams_creation creation;
};

static int setup(void **state)
{
    fixture_setup(state);
    app.tags_count = 0;
    app.sources[0] = SLICE_LIT("t");
    app.sources[1] = SLICE_LIT("u");
    app.config = (__typeof__(app.config)){.key = SLICE_LIT("cleanup.policy"), .value = SLICE_LIT("compact")};
    app.repartition = (info){.name = SLICE_LIT("r")};
    app.changelog = (info){.name = SLICE_LIT("c"),
                           .replication_factor = 3,
                           .topic_configs = &app.config,
                           .topic_configs_count = 1};
    app.parts[1] = (part){.subtopology_id = SLICE_LIT("0"),
                          .source_topics = app.sources,
                          .source_topics_count = 1,
                          .repartition_sink_topics = &app.repartition.name,
                          .repartition_sink_topics_count = 1};
    app.parts[0] = (part){.subtopology_id = SLICE_LIT("1"),
                          .repartition_source_topics = &app.repartition,
                          .repartition_source_topics_count = 1,
                          .state_changelog_topics = &app.changelog,
                          .state_changelog_topics_count = 1};
    app.topology = (__typeof__(app.topology)){.subtopologies = app.parts, .subtopologies_count = 2};
    configure(*state, "group.streams.assignment.interval.ms", "0");
    return 0;
}

static int setup_ready(void **state)
{
    setup(state);
    configure(*state, "group.streams.initial.rebalance.delay.ms", "0");
    add_topic(*state, "r", 2, PARTITIONS);
    add_topic(*state, "c", 3, PARTITIONS);
    return 0;
}

static task_ids *report(struct arena *arena, unsigned tasks, int32_t *count)
{
    task_ids *ids = ARENA_ARRAY(arena, ids, 2);
    for (int i = 0; i < 2; i++) {
        ids[i] = (task_ids){.subtopology_id = slice_str(i ? "1" : "0"),
                            .partitions = arena_zalloc(arena, 8 * sizeof(int32_t))};
        for (int p = 0; p < 8; p++)
            if (tasks >> (8 * i + p) & 1)
                ids[i].partitions[ids[i].partitions_count++] = p;
    }
    *count = tasks ? 2 : 0;
    return ids;
}

static unsigned tasks_of(const struct kp_streams_group_heartbeat_response_task_ids *ids, int32_t count)
{
    unsigned tasks = 0;
    for (int32_t i = 0; i < count; i++)
        for (int32_t p = 0; p < ids[i].partitions_count; p++)
            tasks |= 1U << (8 * (ids[i].subtopology_id.data[0] - '0') + ids[i].partitions[p]);
    return tasks;
}

static int16_t step(struct fixture *f, struct thread *t)
{
    struct shard_call *call = new_call(f, 1);
    struct kp_streams_group_heartbeat_request_endpoint endpoint = {.host = slice_str(t->host), .port = 80};
    struct kp_streams_group_heartbeat_request_task_offset offsets[8] = {0};
    struct kp_streams_group_heartbeat_request in = {.group_id = GROUP,
                                                    .member_id = slice_str(t->id),
                                                    .member_epoch = t->epoch,
                                                    .endpoint_information_epoch = t->endpoints_epoch,
                                                    .instance_id = slice_str(t->instance),
                                                    .rebalance_timeout_ms = REBALANCE_MS,
                                                    .topology = t->epoch == 0 ? &app.topology : NULL,
                                                    .process_id = slice_str(t->process ? t->process : t->id),
                                                    .user_endpoint = t->host ? &endpoint : NULL,
                                                    .client_tags = app.tags,
                                                    .client_tags_count = app.tags_count,
                                                    .task_offsets = offsets,
                                                    .shutdown_application = t->shuts_down};
    for (int p = 0; p < 8; p++)
        if (t->on_disk >> p & 1)
            offsets[in.task_offsets_count++] =
                (__typeof__(*offsets)){.subtopology_id = SLICE_LIT("1"), .partition = p, .offset = 9};
    in.active_tasks = report(call->arena, t->active, &in.active_tasks_count);
    in.standby_tasks = report(call->arena, t->standby, &in.standby_tasks_count);
    kp_streams_group_heartbeat_response_init(&t->out);
    t->creation = (struct streams_creation){0};
    int16_t error = group_check_streams_heartbeat(call, &in);
    if (error == KE_NONE)
        error = settle(f, group_streams_heartbeat(f->shard, call, &in, &t->out, &t->creation));
    if (error != KE_NONE)
        return error;
    t->epoch = t->out.member_epoch;
    t->endpoints_epoch = t->out.endpoint_information_epoch;
    if (t->out.active_tasks_count >= 0) {
        t->active = tasks_of(t->out.active_tasks, t->out.active_tasks_count);
        t->standby = tasks_of(t->out.standby_tasks, t->out.standby_tasks_count);
    }
    return KE_NONE;
}

static void stabilize(struct fixture *f, struct thread *threads, int count)
{
    for (int round = 0; round < 4; round++)
        for (int i = 0; i < count; i++)
            assert_int_equal(step(f, &threads[i]), KE_NONE);
    assert_string_equal(listed_as(f), "streams Stable");
}

static void depart(struct fixture *f, struct thread *t, int32_t epoch)
{
    t->epoch = epoch;
    assert_int_equal(step(f, t), KE_NONE);
    t->epoch = 0;
    t->active = t->standby = 0;
}

static bool has_status(const struct thread *t, enum streams_status code)
{
    for (int32_t i = 0; i < t->out.status_count; i++)
        if (t->out.status[i].status_code == code)
            return true;
    return false;
}

static int16_t commit_as(struct fixture *f, const struct thread *t, int32_t epoch, const char *topic,
                         partition_id partition)
{
    return commit(f, &(struct client){.id = slice_str(t->id), .epoch = epoch}, topic, partition, 7);
}

static void a_new_application_gets_its_topics_and_then_its_tasks_within_a_second(void **state)
{
    struct fixture *f = *state;
    struct thread a = {.id = "a"};
    assert_int_equal(step(f, &a), KE_NONE);
    assert_true(has_status(&a, STATUS_MISSING_INTERNAL_TOPICS) && has_status(&a, STATUS_ASSIGNMENT_DELAYED));
    assert_string_equal(listed_as(f), "streams NotReady");
    assert_string_equal(rebalance_causes(f), "1: joined");
    assert_int_equal(a.creation.count, 2);
    const struct kp_create_topics_request_creatable_topic *r = &a.creation.topics[0];
    const struct kp_create_topics_request_creatable_topic *c = &a.creation.topics[1];
    assert_true(slice_equal_str(r->name, "r") && r->num_partitions == PARTITIONS &&
                r->replication_factor == -1);
    assert_true(slice_equal_str(c->name, "c") && c->num_partitions == PARTITIONS &&
                c->replication_factor == 3);
    assert_true(c->configs_count == 1 && slice_equal_str(c->configs->value, "compact"));
    int64_t start = f->shard->now;
    for (int round = 0; a.active != ALL_TASKS; round++) {
        advance(f, a.out.heartbeat_interval_ms);
        assert_int_equal(step(f, &a), KE_NONE);
        assert_int_equal(a.creation.count, 0);
        assert_in_range(f->shard->now - start, 1, 1000);
        if (round == 0) {
            add_topic(f, "r", 2, PARTITIONS);
            add_topic(f, "c", 3, PARTITIONS);
        }
    }
    assert_int_equal(a.out.status_count, 0);
    assert_int_equal(a.out.heartbeat_interval_ms, 5000);
}

static void a_configured_initial_delay_is_kept_in_full(void **state)
{
    struct fixture *f = *state;
    configure(f, "group.streams.initial.rebalance.delay.ms", "3000");
    struct thread a = {.id = "a"};
    step(f, &a);
    advance(f, 2999);
    step(f, &a);
    assert_int_equal(a.active, 0);
    advance(f, 1);
    step(f, &a);
    assert_int_equal(a.active, ALL_TASKS);
}

static void missing_and_wrongly_partitioned_topics_are_statuses(void **state)
{
    struct fixture *f = *state;
    struct thread a = {.id = "a"};
    app.parts[1].source_topics_count = 2;
    app.parts[1].copartition_groups =
        &(joined_topics){.source_topics = (int16_t[]){0, 1}, .source_topics_count = 2};
    app.parts[1].copartition_groups_count = 1;
    step(f, &a);
    assert_true(has_status(&a, STATUS_MISSING_SOURCE_TOPICS));
    assert_int_equal(a.out.heartbeat_interval_ms, 5000);
    add_topic(f, "u", 4, 2);
    step(f, &a);
    assert_true(has_status(&a, STATUS_INCORRECTLY_PARTITIONED));
    add_topic(f, "u", 4, PARTITIONS);
    stabilize(f, &a, 1);
    assert_int_equal(a.active, ALL_TASKS);
    add_topic(f, "c", 3, PARTITIONS + 1);
    step(f, &a);
    assert_true(has_status(&a, STATUS_INCORRECTLY_PARTITIONED));
    assert_int_equal(a.active, 0);
}

static void a_repartition_topic_follows_the_topic_that_it_is_joined_with(void **state)
{
    struct fixture *f = *state;
    add_topic(f, "u", 4, 2);
    app.parts[0].source_topics = &app.sources[1];
    app.parts[0].source_topics_count = 1;
    app.parts[0].copartition_groups = &(joined_topics){.source_topics = (int16_t[]){0},
                                                       .source_topics_count = 1,
                                                       .repartition_source_topics = (int16_t[]){0},
                                                       .repartition_source_topics_count = 1};
    app.parts[0].copartition_groups_count = 1;
    struct thread a = {.id = "a"};
    step(f, &a);
    assert_int_equal(a.creation.count, 2);
    assert_true(a.creation.topics[0].num_partitions == 2 && a.creation.topics[1].num_partitions == 2);
}

static void assert_refused(void **state, int16_t error)
{
    struct fixture *f = *state;
    assert_int_equal(step(f, &(struct thread){.id = "a"}), error);
    assert_int_equal(f->shard->bytes, 0);
    fixture_teardown(state);
    setup(state);
}

static void invalid_and_oversized_topologies_leave_nothing(void **state)
{
    static char large[TOPOLOGY_BYTES_MAX];
    static struct slice many[TOPOLOGY_ITEMS_MAX];
    app.parts[1].repartition_sink_topics_count = 0;
    assert_refused(state, KE_STREAMS_INVALID_TOPOLOGY);
    app.parts[0].repartition_sink_topics = &app.repartition.name; // a loop
    app.parts[0].repartition_sink_topics_count = app.topology.subtopologies_count = 1;
    assert_refused(state, KE_STREAMS_INVALID_TOPOLOGY);
    app.parts[0].subtopology_id = SLICE_LIT("0");
    assert_refused(state, KE_STREAMS_INVALID_TOPOLOGY);
    app.sources[0] = SLICE_LIT("__consumer_offsets");
    assert_refused(state, KE_STREAMS_INVALID_TOPOLOGY);
    app.parts[1].copartition_groups =
        &(joined_topics){.source_topics = (int16_t[]){1}, .source_topics_count = 1};
    app.parts[1].copartition_groups_count = 1;
    assert_refused(state, KE_STREAMS_INVALID_TOPOLOGY);
    app.parts[1].source_topic_regex = app.sources;
    app.parts[1].source_topic_regex_count = 1;
    assert_refused(state, KE_INVALID_REQUEST);
    app.repartition.partitions = INT32_MAX;
    assert_refused(state, KE_STREAMS_INVALID_TOPOLOGY);
    app.config.value = slice_of(large, sizeof large);
    assert_refused(state, KE_STREAMS_INVALID_TOPOLOGY);
    for (int i = 0; i < TOPOLOGY_ITEMS_MAX; i++)
        many[i] = SLICE_LIT("t");
    app.parts[1].source_topics = many;
    app.parts[1].source_topics_count = TOPOLOGY_ITEMS_MAX;
    assert_refused(state, KE_STREAMS_INVALID_TOPOLOGY);
    static struct budget_share share = {.limit = 1 << 20};
    ((struct fixture *)*state)->shard->budget = &share;
    app.repartition.partitions = 10000;
    assert_refused(state, KE_GROUP_MAX_SIZE_REACHED);
}

static void tags_that_would_overflow_the_journal_are_refused(void **state)
{
    static char text[INT16_MAX];
    static struct kp_streams_group_heartbeat_request_key_value tags[1100];
    for (size_t i = 0; i < sizeof tags / sizeof *tags; i++)
        tags[i] = (__typeof__(*tags)){.key = SLICE_LIT("zone"), .value = slice_of(text, sizeof text)};
    app.tags = tags;
    app.tags_count = sizeof tags / sizeof *tags;
    assert_refused(state, KE_INVALID_REQUEST);
    app.tags_count = 1;
    assert_int_equal(step(*state, &(struct thread){.id = "a"}), KE_NONE);
}

static void a_repeated_input_does_not_multiply_the_partitions(void **state)
{
    struct fixture *f = *state;
    static struct slice same[1000];
    for (size_t i = 0; i < sizeof same / sizeof *same; i++)
        same[i] = SLICE_LIT("t");
    app.parts[1].source_topics = same;
    app.parts[1].source_topics_count = sizeof same / sizeof *same;
    stabilize(f, &(struct thread){.id = "a"}, 1);
    struct list *members = &group_find(f->shard, GROUP)->streams->base.roster.members;
    struct partition_set set = streams_partitions(streams_member_at(list_first(members)), TASK_ACTIVE);
    assert_int_equal(set.count, 2 * PARTITIONS);
    assert_in_range(set.cap, set.count, 2 * set.count);
    partition_set_free(&set);
}

static void a_group_keeps_its_topology(void **state)
{
    struct fixture *f = *state;
    struct thread threads[] = {{.id = "a"}, {.id = "b"}};
    app.topology.epoch = 2;
    step(f, &threads[0]);
    reload(f, true);
    app.changelog.replication_factor = 2;
    assert_int_equal(step(f, &threads[1]), KE_INVALID_REQUEST);
    app.topology.epoch = 1;
    assert_int_equal(step(f, &threads[1]), KE_NONE);
    assert_true(has_status(&threads[1], STATUS_STALE_TOPOLOGY));
}

static void a_task_moves_only_after_its_release_and_old_commits_follow_it(void **state)
{
    struct fixture *f = *state;
    struct thread a = {.id = "a"};
    struct thread b = {.id = "b"};
    step(f, &a);
    int32_t first_epoch = a.epoch;
    step(f, &b);
    struct thread unaware = a;
    step(f, &a);
    assert_int_equal(a.active, 0x0707);
    reload(f, true);
    step(f, &unaware); // the answer was lost, and comes again
    assert_int_equal(unaware.active, 0x0707);
    step(f, &b);
    assert_int_equal(b.active, 0);
    assert_int_equal(commit_as(f, &a, first_epoch, "r", 5), KE_NONE);
    step(f, &a);
    step(f, &b);
    assert_int_equal(b.active, 0x3838);
    assert_int_equal(commit_as(f, &a, first_epoch, "r", 2), KE_NONE);
    assert_int_equal(commit_as(f, &a, first_epoch, "r", 5), KE_STALE_MEMBER_EPOCH);
    assert_int_equal(commit_as(f, &a, first_epoch, "c", 2), KE_STALE_MEMBER_EPOCH);
}

static void a_task_changes_its_role_without_being_closed(void **state)
{
    struct fixture *f = *state;
    configure(f, "group.streams.num.standby.replicas", "1");
    struct thread t[] = {{.id = "a"}, {.id = "b"}};
    step(f, &t[0]);
    step(f, &t[1]);
    step(f, &t[0]);
    assert_true(t[0].active == 0x0707 && t[0].standby == 0x3800);
    stabilize(f, t, 2);
    assert_true(t[1].active == 0x3838 && t[1].standby == 0x0700);
    depart(f, &t[0], EPOCH_LEAVE);
    step(f, &t[1]);
    assert_true(t[1].active == ALL_TASKS && t[1].standby == 0);
}

static void tasks_return_to_the_disks_that_have_their_state(void **state)
{
    struct fixture *f = *state;
    configure(f, "group.streams.initial.rebalance.delay.ms", "1");
    struct thread t[] = {{.id = "a", .on_disk = 0x26}, {.id = "b", .on_disk = 0x19}};
    step(f, &t[0]);
    step(f, &t[1]);
    advance(f, 1);
    stabilize(f, t, 2);
    assert_true(t[0].active >> 8 == 0x26 && t[1].active >> 8 == 0x19);
}

static void a_static_member_keeps_its_tasks_and_the_group_its_epoch(void **state)
{
    struct fixture *f = *state;
    struct thread t[] = {{.id = "a", .process = "p", .instance = "i"}, {.id = "b"}};
    stabilize(f, t, 2);
    struct thread before = t[0];
    assert_int_equal(step(f, &(struct thread){.id = "x", .instance = "i"}), KE_UNRELEASED_INSTANCE_ID);
    depart(f, &t[0], EPOCH_STATIC_LEAVE);
    reload(f, true);
    t[0].id = "a2";
    step(f, &t[0]);
    assert_true(t[0].active == before.active && t[0].epoch == before.epoch);
    assert_int_equal(step(f, &before), KE_FENCED_INSTANCE_ID);
}

static void members_learn_of_endpoints_and_of_a_shutdown(void **state)
{
    struct fixture *f = *state;
    struct thread t[] = {{.id = "a", .host = "alpha"}, {.id = "b"}};
    stabilize(f, t, 2);
    assert_int_equal(t[1].out.partitions_by_user_endpoint_count, -1);
    reload(f, false);
    step(f, &t[1]);
    assert_int_equal(t[1].out.partitions_by_user_endpoint_count, 1);
    const struct kp_streams_group_heartbeat_response_endpoint_to_partitions *e =
        t[1].out.partitions_by_user_endpoint;
    assert_true(slice_equal_str(e->user_endpoint.host, "alpha") && e->active_partitions_count == 2);
    assert_int_equal(e->active_partitions[0].partitions_count, PARTITIONS / 2);
    t[0].shuts_down = true;
    depart(f, &t[0], EPOCH_LEAVE);
    step(f, &t[1]);
    assert_int_equal(t[1].out.partitions_by_user_endpoint_count, 0);
    assert_true(has_status(&t[1], STATUS_SHUTDOWN_APPLICATION));
    advance(f, SESSION_MS);
    assert_int_equal(step(f, &t[1]), KE_UNKNOWN_MEMBER_ID);
    struct thread next = {.id = "c"};
    step(f, &next);
    assert_int_equal(next.out.status_count, 0);
}

static void an_empty_group_converts_both_ways_across_compaction_and_failover(void **state)
{
    struct fixture *f = *state;
    struct thread a = {.id = "a"};
    for (int round = 0; round < 2; round++) {
        struct client classic = {0};
        assert_int_equal(join(f, &classic), KE_NONE);
        assert_int_equal(sync_group(f, &classic), KE_NONE);
        assert_int_equal(commit(f, &classic, "t", 1, 40 + round), KE_NONE);
        reload(f, true);
        assert_int_equal(step(f, &a), KE_GROUP_ID_NOT_FOUND);
        assert_int_equal(leave(f, &classic), KE_NONE);
        step(f, &a);
        reload(f, true);
        stabilize(f, &a, 1);
        assert_int_equal(committed(f, "t", 1), 40 + round);
        assert_int_equal(join(f, &(struct client){0}), KE_INCONSISTENT_GROUP_PROTOCOL);
        assert_int_equal(beat(f, &(struct client){.id = SLICE_LIT("x")}), KE_GROUP_ID_NOT_FOUND);
        depart(f, &a, EPOCH_LEAVE);
    }
    assert_int_equal(settle(f, group_delete(f->shard, new_call(f, 2), GROUP)), KE_NONE);
    assert_int_equal(f->shard->bytes, 0);
    reload(f, true);
    assert_string_equal(listed_as(f), "absent");
}

// A release that skips streams records may have given the id to a classic group.
static void a_shadowed_streams_group_is_dropped_for_good(void **state)
{
    struct fixture *f = *state;
    f->unchecked = true;
    step(f, &(struct thread){.id = "a"});
    struct group *g = group_find(f->shard, GROUP);
    streams_free(g->streams);
    struct client classic = {0};
    assert_int_equal(join(f, &classic), KE_NONE);
    assert_int_equal(sync_group(f, &classic), KE_NONE);
    reload(f, true);
    assert_string_equal(listed_as(f), "classic Stable");
    assert_int_equal(leave(f, &classic), KE_NONE);
    assert_int_equal(settle(f, group_delete(f->shard, new_call(f, 2), GROUP)), KE_NONE);
    reload(f, true);
    assert_string_equal(listed_as(f), "absent");
}

// The fixture checks after each step that no task has two active owners and no process two copies.
static void threads_come_and_go_and_the_tasks_end_up_balanced(void **state)
{
    struct fixture *f = *state;
    configure(f, "group.streams.num.standby.replicas", "2");
    struct thread t[] = {{.id = "a", .process = "p"},
                         {.id = "b", .process = "p"},
                         {.id = "c", .process = "p"},
                         {.id = "d", .process = "q"},
                         {.id = "e", .process = "r"},
                         {.id = "f", .process = "r"},
                         {.id = "g"}};
    enum { THREADS = sizeof t / sizeof *t };
    for (int i = 0; i < 600; i++) {
        struct thread *one = &t[history_random(&f->metadata, THREADS)];
        if (one->epoch > 0 && history_random(&f->metadata, 6) == 0)
            depart(f, one, EPOCH_LEAVE);
        else
            assert_int_equal(step(f, one), KE_NONE);
        if (i % 100 == 0)
            reload(f, true);
    }
    stabilize(f, t, THREADS);
    unsigned active = 0;
    int standbys = 0;
    for (int i = 0; i < THREADS; i++) {
        assert_in_range(__builtin_popcount(t[i].active), 1, 2);
        assert_int_equal(t[i].standby & TASKS_OF_0, 0);
        active |= t[i].active;
        standbys += __builtin_popcount(t[i].standby);
    }
    assert_int_equal(active, ALL_TASKS);
    assert_int_equal(standbys, 2 * PARTITIONS);
}

#define NEW(name) cmocka_unit_test_setup_teardown(name, setup, fixture_teardown)
#define READY(name) cmocka_unit_test_setup_teardown(name, setup_ready, fixture_teardown)

TEST_GROUP("streams")
{
    const struct CMUnitTest tests[] = {
        NEW(a_new_application_gets_its_topics_and_then_its_tasks_within_a_second),
        READY(a_configured_initial_delay_is_kept_in_full),
        READY(missing_and_wrongly_partitioned_topics_are_statuses),
        NEW(a_repartition_topic_follows_the_topic_that_it_is_joined_with),
        NEW(invalid_and_oversized_topologies_leave_nothing),
        READY(a_group_keeps_its_topology),
        READY(a_task_moves_only_after_its_release_and_old_commits_follow_it),
        READY(a_task_changes_its_role_without_being_closed),
        READY(tasks_return_to_the_disks_that_have_their_state),
        READY(a_static_member_keeps_its_tasks_and_the_group_its_epoch),
        READY(tags_that_would_overflow_the_journal_are_refused),
        READY(a_repeated_input_does_not_multiply_the_partitions),
        READY(members_learn_of_endpoints_and_of_a_shutdown),
        READY(an_empty_group_converts_both_ways_across_compaction_and_failover),
        READY(a_shadowed_streams_group_is_dropped_for_good),
        READY(threads_come_and_go_and_the_tasks_end_up_balanced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
