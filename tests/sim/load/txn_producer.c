// SPDX-License-Identifier: Apache-2.0
// A transactional producer of either protocol version (KIP-98, KIP-890).
//
// It commits and aborts transactions of a few batches and an offset. Now and then it restarts in the middle
// of one, or stalls past the timeout and carries on. After an abort it may ask for the next epoch (KIP-360).
// Producers that share an id fence each other. Once the clients are stopped it must commit once more, and may
// then leave a last transaction to time out.
#include <stdlib.h>
#include "core/controller/loss/losses.h"
#include "core/protocol/gen/add_offsets_to_txn_request.h"
#include "core/protocol/gen/add_offsets_to_txn_response.h"
#include "core/protocol/gen/add_partitions_to_txn_request.h"
#include "core/protocol/gen/add_partitions_to_txn_response.h"
#include "core/protocol/gen/end_txn_request.h"
#include "core/protocol/gen/end_txn_response.h"
#include "core/protocol/gen/init_producer_id_request.h"
#include "core/protocol/gen/init_producer_id_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/protocol/gen/txn_offset_commit_request.h"
#include "core/protocol/gen/txn_offset_commit_response.h"
#include "core/record/builder.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/load/txn_aging.h"

#define IDS 2                                        // so that a third producer shares one
#define TIMEOUT_MS_MIN (SIM_TXN_TIMEOUT_MS * 9 / 10) // by a coordinator's clock, which may be fast

enum step { RESTART, INIT, BUMP, ADD_PARTITION, PRODUCE, ADD_OFFSETS, COMMIT_OFFSET, END, DONE };

struct txn_producer {
    struct txn_client link;                // to the cluster
    bool v2;                               // brokers add the partitions, and each EndTxn bumps the epoch
    enum step step;                        // the request that is sent until it succeeds
    int64_t id;                            // producer id
    int16_t epoch;                         // producer epoch
    int32_t sequence[PLAN_TXN_PARTITIONS]; // of the next batch
    struct txn_value stamped;              // the last batch that was sent
    time_ms stamp;                         // its time, which a retry keeps
    struct txn_value at;                   // the next batch
    uint8_t key;                           // of its record, in a compacted topic
    bool tombstone;                        // that record has no value
    uint32_t writes;                       // batches of this transaction
    bool commit;                           // how it ends
    bool abandon;                          // it is the last one and stays open
    uint64_t stalled_ms;                   // nothing is sent until then
    struct effort ending;
    struct txn_aging aging;

    // What may have fenced it.
    uint64_t begun_ms;     // when the transaction began
    uint64_t init_sent_ms; // when its last INIT left
    uint64_t init_over_ms; // when that had its outcome; UINT64_MAX: not yet
    unsigned lost_inits;   // got no answer, so each may still fence a producer
    bool replaced;         // one of those is taken to have fenced it
    unsigned bumps_sent;   // for this epoch
};

static int32_t offset_partition(const struct txn_producer *p)
{
    return p->link.client->plan.site ? IDS : p->link.client->number % IDS;
}

static void note(struct txn_producer *p, enum sim_txn_kind kind, int32_t partition, log_offset offset)
{
    txn_client_note(&p->link, (struct sim_txn){.kind = kind,
                                               .number = p->at.number,
                                               .write = p->at.write,
                                               .partition = partition,
                                               .offset = offset,
                                               .producer_id = p->id,
                                               .producer_epoch = p->epoch,
                                               .key = p->key,
                                               .tombstone = p->tombstone});
}

static void stall(struct txn_producer *p, uint64_t max_ms)
{
    p->stalled_ms = client_now_ms(p->link.client) + client_between(p->link.client, 0, max_ms);
}

// ---- the order of the steps

static void next_write(struct txn_producer *p)
{
    p->link.partition = (int32_t)client_between(p->link.client, 0, PLAN_TXN_PARTITIONS - 1);
    p->step = p->v2 ? PRODUCE : ADD_PARTITION;
    if (p->link.client->load->sim->plan->purge_ms) { // some keys are written often, and some hardly ever
        p->key = (uint8_t)client_between(p->link.client, 0, client_between(p->link.client, 0, SIM_KEYS - 1));
        p->tombstone = client_chance(p->link.client, TXN_TOMBSTONE_PERCENT);
    }
}

