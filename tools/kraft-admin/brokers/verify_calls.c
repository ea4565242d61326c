// SPDX-License-Identifier: Apache-2.0
// Sends VerifyReplicas to all brokers at once, in rounds, and adds up the results.
#include "core/base/mem.h"
#include "core/protocol/gen/verify_replicas_request.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/brokers/verify.h"

#define RANGES_PER_REQUEST 500
#define REQUEST_BYTES (64 << 20)
#define THROTTLED_REQUESTS_PER_SECOND 4
#define BUSY_PAUSE_MS 100
#define KNOWN_DAMAGE_TIMEOUT_MS 1000 // it is asked of brokers that may hang

typedef struct kp_verify_replicas_response_result verify_result;

struct verify_range {
    struct kp_verify_replicas_request_range wanted; // start_offset advances
    struct verify_replica *replica;
    bool compared; // its digest counts
};

void verify_queue(const struct verify_partition *p, struct verify_replica *r, log_offset from, log_offset to,
                  bool compared)
{
    struct verify_broker *b = r->broker;
    if (b->count == b->room) {
        b->room = b->room ? 2 * b->room : 16;
        b->ranges = mem_realloc(b->ranges, b->room * sizeof *b->ranges);
    }
    b->ranges[b->count++] = (struct verify_range){.wanted = {.topic_id = p->topic_id,
                                                             .partition_index = p->index,
                                                             .start_offset = from,
                                                             .end_offset = to},
                                                  .replica = r,
                                                  .compared = compared};
}

static void give_up(struct verify *v, struct verify_broker *b, const char *problem)
{
    b->problem = arena_printf(&v->admin->arena, "%s", problem);
    kclient_hangup(b->conn);
    b->conn = NULL;
}

static void note_damage(struct arena *arena, struct verify_replica *r, const verify_damage *d)
{
    for (int32_t i = 0; i < r->damage_count; i++)
        if (d->start_offset >= r->damage[i].start_offset && d->end_offset <= r->damage[i].end_offset)
            return;
    verify_damage *all = arena_alloc(arena, ((size_t)r->damage_count + 1) * sizeof *all);
    if (r->damage_count > 0)
        memcpy(all, r->damage, (size_t)r->damage_count * sizeof *all);
    else
        r->whole_at = r->high_watermark;
    all[r->damage_count++] = *d;
    r->damage = all;
}

static const char *problem_of(struct arena *arena, const verify_result *result)
{
    if (result->error_code == KE_UNKNOWN_TOPIC_OR_PARTITION)
        return "the broker does not have this replica";
    return result->error_message.len > 0 ? arena_printf(arena, SLICE_FMT, SLICE_ARG(result->error_message))
                                         : kafka_error_name(result->error_code);
}

static void take_result(struct verify *v, struct verify_range *range, const verify_result *result)
{
    struct verify_replica *r = range->replica;
    if (result->error_code != KE_NONE) {
        r->problem = problem_of(&v->admin->arena, result);
        range->wanted.start_offset = range->wanted.end_offset;
        return;
    }
    range->wanted.start_offset = result->next_offset;
    r->log_start = result->log_start_offset;
    r->high_watermark = result->high_watermark;
    r->log_end = result->log_end_offset;
    r->size = result->size;
    r->compacted |= result->compacted;
    r->bytes += result->bytes;
    v->counts.bytes += result->bytes;
    if (range->compared) {
        r->digest += (uint64_t)result->digest;
        r->incomplete |= result->incomplete;
    }
    for (int32_t i = 0; i < result->damage_count; i++)
        note_damage(&v->admin->arena, r, &result->damage[i]);
    r->damaged = result->damage_count > 0 || r->log_end < r->whole_at;
}

static void send_request(struct verify *v, struct verify_broker *b, int32_t max_bytes, struct arena *scratch)
{
    struct kp_verify_replicas_request q = {
        .max_bytes = max_bytes, .ranges = arena_alloc(scratch, RANGES_PER_REQUEST * sizeof *q.ranges)};
    for (size_t i = b->next; i < b->count && q.ranges_count < RANGES_PER_REQUEST; i++)
        q.ranges[q.ranges_count++] = b->ranges[i].wanted;
    b->asked = q.ranges_count;
    if (kclient_send(b->conn, KP_API_VERIFY_REPLICAS, 0, &q, &v->admin->err) != 0)
        give_up(v, b, v->admin->err.text);
}

