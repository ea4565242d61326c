// SPDX-License-Identifier: Apache-2.0
// ShareGroupHeartbeat: joining, leaving and staying in a share group.
#include "core/config/check.h"
#include "core/group/footprint.h"
#include "core/group/share/share_group.h"
#include "core/security/authorize.h"

#define MEMBER_ID_BYTES_MAX 36                               // a UUID as text; leaders refuse longer ids too
#define SUBSCRIPTION_BYTES_MAX (JOURNAL_BATCH_BYTES_MAX / 4) // it is stored as one record
#define INTERVAL_MS_MIN 50                                   // of the shortened heartbeat interval

typedef struct kp_share_group_heartbeat_request heartbeat_request;
typedef struct kp_share_group_heartbeat_response heartbeat_response;

static bool is_blank(struct slice text)
{
    return !slice_is_null(text) && config_trim(text).len == 0;
}

static const char *find_problem(const heartbeat_request *in)
{
    if (is_blank(in->member_id) || in->member_id.len > MEMBER_ID_BYTES_MAX)
        return "The member id must have 1 to 36 characters.";
    if (is_blank(in->group_id))
        return "The group id must not be empty.";
    if (is_blank(in->rack_id))
        return "The rack must be null or not empty.";
    if (in->member_epoch < EPOCH_LEAVE)
        return "The member epoch must be -1 or more.";
    if (in->subscribed_topic_names_count <= 0)
        return in->member_epoch == EPOCH_JOIN ? "A joining member must subscribe to topics." : NULL;
    if (name_set_bytes(in->subscribed_topic_names, in->subscribed_topic_names_count) > SUBSCRIPTION_BYTES_MAX)
        return "The subscription is larger than 8 MiB; subscribe to fewer topics.";
    return NULL;
}

int16_t group_check_share_heartbeat(struct shard_call *call, const heartbeat_request *in)
{
    for (int32_t i = 0; i < in->subscribed_topic_names_count; i++)
        if (!authorize(call->ctx, ACL_DESCRIBE, ACL_TOPIC, in->subscribed_topic_names[i]))
            return KE_TOPIC_AUTHORIZATION_FAILED;
    call->message = find_problem(in);
    return call->message ? KE_INVALID_REQUEST : KE_NONE;
}

// `c` is NULL for a new group, and `m` for a new member.
static int16_t check_member(const struct share_group *c, const struct share_group_member *m,
                            struct shard_call *call, int32_t epoch)
{
    if (!m && epoch != EPOCH_JOIN)
        return shard_refuse(call, KE_UNKNOWN_MEMBER_ID,
                            "The member is not in the group; it must join again.");
    if (!m && c && roster_count(&c->roster) >= group_settings_of(c->group)->share.group_size_max)
        return shard_refuse(call, KE_GROUP_MAX_SIZE_REACHED,
                            arena_printf(call->arena, "The group is full: group.share.max.size is %d.",
                                         group_settings_of(c->group)->share.group_size_max));
    if (m && epoch > EPOCH_JOIN && epoch != m->epoch && (epoch > m->epoch || epoch != m->previous_epoch))
        return shard_refuse(call, KE_FENCED_MEMBER_EPOCH,
                            arena_printf(call->arena,
                                         "The member is at epoch %d, not %d; it must join again.", m->epoch,
                                         epoch));
    return KE_NONE;
}

// Fields that are null are unchanged. Returns whether the subscription changed.
static bool update_member(struct share_group_member *m, const struct shard_call *call,
                          const heartbeat_request *in)
{
    bool details = member_set_client(&m->base, m->group->group->shard, call);
    if (!slice_is_null(in->rack_id))
        details |= text_set(&m->rack, in->rack_id);
    bool subscription =
        in->subscribed_topic_names_count >= 0 &&
        name_set_assign(&m->topics, in->subscribed_topic_names, in->subscribed_topic_names_count);
    if (details || subscription)
        share_group_write_member(m);
    if (subscription)
        rebalances_note(m->group->group, &m->base,
                        in->member_epoch == EPOCH_JOIN ? "joined" : "changed its subscription");
    return subscription;
}

