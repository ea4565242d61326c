// SPDX-License-Identifier: Apache-2.0
// DescribeReplicas and DescribeMovePlan: the input of the planner, and the progress of the plan.
#include "core/controller/best_log.h"
#include "core/controller/broker_load.h"
#include "core/controller/controller_defaults.h"
#include "core/controller/default_factor.h"
#include "core/controller/moves/drain.h"
#include "core/controller/loss/lost_logs.h"
#include "core/controller/moves/move_room.h"
#include "core/controller/moves/move_stalls.h"
#include "core/controller/moves/plan_runner.h"
#include "core/controller/moves/reassignment.h"
#include "core/controller/restart_risk.h"
#include "core/metadata/demotion.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/release.h"
#include "core/protocol/gen/describe_move_plan_request.h"
#include "core/protocol/gen/describe_move_plan_response.h"
#include "core/protocol/gen/describe_replicas_request.h"
#include "core/protocol/gen/describe_replicas_response.h"

#define DIVERSIONS_MAX 100 // in a response
#define OTHERS_MAX 1000    // the same
#define NOT_GAINING "the copy is not gaining on the leader; "

static struct kp_describe_replicas_response_broker describe_broker(struct controller *c,
                                                                   const struct image_broker *b)
{
    const struct controller_session *session = controller_session_of(c->sessions, b->id, b->epoch);
    const struct last_removal *last = &session->last_removal;
    enum fence_reason fence = b->fenced ? (enum fence_reason)b->fence_reason : last->fence_reason;
    const struct broker_load *load = broker_load_of(c->sessions, b);
    return (struct kp_describe_replicas_response_broker){
        .broker_id = b->id,
        .broker_epoch = b->epoch,
        .capacity = load ? load->capacity : 0,
        .rack = arena_dup_slice(c->arena, b->rack),
        .fenced = b->fenced,
        .stopping = b->in_controlled_shutdown,
        .drained = drain__marked(c->image, b->id),
        .accepts_replicas = !drain__why_closed(c->image, b->id),
        .keeps_less = controller_defaults_keep_less(c->image, b),
        .demotion = broker_is_demoted(c->image, b->id)
                        ? slice_str(demotion_state_name(demotion_of(c->image, b->id).state))
                        : SLICE_NULL,
        .steady_min_isr = !broker_runs_kafka(b),
        .heartbeat_age_ms = (int64_t)(c->now - session->heard) / 1000,
        .fence_reason = fence != FENCE_NONE ? slice_str(fence_reason_name(fence)) : SLICE_NULL};
}

static void describe_brokers(struct controller *c, struct kp_describe_replicas_response *out)
{
    out->brokers = arena_alloc(c->arena, (size_t)image_broker_count(c->image) * sizeof *out->brokers + 1);
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;)
        out->brokers[out->brokers_count++] = describe_broker(c, b);
}

static void describe_removals(struct controller *c, const struct image_topic *t,
                              const struct image_partition *p,
                              struct kp_describe_replicas_response_partition *out)
{
    out->removals = arena_alloc(c->arena, (size_t)p->replicas_count * sizeof *out->removals);
    for (const broker_id *id = partition_replicas(p); id < partition_replicas(p) + p->replicas_count; id++) {
        if (partition_in_isr(p, *id))
            continue;
        struct last_removal last =
            forced_removals_find(&c->sessions->removals, topic_id(t), out->partition_index, *id);
        out->removals[out->removals_count++] = (struct kp_describe_replicas_response_removal){
            .broker_id = *id,
            .spare = restart_replica_is_spare(c->image, p, *id),
            .reason = last.reason != FORCED_NONE ? slice_str(forced_removal_name(last.reason)) : SLICE_NULL,
            .age_ms = last.reason != FORCED_NONE ? (int64_t)(c->now - last.at) / 1000 : -1};
    }
}

static void describe_partition(struct controller *c, const struct image_topic *t,
                               struct kp_describe_replicas_response_partition *out)
{
    const struct image_partition *p = topic_partition(t, out->partition_index);
    int32_t suspects = p->leader == LEADER_NONE || p->isr_count < p->replicas_count ? p->replicas_count : 0;
    struct broker_list offline = broker_list_create(c->arena, suspects),
                       lost = broker_list_create(c->arena, suspects);
    for (int32_t i = 0; i < suspects; i++) {
        const struct image_broker *b = image_broker(c->image, partition_replicas(p)[i]);
        if (b && p->leader == LEADER_NONE && lost_log(c->image, t, out->partition_index, b->id))
            lost.ids[lost.count++] = b->id;
        else if (b && !image_broker_dir_online(b, partition_directory_of(p, b->id)))
            offline.ids[offline.count++] = b->id;
    }
    if (suspects > 0)
        describe_removals(c, t, p, out);
    out->leader = p->leader;
    out->uncounted = min_isr_uncounted_of(c->image, p);
    out->traffic = broker_load_traffic(c, t, out->partition_index);
    BROKER_LIST_STORE(out, replicas, broker_list_copy(c->arena, PARTITION_LIST(p, replicas)));
    BROKER_LIST_STORE(out, isr, broker_list_copy(c->arena, PARTITION_LIST(p, isr)));
    BROKER_LIST_STORE(out, adding, broker_list_copy(c->arena, PARTITION_LIST(p, adding)));
    BROKER_LIST_STORE(out, removing, broker_list_copy(c->arena, PARTITION_LIST(p, removing)));
    BROKER_LIST_STORE(
        out, eligible,
        broker_list_copy(c->arena, p->elr_count > 0 ? PARTITION_LIST(p, elr) : PARTITION_LIST(p, last_elr)));
    BROKER_LIST_STORE(out, offline, offline);
    BROKER_LIST_STORE(out, lost, lost);
    if (p->leader == LEADER_NONE) {
        struct partition_change b;
        partition_change__init(&b, c, t, out->partition_index, p);
        out->waits_for = slice_str(best_log_waits_for(&b));
    }
}

