// SPDX-License-Identifier: Apache-2.0
// One attempt to write dead letters, from the checks to the commit.
//
// 1. It waits for one of the loop's few places, because it may hold large batches.
// 2. It checks the group's settings and the topic's two guards, and has the topic created if that is allowed.
// 3. A pool builds the batch.
// 4. The batch is appended here, or produced to the leader, with acks=all.
// Steps 2 and 3 are repeated for a while if the new topic or the source record has yet to arrive. Any other
// failure ends the attempt. The caller keeps the records and tries again, so a letter may be written twice.
//
// A batch of letters has up to 1 MiB, and each loop runs eight attempts at a time. To copy a record, the
// broker decompresses its batch up to 144 MiB, and no record above 16 MiB; a larger max.message.bytes of the
// dead-letter topic raises both. A record beyond these limits gets a letter without key and value.
#include "core/server/share/dead_letters.h"

#include "core/base/backoff.h"
#include "core/base/mem.h"
#include "core/config/topic_config.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/security/audit.h"
#include "core/server/link/broker_calls.h"
#include "core/server/broker/commit.h"
#include "core/server/partition/image_configs.h"
#include "core/server/partition/partition_query.h"
#include "core/server/request/error_map.h"
#include "core/server/share/letter_batch.h"
#include "core/server/share/state_service.h"
#include "core/share/settings.h"

#define ACTIVE_MAX 8                    // attempts of one loop past step 1
#define SHARED_REQUEST_BYTES (2U << 20) // a larger batch gets a Produce request of its own
#define COMMIT_TIMEOUT_MS 10000
#define POLL_MS 20
#define POLLS_MAX 250
#define BACKOFF_MS_FIRST 100
#define BACKOFF_MS_MAX 5000
#define WARNING_PERIOD_US 60000000
#define WARNINGS_PER_PERIOD 5
#define PRODUCE_VERSION 13 // names the topic by its id, so that a topic created since the checks gets nothing
#define GUARD_KEY "errors.deadletterqueue.group.enable"

struct letter_queue {
    struct broker_loop *loop;
    struct broker_calls produces;
    struct list waiting, active; // struct attempt
    unsigned active_count;
    struct node_task admit, stop;
    bool admit_posted, stopped;
    struct log_limit warnings;
    _Atomic int64_t written, uncopied, attempts, failures; // see struct dead_letter_figures
};

struct destination {
    struct uuid topic_id;
    partition_id partition;
};

struct attempt {
    struct list_node link;
    struct letter_queue *queue;
    struct dead_letter_write *write;
    const struct image *image; // of the checks, for the names that are borrowed from it; one reference
    struct slice topic;        // the dead-letter topic
    struct destination to;
    broker_id leader;        // of the destination
    struct partition *local; // the destination if this broker leads it; one reference
    struct letter_batch batch;
    struct slice bytes; // of the finished batch
    int16_t invalid;    // why the local destination refuses it; KE_NONE
    bool asked_for_topic, committing;
    int polls;
    struct node_timer poll;
    struct node_job job;
    struct commit commit;
    struct commit_part part;
    struct broker_call call;
};

static struct node_loop *loop_of(const struct letter_queue *q)
{
    return q->loop->requests.loop;
}

// ---- the end

static void admit_soon(struct letter_queue *q)
{
    if (!q->admit_posted && !list_is_empty(&q->waiting)) {
        q->admit_posted = true;
        node_loop_post(loop_of(q), &q->admit);
    }
}

// Gives back what steps 2 and 3 took.
static void release(struct attempt *a)
{
    partition_unref(a->local);
    partition_unref(a->batch.source);
    builder_fini(&a->batch.letters);
    image_unref(a->image);
    a->local = NULL;
    a->image = NULL;
    a->topic = SLICE_LIT("");
    a->batch = (struct letter_batch){0};
}

static void report(const struct attempt *a, const char *message, int16_t error, const char *reason)
{
    struct letter_queue *q = a->queue;
    const struct share_key *key = &a->write->key;
    const struct image_topic *t = image_topic(q->loop->image, key->topic_id);
    struct slice source = t ? topic_name(t) : SLICE_LIT("");
    if (!q->stopped &&
        log_limit_allow(&q->warnings, node_now(loop_of(q)), WARNING_PERIOD_US, WARNINGS_PER_PERIOD, NULL))
        log_warn(q->loop->broker->log, "share", message,
                 "group=%s topic=%s partition=%d dead_letter_topic=%s error=%s reason=%s",
                 AUDIT_TEXT(key->group), AUDIT_TEXT(source), key->partition, AUDIT_TEXT(a->topic),
                 kafka_error_name(error), reason);
}

