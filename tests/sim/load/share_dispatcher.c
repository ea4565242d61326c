// SPDX-License-Identifier: Apache-2.0
// Gives the share group its work, and at the end finds out what became of it.
//
// It produces plain batches, and creates the dead-letter topic only after a while, so that rejected records
// have to wait. Once the producers are done, it reads the topic, waits for a lag of 0 and reads the dead
// letters.
#include <stdlib.h>
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/describe_share_group_offsets_request.h"
#include "core/protocol/gen/describe_share_group_offsets_response.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/share_group_describe_request.h"
#include "core/protocol/gen/share_group_describe_response.h"
#include "core/record/builder.h"
#include "tests/sim/load/share_client.h"
#include "tests/sim/load/txn_client.h"
#include "tests/sim/mirror.h"

#define LETTER_PARTITIONS 2
#define PRODUCE_TIMEOUT_MS 1500
#define CREATE_PAUSE_MS 1000
#define ENDING_PAUSE_MS 20
#define ASKS_START_PERCENT 20 // of its ticks in a mirror plan

enum phase { PRODUCING, READING_LOG, WAITING_FOR_LAG, READING_LETTERS, FINISHED };

struct dispatcher {
    struct share_client link;
    enum phase phase;
    uint32_t records;                            // produced so far
    uint64_t asked_era;                          // of its request for the lag
    uint64_t create_ms;                          // when it next tries to create the dead-letter topic
    int32_t partition;                           // being read
    log_offset offset;                           // of the next fetch
    struct effort starting[PLAN_TXN_PARTITIONS]; // while the group has no start offset there
};

static struct sim *sim_of(const struct dispatcher *d)
{
    return d->link.client->load->sim;
}

static void enter(struct dispatcher *d, enum phase phase)
{
    sim_trace(sim_of(d), d->link.client->wire.client_id, "dispatcher enters phase %d", phase);
    d->phase = phase;
    d->partition = 0;
    d->offset = 0;
    if (phase == FINISHED)
        share_client_note(&d->link, (struct sim_share){.kind = SHARE_FINISHED});
}

static int leader_of(struct dispatcher *d, const char *topic, int32_t partition, leader_epoch *epoch)
{
    struct topics *topics = &d->link.client->topics;
    const struct topics_topic *t = topics_named(topics, topic);
    int node = t ? topics_leader(topics, t->id, partition, epoch) : -1;
    if (node < 0)
        topics_refresh_soon(topics);
    return node;
}

// ---- producing. Only the log says in the end which records there are, so no answer matters.

static void ignore(void *state, const void *answer) {}

static void create_dead_letter_topic(struct dispatcher *d)
{
    struct client *c = d->link.client;
    struct kp_create_topics_request_creatable_topic_config enable = {
        .name = SLICE_LIT("errors.deadletterqueue.group.enable"), .value = SLICE_LIT("true")};
    struct kp_create_topics_request_creatable_topic t = {.name = SLICE_LIT(SIM_SHARE_DEAD_LETTERS),
                                                         .num_partitions = LETTER_PARTITIONS,
                                                         .replication_factor =
                                                             plan_stated_factor(sim_of(d)->plan),
                                                         .configs = &enable,
                                                         .configs_count = 1};
    struct kp_create_topics_request q = {.topics = &t, .topics_count = 1, .timeout_ms = CREATE_PAUSE_MS};
    d->create_ms = client_now_ms(c) + CREATE_PAUSE_MS;
    topics_refresh_soon(&c->topics);
    share_client_ask(
        &d->link,
        (struct wire_request){
            .node = topics_any_broker(&c->topics), .api = KP_API_CREATE_TOPICS, .version = 7, .body = &q},
        ignore);
}

static void produce(struct dispatcher *d)
{
    struct client *c = d->link.client;
    struct kp_produce_request_partition_produce_data part = {
        .index = (int32_t)client_between(c, 0, PLAN_TXN_PARTITIONS - 1)};
    int node = leader_of(d, PLAN_TXN_TOPIC_NAME, part.index, NULL);
    if (node < 0)
        return;
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    struct builder b;
    builder_init(&b, &options);
    for (uint64_t left = client_between(c, 1, c->plan.batch); left > 0; left--) {
        struct txn_value v = {.write = ++d->records}; // of no transaction
        builder_append(&b, world_host_wall(c->host), SLICE_NULL, slice_of(&v, sizeof v), NULL, 0);
    }
    int err = builder_finish(&b, &part.records.bytes, NULL);
    MUST(err == 0);
    struct kp_produce_request_topic_produce_data t = {
        .name = SLICE_LIT(PLAN_TXN_TOPIC_NAME), .partition_data = &part, .partition_data_count = 1};
    struct kp_produce_request q = {
        .acks = -1, .timeout_ms = PRODUCE_TIMEOUT_MS, .topic_data = &t, .topic_data_count = 1};
    share_client_ask(
        &d->link,
        (struct wire_request){.node = (unsigned)node, .api = KP_API_PRODUCE, .version = 9, .body = &q},
        ignore);
    builder_fini(&b);
}

