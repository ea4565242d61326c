// SPDX-License-Identifier: Apache-2.0
// The life of a request: header, table, handler, replies in order.
//
// See request.h for the contract. Where it waits: in the connection's list until it and all before it are
// answered; in a handler's own lists; in a pool job or another loop's hands until request_post brings it
// back.
#include "core/server/request/request.h"

#include <stdio.h>

#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/base/budget.h"
#include "core/base/limits.h"
#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/config/endpoint.h"
#include "core/metadata/image.h"
#include "core/protocol/repeats.h"
#include "core/security/audit.h"
#include "core/server/request/login.h"
#include "core/server/request/quota_meter.h"
#include "core/server/request/request_memory.h"
#include "core/shard/shard.h"
#include "core/server/request/request_stats.h"

#define PRODUCES_PER_CLOCK_READ 64 // small produce requests would feel a look at the clock each

static inline __attribute__((always_inline)) struct request *take(struct request_loop *l)
{
    struct request *rq = l->free;
    if (rq != NULL) {
        l->free = rq->next;
        l->free_count--;
        rq->next = NULL;
    } else {
        rq = mem_zalloc(sizeof *rq);
        arena_init(&rq->arena);
        rope_init(&rq->reply);
        rq->loop = l;
    }
    rq->magic = REQUEST_MAGIC;
    rq->arena.limit = l->memory.request_bytes_max;
    return rq;
}

static bool is_loop_image(const struct request_loop *l, const struct image *image)
{
    return image != NULL && l->image != NULL && image == *l->image;
}

void request_hold_acls(struct request *rq, const struct image *acls)
{
    struct request_loop *l = rq->loop;
    if (is_loop_image(l, acls)) {
        l->image_borrowers++;
    } else if (acls != NULL) {
        (void)image_ref(acls);
    }
    if (is_loop_image(l, rq->acls)) {
        l->image_borrowers--;
    } else {
        image_unref(rq->acls);
    }
    rq->acls = acls;
}

void request_loop_retire_image(struct request_loop *l)
{
    for (; l->image_borrowers > 0; l->image_borrowers--) {
        (void)image_ref(*l->image);
    }
}

static void release(struct request *rq)
{
    MUST(rq->magic == REQUEST_MAGIC);
    struct request_loop *l = rq->loop;
    if (rq->times.began != 0) {
        request_stats_end(rq);
    }
    rq->magic = 0;
    if (rq->acls != NULL) {
        request_hold_acls(rq, NULL);
    }
    if (rq->charged != 0) {
        request_memory_charge(rq, 0);
    }
    rq->large |= rq->arena.used > REQUEST_ARENA_KEEP_BYTES;
    if (rq->large &&
        (l->free_count >= REQUEST_POOL_LARGE_MAX || (rq->api && (rq->api->flags & REQUEST_LEAN)))) {
        arena_fini(&rq->arena); // the pool does not fill with memory of rare large requests
        rq->large = false;
    } else {
        arena_reset(&rq->arena);
    }
    if (rq->reply.len > 0) {
        rope_clear(&rq->reply);
    }
    if (l->free_count >= REQUEST_POOL_MAX) {
        arena_fini(&rq->arena);
        rope_clear(&rq->reply);
        mem_free(rq);
        return;
    }
    rq->conn = NULL;
    rq->embedded_cb = NULL;
    rq->cancel = rq->interrupt = NULL;
    rq->state = NULL;
    rq->out = NULL;
    rq->throttle_ms = 0;
    rq->reply_bytes = 0;
    rq->lent = rq->shares_wait = false;
    rq->answered = rq->paused = rq->suspended = rq->close_after = rq->unsupported_version = false;
    rq->next = l->free;
    l->free = rq;
    l->free_count++;
}

// What was reserved stays charged until the request ends.
static inline void charge_arena(struct request *rq)
{
    size_t bytes = sizeof *rq + ARENA_BLOCK_BYTES_FIRST + rq->arena.used + rq->reply_bytes;
    if (bytes > rq->charged) {
        request_memory_charge(rq, bytes);
    }
}

void request_lend_arena(struct request *rq)
{
    charge_arena(rq);
    rq->lent = true;
}

