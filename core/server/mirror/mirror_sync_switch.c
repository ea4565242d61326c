// SPDX-License-Identifier: Apache-2.0
// Reads the ends of both clusters' partitions, by which switches go on, and commits the cuts of a failback.
#include "core/protocol/gen/describe_mirrors_request.h"
#include "core/protocol/gen/describe_mirrors_response.h"
#include "core/protocol/gen/list_offsets_request.h"
#include "core/protocol/gen/list_offsets_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/replica_rules/mirror/log_comparison.h"
#include "core/server/mirror/mirror_sync_priv.h"

#define CUTS_MAX 4000       // of one commit
#define MARKERS_US 10000000 // for a transaction that has timed out to get its markers
#define LATEST (-1)         // the timestamp that asks for the high watermark

// ---- the leaders here

static void take_led_partitions(struct sync_task *t, broker_id broker, const mirror_topic_report *in)
{
    const struct sync_topic *topic = hmap_get(&t->round.by_name, in->name);
    if (!topic || !uuid_equal(in->topic_id, topic->local.id))
        return;
    for (int32_t i = 0; i < in->partitions_count; i++) {
        const mirror_partition_report *from = &in->partitions[i];
        struct sync_partition *p = sync__partition(topic, from->partition_index);
        if (!p || from->leader_id != broker ||
            image_partition(t->round.image, in->topic_id, from->partition_index)->leader != broker)
            continue;
        p->state = arena_dup_slice(&t->round.arena, from->state);
        p->high_watermark = from->high_watermark;
        p->log_start = from->log_start;
        p->log_end = from->log_end;
        p->open_transaction = from->transactions_count > 0;
        sync__note_progress(t, topic, from);
    }
}

static void take_status(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_describe_mirrors_response *in = response;
    broker_id broker = *(const broker_id *)data;
    if (in->error_code != KE_NONE)
        sync__fail(t, "cannot ask broker %d for its partitions: %s", broker,
                   sync__error(t, in->error_code, in->error_message));
    for (int32_t i = 0; i < in->mirrors_count; i++)
        for (int32_t j = 0; j < in->mirrors[i].topics_count; j++)
            take_led_partitions(t, broker, &in->mirrors[i].topics[j]);
}

static bool has_cut_due(const struct sync_round *r)
{
    for (size_t i = 0; r->waiting && i < r->topics_count; i++)
        for (int32_t j = 0; r->topics[i]->local.waiting > 0 && j < r->topics[i]->local.partitions; j++)
            if (r->topics[i]->partitions[j].waiting && r->topics[i]->partitions[j].source_fork >= 0)
                return true;
    return false;
}

void sync__read_status(struct sync_task *t)
{
    static const struct sync_api api = {
        .what = "ask a broker here for its partitions", .key = KP_API_DESCRIBE_MIRRORS, .take = take_status};
    struct sync_round *r = &t->round;
    if (r->sw.phase == SWITCH_REWINDING) {
        sync__mark_discarded(t);
        return;
    }
    bool needed = r->sw.phase <= SWITCH_READY || (r->thorough && t->groups) || has_cut_due(r);
    if (!needed || t->state == MIRROR_PROMOTED)
        return;
    const struct kp_describe_mirrors_request q = {.name = r->mirror.name};
    for (const struct image_broker *b = NULL; (b = image_broker_next(r->image, b));)
        if (image_set_count(r->image, IMAGE_SET_LEADER, b->id) > 0)
            sync__send(t, t->local, b->id, &api, &q, arena_dup(&r->arena, &b->id, sizeof b->id));
}

// ---- a failback's cuts

// A partition that waits begins no transaction, so one that has outlived every timeout has no coordinator.
static bool has_outlived_transactions(const struct sync_task *t)
{
    struct config_chain chain = {.file = t->home->broker->settings.config};
    int64_t limit_ms = config_resolve_long(&chain, CONFIG_KIND_BROKER, "transaction.max.timeout.ms");
    return t->round.started - t->cuts_due_since >= (mono_us)limit_ms * 1000 + MARKERS_US;
}

// The coordinator would acknowledge a commit after the cut too, but the tail would lack its marker.
static bool is_ready_for_cut(struct sync_task *t, const struct sync_topic *topic, int32_t index)
{
    const struct sync_partition *p = &topic->partitions[index];
    if (!p->waiting || p->source_fork < 0 || !slice_equal_str(p->state, "waiting"))
        return false;
    if (!p->open_transaction || has_outlived_transactions(t))
        return true;
    sync__note(t,
               "partition " SLICE_FMT "-%d is cut once its open transactions have ended; see "
               "'kraft-admin txn list'",
               SLICE_ARG(topic->name), index);
    return false;
}

