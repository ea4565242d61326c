// SPDX-License-Identifier: Apache-2.0
// Producers: plain ones of every kind of acks, and idempotent ones (KIP-98, KIP-360).
//
// A lane is a partition of one topic id with the batches that have no outcome yet, in order. A plain producer
// sends each batch once and takes what comes. An idempotent one repeats a batch, the same bytes, until it has
// an answer, never sends one before those ahead of it, and has at most five under way in a lane. Where the
// head of a lane is refused for its sequence, or for good, it raises its epoch and begins the lane's
// sequences anew, but only when no attempt of the lane is under way. A lane whose head got no outcome for
// long gives up all its batches as unknown, so that none can come twice. So do all lanes once the epochs are
// used up, and the producer gets a new id.
//
// Like librdkafka, an idempotent producer waits for a former leader's answers before it sends to a new one.
// An impatient one is like Java: it sends new batches at once, but repeats only the head of a lane. It also
// takes a new id every few seconds, so that faults meet first batches.
//
// A client belongs to one site of a mirror plan. A producer that runs on over a switch is therefore two
// clients: when its site becomes writable, one takes over the id, the epochs and the sequences of the other.
#include <stdio.h>
#include <stdlib.h>
#include "core/metadata/producer_range.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/init_producer_id_request.h"
#include "core/protocol/gen/init_producer_id_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/load/load_priv.h"
#include "tests/sim/mirror.h"

#define ANSWER_MS 10000      // patience with one request
#define DELIVERY_MS 90000    // of an idempotent batch, all attempts
#define GONE_MS 8000         // the same where the topic is not there any more
#define LANE_IN_FLIGHT_MAX 5 // what the broker remembers of a producer
#define LEADERLESS_MS 40000  // the same where nobody leads the partition
#define RETRY_MS_MIN 50
#define RETRY_MS_MAX 400
#define BACKFILL_AGE_MS 43200000 // above the plan's producer.id.expiration.ms, and below any retention.ms
#define IMPATIENT_ID_MS 1500     // how long an impatient producer keeps an id at least

struct lane;
struct batch {
    uint64_t ordinal;         // in its lane
    struct batch *next;       // in the lane
    struct lane *lane;        // whose
    uint8_t *bytes;           // record batch
    size_t len;               // of it
    uint64_t first;           // number of the first record
    uint32_t count;           // of records
    uint64_t since_ms;        // when it was made
    mono_us asked_us;         // when the last attempt left
    struct sim_node *node;    // where it went
    leader_epoch asked_epoch; // leader epoch of the last attempt
    leader_epoch node_epoch;  // mirror plans: the one that `node` led in then, maybe before a cut
    bool is_due;              // see NOTE_WRITE_MADE
    bool sent;                // an attempt is under way
    bool noted;               // NOTE_PRODUCE_SENT was sent for these bytes
    bool unknown;             // an attempt may have been carried out
};
struct lane {
    struct lane *next;     // of the producer, in order of making
    struct client *client; // whose
    struct uuid topic_id;  // which
    char topic[32];        // its name
    int32_t partition;     // of it
    uint64_t next_number;  // of records
    int32_t next_sequence; // idempotent
    uint64_t batches_made;
    leader_epoch seen_epoch;    // the highest; it outlives a Metadata response that lacks the topic
    int16_t epoch;              // producer epoch of this lane
    bool must_raise;            // the lane's sequences begin anew as soon as nothing is under way
    bool has_acked;             // a batch of `epoch` was answered with success, by `acked_disk`
    bool careful;               // all attempts go to one node: the leader may not know the producer
    bool has_older;             // epochs before `epoch` were used here
    unsigned acked_node;        // which node answered so
    unsigned acked_disk;        // and its disk_number then
    leader_epoch acked_in;      // the leader epoch of the first such answer
    unsigned sent_count;        // batches with an attempt under way
    uint64_t retry_ms;          // not before this
    struct batch *first, *last; // without an outcome
    struct effort writing;
};
struct producer {
    bool idempotent;    // kind
    int64_t id;         // producer id; -1: none yet
    uint64_t id_ms;     // when it got that
    int16_t epoch;      // newest
    bool asking;        // InitProducerId is under way
    bool rested;        // its site has been read-only since it last took over
    bool foreign;       // the other site has given out `id`
    unsigned under_way; // batches without an outcome
    struct lane *lanes; // in order of making
    struct effort getting_id;
};

