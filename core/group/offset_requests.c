// SPDX-License-Identifier: Apache-2.0
// OffsetCommit, TxnOffsetCommit, OffsetFetch and OffsetDelete: who may change or read which offsets.
#include "core/group/classic.h"
#include "core/group/consumer.h"
#include "core/group/mirror/drill_offsets.h"
#include "core/group/embedded.h"
#include "core/group/footprint.h"
#include "core/group/consumption.h"
#include "core/group/offsets.h"
#include "core/group/outside_commit.h"
#include "core/group/streams/streams.h"
#include "core/group/mirror/switched_offsets.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/protocol/lag_tags.h"
#include "core/security/authorize.h"

#define MEMBER_EPOCH_FROM 9      // version of OffsetCommit that knows the consumer protocol
#define TXN_MEMBER_EPOCH_FROM 6  // version of TxnOffsetCommit that knows its errors
#define TOPIC_IDS_FROM 10        // version of OffsetCommit and OffsetFetch
#define RECORD_OVERHEAD_BYTES 96 // upper bound for an offset record without its strings
#define COMMIT_BYTES_MAX (JOURNAL_BATCH_BYTES_MAX / 4) // of the records of one commit
#define OPEN_TRANSACTIONS_FREE 16

typedef struct kp_offset_commit_request_offset_commit_request_topic commit_topic;
typedef struct kp_offset_commit_request_offset_commit_request_partition commit_partition;
typedef struct kp_offset_fetch_request_offset_fetch_request_topics asked_topic;
typedef struct kp_offset_fetch_response_offset_fetch_response_topics fetched_topic;
typedef struct kp_offset_fetch_response_offset_fetch_response_partitions fetched_partition;

// Finds a topic by id or by name, as the request's version has it, and checks access to it.
static int16_t find_topic(struct shard *s, const struct shard_call *call, enum acl_operation operation,
                          struct slice name, struct uuid id, const struct image_topic **out)
{
    bool by_id = call->version >= TOPIC_IDS_FROM;
    *out = by_id ? image_topic(s->image, id) : image_topic_named(s->image, name);
    if (by_id && !*out)
        return KE_UNKNOWN_TOPIC_ID;
    if (!authorize(call->ctx, operation, ACL_TOPIC, by_id ? topic_name(*out) : name))
        return KE_TOPIC_AUTHORIZATION_FAILED;
    return *out ? KE_NONE : KE_UNKNOWN_TOPIC_OR_PARTITION;
}

static int16_t partition_error(int16_t topic_error, const struct image_topic *t, partition_id index)
{
    if (topic_error != KE_NONE)
        return topic_error;
    return index >= 0 && index < topic_partition_count(t) ? KE_NONE : KE_UNKNOWN_TOPIC_OR_PARTITION;
}

static int16_t stale_epoch_error(const struct consumer_member *m)
{
    return consumer_is_classic(m) ? KE_ILLEGAL_GENERATION : KE_STALE_MEMBER_EPOCH;
}

// ---- commit

struct commit {
    const struct kp_offset_commit_request *in;
    bool transactional; // and if so:
    int64_t producer_id;
    int16_t producer_epoch;
    struct accepted_offset {
        const struct image_topic *topic;
        const commit_partition *partition;
        struct slice before_drill;
    } * accepted; // what passed the checks of its own topic and partition
    size_t count; // of them
    size_t bytes; // that their records take at most
};

static const struct committed_offset *stored_offset(const struct group *g, const struct image_topic *t,
                                                    partition_id index)
{
    return g ? offsets_find(offsets_of(g, topic_name(t)), index) : NULL;
}

// A mirror has decided on the offset that it read, and a client may have committed another one since.
static bool is_overtaken(struct shard *s, struct slice group, const struct image_topic *t,
                         const commit_partition *p)
{
    log_offset replaced;
    if (!p->unknown_tags.first || !kp_tag_get_replaced_offset(&p->unknown_tags, &replaced))
        return false;
    const struct committed_offset *o = stored_offset(group_find(s, group), t, p->partition_index);
    return replaced != (o ? o->offset : -1);
}

// A mirror says where its offsets come from. A client's commit on a copy keeps what was last copied.
static struct offset_origin origin_of(const struct group *g, const struct accepted_offset *a)
{
    struct mirrored_topic copy;
    if (kp_tag_has(&a->partition->unknown_tags, KP_TAG_REPLACED_OFFSET))
        return kp_tag_get_offset_origin(&a->partition->unknown_tags);
    if (!mirrored_topic_of(g->shard->image, topic_id(a->topic), &copy) || copy.promoted)
        return OFFSET_ORIGIN_NONE;
    const struct committed_offset *o = stored_offset(g, a->topic, a->partition->partition_index);
    return (struct offset_origin){.copied = o ? o->origin.copied : -1, .on_copy = true};
}