static void take_fetch(struct sync_task *t, void *data, const void *response, int16_t version)
{
    log_comparison_take(t->round.comparison, response);
}

static void fail_fetch(struct sync_task *t, const char *why)
{
    log_comparison_fail(t->round.comparison, why);
}

static void take_search(struct sync_task *t, const struct log_search *s)
{
    struct slice name = topic_name(image_topic(t->round.image, s->topic[OLD_SOURCE]));
    struct sync_partition *p = sync__partition(hmap_get(&t->round.by_name, name), s->index);
    p->compared = !s->failure;
    if (s->failure)
        sync__note(t, "partition " SLICE_FMT "-%d is cut once it has been compared: %s", SLICE_ARG(name),
                   s->index, s->failure);
    else
        p->source_fork = s->cut;
}

static void compare_further(struct sync_task *t)
{
    static const struct sync_api api = {.key = KP_API_FETCH,
                                        .version_min = LOG_COMPARISON_FETCH_VERSION,
                                        .version_max = LOG_COMPARISON_FETCH_VERSION,
                                        .take = take_fetch,
                                        .fail = fail_fetch};
    struct log_comparison *c = t->round.comparison;
    if (log_comparison_next(c)) {
        struct kp_fetch_request q;
        kp_fetch_request_init(&q);
        arena_reset(&t->batch);
        log_comparison_build(c, &q, &t->batch);
        // Here it reads as a repair does, which needs no right to the topic and goes beyond the high
        // watermark.
        if (c->side == OLD_SOURCE)
            kp_tag_add_repair(&q.unknown_tags, KP_REPAIR_VERIFIED, &t->batch);
        else
            kp_tag_add_flag(&q.unknown_tags, KP_TAG_MIRROR, &t->batch);
        sync__send(t, c->side == OLD_SOURCE ? t->local : t->source, c->leader, &api, &q, NULL);
        t->next = compare_further;
        return;
    }
    for (size_t i = 0; i < c->count; i++)
        take_search(t, &c->searches[i]);
}

// A site that was restored repeats its leader epochs, so only its batches show where its own records begin.
void sync__compare_logs(struct sync_task *t)
{
    struct sync_round *r = &t->round;
    if (!has_cut_due(r)) {
        t->cuts_due_since = 0;
        return;
    }
    if (t->cuts_due_since == 0)
        t->cuts_due_since = r->started;
    size_t room = 0, count = 0;
    for (size_t i = 0; i < r->topics_count; i++)
        room += (size_t)r->topics[i]->local.waiting;
    struct log_search *searches = SYNC_ARRAY(&r->arena, searches, room);
    for (size_t i = 0; r->sw.phase != SWITCH_REWINDING && i < r->topics_count; i++) {
        const struct sync_topic *topic = r->topics[i];
        for (int32_t j = 0; topic->local.waiting > 0 && j < topic->local.partitions; j++) {
            const struct sync_partition *p = &topic->partitions[j];
            if (!is_ready_for_cut(t, topic, j))
                continue;
            struct mirror_history own = mirrored_partition_in(r->image, topic->local.id, j).history;
            searches[count++] = (struct log_search){
                .topic = {topic->local.id, topic->source.id},
                .leader = {image_partition(r->image, topic->local.id, j)->leader, p->source_leader},
                .index = j,
                .copied = copied_range_of(&own, p->source_history, p->copied_epoch),
                .start = p->log_start,
                .end = p->log_end};
        }
    }
    r->comparison = log_comparison_new(searches, count, &r->arena);
    compare_further(t);
}

static void add_cuts(struct sync_task *t, const struct sync_topic *topic, int32_t *room,
                     struct kp_commit_mirror_request_topic *out)
{
    *out = (struct kp_commit_mirror_request_topic){.name = topic->name,
                                                   .topic_id = topic->local.id,
                                                   .source_topic_id = topic->local.source_id,
                                                   .partitions = topic->local.partitions};
    out->cuts = SYNC_ARRAY(&t->batch, out->cuts, topic->local.waiting);
    for (int32_t i = 0; i<topic->local.partitions && * room> 0; i++) {
        const struct sync_partition *p = &topic->partitions[i];
        if (!p->compared || (t->round.lowering_failed && sync_partition_has_tail(p)))
            continue;
        out->cuts[out->cuts_count++] = (struct kp_commit_mirror_request_cut){
            .partition_index = i,
            .offset = p->source_fork,
            .followed_epoch = mirror_history_last(p->source_history).epoch,
            .history = mirror_history_text(p->source_history, &t->batch)};
        --*room;
    }
}

