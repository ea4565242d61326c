// SPDX-License-Identifier: Apache-2.0
// The consumer thread of kraft-admin bench, which keeps one fetch in flight and checks every batch's CRC.
//
// In the end-to-end load it follows the log and measures each record from the due time in its value. In the
// consume load it reads the log again and again and measures each fetch; with --rate, a partition's fetch is
// due when its next record is.
#include "core/base/mem.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "tools/kraft-admin/bench/worker.h"

#define FETCH_VERSION_MAX 12      // the last version that names topics
#define FETCH_WAIT_MS 100         // also how long a partition that has just moved here may go unread
#define FETCH_BYTES (16 << 20)    // of one response
#define PARTITION_BYTES (1 << 20) // of one partition in it; the default of Java's consumer

typedef struct kp_fetch_response_partition_data partition_result;

struct reader {
    struct bench_worker *w;
    struct kp_fetch_request_fetch_partition *rows; // of the current fetch
    int32_t rows_count;                            // of them
    int32_t *row_of;                               // by partition: 1 + its row until it is settled, else 0
    int32_t turn;              // the first row rotates, since a full response omits the last
    int64_t due_ns;            // of the current fetch
    struct codec_cache *cache; // for decompression
};

// When the partition should next be fetched. Needs the lock.
static int64_t due_ns(const struct bench *b, int32_t index, int64_t now)
{
    const struct bench_partition *p = &b->partitions[index];
    if (b->o.load == BENCH_END_TO_END)
        return now;
    if (p->empty || now >= b->phase.end_ns)
        return SCHEDULE_ENDLESS;
    const struct schedule *s = &b->phase.schedule;
    return s->rate == 0 && now > s->start_ns ? now : schedule_due_ns(s, index % s->partitions, p->taken);
}

// Fills the rows with the partitions that are due. If there are none, returns when to look again.
static int64_t take(struct reader *r)
{
    struct bench *b = r->w->b;
    bool paced = b->o.load == BENCH_CONSUME && b->o.rate > 0;
    pthread_mutex_lock(&b->lock);
    int64_t now = kclient_now_ns(), wake = now + BENCH_IDLE_NS;
    r->rows_count = 0;
    r->w->waiting_ns = r->due_ns = now;
    for (int32_t i = 0; b->phase.active[BENCH_CONSUMER] && i < b->partitions_count; i++) {
        int32_t index = (r->turn + i) % b->partitions_count;
        struct bench_partition *p = &b->partitions[index];
        if (!bench_worker_owns(r->w, p) || p->fetching || p->needs_offsets)
            continue;
        int64_t due = due_ns(b, index, now);
        int64_t ready = due > p->retry_ns[BENCH_CONSUMER] ? due : p->retry_ns[BENCH_CONSUMER];
        if (ready > now) {
            wake = ready < wake ? ready : wake;
            continue;
        }
        struct kp_fetch_request_fetch_partition *row = &r->rows[r->rows_count++];
        kp_fetch_request_fetch_partition_init(row);
        row->partition = index;
        row->fetch_offset = p->position;
        row->partition_max_bytes =
            paced || b->o.batch_bytes > PARTITION_BYTES ? (int32_t)b->o.batch_bytes : PARTITION_BYTES;
        r->row_of[index] = r->rows_count;
        r->due_ns = due < r->due_ns ? due : r->due_ns;
        p->fetching = true;
    }
    pthread_mutex_unlock(&b->lock);
    if (r->rows_count > 0)
        r->turn = r->rows[0].partition + 1;
    return wake;
}

// Needs the meter's lock.
static void measure(struct bench_worker *w, const struct record *record, int64_t now)
{
    if (w->b->o.load == BENCH_END_TO_END) {
        struct bench_stamp stamp;
        if (record->value.len < sizeof stamp)
            return;
        memcpy(&stamp, record->value.data, sizeof stamp);
        if (stamp.run != w->b->run || stamp.due_ns < 0 || stamp.due_ns > now)
            return;
        hist_add(&w->meter.latency, (uint64_t)(now - stamp.due_ns) / 1000);
    }
    w->meter.records++;
    w->meter.bytes += (int64_t)(record->key.len + record->value.len);
    w->meter.last_ns = now;
}

// Measures the records from *position on and advances it. Adds their number to *count.
static int read_records(struct reader *r, struct slice bytes, int64_t now, int64_t *position, int64_t *count)
{
    struct bench_worker *w = r->w;
    int rc = 0;
    pthread_mutex_lock(&w->meter_lock);
    for (struct batch_iter it = batch_iter_of(bytes); rc == 0 && batch_iter_next(&it);) {
        struct record_iter records;
        struct record record;
        if ((rc = batch_check_crc(it.batch, &w->err)) || batch_last_offset(it.batch) < *position)
            continue;
        record_iter_init(&records, it.batch, r->cache, NULL);
        while ((rc = record_iter_next(&records, &record, &w->err)) == 0) {
            *count += record.offset >= *position;
            if (record.offset >= *position && !batch_is_control(it.batch))
                measure(w, &record, now);
        }
        record_iter_fini(&records);
        rc = rc == ERR_NOTFOUND ? 0 : rc;
        *position = batch_next_offset(it.batch);
    }
    pthread_mutex_unlock(&w->meter_lock);
    return rc;
}

