// SPDX-License-Identifier: Apache-2.0
// The driver and the clients of the group tests.
#include "tests/unit/core/group/fixture.h"

#include "core/group/state.h"
#include "core/group/summary.h"
#include "core/base/mem.h"
#include "core/group/embedded.h"
#include "core/metadata/delta.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/record_list.h"
#include "core/protocol/copied_offset.h"
#include "tests/sim/check/shard_model.h"

// ---- the driver

static void check_against_replay(struct fixture *f, struct slice written)
{
    struct errmsg why;
    for (struct batch_iter b = batch_iter_of(written); batch_iter_next(&b);)
        assert_int_equal(shard_twin_replay(f->replayed, b.batch, &why), 0);
    if (shard_twin_check(f->replayed, f->shard, &why) != 0)
        fail_msg("%s", why.text);
}

int16_t settle(struct fixture *f, int16_t result)
{
    struct shard *s = f->shard;
    for (struct list_node *n; (n = list_pop(&s->jobs));) {
        struct shard_job *job = LIST_ENTRY(n, struct shard_job, link);
        while (job->advance(job))
            continue;
        job->finish(s, job);
    }
    shard_end_step(s);
    struct slice batches = journal_batches(&s->journal);
    assert_false(s->journal.failed);
    strbuf_add_slice(&f->log, batches);
    if (!f->unchecked)
        check_against_replay(f, batches);
    journal_consume(&s->journal, batches.len);
    while (list_pop(&s->answered))
        continue;
    return result;
}

static void replay_log(struct fixture *f, struct shard *s, bool compact)
{
    struct hmap latest; // key -> the bytes of its last occurrence
    hmap_init(&latest, HMAP_SLICE);
    for (int pass = 0; pass < 2; pass++) {
        log_offset offset = 0;
        for (struct batch_iter b = batch_iter_of(strbuf_slice(&f->log)); batch_iter_next(&b);) {
            struct record_iter it;
            record_iter_init(&it, b.batch, NULL, NULL);
            for (struct record r; record_iter_next(&it, &r, NULL) == 0; shard_end_step(s)) {
                r.offset = offset++;
                if (pass == 0)
                    hmap_put(&latest, r.key, (void *)r.key.data);
                else if (batch_is_control(b.batch))
                    group_shard_type.replay_marker(s, batch_producer_id(b.batch),
                                                   control_type_of(r.key) == CONTROL_COMMIT);
                else if (batch_is_transactional(b.batch))
                    assert_int_equal(group_shard_type.replay_pending(s, batch_producer_id(b.batch), &r, NULL),
                                     0);
                else if (!compact || hmap_get(&latest, r.key) == r.key.data)
                    assert_int_equal(group_shard_type.replay(s, &r, NULL), 0);
            }
            record_iter_fini(&it);
        }
    }
    hmap_fini(&latest);
}

void reload(struct fixture *f, bool compact)
{
    struct shard *s = group_shard_type.create();
    replay_log(f, s, compact);
    image_unref(f->image);
    s->image = f->image = image_ref(f->metadata.img);
    s->config = &f->config;
    s->wall = f->shard->wall;
    s->random[0] = f->shard->random[0];
    for (struct list_node *n; (n = list_pop(&f->shard->held));)
        LIST_ENTRY(n, struct shard_call, link)->error = KE_NOT_COORDINATOR;
    group_shard_type.destroy(f->shard);
    f->shard = s;
    group_shard_type.activate(s);
    settle(f, 0);
}

void configure(struct fixture *f, const char *key, const char *value)
{
    config_values_set(&f->config, slice_str(key), slice_str(value), CONFIG_FROM_FILE, 0);
    reload(f, false);
}

void advance(struct fixture *f, int64_t ms)
{
    struct shard *s = f->shard;
    int64_t end = s->now + ms;
    do {
        int64_t next = shard_next_due(s) < end ? shard_next_due(s) : end;
        assert_true(next >= s->now);
        s->wall += next - s->now;
        s->now = next;
    } while (shard_fire_timer(s));
    settle(f, 0);
}

void publish(struct fixture *f)
{
    struct image_delta delta;
    image_diff(f->image, f->metadata.img, &f->metadata.arena, &delta);
    f->shard->image = f->image = image_ref(f->metadata.img);
    group_shard_type.image_changed(f->shard, &delta);
    image_unref(delta.from);
    settle(f, 0);
}

