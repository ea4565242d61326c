// SPDX-License-Identifier: Apache-2.0
// ConsumerGroupHeartbeat: joining, leaving and staying in a group under the consumer protocol.
#include "core/group/footprint.h"
#include "core/group/pattern.h"
#include "core/security/authorize.h"

#define CLIENT_MADE_IDS_FROM 1 // version from which the client chooses its member id (KIP-1082)

#define SUBSCRIPTION_BYTES_MAX (JOURNAL_BATCH_BYTES_MAX / 2) // it is stored as one record

typedef struct kp_consumer_group_heartbeat_request heartbeat_request;
typedef struct kp_consumer_group_heartbeat_response heartbeat_response;

// ---- checks; all of them come before the first change

static struct member_identity identity_of(const heartbeat_request *in)
{
    return (struct member_identity){in->member_id, in->instance_id, in->member_epoch};
}

static bool states_subscription(const heartbeat_request *in)
{
    return in->subscribed_topic_names_count >= 0 || !slice_is_null(in->subscribed_topic_regex);
}

static const char *find_problem(const heartbeat_request *in, int16_t version)
{
    struct member_identity who = identity_of(in);
    if (version < CLIENT_MADE_IDS_FROM && who.epoch == EPOCH_JOIN)
        who.id = SLICE_NULL;
    const char *problem = consumer_check_identity(in->group_id, who, in->rack_id);
    int32_t count = in->subscribed_topic_names_count;
    if (count > 0 && name_set_bytes(in->subscribed_topic_names, count) > SUBSCRIPTION_BYTES_MAX)
        return "The subscription is larger than 16 MiB; subscribe to fewer topics.";
    if (problem || in->member_epoch != EPOCH_JOIN)
        return problem;
    if (in->rebalance_timeout_ms < 0)
        return "A joining member must state its rebalance timeout.";
    if (in->topic_partitions_count != 0)
        return "A joining member must report an empty list of partitions.";
    return states_subscription(in) ? NULL
                                   : "A joining member must subscribe to topics or to a regular expression.";
}

int16_t group_check_consumer_heartbeat(struct shard_call *call, const heartbeat_request *in)
{
    for (int32_t i = 0; i < in->subscribed_topic_names_count; i++)
        if (!authorize(call->ctx, ACL_DESCRIBE, ACL_TOPIC, in->subscribed_topic_names[i]))
            return KE_TOPIC_AUTHORIZATION_FAILED;
    call->message = find_problem(in, call->version);
    return call->message ? KE_INVALID_REQUEST : KE_NONE;
}

static int16_t check_assignor(struct shard *s, struct shard_call *call, struct slice name)
{
    const struct group_settings *settings = &group_shard_of(s)->settings;
    if (slice_is_null(name) || group_settings_assignor(settings, name) >= 0)
        return KE_NONE;
    const char *offered = settings->assignors[0]->name;
    for (int32_t i = 1; i < settings->assignors_count; i++)
        offered = arena_printf(call->arena, "%s, %s", offered, settings->assignors[i]->name);
    return shard_refuse(
        call, KE_UNSUPPORTED_ASSIGNOR,
        arena_printf(call->arena, "The assignor is not supported; set group.remote.assignor to one of: %s.",
                     offered));
}

static int16_t check_regex(const struct consumer_group *c, struct shard_call *call,
                           const heartbeat_request *in)
{
    struct slice text = in->subscribed_topic_regex;
    if (slice_is_null(text) && c && hmap_count(&c->regexes) > 0) {
        const struct consumer_member *m = consumer_member_of(roster_find(&c->roster, in->member_id));
        text = m ? m->regex : SLICE_NULL;
    }
    const struct resolved_regex *known = c ? consumer_find_regex(c, text) : NULL;
    if (known && known->too_complex)
        return shard_refuse(call, KE_INVALID_REGULAR_EXPRESSION,
                            "The regular expression is too complex; simplify it or subscribe by name.");
    if (known || in->subscribed_topic_regex.len == 0)
        return KE_NONE;
    struct errmsg why;
    struct pattern *p = pattern_compile(text, &why);
    if (!p)
        return shard_refuse(call, KE_INVALID_REGULAR_EXPRESSION,
                            arena_printf(call->arena, "The regular expression is not valid: %s.", why.text));
    pattern_free(p);
    return KE_NONE;
}

// ---- joining and leaving

static int16_t join(struct shard *s, struct shard_call *call, const heartbeat_request *in,
                    struct consumer_member **out)
{
    struct group *g = group_find(s, in->group_id);
    if (!g) {
        g = group_find_or_add(s, in->group_id);
        consumer_create(g);
    } else if (g->share || g->streams) {
        return shard_refuse(call, KE_GROUP_ID_NOT_FOUND,
                            arena_printf(call->arena,
                                         "This id belongs to a %s group; choose another group.id.",
                                         group_type_name(g)));
    } else if (!g->consumer && group_is_empty(g)) {
        group_delete_membership(g);
        consumer_create(g);
    } else if (!g->consumer) {
        int16_t error = migration_upgrade(g, call, in->instance_id);
        if (error != KE_NONE)
            return error;
    }
    return consumer_admit(g->consumer, call, identity_of(in), out);
}

