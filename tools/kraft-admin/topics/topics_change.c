// SPDX-License-Identifier: Apache-2.0
// CreateTopics, CreatePartitions and DeleteTopics for any number of topics.
//
// A request that has reached the controller twice is refused because of its own effect. So each looks at its
// topics first, and counts such a refusal as a success if the topic has changed as it asked.
#include "core/protocol/gen/create_partitions_request.h"
#include "core/protocol/gen/create_partitions_response.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/impact_facts.h"
#include "tools/kraft-admin/topics/topics.h"

#define DEFAULT_PARTITIONS_GUESS 10
// A new partition is one record. But the answer waits until the broker has made its log, which takes a sync.
#define NEW_PARTITION_RECORDS 5
#define DELETION_RECORDS 50 // for its entry in the history, which has each config of the topic
#define PROTECTION_MS 5000

typedef struct kp_create_topics_request_creatable_topic creatable_topic;
typedef struct kp_create_topics_response_creatable_topic_result created_topic;

// In the order of the changes. A topic's error is UNKNOWN_SERVER_ERROR if the broker does not tell.
static named_topic *look_at_all(struct admin *a, const struct bulk *b)
{
    json_t *names = bulk_names(b);
    const named_topic **found = NULL;
    named_topic *topics = arena_alloc(&a->arena, (b->count + 1) * sizeof *topics);
    if (!b->validate_only)
        (void)admin_find_topics(a, ADMIN_NEEDED, names, &found);
    json_decref(names);
    for (size_t i = 0; i < b->count; i++)
        topics[i] = found && found[i] ? *found[i] : (named_topic){.error_code = KE_UNKNOWN_SERVER_ERROR};
    return topics;
}

named_topic topics_look_at(struct admin *a, struct slice name)
{
    const struct bulk one = bulk_of_one(a, name, NULL, false);
    return *look_at_all(a, &one);
}

// The broker may learn of the change later than the controller.
static named_topic await_change(struct admin *a, const named_topic *before)
{
    named_topic now;
    int64_t since_ms = 0;
    do
        now = topics_look_at(a, before->name);
    while (now.error_code == before->error_code && now.partitions_count == before->partitions_count &&
           admin_retry(a, &since_ms));
    return now;
}

// ---- creating

static struct bulk_size size_of_creation(const struct bulk_change *c)
{
    const creatable_topic *t = c->what;
    int32_t partitions = t->assignments_count > 0 ? t->assignments_count : t->num_partitions;
    struct bulk_size size = {
        .records =
            1 + (NEW_PARTITION_RECORDS * (size_t)(partitions > 0 ? partitions : DEFAULT_PARTITIONS_GUESS))};
    for (int32_t i = 0; i < t->configs_count; i++) {
        size.records++;
        size.bytes += t->configs[i].name.len + t->configs[i].value.len;
    }
    return size;
}

static void settle_creation(struct admin *a, const named_topic *before, struct bulk_change *c)
{
    const creatable_topic *asked = c->what;
    if (c->refusal.error != KE_TOPIC_ALREADY_EXISTS || before->error_code != KE_UNKNOWN_TOPIC_OR_PARTITION)
        return;
    named_topic now = await_change(a, before);
    if (now.partitions_count <= 0 ||
        (asked->num_partitions > 0 && asked->num_partitions != now.partitions_count) ||
        (asked->replication_factor > 0 && asked->replication_factor != now.partitions->replica_nodes_count))
        return;
    const created_topic created = {.name = c->name,
                                   .topic_id = now.topic_id,
                                   .num_partitions = now.partitions_count,
                                   .replication_factor = (int16_t)now.partitions->replica_nodes_count};
    c->answer = arena_dup(&a->arena, &created, sizeof created);
    bulk_answer(a, c, KE_NONE, SLICE_NULL);
}

static int send_creations(struct admin *a, const struct bulk *b, int32_t *throttle_ms)
{
    struct kp_create_topics_request q = {.topics = arena_alloc(&a->arena, b->count * sizeof *q.topics),
                                         .topics_count = (int32_t)b->count,
                                         .timeout_ms = a->timeout_ms,
                                         .validate_only = b->validate_only};
    struct kp_create_topics_response r;
    for (size_t i = 0; i < b->count; i++) {
        q.topics[i] = *(const creatable_topic *)b->changes[i]->what;
        q.topics[i].name = b->changes[i]->name;
    }
    const named_topic *before = look_at_all(a, b);
    int rc = admin_call_within(a, b->patience, KP_API_CREATE_TOPICS, &q, &r);
    if (rc != 0)
        return rc;
    *throttle_ms = r.throttle_time_ms;
    for (const created_topic *t = r.topics; t < r.topics + r.topics_count; t++) {
        struct bulk_change *c = bulk_find(b, t->name);
        bulk_answer(a, c, t->error_code, t->error_message);
        if (c)
            c->answer = t;
    }
    bool was_repeated = a->was_repeated;
    for (size_t i = 0; was_repeated && i < b->count; i++)
        settle_creation(a, &before[i], b->changes[i]);
    return 0;
}

struct admin_result topics_send_creations(struct admin *a, const struct bulk *b)
{
    return bulk_send(a, &(struct bulk_api){size_of_creation, send_creations}, b);
}