static struct producer *producer_of(const struct client *c)
{
    return c->state;
}

static bool is_steady(const struct client *c)
{
    return c->plan.steady && producer_of(c)->idempotent;
}

static void *make(struct client *c)
{
    struct producer *p = calloc(1, sizeof *p);
    MUST(p != NULL);
    p->id = -1;
    p->idempotent = c->plan.kind == PLAN_IDEMPOTENT_PRODUCER;
    return p;
}

static void free_batch(struct batch *b)
{
    free(b->bytes);
    free(b);
}

static void drop(struct client *c)
{
    struct producer *p = producer_of(c);
    while (p->lanes) {
        struct lane *l = p->lanes;
        p->lanes = l->next;
        while (l->first) {
            struct batch *b = l->first;
            l->first = b->next;
            free_batch(b);
        }
        free(l);
    }
    free(p);
}

// ---- notes ----------------------------------------------------------------------------------------------
static struct sim_note note_of(const struct batch *b, enum sim_note_kind kind)
{
    const struct lane *l = b->lane;
    const struct producer *p = producer_of(l->client);
    return (struct sim_note){.kind = kind,
                             .topic = l->topic,
                             .topic_id = l->topic_id,
                             .partition = l->partition,
                             .producer_id = p->idempotent ? batch_producer_id(b->bytes) : -1,
                             .producer_epoch = batch_producer_epoch(b->bytes),
                             .sequence = batch_base_sequence(b->bytes),
                             .acks = p->idempotent ? -1 : l->client->plan.acks,
                             .flushed = sim_topic_syncs(l->client->load->sim, l->topic),
                             .asked_epoch = b->node_epoch < b->asked_epoch ? b->node_epoch : b->asked_epoch,
                             .first = b->first,
                             .count = b->count,
                             .offset = -1};
}

static void take_off(struct batch *b)
{
    struct lane *l = b->lane;
    struct batch **at = &l->first;
    while (*at != b)
        at = &(*at)->next;
    *at = b->next;
    l->last = NULL;
    for (struct batch *x = l->first; x; x = x->next)
        l->last = x;
}

static void outcome_of(struct batch *b, int error, log_offset offset)
{
    struct client *c = b->lane->client;
    struct sim_note n = note_of(b, NOTE_PRODUCE_ANSWER);
    n.error = error;
    n.offset = offset;
    n.node = b->node;
    n.asked_us = b->asked_us;
    n.made_ms = b->since_ms;
    n.is_due = &b->is_due;
    // A mirror's copy is meant to refuse writes.
    if (error == KE_NONE || n.acks == 0 || (error == KE_POLICY_VIOLATION && c->load->sim->mirror))
        b->lane->writing = (struct effort){0};
    take_off(b);
    producer_of(c)->under_way--;
    client_note(c, &n);
    free_batch(b);
}

// ---- answers --------------------------------------------------------------------------------------------
static bool is_retriable(int error)
{
    switch (error) {
    case KE_CORRUPT_MESSAGE:
    case KE_UNKNOWN_TOPIC_OR_PARTITION:
    case KE_LEADER_NOT_AVAILABLE:
    case KE_NOT_LEADER_OR_FOLLOWER:
    case KE_REQUEST_TIMED_OUT:
    case KE_NETWORK_EXCEPTION:
    case KE_NOT_ENOUGH_REPLICAS:
    case KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KE_KAFKA_STORAGE_ERROR:
    case KE_UNKNOWN_TOPIC_ID:
    case KE_INCONSISTENT_TOPIC_ID:
    case KE_UNKNOWN_SERVER_ERROR:
        return true;
    default:
        return false;
    }
}

