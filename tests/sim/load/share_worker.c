// SPDX-License-Identifier: Apache-2.0
// A member of the share group (KIP-932).
//
// It accepts, releases, rejects and renews records in any order, with its fetches or apart from them, and
// always releases some records so that they reach the delivery limit, or pass Kafka's if there is none. While
// faults last, it also stalls past its locks, closes a session with records in hand, or dies and returns as a
// new member.
#include <stdlib.h>
#include "core/base/hash.h"
#include "core/protocol/gen/share_acknowledge_request.h"
#include "core/protocol/gen/share_acknowledge_response.h"
#include "core/protocol/gen/share_fetch_request.h"
#include "core/protocol/gen/share_fetch_response.h"
#include "core/protocol/gen/share_group_heartbeat_request.h"
#include "core/protocol/gen/share_group_heartbeat_response.h"
#include "core/record/batch.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/load/share_client.h"
#include "tests/sim/mirror.h"

#define PARTITIONS PLAN_TXN_PARTITIONS
#define HELD_MAX 4096     // offsets of a partition; more than a window has
#define POISON_ONE_IN 40  // records
#define POISON_FAILURES 6 // of such a record, if no limit ends them
#define JOIN_WAIT_MS 2000 // the coordinator holds a heartbeat while it initializes partitions
#define DRAIN_RECORDS 200 // of a fetch, once the clients are stopped
#define KEPT (-1)         // in place of an acknowledge type
#define EPOCH_CLOSE (-1)

struct held {
    log_offset offset;
    bool gap;      // it has no record
    int8_t ack;    // in the request under way, or KEPT
    int16_t count; // of deliveries
};

struct session {
    int32_t epoch;       // of the next request; 0 opens it
    uint32_t partitions; // that the broker knows of, as bits
};

struct holding {
    int node;                   // that has handed them out
    struct held list[HELD_MAX]; // ascending
    int32_t count;
};

struct worker {
    struct share_client link;
    char id[UUID_TEXT_BYTES]; // member id; empty: none yet
    int32_t epoch;            // member epoch
    struct uuid topic_id;     // as assigned
    uint32_t assigned;        // partitions, as bits
    uint64_t heartbeat_ms;    // when the next one is due
    uint64_t era;             // in which it has joined
    uint64_t stalled_ms;      // it does nothing until then
    struct session sessions[WIRE_NODES_MAX];
    struct holding held[PARTITIONS];
    struct effort joining, fetching[PARTITIONS];
    // The request under way.
    int node;
    uint64_t node_life;
    struct sim_share_exchange exchanges[PARTITIONS];
};

static struct sim *sim_of(const struct worker *w)
{
    return w->link.client->load->sim;
}

// Its application has been stopped, since the site has lost the topic.
static bool is_outdated(const struct worker *w)
{
    return w->era != sim_share_era(sim_of(w));
}

static void end_session(struct worker *w, int node)
{
    w->sessions[node] = (struct session){0};
    for (int p = 0; p < PARTITIONS; p++)
        if (w->held[p].node == node)
            w->held[p].count = 0;
}

// ---- membership

static void on_heartbeat(void *state, const void *answer)
{
    struct worker *w = state;
    const struct kp_share_group_heartbeat_response *a = answer;
    if (a)
        client_note_error(w->link.client, a->error_code);
    if (!a || a->error_code != KE_NONE) {
        sim_trace(sim_of(w), w->link.client->wire.client_id, "share heartbeat: error %d",
                  a ? a->error_code : -1);
        w->link.coordinator = -1;
        w->epoch = 0; // an answer with an assignment may be lost
        return;
    }
    w->joining = (struct effort){0};
    w->epoch = a->member_epoch;
    w->heartbeat_ms = client_now_ms(w->link.client) + SIM_GROUP_HEARTBEAT_MS;
    w->assigned = a->assignment ? 0 : w->assigned;
    for (int32_t i = 0; a->assignment && i < a->assignment->topic_partitions_count; i++) {
        w->topic_id = a->assignment->topic_partitions[i].topic_id;
        for (int32_t k = 0; k < a->assignment->topic_partitions[i].partitions_count; k++)
            w->assigned |= 1u << a->assignment->topic_partitions[i].partitions[k];
    }
}

