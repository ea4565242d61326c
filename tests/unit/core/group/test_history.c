// SPDX-License-Identifier: Apache-2.0
// Former offsets and the positions in deleted topics, between a shard and the controller's decider.
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/event_kind.h"
#include "core/group/offsets.h"
#include "core/group/outside_commit.h"
#include "core/metadata/formatted_defaults.h"
#include "core/metadata/release.h"
#include "core/metadata/replay.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"
#include "tests/unit/core/group/fixture.h"
#include "tests/unit/test_group.h"

#define T SLICE_LIT("t")
#define TOOL "kraft-admin"
#define LIBRARY "rdkafka"

// ---- the controller

struct operation {
    struct controller c;
    struct record_list records;
};

static struct operation *begin(struct fixture *f)
{
    static const struct controller_opts opts = {.id = 1};
    struct operation *op = arena_zalloc(&f->metadata.arena, sizeof *op);
    op->c = (struct controller){.opts = &opts,
                                .image = f->metadata.img,
                                .wall = f->shard->wall,
                                .next_offset = f->metadata.offset,
                                .arena = &f->metadata.arena};
    record_list_init(&op->records, &f->metadata.arena);
    return op;
}

// The shard does not see the records before `publish`.
static void end(struct fixture *f, const struct operation *op)
{
    struct history *h = &f->metadata;
    struct image_builder *builder = image_builder_create(h->img);
    for (uint32_t i = 0; i < op->records.count; i++)
        assert_int_equal(image_replay(builder, &op->records.items[i], h->offset++, 1, &(struct errmsg){""}),
                         0);
    struct image *before = h->img;
    h->img = image_builder_finish(builder);
    image_unref(before);
}

static int16_t tell(struct fixture *f, const struct kp_report_history_request *report)
{
    struct kp_report_history_request in = *report;
    struct operation *op = begin(f);
    in.broker_id = 1;
    struct refusal no = offsets_changed_kind.report(&op->c, &in, &op->records);
    end(f, op);
    return (int16_t)no.code;
}

// Each report arrives twice.
static void deliver(struct fixture *f)
{
    for (struct list_node *n; (n = list_pop(&f->shard->actions));) {
        struct history_report *r = history_report_of(LIST_ENTRY(n, struct shard_action, link));
        assert_int_equal(tell(f, &r->request), KE_NONE);
        r->error = tell(f, &r->request);
        r->base.finish(f->shard, &r->base);
    }
}

static void exchange(struct fixture *f)
{
    do {
        deliver(f);
        publish(f);
    } while (!list_is_empty(&f->shard->actions));
}

static int32_t count_events(struct fixture *f)
{
    int32_t count = 0;
    (void)events_list(f->metadata.img, &f->metadata.arena, &count);
    return count;
}

// Oldest first. It points into the current image.
static const struct event *event_at(struct fixture *f, int32_t index)
{
    int32_t count = 0;
    const struct event *events = events_list(f->metadata.img, &f->metadata.arena, &count);
    assert_true(index < count);
    return &events[index];
}

static const char *described(struct fixture *f, int32_t index)
{
    return (const char *)offsets_changed_kind.describe(&begin(f)->c, event_at(f, index)).data;
}

static int16_t undo(struct fixture *f, int32_t index)
{
    struct kp_alter_history_request in = {.id = event_at(f, index)->id, .action = HISTORY_UNDO};
    struct kp_alter_history_response out;
    struct operation *op = begin(f);
    controller_alter_history(&op->c, &in, &out, &op->records);
    end(f, op);
    return out.error_code;
}

