// SPDX-License-Identifier: Apache-2.0
// One log line for every fencing, with its reason and its cost, and one for every return.
#include "core/controller/departures.h"
#include "core/metadata/fence_reason.h"
#include "core/server/active/controller_node_priv.h"

struct leader_moves {
    unsigned moved;   // to another broker
    unsigned offline; // partitions left without a leader
};

static struct leader_moves count_moves(const struct image *before, const struct image *after, broker_id id)
{
    struct leader_moves moves = {0, 0};
    for (struct image_walk w = {0}; image_walk_next(before, IMAGE_SET_LEADER, id, &w);) {
        const struct image_partition *p = image_partition(after, topic_id(w.topic), w.index);
        moves.offline += p && p->leader == LEADER_NONE;
        moves.moved += p && p->leader != LEADER_NONE && p->leader != id;
    }
    return moves;
}

static void log_fencing(struct controller_node *cn, const struct image *after, const struct image_broker *b,
                        enum fence_reason reason)
{
    if (cn->stats)
        metric_add_owned(&cn->stats->fencings[reason], 1);
    if (reason == FENCE_SHUTDOWN) {
        log_info(cn->opts.log, "controller", "fenced a stopping broker", "broker=%d epoch=%lld reason=%s",
                 b->id, (long long)b->epoch, fence_reason_name(reason));
        return;
    }
    if (reason == FENCE_RESTARTED) { // the session is that of the new process by now
        struct leader_moves moves = count_moves(cn->latest, after, b->id);
        log_warn(cn->opts.log, "controller", "fenced a broker",
                 "broker=%d epoch=%lld reason=%s leaders_moved=%u partitions_offline=%u", b->id,
                 (long long)b->epoch, fence_reason_name(reason), moves.moved, moves.offline);
        return;
    }
    mono_us now = node_now(cn->opts.loop),
            heard = controller_session_of(&cn->sessions, b->id, b->epoch)->heard;
    if (broker_is_departing(after, image_broker(after, b->id))) {
        log_warn(cn->opts.log, "controller", "fenced a broker",
                 "broker=%d epoch=%lld reason=%s last_heartbeat_ms=%llu leaders_moved=0 partitions_offline=0 "
                 "leaders_waiting=%lld partitions_waiting=%lld",
                 b->id, (long long)b->epoch, fence_reason_name(reason),
                 (unsigned long long)(now - heard) / 1000,
                 (long long)image_set_count(after, IMAGE_SET_LEADER, b->id),
                 (long long)image_set_count(after, IMAGE_SET_ISR, b->id));
        return;
    }
    struct leader_moves moves = count_moves(cn->latest, after, b->id);
    log_warn(cn->opts.log, "controller", "fenced a broker",
             "broker=%d epoch=%lld reason=%s last_heartbeat_ms=%llu leaders_moved=%u partitions_offline=%u",
             b->id, (long long)b->epoch, fence_reason_name(reason), (unsigned long long)(now - heard) / 1000,
             moves.moved, moves.offline);
}

static void log_change(struct controller_node *cn, const struct image *after, broker_id id)
{
    const struct image_broker *was = image_broker(cn->latest, id), *is = image_broker(after, id);
    if (!was || !is || was->fenced == is->fenced)
        return;
    if (is->fenced)
        log_fencing(cn, after, was, (enum fence_reason)is->fence_reason);
    else if (was->fence_reason == FENCE_NONE)
        log_info(cn->opts.log, "controller", "unfenced a broker that has started", "broker=%d epoch=%lld", id,
                 (long long)is->epoch);
    else
        log_info(cn->opts.log, "controller", "unfenced a broker that has returned",
                 "broker=%d epoch=%lld fenced_for=%s", id, (long long)is->epoch,
                 fence_reason_name((enum fence_reason)was->fence_reason));
}

void controller_node_log_fencings(struct controller_node *cn, const struct image *after,
                                  const struct record_list *records)
{
    for (uint32_t i = 0; i < records->count; i++) {
        const struct metadata_record *r = &records->items[i];
        if (r->type == METADATA_REGISTER_BROKER)
            log_change(cn, after, r->body.register_broker.broker_id);
        else if (r->type == METADATA_BROKER_REGISTRATION_CHANGE &&
                 r->body.broker_registration_change.fenced != 0)
            log_change(cn, after, r->body.broker_registration_change.broker_id);
    }
}