static void screen_partitions(struct shard *s, const struct shard_call *call, struct commit *c,
                              struct kp_offset_commit_response *out)
{
    size_t total = 0;
    for (int32_t i = 0; i < c->in->topics_count; i++)
        total += (size_t)c->in->topics[i].partitions_count;
    c->accepted = ARENA_ARRAY(call->arena, c->accepted, total);
    const struct group *g = group_find(s, c->in->group_id);
    bool has_mirrors = mirror_count(s->image) > 0;
    for (int32_t i = 0; i < c->in->topics_count; i++) {
        const commit_topic *asked = &c->in->topics[i];
        if (asked->partitions_count == 0)
            continue;
        const struct image_topic *t;
        int16_t topic_error = find_topic(s, call, ACL_READ, asked->name, asked->topic_id, &t);
        if (topic_error == KE_NONE && t && switched_offsets_come_late(s->image, t, &asked->unknown_tags))
            topic_error = KE_UNKNOWN_TOPIC_OR_PARTITION;
        for (int32_t j = 0; j < asked->partitions_count; j++) {
            const commit_partition *p = &asked->partitions[j];
            int16_t error = partition_error(topic_error, t, p->partition_index);
            if (error == KE_NONE &&
                (int64_t)p->committed_metadata.len > group_shard_of(s)->settings.metadata_bytes_max)
                error = KE_OFFSET_METADATA_TOO_LARGE;
            if (error == KE_NONE && is_overtaken(s, c->in->group_id, t, p))
                error = KE_UNSTABLE_OFFSET_COMMIT;
            if (error == KE_NONE && has_mirrors &&
                switched_offsets_is_cut_off(s->image, topic_id(t), p->partition_index, p->committed_offset,
                                            p->committed_leader_epoch))
                error = KE_OFFSET_OUT_OF_RANGE;
            out->topics[i].partitions[j].error_code = error;
            if (error != KE_NONE)
                continue;
            struct slice note = SLICE_NULL;
            if (has_mirrors && c->bytes <= COMMIT_BYTES_MAX)
                note = drill_offsets_note(s->image, topic_id(t), p->partition_index,
                                          stored_offset(g, t, p->partition_index), call->arena);
            c->accepted[c->count++] = (struct accepted_offset){t, p, note};
            c->bytes += RECORD_OVERHEAD_BYTES + c->in->group_id.len + topic_name(t).len +
                        p->committed_metadata.len + note.len;
        }
    }
}

static int16_t check_classic_committer(struct classic_group *c, const struct commit *commit)
{
    const struct kp_offset_commit_request *in = commit->in;
    struct member *m;
    int16_t error = roster_identify(&c->roster, in->member_id, in->group_instance_id, &m);
    if (error != KE_NONE)
        return error;
    if (in->generation_id_or_member_epoch != c->generation)
        return KE_ILLEGAL_GENERATION;
    if (commit->transactional)
        return KE_NONE;
    if (c->state == CLASSIC_COMPLETING)
        return KE_REBALANCE_IN_PROGRESS;
    classic_renew_session(classic_member_of(m));
    return KE_NONE;
}

// An older epoch is good for the partitions that the member has owned ever since (KIP-1251).
static int16_t check_consumer_committer(struct consumer_group *g, const struct shard_call *call,
                                        const struct commit *c)
{
    const struct consumer_member *m = consumer_member_of(roster_find(&g->roster, c->in->member_id));
    int32_t epoch = c->in->generation_id_or_member_epoch;
    if (!m)
        return KE_UNKNOWN_MEMBER_ID;
    if (!c->transactional && !consumer_is_classic(m) && call->version < MEMBER_EPOCH_FROM)
        return KE_UNSUPPORTED_VERSION;
    if (epoch > m->current.epoch)
        return stale_epoch_error(m);
    for (size_t i = 0; epoch < m->current.epoch && i < c->count; i++) {
        const struct image_topic *t = c->accepted[i].topic;
        const struct streams_group *streams = g->group->streams;
        struct uuid topic = streams
                                ? task_key(topology_reader_of(streams->topology, topic_name(t)), TASK_ACTIVE)
                                : topic_id(t);
        partition_id index = c->accepted[i].partition->partition_index;
        const struct assigned_partition *p = partition_set_find(&m->current.assigned, topic, index);
        if (!p)
            p = partition_set_find(&m->current.revoking, topic, index);
        if (!p || epoch < p->epoch)
            return stale_epoch_error(m);
    }
    return KE_NONE;
}

