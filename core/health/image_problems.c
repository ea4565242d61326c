// SPDX-License-Identifier: Apache-2.0
// Looks for problems in the brokers, partitions and settings of an image.
#include "core/health/image_problems.h"

#include <stdio.h>

#include "core/base/broker_list.h"
#include "core/config/check.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/controller/default_factor.h"
#include "core/controller/loss/losses.h"
#include "core/controller/loss/restores.h"
#include "core/controller/moves/plan_throttle.h"
#include "core/health/config_problems.h"
#include "core/health/layout_problems.h"
#include "core/metadata/backup_restores.h"
#include "core/metadata/demotion.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/release.h"
#include "core/metadata/cleanup_hold.h"
#include "core/config/cleanup_pause.h"

#define TINY_THROTTLE_BYTES 1000 // per second; the autopilot accepts no less

// An operator has asked for that, and broker_demoted tells what it costs, once all leaders measure it. A
// demotion never leaves one member.
static bool is_out_for_maintenance(const struct image *image, const struct image_partition *p, broker_id id)
{
    const struct image_broker *b = image_broker(image, id);
    return p->isr_count > 1 && demotion_of(image, id).state == DEMOTION_MAINTENANCE &&
           image_broker_serves(b, partition_directory_of(p, id)) && !cluster_runs_kafka(image);
}

// Unlike Kafka's count, this is not made up for by a move's new replicas.
static bool is_missing(const struct image *image, const struct image_partition *p, broker_id id)
{
    return !partition_in_isr(p, id) && !broker_list_has(PARTITION_LIST(p, adding), id) &&
           !is_out_for_maintenance(image, p, id);
}

static bool lacks_an_original_replica(const struct image *image, const struct image_partition *p)
{
    for (int32_t i = 0; i < p->replicas_count; i++)
        if (is_missing(image, p, partition_replicas(p)[i]))
            return true;
    return false;
}

struct missing_replicas missing_replicas_of_image(const struct image *image)
{
    struct missing_replicas missing = {0};
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t));) {
        for (partition_id index = 0; index < topic_partition_count(t); index++) {
            const struct image_partition *p = topic_partition(t, index);
            for (int32_t i = 0; p && p->leader != LEADER_NONE && i < p->replicas_count; i++)
                if (is_missing(image, p, partition_replicas(p)[i]))
                    missing_replicas_add(&missing, partition_replicas(p)[i]);
        }
    }
    return missing;
}

void problems_of_lagging_maintenance(struct problems *list, const struct image *image, broker_id id)
{
    for (struct image_walk w = {0}; image_walk_next(image, IMAGE_SET_REPLICA, id, &w);) {
        const struct image_partition *p = w.partition;
        if (p->leader != LEADER_NONE && !partition_in_isr(p, id) &&
            !broker_list_has(PARTITION_LIST(p, adding), id) && !lacks_an_original_replica(image, p))
            problems_add_partition(list, PROBLEM_UNDER_REPLICATED, -1, topic_name(w.topic), w.index);
    }
}

// Each broker reports that itself.
static bool pauses_all_cleanup(const struct image *image)
{
    return slice_equal_str(
        image_config_value(image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), SLICE_LIT(CLEANUP_PAUSED_KEY)),
        "true");
}

