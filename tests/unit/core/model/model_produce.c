// SPDX-License-Identifier: Apache-2.0
// A broker that is sent batches of many producers, several for one partition in one request, against lists of
// what its partitions must hold.
//
// Sequences follow, repeat, leave gaps and begin anew with another epoch. Meanwhile topics are deleted and
// made again under the same name, also while the broker is down; it stops in order or is killed. Every answer
// and every log that is read must be what the lists say.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "core/server/request/refused_batches.h"
#include "tests/unit/core/model/model.h"
#include "tests/unit/core/server/broker_fixture.h"

#define TOPICS 3
#define PARTITIONS 2
#define PRODUCERS 3
#define STEPS 60
#define BATCHES_MAX 1200  // of one partition
#define REQUEST_BATCHES 8 // of one request
#define PIPELINE_MAX 3    // requests sent at once
#define REMEMBERED 5      // batches of a producer that are known again

struct stored {
    int64_t producer;    // -1 none
    int16_t epoch;       // of the producer
    int32_t first, last; // sequences
    log_offset base;     // offset of its first record
    uint32_t crc;        // of its bytes
};
struct part {
    struct stored log[BATCHES_MAX]; // oldest first
    unsigned count;                 // of them
    unsigned before_start;          // of them, those that were there when the broker started last
    log_offset end;                 // next offset
};
struct topic {
    bool exists;                  // now
    struct part part[PARTITIONS]; // what they hold
};
struct sent {
    unsigned topic, part; // where to
    struct stored batch;  // what; `base` is not known yet
};
struct outcome {
    struct sent sent;
    int16_t error;
    mono_us when;
};
struct trial {
    struct fixture f;            // the broker
    struct client *c;            // connection to it
    struct topic topics[TOPICS]; // by number
    uint16_t ids[TOPICS];        // of the topics that exist, or existed last
    uint16_t ids_count;          // given out
    uint32_t changed;            // topics of the change under way, as bits
    struct sent sent[PIPELINE_MAX * REQUEST_BATCHES];
    unsigned sent_count;
    struct outcome outcomes[STEPS * PIPELINE_MAX * REQUEST_BATCHES]; // on this connection, oldest first
    unsigned outcomes_count;
    unsigned outcomes_before; // of them, those from before the requests under way
};

static struct lm_run *run;                                // the seed of this process
static struct trial *trial;                               // its broker
static const char *const names[TOPICS] = {"a", "b", "c"}; // of the topics
static int32_t self = 1;                                  // replica, ISR and leader of all partitions

static uint64_t pick(uint64_t below)
{
    return lm_random(run, below);
}

// ---- topics ---------------------------------------------------------------------------------------------
static struct uuid id_of(uint16_t number)
{
    return (struct uuid){{0, 0, 0, 200, (uint8_t)(number >> 8), (uint8_t)number}};
}

static void add_topic(struct record_list *l, unsigned i)
{
    struct kp_topic_record *t = &record_list_add(l, METADATA_TOPIC, 0)->body.topic;
    t->name = slice_str(names[i]);
    t->topic_id = id_of(trial->ids[i]);
    for (int32_t k = 0; k < PARTITIONS; k++) {
        struct kp_partition_record *p = &record_list_add(l, METADATA_PARTITION, 0)->body.partition;
        p->topic_id = id_of(trial->ids[i]);
        p->partition_id = k;
        p->replicas = p->isr = &self;
        p->replicas_count = p->isr_count = 1;
        p->leader = self;
        p->leader_epoch = p->partition_epoch = 0;
    }
}

static void add_topics(struct record_list *l)
{
    for (unsigned i = 0; i < TOPICS; i++)
        if (trial->topics[i].exists)
            add_topic(l, i);
}

static void forget(unsigned i)
{
    for (unsigned k = 0; k < PARTITIONS; k++)
        trial->topics[i].part[k].count = trial->topics[i].part[k].before_start = 0;
    for (unsigned k = 0; k < PARTITIONS; k++)
        trial->topics[i].part[k].end = 0;
}

static void remove_or_make(struct record_list *l)
{
    for (unsigned i = 0; i < TOPICS; i++) {
        struct topic *t = &trial->topics[i];
        if (!(trial->changed & 1u << i))
            continue;
        bool again = !t->exists || pick(2);
        lm_note(run, "topic %s is %s", names[i], !t->exists ? "made" : again ? "made again" : "deleted");
        if (t->exists && l)
            record_list_add(l, METADATA_REMOVE_TOPIC, 0)->body.remove_topic.topic_id = id_of(trial->ids[i]);
        forget(i);
        t->exists = again;
        trial->ids[i] = again ? ++trial->ids_count : trial->ids[i];
        if (again && l)
            add_topic(l, i);
    }
}