static int16_t check_committer(struct group *g, const struct shard_call *call, const struct commit *c)
{
    if (g && g->share)
        return KE_GROUP_ID_NOT_FOUND;
    if (c->in->generation_id_or_member_epoch < 0 && (!g || group_is_empty(g)))
        return KE_NONE; // an administrator, or a consumer that assigns partitions itself
    if (c->transactional && c->in->generation_id_or_member_epoch < 0 && c->in->member_id.len == 0 &&
        slice_is_null(c->in->group_instance_id))
        return KE_NONE; // a producer that does not name its consumer
    if (!g && c->transactional)
        return KE_GROUP_ID_NOT_FOUND;
    if (!g) // a consumer would not survive GROUP_ID_NOT_FOUND
        return call->version >= MEMBER_EPOCH_FROM ? KE_UNKNOWN_MEMBER_ID : KE_ILLEGAL_GENERATION;
    if (group_reconciled(g))
        return check_consumer_committer(group_reconciled(g), call, c);
    if (g->classic)
        return check_classic_committer(g->classic, c);
    return KE_UNKNOWN_MEMBER_ID;
}

// Replacing an offset is free. Pending copies count only beyond a few open transactions of the group.
static int64_t growth(const struct group *g, const struct commit *c)
{
    bool copies = g && c->transactional && g->pending_count >= OPEN_TRANSACTIONS_FREE;
    int64_t bytes = 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct accepted_offset *a = &c->accepted[i];
        const struct topic_offsets *t = g && !copies ? hmap_get(&g->offsets, topic_name(a->topic)) : NULL;
        const struct committed_offset *o = offsets_find(t, a->partition->partition_index);
        bytes += (int64_t)a->partition->committed_metadata.len +
                 (o ? -(int64_t)o->metadata.len : FOOTPRINT_OFFSET_BYTES);
    }
    return bytes;
}

// Nothing but the client id tells a tool's reset from the commit of a consumer that is no member.
static bool is_reset(const struct shard_call *call, const struct commit *c)
{
    return c->in->generation_id_or_member_epoch < 0 &&
           (group_client_is_tool(call->client_id) ||
            kp_tag_has(&c->accepted->partition->unknown_tags, KP_TAG_REPLACED_OFFSET));
}

// A group that a mirror copies may be years old at its source.
static struct kp_unknown_tags first_use_tags(const struct group *g, const struct commit *c,
                                             struct arena *arena)
{
    bool is_copied = kp_tag_has(&c->accepted->partition->unknown_tags, KP_TAG_REPLACED_OFFSET);
    if (is_copied || leftover_kind_of(&g->leftover, g->shard->wall) == LEFTOVER_NONE)
        return (struct kp_unknown_tags){0};
    return offsets_first_use_tags(g, leftover_calling_user(g->shard), arena);
}

// A commit in an old partition must not make the new ones old, so only the first takes the topic's count.
static int32_t known_partitions(const struct group *g, const struct image_topic *t)
{
    const struct topic_offsets *stored = offsets_of(g, topic_name(t));
    return stored && stored->known_partitions > 0 ? stored->known_partitions : topic_partition_count(t);
}

static bool replaces_awaited(const struct group *g, const struct commit *c)
{
    if (!g || hmap_count(&group_shard_of(g->shard)->history.awaited) == 0)
        return false;
    for (size_t i = 0; i < c->count; i++)
        if (offsets_are_orphans(g, topic_name(c->accepted[i].topic)))
            return true;
    return false;
}

