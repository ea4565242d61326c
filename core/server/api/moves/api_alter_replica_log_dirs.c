// SPDX-License-Identifier: Apache-2.0
// AlterReplicaLogDirs (34): moves replicas between this broker's log directories (KIP-113).
#include <stdlib.h>

#include "core/metadata/image.h"
#include "core/protocol/gen/alter_replica_log_dirs_request.h"
#include "core/protocol/gen/alter_replica_log_dirs_response.h"
#include "core/security/audit.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/upkeep/log_mover.h"
#include "core/server/replica_manager/replica_manager.h"

typedef struct kp_alter_replica_log_dirs_request_alter_replica_log_dir_topic topic_request;
typedef struct kp_alter_replica_log_dirs_response_alter_replica_log_dir_topic_result topic_result;

static int16_t check_dir(struct request *rq, int dir)
{
    if (dir < 0)
        return KE_LOG_DIR_NOT_FOUND;
    return replica_manager_dir_is_online(request_broker(rq)->replicas, (unsigned)dir)
               ? KE_NONE
               : KE_KAFKA_STORAGE_ERROR;
}

// Kafka's reassignment tool names the directory of a replica before the replica exists, and asks again later.
static int16_t move_replica(struct request *rq, struct slice name, partition_id index, unsigned dir)
{
    struct replica_manager *m = request_broker(rq)->replicas;
    const struct image_topic *topic = image_topic_named(request_image(rq), name);
    bool exists = topic && index >= 0 && topic_partition(topic, index);
    struct partition *p = exists ? request_partition(rq, topic_id(topic), index) : NULL;
    bool stays = p && partition_log_dir(p) == replica_manager_dir(m, dir);
    if (replica_manager_dir_is_cordoned(m, dir) && !stays)
        return KE_INVALID_REPLICA_ASSIGNMENT;
    if (p)
        return log_mover_move(p, dir);
    replica_prefer_dir(m, name, index, dir);
    return exists ? KE_REPLICA_NOT_AVAILABLE : KE_UNKNOWN_TOPIC_OR_PARTITION;
}

static topic_result move_topic(struct request *rq, const topic_request *asked, struct slice path, bool denied)
{
    int dir = replica_manager_dir_named(request_broker(rq)->replicas, path);
    int16_t error = denied ? KE_CLUSTER_AUTHORIZATION_FAILED : check_dir(rq, dir);
    topic_result result = {.topic_name = asked->name, .partitions_count = asked->partitions_count};
    result.partitions = arena_zalloc(&rq->arena, (size_t)asked->partitions_count * sizeof *result.partitions);
    for (int32_t i = 0; i < asked->partitions_count; i++) {
        result.partitions[i].partition_index = asked->partitions[i];
        result.partitions[i].error_code = error;
        if (error == KE_NONE)
            result.partitions[i].error_code =
                move_replica(rq, asked->name, asked->partitions[i], (unsigned)dir);
        if (result.partitions[i].error_code == KE_NONE)
            audit_change(rq->loop->log, rq->ctx, "replica directory set", "topic=%s partition=%d dir=%s",
                         AUDIT_TEXT(asked->name), asked->partitions[i], AUDIT_TEXT(path));
    }
    return result;
}

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const topic_result *)a)->topic_name, ((const topic_result *)b)->topic_name);
}

// The request lists a topic once per directory; the response lists it once.
static void merge_topics(struct request *rq, struct kp_alter_replica_log_dirs_response *out,
                         size_t partitions)
{
    struct kp_alter_replica_log_dirs_response_alter_replica_log_dir_partition_result *next =
        arena_alloc(&rq->arena, partitions * sizeof *next);
    int32_t merged = 0;
    qsort(out->results, (size_t)out->results_count, sizeof *out->results, by_name);
    for (int32_t i = 0; i < out->results_count; i++) {
        topic_result part = out->results[i];
        if (merged == 0 || by_name(&out->results[merged - 1], &part) != 0)
            out->results[merged++] = (topic_result){.topic_name = part.topic_name, .partitions = next};
        memcpy(next, part.partitions, (size_t)part.partitions_count * sizeof *next);
        next += part.partitions_count;
        out->results[merged - 1].partitions_count += part.partitions_count;
    }
    out->results_count = merged;
}

static void answer(struct request *rq, bool denied)
{
    struct kp_alter_replica_log_dirs_request *in = REQUEST_DECODE(rq, alter_replica_log_dirs_request);
    if (!in)
        return;
    size_t topics = 0;
    size_t partitions = 0;
    for (int32_t d = 0; d < in->dirs_count; d++)
        for (int32_t t = 0; t < in->dirs[d].topics_count; t++, topics++)
            partitions += (size_t)in->dirs[d].topics[t].partitions_count;
    if (!request_has_room(rq, topics + partitions, sizeof(topic_result)))
        return;
    struct kp_alter_replica_log_dirs_response out = {
        .throttle_time_ms = rq->throttle_ms,
        .results = arena_alloc(&rq->arena, topics * sizeof(topic_result))};
    for (int32_t d = 0; d < in->dirs_count; d++)
        for (int32_t t = 0; t < in->dirs[d].topics_count; t++)
            out.results[out.results_count++] =
                move_topic(rq, &in->dirs[d].topics[t], in->dirs[d].path, denied);
    merge_topics(rq, &out, partitions);
    REQUEST_REPLY(rq, alter_replica_log_dirs_response, &out);
}

void api_alter_replica_log_dirs(struct request *rq)
{
    answer(rq, false);
}

void api_alter_replica_log_dirs_deny(struct request *rq)
{
    answer(rq, true);
}