void request_update_charge(struct request *rq)
{
    charge_arena(rq);
    if (rq->conn != NULL) {
        request_memory_review(rq->conn);
    }
}

static void mark_dirty(struct request_conn *c)
{
    if (!c->dirty) {
        c->dirty = true;
        c->next_dirty = c->loop->dirty;
        c->loop->dirty = c;
    }
}

static void throttle_over(struct node_timer *t)
{
    struct request_conn *c =
        (struct request_conn *)(void *)((char *)t - offsetof(struct request_conn, throttle));
    node_conn_resume(c->conn);
}

// KIP-219: the reply goes out at once, then the connection is not read for the time that it says.
static void start_throttle(struct request_conn *c, int32_t ms)
{
    if (ms > 0 && c->conn != NULL && !node_timer_running(&c->throttle)) {
        client_usage_add_throttle(c, ms);
        c->throttle.fire = throttle_over;
        node_conn_pause(c->conn);
        node_timer_start(node_conn_loop(c->conn), &c->throttle, (uint64_t)ms);
    }
}

// Sends off all answered requests at the head of the list.
static void drain(struct request_conn *c)
{
    while (c->first != NULL && c->first->answered) {
        struct request *rq = c->first;
        c->first = rq->next;
        if (c->first == NULL) {
            c->last = NULL;
        }
        c->unanswered--;
        if (rq->reply.len > 0) {
            rope_move(&c->out, &rq->reply);
        }
        // The reply stays charged to the connection, and the rest of the request does not.
        int64_t change = (int64_t)rq->reply_bytes - (int64_t)rq->charged;
        c->memory.answered += (int64_t)rq->reply_bytes;
        rq->charged = 0;
        request_memory_add(c->loop, c, change);
        start_throttle(c, rq->throttle_ms);
        c->close_after |= rq->close_after;
        bool paused = rq->paused;
        release(rq);
        if (paused) {
            node_conn_resume(c->conn);
        }
    }
    if (c->full && c->unanswered <= REQUEST_PIPELINE_MAX / 2) {
        c->full = false;
        node_conn_resume(c->conn);
    }
    mark_dirty(c);
}

static void finish(struct request *rq)
{
    MUST(rq->magic == REQUEST_MAGIC && !rq->answered);
    if (rq->embedded_cb != NULL) {
        rq->embedded_cb(rq, rq->embedded_data);
        release(rq);
        return;
    }
    struct request_conn *c = rq->conn;
    if (c == NULL) {
        release(rq);
        return;
    }
    if (c->current == rq) {
        c->current = NULL;
    }
    rq->answered = true;
    if (c->first == rq) {
        drain(c);
        return;
    }
    request_update_charge(rq);
    if (rq->times.began != 0) {
        rq->times.queued = node_now(rq->loop->loop);
    }
}

static void send_replies(struct request_conn *c)
{
    if (c->out.len > 0) {
        rate_counter_add(&c->usage.out, node_now(c->loop->loop), (int64_t)c->out.len);
        request_memory_sending(c);
        node_conn_send(c->conn, &c->out);
    }
    if (c->memory.held > c->memory.review_at || c->memory.paused) {
        request_memory_review(c);
    }
    c->turn_frames = 0;
    if (c->yielded) {
        c->yielded = false;
        node_conn_resume(c->conn);
    }
}

// What the loop has done since the last call belongs to the slot that was current then.
static void count_busy_time(struct request_loop *l)
{
    l->busy_us.total = (int64_t)node_loop_busy_us(l->loop);
    rate_counter_add(&l->busy_us, node_now(l->loop), 0);
}

double request_loop_load(struct request_loop *l, mono_us since)
{
    count_busy_time(l);
    double share = rate_counter_rate(l->busy_us, since, node_now(l->loop)) / 1e6;
    return share < 1 ? share : 1;
}