void sync__cut(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    if (!r->waiting || r->sw.phase == SWITCH_REWINDING)
        return;
    arena_reset(&t->batch);
    struct kp_commit_mirror_request commit = {0};
    commit.topics = SYNC_ARRAY(&t->batch, commit.topics, r->topics_count);
    int32_t room = CUTS_MAX;
    for (size_t i = 0; i < r->topics_count; i++) {
        const struct sync_topic *topic = r->topics[i];
        if (topic->local.waiting == 0 || topic->source.partitions == 0 || sync_topic_is_recreated(topic))
            continue;
        if (!topic->source.from_here)
            sync__note(t,
                       "topic " SLICE_FMT ": the source's mirror of it is deleted, so the cut is unknown; "
                       "promote by force, or save its records and delete the topic to copy it anew",
                       SLICE_ARG(topic->name));
        else if (!topic->source.mirrors && topic->source.partitions < topic->local.partitions)
            sync__note(t, "topic " SLICE_FMT ": add partitions at the source until it has %d",
                       SLICE_ARG(topic->name), topic->local.partitions);
        add_cuts(t, topic, &room, &commit.topics[commit.topics_count]);
        commit.topics_count += commit.topics[commit.topics_count].cuts_count > 0;
    }
    if (commit.topics_count > 0)
        sync__commit(t, &commit);
}

// ---- the source's ends

static bool is_compared(const struct sync_task *t, const struct sync_topic *topic, int32_t index)
{
    const struct mirror_switch *s = &t->round.sw;
    if (topic->source.partitions == 0)
        return false;
    if (topic->local.promoted)
        return !topic->source.mirrors || topic->source.relays;
    return topic->local.ours && s->phase <= SWITCH_READY && mirror_switch_covers(s, topic->name);
}

static struct kp_list_offsets_request ends_request(struct sync_task *t, broker_id broker,
                                                   sync_choice *is_wanted)
{
    const struct sync_round *r = &t->round;
    struct kp_list_offsets_request q = {.replica_id = -1,
                                        .topics = SYNC_ARRAY(&t->batch, q.topics, r->topics_count)};
    for (size_t i = 0; i < r->topics_count; i++) {
        const struct sync_topic *topic = r->topics[i];
        struct kp_list_offsets_request_list_offsets_topic to = {.name = topic->name};
        for (int32_t j = 0; j < topic->watched; j++) {
            if (topic->partitions[j].source_leader != broker || !is_wanted(t, topic, j))
                continue;
            if (to.partitions_count == 0)
                to.partitions = SYNC_ARRAY(&t->batch, to.partitions, topic->watched - j);
            to.partitions[to.partitions_count++] = (struct kp_list_offsets_request_list_offsets_partition){
                .partition_index = j, .current_leader_epoch = -1, .timestamp = LATEST};
        }
        if (to.partitions_count > 0)
            q.topics[q.topics_count++] = to;
    }
    return q;
}

static void take_ends(struct sync_task *t, void *data, const void *response, int16_t version)
{
    const struct kp_list_offsets_response *in = response;
    for (int32_t i = 0; i < in->topics_count; i++) {
        const struct sync_topic *topic = hmap_get(&t->round.by_name, in->topics[i].name);
        for (int32_t j = 0; j < in->topics[i].partitions_count; j++) {
            const struct kp_list_offsets_response_list_offsets_partition_response *from =
                &in->topics[i].partitions[j];
            struct sync_partition *p = sync__watched_partition(topic, from->partition_index);
            if (p && from->error_code == KE_NONE && p->source_leader == *(const broker_id *)data)
                p->source_end = from->offset;
        }
    }
}

void sync__read_ends(struct sync_task *t, sync_choice *is_wanted)
{
    static const struct sync_api api = {.what = "read the source's end offsets",
                                        .key = KP_API_LIST_OFFSETS,
                                        .version_min = 2,
                                        .version_max = 7,
                                        .take = take_ends};
    const struct sync_round *r = &t->round;
    for (size_t i = 0; i < r->topics_count; i++)
        for (int32_t j = 0; j < r->topics[i]->watched; j++)
            r->topics[i]->partitions[j].source_end = -1;
    arena_reset(&t->batch);
    for (size_t i = 0; i < r->brokers_count; i++) {
        struct kp_list_offsets_request q = ends_request(t, r->brokers[i], is_wanted);
        if (q.topics_count > 0)
            sync__send(t, t->source, r->brokers[i], &api, &q, &r->brokers[i]);
    }
}

void sync__compare_ends(struct sync_task *t)
{
    sync__read_ends(t, is_compared);
    t->next = sync__step;
}