// Errors after which the batch may be in the log. An answer that waits for followers tells
// then what became of the leader or the topic in the meantime.
static bool is_unknown(int error, int32_t acks)
{
    switch (error) {
    case KE_REQUEST_TIMED_OUT:
    case KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KE_KAFKA_STORAGE_ERROR:
    case KE_UNKNOWN_SERVER_ERROR:
        return true;
    case KE_NOT_LEADER_OR_FOLLOWER:
    case KE_FENCED_LEADER_EPOCH:
    case KE_UNKNOWN_TOPIC_OR_PARTITION:
    case KE_UNKNOWN_TOPIC_ID:
        return acks == -1;
    default:
        return false;
    }
}

static void acked(struct batch *b, log_offset offset)
{
    struct lane *l = b->lane;
    l->careful = l->careful && l->first != b;
    leader_epoch led_in;
    int leader = topics_leader(&l->client->topics, l->topic_id, l->partition, &led_in);
    if (leader >= 0 && batch_producer_epoch(b->bytes) == l->epoch) {
        l->acked_in = l->has_acked ? l->acked_in : led_in;
        l->has_acked = true;
        l->acked_node = (unsigned)leader;
        l->acked_disk = sim_cluster_node(l->client->load->sim->cluster, (unsigned)leader)->disk_number;
    }
    outcome_of(b, 0, offset);
}

static void again(struct batch *b)
{
    struct lane *l = b->lane;
    l->careful = true;
    struct client *c = l->client;
    l->retry_ms = client_now_ms(c) +
                  (c->plan.library ? library_retry_ms(c) : client_between(c, RETRY_MS_MIN, RETRY_MS_MAX));
    topics_refresh_soon(&l->client->topics);
}

// A batch behind another one, or behind one that was given up, is rightly out of order.
static void note_refusal(const struct batch *b, int error)
{
    if (error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER && (b->lane->first != b || b->lane->must_raise))
        return;
    struct sim_note n = note_of(b, NOTE_REFUSED);
    n.error = error;
    n.refusal = &(struct sim_refusal){.api = KP_API_PRODUCE};
    client_note(b->lane->client, &n);
}

static void answered_idempotent(struct batch *b, int error, log_offset offset)
{
    struct lane *l = b->lane;
    bool is_head = l->first == b;
    if (error != KE_NONE) {
        sim_trace(l->client->load->sim, l->client->wire.client_id,
                  "%s-%d sequence %d of epoch %d: error %d%s", l->topic, l->partition,
                  batch_base_sequence(b->bytes), batch_producer_epoch(b->bytes), error,
                  is_head ? "" : ", not the first");
        note_refusal(b, error);
    }
    if (error == KE_NONE || error == KE_DUPLICATE_SEQUENCE_NUMBER) {
        acked(b, error == KE_NONE ? offset : -1);
    } else if (is_retriable(error)) {
        b->unknown = b->unknown || is_unknown(error, -1);
        again(b);
    } else if (error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER || error == KE_UNKNOWN_PRODUCER_ID ||
               error == KE_INVALID_PRODUCER_EPOCH) {
        // Behind another one it is refused only because that one is not there yet.
        l->must_raise = l->must_raise || is_head;
        again(b);
    } else {
        l->must_raise = true; // its sequences will never come
        outcome_of(b, error, -1);
    }
}

static void answered(struct batch *b, int error, log_offset offset)
{
    if (producer_of(b->lane->client)->idempotent) {
        answered_idempotent(b, error, offset);
        return;
    }
    if (is_retriable(error))
        topics_refresh_soon(&b->lane->client->topics);
    bool replicated = plan_is_replicated(b->lane->client->load->sim->plan); // then acks=1 may wait too
    outcome_of(b, is_unknown(error, replicated ? -1 : b->lane->client->plan.acks) ? -1 : error, offset);
}

static void pump(struct lane *l);

