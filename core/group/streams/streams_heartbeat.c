// SPDX-License-Identifier: Apache-2.0
// StreamsGroupHeartbeat: joining, leaving and staying in a streams group.
//
// The first member brings the topology. While its topics are not right, heartbeats succeed with a status and
// without tasks. Members that wait for something that will soon be there are told to ask again quickly.
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/group/footprint.h"
#include "core/group/streams/streams.h"
#include "core/security/authorize.h"

#define MISSING_TAGS_FROM 1         // version whose clients know that status
#define STATUSES_MAX 5              // the three about topics exclude each other
#define SHOWN_ID_BYTES 128          // of a member id in a status
#define WAITING_INTERVAL_MS 250     // between the heartbeats of a waiting member
#define CREATE_PAUSE_MS 1000        // between two attempts of a group to create its internal topics
#define CREATE_PARTITIONS_MAX 10000 // in one attempt; Kafka's controller takes no more in a request
#define TAGS_BYTES_MAX (64 << 10)   // of a member, which must fit in a journal batch

typedef struct kp_streams_group_heartbeat_request heartbeat_request;
typedef struct kp_streams_group_heartbeat_response heartbeat_response;
typedef struct kp_streams_group_heartbeat_request_task_ids reported_tasks;
typedef struct kp_streams_group_heartbeat_response_topic_partition endpoint_topic;

static struct member_identity identity_of(const heartbeat_request *in)
{
    return (struct member_identity){in->member_id, in->instance_id, in->member_epoch};
}

// ---- checks; all of them come before the first change

static bool may_describe(const struct shard_call *call,
                         const struct kp_streams_group_heartbeat_request_subtopology *s)
{
    bool may = true;
    for (int32_t i = 0; may && i < s->source_topics_count; i++)
        may = authorize(call->ctx, ACL_DESCRIBE, ACL_TOPIC, s->source_topics[i]);
    for (int32_t i = 0; may && i < s->repartition_sink_topics_count; i++)
        may = authorize(call->ctx, ACL_DESCRIBE, ACL_TOPIC, s->repartition_sink_topics[i]);
    for (int32_t i = 0; may && i < s->repartition_source_topics_count; i++)
        may = authorize(call->ctx, ACL_DESCRIBE, ACL_TOPIC, s->repartition_source_topics[i].name);
    for (int32_t i = 0; may && i < s->state_changelog_topics_count; i++)
        may = authorize(call->ctx, ACL_DESCRIBE, ACL_TOPIC, s->state_changelog_topics[i].name);
    return may;
}

static size_t tags_bytes(const heartbeat_request *in)
{
    size_t bytes = 0;
    for (int32_t i = 0; i < in->client_tags_count; i++)
        bytes += FOOTPRINT_ENTRY_BYTES + in->client_tags[i].key.len + in->client_tags[i].value.len;
    return bytes;
}

static const char *find_problem(const heartbeat_request *in)
{
    const char *problem = consumer_check_identity(in->group_id, identity_of(in), in->rack_id);
    bool reports = in->active_tasks_count >= 0;
    if (problem)
        return problem;
    if (reports != (in->standby_tasks_count >= 0) || reports != (in->warmup_tasks_count >= 0))
        return "A member must report its active, standby and warm-up tasks together.";
    if (tags_bytes(in) > TAGS_BYTES_MAX)
        return "The client tags take more than 64 KiB; set fewer or shorter ones.";
    if (in->member_epoch != EPOCH_JOIN)
        return in->topology ? "Only a joining member may send a topology." : NULL;
    if (in->rebalance_timeout_ms < 0)
        return "A joining member must state its rebalance timeout.";
    if (in->active_tasks_count != 0 || in->standby_tasks_count != 0 || in->warmup_tasks_count != 0)
        return "A joining member must report empty lists of tasks.";
    if (!in->topology)
        return "A joining member must send its topology.";
    for (int32_t i = 0; i < in->topology->subtopologies_count; i++)
        if (in->topology->subtopologies[i].source_topic_regex_count > 0)
            return "A streams group cannot subscribe by pattern; name the topics, or set "
                   "group.protocol=classic.";
    return NULL;
}

