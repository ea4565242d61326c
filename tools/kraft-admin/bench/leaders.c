// SPDX-License-Identifier: Apache-2.0
// Keeps the partitions of kraft-admin bench assigned to workers for their current leaders.
#include "core/base/mem.h"
#include "tools/kraft-admin/bench/worker.h"
#include "tools/kraft-admin/topics/topics.h"

typedef struct kp_metadata_response_metadata_response_topic topic_metadata;

static struct bench_partition *find_partition(const struct bench *b, int32_t index)
{
    return index >= 0 && index < b->partitions_count ? &b->partitions[index] : NULL;
}

// ERR_INVALID if asking again cannot help, or if another topic has taken the name and must not be written to.
static int describe(struct bench *b, const topic_metadata **out)
{
    struct kp_metadata_response m = {0};
    int rc = admin_find_leaders(b->a, b->topic, &m);
    if (rc == ERR_AGAIN && m.topics_count == 1 && !kafka_error_is_retriable(m.topics[0].error_code))
        return ERR_INVALID;
    if (rc)
        return rc;
    *out = &m.topics[0];
    if (!uuid_is_zero(b->topic_id) && !uuid_equal(b->topic_id, m.topics[0].topic_id))
        return err_set(&b->a->err, ERR_INVALID, "%s was deleted and created again during the run", b->topic);
    return 0;
}

// Moves the position of each partition that needs it into the log. ERR_AGAIN if a leader did not tell.
static int list_offsets(struct bench *b, const topic_metadata *topic)
{
    struct partition_offset *start, *end;
    int rc = offsets_try(b->a, topic, OFFSET_EARLIEST, false, &start);
    if (rc || (rc = offsets_try(b->a, topic, OFFSET_LATEST, false, &end)))
        return rc;
    pthread_mutex_lock(&b->lock);
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        struct bench_partition *p = find_partition(b, start[i].partition);
        int error = start[i].error ? start[i].error : end[i].error;
        if (!p || !p->needs_offsets)
            continue;
        if (error) {
            rc = err_set(&b->a->err, ERR_AGAIN, "%s-%d: %s: %s", b->topic, start[i].partition,
                         kafka_error_name(error), kafka_error_text(error));
            continue;
        }
        p->start = start[i].offset;
        p->empty = start[i].offset >= end[i].offset;
        p->position = p->position < p->start        ? p->start
                      : p->position > end[i].offset ? end[i].offset
                                                    : p->position;
        p->needs_offsets = false;
    }
    pthread_mutex_unlock(&b->lock);
    return rc;
}

// Needs the lock.
static void set_leader(struct bench *b, struct bench_partition *p, node_id leader, int64_t now)
{
    for (int role = 0; leader < 0 && role < BENCH_ROLES; role++)
        if (b->phase.active[role] && p->failing_ns[role] == 0) {
            p->failing_ns[role] = now;
            b->trouble_code =
                err_set(&b->trouble, ERR_AGAIN, "%s-%d has no leader", b->topic, (int)(p - b->partitions));
        }
    if (leader == p->leader)
        return;
    for (int32_t i = 0; i < b->workers_count; i++)
        if (bench_worker_owns(b->workers[i], p))
            b->workers[i]->deposed_ns = now;
    if (p->leader < 0 && p->retries_count == 0) // at a low rate, its next success may be far away
        memset(p->failing_ns, 0, sizeof p->failing_ns);
    b->leader_changes += leader >= 0;
    p->leader = leader;
    p->connection = -1;
}

// Spreads the broker's new partitions over its connections and starts their workers. Needs the lock.
static int assign(struct bench *b, const struct kclient_broker *broker)
{
    bool needed[BENCH_ROLES] = {b->o.load != BENCH_CONSUME || !b->o.existing, b->o.load != BENCH_PRODUCE};
    int32_t led = 0, used = 0;
    for (struct bench_partition *p = b->partitions; p < b->partitions + b->partitions_count; p++) {
        if (p->leader != broker->id)
            continue;
        if (p->connection < 0)
            p->connection = (int32_t)(led % b->o.connections);
        used = p->connection >= used ? p->connection + 1 : used;
        led++;
    }
    int rc = 0;
    for (int32_t connection = 0; connection < used; connection++)
        for (int role = 0; rc == 0 && role < BENCH_ROLES; role++)
            rc = needed[role] ? bench_worker_ensure(b, (enum bench_role)role, broker, connection) : 0;
    return rc;
}

static int follow(struct bench *b, const topic_metadata *topic)
{
    const struct kclient *client = b->a->client;
    bool needs_offsets = false;
    int rc = 0;
    pthread_mutex_lock(&b->lock);
    if (!b->cluster_id && client->cluster_id)
        b->cluster_id = slice_dup_str(slice_str(client->cluster_id));
    int64_t now = kclient_now_ns();
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        struct bench_partition *p = find_partition(b, topic->partitions[i].partition_index);
        if (!p)
            continue;
        set_leader(b, p, topic->partitions[i].leader_id, now);
        needs_offsets |= p->needs_offsets;
        if (p->leader < 0 || p->needs_offsets)
            b->stale = true;
    }
    for (size_t i = 0; rc == 0 && i < client->brokers_count; i++)
        rc = assign(b, &client->brokers[i]);
    pthread_mutex_unlock(&b->lock);
    return rc == 0 && needs_offsets ? list_offsets(b, topic) : rc;
}

int bench_leaders_refresh(struct bench *b)
{
    const topic_metadata *topic;
    int rc = describe(b, &topic);
    rc = rc ? rc : follow(b, topic);
    arena_reset(&b->a->arena);
    return rc;
}

static int adopt(struct bench *b)
{
    const topic_metadata *topic;
    int rc = describe(b, &topic);
    if (rc)
        return rc;
    if (topic->is_internal)
        return err_set(&b->a->err, ERR_INVALID, "%s is an internal topic; name another", b->topic);
    if (topic->partitions_count > BENCH_PARTITIONS_MAX)
        return err_set(&b->a->err, ERR_INVALID, "%s has more than %d partitions", b->topic,
                       BENCH_PARTITIONS_MAX);
    if (topic->partitions_count < (b->created ? b->o.partitions : 1))
        return err_set(&b->a->err, ERR_AGAIN, "%s does not have all its partitions yet", b->topic);
    b->topic_id = topic->topic_id;
    b->replicas = topic->partitions[0].replica_nodes_count;
    b->partitions_count = topic->partitions_count;
    b->partitions = mem_calloc((size_t)b->partitions_count, sizeof *b->partitions);
    for (int32_t i = 0; i < b->partitions_count; i++)
        b->partitions[i] = (struct bench_partition){
            .leader = -1, .position = b->o.load == BENCH_CONSUME ? 0 : INT64_MAX, .needs_offsets = true};
    return 0;
}

int bench_leaders_await(struct bench *b)
{
    for (int64_t deadline = kclient_now_ms() + b->client.timeout_ms; !bench_signal;) {
        int rc = b->partitions ? 0 : adopt(b);
        if (rc == 0 && (rc = bench_leaders_refresh(b)) == 0)
            break;
        if (rc == ERR_INVALID || rc == ERR_LOGIN || (rc == ERR_NOTFOUND && !b->created) ||
            kclient_now_ms() > deadline)
            return admin_failed(b->a, rc);
        arena_reset(&b->a->arena);
        bench_sleep_until(kclient_now_ns() + BENCH_IDLE_NS);
    }
    return ADMIN_OK;
}