static void finish(struct attempt *a, int16_t error, const char *reason)
{
    struct letter_queue *q = a->queue;
    struct dead_letter_write *w = a->write;
    w->error = error;
    w->reason = reason;
    w->written_last = error == KE_NONE ? a->batch.last : -1;
    q->attempts++;
    if (error != KE_NONE) {
        q->failures++;
        report(a, "dead letters cannot be written; their records are kept", error, reason);
    } else {
        q->written += a->batch.letters.count;
        q->uncopied += a->batch.uncopied;
    }
    if (error == KE_NONE && a->batch.uncopied > 0)
        report(
            a, "dead letters were written without their records", error,
            "the records are deleted, malformed or too large for the dead-letter topic's max.message.bytes");
    list_remove(&a->link);
    q->active_count--;
    release(a);
    mem_free(a);
    admit_soon(q);
    w->done(w);
}

static const char *explain_write(int16_t error)
{
    switch (error) {
    case KE_NONE:
        return NULL;
    case KE_TOPIC_AUTHORIZATION_FAILED:
        return "the brokers' principal needs WRITE on the dead-letter topic";
    case KE_MESSAGE_TOO_LARGE:
    case KE_RECORD_LIST_TOO_LARGE:
        return "raise max.message.bytes of the dead-letter topic";
    case KE_INVALID_RECORD:
        return "a compacted dead-letter topic takes no letters without a key; set its cleanup.policy to "
               "delete";
    case KE_NOT_ENOUGH_REPLICAS:
    case KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
        return "the dead-letter topic has too few in-sync replicas";
    default:
        return "the leader of the dead-letter topic's partition did not confirm the write";
    }
}

static bool finish_if_stopped(struct attempt *a)
{
    if (!a->queue->stopped)
        return false;
    finish(a, KE_NOT_LEADER_OR_FOLLOWER, "the broker is stopping");
    return true;
}

// ---- writing

static void committed(struct commit *c)
{
    struct attempt *a = LIST_ENTRY(c, struct attempt, commit);
    finish(a, a->part.error, explain_write(a->part.error));
}

static void append_here(struct attempt *a)
{
    a->committing = true;
    commit_init(&a->commit, a->queue->loop->data, -1, COMMIT_TIMEOUT_MS, committed);
    commit_add(&a->commit, &a->part, a->local);
    commit_submit(&a->commit);
}

static void build_request(void *request, struct broker_call *const *calls, int32_t count, struct arena *arena)
{
    struct kp_produce_request *out = request;
    out->acks = -1;
    out->timeout_ms = COMMIT_TIMEOUT_MS;
    out->topic_data = arena_zalloc(arena, (size_t)count * sizeof *out->topic_data);
    for (int32_t i = 0; i < count; i++) {
        const struct attempt *a = LIST_ENTRY(calls[i], struct attempt, call);
        struct kp_produce_request_topic_produce_data *t = out->topic_data;
        while (t->partition_data && !uuid_equal(t->topic_id, a->to.topic_id))
            t++;
        if (!t->partition_data) {
            t->topic_id = a->to.topic_id;
            t->partition_data = arena_zalloc(arena, (size_t)count * sizeof *t->partition_data);
            out->topic_data_count++;
        }
        t->partition_data[t->partition_data_count].index = a->to.partition;
        t->partition_data[t->partition_data_count++].records.bytes = a->bytes;
    }
}

struct results {
    struct result {
        struct destination to;
        int16_t error;
    } items[ACTIVE_MAX];
    int32_t count;
};

static const void *unpack_response(int16_t api, const void *response, struct arena *arena)
{
    const struct kp_produce_response *in = response;
    struct results *r = arena_zalloc(arena, sizeof *r);
    for (int32_t i = 0; i < in->responses_count; i++) {
        const struct kp_produce_response_topic_produce_response *t = &in->responses[i];
        for (int32_t j = 0; j < t->partition_responses_count && r->count < ACTIVE_MAX; j++)
            r->items[r->count++] = (struct result){{t->topic_id, t->partition_responses[j].index},
                                                   t->partition_responses[j].error_code};
    }
    return r;
}