int16_t group_check_streams_heartbeat(struct shard_call *call, const heartbeat_request *in)
{
    call->message = in->topology ? topology_check(in->topology, call->arena) : NULL;
    if (call->message)
        return KE_STREAMS_INVALID_TOPOLOGY;
    for (int32_t i = 0; in->topology && i < in->topology->subtopologies_count; i++)
        if (!may_describe(call, &in->topology->subtopologies[i]))
            return KE_TOPIC_AUTHORIZATION_FAILED;
    call->message = find_problem(in);
    return call->message ? KE_INVALID_REQUEST : KE_NONE;
}

// False if one of the tasks cannot exist.
static bool add_owned(const struct topology *t, const reported_tasks *tasks, int32_t count,
                      enum task_role role, struct partition_set *owned)
{
    for (int32_t i = 0; i < count; i++) {
        int32_t place = topology_find(t, tasks[i].subtopology_id);
        if (place < 0)
            return false;
        partition_set_add_topic(owned, task_key(place, role), tasks[i].partitions, tasks[i].partitions_count);
    }
    return true;
}

// A task beyond the partitions of its topics is real if the member got it before a topic was replaced.
static int16_t read_owned(const struct consumer_member *m, struct shard_call *call,
                          const heartbeat_request *in, struct partition_set *owned)
{
    const struct topology *t = streams_group_of(m)->topology;
    bool known = add_owned(t, in->active_tasks, in->active_tasks_count, TASK_ACTIVE, owned) &&
                 add_owned(t, in->standby_tasks, in->standby_tasks_count, TASK_STANDBY, owned) &&
                 add_owned(t, in->warmup_tasks, in->warmup_tasks_count, TASK_STANDBY, owned);
    partition_set_sort(owned);
    for (int32_t i = 0; known && t->status == STATUS_READY && i < owned->count; i++) {
        const struct assigned_partition *p = &owned->items[i];
        known = (p->index >= 0 && p->index < t->tasks[task_subtopology(p->topic)]) ||
                partition_set_find(&m->current.assigned, p->topic, p->index) ||
                partition_set_find(&m->current.revoking, p->topic, p->index);
    }
    if (!known)
        return shard_refuse(call, KE_INVALID_REQUEST,
                            "The member reports a task that the topology does not have.");
    return consumer_check_epoch(m, call, in->member_epoch, in->active_tasks_count >= 0 ? owned : NULL);
}

// ---- joining

static int16_t check_first_member(struct shard *s, struct group *g, struct shard_call *call,
                                  const heartbeat_request *in, struct topology *t)
{
    if (g && (g->share || g->consumer))
        return shard_refuse(
            call, KE_GROUP_ID_NOT_FOUND,
            arena_printf(call->arena,
                         "This id belongs to a %s group; delete it or choose another application.id.",
                         group_type_name(g)));
    if (g && !group_is_empty(g))
        return shard_refuse(
            call, KE_GROUP_ID_NOT_FOUND,
            "This id belongs to a classic group with members; stop them all before you switch the protocol.");
    topology_resolve(t, s->image);
    if (t->is_invalid)
        return shard_refuse(call, KE_STREAMS_INVALID_TOPOLOGY,
                            arena_printf(call->arena, "%s", t->detail.text));
    return footprint_check_growth(s, g, call, in->group_id,
                                  topology_bytes(t) + streams_tasks_bytes(t, 0) +
                                      footprint_streams_growth(call, in, NULL));
}

static int16_t check_later_member(struct streams_group *c, struct shard_call *call,
                                  const heartbeat_request *in, const struct topology *t)
{
    struct group *g = c->base.group;
    if (t->value.epoch >= c->topology->value.epoch && !slice_equal(t->encoded, c->topology->encoded))
        return shard_refuse(
            call, KE_INVALID_REQUEST,
            "The group has another topology; delete the group or choose another application.id.");
    struct member *known = roster_find(&c->base.roster, in->member_id);
    if (!known)
        known = roster_find_static(&c->base.roster, in->instance_id);
    return footprint_check_growth(
        g->shard, g, call, g->id,
        footprint_streams_growth(call, in, streams_member_of(consumer_member_of(known))));
}