// ---- producing ------------------------------------------------------------------------------------------
struct verdict {
    int16_t error;   // KE_NONE: it is, or was, appended
    bool either;     // it may be a repetition that is no longer known: KE_OUT_OF_ORDER_SEQUENCE_NUMBER, too
    bool append;     // now
    log_offset base; // of the batch
};

static struct verdict judge(const struct part *p, const struct stored *b)
{
    const struct verdict append = {KE_NONE, false, true, p->end};
    const struct stored *last = NULL;
    if (b->producer < 0)
        return append;
    unsigned seen = 0; // batches of the producer's newest epoch
    for (unsigned i = p->count; i-- > 0 && seen < REMEMBERED;) {
        const struct stored *s = &p->log[i];
        if (s->producer != b->producer)
            continue;
        last = last ? last : s;
        if (s->epoch != last->epoch)
            break;
        // Of what was there at the start only the last batch is sure to be known again.
        bool sure = s == last || i >= p->before_start;
        seen++;
        if (s->epoch == b->epoch && s->first == b->first && s->last == b->last)
            return (struct verdict){KE_NONE, !sure, false, s->base};
    }
    if (!last)
        return append;
    if (b->epoch < last->epoch)
        return (struct verdict){KE_INVALID_PRODUCER_EPOCH, false, false, -1};
    if (b->first == (b->epoch > last->epoch ? 0 : last->last + 1))
        return append;
    return (struct verdict){KE_OUT_OF_ORDER_SEQUENCE_NUMBER, false, false, -1};
}

static bool knows(const struct part *p, int64_t producer)
{
    for (unsigned i = 0; i < p->count; i++)
        if (p->log[i].producer == producer)
            return true;
    return false;
}

// Whether a producer's first batch, or one behind a gap, has to wait for one that was refused. Among requests
// that are sent at once, that depends on how they are split into turns.
enum wait { WAITS_NEVER, WAITS_PERHAPS, WAITS };

static enum wait judge_wait(const struct sent *s)
{
    int32_t passed = -1; // the highest sequence that was stored or out of order since the refusal
    bool may_have_passed = false;
    for (unsigned i = trial->outcomes_count; i-- > 0;) {
        const struct outcome *o = &trial->outcomes[i];
        const struct stored *b = &o->sent.batch;
        bool is_under_way = i >= trial->outcomes_before;
        if (o->sent.topic != s->topic || o->sent.part != s->part)
            continue;
        if (is_under_way && o->error != KE_NONE)
            return WAITS_PERHAPS;
        if (b->producer != s->batch.producer || b->epoch != s->batch.epoch)
            continue;
        if (is_under_way) {
            may_have_passed = true;
        } else if (o->error == KE_NONE || o->error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER) {
            passed = b->first > passed ? b->first : passed;
        } else if (b->first >= s->batch.first || b->first <= passed) {
            return WAITS_NEVER;
        } else {
            bool is_recent = world_now(trial->f.world) - o->when < REFUSED_BATCHES_US - 1000000;
            return is_recent && !may_have_passed ? WAITS : WAITS_PERHAPS;
        }
    }
    return WAITS_NEVER;
}

static const struct stored *newest_of(const struct part *p, unsigned topic, unsigned part, int64_t producer)
{
    for (unsigned i = trial->sent_count; i-- > 0;) {
        const struct sent *s = &trial->sent[i];
        if (s->topic == topic && s->part == part && s->batch.producer == producer)
            return &s->batch;
    }
    for (unsigned i = p->count; i-- > 0;)
        if (p->log[i].producer == producer)
            return &p->log[i];
    return NULL;
}

// Most batches follow the one before; some repeat an older one, leave a gap or begin an epoch.
static struct stored draw(unsigned topic, unsigned part)
{
    const struct part *p = &trial->topics[topic].part[part];
    struct stored b = {.producer = (int64_t)pick(PRODUCERS + 1) - 1, .epoch = -1, .first = -1, .last = -1};
    int32_t records = 1 + (int32_t)pick(4);
    if (b.producer < 0) {
        b.last = records - 2;
        return b;
    }
    b.producer += 70;
    const struct stored *before = newest_of(p, topic, part, b.producer);
    uint64_t how = pick(12);
    b.epoch = before ? before->epoch : (int16_t)pick(3);
    b.first = before ? before->last + 1 : (int32_t)pick(2) * (int32_t)pick(50);
    if (before && how < 2)
        return *before;
    if (how == 2 && p->count > 0) {
        const struct stored *old = &p->log[p->count - 1 - pick(p->count < 12 ? p->count : 12)];
        if (old->producer >= 0)
            return *old;
    }
    if (how == 3)
        b.first += 1 + (int32_t)pick(5);
    if (how == 4)
        b.first = (int32_t)pick((uint64_t)b.first + 1);
    if (how == 5) {
        b.epoch = (int16_t)(b.epoch + (pick(3) ? 1 : -(b.epoch > 0)));
        b.first = pick(4) ? 0 : b.first;
    }
    b.last = b.first + records - 1;
    return b;
}