// What a library remembers of an attempt. `m` is NULL without an answer.
static void tell_library(const struct batch *b, enum wire_outcome outcome,
                         const struct kp_produce_response *m)
{
    struct lane *l = b->lane;
    struct client *c = l->client;
    const struct kp_produce_response_partition_produce_response *p =
        m && m->responses_count == 1 && m->responses[0].partition_responses_count == 1
            ? m->responses[0].partition_responses
            : NULL;
    if (p && p->error_code == KE_NONE)
        c->trouble = (struct library_trouble){0};
    else if (l->first == b)
        library_failed(c, b->node->index, outcome);
    if (p)
        topics_take_hint(
            &c->topics, l->topic_id, l->partition,
            (struct topics_partition){p->current_leader.leader_id, p->current_leader.leader_epoch});
}

static void on_answer(void *data, enum wire_outcome outcome, const void *answer)
{
    struct batch *b = data;
    struct lane *l = b->lane;
    const struct kp_produce_response *m = answer;
    b->sent = false;
    l->sent_count--;
    if (l->client->plan.library)
        tell_library(b, outcome, m);
    if (outcome == WIRE_ANSWERED) {
        if (m->responses_count != 1 || m->responses[0].partition_responses_count != 1)
            sim_fail(l->client->load->sim, "answers-in-order",
                     "client %d: an answer to Produce of one partition has not one", l->client->number);
        answered(b, m->responses[0].partition_responses[0].error_code,
                 m->responses[0].partition_responses[0].base_offset);
    } else if (producer_of(l->client)->idempotent) {
        b->unknown = b->unknown || outcome == WIRE_UNKNOWN;
        again(b);
    } else {
        topics_refresh_soon(&l->client->topics);
        outcome_of(b, outcome == WIRE_UNKNOWN ? -1 : KE_NETWORK_EXCEPTION, -1);
    }
    if (producer_of(l->client)->idempotent)
        pump(l);
}

// ---- sending --------------------------------------------------------------------------------------------
static void send_batch(struct batch *b, unsigned node)
{
    struct lane *l = b->lane;
    struct client *c = l->client;
    bool idempotent = producer_of(c)->idempotent;
    struct kp_produce_request m;
    struct kp_produce_request_topic_produce_data t;
    struct kp_produce_request_partition_produce_data part;
    kp_produce_request_init(&m);
    kp_produce_request_topic_produce_data_init(&t);
    kp_produce_request_partition_produce_data_init(&part);
    part.index = l->partition;
    part.records.bytes = slice_of(b->bytes, b->len);
    t.name = slice_str(l->topic);
    t.topic_id = l->topic_id;
    t.partition_data = &part;
    t.partition_data_count = 1;
    m.acks = (int16_t)(idempotent ? -1 : c->plan.acks);
    m.timeout_ms = c->plan.library ? LIBRARY_PRODUCE_MS : 5000;
    m.topic_data = &t;
    m.topic_data_count = 1;
    if (!b->noted) {
        struct sim_note n = note_of(b, NOTE_PRODUCE_SENT);
        b->noted = true;
        client_note(c, &n);
    }
    (void)topics_leader(&c->topics, l->topic_id, l->partition, &b->asked_epoch);
    b->node = sim_cluster_node(c->load->sim->cluster, node);
    const struct partition *replica = sim_node_replica(b->node, l->topic_id, l->partition);
    bool may_lag = c->load->sim->plan->mirror && replica && replica->state.leader == b->node->id;
    b->node_epoch = may_lag ? replica->state.epoch : b->asked_epoch;
    b->asked_us = world_now(c->load->sim->world);
    b->sent = true;
    l->sent_count++;
    // Version 13 names the topic by its id: what was meant for a deleted topic never lands in its successor.
    struct wire_request q = {.node = node,
                             .api = KP_API_PRODUCE,
                             .version = 13,
                             .body = &m,
                             .timeout_ms =
                                 c->plan.library ? plan_request_timeout_ms(c->plan.library) : ANSWER_MS,
                             .no_answer = m.acks == 0,
                             .done = on_answer,
                             .data = b};
    wire_send(&c->wire, &q);
}

// What may have been carried out under the old epoch is not sent under a new one: a broker that was started
// again knows the last batch of a producer only (that is all that Kafka's snapshots hold), so it cannot tell
// that an earlier one is a repetition.
static void give_up_unknown(struct lane *l)
{
    for (struct batch *b = l->first, *next; b; b = next) {
        next = b->next;
        if (b->unknown)
            outcome_of(b, -1, -1);
    }
}