// An empty classic group becomes a streams group and keeps its offsets.
static int16_t join(struct shard *s, struct shard_call *call, const heartbeat_request *in,
                    struct consumer_member **out)
{
    struct group *g = group_find(s, in->group_id);
    struct topology *t = topology_from_request(in->topology);
    bool is_first = !g || !g->streams;
    int16_t error = (int16_t)(is_first ? check_first_member(s, g, call, in, t)
                                       : check_later_member(g->streams, call, in, t));
    if (error != KE_NONE || !is_first)
        topology_free(t);
    if (error != KE_NONE)
        return error;
    if (is_first) {
        if (g)
            group_delete_membership(g);
        g = group_find_or_add(s, in->group_id);
        streams_set_topology(streams_create(g), t);
        streams_write_topology(g->streams);
    }
    int32_t before = roster_count(&g->streams->base.roster);
    error = consumer_admit(&g->streams->base, call, identity_of(in), out);
    if (roster_count(&g->streams->base.roster) > before)
        streams_note_join(g->streams);
    return error;
}

// ---- the member's details

// A static member may return in another process. It loses the tasks of which that process has a copy.
static void move_to_process(struct streams_member *m, const heartbeat_request *in)
{
    struct partition_set *assigned = &m->base.current.assigned;
    consumer_release_partitions(&m->base);
    streams_set_process(m, slice_is_null(in->process_id) ? SLICE_LIT("") : in->process_id);
    int32_t kept = 0;
    for (int32_t i = 0; i < assigned->count; i++)
        if (in->member_epoch != EPOCH_JOIN || !consumer_is_taken(&m->base, &assigned->items[i]))
            assigned->items[kept++] = assigned->items[i];
    bool lost = kept < assigned->count;
    assigned->count = kept;
    consumer_claim_partitions(&m->base);
    if (lost)
        streams_write_assignment(&m->base);
}

static bool set_endpoint(struct streams_member *m,
                         const struct kp_streams_group_heartbeat_request_endpoint *endpoint)
{
    uint16_t port = endpoint ? endpoint->port : 0;
    bool changed = text_set(&m->host, endpoint ? endpoint->host : SLICE_NULL) || port != m->port;
    m->port = port;
    if (changed)
        streams_endpoints_changed(streams_group_of(&m->base));
    return changed;
}

static bool set_tags(struct streams_member *m, const heartbeat_request *in, struct arena *scratch)
{
    client_tag *tags = ARENA_ARRAY(scratch, tags, in->client_tags_count);
    for (int32_t i = 0; i < in->client_tags_count; i++)
        tags[i] = (client_tag){.key = in->client_tags[i].key, .value = in->client_tags[i].value};
    return streams_set_tags(m, tags, in->client_tags_count);
}

// A client also reports state that an earlier topology left on its disk.
static void set_offsets(const struct topology *t, struct task_offsets *offsets,
                        const struct kp_streams_group_heartbeat_request_task_offset *reported, int32_t count)
{
    if (count < 0)
        return;
    mem_free(offsets->items);
    *offsets =
        (struct task_offsets){.items = count > 0 ? mem_calloc((size_t)count, sizeof *offsets->items) : NULL};
    for (int32_t i = 0; i < count; i++) {
        int32_t place = topology_find(t, reported[i].subtopology_id);
        if (place >= 0)
            offsets->items[offsets->count++] =
                (struct task_offset){place, reported[i].partition, reported[i].offset};
    }
    if (offsets->count < count) // only what is kept is charged
        offsets->items = mem_realloc(offsets->items, ((size_t)offsets->count + 1) * sizeof *offsets->items);
}