static void heartbeat(struct worker *w)
{
    struct slice topic = SLICE_LIT(PLAN_TXN_TOPIC_NAME);
    if (w->id[0] == 0) {
        uint64_t random[2] = {client_random(w->link.client), client_random(w->link.client)};
        struct uuid id;
        memcpy(id.b, random, sizeof id.b);
        uuid_format(id, w->id);
    }
    struct kp_share_group_heartbeat_request q = {.group_id = SLICE_LIT(SIM_SHARE_GROUP),
                                                 .member_id = slice_str(w->id),
                                                 .member_epoch = w->epoch,
                                                 .subscribed_topic_names = w->epoch == 0 ? &topic : NULL,
                                                 .subscribed_topic_names_count = w->epoch == 0 ? 1 : -1};
    w->heartbeat_ms = client_now_ms(w->link.client) + SIM_GROUP_HEARTBEAT_MS / 4;
    if (sim_of(w)->mirror)
        sim_of(w)->mirror->has_workers[sim_of(w)->site] = true;
    share_client_ask_coordinator(
        &w->link,
        (struct wire_request){
            .api = KP_API_SHARE_GROUP_HEARTBEAT, .version = 1, .body = &q, .wait_ms = JOIN_WAIT_MS},
        on_heartbeat);
}

static void die(struct worker *w)
{
    sim_trace(sim_of(w), w->link.client->wire.client_id, "worker dies");
    wire_hang_up(&w->link.client->wire);
    for (int node = 0; node < WIRE_NODES_MAX; node++)
        end_session(w, node);
    w->id[0] = 0;
    w->epoch = 0;
    w->assigned = 0;
    w->heartbeat_ms = 0;
}

// ---- in which leader epoch a request was served

static leader_epoch epoch_at_node(const struct worker *w, int32_t partition, leader_epoch unknown)
{
    const struct sim_node *n = sim_cluster_node(sim_of(w)->cluster, (unsigned)w->node);
    const struct partition *p = n->life == w->node_life ? sim_node_replica(n, w->topic_id, partition) : NULL;
    return p ? p->state.epoch : unknown;
}

static void begin_exchange(struct worker *w, int node)
{
    w->node = node;
    w->node_life = sim_cluster_node(sim_of(w)->cluster, (unsigned)node)->life;
    for (int p = 0; p < PARTITIONS; p++)
        w->exchanges[p] = (struct sim_share_exchange){.sent_us = world_now(sim_of(w)->world),
                                                      .epoch_min = epoch_at_node(w, p, 0)};
}

static void note(struct worker *w, int32_t partition, struct sim_share event)
{
    event.partition = partition;
    event.exchange = w->exchanges[partition];
    event.exchange.epoch_max = epoch_at_node(w, partition, INT32_MAX);
    share_client_note(&w->link, event);
}

// ---- acknowledging

// Without a limit, each such record stalls a small window for seconds. So the drain at the end accepts them.
static bool is_poison(const struct worker *w, const struct held *h)
{
    const struct plan *p = sim_of(w)->plan;
    if (p->retries_jobs && (h->count > POISON_FAILURES || w->link.client->stopped))
        return false;
    return hash_u64((uint64_t)h->offset + p->seed) % POISON_ONE_IN == 0;
}

static int8_t choose_ack(struct worker *w, const struct held *h, bool may_renew)
{
    struct client *c = w->link.client;
    uint64_t draw = client_between(c, 0, 99);
    if (h->gap)
        return SIM_ACK_GAP;
    if (is_poison(w, h))
        return SIM_ACK_RELEASE;
    if (c->stopped || draw < 70)
        return SIM_ACK_ACCEPT;
    if (draw < 80)
        return draw < 77 ? SIM_ACK_RELEASE : SIM_ACK_REJECT;
    return may_renew ? SIM_ACK_RENEW : KEPT;
}

