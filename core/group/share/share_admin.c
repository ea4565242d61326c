// SPDX-License-Identifier: Apache-2.0
// Describing a share group, resetting and deleting its offsets, and deleting the group.
//
// A client's change needs an empty group. It waits for the group's action, if there is one, and then for its
// own.
#include "core/group/footprint.h"
#include "core/group/share/share_group.h"
#include "core/group/mirror/switched_offsets.h"
#include "core/security/authorize.h"

#define STATE_FAILED "The share coordinator did not confirm the change; try again."
#define NO_TOPIC "There is no such topic or partition."
#define NOT_ALLOWED "You may not read this topic."

typedef struct kp_describe_share_group_offsets_response_describe_share_group_offsets_response_group
    listed_group;
typedef struct kp_describe_share_group_offsets_response_describe_share_group_offsets_response_topic
    listed_topic;
typedef struct kp_alter_share_group_offsets_request_alter_share_group_offsets_request_topic asked_topic;
typedef struct kp_alter_share_group_offsets_response_alter_share_group_offsets_response_topic altered_topic;
typedef struct kp_alter_share_group_offsets_response_alter_share_group_offsets_response_partition
    altered_partition;
typedef struct kp_delete_share_group_offsets_response_delete_share_group_offsets_response_topic deleted_topic;

// ---- describing

// False if the caller may not see one of its topics.
static bool describe_member(struct shard *s, struct shard_call *call, const struct share_group_member *m,
                            struct kp_share_group_describe_response_member *out)
{
    struct arena *arena = call->arena;
    *out = (struct kp_share_group_describe_response_member){
        .member_id = arena_dup_slice(arena, m->base.id),
        .rack_id = arena_dup_slice(arena, m->rack),
        .member_epoch = m->epoch,
        .client_id = arena_dup_slice(arena, m->base.client_id),
        .client_host = arena_dup_slice(arena, m->base.client_host),
        .subscribed_topic_names = ARENA_ARRAY(arena, m->topics.names, m->topics.count),
        .subscribed_topic_names_count = m->topics.count,
    };
    for (int32_t i = 0; i < m->topics.count; i++)
        out->subscribed_topic_names[i] = arena_dup_slice(arena, m->topics.names[i]);
    int32_t count;
    const struct topic_run *runs = partition_set_runs(&m->assigned, arena, &count);
    struct kp_share_group_describe_response_assignment *a = &out->assignment;
    a->topic_partitions = ARENA_ARRAY(arena, a->topic_partitions, count);
    for (int32_t i = 0; i < count; i++) {
        const struct image_topic *t = image_topic(s->image, runs[i].topic);
        if (!t)
            continue;
        if (!authorize(call->ctx, ACL_DESCRIBE, ACL_TOPIC, topic_name(t)))
            return false;
        a->topic_partitions[a->topic_partitions_count++] =
            (struct kp_share_group_describe_response_topic_partitions){
                .topic_id = runs[i].topic,
                .topic_name = arena_dup_slice(arena, topic_name(t)),
                .partitions = runs[i].indexes,
                .partitions_count = runs[i].count,
            };
    }
    return true;
}

int16_t group_describe_share(struct shard *s, struct shard_call *call,
                             struct kp_share_group_describe_response_described_group *out)
{
    struct share_group *c;
    if (share_group_lookup(s, call, out->group_id, true, &c) != KE_NONE)
        return KE_GROUP_ID_NOT_FOUND;
    out->group_state = slice_str(group_state_name(c->group));
    out->group_epoch = c->epoch;
    out->assignment_epoch = c->target_epoch;
    out->assignor_name = SHARE_ASSIGNOR_NAME;
    out->members = ARENA_ARRAY(call->arena, out->members, roster_count(&c->roster));
    LIST_FOR_EACH(it, &c->roster.members)
    {
        if (!describe_member(s, call, share_group_member_at(it), &out->members[out->members_count++]))
            return shard_refuse(call, KE_TOPIC_AUTHORIZATION_FAILED,
                                "The group reads topics that you may not describe.");
    }
    return KE_NONE;
}