static void raise_epoch(struct lane *l)
{
    struct producer *p = producer_of(l->client);
    give_up_unknown(l);
    MUST(l->epoch < INT16_MAX);
    if (l->epoch == p->epoch)
        p->epoch++;
    l->has_older = l->epoch >= 0;
    l->has_acked = false;
    l->epoch = p->epoch;
    l->must_raise = false;
    l->careful = true;
    l->next_sequence = 0;
    for (struct batch *b = l->first; b; b = b->next) {
        batch_set_producer_epoch(b->bytes, l->epoch);
        batch_set_base_sequence(b->bytes, l->next_sequence);
        batch_seal(b->bytes);
        b->noted = false;
        l->next_sequence += (int32_t)b->count;
    }
}

static void give_up(struct lane *l, bool gone)
{
    while (l->first)
        outcome_of(l->first, l->first->unknown ? -1 : gone ? KE_UNKNOWN_TOPIC_ID : KE_NETWORK_EXCEPTION, -1);
    l->must_raise = true;
}

static bool lacks_epoch(const struct lane *l)
{
    return l->must_raise && l->epoch == INT16_MAX;
}

static bool is_used_up(const struct producer *p)
{
    for (const struct lane *l = p->lanes; l; l = l->next)
        if (lacks_epoch(l))
            return true;
    return false;
}

// Does nothing while an attempt is under way.
static void give_up_id(struct producer *p)
{
    for (const struct lane *l = p->lanes; l; l = l->next)
        if (l->sent_count > 0)
            return;
    for (struct lane *l = p->lanes; l; l = l->next) {
        give_up(l, false);
        l->epoch = -1; // takes up the new id's epoch with its next batch
        l->must_raise = l->has_acked = l->has_older = false;
    }
    p->id = -1;
}

static bool is_under_way_elsewhere(const struct lane *l, unsigned node)
{
    for (const struct batch *b = l->first; b; b = b->next)
        if (b->sent && b->node->index != node)
            return true;
    return false;
}

// Sends what the lane may send.
static void pump(struct lane *l)
{
    struct client *c = l->client;
    uint64_t now = client_now_ms(c);
    bool gone = topics_of_id(&c->topics, l->topic_id) == NULL;
    leader_epoch epoch = -1;
    int leader = topics_leader(&c->topics, l->topic_id, l->partition, &epoch);
    if (epoch < l->seen_epoch)
        leader = -1;
    else
        l->seen_epoch = epoch;
    if (c->plan.library && l->first && epoch > l->first->asked_epoch && !library_waits_for_new_leader(c))
        l->retry_ms = 0;
    uint64_t patience = gone ? GONE_MS : leader < 0 ? LEADERLESS_MS : DELIVERY_MS;
    if (l->first && now - l->first->since_ms > patience) {
        if (l->sent_count == 0)
            give_up(l, gone);
        return;
    }
    if (is_used_up(producer_of(c)))
        return;
    if (l->must_raise) {
        if (l->sent_count > 0)
            return;
        raise_epoch(l);
    }
    if (now < l->retry_ms || leader < 0) {
        if (l->first && leader < 0)
            topics_refresh_soon(&c->topics);
        return;
    }
    if (!c->plan.impatient && l->careful && is_under_way_elsewhere(l, (unsigned)leader))
        return;
    // A broker remembers only that many batches, and the head may still wait at a former leader.
    for (struct batch *b = l->first; b && l->sent_count < LANE_IN_FLIGHT_MAX; b = b->next) {
        if (b->sent)
            continue;
        bool is_retry = b->node != NULL;
        if (b->ordinal - l->first->ordinal >= LANE_IN_FLIGHT_MAX ||
            (c->plan.impatient && is_retry && b != l->first))
            break;
        send_batch(b, (unsigned)leader);
    }
}