// Fields that are null or -1 are unchanged.
static struct member_change update_member(struct streams_member *m, const struct shard_call *call,
                                          const heartbeat_request *in)
{
    struct member *base = &m->base.base;
    struct streams_group *c = streams_group_of(&m->base);
    struct shard *s = c->base.group->shard;
    struct member_change change = {.details = member_set_client(base, s, call)};
    if (!slice_is_null(in->instance_id))
        change.details |= roster_set_instance(&c->base.roster, base, in->instance_id);
    if (in->rebalance_timeout_ms >= 0 && in->rebalance_timeout_ms != base->rebalance_timeout_ms) {
        base->rebalance_timeout_ms = in->rebalance_timeout_ms;
        change.details = true;
    }
    if (in->user_endpoint || in->member_epoch == EPOCH_JOIN)
        change.details |= set_endpoint(m, in->user_endpoint);
    if (slice_is_null(m->process) ||
        (!slice_is_null(in->process_id) && !slice_equal(in->process_id, m->process))) {
        move_to_process(m, in);
        change.epoch = true;
    }
    if (in->topology && in->topology->epoch != m->topology_epoch) {
        m->topology_epoch = in->topology->epoch;
        change.epoch = true;
    }
    if (!slice_is_null(in->rack_id))
        change.epoch |= text_set(&m->base.rack, in->rack_id);
    if (in->client_tags_count >= 0)
        change.epoch |= set_tags(m, in, &s->scratch);
    set_offsets(c->topology, &m->offsets, in->task_offsets, in->task_offsets_count);
    set_offsets(c->topology, &m->end_offsets, in->task_end_offsets, in->task_end_offsets_count);
    streams_member_account(&m->base);
    return change;
}

// ---- the answer

static struct slice *add_status(heartbeat_response *out, enum streams_status code, const char *detail)
{
    struct kp_streams_group_heartbeat_response_status *status = &out->status[out->status_count++];
    status->status_code = (int8_t)code;
    status->status_detail = slice_str(detail);
    return &status->status_detail;
}

static const char *find_missing_tag(const struct streams_member *m, struct slice required,
                                    struct arena *arena)
{
    for (struct slice name; config_list_next(&required, &name);) {
        int32_t i = 0;
        while (i < m->tags_count && !slice_equal(m->tags[i].key, name))
            i++;
        if (i == m->tags_count)
            return arena_printf(arena,
                                "streams.rack.aware.assignment.tags asks for a tag that the application "
                                "lacks; set client.tag." SLICE_FMT ".",
                                SLICE_ARG(name));
    }
    return NULL;
}

static struct kp_create_topics_request_creatable_topic to_create(const struct topology_topic *topic,
                                                                 struct arena *arena)
{
    const internal_topic *spec = topic->internal;
    struct kp_create_topics_request_creatable_topic t = {
        .name = arena_dup_slice(arena, topic->name),
        .num_partitions = topic->partitions,
        .replication_factor = (int16_t)(spec->replication_factor != 0 ? spec->replication_factor : -1),
        .configs = ARENA_ARRAY(arena, t.configs, spec->topic_configs_count),
        .configs_count = spec->topic_configs_count};
    for (int32_t i = 0; i < t.configs_count; i++) {
        t.configs[i].name = arena_dup_slice(arena, spec->topic_configs[i].key);
        t.configs[i].value = arena_dup_slice(arena, spec->topic_configs[i].value);
    }
    return t;
}

// Has the caller create the missing topics, unless the member may not or an attempt was just made.
static void plan_creation(struct streams_group *c, struct shard_call *call, struct streams_creation *out)
{
    const struct topology *t = c->topology;
    for (const struct topology_topic *topic = t->topics; topic < t->topics + t->topics_count; topic++) {
        if (topology_must_create(topic) && !authorize_topic_creation(call->ctx, topic->name)) {
            *out->status_detail =
                slice_str(arena_printf(call->arena, "%s The member needs the right to create " SLICE_FMT ".",
                                       t->detail.text, SLICE_ARG(topic->name)));
            return;
        }
    }
    int64_t now = c->base.group->shard->now;
    if (now < c->create_after)
        return;
    c->create_after = now + CREATE_PAUSE_MS;
    out->topics = ARENA_ARRAY(call->arena, out->topics, t->topics_count);
    int64_t partitions = 0;
    for (const struct topology_topic *topic = t->topics; topic < t->topics + t->topics_count; topic++) {
        if (!topology_must_create(topic))
            continue;
        partitions += topic->partitions;
        if (out->count == 0 || partitions <= CREATE_PARTITIONS_MAX)
            out->topics[out->count++] = to_create(topic, call->arena);
    }
}

