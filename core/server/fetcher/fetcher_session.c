// SPDX-License-Identifier: Apache-2.0
// A fetcher's Fetch requests and responses. Within a session (KIP-227) both name only what changed.
#include "core/server/fetcher/fetcher.h"

#include "core/config/server_config.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/kraft_tags.h"

#define VERSION_MIN 13         // topic ids
#define HIGH_WATERMARK_FROM 18 // the version that carries the follower's high watermark (KIP-1166)
#define REPLICA_STATE_FROM 15  // the version that carries the broker epoch
#define CLOCK_EVERY_US 1000000 // the leader takes a lock for each reading
#define SHORT_WAIT_MS 20 // while a partition is about to return: Kafka's long poll cannot be interrupted

struct fetch_builder {
    struct kp_fetch_request request;                         // so far
    struct kp_fetch_request_fetch_partition *next_partition; // unused room
    struct kp_fetch_request_fetch_partition defaults;        // copying them is faster than setting them
    int32_t *next_forgotten;                                 // unused room
    struct kp_full_partition *full; // those that the disk had no room for; NULL until there is one
    size_t full_count;              // of them
    bool is_pipelined;              // the leader may read on from its cursors
    bool with_high_watermark;       // consumers read here, so the leader should report a new one at once
};

static void add_partition(struct fetch_builder *b, struct followed *e)
{
    struct kp_fetch_request *r = &b->request;
    if (r->topics_count == 0 || !uuid_equal(r->topics[r->topics_count - 1].topic_id, e->key.topic_id)) {
        struct kp_fetch_request_fetch_topic *topic = &r->topics[r->topics_count++];
        kp_fetch_request_fetch_topic_init(topic);
        topic->topic_id = e->key.topic_id;
        topic->partitions = b->next_partition;
    }
    r->topics[r->topics_count - 1].partitions_count++;
    struct kp_fetch_request_fetch_partition *p = b->next_partition++;
    *p = b->defaults;
    p->partition = e->key.index;
    p->current_leader_epoch = e->at.epoch;
    p->fetch_offset = e->state == FOLLOWED_SYNCING ? e->synced.offset : e->at.log_end;
    p->last_fetched_epoch = e->state == FOLLOWED_SYNCING ? e->synced.epoch : e->at.last_epoch;
    if (!b->is_pipelined)
        follower_cursor_reset(&e->cursor, e->fetcher->serial);
    else if (follower_cursor_ask(&e->cursor, e->at.log_end, e->fetcher->serial))
        kp_tag_add_flag(&p->unknown_tags, KP_TAG_READ_ON, &e->fetcher->arena);
    p->log_start_offset = e->saved_start;
    p->partition_max_bytes = e->held ? FETCH_BYTES_HELD : followed__bytes_max(e);
    if (b->with_high_watermark)
        p->high_watermark = e->at.high_watermark;
    // An idle log gets its durability flag with the leader's first answer.
    if (!e->accepted && r->max_wait_ms > SHORT_WAIT_MS)
        r->max_wait_ms = SHORT_WAIT_MS;
}

static void forget_partition(struct fetch_builder *b, const struct followed *e)
{
    struct kp_fetch_request_forgotten_topic *topics = b->request.forgotten_topics_data;
    int32_t *count = &b->request.forgotten_topics_data_count;
    if (*count == 0 || !uuid_equal(topics[*count - 1].topic_id, e->key.topic_id)) {
        struct kp_fetch_request_forgotten_topic *topic = &topics[(*count)++];
        kp_fetch_request_forgotten_topic_init(topic);
        topic->topic_id = e->key.topic_id;
        topic->partitions = b->next_forgotten;
    }
    topics[*count - 1].partitions_count++;
    *b->next_forgotten++ = e->key.index;
}

static void report_full(struct fetch_builder *b, struct followed *e, size_t room)
{
    if (!b->full)
        b->full = arena_alloc(&e->fetcher->arena, room * sizeof *b->full);
    b->full[b->full_count++] = (struct kp_full_partition){e->key.topic_id, e->key.index};
    e->disk_full = false;
}

// A new session names every partition, in the order in which they should be served.
static void mark_all_changed(struct fetcher *f)
{
    LIST_FOR_EACH(node, &f->in_state[FOLLOWED_FETCHING])
    {
        struct followed *e = LIST_ENTRY(node, struct followed, link);
        list_remove(&e->change_link);
        list_add_tail(&f->changed, &e->change_link);
    }
}

