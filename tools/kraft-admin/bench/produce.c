// SPDX-License-Identifier: Apache-2.0
// The producer thread of kraft-admin bench.
//
// It takes the records that are due for its partitions, sends them as one request, and keeps up to
// --in-flight requests open. Records that cannot be sent on time go into later, larger batches. A failed
// batch returns to its partition, where the next leader's worker finds it. Either way a record keeps its due
// time, so the whole delay counts.
#include <time.h>

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "tools/kraft-admin/bench/worker.h"

#define PRODUCE_VERSION_MAX 12  // the last version that names topics
#define REQUEST_BYTES (1 << 20) // no further batch is added beyond this; Java's max.request.size
#define REQUEST_BATCHES_MAX 256

struct request {
    struct bench_range ranges[REQUEST_BATCHES_MAX]; // one per partition
    int32_t count;                                  // of them
    int64_t begun_ns;                               // when they were taken
};

struct sender {
    struct bench_worker *w;
    struct schedule schedule; // of the requests in flight
    struct request *requests; // a ring of --in-flight
    int64_t sent, answered;   // requests
    int version;              // of Produce on this connection
    int32_t turn;             // the partition to look at first, so that all get their share
    int64_t record_bytes;     // at most, in a batch
    int64_t batch_records;    // in a full batch
    uint8_t *values;          // `batch_records` different ones
    struct builder builder;   // of the current batch
};

static struct request *request_at(const struct sender *s, int64_t number)
{
    return &s->requests[number % s->w->b->o.in_flight];
}

static struct slice key_text(uint32_t number, char text[BENCH_KEY_BYTES])
{
    for (int i = BENCH_KEY_BYTES; i-- > 0; number /= 10)
        text[i] = (char)('0' + number % 10);
    return slice_of(text, BENCH_KEY_BYTES);
}

// Each key goes to the partition that Java's default partitioner would choose.
void bench_make_keys(struct bench *b)
{
    int64_t each = b->partition_keys = (b->o.keys + b->partitions_count - 1) / b->partitions_count;
    int64_t missing = each * b->partitions_count,
            *found = mem_calloc((size_t)b->partitions_count, sizeof *found);
    b->keys = mem_calloc((size_t)missing, sizeof *b->keys);
    for (uint32_t number = 0; missing > 0; number++) {
        char text[BENCH_KEY_BYTES];
        int32_t index = hash_murmur2_partition(key_text(number, text), b->partitions_count);
        if (found[index] < each) {
            b->keys[index * each + found[index]++] = number;
            missing--;
        }
    }
    mem_free(found);
}

static int64_t record_bound(const struct bench_options *o)
{
    struct slice key = o->keys ? slice_of("", BENCH_KEY_BYTES) : SLICE_NULL;
    return (int64_t)builder_record_bound(key, slice_of("", (size_t)o->record_bytes), NULL, 0);
}

int64_t bench_batch_records(const struct bench_options *o)
{
    int64_t records = (o->batch_bytes - BATCH_HEADER_BYTES) / record_bound(o);
    return records > 1 ? records : 1;
}

// Values are random. With compression their second half is zero, for a ratio of about two.
static void make_values(struct sender *s)
{
    const struct bench_options *o = &s->w->b->o;
    size_t size = (size_t)o->record_bytes, random_bytes = o->codec == CODEC_NONE ? size : size / 2;
    s->record_bytes = record_bound(o);
    s->batch_records = bench_batch_records(o);
    s->values = mem_calloc((size_t)s->batch_records, size);
    for (size_t at = 0; at < (size_t)s->batch_records * size; at += size)
        for (size_t i = 0; i < random_bytes; i++)
            s->values[at + i] = (uint8_t)hash_u64(s->w->b->run + at + i);
}

// When the partition next has a batch to send. Needs the lock.
static int64_t ready_ns(const struct sender *s, int32_t index, int64_t linger_ms, int64_t now)
{
    const struct bench *b = s->w->b;
    const struct bench_partition *p = &b->partitions[index];
    int64_t ready = p->retry_ns[BENCH_PRODUCER];
    if (p->retries_count > 0)
        return ready;
    if (now >= b->phase.take_until_ns || p->taken >= schedule_count(&s->schedule, index))
        return SCHEDULE_ENDLESS;
    int64_t lingered = schedule_due_ns(&s->schedule, index, p->taken) + linger_ms * NS_PER_MS;
    int64_t full = schedule_due_ns(&s->schedule, index, p->taken + s->batch_records - 1);
    int64_t due = lingered < full ? lingered : full;
    return due > ready ? due : ready;
}

static struct bench_range take_range(struct sender *s, int32_t index, int64_t now)
{
    struct bench_partition *p = &s->w->b->partitions[index];
    p->in_flight++;
    if (p->retries_count > 0)
        return p->retries[--p->retries_count];
    int64_t due = schedule_count_due(&s->schedule, index, now) - p->taken;
    struct bench_range range = {.partition = index,
                                .count = (int32_t)(due < s->batch_records ? due : s->batch_records),
                                .first = p->taken,
                                .taken_ns = now};
    p->taken += range.count;
    return range;
}