static void begin(struct txn_producer *p)
{
    struct client *c = p->link.client;
    struct sim_mirror *m = c->load->sim->mirror;
    p->at = (struct txn_value){.number = m ? ++m->transactions : ++c->load->transactions};
    p->begun_ms = client_now_ms(c);
    p->writes = (uint32_t)client_between(c, 1, SIM_TXN_WRITES_MAX);
    note(p, TXN_BEGUN, -1, -1);
    next_write(p);
}

static void decide(struct txn_producer *p)
{
    p->step = p->abandon ? DONE : END;
    p->commit = !p->abandon && (p->link.client->stopped || client_chance(p->link.client, 70));
    if (p->commit)
        note(p, TXN_COMMIT_SENT, -1, -1);
}

static void take_epoch(struct txn_producer *p, int64_t id, int16_t epoch)
{
    p->id = id;
    p->epoch = epoch;
    p->link.in_doubt = false;
    p->bumps_sent = 0;
    memset(p->sequence, 0, sizeof p->sequence);
}

// ---- errors

static bool may_have_timed_out(const struct txn_producer *p)
{
    return client_now_ms(p->link.client) - p->begun_ms >= TIMEOUT_MS_MIN;
}

static bool may_be_replaced(struct txn_producer *p)
{
    const struct sim_load *l = p->link.client->load;
    struct txn_producer *lost = NULL;
    for (unsigned i = 0; i < l->count; i++) {
        struct txn_producer *other = l->clients[i]->state;
        if (l->clients[i]->type != &txn_producer_type || strcmp(other->link.id, p->link.id) != 0)
            continue;
        if (other != p && other->init_over_ms >= p->init_sent_ms)
            return true;
        if (other->lost_inits > 0)
            lost = other;
    }
    if (lost && !p->replaced) {
        lost->lost_inits--;
        p->replaced = true;
    }
    return p->replaced;
}

static bool may_be_discarded(const struct txn_producer *p)
{
    const struct sim *s = p->link.client->load->sim;
    return s->mirror && s->mirror->aborted_ms[s->site] > 0 && s->mirror->aborted_ms[s->site] >= p->begun_ms;
}

static bool outlives_timeout(const struct txn_producer *p)
{
    return p->step == BUMP || (p->v2 && p->step == END && !p->commit);
}

static bool may_be_fenced(struct txn_producer *p)
{
    if (p->step == INIT)
        return false;
    return (!outlives_timeout(p) && (may_have_timed_out(p) || may_be_discarded(p))) || may_be_replaced(p);
}

// One coordinator may have taken the time of a transaction's beginning, and another its age.
static uint64_t spread_of_clocks_ms(const struct sim *s)
{
    time_ms earliest = INT64_MAX, latest = 0;
    for (unsigned i = 0; i < sim_cluster_count(s->cluster); i++) {
        time_ms now = world_host_wall(sim_cluster_node(s->cluster, i)->host);
        earliest = now < earliest ? now : earliest;
        latest = now > latest ? now : latest;
    }
    return (uint64_t)(latest - earliest);
}

// One that has an id from `first` on, and a time from `since` on.
static bool has_loss_of_state(const struct image *image, log_offset first, time_ms since)
{
    struct arena arena;
    arena_init(&arena);
    int32_t count = 0;
    const struct record_loss *losses = losses_list(image, &arena, &count);
    bool found = false;
    for (const struct record_loss *loss = losses; loss < losses + count; loss++)
        found |= loss->id >= first && loss->time >= since &&
                 slice_equal_str(topic_name(image_topic(image, loss->topic_id)), SIM_TXN_STATE_TOPIC);
    arena_fini(&arena);
    return found;
}

// Whether a coordinator's log may have lost records since the transaction began, by the nodes' clocks.
static bool may_have_lost_its_end(const struct txn_producer *p)
{
    const struct sim *s = p->link.client->load->sim;
    const struct sim_reference *r = sim_checks_reference(s->checks);
    uint64_t spread_ms = spread_of_clocks_ms(s);
    // A controller whose clock was ahead has dated it after all that has begun since.
    time_ms future = world_host_wall(sim_cluster_node(s->cluster, 0)->host) + (time_ms)spread_ms + 1;
    if (has_loss_of_state(sim_reference_image(r), 0, future))
        return true;
    for (size_t i = sim_reference_count(r); i-- > 0;) {
        const struct reference_batch *b = sim_reference_batch(r, i);
        if (b->since_us / 1000 + spread_ms < p->begun_ms && s->clock_set_ms < b->since_us / 1000)
            return false;
        if (has_loss_of_state(b->after, b->base, 0))
            return true;
    }
    return false;
}