// A client gives up on missing source topics after two intervals, so it must not get a short one then.
static void report_status(struct streams_member *m, struct shard_call *call, const char *delay,
                          heartbeat_response *out, struct streams_creation *creation)
{
    struct streams_group *c = streams_group_of(&m->base);
    const struct topology *t = c->topology;
    const struct streams_settings *settings = streams_settings(c);
    struct arena *arena = call->arena;
    bool waits = t->status == STATUS_READY && (delay || m->base.current.state == MEMBER_UNRELEASED);
    out->status = ARENA_ARRAY(arena, out->status, STATUSES_MAX);
    out->status_count = 0;
    if (m->topology_epoch < t->value.epoch)
        add_status(out, STATUS_STALE_TOPOLOGY,
                   arena_printf(arena, "The member runs topology %d, and the group has %d.",
                                m->topology_epoch, t->value.epoch));
    if (delay)
        add_status(out, STATUS_ASSIGNMENT_DELAYED, delay);
    if (t->status != STATUS_READY)
        creation->status_detail = add_status(out, t->status, arena_printf(arena, "%s", t->detail.text));
    if (t->status == STATUS_MISSING_INTERNAL_TOPICS) {
        plan_creation(c, call, creation);
        waits = c->base.group->shard->now < c->create_after;
    }
    if (!slice_is_null(c->shutdown_by))
        add_status(out, STATUS_SHUTDOWN_APPLICATION,
                   arena_printf(arena, "Member " SLICE_FMT " has asked the application to stop.",
                                SLICE_ARG(c->shutdown_by)));
    const char *tag =
        call->version >= MISSING_TAGS_FROM ? find_missing_tag(m, settings->required_tags, arena) : NULL;
    if (tag)
        add_status(out, STATUS_MISSING_CLIENT_TAGS, tag);
    creation->heartbeat_interval_ms = out->heartbeat_interval_ms = settings->heartbeat_interval_ms;
    if (waits && out->heartbeat_interval_ms > WAITING_INTERVAL_MS)
        out->heartbeat_interval_ms = WAITING_INTERVAL_MS;
}

static endpoint_topic *show_partitions(const struct streams_member *m, enum task_role role,
                                       struct arena *arena, int32_t *count)
{
    struct partition_set set = streams_partitions(m, role);
    const struct topic_run *runs = partition_set_runs(&set, arena, count);
    partition_set_free(&set);
    endpoint_topic *topics = ARENA_ARRAY(arena, topics, *count);
    for (int32_t i = 0; i < *count; i++) {
        const struct image_topic *t = image_topic(m->base.group->group->shard->image, runs[i].topic);
        topics[i] = (endpoint_topic){.topic = arena_dup_slice(arena, topic_name(t)),
                                     .partitions = runs[i].indexes,
                                     .partitions_count = runs[i].count};
    }
    return topics;
}

static void show_endpoints(struct streams_group *c, struct arena *arena, heartbeat_response *out)
{
    out->partitions_by_user_endpoint =
        ARENA_ARRAY(arena, out->partitions_by_user_endpoint, roster_count(&c->base.roster));
    out->partitions_by_user_endpoint_count = 0;
    LIST_FOR_EACH(it, &c->base.roster.members)
    {
        const struct streams_member *m = streams_member_at(it);
        if (slice_is_null(m->host))
            continue;
        struct kp_streams_group_heartbeat_response_endpoint_to_partitions *e =
            &out->partitions_by_user_endpoint[out->partitions_by_user_endpoint_count++];
        e->user_endpoint.host = arena_dup_slice(arena, m->host);
        e->user_endpoint.port = m->port;
        e->active_partitions = show_partitions(m, TASK_ACTIVE, arena, &e->active_partitions_count);
        e->standby_partitions = show_partitions(m, TASK_STANDBY, arena, &e->standby_partitions_count);
    }
}