static void flush_dirty(struct node_hook *h)
{
    struct request_loop *l =
        (struct request_loop *)(void *)((char *)h - offsetof(struct request_loop, turn_end));
    if (l->stats != NULL) {
        request_stats_flush(l);
    }
    if (rate_counter_is_behind(&l->busy_us, node_now(l->loop))) {
        count_busy_time(l);
    }
    while (l->dirty != NULL) {
        struct request_conn *c = l->dirty;
        l->dirty = c->next_dirty;
        c->dirty = false;
        if (c->conn == NULL) { // closed meanwhile: this was the last reference
            rope_clear(&c->out);
            c->magic = 0;
            mem_free(c);
            continue;
        }
        if (c->login != NULL && login_has_failed(c)) {
            continue; // the end of the failure delay sends and closes
        }
        if (c->broken) {
            rope_clear(&c->out);
            node_conn_close(c->conn, false);
            continue;
        }
        send_replies(c);
        if (c->close_after) {
            node_conn_close(c->conn, true);
        } else if (!c->congested && node_conn_queued(c->conn) > REQUEST_QUEUED_BYTES_MAX) {
            c->congested = true;
            node_conn_pause(c->conn);
        }
    }
}

void request_loop_init(struct request_loop *l, struct node_loop *loop, struct broker_loop *data,
                       struct log_sink *log)
{
    *l = (struct request_loop){.loop = loop, .data = data, .log = log};
    request_memory_init(l);
    list_init(&l->clients.connected);
    list_init(&l->clients.departed);
    l->turn_end.run = flush_dirty;
    node_loop_add_turn_end(loop, &l->turn_end);
}

void request_loop_fini(struct request_loop *l)
{
    while (l->free != NULL) {
        struct request *rq = l->free;
        l->free = rq->next;
        arena_fini(&rq->arena);
        rope_clear(&rq->reply);
        mem_free(rq);
    }
    l->free_count = 0;
    client_usage_forget_all(l);
}

// ---- answering ------------------------------------------------------------------------------------------

static void log_too_large(struct request *rq, size_t bytes)
{
    budget_count_refusal(rq->loop->memory.share);
    if (rq->conn != NULL) {
        client_usage_refuse_frame(rq->conn, KE_MESSAGE_TOO_LARGE, rq->api_key);
    }
    const struct kp_api_info *api = kp_api_find(rq->api_key);
    log_warn(rq->loop->log, "request", "request needs too much memory, connection closed",
             "api=%s version=%d client=" SLICE_FMT
             " bytes=%zu limit_bytes=%zu setting=kraft.memory.budget.bytes",
             api != NULL ? api->name : "unknown", rq->version, SLICE_ARG(rq->ctx->client_host), bytes,
             rq->arena.limit);
}

static void refuse_size(struct request *rq, size_t bytes)
{
    log_too_large(rq, bytes);
    request_close(rq);
}

struct rope *request_reply_begin(struct request *rq)
{
    MUST(rq->magic == REQUEST_MAGIC && !rq->answered);
    struct request_conn *c = rq->conn;
    struct rope *out = c != NULL && c->first == rq ? &c->out : &rq->reply;
    rq->out = out;
    rq->reply_start = out->len;
    rq->reply_size = rq->embedded_cb == NULL ? rope_reserve(out, 4) : NULL; // an embedded reply has no length
    kp_header_write_response(out, &kp_apis[KP_API_SLOT(rq->api_key)], rq->version, rq->correlation_id);
    return out;
}

void request_reply_end(struct request *rq, int err)
{
    MUST(rq->out != NULL);
    size_t size = rq->out->len - rq->reply_start;
    if (err != 0 || size > INT32_MAX) {
        log_error(rq->loop->log, "request", "a reply could not be encoded", "api=%s version=%d error=%s",
                  kp_apis[KP_API_SLOT(rq->api_key)].name, rq->version, err_text(err));
        if (rq->embedded_cb != NULL) {
            rope_clear(&rq->reply); // the embedder sees an empty reply
        } else if (rq->conn != NULL) {
            rq->conn->broken = true;
        }
    } else if (rq->reply_size != NULL) {
        bytes_store_be32(rq->reply_size, (uint32_t)(size - 4));
        rq->reply_bytes = size <= REQUEST_SMALL_BYTES ? size : request_memory_of_reply(rq->out, size);
    }
    finish(rq);
}

// A large arena can point to the same long strings many times, so the reply is measured before it is made.
bool request_reply_fits(struct request *rq, const struct kp_message_type *type, const void *response)
{
    size_t size = kp_message_size(type, response, rq->version);
    if (size <= rq->arena.limit && request_memory_reserve(rq, rq->arena.used + size)) {
        return true;
    }
    refuse_size(rq, rq->arena.used + size);
    return false;
}