void group_list_share_partitions(struct shard *s, struct shard_call *call, listed_group *out)
{
    const struct group *g = group_find(s, out->group_id);
    if (!g || !g->share)
        return;
    int32_t count;
    const struct topic_run *runs = partition_set_runs(&g->share->initialized, &s->scratch, &count);
    out->topics = ARENA_ARRAY(call->arena, out->topics, count);
    for (int32_t i = 0; i < count; i++) {
        const struct image_topic *t = image_topic(s->image, runs[i].topic);
        if (!t || !authorize_quiet(call->ctx, ACL_DESCRIBE, ACL_TOPIC, topic_name(t)))
            continue;
        listed_topic *to = &out->topics[out->topics_count++];
        to->topic_name = arena_dup_slice(call->arena, topic_name(t));
        to->topic_id = runs[i].topic;
        to->partitions = ARENA_ARRAY(call->arena, to->partitions, runs[i].count);
        to->partitions_count = runs[i].count;
        for (int32_t j = 0; j < runs[i].count; j++)
            to->partitions[j].partition_index = runs[i].indexes[j];
    }
}

// ---- what the changes have in common

enum share_change { SHARE_RESET, SHARE_REWIND, SHARE_DELETE };

// Returns KE_NONE also if it defers the call.
static int16_t await_idle_group(struct shard *s, struct shard_call *call, struct slice id,
                                enum share_change change, struct share_group **out)
{
    int16_t error = share_group_lookup(s, call, id, change == SHARE_DELETE, out);
    if (error != KE_NONE || !*out)
        return error;
    if (roster_count(&(*out)->roster) > 0 && change != SHARE_REWIND)
        return shard_refuse(call, KE_NON_EMPTY_GROUP, "The group has members; stop them first.");
    if ((*out)->action)
        shard_defer(s, call, *out);
    return KE_NONE;
}

static void
await_action(struct shard *s, struct shard_call *call, struct share_group_action *a, void *response,
             void (*answer)(struct shard *s, const struct share_group_action *a, struct shard_call *call))
{
    a->answer = answer;
    a->response = response;
    shard_defer(s, call, a);
}

static void answer_now(struct shard *s, struct shard_call *call)
{
    call->awaits = NULL;
    shard_answer(s, call, KE_NONE);
}

static int16_t find_topic(struct shard *s, const struct shard_call *call, struct slice name,
                          const struct image_topic **out)
{
    *out = NULL;
    if (!authorize(call->ctx, ACL_READ, ACL_TOPIC, name))
        return KE_TOPIC_AUTHORIZATION_FAILED;
    *out = image_topic_named(s->image, name);
    return *out ? KE_NONE : KE_UNKNOWN_TOPIC_OR_PARTITION;
}

// ---- AlterShareGroupOffsets

static void refuse_partition(altered_partition *p, int16_t error, const char *message)
{
    p->error_code = error;
    p->error_message = slice_str(message);
}

static void screen_topic(struct shard *s, struct shard_call *call, const asked_topic *in, altered_topic *out,
                         struct partition_set *accepted)
{
    const struct image_topic *t;
    int16_t error = find_topic(s, call, in->topic_name, &t);
    if (t && switched_offsets_come_late(s->image, t, &in->unknown_tags))
        t = NULL;
    *out = (altered_topic){.topic_name = in->topic_name,
                           .topic_id = t ? topic_id(t) : UUID_ZERO,
                           .partitions = ARENA_ARRAY(call->arena, out->partitions, in->partitions_count),
                           .partitions_count = in->partitions_count};
    for (int32_t i = 0; i < in->partitions_count; i++) {
        altered_partition *p = &out->partitions[i];
        p->partition_index = in->partitions[i].partition_index;
        if (error == KE_TOPIC_AUTHORIZATION_FAILED)
            refuse_partition(p, error, NOT_ALLOWED);
        else if (!t || p->partition_index < 0 || p->partition_index >= topic_partition_count(t))
            refuse_partition(p, KE_UNKNOWN_TOPIC_OR_PARTITION, NO_TOPIC);
        else if (in->partitions[i].start_offset < -1)
            refuse_partition(p, KE_INVALID_REQUEST, "The start offset must be -1 or more.");
        else
            partition_set_add(
                accepted, (struct assigned_partition){.topic = out->topic_id, .index = p->partition_index});
    }
}