// ---- reading

static int64_t header_number(const struct record *r, const char *name)
{
    struct record_header h;
    for (struct slice rest = r->headers; record_header_next(&rest, &h);) {
        char text[24];
        if (!slice_equal_str(h.key, name) || h.value.len >= sizeof text)
            continue;
        (void)snprintf(text, sizeof text, SLICE_FMT, SLICE_ARG(h.value));
        return strtoll(text, NULL, 10);
    }
    return -1;
}

static void note_record(struct dispatcher *d, const struct record *r)
{
    if (d->phase == READING_LOG)
        share_client_note(&d->link, (struct sim_share){.kind = SHARE_IN_LOG,
                                                       .partition = d->partition,
                                                       .offset = r->offset,
                                                       .value = share_value_of(r->value)});
    else
        share_client_note(
            &d->link, (struct sim_share){.kind = SHARE_LETTER,
                                         .partition = (int32_t)header_number(r, "__dlq.errors.partition"),
                                         .offset = header_number(r, "__dlq.errors.offset"),
                                         .count = (int16_t)header_number(r, "__dlq.errors.delivery.count")});
}

static void read_batch(struct dispatcher *d, const struct kp_fetch_response_partition_data *p, bool *ended,
                       const uint8_t *batch)
{
    struct record_iter it;
    struct record r;
    bool marker = batch_is_control(batch);
    record_iter_init(&it, batch, NULL, NULL);
    while (record_iter_next(&it, &r, NULL) == 0)
        if (!txn_is_aborted(p, ended, batch, marker && control_type_of(r.key) == CONTROL_ABORT) && !marker)
            note_record(d, &r);
    record_iter_fini(&it);
    d->offset = batch_next_offset(batch);
}

static void on_fetched(void *state, const void *answer)
{
    struct dispatcher *d = state;
    const struct kp_fetch_response *a = answer;
    if (!a || a->responses_count != 1 || a->responses[0].partitions[0].error_code != KE_NONE) {
        topics_refresh_soon(&d->link.client->topics);
        return;
    }
    const struct kp_fetch_response_partition_data *p = &a->responses[0].partitions[0];
    bool *ended =
        calloc(p->aborted_transactions_count > 0 ? (size_t)p->aborted_transactions_count : 1, sizeof *ended);
    MUST(ended != NULL);
    for (struct batch_iter it = batch_iter_of(p->records.bytes);
         batch_iter_next(&it) && batch_check_crc(it.batch, NULL) == 0;)
        read_batch(d, p, ended, it.batch);
    free(ended);
    if (d->offset < p->high_watermark)
        return;
    if (d->phase == READING_LOG)
        share_client_note(
            &d->link,
            (struct sim_share){.kind = SHARE_LOG_END, .partition = d->partition, .offset = d->offset});
    d->offset = 0;
    if (++d->partition == (d->phase == READING_LOG ? PLAN_TXN_PARTITIONS : LETTER_PARTITIONS))
        enter(d, d->phase + 1);
}

static void fetch(struct dispatcher *d, const char *topic)
{
    struct kp_fetch_request_fetch_partition part;
    kp_fetch_request_fetch_partition_init(&part);
    // Without the epoch, a former leader would answer as a follower, whose high watermark trails.
    int node = leader_of(d, topic, d->partition, &part.current_leader_epoch);
    if (node < 0)
        return;
    part.partition = d->partition;
    part.fetch_offset = d->offset;
    part.partition_max_bytes = 1 << 20;
    struct kp_fetch_request_fetch_topic t = {
        .topic = slice_str(topic), .partitions = &part, .partitions_count = 1};
    struct kp_fetch_request q;
    kp_fetch_request_init(&q);
    q.isolation_level = (int8_t)sim_share_reads_committed(sim_of(d)->plan);
    q.topics = &t;
    q.topics_count = 1;
    share_client_ask(
        &d->link,
        (struct wire_request){.node = (unsigned)node, .api = KP_API_FETCH, .version = 12, .body = &q},
        on_fetched);
}

