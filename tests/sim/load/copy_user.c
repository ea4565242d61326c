// SPDX-License-Identifier: Apache-2.0
// The client of the topic whose files are replaced: it writes, trims, and reads what is owed again and again.
#include <stdlib.h>
#include "core/protocol/gen/delete_records_request.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "tests/sim/copies.h"
#include "tests/sim/load/load_priv.h"

#define ANSWER_MS 3000
#define VALUE_BYTES_MAX 400

struct copy_user {
    struct client *client;
    struct sim *sim;
    struct sim_copies *copies;
    void (*answered)(struct copy_user *u, const void *answer); // of the request under way; may be NULL
    unsigned leader;                                           // that it goes to
    leader_epoch epoch;                                        // of that leader
    struct owed_batch written;                                 // what it carries, as if at offset 0
    bool last_pass;                                            // it has begun
    struct effort reading;
};

static void on_answer(void *data, enum wire_outcome outcome, const void *answer)
{
    struct copy_user *u = data;
    u->copies->asking = false;
    if (outcome != WIRE_ANSWERED)
        topics_refresh_soon(&u->client->topics);
    else if (u->answered)
        u->answered(u, answer);
}

static void ask(struct copy_user *u, int16_t api, int16_t version, const void *body,
                void (*answered)(struct copy_user *u, const void *answer))
{
    u->answered = answered;
    u->copies->asking = true;
    wire_send(&u->client->wire, &(struct wire_request){.node = u->leader,
                                                       .api = api,
                                                       .version = version,
                                                       .body = body,
                                                       .timeout_ms = ANSWER_MS,
                                                       .done = on_answer,
                                                       .data = u});
}

static void on_produced(struct copy_user *u, const void *answer)
{
    const struct kp_produce_response *a = answer;
    MUST(a->responses_count == 1 && a->responses[0].partition_responses_count == 1);
    const struct kp_produce_response_partition_produce_response *p = &a->responses[0].partition_responses[0];
    struct sim_copies *c = u->copies;
    if (p->error_code != KE_NONE) {
        topics_refresh_soon(&u->client->topics);
        return;
    }
    if (p->base_offset < sim_copies_end(c))
        sim_fail(u->sim, COPIES_CHECKER, "n%u gave out offset %lld, but the log has held records up to %lld",
                 u->leader, (long long)p->base_offset, (long long)sim_copies_end(c) - 1);
    c->owed[c->count++] = (struct owed_batch){
        .offset = p->base_offset, .next = p->base_offset + u->written.next, .crc = u->written.crc};
}

static void produce(struct copy_user *u)
{
    uint8_t value[VALUE_BYTES_MAX];
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    struct builder b;
    builder_init(&b, &options);
    u->written.next = (log_offset)client_between(u->client, 1, 3);
    for (log_offset i = 0; i < u->written.next; i++) {
        size_t len = client_between(u->client, 8, sizeof value);
        for (size_t k = 0; k < len; k++)
            value[k] = (uint8_t)client_random(u->client);
        builder_append(&b, world_host_wall(u->client->host), SLICE_NULL, slice_of(value, len), NULL, 0);
    }
    struct kp_produce_request_partition_produce_data part = {0};
    int err = builder_finish(&b, &part.records.bytes, NULL);
    MUST(err == 0);
    u->written.crc = batch_crc(part.records.bytes.data);
    struct kp_produce_request_topic_produce_data t = {.name = slice_str(PLAN_COPY_TOPIC_NAME),
                                                      .topic_id = u->copies->topic_id,
                                                      .partition_data = &part,
                                                      .partition_data_count = 1};
    struct kp_produce_request q = {.transactional_id = SLICE_NULL,
                                   .acks = -1,
                                   .timeout_ms = ANSWER_MS / 2,
                                   .topic_data = &t,
                                   .topic_data_count = 1};
    ask(u, KP_API_PRODUCE, 13, &q, on_produced);
    builder_fini(&b);
}

static void trim(struct copy_user *u)
{
    struct sim_copies *c = u->copies;
    c->trimmed = client_chance(u->client, 50) ? c->count
                                              : (unsigned)client_between(u->client, c->trimmed + 1, c->count);
    struct kp_delete_records_request_delete_records_partition p = {.offset = c->owed[c->trimmed - 1].next};
    c->deleted_below = p.offset > c->deleted_below ? p.offset : c->deleted_below;
    struct kp_delete_records_request_delete_records_topic t = {
        .name = slice_str(PLAN_COPY_TOPIC_NAME), .partitions = &p, .partitions_count = 1};
    struct kp_delete_records_request q = {.topics = &t, .topics_count = 1, .timeout_ms = ANSWER_MS / 2};
    ask(u, KP_API_DELETE_RECORDS, 2, &q, NULL);
}