static int16_t check_reset(struct shard *s, struct shard_call *call, const struct share_group *c,
                           struct slice id, const struct partition_set *partitions)
{
    for (int32_t i = 0; c && i < c->deleting.count; i++)
        if (share_group_has_topic(partitions, c->deleting.items[i].topic))
            return shard_refuse(call, KE_COORDINATOR_NOT_AVAILABLE,
                                "The offsets are still being deleted; try again.");
    int32_t added = partitions->count - (c ? partition_set_count_common(partitions, &c->initialized) : 0);
    return footprint_check_growth(s, c ? c->group : NULL, call, id,
                                  (int64_t)added * FOOTPRINT_SHARE_PARTITION_BYTES);
}

static size_t place_of(const struct share_group_action *a, const altered_topic *t, int32_t i)
{
    return (size_t)(partition_set_find(&a->partitions, t->topic_id, t->partitions[i].partition_index) -
                    a->partitions.items);
}

static void answer_reset(struct shard *s, const struct share_group_action *a, struct shard_call *call)
{
    const struct kp_alter_share_group_offsets_response *out = a->response;
    for (int32_t i = 0; i < out->responses_count; i++) {
        const altered_topic *t = &out->responses[i];
        for (int32_t j = 0; j < t->partitions_count; j++)
            if (t->partitions[j].error_code == KE_NONE && a->errors[place_of(a, t, j)] != KE_NONE)
                refuse_partition(&t->partitions[j], a->errors[place_of(a, t, j)], STATE_FAILED);
    }
    answer_now(s, call);
}

// A mirror's cut gives the offsets of a tail or a drill to other records. Members that still run, or have
// died within their session, would keep the group's start beyond the cut, and it would skip those records. So
// the mirror may set back a group with members. Their leaders are fenced by the new state epoch.
static enum share_change change_of(const struct shard *s,
                                   const struct kp_alter_share_group_offsets_request *in)
{
    for (int32_t i = 0; i < in->topics_count; i++)
        if (!switched_offsets_rewind(s->image, &in->topics[i].unknown_tags))
            return SHARE_RESET;
    return in->topics_count > 0 ? SHARE_REWIND : SHARE_RESET;
}

// The group is created if there is none. Of two offsets for one partition, the last counts.
int16_t group_alter_share_offsets(struct shard *s, struct shard_call *call,
                                  const struct kp_alter_share_group_offsets_request *in,
                                  struct kp_alter_share_group_offsets_response *out)
{
    struct share_group *c;
    int16_t error = await_idle_group(s, call, in->group_id, change_of(s, in), &c);
    if (error != KE_NONE || call->awaits)
        return error;
    struct partition_set accepted = {0};
    out->responses = ARENA_ARRAY(call->arena, out->responses, in->topics_count);
    out->responses_count = in->topics_count;
    for (int32_t i = 0; i < in->topics_count; i++)
        screen_topic(s, call, &in->topics[i], &out->responses[i], &accepted);
    partition_set_sort(&accepted);
    if (accepted.count > 0)
        error = check_reset(s, call, c, in->group_id, &accepted);
    if (error != KE_NONE || accepted.count == 0) {
        partition_set_free(&accepted);
        return error;
    }
    struct share_group_action *a =
        share_group_reset(c ? c : share_group_create(group_find_or_add(s, in->group_id)), &accepted);
    for (int32_t i = 0; i < in->topics_count; i++)
        for (int32_t j = 0; j < in->topics[i].partitions_count; j++)
            if (out->responses[i].partitions[j].error_code == KE_NONE)
                a->starts[place_of(a, &out->responses[i], j)] = in->topics[i].partitions[j].start_offset;
    await_action(s, call, a, out, answer_reset);
    return KE_NONE;
}

// ---- DeleteShareGroupOffsets

