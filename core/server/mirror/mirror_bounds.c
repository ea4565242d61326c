// SPDX-License-Identifier: Apache-2.0
// Polls where the source's partitions start and end, for the copies that do not fetch.
//
// A poll sends one Metadata request, and then two ListOffsets to each leader. With the answers, the lag of a
// stopped, paused or held copy stays true, and a held one deletes what its source has deleted. Nothing is
// retried: the next poll comes soon.
#include "core/server/mirror/mirror_priv.h"

#include "core/base/mem.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/server/partition/partition_query.h"

#define LEVEL_MS 3000 // for which a poll that has found a copy level holds; polls are closer together

struct polled_partition {
    struct partition_key key;
    struct slice topic;
    broker_id leader;
    leader_epoch epoch;
    struct source_bounds found;
};

struct bounds_poll {
    struct mirror_source *source;
    struct arena arena;
    time_ms began;
    struct broker_request metadata;
    struct hmap partitions; // struct polled_partition by key
    unsigned pending;       // ListOffsets calls
};

struct offsets_call {
    struct broker_request call;
    struct bounds_poll *poll;
    int64_t timestamp;
};

static bool is_polled(const struct mirror_source *s, const struct copy *c)
{
    return c->source == s &&
           (c->state == COPY_IDLE || c->state == COPY_DELAYED || c->state == COPY_LOCATING ||
            (c->state == COPY_HELD && !c->brief) || (c->fetcher && c->fetcher->held_back));
}

void bounds__cancel(struct mirror_source *s)
{
    if (!s->poll)
        return;
    hmap_fini(&s->poll->partitions);
    arena_fini(&s->poll->arena);
    mem_free(s->poll);
    s->poll = NULL;
}

// ---- what the copies learn

static void learn(struct copy *c, struct source_bounds found, time_ms now)
{
    log_offset log_end = partition_snapshot(c->partition).log_end;
    bool continues = !found.recreated && !c->stop && found.end >= log_end;
    found.level_at = continues && found.end == log_end ? now : c->bounds.level_at;
    found.known = true;
    c->bounds = found;
    if (continues && c->state == COPY_HELD && !c->source->keep && found.start > c->start)
        c->start = found.start;
}

static void finish(struct bounds_poll *poll)
{
    struct mirror_source *s = poll->source;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&poll->partitions, &at)) != NULL;) {
        const struct polled_partition *p = slot->value;
        struct copy *c = mirror__find(s->service, p->key.topic_id, p->key.index);
        if (c && is_polled(s, c) && p->found.start >= 0 && p->found.end >= p->found.start)
            learn(c, p->found, poll->began);
    }
    bounds__cancel(s);
}

// ---- ListOffsets

static void build_offsets(struct broker_request *call, void *request, struct arena *arena)
{
    const struct offsets_call *o = LIST_ENTRY(call, struct offsets_call, call);
    struct kp_list_offsets_request *q = request;
    q->replica_id = -1;
    q->topics = arena_alloc(arena, hmap_count(&o->poll->partitions) * sizeof *q->topics);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&o->poll->partitions, &at)) != NULL;) {
        const struct polled_partition *p = slot->value;
        struct kp_list_offsets_request_list_offsets_partition asked = {
            .partition_index = p->key.index, .current_leader_epoch = p->epoch, .timestamp = o->timestamp};
        if (p->leader == call->broker)
            q->topics[q->topics_count++] = (struct kp_list_offsets_request_list_offsets_topic){
                .name = p->topic,
                .partitions = arena_dup(arena, &asked, sizeof asked),
                .partitions_count = 1};
    }
}

static void take_offset(const struct offsets_call *o, struct slice topic,
                        const struct kp_list_offsets_response_list_offsets_partition_response *in)
{
    const struct copy *c = mirror__find_named(o->poll->source->service, topic, in->partition_index);
    struct polled_partition *p = c ? hmap_get(&o->poll->partitions, partition_key_bytes(&c->key)) : NULL;
    if (p && p->leader == o->call.broker && in->error_code == KE_NONE)
        *(o->timestamp == SOURCE_LATEST ? &p->found.end : &p->found.start) = in->offset;
}

static void offsets_done(struct broker_request *call, const struct broker_response *response)
{
    const struct offsets_call *o = LIST_ENTRY(call, struct offsets_call, call);
    const struct kp_list_offsets_response *r = response->message;
    for (int32_t t = 0; r && t < r->topics_count; t++)
        for (int32_t i = 0; i < r->topics[t].partitions_count; i++)
            take_offset(o, r->topics[t].name, &r->topics[t].partitions[i]);
    if (--o->poll->pending == 0)
        finish(o->poll);
}