void request_reply_raw(struct request *rq, struct slice header_and_body)
{
    struct request_conn *c = rq->conn;
    struct rope *out = c != NULL && c->first == rq ? &c->out : &rq->reply;
    if (rq->embedded_cb == NULL) {
        bytes_store_be32(rope_reserve(out, 4), (uint32_t)header_and_body.len);
    }
    rope_write(out, header_and_body.data, header_and_body.len);
    rq->reply_bytes = header_and_body.len;
    finish(rq);
}

void request_reply_none(struct request *rq)
{
    finish(rq);
}

void request_close(struct request *rq)
{
    rq->close_after = true;
    finish(rq);
}

void request_abandon(struct request *rq)
{
    MUST(request_gone(rq));
    release(rq);
}

static __attribute__((cold, noinline)) bool refuse_undecoded(struct request *rq, int err)
{
    if (err == ERR_TOO_LARGE) {
        refuse_size(rq, rq->frame.len);
        return false;
    }
    client_usage_refuse(rq, KE_INVALID_REQUEST);
    log_warn(rq->loop->log, "request", "malformed request, connection closed",
             "api=%s version=%d client=" SLICE_FMT " error=%s", kp_apis[KP_API_SLOT(rq->api_key)].name,
             rq->version, SLICE_ARG(rq->ctx->client_host), err_text(err));
    request_close(rq);
    return false;
}

static __attribute__((noinline)) bool reserve(struct request *rq, size_t bytes)
{
    if (bytes <= rq->arena.limit && request_memory_reserve(rq, bytes)) {
        return true;
    }
    refuse_size(rq, bytes);
    return false;
}

bool request_decoded(struct request *rq, int err)
{
    if (err != 0) {
        return refuse_undecoded(rq, err);
    }
    size_t bytes = rq->arena.used + (REQUEST_ELEMENTS_MAX - rq->reader.elements_left) * REQUEST_ELEMENT_BYTES;
    return bytes <= REQUEST_SMALL_BYTES || reserve(rq, bytes);
}

bool request_has_room(struct request *rq, size_t count, size_t each)
{
    size_t bytes;
    if (__builtin_mul_overflow(count, each, &bytes) ||
        __builtin_add_overflow(bytes, rq->arena.used, &bytes)) {
        return reserve(rq, SIZE_MAX);
    }
    return bytes <= REQUEST_SMALL_BYTES || reserve(rq, bytes);
}

void request_from_peer(struct request *rq)
{
    if (rq->conn != NULL) {
        rq->conn->memory.peer = true;
    }
}

const struct request *request_oldest(const struct request *rq)
{
    return rq->conn != NULL ? rq->conn->first : rq;
}

bool request_turn_is_over(const struct request *rq)
{
    struct node_loop *loop = rq->loop->loop;
    return node_clock(node_loop_node(loop)) > node_now(loop) + REQUEST_TURN_US;
}

const struct image *request_image(const struct request *rq)
{
    if (rq->listener->image != NULL) {
        return rq->listener->image(rq);
    }
    return rq->loop->image != NULL ? *rq->loop->image : NULL;
}

static void run_post(struct node_task *t)
{
    struct request *rq = (struct request *)(void *)((char *)t - offsetof(struct request, post));
    rq->post_cb(rq);
}

void request_post(struct request *rq, void (*cb)(struct request *rq))
{
    rq->post.run = run_post;
    rq->post_cb = cb;
    node_loop_post(rq->loop->loop, &rq->post);
}

// ---- taking in ------------------------------------------------------------------------------------------

// Leaves the request's reader at the body. ERR_MALFORMED, ERR_UNSUPPORTED.
static int read_header(struct request *rq, struct slice frame)
{
    struct kp_request_header h = {.request_api_key = -1};
    const struct kp_api_info *info = NULL;
    kp_reader_init(&rq->reader, frame, &rq->arena, NULL);
    rq->reader.elements_left = REQUEST_ELEMENTS_MAX;
    int err = kp_header_read_request(&rq->reader, &h, &info);
    rq->api_key = h.request_api_key;
    rq->version = h.request_api_version;
    rq->correlation_id = h.correlation_id;
    rq->client_id = h.client_id;
    rq->api = err == 0 ? &request_table[KP_API_SLOT(rq->api_key)] : NULL;
    return err;
}

