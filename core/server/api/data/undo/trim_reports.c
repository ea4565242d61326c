// SPDX-License-Identifier: Apache-2.0
// Finds the trims that an event does not cover yet, and sends them topic by topic.
#include "core/server/api/data/undo/trim_reports.h"

#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/metadata/protection.h"
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/report_history_request.h"
#include "core/security/authorize.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_query.h"
#include "core/server/replica_manager/undo/replica_removed.h"

#define WAIT_MS_MAX 1000

// It outlives the request if the controller is slow.
struct trim_reports {
    struct arena arena; // of the reports
    struct node_loop *loop;
    struct node_timer timer;
    unsigned unanswered;
    void (*done)(void *data); // NULL once it was called
    void *data;
};

struct reporting {
    struct request *rq;
    struct trim_reports *reports; // NULL before the first
    struct slice principal;
    time_ms now;
    struct kp_report_history_request *report; // that is being filled; NULL none
    struct hmap topics;                       // id -> struct trimmed_topic
};

// A request may name a topic or a partition many times.
struct trimmed_topic {
    bool is_kept;
    log_offset reported[]; // for each partition, where its longest trim ends
};

static void stop_waiting(struct trim_reports *r)
{
    void (*done)(void *data) = r->done;
    r->done = NULL;
    if (done != NULL)
        done(r->data);
}

static void timer_cb(struct node_timer *t)
{
    stop_waiting(LIST_ENTRY(t, struct trim_reports, timer));
}

static void send_cb(void *data, int16_t error)
{
    struct trim_reports *r = data;
    if (--r->unanswered > 0)
        return;
    node_timer_stop(r->loop, &r->timer);
    stop_waiting(r);
    arena_fini(&r->arena);
    mem_free(r);
}

static void send_report(struct reporting *s)
{
    struct broker *b = request_broker(s->rq);
    if (s->report == NULL)
        return;
    s->reports->unanswered++;
    b->env.ops->report_history(b, s->rq->loop->loop, s->report, s->reports, send_cb);
    s->report = NULL;
}

// `left` counts the partitions that the report may yet get.
static void add_trim(struct reporting *s, const struct image_topic *t, int32_t left, partition_id index,
                     struct removed_range range)
{
    if (s->reports == NULL) {
        s->reports = mem_zalloc(sizeof *s->reports);
        arena_init(&s->reports->arena);
    }
    struct arena *arena = &s->reports->arena;
    if (s->report == NULL) {
        size_t room = left < REMOVAL_DETAILS_MAX ? (size_t)left : REMOVAL_DETAILS_MAX;
        s->report = arena_alloc(arena, sizeof *s->report);
        *s->report = (struct kp_report_history_request){
            .id = -1,
            .type = slice_str(event_type_name(EVENT_RECORDS_REMOVED)),
            .topic_id = topic_id(t),
            .subject = SLICE_LIT(""),
            .principal = arena_dup_slice(arena, s->principal),
            .details = arena_zalloc(arena, room * sizeof *s->report->details)};
    }
    struct kp_report_history_request_detail *detail = &s->report->details[s->report->details_count++];
    detail->key = SLICE_LIT(REMOVAL_TRIM);
    detail->value = slice_str(arena_printf(arena, "%d %lld %lld %lld", index, (long long)range.from,
                                           (long long)range.to, (long long)s->now));
    if (s->report->details_count == REMOVAL_DETAILS_MAX)
        send_report(s);
}

// What a trim to `offset` would remove; empty if it is refused.
static struct removed_range range_of(struct partition *p, log_offset offset)
{
    struct partition_snapshot now = partition_snapshot(p);
    struct topic_rules *rules = partition_rules(p, &now.log_start);
    log_offset to = offset == -1 ? now.high_watermark : offset;
    bool is_allowed = now.error == KE_NONE && rules->log->cleanup_delete && to <= now.high_watermark;
    topic_rules_unref(rules);
    return (struct removed_range){now.log_start, is_allowed ? to : now.log_start};
}