static void examine_topic(struct problems *list, const struct image *image, const struct image_topic *t,
                          int32_t configured, int32_t brokers_up, bool lacks_elr, struct rack_risk *racks)
{
    if (backup_restore_is_unfinished(backup_restore_of(image, topic_id(t))))
        problems_add(list, PROBLEM_RESTORE_UNFINISHED,
                     (struct problem_subject){.node = -1, .topic = topic_name(t)}, SLICE_FMT,
                     SLICE_ARG(topic_name(t)));
    if (cleanup_hold_awaits_resume(image, topic_id(t)) && !pauses_all_cleanup(image))
        problems_add(list, PROBLEM_CLEANUP_PAUSED,
                     (struct problem_subject){.node = -1, .topic = topic_name(t)}, SLICE_FMT,
                     SLICE_ARG(topic_name(t)));
    bool follows =
        topic_follows_cluster(image, topic_id(t)); // the autopilot reports what keeps it from growing
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        const struct image_partition *p = topic_partition(t, i);
        if (!p)
            continue;
        int32_t min_isr = min_isr_asked(configured, p->replicas_count - p->adding_count);
        // With no more replicas than its minimum, a topic refuses writes when any of them is down.
        if (p->replicas_count == 1 && brokers_up > min_isr && !follows)
            problems_add(list, PROBLEM_SINGLE_REPLICA,
                         (struct problem_subject){
                             .node = -1, .topic = topic_name(t), .partition = i, .replicas = min_isr + 1},
                         SLICE_FMT "-%d", SLICE_ARG(topic_name(t)), i);
        if (p->replicas_count > 1 && p->replicas_count <= min_isr && !partition_reassigning(p))
            problems_add_partition(list, PROBLEM_NO_SPARE_REPLICA, -1, topic_name(t), i);
        // Under a minimum of 1, no replica that leaves the ISR of a leader becomes eligible.
        if (lacks_elr && min_isr_effective_of(image, p, configured) > 1)
            problems_add_partition(list, PROBLEM_ELR_OFF, -1, topic_name(t), i);
        rack_risks_count(racks, image, t, i, min_isr_effective_of(image, p, configured));
        if (p->leader == LEADER_NONE) {
            problems_add_partition(list, PROBLEM_OFFLINE_PARTITIONS, -1, topic_name(t), i);
            continue;
        }
        if (p->isr_count < min_isr_effective_of(image, p, configured))
            problems_add_partition(list, PROBLEM_UNDER_MIN_ISR, -1, topic_name(t), i);
        if (lacks_an_original_replica(image, p))
            problems_add_partition(list, PROBLEM_UNDER_REPLICATED, -1, topic_name(t), i);
    }
}

// A partition counts once, with the cause of its first loss.
static void examine_losses(struct problems *list, const struct image *image)
{
    int32_t count = 0;
    const struct record_loss *losses = losses_list(image, list->arena, &count);
    const struct record_loss *last = NULL; // that was counted
    for (const struct record_loss *loss = losses; loss < losses + count; loss++) {
        struct problem_subject subject = {.node = -1,
                                          .topic = topic_name(image_topic(image, loss->topic_id)),
                                          .partition = loss->partition};
        if (loss_is_only_possible(loss->cause, loss->to)) {
            problems_add(list, PROBLEM_UNCLEAN_SHUTDOWN, subject, NULL);
        } else if (!last || !uuid_equal(last->topic_id, loss->topic_id) ||
                   last->partition != loss->partition) {
            problems_add(list, PROBLEM_RECORDS_LOST, subject, SLICE_FMT "-%d (" SLICE_FMT ")",
                         SLICE_ARG(subject.topic), loss->partition, SLICE_ARG(loss->cause));
            last = loss;
        }
    }
}

// A diverged replica is out of sync, and its partition is listed for that.
static void examine_restores(struct problems *list, const struct image *image)
{
    int32_t count = 0;
    const struct restore *restores = restores_list(image, list->arena, &count);
    for (int32_t i = 0; i < count; i++) {
        const struct restore *r = &restores[i];
        struct slice topic = topic_name(image_topic(image, r->topic_id));
        if (r->state == RESTORE_HELD)
            problems_add_partition(list, PROBLEM_RESTORE_UNCONFIRMED, -1, topic, r->partition);
        if (r->state == RESTORE_SET_ASIDE)
            problems_add_partition(list, PROBLEM_RESTORE_SET_ASIDE, -1, topic, r->partition);
    }
}

static void examine_given_up(struct problems *list, const struct image *image)
{
    for (struct private_walk w = {0}; private_state_next(image, PRIVATE_GIVEN_UP, &w);)
        if (image_partition(image, w.at.section.topic, w.at.section.index))
            problems_add_partition(list, PROBLEM_GIVE_UP_UNFINISHED, -1,
                                   topic_name(image_topic(image, w.at.section.topic)), w.at.section.index);
}

