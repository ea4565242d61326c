// SPDX-License-Identifier: Apache-2.0
// A plan as a value: its kinds by word, its nodes, copies, and plans with an event less.
#include "tests/sim/plan/plan.h"

#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/hash.h"

struct kind {
    const char *word; // in text
    const char *what; // what its numbers mean
};
static const struct kind kinds[PLAN_KINDS_COUNT] = {
#define KIND_ROW(name, word, what) [PLAN_##name] = {word, what},
    PLAN_KINDS(KIND_ROW)
#undef KIND_ROW
};

const char *plan_kind_word(enum plan_kind k)
{
    return kinds[k].word;
}

const char *plan_kind_what(enum plan_kind k)
{
    return kinds[k].what;
}

int plan_kind_of(struct slice word)
{
    for (int k = 0; k < PLAN_KINDS_COUNT; k++)
        if (slice_equal_str(word, kinds[k].word))
            return k;
    return -1;
}

bool plan_kind_is_fault(enum plan_kind k)
{
    return k < PLAN_TOPIC_CREATE;
}

bool plan_kind_is_of_store(enum plan_kind k)
{
    return k >= PLAN_STORE_ERROR && k <= PLAN_STORE_LATE;
}

bool plan_kind_is_of_capacity(enum plan_kind k)
{
    return k >= PLAN_LINK_RATE && k <= PLAN_NO_LOOKUPS;
}

uint32_t plan_nodes(const struct plan *p)
{
    return p->controllers + p->observers + p->brokers;
}

bool plan_is_controller(const struct plan *p, int node)
{
    return node >= 0 && (uint32_t)node < p->controllers + p->observers;
}

bool plan_is_broker(const struct plan *p, int node)
{
    return node >= 0 && (uint32_t)node < plan_nodes(p) && (p->combined || !plan_is_controller(p, node));
}

broker_id plan_placed_at(const struct plan *p, uint64_t draw, partition_id partition)
{
    uint32_t first = p->combined ? 0 : p->controllers + p->observers;
    uint64_t step = p->pause_ms ? 0 : (uint64_t)partition; // a round has one leader
    return (broker_id)(first + hash_u64(draw + step) % (plan_nodes(p) - first)) + 1;
}

void plan_topic_name(const struct plan *p, int64_t number, char out[PLAN_NAME_BYTES])
{
    if (p->name_bytes == 0 || number < 0 || number >= PLAN_TOPICS_MAX) {
        (void)snprintf(out, PLAN_NAME_BYTES, "t%lld", (long long)number);
        return;
    }
    memset(out, 't', p->name_bytes);
    out[p->name_digit % p->name_bytes] = (char)('0' + number);
    out[p->name_bytes] = '\0';
}

bool plan_syncs_every_topic(const struct plan *p)
{
    return p->flushed_topics == p->topics && (p->syncs || (p->keeps_promises && !plan_is_replicated(p)));
}

bool plan_topic_is_flushed(const struct plan *p, const char *name)
{
    char flushed[PLAN_NAME_BYTES];
    if (plan_syncs_every_topic(p))
        return true;
    for (uint32_t number = 0; number < p->flushed_topics; number++) {
        plan_topic_name(p, number, flushed);
        if (strcmp(name, flushed) == 0)
            return true;
    }
    if (p->syncs && name[0] == '_')
        return true;
    for (int64_t number = PLAN_GROUP_TOPIC; p->syncs && number <= PLAN_UNTRIMMED_TOPIC; number++) {
        plan_topic_name(p, number, flushed);
        if (strcmp(name, flushed) == 0)
            return true;
    }
    return strcmp(name, PLAN_COPY_TOPIC_NAME) == 0 ||
           (p->seed % 2 == 1 && strcmp(name, PLAN_UNDO_TOPIC_NAME) == 0);
}

bool plan_has_event(const struct plan *p, enum plan_kind kind)
{
    for (size_t i = 0; i < p->events_count; i++)
        if (p->events[i].kind == kind)
            return true;
    return false;
}

bool plan_has_group(const struct plan *p)
{
    for (uint32_t i = 0; i < p->clients_count; i++)
        if (p->clients[i].kind == PLAN_CLASSIC_MEMBER || p->clients[i].kind == PLAN_CONSUMER_MEMBER)
            return true;
    return plan_has_streams_group(p);
}

bool plan_has_streams_group(const struct plan *p)
{
    for (uint32_t i = 0; i < p->clients_count; i++)
        if (p->clients[i].kind == PLAN_STREAMS_MEMBER)
            return true;
    return false;
}

bool plan_has_transactions(const struct plan *p)
{
    for (uint32_t i = 0; i < p->clients_count; i++)
        if (p->clients[i].kind >= PLAN_TXN_PRODUCER)
            return true;
    return false;
}

bool plan_has_share_group(const struct plan *p)
{
    for (uint32_t i = 0; i < p->clients_count; i++)
        if (p->clients[i].kind == PLAN_SHARE_DISPATCHER || p->clients[i].kind == PLAN_SHARE_WORKER)
            return true;
    return false;
}

uint32_t plan_brokers(const struct plan *p)
{
    return p->combined ? plan_nodes(p) : p->brokers;
}

void plan_place(const struct plan *p, uint64_t draw, partition_id partition, broker_id *out, uint32_t count)
{
    broker_id last = (broker_id)plan_nodes(p), id = plan_placed_at(p, draw, partition);
    for (uint32_t i = 0; i < count; i++) {
        out[i] = id;
        id = id < last ? id + 1 : last + 1 - (broker_id)plan_brokers(p);
    }
}

void plan_init(struct plan *p)
{
    *p = (struct plan){.seed = 1,
                       .mode = PLAN_SURVIVE,
                       .controllers = 1,
                       .brokers = 1,
                       .dynamic = true,
                       .topics = 1,
                       .replicas = 1,
                       .min_isr = 1,
                       .log_dirs = 1,
                       .data_loops = 1,
                       .faults_ms = 5000,
                       .settle_ms = 60000,
                       .net_us_min = 50,
                       .net_us_max = 500,
                       .disk_us_min = 20,
                       .disk_us_max = 200};
}

void plan_free(struct plan *p)
{
    free(p->events);
    p->events = NULL;
    p->events_count = 0;
}

void plan_copy(struct plan *to, const struct plan *from)
{
    *to = *from;
    to->events = NULL;
    if (from->events_count > 0) {
        size_t bytes = from->events_count * sizeof *from->events;
        to->events = malloc(bytes);
        MUST(to->events != NULL);
        memcpy(to->events, from->events, bytes);
    }
}

void plan_remove_event(struct plan *p, size_t i)
{
    MUST(i < p->events_count);
    memmove(&p->events[i], &p->events[i + 1], (p->events_count - i - 1) * sizeof *p->events);
    p->events_count--;
}