// ---- new batches ----------------------------------------------------------------------------------------
static struct lane *lane_of(struct client *c, const struct topics_topic *t, int32_t partition)
{
    struct lane **at = &producer_of(c)->lanes;
    for (; *at; at = &(*at)->next)
        if ((*at)->partition == partition && uuid_equal((*at)->topic_id, t->id))
            return *at;
    struct lane *l = calloc(1, sizeof *l);
    MUST(l != NULL);
    l->client = c;
    l->topic_id = t->id;
    memcpy(l->topic, t->name, sizeof l->topic);
    l->partition = partition;
    l->epoch = producer_of(c)->epoch;
    l->careful = true;
    // A failback may bring back the records of a deleted topic.
    for (const struct lane *old = producer_of(c)->lanes; old && c->load->sim->mirror; old = old->next)
        if (old->partition == partition && strcmp(old->topic, l->topic) == 0)
            l->next_number = old->next_number;
    *at = l;
    return l;
}

static size_t make_value(struct client *c, const struct lane *l, uint64_t number, char *out, size_t size)
{
    int len = snprintf(out, size, "c%d p%d n%llu ", c->number, l->partition, (unsigned long long)number);
    size_t want = (size_t)client_between(c, (uint64_t)len, c->plan.value_bytes);
    want = want < size ? want : size - 1;
    for (size_t i = (size_t)len; i < want; i++)
        out[i] = (char)('a' + (number + i / 7) % 26);
    return want > (size_t)len ? want : (size_t)len;
}

#define VALUE_BYTES_MAX 65536

static void build(struct client *c, struct batch *b)
{
    struct producer *p = producer_of(c);
    struct lane *l = b->lane;
    struct builder_options o = BUILDER_OPTIONS_DEFAULT;
    struct builder r;
    struct slice out;
    struct errmsg msg = {.text = ""};
    char *value = malloc(VALUE_BYTES_MAX);
    MUST(value != NULL);
    if (c->plan.compressed)
        o.codec = (enum codec)client_between(c, CODEC_NONE, CODEC_ZSTD);
    if (p->idempotent) {
        o.producer_id = p->id;
        o.producer_epoch = l->epoch;
        o.base_sequence = l->next_sequence;
    }
    builder_init(&r, &o);
    time_ms timestamp = world_host_wall(c->host) - (c->load->sim->plan->backfills ? BACKFILL_AGE_MS : 0);
    for (uint32_t i = 0; i < b->count; i++) {
        size_t len = make_value(c, l, b->first + i, value, VALUE_BYTES_MAX);
        builder_append(&r, timestamp, SLICE_NULL, slice_of(value, len), NULL, 0);
    }
    int err = builder_finish(&r, &out, &msg);
    MUST(err == 0);
    b->bytes = malloc(out.len);
    MUST(b->bytes != NULL);
    memcpy(b->bytes, out.data, out.len);
    b->len = out.len;
    builder_fini(&r);
    free(value);
}

static void produce(struct client *c, struct lane *l)
{
    struct producer *p = producer_of(c);
    struct batch *b = calloc(1, sizeof *b);
    MUST(b != NULL);
    if (p->idempotent && !l->first && !l->must_raise && l->epoch != p->epoch) {
        l->must_raise = true; // the newest epoch is for every lane, once nothing of the old one is left
        raise_epoch(l);
    }
    b->lane = l;
    b->first = l->next_number;
    b->count = (uint32_t)client_between(c, 1, c->plan.batch ? c->plan.batch : 1);
    b->since_ms = client_now_ms(c);
    build(c, b);
    l->next_number += b->count;
    l->next_sequence += (int32_t)b->count;
    b->ordinal = l->batches_made++;
    if (l->last)
        l->last->next = b;
    else
        l->first = b;
    l->last = b;
    p->under_way++;
    if (is_steady(c)) {
        struct sim_note n = note_of(b, NOTE_WRITE_MADE);
        n.is_due = &b->is_due;
        client_note(c, &n);
    }
    client_tries(c, &l->writing, "write", l->topic, l->partition);
    if (p->idempotent)
        pump(l);
    else
        send_batch(b, (unsigned)topics_leader(&c->topics, l->topic_id, l->partition, NULL));
}