static void describe_topic(struct controller *c, const struct image_topic *t, broker_id holder,
                           struct kp_describe_replicas_response *response)
{
    struct kp_describe_replicas_response_topic out = {.name = arena_dup_slice(c->arena, topic_name(t)),
                                                      .topic_id = topic_id(t),
                                                      .follows_cluster =
                                                          topic_follows_cluster(c->image, topic_id(t))};
    int32_t configured = controller__min_isr(c, t);
    out.partitions = arena_alloc(c->arena, (size_t)topic_partition_count(t) * sizeof *out.partitions + 1);
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        const struct image_partition *p = topic_partition(t, i);
        if (!p || (holder >= 0 && !partition_has_replica(p, holder)))
            continue;
        out.partitions[out.partitions_count] =
            (struct kp_describe_replicas_response_partition){.partition_index = i};
        describe_partition(c, t, &out.partitions[out.partitions_count++]);
        int32_t asked = min_isr_asked(configured, p->replicas_count - min_isr_uncounted_of(c->image, p));
        out.min_insync_replicas = asked > out.min_insync_replicas ? asked : out.min_insync_replicas;
    }
    if (out.partitions_count > 0)
        response->topics[response->topics_count++] = out;
}

static void describe_page(struct controller *c, const struct image_topic *first,
                          const struct kp_describe_replicas_request *in,
                          struct kp_describe_replicas_response *out)
{
    const struct image_topic *end = first;
    size_t topics = 0;
    for (int64_t left = in->page_size > 0 ? in->page_size : INT64_MAX; end && left > 0; topics++) {
        left -= topic_partition_count(end);
        end = image_topic_next(c->image, end);
    }
    out->topics = arena_alloc(c->arena, (topics + 1) * sizeof *out->topics);
    for (const struct image_topic *t = first; t != end; t = image_topic_next(c->image, t))
        describe_topic(c, t, in->broker_id, out);
    out->next_topic = end ? topic_id(end) : UUID_ZERO;
}

void controller_describe_replicas(struct controller *c, const struct kp_describe_replicas_request *in,
                                  struct kp_describe_replicas_response *out, struct record_list *records)
{
    kp_describe_replicas_response_init(out);
    bool continues = !uuid_is_zero(in->from_topic);
    if (!continues)
        describe_brokers(c, out);
    if (!slice_is_null(in->topic)) {
        const struct image_topic *t = image_topic_named(c->image, in->topic);
        out->topics = arena_alloc(c->arena, sizeof *out->topics);
        if (t)
            describe_topic(c, t, in->broker_id, out);
        else
            out->error_code = KE_UNKNOWN_TOPIC_OR_PARTITION;
        return;
    }
    const struct image_topic *first =
        continues ? image_topic(c->image, in->from_topic) : image_topic_next(c->image, NULL);
    if (continues && !first)
        out->error_code = KE_UNKNOWN_TOPIC_ID;
    else if (in->broker_id < 0 || image_set_count(c->image, IMAGE_SET_REPLICA, in->broker_id) > 0)
        describe_page(c, first, in, out);
}

static const char *why_stuck(struct controller *c, const struct plan_move *m, const struct image_partition *p,
                             enum move_limit limit)
{
    const char *obstacle = plan_move_obstacle(c, m, p);
    if (obstacle || !move_is_stalled(c, m->topic, m->index))
        return obstacle;
    if (limit != MOVE_LIMIT_CONFIGS)
        return NOT_GAINING "raise the limit with 'kraft-admin rebalance --resume --throttle RATE'";
    if (throttle_rate_of_configs(c->image, m, c->arena) < INT64_MAX)
        return NOT_GAINING "raise the brokers' leader. and follower.replication.throttled.rate";
    return NOT_GAINING "check the disks and the network of both brokers";
}

static struct kp_describe_move_plan_response_move
describe_move(struct controller *c, const struct plan_move *m, bool running, const char *obstacle)
{
    struct kp_describe_move_plan_response_move out = {
        .topic = arena_dup_slice(c->arena, topic_name(image_topic(c->image, m->topic))),
        .partition_index = m->index,
        .size = m->size,
        .leader = image_partition(c->image, m->topic, m->index)->leader,
        .running = running,
        .blocked_by = slice_str(obstacle)};
    BROKER_LIST_STORE(&out, from, m->from);
    BROKER_LIST_STORE(&out, to, m->to);
    return out;
}

