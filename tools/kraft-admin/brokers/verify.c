// SPDX-License-Identifier: Apache-2.0
// Plans the ranges that each replica checks, and compares their digests.
//
// Each replica is read whole, in up to three ranges: the one that is committed on all replicas, whose digest
// is compared, and what it has before and after that. Partitions go in small groups, so that retention rarely
// moves a log start between planning and reading. A partition whose result a repair, an election or retention
// may have spoiled is checked a second time.
#include "tools/kraft-admin/brokers/verify.h"

#include "core/base/mem.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/text/units.h"

#define GROUP_PARTITIONS_MAX 500
#define GROUP_BYTES (1LL << 30) // a group ends with the partition that reaches this size
#define REPAIR_POLL_MS 100

struct selection {
    struct verify_partition **items;
    int32_t count;
};

// ---- brokers --------------------------------------------------------------------------------------------

// Takes the connections over from the client, because requests stay in flight on them.
static void connect_brokers(struct verify *v)
{
    struct admin *a = v->admin;
    struct kclient_calls calls = {.arena = &a->arena};
    for (struct verify_broker *b = v->brokers; b < v->brokers + v->brokers_count; b++)
        kclient_calls_add(&calls, b->id, KP_API_VERIFY_REPLICAS, NULL)->data = b;
    (void)kclient_refresh(a->client, &a->err);
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call;
         call = call->next) {
        struct verify_broker *b = call->data;
        b->problem = call->err == ERR_NOTFOUND ? "it is down" : call->failure;
        if (b->problem)
            continue;
        struct kclient_broker *known = kclient_find_broker(a->client, b->id);
        b->conn = known->conn;
        known->conn = NULL;
        if (kclient_version(b->conn, KP_API_VERIFY_REPLICAS, 0) != 0)
            b->problem = "it is Apache Kafka or an older Kraft, which cannot verify replicas";
    }
}

static struct verify_broker *broker_of(struct verify *v, broker_id id)
{
    for (int32_t i = 0; i < v->brokers_count; i++)
        if (v->brokers[i].id == id)
            return &v->brokers[i];
    struct verify_broker *b = &v->brokers[v->brokers_count++];
    *b = (struct verify_broker){.id = id};
    return b;
}

void verify_open(struct verify *v, const struct kp_metadata_response *metadata, partition_id only)
{
    struct arena *arena = &v->admin->arena;
    size_t partitions = 0, replicas = 0;
    for (int32_t t = 0; t < metadata->topics_count; t++)
        for (int32_t i = 0; i < metadata->topics[t].partitions_count; i++, partitions++)
            replicas += (size_t)metadata->topics[t].partitions[i].replica_nodes_count;
    v->partitions = arena_alloc(arena, partitions * sizeof *v->partitions + 1);
    v->brokers = mem_alloc(replicas * sizeof *v->brokers + 1);
    for (int32_t t = 0; t < metadata->topics_count; t++) {
        const struct kp_metadata_response_metadata_response_topic *topic = &metadata->topics[t];
        for (int32_t i = 0; i < topic->partitions_count; i++) {
            const struct kp_metadata_response_metadata_response_partition *from = &topic->partitions[i];
            if (only >= 0 && from->partition_index != only)
                continue;
            struct verify_partition *p = &v->partitions[v->partitions_count++];
            *p = (struct verify_partition){
                .topic = topic->name,
                .topic_id = topic->topic_id,
                .index = from->partition_index,
                .replicas = arena_zalloc(arena, (size_t)from->replica_nodes_count * sizeof *p->replicas + 1),
                .replicas_count = from->replica_nodes_count};
            for (int32_t k = 0; k < p->replicas_count; k++)
                p->replicas[k].broker = broker_of(v, from->replica_nodes[k]);
        }
    }
    connect_brokers(v);
}

void verify_close(struct verify *v)
{
    for (int32_t i = 0; i < v->brokers_count; i++) {
        kclient_hangup(v->brokers[i].conn);
        mem_free(v->brokers[i].ranges);
    }
    mem_free(v->brokers);
}

// ---- one partition --------------------------------------------------------------------------------------

static int64_t size_of(const struct verify_partition *p)
{
    int64_t size = 0;
    for (int32_t i = 0; i < p->replicas_count; i++)
        size += p->replicas[i].problem ? 0 : p->replicas[i].size;
    return size;
}