static bool may_be_fenced_early(const struct txn_producer *p)
{
    const struct sim *s = p->link.client->load->sim;
    // At level 0 the records have no room to tell the next coordinator who asked for an epoch.
    if (p->step == BUMP)
        return p->bumps_sent > 1 && s->plan->transaction_version == 0;
    uint64_t age_ms = client_now_ms(p->link.client) - p->begun_ms;
    bool looks_old = (s->clock_set_ms > 0 && s->clock_set_ms >= p->begun_ms) ||
                     age_ms + spread_of_clocks_ms(s) >= TIMEOUT_MS_MIN;
    return p->step != INIT && !outlives_timeout(p) && (looks_old || (!p->v2 && may_have_lost_its_end(p)));
}

static void note_refusal(struct txn_producer *p, int error)
{
    const struct topics_topic *topic = txn_client_topic(&p->link);
    bool says_fenced = error == KE_PRODUCER_FENCED || error == KE_INVALID_PRODUCER_EPOCH;
    struct sim_refusal refusal = {.api = p->link.client->wire.answered_api,
                                  .transactional = true,
                                  .fenced = says_fenced && may_be_fenced(p),
                                  .replaced = error == KE_INVALID_PRODUCER_ID_MAPPING && may_be_replaced(p),
                                  .fenced_early = says_fenced && may_be_fenced_early(p),
                                  .transaction = p->at.number};
    client_note(p->link.client, &(struct sim_note){.kind = NOTE_REFUSED,
                                                   .topic_id = topic ? topic->id : UUID_ZERO,
                                                   .partition = p->link.partition,
                                                   .error = error,
                                                   .refusal = &refusal});
}

static bool succeeded(struct txn_producer *p, int error)
{
    struct client *c = p->link.client;
    if (error == KE_NONE)
        return true;
    sim_trace(c->load->sim, c->wire.client_id, "transaction %u of %s (%lld/%d), step %d: error %d",
              p->at.number, p->link.id, (long long)p->id, p->epoch, p->step, error);
    note_refusal(p, error);
    if (txn_client_retries(&p->link, error))
        return false;
    if (p->v2 && p->step == PRODUCE && error == KE_INVALID_PRODUCER_EPOCH) { // as Java does
        p->step = END;
        p->commit = false;
    } else {
        p->step = RESTART;
        stall(p, SIM_TXN_TIMEOUT_MS); // lets the producer that fenced this one get something done
    }
    return false;
}

// ---- the requests

static void on_init(void *state, const void *answer)
{
    const struct kp_init_producer_id_response *a = answer;
    if (!succeeded(state, a->error_code))
        return;
    take_epoch(state, a->producer_id, a->producer_epoch);
    begin(state);
}

// Counts as an INIT, because it may fence another producer.
static void restart(struct txn_producer *p)
{
    p->step = INIT;
    p->link.in_doubt = false;
    if (p->link.client->plan.epochs > 0) {
        p->init_over_ms = UINT64_MAX;
        txn_aging_start(&p->aging, &p->link);
    }
}

static void settle_init(struct txn_producer *p)
{
    txn_aging_cancel(&p->aging);
    p->init_over_ms = client_now_ms(p->link.client);
    p->lost_inits += p->link.in_doubt;
    p->link.in_doubt = false;
}

static void bump(struct txn_producer *p)
{
    struct kp_init_producer_id_request q = {.transactional_id = slice_str(p->link.id),
                                            .transaction_timeout_ms = SIM_TXN_TIMEOUT_MS,
                                            .producer_id = p->id,
                                            .producer_epoch = p->epoch};
    p->bumps_sent += p->link.coordinator[TO_TXN_COORDINATOR] >= 0;
    txn_client_ask(&p->link, TO_TXN_COORDINATOR, KP_API_INIT_PRODUCER_ID, p->v2 ? 5 : 4, &q, on_init);
}

static void init(struct txn_producer *p)
{
    struct kp_init_producer_id_request q = {.transactional_id = slice_str(p->link.id),
                                            .transaction_timeout_ms = SIM_TXN_TIMEOUT_MS,
                                            .producer_id = -1,
                                            .producer_epoch = -1};
    p->init_sent_ms = client_now_ms(p->link.client);
    p->init_over_ms = UINT64_MAX;
    p->replaced = false;
    txn_client_ask(&p->link, TO_TXN_COORDINATOR, KP_API_INIT_PRODUCER_ID, p->v2 ? 5 : 4, &q, on_init);
}