struct ack_range {
    log_offset first, last;
    int8_t *types;
    int32_t types_count;
};

// Decides about the records of a partition that the node has handed out. Returns the number of ranges.
static int32_t choose_acks(struct worker *w, int32_t partition, bool may_renew, struct arena *arena,
                           struct ack_range **out)
{
    struct holding *held = &w->held[partition];
    int32_t count = 0;
    int8_t *types = arena_alloc(arena, (size_t)held->count + 1);
    struct ack_range *ranges = *out = arena_alloc(arena, ((size_t)held->count + 1) * sizeof *ranges);
    for (int32_t i = 0; held->node == w->node && i < held->count; i++) {
        struct held *h = &held->list[i];
        types[i] = h->ack = choose_ack(w, h, may_renew);
        if (h->ack == KEPT)
            continue;
        if (!h->gap)
            note(
                w, partition,
                (struct sim_share){.kind = SHARE_ACK_SENT, .offset = h->offset, .ack = (enum sim_ack)h->ack});
        if (count == 0 || ranges[count - 1].last + 1 != h->offset || client_chance(w->link.client, 20))
            ranges[count++] = (struct ack_range){.first = h->offset, .types = &types[i]};
        ranges[count - 1].last = h->offset;
        ranges[count - 1].types_count++;
    }
    for (struct ack_range *r = ranges; r < ranges + count; r++)
        if (memcmp(r->types, r->types + 1, (size_t)r->types_count - 1) == 0)
            r->types_count = 1;
    return count;
}

// After any other error, nobody knows whether the acknowledgements were stored.
static void take_ack_result(struct worker *w, int32_t partition, int error)
{
    struct holding *held = &w->held[partition];
    int32_t kept = 0;
    if (held->node != w->node)
        return;
    for (const struct held *h = held->list; h < held->list + held->count; h++) {
        if (h->ack != KEPT && !h->gap && (error == KE_NONE || error == KE_INVALID_RECORD_STATE))
            note(w, partition,
                 (struct sim_share){.kind = error ? SHARE_ACK_REFUSED : SHARE_ACK_CONFIRMED,
                                    .offset = h->offset,
                                    .ack = (enum sim_ack)h->ack});
        if (h->ack == KEPT || (h->ack == SIM_ACK_RENEW && error == KE_NONE))
            held->list[kept++] = (struct held){h->offset, h->gap, KEPT, h->count};
    }
    held->count = kept;
}

static void check_error(struct worker *w, int32_t partition, int error)
{
    if (error == KE_NONE)
        return;
    sim_trace(sim_of(w), w->link.client->wire.client_id, "share partition %d: error %d from n%d", partition,
              error, w->node);
    topics_refresh_soon(&w->link.client->topics);
}

static void lose_session(struct worker *w, int error)
{
    check_error(w, -1, error);
    end_session(w, w->node);
}

// Forgets what the response has left unanswered, and a session that was closed.
static void end_exchange(struct worker *w)
{
    for (int p = 0; p < PARTITIONS; p++)
        take_ack_result(w, p, KE_UNKNOWN_SERVER_ERROR);
    if (w->sessions[w->node].epoch == 0)
        end_session(w, w->node);
}

static void on_acknowledged(void *state, const void *answer)
{
    struct worker *w = state;
    const struct kp_share_acknowledge_response *a = is_outdated(w) ? NULL : answer;
    if (!a || a->error_code != KE_NONE) {
        lose_session(w, a ? a->error_code : KE_NETWORK_EXCEPTION);
        return;
    }
    for (int32_t i = 0; a->responses_count > 0 && i < a->responses[0].partitions_count; i++) {
        const struct kp_share_acknowledge_response_partition_data *p = &a->responses[0].partitions[i];
        MUST(p->partition_index >= 0 && p->partition_index < PARTITIONS);
        check_error(w, p->partition_index, p->error_code);
        take_ack_result(w, p->partition_index, p->error_code);
    }
    end_exchange(w);
}

