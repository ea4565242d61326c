// SPDX-License-Identifier: Apache-2.0
// Performs the transaction coordinator's actions: fetches producer ids and takes markers to their leaders.
#include "core/server/coordinator/txn_service.h"

#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/write_txn_markers_request.h"
#include "core/protocol/gen/write_txn_markers_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/coordinator/txn_markers.h"
#include "core/server/coordinator/txn_resolver.h"
#include "core/server/coordinator/txn_verify.h"

// One attempt to write a transaction's markers, in the action's arena.
struct round {
    struct txn_action *action;
    struct marker_write local;
    int32_t outstanding; // leaders
};

// The part of a round for one other broker.
struct remote_markers {
    struct broker_call call;
    struct round *round;
    struct txn_partitions partitions; // sorted
};

static void count_down(struct round *r)
{
    if (--r->outstanding == 0)
        coordinator_action_done(&r->action->base);
}

static void local_done(struct marker_write *w)
{
    count_down(LIST_ENTRY(w, struct round, local));
}

// ---- WriteTxnMarkers

static void add_attempts(struct kp_unknown_tags *tags, struct txn_partitions partitions, struct arena *arena)
{
    size_t len = (size_t)partitions.count * MARKER_ATTEMPT_BYTES;
    uint8_t *bytes = arena_alloc(arena, len);
    for (size_t i = 0; i < (size_t)partitions.count; i++)
        marker_attempt_encode(&partitions.items[i].attempt, bytes + i * MARKER_ATTEMPT_BYTES);
    kp_tag_add(tags, KP_TAG_MARKER_ATTEMPTS, slice_of(bytes, len), arena);
}

static void build_request(void *request, struct broker_call *const *calls, int32_t count, struct arena *arena)
{
    struct kp_write_txn_markers_request *out = request;
    out->markers = arena_alloc(arena, (size_t)count * sizeof *out->markers);
    out->markers_count = count;
    kp_tag_add_flag(&out->unknown_tags, KP_TAG_WANTS_SPANS, arena);
    for (int32_t i = 0; i < count; i++) {
        const struct remote_markers *remote = LIST_ENTRY(calls[i], struct remote_markers, call);
        const struct txn_marker *marker = &remote->round->action->marker;
        struct kp_write_txn_markers_request_writable_txn_marker *m = &out->markers[i];
        *m = (struct kp_write_txn_markers_request_writable_txn_marker){
            .producer_id = marker->producer_id,
            .producer_epoch = marker->producer_epoch,
            .transaction_result = marker->commit,
            .topics = arena_alloc(arena, (size_t)remote->partitions.count * sizeof *m->topics),
            .coordinator_epoch = marker->coordinator_epoch,
            .transaction_version = marker->bumps_epoch ? TXN_LEVEL_BUMPS : 0,
        };
        if (remote->round->action->attempt != ATTEMPT_UNTOLD)
            add_attempts(&m->unknown_tags, remote->partitions, arena);
        if (marker->is_presumed)
            kp_tag_add_flag(&m->unknown_tags, KP_TAG_PRESUMED_ABORT, arena);
        for (struct txn_partitions rest = remote->partitions; rest.count > 0;) {
            txn_topic t = txn_partitions_next_topic(&rest, arena);
            m->topics[m->topics_count++] = (struct kp_write_txn_markers_request_writable_txn_marker_topic){
                .name = t.topic,
                .partition_indexes = t.partition_ids,
                .partition_indexes_count = t.partition_ids_count};
        }
    }
}

static const void *result_at(const void *response, int32_t index, struct slice *key)
{
    const struct kp_write_txn_markers_response *in = response;
    if (index >= in->markers_count)
        return NULL;
    *key = slice_of(&in->markers[index].producer_id, sizeof(int64_t));
    return &in->markers[index];
}

static void remote_done(struct broker_call *call, const void *result)
{
    const struct remote_markers *remote = LIST_ENTRY(call, struct remote_markers, call);
    const struct kp_write_txn_markers_response_writable_txn_marker_result *in = result;
    txn_partitions_set_error(remote->partitions, KE_LEADER_NOT_AVAILABLE);
    for (int32_t i = 0; in && i < in->topics_count; i++) {
        const struct kp_write_txn_markers_response_writable_txn_marker_topic_result *t = &in->topics[i];
        for (int32_t j = 0; j < t->partitions_count; j++) {
            struct txn_partition *p =
                txn_partitions_find(remote->partitions, t->name, t->partitions[j].partition_index);
            if (!p)
                continue;
            p->error = t->partitions[j].error_code;
            p->span = txn_span_decode(kp_tag_get(&t->partitions[j].unknown_tags, KP_TAG_TXN_SPAN));
        }
    }
    count_down(remote->round);
}

static const struct broker_api markers_api = {
    .name = "txn-markers",
    .key = KP_API_WRITE_TXN_MARKERS,
    .version_min = KP_WRITE_TXN_MARKERS_REQUEST_MIN_VERSION,
    .version_max = KP_WRITE_TXN_MARKERS_REQUEST_MAX_VERSION,
    .build = build_request,
    .result = result_at,
    .done = remote_done,
};

// ---- actions