static request_handler *find_handler(struct request *rq)
{
    request_handler *handle = rq->listener->controller ? rq->api->on_controller : rq->api->on_broker;
    if (handle == NULL || (rq->listener->controller && rq->listener->controller_node == NULL)) {
        return NULL; // not served here, or the controller half has stopped
    }
    if (rq->version < rq->api->schema->min_version || rq->version > rq->api->schema->max_stable) {
        if (rq->api_key != KP_API_API_VERSIONS) {
            return NULL;
        }
        rq->unsupported_version = true; // the client does not know yet what we speak: tell it
        rq->version = 0;
    }
    if (rq->loop->stats != NULL && !rq->suspended) {
        request_stats_begin(rq);
    }
    return handle;
}

static int start(struct request *rq, struct slice frame)
{
    int err = read_header(rq, frame);
    if (err != 0) {
        return err;
    }
    request_handler *handle = find_handler(rq);
    if (handle == NULL) {
        return ERR_UNSUPPORTED;
    }
    if (rq->conn != NULL && rq->conn->usage.client_id == NULL) {
        client_usage_set_id(&rq->conn->usage, rq->client_id);
    }
    if (rq->listener->login != NULL && login_refuse_interruption(rq)) {
        return 0;
    }
    if (rq->listener->guard != NULL) {
        handle = rq->listener->guard(rq, handle);
    }
    if (rq->listener->controller && (rq->api->flags & REQUEST_BETWEEN_NODES) != 0 &&
        handle == rq->api->on_controller) {
        request_from_peer(rq);
    }
    if (rq->listener->controller || rq->suspended) { // a restarted request has been charged
        handle(rq);
    } else {
        quota_meter_run(rq, handle);
    }
    return 0;
}

void request_suspend(struct request *rq)
{
    if (!rq->suspended && (rq->api->flags & REQUEST_IN_PLACE) != 0) {
        rq->frame = arena_dup_slice(&rq->arena, rq->frame);
        rq->arena.limit += rq->frame.len; // it has been accepted already
    }
    rq->suspended = true;
}

void request_resume_pipeline(struct request *rq)
{
    if (rq->paused) {
        rq->paused = false;
        node_conn_resume(rq->conn->conn);
    }
}

void request_restart(struct request *rq)
{
    if (request_gone(rq)) {
        request_abandon(rq);
        return;
    }
    int err = start(rq, rq->frame);
    if (err != 0) { // the header was accepted before, but its tagged fields may not fit a second time
        request_close(rq);
    }
}

// On a SASL_SSL listener the login names the principal, not the certificate.
static void take_certificate_principal(struct request_conn *c)
{
    const char *name = c->listener->security_protocol == SECURITY_SSL ? node_conn_principal(c->conn) : NULL;
    if (name != NULL) {
        c->ctx.principal_name = slice_str(name);
    }
    c->has_spoken = true;
}

// The client sees only a closed connection, so only this line and its row explain it.
static __attribute__((cold, noinline)) void note_refusal(struct request_conn *c, const struct request *rq,
                                                         int err)
{
    if (c->usage.client_id == NULL && err == ERR_UNSUPPORTED) {
        client_usage_set_id(&c->usage, rq->client_id);
    }
    client_usage_refuse_frame(c, err == ERR_UNSUPPORTED ? KE_UNSUPPORTED_VERSION : KE_INVALID_REQUEST,
                              rq->api_key);
    bool stopping = c->listener->controller && c->listener->controller_node == NULL; // not the peer's fault
    const struct kp_api_info *info = kp_api_find(rq->api_key);
    char served[sizeof "-32768..-32768"] = "none";
    if (rq->api != NULL && (rq->listener->controller ? rq->api->on_controller : rq->api->on_broker) != NULL) {
        (void)snprintf(served, sizeof served, "%d..%d", rq->api->schema->min_version,
                       rq->api->schema->max_stable);
    }
    log_write(c->loop->log, stopping ? LOG_LEVEL_DEBUG : LOG_LEVEL_WARN, "request",
              "request refused, connection closed",
              "api=%d version=%d listener=%s client=%s client_id=%s api_name=%s served_versions=%s error=%s",
              rq->api_key, rq->version, c->listener->name, c->host, AUDIT_TEXT(rq->client_id),
              info != NULL ? info->name : "unknown", served, err_text(err));
}