static void acknowledge(struct worker *w, bool close, struct arena *arena)
{
    struct kp_share_acknowledge_request_acknowledge_partition parts[PARTITIONS] = {0};
    struct kp_share_acknowledge_request_acknowledge_topic topic = {.topic_id = w->topic_id,
                                                                   .partitions = parts};
    struct session *s = &w->sessions[w->node];
    bool renews = !close && client_chance(w->link.client, 50);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        struct ack_range *ranges;
        struct kp_share_acknowledge_request_acknowledge_partition *to = &parts[topic.partitions_count];
        int32_t count = choose_acks(w, p, renews, arena, &ranges);
        if (count == 0)
            continue;
        topic.partitions_count++;
        to->partition_index = p;
        to->acknowledgement_batches = arena_alloc(arena, (size_t)count * sizeof *to->acknowledgement_batches);
        for (const struct ack_range *r = ranges; r < ranges + count; r++)
            to->acknowledgement_batches[to->acknowledgement_batches_count++] =
                (struct kp_share_acknowledge_request_acknowledgement_batch){.first_offset = r->first,
                                                                            .last_offset = r->last,
                                                                            .acknowledge_types = r->types,
                                                                            .acknowledge_types_count =
                                                                                r->types_count};
    }
    struct kp_share_acknowledge_request q = {.group_id = SLICE_LIT(SIM_SHARE_GROUP),
                                             .member_id = slice_str(w->id),
                                             .share_session_epoch = close ? EPOCH_CLOSE : s->epoch,
                                             .is_renew_ack = renews,
                                             .topics = &topic,
                                             .topics_count = topic.partitions_count > 0};
    s->epoch = q.share_session_epoch + 1;
    share_client_ask(
        &w->link,
        (struct wire_request){
            .node = (unsigned)w->node, .api = KP_API_SHARE_ACKNOWLEDGE, .version = 2, .body = &q},
        on_acknowledged);
}

// ---- fetching

static struct held *hold(struct holding *held, log_offset offset)
{
    int32_t at = held->count;
    while (at > 0 && held->list[at - 1].offset >= offset)
        at--;
    if (at == held->count || held->list[at].offset != offset) {
        MUST(held->count < HELD_MAX);
        memmove(&held->list[at + 1], &held->list[at], (size_t)(held->count++ - at) * sizeof *held->list);
    }
    held->list[at] = (struct held){.offset = offset, .gap = true, .ack = KEPT};
    return &held->list[at];
}

static void take_batch(struct worker *w, const struct kp_share_fetch_response_partition_data *p,
                       const uint8_t *batch)
{
    struct record_iter it;
    struct record r;
    record_iter_init(&it, batch, NULL, NULL);
    while (record_iter_next(&it, &r, NULL) == 0)
        for (int32_t i = 0; i < p->acquired_records_count; i++) {
            if (r.offset < p->acquired_records[i].first_offset ||
                r.offset > p->acquired_records[i].last_offset)
                continue;
            struct held *h = hold(&w->held[p->partition_index], r.offset);
            h->gap = false;
            h->count = p->acquired_records[i].delivery_count;
            note(w, p->partition_index,
                 (struct sim_share){.kind = SHARE_DELIVERED,
                                    .offset = r.offset,
                                    .value = share_value_of(r.value),
                                    .count = h->count});
        }
    record_iter_fini(&it);
}