static struct trimmed_topic *trimmed_topic_of(struct reporting *s, const struct image_topic *t)
{
    const struct image *image = request_image(s->rq);
    struct trimmed_topic *known = hmap_get_uuid(&s->topics, topic_id(t));
    if (known != NULL)
        return known;
    size_t bytes = (size_t)topic_partition_count(t) * sizeof *known->reported;
    known = arena_zalloc(&s->rq->arena, sizeof *known + bytes);
    known->is_kept = authorize_quiet(s->rq->ctx, ACL_DELETE, ACL_TOPIC, topic_name(t)) &&
                     !topic_is_protected(image, topic_name(t)) && removal_is_possible(image, t);
    (void)hmap_put_uuid(&s->topics, topic_id(t), known);
    return known;
}

static void report_topic(struct reporting *s, struct kp_delete_records_request_delete_records_topic *in,
                         int64_t undo_ms)
{
    struct broker *b = request_broker(s->rq);
    const struct image_topic *t = image_topic_named(request_image(s->rq), in->name);
    struct trimmed_topic *trimmed = t != NULL ? trimmed_topic_of(s, t) : NULL;
    if (trimmed == NULL || !trimmed->is_kept)
        return;
    struct removals all = replica_removals_of(&b->env, topic_id(t));
    const struct event *joined = removals_to_join(&all, s->principal, s->now, undo_ms);
    for (int32_t i = 0; i < in->partitions_count; i++) {
        partition_id index = in->partitions[i].partition_index;
        bool exists = index >= 0 && index < topic_partition_count(t);
        struct partition *p = exists ? request_partition(s->rq, topic_id(t), index) : NULL;
        if (p == NULL)
            continue;
        struct removed_range range = range_of(p, in->partitions[i].offset);
        struct removed_ranges covered = {0};
        if (joined != NULL && replica_removed_range_end(&b->env, joined->id, index) < 0)
            covered = removal_of_partition(all.image, joined->id, index).ranges;
        if (range.to <= range.from || removed_ranges_are_open(&covered))
            continue;
        in->partitions[i].offset = range.to;
        if (range.to <= trimmed->reported[index])
            continue;
        trimmed->reported[index] = range.to;
        partition_note_reported_trim(p, (struct reported_trim){range.to, s->now});
        add_trim(s, t, in->partitions_count - i, index, range);
    }
    send_report(s);
    replica_removals_fini(&all);
}

void trim_reports_send(struct request *rq, struct kp_delete_records_request *in, void *data,
                       void (*done)(void *data))
{
    const struct broker_env *env = &request_broker(rq)->env;
    int64_t undo_ms = env->ops != NULL && env->ops->report_history != NULL ? replica_removed_undo_ms(env) : 0;
    struct reporting s = {.rq = rq, .now = node_wall(request_broker(rq)->node)};
    if (undo_ms > 0)
        s.principal = slice_str(arena_printf(&rq->arena, "%.*s:%.*s", SLICE_ARG(rq->ctx->principal_type),
                                             SLICE_ARG(rq->ctx->principal_name)));
    hmap_init(&s.topics, HMAP_UUID);
    for (int32_t i = 0; undo_ms > 0 && i < in->topics_count; i++)
        report_topic(&s, &in->topics[i], undo_ms);
    hmap_fini(&s.topics);
    if (s.reports == NULL) {
        done(data);
        return;
    }
    int32_t wait_ms = in->timeout_ms / 2 < WAIT_MS_MAX ? in->timeout_ms / 2 : WAIT_MS_MAX;
    s.reports->loop = rq->loop->loop;
    s.reports->done = done;
    s.reports->data = data;
    s.reports->timer.fire = timer_cb;
    node_timer_start(rq->loop->loop, &s.reports->timer, wait_ms > 0 ? (uint64_t)wait_ms : 0);
}