// Runs the handler of a request that is in its connection's list. An error must close the connection.
static inline __attribute__((always_inline)) int run(struct request_conn *c, struct request *rq)
{
    c->current = rq;
    int err = start(rq, rq->frame);
    if (err != 0) {
        note_refusal(c, rq, err);
        c->current = NULL;
        rq->answered = true; // given back when the connection closes
        return err;
    }
    if (c->current != NULL) { // not answered yet
        c->current = NULL;
        if (!rq->lent) {
            charge_arena(rq);
        }
        if (rq->suspended || rq->throttle_ms > 0 ||
            ((rq->api->flags & REQUEST_PIPELINED) == 0 && rq->interrupt == NULL)) {
            rq->paused = true;
            node_conn_pause(c->conn);
        }
        if (!c->full && c->unanswered >= REQUEST_PIPELINE_MAX) {
            c->full = true;
            node_conn_pause(c->conn);
        }
    }
    if (c->memory.held > c->memory.review_at) {
        request_memory_review(c);
    }
    return 0;
}

void request_run(struct request *rq)
{
    struct request_conn *c = rq->conn;
    request_resume_pipeline(rq);
    if (run(c, rq) != 0) {
        node_conn_close(c->conn, false);
    }
}

void request_end_deferred_append(struct request_conn *c)
{
    node_conn_resume(c->conn);
    struct request *rq = c->appends == 0 ? c->after_appends : NULL;
    if (rq == NULL) {
        return;
    }
    c->after_appends = NULL;
    rq->cancel = NULL;
    if (!c->loop->memory.pressed || !request_memory_defer(rq)) {
        request_run(rq);
    }
}

// A request must see the records that its connection sent before it.
static bool defer_after_appends(struct request *rq)
{
    if (rq->conn->appends == 0) {
        return false;
    }
    rq->conn->after_appends = rq;
    rq->cancel = request_abandon;
    return true;
}

// What is decoded may have to outlive the turn, so all requests but Produce get a copy of their frame.
static bool copy_frame(struct request *rq)
{
    size_t len = rq->frame.len;
    rq->api_key = (int16_t)(len >= 4 ? bytes_load_be16(rq->frame.data) : -1);
    if (len > REQUEST_SMALL_BYTES && (len > rq->arena.limit || !request_memory_reserve(rq, len))) {
        rq->version = (int16_t)bytes_load_be16(rq->frame.data + 2);
        log_too_large(rq, len);
        return false;
    }
    rq->frame = arena_dup_slice(&rq->arena, rq->frame);
    return true;
}

// Lets other connections go first once the turn is long. A connection's first request always runs.
static void share_turn(struct request *rq, bool produce)
{
    struct request_conn *c = rq->conn;
    c->turn_frames++;
    if ((produce ? c->turn_frames % PRODUCES_PER_CLOCK_READ == 0 : c->turn_frames > 1) &&
        request_turn_is_over(rq)) {
        c->yielded = true;
        node_conn_pause(c->conn);
        mark_dirty(c);
    }
}