// Like the stock clients, it takes an acquired offset without a record for a gap. After a damaged batch it
// acknowledges nothing, and the locks expire.
static void take_records(struct worker *w, const struct kp_share_fetch_response_partition_data *p)
{
    struct holding *held = &w->held[p->partition_index];
    struct batch_iter it = batch_iter_of(p->records.bytes);
    while (batch_iter_next(&it))
        if (batch_check_crc(it.batch, NULL) != 0)
            return;
    if (it.rest.len > 0 || p->acquired_records_count == 0)
        return;
    held->count = held->node == w->node ? held->count : 0;
    held->node = w->node;
    for (int32_t i = 0; i < p->acquired_records_count; i++)
        for (log_offset o = p->acquired_records[i].first_offset; o <= p->acquired_records[i].last_offset; o++)
            (void)hold(held, o);
    for (it = batch_iter_of(p->records.bytes); batch_iter_next(&it);)
        if (!batch_is_control(it.batch))
            take_batch(w, p, it.batch);
}

static void on_fetched(void *state, const void *answer)
{
    struct worker *w = state;
    const struct kp_share_fetch_response *a = is_outdated(w) ? NULL : answer;
    if (!a || a->error_code != KE_NONE) {
        lose_session(w, a ? a->error_code : KE_NETWORK_EXCEPTION);
        return;
    }
    uint32_t served = w->sessions[w->node].partitions;
    for (int32_t i = 0; a->responses_count > 0 && i < a->responses[0].partitions_count; i++) {
        const struct kp_share_fetch_response_partition_data *p = &a->responses[0].partitions[i];
        MUST(p->partition_index >= 0 && p->partition_index < PARTITIONS);
        check_error(w, p->partition_index, p->acknowledge_error_code);
        check_error(w, p->partition_index, p->error_code);
        client_note_partition_error(w->link.client, p->error_code, a->responses[0].topic_id,
                                    p->partition_index);
        take_ack_result(w, p->partition_index, p->acknowledge_error_code);
        take_records(w, p);
        if (p->error_code != KE_NONE)
            served &= ~(1u << p->partition_index);
    }
    for (int p = 0; p < PARTITIONS; p++)
        if (served & 1u << p)
            w->fetching[p] = (struct effort){0};
    end_exchange(w);
}

// Returns false if the request has nothing to say about the partition.
static bool fill_partition(struct worker *w, int32_t p, bool wanted, struct arena *arena,
                           struct kp_share_fetch_request_fetch_partition *to)
{
    struct ack_range *ranges = NULL;
    int32_t count = wanted ? choose_acks(w, p, false, arena, &ranges) : 0;
    *to = (struct kp_share_fetch_request_fetch_partition){.partition_index = p};
    to->acknowledgement_batches = arena_alloc(arena, (size_t)count * sizeof *to->acknowledgement_batches);
    for (int32_t i = 0; i < count; i++)
        to->acknowledgement_batches[to->acknowledgement_batches_count++] =
            (struct kp_share_fetch_request_acknowledgement_batch){.first_offset = ranges[i].first,
                                                                  .last_offset = ranges[i].last,
                                                                  .acknowledge_types = ranges[i].types,
                                                                  .acknowledge_types_count =
                                                                      ranges[i].types_count};
    return count > 0 || (wanted && !(w->sessions[w->node].partitions & 1u << p));
}