// ---- staying

static void note_shutdown(struct streams_group *c, const heartbeat_request *in)
{
    struct slice id =
        slice_of(in->member_id.data, in->member_id.len < SHOWN_ID_BYTES ? in->member_id.len : SHOWN_ID_BYTES);
    if (in->shutdown_application && slice_is_null(c->shutdown_by))
        text_set(&c->shutdown_by, id);
}

static void stay(struct streams_member *m, struct shard_call *call, const heartbeat_request *in,
                 const struct partition_set *owned, heartbeat_response *out,
                 struct streams_creation *creation)
{
    struct streams_group *c = streams_group_of(&m->base);
    const struct partition_set *assigned = &m->base.current.assigned;
    struct member_change change = update_member(m, call, in);
    if (change.details || change.epoch)
        streams_write_member(&m->base);
    if (change.epoch)
        rebalances_note(c->base.group, &m->base.base,
                        m->base.current.epoch == EPOCH_JOIN ? "joined" : "changed its metadata");
    streams_update_epoch(&c->base, change.epoch);
    const char *delay = streams_update_target(c);
    bool reassigned = consumer_reconcile(&m->base, false, owned);
    consumer_renew_session(&m->base);
    note_shutdown(c, in);
    if (reassigned && !slice_is_null(m->host))
        streams_endpoints_changed(c);

    // A client reports its tasks after any error, which shows whether an answer was lost.
    if (owned)
        m->missed_assignment = !partition_set_equal(owned, assigned);
    if (reassigned || in->member_epoch == EPOCH_JOIN || (m->missed_assignment && !delay)) {
        TASKS_TO_MESSAGE(out->active_tasks, out->active_tasks_count, c->topology, assigned, TASK_ACTIVE,
                         call->arena);
        TASKS_TO_MESSAGE(out->standby_tasks, out->standby_tasks_count, c->topology, assigned, TASK_STANDBY,
                         call->arena);
        out->warmup_tasks_count = 0;
        m->missed_assignment = false;
    }
    out->member_epoch = m->base.current.epoch;
    out->task_offset_interval_ms = streams_settings(c)->task_offset_interval_ms;
    out->acceptable_recovery_lag = streams_settings(c)->acceptable_recovery_lag;
    out->endpoint_information_epoch = c->endpoints_epoch;
    if (in->endpoint_information_epoch != c->endpoints_epoch)
        show_endpoints(c, call->arena, out);
    report_status(m, call, delay, out, creation);
}

int16_t group_streams_heartbeat(struct shard *s, struct shard_call *call, const heartbeat_request *in,
                                heartbeat_response *out, struct streams_creation *creation)
{
    struct group *g = group_find(s, in->group_id);
    struct consumer_member *m = NULL;
    int16_t error = (int16_t)(in->member_epoch == EPOCH_JOIN
                                  ? join(s, call, in, &m)
                                  : consumer_identify(g && g->streams ? &g->streams->base : NULL, call,
                                                      identity_of(in), &m));
    if (error != KE_NONE)
        return error;
    out->member_id = in->member_id;
    if (in->member_epoch < EPOCH_JOIN) {
        note_shutdown(streams_group_of(m), in);
        consumer_leave(m, in->member_epoch);
        out->member_epoch = in->member_epoch;
        return KE_NONE;
    }
    struct partition_set owned = {0};
    if (in->member_epoch > EPOCH_JOIN) {
        streams_resolve(streams_group_of(m));
        error = footprint_check_growth(s, g, call, in->group_id,
                                       footprint_streams_growth(call, in, streams_member_of(m)));
        if (error == KE_NONE)
            error = read_owned(m, call, in, &owned);
    }
    if (error == KE_NONE)
        stay(streams_member_of(m), call, in, in->active_tasks_count >= 0 ? &owned : NULL, out, creation);
    partition_set_free(&owned);
    return error;
}