static bool has_state(const struct share_group *c, struct uuid topic)
{
    return share_group_has_topic(&c->initialized, topic) || share_group_has_topic(&c->initializing, topic) ||
           share_group_has_topic(&c->deleting, topic);
}

static int16_t first_error(const struct share_group_action *a)
{
    for (int32_t i = 0; i < a->partitions.count; i++)
        if (a->errors[i] != KE_NONE)
            return a->errors[i];
    return KE_NONE;
}

static void answer_deletion(struct shard *s, const struct share_group_action *a, struct shard_call *call)
{
    const struct kp_delete_share_group_offsets_response *out = a->response;
    const struct share_group *c = group_find(s, a->group_id)->share;
    int16_t error = first_error(a);
    for (int32_t i = 0; i < out->responses_count; i++) {
        deleted_topic *t = &out->responses[i];
        if (t->error_code == KE_NONE && share_group_has_topic(&c->deleting, t->topic_id)) {
            t->error_code = error;
            t->error_message = SLICE_LIT(STATE_FAILED);
        }
    }
    answer_now(s, call);
}

int16_t group_delete_share_offsets(struct shard *s, struct shard_call *call,
                                   const struct kp_delete_share_group_offsets_request *in,
                                   struct kp_delete_share_group_offsets_response *out)
{
    struct share_group *c;
    int16_t error = await_idle_group(s, call, in->group_id, SHARE_DELETE, &c);
    if (error != KE_NONE || !c || call->awaits)
        return error;
    struct partition_set topics = {0};
    out->responses = ARENA_ARRAY(call->arena, out->responses, in->topics_count);
    out->responses_count = in->topics_count;
    for (int32_t i = 0; i < in->topics_count; i++) {
        deleted_topic *to = &out->responses[i];
        const struct image_topic *t;
        to->topic_name = in->topics[i].topic_name;
        to->error_code = find_topic(s, call, to->topic_name, &t);
        if (!t) {
            to->error_message =
                slice_str(to->error_code == KE_TOPIC_AUTHORIZATION_FAILED ? NOT_ALLOWED : NO_TOPIC);
        } else if (!has_state(c, topic_id(t))) {
            to->error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
            to->error_message = SLICE_LIT("The group has no offsets for this topic.");
        } else {
            to->topic_id = topic_id(t);
            partition_set_add(&topics, (struct assigned_partition){.topic = to->topic_id});
        }
    }
    partition_set_sort(&topics);
    if (topics.count > 0)
        await_action(s, call, share_group_delete_topics(c, &topics), out, answer_deletion);
    partition_set_free(&topics);
    return KE_NONE;
}

// ---- DeleteGroups

// The request may name further groups, so it runs again instead of being answered here.
static void resume_group_deletion(struct shard *s, const struct share_group_action *a,
                                  struct shard_call *call)
{
    struct share_group *c = group_find(s, a->group_id)->share;
    if (c->deleting.count > 0) {
        c->failed_deletion.call = call;
        c->failed_deletion.error = first_error(a);
    }
    shard_resume(s, a, KE_NONE);
}

int16_t share_group_prepare_deletion(struct share_group *c, struct shard_call *call)
{
    struct shard *s = c->group->shard;
    if (c->failed_deletion.call == call) {
        c->failed_deletion.call = NULL;
        return c->failed_deletion.error;
    }
    if (c->action) {
        shard_defer(s, call, c);
        return KE_NONE;
    }
    struct partition_set topics = {0};
    for (int32_t i = 0; i < c->initialized.count; i++)
        if (image_topic(s->image, c->initialized.items[i].topic)) // a deleted one stays a while for its undo
            partition_set_add(&topics, (struct assigned_partition){.topic = c->initialized.items[i].topic});
    for (int32_t i = 0; i < c->initializing.count; i++)
        partition_set_add(&topics, (struct assigned_partition){.topic = c->initializing.items[i].topic});
    partition_set_sort(&topics);
    if (topics.count > 0 || c->deleting.count > 0)
        await_action(s, call, share_group_delete_topics(c, &topics), NULL, resume_group_deletion);
    partition_set_free(&topics);
    return KE_NONE;
}
