// SPDX-License-Identifier: Apache-2.0
// AssignReplicasToDirs: a broker tells in which of its directories a replica lies.
#include "core/controller/controller_priv.h"
#include "core/controller/loss/lost_logs.h"
#include "core/controller/moves/reassignment.h"
#include "core/protocol/gen/assign_replicas_to_dirs_request.h"
#include "core/protocol/gen/assign_replicas_to_dirs_response.h"

// As in Kafka, the unusable directory is one record and its effect on ISR and leader another.
static void go_offline(struct partition_change *change, broker_id id, struct record_list *records)
{
    struct kp_partition_change_record *r =
        &record_list_add(records, METADATA_PARTITION_CHANGE, controller__mv(change->c)->partition_change)
             ->body.partition_change;
    r->topic_id = topic_id(change->topic);
    r->partition_id = change->index;
    r->directories = change->directories;
    r->directories_count = change->replicas_count;
    partition_change__remove_from_isr(change, id);
}

static void lose_log(struct partition_change *change, broker_id id, struct record_list *records)
{
    partition_change__retire(change, id, true);
    if (change->p->leader != LEADER_NONE)
        return;
    log_mark_set(records, change->topic, change->index, id, LOG_MARK_LOST, change->p->epoch);
    change->c->sessions->repair = true; // it may lead after all: uncleanly, or because every log is lost
}

void controller__lose_unassigned(struct controller *c, broker_id id, struct record_list *records)
{
    struct image_walk w = {0};
    while (records->count + 1 < CONTROLLER_RECORDS_MAX &&
           image_walk_next(c->image, IMAGE_SET_REPLICA, id, &w)) {
        if (w.partition->replicas_count == 1 || !uuid_is_reserved(partition_directory_of(w.partition, id)))
            continue;
        struct partition_change change;
        partition_change__init(&change, c, w.topic, w.index, w.partition);
        partition_change__set_directory(&change, id, UUID_DIR_LOST);
        (void)partition_change__finish(&change, records);
    }
}

static enum kafka_error assign(struct controller *c, const struct image_broker *b, struct uuid dir,
                               const struct image_topic *t, partition_id index, struct hmap *assigned,
                               struct record_list *records)
{
    if (!t)
        return KE_UNKNOWN_TOPIC_ID;
    const struct image_partition *p = topic_partition(t, index);
    if (!p)
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    if (!partition_has_replica(p, b->id))
        return KE_NOT_LEADER_OR_FOLLOWER;
    if (records->count + 1 >= CONTROLLER_RECORDS_MAX)
        return KE_REQUEST_TIMED_OUT; // the broker asks again
    if (controller__seen(assigned, reassignment__key(c->arena, topic_id(t), index)))
        return KE_NONE; // a second decision would not see the first
    struct partition_change change;
    partition_change__init(&change, c, t, index, p);
    partition_change__set_directory(&change, b->id, dir);
    if (!image_broker_dir_online(b, dir) && partition_in_isr(p, b->id))
        go_offline(&change, b->id, records);
    // A replica that moves from an unusable directory to a usable one starts with an empty log.
    if (p->replicas_count > 1 && image_broker_dir_online(b, dir) &&
        !image_broker_dir_online(b, partition_directory_of(p, b->id)))
        lose_log(&change, b->id, records);
    (void)partition_change__finish(&change, records);
    return KE_NONE;
}

void controller_assign_replicas_to_dirs(struct controller *c,
                                        const struct kp_assign_replicas_to_dirs_request *in,
                                        struct kp_assign_replicas_to_dirs_response *out,
                                        struct record_list *records)
{
    kp_assign_replicas_to_dirs_response_init(out);
    enum kafka_error err = controller__check_epoch(c, in->broker_id, in->broker_epoch);
    if (controller__mv(c)->level < METADATA_VERSION_DIRECTORIES)
        err = KE_UNSUPPORTED_VERSION;
    out->error_code = (int16_t)err;
    if (err != KE_NONE)
        return;
    struct stage stage;
    controller__stage_begin(c, &stage, records);
    const struct image_broker *b = image_broker(c->image, in->broker_id);
    int32_t dirs = in->directories_count > 0 ? in->directories_count : 0;
    out->directories = arena_zalloc(c->arena, (size_t)dirs * sizeof *out->directories + 1);
    out->directories_count = dirs;
    for (int32_t d = 0; d < dirs; d++) {
        // A partition may be named under one directory and again under the next: each sees the one before.
        if (d > 0)
            controller__staged(c, &stage, records);
        int32_t topics = in->directories[d].topics_count > 0 ? in->directories[d].topics_count : 0;
        out->directories[d].id = in->directories[d].id;
        out->directories[d].topics =
            arena_zalloc(c->arena, (size_t)topics * sizeof *out->directories[d].topics + 1);
        out->directories[d].topics_count = topics;
        struct hmap assigned;
        hmap_init_for_peers(&assigned, HMAP_SLICE);
        for (int32_t i = 0; i < topics; i++) {
            const struct kp_assign_replicas_to_dirs_request_topic_data *asked = &in->directories[d].topics[i];
            struct kp_assign_replicas_to_dirs_response_topic_data *topic = &out->directories[d].topics[i];
            const struct image_topic *t = image_topic(c->image, asked->topic_id);
            int32_t count = asked->partitions_count > 0 ? asked->partitions_count : 0;
            topic->topic_id = asked->topic_id;
            topic->partitions = arena_zalloc(c->arena, (size_t)count * sizeof *topic->partitions + 1);
            topic->partitions_count = count;
            for (int32_t k = 0; k < count; k++) {
                partition_id index = asked->partitions[k].partition_index;
                topic->partitions[k].partition_index = index;
                topic->partitions[k].error_code =
                    (int16_t)assign(c, b, in->directories[d].id, t, index, &assigned, records);
            }
        }
        hmap_fini(&assigned);
    }
    controller__stage_end(c, &stage);
}