static int16_t commit_offsets(struct shard *s, struct shard_call *call, struct commit c,
                              struct kp_offset_commit_response *out)
{
    const struct kp_offset_commit_request *in = c.in;
    screen_partitions(s, call, &c, out);
    if (c.bytes > COMMIT_BYTES_MAX)
        return KE_INVALID_COMMIT_OFFSET_SIZE;
    struct group *g = group_find(s, in->group_id);
    int16_t error = check_committer(g, call, &c);
    if (error != KE_NONE || c.count == 0)
        return error;
    if (former_offsets_are_held(s, in->group_id))
        return KE_COORDINATOR_LOAD_IN_PROGRESS;
    if (replaces_awaited(g, &c)) // a producer may have been fenced by the time the call runs again
        return topic_positions_defer(s, call, !c.transactional);
    if (!group_may_grow(s, g, in->group_id, growth(g, &c)))
        return KE_INVALID_COMMIT_OFFSET_SIZE;
    if (!g)
        g = group_find_or_add(s, in->group_id);
    time_ms expires_at = -1;
    if (in->retention_time_ms != -1 && __builtin_add_overflow(s->wall, in->retention_time_ms, &expires_at))
        expires_at = INT64_MAX;
    if (c.transactional)
        journal_begin_transactional(&s->journal, c.producer_id, c.producer_epoch);
    bool has_mirrors = mirror_count(s->image) > 0;
    bool resets = is_reset(call, &c);
    time_ms consumed_at = resets ? g->consumed_at : s->wall;
    struct kp_unknown_tags group_tags = first_use_tags(g, &c, call->arena), tags = {0};
    for (size_t i = 0; i < c.count; i++) {
        if (i == 0 || c.accepted[i].topic != c.accepted[i - 1].topic) {
            tags = group_tags;
            kp_tag_add_known_partitions(&tags, known_partitions(g, c.accepted[i].topic), call->arena);
        }
        const commit_partition *p = c.accepted[i].partition;
        struct kp_offset_commit_value value = {
            .offset = p->committed_offset,
            .leader_epoch = p->committed_leader_epoch,
            .metadata = p->committed_metadata,
            .commit_timestamp = s->wall,
            .expire_timestamp = expires_at,
            .topic_id = topic_id(c.accepted[i].topic),
            .unknown_tags = tags,
        };
        if (has_mirrors)
            kp_tag_add_offset_origin(&value.unknown_tags, origin_of(g, &c.accepted[i]), call->arena);
        if (c.accepted[i].before_drill.len > 0)
            kp_tag_add(&value.unknown_tags, KP_TAG_BEFORE_DRILL, c.accepted[i].before_drill, call->arena);
        if (c.transactional)
            offsets_write_pending(g, c.producer_id, topic_name(c.accepted[i].topic), p->partition_index,
                                  &value);
        else if (!resets)
            offsets_advance(g, topic_name(c.accepted[i].topic), p->partition_index, &value);
        else
            offsets_write(g, topic_name(c.accepted[i].topic), p->partition_index, &value);
    }
    g->consumed_at = consumed_at;
    return KE_NONE;
}

int16_t group_commit_offsets(struct shard *s, struct shard_call *call,
                             const struct kp_offset_commit_request *in, struct kp_offset_commit_response *out)
{
    return commit_offsets(s, call, (struct commit){.in = in}, out);
}

int16_t group_commit_pending(struct shard *s, struct shard_call *call, int64_t producer_id,
                             int16_t producer_epoch, const struct kp_offset_commit_request *in,
                             struct kp_offset_commit_response *out)
{
    struct commit c = {
        .in = in, .transactional = true, .producer_id = producer_id, .producer_epoch = producer_epoch};
    int16_t error = commit_offsets(s, call, c, out);
    if (call->version < TXN_MEMBER_EPOCH_FROM &&
        (error == KE_STALE_MEMBER_EPOCH || error == KE_GROUP_ID_NOT_FOUND))
        return KE_ILLEGAL_GENERATION;
    return error;
}

void group_end_transaction(struct shard *s, const struct txn_marker *marker)
{
    journal_add_marker(&s->journal, s->wall, marker);
    offsets_end_transaction(s, marker->producer_id, marker->commit);
    topic_positions_end_transaction(s, marker->producer_id, marker->commit);
}

// ---- fetch

static fetched_partition show_offset(struct shard_call *call, partition_id index,
                                     const struct committed_offset *o)
{
    return (fetched_partition){
        .partition_index = index,
        .committed_offset = o ? o->offset : -1,
        .committed_leader_epoch = o ? o->epoch : -1,
        .metadata = o && o->metadata.len > 0 ? arena_dup_slice(call->arena, o->metadata) : SLICE_LIT(""),
    };
}

static void tell_origin(const struct shard *s, struct shard_call *call, const struct committed_offset *o,
                        fetched_partition *out)
{
    if (o->origin.on_copy)
        kp_tag_add_commit_age(&out->unknown_tags, s->wall - o->committed_at, call->arena);
    kp_tag_add_offset_origin(&out->unknown_tags, o->origin, call->arena);
}

