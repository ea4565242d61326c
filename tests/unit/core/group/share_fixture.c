// SPDX-License-Identifier: Apache-2.0
// The share group clients and the share coordinator of the group tests.
#include "tests/unit/core/group/share_fixture.h"

#include "core/base/mem.h"

#define MAKE(sf, value) arena_dup(&(sf)->f->metadata.arena, &(value), sizeof(value))

int share_setup(void **state)
{
    struct share_fixture *sf = mem_zalloc(sizeof *sf);
    fixture_setup(state);
    sf->f = *state;
    *state = sf;
    assert_int_equal(history_feature(&sf->f->metadata, "share.version", 1), 0);
    configure(sf->f, "group.share.assignment.interval.ms", "0");
    return 0;
}

int share_teardown(void **state)
{
    struct share_fixture *sf = *state;
    *state = sf->f;
    mem_free(sf);
    return fixture_teardown(state);
}

// ---- requests

static void run(struct share_fixture *sf, struct exchange *x)
{
    x->call.error = x->run(sf->f->shard, x);
    settle(sf->f, 0);
}

static void run_resumed(struct share_fixture *sf)
{
    for (struct list_node *n; (n = list_pop(&sf->f->shard->resumed));)
        run(sf, LIST_ENTRY(n, struct exchange, call.link));
}

static struct exchange *submit(struct share_fixture *sf, int16_t (*step)(struct shard *s, struct exchange *x),
                               const void *in, size_t out_bytes)
{
    struct exchange made = {*new_call(sf->f, 1), step, in, arena_zalloc(&sf->f->metadata.arena, out_bytes)};
    struct exchange *x = MAKE(sf, made);
    run_resumed(sf); // by a timer
    run(sf, x);
    return x;
}

int16_t result_of(const struct exchange *x)
{
    return (int16_t)(list_is_linked(&x->call.link) ? HELD : x->call.error);
}

// ---- the share coordinator

static int32_t slot_of(struct uuid topic, partition_id index)
{
    return index + (uuid_equal(topic, uuid_number(1)) ? 0 : 8);
}

struct share_group_action *take_action(struct share_fixture *sf)
{
    struct list_node *n = list_pop(&sf->f->shard->actions);
    return n ? LIST_ENTRY(n, struct share_group_action, base.link) : NULL;
}

void perform(struct share_fixture *sf, const struct share_group_action *a)
{
    for (int32_t i = 0; i < a->partitions.count; i++) {
        int32_t slot = slot_of(a->partitions.items[i].topic, a->partitions.items[i].index);
        struct stored_state *stored = &sf->stored[slot];
        a->errors[i] = KE_NONE;
        if (sf->unreachable >> slot & 1)
            a->errors[i] = KE_COORDINATOR_NOT_AVAILABLE;
        else if (a->op == SHARE_STATE_DELETE)
            *stored = (struct stored_state){0};
        else if (stored->epoch > a->state_epoch)
            a->errors[i] = KE_FENCED_STATE_EPOCH;
        else
            *stored = (struct stored_state){true, a->state_epoch, a->starts[i]};
    }
}

void finish_action(struct share_fixture *sf, struct share_group_action *a)
{
    a->base.finish(sf->f->shard, &a->base);
    settle(sf->f, 0);
    run_resumed(sf);
}

void serve(struct share_fixture *sf)
{
    run_resumed(sf);
    for (struct share_group_action *a; (a = take_action(sf));) {
        perform(sf, a);
        finish_action(sf, a);
    }
}

unsigned stored_partitions(const struct share_fixture *sf)
{
    unsigned mask = 0;
    for (int i = 0; i < SHARE_PARTITIONS; i++)
        mask |= (unsigned)sf->stored[i].exists << i;
    return mask;
}

// ---- workers

static int16_t run_heartbeat(struct shard *s, struct exchange *x)
{
    int16_t error = group_check_share_heartbeat(&x->call, x->in);
    return (int16_t)(error != KE_NONE ? error : group_share_heartbeat(s, &x->call, x->in, x->out));
}