static broker_id leader_of(const struct image *image, const struct txn_partition *p)
{
    const struct image_topic *t = image_topic_named(image, p->topic);
    const struct image_partition *found = t && p->index >= 0 ? topic_partition(t, p->index) : NULL;
    return found ? found->leader : LEADER_NONE;
}

// Moves the partitions of one leader to the front of `rest` and takes them off.
static struct txn_partitions take_led_by(struct txn_partitions *rest, const struct image *image,
                                         broker_id leader)
{
    struct txn_partitions taken = {.items = rest->items};
    for (int32_t i = 0; i < rest->count; i++) {
        struct txn_partition p = rest->items[i];
        if (leader_of(image, &p) == leader) {
            rest->items[i] = taken.items[taken.count];
            taken.items[taken.count++] = p;
        }
    }
    rest->items += taken.count;
    rest->count -= taken.count;
    txn_partitions_sort(taken);
    return taken;
}

// A coordinator stays on one loop for its whole epoch, even if it loads its log again, so the numbers rise.
static void name_attempt(struct broker_loop *loop, struct txn_action *a)
{
    uint64_t number = ++loop->txn->attempts;
    for (int32_t i = 0; i < a->partitions.count; i++) {
        struct txn_partition *p = &a->partitions.items[i];
        const struct image_topic *t = image_topic_named(loop->image, p->topic);
        const struct image_partition *found = t && p->index >= 0 ? topic_partition(t, p->index) : NULL;
        p->attempt = (struct marker_attempt){.topic_id = found ? topic_id(t) : UUID_ZERO,
                                             .number = number,
                                             .leader_epoch = found ? found->epoch : -1,
                                             .kind = a->attempt};
    }
}

static void write_markers(struct broker_loop *loop, struct txn_action *a)
{
    name_attempt(loop, a);
    struct txn_partitions rest = a->partitions;
    struct round *r = arena_alloc(&a->arena, sizeof *r);
    *r = (struct round){.action = a, .local = {.marker = a->marker, .done = local_done}, .outstanding = 1};
    r->local.partitions = take_led_by(&rest, loop->image, loop->broker->settings.id);
    marker_write_start(&r->local, loop, &a->arena);
    for (; rest.count > 0; r->outstanding++) {
        broker_id leader = leader_of(loop->image, rest.items);
        struct remote_markers *remote = arena_alloc(&a->arena, sizeof *remote);
        *remote = (struct remote_markers){.call.key = slice_of(&a->marker.producer_id, sizeof(int64_t)),
                                          .round = r,
                                          .partitions = take_led_by(&rest, loop->image, leader)};
        broker_calls_send(&loop->txn->markers, leader, &remote->call);
    }
}

static void id_allocated(void *data, int16_t error, int64_t producer_id)
{
    struct txn_action *a = data;
    a->allocated_id = error == KE_NONE ? producer_id : -1;
    coordinator_action_done(&a->base);
}

static void perform(struct broker_loop *loop, struct shard_action *action, leader_epoch epoch)
{
    struct txn_action *a = LIST_ENTRY(action, struct txn_action, base);
    a->marker.coordinator_epoch = epoch;
    if (a->kind == TXN_WRITE_MARKERS)
        write_markers(loop, a);
    else
        loop->broker->env.ops->next_producer_id(loop->broker, loop->requests.loop, a, id_allocated);
}

// ---- life cycle

static void stop_cb(struct node_task *t)
{
    struct txn_loop *l = LIST_ENTRY(t, struct txn_loop, stop);
    l->stopped = true;
    if (l->resolver)
        txn_resolver_stop(l->resolver);
    broker_calls_stop(&l->verifications);
    broker_calls_stop(&l->markers);
    for (struct list_node *n; (n = list_pop(&l->writes));)
        commit_cancel(&LIST_ENTRY(n, struct marker_write, link)->commit);
}

void txn_service_create(struct broker *b)
{
    b->transactions = coordinator_create(b, &txn_shard_type, POOL_TXN, "offsets.commit.timeout.ms", perform);
    for (struct broker_loop *loop = b->loops; loop < b->loops + b->loops_count; loop++) {
        loop->txn = mem_zalloc(sizeof *loop->txn);
        loop->txn->stop.run = stop_cb;
        broker_calls_init(&loop->txn->verifications, loop, &txn_verify_api);
        broker_calls_init(&loop->txn->markers, loop, &markers_api);
        list_init(&loop->txn->writes);
    }
    b->loops[0].txn->resolver = txn_resolver_create(&b->loops[0]);
}

void txn_service_stop(struct broker *b)
{
    coordinator_stop(b->transactions);
    for (unsigned i = 0; i < b->loops_count; i++)
        node_loop_post(b->loops[i].requests.loop, &b->loops[i].txn->stop);
}

void txn_service_free(struct broker *b)
{
    for (unsigned i = 0; b->transactions && i < b->loops_count; i++) {
        if (b->loops[i].txn->resolver)
            txn_resolver_free(b->loops[i].txn->resolver);
        broker_calls_fini(&b->loops[i].txn->verifications);
        broker_calls_fini(&b->loops[i].txn->markers);
        mem_free(b->loops[i].txn);
    }
    coordinator_free(b->transactions);
}