static void add_changes(struct fetcher *f, struct fetch_builder *b)
{
    size_t room = 0;
    LIST_FOR_EACH(node, &f->changed)
    {
        room++;
    }
    b->request.topics = arena_alloc(&f->arena, room * sizeof *b->request.topics);
    b->request.forgotten_topics_data =
        arena_alloc(&f->arena, room * sizeof *b->request.forgotten_topics_data);
    b->next_partition = arena_alloc(&f->arena, room * sizeof *b->next_partition);
    b->next_forgotten = arena_alloc(&f->arena, room * sizeof *b->next_forgotten);
    while (!list_is_empty(&f->changed)) {
        struct followed *e = LIST_ENTRY(list_pop(&f->changed), struct followed, change_link);
        if (followed__is_fetched(e) && e->disk_full)
            report_full(b, e, room);
        if (followed__is_fetched(e))
            add_partition(b, e);
        else if (e->in_session && f->session_epoch > 0)
            forget_partition(b, e);
        e->in_session = followed__is_fetched(e);
        if (e->state == FOLLOWED_REMOVED)
            followed__free(e);
    }
}

static void fill_header(const struct fetcher *f, struct kp_fetch_request *r, int16_t version)
{
    const struct server_config *c = f->broker->config;
    kp_fetch_request_init(r);
    if (version >= REPLICA_STATE_FROM) {
        r->replica_state.replica_id = c->id;
        r->replica_state.replica_epoch = atomic_load(&f->broker->epoch);
    } else {
        r->replica_id = c->id;
    }
    bool rests =
        f->was_empty && f->session_epoch > 0 && list_is_empty(&f->changed) && list_is_empty(&f->throttled);
    r->max_wait_ms = rests ? f->idle_wait_ms : c->replica_fetch_wait_ms_max;
    if ((f->was_slow || f->probes || f->catch_up.holds || fetcher__has(f, FOLLOWED_ON_DISK) ||
         fetcher__has(f, FOLLOWED_THROTTLED)) &&
        r->max_wait_ms > SHORT_WAIT_MS)
        r->max_wait_ms = SHORT_WAIT_MS;
    r->min_bytes = c->replica_fetch_min_bytes;
    r->max_bytes = f->kind == FETCHER_CATCH_UP ? f->catch_up.bytes_max : c->replica_fetch_response_max_bytes;
    if (f->catch_up.holds && !f->catch_up.is_turn_of_held) // they can have the time that a throttle leaves
        r->max_wait_ms = 0;
    r->session_id = f->session_id;
    r->session_epoch = f->session_epoch;
}

// The leader applies retention only as far as another node's clock has come.
static void add_clock(struct fetcher *f, struct kp_fetch_request *r)
{
    mono_us now = node_now(f->loop);
    if (now < f->clock_due && f->session_epoch > 0)
        return;
    kp_tag_add_wall_clock(&r->unknown_tags, node_wall(f->broker->node), &f->arena);
    f->clock_due = now + CLOCK_EVERY_US;
}

void fetcher__send_fetch(struct fetcher *f, struct kp_pipeline_request pipeline)
{
    int16_t version = peer_line_version(&f->line, KP_API_FETCH, VERSION_MIN, KP_FETCH_REQUEST_MAX_VERSION);
    if (version < 0) {
        fetcher__back_off(f, "it does not serve Fetch with topic ids");
        return;
    }
    pipeline.serial = ++f->serial;
    struct fetch_builder b = {.is_pipelined = pipeline.depth > 1,
                              .with_high_watermark =
                                  version >= HIGH_WATERMARK_FROM && f->broker->settings.rack_aware_reads};
    kp_fetch_request_fetch_partition_init(&b.defaults);
    fill_header(f, &b.request, version);
    if (f->session_epoch == 0)
        mark_all_changed(f);
    add_changes(f, &b);
    if (!f->stock_leader)
        kp_tag_add_pipeline_request(&b.request.unknown_tags, &pipeline, &f->arena);
    if (b.full)
        kp_tag_add_full_partitions(&b.request.unknown_tags, b.full, b.full_count, &f->arena);
    add_clock(f, &b.request);
    struct rope body;
    rope_init(&body);
    int err = kp_fetch_request_encode(&b.request, &body, version);
    MUST(err == 0);
    f->pending.wait_ms = b.request.max_wait_ms;
    f->pending.plan = pipeline;
    f->pending.begins_session = f->session_epoch == 0;
    if (f->session_epoch > 0)
        f->session_epoch = (f->session_epoch % INT32_MAX) + 1;
    fetcher__send(f, KP_API_FETCH, version, &body);
}

static void act_on_answer(struct followed *e, const struct kp_fetch_response_partition_data *p)
{
    struct fetcher *f = e->fetcher;
    e->accepted |= p->error_code == KE_NONE;
    struct follower_response response = {.error = p->error_code,
                                         .high_watermark = p->high_watermark,
                                         .log_start = p->log_start_offset,
                                         .diverging_epoch = p->diverging_epoch.epoch,
                                         .diverging_end = p->diverging_epoch.end_offset,
                                         .records = p->records.bytes,
                                         .stock_leader = f->stock_leader};
    struct kp_purged purged = kp_tag_get_purged(&p->unknown_tags);
    response.purged_below = purged.below;
    response.purge_count = purged.count;
    response.reach = kp_tag_get_reach(&p->unknown_tags);
    response.segment_age_ms = kp_tag_get_segment_age(&p->unknown_tags);
    response.epoch_limit = kp_tag_get_epoch_limit(&p->unknown_tags);
    struct errmsg why;
    why.text[0] = '\0';
    struct follower_action action = follower_on_fetch(&e->at, &response, &why);
    follower_check_reach(&e->at, &response, &action);
    follower_check_purged(&e->source, &e->at, &response, &action);
    // A truncation ignores the log start and high watermark, which the leader sends once in a session.
    if (action.step == FOLLOWER_TRUNCATE)
        f->session_epoch = 0;
    followed__act(e, &action, &why);
}