static int16_t leave(struct consumer_group *c, struct shard_call *call, const heartbeat_request *in,
                     heartbeat_response *out)
{
    struct consumer_member *m = NULL;
    int16_t error = consumer_identify(c, call, identity_of(in), &m);
    if (error != KE_NONE)
        return error;
    consumer_leave(m, in->member_epoch);
    out->member_id = in->member_id;
    out->member_epoch = in->member_epoch;
    return KE_NONE;
}

// ---- staying

// Fields that are null or -1 are unchanged.
static struct member_change update_member(struct consumer_member *m, const struct shard_call *call,
                                          const heartbeat_request *in)
{
    struct consumer_group *c = m->group;
    struct member_change change = {.details = member_set_client(&m->base, c->group->shard, call)};
    change.details |= member_set_protocols(&m->base, NULL, 0);
    if (!slice_is_null(in->instance_id))
        change.details |= roster_set_instance(&c->roster, &m->base, in->instance_id);
    if (!slice_is_null(in->rack_id))
        change.details |= text_set(&m->rack, in->rack_id);
    if (in->rebalance_timeout_ms >= 0 && in->rebalance_timeout_ms != m->base.rebalance_timeout_ms) {
        m->base.rebalance_timeout_ms = in->rebalance_timeout_ms;
        change.details = true;
    }
    if (!slice_is_null(in->server_assignor) && !slice_equal(in->server_assignor, m->assignor)) {
        const struct assignor *before = consumer_assignor(c);
        change.details |= text_set(&m->assignor, in->server_assignor);
        change.epoch = consumer_assignor(c) != before;
    }
    if (in->subscribed_topic_names_count >= 0 &&
        consumer_set_topics(c, &m->topics, in->subscribed_topic_names, in->subscribed_topic_names_count))
        change.subscription = change.epoch = true;
    consumer_update_regex(m, call, in->subscribed_topic_regex, &change);
    return change;
}

static struct kp_consumer_group_heartbeat_response_assignment *
show_assignment(const struct partition_set *set, struct arena *arena)
{
    struct kp_consumer_group_heartbeat_response_assignment *a = arena_zalloc(arena, sizeof *a);
    const struct topic_run *runs = partition_set_runs(set, arena, &a->topic_partitions_count);
    a->topic_partitions = ARENA_ARRAY(arena, a->topic_partitions, a->topic_partitions_count);
    for (int32_t i = 0; i < a->topic_partitions_count; i++) {
        a->topic_partitions[i].topic_id = runs[i].topic;
        a->topic_partitions[i].partitions = runs[i].indexes;
        a->topic_partitions[i].partitions_count = runs[i].count;
    }
    return a;
}

static int16_t stay(struct consumer_member *m, struct shard_call *call, const heartbeat_request *in,
                    const struct partition_set *owned, heartbeat_response *out)
{
    if (in->member_epoch != EPOCH_JOIN && consumer_check_epoch(m, call, in->member_epoch, owned) != KE_NONE)
        return KE_FENCED_MEMBER_EPOCH;
    bool reassigned = consumer_advance(m, update_member(m, call, in), owned);
    consumer_renew_session(m);
    out->member_id = arena_dup_slice(call->arena, m->base.id);
    out->member_epoch = m->current.epoch;
    out->heartbeat_interval_ms = group_consumer_settings(m->group->group).heartbeat_interval_ms;
    // A client states everything when it joins and after any error, so it may have missed an assignment.
    if (reassigned || (in->rebalance_timeout_ms >= 0 && states_subscription(in) && owned))
        out->assignment = show_assignment(&m->current.assigned, call->arena);
    return KE_NONE;
}

int16_t group_consumer_heartbeat(struct shard *s, struct shard_call *call, const heartbeat_request *in,
                                 heartbeat_response *out)
{
    struct group *g = group_find(s, in->group_id);
    struct consumer_group *c = g ? g->consumer : NULL;
    if (in->member_epoch < EPOCH_JOIN)
        return leave(c, call, in, out);
    struct consumer_member *m = NULL;
    int16_t error = check_assignor(s, call, in->server_assignor);
    if (error == KE_NONE)
        error = check_regex(c, call, in);
    if (error == KE_NONE)
        error = footprint_check_heartbeat(s, call, in);
    if (error == KE_NONE)
        error = (int16_t)(in->member_epoch == EPOCH_JOIN ? join(s, call, in, &m)
                                                         : consumer_identify(c, call, identity_of(in), &m));
    if (error != KE_NONE)
        return error;
    struct partition_set owned = {0};
    for (int32_t i = 0; i < in->topic_partitions_count; i++)
        partition_set_add_topic(&owned, in->topic_partitions[i].topic_id, in->topic_partitions[i].partitions,
                                in->topic_partitions[i].partitions_count);
    partition_set_sort(&owned);
    error = stay(m, call, in, in->topic_partitions_count >= 0 ? &owned : NULL, out);
    partition_set_free(&owned);
    return error;
}