static struct slice bytes_of(struct stored *b)
{
    struct builder_options opts = BUILDER_OPTIONS_DEFAULT;
    opts.producer_id = b->producer;
    opts.producer_epoch = b->epoch;
    opts.base_sequence = b->first;
    struct builder built;
    builder_init(&built, &opts);
    for (int32_t i = b->first; i <= b->last; i++) {
        char value[32];
        int n = snprintf(value, sizeof value, "%llu", (unsigned long long)pick(1000000));
        builder_append(&built, world_host_wall(trial->f.host), SLICE_NULL, slice_of(value, (size_t)n), NULL,
                       0);
    }
    struct slice out;
    assert_int_equal(builder_finish(&built, &out, NULL), 0);
    out = arena_dup_slice(&trial->f.arena, out);
    builder_fini(&built);
    b->crc = batch_crc(out.data);
    return out;
}

static unsigned send_request(unsigned topic)
{
    struct kp_produce_request in;
    struct kp_produce_request_topic_produce_data t;
    struct kp_produce_request_partition_produce_data p[REQUEST_BATCHES];
    unsigned count = 1 + (unsigned)pick(REQUEST_BATCHES), one = (unsigned)pick(PARTITIONS + 1);
    kp_produce_request_init(&in);
    kp_produce_request_topic_produce_data_init(&t);
    in.acks = pick(2) ? 1 : -1;
    in.timeout_ms = 5000;
    in.topic_data = &t;
    in.topic_data_count = 1;
    t.name = slice_str(names[topic]);
    t.partition_data = p;
    t.partition_data_count = (int32_t)count;
    for (unsigned i = 0; i < count; i++) {
        struct sent *s = &trial->sent[trial->sent_count];
        unsigned part = one < PARTITIONS ? one : (unsigned)pick(PARTITIONS);
        struct stored b = draw(topic, part);
        kp_produce_request_partition_produce_data_init(&p[i]);
        p[i].index = (int32_t)part;
        p[i].records.bytes = bytes_of(&b);
        *s = (struct sent){topic, part, b};
        trial->sent_count++;
        lm_note(run, "%s-%u: producer %lld epoch %d sequences %d to %d", names[topic], part,
                (long long)b.producer, b.epoch, b.first, b.last);
    }
    client_send(trial->c, KP_API_PRODUCE, 9, &in);
    return count;
}

static void take_answer(const struct sent *s, int16_t error, log_offset base)
{
    struct topic *t = &trial->topics[s->topic];
    struct part *p = &t->part[s->part];
    struct verdict v = {KE_UNKNOWN_TOPIC_OR_PARTITION, false, false, -1};
    if (t->exists)
        v = judge(p, &s->batch);
    bool is_first = v.append && s->batch.producer >= 0 && !knows(p, s->batch.producer);
    bool meets_gap = v.error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER;
    enum wait wait = is_first || meets_gap || v.either ? judge_wait(s) : WAITS_NEVER;
    if (v.either && wait == WAITS)
        wait = WAITS_PERHAPS;
    if (wait == WAITS || (wait == WAITS_PERHAPS && error == KE_NOT_ENOUGH_REPLICAS))
        v = (struct verdict){KE_NOT_ENOUGH_REPLICAS, false, false, -1};
    trial->outcomes[trial->outcomes_count++] = (struct outcome){*s, error, world_now(trial->f.world)};
    bool forgotten = v.either && error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER;
    LM_CHECK(
        run, "sequences-follow", forgotten || (error == v.error && base == v.base),
        "%s-%u: producer %lld epoch %d sequences %d to %d: error %d and offset %lld, it should be %d and "
        "%lld",
        names[s->topic], s->part, (long long)s->batch.producer, s->batch.epoch, s->batch.first, s->batch.last,
        error, (long long)base, v.error, (long long)v.base);
    if (!v.append)
        return;
    assert_true(p->count < BATCHES_MAX);
    p->log[p->count] = s->batch;
    p->log[p->count++].base = p->end;
    p->end += s->batch.last - s->batch.first + 1;
}