static const void *result_at(const void *response, int32_t index, struct slice *key)
{
    const struct results *r = response;
    if (index >= r->count)
        return NULL;
    *key = slice_of(&r->items[index].to, sizeof(struct destination));
    return &r->items[index];
}

static void produced(struct broker_call *call, const void *result)
{
    int16_t error = (int16_t)(result ? ((const struct result *)result)->error : KE_NETWORK_EXCEPTION);
    finish(LIST_ENTRY(call, struct attempt, call), error, explain_write(error));
}

static const struct broker_api produce_api = {
    .name = "dead-letters",
    .key = KP_API_PRODUCE,
    .version_min = PRODUCE_VERSION,
    .version_max = PRODUCE_VERSION,
    .build = build_request,
    .unpack = unpack_response,
    .result = result_at,
    .done = produced,
};

static void produce_to_leader(struct attempt *a)
{
    a->call.key = slice_of(&a->to, sizeof a->to);
    a->call.scope = a->bytes.len > SHARED_REQUEST_BYTES ? a->call.key : SLICE_NULL;
    broker_calls_send(&a->queue->produces, a->leader, &a->call);
}

// ---- building

// What Produce would do with the batch: the topic may want another codec or its own timestamps.
static int16_t fit_to_local_topic(struct attempt *a)
{
    (void)partition_load(a->local); // the append reports a failure
    log_offset log_start;
    struct topic_rules *topic = partition_rules(a->local, &log_start);
    struct validate_rules rules = topic->batches;
    topic_rules_unref(topic);
    rules.zstd_allowed = true;
    rules.now = a->batch.now;
    uint8_t *batch = (uint8_t *)(uintptr_t)a->bytes.data;
    struct validate_result v;
    validate_produce(batch, a->bytes.len, &rules, NULL, &v);
    if (v.verdict != VALIDATE_OK)
        return (int16_t)error_map_validate(v.verdict);
    a->part.entry = (struct append_entry){
        .batch = v.rewritten ? v.rewritten->data : batch, .size = v.size, .rewritten = v.rewritten};
    return KE_NONE;
}

static void build_work(struct node_job *job)
{
    struct attempt *a = LIST_ENTRY(job, struct attempt, job);
    a->batch.now = node_wall(a->queue->loop->broker->node);
    builder_init(&a->batch.letters, &BUILDER_OPTIONS_DEFAULT);
    letter_batch_build(&a->batch);
    if (a->batch.letters.count == 0)
        return;
    if (builder_finish(&a->batch.letters, &a->bytes, NULL) != 0)
        a->invalid = KE_MESSAGE_TOO_LARGE;
    else if (a->local)
        a->invalid = fit_to_local_topic(a);
}

static void poll_or_fail(struct attempt *a, int16_t error, const char *reason)
{
    if (++a->polls > POLLS_MAX)
        finish(a, error, reason);
    else
        node_timer_start(loop_of(a->queue), &a->poll, POLL_MS);
}

static void build_done(struct node_job *job)
{
    struct attempt *a = LIST_ENTRY(job, struct attempt, job);
    if (a->queue->stopped)
        chunk_unref(a->part.entry.rewritten);
    if (finish_if_stopped(a))
        return;
    if (a->batch.letters.count == 0 && a->batch.error != KE_NONE)
        finish(a, a->batch.error, "the original record cannot be read");
    else if (a->batch.letters.count == 0)
        poll_or_fail(a, KE_OFFSET_NOT_AVAILABLE, "the original record is not readable yet");
    else if (a->invalid != KE_NONE)
        finish(a, a->invalid, explain_write(a->invalid));
    else if (a->local)
        append_here(a);
    else
        produce_to_leader(a);
}

static size_t batch_bytes_max(const struct config_chain *chain)
{
    struct topic_config config;
    topic_config_resolve(chain, &config);
    size_t bytes = (size_t)(config.message_bytes_max < config.segment_bytes ? config.message_bytes_max
                                                                            : config.segment_bytes);
    bool recompresses = config.codec != TOPIC_CODEC_PRODUCER && config.codec != TOPIC_CODEC_NONE;
    return recompresses ? bytes - bytes / 32 : bytes; // a codec makes random bytes a little larger
}