// Tells nothing for a time that is not known.
static void tell_age(const struct shard *s, struct shard_call *call, time_ms time,
                     struct kp_unknown_tags *tags)
{
    if (time > 0)
        kp_tag_add_commit_age(tags, s->wall > time ? s->wall - time : 0, call->arena);
}

static void tell_consumption(const struct consumption *c, struct shard_call *call,
                             const struct topic_offsets *stored, fetched_topic *to)
{
    struct topic_consumption topic = consumption_of_topic(c, stored);
    if (topic.abandoned)
        kp_tag_add_flag(&to->unknown_tags, KP_TAG_ABANDONED, call->arena);
    for (int32_t i = 0; i < stored->count; i++) {
        struct kp_unknown_tags *tags = &to->partitions[i].unknown_tags;
        kp_tag_add_progress(tags, offsets_read_per_hour(&stored->items[i], c->now), call->arena);
        kp_tag_add_commit_interval(tags, consumption_interval_ms(topic, &stored->items[i]), call->arena);
    }
}

static void fetch_all(struct group *g, struct shard_call *call, const offset_query *in, offset_result *out)
{
    bool for_mirror = kp_tag_has(&in->unknown_tags, KP_TAG_MIRROR);
    bool with_ages = !for_mirror && kp_tag_has(&in->unknown_tags, KP_TAG_COMMIT_AGE);
    bool with_rates = kp_tag_has(&in->unknown_tags, KP_TAG_PROGRESS);
    struct consumption consumption;
    if (with_rates)
        consumption_open(&consumption, g, g->shard->wall);
    if (with_ages)
        tell_age(g->shard, call, offsets_outside_commit_time(g), &out->unknown_tags);
    out->topics = ARENA_ARRAY(call->arena, out->topics, hmap_count(&g->offsets));
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&g->offsets, &at));) {
        const struct topic_offsets *stored = slot->value;
        const struct image_topic *t = image_topic_named(g->shard->image, stored->name);
        if (!t || !offsets_of(g, stored->name) ||
            !authorize_quiet(call->ctx, ACL_DESCRIBE, ACL_TOPIC, stored->name))
            continue;
        fetched_topic *to = &out->topics[out->topics_count++];
        to->name = arena_dup_slice(call->arena, stored->name);
        to->topic_id = topic_id(t);
        to->partitions = ARENA_ARRAY(call->arena, to->partitions, stored->count);
        for (int32_t i = 0; i < stored->count; i++)
            to->partitions[to->partitions_count++] =
                show_offset(call, stored->items[i].partition, &stored->items[i]);
        for (int32_t i = 0; for_mirror && i < stored->count; i++)
            tell_origin(g->shard, call, &stored->items[i], &to->partitions[i]);
        for (int32_t i = 0; with_ages && i < stored->count; i++)
            tell_age(g->shard, call, stored->items[i].committed_at, &to->partitions[i].unknown_tags);
        if (with_rates)
            tell_consumption(&consumption, call, stored, to);
    }
    if (with_rates)
        consumption_close(&consumption);
}

static int16_t fetch_topic(struct shard *s, struct group *g, struct shard_call *call,
                           const asked_topic *asked, fetched_topic *to)
{
    const struct image_topic *t;
    int16_t error = find_topic(s, call, ACL_DESCRIBE, asked->name, asked->topic_id, &t);
    const struct topic_offsets *stored = g && error == KE_NONE ? offsets_of(g, topic_name(t)) : NULL;
    if (error == KE_UNKNOWN_TOPIC_OR_PARTITION)
        error = KE_NONE; // it simply has no offsets
    to->name = asked->name;
    to->topic_id = asked->topic_id;
    to->partitions = ARENA_ARRAY(call->arena, to->partitions, asked->partition_indexes_count);
    for (int32_t i = 0; i < asked->partition_indexes_count && !shard_call_is_full(call); i++) {
        partition_id index = asked->partition_indexes[i];
        to->partitions[i] = show_offset(call, index, offsets_find(stored, index));
        to->partitions[i].error_code = error;
        to->partitions_count++;
    }
    return error;
}

static void tell_rebalances(struct group *g, struct shard_call *call, offset_result *out)
{
    struct kp_describe_broker_stats_response_group row;
    kp_describe_broker_stats_response_group_init(&row);
    row.rebalances_last_hour = rebalances_last_hour(g, g->shard->wall);
    rebalances_list(g, &g->shard->scratch, &row);
    kp_tag_add_rebalances(&out->unknown_tags, row, call->arena);
}