// A random partition that has a leader, or any of its topic for a steady producer; NULL: the draw was none.
static struct lane *draw_lane(struct client *c)
{
    if (c->topics.count == 0)
        return NULL;
    char name[PLAN_NAME_BYTES];
    plan_topic_name(c->load->sim->plan, c->plan.topic, name);
    const struct topics_topic *t = is_steady(c) ? topics_named(&c->topics, name)
                                                : &c->topics.list[client_between(c, 0, c->topics.count - 1)];
    if (!t)
        topics_refresh_soon(&c->topics);
    if (!t || t->reserved || t->count == 0)
        return NULL;
    int32_t partition = (int32_t)client_between(c, 0, (uint64_t)t->count - 1);
    if (!is_steady(c) && topics_leader(&c->topics, t->id, partition, NULL) < 0) {
        topics_refresh_soon(&c->topics);
        return NULL;
    }
    return lane_of(c, t, partition);
}

// ---- producer id ----------------------------------------------------------------------------------------
static void on_producer_id(void *data, enum wire_outcome outcome, const void *answer)
{
    struct client *c = data;
    struct producer *p = producer_of(c);
    const struct kp_init_producer_id_response *m = answer;
    p->asking = false;
    if (outcome == WIRE_ANSWERED)
        client_note_error(c, m->error_code);
    if (outcome != WIRE_ANSWERED || m->error_code != KE_NONE)
        return; // the next tick asks again
    p->id = m->producer_id;
    p->id_ms = client_now_ms(c);
    p->foreign = false;
    if (p->id < PRODUCER_SHARED_END && c->load->shared_ids_count < LOAD_SHARED_IDS_MAX)
        c->load->shared_ids[c->load->shared_ids_count++] = p->id;
    p->epoch = (int16_t)(c->plan.epochs > 0 ? INT16_MAX + 1 - (int)c->plan.epochs : m->producer_epoch);
    p->getting_id = (struct effort){0};
}

static void ask_producer_id(struct client *c)
{
    struct kp_init_producer_id_request m;
    kp_init_producer_id_request_init(&m);
    m.transactional_id = SLICE_NULL;
    m.transaction_timeout_ms = 60000;
    struct wire_request q = {.node = topics_any_broker(&c->topics),
                             .api = KP_API_INIT_PRODUCER_ID,
                             .version = 4,
                             .body = &m,
                             .timeout_ms = ANSWER_MS,
                             .done = on_producer_id,
                             .data = c};
    producer_of(c)->asking = true;
    wire_send(&c->wire, &q);
}

// ---- over a switch ---------------------------------------------------------------------------------------
static bool runs_over_switches(const struct client *c)
{
    return c && c->load->sim->mirror && c->plan.kind == PLAN_IDEMPOTENT_PRODUCER && c->plan.batch == 1 &&
           c->state;
}

// One of the other site that has an id from there, and nothing under way. What the standby gave out before
// it had a mirror was for no topic of the source, where that id may be another producer's. The partition then
// refuses one of the two, which no-fatal-error does not allow for; test_mirror_switches.py covers that.
static struct producer *find_twin(const struct client *c)
{
    const struct sim_load *other = c->load->sim->peer->load;
    for (unsigned i = 0; i < other->count; i++) {
        struct producer *p = runs_over_switches(other->clients[i]) ? producer_of(other->clients[i]) : NULL;
        if (p && p->id >= 0 && !p->foreign && p->under_way == 0 && !is_used_up(p) &&
            (other->sim->site == 0 || p->id >= PRODUCER_SHARED_END))
            return p;
    }
    return NULL;
}

// Both sites may have given out an id before the mirror. A partition that remembers the one holder then
// rightly refuses the other until it restarts.
static bool has_namesake(const struct client *c, int64_t id)
{
    for (unsigned i = 0; i < c->load->shared_ids_count; i++)
        if (c->load->shared_ids[i] == id)
            return true;
    return id < PRODUCER_SHARED_END && c->load->shared_ids_count == LOAD_SHARED_IDS_MAX;
}