void add_topic(struct fixture *f, const char *name, uint64_t id, int32_t partitions)
{
    if (!image_topic(f->metadata.img, uuid_number(id)))
        assert_int_equal(history_topic(&f->metadata, name, id), 0);
    for (partition_id p = 0; p < partitions; p++)
        assert_int_equal(history_partition(&f->metadata, id, p, (int32_t[]){1}, 1), 0);
    publish(f);
}

void act_as_mirror(struct fixture *f, uint64_t meant, bool promoted)
{
    struct record_list records;
    record_list_init(&records, &f->metadata.arena);
    mirrored_topic_write(&records, uuid_number(1),
                         &(struct mirrored_topic){.mirror = SLICE_LIT("dr"), .promoted = promoted});
    history_record(&f->metadata, METADATA_CONFIG, 0)->config = records.items[0].body.config;
    assert_int_equal(history_apply(&f->metadata), 0);
    publish(f);
    f->topic_tags = (struct kp_unknown_tags){0};
    kp_tag_add_copy_id(&f->topic_tags, uuid_number(meant), &f->metadata.arena);
}

int fixture_setup(void **state)
{
    struct fixture *f = *state = mem_zalloc(sizeof *f);
    history_init(&f->metadata, 1);
    config_values_init(&f->config);
    f->shard = group_shard_type.create();
    f->replayed = shard_twin_create(&group_model);
    f->shard->wall = 1700000000000;
    configure(f, "group.initial.rebalance.delay.ms", "0");
    configure(f, "group.consumer.assignment.interval.ms", "0");
    add_topic(f, "t", 1, PARTITIONS);
    return 0;
}

int fixture_teardown(void **state)
{
    struct fixture *f = *state;
    group_shard_type.destroy(f->shard);
    shard_twin_free(f->replayed);
    image_unref(f->image);
    history_fini(&f->metadata);
    config_values_fini(&f->config);
    strbuf_fini(&f->log);
    mem_free(f);
    return 0;
}

struct shard_call *new_call(struct fixture *f, int16_t version)
{
    struct shard_call call = {
        .arena = &f->metadata.arena, .ctx = &f->ctx, .client_id = SLICE_LIT("c"), .version = version};
    return arena_dup(call.arena, &call, sizeof call);
}

// ---- clients

static int32_t indexes_of(unsigned mask, int32_t indexes[32])
{
    int32_t count = 0;
    for (int32_t p = 0; p < 32; p++)
        if (mask >> p & 1)
            indexes[count++] = p;
    return count;
}

static unsigned mask_of(const int32_t *indexes, int32_t count)
{
    unsigned mask = 0;
    for (int32_t i = 0; i < count; i++)
        mask |= 1U << indexes[i];
    return mask;
}

static struct slice embed(struct fixture *f, const struct kp_message_type *type, const void *message)
{
    size_t size = 2 + kp_message_size(type, message, 0);
    uint8_t *bytes = arena_zalloc(&f->metadata.arena, size);
    assert_int_equal(kp_message_encode_into(type, message, bytes + 2, 0), 0);
    return slice_of(bytes, size);
}

int16_t outcome(struct fixture *f, struct client *c)
{
    if (list_is_linked(&c->call->link))
        return HELD;
    if (c->call->error == KE_NONE && c->syncing) {
        struct kp_consumer_protocol_assignment a;
        assert_true(embedded_read_assignment(f->shard, c->synced->assignment, &a));
        c->owned = a.assigned_partitions_count > 0
                       ? mask_of(a.assigned_partitions->partitions, a.assigned_partitions->partitions_count)
                       : 0;
    } else if (c->call->error == KE_NONE || c->call->error == KE_MEMBER_ID_REQUIRED) {
        c->id = c->joined->member_id;
        c->epoch = c->joined->generation_id;
    }
    return c->call->error;
}

static int16_t conclude(struct fixture *f, struct client *c, int16_t error)
{
    if (settle(f, error) != KE_NONE)
        c->call->error = error;
    return outcome(f, c);
}