int16_t group_fetch_offsets(struct shard *s, struct shard_call *call, const offset_query *in,
                            offset_result *out)
{
    struct group *g = group_find(s, in->group_id);
    uint64_t position = g ? g->offsets_position : group_shard_of(s)->deletion_position;
    if (position > call->position)
        call->position = position;
    if (g && group_reconciled(g) && (in->member_id.len > 0 || in->member_epoch >= 0)) {
        const struct consumer_member *m =
            consumer_member_of(roster_find(&group_reconciled(g)->roster, in->member_id));
        if (!m)
            return KE_UNKNOWN_MEMBER_ID;
        if (in->member_epoch != m->current.epoch)
            return stale_epoch_error(m);
    }
    if (g && kp_tag_has(&in->unknown_tags, KP_TAG_REBALANCES))
        tell_rebalances(g, call, out);
    if (in->topics_count < 0) {
        if (g)
            fetch_all(g, call, in, out);
        return KE_NONE;
    }
    out->topics = ARENA_ARRAY(call->arena, out->topics, in->topics_count);
    out->topics_count = in->topics_count;
    for (int32_t i = 0, front = 0, back = in->topics_count; i < in->topics_count; i++) {
        fetched_topic t = {0};
        int16_t error = fetch_topic(s, g, call, &in->topics[i], &t);
        out->topics[error == KE_NONE ? front++ : --back] = t; // refused topics come last, as in Kafka
    }
    return shard_call_is_full(call) ? KE_INVALID_REQUEST : KE_NONE;
}

void group_withhold_unstable(struct shard *s, struct slice group_id, offset_result *out)
{
    const struct group *g = group_find(s, group_id);
    for (int32_t i = 0; g && !list_is_empty(&g->pending) && i < out->topics_count; i++) {
        const fetched_topic *t = &out->topics[i];
        const struct image_topic *by_id = image_topic(s->image, t->topic_id);
        for (int32_t j = 0; j < t->partitions_count; j++) {
            fetched_partition *p = &t->partitions[j];
            if (p->error_code != KE_NONE ||
                !offsets_are_pending(g, by_id ? topic_name(by_id) : t->name, p->partition_index))
                continue;
            *p = show_offset(NULL, p->partition_index, NULL);
            p->error_code = KE_UNSTABLE_OFFSET_COMMIT;
        }
    }
}

// ---- delete

int16_t group_delete_offsets(struct shard *s, struct shard_call *call,
                             const struct kp_offset_delete_request *in, struct kp_offset_delete_response *out)
{
    struct group *g = group_find(s, in->group_id);
    if (!g || g->share)
        return KE_GROUP_ID_NOT_FOUND;
    if (g->classic && !group_is_empty(g) && !slice_equal(g->classic->protocol_type, CONSUMER_PROTOCOL_TYPE))
        return KE_NON_EMPTY_GROUP;
    if (former_offsets_are_held(s, in->group_id) || topic_positions_are_held(g))
        return KE_COORDINATOR_LOAD_IN_PROGRESS;
    struct former_offsets former = former_offsets_begin(s, g, CHANGE_OFFSETS_DELETED);
    struct hmap subscribed;
    hmap_init_for_peers(&subscribed, HMAP_SLICE);
    bool known = group_subscribed_topics(g, &subscribed);
    for (int32_t i = 0; i < in->topics_count; i++) {
        struct slice name = in->topics[i].name;
        const struct image_topic *t;
        int16_t topic_error = find_topic(s, call, ACL_READ, name, UUID_ZERO, &t);
        bool in_use = !known || hmap_get(&subscribed, name);
        for (int32_t j = 0; j < in->topics[i].partitions_count; j++) {
            partition_id index = in->topics[i].partitions[j].partition_index;
            int16_t error = partition_error(topic_error, t, index);
            if (error == KE_NONE && in_use)
                error = KE_GROUP_SUBSCRIBED_TO_TOPIC;
            if (error == KE_NONE && drill_offsets_need(g, name, index))
                error = KE_POLICY_VIOLATION;
            const struct committed_offset *o = error == KE_NONE ? stored_offset(g, t, index) : NULL;
            if (o)
                former_offsets_add(&former, topic_id(t), index, o);
            if (o || (error == KE_NONE && offsets_are_pending(g, name, index)))
                offsets_write(g, name, index, NULL);
            out->topics[i].partitions[j].error_code = error;
        }
    }
    hmap_fini(&subscribed);
    former_offsets_report(s, call, in->group_id, &former);
    return KE_NONE;
}