// One reference, or NULL.
static struct partition *local_replica(struct broker_loop *loop, struct uuid topic, partition_id index)
{
    struct partition *p = partition_cache_find(&loop->partitions, loop->broker->replicas, topic, index);
    return p ? partition_ref(p) : NULL;
}

static void start_building(struct attempt *a, const struct config_chain *topic_config, bool copies)
{
    struct broker_loop *loop = a->queue->loop;
    const struct dead_letter_write *w = a->write;
    const struct image_topic *source = image_topic(a->image, w->key.topic_id);
    bool is_local = a->leader == loop->broker->settings.id;
    a->local = is_local ? local_replica(loop, a->to.topic_id, a->to.partition) : NULL;
    a->batch = (struct letter_batch){.group = w->key.group,
                                     .topic = source ? topic_name(source) : SLICE_NULL,
                                     .partition = w->key.partition,
                                     .ranges = w->ranges,
                                     .ranges_count = w->ranges_count,
                                     .source = copies ? local_replica(loop, w->key.topic_id, w->key.partition)
                                                      : NULL,
                                     .bytes_max = batch_bytes_max(topic_config)};
    if (!source || (copies && !a->batch.source)) {
        finish(a, KE_NOT_LEADER_OR_FOLLOWER, "this broker no longer has the original record");
    } else if (a->leader == LEADER_NONE || (is_local && !a->local)) {
        finish(a, KE_LEADER_NOT_AVAILABLE, "the dead-letter topic's partition has no leader");
    } else {
        a->job = (struct node_job){.work = build_work, .done = build_done, .loop = loop_of(a->queue)};
        node_pool_run(loop->broker->pool_read, &a->job);
    }
}

// ---- checking

static void check(struct attempt *a);

static void topic_created(void *data, int16_t error)
{
    struct attempt *a = data;
    if (error == KE_NONE || error == KE_TOPIC_ALREADY_EXISTS)
        check(a);
    else
        finish(a, error, "the dead-letter topic could not be created");
}

static void create_topic(struct attempt *a)
{
    struct broker *b = a->queue->loop->broker;
    struct kp_create_topics_request_creatable_topic_config configs[] = {
        {.name = SLICE_LIT(GUARD_KEY), .value = SLICE_LIT("true")},
        {.name = SLICE_LIT("message.timestamp.type"), .value = SLICE_LIT("CreateTime")},
    };
    struct kp_create_topics_request_creatable_topic topic = {.name = a->topic,
                                                             .num_partitions = -1,
                                                             .replication_factor = -1,
                                                             .configs = configs,
                                                             .configs_count =
                                                                 sizeof configs / sizeof *configs};
    a->asked_for_topic = true;
    b->env.ops->create_own_topic(b, loop_of(a->queue), &topic, a, topic_created);
}

static bool has_prefix(struct slice name, struct slice prefix)
{
    return prefix.len == 0 || (name.len >= prefix.len && memcmp(name.data, prefix.data, prefix.len) == 0);
}

// The broker writes with its own rights. The prefix and the topic's own key keep whoever configures a group
// from directing those writes at any other topic.
static void check(struct attempt *a)
{
    if (finish_if_stopped(a))
        return;
    const struct broker_settings *own = &a->queue->loop->broker->settings;
    struct share_broker_settings broker;
    release(a);
    a->image = image_ref(a->queue->loop->image);
    share_broker_settings_read(a->image, own->config, own->id, &broker);
    struct share_settings group = share_settings_for(&broker, a->image, a->write->key.group);
    a->topic = group.dead_letter_topic;
    if (a->topic.len == 0) {
        finish(a, KE_INVALID_CONFIG, "the group has no dead-letter topic");
        return;
    }
    const struct image_topic *t = image_topic_named(a->image, a->topic);
    struct config_chain config =
        image_configs(a->image, own->config, own->id, CONFIG_RESOURCE_TOPIC, a->topic);
    if (has_prefix(a->topic, SLICE_LIT("__")) || !has_prefix(a->topic, broker.dead_letter_prefix)) {
        finish(a, KE_INVALID_TOPIC_EXCEPTION,
               "the dead-letter topic's name must start with errors.deadletterqueue.topic.name.prefix, and "
               "not with __");
    } else if (!t && !broker.dead_letter_auto_create) {
        finish(a, KE_UNKNOWN_TOPIC_OR_PARTITION, "create the dead-letter topic with " GUARD_KEY "=true");
    } else if (!t && !a->asked_for_topic) {
        create_topic(a);
    } else if (!t || topic_partition_count(t) == 0) {
        poll_or_fail(a, KE_UNKNOWN_TOPIC_OR_PARTITION, "the dead-letter topic is being created");
    } else if (!config_resolve_bool(&config, CONFIG_KIND_TOPIC, GUARD_KEY)) {
        finish(a, KE_POLICY_VIOLATION, "set " GUARD_KEY "=true on the dead-letter topic");
    } else {
        a->to = (struct destination){topic_id(t), a->write->key.partition % topic_partition_count(t)};
        const struct image_partition *p = topic_partition(t, a->to.partition);
        a->leader = p ? p->leader : LEADER_NONE;
        start_building(a, &config, group.dead_letter_copies_record);
    }
}