// Lists running moves, or pending moves that are blocked, until the response has `limit`.
static void describe_moves(struct controller *c, struct plan_moves moves, bool running, int32_t limit,
                           struct kp_describe_move_plan_response *response)
{
    struct plan plan = plan_read(c->image);
    for (const struct plan_move *m = moves.items;
         m < moves.items + moves.count && response->moves_count < limit; m++) {
        const struct image_partition *p = image_partition(c->image, m->topic, m->index);
        if (!p)
            continue;
        const char *why =
            running ? why_stuck(c, m, p, throttle_limit_of(&plan, m)) : plan_move_obstacle(c, m, p);
        if (running || why)
            response->moves[response->moves_count++] = describe_move(c, m, running, why);
    }
}

// A reassignment that was cancelled lasts until its new replicas are dropped, but it moves nothing.
static void describe_others(struct controller *c, struct kp_describe_move_plan_response *response)
{
    for (struct image_walk w = {0}; image_walk_reassigning(c->image, &w);) {
        struct plan_move planned, m = {.topic = topic_id(w.topic),
                                       .index = w.index,
                                       .from = reassignment__original(c->arena, w.partition),
                                       .to = reassignment__target(c->arena, w.partition)};
        bool is_cancelled = m.from.count == m.to.count && plan_move_copies(&m) == 0;
        if (is_cancelled ||
            (plan_find_running(c->image, m.topic, m.index, c->arena, &planned) &&
             plan_heads_for(c, w.partition, planned.to)) ||
            ++response->others_total > OTHERS_MAX)
            continue;
        m.size = move_room_size(c, m.topic, m.index);
        int64_t rate = throttle_rate_of_configs(c->image, &m, c->arena);
        struct kp_describe_move_plan_response_move *out = &response->moves[response->moves_count++];
        *out = describe_move(c, &m, true, why_stuck(c, &m, w.partition, MOVE_LIMIT_CONFIGS));
        out->is_other = true;
        out->throttle = rate < INT64_MAX ? rate : -1;
    }
}

// A controller of release 0.3.0 leaves those of an earlier plan in place.
static void describe_diversions(struct controller *c, struct kp_describe_move_plan_response *out)
{
    const struct image_config *stored = private_state_section(c->image, PRIVATE_PLAN_DIVERTED);
    out->diversions = arena_zalloc(c->arena, DIVERSIONS_MAX * sizeof *out->diversions);
    for (int32_t i = 0; i < stored->entries_count && out->diversions_count < DIVERSIONS_MAX; i++) {
        struct slice text = stored->entries[i].value;
        if (private_state_take_number(&text) != out->started_ms)
            continue;
        struct kp_describe_move_plan_response_diversion *diversion =
            &out->diversions[out->diversions_count++];
        struct broker_list to = plan_take_brokers(&text, c->arena);
        diversion->partition = arena_dup_slice(c->arena, stored->entries[i].key);
        BROKER_LIST_STORE(diversion, to, to);
    }
}

void controller_describe_plan(struct controller *c, const struct kp_describe_move_plan_request *in,
                              struct kp_describe_move_plan_response *out, struct record_list *records)
{
    struct plan plan = plan_read(c->image);
    *out = (struct kp_describe_move_plan_response){.state = (int8_t)plan.state,
                                                   .started_ms = plan.started_ms,
                                                   .throttle = plan.throttle,
                                                   .concurrency = (int32_t)plan.concurrency,
                                                   .moves_total = plan.moves_total,
                                                   .moves_done = plan.moves_done,
                                                   .moves_skipped = plan.moves_skipped,
                                                   .bytes_total = plan.bytes_total,
                                                   .bytes_done = plan.bytes_done};
    const struct image_config *goals = private_state_section(c->image, PRIVATE_PLAN_GOALS);
    out->goals = arena_alloc(c->arena, (size_t)goals->entries_count * sizeof *out->goals + 1);
    for (int32_t i = 0; i < goals->entries_count; i++)
        out->goals[out->goals_count++] = arena_dup_slice(c->arena, goals->entries[i].key);
    if (plan.state != MOVE_PLAN_CANCELLED)
        describe_diversions(c, out);
    struct plan_moves running = plan_read_running(c->image, c->arena);
    int32_t limit =
        running.count +
        (in->pending_limit < 0 || in->pending_limit > PLAN_SCAN_MOVES ? PLAN_SCAN_MOVES : in->pending_limit);
    size_t room = (size_t)limit + (in->with_others ? OTHERS_MAX : 0);
    out->moves = arena_alloc(c->arena, room * sizeof *out->moves + 1);
    describe_moves(c, running, true, limit, out);
    for (int64_t chunk = 0, scanned = 0;
         plan_active(&plan) && chunk < plan.chunks && scanned < PLAN_SCAN_MOVES; chunk++) {
        struct plan_moves pending = plan_read_chunk(c->image, chunk, c->arena);
        describe_moves(c, pending, false, limit, out);
        scanned += pending.count;
    }
    if (in->with_others)
        describe_others(c, out);
}
