// SPDX-License-Identifier: Apache-2.0
// How the broker half learns which controller is active, and where a combined node's broker gets its images.
//
// They come from the node's own quorum member. While no leader sends that member the log, as after its
// removal from the voters, behind a broken link or while Apache Kafka still has the majority, the broker
// fetches the log itself.
// Both sources give committed images, so the newer one counts.
#include "core/server/server_priv.h"

// ---- the active controller ----
static void leader_task(struct node_task *t)
{
    struct server *s = LIST_ENTRY(t, struct server, leader_task);
    atomic_store(&s->leader_posted, false);
    server_broker_follow(s, (node_id)(uint32_t)atomic_load(&s->leader));
}

void server_note_leader(void *server, node_id leader, leader_epoch epoch)
{
    struct server *s = server;
    uint64_t named = (uint64_t)(uint32_t)epoch << 32 | (uint32_t)leader, known = atomic_load(&s->leader);
    do {
        if (!s->broker_loop || named < known)
            return;
    } while (!atomic_compare_exchange_weak(&s->leader, &known, named));
    if (!atomic_exchange(&s->leader_posted, true))
        node_loop_post(s->broker_loop, &s->leader_task);
}

leader_epoch server_known_epoch(void *server)
{
    struct server *s = server;
    return (leader_epoch)(atomic_load(&s->leader) >> 32);
}

// ---- images ----
static bool must_fetch(struct server *s)
{
    return atomic_load(&s->cut_off) || atomic_load(&s->under_kafka);
}

static void take_image(struct server *s, struct image *image)
{
    struct image *before = s->newest;
    s->newest = image_ref(image);
    image_unref(before);
    server_broker_image(s, image);
}

static void fetched_cb(void *data, struct image *image, log_offset offset)
{
    struct server *s = data;
    if (s->newest && offset <= image_offset(s->newest))
        return;
    server_voters_from_follower(s, s->follower, image);
    take_image(s, image);
}

void server_take_quorum_image(struct server *s, struct image *image)
{
    if (s->newest && image_offset(image) < image_offset(s->newest))
        return;
    take_image(s, image);
    if (s->follower && !must_fetch(s)) {
        (void)metadata_follower_stop(s->follower, NULL); // it has no log that could fail to close
        s->follower = NULL;
        log_info(s->log, "metadata", "receiving the metadata log from the quorum again", "offset=%lld",
                 (long long)image_offset(image));
    }
}

static void start_fetching(struct server *s)
{
    if (!s->lifecycle || s->follower || !must_fetch(s))
        return;
    log_info(s->log, "metadata",
             "no leader is replicating the metadata log to this node; fetching it as an observer",
             "offset=%lld", (long long)(s->newest ? image_offset(s->newest) : -1));
    struct metadata_follower_opts opts = server_follower_opts(s);
    opts.on_image = fetched_cb;
    if (s->newest)
        server_teach_controllers(s->metadata, s->newest);
    controller_channel_follow(s->metadata, atomic_load(&s->active_controller));
    s->follower = metadata_follower_start_in_memory(&opts, s->config->metadata_log_dir, s->newest);
}

static void cut_off_task(struct node_task *t)
{
    struct server *s = LIST_ENTRY(t, struct server, cut_off_task);
    atomic_store(&s->cut_off_posted, false);
    start_fetching(s);
}

void server_note_kafka(struct server *s, bool leads)
{
    atomic_store(&s->under_kafka, leads);
    if (leads && s->config->is_controller)
        start_fetching(s);
}

void server_note_cut_off(void *server, bool cut_off)
{
    struct server *s = server;
    atomic_store(&s->cut_off, cut_off);
    if (cut_off && s->broker_loop && !atomic_exchange(&s->cut_off_posted, true))
        node_loop_post(s->broker_loop, &s->cut_off_task);
}

// Broken links are looked for without quick elections too, at the pace of the ordinary ones.
struct reach *server_create_reach(const struct server *s)
{
    const struct server_config *c = s->config;
    uint32_t period_ms = c->quick_election_ms > 0 ? c->quick_election_ms : c->election_timeout_ms;
    return reach_create(c->id, c->is_controller, c->authorizer, period_ms);
}

void server_metadata_init(struct server *s)
{
    s->leader_task.run = leader_task;
    s->cut_off_task.run = cut_off_task;
    if (s->config->silence_ms > 0)
        s->liveness_check =
            liveness_check_client_create(&(struct liveness_check_client_opts){.node = s->node,
                                                                              .id = s->config->id,
                                                                              .incarnation = s->incarnation,
                                                                              .cluster_id = s->cluster_id,
                                                                              .places = s->places,
                                                                              .places_count = s->places_count,
                                                                              .security = &s->to_controllers,
                                                                              .reach = s->reach,
                                                                              .on_leader = server_note_leader,
                                                                              .data = s});
}