// While an assignment is on its way, members are asked to come back as soon as it can be ready. A member
// whose topics do not exist yet waits twice as long each time, because they are often being created.
static int32_t heartbeat_interval_ms(const struct share_group_member *m)
{
    struct share_group *c = m->group;
    time_ms now = c->group->shard->wall;
    int64_t ms = share_group_settings(c).heartbeat_interval_ms;
    int64_t ready_ms = ms;
    if (c->initializing.count > 0 || c->deleting.count > 0)
        ready_ms = share_group_retry_ms(c);
    else if (c->target_epoch < c->epoch)
        ready_ms = share_group_target_delay_ms(c) + INTERVAL_MS_MIN;
    else if (m->assigned.count == 0 && c->target_time > 0 && c->target_time <= now)
        ready_ms = now - c->target_time + INTERVAL_MS_MIN;
    return (int32_t)(ready_ms < ms ? ready_ms : ms);
}

static struct kp_share_group_heartbeat_response_assignment *show_assignment(const struct partition_set *set,
                                                                            struct arena *arena)
{
    struct kp_share_group_heartbeat_response_assignment *a = arena_zalloc(arena, sizeof *a);
    const struct topic_run *runs = partition_set_runs(set, arena, &a->topic_partitions_count);
    a->topic_partitions = ARENA_ARRAY(arena, a->topic_partitions, a->topic_partitions_count);
    for (int32_t i = 0; i < a->topic_partitions_count; i++) {
        a->topic_partitions[i].topic_id = runs[i].topic;
        a->topic_partitions[i].partitions = runs[i].indexes;
        a->topic_partitions[i].partitions_count = runs[i].count;
    }
    return a;
}

static void stay(struct share_group_member *m, struct shard_call *call, const heartbeat_request *in,
                 heartbeat_response *out)
{
    struct share_group *c = m->group;
    share_group_note_new_topics(c);
    share_group_update_epoch(c, update_member(m, call, in));
    share_group_renew_session(m);
    if (in->member_epoch == EPOCH_JOIN && shard_timer_running(&c->join_wait)) {
        shard_defer(c->group->shard, call, c); // what it has changed so far is the same when it runs again
        return;
    }
    // A client states its subscription when it joins and after any error, so it may have missed an
    // assignment.
    bool may_have_missed = in->subscribed_topic_names_count >= 0 || in->member_epoch != m->epoch;
    share_group_update_target(c);
    if (share_group_reconcile(m) || may_have_missed)
        out->assignment = show_assignment(&m->assigned, call->arena);
    out->member_id = in->member_id;
    out->member_epoch = m->epoch;
    out->heartbeat_interval_ms = heartbeat_interval_ms(m);
}

int16_t group_share_heartbeat(struct shard *s, struct shard_call *call, const heartbeat_request *in,
                              heartbeat_response *out)
{
    struct share_group *c;
    int16_t error = share_group_lookup(s, call, in->group_id, false, &c);
    struct share_group_member *m = c ? share_group_find_member(c, in->member_id) : NULL;
    if (error == KE_NONE)
        error = check_member(c, m, call, in->member_epoch);
    if (error != KE_NONE)
        return error;
    if (m && in->member_epoch == EPOCH_LEAVE) {
        share_group_remove_member(m, "left");
        out->member_id = in->member_id;
        out->member_epoch = EPOCH_LEAVE;
        return KE_NONE;
    }
    error = footprint_check_share_heartbeat(s, call, in, m);
    if (error != KE_NONE)
        return error;
    if (c && c->action && c->action->answer) { // the group stays empty until the administrator has an answer
        shard_defer(s, call, c);
        return KE_NONE;
    }
    if (!c)
        c = share_group_create(group_find_or_add(s, in->group_id));
    stay(share_group_find_or_add_member(c, in->member_id), call, in, out);
    return KE_NONE;
}