// ---- adding partitions

static struct bulk_size size_of_growth(const struct bulk_change *c)
{
    return (struct bulk_size){.records = NEW_PARTITION_RECORDS * (size_t) * (const int32_t *)c->what};
}

static int send_partitions(struct admin *a, const struct bulk *b, int32_t *throttle_ms)
{
    struct kp_create_partitions_request q = {.topics = arena_alloc(&a->arena, b->count * sizeof *q.topics),
                                             .topics_count = (int32_t)b->count,
                                             .timeout_ms = TOPICS_WAIT_MS,
                                             .validate_only = b->validate_only};
    struct kp_create_partitions_response r;
    for (size_t i = 0; i < b->count; i++)
        q.topics[i] = (struct kp_create_partitions_request_create_partitions_topic){
            .name = b->changes[i]->name,
            .count = *(const int32_t *)b->changes[i]->what,
            .assignments_count = -1}; // the controller places them
    const named_topic *before = look_at_all(a, b);
    int rc = admin_call_within(a, b->patience, KP_API_CREATE_PARTITIONS, &q, &r);
    if (rc != 0)
        return rc;
    *throttle_ms = r.throttle_time_ms;
    for (int32_t i = 0; i < r.results_count; i++)
        bulk_answer(a, bulk_find(b, r.results[i].name), r.results[i].error_code, r.results[i].error_message);
    bool was_repeated = a->was_repeated;
    for (size_t i = 0; was_repeated && i < b->count; i++)
        if (b->changes[i]->refusal.error == KE_INVALID_PARTITIONS && before[i].partitions_count > 0 &&
            before[i].partitions_count < q.topics[i].count &&
            await_change(a, &before[i]).partitions_count == q.topics[i].count)
            bulk_answer(a, b->changes[i], KE_NONE, SLICE_NULL);
    return 0;
}

struct admin_result topics_send_partitions(struct admin *a, const struct bulk *b)
{
    return bulk_send(a, &(struct bulk_api){size_of_growth, send_partitions}, b);
}

// ---- deleting

static struct bulk_size size_of_deletion(const struct bulk_change *c)
{
    const named_topic *before = c->what;
    return (struct bulk_size){.records = DELETION_RECORDS + (size_t)(before ? before->partitions_count : 0)};
}

static int send_deletions(struct admin *a, const struct bulk *b, int32_t *throttle_ms)
{
    struct kp_delete_topics_request q = {
        .topics = arena_zalloc(&a->arena, b->count * sizeof *q.topics),
        .topics_count = (int32_t)b->count,
        .topic_names = arena_alloc(&a->arena, b->count * sizeof *q.topic_names), // for servers before v6
        .topic_names_count = (int32_t)b->count,
        .timeout_ms = TOPICS_WAIT_MS};
    struct kp_delete_topics_response r;
    for (size_t i = 0; i < b->count; i++)
        q.topics[i].name = q.topic_names[i] = b->changes[i]->name;
    int rc = admin_call_within(a, b->patience, KP_API_DELETE_TOPICS, &q, &r);
    if (rc != 0)
        return rc;
    *throttle_ms = r.throttle_time_ms;
    for (int32_t i = 0; i < r.responses_count; i++) {
        const struct kp_delete_topics_response_deletable_topic_result *t = &r.responses[i];
        struct bulk_change *c = bulk_find(b, t->name);
        const named_topic *before = c ? c->what : NULL;
        bool was_deleted = t->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION && a->was_repeated && before &&
                           before->error_code == KE_NONE;
        bulk_answer(a, c, was_deleted ? KE_NONE : t->error_code, t->error_message);
    }
    return 0;
}

// The API has no dry run, so this refuses a protected topic as the cluster would.
static void check_protections(struct admin *a, const struct bulk *b)
{
    for (size_t first = 0; first < b->count; first += BULK_CHANGES_MAX) {
        named_topic topics[BULK_CHANGES_MAX] = {0};
        struct kp_describe_configs_response configs;
        size_t count = 0;
        for (; count < BULK_CHANGES_MAX && first + count < b->count; count++)
            topics[count].name = b->changes[first + count]->name;
        configs_fetch_topics(a, ADMIN_OPTIONAL_WITHIN(PROTECTION_MS), topics, count, &configs);
        for (size_t i = 0; i < count; i++) {
            struct bulk_change *c = b->changes[first + i];
            const struct kp_describe_configs_response_describe_configs_result *r =
                configs_find_topic(&configs, c->name);
            bulk_answer(a, c, KE_NONE, SLICE_NULL);
            for (int32_t k = 0; r && k < r->configs_count; k++)
                if (slice_equal_str(r->configs[k].name, PROTECTED_KEY) &&
                    protection_is_on(r->configs[k].value))
                    bulk_answer(a, c, KE_POLICY_VIOLATION,
                                slice_str(protection_refusal(&a->arena, c->name, PROTECTED_FROM_DELETION)));
        }
    }
}

struct admin_result topics_send_deletions(struct admin *a, const struct bulk *b)
{
    if (!b->validate_only)
        return bulk_send(a, &(struct bulk_api){size_of_deletion, send_deletions}, b);
    check_protections(a, b);
    return ADMIN_SUCCESS;
}