// Returns the bytes that the broker has read.
static int64_t receive_response(struct verify *v, struct verify_broker *b, struct arena *scratch)
{
    struct kp_verify_replicas_response r;
    if (kclient_receive(b->conn, KP_API_VERIFY_REPLICAS, 0, &r, scratch, &v->admin->err) != 0) {
        give_up(v, b, v->admin->err.text);
        return 0;
    }
    v->denied |= r.error_code == KE_CLUSTER_AUTHORIZATION_FAILED;
    if (r.error_code != KE_NONE && r.error_code != KE_THROTTLING_QUOTA_EXCEEDED) {
        give_up(v, b, kafka_error_name(r.error_code));
        return 0;
    }
    size_t first = b->next;
    int64_t before = v->counts.bytes, now = kclient_now_ms();
    for (int32_t i = 0; i < r.results_count && i < b->asked && b->next == first + (size_t)i; i++) {
        struct verify_range *range = &b->ranges[b->next];
        take_result(v, range, &r.results[i]);
        b->next += range->wanted.start_offset >= range->wanted.end_offset;
    }
    if (b->next > first || v->counts.bytes > before)
        b->stalled_ms = 0;
    else if (b->stalled_ms == 0)
        b->stalled_ms = now;
    else if (now - b->stalled_ms > v->admin->client->opts.timeout_ms)
        give_up(v, b, r.error_code ? "it is busy with other verifications" : "it makes no progress");
    return v->counts.bytes - before;
}

static bool has_work(const struct verify_broker *b)
{
    return !b->problem && b->next < b->count;
}

// Returns how long to pause before the next round, or -1 if there was nothing to send.
static int64_t run_round(struct verify *v, int32_t max_bytes, struct arena *scratch)
{
    int64_t began = kclient_now_ms(), most = 0;
    bool any = false, stalled = true;
    for (struct verify_broker *b = v->brokers; b < v->brokers + v->brokers_count; b++)
        if (has_work(b))
            send_request(v, b, max_bytes, scratch);
    for (struct verify_broker *b = v->brokers; b < v->brokers + v->brokers_count; b++) {
        if (!has_work(b))
            continue;
        int64_t bytes = receive_response(v, b, scratch);
        most = bytes > most ? bytes : most;
        any = true;
        stalled &= b->stalled_ms != 0;
    }
    if (!any || stalled)
        return any ? BUSY_PAUSE_MS : -1;
    int64_t pause = v->throttle > 0 ? began + most * 1000 / v->throttle - kclient_now_ms() : 0;
    return pause > 0 ? pause : 0;
}

void verify_drain(struct verify *v, bool read)
{
    int64_t share = v->throttle / THROTTLED_REQUESTS_PER_SECOND + 1;
    int32_t max_bytes = v->throttle > 0 && share < REQUEST_BYTES ? (int32_t)share : REQUEST_BYTES;
    struct arena scratch;
    arena_init(&scratch);
    for (int64_t pause; (pause = run_round(v, read ? max_bytes : 0, &scratch)) >= 0; arena_reset(&scratch)) {
        if (v->counts.bytes > v->counts.bytes_total)
            v->counts.bytes_total = v->counts.bytes;
        if (read) {
            progress_sample(&v->progress, v->counts.bytes);
            progress_draw(&v->progress, v->counts);
        }
        sleep_ms(pause < INT32_MAX ? (int)pause : INT32_MAX);
    }
    arena_fini(&scratch);
    for (struct verify_broker *b = v->brokers; b < v->brokers + v->brokers_count; b++) {
        for (size_t i = b->next; i < b->count; i++)
            b->ranges[i].replica->problem = b->problem;
        b->next = b->count = 0;
    }
}

const char *verify_known_damage(struct admin *a, broker_id id, struct uuid topic_id, partition_id index)
{
    struct kp_verify_replicas_request_range range = {.topic_id = topic_id, .partition_index = index};
    struct kp_verify_replicas_request q = {.ranges = &range, .ranges_count = 1};
    struct kp_verify_replicas_response r;
    struct kclient_options options = a->client->opts;
    struct kclient_conn *conn = NULL;
    options.timeout_ms = KNOWN_DAMAGE_TIMEOUT_MS;
    int err = ERR_NOTFOUND;
    for (size_t i = 0; i < a->client->brokers_count && err != 0; i++)
        if (a->client->brokers[i].id == id)
            err = kclient_dial_broker(&conn, a->client->brokers[i].host, a->client->brokers[i].port,
                                      slice_str(a->client->cluster_id), id, &options, &a->err);
    if (err == 0)
        err = kclient_call(conn, KP_API_VERIFY_REPLICAS, 0, &q, &r, &a->arena, &a->err);
    kclient_hangup(conn);
    const char *text = NULL;
    for (int32_t i = 0; err == 0 && r.results_count == 1 && i < r.results[0].damage_count; i++) {
        const verify_damage *d = &r.results[0].damage[i];
        text = arena_printf(&a->arena, "%s%s%lld-%lld", text ? text : "", text ? "," : "",
                            (long long)d->start_offset, (long long)d->end_offset - 1);
    }
    return text;
}