static void fetch(struct worker *w, uint32_t wanted, struct arena *arena)
{
    struct client *c = w->link.client;
    struct session *s = &w->sessions[w->node];
    struct kp_share_fetch_request_fetch_partition parts[PARTITIONS];
    int32_t dropped[PARTITIONS];
    struct kp_share_fetch_request_fetch_topic topic = {.topic_id = w->topic_id, .partitions = parts};
    struct kp_share_fetch_request_forgotten_topic forgotten = {.topic_id = w->topic_id,
                                                               .partitions = dropped};
    for (int32_t p = 0; p < PARTITIONS; p++) {
        topic.partitions_count +=
            fill_partition(w, p, wanted & 1u << p, arena, &parts[topic.partitions_count]);
        if (s->partitions & ~wanted & 1u << p)
            dropped[forgotten.partitions_count++] = p;
    }
    int32_t records = c->stopped ? DRAIN_RECORDS : (int32_t)client_between(c, 1, c->plan.batch);
    struct kp_share_fetch_request q = {.group_id = SLICE_LIT(SIM_SHARE_GROUP),
                                       .member_id = slice_str(w->id),
                                       .share_session_epoch = s->epoch++,
                                       .min_bytes = 1,
                                       .max_records = records,
                                       .batch_size = records,
                                       .topics = &topic,
                                       .topics_count = topic.partitions_count > 0,
                                       .forgotten_topics_data = &forgotten,
                                       .forgotten_topics_data_count = forgotten.partitions_count > 0};
    q.max_wait_ms = client_chance(c, 30) ? 0 : (int32_t)client_between(c, 1, 200);
    q.max_bytes = client_chance(c, 20) ? (int32_t)client_between(c, 1, 500) : 1 << 20;
    q.share_acquire_mode = (int8_t)client_chance(c, 50);
    s->partitions = wanted;
    share_client_ask(&w->link,
                     (struct wire_request){.node = (unsigned)w->node,
                                           .api = KP_API_SHARE_FETCH,
                                           .version = 2,
                                           .body = &q,
                                           .wait_ms = (uint32_t)q.max_wait_ms},
                     on_fetched);
}

// ---- the client

static uint32_t assigned_at(const struct worker *w, int node)
{
    uint32_t partitions = 0;
    for (int32_t p = 0; p < PARTITIONS; p++)
        if (topics_leader(&w->link.client->topics, w->topic_id, p, NULL) == node)
            partitions |= 1u << p;
    return partitions & w->assigned;
}

static void work(struct worker *w)
{
    struct client *c = w->link.client;
    int32_t p = (int32_t)client_between(c, 0, PARTITIONS - 1);
    bool holds = w->held[p].count > 0;
    int node = holds ? w->held[p].node : topics_leader(&c->topics, w->topic_id, p, NULL);
    if (node < 0)
        topics_refresh_soon(&c->topics);
    uint32_t wanted = node < 0 ? 0 : assigned_at(w, node);
    if (!holds && !wanted)
        return;
    struct arena arena;
    arena_init(&arena);
    begin_exchange(w, node);
    if (holds && (!(wanted & 1u << p) || client_chance(c, 40)))
        acknowledge(w, !sim_of(w)->calm && client_chance(c, 3), &arena);
    else
        fetch(w, wanted, &arena);
    arena_fini(&arena);
}

static uint64_t tick(struct client *c)
{
    struct worker *w = c->state;
    uint64_t now = client_now_ms(c);
    if (is_outdated(w))
        die(w);
    w->era = sim_share_era(sim_of(w));
    if (w->era == 0)
        return client_pause(c);
    bool misbehaves = !sim_of(w)->calm && client_between(c, 0, 5000) < c->plan.pace_ms;
    if (misbehaves && client_chance(c, 50)) // also with a request under way
        die(w);
    else if (misbehaves)
        w->stalled_ms = now + client_between(c, SIM_SHARE_LOCK_MS / 2, 2ull * SIM_SHARE_LOCK_MS);
    if (now < w->stalled_ms || sim_of(w)->quiet)
        return client_pause(c);
    client_tries(c, &w->joining, "take part in its share group", NULL, -1);
    for (int32_t p = 0; p < PARTITIONS; p++)
        if (w->assigned & 1u << p)
            client_tries(c, &w->fetching[p], "acquire records of", PLAN_TXN_TOPIC_NAME, p);
    if (w->link.answered)
        return client_pause(c);
    if (now >= w->heartbeat_ms)
        heartbeat(w);
    else
        work(w);
    return client_pause(c);
}

static void *make(struct client *c)
{
    struct worker *w = calloc(1, sizeof *w);
    MUST(w != NULL);
    w->link = (struct share_client){.client = c, .coordinator = -1};
    w->era = sim_share_era(c->load->sim);
    return w;
}

static void drop(struct client *c)
{
    free(c->state);
}

const struct client_type share_worker_type = {
    .name = "share worker", .make = make, .tick = tick, .drop = drop};