int16_t join(struct fixture *f, struct client *c)
{
    struct kp_consumer_protocol_subscription subscription = {.topics = &SLICE_LIT("t"), .topics_count = 1};
    member_protocol protocols[3];
    struct kp_join_group_request in = {.group_id = GROUP,
                                       .session_timeout_ms = SESSION_MS,
                                       .rebalance_timeout_ms = REBALANCE_MS,
                                       .group_instance_id = slice_str(c->instance),
                                       .protocol_type = slice_str(c->type ? c->type : "consumer"),
                                       .protocols = protocols};
    if (!c->protocols[0])
        c->protocols[0] = "range";
    for (int i = 0; i < 3 && c->protocols[i]; i++)
        protocols[in.protocols_count++] =
            (member_protocol){.name = slice_str(c->protocols[i]),
                              .metadata = embed(f, &kp_consumer_protocol_subscription_type, &subscription)};
    c->owned = 0;
    c->syncing = false;
    do {
        in.member_id = c->id.len > 0 ? c->id : SLICE_LIT("");
        c->call = new_call(f, 9);
        c->joined = arena_zalloc(c->call->arena, sizeof *c->joined);
    } while (conclude(f, c, group_join(f->shard, c->call, &in, c->joined)) == KE_MEMBER_ID_REQUIRED);
    return outcome(f, c);
}

int16_t sync_group(struct fixture *f, struct client *c)
{
    struct kp_sync_group_request in = {.group_id = GROUP,
                                       .generation_id = c->epoch,
                                       .member_id = c->id,
                                       .group_instance_id = slice_str(c->instance),
                                       .assignments_count = c->joined->members_count};
    in.assignments = ARENA_ARRAY(&f->metadata.arena, in.assignments, in.assignments_count);
    for (int32_t i = 0; i < in.assignments_count; i++) {
        int32_t indexes[PARTITIONS];
        struct kp_consumer_protocol_assignment_topic_partition t = {.topic = SLICE_LIT("t"),
                                                                    .partitions = indexes};
        for (int32_t p = i; p < PARTITIONS; p += in.assignments_count)
            indexes[t.partitions_count++] = p;
        struct kp_consumer_protocol_assignment a = {.assigned_partitions = &t,
                                                    .assigned_partitions_count = 1};
        in.assignments[i].member_id = c->joined->members[i].member_id;
        in.assignments[i].assignment = embed(f, &kp_consumer_protocol_assignment_type, &a);
    }
    c->syncing = true;
    c->call = new_call(f, 4);
    c->synced = arena_zalloc(c->call->arena, sizeof *c->synced);
    return conclude(f, c, group_sync(f->shard, c->call, &in, c->synced));
}

int16_t heartbeat(struct fixture *f, const struct client *c)
{
    struct kp_heartbeat_request in = {.group_id = GROUP,
                                      .generation_id = c->epoch,
                                      .member_id = c->id,
                                      .group_instance_id = slice_str(c->instance)};
    int16_t error = group_heartbeat(f->shard, &in);
    assert_int_equal(journal_batches(&f->shard->journal).len, 0); // the server runs it as a read
    return settle(f, error);
}

int16_t leave(struct fixture *f, const struct client *c)
{
    struct kp_leave_group_request_member_identity who = {.member_id = c->id.data ? c->id : SLICE_LIT(""),
                                                         .group_instance_id = slice_str(c->instance)};
    struct kp_leave_group_request in = {.group_id = GROUP, .members = &who, .members_count = 1};
    struct kp_leave_group_response out = {0};
    assert_int_equal(group_leave(f->shard, new_call(f, 5), &in, &out), KE_NONE);
    return settle(f, out.members->error_code);
}

void form_group(struct fixture *f, struct client *leader, struct client *follower)
{
    assert_int_equal(join(f, leader), KE_NONE);
    assert_int_equal(join(f, follower), HELD);
    assert_int_equal(join(f, leader), KE_NONE);
    assert_int_equal(outcome(f, follower), KE_NONE);
    assert_int_equal(sync_group(f, follower), HELD);
    assert_int_equal(sync_group(f, leader), KE_NONE);
    assert_int_equal(outcome(f, follower), KE_NONE);
}