static void take_over(struct client *c)
{
    struct producer *p = producer_of(c), *twin = find_twin(c);
    if (!twin || p->under_way > 0 || p->asking || has_namesake(c, twin->id))
        return;
    give_up_id(p);
    p->id = twin->id;
    p->epoch = twin->epoch;
    p->foreign = true;
    p->rested = false;
    for (const struct lane *from = twin->lanes; from; from = from->next) {
        for (size_t i = 0; i < c->topics.count; i++) {
            if (strcmp(c->topics.list[i].name, from->topic) != 0 ||
                from->partition >= c->topics.list[i].count)
                continue;
            struct lane *l = lane_of(c, &c->topics.list[i], from->partition);
            l->epoch = from->epoch;
            l->next_sequence = from->next_sequence;
            l->must_raise = from->must_raise;
            l->careful = true;
        }
    }
    give_up_id(twin);
    sim_trace(c->load->sim, c->wire.client_id, "goes on with producer id %lld of the other site",
              (long long)p->id);
}

static bool wants_new_id(const struct client *c)
{
    const struct producer *p = producer_of(c);
    return c->plan.impatient && !runs_over_switches(c) && p->id >= 0 && p->under_way == 0 &&
           client_now_ms(c) - p->id_ms >= IMPATIENT_ID_MS;
}

static uint64_t tick(struct client *c)
{
    struct producer *p = producer_of(c);
    uint64_t pause = client_pause(c); // drawn in every tick, whatever comes of it
    for (struct lane *l = p->lanes; l && p->idempotent; l = l->next)
        if (l->first)
            pump(l);
    for (struct lane *l = p->lanes; l; l = l->next)
        if (l->first && topics_of_id(&c->topics, l->topic_id))
            client_tries(c, &l->writing, "write", l->topic, l->partition);
    if (is_used_up(p) || wants_new_id(c))
        give_up_id(p);
    p->rested |= runs_over_switches(c) && sim_is_copying(c->load->sim);
    if (c->stopped || client_rests(c) || is_used_up(p))
        return 50;
    if (p->rested && !sim_is_copying(c->load->sim))
        take_over(c);
    if (p->idempotent && p->id < 0) {
        client_tries(c, &p->getting_id, "get a producer id", NULL, -1);
        if (!p->asking)
            ask_producer_id(c);
        return pause;
    }
    if (is_steady(c) || p->under_way < (c->plan.in_flight ? c->plan.in_flight : 1)) {
        struct lane *l = draw_lane(c);
        if (l)
            produce(c, l);
    }
    return is_steady(c) ? c->plan.pace_ms : pause;
}

static void new_metadata(struct client *c)
{
    for (struct lane *l = producer_of(c)->lanes; l && producer_of(c)->idempotent; l = l->next)
        if (l->first)
            pump(l);
}

static bool idle(const struct client *c)
{
    return producer_of(c)->under_way == 0;
}

// ---- for ghosts -----------------------------------------------------------------------------------------
// A disk that has given wrong bytes may have cut the batches off that told of the producer.
static bool old_epoch_is_known(const struct client *c, const struct lane *l)
{
    const struct sim_node *n = sim_cluster_node(c->load->sim->cluster, l->acked_node);
    return l->has_older && l->has_acked && l->epoch > 0 &&
           plan_topic_is_flushed(c->load->sim->plan, l->topic) && n->disk_number == l->acked_disk &&
           vfs_faulty_rotten(world_host_disk(n->host)) == 0;
}

bool producer_old_epoch(const struct client *c, uint64_t draw, struct old_producer *out)
{
    unsigned count = 0;
    for (struct lane *l = producer_of(c)->lanes; l; l = l->next)
        count += old_epoch_is_known(c, l);
    if (count == 0)
        return false;
    unsigned which = (unsigned)(draw % count);
    for (struct lane *l = producer_of(c)->lanes; l; l = l->next)
        if (old_epoch_is_known(c, l) && which-- == 0)
            *out = (struct old_producer){l->topic_id, l->partition, producer_of(c)->id,
                                         (int16_t)(l->epoch - 1), l->acked_in};
    return true;
}

const struct client_type producer_type = {
    .name = "producer", .make = make, .tick = tick, .metadata = new_metadata, .idle = idle, .drop = drop};