static void on_partition_added(void *state, const void *answer)
{
    struct txn_producer *p = state;
    const struct kp_add_partitions_to_txn_response *a = answer;
    MUST(a->results_by_topic_v3_and_below_count == 1);
    if (succeeded(p, a->results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code))
        p->step = PRODUCE;
}

static void add_partition(struct txn_producer *p)
{
    struct kp_add_partitions_to_txn_request_add_partitions_to_txn_topic t = {
        .name = slice_str(PLAN_TXN_TOPIC_NAME), .partitions = &p->link.partition, .partitions_count = 1};
    struct kp_add_partitions_to_txn_request q = {.v3_and_below_transactional_id = slice_str(p->link.id),
                                                 .v3_and_below_producer_id = p->id,
                                                 .v3_and_below_producer_epoch = p->epoch,
                                                 .v3_and_below_topics = &t,
                                                 .v3_and_below_topics_count = 1};
    txn_client_ask(&p->link, TO_TXN_COORDINATOR, KP_API_ADD_PARTITIONS_TO_TXN, 3, &q, on_partition_added);
}

static void on_produced(void *state, const void *answer)
{
    struct txn_producer *p = state;
    const struct kp_produce_response *a = answer;
    MUST(a->responses_count == 1 && a->responses[0].partition_responses_count == 1);
    if (!succeeded(p, a->responses[0].partition_responses[0].error_code))
        return;
    log_offset offset = a->responses[0].partition_responses[0].base_offset;
    note(p, TXN_WRITTEN, p->link.partition, offset);
    p->sequence[p->link.partition]++;
    if (++p->at.write < p->writes)
        next_write(p);
    else if (client_chance(p->link.client, 60))
        p->step = p->v2 ? COMMIT_OFFSET : ADD_OFFSETS;
    else
        decide(p);
}

static void produce(struct txn_producer *p)
{
    struct builder_options o = BUILDER_OPTIONS_DEFAULT;
    o.transactional = true;
    o.producer_id = p->id;
    o.producer_epoch = p->epoch;
    o.base_sequence = p->sequence[p->link.partition];
    if (memcmp(&p->stamped, &p->at, sizeof p->at) != 0)
        p->stamp = world_host_wall(p->link.client->host);
    p->stamped = p->at;
    struct builder b;
    builder_init(&b, &o);
    builder_append(&b, p->stamp,
                   p->link.client->load->sim->plan->purge_ms ? slice_of(&p->key, 1) : SLICE_NULL,
                   p->tombstone ? SLICE_NULL : slice_of(&p->at, sizeof p->at), NULL, 0);
    struct kp_produce_request_partition_produce_data part = {.index = p->link.partition};
    int err = builder_finish(&b, &part.records.bytes, NULL);
    MUST(err == 0);
    struct kp_produce_request_topic_produce_data t = {
        .name = slice_str(PLAN_TXN_TOPIC_NAME), .partition_data = &part, .partition_data_count = 1};
    struct kp_produce_request q = {.transactional_id = slice_str(p->link.id),
                                   .acks = -1,
                                   .timeout_ms = SIM_TXN_TIMEOUT_MS / 2,
                                   .topic_data = &t,
                                   .topic_data_count = 1};
    txn_client_ask(&p->link, TO_LEADER, KP_API_PRODUCE, p->v2 ? 12 : 9, &q, on_produced);
    builder_fini(&b);
}

static void on_offsets_added(void *state, const void *answer)
{
    struct txn_producer *p = state;
    const struct kp_add_offsets_to_txn_response *a = answer;
    if (succeeded(p, a->error_code))
        p->step = COMMIT_OFFSET;
}

static void add_offsets(struct txn_producer *p)
{
    struct kp_add_offsets_to_txn_request q = {.transactional_id = slice_str(p->link.id),
                                              .producer_id = p->id,
                                              .producer_epoch = p->epoch,
                                              .group_id = slice_str(TXN_GROUP)};
    txn_client_ask(&p->link, TO_TXN_COORDINATOR, KP_API_ADD_OFFSETS_TO_TXN, 3, &q, on_offsets_added);
}

static void on_offset_committed(void *state, const void *answer)
{
    struct txn_producer *p = state;
    const struct kp_txn_offset_commit_response *a = answer;
    MUST(a->topics_count == 1 && a->topics[0].partitions_count == 1);
    if (!succeeded(p, a->topics[0].partitions[0].error_code))
        return;
    note(p, TXN_OFFSET_WRITTEN, offset_partition(p), -1);
    decide(p);
}

