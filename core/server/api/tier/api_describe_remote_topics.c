// SPDX-License-Identifier: Apache-2.0
// DescribeRemoteTopics (Kraft only): what the broker's object store holds, for a restore.
//
// One job lists the topics or reads the one that is asked for. Several jobs then read a page of topics or of
// partitions, each into an item of its own.
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/describe_remote_topics_request.h"
#include "core/protocol/gen/describe_remote_topics_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/scheduler/fan_out.h"
#include "core/server/tier/cache/remote_cache.h"
#include "storage/tier/catalog.h"

#define PAGE_PARTITIONS 32

typedef struct kp_describe_remote_topics_response_remote_topic topic_answer;
typedef struct kp_describe_remote_topics_response_remote_partition partition_answer;

struct item {
    int err;
    struct errmsg why;
    struct arena arena;
    struct remote_topic topic;
    struct catalog_partition partition;
};

struct describe {
    struct request *rq;
    struct broker *broker;
    const struct kp_describe_remote_topics_request *in;
    struct node_pool *pool;
    struct node_job job;
    bool listing;
    struct catalog_page page;  // if `listing`
    struct remote_place place; // else the topic
    struct item first;         // of the first job
    struct item *items;
    size_t count;
};

static struct slice problem_of(struct request *rq, const struct item *item)
{
    return item->err == 0 ? SLICE_NULL : arena_dup_slice(&rq->arena, slice_str(item->why.text));
}

static void tell_topic(struct request *rq, const struct remote_place *place, const struct item *item,
                       topic_answer *a)
{
    *a = (topic_answer){.cluster = slice_str(place->cluster),
                        .topic_id = place->topic,
                        .error_message = problem_of(rq, item),
                        .name = SLICE_LIT(""),
                        .exists = image_topic(request_image(rq), place->topic) != NULL};
    if (item->err != 0)
        return;
    a->name = item->topic.name;
    a->partition_count = item->topic.partitions;
    a->replication_factor = item->topic.replication_factor;
    a->written = item->topic.written;
}

static void tell_list(struct describe *d, struct kp_describe_remote_topics_response *out)
{
    out->topics = arena_alloc(&d->rq->arena, d->count * sizeof *out->topics);
    for (size_t i = 0; i < d->count; i++)
        if (d->items[i].err != ERR_NOTFOUND) // what a deleted topic has left
            tell_topic(d->rq, &d->page.topics[i].place, &d->items[i], &out->topics[out->topics_count++]);
    if (d->page.skipped.text[0])
        kp_tag_add(&out->unknown_tags, KP_TAG_SKIPPED_FOLDERS, slice_str(d->page.skipped.text),
                   &d->rq->arena);
    if (d->page.more)
        out->next = slice_str(d->page.topics[d->count - 1].cursor);
}

static void tell_partition(struct request *rq, const struct item *item, partition_answer *a)
{
    const struct catalog_partition *p = &item->partition;
    kp_describe_remote_topics_response_remote_partition_init(a);
    a->error_message = problem_of(rq, item);
    if (item->err != 0 || !p->found)
        return;
    a->head = remote_head_format(&p->head_copy.head, arena_alloc(&rq->arena, REMOTE_HEAD_TEXT_BYTES));
    a->written = p->head_copy.written;
    a->next_producer_id = p->head_copy.next_producer_id;
    a->oldest_timestamp = p->oldest_timestamp;
    a->cut_transactions = p->cut_transactions;
}

static void tell_one(struct describe *d, struct kp_describe_remote_topics_response *out)
{
    struct arena *arena = &d->rq->arena;
    const struct remote_topic *topic = &d->first.topic;
    topic_answer *a = out->topics = arena_alloc(arena, sizeof *a);
    out->topics_count = 1;
    tell_topic(d->rq, &d->place, &d->first, a);
    a->configs = arena_zalloc(arena, topic->configs_count * sizeof *a->configs);
    for (; (uint32_t)a->configs_count < topic->configs_count; a->configs_count++) {
        a->configs[a->configs_count].name = topic->configs[a->configs_count].key;
        a->configs[a->configs_count].value = topic->configs[a->configs_count].value;
    }
    out->partitions = arena_alloc(arena, d->count * sizeof *out->partitions);
    for (size_t i = 0; i < d->count; i++)
        tell_partition(d->rq, &d->items[i], &out->partitions[out->partitions_count++]);
}

