// SPDX-License-Identifier: Apache-2.0
// The stored switch of a mirror: its deadline, its point of no return, its forks, and switches of many
// partitions.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "core/controller/mirror/controller_mirrors.h"
#include "core/protocol/gen/alter_mirror_request.h"
#include "core/protocol/gen/alter_mirror_response.h"
#include "core/protocol/gen/commit_mirror_request.h"
#include "core/protocol/gen/commit_mirror_response.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "tests/unit/core/controller/cluster.h"
#include "tests/unit/test_group.h"
#include "core/metadata/delta.h"

#define NAME SLICE_LIT("dr")
#define PEER SLICE_LIT("peer")
#define LIMIT_MS 1000
#define NO_MIRROR (-1)

static struct cluster *k;

static int start(void **state)
{
    static struct cluster one;
    cluster_init(k = &one);
    cluster_brokers(k, 1, 1);
    k->c.wall = 1000000;
    return 0;
}

static int stop(void **state)
{
    cluster_fini(k);
    return 0;
}

static int request(enum mirror_action action, const char *topic, int64_t shown_version)
{
    struct kp_alter_mirror_request_setting settings[] = {
        {.name = SLICE_LIT(MIRROR_SOURCE), .value = SLICE_LIT("peer:1")},
        {.name = SLICE_LIT(MIRROR_TOPICS), .value = SLICE_LIT(".*")}};
    struct slice name = slice_str(topic);
    const struct kp_alter_mirror_request in = {.name = NAME,
                                               .action = (int8_t)action,
                                               .settings = settings,
                                               .settings_count =
                                                   action == MIRROR_CREATE || action == MIRROR_GIVE ? 2 : 0,
                                               .topics = &name,
                                               .topics_count = topic != NULL,
                                               .limit_ms = LIMIT_MS,
                                               .quiet_ms = 1,
                                               .switch_id = 77,
                                               .shown_version = shown_version,
                                               .source_cluster_id = PEER};
    struct kp_alter_mirror_response out;
    controller_alter_mirror(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.error_code;
}

static int alter(enum mirror_action action, const char *topic)
{
    return request(action, topic, 0);
}

static int64_t version_now(void)
{
    struct mirror m;
    assert_true(mirror_find(k->img, NAME, &m));
    return m.version;
}

static int commit(struct kp_commit_mirror_request in)
{
    struct mirror m;
    if (in.reports_count == 0) {
        assert_true(mirror_find(k->img, NAME, &m));
        in.name = NAME;
        in.version = m.version;
        in.source_cluster_id = PEER;
    }
    struct kp_commit_mirror_response out = {0};
    controller_commit_mirror(cluster_op(k), &in, &out, &k->records);
    cluster_commit(k);
    return out.results_count > 0 ? out.results[0].error_code : out.error_code;
}

static int go_to(enum switch_phase phase)
{
    return commit((struct kp_commit_mirror_request){.switch_phase = (int8_t)phase});
}

static int commit_topic(const char *name, int32_t partitions, bool adopt)
{
    struct kp_commit_mirror_request_topic topic = {
        .name = slice_str(name), .source_topic_id = uuid_number(9), .partitions = partitions, .adopt = adopt};
    return commit((struct kp_commit_mirror_request){.topics = &topic, .topics_count = 1});
}

static void report_fork(const char *name, partition_id index, log_offset offset)
{
    struct kp_commit_mirror_request_report r = {.topic_id =
                                                    topic_id(image_topic_named(k->img, slice_str(name))),
                                                .partition_index = index,
                                                .leader_epoch = cluster_part(k, name, index)->epoch,
                                                .fork_offset = offset,
                                                .newest_timestamp = 1000000};
    assert_int_equal(commit((struct kp_commit_mirror_request){.reports = &r, .reports_count = 1}), KE_NONE);
}

static void report_cut(const char *name)
{
    struct kp_commit_mirror_request_report r = {.topic_id =
                                                    topic_id(image_topic_named(k->img, slice_str(name))),
                                                .leader_epoch = cluster_part(k, name, 0)->epoch,
                                                .fork_offset = -1,
                                                .cut_done = true};
    assert_int_equal(commit((struct kp_commit_mirror_request){.reports = &r, .reports_count = 1}), KE_NONE);
}

static struct uuid report_tail(const char *name, log_offset fork)
{
    struct uuid id = topic_id(image_topic_named(k->img, slice_str(name)));
    struct kp_commit_mirror_request_report r = {.topic_id = id,
                                                .leader_epoch = cluster_part(k, name, 0)->epoch,
                                                .fork_offset = fork,
                                                .keeps_tail = true};
    assert_int_equal(commit((struct kp_commit_mirror_request){.reports = &r, .reports_count = 1}), KE_NONE);
    return id;
}

// Returns how many batches the controller has written by itself.
static int pass(int64_t ms)
{
    int steps = 0;
    for (k->c.wall += ms; controller_mirrors_are_due(k->img, k->c.wall); steps++) {
        controller_step_mirrors(cluster_op(k), &k->records);
        assert_in_range(k->records.count, 1, CONTROLLER_RECORDS_MAX);
        cluster_commit(k);
    }
    return steps;
}

static int state_now(void)
{
    struct mirror m;
    return mirror_find(k->img, NAME, &m) ? (int)m.state : NO_MIRROR;
}

static struct uuid id_of(const char *name)
{
    return topic_id(image_topic_named(k->img, slice_str(name)));
}

static log_offset last_offset(struct mirrored_partition p)
{
    return mirror_history_last(&p.history).offset;
}

static struct mirrored_partition part(const char *name, partition_id index)
{
    return mirrored_partition_in(k->img, id_of(name), index);
}

static void fence(const char *name)
{
    assert_int_equal(alter(MIRROR_GIVE, NULL), KE_NONE);
    assert_int_equal(commit_topic(name, 1, true), KE_NONE);
    assert_int_equal(part(name, 0).mode, MIRROR_MODE_WAITING);
}

static void promoted_copy(const char *name, log_offset fork)
{
    assert_int_equal(alter(MIRROR_CREATE, NULL), KE_NONE);
    assert_int_equal(commit_topic(name, 1, false), KE_NONE);
    assert_int_equal(alter(MIRROR_FORCE, NULL), KE_NONE);
    report_fork(name, 0, fork);
}

static void a_commit_for_a_deleted_topic_neither_revives_it_nor_fences_its_successor(void **state)
{
    struct kp_commit_mirror_request_topic late = {.name = SLICE_LIT("t"),
                                                  .topic_id = uuid_number(1234),
                                                  .source_topic_id = uuid_number(9),
                                                  .partitions = 1};
    struct kp_commit_mirror_request in = {.topics = &late, .topics_count = 1};
    assert_int_equal(alter(MIRROR_GIVE, NULL), KE_NONE);
    assert_int_equal(commit(in), KE_UNKNOWN_TOPIC_ID);
    assert_int_equal(cluster_create(k, "t", 1, 1), KE_NONE);
    late.adopt = true;
    assert_int_equal(commit(in), KE_UNKNOWN_TOPIC_ID);
    assert_int_equal(part("t", 0).mode, MIRROR_MODE_NONE);
    late.topic_id = topic_id(image_topic_named(k->img, late.name));
    assert_int_equal(commit(in), KE_NONE);
    assert_int_equal(part("t", 0).mode, MIRROR_MODE_WAITING);
}

static struct kp_commit_mirror_request promotion_of_this_round(void)
{
    struct mirror m;
    assert_true(mirror_find(k->img, NAME, &m));
    struct mirror_switch s = mirror_switch_of(k->img, &m);
    return (struct kp_commit_mirror_request){.promote = true,
                                             .caught_up = mirror_switch_digest(k->img, &m, &s)};
}

static void a_late_promotion_covers_no_copy_that_its_round_has_not_seen(void **state)
{
    assert_int_equal(alter(MIRROR_CREATE, NULL), KE_NONE);
    assert_int_equal(commit_topic("t", 1, false), KE_NONE);
    assert_int_equal(alter(MIRROR_PROMOTE, NULL), KE_NONE);
    struct kp_commit_mirror_request late = promotion_of_this_round();
    assert_int_equal(commit_topic("u", 1, false), KE_NONE);
    assert_int_equal(commit(late), KE_INVALID_UPDATE_VERSION);
    late = promotion_of_this_round();
    assert_int_equal(commit_topic("u", 2, false), KE_NONE);
    assert_int_equal(commit(late), KE_INVALID_UPDATE_VERSION);
    assert_int_equal(state_now(), MIRROR_DRAINING);
    assert_int_equal(commit(promotion_of_this_round()), KE_NONE);
    assert_int_equal(state_now(), MIRROR_PROMOTED);
}

static void a_source_lifts_its_fence_at_the_deadline_whichever_way_its_clock_goes(void **state)
{
    assert_int_equal(cluster_create(k, "t", 1, 1), KE_NONE);
    for (int direction = 1; direction >= -1; direction -= 2) {
        fence("t");
        assert_int_equal(pass(direction * (LIMIT_MS - 1)), 0);
        k->c.wall += direction;
        assert_int_equal(go_to(SWITCH_RELEASED), KE_INVALID_UPDATE_VERSION);
        assert_int_equal(pass(0), 1);
        assert_int_equal(part("t", 0).mode, MIRROR_MODE_NONE);
        assert_false(mirror_in_use(k->img));
    }
}

static void after_the_release_only_the_standby_or_force_ends_the_switch(void **state)
{
    assert_int_equal(cluster_create(k, "t", 1, 1), KE_NONE);
    fence("t");
    assert_int_equal(go_to(SWITCH_RELEASED), KE_NONE);
    assert_int_equal(pass(100 * LIMIT_MS), 0);
    assert_int_equal(alter(MIRROR_RESUME, NULL), KE_POLICY_VIOLATION);
    assert_int_equal(part("t", 0).mode, MIRROR_MODE_WAITING);
    assert_int_equal(alter(MIRROR_FORCE, NULL), KE_NONE);
    report_fork("t", 0, 12);
    assert_true(part("t", 0).fork_kind == FORK_OF_ORIGINAL && part("t", 0).fork_offset == 12);
}

static void an_undone_switch_gives_a_promoted_source_its_fork_back(void **state)
{
    promoted_copy("t", 5);
    fence("t");
    assert_int_equal(last_offset(part("t", 0)), 5);
    assert_int_equal(go_to(SWITCH_UNDONE), KE_NONE);
    assert_int_equal(state_now(), MIRROR_PROMOTED);
    assert_int_equal(part("t", 0).fork_offset, 5);
}

static void a_source_adopts_only_the_topics_of_its_switch(void **state)
{
    assert_int_equal(cluster_create(k, "t", 1, 1), KE_NONE);
    assert_int_equal(cluster_create(k, "u", 1, 1), KE_NONE);
    assert_int_equal(alter(MIRROR_GIVE, "t"), KE_NONE);
    assert_int_equal(commit_topic("u", 1, true), KE_TOPIC_ALREADY_EXISTS);
    assert_int_equal(go_to(SWITCH_DONE), KE_NONE);
    assert_int_equal(commit_topic("t", 1, true), KE_TOPIC_ALREADY_EXISTS);
}

static void a_standby_is_promoted_only_in_order_and_in_time(void **state)
{
    assert_int_equal(alter(MIRROR_CREATE, NULL), KE_NONE);
    assert_int_equal(commit_topic("t", 1, false), KE_NONE);
    for (int late = 1; late >= 0; late--) {
        assert_int_equal(alter(MIRROR_TAKE, NULL), KE_NONE);
        assert_int_equal(go_to(SWITCH_DRAINING), KE_NONE);
        assert_int_equal(go_to(SWITCH_APPLYING), KE_INVALID_UPDATE_VERSION);
        assert_int_equal(go_to(SWITCH_READY), KE_NONE);
        k->c.wall += late * LIMIT_MS;
        assert_int_equal(go_to(SWITCH_APPLYING), late ? KE_INVALID_UPDATE_VERSION : KE_NONE);
        (void)pass(0);
        assert_int_equal(state_now(), late ? MIRROR_MIRRORING : MIRROR_PROMOTED);
    }
}

static void a_drill_of_many_partitions_begins_and_ends_in_steps(void **state)
{
    enum { PARTITIONS = 5000 };
    assert_int_equal(alter(MIRROR_CREATE, NULL), KE_NONE);
    assert_int_equal(commit_topic("t", PARTITIONS, false), KE_NONE);
    assert_int_equal(commit_topic("u", 1, false), KE_NONE);
    assert_int_equal(alter(MIRROR_DRILL, "t"), KE_NONE);
    assert_int_equal(pass(0), 1);
    assert_true(part("t", PARTITIONS - 1).fork_kind == FORK_OF_DRILL &&
                part("u", 0).mode == MIRROR_MODE_COPY);
    assert_int_equal(alter(MIRROR_FORCE, NULL), KE_POLICY_VIOLATION);
    assert_int_equal(alter(MIRROR_DISCARD, NULL), KE_POLICY_VIOLATION); // the forks are not known
    for (partition_id i = 0; i < PARTITIONS; i++)
        report_fork("t", i, i);
    assert_int_equal(alter(MIRROR_DISCARD, NULL), KE_NONE);
    assert_int_equal(part("t", PARTITIONS - 1).mode, MIRROR_MODE_PROMOTED);
    assert_int_equal(pass(0), 1);
    for (partition_id i = 0; i < PARTITIONS; i++) {
        struct mirrored_partition p = part("t", i);
        assert_true(p.mode == MIRROR_MODE_COPY && p.cut_kind == CUT_OF_DRILL && p.cut_offset == i);
        assert_int_equal(p.cut_epoch, cluster_part(k, "t", i)->epoch);
    }
    assert_int_equal(state_now(), MIRROR_MIRRORING);
}

static void a_late_discard_leaves_a_real_promotion_alone(void **state)
{
    assert_int_equal(alter(MIRROR_CREATE, NULL), KE_NONE);
    assert_int_equal(commit_topic("t", 1, false), KE_NONE);
    assert_int_equal(alter(MIRROR_FORCE_TOPICS, "t"), KE_NONE);
    report_fork("t", 0, 5);
    assert_int_equal(alter(MIRROR_DISCARD, "t"), KE_POLICY_VIOLATION);
    assert_int_equal(alter(MIRROR_FORCE, NULL), KE_NONE);
    assert_int_equal(alter(MIRROR_DISCARD, NULL), KE_POLICY_VIOLATION);
    assert_int_equal(state_now(), MIRROR_PROMOTED);
}

static void a_leader_that_has_missed_the_cut_shares_only_what_lies_below_it(void **state)
{
    promoted_copy("t", 5);
    assert_int_equal(request(MIRROR_DISCARD, "t", version_now()), KE_NONE);
    report_cut("t");
    assert_int_equal(alter(MIRROR_FORCE, NULL), KE_NONE);
    struct uuid id = report_tail("t", 9);
    struct mirrored_partition p = mirrored_partition_in(k->img, id, 0);
    assert_int_equal(p.fork_offset, 9);
    assert_int_equal(last_offset(p), 5);
}

static void a_fork_that_confirms_the_cut_shares_all_that_was_copied(void **state)
{
    promoted_copy("t", 5);
    assert_int_equal(request(MIRROR_DISCARD, "t", version_now()), KE_NONE);
    assert_int_equal(alter(MIRROR_FORCE, NULL), KE_NONE);
    struct kp_commit_mirror_request_report r = {.topic_id = id_of("t"),
                                                .leader_epoch = cluster_part(k, "t", 0)->epoch,
                                                .fork_offset = 9,
                                                .cut_done = true};
    assert_int_equal(commit((struct kp_commit_mirror_request){.reports = &r, .reports_count = 1}), KE_NONE);
    assert_int_equal(last_offset(part("t", 0)), 9);
}

static void a_discard_keeps_the_tail_that_the_leader_of_the_drill_still_has(void **state)
{
    promoted_copy("t", 5);
    assert_int_equal(request(MIRROR_DISCARD, "t", version_now()), KE_NONE);
    report_cut("t");
    assert_int_equal(alter(MIRROR_DRILL, NULL), KE_NONE);
    struct uuid id = report_tail("t", 9);
    assert_int_equal(alter(MIRROR_DISCARD, "t"), KE_NONE);
    struct mirrored_partition p = mirrored_partition_in(k->img, id, 0);
    assert_true(p.mode == MIRROR_MODE_COPY && p.cut_offset == 5 && p.cut_kind == CUT_OF_TAIL);
}

static void no_drill_begins_over_a_tail_that_is_still_in_the_log(void **state)
{
    promoted_copy("t", 5);
    assert_int_equal(request(MIRROR_DISCARD, "t", version_now()), KE_NONE);
    assert_int_equal(alter(MIRROR_DRILL, NULL), KE_POLICY_VIOLATION);
    report_cut("t");
    assert_int_equal(alter(MIRROR_DRILL, NULL), KE_NONE);
}

static void configure(int8_t type, const char *name, const char *value)
{
    struct kp_incremental_alter_configs_request_alterable_config config = {.name = SLICE_LIT("key"),
                                                                           .value = slice_str(value)};
    struct kp_incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = type, .resource_name = slice_str(name), .configs = &config, .configs_count = 1};
    struct kp_incremental_alter_configs_response out;
    controller_incremental_alter_configs(
        cluster_op(k),
        &(struct kp_incremental_alter_configs_request){.resources = &resource, .resources_count = 1}, &out,
        &k->records);
    cluster_commit(k);
    assert_int_equal(out.responses[0].error_code, KE_NONE);
}