static int frame_cb(struct node_conn *conn, uint8_t *data, size_t len)
{
    struct request_conn *c = node_conn_data(conn);
    MUST(c->magic == REQUEST_CONN_MAGIC);
    if (c->close_after || c->broken) {
        return 0; // on its way out
    }
    if (c->last != NULL && c->last->interrupt != NULL && !c->last->answered &&
        !(c->last->shares_wait && len >= 2 && bytes_load_be16(data) == (uint16_t)c->last->api_key)) {
        c->last->interrupt(c->last);
    }
    struct request *rq = take(c->loop);
    rq->conn = c;
    rq->listener = c->listener;
    rq->ctx = &c->ctx;
    rq->frame = slice_of(data, len);
    if (!c->has_spoken) {
        take_certificate_principal(c);
    }
    if (c->login != NULL && login_screen(rq) != 0) {
        client_usage_refuse_frame(c, KE_ILLEGAL_SASL_STATE, -1);
        release(rq);
        return ERR_LOGIN;
    }
    bool produce = len >= 2 && data[0] == 0 && data[1] == KP_API_PRODUCE;
    if (!produce) {
        if (!copy_frame(rq)) {
            release(rq);
            return ERR_TOO_LARGE;
        }
        if (c->appends > 0) {
            c->loop->flush_appends(c->loop->data); // what was sent before is done before
        }
    }
    if (c->last != NULL) {
        c->last->next = rq;
    } else {
        c->first = rq;
    }
    c->last = rq;
    c->unanswered++;
    mono_us now = node_now(c->loop->loop);
    rate_counter_add(&c->usage.in, now, (int64_t)(sizeof(int32_t) + len));
    rate_counter_add(&c->usage.requests, now, 1);
    atomic_store_explicit(&c->ticket.last_used, now, memory_order_relaxed);
    if (!produce && (defer_after_appends(rq) || (c->loop->memory.pressed && request_memory_defer(rq)))) {
        rq->paused = true;
        node_conn_pause(conn);
        request_update_charge(rq);
        return 0;
    }
    share_turn(rq, produce);
    return run(c, rq);
}

struct request_context *request_keep_context(struct request *rq)
{
    struct request_context *own = arena_alloc(&rq->arena, sizeof *own);
    *own = shard_copy_context(rq->ctx, &rq->arena);
    rq->ctx = own;
    return own;
}

void request_delegate(struct request *rq, struct slice user, struct slice host)
{
    struct request_conn *c = rq->conn;
    MUST(c->delegation == NULL);
    struct strbuf names = {0};
    strbuf_add_slice(&names, user);
    strbuf_add_slice(&names, host);
    c->delegation = strbuf_take(&names);
    c->ctx.principal_name = slice_of(c->delegation, user.len);
    c->ctx.client_host = slice_of(c->delegation + user.len, host.len);
}

// Who asked, for requests that outlive their connection.
static const struct request_context gone_context = {.principal_type = {(const uint8_t *)"User", 4},
                                                    .principal_name = {(const uint8_t *)"ANONYMOUS", 9},
                                                    .client_host = {(const uint8_t *)"", 0},
                                                    .listener_name = {(const uint8_t *)"", 0}};

void request_watch_conn(struct request *rq, struct request_watch *w)
{
    MUST(rq->conn != NULL);
    w->conn = rq->conn;
    w->next = rq->conn->watches;
    rq->conn->watches = w;
}

void request_watch_drop(struct request_watch *w)
{
    for (struct request_watch **p = &w->conn->watches; *p != NULL; p = &(*p)->next) {
        if (*p == w) {
            *p = w->next;
            w->conn = NULL;
            return;
        }
    }
    UNREACHABLE("a watch is in its connection's list");
}

static void closed_cb(struct node_conn *conn, int reason)
{
    struct request_conn *c = node_conn_data(conn);
    MUST(c->magic == REQUEST_CONN_MAGIC);
    node_timer_stop(node_conn_loop(conn), &c->throttle);
    quota_meter_free(c->meter);
    admission_leave(&c->ticket);
    request_stats_disconnect(c);
    request_memory_leave(c);
    struct request *rq = c->first;
    c->first = c->last = NULL;
    c->conn = NULL;
    while (rq != NULL) {
        struct request *next = rq->next;
        rq->conn = NULL;
        rq->next = NULL;
        if (rq->ctx == &c->ctx) { // see request_keep_context
            rq->ctx = &gone_context;
        }
        if (rq->answered) {
            release(rq);
        } else if (rq->cancel != NULL) {
            rq->cancel(rq);
        }
        rq = next;
    }
    while (c->watches != NULL) {
        struct request_watch *w = c->watches;
        c->watches = w->next;
        w->conn = NULL;
        w->gone(w);
    }
    if (reason == ERR_MALFORMED) { // above socket.request.max.bytes, unless note_refusal has seen it
        client_usage_refuse_frame(c, KE_MESSAGE_TOO_LARGE, -1);
    }
    client_usage_close(c);
    refused_batches_forget(&c->refused);
    mem_free(c->delegation);
    login_close(c);
    if (!c->dirty) {
        rope_clear(&c->out);
        c->magic = 0;
        mem_free(c);
    }
}