static void poll_cb(struct node_timer *t)
{
    check(LIST_ENTRY(t, struct attempt, poll));
}

// ---- the queue

// Attempts that `done` starts wait for the next turn. After the stop all are admitted, and fail at once.
static void admit_cb(struct node_task *t)
{
    struct letter_queue *q = LIST_ENTRY(t, struct letter_queue, admit);
    q->admit_posted = false;
    struct list admitted;
    list_init(&admitted);
    if (q->stopped)
        list_splice_tail(&admitted, &q->waiting);
    for (unsigned i = q->active_count; i < ACTIVE_MAX && !list_is_empty(&q->waiting); i++)
        list_add_tail(&admitted, list_pop(&q->waiting));
    for (struct list_node *n; (n = list_pop(&admitted));) {
        list_add_tail(&q->active, n);
        q->active_count++;
        check(LIST_ENTRY(n, struct attempt, link));
    }
}

void dead_letters_write(struct broker_loop *loop, struct dead_letter_write *w)
{
    MUST(w->ranges_count > 0);
    struct attempt *a = mem_alloc(sizeof *a);
    *a = (struct attempt){.queue = loop->dead_letters, .write = w, .poll.fire = poll_cb};
    list_add_tail(&a->queue->waiting, &a->link);
    admit_soon(a->queue);
}

uint32_t dead_letters_backoff_ms(uint32_t failures)
{
    return (uint32_t)backoff_ms(BACKOFF_MS_FIRST, BACKOFF_MS_MAX, failures > 0 ? failures : 1);
}

struct dead_letter_figures dead_letters_figures(const struct broker *b)
{
    struct dead_letter_figures sum = {0};
    for (unsigned i = 0; i < b->loops_count; i++) {
        const struct letter_queue *q = b->loops[i].dead_letters;
        sum.written += q->written;
        sum.uncopied += q->uncopied;
        sum.attempts += q->attempts;
        sum.failures += q->failures;
    }
    return sum;
}

// Attempts that are at a pool or at the controller end when they come back.
static void stop_cb(struct node_task *t)
{
    struct letter_queue *q = LIST_ENTRY(t, struct letter_queue, stop);
    q->stopped = true;
    broker_calls_stop(&q->produces);
    LIST_FOR_EACH_SAFE(it, &q->active)
    {
        struct attempt *a = LIST_ENTRY(it, struct attempt, link);
        if (a->committing) {
            commit_cancel(&a->commit);
        } else if (node_timer_running(&a->poll)) {
            node_timer_stop(loop_of(q), &a->poll);
            (void)finish_if_stopped(a);
        }
    }
}

struct letter_queue *letter_queue__create(struct broker_loop *loop)
{
    struct letter_queue *q = mem_zalloc(sizeof *q);
    q->loop = loop;
    q->admit.run = admit_cb;
    q->stop.run = stop_cb;
    list_init(&q->waiting);
    list_init(&q->active);
    broker_calls_init(&q->produces, loop, &produce_api);
    return q;
}

void letter_queue__stop(struct letter_queue *q)
{
    node_loop_post(loop_of(q), &q->stop);
}

void letter_queue__free(struct letter_queue *q)
{
    broker_calls_fini(&q->produces);
    list_splice_tail(&q->active, &q->waiting);
    for (struct list_node *n; (n = list_pop(&q->active));) {
        struct attempt *a = LIST_ENTRY(n, struct attempt, link);
        if (a->committing) // a node that ends without a stop; the partition must forget the wait
            commit_wait_cancel(&a->part.wait);
        release(a);
        mem_free(a);
    }
    mem_free(q);
}