static bool has_value(int8_t type, const char *name, const char *value)
{
    return slice_equal(image_config_value(k->img, type, slice_str(name), SLICE_LIT("key")), slice_str(value));
}

static void a_discard_takes_back_its_topics_and_the_end_of_the_last_drill_the_groups(void **state)
{
    assert_int_equal(alter(MIRROR_CREATE, NULL), KE_NONE);
    assert_int_equal(commit_topic("t", 1, false), KE_NONE);
    assert_int_equal(commit_topic("u", 1, false), KE_NONE);
    configure(CONFIG_RESOURCE_TOPIC, "t", "real");
    assert_int_equal(alter(MIRROR_DRILL, NULL), KE_NONE);
    report_fork("t", 0, 5);
    configure(CONFIG_RESOURCE_TOPIC, "t", "first");
    configure(CONFIG_RESOURCE_TOPIC, "t", "second");
    configure(CONFIG_RESOURCE_TOPIC, "u", "test");
    configure(CONFIG_RESOURCE_GROUP, "a group", "test");
    assert_int_equal(alter(MIRROR_DISCARD, "t"), KE_NONE);
    assert_true(has_value(CONFIG_RESOURCE_TOPIC, "t", "real") && part("t", 0).fork_kind == FORK_OF_DRILL);
    assert_int_equal(pass(0), 1);
    assert_true(has_value(CONFIG_RESOURCE_TOPIC, "u", "test") &&
                has_value(CONFIG_RESOURCE_GROUP, "a group", "test"));

    (void)cluster_op(k);
    record_list_add(&k->records, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id =
        topic_id(image_topic_named(k->img, SLICE_LIT("u")));
    cluster_commit(k);
    assert_int_equal(pass(0), 1);
    assert_null(image_config(k->img, CONFIG_RESOURCE_GROUP, SLICE_LIT("a group")));
    assert_int_equal(
        private_section_entries(k->img, named_section(PRIVATE_DRILL, SLICE_LIT("dr")))->entries_count, 0);
}

static void a_discard_takes_back_long_notes_in_batches_that_the_log_accepts(void **state)
{
    static char name[25000];
    assert_int_equal(alter(MIRROR_CREATE, NULL), KE_NONE);
    assert_int_equal(commit_topic("t", 1, false), KE_NONE);
    assert_int_equal(alter(MIRROR_DRILL, NULL), KE_NONE);
    report_fork("t", 0, 5);
    for (int i = 0; i < 200; i++) {
        (void)snprintf(name, sizeof name, "%0*d", (int)sizeof name - 1, i);
        configure(CONFIG_RESOURCE_GROUP, name, "test");
    }
    assert_int_equal(alter(MIRROR_DISCARD, NULL), KE_NONE);
    size_t bytes = 0;
    for (uint32_t i = 0; i < k->records.count; i++)
        bytes += metadata_record_size(&k->records.items[i]);
    assert_in_range(bytes, sizeof name, 4 << 20);
    assert_true(pass(0) > 1);
    assert_null(image_config(k->img, CONFIG_RESOURCE_GROUP, slice_str(name)));
    assert_int_equal(part("t", 0).mode, MIRROR_MODE_COPY);
}

static struct mirror_history history_from(const char *text)
{
    struct mirror_history h;
    struct slice rest = slice_str(text);
    assert_true(mirror_history_take(&rest, &h));
    return h;
}

static void expect_history(const char *text)
{
    struct mirror_history h = part("t", 0).history;
    assert_string_equal((const char *)mirror_history_text(&h, cluster_op(k)->arena).data, text);
}

static void follow(struct kp_commit_mirror_request_cut cut)
{
    assert_int_equal(cluster_create(k, "t", 1, 1), KE_NONE);
    fence("t");
    assert_int_equal(go_to(SWITCH_DONE), KE_NONE);
    struct kp_commit_mirror_request_topic topic = {
        .name = SLICE_LIT("t"), .source_topic_id = uuid_number(9), .cuts = &cut, .cuts_count = 1};
    assert_int_equal(commit((struct kp_commit_mirror_request){.topics = &topic, .topics_count = 1}), KE_NONE);
    report_cut("t");
}

static void a_history_outlasts_a_drill_and_promotions_without_a_copy(void **state)
{
    const char *text = "2 peer 0 0 0 0 here 17 43 43 0";
    const struct mirror_history source = history_from(text);
    follow((struct kp_commit_mirror_request_cut){
        .offset = 43, .followed_epoch = 17, .history = slice_str(text)});
    assert_int_equal(alter(MIRROR_DRILL, NULL), KE_NONE);
    report_fork("t", 0, 2);
    expect_history("3 here 0 0 0 0 peer 17 43 43 0 here 2 2 2 1000000");
    assert_int_equal(alter(MIRROR_DISCARD, NULL), KE_NONE);
    assert_int_equal(part("t", 0).history.count, 2);
    assert_int_equal(go_to(SWITCH_DONE), KE_NONE);
    for (int round = 0; round < 3; round++) {
        assert_int_equal(alter(MIRROR_FORCE, NULL), KE_NONE);
        report_fork("t", 0, 2 + 50 * round);
        expect_history("3 here 0 0 0 0 peer 17 43 43 0 here 4 2 2 1000000");
        assert_int_equal(alter(MIRROR_DELETE, NULL), KE_NONE);
        fence("t");
        struct mirror_history own = part("t", 0).history;
        assert_int_equal(mirror_history_cut(&own, &source), 2);
        assert_int_equal(go_to(SWITCH_RELEASED), KE_NONE);
    }
}

static void a_cut_from_a_broker_of_0_4_names_the_promotion_that_it_follows(void **state)
{
    follow((struct kp_commit_mirror_request_cut){.offset = 43, .followed_epoch = 17});
    assert_int_equal(alter(MIRROR_FORCE, NULL), KE_NONE);
    report_fork("t", 0, 2);
    expect_history("2 peer 17 -1 0 0 here 2 2 2 1000000");
}

static void a_fence_for_another_source_topic_begins_a_new_history(void **state)
{
    promoted_copy("t", 5);
    assert_int_equal(alter(MIRROR_GIVE, NULL), KE_NONE);
    struct kp_commit_mirror_request_topic topic = {
        .name = SLICE_LIT("t"), .source_topic_id = uuid_number(10), .partitions = 1, .adopt = true};
    assert_int_equal(commit((struct kp_commit_mirror_request){.topics = &topic, .topics_count = 1}), KE_NONE);
    expect_history("1 here 0 0 0 0");
    assert_int_equal(go_to(SWITCH_UNDONE), KE_NONE);
    expect_history("2 peer 0 0 0 0 here 1 5 5 1000000");
}

static void a_row_that_an_earlier_release_writes_outdates_the_history(void **state)
{
    promoted_copy("t", 5);
    (void)cluster_op(k);
    private_section_set(&k->records, mirrored_section(id_of("t"), 0), SLICE_LIT("state"),
                        SLICE_LIT("0 2 5 1 3 8 "));
    private_section_set(&k->records, mirrored_section(id_of("t"), 0), SLICE_LIT("epochs"),
                        SLICE_LIT("0 0 -1 -1"));
    cluster_commit(k);
    assert_int_equal(part("t", 0).fork_offset, 8);
    expect_history("2 peer 0 0 0 0 here 3 8 8 0");
}

static void coordinators_of_both_releases_notice_a_fork(void **state)
{
    assert_int_equal(alter(MIRROR_CREATE, NULL), KE_NONE);
    assert_int_equal(commit_topic("t", 2, false), KE_NONE);
    assert_int_equal(alter(MIRROR_FORCE, NULL), KE_NONE);
    for (partition_id index = 0; index < 2; index++) {
        struct image *before = image_ref(k->img);
        report_fork("t", index, 5);
        struct image_delta delta;
        image_diff(before, k->img, &k->arena, &delta);
        assert_true(mirror_delta_changes_roles(&delta));
        image_unref(before);
        struct slice old_row =
            private_section_get(k->img, mirrored_section(id_of("t"), index), SLICE_LIT("state"));
        assert_int_equal(slice_is_null(old_row), index == 0);
        struct kp_broker_registration_request *in = cluster_registration(k, 9, 109, NULL);
        in->features[in->features_count - 1].max_supported_version = RELEASE_PREVIOUS;
        assert_int_equal(cluster_register(k, in), KE_NONE);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

TEST_GROUP("mirror_switches")
{
    const struct CMUnitTest tests[] = {
        TEST(a_commit_for_a_deleted_topic_neither_revives_it_nor_fences_its_successor),
        TEST(a_late_promotion_covers_no_copy_that_its_round_has_not_seen),
        TEST(a_source_lifts_its_fence_at_the_deadline_whichever_way_its_clock_goes),
        TEST(after_the_release_only_the_standby_or_force_ends_the_switch),
        TEST(an_undone_switch_gives_a_promoted_source_its_fork_back),
        TEST(a_source_adopts_only_the_topics_of_its_switch),
        TEST(a_standby_is_promoted_only_in_order_and_in_time),
        TEST(a_drill_of_many_partitions_begins_and_ends_in_steps),
        TEST(coordinators_of_both_releases_notice_a_fork),
        TEST(a_late_discard_leaves_a_real_promotion_alone),
        TEST(a_leader_that_has_missed_the_cut_shares_only_what_lies_below_it),
        TEST(a_fork_that_confirms_the_cut_shares_all_that_was_copied),
        TEST(a_discard_keeps_the_tail_that_the_leader_of_the_drill_still_has),
        TEST(no_drill_begins_over_a_tail_that_is_still_in_the_log),
        TEST(a_discard_takes_back_its_topics_and_the_end_of_the_last_drill_the_groups),
        TEST(a_discard_takes_back_long_notes_in_batches_that_the_log_accepts),
        TEST(a_history_outlasts_a_drill_and_promotions_without_a_copy),
        TEST(a_cut_from_a_broker_of_0_4_names_the_promotion_that_it_follows),
        TEST(a_fence_for_another_source_topic_begins_a_new_history),
        TEST(a_row_that_an_earlier_release_writes_outdates_the_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