int16_t share_beat(struct share_fixture *sf, struct worker *w, bool full)
{
    const char *letters = w->topics ? w->topics : "t";
    struct slice names[4];
    int32_t count = 0;
    for (; letters[count]; count++)
        names[count] = slice_of(&letters[count], 1);
    struct kp_share_group_heartbeat_request in = {.group_id = GROUP,
                                                  .member_id = slice_str(w->id),
                                                  .member_epoch = w->epoch,
                                                  .subscribed_topic_names = MAKE(sf, names),
                                                  .subscribed_topic_names_count =
                                                      full || w->epoch == 0 ? count : -1};
    w->last = submit(sf, run_heartbeat, MAKE(sf, in), sizeof(struct kp_share_group_heartbeat_response));
    return share_outcome(w);
}

int16_t share_outcome(struct worker *w)
{
    const struct kp_share_group_heartbeat_response *out = w->last->out;
    if (result_of(w->last) != KE_NONE)
        return result_of(w->last);
    w->epoch = out->member_epoch;
    w->interval_ms = out->heartbeat_interval_ms;
    if (out->assignment || w->epoch < 0)
        w->owned = 0;
    for (int32_t i = 0; out->assignment && i < out->assignment->topic_partitions_count; i++) {
        const struct kp_share_group_heartbeat_response_topic_partitions *t =
            &out->assignment->topic_partitions[i];
        for (int32_t j = 0; j < t->partitions_count; j++)
            w->owned |= 1U << slot_of(t->topic_id, t->partitions[j]);
    }
    return KE_NONE;
}

void share_join(struct share_fixture *sf, struct worker *w)
{
    w->epoch = 0;
    share_beat(sf, w, true);
    serve(sf);
    assert_int_equal(share_outcome(w), KE_NONE);
}

void share_leave(struct share_fixture *sf, struct worker *w)
{
    w->epoch = -1;
    assert_int_equal(share_beat(sf, w, false), KE_NONE);
}

// ---- administrators

static int16_t run_alter(struct shard *s, struct exchange *x)
{
    return group_alter_share_offsets(s, &x->call, x->in, x->out);
}

struct exchange *alter_offset(struct share_fixture *sf, const char *topic, partition_id partition,
                              log_offset start)
{
    struct kp_alter_share_group_offsets_request_alter_share_group_offsets_request_partition p = {
        .partition_index = partition, .start_offset = start};
    struct kp_alter_share_group_offsets_request_alter_share_group_offsets_request_topic t = {
        .topic_name = slice_str(topic),
        .partitions = MAKE(sf, p),
        .partitions_count = 1,
        .unknown_tags = sf->f->topic_tags};
    struct kp_alter_share_group_offsets_request in = {
        .group_id = GROUP, .topics = MAKE(sf, t), .topics_count = 1};
    return submit(sf, run_alter, MAKE(sf, in), sizeof(struct kp_alter_share_group_offsets_response));
}

int16_t altered(const struct exchange *x)
{
    const struct kp_alter_share_group_offsets_response *out = x->out;
    return (int16_t)(result_of(x) != KE_NONE ? result_of(x) : out->responses->partitions->error_code);
}

static int16_t run_delete_offsets(struct shard *s, struct exchange *x)
{
    return group_delete_share_offsets(s, &x->call, x->in, x->out);
}

struct exchange *delete_offsets(struct share_fixture *sf, const char *topic)
{
    struct kp_delete_share_group_offsets_request_delete_share_group_offsets_request_topic t = {
        .topic_name = slice_str(topic)};
    struct kp_delete_share_group_offsets_request in = {
        .group_id = GROUP, .topics = MAKE(sf, t), .topics_count = 1};
    return submit(sf, run_delete_offsets, MAKE(sf, in),
                  sizeof(struct kp_delete_share_group_offsets_response));
}

int16_t deleted(const struct exchange *x)
{
    const struct kp_delete_share_group_offsets_response *out = x->out;
    return (int16_t)(result_of(x) != KE_NONE ? result_of(x) : out->responses->error_code);
}

static int16_t run_delete_group(struct shard *s, struct exchange *x)
{
    return group_delete(s, &x->call, GROUP);
}

struct exchange *delete_group(struct share_fixture *sf)
{
    return submit(sf, run_delete_group, NULL, 1);
}