// In a pipeline, anything but a whole append has the leader start anew. Returns whether the answer was used.
static bool read_partition(struct fetcher *f, uint64_t serial, struct uuid topic_id,
                           const struct kp_fetch_response_partition_data *p)
{
    struct followed *e = fetcher__find(f, topic_id, p->partition_index);
    if (!e || !followed__is_fetched(e) || follower_cursor_is_newer(&e->cursor, serial))
        return false;
    if (!fetcher__is_pipelined(f)) {
        follower_cursor_reset(&e->cursor, serial);
        act_on_answer(e, p);
        return true;
    }
    struct kp_span span = kp_tag_get_span(&p->unknown_tags);
    bool applies = follower_cursor_take(&e->cursor, span, e->at.log_end, p->error_code != KE_NONE);
    if (applies)
        act_on_answer(e, p);
    if (followed__is_fetched(e) && !follower_cursor_is_at(&e->cursor, e->at.log_end))
        followed__resume(e);
    return applies;
}

// Returns the bytes of records that were dropped.
static size_t read_partitions(struct fetcher *f, uint64_t serial, const struct kp_fetch_response *r)
{
    size_t dropped = 0;
    for (const struct kp_fetch_response_fetchable_topic_response *t = r->responses;
         t < r->responses + r->responses_count; t++)
        for (int32_t i = 0; i < t->partitions_count; i++)
            if (!read_partition(f, serial, t->topic_id, &t->partitions[i]))
                dropped += t->partitions[i].records.bytes.len;
    return dropped;
}

// All the later fetches of a pipeline are refused too, and count as one failure.
static void read_refusal(struct fetcher *f, int16_t error)
{
    bool is_news = !fetcher__is_pipelined(f) || f->session_epoch > 0;
    if (error == KE_FETCH_SESSION_ID_NOT_FOUND)
        f->session_id = 0;
    f->session_epoch = 0;
    if (is_news)
        fetcher__back_off(f, kafka_error_name(error));
}

static size_t record_bytes(const struct kp_fetch_response *r)
{
    size_t bytes = 0;
    for (int32_t t = 0; t < r->responses_count; t++)
        for (int32_t i = 0; i < r->responses[t].partitions_count; i++)
            bytes += r->responses[t].partitions[i].records.bytes.len;
    return bytes;
}

int fetcher__read_fetch(struct fetcher *f, struct kp_reader *body)
{
    struct kp_fetch_response response;
    kp_fetch_response_init(&response);
    if (kp_fetch_response_decode(&response, body, f->pending.version) != 0)
        return ERR_MALFORMED;
    if (response.error_code != KE_NONE) {
        read_refusal(f, response.error_code);
        return 0;
    }
    struct kp_pipeline_response pipeline = {.serial = f->serial};
    bool can_pipeline = kp_tag_get_pipeline_response(&response.unknown_tags, &pipeline);
    if (fetcher__is_pipelined(f) && !can_pipeline)
        return ERR_MALFORMED;
    if (fetcher__is_pipelined(f)) {
        f->response.took = pipeline_transit_us(&pipeline, node_now(f->loop));
        f->response.wait_us = 0;
    }
    f->failures = 0;
    f->was_empty = response.responses_count == 0;
    f->session_id = response.session_id;
    if (f->pending.begins_session || response.session_id == 0)
        f->session_epoch = response.session_id == 0 ? 0 : 1;
    size_t bytes = record_bytes(&response);
    f->response.record_bytes = bytes;
    f->response.is_filler = fetcher__is_pipelined(f) && bytes == 0 && pipeline.unread_bytes > 0;
    fetcher__review_catch_up(f, bytes);
    bool kinds_changed = fetcher__review_bulk(f, &response);
    mono_us began = node_clock(f->broker->node);
    size_t dropped = read_partitions(f, pipeline.serial, &response);
    fetcher__review_appends(f, bytes, node_clock(f->broker->node) - began);
    if (can_pipeline)
        pipeline_follower_answered(&f->pipeline, &pipeline, bytes, dropped, node_now(f->loop));
    f->pending.outdated |= pipeline_follower_must_report(&f->pipeline, &f->pending.plan);
    if (fetcher__is_jammed(f))
        fetcher__mark_stale(f);
    else if (kinds_changed)
        fetcher__find_misplaced(f);
    return 0;
}
