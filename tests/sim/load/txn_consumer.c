// SPDX-License-Identifier: Apache-2.0
// A read_committed consumer of the transactional topic, which also reads the offsets that transactions
// commit.
//
// It often seeks back, so that fetches begin inside transactions and in old segments. When the producers are
// done it makes a last pass: every partition from its start to its high watermark, then the stable offsets.
#include <stdlib.h>
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "core/record/builder.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/load/txn_client.h"

#define ALL_PARTITIONS ((1u << PLAN_TXN_PARTITIONS) - 1)

struct txn_consumer {
    struct txn_client link;                     // to the cluster
    log_offset position[PLAN_TXN_PARTITIONS];   // of the next fetch
    bool last_pass;                             // it has begun
    uint32_t finished;                          // partitions that it has read, as bits
    bool done;                                  // it is over
    log_offset stable[PLAN_TXN_PARTITIONS];     // as told last
    struct effort passing[PLAN_TXN_PARTITIONS]; // that offset
};

static void read_batch(struct txn_consumer *x, const struct kp_fetch_response_partition_data *d, bool *ended,
                       const uint8_t *batch)
{
    struct record_iter it;
    struct record r = {0};
    record_iter_init(&it, batch, NULL, NULL);
    int err = record_iter_next(&it, &r, NULL);
    MUST(err == 0 || batch_count(batch) == 0);
    bool marker = batch_is_control(batch);
    bool aborted =
        txn_is_aborted(d, ended, batch, marker && err == 0 && control_type_of(r.key) == CONTROL_ABORT);
    if (!marker && err == 0 && !slice_is_null(r.value)) {
        struct txn_value v;
        MUST(r.value.len == sizeof v);
        memcpy(&v, r.value.data, sizeof v);
        txn_client_note(&x->link, (struct sim_txn){.kind = aborted ? TXN_SKIPPED : TXN_READ,
                                                   .number = v.number,
                                                   .write = v.write,
                                                   .partition = d->partition_index,
                                                   .offset = r.offset,
                                                   .limit = d->last_stable_offset,
                                                   .last_pass = x->last_pass,
                                                   .key = r.key.len > 0 ? r.key.data[0] : 0});
    }
    record_iter_fini(&it);
    x->position[d->partition_index] = batch_next_offset(batch);
}

// In a copy that has stopped, a transaction may stay open.
static bool is_at_end(const struct txn_consumer *x, const struct kp_fetch_response_partition_data *d)
{
    const struct sim *s = x->link.client->load->sim;
    int32_t p = d->partition_index;
    bool has_stopped = s->mirror && s->mirror->stopped[s->site][p];
    return x->position[p] >= (has_stopped ? d->last_stable_offset : d->high_watermark);
}

static void on_fetched(void *state, const void *answer)
{
    struct txn_consumer *x = state;
    const struct kp_fetch_response *a = answer;
    MUST(a->responses_count == 1 && a->responses[0].partitions_count == 1);
    const struct kp_fetch_response_partition_data *d = &a->responses[0].partitions[0];
    int32_t p = d->partition_index;
    client_note_partition_error(x->link.client, d->error_code, a->responses[0].topic_id, p);
    if (d->error_code == KE_OFFSET_OUT_OF_RANGE && x->link.client->load->sim->mirror && !x->last_pass)
        x->position[p] = 0; // a mirror has cut the log
    if (d->error_code != KE_NONE) {
        topics_refresh_soon(&x->link.client->topics);
        return;
    }
    txn_client_note(&x->link, (struct sim_txn){.kind = TXN_STABLE,
                                               .partition = p,
                                               .offset = d->last_stable_offset,
                                               .limit = d->high_watermark});
    // In a mirror's copy, a transaction waits for the source.
    if (d->last_stable_offset != x->stable[p] || d->last_stable_offset == d->high_watermark ||
        sim_is_copying(x->link.client->load->sim))
        x->passing[p] = (struct effort){0};
    x->stable[p] = d->last_stable_offset;
    bool *ended =
        calloc(d->aborted_transactions_count > 0 ? (size_t)d->aborted_transactions_count : 1, sizeof *ended);
    MUST(ended != NULL);
    for (struct batch_iter it = batch_iter_of(d->records.bytes);
         batch_iter_next(&it) && batch_check_crc(it.batch, NULL) == 0;)
        read_batch(x, d, ended, it.batch);
    free(ended);
    if (x->last_pass && is_at_end(x, d))
        x->finished |= 1u << p;
}