static void drained_cb(struct node_conn *conn)
{
    struct request_conn *c = node_conn_data(conn);
    if (c->congested) {
        c->congested = false;
        node_conn_resume(conn);
    }
    request_memory_drained(c);
}

// Produce requests end soon, and those behind them may not want an answer.
static bool may_drop_cb(struct node_conn *conn)
{
    const struct request_conn *c = node_conn_data(conn);
    return c->last != NULL && c->last->api_key != KP_API_PRODUCE;
}

static bool is_logging_in_cb(struct node_conn *conn)
{
    return login_is_pending(node_conn_data(conn));
}

static void hold_login_cb(struct node_conn *conn, bool held)
{
    login_hold(node_conn_data(conn), held);
}

static const struct node_conn_ops request_conn_ops = {.frame = frame_cb,
                                                      .closed = closed_cb,
                                                      .drained = drained_cb,
                                                      .may_drop = may_drop_cb,
                                                      .is_logging_in = is_logging_in_cb,
                                                      .hold_login = hold_login_cb};

const struct request_context *request_conn_context(struct node_conn *conn)
{
    struct request_conn *c = node_conn_data(conn);
    take_certificate_principal(c);
    return c->login == NULL || login_is_valid(c) ? &c->ctx : NULL;
}

void request_hand_on(struct node_conn *conn)
{
    struct request_conn *c = node_conn_data(conn);
    if (c->out.len > 0) { // the peer did not wait for the end of its login
        node_conn_send(conn, &c->out);
    }
    closed_cb(conn, 0);
    node_conn_set_data(conn, NULL);
}

int request_accept(struct node_conn *conn, void *data)
{
    const struct request_listener *l = data;
    struct node_loop *loop = node_conn_loop(conn);
    struct request_loop *mine = NULL;
    for (unsigned i = 0; i < l->loops_count && mine == NULL; i++) {
        if (l->loops[i]->loop == loop) {
            mine = l->loops[i];
        }
    }
    MUST(mine != NULL);
    struct request_conn *c = mem_zalloc(sizeof *c);
    c->magic = REQUEST_CONN_MAGIC;
    c->conn = conn;
    c->listener = l;
    c->loop = mine;
    uint16_t port = 0;
    node_conn_peer(conn, c->host, sizeof c->host, &port);
    c->ctx = (struct request_context){.principal_type = SLICE_LIT("User"),
                                      .principal_name = SLICE_LIT("ANONYMOUS"),
                                      .client_host = slice_str(c->host),
                                      .listener_name = slice_str(l->name),
                                      .authorizer = l->authorizer,
                                      .security_protocol = l->security_protocol};
    if (l->login != NULL) {
        login_open(c);
    }
    rope_init(&c->out);
    produce_window_init(&c->window);
    client_usage_open(c);
    request_stats_connect(c, SLICE_NULL, SLICE_NULL);
    node_conn_set_data(conn, c);
    node_conn_set_ops(conn, &request_conn_ops);
    if (l->admission != NULL) {
        admission_enter(l->admission, &c->ticket, conn, c->host);
    }
    return 0;
}

// ---- embedded -------------------------------------------------------------------------------------------

int request_embedded(struct request_loop *loop, const struct request_listener *listener,
                     const struct request_context *ctx, struct slice bytes,
                     void (*cb)(struct request *rq, void *data), void *data)
{
    struct request *rq = take(loop);
    rq->refused = false;
    rq->listener = listener;
    rq->ctx = ctx;
    (void)request_keep_context(rq);
    rq->frame = arena_dup_slice(&rq->arena, bytes);
    rq->embedded_cb = cb;
    rq->embedded_data = data;
    charge_arena(rq);
    int err = start(rq, rq->frame);
    if (err != 0) {
        rq->embedded_cb = NULL;
        release(rq);
    }
    return err;
}

bool request_is_from_tool(const struct request *rq)
{
    const char *software = rq->conn ? rq->conn->usage.software : NULL;
    return software && strncmp(software, KP_TOOLS_SOFTWARE " ", sizeof KP_TOOLS_SOFTWARE) == 0;
}