static void settle(struct reader *r, const partition_result *result, int64_t now)
{
    struct bench_worker *w = r->w;
    struct bench *b = w->b;
    int32_t index = result->partition_index;
    if (index < 0 || index >= b->partitions_count || r->row_of[index] == 0)
        return;
    struct bench_partition *p = &b->partitions[index];
    int64_t position = r->rows[r->row_of[index] - 1].fetch_offset, count = 0;
    int rc = result->error_code ? 0 : read_records(r, result->records.bytes, now, &position, &count);
    r->row_of[index] = 0;
    pthread_mutex_lock(&b->lock);
    p->fetching = false;
    if (rc) {
        err_prefix(&w->err, "%s-%d at offset %lld", b->topic, index, (long long)position);
        bench_worker_fail(w);
    } else if (result->error_code) {
        p->needs_offsets = result->error_code == KE_OFFSET_OUT_OF_RANGE;
        bench_worker_refused(w, p, result->error_code, SLICE_NULL);
    } else {
        bool alone = b->o.load == BENCH_CONSUME;
        p->failing_ns[BENCH_CONSUMER] = 0;
        p->taken += alone ? count : 0;
        p->position = alone && position >= result->high_watermark ? p->start : position;
    }
    pthread_mutex_unlock(&b->lock);
}

static int fetch(struct reader *r)
{
    struct bench_worker *w = r->w;
    struct kp_fetch_request q;
    struct kp_fetch_request_fetch_topic topic;
    struct kp_fetch_response response;
    kp_fetch_request_init(&q);
    kp_fetch_request_fetch_topic_init(&topic);
    q.min_bytes = 1;
    q.max_bytes = FETCH_BYTES;
    q.max_wait_ms = FETCH_WAIT_MS;
    q.topics = &topic;
    q.topics_count = 1;
    topic.topic = slice_str(w->b->topic);
    topic.partitions = r->rows;
    topic.partitions_count = r->rows_count;
    int version, rc = bench_worker_connect(w, KP_API_FETCH, FETCH_VERSION_MAX, &version);
    if (rc || (rc = kclient_call(w->conn, KP_API_FETCH, version, &q, &response, &w->arena, &w->err)))
        return rc;
    int64_t now = kclient_now_ns();
    if (response.error_code)
        return err_set(&w->err, ERR_AGAIN, "broker %d: %s", w->broker, kafka_error_name(response.error_code));
    if (response.throttle_time_ms > 0)
        w->b->throttled = true;
    if (w->b->o.load == BENCH_CONSUME) {
        pthread_mutex_lock(&w->meter_lock);
        hist_add(&w->meter.latency, (uint64_t)(now - r->due_ns) / 1000);
        pthread_mutex_unlock(&w->meter_lock);
    }
    for (int32_t i = 0; response.responses_count == 1 && i < response.responses[0].partitions_count; i++)
        settle(r, &response.responses[0].partitions[i], now);
    return 0;
}

// Releases the partitions that the response did not cover. A throttled response covers none.
static void release(struct reader *r, int rc)
{
    struct bench *b = r->w->b;
    pthread_mutex_lock(&b->lock);
    for (int32_t i = 0; i < r->rows_count; i++) {
        int32_t index = r->rows[i].partition;
        if (r->row_of[index] == 0)
            continue;
        r->row_of[index] = 0;
        b->partitions[index].fetching = false;
        if (rc)
            bench_worker_retry(r->w, &b->partitions[index], rc);
    }
    pthread_mutex_unlock(&b->lock);
}

void bench_consume(struct bench_worker *w)
{
    size_t partitions = (size_t)w->b->partitions_count;
    struct reader r = {.w = w,
                       .rows = mem_calloc(partitions, sizeof *r.rows),
                       .row_of = mem_calloc(partitions, sizeof *r.row_of),
                       .cache = codec_cache_create()};
    for (; !w->b->stopping; arena_reset(&w->arena)) {
        int64_t wake = take(&r);
        if (r.rows_count == 0) {
            bench_sleep_until(wake);
            continue;
        }
        int rc = fetch(&r);
        if (rc)
            bench_worker_disconnect(w, rc);
        release(&r, rc);
    }
    codec_cache_destroy(r.cache);
    mem_free(r.row_of);
    mem_free(r.rows);
}
