// SPDX-License-Identifier: Apache-2.0
// Enforces client quotas on requests.
#include "core/server/request/quota_meter.h"

#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/metadata/image.h"
#include "core/security/authorize.h"
#include "core/security/quota_usage.h"
#include "core/server/request/request_conn.h"

#define BROKER_KINDS (QUOTA_REQUEST + 1)
#define US_PER_PERCENT 10000.0 // 100 percent is one thread for one second

struct quota_meter {
    log_offset image_offset;                  // the quotas were resolved in this image
    struct strbuf user, client_id;            // and for these names
    struct quota_usage *usages[BROKER_KINDS]; // NULL: unlimited
    int32_t produce_throttle_ms;              // of the running request
    bool exempt;                              // the running request does not count as request time
    bool withheld;                            // the last Fetch response was withheld
};

static mono_us now_of(const struct request *rq)
{
    return node_now(rq->loop->loop);
}

// `ms` is what `usage` asks for; it may be 0.
static void throttle(struct request *rq, struct quota_usage *usage, int32_t ms)
{
    if (ms > 0)
        quota_usage_note_throttle(usage, ms, now_of(rq));
    if (ms > rq->throttle_ms)
        rq->throttle_ms = ms;
}

void quota_meter_free(struct quota_meter *m)
{
    if (!m)
        return;
    for (int kind = 0; kind < BROKER_KINDS; kind++)
        quota_usage_release(m->usages[kind]);
    strbuf_fini(&m->user);
    strbuf_fini(&m->client_id);
    mem_free(m);
}

// Stores a name and returns whether it has changed.
static bool remember(struct strbuf *kept, struct slice name)
{
    if (kept->len == name.len && (name.len == 0 || slice_equal(strbuf_slice(kept), name)))
        return false;
    strbuf_clear(kept);
    strbuf_add_slice(kept, name);
    return true;
}

static void refresh(struct quota_meter *m, const struct request *rq, const struct image *image)
{
    bool stale = m->image_offset != image_offset(image);
    stale |= remember(&m->user, rq->ctx->principal_name);
    stale |= remember(&m->client_id, rq->client_id);
    m->image_offset = image_offset(image);
    for (enum quota_kind kind = QUOTA_PRODUCE; stale && kind < BROKER_KINDS; kind++) {
        struct quota quota = quota_resolve(image, kind, strbuf_slice(&m->user), strbuf_slice(&m->client_id));
        struct quota_usage *old = m->usages[kind];
        m->usages[kind] = quota_usage_acquire(rq->listener->quotas, &quota);
        quota_usage_release(old);
    }
}