// As in Java's producer, a keyed batch that is ready takes the broker's lingering ones along. Needs the lock.
static int64_t linger_ms_now(const struct sender *s, int64_t now)
{
    const struct bench *b = s->w->b;
    bool lingers = b->phase.active[BENCH_PRODUCER] && b->o.keys > 0 && b->o.linger_ms > 0;
    for (int32_t i = 0; lingers && i < b->partitions_count; i++)
        if (bench_worker_owns(s->w, &b->partitions[i]) && ready_ns(s, i, b->o.linger_ms, now) <= now)
            return 0;
    return b->o.linger_ms;
}

// Fills `r` with the batches that are ready. If there are none, returns when to look again.
static int64_t take(struct sender *s, struct request *r)
{
    struct bench *b = s->w->b;
    pthread_mutex_lock(&b->lock);
    int64_t now = kclient_now_ns(), wake = now + BENCH_IDLE_NS, bytes = 0;
    s->schedule = b->phase.schedule;
    r->count = 0;
    r->begun_ns = now;
    int64_t linger_ms = linger_ms_now(s, now);
    for (int32_t i = 0; b->phase.active[BENCH_PRODUCER] && i < b->partitions_count; i++) {
        if (bytes >= REQUEST_BYTES || r->count == REQUEST_BATCHES_MAX)
            break;
        int32_t index = s->turn;
        s->turn = (s->turn + 1) % b->partitions_count;
        if (!bench_worker_owns(s->w, &b->partitions[index]))
            continue;
        int64_t ready = ready_ns(s, index, linger_ms, now);
        if (ready <= now) {
            r->ranges[r->count] = take_range(s, index, now);
            bytes += r->ranges[r->count++].count * s->record_bytes;
        } else if (ready < wake) {
            wake = ready;
        }
    }
    pthread_mutex_unlock(&b->lock);
    return wake;
}

// Needs the lock.
static void give_back(struct bench_partition *p, struct bench_range range)
{
    p->retries = mem_realloc(p->retries, (size_t)(p->retries_count + 1) * sizeof *p->retries);
    p->retries[p->retries_count++] = range;
}

// Closes the connection and returns everything in flight to its partitions.
static void abandon(struct sender *s, int rc)
{
    struct bench *b = s->w->b;
    bench_worker_disconnect(s->w, rc);
    pthread_mutex_lock(&b->lock);
    for (; s->answered < s->sent; s->answered++) {
        const struct request *r = request_at(s, s->answered);
        for (int32_t i = 0; i < r->count; i++) {
            struct bench_partition *p = &b->partitions[r->ranges[i].partition];
            p->in_flight--;
            give_back(p, r->ranges[i]);
            bench_worker_retry(s->w, p, rc);
        }
    }
    pthread_mutex_unlock(&b->lock);
}

static int build_batch(struct sender *s, struct bench_range range, struct slice *out)
{
    const struct bench *b = s->w->b;
    struct builder_options opts = BUILDER_OPTIONS_DEFAULT;
    struct timespec wall;
    clock_gettime(CLOCK_REALTIME, &wall);
    opts.codec = b->o.codec;
    builder_reset(&s->builder, &opts);
    for (int32_t i = 0; i < range.count; i++) {
        uint8_t *value = s->values + i * b->o.record_bytes;
        struct bench_stamp stamp = {
            b->run, s->schedule.rate ? schedule_due_ns(&s->schedule, range.partition, range.first + i)
                                     : range.taken_ns};
        memcpy(value, &stamp, sizeof stamp);
        char text[BENCH_KEY_BYTES];
        int64_t each = b->partition_keys;
        struct slice key =
            each ? key_text(b->keys[range.partition * each + (range.first + i) % each], text) : SLICE_NULL;
        builder_append(&s->builder, wall.tv_sec * 1000 + wall.tv_nsec / NS_PER_MS, key,
                       slice_of(value, (size_t)b->o.record_bytes), NULL, 0);
    }
    int rc = builder_finish(&s->builder, out, &s->w->err);
    if (rc == 0)
        *out = arena_dup_slice(&s->w->arena, *out);
    return rc;
}

static int send_request(struct sender *s, const struct request *r)
{
    struct bench_worker *w = s->w;
    struct kp_produce_request q;
    struct kp_produce_request_topic_produce_data topic;
    kp_produce_request_init(&q);
    kp_produce_request_topic_produce_data_init(&topic);
    q.acks = w->b->o.acks;
    q.timeout_ms = w->b->client.timeout_ms;
    q.topic_data = &topic;
    q.topic_data_count = 1;
    topic.name = slice_str(w->b->topic);
    topic.partition_data = arena_alloc(&w->arena, (size_t)r->count * sizeof *topic.partition_data);
    topic.partition_data_count = r->count;
    int rc = bench_worker_connect(w, KP_API_PRODUCE, PRODUCE_VERSION_MAX, &s->version);
    for (int32_t i = 0; rc == 0 && i < r->count; i++) {
        kp_produce_request_partition_produce_data_init(&topic.partition_data[i]);
        topic.partition_data[i].index = r->ranges[i].partition;
        rc = build_batch(s, r->ranges[i], &topic.partition_data[i].records.bytes);
    }
    return rc ? rc : kclient_send(w->conn, KP_API_PRODUCE, s->version, &q, &w->err);
}