static void plan(struct verify_partition *p)
{
    p->from = 0;
    p->to = INT64_MAX;
    for (const struct verify_replica *r = p->replicas; r < p->replicas + p->replicas_count; r++) {
        if (r->problem)
            continue;
        p->from = r->log_start > p->from ? r->log_start : p->from;
        p->to = r->high_watermark < p->to ? r->high_watermark : p->to;
    }
    for (struct verify_replica *r = p->replicas; r < p->replicas + p->replicas_count; r++) {
        if (r->problem)
            continue;
        r->bytes = 0;
        r->digest = 0;
        r->incomplete = false;
        log_offset rest = r->log_start;
        if (p->from < p->to) {
            if (r->log_start < p->from)
                verify_queue(p, r, r->log_start, p->from, false);
            verify_queue(p, r, p->from, p->to, true);
            rest = p->to;
        }
        if (rest < r->log_end)
            verify_queue(p, r, rest, r->log_end, false);
    }
}

static enum verify_comparison compare(const struct verify_partition *p)
{
    const struct verify_replica *first = NULL;
    bool compacted = false, different = false, changed = false;
    int complete = 0;
    for (const struct verify_replica *r = p->replicas; r < p->replicas + p->replicas_count; r++) {
        compacted |= r->compacted;
        changed |= !r->problem && r->incomplete && !r->damaged;
        if (r->problem || r->incomplete)
            continue;
        complete++;
        first = first ? first : r;
        different |= r->digest != first->digest;
    }
    if (compacted)
        return COMPARISON_COMPACTED;
    if (different || changed)
        return different ? COMPARISON_DIFFERENT : COMPARISON_CHANGED;
    if (complete < 2)
        return COMPARISON_SINGLE;
    return p->from < p->to ? COMPARISON_EQUAL : COMPARISON_EMPTY;
}

// With one replica there is nothing to repair it from.
static bool awaits_repair(const struct verify_partition *p)
{
    for (int32_t i = 0; p->replicas_count > 1 && i < p->replicas_count; i++)
        if (p->replicas[i].damaged && !p->replicas[i].problem)
            return true;
    return false;
}

static bool needs_second_check(const struct verify_partition *p)
{
    for (int32_t i = 0; i < p->replicas_count; i++)
        if (p->replicas[i].damage_count > 0 && !p->replicas[i].damaged)
            return true;
    return p->comparison == COMPARISON_DIFFERENT || p->comparison == COMPARISON_CHANGED;
}

// ---- many -----------------------------------------------------------------------------------------------

// Of all partitions if `wanted` is NULL.
static void select_where(struct verify *v, struct selection *s,
                         bool (*wanted)(const struct verify_partition *p))
{
    s->count = 0;
    for (int32_t i = 0; i < v->partitions_count; i++)
        if (!wanted || wanted(&v->partitions[i]))
            s->items[s->count++] = &v->partitions[i];
}

static void describe(struct verify *v, struct selection s)
{
    for (int32_t i = 0; i < s.count; i++)
        for (int32_t k = 0; k < s.items[i]->replicas_count; k++)
            if (!s.items[i]->replicas[k].problem)
                verify_queue(s.items[i], &s.items[i]->replicas[k], 0, 0, false);
    verify_drain(v, false);
}

static void check(struct verify *v, struct selection s)
{
    v->counts.partitions_total += s.count;
    for (int32_t i = 0; i < s.count; i++)
        v->counts.bytes_total += size_of(s.items[i]);
    for (int32_t done = 0; done < s.count && !v->denied;) {
        struct selection group = {.items = s.items + done};
        for (int64_t bytes = 0; done < s.count && group.count < GROUP_PARTITIONS_MAX && bytes < GROUP_BYTES;
             done++)
            bytes += size_of(group.items[group.count++]);
        describe(v, group);
        for (int32_t i = 0; i < group.count; i++)
            plan(group.items[i]);
        verify_drain(v, true);
        for (int32_t i = 0; i < group.count; i++)
            group.items[i]->comparison = compare(group.items[i]);
        v->counts.partitions += group.count;
        if (v->progress.terminal)
            progress_draw(&v->progress, v->counts);
    }
    progress_clear(&v->progress);
}

static void await_repairs(struct verify *v, struct selection *s)
{
    int64_t deadline = kclient_now_ms() + v->wait_ms;
    select_where(v, s, awaits_repair);
    if (s->count > 0 && v->wait_ms > 0)
        (void)fprintf(stderr, "Found damage; waiting up to %s for its repair.\n",
                      units_duration(v->wait_ms).text);
    while (s->count > 0 && kclient_now_ms() < deadline) {
        sleep_ms(REPAIR_POLL_MS);
        describe(v, *s);
        select_where(v, s, awaits_repair);
    }
}

void verify_run(struct verify *v)
{
    struct selection s = {
        .items = arena_alloc(&v->admin->arena,
                             (size_t)v->partitions_count * sizeof(struct verify_partition *) + 1)};
    v->progress = progress_begin();
    v->progress.printed_ms = kclient_now_ms(); // a short run prints no line
    select_where(v, &s, NULL);
    describe(v, s);
    progress_sample(&v->progress, 0);
    check(v, s);
    await_repairs(v, &s);
    select_where(v, &s, needs_second_check);
    check(v, s);
}