// A batch that is not owed is one whose outcome the client has not learned.
static void see(struct copy_user *u, const uint8_t *batch)
{
    struct sim_copies *c = u->copies;
    const struct owed_batch *owed = &c->owed[c->served];
    if (batch_next_offset(batch) <= owed->offset)
        return;
    if (batch_base_offset(batch) != owed->offset || batch_crc(batch) != owed->crc)
        sim_fail(u->sim, COPIES_CHECKER, "n%u serves a batch at offset %lld instead of the one %s at %lld",
                 u->leader, (long long)batch_base_offset(batch),
                 c->served < c->restored ? "that the files hold" : "that was acknowledged",
                 (long long)owed->offset);
    c->served++;
    u->reading = (struct effort){0};
}

static void on_fetched(struct copy_user *u, const void *answer)
{
    const struct kp_fetch_response *a = answer;
    struct sim_copies *c = u->copies;
    MUST(a->responses_count == 1 && a->responses[0].partitions_count == 1);
    const struct kp_fetch_response_partition_data *d = &a->responses[0].partitions[0];
    // A deposed leader may lack what was acknowledged, but every replica got the files.
    bool refused = d->error_code == KE_OFFSET_OUT_OF_RANGE || d->error_code == KE_CORRUPT_MESSAGE;
    if (refused && (c->served < c->restored || u->last_pass))
        sim_fail(u->sim, COPIES_CHECKER, "n%u refuses offset %lld with error %d; its log starts at %lld",
                 u->leader, (long long)c->owed[c->served].offset, d->error_code,
                 (long long)d->log_start_offset);
    if (d->error_code != KE_NONE) {
        topics_refresh_soon(&u->client->topics);
        return;
    }
    for (struct batch_iter it = batch_iter_of(d->records.bytes);
         c->served < c->count && batch_iter_next(&it);)
        see(u, it.batch);
}

static void fetch(struct copy_user *u)
{
    struct kp_fetch_request_fetch_partition part;
    kp_fetch_request_fetch_partition_init(&part);
    part.current_leader_epoch = u->epoch;
    part.fetch_offset = u->copies->owed[u->copies->served].offset;
    part.partition_max_bytes = client_chance(u->client, 30) ? 1000 : 1 << 16;
    struct kp_fetch_request_fetch_topic t = {
        .topic_id = u->copies->topic_id, .partitions = &part, .partitions_count = 1};
    struct kp_fetch_request q;
    kp_fetch_request_init(&q);
    q.topics = &t;
    q.topics_count = 1;
    ask(u, KP_API_FETCH, 16, &q, on_fetched);
}

static bool idle(const struct client *c)
{
    const struct copy_user *u = c->state;
    return u->last_pass && !u->copies->asking && u->copies->served == u->copies->count;
}

static void step(struct copy_user *u)
{
    struct client *client = u->client;
    struct sim_copies *c = u->copies;
    bool begins_anew = !u->last_pass && (client->stopped || c->served == c->count);
    if (begins_anew || c->served < c->trimmed)
        c->served = c->trimmed;
    u->last_pass = client->stopped;
    if (idle(client) || uuid_is_zero(c->topic_id))
        return;
    int leader = topics_leader(&client->topics, c->topic_id, 0, &u->epoch);
    if (leader < 0 || u->epoch < c->epoch) {
        topics_refresh_soon(&client->topics);
        return;
    }
    if (u->epoch > c->judged_epoch)
        return;
    u->leader = (unsigned)leader;
    if (!client->stopped && c->count < COPIES_BATCHES_MAX / 2 && client_chance(client, 60))
        produce(u);
    else if (!client->stopped && c->trimmed < c->count && client_chance(client, 3))
        trim(u);
    else if (c->served < c->count)
        fetch(u);
}

static uint64_t tick(struct client *c)
{
    struct copy_user *u = c->state;
    if (!u->copies->paused && u->copies->served < u->copies->count && u->copies->trimmed < u->copies->count)
        client_tries(c, &u->reading, "read", PLAN_COPY_TOPIC_NAME, 0);
    if (!u->copies->paused && !u->copies->asking)
        step(u);
    return client_pause(c);
}

static void *make(struct client *c)
{
    struct copy_user *u = calloc(1, sizeof *u);
    MUST(u != NULL);
    *u = (struct copy_user){.client = c, .sim = c->load->sim, .copies = c->load->sim->copies};
    return u;
}

static void drop(struct client *c)
{
    free(c->state);
}

const struct client_type copy_user_type = {
    .name = "user of restored files", .make = make, .tick = tick, .idle = idle, .drop = drop};