static void delete_topic(struct fixture *f, const char *name)
{
    struct uuid id = topic_id(image_topic_named(f->metadata.img, slice_str(name)));
    struct operation *op = begin(f);
    struct event e = controller__event(&op->c, EVENT_TOPIC_DELETED, id, slice_str(name), &op->records);
    event_store(&op->records, &e);
    record_list_add(&op->records, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = id;
    end(f, op);
}

static void create_unseen(struct fixture *f, const char *name, uint64_t id)
{
    assert_int_equal(history_topic(&f->metadata, name, id), 0);
    for (partition_id p = 0; p < PARTITIONS; p++)
        assert_int_equal(history_partition(&f->metadata, id, p, (int32_t[]){1}, 1), 0);
}

static void bring_back(struct fixture *f, int32_t index, const char *name, uint64_t id)
{
    char text[UUID_TEXT_BYTES];
    struct event e = *event_at(f, index);
    struct operation *op = begin(f);
    uuid_format(uuid_number(id), text);
    e.state = EVENT_UNDOING;
    event_store(&op->records, &e);
    event_set_detail(&op->records, e.id, SLICE_LIT("new"),
                     slice_str(arena_printf(&f->metadata.arena, "%s %s", text, name)));
    end(f, op);
    create_unseen(f, name, id);
}

static int setup(void **state)
{
    fixture_setup(state);
    struct fixture *f = *state;
    struct operation *op = begin(f);
    formatted_defaults_store(&op->records);
    end(f, op);
    add_topic(f, TOPIC_CONSUMER_OFFSETS, 99, 1);
    return 0;
}

// ---- clients

struct change {
    const char *by;     // client id
    const char *group;  // default GROUP
    int32_t partitions; // the first so many; default 1
    log_offset offset;
    leader_epoch epoch;
    struct slice metadata;
};

static struct shard_call *commit_outside(struct fixture *f, struct change c)
{
    struct arena *arena = &f->metadata.arena;
    struct kp_offset_commit_request_offset_commit_request_topic t = {
        .name = T, .partitions_count = c.partitions > 0 ? c.partitions : 1};
    struct kp_offset_commit_response_offset_commit_response_topic results = {.partitions_count =
                                                                                 t.partitions_count};
    t.partitions = ARENA_ARRAY(arena, t.partitions, t.partitions_count);
    results.partitions = ARENA_ARRAY(arena, results.partitions, t.partitions_count);
    for (int32_t i = 0; i < t.partitions_count; i++)
        t.partitions[i] = (struct kp_offset_commit_request_offset_commit_request_partition){
            .partition_index = i,
            .committed_offset = c.offset,
            .committed_leader_epoch = c.epoch,
            .committed_metadata = c.metadata.len > 0 ? c.metadata : SLICE_LIT("")};
    struct kp_offset_commit_request in = {.group_id = c.group ? slice_str(c.group) : GROUP,
                                          .generation_id_or_member_epoch = -1,
                                          .retention_time_ms = -1,
                                          .topics = &t,
                                          .topics_count = 1};
    struct kp_offset_commit_response out = {.topics = &results, .topics_count = 1};
    struct shard_call *call = new_call(f, 9);
    struct outside_commit report;
    call->client_id = slice_str(c.by);
    advance(f, 1);
    call->error = settle(f, group_commit_from_outside(f->shard, call, &in, &out, &report));
    return call;
}

static void set(struct fixture *f, struct change c)
{
    assert_int_equal(commit_outside(f, c)->error, KE_NONE);
    exchange(f);
}

static int16_t delete_group(struct fixture *f, const char *group)
{
    return settle(f, group_delete(f->shard, new_call(f, 2), slice_str(group)));
}

static const struct committed_offset *stored(struct fixture *f, const char *topic, partition_id partition)
{
    const struct group *g = group_find(f->shard, GROUP);
    return g ? offsets_find(hmap_get(&g->offsets, slice_str(topic)), partition) : NULL;
}

static const struct kp_report_history_request *doubt_of(struct fixture *f, const char *group,
                                                        const char *topic)
{
    struct kp_offset_fetch_request_offset_fetch_request_topics t = {.name = slice_str(topic)};
    offset_query in = {.group_id = slice_str(group), .topics = &t, .topics_count = 1};
    return group_doubt_of_fetch(f->shard, new_call(f, 9), &in);
}

// ---- a group's offsets

static void an_undone_reset_restores_epoch_and_metadata_and_removes_new_offsets(void **state)
{
    struct fixture *f = *state;
    set(f, (struct change){.by = LIBRARY, .offset = 5, .epoch = 3, .metadata = SLICE_LIT("a: b\0\xff")});
    set(f, (struct change){.by = TOOL, .partitions = 2, .offset = 90, .epoch = -1});
    assert_int_equal(count_events(f), 1);
    assert_string_equal(described(f, 0), "group g was reset in 2 partitions of t, 85 forward");
    assert_int_equal(undo(f, 0), KE_NONE);
    exchange(f);
    assert_int_equal(event_at(f, 0)->state, EVENT_UNDONE);
    assert_int_equal(stored(f, "t", 0)->offset, 5);
    assert_int_equal(stored(f, "t", 0)->epoch, 3);
    assert_true(slice_equal(stored(f, "t", 0)->metadata, SLICE_LIT("a: b\0\xff")));
    assert_null(stored(f, "t", 1));
}

static void a_consumer_that_assigns_partitions_itself_makes_no_event(void **state)
{
    struct fixture *f = *state;
    for (log_offset offset = 1; offset < 4; offset++) {
        set(f, (struct change){.by = LIBRARY, .group = "plain", .offset = offset, .epoch = -1});
        set(f, (struct change){.by = LIBRARY, .group = "with-epochs", .offset = offset, .epoch = 0});
        reload(f, true);
    }
    set(f, (struct change){.by = TOOL, .group = "restored", .offset = 7, .epoch = -1});
    assert_int_equal(count_events(f), 0);
}

static void an_unknown_client_resets_by_going_back_dropping_the_epoch_or_following_members(void **state)
{
    struct fixture *f = *state;
    struct client a = {0};
    set(f, (struct change){.by = LIBRARY, .group = "back", .offset = 5, .epoch = -1});
    set(f, (struct change){.by = LIBRARY, .group = "back", .offset = 4, .epoch = -1});
    set(f, (struct change){.by = LIBRARY, .group = "epoch", .offset = 5, .epoch = 0});
    set(f, (struct change){.by = LIBRARY, .group = "epoch", .offset = 6, .epoch = -1});
    assert_int_equal(count_events(f), 2);
    a.id = SLICE_LIT("a");
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(commit(f, &a, "t", 0, 5), KE_NONE);
    advance(f, SESSION_MS + 1);
    reload(f, true);
    set(f, (struct change){.by = LIBRARY, .offset = 6, .epoch = 0});
    assert_int_equal(count_events(f), 3);
}

static void without_an_undo_time_nothing_is_reported(void **state)
{
    struct fixture *f = *state;
    configure(f, UNDO_TIME_KEY, "0");
    set(f, (struct change){.by = TOOL, .offset = 5});
    assert_int_equal(commit_outside(f, (struct change){.by = TOOL, .offset = 1})->error, KE_NONE);
    assert_int_equal(delete_group(f, "g"), KE_NONE);
    assert_true(list_is_empty(&f->shard->actions));
}

static void a_report_follows_its_change_and_is_repeated(void **state)
{
    struct fixture *f = *state;
    set(f, (struct change){.by = TOOL, .offset = 5});
    assert_int_equal(delete_group(f, "g"), KE_NONE);
    struct history_report *r =
        history_report_of(LIST_ENTRY(list_pop(&f->shard->actions), struct shard_action, link));
    assert_int_equal(r->base.position, f->shard->journal.position);
    r->error = KE_REQUEST_TIMED_OUT;
    r->base.finish(f->shard, &r->base);
    advance(f, 1000);
    exchange(f);
    assert_string_equal(described(f, 0), "group g was deleted, with its offsets in 1 partition of t");
    assert_int_equal(undo(f, 0), KE_NONE);
    exchange(f);
    assert_int_equal(committed(f, "t", 0), 5);
}

static void the_offsets_stay_until_the_undo_has_ended_so_that_no_coordinator_repeats_it(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a")};
    set(f, (struct change){.by = TOOL, .offset = 5});
    set(f, (struct change){.by = TOOL, .offset = 90});
    assert_int_equal(undo(f, 0), KE_NONE);
    publish(f);
    assert_int_equal(committed(f, "t", 0), 5);
    assert_int_equal(delete_group(f, "g"), KE_COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(commit(f, &a, "t", 0, 6), KE_COORDINATOR_LOAD_IN_PROGRESS);
    reload(f, true);
    assert_int_equal(commit(f, &a, "t", 0, 6), KE_COORDINATOR_LOAD_IN_PROGRESS);
    exchange(f);
    assert_int_equal(event_at(f, 0)->state, EVENT_UNDONE);
    assert_int_equal(commit(f, &a, "t", 0, 6), KE_NONE);
    advance(f, SESSION_MS + 1);
    reload(f, true);
    assert_int_equal(committed(f, "t", 0), 6);
}

static void members_make_the_undo_fail_until_they_have_gone(void **state)
{
    struct fixture *f = *state;
    struct client a = {.id = SLICE_LIT("a")};
    set(f, (struct change){.by = TOOL, .offset = 5});
    set(f, (struct change){.by = TOOL, .offset = 90});
    assert_int_equal(beat(f, &a), KE_NONE);
    assert_int_equal(undo(f, 0), KE_NONE);
    publish(f);
    assert_int_equal(commit(f, &a, "t", 0, 91), KE_NONE);
    exchange(f);
    assert_int_equal(event_at(f, 0)->state, EVENT_KEPT);
    assert_non_null(strstr(described(f, 0), "stop its consumers"));
    advance(f, SESSION_MS + 1);
    assert_int_equal(committed(f, "t", 0), 91);
    assert_int_equal(undo(f, 0), KE_NONE);
    exchange(f);
    assert_int_equal(committed(f, "t", 0), 5);
    assert_null(strstr(described(f, 0), "stop its consumers"));
}

static void former_offsets_go_to_a_topic_that_came_back_but_not_to_a_namesake(void **state)
{
    struct fixture *f = *state;
    set(f, (struct change){.by = TOOL, .offset = 5});
    set(f, (struct change){.by = TOOL, .offset = 90});
    delete_topic(f, "t");
    create_unseen(f, "t", 2);
    exchange(f);
    assert_int_equal(undo(f, 0), KE_UNKNOWN_TOPIC_OR_PARTITION);
    bring_back(f, 1, "old", 3);
    exchange(f);
    assert_int_equal(committed(f, "old", 0), 90);
    assert_int_equal(undo(f, 0), KE_NONE);
    exchange(f);
    assert_int_equal(committed(f, "old", 0), 5);
    assert_int_equal(committed(f, "t", 0), -1);
}

static void rewinds_all_day_keep_ten_events_and_the_first_offsets(void **state)
{
    struct fixture *f = *state;
    set(f, (struct change){.by = LIBRARY, .offset = 1000});
    for (log_offset offset = 999; offset > 990; offset--)
        set(f, (struct change){.by = LIBRARY, .offset = offset});
    assert_int_equal(count_events(f), 1);
    for (log_offset offset = 990; offset > 960; offset--) {
        advance(f, 60000);
        set(f, (struct change){.by = LIBRARY, .partitions = 2, .offset = offset});
    }
    assert_int_equal(count_events(f), 10);
    assert_string_equal(described(f, 0), "group g was changed several times in 2 partitions of t");
    assert_int_equal(undo(f, 9), KE_NONE);
    exchange(f);
    assert_int_equal(committed(f, "t", 0), 962);
    assert_int_equal(undo(f, 0), KE_NONE);
    exchange(f);
    assert_int_equal(committed(f, "t", 0), 1000);
    assert_int_equal(committed(f, "t", 1), -1);
}

static size_t count_waiting(struct fixture *f)
{
    size_t count = 0;
    LIST_FOR_EACH(it, &group_shard_of(f->shard)->history.reports)
    {
        count++;
    }
    return count;
}

static void a_consumer_that_keeps_going_back_is_reported_once_a_second(void **state)
{
    struct fixture *f = *state;
    struct change back = {.by = LIBRARY, .offset = 1000};
    for (; back.offset > 900; back.offset--)
        assert_int_equal(commit_outside(f, back)->error, KE_NONE);
    assert_int_equal(count_waiting(f), 0);
    advance(f, 1000);
    assert_int_equal(commit_outside(f, back)->error, KE_NONE);
    assert_int_equal(count_waiting(f), 1);
    exchange(f);
    assert_int_equal(undo(f, 0), KE_NONE);
    exchange(f);
    assert_int_equal(committed(f, "t", 0), 1000);
    set(f, back);
    assert_int_equal(count_events(f), 2);
}

static void a_flood_of_short_lived_groups_displaces_no_other_event(void **state)
{
    struct fixture *f = *state;
    f->unchecked = true;
    set(f, (struct change){.by = TOOL, .offset = 5});
    advance(f, LEFTOVER_LIFE_MS_MAX);
    set(f, (struct change){.by = TOOL, .offset = 90});
    struct operation *op = begin(f);
    for (uint64_t i = 1; i < EVENTS_OF_TYPE_MAX; i++) {
        struct event e = controller__event(&op->c, EVENT_OFFSETS_CHANGED, UUID_ZERO,
                                           history_text(&f->metadata, "ci-", i), &op->records);
        event_store(&op->records, &e);
        event_set_detail(&op->records, e.id, SLICE_LIT(REPORT_CHANGE), SLICE_LIT("group_deleted 1 1 0 0"));
    }
    end(f, op);
    for (int i = 0; i < 3; i++) {
        const char *group = arena_printf(&f->metadata.arena, "job-%d", i);
        set(f, (struct change){.by = LIBRARY, .group = group, .offset = 1});
        assert_int_equal(delete_group(f, group), KE_NONE);
    }
    exchange(f);
    assert_int_equal(count_events(f), EVENTS_OF_TYPE_MAX);
    assert_true(slice_equal(event_at(f, 0)->subject, GROUP));
    assert_true(slice_equal_str(event_at(f, 1)->subject, "ci-4"));
    struct offsets_change last;
    log_offset id = event_at(f, EVENTS_OF_TYPE_MAX - 1)->id;
    assert_true(offsets_change_parse(event_detail(f->metadata.img, id, SLICE_LIT(REPORT_CHANGE)), &last));
    assert_true(last.short_lived);
}

static void offsets_that_need_several_details_come_back(void **state)
{
    struct fixture *f = *state;
    enum { COUNT = 40, BYTES = 4000 };
    char *metadata = arena_zalloc(&f->metadata.arena, BYTES);
    add_topic(f, "t", 1, COUNT);
    set(f,
        (struct change){.by = TOOL, .partitions = COUNT, .offset = 5, .metadata = slice_of(metadata, BYTES)});
    assert_int_equal(delete_group(f, "g"), KE_NONE);
    exchange(f);
    assert_int_equal(undo(f, 0), KE_NONE);
    exchange(f);
    for (partition_id p = 0; p < COUNT; p++)
        assert_int_equal(stored(f, "t", p)->metadata.len, BYTES);
}

static void a_malformed_report_is_refused(void **state)
{
    struct fixture *f = *state;
    const char *const texts[] = {"", "x", "g=! 0", "t=1 0", "-1", "0:1", "0:1:2:*", "0:1:99999999999:"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct kp_report_history_request_detail details[] = {
            {.key = SLICE_LIT(REPORT_CHANGE), .value = SLICE_LIT("reset 1 0 0 0")},
            {.value = slice_str(texts[i])}};
        struct kp_report_history_request in = {.subject = GROUP, .details = details, .details_count = 2};
        assert_int_equal(tell(f, &in), KE_INVALID_REQUEST);
    }
    assert_int_equal(tell(f, &(struct kp_report_history_request){0}), KE_INVALID_REQUEST);
}

// ---- the positions in a topic

static void positions_are_hidden_but_stay_until_the_event_has_them(void **state)
{
    struct fixture *f = *state;
    set(f, (struct change){.by = LIBRARY, .offset = 5});
    delete_topic(f, "t");
    create_unseen(f, "t", 2);
    publish(f);
    reload(f, true);
    assert_int_equal(committed(f, "t", 0), -1);
    assert_int_equal(commit(f, &(struct client){.epoch = -1, .producer = 7}, "t", 0, 1),
                     KE_COORDINATOR_LOAD_IN_PROGRESS);
    struct shard_call *late = commit_outside(f, (struct change){.by = LIBRARY, .offset = 1});
    advance(f, 1000);
    assert_int_equal(late->error, KE_COORDINATOR_LOAD_IN_PROGRESS);
    struct shard_call *waiting = commit_outside(f, (struct change){.by = LIBRARY, .offset = 1});
    assert_non_null(waiting->awaits);
    exchange(f);
    assert_ptr_equal(list_pop(&f->shard->resumed), &waiting->link);
    assert_null(stored(f, "t", 0));
    set(f, (struct change){.by = LIBRARY, .offset = 1});
    bring_back(f, 0, "old", 3);
    assert_false(positions_are_restored(f->metadata.img, event_at(f, 0)));
    exchange(f);
    assert_true(positions_are_restored(f->metadata.img, event_at(f, 0)));
    assert_int_equal(committed(f, "old", 0), 5);
    assert_int_equal(committed(f, "t", 0), 1);
}

static void a_coordinator_that_has_missed_the_deletion_and_the_undo_moves_its_own_offsets(void **state)
{
    struct fixture *f = *state;
    set(f, (struct change){.by = LIBRARY, .partitions = 2, .offset = 5, .epoch = 1000});
    assert_int_equal(commit(f, &(struct client){.epoch = -1, .producer = 7}, "t", 1, 6), KE_NONE);
    delete_topic(f, "t");
    bring_back(f, 0, "t", 2);
    reload(f, false);
    assert_int_equal(committed(f, "t", 0), 5);
    assert_int_equal(committed(f, "t", 1), 5);
    assert_int_equal(stored(f, "t", 0)->epoch, -1);
    assert_false(offsets_are_pending(group_find(f->shard, GROUP), T, 1));
}

static void a_second_coordinator_keeps_the_commits_that_followed_the_undo(void **state)
{
    struct fixture *f = *state;
    set(f, (struct change){.by = LIBRARY, .partitions = 2, .offset = 5});
    delete_topic(f, "t");
    exchange(f);
    bring_back(f, 0, "t", 2);
    publish(f);
    assert_int_equal(commit(f, NULL, "t", 0, 6), KE_NONE);
    assert_int_equal(delete_group(f, "g"), KE_COORDINATOR_LOAD_IN_PROGRESS);
    reload(f, true);
    exchange(f);
    assert_int_equal(committed(f, "t", 0), 6);
    assert_int_equal(committed(f, "t", 1), 5);
    assert_int_equal(delete_group(f, "g"), KE_NONE);
    reload(f, true);
    assert_null(stored(f, "t", 1));
}

static void positions_that_cannot_be_kept_are_marked_and_hold_nothing_up(void **state)
{
    struct fixture *f = *state;
    const char *group = arena_printf(&f->metadata.arena, "%*d", POSITION_GROUP_BYTES_MAX + 1, 0);
    set(f, (struct change){.by = LIBRARY, .group = group, .offset = 5});
    delete_topic(f, "t");
    exchange(f);
    assert_true(positions_are_lost(f->metadata.img, event_at(f, 0)->id));
    assert_false(offsets_exist(group_find(f->shard, slice_str(group))));
}

static void positions_go_with_their_event(void **state)
{
    struct fixture *f = *state;
    set(f, (struct change){.by = LIBRARY, .offset = 5});
    delete_topic(f, "t");
    publish(f);
    assert_non_null(stored(f, "t", 0));
    struct operation *op = begin(f);
    event_delete(&op->records, f->metadata.img, event_at(f, 0)->id);
    end(f, op);
    exchange(f);
    assert_null(stored(f, "t", 0));
    assert_null(doubt_of(f, "g", "t"));
}

static void an_image_that_lacks_the_topic_is_checked_with_the_controller(void **state)
{
    struct fixture *f = *state;
    set(f, (struct change){.by = LIBRARY, .offset = 5});
    delete_topic(f, "t");
    publish(f);
    assert_non_null(doubt_of(f, "g", "t"));
    exchange(f);
    assert_null(doubt_of(f, "other", "t"));
    assert_int_equal(tell(f, doubt_of(f, "g", "old")), KE_NONE);
    bring_back(f, 0, "old", 2);
    assert_int_not_equal(tell(f, doubt_of(f, "g", "old")), KE_NONE);
    publish(f);
    assert_null(doubt_of(f, "g", "old"));
    assert_int_equal(committed(f, "old", 0), 5);
}

static void nobody_is_asked_while_a_kafka_node_is_registered(void **state)
{
    struct fixture *f = *state;
    set(f, (struct change){.by = LIBRARY, .offset = 5});
    delete_topic(f, "t");
    exchange(f);
    assert_non_null(doubt_of(f, "g", "t"));
    struct kp_register_controller_record *r =
        &history_record(&f->metadata, METADATA_REGISTER_CONTROLLER, 0)->register_controller;
    r->controller_id = 9;
    r->features = arena_zalloc(&f->metadata.arena, sizeof *r->features);
    r->features->name = SLICE_LIT(FEATURE_RELEASE);
    r->features->max_supported_version = RELEASE_STOCK;
    r->features_count = 1;
    assert_int_equal(history_apply(&f->metadata), 0);
    publish(f);
    assert_null(doubt_of(f, "g", "t"));
}

// ---- the end of an event

static int32_t sweep(struct fixture *f, log_offset id)
{
    struct operation *op = begin(f);
    int32_t details_count = 0;
    (void)controller_sweep_history(&op->c, &op->records);
    assert_true(op->records.count <= CONTROLLER_RECORDS_MAX);
    end(f, op);
    (void)event_details(f->metadata.img, id, &details_count);
    return details_count;
}

static void an_event_with_more_details_than_a_batch_holds_ends(void **state)
{
    struct fixture *f = *state;
    struct operation *op = begin(f);
    struct event e = controller__event(&op->c, EVENT_RECORDS_REMOVED, uuid_number(1), T, &op->records);
    event_store(&op->records, &e);
    for (int i = 0; i < CONTROLLER_RECORDS_MAX; i++)
        event_set_detail(&op->records, e.id, slice_str(arena_printf(&f->metadata.arena, "range %05d", i)), T);
    end(f, op);
    assert_int_equal(sweep(f, e.id), CONTROLLER_RECORDS_MAX);
    f->shard->wall += UNDO_MS_FORMATTED;
    assert_int_equal(sweep(f, e.id), 2);
    assert_int_equal(count_events(f), 0);
    assert_int_equal(sweep(f, e.id), 0);
}

#define HISTORY_TEST(name) cmocka_unit_test_setup_teardown(name, setup, fixture_teardown)

TEST_GROUP("history")
{
    const struct CMUnitTest tests[] = {
        HISTORY_TEST(an_undone_reset_restores_epoch_and_metadata_and_removes_new_offsets),
        HISTORY_TEST(a_consumer_that_assigns_partitions_itself_makes_no_event),
        HISTORY_TEST(an_unknown_client_resets_by_going_back_dropping_the_epoch_or_following_members),
        HISTORY_TEST(without_an_undo_time_nothing_is_reported),
        HISTORY_TEST(a_report_follows_its_change_and_is_repeated),
        HISTORY_TEST(the_offsets_stay_until_the_undo_has_ended_so_that_no_coordinator_repeats_it),
        HISTORY_TEST(members_make_the_undo_fail_until_they_have_gone),
        HISTORY_TEST(former_offsets_go_to_a_topic_that_came_back_but_not_to_a_namesake),
        HISTORY_TEST(rewinds_all_day_keep_ten_events_and_the_first_offsets),
        HISTORY_TEST(a_consumer_that_keeps_going_back_is_reported_once_a_second),
        HISTORY_TEST(a_flood_of_short_lived_groups_displaces_no_other_event),
        HISTORY_TEST(offsets_that_need_several_details_come_back),
        HISTORY_TEST(a_malformed_report_is_refused),
        HISTORY_TEST(positions_are_hidden_but_stay_until_the_event_has_them),
        HISTORY_TEST(a_coordinator_that_has_missed_the_deletion_and_the_undo_moves_its_own_offsets),
        HISTORY_TEST(a_second_coordinator_keeps_the_commits_that_followed_the_undo),
        HISTORY_TEST(positions_that_cannot_be_kept_are_marked_and_hold_nothing_up),
        HISTORY_TEST(positions_go_with_their_event),
        HISTORY_TEST(an_image_that_lacks_the_topic_is_checked_with_the_controller),
        HISTORY_TEST(nobody_is_asked_while_a_kafka_node_is_registered),
        HISTORY_TEST(an_event_with_more_details_than_a_batch_holds_ends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