static void on_lag(void *state, const void *answer)
{
    struct dispatcher *d = state;
    const struct kp_describe_share_group_offsets_response *a = answer;
    if (!a || a->groups[0].error_code != KE_NONE || a->groups[0].topics_count != 1) {
        d->link.coordinator = -1;
        return;
    }
    int finished = 0;
    int64_t lag = 0;
    for (int32_t i = 0; i < a->groups[0].topics[0].partitions_count; i++) {
        const struct kp_describe_share_group_offsets_response_describe_share_group_offsets_response_partition
            *p = &a->groups[0].topics[0].partitions[i];
        if (sim_of(d)->mirror && p->error_code == KE_NONE && p->start_offset >= 0 &&
            d->asked_era == sim_share_era(sim_of(d)))
            share_client_note(&d->link, (struct sim_share){.kind = SHARE_STARTS,
                                                           .partition = p->partition_index,
                                                           .offset = p->start_offset});
        if (p->start_offset < 0 && d->phase == WAITING_FOR_LAG)
            client_tries(d->link.client, &d->starting[p->partition_index], "see its share group start on",
                         PLAN_TXN_TOPIC_NAME, p->partition_index);
        bool is_stateless = p->start_offset < 0 && (sim_of(d)->stateless_shares >> p->partition_index & 1);
        lag += p->error_code == KE_NONE && p->lag > 0 ? p->lag : 0;
        finished += p->error_code == KE_NONE && (p->lag == 0 || is_stateless);
        sim_trace(sim_of(d), d->link.client->wire.client_id,
                  "share partition %d starts at %lld, lag %lld, error %d", p->partition_index,
                  (long long)p->start_offset, (long long)p->lag, p->error_code);
    }
    if (d->phase == WAITING_FOR_LAG && lag > sim_of(d)->share_backlog)
        sim_of(d)->share_backlog = lag;
    if (finished == PLAN_TXN_PARTITIONS && d->phase == WAITING_FOR_LAG)
        enter(d, READING_LETTERS);
}

static void ask_for_lag(struct dispatcher *d)
{
    struct kp_describe_share_group_offsets_request_describe_share_group_offsets_request_group group = {
        .group_id = SLICE_LIT(SIM_SHARE_GROUP), .topics_count = -1};
    struct kp_describe_share_group_offsets_request q = {.groups = &group, .groups_count = 1};
    d->asked_era = sim_share_era(sim_of(d));
    share_client_ask_coordinator(
        &d->link, (struct wire_request){.api = KP_API_DESCRIBE_SHARE_GROUP_OFFSETS, .version = 1, .body = &q},
        on_lag);
}

static void on_members(void *state, const void *answer)
{
    struct dispatcher *d = state;
    const struct kp_share_group_describe_response *a = answer;
    if (!a || (a->groups[0].error_code != KE_NONE && a->groups[0].error_code != KE_GROUP_ID_NOT_FOUND))
        d->link.coordinator = -1;
    else if (a->groups[0].members_count == 0 && sim_share_era(sim_of(d)) == 0)
        sim_of(d)->mirror->has_workers[sim_of(d)->site] = false;
}

static void ask_for_members(struct dispatcher *d)
{
    struct slice group = SLICE_LIT(SIM_SHARE_GROUP);
    struct kp_share_group_describe_request q = {.group_ids = &group, .group_ids_count = 1};
    share_client_ask_coordinator(
        &d->link, (struct wire_request){.api = KP_API_SHARE_GROUP_DESCRIBE, .version = 1, .body = &q},
        on_members);
}

// ---- the client

static bool has_workers(const struct sim_load *l)
{
    for (unsigned i = 0; i < l->count; i++)
        if (l->clients[i]->type == &share_worker_type)
            return true;
    return false;
}

// The topic is missing if it could not be created, and the shrinker may take it or the workers out.
static bool idle(const struct client *c)
{
    const struct dispatcher *d = c->state;
    bool lacks_topic = !sim_of(d)->mirror && !topics_named(&c->topics, PLAN_TXN_TOPIC_NAME);
    return d->phase == FINISHED || (c->stopped && (!has_workers(c->load) || lacks_topic));
}

static uint64_t tick(struct client *c)
{
    struct dispatcher *d = c->state;
    if (idle(c) || d->link.answered)
        return client_pause(c);
    bool writes = sim_share_era(sim_of(d)) != 0;
    if (d->phase == PRODUCING && c->stopped && txn_producers_are_done(c->load))
        enter(d, writes ? READING_LOG : READING_LETTERS);
    if (client_now_ms(c) >= d->create_ms && !topics_named(&c->topics, SIM_SHARE_DEAD_LETTERS))
        create_dead_letter_topic(d);
    else if (d->phase == WAITING_FOR_LAG)
        ask_for_lag(d);
    else if (d->phase != PRODUCING)
        fetch(d, d->phase == READING_LOG ? PLAN_TXN_TOPIC_NAME : SIM_SHARE_DEAD_LETTERS);
    else if (!writes && sim_of(d)->mirror->has_workers[sim_of(d)->site])
        ask_for_members(d);
    else if (writes && sim_of(d)->mirror && client_chance(c, ASKS_START_PERCENT))
        ask_for_lag(d);
    else if (writes && !c->stopped && !client_rests(c))
        produce(d);
    return d->phase == READING_LOG || d->phase == READING_LETTERS ? ENDING_PAUSE_MS : client_pause(c);
}

static void *make(struct client *c)
{
    struct dispatcher *d = calloc(1, sizeof *d);
    MUST(d != NULL);
    d->link = (struct share_client){.client = c, .coordinator = -1};
    d->records = c->load->sim->site << 24; // so that no two records are alike
    d->create_ms = client_between(c, 0, c->load->sim->plan->faults_ms / 4);
    return d;
}

static void drop(struct client *c)
{
    free(c->state);
}

const struct client_type share_dispatcher_type = {
    .name = "share dispatcher", .make = make, .tick = tick, .idle = idle, .drop = drop};