// Before a login, every client is ANONYMOUS and would share that user's quota.
static bool is_exempt(const struct request *rq)
{
    if (rq->api->flags & REQUEST_BETWEEN_NODES)
        return authorize_quiet(rq->ctx, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
    return rq->api_key == KP_API_API_VERSIONS || rq->api_key == KP_API_SASL_HANDSHAKE ||
           rq->api_key == KP_API_SASL_AUTHENTICATE;
}

// The handler may reply before it returns, so its own time shows in the next request's throttle time.
static void run_timed(struct quota_meter *m, struct request *rq, request_handler *handle)
{
    struct node *node = node_loop_node(rq->loop->loop);
    mono_us start = node_clock(node);
    throttle(rq, m->usages[QUOTA_REQUEST], quota_usage_record(m->usages[QUOTA_REQUEST], 0, start));
    m->exempt = false;
    handle(rq);
    mono_us end = node_clock(node);
    if (!m->exempt)
        (void)quota_usage_record(m->usages[QUOTA_REQUEST], (double)(end - start) / US_PER_PERCENT, end);
}

static void run_metered(struct quota_meter *m, struct request *rq, request_handler *handle)
{
    if (rq->api_key == KP_API_PRODUCE && m->usages[QUOTA_PRODUCE])
        throttle(rq, m->usages[QUOTA_PRODUCE],
                 quota_usage_record(m->usages[QUOTA_PRODUCE], (double)rq->frame.len, now_of(rq)));
    m->produce_throttle_ms = rq->throttle_ms;
    if (m->usages[QUOTA_REQUEST] && !is_exempt(rq))
        run_timed(m, rq, handle);
    else
        handle(rq);
}

void quota_meter_run(struct request *rq, request_handler *handle)
{
    struct request_conn *c = rq->conn;
    const struct image *image = *rq->loop->image;
    if (image_quota_count(image) == 0) {
        quota_meter_free(c->meter);
        c->meter = NULL;
        handle(rq);
        return;
    }
    if (!c->meter)
        c->meter = mem_zalloc(sizeof *c->meter);
    refresh(c->meter, rq, image);
    run_metered(c->meter, rq, handle);
}

void quota_meter_exempt(struct request *rq)
{
    struct quota_meter *m = rq->conn ? rq->conn->meter : NULL;
    if (m) {
        m->exempt = true;
        rq->throttle_ms = m->produce_throttle_ms;
    }
}

void quota_meter_charge_time(struct request *rq, mono_us took)
{
    struct quota_meter *m = rq->conn ? rq->conn->meter : NULL;
    if (m && m->usages[QUOTA_REQUEST])
        (void)quota_usage_record(m->usages[QUOTA_REQUEST], (double)took / US_PER_PERCENT, now_of(rq));
}

// ---- Fetch

bool quota_meter_limits_fetch(const struct request *rq)
{
    return rq->conn && rq->conn->meter && rq->conn->meter->usages[QUOTA_FETCH];
}

int64_t quota_meter_fetch_bytes(const struct request *rq, int64_t max_bytes)
{
    double burst = quota_usage_burst(rq->conn->meter->usages[QUOTA_FETCH]);
    if (burst >= (double)max_bytes)
        return max_bytes;
    return burst < 1 ? 1 : (int64_t)burst; // with 0, the fetch would not wait for data
}

// Kafka withholds every response that exceeds the quota, so a large batch never gets through. Here it is
// sent if it can never fit or has been withheld once, provided that the quota was not exceeded already.
bool quota_meter_charge_fetch(struct request *rq, int64_t bytes)
{
    struct quota_meter *m = rq->conn->meter;
    struct quota_usage *usage = m->usages[QUOTA_FETCH];
    mono_us now = now_of(rq);
    bool overdue = m->withheld || (double)bytes > quota_usage_burst(usage);
    bool on_credit = overdue && quota_usage_record(usage, 0, now) == 0;
    int32_t ms = quota_usage_record(usage, (double)bytes, now);
    throttle(rq, usage, ms);
    m->withheld = ms > 0 && !on_credit;
    if (m->withheld)
        (void)quota_usage_record(usage, -(double)bytes, now);
    return !m->withheld;
}

bool quota_meter_charge_sent(struct request *rq, int64_t bytes)
{
    struct quota_usage *usage = rq->conn->meter->usages[QUOTA_FETCH];
    int32_t ms = quota_usage_record(usage, (double)bytes, now_of(rq));
    throttle(rq, usage, ms);
    return ms == 0;
}

// ---- controller mutations

// The first version whose clients understand THROTTLING_QUOTA_EXCEEDED; -1 for APIs that are not charged.
static int strict_version(const struct request *rq)
{
    switch (rq->api_key) {
    case KP_API_CREATE_TOPICS:
        return 6;
    case KP_API_DELETE_TOPICS:
        return 5;
    case KP_API_CREATE_PARTITIONS:
        return 3;
    default:
        return -1;
    }
}

// `throttle_ms` is the pause that the client is told, or 0.
static struct mutation_budget take_tokens(const struct request *rq, int64_t amount, int32_t throttle_ms)
{
    struct quota quota =
        quota_resolve(request_image(rq), QUOTA_MUTATION, rq->ctx->principal_name, rq->client_id);
    struct quota_usage *usage = quota_usage_acquire(rq->listener->quotas, &quota);
    struct mutation_budget budget = {.rate = quota.limit, .strict = rq->version >= strict_version(rq)};
    if (usage)
        budget.tokens = quota_usage_take_tokens(usage, (double)amount, now_of(rq));
    if (usage && throttle_ms > 0)
        quota_usage_note_throttle(usage, throttle_ms, now_of(rq));
    quota_usage_release(usage);
    return budget;
}

struct mutation_budget quota_meter_mutations(const struct request *rq, int64_t refund)
{
    return strict_version(rq) >= 0 ? take_tokens(rq, -refund, 0) : (struct mutation_budget){0};
}

void quota_meter_charge_mutations(struct request *rq, const struct mutation_budget *budget)
{
    if (budget->spent > 0 || budget->throttle_ms > 0)
        (void)take_tokens(rq, budget->spent, budget->throttle_ms);
    rq->throttle_ms = budget->throttle_ms;
}
