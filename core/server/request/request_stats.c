// SPDX-License-Identifier: Apache-2.0
// Request counts, durations, error codes and client software.
#include "core/server/request/request_stats.h"

#include <stdio.h>

#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/protocol/codec_table.h"
#include "core/server/request/request_conn.h"

void request_stats_init(struct request_stats *s)
{
    memset(s, 0, sizeof *s);
    mutex_init(&s->lock, LOCK_REQUEST_STATS);
    list_init(&s->software);
}

void request_stats_fini(struct request_stats *s)
{
    for (int i = 0; i < REQUEST_KINDS; i++)
        mem_free(s->kinds[i]);
    for (struct list_node *n; (n = list_pop(&s->software));)
        mem_free(LIST_ENTRY(n, struct client_software, link));
    mutex_fini(&s->lock);
}

struct kind_stats *request_stats_kind(struct request_stats *s, int kind)
{
    struct kind_stats *k = s->kinds[kind];
    if (!k)
        s->kinds[kind] = k = mem_zalloc(sizeof *k);
    return k;
}

void request_stats_begin(struct request *rq)
{
    rq->times = (struct request_times){.began = node_now(rq->loop->loop)};
    metric_add_owned(&rq->loop->stats->unanswered[KP_API_SLOT(rq->api_key)], 1);
}

static void record(struct kind_stats *k, const struct request_run *r, mono_us sent)
{
    mono_us answered = r->times.queued ? r->times.queued : r->ended;
    metric_add_owned(&k->versions[r->version % STATS_VERSIONS], r->count);
    metric_record_owned(&k->stages[STAGE_TOTAL], sent - r->times.began, r->count);
    metric_record_owned(&k->stages[STAGE_LOCAL], sent - r->ended, r->count);
    metric_record_owned(&k->stages[STAGE_REMOTE], answered - r->times.began, r->count);
    metric_record_owned(&k->stages[STAGE_RESPONSE_QUEUE], r->ended - answered, r->count);
    metric_record_owned(&k->stages[STAGE_THROTTLE], (uint64_t)r->throttle_ms * 1000, r->count);
}

void request_stats_flush(struct request_loop *l)
{
    struct request_stats *s = l->stats;
    if (s->runs_count == 0)
        return;
    mono_us turn = node_now(l->loop), now = node_clock(node_loop_node(l->loop));
    for (const struct request_run *r = s->runs; r < s->runs + s->runs_count; r++) {
        mono_us sent = r->ended == turn ? now : r->ended; // else it ended after the flush of an earlier turn
        metric_add_owned(&s->unanswered[KP_API_SLOT(r->api_key)], -(uint64_t)r->count);
        record(request_stats_kind(s, KP_API_SLOT(r->api_key)), r, sent);
        if (r->api_key == KP_API_FETCH && l->data)
            record(request_stats_kind(s, r->times.follower ? KIND_FETCH_FOLLOWER : KIND_FETCH_CONSUMER), r,
                   sent);
    }
    s->runs_count = 0;
}

static bool continues(const struct request_run *r, const struct request *rq, mono_us now)
{
    return r->times.began == rq->times.began && r->ended == now && r->times.queued == rq->times.queued &&
           r->api_key == rq->api_key && r->version == rq->version && r->throttle_ms == rq->throttle_ms &&
           r->times.follower == rq->times.follower;
}

void request_stats_end(struct request *rq)
{
    struct request_stats *s = rq->loop->stats;
    mono_us now = node_now(rq->loop->loop);
    if (s->runs_count > 0 && continues(&s->runs[s->runs_count - 1], rq, now)) {
        s->runs[s->runs_count - 1].count++;
    } else {
        if (s->runs_count == STATS_RUNS)
            request_stats_flush(rq->loop);
        s->runs[s->runs_count++] =
            (struct request_run){rq->times, now, rq->throttle_ms, rq->api_key, rq->version, 1};
    }
    rq->times.began = 0;
}

void request_stats_error(struct request *rq, int16_t error)
{
    if (error != KE_NONE)
        client_usage_refuse(rq, error);
    if (!rq->loop->stats)
        return;
    struct kind_stats *k = request_stats_kind(rq->loop->stats, KP_API_SLOT(rq->api_key));
    if (error >= KAFKA_ERROR_MIN && error <= KAFKA_ERROR_MAX)
        metric_add_owned(&k->errors[error - KAFKA_ERROR_MIN], 1);
}

// Follows the codec's program, so it visits exactly the fields that the response's version has.
static void count_errors(struct request *rq, const struct kp_message_type *t, unsigned program,
                         const char *items, int32_t count)
{
    const struct kp_program *p = &t->programs[program];
    size_t size = t->structs[p->type].size;
    for (const struct kp_op *op = &t->ops[p->first]; count > 0 && op < &t->ops[p->first + p->plain]; op++) {
        unsigned kind = op->code & (KP_KIND_MASK | KP_ARRAY);
        bool nested = kind == (KP_STRUCT | KP_ARRAY);
        if (!nested && (kind != KP_INT16 || !strcasestr(kp_names + t->fields[op->field].name, "errorCode")))
            continue;
        for (int32_t i = 0; i < count; i++) {
            const char *field = items + (size_t)i * size + op->offset;
            if (nested)
                count_errors(rq, t, op->sub, *(const char *const *)field,
                             *(const int32_t *)(field + sizeof(void *)));
            else
                request_stats_error(rq, *(const int16_t *)field);
        }
    }
}

void request_count_errors(struct request *rq, const struct kp_message_type *type, const void *response)
{
    if ((rq->loop->stats || rq->loop->data) && kp_message_has_version(type, rq->version))
        count_errors(rq, type, type->by_version[rq->version - type->min_version], response, 1);
}

static struct client_software *find_software(struct request_stats *s, const char *listener, struct slice name,
                                             struct slice version)
{
    struct client_software key = {.listener = listener, .name = "unknown", .version = "unknown"};
    if (name.len > 0) {
        (void)snprintf(key.name, sizeof key.name, SLICE_FMT, SLICE_ARG(name));
        (void)snprintf(key.version, sizeof key.version, SLICE_FMT, SLICE_ARG(version));
    }
    LIST_FOR_EACH(it, &s->software)
    {
        struct client_software *c = LIST_ENTRY(it, struct client_software, link);
        if (c->listener == listener && strcmp(c->name, key.name) == 0 && strcmp(c->version, key.version) == 0)
            return c;
    }
    if (name.len > 0 && s->software_count >= STATS_SOFTWARE_MAX)
        return find_software(s, listener, SLICE_NULL, SLICE_NULL);
    struct client_software *added = mem_dup(&key, sizeof key);
    list_add_tail(&s->software, &added->link);
    s->software_count++;
    return added;
}

void request_stats_connect(struct request_conn *c, struct slice name, struct slice version)
{
    struct request_stats *s = c ? c->loop->stats : NULL;
    if (!s)
        return;
    request_stats_disconnect(c);
    mutex_lock(&s->lock);
    c->software = find_software(s, c->listener->name, name, version);
    c->software->connections++;
    mutex_unlock(&s->lock);
}

void request_stats_disconnect(struct request_conn *c)
{
    struct request_stats *s = c->loop->stats;
    if (!c->software)
        return;
    mutex_lock(&s->lock);
    if (--c->software->connections == 0) {
        list_remove(&c->software->link);
        mem_free(c->software);
        s->software_count--;
    }
    mutex_unlock(&s->lock);
    c->software = NULL;
}