static void commit_offset(struct txn_producer *p)
{
    struct kp_txn_offset_commit_request_txn_offset_commit_request_partition part = {
        .partition_index = offset_partition(p),
        .committed_offset = p->at.number,
        .committed_leader_epoch = -1};
    struct kp_txn_offset_commit_request_txn_offset_commit_request_topic t = {
        .name = slice_str(PLAN_TXN_TOPIC_NAME), .partitions = &part, .partitions_count = 1};
    struct kp_txn_offset_commit_request q = {.transactional_id = slice_str(p->link.id),
                                             .group_id = slice_str(TXN_GROUP),
                                             .producer_id = p->id,
                                             .producer_epoch = p->epoch,
                                             .generation_id_or_member_epoch = -1,
                                             .member_id = slice_str(""),
                                             .topics = &t,
                                             .topics_count = 1};
    txn_client_ask(&p->link, TO_GROUP_COORDINATOR, KP_API_TXN_OFFSET_COMMIT, p->v2 ? 5 : 3, &q,
                   on_offset_committed);
}

// A new producer id is aged by the next restart.
static bool wants_to_age(const struct txn_producer *p)
{
    return p->link.client->plan.epochs > 0 && p->epoch < INT16_MAX / 2 && client_chance(p->link.client, 70);
}

static void on_ended(void *state, const void *answer)
{
    struct txn_producer *p = state;
    const struct kp_end_txn_response *a = answer;
    if (!succeeded(p, a->error_code))
        return;
    p->ending = (struct effort){0};
    note(p, p->commit ? TXN_COMMITTED : TXN_ABORTED, -1, -1);
    if (p->v2)
        take_epoch(p, a->producer_id, a->producer_epoch);
    p->abandon = p->commit && p->link.client->stopped;
    if (p->abandon && client_chance(p->link.client, 70))
        p->step = DONE;
    else if (p->link.in_doubt || wants_to_age(p)) // version 1 needs a new epoch to keep a late request out
        p->step = RESTART;
    else if (!p->commit && client_chance(p->link.client, 50))
        p->step = BUMP;
    else
        begin(p);
}

static void end(struct txn_producer *p)
{
    struct kp_end_txn_request q = {.transactional_id = slice_str(p->link.id),
                                   .producer_id = p->id,
                                   .producer_epoch = p->epoch,
                                   .committed = p->commit};
    txn_client_ask(&p->link, TO_TXN_COORDINATOR, KP_API_END_TXN, p->v2 ? 5 : 3, &q, on_ended);
}

// ---- the client

static bool idle(const struct client *c)
{
    const struct txn_producer *p = c->state;

    return p->step == DONE || (c->stopped && sim_is_copying(c->load->sim) && !p->link.answered);
}

static uint64_t tick(struct client *c)
{
    static void (*const steps[DONE])(struct txn_producer *) = {
        restart, init, bump, add_partition, produce, add_offsets, commit_offset, end};
    struct txn_producer *p = c->state;
    if (!txn_client_topic(&p->link)) {
        if (c->stopped && p->at.number == 0) // it could not be created, or the shrinker took it out
            p->step = DONE;
        topics_refresh_soon(&c->topics);
        return client_pause(c);
    }
    if (p->init_over_ms == UINT64_MAX && !p->link.answered)
        settle_init(p);
    if (idle(c) || client_rests(c) || client_now_ms(c) < p->stalled_ms)
        return client_pause(c);
    if (!sim_is_copying(c->load->sim))
        client_tries(c, &p->ending, "end a transaction", NULL, -1);
    if (p->link.answered)
        return client_pause(c);
    if (c->load->sim->calm || !client_chance(c, 1))
        steps[p->step](p);
    else if (client_chance(c, 60))
        p->step = RESTART;
    else
        stall(p, 2ull * SIM_TXN_TIMEOUT_MS);
    return client_pause(c);
}

static void *make(struct client *c)
{
    struct txn_producer *p = calloc(1, sizeof *p);
    MUST(p != NULL);
    txn_client_init(&p->link, c);
    p->step = INIT;
    (void)snprintf(p->link.id, sizeof p->link.id, "x%d", offset_partition(p));
    p->v2 = c->plan.kind == PLAN_TXN_PRODUCER && c->load->sim->plan->transaction_version == 2;
    return p;
}

static void drop(struct client *c)
{
    free(c->state);
}

const struct client_type txn_producer_type = {
    .name = "transactional producer", .make = make, .tick = tick, .idle = idle, .drop = drop};