static void produce(void)
{
    unsigned counts[PIPELINE_MAX], requests = 1 + (unsigned)pick(PIPELINE_MAX), at = 0;
    trial->sent_count = 0;
    trial->outcomes_before = trial->outcomes_count;
    for (unsigned i = 0; i < requests; i++)
        counts[i] = send_request((unsigned)pick(TOPICS));
    for (unsigned i = 0; i < requests; i++) {
        struct kp_produce_response *out = client_receive(trial->c, KP_API_PRODUCE, 9);
        assert_int_equal(out->responses_count, 1);
        assert_int_equal(out->responses[0].partition_responses_count, counts[i]);
        for (unsigned k = 0; k < counts[i]; k++, at++)
            take_answer(&trial->sent[at], out->responses[0].partition_responses[k].error_code,
                        out->responses[0].partition_responses[k].base_offset);
    }
}

// ---- reading --------------------------------------------------------------------------------------------
static void read_back(unsigned topic, unsigned part, const char *checker)
{
    const struct topic *t = &trial->topics[topic];
    const struct part *p = &t->part[part];
    struct kp_fetch_response_partition_data *got =
        client_fetch_of(trial->c, names[topic], (partition_id)part, 0);
    lm_note(run, "%s-%u is read: error %d, end %lld", names[topic], part, got->error_code,
            (long long)got->high_watermark);
    LM_CHECK(run, checker, got->error_code == (t->exists ? KE_NONE : KE_UNKNOWN_TOPIC_OR_PARTITION),
             "%s-%u: error %d", names[topic], part, got->error_code);
    if (!t->exists)
        return;
    LM_CHECK(run, checker, got->high_watermark == p->end, "%s-%u ends at %lld and should end at %lld",
             names[topic], part, (long long)got->high_watermark, (long long)p->end);
    size_t at = 0;
    for (unsigned i = 0; i < p->count; i++) {
        const uint8_t *b = got->records.bytes.data + at;
        bool there = at < got->records.bytes.len;
        LM_CHECK(run, checker,
                 there && batch_base_offset(b) == p->log[i].base && batch_crc(b) == p->log[i].crc,
                 "%s-%u holds another batch, or none, at offset %lld", names[topic], part,
                 (long long)p->log[i].base);
        at += batch_size(b);
    }
}

static void read_all(const char *checker)
{
    for (unsigned i = 0; i < TOPICS; i++)
        for (unsigned k = 0; k < PARTITIONS; k++)
            read_back(i, k, checker);
}

// ---- a seed ---------------------------------------------------------------------------------------------
static void start_again(void)
{
    bool clean = pick(2);
    lm_note(run, "the broker %s", clean ? "stops" : "is killed");
    run->told->stops++;
    trial->changed = pick(2) ? (uint32_t)pick(1u << TOPICS) : 0;
    remove_or_make(NULL); // while it is down
    fixture_restart(&trial->f, clean);
    trial->c = fixture_connect(&trial->f, 0);
    trial->outcomes_count = 0;
    for (unsigned i = 0; i < TOPICS; i++)
        for (unsigned k = 0; k < PARTITIONS; k++)
            trial->topics[i].part[k].before_start = trial->topics[i].part[k].count;
    read_all("a-start-keeps-what-is-its-own");
}

static void step(void)
{
    uint64_t what = pick(40);
    if (what < 26) {
        produce();
    } else if (what < 31) {
        read_back((unsigned)pick(TOPICS), (unsigned)pick(PARTITIONS), "logs-hold-what-was-answered");
    } else if (what < 35) {
        trial->changed = (uint32_t)pick(1u << TOPICS);
        fixture_change(&trial->f, remove_or_make);
        world_run(trial->f.world, 1000); // files are made and removed
    } else if (what < 38) {
        uint64_t ms = pick(90000);
        lm_note(run, "%llu ms pass", (unsigned long long)ms);
        world_run(trial->f.world, ms);
    } else {
        start_again();
    }
    for (unsigned i = 0; i < trial->c->replies_count; i++)
        free((void *)(uintptr_t)trial->c->replies[i].data);
    trial->c->replies_taken = trial->c->replies_count = 0;
}

static void life(void **state)
{
    (void)state;
    trial = calloc(1, sizeof *trial);
    assert_non_null(trial);
    fixture_start(&trial->f, 1 + pick(UINT32_MAX));
    trial->f.more_topics = add_topics;
    trial->c = fixture_connect(&trial->f, 0);
    trial->changed = (1u << TOPICS) - 1;
    fixture_change(&trial->f, remove_or_make);
    for (int i = 0; i < STEPS; i++) {
        run->told->step++;
        step();
    }
    read_all("logs-hold-what-was-answered");
    fixture_stop(&trial->f);
    free(trial);
}

static void run_produce(struct lm_run *r)
{
    run = r;
    lm_run_caught(r, life);
}

const struct lm_model model_produce = {"produce", run_produce};
