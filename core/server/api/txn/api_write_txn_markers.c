// SPDX-License-Identifier: Apache-2.0
// WriteTxnMarkers: a coordinator ends transactions in our partitions, or an operator aborts a hanging one.
#include "core/protocol/gen/write_txn_markers_request.h"
#include "core/protocol/gen/write_txn_markers_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/audit.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/coordinator/txn_markers.h"

typedef struct kp_write_txn_markers_request_writable_txn_marker asked_marker;
typedef struct kp_write_txn_markers_response_writable_txn_marker_result marker_result;

struct writes {
    const struct kp_write_txn_markers_request *in;
    int32_t outstanding;
    struct write {
        struct marker_write base;
        struct request *rq;
    } items[];
};

static void add_span(struct kp_unknown_tags *tags, const struct txn_span *span, struct arena *arena)
{
    uint8_t *bytes = arena_alloc(arena, TXN_SPAN_BYTES);
    txn_span_encode(span, bytes);
    kp_tag_add(tags, KP_TAG_TXN_SPAN, slice_of(bytes, TXN_SPAN_BYTES), arena);
}

static marker_result result_of(struct arena *arena, const asked_marker *asked, const struct txn_partition *p,
                               bool with_spans)
{
    marker_result out = {.producer_id = asked->producer_id, .topics_count = asked->topics_count};
    out.topics = arena_zalloc(arena, (size_t)out.topics_count * sizeof *out.topics);
    for (int32_t i = 0; i < out.topics_count; i++) {
        struct kp_write_txn_markers_response_writable_txn_marker_topic_result *t = &out.topics[i];
        t->name = asked->topics[i].name;
        t->partitions_count = asked->topics[i].partition_indexes_count;
        t->partitions = arena_zalloc(arena, (size_t)t->partitions_count * sizeof *t->partitions);
        for (int32_t j = 0; j < t->partitions_count; j++, p++) {
            t->partitions[j].partition_index = p->index;
            t->partitions[j].error_code = p->error;
            if (with_spans && p->error == KE_NONE)
                add_span(&t->partitions[j].unknown_tags, &p->span, arena);
        }
    }
    return out;
}

static void reply(struct request *rq)
{
    const struct writes *all = rq->state;
    struct kp_write_txn_markers_response out = {.markers_count = all->in->markers_count};
    out.markers = arena_alloc(&rq->arena, (size_t)out.markers_count * sizeof *out.markers);
    for (int32_t i = 0; i < out.markers_count; i++)
        out.markers[i] = result_of(&rq->arena, &all->in->markers[i], all->items[i].base.partitions.items,
                                   kp_tag_has(&all->in->unknown_tags, KP_TAG_WANTS_SPANS));
    REQUEST_REPLY(rq, write_txn_markers_response, &out);
}

static void written(struct marker_write *w)
{
    struct request *rq = LIST_ENTRY(w, struct write, base)->rq;
    struct writes *all = rq->state;
    if (--all->outstanding == 0)
        reply(rq);
}

static size_t count_partitions(const asked_marker *asked)
{
    size_t count = 0;
    for (int32_t i = 0; i < asked->topics_count; i++)
        count += (size_t)asked->topics[i].partition_indexes_count;
    return count;
}

static struct marker_write write_of(struct arena *arena, const asked_marker *asked)
{
    struct marker_write w = {
        .marker = {.producer_id = asked->producer_id,
                   .producer_epoch = asked->producer_epoch,
                   .commit = asked->transaction_result,
                   .bumps_epoch = asked->transaction_version >= TXN_LEVEL_BUMPS,
                   .is_presumed =
                       !asked->transaction_result && kp_tag_has(&asked->unknown_tags, KP_TAG_PRESUMED_ABORT),
                   .coordinator_epoch = asked->coordinator_epoch},
        .partitions.items = arena_alloc(arena, count_partitions(asked) * sizeof(struct txn_partition)),
        .done = written,
    };
    for (int32_t i = 0; i < asked->topics_count; i++)
        for (int32_t j = 0; j < asked->topics[i].partition_indexes_count; j++)
            w.partitions.items[w.partitions.count++] = (struct txn_partition){
                .topic = asked->topics[i].name, .index = asked->topics[i].partition_indexes[j]};
    struct slice attempts = kp_tag_get(&asked->unknown_tags, KP_TAG_MARKER_ATTEMPTS);
    for (int32_t i = 0; i < w.partitions.count; i++)
        w.partitions.items[i].attempt = marker_attempt_decode(attempts, (size_t)i);
    return w;
}

// An operator's abort differs from a coordinator's markers only in the sender's client id and rights.
static void audit(struct request *rq, const struct kp_write_txn_markers_request *in)
{
    struct slice prefix = SLICE_LIT("broker-");
    if (rq->client_id.len > prefix.len && memcmp(rq->client_id.data, prefix.data, prefix.len) == 0 &&
        authorize_quiet(rq->ctx, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;
    for (int32_t i = 0; i < in->markers_count; i++) {
        const asked_marker *m = &in->markers[i];
        for (int32_t k = 0; k < m->topics_count; k++)
            audit_change(rq->loop->log, rq->ctx, "transaction marker requested",
                         "result=%s producer=%lld topic=%s", m->transaction_result ? "commit" : "abort",
                         (long long)m->producer_id, AUDIT_TEXT(m->topics[k].name));
    }
}

void api_write_txn_markers(struct request *rq)
{
    const struct kp_write_txn_markers_request *in = REQUEST_DECODE(rq, write_txn_markers_request);
    if (!in)
        return;
    size_t parts = 0;
    for (int32_t i = 0; i < in->markers_count; i++)
        parts += 1 + count_partitions(&in->markers[i]);
    if (!request_has_room(rq, parts, MARKER_PART_BYTES))
        return;
    bool allowed = authorize_either(rq->ctx, ACL_ALTER, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (allowed)
        audit(rq, in);
    struct writes *all =
        arena_alloc(&rq->arena, sizeof *all + (size_t)in->markers_count * sizeof *all->items);
    *all = (struct writes){.in = in, .outstanding = allowed ? in->markers_count : 0};
    rq->state = all;
    for (int32_t i = 0; i < in->markers_count; i++) {
        all->items[i] = (struct write){write_of(&rq->arena, &in->markers[i]), rq};
        if (allowed)
            marker_write_start(&all->items[i].base, rq->loop->data, &rq->arena);
        else
            txn_partitions_set_error(all->items[i].base.partitions, KE_CLUSTER_AUTHORIZATION_FAILED);
    }
    if (all->outstanding == 0)
        reply(rq);
}