static void fetch(struct txn_consumer *x)
{
    struct client *c = x->link.client;
    int32_t p = x->link.partition = (x->link.partition + 1) % PLAN_TXN_PARTITIONS;
    if (!x->last_pass && client_chance(c, 10))
        x->position[p] = (log_offset)client_between(c, 0, (uint64_t)x->position[p]);
    struct kp_fetch_request_fetch_partition part;
    kp_fetch_request_fetch_partition_init(&part);
    part.partition = p;
    part.fetch_offset = x->position[p];
    part.partition_max_bytes = client_chance(c, 30) ? (int32_t)client_between(c, 1, 1000) : 1 << 16;
    struct kp_fetch_request_fetch_topic t = {
        .topic_id = txn_client_topic(&x->link)->id, .partitions = &part, .partitions_count = 1};
    struct kp_fetch_request q;
    kp_fetch_request_init(&q);
    q.isolation_level = 1;
    q.topics = &t;
    q.topics_count = 1;
    txn_client_ask(&x->link, TO_LEADER, KP_API_FETCH, 16, &q, on_fetched);
}

static void on_offsets(void *state, const void *answer)
{
    struct txn_consumer *x = state;
    const struct kp_offset_fetch_response *a = answer;
    client_note_error(x->link.client, a->error_code);
    if (txn_client_retries(&x->link, a->error_code) || a->error_code != KE_NONE)
        return;
    MUST(a->topics_count == 1 && a->topics[0].partitions_count == PLAN_TXN_PARTITIONS);
    int stable = 0;
    for (int i = 0; i < PLAN_TXN_PARTITIONS; i++) {
        const struct kp_offset_fetch_response_offset_fetch_response_partition *p =
            &a->topics[0].partitions[i];
        if (p->error_code != KE_NONE)
            continue;
        stable++;
        txn_client_note(
            &x->link, (struct sim_txn){.kind = TXN_OFFSET_READ,
                                       .number = p->committed_offset < 0 ? 0 : (uint32_t)p->committed_offset,
                                       .partition = p->partition_index,
                                       .last_pass = x->last_pass});
    }
    x->done = x->last_pass && stable == PLAN_TXN_PARTITIONS;
}

static void fetch_offsets(struct txn_consumer *x)
{
    int32_t all[PLAN_TXN_PARTITIONS];
    for (int i = 0; i < PLAN_TXN_PARTITIONS; i++)
        all[i] = i;
    struct kp_offset_fetch_request_offset_fetch_request_topic t = {.name = slice_str(PLAN_TXN_TOPIC_NAME),
                                                                   .partition_indexes = all,
                                                                   .partition_indexes_count =
                                                                       PLAN_TXN_PARTITIONS};
    struct kp_offset_fetch_request q = {
        .group_id = slice_str(TXN_GROUP), .topics = &t, .topics_count = 1, .require_stable = x->last_pass};
    txn_client_ask(&x->link, TO_GROUP_COORDINATOR, KP_API_OFFSET_FETCH, 7, &q, on_offsets);
}

static bool idle(const struct client *c)
{
    const struct txn_consumer *x = c->state;
    const struct sim_mirror *m = c->load->sim->mirror;
    bool nothing_to_read = m ? !m->caught_up || !txn_client_topic(&x->link) : c->load->transactions == 0;
    return x->done || (c->stopped && nothing_to_read);
}

// One request is under way at a time, so the wait for another partition's leader does not count.
static void try_to_pass(struct txn_consumer *x, int32_t p)
{
    struct client *c = x->link.client;
    struct effort *e = &x->passing[p];
    if (e->since_us != 0 && x->link.answered && x->link.target == TO_LEADER && x->link.partition != p) {
        mono_us waited = world_now(c->load->sim->world) - e->last_us;
        e->since_us += waited;
        e->named_us += waited;
        e->last_us += waited;
    }
    client_tries(c, e, "read committed records of", PLAN_TXN_TOPIC_NAME, p);
}

static uint64_t tick(struct client *c)
{
    struct txn_consumer *x = c->state;
    if (idle(c) || !txn_client_topic(&x->link))
        return client_pause(c);
    for (int32_t p = 0; p < PLAN_TXN_PARTITIONS && x->finished != ALL_PARTITIONS; p++)
        try_to_pass(x, p);
    if (x->link.answered)
        return client_pause(c);
    if (c->stopped && !x->last_pass && txn_producers_are_done(c->load)) {
        x->last_pass = true;
        memset(x->position, 0, sizeof x->position);
    }
    if (x->last_pass ? x->finished == ALL_PARTITIONS : client_chance(c, 20))
        fetch_offsets(x);
    else
        fetch(x);
    return client_pause(c);
}

static void *make(struct client *c)
{
    struct txn_consumer *x = calloc(1, sizeof *x);
    MUST(x != NULL);
    txn_client_init(&x->link, c);
    return x;
}

static void drop(struct client *c)
{
    free(c->state);
}

const struct client_type txn_consumer_type = {
    .name = "read_committed consumer", .make = make, .tick = tick, .idle = idle, .drop = drop};