static void ask(struct bounds_poll *poll, broker_id leader, int64_t timestamp)
{
    struct offsets_call *o = arena_alloc(&poll->arena, sizeof *o);
    *o = (struct offsets_call){.call = {.api = KP_API_LIST_OFFSETS,
                                        .version_min = SOURCE_LIST_OFFSETS_MIN,
                                        .version_max = KP_LIST_OFFSETS_REQUEST_MAX_VERSION,
                                        .broker = leader,
                                        .build = build_offsets,
                                        .done = offsets_done},
                               .poll = poll,
                               .timestamp = timestamp};
    poll->pending++;
    cluster_client_send(poll->source->client, &o->call);
}

// ---- Metadata

static void build_metadata(struct broker_request *call, void *request, struct arena *arena)
{
    source__name_topics(LIST_ENTRY(call, struct bounds_poll, metadata)->source, is_polled, request, arena);
}

static void add_partitions(struct bounds_poll *poll,
                           const struct kp_metadata_response_metadata_response_topic *t, struct hmap *leaders)
{
    struct slice name = arena_dup_slice(&poll->arena, t->name);
    for (int32_t i = 0; t->error_code == KE_NONE && name.len > 0 && i < t->partitions_count; i++) {
        const struct kp_metadata_response_metadata_response_partition *in = &t->partitions[i];
        const struct copy *c = mirror__find_named(poll->source->service, name, in->partition_index);
        if (!c || !is_polled(poll->source, c) || in->leader_id < 0)
            continue;
        struct polled_partition *p = arena_alloc(&poll->arena, sizeof *p);
        *p = (struct polled_partition){
            c->key, name, in->leader_id, in->leader_epoch,
            (struct source_bounds){
                .start = -1, .end = -1, .recreated = source__is_recreated(c, t->topic_id)}};
        (void)hmap_put(&poll->partitions, partition_key_bytes(&p->key), p);
        if (!hmap_put_u64(leaders, (uint64_t)in->leader_id, p)) {
            ask(poll, in->leader_id, SOURCE_EARLIEST);
            ask(poll, in->leader_id, SOURCE_LATEST);
        }
    }
}

static void metadata_done(struct broker_request *call, const struct broker_response *response)
{
    struct bounds_poll *poll = LIST_ENTRY(call, struct bounds_poll, metadata);
    const struct kp_metadata_response *r = response->message;
    struct hmap leaders;
    hmap_init_for_peers(&leaders, HMAP_U64);
    for (int32_t i = 0; r && i < r->topics_count; i++)
        add_partitions(poll, &r->topics[i], &leaders);
    hmap_fini(&leaders);
    if (poll->pending == 0)
        finish(poll);
}

void bounds__poll_for(const struct copy *c)
{
    struct mirror_source *s = c->source;
    if (!s || s->poll || !is_polled(s, c))
        return;
    struct bounds_poll *poll = s->poll = mem_alloc(sizeof *poll);
    *poll = (struct bounds_poll){.source = s,
                                 .began = mirror__now(s->service),
                                 .metadata = {.api = KP_API_METADATA,
                                              .version_min = SOURCE_METADATA_MIN,
                                              .version_max = KP_METADATA_REQUEST_MAX_VERSION,
                                              .broker = CLUSTER_ANY_BROKER,
                                              .build = build_metadata,
                                              .done = metadata_done}};
    arena_init(&poll->arena);
    hmap_init(&poll->partitions, HMAP_SLICE);
    cluster_client_send(s->client, &poll->metadata);
}

// ---- status

void bounds__correct(const struct copy *c, struct mirror_status *status)
{
    const struct source_bounds *b = &c->bounds;
    if (b->known && (c->stop || b->end > status->source_end)) {
        status->source_end = b->end;
        status->lag_records = b->end > status->high_watermark ? b->end - status->high_watermark : 0;
    }
    time_ms since_level = mirror__now(c->service) - b->level_at;
    if (b->level_at > 0 && since_level >= 0 && (status->lag_ms < 0 || since_level < status->lag_ms))
        status->lag_ms = since_level;
    bool hears_nothing = status->phase == MIRROR_PHASE_RETRYING || status->phase == MIRROR_PHASE_PAUSED;
    if (hears_nothing && status->lag_records == 0 && (b->level_at == 0 || since_level > LEVEL_MS))
        status->lag_records = -1;
    if (c->stop && b->known && b->recreated)
        status->lag_records = b->end - b->start;
    else if (c->stop && (!b->known || status->lag_records == 0 || mirror_has_diverged(c->stop)))
        status->lag_records = -1;
}