typedef struct kp_produce_response_partition_produce_response partition_result;

// Brokers may answer the partitions in any order.
static const partition_result *find_result(const struct kp_produce_response *r, int32_t partition,
                                           int32_t guess)
{
    int32_t count = r->responses_count == 1 ? r->responses[0].partition_responses_count : 0;
    for (int32_t i = 0; i < count; i++)
        if (r->responses[0].partition_responses[(guess + i) % count].index == partition)
            return &r->responses[0].partition_responses[(guess + i) % count];
    return NULL;
}

static void measure(struct sender *s, struct bench_range range, int64_t now)
{
    struct bench_meter *m = &s->w->meter;
    pthread_mutex_lock(&s->w->meter_lock);
    m->records += range.count;
    m->bytes += range.count * (s->w->b->o.record_bytes + (s->w->b->o.keys ? BENCH_KEY_BYTES : 0));
    m->last_ns = now;
    if (s->schedule.rate)
        schedule_add_waits(&s->schedule, range.partition, range.first, range.count, now, &m->latency);
    else
        hist_add_many(&m->latency, (uint64_t)(now - range.taken_ns) / 1000, (uint64_t)range.count);
    pthread_mutex_unlock(&s->w->meter_lock);
}

static int receive_response(struct sender *s)
{
    struct bench_worker *w = s->w;
    struct bench *b = w->b;
    struct kp_produce_response response;
    const partition_result *results[REQUEST_BATCHES_MAX];
    const struct request *r = request_at(s, s->answered);
    int32_t count = r->count;
    int rc = kclient_receive(w->conn, KP_API_PRODUCE, s->version, &response, &w->arena, &w->err);
    if (rc)
        return rc;
    int64_t now = kclient_now_ns();
    for (int32_t i = 0; i < count; i++)
        if (!(results[i] = find_result(&response, r->ranges[i].partition, i)))
            return err_set(&w->err, ERR_MALFORMED, "broker %d left a partition out of its response",
                           w->broker);
    for (int32_t i = 0; i < count; i++)
        if (results[i]->error_code == KE_NONE)
            measure(s, r->ranges[i], now);
    if (response.throttle_time_ms > 0)
        b->throttled = true;
    pthread_mutex_lock(&b->lock);
    for (int32_t i = 0; i < count; i++) {
        struct bench_partition *p = &b->partitions[r->ranges[i].partition];
        p->in_flight--;
        if (results[i]->error_code == KE_NONE) {
            p->acked_end = (int64_t)((uint64_t)results[i]->base_offset + (uint64_t)r->ranges[i].count);
            p->failing_ns[BENCH_PRODUCER] = 0;
        } else {
            give_back(p, r->ranges[i]);
            bench_worker_refused(w, p, results[i]->error_code, results[i]->error_message);
        }
    }
    pthread_mutex_unlock(&b->lock);
    s->answered++;
    return 0;
}

// Sends one request, reads one response, or waits until one of the two is possible.
static int step(struct sender *s)
{
    struct bench_worker *w = s->w;
    bool waiting = s->answered < s->sent;
    int64_t wake = kclient_now_ns() + BENCH_IDLE_NS;
    if (waiting) {
        w->waiting_ns = request_at(s, s->answered)->begun_ns;
        if (kclient_wait_response(w->conn, 0))
            return receive_response(s);
    }
    // A SASL session can be renewed only while nothing is in flight.
    if (!waiting || (s->sent - s->answered < w->b->o.in_flight && !kclient_is_login_due(w->conn))) {
        struct request *r = request_at(s, s->sent);
        wake = take(s, r);
        if (r->count > 0) {
            s->sent++;
            w->waiting_ns = request_at(s, s->answered)->begun_ns;
            return send_request(s, r);
        }
    }
    if (!waiting) {
        bench_sleep_until(wake);
        return 0;
    }
    if (kclient_wait_response(w->conn, wake))
        return receive_response(s);
    if (bench_worker_is_cancelled(w) ||
        kclient_now_ns() - w->waiting_ns > w->b->client.timeout_ms * NS_PER_MS)
        return err_set(&w->err, ERR_TIMEOUT, "%s:%u: no answer in time", w->conn->host, w->conn->port);
    return 0;
}

void bench_produce(struct bench_worker *w)
{
    struct sender s = {.w = w, .requests = mem_calloc((size_t)w->b->o.in_flight, sizeof *s.requests)};
    builder_init(&s.builder, &BUILDER_OPTIONS_DEFAULT);
    make_values(&s);
    for (; !w->b->stopping; arena_reset(&w->arena)) {
        int rc = step(&s);
        if (rc)
            abandon(&s, rc);
    }
    abandon(&s, 0);
    builder_fini(&s.builder);
    mem_free(s.values);
    mem_free(s.requests);
}