static void finish(void *data)
{
    struct describe *d = data;
    struct kp_describe_remote_topics_response out;
    kp_describe_remote_topics_response_init(&out);
    out.location = slice_str(store_location(d->broker->store));
    out.error_message = problem_of(d->rq, &d->first);
    if (d->first.err != 0)
        out.error_code = d->first.err == ERR_NOTFOUND ? KE_UNKNOWN_TOPIC_ID : KE_KAFKA_STORAGE_ERROR;
    else if (d->listing)
        tell_list(d, &out);
    else
        tell_one(d, &out);
    remote_cache_return_pool(d->broker->env.remote);
    REQUEST_REPLY(d->rq, describe_remote_topics_response, &out);
    for (size_t i = 0; i < d->count; i++)
        arena_fini(&d->items[i].arena);
    arena_fini(&d->first.arena);
    mem_free(d->items);
    mem_free(d);
}

static void read_item(void *data, size_t i)
{
    struct describe *d = data;
    struct item *item = &d->items[i];
    struct object_store *store = d->broker->store;
    if (d->listing)
        item->err =
            remote_topic_load(store, &d->page.topics[i].place, &item->arena, &item->topic, NULL, &item->why);
    else
        item->err = catalog_load_partition(store, &d->place, d->in->first_partition + (partition_id)i,
                                           &item->partition, &item->why);
}

static void read_first(struct node_job *job)
{
    struct describe *d = LIST_ENTRY(job, struct describe, job);
    struct item *item = &d->first;
    if (d->listing)
        item->err = catalog_list(d->broker->store, d->in->after, &d->page, &item->why);
    else
        item->err = catalog_load_topic(d->broker->store, &d->place, &item->arena, &item->topic, &item->why);
}

static void read_items(struct node_job *job)
{
    struct describe *d = LIST_ENTRY(job, struct describe, job);
    int32_t left = d->listing ? (int32_t)d->page.count : d->first.topic.partitions - d->in->first_partition;
    if (d->first.err != 0 || left <= 0) {
        finish(d);
        return;
    }
    d->count = d->listing || left < PAGE_PARTITIONS ? (size_t)left : PAGE_PARTITIONS;
    d->items = mem_calloc(d->count, sizeof *d->items);
    for (size_t i = 0; i < d->count; i++)
        arena_init(&d->items[i].arena);
    fan_out_run(&(struct fan_out){.pool = d->pool,
                                  .loop = d->rq->loop->loop,
                                  .count = d->count,
                                  .blocking = d->count,
                                  .step = read_item,
                                  .done = finish,
                                  .data = d});
}

static void refuse(struct request *rq, int16_t error, const char *message)
{
    struct kp_describe_remote_topics_response out;
    kp_describe_remote_topics_response_init(&out);
    out.error_code = error;
    out.error_message = slice_str(message);
    REQUEST_REPLY(rq, describe_remote_topics_response, &out);
}

void api_describe_remote_topics(struct request *rq)
{
    struct kp_describe_remote_topics_request *in = REQUEST_DECODE(rq, describe_remote_topics_request);
    if (!in)
        return;
    struct broker *b = request_broker(rq);
    bool listing = uuid_is_zero(in->topic_id);
    if (!b->store) {
        refuse(rq, KE_INVALID_CONFIG,
               "The broker has no object store. Set remote.log.storage.system.enable=true and the "
               "rsm.config.storage keys on every broker.");
        return;
    }
    if (!listing && (!remote_cluster_name_is_valid(in->cluster) || in->first_partition < 0)) {
        refuse(rq, KE_INVALID_REQUEST, "The cluster name or the partition is not valid.");
        return;
    }
    struct node_pool *pool = remote_cache_borrow_pool(b->env.remote);
    if (!pool) {
        refuse(rq, KE_THROTTLING_QUOTA_EXCEEDED,
               "The broker is busy with other listings of its store. Try again.");
        return;
    }
    struct describe *d = mem_zalloc(sizeof *d);
    d->rq = rq;
    d->broker = b;
    d->in = in;
    d->pool = pool;
    d->listing = listing;
    d->place.topic = in->topic_id;
    if (!listing)
        memcpy(d->place.cluster, in->cluster.data, in->cluster.len);
    arena_init(&d->first.arena);
    d->job = (struct node_job){.work = read_first, .done = read_items, .loop = rq->loop->loop};
    node_pool_run(pool, &d->job);
}