// At such a rate, a replica that has fallen behind never catches up, and a move never ends.
static bool is_tiny_throttle(const struct image *image, broker_id id, const char *key)
{
    char name[16];
    (void)snprintf(name, sizeof name, "%d", id);
    struct slice text = image_config_value(image, CONFIG_RESOURCE_BROKER, slice_str(name), slice_str(key));
    if (text.len == 0)
        text = image_config_value(image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), slice_str(key));
    int64_t rate;
    return text.len > 0 && config_read_long(text, &rate) && rate < TINY_THROTTLE_BYTES;
}

static bool receives_under_tiny_throttle(const struct image *image, broker_id id, struct arena *arena)
{
    struct plan plan = plan_read(image);
    if (throttle_rate_of_plan(&plan) >= TINY_THROTTLE_BYTES)
        return false;
    struct plan_moves running = plan_read_running(image, arena);
    for (const struct plan_move *m = running.items; m < running.items + running.count; m++)
        if (broker_list_has(m->to, id) && plan_move_copies_to(m, id))
            return true;
    return false;
}

// Apache Kafka counts as older than any Kraft, since a cluster moves from it to Kraft.
static int release_order(const struct image_feature_range *features, int32_t count)
{
    int16_t level = release_of(features, count);
    return level == RELEASE_STOCK ? -1 : level;
}

static void examine_releases(struct problems *list, const struct image *image)
{
    int newest = -1;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b));)
        if (release_order(b->features, b->features_count) > newest)
            newest = release_order(b->features, b->features_count);
    for (const struct image_controller *c = NULL; (c = image_controller_next(image, c));)
        if (release_order(c->features, c->features_count) > newest)
            newest = release_order(c->features, c->features_count);
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b));)
        if (release_order(b->features, b->features_count) < newest)
            problems_add(list, PROBLEM_MIXED_RELEASES, OF_CLUSTER, "broker %d", b->id);
    for (const struct image_controller *c = NULL; (c = image_controller_next(image, c));)
        if (!image_broker(image, c->id) && release_order(c->features, c->features_count) < newest)
            problems_add(list, PROBLEM_MIXED_RELEASES, OF_CLUSTER, "controller %d", c->id);
}

void problems_of_image(struct problems *list, const struct image *image, int32_t file_min_isr,
                       struct broker_list voters)
{
    int32_t brokers_up = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b));) {
        if (b->fenced)
            problems_add(list, PROBLEM_BROKER_DOWN, OF_NODE(b->id), NULL);
        else
            brokers_up++;
        if (is_tiny_throttle(image, b->id, "leader.replication.throttled.rate") ||
            is_tiny_throttle(image, b->id, "follower.replication.throttled.rate") ||
            receives_under_tiny_throttle(image, b->id, list->arena))
            problems_add(list, PROBLEM_TINY_THROTTLE, OF_NODE(b->id), NULL);
    }
    bool lacks_elr = image_feature_level(image, SLICE_LIT(FEATURE_ELR)) < 1 && cluster_is_upgraded(image);
    struct rack_risk *racks = rack_risks_create(image, list->arena);
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t));)
        examine_topic(list, image, t, min_isr_configured(image, t, file_min_isr), brokers_up, lacks_elr,
                      racks);
    problems_of_racks(list, image, racks, voters);
    problems_of_registrations(list, image, voters);
    problems_of_configs(list, image);
    if (voters.count == 2)
        problems_add(list, PROBLEM_TWO_VOTERS, OF_CLUSTER, NULL);
    examine_losses(list, image);
    examine_restores(list, image);
    examine_given_up(list, image);
    examine_releases(list, image);
    if (autopilot_paused(image))
        problems_add(list, PROBLEM_AUTOPILOT_PAUSED, OF_CLUSTER, NULL);
}