int16_t beat(struct fixture *f, struct client *c)
{
    int32_t indexes[32];
    struct kp_consumer_group_heartbeat_request_topic_partitions owned = {
        .topic_id = uuid_number(1), .partitions = indexes, .partitions_count = indexes_of(c->owned, indexes)};
    struct kp_consumer_group_heartbeat_request in = {
        .group_id = GROUP,
        .member_id = c->id,
        .member_epoch = c->epoch,
        .instance_id = slice_str(c->instance),
        .rebalance_timeout_ms = REBALANCE_MS,
        .subscribed_topic_names = &SLICE_LIT("t"),
        .subscribed_topic_names_count = !c->regex,
        .subscribed_topic_regex = slice_str(c->regex ? c->regex : ""),
        .topic_partitions = &owned,
        .topic_partitions_count = c->owned != 0,
    };
    struct kp_consumer_group_heartbeat_response out = {0};
    struct shard_call *call = new_call(f, 1);
    assert_int_equal(group_check_consumer_heartbeat(call, &in), KE_NONE);
    int16_t error = settle(f, group_consumer_heartbeat(f->shard, call, &in, &out));
    c->epoch = out.member_epoch;
    c->owned = 0;
    for (int32_t i = 0; out.assignment && i < out.assignment->topic_partitions_count; i++)
        c->owned |= mask_of(out.assignment->topic_partitions[i].partitions,
                            out.assignment->topic_partitions[i].partitions_count);
    return error;
}

int16_t commit(struct fixture *f, const struct client *c, const char *topic, partition_id partition,
               log_offset offset)
{
    struct kp_offset_commit_request_offset_commit_request_partition p = {
        .partition_index = partition, .committed_offset = offset, .committed_metadata = SLICE_LIT("note")};
    struct kp_offset_commit_request_offset_commit_request_topic t = {
        .name = slice_str(topic), .partitions = &p, .partitions_count = 1, .unknown_tags = f->topic_tags};
    struct kp_offset_commit_request in = {.group_id = GROUP,
                                          .generation_id_or_member_epoch = c ? c->epoch : -1,
                                          .member_id = c ? c->id : SLICE_LIT(""),
                                          .group_instance_id = slice_str(c ? c->instance : NULL),
                                          .retention_time_ms = -1,
                                          .topics = &t,
                                          .topics_count = 1};
    struct kp_offset_commit_response_offset_commit_response_partition result = {0};
    struct kp_offset_commit_response_offset_commit_response_topic results = {.partitions = &result};
    struct kp_offset_commit_response out = {.topics = &results};
    int16_t error;
    if (c && c->producer != 0)
        error = settle(f, group_commit_pending(f->shard, new_call(f, 5), c->producer, 0, &in, &out));
    else
        error = settle(f, group_commit_offsets(f->shard, new_call(f, 9), &in, &out));
    return (int16_t)(error != KE_NONE ? error : result.error_code);
}

log_offset committed(struct fixture *f, const char *topic, partition_id partition)
{
    struct kp_offset_fetch_request_offset_fetch_request_topics t = {
        .name = slice_str(topic), .partition_indexes = &partition, .partition_indexes_count = 1};
    offset_query in = {.group_id = GROUP, .member_epoch = -1, .topics = &t, .topics_count = 1};
    offset_result out = {0};
    assert_int_equal(group_fetch_offsets(f->shard, new_call(f, 9), &in, &out), KE_NONE);
    return out.topics->partitions->committed_offset;
}

const char *listed_as(struct fixture *f)
{
    struct kp_list_groups_response out = {0};
    group_list(f->shard, new_call(f, 5), &(struct kp_list_groups_request){0}, &out);
    if (out.groups_count == 0)
        return "absent";
    return arena_printf(&f->metadata.arena, SLICE_FMT " " SLICE_FMT, SLICE_ARG(out.groups->group_type),
                        SLICE_ARG(out.groups->group_state));
}

const char *rebalance_causes(struct fixture *f)
{
    struct arena *arena = new_call(f, 0)->arena;
    struct group *g = group_find(f->shard, GROUP);
    struct kp_describe_broker_stats_response_group row;
    rebalances_list(g, arena, &row);
    const char *text = arena_printf(arena, "%d:", rebalances_last_hour(g, f->shard->wall));
    for (int32_t i = 0; i < row.rebalances_count; i++)
        text =
            arena_printf(arena, "%s%s " SLICE_FMT, text, i ? ";" : "", SLICE_ARG(row.rebalances[i].reason));
    return text;
}
